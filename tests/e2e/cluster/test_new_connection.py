# SPDX-License-Identifier: Apache-2.0
"""Requests to a member whose connection is up, but on which libp2p identify has not finished."""
import contextlib
import json
import select
import socket
import subprocess
import threading
import unittest

from lib.files import read_inbox
from p2pos import P2POSCTL, PATIENCE, Cluster, Line, Node, free_port, wait_until


class Gate(threading.Thread):
    """A TCP proxy for one connection. From the moment that it is up at `dialer`, the peer's bytes are held until
    `is_open` is set. The identify request is sent only then, so the response is always held.
    """

    def __init__(self, dialer: Node, peer: Node) -> None:
        super().__init__(daemon=True)
        self.dialer, self.peer = dialer, peer
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.addr = f"/ip4/127.0.0.1/tcp/{self.listener.getsockname()[1]}/p2p/{peer.peer_id}"
        self.is_open = threading.Event()
        self.start()

    def is_connected(self) -> bool:
        with Line(self.dialer) as line:
            return bool(line.ask("peer.list")["result"]["peers"])

    def run(self) -> None:
        with (contextlib.suppress(OSError), self.listener, self.listener.accept()[0] as near,
              socket.create_connection((self.peer.host, self.peer.port)) as far):
            while True:
                source = select.select([near, far], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                if source is far and not self.is_open.is_set() and self.is_connected():
                    self.is_open.wait()
                (far if source is near else near).sendall(data)


class Unidentified(unittest.TestCase):
    def spawn(self, node: Node, *args: object) -> subprocess.Popen[bytes]:
        argv = [str(word) for word in (P2POSCTL, "--socket", node.socket, "--json", *args)]
        process = self.enterContext(subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def test_requests_wait_for_identify(self) -> None:
        cluster = self.enterContext(Cluster(2)).form()
        a, b = cluster
        path = cluster.dir / "file"
        path.write_bytes(b"content")
        a.ctl("config", "set", "file.accept", "ask")
        b.ctl("file", "send", path, a.peer_id, "--no-wait")
        offer, = wait_until("it is offered", lambda: a.json("file", "list")["messages"])
        a.ctl("config", "set", "net.dead_after", "60s")
        # On new ports, the nodes can reach each other only through the gate.
        for node in cluster:
            node.stop()
        for node in cluster:
            node.port = free_port()
            node.configure(listen=[node.listen])
            node.start()
        gate = Gate(a, b)
        self.addCleanup(gate.is_open.set)
        self.spawn(a, "peer", "connect", gate.addr)
        wait_until("it is online", lambda: a.members()[b.peer_id] == "online")

        def has_answered(method: str) -> bool:
            return f'method="{method}"' in a.ctl("metrics").out

        commands = [self.spawn(a, "file", "send", path, b.peer_id), self.spawn(a, "file", "accept", offer["number"]),
                    self.spawn(a, "msg", "send", b.peer_id, "text", "--wait", "delivered", "--timeout", "60s")]
        wait_until("the commands have asked", lambda: all(map(has_answered, ("msg.queue", "file.accept", "msg.send"))))
        commands.append(self.spawn(a, "timeline", "--cluster"))
        wait_until("the timeline has asked", lambda: commands[-1].poll() is not None or
                   "/p2pos/history" in a.ctl("debug", "streams").out)

        gate.is_open.set()
        sent, accepted, message, timeline = (json.loads(p.communicate(timeout=PATIENCE)[0]) for p in commands)
        self.assertEqual((sent["messages"][0]["state"], read_inbox(b).get("file")), ("read", b"content"))
        self.assertEqual(accepted["path"], str(a.dir / "inbox" / "file"))
        self.assertEqual(message["messages"][0]["state"], "delivered")
        self.assertEqual([node["error"] for node in timeline["nodes"]], [None, None])
