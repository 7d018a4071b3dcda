# SPDX-License-Identifier: Apache-2.0
"""Formats the new C files, and in the others the lines that differ from the last commit: `make format`.

With --check, it changes nothing, and fails if a new file is not formatted.

clang-format reformats whole statements, and a table is one statement. Its changes to unmodified lines are discarded.
"""
import difflib
import os
import pathlib
import re
import shutil
import subprocess
import sys

PROGRAM = "clang-format-19"  # other versions break some lines differently
# A file is new if this commit lacks it, also under another name.
BASE = os.environ.get("FORMAT_BASE", "15270382")


def output(*argv: str) -> str:
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout


def changed_lines(path: str) -> list[range]:
    hunks = re.findall(r"^@@ -\S+ \+(\d+)(?:,(\d+))? @@", output("git", "diff", "-U0", "HEAD", "--", path), re.M)
    return [range(int(first), int(first) + int(count or 1)) for first, count in hunks if count != "0"]


def formatted(path: str, changed: list[range]) -> str:
    with open(path) as f:
        old = f.read().splitlines(keepends=True)
    new = output(PROGRAM, *(f"--lines={r[0]}:{r[-1]}" for r in changed), path).splitlines(keepends=True)
    ours = {line for r in changed for line in r}
    kept = []
    for what, i1, i2, j1, j2 in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        take = what != "equal" and ours.issuperset(range(i1 + 1, max(i2, i1 + 1) + 1))
        kept += new[j1:j2] if take else old[i1:i2]
    return "".join(kept)


def list_files(*git_arguments: str) -> list[str]:
    return output("git", *git_arguments, "--", "*.c", "*.h").splitlines()


def list_new_files() -> list[str]:
    return [*list_files("diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", BASE),
            *list_files("ls-files", "--others", "--exclude-standard")]


def find_obstacle() -> str | None:
    if not shutil.which(PROGRAM):
        return f"{PROGRAM} is not installed"
    if not pathlib.Path(".git").exists() or subprocess.run(["git", "cat-file", "-e", BASE], check=False).returncode:
        return f"the git history lacks {BASE}"
    return None


def check_new_files() -> int:
    files = list_new_files()
    wrong = [name for name in files if output(PROGRAM, name) != pathlib.Path(name).read_text()]
    for name in wrong:
        print(f"{name}: is not formatted; run make format")
    if not wrong:
        print(f"format: new files are clean ({len(files)})")
    return 1 if wrong else 0


def format_files() -> int:
    texts = {name: output(PROGRAM, name) for name in list_new_files()}
    for name in list_files("diff", "--name-only", "--find-renames", "--diff-filter=M", "HEAD"):
        if name not in texts and (lines := changed_lines(name)):
            texts[name] = formatted(name, lines)
    for name, text in texts.items():
        if pathlib.Path(name).read_text() != text:
            pathlib.Path(name).write_text(text)
            print(name)
    return 0


def main(only_checks: bool) -> int:
    if obstacle := find_obstacle():
        print(f"skipped format: {obstacle}")
        return 0 if only_checks else 1
    return check_new_files() if only_checks else format_files()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] == ["--check"]))
