# SPDX-License-Identifier: Apache-2.0
"""Runs many cases of one kind in parallel, each in its own process and network namespace.

A module of cases provides `judge(name) -> (ok, observation, seconds)`, which runs one case on real nodes. The cases
share no ports, addresses or names, only the CPU.
"""
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

from lib.abilities import isolate, require
from p2pos import build_fault_library

E2E = pathlib.Path(__file__).resolve().parents[1]
AT_ONCE = int(os.environ.get("P2POS_AT_ONCE", "0")) or 4 * (os.cpu_count() or 1)


def run_one(module: str, name: str) -> tuple[bool, str, float]:
    folders = [str(E2E), *(str(path.parent) for path in E2E.glob(f"*/{module}.py"))]
    code = f"import json, sys; sys.path[:0] = {folders!r}; import {module}; print(json.dumps({module}.judge({name!r})))"
    done = subprocess.run(isolate([sys.executable, "-c", code]), capture_output=True, text=True, check=False)
    try:
        ok, seen, took = json.loads(done.stdout.splitlines()[-1])
    except (IndexError, ValueError):
        return False, f"it broke: {done.stderr.strip()[-2000:]}", 0.0
    if not ok:
        seen += "\n" + "\n".join(done.stdout.splitlines()[:-1])  # the logs of its nodes
    return ok, seen, took


def run_all(module: str, names: list[str]) -> int:
    """Prints a line for each case and returns the number that passed. List the slow cases first."""
    require("netns")
    right = 0
    build_fault_library()
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        jobs = {pool.submit(run_one, module, name): name for name in names}
        for job in concurrent.futures.as_completed(jobs):
            ok, seen, took = job.result()
            right += ok
            print(f"{'ok' if ok else 'WRONG':6}{jobs[job]:36}{took:6.1f} s  {seen}", flush=True)
    return right
