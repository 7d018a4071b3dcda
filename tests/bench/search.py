# SPDX-License-Identifier: Apache-2.0
"""Measures a text search through the whole message history:

    python3 tests/bench/search.py [COUNT]
    python3 tests/bench/search.py --history FILE

One node queues COUNT messages (default: 100,000) for an offline member. Only the oldest contains the search text.

--history measures the common requests on one conversation of a million read messages, with the default settings.
It builds that database as FILE, unless FILE exists, and works on a copy.
"""
from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import random
import shutil
import sqlite3
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import Cluster, Line, Node, wait_until
from timing import cpu_ms

SIZES = (128, 1024)
BATCH = 10
ROUNDS = 11
HISTORY = 1_000_000
UNcpu_ms = 300
WORDS = ("the", "backup", "of", "node", "finished", "disk", "is", "nearly", "full", "deploy", "release", "now")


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
            times, used_ms = [], cpu_ms(sender.proc.pid)
            for _ in range(ROUNDS):
                start = time.perf_counter()
                found = line.ask("msg.list", text="needle")["result"]["messages"]
                times.append((time.perf_counter() - start) * 1000)
                if len(found) != 1:
                    sys.exit("the search missed the message")
            return times, (cpu_ms(sender.proc.pid) - used_ms) / ROUNDS


def build_history(path: pathlib.Path) -> None:
    """Multiplies a sent and a received message of 128 bytes, with new IDs and bodies."""
    words = random.Random(1)  # noqa: S311
    with Cluster(2) as cluster:
        a, b = cluster.form()
        for sender, recipient, body in (a, b, "the needle"), (a, b, "x" * 128), (b, a, "x" * 128):
            sender.ctl("msg", "send", recipient.peer_id, body, "--wait", "delivered")
        a.stop()
        with contextlib.closing(sqlite3.connect(a.dir / "messages.db")) as db, db:
            samples = db.execute("SELECT number, id, raw FROM messages WHERE instr(raw, ?) ORDER BY out", [b"x" * 128]).fetchall()
            for i in range(HISTORY):
                is_unread = i >= HISTORY - UNcpu_ms
                number, old, raw = samples[0 if is_unread else i % 2]
                new, body = i.to_bytes(6, "big") + old[6:], " ".join(words.choices(WORDS, k=43))[:128]
                db.execute("INSERT INTO messages(id,state,raw,out,peer,at,expires,changed,topic,size,delivered,read) "
                           "SELECT ?,?,?,out,peer,at,at,changed,topic,size,at,at FROM messages WHERE number=?",
                           (new, 2 if is_unread else 3, raw.replace(old, new).replace(b"x" * 128, body.encode()), number))
        shutil.move(a.dir / "messages.db", path)


def ask(node: Node, method: str, **params: object) -> dict:
    with Line(node) as line:
        return dict(line.ask(method, **params)["result"])


def report(node: Node, name: str, action: Callable[[], object], rounds: int = 1) -> None:
    start, used_ms = time.perf_counter(), cpu_ms(node.proc.pid) if node.running else 0
    for _ in range(rounds):
        action()
    print(f"{name}: {(time.perf_counter() - start) * 1000 / rounds:.1f} ms, "
          f"CPU {(cpu_ms(node.proc.pid) - used_ms) / rounds:.1f} ms", flush=True)


def read_history(node: Node) -> tuple[int, int]:
    with contextlib.closing(sqlite3.connect(node.dir / "messages.db")) as db:
        classified, size = db.execute("SELECT classified, bytes FROM history").fetchone()
    return classified, size


def measure_history(path: pathlib.Path) -> None:
    if not path.exists():
        build_history(path)
    with Cluster(1) as cluster:
        node = cluster.form()[0]
        node.stop()
        shutil.copy(path, node.dir / "messages.db")
        node.start()
        report(node, "first clean-up", lambda: wait_until("it ends", lambda: read_history(node)[0] > HISTORY))
        report(node, "first list of conversations", lambda: ask(node, "msg.talks"))
        node.stop()
        print(f"counted as {read_history(node)[1] >> 20} MiB, file {(node.dir / 'messages.db').stat().st_size >> 20} MiB")
        report(node, "start", node.start)
        report(node, "5 s with one periodic clean-up", lambda: time.sleep(5))
        peer = ask(node, "msg.talks")["talks"][0]["peer_id"]
        if len(ask(node, "msg.list", text="needle")["messages"]) != 1:
            sys.exit("the search missed the message")
        list_messages = functools.partial(ask, node, "msg.list", talk=True)
        report(node, "conversations and unread counts", lambda: ask(node, "msg.talks"), ROUNDS)
        report(node, "newest page", lambda: list_messages(peer=peer), ROUNDS)
        report(node, "oldest page", lambda: list_messages(peer=peer, before=100), ROUNDS)
        report(node, "unread page", lambda: list_messages(peer=peer, topic="", unread=True), ROUNDS)
        report(node, "dead letters", lambda: list_messages(peer=peer, dead=True), ROUNDS)
        report(node, "files", lambda: ask(node, "file.list"), ROUNDS)
        report(node, "search for a common word", lambda: list_messages(text="backup"), ROUNDS)
        report(node, "search through everything", lambda: list_messages(text="needle"), ROUNDS)
        report(node, "deletion", lambda: ask(node, "msg.delete", peer=peer))


def main() -> None:
    if sys.argv[1:2] == ["--history"]:
        measure_history(pathlib.Path(sys.argv[2]))
        return
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 100000
    for size in SIZES:
        times, used_ms = measure_search(count, size)
        print(f"{count} messages of {size} bytes: median {statistics.median(times):.0f} ms, "
              f"maximum {max(times):.0f} ms, CPU {used_ms:.0f} ms, load {os.getloadavg()[0]:.0f}")


if __name__ == "__main__":
    main()
