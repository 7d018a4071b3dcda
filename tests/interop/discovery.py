# SPDX-License-Identifier: Apache-2.0
"""Peer discovery by mDNS and by the DHT, in both directions, and contacts behind NAT that use a go-libp2p relay."""
import os

from lib.abilities import explain_missing, has_ability
from lib.homes import start_home, transport
from lib.nat import PORT, SYMMETRIC, World
from p2pos import Cluster, Net, Node, run, strangers, wait_until
from peer import KINDS, QUIC, TCP_NOISE, TCP_TLS, Peer, missing
from rows import chapter, check, row, skip
from test_dns import Server


def is_linked(node: Node, peer_id: str) -> bool:
    return any(p["peer_id"] == peer_id for p in node.json("peer", "list")["peers"])


def segment(kind: str) -> None:
    """A peer becomes a member of a single-node cluster. Neither knows an address of the other."""
    with Net(2) as net, Cluster(1, hosts=["0.0.0.0"], netns=net.names[:1]) as c:
        node = c[0]
        node.init()
        node.configure(discover={"mdns": "on"})
        node.start()
        node.wait_state("healthy")
        # js-libp2p uses the routing table to choose the interface for multicast.
        run(["ip", "route", "add", "224.0.0.0/4", "dev", "eth0"], netns=net.names[1])
        with Peer(kind, netns=net.names[1], stacks=[TCP_NOISE], segment=True) as other:
            if kind != "js":
                other.do("segment")
            with row(f"{kind} <- p2posd", f"multicast DNS: {kind} hears of p2posd"):
                wait_until("it has heard the address", lambda: any(
                    f"/ip4/{net.hosts[0]}/tcp/4100" in a for n in other.news if n["event"] == "found" for a in n["addrs"]))
            with row(f"{kind} -> p2posd", f"multicast DNS: p2posd dials {kind} once it is a member"):
                check(not is_linked(node, other.peer_id))
                node.ctl("member", "add", other.peer_id, "--admin-key", f"@{node.admin_key}", "--yes", "--force")
                wait_until("they are connected", lambda: is_linked(node, other.peer_id))


def lookup() -> None:
    """Two single-node clusters on loopback. One node has an outdated address for its contact in the other."""
    with Cluster(1, cluster_id="here") as here, Cluster(1, cluster_id="there") as there, Peer("go", stacks=[TCP_NOISE]) as go:
        a, b = here[0], there[0]
        here.form()
        there.form()
        go.do("dht", prefix="/ipfs", dial=[b.addr])
        a.configure(discover={"dht": [go.addr]})
        a.ctl("node", "reload")
        with row("go <- p2posd", "DHT: a server of go's knows where a contact is"):
            b.ctl("contact", "add", a.peer_id, "--name", "alice")  # with an address, it would dial first
            a.ctl("contact", "add", f"/ip4/127.0.0.1/tcp/1/p2p/{b.peer_id}", "--name", "bob")
            told = a.json("msg", "send", "bob", "where are you?", "--wait", "delivered")
            check(told["messages"][0]["state"] == "delivered", told)
            check("dht_found" in a.log(), a.log())


def published_entry(stack: str) -> None:
    """As at bootstrap.libp2p.io, one name lists a name for each server, whose records have host names."""
    with Cluster() as c, Peer("go", key="rsa", stacks=[stack]) as go:
        go.do("dht", prefix="/ipfs")
        looping, unused = strangers(2)
        records = [("_dnsaddr.boot.test", f"dnsaddr=/dnsaddr/{name}.test/p2p/{peer}")
                   for name, peer in (("one", go.peer_id), ("boot", looping), ("unused", unused))]
        records.append(("_dnsaddr.one.test", "dnsaddr=" + go.addr.replace("/ip4/127.0.0.1", "/dns/one.test")))
        entries = [f"/dnsaddr/boot.test/p2p/{peer}" for peer in (looping, go.peer_id)]
        with Server(records, [("one.test", "127.0.0.1")]) as dns:
            a, b = (start_home(c, dns={"servers": [dns.address]}, discover={"dht": entries}, admin_peers=[go.peer_id])
                    for _ in range(2))
            with row("go <- p2posd", f"DHT: an RSA server behind nested /dnsaddr finds a contact, {stack}"):
                a.ctl("contact", "add", b.peer_id, "--name", "bob")
                b.ctl("contact", "add", a.peer_id, "--name", "alice")
                a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
                wait_until("the loop is reported", lambda: "reason=name_not_resolved" in a.log())
                check("unused.test" not in dns.asked(), dns.asked())
            with row("go <- p2posd", f"DHT: an RSA server is neither an admin nor a contact, {stack}"):
                offered = go.wait("identified", peer=a.peer_id)["protocols"]
                check(not any(p.startswith("/p2pos") for p in offered), offered)
                refused = a.ctl("contact", "add", go.addr, "--name", "server", check=False)
                check(refused.code != 0 and "only Ed25519" in refused.err, refused.err)
                check(go.peer_id not in a.ctl("--json", "contact", "list").out)


def homes() -> None:
    """Two nodes without a cluster are behind NAT. Each knows only the other's peer ID and go-libp2p servers.

    They use different relays, because contacts on the same relay find each other without the DHT.
    """
    for kinds in ([PORT, PORT], [SYMMETRIC, SYMMETRIC]):
        with World(2, kinds) as w, Cluster() as c, \
                Peer("go", stacks=[QUIC, TCP_NOISE], relays=True, protocols=False, listen_on=w.hosts[0], netns=w.public[0]) as go, \
                Peer("go", stacks=[QUIC, TCP_NOISE], relays=True, protocols=False, listen_on=w.hosts[1], netns=w.public[1]) as second:
            go.do("relay")
            second.do("relay")
            go.do("dht", prefix="/ipfs")
            servers = [f"/ip4/{host}/tcp/4001/p2p/{peer.peer_id}" for host, peer in zip(w.hosts, (go, second))]
            a, b = (start_home(c, netns=name, relay={"via": [relay]}, discover={"dht": servers[:1]}, file={"accept": "contacts"})
                    for name, relay in zip(w.private, servers))
            with row("go <- p2posd", f"contacts behind {kinds[0]} NATs meet by peer ID through go's DHT and relay"):
                a.ctl("contact", "add", b.peer_id, "--name", "bob")
                b.ctl("contact", "add", a.peer_id, "--name", "alice")
                a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
                check("dht_found" in a.log() + b.log(), a.log())
                wanted = ("relay",) if kinds[0] == SYMMETRIC else ("quic-v1", "tcp")
                wait_until("the path is settled", lambda a=a, wanted=wanted: transport(a, "bob") in wanted)
            with row("go <- p2posd", f"contacts behind {kinds[0]} NATs chat beyond the 128 KiB of go's relay"):
                for _ in range(8):
                    a.ctl("msg", "send", "bob", "x" * 20_000, "--wait", "delivered")
            if kinds[0] == SYMMETRIC and os.environ.get("P2POS_LONG"):
                send_files_through_limited_relay(a, b)
            elif kinds[0] == SYMMETRIC:
                skip("go <- p2posd", "files through go's relay")


def send_files_through_limited_relay(sender: Node, recipient: Node) -> None:
    """The recipient retries with a backoff, which can take minutes, so this runs only in the long tier."""
    small, large = sender.dir / "small", sender.dir / "large"
    small.write_bytes(os.urandom(100_000))
    large.write_bytes(os.urandom(1 << 20))
    with row("go <- p2posd", "a file below the 128 KiB of go's relay arrives"):
        sender.ctl("file", "send", small, "bob")
        check((recipient.dir / "inbox" / small.name).read_bytes() == small.read_bytes())
    with row("go <- p2posd", "a larger file fails, and the error names the relay"):
        sent = sender.ctl("file", "send", large, "bob", check=False, patience=600)
        check(sent.code == 1 and "the relay may limit the data per connection" in sent.out, sent.out, sent.err)
        check(not (recipient.dir / "inbox" / large.name).exists())


def members() -> None:
    """A go-libp2p member queries p2posd in the cluster's own DHT."""
    with Cluster(2) as c, Peer("go", stacks=[TCP_NOISE]) as go:
        c.form()
        c.wait_mesh()
        c[0].ctl("member", "add", go.peer_id, "--admin-key", c.admin_key, "--yes")
        with row("go -> p2posd", "DHT: p2posd tells go where another member is"):
            go.do("dht", prefix="/p2pos/demo", client=True, dial=[c[0].addr])
            addrs = go.do("find", peer=c[1].peer_id)["addrs"]
            check(any(f"/127.0.0.1/tcp/{c[1].port}" in a for a in addrs), addrs)


@chapter
def discovery() -> None:
    for kind in KINDS:
        why = missing(kind) or explain_missing("netns")
        if why:
            skip(f"{kind} <-> p2posd", "multicast DNS", why)
        else:
            segment(kind)
    why = missing("go")
    if why:
        skip("go <-> p2posd", "DHT", why)
        return
    lookup()
    for stack in TCP_NOISE, TCP_TLS, QUIC:
        published_entry(stack)
    if has_ability("netns"):
        homes()
    else:
        skip("go <- p2posd", "contacts behind NAT", explain_missing("netns"))
    members()
