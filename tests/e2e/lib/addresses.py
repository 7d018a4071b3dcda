# SPDX-License-Identifier: Apache-2.0
"""Servers that run a virtual IP, and a client that probes it. Needs root."""
import contextlib
import errno
import os
import select
import signal
import socket
import struct
import unittest
from collections.abc import Iterable

from lib import sites
from lib.abilities import needs
from lib.candidate import read_service
from lib.deny import deny_calls
from lib.namespaces import Prober, mac_of, open_socket
from lib.sites import Process, Server
from p2pos import P2POSCTL, PATIENCE, Answer, Cluster, Failed, Net, run, wait_until

V4, V6 = "10.77.0.100", "fd00:77::100"
V6_IN_SET = "0xfd000077000000000000000000000100"  # as nft prints it in the fence
CIDR = {V4: f"{V4}/16", V6: f"{V6}/64"}
BOTH = ("--address", CIDR[V4], "--address", CIDR[V6])
LONG_TERM = ("--term", "20s")  # no stall of a busy test host ends the lease
SHORT_TERM = ("--term", "2s")
ANSWER_S = 0.05  # a missed answer only repeats a wait
# Too many for a service's summary, of both families, and with V4 and V6 at the end.
MANY = [*(f"10.77.1.{i}" for i in range(200)), *(f"fd00:77::1:{i}" for i in range(1, 55)), V4, V6]
NETLINK_NETFILTER, NFT_GETGEN, NLM_F_REQUEST = 12, 10 << 8 | 16, 1
CONNTRACK_DELETE, NLM_F_ACK = 1 << 8 | 2, 4
NETLINK_SOCK_DIAG = 4
WITHOUT_RESETS = deny_calls(f"socket,0={socket.AF_NETLINK:d},2={NETLINK_SOCK_DIAG}:EOPNOTSUPP")
ETH_P_IP, FENCE_PROTOCOL, FENCE_BLOCK = 0x0800, 253, 0x8202  # see cli/supervisor/resource/address/control.h


def name_addresses(addresses: Iterable[str]) -> list[str]:
    return [f"--address={address}" for address in addresses]


@needs("ipv6")
class AddressCase(unittest.TestCase):
    """SERVERS members and a client. The cluster uses eth1, so that the tests may break eth0."""

    SERVERS = 1

    @classmethod
    def setUpClass(cls):
        cls.net = cls.enterClassContext(Net(cls.SERVERS + 1))
        hosts = cls.net.second()
        cls.client = cls.net.names[-1]
        cls.macs = [mac_of(name) for name in cls.net.names]
        for i, name in enumerate(cls.net.names):
            run(["ip", "-n", name, "address", "add", f"fd00:77::{i + 1}/64", "dev", "eth0", "nodad"])
        cls.cluster = cls.enterClassContext(Cluster(cls.SERVERS, hosts=hosts, netns=cls.net.names))
        cls.cluster.form()

    def setUp(self):
        self.service = f"s{sorted(dir(self)).index(self._testMethodName)}"  # an earlier test's lease may not have expired
        site = self.enterContext(sites.Site(self.net))
        self.servers = [Server(site, slot, node) for slot, node in enumerate(self.cluster)]

    def ip(self, server: int, line: str) -> str:
        return run(["ip", "-n", self.net.names[server], *line.split()]).out

    def nft(self, server: int, line: str) -> str:
        return run(["nft", line], netns=self.net.names[server]).out

    def read_generation(self, server: int) -> int:
        """Each nftables transaction increments it."""
        with open_socket(self.net.names[server], socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as s:
            s.send(struct.pack("IHHIII", 20, NFT_GETGEN, NLM_F_REQUEST, 0, 0, 0))
            return struct.unpack_from("!I", s.recv(4096), 24)[0]

    def forget_connections(self, server: int):
        """Empties connection tracking, as `conntrack -F` does."""
        with open_socket(self.net.names[server], socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as s:
            s.send(struct.pack("IHHIII", 20, CONNTRACK_DELETE, NLM_F_REQUEST | NLM_F_ACK, 0, 0, 0))
            self.assertEqual(struct.unpack_from("i", s.recv(4096), 16)[0], 0)

    def follow_connections(self, server: int, wants_updates: bool = True):
        """Subscribes to the events of connection tracking: all as conntrackd does, or only new and ended flows."""
        s = self.enterContext(open_socket(self.net.names[server], socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER))
        s.bind((0, 0b111 if wants_updates else 0b101))

    def command(self, server: int, *options: str, service: str = "") -> list[object]:
        return [P2POSCTL, "--socket", self.cluster[server].socket, "service", "run", service or self.service, *options]

    def supervise(self, server: int, *options: str, through: Iterable[str] = ()) -> Process:
        process = self.servers[server].start_program([*through, *self.command(server, *options)],
                                                     self.cluster[server].dir / f"{self.service}.log")
        self.addCleanup(self.end, process)
        return process

    def edit(self, verb: str, *options: str, check: bool = True) -> Answer:
        """Runs `service add`, `set` or `remove` on the first server."""
        return self.cluster[0].ctl("--yes", "service", verb, self.service, *options, "--dir", self.cluster.dir,
                                   check=check)

    def end(self, process: Process) -> int:
        process.send_signal(signal.SIGCONT)
        process.terminate()
        return process.wait(PATIENCE)

    def log(self, server: int) -> str:
        path = self.cluster[server].dir / f"{self.service}.log"
        return path.read_text() if path.exists() else ""

    def wait_candidate(self, server: int, state: str, reason: str = ""):
        node = self.cluster[server]

        def matches() -> bool:
            own = [c for c in read_service(node, self.service)["candidates"] if c["self"]]
            return bool(own) and own[0]["state"] == state and reason in (own[0]["reason"] or "")
        try:
            wait_until(f"{node.name} is {state}: {reason}", matches, pause=0.1)
        except Failed as failure:
            failure.add_note(f"{read_service(node, self.service)}")
            for i, other in enumerate(self.cluster):
                failure.add_note(f"the supervisor of {other.name}:\n{self.log(i)[-2000:]}")
            raise

    def answerers(self, address: str) -> list[int]:
        """The servers that answer the client's ARP request or neighbor solicitation."""
        with contextlib.closing(Prober(self.client, address)) as prober:
            prober.ask()
            select.select([prober.socket], [], [], ANSWER_S)
            return sorted(self.macs.index(mac) for mac in prober.read_answerers())

    def accepts_traffic(self, address: str, source: str = "") -> bool:
        """A closed port refuses a connection. The sender's neighbor cache is used as it is."""
        with open_socket(source or self.client, socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_STREAM) as s:
            s.settimeout(ANSWER_S)
            return s.connect_ex((address, 9)) == errno.ECONNREFUSED

    def wait_served(self, server: int, addresses: Iterable[str] = (V4, V6)):
        for address in addresses:
            wait_until(f"server {server} serves {address}",
                       lambda a=address: server in self.answerers(a) and self.accepts_traffic(a))

    def configured(self, server: int) -> list[str]:
        listed = self.ip(server, "-o address")
        return [address for address in (V4, V6) if f" {address}/" in listed]

    def assert_nothing_is_left(self, server: int):
        self.assertEqual(self.configured(server), [])
        self.assertNotIn("p2pos", self.nft(server, "list tables"))

    def prolong_addresses(self, server: int):
        self.addCleanup(self.remove_leftovers, server)
        self.ip(server, f"address replace {V4}/32 dev eth0 valid_lft 600 preferred_lft 0")
        self.ip(server, f"address replace {V6}/128 dev eth0 valid_lft 600 preferred_lft 0 nodad")

    def remove_leftovers(self, server: int):
        for address in (V4, V6):  # this fails if a supervisor still restores it; that one removes it when it ends
            run(["ip", "-n", self.net.names[server], "address", "flush", "to", address], check=False)
        self.nft(server, "flush ruleset")

    def freeze(self, process: Process):
        process.send_signal(signal.SIGSTOP)
        os.waitpid(process.pid, os.WUNTRACED)

    def kill(self, process: Process):
        process.kill()
        process.wait()
