# SPDX-License-Identifier: Apache-2.0
"""Stored values and short terms on real nodes. VALUE_ROUNDS=20 records a longer history."""
import contextlib
import json
import os
import random
import subprocess
import threading
import time
import unittest
from typing import Any

from lib.abilities import needs
from lib.leases import LeaseRunner, holding, read_voter_record, wait_voter_set
from p2pos import P2POSCTL, ROOT, Cluster, Failed, Line, Net, Node, timed, wait_until

CHECKER = ROOT / "build" / "linearizable"
ROUNDS = int(os.environ.get("VALUE_ROUNDS", "1"))
PACE = 0.05  # between two operations of one client, which bounds the load


def check(history: list[dict[str, Any]]) -> subprocess.CompletedProcess[str]:
    return subprocess.run([CHECKER], input="\n".join(map(json.dumps, history)), text=True, capture_output=True)


def call(line: Line, method: str, **params: object) -> Any:
    reply = line.ask(method, **params)
    if not reply or "error" in reply:
        raise Failed(f"{method}: {reply}")
    return reply["result"]


class Commands(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3))
        cls.cluster.form()
        wait_voter_set(*cls.cluster)

    def test_the_holder_writes_and_every_member_reads(self):
        holder, other, _ = self.cluster
        text = "строка\n\x1b[31m" + "x" * 1000
        self.assertIn("has no stored value", other.ctl("lease", "value", "db").err)
        with holding(holder, term="30s") as run:
            holder.ctl("lease", "value", "db", "--set", text)
            refused = other.ctl("lease", "value", "db", "--set", "mine", check=False)
            token = int(run.began[0][1])
            stale = holder.ctl("lease", "value", "db", "--delete", check=False,
                               env={"P2POS_LEASE_NAME": "db", "P2POS_LEASE_TOKEN": str(token - 1)})
        self.assertEqual((refused.code, stale.code), (1, 1))
        self.assertIn("this node does not hold lease 'db'", refused.err)
        self.assertIn("under this fencing token", stale.err)
        self.assertEqual(other.ctl("lease", "value", "db").out, text + "\n")
        self.assertEqual(other.json("lease", "value", "db")["token"], token)
        other.ctl("lease", "run", "db", "--", P2POSCTL, "--socket", other.socket, "lease", "value", "db", "--delete")
        self.assertIsNone(holder.json("lease", "value", "db")["value"])

    @timed
    def test_the_most_leases_and_their_values_share_one_stream_per_voter(self):
        names = [f"many{i}" for i in range(64)]
        with Cluster(3) as c:
            c.form()
            wait_voter_set(*c)
            with Line(c[0]) as first, Line(c[1]) as second:
                for node, line in ((c[0], first), (c[1], second)):
                    for name in names:
                        call(line, "lease.take", lease=name, term_ms=10000)
                    for name in names if line is second else []:
                        call(first, "lease.leave", lease=name)
                    wait_until(f"{node.name} holds every lease",
                               lambda line=line: all(call(line, "lease.get", lease=n)["here"] == "held" for n in names))
                call(second, "lease.store", lease=names[0], value="x")
            opened = [row for row in c[1].ctl("metrics").out.splitlines()
                      if row.startswith("p2pos_streams_opened_total") and '"out",result="ok"' in row]
            self.assertTrue([row for row in opened if "/p2pos/lease-channel/" in row])
            self.assertLess(sum(float(row.split()[-1]) for row in opened if "/p2pos/lease" in row), len(names))

    def test_bad_values_are_refused(self):
        node = self.cluster[0]
        for args, text in ((["--set", "x" * 1025], "at most 1024 bytes"), (["--set", "\udcff"], "UTF-8"),
                           (["--set", "x", "--delete"], "cannot be combined")):
            answer = node.ctl("lease", "value", "db", *args, check=False)
            self.assertEqual(answer.code, 64)
            self.assertIn(text, answer.err)
        with Line(node) as line:
            self.assertEqual(line.ask("lease.store", lease="db", value="x" * 1025)["error"]["data"]["param"], "value")

    @timed
    def test_a_holder_hears_of_each_renewal_without_polling(self):
        with Line(self.cluster[0]) as line:
            call(line, "lease.take", lease="renewed", term_ms=4000, margin_ms=0)
            wait_until("it is held", lambda: call(line, "lease.get", lease="renewed")["here"] == "held")
            replies = [call(line, "lease.get", lease="renewed", wait_ms=30000) for _ in range(3)]
            self.assertEqual(call(line, "lease.renewal", lease="renewed", wait_ms=30000)["token"], replies[0]["token"])
            self.assertIsNone(self.cluster[0].rpc("lease.renewal", lease="renewed", wait_ms=30000)["token"])
        self.assertEqual([r["here"] for r in replies], ["held"] * 3)
        self.assertGreater(max(r["waited_ms"] for r in replies), 0)

    @timed
    def test_a_command_under_a_short_term_outlives_many_terms_and_is_stopped_without_a_quorum(self):
        node, *others = self.cluster
        run = LeaseRunner(node, "short", "--term", "4s", "--stop-margin", "300ms")
        try:
            run.wait_held()
            last, renewals = [0], []

            def count_renewals() -> bool:
                hard_ms = node.rpc("lease.get", lease="short")["hard_ms"]
                renewals.extend([hard_ms] * (hard_ms > last[0]))
                last[0] = hard_ms
                return len(renewals) > 5
            wait_until("it has been renewed for more than a term", count_renewals, pause=0.1)
            self.assertTrue(run.runs)
            for other in others:
                other.freeze()
            self.assertIn("the lease 'short' was lost", run.read_stderr())
            self.assertFalse(run.runs)
        finally:
            for other in others:
                other.thaw()
            run.end()
        self.cluster.wait_full()


@timed
@needs("netns")
class ThroughAThird(unittest.TestCase):
    def test_a_node_without_a_link_to_the_holder_reads_the_value_and_takes_over(self):
        with Net(3) as net, Cluster(3, netns=net.names, hosts=net.hosts) as c:
            c.form()
            wait_voter_set(*c)
            holder, _, far = c
            with holding(holder):
                waiting = LeaseRunner(far, "db", "--term", "5s")
                try:
                    wait_until("it is queued", lambda: holder.rpc("lease.get", lease="db")["waiting"])
                    net.cut(net.names[0], [net.hosts[2]])
                    net.cut(net.names[2], [net.hosts[0]])
                    for node, other in ((holder, far), (far, holder)):
                        wait_until("the connection has ended",
                                   lambda a=node, b=other: b.peer_id not in [p["peer_id"] for p in a.rpc("peer.list")["peers"]])
                    holder.ctl("lease", "value", "db", "--set", "handed over")
                    far.ctl("lease", "transfer", "db", far.peer_id)
                    self.assertEqual(far.ctl("lease", "value", "db").out, "handed over\n")
                finally:
                    waiting.end()


class Client(threading.Thread):
    """Competes for the lease, writes a few values while it holds it, and reads all the time."""

    def __init__(self, node: Node, history: list[dict[str, Any]], stop: threading.Event):
        super().__init__()
        self.node, self.history, self.stop = node, history, stop
        self.random = random.Random(node.name)

    @staticmethod
    def held_token(line: Line) -> int:
        lease = call(line, "lease.get", lease="db")
        return lease["token"] if lease["here"] == "held" and lease["mine"] else 0

    def operate(self, line: Line):
        token = self.held_token(line)
        op: dict[str, Any] = {"call": time.monotonic_ns(), "token": token}
        if token and self.random.random() < 0.6:
            op |= {"write": True, "value": f"{self.node.name} {op['call']}", "end": 0}
            self.history.append(op)
            call(line, "lease.store", lease="db", value=op["value"], token=token)
            op["end"] = time.monotonic_ns()
        else:
            op |= {"value": call(line, "lease.value", lease="db")["value"] or "", "end": time.monotonic_ns()}
            self.history.append(op | {"token": token if token and self.held_token(line) == token else 0})

    def run(self):
        while not self.stop.wait(PACE):
            with contextlib.suppress(Failed, OSError), Line(self.node) as line:
                call(line, "lease.take", lease="db", term_ms=1000, margin_ms=0)
                for _ in range(self.random.randint(5, 25)):
                    self.operate(line)
                    if self.stop.wait(PACE):
                        break
                call(line, "lease.leave", lease="db")


@unittest.skipUnless(CHECKER.exists(), "needs Go: make build/linearizable")
class History(unittest.TestCase):
    def progress(self, what: str):
        """Until writes under two more tokens have been confirmed."""
        seen = len(self.history)
        wait_until(what, lambda: len({op["token"] for op in self.history[seen:] if op.get("write") and op["end"]}) >= 2,
                   pause=0.1)

    def disturb(self, c: Cluster, members: list[Node], spare: Node) -> tuple[list[Node], Node]:
        first, second, third = members
        self.progress("writes in a calm cluster")
        second.kill()
        self.progress("writes without one node")
        second.start()
        third.freeze()
        self.progress("writes while a node is frozen")
        third.thaw()
        first.json("member", "add", spare.peer_id, "--admin-key", c.admin_key, "--yes")
        first.json("member", "remove", third.peer_id, "--admin-key", c.admin_key, "--yes")
        wait_voter_set(first, second, spare)
        self.progress("writes after a replacement")
        second.kill()
        for file in second.dir.glob("p2pos.db*"):
            file.unlink()
        second.start()
        wait_until("the wiped node has copied the value",
                   lambda: read_voter_record(second).get("standing") == "known"
                   and read_voter_record(second).get("values_epoch"), pause=0.1)
        spare.kill()
        self.progress("writes that need the wiped node")
        spare.start()
        return [first, second, spare], third

    def test_reads_and_writes_are_linearizable_through_faults(self):
        self.history, stop = [], threading.Event()
        with Cluster(3) as c:
            c.form()
            members, spare = list(c), c.add()
            wait_voter_set(*members)
            spare.join(c.join_string)
            spare.start()
            clients = [Client(node, self.history, stop) for node in c]
            for client in clients:
                client.start()
            try:
                for _ in range(ROUNDS):
                    members, spare = self.disturb(c, members, spare)
            finally:
                stop.set()
                for client in clients:
                    client.join()
        verdict = check(self.history)
        print(f"        {verdict.stdout.strip()}")
        self.assertEqual(verdict.returncode, 0, json.dumps(self.history))

        confirmed = [op for op in self.history if op.get("write") and op["end"]]
        now = time.monotonic_ns()
        for wrong in ({"value": confirmed[0]["value"]}, {"write": True, "value": "late", "token": confirmed[0]["token"]}):
            self.assertEqual(check([*confirmed, wrong | {"call": now, "end": now + 1}]).returncode, 1, wrong)
