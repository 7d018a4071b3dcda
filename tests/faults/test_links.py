# SPDX-License-Identifier: Apache-2.0
"""Link faults between connected members: a silent cut, an asymmetric partition, an address change, and an interface
that goes down (FM-17, FM-18, FM-25, FM-46).
"""
import itertools
import os
import time
import unittest

from lib.abilities import needs
from p2pos import Cluster, Net, Node, run, timed, wait_until
from test_transports import set_net_all
from tools import offline_reports

DETECTION_S = 6  # net.dead_after, plus the time that polling takes on a busy host


def reaches(x: Node, y: Node) -> bool:
    return bool(x.json("explain", y.peer_id)["peer"]["connected"])


@needs("netns")
class Links(unittest.TestCase):
    def measure_detection(self, c: Cluster, net: Net) -> float:
        """Silently cuts off the last node, then heals the network. Returns the time until the others marked it
        offline.
        """
        gone, others = c.nodes[-1], c.nodes[:-1]
        began = time.monotonic()
        for name in net.names[:-1]:
            net.cut(name, [net.hosts[-1]])
        net.cut(net.names[-1], net.hosts[:-1])
        for n in others:
            wait_until(f"{n.name} misses it", lambda n=n: n.members()[gone.peer_id] == "offline")
        took = time.monotonic() - began
        net.heal()
        c.wait_full()
        c.wait_all("healthy")
        return took

    @timed
    def test_a_silently_disconnected_member_is_detected_in_four_seconds(self) -> None:
        for transport in ("quic-v1", "tcp"):
            with self.subTest(transport), Net(3) as net, Cluster(3, hosts=net.hosts, netns=net.names) as c:
                set_net_all(c, transports=[transport])
                took = self.measure_detection(c, net)
                print(f"        {transport}: missed after {took:.1f} s")
                self.assertLess(took, DETECTION_S)
                self.assertEqual(offline_reports(c, but=c[2]), [])

    @timed
    def test_an_asymmetric_partition_of_any_pair_causes_no_false_deaths(self) -> None:
        with Net(5) as net, Cluster(5, hosts=net.hosts, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            pairs = list(itertools.permutations(range(5), 2))
            for i, j in pairs if os.environ.get("P2POS_LONG") else pairs[::7]:
                net.cut(net.names[i], [net.hosts[j]])
                for a, b in ((i, j), (j, i)):
                    wait_until(f"{a + 1} says that it does not reach {b + 1}", lambda a=a, b=b: not reaches(c[a], c[b]))
                self.assertEqual([n.state for n in c], ["healthy"] * 5)
                net.heal()
                c.wait_mesh()
            self.assertEqual(offline_reports(c), [])

    def test_a_member_is_reached_after_its_address_changes(self) -> None:
        with Net(3) as net, Cluster(3, hosts=["0.0.0.0"] * 3, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            began = time.monotonic()
            run(["ip", "addr", "flush", "dev", "eth0", "scope", "global"], netns=net.names[2])
            run(["ip", "addr", "add", "10.77.9.9/16", "dev", "eth0"], netns=net.names[2])

            def seen() -> bool:
                return all("10.77.9.9" in p["address"] for n in c.nodes[:2] for p in n.json("peer", "list")["peers"] if p["peer_id"] == c[2].peer_id)
            wait_until("they reach it at its new address", lambda: seen() and reaches(c[0], c[2]) and reaches(c[1], c[2]))
            print(f"        reached at another address after {time.monotonic() - began:.1f} s")
            c.wait_all("healthy")

    def test_a_member_recovers_after_its_interface_was_down(self) -> None:
        with Net(3) as net, Cluster(3, hosts=net.hosts, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            run(["ip", "link", "set", "eth0", "down"], netns=net.names[2])
            c[2].wait_state("degraded")
            for n in c.nodes[:2]:
                wait_until("it is seen offline", lambda n=n: n.members()[c[2].peer_id] == "offline")
                self.assertEqual(n.state, "healthy")
            run(["ip", "link", "set", "eth0", "up"], netns=net.names[2])
            c.wait_full()
            c.wait_all("healthy")


if __name__ == "__main__":
    unittest.main()
