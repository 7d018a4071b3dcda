# SPDX-License-Identifier: Apache-2.0
"""Invitations and requests, with `p2posctl contact invite`, `accept` and `requests`."""
import contextlib
import random
import threading
import unittest
from collections.abc import Iterator

from lib.advice import Console, find_hint, mark_followed, runs
from lib.homes import start_home, transport
from p2pos import Cluster, Node, long_test, timed, wait_until
from test_dns import Server

SEND = ("Send it over a private channel. The other person runs, with their own name:\n"
        "  p2posctl contact accept --as NAME %s\n")
DECIDE = "To accept one: p2posctl contact accept ID\nTo refuse one: p2posctl contact block ID\n"
LIST = "list the requests: p2posctl contact requests"
OTHER_NODE = "run this command on the other person's node"
REVOKE = "revoke them: p2posctl contact invite --revoke"


def invite(node: Node, *options: str) -> str:
    return node.json("contact", "invite", "--as", "alice", *options)["invitation"]


def requests(node: Node) -> dict:
    return {r["peer_id"]: r["claimed_name"] for r in node.json("contact", "requests")["requests"]}


def names(node: Node) -> dict:
    return {c["peer_id"]: c["name"] for c in node.json("contact", "list")["contacts"]}


@contextlib.contextmanager
def stall_at_random(node: Node, seed: int) -> Iterator[None]:
    rng, is_done = random.Random(seed), threading.Event()

    def stall() -> None:
        while not is_done.wait(rng.random() * 0.01):
            node.freeze()
            is_done.wait(rng.random() ** 3 * 0.3)
            node.thaw()
    thread = threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()


class Invitations(unittest.TestCase):
    def setUp(self) -> None:
        self.homes = self.enterContext(Cluster())

    @runs(SEND, OTHER_NODE)
    def test_an_invitation_carries_the_relay_and_both_names(self) -> None:
        relay = start_home(self.homes, relay={"clients": 8})
        a, b, unknown = (start_home(self.homes) for _ in range(3))
        printed = a.ctl("contact", "invite", "--as", "Алиса", "--relay", relay.addr)
        mistake = a.ctl("contact", "accept", printed.out.partition("NAME ")[2].split()[0], check=False)
        self.assertEqual(mistake.code, 64)
        Console(b).follow(find_hint(SEND, printed), words={"NAME": "小明"})
        mark_followed(find_hint(OTHER_NODE, mistake))
        self.assertEqual((names(a), names(b)), ({b.peer_id: "小明"}, {a.peer_id: "Алиса"}))
        self.assertEqual(b.config["relay"]["via"], [relay.addr])
        b.ctl("msg", "send", "Алиса", "hello", "--wait", "delivered")
        a.ctl("msg", "send", "小明", "hello", "--wait", "delivered")

        through_relay = f"{relay.addr}/p2p-circuit/p2p/{a.peer_id}"
        unknown.ctl("contact", "add", through_relay)
        wait_until("the request is listed", lambda: requests(a) == {unknown.peer_id: unknown.json("node", "id")["name"]})
        a.ctl("contact", "invite", "--revoke")
        wait_until("the relayed connection is closed", lambda: transport(unknown, a.peer_id) != "relay")
        start_home(self.homes).ctl("contact", "add", through_relay)
        wait_until("the relay admits only contacts again", lambda: "not_a_member" in a.log())
        self.assertEqual(requests(a), {})

    def test_an_invitation_still_works_after_the_relay_has_moved(self) -> None:
        relay = start_home(self.homes, host="127.0.0.2", relay={"clients": 8})
        named = f"/dns4/relay.test/tcp/{relay.port}/p2p/{relay.peer_id}"
        with Server(hosts=[("relay.test", relay.host)]) as dns:
            a = start_home(self.homes, dns={"servers": [dns.address]})
            first, second = invite(a, "--relay", named), invite(a)
        a.stop()
        relay.stop()
        relay.host = "127.0.0.3"
        relay.configure(listen=[relay.listen])
        relay.start()
        with Server(hosts=[("relay.test", relay.host)], port=dns.port):
            a.start()
            wait_until("it has a reservation", lambda: "/p2p-circuit/" in a.json("node", "id", "--share")["address"])
            b, c = (start_home(self.homes, dns={"servers": [dns.address]}) for _ in range(2))
            b.ctl("contact", "accept", first, "--as", "bob")
            c.ctl("contact", "accept", second, "--as", "carol", "--no-relay")
            self.assertEqual(b.config["relay"]["via"], [named])
            self.assertEqual(c.json("contact", "show", "alice")["contact"]["address"], f"{named}/p2p-circuit/p2p/{a.peer_id}")
            c.ctl("msg", "send", "alice", "hello", "--wait", "delivered")

    @runs(DECIDE, LIST)
    def test_a_used_invitation_makes_a_request(self) -> None:
        cluster = self.enterContext(Cluster(1)).form()
        a = cluster[0]
        b, carol, other = (start_home(self.homes) for _ in range(3))
        other.ctl("contact", "add", a.addr, "--name", "alice", "--as", "bob")
        self.assertEqual(other.ctl("msg", "send", "alice", "hello", "--wait", "delivered", check=False).code, 1)
        self.assertEqual((requests(a), a.json("contact", "requests")["open_until"]), ({}, None))

        first, second = invite(a), invite(a)
        b.ctl("contact", "accept", first, "--as", "bob")
        late = carol.ctl("contact", "accept", first, "--as", "carol", check=False)
        self.assertEqual(late.code, 1)
        self.assertIn("Your request waits", late.out)
        wait_until("both are listed", lambda: requests(a) == {carol.peer_id: "carol", other.peer_id: "bob"})
        self.assertEqual(names(a), {b.peer_id: "bob"})
        self.assertEqual(a.json("member", "pending")["pending"], [])
        self.assertEqual(a.ctl("contact", "accept", other.peer_id, check=False).code, 76)  # the name is pinned

        listed = a.ctl("contact", "requests")
        a.ctl("contact", "accept", carol.peer_id)
        a.ctl("contact", "block", other.peer_id)
        mark_followed(find_hint(DECIDE, listed))
        self.assertEqual(requests(a), {})
        carol.ctl("msg", "send", "alice", "thanks", "--wait", "delivered")
        Console(a).follow(find_hint(LIST, a.ctl("contact", "accept", other.peer_id, check=False)))

        a.ctl("contact", "remove", "carol", "--purge")
        carol.ctl("contact", "accept", second, "--as", "BOB")
        self.assertEqual(names(a)[carol.peer_id], f"BOB-{carol.peer_id[-7:]}")

    def test_a_removed_contact_needs_an_invitation_for_a_request(self) -> None:
        a, b = (start_home(self.homes) for _ in range(2))
        used = invite(a)
        b.ctl("contact", "accept", used, "--as", "bob")
        b.stop()
        a.ctl("contact", "remove", "bob")
        b.start()
        a.wait_log("contact_requested")
        self.assertEqual(requests(a), {})
        b.ctl("contact", "accept", used, "--as", "bob", check=False)
        wait_until("its new request is listed", lambda: requests(a) == {b.peer_id: "bob"})

    @timed  # the contact must be stored before --timeout expires
    def test_both_sides_may_restart_before_they_meet(self) -> None:
        a, b = (start_home(self.homes) for _ in range(2))
        invitation = invite(a)
        a.stop()
        self.assertEqual(b.ctl("contact", "accept", invitation, "--as", "bob", "--timeout", "1s", check=False).code, 75)
        sent = b.json("msg", "send", "alice", "are you there?")
        self.assertEqual(sent["failed"], [])
        b.stop()
        a.start()
        b.start()
        got = a.json("msg", "watch", "--once")
        self.assertEqual((got["name"], got["body"]), ("bob", "are you there?"))
        a.stop()
        a.start()
        self.assertEqual(a.json("contact", "requests")["unused_invitations"], 0)

    def test_a_relay_invites_its_own_client(self) -> None:
        a = start_home(self.homes, relay={"clients": 4})
        b = start_home(self.homes, relay={"via": [a.addr]})
        wait_until("it has a reservation", lambda: "/p2p-circuit/" in b.json("node", "id", "--share")["address"])
        b.ctl("contact", "accept", invite(a), "--as", "bob")
        a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")

    @long_test
    def test_an_invitation_is_answered_although_a_duplicate_connection_is_closed(self) -> None:
        """The client dials the inviter as its relay and as its contact. In some rounds, the stalls make both succeed."""
        for seed in range(0, 120, 2):
            with Cluster() as homes:
                a = start_home(homes, relay={"clients": 4})
                b = start_home(homes, relay={"via": [a.addr]})
                wait_until("it has a reservation", lambda b=b: "/p2p-circuit/" in b.json("node", "id", "--share")["address"])
                with stall_at_random(a, seed), stall_at_random(b, seed + 1):
                    b.ctl("contact", "accept", invite(a), "--as", "bob")

    @runs(REVOKE)
    def test_invalid_invitations_add_no_contact(self) -> None:
        a, b = (start_home(self.homes) for _ in range(2))
        brief = invite(a, "--ttl", "1s")
        wait_until("it has expired", lambda: a.json("contact", "requests")["open_until"] is None)
        self.assertIn("has expired", b.ctl("contact", "accept", brief, check=False).err)
        self.assertEqual(b.ctl("contact", "accept", brief[:-3], check=False).code, 65)
        for options in (("--as", "a b"), ("--ttl", "31d"), ("--revoke", "--as", "alice")):
            self.assertEqual(a.ctl("contact", "invite", *options, check=False).code, 64)
        self.assertEqual(names(b), {})

        revoked = [a.rpc("contact.invite", own_name="alice")["invitation"] for _ in range(16)]
        self.assertEqual(a.ctl("contact", "accept", revoked[0], check=False).code, 64)
        Console(a).follow(find_hint(REVOKE, a.ctl("contact", "invite", "--as", "alice", check=False)))
        refused = b.ctl("--json", "contact", "accept", revoked[0], check=False)
        self.assertEqual((refused.code, refused.json["contact"]["answer"], names(a)), (1, "closed", {}))
