# SPDX-License-Identifier: Apache-2.0
"""Once a successor has started, no packet leaves the former holder with the virtual IP as its source. Needs root.

Each test opens TCP and UDP connections of both IP versions on every path, and ends the lease in one way. The client
keeps sending to the former holder, like one that was cut off with it, and captures what comes from there.

A class is skipped if the kernel lacks its drivers. tests/platforms/kernels.py runs them all under Debian's kernels.
"""
import contextlib
import itertools
import os
import random
import re
import select
import shutil
import socket
import unittest
from collections.abc import Iterable

from lib.abilities import needs
from lib.addresses import (ANSWER_S, BOTH, FENCE_BLOCK, FENCE_PROTOCOL, LONG_TERM, SHORT_TERM, V4, V6, AddressCase,
                           name_addresses)
from lib.candidate import read_service
from lib.leases import wait_voter_set
from lib.namespaces import open_socket, require_driver, run_ip
from lib.sites import Process
from p2pos import PATIENCE, Net, long_test, run, timed, wait_until

Ends = tuple[socket.socket, socket.socket]
Connections = dict[tuple[str, str, int], Ends]  # by path, virtual IP and protocol

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
ETH_P_ALL = 3
# By the virtual IP of the same version.
CONTAINER = {V4: "172.17.0.2", V6: "fd00:17::2"}
WITNESS = {V4: "10.77.0.3", V6: "fd00:77::3"}
CLIENT = {V4: "10.77.0.4", V6: "fd00:77::4"}
PORTS = {name: 8000 + i for i, name in enumerate((
    "local", "published", "dnat", "one-armed", "snat", "ipvs", "offloaded", "offloaded snat", "routed", "masqueraded"))}
NAT = """table {ip} nat {{
    chain pre {{
        type nat hook prerouting priority dstnat
        fib daddr type local th dport {{ {p[published]}, {p[offloaded]} }} dnat to {container}
        {ip} daddr {vip} th dport {p[dnat]} dnat to {container}
        {ip} daddr {vip} th dport {p[one-armed]} dnat to {witness}
    }}
    chain post {{
        type nat hook postrouting priority srcnat
        th dport {{ {p[snat]}, {p[offloaded snat]} }} snat to {vip}
        th dport {{ {p[one-armed]}, {p[masqueraded]} }} masquerade
    }}
}}
"""
FLOWTABLE = f"""table inet fast {{
    flowtable f {{ hook ingress priority -1000; devices = {{ eth0, box }}; }}
    chain forward {{
        type filter hook forward priority 0
        th dport {PORTS["offloaded"]}-{PORTS["masqueraded"]} counter flow add @f
        th sport {PORTS["offloaded"]}-{PORTS["masqueraded"]} counter flow add @f
    }}
}}
"""


@needs("sysctl")
class Case(AddressCase):
    """Server 0 has a container and is the first holder. Server 1 succeeds it, and server 2 is a witness."""

    SERVERS = 3
    PATHS: tuple[str, ...] = ("local", "published", "dnat", "one-armed", "snat")
    FIREWALL = "".join(NAT.format(ip=ip, vip=vip, container=CONTAINER[vip], witness=WITNESS[vip], p=PORTS)
                       for ip, vip in (("ip", V4), ("ip6", V6)))
    DUMMY = "lo"
    VRF = ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_voter_set(*cls.cluster)
        cls.first, cls.container = cls.net.names[0], f"{cls.net.tag}box"
        run(["ip", "netns", "add", cls.container])
        cls.addClassCleanup(run, ["ip", "netns", "del", cls.container])
        run(["sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
             "net.ipv6.conf.all.keep_addr_on_down=1", "net.ipv6.conf.default.accept_dad=0"], netns=cls.first)
        run_ip(cls.first, f"link add box type veth peer name eth0 netns {cls.container}", "link set box up",
               "address add 172.17.0.1/24 dev box", "address add fd00:17::1/64 dev box nodad")
        run_ip(cls.container, "link set eth0 up", f"address add {CONTAINER[V4]}/24 dev eth0",
               f"address add {CONTAINER[V6]}/64 dev eth0 nodad", "route add default via 172.17.0.1",
               "route add default via fd00:17::1")
        run_ip(cls.net.names[1], "route add 172.17.0.0/24 via 10.77.0.1", "route add fd00:17::/64 via fd00:77::1")
        run(["sysctl", "-qw", "net.ipv4.conf.all.accept_redirects=0", "net.ipv4.conf.eth0.accept_redirects=0",
             "net.ipv6.conf.eth0.accept_redirects=0"], netns=cls.client)
        run_ip(cls.client, *(f"neighbor replace {vip} lladdr {cls.macs[0]} nud permanent dev eth0" for vip in (V4, V6)))

    def setUp(self):
        super().setUp()
        self.addCleanup(self.remove_leftovers, 0)
        self.load_firewall()
        self.forget_connections(0)  # a connection that reuses the port of an earlier test's would skip the NAT rules too

    def load_firewall(self, text: str = ""):
        run(["nft", "-f", "-"], netns=self.first, stdin=text or "flush ruleset\n" + self.FIREWALL)

    def open(self, netns: str, vip: str, kind: int) -> socket.socket:
        s = self.enterContext(open_socket(netns, socket.AF_INET if vip == V4 else socket.AF_INET6, kind))
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1" + bytes(7))  # it must send nothing in a later test
        if self.VRF and netns == self.first:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, self.VRF.encode())
        s.settimeout(PATIENCE)
        return s

    def find_ends(self, path: str, vip: str) -> tuple[str, str, str, str]:
        """The namespace that connects and its destination, and the namespace that listens and its address."""
        if "snat" in path:
            return self.container, CLIENT[vip], self.client, CLIENT[vip]
        if path in ("routed", "masqueraded"):
            return self.container, vip, self.net.names[1], vip
        backends = {"local": (self.first, vip), "one-armed": (self.net.names[2], WITNESS[vip])}
        return self.client, vip, *backends.get(path, (self.container, CONTAINER[vip]))

    def connect(self, path: str, vip: str, kind: int) -> Ends:
        """Returns the end that sends from the virtual IP, and the other end."""
        source, destination, netns, bound = self.find_ends(path, vip)
        caller, callee = self.open(source, vip, kind), self.open(netns, vip, kind)
        callee.bind((bound, PORTS[path]))
        if kind == TCP:
            callee.listen()
            caller.connect((destination, PORTS[path]))
            callee = self.enterContext(callee.accept()[0])
            callee.settimeout(PATIENCE)
        else:
            caller.connect((destination, PORTS[path]))
            caller.send(b"x")
            callee.connect(callee.recvfrom(1)[1])
        ends = (caller, callee) if "snat" in path else (callee, caller)
        self.assertEqual(ends[1].getpeername()[0], vip)
        return ends

    def exchange(self, connections: Connections):
        for ends in connections.values():
            for sender, receiver in (ends, ends[::-1]):
                sender.send(b"x")
                self.assertEqual(receiver.recv(1), b"x")

    def connect_all(self, paths: Iterable[str]) -> Connections:
        connections: Connections = {key: self.connect(*key) for key in itertools.product(paths, (V4, V6), (TCP, UDP))}
        self.exchange(connections)
        return connections

    def start_pair(self, paths: Iterable[str] = (), term: tuple[str, str] = SHORT_TERM) -> Process:
        """Returns the supervisor of the holder."""
        holder = self.supervise(0, *BOTH, *term)
        self.wait_candidate(0, "running")
        self.supervise(1, *BOTH, *term)
        self.wait_candidate(1, "standby")
        self.connections = self.connect_all(paths or self.PATHS)
        return holder

    def await_delivery(self, source: str, target: str, hosts: dict[str, str]):
        """A datagram that is sent after other packets also arrives after them."""
        for vip in (V4, V6):
            with self.open(source, vip, UDP) as sender, self.open(target, vip, UDP) as receiver:
                receiver.bind((hosts[vip], 7000))
                sender.sendto(b"x", (hosts[vip], 7000))
                receiver.recv(1)

    def find_leaks(self) -> set[tuple[str, str]]:
        """Uses the open connections in both directions, and tries new ones. Returns the paths on which a packet left."""
        capture = self.enterContext(open_socket(self.client, socket.AF_PACKET, socket.SOCK_DGRAM))
        capture.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        capture.bind(("eth0", ETH_P_ALL))
        for (path, vip, kind), ends in self.connections.items():
            source, destination, *_ = self.find_ends(path, vip)
            with self.open(source, vip, kind) as new:
                new.setblocking(False)
                new.connect_ex((destination, PORTS[path]))
                for end in (ends[0], *ends, new):  # after a change of the routes, the first packet is not offloaded
                    with contextlib.suppress(OSError):
                        end.send(b"x")
        self.await_delivery(self.container, self.client, CLIENT)
        leaks, names = set(), {port: name for name, port in PORTS.items()}
        while select.select([capture], [], [], 0)[0]:
            packet, sender = capture.recvfrom(64)
            for vip, family, at, ports in ((V4, socket.AF_INET, 12, 20), (V6, socket.AF_INET6, 8, 40)):
                if sender[4].hex(":") == self.macs[0] and packet[at:].startswith(socket.inet_pton(family, vip)):
                    port = min(int.from_bytes(packet[i:i + 2], "big") for i in (ports, ports + 2))
                    leaks.add((names.get(port, "other"), vip))
        return leaks

    def assert_silent(self):
        self.wait_candidate(1, "running")
        self.assertEqual(self.find_leaks(), set())
        self.assertEqual(self.find_requests(), set())

    def assert_reaches_successor(self):
        wait_until("the former holder has no address", lambda: not self.configured(0))
        self.connect_all(("routed", "masqueraded"))
        for vip in (V4, V6):
            self.open(self.first, vip, TCP).connect((vip, PORTS["routed"]))
        self.assert_silent()

    def find_requests(self) -> set[tuple[str, str]]:
        """Returns the paths on which a datagram of the client still reaches the application."""
        servers = {}
        for (path, vip, kind), (server, client) in self.connections.items():
            if kind != UDP:
                continue
            for end in (server, client):
                end.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            while select.select([server], [], [], 0)[0]:
                server.recv(1)
            client.send(b"x")
            servers[server] = (path, vip)
        listeners = {vip: self.open(self.container, vip, UDP) for vip in (V4, V6)}
        for vip, listener in listeners.items():
            listener.bind((CONTAINER[vip], PORTS["dnat"]))
            self.open(self.client, vip, UDP).sendto(b"x", (vip, PORTS["dnat"]))
            servers[listener] = ("new", vip)
        arrived = set()
        for server in select.select(list(servers), [], [], ANSWER_S)[0]:
            with contextlib.suppress(OSError):  # an ICMP error for an earlier packet
                server.recv(1)
                arrived.add(servers[server])
        for listener in listeners.values():
            listener.close()
        return arrived

    def add_dummy_copies(self):
        run_ip(self.first, f"address replace {V4}/32 dev {self.DUMMY}", f"address replace {V6}/128 dev {self.DUMMY} nodad")

    def move(self):
        holder = self.cluster[0]
        wait_until("the holder knows the standby", lambda: holder.rpc("service.get", service=self.service)["standbys"])
        holder.rpc("service.move", service=self.service, peer=self.cluster[1].peer_id)


class Losses:
    def test_a_move(self):
        self.start_pair(term=LONG_TERM)  # a stall of the successor must not move the service back
        self.assertLessEqual(set(itertools.product(self.PATHS, (V4, V6))), self.find_leaks(), "the holder serves")
        wait_until("requests reach the holder's container", lambda: {("new", V4), ("new", V6)} <= self.find_requests())
        self.move()
        self.assert_silent()
        self.assert_reaches_successor()

    def test_a_partition(self):
        self.follow_connections(0)  # they stay, so the rules alone must silence them
        self.start_pair()
        self.addCleanup(self.net.heal)
        self.net.split([0], [1, 2], hosts=[node.host for node in self.cluster])
        self.assert_silent()

    def test_a_killed_supervisor(self):
        self.kill(self.start_pair())
        self.prolong_addresses(0)
        self.assert_silent()
        run_ip(self.first, f"address flush to {V4}", f"address flush to {V6}")
        self.assert_silent()
        self.assert_reaches_successor()

    def test_a_frozen_supervisor_and_random_changes(self):
        seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
        changes = (self.load_firewall, self.add_dummy_copies, lambda: self.prolong_addresses(0),
                   lambda: self.load_firewall("flush ruleset\n" + self.nft(0, "list ruleset")),
                   lambda: run_ip(self.first, f"address flush to {V4}", f"address flush to {V6}"))
        self.freeze(self.start_pair())
        self.assert_silent()
        for change in random.Random(seed).sample(changes * 2, 2 * len(changes)):
            change()
            self.assertEqual(self.find_leaks() | self.find_requests(), set(), f"SEED={seed}")


class FurtherLosses:
    def test_a_frozen_daemon(self):
        self.start_pair()
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.assert_silent()

    def test_a_supervisor_that_exits(self):
        self.follow_connections(0)
        self.edit("add", *BOTH)
        self.end(self.start_pair())
        self.assert_silent()
        self.assert_reaches_successor()
        self.load_firewall(self.nft(0, "list ruleset"))
        self.assert_silent()
        self.edit("remove")
        self.assertNotIn("p2pos", self.nft(0, "list tables"))

    def test_a_rule_for_local_addresses_needs_no_fence_after_an_exit(self):
        self.follow_connections(0)
        self.end(self.start_pair(["published"]))
        self.load_firewall()
        self.assertNotIn("published", dict(self.find_leaks() | self.find_requests()))

    def test_another_program_or_supervisor_can_use_the_address_after_an_exit(self):
        for _ in range(2):
            holder = self.supervise(0, *BOTH, *SHORT_TERM)
            self.wait_candidate(0, "running")
            self.assertNotIn("retired", self.nft(0, "list tables"))
            self.end(holder)
            self.assertIn("retired", self.nft(0, "list tables"))
        run_ip(self.first, f"address add {V4}/32 dev eth0", f"address add {V6}/128 dev eth0 nodad")
        self.connect_all(("local", "published", "dnat", "snat"))

    def test_a_copy_on_a_dummy_interface_is_no_failure_and_stays_fenced(self):
        self.add_dummy_copies()
        self.edit("add", *BOTH)
        holder = self.start_pair([path for path in self.PATHS if "offloaded" not in path], LONG_TERM)
        self.wait_candidate(0, "running")
        self.move()
        self.wait_candidate(0, "standby")
        self.assert_silent()
        self.end(holder)
        self.assert_silent()
        self.assertNotIn("another program", self.log(0))
        self.edit("remove")
        self.assertNotIn("p2pos", self.nft(0, "list tables"))


@timed
class Nat(Losses, FurtherLosses, Case):
    def test_a_move_waits_for_the_fence_if_the_packets_that_block_it_are_lost(self):
        self.start_pair(term=("--term", "10s"))
        self.nft(0, "table ip loss { chain pre { type filter hook prerouting priority -400; "
                    f"ip protocol {FENCE_PROTOCOL} ip id {FENCE_BLOCK} drop; }}; }}")
        self.move()
        self.assert_silent()

    def test_an_address_beyond_1024_retired_ones_stays_in_the_fence(self):
        for group, count in enumerate((256, 256, 256, 256, 1), 1):
            self.assertNotIn("fence", self.nft(0, "list tables"))
            holder = self.supervise(0, *name_addresses([f"fd00:77::{group}:{i}" for i in range(count)]))
            wait_until("the fence exists", lambda: "fence" in self.nft(0, "list tables"))
            self.end(holder)
        self.assertIn("fence", self.nft(0, "list tables"))


@timed
@unittest.skipUnless(shutil.which("iptables-legacy"), "needs iptables")
class LateNat(Case):
    FIREWALL = ""

    def test_the_first_nat_rule_is_added_while_the_supervisor_is_frozen(self):
        self.freeze(self.start_pair(["local"]))
        run(["iptables-legacy", "-t", "nat", "-A", "PREROUTING", "-d", V4, "-j", "DNAT", "--to", CONTAINER[V4]],
            netns=self.first)
        run_ip(self.first, f"address flush to {V4}")
        self.assert_silent()


@timed
@long_test
class IpvsAndFlowtable(Losses, FurtherLosses, Case):
    PATHS = (*Case.PATHS, "ipvs", "offloaded", "offloaded snat")
    FIREWALL = Case.FIREWALL + FLOWTABLE
    DUMMY = "dummy0"

    @classmethod
    def setUpClass(cls):
        require_driver("dummy")
        with Net(0) as net:
            for probe in (["ipvsadm", "-Ln"], ["nft", "table inet t { flowtable f { hook ingress priority 0; }; }"]):
                if not shutil.which(probe[0]) or run(probe, netns=net.hub, check=False).code:
                    raise unittest.SkipTest("needs ipvsadm, and a kernel with IPVS and flowtables")
        super().setUpClass()
        run_ip(cls.first, "link add dummy0 type dummy")
        for (vip, form), flag in itertools.product(((V4, "{}:{}"), (V6, "[{}]:{}")), ("-t", "-u")):
            service, backend = (form.format(host, PORTS["ipvs"]) for host in (vip, CONTAINER[vip]))
            run(["ipvsadm", "-R"], netns=cls.first, stdin=f"-A {flag} {service} -s rr\n-a {flag} {service} -r {backend} -m\n")

    def connect_all(self, paths: Iterable[str]) -> Connections:
        def count_forwarded() -> list[str]:
            return re.findall(r"counter packets (\d+)", self.nft(0, "list table inet fast"))

        def are_offloaded() -> bool:
            before = count_forwarded()
            self.exchange(connections)
            return count_forwarded() == before
        connections = super().connect_all(paths)
        wait_until("the connections skip the forward hook", are_offloaded)
        return connections

    def test_the_fence_follows_the_devices_of_the_flowtables(self):
        def wait_hooks(*devices: str):
            wait_until(f"both copies are on {devices}", lambda: [*devices] * 2 == [
                name for hook in re.findall("hook egress (.*) priority", self.nft(0, "list ruleset"))
                for name in sorted(re.findall(r"eth\d|box", hook))])
        self.nft(0, "delete table inet fast")
        holder = self.supervise(0, *BOTH, *SHORT_TERM)
        self.wait_candidate(0, "running")
        self.assertNotIn("netdev", self.nft(0, "list tables"))
        self.load_firewall(FLOWTABLE.replace("eth0, box", "eth1"))
        wait_hooks("eth1")
        self.nft(0, "delete table inet fast")
        wait_hooks()
        self.load_firewall()
        wait_hooks("box", "eth0")
        self.supervise(1, *BOTH, *SHORT_TERM)
        self.wait_candidate(1, "standby")
        self.connections = self.connect_all(["offloaded"])
        self.kill(holder)
        self.prolong_addresses(0)
        self.assert_silent()

    def test_flowtables_that_cannot_be_fenced_are_refused_or_reported(self):
        def add_flowtable(name: str, devices: list[str]):
            self.nft(0, f"add flowtable inet fast {name} {{ hook ingress priority 0; devices = {{ {','.join(devices)} }}; }}")
        *fitting, extra = names = [f"many{i}" for i in range(254)]  # and eth0 and box
        run_ip(self.first, *(f"link add {name} group 7 type dummy" for name in names))
        self.addCleanup(self.ip, 0, "link delete group 7")
        add_flowtable("g", fitting)
        holder = self.supervise(0, *BOTH, *LONG_TERM)
        self.wait_candidate(0, "running")
        self.assertNotIn("unfenced", str(read_service(self.cluster[0], self.service)))
        add_flowtable("h", [extra])
        wait_until("it reports the gap", lambda: "more than 255 devices" in str(read_service(self.cluster[0], self.service)))
        self.assertIn("service_unfenced", self.cluster[0].ctl("--json", "status", check=False).out)
        self.wait_candidate(0, "running")
        self.end(holder)
        refused = run(self.command(0, *BOTH, service="new"), netns=self.first, check=False)
        self.assertEqual(refused.code, 78, refused.err)
        self.assertIn("--no-fencing", refused.err)
        self.supervise(0, *BOTH, *LONG_TERM, "--no-fencing")
        self.wait_candidate(0, "running")


@timed
@long_test
class Vrf(Losses, Case):
    PATHS = ("local", "dnat", "snat")
    VRF = DUMMY = "blue"

    @classmethod
    def setUpClass(cls):
        require_driver("vrf", "table", "7")
        super().setUpClass()
        run_ip(cls.first, "link add blue up type vrf table 7", "link set eth0 master blue", "link set box master blue")
        wait_until("the addresses are usable", lambda: "tentative" not in run(["ip", "-n", cls.first, "address"]).out)
