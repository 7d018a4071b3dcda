# SPDX-License-Identifier: Apache-2.0
"""Runs the fault matrix (rows.py) and prints it as a table. Exits with 1 if a row fails.

    tests/faults/run.py            runs all rows
    tests/faults/run.py 17 20      runs these rows
    tests/faults/run.py --check    only checks that the tests of every row exist

A row fails if one of its tests fails, is skipped or does not exist. A test that several rows name runs once. Test
programs run in parallel, each in its own network namespace. Timed tests run last.
"""
import ast
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
from collections import defaultdict
from typing import NamedTuple

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from lib.abilities import isolate
from rows import ROWS, Row

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parent
ROOT = TESTS.parent
BUILD = pathlib.Path(os.environ.get("P2POS_BUILD", ROOT / "build"))
PYTHON = "python"  # stands for all Python tests, which tests/e2e/run.py schedules together


class Result(NamedTuple):
    ok: bool
    seconds: float
    why: str = ""


def program(test: str) -> str:
    """Returns the program that contains a test: a Python module, a C program or a bats file."""
    return test.split(".")[0] if test.startswith("test_") else test.rpartition(".")[0]


def source(name: str) -> pathlib.Path:
    if name.startswith("test_"):
        found = [*TESTS.glob(f"e2e/{name}.py"), *TESTS.glob(f"e2e/*/{name}.py")]
        return found[0] if found else HERE / f"{name}.py"
    return TESTS / (name.replace(".", "/") + (".bats" if name.startswith("bats.") else ".c"))


def to_identifier(text: str) -> str:
    """Converts the name of a bats test, which is a sentence, to an identifier."""
    return re.sub(r"\W+", "_", text).strip("_")


def list_tests(name: str) -> set[str]:
    """Returns the tests that a program defines."""
    path = source(name)
    if not path.exists():
        return set()
    text = path.read_text()
    if path.suffix == ".py":
        return {f"{name}.{c.name}.{f.name}" for c in ast.parse(text).body if isinstance(c, ast.ClassDef)
                for f in c.body if isinstance(f, ast.FunctionDef) and f.name.startswith("test_")}
    found = re.findall(r'^@test "(.*)" \{', text, re.M) if path.suffix == ".bats" else re.findall(r"^static void (\w+)\(void \*\*", text, re.M)
    return {f"{name}.{to_identifier(f)}" for f in found}


def run(name: str, tests: list[str]) -> dict[str, Result]:
    """Runs these tests of one program. A test that its output does not mention has failed."""
    path = source(name)
    if name == PYTHON:
        argv = [sys.executable, str(TESTS / "e2e/run.py"), "--parallel", *tests]
        line = re.compile(r"^(ok|FAILED|ERROR) +([\d.]+) s  (\S+)", re.M)
    elif path.suffix == ".bats":
        pattern = "|".join(re.escape(m) for m in re.findall(r'^@test "(.*)" \{', path.read_text(), re.M) if f"{name}.{to_identifier(m)}" in tests)
        argv = ["bats", "--timing", "--filter", pattern, str(path)]
        line = re.compile(r"^(ok|not ok) \d+ (.*) in (\d+)ms", re.M)
    else:
        binary = BUILD / name.replace("unit.", "tests.", 1).replace(".", "/")
        argv = isolate([str(binary)])
        line = re.compile(r"^\[ +(OK|FAILED) +\] (\w+)", re.M)
    done = subprocess.run(argv, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)
    (BUILD / "faults").mkdir(exist_ok=True)
    (BUILD / "faults" / f"{name}.log").write_text(done.stdout)
    results = {}
    for m in line.finditer(done.stdout):
        if name == PYTHON:
            results[m[3]] = Result(m[1] == "ok", float(m[2]), reason(done.stdout, m[3]))
        elif path.suffix == ".bats":
            results[f"{name}.{to_identifier(m[2])}"] = Result(m[1] == "ok", int(m[3]) / 1000, "")
        else:
            results[f"{name}.{m[2]}"] = Result(m[1] == "OK", 0, "")
    return {t: results.get(t, Result(False, 0, "did not run")) for t in tests}


def reason(text: str, test: str) -> str:
    """Returns the last line of a test's failure report."""
    found = re.search(rf"^(?:FAIL|ERROR): \w+ \({re.escape(test)}\)\n(.*?)\n\n", text, re.M | re.S)
    return found[1].splitlines()[-1] if found else ""


def missing(rows: dict[int, Row]) -> dict[str, Result]:
    there = set().union(*(list_tests(name) for name in {program(t) for r in rows.values() for t in r.tests}))
    return {t: Result(False, 0, "no such test") for r in rows.values() for t in r.tests if t not in there}


def run_all(tests: set[str]) -> dict[str, Result]:
    parts = defaultdict(list)
    for test in sorted(tests):
        parts[PYTHON if test.startswith("test_") else program(test)].append(test)
    in_c = [str(BUILD / name.replace("unit.", "tests.", 1).replace(".", "/")) for name in parts if name.startswith(("unit.", "sim."))]
    subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={BUILD}", *in_c, str(BUILD / "libfault.so")], check=True)
    results: dict[str, Result] = {}

    def take(name: str, result: dict[str, Result]) -> None:
        results.update(result)
        if sys.stderr.isatty():
            print(f"\r{len(results)} of {len(tests)}: {name:50.50}", end="\r", file=sys.stderr)

    with concurrent.futures.ThreadPoolExecutor(2 * (os.cpu_count() or 1) + 1) as pool:
        jobs = {pool.submit(run, name, parts[name]): name for name in parts if name != PYTHON}
        for job in concurrent.futures.as_completed(jobs):
            take(jobs[job], job.result())
    if PYTHON in parts:
        take(PYTHON, run(PYTHON, parts[PYTHON]))
    return results


def table(rows: dict[int, Row], results: dict[str, Result]) -> bool:
    """Prints the table. Returns whether every row passed."""
    red = 0
    print(f"{'':5} {'fault':45} {'passed':>7} {'seconds':>8}")
    for number, row in rows.items():
        ran = {t: results[t] for t in row.tests if t in results}
        bad = {t: c for t, c in ran.items() if not c.ok}
        red += bool(bad)
        print(f"FM-{number:02} {row.fault:45} {len(ran) - len(bad):3}/{len(ran):<3} {sum(c.seconds for c in ran.values()):8.1f}{'  RED' if bad else ''}")
        for test, c in bad.items():
            print(f"      {test[-73:]}")
            if c.why:
                print(f"        {c.why[:71]}")
    print(f"{len(rows) - red} of {len(rows)} rows are green" + (f"; logs: {BUILD / 'faults'}" if red else ""))
    return not red


def main() -> int:
    words = sys.argv[1:]
    rows = {n: r for n, r in ROWS.items() if not any(w.isdigit() for w in words) or str(n) in [w.lstrip("0") for w in words]}
    results = missing(ROWS if "--check" in words else rows)
    if "--check" in words:
        for test, c in results.items():
            print(f"{c.why}: {test}")
        print(f"{len(ROWS)} rows, {len({t for r in ROWS.values() for t in r.tests})} tests")
        return bool(results)
    tests = {t for r in rows.values() for t in r.tests} - set(results)
    results.update(run_all(tests))
    return 0 if table(rows, results) else 1


if __name__ == "__main__":
    sys.exit(main())
