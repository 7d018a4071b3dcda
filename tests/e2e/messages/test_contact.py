# SPDX-License-Identifier: Apache-2.0
"""Contacts between nodes of different clusters, with `p2posctl contact`."""
from __future__ import annotations

import json
import random
import unittest

from lib.advice import Console, commands, find_hint, mark_followed, runs
from lib.members import form_named
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, Line, Node, free_port, strangers, timed, wait_until

THERE = "Run this on the contact's node so that it accepts messages from this one:\n  p2posctl contact add %s%s%s\n"
LISTED = "list the contacts: p2posctl contact list"
PRINTED = "to print the address, run on that node: p2posctl node id --share"
UNBLOCK = "unblock it: p2posctl contact unblock NAME"
ROOM = "remove a contact first: p2posctl contact remove NAME --purge"
DECIDE = "to accept a file: p2posctl file accept NO; to decline one: p2posctl file cancel NO"
COMPARE = ("compare the words by phone with the output on that node: p2posctl node id --share; if they match: "
           "p2posctl contact verify %s %s")


class Contacts(unittest.TestCase):
    def node(self, name: str) -> Node:
        """Starts a single-node cluster."""
        cluster = Cluster(1, cluster_id=name).__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.form()
        return cluster[0]

    def setUp(self) -> None:
        self.a, self.b = self.node("here"), self.node("there")

    def add_each_other(self) -> None:
        for node, name, other in ((self.a, "bob", self.b), (self.b, "alice", self.a)):
            node.ctl("contact", "add", other.addr, "--name", name)

    @runs(THERE)
    def test_two_contacts_exchange_messages(self) -> None:
        a, b = self.a, self.b
        shown = b.json("node", "id", "--share")
        self.assertEqual((shown["address"], shown["address_at"]), (b.addr, f"{b.peer_id}@{b.addr.rsplit('/p2p/', 1)[0]}"))
        self.assertNotIn("words", b.json("node", "id"))
        printed = a.ctl("contact", "add", shown["address_at"], "--name", "bob", "--notes", "calls on Mondays")
        Console(b).follow(find_hint(THERE, printed))
        self.assertEqual(b.json("contact", "list")["contacts"][0]["peer_id"], a.peer_id)
        known = a.json("contact", "show", "bob")["contact"]
        self.assertEqual((known["words"], known["fingerprint"]), (shown["words"], shown["fingerprint"]))
        self.assertIn(shown["fingerprint"], a.ctl("contact", "show", "bob").out)

        told = a.json("msg", "send", "bob", "good morning", "--wait", "delivered")
        self.assertEqual(told["messages"][0]["state"], "delivered")
        b.ctl("contact", "add", a.addr, "--name", "alice")
        got = b.json("msg", "watch", "--once")
        self.assertEqual((got["body"], got["name"]), ("good morning", "alice"))
        b.json("msg", "send", "alice", "and to you", "--wait", "delivered")
        self.assertEqual(a.json("msg", "watch", "--once", "--from", "bob")["body"], "and to you")
        self.assertEqual(a.json("contact", "find", "MONDAYS")["contacts"][0]["status"], "connected")

        # A contact is not a member of the cluster.
        status = a.status()
        self.assertEqual((status["cluster"]["members"], status["cluster"]["online"], status["pending"]), (1, 1, 0))
        self.assertNotIn(b.peer_id, a.ctl("--json", "msg", "send", "@all", "to all", check=False).out)
        self.assertEqual(a.ctl("contact", "verify", "bob").out, "done\n")
        a.stop()
        a.start()
        self.assertTrue(a.json("contact", "show", "bob")["contact"]["verified"])

    def test_the_printed_command_names_this_node(self) -> None:
        Console(self.b).follow(find_hint(THERE, self.a.ctl("contact", "add", self.b.addr, "--as", "alice")))
        self.assertEqual(self.b.json("contact", "show", "alice")["contact"]["peer_id"], self.a.peer_id)

    def test_a_contact_gets_the_name_in_its_request_but_takes_over_none(self) -> None:
        a = self.a
        member = a.json("node", "id")["name"]
        a.ctl("contact", "invite")
        for i, (claim, is_taken) in enumerate((("bob", False), ("BOB", True), (member, True))):
            other = self.node(f"other{i}") if i else self.b
            other.ctl("contact", "add", a.addr, "--as", claim)
            wait_until("its request", lambda other=other: other.peer_id in a.ctl("--json", "contact", "requests").out)
            self.assertEqual(a.json("contact", "add", other.addr)["contact"]["name"],
                             f"{claim}-{other.peer_id[-7:]}" if is_taken else claim)
        self.assertEqual(a.json("contact", "show", "bob")["contact"]["peer_id"], self.b.peer_id)

    def test_a_contact_that_is_added_by_address_gets_its_own_name(self) -> None:
        a, b = self.a, self.b
        b.ctl("contact", "add", a.addr, "--as", "bob")
        a.ctl("contact", "add", b.addr)
        wait_until("the proposed name", lambda: self.names(a) == ["bob"])
        wait_until("the node name", lambda: (self.names(b)[0] or "").startswith(a.json("node", "id")["name"]))

    def names(self, node: Node) -> list[str | None]:
        return [c["name"] for c in node.json("contact", "list")["contacts"]]

    def test_a_contact_is_renamed(self) -> None:
        a = self.a
        self.add_each_other()
        a.ctl("contact", "add", strangers(1)[0], "--name", "carol")
        for taken in "Carol", a.json("node", "id")["name"], "a b":
            self.assertNotEqual(a.ctl("contact", "rename", "bob", taken, check=False).code, 0)
        self.assertEqual(a.ctl("contact", "rename", "bob", "robert").out, "done\n")
        self.assertEqual(a.ctl("contact", "rename", "robert", "robert").out, "nothing to change\n")
        a.ctl("contact", "rename", "carol", "bob")
        a.stop()
        a.start()
        a.ctl("msg", "send", "robert", "hello", "--wait", "delivered")
        self.assertEqual(self.names(a), ["bob", "robert"])
        a.ctl("contact", "remove", "bob")
        self.assertIn("'contact remove --purge' frees it", a.ctl("contact", "rename", "robert", "bob", check=False).err)
        a.ctl("contact", "remove", "bob", "--purge")
        a.ctl("contact", "rename", "robert", "bob")

    def test_a_block_or_removal_ends_what_waits(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        for count, verb in enumerate(("block", "remove"), 1):
            (b.dir / verb).write_text(verb)
            b.ctl("file", "send", b.dir / verb, "alice", "--no-wait")
            offer = wait_until("the offer", lambda count=count: len(m := a.ask("file.list")["messages"]) == count and m)[0]
            if verb == "remove":
                wait_until("the first offer is declined", lambda: self.offers(b, "ended"))
                wait_until("that is acknowledged", lambda: not any(p["waiting"] for p in a.ask("msg.queue")["peers"]))
                b.stop()
                a.ctl("msg", "send", "bob", "too late")
            a.ctl("contact", verb, "bob")
            wait_until("it ends", lambda: a.ask("file.list")["messages"][0]["file"]["reason"] == "its sender was blocked or removed")
            self.assertNotEqual(a.ctl("file", "accept", offer["id"], check=False).code, 0)
            a.ctl("contact", "unblock", b.peer_id)
        self.assertEqual([(m["preview"], m["reason"], m["name"]) for m in a.json("msg", "dead")["messages"]], [("too late", "cancelled", "bob")])
        self.assertEqual(a.json("msg", "queue")["peers"], [])

    def test_file_send_promises_no_delivery_to_a_contact_and_explains_a_second_path(self) -> None:
        a, path = self.a, self.a.dir / "config.json"
        self.add_each_other()
        self.assertIn("name each recipient with --to", a.ctl("file", "send", path, path, "bob", check=False).err)
        self.b.stop()
        wait_until("it is seen offline", lambda: a.json("contact", "list")["contacts"][0]["status"] != "connected")
        self.assertIn("offline; it can accept the file", a.ctl("file", "send", path, "bob").out)

    def test_a_removed_contact_gets_no_receipt(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        sent = b.json("msg", "send", "alice", "hello", "--receipt", "--wait", "delivered")["messages"][0]["id"]
        a.ctl("contact", "remove", "bob")
        b.stop()
        a.ctl("msg", "read", sent)
        a.stop()  # this stores a receipt, which is written lazily
        a.start()
        self.assertEqual(a.json("msg", "queue")["peers"], [])

    def test_the_sender_sees_its_offer_declined_once_it_is_unblocked(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        b.ctl("file", "send", b.dir / "config.json", "alice", "--no-wait")
        wait_until("it is offered", lambda: self.offers(b))
        a.ctl("contact", "block", "bob")
        wait_until("it ends", lambda: self.offers(a, "ended"))
        a.ctl("contact", "unblock", "bob")
        ended = wait_until("the sender knows", lambda: self.offers(b, "ended"))
        self.assertEqual(ended["config.json"]["file"]["reason"], "the recipient declined it")
        self.assertEqual(b.json("msg", "dead")["messages"], [])

    def test_a_removal_cancels_the_offers_to_the_contact(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        (a.dir / "plan").write_text("plan")
        a.ctl("file", "send", a.dir / "plan", "bob", "--no-wait")

        def state(node: Node) -> list[tuple[str, str]]:
            return [(m["file"]["state"], m["file"]["reason"]) for m in node.ask("file.list")["messages"]]
        wait_until("it is offered", lambda: state(a) == [("offered", None)])
        offer = a.ask("file.list")["messages"][0]
        a.ctl("contact", "block", "bob")
        self.assertGreater(a.json("contact", "list")["contacts"][0]["last_seen_at"], offer["created_at"])
        a.ctl("contact", "remove", "bob")
        wait_until("it ends", lambda: state(a) == [("ended", "the sender cancelled it")])
        wait_until("the copy is deleted", lambda: not list((a.dir / "files").iterdir()))
        b.rpc("file.accept", id=offer["id"])
        a.ctl("contact", "add", b.addr, "--name", "bob")
        wait_until("the recipient gives up", lambda: state(b)[0][0] in ("ended", "there"))
        self.assertEqual((state(a), state(b)[0][0]), ([("ended", "the sender cancelled it")], "ended"))

    def test_a_declined_group_file_is_listed_only_in_its_group(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        a.ctl("group", "create", "family", "bob")
        (a.dir / "plan").write_text("plan")
        a.ctl("file", "send", a.dir / "plan", "%family", "--no-wait")
        b.ctl("file", "cancel", wait_until("the offer", lambda: b.ask("file.list")["messages"])[0]["id"])

        def files(node: Node) -> list[tuple[str, str]]:
            return [(m["file"]["state"], m["file"]["reason"]) for m in node.rpc("msg.list", group="family", talk=True)["messages"]]
        for node, other in (a, b), (b, a):
            wait_until("it has ended", lambda node=node: files(node) == [("ended", "the recipient declined it")])
            self.assertEqual(node.rpc("msg.list", peer=other.peer_id, talk=True)["messages"], [])
            self.assertEqual([t["last"]["file"]["state"] for t in node.ask("msg.talks")["talks"]], ["ended"])
        a.ctl("msg", "delete", "bob", "--yes")  # which has the refusal
        self.assertEqual(files(a), [("ended", "the recipient declined it")])

    def test_a_removed_member_keeps_its_name_in_the_history(self) -> None:
        cluster = self.enterContext(Cluster())
        form_named(cluster, 3)
        cluster[0].ctl("msg", "send", "fra1-b", "goodbye", "--wait", "delivered")
        cluster[0].ctl("member", "remove", "fra1-b", "--admin-key", cluster.admin_key, "--yes", "--force")
        self.assertEqual(cluster[0].json("msg", "list")["messages"][0]["name"], "fra1-b")

    def state(self, node: Node, name: str) -> str:
        return node.json("contact", "show", name)["contact"]["status"]

    def test_the_status_follows_the_contact_without_any_message(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        for restarted, other, name in ((b, a, "bob"), (a, b, "alice")):
            restarted.stop()
            wait_until("it is offline", lambda other=other, name=name: self.state(other, name) == "away")
            restarted.start()
            wait_until("both are online", lambda: self.state(a, "bob") == self.state(b, "alice") == "connected")

    def test_a_new_address_is_remembered(self) -> None:
        """Bob's node is added by its ID alone and later cannot dial, so it is reachable only at the stored address."""
        a, b = self.a, self.b
        a.ctl("contact", "add", b.peer_id, "--name", "bob")
        self.assertEqual(self.state(a, "bob"), "away")
        b.ctl("contact", "add", a.addr, "--name", "alice")
        wait_until("it is learned", lambda: b.addr.rsplit("/p2p/", 1)[0] in a.json("contact", "show", "bob")["contact"]["learned_addresses"])
        a.stop()
        a.port = free_port(a.host)
        a.configure(listen=[a.listen])
        a.start()
        a.ctl("msg", "send", "bob", "I have moved", "--wait", "delivered")

    def test_contact_names_may_use_any_script(self) -> None:
        a, b = self.a, self.b
        b.ctl("contact", "add", a.addr, "--name", "李明")
        for name in ("Иван", "José", "مریم", "देवी"):
            a.ctl("contact", "add", b.addr, "--name", name)
            self.assertIn(name, a.ctl("contact", "list").out)
            self.assertIn(name, a.ctl("msg", "send", name, "hello", "--wait", "delivered").out)
        self.assertEqual(b.json("msg", "watch", "--once", "--from", "李明")["name"], "李明")
        b.ctl("contact", "add", a.addr, "--name", "Алиса")
        a.ctl("group", "create", "Семья", "देवी")
        wait_until("the group arrives", lambda: [g["name"] for g in b.json("group", "list")["groups"]] == ["Семья"])
        for to in ("%семья", "АЛИСА"):
            b.ctl("msg", "send", to, "Привет", "--wait", "delivered")
        self.assertEqual(len(a.json("msg", "list", "--text", "пРИВЕТ")["messages"]), 2)
        self.assertIn("Алиса", b.ctl("contact", "find", "алис").out)
        self.assertIn("明" * 21 + " is not a contact", a.ctl("contact", "show", "明" * 30, check=False).err)
        for name in ("a\u202eb", "a b", "я" * 32, "%я"):
            self.assertEqual(a.ctl("contact", "add", b.addr, "--name", name, check=False).code, 64, name)
        a.stop()
        a.start()
        self.assertEqual(a.json("contact", "show", "देवी")["contact"]["peer_id"], b.peer_id)

    def test_the_chat_cuts_a_name_by_its_width(self) -> None:
        self.add_each_other()
        self.b.ctl("msg", "send", "alice", "hello", "--wait", "delivered")
        self.a.ctl("contact", "add", self.b.addr, "--name", "欧阳小明同学和朋友")
        screen = Terminal([P2POSCTL, "--socket", self.a.socket, "msg", "chat", self.b.peer_id])
        wait_until("the message is shown", lambda: screen.read() and "hello\n(online) >" in screen.text)
        self.assertIn(" 欧阳小明同学和朋  hello", screen.text)
        screen.press("\x04")
        self.assertEqual(screen.end(), 0)

    def test_a_group_may_contain_contacts(self) -> None:
        a, b, c = self.a, self.b, self.node("elsewhere")
        self.add_each_other()
        a.ctl("contact", "add", c.addr, "--name", "carol")
        c.ctl("contact", "add", a.addr, "--name", "alice")
        a.ctl("group", "create", "family", "bob", "carol")
        wait_until("both have the group", lambda: all(n.json("group", "list")["groups"] for n in (b, c)))
        self.assertEqual(len(a.json("msg", "send", "%family", "dinner at 7", "--wait", "delivered")["messages"]), 2)
        self.assertEqual(b.json("group", "list")["groups"][0]["strangers"], [c.peer_id])
        told = b.json("msg", "send", "%family", "fine", "--wait", "delivered")
        self.assertEqual({m["name"] for m in told["messages"]}, {"alice", "~carol"})
        self.assertEqual(c.json("msg", "list", "--text", "fine")["messages"][0]["name"], "~bob")
        self.assertEqual(len(c.json("contact", "list")["contacts"]), 1)

        # The file of a participant needs approval.
        c.ctl("config", "set", "file.accept", "contacts")
        b.ctl("file", "send", b.dir / "config.json", "%family", "--no-wait")
        offer = wait_until("it is offered", lambda: [m for m in c.json("file", "list")["messages"] if m["file"]["state"] == "offered"])
        self.assertTrue(c.json("file", "accept", offer[0]["id"])["path"].endswith("/config.json"))

        # Participants reach each other only within the group, also after a restart.
        c.stop()
        c.start()
        self.assertIn("neither a member nor a contact", b.ctl("msg", "send", c.peer_id, "psst", check=False).err)
        mixed = b.json("msg", "send", "%family", "alice", "hello", check=False)
        self.assertEqual([(m["peer_id"], m["reason"]) for m in mixed["failed"]], [(c.peer_id, "not_a_contact")])
        b.ctl("contact", "add", c.addr)
        told = b.json("msg", "send", c.peer_id, "psst", "--wait", "delivered", check=False)
        self.assertEqual(told["messages"][0]["reason"], "denied")
        c.ctl("msg", "send", "%family", "still here", "--wait", "delivered")

        c.ctl("contact", "block", "~bob")
        refused = c.ctl("msg", "send", "%family", "without Bob", "--wait", "delivered", check=False)
        self.assertEqual(refused.code, 1)
        self.assertIn(f"NOT queued for {b.peer_id}: blocked", refused.out)
        self.assertIn(f"{b.peer_id} is left out", c.ctl("group", "list").out)
        b.ctl("group", "leave", "family")
        wait_until("all know that Bob has left", lambda: len(c.json("group", "list")["groups"][0]["members"]) == 2)

    def test_unblocking_restores_the_earlier_rights(self) -> None:
        """Random changes at Carol's node. A contact may write to her, and a participant only to the group."""
        a, b, c = self.a, self.b, self.node("elsewhere")
        self.add_each_other()
        a.ctl("contact", "add", c.addr, "--name", "carol")
        c.ctl("contact", "add", a.addr, "--name", "alice")
        is_added = is_blocked = is_in_group = False
        steps = ["block", "unblock", "join", "block", "restart", "unblock", "unblock"]
        steps += random.Random(3).choices(["add", "block", "unblock", "remove", "restart"], [2, 4, 4, 2, 1], k=24)
        for i, step in enumerate(steps):
            if step == "join":
                a.ctl("group", "create", "choir", "bob", "carol")
                wait_until("both have the group", lambda: all(n.json("group", "list")["groups"] for n in (b, c)))
                is_in_group = True
            elif step == "restart":
                c.stop()
                c.start()
            elif step == "add":
                c.ctl("contact", "add", b.addr, "--name", "bob")
                is_added = True
            elif step == "remove":
                c.ctl("contact", "remove", b.peer_id, check=is_added or is_blocked)
                is_added = is_blocked = False
            else:
                c.ctl("contact", step, "~bob" if is_in_group and not is_added else b.peer_id)
                is_blocked = step == "block"
            listed = [(x["blocked"], x["block_only"]) for x in c.json("contact", "list")["contacts"] if x["peer_id"] == b.peer_id]
            self.assertEqual(listed, [(is_blocked, not is_added)] if is_added or is_blocked else [], steps[:i + 1])
            self.assertEqual(c.ctl("msg", "send", b.peer_id, "hello", check=False).code == 0, is_added and not is_blocked)
            if is_in_group:
                self.assertEqual(c.json("group", "list")["groups"][0]["left_out"], [b.peer_id] if is_blocked else [])

    def test_a_contact_cannot_take_over_the_groups(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        own = a.json("group", "create", "g0", a.peer_id)["group"]["id"]
        for i in range(17):
            b.rpc("group.create", name=f"g{i}", to=["alice"])
        b.ctl("msg", "send", "alice", "that is all", "--wait", "delivered")
        self.assertEqual(len(a.json("group", "list")["groups"]), 1 + 16)
        self.assertEqual(a.json("group", "add", "g0", "bob")["group"]["id"], own)
        later = a.json("group", "create", "g1", a.peer_id)["group"]["id"]
        self.assertEqual(a.json("group", "add", "g1", "bob")["group"]["id"], later)

    def test_messages_to_an_offline_contact_arrive_later(self) -> None:
        self.add_each_other()
        self.b.stop()
        for i in range(3):
            self.a.ctl("msg", "send", "bob", f"number {i}")
        self.a.stop()
        self.a.start()
        self.b.start()
        wait_until("all arrive", lambda: len(self.b.json("msg", "list")["messages"]) == 3)
        self.assertEqual([m["preview"] for m in self.b.json("msg", "list")["messages"]], ["number 2", "number 1", "number 0"])
        wait_until("the sender knows", lambda: self.a.json("msg", "queue")["peers"] == [])

    @runs(UNBLOCK)
    def test_a_blocked_contact_can_neither_send_nor_receive(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        b.ctl("msg", "send", "alice", "first", "--wait", "delivered")
        a.ctl("contact", "block", "bob")
        wait_until("it is disconnected", lambda: b.json("peer", "list")["peers"] == [])
        b.ctl("msg", "send", "alice", "second")
        a.wait_log('blocked')
        self.assertEqual(len(a.json("msg", "list")["messages"]), 1)
        refused = a.ctl("msg", "send", "bob", "anything", check=False)
        self.assertEqual(refused.code, 1)
        Console(a, NAME="bob").follow(find_hint(UNBLOCK, refused))
        wait_until("it arrives", lambda: a.json("msg", "list")["messages"][0]["preview"] == "second")

    def test_messages_from_an_unknown_peer_are_denied(self) -> None:
        self.a.ctl("contact", "add", self.b.addr, "--name", "bob")
        told = self.a.json("msg", "send", "bob", "you do not know me", "--wait", "delivered", check=False)
        self.assertEqual([(m["state"], m["reason"]) for m in told["messages"]], [("dead", "denied")])
        self.assertEqual(self.b.json("msg", "list")["messages"], [])
        self.assertEqual(self.b.json("member", "pending")["pending"], [])  # sending a message is not a join request
        # The peer is added by its ID while it is connected, and its address is still learned.
        self.b.ctl("contact", "add", self.a.peer_id)
        wait_until("its address is learned", lambda: self.b.json("contact", "show", self.a.peer_id)["contact"]["learned_addresses"])
        self.b.stop()
        self.b.start()
        wait_until("they are connected as contacts", lambda: self.b.json("contact", "list")["contacts"][0]["status"] == "connected")
        number = self.a.json("msg", "dead")["messages"][0]["number"]
        exported = [json.loads(line) for line in self.a.ctl("msg", "dead", "export").out.splitlines()]
        self.assertEqual([(m["number"], m["reason"]) for m in exported if "body" in m][:1], [(number, "denied")])
        self.a.ctl("msg", "dead", "retry", str(number))
        wait_until("it arrives", lambda: len(self.b.json("msg", "list")["messages"]) == 1)
        # After its removal, its messages are denied again.
        self.b.ctl("contact", "remove", self.a.peer_id)
        told = self.a.json("msg", "send", "bob", "once more", "--wait", "delivered", check=False)
        self.assertEqual(told["messages"][0]["reason"], "denied")

    @runs(COMPARE)
    def test_a_known_name_with_another_key_needs_verification(self) -> None:
        a, b = self.a, self.b
        other = self.node("elsewhere")
        a.ctl("contact", "add", b.addr, "--name", "bob")
        for _ in range(2):
            refused = a.ctl("contact", "add", other.addr, "--name", "Bob", check=False)
            self.assertEqual(refused.code, 76)
            self.assertIn(other.json("node", "id", "--share")["words"], refused.err)
            self.assertEqual(a.json("contact", "show", "bob")["contact"]["peer_id"], b.peer_id)
            a.ctl("contact", "remove", "bob", check=False)  # the name stays bound to the key
            a.ctl("contact", "add", b.addr)
        printed = find_hint(COMPARE, refused)
        there, here = commands(printed)
        Console(other).type(there)
        Console(a).type(here)
        mark_followed(printed)
        bob = a.json("contact", "show", "bob")["contact"]
        self.assertEqual((bob["peer_id"], bob["verified"]), (other.peer_id, True))
        a.stop()
        a.start()
        self.assertEqual([c["peer_id"] for c in a.json("contact", "list")["contacts"]], [other.peer_id])
        a.ctl("contact", "remove", "bob", "--purge")  # --purge releases the name
        a.ctl("contact", "add", b.addr, "--name", "bob")

    def test_a_contact_cannot_run_commands_by_default(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        b.ctl("msg", "send", "alice", "rm -rf", "--topic", "deploy", "--wait", "delivered")
        self.assertEqual(a.rpc("msg.take", topic="deploy")["messages"], [])
        a.wait_log("sender_not_wanted")
        b.ctl("msg", "send", "alice", "ls", "--topic", "deploy", "--wait", "delivered")
        self.assertEqual(a.rpc("msg.take", topic="deploy", **{"from": ["bob"]})["messages"][0]["body"], "ls")
        peer = a.json("peer", "identify", "bob")
        self.assertIn("/p2pos/message/1.0.0", peer["protocols"])
        self.assertTrue(a.rpc("peer.get", peer=b.peer_id)["peer"]["contact"])

    def offers(self, node: Node, state: str = "offered") -> dict:
        return {m["file"]["name"]: m for m in node.json("file", "list")["messages"] if m["file"]["state"] == state}

    @runs(DECIDE)
    def test_the_files_of_a_contact_wait_as_offers(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        b.ctl("msg", "send", "alice", "two files follow", "--wait", "delivered")
        b.ctl("file", "send", b.dir / "config.json", "alice", "--name", "unwanted", "--no-wait")
        sender = Terminal([P2POSCTL, "--socket", b.socket, "file", "send", b.dir / "config.json", "alice", "--name", "wanted"])
        sender.wait("waiting for alice.* to accept the file")
        wait_until("both are offered", lambda: len(self.offers(a)) == 2)
        self.assertEqual(list(a.dir.glob("inbox/*")), [])
        printed = find_hint(DECIDE, a.ctl("file", "list"))
        for command, name in zip(commands(printed), ("wanted", "unwanted"), strict=True):
            Console(a, NO=self.offers(a)[name]["number"]).type(command)
        mark_followed(printed)
        self.assertEqual(sender.end(), 0)
        self.assertEqual([p.name for p in a.dir.glob("inbox/*")], ["wanted"])
        wait_until("the sender knows", lambda: list(self.offers(b, "ended")) == ["unwanted"])

    @timed  # the offer must arrive before --timeout expires
    def test_files_from_contacts_follow_file_accept(self) -> None:
        a, b = self.a, self.b
        self.add_each_other()
        path = b.dir / "holiday.jpg"
        path.write_bytes(bytes(range(256)) * 3000)
        a.ctl("config", "set", "file.accept", "contacts")
        b.ctl("file", "send", path, "alice")
        landed = a.dir / "inbox" / path.name
        wait_until("it is there", landed.exists)
        self.assertEqual(landed.read_bytes(), path.read_bytes())
        self.assertRegex(b.ctl("file", "send", path, "alice").out, "^alice.*: received as holiday.copy2.jpg\n$")
        a.ctl("config", "set", "file.accept", "ask")
        b.ctl("file", "send", path, "alice", "--name", "asked", "--no-wait")
        asked = wait_until("it is offered", lambda: [m for m in a.json("file", "list")["messages"] if m["file"]["state"] == "offered"])
        self.assertTrue(a.json("file", "accept", asked[0]["id"])["path"].endswith("/asked"))
        self.assertIn("may have to accept it", b.ctl("file", "send", path, "alice", "--timeout", "3s", check=False).out)

    @runs(LISTED, PRINTED, ROOM)
    def test_invalid_contacts_and_too_many_contacts_are_refused(self) -> None:
        a, b = self.a, self.b
        console = Console(a, NAME="n00000")
        console.follow(find_hint(LISTED, a.ctl("contact", "show", "nobody", check=False)))
        console.follow(find_hint(PRINTED, a.ctl("contact", "add", "bob", check=False)))
        for argv in ((a.addr,), (b.addr, "--name", "@all"), (b.addr, "--notes", "x" * 1001), (f"/ip4/192.0.2.7/p2p/{b.peer_id}",)):
            refused = a.ctl("--json", "contact", "add", *argv, check=False)
            self.assertEqual((refused.code, refused.json["error"]["reason"]), (64, "invalid_params"), argv)
        with Line(a) as line:
            for i, peer in enumerate(strangers(10000)):
                line.send({"jsonrpc": "2.0", "id": i, "method": "contact.add",
                           "params": {"address": f"/ip4/192.0.2.7/tcp/4100/p2p/{peer}", "name": f"n{i:05}"}})
                if i % 16 == 15:
                    self.assertFalse([x for x in (line.read() for _ in range(16)) if "error" in x])
        self.assertEqual(len(a.json("contact", "list")["contacts"]), 10000)
        a.stop()
        a.start()
        self.assertEqual([(c["name"], c["status"]) for c in a.json("contact", "find", "N09999")["contacts"]], [("n09999", "away")])
        self.assertEqual(self.state(a, "n00001"), "unknown")  # the node stays connected only to the most recent contacts
        refused = a.ctl("contact", "add", b.addr, check=False)
        self.assertEqual(refused.code, 75)
        console.follow(find_hint(ROOM, refused))
        a.ctl("contact", "add", b.addr)
        self.assertEqual(json.loads(a.ctl("--json", "contact", "find", b.peer_id).out)["contacts"][0]["name"], None)
