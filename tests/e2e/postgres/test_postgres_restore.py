# SPDX-License-Identifier: Apache-2.0
"""Restores and `service postgres adopt`. tests/e2e/fleet-postgres runs docs/guides/postgresql-restore.md as printed."""
import concurrent.futures
import json
import os
import pathlib
import shutil
import signal
import unittest

from lib.abilities import needs
from lib.postgres_case import LONG_TERM, SMALL, has_marker, rebuild, shut_down, wait_rows, with_stack
from lib.postgres_site import AS_POSTGRES, BIN, Copy, PostgresSite, list_processes_in
from p2pos import P2POSCTL, PATIENCE, Answer, Cluster, long_test, run, wait_until

OPTIONS = (*LONG_TERM, "--synchronous")
needs_pgbackrest = unittest.skipUnless(shutil.which("pgbackrest"), "needs pgBackRest")


def adopt(copy: Copy, *options: object) -> Answer:
    return copy.node.ctl("service", "postgres", "adopt", copy.dir, *options, check=False)


def run_pgbackrest(copy: Copy, *args: str) -> None:
    run([*AS_POSTGRES, "pgbackrest", f"--config={copy.dir}.conf", "--stanza=db", *args])


def roll_back(copy: Copy, snapshot: pathlib.Path) -> None:
    """The last step is that of the guide."""
    copy.roll_back(snapshot)
    os.truncate(copy.dir / "global/pgsql_tmp.p2pos-identity", 0)


@needs("netns", "mounts", "users")
@unittest.skipUnless(BIN, "needs PostgreSQL")
class Restore(unittest.TestCase):
    def make_site(self, settings: str = "") -> list[Copy]:
        self.site = PostgresSite(self.stack, self.stack.enter_context(Cluster(2)).form(), SMALL + settings)
        return self.site.copies

    def start_services(self) -> None:
        a, b = self.site.copies
        for copy in a, b:
            copy.start_service(*OPTIONS)
        self.site.wait_settled(a, [b], is_synchronous=True)

    def assert_fails(self, answer: Answer, code: int, pattern: str) -> None:
        self.assertRegex(answer.err, pattern)
        self.assertEqual(answer.code, code)
        self.assertFalse(any(map(has_marker, self.site.copies)))

    def assert_adopts(self, copy: Copy, changed: bool = True) -> None:
        answer = adopt(copy, "--yes", "--json")
        self.assertEqual(answer.code, 0, answer.out + answer.err)
        self.assertEqual(copy.query("select sync_state from pg_stat_replication where sync_priority > 0"), ["quorum"])
        self.assertEqual(json.loads(answer.out), {
            "api": 1, "changed": changed, "service": "db", "datadir": str(copy.dir),
            "timeline": self.site.read_record(copy)["timeline"], "pending": []})
        self.assertFalse(has_marker(copy))

    def make_backed_up_site(self) -> list[Copy]:
        a, b = self.make_site("archive_mode = on\n"
                              "archive_command = 'pgbackrest --config=$(pwd -P).conf --stanza=db archive-push %p'\n")
        for copy in a, b:
            pathlib.Path(f"{copy.dir}.conf").write_text(
                f"[global]\nrepo1-path={copy.base}/repository\nlock-path={copy.dir}.lock\nspool-path={copy.dir}.spool\n"
                "log-level-file=off\nstart-fast=y\ncompress-type=none\nrepo1-bundle=y\n"
                f"[db]\npg1-path={copy.dir}\npg1-port={copy.port}\npg1-socket-path={copy.base}\n")
        run_pgbackrest(a, "stanza-create")
        self.start_services()
        run_pgbackrest(a, "backup")
        return [a, b]

    def undo_mistake(self, primary: Copy, row: int) -> None:
        """Commits `row` and then its negative, and restores the primary to the point between them."""
        primary.query(f"insert into log values ({row})")
        primary.query(f"select pg_create_restore_point('after{row}')")
        primary.query(f"insert into log values (-{row})")
        primary.node.ctl("service", "pause", "db")
        primary.stop_postgres()
        run_pgbackrest(primary, "--delta", "--type=name", f"--target=after{row}", "restore")
        primary.start_postgres()
        wait_rows(primary, "select pg_is_wal_replay_paused()", "t")
        self.assert_fails(adopt(primary, "--yes"), 1, "has recovery.signal")

    @needs_pgbackrest
    @with_stack
    def test_a_restore_becomes_the_database_only_by_adopt(self):
        a, b = self.make_backed_up_site()
        self.undo_mistake(a, 1)
        a.query("select pg_promote()")
        self.assert_fails(adopt(a), 64, rf"(?s)primary \S*{a.node.name} \(timeline 2, position \w+/\w+\).*"
                                        rf"copy on \S*{b.node.name} is rewound or rebuilt.*--yes")
        self.assert_adopts(a)
        postmaster = a.find_postmaster()
        self.assert_adopts(a, changed=False)
        self.assertEqual(a.find_postmaster(), postmaster)
        self.assertFalse(self.site.read_view(a)["paused"])
        wait_rows(b, "table log", "1")
        self.site.wait_settled(a, [b], is_synchronous=True)

        # After a resume, the standby takes over, and the restored data is still there to be adopted.
        self.undo_mistake(a, 2)
        a.query("select pg_promote()")
        a.node.ctl("service", "resume", "db")
        self.site.wait_state(b, "running")
        self.assertEqual(b.query("table log"), ["1", "2", "-2"])
        self.site.wait_state(a, "not_ready", "rebuild")
        wait_until("the restored server has stopped", lambda: not any(list_processes_in(a.dir)))
        self.assert_adopts(a)
        a.query("insert into log values (3)")
        wait_rows(b, "table log", "1", "2", "3")

    @with_stack
    def test_a_snapshot_is_promoted_only_by_adopt(self):
        a, b = self.make_site()
        self.assert_fails(adopt(b, "--yes"), 1, "belongs to no service")
        self.start_services()
        a.query("insert into log values (1)")
        shut_down(b)
        self.assert_fails(adopt(b, "--yes"), 1, "supervisor .* is not running")
        run(["cp", "-a", b.dir, b.base / "snapshot"])
        b.start_service(*OPTIONS)
        a.query("insert into log values (2)")
        shut_down(b)
        # A clean shutdown would store a final position, which reveals the rollback without the guide's step.
        a.node.ctl("service", "pause", "db")
        a.run_program("pg_ctl", "stop", "-m", "immediate", "-D", a.dir)
        shut_down(a)
        a.node.ctl("service", "resume", "db")
        roll_back(b, b.base / "snapshot")
        b.start_service(*OPTIONS)
        self.site.wait_state(b, "not_ready", "has replaced")

        command = b.start_program([P2POSCTL, "--socket", b.node.socket, "service", "postgres", "adopt", b.dir, "--yes"],
                                  b.base / "adopt.log")
        wait_until("adopt waits for a standby", lambda: "commits block" in (b.base / "adopt.log").read_text())
        self.assert_fails(adopt(b, "--yes"), 1, "another adopt is running")
        command.send_signal(signal.SIGTERM)
        self.assertEqual(command.wait(PATIENCE), 1)
        self.assert_fails(adopt(b, "--timeout", "2s"), 75,
                          f"(?s){a.node.name} does not follow yet: its supervisor.*commits still block.*is running on")
        a.start_service(*OPTIONS)
        self.assert_adopts(b, changed=False)
        wait_rows(a, "table log", "1")

    @needs_pgbackrest
    @long_test
    @with_stack
    def test_a_restore_is_abandoned_at_its_target(self):
        a, b = self.make_backed_up_site()
        self.undo_mistake(a, 1)
        a.node.ctl("service", "resume", "db")
        self.site.wait_state(b, "running")
        answer = rebuild(a, "--yes")
        self.assertEqual(answer.code, 0, answer.err)
        self.site.wait_settled(b, [a], is_synchronous=True)
        self.assertEqual(a.query("table log"), ["1", "-1"])

    @long_test
    @with_stack
    def test_a_lagging_standby_displaces_an_asynchronous_primary(self):
        a, b = self.make_site()
        for copy in a, b:
            copy.start_service(*LONG_TERM)
        self.site.wait_settled(a, [b])
        b.node.ctl("service", "pause", "db")
        shut_down(b)
        b.start_service(*LONG_TERM)
        self.site.wait_state(b, "not_ready")
        a.query("insert into log values (-1)")
        self.assertIn("is now the primary", adopt(b, "--yes").out)
        b.query("insert into log values (1)")
        wait_rows(a, "table log", "1")

    @long_test
    @with_stack
    def test_a_refused_or_interrupted_adopt_has_no_later_effect(self):
        a, b = self.make_site()
        self.start_services()
        b.node.rpc("node.drain", force=True)
        self.assert_fails(adopt(b, "--yes"), 1, "is drained")
        b.node.rpc("node.undrain")
        b.write_files({"backup_label": ""})
        self.assert_fails(adopt(b, "--yes"), 1, "has backup_label")
        (b.dir / "backup_label").unlink()
        shut_down(b)
        b.start_service(*OPTIONS, "--no-promote")
        for signum in signal.SIGTERM, signal.SIGKILL:
            self.site.wait_state(b, "not_ready", "--no-promote")
            a.supervisor.send_signal(signal.SIGSTOP)  # holds up the stop of the service
            command = b.start_program(
                [P2POSCTL, "--socket", b.node.socket, "service", "postgres", "adopt", b.dir, "--yes"],
                b.base / "adopt.log")
            wait_until("the stop is ordered", lambda: self.site.read_view(a)["stopped"])
            command.send_signal(signum)
            command.wait(PATIENCE)
            a.supervisor.send_signal(signal.SIGCONT)
            if signum == signal.SIGTERM:
                self.assertRegex((b.base / "adopt.log").read_text(), "interrupted .* stays stopped")
                self.assertFalse(has_marker(b))
            a.node.ctl("service", "stop", "db")
            a.node.ctl("service", "start", "db")
            self.assertEqual(self.site.read_record(a)["primary"], a.name)
        a.node.stop()
        self.assert_fails(adopt(b, "--yes"), 1, "needs a quorum")

    @with_stack
    def test_one_of_two_parallel_adopts_succeeds(self):
        a, b = self.make_site()
        self.start_services()
        a.node.ctl("service", "stop", "db")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answers = dict(zip((a, b), pool.map(lambda copy: adopt(copy, "--yes"), (a, b)), strict=True))
        winner, loser = sorted(answers, key=lambda copy: answers[copy].code)
        self.assertEqual(answers[winner].code, 0, answers[winner].err + answers[loser].err)
        self.assert_fails(answers[loser], 1, "; 'db' ")
        self.site.wait_settled(winner, [loser], is_synchronous=True)

    @long_test
    @with_stack
    def test_a_directory_from_pg_upgrade_is_adopted(self):
        a, b = self.make_site()
        self.start_services()
        a.query("insert into log values (1)")
        a.node.ctl("service", "stop", "db")
        shut_down(a)
        old = a.dir.rename(a.base / "old")
        (old / "standby.signal").unlink()
        a.run_program("initdb", "-D", a.dir, "-N", "--wal-segsize=1", "--no-locale")
        run([*AS_POSTGRES, "env", "-C", a.base, f"{BIN}/pg_upgrade", "-b", BIN, "-d", old, "-D", a.dir])
        run(["cp", "-a", *old.glob("*.conf"), a.dir])
        a.start_service(*OPTIONS)
        self.site.wait_state(a, "not_ready")
        self.assert_fails(adopt(a), 64, "rebuilt by hand")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            adopting = pool.submit(self.assert_adopts, a)
            self.site.wait_state(a, "running")
            self.site.wait_state(b, "not_ready", "another database")
            self.assertEqual(rebuild(b, "--yes").code, 0)
            adopting.result()
        wait_rows(b, "table log", "1")
