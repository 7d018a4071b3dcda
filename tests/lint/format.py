# SPDX-License-Identifier: Apache-2.0
"""Formats the C lines that differ from the last commit, and no others: `make format`.

clang-format reformats whole statements, and a table is one statement. Its changes to unmodified lines are discarded.
"""
import difflib
import re
import subprocess


def output(*argv: str) -> str:
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout


def changed_lines(path: str) -> list[range]:
    hunks = re.findall(r"^@@ -\S+ \+(\d+)(?:,(\d+))? @@", output("git", "diff", "-U0", "HEAD", "--", path), re.M)
    return [range(int(first), int(first) + int(count or 1)) for first, count in hunks if count != "0"]


def formatted(path: str, changed: list[range]) -> str:
    with open(path) as f:
        old = f.read().splitlines(keepends=True)
    new = output("clang-format", *(f"--lines={r[0]}:{r[-1]}" for r in changed), path).splitlines(keepends=True)
    ours = {line for r in changed for line in r}
    kept = []
    for what, i1, i2, j1, j2 in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        take = what != "equal" and ours.issuperset(range(i1 + 1, max(i2, i1 + 1) + 1))
        kept += new[j1:j2] if take else old[i1:i2]
    return "".join(kept)


for name in output("git", "diff", "--name-only", "--diff-filter=d", "HEAD", "--", "*.c", "*.h").splitlines():
    lines = changed_lines(name)
    if not lines:
        continue
    text = formatted(name, lines)
    with open(name) as f:
        same = f.read() == text
    if not same:
        with open(name, "w") as f:
            f.write(text)
        print(name)
