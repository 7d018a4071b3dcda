# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL failover on three servers in network namespaces. Needs root.

    tests/bench/postgres.py compare [--case CASE]... [--rounds N]   time without commits: p2pos, and Patroni with etcd
    tests/bench/postgres.py failovers [--count N] [--term TIME]     lost commits and double primaries
    tests/bench/postgres.py release [--rounds N]                    time without commits when the last standby shuts down
    tests/bench/postgres.py random [--count N] [--seed N]           the same for random faults, actions of a DBA and restores

A client writes to each server over its Unix socket, so it also reaches a primary that is cut off from the network.
A power cut takes the server's link down and kills all its processes. It does not drop the page cache.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import json
import math
import os
import pathlib
import random
import shutil
import signal
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from p2pos import Failed, Net, run, wait_until  # noqa: E402
from postgres_faults import Faults  # noqa: E402
from postgres_random import run_random  # noqa: E402
from postgres_setup import PATIENCE_S, SERVERS, start_site, start_writers, wait_for_commit  # noqa: E402
from lib.postgres_site import (  # noqa: E402
    AS_POSTGRES,
    BIN,
    PASSWORD,
    Session,
    Writer,
    count_overlaps,
    kill_processes_in,
    make_directory,
    make_template,
)
from lib.sites import Server, Site, send_signal  # noqa: E402

PATRONI_PORT = 5432
CONTENDERS = ("p2pos", "Patroni")
CASES = ("power-cut", "move", "move-subscriber", "frozen-postmaster", "hung-disk")
# For both contenders. No checkpoint happens by itself during a round.
SETTINGS = {"wal_level": "logical", "wal_log_hints": "on", "max_wal_size": "8GB", "checkpoint_timeout": "1h"}


@dataclasses.dataclass
class Contender:
    """Three running servers, of which the first is the primary."""
    site: Site
    sockets: list[tuple[pathlib.Path, int]]
    move: Callable[[int, int], object]  # from one server to another
    addresses: list[str]  # at which a subscriber reaches each server while it is the primary

    def query(self, server: int, sql: str) -> list[str]:
        with contextlib.closing(Session(*self.sockets[server], PATIENCE_S)) as session:
            return list(session.query(sql))

    def wait_replayed(self, primary: int) -> None:
        position, = self.query(primary, "select pg_current_wal_flush_lsn()")
        sql = f"select pid from pg_stat_replication where replay_lsn >= '{position}'"
        wait_until("the standbys replay", lambda: len(self.query(primary, sql)) >= SERVERS - 1, PATIENCE_S, 0.2)


def start_p2pos(stack: contextlib.ExitStack, net: Net, disk: pathlib.Path | None, options: tuple[str, ...]) -> Contender:
    address = f"{net.hosts[0].rpartition('.')[0]}.200"
    settings = "".join(f"{key} = '{value}'\n" for key, value in (SETTINGS | {"listen_addresses": "*"}).items())
    site = start_site(stack, net, ("--address", f"{address}/24", *options), settings, [disk] if disk else [])

    def move(old: int, new: int) -> None:
        wait_until("the standbys are ready", lambda: site.read_view(site.copies[old])["standbys"] == SERVERS - 1, pause=0.2)
        site.copies[old].node.ctl("service", "move", "db", site.copies[new].node.peer_id)
    return Contender(site, [(copy.base, copy.port) for copy in site.copies], move, [address] * SERVERS)


def start_patroni(stack: contextlib.ExitStack, net: Net, disk: pathlib.Path | None) -> Contender:
    """Patroni's own settings are the defaults. PostgreSQL is configured as it is for p2pos."""
    base = make_directory(stack)
    peers = ",".join(f"s{i}=http://{host}:2380" for i, host in enumerate(net.hosts))

    site = stack.enter_context(Site(net))
    servers = [Server(site, slot) for slot in range(SERVERS)]

    def start(server: int, *argv: object) -> None:
        servers[server].start_program([*AS_POSTGRES, *argv], base / f"{server}.log", cwd="/", env={"PATH": "/usr/sbin:/usr/bin"})

    def move(old: int, new: int) -> None:
        """Patroni refuses until the standby has published its state."""
        wait_until("Patroni switches over", lambda: "Successfully" in run(
            ["patronictl", "-c", base / f"s{old}.yml", "switchover", "--candidate", f"s{new}", "--force"],
            netns=net.names[old]).out, PATIENCE_S, 1)

    contender = Contender(site, [(base / f"s{i}", PATRONI_PORT) for i in range(SERVERS)], move, net.hosts)
    query = contender.query
    for i, host in enumerate(net.hosts):
        run([*AS_POSTGRES, "mkdir", base / f"s{i}"])
        start(i, "etcd", "--name", f"s{i}", "--data-dir", base / f"etcd{i}", "--initial-cluster", peers,
              "--listen-peer-urls", f"http://{host}:2380", "--initial-advertise-peer-urls", f"http://{host}:2380",
              "--listen-client-urls", f"http://{host}:2379", "--advertise-client-urls", f"http://{host}:2379")
    for i, host in enumerate(net.hosts):
        (base / f"s{i}.yml").write_text(json.dumps({
            "scope": "db", "name": f"s{i}", "restapi": {"listen": f"{host}:8008", "connect_address": f"{host}:8008"},
            "etcd3": {"hosts": [f"{h}:2379" for h in net.hosts]},
            "bootstrap": {"dcs": {"postgresql": {"parameters": SETTINGS}}, "initdb": [{"wal-segsize": "1"}]},
            "postgresql": {
                "listen": f"{host}:{PATRONI_PORT}", "connect_address": f"{host}:{PATRONI_PORT}", "bin_dir": str(BIN),
                "data_dir": f"{disk if disk and i == 0 else base}/data{i}", "pgpass": f"{base}/pgpass{i}", "pg_hba": [
                    "local all all trust", "host all all all trust", "host replication all all trust"],
                "parameters": {"unix_socket_directories": f"{base}/s{i}", "dynamic_shared_memory_type": "mmap"},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "repl"}}}}))
        start(i, "patroni", base / f"s{i}.yml")
        if i == 0:
            wait_until("Patroni's primary", lambda: query(0, "select 1 from pg_roles where rolname = 'repl'"), PATIENCE_S, 0.5)
    wait_until("Patroni's standbys", lambda: query(0, "select count(*) from pg_stat_replication where state = 'streaming'")
               == [str(SERVERS - 1)], PATIENCE_S, 0.5)
    query(0, "create table log (x bigint)")
    return contender


def make_disk(stack: contextlib.ExitStack) -> pathlib.Path:
    """A file system of its own, which can be frozen."""
    base: pathlib.Path = make_directory(stack)
    disk = base / "disk"
    disk.mkdir()
    run(["mkfs.ext4", "-q", base / "image", "1G"])
    run(["mount", "-o", "loop,noatime", base / "image", disk])
    stack.callback(run, ["umount", "--lazy", disk])
    stack.callback(kill_processes_in, disk)
    shutil.chown(disk, "postgres")
    return disk


def write_wal(c: Contender, megabytes: int) -> None:
    c.query(0, "create table ballast (x text)")
    while int(c.query(0, "select pg_current_wal_lsn() - redo_lsn from pg_control_checkpoint()")[0]) < megabytes * 10**6:
        c.query(0, "truncate ballast; insert into ballast select repeat('x', 1000) from generate_series(1, 20000)")
    c.wait_replayed(0)


def measure_fault(stack: contextlib.ExitStack, c: Contender, case: str, disk: pathlib.Path | None,
                  args: argparse.Namespace) -> float:
    """Until a new session commits, because sessions outlive a frozen postmaster."""
    if case == "power-cut":
        write_wal(c, args.wal)
    wait_for_commit(start_writers(stack, c.sockets[:1]), time.monotonic())
    time.sleep(10 + 10 * random.random())  # both have published their state, and are anywhere in a renewal period
    postmaster = [int(c.query(0, "select pg_read_file('postmaster.pid')")[0].split()[0])]
    began = time.monotonic()
    if disk:
        stack.callback(run, ["fsfreeze", "--unfreeze", disk])
        run(["fsfreeze", "--freeze", disk])
    elif case == "frozen-postmaster":
        stack.callback(send_signal, postmaster, signal.SIGCONT)
        send_signal(postmaster, signal.SIGSTOP)
    else:
        c.site.servers[0].cut_power()
    try:
        return wait_for_commit(start_writers(stack, c.sockets), began, args.limit)[1] - began
    except Failed:
        return math.inf


def start_subscriber(c: Contender, primary: int, slot: str) -> None:
    directory, port = c.sockets[primary]
    c.query(primary, f"select pg_create_logical_replication_slot('{slot}', 'test_decoding')")
    c.site.servers[primary - 1].start_program(
        [f"{BIN}/pg_recvlogical", "-h", c.addresses[primary], "-p", port, "-U", "repl", "-d", "postgres", "-S", slot,
         "--start", "--no-loop", "-s", 1, "-F", 1, "-f", directory / slot],
        directory / "subscriber.log", env=os.environ | {"PGPASSWORD": PASSWORD})
    wait_until("the subscriber receives", lambda: (directory / slot).exists() and (directory / slot).stat().st_size)


def measure_move(c: Contender, writers: list[Writer], slot: str | None) -> float:
    """The longest time between two commits."""
    old, _ = wait_for_commit(writers, time.monotonic())
    new = (old + 1) % SERVERS
    c.wait_replayed(old)
    if slot:
        start_subscriber(c, old, slot)
    _, began = wait_for_commit(writers, time.monotonic())
    c.move(old, new)
    wait_for_commit([writers[new]], began)
    times: list[float] = sorted(done for w in writers for *_, done in w.commits if done >= began)
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def measure_case(case: str, args: argparse.Namespace, name: str) -> list[float]:
    """All moves happen on one site. A fault uses its site up, so it gives one time."""
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(SERVERS))
        disk = make_disk(stack) if case == "hung-disk" else None
        options = ("--term", args.term)
        c = start_patroni(stack, net, disk) if name == "Patroni" else start_p2pos(stack, net, disk, options)
        if not case.startswith("move"):
            return [measure_fault(stack, c, case, disk, args)]
        writers = start_writers(stack, c.sockets)
        return [measure_move(c, writers, None if case == "move" else f"feed{i}") for i in range(args.rounds)]


def describe_times(times: list[float]) -> str:
    return f"{statistics.median(times):.1f} s ({min(times):.1f} to {max(times):.1f})"


def compare(args: argparse.Namespace) -> None:
    contenders = (args.only,) if args.only else CONTENDERS
    make_template()  # here, because a worker process would not remove it
    print(f"Time without commits: median (range) of {args.rounds} rounds; inf: none within {args.limit} s. "
          f"A power cut follows {args.wal} MB of WAL.\n| Case | {' | '.join(contenders)} |", flush=True)
    with concurrent.futures.ProcessPoolExecutor(len(contenders)) as pool:
        for case in args.case or CASES:
            results: list[list[float]] = [[] for _ in contenders]
            while len(results[0]) < args.rounds:
                for times, more in zip(results, pool.map(functools.partial(measure_case, case, args), contenders)):
                    times.extend(more)
            print(f"| {case} | {' | '.join(map(describe_times, results))} |", flush=True)


def measure_releases(rounds: int, term: str) -> None:
    times = []
    with contextlib.ExitStack() as stack:
        site = start_site(stack, stack.enter_context(Net(SERVERS)), ("--term", term))
        primary, standby, witness = site.copies
        witness.stop_service(signal.SIGTERM)
        witness.stop_postgres()
        writers = start_writers(stack, [(primary.base, primary.port)])
        for _ in range(rounds):
            site.wait_settled(primary, [standby])
            time.sleep(1 + random.random())
            _, began = wait_for_commit(writers, time.monotonic())
            standby.stop_service(signal.SIGTERM)
            standby.stop_postgres()
            wait_for_commit(writers, time.monotonic())
            times.append(max(done - sent for _, sent, done in writers[0].commits if done >= began))
            standby.start_service("--term", term)
    print(f"The longest commit, in {rounds} rounds: {statistics.median(times):.2f} s ({min(times):.2f} to {max(times):.2f})")


def run_failovers(count: int, term: str) -> bool:
    options = ("--term", term)
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(SERVERS))
        site = start_site(stack, net, options)
        writers = start_writers(stack, [(copy.base, copy.port) for copy in site.copies])
        faults = Faults(site, options)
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
            site.wait_settled(primary, [copy for copy in site.copies if copy is not primary])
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
    parser.add_argument("mode", choices=("compare", "failovers", "random", "release"))
    parser.add_argument("--case", action="append", choices=CASES, help="default: all")
    parser.add_argument("--only", choices=CONTENDERS, help="measure one contender; P2POS_BUILD selects the build")
    parser.add_argument("--step", action="append", metavar="NAME", help="draw only this step of `random`")
    parser.add_argument("--small-wal", choices=("archive", "no-archive"), help="recycle the WAL all the time in `random`")
    parser.add_argument("--logs", type=pathlib.Path, metavar="DIR", help="keep the logs of `random`")
    parser.add_argument("--wal", type=int, default=1000, metavar="MB", help="written before a power cut")
    parser.add_argument("--limit", type=int, default=60, metavar="SECONDS", help="to wait for a commit after a fault")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--term", default="10s", help="of p2pos; the ttl of Patroni is 30s")
    args = parser.parse_args()
    is_safe = True
    if args.mode == "compare":
        compare(args)
    elif args.mode == "release":
        measure_releases(args.rounds, args.term)
    elif args.mode == "random":
        is_safe = run_random(args.count, args.term, args.seed, args.step, args.logs, args.small_wal)
    else:
        is_safe = run_failovers(args.count, args.term)
    print(f"\nLoad at the end: {os.getloadavg()[0]:.1f}, on {len(os.sched_getaffinity(0))} cores.")
    return 0 if is_safe else 1


if __name__ == "__main__":
    sys.exit(main())
