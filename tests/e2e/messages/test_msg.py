# SPDX-License-Identifier: Apache-2.0
"""Messages between members with `p2posctl msg`. KILLS sets the number of kills in the crash test; the default is 30."""
from __future__ import annotations

import base64
import contextlib
import json
import os
import random
import signal
import sqlite3
import subprocess
import threading
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, runs
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, Failed, Line, Net, Node, long_test, wait_until

QUEUE = "show the queues: p2posctl msg queue"
SWITCH = "enable messaging: p2posctl config set msg.mode on, then restart the node"
KILLS = int(os.environ.get("KILLS", "30"))


def listed(node: Node, *more: str) -> list[dict]:
    """Returns all messages, newest first, by reading every page."""
    found: list[dict] = []
    before: tuple[str, ...] = ()
    while True:
        page = node.json("msg", "list", "--limit", "500", *before, *more)
        found += page["messages"]
        if page["next"] is None:
            return found
        before = ("--before", str(page["next"]))


class Messages(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(3).__enter__()
        cls.cluster.form()

    @classmethod
    def tearDownClass(cls) -> None:
        cls.cluster.__exit__(None, None, None)

    def watch(self, node: Node, *more: str) -> subprocess.Popen[str]:
        p = subprocess.Popen([str(P2POSCTL), "--socket", str(node.socket), "msg", "watch", *more],  # noqa: S603
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(p.communicate)
        self.addCleanup(p.kill)
        return p

    def test_online_recipients_get_a_message_immediately(self) -> None:
        a, b, _ = self.cluster
        told = a.json("msg", "send", b.peer_id, "the disk is full", "--wait", "delivered")
        self.assertEqual(told["messages"][0]["state"], "delivered")
        got = b.json("msg", "watch", "--once")
        self.assertEqual((got["body"], got["peer_id"], got["state"]), ("the disk is full", a.peer_id, "delivered"))
        wait_until("it is read", lambda: listed(b)[0]["state"] == "read")

    def test_offline_recipients_get_their_messages_later_in_order(self) -> None:
        a, _, c = self.cluster
        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == "offline")
        a.ctl("msg", "send", c.peer_id, "number 0", "--lazy", "--topic", "away")
        with Line(a) as line:
            for i in range(1, 120):
                line.ask("msg.send", to=[c.peer_id], body=f"number {i}", topic="away", lazy=True)
        wait_until("the lazy writes are done", lambda: len(listed(a, "--topic", "away")) == 120)
        reached = {p["peer_id"]: p["reached"] for p in a.json("msg", "queue")["peers"]}
        self.assertIs(reached.get(c.peer_id), False)
        c.start()
        wait_until("all arrive", lambda: len(listed(c, "--topic", "away")) == 120)
        self.assertEqual([m["preview"] for m in listed(c, "--topic", "away")], [f"number {i}" for i in reversed(range(120))])
        wait_until("all are confirmed", lambda: a.json("msg", "queue")["peers"] == [])

    def test_a_request_collects_the_replies_of_all_recipients(self) -> None:
        a, b, c = self.cluster
        for node in (b, c):
            self.watch(node, "--topic", "disk", "--exec", f'read x; echo "$x {node.port} for $P2POS_MSG_FROM"')
        told = a.json("msg", "send", b.peer_id, c.peer_id, "free:", "--topic", "disk", "--wait", "reply")
        self.assertEqual({m["peer_id"]: m["answer"] for m in told["messages"]},
                         {n.peer_id: f"free: {n.port} for {a.peer_id}\n" for n in (b, c)})
        # The node may be publishing its keys at this moment.
        wait_until("no reply is left unread", lambda: a.json("msg", "queue")["peers"] == [])

    def test_a_failed_handler_gets_the_message_again(self) -> None:
        a, b, _ = self.cluster
        mark = b.dir / "second"
        p = self.watch(b, "--topic", "retry", "--exec", f"cat; [ -e {mark} ] || {{ touch {mark}; exit 3; }}")
        told = a.json("msg", "send", b.peer_id, "x", "--topic", "retry", "--wait", "reply")
        self.assertEqual(told["messages"][0]["answer"], "x")
        p.kill()
        self.assertIn("exited with status 3", p.communicate()[1])

    def test_a_second_reader_gets_the_message_of_one_that_died(self) -> None:
        a, b, _ = self.cluster
        began = b.dir / "began"
        first = self.watch(b, "--topic", "hand", "--exec", f"touch {began}; exec sleep 1000")
        a.ctl("msg", "send", b.peer_id, "whose?", "--topic", "hand")
        wait_until("the handler has started", began.exists)
        first.kill()
        self.assertEqual(b.json("msg", "watch", "--topic", "hand", "--once")["body"], "whose?")

    def test_two_waiting_readers_get_one_message_each(self) -> None:
        a, b, _ = self.cluster
        for body in ("one", "two"):
            a.ctl("msg", "send", b.peer_id, body, "--topic", "shared", "--wait", "delivered")
        call = b'{"jsonrpc":"2.0","id":1,"method":"msg.take","params":{"topic":"shared","wait_ms":50000}}\n'
        with Line(b) as line:
            line.send(2 * call)
            got = [m["body"] for _ in range(2) for m in line.read()["result"]["messages"]]
        self.assertEqual(got, ["one", "two"])

    def test_a_batch_gets_one_response(self) -> None:
        a, b, _ = self.cluster
        send = [{"jsonrpc": "2.0", "id": i, "method": "msg.send", "params": {"to": [b.peer_id], "body": str(i), "topic": "batch"}} for i in (1, 2)]
        with Line(a) as line:
            line.send(send)
            by_id = {one["id"]: one["result"] for one in line.read()}
        self.assertEqual([(by_id[i]["messages"][0]["peer_id"], by_id[i]["failed"]) for i in (1, 2)], [(b.peer_id, [])] * 2)

    def test_waiting_readers_resume_when_the_limit_of_taken_messages_has_room(self) -> None:
        a, b, _ = self.cluster
        with Line(a) as line:
            for i in range(401):
                line.ask("msg.send", to=[b.peer_id], body=str(i), topic="many", lazy=True)
        wait_until("all are there", lambda: len(listed(b, "--topic", "many")) == 401)
        with Line(b) as busy, Line(b) as idle:
            for _ in range(4):
                taken = busy.ask("msg.take", topic="many", limit=100)["result"]["messages"]
            idle.send({"jsonrpc": "2.0", "id": 1, "method": "msg.take", "params": {"topic": "many", "wait_ms": 50000}})
            self.assertEqual(idle.ask("msg.take", topic="many")["result"]["messages"], [])  # the first request is waiting by now
            busy.ask("msg.read", ids=[taken[0]["id"]])
            self.assertEqual([m["body"] for m in idle.read()["result"]["messages"]], ["400"])

    def test_a_sender_can_wait_for_a_read_receipt(self) -> None:
        a, b, _ = self.cluster
        asked = subprocess.Popen([str(P2POSCTL), "--json", "--socket", str(a.socket), "msg", "send", b.peer_id, "seen?",  # noqa: S603
                                  "--topic", "seen", "--wait", "read"], stdout=subprocess.PIPE, text=True)
        b.ctl("msg", "watch", "--topic", "seen", "--once")
        self.assertEqual(json.loads(asked.communicate()[0])["messages"][0]["state"], "read")

    def test_only_commands_signed_by_an_admin_are_run(self) -> None:
        a, b, c = self.cluster
        key = self.cluster.admin_key
        ran = b.dir / "ran"
        self.watch(b, "--topic", "deploy", "--from", "admins", "--exec", f"cat >>{ran}; echo $P2POS_MSG_SIGNED_BY")
        a.ctl("msg", "send", b.peer_id, "by a member ", "--topic", "deploy")
        told = a.json("msg", "send", b.peer_id, "by an admin ", "--topic", "deploy", "--wait", "reply", "--admin-key", key)
        admin = a.json("member", "history")["snapshots"][0]["issuer_peer_id"]
        self.assertEqual((ran.read_text(), told["messages"][0]["answer"]), ("by an admin ", admin + "\n"))
        b.wait_log("not_signed_by_an_admin")
        # This admin key has no proof from the cluster's system key.
        foreign = Node(c.dir / "strange")
        foreign.init("demo")
        a.ctl("msg", "send", b.peer_id, "by a stranger ", "--topic", "deploy", "--admin-key", f"@{foreign.admin_key}")
        a.json("msg", "send", b.peer_id, "again ", "--topic", "deploy", "--wait", "reply", "--admin-key", key)
        self.assertEqual(ran.read_text(), "by an admin again ")

    def test_two_people_chat_on_terminals(self) -> None:
        a, b, _ = self.cluster
        screens = [Terminal([P2POSCTL, "--socket", n.socket, "msg", "chat", to.peer_id], 60) for n, to in ((a, b), (b, a))]

        def seen(screen: Terminal, text: str) -> None:
            wait_until(f"{text!r} is seen", lambda: all([s.read() for s in screens]) and text in screen.text)

        here, there = screens
        seen(here, "\n(online")
        seen(there, "\n(online")
        there.press("half a thoughx\x7ft")
        here.press("a word that comes between 你好, long enough for the next line\r")
        seen(there, "next line")
        rest = there.text[there.text.index("a word that"):].splitlines()[1]
        self.assertTrue(rest.startswith(" " * 10), there.text)  # the peer's continuation lines are indented, so they cannot imitate ours
        seen(there, "> half a thought")
        there.press("\r")
        seen(here, "half a thought")
        b.stop()
        here.press("and now?\r")
        seen(here, "(offline, 1 not delivered yet) >")
        seen(there, "(p2posd is not responding) >")
        b.start()
        seen(there, "and now?")
        seen(here, "and now?\n(online, read) >")
        here.press("\x04")
        self.assertEqual(here.end(), 0)
        there.press("\x03")
        self.assertEqual(there.end(), -signal.SIGINT)

    def test_a_group_is_created_changed_and_left(self) -> None:
        a, b, c = self.cluster

        def members(node: Node) -> list[set[str]]:
            return [set(g["members"]) for g in node.json("group", "list")["groups"]]

        a.ctl("group", "create", "ops", b.peer_id)
        wait_until("b hears of it", lambda: members(b) == [{a.peer_id, b.peer_id}])
        self.assertEqual(members(c), [])
        refused = b.ctl("group", "add", "ops", c.peer_id, check=False)
        self.assertEqual(refused.code, 64, refused.err)
        a.ctl("group", "add", "ops", c.peer_id)
        wait_until("all hear of the third", lambda: members(b) == members(c) == [{a.peer_id, b.peer_id, c.peer_id}])
        told = b.json("msg", "send", "%ops", "to all", "--wait", "delivered")
        self.assertEqual({m["peer_id"] for m in told["messages"]}, {a.peer_id, c.peer_id})
        self.assertEqual([m["preview"] for m in listed(c, "--group", "ops")], ["to all"])
        self.assertEqual(listed(c, "--with", b.peer_id)[0]["group"], b.json("group", "list")["groups"][0]["id"])
        self.assertEqual(a.json("msg", "watch", "--once")["body"], "to all")
        # A member that leaves notifies all others, even if it did not create the group.
        c.stop()
        b.ctl("group", "leave", "ops")
        wait_until("a leaves b out", lambda: members(a) == [{a.peer_id, c.peer_id}])
        c.start()
        wait_until("c hears of it when it is back", lambda: members(c) == [{a.peer_id, c.peer_id}])
        self.assertEqual(b.ctl("msg", "send", "%ops", "still there?", check=False).code, 1)
        a.ctl("group", "remove", "ops", c.peer_id)
        wait_until("c is out", lambda: members(c) == [])
        self.assertEqual(a.ctl("msg", "send", "%ops", "alone", check=False).code, 64)
        a.ctl("group", "leave", "ops")
        self.assertEqual(members(a), [])

    def test_two_that_are_never_online_together_use_a_mailbox(self) -> None:
        a, b, c = self.cluster

        def state(node: Node, text: str) -> str | None:
            return next((m["state"] for m in listed(node) if m["preview"] == text), None)

        def secrets() -> int:
            with contextlib.closing(sqlite3.connect(b.dir / "messages.db")) as db:
                return int(db.execute("SELECT count(*) FROM records WHERE kind=3").fetchone()[0])

        b.ctl("msg", "send", c.peer_id, "hello", "--topic", "first")
        wait_until("c has keys of b", lambda: any(m["size"] > 1000 and m["direction"] == "out" for m in listed(b, "--topic", "p2pos.keys")
                                                  if m["state"] == "delivered" and m["peer_id"] == c.peer_id))
        wait_until("c holds no copy from an earlier test", lambda: not listed(c, "--topic", "p2pos.sealed"))
        b.stop()
        before = secrets()
        a.ctl("msg", "send", b.peer_id, "while you were away", "--topic", "secret")
        wait_until("c keeps it", lambda: state(a, "while you were away") == "held")
        kept = c.ctl("msg", "list", "--topic", "p2pos.sealed", "--json")
        sealed = c.json("msg", "show", str(kept.json["messages"][0]["number"]))["message"]["body_base64"]
        self.assertEqual(base64.b64decode(sealed)[:2], b"\x0a\x20")  # sealed to a one-time key
        self.assertNotIn("secret", kept.out)
        self.assertNotIn("while you were away", kept.out)
        self.assertNotIn(b"while you were away", (c.dir / "messages.db").read_bytes() + (c.dir / "messages.db-wal").read_bytes())
        a.stop()
        b.start()
        wait_until("it has come over c", lambda: state(b, "while you were away") == "delivered")
        self.assertEqual(b.json("msg", "watch", "--topic", "secret", "--once")["peer_id"], a.peer_id)
        wait_until("the key is gone", lambda: secrets() == before - 1)
        a.start()
        wait_until("its sender hears of it", lambda: state(a, "while you were away") == "delivered")
        self.assertEqual([m["preview"] for m in listed(b, "--topic", "secret")], ["while you were away"])

    def test_the_selector_all_includes_the_sender(self) -> None:
        a = self.cluster[0]
        told = a.json("msg", "send", "@all", "df", "--topic", "own", "--wait", "delivered")
        self.assertEqual({m["peer_id"] for m in told["messages"]}, {n.peer_id for n in self.cluster})
        self.assertEqual(a.json("msg", "watch", "--topic", "own", "--once")["body"], "df")

    def test_the_largest_message_is_one_mebibyte(self) -> None:
        a, b, _ = self.cluster
        path = b.dir / "body"
        for body in (b"\n" * 1024 ** 2, os.urandom(1024 ** 2)):
            path.write_bytes(body)
            a.ctl("msg", "send", b.peer_id, f"@{path}", "--topic", "large", "--wait", "delivered")
            got = b.json("msg", "watch", "--topic", "large", "--once")
            self.assertEqual(base64.b64decode(got["body_base64"]) if "body_base64" in got else got["body"].encode(), body)
        path.write_bytes(b"x" * (1024 ** 2 + 1))
        self.assertEqual(a.ctl("msg", "send", b.peer_id, f"@{path}", check=False).code, 65)

    def test_unknown_and_invalid_arguments_are_refused(self) -> None:
        a = self.cluster[0]
        for argv, code, reason in ((("send", "nobody", "x"), 1, "not_found"), (("send", a.peer_id, "x", "--topic", "../x"), 64, "invalid_params"),
                                   (("show", "99999"), 1, "not_found"), (("read", "abc"), 64, "invalid_params"),
                                   (("dead", "retry", "99999"), 1, "not_found")):
            done = a.ctl("--json", "msg", *argv, check=False)
            self.assertEqual((done.code, done.json["error"]["reason"]), (code, reason), argv)
        done = a.ctl("--json", "rpc", "call", "msg.submit", '{"messages":[]}', check=False)
        self.assertEqual(done.json["error"]["reason"], "invalid_params")

    def test_control_characters_from_a_peer_are_escaped(self) -> None:
        a, b, _ = self.cluster
        evil = "\x1b]0;owned\x07\u202eabc\nGrüße 你好"
        a.ctl("msg", "send", b.peer_id, evil, "--topic", "evil", "--wait", "delivered")
        out = b.ctl("msg", "watch", "--topic", "evil", "--once").out
        self.assertIn("<1B>]0;owned<07><202E>abc\nGrüße 你好", out)
        self.assertNotIn("\x1b", b.ctl("msg", "list", "--topic", "evil").out)
        self.assertEqual(b.json("msg", "list", "--topic", "evil")["messages"][0]["preview"], evil)


@needs("netns")
class Partitioned(unittest.TestCase):
    def test_a_message_is_forwarded_by_the_node_that_reaches_both(self) -> None:
        with Net(6) as net, Cluster(6, hosts=net.hosts, netns=net.names) as c:
            c.form()
            c.wait_mesh()
            a, b = c[0], c[1]
            net.split([1], [0, 3, 4, 5])
            wait_until("it is heard through another", lambda: "seen only indirectly through other members" in a.ctl("status").out)
            a.ctl("msg", "send", b.peer_id, "by way of another")
            wait_until("the message is there", lambda: "by way of another" in b.ctl("msg", "list").out)


class Settings(unittest.TestCase):
    """Each test has its own cluster."""

    @long_test  # the next test has a smaller limit
    def test_a_full_queue_refuses_further_messages(self) -> None:
        with Cluster(2) as cluster:
            cluster.form()
            a, b = cluster
            b.stop()
            with Line(a) as line:
                for _ in range(10000):
                    line.ask("msg.send", to=[b.peer_id], body="x", lazy=True)
            refused = a.ctl("msg", "send", b.peer_id, "one too many", check=False)
            self.assertEqual(refused.code, 75)
            self.assertIn("10000", Console(a).follow(find_hint(QUEUE, refused))[0].out)
            b.start()
            wait_until("all are delivered", lambda: a.json("msg", "queue")["peers"] == [])
            self.assertEqual(b.json("msg", "queue")["peers"][0]["unread"], 10000)

    @runs(QUEUE)
    def test_the_queue_limit_is_configurable(self) -> None:
        with Cluster(2) as cluster:
            cluster.form()
            a, b = cluster
            a.ctl("config", "set", "msg.limits.messages", "12")
            a.stop()
            a.start()
            b.stop()
            for _ in range(12):
                a.ctl("msg", "send", b.peer_id, "x")
            refused = a.ctl("msg", "send", b.peer_id, "one too many", check=False)
            self.assertEqual(refused.code, 75)
            self.assertRegex(Console(a).follow(find_hint(QUEUE, refused))[0].out, r" 12 ")
            b.start()
            wait_until("all are delivered", lambda: a.json("msg", "queue")["peers"] == [])
            self.assertEqual(len(listed(b)), 12)

    @runs(SWITCH)
    def test_disabled_messaging_prints_a_hint_to_enable_it(self) -> None:
        with Cluster(1) as cluster:
            cluster.form()
            a = cluster[0]
            a.stop()
            a.configure(msg={"mode": "off"})
            a.start()
            Console(a).follow(find_hint(SWITCH, a.ctl("msg", "queue", check=False)))
            a.stop()
            a.start()
            self.assertEqual(a.json("msg", "queue")["peers"], [])


class Kills(unittest.TestCase):
    def test_no_acknowledged_message_is_lost_or_duplicated(self) -> None:
        """Both nodes are killed at random moments while one sends to the other."""
        acknowledged: list[str] = []
        over = threading.Event()

        def write(a: Node, to: str) -> None:
            while not over.is_set():
                try:
                    acknowledged.append(a.json("msg", "send", to, str(len(acknowledged)))["messages"][0]["id"])
                except (Failed, KeyError, ValueError):
                    over.wait(0.1)  # the sender is down

        with Cluster(2) as cluster:
            cluster.form()
            a, b = cluster
            for node in cluster:  # nothing reads the messages; the limit applies after the first restart
                node.ctl("config", "set", "msg.limits.messages", "1000000")
            writers = [threading.Thread(target=write, args=(a, b.peer_id)) for _ in range(3)]
            self.addCleanup(over.set)  # after a failure, the writers would keep the process alive
            for w in writers:
                w.start()
            for i in range(KILLS):
                node = cluster[i % 2]
                before = len(acknowledged)
                wait_until("some more are promised", lambda n=before: len(acknowledged) > n + random.randrange(6))  # noqa: S311
                node.kill()
                node.start()
            over.set()
            for w in writers:
                w.join()
            wait_until("all are delivered", lambda: a.json("msg", "queue")["peers"] == [])
            there = [m["id"] for m in listed(b)]
            self.assertEqual(len(there), len(set(there)))
            self.assertEqual(set(acknowledged) - set(there), set())
            self.assertEqual(a.json("msg", "dead")["messages"], [])
            print(f"{KILLS} kills: {len(acknowledged)} messages promised, {len(there)} there, each once")
