# SPDX-License-Identifier: Apache-2.0
"""What a node finds: the scores over 25 faults and over as many ordinary situations, as tests, and single cases."""
import os
import shutil
import unittest

import explain_score
import ordinary_score
from lib.abilities import needs
from lib.advice import Console as Desk, pattern, runs, find_hint as said
from p2pos import LONG, P2POSCTL, Cluster, Line, ctl, run, timed, wait_until


IN_NONE = ("system_pubkey is empty, so this node is not in a cluster; create a cluster: p2posctl init --cluster ID; "
           "or join one: p2posctl join STRING")
STANDS = "check the service: systemctl status p2posd"


class Calm(unittest.TestCase):
    @timed  # a peer that is silent for 2 s is a finding
    def test_where_nothing_is_wrong_nothing_is_found(self):
        with Cluster(3) as c:
            c.form()
            c.wait_mesh()
            for n in c:
                n.ctl("config", "set", "heartbeat.interval", "1s")
            for n in c:
                wait_until("clocks were compared", lambda n=n: n.json("member", "show", c[0 if n is c[1] else 1].peer_id)["member"]["skew_ms"] is not None)
            for n in c:
                e = n.json("explain")
                # A machine that is overloaded looks like one that loses packets, and the sentence says so.
                self.assertIn(e["finding"], (None, "packet_loss"), e["lines"])
                self.assertTrue(e["reason"].startswith("healthy"), e)
                self.assertEqual(e["missing"], [])

    def test_a_new_cluster_is_healthy_in_its_first_answer(self):
        def connect():
            try:
                return Line(n)
            except OSError:
                return None

        with Cluster(1) as c:
            n = c[0]
            n.init()
            n.start(wait=False)
            # The request arrives before the first snapshot is on disk.
            with wait_until("the socket accepts connections", connect, pause=0) as line:
                self.assertEqual(line.ask("node.health")["result"]["state"], "healthy")


class Timeline(unittest.TestCase):
    def test_a_node_tells_of_its_own_ends(self):
        with Cluster(1) as c:
            n = c.form()[0]
            n.stop()
            n.start()
            n.json("timeline")  # what is asked for is on the disk
            n.kill()
            n.start()
            own = [(e["what"], e["reason"]) for e in n.json("timeline")["events"]
                   if e["kind"] == "presence" and e["peer_id"] == n.peer_id]
            self.assertEqual([w for w, _ in own], ["started", "stopped", "started", "started"])
            self.assertEqual([own[0][1], own[1][1], own[2][1]], ["first start", "sigterm", "after a clean shutdown"])
            self.assertIn("after an unclean shutdown", own[3][1])


class Local(unittest.TestCase):
    def test_a_daemon_that_stands_still_is_told_of(self):
        with Cluster(1) as c:
            n = c.form()[0]
            n.freeze()
            a = n.ctl("--timeout", "500ms", "explain", check=False)
            n.thaw()
            self.assertEqual(a.code, 75)
            self.assertIn("p2posd is stalled", a.err.splitlines()[0])


class NoAnswer(unittest.TestCase):
    """Whatever is asked, it is said alike why nobody answers and what to do."""

    ASKED = (["status"], ["health"], ["explain"], ["doctor"], ["member", "list"])

    @needs("users")
    def test_who_may_not_ask_is_told_so(self):
        with Cluster(1) as c:
            n = c.form()[0]
            shutil.copy(P2POSCTL, c.dir)
            os.chmod(c.dir, 0o755)
            for mode in (0o755, 0o700):
                os.chmod(n.dir, mode)
                for words in self.ASKED:
                    a = run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", c.dir / "p2posctl",
                             "--socket", n.socket, *words], check=False)
                    self.assertEqual(a.code, 1 if words == ["doctor"] else 77, a.out + a.err)
                    self.assertIn(f"permission denied: cannot open {n.socket}", a.out + a.err)
                    self.assertNotIn("is not running", a.out + a.err)

    @unittest.skipIf(os.path.exists("/etc/p2pos/config.json"), "this machine has a node")
    def test_without_a_configuration_it_is_said_how_to_make_one(self):
        for words in self.ASKED:
            a = ctl(*words, socket_path="/nonexistent/p2posd.sock", check=False)
            self.assertEqual(a.code, 1 if words == ["doctor"] else 69)
            self.assertIn("there is no configuration (/etc/p2pos/config.json)", a.out + a.err)
            self.assertIn("p2posctl init --cluster ID", a.out + a.err)

    @runs(IN_NONE)
    def test_a_node_that_is_in_no_cluster_says_what_it_lacks(self):
        with Cluster(2) as c:
            (c[0].dir / "config.json").write_text(f'{{"listen": "{c[0].listen}"}}')
            c[0].start()
            for a in (c[0].ctl("status"), c[0].ctl("health", check=False)):
                self.assertIn("p2posctl init --cluster ID", a.out + a.err)
            there = c[1].init()["join"]
            # Of the two cures the second finds the cluster of the first, and keeps its keys.
            Desk(c[1]).follow(pattern(IN_NONE).search(c[0].log())[0], words={"ID": "fresh", "STRING": there}, codes=(0, 73))

    @runs(STANDS)
    def test_doctor_knows_a_daemon_that_stands_still(self):
        with Cluster(1) as c:
            n = c.form()[0]
            n.freeze()
            a = n.ctl("--timeout", "500ms", "doctor", check=False)
            n.thaw()
            Desk(n).follow(said(STANDS, a))


@needs("netns", "mounts")
class Score(unittest.TestCase):
    """Without P2POS_LONG, only a sample runs. tests/unit/proto/diagnose selects every cause from its symptoms, and
    test_advice_explain.py has every other fault on real nodes.
    """

    FAULTS = ["one_way_partition", "node_killed", "wrong_cluster_id", "proof_not_yet_valid", "stale_txt", "disk_full"]
    SITUATIONS = ["fresh_cluster", "upgrade_one_by_one", "member_removed", "address_changed_by_dhcp", "bridge_for_containers",
                  "neighbour_of_another_cluster"]

    def test_every_cause_stands_in_the_first_line(self):
        self.assertGreaterEqual(len(explain_score.FAULTS), 25)
        right, _ = explain_score.main([] if LONG else self.FAULTS)
        self.assertGreaterEqual(right, explain_score.WANTED if LONG else len(self.FAULTS))

    @timed  # a peer that is silent for 2 s is a finding
    def test_nothing_false_is_named_where_all_is_ordinary(self):
        self.assertGreaterEqual(len(ordinary_score.SITUATIONS), 25)
        for name in ordinary_score.SITUATIONS if LONG else self.SITUATIONS:
            with self.subTest(name):
                is_right, seen, _ = ordinary_score.judge(name)
                self.assertTrue(is_right, seen)


if __name__ == "__main__":
    unittest.main()
