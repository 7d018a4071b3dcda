# SPDX-License-Identifier: Apache-2.0
"""A name server on the loopback interface of a network namespace, whose records can change while it runs."""
import select
import socket
import struct
import threading

from lib.namespaces import open_socket

A, TXT = 1, 16
SERVFAIL, NXDOMAIN = 2, 3
WORKING = "127.0.0.53"


class NameServer(threading.Thread):
    def __init__(self, netns: str) -> None:
        super().__init__()
        self.records: dict[tuple[str, int], str] = {}
        self.failing: tuple[str, ...] = ()  # names with these endings get SERVFAIL
        self.ignored: set[str | int] = set()  # names and record types that get no response
        self.socket = open_socket(netns, socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((WORKING, 53))
        self.stopped, self.stopper = socket.socketpair()
        self.start()

    def close(self) -> None:
        self.stopper.close()
        self.join()
        self.stopped.close()
        self.socket.close()

    def run(self) -> None:
        while self.stopped not in select.select([self.socket, self.stopped], [], [])[0]:
            query, client = self.socket.recvfrom(512)
            if response := self.respond(query):
                self.socket.sendto(response, client)

    def respond(self, query: bytes) -> bytes | None:
        at, labels = 12, []
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        name, kind = ".".join(labels), query[at + 2]
        if {name, kind} & self.ignored:
            return None
        code, found = 0, []
        if name.endswith(self.failing):
            code = SERVFAIL
        elif value := self.records.get((name, kind)):
            for text in value.split():
                data = socket.inet_aton(text) if kind == A else bytes([len(text)]) + text.encode()
                found.append(struct.pack("!HHHIH", 0xC00C, kind, 1, 60, len(data)) + data)
        elif (name, A) not in self.records:
            code = NXDOMAIN
        return query[:2] + struct.pack("!5H", 0x8180 | code, 1, len(found), 0, 0) + b"".join([query[12:at + 5], *found])
