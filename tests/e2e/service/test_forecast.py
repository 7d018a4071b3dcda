# SPDX-License-Identifier: Apache-2.0
"""Compares what `status` and `can restart` predict with what a client sees when a server loses power. Needs root.

FORECAST_SEEDS selects the random clusters, as in FORECAST_SEEDS="7 8". A seed repeats the layout, but not the timing.
"""
import collections
import contextlib
import dataclasses
import itertools
import os
import random
import socket
import time
import unittest
from collections.abc import Callable
from typing import Any

from lib.abilities import needs
from lib.candidate import read_service
from lib.members import grant_service
from lib.namespaces import open_socket
from lib.sites import Server, Site
from lib.terminal import show, unwrap
from p2pos import P2POSCTL, PATIENCE, Cluster, Net, long_test, run, wait_until

VIP, PORT = "10.77.0.100", 8080
TERM_S = 3
CONNECT_S = 0.2  # a missed answer only repeats a wait
STEADY_S = 15  # longer than a failover, and than a report of a lost path takes to spread


@dataclasses.dataclass
class Layout:
    """Servers are numbered from 0, and the voters come first."""

    size: int
    voters: int
    candidates: dict[int, str]  # "ready", "drained" or "broken"
    cuts: list[tuple[int, int]]
    has_tiebreaker: bool = False


def draw_layout(seed: int) -> Layout:
    """One voter keeps all its links, and one candidate is ready and reaches a quorum, so the service can start."""
    rng = random.Random(seed)
    voters = rng.choice((2, 3, 3, 3, 4, 5))
    size = voters + (voters in (3, 4) and rng.random() < 0.5)
    first, *others = rng.sample(range(size), rng.randint(2, min(size, 3)))
    candidates = {first: "ready"} | {i: rng.choice(("ready", "ready", "drained", "broken")) for i in others}
    while True:
        cuts = [pair for pair in itertools.combinations(range(1, size), 2) if rng.random() < 0.4]
        if sum((min(first, i), max(first, i)) not in cuts for i in range(voters)) > voters // 2:
            return Layout(size, voters, candidates, cuts, has_tiebreaker=size == 2 and rng.random() < 0.7)


def wait_steady(what: str, probe: Callable[[], Any]) -> Any:
    """Returns the result of `probe` once it has been the same, and not None, for STEADY_S."""
    last, since = None, 0.0

    def is_steady() -> bool:
        nonlocal last, since
        now = probe()
        if now is None or now != last:
            last, since = now, time.monotonic()
        return time.monotonic() - since > STEADY_S
    wait_until(what, is_steady, patience=PATIENCE + 8 * STEADY_S, pause=0.5)
    return last


class Shop:
    """A cluster with a virtual IP. One more host is the client and the tiebreaker."""

    def __init__(self, stack: contextlib.ExitStack, layout: Layout) -> None:
        self.layout = layout
        self.net = stack.enter_context(Net(layout.size + 1))
        self.cluster = stack.enter_context(Cluster(layout.size, hosts=self.net.hosts, netns=self.net.names))
        site = stack.enter_context(Site(self.net))
        self.servers = [Server(site, slot, node) for slot, node in enumerate(self.cluster)]
        for a, b in layout.cuts:
            self.net.split([a], [b])
        self.cluster.form()
        for node in self.cluster.nodes[layout.voters:]:
            self.cluster[0].ctl("member", "role", "non-voting", node.peer_id, "--admin-key", self.cluster.admin_key,
                                "--yes", "--force")
            self.cluster.wait_voters(self.cluster.nodes[:layout.voters])
            self.cluster[0].wait_state("healthy")
            grant_service(self.cluster, "shop", node)
        for server in self.servers:
            listener = stack.enter_context(open_socket(server.netns, socket.AF_INET, socket.SOCK_STREAM))
            listener.bind(("", PORT))
            listener.listen(4096)  # the kernel completes the handshakes
            self.supervise(server)
        wait_until("the client is served", self.is_served)

    def supervise(self, server: Server) -> None:
        kind = self.layout.candidates.get(server.slot)
        if not kind:
            return
        if kind == "drained":
            server.node.ctl("node", "drain")
        tiebreaker = ["--tiebreaker", self.net.hosts[-1]] if self.layout.has_tiebreaker else []
        require = ["--require", "false"] if kind == "broken" else []
        server.start_program([P2POSCTL, "--socket", server.node.socket, "service", "run", "shop", "--address", f"{VIP}/16",
                              "--term", f"{TERM_S}s", *tiebreaker, *require], server.node.dir / "shop.log")

    def boot(self, server: Server) -> None:
        run(["ip", "-n", server.netns, "address", "flush", "to", VIP])
        server.restore_power()
        server.node.start()
        self.supervise(server)
        self.cluster.wait_full()

    def is_served(self) -> bool:
        with open_socket(self.net.names[-1], socket.AF_INET, socket.SOCK_STREAM) as client:
            client.settimeout(CONNECT_S)
            return client.connect_ex((VIP, PORT)) == 0

    def ask_all(self, victim: Server) -> dict[str, bool] | None:
        """Returns for each source whether the victim may fail. A source that does not know is left out."""
        answers = {}
        for node in self.cluster:
            forecast = node.status()["forecast"]
            reason = next((x["reason"] for x in forecast["must_not_fail"] if x["peer_id"] == victim.node.peer_id), "")
            if forecast["serves"] and not reason.startswith("unknown_"):
                answers[f"status on {node.name}"] = not reason
        check = victim.node.ctl("--json", "can", "restart", "--hold=0", check=False).json
        if all(warning["type"] != "outcome_unknown" for warning in check["warnings"]):
            answers["can restart"] = check["can"]
        return answers if self.is_served() else None


@needs("netns")
class Chain(unittest.TestCase):
    def test_the_only_voter_that_reaches_both_others_must_not_fail(self):
        layout = Layout(size=3, voters=3, candidates={1: "ready", 2: "ready"}, cuts=[(1, 2)])
        with contextlib.ExitStack() as stack:
            shop = Shop(stack, layout)
            middle, left, right = shop.cluster
            for node in shop.cluster:
                wait_until(f"{node.name} names it", lambda node=node: [(middle.peer_id, "splits_quorum")] == [
                    (x["peer_id"], x["reason"]) for x in node.status()["forecast"]["must_not_fail"] if not x["service"]])
            name = middle.status()["node"]["name"]
            for view in "status", "explain":
                wait_until(f"{view} names it", lambda view=view: all(
                    f"{name} must not fail: " in text for text in (unwrap(show(left, view)), left.ctl(view).out)))

            self.assertEqual(middle.ctl("can", "restart", "--hold=0", check=False).code, 1)
            self.assertEqual(middle.ctl("node", "drain", "--wait", "--timeout", "300ms", check=False).code, 75)
            self.assertEqual(left.ctl("can", "remove", middle.peer_id, check=False).code, 1)
            removal = left.ctl("--json", "member", "remove", middle.peer_id, "--admin-key", shop.cluster.admin_key, "--yes",
                               check=False)
            self.assertEqual(removal.json["error"]["reason"], "would_lock_out")

            wait_until("the client is still served", shop.is_served)
            shop.servers[0].cut_power()
            wait_until("the service has ended", lambda: not shop.is_served() and all(
                read_service(node, "shop")["state"] != "running" for node in (left, right)))


@long_test
@needs("netns")
class RandomClusters(unittest.TestCase):
    def fail_each_server(self, shop: Shop, counts: collections.Counter[str]) -> None:
        for victim in shop.servers:
            answers = wait_steady("the answers settle", lambda victim=victim: shop.ask_all(victim))
            victim.cut_power()
            is_served = wait_steady("the outcome settles", shop.is_served)
            print(f"    without {victim}: served={is_served}, predicted {answers}", flush=True)
            counts["outages"] += not is_served
            counts["failures"] += 1
            counts["unknown"] += len(shop.servers) + 1 - len(answers)
            for source, may_fail in answers.items():
                self.assertTrue(is_served or not may_fail, f"{source} said that {victim} may fail")
                counts["rightly allowed" if may_fail else "too cautious" if is_served else "rightly refused"] += 1
            shop.boot(victim)

    def test_a_server_that_may_fail_does_not_end_the_service(self):
        counts = collections.Counter()
        for seed in map(int, os.environ.get("FORECAST_SEEDS", "5 8 11 12 28").split()):
            layout = draw_layout(seed)
            print(f"seed {seed}: {layout}", flush=True)
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                self.fail_each_server(Shop(stack, layout), counts)
        print(dict(counts))
        # Refusing everything would pass the check above. The simulator measures the exact rate.
        self.assertGreater(counts["rightly allowed"], counts["too cautious"] + counts["unknown"])
