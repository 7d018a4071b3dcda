# SPDX-License-Identifier: Apache-2.0
"""Follows docs/start/first-failover.md and the README on three containers with systemd, the shipped units and nginx.

The commands are read from the page. The containers share this machine's /usr read-only and have no
route out, so two commands are replaced: install.sh (covered by tests/bats) by `make install` and `p2posctl init` and
`invite`, or `join`, and apt-get by starting the nginx of this machine. Needs root.
"""
import json
import pathlib
import re
import tempfile
import unittest
from collections.abc import Iterable

from lib.containers import Container
from lib.manual import QUICK_START, TUTORIAL, Section, find_missing_line, read_sections
from p2pos import PROGRAMS, ROOT, Net, long_test, run, timed, wait_until

PAGE = ROOT / "docs" / "start" / TUTORIAL
SERVERS = ("web1", "web2", "web3")
VIP = "10.77.0.100"
UNIT = "p2pos-service@web"
REPLACED = {
    r"\./install\.sh --init (\w+)": r"p2posctl -q init --cluster \1 && systemctl enable --now p2posd && p2posctl invite --uses 2",
    r"\./install\.sh --join (\S+)": r"p2posctl join \1 && systemctl enable --now p2posd",
    r"apt-get install .*": "systemctl start nginx",
}


class ReaderCase(unittest.TestCase):
    def setUp(self):
        self.net = self.enterContext(Net(len(SERVERS) + 1))
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-tutorial-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        # MAKE=true skips the manual pages and the web UI.
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        self.servers = {name: self.enterContext(Container(name, netns, tmp / name, tmp / "usr/local"))
                        for name, netns in zip(SERVERS, self.net.names)}
        for server in self.servers.values():
            server.wait_for_boot()
            server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf")
        self.join_string = ""

    def type(self, name: str, line: str) -> str:
        for pattern, replacement in REPLACED.items():
            line = re.sub(pattern, replacement, line)
        line = line.replace("p2pos-join://…", self.join_string)
        if "member approve" in line:  # a join request arrives some time after its daemon has started
            for other in SERVERS[1:]:
                self.servers[name].wait(f"p2posctl member pending | grep -E ' {other} +[0-9a-f]{{12}}'")
        output = self.servers[name].do(line)
        if found := re.findall(r"p2pos-join://[\w-]+", output):
            self.join_string = found[-1]
        return output

    def owners(self) -> list[str]:
        return [name for name, server in self.servers.items() if f"{VIP}/" in server.do("ip -brief address show eth0")]

    def wait_for_holder(self, fetch: str, unlike: str) -> str:
        """A reader does not type the next command within milliseconds."""
        def served_by() -> str | None:
            name = run(["sh", "-c", fetch], netns=self.net.names[-1]).out.strip()
            return name if name != unlike and self.owners() == [name] else None
        return wait_until(f"a holder other than {unlike!r}", served_by, pause=0.2)

    def follow(self, sections: Iterable[Section]) -> list[str]:
        """Returns the server that has answered each request of the client."""
        served_by, faulty = [], ""
        for command in (command for section in sections for command in section.commands):
            if command.server == "client":
                served_by.append(self.wait_for_holder(command.line, unlike=faulty))
                self.assertIsNone(find_missing_line(command.answer, served_by[-1]))
                continue
            if re.search("stop nginx|eth0 down", command.line):  # the page has the reader break the holder
                self.servers["web1"].wait("p2posctl service show web --field standbys | grep -x 2")
                faulty, = wait_until("a holder", self.owners)
            if re.search("systemctl (stop|start) nginx|ip link set", command.line):
                command = command._replace(server=faulty)
            if move := re.search(r"service (?:move|test) (\w+)", command.line):
                self.servers[command.server].wait(f"p2posctl service show {move[1]} --field standbys | grep -x 2")
            if "takes over" in command.line:
                self.servers[command.server].wait("p2posctl service list | grep -E '^worker\\s+running\\s+web[12]'")
            for name in SERVERS if command.server == "all" else [command.server]:
                self.assertIsNone(find_missing_line(command.answer, self.type(name, command.line)))
        return served_by


@timed
@long_test
class Readme(ReaderCase):
    def test_a_reader_forms_a_cluster_and_sees_both_services_fail_over(self):
        sections = {section.title: section for section in read_sections(ROOT / "README.md")}
        self.assertEqual(len(self.follow(sections[title] for title in QUICK_START)), 2)
        workers = [name for name, server in self.servers.items() if server.shell("pgrep -fx 'sleep infinity'").out]
        self.assertIn(workers, (["web1"], ["web2"]))


@timed
class Tutorial(ReaderCase):
    def test_the_virtual_ip_moves_as_the_tutorial_says(self):
        served_by = self.follow(read_sections(PAGE))
        self.assertEqual(served_by[:2], ["web1", "web2"])
        self.assertEqual(len(served_by), 4)
        self.check_sandbox(self.servers["web1"])
        for server in self.servers.values():
            server.do(f"p2posctl service remove web && test ! -e /etc/systemd/system/{UNIT}.service.d")
        self.assertEqual(self.owners(), [])

    def check_sandbox(self, server: Container):
        def restart_is_confined() -> bool:
            server.do(f"systemctl restart {UNIT}")
            return "NoNewPrivs:\t1" in server.do(f"cat /proc/$(systemctl show --value -p MainPID {UNIT})/status")

        exposure = re.search(r"Overall exposure level .*: ([\d.]+)", server.do(f"systemd-analyze security {UNIT}"))
        self.assertLessEqual(float(exposure[1]), 4)
        self.assertTrue(restart_is_confined())
        inside = f"nsenter --mount --target $(systemctl show --value -p MainPID {UNIT})"
        for allowed, denied in (("test -d /etc/p2pos", "touch /etc/p2pos/new"), ("ls /var/lib", "wc -c /var/lib/p2pos/node.key"),
                                ("systemctl --version", "systemctl start nginx")):
            server.do(f"{inside} {allowed} && ! {inside} {denied} && {denied} >/dev/null")
        server.wait("pgrep -u p2pos-check -x p2pos-check")
        self.assertIn("without a restart", server.do("p2posctl service set web --rise 3"))
        self.assertIn("would be restarted", server.do("p2posctl service set web --check true --dry-run"))
        # As configuration management would: add a command to the file, and later take it out again.
        path = "/etc/p2pos/services/web.json"
        original = server.do(f"cat {path}")
        server.write(path, json.dumps({**json.loads(original), "on_change": "touch /root/changed"}))
        self.assertFalse(restart_is_confined())
        server.wait("test -e /root/changed")
        self.assertIn("has no sandbox", server.do("p2posctl service sandbox web"))
        server.write(path, original)
        self.assertEqual([server.do("p2posctl service sandbox web --field changed") for _ in range(2)], ["true\n", "false\n"])
        resources = [*json.loads(original)["resources"], {"route": "blackhole 203.0.113.0/24"}]
        server.write(path, json.dumps({**json.loads(original), "resources": resources}))
        self.assertTrue(restart_is_confined())
