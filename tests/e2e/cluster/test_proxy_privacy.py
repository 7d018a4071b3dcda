# SPDX-License-Identifier: Apache-2.0
"""proxy.hide_addresses: no peer learns an address of the node, and no packet goes anywhere but to the proxy."""
import base64
import functools
import json
import os
import random
import socket
import unittest
from collections.abc import Callable

from lib.advice import find_hint, mark_followed, runs
from lib.homes import start_home
from lib.proxy import CLIENT, FIREWALL, GATEWAY, HTTP, SECOND, ClosedNetwork
from p2pos import Cluster, Node, long_test, run, strangers, wait_until

NAME_RELAY = "name a relay with --relay, or in relay.via"
HOST_NAME = "ip-" + CLIENT.replace(".", "-")


def reveals(data: bytes) -> bool:
    return any(form in data for form in (CLIENT.encode(), b"\4" + socket.inet_aton(CLIENT), HOST_NAME.encode()))


class Hidden(ClosedNetwork):
    def has_learned(self, peer: Node, node: Node) -> bool:
        """Searches the node's answer to identify, and all that the peer has logged or stored."""
        answer = wait_until("identify", lambda: peer.ctl("peer", "identify", node.peer_id, check=False).out)
        return reveals((answer + peer.log()).encode() + b"".join(path.read_bytes() for path in peer.dir.glob("*.db*")))

    @runs(NAME_RELAY)
    def test_a_contact_and_a_relay_learn_no_address(self) -> None:
        self.start_tinyproxy()
        relay = self.member
        relay.ctl("config", "set", "relay.clients", "8")
        run(["nft", "-f", "-"], netns=self.net.names[2], stdin=FIREWALL)
        node = start_home(self.cluster, self.net.names[2], dns={"servers": [GATEWAY]},
                          discover={"dht": [relay.addr, f"/dnsaddr/boot.localhost/p2p/{strangers(1)[0]}"]},
                          proxy={"url": HTTP, "credentials_file": str(self.credentials), "hide_addresses": True})
        node.runner = ["unshare", "--uts", "sh", "-c", f'hostname {HOST_NAME} && exec "$@"', "sh"]

        def restart() -> None:
            node.stop()
            node.start()
        restart()
        self.assertIn("This node hides its addresses", node.ctl("node", "id", "--share").out)
        friend = start_home(self.cluster, self.net.names[3], file={"accept": "contacts"}, log={"level": "debug"},
                            announce=[f"/ip4/{SECOND}/udp/4100/quic-v1", "/dns4/a.test/tcp/443", "/dns4/a.localhost/tcp/443"])
        self.assertIn("has no name", node.ctl("contact", "invite", check=False).err)
        printed = find_hint(NAME_RELAY, node.ctl("contact", "invite", "--as", "alice", check=False))
        invitation = node.json("contact", "invite", "--as", "alice", "--relay", relay.addr)["invitation"]
        mark_followed(printed)
        self.assertFalse(reveals(base64.urlsafe_b64decode(invitation.split("//")[1] + "==")))
        friend.ctl("contact", "accept", "--as", "bob", invitation)

        steps: list[Callable[[], object]] = [
            restart, functools.partial(node.ctl, "node", "reload"),
            functools.partial(node.ctl, "config", "set", "listen", '["4200"]'),
            functools.partial(node.ctl, "group", "create", "family", "bob"),
            functools.partial(node.ctl, "file", "send", self.write("note", "text"), "bob"),
            functools.partial(node.ctl, "doctor", check=False)]
        seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
        for step in random.Random(seed).sample(steps, len(steps)):
            step()
            node.ctl("msg", "send", "bob", "hello", "--wait", "delivered")
            self.assertEqual([self.has_learned(peer, node) for peer in (friend, relay)], [False, False], seed)
            self.assertEqual((run(["ss", "-Hltun"], netns=node.netns).out, self.count_bypasses(node)), ("", 0), seed)
        self.assertIn("hidden from peers", node.ctl("status").out)
        self.assertIn("reason=proxy_needs_doh", node.log())

        node.ctl("config", "set", "proxy.hide_addresses", "false")
        restart()
        wait_until("the search finds the address without the setting", lambda: self.has_learned(relay, node))

    @long_test
    def test_a_member_works_without_an_address(self) -> None:
        self.start_tinyproxy()
        node = self.add_client(HTTP)
        node.configure(proxy=node.config["proxy"] | {"hide_addresses": True})
        other = self.add_client(HTTP, SECOND)
        self.admit(node.start(), other.start())
        node.ctl("lease", "run", "job", "--timeout", "60s", "--", "true")
        self.assertEqual([self.has_learned(peer, node) for peer in (self.member, other)], [False, False])
        self.assertEqual(self.count_bypasses(node), 0)


class Conflicts(unittest.TestCase):
    def test_a_setting_that_would_reveal_an_address_is_refused(self) -> None:
        node = start_home(self.enterContext(Cluster()), proxy={"url": "socks5://127.0.0.1:1", "hide_addresses": True})
        valid, file = node.config, node.dir / "checked.json"
        for key, value in (("proxy.url", ""), ("proxy.url", "http://proxy.test:1"), ("proxy.except", ["10.0.0.0/8"]),
                           ("announce", ["/ip4/192.0.2.1/tcp/1"]), ("discover.mdns", "on"), ("port_mapping", "on"),
                           ("auto_tls.mode", "on"), ("http.expose", True), ("metrics.expose", True)):
            section, _, name = key.partition(".")
            file.write_text(json.dumps(valid | {section: valid.get(section, {}) | {name: value} if name else value}))
            answer = node.ctl("config", "check", file, check=False)
            self.assertNotEqual(answer.code, 0, key)
            self.assertIn("while proxy.hide_addresses is in effect", answer.out + answer.err)
        node.configure(proxy={"url": "", "hide_addresses": False})
        self.assertIn("is in effect", node.ctl("node", "reload", check=False).err)
        self.assertTrue(node.ask("node.status")["proxy"]["hides_addresses"])
