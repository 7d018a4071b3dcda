# SPDX-License-Identifier: Apache-2.0
"""Hosts with public addresses in separate networks, and the reachability that a node reports."""
import contextlib
from collections.abc import Iterator

from p2pos import Net, Node, run

HOSTS = ["20.0.0.1", "21.0.0.1", "22.0.0.1", "23.0.0.1"]  # each in a different network
UDP, TCP = "/udp/4100/quic-v1", "/tcp/4100"


@contextlib.contextmanager
def internet() -> Iterator[Net]:
    with Net(len(HOSTS), hosts=HOSTS) as net:
        for name, host in zip(net.names, HOSTS, strict=True):
            run(["ip", "addr", "add", f"{host}/32", "dev", "eth0"], netns=name)
            run(["ip", "addr", "del", f"{host}/16", "dev", "eth0"], netns=name)
        for name, host in zip(net.names, HOSTS, strict=True):
            for other in set(HOSTS) - {host}:
                run(["ip", "route", "add", other, "dev", "eth0", "src", host], netns=name)
        yield net


def read_reachability(node: Node) -> dict[str, str]:
    """Returns the reachability of the node's UDP and TCP addresses."""
    return {UDP if UDP in a["address"] else TCP: a["state"] for a in node.status()["reachability"]["addresses"]}
