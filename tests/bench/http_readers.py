#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the cost of 1,000 HTTP event readers, half of which have stopped reading (H-06).

    python3 tests/bench/http_readers.py [READERS]

Prints the node's resident memory without readers, with all readers, and after 3,000 events that the stopped readers
have not read. It also prints the event latency for the other readers.
"""
import pathlib
import re
import resource
import select
import socket
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from lib.http_api import enable_api
from p2pos import Cluster, Line, Node

EVENTS, STEP = 3000, 100


def resident_mib(node: Node) -> float:
    status = pathlib.Path(f"/proc/{node.proc.pid}/status").read_text()
    return int(re.findall(r"VmRSS:\s+(\d+)", status)[0]) / 1024


def emit_events(node: Node, first: int, count: int) -> None:
    with Line(node) as c:
        for i in range(first, first + count):
            c.ask("rpc.hello", version=f"n{i}:{'x' * 400}")


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
    resource.setrlimit(resource.RLIMIT_NOFILE, (count + 200, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with Cluster(1) as c:
        n = c[0]
        n.init()
        api = enable_api(n)
        n.ctl("log", "level", "CONTROL", "debug")
        before = resident_mib(n)
        readers = []
        for _ in range(count):
            s = socket.create_connection(("127.0.0.1", api.port))
            s.sendall(f"GET /events?mode=stream&type=log&token={api.token} HTTP/1.1\r\nHost: 127.0.0.1:{api.port}\r\n\r\n".encode())
            s.recv(4096)
            readers.append(s)
        reading, connected = readers[count // 2:], resident_mib(n)
        poll = select.epoll()
        for s in reading:
            s.setblocking(False)
            poll.register(s, select.EPOLLIN)
        at = {s.fileno(): s for s in reading}
        late = []
        for first in range(0, EVENTS, STEP):
            emit_events(n, first, STEP - 1)
            began, last = time.monotonic(), first + STEP - 1
            emit_events(n, last, 1)
            waiting = set(at)
            tail = dict.fromkeys(at, b"")
            while waiting:
                for fd, _ in poll.poll():
                    tail[fd] = tail[fd][-600:] + at[fd].recv(1 << 20)
                    if fd in waiting and b"version=n%d:" % last in tail[fd]:
                        waiting.discard(fd)
                        late.append(time.monotonic() - began)
        print(f"{count} readers, {count - len(reading)} of them stopped, {EVENTS} events: {before:.1f} MiB without readers, "
              f"{connected:.1f} MiB with them, {resident_mib(n):.1f} MiB at the end")
        print(f"the others heard of an event after {1000 * statistics.median(late):.0f} ms (median), {1000 * max(late):.0f} ms (latest)")
        for s in readers:
            s.close()


if __name__ == "__main__":
    main()
