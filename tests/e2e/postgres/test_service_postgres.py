# SPDX-License-Identifier: Apache-2.0
"""`service run --postgres` with real PostgreSQL servers. tests/e2e/fleet-postgres has Debian's layout and systemd."""
import contextlib
import fcntl
import os
import pathlib
import shutil
import signal

from lib.advice import mark_followed, runs
from lib.postgres_case import SHORT_TERM, PostgresCase, make_debian_layout, with_stack
from lib.postgres_site import AS_POSTGRES, BIN, REWIND_GRANT, Writer, count_overlaps, make_directory, make_template
from lib.sites import list_tree, send_signal
from p2pos import (OLDER, P2POSCTL, PATIENCE, Failed, build_fault_library, ctl, long_test, needs_older, run, timed,
                   wait_until)

WITHOUT_CGROUPS = ("unshare", "-m", "sh", "-c", 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"', "-", P2POSCTL)


@timed
class Fencing(PostgresCase):
    """A server without the lease accepts no writes."""

    OPTIONS = SHORT_TERM

    def check_kill_on_time(self, program: tuple[object, ...]) -> None:
        primary, _ = self.promote_in_place(program=program)
        frozen = [primary.supervisor.pid, primary.find_postmaster()]
        with primary.connect() as session:
            self.stack.callback(primary.node.kill)
            self.stack.callback(primary.stop_service)
            send_signal(frozen, signal.SIGSTOP)
            primary.node.freeze()
            self.wait_down(primary)
            self.assertRaises(Failed, session.query, "insert into log values (1)")

    @with_stack
    def test_a_promoted_standby_is_killed_although_everything_is_frozen(self):
        self.check_kill_on_time((P2POSCTL,))

    @with_stack
    def test_a_promoted_standby_is_killed_without_a_cgroup(self):
        self.check_kill_on_time(WITHOUT_CGROUPS)

    @with_stack
    def test_a_promoted_standby_stops_if_all_of_the_service_is_killed(self):
        primary, _ = self.promote_in_place(program=WITHOUT_CGROUPS)
        pids = list_tree(primary.supervisor.pid)
        self.assertNotIn(primary.find_postmaster(), pids)
        send_signal(pids, signal.SIGSTOP)
        send_signal(pids, signal.SIGKILL)
        self.wait_down(primary)

    @with_stack
    def test_a_primary_that_is_killed_while_it_restarts_does_not_start_by_hand(self):
        a, = self.start_site(1)
        with open(a.dir / "postmaster.opts") as held:  # a file lease blocks the next server at its start
            fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            os.kill(a.find_postmaster(), signal.SIGQUIT)
            wait_until("the server starts", lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK)
            a.stop_service()
            self.wait_down(a)
        self.assertFalse((a.dir / "standby.signal").exists())
        self.assertRaises(Failed, a.start_postgres)
        self.assertIn("only p2pos may start this server", (a.base / f"{a.node.name}.log").read_text())
        a.start_service(*self.OPTIONS)
        self.wait_promoted(a, 3)

    @with_stack
    def test_a_service_that_is_added_again_waits_for_the_running_primary(self):
        a, b = self.start_site(2)
        b.stop_service(signal.SIGTERM)
        a.stop_service(signal.SIGTERM)
        (a.dir / "standby.signal").unlink()
        a.start_postgres()
        wait_until("the standby streams", lambda: b.query("select status from pg_stat_wal_receiver") == ["streaming"])
        b.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "restarted outside the service")
        a.query("insert into log values (1)")
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_rows(b, 1)

    @with_stack
    def test_a_stop_just_before_the_promotion_stores_no_timeline(self):
        a, b = self.start_site(2)
        draft = b.dir / "global" / "pgsql_tmp.pgsql_tmp.p2pos-primary.new"  # the last file before the record
        draft.touch()
        shutil.chown(draft, "postgres")
        with open(draft) as held:  # a file lease blocks the writer
            fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            a.stop_service(signal.SIGTERM)
            wait_until("the winner writes", lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK)
            b.supervisor.terminate()
            self.wait_down(b)
        b.supervisor.wait(PATIENCE)
        self.assertEqual(self.site.read_record(a)["timeline"], 2)

    @with_stack
    def test_a_frozen_postmaster_is_replaced_and_a_full_one_is_not(self):
        a, b = self.make_site(2)
        for copy in (a, b):
            copy.start_service()
        self.site.wait_settled(a, [b])
        settled = len(a.log())
        with contextlib.ExitStack() as clients:
            session = clients.enter_context(a.connect())
            with self.assertRaisesRegex(Failed, "too many clients"):
                for _ in range(20):
                    clients.enter_context(a.connect())
            session.query("select pg_sleep(12); insert into log values (1)")
        self.assertNotIn("fail", a.log()[settled:])
        os.kill(a.find_postmaster(), signal.SIGSTOP)
        self.site.wait_settled(b, [a])


class Restarts(PostgresCase):
    @timed  # the former holder takes the lease again if the target of a move stalls
    @with_stack
    def test_the_primary_recovers_and_restarts_on_its_timeline(self):
        b, a = self.promote_in_place()
        self.site.wait_settled(b, [a])
        token, postmaster = self.site.read_view(b)["token"], b.find_postmaster()
        b.node.ctl("service", "pause", "db")  # PostgreSQL alone would recover from this crash too
        with b.connect() as session:
            backend, = session.query("insert into log values (1) returning pg_backend_pid()")
            os.kill(int(backend), signal.SIGKILL)
            self.wait_restarted(b, postmaster)
        b.node.ctl("service", "resume", "db")

        postmaster = b.find_postmaster()
        b.query("create unlogged table cache as select 1")
        b.query("alter system set max_connections = 19")
        os.kill(postmaster, signal.SIGTERM)  # a smart shutdown, which the service's sessions must not block
        self.wait_restarted(b, postmaster)
        self.assertEqual(b.query("show max_connections; table cache"), ["19", "1"])
        postmaster = b.find_postmaster()
        b.node.ctl("service", "restart", "db", "--timeout", "100s")
        self.wait_restarted(b, postmaster)
        b.query("insert into log values (2)")
        self.wait_rows(a, 2)
        self.assertEqual((self.site.read_view(b)["token"], self.site.read_record(b)["timeline"]), (token, 3))

    @timed  # the former holder takes the lease again if the target of a move stalls
    @with_stack
    def test_a_move_survives_lower_settings_and_leaves_no_gap_in_the_archive(self):
        archive = make_directory(self.stack)
        a, b = self.start_site(2, settings=f"archive_mode = on\narchive_command = 'test ! -e {archive}/down && "
                               f"test ! -e {archive}/%f && cp %p {archive}/%f'\n")
        (archive / "down").touch()
        segments = [a.query("insert into log values (1); select pg_walfile_name(pg_switch_wal())")[0] for _ in range(3)]
        for copy in (a, b):
            copy.query("alter system set max_connections = 15")
        self.move(a, b)
        self.site.wait_settled(b, [a])
        (archive / "down").unlink()
        segments += b.query("insert into log values (1); select pg_walfile_name(pg_switch_wal())")
        wait_until("the archive is complete", lambda: all((archive / name).exists() for name in segments))
        wait_until("the old primary has no backlog", lambda: not (a.dir / f"pg_wal/archive_status/{segments[0]}.ready").exists())

    @with_stack
    def test_only_a_real_candidate_is_synchronous(self):
        a, b, c = self.make_site()
        c.run_program("pg_ctl", "stop", "-s", "-D", c.dir)
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(a, [b], is_synchronous=True)
        b.query("alter system set work_mem = '5MB'")  # this copies the name into postgresql.auto.conf
        wait_until("the name is gone", lambda: b.name not in (b.dir / "postgresql.auto.conf").read_text())
        shutil.rmtree(c.dir)
        c.run_program("pg_basebackup", "-N", "-c", "fast", "-h", b.node.host, "-p", b.port, "-U", "repl", "-D", c.dir)
        c.start_postgres()
        others = "select application_name from pg_stat_replication where state = 'streaming' and sync_state = 'async'"
        wait_until("the restored backup streams", lambda: a.query(others) == ["p2pos-backup"], pause=0.1)

        # A snapshot of the standby's disk, started on a machine with another /run.
        c.run_program("pg_ctl", "stop", "-s", "-D", c.dir)
        wait_until("the backup has disconnected", lambda: not a.query(others), pause=0.1)
        shutil.rmtree(c.dir)
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        run(["cp", "-a", b.dir, c.dir])
        (c.dir / "postgresql.conf").write_text(c.settings)
        run(["unshare", "-m", "sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "-", *AS_POSTGRES, f"{BIN}/pg_ctl",
             "start", "-s", "-D", c.dir, "-l", c.base / "snapshot.log"], netns=c.node.netns)
        self.assertIn("application_name=p2pos-backup", c.query("show primary_conninfo")[0])
        c.run_program("pg_ctl", "stop", "-s", "-D", c.dir)
        b.remove_runtime_files()
        b.copy_files()  # the standby itself is restored, and is ready again once it has caught up
        b.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_state(b, "standby")
        a.query("insert into log values (1)")

        c.start_service(*self.OPTIONS, "--synchronous", "--no-sync")
        wait_until("it streams as a candidate", lambda: a.query(others) == [f"{c.name}_async"], pause=0.1)
        self.site.wait_state(c, "standby")
        self.assertEqual(self.site.read_record(a)["standbys"], [b.name])


@long_test
class CatchUp(PostgresCase):
    """These wait for the long term, so that the sanitizers cover an election, a fetch of WAL and a rewind."""

    @with_stack
    def test_a_standby_that_may_not_win_gives_its_commits_to_the_winner(self):
        a, b, c = self.make_site()
        b.run_program("pg_ctl", "stop", "-s", "-D", b.dir)
        b.port, b.base = c.port, make_directory(self.stack)  # the same port, as on two machines
        b.settings += f"listen_addresses = ''\nport = {b.port}\nunix_socket_directories = '{b.base}'\n"
        b.start_postgres()
        for copy in (a, b, c):
            copy.start_service(*self.OPTIONS, "--synchronous", *(["--no-promote"] if copy is c else []))
        wait_until("both standbys are synchronous", lambda: a.query(
            "select count(*) from pg_stat_replication where sync_state = 'quorum'") == ["2"], pause=0.2)
        self.site.wait_state(b, "standby")
        self.site.wait_state(c, "not_ready", "--no-promote")
        self.assertFalse(self.site.read_view(a)["definitions_differ"])
        self.stall(a, b)
        a.query("insert into log values (1)")
        a.stop_service()
        self.wait_promoted(b, 3)
        self.assertIn("fetching WAL from the standby", b.log())
        self.assertEqual(b.query("table log"), ["1"])

    @with_stack
    def test_the_most_advanced_standby_wins_and_the_old_primary_is_rewound(self):
        a, b, c = self.make_site()
        options = (*self.OPTIONS, "--synchronous=0", "--max-lag", "1GiB")
        a.query("insert into log select generate_series(1, 100); create unlogged table cache as select 1")
        b.start_service(*options)
        self.site.wait_state(b, "not_ready", "no primary is recorded yet")
        c.start_service(*options, "--priority", "9")
        a.start_service(*options)
        self.site.wait_settled(a, [b, c])
        self.assertEqual(a.query("table cache"), [])  # the adoption starts a new timeline

        self.wait_rows(c, 100)
        self.stall(a, c)
        a.query("insert into log select generate_series(101, 100100)")
        self.wait_rows(b, 100100)
        self.stall(a, b)
        with a.connect() as session:
            session.query("insert into log values (-1)")
            a.stop_service()
            self.site.wait_state(b, "running")
            self.assertRaises(Failed, session.query, "insert into log values (-2)")
        self.assertEqual(b.query("select count(*) from log"), ["100100"])

        own = {"conf.d/memory.conf": "a", "tls/private/server.key": "a"}
        a.write_files(own)
        b.write_files({"conf.d/memory.conf": "b", "conf.d/only-b.conf": "b"})
        a.start_postgres()  # as an init system would
        self.assertEqual(a.query("select pg_is_in_recovery()"), ["t"])
        a.start_service(*options)
        self.site.wait_settled(b, [a, c])
        self.wait_rows(c, 100100)
        self.assertEqual(a.query("select min(x) from log"), ["1"])
        self.assertEqual((a.dir / "postgresql.conf").read_text(), a.settings)
        self.assertEqual(a.read_files("conf.d", "tls"), own)

        # The rewound copy becomes the only candidate, so a stall cannot change the successor.
        c.stop_service(signal.SIGTERM)
        with self.assert_no_lost_commits(b, a):
            b.stop_service(signal.SIGTERM)
        self.assertEqual(self.site.read_record(a)["timeline"], 4)


@timed
class AsynchronousFailover(PostgresCase):
    OPTIONS = (*SHORT_TERM, "--synchronous=0")

    @with_stack
    def test_a_planned_move_loses_no_commit(self):
        a, b, _ = self.start_site(3)
        with self.assert_no_lost_commits(a, b):
            self.move(a, b)

    @with_stack
    def test_an_invalid_value_does_not_prevent_a_failover_and_an_unknown_name_is_reported(self):
        a, b = self.start_site(2)
        (b.dir / "postgresql.conf").write_text("shared_bufers = 8MB\n" + b.settings)
        self.site.wait_state(b, "not_ready", "cannot be reloaded: unrecognized configuration parameter in ")
        (b.dir / "postgresql.conf").write_text(b.settings + "shared_buffers = '1 gig'\n")
        self.site.wait_settled(a, [b])
        a.stop_service()
        self.wait_promoted(b, 3)
        b.query("insert into log values (1)")

    @with_stack
    def test_a_stale_standby_is_promoted_only_by_force(self):
        a, b = self.make_site(2)
        for copy in (a, b):
            copy.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.stall(a, b)
        a.query("insert into log select generate_series(1, 30000)")
        self.site.wait_state(b, "not_ready", "bytes behind the last primary, and --max-lag is 1048576")
        a.stop_service()
        wait_until("the lease is free", lambda: not b.node.rpc("lease.get", lease="db")["holder"], pause=0.2)
        self.assertEqual(self.site.read_candidate(b)["state"], "not_ready")
        self.assertEqual(b.query("select pg_is_in_recovery()"), ["t"])

        # The last primary may restart. The standby misses the new timeline.
        b.stop_service()
        b.run_program("pg_ctl", "stop", "-s", "-D", b.dir)
        a.start_service(*self.OPTIONS)
        self.wait_promoted(a, 3)
        self.assertEqual(a.query("select count(*) from log"), ["30000"])
        a.query("insert into log values (0)")  # a timeline without a commit could be left out
        a.stop_service(signal.SIGTERM)
        self.assertTrue(self.site.read_record(b)["stopped"])
        b.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "is on timeline 2, and the last primary on timeline 3")

        refused = ctl("service", "postgres", "force", b.dir, "--no-input", check=False)
        self.assertIn("would be lost on every server; confirm with --yes", refused.err)
        b.node.ctl("service", "postgres", "force", b.dir, "--yes")
        self.wait_promoted(b, 4)
        b.query("insert into log values (1)")
        self.assertFalse((self.site.base / f"{b.node.name}.p2pos" / "force").exists())
        self.assertEqual(self.site.read_record(b)["timeline"], 4)
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.wait_rows(a, 1)

    @with_stack
    def test_copies_with_a_wal_archive_rejoin(self):
        archive = make_directory(self.stack)
        a, b, c = self.start_site(3, settings=f"archive_mode = on\narchive_command = 'cp %p {archive}/.%f && "
                                  f"mv {archive}/.%f {archive}/%f'\nrestore_command = 'cp {archive}/%f %p'\n")
        c.stop_service(signal.SIGTERM)
        c.run_program("pg_ctl", "stop", "-s", "-D", c.dir)
        self.stall(a, b)
        a.query("insert into log values (-1)")
        a.query("checkpoint")
        a.stop_service()
        self.site.wait_state(b, "running")
        b.query("insert into log values (1)")
        segment, = b.query("select pg_walfile_name(pg_switch_wal())")
        wait_until("the new timeline is archived", (archive / segment).exists)
        for copy in (a, c):  # a has diverged, and c has not
            copy.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a, c])
        b.query("insert into log values (2)")
        for copy in (a, c):
            wait_until("it has the primary's rows", lambda copy=copy: copy.query("table log") == ["1", "2"], pause=0.1)
            self.assertEqual(copy.query("show recovery_target_timeline"), ["latest"])
        self.assertNotIn("rewinding", c.log())


@timed
class SynchronousFailover(PostgresCase):
    OPTIONS = SHORT_TERM

    @with_stack
    def test_a_synchronous_failover_waits_for_the_standby_with_the_commit(self):
        a, b, c = self.make_site()
        options = (*self.OPTIONS, "--synchronous")
        a.start_service(*options)
        self.site.wait_state(a, "running")
        a.query("insert into log values (1)")  # no standby runs the service yet
        for copy in (b, c):
            copy.start_service(*options)
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        self.assertCountEqual(self.site.read_record(b)["standbys"], [b.name, c.name])

        def list_essential() -> set[str]:
            return {x["peer_id"] for x in b.node.rpc("node.status")["forecast"]["must_not_fail"]}
        wait_until("any server may fail", lambda: not list_essential(), pause=0.1)
        with self.keep_from_starting(c):
            self.assertEqual(list_essential(), {a.node.peer_id, b.node.peer_id})
            for copy in a, b:
                answer = copy.node.ctl("can", "restart", "--hold=0", check=False)
                self.assertEqual((answer.code, "would block commits" in answer.out + answer.err), (1, True), answer)
            c.node.ctl("can", "restart", "--hold=0")
        self.site.wait_settled(a, [b, c], is_synchronous=True)

        self.fail_after_commit(a, b, c, 2)
        c.start_service(*options)
        self.site.wait_settled(c, [b], is_synchronous=True)  # b cannot fetch the commit, because the ports differ
        c.query("insert into log values (3)")
        self.assertEqual(c.query("select x from log order by x"), ["1", "2", "3"])

        with contextlib.suppress(Failed):  # the service may stop it before it answers
            b.query("select pg_promote()")
        self.site.wait_state(b, "not_ready", "accepted writes outside the service")
        self.assertRaises(Failed, b.query, "select 1")

    @with_stack
    def test_no_standby_replaces_a_primary_that_has_committed_alone(self):
        options = ("--synchronous", "--async-fallback")
        a, b = self.start_site(2, *options)
        b.stop_service(signal.SIGTERM)
        b.run_program("pg_ctl", "stop", "-s", "-D", b.dir)
        a.query("insert into log values (1)")
        self.assertEqual(self.site.read_record(b)["standbys"], [a.name])
        a.stop_service()
        self.wait_down(a)
        b.start_service(*self.OPTIONS, *options)
        self.site.wait_state(b, "not_ready", "committed without a standby")
        b.stop_service(signal.SIGTERM)
        a.start_service(*self.OPTIONS, *options)
        self.wait_promoted(a, 3)
        a.query("insert into log values (2)")
        b.start_service(*self.OPTIONS, *options)
        wait_until("the standby has caught up", lambda: self.site.read_record(b)["standbys"] == [b.name], pause=0.2)
        a.stop_service()
        self.wait_promoted(b, 4)
        b.query("insert into log values (3)")
        self.assertEqual(b.query("table log"), ["1", "2", "3"])

    @with_stack
    def test_a_standby_with_paused_replay_is_the_last_resort(self):
        a, b = self.start_site(2, "--synchronous")
        b.query("select pg_wal_replay_pause()")
        a.query("insert into log values (1)")
        self.site.wait_state(b, "not_ready", "replay is paused")
        a.stop_service()
        self.wait_promoted(b, 3)
        self.assertEqual(b.query("table log"), ["1"])

    @long_test
    @with_stack
    def test_copies_that_restart_during_a_transaction_with_many_savepoints_are_promoted_by_hand(self):
        a, b = self.start_site(2, "--synchronous")
        with a.connect() as session:
            session.query("begin;" + "savepoint s; insert into log values (0);" * 100)
            a.query("checkpoint")
            a.query("insert into log values (1)")
            self.wait_rows(b, 1)
            b.query("checkpoint")
            b.stop_service()
            b.run_program("pg_ctl", "stop", "-s", "-m", "immediate", "-D", b.dir)
            a.stop_service()
            self.wait_down(a)
        logs = {copy: pathlib.Path(f"{copy.dir}.p2pos/postgresql.log") for copy in (a, b)}
        for copy, log in logs.items():
            log.unlink(missing_ok=True)  # the first start has also reached a consistent state
            copy.start_service(*self.OPTIONS, "--synchronous")
        for copy, log in logs.items():
            wait_until("it has replayed", lambda log=log: log.exists() and "consistent recovery state" in log.read_text())
            self.site.wait_state(copy, "not_ready", "PostgreSQL is starting")
        a.node.ctl("service", "pause", "db")
        a.run_program("pg_ctl", "promote", "-s", "-D", a.dir)
        a.node.ctl("service", "postgres", "force", a.dir, "--yes")
        self.site.wait_state(a, "running")
        a.node.ctl("service", "resume", "db")
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.assertEqual(a.query("table log"), ["1"])

    @long_test
    @with_stack
    def test_standbys_follow_a_failover_during_a_pause(self):
        a, b, c = self.start_site(3, "--synchronous")
        a.node.ctl("service", "pause", "db")
        wait_until("the standbys know", lambda: all(self.site.read_view(copy)["paused"] for copy in (b, c)))
        self.stall(a, c)
        a.query("insert into log values (1)")
        a.stop_service()
        self.site.wait_settled(b, [c], is_synchronous=True)
        b.query("insert into log values (2)")
        self.assertTrue(self.site.read_view(b)["paused"])


@timed
@long_test
class ReplacedCopies(PostgresCase):
    OPTIONS = SHORT_TERM

    @with_stack
    def test_a_rebuilt_primary_does_not_stand_for_the_commits_of_the_old_one(self):
        a, b, c = self.start_site(3, "--synchronous")
        self.fail_after_commit(a, b, c)
        a.copy_files()
        a.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_state(a, "not_ready", "has replaced the last primary's")
        a.stop_service(signal.SIGTERM)
        a.stop_postgres()
        a.clone(b)
        a.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_state(a, "not_ready", "has replaced the last primary's")
        c.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(c, [a, b], is_synchronous=True)
        self.wait_rows(a, 1)

    @with_stack
    def test_a_cloned_standby_does_not_answer_for_the_commits_of_the_old_one(self):
        a, b, c = self.start_site(3, "--synchronous")
        self.fail_after_commit(a, b, c)
        c.stop_postgres()
        c.clone(b)
        settings = c.dir / "postgresql.auto.conf"  # a backup of c has its name, if it was taken after an ALTER SYSTEM
        self.assertIn("p2pos-backup", settings.read_text())
        settings.write_text(settings.read_text().replace("p2pos-backup", c.name))
        c.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_state(c, "not_ready", "has replaced a synchronous standby's")
        a.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        self.wait_rows(c, 1)

    @with_stack
    def test_data_directories_may_move_to_another_file_system(self):
        a, b = self.start_site(2, "--synchronous")
        for copy in (b, a):
            copy.stop_service(signal.SIGTERM)
            copy.stop_postgres()
            copy.copy_files()
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, "--synchronous")
            self.site.wait_state(a, "running")
        self.site.wait_settled(a, [b], is_synchronous=True)

        b.stop_service(signal.SIGTERM)  # the only standby stays in the record
        b.stop_postgres()
        b.copy_files()
        b.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_state(b, "standby")
        a.query("insert into log values (1)")
        a.stop_service()
        self.wait_promoted(b, 4)
        self.assertEqual(b.query("table log"), ["1"])

    @with_stack
    def test_a_primary_that_is_copied_in_a_pause_resumes_only_with_all_its_wal(self):
        a, b = self.start_site(2, "--synchronous")

        def stop_in_pause() -> None:
            a.node.ctl("service", "pause", "db")
            a.stop_postgres()
            wait_until("the final position is stored", lambda: self.site.read_record(a)["stopped"], pause=0.1)

        stop_in_pause()
        run(["cp", "-a", a.dir, a.base / "backup"])
        a.copy_files()
        a.node.ctl("service", "resume", "db")
        wait_until("it accepts writes", lambda: a.query("select pg_is_in_recovery()") == ["f"], pause=0.1)
        a.query("insert into log values (1)")
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.assertEqual(self.site.read_record(a)["timeline"], 2)

        stop_in_pause()
        shutil.rmtree(a.dir)
        (a.base / "backup").rename(a.dir)
        a.node.ctl("service", "resume", "db")
        self.site.wait_settled(b, [a], is_synchronous=True)
        self.wait_rows(a, 1)

    @with_stack
    def test_a_copy_whose_rewind_did_not_succeed_must_be_replaced(self):
        a, b = self.start_site(2)
        b.stop_service(signal.SIGTERM)
        b.run_program("pg_ctl", "stop", "-s", "-D", b.dir)
        # What a power loss leaves after pg_rewind has written pg_control.
        os.utime(b.dir / "PG_VERSION", (0, 0))
        (self.site.base / f"{b.node.name}.p2pos" / "rewinding").write_text("an earlier pg_control")
        b.start_service(*self.OPTIONS)
        wait_until("the copy is refused", lambda: "pg_rewind was interrupted" in b.log(), pause=0.1)
        self.assertRaises(Failed, b.query, "select 1")
        b.stop_service(signal.SIGTERM)
        b.clone(a)
        b.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])


@timed
@needs_older
class Upgrades(PostgresCase):
    OPTIONS = SHORT_TERM

    next_timeline = 3  # the service starts a new timeline when it is added

    @with_stack
    def test_a_running_service_is_upgraded_with_one_move(self):
        a, b, c = self.make_site()
        options = (*self.OPTIONS, "--synchronous")
        programs = [name for name in ("p2posctl", "p2pos-supervisor") if pathlib.Path(OLDER, name).exists()]
        installed, *_ = (shutil.copy(f"{OLDER}/{name}", a.base) for name in programs)
        for copy in (a, b, c):
            copy.start_service(*options, program=("env", f"PATH={BIN}:{os.environ['PATH']}", installed))
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        writers = [Writer(copy.base, copy.port, i + 1, 0.02) for i, copy in enumerate((a, b))]
        for writer in writers:
            self.stack.callback(writer.stop)
        wait_until("the old release commits", lambda: writers[0].commits)
        for copy in (a, b, c):
            self.assertTrue((a.base / programs[-1]).samefile(f"/proc/{copy.supervisor.pid}/exe"))
        for name in programs:  # the old supervisors run the new checks from now on
            (a.base / "new").symlink_to(P2POSCTL.with_name(name))
            (a.base / "new").replace(a.base / name)
        for copy, primary in ((b, a), (c, a), (a, b)):
            if copy is a:
                self.move(a, b)
            copy.stop_service(signal.SIGTERM)
            copy.start_service(*options)
            self.site.wait_state(copy, "standby")
            self.site.wait_settled(primary, [x for x in (a, b, c) if x is not primary], is_synchronous=True)
        wait_until("the new primary commits", lambda: writers[1].commits)
        for writer in writers:
            writer.stop()
        self.assertLessEqual({str(row) for w in writers for row, *_ in w.commits}, set(b.query("table log")))
        self.assertEqual((count_overlaps(writers), self.site.read_record(b)["timeline"]), (0, self.next_timeline))

    @with_stack
    def test_a_standby_that_is_upgraded_without_a_primary_takes_over(self):
        a, b = self.make_site(2)
        options = (*self.OPTIONS, "--synchronous")
        for copy in (a, b):
            copy.start_service(*options, program=("env", f"PATH={BIN}:{os.environ['PATH']}", f"{OLDER}/p2posctl"))
        self.site.wait_settled(a, [b], is_synchronous=True)
        a.query("insert into log values (1)")
        for copy in (b, a):
            copy.stop_service()
        b.start_service(*options)
        self.wait_promoted(b, self.next_timeline)
        self.assertEqual(b.query("table log"), ["1"])


class Setup(PostgresCase):
    @with_stack
    def test_the_primary_gets_the_variables_of_debians_environment_file(self):
        a, = self.make_site(1)
        cluster, debian = make_debian_layout(a)
        (cluster / "start.conf").write_text("manual\n")
        (cluster / "environment").write_text("# comment\nSHOP = 'it''s open'\nSTORE = 7\n")
        a.start_service(*self.OPTIONS, program=(*debian, P2POSCTL))
        self.wait_promoted(a, 2)
        self.assertEqual(a.query("copy log from program 'echo ${#SHOP}$STORE'; table log"), ["97"])
        (cluster / "environment").write_text("SHOP is closed\n")
        postmaster = a.find_postmaster()
        os.kill(postmaster, signal.SIGQUIT)
        self.wait_restarted(a, postmaster)
        wait_until("it is logged", lambda: "without its environment file: perl failed: Error: invalid line 1" in a.log())

    @with_stack
    def test_root_loads_the_libpq_beside_the_server_only_if_no_other_user_can_replace_it(self):
        library = BIN.parent / "lib/libpq.so.5"  # any other library shows whether it was loaded
        if library.exists():
            self.skipTest("this PostgreSQL has its own libraries, which the test would hide")
        a, = self.make_site(1)
        for owner, mode, is_loaded in ("root", "755", True), ("postgres", "755", False), ("root", "777", False):
            script = (f"mount -t tmpfs -o mode={mode} none {library.parent} && "
                      f'install -o {owner} {build_fault_library()} {library} && exec "$@"')
            answer = run(["unshare", "-m", "sh", "-c", script, "-", P2POSCTL, "service", "postgres", "verify", a.dir], check=False)
            self.assertEqual(("libpq.so.5 lacks" in answer.err, answer.code != 0), (is_loaded, is_loaded), answer.err)

    @with_stack
    def test_root_creates_the_state_directory_only_in_a_directory_of_its_own(self):
        base = make_directory(self.stack)
        run(["cp", "-a", f"{make_template().name}/data", base])
        force = ("service", "postgres", "force", base / "data", "--yes")
        owner = base.stat().st_uid
        for uid, mode in ((owner, 0o555), (0, 0o775)):
            os.chown(base, uid, 0)
            base.chmod(mode)
            self.assertIn("create it with the owner postgres", ctl(*force, check=False).err)
            self.assertFalse((base / "data.p2pos").exists())
        base.chmod(0o755)
        self.assertIn("no service has used", ctl(*force, check=False).err)
        self.assertEqual((base / "data.p2pos").stat().st_uid, owner)

    @runs("echo manual > /etc/postgresql/VERSION/CLUSTER/start.conf && systemctl daemon-reload",
          "the setup is described in docs/guides/postgresql.md")
    @with_stack
    def test_each_missing_prerequisite_is_named_with_its_fix(self):
        a, = self.make_site(1)
        a.query(REWIND_GRANT.replace("grant", "revoke").replace(" to ", " from "))
        with open(a.dir / "postgresql.conf", "a") as settings:
            settings.write("wal_log_hints = off\nwal_keep_size = 0\nsynchronous_commit = local\n")
        verify = ("service", "postgres", "verify", a.dir, "--synchronous")
        answer = ctl(*verify, check=False)
        self.assertEqual(answer.code, 78)
        has_checksums = a.query("show data_checksums") == ["on"]  # the default of version 18, which needs no hints
        self.assertIn(f"does not meet {3 if has_checksums else 4} prerequisites", answer.err)
        for line in answer.err.splitlines():
            if "ALTER SYSTEM" in line or "GRANT" in line:
                a.query(line.split(": ")[-1].split(";")[0].replace("TO USER", "TO repl"))
        ctl(*verify)

        cluster, debian = make_debian_layout(a)
        (cluster / "start.conf").write_text("# manual\nauto\n")
        answer = run([*debian, P2POSCTL, *verify], check=False)
        self.assertIn("PostgreSQL starts at boot", answer.err)
        run([*debian, "sh", "-c", answer.err.split("fix: ")[1].split(" && ")[0]])
        run([*debian, P2POSCTL, *verify])
        mark_followed(answer.err.replace(f"{cluster.parent.name}/shop", "VERSION/CLUSTER"))

        (a.dir / "pg_hba.conf").write_text("local all all trust\n")
        a.run_program("pg_ctl", "restart", "-s", "-D", a.dir, "-l", a.base / "restart.log")
        self.assertRegex(ctl(*verify, check=False).err, "(?s)no rule of pg_hba.conf admits.*'replication'.*'postgres'")
        mark_followed(error := ctl("service", "postgres", "verify", a.base, check=False).err)
        self.assertIn("not a PostgreSQL data directory", error)
