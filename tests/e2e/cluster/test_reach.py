# SPDX-License-Identifier: Apache-2.0
"""Reachability and port mapping: members test whether a node can be dialled from outside, and the node reports it."""
import contextlib
import json
import pathlib
import subprocess
import sys
import unittest
from collections.abc import Iterator

from lib.advice import Console, find_hint, runs
from lib.nat import INSIDE, PORT, World
from lib.reachability import HOSTS, TCP, UDP, internet, read_reachability
from p2pos import ROOT, Answer, Cluster, Line, Node, run, wait_until

FORWARDS = f"""
table ip forwards {{
  chain in {{ type nat hook prerouting priority dstnat - 1; iifname "wan" meta l4proto {{ tcp, udp }} th dport 4100 dnat to {INSIDE}.2; }}
}}
"""
REFUSES = 'table ip refuses { chain in { type filter hook input priority -1; iifname "wan" ct state new reject; }; }\n'
# The nftables chains that Debian's miniupnpd needs, and a configuration that enables only UPnP.
TABLES = """
table inet filter {
  chain forward { type filter hook forward priority 0; jump miniupnpd; }
  chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
  chain postrouting { type nat hook postrouting priority 100; jump postrouting_miniupnpd; }
  chain miniupnpd { }
  chain prerouting_miniupnpd { }
  chain postrouting_miniupnpd { }
}
"""
UPNP = """ext_ifname=wan
listening_ip=lan
port=0
enable_natpmp=no
enable_upnp=yes
uuid=2a0e50cd-fc0c-42de-99c2-6f2a6da30327
allow 1024-65535 0.0.0.0/0 1024-65535
"""
PCP_PORT, SSDP_PORT = 5351, 1900


@contextlib.contextmanager
def real_router(world: World, i: int, directory: pathlib.Path, also_pcp: bool = False) -> Iterator[None]:
    """Runs Debian's miniupnpd, a UPnP server, on router `i`."""
    router = world.routers[i][0]
    run(["nft", "-f", "-"], netns=router, stdin=REFUSES + TABLES)
    config = directory / "miniupnpd.conf"
    config.write_text(UPNP.replace("enable_natpmp=no", "enable_natpmp=yes") if also_pcp else UPNP)
    with subprocess.Popen(["ip", "netns", "exec", router, "miniupnpd", "-d", "-f", config, "-P", directory / "miniupnpd.pid"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as box:
        try:
            # A node whose PCP request is refused changes to UPnP and stays with it.
            port = PCP_PORT if also_pcp else SSDP_PORT
            wait_until("miniupnpd listens", lambda: run(["ss", "-Hlun", f"sport = :{port}"], netns=router).out)
            yield
        finally:
            box.kill()


def settle(node: Node, **want: str) -> None:
    wait_until(f"{node.name} finds {want}", lambda: read_reachability(node) == {UDP: want["udp"], TCP: want["tcp"]})


class Outside(unittest.TestCase):
    def test_members_determine_which_addresses_are_reachable(self):
        with internet() as net, Cluster(len(HOSTS), hosts=HOSTS, netns=net.names) as c:
            open_, _, no_udp, closed = c
            net.rules(no_udp.netns, 'iifname "eth0" meta l4proto udp ct state new reject')
            net.rules(closed.netns, 'iifname "eth0" ct state new reject')
            join = open_.init()["join"]
            open_.start().wait_state("healthy")
            for n in c.nodes[1:]:
                n.join(join)
                n.start()
            with Line(closed) as line:
                line.ask("events.subscribe", types=["reachability"])  # probing begins soon after the approval
                c.approve(*(n.peer_id for n in c.nodes[1:]))
                c.wait_full()
                settle(open_, udp="public", tcp="public")
                settle(no_udp, udp="private", tcp="public")
                settle(closed, udp="private", tcp="private")
                news = [line.read()["params"] for _ in range(2)]
            self.assertEqual({(n["type"], n["state"]) for n in news}, {("reachability", "private")})
            self.assertEqual([n.status()["reachability"]["state"] for n in (open_, no_udp, closed)], ["public", "public", "private"])
            a = open_.status()["reachability"]["addresses"][0]
            self.assertIn(a["checked_by"], {n.peer_id for n in c} - {open_.peer_id})
            self.assertFalse(a["router"])

            self.assertIn("Inbound   this node is publicly reachable", open_.ctl("status").out)
            self.assertIn(f"          not reachable at /ip4/{no_udp.host}{UDP}", no_udp.ctl("status").out)
            self.assertIn("Inbound   this node is not publicly reachable", closed.ctl("status").out)
            self.assertIn("reachable from outside", open_.ctl("doctor", check=False).out)
            self.assertIn("open UDP port 4100 in every firewall", no_udp.ctl("doctor", check=False).out)
            self.assertNotIn("open TCP port 4100 in every firewall", no_udp.ctl("doctor", check=False).out)
            self.assertIn(f"cannot dial /ip4/{closed.host}{TCP}", closed.ctl("explain").out)
            self.assertIn('p2pos_nat_reachability{state="private"} 1', closed.ctl("metrics").out)
            # A reachability probe does not appear as a join request.
            self.assertEqual([p for n in c for p in n.json("member", "pending")["pending"]], [])

    def test_a_forwarded_port_is_detected_and_advertised(self):
        with World(2, [PORT]) as world, Cluster() as c:
            for host, name in zip(world.hosts, world.public, strict=True):
                c.add(host=host, netns=name)
            home = c.add(host="0.0.0.0", netns=world.private[0])
            run(["nft", "-f", "-"], netns=world.routers[0][0], stdin=FORWARDS)
            c.form()
            settle(home, udp="public", tcp="public")
            self.assertTrue(all(a["router"] for a in home.status()["reachability"]["addresses"]))
            told = f"/ip4/45.9.1.1{TCP}"
            wait_until("the others know it", lambda: told in json.dumps(c[0].json("member", "show", home.peer_id)))


class Router(unittest.TestCase):
    """Four nodes behind routers that map ports by PCP, NAT-PMP and UPnP, and one that only claims to."""

    def test_ports_are_mapped_and_each_mapping_is_verified(self):
        modes = ["pcp", "nat-pmp", "liar"]
        with World(3, [PORT] * (len(modes) + 1)) as world, Cluster() as c, contextlib.ExitStack() as stack:
            for host, name in zip(world.hosts, world.public, strict=True):
                c.add(host=host, netns=name)
            for i, mode in enumerate(modes):
                c.add(host="0.0.0.0", netns=world.private[i])
                run(["nft", "-f", "-"], netns=world.routers[i][0], stdin=REFUSES)  # reject instead of drop, to avoid waiting for timeouts
                box = subprocess.Popen(["ip", "netns", "exec", world.routers[i][0], sys.executable, ROOT / "tests/e2e/lib/router.py",
                    f"{INSIDE}.2", f"45.9.{i + 1}.1", mode], stdout=subprocess.PIPE, text=True)
                stack.callback(box.communicate)
                stack.callback(box.kill)
                self.assertEqual(box.stdout.readline() if box.stdout else "", "ready\n")
            c.add(host="0.0.0.0", netns=world.private[3])
            stack.enter_context(real_router(world, 3, c.dir))
            c.form()
            honest, old, liar, upnp = c.nodes[3:]
            for node, i, word in ((honest, 1, "PCP"), (old, 2, "NAT-PMP")):
                mapped = {f"/ip4/45.9.{i}.1/udp/4111/quic-v1", f"/ip4/45.9.{i}.1/tcp/4111"}
                wait_until(f"{word} makes {node.name} public", lambda node=node, mapped=mapped: mapped == {
                    a["address"] for a in node.status()["reachability"]["addresses"] if a["state"] == "public"})
                self.assertEqual(node.status()["reachability"]["mapping"]["protocol"], word)
                self.assertIn(f"forwards /ip4/45.9.{i}.1/tcp/4111 to this node ({word})", node.ctl("status").out)
                self.assertIn(f"the router forwards /ip4/45.9.{i}.1/tcp/4111 ({word})", node.ctl("doctor", check=False).out)
                self.assertTrue(mapped <= set(node.json("node", "addresses")["announce"]))
            wait_until("the liar is found out", lambda: len([a for a in liar.status()["reachability"]["addresses"]
                if "4111" in a["address"] and a["state"] == "private"]) == 2)
            self.assertEqual([a for a in liar.json("node", "addresses")["announce"] if "4111" in a], [])

            wait_until("UPnP makes it public", lambda: set(read_reachability(upnp).values()) == {"public"})
            self.assertEqual(upnp.status()["reachability"]["mapping"]["protocol"], "UPnP")
            upnp.stop()
            self.assertNotIn("dnat", run(["nft", "list", "table", "inet", "filter"], netns=world.routers[3][0]).out)

            honest.ctl("config", "set", "port_mapping", "off")
            wait_until("nothing is forwarded any more", lambda: "dnat" not in run(["nft", "list", "table", "ip", "mapped_tcp_4100"],
                netns=world.routers[0][0]).out)
            old.stop()
            wait_until("nor for who has stopped", lambda: "dnat" not in run(["nft", "list", "table", "ip", "mapped_udp_4100"],
                netns=world.routers[1][0]).out)


INIT = ("\nThis join string works only in the local network. If servers in other networks must join, start this node and "
        "let it ask the router to open its port to the internet: p2posctl config set port_mapping on\nThe default (auto) "
        "opens the port only when members in other networks cannot dial this node; off never opens it.")
MAPPING_PENDING = ("For now, only servers in the local network can use this string: port mapping on the router is still in "
         "progress. Try again in 30 seconds: p2posctl node join-string")
NO_PUBLIC_ADDRESS = ("Only servers in the local network can use this string, because this node has no public address. For "
        "other servers, forward this node's ports on the router and announce the public address: p2posctl config "
        "set announce '[\"ADDRESS:PORT\"]'")


class FirstNode(unittest.TestCase):
    """The first node of a cluster is behind a router, and the second is in another network."""

    def create_cluster(self, c: Cluster, netns: str) -> tuple[Node, Answer]:
        first = c.add(host="0.0.0.0", netns=netns)
        first.admin_key = first.dir / "admin" / "admin.key"
        made = Console(first, place=first.dir).type("p2posctl init --cluster demo --out $NODE/admin")
        first.peer_id = json.loads(first.start().ctl("--json", "node", "id").out)["peer_id"]
        first.wait_state("healthy")
        return first, made

    def join_from_outside(self, c: Cluster, world: World, join: str) -> None:
        """Joins a public server using only the join string."""
        new = c.add(host=world.hosts[0], netns=world.public[0])
        new.join(join.strip())
        new.start()
        c.approve(new.peer_id)
        c.wait_all("healthy")

    @runs(INIT, MAPPING_PENDING)
    def test_the_join_string_contains_the_mapped_port(self):
        with World(1, [PORT]) as world, Cluster() as c:
            home, made = self.create_cluster(c, world.private[0])
            console = Console(home)
            self.assertIsNone(home.status()["reachability"]["mapping"], "the default must not ask the router")
            console.follow(find_hint(INIT, made))
            console.follow(find_hint(MAPPING_PENDING, console.type("p2posctl node join-string")))
            self.assertEqual(home.stop(), 0)  # while it is searching for a router
            with real_router(world, 0, c.dir, also_pcp=True):
                home.start()
                wait_until("its ports are forwarded", lambda: "forwards /ip4/45.9.1.1/tcp/4100 to this node (PCP)" in home.ctl("status").out)
                string = home.ctl("node", "join-string")
                self.assertEqual(string.err, "")
                self.join_from_outside(c, world, string.out)
                settle(home, udp="public", tcp="public")

    def test_a_mapping_survives_a_crash_and_ends_when_the_setting_returns_to_auto(self):
        with World(1, [PORT]) as world, Cluster() as c, real_router(world, 0, c.dir, also_pcp=True):
            home, _ = self.create_cluster(c, world.private[0])
            home.ctl("config", "set", "port_mapping", "on")

            def is_mapped() -> bool:
                return "forwards /ip4/45.9.1.1/tcp/4100 to this node (PCP)" in home.ctl("status").out

            wait_until("the port is mapped", is_mapped)
            home.kill()
            home.start()
            wait_until("the router accepts the nonce again", is_mapped)
            home.ctl("config", "set", "port_mapping", "auto")
            wait_until("the router has deleted the mapping", lambda: "dnat" not in run(
                ["nft", "list", "table", "inet", "filter"], netns=world.routers[0][0]).out)

    @runs(NO_PUBLIC_ADDRESS)
    def test_a_router_without_port_mapping_is_reported_with_a_working_hint(self):
        with World(1, [PORT]) as world, Cluster() as c:
            home, _ = self.create_cluster(c, world.private[0])
            home.ctl("config", "set", "port_mapping", "on")
            wait_until("the router is given up", lambda: home.json("node", "join-string")["only_here"] == "no_public_address")
            run(["nft", "-f", "-"], netns=world.routers[0][0], stdin=FORWARDS)
            console = Console(home, ADDRESS="45.9.1.1", PORT=4100)
            console.follow(find_hint(NO_PUBLIC_ADDRESS, console.type("p2posctl node join-string")))
            self.join_from_outside(c, world, home.ctl("node", "join-string").out)
