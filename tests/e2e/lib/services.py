# SPDX-License-Identifier: Apache-2.0
"""Runs `p2posctl service run` with an application that records its starts."""
import os
import pathlib
import signal
import subprocess
from typing import Any

from lib.candidate import read_service
from lib.sites import is_alive
from p2pos import P2POSCTL, PATIENCE, Failed, Node, find_sanitizer_report, wait_until

# The lock shows an overlap. Each start appends the node, the fencing token and the process id.
APPLICATION = ('exec 9>>{dir}/lock; flock -n 9 || echo overlap >>{dir}/overlap; '
               'echo {node} $P2POS_LEASE_TOKEN $$ >>{dir}/starts; exec sleep 1000')


def read_lines(path: pathlib.Path) -> list[list[str]]:
    return [line.split() for line in path.read_text().splitlines()] if path.exists() else []


class Supervisor:
    def __init__(self, node: Node, name: str, args: list[Any], env: dict[str, str] | None = None,
                 program: pathlib.Path = P2POSCTL):
        self.log_path = node.dir / f"{name}.log"
        with open(self.log_path, "wb") as log:
            self.proc = subprocess.Popen([program, "--socket", node.socket, "service", "run", name, *map(str, args)],
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                                         env={**os.environ, **(env or {})})

    def log(self) -> str:
        return self.log_path.read_text()

    def wait_log(self, text: str):
        wait_until(f"the supervisor logs {text!r}", lambda: text in self.log())

    def end(self, sig: int = signal.SIGTERM) -> int:
        self.proc.send_signal(sig)
        return self.proc.wait(PATIENCE)


class Service:
    """One service of a test, with its supervisors and the record of its starts."""

    def __init__(self, test: Any, name: str):
        self.test, self.cluster, self.name = test, test.cluster, name
        self.dir = self.cluster.dir / name
        self.dir.mkdir()
        self.supervisors = []
        test.addCleanup(self.end)

    def run(self, node: Node, *options: str, command: str = APPLICATION, term: str = "30s",
            env: dict[str, str] | None = None, program: pathlib.Path = P2POSCTL) -> Supervisor:
        args = [*(o.format(dir=self.dir, node=node.name) for o in options), "--term", term, "--",
                "sh", "-c", command.format(dir=self.dir, node="$NODE")]
        self.supervisors.append(Supervisor(node, self.name, args, {"NODE": node.name, **(env or {})}, program))
        return self.supervisors[-1]

    def add(self, node: Node, state: str, *options: str, **kw: Any) -> Supervisor:
        supervisor = self.run(node, *options, **kw)
        self.wait(node, state)
        if state == "running" and "command" not in kw:  # the state precedes the application's first line
            wait_until("the start is recorded", lambda: node.name in (s[0] for s in read_lines(self.dir / "starts")))
        return supervisor

    def view(self, node: Node) -> Any:
        try:
            return read_service(node, self.name)
        except Failed:
            return {"candidates": []}

    def wait(self, node: Node, state: str) -> Any:
        """Until every running daemon knows that the node is in this state. Returns the candidate."""
        def find(observer: Node) -> Any:
            return next((c for c in self.view(observer)["candidates"]
                         if c["peer_id"] == node.peer_id and c["state"] == state), None)
        try:
            return [wait_until(f"{node.name} is {state}", lambda n=n: find(n)) for n in self.cluster if n.running][0]
        except AssertionError:
            print(*(s.log() for s in self.supervisors), sep="---\n")
            raise

    def wait_starts(self, *nodes: Node) -> int:
        """Until the application has started on exactly these nodes in turn. Returns its last process id."""
        starts = wait_until("the application starts",
                            lambda: len(s := read_lines(self.dir / "starts")) >= len(nodes) and s)
        self.test.assertEqual([s[0] for s in starts], [n.name for n in nodes])
        return int(starts[-1][2])

    def wait_cause(self, node: Node, cause: str) -> Any:
        return wait_until(cause, lambda: next((f for f in self.view(node)["failovers"][:1] if f["cause"] == cause), None))

    def end(self):
        for s in self.supervisors:
            s.proc.terminate()
        for s in self.supervisors:
            self.test.assertIn(s.proc.wait(PATIENCE), (0, -signal.SIGKILL), s.log())
            self.test.assertFalse(find_sanitizer_report(s.log()))
        self.test.assertFalse((self.dir / "overlap").exists(), "the application ran twice at once")
        for _, _, pid in read_lines(self.dir / "starts"):
            self.test.assertFalse(is_alive(pid), "the application outlived its supervisor")
