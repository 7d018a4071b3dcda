# SPDX-License-Identifier: Apache-2.0
"""The interpreter line of a shell command, and the warnings about unsafe handlers."""
import itertools
import subprocess
import tempfile
import unittest

from lib.abilities import needs
from lib.advice import Console, mark_followed, runs
from p2pos import P2POSCTL, ROOT, Formed, run

HANDLER = ROOT / "packaging/shell-handler.sh"
SIGNED = {"P2POS_MSG_SIGNED_BY": "admin", "P2POS_MSG_TYPE": "text/plain", "P2POS_MSG_EXPIRES_AT": "2999-01-01T00:00:00Z"}
GUARDED = "if [[ -d / ]]; then exit 3; fi\necho deleted\n"


class Interpreter(unittest.TestCase):
    def expect(self, script: str, code: int, out: str = "") -> None:
        answer = run([HANDLER], stdin=script, env=SIGNED, check=False)
        self.assertEqual((answer.code, answer.out), (code, out), (script, answer.err))

    def test_a_guard_holds_however_the_line_is_written(self):
        for lead, line in itertools.product(("", "\n  ", "# licence\n#!!!\n"),
                                            ("#!/bin/bash", "#! /bin/bash\t-eu ", "#!/usr/bin/env bash", "#!/usr/bin/env -S bash -e -u")):
            self.expect(f"{lead}{line}\n{GUARDED}", 3)

    def test_an_unusual_line_after_a_comment_is_honoured_or_refused(self):
        for line, code in (("#!\t/bin/bash", 3), ("#!  /bin/bash", 3), ("#!bin/bash", 126), ("#!bash", 126)):
            self.expect(f"# licence\n#!!! see /etc/motd\n#! a note\n{line}\n{GUARDED}", code)

    def test_the_argument_is_passed_as_it_is(self):
        self.expect("#!/bin/sh -e\nfalse\necho ran", 1)
        self.expect("#!/usr/bin/printf * $HOME  `id`%.0s", 0, "* $HOME  `id`")

    def test_a_later_line_selects_nothing(self):
        self.expect("cat <<END\n#!/bin/false\nEND", 0, "#!/bin/false\n")
        self.expect(f"#!/bin/bash\n#!/bin/true\n{GUARDED}", 3)

    def test_nothing_runs_without_the_interpreter(self):
        for line in ("#!/missing", "#!bash", "#!", "#!/bin", "#!/etc/passwd", "#!/bin/bash\r", "#!/bin/sh\rexit",
                     "\ufeff#!/bin/bash", "#\0!\0"):
            self.expect(f"{line}\n{GUARDED}", 126)
        self.expect(f"#!/usr/bin/env missing\n{GUARDED}", 127)

    @needs("mounts")
    def test_the_temporary_directory_may_be_noexec(self):
        with tempfile.TemporaryDirectory() as tmp:
            answer = run(["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o noexec tmpfs "$TMPDIR" && exec "$0"', HANDLER],
                         stdin=f"#!/bin/bash\n{GUARDED}", env=SIGNED | {"TMPDIR": tmp}, check=False)
        self.assertEqual(answer.code, 3)


class Warnings(Formed):
    SIZE = 1

    @runs("restart it with --from admins; its unit takes the senders in FROM, and the limits in LIMITS")
    def test_a_handler_that_every_member_can_run_is_reported(self):
        node = self.cluster[0]
        for options, is_open in (("--exec-timeout 10m", True), (f"--from {node.peer_id} --from=@all", True), ("--from admins", False)):
            with subprocess.Popen([P2POSCTL, "--socket", node.socket, "msg", "watch", "--topic", "deploy", "--exec", "true",
                                   *options.split()], stderr=subprocess.PIPE, text=True) as watcher:
                try:
                    node.ctl("msg", "send", "@all", "x", "--topic", "deploy", "--wait", "reply", "--admin-key", self.cluster.admin_key)
                    report = node.ctl("doctor", check=False).out
                finally:
                    watcher.kill()
                self.assertEqual("warning: this handler accepts unsigned" in watcher.communicate()[1], is_open, options)
            self.assertEqual("topic deploy accepts unsigned commands from every member" in report, is_open, options)
            mark_followed(report)

    @needs("mounts")
    @runs("replace it with a link to the installed p2pos-shell-handler")
    def test_a_copy_of_the_earlier_shell_handler_is_reported(self):
        console = Console(self.cluster[0], machine=True)
        copy = console.dir / "machine/etc/p2pos/handlers.d/run"
        copy.parent.mkdir()
        copy.write_text('#!/bin/sh\n/bin/sh "$script" </dev/null\n')
        report = console.type("P2POS_SOCKET= p2posctl doctor", check=False).out
        self.assertIn("handlers.d/run is a copy", report)
        copy.unlink()
        copy.symlink_to(HANDLER)
        mark_followed(report)
        self.assertNotIn("is a copy", console.type("P2POS_SOCKET= p2posctl doctor", check=False).out)
