# SPDX-License-Identifier: Apache-2.0
"""A network that loses packets, splits, hears in one direction only; and how soon the dead are known.

Each node lives in a network namespace of its own. P2POS_LONG=1 makes the loss test ten minutes.
"""
import contextlib
import datetime
import re
import select
import statistics
import time
import unittest

from lib.abilities import needs
from p2pos import LONG, PATIENCE, Cluster, Line, Net, timed, wait_until

LOSS_SECONDS = 600 if LONG else 20  # the simulator covers hours of loss


def offline_lines(node):
    return re.findall(r"action=member_offline.*", node.log())


def sees(node, other, state):
    return node.members().get(other.peer_id) == state


@needs("netns")
class Faults(unittest.TestCase):
    def cluster(self, net, **kw):
        return Cluster(len(net.hosts), hosts=net.hosts, netns=net.names, **kw)

    @timed
    def test_thirty_percent_loss_and_nobody_is_declared_dead(self):
        with Net(5) as net, self.cluster(net) as c:
            c.form()
            c.wait_mesh()
            net.loss(30)
            began = time.monotonic()
            while time.monotonic() - began < LOSS_SECONDS:
                time.sleep(5)  # time itself is what is tested here
                for n in c:
                    self.assertEqual(offline_lines(n), [], n.name)
            # And a change still reaches everybody.
            at = time.monotonic()
            gone = c[4]
            c[0].json("member", "remove", gone.peer_id, "--admin-key", c.admin_key, "--yes")
            for n in c.nodes[:4]:
                wait_until(f"{n.name} has the change", lambda n=n: len(n.members()) == 4)
            self.assertGreater(net.dropped(), 5 * LOSS_SECONDS)
            print(f"        30 % loss both ways, {LOSS_SECONDS} s, 5 nodes, {net.dropped()} packets lost: 0 false deaths; "
                  f"a change everywhere after {time.monotonic() - at:.1f} s")

    def test_partition_two_and_three_and_heal(self):
        with Net(5) as net, self.cluster(net) as c:
            c.form()
            c.wait_mesh()
            few, many = c.nodes[:2], c.nodes[2:]
            began = time.monotonic()
            net.split([0, 1], [2, 3, 4])
            for n in few:
                n.wait_state("degraded")
            degraded = time.monotonic() - began
            for n in many:
                for lost in few:
                    wait_until("it is seen", lambda n=n, lost=lost: sees(n, lost, "offline"))
                n.wait_state("healthy")
            # The larger side goes on; the smaller one may not.
            a = few[0].ctl("--json", "member", "remove", c[4].peer_id, "--admin-key", c.admin_key, "--yes", check=False)
            self.assertEqual(a.code, 1, a.out)
            many[0].json("member", "remove", c[4].peer_id, "--admin-key", c.admin_key, "--yes", "--force")
            now = many[0].status()["cluster"]["snapshot"]["hash"]
            net.heal()
            began = time.monotonic()
            for n in c.nodes[:4]:
                wait_until(f"{n.name} has the list", lambda n=n: n.status()["cluster"]["snapshot"]["hash"] == now)
                n.wait_state("healthy")
            print(f"        split 2/3: degraded after {degraded:.1f} s; "
                  f"one list and healthy {time.monotonic() - began:.1f} s after healing")
            c.wait_full(c.nodes[:4])

    @timed
    def test_one_way_cut_is_seen_from_both_sides_and_does_not_flap(self):
        with Net(3) as net, self.cluster(net) as c:
            c.form()
            c.wait_mesh()
            a, b, _ = c
            began = time.monotonic()
            net.cut(net.names[0], [net.hosts[1]])  # a no longer hears b

            def reaches(x, y):
                return x.json("explain", y.peer_id)["peer"]["connected"]
            wait_until("a says that it does not reach b", lambda: not reaches(a, b))
            wait_until("b says that it does not reach a", lambda: not reaches(b, a))
            took = time.monotonic() - began
            changes = [len(re.findall("action=runtime_state", n.log())) for n in c]
            while time.monotonic() - began < 15:
                time.sleep(1)  # nothing is to happen for a while
            # Each lives and signs, which the third one passes on: nobody is dead, and nothing flaps.
            for n, before in zip(c, changes):
                self.assertEqual(len(re.findall("action=runtime_state", n.log())), before, n.log()[-3000:])
                self.assertEqual((n.state, offline_lines(n)), ("healthy", []))
            net.heal()
            began = time.monotonic()
            wait_until("they reach each other again", lambda: reaches(a, b) and reaches(b, a))
            print(f"        one-way cut: seen from both sides after {took:.1f} s; "
                  f"reached again {time.monotonic() - began:.1f} s after healing")

    @timed
    def test_a_second_network_carries_when_the_first_falls_silent(self):
        """Printed exactly; the bound is what it took before other addresses were tried at once."""
        with Net(3) as net, self.cluster(net) as c:
            second = net.second()
            c.form()
            for n, host in zip(c, second):
                n.configure(listen=[n.listen, f"{host}:{n.port}"])
                n.stop()
                n.start()
            c.wait_full()
            c.wait_mesh()
            gone, others = c[2], c.nodes[:2]

            def conns():
                return [p for n in others for p in n.ask("peer.list")["peers"] if p["peer_id"] == gone.peer_id]

            def networks():
                return {p["address"].split("/")[2].rsplit(".", 1)[0] for p in conns()}

            def age(conn):
                return time.time() - datetime.datetime.fromisoformat(conn["since"].replace("Z", "+00:00")).timestamp()
            wait_until("each has one conn, and they are no new ones", lambda: len(conns()) == 2 and all(
                age(p) > 7 for p in conns()))
            lost = {min(networks())}  # each may have chosen another one
            hosts = net.hosts if {h.rsplit(".", 1)[0] for h in net.hosts} == lost else second
            missed = [len(offline_lines(n)) for n in c]  # when they were started anew
            began = time.monotonic()
            net.split([2], [0, 1], hosts)
            wait_until("the other network carries", lambda: len(conns()) == 2 and not networks() & lost, pause=0.05)
            took = time.monotonic() - began
            self.assertEqual([len(offline_lines(n)) for n in c], missed)
            print(f"        one of two networks falls silent: the other one carries after {took:.1f} s")
            self.assertLess(took, 3.5)

    @timed
    def test_how_soon_the_killed_and_the_frozen_are_known(self):
        """Figures are printed exactly; the bounds are loose, for slow machines."""
        killed, frozen, meshed = [], [], []
        with Cluster(5) as c:
            c.form()
            c.wait_mesh()
            for i in range(5 if LONG else 3):
                gone = c[4 - i % 4]
                others = [n for n in c if n is not gone]
                killed += self.known(gone, others, gone.kill)
                gone.start()
                meshed.append(self.mesh_again(c))
            for i in range(3):
                gone = c[4 - i]
                others = [n for n in c if n is not gone]
                frozen += self.known(gone, others, gone.freeze)
                # Not woken: whoever slept doubts itself for a while, and would tell of the next one late.
                gone.kill()
                gone.start()
                meshed.append(self.mesh_again(c))
        print(f"        everybody connected to everybody again after {statistics.median(meshed):.1f} s median, "
              f"{max(meshed):.1f} s at most")
        for word, took in (("killed", killed), ("frozen", frozen)):
            took.sort()
            print(f"        {word}: known after {statistics.median(took):.2f} s median, {took[-1]:.2f} s at most "
                  f"({len(took)} observations, 5 nodes)")
        self.assertLess(statistics.median(killed), 1)
        self.assertLess(statistics.median(frozen), 4.5)

    def mesh_again(self, c):
        began = time.monotonic()
        c.wait_mesh()
        return time.monotonic() - began

    def known(self, gone, others, end):
        """After how long each of the others says on its control socket that `gone` is offline."""
        with contextlib.ExitStack() as stack:
            lines = {n: stack.enter_context(Line(n)) for n in others}
            for line in lines.values():
                line.ask("events.subscribe", types=["member"])
            began, took = time.monotonic(), {}
            end()
            while len(took) < len(others):
                ready, _, _ = select.select([x.s for n, x in lines.items() if n not in took], [], [], PATIENCE)
                self.assertTrue(ready, f"{[n.name for n in others if n not in took]} never told")
                for n, line in lines.items():
                    while n not in took and (line.s in ready or line.waiting):
                        ready = [s for s in ready if s is not line.s]
                        news = line.read()["params"]
                        if (news["peer_id"], news["state"]) == (gone.peer_id, "offline"):
                            took[n] = time.monotonic() - began
            return list(took.values())


if __name__ == "__main__":
    unittest.main()
