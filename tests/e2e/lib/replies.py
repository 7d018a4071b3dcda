# SPDX-License-Identifier: Apache-2.0
"""Checks the daemon's results and events against docs/reference/openrpc.json.

The check is stricter than JSON Schema, because an undeclared field is an error. It supports only the keywords that
proto/rpc/schema.c writes, and so costs little enough for every reply of every test. If P2POS_MISMATCHES names a file,
mismatches are appended to it and fail no test.
"""
import functools
import json
import os
import pathlib
import re
from collections.abc import Iterator
from typing import Any

DOCUMENT_PATH = pathlib.Path(__file__).resolve().parents[3] / "docs/reference/openrpc.json"
JSON_TYPES = {"object": (dict,), "array": (list,), "string": (str,), "boolean": (bool,), "integer": (int,),
              "number": (int, float), "null": (type(None),)}
ENDS_IN_PEER_ID = re.compile(r"(^|:)(12D3KooW|Qm)[1-9A-HJ-NP-Za-km-z]{44}$")


class Mismatch(AssertionError):
    """A reply contradicts its declaration. Unlike Failed, this ends wait_until at once."""


@functools.cache
def load_document() -> dict:
    return json.loads(DOCUMENT_PATH.read_text())


@functools.cache
def load_results() -> dict:
    return {method["name"]: method["result"]["schema"] for method in load_document()["methods"]}


def is_name_of_text(key: str, parent: dict) -> bool:
    """The daemon adds a name beside any text that ends in a peer ID, even beside the body of a message."""
    text = parent.get(key.removesuffix("_name"))
    return key.endswith("_name") and isinstance(text, str) and bool(ENDS_IN_PEER_ID.search(text))


def find_in_object(schema: dict, value: dict, path: str) -> Iterator[str]:
    yield from (f"{path}.{key}: is missing" for key in schema.get("required", ()) if key not in value)
    for key, member in value.items():
        if "properties" not in schema:
            yield from find_mismatches(schema.get("additionalProperties", {}), member, f"{path}.{key}")
        elif key in schema["properties"]:
            yield from find_mismatches(schema["properties"][key], member, f"{path}.{key}")
        elif not is_name_of_text(key, value):
            yield f"{path}.{key}: is not declared"


def find_mismatches(schema: dict, value: Any, path: str) -> Iterator[str]:
    if "$ref" in schema:
        yield from find_mismatches(load_document()["components"]["schemas"][schema["$ref"].split("/")[-1]], value, path)
    elif "oneOf" in schema:
        other, null = schema["oneOf"]
        yield from find_mismatches(null if value is None else other, value, path)
    elif "type" not in schema:
        return
    elif type(value) not in JSON_TYPES[schema["type"]]:
        yield f"{path}: {json.dumps(value)[:80]} is not of type {schema['type']}"
    elif "enum" in schema and value not in schema["enum"]:
        yield f"{path}: {value!r} is not a declared value"
    elif "minimum" in schema and value < schema["minimum"]:
        yield f"{path}: {value} is below {schema['minimum']}"
    elif isinstance(value, dict):
        yield from find_in_object(schema, value, path)
    elif isinstance(value, list):
        for element in value:
            yield from find_mismatches(schema["items"], element, f"{path}[]")


def check(schema: dict, value: Any, path: str) -> None:
    mismatches = "".join(f"{line}\n" for line in sorted(set(find_mismatches(schema, value, path))))
    if not mismatches:
        return
    if not (collection := os.environ.get("P2POS_MISMATCHES")):
        raise Mismatch(f"{mismatches}Correct the handler, or proto/rpc/results_*.c and run make generated.")
    with open(collection, "a") as file:
        file.write(mismatches)


def check_result(method: str, result: Any) -> None:
    check(load_results()[method], result, method)


def check_event(event: dict) -> None:
    check(load_document()["components"]["x-events"][event["type"]], event, f"event {event['type']}")
