# SPDX-License-Identifier: Apache-2.0
"""A minimal service supervisor that uses only the control socket, so that tests decide what it reports."""
import queue
import threading
from collections.abc import Iterable
from typing import Any

from p2pos import PATIENCE, Failed, Line, Node, wait_until


class Candidate:
    """Waits for the lease, reports `on_take` when it gets it, and hands it over when it is wanted."""

    def __init__(self, node: Node, service: str = "web", term_ms: int = 5000, on_take: str = "running",
                 **fields: Any) -> None:
        self.service, self.term_ms, self.on_take, self.fields = service, term_ms, on_take, fields
        self.token = None
        self.line = Line(node)
        self.line.s.settimeout(None)
        self.lock = threading.Lock()
        self.answers, self.events = queue.Queue(), queue.Queue()
        self.threads = [threading.Thread(target=f, daemon=True) for f in (self.read, self.react)]
        for thread in self.threads:
            thread.start()
        self.ask("events.subscribe", types=["lease"])
        self.report("standby")
        self.take()

    def ask(self, method: str, **params: Any) -> Any:
        with self.lock:
            self.line.send({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
            answer = self.answers.get(timeout=PATIENCE)
        if answer is None:
            raise ConnectionError
        return answer["result"]

    def report(self, state: str, **fields: Any) -> Any:
        return self.ask("service.report", service=self.service, state=state, token=self.token, **self.fields | fields)

    def take(self):
        self.ask("lease.take", lease=self.service, term_ms=self.term_ms, margin_ms=self.term_ms // 10)

    def give_up(self, cause: str, peer: str | None = None) -> None:
        token = self.token
        self.report("stopping", cause=cause, cause_token=token)
        self.token = None
        self.ask("lease.leave", lease=self.service, peer=peer)
        self.report("standby", cause=cause, cause_token=token)
        self.take()

    def read(self):
        try:
            while (message := self.line.read()) is not None:
                (self.answers if "id" in message else self.events).put(message)
        except OSError:
            pass
        self.answers.put(None)
        self.events.put(None)

    def react(self):
        try:
            while (message := self.events.get()) is not None:
                event = message["params"]
                if event["lease"] != self.service:
                    continue
                if event["action"] == "taken":
                    self.token = event["token"]
                    self.report(self.on_take)
                elif event["action"] == "wanted":
                    self.give_up("moved", event["peer_id"])
                elif event["action"] == "lost":
                    self.give_up("lease_lost")
        except OSError:
            pass  # the test has closed the connection or killed the daemon

    def close(self):
        try:
            self.line.s.shutdown(2)
        except OSError:
            pass
        for thread in self.threads:
            thread.join()
        self.line.close()

    def __enter__(self) -> "Candidate":
        return self

    def __exit__(self, *exc: object) -> None:
        self.close()


def read_service(node: Node, name: str) -> Any:
    """Like get_service(), but raises Failed if the daemon or the service is missing, so that a wait continues."""
    try:
        with Line(node) as line:
            reply = line.ask("service.get", service=name)
    except OSError as e:
        raise Failed(f"{node.name} does not answer: {e}") from e
    if not reply or "result" not in reply:
        raise Failed(f"service.get on {node.name}: {reply}")
    return reply["result"]


def get_service(node: Node, name: str = "web") -> Any:
    with Line(node) as line:
        return line.ask("service.get", service=name).get("result")


def wait_service(nodes: Iterable[Node], name: str = "web", **fields: Any) -> Any:
    """Waits until every node shows these fields, and returns the view of the last."""
    for node in nodes:
        def probe(node: Node = node) -> Any:
            view = get_service(node, name)
            return view if view and all(view[key] == value for key, value in fields.items()) else None
        view = wait_until(f"service {name} has {fields} on {node.dir.name}", probe)
    return view
