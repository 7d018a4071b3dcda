# SPDX-License-Identifier: Apache-2.0
"""Membership commands that run at the same time, or twice: exit status 0 means that the change is in force."""
import concurrent.futures
import contextlib
import json
import os
import random
import unittest

from lib.advice import Console, find_hint, runs
from lib.older import OLDER_RUNNER
from p2pos import LONG, Answer, Cluster, Formed, Line, Node, ctl, long_test, needs_older, strangers, timed, wait_until

UNCONFIRMED = "run the command again; to see which members are offline: p2posctl explain"
RETRY = 75


def change(node: Node, *words: str) -> Answer:
    return node.ctl("--json", "member", *words, "--admin-key", node.cluster.admin_key, "--yes", check=False)


def change_at_once(commands: list[tuple]) -> list[Answer]:
    with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
        return list(pool.map(lambda command: change(*command), commands))


def read_hash(node: Node) -> str:
    return node.ask("member.export")["hash"]


def await_membership(nodes: list[Node]) -> set[str]:
    wait_until("all have the same snapshot", lambda: len({read_hash(n) for n in nodes}) == 1)
    return set(nodes[0].members())


def sign(node: Node, *plan: str) -> str:
    draft = node.ctl("member", "plan", *plan).out
    return ctl("member", "sign", "-", "--admin-key", node.cluster.admin_key, stdin=draft).out


def make_random_changes(test: unittest.TestCase, cluster: Cluster, entry_points: list[Node], rounds: int) -> None:
    """In each round, every absent server is added or removed twice, on random members."""
    seed = int(os.environ.get("SEED", "1"))
    rng = random.Random(seed)
    servers = strangers(len(cluster.nodes) - 2)
    for _ in range(rounds):
        wanted = {server for server in servers if rng.random() < 0.5}
        answers = change_at_once([(rng.choice(entry_points), "add" if server in wanted else "remove", server)
                                  for server in servers * 2])
        for answer in answers:
            test.assertEqual((answer.code, answer.json.get("confirmed")), (0, True), (seed, answer.out))
        test.assertEqual(await_membership(cluster.nodes) & set(servers), wanted, f"SEED={seed}")


class Concurrent(Formed):
    SIZE = 5

    def setUp(self) -> None:
        self.cluster.wait_full()
        self.assertEqual(change(self.node, "remove", *strangers(3)).code, 0)
        await_membership(self.cluster.nodes)

    def test_every_change_that_succeeds_is_in_the_final_membership(self) -> None:
        make_random_changes(self, self.cluster, self.cluster.nodes, 40 if LONG else 5)

    def test_only_one_of_several_changes_with_the_same_expected_hash_succeeds(self) -> None:
        base, servers = read_hash(self.node), strangers(3)
        answers = change_at_once([(node, "add", server, "--expect-hash", base)
                                  for node, server in zip((self.node, self.node, self.other), servers)])
        self.assertEqual(sorted(a.code for a in answers), [0, RETRY, RETRY], [a.out for a in answers])
        self.assertEqual(await_membership(self.cluster.nodes) & set(servers),
                         {server for server, answer in zip(servers, answers) if answer.code == 0})

    def test_a_dry_run_judges_the_expected_hash_like_the_real_run(self) -> None:
        # The other tests add their servers as voters, and a server that is added again gets its former role.
        base, (server, other) = read_hash(self.node), strangers(5)[3:]
        self.addCleanup(change, self.node, "remove", server)
        for peer, expected, code in (server, "00", RETRY), (server, base.upper(), 0), (server, base, 0), (other, base, RETRY):
            answers = [change(self.node, "add", peer, "--non-voting", "--expect-hash", expected, *more)
                       for more in (["--dry-run"], [])]
            self.assertEqual([(a.code, a.json.get("error", {}).get("reason")) for a in answers],
                             [(code, "snapshot_stale" if code else None)] * 2)

    def test_a_snapshot_that_is_still_being_written_is_not_overwritten(self) -> None:
        servers = strangers(2)
        with Line(self.node) as line:
            line.send([{"jsonrpc": "2.0", "id": i, "method": "member.publish",
                        "params": {"snapshot": json.loads(sign(self.node, "--add", server))}}
                       for i, server in enumerate(servers)])
            first, second = sorted(line.read(), key=lambda reply: reply["id"])
        self.assertTrue(first["result"]["confirmed"])
        self.assertEqual(second["error"]["data"]["detail"], "base_changed")
        self.assertEqual(await_membership(self.cluster.nodes) & set(servers), {servers[0]})

    def test_the_offline_members_are_removed_and_no_others(self) -> None:
        self.assertEqual(change(self.node, "add", *strangers(2)).code, 0)
        self.assertEqual([change(self.node, "remove", "@offline").json["changed"] for _ in range(2)], [True, False])
        self.assertEqual(await_membership(self.cluster.nodes), {n.peer_id for n in self.cluster})

    def test_the_record_is_not_listed_as_a_stored_value(self) -> None:
        self.assertIn(read_hash(self.node), self.node.ctl("lease", "value", ".p2pos.membership").out)
        self.assertEqual(self.node.ask("lease.values")["values"], [])

    def test_an_abandoned_reservation_is_taken_over(self) -> None:
        confirmed, _ = json.loads(self.node.ctl("lease", "value", ".p2pos.membership").out)
        record = json.dumps([confirmed, [*confirmed[:3], "f" * 64]])
        with Line(self.node) as line:
            line.ask("lease.take", lease=".p2pos.membership")
            wait_until("it is stored", lambda: "result" in line.ask("lease.store", lease=".p2pos.membership", value=record))
        self.assertTrue(change(self.other, "add", strangers(1)[0]).json["confirmed"])


class Failures(unittest.TestCase):
    def test_removed_servers_can_be_shut_down_as_soon_as_the_command_returns(self) -> None:
        with Cluster(3) as cluster:
            first, *others = cluster.form()
            self.assertTrue(change(first, "remove", *[n.peer_id for n in others]).json["confirmed"])
            for n in others:
                n.kill()
            first.ctl("lease", "run", "job", "--", "true")

    def test_a_removal_by_name_can_be_repeated_but_a_mistyped_name_fails(self) -> None:
        with Cluster(2) as cluster:
            first, second = cluster.form()
            second.ctl("config", "set", "node.name", "web2.example.org")
            wait_until("the name has arrived", lambda: first.json("member", "show", "web2"))
            answers = [change(first, "remove", name) for name in ("web2", "web2", "web2.example.org", "web9")]
            self.assertEqual([(a.code, a.json.get("changed")) for a in answers], [(0, True), (0, False), (0, False), (1, None)])

    @long_test
    def test_a_change_needs_force_if_the_voters_are_lost(self) -> None:
        with Cluster(3) as cluster:
            first, wiped, dead = cluster.form()
            dead.kill()
            wiped.stop()
            for path in wiped.dir.glob("p2pos.db*"):
                path.unlink()
            cluster.wait_full([first, wiped.start()])
            answer = change(first, "remove", dead.peer_id)
            self.assertEqual((answer.code, answer.json["error"]["data"]), (RETRY, {"detail": "no_voters", "applied": False}))
            self.assertEqual(change(first, "remove", dead.peer_id, "--force").code, 0)
            wait_until("it is confirmed", lambda: change(first, "remove", dead.peer_id).json.get("confirmed"))

    @long_test
    @timed
    def test_without_a_voter_set_a_conflict_between_connected_members_is_repaired(self) -> None:
        with Cluster(5) as cluster:
            hosts = "".join(f"{n.name} {n.listen}\n" for n in cluster) + "absent 127.0.0.1:1\n"
            made = ctl("--json", "init", "--cluster", "demo", "--hosts", "-", "--out", cluster.dir / "made", stdin=hosts).json
            cluster[0].admin_key = cluster.dir / "made/admin/admin.key"
            for n in cluster:
                [server] = [s for s in made["servers"] if s["name"] == n.name]
                ctl("node", "restore", server["archive"], "--data-dir", n.dir)
                n.peer_id = server["peer_id"]
                n.start()
            cluster.wait_mesh()
            cluster.wait_full()
            answers = change_at_once([(n, "add", server) for n, server in zip(cluster, strangers(3))])
            self.assertEqual([(a.code, a.json.get("confirmed")) for a in answers], [(0, False)] * 3, [a.out for a in answers])
            self.assertLessEqual(set(strangers(3)), await_membership(cluster.nodes))

    @runs(UNCONFIRMED)
    def test_a_node_without_quorum_confirms_nothing(self) -> None:
        with Cluster(2) as cluster:
            first, second = cluster.form()
            server = strangers(1)[0]
            second.kill()
            first.wait_state("degraded")
            answer = change(first, "remove", server)
            self.assertEqual((answer.code, answer.json["error"]["reason"]), (RETRY, "unconfirmed"))
            console = Console(first)
            console.follow(find_hint(UNCONFIRMED, console.type(f"p2posctl member remove {server}", check=False)))
            for _ in range(2):
                forced = first.ctl("member", "add", server, "--admin-key", cluster.admin_key, "--yes", "--force")
                self.assertIn("Not confirmed: no quorum", forced.err)
            second.start()
            cluster.wait_full()
            answer = change(first, "add", server).json
            self.assertEqual((answer["changed"], answer["confirmed"]), (False, True))

    def test_a_node_that_has_just_been_cut_off_applies_nothing_and_limits_its_queue(self) -> None:
        with Cluster(3) as cluster, contextlib.ExitStack() as stack:
            first, *others = cluster.form()
            before, snapshot = read_hash(first), json.loads(sign(first, "--add", strangers(1)[0]))
            lines = [stack.enter_context(Line(first)) for _ in range(5)]
            for n in others:
                n.freeze()
            for line in lines:
                line.send([{"jsonrpc": "2.0", "id": i, "method": "member.publish", "params": {"snapshot": snapshot}}
                           for i in range(13)])
            reasons = sorted(reply["error"]["data"]["reason"] for line in lines for reply in line.read())
            self.assertEqual(reasons, ["busy"] + ["unconfirmed"] * 64)
            self.assertEqual(read_hash(first), before)

    @needs_older
    def test_voters_of_an_earlier_release_keep_the_record(self) -> None:
        with Cluster(4) as cluster:
            for n in cluster.nodes[2:]:
                n.runner = OLDER_RUNNER
            cluster.form()
            make_random_changes(self, cluster, cluster.nodes[:2], 3)
            self.assertIs(change(cluster[3], "add", cluster[0].peer_id).json["confirmed"], True)
