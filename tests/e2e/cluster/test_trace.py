# SPDX-License-Identifier: Apache-2.0
"""`peer trace` to a member to which the node is already connected."""
import unittest
from concurrent.futures import ThreadPoolExecutor

from p2pos import Cluster

TRACES = 6


class Trace(unittest.TestCase):
    def test_a_trace_succeeds_although_its_connection_is_a_duplicate(self) -> None:
        a, b = self.enterContext(Cluster(2)).form()
        with ThreadPoolExecutor(TRACES) as pool:
            traces = list(pool.map(lambda _: a.json("peer", "trace", b.addr, check=False), range(TRACES)))
        for trace in traces:
            self.assertTrue(trace["ok"], trace)
            self.assertEqual(trace["peer_id"], b.peer_id)
            self.assertEqual([step for step in trace["steps"] if not step["ok"]], [])
