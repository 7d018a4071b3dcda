# SPDX-License-Identifier: Apache-2.0
"""Large clusters: members without a direct connection, and request costs that grow linearly with the membership."""
import json
import pathlib
import random
import re
import time
import unittest
from collections.abc import Callable

from lib.archives import generate, restore
from lib.leases import wait_voter_set
from p2pos import BUILD, LONG, PATIENCE, PLAIN_CTL, Cluster, Line, Node, long_test, run, strangers, wait_until

SMALL, LARGE = 2048, 16384
LONG_LISTS_MAX = 32
# Eight times the members means eight times the work, or 64 times if it is quadratic. The margin allows for CPU caches.
GROWTH_MAX = 24.0
# The sanitizers multiply the cost of each request, so only the long tier uses them for the largest membership.
SIZE_BUILD = pathlib.Path(PLAIN_CTL).parent if PLAIN_CTL and not LONG else BUILD


def loop_ms(node: Node) -> float:
    """Returns the CPU time that the node's event loop has used."""
    return int(pathlib.Path(f"/proc/{node.proc.pid}/schedstat").read_text().split()[0]) / 1e6


def call(node: Node, method: str, **params: object) -> dict[str, object]:
    """Returns the result of an RPC call. A full membership is too long for a p2posctl argument."""
    with Line(node) as line:
        answer: dict[str, object] = line.ask(method, **params)["result"]
        return answer


class Neighbours(unittest.TestCase):
    def test_members_without_a_direct_connection_exchange_data_and_detect_failures(self) -> None:
        with Cluster(12) as c:
            c.form()
            wait_voter_set(*c)  # a voter change that continues after the restart would connect all members
            for n in c:  # use the partial mesh of a large cluster
                n.stop()
                n.configure(mesh={"full_limit": 6, "degree": 4}, net={"dead_after": "30s"})
            for n in c:
                n.start()
            c.wait_full()
            self.exchange_with_non_neighbours(c)
            gone = min(c, key=lambda n: len(n.ask("peer.list")["peers"]))
            others = [n for n in c if n is not gone]
            far = [n for n in others if not n.json("explain", gone.peer_id)["peer"]["connected"]]
            self.assertTrue(far)
            began = time.monotonic()
            gone.kill()
            wait_until("all miss it", lambda: all(n.members()[gone.peer_id] == "offline" for n in others), pause=0.05)
            print(f"        {len(far)} of {len(others)} had no connection to it; all miss it after {time.monotonic() - began:.1f} s")

    def exchange_with_non_neighbours(self, c: Cluster) -> None:
        def far_from(node: Node) -> list[Node]:
            near = {p["peer_id"] for p in node.ask("peer.list")["peers"]}
            return [n for n in c.nodes if n is not node and n.peer_id not in near]
        # A connection to a non-neighbour that was needed during the start stays open for a while.
        node, (first, second, *_) = wait_until("a node lacks two connections", lambda: next(
            ((n, far) for n in c if len(far := far_from(n)) >= 2), None))
        self.assertRegex(node.ctl("status").out, r"seen only indirectly through other members, up to \d+ s ago")
        node.ctl("msg", "send", first.peer_id, "from afar", "--wait", "delivered")
        path = c.dir / "far"
        path.write_text("a file")
        node.ctl("file", "send", path, second.peer_id)
        self.assertEqual((second.dir / "inbox" / "far").read_text(), "a file")
        node.ctl("lease", "run", "far", "--", "true")
        wait_until("it has asked all for their votes", lambda: not far_from(node))


class Star(unittest.TestCase):
    def test_non_voting_members_lack_nothing_without_a_connection_to_each_other(self) -> None:
        with Cluster(5) as c:
            voters, (a, b, gone) = c[:2], c[2:]
            hosts = "".join(f"{n.name} {n.listen} {'voting' if n in voters else 'non-voting'}\n" for n in c)
            made = generate(c.dir / "out", hosts).json
            for node, server in zip(c, made["servers"], strict=True):
                node.peer_id = restore(server["archive"], node.dir).json["peer_id"]
                node.configure(net={"dead_after": "30s"})  # a stalled voter must not make the others connect
                node.start()
            c.wait_full()
            wait_until("it is tagged", lambda: a.ctl("member", "tag", b.peer_id, "role=web", "--yes",
                                                     "--admin-key", f"@{made['files']['admin_key']}"))
            wait_until("the inventory has its address",
                       lambda: a.ctl("member", "list", "--ips", "--tag", "role=web").out.split() == [b.host])
            added = a.json("member", "add", *strangers(1), "--non-voting", "--yes",
                           "--admin-key", f"@{made['files']['admin_key']}")
            self.assertFalse({f["peer_id"] for f in added["failed"]} & {n.peer_id for n in c})
            wait_until("the change has spread", lambda: len(b.members()) == 6)
            self.assertEqual({p["peer_id"] for p in a.ask("peer.list")["peers"]}, {n.peer_id for n in voters})
            gone.kill()
            a.ctl("msg", "send", b.name, "from afar", "--wait", "delivered")
            a.ctl("lease", "run", "far", "--", "true")
            wait_until("it learns of the failure", lambda: a.members()[gone.peer_id] == "offline")


class LostVoter(unittest.TestCase):
    @long_test
    def test_the_log_has_one_event_and_later_only_the_members_that_stay_away(self) -> None:
        with Cluster(18) as c:
            voter, watcher, gone = c[:3]
            hosts = "".join(f"{n.name} {n.listen} {'voting' if n is voter else 'non-voting'}\n" for n in c)
            for node, server in zip(c, generate(c.dir / "out", hosts).json["servers"], strict=True):
                node.peer_id = restore(server["archive"], node.dir).json["peer_id"]
                node.configure(heartbeat={"interval": "3s"})  # a roster lasts for two intervals
                node.start()
            c.wait_full()
            before = len(watcher.log())
            for node in c:
                if node is not watcher:
                    node.freeze()
            wait_until("it sees nobody", lambda: "online" not in watcher.members().values(), pause=0.5)
            gone.kill()
            for node in c:
                if node.running and node is not watcher:
                    node.thaw()

            def list_reported() -> set[str]:
                return set(re.findall(r"action=member_offline .*?peer_id=(\w+)", watcher.log()[before:]))
            wait_until("the missing one is reported", lambda: gone.peer_id in list_reported(), patience=PATIENCE + 30, pause=0.5)
            self.assertEqual(list_reported(), {voter.peer_id, gone.peer_id})


class Size(unittest.TestCase):
    def start_node(self, size: int) -> tuple[Node, dict[str, Callable[[], object]]]:
        """Returns a node that has so many members, and the requests to measure."""
        c = self.enterContext(Cluster(1))
        node = c[0]
        node.runner = ["sh", "-c", 'shift; exec "$0" "$@"', SIZE_BUILD / "p2posd"]
        c.form()
        ids = [node.peer_id, *strangers(size - 1)]
        random.Random(size).shuffle(ids)
        # The test limits CPU time, not the wait for a CPU.
        ctl = [SIZE_BUILD / "p2posctl", "--socket", node.socket, "--json", "--timeout", f"{PATIENCE:.0f}s"]
        run([*ctl, "member", "set", "-", "--admin-key", c.admin_key, "--yes", "--force"], stdin="\n".join(ids))
        return node, {
            "plan": lambda: call(node, "member.plan", set=ids),
            "plan by beginnings": lambda: call(node, "member.plan", set=[i[:20] for i in ids]),
            "plan without half": lambda: call(node, "member.plan", remove=ids[:size // 2]),
            "list": lambda: run([*ctl, "member", "list"]).json,
            "status": lambda: run([*ctl, "status"]).json,
            "explain": lambda: run([*ctl, "explain"]).json,
            "verify": lambda: call(node, "member.verify", snapshot=call(node, "member.export")["snapshot"]),
        }

    def test_replies_in_slices_are_complete_and_keep_their_order(self) -> None:
        node, _ = self.start_node(SMALL)
        methods = ["member.list", "node.health", "node.status", "node.health"]
        with Line(node) as line:
            for i, method in enumerate(methods):
                line.send({"jsonrpc": "2.0", "id": i, "method": method})
            replies = [line.read() for _ in methods]
        self.assertEqual([reply["id"] for reply in replies], [0, 1, 2, 3])
        for reply in replies[::2]:
            self.assertEqual(len({member["peer_id"] for member in reply["result"]["members"]}), SMALL)

    def test_a_reply_in_slices_beyond_the_limit_is_refused(self) -> None:
        node, _ = self.start_node(SMALL)
        lines = [self.enterContext(Line(node)) for _ in range(2 * LONG_LISTS_MAX)]
        for line in lines:
            line.ask("node.health")
        node.freeze()  # so that all requests arrive at once, and few lists are complete before the last one has run
        for line in lines:
            line.send({"jsonrpc": "2.0", "id": 1, "method": "msg.receivers", "params": {"to": ["@all"]}})
        node.thaw()
        errors = [reply["error"]["data"]["reason"] for line in lines if "error" in (reply := line.read())]
        self.assertEqual(set(errors), {"busy"})
        self.assertLessEqual(len(errors), LONG_LISTS_MAX)

    def test_too_many_members_or_selectors_are_refused_with_the_limit(self) -> None:
        node, _ = self.start_node(SMALL)
        answer = node.ctl("member", "set", "-", "--admin-key", node.cluster.admin_key, "--yes", check=False,
                          stdin="\n".join(strangers(17000)))
        self.assertEqual(answer.code, 65)
        self.assertIn("at most 16384 members", answer.err)
        with Line(node) as line:
            self.assertIn("result", line.ask("member.plan", remove=["@non-voting"] * 64))
            for method, param in ("member.plan", "promote"), ("msg.receivers", "to"):
                self.assertIn("at most 64 selectors", line.ask(method, **{param: ["@voting"] * 65})["error"]["message"])
            name = node.status()["node"]["name"]
            self.assertEqual(len(line.ask("msg.receivers", to=[node.peer_id, *[name] * 512])["result"]["peers"]), 1)
            self.assertIn("at most 512 names", line.ask("msg.receivers", to=[name] * 513)["error"]["message"])

    def test_no_request_has_quadratic_cost(self) -> None:
        nodes = [self.start_node(size) for size in (SMALL, LARGE)]
        cost: dict[str, list[float]] = {name: [] for name in nodes[0][1]}
        # A shared CPU can change its speed by a factor of two, so the two sizes are measured close together.
        for name, times in cost.items():
            for node, requests in nodes:
                before = loop_ms(node)
                requests[name]()
                times.append(loop_ms(node) - before)
        growth = {name: round(large / small, 1) for name, (small, large) in cost.items()}
        print(json.dumps({"loop_ms": {n: round(v[1]) for n, v in cost.items()}, "growth": growth}))
        self.assertLess(max(growth.values()), GROWTH_MAX, growth)
