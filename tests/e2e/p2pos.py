# SPDX-License-Identifier: Apache-2.0
"""Clusters of real processes: nodes that are started, asked, frozen and killed by a test.

A Node is one p2posd with a data directory of its own; tests ask it with p2posctl. A
Cluster makes N of them: `init` on the first, `join` and `member approve` for the rest. Every
process that is started is remembered by its pid and ended with the test; waiting is for events
(a line of p2posctl or of the log), never for a time to pass.
"""
import atexit
import base64
import collections
import contextlib
import datetime
import functools
import hashlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
import unittest

from lib import replies
from lib.abilities import SYSTEM_PATH, require

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("P2POS_BUILD", ROOT / "build"))
P2POSD = BUILD / "p2posd"
P2POSCTL = BUILD / "p2posctl"
# The programs of the build, and the directory below the prefix in which each is installed.
PROGRAMS = {BUILD / name: folder for name, folder in (
    ("p2posd", "bin"), ("p2posctl", "bin"), ("p2pos-state", "libexec/p2pos"), ("p2pos-supervisor", "libexec/p2pos"),
)}
# Every process that a test starts finds only the distribution's programs, as on a fresh system. The developer's PATH
# remains for the tools that build and judge, such as Node.js and Go.
TOOLS_ENV = {"PATH": os.environ.setdefault("P2POS_TOOLS_PATH", os.environ.get("PATH", os.defpath))}
os.environ["PATH"] = SYSTEM_PATH
# The page of `make web`, or else the committed one.
os.environ["P2POS_WEB_DIR"] = str(BUILD.resolve() / "web" if (BUILD / "web/index.html").exists() else ROOT / "web/built")
# Generous: a slow machine under the sanitizers must not fail a test that is only slow.
PATIENCE = float(os.environ.get("P2POS_PATIENCE", "60"))
# Each probe starts a process. When tests share the CPU, a long wait polls less often, down to once per this many seconds.
POLL_MAX = float(os.environ.get("P2POS_POLL_MAX", "0"))
# A p2posctl without sanitizers, which starts six times faster. See choose_ctl.
PLAIN_CTL = os.environ.get("P2POS_PLAIN_CTL")
# The long tier runs every variant of a test, and CI a representative one.
LONG = bool(os.environ.get("P2POS_LONG"))
# The build directory of an earlier release, for mixed clusters.
OLDER = os.environ.get("P2POS_OLDER")
SANITIZER_REPORT = re.compile(r"^.*(Sanitizer|runtime error:)", re.M)
REPORT_LINES_MAX = 60


class Failed(AssertionError):
    """p2posctl or a node did not do what the test needed."""


def long_test(test):
    """Marks a test or a class that is too slow for CI. The release gate runs it."""
    test.is_long = True
    return test


def needs_older(test):
    """Marks a mixed-version test or class."""
    return unittest.skipUnless(OLDER, "needs the build of an earlier release (P2POS_OLDER)")(test)


def parse_time(text: str) -> datetime.datetime:
    """Python 3.10 accepts neither "Z" nor nanoseconds."""
    seconds, _, fraction = text.removesuffix("Z").partition(".")
    return datetime.datetime.fromisoformat(f"{seconds}.{fraction:0<6.6}+00:00")


def enter_context(context, add_cleanup):
    stack = contextlib.ExitStack()
    entered = stack.enter_context(context)
    add_cleanup(stack.close)
    return entered


# The quick tier also runs with Python 3.10, as on Ubuntu 22.04.
if not hasattr(unittest.TestCase, "enterContext"):
    unittest.TestCase.enterContext = lambda self, context: enter_context(context, self.addCleanup)
    unittest.TestCase.enterClassContext = classmethod(lambda cls, context: enter_context(context, cls.addClassCleanup))


def timed(test):
    """Marks a test or a class whose result depends on a real deadline, such as a short lease term.

    A stall of a second could fail it, so it runs without sanitizers and while the CPUs are mostly idle.
    """
    test.is_timed = True
    return test


def find_tool(name):
    """The path of a development tool, or None."""
    return shutil.which(name, path=TOOLS_ENV["PATH"])


def install_programs(prefix, copy=shutil.copy):
    """Puts the programs of the build where `make install` would. `copy(source, target)` creates each file."""
    for program, folder in PROGRAMS.items():
        (prefix / folder).mkdir(parents=True, exist_ok=True)
        copy(program, prefix / folder / program.name)


class Polling(threading.local):
    depth = 0  # of the calls of wait_until in this thread


polling = Polling()


def wait_until(what, probe, patience=None, pause=0.02):
    """Calls `probe` until it gives something true, which is returned. `what` names it on failure."""
    began = time.monotonic()
    deadline = began + (patience or PATIENCE)
    last = None
    while True:
        polling.depth += 1
        try:
            last = probe()
        except Failed as e:
            last = e
        finally:
            polling.depth -= 1
        if last and not isinstance(last, Exception):
            return last
        if time.monotonic() > deadline:
            raise Failed(f"never came: {what} (last: {last!r})")
        time.sleep(max(pause, min((time.monotonic() - began) / 5, POLL_MAX)))


port_claims = contextlib.ExitStack()
atexit.register(port_claims.close)


def claim_port(port):
    """Raises OSError if a running test has claimed the port, even if its node is stopped at the moment.

    Without network namespaces, parallel tests share the ports. Abstract socket names have the same scope.
    """
    port_claims.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0p2pos-test-port-{port}")


def free_port(host="127.0.0.1"):
    """One that is free over TCP and UDP, given to nobody before, and that the kernel gives nobody of its own accord."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    for _ in range(100):
        port = random.randrange(10000, 32000)
        with socket.socket(family) as tcp, socket.socket(family, socket.SOCK_DGRAM) as udp:
            with contextlib.suppress(OSError):
                claim_port(port)
                tcp.bind((host, port))
                udp.bind((host, port))
                return port
    raise Failed("no port is free")


def without_dns():
    """Configuration keys with a closed port as the name server. Outside a namespace, a node would query the host's."""
    return {"dns": {"servers": [f"127.0.0.1:{free_port()}"]}}


@functools.cache
def build_fault_library():
    """Runs make once for this process and all that it starts, because make takes a second even with nothing to do."""
    path = BUILD / "libfault.so"
    if os.environ.get("P2POS_FAULT_LIBRARY") != str(path):
        subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={BUILD}", str(path)], check=True, capture_output=True,
                       env={**os.environ, **TOOLS_ENV})
        os.environ["P2POS_FAULT_LIBRARY"] = str(path)
    return path


def fault_library():
    """The environment under which a node obeys tests/e2e/fault.c; builds it where it is not there."""
    path = build_fault_library()
    # A preloaded library comes before the sanitizers' own, which they complain of.
    asan = os.environ.get("ASAN_OPTIONS", "")
    return {"LD_PRELOAD": str(path), "ASAN_OPTIONS": f"{asan}:verify_asan_link_order=0".lstrip(":")}


class Answer:
    """What one run of a program gave."""

    def __init__(self, done):
        self.code = done.returncode
        self.out = done.stdout
        self.err = done.stderr

    @property
    def json(self):
        try:
            return json.loads(self.out)
        except ValueError as e:
            raise Failed(f"not JSON: {self.out!r} {self.err!r}") from e


def run(argv, netns=None, stdin=None, env=None, check=True, patience=None):
    argv = [str(a) for a in argv]
    if argv[:3] == ["ip", "netns", "add"]:
        require("netns")
    if netns:
        argv = ["ip", "netns", "exec", netns, *argv]
    done = subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False,
                          env={**os.environ, **(env or {})}, timeout=patience or PATIENCE * 2)
    answer = Answer(done)
    if check and answer.code != 0:
        raise Failed(f"{' '.join(argv)} -> exit {answer.code}\n{answer.out}{answer.err}")
    return answer


ctl_runs = collections.Counter()
# What differs between two clusters without changing what p2posctl does.
INCIDENTAL = re.compile(r"p2pos-e2e-\w+(/n\d+)?|\b12D3KooW[1-9A-HJ-NP-Za-km-z]{44}\b")


def choose_ctl(args, key=None):
    """The program that runs these arguments.

    Tests repeat the same few commands thousands of times, with --json or while they wait, and p2posctl takes the same
    path each time. The build under test gets runs 1, 2, 4, 8... of each such command line, and PLAIN_CTL gets the
    others. Command lines with the same `key` count as one.
    """
    if not PLAIN_CTL or ("--json" not in args and not polling.depth):
        return P2POSCTL
    key = key or tuple(INCIDENTAL.sub("", str(arg)) for arg in args)
    ctl_runs[key] += 1
    return P2POSCTL if ctl_runs[key].bit_count() == 1 else PLAIN_CTL


def find_sanitizer_report(text):
    """The start of the first sanitizer report in a log, or None."""
    found = SANITIZER_REPORT.search(text)
    return found and "\n".join(text[found.start():].splitlines()[:REPORT_LINES_MAX])


def ctl(*args, socket_path=None, netns=None, stdin=None, check=True, env=None, patience=None, key=None):
    argv = [choose_ctl(args, key)]
    if socket_path:
        argv += ["--socket", socket_path]
    return run(argv + list(args), netns=netns, stdin=stdin, check=check, env=env, patience=patience)


def is_under_test(pid):
    """Does this process run the daemon of this build? An earlier release or a mock has other result types."""
    with contextlib.suppress(OSError):
        return os.path.samefile(f"/proc/{pid}/exe", P2POSD)
    return False


def is_served_by_build(sock):
    pid, _, _ = struct.unpack("3i", sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i")))
    return is_under_test(pid)


def peer_id(public_key):
    """The peer id of an Ed25519 public key: base58btc of the identity multihash."""
    number = int.from_bytes(b"\x00\x24\x08\x01\x12\x20" + public_key, "big")
    text = ""
    while number:
        number, digit = divmod(number, 58)
        text = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"[digit] + text
    return "1" + text


def strangers(count):
    """Peer ids that nobody has the key of."""
    return [peer_id(hashlib.sha256(b"stranger %d" % i).digest()) for i in range(count)]


def join_string(cluster_id, system_pubkey, *bootstrap):
    text = json.dumps({"v": 1, "cluster_id": cluster_id, "system_pubkey": system_pubkey,
                       "bootstrap": list(bootstrap)})
    return "p2pos-join://" + base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


class Node:
    """One p2posd. `host` and `port` are where it listens; `netns` where it lives."""

    def __init__(self, directory, host="127.0.0.1", port=None, netns=None, name=None):
        self.dir = pathlib.Path(directory)
        self.name = name or self.dir.name
        self.host = host
        self.port = port or (4100 if netns else free_port(host))
        self.netns = netns
        self.proc = None
        self.log_path = self.dir / "p2posd.log"
        self.socket = self.dir / "p2posd.sock"
        self.peer_id = None
        self.cluster = None
        self.extra_env = {}
        self.runner = []  # a command that runs it

    # -- making it
    @property
    def listen(self):
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def addr(self):
        family = "ip6" if ":" in self.host else "ip4"
        return f"/{family}/{self.host}/tcp/{self.port}/p2p/{self.peer_id}"

    def init(self, cluster_id="demo", *more):
        a = ctl("--json", "init", "--cluster", cluster_id, "--data-dir", self.dir, "--listen",
                self.listen, "--out", self.dir / "admin", *more, netns=self.netns, key=("init", cluster_id, *more)).json
        self.peer_id = a["node"]["peer_id"]
        self.admin_key = self.dir / "admin" / "admin.key"
        return a

    def join(self, join_string, *more):
        a = ctl("--json", "join", join_string, "--data-dir", self.dir, "--listen", self.listen,
                *more, netns=self.netns, key=("join", *more)).json
        self.peer_id = a["node"]["peer_id"]
        return a

    @property
    def config(self):
        return json.loads((self.dir / "config.json").read_text())

    def configure(self, **changes):
        """Changes top-level keys of its configuration file."""
        path = self.dir / "config.json"
        config = self.config
        config.update(changes)
        path.write_text(json.dumps(config, indent=2))

    # -- running it
    def start(self, wait=True, args=()):
        assert not self.running
        log = open(self.log_path, "ab")
        argv = [*self.runner, str(P2POSD), "--data-dir", str(self.dir), *args]
        if self.netns:
            argv = ["ip", "netns", "exec", self.netns, *argv]
        self.proc = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                     env={**os.environ, **self.extra_env})
        log.close()
        if wait:
            self.wait_ready()
        return self

    @property
    def running(self):
        proc = self.proc  # another thread may end it
        return proc is not None and proc.poll() is None

    def wait_ready(self):
        def ready():
            if not self.running:
                raise AssertionError(f"{self.name} ended with {self.proc.returncode}:\n{self.log()}")
            return self.ask("rpc.hello")
        wait_until(f"{self.name} answers", ready)

    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def stop(self, sig=signal.SIGTERM):
        """Ends it and returns its exit code."""
        if self.proc is None:
            return None
        if self.running:
            self.proc.send_signal(signal.SIGCONT)
            self.proc.send_signal(sig)
        try:
            code = self.proc.wait(timeout=PATIENCE)
        except subprocess.TimeoutExpired:
            self.proc.kill()
            self.proc.wait()
            raise Failed(f"{self.name} did not stop:\n{self.log()[-4000:]}") from None
        self.proc = None
        return code

    def kill(self):
        self.proc.kill()
        self.proc.wait()
        self.proc = None

    def freeze(self):
        self.proc.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.proc.send_signal(signal.SIGCONT)

    # -- asking it
    def ctl(self, *args, **kw):
        return ctl(*args, socket_path=self.socket, netns=self.netns, **kw)

    def json(self, *args, **kw):
        return self.ctl("--json", *args, **kw).json

    def rpc(self, method, **params):
        result = self.json("rpc", "call", method, json.dumps(params))
        if (proc := self.proc) and is_under_test(proc.pid):
            # p2posctl adds "api" to every result
            replies.check_result(method, {k: v for k, v in result.items() if k != "api" or method == "rpc.hello"})
        return result

    def ask(self, method):
        """For polling: a request costs a tenth of a start of p2posctl."""
        try:
            return call(self.socket, method)
        except OSError as e:
            raise Failed(f"{self.name} does not answer {method}: {e}") from e

    @property
    def state(self):
        return self.ask("node.status")["node"]["state"]

    def status(self):
        return self.json("status")

    def members(self):
        return {m["peer_id"]: m["state"] for m in self.ask("member.list")["members"]}

    def wait_state(self, state, patience=None):
        return wait_until(f"{self.name} {state}", lambda: self.state == state, patience)

    def wait_log(self, text, patience=None):
        return wait_until(f"{text!r} in the log of {self.name}", lambda: text in self.log(), patience)


class Line:
    """A client of the control socket that is not p2posctl: one JSON document a line."""

    def __init__(self, node):
        self.s = socket.socket(socket.AF_UNIX)
        self.s.connect(str(node.socket))
        self.s.settimeout(PATIENCE)
        self.rest = b""
        self.is_checked = is_served_by_build(self.s)
        self.methods = collections.defaultdict(list)  # of the unanswered requests, by id

    def send(self, what):
        if isinstance(what, dict) and isinstance(what.get("id"), int | str):
            self.methods[what["id"]].append(what.get("method"))
        self.s.sendall(what if isinstance(what, bytes) else json.dumps(what).encode() + b"\n")

    @property
    def waiting(self):
        """Is there a whole line that was received together with an earlier one?"""
        return b"\n" in self.rest

    def read(self):
        """The next document; None at the end."""
        while not self.waiting:
            data = self.s.recv(65536)
            if not data:
                return None
            self.rest += data
        line, self.rest = self.rest.split(b"\n", 1)
        document = json.loads(line)
        if self.is_checked and isinstance(document, dict):
            self.check(document)
        return document

    def check(self, document):
        if document.get("method") == "event":
            replies.check_event(document["params"])
        elif methods := self.methods.get(document.get("id")):
            if any(method != methods[0] for method in methods):
                methods[:] = [None] * len(methods)  # the replies cannot be told apart
            if (method := methods.pop()) and "result" in document:
                replies.check_result(method, document["result"])

    def ask(self, name, /, **params):
        self.send({"jsonrpc": "2.0", "id": 1, "method": name, **({"params": params} if params else {})})
        return self.read()

    def close(self):
        self.s.close()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()


def call(socket_path, method):
    """Returns the result of a method without parameters. Raises OSError if the daemon is not running."""
    with socket.socket(socket.AF_UNIX) as s, s.makefile("rb") as lines:
        s.connect(str(socket_path))
        s.settimeout(PATIENCE)
        s.sendall(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method}).encode() + b"\n")
        line = lines.readline()
        is_checked = is_served_by_build(s)
    if not line.endswith(b"\n") or "result" not in (reply := json.loads(line)):
        raise Failed(f"no result of {method} from {socket_path}: {line!r}")
    if is_checked:
        replies.check_result(method, reply["result"])
    return reply["result"]


def read_status(socket_path):
    return call(socket_path, "node.status")


class Cluster:
    """N nodes in a temporary directory; nothing of it is left afterwards."""

    def __init__(self, size=0, cluster_id="demo", hosts=None, netns=None):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="p2pos-e2e-"))
        self.cluster_id = cluster_id
        self.nodes = []
        for i in range(size):
            self.add(host=hosts[i] if hosts else "127.0.0.1", netns=netns[i] if netns else None)

    def add(self, **kw):
        node = Node(self.dir / f"n{len(self.nodes) + 1}", **kw)
        node.dir.mkdir()
        node.cluster = self
        self.nodes.append(node)
        return node

    def __getitem__(self, i):
        return self.nodes[i]

    def __iter__(self):
        return iter(self.nodes)

    def __enter__(self):
        return self

    def __exit__(self, exc_type, exc, tb):
        failed = exc_type is not None
        codes = {}
        for n in self.nodes:
            with contextlib.suppress(Failed):
                codes[n.name] = n.stop()
        reports = "\n".join(f"sanitizer report in the log of {n.name}:\n{report}"
                            for n in self.nodes if (report := find_sanitizer_report(n.log())))
        if failed or reports:
            for n in self.nodes:
                print(f"--- log of {n.name}\n{n.log()[-6000:]}")
        shutil.rmtree(self.dir, ignore_errors=True)
        if reports:
            raise Failed(reports) from exc

    def form(self, **config):
        """init, join, start, approve all at once, and wait until everybody is healthy and votes."""
        first = self.nodes[0]
        made = first.init(self.cluster_id)
        self.join_string = made["join"]
        if config:
            first.configure(**config)
        first.start()
        first.wait_state("healthy")
        for n in self.nodes[1:]:
            n.join(self.join_string)
            if config:
                n.configure(**config)
            n.start()
        if self.nodes[1:]:
            self.approve(*[n.peer_id for n in self.nodes[1:]])
        self.wait_full()
        self.wait_voters()
        if not any(n.netns for n in self.nodes):  # on loopback, every node can reach every other
            self.wait_mesh()
        return self

    def wait_voters(self, nodes=None):
        """Waits until the lease voters have followed the membership. A node that stops earlier can block the change."""
        def phases():
            return {(n.ask("node.status").get("lease_status") or {}).get("phase") for n in nodes or self.nodes}
        if None not in phases():  # a cluster that contains release 96d1df0 has no agreed voter set
            wait_until("the voters are agreed", lambda: phases() == {"agreed"})

    @property
    def admin_key(self):
        return f"@{self.nodes[0].admin_key}"

    def approve(self, *peer_ids):
        """Lets them in. Nodes that run are waited for until they knock: approved before that, they
        would count as absent, and a majority of absent members is a lock-out."""
        first = self.nodes[0]
        running = {n.peer_id for n in self.nodes if n is not first and n.running} & set(peer_ids)

        def there():
            seen = {p["peer_id"] for p in first.ask("member.pending")["pending"]}
            seen |= {p["peer_id"] for p in first.ask("peer.list")["peers"]}
            return running <= seen
        wait_until("all have knocked", there)
        return first.json("member", "add", *peer_ids, "--admin-key", self.admin_key, "--yes")

    def wait_all(self, state, nodes=None, patience=None):
        for n in nodes or self.nodes:
            n.wait_state(state, patience)

    def wait_full(self, nodes=None, patience=None):
        """Until each of the nodes sees all of them online."""
        nodes = nodes or self.nodes
        ids = {n.peer_id for n in nodes}
        for n in nodes:
            wait_until(f"{n.name} sees all", lambda n=n: ids <= {
                i for i, state in n.members().items() if state in ("online", "self")}, patience)


    def wait_mesh(self, nodes=None, patience=None):
        """Until each of the nodes is connected to all others itself, not only told of them."""
        nodes = nodes or self.nodes
        for n in nodes:
            ids = {x.peer_id for x in nodes if x is not n}
            wait_until(f"{n.name} is connected to all", lambda n=n, ids=ids: ids <= {
                p["peer_id"] for p in n.ask("peer.list")["peers"]}, patience)


class Formed(unittest.TestCase):
    """Tests that share one cluster of SIZE nodes."""

    SIZE = 1
    CONFIG = {}

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.SIZE)
        cls.cluster.form(**cls.CONFIG)
        cls.node, cls.other = cls.cluster[0], cls.cluster[-1]

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def fails(self, code, *args, reason=None, node=True, hint=True, **kw):
        """The error of a command that ends so, which says what to do."""
        a = (self.node.ctl if node else ctl)("--json", *args, check=False, **kw)
        self.assertEqual(a.code, code, (args, a.out, a.err))
        error = a.json["error"]
        self.assertTrue(error["message"], error)
        if hint:
            self.assertTrue(error["hint"], error)
        if reason:
            self.assertEqual(error["reason"], reason, error)
        return error


class Net:
    """Hosts in network namespaces, joined by one bridge; nothing leaves the machine."""

    def __init__(self, size, prefix="10.77.0.", hosts=None):
        self.tag = f"p{os.getpid() % 100000}"
        self.names = [f"{self.tag}n{i + 1}" for i in range(size)]
        self.hosts = hosts or [f"{prefix}{i + 1}" for i in range(size)]
        self.hub = f"{self.tag}hub"

    def __enter__(self):
        run(["ip", "netns", "add", self.hub])
        run(["ip", "link", "add", "br0", "type", "bridge"], netns=self.hub)
        run(["ip", "link", "set", "br0", "up"], netns=self.hub)
        for i, (name, host) in enumerate(zip(self.names, self.hosts)):
            run(["ip", "netns", "add", name])
            run(["ip", "link", "set", "lo", "up"], netns=name)
            run(["ip", "link", "add", "eth0", "netns", name, "type", "veth", "peer", "name",
                 f"v{i}", "netns", self.hub])
            run(["ip", "addr", "add", f"{host}/16", "dev", "eth0"], netns=name)
            run(["ip", "link", "set", "eth0", "up"], netns=name)
            run(["ip", "link", "set", f"v{i}", "master", "br0", "up"], netns=self.hub)
        return self

    def second(self, prefix="10.78.0."):
        """Joins the hosts by another network, too; returns their addresses there."""
        hosts = [f"{prefix}{i + 1}" for i in range(len(self.names))]
        run(["ip", "link", "add", "br1", "type", "bridge"], netns=self.hub)
        run(["ip", "link", "set", "br1", "up"], netns=self.hub)
        for i, (name, host) in enumerate(zip(self.names, hosts)):
            run(["ip", "link", "add", "eth1", "netns", name, "type", "veth", "peer", "name", f"w{i}", "netns", self.hub])
            run(["ip", "addr", "add", f"{host}/16", "dev", "eth1"], netns=name)
            run(["ip", "link", "set", "eth1", "up"], netns=name)
            run(["ip", "link", "set", f"w{i}", "master", "br1", "up"], netns=self.hub)
        return hosts

    def __exit__(self, *exc):
        for name in [*self.names, self.hub]:
            run(["ip", "netns", "del", name], check=False)

    def rules(self, name, *rules, replace=False):
        """What this host does with packets that come in."""
        run(["nft", "-f", "-"], netns=name, stdin="\n".join([
            *(["table inet fault", "delete table inet fault"] if replace else []),
            "table inet fault {", "chain input {", "type filter hook input priority 0;", *rules, "}", "}", ""]))

    def loss(self, percent, names=None):
        """Drops this share of the packets that come in at each of the hosts."""
        for name in names or self.names:
            self.rules(name, f'iifname "eth0" numgen random mod 100 < {percent} counter drop')

    def dropped(self):
        """How many packets were lost so far."""
        lists = [run(["nft", "list", "table", "inet", "fault"], netns=n).out for n in self.names]
        return sum(int(x) for text in lists for x in re.findall(r"counter packets (\d+)", text))

    def cut(self, name, hosts):
        """Host `name` no longer hears `hosts` (one way: what it sends still arrives there)."""
        self.rules(name, *(f"ip saddr {h} drop" for h in hosts))

    def unplug(self, name):
        """Nothing comes to this host or leaves it, and nobody is told."""
        run(["nft", "-f", "-"], netns=name, stdin="table inet fault {\n" + "".join(
            f"chain {way} {{ type filter hook {way} priority 0; policy drop; }}\n" for way in ("input", "output")) + "}\n")

    def heal(self, names=None):
        for name in names or self.names:
            run(["nft", "delete", "table", "inet", "fault"], netns=name, check=False)

    def split(self, left, right, hosts=None):
        """Indexes of hosts on either side of a clean partition; of the first network, or of that of `hosts`."""
        hosts = hosts or self.hosts
        for i in left:
            self.cut(self.names[i], [hosts[j] for j in right])
        for i in right:
            self.cut(self.names[i], [hosts[j] for j in left])
