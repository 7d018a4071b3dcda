# SPDX-License-Identifier: Apache-2.0
"""Leases on non-voting members, and nodes of an earlier release in a cluster that has such members."""
import json
import shutil
import subprocess
import unittest

from lib.advice import mark_followed, runs
from lib.leases import LeaseRunner, holding, read_voter_record, wait_voter_set
from lib.members import change_members, demote, wait_same_snapshot
from lib.older import OLDER_RUNNER, restart_as_older
from p2pos import (OLDER, P2POSCTL, Cluster, Node, ctl, needs_older, run, skip_unless_older_has, strangers, timed,
                   wait_until)


@timed
class ThousandMembers(unittest.TestCase):
    def test_non_voting_members_use_every_feature_of_leases(self):
        c = self.enterContext(Cluster(4)).form()
        voter, first, second, idle = c.nodes
        demote(c, first, second, idle)
        epoch = read_voter_record(voter)["epoch"]
        self.assertTrue(change_members(c, idle, "add", "--non-voting", *strangers(996), "--json").json["confirmed"])
        wait_same_snapshot(*c.nodes)

        with holding(first):
            first.ctl("lease", "value", "db", "--set", "4711")
            self.assertIn("4711", idle.ctl("lease", "value", "db").out)
        for node in (first, second):
            node.ctl("once", "report", "--within", "1h", "--", "sh", "-c", f"echo ran >>{c.dir}/runs")
        self.assertEqual((c.dir / "runs").read_text(), "ran\n")
        wait_until("the job is listed", lambda: "report" in idle.ctl("once", "--list").out)

        def wait_service(holder: Node, standbys: int) -> None:
            wait_until(f"{holder.name} runs it", lambda: all(
                [(s["state"], s["holder"], s["standbys"]) for s in n.ask("service.list")["services"]] ==
                [("running", holder.peer_id, standbys)] for n in (voter, idle)))
        for standbys, node in enumerate((first, second)):
            argv = [P2POSCTL, "--socket", node.socket, "service", "run", "app", "--term", "1s", "--", "sleep", "1000"]
            self.addCleanup(self.enterContext(subprocess.Popen(argv, stderr=subprocess.DEVNULL)).terminate)
            wait_service(first, standbys)
        idle.ctl("service", "move", "app", second.peer_id)
        wait_service(second, 1)
        second.kill()
        wait_service(first, 0)
        self.assertEqual(read_voter_record(voter)["epoch"], epoch)


class Signatures(unittest.TestCase):
    @runs("make another member a voter first")
    def test_the_last_voter_needs_a_successor_and_a_recovery_keeps_the_roles(self):
        c = self.enterContext(Cluster(2)).form()
        demote(c, c[0])
        refusal = change_members(c, c[0], "role", "non-voting", c[1].peer_id, "--force", check=False).err
        change_members(c, c[0], "role", "voting", c[0].peer_id)
        demote(c, c[1])
        mark_followed(refusal)
        change_members(c, c[0], "recover", "--system-key", f"@{c[0].dir}/admin/system.key", "--force")
        wait_same_snapshot(*c.nodes)
        self.assertEqual(c[1].ask("member.export")["snapshot"]["members"], [c[0].peer_id, f"novote:{c[1].peer_id}"])


@needs_older
class EarlierRelease(unittest.TestCase):
    def setUp(self):
        if "--non-voting" in run([f"{OLDER}/p2posctl", "help", "--reference"]).out:
            self.skipTest("needs a release without non-voting members")

    def assert_cannot_hold(self, node: Node):
        self.assertNotEqual(node.ctl("lease", "run", "db", "--timeout", "1s", "--", "true", check=False).code, 0)

    @runs("upgrade and start those members, or remove them")
    def test_the_first_non_voting_member_needs_every_member_upgraded(self):
        c = self.enterContext(Cluster(2))
        c[1].runner = OLDER_RUNNER
        c.form()
        words = ("add", "--non-voting", *strangers(1), "--force")
        refusal = change_members(c, c[0], *words, check=False).err
        self.assertIn("need protocol version 4", refusal)
        c[1].stop()
        c[1].runner = []
        c[1].start()
        wait_until("it is accepted", lambda: change_members(c, c[0], *words))
        mark_followed(refusal)

    def test_a_majority_that_is_downgraded_or_restored_gets_no_lease(self):
        c = self.enterContext(Cluster(3)).form()
        voter, *others = c.nodes
        for node in others:
            node.stop()
            shutil.copytree(node.dir, c.dir / f"{node.name}.copy")
            node.start()
        demote(c, *others)
        with holding(voter, term="30s") as holder:
            for is_restored in (False, True):
                for node in others:
                    node.stop()
                for node in others:
                    if is_restored:
                        shutil.rmtree(node.dir)
                        shutil.copytree(c.dir / f"{node.name}.copy", node.dir)
                    node.runner = OLDER_RUNNER
                    node.start()
                c.wait_all("unconfigured", others)
                self.assert_cannot_hold(others[0])
            self.assertTrue(holder.runs)
        wait_voter_set(voter)

    def join_as_older(self, c: Cluster, *flags: str) -> list[Node]:
        """Adds two new nodes, which outnumber the one voter."""
        nodes = [c.add(), c.add()]
        for node in nodes:
            node.peer_id = json.loads(run([f"{OLDER}/p2posctl", "--json", "join", c.join_string, "--data-dir", node.dir,
                                           "--listen", node.listen]).out)["node"]["peer_id"]
            node.runner = OLDER_RUNNER
            node.start()
        ids = {n.peer_id for n in nodes}
        wait_until("they ask to join", lambda: ids <= {p["peer_id"] for p in c[0].ask("member.pending")["pending"]})
        change_members(c, c[0], "add", *flags, *ids)
        wait_same_snapshot(*c.nodes)
        return nodes

    def test_nodes_that_join_as_non_voting_members_get_no_lease_that_is_held(self):
        c = self.enterContext(Cluster(2)).form()
        demote(c, c[1])
        with holding(c[1], term="30s") as holder:
            nodes = self.join_as_older(c, "--non-voting")
            c.wait_all("unconfigured", nodes)
            for node in nodes:
                self.assert_cannot_hold(node)
                self.assertNotIn("action=lease_taken", node.log())
            self.assertTrue(holder.runs)
        wait_voter_set(c[0])

    def test_nodes_that_join_as_voters_wait_for_a_non_voting_holder(self):
        skip_unless_older_has("service run")  # release 96d1df0 has no voter sets
        c = self.enterContext(Cluster(2)).form()
        demote(c, c[1])
        with holding(c[1], term="10s") as holder:
            nodes = self.join_as_older(c)
            wait_voter_set(c[0], *nodes)
            # They are a majority and do not vote for the holder, so the lease passes on when its promises end.
            successor = LeaseRunner(nodes[0], "db")
            self.addCleanup(successor.end)
            successor.wait_held()
            self.assertFalse(holder.runs)

    def test_a_downgraded_voter_keeps_the_voters(self):
        skip_unless_older_has("service run")  # release 96d1df0 has no voter sets
        c = self.enterContext(Cluster(4)).form()
        demote(c, c[3])
        epoch = read_voter_record(c[0])["epoch"]
        with holding(c[3], term="30s") as holder:
            restart_as_older(c[1])
            c[1].wait_state("healthy")
            self.assert_cannot_hold(c[1])
            self.assertTrue(holder.runs)
        self.assertEqual(read_voter_record(c[0])["epoch"], epoch)

    def test_a_founder_that_is_restored_learns_the_voters_despite_an_approver_key(self):
        c = self.enterContext(Cluster(1)).form()
        founder, voter = c[0], c.add()
        founder.stop()
        shutil.copytree(founder.dir, c.dir / "copy")  # here it is a quorum by itself
        founder.start()
        voter.join(c.join_string)
        c.approve(voter.start().peer_id)
        demote(c, founder)
        ctl("admin", "new", "--approver", "--cluster", "demo", "--system-key", f"@{founder.dir}/admin/system.key",
            "--out", c.dir / "approver")
        voter.ctl("member", "add", "--non-voting", *strangers(1), "--admin-key", f"@{c.dir}/approver/admin.key", "--yes")
        founder.stop()
        shutil.rmtree(founder.dir)
        shutil.copytree(c.dir / "copy", founder.dir)
        founder.runner = OLDER_RUNNER
        founder.start().wait_state("unconfigured")
        self.assert_cannot_hold(founder)

    @runs("upgrade p2posctl, then run this again")
    def test_its_p2posctl_cannot_sign_the_roles_away(self):
        c = self.enterContext(Cluster(2)).form()
        demote(c, c[1])
        before = c[0].ask("member.export")["hash"]
        for words in (("add", *strangers(1)), ("rollback", "0"),
                      ("recover", "--system-key", f"@{c[0].dir}/admin/system.key")):
            answer = run([f"{OLDER}/p2posctl", "--socket", c[0].socket, "member", *words, "--admin-key", c.admin_key,
                          "--yes", "--force"], check=False)
            self.assertNotEqual(answer.code, 0, words)
            self.assertEqual(c[0].ask("member.export")["hash"], before)
        change_members(c, c[0], *words, "--force")
        mark_followed(answer.err)
