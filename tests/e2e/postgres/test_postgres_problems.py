# SPDX-License-Identifier: Apache-2.0
"""Stalled waits and a failing WAL archive are problems that end by themselves, and a reboot must not block commits."""
import os
import pathlib
import shutil
import signal

from lib.postgres_case import DURABLE, PostgresCase, shut_down, with_stack
from lib.postgres_site import BIN, Copy, make_directory
from p2pos import OLDER, P2POSCTL, PATIENCE, Answer, long_test, needs_older, wait_until

LIMIT_S = 60  # the longest wait without progress


def install_slow_rewind(control: pathlib.Path) -> tuple[object, ...]:
    """Returns a p2posctl whose pg_rewind waits for the file `finish`, and writes data while the file `work` exists."""
    shutil.copy(f"{BIN}/pg_rewind", control)
    script = control / "slow"
    script.write_text(f"""#!/bin/bash
until [ -e {control}/finish ]; do
  [ ! -e {control}/work ] || printf %1000000s >{control}/data
  sleep 0.5
done
exec {control}/pg_rewind "$@"
""")
    script.chmod(0o755)
    return "unshare", "-m", "sh", "-c", f'mount --bind {script} {BIN}/pg_rewind && exec "$@"', "-", P2POSCTL


class Problems(PostgresCase):
    SETTINGS = DURABLE

    def wait_problem(self, copy: Copy, code: str, fix: str) -> None:
        wait_until(code, lambda: code in self.list_problems(copy), LIMIT_S + PATIENCE, 0.5)
        self.assertIn(f"fix: {fix}", copy.node.ctl("service", "show", "db").out)
        self.assertNotEqual(copy.node.rpc("node.status")["verdict"]["level"], "ok")

    def wait_healthy(self) -> None:
        wait_until("the verdict is ok", lambda: all(
            copy.node.rpc("node.status")["verdict"]["level"] == "ok" for copy in self.site.copies), LIMIT_S + PATIENCE, 0.5)

    @long_test
    @with_stack
    def test_an_archive_command_that_does_not_exist_is_reported(self):
        a, *_ = self.start_site(3, settings="archive_mode = on\narchive_command = 'true'\n")
        self.wait_healthy()
        a.change_settings("archive_command = '/nonexistent/archive %p'")
        a.query("insert into log values (1); select pg_switch_wal()")
        self.wait_problem(a, "archive_failing", "repair archive_command")
        a.change_settings("archive_command = 'true'")
        self.wait_healthy()

    @long_test
    @with_stack
    def test_a_blocked_replay_and_a_failing_start_are_reported(self):
        a, b, c = self.start_site(3, "--start-timeout", "20s", settings="max_standby_streaming_delay = -1\n")
        self.wait_healthy()
        with b.connect() as reader:
            reader.query("begin; table log")
            a.query("truncate log")
            self.wait_problem(b, "catch_up_stalled", "read PostgreSQL's log, and end any query")
        self.wait_healthy()
        with self.keep_from_starting(c):
            self.wait_problem(c, "start_stalled", "correct what PostgreSQL's log")
        self.wait_healthy()

    @long_test
    @with_stack
    def test_a_slow_rewind_is_a_problem_only_while_it_makes_no_progress(self):
        a, b, c = self.make_site()
        control = make_directory(self.stack)
        program = install_slow_rewind(control)
        options = (*self.OPTIONS, "--synchronous=0", "--start-timeout", "20s")
        for copy in a, b, c:
            copy.start_service(*options, *(["--no-promote"] if copy is c else []))
        self.site.wait_state(b, "standby")
        self.stall(a, b)
        shut_down(c)
        a.query("insert into log values (1)")
        os.kill(a.find_driver(), signal.SIGSTOP)  # it would store the final position
        a.stop_service()
        self.wait_promoted(b, 3)
        a.start_service(*options, program=program)
        self.wait_problem(a, "rewind_stalled", "check the disk")
        (control / "work").touch()
        wait_until("the problem ends", lambda: not self.list_problems(a), pause=0.5)
        self.site.wait_state(a, "not_ready", "rewinding")
        (control / "finish").touch()
        self.site.wait_settled(b, [a])


class Reboots(PostgresCase):
    def plan_reboot(self, copy: Copy) -> Answer:
        return copy.node.ctl("node", "reboot", copy.node.peer_id, "--dry-run", "--admin-key", self.site.cluster.admin_key,
                             check=False)

    def check_reboots(self, program: object) -> None:
        a, b, c = self.make_site()
        for copy in a, b, c:
            copy.start_service(*self.OPTIONS, "--synchronous", program=(program,))
            ctl = [P2POSCTL, "--socket", copy.node.socket]
            copy.start_program([*ctl, "msg", "watch", "--topic", "p2pos-reboot", "--from", "admins", "--exec",
                                f"exec {' '.join(map(str, ctl))} node reboot --handler false"], copy.base / "reboot.log")
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        wait_until("any server may reboot", lambda: all(self.plan_reboot(x).code == 0 for x in (a, b, c)), pause=0.5)
        wait_until("any server may fail", lambda: a.node.rpc("node.status")["forecast"]["tolerates"] == 1, pause=0.2)
        with self.keep_from_starting(c):
            for copy in a, b:
                self.assertEqual(copy.node.ctl("can", "restart", "--hold=0", check=False).code, 1)
                answer = self.plan_reboot(copy)
                self.assertNotEqual(answer.code, 0)
                self.assertIn("would block commits", answer.out + answer.err)
            self.assertEqual(self.plan_reboot(c).code, 0)

    @long_test
    @with_stack
    def test_a_drain_waits_for_a_third_working_copy(self):
        a, b, c = self.start_site(3, "--synchronous")
        with self.keep_from_starting(c):
            answer = a.node.ctl("node", "drain", "--wait", "--timeout", "10s", check=False)
            self.assertNotEqual(answer.code, 0)
            self.assertIn("would block commits", answer.out + answer.err)
        self.site.wait_settled(a, [b, c], is_synchronous=True)
        wait_until("the primary may stop", lambda: a.node.ctl("can", "restart", "--hold=0", check=False).code == 0, pause=0.2)
        a.node.ctl("node", "drain", "--wait")
        shut_down(a)
        primary, = (copy for copy in (b, c) if copy.query("select pg_is_in_recovery()") == ["f"])
        primary.query("insert into log values (1)")

    @long_test
    @with_stack
    def test_a_reboot_that_would_block_commits_is_refused(self):
        self.check_reboots(P2POSCTL)

    @needs_older
    @long_test
    @with_stack
    def test_it_is_refused_with_older_supervisors_too(self):
        self.check_reboots(f"{OLDER}/p2posctl")
