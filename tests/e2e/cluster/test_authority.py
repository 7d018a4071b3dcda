# SPDX-License-Identifier: Apache-2.0
"""No way of publishing a snapshot undoes a confirmed change, unless the operator forces it."""
import unittest

from lib.advice import Console
from p2pos import Cluster, Node, strangers, wait_until


def read_hash(node: Node) -> str:
    return str(node.status()["cluster"]["snapshot"]["hash"])


class Pushes(unittest.TestCase):
    def test_a_pushed_change_is_ordered(self):
        with Cluster(3) as c:
            first, second, away = c.form()
            c.wait_voters()
            console = Console(first)
            console.type("p2posctl admin new --cluster demo --system-key @system.key --out bob && "
                         "p2posctl admin new --approver --cluster demo --system-key @system.key --out robot")
            worker, other = strangers(2)
            wait_until("roles are announced", lambda: console.type(
                f"p2posctl member add --non-voting {worker} --admin-key @admin.key --yes", check=False).code == 0)
            old = read_hash(first)
            wait_until("all have it", lambda: read_hash(away) == old)
            console.type(f"p2posctl member plan --remove {worker} > draft.json")
            away.stop()
            console.type(f"p2posctl member add --non-voting {other} --admin-key @admin.key --yes")
            confirmed = read_hash(first)
            for key in "bob", "robot":
                console.type(f"p2posctl member sign draft.json --admin-key @{key}/admin.key --yes > {key}.json")
            self.assertIn("base changed", console.type(f"! p2posctl member publish @bob.json --to {first.addr}").err)

            first.stop()
            second.stop()
            away.start()
            for what in f"@bob.json --to {away.addr}", f"@robot.json --to {away.addr} --force":
                self.assertIn("no quorum", console.type(f"! p2posctl member publish {what}").err)
            self.assertEqual(read_hash(away), old)
            first.start()
            second.start()
            c.wait_all("healthy")
            wait_until("it catches up", lambda: read_hash(away) == confirmed)

            # The node has never seen this admin.
            console.type(f"p2posctl member plan --remove {worker} | "
                         "p2posctl member sign - --admin-key @bob/admin.key --yes > bob.json")
            console.type(f"p2posctl member publish @bob.json --to {second.addr} --admin-key @bob/admin.key "
                         f"--expect-hash {confirmed}")
            console.type(f"p2posctl member plan --remove {other} | "
                         "p2posctl member sign - --admin-key @robot/admin.key --yes > robot.json")
            console.type(f"p2posctl member publish @robot.json --to {first.addr}")
            wait_until("both changes hold", lambda: all(len(n.members()) == 3 for n in c))
