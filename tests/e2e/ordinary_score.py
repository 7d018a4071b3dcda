# SPDX-License-Identifier: Apache-2.0
"""Checks that the diagnostics report nothing false in ordinary situations, on real nodes.

    python3 tests/e2e/ordinary_score.py              runs all situations; exits with 1 if fewer than WANTED pass
    python3 tests/e2e/ordinary_score.py cable dhcp   runs the situations with these words in their names

During a situation, every node is polled for the findings of `explain` and the alerts of `status`. In quiet periods,
`doctor` runs too. A situation declares which findings are true (`w.allow`) and when the cluster has recovered
(`w.expect_quiet`). From then on, every node must stop reporting findings. Needs root for network namespaces.
"""
import contextlib
import shutil
import sys
import threading
import time
from collections.abc import Callable
from types import TracebackType
from typing import Any

from explain_score import hosts
from lib.abilities import explain_missing
from lib.side_by_side import run_all
from p2pos import Cluster, Failed, Line, Net, Node, free_port, join_string, run, strangers, wait_until
from test_dns import Server

SITUATIONS: dict[str, Callable[["Observer"], None]] = {}
QUIET_S = 4.0
WANTED = 25
# These checks of `doctor` describe the test host, not the cluster.
HOST_CHECKS = {"clock", "udp buffers", "descriptors", "disk", "system key"}
STALLED = "self_doubt"  # a process that gets no CPU for a second may report this


def situation(f: Callable[["Observer"], None]) -> Callable[["Observer"], None]:
    SITUATIONS[f.__name__] = f
    return f


def read_findings(node: Node) -> set[str]:
    """Returns the node's current findings and alerts, or none if it is not running."""
    explain = status = None
    with contextlib.suppress(OSError, ValueError), Line(node) as line:
        explain, status = line.ask("node.explain"), line.ask("node.status")
    if not explain or not status or "error" in explain or "error" in status:
        return set()  # the node is starting or stopping
    return {*explain["result"]["findings"], *(a["type"] for a in status["result"]["alerts"])} - {STALLED}


class Observer:
    """Polls all nodes and records false findings. Resources passed to `hold` are released after polling has stopped."""

    def __init__(self) -> None:
        self.held = contextlib.ExitStack()
        self.nodes: list[Node] = []
        self.true: dict[str, set[str]] = {}  # allowed findings by node name; "" means every node
        self.false: dict[str, str] = {}
        self.is_over = threading.Event()
        self.lock = threading.Lock()
        self.thread = threading.Thread(target=self.poll, daemon=True)
        self.began = time.monotonic()

    def of(self, *nodes: Node) -> None:
        """Starts polling these nodes."""
        self.nodes += nodes
        if not self.thread.is_alive():
            self.thread.start()

    def allow(self, *words: str, by: Node | None = None) -> None:
        """Allows these findings from now on, for one node or for all."""
        with self.lock:
            self.true.setdefault(by.name if by else "", set()).update(words)

    def judge(self, node: Node) -> set[str]:
        with self.lock:
            before = self.true.get("", set()) | self.true.get(node.name, set())
        words = read_findings(node)
        with self.lock:
            if node not in self.nodes:  # it was taken out during this round, and its findings are no longer allowed
                return words
            wrong = words - before - self.true.get("", set()) - self.true.get(node.name, set())
            for word in wrong:
                at = f"{time.monotonic() - self.began:.0f} s"
                text = node.ctl("explain", check=False).out.splitlines()
                self.false.setdefault(f"{node.name} {word}", f"{at}: {text[0] if text else ''}")
        return words

    def poll(self) -> None:
        while not self.is_over.wait(0.3):
            for node in list(self.nodes):
                self.judge(node)

    def expect_quiet(self) -> None:
        """Waits until no node reports a finding, and checks that this lasts for QUIET_S."""
        for node in self.nodes:
            wait_until(f"{node.name} is calm", lambda node=node: not read_findings(node), pause=0.2)
        with self.lock:
            self.true = {}
        self.is_over.wait(QUIET_S)
        for node in self.nodes:
            for check in node.ctl("--json", "doctor", check=False).json["checks"]:
                if check["result"] != "ok" and check["name"] not in HOST_CHECKS:
                    self.false.setdefault(f"{node.name} doctor {check['name']}", check["text"])

    def hold(self, what: Any) -> Any:
        return self.held.enter_context(what)

    def __enter__(self) -> "Observer":
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.is_over.set()
        if self.thread.is_alive():
            self.thread.join()
        self.held.__exit__(kind, error, at)


def unplug(net: Net, i: int) -> None:
    run(["ip", "link", "set", f"v{i}", "down"], netns=net.hub)


def plug(net: Net, i: int) -> None:
    run(["ip", "link", "set", f"v{i}", "up"], netns=net.hub)


UNREACHABLE = ("away", "no_reply", "silent", "path_cut", "moved")  # each is true of a node whose host is disconnected


# ---- starting

@situation
def fresh_node(w: Observer) -> None:
    c = w.hold(Cluster(1))
    c[0].init()
    w.of(c[0])
    c[0].start()
    c[0].wait_state("healthy")
    w.expect_quiet()


@situation
def fresh_cluster(w: Observer) -> None:
    c = w.hold(Cluster(3))
    w.of(*c)
    c.form()
    w.expect_quiet()


@situation
def new_node_waits_for_approval(w: Observer) -> None:
    c = w.hold(Cluster(2))
    c.form()
    new = c.add()
    new.join(c.join_string)
    w.of(*c)
    new.start()
    wait_until("it has requested to join", lambda: c[0].json("member", "pending")["pending"])
    w.is_over.wait(QUIET_S)
    c.approve(new.peer_id)
    c.wait_full()
    w.expect_quiet()


@situation
def approved_before_it_is_there(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    w.of(*c)
    c[0].json("member", "add", *strangers(1), "--admin-key", c.admin_key, "--yes")
    w.expect_quiet()


@situation
def one_node_alone_by_design(w: Observer) -> None:
    c = w.hold(Cluster(1))
    n = c.form()[0]
    w.of(n)
    n.stop()
    n.start()
    w.expect_quiet()


# ---- stopping

@situation
def ordinary_restarts(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    c.wait_mesh()
    w.of(*c)
    w.allow("peer_down")
    for n in [*c, *c]:
        n.stop()
        w.is_over.wait(1)
        n.start()
        c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def upgrade_one_by_one(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    c.wait_mesh()
    w.of(*c)
    for n in c:
        n.rpc("node.restarting")
        n.stop()
        n.start()
        c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def crash_loop(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    c.wait_mesh()
    w.of(*c.nodes[:2])
    w.allow("peer_down", "keeps_ending", "silent")
    for _ in range(4):
        c[2].kill()
        w.is_over.wait(1)
        c[2].start()
        w.is_over.wait(4)
    c[2].kill()
    wait_until("the cause is reported", lambda: "keeps_ending" in read_findings(c[0]))


@situation
def one_member_stopped(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    c.wait_mesh()
    w.of(*c)
    w.allow("peer_down")
    c[2].stop()
    wait_until("it is reported", lambda: "peer_down" in read_findings(c[0]))
    w.is_over.wait(QUIET_S)
    c[2].start()
    c.wait_full()
    w.expect_quiet()


@situation
def majority_stopped(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    c.wait_mesh()
    w.of(c[0])
    w.allow("peer_down")
    for n in c.nodes[1:]:
        n.stop()
    c[0].wait_state("degraded")
    w.is_over.wait(QUIET_S)


@situation
def member_removed(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    w.of(*c)
    w.allow("removed", by=c[2])
    c[0].json("member", "remove", c[2].peer_id, "--admin-key", c.admin_key, "--yes")
    c[2].wait_state("unconfigured")
    w.is_over.wait(QUIET_S)
    w.nodes.remove(c[2])
    w.expect_quiet()


# ---- networks

@situation
def cable_pulled_twice(w: Observer) -> None:
    net, c = w.hold(hosts(3))
    w.of(*c)
    w.allow(*UNREACHABLE)
    w.allow("cut_off", by=c[2])
    for _ in range(2):
        unplug(net, 2)
        w.is_over.wait(7)
        plug(net, 2)
        c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def laptop_asleep(w: Observer) -> None:
    net, c = w.hold(hosts(3))
    w.of(*c.nodes[:2])
    w.allow(*UNREACHABLE)
    c[2].freeze()
    unplug(net, 2)
    w.is_over.wait(15)
    plug(net, 2)
    w.allow("cut_off", by=c[2])
    w.of(c[2])
    c[2].thaw()
    c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def rolling_reboot(w: Observer) -> None:
    net, c = w.hold(hosts(3))
    w.allow(*UNREACHABLE, "peer_down")
    w.of(*c)
    for i, n in enumerate(c):
        n.stop()
        unplug(net, i)
        w.is_over.wait(5)
        plug(net, i)
        n.start()
        c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def address_changed_by_dhcp(w: Observer) -> None:
    """The nodes listen on every address, as by default. One that names the former address is rightly reported."""
    net = w.hold(Net(3))
    c = w.hold(Cluster(3, hosts=["0.0.0.0"] * 3, netns=net.names))
    c.form()
    c.wait_mesh()
    w.of(*c)
    w.allow(*UNREACHABLE)
    w.allow("cut_off", by=c[2])
    run(["ip", "addr", "flush", "dev", "eth0", "scope", "global"], netns=net.names[2])
    run(["ip", "addr", "add", "10.77.0.33/16", "dev", "eth0"], netns=net.names[2])
    for n in c.nodes[:2]:
        wait_until(f"{n.name} reaches it there", lambda n=n: any(
            p["peer_id"] == c[2].peer_id and "10.77.0.33" in p["address"] for p in n.json("peer", "list")["peers"]))
    w.expect_quiet()


@situation
def two_interfaces(w: Observer) -> None:
    """A host has both Ethernet and Wi-Fi, so its connections come from either address."""
    net = w.hold(Net(3))
    c = w.hold(Cluster(3, hosts=["0.0.0.0"] * 3, netns=net.names))
    for i, name in enumerate(net.names):
        run(["ip", "addr", "add", f"10.78.0.{i + 1}/16", "dev", "eth0"], netns=name)
    w.allow("peer_down")
    w.of(*c)
    c.form()
    for k in range(6):  # each restart uses the other source address
        name = net.names[2]
        run(["ip", "addr", "del", f"10.{77 + k % 2}.0.3/16", "dev", "eth0"], netns=name)
        run(["ip", "addr", "add", f"10.{77 + k % 2}.0.3/16", "dev", "eth0"], netns=name)
        c[2].stop()
        c[2].start()
        c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def bridge_for_containers(w: Observer) -> None:
    """Every host has the same address on a local bridge, at which no other node is reachable."""
    net = w.hold(Net(3))
    c = w.hold(Cluster(3, hosts=["0.0.0.0"] * 3, netns=net.names))
    for name in net.names:
        run(["ip", "link", "add", "docker0", "type", "bridge"], netns=name)
        run(["ip", "addr", "add", "172.17.0.1/16", "dev", "docker0"], netns=name)
        run(["ip", "link", "set", "docker0", "up"], netns=name)
    w.of(*c)
    c.form()
    w.allow("peer_down")
    c[2].stop()
    wait_until("it is reported", lambda: "peer_down" in read_findings(c[0]))
    w.is_over.wait(QUIET_S)
    c[2].start()
    c.wait_full()
    w.expect_quiet()


# ---- discovery

@situation
def tcp_bootstrap(w: Observer) -> None:
    """The bootstrap address is TCP only, as in the TXT records of the Go implementation."""
    c = w.hold(Cluster(2))
    c[0].init()
    c[0].start()
    w.of(*c)
    c[1].join(join_string(c.cluster_id, c[0].config["system_pubkey"], c[0].addr))
    c[1].start()
    c.approve(c[1].peer_id)
    c.wait_full()
    w.expect_quiet()


@situation
def tcp_only_member(w: Observer) -> None:
    c = w.hold(Cluster(2))
    c.form()
    new = c.add()
    new.join(c.join_string)
    new.configure(net={"transports": ["tcp"]})
    w.of(*c)
    new.start()
    c.approve(new.peer_id)
    c.wait_full()
    c.wait_mesh()
    w.expect_quiet()


@situation
def first_node_restarts_while_a_newcomer_looks_for_it(w: Observer) -> None:
    c = w.hold(Cluster(1))
    first = c.form()[0]
    server = w.hold(Server([("_dnsaddr.init.test", f"dnsaddr={first.addr}")]))
    new = c.add()
    new.join(join_string(c.cluster_id, first.config["system_pubkey"], "init.test"))
    new.configure(dns={"servers": [server.address]})
    first.stop()
    w.allow("peer_down")
    w.of(new)
    new.start()
    w.is_over.wait(1.5)
    first.start()
    c.approve(new.peer_id)
    c.wait_full()
    w.of(first)
    w.expect_quiet()


@situation
def one_of_two_records_is_old(w: Observer) -> None:
    c = w.hold(Cluster(1))
    first = c.form()[0]
    old = f"/ip4/127.0.0.1/tcp/{free_port()}/p2p/{strangers(1)[0]}"
    server = w.hold(Server([("_dnsaddr.init.test", f"dnsaddr={old}"), ("_dnsaddr.init.test", f"dnsaddr={first.addr}")]))
    new = c.add()
    new.join(join_string(c.cluster_id, first.config["system_pubkey"], "init.test"))
    new.configure(dns={"servers": [server.address]})
    w.of(*c)
    new.start()
    wait_until("it has requested to join", lambda: first.json("member", "pending")["pending"])
    w.is_over.wait(QUIET_S)
    c.approve(new.peer_id)
    c.wait_full()
    w.expect_quiet()


@situation
def neighbour_of_another_cluster(w: Observer) -> None:
    """A node of another cluster dials this one by mistake and presents its own snapshot."""
    c = w.hold(Cluster(2))
    others = w.hold(Cluster(1, cluster_id="other"))
    c.form()
    others[0].init("other")
    others[0].configure(init_connections=[{"type": "multiaddr", "address": c[0].addr}])
    (others[0].dir / "first-snapshot.json").unlink()  # without a snapshot, it looks for its cluster
    w.of(*c)
    others[0].start()
    wait_until("it has requested to join", lambda: c[0].json("member", "pending")["pending"])
    w.expect_quiet()


# ---- routine operations

@situation
def membership_changes_often(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    w.of(*c)
    for peer in strangers(2):
        for what in ("add", "remove"):
            c[0].json("member", what, peer, "--admin-key", c.admin_key, "--yes")
    w.expect_quiet()


@situation
def configuration_is_read_again(w: Observer) -> None:
    c = w.hold(Cluster(3))
    c.form()
    w.of(*c)
    for n in c:
        n.ctl("config", "set", "heartbeat.interval", "1s")
        n.ctl("node", "reload")
    w.expect_quiet()


@situation
def clones_of_one_machine(w: Observer) -> None:
    """The only problem is that two nodes share one key."""
    net = w.hold(Net(4))
    c = w.hold(Cluster(3, hosts=net.hosts[:3], netns=net.names[:3]))
    c.form()
    w.allow("identity_conflict")
    w.of(*c)
    clone = c.add(host=net.hosts[3], netns=net.names[3])
    for name in ("config.json", "node.key"):
        shutil.copy(c[2].dir / name, clone.dir / name)
    clone.configure(listen=[clone.listen])
    clone.peer_id = c[2].peer_id
    clone.start()
    w.allow("single_source", by=clone)  # no connection lasts long enough to confirm the snapshot
    w.of(clone)
    for n in c:
        wait_until(f"{n.name} says it", lambda n=n: "identity_conflict" in read_findings(n))
        if c[2].peer_id not in n.ctl("explain", check=False).out.splitlines()[0]:
            raise Failed(f"{n.name} does not say whose key it is")
    # Each connection of the clone logs a few lines, and its retries back off.
    w.is_over.wait(10)
    before = [len(n.log().splitlines()) for n in c]
    w.is_over.wait(10)
    lines = [len(n.log().splitlines()) - b for n, b in zip(c, before, strict=True)]
    if max(lines) > 12:
        raise Failed(f"new lines in 10 s: {lines}")


# ---- scoring

def judge(name: str) -> tuple[bool, str, float]:
    w = Observer()
    try:
        with w:
            SITUATIONS[name](w)
    except (Failed, AssertionError, OSError) as e:
        w.false["it"] = str(e)[:2000]
    seen = "; ".join(f"{k} ({v})" for k, v in w.false.items())
    return not w.false, seen, time.monotonic() - w.began


def main(names: list[str]) -> tuple[int, int]:
    chosen = [s for s in SITUATIONS if not names or any(n in s for n in names)]
    right = run_all("ordinary_score", chosen)
    print(f"ordinary: nothing false in {right} of {len(chosen)} situations")
    return right, len(chosen)


if __name__ == "__main__":
    if reason := explain_missing("netns"):
        sys.exit(f"ordinary_score.py {reason}")
    score, of = main(sys.argv[1:])
    sys.exit(0 if score >= min(WANTED, of) else 1)
