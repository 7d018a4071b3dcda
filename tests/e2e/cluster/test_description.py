# SPDX-License-Identifier: Apache-2.0
"""The cluster description: what an admin grants, and what a member can no longer give itself."""
import json
import pathlib
import re
import shlex
import unittest

from lib.advice import Console, mark_followed, runs
from lib.members import (apply_description, change_members, grant_service, invite, start_joining, wait_pending,
                         wait_same_snapshot)
from lib.older import restart_as_older
from lib.services import Service
from lib.terminal import on_terminal, show
from p2pos import P2POSCTL, PATIENCE, ROOT, Answer, Cluster, Node, ctl, needs_older, strangers, timed, wait_until


def read_tags(observer: Node, node: Node, field: str = "tags") -> dict[str, str]:
    return observer.json("member", "show", node.peer_id)["member"].get(field, {})


def list_problems(node: Node) -> list[str]:
    return [p["code"] for p in node.status()["problems"]]


def read_remedy(node: Node, code: str) -> str:
    [remedy] = [p["remedy"] for p in node.status()["problems"] if p["code"] == code]
    return remedy


class Described(unittest.TestCase):
    """Two voters, and a worker that its invitation has tagged."""

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(2)).form()
        self.a, self.b = self.cluster
        self.worker = self.add_worker("role=batch")
        for node, name in zip(self.cluster, ("web1", "web2", "worker1"), strict=True):
            node.ctl("config", "set", "node.name", name)
        wait_until("the names are known", lambda: set(self.export()["members"]) == {"web1", "web2", "worker1"})

    def add_worker(self, tag: str, *key: str) -> Node:
        join, invitation = wait_until("it invites", lambda: invite(self.a, "--non-voting", "--tag", tag))
        node, = start_joining(self.cluster, join)
        wait_pending([self.a], [node], invitation)
        self.a.ctl("member", "approve", "--invite", invitation, "--yes", *(key or ("--admin-key", self.cluster.admin_key)))
        node.wait_state("healthy")
        return node

    def export(self) -> dict:
        return json.loads(self.a.ctl("cluster", "export").out)

    def tag(self, *words: str) -> Answer:
        return change_members(self.cluster, self.a, "tag", *words)

    def save(self, name: str, file: dict) -> pathlib.Path:
        (self.cluster.dir / name).write_text(json.dumps(file, indent=2))
        return self.cluster.dir / name

    def publish_undescribed(self, draft: dict) -> None:
        """As a tool does that knows no description."""
        del draft["description"], draft["base"]["description"]
        signed = self.a.ctl("member", "sign", self.save("draft.json", draft), "--admin-key", self.cluster.admin_key).out
        self.a.ctl("member", "publish", "-", stdin=signed)

    def apply(self, path: pathlib.Path, *options: str) -> Answer:
        return self.a.ctl("cluster", "apply", path, "--admin-key", self.cluster.admin_key, "--yes", *options, check=False)


class Tags(Described):
    @runs("write granted:KEY=VALUE to leave them out, or grant it: p2posctl member tag ID KEY=VALUE --admin-key @admin.key")
    @runs("grant it, or deny it with --remove: p2posctl member tag ID KEY=VALUE --admin-key @admin.key")
    @runs("add the text, or '' for none; a tag as the text can go on standard input")
    def test_a_claim_selects_nothing_and_is_not_skipped_in_silence(self) -> None:
        self.tag("web2", "role=web")
        self.worker.ctl("config", "set", "node.tags", '{"role":"web"}')
        wait_until("the claim is known", lambda: read_tags(self.a, self.worker, "claimed_tags") == {"role": "web"})
        advice = read_remedy(self.a, "tag_not_granted")
        for command in "msg send role=web hello", "member list --tag role=web", "member remove role=web --dry-run":
            refused = self.a.ctl(*command.split(), check=False)
            self.assertEqual((refused.code, refused.out), (1, ""), command)
            self.assertRegex(refused.err, "no admin has granted .* to worker1")
        for last in "role=web", "granted:role=batch":
            textless = self.a.ctl("msg", "send", "web2", last, check=False)
            self.assertEqual(textless.code, 64, textless.err)
        self.a.ctl("msg", "send", "web2", "-", stdin="role=web")
        mark_followed(textless.err)
        self.a.ctl("msg", "send", "web2", "load=3")
        self.assertEqual(self.a.ctl("member", "list", "--tag", "granted:role=web", "--ips").out.split(), [self.b.host])
        self.assertEqual([p["peer_id"] for p in self.a.rpc("msg.receivers", to=["granted:role=web"])["peers"]], [self.b.peer_id])
        self.tag("worker1", "--remove", "role=web")
        self.assertEqual(self.a.ctl("member", "list", "--tag", "role=web", "--ips").out.split(), [self.b.host])
        self.assertEqual(read_tags(self.a, self.worker), {"role": "batch"})
        self.assertNotIn("tag_not_granted", list_problems(self.a))
        self.tag("worker1", "role=web")
        mark_followed(advice)
        self.assertEqual(len(self.a.rpc("msg.receivers", to=["role=web"])["peers"]), 2)
        mark_followed(refused.err)

    def test_a_withdrawn_tag_stays_withdrawn_on_a_node_that_was_offline(self) -> None:
        self.worker.stop()
        self.assertNotIn("had no tag", self.tag("worker1", "--remove", "role").err)
        again = self.tag("worker1", "--remove", "role")
        self.assertIn("nothing to change", again.out)
        self.assertIn("worker1 had no tag 'role'", again.err)
        self.assertEqual(self.worker.config["node"]["tags"], {"role": "batch"})
        self.worker.start()
        self.b.stop()
        self.b.start()
        self.cluster.wait_full()
        wait_same_snapshot(*self.cluster)
        for node in self.cluster:
            self.assertEqual(node.ctl("member", "list", "--tag", "role=batch", "--json").json["members"], [])
        self.assertIn("- tag role=batch: worker1", self.a.ctl("member", "log").out)
        self.a.ctl("member", "log", "--verify")
        change_members(self.cluster, self.a, "rollback", self.a.json("member", "history")["snapshots"][1]["hash"])
        self.assertEqual(read_tags(self.a, self.worker), {"role": "batch"})

    @runs("name the recipients, or try again when this node has quorum")
    def test_a_node_that_may_have_missed_a_withdrawal_sends_nothing_to_the_tag(self) -> None:
        self.tag("web1", "role=batch")
        wait_same_snapshot(*self.cluster)
        self.worker.stop()
        self.tag("web1", "--remove", "role")
        for node in self.a, self.b:
            node.stop()
        self.worker.start()
        refused = self.worker.ctl("msg", "send", "role=batch", "secret", check=False)
        self.assertEqual(refused.code, 75, refused.err)
        self.worker.ctl("msg", "send", "web2", "hello")
        mark_followed(refused.err)
        for node in self.a, self.b:
            node.start()
        self.assertEqual([p["peer_id"] for p in wait_until("it selects", lambda: self.worker.rpc(
            "msg.receivers", to=["role=batch"]))["peers"]], [self.worker.peer_id])

    @runs("try again when enough voters are online; see which are not: p2posctl explain")
    def test_without_quorum_nothing_is_changed(self) -> None:
        file = self.export()
        self.b.stop()
        self.a.wait_state("degraded")
        for refused in (change_members(self.cluster, self.a, "tag", "web1", "role=web", check=False),
                        apply_description(self.a, {**file, "services": {"db": {"non_voting": ["worker1"]}}}, check=False)):
            self.assertEqual(refused.code, 1)
            self.assertIn("nothing was changed: this node has no quorum", refused.err)
            self.assertNotRegex(refused.err, "lockout|--force")
        self.assertEqual(self.export(), file)
        self.b.start()
        wait_until("it is tagged", lambda: self.tag("web1", "role=web"))
        mark_followed(refused.err)

    def test_a_merge_drops_no_change_of_the_description(self) -> None:
        def sign(**params: object) -> str:
            draft = self.save("draft.json", self.a.rpc("member.plan", **params)["draft"])
            return self.a.ctl("member", "sign", draft, "--admin-key", self.cluster.admin_key).out

        def merge(signed: str) -> Answer:
            return self.a.ctl("member", "merge", "-", "--admin-key", self.cluster.admin_key, "--yes", stdin=signed, check=False)
        first, second = strangers(2)
        withdrawal = sign(add_non_voting=[first], tag="worker1", remove_tags=["role"])
        addition = sign(add_non_voting=[second], added_tags={second: {"role": "db"}})
        removal = sign(remove=["worker1"])
        self.tag("web1", "zone=a")
        refused = merge(withdrawal)
        self.assertEqual(refused.code, 1)
        self.assertIn(f"- tag role=batch: {self.worker.peer_id}", refused.err)
        self.assertNotIn("zone=a", refused.err)
        self.tag("worker1", "--remove", "role")
        for signed in withdrawal, addition:
            self.assertEqual(merge(signed).code, 0)
        self.assertEqual({m["peer_id"]: m["tags"] for m in self.export()["members"].values() if m["tags"]},
                         {self.a.peer_id: {"zone": "a"}, second: {"role": "db"}})
        self.tag("worker1", "role=batch")
        self.assertEqual(merge(removal).code, 0)

    def test_an_approver_grants_the_tags_of_an_invitation_and_nothing_else(self) -> None:
        keys = self.cluster.dir / "approver"
        ctl("admin", "new", "--approver", "--system-key", f"@{self.a.admin_key.parent}/system.key",
            "--cluster", "demo", "--out", keys)
        second = self.add_worker("role=web", "--admin-key", f"@{keys}/admin.key")
        wait_same_snapshot(*self.cluster)
        self.assertEqual([read_tags(self.b, n) for n in (self.worker, second)], [{"role": "batch"}, {"role": "web"}])
        self.assertNotEqual(self.a.ctl("member", "tag", second.peer_id, "role=db", "--admin-key", f"@{keys}/admin.key",
                                       "--yes", check=False).code, 0)
        self.tag("web1", "zone=a")
        self.assertEqual(read_tags(self.a, second), {"role": "web"})
        self.assertEqual(self.worker.ctl("invite", "--non-voting", "--tag", "role=db", check=False).code, 77)

    def test_a_rollback_names_the_grants_that_it_changes(self) -> None:
        before = self.a.json("member", "history")["snapshots"][0]["hash"]
        self.tag("web1", "zone=a")
        self.assertIn("- tag zone=a", self.a.ctl("member", "rollback", before, "--admin-key", self.cluster.admin_key, "--yes").err)

    @runs("sign both again on this node: p2posctl member re-sign --admin-key @admin.key")
    def test_a_tool_that_signs_no_description_loses_none(self) -> None:
        self.publish_undescribed(self.a.json("member", "plan")["draft"])
        wait_same_snapshot(*self.cluster)
        self.b.stop()
        self.b.start().wait_state("healthy")
        self.assertEqual(read_tags(self.b, self.worker), {"role": "batch"})
        mark_followed(read_remedy(self.b, "description_unsigned"))
        wait_until("it is signed again", lambda: change_members(self.cluster, self.b, "re-sign"))
        self.assertNotIn("description_unsigned", list_problems(self.b))
        self.assertEqual(read_tags(self.b, self.worker), {"role": "batch"})

    @runs("first sign it again on that server: p2posctl member re-sign --admin-key @admin.key")
    def test_a_node_that_never_had_the_description_does_not_replace_it(self) -> None:
        new, = start_joining(self.cluster, self.cluster.join_string)
        self.publish_undescribed(self.a.rpc("member.plan", add_non_voting=[new.peer_id])["draft"])
        new.wait_state("healthy")
        self.assertEqual(read_tags(new, self.worker), {})
        wait_until("it has compared snapshots with a voter", lambda: new.ctl(
            "member", "tag", new.peer_id, "role=web", "--dry-run", check=False).code)
        refused = change_members(self.cluster, new, "tag", new.peer_id, "role=web", check=False)
        self.assertRegex(refused.err, "which web[12] has and this node lacks")
        change_members(self.cluster, self.a, "re-sign")
        mark_followed(refused.err)
        wait_until("it has the description", lambda: read_tags(new, self.worker) == {"role": "batch"})

    def test_a_replacement_gets_the_name_the_tags_and_the_services(self) -> None:
        file = self.export()
        file["services"] = {"db": {"non_voting": ["worker1"]}}
        apply_description(self.a, file)
        self.worker.stop()
        new, = start_joining(self.cluster, self.cluster.join_string)
        wait_until("it is replaced", lambda: change_members(self.cluster, self.a, "replace", "worker1", new.peer_id))
        self.assertIn(f"worker1 now has the peer ID {new.peer_id}", self.apply(self.save("old.json", file)).err)
        self.assertEqual(self.a.ctl("cluster", "diff", self.cluster.dir / "old.json", check=False).code, 1)
        file["members"]["worker1"]["peer_id"] = new.peer_id
        self.assertEqual({**self.export(), "revision": ""}, {**file, "revision": ""})
        wait_until("it uses that name", lambda: new.json("node", "id")["name"] == "worker1")


class Files(Described):
    @runs("rename it in the description: p2posctl cluster export")
    def test_export_diff_and_apply_agree(self) -> None:
        file = self.export()
        self.assertEqual(self.a.ctl("cluster", "diff", self.save("prod.json", file)).out, "")
        file["members"]["db1"] = file["members"].pop("web2")
        file["members"]["web1"] = {"tags": {"zone": "a,b"}}
        file["admins"] = {"alice": self.a.json("admin", "list")["admins"][0]["peer_id"]}
        path = self.save("prod.json", file)
        differences = self.a.ctl("cluster", "diff", path, check=False)
        self.assertEqual((differences.code, len(differences.out.splitlines())), (1, 3), differences.out)
        self.assertTrue(self.apply(path, "--json", "--reason", "ticket 7").json["changed"])
        self.assertFalse(self.apply(path, "--json").json["changed"])
        self.a.ctl("cluster", "diff", path)
        self.assertRegex("\n".join(e["sentence"] for e in self.a.json("timeline")["events"]),
                         r"on web1 requested member publish .*\+tag:zone=a,b@web1.*: ticket 7")
        self.tag("web1", *(f"key{i}=value" for i in range(8)))
        self.assertRegex(self.a.ctl("timeline").out, r"\+tag:key0=value@\S+ .* \.\.\.")
        self.assertIn("; alice\n", self.a.ctl("admin", "list").out)
        self.assertIn("by alice", self.a.ctl("member", "log").out)
        self.assertIn(" alice (12D3", on_terminal(120, P2POSCTL, "--socket", self.a.socket, "member", "history")[1])
        self.assertNotIn("alice", self.a.ctl("member", "history").out)
        wait_same_snapshot(*self.cluster)
        self.assertEqual(len({n.ctl("cluster", "export").out for n in self.cluster}), 1)
        self.assertEqual(self.worker.json("member", "show", "db1")["member"]["peer_id"], self.b.peer_id)
        self.assertIn("an admin has named", self.b.ctl("config", "set", "node.name", "web9", check=False).err)
        self.worker.ctl("config", "set", "node.name", "worker1")
        refused = self.b.ctl("member", "accept-name", "db1", "web1", check=False)
        self.assertIn('"db1"', Console(self.b).follow(refused.err.splitlines()[-1])[0].out)

    @runs("compare them with `cluster diff`; then edit a new export, or add --overwrite")
    def test_no_unseen_change_is_overwritten(self) -> None:
        def edit(name: str, text: str, member: str, **tags: str) -> pathlib.Path:
            file = json.loads(text)
            file["members"][member]["tags"] = tags
            return self.save(name, file)
        exported = self.a.ctl("cluster", "export").out
        mine = edit("mine.json", exported, "web1", role="web")
        committed = mine.read_text()
        self.assertIn("now has the revision", self.apply(mine).err)
        self.assertEqual(json.loads(mine.read_text()), self.export())
        self.assertEqual(self.apply(edit("clone.json", mine.read_text(), "web1", role="db")).code, 0)
        self.assertEqual(self.apply(edit("theirs.json", exported, "web2", role="web")).code, 1)
        for text in mine.read_text(), committed:
            mine.write_text(text)
            self.assertEqual((self.apply(mine).code, mine.read_text()), (1, text))

        # A change that was undone is unseen too.
        mine = edit("mine.json", self.a.ctl("cluster", "export").out, "web2", zone="a")
        self.tag("web2", "zone=a")
        self.tag("web2", "--remove", "zone")
        for path, code in (mine, 1), (self.save("same.json", {**self.export(), "revision": "0" * 16}), 0):
            differences = self.a.ctl("cluster", "diff", path, check=False)
            self.assertEqual((differences.code, "+ tag zone=a" in differences.out), (code, code == 1))
            self.assertIn("revision in the file is stale", differences.err)
        self.assertEqual(self.a.ctl("cluster", "diff", self.save("same.json", self.export())).err, "")
        refused = self.apply(mine)
        self.assertEqual((refused.code, read_tags(self.a, self.b)), (1, {}))
        self.tag("web2", "rack=3")
        forced = self.apply(mine, "--overwrite")
        self.assertEqual((forced.code, forced.out.splitlines()[:2]), (0, ["  - tag rack=3: web2", "  + tag zone=a: web2"]))
        self.assertEqual(read_tags(self.a, self.b), {"zone": "a"})
        typo = self.save("typo.json", {**self.export(), "services": {"db": {"non_voting": ["role=bacth"]}}})
        text = typo.read_text()
        self.assertIn("no member has the tag role=bacth", self.apply(typo, "--dry-run").out)
        self.assertEqual(typo.read_text(), text)
        piped = self.a.ctl("cluster", "apply", "-", "--admin-key", self.cluster.admin_key, "--yes", stdin=text)
        self.assertIn(f'to "{self.export()["revision"]}"', piped.err)
        mark_followed(refused.err)

    @runs("see a valid file: p2posctl cluster export")
    def test_an_error_names_its_line(self) -> None:
        schema = json.loads((ROOT / "docs/reference/description.schema.json").read_text())
        self.assertEqual(set(self.export()), set(schema["properties"]) - {"$schema"})
        good = json.dumps({**self.export(), "services": {"db": {"non_voting": ["role=db", "worker1"]}}}, indent=2)
        path = self.cluster.dir / "bad.json"
        for old, new, cause in [('"role": "batch"', '"role": 7', "in quotes"), ('"tags": {\n', '"tag": {\n', "unknown key"),
                                ('"worker1"\n', '"worker2"\n', "neither a tag"), ('"demo"', '"prod"', "another cluster"),
                                ('"role": "batch"', '"role": "batch",', "comma"), ('"web2"', '"WEB1"', "used twice"),
                                ('"web2"', '"web 2"', "not a valid name"), (self.b.peer_id, "12D3", "full peer ID")]:
            path.write_bytes(b"\xef\xbb\xbf" + good.replace(old, new).replace("\n", "\r\n").encode())
            refused = self.apply(path)
            self.assertEqual(refused.code, 65, refused.err)
            self.assertRegex(refused.err, f"bad.json: line {good[:good.index(old)].count(chr(10)) + 1}: .*{cause}")
        self.assertIn("worker1", Console(self.a).follow(refused.err.splitlines()[-1])[0].out)


class Rights(Described):
    @runs("run this on a voter")
    @runs('an admin lists this server in services.NAME.non_voting of an export, and applies that; to begin: p2posctl cluster export')
    def test_a_worker_operates_only_the_services_that_it_is_granted(self) -> None:
        db = Service(self, "db")
        db.add(self.a, "running")
        for command in ("service stop db", "service pause db", "service move db", "service restart db", "lease release db --yes",
                        "service add db --dry-run -- sleep 1000", "lease run db -- true"):
            refused = self.worker.ctl(*command.split(), check=False)
            self.assertEqual(refused.code, 77, command)
        self.b.ctl("service", "pause", "db")
        mark_followed(refused.err)
        self.b.ctl("service", "resume", "db")
        self.worker.ctl("lease", "run", "other", "--", "true")
        supervisor = db.run(self.worker)
        self.assertEqual(db.supervisors.pop().proc.wait(PATIENCE), 77)
        Console(self.worker).follow(supervisor.log().splitlines()[-1])

        grant_service(self.cluster, "db", self.worker)
        db.add(self.worker, "standby", term="2s")
        self.worker.ctl("service", "move", "db", "worker1")
        file = {**self.export(), "services": {}}
        self.assertIn("worker1 could no longer run service 'db'", apply_description(self.a, file, check=False).err)
        apply_description(self.a, file, "--force")
        wait_until("the voter takes over", lambda: db.view(self.b).get("holder") == self.a.peer_id)
        self.assertEqual(len(db.view(self.b)["candidates"]), 1)
        wait_until("the worker names the cause", lambda: "no admin grants it" in self.worker.ctl("service", "show", "db").out)
        db.supervisors.pop().end()

    def test_the_first_export_keeps_claims_and_candidates(self) -> None:
        db = Service(self, "db")
        db.add(self.b, "running")
        self.b.ctl("config", "set", "node.tags", '{"role":"db"}')
        wait_until("it is demoted", lambda: change_members(self.cluster, self.a, "role", "non-voting", "web2", "--force"))
        wait_until("the claim is known", lambda: read_tags(self.a, self.b, "claimed_tags"))
        self.assertIn("+ tag role=db: web2", self.a.ctl("cluster", "export").err)
        apply_description(self.a, self.export())
        self.assertEqual(self.export()["services"], {"db": {"non_voting": ["web2"]}})
        self.assertEqual((read_tags(self.a, self.b), db.view(self.a)["holder"]), ({"role": "db"}, self.b.peer_id))
        self.assertEqual(len((db.dir / "starts").read_text().splitlines()), 1)
        self.worker.ctl("config", "set", "node.tags", '{"zone":"a"}')
        wait_until("the claim is known", lambda: read_tags(self.a, self.worker, "claimed_tags"))
        self.assertEqual(self.export()["members"]["worker1"]["tags"], {"role": "batch"})


@needs_older
class Upgrade(unittest.TestCase):
    def test_members_that_ignore_the_description_are_named(self) -> None:
        c = self.enterContext(Cluster(2)).form()
        new, old = c
        old.configure(node={"name": "old1", "tags": {"role": "web"}})
        restart_as_older(old)
        c.wait_full()
        wait_until("the claim is known", lambda: read_tags(new, old, "claimed_tags"))
        path = c.dir / "prod.json"
        path.write_text(new.ctl("cluster", "export").out)

        def apply(*options: str) -> Answer:
            return new.ctl("cluster", "apply", path, "--admin-key", c.admin_key, "--yes", *options, check=False)
        warning = "the older release on old1 ignores the description"
        wait_until("the plan names it", lambda: warning in apply("--dry-run").out)
        applied = apply()
        self.assertEqual((applied.code, warning in applied.out), (0, True), applied.err)
        self.assertIn(warning, new.ctl("status").out)

        path.write_text(path.read_text().replace('"web"', '"db"'))
        for answer in apply(), apply(), change_members(c, new, "tag", "old1", "role=db", check=False):
            self.assertEqual((answer.code, warning in answer.out), (75, True), answer.err)
        self.assertEqual(apply("--json").json["warnings"][-1]["type"], "description_pending")
        self.assertEqual(path.read_text(), new.ctl("cluster", "export").out)
        before = new.ask("member.export")["hash"]
        change_members(c, new, "tag", "old1", "role=web")
        self.assertEqual(change_members(c, new, "rollback", before, check=False).code, 75)
        path.write_text(new.ctl("cluster", "export").out)
        old.stop()
        old.runner = []
        old.start()
        wait_until("the description holds", lambda: apply().code == 0)
        self.assertNotIn("description_ignored", list_problems(new))

    def test_a_withdrawn_service_is_pending_while_an_older_worker_keeps_it(self) -> None:
        c = self.cluster = self.enterContext(Cluster(2)).form()
        new, old = c
        change_members(c, new, "role", "non-voting", old.peer_id)
        db = Service(self, "db")
        db.add(new, "running")
        grant_service(c, "db", old)
        db.add(old, "standby")
        restart_as_older(old)
        wait_until("the status names it", lambda: "description_ignored" in list_problems(new))
        for _ in range(2):
            file = {**json.loads(new.ctl("cluster", "export").out), "services": {}}
            self.assertEqual(apply_description(new, file, "--force", check=False).code, 75)


class Alone(unittest.TestCase):
    @runs("node.tags is only a claim. An admin grants a tag with: p2posctl member tag ID KEY=VALUE --admin-key @admin.key")
    @runs("To deny one, run this and export again: p2posctl member tag ID --remove KEY=VALUE --admin-key @admin.key")
    @runs("  to deny the claim: p2posctl member tag %s --remove%s --admin-key @admin.key")
    def test_a_claim_that_the_file_omits_is_named_with_its_denial(self) -> None:
        c = self.enterContext(Cluster(1)).form()
        a = c[0]
        claimed = a.ctl("config", "set", "node.tags", json.dumps({"role": "web", "rack": "3", "zone": "it's $(a)"}))
        self.assertIn("only a claim", claimed.err)
        change_members(c, a, "tag", a.peer_id, "zone=b")
        mark_followed(claimed.err)
        self.assertRegex(show(a, "member", "list"), r"(?s)TAGS.*zone=b")
        self.assertNotIn("TAGS", a.ctl("member", "list").out)
        advice = wait_until("the claims are known", lambda: a.ctl("cluster", "export").err)
        change_members(c, a, "tag", a.peer_id, "--remove", "rack=3")
        mark_followed(advice)
        file = json.loads(a.ctl("cluster", "export").out)
        [member] = file["members"].values()
        self.assertEqual(member["tags"], {"role": "web", "zone": "b"})
        del member["tags"]["role"]
        applied = apply_description(a, file)
        self.assertIn("still claims role=web", applied.err)
        self.assertIn("still claims role=web", a.ctl("cluster", "diff", "-", stdin=json.dumps(file)).err)
        for command in re.findall("to deny the claim: p2posctl member (.*) --admin-key", applied.err):
            change_members(c, a, *shlex.split(command))
        mark_followed(applied.err)
        self.assertEqual((read_tags(a, a), read_tags(a, a, "claimed_tags")), ({"zone": "b"}, {}))
        self.assertEqual(a.ctl("member", "list", "--tag", "role=web", "--ips").out, "")
        self.assertNotIn("still claims", apply_description(a, file).err)

    def test_a_wrong_argument_of_member_tag_is_named(self) -> None:
        c = self.enterContext(Cluster(1)).form()
        for words, cause in [("env=a env=b", "'env=b' repeats a key"), ("web3 x=1", "'web3' is not a tag"),
                             ("--remove =x", "'=x' is not a tag"), ("x" + "磁" * 30, "is not a tag")]:
            refused = change_members(c, c[0], "tag", c[0].peer_id, *words.split(), check=False)
            self.assertEqual(refused.code, 64, refused.err)
            self.assertIn(cause, refused.err)
            self.assertNotIn("_tags", refused.err)
        change_members(c, c[0], "tag", c[0].peer_id, "env2=a", "env=b")
        self.assertEqual(read_tags(c[0], c[0]), {"env2": "a", "env": "b"})

    def test_a_rollback_removes_the_first_tag(self) -> None:
        c = self.enterContext(Cluster(1)).form()
        first = c[0].json("member", "history")["snapshots"][0]["hash"]
        change_members(c, c[0], "tag", c[0].peer_id, "role=web")
        change_members(c, c[0], "rollback", first)
        self.assertEqual(read_tags(c[0], c[0]), {})

    @timed  # each call must end within its default timeout
    def test_a_description_fits_up_to_its_limit_and_is_refused_beyond(self) -> None:
        c = self.enterContext(Cluster(1)).form()
        workers = strangers(3300)
        change_members(c, c[0], "add", *workers[:3200], "--non-voting")

        def describe(count: int) -> Answer:
            members = {f"worker{i}": {"peer_id": peer, "tags": {"role": "web"}} for i, peer in enumerate(workers[:count])}
            return apply_description(c[0], {"members": members}, "--overwrite", check=False)
        self.assertEqual(describe(3200).code, 0)
        change_members(c, c[0], "add", *workers[3200:], "--non-voting")
        self.assertIn("larger than a snapshot may be", describe(3300).err)
        self.assertEqual(len(c[0].ask("cluster.export")["description"]["members"]), 3200)
        c[0].stop()
        self.assertEqual(len(c[0].start().json("member", "list", "--tag", "role=web")["members"]), 3200)
