# SPDX-License-Identifier: Apache-2.0
"""A node whose clock is wrong: it is noticed, costs nobody its place, and signs nothing (N-15)."""
import datetime
import os
import unittest
import unittest.mock

from lib.advice import Console as Desk, runs, find_hint as said
from p2pos import Cluster, Line, fault_library, strangers, wait_until
from signing import Admin

DISAGREE = "the voters disagree about a future-dated membership; for details: p2posctl explain"
AHEAD = ("correct this host's clock; if it is correct, the previous signer's clock was ahead: p2posctl member recover "
         "--system-key @system.key --admin-key @admin.key")
OTHERS = "run this on one of those members, so that this node follows them, with --force"


def at(text):
    """Seconds; texts do not compare, because trailing zeros are left out."""
    whole, _, fraction = text.rstrip("Z").partition(".")
    return datetime.datetime.fromisoformat(whole).timestamp() + float(f"0.{fraction or 0}")


def an_hour_ahead():
    return {**fault_library(), "P2POS_CLOCK_OFFSET_S": "3600"}


def shorten_heartbeats(cluster):
    """A clock offset is reported after several heartbeats, which takes 45 s by default."""
    for n in cluster:
        n.json("config", "set", "heartbeat.interval", "3s")


def skewed(node):
    return [a["text"] for a in node.status()["alerts"] if a["type"] == "clock_skew" and "deletions" not in a["text"]]


class Clock(unittest.TestCase):
    def begin(self, c, seconds):
        """Four nodes, the last one with another clock; returns that one."""
        c.form()
        shorten_heartbeats(c)
        odd = c[3]
        odd.stop()
        odd.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(seconds)}
        odd.start()
        c.wait_full()
        return odd

    def signs_nothing(self, c, odd):
        a = odd.ctl("--json", "member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", check=False)
        self.assertEqual((a.code, a.json["error"]["reason"]), (1, "clock_skew"), a.out)
        self.assertTrue(a.json["error"]["hint"])
        self.assertEqual(len(c[0].members()), 4)

    def test_ten_minutes_ahead_everybody_knows(self):
        with Cluster(4) as c:
            odd = self.begin(c, 600)
            for n in c:
                wait_until(f"{n.name} knows", lambda n=n: skewed(n))
            self.assertIn("ahead of", skewed(odd)[0])
            c.wait_all("healthy")
            shown = c[0].json("member", "show", odd.peer_id)["member"]["skew_ms"]
            self.assertAlmostEqual(shown, 600_000, delta=5000)
            # What it says of times is not believed: nobody was seen in the future.
            for record in c[0].rpc("status.cluster")["peers"]:
                self.assertLessEqual(at(record["last_seen_at"]), at(c[0].rpc("status.local")["generated_at"]), record)
            self.signs_nothing(c, odd)
            with unittest.mock.patch.dict(os.environ, odd.extra_env):
                forced = odd.ctl("member", "rollback", "0", "--admin-key", c.admin_key, "--yes", "--force", check=False)
            self.assertIn("ahead of the other members' clocks", forced.err)
            # Where the clock is right, everything goes on.
            c[0].json("member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes")
            wait_until("it has it too", lambda: len(odd.members()) == 5)

    def test_a_day_behind_it_knows_and_keeps_its_place(self):
        # What it sends is never dated earlier than before, so the others do not see it at once (FM-12).
        with Cluster(4) as c:
            odd = self.begin(c, -86400)
            wait_until("it knows", lambda: skewed(odd))
            self.assertIn("behind", skewed(odd)[0])
            c.wait_all("healthy")
            self.signs_nothing(c, odd)

    @runs(AHEAD)
    def test_a_cluster_made_while_the_clock_was_ahead_goes_on(self):
        with Cluster(3) as c:
            with unittest.mock.patch.dict(os.environ, an_hour_ahead()):
                c.form()
                for n in c:
                    n.stop()
            first, second, away = c
            first.start()
            second.start()
            c.wait_full([first, second])
            desk = Desk(first)
            add = f"p2posctl member add {strangers(1)[0]} --admin-key @admin.key --yes"
            desk.follow(said(AHEAD, desk.type(f"{add} --force", check=False)))
            again = desk.type("p2posctl member recover --system-key @system.key --admin-key @admin.key")
            self.assertIn("nothing to recover", again.out)
            # Who was away still holds what was signed ahead, and follows.
            away.start()
            c.wait_full()
            desk.type(add)
            for n in second, away:
                wait_until(f"{n.name} has it too", lambda n=n: len(n.members()) == 4)
            for n in c:
                n.kill()
                n.start()
                self.assertEqual(len(n.members()), 4)

    @runs(DISAGREE)
    def test_a_forced_future_snapshot_undoes_no_change_at_its_date(self) -> None:
        with Cluster(3) as c:
            c.form()
            c.wait_voters()
            first, second, odd = c
            for n in c:
                n.stop()
            with unittest.mock.patch.dict(os.environ, an_hour_ahead()):
                odd.start()
                odd.ctl("member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", "--force")
                odd.stop()
            first.start()
            second.start()
            c.wait_full([first, second])
            first.json("member", "re-sign", "--admin-key", c.admin_key, "--yes", "--force")
            odd.start()
            for n in first, second:
                wait_until(f"{n.name} has rejected it", lambda n=n: "snapshot_from_future" in n.log())
            wait_until("it knows that it is alone", lambda: DISAGREE in str(odd.status()["alerts"]))
            self.assertIn("it is dated in the future", Desk(odd).follow(DISAGREE, codes=(0, 1))[0].out)
            self.assertNotEqual(odd.ctl("health", check=False).code, 0)
            for n in c:
                n.stop()
            with unittest.mock.patch.dict(os.environ, an_hour_ahead()):
                for n in c:
                    n.start()
                for n in first, second:
                    wait_until(f"{n.name} reports it", lambda n=n: n.json("member", "history")["lost"])
                    self.assertEqual(len(n.members()), 3)
                first.json("member", "merge", "--admin-key", c.admin_key, "--yes", "--force")
                wait_until("all agree", lambda: len({n.ask("member.export")["hash"] for n in c}) == 1)

    def test_of_two_forced_future_snapshots_all_follow_the_one_that_the_voters_have(self) -> None:
        with Cluster(3) as c:
            c.form()
            c.wait_voters()
            bystander, early, late = c
            for n in c:
                n.stop()
            two_hours_ahead = an_hour_ahead() | {"P2POS_CLOCK_OFFSET_S": "7200"}
            with unittest.mock.patch.dict(os.environ, two_hours_ahead):
                late.start()
                late.ctl("member", "re-sign", "--admin-key", c.admin_key, "--yes", "--force")
                late.stop()
            with unittest.mock.patch.dict(os.environ, an_hour_ahead()):
                early.start()
                early.ctl("member", "remove", late.peer_id, "--admin-key", c.admin_key, "--yes", "--force")
            with unittest.mock.patch.dict(os.environ, two_hours_ahead):
                late.start()
                wait_until("it has rejected the later one", lambda: "snapshot_from_future" in early.log())
                early.stop()
                bystander.start()
                wanted = late.ask("member.export")["hash"]
                wait_until("a quorum has the later one", lambda: bystander.ask("member.export")["hash"] == wanted)
                early.start()
                wait_until("it follows them", lambda: early.ask("member.export")["hash"] == wanted)

    @runs(OTHERS)
    def test_who_published_ahead_alone_follows_the_others_again(self):
        with Cluster(3) as c:
            c.form()
            odd = c[2]
            for n in c:
                n.stop()
            with unittest.mock.patch.dict(os.environ, an_hour_ahead()):
                odd.start()  # alone, so it cannot know that its clock is wrong
                odd.ctl("member", "remove", c[1].peer_id, "--admin-key", c.admin_key, "--yes", "--force")
                self.assertEqual(len(odd.members()), 2)
                odd.stop()
            c[0].start()
            c[1].start()
            c.wait_full(c.nodes[:2])
            c[0].json("member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", "--force")
            odd.start()
            recover = "p2posctl member recover --system-key @system.key --admin-key @admin.key"
            asked = Desk(odd, admin=c[0].dir / "admin")

            def knows():
                odd.rpc("member.sync")
                return odd.rpc("member.get", peer=c[0].peer_id)["member"]["has_other_snapshot"]
            wait_until("it knows what they hold", knows)
            printed = said(OTHERS, asked.type(recover, check=False))
            self.assertEqual(len(odd.members()), 2)
            Desk(c[0]).follow(printed, after=recover)
            wait_until("it follows", lambda: len(odd.members()) == 4)

    @runs(AHEAD)
    def test_no_change_is_confirmed_until_a_snapshot_that_is_dated_ahead_is_void(self):
        with Cluster(3) as c:
            c.form()
            c.wait_voters()
            odd, desk = c[2], Desk(c[0])
            odd.stop()
            odd.extra_env = an_hour_ahead()
            odd.start()
            c.wait_full()
            date = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
            ahead = Admin(c[0].dir / "admin").snapshot([*odd.members(), *strangers(1)], f"{date:%Y-%m-%dT%H:%M:%SZ}")
            with Line(odd) as line:
                line.send({"jsonrpc": "2.0", "id": 0, "method": "member.publish", "params": {"snapshot": ahead}})
                wait_until("it has reserved and applied it", lambda: len(odd.members()) == 4)
                odd.stop()
            # A reset that does not void the snapshot is not enough.
            revoked = desk.type(f"p2posctl admin revoke {strangers(1)[0]} --system-key @system.key --yes", check=False)
            self.assertEqual((revoked.code, "another node has a future-dated snapshot" in revoked.err), (75, True))
            change = "p2posctl member re-sign --admin-key @admin.key --yes"
            Desk(c[1], admin=c[0].dir / "admin").follow(said(AHEAD, desk.type(change, check=False)))
            self.assertNotIn("Not confirmed", desk.type(change).err)
            odd.start()  # by its clock, the date has arrived
            wait_until("it follows the others", lambda: len(odd.members()) == 3)

    def test_a_day_ahead_it_is_still_met_over_quic(self):
        # Its certificate is made while the clock is wrong, and shown as long as the process runs.
        with Cluster(2) as c:
            c.form()
            c[1].stop()
            c[1].extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "86400"}
            c[1].start()
            c.wait_full()
            # On a busy machine TCP may be first, and QUIC takes its place.
            wait_until("they are connected over QUIC", lambda: [p["transport"] for p in c[0].json("peer", "list")["peers"]] == ["quic-v1"])


if __name__ == "__main__":
    unittest.main()
