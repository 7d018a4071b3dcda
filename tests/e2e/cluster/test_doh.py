# SPDX-License-Identifier: Apache-2.0
"""DNS over HTTPS, with a test resolver on loopback and with name servers that are down, silent or working."""
import contextlib
import re
import socket
import typing
import unittest

from lib.certificates import Authority
from lib.doh import AAAA, DohServer
from p2pos import Cluster, free_port, timed, without_dns
from test_dns import ID, Server, maddr

EXPECTED = sorted([maddr(ID[1]), maddr(ID[0], "203.0.113.5"), f"/ip6/2001:db8::5/tcp/4100/p2p/{ID[0]}"])


class Doh(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.cluster = stack.enter_context(Cluster(1))
        self.node = self.cluster[0]
        self.authority = Authority(self.cluster.dir)
        self.https = stack.enter_context(DohServer(self.authority))
        self.node.init("demo", "--dns", "c.test")
        self.node.configure(**without_dns())
        self.node.extra_env = {"SSL_CERT_FILE": str(self.authority.path)}

    def start(self, doh: str, server: str = "", **more: str):
        """Restarts the node with this DoH mode. Without `server`, its name server is a closed port."""
        self.node.stop()
        self.node.configure(dns={"servers": [server or f"127.0.0.1:{free_port()}"], "doh": doh, "doh_url": self.https.url, **more})
        self.node.start()

    def resolve(self, name: str = "c.test") -> typing.Any:
        return self.node.json("bootstrap", "resolve", name, check=False)["names"][0]

    def test_doh_resolves_names_when_the_name_servers_are_down_or_silent(self):
        self.start("fallback")
        r = self.resolve()
        self.assertEqual((sorted(r["addresses"]), r["error"], r["doh_error"]), (EXPECTED, None, None))
        self.assertIn(("n1.c.test", AAAA), self.https.asked)
        self.assertRegex(self.node.ctl("metrics").out, r'(?m)^p2pos_dns_lookups_total\{resolver="doh",result="ok"\} [1-9]')
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
            silent.bind(("127.0.0.1", 0))
            self.start("fallback", f"127.0.0.1:{silent.getsockname()[1]}")
            self.assertEqual(sorted(self.resolve()["addresses"]), EXPECTED)

    @timed  # a slow name server would start a DoH request
    def test_off_sends_nothing_and_fallback_only_when_it_is_needed(self):
        self.start("off")
        r = self.resolve()
        self.assertEqual((r["addresses"], r["doh_error"]), ([], None))
        self.assertTrue(r["error"])
        with Server([("_dnsaddr.c.test", maddr(ID[2]))]) as s:
            self.start("fallback", s.address)
            self.assertEqual(self.resolve()["addresses"], [maddr(ID[2])])
            self.assertEqual(self.resolve("n1.c.test")["error"], "not found")
        self.assertEqual(self.https.connections, 0)

    @timed  # a slow DoH server would start a plain lookup
    def test_prefer_uses_doh_first_and_the_name_servers_for_the_rest(self):
        with Server([("_dnsaddr.c.test", maddr(ID[2])), ("_dnsaddr.inside.test", maddr(ID[3]))]) as s:
            self.start("prefer", s.address)
            self.assertEqual(sorted(self.resolve()["addresses"]), EXPECTED)
            self.assertNotIn("_dnsaddr.c.test", s.asked())
            r = self.resolve("inside.test")
            self.assertEqual((r["addresses"], r["doh_error"]), ([maddr(ID[3])], None))
            self.https.fault = "status"
            r = self.resolve()
            self.assertEqual((r["addresses"], r["error"]), ([maddr(ID[2])], None))
            self.assertIn("status 500", r["doh_error"])
            self.https.fault = "silence"
            r = self.resolve()
            self.assertEqual((r["addresses"], r["error"]), ([maddr(ID[2])], None))
            self.assertIn("responded before the DoH server", r["doh_error"])
            self.https.fault = "status"
            self.assertRegex(self.node.ctl("doctor", check=False).out, r"c\.test resolves only through plain DNS; over HTTPS: .*500")

    def test_a_missing_record_does_not_wait_for_silent_name_servers(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
            silent.bind(("127.0.0.1", 0))
            self.start("prefer", f"127.0.0.1:{silent.getsockname()[1]}")
            r = self.resolve("n1.c.test")  # a host name without a TXT record
            self.assertEqual((r["error"], {a for a in r["addresses"] if "/tcp/" in a}),
                             (None, {"/ip4/203.0.113.5/tcp/4100", "/ip6/2001:db8::5/tcp/4100"}))

    @timed  # a slow name server would start a DoH request
    def test_a_doh_error_is_cleared_when_plain_dns_works_again(self):
        port = free_port()
        self.https.fault = "status"
        self.start("fallback", f"127.0.0.1:{port}")
        self.assertIn("status 500", self.resolve()["doh_error"])
        with Server([("_dnsaddr.c.test", maddr(ID[2]))], port=port):
            r = self.resolve()
            self.assertEqual((r["addresses"], r["doh_error"]), ([maddr(ID[2])], None))

    @timed  # the name server would respond before a slow DoH server
    def test_each_doh_failure_has_its_own_message(self):
        faults = {"status": "the DoH server returned HTTP status 500", "another type": "is not a DNS message",
                  "too much": "no valid response from the server: size limit exceeded", "damage": "is a malformed DNS message",
                  "failure": "the DoH resolver reported a failure"}
        with Server() as s:
            self.start("prefer", s.address)
            for self.https.fault, words in faults.items():
                with self.subTest(self.https.fault):
                    r = self.resolve()
                    self.assertEqual((r["addresses"], r["error"]), ([], "not found"))
                    self.assertIn(words, r["doh_error"])
            self.https.fault = "another name"
            self.assertEqual(self.resolve()["addresses"], [])
            self.https.fault = ""
            self.assertEqual(sorted(self.resolve()["addresses"]), EXPECTED)
            self.assertEqual(len(re.findall(r"action=doh_failed", self.node.log())), 1)
        self.start("fallback")
        self.https.fault = "silence"
        self.assertIn("no valid response from the server: timed out", self.resolve()["doh_error"])

    def test_a_wrong_certificate_is_reported_by_resolve_doctor_and_explain(self):
        newcomer = self.cluster.add()
        with DohServer(self.authority, "DNS:example.org") as other:
            self.node.start()
            newcomer.join(self.node.ctl("--json", "init", "--cluster", "demo", "--dns", "c.test", "--data-dir", self.node.dir,
                                        "--out", self.node.dir / "admin", "--listen", self.node.listen).json["join"])
            newcomer.extra_env = self.node.extra_env
            newcomer.configure(dns={"servers": [f"127.0.0.1:{free_port()}"], "doh": "prefer", "doh_url": other.url},
                               init_connections=[{"type": "dns", "address": "c.test"}])
            newcomer.start()
            for command in (["bootstrap", "resolve"], ["doctor"], ["explain"]):
                with self.subTest(command):
                    self.assertRegex(newcomer.ctl(*command, check=False).out,
                                     r"over HTTPS: TLS handshake with the server failed: its certificate is for another name")
            self.assertEqual(other.asked, [])
