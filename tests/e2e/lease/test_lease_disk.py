# SPDX-License-Identifier: Apache-2.0
"""A voter with a slow disk delays new holders, does not prevent them, and is named by doctor."""
import itertools
import unittest

from lib.leases import wait_voter_set
from p2pos import Cluster, Line, Node, timed, wait_until
from test_durability import SYNC, Faults

LAG = 7  # ACT_LAG in fault.c: 1.5 s
NAMES = [f"vip{i}" for i in range(3)]


def warnings(node: Node) -> list[str]:
    return [x["text"] for x in node.ctl("--json", "doctor", check=False).json["checks"] if x["name"] == "disk latency"]


def slow_commits(node: Node) -> int:
    values = dict(line.rsplit(" ", 1) for line in node.rpc("metrics.get")["text"].splitlines() if " " in line)
    name = "p2pos_db_fsync_duration_seconds"
    return int(values[f"{name}_count"]) - int(values[name + '_bucket{le="1.0"}'])


@timed
class SlowDisk(unittest.TestCase):
    def test_a_slow_witness_grants_leases_and_is_named(self) -> None:
        with Cluster(3) as c:
            c.form()
            lost, standby, witness = c.nodes
            wait_voter_set(*c.nodes)
            faults = Faults(witness)
            witness.stop()
            witness.start()
            c.wait_full()
            lost.stop()
            faults.order(LAG, SYNC, 1)
            with Line(standby) as client:
                for name in NAMES:
                    client.ask("lease.take", lease=name, term_ms=1000, margin_ms=10)
                wait_until("all are granted", lambda: all(f"action=lease_taken lease={n} " in standby.log() for n in NAMES))
                self.assertGreater(slow_commits(witness), 0)
                for node in (standby, witness):
                    wait_until("doctor names the witness", lambda node=node: any(
                        witness.peer_id[-6:] in text and "fsync takes" in text for text in warnings(node)))
                faults.off()
                others = (f"other{i}" for i in itertools.count())

                def has_recovered() -> bool:
                    client.ask("lease.take", lease=next(others))  # each new lease makes the witness write
                    return not any(witness.peer_id[-6:] in text for text in warnings(standby))
                wait_until("the warning ends", has_recovered, pause=2)
