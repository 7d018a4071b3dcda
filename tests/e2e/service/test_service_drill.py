# SPDX-License-Identifier: Apache-2.0
"""`service test`, and what `service show` says about each server, with real daemons and supervisors. None of it needs root."""
import json
import os
import pathlib
import re
import signal
import subprocess
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, runs
from lib.candidate import Candidate
from lib.leases import wait_voter_set
from lib.older import restart_as_older
from lib.services import APPLICATION, Service, Supervisor, read_lines
from lib.ssh_server import SshServer
from lib.terminal import Terminal, on_terminal
from p2pos import OLDER, P2POSCTL, PATIENCE, Cluster, Node, free_port, long_test, needs_older, wait_until

APPLY_HINT = "apply it: p2posctl service set %s%s%s"
BACK_HINT = "move it back: p2posctl service move %s %s\n"
CLEAR_HINT = "on %s, forget the failure: p2posctl service clear %s"
NEVER_HINT = "to show that every server can run this definition: p2posctl service test %s"
REPAIR_HINT = "repair the cause, and run a drill: p2posctl service test %s"
# It is executed, and so counts as running, before it fails.
FRAGILE = "test -e {dir}/broken-{node} && sleep 1 && exit 3; " + APPLICATION
UNHEALTHY = ("--check", "test ! -e {dir}/sick-$NODE")


def unwrap(printed: str) -> str:
    """Where the lines break depends on the length of the host name."""
    return " ".join(printed.replace("\\\n", "").split())


def cut_hint(text: str, purpose: str) -> str:
    found = re.search(rf"{purpose}[^:]*: p2posctl service \w+ web( --dir \S+)?", text)
    assert found, text
    return found[0]


class DrillCase(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.a, self.b, self.c = self.cluster.form()
        wait_voter_set(*self.cluster)
        self.s = Service(self, "web")

    def deploy(self, *standbys: Node, options: tuple[str, ...] = (), command: str = FRAGILE):
        self.s.add(self.a, "running", *options, command=command)
        for node in standbys:
            self.s.add(node, "standby", *options, command=command)

    def begin(self, node: Node, *options: str) -> subprocess.Popen[str]:
        proc = subprocess.Popen([P2POSCTL, "--socket", node.socket, "service", "test", "web", "--yes", *options],
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(proc.communicate)
        self.addCleanup(proc.kill)
        return proc

    def finish(self, proc: subprocess.Popen[str], code: int) -> dict[str, Any]:
        """Returns the result, in which each server's step also stands under its peer id."""
        out, err = proc.communicate(timeout=4 * PATIENCE)
        self.assertEqual(proc.returncode, code, out + err)
        result = json.loads(out)
        self.assertEqual(result["passed"], code == 0)
        return result | {step["peer_id"]: step for step in (*result["standbys"], result["return"])}

    def open_terminal(self, *args: str) -> Terminal:
        terminal = Terminal([P2POSCTL, "--socket", self.c.socket, "service", *args], width=120, height=40)
        self.addCleanup(terminal.proc.wait)
        self.addCleanup(terminal.proc.kill)
        return terminal

    def show(self) -> str:
        lines = on_terminal(80, P2POSCTL, "--socket", self.a.socket, "service", "show", "web")
        self.assertLessEqual(max(map(len, lines)), 80)
        return unwrap("\n".join(lines))

    def assert_back(self):
        view = self.s.view(self.a)
        self.assertEqual((view["state"], view["holder"]), ("running", self.a.peer_id))


class Drill(DrillCase):
    def test_it_asks_first_and_then_runs_the_service_on_the_standby_and_back(self):
        self.deploy()
        self.assertIn("it has no standby", self.c.ctl("service", "test", "web", check=False).err)
        self.s.add(self.b, "standby", command=FRAGILE)
        self.assertEqual(self.c.ctl("service", "test", "web", check=False).code, 64)
        self.assertIn("nothing was changed", self.c.ctl("service", "test", "web", "--dry-run").out)
        refused = self.open_terminal("test", "web")
        refused.wait(r"(?s)move it to .*move it back to .*Start the drill\?")
        refused.press("n\n")
        self.assertEqual(refused.end(), 1)
        self.s.wait_starts(self.a)

        terminal = self.open_terminal("test", "web")
        terminal.wait(r"Start the drill\?")
        terminal.press("y\n")
        terminal.wait("moving web back")
        self.assertEqual(terminal.end(), 0, terminal.text)
        self.assertRegex(unwrap(terminal.text), r"( passed [\d.]+ m?s not checked from outside .*){2}the drill passed")
        self.assertRegex(unwrap(terminal.text), r"Probes: none.* Untested: a takeover after a crash")
        self.s.wait_starts(self.a, self.b, self.a)

    @runs(CLEAR_HINT)
    def test_a_command_that_exits_fails_its_server_and_the_next_one_is_still_tested(self):
        self.deploy(self.b, self.c)
        first, second = (next(n for n in self.cluster if n.peer_id == step["peer_id"])
                         for step in self.a.json("service", "test", "web", "--dry-run")["standbys"])
        (self.s.dir / f"broken-{first.name}").touch()
        result = self.finish(self.begin(self.a, "--json"), 1)
        self.assertEqual([result[n.peer_id]["result"] for n in (first, second, self.a)], ["failed", "passed", "passed"])
        self.assertIn("code 3", result[first.peer_id]["reason"])
        self.assertGreater(result[first.peer_id]["downtime_ms"], 1000)
        self.assert_back()
        screen = self.show()
        self.assertRegex(screen, r"failed to start it \(\d+ s ago\): [^!]*code 3 fix: ")
        self.assertEqual(sorted(re.findall(r"n\d (now|never|\d+ s ago)", screen))[1:], ["never", "now"])
        Console(first).follow(cut_hint(screen, r"on \S+, forget"))
        wait_until("it is cleared", lambda: "failed to start" not in self.show())

    def test_ctrl_c_ends_a_start_that_hangs_and_returns_the_service(self):
        self.deploy(self.b, options=(*UNHEALTHY, "--start-timeout", "1h"))
        (self.s.dir / f"sick-{self.b.name}").touch()
        terminal = self.open_terminal("test", "web", "--yes")
        self.s.wait(self.b, "starting")
        terminal.press("\x03")
        self.assertEqual(terminal.end(), 1)
        self.assertRegex(unwrap(terminal.text), r"untested .* the drill was interrupted .*\(back\) passed")
        self.assert_back()


class Show(DrillCase):
    def test_a_move_that_fails_and_is_undone_is_listed_as_a_failover(self):
        self.deploy(self.b, options=(*UNHEALTHY, "--start-timeout", "2s"))
        (self.s.dir / f"sick-{self.b.name}").touch()
        self.assertNotEqual(self.c.ctl("service", "move", "web", check=False).code, 0)
        failover = self.s.wait_cause(self.c, "check_failed")
        self.assertEqual((failover["from"], failover["to"]), (self.b.peer_id, self.a.peer_id))
        self.assertGreaterEqual(failover["gap_ms"], 2000)
        self.assertIn("failed its health check", self.c.ctl("service", "show", "web").out)
        wait_until("the timeline has it", lambda: "service_moved" in self.c.ctl("--json", "timeline").out)

    def test_the_findings_of_a_supervisor_come_with_a_fix(self):
        candidate = self.enterContext(Candidate(self.a))
        candidate.ask("service.evidence", service="web", evidence={"restart_error": "no file", "warning": "enabled"})
        self.assertRegex(self.show(), r"after a restart: no file fix: .* has a warning: enabled fix: ")

    @runs(APPLY_HINT)
    def test_an_edited_file_is_marked_until_it_is_applied(self):
        folder = self.a.dir / "services"
        show = ("service", "show", "web", "--dir", str(folder))
        self.a.ctl("service", "add", "web", "--dir", str(folder), "--", "sleep", "1000")
        self.s.supervisors.append(Supervisor(self.a, "web", ["--dir", folder]))
        self.s.wait(self.a, "running")
        path = folder / "web.json"
        for change in {"priority": 7}, {"check": "true"}:
            self.assertIn("Definition on this server", self.a.ctl(*show).out)
            path.write_text(json.dumps(json.loads(path.read_text()) | change))
            printed = self.a.ctl(*show).out
            self.assertIn("is not applied", printed)
            Console(self.a).follow(cut_hint(unwrap(printed), "apply it"))
            self.assertTrue(self.a.json(*show)["local_definition_applied"])


@long_test
class Disturbed(DrillCase):
    def test_sigterm_and_sighup_return_the_service(self):
        self.deploy(self.b)
        for sig in signal.SIGTERM, signal.SIGHUP:
            self.s.wait(self.b, "standby")
            proc = self.begin(self.c, "--json")
            self.s.wait(self.b, "running")
            proc.send_signal(sig)
            self.assertEqual(self.finish(proc, 1)["reason"], "the drill was interrupted")
            self.assert_back()

    @needs("netns", "mounts", "users")
    def test_ctrl_c_returns_the_service_although_it_also_ends_ssh(self):
        self.deploy(self.b)
        ssh = self.enterContext(SshServer(self.a))
        proc = ssh.start("p2posctl --host web1 --json service test web --yes")
        self.s.wait(self.b, "running")
        for pid in proc.pid, ssh.list_logins()[-1]:
            os.kill(pid, signal.SIGINT)
        self.assertEqual(self.finish(proc, 1)["return"]["result"], "passed")
        self.assert_back()

    @runs(NEVER_HINT, REPAIR_HINT)
    def test_the_hints_lead_to_a_drill_that_clears_a_failed_start(self):
        self.deploy(self.b)
        never = cut_hint(self.show(), "to show")
        (self.s.dir / f"broken-{self.b.name}").touch()
        self.finish(self.begin(self.c, "--json"), 1)
        (self.s.dir / f"broken-{self.b.name}").unlink()
        Console(self.a).follow(cut_hint(self.show(), "repair the cause"))
        self.assertNotRegex(self.show(), "!|never|note")
        Console(self.a).follow(never)

    def test_a_server_on_which_the_port_stays_closed_fails(self):
        port = free_port()
        server = f"test -e {{dir}}/deaf-{{node}} && exec sleep 1000; exec python3 -m http.server -b 127.0.0.1 -d {{dir}} {port}"
        self.deploy(self.b, options=("--probe", str(port), "--start-timeout", "2s"), command=server)
        wait_until("it is reached", lambda: self.s.view(self.a)["probe"] == "reached")
        (self.s.dir / f"deaf-{self.b.name}").touch()
        proc = self.begin(self.c, "--json")
        wait_until("it is shown", lambda: re.search(r"may be unreachable.* fix: check its firewall", self.show()), pause=0.3)
        result = self.finish(proc, 1)
        self.assertIn("cannot connect to it", result[self.b.peer_id]["reason"])
        self.assertIn((port, "failed"), [(p.get("port"), p["result"]) for c in result["view"]["candidates"] for p in c["proofs"]])
        self.assertTrue(result["return"]["reached"])
        self.assert_back()

    def test_a_failing_hook_fails_its_server(self):
        self.deploy(self.b, options=("--on-change", "test ! -e {dir}/hook-$NODE-$P2POS_ROLE"))
        (self.s.dir / f"hook-{self.b.name}-holder").touch()
        self.assertIn("--on-change command failed", self.finish(self.begin(self.c, "--json"), 1)[self.b.peer_id]["reason"])
        self.assert_back()

    def test_a_drained_standby_fails_the_drill_and_a_pause_refuses_it(self):
        self.deploy(self.b, self.c)
        self.c.ctl("node", "drain")
        self.s.wait(self.c, "not_ready")
        self.assertEqual(self.a.ctl("service", "test", "web", "--dry-run", check=False).code, 1)
        result = self.finish(self.begin(self.a, "--json"), 1)
        self.assertEqual([result[n.peer_id]["result"] for n in self.cluster], ["passed", "passed", "untested"])
        self.a.ctl("service", "pause", "web")
        self.assertIn("is paused", self.a.ctl("service", "test", "web", "--yes", check=False).err)

    @runs(BACK_HINT)
    def test_it_gives_way_to_another_move(self):
        self.deploy(self.b, self.c)
        proc = self.begin(self.a)
        tested = wait_until("the first standby runs it", lambda: read_lines(self.s.dir / "starts")[1:])[0][0]
        first, other = (self.b, self.c) if tested == self.b.name else (self.c, self.b)
        self.s.wait_cause(self.a, "moved")
        self.a.ctl("service", "move", "web", other.peer_id)
        out, _ = proc.communicate(timeout=PATIENCE)
        self.assertEqual((proc.returncode, out.count("moved by another command")), (1, 3), out)
        self.s.wait_starts(self.a, first, other)
        Console(self.a).follow(out.splitlines()[-1])
        self.assert_back()

    def test_it_continues_after_a_restart_of_its_daemon(self):
        self.deploy(self.b)
        proc = self.begin(self.c, "--json")
        self.s.wait(self.b, "running")
        self.c.stop()
        self.c.start()
        self.finish(proc, 0)
        self.assert_back()

    def test_ranks_and_failback_do_not_take_the_service_from_the_server_under_test(self):
        self.s.add(self.a, "running", "--failback", "1s", "--rank", "echo 9", "--priority", "9")
        self.s.add(self.b, "standby", "--failback", "1s", "--rank", "echo 1")
        self.assertFalse(self.finish(self.begin(self.c, "--json"), 0)["suspends_failback"])
        self.s.wait_starts(self.a, self.b, self.a)
        self.a.ctl("service", "move", "web", self.b.peer_id)
        self.s.wait(self.a, "standby")
        self.assertIn("--failback will not take it", self.a.ctl("service", "test", "web", "--dry-run").out)


@needs_older
@long_test
class MixedVersions(DrillCase):
    def test_a_drill_passes_through_an_older_daemon_and_on_an_older_standby(self):
        restart_as_older(self.b)
        self.deploy()
        self.s.add(self.b, "standby", command=FRAGILE, program=pathlib.Path(OLDER, "p2posctl"))
        self.assertFalse(self.finish(self.begin(self.b, "--json"), 0)[self.b.peer_id]["reached"])
        self.s.wait_starts(self.a, self.b, self.a)
