# SPDX-License-Identifier: Apache-2.0
"""Applications as people start them: as another user, through su, and in every state of a systemd unit."""
import fcntl
import os
import pathlib
import pwd
import unittest

from lib.candidate import read_service
from lib.containers import Container
from lib.resources import ResourceCase, SystemdCase
from lib.services import read_lines
from p2pos import run


class Launch(ResourceCase):
    def setUp(self):
        super().setUp()
        self.tmp.chmod(0o777)
        self.script = self.tmp / "job.sh"
        self.script.write_text('#!/bin/sh\necho $(id -un) "$HOME" "$PWD" "$A" "$P2POS_SERVICE" >new; mv new seen\n'
                               "exec sleep 600\n")
        self.script.chmod(0o755)

    def test_the_command_gets_its_user_directory_and_environment(self):
        can_change = run(["setpriv", "--reuid=nobody", "--init-groups", "true"], check=False).code == 0
        user = pwd.getpwnam("nobody") if can_change else pwd.getpwuid(os.geteuid())
        self.start("--user", user.pw_name, "--workdir", self.tmp, "--env", "A=b=c", "--", "./job.sh")
        self.wait("the command has run", (self.tmp / "seen").exists)
        self.assertEqual((self.tmp / "seen").read_text().split(),
                         [user.pw_name, user.pw_dir, str(self.tmp), "b=c", self.name])
        self.stop()

    def test_eight_variables_are_the_limit_and_the_path_counts(self):
        variables = [f"--env=V{i}=" for i in range(7)] + [f"--env=PATH={self.tmp}:/usr/bin:/bin"]
        self.assert_refused(64, "--env", *variables, "--env=A=", "--", "job.sh")
        self.start(*variables, "--workdir", self.tmp, "--", "job.sh")
        self.wait("the command has run", (self.tmp / "seen").exists)
        self.stop()

    def test_mistakes_are_refused(self):
        for code, text, options in (
                (66, "--user no-such-user: no such user", "--user no-such-user -- true"),
                (66, "--workdir /nonexistent: No such file", "--workdir /nonexistent -- true"),
                (66, "the command './job.sh' was not found", "--workdir / -- ./job.sh"),
                (64, "--workdir must be an absolute path", "--workdir srv -- true"),
                (64, "--env must have the form KEY=VALUE", "--env A -- true"),
                (64, "KEY may not begin with P2POS_", "--env P2POS_LEASE_TOKEN=1 -- true"),
                (64, "--user needs the command after --", "--user nobody --unit app")):
            with self.subTest(options):
                self.assert_refused(code, text, *options.split())

    def test_an_earlier_resource_may_supply_the_directory(self):
        self.start("--ocf", self.install_agent(), "--no-fencing", "--workdir", self.tmp / "disk", "--", "./job.sh")
        self.wait_log("disk: No such file or directory")
        self.assertIn("start", self.actions())
        self.stop()

    def test_checks_and_hooks_get_a_home(self):
        self.prefix = ["env", "-u", "HOME"]
        test = f"test \"$HOME\" = {pwd.getpwuid(os.geteuid()).pw_dir}"
        self.start("--ready", test, "--on-change", f"{test} && touch {self.tmp}/seen", "--", "sleep", "600")
        self.wait_running()
        self.wait("the hook has run", (self.tmp / "seen").exists)
        self.stop()


class Sessions(SystemdCase):
    """The program holds /lock, and is no direct child of su, which would end that itself."""
    PROGRAM = "su - app -c 'flock /lock sleep 600; true'"
    FORKING = "su - app -c 'flock /lock sleep 600 &'"

    @classmethod
    def setUpClass(cls):
        if not any(pathlib.Path("/usr/lib").glob("*/security/pam_systemd.so")):
            raise unittest.SkipTest("needs libpam-systemd")
        super().setUpClass()
        cls.machine.do("systemctl start systemd-logind")

    @classmethod
    def prepare(cls, machine: Container) -> None:
        pam = "auth sufficient pam_rootok.so\naccount required pam_permit.so\nsession required pam_permit.so\n"
        machine.write("etc/pam.d/systemd-user", pam)
        machine.write("etc/pam.d/su-l", pam + "session optional pam_systemd.so\n")  # as in Debian's common-session
        machine.write("etc/passwd", (machine.root / "etc/passwd").read_text() + "app:x:1500:65534::/:/bin/sh\n")
        machine.write("etc/systemd/system/direct.service", f"[Service]\nExecStart={cls.PROGRAM}\n")
        machine.write("etc/systemd/system/forking.service", f"[Service]\nType=forking\nExecStart={cls.FORKING}\n")
        machine.write("etc/systemd/system/cleared.service", f"[Service]\nExecStart=env -i /bin/{cls.PROGRAM}\n")
        machine.write("etc/systemd/system/detached.service", f"[Service]\nType=forking\nExecStart=sudo {cls.FORKING}\n")
        machine.write("etc/systemd/system/attached.service", f"[Service]\nExecStart=sudo {cls.PROGRAM}\n")
        (machine.root / "lock").chmod(0o666)

    def find_cgroup(self) -> str:
        self.addCleanup(self.machine.shell, "systemctl stop user-1500.slice")  # a failed test leaves no session to the next
        self.machine.wait("pgrep -u app -x sleep")  # until its exec, this child is a second flock
        return self.machine.do("grep ^0: /proc/$(pgrep -u app -x sleep)/cgroup")

    def test_su_stays_in_the_cgroup_of_a_command(self):
        self.add(f"--term 1m -- {self.PROGRAM}")
        self.assertIn("/p2pos-lease-", self.find_cgroup())
        self.machine.do(f"systemctl kill -s KILL {self.unit}; systemctl stop {self.unit}")
        self.wait("the program has ended", lambda: not self.is_locked())

    def test_su_stays_in_the_cgroup_of_a_unit(self):
        for unit in "direct", "forking":
            with self.subTest(unit):
                self.add(f"--term 1m --unit {unit}")
                self.assertIn(f"/{unit}.service", self.find_cgroup())
                self.machine.do(f"systemctl stop {self.unit}")
                self.assertFalse(self.is_locked())

    def test_a_session_that_is_opened_anyway_stops_before_the_lease_moves(self):
        rival = self.start_rival_of("cleared", "--term 1m")
        self.assertIn("/session-", self.find_cgroup())
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertEqual(rival(), "alone")

    def test_the_guard_stops_such_a_session_too(self):
        self.add("--term 1m --unit cleared")
        self.machine.wait(f"grep -q session- /run/p2pos-guard-{self.name}-*/units")
        self.assertIn("/session-", self.find_cgroup())
        self.machine.do(f"systemctl kill -s KILL {self.unit}; systemctl stop {self.unit}")
        self.wait("the program has ended", lambda: not self.is_locked())

    def test_a_session_that_could_not_be_stopped_is_refused(self):
        add = f"p2posctl service add {self.name} --dry-run"
        for work in "--unit detached", f'-- sh -c "sudo {self.PROGRAM}"':
            refused = self.machine.shell(f"{add} {work}")
            self.assertEqual(refused.code, 78, refused.err)
            self.assertIn("su through sudo", refused.err)
            self.machine.do(f"{add} --no-fencing {work}")
        self.machine.do(f"{add} --unit attached")

    def test_no_fencing_keeps_the_login_session(self):
        self.add("--term 1m --no-fencing --unit direct")
        self.assertIn("/session-", self.find_cgroup())
        self.machine.do(f"systemctl stop {self.unit}; pkill -u app")
        self.wait("the program has ended", lambda: not self.is_locked())


class UnitStates(SystemdCase):
    @classmethod
    def prepare(cls, machine: Container) -> None:
        """The worker ignores SIGTERM until the gate opens."""
        machine.write("worker", "(trap '' TERM; exec flock /stop-gate true) & exec sleep 600\n")
        machine.write("etc/systemd/system/lingering.service", "[Service]\nExecStart=sh /worker\nTimeoutStopSec=1h\n")

    def start_lingering(self, options: str = ""):
        self.gate = self.enterContext(open(self.root / "stop-gate", "w"))
        fcntl.flock(self.gate, fcntl.LOCK_EX)
        self.add(f"--unit lingering --term 1m {options}")
        self.wait_running()
        self.machine.wait("pgrep -x flock")

    def wait_reason(self, text: str):
        self.wait(text, lambda: text in self.cluster[1].rpc("service.get", service=self.name)["reason"])

    def test_a_unit_whose_main_process_was_killed_has_failed(self):
        self.start_lingering()
        self.machine.do("systemctl kill --kill-who=main -s KILL lingering")
        self.wait_log("lingering.service failed (result: signal)")
        self.assertEqual(self.state("lingering"), "deactivating")

    def test_a_unit_whose_main_process_has_exited_has_stopped(self):
        self.start_lingering()
        self.machine.do("systemctl kill --kill-who=main -s TERM lingering")
        self.wait_log("lingering.service has stopped")
        self.assertEqual(self.state("lingering"), "deactivating")

    def test_a_slow_stop_by_hand_is_noticed_at_once(self):
        self.start_lingering()
        self.machine.do("systemctl stop --no-block lingering")
        self.wait_log("lingering.service has stopped")
        self.assertEqual(self.state("lingering"), "deactivating")

    def test_a_slow_restart_is_shown_and_fails_after_the_start_timeout(self):
        self.start_lingering()
        self.machine.do("systemctl restart --no-block lingering")
        self.wait_reason("it is interrupted: lingering.service is being restarted")
        self.machine.do(f"p2posctl service set {self.name} --start-timeout 100ms")
        self.wait_log("lingering.service is still deactivating after the start timeout")

    def test_the_hook_runs_after_a_restart_by_hand_but_not_after_its_own(self):
        self.machine.write("hook", "[ $P2POS_ROLE = holder ] || exit 0\nuntil systemctl is-active job; do sleep 0.1; done\n"
                                   "systemctl restart job && echo >>/runs\n")
        self.add("--unit job --term 1m --on-change 'sh /hook'")
        for runs in 1, 2:
            self.wait("the hook has run", lambda n=runs: read_lines(self.root / "runs") == [[]] * n)
            self.wait("the hook has ended", lambda: "hook" not in read_service(self.cluster[0], self.name)["candidates"][0]["details"])
            self.assertEqual(len(read_lines(self.root / "runs")), runs)
            self.machine.do("systemctl restart job")

    def test_a_frozen_unit_is_shown(self):
        self.start_lingering()
        self.machine.do("systemctl freeze lingering && systemctl daemon-reload")  # or the next reading shows it
        self.addCleanup(self.machine.shell, "systemctl thaw lingering")
        self.wait_reason("it is interrupted: lingering.service is frozen")
        self.machine.do("systemctl thaw lingering")
        self.wait_reason("no standby")
        self.assertNotIn("failing", self.log())
