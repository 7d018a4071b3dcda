# SPDX-License-Identifier: Apache-2.0
"""Reachability probes: go-libp2p asks p2posd with both versions of AutoNAT, and p2posd asks go-libp2p.

Needs root, because each runs in its own network with a public address.
"""
from typing import Any

from lib.abilities import explain_missing
from lib.reachability import HOSTS, TCP, UDP, internet, read_reachability
from p2pos import Cluster, Node, run, wait_until
from peer import QUIC, TCP_NOISE, Peer, missing
from rows import chapter, check, row, skip

WHAT = "reachability probes"
OTHER = "22.0.0.9"  # a second address of the go-libp2p host


@chapter
def reach() -> None:
    why = missing("go") or explain_missing("netns")
    if why:
        skip("go <-> p2posd", WHAT, why)
        return
    with internet() as net, Cluster(1, hosts=HOSTS[:1], netns=net.names) as c:
        run(["ip", "addr", "add", f"{OTHER}/32", "dev", "eth0"], netns=net.names[2])
        run(["ip", "route", "add", OTHER, "dev", "eth0", "src", HOSTS[0]], netns=net.names[0])
        with Peer("go", stacks=[QUIC, TCP_NOISE], protocols=False, listen_on="0.0.0.0", netns=net.names[2]) as go:
            c.form()
            go.do("dial", addr=c[0].addr)
            c.approve(go.peer_id)
            rows_of(c[0], go)


def rows_of(node: Node, go: Peer) -> None:
    for transport, there in (("TCP", "tcp/4001"), ("QUIC", "udp/4001/quic-v1")):
        with row("go -> p2posd", f"AutoNAT 2: go is reached over {transport}"):
            r = ask(go, f"/ip4/{HOSTS[2]}/{there}")
            check(r["state"] == "Public", r)
    with row("go -> p2posd", "AutoNAT 2: a closed port is unreachable"):
        r = ask(go, f"/ip4/{HOSTS[2]}/tcp/4999")
        check(r["state"] == "Private", r)
    with row("go -> p2posd", "AutoNAT 2: another IP address is probed after dial data"):
        r = ask(go, f"/ip4/{OTHER}/tcp/4001")
        check(r["state"] == "Public", r)
    with row("go -> p2posd", "AutoNAT 1"):
        go.do("dial_back", peer=node.peer_id)
    with row("p2posd -> go", "AutoNAT 2: go confirms that p2posd is reachable"):
        wait_until("both are public", lambda: read_reachability(node) == {UDP: "public", TCP: "public"})
        check(all(a["checked_by"] == go.peer_id for a in node.status()["reachability"]["addresses"]), node.status()["reachability"])


def ask(go: Peer, address: str) -> dict[str, Any]:
    """Probes an address. go-libp2p asks a server only once in two minutes, so its client is restarted first."""
    go.do("autonat")
    return go.do("reachable", addr=address)
