# SPDX-License-Identifier: Apache-2.0
"""p2posd finds what `getent hosts` finds. Each test has its own network, name servers, resolv.conf and hosts file."""
import os
import random
import socket
import typing
import unittest

from lib.name_server import TXT, WORKING, A, NameServer
from lib.namespaces import open_socket
from p2pos import LONG, Cluster, long_test, run, wait_until

SILENT, CLOSED = "127.0.0.98", "127.0.0.99"
OWN_FILES = 'for f in resolv.conf hosts nsswitch.conf; do mount --bind "$0/$f" "/etc/$f" || exit; done; exec "$@"'


class Site(unittest.TestCase):
    def setUp(self):
        netns = f"p{os.getpid()}dns"
        run(["ip", "netns", "add", netns])
        self.addCleanup(run, ["ip", "netns", "del", netns])
        run(["ip", "-n", netns, "link", "set", "lo", "up"])
        self.server = NameServer(netns)
        self.addCleanup(self.server.close)
        self.enterContext(open_socket(netns, socket.AF_INET, socket.SOCK_DGRAM)).bind((SILENT, 53))
        self.cluster = self.enterContext(Cluster(2, hosts=["127.0.0.1", "127.0.0.2"], netns=[netns, netns]))
        self.first, self.node = self.cluster
        self.node.join(self.first.init()["join"])
        self.node.runner = ["unshare", "--mount", "sh", "-c", OWN_FILES, str(self.node.dir)]
        self.configure()

    def configure(self, search: str = "corp.test", ndots: int = 1, servers: tuple[str, ...] = (WORKING,),
                  hosts: str = "", order: str = "files dns", timeout: int = 5):
        (self.node.dir / "hosts").write_text(f"127.0.0.1 localhost\n{hosts}\n")
        (self.node.dir / "nsswitch.conf").write_text(f"hosts: {order}\n")
        lines = [*(f"nameserver {s}" for s in servers), f"search {search}", f"options ndots:{ndots} timeout:{timeout}"]
        (self.node.dir / "resolv.conf").write_text("\n".join(lines) + "\n")

    def start(self, *names: str):
        self.node.configure(init_connections=[{"type": "dns", "address": name} for name in names])
        self.node.start()


class SameAsGetent(Site):
    def setUp(self):
        super().setUp()
        self.start()

    def resolve(self, name: str) -> set[str]:
        answer = self.node.ctl("--json", "bootstrap", "resolve", name, check=False)
        found = {address.split("/")[2] for address in answer.json["names"][0]["addresses"]}
        self.assertEqual(answer.code, 0 if found else 1)
        return found

    def compare(self, name: str) -> set[str]:
        system = run([*self.node.runner, "getent", "hosts", name], netns=self.node.netns, check=False)
        expected = {line.split()[0] for line in system.out.splitlines()}
        settings = (self.node.dir / "resolv.conf").read_text()
        self.assertEqual(self.resolve(name), expected, (name, settings, self.server.records, self.server.failing))
        return expected

    def test_random_search_lists_and_zones(self):
        domains, outcomes = ["a.test", "b.test", "c.test"], set()
        for seed in range(150) if LONG else range(60, 90):
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                name = rng.choice(["web1", "web1.fra1", "seed.prod.svc"])
                candidates = [name, *(f"{name}.{domain}" for domain in domains)]
                self.server.records = {(c, A): f"127.1.0.{i}" for i, c in enumerate(candidates) if rng.random() < 0.5}
                self.server.failing = tuple(c for c in candidates if rng.random() < 0.2)
                self.configure(" ".join(rng.sample(domains, rng.randrange(4))) or ".", rng.choice([1, 2, 5]),
                               hosts=f"127.2.0.1 {name}" if rng.random() < 0.2 else "",
                               order=rng.choice(["files dns", "dns files"]))
                outcomes.add(bool(self.compare(name + rng.choice(["", "", "", "."]))))
        self.assertEqual(outcomes, {True, False})

    def test_a_long_search_list_applies_to_addresses_and_txt_records(self):
        self.configure(" ".join(f"d{i}.test" for i in range(9)), ndots=5)
        self.server.records = {("web1.d8.test", A): "127.1.0.1",
                               ("_dnsaddr.prod.svc.d8.test", TXT): "dnsaddr=/ip4/127.1.0.2/tcp/1"}
        self.assertTrue(self.compare("web1"))
        self.assertEqual(self.resolve("prod.svc"), {"127.1.0.2"})
        self.assertEqual(self.resolve("prod.svc."), set())

    def test_the_first_name_server_is_silent(self):
        self.server.records = {("web1.corp.test", A): "127.1.0.1"}
        self.configure(servers=(SILENT, WORKING), timeout=1)
        self.assertTrue(self.compare("web1"))

    @long_test
    def test_two_silent_name_servers_and_three_domains_with_the_default_timeout(self):
        self.server.records = {("web1.c.test", A): "127.1.0.1"}
        self.enterContext(open_socket(self.node.netns, socket.AF_INET, socket.SOCK_DGRAM)).bind((CLOSED, 53))
        self.configure("a.test b.test c.test", servers=(SILENT, CLOSED, WORKING))
        self.assertTrue(self.compare("web1"))

    @long_test
    def test_a_name_server_is_silent_outside_its_own_zone(self):
        self.server.records = {("web1.fra1.corp.test", A): "127.1.0.1"}
        self.server.ignored = {"web1.fra1", "_dnsaddr.web1.fra1"}
        self.assertTrue(self.compare("web1.fra1"))

    def test_resolve_fails_if_any_entry_fails(self):
        self.server.records = {("web1.corp.test", A): "127.1.0.1"}
        for entry, code in (("web1", 0), ("/dns4/web1/tcp/1", 0), ("/dns6/web1/tcp/1", 1)):
            self.node.ctl("bootstrap", "add", entry)
            self.assertEqual(self.node.ctl("bootstrap", "resolve", check=False).code, code, entry)


class Joining(Site):
    def entry(self) -> dict[str, typing.Any]:
        return self.node.ask("bootstrap.list")["entries"][0]

    def wait_for_join_request(self):
        wait_until("the join request", lambda: self.first.ask("member.pending")["pending"])

    def test_the_hosts_file_works_while_every_name_server_is_silent(self):
        self.configure(servers=(SILENT,), hosts="127.0.0.1 web1")
        self.first.start()
        self.start("web1")
        self.wait_for_join_request()
        self.assertNotRegex(self.node.ctl("metrics").out, r'dns_lookups_total.*"timeout"\} [1-9]')

    def test_addresses_do_not_wait_for_txt_records_which_replace_them_later(self):
        self.server.records = {("c.test", A): "127.1.0.1", ("_dnsaddr.c.test", TXT): f"dnsaddr={self.first.addr}"}
        self.server.ignored = {TXT}
        self.start("c.test")
        wait_until("the host's address", lambda: "/ip4/127.1.0.1/tcp/4100" in self.entry()["resolved"])
        self.assertNotRegex(self.node.ctl("metrics").out, r'dns_lookups_total.*"timeout"\} [1-9]')
        self.server.ignored = set()
        wait_until("the record's address", lambda: self.entry()["resolved"] == [self.first.addr])

    def test_a_failed_txt_lookup_is_not_taken_for_missing_records(self):
        self.server.records = {("c.test", A): "127.1.0.1", ("_dnsaddr.c.test", TXT): f"dnsaddr={self.first.addr}"}
        self.start("c.test")
        wait_until("the record's address", lambda: self.entry()["resolved"] == [self.first.addr])
        self.server.failing = ("_dnsaddr.c.test",)
        for command, wanted in (("bootstrap resolve", "The TXT lookup failed"), ("doctor", "lookup of _dnsaddr.c.test failed")):
            printed = self.node.ctl(*command.split(), check=False).out
            self.assertIn(wanted, printed)
            self.assertNotRegex(printed, "No TXT record|has no record")
        wait_until("the failure", lambda: self.node.ctl("bootstrap", "run") and self.entry()["error"])
        self.assertEqual(self.entry()["resolved"], [self.first.addr])

    def test_a_record_does_not_wait_for_a_silent_name_in_another_record(self):
        self.server.records = {("_dnsaddr.c.test", TXT): f"dnsaddr=/dns4/gone.test/tcp/1 dnsaddr={self.first.addr}"}
        self.server.ignored = {A}
        self.first.start()
        self.start("c.test")
        self.wait_for_join_request()
        self.assertNotRegex(self.node.ctl("metrics").out, r'dns_lookups_total.*"timeout"\} [1-9]')

    def test_a_name_that_appears_later_is_found(self):
        self.first.start()
        self.start("web1")
        failed_at = wait_until("the failure", lambda: self.entry()["error"] and self.entry()["asked_at"])
        wait_until("a retry", lambda: self.entry()["asked_at"] != failed_at)
        self.server.records = {("web1.corp.test", A): "127.0.0.1"}
        self.wait_for_join_request()
        self.assertEqual(self.node.log().count("action=bootstrap_failed"), 1)

    def test_a_running_lookup_moves_to_a_new_name_server(self):
        self.server.records = {("web1.corp.test", A): "127.0.0.1"}
        self.configure(servers=(SILENT,))
        self.first.start()
        self.start("web1")
        wait_until("the lookup", lambda: self.entry()["asked_at"])
        self.configure()
        self.node.ctl("bootstrap", "resolve", "web1")
        self.wait_for_join_request()
        self.assertNotIn("bootstrap_failed", self.node.log())
