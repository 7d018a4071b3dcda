# SPDX-License-Identifier: Apache-2.0
"""The ARP and neighbor discovery packets of supervisors, as a switch sees them. Needs root."""
import os
import select
import signal
import socket
import struct
import unittest
from typing import NamedTuple

from lib.addresses import CIDR, LONG_TERM, V4, V6, AddressCase
from lib.leases import wait_voter_set
from lib.namespaces import open_socket
from lib.tiebreaker import RTM_DELADDR, PairCase
from p2pos import Net, run, timed, wait_until

ETH_P_ALL, ETH_P_ARP, ETH_P_IPV6, SO_TIMESTAMP, SO_RCVBUFFORCE = 3, b"\x08\x06", b"\x86\xdd", 29, 33
SOLICITATION, ADVERTISEMENT, OPTION_NOTE = 135, 136, 253
GATEWAY4, GATEWAY6, ALL_NODES = "10.77.0.3", "fd00:77::3", "ff02::1"
BUDGET = 10


class Frame(NamedTuple):
    at: float
    data: bytes

    def ip(self, offset: int, size: int) -> str:
        return socket.inet_ntop(socket.AF_INET if size == 4 else socket.AF_INET6, self.data[offset:offset + size])


class Request(NamedTuple):
    at: float
    source: str
    target: str


class Port:
    """Records what a server sends into its port of the switch."""

    def __init__(self, test: unittest.TestCase, net: Net, server: int):
        self.socket = test.enterContext(open_socket(net.hub, socket.AF_PACKET, socket.SOCK_RAW))
        self.socket.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 24)
        self.socket.bind((f"v{server}", ETH_P_ALL))
        self.frames: list[Frame] = []

    def read(self, protocol: bytes) -> list[Frame]:
        while select.select([self.socket], [], [], 0)[0]:
            data, control, _, sender = self.socket.recvmsg(256, 64)
            seconds, microseconds = struct.unpack("ll", control[0][2])
            if sender[2] != socket.PACKET_OUTGOING:
                self.frames.append(Frame(seconds + microseconds / 1e6, data))
        return [f for f in self.frames if f.data[12:14] == protocol]

    def requests(self) -> list[Request]:
        """Those of ARP, but for the kernel's requests for the other server."""
        found = [Request(f.at, f.ip(28, 4), f.ip(38, 4)) for f in self.read(ETH_P_ARP) if f.data[21] == 1]
        return [r for r in found if r.target not in ("10.77.0.1", "10.77.0.2")]

    def discovery(self) -> list[Frame]:
        return [f for f in self.read(ETH_P_IPV6) if f.data[20] == socket.IPPROTO_ICMPV6 and
                f.data[54] in (SOLICITATION, ADVERTISEMENT)]

    def wait_rate(self, limit: int, seconds: int = 2):
        """Waits for a time in which requests flow, at no more than `limit` a second and without notes."""
        self.requests()
        self.frames.clear()

        def is_quiet() -> bool:
            times = [r.at for r in self.requests()]
            if not times or times[-1] - times[0] < seconds:
                return False
            since = times[-1] - seconds
            has_notes = any(f.at > since and b"p2TB" in f.data for f in self.frames)
            return not has_notes and sum(t > since for t in times) <= limit * seconds
        wait_until(f"at most {limit} requests a second are sent", is_quiet, pause=0.1)


def find_peak(requests: list[Request]) -> int:
    """Returns the most requests that were certainly scheduled within one second.

    A request leaves some time after it was scheduled. It was scheduled after the previous one had left, unless it is
    for the tiebreaker: a round schedules that together with its note."""
    peak = 0
    for i, previous in enumerate(requests[:-1]):
        later = requests[i + 2:] if requests[i + 1].target == GATEWAY4 else requests[i + 1:]
        peak = max(peak, sum(r.at < previous.at + 1 for r in later))
    return peak


class Servers(AddressCase):
    SERVERS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_voter_set(*cls.cluster)

    def wait_services(self, count: int, **fields: object):
        def count_matches() -> int:
            return sum(fields.items() <= s.items() for s in self.cluster[1].rpc("service.list")["services"])
        wait_until(f"{count} services have {fields}", lambda: count_matches() == count, pause=0.2)

    def test_sixteen_idle_services_send_as_little_as_one_and_outlive_each_other(self):
        """Every second service has a tiebreaker."""
        holder, standby = Port(self, self.net, 0), Port(self, self.net, 1)
        supervisors = {}

        def start(numbers: range):
            for server in (0, 1):
                for i in numbers:
                    self.service = f"idle{i}"
                    supervisors[server, f"10.77.1.{i}"] = self.supervise(
                        server, "--address", f"10.77.1.{i}/16", *LONG_TERM, *([] if i % 2 else ["--tiebreaker", GATEWAY4]))
                self.wait_services(numbers.stop - numbers.start * (1 - server), state="running", standbys=server)

        for numbers in range(1), range(1, 16):
            start(numbers)
            holder.wait_rate(2)
            standby.wait_rate(5)
        for end in signal.SIGSTOP, signal.SIGKILL:
            sender = next(r.target for r in reversed(standby.requests()) if (1, r.target) in supervisors)
            os.kill(supervisors.pop((1, sender)).pid, end)
            standby.wait_rate(5)

        self.ip(1, f"route add default via {GATEWAY4}")
        self.ip(0, f"route add default via {GATEWAY4}")
        for server in (0, 1):
            self.addCleanup(self.ip, server, "route del default")
        run(["ip", "-n", self.net.hub, "link", "set", "v0", "nomaster"])
        self.addCleanup(run, ["ip", "-n", self.net.hub, "link", "set", "v0", "master", "br0"])
        self.wait_served(1, [address for server, address in supervisors if server == 1])

    def assert_is_valid(self, frame: Frame, server: int):
        """RFC 4861, 7.1.1 and 7.1.2, and the addresses that 4.3 and 4.4 require of a sender."""
        data, mac = frame.data, bytes.fromhex(self.macs[server].replace(":", ""))
        source, destination, message = frame.ip(22, 16), frame.ip(38, 16), data[54:]
        pseudo_header = data[22:54] + struct.pack("!II", len(message), socket.IPPROTO_ICMPV6)
        options, rest = {}, message[24:]
        while rest:
            self.assertTrue(0 < 8 * rest[1] <= len(rest))
            options[rest[0]], rest = rest[2:8 * rest[1]], rest[8 * rest[1]:]
        self.assertEqual((data[21], message[1], int.from_bytes(data[18:20])), (255, 0, len(message)))
        self.assertEqual(sum(struct.unpack(f"!{20 + len(message) // 2}H", pseudo_header + message)) % 0xffff, 0)
        self.assertEqual(data[:6], b"\x33\x33" + data[50:54])
        if message[0] == ADVERTISEMENT:
            self.assertEqual((source, destination, message[4:8], options), (V6, ALL_NODES, b"\x20\0\0\0", {2: mac}))
            return
        solicited_node = socket.inet_ntop(socket.AF_INET6, bytes.fromhex("ff02" + "00" * 9 + "01ff") + message[21:24])
        self.assertEqual(destination, ALL_NODES if options.pop(OPTION_NOTE, None) else solicited_node)
        self.assertEqual((message[4:8], options), (bytes(4), {} if source == "::" else {1: mac}))
        if source == "::":
            self.assertEqual(frame.ip(62, 16), V6)
        else:
            self.assertIn(f" {source}/", self.ip(server, "-6 -o address show dev eth0"))

    def test_neighbor_discovery_follows_rfc_4861(self):
        for server in (0, 1):  # not derived from the MAC address, as with stable privacy addresses
            self.ip(server, "address flush dev eth0 scope link")
            self.ip(server, f"address add fe80::77:{server + 1}/64 dev eth0 nodad")
        ports = [Port(self, self.net, server) for server in (0, 1)]
        for server, state in enumerate(("running", "standby")):
            self.supervise(server, "--address", CIDR[V6], "--tiebreaker", GATEWAY6, *LONG_TERM)
            self.wait_candidate(server, state)

        def multicasts(server: int) -> list[Frame]:
            return [f for f in ports[server].discovery() if f.data[0] & 1 and f.ip(62, 16) in (V6, GATEWAY6)]

        def announcements() -> list[float]:
            return [f.at for f in multicasts(0) if f.data[54] == ADVERTISEMENT]
        wait_until("the series has ended", lambda: len(announcements()) >= 3, pause=0.1)
        times = announcements()
        self.assertGreater(min(times[1] - times[0], times[2] - times[1]), 0.9)
        self.assertIn(OPTION_NOTE, {f.data[86] for f in multicasts(0) if len(f.data) > 86})
        self.assertIn("::", {f.ip(22, 16) for f in multicasts(0)})
        for server in (0, 1):
            self.assertEqual({f.ip(62, 16) for f in multicasts(server)}, {V6, GATEWAY6})
            for frame in multicasts(server):
                self.assert_is_valid(frame, server)

    def test_a_server_without_an_address_on_the_interface_does_not_probe_the_gateway_from_zero(self):
        for server in (0, 1):
            self.ip(server, f"address del 10.77.0.{server + 1}/16 dev eth0")
            self.addCleanup(self.ip, server, f"address add 10.77.0.{server + 1}/16 dev eth0")
        ports = [Port(self, self.net, server) for server in (0, 1)]
        for server, state in enumerate(("running", "standby")):
            self.supervise(server, "--address", f"{CIDR[V4]}@eth0", "--tiebreaker", GATEWAY4, *LONG_TERM)
            self.wait_candidate(server, state)

        def sources(server: int) -> set[str]:
            return {r.source for r in ports[server].requests() if r.target == GATEWAY4}
        wait_until("the holder asks from the virtual IP", lambda: V4 in sources(0))
        self.assertRegex(" ".join(sorted(sources(0) - {V4}) + sorted(sources(1))), r"^169\.254\.255\.\d+ 169\.254\.255\.\d+$")


@timed
class Takeover(PairCase):
    term = ("--term", "1s")

    def test_the_survivor_stays_within_the_budget_and_ignores_its_second_port(self):
        netns = self.net.names[1]
        run(["ip", "-n", self.net.hub, "link", "add", "second", "up", "master", "br0", "type", "veth",
             "peer", "name", "eth1", "netns", netns])
        run(["ip", "-n", netns, "address", "add", "10.79.0.2/24", "dev", "eth1"])
        run(["ip", "-n", netns, "link", "set", "eth1", "up"])
        self.start_pair()
        port = Port(self, self.net, 1)
        self.a.cut_power()
        wait_until("the series has ended", lambda: sum(r.source == self.VIP for r in port.requests()) >= 5, pause=0.1)
        requests = port.requests()
        self.assertLessEqual(find_peak(requests), BUDGET, requests)
        self.assertEqual(self.count_changes(self.b, RTM_DELADDR), 0)
