# SPDX-License-Identifier: Apache-2.0
"""What happened, and how everybody is, out of the mouths of all members."""
from __future__ import annotations

import contextlib
import datetime
import pathlib
import sqlite3
import struct
import tarfile
import time
import unittest
from typing import Any

from p2pos import P2POSCTL, Cluster, Line, Net, Node, ctl, fault_library, wait_until
from terminal import Terminal

AHEAD_S = 90


def moment(text: str) -> float:
    """Seconds; texts do not compare, because trailing zeros are left out."""
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00") if "." not in text else
                                           text[:-1].ljust(26, "0") + "+00:00").timestamp()


class Clock:
    """The clock of a node, to be set while it runs (see struct orders of fault.c)."""

    def __init__(self, node: Node) -> None:
        self.path = node.dir / "orders"
        self.ahead_s = 0
        self.set(0)
        node.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(self.path)}

    def set(self, ahead_s: int) -> None:
        self.ahead_s = ahead_s
        with self.path.open("r+b" if self.path.exists() else "wb") as f:
            f.write(struct.pack("4Ii", 0, 0, 0, 0, ahead_s))


class Story(unittest.TestCase):
    """Three hosts, the second one with a clock that is ahead, the third one with one that can be set."""

    net: Net
    cluster: Cluster
    clock: Clock

    @classmethod
    def setUpClass(cls) -> None:
        cls.net = Net(3)
        cls.enterClassContext(cls.net)
        cls.cluster = Cluster(3, hosts=cls.net.hosts, netns=cls.net.names)
        cls.enterClassContext(cls.cluster)
        cls.cluster[1].extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(AHEAD_S)}
        cls.clock = Clock(cls.cluster[2])
        cls.cluster.form()
        cls.cluster.wait_mesh()

    def settle(self) -> None:
        """Until all are connected for good: after a cut, one connection may take the place of another."""
        self.cluster.wait_mesh()
        for node in self.cluster:
            wait_until("all tell it", lambda n=node: n.json("status", "--cluster")["complete"], pause=0.3)

    def nodes(self, asked: Node) -> dict[str, dict[str, Any]]:
        """What `status --cluster` knows, by peer id."""
        return {n["peer_id"]: n for n in asked.json("status", "--cluster")["nodes"]}

    def test_a_long_history_comes_whole(self) -> None:
        """In several pages, of which no event falls out between two, nor comes twice."""
        first, _, other = self.cluster
        other.stop()
        hour_ago = int(time.time() - 3600) * 1_000_000
        with contextlib.closing(sqlite3.connect(other.dir / "p2pos.db")) as db, db:
            # Three of each instant, so that pages end within one.
            db.executemany("INSERT INTO state_events(at,prev,next,reason,online,members,missing) "
                           "VALUES(?,'healthy','degraded',?,1,3,'')",
                           [(hour_ago + i // 3, f"event-{i}") for i in range(450)])
        other.start()
        self.settle()
        told = {n["peer_id"]: n for n in first.rpc("status.nodes", limit=1000)["nodes"]}[other.peer_id]
        reasons = [e.get("reason") or "" for e in told["events"]]
        self.assertEqual([r for r in reasons if r.startswith("event-")], [f"event-{i}" for i in range(450)])
        self.assertTrue(told["complete"])
        part = {n["peer_id"]: n for n in first.rpc("status.nodes", limit=300)["nodes"]}[other.peer_id]
        self.assertFalse(part["complete"])
        self.assertEqual(part["events"], told["events"][-len(part["events"]):])
        self.assertLessEqual(len(part["events"]), 300)

    def strip(self, bundle: pathlib.Path) -> pathlib.Path:
        """The bundle without what other members told its node."""
        path = bundle.with_name("alone.tar")
        with tarfile.open(bundle) as whole, tarfile.open(path, "w") as part:
            for member in whole:
                if not member.name.endswith("/nodes.json"):
                    part.addfile(member, whole.extractfile(member))
        return path

    def test_bundles_from_both_sides_of_a_cut(self) -> None:
        """They were made while nobody could ask the other side; heartbeats had told its clock."""
        first, odd, _ = self.cluster
        self.net.split([0, 2], [1])
        try:
            odd.wait_state("degraded")
            wait_until("it is missed", lambda: first.members()[odd.peer_id] == "offline")
            files = [node.dir / "cut.tar.gz" for node in (first, odd)]
            for node, path in zip((first, odd), files):
                path.unlink(missing_ok=True)
                node.ctl("debug", "bundle", "--out", path)
        finally:
            self.net.heal()
        told = ctl("--json", "timeline", *files, socket_path=self.cluster.dir / "none").json
        lost = self.place(told["events"], first, peer_id=odd.peer_id, what="down")
        degraded = self.place(told["events"], odd, to="degraded")
        apart = moment(told["events"][lost]["at"]) - moment(told["events"][degraded]["at"])
        self.assertLess(abs(apart), AHEAD_S / 2)
        # Without what others say of it, nobody knows, and that is told.
        alone = self.strip(files[1])
        for bundles, is_known in ([files[0], alone], True), ([alone, files[0]], True), ([self.strip(files[0]), alone], False):
            said = ctl("timeline", *bundles, socket_path=self.cluster.dir / "none").out
            self.assertEqual("its clock offset was not measured" not in said, is_known, said)
        self.settle()

    def test_each_says_how_it_is(self) -> None:
        first, odd, other = self.cluster
        told = self.nodes(first)
        self.assertEqual(list(told)[0], first.peer_id)
        self.assertEqual(len(told), 3)
        for node in told.values():
            self.assertEqual((node["state"], node["error"]), ("healthy", None), node)
            self.assertEqual(node["version"], first.status()["node"]["version"])
            self.assertEqual(node["snapshot"]["hash"], told[first.peer_id]["snapshot"]["hash"])
        self.assertAlmostEqual(told[odd.peer_id]["clock_ahead_ms"], AHEAD_S * 1000, delta=1000)
        self.assertAlmostEqual(told[other.peer_id]["clock_ahead_ms"], self.clock.ahead_s * 1000, delta=1000)

    def drill(self) -> str:
        """A partition that heals, a clock that is set, a restart; returns when it began, by the first node's clock."""
        first, odd, other = self.cluster
        began: str = first.rpc("status.local")["generated_at"]
        self.net.split([0, 1], [2])
        other.wait_state("degraded")
        for node in first, odd:
            wait_until("it is missed", lambda n=node: n.members()[other.peer_id] == "offline")
        self.net.heal()
        self.settle()
        self.clock.set(-60)
        odd.stop()
        for node in first, other:
            wait_until("it is missed", lambda n=node: n.members()[odd.peer_id] == "offline")
        odd.start()
        self.settle()
        return began

    def place(self, events: list[dict[str, Any]], node: Node, **wanted: Any) -> int:
        """Where in the story this node wrote that down last."""
        return max(i for i, e in enumerate(events)
                   if e["node"]["peer_id"] == node.peer_id and wanted.items() <= e.items())

    def check_order(self, events: list[dict[str, Any]]) -> None:
        """Causes come before effects, whatever the clocks say."""
        first, odd, other = self.cluster
        self.assertEqual([e["at"] for e in events], sorted((e["at"] for e in events), key=moment))
        self.assertLess(moment(events[-1]["at"]) - moment(events[0]["at"]), AHEAD_S)
        stopped = self.place(events, odd, what="stopped")
        started = self.place(events, odd, what="started")
        for node in first, other:
            lost = self.place(events, node, peer_id=odd.peer_id, what="down")
            seen = self.place(events, node, peer_id=odd.peer_id, what="up")
            self.assertTrue(stopped < lost < seen and started < seen, (stopped, lost, started, seen))
        # Cut off comes before the restart, and the state behind the loss that led to it.
        degraded = self.place(events, other, to="degraded")
        away = events[degraded]["reason"].partition(":")[2]
        self.assertLess(self.place(events[:stopped], other, peer_id=away, what="down"), degraded)
        self.assertLess(degraded, stopped)
        jump = self.place(events, other, what="clock_jump")
        self.assertEqual(events[jump]["reason"], "-60.000 s")
        self.assertLess(degraded, jump)
        self.assertLess(jump, self.place(events, other, peer_id=odd.peer_id, what="down"))

    def test_an_incident_is_one_story(self) -> None:
        first, odd, _ = self.cluster
        began = self.drill()
        told = first.json("timeline", "--cluster", "--since", began)
        self.check_order(told["events"])
        self.assertEqual([n["error"] for n in told["nodes"]], [None] * 3)
        self.assertTrue(told["complete"])
        whole = first.json("timeline", "--cluster")["events"]
        published = max(i for i, e in enumerate(whole) if e.get("source") == "local")
        taken = [i for i, e in enumerate(whole) if e.get("hash") == whole[published]["hash"] and i != published]
        self.assertEqual(len(taken), 2)
        self.assertGreater(min(taken), published)
        # On a terminal of 80 columns, in which nothing may leave the screen.
        screen = Terminal([P2POSCTL, "--socket", first.socket, "timeline", "--cluster", "--since", began], height=100)
        self.assertEqual(screen.end(), 0)
        self.assertIn("its clock is 90.0 s ahead", screen.text)
        self.assertEqual(len(first.json("timeline", "--cluster", "--limit", "3")["events"]), 3)
        # The same out of what was sent to somebody who has no daemon.
        files = [node.dir / "bundle.tar.gz" for node in self.cluster]
        for node, path in zip(self.cluster, files):
            node.ctl("debug", "bundle", "--out", path)
        nobody = self.cluster.dir / "none"
        self.check_order(ctl("--json", "timeline", "--since", began, *files, socket_path=nobody).json["events"])
        # One of them has what the others told its node.
        alone = ctl("--json", "timeline", "--since", began, files[0], socket_path=nobody).json
        self.check_order(alone["events"])
        self.assertAlmostEqual({n["peer_id"]: n for n in alone["nodes"]}[odd.peer_id]["clock_ahead_ms"],
                               AHEAD_S * 1000, delta=1000)

    def test_who_does_not_answer_is_shown_with_what_is_known(self) -> None:
        first, odd, _ = self.cluster
        odd.freeze()
        try:
            wait_until("it is missed", lambda: first.members()[odd.peer_id] == "offline")
            silent = self.nodes(first)[odd.peer_id]
            self.assertEqual((silent["state"], silent["seen"]), (None, "offline"))
            self.assertTrue(silent["error"] and silent["last_seen_at"] and silent["version"], silent)
            self.assertAlmostEqual(silent["clock_ahead_ms"], AHEAD_S * 1000, delta=2000)
            for command in ["status", "--cluster"], ["timeline", "--cluster"]:
                self.assertIn("did not report: not connected, last seen", first.ctl(*command).out)
        finally:
            odd.thaw()
        self.settle()

    def test_who_is_heard_only_through_others_is_counted(self) -> None:
        first, odd, _ = self.cluster
        self.net.split([0], [1])
        try:
            wait_until("it is heard through the third", lambda: first.status()["cluster"]["relayed"] == 1)
            self.assertIn("1 of them seen only indirectly through other members", first.ctl("status").out)
            self.assertEqual(first.members()[odd.peer_id], "online")
        finally:
            self.net.heal()
        self.settle()

    def test_whoever_asks_too_often_is_refused(self) -> None:
        first, odd, _ = self.cluster
        self.settle()
        with Line(first) as line:
            errors = [n["error"] for _ in range(80) for n in line.ask("status.nodes")["result"]["nodes"]
                      if n["peer_id"] == odd.peer_id]
        self.assertEqual((errors[0], errors[-1]), (None, "reset"))
        self.assertIn("did not report: request refused", first.ctl("status", "--cluster").out)


if __name__ == "__main__":
    unittest.main()
