# SPDX-License-Identifier: Apache-2.0
"""The states of commands: what the sender sees, withdrawal, kills of the watcher and the daemon, and the output."""
from __future__ import annotations

import os
import pathlib
import pwd
import signal
import subprocess
import unittest

from lib.advice import Console, find_hint, runs
from lib.files import wait_identified
from lib.handlers import HandlerCase
from lib.older import restart_as_older
from p2pos import OLDER, P2POSCTL, ROOT, Cluster, Line, Node, fault_library, needs_older, run, timed, wait_until
from signing import Admin

STOP = "later commands with this topic wait for it; to stop it: p2posctl msg cancel %s --stop"


class Base(HandlerCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(2))
        cls.cluster.form()
        wait_identified(cls.cluster)

    def send(self, topic: str, body: str = "x", to: Node | None = None, wait: tuple[str, ...] = ("--wait", "delivered")) -> str:
        a, b = self.cluster
        return a.json("msg", "send", (to or b).peer_id, body, "--topic", topic, *wait)["messages"][0]["id"]

    def state(self, message: str) -> tuple[str, int]:
        command = self.cluster[0].json("msg", "show", message)["message"].get("command", {})
        return command.get("state"), command.get("attempts")

    def wait_state(self, message: str, state: str, attempts: int) -> None:
        wait_until(f"the sender sees {state}", lambda: self.state(message) == (state, attempts))

    def gated(self, topic: str) -> tuple[str, pathlib.Path, pathlib.Path]:
        """A handler that logs its input and then waits for a file; the log; that file."""
        log, gate = self.cluster.dir / f"{topic}.log", self.cluster.dir / f"{topic}.gate"
        log.touch()
        return f'echo "$(cat)" >>{log}; until [ -e {gate} ]; do sleep 0.02; done', log, gate


class States(Base):
    def test_only_a_command_that_has_not_started_is_withdrawn(self) -> None:
        a, b = self.cluster
        handler, log, gate = self.gated("job")
        self.watch(b, "job", handler)
        first, second, third = (self.send("job", body) for body in ("first", "second", "third"))
        self.wait_state(first, "running", 1)
        self.assertRegex(a.ctl("msg", "list", "--topic", "job").out, r"waiting .*second.*\n.*running \(1 attempt\) .*first")
        self.assertIn("\nCommand   waiting\n", a.ctl("msg", "show", second).out)
        self.assertIn("withdrawn; the command has not run and will not run", a.ctl("msg", "cancel", second).out)
        self.assertFalse(a.json("msg", "cancel", second)["changed"])
        refused = a.ctl("msg", "cancel", first, check=False)
        self.assertEqual((refused.code, "already started" in refused.err), (1, True))
        self.assertEqual([n.ctl("msg", "dead", "retry", second, check=False).code for n in (a, b)], [1, 1])
        gate.touch()
        self.wait_state(third, "done", 1)
        self.assertEqual((log.read_text().split(), self.state(second)), (["first", "third"], ("withdrawn", 0)))
        self.assertIn("already run", a.ctl("msg", "cancel", first, check=False).err)

    def test_a_command_to_the_sender_itself_is_withdrawn(self) -> None:
        a, _ = self.cluster
        own = self.send("own", to=a)
        self.assertEqual(self.state(own), ("waiting", 0))
        a.ctl("msg", "cancel", own)
        self.assertEqual(a.rpc("msg.take", topic="own")["messages"], [])

    def test_a_race_with_the_start_has_one_winner(self) -> None:
        a, b = self.cluster
        with Line(a) as sender, Line(b) as watcher:
            for turn in range(20):
                sent = sender.ask("msg.send", to=[b.peer_id], topic="race", body="x")["result"]["messages"][0]["id"]
                taken = watcher.ask("msg.take", topic="race", defer_start=True, wait_ms=50000)["result"]["messages"][0]
                sender.send({"jsonrpc": "2.0", "id": 0, "method": "msg.cancel", "params": {"id": sent}})
                for _ in range(turn):  # varies the head start of the withdrawal
                    watcher.ask("msg.queue")
                has_started = "result" in watcher.ask("msg.start", number=taken["number"])
                cancelled = sender.read().get("result")
                self.assertNotEqual(has_started, bool(cancelled and not cancelled["may_have_arrived"]))

    def test_a_command_that_a_plain_reader_has_taken_is_not_withdrawn(self) -> None:
        a, b = self.cluster
        sent = self.send("plain")
        with Line(b) as reader:
            reader.ask("msg.take", topic="plain")
            b.kill()
        offline = a.ctl("msg", "cancel", sent, check=False)
        self.assertEqual(offline.code, 1)
        self.assertIn("did not report the state of its commands", a.ctl("msg", "show", sent).err)
        b.start()
        wait_identified(self.cluster)
        self.assertEqual((a.ctl("msg", "cancel", sent, check=False).code, self.state(sent)), (1, ("interrupted", 0)))

    def test_an_interrupted_command_is_repeated_only_if_an_attempt_is_left(self) -> None:
        _, b = self.cluster
        for attempts, final in ((1, "failed"), (2, "done")):
            topic = f"killed{attempts}"
            handler, log, gate = self.gated(topic)
            first = self.watch(b, topic, handler)
            sent = self.send(topic, wait=("--receipt",))
            wait_until("it has started", log.read_text)
            first.kill()
            self.wait_state(sent, "interrupted", 1)
            gate.touch()
            self.watch(b, topic, handler, "--attempts", str(attempts))
            self.wait_state(sent, final, attempts)
            self.assertEqual(log.read_text(), "x\n" * attempts)

    def test_a_running_command_is_not_marked_as_read(self) -> None:
        b, sent = self.cluster[1], self.send("read")
        with Line(b) as watcher:
            number = watcher.ask("msg.take", topic="read", defer_start=True, hold=True)["result"]["messages"][0]["number"]
            watcher.ask("msg.start", number=number)
            for ref in (sent, str(number)):
                self.assertIn("while its handler is running", b.ctl("msg", "read", ref, check=False).err)
            self.assertEqual(self.state(sent), ("running", 1))
            watcher.ask("msg.finish", number=number, exit_code=1, retry=True)
            b.ctl("msg", "read", sent)

    def test_no_command_starts_while_the_machine_shuts_down(self) -> None:
        state, calls = self.write("state", b"stopping\n"), self.write("calls", b"")
        systemctl = self.write("bin/systemctl", f"#!/bin/sh\ncat {state}; echo $1 >>{calls}; exit 1".encode(), 0o755)
        sent = self.send("shutdown")
        self.watch(self.cluster[1], "shutdown", "true", prefix=f"export INVOCATION_ID=1 PATH={systemctl.parent}:$PATH;")
        wait_until("it checks again", lambda: calls.read_text().count("is-system-running") > 1)
        self.assertEqual(self.state(sent), ("waiting", 0))
        state.write_text("degraded\n")
        self.wait_state(sent, "done", 1)

    @timed  # the first command must start within its timeout
    @runs(STOP)
    def test_a_timeout_says_how_to_stop_the_command_that_holds_up_its_topic(self) -> None:
        a, b = self.cluster
        handler, log, _ = self.gated("busy")
        self.watch(b, "busy", handler)
        send = "msg", "send", b.peer_id, "x", "--topic", "busy", "--wait", "reply", "--timeout", "3s"
        first = a.ctl(*send, check=False)
        self.assertEqual(log.read_text(), "x\n")
        self.assertRegex(a.ctl(*send, check=False).out, "FAILED: not run: .*has not run")
        Console(a).follow(find_hint(STOP, first))
        self.assertIn("stopped", [m["command"]["state"] for m in b.json("msg", "list", "--topic", "busy")["messages"]])

    def test_the_limit_of_a_text_is_reported_exactly(self) -> None:
        a, b = self.cluster
        a.ctl("msg", "send", b.peer_id, f"@{self.write('full', bytes(1 << 20))}", "--topic", "limit")
        self.assertIn("larger than 1048576 bytes", a.ctl("msg", "send", b.peer_id, f"@{self.write('over', bytes((1 << 20) + 1))}",
                                                         check=False).err)

    def test_sigterm_lets_the_handler_finish(self) -> None:
        _, b = self.cluster
        watcher = self.watch(b, "reboot", "kill $PPID; echo rebooting")
        result = self.command("reboot", b.peer_id, "x")[0]
        self.assertEqual((result["answer"], result["attempts"], watcher.wait()), ("rebooting\n", 1, -signal.SIGTERM))

    def test_a_command_that_the_stop_of_its_watcher_cuts_short_fails_and_is_not_repeated(self) -> None:
        a, b = self.cluster
        for topic, handler in (("along", "kill $PPID $$"), ("outlasts", "kill $PPID; exec sleep 1000")):
            sent = self.send(topic)
            self.assertEqual(self.watch(b, topic, handler).wait(), -signal.SIGTERM)
            self.wait_state(sent, "failed", 1)
            wait_until("the sender learns why", lambda sent=sent: "so it is not repeated" in a.ctl("msg", "show", sent).out)
            self.assertEqual([m["reason"] for m in self.dead(b, topic)], ["handler_failed"])

    def test_the_sender_sees_that_a_failed_command_was_retried(self) -> None:
        _, b = self.cluster
        sent = self.send("again")
        self.watch(b, "again", "false", "--attempts", "1", "--once").wait()
        self.wait_state(sent, "failed", 1)
        b.ctl("msg", "dead", "retry", sent)
        self.watch(b, "again", "true")
        self.wait_state(sent, "done", 1)

    def test_a_result_survives_a_kill_of_the_daemon_and_the_watcher(self) -> None:
        _, b = self.cluster
        handler, log, gate = self.gated("both")
        saved = b.dir / "result"
        watcher = self.watch(b, "both", handler, "--result-file", str(saved))
        sent = self.send("both")
        wait_until("it has started", log.read_text)
        b.kill()
        gate.touch()
        wait_until("the result is saved", saved.exists)
        watcher.kill()
        b.start()
        wait_identified(self.cluster)
        self.assertEqual(self.state(sent), ("interrupted", 1))
        self.watch(b, "both", handler, "--result-file", str(saved))
        self.wait_state(sent, "done", 1)
        wait_until("the file is deleted", lambda: not saved.exists())
        self.assertEqual(log.read_text(), "x\n")
        saved.write_text("other")
        self.assertEqual((self.watch(b, "both", handler, "--result-file", str(saved)).wait(), saved.read_text()), (65, "other"))

    def test_a_result_is_stored_although_its_client_is_gone(self) -> None:
        _, b = self.cluster
        sent = self.send("gone")
        with Line(b) as line:
            number = line.ask("msg.take", topic="gone", hold=True)["result"]["messages"][0]["number"]
            line.ask("msg.start", number=number)
            line.send({"jsonrpc": "2.0", "id": 0, "method": "msg.finish", "params": {"number": number, "exit_code": 0}})
        self.wait_state(sent, "done", 1)

    def test_the_sender_sees_that_a_success_took_several_attempts(self) -> None:
        a, b = self.cluster
        self.watch(b, "twice", '[ "$P2POS_MSG_ATTEMPT" = 2 ] && echo fine')
        self.assertIn(": ok after 2 attempts: fine\n", a.ctl("msg", "send", b.peer_id, "x", "--topic", "twice", "--wait", "reply").out)


@unittest.skipUnless(any(user.pw_uid == os.geteuid() and os.path.isdir(user.pw_dir) for user in pwd.getpwall()),
                     "needs a user with a home directory")
class Checks(unittest.TestCase):
    """The checks before each attempt."""

    def setUp(self) -> None:
        self.cluster = Cluster(2).__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.form()
        wait_identified(self.cluster)
        self.keys = self.cluster[0].dir / "admin"

    def send(self, topic: str, *more: str) -> str:
        a, b = self.cluster
        return a.json("msg", "send", b.peer_id, "x", "--topic", topic, "--wait", "delivered", *more)["messages"][0]["id"]

    def send_signed(self, topic: str) -> str:
        return self.send(topic, "--admin-key", f"@{self.keys}/admin.key")

    def revoke(self, code: int = 0) -> None:
        answer = self.cluster[0].ctl("admin", "revoke", Admin(self.keys).peer_id, "--system-key", f"@{self.keys}/system.key",
                                     "--yes", check=False)
        self.assertEqual(answer.code, code, answer.err)

    def take(self, watcher: Line, topic: str) -> int:
        return watcher.ask("msg.take", topic=topic, defer_start=True, hold=True)["result"]["messages"][0]["number"]

    def state(self, message: str) -> str:
        return self.cluster[1].json("msg", "show", message)["message"]["command"]["state"]

    @timed  # the nodes must connect while the commands wait
    def test_a_returning_server_learns_of_a_revocation_before_it_starts_a_command(self) -> None:
        a, b = self.cluster
        commands = [self.send_signed(topic) for topic in ("started", "taken")]
        b.stop()
        self.revoke(75)  # there is no quorum to confirm it
        a.freeze()
        b.start()
        with Line(b) as watcher, Line(b) as reader:
            watcher.send({"jsonrpc": "2.0", "id": 0, "method": "msg.start", "params": {"number": self.take(watcher, "started")}})
            reader.send({"jsonrpc": "2.0", "id": 0, "method": "msg.take", "params": {"topic": "taken", "from": ["admins"]}})
            before = [self.state(m) for m in commands]
            a.thaw()
            self.assertEqual(before, ["waiting"] * 2)
            self.assertIn("error", watcher.read())
            self.assertEqual(reader.read()["result"]["messages"], [])
        self.assertEqual([self.state(m) for m in commands], ["rejected"] * 2)

    def test_a_revocation_ends_the_retries_also_after_a_restart(self) -> None:
        _, b = self.cluster
        command = self.send_signed("job")
        with Line(b) as watcher:
            number = self.take(watcher, "job")
            self.assertEqual(watcher.ask("msg.start", number=number)["result"]["attempt"], 1)
            watcher.ask("msg.finish", number=number, exit_code=1, retry=True)
        self.revoke()
        b.stop()
        b.start()
        with Line(b) as watcher:
            self.assertIn("error", watcher.ask("msg.start", number=number))
        self.assertEqual(self.state(command), "rejected")

    def test_the_command_of_a_removed_member_does_not_start(self) -> None:
        a, b = self.cluster
        command = self.send("job")
        with Line(b) as watcher:
            number = self.take(watcher, "job")
            b.ctl("member", "remove", a.peer_id, "--admin-key", f"@{self.keys}/admin.key", "--yes", "--force")
            self.assertIn("error", watcher.ask("msg.start", number=number))
        self.assertEqual(self.state(command), "rejected")

    @runs("if it is needed, send it again or retry it on its recipient; otherwise drop the dead letter; list them: p2posctl msg dead")
    def test_an_expired_command_does_not_start_and_raises_an_alert(self) -> None:
        a, b = self.cluster

        def find_alerts(node: Node) -> list[dict]:
            return [p for p in node.ask("node.status")["problems"] if p["code"] == "command_expired"]

        command = self.send("job", "--ttl", "1m")
        b.stop()
        unsent = a.json("msg", "send", b.peer_id, "x", "--topic", "job", "--ttl", "1m")["messages"][0]["id"]
        a.ctl("msg", "send", b.peer_id, "no command", "--ttl", "1m")
        b.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "61"}
        a.stop()
        a.extra_env = b.extra_env
        a.start()
        b.start()
        for is_retry in (False, True):
            if is_retry:
                b.ctl("msg", "dead", "retry", command)
            b.ctl("msg", "watch", "--topic", "job", "--once", "--exec", "true")
            self.assertEqual(self.state(command), "rejected")
        wait_until("its sender knows", lambda: a.rpc("msg.get", id=command)["message"]["reason"] == "expired")
        for node, messages in ((b, [command]), (a, [unsent, command])):
            alert, = wait_until("it is reported", lambda n=node: find_alerts(n))
            self.assertIn("expired", Console(node).follow(alert["remedy"])[0].out)
            wait_until("all are dead", lambda n=node, ids=messages: set(ids) <= {m["id"] for m in n.json("msg", "dead")["messages"]})
            node.ctl("msg", "dead", "drop", *messages)
            wait_until("it is cleared", lambda n=node: not find_alerts(n))

    @timed  # the daemon must stop while the command waits
    def test_a_waiting_command_survives_a_stop_and_runs_without_quorum_only_on_request(self) -> None:
        a, b = self.cluster
        command = self.send_signed("job")
        a.kill()
        with Line(b) as watcher:
            watcher.send({"jsonrpc": "2.0", "id": 0, "method": "msg.start", "params": {"number": self.take(watcher, "job")}})
            self.assertEqual(self.state(command), "waiting")
            b.stop()
        b.start()
        self.assertEqual(b.rpc("msg.take", topic="job", **{"from": ["admins"]})["messages"], [])
        with Line(b) as watcher:
            self.assertEqual(watcher.ask("msg.start", number=self.take(watcher, "job"))["result"],
                             {"attempt": 0, "file": None, "waits_for": "quorum"})
        self.assertEqual(self.state(command), "waiting")
        b.ctl("msg", "watch", "--topic", "job", "--from", "admins", "--attempts", "1", "--once", "--exec", "true", "--without-quorum")
        self.assertEqual(self.state(command), "done")

    def test_a_reader_without_quorum_gets_unsigned_commands_and_says_why_others_wait(self) -> None:
        a, b = self.cluster
        unsigned, signed = self.send("job"), self.send_signed("job")
        a.stop()
        watch = ["--json", "msg", "watch", "--topic", "job", "--from", "admins", "--from", a.peer_id, "--once"]
        self.assertIn(unsigned, b.ctl(*watch).out)
        log = b.dir / "reader.log"
        with log.open("w") as errors:
            reader = subprocess.Popen([P2POSCTL, "--socket", b.socket, *watch[1:]], stderr=errors)  # noqa: S603
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)
        wait_until("it says why", lambda: "waits for quorum" in log.read_text())
        self.assertIn(signed, b.ctl(*watch, "--without-quorum").out)

    def test_a_reader_learns_that_a_command_is_late(self) -> None:
        b = self.cluster[1]
        older = self.send("job")
        self.send("job")
        b.ctl("msg", "watch", "--topic", "job", "--once", "--attempts", "1", "--exec", "false", check=False)
        self.assertNotIn("late", b.json("msg", "watch", "--topic", "job", "--once"))
        b.ctl("msg", "dead", "retry", older)
        self.assertTrue(b.json("msg", "watch", "--topic", "job", "--once").get("late"))
        wait_until("it is logged", lambda: "message_late" in b.log())


class Shell(Base):
    def test_the_environment_is_that_of_ssh(self) -> None:
        user = pwd.getpwuid(os.geteuid())
        answer = run(["env", "-i", "P2POS_MSG_SIGNED_BY=admin", "P2POS_MSG_TYPE=text/plain", "P2POS_MSG_EXPIRES_AT=2999-01-01",
                      ROOT / "packaging/shell-handler.sh"], stdin="printenv HOME USER LOGNAME SHELL PWD PATH")
        *account, path = answer.out.split()
        self.assertEqual(account, [user.pw_dir, user.pw_name, user.pw_name, user.pw_shell, user.pw_dir])
        self.assertIn("/usr/bin", path.split(":"))

    def test_both_outputs_are_returned_within_their_limits(self) -> None:
        a, b = self.cluster
        self.watch(b, "shell", str(ROOT / "packaging/shell-handler.sh"), "--from", "admins", "--attempts", "1")

        def send(script: str, code: int = 0) -> dict:
            return self.command("shell", b.peer_id, script, "--admin-key", self.cluster.admin_key, code=code)[0]

        text = a.ctl("msg", "send", b.peer_id, r"echo out; printf 'warn\033[2J\n' >&2", "--topic", "shell", "--wait", "reply",
                     "--admin-key", self.cluster.admin_key)
        self.assertEqual((text.out.endswith(": out\n"), ": warn" in text.err, "\033" in text.err), (True, True, False))
        self.assertEqual([send("echo only >&2")[key] for key in ("answer", "stderr")], ["", "only\n"])
        failed = send("seq 100000; echo bad >&2; exit 7", code=1)
        self.assertEqual((failed["exit_code"], failed["stdout"].split()[::99999], failed["stderr"]), (7, ["1", "100000"], "bad\n"))
        for script, limit in (("", 65536), ("yes | head -c 1048576;", 3072)):
            errors = send(f"{script} seq 100000 >&2")["stderr"]
            self.assertRegex(errors, r"^\[standard error truncated.*\]\n(?s:.*)\n100000\n$")
            self.assertEqual(len(errors), limit)

    def test_an_unsigned_success_returns_no_standard_error(self) -> None:
        _, b = self.cluster
        self.watch(b, "open", "echo out; echo private >&2")
        self.assertNotIn("stderr", self.command("open", b.peer_id, "x")[0])


@needs_older
class Mixed(Base):
    def test_either_side_and_the_watcher_may_be_older(self) -> None:
        a, b = self.cluster
        log = b.dir / "runs"
        self.send("mixed", "waiting")
        withdrawn = self.send("mixed", "withdrawn")
        a.ctl("msg", "cancel", withdrawn)
        restart_as_older(b)
        wait_identified(self.cluster)
        self.assertIn("will not run", a.ctl("msg", "cancel", self.send("mixed", "also withdrawn")).out)
        self.watch(b, "mixed", f'echo "$(cat)" >>{log}; echo out; echo bad >&2; exit 3', "--attempts", "1")
        self.assertEqual(self.command("mixed", b.peer_id, "last", code=1)[0]["answer"], "out\nbad\n")
        self.assertEqual(log.read_text().split(), ["waiting", "last"])

        old_watcher = subprocess.Popen([f"{OLDER}/p2posctl", "--socket", a.socket, "msg", "watch", "--once", "--topic", "back",  # noqa: S603
                                        "--exec", "cat"])
        self.addCleanup(old_watcher.wait)
        self.addCleanup(old_watcher.kill)
        answer = b.json("msg", "send", a.peer_id, "echo", "--topic", "back", "--wait", "reply")["messages"][0]
        self.assertEqual((answer["answer"], a.json("msg", "show", answer["id"])["message"]["command"]),
                         ("echo", {"state": "done", "attempts": 1}))
