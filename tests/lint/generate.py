#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the files that are derived from the tables in the source. With --check, fails if one is stale."""
import argparse
import json
import pathlib
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from typing import Any

import problem_table

ROOT = pathlib.Path(__file__).resolve().parents[2]
GENERATED_PART = re.compile(r"(<!-- `make generated` [^\n]*-->\n).*(<!-- End of the generated part\. -->\n)", re.S)
COLUMNS = 120

Json = dict[str, Any]


def resolve_name(reference: Json) -> str:
    return reference["$ref"].rsplit("/", 1)[1]


def wrap(text: str, indent: str = "") -> list[str]:
    """Wraps a paragraph, but not within a link."""
    bound = re.sub(r"\[[^]]*]\(", lambda link: link[0].replace(" ", "\0"), text)
    lines = textwrap.wrap(bound, COLUMNS - len(indent.expandtabs(4)), break_long_words=False, break_on_hyphens=False)
    return [indent + line.replace("\0", " ") for line in lines]


# ---- Markdown

def format_table(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join(f"| {' | '.join(cells)} |".replace("|  |", "| |") for cells in lines)


def format_type(schema: Json) -> str:
    if "$ref" in schema:
        name = resolve_name(schema)
        return f"[{name}](#{name.lower()})"
    if "oneOf" in schema:
        return " or ".join(format_type(choice) for choice in schema["oneOf"])
    for key, container in (("items", "array"), ("additionalProperties", "map")):
        if key in schema:
            element = format_type(schema[key])
            return f"{container} of ({element})" if "oneOf" in schema[key] else f"{container} of {element}"
    if "minimum" in schema:
        return "uint"
    names = {"string": "text", "boolean": "bool", "integer": "int", "number": "real"}
    return names.get(schema.get("type", ""), schema.get("type", "any"))


def format_fields(schema: Json, heading: str, omitted: Json) -> str:
    rows = []
    for name, field in schema["properties"].items():
        if "x-name-of" in field or name in omitted:
            continue
        presence = ", optional" if name not in schema["required"] else ", added" if "x-added" in field else ""
        rows.append([f"`{name}`", format_type(field) + presence, field.get("description", "")])
    return format_table([heading, "Type", "Meaning"], rows)


def describe_method(method: Json) -> Iterator[str]:
    yield f"### {method['name']}"
    yield f"{method['summary']}. Role: `{method['x-role']}`."
    yield method.get("description", "")
    if method["params"]:
        yield format_table(["Parameter", "Type", "Meaning"], [
            [f"`{p['name']}`", p["x-type"] + ("" if p["required"] else ", optional"), p["description"]]
            for p in method["params"]])
    result = method["result"]["schema"]
    yield f"Result: {format_type(result)}." if "$ref" in result else format_fields(result, "Result field", {})
    if method["errors"]:
        yield "Errors: " + ", ".join(f"`{resolve_name(error)}`" for error in method["errors"]) + "."


def describe_api(document: Json) -> Iterator[str]:
    types = document["components"]["schemas"]
    yield "## Methods"
    yield ("Besides its own [errors](json-rpc.md#errors), every method can fail with the standard ones of JSON-RPC and "
           "with `not_ready`, `shutting_down`, `busy` and `permission_denied`.")
    for method in document["methods"]:
        yield from describe_method(method)
    yield "## Events"
    for name, event in document["components"]["x-events"].items():
        yield f"### Event {name}"
        yield event.get("description", "")
        yield format_fields(event, "Field", types["EventHeader"]["properties"])
    yield "## Types"
    for name, schema in sorted(types.items()):
        yield f"### {name}"
        if "enum" in schema:
            yield "One of " + ", ".join(f"`{value}`" for value in schema["enum"]) + "."
        yield schema.get("description", "")
        if "properties" in schema:
            yield format_fields(schema, "Field", {})


def format_reference(document: Json) -> str:
    blocks = [block if block.startswith("|") else "\n".join(wrap(block)) for block in describe_api(document) if block]
    anchors = [re.sub(r"[^\w -]", "", block).strip().lower() for block in blocks if block.startswith("### ")]
    if repeated := {anchor for anchor in anchors if anchors.count(anchor) > 1}:
        sys.exit(f"rename a type, because its link would lead to a method: {', '.join(sorted(repeated))}")
    return "\n\n".join(blocks).replace("](rpc-methods.md#", "](#")


def format_metrics(metrics: list[Json]) -> str:
    rows = []
    for metric in metrics:
        name = metric["name"] + ("_total" if metric["kind"] == "COUNTER" else "")
        labels = "{" + ",".join(metric["labels"]) + "}" if metric["labels"] else ""
        rows.append([f"`{name}{labels}`", metric["kind"].lower(), metric["help"]])
    return format_table(["Metric", "Type", "Meaning"], sorted(rows))


def format_prerequisites(prerequisites: list[Json]) -> str:
    effects = ["Warning", "No move", "Last resort"]
    names = re.compile(r"\w+[_.][\w.]+|--\w+|^(?:fsync|port|ssl)\b")
    return format_table(["Problem", "Effect"], [
        [names.sub(r"`\g<0>`", p["problem"]), effects[p["effect"]] + ("; tolerated" if p["intended"] else "")]
        for p in prerequisites])


def format_problems(problems: list[Json]) -> str:
    sections = {"critical": "Critical problems", "warning": "Warnings", "note": "Notes", "external": "Detected only by Prometheus"}
    return "\n\n".join(f"## {title}\n\n" + format_table(
        ["Code", "Meaning", "Remedy", "Prometheus", "Notification"],
        [problem_table.format_row(p) for p in problems if p["level"] == level]) for level, title in sections.items())


def replace_generated_part(path: pathlib.Path, text: str) -> str:
    page, count = GENERATED_PART.subn(lambda marks: f"{marks[1]}\n{text}\n\n{marks[2]}", path.read_text())
    if count != 1:
        sys.exit(f"{path}: the comments around the generated part are missing")
    return page


# ---- TypeScript

def format_comment(schema: Json, indent: str) -> str:
    text = re.sub(r"\[([^]]*)]\([^)]*\)", r"\1", schema.get("description", ""))
    if not text:
        return ""
    if len(wrap(f"/** {text} */", indent)) == 1:
        return f"{indent}/** {text} */\n"
    return "\n".join([f"{indent}/**", *wrap(text, f"{indent} * "), f"{indent} */\n"])


def format_member(name: str, schema: Json, is_optional: bool, indent: str) -> str:
    key = name if name.isidentifier() else f"'{name}'"
    mark = "?" if is_optional else ""
    return f"{format_comment(schema, indent)}{indent}{key}{mark}: {format_typescript(schema, indent)};\n"


def format_typescript(schema: Json, indent: str = "") -> str:
    if "$ref" in schema:
        return resolve_name(schema)
    if "oneOf" in schema:
        return " | ".join(format_typescript(choice) for choice in schema["oneOf"])
    if "enum" in schema:
        return " | ".join(f"'{value}'" for value in schema["enum"])
    if "items" in schema:
        element = format_typescript(schema["items"])
        return f"({element})[]" if " " in element else f"{element}[]"
    if "properties" in schema:
        return "{\n" + "".join(
            format_member(name, field, name not in schema["required"] or "x-added" in field, indent + "\t")
            for name, field in schema["properties"].items()) + indent + "}"
    if schema.get("type") == "object":
        return f"Record<string, {format_typescript(schema.get('additionalProperties', {}))}>"
    return schema.get("type", "unknown").replace("integer", "number")


def format_declarations(document: Json) -> str:
    results = {method["name"]: method["result"]["schema"] for method in document["methods"]}
    maps = {name: {"properties": members, "required": list(members), "description": about} for name, members, about in (
        ("Results", results, "The result of each method."),
        ("Events", document["components"]["x-events"], "The parameters of each type of event."))}
    blocks = ["// SPDX-License-Identifier: Apache-2.0\n"
              "// `make generated` writes this file from proto/rpc/results_*.c. Do not edit it.\n"]
    for name, schema in (document["components"]["schemas"] | maps).items():
        body = format_typescript(schema)
        declaration = f"interface {name} {body}" if "properties" in schema else f"type {name} = {body};"
        blocks.append(f"{format_comment(schema, '')}export {declaration}\n")
    return "\n".join(blocks)


# ---- JSON

def is_field(value: Json) -> bool:
    has_type = any(isinstance(value.get(key), str | list) for key in ("type", "x-type", "$ref", "oneOf"))
    return has_type and "properties" not in value


def format_json(value: Any, indent: str = "") -> str:
    """Puts each field and parameter on one line, which keeps the file short and its changes readable."""
    line = json.dumps(value, ensure_ascii=False)
    inner = indent + "\t"
    if isinstance(value, dict) and len(line) > COLUMNS and not is_field(value):
        members = [f"{inner}{json.dumps(key)}: {format_json(member, inner)}" for key, member in value.items()]
        return "{\n" + ",\n".join(members) + f"\n{indent}}}"
    if isinstance(value, list) and len(line) > COLUMNS and isinstance(value[0], dict):
        return "[\n" + ",\n".join(inner + format_json(element, inner) for element in value) + f"\n{indent}]"
    return line


def check_references(document: Json) -> None:
    used = set(re.findall(r'"#/components/schemas/([^"]*)"', json.dumps(document)))
    if unknown := used - document["components"]["schemas"].keys():
        sys.exit(f"proto/rpc/results_*.c: unknown type {', '.join(sorted(unknown))}; results.h lists the types")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing")
    parser.add_argument("tables", help="the program built from tables.c")
    args = parser.parse_args()
    tables = json.loads(subprocess.run([args.tables], check=True, stdout=subprocess.PIPE).stdout)
    document = tables["openrpc"]
    check_references(document)
    methods, metrics = ROOT / "docs/reference/rpc-methods.md", ROOT / "docs/reference/metrics-and-logs.md"
    prerequisites = ROOT / "docs/reference/postgresql-checks.md"
    problems = ROOT / "docs/reference/problems.md"
    if errors := list(problem_table.find_errors(tables["problems"])):
        sys.exit("\n".join(f"proto/diagnose/problem_list.h: {error}" for error in errors))
    files = {
        problems: replace_generated_part(problems, format_problems(tables["problems"])),
        problem_table.RULES: problem_table.update_rules(tables["problems"]),
        methods: replace_generated_part(methods, format_reference(document)),
        metrics: replace_generated_part(metrics, format_metrics(tables["metrics"])),
        prerequisites: replace_generated_part(prerequisites, format_prerequisites(tables["prerequisites"])),
        ROOT / "docs/reference/openrpc.json": format_json(document) + "\n",
        ROOT / "web/src/rpc/rpc-types.ts": format_declarations(document),
    }
    stale = [path for path, text in files.items() if not path.exists() or path.read_text() != text]
    for path in stale:
        if args.check:
            print(f"{path.relative_to(ROOT)} is stale: run make generated")
        else:
            path.write_text(files[path])
    if args.check and not stale:
        print("generated: the references and the web UI's types are current")
    return 1 if args.check and stale else 0


if __name__ == "__main__":
    sys.exit(main())
