# SPDX-License-Identifier: Apache-2.0
"""Contacts without a cluster reach each other through relays, by hole punching and by mDNS.
P2POS_LONG=1 adds every pair of NAT types and prints the times."""
import itertools
import os
import time
import unittest

from lib.homes import start_home, transport
from lib.nat import ADDRESS, DOUBLE, KINDS, NO_UDP, PORT, SYMMETRIC, World
from p2pos import PATIENCE, Cluster, Net, Node, ctl, long_test, timed, wait_until

GOAL_S = 10
ALWAYS_RELAYED = [{SYMMETRIC, kind} for kind in (ADDRESS, PORT, SYMMETRIC, DOUBLE, NO_UDP)]
PUNCH_S = 60 + PATIENCE  # a stall can spoil a hole punch, and the next attempt follows after a minute


def share(node: Node) -> dict:
    return node.json("node", "id", "--share")


def wait_for_relayed_address(node: Node) -> str:
    return wait_until("it has a reservation", lambda: "/p2p-circuit/" in (a := share(node)["address"]) and a)


def name_relay(node: Node, *relays: Node) -> None:
    node.ctl("config", "set", "relay.via", "[" + ",".join(f'"{r.addr}"' for r in relays) + "]")


def introduce(a: Node, b: Node) -> None:
    to_a, to_b = wait_for_relayed_address(a), wait_for_relayed_address(b)
    a.ctl("contact", "add", to_b, "--name", "bob")
    b.ctl("contact", "add", to_a, "--name", "alice")


class BehindRouters(unittest.TestCase):
    def test_a_hole_is_punched_with_each_at_a_relay_of_its_own(self) -> None:
        with World(2, [PORT, PORT]) as w, Cluster() as c:
            relays = [start_home(c, netns=name, host=host, relay={"clients": 4}) for name, host in zip(w.public, w.hosts, strict=True)]
            a, b = (start_home(c, netns=name, relay={"via": [r.addr]}) for name, r in zip(w.private, relays, strict=True))
            introduce(a, b)
            wait_until("the connection is direct", lambda: transport(a, "bob") not in (None, "relay"), PUNCH_S)
            for relay in relays:
                relay.stop()
            a.ctl("msg", "send", "bob", "no relay is needed now", "--wait", "delivered")

    def test_a_hole_is_punched_after_an_invitation(self) -> None:
        with World(1, [PORT, PORT]) as w, Cluster() as c:
            relay = start_home(c, netns=w.public[0], host=w.hosts[0], relay={"clients": 4})
            a, b = (start_home(c, netns=name) for name in w.private)
            self.assertIn("does not work from outside", a.ctl("contact", "invite", "--as", "alice").out)
            invited = a.json("contact", "invite", "--as", "alice", "--relay", relay.addr)
            self.assertIsNone(invited["only_here"])
            b.ctl("contact", "accept", invited["invitation"], "--as", "bob", "--no-relay")
            self.assertNotIn("via", b.config.get("relay", {}))
            a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
            wait_until("the connection is direct", lambda: transport(a, "bob") not in (None, "relay"), PUNCH_S)

    def test_symmetric_nats_chat_and_send_files_through_the_relay(self) -> None:
        with World(1, [SYMMETRIC, SYMMETRIC]) as w, Cluster() as c:
            relay = start_home(c, netns=w.public[0], host=w.hosts[0], relay={"clients": 4})
            a, b = (start_home(c, netns=name, file={"accept": "contacts"}) for name in w.private)
            self.assertIsNone(share(relay)["only_here"])
            self.assertEqual(share(a)["only_here"], "no_public_address")
            self.assertIn("does not work from outside", a.ctl("node", "id", "--share").out)
            for node in (a, b):
                name_relay(node, relay)
            introduce(a, b)
            self.assertIsNone(share(a)["only_here"])
            a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
            photo = a.dir / "photo.jpg"
            photo.write_bytes(os.urandom(400_000))  # more than relay.data
            a.ctl("file", "send", photo, "bob")
            self.assertEqual((b.dir / "inbox" / photo.name).read_bytes(), photo.read_bytes())
            self.assertEqual(transport(b, "alice"), "relay")

            relay.stop()
            wait_until("it says why", lambda: share(a)["only_here"] == "relay_unreachable")
            wait_until("the contact is offline", lambda: transport(a, "bob") is None)
            relay.start()
            wait_until("the contact is online again", lambda: transport(a, "bob") == "relay")

    @timed
    @long_test
    def test_every_pair_of_nat_types(self) -> None:
        for kinds in itertools.combinations_with_replacement(KINDS, 2):
            with self.subTest(kinds=kinds), World(1, list(kinds)) as w, Cluster() as c:
                relay = start_home(c, netns=w.public[0], host=w.hosts[0], relay={"clients": 4})
                a, b = (start_home(c, netns=name) for name in w.private)
                began = time.monotonic()
                for node in (a, b):
                    name_relay(node, relay)
                introduce(a, b)
                a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
                delivered, direct = time.monotonic() - began, "not expected"
                if set(kinds) not in ALWAYS_RELAYED:
                    wait_until("the connection is direct", lambda a=a: transport(a, "bob") not in (None, "relay"))
                    direct = f"{time.monotonic() - began:.1f} s"
                print(f"{kinds[0]:>10} {kinds[1]:>10}  delivered {delivered:.1f} s, direct {direct}", flush=True)
                self.assertLess(delivered, GOAL_S)


class OnOneRelay(unittest.TestCase):
    def test_contacts_find_each_other_by_peer_id(self) -> None:
        with Cluster() as c:
            relay = start_home(c, relay={"clients": 4})
            a, b = (start_home(c, relay={"via": [relay.addr]}) for _ in range(2))
            for node, other, name in ((a, b, "bob"), (b, a, "alice")):
                node.ctl("contact", "add", other.peer_id, "--name", name)
            a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")


class OnOneNetwork(unittest.TestCase):
    def test_contacts_find_each_other_by_peer_id_with_mdns(self) -> None:
        with Net(2) as net, Cluster() as c:
            a, b = (start_home(c, netns=name, discover={"mdns": "on"}) for name in net.names)
            b.ctl("contact", "add", a.peer_id, "--name", "alice")
            a.ctl("contact", "add", b.peer_id, "--name", "bob")
            wait_until("they are connected", lambda: transport(a, "bob"))
            a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")


class WithoutACluster(unittest.TestCase):
    def test_a_cluster_can_be_created_later(self) -> None:
        with Cluster() as c:
            a, b = start_home(c, file={"accept": "ask"}), start_home(c)
            a.ctl("contact", "add", b.addr, "--name", "bob")
            b.ctl("contact", "add", a.addr, "--name", "alice")
            again = ("--json", "init", "--no-cluster", "--data-dir", a.dir)
            self.assertFalse(ctl(*again).json["changed"])
            self.assertEqual(a.config["file"], {"accept": "ask"})
            self.assertEqual(ctl(*again, "--cluster", "demo", check=False).code, 64)
            a.stop()
            a.init()
            self.assertEqual(a.config["file"], {"accept": "ask"})
            self.assertEqual(ctl(*again, check=False).code, 73)
            a.start()
            a.wait_state("healthy")
            a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")

    def test_the_settings_are_kept_until_the_node_has_joined(self) -> None:
        with Cluster(2) as c:
            founder, node = c
            setup = ("--json", "init", "--no-cluster", "--data-dir", node.dir)
            ctl(*setup)
            node.configure(file={"accept": "ask"})
            for changed in (True, False):
                self.assertEqual(ctl(*setup, "--listen", node.listen).json["changed"], changed)
            ctl("join", founder.init()["join"], "--data-dir", node.dir)
            self.assertEqual([node.config[key] for key in ("cluster_id", "listen", "file")],
                             ["demo", [node.listen], {"accept": "ask"}])


class Limits(unittest.TestCase):
    def setUp(self) -> None:
        self.homes = self.enterContext(Cluster())
        self.cluster = self.enterContext(Cluster(2)).form()
        self.relay, self.member = self.cluster

    def wait_for_refusal(self, node: Node) -> None:
        node.wait_log("relay_place_refused")
        self.assertNotIn("/p2p-circuit", share(node)["address"])

    def start_client(self) -> Node:
        return start_home(self.homes, relay={"via": [self.relay.addr]}, log={"level": "debug"})

    def test_a_relay_serves_only_as_many_clients_as_it_allows(self) -> None:
        early = self.start_client()
        self.wait_for_refusal(early)
        self.assertEqual(share(early)["only_here"], "relay_refused")
        early.stop()
        self.relay.ctl("config", "set", "relay.clients", "1")
        client = self.start_client()
        wait_for_relayed_address(client)
        self.assertEqual(share(client)["only_here"], "relay_private")
        self.wait_for_refusal(self.start_client())
        self.assertEqual(self.relay.json("member", "pending")["pending"], [])
        told = client.json("peer", "identify", self.relay.peer_id)["protocols"]
        self.assertEqual([p for p in told if p.startswith("/p2pos/")], [])
        self.relay.ctl("config", "set", "relay.clients", "0")
        wait_until("the client loses its reservation", lambda: "/p2p-circuit" not in share(client)["address"])

    def test_a_client_reaches_a_member_only_as_its_contact(self) -> None:
        relay, member = self.relay, self.member
        relay.ctl("config", "set", "relay.clients", "4")
        member.ctl("config", "set", "relay.use", "on")
        name_relay(member, relay)
        address = wait_for_relayed_address(member)
        self.assert_only_a_contact_gets_through(address)

    def assert_only_a_contact_gets_through(self, address: str) -> None:
        member = self.member
        client = self.start_client()
        wait_for_relayed_address(client)

        def is_refused() -> bool:
            client.ctl("contact", "add", address, "--name", "server")
            return "not_a_member" in member.log()
        wait_until("the member refuses the unknown peer", is_refused)
        member.ctl("contact", "add", client.peer_id, "--name", "alice")
        client.ctl("msg", "send", "server", "hello", "--wait", "delivered")

    def test_naming_a_relay_does_not_open_a_member_through_another_one(self) -> None:
        relay, member = self.relay, self.member
        relay.ctl("config", "set", "relay.clients", "4")
        name_relay(member, start_home(self.homes))  # it grants no reservation
        member.ctl("config", "set", "relay.use", "on")
        address = f"{relay.addr}/p2p-circuit/p2p/{member.peer_id}"
        self.assert_only_a_contact_gets_through(address)

    def test_a_removed_voter_that_is_still_needed_connects_through_a_relay(self) -> None:
        member, removed = self.cluster
        relay = start_home(self.homes, relay={"clients": 4})
        wait_until("both vote", lambda: all(len((s := node.status()["lease_status"])["voters"]) == 2 and s["phase"] == "agreed"
                                            for node in self.cluster))
        draft = member.ctl("member", "plan", "--remove", removed.peer_id).out
        signed = ctl("member", "sign", "-", "--admin-key", self.cluster.admin_key, "--yes", stdin=draft).out
        removed.stop()
        ctl("member", "publish", "-", "--to", member.addr, "--force", stdin=signed)
        member.stop()
        for node in self.cluster:  # on new ports, only the relay connects them
            node.configure(listen=["127.0.0.1:0"], relay={"via": [relay.addr]})
        member.start()
        removed.configure(init_connections=[{"type": "multiaddr", "address": wait_for_relayed_address(member)}])
        self.assertEqual(len(member.status()["lease_status"]["voters"]), 2)
        removed.start()
        wait_until("the removal is complete", lambda: len(member.status()["lease_status"]["voters"]) == 1)

    def test_a_client_cannot_call_a_member_that_has_named_no_relay(self) -> None:
        relay = self.relay
        relay.ctl("config", "set", "relay.clients", "4")
        # A member makes reservations at relays that it has dialled.
        hidden = self.cluster.add()
        hidden.join(self.cluster.join_string)
        hidden.configure(relay={"use": "on"})
        hidden.start()
        self.cluster.approve(hidden.peer_id)
        hidden.wait_log("relay_place")
        client = self.start_client()
        wait_for_relayed_address(client)
        hidden.ctl("contact", "add", client.peer_id)
        client.ctl("contact", "add", f"{relay.addr}/p2p-circuit/p2p/{hidden.peer_id}", "--name", "hidden")
        wait_until("the dial fails", lambda: client.json("contact", "show", "hidden")["contact"]["error"])
        self.assertIsNone(transport(client, "hidden"))
