# SPDX-License-Identifier: Apache-2.0
"""Runs commands under a lease, and reads the state of leases and voters."""
import contextlib
import json
import pathlib
import signal
import sqlite3
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from p2pos import P2POSCTL, PATIENCE, Cluster, Node, wait_until

LONG_TERM = ("--term", "30s")  # no stall of the test host ends the lease


class LeaseRunner:
    """A `lease run` whose command records the lease name, the fencing token and its pid when it starts."""

    def __init__(self, node: Node, lease: str, *more: str, command: str = "exec sleep 1000",
                 by: pathlib.Path | None = None, prefix: list[str] | None = None) -> None:
        self.node = node
        self.out: pathlib.Path = node.dir / f"run-{lease}"
        self.out.unlink(missing_ok=True)
        script = f"echo $P2POS_LEASE_NAME $P2POS_LEASE_TOKEN $$ >>{self.out}; {command}"
        argv = [str(P2POSCTL), "--socket", str(by or node.socket), "lease", "run", lease, *more, "--", "sh", "-c",
                script]
        self.proc = subprocess.Popen([*(prefix or []), *argv], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    @property
    def began(self) -> list[list[str]]:
        return [line.split() for line in self.out.read_text().splitlines()] if self.out.exists() else []

    @property
    def runs(self) -> bool:
        return bool(self.began) and pathlib.Path(f"/proc/{self.began[-1][2]}").exists()

    def read_stderr(self) -> str:
        """Returns the standard error output. Blocks until the process has exited."""
        assert self.proc.stderr
        return self.proc.stderr.read()

    def wait_held(self) -> float:
        since = time.monotonic()
        wait_until(f"{self.node.name} holds the lease", lambda: self.runs)
        return time.monotonic() - since

    def end(self, sig: int = signal.SIGTERM) -> int:
        if self.proc.poll() is None:
            self.proc.send_signal(sig)
        code = self.proc.wait(timeout=PATIENCE)
        assert self.proc.stderr
        self.proc.stderr.close()
        return code


def read_leases(node: Node) -> dict[str, Any]:
    return {lease["lease"]: lease for lease in node.ask("lease.list")["leases"]}


def wait_shown(node: Node, lease: str, holder: Node, *waiting: Node) -> Any:
    """Waits until `node` shows this holder and these waiting nodes. A voter learns of a grant after the holder does."""
    def find() -> Any:
        view = read_leases(node).get(lease)
        return view and (view["holder"], view["waiting"]) == (holder.peer_id, [n.peer_id for n in waiting]) and view
    return wait_until(f"{node.name} shows that {holder.name} holds '{lease}'", find)


def wait_settled(cluster: Cluster) -> None:
    """Waits until all nodes are connected directly and are voters. Before that, a fault can block the voter change."""
    cluster.wait_mesh()
    cluster.wait_voters()


def read_voter_record(node: Node) -> dict[str, Any]:
    """The node's stored voter record."""
    with contextlib.closing(sqlite3.connect(f"file:{node.dir}/p2pos.db?mode=ro", uri=True)) as db:
        row = db.execute("SELECT value FROM meta WHERE key='lease_voters'").fetchone()
    return json.loads(row[0]) if row else {}


def wait_voter_set(*nodes: Node) -> None:
    """Waits until each of these nodes has stored exactly them as the voter set, and can vote."""
    def votes(node: Node) -> bool:
        r = read_voter_record(node)
        return (set(r.get("config", {}).get("voters", [])) == {n.peer_id for n in nodes}
                and r.get("imported") == r["epoch"] and r["standing"] == "known")
    wait_until("the voters are the members", lambda: all(votes(n) for n in nodes))


@contextlib.contextmanager
def holding(node: Node, lease: str = "db", term: str = "5s") -> Iterator[LeaseRunner]:
    run = LeaseRunner(node, lease, "--term", term, "--stop-margin", "500ms")
    try:
        run.wait_held()
        yield run
    finally:
        run.end()
