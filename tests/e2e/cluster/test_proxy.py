# SPDX-License-Identifier: Apache-2.0
"""Nodes whose only way out is a proxy: tinyproxy, `ssh -D`, Shadowsocks or obfs4proxy. Needs root.

The member listens on port 443. A firewall in each client's namespace counts and drops every TCP or UDP packet that is
not for the proxy. Only the proxies know the member's name.
"""
import json
import os
import pathlib
import re
import signal
import socket
import tarfile
import tempfile
import time
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.certificates import Authority
from lib.containers import Container, install_into
from lib.doh import RECORDS, TXT, DohServer
from lib.namespaces import open_socket
from lib.proxy import GATEWAY, HOSTS, HTTP, MEMBER, PASSWORD, PRIVATE_FILES, SECOND, SOCKS, ClosedNetwork
from p2pos import PROGRAMS, ROOT, Cluster, Formed, Net, Node, ctl, join_string, run, wait_until

RESTART = "restart the proxy, or correct its scheme, host and port: p2posctl config set proxy.url URL"
CORRECT = ("write the correct USER:PASSWORD to the file that proxy.credentials_file names; then reload: "
           "p2posctl node reload")
ALLOW = ("allow %a in the proxy's rules, or let a member listen on a port that the proxy allows (usually 443), or list the "
         "host in proxy.except")
CHECK = "check that the server at %a is up and that the proxy can reach it; if so, restart the proxy"
ENABLE = "enable it: p2posctl config set dns.doh prefer; then restart: systemctl restart p2posd"


class Work(ClosedNetwork):
    def test_two_members_behind_tinyproxy_use_the_third_as_a_relay(self):
        self.start_tinyproxy()
        one = self.add_client(HTTP).start()
        two = self.add_client(HTTP, SECOND, f"/dns/member.test/tcp/443/ws/p2p/{self.member.peer_id}")
        two.start()
        self.admit(one, two)
        self.assertIn("p2p-circuit", wait_until("a relayed connection", lambda: self.find_connection(one, two))["address"])
        self.check_cluster_work(one, two)
        one.ctl("peer", "trace", f"/dns4/member.test/tcp/443/p2p/{self.member.peer_id}/p2p-circuit/p2p/{two.peer_id}")
        self.assertEqual(self.count_bypasses(two), 0)

        held = self.member.ctl("member", "export").out
        one.ctl("member", "publish", "-", "--to", f"/dns4/member.test/tcp/443/p2p/{self.member.peer_id}",
                "--admin-key", self.cluster.admin_key, stdin=held)
        self.assertEqual(self.count_bypasses(one), 0)

    def test_a_relayed_member_is_reported_and_returns_to_a_direct_connection(self):
        self.start_tinyproxy()
        public = self.cluster.add(host=SECOND, port=443, netns=self.net.names[3])
        public.join(join_string("demo", self.member.config["system_pubkey"], self.member.addr))
        public.configure(net={"transports": ["tcp"]})  # a change to QUIC would end the circuit, and cause a new dial
        self.net.rules(public.netns, f"ip saddr {GATEWAY} meta l4proto tcp reject with tcp reset")
        client = self.add_client(HTTP)
        self.admit(public.start(), client.start())

        def is_reported(node: Node) -> bool:
            return "quorum_needs_relay" in [a["type"] for a in node.ask("node.status")["alerts"]]
        wait_until("both ends report the relay", lambda: is_reported(public) and is_reported(client))
        self.assertEqual(public.ask("node.status")["verdict"]["code"], "no_tolerance")
        self.assertRegex(public.ctl("status").out, "! quorum_needs_relay: this server loses quorum if .* fails")
        self.assertIn("allow direct connections between the voters", public.ctl("explain").out)

        self.net.heal([public.netns])
        wait_until("the connection is direct", lambda: all(
            [p["transport"] for p in n.ask("peer.list")["peers"]].count("relay") == 0 for n in (public, client)))
        self.assertEqual(self.find_connection(client, public)["transport"], "tcp")
        self.assertEqual((is_reported(public), public.ask("node.status")["verdict"]["tolerates"]), (False, 1))
        self.assertEqual(self.count_bypasses(client), 0)

    def test_secure_websocket_on_port_443_through_a_proxy_with_a_name(self):
        authority, cert, key = Authority(self.dir), self.dir / "wss.pem", self.dir / "wss.key"
        authority.sign(cert, key, "DNS:member.test")
        self.member.stop()
        self.member.configure(listen=[f"{MEMBER}:4100"], auto_tls={"port": 443}, wss={"cert": str(cert), "key": str(key)})
        self.member.start()
        self.start_tinyproxy()
        node = self.add_client("http://proxy.test:3128", entry=f"/dns4/member.test/tcp/443/tls/ws/p2p/{self.member.peer_id}")
        node.extra_env = {"SSL_CERT_FILE": str(authority.path)}
        node.runner = ["sh", "-c", PRIVATE_FILES, str(self.write("client-hosts", f"::1 proxy.test\n{GATEWAY} proxy.test\n"))]
        node.start()
        found = wait_until("a connection", lambda: self.find_connection(node, self.member))
        self.assertEqual((found["address"], self.count_bypasses(node)), ("/dns4/member.test/tcp/443/tls/ws", 0))

    def test_a_join_string_has_port_443_of_each_member(self):
        other = self.cluster.add(host=SECOND, port=4100, netns=self.net.names[3])
        other.join(join_string("demo", self.member.config["system_pubkey"], self.member.addr))
        cert, key = self.dir / "wss.pem", self.dir / "wss.key"
        Authority(self.dir).sign(cert, key, "DNS:other.test")
        other.configure(auto_tls={"port": 443}, wss={"cert": str(cert), "key": str(key)})
        self.member.ctl("config", "set", "listen", json.dumps([f"{MEMBER}:{port}" for port in (*range(4100, 4107), 443)]))
        self.admit(other.start())

        def has_both(node: Node) -> bool:
            joining = Node(pathlib.Path(tempfile.mkdtemp(dir=self.dir)))
            joining.join(node.ask("node.join_string")["join"])
            entries = json.dumps(joining.config["init_connections"])
            return entries.count(f"{MEMBER}/tcp/443/") == entries.count("other.test/tcp/443/tls/ws/") == 1
        wait_until("one member lists both", lambda: has_both(other), pause=0.5)
        wait_until("the other lists both", lambda: has_both(self.member), pause=0.5)

    def test_ssh(self):
        for key in ("host_key", "id"):
            run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.dir / key])
        config = self.write("sshd_config", f"ListenAddress 127.0.0.1\nHostKey {self.dir}/host_key\nStrictModes no\n"
                                           f"AuthorizedKeysFile {self.dir}/id.pub\nPidFile none\n")
        known = self.write("known_hosts", "127.0.0.1 " + (self.dir / "host_key.pub").read_text())
        self.serve(22, "/usr/sbin/sshd", "-D", "-e", "-f", config)
        self.serve(1080, "ssh", "-F", "none", "-N", "-i", self.dir / "id", "-o", f"UserKnownHostsFile={known}",
                   "-o", "BatchMode=yes", "-D", f"{GATEWAY}:1080", "root@127.0.0.1")
        node = self.add_client(SOCKS).start()
        self.admit(node)
        self.check_cluster_work(node, self.member)

    @runs(CHECK)
    def test_shadowsocks(self):
        self.start_shadowsocks_client()  # it reports success although its server is down
        node = self.add_client(SOCKS).start()
        printed = wait_until("the hint", lambda: find_hint(CHECK, node.ctl("explain", check=False)), pause=0.2)
        self.assertEqual(node.json("explain", check=False)["findings"], ["proxy_no_tunnel"])
        self.start_shadowsocks_server()
        mark_followed(printed)
        self.admit(node)
        self.check_cluster_work(node, self.member)

    def test_an_exception_is_dialled_directly(self):
        node = self.add_client(HTTP, entry=self.member.addr).start()
        wait_until("the proxy has failed", lambda: "proxy_failed" in node.log())
        self.assertEqual(self.count_bypasses(node), 0)
        node.ctl("config", "set", "proxy.except", '["11.77.0.0/30"]')
        wait_until("the firewall counts the dial", lambda: self.count_bypasses(node))
        run(["nft", "delete", "table", "inet", "closed"], netns=node.netns)
        wait_until("a direct connection", lambda: self.find_connection(node, self.member))

    @runs(ENABLE)
    def test_txt_records_are_looked_up_by_doh_through_the_proxy(self):
        authority = Authority(self.dir)
        https = DohServer(authority, "DNS:doh.test")
        with open_socket(self.member.netns, socket.AF_INET, socket.SOCK_STREAM) as plain:
            plain.bind((MEMBER, 8443))
            plain.listen()
            os.dup2(plain.fileno(), https.socket.fileno(), inheritable=False)  # moves the resolver into the namespace
        self.enterContext(https)
        records = RECORDS
        records["_dnsaddr.cluster.test", TXT] = [f"dnsaddr=/dns4/member.test/tcp/443/p2p/{self.member.peer_id}"]
        self.addCleanup(records.pop, ("_dnsaddr.cluster.test", TXT))
        self.start_shadowsocks_server()
        self.start_shadowsocks_client()
        node = self.add_client(SOCKS, entry="cluster.test")
        node.configure(dns={"servers": [GATEWAY], "doh_url": "https://doh.test:8443/dns-query"})
        node.extra_env = {"SSL_CERT_FILE": str(authority.path)}
        node.start()
        Console(node).follow(wait_until("the hint", lambda: find_hint(ENABLE, node.ctl("explain", check=False)),
                                        pause=0.2))
        wait_until("a connection", lambda: self.find_connection(node, self.member))
        self.assertEqual({kind for _, kind in https.asked}, {TXT})
        self.assertEqual(self.count_bypasses(node), 0)


class Failures(ClosedNetwork):
    def wait_for(self, node: Node, hint: str, symptom: str) -> str:
        def explained() -> str | bool:
            answer = node.ctl("explain", check=False)
            return symptom in answer.out.splitlines()[0] and find_hint(hint, answer)
        return wait_until(f"explain names {symptom!r}", explained, pause=0.2)

    @runs(RESTART, CORRECT, ALLOW)
    def test_explain_names_each_refusal_and_its_fix_works(self):
        self.write("credentials", f"alice:wrong{PASSWORD}\n")
        proxy = self.start_tinyproxy(allowed_port=563)
        node = self.add_client(SOCKS).start()
        Console(node, URL=HTTP).follow(self.wait_for(node, RESTART, "is down"))

        printed = self.wait_for(node, CORRECT, "rejects the credentials")
        self.write("credentials", f"alice:{PASSWORD}\n")
        Console(node).follow(printed)

        printed = self.wait_for(node, ALLOW, "member.test:443 through " + HTTP + ": the proxy forbids")
        proxy.kill()
        proxy.wait()
        self.start_tinyproxy()
        mark_followed(printed)
        wait_until("a connection", lambda: self.find_connection(node, self.member))
        self.assertEqual(node.json("explain", check=False)["findings"], [])
        self.assertEqual(self.count_bypasses(node), 0)

        node.ctl("debug", "bundle", "--out", self.dir / "bundle.tar.gz")
        with tarfile.open(self.dir / "bundle.tar.gz") as bundle:
            texts = [bundle.extractfile(m).read().decode(errors="replace") for m in bundle if m.isfile()]
        for text in (node.log(), *texts):
            self.assertNotRegex(text, f"{PASSWORD}|YWxpY2U6")  # "alice:" in base64

    def test_a_rejected_login_is_not_repeated_for_each_dial(self):
        self.write("credentials", "alice:wrong\n")
        self.start_tinyproxy()
        began = time.monotonic()
        node = self.add_client(HTTP, entry=self.member.addr).start()
        self.wait_for(node, CORRECT, "rejects the credentials")
        for _ in range(10):
            self.assertIn("rejects the credentials", node.ctl("peer", "trace", self.member.addr, check=False).out)
        logins = (self.dir / "gateway.log").read_text().count(f"CONNECT {MEMBER}:443")
        self.assertTrue(1 <= logins <= 2 + (time.monotonic() - began) / 5, logins)

    def test_explain_names_a_proxy_that_hangs(self):
        self.start_tinyproxy().send_signal(signal.SIGSTOP)
        nodes = self.add_client(HTTP).start(), self.add_client(f"socks5://{GATEWAY}:3128", SECOND).start()
        self.wait_for(nodes[0], CHECK, "did not respond in time")
        self.wait_for(nodes[1], RESTART, "does not respond")
        self.assertEqual([self.count_bypasses(n) for n in nodes], [0, 0])


class Credentials(Formed):
    def test_no_error_repeats_a_misplaced_password(self):
        url, node = f"http://alice:{PASSWORD}@127.0.0.1:3128", self.node
        wrong = node.dir / "wrong.json"
        answers = [node.ctl("config", "set", "proxy.url", url, check=False),
                   node.ctl("config", "set", "proxy.credentials_file", f"alice:{PASSWORD}", check=False),
                   node.ctl("rpc", "call", "config.set", json.dumps({"key": "proxy.url", "value": url}), check=False),
                   ctl("join", self.cluster.join_string, "--data-dir", node.dir / "new", "--proxy", url, check=False)]
        self.assertNotIn(0, [a.code for a in answers])
        self.assertIn("must not contain a user name or password", answers[0].err)
        for section in (url, {"url": url}, {"password": PASSWORD}, {"except": [url]}):
            wrong.write_text(json.dumps({"proxy": section}))
            answers += [node.ctl("config", "check", wrong, check=False), node.ctl("config", "show", "--file", wrong, check=False)]
        for text in (node.log(), *(a.out + a.err for a in answers)):
            self.assertNotIn(PASSWORD, text)

    def test_an_unusable_file_fails_the_reload_and_the_start(self):
        with Cluster(1) as cluster:
            node = cluster.form()[0]
            file = node.dir / "credentials"
            node.configure(proxy={"url": "http://127.0.0.1:1", "credentials_file": str(file)})
            self.assertIn("does not exist", node.ctl("node", "reload", check=False).err)
            file.write_text(PASSWORD)
            file.chmod(0o644)
            self.assertIn("every user has access", node.ctl("node", "reload", check=False).err)
            file.chmod(0o640)
            node.stop()
            self.assertEqual(node.start(wait=False).proc.wait(), 78)
            self.assertIn("one line, USER:PASSWORD", node.log())
            self.assertNotIn(PASSWORD, node.log())

    def test_join_keeps_a_configured_proxy_and_changes_it_on_request(self):
        node = Node(self.cluster.dir / "joining")
        node.dir.mkdir()
        (node.dir / "config.json").write_text(json.dumps({"system_pubkey": "", "proxy": {"url": HTTP}}))
        node.join(self.cluster.join_string)
        self.assertEqual(node.config["proxy"], {"url": HTTP})
        self.assertEqual([node.join(self.cluster.join_string, "--proxy", SOCKS)["changed"] for _ in range(2)], [True, False])
        self.assertEqual(node.config["proxy"], {"url": SOCKS})


@needs("netns")
class ShippedUnit(unittest.TestCase):
    def test_the_service_listens_on_port_443_and_reads_the_credentials(self):
        guide = (ROOT / "docs/guides/proxy.md").read_text()
        net = self.enterContext(Net(1))
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-proxy-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", tmp / "usr/local"))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf")
        server.do("p2posctl init --cluster demo && systemctl start p2posd")

        server.do("echo alice:secret | install -m 640 -g p2pos /dev/stdin /etc/p2pos/proxy")
        server.do("p2posctl config set proxy.credentials_file /etc/p2pos/proxy")
        server.do("p2posctl config set proxy.url http://127.0.0.1:3128")

        self.assertIn("CAP_NET_BIND_SERVICE", server.shell("p2posctl config set listen '[\"443\"]'").err)
        server.write(*re.findall(r"```ini\n# (\S+)\n(.*?)```", guide, re.DOTALL)[0])
        printed = [server.do(line) for line in re.findall(r"^web1\$ sudo (.*)", guide, re.MULTILINE)]
        server.do(f"p2posctl join {re.findall(r'p2pos-join://[-_0-9A-Za-z]+', printed[-1])[0]} --data-dir /root/new")
        self.assertIn("/tcp/443/", server.do("cat /root/new/config.json"))
        self.assertTrue(run(["ss", "-Hltn", "sport = 443"], netns=net.names[0]).out)


@needs("netns", "mounts", "cgroups", "containers")
class Obfuscation(unittest.TestCase):
    def test_the_recipe_of_the_guide_passes_a_firewall_that_allows_only_the_bridge(self):
        section = (ROOT / "docs/guides/proxy.md").read_text().split("## Obfuscate the traffic")[1].split("\n## ")[0]
        net = self.enterContext(Net(3, hosts=HOSTS[:3]))  # a relay needs a public address
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-proxy-")))
        installed = install_into(tmp)
        bridge, node, other = servers = [self.enterContext(Container(name, netns, tmp / name, installed))
                                         for name, netns in zip(("bridge", "node", "other"), net.names)]
        for server in servers:
            server.wait_for_boot()
            server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf")
        for server, unit in zip((bridge, node), re.findall(r"```ini\n# (\S+)\n(.*?)```", section, re.DOTALL), strict=True):
            server.write(*unit)
        for server in (bridge, other):
            net.rules(server.netns, f"ip saddr {net.hosts[1]} tcp dport 443 accept", f"ip saddr {net.hosts[1]} drop")
        join = bridge.do("p2posctl init --cluster demo --out admin --field join").strip()
        bridge.do("systemctl start p2posd")
        other.do(f"p2posctl join '{join}' && systemctl start p2posd")

        start, print_cert = re.findall(r"^bridge\$ (.*)", section, re.MULTILINE)
        bridge.do(start)
        cert = wait_until("the bridge has a key", lambda: bridge.shell(print_cert).out.strip(), pause=0.1)
        for line in re.findall(r"^node\$ (.*)", section, re.MULTILINE):
            node.do(line.replace("cert=…", cert).replace("p2pos-join://…", join).replace("192.0.2.1", net.hosts[0]))
        for server in (other, node):
            peer_id = server.do("p2posctl node id --field peer_id").strip()
            bridge.wait(f"p2posctl member approve {peer_id} --admin-key @admin/admin.key --yes")
            server.wait("p2posctl health")

        def list_routes() -> set[tuple[str, str]]:
            peers = json.loads(node.do("p2posctl --json peer list"))["peers"]
            return {(p["transport"], p["address"].split("/p2p")[0]) for p in peers}
        routes = {(transport, f"/ip4/{net.hosts[0]}/tcp/443") for transport in ("tcp", "relay")}
        wait_until("the bridge relays to the other member", lambda: list_routes() == routes, pause=0.2)
        send = "p2posctl msg send @all hello --wait delivered"
        node.do(send)

        # The client gets another port, and the bridge keeps its key.
        bridge.do("systemctl restart obfs4-bridge")
        node.do('kill "$(pgrep -P "$(systemctl show -P MainPID obfs4-client)" -x obfs4proxy)"')
        node.do(send)
