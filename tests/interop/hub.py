# SPDX-License-Identifier: Apache-2.0
"""Three p2posd nodes find each other through one go-libp2p member. Like the Go implementation, that member sends no
peer records, only the peers that it sees and their source addresses.
"""
import json
import time

from p2pos import Cluster, wait_until
from peer import QUIC, Peer, missing
from rows import Admin, chapter, check, row, skip

WHAT = "three p2posd find each other through one Go member"
GO = "go <-> p2posd"


@chapter
def hub() -> None:
    why = missing("go")
    if why:
        skip(GO, WHAT, why)
        return
    # Over TCP, it would see only ephemeral ports. The default port does not help, because all nodes share one host.
    with row(GO, WHAT) as note, Cluster(3) as c, Peer("go", stacks=[QUIC]) as go:
        note(f"whole after {form(c, go):.1f} s")


def form(c: Cluster, go: Peer) -> float:
    """Forms the cluster. Returns the seconds until the mesh is complete."""
    first = c[0]
    join = first.init("demo")["join"]
    for node in c.nodes[1:]:
        node.join(join)
    for node in c:
        node.configure(init_connections=[{"type": "multiaddr", "address": go.addr}])
        node.start()
    go.do("member", cluster_id="demo", system_pubkey=first.config["system_pubkey"], sync_ms=500, heartbeat_ms=1000,
          timeout_ms=30000)
    made = Admin(first, go).sign([*(n.peer_id for n in c), go.peer_id])
    go.do("publish", snapshot=made)
    first.ctl("member", "publish", "-", "--yes", "--force", stdin=json.dumps(made))
    since = time.monotonic()
    c.wait_mesh()
    took = time.monotonic() - since
    for node in c:
        wait_until(f"{node.name} sees the hub", lambda node=node: node.members().get(go.peer_id) == "online")
        check(node.state == "healthy", node.name)
    return took
