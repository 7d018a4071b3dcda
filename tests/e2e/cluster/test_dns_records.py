# SPDX-License-Identifier: Apache-2.0
"""The DNS records that p2posctl prints lead to the cluster, and `doctor` compares the published ones with it."""
import base64
import json
import re
import unittest

from lib.advice import Console, find_hint, runs
from p2pos import Cluster, Node, free_port, wait_until
from test_dns import Server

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
                self.assertIn("not a member", new.ctl("--wait", "bootstrap", "records", check=False).err)
                wait_until("the request arrives", lambda: new.peer_id in c[1].ctl("--json", "member", "pending").out)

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
