# SPDX-License-Identifier: Apache-2.0
"""Each operation meets each hazard with the same answer, through p2posctl, raw RPC and `--to`."""
import subprocess
import unittest
from typing import Any

from lib.advice import mark_followed, runs
from lib.candidate import Candidate, wait_service
from lib.leases import wait_voter_set
from lib.older import OLDER_RUNNER
from p2pos import BUILD, PATIENCE, Cluster, Line, Node, ctl, needs_older, wait_until
from test_durability import ENOSPC, Faults

TERM_MS = 30000  # longer than the stalls of a busy test host


def types(warnings: list[dict[str, str]]) -> list[str]:
    return [w["type"] for w in warnings]


def is_drained(node: Node) -> bool:
    return node.rpc("node.status")["node"]["drained_at"] is not None


class Trio(unittest.TestCase):
    """`a` runs the service web, `b` is its standby, and `c` only votes."""

    a_runner: list[str] | None = None

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(3))
        self.a, self.b, self.c = self.cluster.nodes
        self.cluster.form()
        if self.a_runner:
            self.a.stop()
            self.a.runner = self.a_runner
            self.a.start()
            self.cluster.wait_full()
            if self.a.ctl("rpc", "call", "service.list", check=False).code != 0:
                self.skipTest("that release has no services")
        self.holder = self.enterContext(Candidate(self.a, term_ms=TERM_MS))
        self.wait(state="running", holder=self.a.peer_id)
        wait_voter_set(*self.cluster)
        self.standby = self.enterContext(Candidate(self.b, term_ms=TERM_MS))
        self.wait(standbys=1)

    def wait(self, **fields: Any) -> None:
        wait_service([node for node in self.cluster if node.running], **fields)

    def lose_standby(self) -> None:
        self.standby.report("not_ready", reason="replication lags")
        self.standby.ask("lease.leave", lease="web")
        self.wait(standbys=0)

    def lose_voter(self) -> None:
        self.c.stop()
        wait_until("a misses c", lambda: self.a.rpc("node.health")["online"] == 2)

    def assert_safe_drain_times_out(self, cause: str) -> None:
        refused = self.a.ctl("can", "restart", "--hold=0", check=False)
        late = self.a.ctl("--timeout", "200ms", "node", "drain", "--wait", check=False)
        self.assertEqual((refused.code, late.code, is_drained(self.a)), (1, 75, False))
        self.assertIn(cause, refused.out)
        self.assertIn(cause, late.err)

    def assert_plain_drain_needs_force(self, text: str) -> None:
        self.assertEqual((self.a.ctl("node", "drain", check=False).code, is_drained(self.a)), (1, False))
        self.assertIn(f"Warning: {text}", self.a.ctl("node", "drain", "--force").err)
        self.assertTrue(is_drained(self.a))

    def assert_a_failing_successor_undoes_the_drain(self) -> None:
        self.standby.on_take = "failing"
        failed = self.a.ctl("node", "drain", "--wait", check=False)
        self.assertEqual((failed.code, is_drained(self.a)), (75, False), failed.err)
        self.assertIn("no other node could start service 'web'", failed.err)


class Matrix(Trio):
    def assert_raw_calls_see(self, hazard: str, cause: str) -> None:
        check = self.a.rpc("node.check", operation="drain")
        self.assertEqual((check["safe"], check["consequences"][0]["type"]), (False, hazard))
        with Line(self.a) as line:
            line.send({"jsonrpc": "2.0", "id": 1, "method": "node.drain", "params": {"safe": True, "timeout_ms": 1}})
            while "id" not in (message := line.read()):
                self.assertIn(cause, message["params"]["message"])
            self.assertIn(cause, message["error"]["message"])
        self.assertFalse(is_drained(self.a))

    def test_no_standby(self) -> None:
        self.lose_standby()
        self.assertIn("no: service 'web' would go down", self.b.ctl("can", "remove", self.a.peer_id, check=False).out)
        removal = self.b.ctl("member", "remove", self.a.peer_id, "--admin-key", self.cluster.admin_key, "--yes", check=False)
        self.assertIn("nothing was changed: service 'web' would go down", removal.err)
        cause = "service 'web' runs on this node and has no ready standby"
        self.assert_safe_drain_times_out(cause)
        self.assert_raw_calls_see("no_standby", cause)
        self.assertIn("replication lags", self.a.ctl("explain", "web").out)
        self.assertTrue(self.a.json("can", "upgrade", "--hold=0")["can"])
        self.assertIn("no standby is ready", self.c.ctl("service", "move", "web", check=False).err)
        for operation, name in ("move", "service"), ("release", "lease"):
            check = self.c.rpc("node.check", operation=operation, **{name: "web"})
            self.assertEqual(types(check["consequences"]), ["no_standby"])
        for release in (lambda: self.assertEqual(types(self.c.rpc("lease.move", lease="web")["warnings"]), ["no_standby"]),
                        lambda: self.assertIn("no standby is ready", self.c.ctl("lease", "release", "web").err)):
            token = self.holder.token
            release()
            wait_until("a takes it again", lambda token=token: self.holder.token not in (None, token))
            self.wait(state="running", token=self.holder.token)
        refused = self.a.ctl("node", "drain", "--yes", check=False)
        self.assertEqual((refused.code, cause in refused.err, is_drained(self.a)), (1, True, False))
        self.assertEqual(self.a.ctl("node", "drain", "--wait", "--force", "--timeout", "1ms", check=False).code, 75)
        self.assertIn(f"Warning: {cause}", self.a.ctl("node", "drain", "--force").err)
        self.assertTrue(is_drained(self.a))

    @runs("add or repair a standby, or stop the service; to accept the outage: --force")
    def test_a_single_candidate(self) -> None:
        self.enterContext(Candidate(self.c, "billing", term_ms=TERM_MS))
        wait_service(self.cluster, "billing", state="running")
        for command in "can restart", "node drain", "node drain --wait", "member leave --wait":
            refused = self.c.ctl(*command.split(), check=False)
            self.assertEqual((refused.code, is_drained(self.c)), (1, False), command)
            self.assertIn("service 'billing' runs on this node and has no other candidate", refused.out + refused.err)
            self.assertIn("--force", refused.err)
        with Line(self.c) as line:
            for params in {}, {"safe": True, "background": True}:
                self.assertEqual(line.ask("node.drain", **params)["error"]["data"]["reason"], "outage")
        self.assertEqual(self.a.ctl("can", "remove", self.c.peer_id, check=False).code, 1)
        self.assertEqual(self.c.ctl("node", "drain", "--dry-run", check=False).code, 1)
        for command in "can upgrade", "can restart --force --hold=0", "node drain --dry-run --force":
            self.c.ctl(*command.split())
        hint = self.c.ctl("node", "drain", "--wait", check=False).err
        self.assertIn("Warning: service 'billing'", self.c.ctl("node", "drain", "--wait", "--force").err)
        mark_followed(hint)
        self.assertTrue(is_drained(self.c))

    def test_a_dry_run_predicts_an_outage(self) -> None:
        self.assertIn("moves to a standby", self.a.ctl("node", "drain", "--wait", "--dry-run").out)
        self.assertIn("moves to", self.a.ctl("service", "move", "web", self.b.peer_id, "--dry-run").out)
        self.assertIn("stops on all nodes", self.a.ctl("service", "stop", "web", "--dry-run", check=False).out)
        self.assertEqual((is_drained(self.a), self.standby.token), (False, None))
        self.lose_standby()
        self.assertEqual(self.a.ctl("node", "drain", "--dry-run", check=False).code, 1)

    @runs("resume the service first; to move it anyway: --force")
    def test_a_pause(self) -> None:
        self.c.rpc("service.pause", service="web")
        self.wait(paused=True)
        stop = self.c.rpc("node.check", operation="stop", service="web")
        self.assertEqual(types(stop["consequences"]), ["paused", "service_stops"])
        self.assertIn("it is paused", self.c.ctl("service", "move", "web", check=False).err)
        self.assertIn("Warning: a release bypasses the checks of service 'web': it is paused",
                      self.c.ctl("lease", "release", "web").err)
        self.wait(state="running", holder=self.b.peer_id, standbys=1)
        self.assertEqual(types(self.c.rpc("lease.move", lease="web")["warnings"]), ["paused"])
        self.wait(state="running", holder=self.a.peer_id, standbys=1)
        for code, *command in (1, "can", "restart", "--hold=0"), (1, "node", "drain"), (75, "node", "drain", "--wait", "--timeout=1s"):
            refused = self.a.ctl(*command, check=False)
            self.assertEqual((refused.code, "is paused" in refused.out + refused.err), (code, True), refused.err)
        refused = self.a.ctl("node", "drain", check=False)
        self.assertEqual(types(self.a.json("node", "drain", "--wait", "--force")["warnings"]), ["paused"])
        mark_followed(refused.err)
        self.a.rpc("node.undrain")
        self.wait(state="running", holder=self.b.peer_id, standbys=1)
        self.assertEqual(types(self.b.rpc("node.drain", force=True)["warnings"]), ["paused"])

    def test_quorum(self) -> None:
        key = ("--admin-key", self.cluster.admin_key)
        draft = self.a.ctl("member", "plan", "--remove", self.b.peer_id).out
        signed = ctl("member", "sign", "-", *key, "--yes", stdin=draft).out
        self.assertIn("holds service 'web'", self.b.ctl("can", "remove", self.a.peer_id, check=False).err)
        self.lose_voter()
        cause = "1 of 3 members would stay online; quorum is 2"
        self.assert_safe_drain_times_out(cause)
        self.assert_raw_calls_see("loses_quorum", cause)
        self.assertFalse(self.a.rpc("node.check", operation="publish", members=[self.a.peer_id, self.c.peer_id])["safe"])
        # The refusal of the first node is final.
        for to in (), ("--to", self.a.addr, "--to", self.b.addr, *key):
            refused = self.a.ctl("--json", "member", "publish", "-", *to, stdin=signed, check=False)
            self.assertEqual((refused.code, refused.json["error"]["data"]["detail"]), (1, "quorum"), refused.out)
        self.assertEqual([len(node.members()) for node in (self.a, self.b)], [3, 3])
        self.assert_plain_drain_needs_force(f"stopping this node loses quorum: {cause}")
        push = ("member", "publish", "-", "--to", self.a.addr)
        self.assertIn("the change needs --force", ctl(*push, stdin=signed, check=False).err)
        ctl(*push, "--force", stdin=signed)
        self.assertIn("Warning: stopping this node loses quorum", self.a.ctl("node", "stop").err)
        self.a.proc.wait(PATIENCE)

    def test_a_safe_change_is_confirmed_with_to_and_force_skips_the_checks(self) -> None:
        key = ("--admin-key", self.cluster.admin_key)

        def publish(removed: Node, *options: str) -> Any:
            draft = self.a.ctl("member", "plan", "--remove", removed.peer_id).out
            signed = ctl("member", "sign", "-", *key, "--yes", stdin=draft).out
            return ctl("--json", "member", "publish", "-", "--to", self.a.addr, *key, *options, stdin=signed,
                       check=False).json
        result = publish(self.c)
        self.assertEqual((result["changed"], result["confirmed"], types(result["warnings"])), (True, True, ["no_spare"]))
        self.assertEqual(publish(self.a)["error"]["data"]["detail"], "self")
        self.assertTrue(publish(self.a, "--force")["changed"])


class Evidence(unittest.TestCase):
    def wait_for_unusable_voter(self, node: Node, essential: list[Node]) -> None:
        wait_until("it is reported", lambda: "voter_unusable" in types(node.rpc("node.status")["alerts"]))
        self.assertEqual({s["peer_id"] for s in node.rpc("node.status")["forecast"]["must_not_fail"]},
                         {n.peer_id for n in essential})
        refused = node.ctl("can", "upgrade", check=False)
        self.assertEqual(refused.code, 1)
        self.assertIn("lease voters would stay able to vote", refused.out)

    def test_a_voter_with_a_full_disk_does_not_count(self):
        cluster = self.enterContext(Cluster(3))
        disk = Faults(cluster[2])
        a, b, full = cluster.form()
        wait_voter_set(*cluster)
        self.addCleanup(disk.off)
        disk.order(ENOSPC, at=1)
        a.ctl("lease", "run", "job", "--", "true")
        self.wait_for_unusable_voter(a, [a, b])
        self.assertEqual([a.ctl("can", "remove", n.peer_id, check=False).code for n in (b, full)], [1, 0])
        disk.off()
        b.ctl("config", "set", "node.tags", '{"causes":"a write"}')
        wait_until("it counts again", lambda: a.rpc("node.status")["verdict"]["tolerates"] == 1)

    def test_a_voter_that_has_lost_its_state_does_not_count(self):
        cluster = self.enterContext(Cluster(3))
        a, b, c = cluster.form()
        wait_voter_set(*cluster)
        self.enterContext(Candidate(a, term_ms=3000))
        b.stop()
        c.stop()
        for file in c.dir.glob("p2pos.db*"):
            file.unlink()
        c.start()
        wait_until("it is reported", lambda: "voter_unusable" in types(a.rpc("node.status")["alerts"]))
        b.start()
        wait_until("it counts again", lambda: a.rpc("node.status")["forecast"]["quorum_tolerates"] == 1)

    def test_a_timer_keeps_the_candidates_of_a_service_that_is_down(self):
        cluster = self.enterContext(Cluster(3))
        a, _, c = cluster.form()
        with Candidate(c, term_ms=TERM_MS):
            wait_service([a], state="running")
        c.stop()
        remove = ("member", "remove", c.peer_id, "--admin-key", cluster.admin_key, "--yes")
        wait_until("it is kept", lambda: "is not removed" in a.ctl(*remove, "--offline-for", "1s").err, pause=0.3)
        self.assertIn(c.peer_id, a.members())
        self.assertIn("service_stops", types(a.json(*remove, "--dry-run")["warnings"]))
        a.ctl("can", "remove", c.peer_id)


class SafeDrain(Trio):
    def start_drain(self) -> subprocess.Popen[str]:
        """Returns once the drain waits for the successor."""
        drain = self.enterContext(subprocess.Popen([BUILD / "p2posctl", "--socket", self.a.socket, "node", "drain", "--wait"],
                                                   text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        self.addCleanup(drain.kill)
        self.assertTrue(any("'web' is not running on another node yet" in line for line in drain.stderr))
        return drain

    def wait_state(self, state: str) -> Any:
        def probe() -> Any:
            drain = self.a.rpc("node.check", operation="drain")["drain"]
            return drain["state"] == state and drain
        return wait_until(f"the drain is {state}", probe)

    def wait_restart_lease_is_free(self) -> None:
        wait_until("the restart lease is free", lambda: self.c.rpc("lease.get", lease="restart")["holder"] is None)

    def test_a_failing_successor_undoes_the_drain(self) -> None:
        self.assert_a_failing_successor_undoes_the_drain()
        self.wait_restart_lease_is_free()

    def test_a_drain_without_wait_is_undone_too(self) -> None:
        self.standby.on_take = "failing"
        failed = self.a.ctl("node", "drain", check=False)
        self.assertEqual((failed.code, is_drained(self.a)), (75, False), failed.err)
        self.assertIn("no other node could start service 'web'", failed.err)
        self.wait_restart_lease_is_free()

    def test_a_drain_without_wait_outlives_its_caller_and_a_second_one_waits_too(self) -> None:
        self.standby.on_take = "starting"
        with Line(self.a) as first:
            first.send({"jsonrpc": "2.0", "id": 1, "method": "node.drain"})
            self.wait(state="starting", holder=self.b.peer_id)
        with Line(self.a) as second:
            second.send({"jsonrpc": "2.0", "id": 1, "method": "node.drain"})
            self.assertEqual(second.ask("node.check", operation="drain")["result"]["drain"]["state"], "running")
            self.assertIn("already being drained", self.a.ctl("node", "drain", "--wait", check=False).err)
            self.standby.report("running")
            self.assertNotIn("safe_to_stop", second.read()["result"])
        self.assertTrue(is_drained(self.a))
        self.assertIsNone(self.a.rpc("node.check", operation="drain")["drain"])
        self.wait_restart_lease_is_free()

    def test_callers_share_one_drain_which_an_undrain_cancels(self) -> None:
        self.standby.on_take = "starting"
        first, second = self.start_drain(), self.start_drain()
        late = self.a.ctl("--timeout", "1ms", "node", "drain", "--wait", check=False)
        self.assertEqual((late.code, is_drained(self.a)), (75, True))
        self.assertIn("another caller continues the drain", late.err)
        self.a.rpc("node.undrain")
        for drain in first, second:
            self.assertIn("cancelled", drain.stderr.read())
            self.assertEqual(drain.wait(PATIENCE), 75)
        self.wait_restart_lease_is_free()

    def test_a_killed_caller_leaves_no_drain_and_a_second_drain_still_waits(self) -> None:
        self.standby.on_take = "starting"
        self.start_drain().kill()
        self.assertIn("disconnected", self.wait_state("failed")["reason"])
        self.wait_restart_lease_is_free()
        self.assertFalse(is_drained(self.a))
        self.a.rpc("node.drain", force=True)
        again = self.start_drain()
        self.wait(state="starting", holder=self.b.peer_id)
        self.standby.report("running")
        self.assertEqual(again.wait(PATIENCE), 0)

    def test_a_drain_in_the_background_outlives_its_caller(self) -> None:
        self.lose_standby()
        self.a.rpc("node.drain", safe=True, background=True, timeout_ms=1)
        self.assertIn("timed out", self.wait_state("failed")["reason"])
        with Line(self.a) as line:
            self.assertEqual(line.ask("node.drain", background=True)["error"]["data"]["param"], "background")
        self.assertFalse(self.a.rpc("node.drain", safe=True, background=True)["safe_to_stop"])
        self.standby.report("standby")
        self.standby.take()
        self.wait_state("done")
        self.assertEqual(self.a.rpc("service.get", service="web")["holder"], self.b.peer_id)
        self.a.rpc("node.undrain")
        self.assertIsNone(self.a.rpc("node.check", operation="drain")["drain"])


class OlderDaemon(Trio):
    a_runner = OLDER_RUNNER

    @needs_older
    def test_the_hazards_are_found(self) -> None:
        self.lose_standby()
        self.assert_safe_drain_times_out("has no ready standby")
        self.lose_voter()
        self.assert_safe_drain_times_out("1 of 3 members would stay online")
        self.assertIn("Warning: service 'web' runs on this node and has no ready standby", self.a.ctl("node", "drain").err)
        self.assertTrue(is_drained(self.a))

    @needs_older
    def test_the_drain_waits_for_a_running_successor(self) -> None:
        self.assert_a_failing_successor_undoes_the_drain()
        self.standby.report("running")
        self.wait(state="running", holder=self.b.peer_id)
        self.c.rpc("service.move", service="web")
        self.standby.on_take = "running"
        self.wait(state="running", holder=self.a.peer_id, standbys=1)
        self.assertTrue(self.a.json("node", "drain", "--wait")["safe_to_stop"])
        self.assertEqual(self.a.rpc("service.get", service="web")["holder"], self.b.peer_id)
