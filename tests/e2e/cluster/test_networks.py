# SPDX-License-Identifier: Apache-2.0
"""Members on two networks: failover between them, the warning, the preference, and what one network costs."""
import contextlib
import re
import subprocess
import unittest
from collections.abc import Callable

from lib.abilities import needs
from lib.older import OLDER_RUNNER
from lib.services import Service, read_lines
from p2pos import P2POSCTL, Cluster, Net, Node, needs_older, run, timed, wait_until

FIRST, SECOND = "10.77.0.0/16", "10.78.0.0/16"
COUNT_PROBES = "udp dport 4100 @th,64,56 0x00703270617468 counter"


def list_paths(node: Node) -> list[dict]:
    return [path for member in node.ask("node.status")["members"] for path in member["paths"]]


def get_states(node: Node) -> dict[str, str]:
    return {path["network"]: path["state"] for path in list_paths(node)}


def get_active(node: Node) -> list[str]:
    return [path["network"] for path in list_paths(node) if path["active"]]


def list_alerts(node: Node) -> list[str]:
    return [a["text"] for a in node.ask("node.status")["alerts"] if a["type"] == "network_down"]


def list_ips(node: Node) -> dict[str, str]:
    return {m["peer_id"]: m["ip"] for m in node.ask("member.list")["members"]}


def configure(node: Node, **keys: object) -> None:
    node.configure(net=keys)
    node.ctl("node", "reload")


@needs("netns")
class Networks(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.net = self.stack.enter_context(Net(2))

    def form(self, listen: Callable[[int], list[str]] = lambda _: ["4100"], older: bool = False) -> Cluster:
        self.c = self.stack.enter_context(Cluster(2, hosts=self.net.hosts, netns=self.net.names)).form()
        for i, node in enumerate(self.c):
            node.configure(listen=listen(i))
            node.stop()
        if older:
            self.c[1].runner = OLDER_RUNNER
        for node in self.c:
            node.start()
        wait_until("they use QUIC", lambda: all(
            [p["transport"] for p in n.ask("peer.list")["peers"]] == ["quic-v1"] for n in self.c))
        return self.c

    def wait_states(self, states: dict[str, str]) -> None:
        wait_until(f"the paths are {states}", lambda: all(get_states(n) == states for n in self.c))

    def wait_active(self, network: str) -> None:
        wait_until(f"{network} is in use", lambda: all(get_active(n) == [network] for n in self.c))

    def hold_lease(self, node: Node) -> subprocess.Popen[bytes]:
        holder = subprocess.Popen([P2POSCTL, "--socket", node.socket, "lease", "run", "job", "--term", "1s", "--",
                                   "sh", "-c", "echo; exec sleep 600"], stdout=subprocess.PIPE)
        self.stack.enter_context(holder)
        self.stack.callback(holder.terminate)
        holder.stdout.readline()
        return holder

    def count_connections(self, node: Node) -> int:
        return sum(map(int, re.findall(r"^p2pos_connections_opened_total\S* (\d+)", node.ctl("metrics").out, re.M)))

    @timed
    def test_a_lease_survives_the_preferred_network_and_traffic_returns(self):
        second = self.net.second()
        a, b = self.form(lambda i: [f"{self.net.hosts[i]}:4100", f"{second[i]}:4200"])
        self.wait_states({FIRST: "up", SECOND: "up"})
        configure(a, prefer_network=SECOND)
        self.wait_active(SECOND)
        holder, connections = self.hold_lease(a), self.count_connections(a)

        self.net.cut(b.netns, [second[0]])  # one direction
        self.wait_states({FIRST: "up", SECOND: "down"})
        self.wait_active(FIRST)
        self.assertEqual(list_ips(a)[b.peer_id], b.host)
        self.assertEqual(a.ask("node.status")["verdict"]["code"], "network_down")
        text = a.ctl("status").out
        self.assertRegex(text, rf"{SECOND} \(eth1, preferred\): down to .*{b.peer_id[-6:]}")
        self.assertRegex(text, rf"! network_down: network {SECOND} \(eth1\) does not reach .*no spare")
        self.assertIn("net.ignore_networks", a.ctl("explain").out)
        metrics = a.ctl("metrics").out
        self.assertIn(f'p2pos_network_paths_down{{network="{SECOND}"}} 1', metrics)
        self.assertIn(f'p2pos_network_paths_active{{network="{FIRST}"}} 1', metrics)
        # assist.get also dials TCP, which would count as a simultaneous dial while the connection is new.
        wait_until("the connection has settled", lambda: b.ask("node.status")["node"]["uptime_s"] >= 8)
        assisted = a.rpc("assist.get", peer=b.peer_id)
        self.assertEqual({p["address"].split("/")[2] for p in assisted["paths"]}, {b.host})
        self.assertEqual({p["network"]: p["state"] for p in assisted["networks"]}, get_states(a))

        self.net.heal()
        wait_until("the warning ends", lambda: not list_alerts(a) and not list_alerts(b))
        self.wait_active(SECOND)
        self.assertEqual(list_ips(a), {a.peer_id: second[0], b.peer_id: second[1]})
        self.assertIsNone(holder.poll())
        self.assertLessEqual(self.count_connections(a), connections + 1)  # assist.get has tried TCP

    def test_a_lost_network_is_reported_across_restarts_until_it_is_retired(self):
        self.net.second()
        a, b = self.form()
        self.wait_states({FIRST: "up", SECOND: "up"})
        run(["ip", "link", "delete", "eth1"], netns=a.netns)
        for node in self.c:
            node.stop()
        for node in self.c:
            node.start()
        self.wait_states({FIRST: "up", SECOND: "down"})
        configure(a, ignore_networks=[SECOND])
        self.wait_states({})
        self.assertEqual(list_alerts(a) + list_alerts(b), [])

    def add_dead_networks(self, count: int) -> None:
        for i, name in enumerate(self.net.names):
            for k in range(count):
                self.add_bridge(name, f"tenant{k}", f"10.100.{k}.{i + 1}/24")

    def test_the_sixteenth_network_is_a_spare(self):
        self.add_dead_networks(14)
        self.net.second()
        a, _ = self.form()
        wait_until("both networks are up", lambda: all(
            {network for network, state in get_states(n).items() if state == "up"} == {FIRST, SECOND} for n in self.c))
        self.assertEqual((len(list_paths(a)), list_alerts(a)), (16, []))

    def test_the_preferred_network_is_used_among_any_number_of_others(self):
        self.add_dead_networks(70)
        self.net.second()
        for node in self.form():
            configure(node, prefer_network=SECOND)
        self.wait_active(SECOND)

    def add_bridge(self, netns: str, name: str, address: str) -> None:
        run(["ip", "-b", "-"], netns=netns,
            stdin=f"link add {name} type bridge\naddr add {address} dev {name}\nlink set {name} up\n")

    def assert_quiet(self):
        """Runs for several probe intervals, measured in lease renewals."""
        a = self.c[0]
        for node in self.c:
            self.net.rules(node.netns, "udp dport 4100 counter")
        connections = self.count_connections(a)
        self.hold_lease(a)
        wait_until("the lease has been renewed", lambda: self.net.dropped() > 60)
        self.assertEqual(self.count_connections(a), connections)
        self.assertEqual(list_paths(a) + list_alerts(a), [])
        for node in self.c:
            self.assertIn("counter packets 0 ", run(["nft", "list", "table", "inet", "fault"], netns=node.netns).out)
            self.assertNotRegex(node.ctl("metrics").out, r'protocol="/p2pos/paths/1.0.0".*} [1-9]')

    @needs("ipv6")
    def test_one_network_costs_nothing(self):
        for i, name in enumerate(self.net.names):
            run(["ip", "addr", "add", f"fd00::{i + 1}/64", "dev", "eth0", "nodad"], netns=name)
            self.add_bridge(name, "docker0", f"172.17.0.{i + 1}/16")
            self.net.rules(name, COUNT_PROBES)
        self.form()
        self.assert_quiet()

    @needs("ipv6")
    def test_a_hook_gets_ipv4_although_the_daemons_use_public_ipv6(self):
        for i, name in enumerate(self.net.names):
            run(["ip", "addr", "add", f"3fff::{i + 1}/64", "dev", "eth0", "nodad"], netns=name)
            self.add_bridge(name, "docker0", f"172.17.0.{i + 1}/16")
        a, b = self.cluster = self.form()
        for node in self.c:
            node.stop()
            self.net.rules(node.netns, "meta nfproto ipv4 th dport 4100 drop")
        for node, other, ip in (a, b, "3fff::2"), (b, a, "3fff::1"):
            node.configure(init_connections=[
                {"type": "multiaddr", "address": f"/ip6/{ip}/tcp/4100/p2p/{other.peer_id}"}])
            node.start()
        service = Service(self, "db")
        service.add(a, "running", term="2s")
        service.run(b, "--on-change", "echo $P2POS_HOLDER_ADDRESS >>{dir}/hook", term="2s")
        self.assertEqual(wait_until("the hook runs", lambda: sum(read_lines(service.dir / "hook"), []))[0], a.host)
        for node in self.c:
            self.assertEqual(list_ips(node), {a.peer_id: a.host, b.peer_id: b.host})

        def read_addresses() -> list[tuple[str, str]]:
            return [(c["address"], c["ip"]) for c in service.view(b)["candidates"] if not c["self"]]
        self.assertEqual(read_addresses(), [("3fff::1", a.host)])
        configure(b, prefer_network="3fff::/64")
        self.assertEqual(read_addresses(), [("3fff::1", "3fff::1")])

    @needs_older
    def test_an_older_member_is_probed_in_both_networks(self):
        self.net.second()
        for name in self.net.names:
            self.net.rules(name, COUNT_PROBES)
        self.form(older=True)
        wait_until("both networks are up", lambda: all(get_states(n) == {FIRST: "up", SECOND: "up"} for n in self.c))
