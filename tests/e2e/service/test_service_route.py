# SPDX-License-Identifier: Apache-2.0
"""What follows a virtual IP: its routes and its hook. Needs root."""
import os
import signal
from collections.abc import Iterable

from lib.abilities import needs
from lib.addresses import BOTH, CIDR, V4, V6, AddressCase
from lib.manual import read_example
from lib.sites import Process
from p2pos import run, wait_until

TERM = ("--term", "5m")  # only an event can restore anything in time
WAN = ("--address", "10.66.0.100/24@wan", "--address", "fd00:66::100/64@wan")  # the server has no address there
# Each argument, and how `ip route` shows it.
ROUTES = {
    "default via 10.66.0.1 src 10.66.0.100": "default via 10.66.0.1 dev wan src 10.66.0.100",
    "default via fd00:66::1 src fd00:66::100": "default via fd00:66::1 dev wan src fd00:66::100 metric 1024 pref medium",
    "10.1.0.1 dev wan": "10.1.0.1 dev wan scope link",
    "10.2.0.0/16 via 10.1.0.1 table 1000 metric 7": "10.2.0.0/16 via 10.1.0.1 dev wan table 1000 metric 7",
    "10.3.0.0/16 via 10.9.9.9 dev wan onlink": "10.3.0.0/16 via 10.9.9.9 dev wan onlink",
    "fd00:1:2::/48 via fe80::1 dev wan": "fd00:1:2::/48 via fe80::1 dev wan metric 1024 pref medium",
    "unreachable fd00:2::/32": "unreachable fd00:2::/32 dev lo metric 1024 pref medium",
}
LAN_ROUTES = ("10.1.0.0/16 via 10.77.0.9", "fd00:1::/32 via fd00:77::9")


def as_options(routes: Iterable[str]) -> list[str]:
    return [f"--route={route}" for route in routes]


class Routes(AddressCase):
    def setUp(self):
        super().setUp()
        self.ip(0, "link add wan up type veth peer name modem")
        self.addCleanup(self.ip, 0, "link del wan")
        self.ip(0, "link set modem up")

    def list_routes(self, selector: str = "proto 178") -> list[str]:
        listed = "".join(self.ip(0, f"{family} route show table all {selector}") for family in ("-4", "-6"))
        return sorted(line.strip() for line in listed.splitlines())

    def wait_routes(self, routes: Iterable[str]):
        wait_until(f"the routes are {routes}", lambda: self.list_routes() == sorted(routes))

    def test_routes_are_added_restored_and_removed(self):
        supervisor = self.supervise(0, *WAN, *as_options(ROUTES), *TERM)
        self.wait_routes(ROUTES.values())
        for fault in ("route del default", "-6 route del default", "route flush table 1000", "-6 route del fd00:1:2::/48",
                      "address del 10.66.0.100/24 dev wan", "address del fd00:66::100/128 dev wan"):
            self.ip(0, fault)
            self.wait_routes(ROUTES.values())
        self.ip(0, "link set wan down")
        self.wait_candidate(0, "failing", "wan is down")
        self.ip(0, "link set wan up")
        self.wait_routes(ROUTES.values())
        self.wait_candidate(0, "running")
        self.assertEqual(self.end(supervisor), 0)
        self.assertEqual(self.list_routes(), [])

    def test_the_hook_runs_again_after_an_address_or_its_link_is_back(self):
        hook = '[ $P2POS_ROLE = standby ] || ip route replace default via 10.66.0.1 proto 178'
        supervisor = self.supervise(0, *WAN[:2], "--on-change", hook, *TERM)
        for faults in (["address del 10.66.0.100/24 dev wan"], ["link set wan down", "link set wan up"], []):
            self.wait_routes(["default via 10.66.0.1 dev wan"])
            self.freeze(supervisor)  # it sees only the result of a flap
            for fault in faults:
                self.ip(0, fault)
            supervisor.send_signal(signal.SIGCONT)

    def test_a_hook_that_removes_the_address_is_not_repeated_for_ever(self):
        done = self.cluster.dir / "done"  # the last run may miss the address, which goes when the supervisor stops
        hook = f"""[ $P2POS_ROLE = standby ] || {{ ip address del 10.66.0.100/24 dev wan
                   until [ -e {done} ] || ip address show dev wan | grep -q 10.66.0.100; do :; done; }}"""
        self.supervise(0, *WAN[:2], "--on-change", hook, *TERM)
        self.addCleanup(done.touch)
        wait_until("it gives up", lambda: "the --on-change command is not repeated" in self.log(0))
        wait_until("the address is back", lambda: "10.66.0.100" in self.ip(0, "address show dev wan"))

    def wait_addresses(self, *cidrs: str):
        wait_until(f"wan has {cidrs}", lambda: sorted(self.ip(0, "-4 -br address show dev wan").split()[2:]) == sorted(cidrs))

    def disable_promotion(self):
        run(["sysctl", "-qw", *(f"net.ipv4.conf.{name}.promote_secondaries=0" for name in ("all", "wan"))],
            netns=self.net.names[0])

    @needs("sysctl")
    def test_an_address_has_its_prefix_only_while_the_server_has_none_in_the_subnet(self):
        self.ip(0, "address add 10.65.0.2/24 dev wan")
        self.supervise(0, *WAN[:2], "--address", "10.66.0.101/24@wan", *TERM)
        self.wait_candidate(0, "running")
        self.ip(0, "route add 10.1.0.0/16 via 10.66.0.1")
        self.ip(0, "route add 10.2.0.0/16 via 10.66.0.1 src 10.66.0.100")
        for own in ("10.66.0.2/24", "10.66.0.2/30", "10.66.1.2/16"):
            self.wait_addresses("10.65.0.2/24", "10.66.0.100/24", "10.66.0.101/24")
            self.assertRegex(self.ip(0, "route get 10.1.0.1"), "src 10.66.0.10[01] ")
            self.disable_promotion()
            self.ip(0, f"address add {own} dev wan")
            self.wait_addresses("10.65.0.2/24", own, "10.66.0.100/32", "10.66.0.101/32")
            for host in ("10.66.0.1", "10.1.0.1"):
                self.assertIn(f"src {own[:-3]} ", self.ip(0, f"route get {host}"))
            self.assertIn("src 10.66.0.100 ", self.ip(0, "route get 10.2.0.1"))
            self.ip(0, f"address del {own} dev wan")

    @needs("sysctl")
    def test_an_address_that_expires_leaves_the_others_of_its_subnet(self):
        self.disable_promotion()
        supervisor = self.supervise(0, *WAN[:2], *TERM)
        self.wait_candidate(0, "running")
        self.freeze(supervisor)
        self.ip(0, "address add 10.66.0.2/24 dev wan")
        self.ip(0, "address change 10.66.0.100/24 dev wan valid_lft 1 preferred_lft 0")
        self.wait_addresses("10.66.0.2/24")

    def test_a_leftover_is_removed_whatever_its_prefix(self):
        self.edit("add", *WAN[:2])
        self.ip(0, "address add 10.66.0.2/25 dev wan")
        for remove in (lambda: self.edit("remove"), lambda: self.supervise(0, *WAN[:2], "--ready", "false")):
            for form in ("32", "24 noprefixroute", "28 noprefixroute"):
                self.ip(0, f"address add 10.66.0.100/{form} dev wan valid_lft 600 preferred_lft 0")
            remove()
            self.wait_addresses("10.66.0.2/25")

    def test_a_route_needs_its_link_and_its_subnet(self):
        self.ip(0, "address add 10.66.0.2/24 dev wan")
        self.supervise(0, *BOTH, "--route", "default via 10.66.0.1", *TERM)
        for fault, reason, repair in (("link set modem down", "wan has no carrier", "link set modem up"),
                                      ("address flush dev wan", "its gateway is on no subnet of wan",
                                       "address add 10.66.0.2/24 dev wan")):
            self.wait_candidate(0, "running")
            self.ip(0, fault)
            self.wait_candidate(0, "failing", reason)
            self.ip(0, repair)
            self.wait_routes(["default via 10.66.0.1 dev wan"])

    def test_the_route_of_another_program_is_never_touched(self):
        for route, foreign, verb in ((LAN_ROUTES[0], "10.1.0.0/16 via 10.77.0.9", "replace"),
                                     (LAN_ROUTES[1], "fd00:1::/32 via fd00:77::8", "append")):
            options = (*BOTH, "--route", route, *TERM)
            self.ip(0, f"route add {foreign} proto static")
            before = self.list_routes("proto static")
            refused = self.edit("add", *options, check=False)
            self.assertEqual(refused.code, 78, refused.err)
            self.assertIn("same destination, metric and table; remove it, or use another metric", refused.err)
            supervisor = self.supervise(0, *options)
            self.wait_candidate(0, "not_ready", "another program has a route")
            self.ip(0, f"route del {foreign} proto static")
            self.wait_candidate(0, "running")
            self.ip(0, f"route {verb} {foreign} proto static")
            self.wait_candidate(0, "failing", "another program has a route")
            self.end(supervisor)
            self.assertEqual((self.list_routes(), self.list_routes("proto static")), ([], before))
            self.ip(0, f"route del {foreign} proto static")

    def find_guards(self, supervisor: Process) -> list[int]:
        return [int(pid) for pid in run(["pgrep", "-P", supervisor.pid, "-x", "p2pos-route"], check=False).out.split()]

    def test_routes_end_with_the_lease_of_a_frozen_supervisor(self):
        routes = (*LAN_ROUTES, "blackhole 10.3.0.0/16", "10.2.0.0/16 via 10.77.0.9 table 1000", "unreachable fd00:2::/32")
        supervisor = self.supervise(0, *BOTH, *as_options(routes), "--term", "3s")
        wait_until("it has the routes", lambda: len(self.list_routes()) == len(routes))
        first = self.find_guards(supervisor)[0]
        os.kill(first, signal.SIGKILL)
        wait_until("the guard is replaced", lambda: len(set(self.find_guards(supervisor)) - {first}) == len(routes))
        self.freeze(supervisor)
        self.wait_routes([])
        supervisor.send_signal(signal.SIGCONT)
        wait_until("it has the routes again", lambda: len(self.list_routes()) == len(routes))

    def test_routes_end_with_a_killed_supervisor(self):
        supervisor = self.supervise(0, *WAN, *as_options(ROUTES), *TERM)
        self.wait_routes(ROUTES.values())
        self.kill(supervisor)
        self.wait_routes([])

    def test_only_the_routes_of_a_killed_supervisor_are_leftovers(self):
        options = (*BOTH, *as_options(LAN_ROUTES), *TERM)
        self.edit("add", *options)
        supervisor = self.supervise(0, *options)
        self.wait_candidate(0, "running")
        other = run(self.command(0, *WAN, "--route", LAN_ROUTES[0], service="other"), netns=self.net.names[0],
                    check=False)
        self.assertEqual(other.code, 75, other.err)
        self.assertIn("another service on this server already manages this route", other.err)
        self.freeze(supervisor)
        for guard in self.find_guards(supervisor):
            os.kill(guard, signal.SIGKILL)
        self.kill(supervisor)
        self.assertEqual(len(self.list_routes()), 2)
        self.wait_candidate(0, "stopped")
        supervisor = self.supervise(0, *BOTH, "--route", "10.1.0.0/16 via 10.77.0.7", "--ready", "false")
        self.wait_routes(["fd00:1::/32 via fd00:77::9 dev eth0 metric 1024 pref medium"])
        self.wait_candidate(0, "not_ready", "ready check")
        self.end(supervisor)
        self.wait_candidate(0, "stopped")
        self.edit("remove")
        self.assertEqual(self.list_routes(), [])

    def test_a_route_without_its_address_is_refused(self):
        lan = ("--address", CIDR[V4])
        for options, code, text in (
                (("--route", LAN_ROUTES[0], *lan), 64, "needs an --address before it"),
                ((*lan, "--route", "default via 10.66.0.1", *WAN), 78, "its gateway is on no subnet of this server"),
                ((*lan, "--route", "default via 10.77.0.9 dev wan"), 78, "its gateway is on no subnet of wan"),
                ((*lan, "--route", f"default via fd00:77::9 src {V6}"), 78, "its source is neither"),
                ((*lan, "--route", "default dev eth9"), 78, "interface eth9 does not exist"),
                ((*lan, "--route", "default dev wan", "--route", "0.0.0.0/0 dev eth0"), 64, "an earlier --route has the same"),
                ((*lan, "--route", "default by 10.77.0.9"), 64, "--route default by 10.77.0.9: unknown word 'by'"),
                ((*lan, *as_options(f"10.1.{i // 256}.{i % 256} dev wan" for i in range(300))), 64, "at most")):
            refused = self.edit("add", *options, check=False)
            self.assertEqual(refused.code, code, refused.err)
            self.assertIn(text, refused.err)
        self.assertFalse((self.cluster.dir / f"{self.service}.json").exists())
        self.assertEqual(self.list_routes(), [])

    def test_the_examples_of_the_manual_work_from_a_file(self):
        self.ip(0, "address add 192.0.2.1/24 dev eth0")
        self.addCleanup(self.ip, 0, "address del 192.0.2.1/24 dev eth0")
        for page, service, routes in (
                ("service-resources.md", "gateway", ["default via 198.51.100.1 dev eth1 metric 5"]),
                ("keepalived.md", "router", ["default via 198.51.100.1 dev eth1 src 198.51.100.10 metric 5",
                                             "blackhole 203.0.113.0/24"])):
            self.edit("add", *read_example(page, service))
            supervisor = self.supervise(0, "--dir", self.cluster.dir)
            self.wait_routes(routes)
            self.end(supervisor)
            self.assertEqual(self.list_routes(), [])
