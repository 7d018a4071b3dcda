# SPDX-License-Identifier: Apache-2.0
"""Clients behind a proxy that removes one field from the daemon's replies. None may read it as zero."""
import contextlib
import json
import os
import pathlib
import socket
import subprocess
import threading
import types
import unittest

from lib.services import Service
from p2pos import P2POSCTL, PATIENCE, Cluster, Node, wait_until


class Proxy:
    def __init__(self, node: Node, path: pathlib.Path):
        self.upstream, self.path = str(node.socket), str(path)
        self.dropped = ""  # the field that results lose
        self.requests = b""
        self.listener = socket.create_server(self.path, family=socket.AF_UNIX)
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        os.unlink(self.path)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client: socket.socket):
        with client, socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            daemon.connect(self.upstream)
            threading.Thread(target=self.pass_replies, args=(daemon, client), daemon=True).start()
            while (request := socket.recv_fds(client, 65536, 2))[0]:
                self.requests += request[0]
                socket.send_fds(daemon, [request[0]], request[1])
                for fd in request[1]:
                    os.close(fd)
            daemon.shutdown(socket.SHUT_RDWR)

    def pass_replies(self, daemon: socket.socket, client: socket.socket):
        with contextlib.suppress(OSError), daemon.makefile("rb") as lines:
            for line in lines:
                reply = json.loads(line)
                reply.get("result", {}).pop(self.dropped, None)
                client.sendall(json.dumps(reply).encode() + b"\n")


class InvalidReplies(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.cluster.form()
        cls.node, = cls.cluster

    def setUp(self):
        self.proxy = Proxy(self.node, self.cluster.dir / "proxy.sock")
        self.addCleanup(self.proxy.close)
        self.behind = types.SimpleNamespace(dir=self.node.dir, name=self.node.name, socket=self.proxy.path)

    def start(self, *args: str) -> subprocess.Popen[str]:
        proc = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", self.proxy.path, *args], text=True,
                                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(proc.terminate)
        return proc

    def test_an_unreadable_turn_is_not_free_for_a_reboot(self):
        self.proxy.dropped = "value"
        done = subprocess.run([P2POSCTL, "--socket", self.proxy.path, "node", "reboot", "--handler", "false"],
                              env={**os.environ, "P2POS_MSG_SIGNED_BY": "admin", "P2POS_MSG_ATTEMPT": "1"},
                              input='{"action": "check"}', capture_output=True, text=True, check=True)
        self.assertEqual(json.loads(done.stdout),
                         {"ok": False, "reason": "invalid reply from p2posd to lease.value: field 'value' is missing"})

    def test_a_pause_outlasts_an_invalid_view(self):
        s = Service(self, "paused")
        supervisor = s.run(self.behind, term="5s")
        s.wait_starts(self.node)
        self.node.rpc("service.pause", service=s.name)
        supervisor.wait_log("paused: checks")
        self.proxy.dropped = "paused"
        self.node.rpc("service.reload", service=s.name)
        supervisor.wait_log("field 'paused' is missing")
        self.assertNotIn("resumed", supervisor.log())
        self.proxy.dropped = ""
        self.node.rpc("service.resume", service=s.name)
        supervisor.wait_log("resumed")
        self.assertEqual(supervisor.log().count("is missing"), 1)

    def test_a_service_starts_only_once_its_lease_is_readable(self):
        s = Service(self, "unreadable")
        self.proxy.dropped = "left_ms"
        s.run(self.behind, term="5s").wait_log("not ready: invalid reply from p2posd to lease.get: field 'left_ms'")
        wait_until("it leaves the queue", lambda: self.node.rpc("lease.get", lease=s.name)["here"] == "none")
        self.assertFalse((s.dir / "starts").exists())
        self.proxy.dropped = ""
        s.wait_starts(self.node)

    def test_a_command_stops_when_no_renewal_is_readable(self):
        proc = self.start("lease", "run", "renewed", "--term", "5s", "--", "sh", "-c", "echo started; exec sleep 1000")
        self.assertEqual(proc.stdout.readline(), "started\n")
        self.proxy.dropped = "hard_ms"
        error = proc.communicate(timeout=PATIENCE)[1]
        self.assertEqual(error.count("field 'hard_ms' is missing"), 1)
        self.assertIn("was lost, so the command was stopped", error)

    def test_a_short_term_ends_when_no_renewal_is_readable(self):
        proc = self.start("lease", "run", "short", "--term", "4s", "--", "sh", "-c", "echo started; exec sleep 1000")
        self.assertEqual(proc.stdout.readline(), "started\n")
        wait_until("a renewal has arrived", lambda: self.proxy.requests.count(b"lease.renewal") >= 2)
        self.proxy.dropped = "hard_ms"
        error = proc.communicate(timeout=PATIENCE)[1]
        self.assertEqual(error.count("field 'hard_ms' is missing"), 1)
        self.assertIn("was lost, so the command was stopped", error)

    def test_a_daemon_that_lists_no_problems_gets_no_verdict(self):
        self.proxy.dropped = "problems"
        proc = self.start("status")
        out, error = proc.communicate(timeout=PATIENCE)
        self.assertEqual((proc.returncode, out), (1, ""))
        self.assertIn("p2posd is older than this p2posctl; upgrade and restart it", error)

    def test_commands_that_decide_name_the_field(self):
        for field, args in (("here", ("lease", "run", "never", "--", "echo", "started")),
                            ("here", ("health", "--lease", "never")),
                            ("holder", ("lease", "release", "never")),
                            ("members", ("member", "list", "--state", "offline")),
                            ("state", ("health",))):
            with self.subTest(args):
                self.proxy.dropped = field
                proc = self.start(*args)
                output, error = proc.communicate(timeout=PATIENCE)
                self.assertEqual((proc.returncode, output), (76, ""), error)
                self.assertIn(f"field '{field}' is missing", error)
