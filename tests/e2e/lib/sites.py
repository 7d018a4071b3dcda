# SPDX-License-Identifier: Apache-2.0
"""The model of a site: servers, the switch between them, and their power.

A server is a network namespace on one port of the switch (a `Net`), with the p2posd and the programs that run in it.
Without a switch, the servers share loopback and have no link or power to lose. Subclasses add what a test runs on them.
"""
import contextlib
import os
import pathlib
import signal
import subprocess
from collections.abc import Iterable, Mapping
from typing import Any

from lib.abilities import require
from p2pos import Failed, Net, Node, find_sanitizer_report, run

Process = subprocess.Popen[bytes]
LOG_TAIL = 4000  # characters of each log that a failure prints


def list_children(pid: int) -> list[int]:
    try:
        return [int(p) for p in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:
        return []


def list_tree(pid: int) -> list[int]:
    return [pid, *(p for child in list_children(pid) for p in list_tree(child))]


def send_signal(pids: Iterable[int], sig: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, sig)


class Server:
    """`slot` is its port on the switch. `node` is its p2posd, unless a program of the server starts that."""

    second_host = ""  # an IPv6 address, if a test has added one

    def __init__(self, site: "Site", slot: int, node: Node | None = None, name: str = "") -> None:
        self.site, self.slot, self.node = site, slot, node
        self.name = name or (node.name if node else f"s{slot + 1}")
        self.netns = site.net.names[slot] if site.net else None
        self.host = site.net.hosts[slot] if site.net else "127.0.0.1"
        self.programs: list[Process] = []
        site.servers.append(self)

    def __repr__(self) -> str:
        return self.name

    def start_program(self, argv: Iterable[object], log: pathlib.Path, **options: Any) -> Process:
        """Appends the output to `log`. The options are those of subprocess.Popen."""
        enter = ["nsenter", f"--net=/run/netns/{self.netns}"] if self.netns else []  # `ip netns exec` hides the cgroups
        with log.open("ab") as file:
            program = subprocess.Popen([*enter, *map(str, argv)], stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                       **options)
        self.programs = [*(p for p in self.programs if p.poll() is None), program]
        self.site.logs.add(log)
        return program

    def list_processes(self) -> list[int]:
        assert self.netns, "a server on loopback cannot tell its processes from others"
        started = [p for program in self.programs if program.poll() is None for p in list_tree(program.pid)]
        return list(dict.fromkeys([*started, *map(int, run(["ip", "netns", "pids", self.netns]).out.split())]))

    def freeze(self) -> list[int]:
        """Stops every process, and returns their IDs."""
        pids: list[int] = []
        while fresh := [pid for pid in self.list_processes() if pid not in pids]:
            send_signal(fresh, signal.SIGSTOP)
            pids += fresh
        return pids

    def kill_processes(self) -> None:
        """Every process stops before any of them can react to the end of another."""
        send_signal(self.freeze()[::-1], signal.SIGKILL)
        for program in self.programs:
            program.wait()
        if self.node and self.node.proc:
            self.node.kill()

    def set_link(self, is_up: bool) -> None:
        run(["ip", "-n", self.site.net.hub, "link", "set", f"v{self.slot}", "up" if is_up else "down"])

    def cut_power(self) -> None:
        """The link goes first, so that no peer sees a connection close."""
        self.set_link(False)
        self.kill_processes()

    def restore_power(self) -> None:
        """Starts no process."""
        self.set_link(True)


class Site:
    """Leaving it kills the programs that still run. A sanitizer report in the log of a program fails the test."""

    def __init__(self, net: Net | None) -> None:
        if net:
            require("ptrace")  # otherwise `ip netns pids` omits p2posd, which would then survive
        self.net = net
        self.servers: list[Server] = []
        self.logs: set[pathlib.Path] = set()
        self.deaf: Mapping[Server, list[Server]] = {}
        self.loss_percent = 0

    def __enter__(self) -> "Site":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for program in (program for server in self.servers for program in server.programs):
            program.kill()
            program.wait()
        texts = {path: path.read_text(errors="replace") for path in sorted(self.logs) if path.exists()}
        reports = [f"sanitizer report in {path}:\n{report}" for path, text in texts.items()
                   if (report := find_sanitizer_report(text))]
        if failure or reports:
            for path, text in texts.items():
                print(f"--- {path}\n{text[-LOG_TAIL:]}")
        if reports:
            raise Failed("\n".join(reports))

    def set_deaf(self, deaf: Mapping[Server, list[Server]], loss_percent: int = 0) -> None:
        """Replaces all network faults: each key of `deaf` stops receiving from the servers listed for it."""
        self.deaf, self.loss_percent = deaf, loss_percent
        for slot, netns in enumerate(self.net.names):
            rules = [f"ip saddr {x.host} drop" for server, sources in deaf.items() if server.slot == slot for x in sources]
            rules += [f"ip6 saddr {x.second_host} drop" for server, sources in deaf.items() if server.slot == slot
                      for x in sources if x.second_host]
            if loss_percent:
                rules.append(f'iifname "eth0" numgen random mod 100 < {loss_percent} drop')
            self.net.rules(netns, *rules, replace=True)

    def cut_off(self, server: Server) -> None:
        """Separates it from the other servers. Other hosts on the switch, such as clients, still reach it."""
        others = [other for other in self.servers if other is not server]
        self.set_deaf({server: others, **{other: [server] for other in others}})

    def heal(self) -> None:
        self.set_deaf({})


def is_alive(pid: int | str) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False
