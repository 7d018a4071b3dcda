# SPDX-License-Identifier: Apache-2.0
"""The example of leader election in docs/reference/json-rpc.md, on two of three members."""
import os
import re
import subprocess
import sys
import unittest

from lib.leases import wait_voter_set
from p2pos import ROOT, Cluster, Node, timed, wait_until

EXAMPLE = re.findall(r"## Leases\n.*?```python\n(.*?)```", (ROOT / "docs/reference/json-rpc.md").read_text(), re.DOTALL)[0]


class Election(unittest.TestCase):
    def start(self, example: str) -> tuple[Node, Node]:
        """Returns the leader and the standby. Both append to one file, which thus has the order of their steps."""
        self.cluster = self.enterContext(Cluster(3)).form()
        wait_voter_set(*self.cluster)
        self.steps = self.cluster.dir / "steps"
        output = self.enterContext(self.steps.open("a"))
        for node, state in zip(self.cluster, ("held", "waiting")):
            program = self.enterContext(subprocess.Popen([sys.executable, "-E", "-c", example], stdout=output, stderr=output,
                                                         env=os.environ | {"P2POS_SOCKET": str(node.socket)}))
            self.addCleanup(program.kill)
            self.wait_state(node, state)
        return self.cluster[0], self.cluster[1]

    def read_tokens(self) -> list[int]:
        return [int(token) for token in re.findall(r"fencing token (\d+)\n", self.steps.read_text())]

    def wait_state(self, node: Node, state: str) -> None:
        wait_until(f"the lease is {state} on {node.name}", lambda: (
            lease := node.rpc("lease.get", lease="db"))["here"] == state and not lease["unconfirmed"])

    def wait_work(self) -> None:
        count = len(self.read_tokens())
        wait_until("the leader works", lambda: len(self.read_tokens()) > count + 2)

    def assert_leaders(self, count: int) -> None:
        self.wait_work()
        tokens = self.read_tokens()
        self.assertEqual(tokens, sorted(tokens))
        self.assertEqual(len(set(tokens)), count)

    def test_the_leader_works_through_a_restart_and_a_crash_of_its_daemon(self):
        self.assertEqual(EXAMPLE.count("10000"), 1)
        leader, standby = self.start(EXAMPLE.replace("10000", "60000"))  # no stall of the test host ends the lease
        self.wait_work()
        leader.rpc("node.restarting")
        for node, end, state in (leader, leader.stop, "held"), (leader, leader.kill, "held"), (standby, standby.stop, "waiting"):
            end()
            self.wait_work()
            node.start()
            self.wait_state(node, state)
            self.assert_leaders(1)

    @timed
    def test_a_leader_that_loses_its_daemon_or_the_quorum_stops_and_competes_again(self):
        leader, standby = self.start(EXAMPLE)
        for count, end in enumerate((Node.stop, Node.kill), start=1):
            self.assert_leaders(count)
            end(leader)
            self.wait_state(standby, "held")
            leader.start()
            self.wait_state(leader, "waiting")
            leader, standby = standby, leader
        self.assert_leaders(3)
        for node in standby, self.cluster[2]:
            node.kill()
        self.wait_state(leader, "waiting")
        self.cluster[2].start()
        self.assert_leaders(4)
