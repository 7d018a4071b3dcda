# SPDX-License-Identifier: Apache-2.0
"""Clusters on links that reorder, double, change, delay and swallow packets (FM-21 to FM-23)."""
import os
import time
import unittest

from p2pos import Cluster, run, strangers, wait_until
from test_transports import QUIC, links, set_net_all
from tools import accused
from wire import Fate, Link, Wire

LAST_S = 300 if os.environ.get("P2POS_LONG") else 10
SPREAD_S = 10
CLAMP = "table inet clamp {\nchain out {\ntype filter hook output priority 0\ntcp flags syn tcp option maxseg size set 1000\n}\n}\n"


class Seeds(unittest.TestCase):
    def test_the_same_seed_decides_the_same(self) -> None:
        fate = Fate(delay_ms=20, jitter_ms=5, lost=0.3, doubled=0.1, late=0.5, changed=0.1, mtu=1400, kbit_s=5000)
        frames = [bytes([i % 251]) * (60 + i * 3 % 1450) for i in range(500)]

        def sent(seed: int) -> list[list[tuple[float, bytes]]]:
            link = Link(seed, 0, 1)
            return [link.carry(frame, fate, i / 100) for i, frame in enumerate(frames)]
        self.assertEqual(sent(1), sent(1))
        self.assertNotEqual(sent(1), sent(2))
        self.assertAlmostEqual(sum(not arrivals for arrivals in sent(1)) / 500, 0.3 + 0.7 * 0.05, delta=0.08)


@unittest.skipUnless(os.geteuid() == 0, "network namespaces need root")
class Wires(unittest.TestCase):
    def lasts(self, c: Cluster, wire: Wire, fate: Fate) -> None:
        """So it is for a while: nobody is called dead, and a change still reaches everybody."""
        wire.fate = fate
        time.sleep(LAST_S)  # time itself is what is tested here
        self.assertEqual(accused(c), [])
        c.wait_all("healthy")
        began, count = time.monotonic(), len(c[0].members())
        c[0].json("member", "add", strangers(count)[-1], "--admin-key", c.admin_key, "--yes", "--force")
        for n in c:
            wait_until(f"{n.name} has the change", lambda n=n: len(n.members()) == count + 1, SPREAD_S)
        print(f"        {fate}: nobody called dead in {LAST_S} s; a change everywhere after {time.monotonic() - began:.1f} s; "
              f"frames: {dict(wire.carried)}")

    def test_reordered_doubled_and_changed(self) -> None:
        fate = Fate(late=0.5, doubled=0.1, changed=0.01)
        with Wire(3) as wire, Cluster(3, hosts=wire.hosts, netns=wire.names) as c:
            c.form()
            c.wait_mesh()
            self.lasts(c, wire, fate)
        # Over TCP a changed byte ends the connection, which is dialled again.
        with Wire(2) as wire, Cluster(2, hosts=wire.hosts, netns=wire.names) as c:
            set_net_all(c, transports=["tcp"])
            since = c[0].json("peer", "list")["peers"][0]["since"]
            wire.fate = Fate(changed=0.3)
            wait_until("a changed byte has ended the connection", lambda: [p for p in c[0].json("peer", "list")["peers"] if p["since"] != since])
            wire.fate = Fate()
            c.wait_mesh()
            c.wait_all("healthy")

    def test_half_a_second_of_delay(self) -> None:
        with Wire(3) as wire, Cluster(3, hosts=wire.hosts, netns=wire.names) as c:
            wire.fate = Fate(delay_ms=250, jitter_ms=125)
            c.form()
            c.wait_mesh()
            self.lasts(c, wire, wire.fate)
            self.lasts(c, wire, Fate(delay_ms=20, kbit_s=64))

    def test_a_small_mtu_that_nobody_tells_of(self) -> None:
        with Wire(2) as wire, Cluster(2, hosts=wire.hosts, netns=wire.names) as c:
            c.form()
            c.wait_mesh()
            self.assertEqual(set(links(c[0]).values()), {QUIC})
            self.lasts(c, wire, Fate(mtu=1280))
            self.assertEqual(set(links(c[0]).values()), {QUIC})
            # Less than any QUIC, as in a tunnel within a tunnel, which tells TCP how much fits.
            for name in wire.names:
                run(["nft", "-f", "-"], netns=name, stdin=CLAMP)
            wire.fate, began = Fate(mtu=1100), time.monotonic()
            c[0].json("member", "add", *strangers(9), "--admin-key", c.admin_key, "--yes", "--force")
            wait_until("a list that is longer than a packet arrives", lambda: len(c[1].members()) == 11, SPREAD_S)
            print(f"        {wire.fate}: a list arrived after {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    unittest.main()
