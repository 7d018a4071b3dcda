# SPDX-License-Identifier: Apache-2.0
"""Helpers that the fault tests share."""
import contextlib
import ctypes
import os
import platform
import struct
import subprocess
import sys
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


# ---- running a program with a failing system call: tools.py CALL ERRNO PROGRAM…

NUMBERS = {"x86_64": {"getrandom": 318}, "aarch64": {"getrandom": 278}}
LOAD, IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x00050000


def refuse(call: str, error: int) -> None:
    """Makes a system call fail in this process and its children, using seccomp."""
    program = b"".join(struct.pack("HBBI", *line) for line in (
        (LOAD, 0, 0, 0), (IF_EQUAL, 0, 1, NUMBERS[platform.machine()][call]), (RETURN, 0, 0, FAIL | error), (RETURN, 0, 0, ALLOW)))
    text = ctypes.create_string_buffer(program, len(program))
    filter_ = ctypes.create_string_buffer(struct.pack("HxxxxxxP", len(program) // 8, ctypes.addressof(text)))
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(38, 1, 0, 0, 0) or libc.prctl(22, 2, filter_, 0, 0):
        raise OSError(ctypes.get_errno(), "no seccomp")


def without(call: str, error: int) -> list[str]:
    """Returns a command prefix that makes the system call fail with this errno."""
    return [sys.executable, __file__, call, str(error)]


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


if __name__ == "__main__":
    refuse(sys.argv[1], int(sys.argv[2]))
    os.execvp(sys.argv[3], sys.argv[3:])
