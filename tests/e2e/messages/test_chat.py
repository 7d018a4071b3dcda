# SPDX-License-Identifier: Apache-2.0
"""Files, presence and read marks in `p2posctl msg chat`, on a terminal of 80 columns."""
from __future__ import annotations

import re
import unittest

from lib.advice import Console, runs
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, Node, wait_until


class Chat(unittest.TestCase):
    def node(self, name: str) -> Node:
        cluster = self.enterContext(Cluster(1, cluster_id=name))
        return cluster.form()[0]

    def setUp(self) -> None:
        self.a, self.b = self.node("here"), self.node("there")
        self.introduce(self.b, "Борис")

    def introduce(self, node: Node, name: str) -> None:
        self.a.ctl("contact", "add", node.addr, "--name", name)
        node.ctl("contact", "add", self.a.addr, "--name", "alice")
        node.ctl("config", "set", "file.accept", "contacts")

    def chat(self, target: str) -> Terminal:
        screen = Terminal([P2POSCTL, "--socket", self.a.socket, "msg", "chat", target], height=40)
        self.addCleanup(screen.proc.wait)
        self.addCleanup(screen.proc.kill)
        return screen

    def leave(self, screen: Terminal) -> None:
        screen.press("\x04")
        self.assertEqual(screen.end(), 0)

    def offer(self, node: Node, name: str, to: str) -> None:
        (node.dir / name).write_text("picture")
        node.ctl("file", "send", str(node.dir / name), to, "--no-wait")

    @runs("to accept it, run: p2posctl file accept %lld")
    def test_offers_and_their_outcomes_are_shown(self) -> None:
        a, b = self.a, self.b
        a.ctl("config", "set", "file.accept", "ask")
        screen = self.chat("Борис")
        screen.wait(r"\(online\) >")
        self.offer(b, "море.jpg", "alice")
        text = screen.wait(r"Борис  \[file\] море.jpg \(7 B\)\n-- to accept it.*\n\(online")
        self.assertEqual(a.json("file", "list")["messages"][0]["file"]["state"], "offered")  # showing is not accepting
        Console(a).follow(re.findall(r"to accept it.*", text)[0])
        screen.wait("-- море.jpg is in the inbox\n")

        self.offer(b, "unwanted", "alice")
        number = re.findall(r"file accept (\d+)", screen.wait(r"unwanted.*\n-- to accept it.*\n\(online"))[-1]
        a.ctl("file", "cancel", number)
        screen.wait("-- unwanted was not transferred from Борис: ")
        self.offer(a, "answer.txt", "Борис")
        live = screen.wait(r"you    \[file\] answer.txt \(7 B\)\n-- Борис has received answer.txt\n")
        self.leave(screen)

        again = self.chat("Борис")
        history = again.wait(r"has received answer.txt\n\(online")
        self.assertEqual(re.findall(r"(?m)^-- .*", history), re.findall(r"(?m)^-- (?!to accept).*", live))
        self.leave(again)

    def test_the_prompt_shows_presence_and_read_marks(self) -> None:
        a, b = self.a, self.b
        screen = self.chat("Борис")
        screen.wait(r"\(online\) >")
        screen.press("Привет\r")
        screen.wait(r"Привет\n\(online, delivered\) >")
        b.ctl("msg", "watch", "--once")
        screen.wait(r"Привет\n\(online, read\) >")
        b.stop()
        screen.wait(r"\(offline, read\) >")
        b.configure(msg={"mode": "off"})
        b.start()
        screen.press("anyone?\r")
        screen.wait(r"\(accepts no messages, 1 not delivered yet\) >")
        a.ctl("msg", "cancel", str(a.json("msg", "list")["messages"][0]["number"]))
        screen.wait(r"-- your message of \d\d:\d\d was not delivered to Борис: cancelled\n\(accepts no messages\) >")
        a.ctl("contact", "block", "Борис")
        screen.press("bye\r")
        screen.wait(r"-- not sent: the recipient is blocked or no longer known\n\(no recipient\) > bye")
        screen.press("\x15")
        self.leave(screen)

    def test_a_group_counts_its_nodes_and_shows_a_file_once(self) -> None:
        a, b, c = self.a, self.b, self.node("elsewhere")
        self.introduce(c, "carol")
        a.ctl("group", "create", "Семья", "Борис", "carol")
        wait_until("both have the group", lambda: all(n.json("group", "list")["groups"] for n in (b, c)))
        screen = self.chat("%семья")
        screen.wait(r"\(2 of 2 online\) >")
        screen.press("dinner at 7\r")
        b.ctl("msg", "watch", "--once")
        screen.wait(r"\(2 of 2 online, delivered to 2, read by 1\) >")
        self.offer(a, "menu.txt", "%семья")
        screen.wait("-- Борис has received menu.txt")
        screen.wait("-- carol has received menu.txt")
        c.stop()
        text = screen.wait(r"\(1 of 2 online, delivered to 2, read by 1\) >")
        self.assertEqual((text.count("dinner at 7"), text.count("[file] menu.txt")), (1, 1))
        self.leave(screen)
