# SPDX-License-Identifier: Apache-2.0
"""Servers whose public address is on a router: a cloud VM behind one-to-one NAT, or a home with a forwarded port."""
import base64
import json
import re
import unittest

from lib.advice import Console, find_hint, runs
from lib.name_server import TXT, WORKING, A, NameServer
from lib.namespaces import run_ip
from lib.nat import INSIDE, PORT, World, connections
from p2pos import PATIENCE, Cluster, Node, ctl, long_test, run, wait_until

PUBLIC, PRIVATE = "45.9.1.1", f"{INSIDE}.2"
RECORDS = ("_dnsaddr.demo.test", TXT)
ANNOUNCE = ("within one network, publish the output of \"bootstrap records\"; behind NAT, set the public address and repeat this "
            "check: p2posctl config set announce '[\"ADDRESS\"]'")
LAN = "add that node's LAN address if it is behind the same router: p2posctl bootstrap add ADDRESS"
STALE = "announce the current address: p2posctl config set announce '[\"ADDRESS\"]'"
RELOAD = "The configuration has changed. If the node is running: p2posctl node reload"


def find_records(text: str) -> str:
    return " ".join(re.findall(r'^_dnsaddr\.demo\.test\. IN TXT "(.*)"$', text, re.MULTILINE))


def list_entries(node: Node) -> str:
    coded = node.json("node", "join-string")["join"].removeprefix("p2pos-join://")
    return " ".join(json.loads(base64.urlsafe_b64decode(coded + "=="))["bootstrap"])


class Forwarded(unittest.TestCase):
    """The first router forwards everything from outside to its server, and has no hairpin NAT."""

    def build(self, homes: int = 0) -> None:
        self.world = self.enterContext(World(0, [PORT] * (1 + homes)))
        self.cluster = self.enterContext(Cluster())
        self.records = {("vm.demo.test", A): PUBLIC}
        run(["nft", f'add rule ip nat in iifname "wan" dnat to {PRIVATE}'], netns=self.world.routers[0][0])
        self.first = self.add(self.world.private[0])

    def add(self, netns: str) -> Node:
        server = NameServer(netns)
        server.records = self.records
        self.addCleanup(server.close)
        return self.cluster.add(host="0.0.0.0", netns=netns)

    def add_neighbour(self) -> Node:
        router, netns = self.world.routers[0][0], f"{self.world.tag}b"
        self.world.add_namespace(netns)
        self.world.add_veth(netns, "eth0", f"{INSIDE}.3/24", router, "lan2")
        run_ip(router, "addr flush dev lan", "link add br0 up type bridge", "link set lan master br0",
               "link set lan2 master br0", f"addr add {INSIDE}.1/24 dev br0")
        run_ip(netns, f"route add default via {INSIDE}.1")
        return self.add(netns)

    def start(self, node: Node) -> None:
        node.configure(dns={"servers": [WORKING]})
        node.start()

    def create_cluster(self, *options: str) -> str:
        made = self.first.init("demo", "--dns", "demo.test", *options)
        self.records[RECORDS] = find_records("\n".join(made["dns"]))
        self.start(self.first)
        return str(made["join"])

    def admit(self, join: str, *nodes: Node) -> None:
        for node in nodes:
            node.join(join)
            self.start(node)
        self.cluster.approve(*(node.peer_id for node in nodes))
        self.cluster.wait_mesh()

    def check_dns(self) -> str:
        checks = self.first.json("doctor", "--first-node", check=False)["checks"]
        return "\n".join(" ".join(map(str, check.values())) for check in checks if check["name"] == "dns")

    @runs(ANNOUNCE)
    def test_init_and_doctor_lead_from_private_records_to_public_ones(self):
        self.build()
        console = Console(self.first, place=self.first.dir, ADDRESS=PUBLIC)
        init = "p2posctl init --cluster demo --dns demo.test. --out $NODE/admin"
        made = console.type(init)
        self.assertIn("in the DNS records is private", made.err)
        self.assertIn(f"p2posd --data-dir '{self.first.dir}'", made.out)
        self.start(self.first)
        private = find_records(made.out)
        self.records[RECORDS] = private.replace(PRIVATE, PUBLIC)
        self.assertRegex(self.check_dns(), "^dns ok .* no peer has confirmed")
        self.records[RECORDS] = private
        warning = self.check_dns()
        self.assertRegex(warning, "^dns warn .* private")
        self.assertNotIn(PRIVATE, warning)
        console.follow(warning)
        self.assertRegex(self.check_dns(), "^dns warn .* bootstrap records demo.test")
        self.assertEqual(find_records(self.first.ctl("bootstrap", "records").out), private.replace(PRIVATE, PUBLIC))
        self.records[RECORDS] = private.replace(PRIVATE, "45.9.1.2")
        self.assertRegex(self.check_dns(), "^dns warn .* at /ip4/45.9.1.2/")

        made = console.type(f"{init} --announce vm.demo.test")
        self.assertNotIn("private", made.err)
        self.assertIn("/dns/vm.demo.test/tcp/4100", self.first.json("node", "addresses")["announce"])
        self.records[RECORDS] = find_records(made.out)
        self.assertRegex(self.check_dns(), "^dns ok .* 2 records")

    def test_private_records_are_correct_in_a_private_cluster(self):
        self.build()
        second = self.add_neighbour()
        self.admit(self.create_cluster(), second)
        wait_until("doctor accepts the records", lambda: self.check_dns().startswith("dns ok"))

    @runs(STALE)
    def test_doctor_reports_an_announced_address_at_which_no_member_sees_the_node(self):
        self.build()
        self.admit(self.create_cluster(), self.add_neighbour())
        self.first.ctl("config", "set", "announce", f'["{PUBLIC}"]')  # a member in the LAN cannot tell
        self.assertNotIn("WARN  announce", self.first.ctl("doctor", check=False).out)
        self.first.ctl("config", "set", "announce", '["172.31.7.7"]')  # as of a load balancer
        wait_until("the member has reported what it sees", lambda: self.first.json("node", "addresses")["stale_announce"])
        self.assertNotIn("announce_outdated", str(self.first.status()["problems"]))
        self.first.ctl("config", "set", "announce", f'["{INSIDE}.77"]')
        wait_until("it is a problem", lambda: "announce_outdated" in str(self.first.status()["problems"]))
        report = self.first.ctl("doctor", check=False)
        self.assertIn("WARN  announce", report.out)
        self.assertIn(f"announces /ip4/{INSIDE}.77/", report.out)
        Console(self.first, ADDRESS=PRIVATE).follow(find_hint(STALE, report))
        self.assertNotIn("announce_outdated", str(self.first.status()["problems"]))
        self.assertNotIn("WARN  announce", self.first.ctl("doctor", check=False).out)

    def test_a_second_server_in_the_same_home_joins_and_reconnects(self):
        self.build()
        second = self.add_neighbour()
        self.admit(self.create_cluster("--announce", PUBLIC), second)
        for nodes in ([self.first], [second, self.first]):
            for node in nodes:
                node.stop()
            for node in nodes:
                node.start()
            self.cluster.wait_mesh()
        self.assertIn(PRIVATE, list_entries(self.first))
        wait_until("the second server's string also works outside", lambda: PUBLIC in list_entries(second))

        self.assertNotIn(PRIVATE, self.records[RECORDS])
        self.assertNotIn(PRIVATE, self.first.ctl("node", "id", "--share").out)
        self.assertNotIn(PRIVATE, str(self.first.json("node", "addresses")["announce"]))
        self.first.ctl("config", "set", "net.ignore_networks", f'["{INSIDE}.0/24"]')
        self.assertNotIn(PRIVATE, list_entries(self.first))

    @runs(LAN)
    def test_explain_advises_the_lan_address_if_the_record_is_correct(self):
        self.build()
        second = self.add_neighbour()
        second.join(self.create_cluster("--announce", PUBLIC))
        second.configure(init_connections=[{"type": "dns", "address": "demo.test"}])
        self.start(second)
        wait_until("explain has the advice", lambda: LAN in second.ctl("explain", check=False).out)
        Console(second, ADDRESS=PRIVATE).follow(LAN)
        self.cluster.approve(second.peer_id)
        second.stop()
        second.start()
        self.cluster.wait_mesh()

    @long_test
    def test_explain_in_another_home_names_the_blocked_public_address(self):
        self.build(homes=1)
        home = self.add(self.world.private[1])
        run_ip(home.netns, f"addr del {PRIVATE}/24 dev eth0", f"addr add {INSIDE}.9/24 dev eth0", f"route add default via {INSIDE}.1")
        self.world.open(0)  # removes the forwarding
        home.join(self.create_cluster("--announce", PUBLIC))
        self.start(home)
        wait_until("explain names it", lambda: f"no reply from the bootstrap address /ip4/{PUBLIC}/" in home.ctl("explain", check=False).out,
                   3 * PATIENCE)  # several dials must time out

    def connect_two_homes(self, address: str) -> None:
        self.build(homes=2)
        one, two = map(self.add, self.world.private[1:])
        self.admit(self.create_cluster("--announce", address), one, two)
        wait_until("the homes are connected directly", lambda: connections(one).get(two.peer_id, "relay") != "relay")
        self.assertRegex(self.check_dns(), "^dns ok ")
        self.assertEqual(self.first.json("node", "addresses")["stale_announce"], [])
        self.assertEqual(find_records(one.ctl("bootstrap", "records").out), self.records[RECORDS])
        self.assertRegex(one.ctl("doctor", check=False).out, "ok +dns")

        for node in self.cluster:
            node.stop()
        self.records[RECORDS] = f"dnsaddr=/ip4/45.9.1.2/tcp/4100/p2p/{self.first.peer_id}"  # its former address
        self.first.start()
        for announce in ("[]", '["45.9.1.2"]'):
            self.first.ctl("config", "set", "announce", announce)
            self.assertRegex(self.check_dns(), "^dns warn .* at /ip4/45.9.1.2/.* no other member is connected")

    @long_test
    def test_two_homes_meet_at_an_announced_ip_address(self):
        self.connect_two_homes(PUBLIC)

    def test_two_homes_meet_at_an_announced_host_name(self):
        self.connect_two_homes("vm.demo.test")


class TypedAddresses(unittest.TestCase):
    def test_announce_is_stored_as_multiaddrs_with_the_port_of_the_file(self):
        with Cluster(3) as c:
            commands = (["init", "--cluster", "demo", "--out", c[0].dir / "admin"], ["join", c[0].init()["join"]], ["init", "--no-cluster"])
            for node, command in zip(c, commands, strict=True):
                if node is not c[0]:
                    ctl("init", "--no-cluster", "--data-dir", node.dir, "--listen", node.listen)
                announce = (*command, "--data-dir", node.dir, "--announce")
                ctl(*announce, "127.0.0.7")
                stored = [f"/ip4/127.0.0.7/udp/{node.port}/quic-v1", f"/ip4/127.0.0.7/tcp/{node.port}"]
                self.assertEqual(node.config["announce"], stored)
                node.configure(listen=["127.0.0.1:0"])
                self.assertIn("needs a port", ctl(*announce, "127.0.0.8", check=False).err)
                node.configure(proxy={"url": "socks5h://127.0.0.1:1", "hide_addresses": True})
                self.assertIn("must be empty", ctl(*announce, "127.0.0.8:4100", check=False).err)
                self.assertEqual(node.config["announce"], stored)

    @runs(RELOAD)
    def test_a_repeated_join_makes_a_running_member_announce_the_new_address(self):
        with Cluster(2) as c:
            c.form()
            n = c[1]
            n.join(c.join_string, "--announce", "127.0.0.7")
            self.assertIn(f"/ip4/127.0.0.7/tcp/{n.port}", n.json("node", "addresses")["announce"])
            unheard = ctl("--socket", n.dir / "other.sock", "join", c.join_string, "--data-dir", n.dir, "--announce", "127.0.0.8")
            self.assertIn("127.0.0.8", n.ctl("config", "diff").out)
            Console(n).follow(find_hint(RELOAD, unheard))
            self.assertIn(f"/ip4/127.0.0.8/tcp/{n.port}", n.json("node", "addresses")["announce"])

    def test_commands_accept_a_host_and_port(self):
        with Cluster(2) as c:
            first, second = c
            join = first.init()["join"]
            second.join(join)
            for is_new in (True, False):
                self.assertEqual(second.join(join, "--announce", second.host)["changed"], is_new)
            second.configure(init_connections=[])
            first.start()
            second.start()
            self.assertIn(f"/ip4/{second.host}/tcp/{second.port}", second.json("node", "addresses")["announce"])
            second.ctl("bootstrap", "add", first.listen)
            c.approve(second.peer_id)
            c.wait_mesh()
            self.assertTrue(second.json("bootstrap", "disable", first.listen)["changed"])
            self.assertEqual(second.json("peer", "connect", f"{first.peer_id}@{first.listen}")["peer"]["peer_id"], first.peer_id)
            self.assertRegex(second.ctl("peer", "connect", "127.0.0.1:70000", check=False).err,
                             "(?s)has a port that is not .* peer connect --help")
            rsa = first.ctl("contact", "add", "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N", check=False)
            self.assertEqual(rsa.code, 64)
            self.assertIn("only Ed25519", rsa.err)
