# SPDX-License-Identifier: Apache-2.0
"""Random faults on a pair with two networks, for `pair.py --random`.

The address and the tiebreaker are on eth0, and the cluster uses eth1. Faults overlap. Each server is asked for the address
on its own cable, so a server behind a dead switch port counts as an owner too.
"""
import contextlib
import dataclasses
import math
import os
import pathlib
import random
import select
import signal
import socket
import struct
import tempfile
import threading
import time
from collections.abc import Callable

from failover import VIP
from lib.namespaces import open_socket
from lib.sites import Server, Site, send_signal
from p2pos import P2POSCTL, Cluster, Net, run, wait_until

SERVERS, GATEWAY = 2, 2
ETH_P_ALL, ETH_P_ARP = 0x0003, 0x0806
SAMPLE_S = 0.02
SETTLE_S = 2.0  # two terms: after a repair, the servers have so long to find each other
PAUSE_S = (0.2, 4.4)  # after a fault, and after the repairs that follow it
REPAIR_PROBABILITY = 0.65  # for each fault, after each pause

Repair = Callable[[], object]


@dataclasses.dataclass
class Result:
    faults: int = 0
    violations: list[str] = dataclasses.field(default_factory=list)  # two owners although they could talk
    violation_s: float = 0
    apart_s: float = 0  # two owners at other times
    one_owner_s: float = 0
    has_recovered: bool = False


class Cable:
    """The switch's end of a server's eth0."""

    def __init__(self, net: Net, slot: int) -> None:
        self.port = f"v{slot}"
        self.socket = open_socket(net.hub, socket.AF_PACKET, socket.SOCK_DGRAM)
        self.socket.bind((self.port, ETH_P_ALL))  # a socket for ARP gets nothing from a port of a bridge
        self.mac = self.socket.getsockname()[4]

    def ask(self) -> None:
        request = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1) + self.mac + bytes(10) + socket.inet_aton(VIP)
        with contextlib.suppress(OSError):  # no carrier
            self.socket.sendto(request, (self.port, ETH_P_ARP, 0, 0, b"\xff" * 6))

    def has_answer(self) -> bool:
        found = False
        while select.select([self.socket], [], [], 0)[0]:
            with contextlib.suppress(OSError):
                packet, sender = self.socket.recvfrom(64)
                found |= sender[1] == ETH_P_ARP and packet[6:8] == b"\0\2" and packet[18:24] == self.mac
        return found


class FaultyPair(Site):
    """Leaving `stack` removes all of it. Without `keepalived`, the text of its configuration, it runs p2pos."""

    def __init__(self, stack: contextlib.ExitStack, keepalived: Callable[[int], str] | None) -> None:
        self.hosts = stack.enter_context(Net(GATEWAY + 1))
        super().__init__(self.hosts)
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-")))
        self.keepalived = keepalived
        self.repairs: dict[str, Repair] = {}  # by the part that is broken
        self.names: dict[str, str] = {}
        self.contact_since = {"eth0": 0.0, "eth1": 0.0}
        backend = self.hosts.second()
        cluster = None if keepalived else stack.enter_context(Cluster(SERVERS, hosts=backend, netns=self.hosts.names))
        if cluster:
            cluster.form().wait_mesh()
        self.cables = [Cable(self.hosts, slot) for slot in range(SERVERS)]
        for slot in range(SERVERS):
            stack.callback(self.cables[slot].socket.close)
            stack.callback(Server(self, slot, cluster[slot] if cluster else None).kill_processes)
            if cluster:
                run(self.make_command(slot, "add", "--address", f"{VIP}/16", "--tiebreaker", self.hosts.hosts[GATEWAY],
                                      "--priority", str(20 - 10 * slot)), netns=self.hosts.names[slot])
        for server in self.servers:
            self.start_software(server)

    def make_command(self, slot: int, verb: str, *options: str) -> list[str]:
        node = self.servers[slot].node
        assert node
        return [str(P2POSCTL), "--socket", str(node.socket), "service", verb, "web", "--dir", f"{self.dir}/{slot}", *options]

    def start_software(self, server: Server) -> None:
        """Starts what does not run."""
        if server.node and not server.node.running:
            server.node.start()
        if any(program.poll() is None for program in server.programs):
            return
        if self.keepalived:
            config = self.dir / f"{server.slot}.conf"
            config.write_text(self.keepalived(server.slot))
            argv = ["keepalived", "-nlP", "-f", str(config), "-p", f"{config}.pid", "-r", f"{config}.vrrp"]
        else:
            argv = self.make_command(server.slot, "run")
        server.start_program(argv, self.dir / f"{server.slot}.log", preexec_fn=os.setpgrp)

    def count_owners(self) -> int:
        """The kernels answer before the call that sends the request returns."""
        for cable in self.cables:
            cable.has_answer()
        answers = []
        for cable in (*self.cables, self.cables[0]):  # a handover between two requests must not look like two owners
            cable.ask()
            answers.append(cable.has_answer())
        return 2 if all(answers) else int(any(answers))

    # ---- faults: each returns its repair

    def set_port(self, port: str, *settings: str) -> None:
        run(["ip", "-n", self.hosts.hub, "link", "set", port, *settings])

    def kill_port(self, port: str, bridge: str) -> Repair:
        self.set_port(port, "nomaster")
        return lambda: self.set_port(port, "master", bridge)

    def unplug(self, port: str) -> Repair:
        self.set_port(port, "down")
        return lambda: self.set_port(port, "up")

    def isolate_servers(self) -> Repair:
        """Each still reaches the tiebreaker."""
        rules = "".join(f'iifname "v{a}" oifname "v{b}" drop\n' for a, b in ((0, 1), (1, 0)))
        run(["nft", "-f", "-"], netns=self.hosts.hub,
            stdin=f"table bridge fault {{\nchain forward {{\ntype filter hook forward priority 0;\n{rules}}}\n}}\n")
        return lambda: run(["nft", "delete", "table", "bridge", "fault"], netns=self.hosts.hub)

    def cut_power(self, server: Server) -> Repair:
        def set_links(state: str) -> None:
            for interface in ("eth0", "eth1"):
                run(["ip", "-n", self.hosts.names[server.slot], "link", "set", interface, state])

        def boot() -> None:
            run(["ip", "-n", self.hosts.names[server.slot], "address", "flush", "to", VIP])
            set_links("up")
            self.start_software(server)
        set_links("down")
        server.kill_processes()
        return boot

    def freeze(self, server: Server) -> Repair:
        pids = server.freeze()
        return lambda: send_signal(pids, signal.SIGCONT)

    def end_daemon(self, server: Server, sig: signal.Signals) -> Repair:
        if server.node:
            server.node.stop(sig)
        else:
            server.programs[-1].send_signal(sig)
            server.programs[-1].wait()
        return lambda: self.start_software(server)

    def list_faults(self) -> list[tuple[str, str, Callable[[], Repair]]]:
        """The part that breaks, the name of the fault, and what injects it."""
        def of_server(s: Server) -> list[tuple[str, str, Callable[[], Repair]]]:
            return [(f"eth0 {s.slot}", "passes nothing", lambda: self.kill_port(f"v{s.slot}", "br0")),
                    (f"eth0 {s.slot}", "has no carrier", lambda: self.unplug(f"v{s.slot}")),
                    (f"eth1 {s.slot}", "passes nothing", lambda: self.kill_port(f"w{s.slot}", "br1")),
                    (f"eth1 {s.slot}", "has no carrier", lambda: self.unplug(f"w{s.slot}")),
                    (f"server {s.slot}", "has no power", lambda: self.cut_power(s)),
                    (f"server {s.slot}", "is frozen", lambda: self.freeze(s)),
                    (f"server {s.slot}", "has a killed daemon", lambda: self.end_daemon(s, signal.SIGKILL)),
                    (f"server {s.slot}", "has a stopped daemon", lambda: self.end_daemon(s, signal.SIGTERM))]
        isolation = ("eth0 switch", "isolates the servers", self.isolate_servers)
        return [*(fault for s in self.servers for fault in of_server(s)), isolation, isolation, isolation,
                ("tiebreaker", "is down", lambda: self.kill_port(f"v{GATEWAY}", "br0"))]

    # ---- who can talk

    def update_contact(self) -> None:
        """The cluster's network needs both daemons. On the clients' network, the kernels answer for themselves."""
        for network, parts in ("eth0", ("eth0",)), ("eth1", ("eth1", "server")):
            if any(part.startswith(parts) for part in self.names):
                self.contact_since[network] = math.inf
            else:
                self.contact_since[network] = min(self.contact_since[network], time.monotonic())

    def can_talk(self) -> bool:
        return time.monotonic() - min(self.contact_since.values()) > SETTLE_S

    def inject(self, part: str, name: str, fault: Callable[[], Repair]) -> None:
        self.names = {**self.names, part: name}
        self.update_contact()
        self.repairs[part] = fault()

    def repair(self, part: str) -> None:
        self.repairs.pop(part)()
        self.names = {other: name for other, name in self.names.items() if other != part}
        self.update_contact()


def watch_owners(pair: FaultyPair, result: Result, stop: threading.Event) -> None:
    last, was_violation = time.monotonic(), False
    while not stop.wait(SAMPLE_S):
        could_talk, owners, now = pair.can_talk(), pair.count_owners(), time.monotonic()
        is_violation = owners > 1 and could_talk and pair.can_talk()
        if is_violation and not was_violation:
            faults = ", ".join(f"{part} {name}" for part, name in pair.names.items())
            result.violations.append(f"after fault {result.faults}: {faults or 'all is repaired'}")
        if is_violation:
            result.violation_s += now - last
        elif owners > 1:
            result.apart_s += now - last
        elif owners == 1:
            result.one_owner_s += now - last
        last, was_violation = now, is_violation


def run_faults(keepalived: Callable[[int], str] | None, seed: int, count: int) -> Result:
    """The same seed gives every contender the same faults."""
    rng, result, stop = random.Random(seed), Result(), threading.Event()
    with contextlib.ExitStack() as stack:
        pair = FaultyPair(stack, keepalived)
        wait_until("a server has the address", lambda: pair.count_owners() == 1, pause=0.1)
        watcher = threading.Thread(target=watch_owners, args=(pair, result, stop))
        watcher.start()
        try:
            while result.faults < count:
                pair.inject(*rng.choice([fault for fault in pair.list_faults() if fault[0] not in pair.repairs]))
                result.faults += 1
                time.sleep(rng.uniform(*PAUSE_S))
                for part in list(pair.repairs):
                    if rng.random() < REPAIR_PROBABILITY or result.faults == count:
                        pair.repair(part)
                time.sleep(rng.uniform(*PAUSE_S))
            time.sleep(2 * SETTLE_S)
        finally:
            stop.set()
            watcher.join()
        result.has_recovered = pair.count_owners() == 1
    return result
