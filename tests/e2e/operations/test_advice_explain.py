# SPDX-License-Identifier: Apache-2.0
"""Applies each fix that `p2posctl explain` suggests to its fault, and checks that the fault is gone.

The faults are the real ones of explain_score.py. `inject` also yields the local variables of the function that
creates the fault. Needs root.
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import time
import typing
import unittest

from explain_score import FAULTS, hosts, newcomer, publish, small_disk, stamp
from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.side_by_side import run_all
from p2pos import PATIENCE, Cluster, Net, Node, fault_library, run, wait_until
from signing import Admin
from test_dns import Server

ANY = range(256)  # a trace to an unreachable address fails, but still shows how far it got


@contextlib.contextmanager
def inject(fault: str) -> typing.Iterator[tuple[Node, dict[str, typing.Any]]]:
    context = FAULTS[fault][1]()
    with context as node:
        yield node, context.gen.gi_frame.f_locals


def choose_pause(node: Node) -> float:
    """A network fault takes up to a minute to show, and each poll starts two programs."""
    return 1.0 if node.netns else 0.1


def wait_for_hint(node: Node, text: str, *of: str) -> str:
    """Waits until `explain` prints the hint, and returns it as printed."""
    return wait_until(f"{text!r} in explain", lambda: find_hint(text, node.ctl("explain", *of, check=False)),
                      4 * PATIENCE,
                      choose_pause(node))


def wait_until_fixed(node: Node, printed: str) -> None:
    """Waits until `explain` no longer prints the hint."""
    wait_until("the hint is gone", lambda: printed not in node.ctl("explain", check=False).out,
               pause=choose_pause(node))
    mark_followed(printed)


def restart(node: Node, **config: object) -> None:
    """Restarts the node with a correct clock and these configuration changes."""
    node.stop()
    node.extra_env = {}
    node.configure(**config)
    node.start()


def wait_for_join_request(first: Node, node: Node) -> None:
    wait_until("it has requested to join", lambda: node.peer_id in [p["peer_id"] for p in first.json("member", "pending")["pending"]])


OPEN_THERE = "open the p2posd port in the firewall of %p; trace the connection from %i: p2posctl peer trace %a"
IF_UP = "if %p is up, trace the connection from %i: p2posctl peer trace %a"
OPEN_HERE = "open the p2posd port in the firewall; trace the connection: p2posctl peer trace %a"
COMPARE = "compare the firewall rules and routes of %i and %p: p2posctl peer trace %a"
CABLE = "check the cable, Wi-Fi and routes: p2posctl doctor"
OPEN_UDP = "open the same port number for UDP on %i and on the other servers"
LOSS = "look for a faulty or saturated link; show the error counters: ip -s link"
MTU = 'allow ICMP "fragmentation needed" along the path; otherwise lower the MTU of the interface: ip link set dev IF mtu 1280'
ENTRY = "check that the host is up and the port is open: p2posctl peer trace %a"


class Network(unittest.TestCase):
    """Each case takes about a minute, mostly waiting, so class SideBySide runs them in parallel."""

    @runs(OPEN_THERE, IF_UP)
    def a_firewall_there(self):
        with inject("tcp_firewalled") as (n, of):
            Console(n).follow(wait_for_hint(n, IF_UP), codes=ANY)
            printed = wait_for_hint(n, OPEN_THERE)
            Console(n).follow(printed, codes=ANY)
            of["net"].heal()
            wait_until_fixed(n, printed)

    @runs(OPEN_HERE)
    def a_firewall_here(self):
        with hosts(3, transports=["tcp"]) as (net, c):
            net.rules(net.names[0], "meta l4proto tcp drop")
            printed = wait_for_hint(c[0], OPEN_HERE)
            Console(c[0]).follow(printed, codes=ANY)
            net.heal()
            wait_until_fixed(c[0], printed)

    @runs(COMPARE)
    def a_path_that_is_cut_one_way(self):
        with inject("one_way_partition") as (n, of):
            printed = wait_for_hint(n, COMPARE)
            Console(n).follow(printed, codes=ANY)
            of["net"].heal()
            wait_until_fixed(n, printed)

    @runs(CABLE)
    def a_cable_that_is_pulled(self):
        with hosts(3) as (net, c):
            run(["ip", "link", "set", "eth0", "down"], netns=net.names[0])
            printed = wait_for_hint(c[0], CABLE)
            Console(c[0]).follow(printed, codes=(1,))
            run(["ip", "link", "set", "eth0", "up"], netns=net.names[0])
            wait_until_fixed(c[0], printed)

    @runs(OPEN_UDP)
    def a_firewall_for_udp(self):
        with inject("udp_firewalled") as (n, of):
            printed = wait_for_hint(n, OPEN_UDP)
            of["net"].heal()
            wait_until_fixed(n, printed)

    @runs(LOSS)
    def packets_that_are_lost(self):
        with inject("thirty_percent_loss") as (n, of):
            printed = wait_for_hint(n, LOSS)
            self.assertIn("eth0", Console(n).follow(printed)[0].out)
            of["net"].heal()
            wait_until_fixed(n, printed)

    @runs(MTU)
    def an_mtu_hole(self):
        with inject("mtu_hole") as (n, of):
            printed = wait_for_hint(n, MTU)
            for each in of["c"]:
                Console(each, IF="eth0").follow(printed)
            wait_until_fixed(n, printed)

    @runs(ENTRY)
    def a_firewall_before_the_first_node(self):
        with Net(2) as net, Cluster(2, hosts=net.hosts, netns=net.names) as c:
            first = c[0].init(c.cluster_id)
            c[0].start()
            net.rules(net.names[0], "meta l4proto { tcp, udp } drop")
            c[1].join(first["join"])
            c[1].start()
            printed = wait_for_hint(c[1], ENTRY)
            Console(c[1]).follow(printed, codes=ANY)
            net.heal()
            wait_for_join_request(c[0], c[1])


def judge(name: str) -> tuple[bool, str, float]:
    """Runs one case of Network for side_by_side.py."""
    began, result = time.monotonic(), unittest.TestResult()
    Network(name).run(result)
    wrong = [text for _, text in result.failures + result.errors]
    return not wrong, "".join(wrong)[-2000:], time.monotonic() - began


@needs("netns")
class SideBySide(unittest.TestCase):
    def test_the_fixes_for_network_faults_work(self):
        names = [name for name, f in vars(Network).items() if callable(f)]
        self.assertEqual(run_all("test_advice_explain", names), len(names))


START = "start p2posd: systemctl start p2posd; find out why it exited: journalctl -u p2posd -n 30"
FROZEN = "check the load and memory: systemctl status p2posd"
ENDS = "check the log: journalctl -u p2posd -n 30"
ONE_KEY = "stop one of them and give it a new key: move its node.key away, then join again"
TWO_LISTS = "find out who has that admin key; to replace the key: p2posctl admin rotate @admin.proof --system-key @system.key --out DIR"
CLOCK = "enable time synchronisation: timedatectl set-ntp true; check the offset: chronyc tracking"
OFFSET = "timedatectl set-ntp true; to correct the clock immediately: chronyc makestep"
GUESTS = "raise limits.guests, or review the join requests: p2posctl member pending"
BECOMES = "the node becomes healthy when %zu more %s%s online\n"


class Nodes(unittest.TestCase):
    @runs(START, BECOMES)
    def test_the_fix_for_killed_nodes_works(self):
        with inject("node_killed") as (n, of):
            printed = wait_for_hint(n, START)
            of["c"][1].kill()
            self.assertIn("1 more", wait_for_hint(n, BECOMES))
            Console(of["c"][1]).type("systemctl start p2posd")
            n.wait_state("healthy")
            mark_followed("the node becomes healthy when 1 more member is online")
            Console(of["c"][2]).follow(printed)
            wait_until_fixed(n, printed)

    @runs(FROZEN)
    def test_the_fix_for_a_stalled_node_works(self):
        with inject("node_frozen") as (n, of):
            printed = wait_for_hint(n, FROZEN)
            Console(of["c"][2]).follow(printed)
            of["c"][2].thaw()
            wait_until_fixed(n, printed)

    @runs(ENDS)
    def test_the_hint_for_a_crash_loop_works(self):
        with Cluster(3) as c:
            c.form()
            c.wait_mesh()

            def end() -> str:
                c[2].kill()
                # A crash counts once a dial was refused. Under systemd, RestartSec= leaves time for that.
                wait_until("it is offline", lambda: c[0].members()[c[2].peer_id] == "offline")
                c[2].start()
                c.wait_mesh()
                return find_hint(ENDS, c[0].ctl("explain", check=False))
            printed = wait_until("it is noticed", end)
            self.assertIn("action=start", Console(c[2]).follow(printed)[0].out)

    @needs("netns")
    @runs(ONE_KEY)
    def test_the_fix_for_a_duplicate_identity_works(self):
        with inject("two_nodes_with_one_key") as (n, of):
            printed, clone, c = wait_for_hint(n, ONE_KEY), of["clone"], of["c"]
            n.ctl("lease", "run", "job", "--", "true")  # the other two members are a quorum
            self.assertNotEqual(c[2].ctl("lease", "run", "job", "--timeout", "1s", "--", "true", check=False).code, 0)
            clone.stop()
            (clone.dir / "node.key").rename(clone.dir / "away")
            Console(clone, place=clone.dir).type(f"p2posctl join {n.json('node', 'join-string')['join']}")
            clone.start()
            clone.peer_id = clone.json("node", "id")["peer_id"]
            c.approve(clone.peer_id)
            c.wait_full()
            self.assertEqual(len(n.members()), 4)
            mark_followed(printed)

    @runs(TWO_LISTS)
    def test_the_hint_for_equivocation_works(self):
        with inject("equivocation") as (n, _):
            Console(n, DIR="fresh").follow(wait_for_hint(n, TWO_LISTS))

    @runs(CLOCK, OFFSET)
    def test_the_fix_for_clock_skew_works(self):
        with inject("clock_off") as (n, _):
            printed = wait_for_hint(n, CLOCK)
            Console(n).follow(printed)
            Console(n).follow(find_hint(OFFSET, n.ctl("doctor", check=False)))
            restart(n)
            wait_until_fixed(n, printed)

    @runs(GUESTS)
    def test_the_hint_for_the_guest_limit_works(self):
        with inject("guest_limit_reached") as (n, of):
            printed = wait_for_hint(n, GUESTS)
            who = Console(n).follow(printed)[0].out
            self.assertTrue([x for x in of["c"] if x.peer_id in who])


REMOVED = "to add it back, run on a member: p2posctl member add %p --admin-key @admin.key"
ADD = "to add this node, run on a member: p2posctl member add %s --admin-key @admin.key\n"
APPROVE = "to approve this node, run on a member: p2posctl member approve %s --admin-key @admin.key\n"
UNREACHED = "check that p2posd runs on a member, and that no firewall blocks its port for TCP and UDP\n"
REQUESTED = "  it requested to join %u time%s; to approve it: p2posctl member approve %s --admin-key @admin.key\n"
ODD = "%s is not a valid peer ID and can never be online; remove it from the membership\n"
CLUSTER_ID = "correct cluster_id in the configuration, or correct init_connections if it points to the wrong cluster"
SYSTEM_KEY = "compare system_pubkey on %i and on a member: p2posctl config get system_pubkey"
NO_KEY = "set it from the join string of any member: p2posctl join STRING\n"
RENEW = ("renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof; "
         "then sign the membership again: p2posctl member re-sign --admin-key @admin.key")
SIGN_AGAIN = "sign again after that time, or sign with a proof that is valid now"
SET_CLOCK = ("correct the clock on the signing host or on %i; then supersede that snapshot: p2posctl member "
             "recover --force --system-key @system.key --admin-key @admin.key")
CHECK_CLOCK = "check the clocks of %i and of the signing host"


class Membership(unittest.TestCase):
    @runs(REMOVED, ADD)
    def test_the_fix_for_a_removed_node_works(self):
        with inject("removed_by_an_admin") as (n, of):
            for text in (REMOVED, ADD):
                Console(of["c"][0]).follow(wait_for_hint(n, text))
                n.wait_state("healthy")
                if text == REMOVED:
                    of["c"][0].json("member", "remove", n.peer_id, "--admin-key", of["c"].admin_key, "--yes")
                    n.wait_state("unconfigured")

    @runs(APPROVE, REQUESTED)
    def test_the_fix_for_an_unapproved_node_works(self):
        with Cluster(1) as c:
            c.form()
            for text in (APPROVE, REQUESTED):
                n = c.add()
                n.join(c.join_string)
                n.start()
                wait_for_join_request(c[0], n)
                Console(c[0]).follow(wait_for_hint(n, APPROVE) if text == APPROVE else wait_for_hint(c[0], REQUESTED, n.peer_id))
                n.wait_state("healthy")

    @runs(UNREACHED)
    def test_a_node_that_reaches_no_member_is_not_told_to_get_approved(self):
        with Cluster(1) as c:
            member, n = c.form()[0], c.add()
            n.join(c.join_string)
            member.proc.send_signal(signal.SIGSTOP)
            try:
                n.start()
                printed = wait_for_hint(n, UNREACHED)
                for command in ["explain"], ["status"], ["member", "export"]:
                    answer = n.ctl(*command, check=False)
                    self.assertNotIn("approve", answer.out + answer.err)
            finally:
                member.proc.send_signal(signal.SIGCONT)
            wait_for_hint(n, APPROVE)
            wait_until_fixed(n, printed)

    @runs(ODD)
    def test_the_fix_for_an_invalid_member_id_works(self):
        with Cluster(1) as c:
            n = c.form()[0]
            publish(n, Admin(n.dir / "admin").snapshot([n.peer_id, "node-two"], stamp(seconds=2)), "--force")
            printed = wait_for_hint(n, ODD)
            console = Console(n)
            (console.dir / "all").write_text(n.peer_id)
            console.type("p2posctl member set @all --admin-key @admin.key --force")
            wait_until_fixed(n, printed)

    @runs(CLUSTER_ID, SYSTEM_KEY, NO_KEY)
    def test_the_fixes_for_a_wrong_cluster_id_or_system_key_work(self):
        with inject("wrong_cluster_id") as (n, _):
            printed = wait_for_hint(n, CLUSTER_ID)
            restart(n, cluster_id="demo")
            n.wait_state("healthy")
            wait_until_fixed(n, printed)
        with inject("wrong_system_key") as (n, _):
            printed = wait_for_hint(n, SYSTEM_KEY)
            right = Console(n.cluster[0]).follow(printed)[0].out.strip()
            restart(n, system_pubkey=right)
            n.wait_state("healthy")
            restart(n, system_pubkey="")
            Console(n, place=n.dir, STRING=n.cluster.join_string).follow(wait_for_hint(n, NO_KEY))
            restart(n)
            n.wait_state("healthy")

    @runs(RENEW)
    def test_the_fix_for_an_expired_proof_works(self):
        with inject("proof_expired") as (n, _):
            printed, console = wait_for_hint(n, RENEW), Console(n)
            console.env = n.extra_env  # p2posctl needs the same shifted clock as the node
            console.follow(printed)
            wait_until_fixed(n, printed)

    @runs(SIGN_AGAIN, CHECK_CLOCK)
    def test_the_fixes_for_a_proof_that_is_not_yet_valid_work(self):
        with Cluster(1) as c:
            n, console = c.form()[0], Console(c[0])
            for days in (1, 0):
                admin = Admin(console.dir)
                if days:
                    admin.proof = admin.prove(stamp(days=1), stamp(days=100))
                (console.dir / "s").write_text(json.dumps(admin.snapshot([n.peer_id], stamp(seconds=2))))
                console.type(f"p2posctl member publish @s --to {n.addr}", check=not days)
                if days:
                    printed = wait_for_hint(n, SIGN_AGAIN)
            wait_until_fixed(n, printed)
            n.stop()
            n.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(-400 * 86400)}
            n.start()
            printed = wait_for_hint(n, CHECK_CLOCK)
            restart(n)
            wait_until_fixed(n, printed)

    @runs(SET_CLOCK)
    def test_the_fix_for_a_snapshot_from_the_future_works(self):
        with inject("snapshot_from_the_future") as (n, of):
            printed = wait_for_hint(n, SET_CLOCK)
            restart(of["ahead"])
            Console(n).follow(printed)
            wait_until_fixed(n, printed)


DNS = "check dns.servers and /etc/resolv.conf, then test the lookup: p2posctl bootstrap resolve %a"
RECORD = "check that the node runs, that its port is open, and that the address is still its own"
OTHER_ID = "correct the /p2p/ID part of that address in init_connections or in the TXT record"
NOWHERE = "add the cluster's addresses from a join string: p2posctl join STRING; then reload: p2posctl node reload"
DOWN = "start p2posd on the host at %a, or add another node to init_connections on %i"
HOST = ('start p2posd on %q, or specify its port in init_connections on %i: '
        '{"type":"multiaddr","address":"/dns/%q/tcp/PORT"}')
LOOK_AGAIN = "no address of any other node is known; retry discovery: p2posctl bootstrap run\n"


class Bootstrap(unittest.TestCase):
    @runs(DNS, LOOK_AGAIN)
    def test_the_fixes_for_unresolvable_names_work(self):
        with inject("dns_gone") as (n, _):
            first = n.cluster[0]
            Console(n).follow(wait_for_hint(n, DNS), codes=ANY)
            with Server([("_dnsaddr.init.test", f"dnsaddr={first.addr}")]) as server:
                restart(n, dns={"servers": [server.address]})
                wait_for_join_request(first, n)
        with newcomer("init.test") as (c, n), Server() as server:
            restart(n, dns={"servers": [server.address]})
            printed = wait_for_hint(n, LOOK_AGAIN)
            server.proc.kill()
            server.proc.wait()
            with Server([("_dnsaddr.init.test", f"dnsaddr={c[0].addr}")], port=server.port):
                Console(n).follow(printed)
                wait_for_join_request(c[0], n)

    @runs(HOST)
    def test_the_fix_for_a_host_name_without_a_port_works(self):
        with Server(hosts=[("init.test", "127.0.0.1")]) as server, newcomer("init.test") as (c, n):
            restart(n, dns={"servers": [server.address]})
            printed = wait_for_hint(n, HOST)
            entry = json.loads(re.search(r"{.*}", printed)[0].replace("PORT", str(c[0].port)))
            restart(n, init_connections=[entry])
            wait_for_join_request(c[0], n)
            mark_followed(printed)

    @runs(RECORD)
    def test_the_fix_for_a_stale_txt_record_works(self):
        with inject("stale_txt") as (n, of):
            printed, first = wait_for_hint(n, RECORD), of["c"][0]
            first.stop()
            first.port = int(re.search(r"/tcp/(\d+)/", of["moved"])[1])
            first.configure(listen=[first.listen])
            first.start()
            wait_for_join_request(first, n)
            mark_followed(printed)

    @runs(OTHER_ID)
    def test_the_fix_for_a_wrong_peer_id_in_an_address_works(self):
        with inject("bootstrap_answers_with_another_id") as (n, of):
            printed = wait_for_hint(n, OTHER_ID)
            restart(n, init_connections=[{"type": "multiaddr", "address": of["c"][0].addr}])
            wait_for_join_request(of["c"][0], n)
            mark_followed(printed)

    @runs(NOWHERE)
    def test_the_fix_for_missing_bootstrap_addresses_works(self):
        with inject("no_bootstrap_configured") as (n, _):
            printed = wait_for_hint(n, NOWHERE)
            Console(n, place=n.dir, STRING=n.cluster.join_string).follow(printed)
            wait_for_join_request(n.cluster[0], n)

    @runs(DOWN)
    def test_the_fix_for_a_stopped_bootstrap_node_works(self):
        with Cluster(1) as c:
            c.form()
            c[0].stop()
            n = c.add()
            n.join(c.join_string)
            n.start()
            printed = wait_for_hint(n, DOWN)
            c[0].start()
            wait_for_join_request(c[0], n)
            mark_followed(printed)


LOW_SPACE, FILES = "free up space on that file system; the node recovers automatically", "raise LimitNOFILE= in the systemd unit, or lower limits.connections"
FULL, READ_ONLY = "free up disk space, then start p2posd", "remount it read-write, then start p2posd"
START_FAILED = "fix that error, then start the daemon: systemctl start p2posd"
SOCKET = "specify its socket: --socket PATH, or set P2POS_SOCKET"
STOPPED = "start it: systemctl start p2posd; see why it stopped: journalctl -u p2posd -n 30"
STALLED = "check whether it is paused (SIGSTOP), swapping or blocked on disk I/O: systemctl status p2posd; top -b -n 1"


class Machine(unittest.TestCase):
    @needs("mounts")
    @runs(LOW_SPACE, FULL)
    def test_the_fixes_for_a_full_disk_work(self):
        with small_disk("200m") as (at, n):
            ballast = pathlib.Path(at, "ballast")
            n.init()
            n.start().wait_state("healthy")

            def write(seconds: int) -> None:
                publish(n, Admin(n.dir / "admin").snapshot([n.peer_id], stamp(seconds=seconds)), "--force")
            ballast.write_bytes(bytes(150 << 20))
            write(1)
            printed = wait_for_hint(n, LOW_SPACE)
            os.truncate(ballast, 0)
            write(2)
            wait_until_fixed(n, printed)
            n.stop()
            with contextlib.suppress(OSError):
                ballast.write_bytes(bytes(200 << 20))
            printed = wait_for_hint(n, FULL)
            os.truncate(ballast, 0)
            n.start().wait_state("healthy")
            mark_followed(printed)

    @needs("mounts")
    @runs(READ_ONLY)
    def test_the_fix_for_a_read_only_disk_works(self):
        with inject("database_read_only") as (n, of):
            printed = wait_for_hint(n, READ_ONLY)
            run(["mount", "-o", "remount,rw", of["at"]])
            n.proc = None
            n.start().wait_state("healthy")
            mark_followed(printed)

    @runs(START_FAILED)
    def test_the_fix_for_a_port_in_use_works(self):
        with inject("port_taken_at_start") as (n, of):
            printed = wait_for_hint(n, START_FAILED)
            of["s"].close()
            Console(n).follow(printed)
            n.wait_state("healthy")

    @needs("users")
    @runs(FILES)
    def test_the_fix_for_descriptor_exhaustion_works(self):
        with inject("descriptors_exhausted") as (n, _):
            printed = wait_for_hint(n, FILES)
            Console(n).type("systemctl restart p2posd")  # the restart restores the unit's descriptor limit
            wait_until_fixed(n, printed)

    @runs(STOPPED, SOCKET, STALLED)
    def test_the_hints_for_an_unresponsive_daemon_work(self):
        with Cluster(1) as c:
            n = c.form()[0]
            console = Console(n)
            n.stop()
            console.follow(wait_for_hint(n, STOPPED))
            n.wait_state("healthy")
            n.freeze()
            printed = find_hint(STALLED, console.type("p2posctl explain --timeout 500ms", check=False))
            console.follow(printed)
            n.thaw()
            n.wait_state("healthy")
            n.stop()
            there, n.socket = n.socket, n.dir / "other.sock"
            n.start(args=("--socket", str(n.socket)))
            console.env = {"P2POS_SOCKET": str(there)}
            console.follow(find_hint(SOCKET, console.type("p2posctl explain", check=False)), "p2posctl explain", {"PATH": n.socket})
