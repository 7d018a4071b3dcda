# SPDX-License-Identifier: Apache-2.0
"""Runs test classes in parallel: each in its own process and, where that is permitted, in its own network namespace.

Some tests only wait and others compute, so no fixed number of processes suits them all. The next class starts when the
CPUs have room for it.
"""
import dataclasses
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import typing

import junit
from lib.abilities import isolate

CPUS = os.sched_getaffinity(0)
# Other stages compute at a low priority beside the tests.
NICE_IS_IDLE = os.nice(0) <= 0
SAMPLE_S = 0.25
TIMES_SHOWN = 10
NOISE = re.compile(r"^(-+|Ran .*|OK.*|\d+ passed.*|)\n", re.M)


class Limits(typing.NamedTuple):
    jobs_min: int  # so many run whatever the load is
    jobs_max: int
    busy_max: float  # no further job starts while the CPUs are busier than this
    window_s: float  # the time over which the load is measured, and between two further starts
    poll_max_s: float  # see POLL_MAX in p2pos.py


UNTIMED = Limits(jobs_min=len(CPUS) + 1, jobs_max=6 * len(CPUS), busy_max=0.92, window_s=0.5, poll_max_s=0.2)
TIMED = Limits(jobs_min=1, jobs_max=4 * len(CPUS), busy_max=0.5, window_s=1.0, poll_max_s=0.1)


class CpuTimes(typing.NamedTuple):
    idle: int
    total: int

    @classmethod
    def read(cls) -> "CpuTimes":
        names = {f"cpu{number}" for number in CPUS}
        rows = [line.split() for line in pathlib.Path("/proc/stat").read_text().splitlines()]
        ticks = [[int(field) for field in row[1:9]] for row in rows if row[0] in names]
        idle = sum(row[3] + row[4] for row in ticks)
        if NICE_IS_IDLE:
            idle += sum(row[1] for row in ticks)
        return cls(idle, sum(map(sum, ticks)))

    def measure_busy_share(self) -> float:
        """Returns the share of CPU time that has been used since this reading."""
        now = self.read()
        return 1 - (now.idle - self.idle) / max(now.total - self.total, 1)


@dataclasses.dataclass
class Job:
    """The selected tests of one class."""
    name: str
    tests: list[str]
    env: dict[str, str]
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    text: str = ""
    seconds: float = 0
    cpu_s: float = 0  # includes every process that the job has waited for

    def start(self, limits: Limits) -> None:
        self.output = tempfile.TemporaryFile("a+", errors="replace")
        self.began = time.monotonic()
        # The tests need no site packages, whose start-up hooks can take longer than Python itself.
        self.process = subprocess.Popen(
            isolate([sys.executable, "-S", str(pathlib.Path(__file__).with_name("run.py")), *self.tests]),
            stdin=subprocess.DEVNULL, stdout=self.output, stderr=subprocess.STDOUT,
            env={**self.env, "P2POS_POLL_MAX": str(limits.poll_max_s)})

    def collect_result(self) -> bool:
        """Returns False while the job runs."""
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if not pid:
            return False
        code = self.process.returncode = os.waitstatus_to_exitcode(status)
        self.seconds, self.cpu_s = time.monotonic() - self.began, usage.ru_utime + usage.ru_stime
        with self.output:
            self.output.seek(0)
            self.text = self.output.read()
        totals = re.findall(r"^(\d+) passed, (\d+) failed, (\d+) skipped$", self.text, re.M)
        if totals:
            self.passed, self.failed, self.skipped = map(int, totals[-1])
        if not totals or (code != 0 and not self.failed):
            self.failed = 1
            self.text += f"FAILED  {self.name} ended unexpectedly with exit code {code}\n"
            junit.write(self.name, [junit.Case("process", "failed", self.seconds, self.text)])
        return True

    def describe_time(self) -> str:
        return f"{self.name} took {self.seconds:.0f} s (CPU: {self.cpu_s:.0f} s)"


def run_jobs(jobs: list[Job], limits: Limits) -> None:
    """Starts the jobs in order, and prints the output of each when it ends."""
    jobs_max = int(os.environ.get("P2POS_JOBS", limits.jobs_max))
    waiting, running = list(jobs), []
    window, window_began = CpuTimes.read(), time.monotonic()
    while waiting or running:
        wanted = limits.jobs_min
        if time.monotonic() - window_began >= limits.window_s:
            if window.measure_busy_share() <= limits.busy_max:
                wanted = max(wanted, len(running) + 1)
            window, window_began = CpuTimes.read(), time.monotonic()
        while waiting and len(running) < min(wanted, jobs_max):
            running.append(waiting.pop(0))
            running[-1].start(limits)
        time.sleep(SAMPLE_S)
        for job in [job for job in running if job.collect_result()]:
            running.remove(job)
            print(job.text if job.failed else NOISE.sub("", job.text), end="")
            print(f"{job.describe_time()}, {len(jobs) - len(waiting) - len(running)} of {len(jobs)}", flush=True)


def run_all(untimed: list[Job], timed: list[Job]) -> int:
    """Returns the exit code."""
    before = CpuTimes.read()
    run_jobs(untimed, UNTIMED)
    if timed:
        os.sync()  # otherwise a voter's fsync waits for the files of earlier builds and tests
        run_jobs(timed, TIMED)
    jobs = untimed + timed
    for job in sorted(jobs, key=lambda job: -job.cpu_s)[:TIMES_SHOWN]:
        print(f"    {job.describe_time()}")
    print(f"{sum(job.cpu_s for job in jobs):.0f} s of CPU time; the CPUs were {before.measure_busy_share():.0%} busy")
    for job in jobs:
        if job.failed:  # again, because CI may keep only the end of the output
            print(f"{job.text[max(job.text.find('=' * 70), 0):]}{job.describe_time()}")
    failed = sum(job.failed for job in jobs)
    print(f"{sum(job.passed for job in jobs)} passed, {failed} failed, {sum(job.skipped for job in jobs)} skipped")
    return 0 if jobs and not failed else 1
