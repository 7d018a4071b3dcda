# SPDX-License-Identifier: Apache-2.0
"""A connection flood against one test node. It is a separate process, so that it does not slow the measuring one.

    python3 tests/e2e/lib/flood.py HOST PORT DATAGRAMS_A_SECOND

It holds as many connections from different loopback addresses as the node allows. Each sends one byte of a valid
handshake per second. It also sends random datagrams to the same UDP port. At the end of its standard input, it
prints {"connects", "held", "datagrams"} and exits.
"""
import contextlib
import ipaddress
import json
import random
import select
import socket
import sys
import time

HELLO = b"\x13/multistream/1.0.0\n\x07/noise\n\x00\x20" + bytes(range(32))
CROWD = 120
SOURCES = 60
CONNECT_BATCH = 20  # per 5 ms iteration
DATAGRAM_BATCH = 500  # per iteration; a busy host sends fewer


class Crowd:
    def __init__(self, host: str, port: int, rate: int) -> None:
        if not ipaddress.ip_address(host).is_loopback:
            raise SystemExit("a crowd goes to loopback alone")
        self.to, self.rate = (host, port), rate
        self.connections: dict[socket.socket, int] = {}  # the bytes sent on each connection
        self.connects = self.datagrams = self.held = 0
        self.udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.udp.setblocking(False)
        r = random.Random(7)
        self.garbage = [r.randbytes(r.randrange(1, 1400)) for _ in range(200)]
        # These start like a QUIC Initial packet and continue with random bytes.
        self.garbage += [b"\xc3\0\0\0\1\x08" + r.randbytes(1300) for _ in range(50)]

    def open_connections(self) -> None:
        for _ in range(min(CROWD - len(self.connections), CONNECT_BATCH)):
            s = socket.socket()
            s.bind((f"127.0.9.{1 + self.connects % SOURCES}", 0))
            s.setblocking(False)
            s.connect_ex(self.to)
            self.connections[s] = 0
            self.connects += 1

    def send_handshakes(self, due: int) -> None:
        """Sends the bytes that are due, and drops closed connections so that new ones replace them."""
        gone, ready, _ = select.select(self.connections, self.connections, [], 0)
        for s in ready:
            with contextlib.suppress(OSError):
                sent_bytes = self.connections[s]
                if sent_bytes < min(due, len(HELLO)):
                    s.send(HELLO[sent_bytes:sent_bytes + 1])
                    self.connections[s] = sent_bytes + 1
        for s in gone:
            with contextlib.suppress(OSError):
                if s.recv(4096):
                    continue
            del self.connections[s]
            s.close()
        self.held = max(self.held, sum(sent_bytes > 0 for sent_bytes in self.connections.values()))

    def send_datagrams(self, until: int) -> None:
        for _ in range(min(until - self.datagrams, DATAGRAM_BATCH)):
            with contextlib.suppress(OSError):
                self.udp.sendto(self.garbage[self.datagrams % len(self.garbage)], self.to)
            self.datagrams += 1

    def run(self) -> None:
        began = time.monotonic()
        while not select.select([sys.stdin], [], [], 0.005)[0]:
            passed = time.monotonic() - began
            self.open_connections()
            self.send_handshakes(1 + int(passed))
            self.send_datagrams(int(passed * self.rate))
        print(json.dumps({"connects": self.connects, "held": self.held, "datagrams": self.datagrams}))


if __name__ == "__main__":
    Crowd(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])).run()
