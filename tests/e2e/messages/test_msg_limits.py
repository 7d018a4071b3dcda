# SPDX-License-Identifier: Apache-2.0
"""At every limit and for each way to send: accepted = delivered + waiting + reported as failed."""
from __future__ import annotations

import random
import unittest

from lib.members import demote
from p2pos import Cluster, Line, Node, long_test, wait_until

WAYS = {"durable": 6, "lazy": 12, "group": 4, "signed": 1, "file": 1}  # with their weights


def list_alerts(node: Node) -> str:
    return "\n".join(a["text"] for a in node.ask("node.status")["alerts"] if a["type"] == "message_queue_full")


def call(node: Node, method: str, **params: object) -> dict:
    with Line(node) as line:
        reply = line.ask(method, **params)
    assert "result" in reply or reply["error"]["data"]["reason"] == "queue_full", reply
    return reply.get("result", {})


def list_states(node: Node) -> dict[str, str]:
    return {m["id"]: m["state"] for m in call(node, "msg.list", topic="t", limit=500)["messages"]}


class Sequence:
    """Random sends, reads, withdrawals and restarts between the last two nodes of a cluster."""

    def __init__(self, cluster: Cluster, size: int, seed: int) -> None:
        self.cluster, self.size, self.rng = cluster, size, random.Random(seed)  # noqa: S311
        self.sender, self.recipient = cluster[-2], cluster[-1]
        self.accepted: list[str] = []
        self.read: list[str] = []
        self.sender.ctl("group", "create", "pair", self.recipient.peer_id)
        (cluster.dir / "file").write_text("x")

    def send(self, way: str) -> bool:
        to, body = self.recipient.peer_id, "x" * self.size
        if way in ("signed", "file"):
            more = ("-", "--admin-key", self.cluster.admin_key) if way == "signed" else ("--file", self.cluster.dir / "file")
            answer = self.sender.ctl("--json", "msg", "send", to, *more, "--topic", "t", stdin=body, check=False)
            result = {} if answer.code else answer.json
        else:
            result = call(self.sender, "msg.send", to=["%pair" if way == "group" else to], body=body, topic="t", lazy=way != "durable")
        self.accepted += [m["id"] for m in result.get("messages", [])]
        return bool(result)

    def take(self) -> bool:
        with Line(self.recipient) as line:
            if ids := [m["id"] for m in line.ask("msg.take", topic="t", limit=100)["result"]["messages"]]:
                line.ask("msg.read", ids=ids)
                self.read += ids
        return bool(ids)

    def step(self) -> None:
        action, = self.rng.choices(("send", "take", "cancel", "restart"), (30, 6, 2, 1))
        if action == "send":
            self.send(self.rng.choices(list(WAYS), list(WAYS.values()))[0])
        elif action == "take":
            self.take()
        elif action == "cancel":
            with Line(self.sender) as line:
                line.ask("msg.withdraw", id=self.accepted[-1])
        else:
            node = self.rng.choice((self.sender, self.recipient))
            node.stop()
            node.start()

    def is_drained(self) -> bool:
        if self.take():  # large messages come two at a time, and each listing reads all of them
            return False
        return all(state == "dead" or message in self.read for message, state in list_states(self.sender).items())


class Limits(unittest.TestCase):
    def check_sequence(self, cluster: Cluster, size: int, seed: int, key: str) -> None:
        s = Sequence(cluster, size, seed)
        for way in WAYS:
            self.assertTrue(s.send(way), way)
            wait_until("it is read", s.is_drained)
        s.recipient.stop()
        self.assertIn(False, [s.send("lazy") for _ in range(25)])
        self.assertFalse(any(s.send(way) for way in WAYS if way != "file"))
        self.assertIn(key, list_alerts(s.sender))
        self.assertIn(key, s.sender.ctl("explain").out)
        self.assertRegex(s.sender.ctl("doctor", check=False).out, f"WARN +problem .*{key}")
        self.assertIn("\np2pos_message_queues_full 1\n", s.sender.ctl("metrics").out)
        self.assertIn('p2pos_problems{code="message_queue_full",level="warning"}', s.sender.ctl("metrics").out)
        wait_until("it is logged", lambda: "message_queue_full" in s.sender.log())
        s.recipient.start()
        for _ in range(80):
            s.step()
        wait_until("each is read or dead", s.is_drained, 120)
        dead = {m["id"] for m in call(s.sender, "msg.list", dead=True, topic="t", limit=500)["messages"]}
        self.assertEqual({*s.read, *dead}, set(s.accepted))
        self.assertEqual(s.read, [message for message in s.accepted if message in s.read])
        wait_until("the alerts end", lambda: not any(list_alerts(n) for n in cluster))

    def check_results(self, a: Node, b: Node) -> None:
        """Three times as many results as the limit, and no reader for them."""
        for _ in range(60):
            sent, = call(a, "msg.send", to=[b.peer_id], body="x", topic="job")["messages"]
            taken, = call(b, "msg.take", topic="job", wait_ms=50000, defer_start=True)["messages"]
            call(b, "msg.finish", number=taken["number"], exit_code=0, output_base64="b3V0")
        wait_until("the last one is there", lambda: a.json("msg", "show", sent["id"]).get("result"))
        self.assertEqual(list_alerts(a), "")
        for _ in range(10):
            call(b, "msg.send", to=[a.peer_id], body="unread")
        wait_until("other messages fill the quota", lambda: "are unread" in list_alerts(a))

    def test_the_limit_on_the_number_of_messages(self) -> None:
        with Cluster(2) as cluster:
            self.check_sequence(cluster.form(msg={"limits": {"messages": 20}}), 10, 1, "msg.limits.messages")
            self.check_results(*cluster)

    @long_test
    def test_every_limit_between_non_voting_members(self) -> None:
        for seed, (key, value, size) in enumerate((("messages", 20, 10), ("receiver", 2, 200_000), ("total", 16, 900_000))):
            with self.subTest(key), Cluster(3) as cluster:
                cluster.form(msg={"limits": {key: value}, "mailbox": 1})
                demote(cluster, cluster[1], cluster[2])
                self.check_sequence(cluster, size, seed, f"msg.limits.{key}")
