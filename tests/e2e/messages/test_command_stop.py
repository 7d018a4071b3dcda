# SPDX-License-Identifier: Apache-2.0
"""Stopping a command on all its recipients, its output in `msg show`, and topics without a handler."""
from __future__ import annotations

import pathlib
import shlex
import subprocess

from lib.abilities import needs
from lib.files import wait_identified
from lib.handlers import HandlerCase
from lib.members import demote, wait_same_snapshot
from lib.older import restart_as_older
from p2pos import P2POSCTL, Cluster, Line, Node, long_test, needs_older, run, wait_until

SHELL = 'eval "$(cat)"'


def is_locked(path: pathlib.Path) -> bool:
    return run(["flock", "-n", path, "true"], check=False).code != 0


class Base(HandlerCase):
    @property
    def sender(self) -> Node:
        return self.cluster[0]

    def send(self, topic: str, body: str, *to: Node, more: tuple[str, ...] = ("--wait", "delivered")) -> list[str]:
        return [m["id"] for m in self.sender.json("msg", "send", *(n.peer_id for n in to), body, "--topic", topic, *more)["messages"]]

    def cancel(self, message: str, *flags: str) -> tuple[int, dict[Node, str]]:
        answer = self.sender.ctl("--json", "msg", "cancel", message, *flags, check=False)
        nodes = {n.peer_id: n for n in self.cluster}
        return answer.code, {nodes[r["peer_id"]]: r["outcome"] for r in answer.json["recipients"]}

    def wait_state(self, node: Node, message: str, state: str) -> None:
        with Line(node) as line:
            wait_until(f"it is {state}", lambda: line.ask("msg.get", id=message)["result"]["message"]["command"]["state"] == state)

    def wait_for_reply(self, topic: str, to: Node) -> subprocess.Popen[str]:
        p = self.enterContext(subprocess.Popen(  # noqa: S603
            [P2POSCTL, "--socket", self.sender.socket, "msg", "send", to.peer_id, "x", "--topic", topic, "--wait", "reply", "--timeout", "3m"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(p.kill)
        return p

    def hold(self, name: str, first: str = "") -> tuple[str, pathlib.Path]:
        """A detached process that holds a lock until the test ends, and that lock, which exists once it is held."""
        lock = self.cluster.dir / name
        self.addCleanup(lock.unlink, missing_ok=True)
        script = f"{first} exec 9>{lock}.new; flock 9; mv {lock}.new {lock}; while [ -e {lock} ]; do sleep 1; done"
        return f"(setsid sh -c {shlex.quote(script)} >/dev/null 2>&1 &)", lock


class Stop(Base):
    def test_one_call_ends_the_whole_command_everywhere_and_nothing_else(self) -> None:
        a, b, c = self.cluster
        earlier, earlier_lock = self.hold("earlier")
        stubborn, lock = self.hold("stubborn", "trap '' TERM;")
        self.watch(b, "job", SHELL)
        self.watch(c, "job", "true")
        self.command("job", b.peer_id, earlier)
        script = f"echo begun; {stubborn}; sleep 300"
        ids = self.send("job", script, a, b, c, more=("--wait", "delivered", "--admin-key", self.cluster.admin_key))
        other, = self.send("job", script, a)
        wait_until("both run", lambda: lock.exists() and earlier_lock.exists())
        self.wait_state(c, ids[2], "done")
        self.assertEqual([n.ctl("msg", "cancel", ids[1], "--stop", "--all", check=False).code for n in (b, c)], [1, 1])
        self.assertEqual(self.cancel(ids[1], "--all"), (1, {a: "withdrawn", b: "started", c: "finished"}))
        self.assertTrue(is_locked(lock))

        self.assertEqual(self.cancel(ids[2], "--stop", "--all"), (0, {a: "withdrawn", b: "stopped", c: "finished"}))
        self.assertEqual((is_locked(lock), is_locked(earlier_lock)), (False, True))
        self.assertRegex(a.ctl("msg", "cancel", ids[1], "--stop").out, r"^.*: stopped; the command is not running and will not run\n$")
        self.assertEqual(self.command("job", b.peer_id, "echo repaired")[0]["answer"], "repaired\n")
        self.assertEqual([m["id"] for m in a.rpc("msg.take", topic="job", limit=9)["messages"]], [other])
        for node in (a, b):
            self.assertRegex(node.ctl("msg", "show", ids[1]).out, r"(?s)Command   stopped \(1 attempt\).*\nExit code 143\n\nOutput:\nbegun\n"
                             r"\nStandard error:\n.*the sender has stopped the command\n$")
        self.assertEqual(b.ctl("msg", "dead", "retry", ids[1], check=False).code, 1)

    def test_a_stop_behind_a_withdrawal_is_no_failure(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "hangs", "trap 'sleep 0.3; exit 1' TERM; sleep 300 & wait")  # it ends between two polls of the sender
        running, = self.send("hangs", "x", b)
        self.wait_state(b, running, "running")
        self.assertEqual(self.cancel(self.send("hangs", "y", b)[0], "--all"), (0, {b: "withdrawn"}))
        self.assertEqual(self.cancel(running, "--stop", "--all"), (0, {b: "stopped"}))
        wait_until("its report is stored", lambda: a.rpc("msg.get", id=running)["message"].get("result_id"))
        a.ctl("msg", "dead")  # follows the count in the database's queue
        self.assertNotIn("message_failed", [p["code"] for p in a.status()["problems"]])

    def test_a_stop_leaves_no_process_of_an_earlier_attempt(self) -> None:
        b = self.cluster[1]
        script, lock = self.hold("first")
        self.watch(b, "again", SHELL)
        sent, = self.send("again", f"[ $P2POS_MSG_ATTEMPT = 1 ] || sleep 300; {script}; until [ -e {lock} ]; do sleep 0.1; done; false", b)
        wait_until("it runs again", lambda: b.rpc("msg.get", id=sent)["message"]["command"]["attempts"] == 2)
        self.assertEqual((self.cancel(sent, "--stop"), is_locked(lock)), ((0, {b: "stopped"}), False))

    def test_a_daemon_that_a_handler_starts_and_ends_leaves_no_zombie(self) -> None:
        b = self.cluster[1]
        script = "pid=$(sleep 60 >/dev/null 2>&1 & echo $!); kill $pid; while kill -0 $pid; do sleep 0.05; done; echo gone"
        self.watch(b, "daemon", "exec timeout 20 sh", "--attempts", "1")  # unlike a shell, timeout reaps only its own child
        self.assertEqual(self.command("daemon", b.peer_id, script)[0]["answer"], "gone\n")

    def test_a_waiting_sender_learns_of_a_missing_handler_and_of_a_stop_between_attempts(self) -> None:
        a, b, _ = self.cluster
        waiting = self.wait_for_reply("typo", b)
        self.assertIn("has no handler running for topic 'typo'", waiting.stderr.readline())
        later, = self.send("typo", "later", b)
        self.assertIn("has no handler running", a.ctl("msg", "show", later).err)
        with Line(b) as watcher:
            taken, = watcher.ask("msg.take", topic="typo", hold=True)["result"]["messages"]
            self.assertEqual(a.rpc("msg.refresh", ids=[later])["unhandled"], [])  # a busy handler is not a missing one
            watcher.ask("msg.finish", number=taken["number"], exit_code=3, retry=True)
            self.assertEqual(self.cancel(taken["id"], "--stop"), (0, {b: "stopped"}))
            self.assertIn("error", watcher.ask("msg.start", number=taken["number"]))
        self.assertRegex(waiting.stdout.read(), "FAILED: exit code 3 after 1 attempt: cancelled\n$")
        self.assertEqual((waiting.wait(), a.rpc("msg.refresh", ids=[later])["unhandled"]), (1, [later]))

    def test_show_has_the_output_of_a_command_that_no_client_waited_for(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "show", r"printf 'up\033[2J\n'")
        sent, = self.send("show", "x", b, more=())
        result = wait_until("it has a result", lambda: a.json("msg", "show", sent).get("result"))
        self.assertEqual(result, {"outcome": "ok", "exit_code": 0, "answer": "up\033[2J\n"})
        self.assertRegex(a.ctl("msg", "show", sent).out, "\nExit code 0\n\nOutput:\nup[^\033]+$")

    def test_a_command_that_outlives_its_daemon_is_stopped_when_that_returns(self) -> None:
        _, b, c = self.cluster
        script, lock = self.hold("outlives")
        self.watch(b, "away", SHELL)
        sent, _ = self.send("away", f"{script}; sleep 300", b, c)
        wait_until("it runs", lock.exists)
        b.stop()
        wait_until("it is seen offline", lambda: self.sender.members()[b.peer_id] == "offline")
        offline = self.cancel(sent, "--stop", "--all")
        b.start()
        wait_identified(self.cluster)
        self.assertEqual((offline, is_locked(lock)), ((1, {b: "offline", c: "withdrawn"}), True))
        self.assertEqual((self.cancel(sent, "--stop", "--all"), is_locked(lock)), ((0, {b: "stopped", c: "withdrawn"}), False))

    @long_test
    def test_a_reader_that_reports_no_end_is_not_confirmed(self) -> None:
        _, b, _ = self.cluster
        sent, = self.send("plain", "x", b)
        b.rpc("msg.take", topic="plain")
        self.assertEqual(self.cancel(sent, "--stop"), (1, {b: "stopping"}))
        self.assertEqual(b.rpc("msg.take", topic="plain")["messages"], [])


@long_test
class CutOff(Base):
    def test_a_signed_command_starts_when_the_quorum_returns(self) -> None:
        a, b, c = self.cluster
        sent, = self.send("job", "x", b, more=("--wait", "delivered", "--admin-key", self.cluster.admin_key))
        log = self.write("watch.log", b"")
        a.stop()
        c.stop()
        self.watch(b, "job", "true", "--from", "admins", prefix=f"exec 2>{log};")
        wait_until("it says why it waits", lambda: "waits for quorum" in log.read_text())
        c.start()
        self.wait_state(b, sent, "done")


@long_test
@needs("mounts")
class FullDisk(Base):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(2))
        run(["mount", "-t", "tmpfs", "-o", "size=32m,mode=700", "tmpfs", cls.cluster[1].dir])
        cls.addClassCleanup(run, ["umount", "--lazy", cls.cluster[1].dir])
        cls.addClassCleanup(cls.cluster[1].stop)
        wait_identified(cls.cluster.form())

    def test_a_command_that_fills_the_disk_is_ended(self) -> None:
        b = self.cluster[1]
        script, lock = self.hold("fills")
        self.watch(b, "job", SHELL)
        sent, = self.send("job", f"cat /dev/zero >{b.dir}/junk; {script}; sleep 300", b)
        wait_until("the disk is full", lock.exists)
        self.assertEqual(self.cancel(sent, "--stop"), (1, {b: "no_answer"}))
        wait_until("it has ended", lambda: not is_locked(lock))
        (b.dir / "junk").unlink()
        self.wait_state(b, sent, "failed")
        self.assertEqual(self.cancel(sent, "--stop"), (0, {b: "finished"}))


@long_test
class NonVoting(Base):
    @property
    def sender(self) -> Node:
        return self.cluster[1]

    def test_members_without_a_connection_and_copies_on_a_mailbox_node(self) -> None:
        voter, sender, worker = self.cluster
        demote(self.cluster, sender, worker)
        wait_same_snapshot(*self.cluster)
        self.watch(worker, "job", SHELL)
        sent, = self.send("job", "sleep 300", worker, more=("--wait", "delivered", "--admin-key", self.cluster.admin_key))
        self.wait_state(worker, sent, "running")
        sender.stop()
        sender.start()
        self.cluster.wait_full()
        wait_until("they are not connected", lambda: worker.peer_id not in [p["peer_id"] for p in sender.ask("peer.list")["peers"]])
        self.assertEqual(self.cancel(sent, "--stop"), (0, {worker: "stopped"}))

        def send_to_mailbox() -> str:
            held, = self.send("late", "wrong", worker, more=())
            wait_until("the voter has it", lambda: sender.rpc("msg.get", id=held)["message"]["state"] == "held")
            return held

        worker.stop()
        wait_until("it is seen offline", lambda: sender.members()[worker.peer_id] == "offline")
        stranded, deleted = send_to_mailbox(), send_to_mailbox()
        for _ in range(2):
            self.assertEqual(self.cancel(deleted, "--stop"), (0, {worker: "withdrawn"}))
        voter.stop()
        wait_until("it is seen offline", lambda: sender.members()[voter.peer_id] == "offline")
        unsure = sender.ctl("msg", "cancel", stranded, "--stop", check=False)
        self.assertEqual((unsure.code, "may still deliver a copy" in unsure.out), (1, True))
        self.assertEqual(self.cancel(stranded, "--stop"), (1, {worker: "offline"}))
        worker.start()
        voter.start()
        wait_until("the recipient confirms", lambda: self.cancel(stranded, "--stop")[0] == 0)
        voter.ctl("msg", "send", worker.peer_id, "right", "--topic", "late", "--wait", "delivered")
        self.assertEqual([m["body"] for m in worker.rpc("msg.take", topic="late", limit=9)["messages"]], ["right"])


@needs_older
class Mixed(Base):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(2)).form()

    def test_an_earlier_release_opens_the_database_and_stops_a_command(self) -> None:
        _, b = self.cluster
        self.watch(b, "job", SHELL, "--once")
        stopped, = self.send("job", "sleep 300", b)
        self.wait_state(b, stopped, "running")
        self.assertEqual(self.cancel(stopped, "--stop"), (0, {b: "stopped"}))
        (running,), (waiting,) = self.send("job", "sleep 300", b), self.send("job", "true", b)
        restart_as_older(b)
        wait_identified(self.cluster)
        self.watch(b, "job", "exec sleep 300")
        self.wait_state(b, running, "running")  # so the stopped one was not offered again
        self.assertEqual(self.cancel(waiting, "--stop"), (0, {b: "withdrawn"}))
        self.assertEqual(self.cancel(running, "--stop"), (0, {b: "stopped"}))
