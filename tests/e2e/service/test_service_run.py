# SPDX-License-Identifier: Apache-2.0
"""`service run`, `service add` and `service remove` with real daemons, commands and checks. None of it needs root."""
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, Row, runs
from lib.services import Service, Supervisor, read_lines
from lib.sites import is_alive
from p2pos import P2POSCTL, PATIENCE, Cluster, Formed, timed, wait_until

# For tests that wait for a term of 10 s to expire. The holder then survives a stall of 5 s.
SMALL_MARGIN = ("--stop-margin", "500ms")


class Failover(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3))
        cls.cluster.form()
        cls.a, cls.b, cls.c = cls.cluster

    @timed
    def test_a_dead_application_moves_to_the_highest_priority(self):
        s = Service(self, "dies")
        first = s.add(self.a, "running")
        s.add(self.c, "standby", "--priority", "2")
        s.add(self.b, "standby", "--priority", "1")
        self.assertFalse(s.view(self.a)["definitions_differ"])
        os.kill(s.wait_starts(self.a), signal.SIGTERM)
        s.wait_starts(self.a, self.c)
        first.wait_log("backoff: command sh failed: it was ended by signal 15")
        s.wait_cause(self.b, "resource_failed")
        tokens = [int(start[1]) for start in read_lines(s.dir / "starts")]
        self.assertLess(*tokens)

    def test_a_failing_check_moves_the_service_only_to_a_ready_node(self):
        s = Service(self, "checked")
        options = ["--check", "test ! -e {dir}/sick-$NODE", "--ready", "test ! -e {dir}/unready-$NODE",
                   "--check-interval", "200ms", "--check-timeout", "30s"]
        (s.dir / "unready-n2").touch()
        first = s.add(self.a, "running", *options)
        s.run(self.b, *options).wait_log("not ready: ready check test ... failed: exited with code 1")
        (s.dir / "sick-n1").touch()
        first.wait_log("): check test ... failed: exited with code 1")
        self.assertEqual({start[0] for start in read_lines(s.dir / "starts")}, {"n1"})
        (s.dir / "sick-n1").unlink()
        wait_until("it recovers", lambda: ": running" in first.log().splitlines()[-1])
        (s.dir / "unready-n2").unlink()
        s.wait(self.b, "standby")
        (s.dir / "sick-n1").touch()
        s.wait(self.b, "running")
        s.wait_cause(self.c, "check_failed")

    @timed
    def test_a_move_lasts_and_every_node_runs_its_hook(self):
        s = Service(self, "moved")
        options = ["--failback", "1s", "--on-change",
                   "echo $P2POS_SERVICE $P2POS_ROLE $P2POS_HOLDER $P2POS_LEASE_TOKEN >>{dir}/hook-$NODE"]
        s.add(self.b, "running", *options)
        s.run(self.a, *options, "--priority", "5")
        s.wait_starts(self.b, self.a)
        s.wait_cause(self.c, "failback")
        s.wait(self.b, "standby")
        self.c.rpc("service.move", service="moved", peer=self.b.peer_id)
        s.wait_starts(self.b, self.a, self.b)
        token = read_lines(s.dir / "starts")[-1][1]
        for node, role in ((self.a, "standby"), (self.b, "holder")):
            wait_until(f"the hook on {node.name}", lambda node=node, role=role: read_lines(
                s.dir / f"hook-{node.name}")[-1:] == [["moved", role, self.b.peer_id, token]])
        wait_until("the failback time has passed twice", lambda: any(
            c["peer_id"] == self.a.peer_id and (c["ready_ms"] or 0) > 2000 for c in s.view(self.b)["candidates"]))
        s.wait_starts(self.b, self.a, self.b)

    def test_the_highest_rank_wins_and_a_rank_that_is_no_number_never_does(self):
        s = Service(self, "ranked")
        options = ["--rank", "cat {dir}/rank-$NODE", "--check-timeout", "30s"]
        for node, rank in (("n1", "1"), ("n2", "100"), ("n3", "100100")):
            (s.dir / f"rank-{node}").write_text(rank + "\n")
        first = s.add(self.a, "running", *options)
        second = s.add(self.b, "standby", *options, "--priority", "9")
        third = s.add(self.c, "standby", *options)
        self.assertEqual(first.end(), 0)
        s.wait_starts(self.a, self.c)
        s.wait(self.b, "standby")
        (s.dir / "rank-n2").write_text("many\n")
        third.end()
        second.wait_log("not ready: the rank command failed: printed something that is not a whole number")
        s.wait_starts(self.a, self.c)

    def test_a_paused_service_stays_and_restarts_in_place(self):
        s = Service(self, "paused")
        first = s.add(self.a, "running")
        s.add(self.b, "standby")
        self.c.rpc("service.pause", service="paused")
        first.wait_log("paused: checks and voluntary moves are suspended")
        os.kill(s.wait_starts(self.a), signal.SIGTERM)
        s.wait(self.a, "failing")
        self.c.rpc("service.resume", service="paused")
        s.wait_starts(self.a, self.a)

    def test_the_remaining_backoff_is_shown(self):
        s = Service(self, "waits")
        s.run(self.a, command="exit 1")
        wait_until("it is shown", lambda: re.search(r"failing .* [1-9]\d* s of backoff left; command sh failed",
                                                    self.b.ctl("service", "show", "waits", check=False).out, re.S))

    @timed
    def test_a_higher_rank_prevents_a_failback_but_not_a_move(self):
        s = Service(self, "lags")
        options = ["--rank", "echo $NODE >>{dir}/ranked; cat {dir}/rank-$NODE", "--check-timeout", "30s", "--failback", "1s"]
        (s.dir / "rank-n1").write_text("200\n")
        (s.dir / "rank-n2").write_text("100\n")
        s.add(self.a, "running", *options)
        s.add(self.b, "standby", *options, "--priority", "9")
        wait_until("the holder has compared the ranks twice", lambda: read_lines(s.dir / "ranked").count(["n1"]) > 2)
        s.wait_starts(self.a)
        self.c.rpc("service.move", service="lags")
        s.wait_starts(self.a, self.b)

    def test_a_drained_node_hands_over_and_is_no_standby(self):
        s = Service(self, "drained")
        s.add(self.a, "running")
        s.add(self.b, "standby")
        self.addCleanup(self.a.ctl, "node", "undrain")
        self.a.ctl("node", "drain", "--force")
        s.wait_starts(self.a, self.b)
        s.wait_cause(self.c, "drained")
        wait_until("it says why", lambda: any(c["self"] and c["reason"] == "this node is drained"
                                              for c in s.view(self.a)["candidates"]))

    def test_a_killed_supervisor_takes_its_command_with_it(self):
        s = Service(self, "killed")
        first = s.add(self.a, "running", *SMALL_MARGIN, term="10s")
        s.add(self.b, "standby", *SMALL_MARGIN, term="10s")
        first.end(signal.SIGKILL)
        s.wait_starts(self.a, self.b)

    def test_a_killed_helper_leaves_the_children_of_hooks_alone(self):
        s = Service(self, "helper")
        hook = '[ $P2POS_ROLE = standby ] || {{ sleep 300 >/dev/null 2>&1 & echo $! >{dir}/daemon; }}'
        first = s.add(self.a, "running", "--on-change", hook)
        daemon = int(wait_until("the hook ran", lambda: read_lines(s.dir / "daemon"))[0][0])
        self.addCleanup(lambda: os.kill(daemon, signal.SIGKILL) if is_alive(daemon) else None)
        s.add(self.b, "standby")
        self.assertTrue(s.view(self.a)["definitions_differ"])
        first.wait_log("warning: the definitions of this service differ")
        stat = pathlib.Path(f"/proc/{s.wait_starts(self.a)}/stat").read_text()
        os.kill(int(stat.rpartition(")")[2].split()[1]), signal.SIGKILL)
        s.wait_starts(self.a, self.b)
        first.wait_log("its helper process died")
        self.assertTrue(is_alive(daemon))

    def test_a_check_that_hangs_or_floods_fails_and_says_so(self):
        for name, check, timeout, reason in (("hangs", "sleep 1000", "100ms", "timed out"), ("floods", "yes", "30s", "printed more than")):
            s = Service(self, name)
            supervisor = s.run(self.a, "--ready", check, "--check-timeout", timeout, "--check-interval", "1h")
            supervisor.wait_log(f"not ready: ready check {check.split()[0]}")
            self.assertIn(reason, supervisor.log())
            self.assertEqual(read_lines(s.dir / "starts"), [])

    def test_a_check_with_pgrep_finds_the_application_and_not_itself(self):
        s, name = Service(self, "pgrep"), f"app-{os.getpid()}"
        supervisor = s.run(self.a, "--ready", f"pgrep -f {name}", "--check-interval", "100ms")
        supervisor.wait_log("not ready: ready check pgrep")
        with subprocess.Popen(["sh", "-c", "read line", name], stdin=subprocess.PIPE):
            s.wait_starts(self.a)

    def test_a_command_that_detaches_or_never_passes_its_check_fails(self):
        Service(self, "detaches").run(self.a, command="sleep 1000 &").wait_log("a command must stay in the foreground")
        Service(self, "slow").run(self.a, "--check", "false", "--start-timeout", "300ms").wait_log(
            "check false did not pass within 300ms")

    def test_a_second_supervisor_is_refused(self):
        s = Service(self, "twice")
        s.add(self.a, "running")
        second = self.a.ctl("--json", "service", "run", "twice", "--", "true", check=False)
        self.assertEqual(second.json["error"]["reason"], "busy")
        self.assertTrue(is_alive(s.wait_starts(self.a)))

    def test_systemd_hears_of_readiness_state_and_progress(self):
        s = Service(self, "notify")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(s.dir / "notify"))
            manager.settimeout(PATIENCE)
            s.run(self.a, env={"NOTIFY_SOCKET": str(s.dir / "notify"), "WATCHDOG_USEC": "1000000"})
            heard = []
            while heard.count("WATCHDOG=1") < 2 or not any(h.startswith("STATUS=running (fencing") for h in heard):
                heard.append(manager.recv(1024).decode())
            self.assertEqual(heard[0], "READY=1")
        self.assertNotIn(b"NOTIFY_SOCKET", pathlib.Path(f"/proc/{s.wait_starts(self.a)}/environ").read_bytes())


class Operations(unittest.TestCase):
    def test_the_service_survives_daemon_restarts_and_leaves_a_removed_member(self):
        self.cluster = self.enterContext(Cluster(3))
        a, b, c = self.cluster.form()
        s = Service(self, "app")
        first = s.add(c, "running", term="60s")
        s.add(b, "standby", term="60s")
        for node, state in ((c, "running"), (b, "standby")):
            node.kill()
            node.start()
            s.wait(node, state)
        self.assertTrue(is_alive(s.wait_starts(c)))
        self.assertIn("lost the connection to p2posd", first.log())
        self.cluster.wait_full()
        # A shorter term, because the successor may have to wait for it after the voters' restarts.
        s = Service(self, "other")
        s.add(c, "running", *SMALL_MARGIN, term="10s")
        s.add(b, "standby", *SMALL_MARGIN, term="10s")
        a.ctl("member", "remove", c.peer_id, "--admin-key", self.cluster.admin_key, "--yes", "--force")
        s.wait_starts(c, b)


@timed
class Moves(unittest.TestCase):
    def test_a_move_waits_for_a_target_that_was_just_undrained(self):
        self.cluster = self.enterContext(Cluster(3))
        a, b, _ = self.cluster.form()
        s = Service(self, "app")
        s.add(a, "running", term="60s")
        standby = s.add(b, "standby", term="60s")
        b.ctl("node", "drain", "--force")
        wait_until("its supervisor reports that", lambda: "this node is drained" in b.ctl("service", "show", "app", check=False).out)
        standby.proc.send_signal(signal.SIGSTOP)
        self.addCleanup(standby.proc.send_signal, signal.SIGCONT)
        b.ctl("node", "undrain")
        with subprocess.Popen([P2POSCTL, "--socket", b.socket, "service", "move", "app", b.peer_id], text=True,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as mover:
            self.assertIn("to return from its drain", mover.stderr.readline())
            standby.proc.send_signal(signal.SIGCONT)
            self.assertEqual(mover.wait(PATIENCE), 0)
        s.wait_starts(a, b)

    @runs("service '%s' would be down until its lease expires; move it first: p2posctl service move %s")
    def test_a_running_holder_is_removed_only_after_a_move(self):
        self.cluster = self.enterContext(Cluster(3))
        a, b, c = self.cluster.form()
        s = Service(self, "app")
        s.add(c, "running", term="60s")
        s.add(b, "standby", term="60s")
        wait_until("the admin's server knows both", lambda: a.rpc("service.get", service="app")["standbys"] == 1
                   and a.ctl("can", "remove", c.peer_id, check=False).code == 1)
        removal = "member", "remove", c.peer_id, "--admin-key", self.cluster.admin_key, "--yes"
        refusal = a.ctl(*removal, check=False)
        self.assertEqual((refusal.code, a.ctl(*removal, "--dry-run", check=False).code), (1, 1))
        Console(a).follow(next(line for line in refusal.err.splitlines() if "move it first" in line))
        a.ctl(*removal)
        s.wait_starts(c, b)


class Files(Formed):
    def setUp(self):
        self.dir = self.cluster.dir / self.id().rpartition(".")[2][:40]

    def add(self, *args: str) -> Any:
        return self.node.json("service", "add", "web", "--dir", str(self.dir), *args)

    def refuses(self, code: int, text: str, *args: str):
        error = self.node.ctl("--json", "service", *args[:2], "--dir", str(self.dir), *args[2:], check=False)
        self.assertEqual(error.code, code, error.out)
        self.assertIn(text, error.json["error"]["message"])

    def test_add_is_idempotent_and_run_reads_the_file_as_windows_saves_it(self):
        args = ["--priority", "7", "--term", "30s", "--", "sleep", "1000"]
        path = self.dir / "web.json"
        self.assertTrue(self.add(*args)["changed"])
        self.assertEqual(json.loads(path.read_text()),
                         {"resources": [{"command": ["sleep", "1000"]}], "priority": 7, "term": "30s"})
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n"))
        self.assertFalse(self.add(*args)["changed"])
        supervisor = Supervisor(self.node, "web", ["--dir", self.dir])
        self.addCleanup(supervisor.end)
        supervisor.wait_log("running (fencing token")
        self.assertEqual(self.node.rpc("service.get", service="web")["candidates"][0]["priority"], 7)
        self.refuses(1, "still has a supervisor", "remove", "web")
        self.assertTrue(path.exists())
        self.assertEqual(supervisor.end(), 0)
        wait_until("it has stopped",
                   lambda: self.node.rpc("service.get", service="web")["candidates"][0]["state"] == "stopped")
        self.assertTrue(self.node.json("service", "remove", "web", "--dir", str(self.dir))["changed"])
        self.assertFalse(path.exists())
        self.assertEqual(self.node.rpc("service.list")["services"], [])
        self.assertFalse(self.node.json("service", "remove", "web", "--dir", str(self.dir))["changed"])

    def test_bad_options_are_named_and_write_nothing(self):
        for code, text, *args in (
                (64, "needs --address, --unit", "web"),
                (64, "invalid service name", "../web", "--", "true"),
                (64, "--term must be between 300ms and 5m", "web", "--term", "1ms", "--", "true"),
                (64, "--ocf needs --watchdog", "web", "--ocf", "heartbeat:Dummy"),
                (64, "--check", "web", "--check", "tcp://127.0.0.1", "--", "true"),
                (64, "needs an absolute path", "web", "--", os.path.relpath("/bin/true")),
                (66, "'no-such-program' was not found", "web", "--", "no-such-program")):
            self.refuses(code, text, "add", *args)
        self.assertFalse(self.dir.exists())

    @runs("see the options: p2posctl service add --help")
    def test_the_hint_leads_to_the_options(self):
        Console(self.node).follow_row(Row("see the options: p2posctl service add --help",
                                          "p2posctl service add web --dir services --term soon -- true",
                                          "p2posctl service add web --dir services --term 10s -- true"))

    def test_a_bad_file_is_named(self):
        path = self.dir / "web.json"
        self.refuses(66, f"{path} does not exist", "run", "web")
        self.dir.mkdir()
        path.write_text('{"resources": [{"command": ["true"]}], "prority": 1}')
        path.chmod(0o644)
        self.refuses(78, f'{path}: unknown field "prority"; did you mean "priority"?', "run", "web")
        path.chmod(0o666)
        self.refuses(78, "other users can change it", "run", "web")

    @needs("users")
    def test_a_file_that_another_user_can_change_or_replace_is_refused(self):
        (real := self.dir / "real").mkdir(parents=True)
        path = real / "file"
        path.write_text('{"resources": [{"command": ["true"]}]}')
        (self.dir / "web.json").symlink_to(path)
        for place in (path, real, self.dir):
            for owner, group, mode, text in ((0, 100, 0o775, "is writable by its group"), (0, 0, 0o757, "is writable by everyone"),
                                             (1000, 0, 0o755, "belongs to another user")):
                os.chown(place, owner, group)
                place.chmod(mode)
                self.refuses(78, f"{place} {text}", "run", "web")
            self.refuses(78, f"{place} belongs to another user", "add", "web", "--", "true")
            os.chown(place, 0, 0)
