# SPDX-License-Identifier: Apache-2.0
"""Measures the throughput and CPU cost of the p2posd, go-libp2p and rust-libp2p relays between the same two
endpoints.

    python3 tests/bench/relays.py [STACK…]    tcp+noise+yamux or quic-v1; the default is both

The endpoints are go-libp2p peers that speak the p2pos protocols, so p2posd gives them an unlimited circuit. The
other two relays are configured without limits. The endpoints encrypt end to end and use most of the CPU. MiB/s
therefore shows how well the relay keeps up with them, and CPU-s/GB what the relay itself costs.

The relays take turns. Prints the medians of five rounds (or P2POS_ROUNDS) as a table for performance.md. Needs
the peers from `tests/interop/run --bench`. All traffic is on loopback.
"""
import contextlib
import os
import pathlib
import statistics
import sys
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop"))
sys.path.insert(0, str(HERE.parent / "e2e"))

from p2pos import Cluster, wait_until  # noqa: E402
from peer import NET, QUIC, TCP_NOISE, Peer, dial_addr, missing, use_release  # noqa: E402
from timing import cpu_ms  # noqa: E402

ROUNDS = int(os.environ.get("P2POS_ROUNDS", "5"))
BYTES = 256 * 2**20
RATE_KIB = 1048576  # the maximum of relay.rate


class Circuit:
    """Two endpoints and the relay between them."""

    def __init__(self, relay: str, stack: str, ends: contextlib.ExitStack) -> None:
        def peer(kind: str, **more: Any) -> Peer:
            return ends.enter_context(Peer(kind, stacks=[stack], **more))
        self.called, self.caller = (peer("go", relays=True) for _ in range(2))
        if relay == "p2posd":
            c = ends.enter_context(Cluster())
            node = c.add()
            node.init()
            node.configure(net=NET[stack], network_mode="public", relay={"rate": RATE_KIB}, log={"level": "warn"})
            node.start().wait_state("healthy")
            node.ctl("member", "add", self.called.peer_id, self.caller.peer_id, "--admin-key", c.admin_key, "--yes", "--force")
            wait_until("it relays", lambda: node.status()["relay"]["serves"])
            self.pid, addr = node.proc.pid, dial_addr(node, stack)
        else:
            other = peer(relay)
            other.do("relay", limits=False)
            self.pid, addr = other.proc.pid, other.addr
        self.caller.do("dial", addr=addr)
        self.caller.do("dial", addr=self.called.do("reserve", addr=addr)["addr"])

    def measure(self) -> tuple[float, float]:
        """Returns the throughput in MiB/s, and the relay's CPU seconds per gigabyte."""
        cpu = cpu_ms(self.pid)
        took = self.caller.do("perf", peer=self.called.peer_id, up=BYTES, down=0)["wall_s"]
        return BYTES / took / 2**20, (cpu_ms(self.pid) - cpu) / 1000 / (BYTES / 1e9)


def main(wanted: list[str]) -> int:
    use_release()
    if missing("go"):
        print(f"{missing('go')}, or tests/interop/run --bench was not run: the endpoints are missing")
        return 1
    relays = ["p2posd", "go"] + ([] if missing("rust") else ["rust"])
    print("| through the relay of | " + " | ".join(relays) + " |")
    print("| --- |" + " --- |" * len(relays), flush=True)
    for stack in wanted or [TCP_NOISE, QUIC]:
        with contextlib.ExitStack() as ends:
            circuits = {name: Circuit(name, stack, ends) for name in relays}
            got: dict[str, list[tuple[float, float]]] = {name: [] for name in relays}
            for i in range(ROUNDS + 1):
                for name, circuit in circuits.items():
                    figures = circuit.measure()
                    if i:  # the first round is a warm-up
                        got[name].append(figures)
        cells = (", ".join(f"{statistics.median(f[at] for f in got[name]):.3g} {unit}" for at, unit in enumerate(("MiB/s", "CPU-s/GB")))
                 for name in relays)
        print(f"| {stack} | " + " | ".join(cells) + " |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
