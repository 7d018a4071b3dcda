# SPDX-License-Identifier: Apache-2.0
"""docs/guides/postgresql-copies.md with real PostgreSQL servers: status, `service postgres rebuild`, and slots."""
import fcntl
import pathlib
import re
import shutil
import signal
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.postgres_case import DURABLE, LONG_TERM, SHORT_TERM, SMALL, make_debian_layout, rebuild, wait_rows, with_stack
from lib.postgres_site import AS_POSTGRES, BIN, PASSWORD, Copy, PostgresSite, wait_unused
from p2pos import P2POSCTL, PATIENCE, Answer, Cluster, Failed, long_test, run, timed, wait_until

REBUILD_THERE = "on that server: p2posctl service postgres rebuild DATADIR"
# A slot keeps 16 MB.
LITTLE_WAL = "wal_keep_size = 2MB\nmin_wal_size = 2MB\nmax_wal_size = 4MB\n"
CONNINFO = "primary_conninfo = 'user=repl password=''it\\\\''s secret'''\n"


def verify(copy: Copy) -> Answer:
    return copy.node.ctl("service", "postgres", "verify", copy.dir, check=False)


def apply_fixes(answer: Answer) -> None:
    for command in re.findall(r"(?:fix|run): (?:.*: )?(.*)", answer.err):
        run(["sh", "-c", command])
    mark_followed(answer.err)


def name_source(primary: Copy) -> tuple[object, ...]:
    return "--yes", "--from", primary.node.host, "--port", primary.port


def write_wal(primary: Copy, megabytes: int) -> None:
    primary.query("set synchronous_commit = local; select pg_logical_emit_message(true, 'x', repeat('x', 1000000)) "
                  f"from generate_series(1, {megabytes})")


def list_leftovers(copy: Copy) -> list[str]:
    return [p.name for p in pathlib.Path(f"{copy.dir}.p2pos").iterdir() if p.is_dir() or p.name == "rebuilding"]


@needs("netns", "mounts", "users")
@unittest.skipUnless(BIN, "needs PostgreSQL")
class Copies(unittest.TestCase):
    def make_site(self, settings: str = "") -> list[Copy]:
        self.site = PostgresSite(self.stack, self.stack.enter_context(Cluster(2)).form(), SMALL + settings)
        return self.site.copies

    def start_services(self, *options: str, term: tuple[str, ...] = LONG_TERM) -> None:
        a, b = self.site.copies
        for copy in a, b:
            copy.start_service(*term, *options)
        self.site.wait_settled(a, [b], "--synchronous" in options)

    def wait_status(self, copy: Copy, *problems: str, **fields: Any) -> None:
        """Until every node shows it."""
        def is_shown() -> bool:
            for observer in self.site.copies:
                status, = (x["postgres"] for x in self.site.read_view(observer)["candidates"]
                           if x["peer_id"] == copy.node.peer_id)
                if not status or status | fields != status or tuple(p["code"] for p in status["problems"]) != problems:
                    raise Failed(str(status))
            return True
        wait_until(f"{copy.node.name} has {problems} and {fields}", is_shown, pause=0.3)

    def assert_refused(self, answer: Answer, text: str) -> None:
        self.assertNotEqual(answer.code, 0)
        self.assertIn(text, answer.err)

    def assert_rebuilt(self, answer: Answer) -> None:
        a, b = self.site.copies
        self.assertEqual(answer.code, 0, answer.err)
        a.query("set synchronous_commit = local; insert into log select count(*) from log")
        wait_rows(b, "table log", *a.query("table log"))

    def mount_disk(self, path: pathlib.Path) -> None:
        """An empty file system of root. It hides what the directory had."""
        path.mkdir(exist_ok=True)
        run(["mount", "-t", "tmpfs", "-o", "mode=755", "none", path])
        self.stack.callback(run, ["umount", "-l", path])
        self.stack.callback(wait_unused, self.site.base)
        for copy in self.site.copies:
            self.stack.callback(copy.stop_service)
        (path / "lost+found").mkdir(0o700)

    @runs("%.100s; replace it: p2posctl service postgres rebuild %s")
    @with_stack
    def test_a_standby_outlasts_its_slot_and_is_rebuilt(self):
        a, b = self.make_site(DURABLE + LITTLE_WAL)
        self.start_services("--synchronous")
        self.wait_status(a, role="primary", timeline=2, synchronous=True)
        self.wait_status(b, role="standby", timeline=2, synchronous=True, lag_bytes=0)
        self.assertRegex(a.node.ctl("service", "show", "db").out, r"standby\s+2\s+\d+\s+yes")
        self.assert_refused(rebuild(a, "--yes"), "is the primary")
        a.query("insert into log values (1)")
        position, = a.query("select pg_current_wal_flush_lsn()")
        wait_rows(a, f"select slot_name from pg_replication_slots where restart_lsn >= '{position}'", b.name)

        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        segment = a.dir / "pg_wal" / a.query("select pg_walfile_name(pg_current_wal_flush_lsn())")[0]
        write_wal(a, 8)
        a.query("checkpoint")
        self.assertTrue(segment.exists())
        self.wait_status(a, "commits_blocked")
        self.assertEqual(self.site.read_view(b)["level"], "critical")
        self.assertEqual(b.node.rpc("node.status")["verdict"]["text"], "service db cannot commit")
        self.assertIn('p2pos_postgres_commits_blocked{service="db"} 1', a.node.ctl("metrics").out)
        write_wal(a, 12)
        wait_until("the slot gives up", lambda: a.query("checkpoint") or not segment.exists(), pause=0.5)

        b.start_service(*LONG_TERM, "--synchronous")
        self.wait_status(b, "wal_missing")
        self.site.wait_state(b, "not_ready", "rebuild")
        a.write_files({"conf.d/only-a.conf": "a"})
        b.write_files({"conf.d/memory.conf": "b"})
        Console(b.node).follow(self.site.read_candidate(b)["reason"])
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.wait_status(a)
        self.assertEqual((b.query("table log"), list_leftovers(b)), (["1"], []))
        self.assertEqual(b.read_files("conf.d"), {"conf.d/memory.conf": "b"})

    @with_stack
    def test_a_new_server_becomes_a_standby_and_a_failure_keeps_its_data(self):
        a, b = self.make_site()
        source, wal = ("--from", a.node.host, "--port", a.port), b.base / "wal"
        self.assert_refused(rebuild(a, "--yes", *source), "runs as a primary")
        self.assert_refused(rebuild(a, "--yes", "--from", b.node.host, "--port", b.port), "is a standby")
        b.stop_postgres()
        shutil.rmtree(b.dir)
        wait_rows(a, "select pid from pg_stat_replication")
        self.assert_refused(rebuild(a, "--yes", *source), "runs as a primary")
        b.run_program("initdb", "-D", b.dir, "-N", "--no-locale", "--waldir", wal)
        b.settings += f"primary_conninfo = 'user=repl passfile={b.base}/pgpass'\n"
        run([*AS_POSTGRES, "install", "-m", "600", "/dev/null", b.base / "pgpass"])
        (b.base / "pgpass").write_text(f"*:*:*:repl:{PASSWORD}\n")
        b.start_postgres()
        b.query("create table own as select 7")
        self.assert_refused(rebuild(b, "--yes"), "name it with --from")
        self.assert_refused(rebuild(b, "--port", "65536"), "--port must be")
        self.assert_refused(rebuild(b, *source), "confirm with --yes")
        with (sparse := a.dir / "base/1/99999").open("w") as file:
            file.truncate(shutil.disk_usage(b.dir).total)
        self.assert_refused(rebuild(b, *source), "not enough disk space")
        sparse.unlink()

        (b.dir / "postgresql.conf").write_text(b.settings + "shared_preload_libraries = missing\n")
        self.assert_refused(rebuild(b, "--yes", *source), "the old data is in place, and its server is stopped")
        b.start_postgres()
        self.assertEqual((b.query("table own"), list_leftovers(b)), (["7"], []))

        answer = rebuild(b, "--yes", *source, "--field", "old_data")
        self.assertEqual(answer.code, 0, answer.err)
        a.query("select pg_switch_wal(); insert into log values (1)")
        wait_rows(b, "table log", "1")
        self.assertEqual(((b.dir / "pg_wal").readlink(), wal.is_symlink()), (wal, False))
        b.stop_postgres()
        b.dir = pathlib.Path(answer.out.strip())
        b.start_postgres()
        self.assertEqual(b.query("table own"), ["7"])

    @runs("chown -R %s %s && chmod -R u+rwX,go= %s")
    @with_stack
    def test_a_rewind_succeeds_once_verify_passes(self):
        a, b = self.make_site("recovery_target_timeline = current\n")
        a.query("create unlogged table cache as select 1")
        answer = verify(a)
        self.assertEqual((answer.code, "unlogged" in answer.err), (0, True), answer.err)
        a.query(re.findall("ALTER TABLE.*", answer.err)[0].replace("NAME", "cache"))
        a.query("checkpoint")
        self.assertNotIn("unlogged", verify(a).err)
        b.stop_postgres()
        (b.dir / "pg_wal").symlink_to((b.dir / "pg_wal").rename(b.base / "wal"))
        for copy in a, b:
            copy.write_files({"server.key": copy.name, "root.key": copy.name})
            run(["sh", "-ec", f"""cd {copy.dir}; mkdir -m 700 lost+found pg_wal/lost+found; mkdir -m 755 tls
                 touch tls/ca.pem "root's notes"; ln -s server.key link.key
                 chmod 400 server.key; chown root root.key; chmod 640 root.key"""])
            answer = verify(copy)
            self.assert_refused(answer, "does not meet 5 prerequisites")
            self.assertIn("server.key is read-only", answer.err)
            apply_fixes(answer)
            self.assertEqual(verify(copy).code, 0)
            (copy.dir / "later").write_text(copy.name)
        self.start_services()

        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        a.query("insert into log values (1)")
        a.stop_service(signal.SIGTERM)
        a.stop_postgres()
        b.node.ctl("service", "postgres", "force", b.dir, "--yes")
        b.start_service(*LONG_TERM)
        self.site.wait_state(b, "running")
        inode = a.dir.stat().st_ino
        run([*AS_POSTGRES, "touch", lock := f"{a.dir}.p2pos/rebuild"])
        with open(lock) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            a.start_service(*LONG_TERM)
            wait_until("the rewind yields to a rebuild", lambda: "is being rebuilt" in a.log())
        self.site.wait_settled(b, [a])
        self.assertEqual((a.query("table log"), a.dir.stat().st_ino), ([], inode))
        self.assertEqual([(p.read_text(), p.stat().st_mode & 0o777) for p in sorted(a.dir.glob("*.key"))],
                         [(a.name, 0o600), (a.name, 0o400)])

    @long_test
    @with_stack
    def test_a_copy_is_rebuilt_on_new_disks(self):
        a, b = self.make_site()
        self.start_services("--synchronous")
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        self.mount_disk(b.dir)
        (b.dir / "notes").touch()
        self.assert_refused(rebuild(b, "--yes"), "a user other than root")
        (b.dir / "notes").unlink()
        self.assert_refused(rebuild(b, "--yes"), "copy postgresql.conf into it")
        (b.dir / "notes").write_text(b.settings)
        self.assert_refused(rebuild(b, "--yes"), "is not empty")
        (b.dir / "notes").rename(b.dir / "postgresql.conf")
        self.assert_refused(rebuild(b, "--yes"), "set primary_conninfo")
        (b.dir / "postgresql.conf").write_text(b.settings + CONNINFO)
        self.mount_disk(wal := b.base / "wal")
        (b.dir / "pg_wal").symlink_to(wal)
        self.assert_refused(answer := rebuild(b, "--yes"), "has the wrong owner")
        apply_fixes(answer)
        self.assert_rebuilt(rebuild(b, "--yes"))
        b.start_service(*LONG_TERM, "--synchronous")
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.assert_rebuilt(rebuild(b, "--yes"))
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.assertEqual((verify(b).code, list(b.base.glob("*/p2pos-rebuild")), list_leftovers(b)), (0, [], []))
        self.assertEqual((b.dir / "pg_wal").readlink(), wal)

    @with_stack
    def test_debians_configuration_is_enough_for_an_empty_directory(self):
        a, b = self.make_site()
        b.stop_postgres()
        b.settings += CONNINFO
        cluster, debian = make_debian_layout(b)
        run(["chown", "-R", "postgres:", cluster])
        shutil.rmtree(b.dir)
        command = [*debian, P2POSCTL, "service", "postgres", "rebuild", b.dir, *name_source(a)]
        self.assert_refused(answer := run(command, check=False), "is missing")
        apply_fixes(answer)
        (b.dir / "pg_wal").symlink_to("../wal")
        self.assert_rebuilt(run(command, check=False))
        self.assertEqual(((b.dir / "pg_wal").resolve(), list_leftovers(b)), (b.base / "wal", []))

    @with_stack
    def test_a_rebuild_follows_the_primary_whatever_a_restore_has_left(self):
        a, b = self.make_site()
        b.query("select pg_promote()")
        b.query("insert into log values (7)")
        b.stop_postgres()
        run(["cp", "-a", b.dir / "pg_wal", archive := b.base / "archive"])
        a.query("alter system set recovery_target = 'immediate'")
        (b.dir / "postgresql.conf").write_text(
            f"{b.settings}restore_command = 'cp {archive}/%f %p'\nrecovery_target_timeline = 2\n"
            "recovery_target_time = '2001-01-01'\nrecovery_target_action = promote\n")
        self.assert_rebuilt(answer := rebuild(b, *name_source(a)))
        self.assertIn("The old data is kept", answer.out)
        self.assertEqual(b.query("select setting from pg_file_settings where name = 'recovery_target_timeline'")[-1], "latest")

    @with_stack
    def test_a_copy_that_is_ahead_of_a_restored_primary_is_kept(self):
        a, b = self.make_site()
        self.start_services()
        a.run_program("pg_basebackup", "-N", "-c", "fast", "-h", a.node.host, "-p", a.port, "-U", "repl",
                      "-D", backup := a.base / "backup")
        a.query("insert into log values (7)")
        wait_rows(b, "table log", "7")
        for copy in b, a:
            copy.stop_service(signal.SIGTERM)
            copy.stop_postgres()
        ctl = (P2POSCTL, "--socket", a.node.socket)
        run([*ctl, "lease", "run", "db", "--", *ctl, "lease", "value", "db", "--delete"])
        shutil.rmtree(a.dir)
        (backup.rename(a.dir) / "standby.signal").unlink()
        a.start_postgres()
        a.start_service(*LONG_TERM)
        self.site.wait_state(a, "running")
        b.start_service(*LONG_TERM)
        self.site.wait_state(b, "not_ready", "rebuild")
        self.assert_rebuilt(answer := rebuild(b, "--yes"))
        self.assertIn("The old data is kept", answer.out)
        self.site.wait_settled(a, [b])

    @long_test
    @unittest.skipUnless(shutil.which("strace"), "needs strace")
    @with_stack
    def test_a_rebuild_of_a_mount_point_can_be_killed_between_two_renames(self):
        a, b = self.make_site()
        b.stop_postgres()
        wal = (b.dir / "pg_wal").rename(b.base / "wal")
        self.mount_disk(b.dir / "pg_wal")
        (b.dir / "pg_wal/lost+found").rmdir()
        run(["cp", "-aT", wal, b.dir / "pg_wal"])

        def list_entries() -> dict[pathlib.Path, int]:
            return {p: p.stat().st_ino for p in (*b.dir.glob("*"), *b.dir.glob("pg_wal/*")) if p.name != "p2pos-rebuild"}

        def kill_at(rename: int, *options: object) -> Answer:
            return run(["strace", "-o", "/dev/null", "-e", f"inject=renameat2:signal=KILL:when={rename}",
                        P2POSCTL, "service", "postgres", "rebuild", b.dir, *options], check=False)

        before = list_entries()
        data = len(list(b.dir.iterdir()))
        for rename in 2, data, data + 2, len(before) + 3, len(before) + data // 2:
            self.assertEqual(kill_at(rename, *name_source(a)).code, -signal.SIGKILL)
            self.assertEqual(((b.dir / "global").exists(), list_leftovers(b)), (False, ["rebuilding"]))
            while (answer := kill_at(2)).code == -signal.SIGKILL:  # each rollback gets one rename further
                self.assertEqual(((b.dir / "global").exists(), list_leftovers(b)), (False, ["rebuilding"]))
            self.assert_refused(answer, "name it with --from")
            self.assertEqual((list_entries(), list_leftovers(b)), (before, []))
        (b.dir / "postgresql.conf").write_text(b.settings + "shared_preload_libraries = missing\n")
        self.assert_refused(rebuild(b, *name_source(a)), "the old data is in place")
        self.assertEqual(list_entries(), before)

        (b.dir / "postgresql.conf").write_text(b.settings)
        self.assert_rebuilt(answer := rebuild(b, *name_source(a), "--field", "old_data"))
        kept = pathlib.Path(answer.out.strip())
        self.assertEqual([p for p in before if not (kept / p.relative_to(b.dir)).exists()], [])
        self.assert_refused(answer := verify(b), "would delete the old data")
        apply_fixes(answer)
        self.assertEqual(verify(b).code, 0)

    @timed
    @with_stack
    def test_a_killed_rebuild_keeps_the_copy_out_until_the_old_data_is_back(self):
        a, b = self.make_site()
        self.start_services("--synchronous", term=SHORT_TERM)
        a.query("insert into log values (1)")
        inode = b.dir.stat().st_ino
        (b.dir / "postgresql.conf").write_text(b.settings + "hot_standby = off\n")  # the new copy never answers
        command = b.start_program([P2POSCTL, "--socket", b.node.socket, "service", "postgres", "rebuild", b.dir, "--yes"],
                                  b.base / "rebuild.log")
        wait_until("the exchange", lambda: b.dir.stat().st_ino != inode)
        wait_rows(a, "select sync_state from pg_stat_replication", "async")
        self.assert_refused(rebuild(b, "--yes"), "another rebuild is running")
        command.kill()
        command.wait(PATIENCE)
        self.wait_status(b, role="rebuilding")
        self.site.wait_state(b, "not_ready", "rebuild")
        a.stop_service()
        wait_until("the lease ends", lambda: not self.site.read_view(b)["holder"], pause=0.3)
        pathlib.Path(f"{b.dir}.p2pos/staging/postgresql.conf").write_text(b.settings)
        (b.dir / "standby.signal").rename(b.dir / "hidden")
        self.assert_refused(rebuild(b, "--yes"), "was promoted during a rebuild")
        (b.dir / "hidden").rename(b.dir / "standby.signal")
        moved = pathlib.Path(f"{b.dir}.p2pos/staging").rename(b.base / "moved")
        self.assert_refused(rebuild(b, "--yes"), "no other server is the primary")
        self.assertEqual(list_leftovers(b), ["rebuilding"])
        moved.rename(f"{b.dir}.p2pos/staging")
        self.assert_refused(rebuild(b, "--yes"), "no other server is the primary")
        self.site.wait_state(b, "running")
        self.assertEqual((b.dir.stat().st_ino, b.query("table log")), (inode, ["1"]))

    @with_stack
    def test_the_backup_is_kept_if_the_primary_is_gone(self):
        a, b = self.make_site()
        (b.dir / "postgresql.conf").write_text(b.settings + "hot_standby = off\n")
        command = b.start_program([P2POSCTL, "service", "postgres", "rebuild", b.dir, "--yes", "--from", a.node.host,
                                   "--port", a.port], b.log_path)
        wait_until("the exchange", lambda: "starting the new copy" in b.log())
        a.stop_postgres()
        command.terminate()
        self.assertEqual((command.wait(PATIENCE), list_leftovers(b)), (1, ["staging"]))
        self.assertIn("the base backup is kept", b.log())

    @long_test
    @runs(REBUILD_THERE)
    @with_stack
    def test_each_problem_of_a_standby_is_named(self):
        a, b = self.make_site(DURABLE)
        self.start_services()
        b.query("select pg_wal_replay_pause()")
        write_wal(a, 1)
        self.wait_status(b, "replay_stopped")
        wait_until("the lag is shown", lambda: self.site.read_candidate(b)["postgres"]["lag_bytes"] > 10**6, pause=0.3)
        b.query("select pg_wal_replay_resume()")
        a.query("alter role repl nologin")
        a.query("select pg_terminate_backend(pid) from pg_stat_replication")
        self.wait_status(b, "not_streaming")
        a.query("alter role repl login")
        b.query("alter system set max_connections = 30")
        b.run_program("pg_ctl", "stop", "-sW", "-D", b.dir)
        self.wait_status(b, "settings_differ")
        self.assertIn("max_connections is 30, not 20", " ".join(a.node.ctl("service", "show", "db").out.split()))
        b.query("select pg_promote(false)")
        self.wait_status(b, "needs_rebuild")
        hint = find_hint(REBUILD_THERE, b.node.ctl("service", "show", "db"))
        answer, = Console(b.node).follow(hint, words={"DATADIR": b.dir})
        self.assertIn("The old data is kept", answer.out, answer.err)
        self.site.wait_settled(a, [b])

    @timed  # the former holder takes the lease again if the target of a move stalls
    @long_test
    @with_stack
    def test_a_move_warns_of_a_logical_slot_and_leaves_none_behind(self):
        a, b = self.make_site(DURABLE + "wal_level = logical\n")
        self.start_services()
        a.query("select pg_create_logical_replication_slot('feed', 'pgoutput')")
        self.wait_status(a, local_slots=True)
        self.assertIn("subscribers will stop", b.node.ctl("service", "move", "db").err)
        wait_rows(a, "select slot_name from pg_replication_slots")
        wait_rows(b, "select slot_name from pg_replication_slots", a.name)
        wait_until("it is logged", lambda: "former primary: feed" in a.log())

    @timed  # the former holder takes the lease again if the target of a move stalls
    @long_test
    @with_stack
    def test_a_failover_slot_survives_two_moves(self):
        if int(run([f"{BIN}/postgres", "-V"]).out.split()[2].split(".")[0]) < 17:
            self.skipTest("needs PostgreSQL 17")
        a, b = self.make_site("wal_level = logical\nsync_replication_slots = on\nhot_standby_feedback = on\n")
        for copy in a, b:
            copy.query(f"alter system set primary_conninfo = $${copy.query('show primary_conninfo')[0]} user=repl "
                       "password='it\\'s secret' dbname=postgres$$")
        self.start_services()
        a.query("select pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)")
        changes = "select data from pg_logical_slot_get_changes('feed', null, null)"
        for row, (old, new) in enumerate([(a, b), (b, a)]):
            wait_rows(old, "show synchronized_standby_slots", new.name)

            def is_copied(old: Copy = old, new: Copy = new) -> bool:
                old.query(f"select pg_log_standby_snapshot(); {changes}")
                return new.query("select slot_name from pg_replication_slots where synced and not temporary") == ["feed"]
            wait_until("the standby has the slot", is_copied, 3 * PATIENCE, 0.5)
            self.site.wait_settled(old, [new])
            old.query(f"insert into log values ({row})")
            self.assertNotIn("subscribers", new.node.ctl("service", "move", "db").err)
            self.site.wait_state(new, "running")  # the old primary is ready only once it has the slot again
            self.assertIn(f"table public.log: INSERT: x[bigint]:{row}", new.query(changes))
