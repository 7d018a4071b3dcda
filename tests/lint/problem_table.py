# SPDX-License-Identifier: Apache-2.0
"""For generate.py: compares the table of problems with the alerts, findings and rules, and formats its rows."""
import pathlib
import re
from collections.abc import Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
RULES = ROOT / "packaging/grafana/alerts.yml"
GENERAL_RULE = "P2posProblem"
GENERAL_WAIT_MIN = 5  # its `for`
# The ways in which the source names an alert or a finding.
RAISED = re.compile(r'(?:_alert|alerts_note)\([^";{(]*(?:\([^";{()]*\)[^";{(]*)*"([a-z_]+)"'
                    r'|"(?:type|alert)",\s*"(\w+)",\s*"(?:text|subject)"'
                    r'|\(struct lease_warning\)\{\s*\.type = "(\w+)"'
                    r'|\[CAUSE_\w+] = \{\s*\.word = "(\w+)"')

Problem = dict[str, Any]


def needs_operator(p: Problem) -> bool:
    return p["level"] in ("critical", "warning")


def list_rules(p: Problem) -> list[str]:
    return p["rules"].split() or ([GENERAL_RULE] if needs_operator(p) and not p["intended"] else [])


def find_errors(problems: list[Problem]) -> Iterator[str]:
    source = "".join(path.read_text() for folder in ("proto", "daemon") for path in (ROOT / folder).rglob("*.c"))
    raised = {"".join(groups) for groups in RAISED.findall(source)}
    raised |= set(re.findall(r'\badd\(\s*list,\s*"(\w+)"', (ROOT / "daemon/control/alerts.c").read_text()))
    detected = raised | {name.lower() for name in re.findall(r"[ ({\t]PROBLEM_(\w+)", source)}
    events = re.findall(r'\[INCIDENT_\w+] = \{"(\w+)"', source)
    names = [name for p in problems for name in (p["code"], p["alias"]) if name]
    shipped = set(re.findall(r"- alert: (\w+)", RULES.read_text()))
    listed = {rule for p in problems for rule in list_rules(p)}

    yield from (f"the alert or finding {name} has no row" for name in raised - set(names))
    yield from (f"{name} has two rows" for name in set(names) if names.count(name) > 1)
    yield from (f"the Prometheus rule {rule} has no row" for rule in shipped - listed)
    yield from (f"the Prometheus rule {rule} is not shipped" for rule in listed - shipped)
    for p in problems:
        if p["level"] != "external" and p["code"] not in detected:
            yield f"nothing detects {p['code']}"
        if p["event"] and p["event"] not in events:
            yield f"{p['code']} names an unknown notification"
        yield from (f"{p['code']} causes {code}, which has no row" for code in set(p["causes"].split()) - {"*", *names})
        if needs_operator(p) and not p["remedy"]:
            yield f"{p['code']} has no remedy"


def update_rules(problems: list[Problem]) -> str:
    """Writes the first list of codes in each rule. The general one lists its exceptions, and so covers later releases."""
    def list_codes(rule: str) -> str:
        if rule == GENERAL_RULE:
            return "|".join(p["code"] for p in problems if list_rules(p) and rule not in list_rules(p) and p["level"] != "external")
        return "|".join(p["code"] for p in problems if rule in list_rules(p))

    def update(match: re.Match[str]) -> str:
        expr = re.sub(r'(code[=!]~")[^"]*', rf"\g<1>{list_codes(match[2])}", match[3], count=1)
        return match[1] + (delay_slow_problems(expr, problems) if match[2] == GENERAL_RULE else expr)

    return re.sub(r"(alert: (\w+)\n +expr: )(.*)", update, RULES.read_text())


def delay_slow_problems(expr: str, problems: list[Problem]) -> str:
    expr = expr.partition(" unless (p2pos:problems{code=~")[0]
    slow = [p for p in problems if GENERAL_RULE in list_rules(p) and p["wait_min"] > GENERAL_WAIT_MIN]
    for minutes in sorted({p["wait_min"] for p in slow}):
        codes = "|".join(p["code"] for p in slow if p["wait_min"] == minutes)
        expr += f' unless (p2pos:problems{{code=~"{codes}"}} unless p2pos:problems offset {minutes - GENERAL_WAIT_MIN}m)'
    return expr


def format_sentence(text: str) -> str:
    text = re.sub(r"p2posctl .*|systemctl .*|--[\w-]+|\w+[_.][\w.]+|\w+=", r"`\g<0>`", text.replace("%s", "NAME"))
    return text if text.startswith("p2pos") else text[:1].upper() + text[1:]


def format_row(p: Problem) -> list[str]:
    notification = f"`{p['event']}`" if p["event"] else ""
    if p["wait_min"]:
        notification = f"`problem` after {p['wait_min']} min" + (", per server" if p["local"] else "")
    return [f"`{p['code']}`" + (f" (`{p['alias']}`)" if p["alias"] else ""), format_sentence(p["summary"]),
            format_sentence(p["remedy"] or ""),
            ", ".join(f"[{rule}](../guides/runbook.md#{rule.lower()})" for rule in list_rules(p)), notification]
