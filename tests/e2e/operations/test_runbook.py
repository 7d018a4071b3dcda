# SPDX-License-Identifier: Apache-2.0
"""Each shipped alert links to its entry in docs/guides/runbook.md, and the commands of the entries work."""
import os
import re
import signal
import subprocess
import unittest

from lib.advice import Console, runs
from lib.candidate import read_service
from lib.leases import wait_voter_set
from lib.servers import link_or_copy
from p2pos import P2POSCTL, ROOT, Answer, Cluster, Failed, Node, install_programs, run, wait_until

PAGE = "docs/guides/runbook.md"
ENTRIES = dict(re.findall(r"^### (\w+)\n(.*?)(?=^#|\Z)", (ROOT / PAGE).read_text(), re.M | re.S))
RULES = re.findall(r"- alert: (\w+)\n(.*?)(?=- alert:|\Z)", (ROOT / "packaging/grafana/alerts.yml").read_text(), re.S)


def read_command(alert: str, part: str) -> str:
    return str(re.findall(rf"\*\*{part}:\*\*[^*]*?`sudo p2posctl ([^`]+)`", ENTRIES[alert])[0])


def follow(node: Node, alert: str, part: str = "First command") -> Answer:
    return node.ctl(*read_command(alert, part).replace("NAME", "web").split(), check=False)


def wait_metric(node: Node, pattern: str, is_present: bool = True) -> None:
    wait_until(pattern, lambda: bool(re.search(f"^p2pos_{pattern}", node.ctl("metrics").out, re.M)) == is_present, pause=0.2)


class Links(unittest.TestCase):
    def test_each_alert_links_to_a_complete_entry(self):
        self.assertGreater(len(RULES), 20)
        self.assertCountEqual([alert for alert, _ in RULES], ENTRIES)
        for alert, rule in RULES:
            with self.subTest(alert):
                self.assertIn(f'runbook_url: "file:///usr/share/doc/p2pos/{PAGE}#{alert.lower()}"\n', rule)
                self.assertEqual(re.findall(r"^- \*\*(.+?):", ENTRIES[alert], re.M), ["Meaning", "First command", "Remedy"])


class Incidents(unittest.TestCase):
    """The metric of an alert shows the fault, its first command names the cause, and its remedy ends it."""

    def supervise(self, node: Node, state: str) -> subprocess.Popen[bytes]:
        supervisor = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", node.socket, "service", "run", "web", "--term", "1m", "--",
             "sh", "-c", f"echo $$ >{node.dir.parent}/web.pid; exec sleep 600"],
            stderr=self.enterContext((node.dir / "web.log").open("w"))))
        self.addCleanup(supervisor.terminate)
        wait_until(state, lambda: any(c["self"] and c["state"] == state for c in read_service(node, "web")["candidates"]))
        return supervisor

    def wait_cause(self, node: Node, alert: str, cause: str) -> None:
        def is_named() -> bool:
            answer = follow(node, alert)
            if not re.search(cause, answer.out + answer.err):
                raise Failed(answer.out + answer.err)
            return True
        wait_until(f"{alert}: {cause}", is_named, pause=0.2)

    def check_first_commands(self, node: Node) -> None:
        prefix = node.dir / "installed"  # `update` needs its script
        install_programs(prefix, link_or_copy)
        link_or_copy(ROOT / "packaging/update.sh", prefix / "libexec/p2pos/p2pos-update")
        for command in sorted({read_command(alert, "First command") for alert in ENTRIES}):
            with self.subTest(command):
                answer = run([prefix / "bin/p2posctl", "--socket", node.socket, *command.replace("NAME", "web").split()],
                             check=False)
                self.assertTrue(answer.out, answer.err)
                self.assertIn(answer.code, (0, 1) if command == "doctor" else (0,))  # doctor also judges the test host

    def check_dead_supervisor(self, node: Node, spare: Node) -> None:
        supervisor = self.supervise(spare, "standby")
        wait_metric(node, 'verdict{level="ok"} 1')
        supervisor.terminate()
        supervisor.wait()
        self.wait_cause(node, "P2posProblem", "service web cannot fail over to .*: its supervisor is not running")
        for metric in 'problems{code="candidate_broken",level="warning"} 1', 'verdict{level="warning"} 1', "tolerated_failures 1":
            wait_metric(node, metric)
        remedy = next(p["remedy"] for p in node.status()["problems"] if p["code"] == "candidate_broken")
        self.assertRegex(node.ctl("doctor", check=False).out, f"WARN +problem +service web cannot fail over.*\n.*{remedy}")
        self.assertIn("stopped", Console(node).follow(remedy)[0].out)
        spare.ctl("node", "drain")
        wait_metric(node, 'verdict{level="ok"} 1')
        self.assertNotRegex(node.ctl("doctor", check=False).out, "WARN +problem")
        spare.ctl("node", "undrain")

    @runs("find the server and the cause: p2posctl service show %s")
    def test_an_operator_follows_the_entries(self):
        a, b, c = self.enterContext(Cluster(3)).form()
        wait_voter_set(a, b, c)
        self.supervise(a, "running")
        self.supervise(b, "standby")
        a.ctl("once", "web", "--within", "1h", "--", "sh", "-c", "exit 42", check=False)
        self.check_first_commands(a)

        failure = 'job_last_failure_timestamp_seconds{name="web"} [1-9]'
        wait_metric(a, failure)
        self.wait_cause(a, "P2posJobFailed", r"\b42\s+failed")
        follow(a, "P2posJobFailed", "Remedy")
        wait_metric(a, failure, is_present=False)

        b.ctl("node", "drain")
        wait_metric(a, 'service_standbys{service="web"} 0')
        self.wait_cause(a, "P2posServiceWithoutStandby", "drained")
        b.ctl("node", "undrain")
        wait_metric(a, 'service_standbys{service="web"} 1')

        a.ctl("service", "pause", "web")
        wait_until("the supervisor knows", lambda: "paused: checks" in (a.dir / "web.log").read_text())
        os.kill(int((a.dir.parent / "web.pid").read_text()), signal.SIGKILL)
        for metric in 'up{service="web"} 0', 'paused{service="web"} 1', 'has_holder{service="web"} 1', 'stopped{service="web"} 0':
            wait_metric(a, f"service_{metric}")
        self.wait_cause(a, "P2posPausedServiceDown", "paused")
        follow(a, "P2posPausedServiceDown", "Remedy")
        wait_metric(a, 'service_up{service="web"} 1')

        self.check_dead_supervisor(a, c)
        c.kill()
        wait_metric(a, "voting_members_online 2")
        self.wait_cause(a, "P2posMemberDown", "systemctl start p2posd")
        self.wait_cause(c, "P2posTargetDown", "not running")
        b.kill()
        wait_metric(a, 'node_state{state="healthy"} 0')
        self.wait_cause(a, "P2posNoQuorum", "systemctl start p2posd")
        b.start()
        wait_metric(a, 'node_state{state="healthy"} 1')
