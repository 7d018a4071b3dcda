# SPDX-License-Identifier: Apache-2.0
"""Measures how long each read method holds the event loop of a node at the documented limits.

    reads.py          prints the longest wait of a trivial call during each method, as the median of five runs
    reads.py --count  counts the instructions of each method's longest turn with Valgrind; exits with 1 above the limit

The node lists 16,384 members, which are off. It has 64 services, 512 stored values and a full timeline. It holds the
leases of the services, except with --count, because a voter grants none just after its restart under Valgrind.
"""
import argparse
import itertools
import json
import pathlib
import re
import select
import socket
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from p2pos import PATIENCE, Cluster, Failed, Line, Node, strangers, wait_until  # noqa: E402

MEMBERS = 16384
SERVICES = 64
VALUES = 512
ROWS = 1000
TERM_MS = 300000
RUNS = 5
COUNTED_ROUNDS = 3  # of other calls, after which a long reply is abandoned; its slices are all alike
INSTRUCTIONS_MAX = 80_000_000  # 20 ms on the host of docs/internals/performance.md
TRIVIAL = b'{"jsonrpc":"2.0","id":1,"method":"log.get_level"}\n'
# These ask a name server, or only make sense inside a session.
LEFT_OUT = {"bootstrap.resolve", "autotls.dns", "events.subscribe", "events.unsubscribe"}

# These parse or build a whole membership in one turn. --count leaves them out; see the known problems in the manual.
SLOW = {"member.plan", "member.verify", "node.check publish"}

Call = tuple[str, dict[str, Any]]


def ask(line: Line, method: str, **params: object) -> Any:  # noqa: ANN401
    reply = line.ask(method, **params)
    if "error" in reply:
        raise Failed(f"{method}: {reply['error']}")
    return reply["result"]


def take_lease(line: Line, name: str, term_ms: int = TERM_MS) -> int:
    ask(line, "lease.take", lease=name, term_ms=term_ms)
    wait_until(f"lease {name}", lambda: ask(line, "lease.get", lease=name)["here"] == "held", pause=0.001)
    return int(ask(line, "lease.get", lease=name)["token"])


def prepare(cluster: Cluster, members: int) -> list[str]:
    """Returns the other members."""
    node, others = cluster.form()[0], strangers(members - 1)
    with Line(node) as line:
        for i in range(VALUES - 1):  # the order of membership changes takes one
            ask(line, "lease.store", lease=f"v{i}", value="x" * 200, token=take_lease(line, f"v{i}", 1000))
            ask(line, "lease.leave", lease=f"v{i}")
    listed = cluster.dir / "members"
    listed.write_text(node.peer_id + "\n" + "".join(f"{peer} non-voting\n" for peer in others))
    node.ctl("member", "set", f"@{listed}", "--admin-key", cluster.admin_key, "--yes")
    return others


def add_services(line: Line, are_running: bool) -> None:
    for i in range(SERVICES):
        report = {"state": "running", "token": take_lease(line, f"v{i}")} if are_running else {"state": "standby"}
        ask(line, "service.report", service=f"v{i}", **report)


def list_calls(node: Node, others: list[str]) -> list[Call]:
    special: list[Call] = [
        ("rpc.describe", {"method": "node.status"}),
        ("node.id", {"share": True}),
        ("node.check", {"operation": "drain"}),
        ("node.check", {"operation": "move", "service": "v0"}),
        ("node.check", {"operation": "publish", "members": [node.peer_id, *(f"novote:{peer}" for peer in others[1:])]}),
        ("node.explain", {"peer": others[-1]}),
        ("status.nodes", {"limit": ROWS, "links": True}),
        ("member.get", {"peer": others[-1]}),
        ("member.history", {"all": True, "admins": True}),
        ("member.plan", {"remove": [others[-1]]}),
        ("member.verify", {"snapshot": node.ask("member.export")["snapshot"]}),
        ("peer.get", {"peer": others[-1]}),
        ("bootstrap.records", {"name": "example.org"}),
        ("lease.get", {"lease": "v0"}),
        ("lease.renewal", {"lease": "v0", "wait_ms": 0}),
        ("lease.value", {"lease": "v0"}),
        ("service.get", {"service": "v0"}),
        ("msg.receivers", {"to": ["@all"]}),
        ("timeline.get", {"limit": ROWS}),
        ("notify.claims", {"hook": "default"}),
    ]
    covered = LEFT_OUT | {method for method, _ in special}
    readers = [m["name"] for m in node.ask("rpc.list")["methods"] if m["role"] == "reader"]
    return special + [(method, {}) for method in readers if method not in covered]


def connect(node: Node) -> socket.socket:
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(10 * PATIENCE)
    s.connect(str(node.socket))
    return s


def run_call(node: Node, call: Call, meanwhile: Callable[[], bool] | None = None) -> bytes:
    """Sends and receives in pieces, so that `meanwhile` runs all the time. If that returns True, it gives up."""
    rest = json.dumps({"jsonrpc": "2.0", "id": 1, "method": call[0], "params": call[1]}).encode() + b"\n"
    reply = [b""]
    with connect(node) as s:
        while not reply[-1].endswith(b"\n"):
            readable, writable, _ = select.select([s], [s] if rest else [], [], 0 if meanwhile else 10 * PATIENCE)
            if writable:
                rest = rest[s.send(rest[:32768]):]
            if readable:
                reply.append(s.recv(1 << 20))
                if not reply[-1]:
                    raise Failed(f"{call[0]}: the connection was closed")
            if meanwhile and meanwhile():
                return b"{}"
    return b"".join(reply)


def time_call(node: Node, call: Call) -> tuple[float, bytes]:
    """Returns the longest wait in ms, and the reply."""
    waits = []

    def wait_for_trivial_call() -> bool:
        began = time.perf_counter()
        probe.sendall(TRIVIAL)
        probe.recv(4096)
        waits.append((time.perf_counter() - began) * 1000)
        return False

    with connect(node) as probe:
        reply = run_call(node, call, wait_for_trivial_call)
        wait_for_trivial_call()
    return max(waits), reply


def count_call(node: Node, call: Call, dumps: pathlib.Path) -> tuple[int, bytes]:
    """Returns the instructions of the longest turn, and the reply. Valgrind writes a file for each turn."""
    def read_turns() -> list[int]:
        run_call(node, ("log.get_level", {}))  # its turn follows those that are to be read
        files = sorted(dumps.glob("turn.*-01"), key=lambda path: int(path.suffix[1:-3]))[:-1]
        counts = [int(found[1]) for path in files if (found := re.search(r"\nsummary: (\d+)", path.read_text()))]
        for path in files:
            path.unlink()
        return counts

    def has_seen_enough() -> bool:
        run_call(node, ("log.get_level", {}))
        return next(rounds) == COUNTED_ROUNDS

    rounds = itertools.count(1)
    read_turns()
    reply = run_call(node, call, has_seen_enough)
    return max(read_turns()), reply


def restart_under_valgrind(node: Node, dumps: pathlib.Path) -> None:
    dumps.mkdir()
    node.stop()
    node.runner = ["valgrind", "-q", "--tool=callgrind", "--separate-threads=yes", "--dump-instr=no",
                   "--dump-before=epoll_wait", "--dump-before=epoll_pwait", f"--callgrind-out-file={dumps}/turn"]
    node.start()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", action="store_true")
    parser.add_argument("--members", type=int, default=MEMBERS)
    parser.add_argument("methods", nargs="*", help="default: all")
    args = parser.parse_args()
    too_long = []
    with Cluster(1) as cluster:
        node, others = cluster[0], prepare(cluster, args.members)
        calls = [call for call in list_calls(node, others) if not args.methods or call[0] in args.methods]
        if args.count:
            restart_under_valgrind(node, cluster.dir / "dumps")
        with Line(node) as supervisors:
            add_services(supervisors, are_running=not args.count)
            for call in calls:
                name = f"{call[0]} {call[1].get('operation', '')}".strip()
                if args.count and name in SLOW:
                    continue
                if args.count:
                    count, reply = count_call(node, call, cluster.dir / "dumps")
                    figure = f"{count / 1e6:7.1f} million"
                    too_long += [name] * (count > INSTRUCTIONS_MAX)
                else:
                    runs = [time_call(node, call) for _ in range(RUNS)]
                    figure, reply = f"{statistics.median(ms for ms, _ in runs):7.1f} ms", runs[0][1]
                error = json.loads(reply).get("error", {}).get("message", "")
                print(f"{name:<22}{figure} {len(reply):9} bytes  {error}", flush=True)
        node.kill()
    if too_long:
        print(f"FAILED: a turn has more than {INSTRUCTIONS_MAX / 1e6:.0f} million instructions: {', '.join(too_long)}")
    return 1 if too_long else 0


if __name__ == "__main__":
    sys.exit(main())
