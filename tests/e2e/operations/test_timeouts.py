# SPDX-License-Identifier: Apache-2.0
"""What --wait and --timeout do at their edges: without a daemon, and with no time at all."""
import shlex
import subprocess
import time
import unittest

from lib.abilities import needs
from lib.advice import Console, commands, find_hint, mark_followed, runs
from p2pos import BUILD, P2POSCTL, PATIENCE, Answer, Formed, ctl, wait_until

START_UNIT = "start it: systemctl enable --now p2posd"


class JoinWithoutDaemon(Formed):
    SIZE = 1

    def test_it_says_at_once_how_to_start_the_daemon_and_then_waits_for_the_approval(self):
        new = self.cluster.add()
        join = self.enterContext(subprocess.Popen(
            [P2POSCTL, "join", self.cluster.join_string, "--data-dir", new.dir, "--listen", new.listen, "--wait"],
            text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(join.kill)
        note = join.stderr.readline()
        self.assertEqual(shlex.split(note.split("start it: ")[1]), ["p2posd", "--data-dir", str(new.dir)])
        new.start()
        [request] = wait_until("it asks to join", lambda: self.node.ask("member.pending")["pending"])
        self.node.ctl("member", "approve", request["peer_id"], "--admin-key", self.cluster.admin_key, "--yes")
        self.assertIn("State", join.communicate(timeout=PATIENCE)[0])
        self.assertEqual(join.returncode, 0)

    def test_the_error_says_that_only_the_daemon_is_missing(self):
        new = self.cluster.add()
        for limit in "0", "100ms":
            answer = ctl("join", self.cluster.join_string, "--data-dir", new.dir, "--wait", "--timeout", limit, check=False)
            self.assertEqual(answer.code, 69)
            self.assertIn("this node is set up", answer.err)
            self.assertIn(f"p2posd --data-dir '{new.dir}'", answer.err)

    @needs("mounts")
    @runs(START_UNIT)
    def test_the_system_service_is_started_with_systemctl(self):
        console = Console(self.node, machine=True)
        (console.dir / "machine/var/lib/p2pos").mkdir()
        join = f"env -u P2POS_SOCKET {BUILD}/p2posctl join {shlex.quote(self.cluster.join_string)}"
        printed = find_hint(START_UNIT, console.type(f"./install.sh; {join} --wait --timeout 0", check=False))
        [example] = [line for line in ctl("join", "--help").out.splitlines() if "p2pos-join://" in line]
        self.assertEqual(commands(printed), [example.split("&& ")[1]])
        console.type(example.replace("p2posctl join 'p2pos-join://...'", join))
        mark_followed(printed)


class NoTime(Formed):
    SIZE = 2

    def run_without_time(self, command: str) -> Answer:
        return self.node.ctl("--timeout", "0", *command.split(), check=False)

    def test_a_wait_checks_once(self):
        file = self.cluster.dir / "data"
        file.write_text("data")
        self.other.ctl("config", "set", "file.accept", "ask")
        for command, code in (("status", 0), ("health --wait-for healthy", 0), ("health --wait-for degraded", 75),
                              (f"msg send {self.other.peer_id} hello --wait reply", 1),
                              (f"file send {file} {self.other.peer_id}", 1)):
            with self.subTest(command):
                began = time.monotonic()
                answer = self.run_without_time(command)
                self.assertEqual(answer.code, code, answer.err)
                self.assertLess(time.monotonic() - began, 60)  # the shortest default of these commands

    def test_commands_that_must_wait_keep_their_default(self):
        """Scripts for earlier releases pass 0 to them."""
        events = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", self.node.socket, "--timeout", "0", "events", "--until", "type=lease"], stdout=subprocess.DEVNULL))
        self.addCleanup(events.kill)
        wait_until("it has waited for an event", lambda: self.node.ctl("lease", "run", "job", "--", "true") and events.poll() is not None)
        self.assertEqual(events.returncode, 0)
        self.assertNotEqual(self.run_without_time("service move web").code, 64)


if __name__ == "__main__":
    unittest.main()
