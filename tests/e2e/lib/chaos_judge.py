# SPDX-License-Identifier: Apache-2.0
"""The checks of the chaos test. They use the records of chaos_worker.py, never what a daemon reports.

All workers append to one file, so its order is the order of their writes, and the overlap check needs no clock.
"""
import collections
import dataclasses
import math

GRANT_S = 0.5  # the guarantee is one term plus this
START_S = 0.3  # from the grant to the worker's first record
SILENT_S = 0.5  # a worker without a record for so long has stopped
STALL_S = 1.0  # a stall of the test host that may cost a holder its lease
HANDOVER_S = 2.0  # without a holder after a lease was given back


@dataclasses.dataclass
class Run:
    """One execution of the worker."""

    token: int
    machine: str
    pid: int
    first: float
    last: float

    def __str__(self) -> str:
        return f"{self.machine} (token {self.token}, pid {self.pid})"


class Judge:
    """Collects violations. Times are seconds on the monotonic clock.

    `slack_s` is for a busy test host: it is added to the time limits, and lets short stalls add up to an excuse.
    """

    def __init__(self, terms: dict[str, int], now: float, slack_s: float = 0.0) -> None:
        self.terms, self.slack_s = terms, slack_s
        self.current: dict[str, Run] = {}
        self.earlier: dict[str, collections.deque[Run]] = {name: collections.deque(maxlen=100) for name in terms}
        self.violations: list[str] = []
        self.possible_since = now
        self.exposed_until: dict[str, float] = {}
        self.cut_off_at: dict[str, float] = {}  # machines whose renewals cannot reach a quorum at present
        self.stalls: collections.deque[tuple[float, float]] = collections.deque(maxlen=10000)
        self.grants = 0
        self.worst_s = -math.inf  # the longest failover, less its term; stalls are not subtracted
        self.stall_excuses = 0
        self.is_handing_over = False  # leases are given back, so no term has to expire

    def restart_clock(self, at: float) -> None:
        """A grant was not possible before `at`, or a new fault struck then."""
        self.possible_since = max(self.possible_since, at)

    def expose(self, machine: str, until: float) -> None:
        """A fault or a command may stop the work on this machine; the stop may come up to one term after `until`."""
        self.exposed_until[machine] = until

    def note_stall(self, now: float, seconds: float) -> None:
        """The test host kept a process waiting."""
        self.stalls.append((now, seconds))

    def list_stalls(self, since: float, until: float) -> list[float]:
        return [seconds for at, seconds in self.stalls if since <= at <= until + seconds]

    def is_exposed(self, name: str, at: float) -> bool:
        """Whether a fault explains that the current holder stops at this time."""
        run = self.current[name]
        until = self.exposed_until.get(run.machine, -math.inf)
        return run.first <= until + SILENT_S and at <= until + self.terms[name]

    def is_held(self, name: str, now: float) -> bool:
        return name in self.current and now - self.current[name].last < SILENT_S

    def find_wait_start(self, name: str) -> float:
        """When the holder stopped or was cut off, or when a grant became possible, whichever is later."""
        run = self.current.get(name)
        return max(self.possible_since, min(run.last, self.cut_off_at.get(run.machine, math.inf)) if run else 0.0)

    def read_record(self, line: str) -> None:
        name, token, machine, pid, at = line.split()
        run, last = Run(int(token), machine, int(pid), float(at), float(at)), self.current.get(name)
        if last and (last.token, last.pid) == (run.token, run.pid):
            last.last = max(last.last, run.last)
            return
        if any((r.token, r.pid) == (run.token, run.pid) for r in self.earlier[name]):
            self.violations.append(f"overlap: {run} still worked under '{name}' after {last} had started")
            return
        if last:
            self.check_handover(name, last, run)
            self.earlier[name].append(last)
        self.current[name] = run
        self.grants += 1

    def check_handover(self, name: str, old: Run, new: Run) -> None:
        term = self.terms[name]
        if new.token <= old.token:
            self.violations.append(f"fencing token: {new} followed {old} under '{name}'")
        is_excused = self.is_exposed(name, old.last)
        stalls = self.list_stalls(old.last - term, old.last)
        if not is_excused and (sum(stalls) if self.slack_s else max(stalls, default=0)) >= STALL_S:
            self.stall_excuses += 1
        elif not is_excused:
            self.violations.append(f"interruption: {old} stopped working under '{name}' "
                                   f"{new.first - old.last:.1f} s before {new} started, and no fault had touched it")
        gap = new.first - old.last
        if self.is_handing_over and gap - sum(self.list_stalls(old.last, new.first)) > HANDOVER_S + self.slack_s:
            self.violations.append(f"slow handover: '{name}' had no holder for {gap:.1f} s between {old} and {new}")
        self.worst_s = max(self.worst_s, new.first - self.find_wait_start(name) - term)

    def check_availability(self, now: float) -> None:
        """Call it after reading all records up to `now`."""
        for name, term in self.terms.items():
            since = self.find_wait_start(name)
            late, limit = now - since - term, GRANT_S + START_S + self.slack_s
            # Only stalls around the last renewal and after the expiry can delay the grant.
            if late > limit and late > limit + sum(self.list_stalls(since, since + GRANT_S) +
                                                   self.list_stalls(since + term, now)):
                self.violations.append(f"no holder: '{name}' (term {term} s) could have been granted for "
                                       f"{term + late:.1f} s; the last holder was {self.current.get(name)}")
