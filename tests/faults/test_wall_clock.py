# SPDX-License-Identifier: Apache-2.0
"""Clock faults: jumps while a node runs, extreme dates, and suspended hosts (FM-11 to FM-14)."""
import datetime
import os
import re
import time
import unittest
import unittest.mock

from p2pos import Cluster, Node, fault_library, strangers, wait_until
from tools import Clocks, offline_reports

DAY_S = 86400
TAKEN = re.compile(r'^p2pos_heartbeats_received_total\{result="ok"\} (\d+)', re.M)


def skewed(node: Node) -> list[str]:
    return [a["text"] for a in node.status()["alerts"] if a["type"] == "clock_skew"]


def count_heartbeats(node: Node) -> int:
    """Returns the number of heartbeats that the node has accepted."""
    found = TAKEN.search(node.ctl("metrics").out)
    return int(found[1]) if found else 0


class Jumps(unittest.TestCase):
    def jump(self, seconds: int, word: str) -> None:
        with Cluster(2) as c:
            right, shifted = c
            clocks = Clocks(shifted)
            c.form()
            for n in c:
                n.configure(heartbeat={"interval": "1s", "timeout": "30s"})
                n.json("node", "reload")
            c.wait_mesh()
            clocks.set(seconds)
            wait_until("it knows", lambda: any(word in text for text in skewed(shifted)))
            a = shifted.ctl("--json", "member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", check=False)
            self.assertEqual((a.code, a.json["error"]["reason"]), (1, "clock_skew"), a.out)
            self.assertEqual([n.state for n in c], ["healthy"] * 2)
            clocks.set(0)
            wait_until("it is well again", lambda: not skewed(shifted))
            before = count_heartbeats(right)
            wait_until("its heartbeats are taken", lambda: count_heartbeats(right) > before)
            shifted.json("member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", "--force")
            wait_until("both have the list", lambda: [len(n.members()) for n in c] == [3, 3])
            self.assertEqual(offline_reports(c), [])

    def test_a_node_recovers_from_a_clock_jump_of_a_day_ahead(self) -> None:
        self.jump(DAY_S, "ahead of")

    def test_a_node_recovers_from_a_clock_jump_of_a_day_back(self) -> None:
        self.jump(-DAY_S, "behind")


class Years(unittest.TestCase):
    def test_a_cluster_works_in_1970_2038_2106_and_9998(self) -> None:
        for at in ("1970-01-02T00:00:00", "2038-01-19T03:14:00", "2106-02-07T06:28:10", "9998-12-30T23:59:50"):
            offset = int(datetime.datetime.fromisoformat(at + "+00:00").timestamp() - time.time())
            with self.subTest(at), unittest.mock.patch.dict(os.environ, {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(offset)}), Cluster(2) as c:
                c.form()
                self.assertTrue(c[0].status()["generated_at"].startswith(at[:4]), at)
                c[0].json("member", "add", strangers(1)[0], "--admin-key", c.admin_key, "--yes", "--force")
                wait_until("both have the list", lambda c=c: [len(n.members()) for n in c] == [3, 3])
                c[1].kill()
                c[1].start()
                c.wait_full()
                c.wait_all("healthy")


class Sleep(unittest.TestCase):
    def test_a_host_suspended_for_two_hours_causes_no_false_deaths(self) -> None:
        with Cluster(3) as c:
            sleeper = c[2]
            clocks = Clocks(sleeper)
            c.form()
            c.wait_mesh()
            sleeper.freeze()
            for n in c.nodes[:2]:
                wait_until("it is seen offline", lambda n=n: n.members()[sleeper.peer_id] == "offline")
            clocks.set(slept_s=7200)
            sleeper.thaw()
            began = time.monotonic()
            c.wait_full()
            c.wait_all("healthy")
            print(f"        whole again {time.monotonic() - began:.1f} s after the machine woke")
            self.assertEqual(offline_reports(c, but=sleeper), [])


if __name__ == "__main__":
    unittest.main()
