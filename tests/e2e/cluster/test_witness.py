# SPDX-License-Identifier: Apache-2.0
"""The advice to add a witness to a cluster of two."""
import unittest

from lib.advice import Console, find_hint, runs
from lib.services import Supervisor
from p2pos import Cluster, wait_until

PROBLEM = "the cluster has only two voters"
ADVICE = "add a witness, a third member that runs no service, and join it with the string from: p2posctl node join-string"


class TwoVoters(unittest.TestCase):
    @runs(ADVICE)
    def test_the_commands_advise_a_witness_until_it_votes(self):
        cluster = self.enterContext(Cluster(2))
        cluster.form()
        node, console = cluster[0], Console(cluster[0])
        add, status = "p2posctl service add web --dir $NODE/services --term 30s -- sleep 1000", "p2posctl status"
        doctor, on_terminal = "p2posctl doctor", "script -qec 'p2posctl status' /dev/null"

        def find_warnings(*lines: str) -> list[str]:
            return [line for line in lines if PROBLEM in (a := console.type(line, check=False)).out + a.err]

        self.assertEqual(find_warnings(status, on_terminal, doctor), [], "nothing is at stake without a service")
        doctor_code = console.type(doctor, check=False).code
        printed = find_hint(ADVICE, console.type(add))
        supervisor = Supervisor(node, "web", ["--dir", node.dir / "services"])
        self.addCleanup(supervisor.end)
        wait_until("it runs", lambda: [s["state"] for s in node.rpc("service.list")["services"]] == ["running"])
        self.assertEqual(find_warnings(add, on_terminal), [add, on_terminal])
        find_hint(ADVICE, console.type(status))
        find_hint(ADVICE, checked := console.type(doctor, check=False))
        self.assertEqual(checked.code, doctor_code)
        console.type("p2posctl health")

        witness = cluster.add()
        witness.join(console.follow(printed)[0].out.strip())
        witness.start()
        cluster.approve(witness.peer_id)
        wait_until("it votes", lambda: len(node.status()["lease_status"]["voters"]) == 3)
        self.assertEqual(find_warnings(add, status, on_terminal, doctor), [])
        self.assertEqual(supervisor.end(), 0)
