# SPDX-License-Identifier: Apache-2.0
"""Virtual IPs and their routes on a bond and on a VLAN. Needs root.

A class is skipped if the kernel lacks its driver. tests/platforms/kernels.py runs them all under Debian's kernels.
"""
import json

from lib.addresses import BOTH, LONG_TERM, SHORT_TERM, V4, V6, AddressCase
from lib.namespaces import mac_of, require_driver, run_ip
from lib.sites import Process
from p2pos import timed, wait_until

CANDIDATES = (0, 1)
ROUTES = {"10.1.0.0/16": "10.77.0.9", "fd00:1::/32": "fd00:77::9"}  # destination and gateway
OPTIONS = (*BOTH, *(f"--route={destination} via {gateway}" for destination, gateway in ROUTES.items()))


class Case(AddressCase):
    """Two candidates, whose subnet is on LINK, and a witness."""

    SERVERS = 3
    LINK = ""

    @classmethod
    def bring_up(cls, host: int, link: str) -> None:
        run_ip(cls.net.names[host], f"link set {link} up", f"address add {cls.net.hosts[host]}/16 dev {link}",
               f"address add fd00:77::{host + 1}/64 dev {link} nodad")

    def unplug(self, switch_port: str) -> None:
        self.addCleanup(run_ip, self.net.hub, f"link set {switch_port} up")
        run_ip(self.net.hub, f"link set {switch_port} down")

    def list_routes(self, server: int) -> list[tuple[str, str, str]]:
        return [(route["dst"], route["gateway"], route["dev"]) for family in ("-4", "-6")
                for route in json.loads(self.ip(server, f"{family} -json route show proto 178"))]

    def wait_holder(self, server: int) -> None:
        self.wait_served(server)
        routes = [(*route, self.LINK) for route in ROUTES.items()]
        wait_until(f"server {server} has the routes", lambda: self.list_routes(server) == routes)
        for vip in (V4, V6):
            self.assertIn(f" {vip}/", self.ip(server, f"address show dev {self.LINK}"))
            self.assertEqual(wait_until(f"an answer for {vip}", lambda a=vip: self.answerers(a)), [server])

    def wait_announced(self, server: int) -> None:
        """Sends no traffic, which would make the client resolve the addresses itself."""
        wait_until("the client has learned both addresses", lambda: all(
            self.macs[server] in self.ip(-1, f"neighbor show {vip}") for vip in (V4, V6)))

    def start_pair(self, *options: str) -> Process:
        """Returns the supervisor of the holder, server 0."""
        for server in CANDIDATES:
            wait_until("the link is up", lambda s=server: "LOWER_UP" in self.ip(s, f"link show {self.LINK}"))
            self.macs[server] = mac_of(self.net.names[server], self.LINK)
        holder = self.supervise(0, *OPTIONS, *options)
        self.wait_holder(0)
        self.supervise(1, *OPTIONS, *options)
        self.wait_candidate(1, "standby")
        self.assertEqual((self.configured(1), self.list_routes(1)), ([], []))
        return holder

    def check_carrier_loss(self, *switch_ports: str) -> None:
        self.start_pair(*LONG_TERM)
        for port in switch_ports:
            self.unplug(port)
        self.wait_announced(1)
        self.wait_holder(1)
        self.wait_candidate(0, "not_ready", f"{self.LINK} has no carrier")
        self.assertEqual((self.configured(0), self.list_routes(0)), ([], []))

    def check_fence(self) -> None:
        """The former holder keeps its addresses, so only the fence can silence them."""
        self.kill(self.start_pair(*SHORT_TERM))
        self.addCleanup(self.remove_leftovers, 0)
        self.addCleanup(run_ip, self.net.names[0], *(f"route del {destination}" for destination in ROUTES))
        self.ip(0, f"address replace {V4}/32 dev {self.LINK} valid_lft 600 preferred_lft 0")
        self.ip(0, f"address replace {V6}/128 dev {self.LINK} valid_lft 600 preferred_lft 0 nodad")
        self.wait_holder(1)
        for vip in (V4, V6):
            self.ip(-1, f"neighbor replace {vip} lladdr {self.macs[0]} nud permanent dev eth0")
            self.addCleanup(self.ip, -1, f"neighbor del {vip} dev eth0")
            self.assertFalse(self.accepts_traffic(vip), vip)
        self.assertEqual(self.configured(0), [V4, V6])


class Bond(Case):
    """An active-backup bond of eth0 and eth2, which are on the switch ports vN and bN.

    The bond takes the MAC address of its active port, and the kernel does not announce the change. Clients therefore
    depend on the supervisor's announcements.
    """

    LINK = "bond0"

    @classmethod
    def setUpClass(cls) -> None:
        require_driver("bond")
        super().setUpClass()
        for server in CANDIDATES:
            run_ip(cls.net.names[server], f"link add eth2 type veth peer name b{server} netns {cls.net.hub}",
                   "link add bond0 type bond mode active-backup miimon 100 fail_over_mac active num_grat_arp 0",
                   "address flush dev eth0", "link set eth0 down", "link set eth0 master bond0",
                   "link set eth2 master bond0", "link set bond0 type bond primary eth0")
            run_ip(cls.net.hub, f"link set b{server} master br0 up")
            cls.bring_up(server, cls.LINK)

    def setUp(self) -> None:
        super().setUp()
        for server in CANDIDATES:
            self.wait_active_port(server, "eth0")
            wait_until("the backup port is up", lambda s=server: "mii_status UP" in self.ip(s, "-d link show eth2"))

    def wait_active_port(self, server: int, port: str) -> None:
        wait_until(f"{port} is active", lambda: f"active_slave {port} " in self.ip(server, "-d link show bond0"))

    def read_token(self) -> int:
        return int(self.cluster[0].ctl("lease", "show", self.service, "--field", "token").out)

    def test_the_holder_keeps_the_service_when_the_active_port_fails(self) -> None:
        self.start_pair(*LONG_TERM)
        token = self.read_token()
        self.unplug("v0")
        self.wait_active_port(0, "eth2")
        self.assertNotEqual(mac_of(self.net.names[0], self.LINK), self.macs[0])
        self.macs[0] = mac_of(self.net.names[0], self.LINK)
        self.wait_announced(0)
        self.wait_holder(0)
        self.wait_candidate(0, "running")
        self.assertEqual(self.read_token(), token)

    def test_the_service_fails_over_when_both_ports_fail(self) -> None:
        self.check_carrier_loss("b0", "v0")

    @timed
    def test_a_killed_supervisor_is_fenced(self) -> None:
        self.check_fence()


class Vlan(Case):
    LINK = "eth0.7"

    @classmethod
    def setUpClass(cls) -> None:
        require_driver("vlan", "id", "7")
        super().setUpClass()
        for server in CANDIDATES:
            run_ip(cls.net.names[server], "address flush dev eth0",
                   f"link add link eth0 name {cls.LINK} type vlan id 7")
            cls.bring_up(server, cls.LINK)
        # The client probes on eth0, so its VLAN interface gets that name.
        run_ip(cls.client, "address flush dev eth0", "link set eth0 down", "link set eth0 name trunk",
               "link set trunk up", "link add link trunk name eth0 type vlan id 7")
        cls.bring_up(cls.SERVERS, "eth0")

    def test_the_service_fails_over_when_the_parent_loses_its_carrier(self) -> None:
        self.check_carrier_loss("v0")

    @timed
    def test_a_killed_supervisor_is_fenced(self) -> None:
        self.check_fence()
