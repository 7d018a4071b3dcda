# SPDX-License-Identifier: Apache-2.0
"""Every node knows every service: holder, standbys, failovers and pauses, also after deaths and restarts."""
import contextlib
import itertools
import os
import re
import shlex
import subprocess
import sys
import unittest
from typing import Any

from lib.advice import Console, Row, runs
from lib.candidate import Candidate, get_service, wait_service
from lib.events import read_events
from lib.leases import wait_voter_set
from lib.older import OLDER_RUNNER
from p2pos import BUILD, PATIENCE, ROOT, Cluster, Line, Node, needs_older, timed, wait_until
from test_durability import ENOSPC, Faults


def timeline(node: Node, what: str) -> list[dict[str, Any]]:
    return [e for e in node.rpc("timeline.get")["events"] if e.get("what") == what]


class Registry(unittest.TestCase):
    def test_an_unconfirmed_stop_is_critical_until_its_candidate_is_forgotten(self):
        reason = "may still run the service, because its stop is not confirmed: "
        with Cluster(3) as c, contextlib.ExitStack() as candidates:
            holder, former, witness = c.form()
            candidates.enter_context(Candidate(holder, term_ms=30000))
            wait_service(c, state="running")

            def wait_stuck(detail: str) -> None:
                wait_until(detail, lambda: get_service(witness)["reason"].endswith(reason + detail))
                self.assertEqual(witness.status()["verdict"]["code"], "service_stuck")

            with Line(former) as supervisor:
                supervisor.ask("service.report", service="web", state="stuck")
            wait_stuck("its supervisor is not running")
            with Line(former) as supervisor:
                supervisor.ask("service.report", service="web", state="stuck")
                wait_until("it reports", lambda: "stuck" in [x["state"] for x in get_service(witness)["candidates"]])
                former.kill()
            wait_stuck("the node is offline")
            guide = (ROOT / "docs/guides/troubleshooting.md").read_text()
            [command] = re.findall(r"sudo p2posctl (rpc call service.forget [^`\n]+)", guide)
            witness.ctl(*shlex.split(command.replace("NAME", "web").replace("SERVER", former.peer_id)))
            for node in holder, witness:
                wait_until("it is forgotten", lambda node=node: node.status()["verdict"]["code"] == "no_standby")

    def test_a_new_member_sees_the_service_of_a_holder_whose_disk_is_full(self):
        with Cluster(3) as c, contextlib.ExitStack() as candidates:
            disk = Faults(c[2])
            _, standby, holder = c.form()
            candidates.enter_context(Candidate(holder, term_ms=10000))
            wait_service(c, state="running")
            candidates.enter_context(Candidate(standby, term_ms=10000))
            disk.order(ENOSPC, at=1)
            new = c.add()
            new.join(c.join_string)
            new.start()
            c.approve(new.peer_id)
            wait_until("it warns", lambda: new.status()["verdict"]["code"] == "holder_unreachable", pause=0.2)
            view = wait_service([new], state="running", level="warning", holder=holder.peer_id, outage=None)
            self.assertIn("only other members see it online", view["reason"])
            disk.off()
            wait_service([new], level="ok")

    def test_a_subscription_can_leave_out_other_services(self):
        with Cluster(1) as c:
            node, = c.form()
            with Line(node) as events, Line(node) as client:
                self.assertIn("error", events.ask("events.subscribe", lease="no name"))
                events.ask("events.subscribe", types=["service"], lease="web")
                for name in "db", "web":
                    self.assertIn("result", client.ask("service.report", service=name, state="standby"))
                event = events.read()["params"]
                self.assertEqual((event["service"], event["seq"]), ("web", 1))

    @timed
    def test_moves_pauses_and_a_failover_are_known_everywhere(self):
        with Cluster(3) as c:
            c.form()
            a, b, witness = c.nodes
            wait_voter_set(*c.nodes)
            c.wait_mesh()  # a candidate's address is that of a direct connection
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
            wait_service([witness], level="critical")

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

    @timed  # the former holder takes the lease again if the target of a move stalls
    @runs("list the services: p2posctl service list")
    def test_the_commands_name_nodes_and_say_what_is_wrong(self):
        with Cluster(3) as c:
            c.form()
            a, b, witness = c.nodes
            wait_voter_set(*c.nodes)
            name_a, name_b = (node.rpc("node.id")["name"] for node in (a, b))
            for node in c:
                wait_until("all names are known", lambda node=node: all(
                    m.get("name") for m in node.rpc("member.list")["members"]))
            self.assertIn("no services", witness.ctl("service", "list").err)
            Console(witness).follow_row(Row("list the services: p2posctl service list", "p2posctl service show web"))
            with Candidate(a, term_ms=30000, definition="1", summary="old \x1b[2J") as first:
                wait_service(c, state="running")
                self.assertEqual(witness.ctl("service", "list").out.splitlines()[1].split()[:5],
                                 ["web", "running", name_a, "0", "no"])
                self.assertIn("no standby is ready", witness.ctl("service", "move", "web", check=False).err)
                self.assertIn(f"{name_b} is not a candidate", a.ctl("service", "move", "web", name_b, check=False).err)
                self.assertEqual([a.ctl("can", "restart", "--hold=0", *force, check=False).code for force in ([], ["--force"])], [1, 0])
                with Candidate(b, term_ms=30000, on_take="failing", definition="2", summary="new") as second:
                    wait_service(c, standbys=1, definitions_differ=True)
                    shown = witness.ctl("service", "show", "web").out
                    for text in f"web: running on {name_a} since", f"{name_a}: old  [2J (hash 1)", f"{name_b}: new (hash 2)":
                        self.assertIn(text, shown)
                    self.assertIn("already running", witness.ctl("service", "move", "web", name_a).out)
                    self.assertIn("paused; checks", witness.ctl("service", "pause", "web").out)
                    self.assertIn("resumed", witness.ctl("service", "resume", "web").out)
                    warnings = witness.rpc("member.plan", remove=[a.peer_id])["warnings"]
                    self.assertIn(f"{name_a} holds service 'web'", " ".join(w["text"] for w in warnings))

                    second.report("not_ready", reason="replication lags")
                    wait_service(c, standbys=0, paused=False)
                    self.assertIn(f"{name_b} is not a ready standby: replication lags",
                                  witness.ctl("service", "move", "web", name_b, check=False).err)
                    self.assertIn("no: service 'web' runs on this node and has no ready standby",
                                  a.ctl("can", "restart", "--hold=0", check=False).out)
                    second.report("standby")
                    wait_service(c, standbys=1)
                    self.assertIn(f"failed: {name_b} could not start it",
                                  witness.ctl("service", "move", "web", name_b, check=False).err)
                    second.report("running")
                    wait_service(c, state="running", holder=b.peer_id, standbys=1)
                    self.assertIn(f"web: now running on {name_a}", witness.ctl("service", "move", "web").out)

                    second.on_take = "starting"
                    wait_service(c, state="running", holder=a.peer_id, standbys=1)
                    with subprocess.Popen([BUILD / "p2posctl", "--socket", a.socket, "node", "drain", "--wait"], text=True,
                                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as drain:
                        self.assertTrue(any("'web' is not running on another node yet" in line for line in drain.stderr))
                        wait_until("it is starting", lambda: "starting" in [x["state"] for x in get_service(b)["candidates"]])
                        second.report("running")
                        self.assertEqual(drain.wait(PATIENCE), 0)
                    wait_service(c, state="running", holder=b.peer_id, standbys=0)
                    second.report("stopping")
                    second.ask("lease.leave", lease="web")
                first.report("stopped")
            wait_service([witness], state="no_holder", reason="no candidate is ready")
            self.assertIn("web: no holder\n", witness.ctl("service", "show", "web").out)
            for node in a, b:
                witness.ctl("member", "remove", node.peer_id, "--force", "--yes", "--admin-key", c.admin_key)
            wait_service([witness], level="critical", candidates=[])
            witness.rpc("service.forget", service="web")
            wait_until("the service is gone", lambda: get_service(witness) is None)

    @timed  # the former holder takes the lease again if the target of a move stalls
    @needs_older
    def test_the_previous_release_is_left_alone_and_keeps_the_records(self):
        with Cluster(3) as c:
            c.form()
            a, b, old = c.nodes
            current, previous = old.runner, OLDER_RUNNER
            with Candidate(a, term_ms=30000):
                wait_service(c, state="running")
                old.stop()
                old.runner = previous
                old.start()
                c.wait_full()
                has_services = old.ctl("rpc", "call", "service.list", check=False).code == 0
                with Candidate(b, term_ms=30000):
                    wait_service([a, b], standbys=1, state="running")
                    a.rpc("service.move", service="web")
                    if has_services:
                        wait_service([old], state="running", holder=b.peer_id)
                wait_until("it relays the timeline", lambda: "service_moved" in old.ctl("--json", "timeline", "--cluster").out)
                self.assertNotIn("message_refused", old.log())
                known = [a]
                if has_services:  # such a release also stores b
                    wait_until("it knows both", lambda: len(get_service(old)["candidates"]) == 2)
                    known.append(b)
            for node in c:
                node.stop()
            old.runner = current
            old.start()
            self.assertCountEqual([x["peer_id"] for x in get_service(old)["candidates"]], [n.peer_id for n in known])


@timed
class PlainLeases(unittest.TestCase):
    def test_the_documented_client_hands_over_and_a_dead_holder_stays_listed(self):
        example = re.search(r"## Leases\n.*?```python\n(.*?)```", (ROOT / "docs/reference/json-rpc.md").read_text(), re.S)[1]
        with Cluster(3) as c:
            c.form()
            a, b, witness = c.nodes
            wait_voter_set(*c.nodes)
            with Line(witness) as events, Line(b) as client, subprocess.Popen(
                    [sys.executable, "-c", example], env=os.environ | {"P2POS_SOCKET": str(a.socket)}, text=True,
                    stdout=subprocess.PIPE) as program:
                try:
                    events.ask("events.subscribe", types=["lease"])
                    wait_until("it works", lambda: "working" in program.stdout.readline())
                    for _ in range(5):  # the other nodes look at the holders every 100 ms
                        self.assertIn("working with fencing token", program.stdout.readline())
                    for name in "db", "job.backup", "released":
                        client.ask("lease.take", lease=name, term_ms=5000)
                    wait_until("the witness knows all", lambda: [
                        (bool(x["holder"]), len(x["waiting"])) for x in witness.rpc("lease.list")["leases"]
                    ] == [(True, 1), (True, 0), (True, 0)])
                    witness.ctl("lease", "transfer", "db", b.peer_id)
                    self.assertIn("standing by\n", itertools.islice(program.stdout, int(10 * PATIENCE)))
                finally:
                    program.kill()
                event = read_events(events, "moved")["moved"]
                self.assertEqual([event[k] for k in ("lease", "from", "peer_id", "cause")],
                                 ["db", a.peer_id, b.peer_id, "released"])
                client.ask("lease.leave", lease="released")
                for node in c:
                    entry = wait_until("it is in the timeline", lambda node=node: timeline(node, "lease_moved"))[0]
                    self.assertEqual((entry["subject"], entry["previous"]), ("db", a.peer_id))
                    wait_until("the release is known", lambda node=node: not node.rpc("lease.get", lease="released")["holder"])
                b.kill()
                self.assertEqual(read_events(events, "no_holder")["no_holder"]["from"], b.peer_id)
            for node in a, witness:
                wait_until("only the orphan is listed", lambda node=node: [
                    (x["lease"], x["holder"], x["last_holder"]) for x in node.rpc("lease.list")["leases"]
                ] == [("db", None, b.peer_id)])
            self.assertEqual(witness.status()["verdict"]["level"], "critical")
            self.assertIn("lease 'db' has no known holder: it expired on", witness.ctl("lease", "list").err)
            self.assertIn('p2pos_lease_has_holder{lease="db"} 0', witness.ctl("metrics").out)
            self.assertIn("no longer listed", witness.ctl("lease", "release", "db").out)
            for node in a, witness:
                wait_until("it is dismissed", lambda node=node: not node.rpc("lease.list")["leases"])
