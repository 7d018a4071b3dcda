# SPDX-License-Identifier: Apache-2.0
"""Counts the instructions of nine fixed workloads of the pure code (fixed.c). This shows a regression even on a busy
host.

    fixed.py          compares with fixed.txt; exits with 1 if a count differs by more than 3 %
    fixed.py renew    rewrites fixed.txt, for a commit that changes a count

Valgrind does the counting, and emulates the same CPU everywhere. The counts still depend on the compiler and the
libraries. fixed.txt therefore names its Debian release. On another one, nothing is compared and the exit code is 77.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
FIGURES = HERE / "fixed.txt"
TOLERANCE = 0.03
EXIT_SKIPPED = 77


def system() -> str:
    release = pathlib.Path("/etc/os-release").read_text(encoding="utf-8")
    name = re.search(r"^VERSION_CODENAME=(\w+)", release, re.MULTILINE)
    return f"{name.group(1) if name else 'unknown'} {os.uname().machine}"


def count() -> dict[str, int]:
    """Returns the instruction count of each workload by name."""
    program = pathlib.Path(os.environ.get("P2POS_BUILD", HERE.parent.parent / "build"), "bench")
    with tempfile.TemporaryDirectory() as d:
        names = subprocess.run(
            ["valgrind", "-q", "--tool=callgrind", "--zero-before=bench_counted", "--dump-after=bench_counted",
             f"--callgrind-out-file={d}/out", program, "fixed"],
            check=True, text=True, stdout=subprocess.PIPE).stdout.splitlines()
        parts = (pathlib.Path(d, f"out.{i + 1}").read_text(encoding="utf-8") for i in range(len(names)))
        return {name: int(part.split("\nsummary: ")[1].split()[0]) for name, part in zip(names, parts, strict=True)}


def main(args: list[str]) -> int:
    if args == ["renew"]:
        lines = [system(), *(f"{n:>11} {name}" for name, n in count().items())]
        FIGURES.write_text("\n".join(lines) + "\n", encoding="utf-8")
        return 0
    where, *lines = FIGURES.read_text(encoding="utf-8").splitlines()
    if where != system():
        print(f"skipped instruction counts: fixed.txt is for {where}, and this is {system()}")
        return EXIT_SKIPPED
    known = {name: int(n) for n, name in (line.split(maxsplit=1) for line in lines)}
    got, deviations = count(), 0
    for name in known | got:
        change = got.get(name, 0) / known.get(name, 1) - 1
        deviates = abs(change) > TOLERANCE
        deviations += deviates
        print(f"{got.get(name, 0):>11} {change:+7.1%} {name}{'  <- more than 3 %' if deviates else ''}")
    if deviations:
        print("where that is meant: python3 tests/bench/fixed.py renew, in the same commit")
    return 1 if deviations else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
