# SPDX-License-Identifier: Apache-2.0
"""The machines of the chaos test: each runs p2posd in a network namespace and competes for every lease.

A monitor thread restarts each `lease run` that has exited, as a service manager would, measures stalls of the test
host, and feeds the workers' records to the judge.
"""
import contextlib
import math
import mmap
import os
import pathlib
import signal
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from lib import sites
from lib.chaos_judge import Judge
from lib.sites import list_tree, send_signal
from p2pos import BUILD, PATIENCE, Answer, Cluster, Failed, Net, fault_library, run, wait_until

MEMBERS = 5
TERMS = {"short": 5, "long": 7}
WORKER = pathlib.Path(__file__).with_name("chaos_worker.py")
RESTART_S = 0.5  # between two starts of one `lease run`
POLL_S = 0.05
EIO, ENOSPC = 4, 5  # enum act of fault.c


class Orders:
    """The file through which fault.c is controlled."""

    def __init__(self, path: pathlib.Path) -> None:
        path.write_bytes(bytes(24))
        self.env = {"P2POS_FAULT_FILE": str(path)}
        with path.open("r+b") as f:
            self.map = mmap.mmap(f.fileno(), 24)

    def fail_writes(self, act: int) -> None:
        """0 ends the fault."""
        struct.pack_into("4I", self.map, 0, act, 31 if act else 0, 0, 0)

    def offset_clock(self, seconds: int) -> None:
        struct.pack_into("i", self.map, 16, seconds)


class Machine(sites.Server):
    """`build` is the release that is installed on it."""

    site: "ChaosSite"

    def __init__(self, site: "ChaosSite", slot: int, build: pathlib.Path) -> None:
        super().__init__(site, slot, site.cluster.add(host=site.net.hosts[slot], netns=site.net.names[slot]))
        self.build = build
        self.daemon_orders, self.client_orders = Orders(self.node.dir / "faults"), Orders(self.node.dir / "clock")
        self.node.extra_env = {**site.preload, **self.daemon_orders.env}
        self.clients: dict[str, subprocess.Popen[bytes]] = {}
        self.clients_due = dict.fromkeys(TERMS, 0.0)
        self.competes = False
        self.votes_from = math.inf  # when it is connected and may vote; infinite during a fault

    @property
    def id(self) -> str:
        return str(self.node.peer_id)

    def ctl(self, *args: object, check: bool = True) -> Answer:
        return run([self.build / "p2posctl", "--socket", self.node.socket, *args], check=check)

    def json(self, *args: object) -> Any:
        return self.ctl("--json", *args).json

    def start(self) -> None:
        self.node.runner = ["sh", "-c", 'daemon=$0; shift; exec "$daemon" "$@"', str(self.build / "p2posd")]
        self.node.start()

    def restart(self) -> None:
        """As `systemctl restart` does."""
        self.ctl("rpc", "call", "node.restarting")
        self.node.stop()
        self.start()

    def restart_clients(self, now: float) -> None:
        for name, term in TERMS.items():
            if now < self.clients_due[name] or (name in self.clients and self.clients[name].poll() is None):
                continue
            self.clients_due[name] = now + RESTART_S
            self.clients[name] = self.start_program(
                [self.build / "p2posctl", "--socket", self.node.socket, "lease", "run", name, "--term", f"{term}s",
                 "--stop-margin", "1s", "--", "env", "-u", "LD_PRELOAD", sys.executable, "-IS", WORKER,
                 self.site.records, self.name],
                self.node.dir / "clients.log", env={**os.environ, **self.site.preload, **self.client_orders.env})

    def list_clients(self) -> list[int]:
        return [c.pid for c in list(self.clients.values()) if c.poll() is None]

    def stop_clients(self) -> None:
        with self.site.lock:
            self.competes = False
        pids = self.list_clients()
        send_signal([p for pid in pids for p in list_tree(pid)], signal.SIGCONT)
        send_signal(pids, signal.SIGTERM)
        for client in self.clients.values():
            try:
                client.wait(PATIENCE)
            except subprocess.TimeoutExpired:
                send_signal(list_tree(client.pid), signal.SIGKILL)
                raise Failed(f"`lease run` on {self.name} ignored SIGTERM") from None

    def cut_power(self) -> None:
        """The link stays up, so that start() alone brings the machine back."""
        with self.site.lock:
            self.competes = False
        self.kill_processes()


class ChaosSite(sites.Site):
    """MEMBERS machines, and a free slot for one more."""

    def __init__(self, net: Net, cluster: Cluster, slack_s: float) -> None:
        super().__init__(net)
        self.cluster, self.preload = cluster, fault_library()
        self.records = cluster.dir / "records"
        self.records.touch()
        self.began = time.monotonic()
        self.judge = Judge(TERMS, self.began, slack_s)
        self.lock = threading.Lock()  # of the judge, and of Machine.competes
        self.machines: list[Machine] = []
        self.members: list[Machine] = []
        self.non_voting: list[Machine] = []  # the members that keep this role between episodes
        self.exposed: list[Machine] = []  # their faults have ended in this episode
        self.is_judging = True
        self.is_over = threading.Event()
        self.monitor = threading.Thread(target=self.run_monitor)
        self.admin_dir = cluster.dir / "admin"
        self.system_key = f"@{self.admin_dir}/system.key"

    def log(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:8.1f}  {text}", flush=True)

    def form(self, build: pathlib.Path) -> None:
        first = Machine(self, 0, build)
        made = run([build / "p2posctl", "--json", "init", "--cluster", "demo", "--data-dir", first.node.dir, "--listen",
                    first.node.listen, "--out", self.admin_dir], netns=first.node.netns).json
        first.node.peer_id = made["node"]["peer_id"]
        first.start()
        self.machines = [first]
        others = [self.add_machine(made["join"], build) for _ in range(MEMBERS - 1)]
        self.change_members(first, "approve", *(m.id for m in others))
        self.members = list(self.machines)
        self.wait_connected()
        first.competes = True
        self.judge.restart_clock(time.monotonic() + 10)  # an older release waits after the first change
        self.monitor.start()

    def add_machine(self, join: str, build: pathlib.Path = BUILD) -> Machine:
        m = Machine(self, min(set(range(MEMBERS + 1)) - {m.slot for m in self.machines}), build)
        m.node.peer_id = run([build / "p2posctl", "--json", "join", join, "--data-dir", m.node.dir, "--listen",
                              m.node.listen], netns=m.node.netns).json["node"]["peer_id"]
        m.start()
        m.competes = True
        self.machines = [*self.machines, m]
        return m

    def retire(self, m: Machine) -> None:
        m.stop_clients()
        m.node.stop()
        self.machines = [x for x in self.machines if x is not m]

    def change_members(self, at: Machine, *args: object) -> None:
        """Repeats a refused change: the node may not have noticed a newcomer or a fault yet."""
        self.wait(f"{at} accepts `member {args[0]}`",
                  lambda: at.ctl("member", *args, "--admin-key", f"@{self.admin_dir}/admin.key", "--yes"), 0.3)

    def put_beside(self, newcomer: Machine, member: Machine) -> None:
        """Gives a new machine the member's network faults. Otherwise it would bridge a partition by forwarding votes."""
        deaf = {m: [*sources, newcomer] if member in sources else sources for m, sources in self.deaf.items()}
        if member in deaf:
            deaf[newcomer] = deaf[member]
        if deaf:
            self.set_deaf(deaf, self.loss_percent)

    # -- waiting

    def check(self) -> None:
        if self.judge.violations:
            raise AssertionError(self.judge.violations[0])
        if self.monitor.ident and not self.monitor.is_alive() and not self.is_over.is_set():
            raise AssertionError("the monitor thread has failed")

    def wait(self, what: str, probe: Callable[[], Any], pause: float = 0.1) -> Any:
        """Like wait_until(), but a violation ends it at once."""
        def checked() -> Any:
            self.check()
            return probe()
        return wait_until(what, checked, 2 * PATIENCE, pause)

    def pass_time(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        self.wait("the time has passed", lambda: time.monotonic() >= until)

    def wait_held(self) -> None:
        self.wait("every lease has a holder", lambda: all(self.judge.is_held(n, time.monotonic()) for n in TERMS))

    def wait_unexposed(self) -> None:
        """Until no earlier fault could explain an interruption."""
        self.wait("earlier faults have had their effect", lambda: all(
            self.judge.is_held(n, time.monotonic()) and not self.judge.is_exposed(n, time.monotonic()) for n in TERMS))

    def wait_connected(self, among: list[Machine] | None = None) -> None:
        """Until these members have one snapshot, and are connected. Two non-voting ones only see each other."""
        among = among or self.members
        for m in among:
            others = {x.id for x in among if x is not m}
            far = {x.id for x in self.non_voting if m in self.non_voting}
            self.wait(f"{m} is connected to {among}", lambda m=m, others=others, far=far: others <= far.union(
                p["peer_id"] for p in m.node.ask("peer.list")["peers"]) & {
                p["peer_id"] for p in m.node.ask("member.list")["members"] if p["state"] == "online"})
        self.wait_same_snapshot(among)
        for m in among:
            if m.votes_from == math.inf:
                m.votes_from = time.monotonic()

    def wait_same_snapshot(self, among: list[Machine]) -> None:
        self.wait(f"{among} have one snapshot", lambda: len({m.json("member", "export")["hash"] for m in among}) == 1)

    def find_holder(self, name: str) -> Machine | None:
        last = self.judge.current.get(name)
        return next((m for m in self.members if last and m.name == last.machine), None)

    # -- the monitor thread

    def measure_cpu_wait(self, waited: dict[int, float]) -> float:
        """The longest time that one daemon or client has waited for a CPU since the last call."""
        before = dict(waited)
        waited.clear()
        for m in self.machines:
            daemon = m.node.proc
            for pid in [*([daemon.pid] if daemon else []), *(c.pid for c in m.clients.values())]:
                with contextlib.suppress(OSError, IndexError):
                    waited[pid] = int(pathlib.Path(f"/proc/{pid}/schedstat").read_text().split()[1]) / 1e9
        return max((s - before.get(pid, 0.0) for pid, s in waited.items()), default=0.0)

    def run_monitor(self) -> None:
        waited: dict[int, float] = {}
        with self.records.open() as records, (self.cluster.dir / "probe").open("wb", buffering=0) as probe:
            partial, rounds = "", 0
            while True:
                slept = time.monotonic()
                if self.is_over.wait(POLL_S):
                    return
                rounds += 1
                if rounds % 10 == 0:  # voters wait for the same disk
                    os.pwrite(probe.fileno(), b"x", 0)
                    os.fdatasync(probe.fileno())
                now = time.monotonic()
                stall = max(now - slept - POLL_S, self.measure_cpu_wait(waited))
                *lines, partial = (partial + records.read()).split("\n")
                with self.lock:
                    if stall > 0.01:
                        self.judge.note_stall(now, stall)
                    self.judge_records(lines, now)
                    for m in self.machines:
                        if m.competes and m.node.running:
                            m.restart_clients(now)

    def judge_records(self, lines: list[str], now: float) -> None:
        voters = [m for m in self.members if m not in self.non_voting]
        self.judge.restart_clock(min(now, sorted(m.votes_from for m in voters)[len(voters) // 2]))
        for line in lines:
            grants = self.judge.grants
            self.judge.read_record(line)
            if self.judge.grants > grants:
                name = line.split()[0]
                self.log(f"    '{name}' runs on {self.judge.current[name]}")
        if self.is_judging:
            self.judge.check_availability(now)

    def close(self) -> None:
        self.is_over.set()
        if self.monitor.ident:
            self.monitor.join()
        for m in self.machines:
            m.daemon_orders.fail_writes(0)
            if m.node.running:
                m.node.thaw()
            with contextlib.suppress(Failed):
                m.stop_clients()
