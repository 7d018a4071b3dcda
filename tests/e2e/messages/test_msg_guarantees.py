# SPDX-License-Identifier: Apache-2.0
"""The guarantees of docs/guides/messages.md: forward secrecy, order, search, retries and convergence."""
import base64
import contextlib
import sqlite3
import unittest
from collections.abc import Collection, Iterator
from typing import Any

from lib.advice import find_hint, mark_followed, runs
from lib.clock import Clock
from lib.older import OLDER_RUNNER
from p2pos import PATIENCE, Cluster, Line, Node, needs_older, timed, wait_until

ONE_TIME, STOCK, FALLBACK = 3, 5, 16  # enum msgdb_record_kind
DAY_S = 86400
SEND_AGAIN = "send its contents as a new message"


def query(node: Node, sql: str, *args: object) -> list[Any]:
    path = node.dir / "messages.db"
    if not path.exists():
        return []
    with contextlib.closing(sqlite3.connect(path, timeout=PATIENCE)) as db:
        try:
            with db:
                return db.execute(sql, args).fetchall()
        except sqlite3.OperationalError as e:
            if "no such table" not in str(e):  # the daemon is still creating the database
                raise
            return []


def secrets(node: Node, kind: int) -> dict[bytes, bytes]:
    """Maps each public key to its secret."""
    return {key: value[32:64] for key, value in query(node, "SELECT key, value FROM records WHERE kind=?", kind)}


def is_on_disk(node: Node, needles: Collection[bytes]) -> bool:
    data = b"".join(p.read_bytes() for p in (node.dir / "messages.db-wal", node.dir / "messages.db") if p.exists())
    return any(needle in data for needle in needles)


def history(node: Node, topic: str) -> list[dict[str, Any]]:
    return list(reversed(node.rpc("msg.list", topic=topic, limit=500)["messages"]))


def states(node: Node, topic: str) -> list[str]:
    return [m["state"] for m in history(node, topic)]


def send(node: Node, to: Node, topic: str, bodies: list[str], **more: object) -> list[str]:
    with Line(node) as line:
        return [line.ask("msg.send", to=[to.peer_id], body=body, topic=topic, **more)["result"]["messages"][0]["id"]
                for body in bodies]


def envelopes(node: Node) -> list[bytes]:
    with Line(node) as line:
        return [base64.b64decode(line.ask("msg.get", id=m["id"])["result"]["message"]["body_base64"])
                for m in history(node, "p2pos.sealed")]


def restart_later(node: Node, days: int) -> None:
    node.stop()
    clock = Clock(node)
    node.start()
    clock.suspend(days * DAY_S)


class Mailbox(unittest.TestCase):
    def test_copies_use_keys_that_are_erased(self) -> None:
        with Cluster(3) as cluster:
            cluster.form()
            sender, mailbox, recipient = cluster
            send(recipient, mailbox, "hello", ["x"])
            wait_until("the mailbox node has keys", lambda: any(
                m["direction"] == "out" and m["state"] == "delivered" and m["peer_id"] == mailbox.peer_id
                for m in history(recipient, "p2pos.keys")))
            recipient.stop()
            one_time, fallback = secrets(recipient, ONE_TIME), secrets(recipient, FALLBACK)
            bodies = [str(i) for i in range(105)]
            send(sender, recipient, "secret", bodies, lazy=True)
            wait_until("all are held", lambda: states(sender, "secret") == ["held"] * len(bodies), pause=0.2)
            copies = envelopes(mailbox)
            keys = [copy[2:34] for copy in copies]
            once = [key for key in keys if key in one_time]
            # A copy whose acknowledgement is late is sealed again, with another key.
            (repeated,), = query(sender, "SELECT total(tries) FROM messages WHERE topic='secret'")
            self.assertGreaterEqual(len(once) + repeated, 100)
            self.assertEqual(len(once), len(set(once)))
            self.assertEqual(set(keys[len(once):]), set(fallback))
            used, ciphertexts = [one_time[key] for key in once], [copy[-32:] for copy in copies]
            self.assertTrue(is_on_disk(mailbox, ciphertexts) and is_on_disk(recipient, used))

            sender.stop()
            recipient.start()
            wait_until("all arrive", lambda: len(history(recipient, "secret")) == len(bodies), pause=0.2)
            self.assertEqual([m["preview"] for m in history(recipient, "secret")], bodies)
            wait_until("the copies are erased", lambda: not is_on_disk(mailbox, ciphertexts), pause=0.2)
            wait_until("the used keys are erased", lambda: not is_on_disk(recipient, used), pause=0.2)
            wait_until("new keys are published", lambda: set(secrets(recipient, ONE_TIME)) - set(one_time))

            mailbox.stop()
            restart_later(recipient, 2)
            wait_until("the fallback key is replaced", lambda: len(secrets(recipient, FALLBACK)) == 2, pause=0.2)
            restart_later(recipient, 11)
            wait_until("the old one is erased", lambda: not is_on_disk(recipient, fallback.values()), pause=0.2)

    def test_no_message_overtakes_one_that_is_too_large_or_lost(self) -> None:
        with Cluster(3) as cluster:
            cluster.form()
            sender, mailbox, recipient = cluster
            recipient.stop()
            send(sender, recipient, "order", ["1", "2", "3"])
            sender.ctl("msg", "send", recipient.peer_id, "-", "--topic", "order", stdin="4" * 1024 ** 2)
            send(sender, recipient, "order", ["5"])
            wait_until("three are held", lambda: states(sender, "order") == ["held"] * 3 + ["pending"] * 2)
            sender.stop()
            mailbox.stop()
            second = query(mailbox, "SELECT number FROM messages WHERE topic='p2pos.sealed' ORDER BY number")[1][0]
            query(mailbox, "DELETE FROM messages WHERE number=?", second)
            mailbox.start()
            recipient.start()
            wait_until("the mailbox is empty", lambda: not history(mailbox, "p2pos.sealed"))
            self.assertEqual([m["preview"] for m in history(recipient, "order")], ["1"])
            sender.start()
            wait_until("all are delivered", lambda: states(sender, "order") == ["delivered"] * 5)
            self.assertEqual([m["preview"][0] for m in history(recipient, "order")], list("12345"))

    @needs_older
    def test_any_role_can_run_the_previous_release(self) -> None:
        for older in range(3):
            with self.subTest(older=older), Cluster(3) as cluster:
                cluster[older].runner = OLDER_RUNNER
                cluster.form()
                sender, mailbox, recipient = cluster
                send(recipient, mailbox, "hello", ["x"])
                wait_until("keys are published", lambda n=recipient: "delivered" in states(n, "p2pos.keys"))
                recipient.stop()
                bodies = [str(i) for i in range(12)]
                send(sender, recipient, "mixed", bodies)
                wait_until("all are held", lambda n=sender: states(n, "mixed") == ["held"] * 12)
                sender.stop()
                if older == 1:  # release 96d1df0 sorts by time, and reorders copies that it stored in the same millisecond
                    query(mailbox, "UPDATE messages SET at=at+60000 WHERE number="
                                   "(SELECT min(number) FROM messages WHERE topic='p2pos.sealed')")
                recipient.start()
                wait_until("all arrive", lambda n=recipient: len(history(n, "mixed")) == 12)
                sender.start()
                wait_until("all are confirmed", lambda n=sender: states(n, "mixed") == ["delivered"] * 12)
                self.assertCountEqual([m["preview"] for m in history(recipient, "mixed")], bodies)


class Pair(unittest.TestCase):
    def setUp(self) -> None:
        cluster = self.enterContext(Cluster(2))
        cluster.form()
        self.sender, self.recipient = cluster

    @contextlib.contextmanager
    def restored(self, node: Node) -> Iterator[None]:
        """Backs up the message database, and restores the backup after the block."""
        node.stop()
        backup = (node.dir / "messages.db").read_bytes()
        node.start()
        yield
        node.stop()
        (node.dir / "messages.db").write_bytes(backup)
        node.start()

    def test_restored_disks_converge(self) -> None:
        sender, recipient = self.sender, self.recipient
        first, = send(sender, recipient, "t", ["before the backup"], receipt=True)
        wait_until("it is delivered", lambda: states(sender, "t") == ["delivered"])
        with self.restored(recipient):
            send(sender, recipient, "t", ["after", "the backup"])
            wait_until("they are delivered", lambda: states(sender, "t") == ["delivered"] * 3)
        wait_until("they arrive again", lambda: len(history(recipient, "t")) == 3)
        self.assertEqual([m["preview"] for m in history(recipient, "t")], ["before the backup", "after", "the backup"])
        wait_until("they are confirmed", lambda: states(sender, "t") == ["delivered"] * 3)

        before = history(sender, "t")[0]
        self.assertEqual((before["delivered_at"], before["read_at"]), (before["changed_at"], None))
        with self.restored(sender):
            recipient.rpc("msg.read", ids=[first])
            wait_until("the receipt arrives", lambda: states(sender, "t")[0] == "read")
            wait_until("it is acknowledged", lambda: states(recipient, "p2pos.read") == ["delivered"])
        wait_until("the lost receipt is made up for", lambda: states(sender, "t") == ["read", "delivered", "delivered"])
        after = history(sender, "t")[0]
        self.assertEqual((after["delivered_at"], after["read_at"]), (before["delivered_at"], after["changed_at"]))
        self.assertNotEqual(after["read_at"], after["delivered_at"])

    def test_a_new_batch_replaces_the_stock_and_unused_keys_are_limited(self) -> None:
        mailbox, recipient = self.sender, self.recipient

        def stock() -> bytes:
            return b"".join(value for value, in query(mailbox, "SELECT value FROM records WHERE kind=?", STOCK))

        def is_settled() -> bool:
            return all(m["state"] == "delivered" for n in (mailbox, recipient) for m in history(n, "p2pos.keys") if m["direction"] == "out")

        send(recipient, mailbox, "hello", ["x"])
        wait_until("the mailbox node has keys", stock)
        first = secrets(recipient, ONE_TIME)
        (owner,), = query(mailbox, "SELECT key FROM records WHERE kind=?", STOCK)
        wish = base64.b64encode(bytes([0x0A, len(owner)]) + owner + b"\x18\x01").decode()
        for count in range(200, 1200, 100):
            mailbox.rpc("msg.send", to=[recipient.peer_id], topic="p2pos.keys", body_base64=wish)
            wait_until("the request is served", lambda n=count: is_settled() and len(secrets(recipient, ONE_TIME)) >= min(n, 1000))
            if count == 200:
                wait_until("the first batch is withdrawn", lambda: not any(key in stock() for key in first))
        recipient.stop()
        self.assertEqual(len(secrets(recipient, ONE_TIME)), 1000)

    @timed  # the message must be queued before --timeout expires
    def test_a_full_recipient_is_reported(self) -> None:
        sender, recipient = self.sender, self.recipient
        recipient.ctl("config", "set", "msg.limits.messages", "10")
        recipient.stop()
        recipient.start()
        ids = send(sender, recipient, "t", [str(i) for i in range(10)])
        wait_until("ten are delivered", lambda: states(sender, "t") == ["delivered"] * 10)
        send(sender, recipient, "t", ["10"])
        wait_until("msg queue says why", lambda: "is full" in sender.ctl("msg", "queue").out)
        wait_until("msg list says why", lambda: "receiver_full" in sender.ctl("msg", "list").out)
        waited = sender.ctl("msg", "send", recipient.peer_id, "11", "--topic", "t", "--wait", "delivered",
                            "--timeout", "3s", check=False)
        self.assertIn("the recipient's queue or disk is full", waited.out)
        recipient.rpc("msg.read", ids=ids)
        wait_until("the others follow", lambda: states(sender, "t") == ["delivered"] * 12)
        self.assertEqual([m["preview"] for m in history(recipient, "t")], [str(i) for i in range(12)])

    @runs(SEND_AGAIN)
    def test_search_and_retry_of_an_old_message(self) -> None:
        sender, recipient = self.sender, self.recipient
        recipient.stop()
        needle, = send(sender, recipient, "t", ["the Needle"], life_s=60)
        send(sender, recipient, "t", ["hay"] * 5100, lazy=True)
        found = sender.json("msg", "list", "--text", "needle")
        self.assertEqual(([m["id"] for m in found["messages"]], found["next"]), ([needle], None))
        self.assertEqual(sender.ctl("msg", "list", "--text", "x" * 256, check=False).code, 64)
        restart_later(sender, 1)
        wait_until("it expires", lambda: sender.json("msg", "dead")["messages"], pause=0.2)
        refused = sender.ctl("msg", "dead", "retry", needle, check=False)
        self.assertEqual(refused.code, 1)
        self.assertIn(f"{needle}, which has expired", refused.err)
        self.assertEqual(sender.rpc("msg.get", id=needle)["message"]["state"], "dead")
        sender.ctl("msg", "send", recipient.peer_id, "the Needle")
        mark_followed(find_hint(SEND_AGAIN, refused))
