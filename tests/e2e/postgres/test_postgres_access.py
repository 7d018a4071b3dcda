# SPDX-License-Identifier: Apache-2.0
"""A standby from which the other copies cannot replicate is refused as the target of a move."""
import signal
import unittest

from lib.abilities import needs
from lib.postgres_case import LONG_TERM, SMALL, with_stack
from lib.postgres_site import BIN, Copy, PostgresSite
from p2pos import Cluster, long_test, wait_until

ADVICE = "cannot replicate from this copy; check listen_addresses, pg_hba.conf and the firewall"


def allow_replication(copy: Copy, is_allowed: bool) -> None:
    """Ordinary connections stay possible."""
    path, rule = copy.dir / "pg_hba.conf", "host replication all all reject\n"
    path.write_text(("" if is_allowed else rule) + path.read_text().removeprefix(rule))
    copy.query("select pg_reload_conf()")


@needs("netns", "mounts", "users")
@unittest.skipUnless(BIN, "needs PostgreSQL")
class Access(unittest.TestCase):
    def start_with_closed_standby(self, *options: str, settings: str = "") -> tuple[Copy, Copy]:
        self.site = PostgresSite(self.stack, self.stack.enter_context(Cluster(2)).form(), SMALL + settings)
        a, b = self.site.copies
        allow_replication(b, False)
        for copy in a, b:
            copy.start_service(*LONG_TERM, *options)
        self.site.wait_state(a, "running")
        self.site.wait_state(b, "not_ready", f"{a.node.name} {ADVICE}")
        return a, b

    @with_stack
    def test_a_move_is_refused_until_the_primary_can_replicate_from_the_target(self):
        a, b = self.start_with_closed_standby()
        postmaster = a.find_postmaster()
        wait_until("the primary's node has the reason", lambda: ADVICE in str(self.site.read_view(a)))
        answer = a.node.ctl("service", "move", "db", b.node.peer_id, check=False)
        self.assertNotEqual(answer.code, 0)
        self.assertIn(ADVICE, answer.err)
        self.assertEqual(a.find_postmaster(), postmaster)

        allow_replication(b, True)
        self.site.wait_settled(a, [b])
        self.assertEqual(a.log().count("pg_hba.conf rejects replication connection"), 1)
        a.node.ctl("service", "move", "db", b.node.peer_id)
        self.site.wait_settled(b, [a])

    @long_test
    @with_stack
    def test_it_takes_over_if_no_other_copy_is_left(self):
        a, b = self.start_with_closed_standby()
        a.query("insert into log values (1)")
        a.stop_service(signal.SIGTERM)
        self.site.wait_state(b, "running")
        self.assertEqual(b.query("delete from log returning x"), ["1"])

    @with_stack
    def test_after_its_clean_shutdown_another_copy_takes_over_unless_it_has_a_commit(self):
        # With archiving, a shutdown begins a new WAL segment.
        a, b = self.start_with_closed_standby("--synchronous", settings="archive_mode = on\narchive_command = true\n")

        def run_without_standby(sql: str) -> None:
            a.stop_service(signal.SIGTERM)
            self.site.wait_state(b, "running")
            b.query(sql)
            b.stop_service(signal.SIGTERM)
            a.start_service(*LONG_TERM, "--synchronous")

        a.query("insert into log values (1)")
        run_without_standby("table log")
        self.site.wait_state(a, "running")
        b.start_service(*LONG_TERM, "--synchronous")
        a.query("insert into log values (2)")
        self.site.wait_state(b, "not_ready", ADVICE)

        run_without_standby("set synchronous_commit = local; insert into log values (3)")
        self.site.wait_state(a, "not_ready", "and the last primary on timeline 5")
        b.start_service(*LONG_TERM, "--synchronous")
        self.site.wait_state(b, "running")
        self.assertEqual(b.query("table log"), ["1", "2", "3"])

    @long_test
    @with_stack
    def test_it_leaves_a_failover_to_a_standby_with_the_same_wal(self):
        self.site = PostgresSite(self.stack, self.stack.enter_context(Cluster(3)).form(), SMALL)
        a, b, c = self.site.copies
        allow_replication(b, False)
        for copy in a, b, c:
            copy.start_service(*LONG_TERM, "--synchronous", *(["--priority", "9"] if copy is b else []))
        self.site.wait_state(b, "not_ready", ADVICE)
        self.site.wait_state(c, "standby")
        a.query("insert into log values (1)")
        wait_until("both have all WAL", lambda: a.query(
            "select count(*) from pg_stat_replication where flush_lsn = pg_current_wal_lsn()") == ["2"], pause=0.1)
        a.stop_service()
        self.site.wait_state(c, "running")
        self.assertIn("leaving the takeover to another standby", b.log())
        self.assertNotIn("failed_start", self.site.read_candidate(b))
        self.assertEqual(c.query("delete from log returning x"), ["1"])
