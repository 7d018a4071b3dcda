# SPDX-License-Identifier: Apache-2.0
"""Nodes that belong to no cluster, as people run them at home."""
from p2pos import Cluster, Node, ctl


def start_home(owner: Cluster, netns: str | None = None, host: str | None = None, **config: object) -> Node:
    """Starts a node without a cluster. `owner` only cleans up after it."""
    node = owner.add(host=host or ("0.0.0.0" if netns else "127.0.0.1"), netns=netns)
    node.peer_id = ctl("--json", "init", "--no-cluster", "--data-dir", node.dir, "--listen", node.listen).json["node"]["peer_id"]
    node.configure(**config)
    node.start()
    return node


def transport(node: Node, contact: str) -> str | None:
    """The transport of the connection to a contact, or None without a connection."""
    name: str | None = node.json("contact", "show", contact)["contact"]["transport"]
    return name
