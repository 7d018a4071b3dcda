# SPDX-License-Identifier: Apache-2.0
"""A node knows whether members of an earlier release reach each other."""
import unittest

from lib.abilities import needs
from lib.older import restart_as_older
from p2pos import Cluster, Net, Node, needs_older, wait_until


def list_risks(node: Node) -> list[tuple[str, str]]:
    return [(risk["peer_id"], risk["reason"]) for risk in node.rpc("node.status")["forecast"]["must_not_fail"]]


@needs_older
@needs("netns")
class OlderVoters(unittest.TestCase):
    def test_the_only_link_between_two_older_voters_must_not_stop(self):
        with Net(3) as net, Cluster(3, netns=net.names, hosts=net.hosts) as c:
            c.form()
            for node in c.nodes[1:]:
                restart_as_older(node)
                # Until its new metadata arrives, the forecast uses the report of its previous run.
                wait_until("the older release to be known", lambda n=node: (
                    c[0].rpc("member.get", peer=n.peer_id)["member"]["version"] == n.status()["node"]["version"]))
            wait_until("a tolerated failure", lambda: c[0].rpc("node.status")["forecast"]["tolerates"] == 1)
            self.assertEqual(list_risks(c[0]), [])

            net.cut(net.names[1], [net.hosts[2]])
            wait_until("the cut to be known", lambda: list_risks(c[0]) == [(c[0].peer_id, "splits_quorum")])
            self.assertNotEqual(c[0].ctl("can", "restart", "--hold=0", check=False).code, 0)
