# SPDX-License-Identifier: Apache-2.0
"""An outage is called an outage by every view, also while the next attempt is starting."""
import re
import unittest
from typing import Any

from lib.older import OLDER_RUNNER
from lib.services import Service
from p2pos import Cluster, Node, needs_older, wait_until


def list_events(node: Node, what: str) -> list[Any]:
    return [e for e in node.rpc("timeline.get", limit=1000)["events"] if e.get("what") == what]


def read_metric(node: Node, name: str) -> float:
    found = re.search(rf'^{name}{{service="shop"}} (\S+)$', node.ctl("metrics").out, re.M)
    assert found, name
    return float(found[1])


class Outage(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.cluster.form()

    def break_service(self) -> Service:
        """The second attempt stays in its start until the repair."""
        s = Service(self, "shop")
        for node, state in zip(self.cluster.nodes[:2], ("running", "standby"), strict=True):
            s.add(node, state, "--start-timeout", "10m",
                  "--check", "test ! -e {dir}/broken || {{ echo bad release; false; }}")
        self.assertIsNone(s.view(self.cluster[2]).get("outage"))
        (s.dir / "broken").touch()
        return s

    def test_every_view_reports_it_until_the_service_works(self):
        first, _, witness = self.cluster
        s = self.break_service()
        for node in self.cluster:
            wait_until("it is in the timeline", lambda node=node: list_events(node, "service_down"))
        wait_until("all name one start", lambda: len({s.view(n)["outage"]["since"] for n in self.cluster}) == 1)
        since = s.view(first)["outage"]["since"]
        witness.stop()
        witness.start()
        wait_until("the restarted member continues it", lambda: s.view(witness).get("outage"))

        for node in self.cluster:
            view, verdict = s.view(node), node.rpc("node.status")["verdict"]
            self.assertEqual((view["state"], view["level"]), ("starting", "critical"))
            self.assertEqual((view["outage"]["since"], view["outage"]["cause"]), (since, "check_failed"))
            self.assertGreaterEqual(view["outage"]["down_ms"], 10000)
            self.assertRegex(view["reason"], r"^down for \d+ \w+: \S+ failed its health check: .*bad release.*; now ")
            self.assertEqual((verdict["level"], verdict["code"], verdict["tolerates"]), ("critical", "service_down", 0))
            self.assertIn("shop has been down for", node.ctl("status").out)
            for command in "status", "explain":
                self.assertRegex(node.ctl(command).out, r"\A[Vv]erdict +critical: service shop has been down")
            doctor = node.ctl("doctor", check=False)
            self.assertNotEqual(doctor.code, 0)
            self.assertRegex(doctor.out, r"(?s)\AVerdict +critical: .*shop: down for")
            self.assertNotRegex(doctor.out, r"problem +service shop is down")
            self.assertGreaterEqual(read_metric(node, "p2pos_service_down_seconds"), 10)
        self.assertEqual(read_metric(first, "p2pos_service_outages_total"), 1)
        self.assertIn("service_down", first.log())

        (s.dir / "broken").unlink()
        for node in self.cluster:
            up, = wait_until("it has ended", lambda node=node: list_events(node, "service_up"))
            down, = list_events(node, "service_down")
            self.assertEqual((down["subject"], down["cause"], down["peer_id"]), ("shop", "check_failed", first.peer_id))
            self.assertEqual(up["token"], down["token"])
            self.assertGreaterEqual(up["gap_ms"], 10000)
            self.assertIsNone(s.view(node)["outage"])
            self.assertEqual(read_metric(node, "p2pos_service_down_seconds"), 0)
        self.assertRegex(first.ctl("timeline", "--cluster").out,
                         r"(?s)shop is down: \S+ failed its health check.*shop is running again")

    @needs_older
    def test_a_member_of_an_earlier_release_ignores_the_record(self):
        old = self.cluster[2]
        old.stop()
        old.runner = OLDER_RUNNER
        old.start()
        self.cluster.wait_full()
        if old.ctl("rpc", "call", "service.list", check=False).code != 0:
            self.skipTest("that release has no services")
        self.break_service()
        wait_until("it relays the timeline", lambda: "service_down" in old.ctl("--json", "timeline", "--cluster").out)
        self.assertNotIn("message_refused", old.log())
