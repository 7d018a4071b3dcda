# SPDX-License-Identifier: Apache-2.0
"""Follows docs/start/first-cluster.md on simulated servers, with a name server that gets the printed records.

The installer, which tests/bats covers, is replaced by the commands that it runs.
"""
import re

from lib.manual import FIRST_CLUSTER, ManualCase, find_missing_line, read_sections
from lib.name_server import TXT, WORKING, NameServer
from lib.servers import ManualSite
from p2pos import ROOT

SERVERS = ("web1", "web2", "web3")
REPLACED = {
    r"\./install\.sh --init (.+)": r"env P2POS_INSTALLER_INVITES=yes p2posctl init --cluster \1 && systemctl start p2posd"
                                    " && p2posctl invite --uses 2",
    r"\./install\.sh --join (.+)": r"p2posctl join \1 && systemctl start p2posd",
    r"apt-get install .+": "true",
}
RECORD = re.compile(r'^(\S+)\. IN TXT "(.+)"$', re.MULTILINE)


class FirstCluster(ManualCase):
    def setUp(self):
        self.site = self.enterContext(ManualSite(self.net))
        self.zone = {}
        for server in self.site.servers[:4]:
            name_server = NameServer(server.netns)
            self.addCleanup(name_server.close)
            name_server.records = self.zone
            server.path("/etc/resolv.conf").write_text(f"nameserver {WORKING}\n")

    def type(self, name: str, line: str) -> str:
        for pattern, replacement in REPLACED.items():
            line = re.sub(pattern, replacement, line)
        output = self.site.type(name, line)
        if records := RECORD.findall(output):
            self.zone[records[0][0], TXT] = " ".join(text for _, text in records)
        return output

    def test_a_reader_forms_a_cluster_that_a_new_server_finds_without_the_first(self):
        for section in read_sections(ROOT / "docs/start" / FIRST_CLUSTER):
            for command in section.commands:
                for name in SERVERS if command.server == "all" else [command.server]:
                    output = self.type(name, command.line)
                    self.assertIsNone(find_missing_line(command.answer, output), f"{name}$ {command.line}\n{output}")
        self.site["web1"].do("systemctl stop p2posd")
        self.type("web4", "./install.sh --join 'p2pos-join://…'")
        self.site.wait("web3", "p2posctl member pending | grep -w web4")
        refused = self.site["web3"].do("p2posctl member approve web4 --admin-key @admin.key --yes", fails=True)
        self.assertIn("has no valid invitation", refused, "two servers have used it up")
