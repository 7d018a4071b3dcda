# SPDX-License-Identifier: Apache-2.0
"""Failover of a virtual IP as a client sees it: p2pos and keepalived side by side. Needs root.

    tests/bench/failover.py faults [--rounds N]    the gap and the time with two owners, for each fault
    tests/bench/failover.py cost                   CPU time and memory of a held service
    tests/bench/failover.py soak [--seconds N]     needless failovers under CPU load and packet loss

Every round gets a new network: three servers, a client and an observer, each in its own namespace. The client sends a UDP
request to the virtual IP every 5 ms, and the observer sends an ARP probe as often. They are separate hosts so that the
answers to the probes do not refresh the client's ARP cache. The contenders run at the same time, under the same load.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import re
import select
import shutil
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from lib.namespaces import Prober, open_socket  # noqa: E402
from p2pos import P2POSCTL, Cluster, Net, run, wait_until  # noqa: E402
from lib.sites import Server, Site  # noqa: E402
from timing import measure_cpu, shorten  # noqa: E402

SERVERS = 3
VIP = "10.77.0.100"
PORT = 8080
INTERVAL_S = 0.005
OBSERVE_S = 5
COST_S = shorten(30)
LOSS_PERCENT = 10
CHECK = ("--check", f"tcp://127.0.0.1:{PORT}")
AS_KEEPALIVED = ("--check-interval", "1s", "--fall", "2")  # the settings of its vrrp_script
IP_FREEBIND = 15
RTMGRP_IPV4_IFADDR, RTM_NEWADDR = 0x10, 20


class Contender(NamedTuple):
    name: str
    advert_s: float = 0  # keepalived's interval; 0 for p2pos
    options: tuple[str, ...] = ()


KEEPALIVED = [Contender("keepalived", 1), Contender("keepalived, 100 ms adverts", 0.1)]
P2POS = [Contender("p2pos"), Contender("p2pos, `--term 300ms`", options=("--term", "300ms"))]


class Application(threading.Thread):
    """Answers UDP requests to the virtual IP with the number of its server, and accepts TCP health checks."""

    def __init__(self, netns: str, number: int) -> None:
        super().__init__(daemon=True)
        self.number = number
        self.udp = open_socket(netns, socket.AF_INET, socket.SOCK_DGRAM)
        self.udp.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
        self.udp.bind((VIP, PORT))
        self.tcp = open_socket(netns, socket.AF_INET, socket.SOCK_STREAM)
        self.tcp.bind(("127.0.0.1", PORT))
        self.tcp.listen()
        self.stop_requests, self.stopper = socket.socketpair()
        self.start()

    def run(self) -> None:
        with self.udp, self.tcp, self.stop_requests:
            sockets = [self.udp, self.tcp, self.stop_requests]
            while self.stop_requests not in (ready := select.select(sockets, [], [])[0]):
                with contextlib.suppress(OSError):  # the address may have left since the request arrived
                    if self.udp in ready:
                        self.udp.sendto(bytes([self.number]), self.udp.recvfrom(16)[1])
                    if self.tcp in ready:
                        self.tcp.accept()[0].close()

    def stop(self) -> None:
        self.stopper.close()
        self.join()


class Client(threading.Thread):
    """Records every reply, and for how long two servers answer ARP."""

    def __init__(self, client_netns: str, observer_netns: str, interval_s: float = INTERVAL_S) -> None:
        super().__init__(daemon=True)
        self.interval_s = interval_s
        self.udp = open_socket(client_netns, socket.AF_INET, socket.SOCK_DGRAM)
        self.prober = Prober(observer_netns, VIP)
        self.replies: list[tuple[float, int]] = []  # time and server
        self.two_owners_s = 0.0
        self.is_running = True
        self.start()

    def run(self) -> None:
        with self.udp, contextlib.closing(self.prober):
            while self.is_running:
                began = time.monotonic()
                self.prober.ask()
                with contextlib.suppress(OSError):
                    self.udp.sendto(b"?", socket.MSG_DONTWAIT, (VIP, PORT))
                end = began + self.interval_s
                while (left := end - time.monotonic()) > 0 and select.select([self.udp], [], [], left)[0]:
                    self.replies.append((time.monotonic(), self.udp.recv(16)[0]))
                if len(self.prober.read_answerers()) > 1:
                    self.two_owners_s += time.monotonic() - began

    def stop(self) -> None:
        self.is_running = False
        self.join()


class FailoverSite(Site):
    """One network with the application on every server. Leaving `stack` removes all of it."""

    def __init__(self, stack: contextlib.ExitStack, contender: Contender) -> None:
        super().__init__(stack.enter_context(Net(SERVERS + 2)))
        self.stack, self.contender = stack, contender
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-")))
        self.applications = [Application(self.net.names[i], i) for i in range(SERVERS)]
        for application in self.applications:
            stack.callback(application.stop)
        if not contender.advert_s:
            self.cluster = stack.enter_context(Cluster(SERVERS, hosts=self.net.hosts, netns=self.net.names))
            self.cluster.form().wait_mesh()
        for slot in range(SERVERS):
            stack.callback(Server(self, slot, None if contender.advert_s else self.cluster[slot]).kill_processes)

    def start_program(self, server: int, *argv: object) -> None:
        self.servers[server].start_program(argv, self.dir / f"{server}.log", preexec_fn=os.setpgrp)

    def start_keepalived(self, server: int) -> None:
        config = self.dir / f"{server}.conf"
        config.write_text(f"""
            global_defs {{
                vrrp_version 3
                script_user root
            }}
            vrrp_script application {{
                script "/bin/bash -c ': </dev/tcp/127.0.0.1/{PORT}'"
                interval 1
                fall 2
            }}
            vrrp_instance web {{
                interface eth0
                virtual_router_id 7
                priority {150 - 25 * server}
                advert_int {self.contender.advert_s}
                virtual_ipaddress {{
                    {VIP}/16
                }}
                track_script {{
                    application
                }}
            }}\n""")
        self.start_program(server, "keepalived", "-nlP", "-f", config, "-p", f"{config}.pid", "-r", f"{config}.vrrp")

    def start_candidate(self, server: int, *options: str) -> None:
        if self.contender.advert_s:
            self.start_keepalived(server)
        else:
            self.start_program(server, P2POSCTL, "--socket", self.cluster[server].socket, "service", "run", "web",
                               "--address", f"{VIP}/16", *self.contender.options, *options)

    def start_failover(self, *options: str) -> None:
        for i in range(SERVERS):
            self.start_candidate(i, *options)
        if not self.contender.advert_s:
            wait_until("the service runs with two standbys", self.is_settled, pause=0.1)
        wait_until("one server has the address", lambda: len(self.owners()) == 1, pause=0.1)

    def is_settled(self) -> bool:
        view = self.cluster[0].rpc("service.get", service="web")
        return bool(view["state"] == "running" and view["standbys"] == SERVERS - 1)

    def owners(self) -> list[int]:
        return [i for i in range(SERVERS) if run(["ip", "-n", self.net.names[i], "address", "show", "to", VIP]).out]

    def end_application(self, server: Server) -> None:
        self.applications[server.slot].stop()

    def move(self, server: Server) -> None:
        if self.contender.advert_s:
            server.programs[0].terminate()  # it resigns with an advertisement of priority 0
        else:
            server.node.rpc("service.move", service="web")


FAULTS: dict[str, Callable[[FailoverSite, Server], object]] = {
    "holder loses power": lambda _, server: server.cut_power(),
    "application dies": FailoverSite.end_application,
    "holder is cut off from the other servers": FailoverSite.cut_off,
    "failover software freezes": lambda _, server: server.freeze(),
    "planned move": FailoverSite.move,
}


def end_program(program: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(program.pid, signal.SIGKILL)
    program.wait()


def measure_fault(contender: Contender, fault: str) -> tuple[float, float]:
    """The longest gap between replies and the time with two owners, in seconds."""
    with contextlib.ExitStack() as stack:
        site = FailoverSite(stack, contender)
        site.start_failover(*CHECK, *AS_KEEPALIVED)
        client = Client(site.net.names[SERVERS], site.net.names[SERVERS + 1])
        stack.callback(client.stop)
        wait_until("the client gets replies", lambda: client.replies)
        time.sleep(2 + random.random())  # the fault comes at any point between two renewals or advertisements
        first, client.two_owners_s = len(client.replies) - 1, 0
        FAULTS[fault](site, site.servers[client.replies[first][1]])
        time.sleep(OBSERVE_S)
        client.stop()
        times = [at for at, _ in client.replies[first:]] + [time.monotonic()]
        return max(b - a for a, b in itertools.pairwise(times)), client.two_owners_s


def describe_rounds(rounds: list[tuple[float, float]]) -> str:
    gaps, two_owners_s = [gap for gap, _ in rounds], max(two for _, two in rounds)
    if two_owners_s > OBSERVE_S / 10:
        return f"two owners for {two_owners_s:.1f} s"
    text = f"{statistics.median(gaps) * 1000:.0f} ms ({min(gaps) * 1000:.0f} to {max(gaps) * 1000:.0f})"
    return text + (f", two owners for {two_owners_s * 1000:.0f} ms" if two_owners_s else "")


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def print_header(*cells: str) -> None:
    print_row(*cells)
    print_row(*["---"] * len(cells))


def compare_faults(rounds: int, only: str) -> None:
    contenders = (KEEPALIVED if shutil.which("keepalived") else []) + P2POS
    print(f"Longest gap: median (range) of {rounds} rounds. Each round is observed for {OBSERVE_S} s.\n")
    print_header("Fault", *(c.name for c in contenders))
    with concurrent.futures.ProcessPoolExecutor(len(contenders)) as pool:
        for fault in (fault for fault in FAULTS if only in fault):
            results = [list(pool.map(measure_fault, contenders, itertools.repeat(fault))) for _ in range(rounds)]
            print_row(fault, *(describe_rounds([row[i] for row in results]) for i in range(len(contenders))))


def read_memory_mb(pid: int, *fields: str) -> float:
    text = pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text()
    return sum(int(kb) for field in fields for kb in re.findall(rf"^{field}: +(\d+)", text, re.MULTILINE)) / 1024


def measure_cost(contender: Contender, check: tuple[str, ...]) -> list[str]:
    with contextlib.ExitStack() as stack:
        site = FailoverSite(stack, contender)
        daemons = [node.proc.pid for node in site.cluster]
        time.sleep(shorten(10))
        idle, = measure_cpu(COST_S, daemons)
        site.start_failover(*check)
        time.sleep(6)  # until the first announcements are over
        supervisors = [server.programs[0].pid for server in site.servers]
        busy, own = measure_cpu(COST_S, daemons, supervisors)
        holder = supervisors[site.owners()[0]]
        return [contender.name + (", TCP check" if check else ""), f"{busy - idle:.2f} ms/s", f"{own:.2f} ms/s",
                f"{busy - idle + own:.2f} ms/s", f"{read_memory_mb(holder, 'Anonymous'):.1f} MB",
                f"{read_memory_mb(holder, 'Pss'):.1f} MB", f"{read_memory_mb(holder, 'Rss'):.1f} MB"]


def compare_costs() -> None:
    print_header("Service", "3 daemons, above idle", "3 supervisors", "Total", "Holder: anonymous", "PSS", "RSS")
    with concurrent.futures.ProcessPoolExecutor(2 * len(P2POS)) as pool:
        for row in [pool.submit(measure_cost, contender, check) for contender in P2POS for check in ((), CHECK)]:
            print_row(*row.result())


def watch_address(site: FailoverSite, seconds: float) -> Iterator[tuple[int, bool]]:
    """The server, and whether it has the virtual IP, for every change and renewal that the kernels report."""
    sockets = [site.stack.enter_context(open_socket(name, socket.AF_NETLINK, socket.SOCK_RAW))
               for name in site.net.names[:SERVERS]]
    for s in sockets:
        s.bind((0, RTMGRP_IPV4_IFADDR))
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        for s in select.select(sockets, [], [], left)[0]:
            yield sockets.index(s), struct.unpack_from("IH", s.recv(4096))[1] == RTM_NEWADDR


def count_failovers(contender: Contender, seconds: float) -> list[object]:
    with contextlib.ExitStack() as stack:
        site = FailoverSite(stack, contender)
        site.start_failover(*CHECK)
        holder = site.owners()[0]
        servers = site.net.names[:SERVERS]
        site.net.loss(LOSS_PERCENT, servers)
        owners, moves, interruptions, vacant_s, vacant_since = {holder}, 0, 0, 0.0, 0.0
        for server, has_address in watch_address(site, seconds):
            if has_address == (server in owners):
                continue
            print(f"{time.strftime('%T')} {contender.name}: server {server} {'adds' if has_address else 'removes'} "
                  f"the address; load {os.getloadavg()[0]:.1f}", file=sys.stderr, flush=True)
            if has_address:
                vacant_s += 0 if owners else time.monotonic() - vacant_since
                moves += server != holder
                holder = server
            else:
                interruptions += 1
                vacant_since = time.monotonic()
            owners ^= {server}
        vacant_s += 0 if owners else time.monotonic() - vacant_since
        rules = "".join(run(["nft", "list", "table", "inet", "fault"], netns=name).out for name in servers)
        return [contender.name, interruptions, moves, f"{vacant_s:.1f} s", sum(map(int, re.findall(r"packets (\d+)", rules)))]


def soak(seconds: float, has_idle_spinners: bool) -> None:
    with contextlib.ExitStack() as stack, concurrent.futures.ProcessPoolExecutor(len(P2POS)) as pool:
        for _ in os.sched_getaffinity(0):
            spinner = [*(["chrt", "--idle", "0"] if has_idle_spinners else []), "timeout", str(seconds + 120),
                       "sh", "-c", "while :; do :; done"]
            process = subprocess.Popen(spinner, start_new_session=True)
            stack.callback(end_program, process)
            autogroup = pathlib.Path(f"/proc/{process.pid}/autogroup")
            if has_idle_spinners and autogroup.exists():  # a session has its own share, whatever its processes' priority
                autogroup.write_text("19")
        rows = [pool.submit(count_failovers, contender, seconds) for contender in P2POS]
        loads = [os.getloadavg()[0]]
        while concurrent.futures.wait(rows, timeout=10).not_done:
            loads.append(os.getloadavg()[0])
        print(f"{seconds:.0f} s with {LOSS_PERCENT} % packet loss at every server. "
              f"Load: mean {statistics.mean(loads):.1f}, highest {max(loads):.1f}.\n")
        print_header("Service", "Interruptions", "Of which moved", "Time without the address", "Packets dropped")
        for row in rows:
            print_row(*row.result())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=("faults", "cost", "soak"), nargs="?", default="faults")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", default="", metavar="TEXT", help="run the faults whose name contains this")
    parser.add_argument("--seconds", type=float, default=3600)
    parser.add_argument("--idle-spinners", action="store_true", help="on a busy machine: use only the spare CPU time")
    args = parser.parse_args()
    if args.mode == "faults":
        compare_faults(args.rounds, args.only)
    elif args.mode == "cost":
        compare_costs()
    else:
        soak(args.seconds, args.idle_spinners)
    print(f"\nLoad at the end: {os.getloadavg()[0]:.1f}, on {len(os.sched_getaffinity(0))} cores.")


if __name__ == "__main__":
    main()
