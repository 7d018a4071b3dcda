# SPDX-License-Identifier: Apache-2.0
"""Measures how long clients can delay the holder of a lease.

    load.py table [--short]      one line of JSON for each of three loads
    load.py method NAME [JSON]   the same for 60 clients that call this method, with these parameters

The figure is the longest time that the holder's `lease.get` takes. It bounds how late the daemon handles a renewal.
The daemon is that of $P2POS_BUILD.
"""
import argparse
import contextlib
import json
import multiprocessing
import pathlib
import selectors
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import PATIENCE, Cluster, Failed, Line, Node, free_port, wait_until  # noqa: E402

CLIENTS, CALLS = 60, 16
NOTIFICATIONS = 2000
SCRAPERS = 16  # the limit of the metrics listener
PAUSE_S = 0.002


def encode(method: str, params: dict[str, Any] | None = None, **fields: int) -> bytes:
    return json.dumps({"jsonrpc": "2.0", "method": method, "params": params or {}, **fields}).encode() + b"\n"


def connect(node: Node) -> socket.socket:
    s = socket.socket(socket.AF_UNIX)
    s.connect(str(node.socket))
    return s


def send_at_once(node: Node, clients: int, requests: bytes) -> None:
    """Returns when the daemon has run all requests, and has closed the connections."""
    with selectors.DefaultSelector() as selector:
        for s in [connect(node) for _ in range(clients)]:
            s.sendall(requests)
            s.shutdown(socket.SHUT_WR)
            selector.register(s, selectors.EVENT_READ, s)
        while selector.get_map():
            for key, _ in selector.select():
                if not key.data.recv(1 << 20):
                    selector.unregister(key.data)
                    key.data.close()


def scrape(port: int) -> None:
    for _ in range(CLIENTS * CALLS // SCRAPERS):
        with contextlib.ExitStack() as stack:
            scrapers = [stack.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(SCRAPERS)]
            for s in scrapers:
                s.sendall(f"GET /metrics HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n\r\n".encode())
            for s in scrapers:
                if not stack.enter_context(s.makefile("rb")).read().startswith(b"HTTP/1.1 200"):
                    raise Failed("a scrape has failed")


def measure_delay(holder: Line, load: Callable[[], None]) -> float:
    """Returns the longest wait in ms."""
    request, longest = encode("lease.get", {"lease": "job"}, id=1), 0.0
    child = multiprocessing.get_context("fork").Process(target=load, daemon=True)
    child.start()
    give_up = time.monotonic() + 10 * PATIENCE
    while child.is_alive() and time.monotonic() < give_up:
        began = time.perf_counter()
        holder.send(request)
        reply = holder.read()
        longest = max(longest, time.perf_counter() - began)
        if "result" not in reply:
            raise Failed(f"lease.get: {reply}")
        time.sleep(PAUSE_S)
    if child.exitcode != 0:
        raise Failed("the load has failed")
    return longest * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["table", "method"])
    parser.add_argument("name", nargs="?", default="metrics.get")
    parser.add_argument("params", nargs="?", type=json.loads)
    parser.add_argument("--short", action="store_true", help="one run of each load, instead of the worst of five")
    args = parser.parse_args()
    port = free_port()
    with Cluster(1) as cluster, Line(node := cluster.form(metrics={"listen": f"127.0.0.1:{port}"})[0]) as holder:
        loads: dict[str, Callable[[], None]] = {
            f"{CLIENTS} clients with {CALLS} {args.name} each":
                lambda: send_at_once(node, CLIENTS, encode(args.name, args.params, id=1) * CALLS)}
        if args.mode == "table":
            loads["2,000 requests without an id"] = lambda: send_at_once(node, 1, encode(args.name) * NOTIFICATIONS)
            loads[f"{CLIENTS * CALLS} scrapes over HTTP, {SCRAPERS} at once"] = lambda: scrape(port)
        holder.ask("lease.take", lease="job", term_ms=60000)
        wait_until("the lease", lambda: holder.ask("lease.get", lease="job")["result"]["here"] == "held")
        for name, load in loads.items():
            ms = max(measure_delay(holder, load) for _ in range(1 if args.short else 5))
            print(json.dumps({"job": f"Longest delay of a lease holder: {name}", "unit": "ms", "ours": round(ms, 1),
                              "peer": None, "theirs": None}), flush=True)


if __name__ == "__main__":
    main()
