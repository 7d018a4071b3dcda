# SPDX-License-Identifier: Apache-2.0
"""Reads tests/excused.txt, which lists the tests that a strict run may skip."""
import fnmatch
import os
import pathlib
import typing

PATH = pathlib.Path(__file__).resolve().parents[1] / "excused.txt"
ADVICE = "make it run, or give the reason in tests/excused.txt"


class Entry(typing.NamedTuple):
    stages: list[str]
    pattern: str


def read() -> list[Entry]:
    """Raises ValueError for an entry without a reason."""
    entries: list[Entry] = []
    has_reason = False
    for number, line in enumerate(PATH.read_text().splitlines(), 1):
        if not line or line.startswith("#"):
            has_reason = bool(line)
        elif has_reason and len(words := line.split(maxsplit=1)) == 2:
            entries.append(Entry(words[0].split(","), words[1]))
        else:
            raise ValueError(f"{PATH}:{number}: expected STAGES and a test, below a comment with the reason")
    return entries


def find_unexcused(names: typing.Iterable[str]) -> list[str]:
    """Returns those of the skipped tests that must run. tests/run --strict sets P2POS_STRICT to the running stage."""
    stage = os.environ.get("P2POS_STRICT")
    if not stage:
        return []
    patterns = [entry.pattern for entry in read() if stage in entry.stages]
    return [name for name in names if not any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)]
