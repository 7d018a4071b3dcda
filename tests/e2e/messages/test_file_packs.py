# SPDX-License-Identifier: Apache-2.0
"""Many small paths of `file send` go under one offer, and arrive as they would one by one."""
from __future__ import annotations

import json
import os
import pathlib
import random
import struct

from lib.files import compute_root_hash, read_inbox
from lib.handlers import PAST_NS, HandlerCase
from lib.terminal import Terminal
from p2pos import P2POSCTL, Line, Node, fault_library, wait_until

LARGEST = 65536


class Packs(HandlerCase):
    def make(self, prefix: str, sizes: list[int]) -> list[pathlib.Path]:
        return [self.write(f"{prefix}{i}.bin", os.urandom(size)) for i, size in enumerate(sizes)]

    def send(self, paths: list[pathlib.Path], *to: Node) -> list[dict]:
        return self.cluster[0].json("file", "send", *paths, *(f"--to={node.peer_id}" for node in to))["messages"]

    def received(self, node: Node, prefix: str) -> dict[str, bytes]:
        return {name: data for name, data in read_inbox(node).items() if name.startswith(prefix)}

    def wait_takes_packs(self, node: Node, takes: bool = True) -> None:
        wait_until("the sender knows", lambda: self.cluster[0].rpc("msg.receivers", to=[node.peer_id])["peers"][0]["takes_packs"] == takes)

    def test_the_largest_pack_has_one_offer_and_lists_each_file(self) -> None:
        a, b, _ = self.cluster
        paths = self.make("full", [LARGEST] * 99 + [0])
        self.send(paths[:1], b)
        told = self.send(paths, a, b)
        self.assertEqual(len({(m["id"], m["peer_id"]) for m in told}), 2)
        for node, first in (a, "full0.bin"), (b, "full0.copy2.bin"):
            names = [first, *(path.name for path in paths[1:])]
            self.assertEqual([(m["file"], m["state"], m["stored_as"]) for m in told if m["peer_id"] == node.peer_id],
                             [(path.name, "read", name) for path, name in zip(paths, names)])
            inbox = read_inbox(node)
            self.assertEqual([inbox[name] for name in names], [path.read_bytes() for path in paths])
            wait_until("nothing is staged", lambda node=node: not list((node.dir / "inbox").glob(".*")))
        page = b.rpc("file.list", limit=2)
        self.assertEqual([(m["file"]["stored_as"], m["file"]["size"], m["file"]["root"]) for m in page["messages"]],
                         [(name, path.stat().st_size, compute_root_hash(path.read_bytes())) for path, name in zip(paths, names)])
        self.assertEqual(b.rpc("file.list", limit=1, before=page["next"])["messages"][0]["file"]["stored_as"], "full0.bin")

    def test_a_file_keeps_its_attributes_and_has_its_own_event(self) -> None:
        _, b, c = self.cluster
        paths = [self.write(f"mode{mode:o}", b"x", mode) for mode in (0o400, 0o600, 0o640, 0o644, 0o666, 0o700, 0o750, 0o755, 0o777, 0o4755)]
        for path in paths:
            self.send([path], c)
        with Line(b) as line:
            line.ask("events.subscribe", types=["file.done"])
            self.assertEqual(len({m["id"] for m in self.send(paths, b)}), 1)
            self.assertEqual([pathlib.Path(line.read()["params"]["path"]).name for _ in paths], [path.name for path in paths])
        for path in paths:
            packed, single = ((node.dir / "inbox" / path.name).stat() for node in (b, c))
            self.assertEqual((packed.st_mode, packed.st_mtime_ns), (single.st_mode, PAST_NS), path.name)

    def test_random_mixtures_are_stored_in_the_order_of_their_names(self) -> None:
        a, b, _ = self.cluster
        for seed in range(3):
            rng, copies = random.Random(seed), {}
            for call in range(3):
                names = [f"mix{seed}_{rng.randrange(60) if rng.random() < 0.1 else i}" for i in range(rng.randrange(2, 60))]
                paths = [self.write(f"{seed}/{call}/{i}/{name}", rng.randbytes(LARGEST + 1 if rng.random() < 0.05 else rng.randrange(900)))
                         for i, name in enumerate(names)]
                a.ctl("file", "send", *paths, "--to", b.peer_id, "--no-wait")
                for path in paths:
                    copies.setdefault(path.name, []).append(path.read_bytes())
            expected = {f"{name}.{i + 1}" if i else name: data for name, each in copies.items() for i, data in enumerate(each)}
            wait_until("all have arrived", lambda seed=seed, expected=expected: len(self.received(b, f"mix{seed}")) == len(expected))
            self.assertEqual(self.received(b, f"mix{seed}"), expected, seed)

    def test_a_command_gets_the_packed_file_that_it_names(self) -> None:
        _, b, _ = self.cluster
        self.send([self.write("named3.bin", b"old")], b)
        self.send([self.write(f"named{i}.bin", b"new %d" % i) for i in range(10)], b)
        self.watch(b, "packed", 'cat "$P2POS_MSG_FILE"')
        self.assertEqual(self.command("packed", b.peer_id, "named3.bin")[0]["answer"], "new 3")

    def test_the_chat_counts_the_files(self) -> None:
        a, b, _ = self.cluster
        self.send(self.make("chat", [1] * 12), b)
        screen = Terminal([P2POSCTL, "--socket", b.socket, "msg", "chat", a.peer_id], height=60)
        self.addCleanup(screen.proc.wait)
        self.addCleanup(screen.proc.kill)
        screen.wait("12 files are in the inbox")

    def test_a_failure_names_the_paths_that_were_not_sent(self) -> None:
        a, b, _ = self.cluster
        failed = a.ctl("file", "send", *self.make("part", [1] * 10), self.write("part", bytes(LARGEST + 1)),
                       "/proc/self/stat", self.write("last", b""), "--to", b.peer_id, check=False)
        self.assertEqual((failed.code, len(self.received(b, "part"))), (75, 11))
        self.assertIn("2 of the paths were not sent, starting with /proc/self/stat", failed.err)

    def test_a_recipient_that_approves_files_gets_no_pack(self) -> None:
        a, _, c = self.cluster
        self.addCleanup(self.wait_takes_packs, c)
        self.addCleanup(c.ctl, "config", "set", "file.accept", "members")
        c.ctl("config", "set", "file.accept", "ask")
        self.wait_takes_packs(c, False)
        told = a.json("file", "send", *self.make("ask", [1] * 10), "--to", c.peer_id, "--no-wait")["messages"]
        self.assertEqual(len({m["id"] for m in told}), 10)
        self.assertEqual(len(a.json("file", "cancel", *(m["id"] for m in told[1:]))["peers"]), 9)
        partly = a.ctl("file", "cancel", told[0]["id"], told[1]["id"], check=False)
        self.assertEqual((partly.code, "only the 1 before" in partly.err), (1, True), partly.err)
        # A pack that was under way when the setting changed waits for one approval.
        late = self.offer(c, f"\t{compute_root_hash(b'a')} 1 late1\n\t{compute_root_hash(b'b')} 1 late2", "delivered")
        to = self.write("accepted/late1", b"earlier").parent
        self.assertEqual(c.ctl("file", "accept", late["id"], to).out.split(), [str(to / "late1.2"), str(to / "late2")])
        self.assertEqual(([(to / name).read_bytes() for name in ("late1.2", "late2")], self.received(c, "late")), ([b"a", b"b"], {}))

    def offer(self, to: Node, lines: str, wait: str = "reply") -> dict:
        """Offers the content `ab`, which the sender keeps for a code, as a pack."""
        a = self.cluster[0]
        a.ctl("file", "send", self.write("ab", b"ab"), "--code")
        return a.json("msg", "send", to.peer_id, f"{compute_root_hash(b'ab')} 2 2 files\n{lines}", "--topic", "p2pos.file",
                      "--wait", wait)["messages"][0]

    def test_a_wrong_list_is_refused(self) -> None:
        _, b, _ = self.cluster
        first, second = (f"\t{compute_root_hash(data)} 1 " for data in (b"a", b"b"))
        for lines in (f"{first}bad", f"{first}../bad\n{second}bad", f"text/plain; file=directory{first}bad.tar\n{second}bad",
                      f"{first}bad\n{second}bad1" + f"\n\t{compute_root_hash(b'')} 0 bad2" * 99):
            self.assertEqual(self.offer(b, lines)["answer"], "its name or size is not allowed", lines)
        for lines in f"{first}bad\n{first}bad1", f"{first}bad\n{second}bad":
            self.assertEqual(self.offer(b, lines)["answer"], "the received data does not match the offer", lines)
        self.assertEqual(self.received(b, "bad"), {})

    def test_a_kill_at_any_write_stores_each_file_once(self) -> None:
        a, _, c = self.cluster
        faults = self.cluster.dir / "faults"
        faults.write_bytes(bytes(24))
        c.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(faults)}
        c.stop()
        c.start()
        for at in 3, 8, 12, 13, 14, 15:
            self.wait_takes_packs(c)
            paths = self.make(f"kill{at}_", [9] * 10)
            with faults.open("r+b") as f:
                f.write(struct.pack("4I", 1, 2, at, 0))  # ACT_KILL at that CALL_SYNC
            a.ctl("file", "send", *paths, "--to", c.peer_id, "--no-wait")
            wait_until("it has died", lambda: c.proc.poll() is not None or a.rpc("file.list", limit=1)["messages"][0]["state"] == "read")
            c.kill()
            with faults.open("r+b") as f:
                f.write(bytes(16))
            c.start()
            wait_until("it is confirmed", lambda: all(m["file"]["stored_as"] for m in a.rpc("file.list", limit=1)["messages"]))
            self.assertEqual(self.received(c, f"kill{at}_"), {path.name: path.read_bytes() for path in paths})

    def test_a_pack_waits_for_a_free_name_and_repeats_no_file(self) -> None:
        a, b, _ = self.cluster
        self.send([self.write("taken9", b"first")], b)
        taken = [b.dir / "inbox" / f"taken9.{i}" for i in range(2, 1001)]
        for path in taken:
            path.touch()
        paths = [self.write(f"taken{i}", b"new") for i in range(10)]
        told = a.ctl("--json", "file", "send", *paths, "--to", b.peer_id, check=False)
        self.assertEqual((told.code, {m["state"] for m in json.loads(told.out)["messages"]}), (1, {"delivered"}))
        for path in taken:
            path.unlink()
        b.kill()
        b.start()
        wait_until("it has arrived", lambda: "taken9.2" in read_inbox(b))
        self.assertEqual(sorted(self.received(b, "taken")), [*(path.name for path in paths), "taken9.2"])
        self.wait_takes_packs(b)
