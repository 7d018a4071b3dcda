# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/start/tasks.md, and checks what `p2posctl help WORD` makes of that page."""
import pathlib
import re
import subprocess
import tempfile
import unittest
from collections.abc import Callable

from lib.manual import Command, ManualCase, read_sections
from lib.servers import ManualSite as Site
from p2pos import ROOT, ctl, install_programs

PAGE = ROOT / "docs/start/tasks.md"
TASKS = [section for section in read_sections(PAGE) if section.title not in ("", "Common tasks")]
# These need systemd. Each maps to the file that runs it, or to the page that fleet-postgres runs.
NEED_SYSTEMD = {"--uninstall --purge": "tests/bats/install.bats",
                "p2posctl service add db --postgres /var/lib/postgresql/15/main --address 192.0.2.100/24":
                    "docs/guides/postgresql.md"}
# All that the installer's upgrade means to the other commands of the task.
STAND_INS = {"git pull && sudo ./install.sh": "sudo systemctl restart p2posd"}


def call_from_python(site: Site) -> None:
    [code] = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.S)
    site["web1"].script("/root/call.py", code)
    assert "'state': 'healthy'" in site["web1"].do("python3 call.py")


def start_supervisors(site: Site) -> None:
    """The stub of systemctl starts none."""
    site["web1"].do("rm /etc/p2pos/services/*")
    for name, state in (("web1", "running"), ("web2", "standby")):
        site[name].do("(p2posctl service run web --term 30s -- sleep 1000 >/dev/null 2>&1 &)")
        site.wait("web1", f"p2posctl --json service show web | grep -q '\"state\":\"{state}\"'")


def move_the_backup(site: Site) -> None:
    site["web1"].do("systemctl stop p2posd; mv /root/node-*.tar.gz /root/node.tar.gz")
    site["web5"].do("scp web1:/root/node.tar.gz /root")


# What the reader has or does before a task, beyond a cluster of three.
BEFORE: dict[str, Callable[[Site], object]] = {
    "Call the API from Python": call_from_python,
    "Fail over a virtual IP": lambda site: site["web1"].do("ip address replace 192.0.2.1/24 dev eth0"),
    "Move a service": start_supervisors,
    "Restore a server": move_the_backup,
    "Rotate an admin key": lambda site: site["web1"].do("cd /root/p2pos-demo"),
}
# These run after the others of their group, because they spoil the cluster for them.
LAST = ("Bootstrap with DNS", "Restore a server")


class Tasks(ManualCase):
    """The tasks share two clusters, because one for each would take minutes."""

    def run_tasks(self, is_selected: Callable[[int], bool]) -> None:
        with Site(self.net) as site:
            site.form("demo", 3)
            for task in sorted((t for i, t in enumerate(TASKS) if is_selected(i)), key=lambda t: t.title in LAST):
                BEFORE.get(task.title, lambda _: None)(site)
                commands = [Command(c.server, STAND_INS.get(c.line, c.line), c.answer) for c in task.commands
                            if not c.line.endswith(tuple(NEED_SYSTEMD))]
                self.run_commands(site, task._replace(commands=commands))

    def test_the_first_half(self) -> None:
        self.run_tasks(lambda i: i < len(TASKS) // 2 or TASKS[i].title == "Remove a server")

    def test_the_second_half(self) -> None:
        self.run_tasks(lambda i: i >= len(TASKS) // 2 and TASKS[i].title != "Remove a server")


class Help(unittest.TestCase):
    def test_the_commands_that_need_systemd_are_run_elsewhere(self) -> None:
        for command, file in NEED_SYSTEMD.items():
            self.assertIn(command, PAGE.read_text())
            self.assertIn(command, (ROOT / file).read_text())

    def test_a_word_names_the_commands_and_the_page(self) -> None:
        for words, command, page in (
                ("backup", "node backup", "backup"), ("Backups", "node backup", "backup"), ("back up", "node backup", "backup"),
                ("upgrade", "can upgrade", "upgrades"), ("dns", "bootstrap records", "discovery"),
                ("ports", "peer ping", "operator"), ("firewall", "peer ping", "operator"), ("uninstall", "--uninstall", "install"),
                ("api", "node.health", "json-rpc"), ("degraded", "p2posctl explain", "troubleshooting"),
                ("add server", "member approve", "membership"), ("cron", "p2posctl once", "scheduled-jobs"),
                ("certificate", "", "certificates"), ("witness", "", "witness")):
            with self.subTest(words):
                self.assertRegex(ctl("help", *words.split()).out, rf"(?s)(?=.*{command}).*manual: docs/\w+/{page}\.md\n")

    def test_every_task_is_printed_with_its_commands(self) -> None:
        """test_docs.Names checks that these commands and their options exist."""
        self.assertEqual(len(TASKS), 25)
        for task in TASKS:
            with self.subTest(task.title):
                text = ctl("help", task.title).out
                self.assertRegex(text, rf"(?m)^{task.title}:\n  \w")
                self.assertEqual([command.line for command in task.commands if f" {command.line}\n" not in text], [])
                self.assertTrue((ROOT / re.findall(r"(?m)^manual: (.*)", text)[0]).is_file())

    def test_every_guide_is_found_by_its_name(self) -> None:
        for page in ROOT.glob("docs/guides/*.md"):
            with self.subTest(page.name):
                named = re.findall(r"(?m)^manual: (.*)", ctl("help", re.sub(r"\W", " ", page.name)).out)
                self.assertIn(page, [ROOT / path for path in named])
                self.assertTrue(all((ROOT / path).is_file() for path in named))

    def test_an_installed_program_names_the_installed_page(self) -> None:
        with tempfile.TemporaryDirectory() as tmp:
            prefix = pathlib.Path(tmp).resolve()
            install_programs(prefix)
            (prefix / "share/doc/p2pos/docs").mkdir(parents=True)
            text = subprocess.check_output([prefix / "bin/p2posctl", "help", "ports"], text=True)
            self.assertIn(f"manual: {prefix}/share/doc/p2pos/docs/reference/operator.md\n", text)

    def test_other_words_are_still_usage_errors(self) -> None:
        for words in ["frobnicate"], [""], ["s"], ["%s"], [5000 * "x"], ["member", "backup"], ["backup", "frobnicate"]:
            with self.subTest(words[0][:20]):
                answer = ctl("help", *words, check=False)
                self.assertEqual((answer.code, answer.out), (64, ""))
                self.assertIn("unknown command", answer.err)
        self.assertIn("did you mean 'status'", ctl("help", "stauts", check=False).err)
        self.assertEqual(ctl("backup", check=False).code, 64)
