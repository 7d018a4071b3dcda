# SPDX-License-Identifier: Apache-2.0
"""Members find each other after address changes, through a TCP bootstrap address, and by host name."""
import unittest

from lib.abilities import needs
from lib.namespaces import change_address
from p2pos import Cluster, Failed, Net, Node, long_test, timed, wait_until
from test_dns import Server

RECONNECT_S = 30  # the time to reconnect after several hosts change their addresses at once


def link(node: Node, to: Node) -> dict:
    """Returns the node's connection to a peer, or {} if there is none."""
    return next((p for p in node.ask("peer.list")["peers"] if p["peer_id"] == to.peer_id), {})


@timed
@needs("netns")
class Renumbered(unittest.TestCase):
    def renumber(self, size: int, moved: int) -> None:
        with Net(size) as net, Cluster(size, hosts=["0.0.0.0"] * size, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            for i in range(size - moved, size):
                change_address(net, i, f"10.77.1.{i + 1}")

            def is_reconnected() -> bool:
                return all(f"10.77.1.{k + 1}/" in link(n, c[k]).get("address", "")
                           for n in c for k in range(size - moved, size) if n is not c[k])
            wait_until("each is connected to each, where it is now", is_reconnected, RECONNECT_S)
            # The remaining nodes stay connected without the node that kept its address.
            c[0].kill()
            rest = c.nodes[1:]
            for n in rest:
                wait_until(f"{n.name} misses the dead one", lambda n=n: n.members()[c[0].peer_id] == "offline")
                self.assertEqual(n.state, "healthy")

    def test_the_mesh_recovers_when_two_of_three_addresses_change(self) -> None:
        self.renumber(3, 2)

    @long_test
    def test_the_remedy_of_the_guide_reconnects_all_nodes_when_all_addresses_change(self) -> None:
        with Net(3) as net, Cluster(3, hosts=["0.0.0.0"] * 3, netns=net.names) as c:
            c.form()
            for i, n in enumerate(c):
                n.stop()
                change_address(net, i, f"10.77.1.{i + 1}")
            for n in c:
                n.start()
            for n in c.nodes[1:]:
                n.ctl("config", "set", "init_connections", f'[{{"type":"multiaddr","address":"/ip4/10.77.1.1/tcp/{c[0].port}"}}]')
            c.wait_mesh()

    @long_test  # tests/sim/renumber.c has this case
    def test_the_mesh_recovers_when_three_of_five_addresses_change(self) -> None:
        self.renumber(5, 3)


@needs("netns")
class NewPort(unittest.TestCase):
    def test_the_mesh_recovers_when_all_nodes_start_with_a_new_port(self) -> None:
        with Net(3) as net, Cluster(3, hosts=net.hosts, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            for n in c:
                n.stop()
                n.configure(listen=["0.0.0.0:4200"])
            for n in c:
                n.start()
            c.wait_mesh()


class EntryPoint(unittest.TestCase):
    @timed  # no member may appear offline during the switch
    def test_members_that_connected_over_tcp_switch_to_quic(self) -> None:
        with Cluster(2) as c:
            a, b = c
            made = a.init()
            a.start()
            b.join(made["join"])
            b.configure(init_connections=[{"type": "multiaddr", "address": a.addr}])
            b.start()
            # Checked before the approval, because members replace a TCP connection as soon as it is 6 s old.
            self.assertEqual(wait_until("they are connected", lambda: link(b, a))["transport"], "tcp")
            c.approve(b.peer_id)
            c.wait_full()
            for n, other in ((a, b), (b, a)):
                wait_until("QUIC", lambda n=n, other=other: link(n, other).get("transport") == "quic-v1")
            for n in c:
                self.assertNotIn("member_offline", n.log())
                self.assertNotIn("blocked", n.ctl("explain").out)

    def test_a_host_name_resolves_to_the_default_port(self) -> None:
        with Cluster(1) as c, Server(hosts=[("node1.test", "127.0.0.1")]) as s:
            n = c[0]
            n.init()
            n.configure(dns={"servers": [s.address]})
            n.start()
            found = n.json("bootstrap", "resolve", "node1.test")["names"][0]
            self.assertIsNone(found["error"])
            self.assertEqual(found["addresses"], ["/ip4/127.0.0.1/udp/4100/quic-v1", "/ip4/127.0.0.1/tcp/4100"])

    def test_explain_shows_how_to_name_a_host_with_another_port(self) -> None:
        with Cluster(2) as c, Server(hosts=[("node1.test", "127.0.0.1")]) as s:
            a, b = c
            made = a.init()
            a.start()
            b.join(made["join"])
            b.configure(dns={"servers": [s.address]}, init_connections=[{"type": "dns", "address": "node1.test"}])
            b.start()
            if a.port == 4100:
                raise Failed("the default port was given away")
            fix = '{"type":"multiaddr","address":"/dns/node1.test/tcp/PORT"}'
            wait_until("explain prints the fix", lambda: fix in b.ctl("explain").out)
            b.ctl("config", "set", "init_connections", f"[{fix.replace('PORT', str(a.port))}]")
            wait_until("it has requested to join", lambda: a.json("member", "pending")["pending"])
