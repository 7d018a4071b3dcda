# SPDX-License-Identifier: Apache-2.0
"""What the chaos test does to a site: faults, which last for a `with` block, and admin operations.

Each action tells the judge what it may cost. Work on a machine that no action has exposed must not be interrupted.
"""
import concurrent.futures
import contextlib
import math
import pathlib
import random
import shutil
import signal
import time
from collections.abc import Iterator

from lib.chaos_site import EIO, ENOSPC, TERMS, Machine
from lib.chaos_site import ChaosSite as Site
from lib.sites import list_children, send_signal
from p2pos import PATIENCE, ctl, strangers

STATELESS_WAIT_S = 10  # of a voter whose database was wiped or restored
EXTENSION_S = 10  # of a lease, for a planned restart
EXIT_STORAGE = 73
REVOCATIONS_MAX = 8  # a cluster accepts no more


@contextlib.contextmanager
def expose(site: Site, machines: list[Machine], stops_voting: bool = True) -> Iterator[None]:
    """The work on these machines may stop. They count as voters again once the site has seen them connected."""
    with site.lock:
        site.judge.restart_clock(time.monotonic())
        for m in machines:
            site.judge.expose(m.name, math.inf)
            if stops_voting:
                m.votes_from = math.inf
    yield
    # A connection that a fault has broken takes a moment to come back, which still belongs to the fault.
    site.exposed += machines


@contextlib.contextmanager
def mark_cut_off(site: Site, machines: list[Machine]) -> Iterator[None]:
    """These machines cannot renew, so the term of their leases runs from now, even while their work goes on."""
    site.judge.cut_off_at = {m.name: time.monotonic() for m in machines}
    yield
    site.judge.cut_off_at = {}


def separate(*sides: list[Machine]) -> dict[Machine, list[Machine]]:
    return {m: [x for other in sides if other is not side for x in other] for side in sides for m in side}


class Faults:
    """Each method injects one fault at `victim`, and ends it when its block is left."""

    def __init__(self, site: Site, rng: random.Random) -> None:
        self.site, self.rng = site, rng

    def list_others(self, victim: Machine) -> list[Machine]:
        return [m for m in self.site.machines if m is not victim]

    @contextlib.contextmanager
    def break_network(self, victims: list[Machine], deaf: dict[Machine, list[Machine]],
                      loss: int = 0) -> Iterator[None]:
        with expose(self.site, victims):
            self.site.set_deaf(deaf, loss)
            self.site.judge.restart_clock(time.monotonic())
            with mark_cut_off(self.site, [m for m in victims if any(m in sources for sources in deaf.values())]):
                yield
            self.site.set_deaf({})

    def partition(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_network([victim], separate([victim], self.list_others(victim)))

    def drop_incoming(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_network([victim], {victim: self.list_others(victim)})

    def drop_outgoing(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_network([victim], {m: [victim] for m in self.list_others(victim)})

    def partition_two(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        second, *rest = self.rng.sample(self.list_others(victim), len(self.site.machines) - 1)
        return self.break_network([victim, second], separate([victim, second], rest))

    def lose_quorum(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        others = self.rng.sample(self.list_others(victim), len(self.site.machines) - 1)
        return self.break_network(self.site.members, separate([victim], others[:2], others[2:]))

    def lose_packets(self, _victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_network(self.site.members, {}, self.rng.randint(5, 30))

    @contextlib.contextmanager
    def cut_power(self, victim: Machine) -> Iterator[None]:
        with expose(self.site, [victim]):
            victim.cut_power()
            yield
            victim.start()
            victim.competes = True

    @contextlib.contextmanager
    def kill_daemon(self, victim: Machine) -> Iterator[None]:
        with expose(self.site, [victim]):
            victim.node.kill()
            with mark_cut_off(self.site, [victim]):
                yield
            victim.start()

    @contextlib.contextmanager
    def freeze_daemon(self, victim: Machine) -> Iterator[None]:
        with expose(self.site, [victim]):
            victim.node.freeze()
            with mark_cut_off(self.site, [victim]):
                yield
            victim.node.thaw()

    @contextlib.contextmanager
    def signal_supervisors(self, victim: Machine, sig: int, clients: bool, helpers: bool) -> Iterator[None]:
        running = [c.pid for c in list(victim.clients.values()) if c.poll() is None]
        pids = [p for pid in running for p in list_children(pid)] if helpers else []
        pids += running if clients else []
        with expose(self.site, [victim], stops_voting=False):
            send_signal(pids, signal.SIGSTOP)  # so that neither reacts before the other is hit
            send_signal(pids, sig)
            try:
                yield
            finally:
                if sig == signal.SIGSTOP:
                    send_signal(pids, signal.SIGCONT)

    def kill_client(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.signal_supervisors(victim, signal.SIGKILL, clients=True, helpers=False)

    def freeze_client(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.signal_supervisors(victim, signal.SIGSTOP, clients=True, helpers=False)

    def kill_helper(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.signal_supervisors(victim, signal.SIGKILL, clients=False, helpers=True)

    def freeze_helper(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.signal_supervisors(victim, signal.SIGSTOP, clients=False, helpers=True)

    def kill_client_and_helper(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        """The daemon can end the work only through a cgroup. Without one, only the helper is killed."""
        own = pathlib.Path("/proc/self/cgroup").read_text()
        try:
            has_cgroup = all(pathlib.Path(f"/proc/{r.pid}/cgroup").read_text() != own
                             for r in list(self.site.judge.current.values()))
        except OSError:
            has_cgroup = False
        if not has_cgroup:
            self.site.log("    the work has no cgroup of its own: the client is spared")
        return self.signal_supervisors(victim, signal.SIGKILL, clients=has_cgroup, helpers=True)

    @contextlib.contextmanager
    def step_clock(self, victim: Machine) -> Iterator[None]:
        """Exposes nothing: a clock step must not interrupt the holder."""
        for offset in (self.rng.choice([-1, 1]) * self.rng.randint(2, 90), 0):
            victim.daemon_orders.offset_clock(offset)
            victim.client_orders.offset_clock(offset)
            victim.votes_from = max(victim.votes_from, time.monotonic())
            if offset:
                yield

    @contextlib.contextmanager
    def break_disk(self, victim: Machine, act: int) -> Iterator[None]:
        """A daemon that cannot store a snapshot exits (FM-03), and its service manager starts it again."""
        logged = len(victim.node.log())
        with expose(self.site, [victim]):
            victim.daemon_orders.fail_writes(act)
            yield
            victim.daemon_orders.fail_writes(0)
            victim.ctl("timeline", check=False)  # answered after the writes that are in progress
            if "action=stopping" in victim.node.log()[logged:]:
                if (code := victim.node.proc.wait(PATIENCE)) != EXIT_STORAGE:
                    raise AssertionError(f"the daemon of {victim} exited with {code}")
                victim.start()

    def fill_disk(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_disk(victim, ENOSPC)

    def fail_disk(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.break_disk(victim, EIO)

    @contextlib.contextmanager
    def replace_database(self, victim: Machine, backup: pathlib.Path | None) -> Iterator[None]:
        with expose(self.site, [victim]):
            victim.node.kill()
            for path in victim.node.dir.glob("p2pos.db*"):
                path.unlink()
            if backup:
                shutil.move(backup, victim.node.dir / "p2pos.db")
            elif self.rng.random() < 0.5:
                (victim.node.dir / "p2pos.floor").unlink()
            victim.start()
            self.site.wait_connected()
            victim.votes_from = time.monotonic() + STATELESS_WAIT_S
            yield

    def wipe_database(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        return self.replace_database(victim, None)

    def restore_database(self, victim: Machine) -> contextlib.AbstractContextManager[None]:
        """The backup is out of date by one grant."""
        backup = victim.node.dir / "backup.db"
        victim.ctl("db", "backup", backup)
        Operations(self.site, self.rng).release([victim])
        return self.replace_database(victim, backup)


class Operations:
    """Each method performs one admin operation on the `healthy` members, which no fault touches."""

    def __init__(self, site: Site, rng: random.Random) -> None:
        self.site, self.rng = site, rng
        self.rotations = 0

    def admit(self, at: Machine, by_invitation: bool) -> None:
        made = at.json("invite") if by_invitation else at.json("node", "join-string")
        m = self.site.add_machine(made["join"])
        self.site.put_beside(m, at)
        self.site.change_members(at, "approve", *(["--invite", made["invite"]["id"]] if by_invitation else [m.id]))
        self.site.wait(f"{m} is a healthy member", lambda: m.ctl("health", check=False).code == 0)
        m.votes_from = time.monotonic()
        self.site.members = [*self.site.members, m]

    def remove(self, at: Machine, m: Machine) -> None:
        """The machine keeps running until the episode is over."""
        with expose(self.site, [m]):
            self.site.change_members(at, "remove", m.id)
            self.site.members = [x for x in self.site.members if x is not m]
            self.site.judge.restart_clock(time.monotonic())

    def approve_and_remove(self, healthy: list[Machine]) -> None:
        at, leaver = self.rng.sample(healthy, 2)
        self.admit(at, by_invitation=False)
        self.remove(at, leaver)

    def invite_and_leave(self, healthy: list[Machine]) -> None:
        at, leaver = self.rng.sample(healthy, 2)
        self.admit(at, by_invitation=True)
        leaver.ctl("member", "leave")
        self.site.wait(f"{at} knows that {leaver} leaves", lambda: at.json("member", "pending")["leaving"])
        self.remove(at, leaver)

    def replace_dead_member(self, healthy: list[Machine]) -> None:
        at, dead = self.rng.sample(healthy, 2)
        with expose(self.site, [dead]):
            dead.cut_power()
        self.admit(at, by_invitation=False)
        self.remove(at, dead)

    def add_and_roll_back(self, healthy: list[Machine]) -> None:
        at = self.rng.choice(healthy)
        self.site.change_members(at, "add", strangers(1)[0])
        self.site.change_members(at, "rollback", at.node.ask("member.history")["snapshots"][1]["hash"])

    def set_role(self, at: Machine, role: str, machines: list[Machine]) -> None:
        self.site.change_members(at, "role", role, *(m.id for m in machines))

    def demote_and_promote(self, healthy: list[Machine]) -> None:
        """Exposes nothing: a holder renews as a non-voting member, and the other voters remain a quorum."""
        holder = self.site.find_holder(self.rng.choice(list(TERMS)))
        demoted = list(dict.fromkeys([self.rng.choice(healthy), holder if holder in healthy else healthy[0]]))
        self.set_role(self.rng.choice(healthy), "non-voting", demoted)
        self.site.pass_time(max(TERMS.values()))
        self.set_role(self.rng.choice(healthy), "voting", demoted)

    def lose_non_voting_majority(self, healthy: list[Machine]) -> None:
        """Three of five members are demoted and then cut off. The two voters must have every lease."""
        site = self.site
        a, b, *demoted = self.rng.sample(healthy, len(healthy))
        self.set_role(a, "non-voting", demoted)
        with expose(site, demoted, stops_voting=False):
            site.set_deaf(separate([a, b], demoted))
            site.judge.restart_clock(time.monotonic())
            with mark_cut_off(site, demoted):
                site.pass_time(max(TERMS.values()) + 1)
                site.wait_held()
            site.set_deaf({})
        self.set_role(b, "voting", demoted)

    def rotate_and_revoke(self, healthy: list[Machine]) -> None:
        at, site, old = self.rng.choice(healthy), self.site, self.site.admin_dir
        self.rotations += 1
        site.admin_dir = site.cluster.dir / f"admin{self.rotations}"
        ctl("admin", "rotate", f"@{old}/admin.proof", "--system-key", site.system_key, "--out", site.admin_dir)
        site.change_members(at, "rollback", 0)
        if self.rotations <= REVOCATIONS_MAX:
            admin = ctl("key", "show-id", f"@{old}/admin.key", "--field", "peer_id").out.strip()
            site.wait(f"{at} confirms the revocation",
                      lambda: at.ctl("admin", "revoke", admin, "--system-key", site.system_key, "--yes"), 0.3)

    def recover(self, healthy: list[Machine]) -> None:
        self.site.change_members(self.rng.choice(healthy), "recover", "--system-key", self.site.system_key, "--force")

    def change_on_both_sides(self, healthy: list[Machine]) -> None:
        """Before they notice a partition, both sides remove members of the other. Either side may be refused."""
        site = self.site
        a, b, c, d, e = self.rng.sample(healthy, len(healthy))

        def remove(at: Machine, *targets: Machine) -> None:
            for m in targets:
                answer = at.ctl("member", "remove", m.id, "--admin-key", f"@{site.admin_dir}/admin.key", "--yes",
                                check=False)
                site.log(f"    {at} removes {m}: exit {answer.code}")

        with expose(site, [a, b]):
            site.set_deaf(separate([a, b], [c, d, e]))
            with concurrent.futures.ThreadPoolExecutor() as pool:
                for job in [pool.submit(remove, a, c, d), pool.submit(remove, e, a)]:
                    job.result()
            site.judge.restart_clock(time.monotonic())
            with mark_cut_off(site, [a, b]):
                site.pass_time(max(TERMS.values()) + 1)
                site.wait_held()
        with expose(site, [c, d, e]):  # the snapshot that wins may remove c and d, and e depends on them
            site.set_deaf({})
            site.wait_same_snapshot([b, e])
            for m in (a, c, d):
                if m.id not in e.node.members():
                    site.change_members(e, "add", m.id)

    def restart_daemons(self, healthy: list[Machine]) -> None:
        """Exposes nothing: the holder keeps working through a restart of its own daemon, too."""
        holder = self.site.find_holder(self.rng.choice(list(TERMS)))
        for m in dict.fromkeys([self.rng.choice(healthy), holder if holder in healthy else healthy[0]]):
            self.restart(m, healthy)

    def restart(self, m: Machine, healthy: list[Machine]) -> None:
        m.votes_from = math.inf
        m.restart()
        # A fault may strike before the extension for the restart has been dropped, which older releases never do.
        self.site.judge.restart_clock(time.monotonic() + EXTENSION_S - min(TERMS.values()))
        self.site.wait_connected(healthy)

    def drain_and_restart(self, healthy: list[Machine]) -> None:
        """The documented rolling restart."""
        self.site.judge.is_handing_over = True
        for m in self.rng.sample(healthy, len(healthy)):
            with expose(self.site, [m], stops_voting=False):
                m.ctl("node", "drain", "--wait", "--force")  # a lease may have no waiter just now
                self.restart(m, healthy)
                m.ctl("node", "undrain")
        self.site.wait_held()
        self.site.judge.is_handing_over = False

    def hand_over(self, healthy: list[Machine], is_transfer: bool) -> None:
        site, name = self.site, self.rng.choice(list(TERMS))
        at, pick = self.rng.choice(healthy), self.rng.random()
        site.wait_held()
        holder, old = site.find_holder(name), site.judge.current[name]
        targets = [m for m in healthy if m is not holder]
        args = ["transfer", name, targets[int(pick * len(targets))].id] if is_transfer else ["release", name]
        # If a fault has hit the holder, the lease may fail over first, and the command then moves it again.
        # That includes a fault of the previous episode.
        was_hit = holder not in healthy or site.judge.is_exposed(name, time.monotonic())
        is_stable = not was_hit and not site.deaf and not site.loss_percent
        with expose(site, [holder] if holder and is_stable else site.members, stops_voting=False):
            # The command is refused until the target waits for the lease, and while a fault hides the holder.
            site.wait(f"'{name}' moves", lambda: site.judge.current[name] is not old or at.ctl("lease", *args), 0.3)
            site.wait(f"'{name}' has a new holder", lambda: site.judge.current[name] is not old)

    def release(self, healthy: list[Machine]) -> None:
        self.hand_over(healthy, is_transfer=False)

    def transfer(self, healthy: list[Machine]) -> None:
        self.hand_over(healthy, is_transfer=True)
