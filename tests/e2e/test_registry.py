# SPDX-License-Identifier: Apache-2.0
"""Every node knows every service: holder, standbys, failovers and pauses, also after deaths and restarts."""
import unittest

from candidate import Candidate, get_service, wait_service
from p2pos import Cluster, Line, wait_until
from test_lease_problems import read_events
from test_lease_voters import wait_voters


def timeline(node, what):
    return [e for e in node.rpc("timeline.get")["events"] if e.get("what") == what]


class Registry(unittest.TestCase):
    def test_moves_pauses_and_a_failover_are_known_everywhere(self):
        with Cluster(3) as c:
            c.form()
            a, b, witness = c.nodes
            wait_voters(*c.nodes)
            with Line(witness) as events, Candidate(a, definition="x", details={"port": "5432"}):
                wait_service(c, state="running", holder=a.peer_id, level="warning", standbys=0)
                events.ask("events.subscribe", types=["service"])
                with Candidate(b, definition="x", rank=-7):
                    view = wait_service(c, level="ok", standbys=1, reason=None, failovers=[])
                    self.assertEqual({x["peer_id"]: (x["state"], x["address"], x["details"], x["rank"])
                                      for x in view["candidates"]},
                                     {a.peer_id: ("running", "127.0.0.1", {"port": "5432"}, None),
                                      b.peer_id: ("standby", "127.0.0.1", {}, -7)})

                    self.assertTrue(witness.rpc("service.pause", service="web")["changed"])
                    wait_service(c, paused=True)
                    with Line(a) as line:
                        self.assertEqual(line.ask("service.move", service="web")["error"]["message"],
                                         "cannot move service 'web': it is paused")
                        self.assertEqual(line.ask("service.report", service="web", state="standby")["error"]["code"], 1002)
                    a.rpc("service.resume", service="web")
                    wait_service(c, paused=False)

                    moved = witness.rpc("service.move", service="web", peer=b.peer_id)["service"]
                    self.assertEqual((moved["state"], moved["holder"]), ("running", b.peer_id))
                    event = read_events(events, "paused", "resumed", "moved")["moved"]
                    self.assertEqual((event["from"], event["to"], event["cause"]), (a.peer_id, b.peer_id, "moved"))
                    wait_service(c, level="ok", holder=b.peer_id)

                    b.kill()
                    event = read_events(events, "moved")["moved"]
                self.assertEqual((event["to"], event["cause"]), (a.peer_id, "offline"))
                self.assertGreater(event["gap_ms"], 0)
                for node in a, witness:
                    node.wait_log("reason=offline service=web")
                    entry = timeline(node, "service_moved")[-1]
                    self.assertEqual([entry[k] for k in ("subject", "previous", "peer_id", "cause", "gap_ms", "token")],
                                     ["web", b.peer_id, a.peer_id, "offline", event["gap_ms"], event["token"]])
                witness.rpc("service.pause", service="web")
            self.assertNotEqual(wait_service([witness], standbys=0, state="failing")["level"], "ok")

            for node in a, witness:
                node.stop()
            witness.start()
            view = wait_service([witness], state="no_holder", holder=None, paused=True)
            self.assertEqual([f["cause"] for f in view["failovers"]], ["offline", "moved"])
            self.assertEqual([(x["online"], x["state"]) for x in view["candidates"]], [(False, "stopped")] * 2)
            for node in a, b:
                self.assertTrue(witness.rpc("service.forget", service="web", peer=node.peer_id)["changed"])
            a.start()
            wait_until("the service is forgotten", lambda: get_service(a) is None)


if __name__ == "__main__":
    unittest.main()
