# SPDX-License-Identifier: Apache-2.0
"""Chaos test of the health state: of seven nodes, none stays `healthy` without reaching a quorum. test_chaos.py does
the same for leases.

Nodes are partitioned (also asymmetrically), killed and frozen at random, several at a time. Meanwhile, admins
restart and upgrade nodes, and add and remove members. The test polls every node and derives the allowed state from
the injected faults: a node may be healthy only if it reaches more than half of the members of its snapshot, directly
or through one other node. The longest time that a node stayed healthy after losing quorum is printed and must be
within a limit.

Two nodes are never killed. Their memory use and descriptor count must not grow.

DRILL_S=3600 runs for an hour, and DRILL_SEED repeats the faults of a run. P2POS_OLDER names the build of an older
version, on which the other nodes start.
"""
import collections
import concurrent.futures
import os
import pathlib
import random
import statistics
import time
import unittest
from collections.abc import Callable

from lib.abilities import needs
from lib.older import restart_as_older
from p2pos import BUILD, LONG, OLDER, Cluster, Line, Net, Node, run, strangers, timed, wait_until
from test_hostile import descriptors, rss

SIZE = 7
WARM_S = 150  # in a shorter run, caches are still filling, so memory use cannot be judged
SECONDS = float(os.environ.get("DRILL_S", WARM_S if LONG else 30))
SHORT_SEED = 23986  # within 30 s: a partition that outlasts CUT_S, an asymmetric one, a kill and a freeze
CUT_S, KILLED_S = 4.5, 1.0  # the longest time that a node may stay healthy without quorum
SETTLED_S = 15  # time after the last partition until all nodes are connected again
LONG_LIVED = {SIZE - 2, SIZE - 1}  # these nodes are never killed or restarted
WORK_S = 10, 30  # the range of the pause between admin operations
ABSENT_MEMBERS = strangers(2)  # members that never come online
SAMPLE_S = 5
GROWN_KIB = 1024  # allowed growth from the second quarter of the run to the last


class FaultInjector:
    """Injects faults into the cluster, and tracks which nodes can reach each other."""

    def __init__(self, net: Net, cluster: Cluster, rng: random.Random) -> None:
        self.net, self.nodes, self.rng = net, list(cluster), rng
        self.blocked: list[set[int]] = [set() for _ in range(SIZE)]  # for each node, the senders whose packets it drops
        self.frozen: set[int] = set()
        self.restarting: set[int] = set()  # nodes that an admin is restarting
        self.met = [[time.monotonic()] * SIZE for _ in range(SIZE)]  # when each pair was last connected

    def is_alive(self, i: int) -> bool:
        return self.nodes[i].running and i not in self.frozen

    def is_connected(self, i: int, j: int) -> bool:
        return i == j or (self.is_alive(i) and self.is_alive(j) and j not in self.blocked[i] and i not in self.blocked[j])

    def reached(self, i: int) -> set[int]:
        """Returns the nodes that node i reaches directly or through one other node, including itself."""
        near = {j for j in range(SIZE) if self.is_connected(i, j)}
        return near | {k for k in range(SIZE) for j in near if self.is_connected(j, k)}

    def record_contact(self, reached: list[set[int]]) -> None:
        """Records that these nodes could reach each other until now."""
        for i, others in enumerate(reached):
            for j in others:
                self.met[i][j] = time.monotonic()

    def has_majority(self, i: int, members: set[str]) -> bool:
        return sum(self.nodes[j].peer_id in members for j in self.reached(i)) > len(members) // 2

    def lost_at(self, i: int, members: set[str]) -> float:
        """Returns when node i last reached a quorum, computed as in the simulator (reliability.md 3.4)."""
        met = [at if n.peer_id in members else 0.0 for n, at in zip(self.nodes, self.met[i], strict=True)]
        return sorted(met, reverse=True)[len(members) // 2]

    @property
    def is_whole(self) -> bool:
        """Whether killed processes are the only current fault."""
        return not self.frozen and not any(self.blocked) and not self.restarting

    def cut(self, blocked: list[set[int]]) -> None:
        """Makes each node drop the packets of the given senders. The rules are installed one node at a time, so
        every pair that may have been connected during the change counts as connected.
        """
        self.blocked = [new & old for new, old in zip(blocked, self.blocked, strict=True)]
        for name, whom in zip(self.net.names, blocked, strict=True):
            rules = " ".join(f"ip saddr {self.net.hosts[j]} drop;" for j in sorted(whom))
            run(["nft", "-f", "-"], netns=name, stdin="table inet fault\ndelete table inet fault\ntable inet fault {\nchain input {\n"
                                                      f"type filter hook input priority 0; {rules}\n}}\n}}\n")
        self.record_contact([self.reached(i) for i in range(SIZE)])
        self.blocked = blocked

    def split(self) -> None:
        left = set(self.rng.sample(range(SIZE), self.rng.randint(1, 3)))
        self.cut([set(range(SIZE)) - left if i in left else set(left) for i in range(SIZE)])

    def one_way(self) -> None:
        i = self.rng.randrange(SIZE)
        more = set(self.rng.sample([j for j in range(SIZE) if j != i], self.rng.randint(1, SIZE - 1)))
        self.cut([whom | more if k == i else whom for k, whom in enumerate(self.blocked)])

    def heal(self) -> None:
        self.cut([set() for _ in range(SIZE)])

    def kill(self) -> None:
        i = self.rng.randrange(SIZE)
        if self.nodes[i].running and i not in LONG_LIVED | self.restarting:
            self.nodes[i].thaw()
            self.frozen.discard(i)
            self.nodes[i].kill()

    def start(self) -> None:
        for i, node in enumerate(self.nodes):
            if i not in self.restarting and not node.running:
                node.start(wait=False)

    def freeze(self) -> None:
        i = self.rng.randrange(SIZE)
        if self.is_alive(i) and i not in self.restarting:
            self.nodes[i].freeze()
            self.frozen.add(i)

    def thaw(self) -> None:
        for i in self.frozen:
            self.nodes[i].thaw()
        self.frozen = set()

    def inject_random_fault(self) -> str:
        what = self.rng.choice([self.split, self.split, self.one_way, self.heal, self.kill, self.kill, self.start,
                                self.start, self.freeze, self.thaw])
        before = [self.reached(i) for i in range(SIZE)]
        what()
        self.record_contact(before)
        return what.__name__


class AdminOperations:
    """Runs admin operations in the background, one at a time. They may fail because of the injected faults."""

    def __init__(self, injector: FaultInjector, cluster: Cluster, rng: random.Random) -> None:
        self.injector, self.cluster, self.rng = injector, cluster, rng
        self.thread = concurrent.futures.ThreadPoolExecutor(1)
        self.now: concurrent.futures.Future[bool] | None = None
        self.due = 0.0
        self.done: collections.Counter[str] = collections.Counter()
        self.failed = 0
        self.out: set[str] = set(ABSENT_MEMBERS)  # peers that can be added

    def step(self) -> None:
        if self.now and self.now.done():
            self.failed += not self.now.result()
            self.injector.restarting = set()
            self.now, self.due = None, time.monotonic() + self.rng.uniform(*WORK_S)
        elif not self.now and time.monotonic() > self.due:
            what = self.rng.choice([self.restart, self.restart, self.put_in, self.put_in, self.put_out])
            self.now = what()
            self.done[what.__name__] += bool(self.now)

    def begin(self, job: Callable[[], bool]) -> concurrent.futures.Future[bool]:
        return self.thread.submit(job)

    def restart(self) -> concurrent.futures.Future[bool] | None:
        """Restarts a node, which upgrades it if it ran the older version."""
        i = self.rng.choice([i for i in range(SIZE) if i not in LONG_LIVED])
        node = self.injector.nodes[i]
        if not self.injector.is_alive(i):
            return None
        self.injector.restarting = {i}

        def job() -> bool:
            node.stop()
            node.runner = []
            node.start()
            return True
        return self.begin(job)

    def change(self, word: str, whom: str) -> concurrent.futures.Future[bool] | None:
        able = [i for i in range(SIZE) if self.injector.is_alive(i) and i not in self.injector.restarting and len(self.injector.reached(i)) > SIZE // 2]
        if not able:
            return None
        node = self.injector.nodes[self.rng.choice(able)]
        return self.begin(lambda: node.ctl("member", word, whom, "--admin-key", self.cluster.admin_key, "--yes", check=False).code == 0)

    def put_in(self) -> concurrent.futures.Future[bool] | None:
        whom = self.rng.choice(sorted(self.out)) if self.out else ABSENT_MEMBERS[0]
        self.out.discard(whom)
        return self.change("add", whom)

    def put_out(self) -> concurrent.futures.Future[bool] | None:
        whom = self.rng.choice([*ABSENT_MEMBERS, *(n.peer_id for i, n in enumerate(self.injector.nodes) if i not in LONG_LIVED)])
        self.out.add(whom)
        return self.change("remove", whom)

    def end(self) -> None:
        """Waits for the current operation to finish."""
        if self.now:
            self.now.result()
        self.injector.restarting = set()
        self.thread.shutdown()


def read_cpu_wait(node: Node) -> float:
    """Returns the total number of seconds that the process has waited for a CPU."""
    try:
        return int(pathlib.Path(f"/proc/{node.proc.pid}/schedstat").read_text().split()[1]) / 1e9
    except (OSError, AttributeError):  # the process has exited
        return 0.0


class Watch:
    """Polls the health and the membership of one node over one control connection."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.line: Line | None = None
        self.members: set[str] = set()
        self.since = 0.0  # when the current membership was first seen
        self.waited = 0.0  # the CPU wait time when its state was last correct

    def ask(self, method: str) -> dict:
        try:
            if not self.line:
                self.line = Line(self.node)
            answer = self.line.ask(method)
            if answer is None:
                raise ConnectionResetError
            return answer.get("result", {})
        except OSError:  # the node was killed or has not started yet
            if self.line:
                self.line.close()
            self.line = None
            return {}

    def is_healthy(self) -> bool:
        return bool(self.ask("node.health").get("healthy"))

    def refresh_members(self) -> bool:
        """Refreshes the membership. Returns whether the node has one."""
        members = {m["peer_id"] for m in self.ask("member.list").get("members", [])}
        if members != self.members:
            self.members, self.since = members, time.monotonic()
        return bool(members)


def count_other_descriptors(node: Node) -> int:
    """Leaves out one for each peer on TCP. When a partition ends, TCP can win the dial, and QUIC needs none."""
    return descriptors(node) - sum(peer["transport"] == "tcp" for peer in node.ask("peer.list")["peers"])


class ResourceUse:
    """Samples the memory use and descriptor count of the nodes that are never restarted."""

    def __init__(self, injector: FaultInjector) -> None:
        self.nodes = [injector.nodes[i] for i in sorted(LONG_LIVED)]
        self.kib: list[list[int]] = [[] for _ in self.nodes]
        self.files = [descriptors(n) for n in self.nodes]
        self.due = 0.0

    def step(self) -> None:
        if time.monotonic() > self.due:
            self.due = time.monotonic() + SAMPLE_S
            for node, kib in zip(self.nodes, self.kib, strict=True):
                kib.append(rss(node))

    def grown(self) -> list[tuple[int, int]]:
        """Returns each node's median memory use in KiB, in the second quarter of the run and in the last."""
        quarter = len(self.kib[0]) // 4
        return [(int(statistics.median(kib[quarter:2 * quarter])), int(statistics.median(kib[-quarter:]))) for kib in self.kib]


@timed
@needs("netns")
class Drill(unittest.TestCase):
    def test_no_node_stays_healthy_without_quorum(self) -> None:
        seed = int(os.environ.get("DRILL_SEED", str(random.randrange(10**6) if SECONDS >= WARM_S else SHORT_SEED)))
        with Net(SIZE) as net, Cluster(SIZE, hosts=net.hosts, netns=net.names) as cluster:
            cluster.form()
            with self.subTest("mixed versions"):
                if not OLDER:
                    self.skipTest("all nodes run this build, because P2POS_OLDER is not set")
                for i in set(range(SIZE)) - LONG_LIVED:
                    restart_as_older(cluster[i])
            cluster.wait_mesh()
            injector = FaultInjector(net, cluster, random.Random(seed))
            watches = [Watch(n) for n in cluster]
            work, size = AdminOperations(injector, cluster, random.Random(seed)), ResourceUse(injector)
            woke = [0.0] * SIZE  # the time limit of a frozen node starts when it resumes
            whole = time.monotonic()  # the last time with a fault other than a killed process
            worst = {"cut": 0.0, "killed": 0.0}
            told: list[str] = []
            started = last = time.monotonic()
            due, faults, lag = started, 0, 0.0
            while time.monotonic() - started < SECONDS:
                if time.monotonic() >= due:
                    told = [*told[-8:], f"{time.monotonic() - started:.1f} {injector.inject_random_fault()}"]
                    due = time.monotonic() + injector.rng.uniform(0.5, 12)
                    faults += 1
                for part in (work, size):
                    part.step()
                if not injector.is_whole:
                    whole = time.monotonic()
                injector.record_contact([injector.reached(i) for i in range(SIZE)])
                for i, watch in enumerate(watches):
                    now = time.monotonic()
                    if not injector.is_alive(i):
                        woke[i] = now
                    # A node that reaches all others has quorum in every snapshot.
                    if (not injector.is_alive(i) or len(injector.reached(i)) == SIZE or not watch.is_healthy() or not watch.refresh_members() or
                            injector.has_majority(i, watch.members)):
                        watch.waited = read_cpu_wait(watch.node)
                        continue
                    for_s = now - max(injector.lost_at(i, watch.members), woke[i], watch.since)
                    for_s -= min(for_s, read_cpu_wait(watch.node) - watch.waited)
                    # On established connections, a killed process is noticed immediately.
                    kind = "killed" if now - for_s - whole > SETTLED_S else "cut"
                    worst[kind] = max(worst[kind], for_s)
                    # A host that delays this loop also delays the nodes' timers.
                    self.assertLess(for_s - lag, KILLED_S if kind == "killed" else CUT_S,
                                    f"node {i + 1} is healthy with {len(injector.reached(i))} of {SIZE}; DRILL_SEED={seed}; {told}")
                rest = time.monotonic()
                time.sleep(0.05)
                lag = max(0.98 * lag, time.monotonic() - rest - 0.05, time.monotonic() - last - 0.3)
                last = time.monotonic()
            injector.thaw()
            print(f"{faults} faults in {SECONDS:.0f} s on {SIZE} nodes (seed {seed}): healthy without a majority for "
                  f"{worst['cut']:.1f} s at most, {worst['killed']:.1f} s after processes were killed")
            self.assertGreater(max(worst.values()), 0, f"no node has lost quorum; DRILL_SEED={seed}")
            self.assert_recovery(cluster, injector, work)
            self.assert_no_growth(size)

    def assert_recovery(self, cluster: Cluster, injector: FaultInjector, work: AdminOperations) -> None:
        work.end()
        injector.heal()
        injector.start()
        began = time.monotonic()
        cluster.wait_all("healthy", [injector.nodes[i] for i in LONG_LIVED])
        old = injector.nodes[min(LONG_LIVED)]
        old.ctl("member", "set", "-", "--admin-key", cluster.admin_key, "--yes", "--force", stdin="\n".join(n.peer_id for n in cluster))
        cluster.wait_all("healthy")
        cluster.wait_mesh()
        print(f"        meanwhile {sum(work.done.values())} admin operations ({work.failed} failed): "
              f"{', '.join(f'{n} {word}' for word, n in sorted(work.done.items()))}; "
              f"all members again, connected and healthy after {time.monotonic() - began:.1f} s")

    def assert_no_growth(self, size: ResourceUse) -> None:
        for node, files, (was, now) in zip(size.nodes, size.files, size.grown(), strict=True):
            print(f"        {node.name}: resident memory from {was} to {now} KiB, {files} descriptors")
            wait_until("descriptors are free again", lambda node=node, files=files: count_other_descriptors(node) <= files + 2)
            if SECONDS >= WARM_S and "asan" not in pathlib.Path(BUILD).parts:  # the sanitizers keep freed memory for a while
                self.assertLess(now - was, GROWN_KIB, size.kib)
