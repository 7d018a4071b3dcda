# SPDX-License-Identifier: Apache-2.0
"""A member that is offline or removed blocks no message, group or command of the others."""
import json
import subprocess

from lib.handlers import HandlerCase
from lib.members import wait_same_snapshot
from p2pos import P2POSCTL, Node, wait_until


def get_state(node: Node, message: str) -> str:
    return node.rpc("msg.get", id=message)["message"]["command"]["state"]


def count_queued(node: Node, to: Node) -> int:
    return sum(p["waiting"] for p in node.ask("msg.queue")["peers"] if p["peer_id"] == to.peer_id)


class Absent(HandlerCase):
    def send(self, sender: Node, topic: str, *what: object) -> str:
        return sender.json("msg", "send", self.cluster[1].peer_id, *what, "--topic", topic, "--wait", "delivered",
                           "--admin-key", self.cluster.admin_key)["messages"][0]["id"]

    def leave_releases(self, *topics: str) -> list[str]:
        """The third node goes offline after its commands have arrived, but before their file has."""
        a, b, c = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        ids = [self.send(c, topic, "--file", self.write(f"old-{topic}", b"old")) for topic in topics]
        for topic in topics:
            self.send(c, topic, "text")
        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == b.members()[c.peer_id] == "offline")
        b.ctl("config", "set", "file.accept", "members")
        return ids

    def check_order(self) -> None:
        a, b, c = self.cluster
        cases = {"default": ((), "new"), "run": (("--late", "run"), "newoldtext"), "reject": (("--late", "reject"), "new")}
        old = self.leave_releases(*cases)
        for topic, (options, _) in cases.items():
            self.watch(b, topic, f'cat $P2POS_MSG_FILE >>{b.dir}/{topic}', *options, prefix=f"exec 2>{b.dir}/{topic}.err;")
            self.command(topic, b.peer_id, "--file", self.write("new", b"new"))
        c.start()
        for topic, (_, ran) in cases.items():
            wait_until("all are handled", lambda t=topic: all(m["state"] in ("read", "dead") for m in b.rpc("msg.list", topic=t)["messages"]))
            self.assertEqual((b.dir / topic).read_text(), ran)
        wait_until("the sender knows", lambda: [c.json("msg", "show", m)["message"].get("command", {}).get("state") for m in old]
                   == ["rejected", "done", "rejected"])
        self.assertIn("runs after a newer one", (b.dir / "run.err").read_text())
        self.assertIn("superseded", b.log())
        self.assertEqual(a.ctl("msg", "watch", "--exec", "true", "--late", "maybe", check=False).code, 64)

    def check_groups(self) -> None:
        a, b, c = self.cluster
        for group in ("%ours", "%theirs"):
            for options in ((), ("--admin-key", self.cluster.admin_key)):
                a.ctl("msg", "send", group, "hello", "--wait", "delivered", *options)
            self.assertEqual(b.rpc("msg.send", to=[group], body="hello", receipt=True)["failed"], [])
            a.ctl("file", "send", self.write("notes", b"x"), group)
        self.assertEqual([set(g["members"]) for g in b.rpc("group.list")["groups"]], [{a.peer_id, b.peer_id}] * 2)
        a.ctl("group", "remove", "ours", c.peer_id)
        again = a.json("group", "create", "theirs", b.peer_id)["group"]["id"]
        self.assertEqual(a.rpc("msg.receivers", to=["%theirs"])["group"], again)

    def test_an_absence_and_then_a_removal(self) -> None:
        a, b, c = self.cluster
        a.ctl("group", "create", "ours", b.peer_id, c.peer_id)
        c.ctl("group", "create", "theirs", a.peer_id, b.peer_id)
        wait_until("all know the groups", lambda: all(len(n.ask("group.list")["groups"]) == 2 for n in self.cluster))
        self.check_order()

        ask = [P2POSCTL, "--socket", a.socket, "msg", "send", c.peer_id, "well?", "--wait", "reply", "--timeout", "3m"]
        unanswered = self.enterContext(subprocess.Popen(ask, stdout=subprocess.PIPE, text=True))
        self.addCleanup(unanswered.kill)
        as_json = self.enterContext(subprocess.Popen([*ask, "--json"], stdout=subprocess.PIPE, text=True))
        self.addCleanup(as_json.kill)
        wait_until("both are delivered", lambda: [
            m["state"] for m in a.ask("msg.list")["messages"] if m["preview"] == "well?"] == ["delivered"] * 2)
        orphan, = self.leave_releases("deploy")
        waiting = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", a.socket, "msg", "send", "%ours", "hello", "--wait", "delivered", "--timeout", "3m"],
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(waiting.kill)
        self.assertIn("delivered", waiting.stdout.readline())
        wait_until("the mailbox node has a copy", lambda: any(m["state"] == "held" for m in a.ask("msg.list")["messages"]))
        a.ctl("member", "remove", c.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        wait_same_snapshot(a, b)
        self.assertIn("dead: denied", waiting.stdout.read())
        self.assertEqual(wait_until("the wait for a reply ends", unanswered.poll), 1)
        self.assertIn("delivered: the recipient was removed from the cluster", unanswered.stdout.read())
        self.assertTrue(json.load(as_json.stdout)["messages"][0]["removed"])
        wait_until("the outbox and the mailbox are empty", lambda: count_queued(a, c) + count_queued(b, c) == 0)

        self.watch(b, "deploy", "true", "--from", "admins", "--from", c.peer_id, "--from", "role=build")
        wait_until("its release is rejected", lambda: get_state(b, orphan) == "rejected")
        self.assertIn("sender_removed", b.log())
        self.command("deploy", b.peer_id, "--file", self.write("new", b"new"), "--admin-key", self.cluster.admin_key)
        self.assertIn("neither a member", b.ctl("msg", "watch", "--from", c.peer_id, check=False).err)
        self.assertIn(f"--from {c.peer_id} matches no", b.ctl("msg", "watch", "--once", "--from", a.peer_id, "--from", c.peer_id).err)
        self.check_groups()
