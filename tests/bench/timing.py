# SPDX-License-Identifier: Apache-2.0
"""What the benchmarks share: the CPU time of processes, and the waits of the short form."""
import contextlib
import os
import time

CPUCLOCK_SCHED = 2  # in the ID of another process's clock, which Python has no clock_getcpuclockid() to compute


def shorten(seconds: float) -> float:
    """For a wait that only makes a figure more exact. short.py sets the variable."""
    return seconds / 10 if os.environ.get("P2POS_BENCH_SHORT") else seconds


def cpu_ms(pid: int) -> float:
    """Includes the threads that have ended. Raises OSError if the process has ended."""
    return time.clock_gettime_ns(~pid << 3 | CPUCLOCK_SCHED) / 1e6


def measure_cpu(seconds: float, *groups: list[int]) -> list[float]:
    """Milliseconds of CPU time per second, for each group of processes. A process that ends meanwhile is left out."""
    def read_all() -> dict[int, float]:
        used = {}
        for pid in set().union(*groups):
            with contextlib.suppress(OSError):
                used[pid] = cpu_ms(pid)
        return used

    before, began = read_all(), time.monotonic()
    time.sleep(seconds)
    after, took = read_all(), time.monotonic() - began
    return [sum(after[pid] - before[pid] for pid in pids if pid in before and pid in after) / took for pids in groups]
