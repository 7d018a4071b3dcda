# SPDX-License-Identifier: Apache-2.0
"""Remote commands and the files that they use: results, retries, batches, attributes and directories."""
from __future__ import annotations

import io
import json
import mmap
import os
import pathlib
import signal
import socket
import subprocess
import tarfile
import tempfile
import threading
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.containers import Container
from lib.files import compute_root_hash, wait_identified
from lib.handlers import PAST_NS, HandlerCase
from p2pos import P2POSCTL, PROGRAMS, ROOT, Line, Net, Node, ctl, run, timed, wait_until

WITHDRAW = "to withdraw it: p2posctl msg cancel %s"


def describe(top: pathlib.Path) -> dict[str, tuple[object, bool, int]]:
    return {str(p.relative_to(top)): (p.readlink() if p.is_symlink() else p.is_file() and p.read_bytes(),
                                      bool(p.stat().st_mode & 0o100), int(p.lstat().st_mtime))
            for p in (top, *top.rglob("*"))}


class Commands(HandlerCase):
    def test_the_units_keep_restarting_a_watcher_whose_sender_is_unknown(self) -> None:
        failed = self.cluster.nodes[0].ctl("msg", "watch", "--topic", "t", "--from", "later", "--exec", "true", check=False)
        for name in "handler@", "reboot", "shell":
            unit, service = (ROOT / f"packaging/systemd/p2pos-{name}.service.in").read_text().split("[Service]")
            self.assertIn("\nStartLimitIntervalSec=0\n", unit)
            self.assertNotRegex(service, rf"RestartPreventExitStatus=.*\b{failed.code}\b")

    def test_each_node_reports_its_exit_code_and_output(self) -> None:
        a, b, c = self.cluster
        self.watch(b, "mixed", "true")
        self.watch(c, "mixed", "echo out; echo 'disk is full' >&2; exit 3", "--attempts", "1")
        results = self.command("mixed", b.peer_id, c.peer_id, "x", code=1)
        self.assertEqual([(m["outcome"], m["exit_code"], m["answer"]) for m in results],
                         [("ok", 0, ""), ("failed", 3, "out\ndisk is full\n")])
        text = a.ctl("msg", "send", b.peer_id, c.peer_id, "x", "--topic", "mixed", "--wait", "reply", check=False).out
        self.assertIn(": ok (exit code 0, no output)\n", text)
        self.assertIn(": FAILED: exit code 3 after 1 attempt: out\ndisk is full\n", text)

    def test_output_that_is_not_utf8_is_escaped(self) -> None:
        _, b, _ = self.cluster
        self.watch(b, "latin", r"printf 'line1\ncaf\351\n'")
        self.assertEqual(self.command("latin", b.peer_id, "x")[0]["answer"], "line1\ncaf<E9>\n")

    def test_the_sender_sees_that_output_was_truncated(self) -> None:
        _, b, _ = self.cluster
        limit, notice = 1024 ** 2, "\n[output truncated: the limit is 1 MiB]\n"
        self.watch(b, "long", "read -r size code; yes € | tr -d '\\n' | head -c $((size - 1)); echo; exit $code", "--attempts", "1")
        whole, cut = (self.command("long", b.peer_id, f"{size} 0")[0]["answer"] for size in (limit, limit + 1))
        self.assertEqual((len(whole.encode()), whole[-2:]), (limit, "€\n"))
        self.assertEqual((cut.count("€"), cut.lstrip("€")), ((limit - len(notice)) // 3, notice))
        self.assertIn(notice, self.command("long", b.peer_id, f"{limit + 1} 3", code=1)[0]["answer"][-200:])

    @runs("add the text, or '' for none; a name as the text can go on standard input")
    def test_a_recipient_is_not_taken_for_the_text(self) -> None:
        a, b, c = self.cluster
        refused = a.ctl("msg", "send", b.peer_id, c.peer_id, "--topic", "bare", check=False)
        self.assertEqual(refused.code, 64)
        self.assertEqual(len(a.json("msg", "send", b.peer_id, c.peer_id, "", "--topic", "bare")["messages"]), 2)
        a.ctl("msg", "send", b.peer_id, "--topic", "bare", stdin=c.peer_id)
        mark_followed(refused.err)

    def test_a_dead_letter_frees_its_topic_and_can_be_retried_or_dropped(self) -> None:
        a, b, _ = self.cluster
        log, fixed = b.dir / "attempts", b.dir / "fixed"
        self.watch(b, "stuck", f'x=$(cat); echo $x$P2POS_MSG_ATTEMPT >>{log}; [ $x = good ] || [ -e {fixed} ]', "--attempts", "2",
                   "--late", "run")
        sent = a.json("msg", "send", b.peer_id, "bad", "--topic", "stuck", "--wait", "delivered")["messages"][0]
        self.command("stuck", b.peer_id, "good")
        self.assertEqual(log.read_text().split(), ["bad1", "bad2", "good1"])
        self.assertEqual([(m["id"], m["reason"], m["tries"]) for m in self.dead(b, "stuck")], [(sent["id"], "handler_failed", 2)])
        self.assertIn(f"failed exit=1 attempt=2 id={sent['id']}\n",
                      [m["preview"] for m in a.json("msg", "list", "--topic", "p2pos.outcome")["messages"]])
        b.ctl("msg", "dead", "drop", self.command("stuck", b.peer_id, "worse", code=1)[0]["id"])
        fixed.touch()
        b.ctl("msg", "dead", "retry", sent["id"])
        wait_until("it has run again", lambda: log.read_text().split()[-1] == "bad1")
        self.assertEqual(self.dead(b, "stuck"), [])
        wait_until("the sender knows", lambda: sent["id"] not in [m["id"] for m in self.dead(a, "stuck")])
        for node, verb, code in ((a, "retry", 0), (a, "drop", 1), (b, "retry", 1), (b, "drop", 1)):
            answer = node.ctl("msg", "dead", verb, sent["id"], check=False)
            self.assertEqual(answer.code, code)
            self.assertIn("the message is not a dead letter", answer.out + answer.err)
        self.assertIn("message not found", self.cluster[2].ctl("msg", "dead", "retry", sent["id"], check=False).err)

    def test_a_handler_that_hangs_is_stopped_with_its_children_and_reported(self) -> None:
        _, b, _ = self.cluster
        lock = b.dir / "hang.lock"
        # The child ignores SIGTERM and holds the lock until it dies. The shell claims success.
        self.watch(b, "hang", f"exec 9>{lock}; flock 9; (trap '' TERM; exec sleep 100) & trap 'exit 0' TERM; wait",
                   "--exec-timeout", "500ms", "--attempts", "1")
        result = self.command("hang", b.peer_id, "x", code=1)[0]
        self.assertEqual((result["outcome"], result["exit_code"]), ("failed", 124))
        self.assertIn("the handler timed out after 500ms (--exec-timeout)\n", result["answer"])
        self.assertEqual(len(self.dead(b, "hang")), 1)
        subprocess.run(["flock", "--wait", "30", lock, "true"], check=True)  # noqa: S603

    def test_a_time_limit_is_validated_and_spares_a_handler_that_meets_it(self) -> None:
        _, b, _ = self.cluster
        self.watch(b, "quick", "cat", "--exec-timeout", "1h")
        self.assertEqual(self.command("quick", b.peer_id, "x")[0]["answer"], "x")
        for argv in (["1s"], ["0s", "--exec", "true"], ["31d", "--exec", "true"], ["soon", "--exec", "true"]):
            answer = b.ctl("msg", "watch", "--exec-timeout", *argv, check=False)
            self.assertEqual(answer.code, 64)
            self.assertRegex(answer.err, "--exec-timeout (requires|must be)")

    def test_attempts_that_kill_the_watcher_count(self) -> None:
        a, b, _ = self.cluster
        a.ctl("msg", "send", b.peer_id, "x", "--topic", "crash", "--wait", "delivered")
        codes = [self.watch(b, "crash", "kill -9 $PPID", "--attempts", "2", "--once").wait() for _ in range(3)]
        self.assertEqual(codes, [-signal.SIGKILL, -signal.SIGKILL, 1])
        self.assertEqual(len(self.dead(b, "crash")), 1)

    def test_a_background_process_neither_delays_the_reply_nor_dies(self) -> None:
        _, b, _ = self.cluster
        go, done = b.dir / "go", b.dir / "done"
        self.addCleanup(wait_until, "it has survived its output", done.exists)
        self.addCleanup(go.touch)
        self.watch(b, "child", f"(until [ -e {go} ]; do sleep 0.1; done; echo late; echo late >&2; touch {done}) & echo started")
        self.assertEqual(self.command("child", b.peer_id, "x")[0]["answer"], "started\n")

    def test_a_handler_has_the_callers_umask_and_default_signals(self) -> None:
        _, b, _ = self.cluster
        self.watch(b, "plain", "umask; exec grep -E '^Sig(Blk|Ign)' /proc/self/status", prefix="umask 022; trap '' INT QUIT HUP;")
        umask, _, blocked, _, ignored = self.command("plain", b.peer_id, "x")[0]["answer"].split()
        self.assertEqual((umask, int(blocked, 16), int(ignored, 16) & 0x7FFFFFFF), ("0022", 0, 0))

    def test_an_unsigned_command_is_reported_as_not_run(self) -> None:
        _, b, _ = self.cluster
        self.watch(b, "signed", "true", "--from", "admins")
        result = self.command("signed", b.peer_id, "x", code=1)[0]
        self.assertEqual((result["attempts"], result["answer"]), (0, "the command is not signed by an admin"))

    def test_admins_can_be_combined_with_named_senders(self) -> None:
        _, b, c = self.cluster
        self.watch(b, "either", "true", "--from", "admins", "--from", c.peer_id)
        self.command("either", b.peer_id, "x", "--admin-key", self.cluster.admin_key)
        self.command("either", b.peer_id, "x", code=1)
        c.ctl("msg", "send", b.peer_id, "x", "--topic", "either", "--wait", "reply")

    def test_batches_stop_at_the_first_failure(self) -> None:
        a, b, c = self.cluster
        log = a.dir / "order"
        for i, node in enumerate(self.cluster):
            self.watch(node, "roll", f'echo {i} >>{log}; [ "$(cat)" != fail{i} ]', "--attempts", "1")
        ids = [n.peer_id for n in self.cluster]
        self.assertEqual(len(self.command("roll", *ids, "x", "--batch", "1", "--admin-key", self.cluster.admin_key)), 3)
        self.assertEqual(log.read_text().split(), ["0", "1", "2"])
        stopped = a.ctl("--json", "msg", "send", *ids, "fail1", "--topic", "roll", "--batch", "2", check=False)
        self.assertEqual((stopped.code, [m["outcome"] for m in stopped.json["messages"]], [m["peer_id"] for m in stopped.json["skipped"]]),
                         (1, ["ok", "failed"], [c.peer_id]))
        self.assertEqual(len(c.json("msg", "list", "--topic", "roll")["messages"]), 1)
        for bad in (("--batch", "0"), ("--batch", "2x"), ("--batch", "1", "--wait", "read"), ("--name", "n"), ("--file", log)):
            self.assertEqual(a.ctl("msg", "send", b.peer_id, "x", *bad, check=False).code, 64, bad)

    def test_a_skipped_server_is_not_offered_the_file(self) -> None:
        a, b, c = self.cluster
        source = self.write("batch.key", b"secret" * 100_000)
        copy = self.write("batch.copy", source.read_bytes())
        self.watch(a, "key", f'cmp "$P2POS_MSG_FILE" {copy} && echo changed >{source}', "--attempts", "1")
        self.watch(b, "key", f'cmp "$P2POS_MSG_FILE" {copy} && exit 3', "--attempts", "1")
        told = a.json("msg", "send", a.peer_id, b.peer_id, c.peer_id, "--topic", "key", "--file", source, "--batch", "1",
                      "--admin-key", self.cluster.admin_key, check=False)
        self.assertEqual(([m["exit_code"] for m in told["messages"]], [m["peer_id"] for m in told["skipped"]]), ([0, 3], [c.peer_id]))
        offered = {m["peer_id"] for m in a.json("file", "list")["messages"] if m["file"]["name"] == source.name}
        self.assertEqual(offered, {a.peer_id, b.peer_id})

    @timed  # the recipient must answer within 2 s
    def test_a_delivery_to_a_topic_without_a_handler_says_so(self) -> None:
        a, b, _ = self.cluster
        answer = a.ctl("msg", "send", b.peer_id, "x", "--topic", "mistyped", "--wait", "delivered")
        self.assertEqual(answer.err.count("has no handler running for topic 'mistyped'"), 1, answer.err)

    def test_a_progress_reply_does_not_start_the_next_batch(self) -> None:
        a, b, c = self.cluster
        reply = f'{P2POSCTL} --socket {b.socket} msg send "$P2POS_MSG_FROM" working --reply "$P2POS_MSG_ID"'
        self.watch(b, "progress", f"{reply} && exit 3", "--attempts", "1")
        self.watch(c, "progress", "true")
        stopped = a.ctl("--json", "msg", "send", b.peer_id, c.peer_id, "x", "--topic", "progress", "--batch", "1", check=False)
        self.assertEqual((stopped.code, [m.get("exit_code") for m in stopped.json["messages"]], len(stopped.json["skipped"])), (1, [3], 1))


@timed  # the message must be queued before --timeout expires
class GivingUp(HandlerCase):
    def test_a_command_that_has_not_started_is_withdrawn(self) -> None:
        a, b, c = self.cluster
        log = b.dir / "ran"
        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == "offline")
        # The first copy leaves for the mailbox node after 2 s. A withdrawal at that very moment cannot be confirmed.
        first = a.rpc("msg.send", to=[c.peer_id], body="first")["messages"][0]["id"]
        wait_until("a mailbox node has it", lambda: a.rpc("msg.get", id=first)["message"]["state"] == "held")
        for option in (("--wait", "reply"), ("--batch", "2")):
            answer = a.ctl("msg", "send", b.peer_id, c.peer_id, "old", "--topic", "job", *option, "--timeout", "2s", check=False)
            self.assertEqual(answer.code, 1)
            self.assertIn("no result in time; withdrawn; the command has not run and will not run", answer.out)
            self.assertIn("offline; removed from the queue", answer.out)
        send = [P2POSCTL, "--socket", a.socket, "msg", "send", b.peer_id, "old", "--topic", "job"]
        cases = (("--default-signal=INT", "--wait=reply", [signal.SIGINT]),
                 ("--default-signal=HUP", "--wait=reply", [signal.SIGHUP]),
                 ("--default-signal=TERM", "--batch=1", [signal.SIGTERM] * 2),  # as timeout(1) does
                 ("--ignore-signal=HUP", "--wait=reply", [signal.SIGTERM, signal.SIGHUP]))
        senders = [self.enterContext(subprocess.Popen(["env", disposition, *send, wait], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
                   for disposition, wait, _ in cases]
        for waiting, (_, _, signals) in zip(senders, cases):
            self.assertIn("no handler", waiting.stderr.readline())
            for number in signals:
                waiting.send_signal(number)
            self.assertIn("withdrawn", waiting.communicate()[0])
            self.assertEqual(waiting.returncode, -signals[0])
        c.start()
        wait_identified(self.cluster)
        for node in (b, c):
            self.watch(node, "job", f"cat >>{log}")
        self.command("job", b.peer_id, c.peer_id, "new ")
        self.assertEqual(log.read_text(), "new new ")


@timed  # the message must be queued before --timeout expires
class Withdrawing(HandlerCase):
    def test_the_mailbox_delivers_the_command_after_a_withdrawn_one(self) -> None:
        a, _, c = self.cluster

        def deposit(text: str) -> str:
            sent = a.json("msg", "send", c.peer_id, text, "--topic", "next")["messages"][0]["id"]
            wait_until("a mailbox node has it", lambda: a.rpc("msg.get", id=sent)["message"]["state"] == "held")
            return sent

        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == "offline")
        deposit("first")
        for _ in range(2):
            a.ctl("msg", "cancel", deposit("wrong"), check=False)
        deposit("second")
        a.stop()
        c.start()
        wait_until("both arrive", lambda: sorted(m["preview"] for m in c.json("msg", "list", "--topic", "next")["messages"])
                   == ["first", "second"])
        a.start()
        wait_identified(self.cluster)

    @runs(WITHDRAW)
    def test_a_withdrawn_command_arrives_neither_from_the_sender_nor_from_a_mailbox(self) -> None:
        a, b, c = self.cluster

        def find(node: Node) -> dict[str, dict]:
            return {m["preview"]: m for m in node.json("msg", "list", "--topic", "late")["messages"]}

        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == "offline")
        waited = a.ctl("msg", "send", c.peer_id, "wrong", "--topic", "late", "--wait", "read", "--timeout", "5s", check=False)
        wrong = wait_until("a mailbox node has it", lambda: (m := find(a)["wrong"])["state"] == "held" and m)
        self.assertRegex(waited.out, f"offline; the message is still queued.* until {wrong['expires_at']}")
        # A mailbox node that was slow to respond looks like a recipient that did not acknowledge.
        Console(a).follow(find_hint(WITHDRAW, waited), codes=[1 if wrong["tries"] else 0])
        self.assertEqual([(m["id"], m["reason"]) for m in a.json("msg", "dead")["messages"]], [(wrong["id"], "cancelled")])
        self.assertIn("no longer queued", a.ctl("msg", "cancel", wrong["id"], check=False).err)

        b.stop()
        wait_until("it is seen offline", lambda: a.members()[b.peer_id] == "offline")
        unsure = a.ctl("--json", "msg", "cancel", a.json("msg", "send", c.peer_id, "unsure", "--topic", "late")["messages"][0]["id"], check=False)
        self.assertEqual((unsure.code, [p["peer_id"] for p in unsure.json["unconfirmed"]]), (1, [b.peer_id]))

        b.start()
        c.start()
        wait_identified(self.cluster)
        for sender in (a, b):  # each delivers in order, so anything that it still had arrives first
            sender.ctl("msg", "send", c.peer_id, "right", "--topic", "late", "--wait", "delivered")
        self.assertEqual(list(find(c)), ["right"])


class Restarts(HandlerCase):
    def test_a_waiting_watcher_outlasts_restarts_of_its_daemon_under_traffic(self) -> None:
        a, b, _ = self.cluster
        handled = self.write("handled", b"")
        watcher = self.watch(b, "note", f'echo "$(cat)" >>{handled}', "--wait-daemon=10m")
        sent: list[str] = []

        def send(count: int) -> None:
            for _ in range(count):
                sent.append(str(len(sent)))
                a.ctl("--json", "msg", "send", b.peer_id, "-", "--topic", "note", stdin=sent[-1])

        def has_handled(count: int) -> bool:
            self.assertIsNone(watcher.poll(), "the watcher has exited")
            return len(set(handled.read_text().split())) >= count

        for _ in range(5):
            b.stop()
            send(20)  # the watcher is busy with these when the daemon stops again
            b.start()
            wait_until("the watcher works again", lambda: has_handled(len(sent) - 18), pause=0.005)
        wait_until("all messages are handled", lambda: has_handled(len(sent)))
        self.assertEqual(handled.read_text().split(), sent)


class Shell(unittest.TestCase):
    def test_the_shipped_unit_runs_a_signed_command_once_even_if_it_restarts_the_daemon(self) -> None:
        net = self.enterContext(Net(1))
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-shell-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", tmp / "usr/local"))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && p2posctl init --cluster demo && "
                  "systemctl enable --now p2posd && p2posctl health --wait-for healthy --timeout 2m")
        self.assertEqual(server.shell("systemctl is-enabled p2pos-shell").out, "disabled\n")
        server.do("systemctl enable --now p2pos-shell")

        def send(command: str, key: str = "--admin-key @/root/p2pos-demo/admin.key") -> tuple[object, ...]:
            sent = server.shell(f"p2posctl --json msg send @all '{command}' --topic shell --wait reply --timeout 2m {key}")
            return tuple(sent.json["messages"][0].get(field) for field in ("outcome", "exit_code", "answer"))

        self.assertEqual(send("echo restart >>/root/runs; systemctl restart p2posd; cat\necho upgraded"), ("ok", 0, "upgraded\n"))
        self.assertEqual(send("echo failure >>/root/runs; exit 3"), ("failed", 3, ""))
        self.assertEqual(send("echo unsigned >>/root/runs", key=""), ("failed", 126, "the command is not signed by an admin"))
        self.assertEqual(server.do("cat /root/runs").split(), ["restart", "failure"])

    def test_the_script_refuses_what_must_not_run(self) -> None:
        valid = {"P2POS_MSG_SIGNED_BY": "admin", "P2POS_MSG_TYPE": "text/plain", "P2POS_MSG_EXPIRES_AT": "2999-01-01T00:00:00.000Z"}
        for change, expected in (({}, (0, "ran\n")), ({"P2POS_MSG_SIGNED_BY": ""}, (126, "")),
                                 ({"P2POS_MSG_TYPE": "application/vnd.p2pos.file"}, (126, "")),
                                 ({"P2POS_MSG_EXPIRES_AT": "2020-01-01T00:00:00.000Z"}, (126, ""))):
            answer = run([ROOT / "packaging/shell-handler.sh"], stdin="echo ran", env=valid | change, check=False)
            self.assertEqual((answer.code, answer.out), expected, change)
        for script, expected in (("cd /srv\r\necho ran\r\n", (126, "")), ("\ufeffcd /srv\necho ran\n", (126, "")),
                                 ("echo ran\n: '\r\n'\n", (0, "ran\n")), ("", (126, ""))):
            answer = run([ROOT / "packaging/shell-handler.sh"], stdin=script, env=valid, check=False)
            self.assertEqual((answer.code, answer.out), expected, script)


class Moving(unittest.TestCase):
    """`file accept NO DIR` with a mock daemon that names the source."""

    def accept(self, source: pathlib.Path, name: str, to: pathlib.Path) -> int:
        path = to.parent / "socket"
        path.unlink(missing_ok=True)
        with socket.create_server(str(path), family=socket.AF_UNIX) as listener:

            def serve() -> None:
                with listener.accept()[0] as client, client.makefile() as lines:
                    for request in map(json.loads, lines):
                        replies = [{"id": request["id"], "result": {"id": "1", "name": name, "reached": True}}]
                        if request["method"] == "file.accept":
                            replies.append({"method": "event", "params": {"type": "file.done", "id": "1", "path": str(source)}})
                        client.sendall("".join(json.dumps({"jsonrpc": "2.0", **r}) + "\n" for r in replies).encode())

            server = threading.Thread(target=serve, daemon=True)
            server.start()
            code = ctl("file", "accept", "1", to, socket_path=path, check=False).code
            server.join()
        return code

    @needs("users")
    def test_only_files_of_the_daemons_user_are_moved(self) -> None:
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        tree, to = top / "tree", top / "to"
        tree.mkdir()
        to.mkdir()
        (tree / "file").write_text("x")
        os.mkfifo(top / "fifo")
        os.chown(tree / "file", 12345, -1)
        for source in (tree, tree / "file", top / "fifo"):
            self.assertEqual((self.accept(source, "name", to), source.exists(), list(to.iterdir())), (73, True, []))
        os.chown(tree / "file", 0, -1)
        self.assertEqual(self.accept(tree, "../escaped", to), 73)
        self.assertEqual((self.accept(tree, "name", to), tree.exists(), (to / "name/file").read_text()), (0, False, "x"))


class Files(HandlerCase):
    def release(self, content: bytes) -> pathlib.Path:
        path = self.cluster.dir / "app.tar.gz"
        with tarfile.open(path, "w:gz") as tar:
            tar.add(self.write("version", content), "version")
        return path

    def tree(self, name: str) -> pathlib.Path:
        self.write(f"{name}/bin/run", b"#!/bin/sh\n", 0o4755)
        self.write(f"{name}/.hidden", b"")
        self.write(f"{name}/{'long' * 40}/{'ü' * 100}", os.urandom(300_000))
        top = self.cluster.dir / name
        (top / "empty").mkdir()
        (top / "bin/hidden").symlink_to("../.hidden")
        (top / "far").symlink_to(f"{'long' * 40}/{'ü' * 100}")
        self.write(name + os.fsdecode(b"/caf\xe9"), b"latin")
        for path in (top / "bin", top):
            os.utime(path, ns=(PAST_NS, PAST_NS))
        return top

    def test_the_deploy_example_installs_what_the_command_means_or_fails(self) -> None:
        a, b, c = self.cluster
        script = (ROOT / "packaging/examples/handlers/deploy.sh").read_text().replace("/srv/releases", str(b.dir / "releases"))
        self.watch(b, "deploy", str(self.write("deploy", script.encode(), 0o755)), "--attempts", "1")
        current = b.dir / "releases/current"
        a.ctl("file", "send", self.release(b"broken"), b.peer_id)
        self.assertIn(": received as app.copy2.tar.gz\n", a.ctl("file", "send", self.release(b"mended"), b.peer_id).out)
        self.assertEqual(a.json("file", "list")["messages"][0]["file"]["stored_as"], "app.copy2.tar.gz")
        (b.dir / "inbox/app.copy2.tar.gz").rename(b.dir / "inbox/app.tar.gz.2")  # as an earlier release has stored it
        self.command("deploy", b.peer_id, "app.tar.gz")
        # The handler has removed the mended archive, and the broken one is still there.
        self.assertIn("not in the inbox", self.command("deploy", b.peer_id, "app.tar.gz", code=1)[0]["answer"])
        # An offer that never arrives must not make an older file current.
        a.ctl("file", "send", self.release(b"stale"), b.peer_id, "--name", "lost.tar.gz")
        b.stop()
        c.stop()
        lost = a.json("file", "send", self.release(b"lost"), b.peer_id, "--name", "lost.tar.gz", "--no-wait")["messages"][0]["id"]
        a.ctl("file", "cancel", lost)
        a.stop()
        for node in self.cluster:
            node.start()
        wait_identified(self.cluster)
        self.watch(b, "deploy", str(self.cluster.dir / "deploy"), "--attempts", "1")
        self.command("deploy", b.peer_id, "lost.tar.gz", "--admin-key", self.cluster.admin_key, code=1)
        a.ctl("file", "send", self.release(b"mended"), b.peer_id, "--name", "lost.tar.gz")
        self.command("deploy", b.peer_id, "lost.tar.gz", "--admin-key", self.cluster.admin_key)
        c.ctl("file", "send", self.release(b"foreign"), b.peer_id)
        self.assertIn("several nodes", self.command("deploy", b.peer_id, "app.tar.gz", code=1)[0]["answer"])
        self.command("deploy", b.peer_id, "app.copy2.tar.gz", code=1)
        self.assertEqual((current / "version").read_bytes(), b"mended")
        self.command("deploy", b.peer_id, "--file", self.release(b"pinned"), "--admin-key", self.cluster.admin_key)
        self.assertEqual((current / "version").read_bytes(), b"pinned")
        self.command("deploy", b.peer_id, "--file", self.tree("site"))
        self.assertEqual((current / "bin/run").stat().st_mode & 0o7777, 0o755)

    def test_a_command_waits_for_its_file_and_rejects_a_changed_one(self) -> None:
        a, _, c = self.cluster
        c.ctl("config", "set", "file.accept", "ask")
        self.addCleanup(c.ctl, "config", "set", "file.accept", "members")
        a.ctl("msg", "send", c.peer_id, "--file", self.write("slow", b"right"), "--topic", "slow", "--wait", "delivered")
        number = c.json("msg", "list", "--topic", "slow")["messages"][0]["number"]
        self.assertEqual(c.rpc("msg.start", number=number)["attempt"], 0)
        stored = pathlib.Path(c.json("file", "accept", c.json("file", "list")["messages"][0]["id"])["path"])
        stored.write_bytes(b"wrong")
        handler = f'cat - "$P2POS_MSG_FILE" >{c.dir}/seen'
        self.assertEqual((self.watch(c, "slow", handler, "--once").wait(), (c.dir / "seen").exists()), (1, False))
        stored.write_bytes(b"right")
        self.assertEqual((self.watch(c, "slow", handler, "--once").wait(), (c.dir / "seen").read_text()), (0, "slowright"))

    def test_several_files_keep_their_time_and_executable_bit(self) -> None:
        a, b, _ = self.cluster
        sent = a.json("file", "send", self.write("tool", b"1", 0o6755), self.write("data", b"2", 0o666), "--to", b.peer_id)
        self.assertEqual([(m["file"], m["stored_as"]) for m in sent["messages"]], [("tool", "tool"), ("data", "data")])
        stats = [(b.dir / "inbox" / name).stat() for name in ("tool", "data")]
        self.assertEqual([(s.st_mode & 0o7777, s.st_mtime_ns) for s in stats], [(0o700, PAST_NS), (0o600, PAST_NS)])

    def test_the_recipient_lists_the_stored_name_for_a_sender_of_an_earlier_release(self) -> None:
        a, b, _ = self.cluster
        for data, stored in ((b"first", "pkg"), (b"second", "pkg.2")):
            a.ctl("file", "send", self.write("pkg", data), "--code")  # so that the node serves these bytes
            # An offer of an earlier release has no type.
            a.ctl("msg", "send", b.peer_id, f"{compute_root_hash(data)} {len(data)} pkg", "--topic", "p2pos.file",
                  "--wait", "read")
            self.assertEqual([n.json("file", "list")["messages"][0]["file"]["stored_as"] for n in (a, b)], [None, stored])

    def test_standard_input_is_sent_as_a_file(self) -> None:
        a, b, _ = self.cluster
        data = os.urandom(600_000)
        argv = [P2POSCTL, "--socket", a.socket, "file", "send", "-", b.peer_id]
        self.assertEqual(subprocess.run(argv, input=b"", capture_output=True, check=False).returncode, 64)  # noqa: S603
        subprocess.run([*argv, "--name", "piped"], input=data, capture_output=True, check=True)  # noqa: S603
        self.assertEqual((b.dir / "inbox/piped").read_bytes(), data)

    def test_a_directory_arrives_whole_also_by_code(self) -> None:
        a, b, c = self.cluster
        top = self.tree("tree")
        for name in ("tree", "tree.2"):
            self.assertEqual(a.json("file", "send", f"{top}/", b.peer_id)["messages"][0]["stored_as"], name)
            self.assertEqual(describe(b.dir / "inbox" / name), describe(top))
        self.assertEqual((b.dir / "inbox/tree/bin/run").stat().st_mode & 0o7777, 0o755)
        wait_until("no temporary file is left", lambda: not list((b.dir / "inbox").glob(".*")))
        code = b.json("file", "send", top, "--code")["code"]
        # Earlier releases store the archive as it is, so tar must be able to read it.
        with tarfile.open(next((b.dir / "files").iterdir())) as tar:
            self.assertEqual({".", *tar.getnames()}, set(describe(top)))
        b.stop()
        b.start()
        wait_identified(self.cluster)
        self.assertEqual(describe(pathlib.Path(c.json("file", "get", code, c.dir)["path"])), describe(top))
        self.assertFalse((c.dir / "inbox/tree").exists())
        (top / "link").symlink_to("../outside")
        refused = a.ctl("file", "send", top, b.peer_id, check=False)
        self.assertEqual(refused.code, 66)
        self.assertIn("tree/link is a link that may leave the directory", refused.err)

    def test_a_path_is_taken_literally(self) -> None:
        a, b, _ = self.cluster
        for name in ("report", "report ", " report", os.fsdecode(b"r\xe9sum\xe9"), "here/sub/file"):
            self.write(name, os.fsencode(name))
        top, inbox = self.cluster.dir, b.dir / "inbox"
        refused = a.ctl("file", "send", top / "report", self.write(".env", b"x"), "--to", b.peer_id, check=False)
        self.assertEqual(refused.code, 64)
        self.assertRegex(refused.err, r"/\.env': .*must not start with '\.'")
        for cwd, argv in ((top, ["file", "send", "report ", f" {b.peer_id}\r"]),
                          (top, ["file", "send", b"r\xe9sum\xe9", b.peer_id]),
                          (top, ["msg", "send", b.peer_id, "--topic", "literal", "--file", " report"]),
                          (top / "here", ["file", "send", ".", "sub/../sub/.", "--to", b.peer_id])):
            subprocess.run([P2POSCTL.resolve(), "--socket", a.socket, *argv], cwd=cwd, capture_output=True, check=True)  # noqa: S603
        wait_until("the command's file has arrived", (inbox / " report").exists)
        self.assertRegex(a.ctl("msg", "list", "--topic", "literal").out, r"literal +report\b")
        self.assertEqual([(inbox / name).read_bytes() for name in ("report ", " report", "r%E9sum%E9", "here/sub/file", "sub/file")],
                         [b"report ", b" report", b"r\xe9sum\xe9", b"here/sub/file", b"here/sub/file"])
        self.assertEqual(a.ctl("file", "send", top / "report", os.fsdecode(b"n\xe9"), check=False).code, 64)

    def test_the_reserve_follows_the_setting(self) -> None:
        _, b, _ = self.cluster
        self.assertEqual(b.rpc("file.new", size=0)["reserve"], 1 << 30)
        b.ctl("config", "set", "file.reserve", "5")
        self.assertEqual(b.rpc("file.new", size=0)["reserve"], 5 << 20)

    @timed  # the refusal must arrive before --timeout expires
    def test_a_member_that_accepts_no_messages_is_not_called_offline(self) -> None:
        a, _, c = self.cluster

        def restart(mode: str) -> None:
            c.stop()
            c.configure(msg={"mode": mode})
            c.start()
            wait_identified(self.cluster)

        restart("off")
        self.addCleanup(restart, "on")
        for argv in (("msg", "send", c.peer_id, "x", "--wait", "delivered", "--timeout", "5s"),
                     ("file", "send", self.write("unwanted", b"x"), c.peer_id), ("msg", "queue")):
            self.assertIn("online, but it accepts no messages (msg.mode is off", a.ctl(*argv, check=False).out)

    def test_an_archive_with_an_escaping_path_is_refused(self) -> None:
        a, b, _ = self.cluster
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w", format=tarfile.GNU_FORMAT) as tar:
            tar.addfile(tarfile.TarInfo("../../escaped"))
        raw = data.getvalue()[:1536]
        a.ctl("file", "send", self.write("bad.tar", raw), "--code")  # so that the node serves these bytes
        with Line(a) as line:
            line.ask("msg.send", to=[b.peer_id], topic="p2pos.file", type="text/plain; file=directory", body=f"{compute_root_hash(raw)} {len(raw)} bad.tar")
        wait_until("it is refused", lambda: "an entry that is not allowed" in a.ctl("file", "list").out)
        self.assertEqual([*self.cluster.dir.rglob("escaped"), *(b.dir / "inbox").glob("bad*")], [])

    def test_a_file_that_is_rewritten_never_arrives_torn(self) -> None:
        a, b, _ = self.cluster
        path, stop = self.write("image", bytes(16 << 20)), threading.Event()
        with path.open("r+b") as f, mmap.mmap(f.fileno(), 0) as memory:  # these writes leave the timestamps unchanged

            def rewrite() -> None:
                version = 0
                while not stop.wait(0.001):
                    version += 1
                    memory[:8] = b"%08d" % version
                    memory[-8:] = b"%08d" % version

            memory[:8] = memory[-8:] = b"%08d" % 0
            writer = threading.Thread(target=rewrite)
            writer.start()
            sent = a.ctl("file", "send", path, b.peer_id, check=False)
            stop.set()
            writer.join()
        if sent.code == 0:  # the writer got no CPU time meanwhile
            copy = (b.dir / "inbox/image").read_bytes()
            self.assertIn(int(copy[:8]) - int(copy[-8:]), (0, 1))
        else:
            self.assertEqual((sent.code, "changed while it was being read" in sent.err), (75, True))
