# SPDX-License-Identifier: Apache-2.0
"""Lease traffic is marked only on request, and a file transfer over a slow link with a deep queue does not delay it."""
import concurrent.futures
import json
import os
import re
import unittest

from lib.abilities import needs
from lib.files import read_inbox, wait_identified
from lib.leases import LeaseRunner
from lib.nat import SYMMETRIC, NatCluster
from lib.older import OLDER_RUNNER
from p2pos import Cluster, Net, Node, long_test, needs_older, run, timed, wait_until
from test_transports import links

BYTES_PER_S = 500_000
FILE_BYTES = 8 * BYTES_PER_S  # CUBIC needs some seconds to fill the queue


@timed
@needs("netns")
class SlowLink(unittest.TestCase):
    def form(self, transport: str, family: str = "ip") -> Cluster:
        self.net, self.family = self.enterContext(Net(2)), family
        hosts = self.net.hosts
        if family == "ip6":
            hosts = ["fd00::1", "fd00::2"]
            for name, host in zip(self.net.names, hosts, strict=True):
                run(["ip", "addr", "add", f"{host}/64", "dev", "eth0", "nodad"], netns=name)
        c = self.enterContext(Cluster(2, hosts=hosts, netns=self.net.names))
        for name in self.net.names:
            self.net.rules(name, f"meta l4proto {{ tcp, udp }} {family} dscp != 0 counter drop")
        c.form(net={"transports": ["tcp"] if transport == "tcp" else ["quic-v1", "tcp"]})
        wait_until(f"they use {transport}", lambda: all([x[0] for x in links(n).values()] == [transport] for n in c))
        return c

    def count_marked(self, node: Node) -> int:
        return int(re.findall(r"bytes (\d+)", run(["nft", "list", "table", "inet", "fault"], netns=node.netns).out)[0])

    def set_mark(self, node: Node, dscp: int) -> None:
        node.ctl("config", "set", "net.dscp", str(dscp), "--file", node.dir / "config.json")
        node.ctl("node", "reload")

    def wait_marked(self, node: Node, dscp: int) -> None:
        self.net.rules(node.netns, f"meta l4proto {{ tcp, udp }} {self.family} dscp {dscp} counter", replace=True)
        wait_until(f"{node.name} receives DSCP {dscp}", lambda: self.count_marked(node) > 600)

    def send_file(self, sender: Node, recipient: Node, netns: str, device: str) -> float:
        """Slows the device down, and returns its longest queue in seconds."""
        run(["tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", f"{BYTES_PER_S}bps", "burst", "8k",
             "latency", "3s"], netns=netns)
        data, backlogs = os.urandom(FILE_BYTES), []
        (sender.dir / "large").write_bytes(data)
        wait_identified([sender, recipient])
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            sending = thread.submit(sender.ctl, "file", "send", sender.dir / "large", recipient.peer_id)
            while not concurrent.futures.wait([sending], timeout=0.1).done:
                queue = json.loads(run(["tc", "-n", netns, "-s", "-j", "qdisc", "show", "dev", device]).out)
                backlogs.append(queue[0]["backlog"])
            sending.result()
        self.assertEqual(read_inbox(recipient)["large"], data)
        return max(backlogs) / BYTES_PER_S

    def check(self, transport: str, family: str) -> None:
        a, b = self.form(transport, family)
        holder = LeaseRunner(a, "job", "--term", "1s")
        self.addCleanup(holder.end)
        holder.wait_held()
        self.assertEqual(self.net.dropped(), 0)
        self.net.heal()
        self.set_mark(a, 46)
        self.set_mark(b, 46)
        self.wait_marked(a, 46)
        self.wait_marked(b, 46)
        self.assertLess(self.send_file(a, b, self.net.hub, "v1"), 0.15)
        self.assertLess(self.count_marked(b), FILE_BYTES / 100)
        self.wait_marked(b, 46)
        self.set_mark(a, 48)
        self.wait_marked(b, 48)
        self.assertEqual((holder.runs, len(holder.began)), (True, 1))

    def test_quic_over_ipv4(self):
        self.check("quic-v1", "ip")

    @long_test
    @needs("ipv6")
    def test_quic_over_ipv6(self):
        self.check("quic-v1", "ip6")

    @long_test
    def test_tcp_over_ipv4(self):
        self.check("tcp", "ip")

    @needs("ipv6")
    def test_tcp_over_ipv6(self):
        self.check("tcp", "ip6")

    @long_test
    def test_the_queue_behind_a_relay_stays_short(self):
        site = NatCluster(self, [SYMMETRIC] * 2, relays=1)
        relay, a, b = site.cluster.nodes
        site.settle((0, 1), direct=False)
        self.assertLess(self.send_file(a, b, relay.netns, "eth0"), 0.15)

    @needs_older
    def test_an_older_member_keeps_its_tcp_connection(self):
        a, b = self.form("tcp")
        self.net.heal()  # an earlier release may mark its packets by default
        b.stop()
        b.runner = OLDER_RUNNER
        b.start()
        self.send_file(a, b, self.net.hub, "v1")
        self.assertNotIn("yamux_churn", b.log_path.read_text())
        self.assertNotIn("remote_rate", a.log_path.read_text())
