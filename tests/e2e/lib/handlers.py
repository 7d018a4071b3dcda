# SPDX-License-Identifier: Apache-2.0
"""A cluster whose nodes run message handlers."""
import os
import pathlib
import subprocess
import unittest

from lib.files import wait_identified
from p2pos import P2POSCTL, Cluster, Node

PAST_NS = 1_577_836_800_123_456_789


class HandlerCase(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(3))
        cls.cluster.form()
        wait_identified(cls.cluster)

    def watch(self, node: Node, topic: str, command: str, *more: str, prefix: str = "") -> subprocess.Popen[bytes]:
        p = subprocess.Popen(["sh", "-c", f'{prefix} exec "$@"', "sh", P2POSCTL, "--socket", node.socket, "msg", "watch",  # noqa: S603
                              "--topic", topic, "--exec", command, *more], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(p.wait)
        self.addCleanup(p.kill)
        return p

    def command(self, topic: str, *argv: object, code: int = 0) -> list[dict]:
        answer = self.cluster[0].ctl("--json", "msg", "send", *argv, "--topic", topic, "--wait", "reply", check=False)
        self.assertEqual(answer.code, code, answer.out)
        return answer.json["messages"]

    def write(self, name: str, data: bytes, mode: int = 0o644) -> pathlib.Path:
        path = self.cluster.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        path.chmod(mode)
        os.utime(path, ns=(PAST_NS, PAST_NS))
        return path

    def dead(self, node: Node, topic: str) -> list[dict]:
        return [m for m in node.json("msg", "dead")["messages"] if m["topic"] == topic]
