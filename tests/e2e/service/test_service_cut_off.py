# SPDX-License-Identifier: Apache-2.0
"""A link to the clients that is dead but has a carrier. The decisions are tested in test_reach.c. Needs root."""
import re
import socket

from lib.addresses import CIDR, LONG_TERM, V4, V6, AddressCase
from lib.leases import wait_voter_set
from lib.namespaces import open_socket
from p2pos import OLDER, PATIENCE, needs_older, run, wait_until

CUT_OFF = "eth0 is cut off from its network"
ETH_P_ARP, ARP_REPLY = 0x0806, 2


class CutOff(AddressCase):
    SERVERS = 2  # the client is the only other host on the segment

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_voter_set(*cls.cluster)

    def start_pair(self, address: str):
        self.supervise(0, "--address", CIDR[address], *LONG_TERM, "--priority", "1", "--failback", "1s")
        self.wait_served(0, [address])
        self.supervise(1, "--address", CIDR[address], *LONG_TERM, "--failback", "1s")
        self.wait_candidate(1, "standby")

    def connect(self, server: int, is_connected: bool):
        """A port that is not part of the switch keeps its carrier."""
        run(["ip", "-n", self.net.hub, "link", "set", f"v{server}", *(["master", "br0"] if is_connected else ["nomaster"])])

    def disconnect(self, server: int):
        self.connect(server, False)
        self.addCleanup(self.connect, server, True)

    def assert_moves_and_returns(self, address: str, evidence: str):
        self.disconnect(0)
        self.wait_served(1, [address])
        self.wait_candidate(0, "not_ready", CUT_OFF)
        wait_until(f"the new holder reaches {evidence}", lambda: any(
            re.match(rf"works \d+.* {re.escape(evidence)}", c["details"].get("reach0", ""))
            for c in self.cluster[1].rpc("service.get", service=self.service)["candidates"] if c["self"]))
        self.assertEqual(self.configured(0), [])
        self.connect(0, True)
        self.wait_served(0, [address])

    def set_gateway(self, gateway: str):
        for server in (0, 1):
            self.ip(server, f"route add default via {gateway}")
            self.addCleanup(self.ip, server, f"route del default via {gateway}")

    def test_an_ipv6_address_moves_to_the_side_of_the_gateway(self):
        self.set_gateway("fd00:77::3")
        self.start_pair(V6)
        self.assert_moves_and_returns(V6, "*fd00:77::3")

    @needs_older
    def test_the_address_moves_from_an_earlier_release_and_to_it(self):
        self.set_gateway("10.77.0.3")
        self.supervise(0, "--address", CIDR[V4], *LONG_TERM, through=["sh", "-c", 'shift; exec "$0" "$@"', f"{OLDER}/p2posctl"])
        self.wait_served(0, [V4])
        self.supervise(1, "--address", CIDR[V4], *LONG_TERM)
        for holder, standby in (0, 1), (1, 0):
            self.wait_candidate(standby, "standby")
            self.disconnect(holder)
            self.wait_served(standby, [V4])
            self.wait_candidate(holder, "not_ready", CUT_OFF)
            self.connect(holder, True)

    def test_a_standby_without_the_gateway_is_not_ready(self):
        self.set_gateway("10.77.0.3")
        self.start_pair(V4)
        with open_socket(self.net.names[1], socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ARP)) as listener:
            listener.settimeout(PATIENCE)
            replies = 0
            while replies < 3:  # the standby's verdict counts only if it has heard the holder before
                replies += (packet := listener.recv(64))[7] == ARP_REPLY and packet[14:18] == socket.inet_aton(V4)
        self.disconnect(1)
        self.wait_candidate(1, "not_ready", CUT_OFF)
        self.assertNotIn("failing", self.log(0))
        self.connect(1, True)
        self.wait_candidate(1, "standby")

    def test_without_a_gateway_a_recent_client_decides(self):
        self.start_pair(V4)
        wait_until("the holder knows the client", lambda: self.accepts_traffic(V4))
        self.assert_moves_and_returns(V4, "10.77.0.3")
