# SPDX-License-Identifier: Apache-2.0
"""Invitations: every member knows which node used which invitation, and joining still needs an admin's signature."""
from typing import Any

from lib.advice import Console, commands, find_hint, mark_followed, runs
from p2pos import Answer, Cluster, Formed, Line, Node, ctl, fault_library, timed, wait_until

MADE = ("\nRun this on the new server (the string contains a one-time secret):\n  p2posctl join '%s'\n\nThen approve "
        "the new server on any member:\n  p2posctl member approve --invite %s --admin-key @admin.key\n")
JOINED = ("\nStart the node, then approve it on a member that has the admin key:\n  p2posctl member approve "
          "--invite %s --admin-key @admin.key\n")
PENDING = "Approve by invitation: p2posctl member approve --invite %s --admin-key @admin.key\n"
FRESH = "create a new invitation on any member: p2posctl invite"
LIST = "list the invitations: p2posctl invite list"
AGAIN = "create a replacement: p2posctl invite reissue ID"
LIST_REQUESTS = "list the join requests: p2posctl member pending"
COMPARE = "compare the peer IDs with those shown on the new servers, and approve them by ID: p2posctl member pending"
CLOCK = "correct this machine's clock, then join again"
LEAVES = "%s requests to leave the cluster. To confirm: p2posctl member remove %s --admin-key @admin.key\n"
LEFT = ("This node has requested to leave. It stays a member until an admin removes it:\n  p2posctl member remove "
        "%s --admin-key @admin.key\n")
REVOKE_FIRST = "revoke an invitation first: p2posctl invite revoke ID"
UNREACHABLE = "see which addresses were tried and why they failed: p2posctl explain"


def find_request(member: Node, newcomer: Node) -> dict[str, Any]:
    """Returns the new node's join request on a member, or {} if there is none with an invitation.

    A node is listed as soon as it connects, and presents its invitation afterwards.
    """
    return next((p for p in member.json("member", "pending")["pending"]
                 if p["peer_id"] == newcomer.peer_id and p["invitation"]), {})


class Invitations(Formed):
    SIZE = 3

    def invite(self, *more: str) -> tuple[str, str]:
        """Creates an invitation. Returns its join string and ID."""
        made = self.cluster[0].json("invite", *more)
        return made["join"], made["invite"]["id"]

    def fresh(self) -> Node:
        """Returns an uninitialized node that is stopped after the test."""
        n = self.cluster.add()
        self.addCleanup(n.stop)
        return n

    def newcomer(self, join: str) -> Node:
        n = self.fresh()
        n.join(join)
        return n.start()

    def approve(self, member: Node, invitation: str, check: bool = True) -> Answer:
        return member.ctl("--json", "member", "approve", "--invite", invitation, "--admin-key", self.cluster.admin_key,
                          "--yes", check=check)

    def assert_refused(self, a: Answer, code: int, reason: str) -> None:
        self.assertEqual((a.code, a.json["error"]["reason"]), (code, reason), a.out)
        self.assertTrue(a.json["error"]["hint"])

    def join_and_wait(self, n: Node, join: str, how_long: str = "60s") -> Answer:
        return ctl("--json", "join", join, "--data-dir", n.dir, "--wait", "--timeout", how_long, check=False)

    @runs(MADE, JOINED, PENDING)
    def test_a_fresh_server_joins_with_one_command_and_one_signature(self) -> None:
        members = self.cluster.nodes[:3]
        made = find_hint(MADE,
                         Console(members[0]).type("p2posctl invite --ttl 1h --uses 1 --tag role=db --tag zone=fra1"))
        join, approve = commands(made)

        n = self.fresh()
        joined = find_hint(JOINED, Console(n, place=n.dir).type(join))
        n.peer_id = ctl("--json", "key", "show-id", f"@{n.dir}/node.key").json["peer_id"]
        n.start()
        for member in members:
            line = wait_until(f"{member.name} sees it", lambda m=member: find_request(m, n))
            self.assertEqual((line["tags"], line["name"]), ("role=db,zone=fra1", n.json("node", "id")["name"]))
            self.assertIn(f" --invite {line['invitation']} ", approve)
        pending = find_hint(PENDING, Console(members[2]).type("p2posctl member pending"))
        self.assertEqual((n.state, len(members[0].members())), ("unconfigured", 3))

        Console(members[2]).type(approve)
        n.wait_state("healthy")
        for printed in (made, joined, pending):  # all three print the same command
            self.assertIn(approve, printed)
            mark_followed(printed)
        self.assertFalse((n.dir / "invitation.json").exists())
        wait_until("it knows who was invited, too", lambda: n.json("invite", "list")["invites"])

        self.assertEqual(n.config["node"]["tags"], {"role": "db", "zone": "fra1"})
        string = join.split("'")[1]
        self.assert_refused(self.join_and_wait(self.newcomer(string), string), 65, "used_up")
        members[0].ctl("member", "remove", n.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        n.wait_state("unconfigured")
        self.assert_refused(self.join_and_wait(n, string), 65, "used_up")  # this node has already used the invitation

    def test_the_plan_of_a_removal_warns_of_open_invitations(self) -> None:
        with Cluster(2) as c:
            c.form()

            def warns(removed: Node) -> bool:
                return "revokes_invitations" in [w["type"] for w in c[0].rpc("member.plan", remove=[removed.peer_id])["warnings"]]
            c[1].ctl("invite")
            wait_until("it warns of the issuer's removal", lambda: warns(c[1]))
            self.assertFalse(warns(c[0]))
            c[0].ctl("invite", "revoke", c[0].json("invite", "list")["invites"][0]["id"])
            self.assertFalse(warns(c[1]))

    def test_a_refused_server_presents_a_new_invitation_at_once_and_gets_its_tags(self) -> None:
        first = self.cluster[0]
        join, revoked = self.invite("--tag", "role=old", "--tag", "old=1")
        first.ctl("invite", "revoke", revoked)
        n = self.newcomer(join)
        n.wait_log("result=revoked")
        since = wait_until("it is connected", lambda: n.json("peer", "show", first.peer_id))["peer"]["since"]

        def join_again(*options: str) -> str:
            join, invitation = self.invite("--non-voting", *options)
            self.addCleanup(first.ctl, "invite", "revoke", invitation)
            ctl("join", join, "--data-dir", n.dir)
            return invitation

        invitation = join_again("--tag", "role=new")
        self.assertEqual(n.config["node"]["tags"], {"role": "new"})
        wait_until("its request", lambda: find_request(first, n).get("invitation") == invitation)
        self.assertEqual(n.json("peer", "show", first.peer_id)["peer"]["since"], since)  # it has not reconnected
        self.approve(first, invitation)
        self.addCleanup(first.ctl, "member", "remove", n.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        wait_until("its tags", lambda: n.peer_id in first.ctl("member", "list", "--tag", "role=new", check=False).out)
        for tag in "role=new", "role=other":  # as a boot script does on a member
            join_again("--tag", tag)
            self.assertEqual(n.config["node"]["tags"], {"role": "new"})

    def test_a_new_invitation_keeps_tags_that_an_operator_has_edited(self) -> None:
        n = self.fresh()
        n.join(self.cluster.join_string)
        for tag, edited, expected in ("a", None, "a"), ("b", None, "b"), ("c", "mine", "mine"):
            if edited:
                n.configure(node={"tags": {"role": edited}})
            join, invitation = self.invite("--tag", f"role={tag}")
            self.cluster[0].ctl("invite", "revoke", invitation)
            ctl("join", join, "--data-dir", n.dir)
            self.assertEqual(n.config["node"]["tags"], {"role": expected})

    @runs(FRESH, LIST, AGAIN)
    def test_expired_and_revoked_invitations_are_refused_with_their_reason(self) -> None:
        first, second, _ = self.cluster.nodes[:3]
        console = Console(second)
        join, over = self.invite("--ttl", "1s")
        n = self.fresh()
        wait_until("it has expired",
                   lambda: (over, "expired") in [(i["id"], i["state"]) for i in first.ask("invite.list")["invites"]])
        late = ctl("--json", "join", join, "--data-dir", n.dir, check=False)
        self.assert_refused(late, 65, "expired")
        console.follow(find_hint(FRESH, late))
        self.assertEqual(ctl("join", join[:-7], "--data-dir", n.dir, check=False).code, 65)

        join, revoked = self.invite()
        wait_until("the second member has both invitations",
                   lambda: {over, revoked} <= {i["id"] for i in second.json("invite", "list")["invites"]})
        second.ctl("invite", "revoke", revoked[:6])  # any member can revoke it
        self.assertEqual(second.json("invite", "revoke", revoked)["changed"], False)
        self.assert_refused(self.join_and_wait(self.newcomer(join), join), 65, "revoked")

        for which, code, reason in ((revoked, 1, "revoked"), (over, 1, "expired"), ("0123456789ab", 1, "not_found")):
            self.assert_refused(self.approve(second, which, check=False), code, reason)
        unknown = console.type("p2posctl invite revoke 0123456789ab", check=False)
        self.assertIn(over, console.follow(find_hint(LIST, unknown))[0].out)
        ended = console.type(f"p2posctl member approve --invite {over} --admin-key @admin.key", check=False)
        self.assertIn("for 1 node", console.follow(find_hint(AGAIN, ended), words={"ID": over})[0].out)
        self.assertEqual(len(first.members()), 3)

    @runs(COMPARE, LIST_REQUESTS)
    def test_a_stolen_join_string_only_creates_a_join_request(self) -> None:
        first, second, _ = self.cluster.nodes[:3]
        join, invitation = self.invite()
        console = Console(first)
        early = console.type(f"p2posctl member approve --invite {invitation} --admin-key @admin.key", check=False)
        self.assertEqual(early.code, 75)
        console.follow(find_hint(LIST_REQUESTS, early))
        friend, thief = self.newcomer(join), self.newcomer(join)
        for n in (friend, thief):
            wait_until("both are seen", lambda n=n: find_request(second, n).get("invitation") == invitation)
        self.assert_refused(self.approve(second, invitation, check=False), 1, "too_many")
        several = Console(second).type(f"p2posctl member approve --invite {invitation} --admin-key @admin.key", check=False)
        self.assertIn(friend.peer_id, Console(second).follow(find_hint(COMPARE, several))[0].out)
        self.assertEqual([n.state for n in (friend, thief)], ["unconfigured"] * 2)

        second.ctl("invite", "revoke", invitation)
        wait_until("all know", lambda: not any(find_request(m, thief).get("invitation") for m in self.cluster.nodes[:3]))
        self.assert_refused(self.join_and_wait(thief, join), 65, "revoked")

    def test_the_state_survives_a_restart_and_reaches_a_member_that_was_offline(self) -> None:
        first, second, third = self.cluster.nodes[:3]
        third.stop()
        join, invitation = self.invite("--tag", "role=web")
        n = self.newcomer(join)
        wait_until("it is seen", lambda: find_request(second, n))
        third.start()
        wait_until("who was away is told", lambda: find_request(third, n).get("tags") == "role=web")
        second.stop()
        second.start()
        self.assertEqual(wait_until("it is listed again", lambda: find_request(second, n))["invitation"], invitation)
        self.cluster.wait_full([first, second, third])
        first.ctl("invite", "revoke", invitation)

    @runs(LEAVES, LEFT)
    def test_a_member_asks_to_leave_and_an_admin_confirms(self) -> None:
        first, second, _ = self.cluster.nodes[:3]
        join, invitation = self.invite()
        n = self.newcomer(join)
        self.assertEqual(n.ctl("member", "leave", check=False).code, 1)  # it is not a member yet
        wait_until("it is seen", lambda: find_request(second, n))
        self.approve(second, invitation)
        n.wait_state("healthy")

        left = find_hint(LEFT, Console(n).type("p2posctl member leave"))
        self.assertIs(n.json("member", "leave")["changed"], False)
        for member in (first, second):
            wait_until("it is known", lambda m=member: [
                p["peer_id"] for p in m.json("member", "pending")["leaving"]] == [n.peer_id])
        n.ctl("member", "leave", "--cancel")
        wait_until("it stays after all", lambda: not second.json("member", "pending")["leaving"])
        n.ctl("member", "leave")
        n.stop()
        n.start()  # the leave request survives a restart
        wait_until("it is known again", lambda: second.json("member", "pending")["leaving"])
        self.assertEqual(len(second.members()), 4)

        console = Console(second)
        console.follow(find_hint(LEAVES, console.type("p2posctl member pending")))
        mark_followed(left)
        n.wait_state("unconfigured")
        self.assertNotIn(n.peer_id, second.members())
        self.assertEqual(second.json("member", "pending")["leaving"], [])

    @runs(REVOKE_FIRST)
    def test_the_number_of_invitations_is_limited(self) -> None:
        with Cluster(1) as c:
            c.form()
            with Line(c[0]) as line:
                for _ in range(64):
                    last = line.ask("invite.make")["result"]["invite"]["id"]
            console = Console(c[0])
            full = console.type("p2posctl invite", check=False)
            self.assertEqual(full.code, 75)
            console.follow(find_hint(REVOKE_FIRST, full), words={"ID": last})
            console.type("p2posctl invite")

    @timed  # the daemon must respond before --wait expires
    @runs(CLOCK, UNREACHABLE)
    def test_clock_skew_and_unreachable_members_are_reported(self) -> None:
        with Cluster(1) as c:
            c.form()
            join = c[0].json("invite")["join"]
            n = self.fresh()
            slow = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "-3600"}
            a = ctl("--json", "join", join, "--data-dir", n.dir, check=False, env=slow)
            self.assert_refused(a, 75, "clock")
            c[0].stop()
            self.assertEqual(ctl("join", join, "--data-dir", n.dir, "--listen", n.listen).code, 0)
            mark_followed(find_hint(CLOCK, a))  # the join succeeded with a correct clock
            n.start()
            a = self.join_and_wait(n, join, "1s")
            self.assertEqual(a.code, 69, a.out)
            self.assertIn("invitation", Console(n).follow(find_hint(UNREACHABLE, a))[0].out)


class Revocation(Formed):
    SIZE = 3

    def test_it_fails_until_a_quorum_has_it(self):
        first, second, third = self.cluster.nodes
        invitation = first.json("invite")["invite"]["id"]
        second.stop()
        third.stop()
        for command in "revoke", "reissue":
            self.assertEqual(first.ctl("invite", command, invitation, check=False).code, 75)
        self.assertEqual({i["state"] for i in first.json("invite", "list")["invites"]}, {"revoked"})
        second.start()
        wait_until("it succeeds", lambda: first.ctl("invite", "revoke", invitation, check=False).code == 0)
        self.assertEqual({i["id"]: i["state"] for i in second.json("invite", "list")["invites"]}[invitation], "revoked")
        replacement = first.json("invite", "reissue", invitation)["invite"]["id"]
        for node in first, second:
            wait_until("it knows the replacement", lambda node=node: replacement in node.ctl("invite", "list").out)
            repeated = node.ctl("invite", "reissue", invitation, check=False)
            self.assertEqual((repeated.code, replacement in repeated.err), (1, True), repeated.err)
            self.assertEqual([i["id"] for i in node.json("invite", "list")["invites"] if i["state"] == "open"], [replacement])
