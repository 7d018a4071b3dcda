# SPDX-License-Identifier: Apache-2.0
"""The default replication mode, and what the service says about commits that wait or are discarded."""
import os
import pathlib
import signal
import subprocess
import unittest

from lib.postgres_case import DURABLE, SHORT_TERM, PostgresCase, rebuild, with_stack
from lib.postgres_site import Copy, list_processes_in
from lib.sites import send_signal
from lib.terminal import on_terminal
from p2pos import Failed, OLDER, P2POSCTL, long_test, timed, wait_until


class PairCase(PostgresCase):
    SETTINGS = DURABLE

    def start_pair(self, *options: str) -> tuple[Copy, Copy]:
        """The third member is a witness."""
        a, b, witness = self.make_site(3)
        witness.stop_postgres()
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, *options)
        self.site.wait_settled(a, [b])
        return a, b

    def commit_for_ticks(self, primary: Copy, ticks: int) -> None:
        """The primary stores its position once a second."""
        for row in range(ticks):
            known = self.site.read_record(primary)["position"]
            primary.query(f"insert into log values ({row})")
            wait_until("it is stored", lambda known=known: self.site.read_record(primary)["position"] != known, pause=0.1)


class Fallback(PairCase):
    @timed  # the standby must acknowledge each commit within 3 s
    @with_stack
    def test_only_the_end_of_its_database_releases_a_standby(self):
        a, b = self.start_pair()
        b.stop_service(signal.SIGTERM)
        self.commit_for_ticks(a, 6)
        self.assertEqual(self.site.read_record(a)["standbys"], [b.name])
        b.stop_postgres()
        a.query("insert into log values (100)")
        self.assertEqual(self.site.read_record(a)["standbys"], [a.name])
        wait_until("it is a problem", lambda: self.list_problems(a) == ["alone"], pause=0.1)
        b.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_level("ok")

    @with_stack
    def test_the_forecast_relies_on_it_only_while_the_primary_can_reload(self):
        a, b = self.start_pair()
        wait_until("the standby may restart", lambda: b.node.ctl("can", "restart", "--hold=0", check=False).code == 0, pause=0.2)
        (a.dir / "postgresql.conf").write_text(f"{a.settings}log_min_duration_statment = 500\n")
        wait_until("it may not", lambda: "would block commits" in b.node.ctl("can", "restart", "--hold=0", check=False).out, pause=0.2)
        cause = f"could not restart: postgresql.conf:{len(a.settings.splitlines()) + 1}"
        self.wait_unmet(a, cause)
        for command, code in (("can", "restart", "--hold=0"), 1), (("node", "drain", "--dry-run"), 0):
            answer = a.node.ctl(*command, check=False)
            self.assertIn(cause, " ".join((answer.out + answer.err).split()))
            self.assertEqual(answer.code, code)
        wait_until("the standby's server knows the cause", lambda: cause in str(self.site.read_view(b)))
        with self.assertRaisesRegex(Failed, f"(?s){cause}.*p2posctl service show db"):
            b.node.rpc("service.restart", service="db")
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        wait_until("commits wait", lambda: "commits_blocked" in self.list_problems(a), pause=0.1)
        self.assertEqual(self.site.read_record(a)["standbys"], [b.name])  # so b could still take over
        (a.dir / "postgresql.conf").write_text(a.settings)
        a.query("insert into log values (1)")

    @timed  # the primary must report the error within 2.5 s
    @with_stack
    def test_a_typo_counts_as_soon_as_it_is_saved(self):
        a, b = self.start_pair()
        for command, code in (("can", "restart", "--hold=0"), 1), (("node", "drain", "--wait", "--timeout", "4s"), 75):
            (a.dir / "postgresql.conf").write_text(a.settings)
            wait_until("the standby may stop", lambda: b.node.rpc("node.check", operation="stop")["safe"], pause=0.1)
            (a.dir / "postgresql.conf").write_text(f"{a.settings}log_min_duration_statment = 500\n")
            answer = b.node.ctl(*command, check=False)
            self.assertEqual((answer.code, "would block commits" in answer.out + answer.err), (code, True), answer)
        (a.dir / "postgresql.conf").write_text(a.settings)

    @with_stack
    def test_a_commit_that_waits_for_the_replay_is_critical_while_others_succeed(self):
        a, b = self.start_pair()
        b.query("select pg_wal_replay_pause()")
        with a.connect() as waiting:
            waiting.send("set synchronous_commit = remote_apply; insert into log values (1)")
            wait_until("it is reported", lambda: a.query("insert into log values (2)") == []
                       and "commits_blocked" in self.list_problems(a), pause=0.1)
            self.wait_level("critical")
            b.query("select pg_wal_replay_resume()")
            waiting.read_rows()
        self.wait_level("ok")


@timed
class Typo(PostgresCase):
    OPTIONS = SHORT_TERM
    SETTINGS = DURABLE

    @with_stack
    def test_a_standby_that_cannot_reload_does_not_prevent_the_failover_to_another(self):
        a, b, c = self.start_site(3)
        (b.dir / "postgresql.conf").write_text(f"{b.settings}wrok_mem = 64MB\n")
        wait_until("only c is synchronous", lambda: self.site.read_record(a)["standbys"] == [c.name], pause=0.1)
        wait_until("the primary may restart", lambda: a.node.ctl("can", "restart", "--hold=0", check=False).code == 0, pause=0.2)
        with self.assert_no_lost_commits(a, c):
            a.stop_service()


class Moves(PairCase):
    @with_stack
    def test_a_move_to_a_standby_that_has_just_frozen_leaves_the_primary_running(self):
        a, b = self.start_pair()
        postmaster, frozen = a.find_postmaster(), list(list_processes_in(b.dir))
        self.stack.callback(send_signal, frozen, signal.SIGCONT)
        send_signal(frozen, signal.SIGSTOP)
        answer = a.node.ctl("service", "move", "db", b.node.peer_id, check=False)
        self.assertEqual(answer.code, 1, answer.err)
        self.assertEqual((a.find_postmaster(), a.query("select pg_is_in_recovery()")), (postmaster, ["f"]))
        send_signal(frozen, signal.SIGCONT)
        self.site.wait_settled(a, [b])
        self.move(a, b)

    @with_stack
    def test_a_move_to_a_standby_that_receives_no_wal_leaves_the_primary_running(self):
        a, b = self.start_pair()
        postmaster = a.find_postmaster()
        self.stack.callback(send_signal, [self.find_sender(a, b)], signal.SIGCONT)
        self.stall(a, b)
        answer = a.node.ctl("service", "move", "db", b.node.peer_id, check=False)
        self.assertEqual(answer.code, 1, answer.err)
        self.assertEqual((a.find_postmaster(), a.query("select pg_is_in_recovery()")), (postmaster, ["f"]))

    def check_move_past_frozen_standby(self, megabytes: int) -> None:
        a, b, c = self.start_site(3)
        frozen = list(list_processes_in(c.dir))
        self.stack.callback(send_signal, frozen, signal.SIGCONT)
        send_signal(frozen, signal.SIGSTOP)
        a.query("select count(pg_logical_emit_message(true, '', repeat('x', 1 << 20))) "
                f"from generate_series(1, {megabytes}); insert into log values (1)")
        self.move(a, b)
        logs = a.base / f"{a.node.name}.log", pathlib.Path(f"{a.dir}.p2pos/postgresql.log")
        self.assertRegex("".join(log.read_text() for log in logs if log.exists()),
                         "due to administrator command\n.*START_REPLICATION")
        send_signal(frozen, signal.SIGCONT)
        self.site.wait_settled(b, [a, c])
        self.wait_rows(c, 1)

    @timed  # the lease is reserved for the successor for only 1 s
    @with_stack
    def test_the_shutdown_does_not_wait_for_a_frozen_standby_that_is_not_the_successor(self):
        self.check_move_past_frozen_standby(0)

    @timed  # the lease is reserved for the successor for only 1 s
    @with_stack
    def test_the_shutdown_does_not_wait_for_a_frozen_standby_whose_connection_is_full(self):
        self.check_move_past_frozen_standby(40)

    @with_stack
    def test_a_move_waits_for_a_target_that_catches_up(self):
        a, b = self.start_pair()
        b.stop_service(signal.SIGTERM)
        b.stop_postgres()
        a.query("insert into log values (1)")
        driver = a.find_driver()
        os.kill(driver, signal.SIGSTOP)  # it would record b as a synchronous standby
        self.stack.callback(send_signal, [driver], signal.SIGCONT)
        b.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "until this copy has caught up")
        move = ("service", "move", "db", b.node.peer_id, "--timeout")
        wait_until("a move gives up", lambda: "was not moved" in b.node.ctl(*move, "1s", check=False).err)
        with subprocess.Popen([P2POSCTL, "--socket", b.node.socket, *move, "100s"], text=True,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as mover:
            self.assertIn("to start PostgreSQL and catch up", mover.stderr.readline())
            os.kill(driver, signal.SIGCONT)
            errors = mover.stderr.read()
        self.assertEqual(mover.returncode, 0, errors)
        self.wait_rows(b, 1)

    @long_test
    @with_stack
    def test_a_move_can_follow_a_rebuild_at_once(self):
        a, b = self.start_pair()
        self.assertEqual(rebuild(b, "--yes").code, 0)
        b.node.ctl("service", "move", "db", b.node.peer_id, "--timeout", "100s")

    @timed
    @with_stack
    def test_a_move_can_be_undone_at_once(self):
        a, b = self.start_pair()
        for target in b, a, b, a:
            a.node.ctl("service", "move", "db", target.node.peer_id, "--timeout", "100s")
        self.site.wait_settled(a, [b])


@unittest.skipUnless(OLDER, "needs the previous release")
class Upgrade(PostgresCase):
    @with_stack
    def test_a_service_without_a_mode_becomes_synchronous_one_server_at_a_time(self):
        a, b = self.make_site(2)
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, program=(f"{OLDER}/p2posctl",))
        self.site.wait_settled(a, [b])
        self.assertEqual(self.site.read_record(a)["quorum"], 0)
        b.stop_service(signal.SIGTERM)
        b.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        with self.assert_no_lost_commits(a, b):
            self.move(a, b)
        self.site.wait_settled(b, [a], is_synchronous=True)
        a.stop_service(signal.SIGTERM)
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(b, [a])
        self.assertFalse(self.site.read_view(b)["definitions_differ"])


@timed
class Discarded(PairCase):
    OPTIONS = SHORT_TERM

    def assert_reported(self, copy: Copy, observer: Copy, text: str, **facts: object) -> None:
        loss = wait_until("the status has it", lambda: (self.site.read_candidate(copy).get("postgres") or {}).get("discarded"))
        self.assertEqual({key: loss[key] for key in facts}, facts)
        wait_until("the note says so", lambda: text in " ".join(observer.node.ctl("status", check=False).out.split()), pause=0.2)
        self.assertIn(text, " ".join(observer.node.ctl("service", "show", "db").out.split()))
        events = wait_until("the timeline has it", lambda: [
            e for e in observer.node.json("timeline")["events"]
            if e.get("what") == "service_discarded" and e["peer_id"] == copy.node.peer_id], pause=0.2)
        self.assertEqual([(e["subject"], e["cause"], e["commits"], e["wal_bytes"]) for e in events],
                         [("db", loss["cause"], loss["commits"], loss["wal_bytes"])])
        amount = f"{loss['commits']} commits" if loss["commits"] else f"{loss['wal_bytes']} bytes of WAL"
        self.assertIn(f"db discarded at least {amount} on ",
                      " ".join(on_terminal(200, P2POSCTL, "--socket", observer.node.socket, "timeline")))

    @with_stack
    def test_a_forced_promotion_and_the_rewind_after_it_say_how_much(self):
        a, b = self.start_pair("--synchronous=0", "--max-lag", "1KiB")
        self.stall(a, b)
        self.commit_for_ticks(a, 2)
        a.query("insert into log select generate_series(1, 1000)")
        self.commit_for_ticks(a, 2)
        a.stop_service()
        self.wait_down(a)
        self.site.wait_state(b, "not_ready", "bytes behind")
        wait_until("force is accepted",
                   lambda: b.node.ctl("service", "postgres", "force", b.dir, "--yes", check=False).code == 0, pause=0.2)
        self.site.wait_state(b, "running")
        self.assert_reported(b, b, "was promoted without at least", cause="force", commits=None)
        self.assertGreater(self.site.read_candidate(b)["postgres"]["discarded"]["wal_bytes"], 50_000)
        for _ in range(2):  # a restart of the supervisor neither forgets nor repeats it
            a.stop_service(signal.SIGTERM)
            a.start_service(*self.OPTIONS, "--synchronous=0", "--max-lag", "1KiB")
            self.site.wait_settled(b, [a])
            self.assert_reported(a, b, "was rewound, which discarded at least 5 commits", cause="rewind", commits=5)
        self.wait_level("ok")
