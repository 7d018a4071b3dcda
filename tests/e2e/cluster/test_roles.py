# SPDX-License-Identifier: Apache-2.0
"""Non-voting members as an operator uses them: invitations, changes of role, approver keys and the views."""
import base64
import json
import random
import subprocess
import unittest
from typing import Any

from lib.addresses import CIDR, V4, AddressCase
from lib.advice import Console, mark_followed, runs
from lib.archives import generate, read_config, restore
from lib.candidate import read_service
from lib.members import grant_service, ids, invite, start_joining, wait_pending
from lib.namespaces import mac_of
from lib.terminal import Terminal
from p2pos import LONG, P2POSCTL, Answer, Cluster, Line, Net, Node, ctl, long_test, strangers, timed, wait_until


def read_roles(node: Node) -> dict[str, bool]:
    return {m["peer_id"]: m["voting"] for m in node.ask("member.list")["members"]}


def decode_token(text: str) -> Any:
    return json.loads(base64.urlsafe_b64decode(text.split("://")[1] + "=="))


def wait_offline(observer: Node, nodes: list[Node]) -> None:
    wait_until("they are offline", lambda: all(observer.members()[n.peer_id] == "offline" for n in nodes))


class Case(unittest.TestCase):
    def form(self, voters: int) -> Node:
        self.cluster = self.enterContext(Cluster(voters)).form()
        self.system_key = ("--system-key", f"@{self.cluster[0].admin_key.with_name('system.key')}")
        return self.cluster[0]

    def change(self, *words: str, key: str = "", **kw: Any) -> Answer:
        return self.cluster[0].ctl("member", *words, "--admin-key", key or self.cluster.admin_key, "--yes", **kw)

    def assert_refused(self, cause: str, *words: str, **kw: Any) -> Answer:
        before = self.cluster[0].ask("member.export")["hash"]
        answer = self.change(*words, check=False, **kw)
        self.assertNotEqual(answer.code, 0, words)
        self.assertIn(cause, answer.err)
        self.assertEqual(self.cluster[0].ask("member.export")["hash"], before)
        return answer

    def add_workers(self, count: int, *options: str) -> list[Node]:
        join, invitation = invite(self.cluster[0], "--non-voting", "--uses", str(count), *options)
        workers = start_joining(self.cluster, join, count)
        self.change("approve", "--invite", invitation, "--watch", "--count", str(count))
        self.cluster.wait_all("healthy", workers)
        return workers

    def background(self, node: Node, *words: str) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", node.socket, *words],
                                                     stdout=subprocess.DEVNULL))
        self.addCleanup(process.terminate)
        return process

    def create_approver(self) -> str:
        made = ctl("--json", "admin", "new", "--approver", "--cluster", "demo", *self.system_key, "--out",
                   self.cluster.dir / "approver").json
        self.approver, self.proof = made["proof"]["peer_id"], self.cluster.dir / "approver/admin.proof"
        return f"@{made['files']['admin_key']}"


class Joining(Case):
    @runs("to give it the vote, pass its full peer ID as the second argument")
    def test_the_successor_of_a_voter_never_loses_the_vote(self):
        first, old = self.form(3), self.cluster[2]
        old.stop()
        join, invitation = invite(first, "--non-voting")
        new, = start_joining(self.cluster, join)
        wait_pending([first], [new], invitation)
        refused = self.assert_refused("non-voting invitation", "replace", old.peer_id, new.peer_id[:20])
        self.change("replace", old.peer_id, new.peer_id)
        self.assertTrue(read_roles(first)[new.peer_id])
        mark_followed(refused.err)

    def test_the_role_of_an_invitation_holds_however_the_server_is_approved(self):
        first = self.form(1)
        _, old = invite(first, "--non-voting", "--uses", "2")
        join, invitation = invite(first, "reissue", old)
        by_id, by_invitation = start_joining(self.cluster, join, 2)
        wait_pending([first], [by_id, by_invitation], invitation)
        first.stop()
        first.start().wait_state("healthy")
        wait_pending([first], [by_id, by_invitation], invitation)
        for words in ("member", "pending"), ("invite", "list"):
            self.assertRegex(first.ctl(*words).out, r"ROLE\n.* non-voting\n")
        self.assertRegex(self.change("approve", by_id.peer_id, "--dry-run").out,
                         r"\(non-voting\)\nMembers 1 -> 2, voters 1 -> 1, quorum 1 -> 1")
        self.change("approve", by_id.peer_id)
        self.change("approve", "--invite", invitation)
        uninvited, = start_joining(self.cluster, self.cluster.join_string)
        wait_pending([first], [uninvited], None)
        self.change("approve", uninvited.peer_id, "--non-voting")
        self.cluster.wait_all("healthy")
        self.assertEqual(read_roles(uninvited), {n.peer_id: n is first for n in self.cluster})

    @long_test
    def test_join_strings_and_bundles_prefer_the_addresses_of_voters(self):
        first = self.form(1)
        worker, = self.add_workers(1)
        voter, = self.add_workers(1)  # it has joined later, so only its role can put it first
        self.change("role", "voting", voter.peer_id)

        def list_peers(addresses: list[str]) -> list[str]:
            return list(dict.fromkeys(address.split("/")[-1] for address in addresses))

        self.assertEqual(list_peers(decode_token(invite(first)[0])["bootstrap"]), [n.peer_id for n in (first, voter, worker)])
        bundle = first.json("admin", "bundle", "--show-bundle", "--admin-key", self.cluster.admin_key)["bundle"]
        self.assertEqual(list_peers(decode_token(bundle)["addresses"]), [first.peer_id, voter.peer_id])

    def test_a_generated_cluster_needs_only_its_voters(self):
        c = self.enterContext(Cluster(3))
        absent = "".join(f"w{i} 127.0.0.1:{c.add().port} non-voting\n" for i in range(30))
        hosts = f"n1 {c[0].listen}\nn2 {c[1].listen} voting\nn3,{c[2].listen},Non-Voting\n{absent}"
        servers = generate(c.dir / "out", hosts).json["servers"]
        for node, server in zip(c[:3], servers[:3], strict=True):
            node.peer_id = restore(server["archive"], node.dir).json["peer_id"]
        self.assertEqual({e["address"].split("/")[-1] for e in read_config(servers[2])["init_connections"]}, ids(c[:2]))
        c.wait_all("healthy", [n.start() for n in c[:2]])
        c[0].ctl("lease", "run", "job", "--", "true")
        c[2].start().ctl("lease", "run", "job", "--", "true")
        for other, cause in ((hosts.replace("Non-Voting", ""), "n3 had another role"), (absent, "lists no voting server"),
                             ("a 127.0.0.1 worker", "must be voting or non-voting"),
                             ("a 127.0.0.1 voting x", "unexpected fourth field")):
            self.assertIn(cause, generate(c.dir / "out", other, check=False).json["error"]["message"])


class Changes(Case):
    def test_a_holder_keeps_its_lease_through_a_demotion_and_a_promotion(self):
        first = self.form(3)
        holder = self.cluster[2]
        work = self.background(holder, "lease", "run", "db", "--", "sleep", "infinity")
        token = wait_until("it is held", lambda: (x := holder.rpc("lease.get", lease="db"))["here"] == "held" and x["token"])
        for role, verb, voters in ("non-voting", "demote", 2), ("voting", "promote", 3):
            self.change("role", role, holder.peer_id)
            self.assertIn("nothing to change", self.change("role", role, holder.peer_id).out)
            wait_until("the voters have followed", lambda n=voters: len(first.status()["lease_status"]["voters"]) == n)
            self.cluster.wait_voters(self.cluster[:voters])
            for command in "log", "diff":
                self.assertIn(f"  {verb} ", first.ctl("member", command).out)
            holder.ctl("lease", "value", "db", "--set", role)  # the new voters recognize the holder
        lease = holder.rpc("lease.get", lease="db")
        self.assertEqual((work.poll(), lease["here"], lease["token"]), (None, "held", token))

    @runs("to demote it: p2posctl member role non-voting ID --admin-key @admin.key")
    def test_an_unsafe_or_mistyped_change_is_refused(self):
        first = self.form(2)
        absent, unknown = strangers(2)
        printed = self.assert_refused("already a voting member", "add", self.cluster[1].peer_id, "--non-voting").err
        Console(first, ID=self.cluster[1].peer_id).follow(printed)
        self.change("add", absent, "--non-voting")
        self.assert_refused("only 1 of 2 voters would be online", "role", "voting", absent)
        self.assert_refused("at least one voting member", "role", "non-voting", "@voting", "--force")
        self.assert_refused("is not a member", "role", "voting", unknown)
        self.assert_refused("must be voting or non-voting", "role", absent, "voting")
        self.assert_refused("--offline-for must be between 1s and 365d", "remove", "@all", "--offline-for", "0s")
        self.assert_refused("not a duration", "remove", "@all", "--offline-for", "long")
        self.assertEqual(first.ctl("completion", "words", "member", "role", "").out.split(), ["voting", "non-voting"])
        self.assertIn(absent, first.ctl("completion", "words", "member", "role", "voting", "12D").out)

    def test_no_command_changes_a_role_that_it_does_not_name(self):
        first = self.form(1)
        fresh, rng = iter(strangers(200)), random.Random(66)
        workers = {next(fresh) for _ in range(20)}
        self.change("add", *workers, "--non-voting")

        def add(peer: str) -> str:
            workers.add(peer)
            return peer

        def remove() -> str:
            workers.remove(peer := rng.choice(sorted(workers)))
            return peer

        def sign_addition() -> str:
            peer = add(next(fresh))
            return self.change("sign", "-", stdin=first.ctl("member", "plan", "--add", peer, "--demote", peer).out).out

        def merge():
            signed = sign_addition()
            self.change("remove", remove())
            self.change("merge", "-", stdin=signed)

        def undo(*words: str, stdin: str | None = None):
            self.change("remove", "@non-voting")
            self.change(*words, stdin=stdin)

        steps = [lambda: self.change("add", min(workers)),
                 lambda: self.change("replace", remove(), add(next(fresh))),
                 lambda: self.change("set", "-", stdin="\n".join({first.peer_id, *workers} - {remove()})),
                 lambda: first.ctl("member", "publish", "-", stdin=sign_addition()),
                 lambda: self.change("rollback", "0", "--force"),
                 lambda: self.change("recover", "--force", *self.system_key),
                 lambda: undo("rollback", first.ask("member.export")["hash"]),
                 lambda: undo("set", "-", stdin=first.ctl("member", "export").out),
                 merge] * (8 if LONG else 1)
        for step in rng.sample(steps, len(steps)):
            step()
            self.assertEqual(read_roles(first), dict.fromkeys(workers, False) | {first.peer_id: True}, steps.index(step))

    def test_a_plan_for_a_new_system_key_cannot_change_a_role(self):
        first = self.form(1)
        worker, = strangers(1)
        self.change("add", worker, "--non-voting")
        plan, path = first.json("admin", "rekey", "plan"), self.cluster.dir / "plan"
        plan["draft"]["members"] = [worker, f"novote:{first.peer_id}"]
        path.write_text(json.dumps(plan))
        answer = ctl("admin", "rekey", "sign", f"@{path}", *self.system_key, "--admin-key", self.cluster.admin_key,
                     check=False)
        self.assertIn("it was edited", answer.err)

    def test_a_removal_takes_only_the_members_that_meet_every_condition(self):
        first = self.form(3)
        voter = self.cluster[2]
        self.change("tag", voter.peer_id, "role=w")
        lost, running = self.add_workers(2, "--tag", "role=w")
        other, = self.add_workers(1, "--tag", "role=db")
        wait_until("the tags are known", lambda: len(first.json("member", "list", "--tag", "role=w")["members"]) == 3)
        for n in voter, other, lost:
            n.stop()
            wait_offline(first, [n])

        def plan(*words: str) -> set[str]:
            return set(self.change("remove", *words, "--dry-run", "--force", "--json").json["removed"])

        prune = ("role=w", "--non-voting", "--offline-for")
        self.assertEqual(plan("@offline", "role=w"), ids([voter, other, lost, running]))
        self.assertEqual(plan(*prune, "1h"), set())
        wait_until("a second has passed", lambda: plan(*prune, "1s"), pause=0.3)
        self.assertEqual(plan("role=w", "--offline-for", "1s"), ids([voter, lost]))
        self.cluster[1].stop()
        first.wait_state("degraded")
        self.assertEqual(plan(*prune, "1s"), set(), "this node may be the one that is cut off")
        first.stop()
        self.cluster.wait_all("healthy", [first.start(), self.cluster[1].start()])
        self.cluster.wait_full([first, running])
        wait_until("the time has passed again", lambda: plan(*prune, "1s"), pause=0.3)
        self.change("remove", *prune, "1s")
        self.assertEqual(set(first.members()), ids(self.cluster) - {lost.peer_id})
        self.assertIn("nothing to change", self.change("remove", "role=gone", "--offline-for", "1s").out)


class Approver(Case):
    def test_it_admits_and_removes_non_voting_members_until_it_is_revoked(self):
        first = self.form(1)
        key = self.create_approver()
        join, invitation = invite(first, "--non-voting", "--uses", "9")
        self.background(first, "member", "approve", "--invite", invitation, "--watch", "--admin-key", key)
        leaver, promoted = start_joining(self.cluster, join, 2)
        self.cluster.wait_full()
        self.change("role", "voting", promoted.peer_id)
        promoted.ctl("member", "leave")  # this must not block the other request
        wait_until("the request is known", lambda: first.ask("member.pending")["leaving"])
        self.assertTrue(leaver.json("member", "leave", "--wait")["removed"])
        self.assertEqual(read_roles(first), {first.peer_id: True, promoted.peer_id: True})
        self.assertRegex(first.ctl("admin", "list").out, f"{self.approver} .* can sign, approver only")
        first.ctl("member", "log", "--verify")
        first.ctl("admin", "revoke", self.approver, *self.system_key, "--yes")
        self.assert_refused("revoked", "add", leaver.peer_id, "--non-voting", key=key)

    @runs("use the key of a full admin")
    def test_it_can_do_nothing_else(self):
        first = self.form(2)
        key, voter, (worker, new) = self.create_approver(), self.cluster[1].peer_id, strangers(2)
        self.change("add", worker, "--non-voting", key=key)
        for change in (("add", new), ("remove", voter), ("role", "voting", worker), ("role", "non-voting", voter),
                       ("replace", voter, new), ("rollback", first.ask("member.history")["snapshots"][2]["hash"])):
            self.assert_refused("cannot change the voting members", *change, "--force", key=key)
        for words in (("member", "approve", "--watch", "--invite", invite(first)[1]),
                      ("member", "recover", "--force", *self.system_key), ("msg", "send", voter, "uptime"),
                      ("admin", "bundle", "--show-bundle")):
            answer = first.ctl(*words, "--admin-key", key, "--yes", check=False)
            self.assertEqual(answer.code, 65, words)
            self.assertIn("this is an approver key", answer.err)
        first.ctl(*words, "--admin-key", self.cluster.admin_key)
        mark_followed(answer.err)

        renewed = ctl("admin", "proof", "renew", f"@{self.proof}", *self.system_key).json
        ctl("admin", "rotate", f"@{self.proof}", *self.system_key, "--out", self.cluster.dir / "next")
        rotated = json.loads((self.cluster.dir / "next/admin.proof").read_text())
        self.assertEqual((renewed["role"], rotated["role"]), ("approver", "approver"))
        self.proof.write_text(json.dumps(renewed | {"role": "admin"}))
        self.assert_refused("signature", "role", "voting", worker, "--force", key=key)

    @long_test
    def test_a_new_system_key_keeps_the_roles_and_needs_a_full_admin(self):
        first = self.form(1)
        worker, = strangers(1)
        self.change("add", worker, "--non-voting", key=self.create_approver())
        path = self.cluster.dir / "next.key"
        ctl("key", "generate", "--out", path)
        first.ctl("admin", "trust", "add", ctl("key", "show-id", f"@{path}", "--field", "public_key").out.strip())
        for options, code in (["--approver"], 65), ([], 0):
            out = self.cluster.dir / f"admin{code}"
            ctl("admin", "new", "--cluster", "demo", "--system-key", f"@{path}", "--out", out, *options)
            answer = first.ctl("admin", "rekey", "--system-key", f"@{path}", "--admin-key", f"@{out}/admin.key", "--yes",
                               "--force", check=False)
            self.assertEqual((answer.code, "this is an approver key" in answer.err), (code, bool(options)), answer.err)
        self.assertEqual(read_roles(first), {first.peer_id: True, worker: False})


class BetweenWorkers(Case):
    """Two non-voting members have no connection to each other."""

    def setUp(self):
        self.voter = self.form(1)
        self.one, self.other = self.add_workers(2)
        self.cluster.wait_full()

    def assert_unconnected(self) -> None:
        self.assertEqual([p["peer_id"] for p in self.other.ask("peer.list")["peers"]], [self.voter.peer_id])

    def test_the_address_of_a_candidate_is_known(self):
        grant_service(self.cluster, "db", self.one)
        self.background(self.one, "service", "run", "db", "--", "sleep", "1000")
        wait_until("it has the address", lambda: ["127.0.0.1"] == [
            c["address"] for s in self.other.ask("service.list")["services"] for c in s["candidates"]])
        self.assert_unconnected()

    def test_a_download_code_connects_them(self):
        path, place = self.cluster.dir / "report", self.cluster.dir / "downloads"
        path.write_text("4711")
        place.mkdir()
        code = self.one.json("file", "send", path, "--code")["code"]
        self.assert_unconnected()
        self.other.ctl("file", "get", code, place)
        self.assertEqual((place / "report").read_text(), "4711")

    def test_a_voter_keeps_a_message_for_one_that_is_offline(self):
        def list_states(node: Node) -> list[str]:
            return [m["state"] for m in node.json("msg", "list", "--topic", "late")["messages"]]

        self.change("add", *strangers(200), "--non-voting")
        self.other.stop()
        self.one.ctl("msg", "send", self.other.peer_id, "hello", "--topic", "late")
        wait_until("the voter keeps it", lambda: list_states(self.one) == ["held"], pause=0.2)
        self.one.stop()
        self.other.start()
        wait_until("it has arrived", lambda: list_states(self.other) == ["delivered"], pause=0.2)


class Views(Case):
    def show(self, *words: str) -> str:
        terminal = Terminal([P2POSCTL, "--socket", self.cluster[0].socket, *words], 80, 40)
        self.assertEqual(terminal.end(), 0)
        return terminal.text

    def test_only_the_voters_decide_the_verdict_of_200_members(self):
        first = self.form(3)
        worker, lost = self.add_workers(2)
        self.assertIn("and 187 more that are not connected", self.show(
            "member", "add", *strangers(195), "--non-voting", "--admin-key", self.cluster.admin_key, "--yes"))
        lost.kill()
        for n in first, worker:
            wait_until("it has noticed", lambda n=n: [n.ask("node.health")[k] for k in ("members", "online")] == [200, 4])
            wait_until("all is well", lambda n=n: n.status()["verdict"]["level"] == "ok")
            self.assertEqual((n.status()["verdict"]["tolerates"], n.status()["alerts"]), (1, []))
            self.assertEqual(n.rpc("node.explain")["findings"], [])
            self.assertIn("3 of 3 voters online, need 2", n.ctl("health").out)
            metrics = n.ctl("metrics").out
            for line in "members 200", "voting_members 3", "voting_members_online 3", f"node_voting {n is first:d}":
                self.assertIn(f"\np2pos_{line}\n", metrics)
        screen = self.show("status")
        self.assertRegex(screen, r"^OK: .*\n3 of 3 voters online, need 2: tolerates 1 more failure.\n"
                                 r"1 of 197 non-voting members online.\n\n")
        self.assertRegex(screen, r"ROLE\n(.* voting\n){3}(.* non-voting\n){9}and 188 more")
        self.assertEqual(first.ctl("member", "list").out.count(" non-voting\n"), 197)
        self.assertIn("Role      non-voting", first.ctl("member", "show", worker.peer_id).out)

        self.cluster[2].stop()
        wait_offline(first, [self.cluster[2]])
        self.assertEqual(first.status()["verdict"]["code"], "no_tolerance")
        self.assertIn("1 of 3 voters would stay online", first.ctl("can", "restart", "--hold=0", check=False).out)
        worker.ctl("can", "restart", "--hold=0")
        self.cluster[1].stop()
        self.cluster.wait_all("degraded", [first, worker])
        self.assertEqual(worker.status()["verdict"]["tolerance_text"], "1 more voter must come online")
        self.assertRegex(first.log(), r"action=runtime_state .* needed=2 next=degraded .* voters=3 voters_online=1")
        self.assertIn("becomes healthy when 1 more voter is online", first.ctl("explain", check=False).out)


class VirtualIp(AddressCase):
    """Three voters and five invited workers. The four workers that are lost would take the quorum if they voted."""

    @classmethod
    def setUpClass(cls):
        cls.net = cls.enterClassContext(Net(9))
        cls.client, cls.macs = cls.net.names[-1], [mac_of(name) for name in cls.net.names]
        c = cls.cluster = cls.enterClassContext(Cluster(3, hosts=cls.net.hosts, netns=cls.net.names)).form()
        join, invitation = invite(c[0], "--non-voting", "--uses", "5")
        for i in range(3, 8):
            c.add(host=cls.net.hosts[i], netns=cls.net.names[i]).join(join)
            c[i].start()
        c[0].ctl("member", "approve", "--invite", invitation, "--watch", "--count", "5", "--admin-key", c.admin_key)
        grant_service(c, "web", c[3])

    def lose_workers(self, holder: int, standby: int):
        self.service = "web"  # a second service, left without a holder, would decide the verdict
        workers, node = self.cluster[4:], self.cluster[holder]
        self.cluster.wait_all("healthy", [n if n.running else n.start() for n in self.cluster])
        options = ("--address", CIDR[V4], "--term", "3s")
        supervisor = self.supervise(holder, *options)
        self.wait_served(holder, [V4])
        self.supervise(standby, *options)
        self.wait_candidate(standby, "standby")
        token = read_service(node, self.service)["token"]
        for n in workers:
            n.kill()

        def is_two_terms_later() -> bool:
            self.assertEqual(self.configured(holder), [V4])
            with Line(self.cluster[0]) as line:
                return len(line.ask("member.plan", remove=["@all"], offline_for_ms=6000)["result"]["removed"]) == 4

        wait_until("the workers have been offline for two terms", is_two_terms_later, pause=0.2)
        self.wait_served(holder, [V4])
        self.assertEqual(read_service(node, self.service)["token"], token)
        self.assertEqual([n.status()["verdict"]["code"] for n in self.cluster[:4]], ["ok"] * 4)
        node.kill()
        self.wait_served(standby, [V4])
        self.assertEqual(self.configured(holder), [])
        self.end(supervisor)

    @timed
    def test_the_address_stays_on_a_voter_and_fails_over_to_a_worker(self):
        self.lose_workers(holder=1, standby=3)

    @timed
    def test_the_address_stays_on_a_worker_and_fails_over_to_a_voter(self):
        self.lose_workers(holder=3, standby=1)
