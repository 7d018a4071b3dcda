# SPDX-License-Identifier: Apache-2.0
"""What was accepted arrives, is still waiting, or is reported."""
import contextlib
import os
import pathlib
import random
import resource
import sqlite3
import subprocess
import unittest

from lib.abilities import needs
from lib.advice import Console, mark_followed, runs
from lib.files import PIECE, compute_root_hash, read_inbox, wait_identified
from lib.handlers import HandlerCase
from p2pos import P2POSCTL, Cluster, Line, Node, run, wait_until


def list_problems(node: Node) -> set[str]:
    return {p["code"] for p in node.ask("node.status")["problems"]}


def list_dead_files(node: Node) -> dict[str, str]:
    return {m["preview"].split()[-1]: m["id"] for m in node.json("msg", "dead")["messages"] if m["topic"] == "p2pos.file"}


class DeadLetters(HandlerCase):
    def wait_problem(self, *nodes: Node) -> None:
        for node in self.cluster:
            wait_until("only those nodes warn", lambda n=node: ("message_failed" in list_problems(n)) == (n in nodes))

    @runs("fix the cause, then retry it there: p2posctl msg dead retry %s")
    def test_a_failed_handler_is_a_problem_on_both_nodes_until_it_succeeds(self) -> None:
        a, b, _ = self.cluster
        fixed = b.dir / "fixed"
        self.watch(b, "certificate", f"[ -e {fixed} ]", "--attempts", "1")
        sent = a.json("msg", "send", b.peer_id, "x", "--topic", "certificate")["messages"][0]["id"]
        self.wait_problem(a, b)
        for node in (a, b):
            self.assertEqual(node.status()["verdict"]["level"], "warning")
            self.assertEqual([(m["id"], m["reason"]) for m in self.dead(node, "certificate")], [(sent, "handler_failed")])
        refusal = a.ctl("msg", "dead", "retry", sent, check=False).err
        recipient = self.dead(a, "certificate")[0].get("name") or b.peer_id
        self.assertIn(f"here: its handler failed in every attempt; it can be retried only on its recipient, {recipient}", refusal)
        fixed.touch()
        Console(b).follow(refusal)
        self.wait_problem()

    def test_a_failed_shell_script_is_a_problem_only_on_its_sender(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "shell", "false", "--attempts", "1")
        sent = self.command("shell", b.peer_id, "x", code=1)[0]["id"]
        self.assertEqual([m["id"] for m in self.dead(b, "shell")], [sent])
        self.wait_problem(a)
        a.ctl("msg", "dead", "drop", sent)
        self.wait_problem()

    @runs("retry or drop its dead letter; list them: p2posctl msg dead")
    def test_a_refused_file_is_kept_for_a_retry_until_it_is_dropped(self) -> None:
        a, b, _ = self.cluster
        b.ctl("config", "set", "file.accept", "off")
        for name in ("wanted", "unwanted"):
            path = self.write(name, name.encode())
            self.assertEqual(a.ctl("file", "send", path, b.peer_id, check=False).code, 1)
            path.unlink()
        self.wait_problem(a)
        advice = a.ctl("status", check=False).out
        dead = wait_until("both are dead letters", lambda: len(found := list_dead_files(a)) == 2 and found)
        a.ctl("msg", "dead", "drop", dead["unwanted"])
        wait_until("only that copy is deleted", lambda: not (a.dir / "files" / compute_root_hash(b"unwanted")).exists())
        b.ctl("config", "set", "file.accept", "members")
        a.ctl("msg", "dead", "retry", dead["wanted"])
        wait_until("it arrives", lambda: read_inbox(b) == {"wanted": b"wanted"})
        self.wait_problem()
        mark_followed(advice)


class Dropping(HandlerCase):
    def test_several_pages_of_dead_letters_are_dropped_at_once(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "many", "false", "--attempts", "1")
        self.command("many", b.peer_id, "x", code=1)
        with Line(a) as line:
            for _ in range(120):
                line.ask("msg.send", to=[b.peer_id], topic="p2pos.file", body="an invalid offer", lazy=True)
        dead = wait_until("all have failed", lambda: len(found := a.rpc("msg.list", dead=True, limit=500)["messages"]) == 121 and found)
        wait_until("both warn", lambda: all("message_failed" in list_problems(n) for n in (a, b)))
        for argv in (("drop", "--all"), ("drop", "1", "--all", "--yes"), ("retry", "--all", "--yes"), ("--all", "--yes")):
            self.assertEqual(a.ctl("msg", "dead", *argv, check=False).code, 64, argv)
        a.ctl("msg", "dead", "drop", *(str(m["number"]) for m in dead[:2]))
        for node, count in (a, 119), (b, 1), (b, 0):
            told = node.json("msg", "dead", "drop", "--all", "--yes")
            self.assertEqual((told["changed"], told["dropped"]), (count > 0, count))
        wait_until("the problem ends", lambda: all("message_failed" not in list_problems(n) for n in (a, b)))


class Unhandled(unittest.TestCase):
    def test_a_command_without_a_handler_is_reported_when_it_can_no_longer_run(self) -> None:
        def reasons(node: Node) -> dict[str, str]:
            return {m["topic"]: m["reason"] for m in node.rpc("msg.list", dead=True)["messages"]}

        cluster = self.enterContext(Cluster(2))
        a, b = cluster.form()
        for topic, life in ("typo", "1m"), ("later", "7d"):
            a.ctl("msg", "send", b.peer_id, "x", "--topic", topic, "--ttl", life, "--wait", "delivered")
        b.stop()
        with contextlib.closing(sqlite3.connect(b.dir / "messages.db")) as db, db:
            db.execute("UPDATE messages SET expires = expires - 120000")
        b.start()
        for node in cluster:
            wait_until("it has expired", lambda n=node: reasons(n) == {"typo": "expired"} and "command_expired" in list_problems(n))
        a.ctl("member", "remove", b.peer_id, "--admin-key", cluster.admin_key, "--yes", "--force")
        wait_until("its recipient is gone", lambda: reasons(a).get("later") == "no_result" and "message_failed" in list_problems(a))


class Waiting(HandlerCase):
    def test_a_backlog_of_several_pages_arrives_behind_that_of_an_offline_sender(self) -> None:
        a, b, c = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        with Line(c) as line:
            for i in range(501):
                line.ask("msg.send", to=[b.peer_id], topic="p2pos.file", body=f"{compute_root_hash(b'x')} 1 never{i}", lazy=True)
        c.ctl("msg", "send", b.peer_id, "all are offered", "--wait", "delivered")
        c.stop()
        wait_until("it is gone", lambda: c.peer_id not in [p["peer_id"] for p in b.json("peer", "list")["peers"]])
        files = {f"log{i}": b"%d" % i for i in range(120)}
        paths = [self.write(name, data) for name, data in files.items()]
        for some in (paths[:60], paths[60:]):
            a.ctl("file", "send", *some, "--to", b.peer_id, "--no-wait")
        a.ctl("msg", "send", b.peer_id, "all are offered", "--wait", "delivered")
        b.ctl("config", "set", "file.accept", "members")
        wait_until("all have arrived", lambda: read_inbox(b) == files)


class Order(HandlerCase):
    def test_files_of_one_name_are_numbered_in_the_order_of_sending(self) -> None:
        a, b, _ = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        files = {"a.jpg": bytes(40 * PIECE), **{f"a.copy{i}.jpg": b"%d" % i for i in range(2, 7)}}
        for data in files.values():
            a.ctl("file", "send", self.write("a.jpg", data), b.peer_id, "--no-wait")
        a.ctl("msg", "send", b.peer_id, "all are offered", "--wait", "delivered")
        b.ctl("config", "set", "file.accept", "members")
        wait_until("all have arrived", lambda: len(read_inbox(b)) == len(files))
        self.assertEqual({name: data[:8] for name, data in read_inbox(b).items()}, {name: data[:8] for name, data in files.items()})

    def test_a_file_behind_a_stalled_one_is_reported(self) -> None:
        a, _, c = self.cluster
        c.ctl("config", "set", "file.accept", "ask")
        first = a.json("file", "send", self.write("log", b"first"), c.peer_id, "--no-wait")["messages"][0]["id"]
        obstacle = c.dir / f"inbox/.{first}.part"
        obstacle.mkdir(parents=True)
        c.ctl("config", "set", "file.accept", "members")
        wait_until("it has stalled", lambda: "file_stalled" in list_problems(c))
        answer = a.ctl("file", "send", self.write("log", b"second"), c.peer_id, check=False)
        self.assertIn("an earlier file of that name is stalled: a write to the inbox has failed", answer.out)
        obstacle.rmdir()
        wait_until("both arrive", lambda: read_inbox(c) == {"log": b"first", "log.2": b"second"})
        wait_until("the problem ends", lambda: "file_stalled" not in list_problems(c))


class Repairs(HandlerCase):
    def test_a_name_that_is_used_up_waits_and_blocks_no_other_file(self) -> None:
        a, b, _ = self.cluster
        (b.dir / "inbox").mkdir(exist_ok=True)
        for i in range(1, 1001):
            (b.dir / "inbox" / (f"log.{i}" if i > 1 else "log")).touch()
        answer = a.ctl("file", "send", self.write("log", b"new"), b.peer_id, check=False)
        self.assertEqual(answer.code, 1)
        self.assertIn("it tries again until the offer expires: the inbox holds too many files with one name", answer.out)
        self.assertIn("file_stalled", list_problems(b))
        for node, state, place in ((a, "offered", "its recipient"), (b, "waits", "this node")):
            note = f"is stalled on {place}: the inbox holds too many files with one name"
            listed = wait_until("the list has the cause", lambda n=node, note=note: note in (r := n.ctl("file", "list")).err and r)
            self.assertRegex(listed.out, r"stalled .* log")
            wait_until("the state is kept", lambda n=node, s=state: n.ask("file.list")["messages"][0]["file"]["state"] == s)
        a.ctl("file", "send", self.write("other", b"1"), b.peer_id)
        command = [P2POSCTL, "--socket", a.socket, "msg", "send", b.peer_id, "--topic", "t", "--wait", "reply", "--file", self.write("log", b"new")]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as waiting:
            self.assertIn("too many files with one name", next(line for line in waiting.stderr if "cannot receive" in line))
            waiting.kill()
        (b.dir / "inbox/log.2").unlink()
        (b.dir / "inbox/log").unlink()
        wait_until("it arrives", lambda: read_inbox(b).get("log") == b"new")
        wait_until("the problem ends", lambda: "file_stalled" not in list_problems(b))
        wait_until("no file is stalled", lambda: all("stalled" not in n.ctl("file", "list").out for n in (a, b)))

    def test_a_lack_of_file_descriptors_on_either_side_loses_nothing(self) -> None:
        a, b, _ = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        self.addCleanup(b.ctl, "config", "set", "file.accept", "members")
        for node, sign in ((a, "file_interrupted"), (b, "file_postponed")):
            b.ctl("config", "set", "log.level", "debug")
            offer = a.json("file", "send", self.write(f"{node.name}.txt", b"x"), b.peer_id, "--no-wait")["messages"][0]["id"]
            a.ctl("msg", "send", b.peer_id, "it is offered", "--wait", "delivered")
            seen = b.log().count(sign)
            with Line(b) as line:
                line.ask("node.health")
                limits = resource.prlimit(node.proc.pid, resource.RLIMIT_NOFILE)
                resource.prlimit(node.proc.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
                try:
                    line.ask("file.accept", id=offer)
                    wait_until("an attempt has failed", lambda sign=sign, seen=seen: b.log().count(sign) > seen)
                finally:
                    resource.prlimit(node.proc.pid, resource.RLIMIT_NOFILE, limits)
            wait_until("it arrives", lambda n=node: read_inbox(b).get(f"{n.name}.txt") == b"x")


@needs("mounts")
class SmallDisk(unittest.TestCase):
    def mount(self, path: pathlib.Path, size: str) -> None:
        path.mkdir(exist_ok=True)
        run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "tmpfs", path])
        self.addCleanup(run, ["umount", "--lazy", path])

    def fill(self, path: pathlib.Path) -> None:
        with contextlib.suppress(OSError):
            path.write_bytes(bytes(32 << 20))

    def test_every_refusal_names_the_full_disk(self) -> None:
        cluster = self.enterContext(Cluster(2))
        a, b = cluster
        self.mount(a.dir, "24m")
        wait_identified(cluster.form())
        a.ctl("msg", "send", b.peer_id, "hello", "--wait", "delivered")
        body = cluster.dir / "body"
        body.write_bytes(os.urandom(900_000))
        self.fill(a.dir / "junk")
        for argv in (("file", "send", body, b.peer_id), ("msg", "send", b.peer_id, f"@{body}"), ("config", "set", "log.level", "error")):
            self.assertRegex(a.ctl(*argv, check=False).err, "disk space|free space")
        for text in (f"@{body}", "short"):
            self.assertIn("the disk of the data directory is full", a.ctl("msg", "send", b.peer_id, text, check=False).err)

    def test_each_file_arrives_once_after_random_faults(self) -> None:
        seed = int(os.environ.get("SEED", "1"))
        rng = random.Random(seed)  # noqa: S311
        cluster = self.enterContext(Cluster(2))
        wait_identified(cluster.form())
        a, b = cluster
        self.mount(b.dir / "inbox", "16m")
        junk, source, accepted = b.dir / "inbox/.junk", cluster.dir / "source", {}
        for step in range(40):
            action = rng.choice(["send"] * 4 + ["fill", "free", "switch off", "switch on", "kill a", "kill b"])
            if action == "send":
                source.write_bytes(data := rng.randbytes(rng.choice([1, PIECE + 1])))
                a.ctl("file", "send", source, b.peer_id, "--name", f"file{step}", "--no-wait")
                accepted[f"file{step}"] = data
            elif action == "fill":
                self.fill(junk)
            elif action == "free":
                junk.unlink(missing_ok=True)
            elif action.startswith("switch"):
                b.ctl("config", "set", "file.accept", "off" if action == "switch off" else "members")
            else:
                node = a if action == "kill a" else b
                node.kill()
                node.start()
        junk.unlink(missing_ok=True)
        b.ctl("config", "set", "file.accept", "members")
        wait_until(f"each file has arrived or is reported (seed {seed})", lambda: {*read_inbox(b), *list_dead_files(a)} == set(accepted))
        for dead in list_dead_files(a).values():
            a.ctl("msg", "dead", "retry", dead)
        wait_until(f"each file has arrived once (seed {seed})", lambda: read_inbox(b) == accepted)
        for node in cluster:
            wait_until("no problem is left", lambda n=node: not {"message_failed", "file_stalled"} & list_problems(n))
