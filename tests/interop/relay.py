# SPDX-License-Identifier: Apache-2.0
"""Circuit relays and hole punching with go- and rust-libp2p: reservations, relayed connections in both directions,
and the upgrade to a direct connection. Needs root to create the NAT routers.
"""

from lib.abilities import explain_missing
from lib.nat import PORT, SYMMETRIC, World
from p2pos import Cluster, Node, wait_until
from peer import KINDS, QUIC, TCP_NOISE, Peer, missing
from rows import chapter, check, row, skip

WHAT = "relays and hole punching"
GO = "go <-> p2posd"
SERVERS = 2  # public p2posd nodes, in addition to the public go-libp2p peer


def transport_to(node: Node, peer: Node | Peer) -> str | None:
    """Returns the transport of the node's connection to the peer, or None."""
    return next((p["transport"] for p in node.json("peer", "list")["peers"] if p["peer_id"] == peer.peer_id), None)


def direct(peer: Peer, node: Node) -> bool:
    return any(c["peer_id"] == node.peer_id and not c["relayed"] for c in peer.do("connections")["connections"])


def connect_first(node: Node, address: str) -> None:
    """Dials a relayed address, and checks that the node had no connection to that peer."""
    result = node.json("peer", "connect", address)
    check(result["changed"] and result["peer"]["transport"] == "relay", result)


def wait_for_relays(c: Cluster, peer: Peer) -> None:
    """Waits until every node knows the peer as a member, and those behind NAT have a reservation at each server."""
    c.wait_mesh()
    servers = {n.peer_id for n in c.nodes[:SERVERS]}
    for node in c:
        wait_until(f"{node.name} knows the new member", lambda n=node: peer.peer_id in n.members())
    for node in c.nodes[SERVERS:]:
        wait_until(f"{node.name} has its reservations", lambda n=node: servers <= {p["peer_id"] for p in n.status()["relay"]["places"]})


@chapter
def relay() -> None:
    why = missing("go") or explain_missing("netns")
    if why:
        skip(GO, WHAT, why)
        return
    stacks = [QUIC, TCP_NOISE]
    with World(SERVERS + 1, [PORT, PORT, PORT, SYMMETRIC]) as w, Cluster() as c, \
            Peer("go", stacks=stacks, relays=True, protocols=False, listen_on="0.0.0.0", netns=w.private[0]) as go, \
            Peer("go", stacks=stacks, relays=True, protocols=False, netns=w.private[0]) as relayed, \
            Peer("go", stacks=stacks, relays=True, listen_on=w.hosts[SERVERS], netns=w.public[SERVERS]) as third:
        for host, name in zip(w.hosts[:SERVERS], w.public, strict=False):
            c.add(host=host, netns=name)
        for name in w.private[1:]:
            c.add(host="0.0.0.0", netns=name)
        c.form()
        c[0].ctl("member", "add", go.peer_id, relayed.peer_id, third.peer_id, "--admin-key", c.admin_key, "--yes")
        wait_for_relays(c, go)
        go_rows(w, c, go, relayed, third)
    if "rust" not in KINDS:
        return
    if missing("rust"):
        skip("rust <-> p2posd", WHAT, missing("rust"))
        return
    with World(SERVERS, [PORT, PORT, PORT, SYMMETRIC]) as w, Cluster() as c, \
            Peer("rust", stacks=stacks, protocols=False, listen_on="0.0.0.0", netns=w.private[0]) as rust:
        for host, name in zip(w.hosts, w.public, strict=True):
            c.add(host=host, netns=name)
        for name in w.private[1:]:
            c.add(host="0.0.0.0", netns=name)
        c.form()
        c[0].ctl("member", "add", rust.peer_id, "--admin-key", c.admin_key, "--yes")
        wait_for_relays(c, rust)
        rust_rows(c, rust)


def rust_rows(c: Cluster, rust: Peer) -> None:
    server, _, caller, called, inside = c
    with row("rust -> p2posd", "p2posd is dialled through a relay and punches a hole"):
        rust.do("dial", addr=server.addr)
        wait_until("rust knows how others see it", lambda: any(n["event"] == "identified" for n in rust.news))
        check(rust.do("dial", addr=f"{server.addr}/p2p-circuit/p2p/{called.peer_id}")["relayed"])
        wait_until("they are connected directly", lambda: direct(rust, called))
    with row("p2posd -> rust", "rust is dialled through its reservation at p2posd"):
        inside.ctl("peer", "connect", rust.do("reserve", addr=server.addr)["addr"])
        check(transport_to(inside, rust) == "relay", inside.json("peer", "list"))
        inside.ctl("peer", "disconnect", rust.peer_id)
        rust.wait("gone", peer=inside.peer_id)
    with row("rust -> p2posd", "rust dials p2posd through a p2posd relay"):
        got = rust.do("dial", addr=f"{server.addr}/p2p-circuit/p2p/{inside.peer_id}")
        check(got["relayed"] and got["peer_id"] == inside.peer_id, got)
        check(rust.do("ping", peer=inside.peer_id)["rtt_ms"])
    with row("p2posd -> rust", "rust is dialled through a relay and punches a hole"):
        caller.ctl("peer", "connect", f"{server.addr}/p2p-circuit/p2p/{rust.peer_id}")
        wait_until("they are connected directly", lambda: transport_to(caller, rust) not in (None, "relay"))
        wait_until("rust has the direct connection too", lambda: direct(rust, caller))


def go_rows(w: World, c: Cluster, go: Peer, relayed: Peer, third: Peer) -> None:
    server, other, caller, called, symmetric = c
    # This must run before a member has reached go through a relay. Otherwise p2posd would dial first.
    with row("go -> p2posd", "p2posd is dialled through a relay and punches a hole"):
        for relay_node in (server, other):
            go.do("dial", addr=relay_node.addr)
        wait_until("go knows how others see it",
                   lambda: "/libp2p/dcutr" in server.rpc("peer.get", peer=go.peer_id)["peer"]["protocols"])
        check(go.do("dial", addr=f"{other.addr}/p2p-circuit/p2p/{called.peer_id}")["relayed"])
        wait_until("they are connected directly", lambda: direct(go, called))
    with row(GO, "go gets a reservation with a voucher and default limits") as note:
        reservation = go.do("reserve", addr=server.addr)
        check(reservation["voucher"] and reservation["limit_s"] == 120 and reservation["limit_bytes"] == 131072, reservation)
        check(3000 < reservation["seconds"] <= 3600, reservation)
        note(f"{reservation['seconds']:.0f} s")
    # Members share an address at which they have reached a peer, and then dial it by themselves. If that dial overlaps
    # with `peer connect`, one circuit is closed as a duplicate, and go gives up a hole punch whose circuit closes.
    # Each of the next two rows therefore dials its own peer, at an address that no member knows yet.
    with row("p2posd -> go", "go is dialled through a relay and punches a hole"):
        connect_first(caller, reservation["addr"])
        wait_until("they are connected directly", lambda: transport_to(caller, go) not in (None, "relay"))
        wait_until("go has the direct connection too", lambda: direct(go, caller))
    with row("p2posd -> go", "a limited relayed connection works in both directions"):
        connect_first(symmetric, relayed.do("reserve", addr=server.addr)["addr"])
        check(symmetric.json("peer", "ping", relayed.peer_id, "--count", "2")["received"] == 2)
        check(relayed.do("ping", peer=symmetric.peer_id)["rtt_ms"])
        connections = relayed.do("connections")["connections"]
        check(any(x["peer_id"] == symmetric.peer_id and x["relayed"] and x["limited"] for x in connections), connections)
    with row("p2posd -> go -> p2posd", "p2posd is dialled through its reservation at go"):
        third.do("relay")
        third.do("dial", addr=server.addr)
        for n in (server, other):
            n.ctl("config", "set", "relay.serve", "off")
        for n in (server, other):  # a reservation lasts as long as its connection
            n.stop()
            n.start()
        there = f"/ip4/{w.hosts[SERVERS]}/tcp/4001/p2p/{third.peer_id}"
        symmetric.ctl("peer", "connect", there)
        wait_until("it has a place", lambda: third.peer_id in {p["peer_id"] for p in symmetric.status()["relay"]["places"]})
        called.ctl("peer", "connect", there)
        called.ctl("peer", "disconnect", symmetric.peer_id, check=False)
        # The member also dials go by itself. If that connection replaces the first one, it has to reserve again.
        circuit = f"{there}/p2p-circuit/p2p/{symmetric.peer_id}"
        wait_until("the dial succeeds", lambda: called.ctl("peer", "connect", circuit, check=False).code == 0)
        wait_until("they are connected through it", lambda: transport_to(called, symmetric) == "relay")
    with row("p2posd -> go -> p2posd", "they reconnect after go closes the circuit at its limit"):
        cut = called.ctl("peer", "perf", symmetric.peer_id, "--up", "1MiB", "--down", "0", check=False)
        check(cut.code != 0, cut.out)
        wait_until("they are connected again", lambda: transport_to(called, symmetric) == "relay")
        check(symmetric.peer_id in [m for m, state in called.members().items() if state == "online"])
        check(f"member_offline peer_id={symmetric.peer_id}" not in called.log().split("relay_place")[-1])
