# SPDX-License-Identifier: Apache-2.0
"""Starves a large cluster of real daemons of CPU time, and measures its recovery. Needs root and 6 GB of memory.

Three members vote. They have a higher priority, because they would have servers of their own. Each daemon starts once
the host is nearly idle. Then busy loops of the highest priority leave all daemons together about 4 % of the CPUs, and in a
second round the voters are frozen. Exits with 1 unless every daemon is healthy within a minute after each, and stays so.
"""
import argparse
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

from members import VOTERS, generate_cluster  # extends sys.path
from p2pos import Cluster, Node, call, run, wait_until
from timing import cpu_ms, shorten

STARVED_S = shorten(30)
RECOVERY_S = 60
STABLE_S = shorten(10)
FORMATION_S = 300
RUNNING_MAX = 12  # processes that wait for a CPU, above which no further daemon starts
IDLE_S = shorten(10)
ROUTER, MAC = "10.77.255.1", "02:00:00:00:00:01"
HOGS_PER_CPU = 70  # at niceness -20, each weighs as much as 87 daemons


@contextlib.contextmanager
def route_hosts(hosts: list[str]) -> Iterator[list[str]]:
    """Gives each host a namespace behind one router. On a bridge, they would overflow the kernel's neighbour table."""
    hub, names = f"o{os.getpid()}hub", [f"o{os.getpid()}n{i}" for i in range(len(hosts))]

    def configure(netns: str | None, *lines: str) -> None:
        run(["ip", *(["-n", netns] if netns else []), "-force", "-batch", "-"], stdin="\n".join(lines) + "\n")

    try:
        configure(None, *(f"netns add {name}" for name in [hub, *names]))
        run(["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"], netns=hub)
        for i, (name, host) in enumerate(zip(names, hosts, strict=True)):
            configure(hub, f"link add v{i} address {MAC} type veth peer name eth0 address {MAC} netns {name}",
                      f"link set v{i} addrgenmode none", f"link set v{i} up", f"route add {host} dev v{i}",
                      f"neighbour add {host} lladdr {MAC} dev v{i}")
            configure(name, "link set lo up", "link set eth0 addrgenmode none", "link set eth0 up",
                      f"address add {host} dev eth0", f"route add default via {ROUTER} dev eth0 onlink",
                      f"neighbour add {ROUTER} lladdr {MAC} dev eth0")
        yield names
    finally:
        configure(None, *(f"netns delete {name}" for name in [hub, *names]))


def is_healthy(node: Node) -> bool:
    """Reads the log, which costs the daemon nothing."""
    return " next=healthy " in node.log().rpartition("action=runtime_state")[2].partition("\n")[0]


def wait_for_health(cluster: Cluster, limit_s: float) -> float | None:
    """Returns the seconds after which all are healthy for STABLE_S, or None."""
    began, since = time.monotonic(), None
    while (now := time.monotonic()) - began < limit_s or since is not None:
        healthy = sum(map(is_healthy, cluster))
        print(f"  {now - began:4.0f} s: {healthy} healthy, load {os.getloadavg()[0]:.0f}", flush=True)
        since = (since or now) if healthy == len(cluster.nodes) else None
        if since is not None and now - since >= STABLE_S:
            return since - began
        time.sleep(2)
    return None


def count_running() -> int:
    return int(pathlib.Path("/proc/loadavg").read_text().split()[3].split("/")[0])


def start_all(cluster: Cluster) -> None:
    generate_cluster(cluster, VOTERS)
    for node in cluster[:VOTERS]:
        node.runner = ["nice", "-n", "-15"]
    for node in cluster:
        node.configure(listen=[node.listen])
        node.start()
        wait_until("an idle host", lambda: count_running() <= RUNNING_MAX, FORMATION_S)


def measure_idle(cluster: Cluster) -> None:
    before = [cpu_ms(node.proc.pid) for node in cluster]
    time.sleep(IDLE_S)
    used = [(cpu_ms(node.proc.pid) - then) / IDLE_S for node, then in zip(cluster, before, strict=True)]
    print(f"idle CPU time, ms/s: {sum(used[:VOTERS]) / VOTERS:.1f} for a voter, "
          f"{sum(used[VOTERS:]) / len(used[VOTERS:]):.2f} for another member", flush=True)


def starve() -> None:
    loop = ["timeout", str(STARVED_S), "nice", "-n", "-20", "sh", "-c", "while :; do :; done"]
    script = f"for i in $(seq {HOGS_PER_CPU * len(os.sched_getaffinity(0))}); do \"$@\" & done; wait"
    subprocess.run(["nice", "-n", "-20", "sh", "-c", script, "sh", *loop], check=True)


def freeze(nodes: list[Node]) -> None:
    with contextlib.ExitStack() as stack:
        for node in nodes:
            node.proc.send_signal(signal.SIGSTOP)
            stack.callback(node.proc.send_signal, signal.SIGCONT)
        time.sleep(STARVED_S)


def count_lines(cluster: Cluster) -> int:
    return sum(node.log().count("\n") for node in cluster[VOTERS:])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--members", type=int, default=500)
    args = parser.parse_args()
    tempfile.tempdir = "/dev/shm"  # each server would have its own disk
    hosts = [f"10.77.{i // 250}.{i % 250 + 1}" for i in range(args.members)]
    with route_hosts(hosts) as names, Cluster(args.members, hosts=hosts, netns=names) as cluster:
        began = time.monotonic()
        start_all(cluster)
        print(f"started in {time.monotonic() - began:.0f} s", flush=True)
        os.nice(-19)  # so that this process can watch the time
        is_good = wait_for_health(cluster, FORMATION_S) is not None
        for name, fault in ("all are starved", starve), ("the voters are frozen", lambda: freeze(cluster[:VOTERS])):
            if not is_good:
                break
            measure_idle(cluster)
            lines = count_lines(cluster)
            fault()
            took = wait_for_health(cluster, RECOVERY_S)
            is_good = took is not None and all(call(node.socket, "node.health")["healthy"] for node in cluster)
            print(f"{name} for {STARVED_S:.0f} s: {f'healthy {took:.0f} s later' if is_good else 'NO RECOVERY'}; "
                  f"{(count_lines(cluster) - lines) / (args.members - VOTERS):.0f} log lines per member", flush=True)
        for node in cluster:
            node.kill()
    return 0 if is_good else 1


if __name__ == "__main__":
    sys.exit(main())
