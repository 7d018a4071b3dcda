# SPDX-License-Identifier: Apache-2.0
"""Helpers that the fault tests share."""
import contextlib
import os
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from p2pos import Cluster, Node, fault_library, run

OFFLINE = "action=member_offline"


class Clocks:
    """Shifts the clocks of a running node (struct orders in tests/e2e/fault.c)."""

    def __init__(self, node: Node) -> None:
        self.path = node.dir / "clocks"
        self.path.write_bytes(bytes(24))
        node.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(self.path)}

    def set(self, utc_s: int = 0, slept_s: int = 0) -> None:
        with self.path.open("r+b") as f:
            f.seek(16)
            f.write(struct.pack("2i", utc_s, slept_s))


def offline_reports(cluster: Cluster, but: Node | None = None) -> list[str]:
    """Returns the log lines that mark a member offline. Lines about the node `but` are ignored. So are its own
    lines, because it may lose the others but does not spread that.
    """
    return [f"{n.name}: {line}" for n in cluster if n is not but for line in n.log().splitlines()
            if OFFLINE in line and not (but and but.peer_id in line)]


def run_in_background(job: Callable[[], Any]) -> Future[Any]:
    """Runs a job in a background thread."""
    pool = ThreadPoolExecutor(1)
    future = pool.submit(job)
    pool.shutdown(wait=False)
    return future


def slowest_response(node: Node, seconds: float) -> float:
    """Polls the node for `seconds` and returns its longest response time."""
    began, worst = time.monotonic(), 0.0
    while time.monotonic() - began < seconds:
        asked = time.monotonic()
        node.ctl("health", check=False)
        worst = max(worst, time.monotonic() - asked)
    return worst


@contextlib.contextmanager
def small_disk(megabytes: int) -> Iterator[str]:
    """Mounts a new ext4 file system that becomes read-only at the first error."""
    with tempfile.TemporaryDirectory(prefix="p2pos-e2e-") as at:
        image, place = f"{at}/image", f"{at}/disk"
        os.mkdir(place)
        with open(image, "wb") as f:
            f.truncate(megabytes << 20)
        run(["mkfs.ext4", "-q", "-m", "0", image])
        run(["mount", "-o", "loop,errors=remount-ro", image, place])
        try:
            yield place
        finally:
            run(["umount", "-l", place])


@contextlib.contextmanager
def spinning(count: int, cpu: int) -> Iterator[None]:
    """Runs `count` busy loops on one CPU."""
    jobs = [subprocess.Popen(["nice", "-n", "19", "taskset", "-c", str(cpu), "sh", "-c", "while :; do :; done"]) for _ in range(count)]
    try:
        yield
    finally:
        for job in jobs:
            job.kill()
            job.wait()
