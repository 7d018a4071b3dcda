# SPDX-License-Identifier: Apache-2.0
"""A cluster that grows and shrinks without an operator: `member approve --watch` and `member leave --wait`."""
import concurrent.futures
import json
import subprocess
import unittest
from typing import Any

from lib.services import Service
from p2pos import LONG, P2POSCTL, Answer, Cluster, Node, ctl, wait_until


class Fleet(unittest.TestCase):
    def form(self, size: int, uses: int) -> Node:
        self.cluster = self.enterContext(Cluster(size)).form()
        made = self.cluster[0].json("invite", "--uses", str(uses))
        self.join, self.invitation = made["join"], made["invite"]["id"]
        return self.cluster[0]

    def boot(self, count: int, join: str | None = None) -> list[Node]:
        nodes = [self.cluster.add() for _ in range(count)]
        for n in nodes:
            n.join(join or self.join)
            n.start()
        return nodes

    def approve(self, *more: str, key: str | None = None) -> Answer:
        return self.cluster[0].ctl("member", "approve", "--invite", self.invitation, "--admin-key",
                                   key or self.cluster.admin_key, *more, check=False)

    def background(self, node: Node, *words: str, **streams: Any) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", node.socket, *words], text=True, **streams))
        self.addCleanup(process.terminate)
        return process

    def watch(self, node: Node) -> subprocess.Popen:
        """The key comes through a pipe, which can be read only once."""
        wait_until("it knows the invitation", lambda: node.ask("invite.list")["invites"])
        watcher = self.background(node, "--json", "member", "approve", "--invite", self.invitation, "--watch",
                                  "--admin-key", "-", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        watcher.stdin.write(self.cluster[0].admin_key.read_text())
        watcher.stdin.close()
        return watcher

    def await_requests(self, count: int) -> None:
        wait_until("the requests", lambda: len(self.cluster[0].ask("invite.list")["invites"][0]["pending"]) == count)

    def leave_and_die(self, nodes: list[Node], *options: str) -> None:
        def leave(node: Node) -> None:
            self.assertTrue(node.json("member", "leave", "--wait", *options)["removed"])
            node.kill()

        with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(leave, nodes))

    def test_temporary_servers_come_and_go_without_taking_the_quorum(self) -> None:
        first = self.form(3, uses=100)
        permanent = list(self.cluster)
        self.background(first, "lease", "run", "vip", "--", "sleep", "infinity")
        token = wait_until("it is held", lambda: (x := first.rpc("lease.get", lease="vip"))["here"] == "held" and x["token"])
        for n in permanent[:2]:
            self.watch(n)
        self.boot(1, self.cluster.join_string)  # not invited
        permanent[2].ctl("member", "leave")  # not admitted by this invitation
        for _ in range(4 if LONG else 1):
            temporary = self.boot(8 if LONG else 4)
            self.cluster.wait_full(permanent + temporary)
            self.leave_and_die(temporary)
            wait_until("only the permanent ones are left", lambda: set(first.members()) == {n.peer_id for n in permanent})
            permanent[1].ctl("lease", "run", "job", "--", "true")
        lease = first.rpc("lease.get", lease="vip")
        self.assertEqual((lease["here"], lease["token"]), ("held", token))

    def test_a_server_hands_over_its_lease_and_its_vote_before_it_leaves(self) -> None:
        first = self.form(1, uses=1)
        watcher = self.watch(first)
        [second] = self.boot(1)
        self.assertEqual(json.loads(watcher.stdout.readline())["added"], [second.peer_id])
        first.stop()
        first.start()  # the watcher reconnects
        self.cluster.wait_full()
        self.background(second, "lease", "run", "vip", "--term", "5s", "--", "sleep", "infinity", stderr=subprocess.DEVNULL)
        wait_until("it is held", lambda: second.rpc("lease.get", lease="vip")["here"] == "held")
        self.leave_and_die([second], "--force")  # no other node waits for the lease
        self.assertIn("lease_given", second.log())
        self.assertNotIn("lease_lost", second.log())
        first.ctl("lease", "run", "job", "--term", "5s", "--", "true")
        again = second.start().json("member", "leave", "--wait")
        self.assertEqual((again["changed"], again["removed"]), (False, True))
        self.assertEqual(list(first.members()), [first.peer_id])

    def test_a_holder_leaves_only_when_its_service_runs_elsewhere(self) -> None:
        first = self.form(1, uses=1)
        self.watch(first)
        [second] = self.boot(1)
        self.cluster.wait_full()
        service = Service(self, "web")
        service.add(second, "running")

        def fails(cause: str, *options: str) -> None:
            answer = second.ctl("member", "leave", "--wait", *options, check=False)
            self.assertEqual((answer.code, len(first.members())), (75, 2), answer.err)
            self.assertIn(cause, answer.err)
            service.wait(second, "running")
            self.assertEqual(first.ask("member.pending")["leaving"], [])

        broken = service.add(first, "standby", "--check", "false", command="exit 1")
        first.ctl("node", "drain", "--yes", "--force")
        wait_until("there is no standby", lambda: service.view(second)["standbys"] == 0)
        fails("has no ready standby", "--timeout", "1ms")
        service.wait_starts(second)
        first.ctl("node", "undrain")
        fails("no other node could start service 'web'")
        second.ctl("node", "drain", "--force")  # as a killed command leaves it
        service.wait(second, "not_ready")
        self.assertIn("no other node could start", second.ctl("member", "leave", "--wait", check=False).err)
        broken.end()
        second.ctl("node", "undrain")
        service.wait(second, "running")
        service.add(first, "standby")
        first.ctl("service", "clear", "web")
        self.leave_and_die([second])
        self.assertEqual([service.view(first)[key] for key in ("state", "holder")], ["running", first.peer_id])

    def test_an_offline_voter_cannot_replace_one_that_leaves(self) -> None:
        first = self.form(4, uses=1)
        _, slow, offline, leaver = self.cluster
        first.ctl("lease", "run", "job", "--", "true")
        wait_until("it is a voter", lambda: leaver.status()["lease_status"]["phase"] == "agreed")
        offline.stop()
        wait_until("it has noticed", lambda: leaver.members()[offline.peer_id] == "offline")
        leaver.ctl("member", "leave")
        draft = first.ctl("member", "plan", "--remove", leaver.peer_id).out
        signed = first.ctl("member", "sign", "-", "--admin-key", self.cluster.admin_key, "--yes", stdin=draft).out
        slow.freeze()
        self.addCleanup(slow.thaw)
        ctl("member", "publish", "-", "--to", first.addr, "--force", stdin=signed)
        leaver.wait_state("unconfigured")
        self.assertEqual(leaver.ask("member.leave")["handover"], "required")
        slow.thaw()
        self.leave_and_die([leaver])
        first.ctl("lease", "run", "job", "--", "true")

    def test_a_cluster_that_uses_leases_grows_in_small_batches(self) -> None:
        self.form(1, uses=5).ctl("lease", "run", "job", "--", "true")
        self.boot(5)
        self.await_requests(5)
        lines = self.approve("--watch", "--count", "5", "--json").out.splitlines()
        sizes = [len(json.loads(line)["added"]) for line in lines]
        self.assertEqual((sizes[:2], sum(sizes)), ([1, 1], 5))

    def test_a_count_is_awaited_and_every_approval_can_be_repeated(self) -> None:
        first = self.form(1, uses=2)
        self.assertEqual(self.approve("--watch", "--count", "2", "--timeout", "0").code, 75)
        impossible = self.approve("--watch", "--count", "3")
        self.assertEqual(impossible.code, 1)
        self.assertIn("allows at most 2 members", impossible.err)
        nodes = self.boot(2)
        done = self.approve("--watch", "--count", "2")
        self.assertEqual((done.code, sorted(done.out.splitlines())), (0, sorted(f"Added {n.peer_id}" for n in nodes)))
        self.cluster.wait_full()
        before = first.ask("member.export")["hash"]
        self.assertEqual([self.approve("--watch", "--count", "2").code, self.approve("--yes").code], [0, 0])
        self.assertEqual(first.ask("member.export")["hash"], before)

    def test_more_requests_than_uses_admit_no_server(self) -> None:
        first = self.form(1, uses=1)
        self.boot(2)
        self.await_requests(2)
        for more, code in ((("--count", "1"), 1), (("--timeout", "0"), 0)):
            answer = self.approve("--watch", *more)
            self.assertEqual((answer.code, len(first.members())), (code, 1), answer.err)
            self.assertIn("allows only 1 more", answer.err)

    def test_a_server_that_has_stopped_is_not_admitted(self) -> None:
        first = self.form(1, uses=2)
        running, stopped = self.boot(2)
        self.await_requests(2)
        stopped.stop()
        wait_until("it is offline", lambda: not all(r["online"] for r in first.ask("member.pending")["pending"]))
        self.assertEqual(self.approve("--watch", "--count", "1").out, f"Added {running.peer_id}\n")

    def test_bad_options_and_keys_fail_at_once(self) -> None:
        self.form(1, uses=1)
        for more in ("--count 1", "--watch --count 0", "--watch --count 1x", "--watch --force", "--watch --dry-run"):
            self.assertEqual(self.approve(*more.split()).code, 64, more)
        foreign = self.cluster.add()
        foreign.init()
        answer = self.approve("--watch", key=f"@{foreign.admin_key}")
        self.assertEqual(answer.code, 65, answer.err)
        self.assertIn("does not accept the admin key", answer.err)
        self.invitation = "0123456789ab"
        self.assertEqual(self.approve("--watch").code, 1)

    def test_leaving_without_an_approver_times_out_and_leaves_the_node_in_service(self) -> None:
        first = self.form(1, uses=1)
        for more in (["--wait", "--timeout", "0"], ["--wait", "--timeout", "1ms"]):
            answer = first.ctl("member", "leave", *more, check=False)
            self.assertEqual(answer.code, 75, answer.err)
            self.assertIn("the request to leave still stands", answer.err)
            self.assertIn("allow more time: --timeout 1m", answer.err)
        self.assertIsNone(first.ask("member.list")["members"][0]["drained_at"])
