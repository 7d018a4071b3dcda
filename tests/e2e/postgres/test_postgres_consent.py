# SPDX-License-Identifier: Apache-2.0
"""Commits are kept until an operator gives them up: copies that are opened by hand or rolled back, and `force`."""
import os
import pathlib
import re
import signal
import time

from lib.advice import Console, runs
from lib.postgres_case import LONG_TERM, PostgresCase, has_marker, shut_down, with_stack
from lib.postgres_site import BIN, Copy
from p2pos import OLDER, P2POSCTL, ROOT, Failed, ctl, long_test, needs_older, run, wait_until

OPTIONS = (*LONG_TERM, "--synchronous")
QUARANTINED = "accepted writes outside the service"


def follow_guide(copy: Copy, title: str) -> None:
    guide = (ROOT / "docs/guides/postgresql-no-quorum.md").read_text()
    script, = re.findall(rf"(?s)# On the chosen server: {title}\n(.*?)```", guide)
    script = script.replace("p2posctl", f"{P2POSCTL} --socket {copy.node.socket}")
    script = script.replace("psql", f"{BIN}/psql -h {copy.base} -p {copy.port}")
    run(["sh", "-ec", script.replace("/var/lib/postgresql/15/main", str(copy.dir))])


def commit_alone(copy: Copy, row: int) -> None:
    copy.query(f"set synchronous_commit = local; insert into log values ({row})")


class OpenedByHand(PostgresCase):
    def open_without_quorum(self, copy: Copy, other: Copy) -> None:
        other.node.kill()
        other.stop_service()
        other.stop_postgres()
        wait_until("it is read-only", lambda: copy.query("select pg_is_in_recovery()") == ["t"], pause=0.3)
        wait_until("the other is offline", lambda: not all(c["online"] for c in self.site.read_view(copy)["candidates"]))
        follow_guide(copy, "open")
        copy.query("insert into log values (1)")
        wait_until("it says so", lambda: "opened_by_hand" in str(self.site.read_candidate(copy)["postgres"]), pause=0.2)
        other.node.start()
        wait_until("the quorum is back", lambda: self.site.read_record(copy), pause=0.2)

    def return_to_service(self, copy: Copy, other: Copy) -> None:
        follow_guide(copy, "hold back the others")
        other.start_service(*OPTIONS)
        follow_guide(copy, "return")
        self.site.wait_settled(copy, [other], is_synchronous=True)
        self.wait_rows(other, 1)

    @long_test
    @with_stack
    def test_the_commits_of_a_last_primary_that_is_opened_by_hand_are_kept(self):
        a, b = self.start_site(2, "--synchronous")
        self.open_without_quorum(a, b)
        self.site.wait_state(a, "running")
        self.return_to_service(a, b)
        signal_file = a.dir / "standby.signal"
        signal_file.unlink()
        wait_until("the running primary has it again", signal_file.exists)

        # The service sees nothing of this, and the standby takes over.
        shut_down(a)
        self.site.wait_state(b, "running")
        signal_file.unlink()
        a.start_postgres()
        commit_alone(a, 2)
        a.stop_postgres()
        a.write_files({"standby.signal": ""})
        a.start_service(*OPTIONS)
        self.site.wait_state(a, "not_ready", QUARANTINED)
        wait_until("it is quarantined", lambda: f"broken: this copy {QUARANTINED}" in a.log())
        a.start_postgres()
        self.assertEqual(a.query("select pg_is_in_recovery(); table log"), ["t", "1", "2"])
        self.assertIn("The old data is kept", a.node.ctl("service", "postgres", "rebuild", a.dir, "--yes").out)
        self.site.wait_settled(b, [a], is_synchronous=True)

    @with_stack
    def test_a_standby_that_is_opened_by_hand_is_adopted(self):
        a, b = self.start_site(2, "--synchronous")
        self.open_without_quorum(b, a)
        self.site.wait_state(b, "not_ready", QUARANTINED)
        wait_until("it is detached", lambda: "/p2pos-detached" in (b.dir / "postgresql.auto.conf").read_text())
        self.wait_down(b)
        self.return_to_service(b, a)

    @with_stack
    def test_a_standby_leaves_the_election_to_an_opened_primary(self):
        a, b = self.start_site(2, "--synchronous")
        for copy in (b, a):
            shut_down(copy)
        hidden = (a.dir / "standby.signal").rename(a.base / "hidden")
        a.start_postgres()
        hidden.rename(a.dir / "standby.signal")
        commit_alone(a, 1)
        a.node.rpc("node.drain", force=True)
        a.start_service(*OPTIONS)
        b.start_service(*OPTIONS)
        self.site.wait_state(b, "not_ready", "the last primary was opened by hand")
        a.node.rpc("node.undrain")
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.wait_rows(b, 1)

    @long_test
    @needs_older
    @with_stack
    def test_a_promotion_by_an_earlier_release_is_not_taken_for_one_by_hand(self):
        a, b = self.start_site(2)
        b.stop_service(signal.SIGTERM)
        b.start_service(*LONG_TERM, program=(f"{OLDER}/p2posctl",))
        self.site.wait_settled(a, [b])
        for primary, standby in (a, b), (b, a):
            primary.stop_service(signal.SIGTERM)
            self.site.wait_state(standby, "running")
            primary.start_service(*LONG_TERM)
            self.site.wait_settled(standby, [primary])


class CommittedAlone(PostgresCase):
    @runs("; bring that primary back, or give up those commits on this server: p2posctl service postgres force DATADIR")
    @with_stack
    def test_a_standby_that_is_refused_names_the_way_out(self):
        a, b = self.make_site(2)
        options = (*OPTIONS, "--async-fallback")
        a.start_service(*options)
        b.start_service(*options, "--no-sync")
        self.assert_no_move(a, b, "this server has --no-sync")
        os.kill(a.find_driver(), signal.SIGSTOP)  # so no clean shutdown is recorded
        a.stop_service()
        self.site.wait_state(b, "not_ready", "bring that primary back")
        Console(b.node).follow(self.site.read_candidate(b)["reason"], words={"DATADIR": b.dir})
        self.site.wait_state(b, "running")


class RolledBack(PostgresCase):
    @with_stack
    def test_neither_max_lag_nor_an_old_force_promotes_a_standby_that_was_rolled_back(self):
        a, b = self.start_site(2, "--synchronous")
        force = ("service", "postgres", "force", b.dir, "--yes")
        with self.assertRaisesRegex(Failed, "has a primary on"):
            b.node.ctl(*force)
        shut_down(b)
        self.assertIn("needs p2posd and a quorum", ctl("--socket", b.base / "no-daemon", *force, check=False).err)
        a.node.ctl("service", "stop", "db")
        b.node.ctl(*force)
        marker = pathlib.Path(f"{b.dir}.p2pos/force")
        hidden = marker.rename(b.base / "force")  # so this copy does not see it end
        a.node.ctl("service", "start", "db")
        b.start_service(*OPTIONS)
        self.site.wait_settled(a, [b], is_synchronous=True)
        shut_down(b)
        run(["cp", "-a", b.dir, snapshot := b.base / "snapshot"])
        b.start_service(*OPTIONS)
        a.query("insert into log values (0)")
        b.stop_service(signal.SIGTERM)  # its server goes on acknowledging
        # By the clock of this server, the command is later than all that the primary stores.
        os.utime(hidden.rename(marker), (time.time() + 300,) * 2)
        position, = a.query("insert into log values (1); select pg_current_wal_insert_lsn()")
        wait_until("the position is stored", lambda: a.query(
            f"select '{self.site.read_record(a)['position']}'::pg_lsn >= '{position}'") == ["t"], pause=0.2)
        b.stop_postgres()
        a.stop_service()
        self.wait_down(a)
        b.roll_back(snapshot)
        b.start_service(*OPTIONS)
        wait_until("the promotion is refused", lambda: "that the standbys had acknowledged" in b.log(), pause=0.2)
        self.assertFalse(has_marker(b))
        a.start_service(*OPTIONS)
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.wait_rows(b, 2)
