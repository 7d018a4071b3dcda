# SPDX-License-Identifier: Apache-2.0
"""Whether a virtual IP stays up and in place through disturbances: p2pos and keepalived side by side. Needs root.

    tests/bench/failover_steady.py [--only REGEX] [--rounds N] [--rows-at-once N] [--logs DIR]

Each row and contender gets its own site of failover.py, with default timers. The holder has the highest priority. The outage
is the sum of the client's gaps above 100 ms, and a move is a change of the server that answers it. A removal is counted
whenever a server deletes the address.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import multiprocessing
import os
import pathlib
import random
import re
import select
import shutil
import signal
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterable
from typing import NamedTuple

from failover import (  # extends sys.path
    KEEPALIVED,
    P2POS,
    SERVERS,
    VIP,
    Client,
    Contender,
    FailoverSite,
    print_header,
    print_row,
    watch_address,
)
from lib.namespaces import open_socket
from lib.sites import send_signal
from p2pos import run, wait_until

HOLDER, OTHERS = 0, (1, 2)
CLIENT, GATEWAY = SERVERS, SERVERS + 1  # the gateway is also the observer
INTERVAL_S = 0.02
GAP_S = 0.1
REBOOT_S = 5
CALM_S = 90  # the longest wait for the usual term
BARRIER_S = 180  # the longest wait for the other sites
UPLOADS, UPLOAD_PORT = 12, 9
ETH_P_ALL, SOL_PACKET, PACKET_VNET_HDR = 3, 263, 15


class SteadySite(FailoverSite):
    def __init__(self, stack: contextlib.ExitStack, contender: Contender, has_tiebreaker: bool) -> None:
        super().__init__(stack, contender)
        self.options = ("--tiebreaker", self.net.hosts[GATEWAY]) if has_tiebreaker else ()
        self.broken_uploads: list[OSError] = []
        self.is_over = threading.Event()
        self.threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor(2 * UPLOADS))
        self.tasks: list[concurrent.futures.Future[None]] = []
        stack.callback(self.is_over.set)

    def start_task(self, task: Callable[..., None], *args: object) -> None:
        """The task must return when `is_over` is set."""
        self.tasks.append(self.threads.submit(task, self, *args))

    def start_with_priority(self, server: int) -> None:
        self.start_candidate(server, "--priority", str(150 - 25 * server), *self.options)

    def start_in_order(self) -> None:
        self.start_with_priority(HOLDER)
        wait_until("the first server has the address", lambda: self.owners() == [HOLDER], pause=0.3)
        for server in OTHERS:
            self.start_with_priority(server)
        if not self.contender.advert_s:
            wait_until("the service runs with two standbys", self.is_settled, pause=0.3)

    def has_usual_term(self) -> bool:
        """A late renewal during the setup lengthens the term for a while, which would hide short disturbances."""
        if self.contender.advert_s or "--term" in self.contender.options:
            return True
        return bool(self.cluster[HOLDER].rpc("lease.get", lease="web")["term_ms"] == 1000)

    def configure_switch(self, *commands: str) -> None:
        run(["ip", "-n", self.net.hub, "-batch", "-"], stdin="\n".join(commands) + "\n")


# ---- full ports ----

def receive_uploads(site: SteadySite, listeners: list[socket.socket]) -> None:
    uploads: list[socket.socket] = []
    while not site.is_over.wait(0.01):
        for s in select.select(listeners + uploads, [], [], 0)[0]:
            if s in listeners:
                uploads.append(s.accept()[0])
                continue
            with contextlib.suppress(OSError):
                if s.recv(1 << 20):
                    continue
            uploads.remove(s)
            s.close()
    for s in listeners + uploads:
        s.close()


def upload(site: SteadySite) -> None:
    while not site.is_over.wait(0.2):
        with open_socket(site.net.names[CLIENT], socket.AF_INET, socket.SOCK_STREAM) as s:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")  # BBR would keep the queue short
            s.setblocking(False)
            s.connect_ex((VIP, UPLOAD_PORT))
            try:
                while not site.is_over.is_set():
                    if select.select([], [s], [], 0.5)[1]:
                        s.send(bytes(65536))
            except OSError as error:
                site.broken_uploads.append(error)


def fill_ports(queue_ms: int, site: SteadySite) -> None:
    """The switch has one queue per port, which ignores the priority of a packet."""
    listeners = [open_socket(name, socket.AF_INET, socket.SOCK_STREAM) for name in site.net.names[:SERVERS]]
    for server, listener in enumerate(listeners):
        listener.bind(("", UPLOAD_PORT))
        listener.listen()
        run(["tc", "qdisc", "add", "dev", f"v{server}", "root", "tbf", "rate", "10mbit", "burst", "16k",
             "latency", f"{queue_ms}ms"], netns=site.net.hub)
    run(["ip", "-n", site.net.names[CLIENT], "link", "set", "eth0", "gso_max_segs", "1"])
    site.start_task(receive_uploads, listeners)
    for _ in range(UPLOADS):
        site.start_task(upload)
    wait_until("the holder's port overflows", lambda: re.search(
        r"dropped [1-9]", run(["tc", "-s", "qdisc", "show", "dev", f"v{HOLDER}"], netns=site.net.hub).out), pause=1)


# ---- a far server ----

def delay_frames(site: SteadySite, ends: list[socket.socket], delay_s: float) -> None:
    """Stands in for netem, which some kernels lack."""
    frames: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
    with ends[0], ends[1]:
        while not site.is_over.is_set():
            timeout_s = max(frames[0][0] - time.monotonic(), 0) if frames else delay_s
            for end in select.select(ends, [], [], timeout_s)[0]:
                frame, sender = end.recvfrom(1 << 17)
                if sender[2] != socket.PACKET_OUTGOING:
                    frames.append((time.monotonic() + delay_s, ends[1 - ends.index(end)], frame))
            while frames and frames[0][0] <= time.monotonic():
                _, end, frame = frames.popleft()
                end.send(frame)


def need_far_server(round_trip_ms: int, site: SteadySite) -> None:
    far, near = OTHERS
    site.configure_switch("link add cable up type veth peer name port", "link set port master br0 up")
    ends = [open_socket(site.net.hub, socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
    for end, interface in zip(ends, (f"v{far}", "cable")):
        end.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)  # keeps offloaded checksums and segments valid
        end.bind((interface, ETH_P_ALL))
    site.configure_switch(f"link set v{far} nomaster")
    site.start_task(delay_frames, ends, round_trip_ms / 2000)
    time.sleep(5)
    site.servers[near].cut_power()


# ---- other disturbances ----

def stall(servers: Iterable[int], seconds: float, site: SteadySite) -> None:
    """Stops the failover software. The kernel and the application continue."""
    pids = [pid for server in servers for pid in site.servers[server].list_processes()]
    send_signal(pids, signal.SIGSTOP)
    time.sleep(seconds)
    send_signal(pids, signal.SIGCONT)


def stop_switch(seconds: float, site: SteadySite) -> None:
    """Every cable keeps its carrier."""
    ports = range(len(site.net.names))
    site.configure_switch(*(f"link set v{port} nomaster" for port in ports))
    time.sleep(seconds)
    site.configure_switch(*(f"link set v{port} master br0" for port in ports))


def reboot_others(site: SteadySite) -> None:
    for server in OTHERS:
        site.servers[server].cut_power()
    time.sleep(REBOOT_S)
    for server in OTHERS:
        site.servers[server].restore_power()
        if not site.contender.advert_s:
            site.cluster[server].start()
        site.start_with_priority(server)


def cut_holders_power(site: SteadySite) -> None:
    site.servers[HOLDER].cut_power()


def shrink(site: SteadySite) -> None:
    for server in OTHERS:
        if not site.contender.advert_s:
            site.cluster[HOLDER].json("member", "remove", site.cluster[server].peer_id,
                                      "--admin-key", site.cluster.admin_key, "--yes")
        site.servers[server].cut_power()
        time.sleep(2)


class Row(NamedTuple):
    disturb: Callable[[SteadySite], None]
    seconds: float = 12  # of observation, from the start of the disturbance
    has_tiebreaker: bool = False


ROWS = {
    **{f"Uploads fill a queue of {ms} ms": Row(functools.partial(fill_ports, ms), 50) for ms in (300, 500)},
    **{f"The only other server is {ms} ms away": Row(functools.partial(need_far_server, ms), 50) for ms in (250, 500)},
    **{f"Both other servers stall for {s} s": Row(functools.partial(stall, OTHERS, s)) for s in (1, 5)},
    **{f"The holder stalls for {s} s": Row(functools.partial(stall, [HOLDER], s)) for s in (0.5, 2, 5)},
    **{f"The switch stops forwarding for {s} s": Row(functools.partial(stop_switch, s), 15) for s in (2, 5)},
    "Both other servers reboot": Row(reboot_others, 15),
    "Both other servers reboot, with `--tiebreaker`": Row(reboot_others, 15, has_tiebreaker=True),
    "The cluster shrinks to one server": Row(shrink),
    "The holder loses power": Row(cut_holders_power),
}


# ---- measuring ----

class Result(NamedTuple):
    outage_s: float
    moves: int
    removals: int
    two_owners_s: float
    broken_uploads: int
    owners: list[int]  # at the end
    log: str


def observe(site: SteadySite, client: Client, row: Row) -> Result:
    first, client.two_owners_s = len(client.replies) - 1, 0
    if client.replies[first][1] != HOLDER:
        raise RuntimeError("the address has moved before the disturbance; the machine is too busy")
    site.start_task(row.disturb)
    removals = sum(not has_address for _, has_address in watch_address(site, row.seconds))
    client.stop()
    times, servers = zip(*client.replies[first:])
    gaps = [b - a for a, b in itertools.pairwise([*times, time.monotonic()])]
    logs = sorted(site.logs) + [server.node.log_path for server in site.servers if server.node]
    return Result(sum(gap for gap in gaps if gap > GAP_S), sum(a != b for a, b in itertools.pairwise(servers)),
                  removals, client.two_owners_s, len(site.broken_uploads), site.owners(),
                  "".join(f"--- {path}\n{path.read_text(errors='replace')}" for path in logs))


def measure_row(contender: Contender, row: Row, barrier: threading.Barrier | None = None) -> Result:
    """Sites that share the `barrier` are not built or removed while another one is being measured."""
    barrier = barrier or threading.Barrier(1)
    with contextlib.ExitStack() as stack:
        stack.push(lambda failure, *_: barrier.abort() if failure else None)
        site = SteadySite(stack, contender, row.has_tiebreaker)
        barrier.wait()
        site.start_in_order()
        client = Client(site.net.names[CLIENT], site.net.names[GATEWAY], INTERVAL_S)
        stack.callback(client.stop)
        wait_until("the client gets replies", lambda: client.replies)
        wait_until("the service has its usual term", site.has_usual_term, CALM_S, pause=1)
        barrier.wait()
        time.sleep(2 + random.random())  # the disturbance comes at any point between two renewals or advertisements
        result = observe(site, client, row)
        site.is_over.set()
        for task in site.tasks:
            task.result()
        barrier.wait()
    return result


def measure_rows(names: list[str], contenders: list[Contender]) -> dict[tuple[str, Contender], Result]:
    cells = list(itertools.product(names, contenders))
    with multiprocessing.Manager() as manager, concurrent.futures.ProcessPoolExecutor(len(cells)) as pool:
        barrier = manager.Barrier(len(cells), timeout=BARRIER_S)
        futures = [pool.submit(measure_row, contender, ROWS[name], barrier) for name, contender in cells]
        for future in futures:
            if not isinstance(future.exception(), threading.BrokenBarrierError):
                future.result()  # raises the error that has broken the barrier
        return {cell: future.result() for cell, future in zip(cells, futures)}


def describe_results(results: list[Result]) -> str:
    parts = [f"{statistics.median(r.outage_s for r in results):.1f} s"]
    for noun, count in (("move", max(r.moves for r in results)), ("removal", max(r.removals for r in results)),
                        ("broken upload", max(r.broken_uploads for r in results))):
        if count or noun == "move":
            parts.append(f"{count} {noun}{'' if count == 1 else 's'}")
    if two_owners_s := max(r.two_owners_s for r in results):
        parts.append(f"two owners for {two_owners_s:.2f} s")
    return ", ".join(parts)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="REGEX", help="run the rows whose name matches")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--rows-at-once", type=int, default=4, metavar="N")
    parser.add_argument("--logs", type=pathlib.Path, metavar="DIR", help="keep the servers' logs there")
    args = parser.parse_args()
    contenders = (KEEPALIVED[:1] if shutil.which("keepalived") else []) + P2POS[:1]
    names = [name for name in ROWS if re.search(args.only, name)]
    if not names:
        parser.error("--only matches none of these rows:\n" + "\n".join(ROWS))
    print(f"Rounds: {args.rounds}. Each cell has the median outage, and the highest of the other values.\n")
    print_header("Disturbance", *(c.name for c in contenders))
    for start in range(0, len(names), args.rows_at_once):
        batch = names[start:start + args.rows_at_once]
        rounds = [measure_rows(batch, contenders) for _ in range(args.rounds)]
        for name in batch:
            print_row(name, *(describe_results([results[name, c] for results in rounds]) for c in contenders))
            if args.logs:
                args.logs.mkdir(parents=True, exist_ok=True)
                text = "".join(results[name, c].log for results in rounds for c in contenders)
                (args.logs / (re.sub(r"\W+", "-", name) + ".log")).write_text(text)
    print(f"\nLoad at the end: {os.getloadavg()[0]:.1f}, on {len(os.sched_getaffinity(0))} cores.")


if __name__ == "__main__":
    main()
