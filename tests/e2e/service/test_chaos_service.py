# SPDX-License-Identifier: Apache-2.0
"""The failover policy with random options and faults (see ../README.md).

Several services share one cluster, each with options of its own. An episode pauses or resumes each service, breaks its
application on some nodes, and takes one node away. Every service must then run within the time that
failover-rules.md states, while the faults last. Last, one service breaks on every node: all members must report
that outage within the time that docs/guides/monitoring.md states, and none of the services that work.
"""
import contextlib
import os
import random
import signal
import time
import unittest
from collections.abc import Iterator

from lib.services import APPLICATION, Service, read_lines
from lib.sites import is_alive, send_signal
from p2pos import Cluster, Node, timed, wait_until

SECONDS = float(os.environ.get("CHAOS_S", "0"))
NODES, SERVICES = 4, 3
TERM_S, CHECK_TIMEOUT_S = 3, 2
STOP_S, START_S, TURN_S = 1, 1, 5  # with the term, the manual's time for each candidate
STABLE_S = 8  # a service ends its outage after 5 s; the rest is for the reports to arrive
OUTAGE_S = 20  # without service, until every member reports an outage
FAULTS = ["none", "drain", "kill_daemon", "freeze_daemon"]


class RandomService(Service):
    def __init__(self, test: unittest.TestCase, name: str, rng: random.Random) -> None:
        super().__init__(test, name)
        self.rng, self.is_paused = rng, False
        self.has_rank = rng.random() < 0.5
        self.may_have_failed: set[Node] = set()  # in the current outage; the stated time does not apply to these
        options = ["--check-timeout", f"{CHECK_TIMEOUT_S}s", *(["--failback", "1s"] if rng.random() < 0.5 else []),
                   *(["--rank", "cat {dir}/rank-$NODE"] if self.has_rank else [])]
        for node in self.cluster:
            rank, priority = rng.randrange(3), rng.randrange(3)
            (self.dir / f"rank-{node.name}").write_text(f"{rank}\n")
            print(f"{name} on {node.name}: rank {rank}, priority {priority}, {' '.join(options)}")
            self.run(node, *options, "--priority", str(priority), term=f"{TERM_S}s",
                     command="test ! -e {dir}/broken-$NODE || exit 1; " + APPLICATION)
        wait_until("every node knows every candidate",
                   lambda: all(len(self.view(n)["candidates"]) == NODES for n in self.cluster))

    def find_application(self) -> tuple[Node, int] | None:
        """Its node and process ID, from its own record."""
        for name, _, pid in read_lines(self.dir / "starts")[-1:]:
            if is_alive(pid):
                return next(n for n in self.cluster if n.name == name), int(pid)
        return None

    def set_paused(self, is_paused: bool) -> None:
        self.cluster[0].rpc("service.pause" if is_paused else "service.resume", service=self.name)
        wait_until("every supervisor knows it", lambda: all(
            s.log().count("paused: ") - s.log().count("resumed") == is_paused for s in self.supervisors))
        self.is_paused = is_paused

    def draw_faults(self) -> str:
        """Two nodes remain that have not failed, because the episode takes one away. Returns a description."""
        rng = self.rng
        application = wait_until(f"{self.name} runs", self.find_application)
        self.set_paused(rng.random() < 0.5)
        if self.is_paused and self.find_application() != application:
            self.set_paused(False)  # a failback came first, and the pause would rightly keep a broken holder
        broken = []
        for node in rng.sample(self.cluster.nodes, NODES):
            if rng.random() < 0.6 and len(self.may_have_failed | {node}) <= NODES - 2:
                self.may_have_failed.add(node)
                (self.dir / f"broken-{node.name}").touch()
                broken.append(node)
        if application[0] in broken and not self.is_paused:
            send_signal([application[1]], signal.SIGKILL)
            wait_until("the application has ended", lambda: not is_alive(application[1]))
        return f"{self.name}{' is paused and' if self.is_paused else ''} is broken on {sorted(n.name for n in broken)}"

    def wait_stated_time(self, since: float, away: Node | None) -> None:
        limit = NODES * (TERM_S + STOP_S + START_S + TURN_S + (CHECK_TIMEOUT_S if self.has_rank else 0))
        wait_until(f"{self.name} runs within {limit} s", lambda: (a := self.find_application()) and a[0] is not away,
                   max(since + limit - time.monotonic(), 0.001))

    def repair(self) -> None:
        """The backoffs remain."""
        for path in self.dir.glob("broken-*"):
            path.unlink()


@contextlib.contextmanager
def take_away(node: Node, fault: str) -> Iterator[Node | None]:
    if fault == "none":
        yield None
        return
    begin, end = {"drain": (lambda: node.ctl("node", "drain", "--force"), lambda: node.ctl("node", "undrain")),
                  "kill_daemon": (node.kill, node.start), "freeze_daemon": (node.freeze, node.thaw)}[fault]
    begin()
    try:
        yield node
    finally:
        end()


@timed
class Chaos(unittest.TestCase):
    def test_a_service_that_could_run_does_so_within_the_stated_time(self) -> None:
        seed = int(os.environ.get("CHAOS_SEED", random.randrange(10**6) if SECONDS else 2))
        print(f"CHAOS_SEED={seed}")
        self.cluster = self.enterContext(Cluster(NODES))
        self.cluster.form()
        rng, began = random.Random(seed), time.monotonic()
        services = [RandomService(self, f"app{i}", random.Random(rng.random())) for i in range(SERVICES)]
        while True:
            for fault in rng.sample(FAULTS, len(FAULTS)):
                self.run_episode(services, rng.choice(services), fault)
            self.break_everywhere(services, rng.choice(services))
            if time.monotonic() - began >= SECONDS:
                break
            self.end_outages(services)

    def run_episode(self, services: list[RandomService], target: RandomService, fault: str) -> None:
        """The fault hits the holder of `target`."""
        victim, _ = wait_until(f"{target.name} runs", target.find_application)
        print(f"{fault} at {victim.name}", *(s.draw_faults() for s in services), sep="; ", flush=True)
        with take_away(victim, fault) as away:
            since = time.monotonic()
            for s in services:
                try:
                    s.wait_stated_time(since, away)
                except AssertionError:
                    print(*(supervisor.log() for supervisor in s.supervisors), sep="---\n")
                    raise
        for s in services:
            s.repair()
        self.cluster.wait_full()

    def list_down(self, node: Node) -> set[str]:
        return {s["service"] for s in node.rpc("service.list")["services"] if s["outage"]}

    def break_everywhere(self, services: list[RandomService], target: RandomService) -> None:
        for s in services:
            wait_until(f"{s.name} runs", s.find_application)
        wait_until("no member reports an outage", lambda: not any(self.list_down(n) for n in self.cluster))
        target.set_paused(False)
        for node in self.cluster:
            (target.dir / f"broken-{node.name}").touch()
        while application := target.find_application():  # a failback may have started another one meanwhile
            send_signal([application[1]], signal.SIGKILL)
            wait_until("the application has ended", lambda: not is_alive(application[1]))

        def all_report_it() -> bool:
            reports = [self.list_down(n) for n in self.cluster]
            self.assertLessEqual(set().union(*reports), {target.name})
            return all(reports)

        wait_until(f"every member reports the outage within {OUTAGE_S} s", all_report_it, OUTAGE_S)
        self.assertEqual({n.rpc("node.status")["verdict"]["level"] for n in self.cluster}, {"critical"})
        target.repair()
        target.may_have_failed = set(self.cluster.nodes)
        wait_until("no member reports an outage", lambda: not any(self.list_down(n) for n in self.cluster), 300)

    def end_outages(self, services: list[RandomService]) -> None:
        """A node that failed earlier may still be in backoff, but the stated time applies to it again."""
        applications, until = [s.find_application() for s in services], time.monotonic() + STABLE_S
        wait_until("the time has passed", lambda: time.monotonic() >= until)
        for s, application in zip(services, applications, strict=True):
            if application and s.find_application() == application:
                s.may_have_failed.clear()
