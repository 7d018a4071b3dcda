# SPDX-License-Identifier: Apache-2.0
"""Measures a text search through the whole message history:

    python3 tests/bench/search.py [COUNT]

One node queues COUNT messages (default: 100,000) for an offline member. Only the oldest contains the search text.
"""
from __future__ import annotations

import os
import pathlib
import random
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import Cluster, Line

SIZES = (128, 1024)
BATCH = 10
ROUNDS = 11
WORDS = ("the", "backup", "of", "node", "finished", "disk", "is", "nearly", "full", "deploy", "release", "now")


def read_cpu_ms(pid: int) -> float:
    return sum(int(p.read_text().split()[0]) for p in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e6


def measure_search(count: int, size: int) -> tuple[list[float], float]:
    """Returns the duration of each search and the daemon's mean CPU time per search, in milliseconds."""
    words = random.Random(1)  # noqa: S311
    with Cluster(2) as cluster:
        cluster.form()
        sender, recipient = cluster
        recipient.stop()
        sender.stop()
        sender.configure(msg={"limits": {"messages": 1000000, "receiver": 1024}})
        sender.start()
        with Line(sender) as line:
            line.ask("msg.send", to=[recipient.peer_id], body="the needle")
            for _ in range(count // BATCH):
                params = {"to": [recipient.peer_id], "lazy": True,
                          "body": " ".join(words.choices(WORDS, k=size // 3))[:size]}
                line.send([{"jsonrpc": "2.0", "id": i, "method": "msg.send", "params": params} for i in range(BATCH)])
                line.read()
            if line.ask("msg.queue")["result"]["peers"][0]["waiting"] <= count - BATCH:
                sys.exit("not all messages were stored")
            times, cpu_ms = [], read_cpu_ms(sender.proc.pid)
            for _ in range(ROUNDS):
                start = time.perf_counter()
                found = line.ask("msg.list", text="needle")["result"]["messages"]
                times.append((time.perf_counter() - start) * 1000)
                if len(found) != 1:
                    sys.exit("the search missed the message")
            return times, (read_cpu_ms(sender.proc.pid) - cpu_ms) / ROUNDS


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 100000
    for size in SIZES:
        times, cpu_ms = measure_search(count, size)
        print(f"{count} messages of {size} bytes: median {statistics.median(times):.0f} ms, "
              f"maximum {max(times):.0f} ms, CPU {cpu_ms:.0f} ms, load {os.getloadavg()[0]:.0f}")


if __name__ == "__main__":
    main()
