# SPDX-License-Identifier: Apache-2.0
"""Sends one file to several nodes with `p2posctl file send`, and with rsync to one receiver after the other.

    python3 tests/bench/files.py [MIB [RECEIVERS [MBIT]]]

The first run uses loopback, where the CPU is the limit. As root, a second run limits each host's uplink to MBIT.
Both tools sync what they write. rsync connects to a daemon on each receiver, without encryption. Needs the rsync
package.

    python3 tests/bench/files.py table [--short]

Times four jobs between two nodes on loopback, each in turn with its peer, and prints the medians as one JSON object per
line. rsync runs with --fsync, and ssh with its default settings. --short makes one run instead of three, with a
fifth of the megabytes and of the messages. Needs root, rsync and sshd.
"""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from lib.ssh_server import SshServer
from p2pos import P2POSCTL, Cluster, Line, Net, Node, free_port, run, wait_until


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


def time_command(*argv: object, stdin: str | None = None) -> float:
    began = time.monotonic()
    run(argv, stdin=stdin, patience=600)
    return time.monotonic() - began


def write_file(path: pathlib.Path, megabytes: int) -> None:
    with path.open("wb") as f:
        block = os.urandom(1000000)
        for _ in range(megabytes):
            f.write(block)


def print_row(job: str, peer: str, rounds: list[tuple[float, float]]) -> None:
    ours, theirs = (round(statistics.median(times), 3) for times in zip(*rounds, strict=True))
    print(json.dumps({"job": job, "unit": "s", "ours": ours, "peer": peer, "theirs": theirs}), flush=True)


def time_transfers(c: Cluster, ssh: SshServer, paths: list[pathlib.Path], unflushed_mb: int = 0) -> tuple[float, float]:
    """Sends the paths with p2posctl and with rsync. Each run starts with `unflushed_mb` of dirty pages."""
    shell = f"ssh -F none -i {ssh.dir}/id -o UserKnownHostsFile={ssh.dir}/known_hosts"
    other, times = c.dir / "other", []
    for argv, target in (
            ([P2POSCTL, "--socket", c[0].socket, "file", "send", "--to", c[1].peer_id, *paths], c[1].dir / "inbox"),
            ([*ssh.enter, "rsync", "-a", "--fsync", "-e", shell, f"--rsync-path={shutil.which('rsync')}", *paths,
              f"127.0.0.1:{c.dir}/rsync/"], c.dir / "rsync")):
        os.sync()
        write_file(other, unflushed_mb)
        times.append(time_command(*argv))
        other.unlink()
        for path in paths:  # this fails unless all have arrived
            (shutil.rmtree if path.is_dir() else os.unlink)(target / path.name)
    return times[0], times[1]


def time_handlers(c: Cluster, count: int) -> tuple[float, float]:
    """Runs `echo` for messages that have all arrived, until the last one has printed its line."""
    with Line(c[0]) as sender:
        sender.is_checked = False  # an earlier release has other result types
        for i in range(count):
            assert sender.ask("msg.send", to=[c[1].peer_id], topic="job", body=str(i))["result"]["messages"]
    wait_until("all have arrived", lambda: not any(p["waiting"] for p in c[0].json("rpc", "call", "msg.queue")["peers"]))
    command, began = "echo done >&2", time.monotonic()
    with subprocess.Popen([P2POSCTL, "--socket", c[1].socket, "msg", "watch", "--topic", "job", "--exec", command],
                          stderr=subprocess.PIPE) as watcher:
        assert watcher.stderr
        left = count
        while left:
            left -= next(watcher.stderr) == b"done\n"
        ours = time.monotonic() - began
        watcher.terminate()
    return ours, time_command("xargs", "-n1", "sh", "-c", command, stdin="x\n" * count)


def print_table(is_short: bool) -> None:
    large_mb, unflushed_mb, messages = (200, 140, 200) if is_short else (1000, 700, 1000)
    rounds = range(1 if is_short else 3)
    with Cluster(2) as c, SshServer(c.form()[0]) as ssh:
        small, tiny, large = [c.dir / f"small{i}" for i in range(100)], c.dir / "tiny", c.dir / "large"
        tiny.mkdir()
        for path in (*small, tiny / "version"):
            path.write_bytes(os.urandom(1000))
        time_transfers(c, ssh, small[:1])  # this creates the message databases
        print_row("100 small files as paths", "rsync over SSH", [time_transfers(c, ssh, small) for _ in rounds])
        print_row(f"A tiny directory, beside {unflushed_mb} MB of unflushed writes", "rsync over SSH",
                  [time_transfers(c, ssh, [tiny], unflushed_mb) for _ in rounds])
        print_row(f"A handler for {messages:,} messages", "xargs sh", [time_handlers(c, messages) for _ in rounds])
        write_file(large, large_mb)
        print_row(f"One file of {large_mb:,} MB", "rsync over SSH", [time_transfers(c, ssh, [large]) for _ in rounds])


def main() -> None:
    if sys.argv[1:2] == ["table"]:
        print_table("--short" in sys.argv)
        return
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
