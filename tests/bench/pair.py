# SPDX-License-Identifier: Apache-2.0
"""A pair of servers as a client sees it: p2pos with --tiebreaker and keepalived side by side. Needs root.

    tests/bench/pair.py [--rounds N] [--only TEXT]
    tests/bench/pair.py --random 300 [--pairs N] [--seed N]

Every round gets a new network: two servers, a gateway, a client and an observer. failover.py describes the client and the
observer. The contenders run at the same time, with their default timers.

--random injects overlapping faults into pairs with two networks instead (pair_faults.py), and exits with 1 if p2pos has two
owners while the servers can talk. A fault takes about 5 s, and the pairs share the faults.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import multiprocessing
import os
import pathlib
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from failover import VIP, Application, Client, describe_rounds, print_header, print_row  # noqa: E402
from p2pos import P2POSCTL, Cluster, Net, run, wait_until  # noqa: E402
from pair_faults import SETTLE_S, Result, run_faults  # noqa: E402
from lib.sites import Server, Site  # noqa: E402

SERVERS, GATEWAY, CLIENT, OBSERVER = 2, 2, 3, 4
OBSERVE_S = 6
KEEPALIVED, P2POS = "keepalived", "p2pos, `--tiebreaker`"


def make_keepalived_config(slot: int) -> str:
    return f"""
        global_defs {{
            vrrp_version 3
        }}
        vrrp_instance web {{
            interface eth0
            virtual_router_id 7
            priority {150 - 25 * slot}
            virtual_ipaddress {{
                {VIP}/16
            }}
        }}\n"""


class Pair(Site):
    """Leaving `stack` removes all of it."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack.enter_context(Net(OBSERVER + 1)))
        self.stack = stack
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-")))
        for slot in range(SERVERS):
            stack.callback(Application(self.net.names[slot], slot).stop)

    def start_keepalived(self) -> None:
        for slot in range(SERVERS):
            server, config = Server(self, slot), self.dir / f"{slot}.conf"
            self.stack.callback(server.kill_processes)
            config.write_text(make_keepalived_config(slot))
            server.start_program(["keepalived", "-nlP", "-f", config, "-p", f"{config}.pid", "-r", f"{config}.vrrp"],
                                 self.dir / f"{slot}.log", preexec_fn=os.setpgrp)
        wait_until("the first server has the address", lambda: self.list_owners() == [0], pause=0.1)

    def start_p2pos(self) -> None:
        cluster = self.stack.enter_context(Cluster(SERVERS, hosts=self.net.hosts, netns=self.net.names))
        cluster.form().wait_mesh()
        for slot, node in enumerate(cluster):
            server = Server(self, slot, node)
            self.stack.callback(server.kill_processes)
            server.start_program([P2POSCTL, "--socket", node.socket, "service", "run", "web", "--address", f"{VIP}/16",
                                  "--tiebreaker", self.net.hosts[GATEWAY]],
                                 self.dir / f"{slot}.log", preexec_fn=os.setpgrp)
        wait_until("the service runs under a lease, with a standby",
                   lambda: any(s["level"] == "ok" for s in cluster[0].rpc("service.list")["services"]), pause=0.1)

    def list_owners(self) -> list[int]:
        return [i for i in range(SERVERS) if run(["ip", "-n", self.net.names[i], "address", "show", "to", VIP]).out]


# Each gets the pair, the holder and the standby.
FAULTS: dict[str, Callable[[Pair, Server, Server], object]] = {
    "holder loses power": lambda _, holder, __: holder.cut_power(),
    "standby loses power": lambda _, __, standby: standby.cut_power(),
    "cluster traffic is blocked": lambda pair, holder, _: pair.cut_off(holder),
    "failover software freezes": lambda _, holder, __: holder.freeze(),
}


def measure_fault(contender: str, fault: str) -> tuple[float, float]:
    """The longest gap between replies and the time with two owners, in seconds."""
    with contextlib.ExitStack() as stack:
        pair = Pair(stack)
        if contender == KEEPALIVED:
            pair.start_keepalived()
        else:
            pair.start_p2pos()
        client = Client(pair.net.names[CLIENT], pair.net.names[OBSERVER])
        stack.callback(client.stop)
        wait_until("the client gets replies", lambda: client.replies)
        time.sleep(2 + random.random())  # the fault comes at any point between two renewals or advertisements
        first, client.two_owners_s = len(client.replies) - 1, 0
        holder = client.replies[first][1]
        FAULTS[fault](pair, pair.servers[holder], pair.servers[1 - holder])
        time.sleep(OBSERVE_S)
        client.stop()
        times = [at for at, _ in client.replies[first:]] + [time.monotonic()]
        return max(b - a for a, b in itertools.pairwise(times)), client.two_owners_s


def measure_random_faults(contenders: list[str], count: int, pairs: int, seed: int) -> bool:
    """Returns whether p2pos has kept its guarantee."""
    shares = [len(range(i, count, pairs)) for i in range(pairs)]
    with concurrent.futures.ProcessPoolExecutor(len(contenders) * pairs, multiprocessing.get_context("spawn")) as pool:
        jobs = {name: [pool.submit(run_faults, make_keepalived_config if name == KEEPALIVED else None, seed + i, share)
                       for i, share in enumerate(shares)] for name in contenders}
        results = {name: [job.result() for job in jobs[name]] for name in contenders}
    rows: dict[str, Callable[[list[Result]], str]] = {
        "two owners while they can talk": lambda rs: (
            f"{sum(len(r.violations) for r in rs)} times, {sum(r.violation_s for r in rs):.1f} s"),
        "two owners at other times": lambda rs: f"{sum(r.apart_s for r in rs):.1f} s",
        "one owner": lambda rs: f"{sum(r.one_owner_s for r in rs):.0f} s",
        "pairs with one owner at the end": lambda rs: f"{sum(r.has_recovered for r in rs)} of {len(rs)}",
    }
    print(f"Seed {seed}. Two servers can talk once a network has worked between them for {SETTLE_S:.0f} s.\n")
    print_header(f"{count} random faults on {pairs} pairs", *contenders)
    for title, describe in rows.items():
        print_row(title, *(describe(results[name]) for name in contenders))
    for i, result in enumerate(results[P2POS]):
        for violation in result.violations:
            print(f"p2pos had two owners with the seed {seed + i}, {violation}")
    return all(r.has_recovered and not r.violations for r in results[P2POS])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", default="", metavar="TEXT", help="run the faults whose name contains this")
    parser.add_argument("--random", type=int, metavar="N", help="inject so many random faults instead")
    parser.add_argument("--pairs", type=int, default=3, help="for --random: pairs of each contender that run side by side")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="for --random")
    args = parser.parse_args()
    contenders = [KEEPALIVED, P2POS] if shutil.which("keepalived") else [P2POS]
    if args.random:
        sys.exit(0 if measure_random_faults(contenders, args.random, args.pairs, args.seed) else 1)
    print(f"Longest gap: median (range) of {args.rounds} rounds. Each round is observed for {OBSERVE_S} s.\n")
    print_header("Fault in a pair", *contenders)
    with concurrent.futures.ProcessPoolExecutor(len(contenders)) as pool:
        for fault in (fault for fault in FAULTS if args.only in fault):
            rounds = [list(pool.map(measure_fault, contenders, itertools.repeat(fault))) for _ in range(args.rounds)]
            print_row(fault, *(describe_rounds([row[i] for row in rounds]) for i in range(len(contenders))))
    print(f"\nLoad at the end: {os.getloadavg()[0]:.1f}, on {len(os.sched_getaffinity(0))} cores.")


if __name__ == "__main__":
    main()
