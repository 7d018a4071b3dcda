# SPDX-License-Identifier: Apache-2.0
"""A pair of servers with `--tiebreaker`, as their neighbors see it. Needs root.

tests/sim/tiebreaker.c has the timing and the rare cases. Here the kernels report every change of the address, so that a
gap of any length is noticed.
"""
import contextlib
import os
import sqlite3
import tempfile
import time

from lib.abilities import needs
from lib.advice import mark_followed, runs
from lib.older import OLDER_RUNNER
from lib.sites import Server
from lib.tiebreaker import RTM_DELADDR, RTM_NEWADDR, PairCase
from p2pos import OLDER, P2POSCTL, PATIENCE, Answer, Line, long_test, needs_older, run, timed, wait_until

LONG_TERM = ("--term", "12s")  # longer than the stalls of a busy test host
SLOW_DISK_S = 0.2


def get_name(server: Server) -> str:
    """It includes the name of the test host."""
    return server.node.rpc("node.id")["name"]


class IPv4(PairCase):
    @timed
    def test_the_standby_loses_power_and_returns_without_a_gap(self):
        self.start_pair()
        before = self.wait_view(self.a)["token"]
        self.b.cut_power()
        self.wait_view(self.a, state="running", without_quorum=True, level="warning", token=None, holder=self.a.node.peer_id)
        wait_until("it has no quorum", lambda: self.ctl(self.a, "health").code != 0, pause=0.2)
        for command in ("status", "service list", "service show web", "doctor", "service move web"):
            answer = self.ctl(self.a, *command.split())
            self.assertIn("running without quorum", answer.out + answer.err, command)
            self.assertNotIn("only two voters", answer.out, command)
        metrics = self.ctl(self.a, "metrics").out
        for name in ("without_quorum", "up", "has_holder", "active"):
            self.assertIn(f'p2pos_service_{name}{{service="web"}} 1', metrics)
        self.assertIn("service web: running without quorum\n", (self.a.node.dir / "web.log").read_text())

        self.b.restore_power()
        self.b.node.start()
        self.supervise(self.b, "--priority", "10")
        # A voter can know of the holder a moment before it knows the token.
        token = wait_until("the token is known", lambda: self.wait_view(
            self.b, state="running", without_quorum=False, standbys=1, holder=self.a.node.peer_id)["token"])
        self.assertGreater(token, before)
        self.assert_only_a_has_served_without_a_gap()

    @timed
    def test_a_server_of_a_healthy_pair_can_be_drained_and_stopped(self):
        self.start_pair()
        a, b = self.cluster
        self.assertEqual([node.ctl("can", "restart", "--hold=0", check=False).code for node in (a, b)], [0, 0])
        with Line(b) as client:
            client.ask("lease.take", lease="cron")
            wait_until("a lease needs quorum", lambda: "lease 'cron' needs" in a.ctl("can", "restart", "--hold=0", check=False).out)
            client.ask("lease.leave", lease="cron")
        wait_until("the lease has ended", lambda: a.ctl("can", "restart", "--hold=0", check=False).code == 0)
        for change, code in ("del", 1), ("add", 0):
            run(["ip", "-n", self.net.names[2], "address", change, f"{self.GATEWAY}/16", "dev", "eth0"])
            wait_until(f"can restart exits with {code}", lambda code=code: a.ctl("can", "restart", "--hold=0", check=False).code == code)
        self.assertIn("depend on their tiebreaker", a.ctl("node", "drain", "--wait").err)
        self.assertEqual(b.ctl("can", "restart", "--hold=0", check=False).code, 1)
        self.a.cut_power()
        self.wait_view(self.b, state="running", without_quorum=True)
        self.assertEqual(self.count_changes(self.b, RTM_DELADDR), 0)
        self.wait_owners(self.b)

    @timed
    @long_test
    def test_a_drill_passes_with_quorum_and_is_refused_without(self):
        self.start_pair()
        self.assertIn("the drill passed", self.b.node.ctl("service", "test", "web", "--yes").out)
        self.wait_owners(self.a)
        self.b.cut_power()
        self.wait_view(self.a, state="running", without_quorum=True)
        self.assertIn("without quorum", self.ctl(self.a, "service", "test", "web", "--yes").err)

    @timed
    def test_a_server_that_cannot_reach_the_tiebreaker_is_no_target_and_a_dead_one_is_a_warning(self):
        broken = self.a.node.dir / "broken"
        self.start_pair("--check", f"test ! -e {broken}", "--check-timeout", "1m")
        run(["nft", "-f", "-"], netns=self.net.names[2], stdin=f"""table arp fault {{
            chain input {{ type filter hook input priority 0; arp saddr ether {self.macs[1]} drop; }}\n}}\n""")
        self.wait_view(self.a, state="running", level="warning", standbys=0,
                       reason=f"{get_name(self.b)} cannot reach the tiebreaker")
        for command, error in ((f"service move web {get_name(self.b)}", "not a ready standby: the tiebreaker does not answer"),
                               ("service move web", "no standby is ready"), ("can restart", "no ready standby"),
                               ("node drain --wait --timeout 2s", "quorum")):
            answer = self.ctl(self.a, *command.split())
            self.assertNotEqual(answer.code, 0, command)
            self.assertIn(error, answer.out + answer.err, command)

        run(["ip", "-n", self.net.names[2], "address", "flush", "dev", "eth0"])
        reason = f"the tiebreaker does not answer: {self.GATEWAY}"
        self.wait_view(self.a, state="running", level="warning", reason=reason)
        for command in ("service list", "service show web", "doctor"):
            answer = self.ctl(self.a, *command.split())
            self.assertIn(reason, answer.out + answer.err, command)
        self.assertEqual(self.a.node.rpc("node.status")["verdict"]["code"], "tiebreaker_silent")
        self.assert_only_a_has_served_without_a_gap()
        broken.touch()
        self.wait_view(self.a, state="running", holder=self.b.node.peer_id, reason=reason)

    @timed
    def test_blocked_cluster_traffic_leaves_one_owner_and_a_failed_check_still_moves_it(self):
        broken = self.a.node.dir / "broken"
        self.start_pair("--check", f"test ! -e {broken}", "--check-timeout", "1m")
        self.site.cut_off(self.a)
        self.wait_view(self.a, without_quorum=True)
        view = self.wait_view(self.b, state="running", without_quorum=True, holder=None)
        self.assertIn(self.macs[0], view["reason"])
        self.assert_only_a_has_served_without_a_gap()

        broken.touch()
        self.wait_view(self.b, state="running", without_quorum=True, holder=self.b.node.peer_id)
        self.wait_owners(self.b)
        self.site.heal()
        self.wait_view(self.a, state="running", without_quorum=False, holder=self.b.node.peer_id)
        self.assertEqual(self.count_changes(self.b, RTM_DELADDR), 0)

    @timed
    def test_a_restarted_daemon_drops_the_extension_and_a_requirement_counts_without_quorum(self):
        broken = self.a.node.dir / "broken"
        self.start_pair("--require", f"test ! -e {broken}", "--check-timeout", "1m")
        self.a.node.rpc("node.restarting")
        self.a.node.stop()
        self.a.node.start()
        wait_until("the supervisor has confirmed its deadlines", lambda: (
            lease := self.a.node.rpc("lease.get", lease="web"))["here"] == "held" and not lease["unconfirmed"])
        self.assert_only_a_has_served_without_a_gap()

        self.b.cut_power()
        self.wait_view(self.a, state="running", without_quorum=True)
        broken.touch()
        self.wait_view(self.a, state="no_holder")
        self.wait_owners()

    def test_an_operator_restarts_the_address_and_stops_and_starts_it_without_quorum(self):
        self.term = LONG_TERM
        self.start_pair()
        self.a.node.rpc("service.restart", service="web")
        self.assertGreater(self.count_changes(self.a, RTM_DELADDR), 0)
        self.b.cut_power()
        self.wait_view(self.a, without_quorum=True)
        wait_until("it has no quorum", lambda: self.ctl(self.a, "health").code != 0, pause=0.2)
        self.assertIn("is offline and may still run it", self.ctl(self.a, "service", "stop", "web").err)
        self.wait_view(self.a, state="stopped")
        self.wait_owners()
        self.a.node.rpc("service.start", service="web")
        self.wait_owners(self.a)

    def test_a_standby_refuses_a_used_address_and_takes_other_changes_without_the_tiebreaker(self):
        def change(verb: str, *options: str) -> Answer:
            return self.ctl(self.b, "service", verb, "web", "--dir", str(self.b.node.dir / "services"), *options)
        self.term = LONG_TERM
        self.start_pair()
        self.assertEqual(change("add", "--address", self.CIDR, "--tiebreaker", self.GATEWAY, *self.term).code, 0)
        run(["ip", "-n", self.net.names[2], "address", "add", "10.77.0.101/16", "dev", "eth0"])
        self.assertIn(f"10.77.0.101 is already in use by {self.macs[2]}",
                      change("set", "--address", self.CIDR, "--address", "10.77.0.101/16").err)
        run(["ip", "-n", self.net.names[2], "address", "flush", "dev", "eth0"])
        self.assertEqual(change("set", "--priority", "3").code, 0)

    @timed
    def test_a_server_whose_daemon_is_stopped_hands_over_the_lease_and_still_takes_over(self):
        self.start_pair()
        with contextlib.closing(sqlite3.connect(self.a.node.dir / "p2pos.db", timeout=PATIENCE)) as database:
            database.execute("BEGIN IMMEDIATE")  # like a slow disk, this delays its vote for the successor
            self.a.node.proc.terminate()
            wait_until("it has given the lease back", lambda: "lease_given" in self.a.node.log(), pause=0.01)
            time.sleep(SLOW_DISK_S)
        self.a.node.proc.wait(PATIENCE)
        self.wait_owners(self.b)
        self.assertIn("starting (fencing token", (self.b.node.dir / "web.log").read_text())
        self.b.cut_power()
        self.wait_owners(self.a)

    @timed
    def test_a_holder_that_freezes_without_quorum_is_silenced(self):
        self.start_pair()
        self.site.cut_off(self.a)
        self.wait_view(self.a, without_quorum=True)
        self.a.freeze()
        self.addCleanup(self.a.kill_processes)
        # Only the fence can end this address.
        run(["ip", "-n", self.a.netns, *f"address replace {self.VIP}/32 dev eth0 valid_lft 600 preferred_lft 0".split()])
        self.wait_view(self.b, state="running", without_quorum=True, holder=self.b.node.peer_id)
        self.wait_owners(self.b)

    @runs("name another host on the network of the virtual IP, such as its gateway")
    def test_an_unusable_tiebreaker_is_refused_and_leaves_nothing_behind(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())

        def add(verb: str, tiebreaker: str) -> Answer:
            return self.ctl(self.a, "service", verb, "web", "--dir", directory, "--address", self.CIDR, "--tiebreaker", tiebreaker)
        for tiebreaker, error in ((self.VIP, "is a virtual IP of this service"), ("fe80::1", "of the same IP version"),
                                  ("10.77.0.3/16", "without a prefix"), ("224.0.0.1", "address of another host")):
            answer = add("run", tiebreaker)
            self.assertEqual(answer.code, 64, answer.err)
            self.assertIn(error, answer.err)
        for server, owner in (self.a, "this server"), (self.b, f"the member {get_name(self.b)}"):
            for verb in ("add", "run"):
                answer = add(verb, server.host)
                self.assertEqual(answer.code, 78, answer.err)
                self.assertIn(f"--tiebreaker {server.host} is an address of {owner}", answer.err)
        answer = add("add", "10.77.0.99")
        self.assertEqual(answer.code, 78, answer.err)
        self.assertIn("--tiebreaker 10.77.0.99 does not answer ARP on eth0", answer.err)
        self.assertEqual((os.listdir(directory), self.a.node.rpc("service.list")["services"]), ([], []))
        added = add("add", self.GATEWAY)
        self.assertEqual((added.code, added.err), (0, ""))
        added = self.ctl(self.a, "service", "add", "web", "--dir", directory, "--address", self.CIDR)
        self.assertIn("--tiebreaker prevents that", added.err)
        mark_followed(answer.err)

    def test_a_file_that_names_a_member_as_the_tiebreaker_starts_with_a_warning(self):
        self.term = LONG_TERM
        directory, log = self.a.node.dir / "services", self.a.node.dir / "web.log"
        self.ctl(self.a, "service", "add", "web", "--dir", str(directory), "--address", self.CIDR, "--tiebreaker",
                 self.GATEWAY, *self.term)
        file, = directory.iterdir()
        file.write_text(file.read_text().replace(self.GATEWAY, self.b.host))
        self.a.start_program([P2POSCTL, "--socket", self.a.node.socket, "service", "run", "web", "--dir", directory], log)
        self.wait_view(self.a, state="running")
        self.assertIn(f"warning: the tiebreaker {self.b.host} is an address of the member {get_name(self.b)}", log.read_text())


@timed
@needs_older
class Upgrade(PairCase):
    def restart_daemon(self, server: Server, runner: list[str]):
        server.node.rpc("node.restarting")
        server.node.stop()
        server.node.runner = runner
        server.node.start()

    def restart_supervisor(self, server: Server, *options: str):
        for program in server.programs:
            program.terminate()
            program.wait(PATIENCE)
        self.supervise(server, *options)

    def wait_healthy(self, holder: Server):
        for server in (self.a, self.b):
            self.wait_view(server, state="running", level="ok", holder=holder.node.peer_id)

    def test_a_pair_is_upgraded_one_server_at_a_time_with_its_address_in_service(self):
        self.program, current = f"{OLDER}/p2posctl", self.a.node.runner
        for server in (self.a, self.b):
            self.restart_daemon(server, OLDER_RUNNER)
        self.start_pair()
        self.program = P2POSCTL

        self.restart_daemon(self.b, current)
        self.restart_supervisor(self.b)
        self.wait_healthy(self.a)
        self.site.cut_off(self.a)  # the new standby understands the notes of the old holder
        self.wait_view(self.b, state="running", without_quorum=True, holder=None)
        self.site.heal()
        self.wait_healthy(self.a)
        self.assert_only_a_has_served_without_a_gap()

        self.b.node.ctl("service", "move", "web")
        self.wait_healthy(self.b)
        self.count_changes(self.a, RTM_NEWADDR)
        self.site.cut_off(self.a)  # and the old standby those of the new holder
        self.wait_view(self.a, state="running", without_quorum=True, holder=None)
        self.site.heal()
        self.wait_healthy(self.b)
        self.restart_daemon(self.a, current)
        self.restart_supervisor(self.a)
        self.wait_healthy(self.b)
        self.assertEqual((self.count_changes(self.a, RTM_NEWADDR), self.count_changes(self.b, RTM_DELADDR)), (0, 0))
        self.wait_owners(self.b)


class TwoNetworks(PairCase):
    """The cluster uses eth0. The address and its tiebreaker are on eth1."""

    VIP, CIDR, GATEWAY = "10.78.0.100", "10.78.0.100/16", "10.78.0.3"

    @timed
    def test_the_survivor_keeps_the_address_when_the_preferred_server_returns_with_a_dead_port(self):
        def has_claim() -> bool:  # the supervisor reports it, a moment after the daemon's view of the lease has changed
            return "claim" in next(c for c in self.wait_view(self.b)["candidates"] if c["self"])["details"]
        self.net.second()
        self.start_pair("--priority", "20")
        self.a.cut_power()
        self.wait_view(self.b, state="running", without_quorum=True, holder=self.b.node.peer_id)
        wait_until("the survivor has a claim", has_claim)

        self.site.cut_off(self.a)  # until it waits for the lease, which its priority then gets it first
        self.a.restore_power()
        self.a.node.start()
        self.supervise(self.a, "--priority", "20")
        self.wait_view(self.a, standbys=1, without_quorum=True)  # without a file, the start needs the tiebreaker
        run(["ip", "-n", self.net.hub, "link", "set", "w0", "nomaster"])
        self.wait_view(self.a, standbys=0, state="no_holder")
        for server in (self.a, self.b):
            self.count_changes(server, RTM_NEWADDR)
        self.site.heal()
        for server in (self.a, self.b):
            self.wait_view(server, state="running", without_quorum=False, holder=self.b.node.peer_id)
        wait_until("the claim has ended", lambda: not has_claim())
        self.assertEqual(self.count_changes(self.a, RTM_NEWADDR), 0)
        self.assertEqual(self.count_changes(self.b, RTM_DELADDR), 0)


@timed
@needs("ipv6")
class IPv6(PairCase):
    VIP, CIDR, GATEWAY = "fd00:77::100", "fd00:77::100/64", "fe80::3"

    def test_the_holder_loses_power_and_the_address_then_depends_on_the_tiebreaker(self):
        for name, address in zip(self.net.names, ("fd00:77::1/64", "fd00:77::2/64", "fe80::3/64")):
            run(["ip", "-n", name, "address", "add", address, "dev", "eth0", "nodad"])
        self.start_pair()
        self.site.cut_off(self.a)
        self.wait_view(self.b, without_quorum=True, holder=None)  # the notes pass in neighbor discovery too
        self.a.cut_power()
        self.wait_view(self.b, state="running", without_quorum=True, holder=self.b.node.peer_id)
        self.wait_owners(self.b)
        run(["ip", "-n", self.net.names[2], "address", "del", "fe80::3/64", "dev", "eth0"])
        self.wait_view(self.b, state="no_holder", without_quorum=False)
        self.wait_owners()
        log = self.b.node.dir / "web.log"
        wait_until("the log says why", lambda: "the tiebreaker fe80::3 does not answer on eth0" in log.read_text())
