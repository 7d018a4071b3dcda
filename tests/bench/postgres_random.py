# SPDX-License-Identifier: Apache-2.0
"""`postgres.py random`: draws one step after another, and checks the database after each.

- All copies come back. The only repair is the command that the service prints with a warning.
- Every copy has every acknowledged commit, except those that the operator has given up after a warning or in a restore.
- No copy has a row that a restore has undone.
- No server accepts a write after its successor.
- No promotion that can reach the archive uses the timeline of a restore drill.
"""
import contextlib
import functools
import pathlib
import random
import shutil
import threading
import time
from collections.abc import Callable

import postgres_faults as faults
from lib import postgres_servers as servers
from lib.postgres_site import Copy, count_overlaps, list_processes_in, make_directory, wait_unused
from p2pos import P2POSCTL, Failed, Net, run, wait_until
from postgres_archive import END_OF_BACKUP, Archive, wait_archived
from postgres_setup import SERVERS, start_site, start_writers, wait_for_commit

DISK_SIZE = "512M"
# Few segments are recycled, so a server notices a full WAL disk soon.
SETTINGS = "shared_buffers = 16MB\nwal_keep_size = 32MB\nmin_wal_size = 2MB\nmax_wal_size = 32MB\n"
SMALL_WAL = "wal_keep_size = 4MB\nmax_wal_size = 4MB\n"
BALLAST_BYTES, BALLAST_PAUSE_S = 100_000, 0.25  # so the primary recycles its WAL every 10 s
SELF_REPAIR_S = 20  # for which the service may ask for a rebuild that it then runs by itself
RECOVERY_S = 120
SIGNAL_S = 0.5  # for a signal to take effect

Condition = Callable[[Copy], contextlib.AbstractContextManager[None]]


def make_small_disk(stack: contextlib.ExitStack) -> pathlib.Path:
    disk: pathlib.Path = make_directory(stack)
    run(["mount", "-t", "tmpfs", "-o", f"size={DISK_SIZE},mode=700", "tmpfs", disk])
    stack.callback(run, ["umount", "--lazy", disk])
    stack.callback(wait_unused, disk)
    shutil.chown(disk, "postgres")
    return disk


def prepare_server(copy: Copy) -> None:
    servers.install_own_programs(copy)
    servers.add_second_address(copy)
    servers.restart_daemon(copy)


def delete_replaced_data(copy: Copy) -> None:
    """A rebuild keeps old data that may be unique, which would fill the disks."""
    for data in pathlib.Path(f"{copy.dir}.p2pos").glob("replaced-*"):
        shutil.rmtree(data, ignore_errors=True)  # the rebuild may be deleting it too
    for wal in (copy.dir / "pg_wal").resolve().parent.glob("pg_wal.*replaced-*"):
        shutil.rmtree(wal, ignore_errors=True)


def note(text: str) -> None:
    print(text, end="; ", flush=True)


def read_rows(copy: Copy) -> set[int]:
    return set(map(int, copy.query("select string_agg(x::text, ' ') from log")[0].split()))


class RandomRun:
    def __init__(self, stack: contextlib.ExitStack, term: str, seed: int, settings: str = "") -> None:
        options = ("--term", term)
        self.rng = random.Random(seed)
        self.archive = Archive(stack)
        settings = SETTINGS + self.archive.settings + settings
        disks = [make_small_disk(stack) for _ in range(2 * SERVERS)]
        self.site = start_site(stack, stack.enter_context(Net(SERVERS)), options, settings,
                               disks[:SERVERS], disks[SERVERS:], prepare_server)
        self.writers = start_writers(stack, [(copy.base, copy.port) for copy in self.site.copies])
        self.faults = faults.Faults(self.site, options)
        self.primary = self.site.copies[0]
        self.term_s = self.site.read_candidate(self.primary)["term_ms"] / 1000
        self.given_up: set[int] = set()
        self.undone: set[int] = set()
        self.in_backup: set[int] = set()
        self.drill_timelines: set[int] = set()
        self.rebuilds = 0
        self.take_backup()

    def list_steps(self) -> dict[str, Callable[[Copy], None]]:
        f = self.faults
        actions = (faults.kill_backend, faults.kill_postmaster, faults.kill_driver, faults.restart_for_setting,
                   faults.stop_immediately, faults.end_sessions, faults.move_here, faults.rebuild)
        outages = (f.cut_power, f.cut_off, f.freeze, f.restart_postgres)
        conditions = (faults.full_data_disk, faults.full_wal_disk, faults.paused_replay,
                      self.archive.unreachable_archive)
        return {**{x.__name__: functools.partial(self.apply_action, x) for x in actions},
                **{x.__name__: functools.partial(self.apply_outage, x) for x in outages},
                **{x.__name__: functools.partial(self.apply_condition, x) for x in conditions},
                **{x.__name__: x for x in (self.upgrade_packages, self.use_second_address)},
                **{x.__name__: x for x in (self.restore_drill, self.restore_backup, self.restore_point_in_time)},
                **{x.__name__: x for x in (self.lower_synchronous_commit, self.clear_standby_names, self.delay_replay)},
                **{x.__name__: x for x in (self.open_by_hand, self.roll_back_standbys, self.leave_force_unused)}}

    # ---- Faults ----

    def wait_randomly(self) -> None:
        """A fault ends before, during or after the failover."""
        time.sleep(self.rng.uniform(0, 2 * self.term_s))

    def apply_action(self, action: Callable[[Copy], None], copy: Copy) -> None:
        action(copy)
        time.sleep(SIGNAL_S)

    def apply_outage(self, fault: Callable[[int], Callable[[], None]], copy: Copy) -> None:
        repair = fault(copy.slot)
        self.wait_randomly()
        repair()
        # A primary that still commits may fail to renew its lease in time. That failover belongs to this step.
        lease = self.primary.node.rpc("lease.get", lease="db")
        if lease["here"] == "held":
            time.sleep(lease["left_ms"] / 1000 + SIGNAL_S)

    def apply_condition(self, condition: Condition, copy: Copy) -> None:
        """Meanwhile the service is moved, or the primary writes some segments or loses power."""
        is_disk = condition in (faults.full_data_disk, faults.full_wal_disk)
        event = self.rng.choice(("a move", "more WAL", "a power cut"))
        note(f"with {event}")
        if condition == self.archive.unreachable_archive:
            self.drill_timelines.clear()
        with condition(copy):
            time.sleep(self.rng.uniform(0, self.term_s))  # the service may or may not have noticed
            if event == "a move":
                faults.move_here(self.site.copies[copy.slot - 1] if copy is self.primary else copy)
            elif event == "more WAL":
                with contextlib.suppress(Failed):
                    self.primary.query("select pg_logical_emit_message(false, 'x', repeat('x', 4000000)); checkpoint")
                self.wait_randomly()
            elif is_disk:  # a standby that has crashed cannot answer the election, so the old primary may be needed
                self.apply_outage(self.faults.cut_power, self.primary)
            else:
                self.fail_over()
            # A primary with a full data disk fails its inserts, but keeps running and is not replaced.
            is_stuck = condition == faults.full_data_disk and copy is self.primary
            if not is_stuck and not (is_disk and event == "a power cut"):
                wait_for_commit(self.writers, time.monotonic(), RECOVERY_S)

    def fail_over(self) -> None:
        """The old primary returns only after another server has accepted a write."""
        repair = self.faults.cut_power(self.primary.slot)
        since = time.monotonic()
        wait_until("a new primary", lambda: any(w.writable and w.writable[-1][1] > since for w in self.writers))
        repair()

    # ---- Mistakes ----

    def list_standbys(self) -> list[Copy]:
        return [copy for copy in self.site.copies if copy is not self.primary]

    def open_by_hand(self, copy: Copy) -> None:
        """Without a quorum, and without holding the others back. Its commits must be kept, if only in quarantine."""
        copies, writer = self.site.copies, self.writers[copy.slot]
        self.site.set_deaf({x: [other for other in copies if other is not x] for x in copies})
        wait_until("no copy is writable", lambda: all(x.query("select pg_is_in_recovery()") == ["t"] for x in copies))
        began, postmaster = time.monotonic(), copy.find_postmaster()
        for sql in ("alter system set synchronous_standby_names = ''", "select pg_reload_conf()", "select pg_promote()"):
            copy.query(sql)
        wait_for_commit([writer], began)
        timeline = writer.writable[-1][0]
        if self.rng.random() < 0.5:
            note("the others return first")
            self.site.cut_off(copy)
            time.sleep(2 * self.term_s)
        self.site.heal()
        wait_until("the service stops it", lambda: postmaster not in list_processes_in(copy.dir), RECOVERY_S)
        writer.writable[:] = [x for x in writer.writable if x[0] != timeline]  # no lease has covered these
        self.drill_timelines.clear()

        def read_outcome() -> str:
            own = self.site.read_candidate(copy)
            return "kept" if own["state"] == "running" else "quarantined" if "rebuild" in (own["reason"] or "") else ""
        note(outcome := wait_until("it wins or is quarantined", read_outcome, RECOVERY_S, 0.2))
        if outcome == "quarantined":
            self.give_up_quarantined(copy, {row for row, _, done in writer.commits if done > began})

    def give_up_quarantined(self, copy: Copy, rows: set[int]) -> None:
        wait_for_commit(self.writers, time.monotonic(), RECOVERY_S)
        wait_until("the level warns", lambda: self.site.read_view(copy)["level"] == "warning")
        wait_until("it is stopped", lambda: not any(list_processes_in(copy.dir)))
        copy.start_postgres()
        wait_until("the quarantined copy has its commits", lambda: rows <= read_rows(copy), pause=0.2)
        self.given_up |= rows
        faults.rebuild(copy)
        delete_replaced_data(copy)

    def roll_back_standbys(self, _: Copy) -> None:
        """The snapshots are older than the stored position, and the primary returns last."""
        for copy in self.list_standbys():
            repair = self.faults.cut_power(copy.slot)
            run(["cp", "-aL", copy.dir, f"{copy.dir}.snapshot"])
            repair()
            self.check()
        wait_for_commit(self.writers, time.monotonic() + self.term_s)
        repair_primary = self.faults.cut_power(self.primary.slot)
        for copy, repair in [(copy, self.faults.cut_power(copy.slot)) for copy in self.list_standbys()]:
            copy.roll_back(pathlib.Path(f"{copy.dir}.snapshot"))
            shutil.rmtree(f"{copy.dir}.snapshot")
            repair()
        time.sleep(2 * self.term_s)
        self.wait_randomly()
        repair_primary()

    def leave_force_unused(self, _: Copy) -> None:
        """It is tried on a server that is cut off, while the primary goes on. The next outage is real."""
        copy = self.rng.choice(self.list_standbys())
        repair = self.faults.cut_off(copy.slot)
        if copy.node.ctl("service", "postgres", "force", copy.dir, "--yes", check=False).code == 0:
            raise Failed("force was accepted without a quorum")
        wait_for_commit(self.writers, time.monotonic() + self.term_s)
        repair_primary = self.faults.cut_power(self.primary.slot)
        repair()
        self.wait_randomly()
        repair_primary()

    def change_setting(self, copy: Copy, assignment: str, problem: str) -> None:
        copy.change_settings(assignment)
        wait_until("the service warns", lambda: problem in str(self.site.read_candidate(copy)["postgres"]["problems"]),
                   pause=0.1)

    def stall_standbys(self) -> None:
        senders = self.primary.query("select pid from pg_stat_replication where sync_state = 'quorum'")
        run(["kill", "-STOP", *senders])

    def lower_synchronous_commit(self, _: Copy) -> None:
        """Only commits after the warning may be lost."""
        old = self.primary
        self.change_setting(old, "synchronous_commit = local", "synchronous_commit")
        warned = time.monotonic()
        self.wait_randomly()
        self.stall_standbys()
        wait_for_commit(self.writers, time.monotonic())
        self.fail_over()
        self.given_up |= {row for row, _, done in self.writers[old.slot].commits if done > warned}
        self.check()
        old.change_settings("synchronous_commit = on")

    def clear_standby_names(self, _: Copy) -> None:
        """This releases a commit that no standby has, so the failover must wait for the old primary."""
        self.stall_standbys()
        self.change_setting(self.primary, "synchronous_standby_names = ''", "alone")
        wait_until("it is recorded", lambda: self.primary.name in self.site.read_record(self.primary)["standbys"])
        repair = self.faults.cut_power(self.primary.slot)
        time.sleep(self.term_s)
        self.wait_randomly()
        repair()

    def delay_replay(self, _: Copy) -> None:
        copy = self.rng.choice(self.list_standbys())
        self.change_setting(copy, "recovery_min_apply_delay = '1h'", "delayed standby")
        self.fail_over()
        wait_for_commit(self.writers, time.monotonic(), RECOVERY_S)
        wait_until("the delay is removed", lambda: copy.change_settings("recovery_min_apply_delay = 0"), pause=0.2)

    # ---- The server ----

    def upgrade_packages(self, copy: Copy) -> None:
        copies = self.rng.choice(([copy], self.site.copies))
        for other in copies:
            self.rng.choice((servers.upgrade_like_dpkg, servers.upgrade_like_rpm))(other)
        for other in copies:
            servers.wait_upgraded(other)

    def use_second_address(self, copy: Copy) -> None:
        with servers.daemon_on_second_address(copy):
            self.wait_randomly()
            self.check()

    # ---- Restores ----

    def take_backup(self) -> None:
        self.in_backup = self.list_required()
        self.archive.take_backup(self.primary)

    def restore_drill(self, copy: Copy) -> None:
        """A standby is down meanwhile, so that it returns at a position from which it could follow the drill."""
        repair = None if copy is self.primary else self.faults.cut_power(copy.slot)
        self.take_backup()
        self.drill_timelines.add(self.archive.run_drill(self.primary))
        if repair:
            repair()

    def restore_backup(self, copy: Copy) -> None:
        """The backup may be several timelines old."""
        self.restore(copy, END_OF_BACKUP, self.in_backup)

    def restore_point_in_time(self, copy: Copy) -> None:
        self.take_backup()
        wait_for_commit(self.writers, time.monotonic())
        kept = self.list_required()
        now, = self.primary.query("select clock_timestamp()")
        self.restore(copy, f"recovery_target_time = '{now}'", kept)

    def restore(self, copy: Copy, target: str, kept: set[int]) -> None:
        """If `copy` is a standby, the old primary commits until `adopt` stops it."""
        mistake = -1 - len(self.undone)
        with self.primary.connect() as session:
            session.query(f"insert into log values ({mistake})")
            timeline = wait_archived(session)
        for other in self.site.copies:
            delete_replaced_data(other)
        copy.node.ctl("service", "pause", "db")
        copy.stop_postgres()
        self.archive.restore(copy, target)
        self.undone.add(mistake)
        copy.node.ctl("service", "postgres", "adopt", copy.dir, "--yes")
        last_old = max(sent for w in self.writers for on, sent, _ in w.writable if on <= timeline)
        self.given_up |= {row for w in self.writers for row, sent, _ in w.commits if sent <= last_old} - kept

    # ---- Checks ----

    def list_required(self) -> set[int]:
        return {row for w in self.writers for row, _, _ in w.commits} - self.given_up

    def rebuild_on_request(self) -> None:
        for copy in self.site.copies:
            reason = self.site.read_candidate(copy)["reason"] or ""
            if "postgres rebuild" in reason and self.site.read_view(copy)["level"] != "ok":
                note(f"server {copy.slot}: {reason}")
                run([P2POSCTL, "--socket", copy.node.socket, *reason.rpartition("p2posctl ")[2].split(), "--yes"],
                    netns=copy.netns)
                self.rebuilds += 1

    def read_settled(self, began: float) -> tuple[set[int], list[set[int]]]:
        """The required rows, and those of each copy. Fails unless all copies are back."""
        if time.monotonic() - began > SELF_REPAIR_S:
            self.rebuild_on_request()
        view = self.site.read_view(self.primary)
        if view["state"] != "running" or view["standbys"] != SERVERS - 1:
            raise Failed(str([(x["name"], x["state"], x["reason"]) for x in view["candidates"]]))
        self.primary = self.site.copies[wait_for_commit(self.writers, time.monotonic(), 2)[0]]
        required = self.list_required()
        position, = self.primary.query("select pg_current_wal_flush_lsn()")
        sql = f"select pid from pg_stat_replication where sync_state = 'quorum' and replay_lsn >= '{position}'"
        wait_until("the standbys replay", lambda: len(self.primary.query(sql)) == SERVERS - 1, 2, 0.1)
        return required, [read_rows(copy) for copy in self.site.copies]

    def check(self) -> None:
        required, found = wait_until("the service recovers", functools.partial(self.read_settled, time.monotonic()),
                                     RECOVERY_S, 0.2)
        for server, rows in enumerate(found):
            if required - rows:
                raise Failed(f"server {server} lacks {len(required - rows)} acknowledged commits")
            if rows & self.undone:
                raise Failed(f"server {server} has a row that a restore has undone")
        if reused := self.drill_timelines & {w.writable[-1][0] for w in self.writers if w.writable}:
            raise Failed(f"the service uses the timeline of a drill: {reused}")

    def keep_logs(self, directory: pathlib.Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.site.add_server_logs()
        for path in filter(pathlib.Path.exists, self.site.logs):
            shutil.copy(path, directory / (path.name if path.parent == self.site.base else f"{path.parent.name}.log"))


class SmallWalRun(RandomRun):
    """The primary recycles its WAL all the time, so an outage of seconds is as long as one of hours elsewhere."""

    def __init__(self, stack: contextlib.ExitStack, term: str, seed: int, has_archive: bool) -> None:
        super().__init__(stack, term, seed, SMALL_WAL + ("" if has_archive else "archive_mode = off\nrestore_command = ''\n"))
        self.is_done = threading.Event()
        for copy in self.site.copies:
            threading.Thread(target=self.write_ballast, args=(copy,), daemon=True).start()
        stack.callback(self.is_done.set)

    def write_ballast(self, copy: Copy) -> None:
        sql = f"select pg_logical_emit_message(false, 'x', repeat('x', {BALLAST_BYTES})) where not pg_is_in_recovery()"
        while not self.is_done.wait(BALLAST_PAUSE_S):
            with contextlib.suppress(Failed), copy.connect() as session:
                while not self.is_done.wait(BALLAST_PAUSE_S):
                    session.query(sql)

    def list_steps(self) -> dict[str, Callable[[Copy], None]]:
        steps = super().list_steps()
        names = ("kill_backend", "kill_postmaster", "kill_driver", "stop_immediately", "end_sessions", "move_here",
                 "cut_power", "cut_off", "freeze", "restart_postgres")
        return {**{name: steps[name] for name in names},
                **{x.__name__: x for x in (self.return_late, self.fail_during_savepoints)}}

    def return_late(self, copy: Copy) -> None:
        """Before, when or after the primary removes the WAL that the copy needs."""
        repair = self.rng.choice((self.faults.cut_power, self.faults.cut_off))(copy.slot)
        primary = self.site.copies[wait_for_commit(self.writers, time.monotonic(), RECOVERY_S)[0]]
        with contextlib.suppress(Failed), primary.connect() as session:  # a busy machine may cause another failover
            for _ in range(self.rng.randrange(24)):
                session.query("select pg_logical_emit_message(false, 'x', ''), pg_switch_wal()")
            self.wait_randomly()
            session.query("checkpoint")
        repair()

    def fail_during_savepoints(self, copy: Copy) -> None:
        """A standby that starts after this checkpoint does not open before the transaction has ended."""
        with self.primary.connect() as session:
            session.query("begin;" + "savepoint s; insert into log values (0);" * 200)
            for other in self.primary, copy:
                other.query("checkpoint")
            self.apply_outage(self.faults.cut_power, copy)


def run_random(count: int, term: str, seed: int, names: list[str] | None, logs: pathlib.Path | None,
               small_wal: str | None) -> bool:
    print(f"Seed {seed}.")
    with contextlib.ExitStack() as stack:
        r = SmallWalRun(stack, term, seed, small_wal == "archive") if small_wal else RandomRun(stack, term, seed)
        if logs:
            stack.callback(r.keep_logs, logs)
        steps = r.list_steps()
        if not steps.keys() >= set(names or ()):
            print(f"--step must be one of: {', '.join(steps)}")
            return False
        for number in range(1, count + 1):
            name, began = r.rng.choice(names or list(steps)), time.monotonic()
            copy = r.site.copies[(r.primary.slot + r.rng.choice((0, 0, 1, 2))) % SERVERS]
            title = f"{time.strftime('%T')} step {number}: {name} at server {copy.slot}, primary {r.primary.slot}"
            note(title)
            for other in r.site.copies:
                with other.log_path.open("a") as log:
                    print(title, file=log)
            steps[name](copy)
            r.check()
            print(f"all are back after {time.monotonic() - began:.1f} s", flush=True)
        for writer in r.writers:
            writer.stop()
        overlaps = count_overlaps(r.writers)
        print(f"\n{count} steps with --term {term}: none of {len(r.list_required())} commits lost, {len(r.given_up)} "
              f"given up, {len(r.undone)} restores, {overlaps} writes accepted by a second primary, {r.rebuilds} "
              "rebuilds needed.")
        return not overlaps
