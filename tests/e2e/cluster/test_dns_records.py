# SPDX-License-Identifier: Apache-2.0
"""The DNS records that p2posctl prints lead to the cluster, and `doctor` compares the published ones with it."""
import base64
import json
import re
import unittest

from lib.advice import Console, find_hint, runs
from lib.archives import generate, read_config
from p2pos import Cluster, Node, ctl, free_port, strangers, wait_until
from test_dns import Server

CACHE = 'a resolver may cache "no such name"'
PUBLISH = "publish the output of: p2posctl bootstrap records %s"
NAME = "name the domain: p2posctl bootstrap records NAME"
ANNOUNCE = "set an address at which new servers reach this node: p2posctl config set announce '[\"ADDRESS\"]'"


def read_zone(text: str) -> list[tuple[str, str]]:
    """Returns the name and text of each record. Every line must be one."""
    records = re.findall(r'^(_dnsaddr\.\S+)\. IN TXT "(dnsaddr=\S+)"$', text, re.MULTILINE)
    assert len(records) == len(text.splitlines()), text
    return records


def list_peers(records: list[tuple[str, str]]) -> set[str]:
    return {text.rpartition("/")[2] for _, text in records}


def list_names(join: str) -> list[str]:
    entries = json.loads(base64.urlsafe_b64decode(join.removeprefix("p2pos-join://") + "=="))["bootstrap"]
    return [entry for entry in entries if not entry.startswith("/")]


def print_records(node: Node, *name: str) -> list[tuple[str, str]]:
    return read_zone(node.ctl("bootstrap", "records", *name).out)


class Printing(unittest.TestCase):
    def test_a_new_server_finds_the_cluster_through_the_records_after_the_first_has_gone(self):
        with Cluster(3) as c:
            c.form()
            records = print_records(c[1], "c.test")
            self.assertEqual(list_peers(records), {n.peer_id for n in c})
            self.assertEqual(sorted("quic-v1" in text for _, text in records), [False, False, True, True])
            c[0].stop()
            with Server(records) as server:
                new = c.add()
                new.join(c.join_string)
                new.configure(dns={"servers": [server.address]}, init_connections=[{"type": "dns", "address": "c.test"}])
                new.start()
                self.assertIn("not a member", new.ctl("--wait-daemon", "bootstrap", "records", check=False).err)
                wait_until("the request arrives", lambda: new.peer_id in c[1].ctl("--json", "member", "pending").out)

    def test_a_repeated_init_stores_the_name_also_after_the_keys_were_moved_away(self):
        with Cluster(1) as c:
            n = c.form(dns={"servers": [f"127.0.0.1:{free_port()}"]})[0]
            init = ("--json", "init", "--cluster", "demo", "--data-dir", n.dir, "--out", n.dir / "admin")
            for is_new in (True, False):
                made = ctl(*init, "--dns", "c.test").json
                self.assertEqual((made["changed"], made["dns"]), (is_new, n.json("bootstrap", "records")["records"]))
            (n.dir / "admin").rename(c.dir / "safe")
            made = ctl(*init, "--dns", "d.test").json
            self.assertEqual(made["dns"], n.json("bootstrap", "records")["records"])
            self.assertEqual(made["join"], n.json("node", "join-string")["join"])
            self.assertEqual(list_names(made["join"]), ["d.test", "c.test"])
            self.assertEqual((made["files"]["admin_key"], (n.dir / "admin").exists()), (None, False))
            self.assertEqual(ctl(*init, "--dns", "d.test", "--show-bundle", check=False).code, 73)
            joined = c.add()
            joined.join(made["join"])
            self.assertEqual(ctl(*init[:4], "--data-dir", joined.dir, "--dns", "d.test", check=False).code, 73)
            n.configure(init_connections=[{"type": "dns", "address": f"n{i}.test"} for i in range(64)])
            self.assertEqual(ctl(*init, "--dns", "d.test", check=False).code, 78)

    def test_a_generated_cluster_gets_the_name_and_records_for_its_voters(self):
        hosts = "worker 10.0.0.9 non-voting\n" + "".join(f"web{i} 10.0.0.{i}\n" for i in range(1, 4))
        with Cluster() as c:
            made = generate(c.dir / "out", hosts, "--dns", "c.test").json
            self.assertEqual(list_peers(read_zone("\n".join(made["dns"]))), {s["peer_id"] for s in made["servers"][1:]})
            self.assertEqual(read_config(made["servers"][0])["init_connections"][0], {"type": "dns", "address": "c.test"})
            again = ctl("init", "--cluster", "demo", "--hosts", "-", "--out", c.dir / "out", stdin=hosts)
            self.assertIn("\n".join(made["dns"]), again.out)
            self.assertEqual(generate(c.dir / "out", hosts, "--dns", "d.test", check=False).code, 73)

    @runs(NAME, ANNOUNCE)
    def test_init_the_records_join_strings_and_invitations_agree(self):
        with Cluster(1) as c:
            n = c[0]
            made = n.init("demo", "--dns", "c.test")
            n.configure(dns={"servers": [f"127.0.0.1:{free_port()}"]})
            n.start().wait_state("healthy")
            self.assertEqual(n.json("bootstrap", "records")["records"], made["dns"])
            self.assertEqual(n.json("node", "join-string")["join"], made["join"])

            n.ctl("config", "set", "init_connections", "[]")
            refused = n.ctl("bootstrap", "records", check=False)
            self.assertIn("_dnsaddr.d.test.", Console(n, NAME="d.test").follow(find_hint(NAME, refused))[0].out)
            self.assertEqual(n.ctl("bootstrap", "records", "no name", check=False).code, 64)
            for entry in ("added.test", "/dnsaddr/nested.test", "off.test"):
                n.ctl("bootstrap", "add", entry)
            n.ctl("bootstrap", "disable", "off.test")
            for command in (["node", "join-string"], ["invite"]):
                self.assertEqual(list_names(n.json(*command)["join"]), ["added.test", "nested.test"])
            self.assertEqual(print_records(n)[0][0], "_dnsaddr.added.test")

            n.ctl("config", "set", "announce", '["/dnsaddr/added.test"]')
            Console(n, ADDRESS="127.0.0.9").follow(find_hint(ANNOUNCE, n.ctl("bootstrap", "records", check=False)))
            self.assertIn("/127.0.0.9/", print_records(n)[0][1])


class Doctor(unittest.TestCase):
    def setUp(self):
        self.port = free_port()

    def use_name(self, node: Node) -> None:
        node.configure(dns={"servers": [f"127.0.0.1:{self.port}"]},
                       init_connections=[*node.config["init_connections"], {"type": "dns", "address": "c.test"}])

    def check(self, node: Node, records: list[tuple[str, str]]) -> str:
        with Server(records, port=self.port):
            checks = node.json("doctor", check=False)["checks"]
        return "\n".join(f"{c['result']} {c['text']}: {c.get('fix')}" for c in checks if c["name"] == "dns")

    def test_the_records_are_compared_with_the_membership(self):
        with Cluster(3) as c:
            c.form(dns={"servers": [f"127.0.0.1:{self.port}"]})
            n, other, retired = c
            self.use_name(n)
            n.ctl("node", "reload")
            printed = print_records(n)
            self.assertRegex(self.check(n, printed), "^ok [^\n]*$")
            fifth = ("_dnsaddr.c.test", f"dnsaddr={other.addr.replace('/ip4/127.0.0.1', '/dns4/localhost')}")
            self.assertRegex(self.check(n, [*printed, fifth]), r"^warn .* need 5\d\d bytes.* bootstrap records c.test$")
            moved = ("_dnsaddr.c.test", f"dnsaddr={other.addr.replace('127.0.0.1', '127.0.0.77')}")
            self.assertRegex(self.check(n, [moved]), f"^warn .* {other.peer_id} at /ip4/127.0.0.77/.* another address.*$")

            n.ctl("member", "remove", retired.peer_id, "--admin-key", c.admin_key, "--yes")
            self.assertRegex(self.check(n, printed), f"^warn .* {retired.peer_id} .* not a member: .* bootstrap records c.test")
            only = [record for record in printed if retired.peer_id in record[1]]
            self.assertRegex(self.check(n, only), "^fail .* no record leads to the cluster")
            self.assertRegex(self.check(n, print_records(n)), "^ok [^\n]*$")

            joining = c.add()
            joining.join(c.join_string)
            self.use_name(joining)
            self.assertRegex(self.check(joining.start(), printed), "^ok [^\n]*$")

    @runs(PUBLISH)
    def test_the_verdict_warns_while_no_record_leads_to_a_member(self):
        def publish(records: list[tuple[str, str]]) -> dict[str, str]:
            def has_result() -> bool:
                n.ctl("bootstrap", "run")
                listed = n.ctl("--json", "bootstrap", "list").out
                return all(text.removeprefix("dnsaddr=") in listed for _, text in records)
            with Server(records, port=self.port):
                wait_until("it has looked the name up", has_result, pause=0.1)
                return {p["code"]: p["remedy"] for p in n.status()["problems"] if p["level"] == "warning"}

        with Cluster(3) as c:
            n, other, _ = c.form(dns={"servers": [f"127.0.0.1:{self.port}"]})
            self.use_name(n)
            n.ctl("node", "reload")
            moved, former, correct = (("_dnsaddr.c.test", f"dnsaddr={address}") for address in (
                other.addr.replace("127.0.0.1", "127.0.0.77"), other.addr.replace(other.peer_id, strangers(1)[0]), other.addr))
            remedy = publish([moved, former])["records_outdated"]
            self.assertIn(other.peer_id, Console(n).follow(remedy)[0].out)
            self.assertNotIn("records_outdated", publish([moved, former, correct]))

    def test_missing_records_may_be_in_the_negative_cache(self):
        with Cluster(1) as c:
            n = c[0]
            n.init()
            self.use_name(n)
            n.start()
            for hosts, code in (([], 1), ([("c.test", "127.0.0.77")], 0)):
                with Server([("c.test", "v=spf1 -all")], hosts=hosts, port=self.port):
                    self.assertRegex(n.ctl("doctor", "--first-node", check=False).out, f"FAIL +dns .*{CACHE}")
                    answer = n.ctl("bootstrap", "resolve", check=False)
                    self.assertEqual((answer.code, CACHE in answer.out), (code, True))
                    self.assertEqual("only the name's host addresses" in answer.out, bool(hosts))
            with Server(print_records(n), hosts=hosts, port=self.port):
                self.assertNotIn(CACHE, n.ctl("bootstrap", "resolve").out)
                self.assertFalse(n.json("bootstrap", "resolve")["names"][0]["host_only"])
