# SPDX-License-Identifier: Apache-2.0
"""Lease voters follow the membership: admin operations, lost databases and forced recovery, on real nodes."""
import json
import shutil
import socket
import unittest

from lib.leases import LeaseRunner, holding, read_voter_record, wait_voter_set
from lib.members import ask_to_join, change_members, list_join_requests
from p2pos import Answer, Cluster, Node, ctl, timed, wait_until


class AllVotersChange(unittest.TestCase):
    """One change replaces the only voter, by a snapshot without its chain."""

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(1)).form()

    def publish(self, at: Node, *change: str) -> Answer:
        draft = at.ctl("member", "plan", *change).out
        snapshot = json.loads(ctl("member", "sign", "-", "--admin-key", self.cluster.admin_key, stdin=draft).out)
        del snapshot["chain"]
        return at.ctl("member", "publish", "-", stdin=json.dumps(snapshot))

    def assert_succeeds(self, new: Node, old: Node) -> None:
        wait_voter_set(new)
        self.assertEqual(read_voter_record(new)["config"]["previous"], [old.peer_id], "agreed, not founded")

    def test_a_new_server_takes_over_and_founds_nothing(self) -> None:
        c = self.cluster
        old, new = c[0], ask_to_join(c, "new")
        both = ("--add", old.peer_id, "--add", new.peer_id)
        wait_until("it knows of the cluster", lambda: "waiting to join" in new.ctl("--json", "member", "plan", *both).out)
        refusal = change_members(c, new, "add", old.peer_id, new.peer_id, check=False)
        self.assertNotEqual(refusal.code, 0)
        self.assertIn("waiting to join", refusal.err)
        self.publish(old, "--add", new.peer_id, "--demote", old.peer_id)
        self.assert_succeeds(new, old)

    def test_a_removed_voter_hands_over_to_a_member_but_not_to_a_new_server(self) -> None:
        c = self.cluster
        old, worker = c[0], ask_to_join(c, "worker")
        change_members(c, old, "add", "--non-voting", worker.peer_id)
        worker.wait_state("healthy")
        new = ask_to_join(c, "new")
        wait_until("the worker lists it", lambda: new.peer_id in list_join_requests(worker))
        refusal = change_members(c, worker, "replace", old.peer_id, new.peer_id, check=False)
        self.assertNotEqual(refusal.code, 0)
        self.assertIn("add them first", refusal.err)
        with holding(worker, term="30s") as run:
            self.publish(worker, "--promote", worker.peer_id, "--remove", old.peer_id)
            self.assert_succeeds(worker, old)
            self.assertTrue(run.runs)


class Voters(unittest.TestCase):
    def assert_renewed(self, run: LeaseRunner) -> None:
        """The holder outlives every promise that it has now, with the command that it started first."""
        for _ in range(4):
            last = [run.node.rpc("lease.get", lease="db")["hard_ms"]]

            def renewed(last: list[int] = last) -> bool:
                self.assertTrue(run.runs, "the holder lost its lease")
                last.append(run.node.rpc("lease.get", lease="db")["hard_ms"])
                return last[-1] > last[-2]
            wait_until("the lease is renewed", renewed, pause=0.2)
        self.assertEqual(len(run.began), 1)

    @timed
    def test_the_holder_goes_on_through_a_replacement_and_a_revocation(self) -> None:
        with Cluster(3) as c:
            c.form()
            first, holder, dead = c.nodes
            wait_voter_set(*c.nodes)
            with holding(holder) as run:
                dead.kill()
                new = c.add()
                new.join(c.join_string)
                new.start()
                c.approve(new.peer_id)
                first.json("member", "remove", dead.peer_id, "--admin-key", c.admin_key, "--yes")
                wait_voter_set(first, holder, new)

                admin = first.dir / "admin"
                ctl("admin", "rotate", f"@{admin}/admin.proof", "--system-key", f"@{admin}/system.key",
                    "--out", c.dir / "second")
                first.json("member", "rollback", "0", "--admin-key", f"@{c.dir}/second/admin.key", "--yes")
                old_admin = ctl("key", "show-id", c.admin_key, "--field", "peer_id").out.strip()
                first.json("admin", "revoke", old_admin, "--system-key", f"@{admin}/system.key", "--yes")
                c.wait_mesh([holder, new])
                first.stop()  # from here on the new member's vote is needed
                self.assert_renewed(run)
            with holding(new):
                pass

    def test_a_removed_member_votes_until_the_change_is_complete(self) -> None:
        with Cluster(2) as c:
            c.form()
            stays, goes = c.nodes
            wait_voter_set(stays, goes)
            # It misses the change, and the connection that it had as a member.
            goes.kill()
            stays.json("member", "remove", goes.peer_id, "--admin-key", c.admin_key, "--yes", "--force")
            goes.start()
            wait_voter_set(stays)
            self.assertEqual(len(read_voter_record(stays)["config"]["previous"]), 2, "agreed by both, not reset")

    def test_a_forced_change_recovers_from_a_lost_quorum(self) -> None:
        with Cluster(3) as c:
            c.form()
            last, *lost = c.nodes
            wait_voter_set(*c.nodes)
            with holding(last):
                for n in lost:
                    n.kill()
                last.wait_state("degraded")
                remove = ["member", "remove", *[n.peer_id for n in lost], "--admin-key", c.admin_key]
                self.assertIn("leases_reset", [w["type"] for w in last.json(*remove, "--dry-run")["warnings"]])
                self.assertIn("two nodes could hold one lease", last.ctl(*remove, "--yes", "--force").out)
            with holding(last):
                self.assertNotIn("previous", read_voter_record(last)["config"])

    def test_a_restored_backup_and_a_missing_database_count_as_lost_state(self) -> None:
        with Cluster(3) as c:
            c.form()
            wait_voter_set(*c.nodes)
            c[1].ctl("db", "backup", c.dir / "backup.db")
            for node in c[1], c[2]:
                node.stop()
                for file in node.dir.glob("p2pos.db*"):
                    file.unlink()
            shutil.copy(c.dir / "backup.db", c[1].dir / "p2pos.db")
            # A start that creates the database and then fails must not hide the loss from the next one.
            with socket.create_server((c[2].host, c[2].port)):
                self.assertNotEqual(c[2].start(wait=False).proc.wait(), 0)
            self.assertTrue((c[2].dir / "p2pos.db").exists())
            for node in c[1], c[2]:
                node.start()
                wait_until("the loss is on record", lambda node=node: read_voter_record(node).get("standing") == "lost")
            wait_voter_set(*c.nodes)
            c[0].stop()
            with holding(c[1], term="10s"):
                pass

    def test_only_the_original_marker_proves_that_a_key_is_new(self) -> None:
        with Cluster(2) as c:
            for node in c:
                node.init()
            marker = c[1].dir / "node.key.new"
            shutil.copy(marker, c.dir / "copy")
            (c.dir / "copy").replace(marker)
            for node in c:
                node.start()
                node.wait_state("healthy")
                self.assertFalse((node.dir / "node.key.new").exists())
            self.assertEqual([n.rpc("lease.get", lease="db")["fresh_ms"] > 0 for n in c], [False, True])
