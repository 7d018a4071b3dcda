# SPDX-License-Identifier: Apache-2.0
"""The Ansible role grants the tags of the inventory, and the services of non-voting servers."""
import json
import pathlib
import shutil
import tempfile
import unittest
from typing import Any

from lib.containers import boot_cluster
from p2pos import P2POSCTL, PATIENCE, ROOT, long_test, run

# Ansible passes the host and the command last. Each host is the PID of a container's systemd.
SSH = """#!/bin/bash
exec nsenter --target "${@: -2:1}" --all --root env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin sh -c "${@: -1}"
"""
SERVICE = {"resources": [{"command": ["sleep", "1d"]}], "term": "5s"}


@long_test
@unittest.skipUnless(shutil.which("ansible-playbook"), "needs Ansible")
class Grants(unittest.TestCase):
    def setUp(self):
        self.servers = self.web1, self.web2 = boot_cluster(self, 2)
        self.hosts: dict[str, dict[str, Any]] = {s.name: {"ansible_host": s.init} for s in self.servers}
        self.tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-ansible-")))
        (self.tmp / "ssh").write_text(SSH)
        (self.tmp / "ssh").chmod(0o755)

    def play(self, *options: str, check: bool = True) -> str:
        (self.tmp / "hosts.json").write_text(json.dumps({"p2pos": {"hosts": self.hosts, "vars": {
            "p2pos_cluster": "demo", "p2pos_ctl": str(P2POSCTL), "p2pos_keys_dir": str(self.web1.root / "root/admin"),
            "p2pos_timeout": int(PATIENCE), "ansible_become": False}}}))
        return run(["ansible-playbook", "--diff", "-i", self.tmp / "hosts.json", ROOT / "packaging/ansible/site.yml", *options],
                   stdin="", check=check, patience=10 * PATIENCE,
                   env={"ANSIBLE_SSH_EXECUTABLE": f"{self.tmp}/ssh", "ANSIBLE_PIPELINING": "1", "LC_ALL": "C.UTF-8",
                        "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3", "HOME": str(self.tmp),
                        "PYTHONDONTWRITEBYTECODE": "1"}).out

    def read_signed(self) -> Any:
        """Returns the tags by name and the services, or None without a description."""
        signed = json.loads(self.web1.do("p2posctl --json member export"))["snapshot"].get("description")
        return signed and ({m["name"]: m.get("tags") for m in signed["body"]["members"].values()}, signed["body"]["services"])

    def test_the_inventory_is_granted_and_a_claim_is_not(self):
        web1, web2 = self.hosts.values()
        self.web2.do("""p2posctl config set node.tags '{"role": "web"}'""")
        self.web1.wait("p2posctl cluster export | grep role")
        web1["p2pos_services"] = {"app": SERVICE}
        self.play()
        self.assertIsNone(self.read_signed())

        web1["p2pos_tags"] = {"role": "web", "rack": 3}
        web2 |= {"p2pos_member_role": "non-voting", "p2pos_services": {"app": SERVICE}}
        self.assertIn("+web1 tag rack=3\n+web1 tag role=web\n", self.play("--check"))
        self.assertIsNone(self.read_signed())
        self.play()
        self.assertEqual(self.read_signed(),
                         ({"web1": {"role": "web", "rack": "3"}, "web2": None}, {"app": {"non_voting": ["web2"]}}))
        self.assertNotRegex(self.play("-e", "p2pos_keys_dir=lost"), "changed=[1-9]")

        web1 |= {"p2pos_tags": {}, "p2pos_removed_tags": ["role"]}
        del web2["p2pos_member_role"]
        web2["p2pos_services"]["job"] = SERVICE
        self.assertIn("+web2 service job\n", self.play("--check"))
        self.play()
        self.assertEqual(self.read_signed(), ({"web1": {"rack": "3"}, "web2": None},
                                              {"app": {"non_voting": ["web2"]}, "job": {"non_voting": ["web2"]}}))

    def test_bad_tags_are_refused(self):
        for variables, cause in (({"p2pos_tags": {"a b": "c"}}, "p2pos_tags: .*a b"),
                                 ({"p2pos_tags": {"ssd": True}}, "put it in quotes"),
                                 ({"p2pos_removed_tags": ["role=web"]}, "is not the key of a tag"),
                                 ({"p2pos_tags": {"a": "b"}, "p2pos_removed_tags": ["a"]}, "a is in both")):
            with self.subTest(variables):
                self.assertRegex(self.play("-e", json.dumps(variables), check=False), cause)
