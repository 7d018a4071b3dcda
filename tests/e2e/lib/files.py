# SPDX-License-Identifier: Apache-2.0
"""Helpers for tests of file transfers."""
import hashlib
import itertools
import typing

from p2pos import Line, Node, wait_until

PIECE = 256 * 1024


def read_inbox(node: Node) -> dict[str, bytes]:
    """Returns the contents of the received files by name."""
    there = node.dir / "inbox"
    return {p.name: p.read_bytes() for p in there.iterdir() if p.name[0] != "."} if there.exists() else {}


def compute_root_hash(data: bytes) -> str:
    """Computes the root hash of a file as docs/internals/files.proto specifies."""
    pieces = b"".join(hashlib.blake2b(data[i:i + PIECE], digest_size=32).digest() for i in range(0, len(data), PIECE))
    return hashlib.blake2b(len(data).to_bytes(8, "little") + pieces, digest_size=32).hexdigest()


def wait_identified(nodes: typing.Iterable[Node]) -> None:
    """Waits until the nodes have identified each other. Without a connection, `file send` and `file accept` report the
    other node as offline and do not wait for the transfer.
    """
    for node, peer in itertools.permutations(nodes, 2):
        with Line(node) as line:
            wait_until(f"{node.name} has identified {peer.name}", lambda line=line, peer=peer: line.ask(
                "peer.get", peer=peer.peer_id).get("result", {}).get("peer", {}).get("protocols"))
