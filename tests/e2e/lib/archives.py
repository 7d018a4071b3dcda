# SPDX-License-Identifier: Apache-2.0
"""Generates, restores and compares the archives of nodes."""
import json
import pathlib
import tarfile
from typing import Any

from p2pos import Answer, ctl


def describe_tree(top: pathlib.Path) -> dict[str, tuple[Any, ...]]:
    return {str(p.relative_to(top)): (p.stat().st_mode, p.stat().st_uid, p.stat().st_gid, p.is_file() and p.read_bytes())
            for p in top.rglob("*")}


def generate(out: object, hosts: str, *more: str, cluster: str = "demo", check: bool = True) -> Answer:
    return ctl("--json", "init", "--cluster", cluster, "--hosts", "-", "--out", out, *more, stdin=hosts, check=check)


def restore(archive: str, directory: pathlib.Path, check: bool = True) -> Answer:
    return ctl("--json", "node", "restore", archive, "--data-dir", directory, check=check)


def read_config(server: dict[str, str]) -> Any:
    with tarfile.open(server["archive"]) as tar:
        return json.load(tar.extractfile("etc/config.json"))
