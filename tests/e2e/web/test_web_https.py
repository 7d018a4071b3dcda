# SPDX-License-Identifier: Apache-2.0
"""The hosted web UI in Firefox, which verifies every certificate. nginx serves the page over HTTPS, dnsdist answers
DNS over HTTPS from another origin, and the browser reaches the members only on port 4101.
"""
import os
import subprocess
import unittest

from lib.abilities import needs_programs
from lib.certificates import Authority
from lib.firefox import Firefox
from lib.members import set_name_and_tags
from lib.name_server import TXT, WORKING, A, NameServer
from lib.static_page import make_bundle
from p2pos import Cluster, Net, Node, long_test, run, wait_until

NGINX = """daemon off; master_process off; pid {dir}/nginx.pid; error_log stderr; events {{}}
http {{
    access_log off;
    server {{ listen 443 ssl; ssl_certificate {dir}/site.pem; ssl_certificate_key {dir}/site.key; root {root}; }}
}}
"""
DNSDIST = """setSecurityPollSuffix("")
setLocal("127.0.0.1:5300")
newServer({{address="{backend}"}}):setUp()
addDOHLocal("{host}:8443", "{dir}/site.pem", "{dir}/site.key", "/dns-query",
    {{customResponseHeaders={{["access-control-allow-origin"]="*"}}}})
addDOHLocal("{host}:8444", "{dir}/site.pem", "{dir}/site.key", "/dns-query")
"""
RESOLVER = "https://dns.demo.test:8443/dns-query"
RESOLVER_WITHOUT_CORS = "https://dns.demo.test:8444/dns-query"


@long_test
@needs_programs("firefox-esr", "certutil", "nginx", "dnsdist")
class Hosted(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        net = cls.enterClassContext(Net(4))
        cls.netns, host = net.names[3], net.hosts[3]
        cls.cluster = cls.enterClassContext(Cluster(3, hosts=net.hosts, netns=net.names)).form()
        directory = cls.cluster.dir
        cls.authority = Authority(directory)
        names = NameServer(cls.netns)
        cls.addClassCleanup(names.close)
        for number, node in enumerate(cls.cluster, 1):
            set_name_and_tags(node, cls.cluster[0], f"web{number}")
            cls.install_certificate(node, cls.authority, f"web{number}.demo.test")
            names.records[f"web{number}.demo.test", A] = node.host
            net.rules(node.netns, f"ip saddr {host} tcp dport != 4101 reject")
        names.records["ui.demo.test", A] = names.records["dns.demo.test", A] = host
        names.records["_dnsaddr.demo.test", TXT] = " ".join(
            f"dnsaddr=/dns4/web{number}.demo.test/tcp/4100/p2p/{node.peer_id}" for number, node in enumerate(cls.cluster, 1))
        names.records["alias.demo.test", A] = cls.cluster[0].host  # not in its certificate

        cls.authority.sign(directory / "site.pem", directory / "site.key", "DNS:ui.demo.test,DNS:dns.demo.test")
        (directory / "nginx.conf").write_text(NGINX.format(dir=directory, root=os.environ["P2POS_WEB_DIR"]))
        (directory / "dnsdist.conf").write_text(DNSDIST.format(dir=directory, host=host, backend=WORKING))
        cls.start_server(443, "nginx", "-e", "stderr", "-c", f"{directory}/nginx.conf")
        cls.start_server(8444, "dnsdist", "--supervised", "--disable-syslog", "-C", f"{directory}/dnsdist.conf")
        cls.browser = cls.enterClassContext(Firefox(cls.netns, cls.authority))

    @classmethod
    def install_certificate(cls, node: Node, authority: Authority, name: str) -> None:
        cert, key = node.dir / "cert.pem", node.dir / "key.pem"
        authority.sign(cert, key, f"DNS:{name}")
        node.stop()
        node.configure(wss={"cert": str(cert), "key": str(key)})
        node.start()

    @classmethod
    def start_server(cls, port: int, *argv: str) -> None:
        server = cls.enterClassContext(subprocess.Popen(["ip", "netns", "exec", cls.netns, *argv], stdout=subprocess.DEVNULL))
        cls.addClassCleanup(server.kill)
        wait_until(f"{argv[0]} listens", lambda: run(["ss", "-Hltn", f"sport = {port}"], netns=cls.netns).out, pause=0.2)

    def connect(self, bootstrap: str, resolver: str = RESOLVER) -> None:
        b, bundle = self.browser, self.cluster.dir / "laptop.bundle"
        self.cluster.wait_full()
        self.cluster.wait_mesh()
        bundle.write_text(make_bundle(self.cluster[0], bootstrap))
        b.open("https://ui.demo.test/")
        b.choose_file(bundle)
        b.click("summary", "Connection options")
        b.fill("[name=dns]", resolver)
        b.click(".go")

    def find_connected_server(self) -> tuple[str, Node]:
        self.browser.sees(".lead", "All 3 members are online")
        name = self.browser.text("header span b")
        return name, self.cluster[int(name.removeprefix("web")) - 1]

    def test_txt_records_lead_to_port_4101_and_the_page_fails_over(self) -> None:
        b = self.browser
        self.connect("demo.test")
        name, node = self.find_connected_server()
        b.click("header a", "Connection")
        b.sees("main", f"/{name}.demo.test/tcp/4101/tls/ws")
        b.sees(".lead", "2 other servers were checked")
        b.click("a", "Cluster")
        node.kill()
        self.addCleanup(node.start)
        b.sees(".lead", "2 of 3 members are online")
        self.assertEqual(b.list_errors(), [])

    def test_another_server_is_drained_at_the_name_in_its_txt_record(self) -> None:
        b = self.browser
        self.connect("demo.test")
        name, node = ("web2", self.cluster[1]) if self.find_connected_server()[0] == "web3" else ("web3", self.cluster[2])
        b.click("nav a", "Members")
        b.click(f"[aria-label='Drain… {name}']")
        b.click(".go")
        self.addCleanup(node.ctl, "node", "undrain")
        b.sees("h1", f"{name} is drained. It is safe to stop.")
        self.assertTrue(node.status()["node"]["drained_at"])

    def test_a_host_name_without_txt_records_leads_to_port_4101(self) -> None:
        self.connect("web2.demo.test")
        self.assertEqual(self.find_connected_server()[0], "web2")

    def test_a_certificate_for_another_name_is_reported(self) -> None:
        self.connect("alias.demo.test")
        self.browser.sees("h1", "Cannot connect to any server of demo.")
        self.browser.sees(".missed", "this browser does not trust the certificate")

    def test_a_resolver_that_forbids_other_origins_is_reported(self) -> None:
        self.connect("demo.test", RESOLVER_WITHOUT_CORS)
        self.browser.sees(".missed", "the DNS over HTTPS lookup failed")
