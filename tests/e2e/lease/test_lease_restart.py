# SPDX-License-Identifier: Apache-2.0
"""A planned restart of the holder's daemon extends the lease, or hands it over."""
import contextlib
import sqlite3
import unittest

from lib.leases import LeaseRunner, wait_voter_set
from p2pos import Cluster, Node, timed, wait_until
from test_durability import ENOSPC, Faults

TERM_MS = 3000


def stored_term_ms(node: Node) -> int:
    with contextlib.closing(sqlite3.connect(f"file:{node.dir}/p2pos.db?mode=ro", uri=True)) as db:
        return int(db.execute("SELECT value FROM meta WHERE key = 'lease:web'").fetchone()[0].split()[4])


@timed
class PlannedRestart(unittest.TestCase):
    def test_the_lease_is_extended_or_else_handed_over(self) -> None:
        with Cluster(3) as c:
            a, b, witness = c.form()
            wait_voter_set(a, b, witness)
            faults = [Faults(b), Faults(witness)]
            for node in (b, witness):
                node.stop()
                node.start()
            c.wait_full()
            holder = LeaseRunner(a, "web", "--term", f"{TERM_MS}ms", "--stop-margin", "100ms")
            self.addCleanup(holder.end)
            holder.wait_held()

            def left_ms() -> int:
                return b.rpc("lease.get", lease="web")["left_ms"]

            a.rpc("node.restarting")
            a.stop()
            self.assertIn("action=lease_extended lease=web", a.log())
            wait_until("more than a term has passed", lambda: left_ms() < 10000 - TERM_MS)
            self.assertTrue(holder.runs)
            a.start()
            wait_until("the client has confirmed its new deadlines", lambda: (
                lease := a.rpc("lease.get", lease="web"))["here"] == "held" and not lease["unconfirmed"])
            self.assertEqual((holder.runs, len(holder.began)), (True, 1))

            wait_until("the extension is dropped", lambda: left_ms() <= TERM_MS)
            for node in (b, witness):  # a longer promise may still be on disk
                wait_until("the voter has stored the ordinary term", lambda node=node: stored_term_ms(node) == TERM_MS)
            for f in faults:
                f.order(ENOSPC, at=1)
            a.rpc("node.restarting")
            a.stop()
            self.assertIn("action=lease_not_extended lease=web", a.log())
            wait_until("the command has stopped", lambda: not holder.runs)
            for f in faults:
                f.off()
