# SPDX-License-Identifier: Apache-2.0
"""Runs the end-to-end tests: every test_*.py beside this file, or those whose names are given.

Each is a unittest module. One line a test, its time, and a closing line that counts them. A test
that needs root (network namespaces) fails with a plain sentence where there is none.

All of them run some modules at a time, each where nothing but loopback exists: they wait more than they
work. Those that measure time come last, one after the other.
"""
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))


class Lines(unittest.TextTestResult):
    def startTest(self, test):
        self.began = time.monotonic()
        super().startTest(test)

    def report(self, word, test):
        took = time.monotonic() - self.began
        self.stream.writeln(f"{word:7} {took:6.1f} s  {test.id()}")
        self.stream.flush()

    def addSuccess(self, test):
        unittest.TestResult.addSuccess(self, test)
        self.report("ok", test)

    def addFailure(self, test, err):
        unittest.TestResult.addFailure(self, test, err)
        self.report("FAILED", test)

    def addError(self, test, err):
        unittest.TestResult.addError(self, test, err)
        self.report("ERROR", test)


MEASURE = ("test_faults", "test_perf", "test_large", "test_meeting", "test_explain", "test_drill")
APART = ("test_web", "test_web_door", "test_web_changes", "test_web_talk", "test_web_events")  # takes a browser: tests/run web
LONG = ("test_chaos", "test_advice_cures", "test_durability", "test_docs", "test_clock", "test_lease")  # begin first


def run_module(name):
    """(passed, failed, what it printed)"""
    alone = ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "-"] if os.geteuid() == 0 else []
    done = subprocess.run([*alone, sys.executable, __file__, name], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    count = re.search(r"^(\d+) passed, (\d+) failed$", done.stdout, re.M)
    passed, failed = map(int, count.groups()) if count else (0, 1)
    return passed, max(failed, int(done.returncode != 0)), done.stdout


def run_all():
    names = [p.stem for p in sorted(HERE.glob("test_*.py")) if p.stem not in APART]
    rest = sorted((n for n in names if n not in MEASURE), key=lambda n: n not in LONG)
    counts, why = [], []

    def show(good, bad, text):
        # Of a module that passed: its lines, and the figures that some print.
        print(text if bad else re.sub(r"^(-+|Ran .*|OK.*|\d+ passed.*|)\n", "", text, flags=re.M), end="", flush=True)
        counts.append((good, bad))
        if bad:
            why.append(text[max(text.find("=" * 70), 0):])

    with concurrent.futures.ThreadPoolExecutor((os.cpu_count() or 1) + 1) as pool:
        for job in concurrent.futures.as_completed([pool.submit(run_module, n) for n in rest]):
            show(*job.result())
    for name in MEASURE:
        show(*run_module(name))
    print("".join(why), end="")  # once more, where a log that is cut still has it
    passed, failed = (sum(c) for c in zip(*counts))
    print(f"{passed} passed, {failed} failed")
    return 0 if failed == 0 else 1


def main():
    names = sys.argv[1:]
    if not names:
        return run_all()
    loader = unittest.TestLoader()
    suite = unittest.TestSuite()
    for path in sorted(HERE.glob("test_*.py")):
        if names and not any(n.split(".")[0] in (path.stem, path.stem[5:]) for n in names):
            continue
        suite.addTests(loader.loadTestsFromName(path.stem))
    wanted = [n for n in names if "." in n]
    if wanted:
        suite = unittest.TestSuite(loader.loadTestsFromNames(wanted))
    runner = unittest.TextTestRunner(stream=sys.stdout, resultclass=Lines, verbosity=0)
    result = runner.run(suite)
    bad = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - bad} passed, {bad} failed")
    return 0 if bad == 0 and result.testsRun else 1


if __name__ == "__main__":
    sys.exit(main())
