# SPDX-License-Identifier: Apache-2.0
"""`service test` with real PostgreSQL servers."""
import json

from lib.postgres_case import PostgresCase, with_stack
from lib.postgres_site import Writer, count_overlaps
from p2pos import P2POSCTL, PATIENCE, long_test, run, timed, wait_until


@timed  # the former holder takes the lease again if the target of a move stalls
@long_test
class Drill(PostgresCase):
    @with_stack
    def test_a_drill_loses_no_commit_and_skips_a_copy_that_is_never_promoted(self):
        a, b, c = self.make_site()
        for copy, options in (a, ()), (b, ()), (c, ("--no-promote", "--no-sync")):
            copy.start_service(*self.OPTIONS, "--synchronous", *options)
        self.site.wait_settled(a, [b], True)
        self.site.wait_state(c, "not_ready", "--no-promote")
        writers = [Writer(copy.base, copy.port, i + 1, 0.02) for i, copy in enumerate((a, b))]
        for writer in writers:
            self.stack.callback(writer.stop)
        wait_until("the primary commits", lambda: writers[0].commits)
        answer = run([P2POSCTL, "--socket", c.node.socket, "--json", "service", "test", "db", "--yes"], patience=8 * PATIENCE)
        for writer in writers:
            writer.stop()
        self.assertEqual({step["peer_id"]: step["result"] for step in json.loads(answer.out)["standbys"]},
                         {b.node.peer_id: "passed", c.node.peer_id: "skipped"})
        self.assertTrue(writers[1].commits)
        self.assertEqual(a.query("select pg_is_in_recovery()"), ["f"])
        self.assertLessEqual({str(row) for w in writers for row, *_ in w.commits}, set(a.query("select x from log")))
        self.assertEqual(count_overlaps(writers), 0)
