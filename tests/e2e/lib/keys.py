# SPDX-License-Identifier: Apache-2.0
"""Creates admin keys, and adds and removes trusted system keys."""
from lib.advice import Console
from p2pos import Node, wait_until
from signing import Admin

REKEY = "p2posctl admin rekey --system-key @next/system.key --admin-key @next/admin.key"


def create_admin(console: Console, name: str) -> Admin:
    console.type(f"p2posctl admin new --cluster demo --system-key @system.key --out {name} --ttl 90d")
    return Admin(console.dir / name)


def make_key(console: Console, with_admin: bool = True) -> str:
    console.type("rm -rf next && mkdir next && p2posctl key generate --out next/system.key")
    if with_admin:
        console.type("p2posctl admin new --cluster demo --system-key @next/system.key --out next")
    return console.type("p2posctl key show-id @next/system.key --field public_key").out.strip()


def count_trusting(node: Node) -> dict[str, int]:
    return {key["public_key"]: key["count"] for key in node.status()["trust"]["system_keys"]}


def add_key(nodes: list[Node], key: str) -> None:
    for n in nodes:
        n.ctl("admin", "trust", "add", key)
    wait_until("the key is announced", lambda: count_trusting(nodes[0])[key] == len(nodes))


def remove_key(nodes: list[Node], key: str) -> None:
    for n in nodes:
        wait_until(f"{n.name} removes it", lambda n=n: n.ctl("admin", "trust", "remove", key, check=False).code == 0)
