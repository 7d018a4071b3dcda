# SPDX-License-Identifier: Apache-2.0
"""A network whose clients can reach the cluster only through a proxy. Needs root."""
import json
import os
import pathlib
import re
import subprocess
import unittest

from lib.abilities import needs
from lib.files import read_inbox
from p2pos import Cluster, Net, Node, join_string, run, wait_until

HOSTS = MEMBER, GATEWAY, CLIENT, SECOND = [f"11.77.0.{i}" for i in (1, 2, 3, 4)]  # public, so that NAT traversal runs
PASSWORD = "hunter2secret"
HTTP, SOCKS = f"http://{GATEWAY}:3128", f"socks5://{GATEWAY}:1080"
FIREWALL = f"""table inet closed {{
chain output {{ type filter hook output priority 0; oifname lo accept; ip daddr {GATEWAY} tcp dport {{ 1080, 3128 }} accept
meta l4proto {{ tcp, udp }} counter drop; }}
chain input {{ type filter hook input priority 0; iifname lo accept; ip saddr {GATEWAY} accept
meta l4proto {{ tcp, udp }} drop; }}
}}
"""
PRIVATE_FILES = 'mount --bind "$0" /etc/hosts && mount -t tmpfs -o mode=755 none /run && mkdir /run/sshd && exec "$@"'


@needs("netns")
class ClosedNetwork(unittest.TestCase):
    def setUp(self):
        self.net = self.enterContext(Net(len(HOSTS), hosts=HOSTS))
        self.gateway = self.net.names[1]
        self.cluster = self.enterContext(Cluster())
        self.dir = self.cluster.dir
        self.member = self.cluster.add(host=MEMBER, port=443, netns=self.net.names[0])
        self.member.init()
        self.member.start().wait_state("healthy")
        self.credentials = self.write("credentials", f"alice:{PASSWORD}\n")
        self.write("hosts", f"127.0.0.1 localhost\n{MEMBER} member.test doh.test\n")

    def write(self, name: str, text: str) -> pathlib.Path:
        path = self.dir / name
        path.write_text(text)
        path.chmod(0o600)
        return path

    def serve(self, port: int, *argv: object) -> subprocess.Popen[bytes]:
        """Starts a program on the gateway, and waits until it listens."""
        with open(self.dir / "gateway.log", "ab") as log:
            proc = subprocess.Popen(["ip", "netns", "exec", self.gateway, "sh", "-c", PRIVATE_FILES, self.dir / "hosts",
                                     *map(str, argv)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(proc.wait)
        self.addCleanup(proc.kill)

        def listens() -> str:
            self.assertIsNone(proc.poll(), (self.dir / "gateway.log").read_text())
            return run(["ss", "-Hltn", f"sport = {port}"], netns=self.gateway).out
        wait_until(f"{argv[0]} listens", listens)
        return proc

    def start_tinyproxy(self, allowed_port: int = 443) -> subprocess.Popen[bytes]:
        config = self.write("tinyproxy.conf", f"Port 3128\nListen {GATEWAY}\nTimeout 600\nMaxClients 50\n"
                                              f"ConnectPort {allowed_port}\nBasicAuth alice {PASSWORD}\n")
        return self.serve(3128, "tinyproxy", "-d", "-c", config)

    def start_shadowsocks_server(self):
        self.serve(8388, "ss-server", "-s", "127.0.0.1", "-p", 8388, "-k", PASSWORD, "-m", "aes-128-gcm", "-d", "127.0.0.1")

    def start_shadowsocks_client(self):
        self.serve(1080, "ss-local", "-s", "127.0.0.1", "-p", 8388, "-k", PASSWORD, "-m", "aes-128-gcm", "-b", GATEWAY,
                   "-l", 1080)

    def add_client(self, url: str, host: str = CLIENT, entry: str = "") -> Node:
        node = self.cluster.add(host=host, netns=self.net.names[HOSTS.index(host)])
        run(["nft", "-f", "-"], netns=node.netns, stdin=FIREWALL)
        entry = entry or f"/dns4/member.test/tcp/443/p2p/{self.member.peer_id}"
        node.join(join_string("demo", self.member.config["system_pubkey"], entry), "--proxy", url,
                  "--proxy-credentials", self.credentials)
        node.configure(dns={"servers": [GATEWAY]}, log={"level": "debug"})  # the firewall would count a query
        return node

    def count_bypasses(self, node: Node) -> int:
        return int(re.findall(r"counter packets (\d+)", run(["nft", "list", "ruleset"], netns=node.netns).out)[0])

    def find_connection(self, node: Node, peer: Node) -> dict[str, object] | None:
        return next((p for p in node.ask("peer.list")["peers"] if p["peer_id"] == peer.peer_id), None)

    def admit(self, *nodes: Node):
        self.cluster.approve(*[n.peer_id for n in nodes])
        self.cluster.wait_full()
        self.cluster.wait_voters()

    def check_cluster_work(self, node: Node, recipient: Node):
        node.ctl("lease", "run", "job", "--timeout", "60s", "--", "true")
        data = os.urandom(300_000)
        (node.dir / "report").write_bytes(data)
        node.ctl("file", "send", node.dir / "report", recipient.peer_id)
        wait_until("the file has arrived", lambda: read_inbox(recipient).get("report") == data)
        self.assertTrue(self.find_connection(node, self.member)["proxied"])
        self.assertRegex(node.ctl("status").out, r"(?s)Proxy +\S+ \(connections: [12] proxied, 0 direct.*visible to peers.* proxy +/")
        self.assertNotIn(GATEWAY, json.dumps([node.ask("node.addresses"), node.ask("peer.list")]))
        self.assertEqual([f for f in node.json("explain", check=False)["findings"] if f.startswith("proxy")], [])
        self.assertEqual(self.count_bypasses(node), 0)
