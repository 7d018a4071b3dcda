# SPDX-License-Identifier: Apache-2.0
"""record.py SUITE COMMAND...: runs a test program, passes on its output and exit code, and writes JUnit XML.

It understands the result lines of cmocka and TAP. A test's time is the time since the previous result line. cmocka can
write XML itself, but then a program that crashes or hangs leaves no trace of the test that was running. A program
that reports fewer tests than it has announced fails.
"""
import collections
import re
import subprocess
import sys
import time

import junit

STARTED = re.compile(r"\[ RUN +\] (.+)")
CMOCKA = re.compile(r"\[ +(OK|FAILED|SKIPPED) +\] (.+)")
TAP = re.compile(r"(ok|not ok) +(?:\d+ (?:- )?)?(.+?)(?: +# (.*))?$")
PLAN = re.compile(r"(?:\[=+\] .*Running |1\.\.)(\d+)(?: test\(s\)\.)?$")
OUTCOMES = {"OK": "passed", "ok": "passed", "FAILED": "failed", "not ok": "failed", "SKIPPED": "skipped"}
DETAIL_LINES = 100


class Recorder:
    def __init__(self) -> None:
        self.cases: list[junit.Case] = []
        self.running = ""  # the cmocka test that has started and not ended
        self.output: collections.deque[str] = collections.deque(maxlen=DETAIL_LINES)
        self.since = time.monotonic()
        self.planned = 0

    def add_case(self, name: str, outcome: str, detail: str = "") -> None:
        now = time.monotonic()
        self.cases.append(junit.Case(name, outcome, now - self.since, detail or "".join(self.output)))
        self.running, self.since = "", now
        self.output.clear()

    def parse_line(self, line: str) -> None:
        if match := STARTED.search(line):
            self.running = match[1]
            self.output.clear()
        elif match := CMOCKA.search(line):
            if match[2] == self.running:  # cmocka's summary repeats these lines
                self.add_case(match[2], OUTCOMES[match[1]])
        elif not self.running and (match := PLAN.match(line)):
            self.planned += int(match[1])
        elif not self.running and (match := TAP.match(line)):
            comment = match[3] or ""
            if comment.lower().startswith("skip"):
                self.add_case(match[2], "skipped", comment[len("skip"):])
            else:
                self.add_case(match[2], OUTCOMES[match[1]])
        else:
            self.output.append(line)

    def finish(self, code: int) -> None:
        self.output.append(f"exit code {code}")
        if self.running:
            self.add_case(self.running, "failed")
        elif code != 0 and not junit.count(self.cases, "failed"):  # for example, a leak that is found at exit
            self.add_case("program", "failed")
        elif code == 0 and len(self.cases) < self.planned:
            detail = f"only {len(self.cases)} of {self.planned} tests have run"
            print(detail)
            self.add_case("program", "failed", detail)
        elif not self.cases:
            self.add_case("program", "passed")


def main(suite: str, command: list[str]) -> int:
    recorder = Recorder()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        for line in process.stdout:
            sys.stdout.buffer.write(line)
            sys.stdout.flush()
            recorder.parse_line(line.decode(errors="replace"))
    code = process.returncode if process.returncode >= 0 else 128 - process.returncode
    recorder.finish(code)
    junit.write(suite, recorder.cases)
    return code or min(junit.count(recorder.cases, "failed"), 1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
