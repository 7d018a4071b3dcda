# SPDX-License-Identifier: Apache-2.0
"""Leases under every admin operation, mixed with network, process, clock and disk faults (see ../README.md).

The run is a sequence of episodes. An episode injects a fault, performs an admin operation while the fault lasts, ends
the fault, and waits until all members are connected again. The judge (chaos_judge.py) watches throughout.
"""
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import time
import unittest
from collections.abc import Iterator

from lib.chaos_actions import Faults, Operations, expose
from lib.chaos_judge import Judge
from lib.chaos_site import MEMBERS, TERMS, Machine
from lib.chaos_site import ChaosSite as Site
from lib.leases import read_voter_record, wait_voter_set
from p2pos import BUILD, OLDER, Cluster, Net, find_sanitizer_report, needs_older, timed

SECONDS = float(os.environ.get("CHAOS_S", "0"))
SHORT_RUN_SLACK_S = 1  # on the failover bound, because a few other tests run at the same time

# These affect one member, so that a quorum remains during any operation.
SMALL_FAULTS = ["partition", "drop_incoming", "drop_outgoing", "cut_power", "kill_daemon", "freeze_daemon",
                "kill_client", "freeze_client", "kill_helper", "freeze_helper", "kill_client_and_helper", "step_clock",
                "fill_disk", "fail_disk", "wipe_database", "restore_database"]
OPERATIONS = ["approve_and_remove", "invite_and_leave", "replace_dead_member", "add_and_roll_back", "rotate_and_revoke",
              "recover", "restart_daemons", "release", "transfer", "demote_and_promote"]
# These take two members or more, and get an episode of their own.
LARGE_FAULTS = ["partition_two", "lose_quorum", "lose_packets"]
LARGE_OPERATIONS = ["change_on_both_sides", "drain_and_restart", "lose_non_voting_majority"]
UPGRADE_EPISODES = [("partition", None), ("kill_daemon", "release"), ("freeze_daemon", "add_and_roll_back"),
                    ("kill_helper", "transfer"), ("cut_power", None)]

Episode = tuple[str | None, str | None]


def shuffle_round(rng: random.Random) -> list[Episode]:
    """Every fault and every operation once, in random pairs."""
    operations = rng.sample([*OPERATIONS, *[None] * (len(SMALL_FAULTS) - len(OPERATIONS))], len(SMALL_FAULTS))
    episodes: list[Episode] = [*zip(SMALL_FAULTS, operations, strict=True), *((f, None) for f in LARGE_FAULTS),
                               *((None, o) for o in LARGE_OPERATIONS)]
    return rng.sample(episodes, len(episodes))


class Driver:
    def __init__(self, site: Site, seed: int) -> None:
        self.site, self.rng = site, random.Random(seed)
        self.faults, self.operations = Faults(site, self.rng), Operations(site, self.rng)
        self.episodes = 0

    def run_episode(self, fault: str | None, operation: str | None) -> None:
        site, rng = self.site, self.rng
        if operation not in (None, "release", "transfer", "change_on_both_sides"):
            site.wait_unexposed()
        # Alone, a fault mostly hits a holder. With an operation it mostly does not, so that interruptions show.
        holders = [site.find_holder(name) for name in TERMS]
        hits_holder = rng.random() < (0.2 if operation else 0.9)
        choices = [m for m in site.members if (m in holders) == hits_holder] or site.members
        victim = choices[int(rng.random() * len(choices))]
        outlasts_term = rng.random() < (0.6 if SECONDS else 0.25)
        seconds = max(TERMS.values()) + 1 if outlasts_term else rng.uniform(0.1, 4 if SECONDS else 1.5)
        self.episodes += 1
        site.log(", ".join(filter(None, [fault and f"{fault} at {victim} for {seconds:.1f} s", operation])))
        with getattr(self.faults, fault)(victim) if fault else contextlib.nullcontext():
            until = time.monotonic() + seconds
            if operation:
                getattr(self.operations, operation)([m for m in site.members if not fault or m is not victim])
            if fault:
                site.pass_time(until - time.monotonic())
                if outlasts_term and fault not in ("lose_quorum", "lose_packets"):
                    site.wait_held()
                site.log("    the fault ends")
        self.settle()
        if operation and SECONDS and rng.random() < 0.5:  # a renewal that fails shows only after a while
            site.pass_time(max(TERMS.values()))

    def run_round(self, part: slice = slice(None)) -> None:
        only = set(filter(None, os.environ.get("CHAOS_ONLY", "").split(",")))
        if unknown := only - {*SMALL_FAULTS, *OPERATIONS, *LARGE_FAULTS, *LARGE_OPERATIONS}:
            raise AssertionError(f"CHAOS_ONLY has unknown actions: {unknown}")
        for episode in shuffle_round(self.rng)[part]:
            chosen = [action if not only or action in only else None for action in episode]
            if any(chosen) and (not SECONDS or time.monotonic() - self.site.began < SECONDS):
                self.run_episode(*chosen)

    def settle(self) -> None:
        site = self.site
        for m in site.members:
            if not m.node.running:
                raise AssertionError(f"the daemon of {m} has exited")
        site.wait_connected()
        for m in [m for m in site.machines if m not in site.members]:
            site.retire(m)
        while site.exposed:
            site.judge.expose(site.exposed.pop().name, time.monotonic())
        site.pass_time(max(m.votes_from for m in site.members) - time.monotonic())
        site.wait_held()

    def upgrade(self) -> None:
        """Node by node, with a fault before each. Running clients stay those of the older release until they exit."""
        site = self.site
        episodes = self.rng.sample(UPGRADE_EPISODES, MEMBERS)
        for m, episode in zip(self.rng.sample(site.members, MEMBERS), episodes, strict=True):
            self.run_episode(*episode)
            site.log(f"upgrade {m}")
            m.build = BUILD
            self.operations.restart(m, site.members)
            site.pass_time(max(TERMS.values()))  # the holder must outlast its term
            self.settle()
        site.wait("the voters are agreed", lambda: all("imported" in read_voter_record(m.node) for m in site.members))

    def run_star(self, non_voting: list[Machine], faults: Iterator[str]) -> None:
        """Demotes these members for a few episodes. A restart ends the connection between them."""
        site = self.site
        site.log(f"demote {non_voting}")
        self.operations.set_role(self.rng.choice(site.members), "non-voting", non_voting)
        site.non_voting = non_voting
        wait_voter_set(*(m.node for m in site.members if m not in non_voting))
        self.operations.restart(non_voting[0], site.members)
        for operation in (None, "release", None, "transfer"):
            self.run_episode(next(faults), operation)
        self.operations.set_role(self.rng.choice(site.members), "voting", non_voting)
        site.non_voting = []
        wait_voter_set(*(m.node for m in site.members))
        self.settle()

    def check_calm_cluster(self) -> None:
        site = self.site
        site.log("calm: every member takes every lease")
        site.is_judging = False
        with expose(site, site.members, stops_voting=False):
            for m in site.members:
                m.stop_clients()
        for m in site.members:
            for name, term in TERMS.items():
                m.ctl("lease", "run", name, "--term", f"{term}s", "--timeout", "60s", "--", "true")
            if m.build == BUILD and "identity_conflict" in m.ctl("--json", "status").out:
                raise AssertionError(f"{m} reports a duplicate identity, but no machine was cloned")
        site.check()


@contextlib.contextmanager
def open_site(build: pathlib.Path) -> Iterator[Driver]:
    """Forms a cluster of this release, and checks at the end that every member can take every lease."""
    seed = int(os.environ.get("CHAOS_SEED", random.randrange(10**6) if SECONDS else 1))
    print(f"CHAOS_SEED={seed}")
    with Net(MEMBERS + 1) as net, Cluster() as cluster:
        site = Site(net, cluster, 0 if SECONDS else SHORT_RUN_SLACK_S)
        driver = Driver(site, seed)
        try:
            site.form(build)
            site.wait_held()
            wait_voter_set(*(m.node for m in site.members))
            yield driver
            driver.check_calm_cluster()
        except AssertionError as e:
            site.log(f"FAILED with CHAOS_SEED={seed}: {e}")
            raise
        finally:
            site.close()
            if keep := os.environ.get("CHAOS_KEEP"):
                shutil.copytree(cluster.dir, keep, ignore=shutil.ignore_patterns("*.sock"), dirs_exist_ok=True)
        for path in cluster.dir.glob("*/clients.log"):
            if report := find_sanitizer_report(path.read_text(errors="replace")):
                raise AssertionError(f"sanitizer report in {path}:\n{report}")
    print(f"{driver.episodes} episodes and {site.judge.grants} grants in {time.monotonic() - site.began:.0f} s; "
          f"the slowest failover took one term {site.judge.worst_s:+.2f} s; "
          f"stalls of this host excused {site.judge.stall_excuses} interruptions")


@timed
@unittest.skipIf(SECONDS, "CHAOS_S selects the long run")
class EvenEpisodes(unittest.TestCase):
    """Two classes share one round, so that they can run in parallel."""

    PART = slice(0, None, 2)

    def test_leases_survive_faults_and_admin_operations(self) -> None:
        with open_site(BUILD) as driver:
            driver.run_round(self.PART)


@timed
class OddEpisodes(EvenEpisodes):
    PART = slice(1, None, 2)


@timed
@needs_older
class Upgrade(unittest.TestCase):
    def test_leases_survive_a_rolling_upgrade_with_faults(self) -> None:
        with open_site(pathlib.Path(OLDER)) as driver:
            driver.upgrade()


@timed
@unittest.skipUnless(SECONDS, "runs in the long tier (CHAOS_S)")
class LongRun(unittest.TestCase):
    def test_leases_survive_random_rounds(self) -> None:
        with open_site(pathlib.Path(OLDER or BUILD)) as driver:
            if OLDER:  # the faults then also hit clients and databases of the earlier release
                driver.upgrade()
            while time.monotonic() - driver.site.began < SECONDS:
                driver.run_round()


@timed
@needs_older
@unittest.skipUnless(SECONDS, "runs in the long tier (CHAOS_S)")
class MixedStar(unittest.TestCase):
    def test_leases_survive_faults_with_both_releases_in_both_roles(self) -> None:
        with open_site(pathlib.Path(OLDER)) as driver:
            site = driver.site
            new, old = site.members[:3], site.members[3:]
            for m in new:
                site.log(f"upgrade {m}")
                m.build = BUILD
                driver.operations.restart(m, site.members)
            faults = itertools.cycle(driver.rng.sample(SMALL_FAULTS, len(SMALL_FAULTS)))
            while not driver.episodes or time.monotonic() - site.began < SECONDS:
                for non_voting in (new[1:], [new[0], old[0]], old):
                    driver.run_star(non_voting, faults)


class Verdicts(unittest.TestCase):
    """The judge notices each kind of violation."""

    def judge(self, *records: str, exposed: bool = True) -> Judge:
        judge = Judge({"x": 5}, now=0.0)
        if exposed:
            judge.expose("a", 10.0)
        for line in ("x 1 a 100 1.0", "x 1 a 100 10.0", *records):
            judge.read_record(line)
        return judge

    def test_a_failover_after_a_fault_is_accepted(self) -> None:
        judge = self.judge("x 2 b 200 15.2")
        judge.check_availability(15.3)
        self.assertEqual(judge.violations, [])

    def test_overlap(self) -> None:
        self.assertRegex(self.judge("x 2 b 200 11.0", "x 1 a 100 10.9").violations[0], "^overlap")

    def test_a_token_that_does_not_grow(self) -> None:
        self.assertRegex(self.judge("x 1 b 200 11.0").violations[0], "^fencing token")

    def test_an_interruption_without_a_fault(self) -> None:
        self.assertRegex(self.judge("x 2 b 200 11.0", exposed=False).violations[0], "^interruption")

    def test_the_term_of_a_holder_that_is_cut_off_runs_while_it_works(self) -> None:
        judge = self.judge()
        judge.cut_off_at["a"] = 7.0
        judge.check_availability(13.0)
        self.assertRegex(judge.violations[0], "^no holder")

    def test_a_late_grant_unless_the_host_stalled_or_there_was_no_quorum(self) -> None:
        late, stalled, cut_off = self.judge(), self.judge(), self.judge()
        stalled.note_stall(15.9, 0.5)
        cut_off.restart_clock(11.0)
        for judge in (late, stalled, cut_off):
            judge.check_availability(16.0)
        self.assertRegex(late.violations[0], "^no holder")
        self.assertEqual(stalled.violations + cut_off.violations, [])
