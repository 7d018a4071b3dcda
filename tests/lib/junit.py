# SPDX-License-Identifier: Apache-2.0
"""Reads and writes test results as JUnit XML. P2POS_RESULTS names the directory; without it, nothing is written."""
import itertools
import os
import pathlib
import re
import typing
import xml.etree.ElementTree as ET

# XML 1.0 cannot represent these characters, and tests print them on purpose.
NOT_XML = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
DETAIL_MAX = 16_000  # characters; the end of a longer text is kept
ELEMENTS = {"failed": "failure", "skipped": "skipped"}


class Case(typing.NamedTuple):
    name: str
    outcome: str  # "passed", "failed" or "skipped"
    seconds: float = 0.0
    detail: str = ""  # the output of a failure, or the reason for a skip


def count(cases: list[Case], outcome: str) -> int:
    return sum(case.outcome == outcome for case in cases)


def format_totals(cases: list[Case]) -> str:
    return ", ".join(f"{count(cases, outcome)} {outcome}" for outcome in ("passed", "failed", "skipped"))


def encode(suite: str, cases: list[Case]) -> bytes:
    root = ET.Element("testsuite", name=suite, tests=str(len(cases)), failures=str(count(cases, "failed")), errors="0",
                      skipped=str(count(cases, "skipped")), time=f"{sum(case.seconds for case in cases):.3f}")
    for case in cases:
        element = ET.SubElement(root, "testcase", classname=suite, name=NOT_XML.sub("?", case.name),
                                time=f"{case.seconds:.3f}")
        if case.outcome != "passed":
            detail = NOT_XML.sub("?", case.detail[-DETAIL_MAX:]).strip()
            ET.SubElement(element, ELEMENTS[case.outcome], message=detail.rpartition("\n")[2]).text = detail
    ET.indent(root)
    return ET.tostring(root, encoding="utf-8", xml_declaration=True)


def write(suite: str, cases: list[Case]) -> None:
    """Writes one file. A suite that runs again gets another file, so a pass never replaces a failure."""
    if not os.environ.get("P2POS_RESULTS"):
        return
    directory = pathlib.Path(os.environ["P2POS_RESULTS"])
    directory.mkdir(parents=True, exist_ok=True)
    stem = re.sub(r"[^\w.-]+", ".", suite).strip(".")
    for number in itertools.count(1):
        try:
            with open(directory / f"{stem}.{number}.xml", "xb") as file:
                file.write(encode(suite, cases))
            return
        except FileExistsError:
            continue


def decode_case(element: ET.Element) -> Case:
    name, seconds = f"{element.attrib['classname']}.{element.attrib['name']}", float(element.attrib["time"])
    for outcome, tag in ELEMENTS.items():
        if (child := element.find(tag)) is not None:
            return Case(name, outcome, seconds, child.text or "")
    return Case(name, "passed", seconds)


def read(directory: pathlib.Path) -> list[Case]:
    """Returns the cases of all files below the directory. Each name starts with that of its suite."""
    return [decode_case(element) for path in sorted(directory.rglob("*.xml"))
            for element in ET.parse(path).iter("testcase")]
