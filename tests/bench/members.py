# SPDX-License-Identifier: Apache-2.0
"""Compares p2posd and Serf in clusters of 5, 50 and 200 processes, in the same network namespaces. Needs root.

    members.py       measures the time to form the cluster, the idle cost, and the time to detect a failure
    members.py 50    measures only this size
    members.py loss  counts the live members of 5 that each declares dead at 30 % packet loss, in the same ten minutes
    members.py non-voting  measures 50 members, of which 3 vote, at the same time as Serf; only non-voting ones fail

All nodes start at once and join through the first. Traffic is measured at the interface, including the Ethernet, IP
and UDP headers. Each round kills, freezes or disconnects a different member. A detection time is the median over the
rounds of the time until the last other member has logged the failure. Serf (`apt install serf`) is skipped if it is
missing or the host has too few cores. A full run takes an hour, and 200 members need two idle cores.
"""
import concurrent.futures
import os
import pathlib
import random
import re
import shutil
import statistics
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from measure import memory_mb  # noqa: E402
from p2pos import Cluster, Failed, Net, Node, ctl, wait_until  # noqa: E402
from timing import cpu_ms, shorten  # noqa: E402

SIZES = [5, 50, 200]
ROUNDS = int(os.environ.get("ROUNDS", "5"))
VOTERS = 3
IDLE_S = shorten(30)
LOSS_S = shorten(600)
START = "all have a majority after, s"
SERF_EACH_CORE = 50  # with 100 agents per core, each declares all others dead once a minute, and they never settle


def generate_cluster(cluster: Cluster, voters: int) -> None:
    """Gives every server its keys and the first membership, in which the first `voters` vote."""
    hosts = "".join(f"{node.name} {node.host}{'' if i < voters else ' non-voting'}\n" for i, node in enumerate(cluster))
    ctl("init", "--cluster", "demo", "--hosts", "-", "--out", cluster.dir / "out", stdin=hosts)
    for node in cluster:
        archive = cluster.dir / f"out/servers/{node.name}.tar.gz"
        node.peer_id = ctl("--json", "node", "restore", archive, "--data-dir", node.dir).json["peer_id"]


class Ours:
    name = "p2posd"
    spared = 0  # the first so many nodes never fail
    settle_s = 120  # a node sends extra requests just after it has joined
    rest_s = 10  # between two failures, because a series of them extends the timeouts
    gone = re.compile(r"action=member_offline .*?peer_id=(\w+)")
    back = re.compile(r"action=member_online .*?peer_id=(\w+)")

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def prepare(self) -> None:
        first, *others = self.cluster
        joined = first.init()["join"]
        first.start().wait_state("healthy")
        for node in others:
            node.join(joined)
        # The exit code is not zero, because the new members are not running yet.
        first.ctl("member", "add", *(n.peer_id for n in others), "--admin-key", self.cluster.admin_key, "--yes", "--force", check=False)

    def start(self, node: Node) -> None:
        node.start(wait=False)

    def has_majority(self, node: Node) -> bool:
        return " next=healthy " in node.log()


class NonVoting(Ours):
    spared = VOTERS
    settle_s = 30

    def prepare(self) -> None:
        generate_cluster(self.cluster, VOTERS)
        self.cluster[0].start()


class Serf(Ours):
    name = "Serf"
    settle_s, rest_s = 30, 2
    gone = re.compile(r"EventMemberFailed: (\w+)")
    back = re.compile(r"EventMemberJoin: (\w+)")

    def prepare(self) -> None:
        self.start(self.cluster[0])
        self.cluster[0].wait_log("agent running")

    def start(self, node: Node) -> None:
        node.peer_id = node.name
        with open(node.log_path, "ab") as log:
            node.proc = subprocess.Popen(
                ["ip", "netns", "exec", node.netns, "serf", "agent", f"-node={node.name}", f"-bind={node.host}",
                 f"-retry-join={self.cluster[0].host}", "-retry-interval=1s", "-encrypt=" + "A" * 22 + "=="],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def has_majority(self, node: Node) -> bool:
        return 2 * node.log().count("EventMemberJoin") > len(self.cluster.nodes)


class Logs:
    """Reads what the nodes log from now on."""

    def __init__(self, program: Ours, nodes: list[Node]) -> None:
        self.gone = program.gone
        self.begins = {node: node.log_path.stat().st_size for node in nodes}

    def offline_peers(self, node: Node) -> list[str]:
        with open(node.log_path, "rb") as log:
            log.seek(self.begins[node])
            return self.gone.findall(log.read().decode())

    def wait_for_detection(self, victim: Node) -> None:
        for node in self.begins:
            try:
                wait_until(f"{node.name} misses {victim.name}", lambda node=node: victim.peer_id in self.offline_peers(node), 120, 0.005)
            except Failed as never:  # it still sees the victim online, or marked it offline earlier
                told = [line for line in node.log().splitlines() if victim.peer_id in line]
                raise Failed("\n".join([f"{never}; it runs: {node.running}, and said of it:", *told[-10:]])) from None


def sent(node: Node) -> int:
    return int(pathlib.Path(f"/proc/{node.proc.pid}/net/dev").read_text().split("eth0:")[1].split()[8])


def idle(nodes: list[Node], seconds: float = IDLE_S) -> dict[str, float]:
    def look() -> tuple[float, float, float]:
        return time.monotonic(), statistics.mean(cpu_ms(n.proc.pid) for n in nodes), statistics.mean(map(sent, nodes))
    before = look()
    time.sleep(seconds)
    took, cpu, out = (now - then for now, then in zip(look(), before, strict=True))
    return {"idle: CPU time, ms/s": cpu / took, "idle: sent, B/s": out / took,
            "idle: resident memory, MB": statistics.mean(memory_mb(n.proc.pid)[0] for n in nodes)}


def sees_online(program: Ours, node: Node, other: Node) -> bool:
    said = [line for line in node.log().splitlines() if other.peer_id in line]
    words = [word for line in said for word in (program.gone, program.back) if other.peer_id in word.findall(line)]
    return words[-1:] == [program.back]


def measure_detection(program: Ours, net: Net, victim: Node, how: str) -> float:
    time.sleep(shorten(program.rest_s) + random.random())
    others = [n for n in program.cluster if n is not victim and n.running]
    for node in others:  # a node that already sees it offline would not log the failure
        wait_until(f"{node.name} counts {victim.name}", lambda node=node: sees_online(program, node, victim), 120, 0.5)
    logs = Logs(program, others)
    if how == "cut off":
        net.unplug(victim.netns)
    began = time.monotonic()
    if how == "killed":
        victim.kill()
    elif how == "frozen":
        victim.freeze()
    logs.wait_for_detection(victim)
    took = time.monotonic() - began
    if victim.running:
        victim.kill()
    net.heal([victim.netns])
    if len(net.hosts) < 8 * ROUNDS:  # a larger cluster has enough members without it
        program.start(victim)
    return took


def start_all(program: Ours) -> float:
    """Returns the seconds until every node has a majority."""
    nodes = list(program.cluster)
    program.prepare()
    began = time.monotonic()
    for node in nodes[1:]:
        program.start(node)
    for node in nodes:
        wait_until(f"{node.name} has a majority", lambda node=node: program.has_majority(node), 300, 0.1)
    return time.monotonic() - began


def measure(kind: type[Ours], net: Net) -> dict[str, float]:
    with Cluster(len(net.hosts), hosts=net.hosts, netns=net.names) as cluster:
        program, nodes = kind(cluster), cluster[kind.spared:]
        figures = {START: start_all(program)}
        time.sleep(shorten(program.settle_s))
        figures |= idle(list(cluster))
        deaths = 0
        for how in ("killed", "frozen", "cut off"):
            took = []
            for _ in range(ROUNDS):
                took.append(measure_detection(program, net, nodes[1 + deaths % (len(nodes) - 1)], how))
                deaths += 1
            figures[f"{how}: known to all after, s"] = statistics.median(took)
        for node in cluster:
            if node.running:
                node.kill()
        net.heal()
    return figures


def count_false_positives(kind: type[Ours]) -> int:
    with Net(SIZES[0]) as net, Cluster(len(net.hosts), hosts=net.hosts, netns=net.names) as cluster:
        program, nodes = kind(cluster), list(cluster)
        start_all(program)
        time.sleep(IDLE_S)
        logs = Logs(program, nodes)
        net.loss(30)
        time.sleep(LOSS_S)
        count = len({who for node in nodes for who in logs.offline_peers(node)})
        for node in nodes:
            node.kill()
        return count


def compare_loss() -> None:
    kinds = [Ours, Serf] if shutil.which("serf") else [Ours]
    with concurrent.futures.ProcessPoolExecutor(len(kinds)) as pool:
        for kind, count in zip(kinds, pool.map(count_false_positives, kinds)):
            print(f"{kind.name}: {count} of {SIZES[0]} live members declared dead in {LOSS_S:.0f} s")


def print_table(title: str, kinds: list[type[Ours]], found: list[dict[str, float]]) -> None:
    print(f"{title:<40}" + "".join(f"{kind.name:>10}" for kind in kinds))
    for what in found[0]:
        print(f"{what:<40}" + "".join(f"{figures[what]:10.2f}" for figures in found), flush=True)


def measure_fifty(kind: type[Ours]) -> dict[str, float]:
    with Net(50) as net:
        figures = measure(kind, net)
    del figures[START]  # the other cluster has started on the same CPUs
    return figures


def compare_non_voting() -> None:
    kinds: list[type[Ours]] = [NonVoting, Serf] if shutil.which("serf") else [NonVoting]
    with concurrent.futures.ProcessPoolExecutor(len(kinds)) as pool:
        print_table("50 MEMBERS WITH 3 VOTERS", kinds, list(pool.map(measure_fifty, kinds)))


def main() -> None:
    if os.geteuid() != 0:
        print("members.py is left out: its machines need root")
        return
    if sys.argv[1:] == ["loss"]:
        compare_loss()
        return
    if sys.argv[1:] == ["non-voting"]:
        compare_non_voting()
        return
    for size in [int(a) for a in sys.argv[1:]] or SIZES:
        kinds = [Ours, Serf] if shutil.which("serf") and size <= SERF_EACH_CORE * (os.cpu_count() or 1) else [Ours]
        with Net(size) as net:
            found = [measure(kind, net) for kind in kinds]
        print_table(f"{size} MEMBERS", kinds, found)


if __name__ == "__main__":
    main()
