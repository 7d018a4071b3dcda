# SPDX-License-Identifier: Apache-2.0
"""The cluster-wide timeline and status, merged from the reports of all members."""
from __future__ import annotations

import contextlib
import datetime
import json
import pathlib
import re
import socket
import sqlite3
import subprocess
import tarfile
import tempfile
import time
import unittest
from typing import Any

from lib.clock import Clock
from lib.terminal import Terminal
from p2pos import P2POSCTL, PATIENCE, Cluster, Line, Net, Node, ctl, fault_library, timed, wait_until

AHEAD_S = 90


def parse_time(text: str) -> float:
    """Parses a timestamp into seconds. The strings cannot be compared, because they omit trailing zeros."""
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00") if "." not in text else
                                           text[:-1].ljust(26, "0") + "+00:00").timestamp()


class Timeline(unittest.TestCase):
    """Three hosts. The clock of the second is ahead, and the clock of the third can be shifted."""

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
        """Waits until every node reaches all others. After a partition, a connection may still be replaced."""
        self.cluster.wait_mesh()
        for node in self.cluster:
            wait_until("all tell it", lambda n=node: n.json("status", "--cluster")["complete"], pause=0.3)

    def nodes(self, asked: Node) -> dict[str, dict[str, Any]]:
        """Returns the nodes of `status --cluster` by peer ID."""
        return {n["peer_id"]: n for n in asked.json("status", "--cluster")["nodes"]}

    def test_each_member_reports_its_protocol_and_format_versions(self) -> None:
        self.settle()
        node = self.cluster[0]
        self.assertEqual([(n["protocol"], n["data_format"]) for n in self.nodes(node).values()], [(5, 4)] * 3)
        heading, *rows = (line.split() for line in node.ctl("status", "--cluster").out.splitlines())
        self.assertEqual(heading, ["MEMBER", "STATE", "UPTIME", "VERSION", "LIST", "NAME", "PROTOCOL", "FORMAT", "VERDICT"])
        self.assertEqual([row[-3:-1] for row in rows[:3]], [["5", "4"]] * 3)
        self.assertRegex(node.ctl("version").out,
                         r"\Ap2posctl \S+\np2posd   \S+\nprotocol 5\nformat   4\ncommit   \w+\n"
                         r"(library  \S+ \d\S+( \(client\)| \(daemon\))?\n){10}\Z")

    def test_a_long_history_arrives_complete(self) -> None:
        """The history takes several pages. No event is lost or repeated at a page boundary."""
        first, _, other = self.cluster
        other.stop()
        hour_ago = int(time.time() - 3600) * 1_000_000
        with contextlib.closing(sqlite3.connect(other.dir / "p2pos.db")) as db, db:
            # Three events share each timestamp, so that pages end within one timestamp.
            db.executemany("INSERT INTO state_events(at,prev,next,reason,online,members,missing) "
                           "VALUES(?,'healthy','degraded',?,1,3,'')",
                           [(hour_ago + i // 3, f"event-{i}") for i in range(450)])
        other.start()
        self.settle()

        def fetch(limit: int) -> dict:
            return {n["peer_id"]: n for n in first.rpc("status.nodes", limit=limit)["nodes"]}[other.peer_id]
        report = wait_until("no stall has cut the report short", lambda: (r := fetch(1000)).get("complete") and r)
        reasons = [e.get("reason") or "" for e in report["events"]]
        self.assertEqual([r for r in reasons if r.startswith("event-")], [f"event-{i}" for i in range(450)])
        part = fetch(300)
        self.assertFalse(part["complete"])
        self.assertEqual(part["events"], report["events"][-len(part["events"]):])
        self.assertLessEqual(len(part["events"]), 300)

    def test_a_filter_finds_an_event_behind_thousands_of_others(self) -> None:
        with Cluster(2) as cluster:
            first, other = cluster.form()
            other.stop()
            hour_ago = int(time.time() - 3600) * 1_000_000
            rows = [(hour_ago, first.peer_id, "service_moved", f"app token=2 from={other.peer_id}")]
            rows += [(hour_ago + i, other.peer_id, "job_run", f"tick token={i} outcome=succeeded") for i in range(1, 6000)]
            with contextlib.closing(sqlite3.connect(other.dir / "p2pos.db")) as db, db:
                db.executemany("INSERT INTO presence_events(at,peer_id,kind,addr,reason) VALUES(?,?,?,'',?)", rows)
            other.start()
            cluster.wait_mesh()
            for node, *scope in [other], [other, "--cluster"], [first, "--cluster"]:
                for option in ["--service", "app"], ["--peer", first.peer_id]:
                    report = node.json("timeline", *scope, *option)
                    self.assertEqual((report["events"][0].get("what"), report["complete"]), ("service_moved", True))
            self.assertEqual([e["subject"] for e in other.rpc("timeline.get", service="app", limit=1)["events"]], ["app"])
            other.ctl("debug", "bundle", "--out", cluster.dir / "bundle.tar.gz")
            self.assertIn("only the newest", other.ctl("timeline", cluster.dir / "bundle.tar.gz", "--service", "tick").err)
            self.assertIn("service", other.ctl("rpc", "call", "timeline.get", '{"service": "a b"}', check=False).err)

    def strip(self, bundle: pathlib.Path) -> pathlib.Path:
        """Returns a copy of the bundle without the reports of the other members."""
        path = bundle.with_name("alone.tar")
        with tarfile.open(bundle) as whole, tarfile.open(path, "w") as part:
            for member in whole:
                if not member.name.endswith("/nodes.json"):
                    part.addfile(member, whole.extractfile(member))
        return path

    def test_bundles_from_both_sides_of_a_partition_are_merged(self) -> None:
        """The bundles are created during the partition, so the clock offset comes from earlier heartbeats."""
        first, skewed, _ = self.cluster
        self.net.split([0, 2], [1])
        try:
            skewed.wait_state("degraded")
            wait_until("it is seen offline", lambda: first.members()[skewed.peer_id] == "offline")
            files = [node.dir / "cut.tar.gz" for node in (first, skewed)]
            for node, path in zip((first, skewed), files):
                path.unlink(missing_ok=True)
                node.ctl("debug", "bundle", "--out", path)
        finally:
            self.net.heal()
        report = ctl("--json", "timeline", *files, socket_path=self.cluster.dir / "none").json
        lost = self.find_last(report["events"], first, peer_id=skewed.peer_id, what="down")
        degraded = self.find_last(report["events"], skewed, to="degraded")
        apart = parse_time(report["events"][lost]["at"]) - parse_time(report["events"][degraded]["at"])
        self.assertLess(abs(apart), AHEAD_S / 2)
        # Without the reports of other members, the offset is unknown, and the output says so.
        alone = self.strip(files[1])
        for bundles, is_known in ([files[0], alone], True), ([alone, files[0]], True), ([self.strip(files[0]), alone], False):
            output = ctl("timeline", *bundles, socket_path=self.cluster.dir / "none").out
            self.assertEqual("its clock offset was not measured" not in output, is_known, output)
        self.settle()

    @timed  # a delayed response distorts the measured clock offset
    def test_every_member_reports_its_state(self) -> None:
        first, skewed, other = self.cluster
        report = self.nodes(first)
        self.assertEqual(list(report)[0], first.peer_id)
        self.assertEqual(len(report), 3)
        for node in report.values():
            self.assertEqual((node["state"], node["error"]), ("healthy", None), node)
            self.assertEqual(node["version"], first.status()["node"]["version"])
            self.assertEqual(node["snapshot"]["hash"], report[first.peer_id]["snapshot"]["hash"])
        self.assertAlmostEqual(report[skewed.peer_id]["clock_ahead_ms"], AHEAD_S * 1000, delta=1000)
        self.assertAlmostEqual(report[other.peer_id]["clock_ahead_ms"], self.clock.ahead_s * 1000, delta=1000)

    def test_a_clock_offset_is_within_its_uncertainty_although_the_node_stalls(self) -> None:
        with Cluster(2) as cluster:
            cluster[0].extra_env = {**fault_library(), "P2POS_CLOCK_STALLS": "1"}
            first, other = cluster.form()
            for _ in range(10):
                report = self.nodes(first)[other.peer_id]
                self.assertLessEqual(abs(report["clock_ahead_ms"]), report["clock_within_ms"])

    def cause_incident(self) -> str:
        """Partitions and heals the network, shifts a clock and restarts a node. Returns the start time on the first
        node's clock.
        """
        first, skewed, other = self.cluster
        began: str = first.rpc("status.local")["generated_at"]
        self.net.split([0, 1], [2])
        other.wait_state("degraded")
        for node in first, skewed:
            wait_until("it is seen offline", lambda n=node: n.members()[other.peer_id] == "offline")
        self.net.heal()
        self.settle()
        self.clock.set(-60)
        skewed.stop()
        for node in first, other:
            wait_until("it is seen offline", lambda n=node: n.members()[skewed.peer_id] == "offline")
        skewed.start()
        self.settle()
        return began

    def find_last(self, events: list[dict[str, Any]], node: Node, **wanted: Any) -> int:
        """Returns the index of the node's last event that has these fields."""
        return max(i for i, e in enumerate(events)
                   if e["node"]["peer_id"] == node.peer_id and wanted.items() <= e.items())

    def check_order(self, events: list[dict[str, Any]]) -> None:
        """Asserts that causes precede their effects despite the clock offsets."""
        first, skewed, other = self.cluster
        self.assertEqual([e["at"] for e in events], sorted((e["at"] for e in events), key=parse_time))
        self.assertLess(parse_time(events[-1]["at"]) - parse_time(events[0]["at"]), AHEAD_S)
        stopped = self.find_last(events, skewed, what="stopped")
        started = self.find_last(events, skewed, what="started")
        for node in first, other:
            lost = self.find_last(events, node, peer_id=skewed.peer_id, what="down")
            seen = self.find_last(events, node, peer_id=skewed.peer_id, what="up")
            self.assertTrue(stopped < lost < seen and started < seen, (stopped, lost, started, seen))
        # The loss of a peer precedes the state change that it caused, and both precede the restart.
        degraded = self.find_last(events, other, to="degraded")
        away = events[degraded]["reason"].partition(":")[2]
        self.assertLess(self.find_last(events[:stopped], other, peer_id=away, what="down"), degraded)
        self.assertLess(degraded, stopped)
        jump = self.find_last(events, other, what="clock_jump")
        self.assertEqual(events[jump]["reason"], "-60.000 s")
        self.assertLess(degraded, jump)
        self.assertLess(jump, self.find_last(events, other, peer_id=skewed.peer_id, what="down"))

    @timed  # the order depends on measured clock offsets
    def test_an_incident_is_merged_into_one_ordered_timeline(self) -> None:
        first, skewed, _ = self.cluster
        began = self.cause_incident()
        report = first.json("timeline", "--cluster", "--since", began)
        self.check_order(report["events"])
        self.assertEqual([n["error"] for n in report["nodes"]], [None] * 3)
        self.assertTrue(report["complete"])
        whole = first.json("timeline", "--cluster")["events"]
        published = max(i for i, e in enumerate(whole) if e.get("source") == "local")
        taken = [i for i, e in enumerate(whole) if e.get("hash") == whole[published]["hash"] and i != published]
        self.assertEqual(len(taken), 2)
        self.assertGreater(min(taken), published)
        # The output fits a terminal of 80 columns.
        screen = Terminal([P2POSCTL, "--socket", first.socket, "timeline", "--cluster", "--since", began], height=100)
        self.assertEqual(screen.end(), 0)
        shown = re.findall(r"its clock is (\d+\.\d) s ahead", screen.text)
        self.assertEqual([round(float(seconds)) for seconds in shown], [AHEAD_S], screen.text)
        self.assertEqual(len(first.json("timeline", "--cluster", "--limit", "3")["events"]), 3)
        # Support bundles give the same timeline without a daemon.
        files = [node.dir / "bundle.tar.gz" for node in self.cluster]
        for node, path in zip(self.cluster, files):
            node.ctl("debug", "bundle", "--out", path)
        no_socket = self.cluster.dir / "none"
        self.check_order(ctl("--json", "timeline", "--since", began, *files, socket_path=no_socket).json["events"])
        # One bundle is enough, because it contains the reports of the other members.
        alone = ctl("--json", "timeline", "--since", began, files[0], socket_path=no_socket).json
        self.check_order(alone["events"])
        self.assertAlmostEqual({n["peer_id"]: n for n in alone["nodes"]}[skewed.peer_id]["clock_ahead_ms"],
                               AHEAD_S * 1000, delta=1000)

    @timed  # a delayed heartbeat distorts the measured clock offset
    def test_members_that_do_not_respond_are_shown_with_their_last_known_state(self) -> None:
        first, skewed, _ = self.cluster
        skewed.freeze()
        try:
            wait_until("it is seen offline", lambda: first.members()[skewed.peer_id] == "offline")
            silent = self.nodes(first)[skewed.peer_id]
            self.assertEqual((silent["state"], silent["seen"]), (None, "offline"))
            self.assertTrue(silent["error"] and silent["last_seen_at"] and silent["version"], silent)
            self.assertAlmostEqual(silent["clock_ahead_ms"], AHEAD_S * 1000, delta=2000)
            for command in ["status", "--cluster"], ["timeline", "--cluster"]:
                self.assertIn("did not report: not connected, last seen", first.ctl(*command).out)
        finally:
            skewed.thaw()
        self.settle()

    def test_members_that_only_others_reach_count_as_online(self) -> None:
        first, skewed, _ = self.cluster
        self.net.split([0], [1])
        try:
            wait_until("it is heard through the third", lambda: first.status()["cluster"]["relayed"] == 1)
            self.assertIn("1 of them seen only indirectly through other members", first.ctl("status").out)
            self.assertEqual(first.members()[skewed.peer_id], "online")
        finally:
            self.net.heal()
        self.settle()

    @timed
    def test_too_frequent_requests_are_refused(self) -> None:
        first, skewed, _ = self.cluster
        # Requests are counted in windows of 10 s. Without a restart, the window of an earlier test could end in this one.
        skewed.stop()
        skewed.start()
        self.settle()
        with Line(first) as line:
            errors = [n["error"] for _ in range(80) for n in line.ask("status.nodes")["result"]["nodes"]
                      if n["peer_id"] == skewed.peer_id]
        self.assertEqual((errors[0], errors[-1]), (None, "reset"))
        self.assertIn("did not report: request refused", first.ctl("status", "--cluster").out)


class LiveEvents(unittest.TestCase):
    def test_dropped_events_are_reported(self) -> None:
        path = f"{self.enterContext(tempfile.TemporaryDirectory())}/socket"
        server = self.enterContext(socket.create_server(path, family=socket.AF_UNIX))
        reader = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", path, "events", "--until", "type=last"],
                                                    text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(reader.kill)
        with server.accept()[0] as client, client.makefile("rw") as lines:
            answers = [{"id": json.loads(lines.readline())["id"], "result": {"subscription": 1}}]
            answers += [{"method": "event", "params": {"subscription": 1, "seq": seq, "type": kind}}
                        for seq, kind in ((1, "first"), (2, "second"), (6, "last"))]
            print(*(json.dumps({"jsonrpc": "2.0", **answer}) for answer in answers), sep="\n", file=lines, flush=True)
            self.assertEqual(reader.communicate(timeout=PATIENCE)[1],
                             "warning: 3 events were dropped, because the output was not read in time\n")
