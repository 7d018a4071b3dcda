# SPDX-License-Identifier: Apache-2.0
"""Seven machines and what happens to machines: no node is `healthy` beside a majority that it does not reach.
test_chaos.py does the same for leases.

Machines are cut apart, cut one way, killed and frozen at random, several at a time. Meanwhile their admins restart and
upgrade them, and put members in and out. All the while each is asked for its state, and what it may say follows from what
was done to the network: it and more than half of the members of its list have to reach each other, directly or through a
third. The longest time for which a node was healthy after it had lost them is printed, and bounded.
Two machines are never killed: neither their memory nor their descriptors may grow.

DRILL_S=3600 for an hour; DRILL_SEED repeats a run's faults. P2POS_OLDER names the build of an older version, which all begin with.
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

from p2pos import BUILD, Cluster, Line, Net, Node, run, strangers, wait_until
from test_chain import older
from test_hostile import descriptors, rss

SIZE = 7
SECONDS = float(os.environ.get("DRILL_S", "150"))
CUT_S, KILLED_S = 4.5, 1.0  # healthy for no longer than that
SETTLED_S = 15  # after the last cut all are connected again
OLD = {SIZE - 2, SIZE - 1}  # live through all of it
WORK_S = 10, 30  # from one work of the admins to the next
STRANGERS = strangers(2)  # in the list or not: members that never come
SAMPLE_S = 5
GROWN_KIB = 1024  # from the second quarter of the run to the last one


class Town:
    """The cluster, and what each machine can reach."""

    def __init__(self, net: Net, cluster: Cluster, rng: random.Random) -> None:
        self.net, self.nodes, self.rng = net, list(cluster), rng
        self.deaf: list[set[int]] = [set() for _ in range(SIZE)]  # whom each does not hear
        self.cold: set[int] = set()
        self.in_work: set[int] = set()  # somebody restarts them
        self.met = [[time.monotonic()] * SIZE for _ in range(SIZE)]  # when each last reached each

    def lives(self, i: int) -> bool:
        return self.nodes[i].running and i not in self.cold

    def meets(self, i: int, j: int) -> bool:
        return i == j or (self.lives(i) and self.lives(j) and j not in self.deaf[i] and i not in self.deaf[j])

    def reached(self, i: int) -> set[int]:
        """The members that reach machine i, itself too."""
        near = {j for j in range(SIZE) if self.meets(i, j)}
        return near | {k for k in range(SIZE) for j in near if self.meets(j, k)}

    def meet(self, reached: list[set[int]]) -> None:
        """So it is up to now."""
        for i, others in enumerate(reached):
            for j in others:
                self.met[i][j] = time.monotonic()

    def has_majority(self, i: int, members: set[str]) -> bool:
        return sum(self.nodes[j].peer_id in members for j in self.reached(i)) > len(members) // 2

    def lost_at(self, i: int, members: set[str]) -> float:
        """When it last reached one member too many to be without a majority: as the simulator has it (reliability.md 3.4)."""
        met = [at if n.peer_id in members else 0.0 for n, at in zip(self.nodes, self.met[i], strict=True)]
        return sorted(met, reverse=True)[len(members) // 2]

    @property
    def is_whole(self) -> bool:
        """Nothing is wrong but processes that are gone without a word."""
        return not self.cold and not any(self.deaf) and not self.in_work

    def cut(self, deaf: list[set[int]]) -> None:
        """From now on each does not hear these. Until the last machine has its rules, the others have theirs of before or
        of now: whoever may have met meanwhile has met."""
        self.deaf = [new & old for new, old in zip(deaf, self.deaf, strict=True)]
        for name, whom in zip(self.net.names, deaf, strict=True):
            rules = " ".join(f"ip saddr {self.net.hosts[j]} drop;" for j in sorted(whom))
            run(["nft", "-f", "-"], netns=name, stdin="table inet fault\ndelete table inet fault\ntable inet fault {\nchain input {\n"
                                                      f"type filter hook input priority 0; {rules}\n}}\n}}\n")
        self.meet([self.reached(i) for i in range(SIZE)])
        self.deaf = deaf

    def split(self) -> None:
        left = set(self.rng.sample(range(SIZE), self.rng.randint(1, 3)))
        self.cut([set(range(SIZE)) - left if i in left else set(left) for i in range(SIZE)])

    def one_way(self) -> None:
        i = self.rng.randrange(SIZE)
        more = set(self.rng.sample([j for j in range(SIZE) if j != i], self.rng.randint(1, SIZE - 1)))
        self.cut([whom | more if k == i else whom for k, whom in enumerate(self.deaf)])

    def heal(self) -> None:
        self.cut([set() for _ in range(SIZE)])

    def kill(self) -> None:
        i = self.rng.randrange(SIZE)
        if self.nodes[i].running and i not in OLD | self.in_work:
            self.nodes[i].thaw()
            self.cold.discard(i)
            self.nodes[i].kill()

    def start(self) -> None:
        for i, node in enumerate(self.nodes):
            if i not in self.in_work and not node.running:
                node.start(wait=False)

    def freeze(self) -> None:
        i = self.rng.randrange(SIZE)
        if self.lives(i) and i not in self.in_work:
            self.nodes[i].freeze()
            self.cold.add(i)

    def thaw(self) -> None:
        for i in self.cold:
            self.nodes[i].thaw()
        self.cold = set()

    def something(self) -> str:
        what = self.rng.choice([self.split, self.split, self.one_way, self.heal, self.kill, self.kill, self.start,
                                self.start, self.freeze, self.thaw])
        before = [self.reached(i) for i in range(SIZE)]
        what()
        self.meet(before)
        return what.__name__


class Work:
    """What admins do meanwhile, one thing at a time. It may fail: the network does."""

    def __init__(self, town: Town, cluster: Cluster, rng: random.Random) -> None:
        self.town, self.cluster, self.rng = town, cluster, rng
        self.thread = concurrent.futures.ThreadPoolExecutor(1)
        self.now: concurrent.futures.Future[bool] | None = None
        self.due = 0.0
        self.done: collections.Counter[str] = collections.Counter()
        self.failed = 0
        self.out: set[str] = set(STRANGERS)  # who could be put in

    def go_on(self) -> None:
        if self.now and self.now.done():
            self.failed += not self.now.result()
            self.town.in_work = set()
            self.now, self.due = None, time.monotonic() + self.rng.uniform(*WORK_S)
        elif not self.now and time.monotonic() > self.due:
            what = self.rng.choice([self.restart, self.restart, self.put_in, self.put_in, self.put_out])
            self.now = what()
            self.done[what.__name__] += bool(self.now)

    def begin(self, job: Callable[[], bool]) -> concurrent.futures.Future[bool]:
        return self.thread.submit(job)

    def restart(self) -> concurrent.futures.Future[bool] | None:
        """With the version of now, if it ran an older one."""
        i = self.rng.choice([i for i in range(SIZE) if i not in OLD])
        node = self.town.nodes[i]
        if not self.town.lives(i):
            return None
        self.town.in_work = {i}

        def job() -> bool:
            node.stop()
            node.runner = []
            node.start()
            return True
        return self.begin(job)

    def change(self, word: str, whom: str) -> concurrent.futures.Future[bool] | None:
        able = [i for i in range(SIZE) if self.town.lives(i) and i not in self.town.in_work and len(self.town.reached(i)) > SIZE // 2]
        if not able:
            return None
        node = self.town.nodes[self.rng.choice(able)]
        return self.begin(lambda: node.ctl("member", word, whom, "--admin-key", self.cluster.admin_key, "--yes", check=False).code == 0)

    def put_in(self) -> concurrent.futures.Future[bool] | None:
        whom = self.rng.choice(sorted(self.out)) if self.out else STRANGERS[0]
        self.out.discard(whom)
        return self.change("add", whom)

    def put_out(self) -> concurrent.futures.Future[bool] | None:
        whom = self.rng.choice([*STRANGERS, *(n.peer_id for i, n in enumerate(self.town.nodes) if i not in OLD)])
        self.out.add(whom)
        return self.change("remove", whom)

    def end(self) -> None:
        """All are members again."""
        if self.now:
            self.now.result()
        self.town.in_work = set()
        self.thread.shutdown()


def kept_waiting(node: Node) -> float:
    """For how many seconds it wanted a processor and got none, so far."""
    try:
        return int(pathlib.Path(f"/proc/{node.proc.pid}/schedstat").read_text().split()[1]) / 1e9
    except (OSError, AttributeError):  # it has ended
        return 0.0


class Watch:
    """Asks one node, over one connection, whether it is healthy, and beside whom."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.line: Line | None = None
        self.members: set[str] = set()
        self.since = 0.0  # it has this list
        self.waited = 0.0  # when what it said was true

    def ask(self, method: str) -> dict:
        try:
            if not self.line:
                self.line = Line(self.node)
            answer = self.line.ask(method)
            if answer is None:
                raise ConnectionResetError
            return answer.get("result", {})
        except OSError:  # it was killed, or is not up yet
            if self.line:
                self.line.close()
            self.line = None
            return {}

    def is_healthy(self) -> bool:
        return bool(self.ask("node.health").get("healthy"))

    def look(self) -> bool:
        """At its list; whether it has one."""
        members = {m["peer_id"] for m in self.ask("member.list").get("members", [])}
        if members != self.members:
            self.members, self.since = members, time.monotonic()
        return bool(members)


class Size:
    """What those that live through all of it take."""

    def __init__(self, town: Town) -> None:
        self.nodes = [town.nodes[i] for i in sorted(OLD)]
        self.kib: list[list[int]] = [[] for _ in self.nodes]
        self.files = [descriptors(n) for n in self.nodes]
        self.due = 0.0

    def go_on(self) -> None:
        if time.monotonic() > self.due:
            self.due = time.monotonic() + SAMPLE_S
            for node, kib in zip(self.nodes, self.kib, strict=True):
                kib.append(rss(node))

    def grown(self) -> list[tuple[int, int]]:
        """For each: from how many KiB to how many."""
        quarter = len(self.kib[0]) // 4
        return [(int(statistics.median(kib[quarter:2 * quarter])), int(statistics.median(kib[-quarter:]))) for kib in self.kib]


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class Drill(unittest.TestCase):
    def test_nobody_is_healthy_beside_the_majority(self) -> None:
        seed = int(os.environ.get("DRILL_SEED", str(random.randrange(10**6))))
        with Net(SIZE) as net, Cluster(SIZE, hosts=net.hosts, netns=net.names) as cluster:
            cluster.form()
            for i in set(range(SIZE)) - OLD:
                older(cluster[i])
            cluster.wait_mesh()
            town = Town(net, cluster, random.Random(seed))
            watches = [Watch(n) for n in cluster]
            work, size = Work(town, cluster, random.Random(seed)), Size(town)
            woke = [0.0] * SIZE  # one that stands still says nothing; it has as long as any from when it goes on
            whole = time.monotonic()  # since then
            worst = {"cut": 0.0, "killed": 0.0}
            told: list[str] = []
            started = last = time.monotonic()
            due, faults, lag = started, 0, 0.0
            while time.monotonic() - started < SECONDS:
                if time.monotonic() >= due:
                    told = [*told[-8:], f"{time.monotonic() - started:.1f} {town.something()}"]
                    due = time.monotonic() + town.rng.uniform(0.5, 12)
                    faults += 1
                for part in (work, size):
                    part.go_on()
                if not town.is_whole:
                    whole = time.monotonic()
                town.meet([town.reached(i) for i in range(SIZE)])
                for i, watch in enumerate(watches):
                    now = time.monotonic()
                    if not town.lives(i):
                        woke[i] = now
                    # Who reaches all machines has a majority in any of the lists.
                    if (not town.lives(i) or len(town.reached(i)) == SIZE or not watch.is_healthy() or not watch.look() or
                            town.has_majority(i, watch.members)):
                        watch.waited = kept_waiting(watch.node)
                        continue
                    for_s = now - max(town.lost_at(i, watch.members), woke[i], watch.since)
                    for_s -= min(for_s, kept_waiting(watch.node) - watch.waited)
                    # Connections that were there tell at once of a process that ended.
                    kind = "killed" if now - for_s - whole > SETTLED_S else "cut"
                    worst[kind] = max(worst[kind], for_s)
                    # A machine that is late to wake this loop is late with the nodes' timers, too.
                    self.assertLess(for_s - lag, KILLED_S if kind == "killed" else CUT_S,
                                    f"node {i + 1} is healthy with {len(town.reached(i))} of {SIZE}; DRILL_SEED={seed}; {told}")
                rest = time.monotonic()
                time.sleep(0.05)
                lag = max(0.98 * lag, time.monotonic() - rest - 0.05, time.monotonic() - last - 0.3)
                last = time.monotonic()
            town.thaw()
            print(f"{faults} faults in {SECONDS:.0f} s on {SIZE} nodes (seed {seed}): healthy without a majority for "
                  f"{worst['cut']:.1f} s at most, {worst['killed']:.1f} s after processes were killed")
            self.all_is_well_again(cluster, town, work)
            self.nothing_has_grown(size)

    def all_is_well_again(self, cluster: Cluster, town: Town, work: Work) -> None:
        work.end()
        town.heal()
        town.start()
        began = time.monotonic()
        cluster.wait_all("healthy", [town.nodes[i] for i in OLD])
        old = town.nodes[min(OLD)]
        old.ctl("member", "set", "-", "--admin-key", cluster.admin_key, "--yes", "--force", stdin="\n".join(n.peer_id for n in cluster))
        cluster.wait_all("healthy")
        cluster.wait_mesh()
        print(f"        meanwhile {sum(work.done.values())} works of admins ({work.failed} in vain): "
              f"{', '.join(f'{n} {word}' for word, n in sorted(work.done.items()))}; "
              f"all members again, connected and healthy after {time.monotonic() - began:.1f} s")

    def nothing_has_grown(self, size: Size) -> None:
        for node, files, (was, now) in zip(size.nodes, size.files, size.grown(), strict=True):
            print(f"        {node.name}: resident memory from {was} to {now} KiB, {files} descriptors")
            wait_until("descriptors are free again", lambda node=node, files=files: descriptors(node) <= files + 2)
            if "asan" not in pathlib.Path(BUILD).parts:  # the sanitizers keep freed memory for a while
                self.assertLess(now - was, GROWN_KIB, size.kib)


if __name__ == "__main__":
    unittest.main()
