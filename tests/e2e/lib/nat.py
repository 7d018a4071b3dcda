# SPDX-License-Identifier: Apache-2.0
"""Hosts behind NAT routers of the common types.

One network with public addresses simulates the internet. It exists only in network namespaces and has no route out.
Needs root.
"""
import itertools
import os
import time
import unittest

from p2pos import Cluster, Failed, Node, run, wait_until

# The NAT types: how external ports are assigned, and which inbound packets are accepted.
CONE = "cone"              # one external port; accepts any sender
ADDRESS = "address"        # one external port; accepts addresses that the host has sent to
PORT = "port"              # one external port; accepts the address and port that the host has sent to
SYMMETRIC = "symmetric"    # a new external port for each destination; accepts only that destination
DOUBLE = "double"          # two PORT routers in series
NO_UDP = "no-udp"          # like PORT, and drops all UDP
KINDS = (CONE, ADDRESS, PORT, SYMMETRIC, DOUBLE, NO_UDP)
ONE_TO_ONE = "one-to-one"  # forwards every port, as in a cloud

INSIDE = "192.168.7"

# The set records the mappings that the host has opened. Linux keeps the source port if it is free.
RULES = """
flush ruleset
table ip nat {{
  set open {{ type {open_type}; flags dynamic,timeout; timeout 2m; }}
  chain out {{ type nat hook postrouting priority srcnat; oifname "wan" masquerade{random}; }}
  chain in {{ type nat hook prerouting priority dstnat; {let_in} }}
  chain through {{ type filter hook forward priority filter; {block} {note} }}
  chain self {{ type filter hook input priority filter; iifname "wan" ct state new drop; }}
}}
"""
RELAYS = 2
Pair = tuple[int, int]


def rules(kind: str) -> str:
    key = {CONE: "meta l4proto . th {}port", ADDRESS: "ip {}addr . meta l4proto . th {}port"}.get(kind)
    forward = f'iifname "wan" dnat to {INSIDE}.2;' if kind == ONE_TO_ONE else ""
    return RULES.format(
        open_type="ipv4_addr . inet_proto . inet_service" if kind == ADDRESS else "inet_proto . inet_service",
        random=" fully-random" if kind == SYMMETRIC else "",
        let_in=f'iifname "wan" {key.format("s", "d") if kind == ADDRESS else key.format("d")} @open dnat to {INSIDE}.2;' if key else forward,
        note=f'oifname "wan" update @open {{ {key.format("d", "s") if kind == ADDRESS else key.format("s")} }};' if key else "",
        block="meta l4proto udp drop;" if kind == NO_UDP else "")


class World:
    """Creates `public` hosts with public addresses, and one host behind a router of each type in `kinds`."""

    def __init__(self, public: int, kinds: list[str]) -> None:
        self.tag = f"w{os.getpid() % 100000}"
        self.hub = f"{self.tag}hub"
        self.public = [f"{self.tag}p{i}" for i in range(public)]
        self.hosts = [f"45.9.0.{i + 1}" for i in range(public)]
        self.kinds = list(kinds)
        self.private = [f"{self.tag}n{i}" for i in range(len(self.kinds))]
        self.routers = [[f"{self.tag}r{i}", *([f"{self.tag}s{i}"] if kind == DOUBLE else [])] for i, kind in enumerate(self.kinds)]
        self.made = []

    def add_namespace(self, name: str) -> None:
        run(["ip", "netns", "add", name])
        self.made.append(name)
        run(["ip", "link", "set", "lo", "up"], netns=name)

    def add_veth(self, inner: str, dev: str, address: str, outer: str, port: str) -> None:
        """Connects `dev` in namespace `inner`, which gets the address, to `port` in namespace `outer`."""
        run(["ip", "link", "add", dev, "netns", inner, "type", "veth", "peer", "name", port, "netns", outer])
        run(["ip", "addr", "add", address, "dev", dev], netns=inner)
        run(["ip", "link", "set", dev, "up"], netns=inner)
        run(["ip", "link", "set", port, "up"], netns=outer)

    def plug(self, name: str, dev: str, address: str, port: str) -> None:
        self.add_veth(name, dev, address, self.hub, port)
        run(["ip", "link", "set", port, "master", "br0"], netns=self.hub)

    def __enter__(self) -> "World":
        try:
            self.build()
        except Failed:
            self.__exit__()
            raise
        return self

    def build(self) -> None:
        self.add_namespace(self.hub)
        run(["ip", "link", "add", "br0", "type", "bridge"], netns=self.hub)
        run(["ip", "link", "set", "br0", "up"], netns=self.hub)
        for i, name in enumerate(self.public):
            self.add_namespace(name)
            self.plug(name, "eth0", f"{self.hosts[i]}/16", f"p{i}")
        for i, chain in enumerate(self.routers):
            for name in [*chain, self.private[i]]:
                self.add_namespace(name)
            self.plug(chain[0], "wan", f"45.9.{i + 1}.1/16", f"r{i}")
            for outer, inner, net in zip(chain, [*chain[1:], self.private[i]], ([INSIDE] if len(chain) == 1 else ["192.168.6", INSIDE])):
                self.add_veth(inner, "eth0" if inner == self.private[i] else "wan", f"{net}.2/24", outer, "lan")
                run(["ip", "addr", "add", f"{net}.1/24", "dev", "lan"], netns=outer)
                run(["ip", "route", "add", "default", "via", f"{net}.1"], netns=inner)
                # In a container, /proc is read-only, so the command mounts its own.
                run(["sh", "-c", "mount -t proc proc /proc && sysctl -qw net.ipv4.ip_forward=1"], netns=outer)
            self.open(i)

    def __exit__(self, *exc: object) -> None:
        for name in self.made:
            run(["ip", "netns", "del", name], check=False)

    def open(self, i: int) -> None:
        for router in self.routers[i]:
            run(["nft", "-f", "-"], netns=router, stdin=rules(PORT if self.kinds[i] == DOUBLE else self.kinds[i]))

    def restart(self, i: int) -> None:
        """Restarts the router of host `i`, which loses all its mappings."""
        router = self.routers[i][0]
        run(["ip", "link", "set", "wan", "down"], netns=router)
        run(["conntrack", "-F"], netns=router, check=False)
        run(["ip", "link", "set", "wan", "up"], netns=router)
        self.open(i)

    def renumber(self, i: int, address: str) -> None:
        """Gives the router of host `i` another public address. Linux drops the mappings of the old one."""
        run(["ip", "-batch", "-"], netns=self.routers[i][0], stdin=f"addr flush dev wan to 0.0.0.0/0\naddr add {address}/16 dev wan\n")
        for name in [*self.public, *(chain[0] for chain in self.routers)]:  # or they would still deliver to the old address
            run(["ip", "neigh", "flush", "all"], netns=name)

    def move_host(self, i: int, number: int) -> None:
        """Gives host `i` another address behind its router."""
        run(["ip", "-batch", "-"], netns=self.private[i], stdin=f"addr flush dev eth0 to 0.0.0.0/0\n"
            f"addr add {INSIDE}.{number}/24 dev eth0\nroute replace default via {INSIDE}.1\n")


def connections(node: Node) -> dict[str, str]:
    """Returns the transport of each connection by peer ID."""
    return {p["peer_id"]: p["transport"] for p in node.json("peer", "list")["peers"]}


def read_traffic(node: Node) -> dict[str, tuple[str, int]]:
    """Returns the start time and the received bytes of each connection by peer ID."""
    return {p["peer_id"]: (p["since"], p["bytes_in"]) for p in node.json("peer", "list")["peers"]}


def wait_direct(nodes: list[Node], patience: float) -> None:
    """Waits until each node has received new data from every other one, on a direct connection that is their only one."""
    def read(node: Node) -> dict[str, set[tuple[str, str, int]]]:
        peers = node.ask("peer.list")["peers"]
        return {other.peer_id: {(p["transport"], p["since"], p["bytes_in"]) for p in peers if p["peer_id"] == other.peer_id}
                for other in nodes if other is not node}

    def check() -> bool:
        for node in nodes:
            for peer, conns in read(node).items():
                if len(conns) != 1 or conns & before[node][peer] or min(conns)[0] == "relay":
                    raise Failed(f"{node.name} has {conns} to {peer}")
        return True

    before = {node: read(node) for node in nodes}
    wait_until("all are connected directly", check, patience)


class NatCluster:
    """A cluster of public relays and of members behind routers of the given kinds."""

    def __init__(self, test: unittest.TestCase, kinds: list[str], relays: int = RELAYS) -> None:
        self.world = test.enterContext(World(relays, kinds))
        self.cluster = test.enterContext(Cluster())
        for host, name in zip(self.world.hosts, self.world.public, strict=True):
            self.cluster.add(host=host, netns=name)
        for name in self.world.private:
            self.cluster.add(host="0.0.0.0", netns=name)
        self.cluster.form()
        self.inside = self.cluster.nodes[relays:]

    def pairs(self) -> list[Pair]:
        return list(itertools.combinations(range(len(self.inside)), 2))

    def measure_connections(self, since: float, patience: float, pairs: list[Pair] | None = None,
             before: dict[int, dict[str, tuple[str, int]]] | None = None) -> dict[Pair, float]:
        """Returns when each pair was connected, in seconds after `since`. With `before`, the connection must also
        have received new data.
        """
        found = {}
        missing = set(pairs or self.pairs())
        while missing and time.monotonic() - since < patience:
            for i in {i for i, _ in missing}:
                peers = read_traffic(self.inside[i])
                for pair in [p for p in missing if p[0] == i]:
                    there = self.inside[pair[1]].peer_id
                    if there in peers and (before is None or peers[there] != before[i].get(there)):
                        found[pair] = time.monotonic() - since
                        missing.discard(pair)
        return found

    def by(self, pair: Pair) -> str | None:
        return connections(self.inside[pair[0]]).get(self.inside[pair[1]].peer_id)

    def settle(self, pair: Pair, direct: bool, patience: float | None = None) -> None:
        """Waits until the pair has a direct connection, or a relayed one."""
        if direct:
            wait_until(f"{pair} are connected directly", lambda: self.by(pair) not in (None, "relay"), patience)
        else:
            wait_until(f"{pair} are connected through a relay", lambda: self.by(pair) == "relay", patience)
