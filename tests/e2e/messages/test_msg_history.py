# SPDX-License-Identifier: Apache-2.0
"""The settings of the message history, its warning, and `msg delete`."""
import contextlib
import sqlite3
import unittest

from lib.advice import mark_followed, runs
from p2pos import Cluster, Line, Node, strangers, wait_until


def list_bodies(node: Node) -> list[str]:
    return [m["preview"][:6] for m in node.ask("msg.list")["messages"]]


def is_warning(node: Node) -> bool:
    return 'p2pos_problems{code="message_history_full",level="warning"} 1' in node.ctl("metrics").out


class History(unittest.TestCase):
    @runs("delete conversations, or raise msg.limits.history")
    def test_a_conversation_stays_until_it_is_deleted_or_its_time_is_over(self) -> None:
        cluster = self.enterContext(Cluster(2))
        a, b = cluster.form()
        (cluster.dir / "large").write_text("secret" * 150_000)
        for body in "oldest", "older", *[f"@{cluster.dir}/large"] * 3:
            a.ctl("msg", "send", b.peer_id, body, "--wait", "delivered")
        a.stop()
        with contextlib.closing(sqlite3.connect(a.dir / "messages.db")) as db, db:
            for days, raw in (366, b"oldest"), (364, b"older"):
                db.execute("UPDATE messages SET at = at - :ms, changed = changed - :ms WHERE instr(raw, :body)",
                           {"ms": days * 86_400_000, "body": raw})
        a.configure(msg={"retention_days": 365, "limits": {"history": 2, "total": 2}})
        a.start()
        wait_until("it warns", lambda: is_warning(a))
        self.assertIn("128% of msg.limits.history", a.ctl("status", check=False).out)
        self.assertEqual(list_bodies(a), ["secret"] * 3 + ["older"])
        for option in ((), ("--lazy",)):
            refused = a.ctl("msg", "send", b.peer_id, "mine", *option, check=False)
            self.assertEqual(refused.code, 75)
            self.assertIn("the message history is full", refused.err)
        theirs = b.json("msg", "send", a.peer_id, "theirs", "--wait", "delivered", check=False)["messages"][0]
        self.assertEqual((theirs["state"], theirs["reason"]), ("dead", "history_full"))
        b.ctl("msg", "send", a.peer_id, "do", "--topic", "job", "--wait", "delivered")
        a.ctl("msg", "send", b.peer_id, "go", "--topic", "job", "--wait", "delivered")

        self.assertIn("add --yes", a.ctl("msg", "delete", b.peer_id, check=False).err)
        self.assertEqual(a.ctl("msg", "delete", b.peer_id, "--until", "90d", "--yes").out, "deleted 1 message\n")
        self.assertEqual(a.json("msg", "delete", b.peer_id, "--yes"), {"api": 1, "deleted": 3, "kept": 0})
        a.ctl("group", "create", "ops", b.peer_id)
        a.ctl("msg", "send", "%ops", "all", "--wait", "delivered")
        self.assertEqual(a.json("msg", "delete", b.peer_id, "--yes")["deleted"], 0)
        self.assertEqual(list_bodies(a), ["all", "go", "do"])
        a.ctl("msg", "delete", "%ops", "--yes")
        self.assertEqual(list_bodies(a), ["go", "do"])
        wait_until("the warning ends", lambda: not is_warning(a))
        mark_followed(refused.err)
        wait_until("it is overwritten", lambda: all(b"secret" not in p.read_bytes() for p in a.dir.glob("messages.db*")))

        b.ctl("msg", "dead", "retry", theirs["id"])
        wait_until("the refused message arrives", lambda: list_bodies(a)[0] == "theirs")
        wait_until("it is acknowledged", lambda: b.json("msg", "show", theirs["id"])["message"]["state"] == "delivered")
        unread = b.ctl("msg", "delete", a.peer_id, "--yes", check=False)
        self.assertEqual(unread.code, 1)
        self.assertIn("kept 5: unread", unread.out)
        self.assertEqual(b.ctl("msg", "delete", a.peer_id, "--unread", "--yes").out, "deleted 5 messages\n")
        self.assertEqual(list_bodies(b), ["all", "go", "do"])
        wait_until("the space is returned", lambda: sum(p.stat().st_size for p in b.dir.glob("messages.db*")) < 900_000)
        a.ctl("msg", "send", b.peer_id, "later", "--wait", "delivered")

    def test_an_ended_conversation_keeps_its_name(self) -> None:
        cluster = self.enterContext(Cluster(2))
        a, b = cluster.form()
        b.ctl("config", "set", "node.name", "web2")
        wait_until("its name is known", lambda: "web2" in a.ctl("member", "list").out)
        a.ctl("contact", "add", f"/p2p/{strangers(1)[0]}", "--name", "bob")
        a.ctl("group", "create", "family", "web2")
        for to in "web2", "%family":
            a.ctl("msg", "send", to, to, "--wait", "delivered")
        a.ctl("msg", "cancel", a.json("msg", "send", "bob", "bob")["messages"][0]["id"])
        a.ctl("group", "leave", "family", "--yes")
        wait_until("the group is dissolved", lambda: not b.ask("group.list")["groups"])
        self.assertEqual(b.json("msg", "delete", "%family", "--unread", "--yes")["deleted"], 1)
        a.ctl("contact", "remove", "bob", "--yes")
        a.ctl("member", "remove", "web2", "--admin-key", cluster.admin_key, "--yes", "--force")
        a.stop()
        a.start()
        self.assertEqual([t.get("former_name") for t in a.ask("msg.talks")["talks"]], [None, "family", None])
        self.assertEqual([m["preview"] for m in a.rpc("msg.list", peer="bob")["messages"]], ["bob"])

        a.ctl("contact", "add", f"/p2p/{strangers(2)[1]}", "--name", "web2")
        self.assertEqual(a.json("msg", "delete", "web2", "--yes")["deleted"], 0, "a present name comes first")
        a.ctl("contact", "remove", "web2", "--yes")
        for name in "%Family", "bob", "web2":
            self.assertEqual(a.json("msg", "delete", name, "--yes")["deleted"], 1, name)
        self.assertEqual(a.ask("msg.talks")["talks"], [])
        self.assertIn("not in a group", a.ctl("msg", "delete", "%other", "--yes", check=False).err)

    def test_a_deletion_exposes_no_older_file_with_the_same_name(self) -> None:
        cluster = self.enterContext(Cluster(3))
        a, b, c = cluster.form()
        for sender, name in (a, "release"), (b, "release"), (b, "picture"):
            (cluster.dir / name).write_text(sender.peer_id + name)
            sender.ctl("file", "send", cluster.dir / name, c.peer_id)
        wait_until("they are stored", lambda: [m["state"] for m in c.ask("msg.list")["messages"]] == ["read"] * 3)
        for sender, kept in (b, 1), (a, 0), (b, 0):
            answer = c.ctl("--json", "msg", "delete", sender.peer_id, "--yes", check=False)
            self.assertEqual(answer.json, {"api": 1, "deleted": 1, "kept": kept})

    def test_an_old_file_is_listed_but_no_command_refers_to_it(self) -> None:
        cluster = self.enterContext(Cluster(2))
        a, b = cluster.form()
        (cluster.dir / "app").write_text("1")
        a.ctl("file", "send", cluster.dir / "app", b.peer_id)
        for more_days, state in (29, "done"), (2, "none"):
            b.stop()
            with contextlib.closing(sqlite3.connect(b.dir / "messages.db")) as db, db:
                db.execute("UPDATE messages SET changed = changed - ? WHERE topic = 'p2pos.file'", [more_days * 86_400_000])
            b.start()
            a.ctl("msg", "send", b.peer_id, "app", "--topic", state, "--wait", "delivered")
            with Line(b) as line:
                number = line.ask("msg.list", topic=state)["result"]["messages"][0]["number"]
                file = line.ask("msg.start", number=number)["result"]["file"]
                self.assertEqual(file["state"] if file else "none", state)
        self.assertEqual(len(b.ask("file.list")["messages"]), 1)

    def test_only_the_newest_gibibyte_of_sent_pictures_is_kept(self) -> None:
        """The limit counts the sizes in the offers, so empty files can stand for the copies."""
        a, b = self.enterContext(Cluster(2)).form()
        b.stop()
        copies = [a.dir / f"files/{n:064x}.picture" for n in range(66)]
        for copy in *copies, copies[-1]:  # a picture that is sent twice counts once
            a.rpc("msg.send", to=[b.peer_id], topic="p2pos.file", body=f"{copy.stem} {16 << 20} photo.png", lazy=True)
        a.stop()
        (a.dir / "files").mkdir()
        for copy in copies:
            copy.touch()
        a.start()
        wait_until("the oldest is deleted", lambda: not copies[0].exists())
        a.stop()
        self.assertEqual(sorted((a.dir / "files").iterdir()), copies[2:])
