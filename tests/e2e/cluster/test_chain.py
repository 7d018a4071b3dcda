# SPDX-License-Identifier: Apache-2.0
"""Concurrent membership changes by two admins: how a lost change is reported and restored."""
import contextlib
import gzip
import json
import sqlite3
import subprocess
import typing

from lib.advice import Console, find_hint, mark_followed, runs
from lib.older import restart_as_older
from p2pos import BUILD, Answer, Formed, Node, ctl, needs_older, strangers, timed, wait_until
from test_membership import held, publish

AGAIN = "apply the lost change again: p2posctl member merge --admin-key @admin.key"
MERGE = "to keep both changes: p2posctl member merge @FILE --admin-key @admin.key"
RUN_AGAIN = "run the command again to start from the current membership"
AGAIN_HASH = "To reapply: p2posctl member merge %.12s --admin-key @admin.key\n"


class WithTwoAdmins(Formed):
    SIZE = 4
    second: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        c = cls.cluster
        cls.second = f"@{c.dir}/second/admin.key"
        ctl("admin", "new", "--cluster", "demo", "--system-key", f"@{c[0].dir}/admin/system.key", "--out", c.dir / "second")

    def setUp(self) -> None:
        self.node.json("member", "set", "-", "--admin-key", self.cluster.admin_key, "--yes", "--force",
                       stdin="\n".join(n.peer_id for n in self.cluster))

    def signed(self, *edits: str, key: str) -> dict[str, typing.Any]:
        draft = self.node.ctl("member", "plan", *edits).out
        return typing.cast(dict[str, typing.Any], json.loads(ctl("member", "sign", "-", "--admin-key", key, stdin=draft).out))

    def published(self, node: Node, snapshot: dict[str, typing.Any], *more: str) -> Answer:
        a = publish(node, snapshot, *more)
        self.assertEqual(a.code, 0, a.out)
        wait_until("all hold it", lambda: len({held(n) for n in self.cluster}) == 1)
        return typing.cast(Answer, a)

    def lose_and_merge_a_change(self) -> None:
        x, y = strangers(2)[-2:]
        one, two = self.signed("--add", x, key=self.cluster.admin_key), self.signed("--add", y, key=self.second)
        self.published(self.cluster[1], one)
        self.published(self.cluster[3], two, "--force")
        self.assertNotIn(x, self.node.members())
        for n in self.cluster.nodes[:3]:
            printed = wait_until(f"{n.name} says it", lambda n=n: find_hint(AGAIN, n.ctl("explain", check=False)))
            self.assertIn(f"it added {x}", n.ctl("explain").out)
            lost = n.json("member", "history")["lost"]
            self.assertEqual([s["issuer_peer_id"] for s in lost], [one["issuer_peer_id"]])
        Console(self.node).follow(printed)
        for n in self.cluster:
            wait_until("both are in", lambda n=n: {x, y} <= set(n.members()))
        self.assertNotIn("change was lost", self.node.ctl("explain", check=False).out)
        # The merge also works by hash, and on another node.
        Console(self.cluster[2]).follow(find_hint(AGAIN_HASH, self.cluster[2].ctl("member", "history")))


@needs_older
class MixedVersions(WithTwoAdmins):
    def test_a_change_that_is_lost_at_an_older_release_can_be_merged(self) -> None:
        restart_as_older(self.cluster[3])
        self.cluster.wait_full()
        self.lose_and_merge_a_change()


class TwoAdmins(WithTwoAdmins):
    @runs(AGAIN, AGAIN_HASH)
    def test_a_lost_change_is_reported_on_every_node_and_can_be_merged(self) -> None:
        self.lose_and_merge_a_change()

    @runs(MERGE)
    def test_publishing_a_conflicting_change_is_refused_and_names_the_loss(self) -> None:
        x, y = strangers(4)[-2:]
        one, two = self.signed("--add", x, key=self.cluster.admin_key), self.signed("--add", y, key=self.second)
        self.published(self.node, one)
        a = publish(self.node, two)
        error = a.json["error"]
        self.assertEqual((a.code, error["reason"], error["data"]["detail"]), (75, "snapshot_stale", "base_changed"), a.out)
        self.assertEqual((error["data"]["current_issuer"], error["data"]["lost"]),
                         (one["issuer_peer_id"], {"added": [x], "removed": []}))
        # The change is also refused over raw RPC, on another node, and when it is published remotely.
        raw = self.cluster[1].ctl("--json", "rpc", "call", "member.publish", json.dumps({"snapshot": two}), check=False)
        self.assertEqual((raw.code, raw.json["error"]["data"]["detail"]), (75, "base_changed"), raw.out)
        away = ctl("--json", "member", "publish", "-", "--to", self.node.addr, "--admin-key", self.cluster.admin_key,
                   stdin=json.dumps(two), check=False)
        self.assertEqual(away.code, 75, away.out)
        self.assertIn("base changed", away.json["error"]["message"])
        file = self.cluster.dir / "two.json"
        file.write_text(json.dumps(two))
        told = self.node.ctl("member", "publish", f"@{file}", check=False)
        self.assertIn(f"  + {x}\n", told.err)
        Console(self.node, FILE=file).follow(find_hint(MERGE, told))
        self.assertLessEqual({x, y}, set(self.node.members()))
        over = publish(self.node, one)
        self.assertEqual((over.code, over.json["error"]["data"].get("detail")), (75, None), over.out)

    def test_snapshots_without_the_chain_field_are_completed_later(self) -> None:
        last = self.cluster[2]
        whole = self.signed("--add", strangers(9)[-1], key=self.second)
        bare = {k: v for k, v in whole.items() if k != "chain"}
        self.published(last, bare)
        self.assertNotIn("chain", json.loads(last.ctl("member", "export").out))
        again = publish(last, whole)
        self.assertFalse(again.json["changed"], again.out)
        for _ in range(2):  # the chain survives a restart
            self.assertEqual(json.loads(last.ctl("member", "export").out)["chain"], whole["chain"])
            last.stop()
            last.start()
        self.cluster.wait_full()

    @runs(RUN_AGAIN)
    def test_stale_plans_must_be_repeated(self) -> None:
        x, y = strangers(6)[-2:]
        console = Console(self.node)
        command = f"p2posctl member add {y} --admin-key @admin.key"
        # The script supplies the key only after the change has been planned and another change has been published.
        (console.dir / "late.sh").write_text(f"""
            plans() {{ p2posctl metrics | grep 'rpc_requests_total.*"member.plan"'; }}
            before=$(plans) base=$(p2posctl rpc call member.export --field hash)
            (while [ "$(plans)" = "$before" ]; do :; done
             p2posctl member add {x} --admin-key @admin.key --yes >&2; cat admin.key) |
            p2posctl member add {y} --admin-key - --admin-proof @admin.proof --expect-hash "$base" --yes""")
        printed = find_hint(RUN_AGAIN, console.type("sh late.sh", check=False))
        console.type(command)
        self.assertLessEqual({x, y}, set(self.node.members()))
        mark_followed(printed)

    @runs("export the signed snapshots: p2posctl member export --all", "give fewer files",
          "create a bundle that includes them: p2posctl debug bundle --lists")
    def test_log_verification_works_without_a_daemon(self) -> None:
        x, y = strangers(8)[-2:]
        n, nowhere = self.node, ["--socket", "/nonexistent.sock"]
        one, two = self.signed("--add", x, key=self.cluster.admin_key), self.signed("--add", y, key=self.second)
        self.published(n, one)
        self.published(n, two, "--force")
        log = n.json("member", "log")["lists"]
        self.assertEqual([(e["added"], e["removed"], e["lost"]) for e in log[:2]], [([y], [], False), ([x], [], True)])
        whole = n.json("member", "log", "--verify")
        self.assertEqual((whole["valid"], whole["complete"], whole["break"]), (True, True, None), whole)
        lists = n.ctl("member", "export", "--all").out.splitlines()
        key = ["--system-pubkey", n.config["system_pubkey"]]

        def proof(lines: list[str]) -> dict[str, typing.Any]:
            a = ctl("--json", *nowhere, "member", "log", "--verify", "-", *key, stdin="\n".join(lines), check=False)
            self.assertEqual(a.code, 0 if a.json["valid"] else 65, a.out)
            return typing.cast(dict[str, typing.Any], a.json)
        self.assertEqual(proof(lists[::-1]), whole)
        with contextlib.closing(sqlite3.connect(f"file:{n.dir}/p2pos.db?mode=ro", uri=True)) as db:
            self.assertEqual(proof([row[0] for row in db.execute("SELECT CAST(raw AS TEXT) FROM snapshots")]), whole)
        by_date = sorted((json.loads(text) for text in lists), key=lambda s: str(s["issued_at"]))
        lost = [e["issued_at"] for e in log if e["lost"]]
        line = [s for s in by_date if s["issued_at"] not in lost]
        texts = [json.dumps(s) for s in line]
        # A snapshot is missing, altered, unlinked, wrongly signed, or has a forged link to its predecessor.
        for what, damaged, at in (("missing", texts[:1] + texts[2:], 2), ("missing", self.changed(line, 1, members=[x]), 2),
                                  ("unlinked", self.changed(line, 2, chain=None), 2),
                                  ("signature", self.changed(line, 1, sig=line[2]["sig"]), 1),
                                  ("chain_signature", self.changed(line, 2, chain={**line[2]["chain"], "prev": "ab" * 32}), 2)):
            r = proof(damaged)
            self.assertEqual((r["valid"], r["break"]["detail"], r["break"]["issued_at"]), (False, what, line[at]["issued_at"]), r)
        part = proof(texts[2:])
        self.assertEqual((part["valid"], part["complete"], part["proven"]), (True, False, len(texts) - 2))
        # Snapshots from older versions have no link to their predecessor. They are unproven, but do not break the log.
        upgraded = [json.dumps({k: v for k, v in s.items() if k != "chain"}) for s in line[:2]] + texts[2:]
        r = proof(upgraded)
        self.assertEqual((r["valid"], r["complete"], r["proven"], r["silent"]), (True, False, len(texts) - 1, 1), r)

        forged = '{"members":["%s"],%s' % (strangers(1)[0], texts[-1][1:])
        refused = ctl(*nowhere, "member", "log", "--verify", "-", *key, stdin="\n".join([forged, *texts[:-1]]), check=False)
        self.assertEqual((refused.code, "duplicate" in refused.err), (65, True), refused.err)

        bundle = self.cluster.dir / "bundle.tar.gz"
        for content in b"", b"no archive":
            bundle.write_bytes(gzip.compress(content))
            self.assertIn("no signed snapshots", ctl(*nowhere, "member", "log", bundle, check=False).err)
        n.json("debug", "bundle", "--out", bundle)
        printed = find_hint("create a bundle that includes them: p2posctl debug bundle --lists", ctl(
            *nowhere, "member", "log", "--verify", bundle, *key, check=False))
        Console(n).follow(printed)
        n.json("debug", "bundle", "--out", bundle, "--lists")
        self.assertEqual(ctl("--json", *nowhere, "member", "log", "--verify", bundle, *key).json, whole)

        bad, console = ctl(*nowhere, "member", "log", "-", stdin="{}[", check=False), Console(n)
        console.follow(find_hint("export the signed snapshots: p2posctl member export --all", bad))
        (console.dir / "many").write_text("\n".join(json.dumps({**line[0], "issued_at": f"2026-01-01T00:00:00.{i + 1:04}Z"}) for i in range(1025)))
        printed = find_hint("give fewer files", console.type("p2posctl member log many", check=False))
        console.type("p2posctl member export --all > all; p2posctl member log all")
        mark_followed(printed)

    def changed(self, line: list[dict[str, typing.Any]], at: int, **fields: object) -> list[str]:
        """Returns the snapshots as JSON, with these fields changed in the one at `at`. None removes a field."""
        other = {k: v for k, v in {**line[at], **fields}.items() if v is not None}
        return [json.dumps(other if i == at else s) for i, s in enumerate(line)]


@timed  # the second change must start before the push of the first times out
class Leases(Formed):
    """Without an agreed voter set, a change that could give a lease two holders is refused."""

    SIZE = 4

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        # As after an upgrade from the previous release, with one member that has been offline since.
        Console(cls.node).type(f"p2posctl member add {strangers(4)[3]} --admin-key @admin.key --yes")
        wait_until("all have the snapshot", lambda: all(held(n) == held(cls.node) for n in cls.cluster))
        for n in cls.cluster:
            n.configure(net={"dead_after": "60s"})  # a short freeze is not a failure
            n.stop()
        for n in cls.cluster:
            with contextlib.closing(sqlite3.connect(n.dir / "p2pos.db")) as db, db:
                db.execute("DELETE FROM meta WHERE key='lease_voters'")
            n.start()
        wait_until("all are online", lambda: all(list(n.members().values()).count("online") == cls.SIZE - 1 for n in cls.cluster))
        cls.cluster.wait_mesh()  # each change must reach all four nodes before the next one is accepted

    @runs("change fewer members at a time; to proceed anyway: --force",
          "wait until most members have it, then run this again; to proceed anyway: --force")
    def test_a_change_that_could_make_two_holders_is_refused(self) -> None:
        n, console = self.node, Console(self.node)
        x, y, z = strangers(3)
        many = f"p2posctl member add {x} {y} --admin-key @admin.key --yes"
        # While no lease is in use, this is only a warning.
        self.assertIn("two nodes could hold one lease", console.type(many).out)
        console.type(f"p2posctl member remove {x} --admin-key @admin.key --yes; p2posctl member remove {y} --admin-key @admin.key --yes")
        holder = subprocess.Popen([BUILD / "p2posctl", "--socket", n.socket, "lease", "run", "db", "--", "sleep", "1000"])
        try:
            wait_until("the lease is held", lambda: n.ctl("health", "--lease", "db", check=False).code == 0)
            refused = console.type(many, check=False)
            self.assertEqual(refused.code, 1, refused.err)
            printed = find_hint("change fewer members at a time; to proceed anyway: --force", refused)
            console.type(f"p2posctl member add {x} --admin-key @admin.key --yes")
            mark_followed(printed)

            for other in self.cluster.nodes[1:]:
                other.freeze()
            before = held(n)
            first = subprocess.Popen([BUILD / "p2posctl", "--socket", n.socket, "member", "remove", x, "--yes",
                                      "--admin-key", self.cluster.admin_key])
            wait_until("this node has applied it", lambda: held(n) != before)
            again = f"p2posctl member add {z} --admin-key @admin.key --yes"
            printed = find_hint("wait until most members have it, then run this again; to proceed anyway: --force",
                                console.type(again, check=False))
            for other in self.cluster.nodes[1:]:
                other.thaw()
            self.assertEqual(first.wait(), 0)
            console.type(again)
            mark_followed(printed)
            console.type(f"p2posctl member add {y} --admin-key @admin.key --yes --force")
        finally:
            holder.terminate()
            holder.wait()
