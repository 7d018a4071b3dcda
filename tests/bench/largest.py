# SPDX-License-Identifier: Apache-2.0
"""Sends each parameter of each method at the largest size that a request allows, to a node with 16,384 members.

    largest.py [CASE...]          prints the CPU time that the event loop spends on each request
    largest.py --count [CASE...]  counts the instructions of the handler with Valgrind; exits with 1 above the limit

A CASE is a method, or a full name such as "member.plan add: selectors". The default is all of them.
The cases come from the method table of the daemon. The limit is that of reads.py, plus an amount for each byte of the
request. Parsing is a step of its own, and is the same for all methods.
"""
import argparse
import json
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

import reads
from p2pos import Cluster, Node, strangers

STRING_BYTES = 1400 * 1024
VALUES = 16384
INSTRUCTIONS_PER_BYTE = 100
# Other integers are times or identifiers, and cost nothing.
COUNTS = {"limit", "lines", "preview", "max_routine"}
# This asks a name server.
LEFT_OUT = {"bootstrap.resolve"}
# --count leaves these out; see the known problems in the manual.
SLOW = re.compile(r"(member\.plan|node\.check|msg\.\w+|group\.\w+|file\.send) \w+: members|msg\.take from: words")

Case = tuple[str, reads.Call]


def list_values(param: dict[str, Any], members: list[str]) -> dict[str, Any]:
    """The largest values of a parameter, by their shape."""
    if param["type"] == "texts":
        return {"one string": ["x" * STRING_BYTES], "words": [f"{i:032x}" for i in range(VALUES)], "members": members,
                "selectors": ["@voting"] * VALUES, "tags": [f"tag={i}" for i in range(VALUES)]}
    if param["type"] == "object":
        return {"keys": {f"{i:032x}": i for i in range(VALUES)}, "one string": {"x": "x" * STRING_BYTES}}
    if param["type"] in {"uint", "int"}:
        return {"maximum": 2**53} if param["name"] in COUNTS else {}
    if param["name"] == "text":
        return {"string": "x" * STRING_BYTES, "JSON": json.dumps({f"k{i}": 0 for i in range(VALUES)})}
    return {} if param["type"] == "bool" else {"string": "x" * STRING_BYTES}


def choose_small_value(param: dict[str, Any], member: str) -> Any:  # noqa: ANN401
    """Lets the handler get as far as the large parameter."""
    by_name = {"operation": "publish", "state": "standby", "level": "info", "key": "log.level"}
    by_type = {"texts": [member], "peer": member, "object": {}, "uint": 1, "int": 1, "bool": False}
    return by_name.get(param["name"], by_type.get(param["type"], "v0"))


def list_cases(node: Node, wanted: list[str], members: list[str]) -> Iterator[Case]:
    methods = {name.split()[0] for name in wanted} or {m["name"] for m in node.ask("rpc.list")["methods"]}
    for method in sorted(methods - LEFT_OUT):
        params = json.loads(reads.run_call(node, ("rpc.describe", {"method": method})))["result"]["params"]
        required = {p["name"]: choose_small_value(p, members[0]) for p in params if p["must"]}
        for param in params:
            for shape, value in list_values(param, members).items():
                call = (method, {**required, param["name"]: value})
                if shape == "maximum":  # a refusal names the largest valid value
                    error = json.loads(reads.run_call(node, call)).get("error", {})
                    call[1][param["name"]] = error.get("data", {}).get("max", value)
                name = f"{method} {param['name']}: {shape}"
                if not wanted or method in wanted or name in wanted:
                    yield name, call


def read_loop_ms(node: Node) -> float:
    return int(pathlib.Path(f"/proc/{node.proc.pid}/schedstat").read_text().split()[0]) / 1e6


def time_cases(node: Node, cases: Iterator[Case]) -> None:
    for name, call in cases:
        before = read_loop_ms(node)
        reply = reads.run_call(node, call)
        reads.print_figure(f"{name:<48}", f"{read_loop_ms(node) - before:9.1f} ms", reply)


def count_cases(node: Node, cases: Iterator[Case], dumps: pathlib.Path) -> list[str]:
    """Returns the cases that exceed the limit."""
    too_long = []
    reads.restart_under_valgrind(node, dumps)
    reads.set_counting(node, "on")
    for name, call in cases:
        if SLOW.fullmatch(name):
            continue
        steps, reply = reads.count_call(node, call, dumps)
        longest = max(count for _, count in steps)
        reads.print_figure(f"{name:<48}", f"{longest / 1e6:9.1f} million", reply)
        if longest > reads.INSTRUCTIONS_MAX + INSTRUCTIONS_PER_BYTE * len(json.dumps(call[1])):
            too_long.append(name)
    return too_long


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", action="store_true")
    parser.add_argument("cases", nargs="*")
    args = parser.parse_args()
    with Cluster(1) as cluster:
        node, members = cluster.form()[0], strangers(reads.MEMBERS - 1)
        reads.set_members(cluster, members)
        cases = list_cases(node, args.cases, members)
        too_long = []
        if args.count:
            too_long = count_cases(node, cases, cluster.dir / "dumps")
        else:
            time_cases(node, cases)
        node.kill()
    if too_long:
        print(f"FAILED: these cost more than their size justifies: {', '.join(too_long)}")
    return int(bool(too_long))


if __name__ == "__main__":
    sys.exit(main())
