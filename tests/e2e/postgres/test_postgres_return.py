# SPDX-License-Identifier: Apache-2.0
"""A copy streams again by itself, or reports what repairs it."""
import os
import pathlib
import shutil
import signal

from lib.postgres_case import PostgresCase, make_debian_layout, shut_down, wait_rows, with_stack
from lib.postgres_site import Copy, list_processes_in, make_directory
from lib.sites import send_signal
from p2pos import P2POSCTL, PATIENCE, long_test, run, wait_until

LITTLE_WAL = "wal_keep_size = 2MB\nmin_wal_size = 2MB\nmax_wal_size = 64MB\nmax_slot_wal_keep_size = 2MB\n"
SAVEPOINTS = "begin;" + "savepoint s; insert into log values (0);" * 200
LIMIT_S = 90  # until a copy without progress asks for a rebuild


def write_segments(primary: Copy, count: int) -> list[str]:
    return [primary.query("insert into log values (1); select pg_walfile_name(pg_switch_wal())")[0] for _ in range(count)]


def remove_wal(primary: Copy, segment: str) -> None:
    wait_until(f"{segment} is removed",
               lambda: not primary.query("checkpoint") and not (primary.dir / "pg_wal" / segment).exists(), pause=0.2)


def find_kept_wal(copy: Copy) -> pathlib.Path:
    return pathlib.Path(f"{copy.dir}.p2pos/kept-wal")


def kill_primary(primary: Copy) -> None:
    os.kill(primary.find_driver(), signal.SIGSTOP)  # it would store the final position
    os.kill(primary.find_postmaster(), signal.SIGQUIT)
    primary.stop_service()


class ReturnCase(PostgresCase):
    def crash(self, primary: Copy, successor: Copy) -> None:
        """The successor has been stalled."""
        primary.query("set synchronous_commit = local; insert into log values (-1)")
        kill_primary(primary)
        self.wait_promoted(successor, 3)

    def follow_advice(self, copy: Copy, primary: Copy, code: str) -> None:
        wait_until(code, lambda: code in self.list_problems(copy), LIMIT_S + PATIENCE, 0.5)
        command = wait_until("a command", lambda: self.site.read_candidate(copy)["reason"].partition(": p2posctl ")[2])
        copy.node.ctl(*command.split(), "--yes")
        self.site.wait_settled(primary, [copy])


class Rewinds(ReturnCase):
    OPTIONS = (*ReturnCase.OPTIONS, "--synchronous=0")
    SETTINGS = LITTLE_WAL

    def write_after_checkpoint(self, primary: Copy, standby: Copy) -> str:
        """Returns the segment of the checkpoint."""
        wait_until("the first checkpoint", lambda: primary.query("select timeline_id from pg_control_checkpoint()") == ["2"])
        primary.query("checkpoint")
        first = write_segments(primary, 8)[0]
        primary.query("insert into log values (1)")
        self.wait_rows(standby, 9)
        return first

    @long_test
    @with_stack
    def test_a_primary_keeps_the_wal_that_its_shutdown_removes(self):
        a, b = self.start_site(2)
        first = self.write_after_checkpoint(a, b)
        self.stall(a, b)
        a.query("insert into log values (-1)")
        sender, = a.query("select pid from pg_stat_replication where state = 'streaming'")
        os.kill(int(sender), signal.SIGTERM)
        (a.dir / "pg_hba.conf").write_text("local all all trust\n")
        a.change_settings()
        os.kill(int(sender), signal.SIGCONT)
        a.node.stop(signal.SIGKILL)  # the final position is not stored
        wait_until("the shutdown removes the WAL", lambda: not (a.dir / "pg_wal" / first).exists())
        a.stop_service()
        self.wait_down(a)
        shutil.copy(b.dir / "pg_hba.conf", a.dir)
        a.node.start()
        self.wait_promoted(b, 3)
        remove_wal(b, first)
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.wait_rows(a, 9)
        self.assertIn("rewinding", a.log())
        wait_until("the WAL is given back", lambda: not find_kept_wal(a).exists())

    @long_test
    @with_stack
    def test_a_rewind_reads_the_archive_with_the_configuration_outside_the_data(self):
        archive = make_directory(self.stack)
        a, b = self.start_site(2, settings=(f"archive_mode = on\narchive_command = 'cp %p {archive}/%f'\n"
                                            f"restore_command = 'cp {archive}/%f %p'\n"))
        first = self.write_after_checkpoint(a, b)
        wait_until("all is archived", lambda: not list(a.dir.glob("pg_wal/archive_status/*.ready")))
        self.stall(a, b)
        remove_wal(a, first)
        self.crash(a, b)
        cluster, debian = make_debian_layout(a)
        shutil.chown(cluster / "postgresql.conf", "postgres")
        (a.dir / "postgresql.conf").unlink()
        a.start_service(*self.OPTIONS, program=(*debian, P2POSCTL))
        self.site.wait_settled(b, [a])
        self.wait_rows(a, 9)

    @long_test
    @with_stack
    def test_a_primary_that_returns_too_late_asks_for_a_rebuild(self):
        a, b = self.start_site(2)
        self.write_after_checkpoint(a, b)
        self.stall(a, b)
        self.crash(a, b)
        remove_wal(b, write_segments(b, 8)[0])
        a.start_service(*self.OPTIONS)
        self.follow_advice(a, b, "wal_missing")
        self.wait_rows(a, 17)


class Backups(ReturnCase):
    @long_test
    @with_stack
    def test_a_backup_streams_its_wal_if_the_archive_hangs(self):
        archive = make_directory(self.stack)
        a, b = self.start_site(2, settings=f"archive_mode = on\narchive_command = 'cp %p {archive}/%f'\n")
        shut_down(b)
        b.clone(a)
        for segment in (b.dir / "pg_wal").glob("?" * 24):  # as after pg_basebackup -X none
            segment.unlink()
        (b.dir / "postgresql.conf").write_text(
            f"{b.settings}restore_command = 'case %f in *.history) cp {archive}/%f %p;; *) sleep 600;; esac'\n")
        a.query("insert into log values (1)")
        b.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_rows(b, 1)
        self.assertIn("may wait for the archive", b.log())


class Outsiders(ReturnCase):
    @long_test
    @with_stack
    def test_a_standby_with_wal_beyond_a_clean_shutdown_asks_for_a_rebuild(self):
        a, b, c = self.start_site(3)
        for copy in c, b, a:
            copy.stop_service(signal.SIGTERM)
        b.stop_postgres()
        (a.dir / "standby.signal").unlink()
        a.start_postgres()
        a.query("insert into log select generate_series(1, 20)")
        self.wait_rows(c, 20)
        a.stop_postgres()
        b.start_service(*self.OPTIONS)
        self.wait_promoted(b, 3)
        c.start_service(*self.OPTIONS)
        self.follow_advice(c, b, "needs_rebuild")
        self.assertNotIn("rewinding", c.log())
        self.assertEqual(c.query("table log"), [])


class Rollbacks(ReturnCase):
    """After a crash, the primary is rolled back and opened by hand, while a standby runs without its supervisor."""
    OPTIONS = (*ReturnCase.OPTIONS, "--synchronous=0")  # a primary that has committed alone is not replaced

    def take_snapshot(self, primary: Copy) -> None:
        pids = list(list_processes_in(primary.dir))
        send_signal(pids, signal.SIGSTOP)
        run(["cp", "-a", primary.dir, primary.base / "snapshot"])
        send_signal(pids, signal.SIGCONT)

    def open_snapshot(self, primary: Copy) -> None:
        kill_primary(primary)
        self.wait_down(primary)
        primary.roll_back(primary.base / "snapshot")
        (primary.dir / "postmaster.pid").unlink()
        primary.start_postgres()
        self.assertEqual(primary.query("select pg_is_in_recovery()"), ["t"])
        primary.query("select pg_promote()")
        primary.query("insert into log select -generate_series(1, 2000)")

    def fail_over(self, opened: Copy, successor: Copy) -> None:
        opened.stop_postgres()
        successor.start_service(*self.OPTIONS)
        self.wait_promoted(successor, 3)
        successor.query("insert into log values (2)")

    @with_stack
    def test_a_standby_that_is_ahead_of_the_snapshot_keeps_its_history(self):
        a, b, c = self.start_site(3)
        self.take_snapshot(a)
        a.query("insert into log values (1)")
        for copy in b, c:
            self.wait_rows(copy, 1)
            shut_down(copy)
        c.start_postgres()
        self.open_snapshot(a)
        wait_until("the standby has connected", (c.dir / "pg_wal/00000003.history").exists)
        self.fail_over(a, b)
        c.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [c])
        wait_rows(c, "table log", "1", "2")

    @long_test
    @with_stack
    def test_a_standby_that_has_followed_the_snapshot_asks_for_a_rebuild(self):
        a, b, c = self.start_site(3)
        shut_down(c)
        self.take_snapshot(a)
        a.query("insert into log values (1)")
        self.wait_rows(b, 1)
        shut_down(b)
        self.open_snapshot(a)
        c.start_postgres()
        self.wait_rows(c, 2000)
        self.fail_over(a, b)
        c.start_service(*self.OPTIONS)
        self.follow_advice(c, b, "needs_rebuild")
        self.assertNotIn("rewinding", c.log())
        wait_rows(c, "table log", "1", "2")


class Savepoints(ReturnCase):
    @long_test
    @with_stack
    def test_a_standby_that_cannot_open_acknowledges_commits_when_the_other_fails(self):
        a, b, c = self.start_site(3, "--synchronous")
        with a.connect() as batch:
            batch.query(SAVEPOINTS)
            a.query("checkpoint; insert into log values (1)")
            self.wait_rows(b, 1)
            shut_down(b)
            wait_until("it is not synchronous", lambda: self.site.read_record(a)["standbys"] == [c.name], pause=0.2)
            b.start_service(*self.OPTIONS, "--synchronous")
            self.site.wait_state(b, "not_ready", "64 savepoints")
            shut_down(c)
            a.query("insert into log values (2)")
        a.query("checkpoint")
        self.wait_rows(b, 2)

    @long_test
    @with_stack
    def test_a_former_primary_that_cannot_open_is_rewound(self):
        a, b = self.start_site(2)
        with a.connect() as batch:
            batch.query(SAVEPOINTS)
            a.query("checkpoint; insert into log values (1)")
            self.wait_rows(b, 1)
            self.stall(a, b)
            self.crash(a, b)
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.assertIn("starting: rewinding", a.log())
        self.assertEqual(a.query("table log"), ["1"])


class Stalls(ReturnCase):
    @long_test
    @with_stack
    def test_a_refused_replication_connection_is_reported_as_such(self):
        a, b = self.make_site(2)
        rules = (a.dir / "pg_hba.conf").read_text()
        (a.dir / "pg_hba.conf").write_text(f"host replication all all reject\n{rules}")
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "pg_hba.conf rejects replication")
        (a.dir / "pg_hba.conf").write_text(rules)
        a.change_settings()
        self.site.wait_settled(a, [b])
        self.assertNotIn("another history", b.log())

    @long_test
    @with_stack
    def test_a_standby_that_cannot_pass_damaged_wal_asks_for_a_rebuild(self):
        a, b = self.start_site(2)
        shut_down(b)
        damaged = a.dir / "pg_wal" / write_segments(a, 4)[2]
        a.query("checkpoint")
        damaged.write_bytes(bytes(damaged.stat().st_size))
        b.start_service(*self.OPTIONS)
        self.follow_advice(b, a, "needs_rebuild")
        self.wait_rows(b, 4)
