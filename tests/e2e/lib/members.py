# SPDX-License-Identifier: Apache-2.0
"""Invites, approves, names and demotes members."""
import json
from collections.abc import Iterable

from p2pos import Answer, Cluster, Node, wait_until

NAMES = ("fra1-a", "fra1-b", "ams1-a", "sgp1-a")


def apply_description(at: Node, file: dict, *options: str, check: bool = True) -> Answer:
    return at.ctl("cluster", "apply", "-", "--admin-key", at.cluster.admin_key, "--yes", *options,
                  stdin=json.dumps(file), check=check)


def grant_service(c: Cluster, service: str, *nodes: Node) -> None:
    """Makes non-voting members eligible as candidates."""
    file = c[0].ask("cluster.export")["description"]
    file["members"] = {m["peer_id"]: {"tags": m["tags"]} for m in file["members"].values()}
    file["services"][service] = {"non_voting": sorted(ids(nodes))}
    apply_description(c[0], file)
    wait_same_snapshot(c[0], *nodes)


def set_name_and_tags(node: Node, observer: Node, name: str, **tags: str) -> None:
    """The node chooses its name, and an admin grants the tags through `observer`."""
    node.configure(node={"name": name})
    node.ctl("node", "reload")
    file = observer.ask("cluster.export")["description"]
    file["members"] = {m["peer_id"]: {"tags": m["tags"]} for m in file["members"].values()}
    if file["members"].get(node.peer_id, {"tags": {}})["tags"] != tags:
        file["members"][node.peer_id]["tags"] = tags
        observer.wait_state("healthy")
        apply_description(observer, file, "--overwrite")
    wait_until(f"{observer.name} knows {name}", lambda: any(
        (m["peer_id"], (m["name"] or "").rstrip("?"), m["tags"]) == (node.peer_id, name, tags)
        for m in observer.ask("member.list")["members"]))


def invite(member: Node, *options: str) -> tuple[str, str]:
    made = member.json("invite", *options)
    return made["join"], made["invite"]["id"]


def start_joining(c: Cluster, join: str, count: int = 1) -> list[Node]:
    """Starts new servers together."""
    nodes = [c.add() for _ in range(count)]
    for n in nodes:
        n.join(join)
    return [n.start(wait=False) for n in nodes]


def ids(nodes: Iterable[Node]) -> set[str]:
    return {n.peer_id for n in nodes}


def read_pending(member: Node, part: str, field: str = "invitation") -> dict[str, str | None]:
    return {p["peer_id"]: p.get(field) for p in member.ask("member.pending")[part]}


def wait_pending(members: Iterable[Node], nodes: list[Node], invitation: str) -> None:
    for m in members:
        wait_until(f"{m.name} lists them", lambda m=m: ids(nodes) == {
            peer for peer, used in read_pending(m, "pending").items() if used == invitation})


def list_join_requests(member: Node) -> dict[str, str | None]:
    return {p["peer_id"]: p["name"] for p in member.json("member", "pending")["pending"]}


def ask_to_join(c: Cluster, name: str, **where: str) -> Node:
    node = c.add(**where)
    node.join(c.join_string)
    node.configure(node={"name": name})
    node.start()
    wait_until(f"the request of {name} is listed", lambda: list_join_requests(c[0]).get(node.peer_id) == name)
    return node


def approve(c: Cluster, *words: str) -> Answer:
    return c[0].ctl("member", "approve", *words, "--admin-key", c.admin_key, "--yes", check=False)


def change_members(c: Cluster, at: Node, *words: object, check: bool = True) -> Answer:
    return at.ctl("member", *words, "--admin-key", c.admin_key, "--yes", check=check)


def demote(c: Cluster, *nodes: Node) -> None:
    """The members announce their support shortly after they have joined."""
    wait_until("they are demoted", lambda: change_members(c, c[0], "role", "non-voting", *(n.peer_id for n in nodes)))
    c.wait_voters()


def wait_same_snapshot(*nodes: Node) -> None:
    wait_until("they have one snapshot", lambda: len({n.ask("member.export")["hash"] for n in nodes}) == 1)


def form_named(c: Cluster, size: int) -> None:
    """Forms a cluster of named nodes."""
    for _ in range(size):
        c.add()
    c.form()
    for node, name in zip(c, NAMES):
        node.ctl("config", "set", "node.name", name)
    wait_until("all names are known", lambda: {m["name"] for m in c[0].status()["members"]} == set(NAMES[:size]))
