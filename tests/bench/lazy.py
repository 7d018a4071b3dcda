# SPDX-License-Identifier: Apache-2.0
"""Measures lazy sends between two nodes, and compares them with the build in P2POS_OLDER if that is set:

    python3 tests/bench/lazy.py [ample|default] [COUNT]

One client sends COUNT messages of 128 bytes (default: 100,000) in batches, and repeats those that are refused. The
sender's outbox has the default limit, or room for all. The recipient always has room.
"""
from __future__ import annotations

import json
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from lib.older import OLDER_RUNNER
from p2pos import OLDER, Cluster, Line, Node, wait_until
from timing import cpu_ms

BATCH = 10
ROUNDS = 3
LIMITS = {"ample": 1000000, "default": 10000}


def count_queued(node: Node, field: str) -> int:
    return sum(int(peer[field]) for peer in node.ask("msg.queue")["peers"])


def measure(is_older: bool, limit: int, count: int) -> str:
    with Cluster(2) as cluster:
        sender, recipient = cluster
        if is_older:
            sender.runner = recipient.runner = OLDER_RUNNER
        cluster.form(msg={"limits": {"messages": LIMITS["ample"], "receiver": 1024}})
        sender.stop()
        sender.configure(msg={"limits": {"messages": limit, "receiver": 1024}})
        sender.start()
        sender.ctl("msg", "send", recipient.peer_id, "first", "--wait", "delivered")
        params = {"to": [recipient.peer_id], "lazy": True, "body": "x" * 128}
        batch = json.dumps([{"jsonrpc": "2.0", "id": i, "method": "msg.send", "params": params} for i in range(BATCH)])
        accepted, start, cpu_us = 0, time.perf_counter(), 1000 * cpu_ms(sender.proc.pid)
        with Line(sender) as line:
            while accepted < count:
                line.send(batch.encode() + b"\n")
                accepted += sum("result" in reply for reply in line.read())
        sending_s = time.perf_counter() - start
        wait_until("the outbox is empty", lambda: count_queued(sender, "waiting") == 0, 120)
        total_s, arrived = time.perf_counter() - start, count_queued(recipient, "unread") - 1
        cpu_us = 1000 * cpu_ms(sender.proc.pid) - cpu_us
        return f"{accepted / sending_s:11.0f} {arrived / total_s:10.0f} {accepted - arrived:7} {cpu_us / arrived:14.1f}"


def main() -> None:
    count = int(sys.argv[2]) if len(sys.argv) > 2 else 100000
    print(f"{'outbox':8} {'build':8} {'accepted/s':>11} {'arrived/s':>10} {'lost':>7} {'sender CPU us':>14}")
    for row in sys.argv[1:2] or LIMITS:
        for build in (["older", "this"] if OLDER else ["this"]) * ROUNDS:
            print(f"{row:8} {build:8} {measure(build == 'older', LIMITS[row], count)}", flush=True)


if __name__ == "__main__":
    main()
