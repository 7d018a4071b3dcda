# SPDX-License-Identifier: Apache-2.0
"""Join requests by name, their rejection, the replacement of a server, and the restore of the first server at another address."""
import shutil
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.leases import wait_voter_set
from lib.members import approve, ask_to_join, invite, list_join_requests, wait_pending
from p2pos import Cluster, Line, Net, Node, join_string, strangers, wait_until

KEY_PATH = "give its full path, on a server that has it; init wrote it to /root/p2pos-CLUSTER on the first one"
REPLACE = "to replace the offline member: p2posctl member replace %s --admin-key @admin.key"

BY_ID = "if each new server has printed the ID shown here: p2posctl %s --yes%s --admin-key @admin.key"


def rename(c: Cluster, node: Node, name: str) -> None:
    node.ctl("config", "set", "node.name", name)
    wait_until(f"the request has the new name {name}", lambda: list_join_requests(c[0]).get(node.peer_id) == name)


class Requests(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(1))
        self.c.form()

    def test_a_request_is_approved_by_a_name_only_if_the_name_is_unique(self) -> None:
        c = self.c
        self.assertIn("p2posctl: no server has asked to join as web2\n", approve(c, "web2").err)
        real, other = ask_to_join(c, "web2"), ask_to_join(c, "WEB2")
        self.assertRegex(c[0].ctl("member", "pending").out, rf"{real.peer_id} +/ip4/127.0.0.1/.* web2\n")
        refused = approve(c, "web2")
        self.assertEqual(refused.code, 64)
        self.assertIn(real.peer_id, refused.err)
        self.assertIn(other.peer_id, refused.err)
        other.stop()
        self.assertIn(other.peer_id, c[0].ctl("member", "reject", other.peer_id[:20]).out)
        self.assertIn(f"web2 is {real.peer_id}", Console(c[0]).type("p2posctl member approve web2 --admin-key @admin.key").err)
        real.wait_state("healthy")
        wait_until("its name is known", lambda: c[0].json("member", "show", real.peer_id)["member"]["name"] == "web2")
        ask_to_join(c, "web2")
        self.assertIn("several peers", approve(c, "web2").err, "a member already has this name")
        self.assertEqual(set(c[0].members()), {c[0].peer_id, real.peer_id})

    @runs(BY_ID)
    def test_a_claim_admits_no_server_unattended(self) -> None:
        c = self.c
        node, console = ask_to_join(c, "web2"), Console(c[0])
        prefix, key = node.peer_id[:18], "--admin-key @admin.key"
        console.type(f"printf '%s\\n' {c[0].peer_id} {prefix} >list")
        for words in (f"plan --add {prefix} </dev/null", "plan --set @list --json", f"set @list {key} --yes",
                      f"add {prefix} {key} --yes", f"approve {prefix} {key} --yes", f"approve web2 {key} --yes --force",
                      f"approve web2 {key} </dev/null", f"approve web2 {key} --quiet", f"approve web2 {key} --json",
                      f"approve web2 --non-voting {key} --yes"):
            with self.subTest(words):
                refused = console.type(f"p2posctl member {words}", check=False)
                self.assertEqual(refused.code, 64)
                self.assertIn(f"{node.peer_id} has no valid invitation", refused.err + refused.out)
        self.assertEqual(set(c[0].members()), {c[0].peer_id})
        console.follow(find_hint(BY_ID, refused))
        self.assertFalse(c[0].json("member", "show", node.peer_id)["member"]["voting"])

    def test_a_name_is_approved_unattended_only_with_a_valid_invitation(self) -> None:
        c = self.c
        ask_to_join(c, "uninvited")
        c.join_string, leaked = invite(c[0])
        surplus = [ask_to_join(c, name) for name in ("one", "two")]
        wait_pending([c[0]], surplus, leaked)
        self.assertIn("has no valid invitation", approve(c, "one").err, "there are more requests than uses")
        c[0].ctl("member", "reject", "two")
        c[0].ctl("invite", "revoke", leaked)
        self.assertNotEqual(approve(c, "one").code, 0)
        c.join_string, invitation = invite(c[0])
        node = ask_to_join(c, "web2")
        wait_pending([c[0]], [node], invitation)
        self.assertIn("has no valid invitation", approve(c, "web2", "uninvited").err)
        self.assertEqual([approve(c, "web2").code, set(c[0].members())], [0, {c[0].peer_id, node.peer_id}])

    @runs(KEY_PATH)
    def test_the_printed_approval_works_in_a_directory_without_the_key(self) -> None:
        first, node = self.c[0], ask_to_join(self.c, "web2")
        printed = first.ctl("member", "pending").out.splitlines()[-1]
        here, there = (Console(n, admin=self.c.dir / "none") for n in (first, node))
        self.assertIn(f"Using the admin key {first.admin_key}", here.follow(printed, words={"ID": node.peer_id})[0].err)
        node.wait_state("healthy")
        mark_followed(find_hint(KEY_PATH, there.type("p2posctl member re-sign --admin-key @admin.key", check=False)))
        there.type(f"p2posctl member re-sign --admin-key {self.c.admin_key}")

    def test_a_name_that_looks_like_a_peer_id_is_not_taken_for_that_peer(self) -> None:
        name = f"12D3Koo..{strangers(1)[0][-7:]}"
        node = ask_to_join(self.c, name)
        plan = approve(self.c, name, "--dry-run")
        self.assertNotEqual(plan.code, 0)
        self.assertNotIn(node.peer_id, plan.out + plan.err)

    def test_a_rejected_request_stays_hidden_but_the_peer_can_be_added_by_id(self) -> None:
        c = self.c
        node = ask_to_join(c, "web9")
        self.assertEqual(c[0].json("member", "reject", "web9")["peer_id"], node.peer_id)
        node.stop()
        node.start()
        wait_until("it has connected again", lambda: c[0].ctl("peer", "identify", node.peer_id, check=False).code == 0)
        self.assertEqual(list_join_requests(c[0]), {})
        self.assertEqual(c[0].status()["pending"], 0)
        unknown = c[0].ctl("--json", "member", "reject", strangers(1)[0], check=False)
        self.assertEqual(unknown.json["error"]["reason"], "not_found")
        self.assertEqual(approve(c, node.peer_id).code, 0)
        node.wait_state("healthy")

    def test_a_rejected_request_is_not_approved_with_its_invitation(self) -> None:
        c = self.c
        made = c[0].json("invite")
        node = c.add()
        node.join(made["join"])
        node.start()
        wait_until("the invitation is used", lambda: c[0].json("invite", "list")["invites"][0]["pending"])
        rename(c, node, "web2")
        self.assertEqual(approve(c, "--invite", "").code, 64)
        c[0].ctl("member", "reject", node.peer_id)
        self.assertEqual(approve(c, "--invite", made["invite"]["id"]).code, 75)


class OtherMembers(unittest.TestCase):
    def test_a_request_is_listed_and_approved_on_a_member_that_it_did_not_reach(self) -> None:
        with Cluster(2) as c:
            first, second = c.form()
            c.join_string = join_string(c.cluster_id, second.config["system_pubkey"], second.addr)
            gone, node = ask_to_join(c, "web3"), ask_to_join(c, "web4")
            self.assertEqual([p["peer_id"] for p in first.ask("peer.list")["peers"]], [second.peer_id])

            def count_online(new: Node) -> int:
                return first.rpc("member.plan", add=[new.peer_id])["online"]["after"]
            gone.stop()
            wait_until("only the running one counts", lambda: (count_online(gone), count_online(node)) == (2, 3))
            first.stop()
            first.start().wait_state("healthy")
            wait_until("a restarted member is told", lambda: node.peer_id in list_join_requests(first))
            Console(first).type("p2posctl member approve web4 --admin-key @admin.key")
            c.wait_full([first, second, node])
            self.assertEqual([node.peer_id in list_join_requests(n) for n in (first, second)], [False, False])


class Replacement(unittest.TestCase):
    @runs(REPLACE)
    def test_one_command_replaces_a_dead_server_and_passes_its_name_on(self) -> None:
        with Cluster(3) as c:
            first, holder, old = c.form()
            console = Console(first)

            def wait_name(owner: Node, *nodes: Node) -> None:
                for n in nodes:
                    wait_until("the name is known", lambda n=n: n.json("member", "show", "web3")["member"]["peer_id"] == owner.peer_id)

            def refuse(words: str) -> str:
                answer = console.type(f"p2posctl member {words} --admin-key @admin.key --yes", check=False)
                self.assertEqual(answer.code, 1, answer.err)
                return answer.err
            old.ctl("config", "set", "node.name", "web3")
            wait_name(old, first, holder)
            self.enterContext(Line(holder)).ask("lease.take", lease="db", term_ms=60000, margin_ms=500)
            held = wait_until("it is held", lambda: (x := holder.rpc("lease.get", lease="db"))["here"] == "held" and x)
            self.assertIn("web3 is online", refuse("replace web3"))
            old.kill()
            wait_until("it is offline", lambda: all(n.members()[old.peer_id] == "offline" for n in (holder, first)))
            self.assertIn("no server has asked to join as web3", refuse("replace web3"))
            self.assertIn("is already a member", refuse(f"replace web3 {holder.peer_id}"))
            self.assertIn("would cause a lockout", refuse(f"add {strangers(1)[0]}"), "--yes never prompts")
            early = approve(c, "web3")
            self.assertEqual((early.code, "no new server has asked" in early.err), (75, True))

            c.join_string = holder.json("node", "join-string")["join"]
            new = ask_to_join(c, "spare")
            rename(c, new, "web3")
            advice = find_hint(REPLACE, approve(c, "web3"))
            self.assertIn(advice, first.ctl("member", "pending").out)
            unattended = console.type("p2posctl member replace web3 --admin-key @admin.key --yes", check=False)
            self.assertIn(f"p2posctl member replace --yes {old.peer_id} {new.peer_id} --admin-key", unattended.err)
            self.assertIn("Members 3 -> 3, quorum 2 -> 2", console.follow(advice)[0].err)
            wait_name(new, first, holder, new)
            wait_voter_set(first, holder, new)
            c.wait_full([first, holder, new])
            for again in (["web3"], ["web3", new.peer_id], [old.peer_id, new.peer_id]):
                self.assertFalse(first.json("member", "replace", *again, "--admin-key", c.admin_key)["changed"], again)
            self.assertIn("wbe3", refuse(f"replace wbe3 {new.peer_id}"))
            lease = holder.rpc("lease.get", lease="db")
            self.assertEqual((lease["here"], lease["token"]), ("held", held["token"]))
            first.stop()
            wait_name(new, first.start())


@needs("netns")
class Restore(unittest.TestCase):
    def test_the_first_server_is_restored_at_another_address(self) -> None:
        with Net(3) as net, Cluster(1, hosts=net.hosts[:1], netns=net.names[:1]) as c:
            c.form()
            first = c[0]
            second = ask_to_join(c, "web2", host=net.hosts[1], netns=net.names[1])
            self.assertIn("init_connections", approve(c, second.peer_id).err)
            second.wait_state("healthy")
            self.assertEqual(first.json("config", "diff")["changes"], [])
            first.kill()
            restored = c.add(host=net.hosts[2], netns=net.names[2])
            restored.dir.mkdir(mode=0o700, exist_ok=True)
            for name in ("config.json", "node.key"):
                shutil.copy(first.dir / name, restored.dir)
            restored.configure(listen=[restored.listen])
            restored.start().wait_state("healthy")
