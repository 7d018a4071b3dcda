# SPDX-License-Identifier: Apache-2.0
"""Revoking a stolen admin key with the system key voids its snapshots on every node (P-078, R-16)."""
import datetime
import json
import pathlib
import re
import unittest
from concurrent.futures import ThreadPoolExecutor

from lib.advice import Console, find_hint, mark_followed, runs
from lib.keys import create_admin
from lib.members import change_members, start_joining
from lib.older import OLDER_RUNNER, restart_as_older
from p2pos import Answer, Cluster, Formed, Node, ctl, needs_older, strangers, wait_until
from signing import Admin, hash_of
from test_membership import held, publish, stamp

OTHER_ADMIN = ("sign with another admin key; to create one: p2posctl admin new --cluster NAME --system-key @system.key "
               "--out DIR")
SIGN_FIRST = "have another admin sign the membership first: p2posctl member re-sign --admin-key @admin.key"
SIGNED_OVER = "Another admin built on earlier snapshots of this admin, so those changes remain. Review them: p2posctl member log\n"
REMOVE_SERVER = "to remove the server: p2posctl member remove %s --admin-key @admin.key"
REVOKE_ELSEWHERE = "revoke on a member that was healthy at that time; to risk it: --force"
GIVE_ZONE = "give an age such as 2h, or a past time with its zone such as 2026-11-20T02:00+01:00"
WHO_SIGNED = "give the full peer ID, or list the known admins: p2posctl admin list"


class StolenKey(unittest.TestCase):
    """An attacker has the key of the only admin, and adds nodes with it."""

    def steal(self, c: Cluster, *members: str) -> None:
        self.thief = Admin(c[0].dir / "admin")
        self.before = stamp()
        self.evil = self.thief.snapshot([*members, *strangers(3)], stamp())
        self.assertEqual(publish(c[1], self.evil, "--force").code, 0)

    def revoke(self, node: Node, *more: str, check: bool = True) -> Answer:
        return Console(node).type(" ".join((
            f"p2posctl admin revoke {self.thief.peer_id} --system-key @system.key --since {self.before}", *more)), check=check)

    def refused(self, node: Node) -> None:
        """Asserts that snapshots signed with the stolen key are rejected on every path."""
        later = self.thief.snapshot([node.peer_id, *strangers(5)], stamp())
        for answer in publish(node, later, "--force"), publish(node, self.evil, "--force"):
            error = answer.json["error"]
            self.assertEqual((answer.code, error["reason"], error["data"]["detail"]), (65, "snapshot_rejected", "issuer_revoked"))
        judged = node.ctl("--json", "member", "verify", "-", stdin=json.dumps(later), check=False).json
        self.assertEqual((judged["valid"], judged["detail"]), (False, "issuer_revoked"))
        pushed = publish(node, later, "--to", node.addr)
        self.assertIn("the issuer has been revoked", pushed.out + pushed.err)

    @runs(OTHER_ADMIN)
    def test_revocation_voids_the_snapshots_of_the_key_and_rejects_new_ones(self) -> None:
        with Cluster(4) as c:
            c.form()
            good = {n.peer_id for n in c}
            offline, out = c[1], c[3]
            self.steal(c, c[0].peer_id, c[1].peer_id)
            wait_until("all follow him", lambda: all(len(n.members()) == 5 for n in c))
            offline.stop()
            plan = self.revoke(c[0], "--dry-run").out
            self.assertRegex(plan, r"void +\S+ +\w{12}  5 members\n +returns")
            self.assertIn("Members 5 -> 4, quorum 3 -> 3, online now", plan)
            self.assertIn(f"+ {out.peer_id}", plan)
            self.assertEqual(len(c[0].members()), 5)
            self.assertIn("no other admin that can sign", self.revoke(c[0]).err)
            wait_until("they are back", lambda: all(set(n.members()) == good for n in c if n is not offline))
            offline.start()  # it has the attacker's snapshot, and learns of the revocation from the first member it reaches
            wait_until("it learns of it", lambda: set(offline.members()) == good)
            c.wait_full()
            self.assertIn("nothing to change", self.revoke(c[2]).out)
            for n in c:
                self.refused(n)
                n.stop()
                n.start()
            c.wait_full()
            for n in c:
                self.refused(n)
                self.assertEqual([(a["peer_id"], a["revoked"]) for a in n.json("admin", "list")["admins"]],
                                 [(self.thief.peer_id, True)])
            self.assertIn("admin_revoked", str(c[2].status()["alerts"]) + c[2].log())
            # Signing with the revoked key prints a hint.
            console = Console(c[2], NAME="demo", DIR="next")
            add = f"p2posctl member add {strangers(1)[0]} --yes --force --admin-key"
            console.follow(find_hint(OTHER_ADMIN, console.type(f"{add} @admin.key", check=False)))
            console.type(f"{add} @next/admin.key")
            wait_until("all have it", lambda: all(len(n.members()) == 5 for n in c))
            self.refused(c[3])
            log = c[3].ctl("member", "log", "--verify")
            self.assertIn("proven:", log.out)

    def test_a_cluster_whose_members_were_all_replaced_recovers(self) -> None:
        with Cluster(3) as c:
            c.form()
            self.steal(c)
            c.wait_all("unconfigured")
            self.revoke(c[2])
            c.wait_full()
            c.wait_all("healthy")

    @needs_older
    def test_an_older_version_also_rolls_back_and_accepts_the_next_admin(self) -> None:
        with Cluster(3) as c:
            c.form()
            restart_as_older(c[2])
            c.wait_full()
            good = held(c[0])
            self.steal(c, *(n.peer_id for n in c))
            wait_until("all follow him", lambda: {held(n) for n in c} == {hash_of(self.evil)})
            self.revoke(c[0])
            wait_until("all are back", lambda: {held(n) for n in c} == {good})
            # The attacker continues on the older node, which may not know revocations.
            publish(c[2], self.thief.snapshot([c[2].peer_id, *strangers(3)], stamp()), "--force")
            self.assertEqual({held(n) for n in c.nodes[:2]}, {good})
            Console(c[0]).type("p2posctl admin new --cluster demo --system-key @system.key --out next && "
                               "p2posctl member re-sign --admin-key @next/admin.key")
            wait_until("all have the new one", lambda: len({held(n) for n in c} - {good}) == 1 and len({held(n) for n in c}) == 1)
            c.wait_full()

    @runs(SIGN_FIRST, WHO_SIGNED, SIGNED_OVER)
    def test_another_admin_must_sign_first_if_the_key_signed_every_snapshot(self) -> None:
        with Cluster(2) as c:
            c.form()
            thief = Admin(c[0].dir / "admin").peer_id
            console = Console(c[0])
            revoke = f"p2posctl admin revoke {thief[:16]} --system-key @system.key --since 1h"
            printed = find_hint(SIGN_FIRST, console.type(revoke, check=False))
            console.type("p2posctl admin new --cluster demo --system-key @system.key --out next && mv next/admin.* .")
            console.follow(printed)
            answer = console.type(revoke)
            self.assertRegex(answer.err, r"stays +\S+ +by 12D3")
            self.assertIn(thief, console.follow(find_hint(SIGNED_OVER, answer))[0].out)
            c.wait_full()
            console.follow(find_hint(WHO_SIGNED, console.type("p2posctl admin revoke nobody --system-key @system.key", check=False)))
            states = dict(re.findall(r"^(\S+) .*(revoked|can sign)", c[1].ctl("admin", "list").out, re.MULTILINE))
            self.assertEqual(states, {thief: "revoked", Admin(console.dir).peer_id: "can sign"})


def list_revoked(node: Node) -> set[str]:
    return {a["peer_id"] for a in node.json("admin", "list")["admins"] if a["revoked"]}


class Concurrent(unittest.TestCase):
    def revoke(self, c: Cluster, node: Node, who: str, *more: str, code: int = 0) -> None:
        answer = node.ctl("admin", "revoke", who, "--system-key", f"@{c[0].dir}/admin/system.key", "--yes", *more, check=False)
        self.assertEqual(answer.code, code, answer.err)

    @needs_older
    def test_parallel_revocations_all_hold_also_on_an_older_version(self) -> None:
        with Cluster(2) as c, ThreadPoolExecutor(4) as pool:
            # A later downgrade to protocol 1 would leave too few of the agreed voters to order a change.
            c[1].runner = OLDER_RUNNER
            c.form()
            c.wait_full()
            admins = set(strangers(4))
            list(pool.map(lambda who: self.revoke(c, c[0], who), admins))
            self.assertEqual(list_revoked(c[0]), admins)
            wait_until("the older node knows them all", lambda: list_revoked(c[1]) == admins)

    def test_revocations_of_separated_members_are_merged(self) -> None:
        with Cluster(2) as c:
            c.form()
            good, thief, (added, *others) = held(c[0]), Admin(c[0].dir / "admin"), strangers(10)
            before = stamp()
            c[0].stop()
            self.assertEqual(publish(c[1], thief.snapshot([*c[1].members(), added], stamp()), "--force").code, 0)
            for who in others:
                self.revoke(c, c[1], who, code=75)
            c[1].stop()
            c[0].start()
            self.revoke(c, c[0], thief.peer_id, code=75)
            c[1].start()
            wait_until("both know all", lambda: all(list_revoked(n) == {thief.peer_id, *others} for n in c))
            self.assertEqual(held(c[0]), good)
            c[0].wait_state("healthy")
            self.revoke(c, c[1], thief.peer_id, "--since", before)
            wait_until("the attacker's snapshot is gone", lambda: {held(n) for n in c} == {good})

    @runs(REVOKE_ELSEWHERE)
    def test_since_on_a_node_that_has_missed_an_earlier_change_needs_force(self) -> None:
        with Cluster(3) as c:
            c.form()
            c.wait_voters()
            first, second, laptop = c
            thief, extra = Admin(first.dir / "admin"), strangers(1)[0]
            old = held(laptop)
            laptop.stop()
            self.assertTrue(first.json("member", "add", "--non-voting", extra, "--admin-key", c.admin_key, "--yes")["confirmed"])
            confirmed = held(first)
            revoke = ("admin", "revoke", thief.peer_id, "--system-key", f"@{first.dir}/admin/system.key", "--yes", "--since", stamp())
            evil = thief.snapshot([n.peer_id for n in c], stamp())
            self.assertEqual(publish(first, evil, "--force").code, 0)
            laptop.start()
            wait_until("it has skipped the confirmed change", lambda: held(laptop) == hash_of(evil))
            mark_followed(find_hint(REVOKE_ELSEWHERE, laptop.ctl(*revoke, check=False)))
            self.assertEqual(list_revoked(laptop), set())
            self.assertNotEqual(held(laptop), old)
            self.assertEqual(laptop.ctl(*revoke, "--force", "--dry-run").code, 0)
            first.ctl(*revoke)
            wait_until("the change is back", lambda: {held(n) for n in (first, second, laptop)} == {confirmed})

    def test_a_revocation_without_quorum_undoes_nothing(self) -> None:
        with Cluster(4) as c:
            c.form()
            c.wait_voters()
            first, second, removed, laptop = c
            admin, key = Admin(first.dir / "admin"), ("--admin-key", c.admin_key, "--yes")
            first.ctl("member", "role", "non-voting", laptop.peer_id, *key)
            wait_until("it knows its role", lambda: held(laptop) == held(first))
            laptop.stop()
            self.assertTrue(first.json("member", "remove", removed.peer_id, *key)["confirmed"])
            confirmed = held(first)
            wait_until("both have it", lambda: held(second) == confirmed)
            revoke = ("admin", "revoke", admin.peer_id, "--system-key", f"@{first.dir}/admin/system.key", "--yes")
            removed.wait_state("unconfigured")
            self.assertIn("this node was removed", removed.ctl(*revoke, check=False).err)
            for n in first, second, removed:
                n.stop()
            laptop.start()
            for more in ("--since", stamp()), ():
                answer = laptop.ctl("--json", *revoke, *more, check=False)
                self.assertEqual((answer.code, answer.json["error"]["reason"]), (75, "unconfirmed"))
            laptop.kill()
            members = laptop, first, second
            for n in members:
                n.start()
            wait_until("all reject the key", lambda: all(list_revoked(n) == {admin.peer_id} for n in members))
            wait_until("the laptop follows the voters", lambda: held(laptop) == confirmed)
            self.assertIn("issuer_revoked", str(first.status()["alerts"]))
            wait_until("it is complete", lambda: first.ctl(*revoke, check=False).code == 0)
            wait_until("the alert ends", lambda: not any("issuer_revoked" in str(n.status()["alerts"]) for n in members))
            self.assertEqual({held(n) for n in members}, {confirmed})
            self.assertIn("proven:", laptop.ctl("member", "log", "--verify").out)

    def test_a_rollback_without_quorum_exits_with_75_until_it_is_confirmed(self) -> None:
        with Cluster(2) as c:
            c.form()
            c.wait_voters()
            good, thief, since = held(c[0]), Admin(c[0].dir / "admin"), ("--since", stamp(), "--force")
            c[1].stop()
            self.assertEqual(publish(c[0], thief.snapshot([*c[0].members(), *strangers(1)], stamp()), "--force").code, 0)
            for _ in range(2):
                self.revoke(c, c[0], thief.peer_id, *since, code=75)
                self.assertEqual(held(c[0]), good)
            c[1].start()
            c.wait_full()
            self.revoke(c, c[0], thief.peer_id, *since)
            self.assertEqual(list_revoked(c[1]), {thief.peer_id})


class Since(Formed):
    @runs(GIVE_ZONE)
    def test_a_time_that_may_undo_something_else_is_refused(self) -> None:
        console, now = Console(self.node), datetime.datetime.now(datetime.timezone.utc)
        owner, thief = Admin(self.node.dir / "admin").peer_id, create_admin(console, "thief").peer_id
        console.type("p2posctl member re-sign --admin-key @thief/admin.key --yes")

        def revoke(who: str, zone: str, since: str) -> Answer:
            return console.type(f"TZ={zone} p2posctl admin revoke {who} --system-key @system.key --dry-run --since '{since}'",
                                check=False)

        soon, earlier, plain = now + datetime.timedelta(hours=1), now - datetime.timedelta(hours=1), "%Y-%m-%d %H:%M:%S"
        for who, zone, since, cause in ((thief, "CET-1", f"{soon:{plain}}", "in the future"),
                                        (thief, "UTC0", f"{soon:{plain}}Z", "in the future"),
                                        (thief, "CET-1", f"{earlier:{plain}}", "no time zone"),
                                        (thief, "EST5", f"{earlier:%Y-%m-%d}", "no time zone"),
                                        (thief, "UTC0", f"{soon:%H:%M}", "no time zone"),
                                        (owner, "UTC0", stamp()[:-1], "no time zone")):
            refused = revoke(who, zone, since)
            self.assertEqual(refused.code, 64, since)
            self.assertRegex(refused.err, rf"{cause}.*read as \d{{4}}-\S+Z, and it is now \d{{4}}-\S+Z")
        for zone, since in (("UTC0", f"{earlier:{plain}}"), ("CET-1", "1h"), ("CET-1", f"{now:{plain}} +01:00"),
                            ("EST5", f"{earlier:%H:%M} UTC")):
            self.assertIn("  void ", revoke(thief, zone, since).out, since)
        mark_followed(find_hint(GIVE_ZONE, refused))


class Limits(Formed):
    def revoke(self, who: str, key: pathlib.Path, *more: str) -> Answer:
        return self.node.ctl("--json", "admin", "revoke", who, "--system-key", f"@{key}", "--yes", *more, check=False)

    def test_a_key_stays_revoked_when_the_reset_has_no_room_for_it(self) -> None:
        key, first = self.node.dir / "admin" / "system.key", Admin(self.node.dir / "admin")
        admins = [first.peer_id, *strangers(9)]
        for who in admins:
            self.assertTrue(self.revoke(who, key).json["changed"])
        self.node.kill()
        self.node.start()
        for who in admins[0], admins[-1]:
            self.assertFalse(self.revoke(who, key).json["changed"])
        self.assertEqual(list_revoked(self.node), set(admins))
        refused = publish(self.node, first.snapshot([self.node.peer_id], stamp()), "--force")
        self.assertEqual(refused.json["error"]["data"]["detail"], "issuer_revoked")
        self.assertEqual(len(self.node.json("member", "history")["snapshots"]), 1)

    def test_the_system_key_must_belong_to_the_cluster(self) -> None:
        key = self.node.dir / "other.key"
        ctl("key", "generate", "--out", key)
        refused = self.revoke(strangers(1)[0], key)
        self.assertEqual(refused.code, 65)
        self.assertIn("system key belongs to a different cluster", refused.out)


class Servers(unittest.TestCase):
    def test_a_new_server_makes_no_backup_before_it_has_every_revoked_key(self) -> None:
        c = self.enterContext(Cluster(1)).form()
        for who in strangers(8):  # with a ninth, its first comparison would show the set to be complete
            c[0].ctl("admin", "revoke", who, "--system-key", f"@{c[0].dir}/admin/system.key", "--yes")
        new, = start_joining(c, c.join_string)
        absent = strangers(2)
        change_members(c, c[0], "add", new.peer_id, *absent, "--force", check=False)
        new.wait_state("degraded")
        self.assertEqual(new.json("rpc", "call", "db.backup", "{}", check=False)["error"]["reason"], "not_ready")
        change_members(c, c[0], "remove", *absent, "--force", check=False)
        wait_until("it makes a backup", lambda: new.ctl("node", "backup", c.dir / "backup.tar.gz"))

    @runs(REMOVE_SERVER)
    def test_the_id_of_a_server_is_refused_unless_it_is_an_admin_or_forced(self) -> None:
        with Cluster(2) as c:
            c.form()
            console, server = Console(c[0]), c[1].peer_id
            revoke = f"p2posctl admin revoke {server} --system-key @system.key --yes"
            refused = console.type(revoke, check=False)
            self.assertEqual(refused.code, 1)
            self.assertNotIn(server, c[0].ctl("admin", "list").out)
            self.assertIn("stays a member", console.type(f"{revoke} --force").err)
            self.assertIn("stays a member", console.type(revoke).err)  # it is a known admin now
            self.assertIn(server, c[0].members())
            console.follow(find_hint(REMOVE_SERVER, refused))
            self.assertNotIn(server, c[0].members())
