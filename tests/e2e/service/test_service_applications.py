# SPDX-License-Identifier: Apache-2.0
"""Applications as people start them: as another user, through su, and in every state of a systemd unit."""
import os
import pathlib
import pwd
import unittest

from lib.containers import Container
from lib.resources import ResourceCase, SystemdCase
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
