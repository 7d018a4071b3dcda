# SPDX-License-Identifier: Apache-2.0
"""Compares this build with the previous release and with the alternatives in one run, and prints one table. Needs root.

The first run builds the previous release with the optimization of `make`, or that in OPT. P2POS_BUILD selects this build.
The exit code is 1 if a benchmark of this build fails, or if a row is clearly worse than in the previous release in two
measurements. That release may lack a result for some rows, but not for all. A missed goal does not change the exit code.
"""
import argparse
import concurrent.futures
import fnmatch
import json
import math
import os
import pathlib
import subprocess
import sys
import time
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
WORSE = 1.3  # a regression exceeds the previous figure by this factor, plus the noise of its row


class Row(NamedTuple):
    pattern: str  # of the names that the benchmark prints; the first match counts
    noise: float  # in the unit of the row: by how much two runs of one build can differ
    limit: float = 0  # a goal in that unit
    ratio: float = 0  # or a goal as a multiple of the alternative's figure


class Table(NamedTuple):
    command: str  # it accepts --short, and prints one JSON object per row
    rows: list[Row]
    is_idle: bool = False  # it mostly waits for timers, so all such tables run at the same time


class Figure(NamedTuple):
    row: Row
    unit: str
    ours: float
    peer: str | None
    theirs: float | None


Figures = dict[str, Figure]  # by the name that the benchmark prints

TABLES = [
    Table("figures.py members", [
        Row("5 members detect a killed daemon", 0.7, limit=1),
        Row("5 members detect a disconnected server", 2, ratio=1),
        Row("Memory of an idle node of 5", 0, ratio=1),
        Row("CPU time of an idle node of 5", 0.3, ratio=1)], is_idle=True),
    Table("figures.py virtual-ip", [
        Row("Outage of a virtual IP: power loss", 0.2, ratio=1),
        Row("Outage of a virtual IP: power loss, fast timers", 0.1, ratio=1),
        Row("Outage of a virtual IP: the application dies", 1),  # both wait for two failed checks
        Row("Outage of a virtual IP: partition", 0.2, ratio=1)], is_idle=True),
    Table("figures.py postgres", [
        Row("Outage of PostgreSQL: power loss", 2, ratio=1),
        Row("Outage of PostgreSQL: power loss, 30 s lease", 5)], is_idle=True),
    Table("figures.py services", [Row("Idle CPU time with 64 virtual IP services", 10)]),
    Table("figures.py start", [
        Row("50 servers start, until quorum", 0.1, limit=1),
        Row("50 servers start, 3 of them vote", 0.1)]),
    Table("files.py table", [
        Row("One file of *", 0.3, ratio=1),
        Row("100 small files*", 0.05, ratio=0.5),
        Row("A tiny directory*", 0.2, ratio=1),
        Row("A handler for *", 0.2, ratio=2)]),
    Table("large_inputs.py table", [
        Row("Memory for *", 2, limit=20),
        Row("Timeline of *", 0.1),
        Row("Generate the files *", 0.1)]),
    Table("load.py table", [Row("Longest delay *", 20, limit=50)]),
]


def build_previous_release() -> pathlib.Path:
    script = """EXIT_SKIPPED=77 && . tests/lib/stages.bash && build_optimized_release "$PREVIOUS_RELEASE" >&2 &&
        echo "build/optimized-$PREVIOUS_RELEASE/build" """
    done = subprocess.run(["bash", "-c", script], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit("compare.py: cannot build the previous release; name its build directory with --previous")
    return ROOT / done.stdout.strip()


def parse_figures(table: Table, output: str) -> Figures:
    figures = {}
    for found in (json.loads(line) for line in output.splitlines() if line.startswith("{")):
        if rows := [row for row in table.rows if fnmatch.fnmatchcase(found["job"], row.pattern)]:
            theirs = None if found["theirs"] is None else float(found["theirs"])
            figures[found["job"]] = Figure(rows[0], found["unit"], float(found["ours"]), found["peer"], theirs)
    return figures


def run_table(table: Table, previous: pathlib.Path | None, is_short: bool) -> Figures:
    """Measures this build, unless `previous` is given. Returns no rows if the benchmark fails."""
    script, *arguments = table.command.split()
    arguments += ["--short"] if is_short else []
    arguments += ["--alone"] if previous and script == "figures.py" else []
    # The replies of the previous release need not match today's schema.
    env = {"P2POS_BUILD": str(previous), "P2POS_MISMATCHES": os.devnull} if previous else {}
    began = time.monotonic()
    done = subprocess.run([sys.executable, HERE / script, *arguments], env=os.environ | env, stdout=subprocess.PIPE,
                          text=True, check=False)
    print(f"{table.command}, {'previous release' if previous else 'this build'}: {time.monotonic() - began:.0f} s"
          + (f", FAILED\n{done.stdout}" if done.returncode else ""), file=sys.stderr, flush=True)
    return {} if done.returncode else parse_figures(table, done.stdout)


def run_tables(tables: list[Table], previous: pathlib.Path, is_short: bool) -> tuple[Figures, Figures]:
    """Returns the figures of this build and of the previous release."""
    now, before = {}, {}
    for is_idle in True, False:
        with concurrent.futures.ThreadPoolExecutor(2 * len(TABLES) if is_idle else 1) as pool:
            runs = [(figures, pool.submit(run_table, table, build, is_short)) for table in tables
                    if table.is_idle == is_idle for figures, build in ((now, None), (before, previous))]
        for figures, run in runs:
            figures.update(run.result())
    return now, before


def find_worse(now: Figures, before: Figures) -> set[str]:
    return {job for job in now.keys() & before.keys() if now[job].ours > WORSE * before[job].ours + now[job].row.noise}


def format_value(value: float, unit: str) -> str:
    return "fails" if value == math.inf else f"{value:.0f} {unit}" if value >= 100 else f"{value:.3g} {unit}"


def judge_goal(figure: Figure) -> tuple[str, str]:
    """Returns the goal and whether it is met."""
    row = figure.row
    if row.limit:
        return f"at most {row.limit:g} {figure.unit}", "met" if figure.ours <= row.limit else "MISSED"
    if not row.ratio:
        return "", ""
    goal = "less than the alternative" if row.ratio == 1 else f"{row.ratio:g} times the alternative"
    if figure.theirs is None:
        return goal, "unknown"
    return goal, "met" if figure.ours < row.ratio * figure.theirs else "MISSED"


def describe_figure(figure: Figure, before: Figure | None, is_regression: bool) -> list[str]:
    theirs = "" if figure.theirs is None else f"{figure.peer}: {format_value(figure.theirs, figure.unit)}"
    goal, verdict = judge_goal(figure)
    return [format_value(figure.ours, figure.unit), format_value(before.ours, before.unit) if before else "no result",
            theirs, goal, ", ".join(filter(None, [verdict, "REGRESSION" if is_regression else ""]))]


def print_table(lines: list[list[str]]) -> None:
    header = ["Measurement", "This build", "Previous release", "Alternative", "Goal", "Result"]
    widths = [max(map(len, column)) for column in zip(header, *lines)]
    for cells in header, ["-" * width for width in widths], *lines:
        print("|", " | ".join(map(str.ljust, cells, widths)), "|")


def compare(tables: list[Table], wanted: list[Row], previous: pathlib.Path, is_short: bool) -> int:
    now, before = run_tables(tables, previous, is_short)
    suspects = {job for job in find_worse(now, before) if now[job].row in wanted}
    again = [table for table in tables if any(now[job].row in table.rows for job in suspects)]
    for figures, repeated in zip((now, before), run_tables(again, previous, is_short)):
        figures.update({job: repeated[job] for job in suspects & repeated.keys()})
    regressions = suspects & find_worse(now, before)
    lines = []
    for row in wanted:
        lines += [[job, *describe_figure(figure, before.get(job), job in regressions)]
                  for job, figure in now.items() if figure.row == row] or [[row.pattern, "FAILED", "", "", "", ""]]
    print_table(lines)
    is_compared = any(now[job].row in wanted for job in now.keys() & before.keys())
    return int(bool(regressions) or not is_compared or any(line[1] in ("FAILED", "fails") for line in lines))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("word", nargs="?", default="", help="measure only the rows whose name or command contains this")
    parser.add_argument("--short", action="store_true", help="fewer rounds and smaller inputs")
    parser.add_argument("--previous", type=pathlib.Path, metavar="DIR", help="compare with this build directory instead")
    options = parser.parse_args()
    names = {row: f"{table.command}: {row.pattern}" for table in TABLES for row in table.rows}
    wanted = [row for row, name in names.items() if options.word.lower() in name.lower()]
    if not wanted:
        parser.error(f"'{options.word}' matches none of these rows:\n" + "\n".join(names.values()))
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    tables = [table for table in TABLES if set(table.rows) & set(wanted)]
    return compare(tables, wanted, (options.previous or build_previous_release()).resolve(), options.short)


if __name__ == "__main__":
    sys.exit(main())
