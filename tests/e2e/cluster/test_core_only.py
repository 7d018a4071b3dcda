# SPDX-License-Identifier: Apache-2.0
"""A daemon that is linked without messages and services still forms a cluster, and serves everything else."""
import unittest
from unittest import mock

import p2pos
from p2pos import BUILD, Cluster, Line


class CoreOnly(unittest.TestCase):
    def test_it_forms_a_cluster_grants_leases_and_reports_its_status(self):
        with mock.patch.object(p2pos, "P2POSD", BUILD / "p2posd-core"), Cluster(3) as cluster:
            node = cluster.form()[0]
            self.assertEqual(node.ctl("lease", "run", "job", "--", "echo", "ran").out.strip(), "ran")
            self.assertEqual(node.ask("node.status")["verdict"]["level"], "ok")
            self.assertEqual(node.ask("node.explain")["service_problems"], [])
            self.assertIn('p2pos_verdict{level="ok"} 1', node.ask("metrics.get")["text"])
            self.assertTrue(node.rpc("node.check", operation="drain")["safe"])
            node.ask("config.reload")
            with Line(node) as line:
                for method in "service.list", "msg.list", "contact.list":
                    self.assertEqual(line.ask(method)["error"]["code"], -32601)
            self.assertEqual(node.stop(), 0)
