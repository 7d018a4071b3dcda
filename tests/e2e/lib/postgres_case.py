# SPDX-License-Identifier: Apache-2.0
"""The base class, settings and commands that the PostgreSQL tests share."""
import contextlib
import functools
import os
import pathlib
import signal
import unittest
from collections.abc import Iterator

from lib.abilities import needs
from lib.advice import Test
from lib.postgres_site import BIN, Copy, Writer, count_overlaps, list_processes_in
from lib.postgres_site import PostgresSite as Site
from p2pos import P2POSCTL, PATIENCE, Answer, Cluster, Failed, wait_until

SMALL = "shared_buffers = 4MB\nmax_connections = 20\nfsync = off\nautovacuum = off\njit = off\nwal_sender_timeout = 0\n"
SMALL += "wal_receiver_timeout = 0\n"  # a stalled standby must not connect again
DURABLE = "fsync = on\n"  # slower, but without it every copy has a problem
# A slow machine must not fail a check.
CHECKS = ("--check-timeout", "60s", "--rise", "1", "--fall", "1")
# The holder survives a stall of 10 s.
LONG_TERM = (*CHECKS, "--check-interval", "2s", "--term", "20s")
# For timed tests, which wait until the lease of a killed supervisor expires. The holder survives a stall of 2 s.
SHORT_TERM = (*CHECKS, "--check-interval", "1s", "--term", "4s", "--stop-margin", "600ms")


def with_stack(test: Test) -> Test:
    """Unlike a cleanup function, the stack sees the failure, and prints the logs."""
    @functools.wraps(test)
    def wrapped(self: "PostgresCase") -> None:
        with contextlib.ExitStack() as self.stack:
            test(self)
    return wrapped


def make_debian_layout(copy: Copy) -> tuple[pathlib.Path, tuple[str, ...]]:
    """Returns the directory of the configuration, and a command prefix that mounts it in a namespace."""
    cluster = copy.base / "etc" / (copy.dir / "PG_VERSION").read_text().strip() / "shop"
    cluster.mkdir(parents=True)
    (cluster / "postgresql.conf").write_text(f"data_directory = '{copy.dir}'\nhba_file = '{copy.dir}/pg_hba.conf'\n"
                                             + copy.settings)
    script = f'mount --bind {copy.base}/etc /etc/postgresql && mount -t tmpfs none /var/log/postgresql && exec "$@"'
    return cluster, ("unshare", "-m", "sh", "-c", script, "-")


@needs("netns", "mounts", "users")
@unittest.skipUnless(BIN, "needs PostgreSQL")
class PostgresCase(unittest.TestCase):
    OPTIONS: tuple[str, ...] = LONG_TERM
    SETTINGS = ""

    def make_site(self, size: int = 3, settings: str = "") -> list[Copy]:
        self.site = Site(self.stack, self.stack.enter_context(Cluster(size)).form(), SMALL + self.SETTINGS + settings)
        return self.site.copies

    def start_site(self, size: int, *options: str, settings: str = "") -> list[Copy]:
        first, *others = self.make_site(size, settings)
        for copy in (first, *others):
            copy.start_service(*self.OPTIONS, *options)
        self.site.wait_settled(first, others, "--synchronous" in options)
        return self.site.copies

    def wait_down(self, copy: Copy) -> None:
        wait_until(f"{copy.node.name} has no server", lambda: not list(list_processes_in(copy.dir)), pause=0.1)

    def wait_promoted(self, copy: Copy, timeline: int) -> None:
        """The service runs as soon as PostgreSQL accepts writes, which is before the promotion has returned."""
        self.site.wait_state(copy, "running")
        wait_until(f"{copy.node.name} is promoted", lambda: f"is the primary, on timeline {timeline}" in copy.log())

    def list_problems(self, copy: Copy) -> list[str]:
        return [p["code"] for p in (self.site.read_candidate(copy).get("postgres") or {}).get("problems", [])]

    @contextlib.contextmanager
    def keep_from_starting(self, standby: Copy) -> Iterator[None]:
        """The block begins once every node knows that the standby is down."""
        (standby.dir / "postgresql.conf").write_text(f"{standby.settings}shared_preload_libraries = 'not_installed'\n")
        os.kill(standby.find_postmaster(), signal.SIGINT)
        wait_until("the standby is down", lambda: all(
            c["postgres"]["role"] != "standby" for copy in self.site.copies
            for c in self.site.read_view(copy)["candidates"] if c["peer_id"] == standby.node.peer_id), pause=0.1)
        yield
        (standby.dir / "postgresql.conf").write_text(standby.settings)

    def wait_unmet(self, copy: Copy, *texts: str) -> list[str]:
        """Until the copy has exactly these. Returns their fixes."""
        found = []

        def is_shown() -> bool:
            status = self.site.read_candidate(copy).get("postgres")
            if not status:
                return False
            found[:] = [p for p in status["problems"] if p["code"] == "prerequisite"]
            if len(found) != len(texts) or any(text not in p["text"] for text, p in zip(texts, found)):
                raise Failed(str(found))
            return True
        wait_until(f"{copy.node.name} reports {texts}", is_shown, 2 * PATIENCE, 0.2)
        return [p["fix"] for p in found]

    def wait_level(self, level: str) -> None:
        wait_until(f"the level is {level}",
                   lambda: all(self.site.read_view(copy)["level"] == level for copy in self.site.copies), pause=0.2)

    def assert_no_move(self, primary: Copy, target: Copy, reason: str) -> None:
        self.site.wait_state(target, "not_ready", reason)
        answer = target.node.ctl("service", "move", "db", target.node.peer_id, check=False)
        self.assertNotEqual(answer.code, 0)
        self.assertIn(reason, answer.err)
        self.assertEqual(primary.query("select pg_is_in_recovery()"), ["f"])

    def find_sender(self, primary: Copy, standby: Copy) -> int:
        """The supervisors' access probes are in pg_stat_replication too."""
        pid, = primary.query(f"select pid from pg_stat_replication where application_name = '{standby.name}'")
        return int(pid)

    def stall(self, primary: Copy, *standbys: Copy) -> None:
        """The standbys stay connected and receive nothing more."""
        for standby in standbys:
            os.kill(self.find_sender(primary, standby), signal.SIGSTOP)

    def fail_after_commit(self, a: Copy, b: Copy, c: Copy, row: int = 1) -> None:
        """Only a and c have the row, the record does not show it, and b waits for the answer of c."""
        os.kill(a.find_driver(), signal.SIGSTOP)  # it would update the record
        self.stall(a, b)
        a.query(f"insert into log values ({row})")
        c.stop_service()
        a.stop_service()
        self.wait_down(a)
        # Until b has detached for its election, it would stream the row from any server at the address of a.
        wait_until("the promotion is refused", lambda: "1 of the 2 synchronous standbys answered" in b.log(), pause=0.1)
        wait_until("`service show` says so", lambda: "repair the missing standby" in self.site.read_view(b)["reason"], pause=0.1)
        self.assertEqual(b.query(f"select pg_is_in_recovery(); select x from log where x = {row}"), ["t"])

    def wait_rows(self, copy: Copy, count: int) -> None:
        wait_until(f"{copy.node.name} has {count} rows", lambda: copy.query("select count(*) from log") == [str(count)],
                   pause=0.1)

    def move(self, primary: Copy, target: Copy) -> None:
        primary.node.ctl("service", "move", "db", target.node.peer_id, "--timeout", "100s")
        self.site.wait_state(target, "running")

    @contextlib.contextmanager
    def assert_no_lost_commits(self, primary: Copy, successor: Copy) -> Iterator[None]:
        """Clients write to both copies while the block hands the service over."""
        writers = [Writer(copy.base, copy.port, i + 1, 0.02) for i, copy in enumerate((primary, successor))]
        for writer in writers:
            self.stack.callback(writer.stop)
        wait_until("the primary commits", lambda: writers[0].commits)
        yield
        self.site.wait_state(successor, "running")
        wait_until("the new primary commits", lambda: writers[1].commits)
        for writer in writers:
            writer.stop()
        self.assertLessEqual({str(row) for w in writers for row, *_ in w.commits},
                             set(successor.query("select x from log where x > 100100")))  # above the tests' own rows
        self.assertEqual(count_overlaps(writers), 0)

    def wait_restarted(self, copy: Copy, postmaster: int) -> None:
        wait_until("another server accepts writes", lambda: postmaster not in list_processes_in(copy.dir)
                   and copy.query("select pg_is_in_recovery()") == ["f"], pause=0.1)
        wait_until("it would start as a standby", lambda: (copy.dir / "standby.signal").exists()
                   and "hba_file" not in (copy.dir / "postmaster.opts").read_text())

    def promote_in_place(self, *options: str, program: tuple[object, ...] = (P2POSCTL,)) -> tuple[Copy, Copy]:
        """Returns the new primary and its standby."""
        a, b = self.make_site(2)
        for copy in (a, b):
            copy.start_service(*self.OPTIONS, *options, program=program)
        self.site.wait_settled(a, [b])
        with b.connect() as reader:
            self.move(a, b)
            self.assertEqual(reader.query("select pg_is_in_recovery()"), ["f"])
        return b, a


def rebuild(copy: Copy, *options: object) -> Answer:
    return copy.node.ctl("service", "postgres", "rebuild", copy.dir, *options, check=False)


def wait_rows(copy: Copy, sql: str, *rows: str) -> None:
    wait_until(f"{sql} gives {rows}", lambda: sorted(copy.query(sql)) == sorted(rows), pause=0.2)


def has_marker(copy: Copy) -> bool:
    return pathlib.Path(f"{copy.dir}.p2pos/force").exists()


def shut_down(copy: Copy) -> None:
    copy.stop_service(signal.SIGTERM)
    copy.stop_postgres()
