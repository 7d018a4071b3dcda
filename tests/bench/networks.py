# SPDX-License-Identifier: Apache-2.0
"""The cluster network in use fails silently: p2pos and Corosync with two knet links, side by side. Needs root.

    tests/bench/networks.py [--rounds N] [--clusters N]

Each cluster has three servers and two switches. Server 1 holds a lease with a term of 1 s; Corosync has its default
timers. In each round the switch in use stops forwarding for 4 s, and every cable keeps its carrier. A capture on
server 1's port of the other switch measures the time until payload has passed in both directions. The probes with which
both programs check their links are not payload.
"""
import argparse
import concurrent.futures
import contextlib
import multiprocessing
import pathlib
import random
import select
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from lib.namespaces import open_socket  # noqa: E402
from p2pos import P2POSCTL, Cluster, Net, run, wait_until  # noqa: E402

SERVERS = 3
OUTAGE_S = 4
PORTS = ("v", "w")  # the prefixes of the ports of each switch
ETH_P_ALL = 3

COROSYNC_CONF = """totem {{
    version: 2
    cluster_name: bench
    crypto_cipher: none
    crypto_hash: none
}}
system {{
    state_dir: {directory}
    move_to_root_cgroup: no
}}
logging {{
    to_stderr: yes
    to_syslog: no
}}
quorum {{
    provider: corosync_votequorum
}}
nodelist {{
{nodes}}}
"""
COROSYNC_NODE = "node {{\nname: n{0}\nnodeid: {0}\nring0_addr: {1}\nring1_addr: {2}\n}}\n"


class P2pos:
    loss = "lost leases"

    def __init__(self, stack: contextlib.ExitStack, net: Net, _second: list[str]) -> None:
        self.stack = stack
        self.cluster = stack.enter_context(Cluster(SERVERS, hosts=net.hosts, netns=net.names))
        self.cluster.form().wait_mesh()
        for node in self.cluster:
            node.configure(listen=[f"0.0.0.0:{node.port}"])
            node.stop()
            node.start()
        wait_until("both networks work", self.is_redundant)
        self.holder = self.take_lease()

    def take_lease(self) -> subprocess.Popen[bytes]:
        argv = [str(P2POSCTL), "--socket", str(self.cluster[0].socket), "lease", "run", "job", "--term", "1s", "--",
                "sh", "-c", "echo; exec sleep 86400"]
        holder = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.stack.callback(holder.wait)
        self.stack.callback(holder.terminate)
        assert holder.stdout
        holder.stdout.readline()
        return holder

    def is_redundant(self) -> bool:
        states = [path["state"] for node in self.cluster for member in node.ask("node.status")["members"]
                  for path in member["paths"]]
        return states == ["up"] * (2 * SERVERS * (SERVERS - 1))

    def take_loss(self) -> bool:
        if self.holder.poll() is None:
            return False
        self.holder = self.take_lease()
        return True

    @staticmethod
    def is_payload(datagram: bytes) -> bool:
        return len(datagram) > 1 and not datagram.startswith(b"\0p2path")


class Corosync:
    loss = "membership changes"

    def __init__(self, stack: contextlib.ExitStack, net: Net, second: list[str]) -> None:
        self.net = net
        top = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-")))
        nodes = "".join(COROSYNC_NODE.format(i + 1, net.hosts[i], second[i]) for i in range(SERVERS))
        for name in net.names:
            directory = top / name
            directory.mkdir()
            (directory / "conf").write_text(COROSYNC_CONF.format(directory=directory, nodes=nodes))
            # Each instance needs its own /run for its lock file.
            script = f"mount -t tmpfs none /run && exec corosync -f -c {directory}/conf"
            with open(directory / "log", "wb") as log:
                process = subprocess.Popen(["ip", "netns", "exec", name, "unshare", "-m", "sh", "-c", script],
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.terminate)
        self.log = top / net.names[0] / "log"
        wait_until("Corosync has all members", lambda: f"Members[{SERVERS}]" in self.log.read_text())
        self.memberships = 0

    def is_redundant(self) -> bool:
        words = [word for name in self.net.names
                 for word in run(["corosync-cfgtool", "-s"], netns=name, check=False).out.split()]
        return words.count("connected") == 2 * SERVERS * (SERVERS - 1)

    def take_loss(self) -> bool:
        before, self.memberships = self.memberships, self.log.read_text().count("A new membership")
        return self.memberships > before

    @staticmethod
    def is_payload(datagram: bytes) -> bool:
        return datagram[:2] == b"\1\0"  # knet's version 1, KNET_HEADER_TYPE_DATA


Contender = P2pos | Corosync
CONTENDERS: dict[str, type[Contender]] = {"p2pos": P2pos, "Corosync": Corosync}


class Round(NamedTuple):
    switch_ms: float  # infinite if no payload flowed during the outage
    is_loss: bool


def time_payload(net: Net, contender: Contender, switch: int, action: str, limit_s: float) -> float:
    """Runs `action` with ip(8), and returns the seconds until server 1 has sent and received payload on `switch`."""
    with open_socket(net.hub, socket.AF_PACKET, socket.SOCK_DGRAM) as capture:
        capture.bind((f"{PORTS[switch]}0", ETH_P_ALL))
        began = time.monotonic()  # the start of ip counts against both contenders
        if action:
            run(["ip", "-n", net.hub, "-b", "-"], stdin=action)
        directions: set[bool] = set()
        while (left := began + limit_s - time.monotonic()) > 0 and select.select([capture], [], [], left)[0]:
            packet, (_, protocol, kind, *_) = capture.recvfrom(65536)
            if protocol == 0x0800 and packet[9] == socket.IPPROTO_UDP and contender.is_payload(packet[28:]):
                directions.add(kind == socket.PACKET_OUTGOING)
            if len(directions) == 2:
                return time.monotonic() - began
    return float("inf")


def fail_switch(net: Net, contender: Contender, switch: int) -> Round:
    ports = [f"{PORTS[switch]}{i}" for i in range(SERVERS)]
    until = time.monotonic() + OUTAGE_S
    took = time_payload(net, contender, 1 - switch, "".join(f"link set {p} nomaster\n" for p in ports), OUTAGE_S)
    time.sleep(max(0.0, until - time.monotonic()))
    run(["ip", "-n", net.hub, "-b", "-"], stdin="".join(f"link set {p} master br{switch}\n" for p in ports))
    return Round(1000 * took, contender.take_loss())


def find_idle_switch(net: Net, contender: Contender) -> int:
    """Waits until both networks work and one of them carries no payload."""
    while True:
        wait_until("both networks work", contender.is_redundant, pause=0.3)
        for switch in (1, 0):
            if time_payload(net, contender, switch, "", 1.0) > 1.0:
                return switch


def measure(name: str, rounds: int) -> list[Round]:
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(SERVERS))
        contender = CONTENDERS[name](stack, net, net.second())
        wait_until("both networks work", contender.is_redundant, pause=0.3)
        fail_switch(net, contender, 0)  # not counted: it brings all connections onto one network
        results = []
        for _ in range(rounds):
            idle = find_idle_switch(net, contender)
            time.sleep(random.random())
            results.append(fail_switch(net, contender, 1 - idle))
        return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=50, help="failures for each program")
    parser.add_argument("--clusters", type=int, default=2, help="clusters of each program that share the rounds")
    args = parser.parse_args()
    names = ["p2pos", *(["Corosync"] if shutil.which("corosync") else [])]
    shares = [len(range(i, args.rounds, args.clusters)) for i in range(args.clusters)]
    # The names of a Net contain the process id.
    with concurrent.futures.ProcessPoolExecutor(len(names) * len(shares), multiprocessing.get_context("spawn")) as pool:
        jobs = {name: [pool.submit(measure, name, share) for share in shares] for name in names}
        print("| Program | Failures | Losses | Median switch | Slowest switch |\n| --- | --- | --- | --- | --- |")
        for name, futures in jobs.items():
            results = [result for future in futures for result in future.result()]
            times = [result.switch_ms for result in results]
            print(f"| {name} | {len(results)} | {sum(r.is_loss for r in results)} {CONTENDERS[name].loss} "
                  f"| {statistics.median(times):.0f} ms | {max(times):.0f} ms |")


if __name__ == "__main__":
    main()
