# SPDX-License-Identifier: Apache-2.0
"""Draining a node: its leases move, quorum is preserved, and its absence raises no alert."""
import functools
import signal
import subprocess
import threading
import time
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.leases import LONG_TERM, LeaseRunner, read_leases, wait_settled, wait_shown
from lib.nat import SYMMETRIC, World
from p2pos import P2POSCTL, PATIENCE, Cluster, Line, Node, timed, wait_until

SIZE = 5
REBOOT_S = 0.5
BY_ITSELF = "run it by itself; servers take turns without a job or a lease"


def rows(node: Node) -> dict[str, str]:
    """Returns the state that `member list` shows for each member."""
    return {line.split()[0]: line.split()[1] for line in node.ctl("member", "list").out.splitlines()
            if line.startswith("12D3")}


class Drain(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(SIZE)
        cls.cluster.form()

    @classmethod
    def tearDownClass(cls) -> None:
        cls.cluster.__exit__(None, None, None)

    def setUp(self) -> None:
        wait_settled(self.cluster)  # an earlier test may have restarted nodes

    def run_lease(self, node: Node, lease: str, *options: str) -> LeaseRunner:
        run = LeaseRunner(node, lease, *options)
        self.addCleanup(lambda: run.proc.poll() is None and run.end())
        return run

    def test_a_drain_is_undone_if_the_command_of_the_successor_fails(self) -> None:
        node, other = self.cluster[0], self.cluster[1]
        self.addCleanup(node.ctl, "node", "undrain")
        self.run_lease(node, "poll", *LONG_TERM).wait_held()
        self.addCleanup(LeaseRunner(other, "poll", *LONG_TERM, command="exit 1").end)
        wait_shown(node, "poll", node, other)
        answer = node.ctl("node", "drain", check=False)
        self.assertEqual((answer.code, "no other node keeps it running" in answer.err), (75, True), answer.err)
        self.assertIn("was not drained", node.ctl("node", "undrain").out)

    def test_a_drain_succeeds_if_the_successor_finishes_the_work(self) -> None:
        node, other = self.cluster[0], self.cluster[1]
        self.addCleanup(node.ctl, "node", "undrain")
        self.run_lease(node, "import", *LONG_TERM).wait_held()
        self.addCleanup(LeaseRunner(other, "import", *LONG_TERM, command="exit 0").end)
        wait_shown(node, "import", node, other)
        node.ctl("node", "drain")
        self.assertIn("what=lease_finished reason=import", other.ctl("timeline").out)

    def test_a_command_without_a_successor_is_stopped_only_with_force_and_then_fails(self) -> None:
        node, begun = self.cluster[0], self.cluster.dir / "begun"
        run = subprocess.Popen([P2POSCTL, "--socket", node.socket, "lease", "run", "migrate", *LONG_TERM, "--", "sh", "-c",
                                f"trap 'exit 0' TERM; touch {begun}; sleep 1000 & wait"], stderr=subprocess.DEVNULL)
        self.addCleanup(run.kill)
        self.addCleanup(node.ctl, "node", "undrain")
        wait_until("the command runs", begun.exists)
        for args, code in (("can", "restart", "--hold=0"), 1), (("node", "drain"), 1), (("node", "drain", "--wait", "--timeout", "1s"), 75):
            answer = node.ctl(*args, check=False)
            self.assertEqual((answer.code, "lease 'migrate'" in answer.out + answer.err), (code, True), answer.err)
        with subprocess.Popen([P2POSCTL, "--socket", node.socket, "node", "drain", "--wait"], stderr=subprocess.PIPE,
                              text=True, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as drain:
            self.assertIn("lease 'migrate'", drain.stderr.readline())
            drain.send_signal(signal.SIGINT)
            self.assertIn("this node is in service", drain.stderr.read())
        self.assertEqual((drain.returncode, run.poll()), (-signal.SIGINT, None))
        node.ctl("node", "drain", "--wait", "--force")
        self.assertEqual(run.wait(PATIENCE), 75)

    def test_a_command_that_is_stopped_for_a_successor_says_so_and_fails(self) -> None:
        a, b = self.cluster[:2]
        self.addCleanup(a.ctl, "node", "undrain")
        for lease, trap, code in ("obeys", "trap 'exit 0' TERM", 75), ("dies", "true", 143):
            begun = self.cluster.dir / lease
            first = LeaseRunner(a, lease, *LONG_TERM, command=f"{trap}; touch {begun}; sleep 1000 & wait")
            self.addCleanup(first.proc.kill)
            wait_until("the command runs", begun.exists)
            second = self.run_lease(b, lease, *LONG_TERM)
            wait_shown(a, lease, a, b)
            a.ctl("node", "drain", "--wait")
            self.assertIn("was handed over, so the command was stopped", first.proc.communicate(timeout=PATIENCE)[1])
            self.assertEqual(first.proc.returncode, code)
            second.end()
            a.ctl("node", "undrain")

    def test_an_interrupt_undoes_only_the_drain_that_the_command_began(self) -> None:
        node = self.cluster[0]
        self.addCleanup(node.ctl, "node", "undrain")
        self.run_lease(node, "job.long", *LONG_TERM).wait_held()
        for sig, was_drained in (signal.SIGINT, False), (signal.SIGTERM, False), (signal.SIGHUP, False), (signal.SIGINT, True):
            if was_drained:
                node.ctl("node", "drain", "--force")
            drain = self.enterContext(subprocess.Popen(
                [P2POSCTL, "--socket", node.socket, "node", "drain", "--wait"], stderr=subprocess.PIPE, text=True,
                preexec_fn=functools.partial(signal.signal, sig, signal.SIG_DFL)))
            self.addCleanup(drain.kill)
            self.assertTrue(any("job 'long'" in line for line in drain.stderr))
            drain.send_signal(sig)
            self.assertIn("stays drained" if was_drained else "the drain is undone", drain.stderr.read())
            self.assertEqual((drain.wait(PATIENCE), bool(node.status()["node"]["drained_at"])), (-sig, was_drained))

    @runs(BY_ITSELF)
    def test_a_drain_inside_a_job_or_a_lease_does_not_wait_for_itself(self) -> None:
        a, b = self.cluster[:2]
        self.addCleanup(a.ctl, "once", "roll", "--forget")  # a drained node could not
        self.addCleanup(a.ctl, "node", "undrain")
        self.addCleanup(b.ctl, "node", "undrain")
        here, there = (("--", str(P2POSCTL), "--socket", str(n.socket), "node") for n in (a, b))
        for args, cause in ((("once", "roll", "--key", "1", *LONG_TERM, *here, "drain", "--wait"), "job 'roll'"),
                            (("lease", "run", "roll", *LONG_TERM, *here, "drain", "--wait"), "lease 'roll'"),
                            (("lease", "run", "roll", *LONG_TERM, *here, "reboot", a.peer_id, "--dry-run", "--admin-key",
                              self.cluster.admin_key), "lease 'roll'")):
            refused = a.ctl(*args, check=False)
            self.assertEqual((refused.code, a.status()["node"]["drained_at"]), (1, None), refused.err)
            self.assertIn(f"this command runs under {cause}", refused.err)
        a.ctl("lease", "run", "roll", *LONG_TERM, *there, "drain", "--wait")
        b.ctl("node", "undrain")
        a.ctl("node", "drain", "--wait")
        mark_followed(find_hint(BY_ITSELF, refused))

    @timed
    def test_five_concurrent_restarts_never_lose_quorum(self) -> None:
        lock, down, most = threading.Lock(), 0, 0
        ended: list[str] = []

        def restart(node: Node) -> None:
            nonlocal down, most
            node.ctl("node", "drain", "--wait", "--force")
            with lock:
                down += 1
                most = max(most, down)
            node.stop()
            time.sleep(REBOOT_S)
            node.start()
            with lock:
                down -= 1
            node.ctl("node", "undrain")
            ended.append(node.name)

        holder = self.run_lease(self.cluster[0], "moves")
        holder.wait_held()
        scripts = [threading.Thread(target=restart, args=(n,)) for n in self.cluster]
        for s in scripts:
            s.start()
        for s in scripts:
            s.join()
        self.assertEqual(len(ended), SIZE)
        self.assertIn(most, (1, 2))  # out of five
        for node in self.cluster:
            self.assertNotIn("prev=healthy next=degraded", node.log())
        self.assertEqual(holder.end(0), 143)  # the drain released the lease
        self.cluster.wait_full()

    @timed
    def test_the_shutdown_of_a_drained_node_raises_no_alert(self) -> None:
        a, b, c = self.cluster[:3]
        first = self.run_lease(a, "db")
        first.wait_held()
        second = self.run_lease(b, "db")
        wait_until("b waits", lambda: read_leases(a)["db"]["waiting"] == [b.peer_id])
        answer = a.json("node", "drain")
        self.assertEqual((answer["changed"], answer["told"]), (True, SIZE - 1))
        second.wait_held()
        self.assertEqual(first.end(0), 143)
        wait_until("all know it", lambda: all(rows(n)[a.peer_id] == "drained" for n in self.cluster[1:]))
        wait_until("b may restart", lambda: b.ctl("can", "restart", "--hold=0", "--force", check=False).code == 0)  # two may stop
        a.stop()
        wait_until("c sees it go", lambda: rows(c)[a.peer_id] == "away")
        since = answer["drained_at"].rstrip("Z").split(".")[0]
        self.assertIn(f"{a.peer_id})  drained by an operator since {since}", c.ctl("explain").out)
        self.assertIsNone(c.json("explain")["finding"])
        self.assertEqual(c.json("status")["alerts"], [])
        self.assertEqual((c.json("health")["online"], c.json("health")["members"]), (SIZE - 1, SIZE))
        gone = [e["reason"] for e in c.json("timeline")["events"]
                if e["kind"] == "presence" and e["what"] == "down" and e["peer_id"] == a.peer_id]
        self.assertEqual(gone[-1], "drained")
        # The drain survives a restart and lasts until the operator ends it.
        a.start()
        self.cluster.wait_full()
        self.assertIn("Drained   by an operator since", a.ctl("status").out)
        waits = self.run_lease(a, "db")
        wait_until("it takes nothing", lambda: read_leases(a).get("db", {}).get("reason") == "this node is drained")
        second.end()
        self.assertTrue(a.json("node", "undrain")["changed"])
        waits.wait_held()
        waits.end()
        wait_until("all know it", lambda: all(rows(n)[a.peer_id] == "online" for n in self.cluster[1:]))

    @runs("to return it to service: p2posctl node undrain\n",
          "Drained   by an operator since %s; to undo: p2posctl node undrain\n")
    def test_the_printed_undrain_command_works(self) -> None:
        node = self.cluster[-1]
        for print_it in (lambda: node.ctl("node", "drain"), lambda: node.ctl("status")):
            node.ctl("node", "drain")
            line = next(text for text in print_it().out.splitlines(True) if "node undrain" in text)
            Console(node).follow(line)
            self.assertIsNone(node.json("status")["node"]["drained_at"])

    @runs("To hand over first, run on the holder: p2posctl node drain --wait")
    def test_a_plan_warns_of_a_holder_and_drain_waits_for_its_successor(self) -> None:
        a, b, c = self.cluster[:3]
        self.run_lease(a, "planned", *LONG_TERM).wait_held()
        self.run_lease(b, "planned", *LONG_TERM)
        for node in a, c:
            wait_shown(node, "planned", a, b)

        def warnings(removed: Node) -> list[str]:
            plan = c.rpc("member.plan", remove=[removed.peer_id])
            return [w["text"] for w in plan["warnings"] if w["type"] == "removes_lease_holder"]
        self.assertEqual(warnings(b), [])
        [text] = warnings(a)
        self.assertIn("holds lease 'planned'", text)
        self.addCleanup(a.ctl, "node", "undrain")
        Console(a).follow(text)
        self.assertEqual(read_leases(b)["planned"]["here"], "held")
        self.assertEqual(warnings(a), [])

    @timed
    def test_drain_does_not_return_while_the_only_candidate_cannot_take_over(self) -> None:
        a, b = self.cluster[:2]
        self.run_lease(a, "stuck").wait_held()
        second = self.run_lease(b, "stuck")
        wait_until("b waits", lambda: read_leases(a)["stuck"]["waiting"] == [b.peer_id])
        # The drain accepts a restart lease that its node already holds, so its timeout covers only the handover.
        client = self.enterContext(Line(a))
        client.ask("lease.take", lease="restart")
        self.addCleanup(client.ask, "lease.leave", lease="restart")
        wait_until("a holds the restart lease", lambda: read_leases(a)["restart"]["here"] == "held")
        self.addCleanup(self.cluster.wait_full)
        self.addCleanup(b.proc.send_signal, signal.SIGCONT)
        b.proc.send_signal(signal.SIGSTOP)
        late = a.ctl("--timeout", "2s", "node", "drain", "--wait", check=False)
        self.assertEqual(late.code, 75, late.out)
        self.assertIn("no other node has taken over lease 'stuck'", late.err)
        self.assertEqual(second.began, [])

    def test_a_plain_drain_gives_up_while_another_server_has_its_turn(self) -> None:
        a, b = self.cluster[:2]
        self.addCleanup(a.ctl, "node", "undrain")
        self.run_lease(b, "restart", *LONG_TERM)
        wait_shown(a, "restart", b)
        refused = a.ctl("node", "drain", check=False)
        self.assertEqual((refused.code, "holds the restart lease" in refused.err), (1, True), refused.err)
        self.assertIsNone(a.json("status")["node"]["drained_at"])
        a.ctl("node", "drain", "--force")

    def test_a_server_that_is_added_again_is_not_drained(self) -> None:
        a, last = self.cluster[0], self.cluster[-1]
        last.ctl("node", "drain", "--wait")
        self.addCleanup(last.ctl, "node", "undrain")
        a.ctl("member", "remove", last.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        last.wait_state("unconfigured")
        a.ctl("member", "add", last.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        self.cluster.wait_full()
        self.assertIsNone(last.status()["node"]["drained_at"])
        last.ctl("lease", "run", "back", *LONG_TERM, "--", "true")

    def test_a_removal_does_not_fail_the_drain_of_a_leaving_server(self) -> None:
        a, last, gate = self.cluster[0], self.cluster[-1], self.cluster.dir / "stopped"
        holder = LeaseRunner(last, "slow", *LONG_TERM, "--stop-timeout", "1h",
                             command=f"trap '' TERM; touch {gate}.ready; until test -e {gate}; do sleep 0.05; done")
        self.addCleanup(holder.end)
        self.addCleanup(gate.touch)
        wait_until("the command runs", gate.with_suffix(".ready").exists)
        self.run_lease(a, "slow", *LONG_TERM)
        wait_shown(last, "slow", last, a)
        leave = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", last.socket, "member", "leave", "--wait"],
                                                   stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
        self.addCleanup(leave.kill)
        self.assertTrue(any("has not released lease 'slow'" in line for line in leave.stderr))
        a.ctl("member", "remove", last.peer_id, "--admin-key", self.cluster.admin_key, "--yes", "--force")
        last.wait_state("unconfigured")
        gate.touch()
        self.assertEqual(leave.wait(PATIENCE), 0, leave.stderr.read())
        a.ctl("member", "add", last.peer_id, "--admin-key", self.cluster.admin_key, "--yes", "--force")
        self.cluster.wait_full()

    def test_the_drain_state_survives_a_kill(self) -> None:
        a = self.cluster[0]
        for word, since in (("drain", self.assertIsNotNone), ("undrain", self.assertIsNone)):
            a.ctl("node", word)
            a.kill()
            a.start()
            since(a.json("status")["node"]["drained_at"], word)
        self.cluster.wait_full()

    @timed
    def test_the_drain_waits_while_too_few_others_are_online(self) -> None:
        a, b, c = self.cluster[:3]
        b.kill()
        c.kill()
        self.addCleanup(self.cluster.wait_full)
        self.addCleanup(b.start)
        self.addCleanup(c.start)
        wait_until("a sees it", lambda: a.json("health")["online"] == SIZE - 2)
        late = a.ctl("--json", "--timeout", "1s", "node", "drain", "--wait", check=False)
        self.assertEqual((late.code, late.json["error"]["reason"]), (75, "timeout"))
        self.assertIn("2 of 5 members would stay online; quorum is 3", late.json["error"]["message"])
        self.assertIsNone(a.json("status")["node"]["drained_at"])
        self.addCleanup(a.ctl, "node", "undrain")
        a.ctl("node", "drain", "--force")
        self.assertIn("not safe to stop: stopping this node loses quorum", a.ctl("node", "drain", check=False).err)


@timed
@needs("netns")
class Relays(unittest.TestCase):
    def test_the_last_relay_between_members_cannot_be_drained(self) -> None:
        world = self.enterContext(World(1, [SYMMETRIC] * 2))
        cluster = self.enterContext(Cluster())
        relay = cluster.add(host=world.hosts[0], netns=world.public[0])
        a, b = (cluster.add(host="0.0.0.0", netns=name) for name in world.private)
        cluster.form()
        wait_until("a reaches b through the relay",
                   lambda: [m for m in a.status()["members"] if m["relay_peer_id"] == relay.peer_id])
        refused = relay.ctl("can", "restart", "--hold=0", check=False)
        self.assertEqual(refused.code, 1)
        self.assertIn("no relay would remain, so only 1 of 3 members would stay connected", refused.out)
        late = relay.ctl("--timeout", "300ms", "node", "drain", "--wait", check=False)
        self.assertEqual(late.code, 75)
        self.assertIn("no relay would remain", late.err)
        self.assertEqual(a.ctl("can", "restart", "--hold=0").code, 0)

        self.assertEqual(a.ctl("can", "remove", relay.peer_id, check=False).code, 1)
        self.assertEqual(a.ctl("can", "remove", b.peer_id).code, 0)
        warnings = a.rpc("member.plan", remove=[relay.peer_id])["warnings"]
        self.assertLessEqual({"removes_only_relay", "would_lock_out_quorum"}, {w["type"] for w in warnings})
