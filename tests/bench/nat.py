# SPDX-License-Identifier: Apache-2.0
"""Measures how quickly two servers behind NAT connect: p2posd through a p2posd relay, and go-libp2p through its own.

    sudo python3 tests/bench/nat.py [KIND…]    the NAT types (tests/e2e/lib/nat.py) of both ends; the default is all

Each round uses new processes and two unused routers, in one network for both programs. The callee has a reservation,
the caller is connected to the relay, and the clock starts when the caller is told to dial. go-libp2p punches holes
only after four peers have reported the same observed address, so it gets four such peers, and time to ask them, in
advance. p2posd has only the relay. A pair without a direct connection after GIVE_UP_S counts as relayed.

Prints the medians of five rounds (or P2POS_ROUNDS) as a table for docs/internals/performance.md. Needs the Go peer from
`tests/interop/run --bench`.
"""
import contextlib
import os
import pathlib
import statistics
import sys
import time
from collections.abc import Callable

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop"))
sys.path.insert(0, str(HERE.parent / "e2e"))

from lib.nat import KINDS, World  # noqa: E402
from p2pos import Cluster, Failed, Line, Node, wait_until  # noqa: E402
from peer import QUIC, TCP_NOISE, Peer, missing  # noqa: E402

ROUNDS = int(os.environ.get("P2POS_ROUNDS", "5"))
OBSERVERS = 4  # for go-libp2p, including its relay
KNOWN_S = 8    # the time allowed to learn the observed address; behind some routers, that never succeeds
GIVE_UP_S = 20  # both programs have made three attempts by then
Times = tuple[float, float | None]  # seconds until the first connection, and until a direct one


def clock(since: float, how: Callable[[], set[bool]]) -> Times:
    """Times the connection. `how` returns, for each current connection, whether it is direct."""
    first = None
    while time.monotonic() - since < GIVE_UP_S:
        there, now = how(), time.monotonic() - since
        if there and first is None:
            first = now
        if True in there:
            return first, now
        time.sleep(0.002)
    if first is None:
        raise Failed("they were never connected")
    return first, None


def transports(line: Line, node: Node) -> set[bool]:
    peers = line.ask("peer.list")["result"]["peers"]
    return {p["transport"] != "relay" for p in peers if p["peer_id"] == node.peer_id}


def line(node: Node) -> Line | None:
    with contextlib.suppress(OSError):
        return Line(node)
    return None


def ours(w: World, i: int) -> Times:
    with Cluster() as c:
        relay, called, caller = c.add(host=w.hosts[0], netns=w.public[0]), *(c.add(host="0.0.0.0", netns=w.private[k]) for k in (i, i + 1))
        join = relay.init()["join"]
        relay.start().wait_state("healthy")
        called.join(join)
        called.start()
        c.approve(called.peer_id)
        wait_until("it has a place", lambda: called.status()["relay"]["places"])
        caller.join(join)
        c.approve(caller.peer_id)
        caller.start(wait=False)
        with Line(called) as at_called, wait_until("it answers", lambda: line(caller), pause=0.001) as at_caller:
            wait_until("it knows the other one", lambda: called.peer_id in [
                m["peer_id"] for m in at_caller.ask("member.list")["result"]["members"]], pause=0.001)
            since = time.monotonic()  # it would soon dial by itself
            at_caller.send({"jsonrpc": "2.0", "id": 1, "method": "peer.connect",
                            "params": {"address": f"{relay.addr}/p2p-circuit/p2p/{called.peer_id}"}})
            return clock(since, lambda: transports(at_called, caller))


def go(w: World, i: int) -> Times:
    peers = []

    def add(netns: str, host: str) -> Peer:
        peers.append(Peer("go", stacks=[QUIC, TCP_NOISE], relays=True, protocols=False, listen_on=host, netns=netns))
        return peers[-1]
    try:
        public = [add(netns, host) for netns, host in zip(w.public, w.hosts)]
        there = [f"/ip4/{host}/udp/4001/quic-v1/p2p/{p.peer_id}" for host, p in zip(w.hosts, public)]
        if "no-udp" in w.kinds:
            there = [a.replace("/udp/4001/quic-v1", "/tcp/4001") for a in there]
        public[0].do("relay")
        called, caller = (add(w.private[k], "0.0.0.0") for k in (i, i + 1))
        for p in (called, caller):
            for a in there:
                p.do("dial", addr=a)
        since = time.monotonic()
        for p in (called, caller):
            while time.monotonic() - since < KNOWN_S and "/libp2p/dcutr" not in public[0].do("protocols", peer=p.peer_id)["protocols"]:
                time.sleep(0.05)
        addr = called.do("reserve", addr=there[0])["addr"]
        since = time.monotonic()
        caller.do("dial", addr=addr)
        return clock(since, lambda: {not c["relayed"] for c in caller.do("connections")["connections"] if c["peer_id"] == called.peer_id})
    finally:
        for p in peers:
            p.close()


def shown(times: list[Times]) -> str:
    """Formats the medians, and the number of rounds that reached a direct connection."""
    direct = [t for _, t in times if t is not None]
    first = statistics.median(t for t, _ in times)
    late = f"{statistics.median(direct) * 1000:.0f} ms ({len(direct)} of {len(times)})" if direct else "never"
    return f"{first * 1000:.0f} ms, {late}"


def main(wanted: list[str]) -> int:
    programs = {"p2posd": ours} | ({} if missing("go") else {"go-libp2p": go})
    if missing("go"):
        print(f"left out: {missing('go')}, or tests/interop/run --bench was not run")
    print("| both behind | " + " | ".join(f"{name}: connected, directly" for name in programs) + " |")
    print("| --- |" + " --- |" * len(programs), flush=True)
    for kind in wanted or KINDS:
        got: dict[str, list[Times]] = {name: [] for name in programs}
        with World(OBSERVERS, [kind] * 2 * ROUNDS) as w:
            for i in range(ROUNDS):
                for name, once in programs.items():
                    got[name].append(once(w, 2 * i))
        print(f"| {kind} | " + " | ".join(shown(times) for times in got.values()) + " |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
