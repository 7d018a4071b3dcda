# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL failover on three servers in network namespaces. Needs root.

    tests/bench/postgres.py compare [--rounds N]                 time until writes resume: p2pos and Patroni with etcd
    tests/bench/postgres.py failovers [--count N] [--term TIME]  lost commits and double primaries with --synchronous

A client writes to each server over its Unix socket, so it also reaches a primary that is cut off from the network.
A power cut takes the server's link down and kills all its processes. It does not drop the page cache.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from p2pos import Cluster, Net, run, wait_until  # noqa: E402
from postgres_site import AS_POSTGRES, BIN, Session, Site, Writer, count_overlaps, make_directory, make_template  # noqa: E402

SERVERS = 3
PAUSE_S = 0.01
PATIENCE_S = 180
PATRONI_PORT = 5432


def kill_all(netns: str) -> None:
    while pids := run(["ip", "netns", "pids", netns]).out.split():
        for signum in (signal.SIGSTOP, signal.SIGKILL):  # no process gets to react to the death of another
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signum)


def set_link(net: Net, server: int, state: str) -> None:
    run(["ip", "-n", net.hub, "link", "set", f"v{server}", state])


def cut_power(net: Net, server: int) -> None:
    set_link(net, server, "down")
    kill_all(net.names[server])


def start_writers(stack: contextlib.ExitStack, sockets: list[tuple[pathlib.Path, int]]) -> list[Writer]:
    writers = [Writer(directory, port, i, PAUSE_S) for i, (directory, port) in enumerate(sockets)]
    for writer in writers:
        stack.callback(writer.stop)
    return writers


def wait_for_commit(writers: list[Writer], since: float) -> tuple[int, float]:
    """The server and the time of the first acknowledged commit that began after `since`."""
    def find() -> list[tuple[int, float]]:
        return [(w.number, next(done for _, sent, done in w.commits if sent > since))
                for w in writers if w.commits and w.commits[-1][1] > since]
    found: list[tuple[int, float]] = wait_until("a commit", find, PATIENCE_S)
    return found[0]


def start_p2pos(stack: contextlib.ExitStack, net: Net, *options: str) -> tuple[Site, list[Writer]]:
    cluster = stack.enter_context(Cluster(SERVERS, hosts=net.hosts, netns=net.names)).form()
    site = Site(stack, cluster)
    for copy in site.copies:
        copy.start_service(*options)
    site.wait_settled(site.copies[0], site.copies[1:], "--synchronous" in options)
    return site, start_writers(stack, [(copy.base, copy.port) for copy in site.copies])


def start_patroni(stack: contextlib.ExitStack, net: Net) -> list[Writer]:
    """Only addresses, paths and users are configured."""
    base = make_directory(stack)
    peers = ",".join(f"s{i}=http://{host}:2380" for i, host in enumerate(net.hosts))

    def start(server: int, *argv: object) -> None:
        with open(base / f"{server}.log", "ab") as log:
            program = subprocess.Popen(["ip", "netns", "exec", net.names[server], *AS_POSTGRES, *map(str, argv)], cwd="/",
                                       env={"PATH": "/usr/sbin:/usr/bin"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        stack.callback(program.wait)
        stack.callback(program.kill)

    def query(server: int, sql: str) -> list[str]:
        with contextlib.closing(Session(base / f"s{server}", PATRONI_PORT)) as session:
            return list(session.query(sql))

    for i, host in enumerate(net.hosts):
        run([*AS_POSTGRES, "mkdir", base / f"s{i}"])
        start(i, "etcd", "--name", f"s{i}", "--data-dir", base / f"etcd{i}", "--initial-cluster", peers,
              "--listen-peer-urls", f"http://{host}:2380", "--initial-advertise-peer-urls", f"http://{host}:2380",
              "--listen-client-urls", f"http://{host}:2379", "--advertise-client-urls", f"http://{host}:2379")
    for i, host in enumerate(net.hosts):
        (base / f"s{i}.yml").write_text(json.dumps({
            "scope": "db", "name": f"s{i}", "restapi": {"listen": f"{host}:8008", "connect_address": f"{host}:8008"},
            "etcd3": {"hosts": [f"{h}:2379" for h in net.hosts]}, "bootstrap": {"dcs": {}},
            "postgresql": {
                "listen": f"{host}:{PATRONI_PORT}", "connect_address": f"{host}:{PATRONI_PORT}", "bin_dir": str(BIN),
                "data_dir": f"{base}/data{i}", "pgpass": f"{base}/pgpass{i}", "pg_hba": [
                    "local all all trust", "host all all all trust", "host replication all all trust"],
                "parameters": {"unix_socket_directories": f"{base}/s{i}", "dynamic_shared_memory_type": "mmap"},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "repl"}}}}))
        start(i, "patroni", base / f"s{i}.yml")
        if i == 0:
            wait_until("Patroni's primary", lambda: query(0, "select 1 from pg_roles where rolname = 'repl'"), PATIENCE_S, 0.5)
    wait_until("Patroni's standbys", lambda: query(0, "select count(*) from pg_stat_replication where state = 'streaming'")
               == [str(SERVERS - 1)], PATIENCE_S, 0.5)
    query(0, "create table log (x bigint)")
    return start_writers(stack, [(base / f"s{i}", PATRONI_PORT) for i in range(SERVERS)])


def measure_power_cut(contender: str) -> float:
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(SERVERS))
        writers = start_patroni(stack, net) if contender == "Patroni" else start_p2pos(stack, net)[1]
        time.sleep(10 + 10 * random.random())  # both have published their state, and are anywhere in a renewal period
        primary, _ = wait_for_commit(writers, time.monotonic())
        began = time.monotonic()
        cut_power(net, primary)
        return wait_for_commit([w for w in writers if w.number != primary], began)[1] - began


def describe_times(times: list[float]) -> str:
    return f"{statistics.median(times):.1f} s ({min(times):.1f} to {max(times):.1f})"


def compare(rounds: int) -> None:
    contenders = ("p2pos", "Patroni")
    make_template()  # here, because a worker process would not remove it
    with concurrent.futures.ProcessPoolExecutor(len(contenders)) as pool:
        results = []
        for _ in range(rounds):
            results.append(list(pool.map(measure_power_cut, contenders)))
            print(*(f"{name} {s:.1f} s" for name, s in zip(contenders, results[-1])), sep=", ", flush=True)
    print(f"\nFrom the power cut to the next commit: median (range) of {rounds} rounds.")
    for i, name in enumerate(contenders):
        print(f"| {name} | {describe_times([row[i] for row in results])} |")


class Faults:
    """Each method causes a fault at a server, and returns the function that repairs it."""

    def __init__(self, site: Site, net: Net, options: tuple[str, ...]) -> None:
        self.site, self.net, self.options = site, net, options

    def boot(self, server: int) -> None:
        copy = self.site.copies[server]
        set_link(self.net, server, "up")
        copy.stop_service()
        copy.node.stop()
        copy.node.start()
        copy.start_service(*self.options)

    def cut_power(self, server: int) -> Callable[[], None]:
        cut_power(self.net, server)
        return functools.partial(self.boot, server)

    def cut_off(self, server: int) -> Callable[[], None]:
        self.net.split([server], [i for i in range(SERVERS) if i != server])
        return self.net.heal

    def freeze(self, server: int) -> Callable[[], None]:
        copy = self.site.copies[server]

        def send(signum: int) -> None:
            for process in (copy.supervisor, copy.node.proc):
                assert process
                process.send_signal(signum)
        send(signal.SIGSTOP)
        return functools.partial(send, signal.SIGCONT)

    def restart_postgres(self, server: int) -> Callable[[], None]:
        """The server is back during the failover, and its init system starts PostgreSQL without asking for the lease."""
        repair = self.cut_power(server)
        set_link(self.net, server, "up")
        wait_until("the old primary starts", lambda: self.site.copies[server].start_postgres() or True, pause=0.2)
        return repair


def run_failovers(count: int, term: str) -> bool:
    options = ("--synchronous", "--term", term)
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(SERVERS))
        site, writers = start_p2pos(stack, net, *options)
        faults = Faults(site, net, options)
        kinds = {"power cut": faults.cut_power, "partition": faults.cut_off, "p2pos freezes": faults.freeze,
                 "returning primary": faults.restart_postgres}
        times: dict[str, list[float]] = {name: [] for name in kinds}
        lost: set[str] = set()
        for number in range(count):
            name = list(kinds)[number % len(kinds)]
            time.sleep(random.random())
            old, _ = wait_for_commit(writers, time.monotonic())
            began = time.monotonic()
            repair = kinds[name](old)
            new, resumed = wait_for_commit([w for w in writers if w.number != old], began)
            repair()
            primary = site.copies[new]
            site.wait_settled(primary, [copy for copy in site.copies if copy is not primary], is_synchronous=True)
            acknowledged = {str(row) for w in writers for row, *_ in w.commits}
            lost |= acknowledged - set(primary.query("select x from log"))
            times[name].append(resumed - began)
            print(f"{number + 1}: {name} at server {old}; server {new} commits after {resumed - began:.1f} s; all are back "
                  f"after {time.monotonic() - began:.1f} s; {len(lost)} of {len(acknowledged)} commits lost; "
                  f"load {os.getloadavg()[0]:.1f}", flush=True)
        for writer in writers:
            writer.stop()
        overlaps = count_overlaps(writers)
        print(f"\n{count} failovers with --term {term}: {len(lost)} acknowledged commits lost, {overlaps} writes accepted "
              f"by a second primary. The last timeline is {site.read_record(site.copies[0])['timeline']}.")
        for name in (name for name in kinds if times[name]):
            print(f"| {name} | {len(times[name])} | {describe_times(times[name])} |")
        return not lost and not overlaps


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=("compare", "failovers"))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--term", default="10s")
    args = parser.parse_args()
    is_safe = True
    if args.mode == "compare":
        compare(args.rounds)
    else:
        is_safe = run_failovers(args.count, args.term)
    print(f"\nLoad at the end: {os.getloadavg()[0]:.1f}, on {len(os.sched_getaffinity(0))} cores.")
    return 0 if is_safe else 1


if __name__ == "__main__":
    sys.exit(main())
