# SPDX-License-Identifier: Apache-2.0
"""A DNS-over-HTTPS resolver on loopback that can inject faults."""
import http.server
import socket
import ssl
import struct
import threading
import typing

from lib.certificates import Authority
from test_dns import ID, maddr

A, TXT, AAAA = 1, 16, 28
RECORDS = {("_dnsaddr.c.test", TXT): [f"dnsaddr=/dns/n1.c.test/tcp/4100/p2p/{ID[0]}", f"dnsaddr={maddr(ID[1])}"],
           ("n1.c.test", A): ["203.0.113.5"], ("n1.c.test", AAAA): ["2001:db8::5"]}


def encode_rdata(kind: int, text: str) -> bytes:
    if kind == TXT:
        return b"".join(bytes([len(p)]) + p for p in [text.encode()[i:i + 200] for i in range(0, len(text), 200)])
    return socket.inet_pton(socket.AF_INET if kind == A else socket.AF_INET6, text)


class DohServer(http.server.ThreadingHTTPServer):
    """Answers DNS queries from RECORDS, or misbehaves as `fault` says."""
    daemon_threads = True

    def __init__(self, authority: Authority, names: str = "IP:127.0.0.1"):
        super().__init__(("127.0.0.1", 0), Handler)
        cert, key = authority.dir / "doh.pem", authority.dir / "doh.key"
        authority.sign(cert, key, names)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(cert, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.asked: list[tuple[str, int]] = []
        self.connections = 0
        self.fault, self.is_over = "", threading.Event()

    def get_request(self) -> tuple[socket.socket, typing.Any]:
        request = super().get_request()
        self.connections += 1
        return request

    def handle_error(self, request: object, client_address: object) -> None:
        """A client that rejects the certificate closes the connection, which is expected."""

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.server_port}/dns-query"

    def __enter__(self) -> "DohServer":
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *exc: object) -> None:
        self.is_over.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    server: DohServer

    def log_message(self, *args: object) -> None:
        pass

    def do_POST(self):
        question = self.rfile.read(int(self.headers["Content-Length"]))
        fault, kind = self.server.fault, self.headers["Content-Type"]
        message = self.answer(question)
        if fault == "silence":
            self.server.is_over.wait()
        elif fault == "another type":
            kind = "text/html"
        elif fault == "too much":
            message += bytes(100_000)
        elif fault == "damage":
            message = message[:3] + b"\x80" + message[4:7] + b"\x09" + message[8:-5]
        elif fault == "failure":
            message = message[:3] + b"\x82" + message[4:]
        self.send_response(500 if fault == "status" else 200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(message)))
        self.end_headers()
        self.wfile.write(message)

    def answer(self, question: bytes) -> bytes:
        labels, at = [], 12
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        name, kind = ".".join(labels), struct.unpack(">H", question[at + 1:at + 3])[0]
        self.server.asked.append((name, kind))
        found = RECORDS.get((name, kind), [])
        owner = b"\x04evil\x00" if self.server.fault == "another name" else b"\xc0\x0c"
        exists = any(name == n for n, _ in RECORDS)
        return (question[:2] + struct.pack(">BBHHHH", 0x81, 0x80 if exists else 0x83, 1, len(found), 0, 0) + question[12:at + 5] +
                b"".join(owner + struct.pack(">HHIH", kind, 1, 300, len(r)) + r for r in (encode_rdata(kind, t) for t in found)))
