# SPDX-License-Identifier: Apache-2.0
"""Leases on non-voting members."""
import subprocess
import unittest

from lib.advice import mark_followed, runs
from lib.leases import holding, read_voter_record
from lib.members import change_members, demote, grant_service, wait_same_snapshot
from p2pos import P2POSCTL, Cluster, Node, strangers, timed, wait_until


@timed
class ThousandMembers(unittest.TestCase):
    def test_non_voting_members_use_every_feature_of_leases(self):
        c = self.enterContext(Cluster(4)).form()
        voter, first, second, idle = c.nodes
        demote(c, first, second, idle)
        grant_service(c, "app", first, second)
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
        second.ctl("service", "move", "app", second.peer_id)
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


class FirstNonVotingMember(unittest.TestCase):
    @runs("upgrade and start those members, or remove them")
    def test_every_member_must_have_announced_its_release(self):
        c = self.enterContext(Cluster(2)).form()
        silent, worker = strangers(2)
        c[0].ctl("member", "add", silent, "--admin-key", c.admin_key, "--yes", "--force")
        words = ("add", "--non-voting", worker, "--force")
        refusal = change_members(c, c[0], *words, check=False).err
        self.assertIn("need protocol version 4", refusal)
        change_members(c, c[0], "remove", silent, "--force")
        change_members(c, c[0], *words)
        mark_followed(refusal)
