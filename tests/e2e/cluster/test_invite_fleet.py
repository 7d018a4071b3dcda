# SPDX-License-Identifier: Apache-2.0
"""Invitations in scripts: many servers at once, servers that come and go, and commands that run again."""
import concurrent.futures
import unittest
from typing import Any

from lib.members import change_members, ids, invite, read_pending, start_joining, wait_pending
from lib.older import restart_as_older
from p2pos import Cluster, Node, ctl, fault_library, long_test, needs_older, wait_until


def show(member: Node, invitation: str) -> dict[str, Any]:
    return next((i for i in member.ask("invite.list")["invites"] if i["id"] == invitation), {})


def admit(c: Cluster, nodes: list[Node], invitation: str) -> None:
    wait_pending([c[0]], nodes, invitation)
    change_members(c, c[0], "approve", "--invite", invitation)
    c.wait_all("healthy", nodes)


class ManyServers(unittest.TestCase):
    def test_invited_servers_pass_a_full_guest_limit_while_the_inviter_is_down(self) -> None:
        with Cluster(2) as c:
            first, second = c.form()
            first.ctl("config", "set", "limits.guests", "1")
            start_joining(c, c.join_string)
            wait_until("the only place is taken", lambda: read_pending(first, "pending"))
            self.assertIn("not a whole number", second.ctl("invite", "--uses", "1,000", check=False).err)
            join, invitation = invite(second, "--uses", "1000", "--ttl", "730d")
            wait_until("the invitation has spread", lambda: show(first, invitation))
            second.stop()
            new = start_joining(c, join, 3)
            wait_until("all are connected at once",
                       lambda: ids(new) <= {p["peer_id"] for p in first.ask("peer.list")["peers"]})
            wait_pending([first, second.start()], new, invitation)

    @long_test
    def test_the_maximum_of_servers_is_pending_on_every_member(self) -> None:
        with Cluster(2) as c:
            members = list(c.form())
            join, invitation = invite(c[0], "--uses", "256")
            new = []
            for _ in range(16):  # the limits on handshakes from one IP address apply to all of them together
                new += start_joining(c, join, 16)
                wait_pending(members, new, invitation)
                for n in new:
                    n.stop()

    @long_test
    def test_one_invitation_admits_270_temporary_servers(self) -> None:
        with Cluster(3) as c:
            permanent = list(c.form())
            join, invitation = invite(c[0], "--uses", "270", "--ttl", "365d")
            for done in range(1, 46):
                new = start_joining(c, join, 6)
                wait_pending(permanent, new, invitation)
                admit(c, new, invitation)
                for n in permanent + new:
                    wait_until("all uses are known", lambda n=n, d=done: show(n, invitation).get("used") == 6 * d)
                c.wait_voters(permanent + new)
                change_members(c, c[0], "remove", *ids(new))
                c.wait_all("unconfigured", new)
                c.wait_voters(permanent)
                for n in new:
                    n.stop()
                self.assertEqual([read_pending(m, "pending") for m in permanent], [{}] * 3)

    @needs_older
    def test_an_older_member_exchanges_basic_invitations_beside_an_extended_one(self) -> None:
        with Cluster(3) as c:
            first, older, third = c.form()
            c.wait_voters()
            third.stop()
            restart_as_older(older)
            older.stop()
            join, extended = invite(first, "--ttl", "365d")
            _, basic = invite(first)
            first.stop()
            _, from_older = invite(older.start())
            first.start()
            wait_until("both have learned", lambda: show(older, basic) and show(first, from_older))
            third.start()
            c.wait_full()
            admit(c, start_joining(c, join), extended)


class RemovedServers(unittest.TestCase):
    def wait_removed(self, member: Node, server: Node, invitation: str) -> None:
        def is_known() -> bool:
            self.assertEqual(show(member, invitation).get("pending", []), [])
            return server.peer_id in read_pending(member, "removed")
        wait_until(f"{member.name} knows of the removal", is_known)
        self.assertEqual((read_pending(member, "pending"), member.ask("node.status")["pending"]), ({}, 0))

    def test_an_invitation_admits_a_server_once(self) -> None:
        with Cluster(3) as c:
            first, second, third = c.form()
            join, invitation = invite(first, "--uses", "9")
            [server] = start_joining(c, join)
            wait_pending([third], [server], invitation)
            third.stop()  # it misses the admission and the removal
            admit(c, [server], invitation)
            other_join, other = invite(first)
            server.join(other_join)  # a changed boot script, which must not undo the removal
            change_members(c, c[0], "remove", server.peer_id)
            self.wait_removed(first, server, other)
            server.wait_state("unconfigured")
            self.assertIsNone(server.ask("invite.status")["id"])

            server.stop()
            server.join(join)
            server.start()
            for member in (third.start(), second, first):
                self.wait_removed(member, server, invitation)
            self.assertIn("Not listed: 1 removed server", first.ctl("member", "pending").out)
            self.assertIn("it was removed", first.ctl("explain", server.peer_id, check=False).out)

            server.stop()
            # Requests are dated in whole seconds, and all of the above can happen within one.
            ctl("join", other_join, "--data-dir", server.dir, env={**fault_library(), "P2POS_CLOCK_OFFSET_S": "1"})
            admit(c, [server.start()], other)
            first.ctl("invite", "revoke", other)
            second.stop()
            server.ctl("member", "leave")
            for m in (first, second.start(), third, server):
                wait_until("the request names the last invitation",
                           lambda m=m: read_pending(m, "leaving", "invite_id") == {server.peer_id: other})
                self.assertEqual(show(m, other)["members"], [server.peer_id])

    def test_a_removal_is_remembered_and_an_admin_can_revert_it(self) -> None:
        with Cluster(2) as c:
            first, server = c.form()
            change_members(c, c[0], "remove", server.peer_id)
            server.wait_state("unconfigured")
            for n in c:
                n.stop()
            self.wait_removed(first.start(), server.start(), "")
            change_members(c, c[0], "add", server.peer_id)
            c.wait_full()
            server.ctl("member", "leave")
            self.assertNotIn("invite_id", wait_until("it asks", lambda: first.ask("member.pending")["leaving"])[0])


class RepeatedJoin(unittest.TestCase):
    def test_join_can_run_concurrently_and_after_the_expiry(self) -> None:
        later = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "7200"}
        with Cluster(1) as c:
            join, invitation = invite(c.form()[0], "--ttl", "1h")
            for text, cause in ((join, "expired"), (join[:-9], "incomplete"), (f"JOIN={join}", "does not start with")):
                refused = ctl("join", "-", "--data-dir", c.dir / "none", stdin=text, env=later, check=False)
                self.assertEqual((refused.code, (c.dir / "none").exists()), (65, False))
                self.assertIn(cause, refused.err)

            server = c.add()
            with concurrent.futures.ThreadPoolExecutor(6) as pool:
                results = list(pool.map(server.join, [join] * 6))
            self.assertEqual({r["node"]["peer_id"] for r in results}, {server.peer_id})
            self.assertEqual(sum(r["changed"] for r in results), 1)
            admit(c, [server.start()], invitation)

            again = ("--json", "join", join, "--data-dir", server.dir, "--wait", "--timeout", "60s")
            c[0].ctl("invite", "revoke", invitation)
            for env in (None, later):
                self.assertIs(ctl(*again, env=env).json["changed"], False)
            change_members(c, c[0], "remove", server.peer_id)
            server.wait_state("unconfigured")
            self.assertEqual(ctl(*again, env=later, check=False).json["error"]["reason"], "expired")

    def test_a_key_in_a_credential_counts_as_set_up(self) -> None:
        with Cluster(1) as c:
            join, _ = invite(c.form()[0], "--ttl", "1h")
            ctl("key", "generate", "--out", c.dir / "p2pos.node-key")
            command, env = ("--json", "join", join, "--data-dir", c.add().dir), {"CREDENTIALS_DIRECTORY": str(c.dir)}
            first = ctl(*command, env=env).json
            again = ctl(*command, env={**env, **fault_library(), "P2POS_CLOCK_OFFSET_S": "7200"}).json
            self.assertEqual((again["unused"], again["node"]), (True, first["node"]))
