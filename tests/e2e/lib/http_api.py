# SPDX-License-Identifier: Apache-2.0
"""Clients for the HTTP API: requests, event readers for each mode, and an nginx reverse proxy."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import unittest
from collections.abc import Iterator
from typing import Any, NamedTuple

from p2pos import PATIENCE, Cluster, Line, Node, free_port, wait_until

NGINX = shutil.which("nginx") or "/usr/sbin/nginx"
HELLO = "type=log&module=CONTROL"


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)


class ApiClient:
    """Sends requests with a token to the HTTP API of a node, or to a proxy in front of it."""

    def __init__(self, port: int, token: str = "", host: str = "127.0.0.1") -> None:
        self.port, self.token, self.host = port, token, host

    def send(self, path: str, method: str = "GET", body: bytes | None = None, **headers: str) -> http.client.HTTPResponse:
        """Sends a request. Underscores in header names are sent as hyphens."""
        c = http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE)
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if self.token:
            fields.setdefault("Authorization", f"Bearer {self.token}")
        c.request(method, path, body, fields)
        return c.getresponse()

    def ask(self, path: str, method: str = "GET", body: bytes | None = None, **headers: str) -> Reply:
        with self.send(path, method, body, **headers) as r:
            return Reply(r.status, r.headers, r.read())

    def read(self, mode: str, query: str = "", **headers: str) -> Iterator[dict[str, Any]]:
        """Yields the status and headers of the response, and then each event as it arrives."""
        path = f"/events?mode={mode}&{query}"
        if mode == "long-poll":
            yield from self.poll(path)
        elif mode == "websocket":
            yield from self.read_websocket(path)
        else:
            with self.send(path, "GET", None, **headers) as r:
                yield {"status": r.status, **{k.lower(): v for k, v in r.headers.items()}}
                yield from {"sse": sse, "stream": lines, "binary": frames}[mode](r)

    def poll(self, path: str) -> Iterator[dict[str, Any]]:
        source = self.read("sse")
        head, after = next(source), next(source)["sse"]["id"]  # the cursor for the first poll
        source.close()
        yield head
        while True:
            a = self.ask(f"{path}&after={after}")
            assert a.status == 200, a
            after = a.json["after"]
            yield from a.json["events"]

    def read_websocket(self, path: str) -> Iterator[dict[str, Any]]:
        s = Socket(self, path)
        with contextlib.closing(s.s):
            yield {"status": s.status}
            while (frame := s.frame()) and frame[0] != 8:
                if frame[0] == 1:
                    yield json.loads(frame[1])


def lines(r: http.client.HTTPResponse) -> Iterator[dict[str, Any]]:
    while line := r.readline():
        if line.strip():
            yield json.loads(line)


def frames(r: http.client.HTTPResponse) -> Iterator[dict[str, Any]]:
    while head := r.read(4):
        if length := struct.unpack(">I", head)[0]:
            yield json.loads(r.read(length))


def sse(r: http.client.HTTPResponse) -> Iterator[dict[str, Any]]:
    """Yields each event, with its raw SSE fields under the key "sse"."""
    block: dict[str, str] = {}
    while line := r.readline().decode():
        if line.strip():
            name, _, value = line.rstrip("\n").partition(":")
            block[name] = value.strip()
        else:
            yield {**json.loads(block.get("data", "{}")), "sse": block}
            block = {}


class Socket:
    """A minimal WebSocket client."""

    def __init__(self, api: ApiClient, path: str, **headers: str) -> None:
        self.s = socket.create_connection((api.host, api.port), timeout=PATIENCE)
        more = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items())
        key = base64.b64encode(os.urandom(16)).decode()
        self.s.sendall((f"GET {path} HTTP/1.1\r\nHost: {api.host}:{api.port}\r\nAuthorization: Bearer {api.token}\r\n"
                        f"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n"
                        f"{more}\r\n").encode())
        self.f = self.s.makefile("rb")
        self.status = int(self.f.readline().split()[1])
        self.head = ""
        while (line := self.f.readline().decode()).strip():
            self.head += line

    def frame(self) -> tuple[int, bytes] | None:
        """Returns the opcode and payload of the next frame, or None at the end of the stream."""
        head = self.f.read(2)
        if len(head) < 2:
            return None
        length = head[1] & 127
        if length > 125:
            length = int.from_bytes(self.f.read(2 if length == 126 else 8), "big")
        return head[0] & 15, self.f.read(length)

    def send(self, content: bytes, first: int = 0x81) -> None:
        n = len(content)
        size = bytes([0x80 | n]) if n < 126 else b"\xfe" + n.to_bytes(2, "big") if n < 65536 else b"\xff" + n.to_bytes(8, "big")
        self.s.sendall(bytes([first]) + size + bytes(4) + content)

    def close(self) -> None:
        self.f.close()
        self.s.close()


def enable_api(node: Node, **more: object) -> ApiClient:
    """Enables the HTTP API, starts or restarts the node, and returns a client with a new token."""
    port = free_port()
    node.configure(http={"listen": f"127.0.0.1:{port}", **more})
    if node.running:
        node.stop()
    node.start()
    node.wait_state("healthy")
    return ApiClient(port, node.json("http", "token", "create", "--scope", "events,assist,relay")["secret"])


class Nginx:
    """An nginx reverse proxy with default settings in front of the HTTP API."""

    def __init__(self, directory: pathlib.Path, api: ApiClient, pages: str = "") -> None:
        self.port, self.dir = free_port(), directory / "nginx"
        self.dir.mkdir()
        (self.dir / "nginx.conf").write_text(
            f"daemon off; pid {self.dir}/pid; error_log {self.dir}/log; events {{}} http {{ access_log off; "
            f"client_body_temp_path {self.dir}/a; proxy_temp_path {self.dir}/b; fastcgi_temp_path {self.dir}/c; "
            f"uwsgi_temp_path {self.dir}/d; scgi_temp_path {self.dir}/e; "
            f"server {{ listen 127.0.0.1:{self.port}; {pages} location / {{ proxy_pass http://{api.host}:{api.port}; }} }} }}")
        self.api = ApiClient(self.port, api.token)

    def start(self) -> None:
        self.proc = subprocess.Popen([NGINX, "-p", self.dir, "-c", self.dir / "nginx.conf"], stderr=subprocess.DEVNULL)

        def listens() -> bool:
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", self.port)) == 0
        wait_until("nginx listens", listens)

    def stop(self) -> None:
        self.proc.terminate()
        self.proc.wait()

    def __enter__(self) -> "Nginx":
        self.start()
        return self

    def __exit__(self, *exc: object) -> None:
        self.stop()


class WithApi(unittest.TestCase):
    """Base class for tests that share one node with the HTTP API enabled."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.node = cls.cluster[0]
        cls.node.init()
        cls.api = enable_api(cls.node, ping="5s", origins=["https://status.example.org"])
        cls.node.ctl("log", "level", "CONTROL", "debug")  # each rpc.hello call then produces a log event

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def emit_events(self, first: int, count: int, text: str = "") -> None:
        """Produces `count` log events, numbered from `first`."""
        with Line(self.node) as c:
            for i in range(first, first + count):
                c.send({"jsonrpc": "2.0", "id": i, "method": "rpc.hello", "params": {"version": f"n{i}:{text}"}})
                if i % 8 == 7:
                    for _ in range(8):
                        c.read()
