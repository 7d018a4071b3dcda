# SPDX-License-Identifier: Apache-2.0
"""Deletions, rejections and expiries wait while a node's clock may be wrong (docs/reference/clocks.md)."""
import contextlib
import sqlite3
import unittest
from typing import Any

from lib.clock import Clock
from p2pos import PATIENCE, Cluster, Line, Node, wait_until

DAY_S = 86400
YEAR_S = 365 * DAY_S


def find_notes(node: Node) -> list[str]:
    return [a["text"] for a in node.status()["alerts"] if a["type"] == "clock_skew" and "wait" in a["text"]]


def list_states(node: Node) -> dict[str, str]:
    messages = node.rpc("msg.list", limit=50)["messages"]
    return {m["preview"]: m["state"] for m in messages if m["direction"] == "out" and not m["topic"]}


def read_one_time_keys(node: Node) -> set[bytes]:
    with contextlib.closing(sqlite3.connect(node.dir / "messages.db", timeout=PATIENCE)) as db:
        return {key for key, in db.execute("SELECT key FROM records WHERE kind=3")}  # MSGDB_RECORD_SECRET


def send(node: Node, to: Node, body: str, **more: Any) -> str:
    return str(node.rpc("msg.send", to=[to.peer_id], body=body, **more)["messages"][0]["id"])


class WrongClock(unittest.TestCase):
    def test_a_node_alone_destroys_nothing_for_an_hour(self) -> None:
        with Cluster(2) as cluster:
            node, other = cluster
            clock = Clock(node)
            cluster.form()
            node.configure(msg={"retention_days": 30})
            node.ctl("msg", "send", other.peer_id, "old", "--wait", "delivered")
            keys = wait_until("it has one-time keys", lambda: len(k := read_one_time_keys(node)) >= 100 and k)
            other.stop()
            node.ctl("file", "send", node.dir / "config.json", other.peer_id, "--no-wait")
            node.ctl("invite")
            send(node, other, "queued")
            send(node, other, "short", life_s=60)
            node.ctl("http", "token", "create", "first")
            node.ctl("contact", "invite")
            for _ in range(2):  # the first run must not store the wrong time as a trusted one
                node.stop()
                clock.set(10 * YEAR_S)
                node.start()
            self.assertIn("has moved forward", find_notes(node)[0])
            self.assertIn("deletions and expiries", node.ctl("status").out)
            node.ctl("http", "token", "create", "second")
            clock.suspend(120)
            wait_until("what is certain expires", lambda: list_states(node)["short"] == "dead")
            self.assertEqual(list_states(node), {"old": "delivered", "queued": "pending", "short": "dead"})
            self.assertEqual(node.rpc("contact.requests")["unused_invitations"], 0)

            clock.set(0)
            self.assertEqual(find_notes(node), [])
            self.assertLessEqual(keys, read_one_time_keys(node))
            self.assertEqual(len(list((node.dir / "files").iterdir())), 1)
            self.assertEqual([i["state"] for i in node.json("invite", "list")["invites"]], ["open"])
            self.assertEqual(node.rpc("contact.requests")["unused_invitations"], 1)
            self.assertEqual([t["state"] for t in node.json("http", "token", "list")["tokens"]], ["valid"] * 2)

            clock.set(YEAR_S)  # as if it had been off for that long

            def has_resumed() -> bool:
                clock.suspend(1200)
                states = list_states(node)
                return "old" not in states and states.get("queued") != "pending"

            wait_until("the deletions resume", has_resumed, pause=0.2)
            wait_until("the keys are deleted", lambda: not keys & read_one_time_keys(node))
            self.assertEqual(find_notes(node), [])

    def test_a_command_waits_for_the_clock_of_its_recipient(self) -> None:
        with Cluster(2) as cluster:
            sender, recipient = cluster
            clock = Clock(recipient)
            cluster.form()
            clock.set(30 * DAY_S)
            sender.ctl("msg", "send", recipient.peer_id, "x", "--topic", "job", "--wait", "delivered")
            with Line(recipient) as watcher:
                gated = watcher.ask("msg.take", topic="job", wait_ms=0, **{"from": ["admins"]})
                self.assertEqual(gated["result"]["messages"], [])
                command, = watcher.ask("msg.take", topic="job", defer_start=True)["result"]["messages"]
                self.assertEqual(watcher.ask("msg.start", number=command["number"])["result"]["waits_for"], "clock")
                clock.set(0)
                self.assertEqual(watcher.ask("msg.start", number=command["number"])["result"]["attempt"], 1)

    def test_a_sender_whose_clock_is_behind_is_told_so(self) -> None:
        with Cluster(2) as cluster:
            recipient, sender = cluster
            clock = Clock(sender)
            clock.set(-120)
            cluster.form()
            sent = sender.ctl("msg", "send", recipient.peer_id, "x", "--ttl", "1m", "--wait", "delivered",
                              check=False)
            self.assertNotEqual(sent.code, 0)
            self.assertIn("dead: expired by the recipient's clock", sent.out + sent.err)
            self.assertIn("expired (clocks differ)", sender.ctl("msg", "dead").out)
            dead, = sender.json("msg", "dead")["messages"]
            self.assertIn("check both clocks", sender.ctl("msg", "show", dead["id"]).out)

            # A clock that is set back does not date messages, so this one lives as long as the first would have.
            clock.set(-YEAR_S)
            sender.ctl("msg", "send", recipient.peer_id, "y", "--wait", "delivered")
