# SPDX-License-Identifier: Apache-2.0
"""rpc.discover, a client generated from it, the generated references, and the harness's check of replies."""
import json
import os
import re
import tempfile
import unittest
from unittest import mock

from lib import replies
from lib.abilities import needs
from lib.older import OLDER_RUNNER
from p2pos import ROOT, Cluster, Formed, Line, find_tool, needs_older, run

TOOLS = ROOT / "tests/e2e/openrpc"


class Discovery(Formed):
    def test_the_daemon_serves_the_document_of_the_manual(self):
        self.assertEqual(self.node.ctl("rpc", "call", "rpc.discover").json, replies.load_document())
        self.assertEqual([m["name"] for m in self.node.ask("rpc.list")["methods"]], list(replies.load_results()))

    def test_a_batch_gets_the_document(self):
        with Line(self.node) as line:
            line.send([{"jsonrpc": "2.0", "id": 1, "method": "rpc.discover"}])
            self.assertEqual(line.read()[0]["result"]["openrpc"], replies.load_document()["openrpc"])

    @unittest.skipUnless(find_tool("node") and (TOOLS / "node_modules").is_dir(),
                         "needs Node.js and the packages of tests/e2e/openrpc")
    def test_a_generated_client_calls_the_daemon(self):
        output = run([find_tool("node"), TOOLS / "client.mjs", self.node.socket, self.cluster.dir / "client"]).out
        outcomes = json.loads(output.splitlines()[-1])
        self.assertEqual(outcomes["status"]["node"]["peer_id"], self.node.peer_id)
        self.assertEqual(outcomes["member"]["state"], "self")
        self.assertEqual(outcomes["level"], "debug")
        self.assertEqual(self.node.ask("log.get_level")["level"], "debug")
        self.assertEqual(outcomes["error"], "not_found")
        self.assertIs(outcomes["refusedByClient"], True)

    def test_the_manual_lists_the_metrics_as_the_daemon_prints_them(self):
        page = (ROOT / "docs/reference/metrics-and-logs.md").read_text()
        printed = re.findall(r"(?m)^# TYPE (\S+) (\w+)$", self.node.ask("metrics.get")["text"])
        self.assertGreater(len(printed), 50)
        for name, kind in printed:
            self.assertRegex(page, rf"\| `{name}(_total)?(\{{[a-z_,]+}})?` \| {kind} \|")

    def test_an_empty_list_is_the_same_as_no_parameters(self):
        self.assertEqual(self.node.json("rpc", "call", "node.id", "[]"), self.node.rpc("node.id"))
        self.fails(64, "rpc", "call", "node.id", "[true]", reason="invalid_params")

    @needs("ptrace")
    def test_the_harness_checks_every_way_to_call(self):
        def subscribe(line: Line) -> None:
            line.ask("events.subscribe", types=["log"])
            self.node.rpc("config.reload")
            line.read()

        nothing = {"type": "object", "properties": {}}
        with (mock.patch.dict(replies.load_results(), {"node.id": nothing}),
              mock.patch.dict(replies.load_document()["components"]["x-events"], {"log": nothing}),
              mock.patch.dict(os.environ, P2POS_MISMATCHES=""), Line(self.node) as line):
            for way in (self.node.ask, self.node.rpc, line.ask):
                self.assertRaisesRegex(replies.Mismatch, "node.id.peer_id: is not declared", way, "node.id")
            self.assertRaisesRegex(replies.Mismatch, "event log.level: is not declared", subscribe, line)

    @needs_older
    def test_described_results_keep_the_fields_of_the_earlier_release(self):
        with Cluster(1) as cluster:
            cluster[0].runner = OLDER_RUNNER
            cluster[0].init()
            with Line(cluster[0].start()) as old, Line(self.node) as new:
                for method in old.ask("rpc.list")["result"]["methods"]:
                    before, now = (set(line.ask("rpc.describe", method=method["name"])["result"]["result"].split())
                                   for line in (old, new))
                    self.assertLessEqual(before, now, method["name"])


class Mismatches(unittest.TestCase):
    PEER = "12D3KooW" + "a" * 44

    def find(self, **changes: object) -> list[str]:
        entry = {"lease": "db", "value": None, "token": 1} | changes
        schema = replies.load_results()["lease.values"]
        return list(replies.find_mismatches(schema, {"values": [{k: v for k, v in entry.items() if v != ...}]}, ""))

    def test_each_kind_of_mismatch_is_named(self):
        self.assertEqual(self.find(), [])
        self.assertEqual(self.find(token=...), [".values[].token: is missing"])
        self.assertEqual(self.find(tokne=1), [".values[].tokne: is not declared"])
        self.assertEqual(self.find(token=True), [".values[].token: true is not of type integer"])
        self.assertEqual(self.find(token=-1), [".values[].token: -1 is below 0"])
        self.assertEqual(self.find(lease=None), [".values[].lease: null is not of type string"])
        self.assertEqual(list(replies.find_mismatches({"$ref": "#/components/schemas/State"}, "fine", "state")),
                         ["state: 'fine' is not a declared value"])

    def test_only_a_peer_id_may_have_a_name(self):
        self.assertEqual(self.find(value=self.PEER, value_name="web1"), [])
        self.assertEqual(self.find(value="x", value_name="web1"), [".values[].value_name: is not declared"])

    def test_mismatches_can_be_collected(self):
        with tempfile.NamedTemporaryFile("r") as file, mock.patch.dict(os.environ, P2POS_MISMATCHES=file.name):
            replies.check_result("msg.read", {})
            replies.check_result("msg.drop", {"changed": 0})
            self.assertEqual(file.read(), "msg.read.changed: is missing\nmsg.drop.changed: 0 is not of type boolean\n")
