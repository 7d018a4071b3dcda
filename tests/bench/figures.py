# SPDX-License-Identifier: Apache-2.0
"""Measures the figures of the README for compare.py, and prints one JSON object per row. Needs root.

P2POS_BUILD selects the build directory. An alternative that is not installed is left out.
"""
import argparse
import concurrent.futures
import functools
import json
import math
import shutil
import statistics
import time
from collections.abc import Callable
from typing import Any

import failover  # extends sys.path
import failover_scale
import members
import postgres
import provisioning
from p2pos import Cluster, Net, Node


def print_row(job: str, unit: str, ours: float, peer: str, theirs: float | None = None) -> None:
    """The text "inf" stands for an outage that does not end, or that ends with two owners."""
    ours_, theirs_ = ("inf" if value == math.inf else value for value in (ours, theirs))
    print(json.dumps({"job": job, "unit": unit, "ours": ours_, "peer": None if theirs is None else peer,
                      "theirs": theirs_}), flush=True)


def select(options: argparse.Namespace, ours: list[Any], program: str, theirs: list[Any]) -> list[Any]:
    return ours + theirs if shutil.which(program) and not options.alone else ours


def run_side_by_side(measure: Callable[[Any], Any], contenders: list[Any]) -> list[Any]:
    with concurrent.futures.ProcessPoolExecutor(len(contenders)) as pool:
        return list(pool.map(measure, contenders))


def measure_five(options: argparse.Namespace, kind: type[members.Ours]) -> list[float]:
    with Net(5) as net, Cluster(5, hosts=net.hosts, netns=net.names) as cluster:
        program = kind(cluster)
        members.start_all(program)
        time.sleep(30 if options.short else 90)
        idle = members.idle(cluster.nodes, 15 if options.short else 30)
        times = [statistics.median(members.measure_detection(program, net, cluster[1 + i], how)
                                   for i in range(options.rounds)) for how in ("killed", "cut off")]
        provisioning.run_on_all(cluster.nodes, Node.kill)
        return [*times, idle["idle: resident memory, MB"], idle["idle: CPU time, ms/s"]]


def print_members(options: argparse.Namespace) -> None:
    found = run_side_by_side(functools.partial(measure_five, options), select(options, [members.Ours], "serf", [members.Serf]))
    rows = (("5 members detect a killed daemon", "s"), ("5 members detect a disconnected server", "s"),
            ("Memory of an idle node of 5", "MB"), ("CPU time of an idle node of 5", "ms/s"))
    for (job, unit), (ours, *theirs) in zip(rows, zip(*found)):
        print_row(job, unit, ours, "Serf", *theirs)


def measure_outage(fault: str, rounds: int, contender: failover.Contender) -> float:
    gaps, two_owners = zip(*(failover.measure_fault(contender, fault) for _ in range(rounds)))
    return math.inf if max(two_owners) > failover.OBSERVE_S / 10 else float(statistics.median(gaps))


def print_virtual_ip(options: argparse.Namespace) -> None:
    for job, fault, timers in (("power loss", "holder loses power", 0),
                               ("power loss, fast timers", "holder loses power", 1),
                               ("the application dies", "application dies", 0),
                               ("partition", "holder is cut off from the other servers", 0)):
        contenders = select(options, [failover.P2POS[timers]], "keepalived", [failover.KEEPALIVED[timers]])
        ours, *theirs = run_side_by_side(functools.partial(measure_outage, fault, options.rounds), contenders)
        print_row(f"Outage of a virtual IP: {job}", "s", ours, "keepalived", *theirs)


def measure_power_cut(contender: tuple[str, str]) -> float:
    name, term = contender
    return float(postgres.measure_case("power-cut", argparse.Namespace(term=term, wal=0, limit=60), name)[0])


def print_postgres(options: argparse.Namespace) -> None:
    postgres.make_template()  # here, because a worker process would not remove it
    contenders = select(options, [("p2pos", "10s"), ("p2pos", "30s")], "patroni", [("Patroni", "")])
    default, equal, *theirs = run_side_by_side(measure_power_cut, contenders)
    print_row("Outage of PostgreSQL: power loss", "s", default, "Patroni", *theirs)
    print_row("Outage of PostgreSQL: power loss, 30 s lease", "s", equal, "Patroni", *theirs)


def print_services(options: argparse.Namespace) -> None:
    services = [[f"10.77.128.{1 + n}"] for n in range(64)]
    ours, *theirs = (failover_scale.measure_power_loss(contender, services, 2 if options.short else 5)[1]
                     for contender in select(options, failover.P2POS[:1], "keepalived", failover.KEEPALIVED[:1]))
    print_row("Idle CPU time with 64 virtual IP services", "ms/s", ours, "keepalived", *theirs)


def print_start(options: argparse.Namespace) -> None:
    starts = select(options, [functools.partial(provisioning.start_p2pos, voters=voters) for voters in (50, members.VOTERS)],
                    "serf", [provisioning.start_serf])
    with Net(50) as net:
        rounds = [[provisioning.measure_round(net, start).seconds for start in starts] for _ in range(options.rounds)]
    all_vote, three_vote, *theirs = map(statistics.median, zip(*rounds))
    print_row("50 servers start, until quorum", "s", all_vote, "Serf", *theirs)
    print_row("50 servers start, 3 of them vote", "s", three_vote, "Serf", *theirs)


TABLES = {"members": print_members, "virtual-ip": print_virtual_ip, "postgres": print_postgres,
          "services": print_services, "start": print_start}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("table", choices=TABLES)
    parser.add_argument("--short", action="store_true", help="one round instead of three, and shorter waits")
    parser.add_argument("--alone", action="store_true", help="leave out the alternatives")
    options = parser.parse_args()
    options.rounds = 1 if options.short else 3
    TABLES[options.table](options)


if __name__ == "__main__":
    main()
