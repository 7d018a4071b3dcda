# SPDX-License-Identifier: Apache-2.0
"""A cluster of one amd64 and one arm64 node. arm64.py builds the programs and runs this file.

The quorum of two members is two, so every lease needs the vote of the other architecture.
"""
import os
import pathlib
import struct
import unittest
from typing import Any

from p2pos import P2POSD, Answer, Cluster, Node, run, wait_until
from test_transports import NOISE, QUIC, TLS, links

ARM64 = pathlib.Path(os.environ["P2POS_ARM64"])
EMULATOR = os.environ["P2POS_EMULATOR"]
EM_X86_64, EM_AARCH64 = 62, 183
TEXT = "Grüße, 世界"  # char is signed on amd64 and unsigned on arm64
BYTES = 2**20  # many records and packets in each direction


def read_elf_machine(program: pathlib.Path) -> int:
    return struct.unpack_from("<H", program.read_bytes(), 18)[0]


class Arm64Node(Node):
    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__(directory)
        self.runner = ["sh", "-c", f'shift; exec {EMULATOR} "$0" "$@"', str(ARM64 / "p2posd")]

    def ctl(self, *args: object, **options: Any) -> Answer:
        if args[:2] == ("lease", "run"):  # it needs PR_SET_CHILD_SUBREAPER, which QEMU 7.2 rejects
            return super().ctl(*args, **options)
        return run([EMULATOR, ARM64 / "p2posctl", "--socket", self.socket, *args], **options)


class MixedCluster(unittest.TestCase):
    def check_cluster(self, link: tuple[str, str, str], **net: list[str]) -> None:
        """Each architecture signs the membership once, and joins once."""
        for arm64 in (0, 1):
            with Cluster(2) as cluster:
                cluster.nodes[arm64] = Arm64Node(cluster[arm64].dir)
                self.form(cluster, net)
                self.assert_runs(cluster[arm64], ARM64 / "p2posd", EM_AARCH64)
                self.assert_runs(cluster[1 - arm64], P2POSD, EM_X86_64)
                self.assertLess(*[self.take_lease(node) for node in cluster])
                for sender, receiver in (cluster.nodes, cluster.nodes[::-1]):
                    self.check_traffic(sender, receiver, link)
                self.assertEqual(cluster[1].stop(), 0)
                alone = cluster[0].ctl("lease", "run", "other", "--timeout=3s", "--", "echo", "held", check=False)
                self.assertEqual((alone.code, alone.out), (os.EX_TEMPFAIL, ""), alone.err)

    def form(self, cluster: Cluster, net: dict[str, list[str]]) -> None:
        first, second = cluster
        second.join(first.init()["join"])
        for node in cluster:
            node.configure(net=net, perf={"serve": "members"})
        first.start().wait_state("healthy")
        second.start()
        cluster.approve(second.peer_id)
        cluster.wait_full()
        cluster.wait_voters()

    def assert_runs(self, node: Node, program: pathlib.Path, machine: int) -> None:
        self.assertIn(str(program.resolve()), pathlib.Path(f"/proc/{node.proc.pid}/maps").read_text())
        self.assertEqual(read_elf_machine(program), machine)

    def take_lease(self, node: Node) -> int:
        """Returns the fencing token."""
        return int(node.ctl("lease", "run", "db", "--", "printenv", "P2POS_LEASE_TOKEN").out)

    def check_traffic(self, sender: Node, receiver: Node, link: tuple[str, str, str]) -> None:
        wait_until(f"the connection is {link}", lambda: links(sender) == {receiver.peer_id: link})
        sender.ctl("msg", "send", receiver.peer_id, TEXT)
        message = receiver.json("msg", "watch", "--once")
        self.assertEqual((message["peer_id"], message["body"]), (sender.peer_id, TEXT))
        sender.ctl("peer", "perf", receiver.peer_id, "--up", str(BYTES), "--down", str(BYTES))

    def test_quic(self) -> None:
        self.check_cluster(QUIC, transports=["quic-v1"])

    def test_tcp_with_noise(self) -> None:
        self.check_cluster(NOISE, transports=["tcp"], security=["noise"])

    def test_tcp_with_tls(self) -> None:
        self.check_cluster(TLS, transports=["tcp"], security=["tls"])
