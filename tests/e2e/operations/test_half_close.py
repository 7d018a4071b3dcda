# SPDX-License-Identifier: Apache-2.0
"""Clients that close their sending side after the request, as socat and `nc -N` do, get every response."""
import json
import re
import shutil
import socket
import sys
import unittest
from typing import Any

from lib.services import Service
from p2pos import ROOT, Cluster, Formed, Line, Node, free_port, run, strangers, wait_until, without_dns

# These disturb the other methods, so they are called last, in this order.
LAST = ["peer.disconnect", "node.drain", "node.undrain", "member.leave", "node.restarting", "node.stop"]
# Their handlers answer in a later turn of the event loop. The test fails if its parameters do not get them a result.
ASYNCHRONOUS = """
    status.cluster status.nodes member.history member.plan member.publish member.confirm member.sync peer.ping peer.perf
    peer.identify peer.trace bootstrap.resolve lease.value lease.store service.move service.stop service.start
    service.restart msg.send msg.list msg.talks msg.get msg.take msg.read msg.start msg.finish msg.refresh msg.queue msg.cancel
    msg.delete contact.add contact.block group.create group.add file.new file.send file.code file.get file.list file.accept
    assist.get timeline.get notify.claims db.check db.backup db.compact node.drain node.undrain node.restarting""".split()


def encode(method: str, params: Any = None, number: int = 1) -> bytes:
    return json.dumps({"jsonrpc": "2.0", "id": number, "method": method, "params": params}).encode()


def read_to_end(line: Line) -> list[Any]:
    """Returns the responses, without the notifications."""
    return [document for document in iter(line.read, None) if "method" not in document]


def send_and_close(node: Node, data: bytes) -> list[Any]:
    with Line(node) as line:
        line.send(data)
        line.s.shutdown(socket.SHUT_WR)
        return read_to_end(line)


class EveryMethod(unittest.TestCase):
    def choose_params(self, method: Any) -> Any:
        """Returns parameters that get past the validation. A new method gets a value of the right type."""
        node, other = self.cluster
        name = method["name"]

        def upload(at: Node = node) -> Any:
            return {"upload": at.rpc("file.new", size=0)["upload"], "name": "empty"}

        def offer() -> Any:
            sent = other.rpc("file.send", to=[node.peer_id], **upload(other))["messages"][0]["id"]
            wait_until("it is offered", lambda: any(m["id"] == sent for m in node.ask("file.list")["messages"]))
            return {"id": sent}

        def receive() -> Any:
            sent = other.rpc("msg.send", to=[node.peer_id], body="hello")["messages"][0]["id"]
            return wait_until("it has arrived", lambda: next(
                (m for m in node.ask("msg.list")["messages"] if m["id"] == sent), None))

        def send() -> str:
            return node.rpc("msg.send", to=[self.contact], body="hello")["messages"][0]["id"]

        def sign() -> Any:
            draft = json.dumps(node.rpc("member.plan", add_non_voting=[self.newcomer])["draft"])
            return json.loads(node.ctl("member", "sign", "-", "--admin-key", self.cluster.admin_key, stdin=draft).out)

        special = {
            "rpc.describe": lambda: {"method": "node.id"},
            "node.drain": lambda: {"force": True},
            "node.check": lambda: {"operation": "drain"},
            "member.plan": lambda: {"rollback": node.ask("member.history")["snapshots"][0]["hash"]},
            "peer.ping": lambda: {"count": 1},
            "peer.perf": lambda: {"peer": other.peer_id, "up": 1000, "down": 1000},
            "bootstrap.resolve": lambda: {"name": "cluster.test"},
            "lease.store": lambda: {"lease": "web", "value": "1", "token": node.rpc("lease.get", lease="web")["token"]},
            "msg.send": lambda: {"body": "hello"},
            "msg.take": lambda: {"topic": "silent", "wait_ms": 10},
            "msg.delete": lambda: {"peer": other.peer_id},
            "contact.add": lambda: {"address": f"/ip4/127.0.0.1/tcp/{free_port()}/p2p/{self.contact}"},
            "file.send": upload,
            "file.code": upload,
            "file.get": lambda: {"code": other.rpc("file.code", **upload(other))["code"]},
            "file.accept": offer,
            "file.cancel": offer,
            "assist.get": lambda: {"peer": other.peer_id},
            "config.set": lambda: {"key": "log.level", "value": "info"},
            "db.backup": lambda: {"path": str(node.dir / "backup.db")},
        }
        by_name = {
            "peer": lambda: other.peer_id, "to": lambda: [other.peer_id], "address": lambda: other.addr,
            "contact": lambda: self.contact, "service": lambda: "web", "group": lambda: "x", "snapshot": sign,
            "id": lambda: receive()["id"] if name == "msg.get" else send(), "number": lambda: receive()["number"],
            "ids": lambda: [receive()["id"] if name == "msg.read" else send()],
        }
        by_type = {"integer": 0, "boolean": False, "array": [], "object": {}}
        params = special.get(name, dict)()
        for p in method["params"]:
            if p.get("required") and p["name"] not in params:
                make = by_name.get(p["name"])
                params[p["name"]] = make() if make else by_type.get(p["schema"].get("type"), "x")
        return params

    def test_every_method_is_answered_before_the_connection_is_closed(self):
        self.cluster = self.enterContext(Cluster(2)).form(file={"accept": "ask"}, **without_dns())
        node = self.cluster[0]
        self.contact, self.newcomer = strangers(2)
        node.rpc("contact.add", address=f"/ip4/127.0.0.1/tcp/{free_port()}/p2p/{self.contact}")
        service = Service(self, "web")
        supervisors = [service.add(node, "running"), service.add(self.cluster[1], "standby")]
        methods = sorted(node.ask("rpc.discover")["methods"], key=lambda m: LAST.index(m["name"]) if m["name"] in LAST else -1)
        self.assertLessEqual({*ASYNCHRONOUS, *LAST}, {m["name"] for m in methods})
        for method in methods:
            name = method["name"]
            if name == "service.move":
                service.wait(self.cluster[1], "standby")
            if name == LAST[0]:
                for supervisor in reversed(supervisors):
                    supervisor.end()
            with self.subTest(name):
                responses = send_and_close(node, encode(name, self.choose_params(method)) + b"\n")
                self.assertEqual([r["id"] for r in responses], [1])
                if name in ASYNCHRONOUS:
                    self.assertIn("result", responses[0])


class HalfClosed(Formed):
    SIZE = 1

    def test_several_requests_a_batch_and_a_last_line_without_a_newline(self):
        message = {"to": [self.node.peer_id], "body": "hello", "topic": "several"}
        batch = b"[" + encode("msg.send", message, 10) + b"," + encode("db.check", None, 11) + b"]"
        lines = [*(encode("msg.send", message, n) for n in range(10)), batch, encode("msg.send", message, 12)]
        responses = [r for line in send_and_close(self.node, b"\n".join(lines))
                     for r in (line if isinstance(line, list) else [line])]
        self.assertEqual(sorted(r["id"] for r in responses if "result" in r), list(range(13)))

    @unittest.skipUnless(shutil.which("socat"), "socat is not installed")
    def test_the_example_of_the_reference(self):
        page = (ROOT / "docs/reference/json-rpc.md").read_text()
        [example] = re.findall(r"^\$ (echo .* socat .*)$", page, re.MULTILINE)
        example = example.replace("sudo ", "").replace("/run/p2pos/p2posd.sock", str(self.node.socket))
        self.assertIn("result", run(["sh", "-c", example]).json)

    def test_the_python_example_of_the_reference(self):
        page = (ROOT / "docs/reference/json-rpc.md").read_text()
        [example] = re.findall(r"## Call the API from Python\n.*?```python\n(.*?)```", page, re.DOTALL)
        example = example.replace("/run/p2pos/p2posd.sock", str(self.node.socket))
        self.assertEqual(run([sys.executable, "-c", example]).out, "healthy\n")

    def test_the_end_of_input_ends_leases_reports_and_subscriptions_but_not_a_wait(self):
        with Line(self.node) as line:
            self.assertIn("result", line.ask("lease.take", lease="mine", term_ms=5000))
            self.assertIn("result", line.ask(
                "service.report", service="app", state="standby", definition="x", summary="x", term_ms=5000))
            wait_until("it holds the lease", lambda: line.ask("lease.get", lease="mine")["result"]["here"] == "held")
            line.send(encode("events.subscribe", {"types": ["log", "service", "lease"]}) + b"\n")
            line.send(encode("msg.take", {"topic": "wake", "wait_ms": 50000}, 2) + b"\n")
            line.s.shutdown(socket.SHUT_WR)
            wait_until("it is no candidate", lambda: self.node.rpc(
                "service.get", service="app")["candidates"][0]["state"] == "stopped")
            wait_until("its lease is not renewed", lambda: self.node.rpc("lease.get", lease="mine")["here"] != "held")
            self.node.rpc("config.reload")
            self.node.rpc("msg.send", to=[self.node.peer_id], topic="wake", body="up")
            documents = list(iter(line.read, None))
        self.assertEqual(documents[-1]["result"]["messages"][0]["body"], "up")
        self.assertNotIn("reload", json.dumps(documents))


if __name__ == "__main__":
    unittest.main()
