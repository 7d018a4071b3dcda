# SPDX-License-Identifier: Apache-2.0
"""Checks that the citations in comments, help texts, manual pages and documents have a target.

    tests/lint/cites.py

A page (`quic.md`) is found by its file name anywhere under docs/,
a section behind it (`quic.md 7.2`, `operator.md "Metrics"`) one of
its headings, an entry (R-14, FM-03, P-041) a row of the page that numbers them, a link's anchor a
heading, and a manual page (`*p2posd*(8)`) one of packaging/man.
"""
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Third-party text, whose citations are not checked.
FOREIGN = ("tests/vectors/", "tests/interop/js/package", "LICENSE")
NUMBERED = {"R": "reliability", "FM": "reliability", "TA": "reliability", "G": "reliability",
            "P": "features", "N": "features", "B": "performance"}
CURVES = {"P-256", "P-384", "P-521"}

NUMBER = r"\d+(?:\.\d+)*"
PAGE = re.compile(r"(?<![\w/.-])(?:docs/(?:[a-z]+/)?)?([a-z0-9-]+)\.md\b")
SECTIONS = re.compile(rf",? (?:sections? )?({NUMBER}(?:(?: to |, | and ){NUMBER})*)(?![\w-])")
TITLE = re.compile(r',? "([A-Z][^"]*)"')
DESIGN = re.compile(r" (D\d+(?:, D\d+)*)\b")
ENTRY = re.compile(r"\b(R|FM|TA|G|P|N|B)-(\d{1,3})\b(?!-)")
ROW = re.compile(r"^\| ([A-Z]{1,2}-?\d+(?:, [A-Z]{1,2}-?\d+)*) \|", re.MULTILINE)
LINK = re.compile(r"\]\(([^)#\s]*)#([^)\s]+)\)")
MANUAL = re.compile(r"\*(p2pos[a-z-]*)\*\((\d)\)")


def headings(page: pathlib.Path) -> list[str]:
    return [line.lstrip("#").strip() for line in page.read_text().splitlines() if line.startswith("#")]


def anchor(heading: str) -> str:
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def flowing(text: str) -> str:
    """Joins the lines of each comment, so that a citation may span lines. The result is as long as `text`."""
    return re.sub(r"\n[ \t]*(?:\*(?!/)|//!?|#)?[ \t]*", lambda m: " " + "\0" * (len(m[0]) - 1), text)


class Cites:
    def __init__(self) -> None:
        self.pages = {p.stem: headings(p) for p in (ROOT / "docs").rglob("*.md")}
        self.entries = {entry for p in (ROOT / "docs").rglob("*.md")
                        for cell in ROW.findall(p.read_text()) for entry in cell.split(", ")}

    def section(self, page: str, number: str) -> bool:
        return any(re.match(rf"{re.escape(number)}[. ]", h + " ") for h in self.pages[page])

    def behind(self, page: str, rest: str) -> Iterator[str]:
        """Checks the section or heading that follows the name of a page."""
        if m := SECTIONS.match(rest):
            for number in re.findall(NUMBER, m[1]):
                if not self.section(page, number):
                    yield f"docs/{page}.md has no section {number}"
        elif m := TITLE.match(rest):
            if m[1] not in self.pages[page]:
                yield f"docs/{page}.md has no section {m[1]!r}"
        elif m := DESIGN.match(rest):
            for entry in m[1].split(", "):
                if entry not in self.entries:
                    yield f"docs/{page}.md has no {entry}"

    def faults(self, path: pathlib.Path, text: str) -> Iterator[tuple[int, str]]:
        flat = flowing(text) if ".md" in text else ""  # the search is slow, and most files cite no page
        for m in PAGE.finditer(flat):
            if m[1] in self.pages:
                rest = flat[m.end():m.end() + 120].replace("\0", "")
                yield from ((m.start(), fault) for fault in self.behind(m[1], rest))
            elif not (path.parent / m[0]).exists():
                yield m.start(), f"there is no docs/{m[1]}.md"
        for m in ENTRY.finditer(text):
            if m[0] not in self.entries and m[0] not in CURVES:
                yield m.start(), f"docs/{NUMBERED[m[1]]}.md has no {m[0]}"
        for m in MANUAL.finditer(text):
            if not (ROOT / f"packaging/man/{m[1]}.{m[2]}.scd").exists():
                yield m.start(), f"there is no manual page {m[1]}({m[2]})"
        for m in LINK.finditer(text) if path.suffix == ".md" else ():
            page = path.parent / m[1] if m[1] else path
            if page.is_file() and m[2] not in map(anchor, headings(page)):
                yield m.start(), f"{page.name} has no heading #{m[2]}"


def main() -> int:
    cites, bad = Cites(), 0
    listed = subprocess.run([ROOT / "tests/lint/sources.sh"], check=True, stdout=subprocess.PIPE,
                            text=True).stdout.splitlines()
    for name in listed:
        path = ROOT / name
        if name.startswith(FOREIGN) or not path.is_file():
            continue
        try:
            text = path.read_text()
        except UnicodeDecodeError:
            continue
        for at, fault in cites.faults(path, text):
            print(f"{name}:{text.count(chr(10), 0, at) + 1}: {fault}")
            bad += 1
    if not bad:
        print("cites: every page, section and entry that is cited is there")
    return min(bad, 1)


if __name__ == "__main__":
    sys.exit(main())
