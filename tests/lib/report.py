# SPDX-License-Identifier: Apache-2.0
"""Completes and summarizes the JUnit XML files in P2POS_RESULTS, for tests/run.

    report.py stage NAME EXIT_CODE SECONDS LOG [PROGRAM...]
                                                 adds what only the stage's exit code and log show, and failures for
                                                 the skips that are not excused and the programs that have not run
    report.py summary                            lists the skipped and failed tests, and prints the totals
    report.py passed                             prints nothing, and exits with 1 unless a test has passed

All exit with 1 if a test has failed.
"""
import collections
import os
import pathlib
import re
import sys

import excused
import junit

EXIT_SKIPPED = 77
SKIP_LINE = re.compile(r"^skipped (.+?): (.+)", re.M)
SKIPS_NAMED = 3  # for each reason; the XML files name all
FAILURES_NAMED = 30


def list_omissions(cases: list[junit.Case], programs: list[str]) -> list[junit.Case]:
    """Returns a failure for each test or program that should have run. A stage may try a test with several releases."""
    passed = {case.name for case in cases if case.outcome == "passed"}
    skips = {case.name: case.detail.rpartition("\n")[2] for case in cases
             if case.outcome == "skipped" and case.name not in passed}
    suites = {case.name.partition(".")[0] for case in cases}
    return [*(junit.Case(f"{name} was skipped", "failed", 0, f"{skips[name]}; {excused.ADVICE}")
              for name in excused.find_unexcused(skips)),
            *(junit.Case(f"{program} did not run", "failed", 0, "the stage has no result of this program")
              for program in programs if not any(f"/{suite}".endswith(f"/{program}") for suite in suites))]


def complete_stage(cases: list[junit.Case], stage: str, code: int, seconds: float, log: str, programs: list[str]) -> int:
    added = [junit.Case(name, "skipped", 0, reason) for name, reason in dict(SKIP_LINE.findall(log)).items()]
    logged = [case._replace(name=f"{stage}.{case.name}") for case in added]  # as junit.read() will name them
    omissions = list_omissions(cases + logged, programs if code == 0 else [])
    for case in omissions:
        print(f"{case.name}: {case.detail}")
    added += omissions
    if code == 0:
        if not cases:
            added.append(junit.Case("stage", "passed", seconds))
    elif code == EXIT_SKIPPED and junit.count(cases + added, "skipped"):
        pass  # without a stated reason, 77 is a failure: p2posctl exits with it too
    elif not junit.count(cases, "failed"):
        added.append(junit.Case("stage", "failed", seconds, f"{log}exit code {code}"))
    if added:
        junit.write(stage, added)
    return 1 if junit.count(cases + added, "failed") else 0


def print_skips(cases: list[junit.Case]) -> None:
    by_reason = collections.defaultdict(set)
    for case in cases:
        if case.outcome == "skipped":
            by_reason[case.detail.rpartition("\n")[2] or "no reason given"].add(case.name)
    for reason, names in by_reason.items():
        print(f"skipped: {reason}")
        for name in sorted(names)[:SKIPS_NAMED]:
            print(f"    {name}")
        if len(names) > SKIPS_NAMED:
            print(f"    and {len(names) - SKIPS_NAMED} more")


def print_summary(results: pathlib.Path) -> int:
    rounds = [junit.read(directory) for directory in sorted(results.iterdir())]
    cases = [case for round_cases in rounds for case in round_cases]
    # A download is not a test. A run that skipped everything else must not succeed.
    cases = [case for case in cases if (case.name, case.outcome) != ("download.stage", "passed")]
    print_skips(cases)
    failures: collections.Counter[str] = collections.Counter()
    for round_cases in rounds:
        failures.update(sorted({case.name for case in round_cases if case.outcome == "failed"}))
    for name, times in failures.most_common(FAILURES_NAMED):
        print(f"FAILED in {times} of {len(rounds)} rounds: {name}" if len(rounds) > 1 else f"FAILED: {name}")
    print(junit.format_totals(cases))
    return 0 if junit.count(cases, "passed") and not failures else 1


def main(args: list[str]) -> int:
    results = pathlib.Path(os.environ["P2POS_RESULTS"])
    if args == ["summary"]:
        return print_summary(results)
    if args == ["passed"]:
        cases = junit.read(results)
        return 0 if junit.count(cases, "passed") and not junit.count(cases, "failed") else 1
    _, stage, code, seconds, log, *programs = args
    text = pathlib.Path(log).read_text(errors="replace")
    return complete_stage(junit.read(results), stage, int(code), float(seconds), text, programs)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
