# SPDX-License-Identifier: Apache-2.0
"""Two servers that use their gateway as a tiebreaker. Needs root."""
import contextlib
import select
import socket
import struct
import unittest

from lib import sites
from lib.leases import wait_voter_set
from lib.namespaces import Prober, mac_of, open_socket
from lib.sites import Server
from p2pos import P2POSCTL, Answer, Cluster, Net, run, wait_until

SHORT_TERM = ("--term", "3s")
ANSWER_S = 0.05  # a missed answer only repeats a wait
RTMGRP_IFADDR, RTM_NEWADDR, RTM_DELADDR, SO_RCVBUFFORCE = 0x110, 20, 21, 33


class PairCase(unittest.TestCase):
    """Two members, and a gateway that is also the client."""

    VIP, CIDR, GATEWAY = "10.77.0.100", "10.77.0.100/16", "10.77.0.3"
    term, program = SHORT_TERM, P2POSCTL

    def setUp(self):
        self.net = self.enterContext(Net(3))
        self.macs = [mac_of(name) for name in self.net.names]
        self.cluster = self.enterContext(Cluster(2, hosts=self.net.hosts, netns=self.net.names))
        self.cluster.form()
        self.site = self.enterContext(sites.Site(self.net))
        self.a, self.b = (Server(self.site, slot, node) for slot, node in enumerate(self.cluster))

    def supervise(self, server: Server, *options: str):
        server.start_program([self.program, "--socket", server.node.socket, "service", "run", "web", "--address", self.CIDR,
                              "--tiebreaker", self.GATEWAY, *self.term, *options], server.node.dir / "web.log")

    def start_pair(self, *options: str):
        """`a` gets the lease and the `options`. `b` has the priority 10."""
        self.supervise(self.a, *options)
        self.wait_view(self.a, state="running", without_quorum=False)
        wait_voter_set(*self.cluster)
        self.supervise(self.b, "--priority", "10")
        self.wait_view(self.a, state="running", without_quorum=False, standbys=1, holder=self.a.node.peer_id)
        self.changes = [self.enterContext(open_socket(s.netns, socket.AF_NETLINK, socket.SOCK_RAW)) for s in (self.a, self.b)]
        for s in self.changes:
            s.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 24)  # every renewal is reported too
            s.bind((0, RTMGRP_IFADDR))

    def wait_view(self, server: Server, **fields: object) -> dict:
        def matches() -> object:
            view = next(iter(server.node.ask("service.list")["services"]), None)
            return view and fields.items() <= view.items() and view
        return wait_until(f"{server} shows {fields}", matches, pause=0.1)

    def count_changes(self, server: Server, kind: int) -> int:
        """Since the last call for this server."""
        s, count = self.changes[server.slot], 0
        address = socket.inet_pton(socket.AF_INET6 if ":" in self.VIP else socket.AF_INET, self.VIP)
        while select.select([s], [], [], 0)[0]:
            message = s.recv(4096)
            count += struct.unpack_from("IH", message)[1] == kind and address in message
        return count

    def wait_owners(self, *servers: Server):
        def answerers() -> set[str]:
            with contextlib.closing(Prober(self.net.names[2], self.VIP)) as prober:
                prober.ask()
                select.select([prober.socket], [], [], ANSWER_S)
                return prober.read_answerers()
        wait_until(f"{servers} answer", lambda: answerers() == {self.macs[s.slot] for s in servers}, pause=0.05)

    def ctl(self, server: Server, *words: str) -> Answer:
        return run([P2POSCTL, "--socket", server.node.socket, *words], netns=server.netns, check=False)

    def assert_only_a_has_served_without_a_gap(self):
        self.assertEqual(self.count_changes(self.a, RTM_DELADDR), 0)
        self.assertEqual(self.count_changes(self.b, RTM_NEWADDR), 0)
        self.wait_owners(self.a)
