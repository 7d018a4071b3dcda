# SPDX-License-Identifier: Apache-2.0
"""Compares the latency and CPU time of `p2posctl status` between builds, in one cluster.

Each build runs one voter, which its own p2posctl queries. The other members run the last build, and three of them are
the candidates of every service. The builds take turns, so they see the same cluster under the same load.
Only some members run, because 200 daemons that start at once overload two cores. The others are offline.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import resource
import statistics
import subprocess
import time

from members import generate_cluster  # extends sys.path
from p2pos import Cluster, Failed, Node, wait_until
from timing import cpu_ms

CANDIDATES = 3
FORMATION_S = 600


@dataclasses.dataclass
class Observer:
    """A measured node. Each sample holds the latency, and the CPU time of p2posctl and of p2posd, in ms."""
    build: pathlib.Path
    node: Node
    samples: list[tuple[float, ...]] = dataclasses.field(default_factory=list)

    def read_clocks(self) -> tuple[float, float, float]:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return time.monotonic() * 1000, (usage.ru_utime + usage.ru_stime) * 1000, cpu_ms(self.node.proc.pid)

    def measure_status(self) -> None:
        before = self.read_clocks()
        # With a timeout, Python would poll for the exit, and so round the latency up.
        subprocess.run([self.build / "p2posctl", "--socket", self.node.socket, "status"], stdout=subprocess.DEVNULL,
                       check=True)
        self.samples.append(tuple(now - then for now, then in zip(self.read_clocks(), before, strict=True)))

    def sees_everything(self, members: int, services: int) -> bool:
        listed = self.node.ask("service.list")["services"]
        running = sum(bool(service["holder"]) and service["standbys"] == CANDIDATES - 1 for service in listed)
        online = self.node.ask("node.status")["cluster"]["online"]
        if (online, running) != (members, services):
            raise Failed(f"{self.build} sees {online} members online, and {running} services with all standbys")
        return True


def start_members(cluster: Cluster, builds: list[pathlib.Path], voters: int, running: int) -> None:
    generate_cluster(cluster, voters)
    for i, node in enumerate(cluster[:running]):
        daemon = builds[min(i, len(builds) - 1)] / "p2posd"
        with open(node.log_path, "ab") as log:
            node.proc = subprocess.Popen([daemon, "--data-dir", node.dir],
                                         stdout=log, stderr=log)
    cluster.wait_all("healthy", cluster[:running], patience=FORMATION_S)


def start_services(stack: contextlib.ExitStack, build: pathlib.Path, nodes: list[Node], count: int) -> None:
    for number in range(count):
        for node in nodes:
            supervisor = stack.enter_context(subprocess.Popen(
                [build / "p2posctl", "--socket", node.socket, "service", "run", f"s{number}", "--term", "30s",
                 "--", "sleep", "infinity"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(supervisor.terminate)


def print_results(observers: list[Observer]) -> None:
    """The CPU time of p2posd is a mean, so that it includes work that only some requests cause."""
    print(f"{'ms per call':<30}{'median':>10}{'p95':>10}{'p2posctl CPU':>14}{'p2posd CPU':>14}")
    for observer in observers:
        latency, client, daemon = zip(*observer.samples, strict=True)
        print(f"{observer.build!s:<30}{statistics.median(latency):10.2f}{statistics.quantiles(latency, n=20)[-1]:10.2f}"
              f"{statistics.mean(client):14.2f}{statistics.mean(daemon):14.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", nargs="+", type=pathlib.Path, metavar="BUILD", help="a build directory")
    parser.add_argument("--members", type=int, default=200)
    parser.add_argument("--running", type=int, default=30)
    parser.add_argument("--voters", type=int, default=5)
    parser.add_argument("--services", type=int, default=64)
    parser.add_argument("--calls", type=int, default=300)
    parser.add_argument("--settle", type=float, default=30, help="seconds to wait before the first call")
    args = parser.parse_args()
    if not len(args.builds) + CANDIDATES <= args.voters <= args.running <= args.members:
        parser.error(f"--voters must be between {len(args.builds) + CANDIDATES} and --running, which is at most --members")
    with contextlib.ExitStack() as stack:
        hosts = [f"127.1.{i // 250}.{i % 250 + 1}" for i in range(args.members)]
        cluster = stack.enter_context(Cluster(args.members, hosts=hosts))
        start_members(cluster, args.builds, args.voters, args.running)
        observers = [Observer(build, cluster[i]) for i, build in enumerate(args.builds)]
        start_services(stack, args.builds[-1], cluster[len(observers):][:CANDIDATES], args.services)
        time.sleep(args.settle)
        wait_until("all members and services", lambda: all(
            observer.sees_everything(args.running, args.services) for observer in observers), FORMATION_S, 1)
        for _ in range(args.calls):
            for observer in observers:
                observer.measure_status()
        print_results(observers)
        for observer in observers:
            print(f"{observer.build}: {observer.node.ask('node.status')['verdict']['text']}")


if __name__ == "__main__":
    main()
