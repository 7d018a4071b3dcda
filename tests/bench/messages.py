# SPDX-License-Identifier: Apache-2.0
"""Compares messaging in p2pos with NATS JetStream and Mosquitto, in one run on one host.

    python3 tests/bench/messages.py [COUNT]

Each message is stored before it is acknowledged, as far as the system supports that, and is delivered to a reader
that acknowledges it. p2posd runs as two nodes, and the others as one server. NATS syncs its file store for each
message (sync_interval: always). Mosquitto has no such setting, so it uses QoS 1 and persistent sessions. Needs Go
and the mosquitto package, and builds its client from tests/bench/messages.
"""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import BUILD, ROOT, TOOLS_ENV, Cluster, free_port, wait_until

SIZES = (128, 1024)
HERE = ROOT / "tests" / "bench" / "messages"
CLIENT, NATS = BUILD / "bench-messages", BUILD / "nats-server"


def build() -> None:
    for what, to in ((".", CLIENT), ("github.com/nats-io/nats-server/v2", NATS)):
        subprocess.run(["go", "build", "-o", to, what], cwd=HERE, check=True, env={**os.environ, **TOOLS_ENV})


class Cost(typing.NamedTuple):
    cpu_s: float
    memory_mb: float


def cost(pids: list[int]) -> Cost:
    ticks, resident = 0, 0.0
    for pid in pids:
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
        resident += int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 1e6
    return Cost(ticks / os.sysconf("SC_CLK_TCK"), resident)


def run_client(system: str, size: int, count: int, *where: str) -> dict[str, float]:
    done = subprocess.run([CLIENT, system, str(size), str(count), *where], stdout=subprocess.PIPE, check=True, text=True)
    return typing.cast("dict[str, float]", json.loads(done.stdout))


@contextlib.contextmanager
def server(argv: list[str], port: int) -> typing.Iterator[int]:
    p = subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        wait_until("it listens", lambda: subprocess.run(["bash", "-c", f"exec 3<>/dev/tcp/127.0.0.1/{port}"], stderr=subprocess.DEVNULL,
                                                        check=False).returncode == 0)
        yield p.pid
    finally:
        p.terminate()
        p.wait()


@contextlib.contextmanager
def p2pos() -> typing.Iterator[tuple[list[int], list[str]]]:
    with Cluster(2) as c:
        c.form()
        yield [n.proc.pid for n in c], [f"{c[0].socket},{c[1].socket}", c[1].peer_id]


@contextlib.contextmanager
def nats() -> typing.Iterator[tuple[list[int], list[str]]]:
    port = free_port()
    with tempfile.TemporaryDirectory(dir=BUILD) as d:
        config = pathlib.Path(d) / "nats.conf"
        config.write_text(f'listen: "127.0.0.1:{port}"\njetstream {{ store_dir: "{d}", sync_interval: always }}\n')
        with server([str(NATS), "-c", str(config)], port) as pid:
            yield [pid], [f"nats://127.0.0.1:{port}"]


@contextlib.contextmanager
def mqtt() -> typing.Iterator[tuple[list[int], list[str]]]:
    port = free_port()
    with tempfile.TemporaryDirectory(dir=BUILD) as d:
        config = pathlib.Path(d) / "mosquitto.conf"
        config.write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\npersistence true\npersistence_location {d}/\n"
                          f"user root\nmax_queued_messages 0\nmax_inflight_messages 256\n")
        with server(["mosquitto", "-c", str(config)], port) as pid:
            yield [pid], [f"tcp://127.0.0.1:{port}"]


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 40000
    build()
    print(f"{'':22} {'bytes':>6} {'a second':>9} {'p50 ms':>7} {'p99 ms':>7} {'CPU us':>7} {'MB':>6}")
    for name, system_under_test in (("p2posd, two nodes", p2pos), ("NATS JetStream", nats), ("Mosquitto, not synced", mqtt)):
        for size in SIZES:
            with system_under_test() as (pids, where):
                before = cost(pids)
                got = run_client("mqtt" if system_under_test is mqtt else system_under_test.__name__, size, count, *where)
                after = cost(pids)
            print(f"{name:22} {size:6} {got['a_second']:9.0f} {got['p50_ms']:7.2f} {got['p99_ms']:7.2f} "
                  f"{(after.cpu_s - before.cpu_s) / count * 1e6:7.0f} {after.memory_mb:6.1f}", flush=True)


if __name__ == "__main__":
    main()
