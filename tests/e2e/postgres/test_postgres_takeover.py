# SPDX-License-Identifier: Apache-2.0
"""What a DBA's work leaves behind must neither prevent a takeover nor make it unsafe."""
import concurrent.futures
import os
import pathlib
import shutil
import signal

from lib.postgres_case import SHORT_TERM, PostgresCase, with_stack
from lib.postgres_site import Copy, make_directory, wait_unused
from p2pos import P2POSCTL, Failed, long_test, run, timed, wait_until


def append_settings(path: pathlib.Path, *lines: str) -> None:
    with open(path, "a") as file:
        file.write("".join(f"{line}\n" for line in lines))


def take_backup(copy: Copy, *options: str) -> pathlib.Path:
    path = copy.base / "backup"
    copy.run_program("pg_basebackup", "-N", "-c", "fast", "-h", copy.node.host, "-p", copy.port, "-U", "repl", "-D", path,
                     *options)
    return path


class TakeoverCase(PostgresCase):
    def start_with_archive(self, settings: str = "", *options: str) -> list[Copy]:
        self.archive = archive = make_directory(self.stack)
        return self.start_site(2, *options, settings=(
            f"archive_mode = on\narchive_command = 'cp %p {archive}/.%f && mv {archive}/.%f {archive}/%f'\n"
            f"restore_command = 'while test -e {archive}/hangs; do sleep 1; done; cp {archive}/%f %p'\n{settings}"))

    def hand_over(self, primary: Copy, successor: Copy) -> None:
        """Unlike after a move, the former holder cannot take the lease again if the successor stalls."""
        primary.stop_service(signal.SIGTERM)
        self.site.wait_state(successor, "running")


class Restores(TakeoverCase):
    @with_stack
    def test_a_standby_of_the_abandoned_history_acknowledges_nothing(self):
        a, b = self.start_site(2, "--synchronous")
        backup = take_backup(a)
        a.query("insert into log select generate_series(1, 5000)")
        for copy in (b, a):
            copy.stop_service(signal.SIGTERM)
        a.node.ctl("lease", "run", "db", "--", P2POSCTL, "--socket", a.node.socket, "lease", "value", "db", "--delete")
        shutil.rmtree(a.dir)
        backup.rename(a.dir)
        (a.dir / "standby.signal").unlink()
        a.start_postgres()
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, "--synchronous")
        self.wait_promoted(a, 3)
        self.site.wait_state(b, "not_ready", "another history than the primary; replace it")
        a.query("insert into log values (-1)")  # the service is new again, so it commits alone until it has a standby
        record = self.site.read_record(a)
        self.assertEqual((record["standbys"], record.get("new")), ([a.name], True))
        self.assertEqual(b.query("select count(*) from log"), ["5000"])
        b.node.ctl("service", "postgres", "rebuild", b.dir, "--yes")
        self.wait_rows(b, 1)

    @with_stack
    def test_old_recovery_targets_have_no_effect(self):
        a, b = self.make_site(2)
        append_settings(a.dir / "postgresql.auto.conf", "recovery_target = 'immediate'", "recovery_target_action = promote")
        for copy in (a, b):
            copy.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.assertNotIn("recovery_target", (a.dir / "postgresql.auto.conf").read_text())
        append_settings(a.dir / "postgresql.conf", "recovery_target_time = '2020-02-02 12:00:00+00'",
                        "recovery_target_action = promote", "recovery_target_timeline = current")
        self.hand_over(a, b)
        b.query("insert into log values (1)")
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.wait_rows(a, 1)
        self.assertEqual(a.query("select pg_is_in_recovery()"), ["t"])


@long_test
class Archives(TakeoverCase):
    def archive_wal(self, primary: Copy) -> None:
        name, = primary.query("select pg_walfile_name(pg_switch_wal())")
        wait_until("the WAL is archived", (self.archive / name).exists)

    def fail_over(self, primary: Copy, successor: Copy) -> None:
        """Ends the timeline without a clean shutdown, so that a copy on it may be rewound."""
        self.wait_rows(successor, len(primary.query("table log")))
        primary.stop_service(signal.SIGKILL)
        self.site.wait_state(successor, "running")

    def diverge(self, former_primary: Copy) -> None:
        """Leaves WAL that no standby has, as after a crash. The seal stays whole, so the copy may be rewound."""
        hidden = (former_primary.dir / "standby.signal").rename(former_primary.base / "hidden")
        former_primary.start_postgres()
        former_primary.query("set synchronous_commit = local; insert into log values (-1)")
        former_primary.stop_postgres()
        hidden.rename(former_primary.dir / "standby.signal")

    def remove_wal(self, primary: Copy) -> None:
        """Inserts six rows, of which the first are then only in the archive."""
        names = [primary.query("insert into log values (1); select pg_walfile_name(pg_switch_wal())")[0] for _ in range(6)]
        wait_until("the primary has removed the WAL",
                   lambda: not primary.query("checkpoint") and not (primary.dir / "pg_wal" / names[1]).exists(), pause=0.2)

    def archive_drill(self, timeline: int, parent: int, position: str) -> None:
        """What a restored backup archives when it is promoted."""
        history = self.archive / f"{parent:08X}.history"
        wait_until("the timeline is archived", history.exists)
        (self.archive / f"{timeline:08X}.history").write_text(f"{history.read_text()}{parent}\t{position}\tdrill\n")

    @with_stack
    def test_a_takeover_skips_the_timeline_of_a_drill_and_does_not_wait_for_the_archive(self):
        a, b = self.start_with_archive()
        self.archive_drill(3, 2, *a.query("select pg_current_wal_lsn()"))
        a.query("insert into log values (1)")
        self.fail_over(a, b)
        self.assertEqual(self.site.read_record(b)["timeline"], 4)
        self.diverge(a)
        self.assertIn("hangs", b.query("select setting from pg_file_settings where name = 'restore_command'")[-1])
        (self.archive / "hangs").touch()
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.assertIn("rewinding", a.log())
        self.hand_over(b, a)
        self.assertEqual(a.query("table log"), ["1"])
        self.assertIn("restore_command timed out after 3 s", a.log())

    @with_stack
    def test_a_standby_reads_missing_wal_from_the_archive_on_the_recorded_timeline(self):
        a, b = self.start_with_archive("wal_keep_size = 1MB\nmax_slot_wal_keep_size = 1MB\n")
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        self.archive_drill(3, 2, *a.query("select pg_current_wal_lsn()"))
        self.remove_wal(a)
        b.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_rows(b, 6)
        self.assertIn("from the archive", b.log())
        self.assertEqual(b.query("show recovery_target_timeline"), ["latest"])

        a.query("alter system set wal_keep_size = '64MB'")  # for pg_rewind
        self.fail_over(a, b)
        self.diverge(a)
        self.remove_wal(b)
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.wait_rows(a, 12)

    @with_stack
    def test_adopt_does_not_replay_beyond_what_the_operator_has_seen(self):
        a, b = self.start_with_archive()
        backup = take_backup(a)
        for sql in ("insert into log values (1)", "select pg_create_restore_point('good')", "delete from log"):
            a.query(sql)
        self.archive_wal(a)
        b.query("select pg_wal_replay_pause()")
        self.assertIn("is paused", b.node.ctl("service", "postgres", "adopt", b.dir, "--yes", check=False).err)
        a.node.ctl("service", "pause", "db")
        a.stop_postgres()
        self.site.wait_state(a, "failing")
        shutil.rmtree(a.dir)
        append_settings(backup / "postgresql.auto.conf", "recovery_target_name = 'good'")
        backup.rename(a.dir)
        a.start_postgres()
        wait_until("it has reached the target", lambda: a.query("select pg_is_wal_replay_paused()") == ["t"])
        adopt = ("service", "postgres", "adopt", a.dir, "--yes")
        self.assertIn("promote it at that target", a.node.ctl(*adopt, check=False).err)
        a.write_files({"recovery.signal": ""})  # a promotion leaves it behind if there was standby.signal too
        a.query("select pg_promote()")
        a.node.ctl(*adopt)
        self.assertNotIn("not the service's", (a.dir / "pg_wal/00000003.history").read_text())
        self.assertEqual(a.query("table log"), ["1"])

    @with_stack
    def test_an_archiver_that_hangs_does_not_hold_up_the_adoption(self):
        a, = self.start_site(1, settings="archive_mode = on\narchive_command = 'sleep 600'\n")
        self.assertEqual(a.query("insert into log values (1) returning x"), ["1"])

    @long_test
    @with_stack
    def test_a_restored_standby_reads_the_archive_again_after_an_interruption(self):
        a, b = self.start_with_archive("wal_keep_size = 1MB\nmax_slot_wal_keep_size = 1MB\n")
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        shutil.rmtree(b.dir)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            backup = pool.submit(take_backup, a, "-X", "none", "-r", "4M")
            wait_until("the backup has begun", (a.base / "backup/backup_label").exists)
            self.archive_wal(a)
            second, = a.query("insert into log values (1); select pg_walfile_name(pg_current_wal_insert_lsn())")
            backup.result().rename(b.dir)
        (b.dir / "postgresql.conf").write_text(b.settings)
        self.remove_wal(a)
        hidden = (self.archive / second).rename(self.archive / "hidden")
        b.start_service(*self.OPTIONS)
        wait_until("the recovery has begun", (b.dir / "backup_label.old").exists)
        b.run_program("pg_ctl", "stop", "-sW", "-m", "immediate", "-D", b.dir)
        hidden.rename(self.archive / second)
        self.wait_rows(b, 7)


class Replay(TakeoverCase):
    @with_stack
    def test_a_report_on_the_winner_is_ended_and_an_idle_session_is_not(self):
        a, b = self.start_site(2, settings="max_standby_streaming_delay = -1\ndefault_transaction_isolation = serializable\n")
        with b.connect() as report, b.connect() as idle:
            report.query("begin isolation level repeatable read; table log")
            a.query("truncate log; insert into log values (1)")
            self.hand_over(a, b)
            self.assertRaises(Failed, report.query, "select 1")
            self.assertEqual(idle.query("table log"), ["1"])

    @with_stack
    def test_a_primary_with_fallback_commits_without_a_hung_standby(self):
        a, b = self.start_site(2, "--synchronous", "--async-fallback")
        receiver = int(*b.query("select pid from pg_stat_wal_receiver"))
        os.kill(receiver, signal.SIGSTOP)
        a.query("insert into log values (1)")
        self.assertEqual(self.site.read_record(a)["standbys"], [a.name])
        os.kill(receiver, signal.SIGCONT)
        wait_until("it is synchronous again", lambda: self.site.read_record(a)["standbys"] == [b.name], pause=0.2)


@timed
class Failures(TakeoverCase):
    OPTIONS = SHORT_TERM

    def move_to_own_disk(self, copy: Copy) -> pathlib.Path:
        """The data, the WAL and the files of the service."""
        disk = copy.base / "disk"
        disk.mkdir()
        run(["mount", "-t", "tmpfs", "-o", f"size=80m,mode=755,uid={copy.dir.stat().st_uid}", "none", disk])
        self.stack.callback(run, ["umount", "-l", disk])
        self.stack.callback(wait_unused, disk)
        self.stack.callback(copy.stop_service)
        copy.stop_postgres()
        run(["mv", copy.dir, disk / "data"])
        copy.dir = disk / "data"
        copy.start_postgres()
        return disk

    @with_stack
    def test_a_standby_with_a_full_disk_and_paused_replay_answers_but_is_no_target(self):
        a, b, c = self.make_site()
        disk = self.move_to_own_disk(c)
        for copy in (a, b, c):
            copy.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        c.query("select pg_wal_replay_pause()")
        a.query("insert into log values (1)")
        run(["cp", "/dev/zero", disk / "dump"], check=False)
        # The driver takes a block of that space for the addresses that it has found.
        wait_until("it drops the duplicate of a segment", lambda: shutil.disk_usage(disk).free >= 1_000_000, pause=0.1)
        run(["cp", "/dev/zero", disk / "dump"], check=False)
        self.site.wait_state(c, "not_ready", "too little free space")
        wait_until("the standby has the problem", lambda: "disk_low" in self.list_problems(c), pause=0.1)
        self.assertIn("too little free space", c.node.ctl("service", "move", "db", c.node.peer_id, check=False).err)
        self.assertCountEqual(self.site.read_record(b)["standbys"], [b.name, c.name])
        a.stop_service()
        self.wait_promoted(b, 3)
        (disk / "dump").unlink()
        b.query("insert into log values (2)")  # c must resume its replay to acknowledge this
        c.run_program("pg_ctl", "stop", "-sW", "-m", "immediate", "-D", c.dir)  # its recovery does not need that segment
        wait_until("the standby is started again", lambda: "starting the standby" in c.log(), pause=0.1)
        self.site.wait_settled(b, [c], is_synchronous=True)

        self.hand_over(b, c)
        self.assertEqual(c.query("table log"), ["1", "2"])
        wait_until("the problem has ended", lambda: "disk_low" not in self.list_problems(c), pause=0.1)
        run(["fallocate", "-l", shutil.disk_usage(disk).free - (6 << 20), disk / "other"])
        wait_until("the primary has it", lambda: "disk_low" in self.list_problems(c), pause=0.1)
        run(["fallocate", "-l", shutil.disk_usage(disk).free - (3 << 19), disk / "dump"])  # leaves 1.5 segments
        self.site.wait_state(c, "running", "is nearly full")
        self.assertNotEqual(self.site.read_view(c)["level"], "ok")

    @with_stack
    def test_a_promotion_that_fails_does_not_lock_out_the_former_primary(self):
        a, b = self.start_with_archive("", "--synchronous")
        a.query("insert into log values (1)")
        last = int(a.query("select pg_walfile_name(pg_current_wal_insert_lsn())")[0], 16)
        b.write_files({f"pg_wal/{last + 1:024X}": "\0" * (1 << 20)})  # for the shutdown checkpoint
        (b.dir / "pg_wal").chmod(0o500)
        self.assertNotEqual(a.node.ctl("service", "move", "db", b.node.peer_id, check=False).code, 0)
        self.assertIn("storing timeline 3", b.log())
        self.site.wait_state(a, "running")
        (b.dir / "pg_wal").chmod(0o700)
        a.query("insert into log values (2)")
        self.wait_rows(b, 2)
        self.assertIn("promotion", self.site.read_candidate(b)["failed_start"]["reason"])
        names = [f"{timeline:08X}.history" for timeline in range(2, self.site.read_record(a)["timeline"] + 1)]
        wait_until("a restore would find the new timeline", lambda: all((self.archive / name).exists() for name in names))

    @with_stack
    def test_the_primary_ends_with_its_driver_and_despite_a_frozen_one(self):
        a, b = self.start_site(2)
        standby = b.find_postmaster()
        for copy in (b, a):
            os.kill(copy.find_driver(), signal.SIGKILL)
            wait_until("it is noticed", lambda copy=copy: "its driver has died" in copy.log())
            if copy is b:
                self.site.wait_settled(a, [b])
        self.wait_promoted(b, 3)
        self.assertEqual(b.find_postmaster(), standby)
        self.stack.callback(b.node.kill)
        self.stack.callback(b.stop_service)
        for pid in (b.find_driver(), b.supervisor.pid, standby):
            os.kill(pid, signal.SIGSTOP)
        b.node.freeze()
        self.wait_down(b)

    @with_stack
    def test_a_former_primary_that_ends_inside_a_record_at_the_fork_rejoins(self):
        options = ("--synchronous=0", "--max-lag", "1GiB")
        a, b = self.start_site(2, *options)
        write = "select pg_walfile_name(pg_logical_emit_message(true, '', repeat('x', {})))"
        sender, = a.query("select pid from pg_stat_replication where state = 'streaming'")
        with a.connect() as session:
            session.query(write.format(1) + "; insert into log values (1)")  # its first run also logs hint bits
            self.wait_rows(b, 1)
            os.kill(int(sender), signal.SIGSTOP)
            last, = session.query(write.format(3000000))
        a.stop_service()
        self.wait_promoted(b, 3)
        (a.dir / "pg_wal" / last).unlink()
        b.query("insert into log values (2)")
        a.start_service(*self.OPTIONS, *options)
        self.wait_rows(a, 2)
