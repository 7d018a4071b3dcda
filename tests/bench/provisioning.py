# SPDX-License-Identifier: Apache-2.0
"""Measures how fast a script builds, grows and shrinks a cluster. Each server has a network namespace. Needs root.

    join     servers join by invitation at once, until every server sees every other; against Serf
    start    the servers of a generated cluster start at once, until each has a quorum; against Serf
    changes  admin commands run in parallel on three members, until all three have applied every change
    scale    three servers with a virtual IP grow and shrink repeatedly, while a client sends a request every 5 ms
    vanish   the same three servers lose all their non-voting members at once
    large    a lease holds and fails over among 200 servers, of which three vote; the load on a voter

With --non-voting, the servers that `join` and `scale` add do not vote, and three of those in `start` do.
With --nice, the servers that `scale` and `vanish` add yield the CPUs to the first three, as if those had their own.
In `large`, all servers but the voters and the two candidates do that.

P2POS_BUILD selects the build directory. Serf (`apt install serf`) is skipped if it is missing. All servers share the
CPUs of this machine, so compare the CPU time too. The exit code is 1 if a command fails or a change is lost.
The namespaces also share the ARP table: net.ipv4.neigh.default.gc_thresh3 must exceed the square of their number.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from failover import OBSERVE_S, VIP, Application, Client  # noqa: E402
from measure import memory_mb  # noqa: E402
from members import VOTERS, Ours, Serf, generate_cluster, sent  # noqa: E402
from p2pos import P2POSCTL, PATIENCE, Cluster, Failed, Net, Node, wait_until  # noqa: E402
from timing import cpu_ms, shorten  # noqa: E402

PERMANENT = 3  # servers of the cases `changes`, `scale` and `vanish`
SETTLE_S, HOLD_S = shorten(15), shorten(15)  # of the case `large`


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float  # of all daemons together


def read_cost(cluster: Cluster, began: float) -> Cost:
    return Cost(time.monotonic() - began, sum(cpu_ms(node.proc.pid) for node in cluster) / 1000)


def run_on_all(nodes: list[Node], action: Callable[[Node], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(action, nodes))


def lower_priority(niceness: int) -> None:
    """On Linux, this affects only the calling thread and the processes that it starts."""
    if niceness:
        os.setpriority(os.PRIO_PROCESS, 0, niceness)


def wait_for_all(what: str, nodes: list[Node], is_done: Callable[[Node], bool]) -> None:
    for node in nodes:
        wait_until(f"{node.name} {what}", lambda node=node: is_done(node))


@contextlib.contextmanager
def run_in_background(node: Node, *args: str) -> Iterator[None]:
    argv = ["ip", "netns", "exec", node.netns, P2POSCTL, "--socket", node.socket, *args]
    with open(node.log_path, "ab") as log:
        process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield
    finally:
        process.terminate()
        process.wait()


@contextlib.contextmanager
def approve_unattended(cluster: Cluster, uses: int, is_non_voting: bool, *more: str) -> Iterator[str]:
    """Yields the join string of an invitation whose servers are approved and removed automatically."""
    invitation = cluster[0].json("invite", "--ttl", "1h", "--uses", uses, *(["--non-voting"] if is_non_voting else []))
    with run_in_background(cluster[0], "member", "approve", "--invite", invitation["invite"]["id"], "--watch",
                           "--admin-key", cluster.admin_key, "--yes", *more):
        yield invitation["join"]


def boot_servers(nodes: list[Node], join_string: str, niceness: int = 0) -> None:
    def boot(node: Node) -> None:
        lower_priority(niceness)
        node.join(join_string)
        node.start(wait=False)
    run_on_all(nodes, boot)


# ---- join and start

def join_p2pos(cluster: Cluster, is_non_voting: bool) -> Cost:
    first, *others = cluster
    first.init()
    first.start().wait_state("healthy")
    with approve_unattended(cluster, len(others), is_non_voting, "--count", str(len(others))) as join_string:
        began = time.monotonic()
        boot_servers(others, join_string)
        wait_for_all("sees all", cluster.nodes, lambda node: len(set(Ours.back.findall(node.log()))) == len(others))
        return read_cost(cluster, began)


def start_p2pos(cluster: Cluster, voters: int, kind: type[Ours] = Ours) -> Cost:
    generate_cluster(cluster, voters)
    cluster[0].start()  # as for Serf, whose agents need one to join
    program = kind(cluster)
    return start_others(program, program.has_majority)


def join_serf(cluster: Cluster) -> Cost:
    program = Serf(cluster)
    program.prepare()
    return start_others(program, lambda node: len(set(Serf.back.findall(node.log()))) == len(cluster.nodes))


def start_serf(cluster: Cluster) -> Cost:
    program = Serf(cluster)
    program.prepare()
    return start_others(program, program.has_majority)


def start_others(program: Ours, is_done: Callable[[Node], bool]) -> Cost:
    began = time.monotonic()
    for node in program.cluster[1:]:
        program.start(node)
    wait_for_all("sees enough members", program.cluster.nodes, is_done)
    return read_cost(program.cluster, began)


def measure_round(net: Net, measure: Callable[[Cluster], Cost]) -> Cost:
    with Cluster(len(net.hosts), hosts=net.hosts, netns=net.names) as cluster:
        cost = measure(cluster)
        run_on_all(cluster.nodes, Node.kill)
        return cost


def compare(size: int, rounds: int, contenders: dict[str, Callable[[Cluster], Cost]]) -> None:
    for name, measure in contenders.items():
        if name == "Serf" and not shutil.which("serf"):
            print("  Serf is not installed")
            continue
        with Net(size) as net:
            costs = [measure_round(net, measure) for _ in range(rounds)]
        times = [cost.seconds for cost in costs]
        print(f"  {name:<6} median {statistics.median(times):.2f} s ({min(times):.2f} to {max(times):.2f}), "
              f"CPU time {statistics.median(cost.cpu_seconds for cost in costs):.2f} s", flush=True)


def measure_join(options: argparse.Namespace) -> None:
    print(f"{options.joiners} servers join, until all see all", flush=True)
    compare(1 + options.joiners, options.rounds,
            {"p2pos": lambda cluster: join_p2pos(cluster, options.non_voting), "Serf": join_serf})


def measure_start(options: argparse.Namespace) -> None:
    print(f"{options.servers} servers start, until quorum", flush=True)
    voters = VOTERS if options.non_voting else options.servers
    compare(options.servers, options.rounds, {"p2pos": lambda cluster: start_p2pos(cluster, voters), "Serf": start_serf})


# ---- changes

def measure_changes(options: argparse.Namespace) -> None:
    """Half of the commands add a running server, and the others remove one, so no order of them loses the quorum."""
    print(f"{options.commands} admin commands in parallel, on {PERMANENT} members", flush=True)
    size, formed = PERMANENT + options.commands, PERMANENT + options.commands // 2
    with Net(size) as net, Cluster(formed, hosts=net.hosts, netns=net.names) as cluster:
        cluster.form()
        permanent = cluster[:PERMANENT]
        added = [cluster.add(host=net.hosts[i], netns=net.names[i]) for i in range(formed, size)]
        boot_servers(added, cluster.join_string)
        wait_for_all("knows the join requests", permanent,
                     lambda node: len(node.ask("member.pending")["pending"]) == len(added))

        def change(node: Node) -> None:
            member = permanent[cluster.nodes.index(node) % PERMANENT]
            member.ctl("member", "add" if node in added else "remove", node.peer_id, "--admin-key", cluster.admin_key,
                       "--yes")
        wanted = {node.peer_id for node in permanent + added}
        began = time.monotonic()
        run_on_all(cluster[PERMANENT:], change)
        wait_for_all("has every change", permanent, lambda node: set(node.members()) == wanted)
        print(f"  all succeeded and are applied after {time.monotonic() - began:.2f} s", flush=True)


# ---- scale

def leave_and_power_off(node: Node, niceness: int) -> None:
    lower_priority(niceness)
    node.ctl("member", "leave", "--wait", "--yes", "--timeout", f"{PATIENCE:.0f}s")
    node.kill()


def grow_and_shrink(cluster: Cluster, net: Net, peak: int, join_string: str, niceness: int) -> str:
    """Every temporary server has a new data directory, and thus a new key."""
    permanent = cluster[:PERMANENT]
    temporary = [cluster.add(host=net.hosts[i], netns=net.names[i]) for i in range(PERMANENT, peak)]
    began = time.monotonic()
    boot_servers(temporary, join_string, niceness)
    cluster.wait_full(permanent + temporary)
    grown = time.monotonic()
    run_on_all(temporary, lambda node: leave_and_power_off(node, niceness))
    wait_for_all("has only the permanent members", permanent, lambda node: len(node.members()) == PERMANENT)
    return f"grew in {grown - began:.1f} s, shrank in {time.monotonic() - grown:.1f} s"


def describe_gaps(client: Client, began: float) -> str:
    times = [began, *(at for at, _ in client.replies if at > began), time.monotonic()]
    return f"longest pause between replies {1000 * max(b - a for a, b in itertools.pairwise(times)):.0f} ms"


def count_voter_changes(cluster: Cluster) -> int:
    return int(cluster[0].log().count("action=lease_voters_changed"))


@contextlib.contextmanager
def watch_virtual_ip(options: argparse.Namespace) -> Iterator[tuple[Net, Cluster, Client]]:
    """Runs a virtual IP on the permanent servers, and finally prints what a client has seen of it."""
    with contextlib.ExitStack() as stack:
        net = stack.enter_context(Net(options.peak + 2))
        if VIP in net.hosts:
            raise Failed(f"--peak is too large: a server would have the address {VIP}")
        cluster = stack.enter_context(Cluster(PERMANENT, hosts=net.hosts, netns=net.names)).form()
        for number, node in enumerate(cluster):
            stack.callback(Application(node.netns, number).stop)
            stack.enter_context(run_in_background(node, "service", "run", "web", "--address", f"{VIP}/16",
                                                  "--term", f"{options.term}s"))
        client = Client(*net.names[-2:])
        stack.callback(client.stop)
        wait_until("the virtual IP responds", lambda: client.replies)
        token, changes = cluster[0].rpc("lease.get", lease="web")["token"], count_voter_changes(cluster)
        began = time.monotonic()
        yield net, cluster, client
        time.sleep(OBSERVE_S)  # a lease that can no longer be renewed expires only later
        # The client shares the CPUs, so it also sees pauses that are no outage. The fencing token tells them apart.
        is_same_lease = cluster[0].rpc("lease.get", lease="web")["token"] == token
        print(f"  in all: {describe_gaps(client, began)}, two owners for {client.two_owners_s:.2f} s, "
              f"the lease was {'never' if is_same_lease else 'at least once'} lost, "
              f"{count_voter_changes(cluster) - changes} voter changes", flush=True)


def scale_serf(peak: int) -> None:
    with Net(peak) as net, Cluster(peak, hosts=net.hosts, netns=net.names) as cluster:
        program, permanent, temporary = Serf(cluster), cluster[:PERMANENT], cluster[PERMANENT:]
        program.prepare()
        run_on_all(permanent[1:], program.start)
        wait_for_all("sees all", permanent, lambda node: len(Serf.back.findall(node.log())) == PERMANENT)
        began = time.monotonic()
        run_on_all(temporary, program.start)
        wait_for_all("sees all", cluster.nodes, lambda node: len(set(Serf.back.findall(node.log()))) == peak)
        grown = time.monotonic()
        run_on_all(temporary, lambda node: node.proc.send_signal(signal.SIGINT))
        wait_for_all("has only the permanent members", permanent,
                     lambda node: node.log().count("EventMemberLeave") >= len(temporary))
        print(f"  Serf: grew in {grown - began:.1f} s, shrank in {time.monotonic() - grown:.1f} s", flush=True)
        run_on_all(cluster.nodes, Node.kill)


def measure_scale(options: argparse.Namespace) -> None:
    print(f"{PERMANENT} -> {options.peak} -> {PERMANENT} servers, {options.cycles} times, with a virtual IP",
          flush=True)
    uses = options.cycles * (options.peak - PERMANENT)
    with watch_virtual_ip(options) as (net, cluster, client), \
            approve_unattended(cluster, uses, options.non_voting) as join_string:
        for cycle in range(1, options.cycles + 1):
            cycle_began = time.monotonic()
            durations = grow_and_shrink(cluster, net, options.peak, join_string, options.nice)
            print(f"  cycle {cycle}: {durations}, {describe_gaps(client, cycle_began)}", flush=True)
    if shutil.which("serf"):
        scale_serf(options.peak)


# ---- vanish and large: Serf has neither a quorum nor leases

def measure_vanish(options: argparse.Namespace) -> None:
    print(f"{options.peak - PERMANENT} of {options.peak} servers vanish at once, with a virtual IP", flush=True)
    with watch_virtual_ip(options) as (net, cluster, client):
        voters = cluster[:PERMANENT]
        others = [cluster.add(host=net.hosts[i], netns=net.names[i]) for i in range(PERMANENT, options.peak)]
        with approve_unattended(cluster, len(others), True) as join_string:
            boot_servers(others, join_string, options.nice)
            cluster.wait_full()
        time.sleep(OBSERVE_S)
        states = [node.log().count("action=runtime_state") for node in voters]
        began = time.monotonic()
        run_on_all(others, Node.freeze)  # the kernel would report a killed process
        wait_for_all("sees them offline", voters, lambda node: len(set(Ours.gone.findall(node.log()))) >= len(others))
        print(f"  all are offline after {time.monotonic() - began:.1f} s, {describe_gaps(client, began)}", flush=True)
        run_on_all(others, Node.kill)
        if states != [node.log().count("action=runtime_state") for node in voters]:
            raise Failed("a voter has changed its state")


class Prioritized(Ours):
    """At equal priority, each voter would have to serve all others with a hundredth of a core."""

    def start(self, node: Node) -> None:
        super().start(node)
        if node in self.cluster[VOTERS:-2]:
            os.setpriority(os.PRIO_PROCESS, node.proc.pid, 19)


def measure_large(options: argparse.Namespace) -> None:
    print(f"{options.members} servers, of which {VOTERS} vote, and a term of {options.term} s", flush=True)
    with Net(options.members) as net, Cluster(options.members, hosts=net.hosts, netns=net.names) as cluster:
        voter, (standby, holder) = cluster[0], cluster[-2:]
        print(f"  all are healthy after {start_p2pos(cluster, VOTERS, Prioritized).seconds:.1f} s", flush=True)
        time.sleep(SETTLE_S)
        command = ("lease", "run", "work", "--term", f"{options.term}s", "--", "sleep", "600")

        def read_token(node: Node) -> object:
            lease = voter.rpc("lease.get", lease="work")
            return lease["holder"] == node.peer_id and lease["token"]
        with run_in_background(holder, *command):
            token = wait_until("the lease is held", lambda: read_token(holder))
            with run_in_background(standby, *command):
                cpu_before, sent_before = cpu_ms(voter.proc.pid), sent(voter)
                time.sleep(HOLD_S)
                print(f"  a voter: {max(memory_mb(node.proc.pid)[0] for node in cluster[:VOTERS]):.1f} MB, "
                      f"{(cpu_ms(voter.proc.pid) - cpu_before) / HOLD_S:.1f} ms of CPU time per second, "
                      f"{(sent(voter) - sent_before) / HOLD_S / 1000:.1f} kB/s sent", flush=True)
                if read_token(holder) != token:
                    raise Failed("the lease was lost")
                began = time.monotonic()
                holder.freeze()
                wait_until("the standby holds the lease", lambda: read_token(standby))
                print(f"  held for {HOLD_S:g} s, failed over in {time.monotonic() - began:.2f} s", flush=True)
                run_on_all(cluster.nodes, Node.freeze)  # otherwise the last ones are busy with the others' failures
                run_on_all(cluster.nodes, Node.kill)


CASES = {"join": measure_join, "start": measure_start, "changes": measure_changes, "scale": measure_scale,
         "vanish": measure_vanish, "large": measure_large}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE", help="default: all")
    parser.add_argument("--non-voting", action="store_true", help="join, start and scale: use non-voting members")
    for name, default, meaning in (("joiners", 20, "join: servers besides the first"),
                                   ("servers", 50, "start: servers"),
                                   ("rounds", 3, "join and start: repetitions"),
                                   ("commands", 20, "changes: admin commands"),
                                   ("peak", 30, "scale and vanish: servers at the peak"),
                                   ("nice", 0, "scale and vanish: niceness of the added servers"),
                                   ("members", 200, "large: servers"),
                                   ("term", 1, "scale, vanish and large: the lease term in seconds"),
                                   ("cycles", 10, "scale: repetitions")):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help=f"{meaning} (default {default})")
    options = parser.parse_args()
    if not set(options.cases) <= set(CASES):
        parser.error(f"the cases are {', '.join(CASES)}")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    code = 0
    for case in options.cases or CASES:
        try:
            CASES[case](options)
        except Failed as failure:
            print(f"  {case} failed: {failure}", flush=True)
            code = 1
    return code


if __name__ == "__main__":
    sys.exit(main())
