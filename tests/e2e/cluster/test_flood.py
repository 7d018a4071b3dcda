# SPDX-License-Identifier: Apache-2.0
"""G-25: while unauthenticated peers hold every slot that they can get, members connect within 2 s and heartbeats
continue.

The flood takes a whole CPU, so only the long tier checks the times.
"""
import contextlib
import json
import os
import subprocess
import sys
import time
import unittest
from collections.abc import Iterator
from typing import Any

from p2pos import ROOT, Cluster, Line, Node, long_test, timed, wait_until

PACE = 0.25  # a loopback source may connect five times per second
GUESTS = 3
DATAGRAMS = 20000  # per second
NOWHERE = "192.0.2.1"  # never assigned, so a node that listens on it can only dial


def read_limits(node: Node) -> dict[str, dict[str, Any]]:
    return {row["name"]: row for row in node.ask("debug.memory")["limits"]}


def cpu_seconds(node: Node) -> float:
    with open(f"/proc/{node.proc.pid}/stat", encoding="ascii") as f:
        return sum(map(int, f.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def count_heartbeats(node: Node) -> int:
    """Returns the number of heartbeats that the node has accepted."""
    text = node.ask("metrics.get")["text"]
    return sum(int(line.split()[-1]) for line in text.splitlines()
               if line.startswith('p2pos_heartbeats_received_total{result="ok"}'))


@contextlib.contextmanager
def crowd(node: Node) -> Iterator[dict[str, int]]:
    """Floods the node for the duration of the block. Afterwards, the yielded dictionary has the flood's statistics."""
    argv = [sys.executable, str(ROOT / "tests/e2e/lib/flood.py"), node.host, str(node.port), str(DATAGRAMS)]
    stats: dict[str, int] = {}
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as p:
        wait_until("the flood holds its connections", lambda: read_limits(node)["unproven"]["used"] >= 40)
        yield stats
        stats.update(json.loads(p.communicate()[0]))


def measure_reconnects(member: Node, to: Node, tries: int) -> list[float]:
    """Returns the sorted times that the member takes to reconnect. The member dials, because it has no listener."""
    took = []
    with Line(member) as events, Line(member) as control:
        events.ask("events.subscribe", types=["peer"])
        for _ in range(tries):
            began = time.monotonic()
            control.ask("peer.disconnect", peer=to.peer_id)
            while True:
                event = events.read()["params"]
                if event.get("action") == "connected" and event["peer_id"] == to.peer_id:
                    break
            took.append(time.monotonic() - began)
            time.sleep(PACE)  # a connection that is closed at once would carry no heartbeat
    return sorted(took)


class Flood(unittest.TestCase):
    def test_members_connect_and_heartbeats_continue_during_a_flood(self) -> None:
        self.reconnect_during_a_flood(10, has_deadlines=False)

    @timed
    @long_test
    def test_a_flood_delays_neither_connections_nor_heartbeats(self) -> None:
        self.reconnect_during_a_flood(300, has_deadlines=True)

    def reconnect_during_a_flood(self, tries: int, has_deadlines: bool) -> None:
        with Cluster(3) as c:
            first, mover, other = c
            c.form()
            for n in c:
                n.stop()
                n.configure(heartbeat={"interval": "1s"}, limits={"guests": GUESTS}, **({"listen": [f"{NOWHERE}:{n.port}"]} if n is mover else {}))
                if not has_deadlines:
                    n.configure(net={"dead_after": "60s"})
                n.start()
            c.wait_full()
            for _ in range(GUESTS + 1):
                guest = c.add()
                guest.join(c.join_string)
                guest.start()
            wait_until("the guests are there", lambda: read_limits(first)["guests"]["used"] == GUESTS)

            baseline = measure_reconnects(mover, first, 10)
            before = len(other.log())
            with crowd(first) as stats:
                began, cpu, had, heard = time.monotonic(), cpu_seconds(first), count_heartbeats(first), count_heartbeats(other)
                took = measure_reconnects(mover, first, tries)
                wait_until("heartbeats continue",
                           lambda: count_heartbeats(first) >= had + 4 and count_heartbeats(other) >= heard + 4)
                passed, cpu = time.monotonic() - began, cpu_seconds(first) - cpu
                had, heard = count_heartbeats(first) - had, count_heartbeats(other) - heard
                full = read_limits(first)
            worst = took[len(took) * 99 // 100]
            print(f"        {stats['connects'] / passed:.0f} connections and {stats['datagrams'] / passed:.0f} datagrams a second, "
                  f"{full['unproven']['used']} unproven, {full['guests']['used']} guests: a member came {tries} times, "
                  f"half within {took[len(took) // 2]:.3f} s, 99 % within {worst:.3f} s ({baseline[len(baseline) // 2]:.3f} s before); "
                  f"heartbeats taken in {passed:.0f} s: {had} and {heard}; processor {100 * cpu / passed:.0f} % of a core")
            if has_deadlines:
                # On a busy host, everything takes longer by the same factor.
                self.assertLess(worst, 2 + 10 * baseline[len(baseline) // 2])
                # Each node receives one heartbeat per second from each of the two others.
                self.assertGreater(min(had, heard), 1.5 * passed - 4)
            for row in full.values():
                self.assertLessEqual(row["used"], row["max"], row["name"])
            self.assertEqual([n.state for n in (first, mover, other)], ["healthy"] * 3)
            self.assertNotIn("member_offline", other.log()[before:])
