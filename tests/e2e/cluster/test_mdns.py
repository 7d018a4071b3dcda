# SPDX-License-Identifier: Apache-2.0
"""Nodes on one network segment find each other by multicast DNS."""
import contextlib
import shutil
import subprocess
import sys
import time
import typing
import unittest

from lib.abilities import needs
from lib.advice import Console, commands, find_hint, mark_followed, runs
from lib.namespaces import change_address
from p2pos import BUILD, Answer, Cluster, Net, Node, ctl, run, timed, wait_until

DISCOVERY_S = 5  # two nodes that start on one segment connect within this time

ON = {"mdns": "on"}


def linked(node: Node, to: Node) -> bool:
    return any(p["peer_id"] == to.peer_id for p in node.json("peer", "list")["peers"])


@needs("netns")
class Segment(unittest.TestCase):
    @timed
    def test_members_reconnect_after_both_changed_their_addresses_while_down(self) -> None:
        with Net(3) as net, Cluster(2, hosts=["0.0.0.0"] * 2, netns=net.names[:2]) as c:
            a, b = c
            c.form()
            for i, n in enumerate(c):
                n.stop()
                change_address(net, i, f"10.77.1.{i + 1}")
                n.configure(discover=ON, init_connections=[])
            a.start()
            b.start()
            began = time.monotonic()
            wait_until("they are connected", lambda: linked(a, b) and linked(b, a))
            self.assertLess(time.monotonic() - began, DISCOVERY_S)
            c.wait_all("healthy")
            # A reload disables mDNS and closes its sockets.
            a.configure(discover={"mdns": "off"})
            a.ctl("node", "reload")
            self.assertEqual(count_mdns_sockets(net.names[0]), 0)
            self.assertGreater(count_mdns_sockets(net.names[1]), 0)

    def test_a_new_node_finds_its_configured_member_at_a_new_address(self) -> None:
        with Net(2) as net, Cluster(2, hosts=["0.0.0.0"] * 2, netns=net.names) as c:
            a, b = c
            made = a.init()
            a.configure(discover=ON)
            a.start()
            b.join(made["join"])
            b.configure(discover=ON, init_connections=[
                {"type": "multiaddr", "address": f"/ip4/10.77.9.9/tcp/4100/p2p/{a.peer_id}"}])  # an outdated address
            b.start()
            c.approve(b.peer_id)
            c.wait_all("healthy")

    def test_announcements_from_another_network_are_ignored(self) -> None:
        with Net(3) as net, Cluster(2, hosts=["0.0.0.0"] * 2, netns=net.names[:2]) as c:
            for n in c.form():
                n.configure(discover=ON)
                n.ctl("node", "reload")
            a, b = c
            there, here = net.names[2], net.hosts[2]

            def known() -> str:
                return a.ctl("member", "show", b.peer_id).out
            run(["ip", "addr", "add", "172.30.0.9/24", "dev", "eth0"], netns=there)
            with fake_responder(there, "172.30.0.9", 5353, "demo", f"4001/p2p/{b.peer_id}", script=ANNOUNCER):
                # rust-libp2p answers from any port.
                with (fake_responder(there, here, 5353, "demo", f"4002/p2p/{b.peer_id}", script=ANNOUNCER),
                      fake_responder(there, here, 5354, "demo", f"4003/p2p/{b.peer_id}", script=ANNOUNCER)):
                    wait_until("who is there is heard", lambda: all(f"/tcp/{port}" in known() for port in (4002, 4003)))
            self.assertNotIn("/tcp/4001", known())

    def test_nodes_of_other_clusters_are_not_dialled(self) -> None:
        with Net(2) as net, Cluster(2, hosts=["0.0.0.0"] * 2, netns=net.names) as c:
            a, b = c
            for n in c:
                n.init(f"cluster-{n.name}")
                n.configure(discover=ON)
                n.start()
            for name in net.names:  # every host on the segment receives the same packets
                self.assertEqual(answers(name, 2), set(net.hosts))
            c.wait_all("healthy")
            self.assertFalse(linked(a, b) or linked(b, a))
            for n in c:
                self.assertNotIn("dial_failed", n.log())
                self.assertNotIn("peer_connected", n.log())


def count_mdns_sockets(name: str) -> int:
    """Returns the number of sockets on the mDNS port in a network namespace."""
    return run(["ss", "-Hlun", "sport = :5353"], netns=name).out.count("\n")


ASK = """
import socket, struct, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
s.bind(("224.0.0.251", 5353))
me = struct.pack("4sii", socket.inet_aton("224.0.0.251"), 0, socket.if_nametoindex("eth0"))
s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, me)
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, me)
s.settimeout(1)
seen = set()
while len(seen) < int(sys.argv[1]):
    s.sendto(bytes.fromhex("000000000001000000000000045f703270045f756470056c6f63616c00000c0001"), ("224.0.0.251", 5353))
    try:
        while len(seen) < int(sys.argv[1]):
            packet, (host, port) = s.recvfrom(9000)
            if packet[2] & 0x80 and b"dnsaddr=/ip4/" + host.encode() in packet and port == 5353:
                seen.add(host)
    except TimeoutError:
        pass
print(*seen)
"""


def answers(name: str, count: int) -> set[str]:
    """Queries the segment until `count` hosts have responded, and returns their addresses."""
    return set(run([sys.executable, "-c", ASK, str(count)], netns=name).out.split())


RESPONDER = """
import base64, socket, struct, sys, time
group = ("224.0.0.251", 5353)
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
s.bind(group)
me = struct.pack("4sii", socket.inet_aton(group[0]), 0, socket.if_nametoindex("eth0"))
s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, me)
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, me)
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 0)  # it does not hear itself
service = bytes.fromhex("045f703270045f756470056c6f63616c00")

def answer(*texts):
    data = b"".join(bytes([len(t)]) + t for t in texts)
    return (bytes.fromhex("000084000000000100000001") + service + struct.pack("!HHIH", 12, 1, 120, 3) + b"\\1a\\0"
            + b"\\1a\\0" + struct.pack("!HHIH", 16, 1, 120, len(data)) + data)

def note(name, key):
    return b"p2pos=" + name + b"|" + base64.b64encode(bytes.fromhex("08011220") + key)

at = b"dnsaddr=/ip4/10.77.0.9/tcp/4100/p2p/12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5"
print("ready", flush=True)
while True:
    s.recvfrom(9000)
    s.sendto(answer(note(b"demo", bytes(32)), at), group)      # the name of the real one, with a key of its own
    s.sendto(answer(note(b"e\\x1b[2Jvil", bytes(32)), at), group)  # no name
    s.sendto(answer(b"p2pos=demo|" + b"A" * 200, at), group)    # no key
    s.sendto(b"\\0" * 12 + b"\\xc0" * 8000, group)
    for i in range(int(sys.argv[1])):
        s.sendto(answer(note(b"c%d" % i, bytes([i]) * 32), at), group)
"""


# Announces a node of a cluster continuously. Arguments: FROM-ADDRESS FROM-PORT CLUSTER PORT/p2p/ID.
ANNOUNCER = RESPONDER.partition("at = ")[0] + """
at = b"dnsaddr=/ip4/10.77.0.9/tcp/" + sys.argv[4].encode()
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind((sys.argv[1], int(sys.argv[2])))
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, me)
print("ready", flush=True)
while True:
    s.sendto(answer(note(sys.argv[3].encode(), bytes(32)), at), group)
    time.sleep(0.05)
"""


@contextlib.contextmanager
def fake_responder(name: str, *args: object, script: str = RESPONDER) -> typing.Iterator[None]:
    """Runs a responder that answers every query with false records. `args` is the number of extra clusters."""
    with subprocess.Popen(["ip", "netns", "exec", name, sys.executable, "-c", script, *map(str, args or [0])],
                          stdout=subprocess.PIPE) as p:
        assert p.stdout and p.stdout.readline() == b"ready\n"
        try:
            yield
        finally:
            p.kill()


@timed  # `join --local` listens for 2 s, and a member may delay its response by 1 s
@needs("netns")
class JoinLocal(unittest.TestCase):
    """Host 1 runs a member, host 2 joins, and host 3 sends false responses."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.net = Net(3)
        cls.net.__enter__()
        cls.addClassCleanup(cls.net.__exit__)
        cls.cluster = Cluster(1, hosts=["0.0.0.0"], netns=cls.net.names[:1])
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.member = cls.cluster[0]
        cls.member.init()
        cls.member.configure(discover=ON)
        cls.member.start()
        cls.member.wait_state("healthy")
        answers(cls.net.names[1], 1)  # waits until the new bridge forwards multicast
        cls.shown = cls.member.ctl("node", "id", "--field", "cluster_fingerprint").out.strip()

    def join(self, *args: object, check: bool = False) -> Answer:
        return ctl("join", "--local", "--data-dir", self.cluster.dir / "new", "--listen", "0.0.0.0:4100", *args,
                   netns=self.net.names[1], check=check)

    def test_a_server_joins_with_the_fingerprint_of_the_cluster(self) -> None:
        new = self.cluster.add(host="0.0.0.0", netns=self.net.names[1])
        self.addCleanup(self.cluster.nodes.remove, new)
        self.addCleanup(new.stop)
        joined = ctl("--json", "join", "--local", "--yes", "--key", self.shown.replace(" ", ""),
                     "--data-dir", new.dir, netns=self.net.names[1], check=False)
        self.assertEqual(joined.code, 0, joined.out)
        new.peer_id = joined.json["node"]["peer_id"]
        self.assertEqual(new.config["system_pubkey"], self.member.config["system_pubkey"])
        new.start()
        self.cluster.approve(new.peer_id)
        new.wait_state("healthy")

    @runs("Join this cluster? Confirm only if a member shows the same fingerprint (p2posctl node id). [y/N]")
    def test_a_terminal_asks_for_confirmation(self) -> None:
        console = Console(self.member)
        a = console.type(f"p2posctl join --local --data-dir {self.cluster.dir / 'new'}", check=False)
        self.assertEqual(a.code, 0, a.err)
        self.assertIn(self.shown, a.out)
        self.assertIn(self.shown, console.follow(find_hint("Join this cluster? Confirm only if a member shows the same fingerprint (p2posctl node id). [y/N]", a))[0].out)

    @runs("compare the fingerprint with the output of \"p2posctl node id\" on a member, then run: p2posctl join --local --yes --key FINGERPRINT")
    def test_no_cluster_is_trusted_without_its_fingerprint(self) -> None:
        with fake_responder(self.net.names[2]):
            for args in ((), ("--yes",), ("--key", self.shown)):
                a = self.join(*args)
                self.assertEqual(a.code, 64, (args, a.err))
                self.assertFalse((self.cluster.dir / "new").exists())
            error = self.join("--json").json["error"]
            found = error["data"]["clusters"]
            self.assertEqual([c["cluster_id"] for c in found], ["demo", "demo"])
            real = next(c for c in found if c["fingerprint"] == self.shown)
            self.assertEqual(real["system_pubkey"], self.member.config["system_pubkey"])
            self.assertTrue(all(self.member.peer_id in at for at in real["addresses"]))
            self.assertEqual(self.join("--yes", "--key", "0000 0000").code, 65)
            # Follow the hint.
            a = self.join("--yes", "--key", self.shown)
            self.assertEqual(a.code, 0, a.err)
            mark_followed(error["hint"])

    def test_only_responses_from_the_local_segment_count(self) -> None:
        """Packets from another subnet on the same link are ignored, and so are those from a port other than 5353."""
        there, here = self.net.names[2], self.net.hosts[2]
        run(["ip", "addr", "add", "172.30.0.9/24", "dev", "eth0"], netns=there)
        self.addCleanup(run, ["ip", "addr", "del", "172.30.0.9/24", "dev", "eth0"], netns=there)
        node = "4100/p2p/12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5"
        with (fake_responder(there, "172.30.0.9", 5353, "far", node, script=ANNOUNCER), fake_responder(there, here, 5354, "odd", node, script=ANNOUNCER),
              fake_responder(there, here, 5353, "near", node, script=ANNOUNCER)):
            found = self.join("--json").json["error"]["data"]["clusters"]
        self.assertEqual({c["cluster_id"] for c in found}, {"demo", "near"})

    def test_more_than_sixteen_clusters_are_truncated_with_a_notice(self) -> None:
        with fake_responder(self.net.names[2], 40):
            error = self.join("--json").json["error"]
            self.assertEqual(len(error["data"]["clusters"]), 16)
            self.assertFalse(error["data"]["complete"])
            self.assertIn("more than 16 clusters", self.join().err)

    @runs("enable mDNS discovery on a member: p2posctl config set discover.mdns on")
    def test_without_a_member_that_responds_the_hint_enables_mdns(self) -> None:
        self.member.ctl("config", "set", "discover.mdns", "off")
        a = self.join()
        self.assertEqual(a.code, 69, a.err)
        self.member.ctl(*commands(a.err)[-1].split()[1:])
        mark_followed(a.err)
        self.assertEqual(self.join("--yes", "--key", self.shown).code, 0)

    @runs("use a join string instead; print it on any member: p2posctl node join-string")
    def test_without_a_network_the_hint_suggests_a_join_string(self) -> None:
        a = run(["unshare", "-n", BUILD / "p2posctl", "join", "--local"], check=False)
        self.assertEqual(a.code, 69, a.err)
        self.assertIn("p2pos-join://", self.member.ctl(*commands(a.err)[-1].split()[1:]).out)
        mark_followed(a.err)

    def tearDown(self) -> None:
        shutil.rmtree(self.cluster.dir / "new", ignore_errors=True)
