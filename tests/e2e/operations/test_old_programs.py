# SPDX-License-Identifier: Apache-2.0
"""After an upgrade, standbys are restarted and `doctor` reports old processes, members and alert rules.

systemctl is a stub here, and a copy of `sleep` stands for a supervisor. tests/e2e/fleet-ansible uses the real ones.
"""
import json
import os
import re
import shutil
import subprocess
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from p2pos import P2POSCTL, P2POSD, ROOT, Cluster, wait_until

RESTART_UNIT = "restart it, which hands over or interrupts its work: systemctl restart %s"
RESTART_DAEMON = "run the installed version: systemctl restart p2posd"
FINISH = "finish the upgrade; if an updater keeps waiting, see 'Older versions' in the manual"
LOAD_RULES = "load the installed alerts.yml and dashboard; to do without a rule, name it in a comment"
SYSTEMCTL = """
case "$1 $2" in
"list-units "*) exec ls "$CONSOLE_DIR/units" ;;
"show "*) exec cat "$CONSOLE_DIR/units/$5/$4" ;;
*"restart p2pos-service@"*) exec touch "$CONSOLE_DIR/units/${2%.service}.service/restarted" ;;
esac
"""


@needs("mounts")
class Upgrade(unittest.TestCase):
    def setUp(self) -> None:
        self.console = Console(self.enterContext(Cluster(1)).form()[0], machine=True)
        self.mounts = ""
        top = self.console.dir
        for directory in ("usr/bin", "usr/libexec/p2pos", "units", "machine/run/systemd/system"):
            (top / directory).mkdir(parents=True)
        self.ctl, self.supervisor = top / "usr/bin/p2posctl", top / "usr/libexec/p2pos/p2pos-supervisor"
        shutil.copy(P2POSCTL, self.ctl)
        shutil.copy(ROOT / "packaging/restart-standbys.sh", self.supervisor.parent)
        self.install_supervisor()
        stub = top / "bin/systemctl"
        stub.write_text(stub.read_text().replace("\n", SYSTEMCTL, 1))

    def install_supervisor(self) -> None:
        self.supervisor.unlink(missing_ok=True)
        shutil.copy("/bin/sleep", self.supervisor)

    def start_process(self, program: os.PathLike[str] | str, unit: str) -> int:
        process = self.enterContext(subprocess.Popen(["sleep", "3600"], executable=program))
        self.addCleanup(process.kill)
        (self.console.dir / f"{process.pid}.cgroup").write_text(f"0::/system.slice/{unit}\n")
        self.mounts += f"mount --bind {process.pid}.cgroup /proc/{process.pid}/cgroup && "
        return process.pid

    def start_supervisor(self, name: str, status: str) -> None:
        unit = self.console.dir / f"units/p2pos-service@{name}.service"
        unit.mkdir()
        (unit / "MainPID").write_text(str(self.start_process(self.supervisor, unit.name)))
        (unit / "StatusText").write_text(status)

    def restart_standbys(self) -> str:
        return self.console.type(f"{self.mounts}usr/libexec/p2pos/restart-standbys.sh").out

    def list_restarted(self) -> set[str]:
        return {path.parent.stem.split("@")[1] for path in self.console.dir.glob("units/*/restarted")}

    @runs(RESTART_UNIT)
    def test_only_idle_supervisors_are_restarted_and_doctor_lists_old_processes(self) -> None:
        old = {"web": "running (fencing token 7)", "ip": "standby", "drained": "not ready: drained"}
        for name, status in old.items():
            self.start_supervisor(name, status)
        job = self.start_process(self.supervisor, "cron.service")
        self.install_supervisor()
        self.start_supervisor("new", "standby")

        self.assertIn("systemctl restart p2pos-service@web.service\n", self.restart_standbys())
        self.assertEqual(self.list_restarted(), {"ip", "drained"})
        report = json.loads(self.console.type(f"{self.mounts}{self.ctl} --json doctor", check=False).out)
        fixes = {c["text"].split(" runs ")[0]: c["fix"] for c in report["checks"] if c["name"] == "old program"}
        self.assertEqual(set(fixes), {f"process {job}", *(f"p2pos-service@{name}" for name in old)})
        self.console.follow(fixes["p2pos-service@web"])
        self.assertIn("web", self.list_restarted())

    @runs(RESTART_DAEMON)
    def test_no_supervisor_is_restarted_before_the_daemon(self) -> None:
        self.start_supervisor("ip", "standby")
        self.install_supervisor()
        version = (ROOT / "VERSION").read_bytes().strip()
        self.ctl.write_bytes(self.ctl.read_bytes().replace(version, b"2099" + version[4:]))
        self.assertIn("restart p2posd, and then run", self.restart_standbys())
        self.assertEqual(self.list_restarted(), set())
        self.console.follow(find_hint(RESTART_DAEMON, self.console.type(f"{self.ctl} doctor", check=False)))
        shutil.copy(P2POSCTL, self.ctl)
        self.restart_standbys()
        self.assertEqual(self.list_restarted(), {"ip"})

    def check_rules(self, text: str) -> list[dict[str, str]]:
        (self.console.dir / "machine/etc/prometheus/p2pos-alerts.yml").write_text(text)
        report = json.loads(self.console.type("P2POS_SOCKET= p2posctl --json doctor", check=False).out)
        return [check for check in report["checks"] if check["name"] == "alert rules"]

    @runs(LOAD_RULES)
    def test_doctor_names_the_alert_rules_that_a_copy_lacks(self) -> None:
        other = self.console.dir / "machine/etc/prometheus/rules/other.yaml"
        other.parent.mkdir(parents=True)
        shipped = (ROOT / "packaging/grafana/alerts.yml").read_text()
        [check] = self.check_rules("- alert: P2posNoQuorum")
        self.assertCountEqual(["P2posNoQuorum", *re.findall(r"P2pos\w+", check["text"])], re.findall(r"alert: (\w+)", shipped))
        outdated = shipped.replace("P2posProblem", "P2posProblemOfOurs")
        [check] = self.check_rules(outdated)
        self.assertEqual((check["result"], check["text"]), ("warn", "the rules in /etc/prometheus lack P2posProblem"))
        for text in shipped, shipped.replace("for: 5m", "for: 9m"), outdated + "# no P2posProblem", "- alert: P2posOurs":
            self.assertEqual(self.check_rules(text), [])
        mark_followed(check["fix"])
        other.write_text("- alert: P2posProblem")
        self.assertEqual(self.check_rules(outdated), [])


class Members(unittest.TestCase):
    @runs(FINISH)
    def test_doctor_warns_of_an_older_member_but_not_of_a_newer_one(self) -> None:
        node, other = self.enterContext(Cluster(2)).form()
        current = (ROOT / "VERSION").read_text().strip()
        program = other.dir / "p2posd"
        other.runner = ["sh", "-c", 'shift; exec "$0" "$@"', str(program)]

        def check_with(version: str) -> list[dict[str, str]]:
            other.stop()
            program.write_bytes(P2POSD.read_bytes().replace(current.encode(), version.encode()))
            program.chmod(0o755)
            other.start()
            wait_until("the version is known", lambda: any(
                (m["peer_id"], m["state"], m["version"]) == (other.peer_id, "online", version) for m in node.status()["members"]))
            return [check for check in node.json("doctor", check=False)["checks"] if check["name"] == "old member"]

        [check] = check_with("2020" + current[4:])
        self.assertEqual(check["result"], "warn")
        self.assertRegex(check["text"], "1 member is not upgraded: .* runs version 2020")
        self.assertEqual(check_with(current), [])
        mark_followed(check["fix"])
        self.assertEqual(check_with("2096" + current[4:]), [])
