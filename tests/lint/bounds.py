# SPDX-License-Identifier: Apache-2.0
"""Checks that `p2posctl debug memory` lists every limit.

    tests/lint/bounds.py

A constant whose comment names a rule (`#define SLOTS_MAX 64 /* R-20: … */`) has a row under that rule in
daemon/api/diagnose/bounds.c, and each rule of reliability.md 2.4 has one, unless it has no figure.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = ROOT / "daemon/api/diagnose/bounds.c"
# Rules that have no figure, or that share the figure of another rule.
WITHOUT_FIGURE = {"R-11", "R-12", "R-19", "R-35", "R-40", "R-50", "R-51", "R-62", "R-63", "R-66", "R-67", "R-68"}
# Constants that are not limits, or that repeat a listed one.
OTHERS = {"UNCLEAN_SEC", "VERSION_MIN", "CONN_STALL_MS_MAX", "YAMUX_NO_PROGRESS_MS", "QUIC_NO_PROGRESS_MS"}

CONSTANT = re.compile(r"^#define (\w+)[ \t][^\n]*?/\*((?:[^*]|\*(?!/))*)\*/", re.MULTILINE)
RULE = re.compile(r"\bR-\d\d\b")
ROW = re.compile(r'"(R-\d\d)",\s*"\w+",\s*((?:[^"]|\n)*)"')


def rows() -> dict[str, set[str]]:
    """The constants of each rule in the table."""
    found: dict[str, set[str]] = {}
    for rule, words in ROW.findall(TABLE.read_text()):
        found.setdefault(rule, set()).update(re.findall(r"\b[A-Z][A-Z0-9_]+\b", words))
    return found


def main() -> int:
    table, faults = rows(), []
    listed = set().union(*table.values())
    for path in sorted(p for folder in ("proto", "daemon") for p in (ROOT / folder).rglob("*.[ch]")):
        text = path.read_text()
        for m in CONSTANT.finditer(text):
            if RULE.search(m[2]) and m[1] not in listed | OTHERS:
                faults.append(f"{path.relative_to(ROOT)}:{text.count(chr(10), 0, m.start()) + 1}: "
                              f"{m[1]} has no row in daemon/api/diagnose/bounds.c")
    rules = re.findall(r"^\| (R-[1-6]\d) \|", (ROOT / "docs/internals/reliability.md").read_text(), re.MULTILINE)
    faults += [f"docs/internals/reliability.md: {rule} has no row in daemon/api/diagnose/bounds.c"
               for rule in rules if rule not in table and rule not in WITHOUT_FIGURE]
    print("\n".join(faults) or f"bounds: {len(listed)} constants of {len(table)} rules are in the table")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
