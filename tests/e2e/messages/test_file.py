# SPDX-License-Identifier: Apache-2.0
"""File transfers between members with `p2posctl file`."""
from __future__ import annotations

import hashlib
import json
import os
import pathlib
import select
import struct
import subprocess
import time
import typing
import unittest

from lib.files import PIECE, compute_root_hash, read_inbox, wait_identified
from lib.terminal import Terminal
from p2pos import BUILD, LONG, P2POSCTL, PATIENCE, Cluster, Formed, Line, Net, Node, fault_library, run, timed, wait_until


class Files(unittest.TestCase):
    cluster: Cluster

    def setUp(self) -> None:
        self.cluster = Cluster(3).__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.form()
        wait_identified(self.cluster)

    def make(self, name: str, size: int) -> pathlib.Path:
        path = self.cluster.dir / name
        path.write_bytes(os.urandom(size))
        return path

    def test_every_recipient_gets_the_whole_file(self) -> None:
        a, b, c = self.cluster
        for name, size in (("empty", 0), ("one piece", PIECE), ("more", 9 * PIECE + 1)):
            path = self.make(name, size)
            told = a.json("file", "send", path, b.peer_id, c.peer_id)
            self.assertEqual([(m["state"], m.get("bytes")) for m in told["messages"]], [("read", size)] * 2)
            for node in (b, c):
                self.assertEqual(read_inbox(node)[name], path.read_bytes())
        self.assertEqual(a.ctl("file", "list").out.count(" there "), 6)
        # The sender keeps one copy, and only while a recipient still needs it.
        wait_until("nothing is kept any more", lambda: not list((a.dir / "files").iterdir()))
        # An existing file is never overwritten.
        again = self.make("more", 5)
        a.ctl("file", "send", again, b.peer_id)
        self.assertEqual(read_inbox(b)["more.2"], again.read_bytes())
        self.assertEqual(len(read_inbox(b)["more"]), 9 * PIECE + 1)

    def test_a_selector_matches_the_same_nodes_for_every_path(self) -> None:
        a, b, c = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        c.stop()
        wait_until("c is offline", lambda: a.members()[c.peer_id] == "offline")
        (self.cluster.dir / "other").mkdir()
        sender = self.enterContext(subprocess.Popen(  # the repeated name waits for the first file
            [P2POSCTL, "--socket", a.socket, "--json", "file", "send", self.make("same", 1), self.make("other/same", 2),
             "--to", "@online"], stdout=subprocess.PIPE))
        self.addCleanup(sender.kill)
        wait_until("the first has arrived", lambda: read_inbox(a))
        c.start()
        self.cluster.wait_full()
        b.ctl("config", "set", "file.accept", "members")
        told = json.loads(sender.communicate(timeout=PATIENCE)[0])["messages"]
        self.assertEqual(sorted(m["peer_id"] for m in told), sorted([a.peer_id, b.peer_id] * 2))

    def test_several_paths_are_offered_without_waiting_for_each(self) -> None:
        a, b, c = self.cluster
        b.ctl("config", "set", "file.accept", "ask")
        paths = [self.make(f"file{i}", i) for i in range(40)]
        (self.cluster.dir / "other").mkdir()
        again = self.make("other/file7", 3)
        sender = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", a.socket, "--json", "file", "send", *paths, again, "--to", b.peer_id, "--to", c.peer_id],
            stdout=subprocess.PIPE))
        self.addCleanup(sender.kill)
        files = {path.name: path.read_bytes() for path in paths}
        wait_until("all but the repeated name have arrived", lambda: read_inbox(c) == files)
        b.ctl("config", "set", "file.accept", "members")
        told = json.loads(sender.communicate(timeout=PATIENCE)[0])["messages"]
        expected = [(path.name, path.name, i) for i, path in enumerate(paths)] + [("file7", "file7.2", 3)]
        for node in b, c:
            self.assertEqual([(m["file"], m["stored_as"], m["bytes"]) for m in told if m["peer_id"] == node.peer_id], expected)
            self.assertEqual(read_inbox(node), {**files, "file7.2": again.read_bytes()})
        self.assertEqual(sender.returncode, 0)

    def test_a_file_waits_for_the_repair_of_the_inbox(self) -> None:
        a, b, _ = self.cluster
        path = self.make("late", 5)
        (b.dir / "inbox").touch()  # permissions would not stop root
        a.ctl("file", "send", path, b.peer_id, "--no-wait")
        wait_until("it is reported", lambda: b.status()["verdict"]["code"] == "file_stalled")
        self.assertIn("cannot write to msg.inbox: Not a directory", b.ctl("status", check=False).out)
        (b.dir / "inbox").unlink()
        wait_until("it arrives", (b.dir / "inbox/late").exists)
        wait_until("the problem ends", lambda: b.status()["verdict"]["level"] == "ok")

    def test_an_offline_recipient_gets_the_file_later(self) -> None:
        a, b, c = self.cluster
        c.stop()
        path = self.make("later", PIECE + 7)
        told = a.ctl("file", "send", path, b.peer_id, c.peer_id)
        self.assertRegex(told.out, rf"{c.peer_id}\)?: offline; it will receive the file when it returns")
        data = path.read_bytes()
        path.unlink()
        a.stop()
        a.start()
        c.start()
        wait_until("it is there", lambda: read_inbox(c).get("later") == data)

    def test_a_received_file_is_sent_on_after_it_has_left_the_inbox(self) -> None:
        a, b, c = self.cluster
        for name, spoil in ("moved", pathlib.Path.unlink), ("changed", lambda path: path.write_text("other")):
            source = self.make(name, PIECE + 7)
            b.ctl("file", "send", source, a.peer_id)
            spoil(a.dir / "inbox" / name)
            a.ctl("file", "send", source, c.peer_id)
            self.assertEqual(read_inbox(c)[name], source.read_bytes())

    @timed  # unless the mailbox node acknowledges within 2 s, the withdrawal cannot be confirmed
    def test_the_file_of_a_withdrawn_command_does_not_arrive(self) -> None:
        a, _, c = self.cluster
        c.stop()
        wait_until("it is seen offline", lambda: a.members()[c.peer_id] == "offline")
        kept, wrong = self.make("kept", 7), self.make("wrong", 7)
        sent = [a.json("msg", "send", c.peer_id, "--topic", "job", "--file", path)["messages"][0]["id"] for path in (kept, kept, wrong)]
        wait_until("a mailbox node has all", lambda: a.rpc("msg.get", id=sent[2])["message"]["state"] == "held")
        a.ctl("msg", "cancel", sent[1])
        a.ctl("msg", "cancel", sent[2], "--all")
        wait_until("their offers have ended", lambda: [m["file"]["state"] == "ended" for m in a.json("file", "list")["messages"]]
                   == [True, True, False])
        wait_until("its copy is gone", lambda: not (a.dir / "files" / compute_root_hash(wrong.read_bytes())).exists())
        c.start()
        wait_until("the other file arrives", lambda: "kept" in read_inbox(c))
        self.assertNotIn("wrong", read_inbox(c))

    def test_a_cancellation_spares_other_sends_of_the_same_file(self) -> None:
        a, b, c = self.cluster
        path = self.make("twice", 7)
        for node in b, c:
            node.stop()
            a.ctl("file", "send", path, node.peer_id, "--no-wait")
        told = a.json("file", "cancel", a.json("file", "list")["messages"][0]["id"])
        self.assertEqual([p["peer_id"] for p in told["peers"]], [c.peer_id])
        b.start()
        c.start()
        wait_until("the other arrives", lambda: read_inbox(b).get("twice") == path.read_bytes())

    def test_a_resumed_transfer_fetches_only_the_missing_pieces(self) -> None:
        a, b, _ = self.cluster
        path = self.make("half", 40 * PIECE)
        b.stop()
        sent = a.json("file", "send", path, b.peer_id)["messages"][0]["id"]
        (b.dir / "inbox").mkdir()
        part = b.dir / "inbox" / f".{sent}.part"
        part.write_bytes(path.read_bytes()[:30 * PIECE] + bytes(10 * PIECE))
        with Line(a) as line:
            line.ask("events.subscribe", types=["file.progress", "msg.read"])
            b.start()
            given = 0
            while (e := line.read()["params"])["type"] != "msg.read":
                given = e["bytes"]
        self.assertEqual(given, 10 * PIECE)
        self.assertEqual(read_inbox(b), {"half": path.read_bytes()})

    def test_temporary_files_of_an_ended_offer_are_removed(self) -> None:
        a, b, _ = self.cluster
        inbox = b.dir / "inbox"

        def leave_behind(offer: str, *suffixes: str) -> set[str]:
            """As if p2posd was killed while it unpacked a directory."""
            if "" in suffixes:
                (inbox / f".{offer}.part").touch()
            if ".dir" in suffixes:
                (inbox / f".{offer}.part.dir/below").mkdir(parents=True)
                (inbox / f".{offer}.part.dir/link").symlink_to(inbox)
            if ".name" in suffixes:
                (inbox / f".{offer}.part.name").symlink_to("0")
            return {f".{offer}.part{suffix}" for suffix in suffixes}

        def send(name: str, *more: str) -> str:
            return a.json("file", "send", self.make(name, 5), b.peer_id, *more)["messages"][0]["id"]

        def wait_for_inbox(names: set[str]) -> None:
            wait_until(f"the inbox has only {names}", lambda: {p.name for p in inbox.iterdir()} == names)
        received = [send(name) for name in "012"]
        b.ctl("config", "set", "file.accept", "ask")
        declined, refused = (send(name, "--no-wait") for name in "34")
        wait_until("both are offered", lambda: len(b.json("file", "list")["messages"]) == 5)
        b.kill()
        for offer, suffix in zip(received, ("", ".dir", ".name")):
            leave_behind(offer, suffix)
        # The unknown offer may be that of another node with the same inbox.
        kept = set("012") | leave_behind("0197c5a4-6f21-7c3e-9b0a-5d1e8f3a2b4c", "") | leave_behind("mine", "")
        first, second = (leave_behind(offer, "", ".dir", ".name") for offer in (declined, refused))
        b.start()
        wait_for_inbox(kept | first | second)
        b.ctl("file", "cancel", declined)
        wait_for_inbox(kept | second)
        b.ctl("config", "set", "file.accept", "off")
        wait_for_inbox(kept)
        b.stop()
        b.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(31 * 86400)}
        b.start()
        wait_for_inbox({*"012", ".mine.part"})

    def test_a_kill_before_the_removal_of_the_part_file_leaves_nothing(self) -> None:
        a, b, _ = self.cluster
        b.stop()
        faults = self.cluster.dir / "faults"
        faults.write_bytes(bytes(24))
        b.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(faults)}
        b.start()
        wait_identified(self.cluster)
        a.ctl("file", "send", self.make("first", 5), b.peer_id)  # creates the database
        wait_until("it has no part file", lambda: len(list((b.dir / "inbox").iterdir())) == 1)
        with faults.open("r+b") as f:
            f.write(struct.pack("3I", 1, 8, 1))  # ACT_KILL at the first CALL_UNLINK
        a.ctl("file", "send", self.make("second", 5), b.peer_id, "--no-wait")
        wait_until("it has died", lambda: b.proc.poll() is not None)
        b.kill()
        self.assertEqual(len(list((b.dir / "inbox").glob(".*.part"))), 1)
        b.extra_env = {}
        b.start()
        wait_until("no part file is left", lambda: {p.name for p in (b.dir / "inbox").iterdir()} == {"first", "second"})

    def test_invalid_offers_and_corrupt_data_are_refused(self) -> None:
        a, b, c = self.cluster
        data = b"never sent"
        for offer, why in ((f"{compute_root_hash(data)} 10 ../../escaped", "its name or size is not allowed"), ("nonsense", "its name or size is not allowed"),
                           (f"{compute_root_hash(data)} 10 ghost", "the sender no longer has it")):
            told = a.json("msg", "send", b.peer_id, offer, "--topic", "p2pos.file", "--wait", "reply")
            self.assertEqual(told["messages"][0]["answer"], why)
        # This offer has a real root hash but the wrong size. The sender still has the file, because one recipient is
        # offline.
        c.stop()
        path = self.make("true", 3 * PIECE)
        a.ctl("file", "send", path, b.peer_id, c.peer_id)
        told = a.json("msg", "send", b.peer_id, f"{compute_root_hash(path.read_bytes())} {2 * PIECE} false", "--topic", "p2pos.file", "--wait", "reply")
        self.assertEqual(told["messages"][0]["answer"], "the received data does not match the offer")
        # The sender's copy is corrupted on disk.
        kept = a.dir / "files" / compute_root_hash(path.read_bytes())
        with kept.open("r+b") as f:
            f.seek(PIECE + 5)
            f.write(b"damage")
        c.start()
        wait_until("it is refused", lambda: "does not match the offer" in a.ctl("file", "list", "--with", c.peer_id).out)
        self.assertEqual(read_inbox(c), {})
        self.assertEqual(list(read_inbox(b)), ["true"])
        self.assertFalse(list(b.dir.parent.glob("escaped")))

    def test_a_source_of_corrupt_pieces_is_not_asked_again(self) -> None:
        """An earlier recipient keeps the file for another node, and its copy is corrupted."""
        with Cluster(4) as cluster:
            cluster.form()
            wait_identified(cluster)
            a, b, c, offline = cluster
            path = self.make("passed on", 30 * PIECE)
            data = path.read_bytes()
            offline.stop()
            a.ctl("file", "send", path, b.peer_id)
            b.ctl("file", "send", path, offline.peer_id)
            b.stop()
            with (b.dir / "files" / compute_root_hash(data)).open("r+b") as f:
                f.write(b"bad" * (len(data) // 3))
            b.start()
            # A recipient is redirected to that node only if both the sender and the recipient are connected to it.
            wait_identified([a, b, c])
            a.ctl("file", "send", path, c.peer_id)
            self.assertEqual(read_inbox(c), {"passed on": data})
            self.assertEqual(c.log().count("action=file_piece_wrong"), 1, c.log())

    def test_sending_to_all_includes_the_sender(self) -> None:
        a, b, c = self.cluster
        path = self.make("for all", PIECE + 1)
        told = a.json("file", "send", path, "@all")
        self.assertEqual([m["state"] for m in told["messages"]], ["read"] * 3)
        for node in (a, b, c):
            self.assertEqual(read_inbox(node), {"for all": path.read_bytes()})

    def test_invalid_arguments_are_refused(self) -> None:
        a, b, _ = self.cluster
        large = self.cluster.dir / "large"
        with large.open("wb") as f:
            f.truncate(8 * 1024 ** 3 + 1)
        for argv, code in (((self.cluster.dir / "none", b.peer_id), 66), (("/dev/null", b.peer_id), 66), ((large, b.peer_id), 65),
                           ((P2POSCTL, "nobody"), 1), ((P2POSCTL, b.peer_id, "--name", "a/b"), 64), ((P2POSCTL, b.peer_id, "--name", "n" * 300), 64)):
            self.assertEqual(a.ctl("file", "send", *argv, check=False).code, code, argv)
        refused = a.ctl("--json", "rpc", "call", "file.send", f'{{"upload":"../config.json","name":"x","to":["{b.peer_id}"]}}', check=False)
        self.assertEqual(refused.json["error"]["reason"], "not_found")
        self.assertEqual(read_inbox(b), {})


class RunningTransfers(unittest.TestCase):
    """The sender's link is so slow that a transfer takes a minute, until the test removes the limit."""

    def setUp(self) -> None:
        net = self.enterContext(Net(3))
        self.cluster = self.enterContext(Cluster(3, hosts=net.hosts, netns=net.names)).form()
        wait_identified(self.cluster)
        self.path = self.cluster.dir / "large"
        self.path.write_bytes(os.urandom(30 << 20))
        run(["tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "4mbit", "burst", "128k", "latency", "30ms"],
            netns=self.cluster[0].netns)

    def remove_limit(self) -> None:
        run(["tc", "qdisc", "del", "dev", "eth0", "root"], netns=self.cluster[0].netns)

    def wait_for_progress(self, node: Node) -> None:
        with Line(node) as line:
            line.ask("events.subscribe", types=["file.progress"])
            while (received := line.read()["params"]["bytes"]) < PIECE:
                pass
        self.assertLess(received, self.path.stat().st_size)

    def test_a_transfer_survives_a_kill_of_either_side(self) -> None:
        a, b, _ = self.cluster
        a.ctl("file", "send", self.path, b.peer_id, "--no-wait")
        for node in (b, a):
            self.wait_for_progress(b)
            node.kill()
            node.start()
        self.remove_limit()
        wait_until("it is there", (b.dir / "inbox/large").exists)
        self.assertEqual(read_inbox(b), {"large": self.path.read_bytes()})
        wait_until("the sender knows", lambda: a.json("msg", "list")["messages"][0]["state"] == "read")
        wait_until("no partial file is left", lambda: len(list((b.dir / "inbox").iterdir())) == 1)

    def test_either_side_can_cancel(self) -> None:
        a, b, _ = self.cluster
        for node in (a, b):
            sent = a.json("file", "send", self.path, b.peer_id, "--no-wait")["messages"][0]
            self.wait_for_progress(b)
            node.ctl("file", "cancel", sent["id"])
            wait_until("both know", lambda: {
                m["file"]["state"] for n in (a, b) for m in n.json("file", "list")["messages"]} == {"ended"})
            wait_until("nothing of it is left", lambda: not list((b.dir / "inbox").iterdir()))

    @timed  # a stall of 3 s is a minute on that clock
    def test_a_command_waits_while_its_file_makes_progress(self) -> None:
        """The clock of `msg send` gains 9 s with each piece, which is less than the 10 s that it allows a request."""
        a, b, _ = self.cluster
        clock = self.cluster.dir / "clock"
        clock.write_bytes(bytes(24))

        def start(node: Node, *words: object, **env: str) -> subprocess.Popen[bytes]:
            p = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", node.socket, "--json", *map(str, words)],
                                                   stdout=subprocess.PIPE, env={**os.environ, **env}))
            self.addCleanup(p.kill)
            return p

        def count_delivered() -> int:
            return sum(m["topic"] == "deploy" and m["state"] != "pending" for m in a.ask("msg.list")["messages"])

        def send(*more: str) -> subprocess.Popen[bytes]:
            """The download begins before the command is queued, and the clock must not run out for that request."""
            count = count_delivered()
            p = start(a, "msg", "send", b.peer_id, "--file", self.path, "--topic", "deploy", "--wait", "reply", *more,
                      **fault_library(), P2POS_FAULT_FILE=str(clock), P2POS_SLEEP_IS_MONOTONIC="1")
            wait_until("the command is delivered", lambda: count_delivered() > count)
            return p

        def advance_clock() -> None:
            with clock.open("r+b") as f:
                seconds = struct.unpack("20xi", f.read())[0] + 9
                os.pwrite(f.fileno(), struct.pack("i", seconds), 20)

        def pass_time(p: subprocess.Popen[bytes], pieces: int) -> None:
            with Line(b) as line:
                line.ask("events.subscribe", types=["file.progress"])
                while pieces and p.poll() is None:
                    if select.select([line.s], [], [], 0.1)[0]:  # the withdrawal ends the events
                        line.read()
                        advance_clock()
                        pieces -= 1

        def read_result(p: subprocess.Popen[bytes]) -> dict[str, typing.Any]:
            return json.loads(p.communicate(timeout=PATIENCE)[0])["messages"][0]
        start(b, "msg", "watch", "--topic", "deploy", "--exec", "echo installed")
        limited = send("--timeout", "60s")
        pass_time(limited, 100)
        self.assertIn("no result in time", read_result(limited)["reason"])
        wait_until("it is cancelled", lambda: not list((b.dir / "inbox").iterdir()))
        patient = send()
        pass_time(patient, 12)
        self.remove_limit()
        self.assertEqual((read_result(patient).get("answer"), patient.returncode), ("installed\n", 0))

    def test_a_terminal_shows_the_progress(self) -> None:
        a, b, c = self.cluster
        line = r" +[0-9.]+ [kM]B +\d+ %  +[0-9.]+ [kM]B/s  \d+ (s|min|h) left"
        sparse = self.cluster.dir / "sparse"
        with sparse.open("wb") as f:
            f.truncate(2 * 1024 ** 3)
        screen = Terminal([P2POSCTL, "--socket", a.socket, "file", "send", sparse, b.peer_id], 80)
        screen.wait(f"reading{line}")
        screen.press("\x03")
        screen.end()
        screen = Terminal([P2POSCTL, "--socket", a.socket, "file", "send", self.path, b.peer_id, c.peer_id], 80)
        screen.wait(f"n2{line}\n.*n3{line}\n")
        self.remove_limit()
        self.assertEqual(screen.end(), 0)
        self.assertEqual(screen.text.count(": received\n"), 2, screen.text)
        self.assertNotIn("%", screen.text)


class Accepting(Formed):
    """The keys file.accept and msg.inbox, `file accept` and `file cancel`. Each test restores the keys that it
    changes.
    """

    SIZE = 3

    def setUp(self) -> None:
        wait_identified(n for n in self.cluster if n.running)

    def offer(self, name: str, size: int = PIECE + 9) -> bytes:
        """Offers a new file from the first node to the last, without waiting. Returns its content."""
        path = self.cluster.dir / name
        path.write_bytes(os.urandom(size))
        self.node.ctl("file", "send", path, self.other.peer_id, "--no-wait")
        return path.read_bytes()

    def listed(self, node: Node, name: str) -> dict[str, typing.Any] | None:
        found = [m for m in node.json("file", "list")["messages"] if m["file"]["name"] == name]
        return found[0] if found else None

    def state(self, node: Node, name: str) -> str | None:
        m = self.listed(node, name)
        return m["file"]["state"] if m else None

    def ask(self, what: str) -> None:
        self.other.ctl("config", "set", "file.accept", what)
        self.addCleanup(self.other.ctl, "config", "set", "file.accept", "members")

    def test_in_ask_mode_a_file_waits_until_it_is_accepted(self) -> None:
        self.ask("ask")
        data = self.offer("asked")
        m = wait_until("it is offered", lambda: self.listed(self.other, "asked"))
        self.assertEqual(m["file"]["state"], "offered")
        self.assertIn("not accepted yet", self.other.ctl("file", "list").out)
        self.other.stop()
        self.other.start()
        wait_identified(self.cluster)
        wait_until("it is offered still", lambda: self.state(self.other, "asked") == "offered")
        self.assertNotIn("asked", read_inbox(self.other))
        place = self.cluster.dir / "place"
        place.mkdir()
        (place / "asked").write_text("mine")
        told = self.other.json("file", "accept", str(m["number"]), place)
        self.assertEqual(told["path"], str(place / "asked.2"))
        self.assertEqual((place / "asked.2").read_bytes(), data)
        self.assertEqual((place / "asked").read_text(), "mine")
        self.assertEqual(len(list(place.iterdir())), 2)
        self.assertNotIn("asked", read_inbox(self.other))
        self.assertEqual(self.state(self.other, "asked"), "there")
        wait_until("the sender knows", lambda: self.state(self.node, "asked") == "there")

    def test_the_accepted_file_arrives_when_its_sender_returns(self) -> None:
        self.ask("ask")
        data = self.offer("accepted")
        m = wait_until("it is offered", lambda: self.listed(self.other, "accepted"))
        self.node.stop()
        wait_until("the sender is gone", lambda: self.node.peer_id not in [p["peer_id"] for p in self.other.json("peer", "list")["peers"]])
        told = self.other.ctl("file", "accept", m["id"])
        self.assertRegex(told.out, r"^accepted will arrive in this node's inbox when .* is online\n$")
        self.other.stop()
        self.other.start()
        self.node.start()
        wait_until("it is there", lambda: read_inbox(self.other).get("accepted") == data)

    def test_the_sender_learns_that_a_file_was_declined(self) -> None:
        self.ask("ask")
        self.offer("unwanted")
        m = wait_until("it is offered", lambda: self.listed(self.other, "unwanted"))
        self.assertEqual(self.other.json("file", "cancel", m["id"])["peers"][0]["peer_id"], self.node.peer_id)
        for node in (self.node, self.other):
            m = wait_until("both know", lambda node=node: (x := self.listed(node, "unwanted")) and x["file"]["state"] == "ended" and x)
            self.assertEqual(m["file"]["reason"], "the recipient declined it")
            self.assertRegex(node.ctl("msg", "list").out, "the recipient declined it .* unwanted")
        for what in ("accept", "cancel"):
            self.fails(1, "file", what, str(m["number"] if what == "accept" else self.listed(self.node, "unwanted")["number"]), reason="not_found")

    def test_an_offer_can_be_cancelled(self) -> None:
        """One recipient has not accepted the offer. The other is offline, and a mailbox node holds its offer."""
        self.ask("ask")
        offline = self.cluster[1]
        offline.stop()
        path = self.cluster.dir / "mistake"
        path.write_bytes(os.urandom(3 * PIECE))
        self.node.ctl("file", "send", path, self.other.peer_id, offline.peer_id, "--no-wait")
        wait_until("it is offered", lambda: self.state(self.other, "mistake") == "offered")
        wait_until("the sender knows", lambda: {m["state"] for m in self.node.json("file", "list")["messages"]
                                                if m["file"]["name"] == "mistake"} == {"delivered", "held"})
        told = self.node.json("file", "cancel", self.listed(self.node, "mistake")["id"])
        self.assertEqual({p["peer_id"] for p in told["peers"]}, {self.other.peer_id, offline.peer_id})
        wait_until("it is told", lambda: self.state(self.other, "mistake") == "ended")
        self.assertEqual(self.listed(self.other, "mistake")["file"]["reason"], "the sender cancelled it")
        self.assertEqual(self.node.ctl("file", "list").out.count("the sender cancelled it"), 2)
        wait_until("nothing is kept for it", lambda: compute_root_hash(path.read_bytes()) not in [p.name for p in (self.node.dir / "files").iterdir()])
        offline.start()
        self.cluster.wait_full()
        wait_until("the other is told", lambda: self.state(offline, "mistake") == "ended")
        self.assertFalse((offline.dir / "inbox" / "mistake").exists())

    def test_sending_to_a_node_that_accepts_no_files_fails(self) -> None:
        self.ask("off")
        path = self.cluster.dir / "refused"
        path.write_text("x")
        told = self.node.ctl("file", "send", path, self.other.peer_id, check=False)
        self.assertEqual((told.code, told.out.split(": ")[1]),
                         (1, "the recipient does not accept files; it can set file.accept to members, contacts or ask\n"))

    def test_files_land_in_the_configured_inbox(self) -> None:
        place = self.cluster.dir / "arrivals"
        self.other.ctl("config", "set", "msg.inbox", str(place))
        self.addCleanup(self.other.ctl, "config", "set", "msg.inbox", "inbox")
        path = self.cluster.dir / "elsewhere"
        path.write_text("here")
        self.node.ctl("file", "send", path, self.other.peer_id)
        self.assertEqual((place / "elsewhere").read_text(), "here")


class Codes(Formed):
    """Download codes: `file send --code` and `file get`."""

    SIZE = 3

    def offer(self, data: bytes, *more: str) -> str:
        path = self.cluster.dir / self._testMethodName
        path.write_bytes(data)
        return self.node.json("file", "send", path, "--code", "--name", "told", *more)["code"]

    def test_the_code_downloads_the_file_until_it_is_cancelled(self) -> None:
        data = os.urandom(3 * PIECE)
        code = self.offer(data)
        self.assertRegex(code, r"^[0-9a-z]{5}(-[0-9a-z]{5}){4}$")
        place = self.cluster.dir / "gets"
        place.mkdir()
        self.node.stop()
        self.refused(self.other, code, "not_connected")
        self.node.start()
        self.cluster.wait_mesh()
        # The code is typed as if heard over the phone, on a node that accepts no other files.
        self.other.ctl("config", "set", "file.accept", "off")
        self.addCleanup(self.other.ctl, "config", "set", "file.accept", "members")
        typed = code.upper().replace("-", " ").replace("0", "O").replace("1", "l")
        self.assertEqual(self.other.ctl("file", "get", typed, place).out, f"{place}/told\n")
        self.assertEqual((place / "told").read_bytes(), data)
        landed = self.cluster[1].json("file", "get", code)["path"]
        self.assertEqual(pathlib.Path(landed).read_bytes(), data)
        self.assertEqual(self.node.ctl("file", "cancel", code).out, "the code is no longer valid\n")
        self.refused(self.other, code)
        wait_until("it is kept no longer", lambda: not (self.node.dir / "files" / compute_root_hash(data)).exists())

    def refused(self, node: Node, code: str, reason: str = "not_found") -> None:
        a = node.ctl("--json", "file", "get", code, check=False)
        self.assertEqual(a.json["error"]["reason"], reason, a.out)

    def test_a_mistyped_code_is_rejected(self) -> None:
        code = self.offer(b"x")
        wrong = code[:-1] + ("0" if code[-1] != "0" else "1")
        a = self.other.ctl("file", "get", wrong, check=False)
        self.assertEqual((a.code, a.err.splitlines()[0]), (65, "p2posctl: invalid code: a character is missing or wrong"))
        self.refused(self.node, code)  # the sender already has the file

    def test_a_code_expires(self) -> None:
        holder = self.cluster[1]
        path = self.cluster.dir / "short"
        path.write_text("x")
        codes = [holder.json("file", "send", path, "--code", "--ttl", life)["code"] for life in ("1m", "1h")]
        holder.stop()
        before = holder.extra_env
        self.addCleanup(setattr, holder, "extra_env", before)
        holder.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "61"}
        holder.start()
        self.cluster.wait_mesh()
        self.refused(self.other, codes[0])
        self.other.ctl("file", "get", codes[1])

    def test_guesses_are_rate_limited(self) -> None:
        """A peer may try ten wrong codes per minute. Other peers are not affected."""
        code = self.offer(b"guessed")
        for i in range(10):
            self.refused(self.other, forge_code(code, i))
        self.refused(self.other, forge_code(code, 10), "busy")
        self.refused(self.other, code, "busy")
        self.cluster[1].ctl("file", "get", code)


def forge_code(code: str, secret: int) -> str:
    """Returns a well-formed code for the same node, with another secret."""
    letters = "0123456789abcdefghjkmnpqrstvwxyz"
    number = 0
    for letter in code.replace("-", ""):
        number = number << 5 | letters.index(letter)
    known = secret.to_bytes(12, "big") + (number >> 13 & 0xffff).to_bytes(2, "big")
    number = int.from_bytes(known + hashlib.blake2b(known, digest_size=32).digest()[:2], "big") >> 3
    return "".join(letters[number >> 5 * i & 31] for i in reversed(range(25)))


class ManyRecipients(unittest.TestCase):
    """Recipients fetch pieces from each other, which reduces the load on the sender."""

    def form(self, recipients: int) -> None:
        self.cluster = Cluster(1 + recipients).__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.form()
        wait_identified(self.cluster)
        self.path = self.cluster.dir / "release"
        self.path.write_bytes(os.urandom(24 * 1024 * 1024 + 5))

    def given(self) -> int:
        """Returns the number of bytes that the sender has sent."""
        return sum(p["bytes_out"] for p in self.cluster[0].json("peer", "list")["peers"])

    def test_ten_recipients_cost_the_sender_less_than_three_copies(self) -> None:
        self.form(10)
        a, *others = self.cluster
        before = self.given()
        told = a.json("file", "send", self.path, *[n.peer_id for n in others])
        copies = (self.given() - before) / self.path.stat().st_size
        self.assertEqual([m["state"] for m in told["messages"]], ["read"] * 10)
        for node in others:
            self.assertEqual(read_inbox(node), {"release": self.path.read_bytes()})
        self.assertGreater(copies, 1)
        self.assertLess(copies, 3)

    def test_a_killed_recipient_resumes_although_the_others_changed_their_copies(self) -> None:
        self.form(10 if LONG else 4)
        a, *others = self.cluster
        dying = others[3]
        with Line(a) as line:
            line.ask("events.subscribe", types=["file.progress"])
            a.ctl("file", "send", self.path, *[n.peer_id for n in others], "--no-wait")
            while (e := line.read()["params"])["peer_id"] != dying.peer_id or e["there"] < 4 * PIECE:
                pass
        dying.kill()
        data = self.path.read_bytes()
        for node in others:
            if node is not dying:
                wait_until(f"{node.name} has it", lambda node=node: read_inbox(node).get("release") == data)
        # Recipients do not serve a copy that was modified, so the sender provides the remaining pieces.
        for node in others:
            if node is not dying:
                with (node.dir / "inbox" / "release").open("r+b") as f:
                    f.write(b"changed by its owner")
        dying.start()
        wait_until("the one that was killed has it", lambda: read_inbox(dying).get("release") == data)


@timed
class Speed(unittest.TestCase):
    """The link is limited to 100 Mbit/s, so that other load on the host does not affect the result."""

    def growth(self, nodes: list[Node], before: list[int]) -> list[int]:
        return [read_anonymous_memory(n) - b for n, b in zip(nodes, before)]

    def test_a_transfer_fills_the_link_and_needs_two_mebibytes(self) -> None:
        net = self.enterContext(Net(2))
        for name in net.names:
            run(["tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "100mbit", "burst", "512k", "latency", "30ms"], netns=name)
        cluster = self.enterContext(Cluster(2, hosts=net.hosts, netns=net.names))
        cluster.form()
        cluster.wait_mesh()
        a, b = nodes = list(cluster)
        a.ctl("msg", "send", b.peer_id, "so that the database is there", "--wait", "delivered")
        line = a.json("peer", "perf", b.peer_id, "--up", "30MiB", "--down", "0")
        path = cluster.dir / "large"
        path.write_bytes(os.urandom(60 << 20))
        before, most, seen = [read_anonymous_memory(n) for n in nodes], [0, 0], []
        with Line(b) as events:
            events.ask("events.subscribe", types=["file.progress", "file.done"])
            a.ctl("file", "send", path, b.peer_id, "--no-wait")
            while (e := events.read()["params"])["type"] != "file.done":
                seen.append((time.monotonic(), e["bytes"]))
                most = [max(m, g) for m, g in zip(most, self.growth(nodes, before))]
        speed = (seen[-1][1] - seen[0][1]) / (seen[-1][0] - seen[0][0])
        self.assertGreater(speed, 0.8 * line["up_bytes"] / line["up_s"])
        if "asan" not in BUILD.parts:  # the sanitizers keep freed memory for a while
            self.assertLess(max(most), 2 << 20)


def read_anonymous_memory(node: Node) -> int:
    """Returns the node's anonymous resident memory in bytes."""
    status = pathlib.Path(f"/proc/{node.proc.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) * 1024


class Deploy(unittest.TestCase):
    def test_a_release_is_sent_and_installed_on_every_node(self) -> None:
        """The example in docs/guides/messages.md: a file, then a command signed by an admin, then each node's reply."""
        with Cluster(3) as cluster:
            cluster.form()
            a, *others = cluster
            release = cluster.dir / "release.txt"
            release.write_text("version 7\n")
            for node in others:
                command = f"read name; cat {node.dir}/inbox/$name"
                p = subprocess.Popen([str(P2POSCTL), "--socket", str(node.socket), "msg", "watch", "--topic", "deploy", "--from", "admins",  # noqa: S603
                                      "--exec", command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                self.addCleanup(p.wait)
                self.addCleanup(p.kill)
            to = [n.peer_id for n in others]
            a.ctl("file", "send", release, *to)
            told = a.json("msg", "send", *to, "release.txt\n", "--topic", "deploy", "--wait", "reply", "--admin-key", cluster.admin_key)
            self.assertEqual([m["answer"] for m in told["messages"]], ["version 7\n"] * 2)
