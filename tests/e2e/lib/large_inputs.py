# SPDX-License-Identifier: Apache-2.0
"""Large files for p2posctl, and what a run with them costs."""
import contextlib
import io
import json
import pathlib
import sqlite3
import subprocess
import sys
import tarfile
from typing import NamedTuple

from p2pos import P2POSCTL, Node, peer_id

# A child's peak memory starts at that of its parent, so the parent is a process that has allocated next to nothing.
PARENT = """
import os, sys, time
began = time.monotonic()
pid = os.fork()
if pid == 0:
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    os.execv(sys.argv[1], sys.argv[1:])
_, status, usage = os.wait4(pid, 0)
print(os.waitstatus_to_exitcode(status), usage.ru_maxrss, usage.ru_utime + usage.ru_stime, time.monotonic() - began)
"""


class Cost(NamedTuple):
    code: int
    err: str
    peak_mb: float
    cpu_s: float
    wall_s: float


def measure(*args: object, stdin: bytes = b"") -> Cost:
    """Runs p2posctl, and discards its output."""
    done = subprocess.run([sys.executable, "-I", "-S", "-c", PARENT, str(P2POSCTL), *map(str, args)], input=stdin,
                          capture_output=True, check=True)
    code, peak_kb, cpu_s, wall_s = done.stdout.split()
    return Cost(int(code), done.stderr.decode(), int(peak_kb) * 1024 / 1e6, float(cpu_s), float(wall_s))


def pack(files: dict[str, bytes]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz", format=tarfile.USTAR_FORMAT, compresslevel=1) as tar:
        for name, content in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            tar.addfile(info, io.BytesIO(content))
    return out.getvalue()


def grow_database(node: Node, megabytes: int) -> None:
    """Adds recent state changes of 2 kB each, as in a large cluster. The node is restarted."""
    node.stop()
    with contextlib.closing(sqlite3.connect(node.dir / "p2pos.db")) as db, db:
        db.execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<?) INSERT INTO state_events "
                   "SELECT NULL,(strftime('%s')-60)*1000000+i,'healthy','degraded',hex(randomblob(50)),1,3,"
                   "hex(zeroblob(925)) FROM n", [megabytes * 1_000_000 // 2048])
    node.start()


def write_bundle(path: pathlib.Path, count: int) -> None:
    """Writes a support bundle with `count` nodes. Every tenth one has a start, a second after the one before it."""
    nodes: list[dict[str, object]] = [
        {"peer_id": peer_id(i.to_bytes(32, "big")), "name": f"node{i}", "clock_ahead_ms": 0, "clock_within_ms": 1}
        for i in range(count)]
    for i, node in enumerate(nodes[::10]):
        node["events"] = [{"at": f"2027-01-01T{i // 3600:02}:{i // 60 % 60:02}:{i % 60:02}Z", "kind": "presence",
                           "what": "started", "peer_id": node["peer_id"]}]
    path.write_bytes(pack({"bundle/status.json": json.dumps({"node": nodes[0]}).encode(),
                           "bundle/nodes.json": json.dumps({"nodes": nodes}).encode()}))


def write_hosts(path: pathlib.Path, count: int) -> None:
    """Writes a list for `init --hosts`, with five voters."""
    path.write_text("".join(f"node{i} 10.0.{i // 250}.{i % 250 + 1}{' non-voting' if i >= 5 else ''}\n"
                            for i in range(count)))
