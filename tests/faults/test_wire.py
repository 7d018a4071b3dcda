# SPDX-License-Identifier: Apache-2.0
"""Clusters on links that reorder, duplicate, corrupt, delay and drop packets (FM-21 to FM-23)."""
import os
import time
import unittest

from lib.abilities import needs
from lib.leases import LeaseRunner
from p2pos import Cluster, run, strangers, timed, wait_until
from test_transports import QUIC, links, set_net_all, wait_for_quic
from tools import offline_reports
from wire import Impairment, Link, Wire

DURATION_S = 300 if os.environ.get("P2POS_LONG") else 10
SPREAD_S = 10
CLAMP = "table inet clamp {\nchain out {\ntype filter hook output priority 0\ntcp flags syn tcp option maxseg size set 1000\n}\n}\n"


class Seeds(unittest.TestCase):
    def test_the_same_seed_gives_the_same_faults(self) -> None:
        impairment = Impairment(delay_ms=20, jitter_ms=5, lost=0.3, doubled=0.1, late=0.5, changed=0.1, mtu=1400, kbit_s=5000)
        frames = [bytes([i % 251]) * (60 + i * 3 % 1450) for i in range(500)]

        def sent(seed: int) -> list[list[tuple[float, bytes]]]:
            link = Link(seed, 0, 1)
            return [link.carry(frame, impairment, i / 100) for i, frame in enumerate(frames)]
        self.assertEqual(sent(1), sent(1))
        self.assertNotEqual(sent(1), sent(2))
        self.assertAlmostEqual(sum(not arrivals for arrivals in sent(1)) / 500, 0.3 + 0.7 * 0.05, delta=0.08)


@timed
@needs("netns")
class ImpairedLinks(unittest.TestCase):
    def assert_tolerates(self, c: Cluster, wire: Wire, impairment: Impairment) -> None:
        """Applies the impairment for a while. No member may be declared dead, and a change must reach every node."""
        wire.impairment = impairment
        time.sleep(DURATION_S)  # the duration is part of the fault
        self.assertEqual(offline_reports(c), [])
        c.wait_all("healthy")
        began, count = time.monotonic(), len(c[0].members())
        c[0].json("member", "add", strangers(count)[-1], "--admin-key", c.admin_key, "--yes", "--force")
        for n in c:
            wait_until(f"{n.name} has the change", lambda n=n: len(n.members()) == count + 1, SPREAD_S)
        print(f"        {impairment}: no false deaths in {DURATION_S} s; a change everywhere after {time.monotonic() - began:.1f} s; "
              f"frames: {dict(wire.carried)}")

    def test_a_cluster_tolerates_reordering_duplication_and_corruption(self) -> None:
        impairment = Impairment(late=0.5, doubled=0.1, changed=0.01)
        with Wire(3) as wire, Cluster(3, hosts=wire.hosts, netns=wire.names) as c:
            c.form()
            c.wait_mesh()
            self.assert_tolerates(c, wire, impairment)
        # Over TCP, a corrupted byte closes the connection, and the node dials again.
        with Wire(2) as wire, Cluster(2, hosts=wire.hosts, netns=wire.names) as c:
            set_net_all(c, transports=["tcp"])
            since = c[0].json("peer", "list")["peers"][0]["since"]
            wire.impairment = Impairment(changed=0.3)
            # Few handshakes survive this rate, so a new connection may have to wait for a clean link.
            wait_until("a changed byte has ended the connection",
                       lambda: since not in [p["since"] for p in c[0].json("peer", "list")["peers"]])
            wire.impairment = Impairment()
            c.wait_mesh()
            c.wait_all("healthy")

    def test_a_cluster_tolerates_high_latency_and_low_bandwidth(self) -> None:
        with Wire(3) as wire, Cluster(3, hosts=wire.hosts, netns=wire.names) as c:
            wire.impairment = Impairment(delay_ms=250, jitter_ms=125)
            c.form()
            c.wait_mesh()
            self.assert_tolerates(c, wire, wire.impairment)
            self.assert_tolerates(c, wire, Impairment(delay_ms=20, kbit_s=64))

    def assert_lease_survives_a_jump(self, is_udp_blocked: bool) -> None:
        with Wire(2) as wire, Cluster(2, hosts=wire.hosts, netns=wire.names) as c:
            for name in wire.names:
                # TCP would take the jump for a loss, and hold a renewal back for up to a further round trip.
                run(["ip", "route", "change", "10.77.0.0/16", "dev", "eth0", "rto_min", "1s"], netns=name)
                if is_udp_blocked:
                    wire.rules(name, "udp dport 4100 drop")
            c.form()
            holder = LeaseRunner(c[0], "job", "--term", "1500ms", "--stop-margin",
                                 "250ms")  # no time for two round trips
            self.addCleanup(holder.end)
            holder.wait_held()
            wire.impairment = Impairment(delay_ms=250)
            wire.heal()
            wait_for_quic(c)
            time.sleep(5)  # the duration is part of the fault
            self.assertEqual((holder.runs, len(holder.began)), (True, 1), c[0].log())
            self.assertEqual(offline_reports(c), [])

    def test_a_lease_survives_a_jump_of_the_round_trip_to_500_ms(self) -> None:
        self.assert_lease_survives_a_jump(is_udp_blocked=False)

    def test_a_lease_survives_the_change_to_quic_at_a_round_trip_of_500_ms(self) -> None:
        self.assert_lease_survives_a_jump(is_udp_blocked=True)

    def test_a_cluster_tolerates_an_mtu_black_hole(self) -> None:
        with Wire(2) as wire, Cluster(2, hosts=wire.hosts, netns=wire.names) as c:
            c.form()
            c.wait_mesh()
            self.assertEqual(set(links(c[0]).values()), {QUIC})
            self.assert_tolerates(c, wire, Impairment(mtu=1280))
            self.assertEqual(set(links(c[0]).values()), {QUIC})
            # The MTU is below QUIC's minimum, as in nested tunnels. Such tunnels clamp the TCP MSS.
            for name in wire.names:
                run(["nft", "-f", "-"], netns=name, stdin=CLAMP)
            wire.impairment, began = Impairment(mtu=1100), time.monotonic()
            c[0].json("member", "add", *strangers(9), "--admin-key", c.admin_key, "--yes", "--force")
            wait_until("a list that is longer than a packet arrives", lambda: len(c[1].members()) == 11, SPREAD_S)
            print(f"        {wire.impairment}: a list arrived after {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    unittest.main()
