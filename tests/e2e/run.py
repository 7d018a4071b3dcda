# SPDX-License-Identifier: Apache-2.0
"""Runs the end-to-end tests, which are unittest modules.

    run.py                   every test_*.py beside this file, except those of the web UI
    run.py --main            the main paths, for the quick tier
    run.py --files FILE...   these files, scheduled as in a full run
    run.py NAME...           these files, classes or tests, one after the other

It prints one line per test, the wall and CPU time of each file that it schedules, and a closing line that counts the
tests. Skipped tests are listed and not counted.

Tests mostly wait, so several modules run in parallel, as root each in its own network namespace. Modules that measure
time run last, with little or nothing beside them.
"""
import concurrent.futures
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
import typing
import unittest

from p2pos import build_fault_library

HERE = pathlib.Path(__file__).resolve().parent


class Lines(unittest.TextTestResult):
    began = time.monotonic()  # for errors in setUpClass, which come before any startTest
    passed = 0
    first_failure = ""

    def startTest(self, test):
        self.began = time.monotonic()
        super().startTest(test)

    def report(self, word, test):
        took = time.monotonic() - self.began
        self.stream.writeln(f"{word:7} {took:6.1f} s  {test.id()}")
        self.stream.flush()

    def report_failure(self, word, test, traceback):
        self.first_failure = self.first_failure or f"{test.id()}\n{traceback}"
        self.report(word, test)

    def addSuccess(self, test):
        unittest.TestResult.addSuccess(self, test)
        self.passed += 1
        self.report("ok", test)

    def addSkip(self, test, reason):
        unittest.TestResult.addSkip(self, test, reason)
        self.stream.writeln(f"skipped {test.id()}: {reason}")

    def addFailure(self, test, err):
        unittest.TestResult.addFailure(self, test, err)
        self.report_failure("FAILED", test, self.failures[-1][1])

    def addError(self, test, err):
        unittest.TestResult.addError(self, test, err)
        self.report_failure("ERROR", test, self.errors[-1][1])


MAIN = ("test_lease", "test_cluster", "test_membership", "test_cli", "test_invite", "test_control")
APART = ("test_web", "test_web_remote", "test_web_changes", "test_web_messages", "test_web_events")  # takes a browser: tests/run web
# These take longest and start first, so that the short ones fill the gaps.
FIRST = ("test_chaos", "test_docs", "test_advice_explain", "test_service_resources", "test_service_postgres", "test_update",
         "test_service_run", "test_durability", "test_clock", "test_lease")
# These measure time and mostly wait. The longest comes first.
MEASURE = ("test_faults", "test_drill", "test_hostile", "test_explain", "test_address_changes")
MEASURE_AT_ONCE = 1 if os.environ.get("P2POS_LONG") else 3  # the long variants need the CPU
# These measure time and use the whole CPU. Each runs alone.
EXCLUSIVE = ("test_large",)
PARALLEL = int(os.environ.get("P2POS_JOBS", "0")) or 3 * len(os.sched_getaffinity(0)) + 1
TIMES_SHOWN = 10


class Module(typing.NamedTuple):
    name: str
    passed: int
    failed: int
    text: str
    seconds: float
    cpu_s: float  # with every process that the module has waited for

    def describe_time(self):
        return f"{self.name} took {self.seconds:.0f} s (CPU: {self.cpu_s:.0f} s)"


def run_module(name, env):
    alone = ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "-"] if os.geteuid() == 0 else []
    began = time.monotonic()
    with subprocess.Popen([*alone, sys.executable, __file__, name], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", env={**os.environ, **env}) as process:
        text = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    count = re.search(r"^(\d+) passed, (\d+) failed$", text, re.M)
    passed, failed = map(int, count.groups()) if count else (0, 1)
    return Module(name, passed, max(failed, int(status != 0)), text, time.monotonic() - began, usage.ru_utime + usage.ru_stime)


def run_all(names):
    build_fault_library()
    shared = sorted((n for n in names if n not in MEASURE + EXCLUSIVE), key=lambda n: (*FIRST, n).index(n))
    groups = [(shared, PARALLEL, {"P2POS_POLL_MAX": "0.2"}), (MEASURE, MEASURE_AT_ONCE, {"P2POS_POLL_MAX": "0.05"}),
              (EXCLUSIVE, 1, {})]
    done = []

    def show(module):
        done.append(module)
        # Of a module that passed: its lines, and the figures that some print.
        lines = module.text if module.failed else re.sub(r"^(-+|Ran .*|OK.*|\d+ passed.*|)\n", "", module.text, flags=re.M)
        print(f"{lines}{module.describe_time()} ({len(done)} of {len(names)} files)", flush=True)

    for group, at_once, env in groups:
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            for job in concurrent.futures.as_completed([pool.submit(run_module, n, env) for n in group if n in names]):
                show(job.result())
    print(f"Most of the {sum(module.cpu_s for module in done):.0f} s of CPU time:")
    for module in sorted(done, key=lambda module: -module.cpu_s)[:TIMES_SHOWN]:
        print(f"    {module.describe_time()}")
    for module in (module for module in done if module.failed):  # once more, where a log that is cut still has it
        print(f"{module.text[max(module.text.find('=' * 70), 0):]}{module.describe_time()}")
    passed, failed = sum(module.passed for module in done), sum(module.failed for module in done)
    print(f"{passed} passed, {failed} failed")
    return 0 if failed == 0 else 1


def main():
    # Tests send these signals, and a runner that was started in the background would pass on that they are ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    names = sys.argv[1:]
    if not names:
        return run_all([p.stem for p in sorted(HERE.glob("test_*.py")) if p.stem not in APART])
    if names == ["--main"]:
        return run_all(MAIN)
    if names[0] == "--files":
        return run_all([f"test_{n.removeprefix('test_')}" for n in names[1:]])
    suite = unittest.TestLoader().loadTestsFromNames([n if n.startswith("test_") else f"test_{n}" for n in names])
    runner = unittest.TextTestRunner(stream=sys.stdout, resultclass=Lines, verbosity=0)
    result = runner.run(suite)
    bad = len(result.failures) + len(result.errors)
    if bad > 1 and result.first_failure:  # it often causes the others, and CI keeps only the end of the output
        print(f"The first failure again: {result.first_failure}")
    print(f"{result.passed} passed, {bad} failed")
    return 0 if bad == 0 and (result.testsRun or result.skipped) else 1


if __name__ == "__main__":
    sys.exit(main())
