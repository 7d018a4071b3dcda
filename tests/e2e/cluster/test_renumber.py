# SPDX-License-Identifier: Apache-2.0
"""After any change of an address, nodes that could connect directly do so again within a minute.

RENUMBER_SEED selects the changes, and RENUMBER_CHANGES their number. Each change is printed with its recovery time.
"""
import contextlib
import os
import random
import re
import subprocess
import sys
import time
import unittest
from collections.abc import Callable

from lib.abilities import require
from lib.homes import start_home
from lib.members import approve, demote
from lib.nat import INSIDE, ONE_TO_ONE, PORT, SYMMETRIC, World, connections, rules, wait_direct
from p2pos import PATIENCE, ROOT, Cluster, Node, ctl, long_test, run, wait_until

SEED = int(os.environ.get("RENUMBER_SEED", "1"))
CHANGES = int(os.environ.get("RENUMBER_CHANGES", "5"))
GOAL_S = 60
HOMES = (0, 1)
CLOUD = 2
NAME_SERVER = "45.9.255.53"
FIREWALL = 'table ip6 home {\nchain through { type filter hook forward priority filter; iifname "wan" ct state new drop; }\n}\n'
Change = Callable[[int], None]


class Site(unittest.TestCase):
    """Two homes and a public server."""

    TRANSPORTS: tuple[str, ...] = ("quic-v1", "tcp")

    def build(self, kinds: list[str], public: int = 1) -> None:
        self.world = self.enterContext(World(public, kinds))
        self.cluster = self.enterContext(Cluster())
        self.rng = random.Random(f"{SEED} {type(self).__name__}")
        self.numbers: dict[tuple[str, int], int] = {}

    def form(self, **config: object) -> list[Node]:
        self.cluster.add(host=self.world.hosts[0], netns=self.world.public[0])
        for name in self.world.private:
            self.cluster.add(host="0.0.0.0", netns=name)
        self.cluster.form(net={"transports": self.TRANSPORTS}, **config)
        return self.cluster.nodes

    def start(self, stack: contextlib.ExitStack, netns: str, *argv: object) -> None:
        """Starts a server, and waits for its first line."""
        process = stack.enter_context(subprocess.Popen(["ip", "netns", "exec", netns, *map(str, argv)],
                                                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        stack.callback(process.kill)
        self.assertRegex(process.stdout.readline() if process.stdout else b"", b"ready|started")

    def draw(self, what: str, i: int) -> int:
        """Chooses among few numbers, so that earlier addresses return. Each series starts at 1."""
        self.numbers[what, i] = self.rng.choice([n for n in (1, 2, 3) if n != self.numbers.get((what, i), 1)])
        return self.numbers[what, i]

    def address(self, i: int) -> str:
        return f"45.9.{i + 1}.{self.numbers.get(('router', i), 1)}"

    def renumber(self, i: int) -> None:
        self.draw("router", i)
        self.world.renumber(i, self.address(i))

    def move_host(self, i: int) -> None:
        self.world.move_host(i, 1 + self.draw("host", i))

    def recover(self, nodes: list[Node], what: str) -> None:
        began = time.monotonic()
        print(f"{type(self).__name__}, seed {SEED}: {what}", end="", flush=True)
        wait_direct(nodes, GOAL_S)
        print(f": {time.monotonic() - began:.1f} s", flush=True)

    def shake(self, nodes: list[Node], *changes: Change, count: int = CHANGES) -> None:
        """Applies each change equally often, in random order, to one home or both."""
        changes = changes or (self.renumber, self.move_host, self.world.restart)
        self.recover(nodes, "start")
        for change in self.rng.sample((changes * count)[:count], count):
            homes = self.rng.choice([HOMES[:1], HOMES[1:], HOMES])
            for i in homes:
                change(i)
            self.recover(nodes, f"{change.__name__} {homes}")


class NewHomeAddress(Site):
    def test_the_homes_connect_directly_again(self):
        patience = GOAL_S + PATIENCE  # a stall can spoil a round of hole punching, and the next follows after a minute
        self.build([PORT] * 2)
        server, home, _ = nodes = self.form()
        wait_direct(nodes, patience)
        self.renumber(0)
        wait_until("the home knows only its new address", lambda: {self.address(0)} == {
            a["address"].split("/")[2] for a in home.status()["reachability"]["addresses"]}, patience)
        wait_direct(nodes, patience)
        self.assertIn(f"/ip4/{self.address(0)}/", str(server.ask("member.list")))


@long_test
class Voters(Site):
    def test_random_changes(self):
        self.build([PORT] * 2)
        self.shake(self.form())


class VotersOverQuic(Voters):
    TRANSPORTS = ("quic-v1",)


class VotersOverTcp(Voters):
    TRANSPORTS = ("tcp",)


@long_test
class NonVoting(Site):
    def test_random_changes(self):
        self.build([PORT] * 2)
        nodes = self.form()
        demote(self.cluster, nodes[-1])
        self.shake(nodes)


class NonVotingOverQuic(NonVoting):
    TRANSPORTS = ("quic-v1",)


class NonVotingOverTcp(NonVoting):
    TRANSPORTS = ("tcp",)


@long_test
class Contacts(Site):
    def test_random_changes(self):
        self.build([PORT] * 2)
        relay = start_home(self.cluster, netns=self.world.public[0], host=self.world.hosts[0], relay={"clients": 8})
        a, b = (start_home(self.cluster, netns=name, relay={"via": [relay.addr]}, net={"transports": self.TRANSPORTS})
                for name in self.world.private)
        a.ctl("contact", "add", b.peer_id, "--name", "bob")
        b.ctl("contact", "add", a.peer_id, "--name", "alice")
        self.shake([a, b])
        a.ctl("msg", "send", "bob", "hello", "--wait", "delivered")


class ContactsOverQuic(Contacts):
    TRANSPORTS = ("quic-v1",)


class ContactsOverTcp(Contacts):
    TRANSPORTS = ("tcp",)


@long_test
class MappedPorts(Site):
    def reboot(self, i: int) -> None:
        self.world.restart(i)
        if i == 0:
            self.router.close()
            self.start(self.router, self.world.routers[0][0], sys.executable, ROOT / "tests/e2e/lib/router.py",
                       f"{INSIDE}.2", self.address(0), "nat-pmp")

    def reboot_and_renumber(self, i: int) -> None:
        self.renumber(i)
        self.reboot(i)

    def test_the_only_direct_path_is_a_port_mapping(self):
        self.build([SYMMETRIC] * 2)
        self.router = self.enterContext(contextlib.ExitStack())
        self.reboot(0)
        nodes = self.form(port_mapping="on")
        self.shake(nodes, self.reboot_and_renumber, self.reboot)
        wait_until("only the current address is advertised", lambda: {self.address(0)} == set(
            re.findall(r"45\.9\.1\.\d+", str(nodes[1].json("node", "addresses")["announce"]))), GOAL_S)


@long_test
class Prefixes(Site):
    def change_prefix(self, i: int) -> None:
        prefix = f"2a09:{i + 1}:{self.draw('prefix', i)}:"
        for netns, device, number in ((self.world.routers[i][0], "lan", 1), (self.world.private[i], "eth0", 2)):
            run(["ip", "-6", "addr", "flush", "dev", device, "scope", "global"], netns=netns)
            run(["ip", "addr", "add", f"{prefix}:{number}/64", "dev", device, "nodad"], netns=netns)
        run(["ip", "-6", "route", "replace", "default", "via", f"{prefix}:1"], netns=self.world.private[i])

    def test_the_only_direct_path_is_ipv6(self):
        require("ipv6")
        self.build([SYMMETRIC] * 2)
        for i in HOMES:
            router = self.world.routers[i][0]
            run(["sh", "-c", "mount -t proc proc /proc && sysctl -qw net.ipv6.conf.all.forwarding=1"], netns=router)
            run(["ip", "addr", "add", f"2a09::{i + 1}/64", "dev", "wan", "nodad"], netns=router)
            run(["ip", "route", "add", f"2a09:{2 - i}::/32", "via", f"2a09::{2 - i}"], netns=router)
            run(["nft", "-f", "-"], netns=router, stdin=FIREWALL)
            self.change_prefix(i)
        self.shake(self.form(listen=["0.0.0.0:4100", "[::]:4100"]), self.change_prefix)


@long_test
class StaleMappings(Site):
    TRANSPORTS = ("quic-v1",)

    def test_the_listening_ports_are_mapped_differently_for_the_other_home(self):
        self.build([PORT] * 2)
        for i in HOMES:
            run(["nft", "-f", "-"], netns=self.world.routers[i][0],
                stdin=f"insert rule ip nat out ip daddr {self.address(1 - i)} udp sport 4100 masquerade to :1261\n")
        self.shake(self.form(), self.renumber, count=1)


@long_test
class Backoff(Site):
    def test_a_better_router_ends_the_backoff_of_hole_punching(self):
        self.build([SYMMETRIC, PORT])
        nodes = self.form()
        wait_until("three rounds have failed", lambda: nodes[1].status()["relay"]["holepunch"]["failed"] >= 9, 5 * GOAL_S)
        self.assertEqual(connections(nodes[1])[nodes[2].peer_id], "relay")
        run(["nft", "-f", "-"], netns=self.world.routers[0][0], stdin=rules(PORT))
        self.renumber(0)
        self.recover(nodes, "replace the router")


@long_test
class CloudAndHomes(Site):
    """The steps of the README, without systemd. The homes know the cloud VM only from the printed DNS records."""

    def publish(self, zone: str) -> None:
        records = re.findall(r'(_dnsaddr\.\S+)\. +IN TXT "(.+)"$', zone, re.MULTILINE)
        self.assertTrue(records, zone)
        self.name_server.close()
        self.start(self.name_server, self.world.hub, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
                   "--local=/test/", *(f"--txt-record={name},{text}" for name, text in records))

    def test_the_cluster_survives_ten_renumberings_and_a_new_cloud_address(self):
        self.build([PORT, PORT, ONE_TO_ONE], public=0)
        self.name_server = self.enterContext(contextlib.ExitStack())
        run(["ip", "addr", "add", f"{NAME_SERVER}/16", "dev", "br0"], netns=self.world.hub)
        c, dns = self.cluster, {"servers": [f"{NAME_SERVER}:53"]}
        cloud, *homes = (c.add(host="0.0.0.0", netns=self.world.private[i]) for i in (CLOUD, *HOMES))
        printed = ctl("init", "--cluster", "demo", "--dns", "demo.test", "--announce", self.address(CLOUD),
                      "--data-dir", cloud.dir, "--out", cloud.dir / "admin", netns=cloud.netns).out
        self.publish(printed)
        cloud.admin_key = cloud.dir / "admin" / "admin.key"
        cloud.configure(dns=dns)
        cloud.peer_id = cloud.start().status()["node"]["peer_id"]
        for home in homes:
            home.join(re.findall(r"p2pos-join://[\w-]+", printed)[0])
            home.configure(dns=dns, init_connections=[e for e in home.config["init_connections"] if e["type"] == "dns"])
            home.start()
            wait_until("the home is approved", lambda home=home: approve(c, home.peer_id).code == 0)
            home.wait_state("healthy")
        c.wait_voters()

        self.shake(c.nodes, self.renumber, count=10)

        before = self.address(CLOUD)
        self.renumber(CLOUD)
        cloud.ctl("config", "set", "announce", f'["{self.address(CLOUD)}"]')
        self.publish(printed.replace(before, self.address(CLOUD)))
        self.recover(c.nodes, "renumber the cloud VM")
        self.renumber(0)
        self.recover(c.nodes, "renumber a home")

        cloud.kill()
        for home in homes:
            wait_until("the cloud VM is offline", lambda home=home: home.members()[cloud.peer_id] == "offline")
            home.ctl("health")
