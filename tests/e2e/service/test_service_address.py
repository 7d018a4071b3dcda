# SPDX-License-Identifier: Apache-2.0
"""The virtual IP of `p2posctl service run`, as its neighbors see it. Needs root.

Each guarantee is tested for IPv4 and IPv6. A test of the nftables fence first gives the address a long lifetime, so that
only the fence can silence it.
"""
import base64
import re
import select
import socket
import struct
import time
from collections.abc import Iterable

from lib.abilities import needs
from lib.addresses import (BOTH, CIDR, ETH_P_IP, FENCE_BLOCK, FENCE_PROTOCOL, LONG_TERM, MANY, NETLINK_NETFILTER,
                           SHORT_TERM, V4, V6, V6_IN_SET, AddressCase, name_addresses)
from lib.advice import mark_followed, runs
from lib.deny import deny_calls
from lib.leases import wait_voter_set
from lib.namespaces import open_socket
from lib.sites import Process
from p2pos import P2POSCTL, PATIENCE, Cluster, run, timed, wait_until

RENEWALS = 5  # more than one term
WITHOUT_NFTABLES = deny_calls(f"socket,0={socket.AF_NETLINK:d},2={NETLINK_NETFILTER}:EPROTONOSUPPORT")


class OneServer(AddressCase):
    def refusal(self, *options: str, through: Iterable[str] = (), service: str = "") -> tuple[int, str]:
        answer = run([*through, *self.command(0, *options, service=service)], netns=self.net.names[0], check=False)
        return answer.code, answer.err

    def assert_no_loss_during_renewals(self):
        """Sends without a pause, because a faulty renewal could close the fence for less than a millisecond."""
        paths = []
        for family, address in (socket.AF_INET, V4), (socket.AF_INET6, V6):
            sender, receiver = (self.enterContext(open_socket(netns, family, socket.SOCK_DGRAM))
                                for netns in (self.client, self.net.names[0]))
            receiver.bind(("", 0))
            sender.connect((address, receiver.getsockname()[1]))
            paths.append((address, sender, receiver))
        loopback = self.enterContext(open_socket(self.net.names[0], socket.AF_PACKET, socket.SOCK_DGRAM))
        loopback.bind(("lo", ETH_P_IP))
        sent, renewals, deadline = 0, 0, time.monotonic() + PATIENCE
        while renewals <= RENEWALS:  # the last one only ends the measurement
            self.assertLess(time.monotonic(), deadline, f"only {renewals} renewals were seen")
            sent += 1
            for address, sender, receiver in paths:
                sender.send(b"%d" % sent)
                self.assertTrue(select.select([receiver], [], [], PATIENCE)[0],
                                f"packet {sent} to {address} was lost after {renewals} renewals")
                self.assertEqual(int(receiver.recv(32)), sent)
            if select.select([loopback], [], [], 0)[0]:
                command, protocol = struct.unpack_from("!4xH3xB", loopback.recv(64))
                renewals += protocol == FENCE_PROTOCOL and command > FENCE_BLOCK

    def wait_lifetimes(self) -> list[int]:
        """The remaining seconds of both addresses."""
        def read() -> list[int]:
            found = [int(n) for n in re.findall(r"valid_lft (\d+)sec", self.ip(0, "address"))]
            return found if len(found) == 2 else []
        return wait_until("both addresses have a lifetime", read)

    def test_the_address_is_served_restored_and_removed_without_a_trace(self):
        routes = self.ip(0, "route")
        supervisor = self.supervise(0, *BOTH, "--term", "5m")  # only an event can restore the address in time
        self.wait_served(0)
        for address in (V4, V6):
            self.ip(0, f"address del {address}/{32 if address == V4 else 128} dev eth0")
            self.wait_served(0, [address])
        code, error = self.refusal("--address", CIDR[V4], service="other")
        self.assertEqual(code, 75, error)
        self.assertIn("another service on this server already manages this address", error)
        self.wait_served(0)
        self.end(supervisor)
        self.assert_nothing_is_left(0)
        self.assertEqual(self.ip(0, "route"), routes)

    @timed
    def test_the_address_is_announced_repeatedly(self):
        self.supervise(0, *BOTH, *LONG_TERM)
        for _ in range(2):
            for address in (V4, V6):
                self.ip(-1, f"neighbor replace {address} lladdr 02:00:00:00:00:99 nud stale dev eth0")
            wait_until("the client has learned both addresses", lambda: all(
                self.macs[0] in self.ip(-1, f"neighbor show {address}") for address in (V4, V6)))

    @timed
    def test_renewals_drop_no_packet_and_repair_a_flushed_ruleset(self):
        self.supervise(0, *BOTH, *SHORT_TERM)
        self.wait_served(0)
        self.nft(0, "flush ruleset")
        wait_until("the ordinary tables are back", lambda: self.nft(0, "list tables").count("p2pos_fence2 ") == 2)
        generation = self.read_generation(0)
        self.assert_no_loss_during_renewals()
        self.assertEqual(self.read_generation(0), generation, "a renewal has changed the ruleset")

    def test_a_service_has_up_to_256_addresses(self):
        code, error = self.refusal(*name_addresses([*MANY, "10.77.2.1"]))
        self.assertEqual(code, 64, error)
        self.assertIn("--address can be given at most 256 times", error)
        code, error = self.refusal(*name_addresses([V4, CIDR[V4]]))
        self.assertEqual(code, 64, error)
        self.assertIn(f"--address {V4} is given twice", error)
        supervisor = self.supervise(0, *name_addresses(MANY), *LONG_TERM)
        self.wait_served(0)
        for address in MANY:
            wait_until(f"{address} is served", lambda a=address: self.accepts_traffic(a))
        code, error = self.refusal(*name_addresses(["10.77.2.1", V6]), service="other")
        self.assertEqual(code, 75, error)
        self.assertIn(f"{V6}: another service on this server already manages", error)
        self.kill(supervisor)
        self.wait_candidate(0, "stopped")
        supervisor = self.supervise(0, "--address", V4, *LONG_TERM, "--ready", "false")
        wait_until("all addresses have gone with their fence", lambda: "deprecated" not in self.ip(0, "address"))
        self.end(supervisor)
        self.assert_nothing_is_left(0)

    def test_the_fence_needs_the_loopback_interface(self):
        self.addCleanup(self.ip, 0, "link set lo up")
        self.ip(0, "link set lo down")
        code, error = self.refusal(*BOTH, "--term", "1s")
        self.assertEqual(code, 64, error)
        self.assertIn("the interface lo is down", error)
        self.assert_nothing_is_left(0)

    @needs("sysctl")
    def test_the_servers_own_address_stays_primary_and_the_source(self):
        run(["sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.eth0.promote_secondaries=0"],
            netns=self.net.names[0])
        supervisor = self.supervise(0, *BOTH, *LONG_TERM)
        self.wait_served(0)
        # As when the network is restarted and DHCP is slow. `ip` gives up if the virtual IP keeps coming back.
        run(["ip", "-n", self.net.names[0], "-4", "address", "flush", "dev", "eth0"], check=False)
        self.wait_served(0)
        self.ip(0, "address add 10.77.0.1/16 dev eth0")
        self.assertIn("src 10.77.0.1 ", self.ip(0, "route get 10.77.0.101"))
        self.assertIn("src fd00:77::1 ", self.ip(0, "route get fd00:77::101"))
        self.assertNotIn("cannot", self.log(0))
        self.end(supervisor)
        self.assertIn(" 10.77.0.1/16 ", self.ip(0, "address show dev eth0"))

    def test_the_daemon_does_not_advertise_the_address(self):
        self.supervise(0, *name_addresses(MANY), *LONG_TERM)
        self.wait_served(0)
        node = self.enterContext(Cluster()).add(host="0.0.0.0", port=4200, netns=self.net.names[0])
        encoded = node.init("other")["join"].removeprefix("p2pos-join://")
        node.start()
        for text in (base64.urlsafe_b64decode(encoded + "==").decode(), node.ctl("node", "addresses").out):
            self.assertIn("/10.77.0.1/", text)
            self.assertNotIn(V4, text)
            self.assertEqual([address for address in MANY if f"/{address}/" in text], [])

    def test_a_killed_supervisors_address_is_silenced_and_then_removed_by_the_next(self):
        supervisor = self.supervise(0, *BOTH, *SHORT_TERM)
        self.wait_served(0)
        self.kill(supervisor)
        self.prolong_addresses(0)
        for address in (V4, V6):
            wait_until(f"{address} is silent", lambda a=address: not self.answerers(a) and not self.accepts_traffic(a))
        self.assertEqual(self.configured(0), [V4, V6])
        supervisor = self.supervise(0, *BOTH, *SHORT_TERM, "--ready", "false")
        wait_until("the addresses are removed", lambda: not self.configured(0))
        self.wait_candidate(0, "not_ready")
        self.end(supervisor)
        self.assert_nothing_is_left(0)

    def test_a_change_and_a_removal_delete_what_a_killed_supervisor_left(self):
        self.edit("add", *BOTH)
        supervisor = self.supervise(0, *BOTH, *LONG_TERM)
        self.wait_served(0)
        self.edit("add", "--address", CIDR[V6])
        self.wait_served(0)
        self.edit("add", *BOTH)
        self.kill(supervisor)
        self.prolong_addresses(0)
        self.wait_candidate(0, "stopped")
        self.edit("add", "--address", CIDR[V6])
        self.assert_nothing_is_left(0)  # no supervisor claims the other address either
        supervisor = self.supervise(0, "--address", CIDR[V6], *LONG_TERM)
        wait_until("it has installed its fence", lambda: V6_IN_SET in self.nft(0, "list ruleset"))
        self.kill(supervisor)
        self.wait_candidate(0, "stopped")
        self.edit("remove")
        self.assert_nothing_is_left(0)

    @timed
    def test_an_address_whose_lifetime_ends_before_the_lease_is_reported(self):
        self.supervise(0, *BOTH, "--term", "5s")
        self.wait_candidate(0, "running")
        self.assertNotIn("too little", self.log(0))
        self.cluster[0].freeze()
        try:
            wait_until("the missing address is reported", lambda: "too little" in self.log(0))
        finally:
            self.cluster[0].thaw()
        self.wait_served(0)

    @timed
    def test_the_lifetime_ends_an_address_after_a_kill_and_a_flush(self):
        supervisor = self.supervise(0, *BOTH, "--term", "1s")
        self.wait_served(0)
        self.assertLessEqual(max(self.wait_lifetimes()), 1)
        self.kill(supervisor)
        self.nft(0, "flush ruleset")
        wait_until("the addresses are gone", lambda: not self.configured(0))

    @runs("check the address, or name the interface: ADDRESS/PREFIX@INTERFACE")
    def test_an_address_outside_every_subnet_needs_an_interface_and_gets_a_route(self):
        cidrs = {"10.66.0.100": "10.66.0.100/24", "fd00:66::100": "fd00:66::100/64"}
        for cidr in cidrs.values():
            code, error = self.refusal("--address", cidr)
            self.assertEqual(code, 78, error)
            self.assertIn("outside every subnet", error)
        self.ip(-1, "address add 10.66.0.2/24 dev eth0")
        self.ip(-1, "address add fd00:66::2/64 dev eth0 nodad")
        supervisor = self.supervise(0, *(f"--address={cidr}@eth0" for cidr in cidrs.values()), *LONG_TERM)
        mark_followed(error)
        self.wait_served(0, cidrs)
        self.end(supervisor)
        self.assertNotRegex(self.ip(0, "-4 route") + self.ip(0, "-6 route"), "[.:]66[.:]")

    @runs("choose an unused address, or remove this one from that host")
    def test_an_address_in_use_is_not_taken_until_it_is_free(self):
        for address in (V4, V6):
            self.ip(-1, f"address add {CIDR[address]} dev eth0 {'nodad' if address == V6 else ''}")
            self.addCleanup(self.ip, -1, f"address flush to {address}")
            reason = f"{address} is already in use by {self.macs[-1]} on eth0"
            add = ("service", "add", self.service, "--address", CIDR[address], "--dir", self.cluster.dir)
            refused = self.cluster[0].ctl(*add, check=False)
            self.assertEqual(refused.code, 78, refused.err)
            self.assertIn(reason, refused.err)
            supervisor = self.supervise(0, "--address", CIDR[address], *LONG_TERM)
            self.wait_candidate(0, "not_ready", reason)
            self.assertEqual(self.configured(0), [])
            self.assertIn(reason, self.log(0))
            self.ip(-1, f"address flush to {address}")
            mark_followed(refused.err)
            self.wait_served(0, [address])
            self.cluster[0].ctl(*add)
            self.end(supervisor)
            self.service += "-next"

    @runs("write it like 192.0.2.10/24, 2001:db8::10/64 or 192.0.2.10/24@eth0", "run the command as root",
          "choose an unused address, or stop the program that has configured this one",
          "name the interface: ADDRESS/PREFIX@INTERFACE")
    def test_bad_input_is_refused_with_its_cause(self):
        self.ip(0, "address add 10.77.9.1/16 dev eth1 noprefixroute")
        self.addCleanup(self.ip, 0, "address del 10.77.9.1/16 dev eth1")
        for argument, wanted, text in (
                ("10.77.0.300/16", 64, "not an IPv4 or IPv6 address"), ("x" * 300, 64, "not an IPv4 or IPv6 address"),
                (f"{V4}/33", 64, "between 1 and 32"), (f"{V6}/", 64, "between 1 and 128"),
                (f"{V4}/16@", 64, "not a valid interface name"), ("224.0.0.18/24", 64, "cannot be a virtual IP"),
                ("fe80::100/64@eth0", 64, "cannot be a virtual IP"), (f"{V4}/16@eth9", 78, "eth9 does not exist"),
                ("10.77.0.1/16", 78, "own address on eth0"), ("fd00:77::1/64", 78, "own address on eth0"),
                ("10.77.255.255/16@eth0", 78, "broadcast address"), (CIDR[V4], 78, "more than one interface")):
            code, error = self.refusal("--address", argument)
            self.assertEqual(code, wanted, error)
            self.assertRegex(error, f"--address .*{text}")
            mark_followed(error)
        for capability in ("net_admin", "net_raw"):
            code, error = self.refusal("--address", CIDR[V6], through=("setpriv", f"--bounding-set=-{capability}"))
            self.assertEqual(code, 77, error)
            self.assertIn("CAP_NET_ADMIN and CAP_NET_RAW", error)
            mark_followed(error)
        self.assert_nothing_is_left(0)
        self.supervise(0, "--address", f"{V4}/16@eth0", *LONG_TERM)
        self.wait_served(0, [V4])

    def test_without_nftables_the_term_is_longer_and_the_lifetime_ends_before_it(self):
        through = WITHOUT_NFTABLES
        code, error = self.refusal(*BOTH, "--term", "1s", through=through)
        self.assertEqual(code, 64, error)
        self.assertRegex(error, "nftables is not available .* at least 5s")
        supervisor = self.supervise(0, *BOTH, through=through)
        self.wait_served(0)
        self.assertIn("nftables is not available", self.log(0))
        self.assertNotIn("p2pos", self.nft(0, "list tables"))
        self.assertLessEqual(max(self.wait_lifetimes()), 3)
        self.end(supervisor)
        self.assert_nothing_is_left(0)


class ThreeServers(AddressCase):
    """The third server is a witness."""

    SERVERS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_voter_set(*cls.cluster)  # until then, the quorum may depend on the first server

    def start_pair(self, *options: str) -> Process:
        """Returns the supervisor of the holder, server 0."""
        first = self.supervise(0, *BOTH, *options, "--priority", "1", "--failback", "1s")
        self.wait_served(0)
        self.supervise(1, *BOTH, *options, "--failback", "1s")
        self.wait_candidate(1, "standby")
        self.wait_served(0)
        return first

    def assert_takes_over_alone(self):
        for address in (V4, V6):
            self.assertEqual(wait_until(f"server 1 answers for {address}",
                                        lambda a=address: 1 in (found := self.answerers(a)) and found), [1])
        self.wait_served(1)

    def assert_holder_is_fenced(self):
        self.prolong_addresses(0)
        self.assert_takes_over_alone()
        for address in (V4, V6):
            self.ip(-1, f"neighbor replace {address} lladdr {self.macs[0]} nud permanent dev eth0")
            accepts = self.accepts_traffic(address)
            self.ip(-1, f"neighbor del {address} dev eth0")
            self.assertFalse(accepts, address)
        self.assertEqual(self.configured(0), [V4, V6])

    @timed  # the former holder takes the lease again if the target of a move stalls
    def test_clients_and_the_standby_follow_a_move(self):
        self.start_pair(*LONG_TERM)
        for address in (V4, V6):
            wait_until("the standby reaches the holder", lambda a=address: self.accepts_traffic(a, self.net.names[1]))
        holder = self.cluster[0]
        wait_until("the holder knows the standby", lambda: holder.rpc("service.get", service=self.service)["standbys"])
        holder.rpc("service.move", service=self.service, peer=self.cluster[1].peer_id)
        self.assertEqual((self.configured(0), self.configured(1)), ([], [V4, V6]))
        self.wait_served(1)
        for address in (V4, V6):
            wait_until("the former holder reaches it", lambda a=address: self.accepts_traffic(a, self.net.names[0]))

    def test_a_check_of_the_virtual_ip_does_not_disable_the_standby(self):
        listeners = [self.enterContext(open_socket(name, socket.AF_INET, socket.SOCK_STREAM)) for name in self.net.names[:2]]
        for listener in listeners:
            listener.bind(("", 8080))
            listener.listen(4096)
        self.start_pair(*LONG_TERM, "--check", f"tcp://{V4}:8080", "--check-timeout", "1m")
        listeners[0].close()
        self.wait_served(1)
        self.assertNotIn("not ready: check", self.log(1))
        refused = run(self.command(2, *BOTH, "--ready", f"tcp://{V4}:8080"), netns=self.net.names[2], check=False)
        self.assertEqual(refused.code, 64, refused.err)
        self.assertIn("names the virtual IP", refused.err)

    def test_an_address_that_a_running_service_gains_is_probed(self):
        """The holder's summary lists all of its addresses in the first case, and is cut in the second."""
        gained = "10.77.2.1"
        reason = f"{gained} is already in use by {self.macs[-1]} on eth0"
        self.addCleanup(self.ip, -1, f"address flush to {gained}")
        for held in (name_addresses([V4, V6]), name_addresses(MANY[-20:][::-1])):
            self.service += "-next"
            self.ip(-1, f"address add {gained}/16 dev eth0")
            holder = self.supervise(0, *held, *LONG_TERM)
            self.wait_served(0)
            wait_until("the second server knows the holder", lambda: "running" == self.cluster[1].rpc(
                "service.get", service=self.service)["state"])
            add = [P2POSCTL, "service", "add", self.service, *held, "--address", gained, "--dir", self.cluster.dir]
            for server in (0, 1):
                refused = run([*add, "--socket", self.cluster[server].socket], netns=self.net.names[server], check=False)
                self.assertEqual(refused.code, 78, refused.err)
                self.assertIn(reason, refused.err)
            standby = self.supervise(1, *held, "--address", gained, *LONG_TERM)
            self.wait_candidate(1, "not_ready", reason)
            self.ip(-1, f"address flush to {gained}")
            self.wait_candidate(1, "standby")
            run([*add, "--socket", self.cluster[1].socket], netns=self.net.names[1])
            self.end(standby)
            self.end(holder)

    def test_the_address_leaves_an_interface_without_carrier(self):
        self.start_pair(*LONG_TERM)
        run(["ip", "-n", self.net.hub, "link", "set", "v0", "down"])
        self.addCleanup(run, ["ip", "-n", self.net.hub, "link", "set", "v0", "up"])
        self.wait_served(1)
        self.assertEqual(self.configured(0), [])
        self.wait_candidate(0, "not_ready", "eth0 has no carrier")

    @timed
    def test_a_frozen_holder_is_fenced_although_the_ruleset_is_flushed(self):
        self.freeze(self.start_pair(*SHORT_TERM))
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.nft(0, "flush ruleset")
        self.assert_holder_is_fenced()

    @timed
    def test_a_killed_supervisor_is_fenced_before_its_lease_moves(self):
        """The IPv4 port is forwarded by NAT, as to a container, so its packets lose the address on their way."""
        self.nft(0, "table ip nat { chain pre { type nat hook prerouting priority dstnat; "
                    f"ip daddr {V4} dnat to 10.77.0.1; }}; }}")
        self.kill(self.start_pair(*SHORT_TERM))
        self.assert_holder_is_fenced()

    @timed
    def test_a_holder_that_is_cut_off_from_the_members_gives_way(self):
        self.start_pair(*SHORT_TERM)
        self.addCleanup(self.net.heal)
        self.net.split([0], [1, 2], hosts=[node.host for node in self.cluster])
        self.assert_takes_over_alone()
        wait_until("it has removed the addresses", lambda: not self.configured(0))


class Restored(AddressCase):
    SERVERS = 3

    def test_a_restored_server_can_add_the_service_before_it_knows_of_the_lease(self):
        node, backup = self.cluster[0], self.cluster.dir / "backup.db"
        node.ctl("db", "backup", backup)
        node.stop()
        self.supervise(1, "--address", CIDR[V4], *LONG_TERM)
        self.wait_served(1, [V4])
        for file in node.dir.glob("p2pos.db*"):
            file.unlink()
        backup.rename(node.dir / "p2pos.db")
        node.start()
        wait_until("it has the holder's report", lambda: any(
            c["token"] for s in node.rpc("service.list")["services"] for c in s["candidates"]))
        self.edit("add", "--address", CIDR[V4], *LONG_TERM)
