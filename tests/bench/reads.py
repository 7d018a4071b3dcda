# SPDX-License-Identifier: Apache-2.0
"""Measures how long each read method holds the event loop of a node at the documented limits.

    reads.py          prints the longest wait of a trivial call during each method, as the median of five runs
    reads.py --count  counts the instructions of each method's longest step with Valgrind; exits with 1 above the limit

The node lists 16,384 members, which are off. It has 64 services, 512 stored values and a full timeline. It holds the
leases of the services, except with --count, because a voter grants none just after its restart under Valgrind.
"""
import argparse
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
from p2pos import PATIENCE, Cluster, Failed, Line, Node, run, strangers, wait_until  # noqa: E402

MEMBERS = 16384
SERVICES = 64
VALUES = 512
ROWS = 1000
TERM_MS = 300000
RUNS = 5
COUNTED = {"call_run", "on_slice_due", "on_timeline_rows", "on_own_rows"}  # a handler, a slice, and the longest replies from the database
# The same functions. Of two options with one name, Valgrind can lose one if another name has the same beginning.
ZEROED = "call_run", "on_*_rows", "on_slice_due*"
COUNTED_SLICES = 2  # the others are alike
DUMPS = "call.*-01"  # of the main thread
INSTRUCTIONS_MAX = 80_000_000  # about 20 ms on the Xeon of docs/internals/performance.md
TRIVIAL = b'{"jsonrpc":"2.0","id":1,"method":"log.get_level"}\n'
# These ask a name server, or only make sense inside a session.
LEFT_OUT = {"bootstrap.resolve", "autotls.dns", "events.subscribe", "events.unsubscribe"}

# These parse or build a whole membership in one turn. --count leaves them out; see the known problems in the manual.
SLOW = {"member.plan", "member.verify", "node.check publish"}

Call = tuple[str, dict[str, Any]]


def name_call(call: Call) -> str:
    return f"{call[0]} {call[1].get('operation', '')}".strip()


def ask(line: Line, method: str, **params: object) -> Any:  # noqa: ANN401
    reply = line.ask(method, **params)
    if "error" in reply:
        raise Failed(f"{method}: {reply['error']}")
    return reply["result"]


def take_lease(line: Line, name: str, term_ms: int = TERM_MS) -> int:
    ask(line, "lease.take", lease=name, term_ms=term_ms)
    wait_until(f"lease {name}", lambda: ask(line, "lease.get", lease=name)["here"] == "held", pause=0.001)
    return int(ask(line, "lease.get", lease=name)["token"])


def set_members(cluster: Cluster, others: list[str]) -> None:
    listed = cluster.dir / "members"
    listed.write_text(cluster[0].peer_id + "\n" + "".join(f"{peer} non-voting\n" for peer in others))
    cluster[0].ctl("member", "set", f"@{listed}", "--admin-key", cluster.admin_key, "--yes")


def prepare(cluster: Cluster, members: int) -> list[str]:
    """Returns the other members."""
    node, others = cluster.form()[0], strangers(members - 1)
    with Line(node) as line:
        for i in range(VALUES - 1):  # the order of membership changes takes one
            ask(line, "lease.store", lease=f"v{i}", value="x" * 200, token=take_lease(line, f"v{i}", 1000))
            ask(line, "lease.leave", lease=f"v{i}")
    set_members(cluster, others)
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


def run_call(node: Node, call: Call, meanwhile: Callable[[], None] | None = None) -> bytes:
    """Sends and receives in pieces, so that `meanwhile` runs all the time."""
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
            if meanwhile:
                meanwhile()
    return b"".join(reply)


def time_call(node: Node, call: Call) -> tuple[float, bytes]:
    """Returns the longest wait in ms, and the reply."""
    waits = []

    def wait_for_trivial_call() -> None:
        began = time.perf_counter()
        probe.sendall(TRIVIAL)
        probe.recv(4096)
        waits.append((time.perf_counter() - began) * 1000)

    with connect(node) as probe:
        reply = run_call(node, call, wait_for_trivial_call)
        wait_for_trivial_call()
    return max(waits), reply


def set_counting(node: Node, state: str) -> None:
    run(["callgrind_control", "-i", state, node.proc.pid])


def count_call(node: Node, call: Call, dumps: pathlib.Path) -> tuple[list[tuple[str, int]], bytes]:
    """Returns the function and the instructions of each step, and the reply. Valgrind writes a file for each step."""
    is_counting = True

    def skip_further_slices() -> None:
        nonlocal is_counting
        if is_counting and len(list(dumps.glob(DUMPS))) > COUNTED_SLICES:
            set_counting(node, "off")
            is_counting = False
        time.sleep(0.01)

    for path in dumps.glob(DUMPS):
        path.unlink()
    reply = run_call(node, call, skip_further_slices)
    run_call(node, ("log.get_level", {}))  # the files of the earlier call are then complete
    if not is_counting:
        set_counting(node, "on")
    text = "".join(path.read_text() for path in dumps.glob(DUMPS))
    return [(name, int(n)) for name, n in re.findall(r"--dump-after=(\w+)\n(?:.*\n){,5}summary: (\d+)", text)], reply


def restart_under_valgrind(node: Node, dumps: pathlib.Path) -> None:
    dumps.mkdir()
    node.stop()
    node.runner = ["valgrind", "-q", "--tool=callgrind", "--separate-threads=yes", "--dump-line=no", "--instr-atstart=no",
                   *(f"--zero-before={pattern}" for pattern in ZEROED), *(f"--dump-after={function}" for function in sorted(COUNTED)),
                   f"--callgrind-out-file={dumps}/call"]
    node.start()


def print_figure(name: str, figure: str, reply: bytes) -> None:
    error = json.loads(reply).get("error", {}).get("message", "")
    print(f"{name:<22}{figure} {len(reply):9} bytes  {error}", flush=True)


def time_calls(node: Node, calls: list[Call]) -> None:
    with Line(node) as supervisors:
        add_services(supervisors, are_running=True)
        for call in calls:
            runs = [time_call(node, call) for _ in range(RUNS)]
            print_figure(name_call(call), f"{statistics.median(ms for ms, _ in runs):7.1f} ms", runs[0][1])


def count_calls(node: Node, calls: list[Call], dumps: pathlib.Path) -> tuple[list[str], set[str]]:
    """Returns the calls that exceed the limit, and the functions that have run."""
    too_long, functions = [], set()
    restart_under_valgrind(node, dumps)
    with Line(node) as supervisors:
        add_services(supervisors, are_running=False)
        set_counting(node, "on")
        for call in calls:
            steps, reply = count_call(node, call, dumps)
            longest = max(count for _, count in steps)
            functions |= {function for function, _ in steps}
            print_figure(name_call(call), f"{longest / 1e6:7.1f} million", reply)
            if longest > INSTRUCTIONS_MAX:
                too_long.append(name_call(call))
    return too_long, functions


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", action="store_true")
    parser.add_argument("--members", type=int, default=MEMBERS)
    parser.add_argument("methods", nargs="*", help="default: all")
    args = parser.parse_args()
    with Cluster(1) as cluster:
        node, others = cluster[0], prepare(cluster, args.members)
        calls = [call for call in list_calls(node, others) if not args.methods or call[0] in args.methods]
        if not args.count:
            time_calls(node, calls)
            return 0
        too_long, functions = count_calls(node, [call for call in calls if name_call(call) not in SLOW], cluster.dir / "dumps")
        node.kill()
    if too_long:
        print(f"FAILED: a step has more than {INSTRUCTIONS_MAX / 1e6:.0f} million instructions: {', '.join(too_long)}")
        return 1
    if not args.methods and functions != COUNTED:
        print(f"FAILED: these functions have not run; were they renamed? {', '.join(COUNTED - functions)}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
