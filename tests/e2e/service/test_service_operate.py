# SPDX-License-Identifier: Apache-2.0
"""`service stop`, `start`, `restart`, `set` and `export`, with real daemons and supervisors. None of it needs root."""
import concurrent.futures
import json
import pathlib
import signal
import unittest

from lib.advice import Console, find_hint, runs
from lib.candidate import wait_service
from lib.leases import wait_voter_set
from lib.older import OLDER_RUNNER
from lib.services import APPLICATION, Service, Supervisor, read_lines
from lib.sites import is_alive
from p2pos import OLDER, P2POSCTL, Answer, Cluster, Node, needs_older, run, timed, wait_until

START_HINT = "start the service again: p2posctl service start %s"
STOP_HINT = "to remove it everywhere, stop it first: p2posctl service stop %s"


class Running(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3))
        cls.a, cls.b, cls.c = cls.cluster.form()
        wait_voter_set(*cls.cluster)

    def local(self, node: Node, verb: str, name: str, *args: str, check: bool = True) -> Answer:
        return node.ctl("service", verb, name, "--dir", str(node.dir / "services"), *args, check=check)

    def deploy(self, name: str, *standbys: Node) -> Service:
        """Defines the service on the first node, and copies it to the others through a pipe."""
        s = Service(self, name)
        self.local(self.a, "add", name, "--term", "30s", "--check-timeout", "1m", "--",
                   "sh", "-c", APPLICATION.format(dir=s.dir, node="$NODE"))
        for node in self.a, *standbys:
            Console(node).type(f"p2posctl service export {name} --dir {self.a.dir}/services | "
                               f"p2posctl service add {name} - --dir $NODE/services --priority 1")
            s.supervisors.append(Supervisor(node, name, ["--dir", node.dir / "services"], {"NODE": node.name}))
            s.wait(node, "running" if node is self.a else "standby")
        self.addCleanup(self.remove, s, self.a, *standbys)
        return s

    def remove(self, s: Service, *nodes: Node):
        s.end()
        for node in nodes:
            wait_until("it is removed", lambda n=node: self.local(n, "remove", s.name, check=False).code == 0)
        wait_until("the service is gone", lambda: not any(n.rpc("service.list")["services"] for n in self.cluster))

    def test_a_typo_in_the_name_does_not_run_a_command_twice(self):
        a, b, _ = self.cluster
        self.deploy("worker")
        wait_service(self.cluster, "worker", state="running")
        same = f"@{a.dir}/services/worker.json", "--dry-run"
        refused = self.local(b, "add", "wroker", *same, check=False)
        self.assertEqual((refused.code, "'worker' on" in refused.err), (78, True), refused.err)
        self.local(b, "add", "wroker", *same, "--yes")
        self.local(a, "add", "worker2", *same)

    def test_a_dry_run_of_the_removal_names_the_effect_and_changes_nothing(self):
        a, b, witness = self.cluster

        def preview(node: Node, name: str) -> str:
            return " ".join(self.local(node, "remove", name, "--dry-run").out.split())

        pair = self.deploy("pair", b)
        pid = pair.wait_starts(a)
        wait_service(self.cluster, "pair", level="ok")
        self.assertRegex(preview(a, "pair"), "^Would stop service pair .* a standby starts it next dry run: nothing was changed$")
        self.assertIn("the last ready standby", preview(b, "pair"))
        self.assertEqual(preview(witness, "pair"), "Service pair is not defined on this server. dry run: nothing was changed")
        b.ctl("node", "drain")
        wait_service([a], "pair", standbys=0)
        self.assertIn("not removed: 'pair' runs here and has no ready standby", self.local(a, "remove", "pair", check=False).err)
        b.ctl("node", "undrain")
        wait_service([a], "pair", level="ok")  # the drain has caused a warning too
        pair.supervisors[1].end()
        wait_service([a], "pair", level="warning")
        self.assertIn("no standby is ready, so it goes down", preview(a, "pair"))
        self.assertTrue(is_alive(pid))
        self.assertEqual(len(a.rpc("service.get", service="pair")["candidates"]), 2)
        self.assertTrue(self.local(b, "remove", "pair").out.startswith("Removed"))
        wait_until("a is alone", lambda: "the last candidate" in preview(a, "pair"))
        self.assertTrue((a.dir / "services/pair.json").exists())

    @runs(START_HINT, STOP_HINT)
    def test_a_witness_restarts_stops_and_starts_a_service(self):
        a, b, witness = self.cluster
        s = self.deploy("web", b)
        s.wait_starts(a)
        self.assertIn("web: restarted on ", witness.ctl("service", "restart", "web").out)
        pid = s.wait_starts(a, a)
        self.assertEqual(len({token for _, token, _ in read_lines(s.dir / "starts")}), 1)

        Console(witness).follow(find_hint(STOP_HINT, self.local(a, "remove", "web", check=False)))
        self.assertFalse(is_alive(pid))
        self.assertFalse(witness.json("service", "stop", "web")["changed"])
        verdict = witness.rpc("node.status")["verdict"]
        self.assertEqual((verdict["level"], verdict["code"]), ("warning", "service_stopped"))
        self.assertIn('p2pos_service_stopped{service="web"} 1', witness.ctl("metrics").out)
        self.assertIn("it is stopped", witness.ctl("service", "move", "web", check=False).err)
        wait_until("the timeline has it", lambda: "service_stopped" in witness.ctl("--json", "timeline").out)

        s.supervisors[0].end()
        s.wait_starts(a, a)
        Console(witness).follow(find_hint(START_HINT, witness.ctl("explain", check=False)))
        s.wait_starts(a, a, b)
        self.assertIn("already running", witness.ctl("service", "start", "web").out)

    @timed  # the command must fail within a second
    def test_a_start_tries_again_and_reports_the_result_of_that_attempt(self):
        s = Service(self, "repaired")
        self.addCleanup(self.remove, s, self.a, self.b)
        for node in self.a, self.b:
            s.run(node, command="echo {node} >>{dir}/tries; test -e {dir}/repaired-{node} && exec sleep 600")
        wait_until("both have failed", lambda: {c["state"] for c in s.view(self.c)["candidates"]} == {"failing", "backoff"})
        for node in self.a, self.b:
            (s.dir / "tries").unlink()
            self.assertIn("could not start it", self.c.ctl("service", "start", s.name, check=False).err)
            self.assertIn(node.name, (s.dir / "tries").read_text())
        (s.dir / f"repaired-{self.b.name}").touch()
        self.assertIn("repaired: started on", self.c.ctl("service", "start", s.name).out)
        self.assertEqual(s.view(self.c)["holder"], self.b.peer_id)

    @timed  # likewise
    def test_no_request_succeeds_if_the_program_exits_at_once(self):
        s = Service(self, "broken")
        self.addCleanup(self.remove, s, self.a, self.b)
        for node, state in (self.a, "running"), (self.b, "standby"):
            s.add(node, state, command="test -e {dir}/broken-{node} && exec sh -c 'sleep 0.2; exit 1'; exec sleep 600")

        def assert_fails(node: Node, text: str, *words: str) -> None:
            answer = node.ctl(*words, check=False)
            self.assertEqual((answer.code, text in answer.err), (1, True), answer)

        (s.dir / f"broken-{self.b.name}").touch()
        assert_fails(self.c, "could not start it", "service", "move", s.name, self.b.peer_id)
        s.wait(self.a, "running")
        (s.dir / f"broken-{self.a.name}").touch()
        assert_fails(self.c, "the restart of service 'broken' failed", "service", "restart", s.name)
        self.c.ctl("service", "stop", s.name)
        assert_fails(self.c, "could not start it", "service", "start", s.name)

    def test_of_two_drains_at_the_same_moment_one_is_refused(self):
        s = self.deploy("both", self.b)
        for _ in range(4):
            wait_service(self.cluster, s.name, level="ok")
            with concurrent.futures.ThreadPoolExecutor() as pool:
                answers = list(pool.map(lambda n: n.ctl("node", "drain", check=False), (self.a, self.b)))
            for node in self.a, self.b:
                node.ctl("node", "undrain")
            self.assertEqual(sorted(a.code for a in answers), [0, 1], answers)

    def test_checks_and_priorities_change_without_a_failover(self):
        a, b, c = self.cluster
        s = self.deploy("tuned", b, c)
        pid, check = s.wait_starts(a), f"test ! -e {s.dir}/sick-$NODE"
        self.assertFalse(s.view(a)["definitions_differ"])
        self.assertIn("the check false fails", self.local(a, "set", "tuned", "--check", "false", check=False).err)
        copied = s.dir / "copied.json"
        copied.write_text(json.dumps(json.loads(self.local(a, "export", "tuned").out) | {"require": "false"}))
        for options in [], ["--dry-run"]:
            self.assertIn("required check false fails", self.local(a, "add", "tuned", f"@{copied}", *options, check=False).err)
        self.assertFalse({"check", "require"} & json.loads(self.local(a, "export", "tuned").out).keys())
        answer = self.local(a, "set", "tuned", "--check", check, "--check-interval", "200ms")
        self.assertIn("without a restart", answer.out)
        self.assertIn("the definitions differ", answer.err)
        self.local(a, "set", "tuned", "--unset", "priority", "--on-change", f"touch {s.dir}/hook")
        self.assertRegex(self.local(a, "show", "tuned").out, r"\n  check-interval +200ms\n")

        path = c.dir / "services/tuned.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"priority": 9}))
        self.assertTrue(self.local(c, "set", "tuned", "--json").json["reloaded"])
        wait_until("the holder knows", lambda: sorted(x["priority"] for x in s.view(a)["candidates"]) == [0, 1, 9])

        answer = self.local(a, "set", "tuned", "--term", "40s", "--fall", "1", "--json")
        self.assertEqual((answer.json["pending"], answer.json["restarted"]), (True, False))
        self.assertIn("change after the next move", self.local(a, "show", "tuned").out)
        self.assertFalse(self.local(a, "set", "tuned", "--term", "30s", "--json").json["pending"])
        self.assertNotIn("change after the next move", self.local(a, "show", "tuned").out)

        self.assertIn("until you restart it", self.local(a, "set", "tuned", "--rank", "echo 1").err)
        a.rpc("service.reload", service="tuned")
        s.supervisors[0].wait_log("not reloaded: the changes need a restart")
        self.assertTrue(is_alive(pid))
        s.supervisors[1].end()  # it would take the lease if the preferred node stalled for a second
        (s.dir / "sick-n1").touch()
        s.wait_starts(a, c)
        wait_until("the new hook runs", (s.dir / "hook").exists)

    def test_a_bad_definition_and_a_dry_run_change_nothing(self):
        path = self.a.dir / "input.json"
        path.write_text('{"resources": [{"command": ["true"]}]}')
        for args, is_changed in (["--dry-run"], True), ([], True), ([], False):
            self.assertEqual(self.local(self.a, "add", "kept", f"@{path}", "--json", *args).json["changed"], is_changed)
        before = self.local(self.a, "export", "kept").out
        for text, error in ("", "is empty"), ('{"fall": 1,}', "trailing comma"), ('{"fall": "1"}', "quoted number"):
            path.write_text(text)
            answer = self.local(self.a, "add", "kept", f"@{path}", check=False)
            self.assertEqual(answer.code, 65)
            self.assertIn(error, answer.err)
        for error, *args in (("no option 'chek'", "kept", "--unset", "chek"), ("is not defined", "other", "--fall", "1"),
                             ("a service needs", "kept", "--unset", "command")):
            self.assertIn(error, self.local(self.a, "set", *args, check=False).err)
        self.assertEqual(self.local(self.a, "export", "kept").out, before)


class Restarts(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        wait_voter_set(*self.cluster.form())

    def test_a_restored_backup_does_not_start_a_service_that_was_removed_everywhere(self):
        old, witness, _ = self.cluster
        s = Service(self, "web")
        supervisor = s.add(old, "running")
        old.ctl("db", "check")  # waits for its commits
        old.ctl("node", "backup", old.dir / "backup")
        old.ctl("service", "stop", "web")
        supervisor.end()
        wait_until("it is removed", lambda: old.ctl("service", "remove", "web", "--dir", old.dir, check=False).code == 0)
        wait_until("the service has ended", lambda: not any(n.ask("service.list")["services"] for n in self.cluster))
        old.stop()
        new = self.cluster.add(port=old.port)
        run([P2POSCTL, "node", "restore", old.dir / "backup", "--data-dir", new.dir])
        new.start()
        wait_service([new, witness], stopped=True)
        s.run(new).wait_log("not ready: an operator stopped the service")
        s.wait_starts(old)

    @timed
    def test_a_stop_survives_reboots_and_reaches_a_candidate_that_was_offline(self):
        a, b, witness = self.cluster
        s = Service(self, "web")
        first = s.add(a, "running")
        s.wait_starts(a)
        s.add(b, "standby").end()
        b.stop()
        wait_until("it is offline", lambda: not all(x["online"] for x in s.view(witness)["candidates"]))
        self.assertIn("so it would go down", a.ctl("service", "remove", "web", "--dir", a.dir, check=False).err)
        self.assertIn("learns of the stop when it reconnects", witness.ctl("service", "stop", "web").err)
        first.end(signal.SIGKILL)
        a.stop()
        witness.stop()
        b.start()
        second = s.add(b, "standby")
        self.assertTrue(s.view(b)["catching_up"])
        second.end()  # its wait for the records is limited to 2 s, which test_policy_operator.c covers
        a.start()
        wait_until("it has learned of the stop", lambda: s.view(b)["stopped"])
        for supervisor in s.run(a), s.run(b):
            supervisor.wait_log("not ready: an operator stopped the service")
        s.wait_starts(a)

    def test_a_removed_server_gives_no_order(self):
        a, _, removed = self.cluster
        Service(self, "web").add(a, "running")
        wait_service([removed], state="running")
        a.ctl("member", "remove", removed.peer_id, "--admin-key", self.cluster.admin_key, "--yes", "--force")
        wait_until("it knows", lambda: removed.state == "unconfigured")
        for verb in "stop", "pause", "restart":
            self.assertIn("not a member", removed.ctl("service", verb, "web", check=False).err)

    def test_a_command_may_outlast_the_margin_in_a_planned_stop_but_not_after_a_failure(self):
        a, _, _ = self.cluster
        s = Service(self, "web")
        supervisor = s.run(a, "--stop-margin", "50ms", "--check", f"test ! -e {s.dir}/broken", "--check-interval", "100ms",
                           command="trap 'sleep 1; touch {dir}/flushed; exit' TERM; "
                                   "echo >>{dir}/tries; while sleep 0.1; do :; done")
        wait_until("it has started", (s.dir / "tries").exists)
        wait_service([a], state="running")
        a.ctl("service", "restart", "web")
        (s.dir / "flushed").unlink()
        wait_until("it has restarted", lambda: len(read_lines(s.dir / "tries")) == 2)
        (s.dir / "broken").touch()
        supervisor.wait_log("did not stop in time, and was killed")
        (s.dir / "broken").unlink()
        self.assertFalse((s.dir / "flushed").exists())

    def test_a_command_that_waits_for_its_daemon_does_not_restart_a_service_twice(self):
        a, _, witness = self.cluster
        s = Service(self, "web")
        s.run(a, "--stop-timeout", "1m",
              command="trap 'touch {dir}/stopping; until test -e {dir}/may-stop; do sleep 0.1; done; exit' TERM; "
                      "echo >>{dir}/tries; while sleep 0.1; do :; done")
        wait_until("it has started", (s.dir / "tries").exists)
        wait_service([witness], state="running")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            restart = pool.submit(witness.ctl, "--wait-daemon=10m", "service", "restart", "web", check=False)
            wait_until("it stops", (s.dir / "stopping").exists)
            witness.stop()
            (s.dir / "may-stop").touch()
            wait_until("it has restarted", lambda: len(read_lines(s.dir / "tries")) == 2)
            witness.start()
        self.assertEqual(len(read_lines(s.dir / "tries")), 2)
        self.assertEqual(restart.result().code, 75, restart.result().err)


@needs_older
class MixedVersions(unittest.TestCase):
    def form(self) -> Cluster:
        """The third node runs the earlier release."""
        self.cluster = self.enterContext(Cluster(3))
        self.cluster[2].runner = OLDER_RUNNER
        wait_voter_set(*self.cluster.form())
        return self.cluster

    def test_each_release_obeys_the_other_and_takes_over_from_it(self):
        new, _, old = self.form()
        programs = {old: pathlib.Path(OLDER, "p2posctl"), new: P2POSCTL}
        for holder, other in (old, new), (new, old):
            s = Service(self, f"on-{holder.name}")
            command = [programs[other], "--socket", other.socket, "service"]
            first = s.add(holder, "running", program=programs[holder])
            run([*command, "restart", s.name])
            pid = s.wait_starts(holder, holder)
            run([*command, "stop", s.name])
            self.assertFalse(is_alive(pid))
            run([*command, "start", s.name])
            s.wait_starts(holder, holder, holder)
            s.add(other, "standby", program=programs[other])
            self.assertFalse(s.view(other)["definitions_differ"])
            first.end()
            s.wait_starts(holder, holder, holder, other)
