# SPDX-License-Identifier: Apache-2.0
"""Compares the failover of `p2posctl lease run`, `etcdctl lock` and keepalived.

Five hosts (network namespaces) on one switch run the same command under each tool. The benchmark measures a clean
handover, the time until another host takes over from a partitioned holder, and how long two holders overlap within
30 s. Needs root, and Debian's etcd-server, etcd-client and keepalived for their rows.

    sudo python3 tests/bench/leases.py [ROUNDS]

This measures the CPU time that a held lease costs, on all five nodes and in its `lease run`:

    python3 tests/bench/leases.py cost
"""
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Protocol

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from p2pos import P2POSCTL, Cluster, Net, run, wait_until  # noqa: E402
from timing import measure_cpu, shorten  # noqa: E402

SIZE = 5
TERM_S = 10
HOLDERS = 20  # leases in the cost measurement
COST_S = shorten(20)


class Kind(Protocol):
    name: str

    def start(self, i: int) -> None: ...
    def stop(self, i: int) -> None: ...
    def is_active(self, i: int) -> bool: ...
    def close(self) -> None: ...


class Command:
    """A tool that runs a command while it holds the lock."""

    def __init__(self, net: Net, directory: pathlib.Path) -> None:
        self.net, self.dir = net, directory
        self.running: dict[int, subprocess.Popen[bytes]] = {}

    def argv(self, i: int) -> list[str]:
        raise NotImplementedError

    def start(self, i: int) -> None:
        note = self.dir / f"pid{i}"
        note.unlink(missing_ok=True)
        act = ["sh", "-c", f"echo $$ >{note}; exec sleep 1000"]
        self.running[i] = subprocess.Popen(["ip", "netns", "exec", self.net.names[i], *self.argv(i), *act],
                                           stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                           stderr=subprocess.DEVNULL)

    def stop(self, i: int) -> None:
        p = self.running.pop(i)
        p.send_signal(signal.SIGTERM)
        p.wait()

    def is_active(self, i: int) -> bool:
        note = self.dir / f"pid{i}"
        pid = note.read_text().strip() if note.exists() else ""
        return bool(pid) and pathlib.Path(f"/proc/{pid}").exists()

    def close(self) -> None:
        for i in sorted(self.running, key=self.is_active):  # the holder last, or a successor would start meanwhile
            self.stop(i)


class P2pos(Command):
    name = "p2posctl lease run"

    def __init__(self, net: Net, directory: pathlib.Path) -> None:
        super().__init__(net, directory)
        self.cluster = Cluster(SIZE, hosts=net.hosts, netns=net.names)
        self.cluster.form()

    def argv(self, i: int) -> list[str]:
        return [str(P2POSCTL), "--socket", str(self.cluster[i].socket), "lease", "run", "bench", "--"]

    def close(self) -> None:
        super().close()
        self.cluster.__exit__(None, None, None)


class Etcd(Command):
    name = "etcdctl lock"

    def __init__(self, net: Net, directory: pathlib.Path) -> None:
        super().__init__(net, directory)
        every = ",".join(f"n{i}=http://{h}:2380" for i, h in enumerate(net.hosts))
        self.servers = [subprocess.Popen(
            ["ip", "netns", "exec", net.names[i], "etcd", "--name", f"n{i}", "--data-dir", str(directory / f"etcd{i}"),
             "--listen-peer-urls", f"http://{h}:2380", "--initial-advertise-peer-urls", f"http://{h}:2380",
             "--listen-client-urls", f"http://{h}:2379", "--advertise-client-urls", f"http://{h}:2379",
             "--initial-cluster", every], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            for i, h in enumerate(net.hosts)]
        wait_until("etcd is healthy", lambda: run(["env", "ETCDCTL_API=3", "etcdctl", "--endpoints",
                                                   f"http://{net.hosts[0]}:2379", "endpoint", "health"],
                                                  netns=net.names[0], check=False).code == 0)

    def argv(self, i: int) -> list[str]:
        return ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", f"http://{self.net.hosts[i]}:2379", "lock",
                f"--ttl={TERM_S}", "--", "bench"]

    def stop(self, i: int) -> None:
        if self.is_active(i):  # etcdctl waits for its command and does not stop it
            run(["kill", (self.dir / f"pid{i}").read_text().strip()], check=False)
        super().stop(i)

    def close(self) -> None:
        super().close()
        for s in self.servers:
            s.kill()
            s.wait()


class Keepalived(Command):
    name = "keepalived"

    def start(self, i: int) -> None:
        note, config = self.dir / f"master{i}", self.dir / f"keepalived{i}.conf"
        note.unlink(missing_ok=True)
        script = self.dir / f"notify{i}.sh"
        script.write_text(f'#!/bin/sh\n[ "$3" = MASTER ] && touch {note} || rm -f {note}\n')
        script.chmod(0o700)
        config.write_text(f"global_defs {{ script_user root\n enable_script_security }}\n"
                          f"vrrp_instance bench {{ interface eth0\n virtual_router_id 7\n priority {100 + i}\n"
                          f"nopreempt\n state BACKUP\n advert_int 1\n virtual_ipaddress {{ 10.98.99.1/16 }}\n notify {script} }}\n")
        self.running[i] = subprocess.Popen(
            ["ip", "netns", "exec", self.net.names[i], "keepalived", "-n", "-P", "-f", str(config), "-p",
             str(self.dir / f"k{i}"), "-r", str(self.dir / f"v{i}")], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def is_active(self, i: int) -> bool:
        return (self.dir / f"master{i}").exists()


def active_hosts(kind: Kind) -> list[int]:
    return [i for i in range(SIZE) if kind.is_active(i)]


def until_next(kind: Kind, old: int, most_s: float) -> tuple[float, float]:
    """Returns the seconds until another host takes over, and how long both were active."""
    since, both = time.monotonic(), 0.0
    last, found = since, 0.0
    while time.monotonic() - since < most_s:
        now, who = time.monotonic(), active_hosts(kind)
        if not found and any(i != old for i in who):
            found = now - since
        if len(who) > 1:
            both += now - last
        last = now
        if found and old not in who:
            break
        time.sleep(0.002)
    return found, both


def measure(kind: Kind, net: Net, rounds: int) -> None:
    for i in range(SIZE):
        kind.start(i)
    wait_until("one acts", lambda: len(active_hosts(kind)) == 1)
    clean, cut, both = [], [], []
    for _ in range(rounds):
        time.sleep(2)
        holder = active_hosts(kind)[0]
        began = time.monotonic()
        kind.stop(holder)
        stopped = time.monotonic()
        clean.append(stopped - began + until_next(kind, holder, 60)[0])
        kind.start(holder)
        time.sleep(2)
        holder = active_hosts(kind)[0]
        net.split([holder], [i for i in range(SIZE) if i != holder])
        next_s, both_s = until_next(kind, holder, 3 * TERM_S)
        cut.append(next_s)
        both.append(both_s)
        net.heal()
        if len(active_hosts(kind)) > 1:  # the old holder's command is never stopped automatically
            kind.stop(holder)
            kind.start(holder)
        wait_until("one acts again", lambda: len(active_hosts(kind)) == 1, 120)
    print(f"| {kind.name} | {statistics.median(clean):.3f} s | {statistics.median(cut):.1f} s | {max(both):.1f} s |", flush=True)


def cost() -> None:
    with Cluster(SIZE) as cluster:
        cluster.form()
        nodes = [n.proc.pid for n in cluster]
        time.sleep(shorten(TERM_S))
        idle, = measure_cpu(COST_S, nodes)
        runs = [subprocess.Popen([str(P2POSCTL), "--socket", str(cluster[i % SIZE].socket), "lease", "run", f"l{i}", "--",
                                  "sleep", "1000"], stdin=subprocess.DEVNULL) for i in range(HOLDERS)]
        wait_until("all are held", lambda: sum(
            bool(lease["holder"]) for lease in cluster[0].json("lease", "list")["leases"]) == HOLDERS)
        time.sleep(2)
        held, own = measure_cpu(COST_S, nodes, [r.pid for r in runs])
        for r in runs:
            r.terminate()
        for r in runs:
            r.wait()
    print(f"a lease: {(held - idle) / HOLDERS:.3f} ms/s in all {SIZE} nodes together, {own / HOLDERS:.3f} ms/s in its lease run")


def main() -> None:
    if sys.argv[1:] == ["cost"]:
        cost()
        return
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 5
    kinds = [P2pos] + ([Etcd] if shutil.which("etcd") else []) + ([Keepalived] if shutil.which("keepalived") else [])
    print(f"| {SIZE} machines, {rounds} rounds, median | given back | cut off | both acted, at most |\n| --- | --- | --- | --- |")
    for make in kinds:
        with Net(SIZE) as net, tempfile.TemporaryDirectory() as directory:
            kind = make(net, pathlib.Path(directory))
            try:
                measure(kind, net, rounds)
            finally:
                kind.close()


if __name__ == "__main__":
    main()
