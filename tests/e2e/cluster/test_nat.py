# SPDX-License-Identifier: Apache-2.0
"""Members behind NAT connect directly where possible, and otherwise through publicly reachable members.

P2POS_LONG=1 tests every pair of NAT types and prints a table.
"""
import itertools
import time
import unittest

from lib.advice import find_hint, mark_followed, runs
from lib.leases import LeaseRunner, wait_voter_set
from lib.nat import DOUBLE, KINDS, NO_UDP, PORT, RELAYS, SYMMETRIC, NatCluster, connections, read_traffic
from p2pos import PATIENCE, Node, long_test, timed, wait_until

# Hole punching cannot connect these: one side uses a new port for each destination, and the other drops packets from
# it.
ALWAYS_RELAYED = [{SYMMETRIC, kind} for kind in (PORT, SYMMETRIC, DOUBLE, NO_UDP)]
GOAL_S = 10  # from the time that a server or its router is up
RESTORE_RELAY = "bring %q back, or forward the p2posd port to another member so that it becomes a relay"


class BehindNat(unittest.TestCase):
    @timed  # the other relay must take over within net.dead_after
    def test_members_behind_nat_connect_and_survive_the_loss_of_a_relay(self) -> None:
        site = NatCluster(self, [PORT, PORT, SYMMETRIC, SYMMETRIC])
        port, other, symmetric, other_symmetric = range(4)
        c, inside = site.cluster, site.inside

        # Every member is connected to every other, and reports the transport.
        site.settle((port, other), direct=True)
        site.settle((port, symmetric), direct=False)
        site.settle((symmetric, other_symmetric), direct=False)
        c.wait_all("healthy")
        wait_until("each has a reservation at both relays", lambda: all(len(n.status()["relay"]["places"]) == RELAYS for n in inside))
        wait_until("the hole punch is counted", lambda: inside[port].status()["relay"]["holepunch"]["ok"] >= 1)
        shown = next(m for m in inside[symmetric].status()["members"] if m["peer_id"] == inside[other_symmetric].peer_id)
        self.assertEqual((shown["state"], shown["transport"]), ("online", "relay"))
        self.assertIn(shown["relay_peer_id"], [n.peer_id for n in c.nodes[:RELAYS]])
        self.assertIn("  through ", inside[symmetric].ctl("status").out)
        relay = inside[symmetric].status()["relay"]
        self.assertFalse(relay["serves"])
        self.assertEqual({p["peer_id"] for p in relay["places"]}, {n.peer_id for n in c.nodes[:RELAYS]})
        carried = [n.status()["relay"] for n in c.nodes[:RELAYS]]
        self.assertTrue(all(r["serves"] and r["reservations"] == 4 for r in carried), carried)

        # The death of a relay does not make the members behind it appear offline.
        by = shown["relay_peer_id"]
        gone = next(n for n in c.nodes if n.peer_id == by)
        gone.kill()
        wait_until("they are connected through the other relay", lambda: site.by((symmetric, other_symmetric)) == "relay" and next(
            m for m in inside[symmetric].status()["members"] if m["peer_id"] == inside[other_symmetric].peer_id)["relay_peer_id"] != by)
        offline = f"member_offline peer_id={inside[other_symmetric].peer_id}"
        self.assertNotIn(offline, inside[symmetric].log())
        gone.start()
        c.wait_full()

        # The death of a relayed member is detected like any other.
        inside[other_symmetric].kill()
        wait_until("it is seen offline", lambda: inside[symmetric].members()[inside[other_symmetric].peer_id] == "offline")
        inside[other_symmetric].start()
        c.wait_full()


    def test_members_beyond_the_relay_limit_are_seen_indirectly(self) -> None:
        """Each relay allows one circuit per member, so some pairs get no connection."""
        site = NatCluster(self, [SYMMETRIC] * 4)
        c, inside = site.cluster, site.inside
        for relay in c.nodes[:RELAYS]:
            relay.ctl("config", "set", "relay.circuits", "1")
        for n in inside:
            n.stop()
        for n in inside:
            n.start(wait=False)
        for n in inside:
            n.wait_ready()
        c.wait_full()
        c.wait_all("healthy")

        def refused() -> tuple[Node, Node] | None:
            for a, b in itertools.permutations(inside, 2):
                if b.peer_id not in connections(a) and "no space left" in a.ctl("explain", b.peer_id, check=False).out:
                    return a, b
            return None
        a, b = wait_until("two find no room at a relay", refused)
        # They may just have lost a circuit that ran over a duplicate connection to the relay. During the grace period
        # that follows, a member is online without any indirect evidence.
        wait_until("an indirect probe is answered",
                   lambda: "seen only indirectly through other members" in a.ctl("status").out)
        self.assertEqual(a.members()[b.peer_id], "online")
        apart = [(x, y) for x, y in itertools.permutations(inside, 2) if y.peer_id not in connections(x)]
        self.assertTrue(apart)
        for x, y in apart:
            x.ctl("msg", "send", y.peer_id, f"by way of others, from {x.name}")
        wait_until("each message is there", lambda: all(
            f"by way of others, from {x.name}" in y.ctl("msg", "list").out for x, y in apart))


class OnlyRelay(unittest.TestCase):
    def hold(self, node: Node) -> LeaseRunner:
        run = LeaseRunner(node, "db", "--term", "5s", "--stop-margin", "500ms")
        self.addCleanup(run.end)
        run.wait_held()
        return run

    @runs(RESTORE_RELAY)
    def test_members_and_leases_recover_from_an_outage_of_the_only_relay(self) -> None:
        """Three of the four voters meet only at the relay, so every majority needs a relayed connection."""
        site = NatCluster(self, [SYMMETRIC] * 3, relays=1)
        relay, a, b, _ = site.cluster.nodes
        for pair in site.pairs():
            site.settle(pair, direct=False)
        wait_voter_set(*site.cluster.nodes)
        first = self.hold(a)
        first.end()
        second = self.hold(b)
        self.assertGreater(int(second.began[0][1]), int(first.began[-1][1]))

        relay.kill()
        wait_until("the holder stops without a quorum", lambda: not second.runs)
        second.end()
        wait_until("explain names the relay", lambda: "the only relay" in a.ctl("explain", check=False).out.split("\n")[0])
        printed = find_hint(RESTORE_RELAY, a.ctl("explain", check=False))

        relay.start()
        wait_until("all have a reservation again", lambda: relay.status()["relay"]["reservations"] == 3)
        for pair in site.pairs():
            site.settle(pair, direct=False)
        wait_until("the finding is gone", lambda: "relay_down" not in a.json("explain")["findings"])
        mark_followed(printed)
        self.assertGreater(int(self.hold(a).began[0][1]), int(second.began[-1][1]))

        # The relay has usually dialled through a mapping that the router still had, which does not show that the port
        # is open.
        ports = [x["text"] for x in b.json("doctor", check=False)["checks"] if x["name"].startswith("port ")]
        self.assertTrue(ports)
        for text in ports:
            self.assertRegex(text, "listening behind NAT|the router blocks inbound connections")


@timed
@long_test
class Matrix(unittest.TestCase):
    def test_every_pair_of_nat_types_connects(self) -> None:
        kinds = [kind for kind in KINDS for _ in range(2)]
        site = NatCluster(self, kinds)
        c, inside = site.cluster, site.inside
        pairs = site.pairs()

        for n in inside:
            n.stop()
        for n in inside:
            n.start(wait=False)
        since = time.monotonic()
        for n in inside:
            n.wait_ready()
        first = site.measure_connections(since, 3 * GOAL_S)
        # A failed hole punch is retried after a minute.
        for pair in pairs:
            if {kinds[i] for i in pair} not in ALWAYS_RELAYED:
                site.settle(pair, direct=True, patience=3 * PATIENCE)
        final = {pair: site.by(pair) for pair in pairs}

        back = {}
        for i in range(len(inside)):
            site.world.restart(i)
            since = time.monotonic()
            mine = [p for p in pairs if i in p]
            before = {k: read_traffic(inside[k]) for k in {k for k, _ in mine}}
            back.update({(i, p): t for p, t in site.measure_connections(since, 3 * GOAL_S, mine, before).items()})
        c.wait_full()
        c.wait_all("healthy")

        print(f"\n{'':10}" + "".join(f"{k:>16}" for k in KINDS))
        for a in KINDS:
            row = []
            for b in KINDS:
                cell = [p for p in pairs if {kinds[p[0]], kinds[p[1]]} == {a, b}]
                worst = max((first.get(p, 99) for p in cell), default=0)
                direct = sum(final[p] not in (None, "relay") for p in cell)
                row.append(f"{worst:5.1f} s {direct}/{len(cell)}")
            print(f"{a:10}" + "".join(f"{x:>16}" for x in row))
        in_time = sum(first.get(p, 99) <= GOAL_S for p in pairs)
        again = sum(t <= GOAL_S for t in back.values())
        asked = len(pairs) * 2
        direct = sum(v not in (None, "relay") for v in final.values())
        print(f"connected within {GOAL_S} s: {in_time} of {len(pairs)}; directly in the end: {direct}; "
              f"back within {GOAL_S} s after the router's restart: {again} of {asked}")
        self.assertGreaterEqual(in_time, 0.8 * len(pairs))
        self.assertGreaterEqual(again, 0.8 * asked)
        self.assertTrue(all(final.values()), final)
