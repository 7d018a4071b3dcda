# SPDX-License-Identifier: Apache-2.0
"""Sends one file to several nodes with `p2posctl file send`, and with rsync to one receiver after the other.

    python3 tests/bench/files.py [MIB [RECEIVERS [MBIT]]]

The first run uses loopback, where the CPU is the limit. As root, a second run limits each host's uplink to MBIT.
Both tools sync what they write. rsync connects to a daemon on each receiver, without encryption. Needs the rsync
package.
"""
from __future__ import annotations

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import Cluster, Net, Node, free_port, run, wait_until


class Result(typing.NamedTuple):
    seconds: float
    sent_mb: float  # by the sending node or host


def by_p2pos(nodes: list[Node], path: pathlib.Path) -> Result:
    def sent() -> int:
        return sum(p["bytes_out"] for p in nodes[0].json("peer", "list")["peers"])
    before, began = sent(), time.monotonic()
    nodes[0].ctl("file", "send", path, *[n.peer_id for n in nodes[1:]], patience=3600)
    return Result(time.monotonic() - began, (sent() - before) / 1e6)


@contextlib.contextmanager
def daemon(node: Node) -> typing.Iterator[str]:
    """Runs an rsync daemon on the node's host, and yields its URL."""
    place, port = node.dir / "rsync", free_port()
    place.mkdir()
    config = node.dir / "rsyncd.conf"
    config.write_text(f"use chroot = no\nread only = no\nuid = {os.getuid()}\n[in]\npath = {place}\n")
    inside = ["ip", "netns", "exec", node.netns] if node.netns else []
    p = subprocess.Popen([*inside, "rsync", "--daemon", "--no-detach", f"--config={config}", f"--port={port}", f"--address={node.host}"],
                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    try:
        wait_until("rsync listens", lambda: run([*inside, "rsync", f"rsync://{node.host}:{port}/"], check=False).code == 0)
        yield f"rsync://{node.host}:{port}/in/"
    finally:
        p.terminate()
        p.wait()


def by_rsync(nodes: list[Node], path: pathlib.Path) -> Result:
    with contextlib.ExitStack() as daemons:
        places = [daemons.enter_context(daemon(n)) for n in nodes[1:]]
        began, sent = time.monotonic(), 0
        for place in places:
            told = run(["rsync", "-v", "--fsync", path, place], netns=nodes[0].netns, patience=3600).out
            sent += int(re.findall(r"sent ([\d,]+) bytes", told)[0].replace(",", ""))
        return Result(time.monotonic() - began, sent / 1e6)


def measure(where: str, cluster: Cluster, size: int) -> None:
    cluster.form()
    cluster.wait_mesh()
    nodes = list(cluster)
    path = cluster.dir / "file"
    path.write_bytes(os.urandom(size))
    for name, send in (("p2posctl file send", by_p2pos), ("rsync, one by one", by_rsync)):
        took = send(nodes, path)
        print(f"{where:16} {name:20} {took.seconds:8.1f} s {took.sent_mb:9.0f} MB", flush=True)


def main() -> None:
    mib, receivers, mbit = (int(a) for a in (*sys.argv[1:], *("100", "10", "100")[len(sys.argv) - 1:]))
    with Cluster(receivers + 1) as c:
        measure("loopback", c, mib << 20)
    if os.geteuid() != 0:
        print("lines: only root can make hosts")
        return
    with Net(receivers + 1) as net:
        for name in net.names:
            run(["tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", f"{mbit}mbit", "burst", "512k", "latency", "30ms"], netns=name)
        with Cluster(receivers + 1, hosts=net.hosts, netns=net.names) as c:
            measure(f"{mbit} Mbit/s", c, mib << 20)


main()
