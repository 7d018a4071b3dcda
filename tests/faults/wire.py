# SPDX-License-Identifier: Apache-2.0
"""A seeded network whose links delay, drop, duplicate, reorder and corrupt frames.

Each host is a network namespace whose eth0 is a TAP device, and a thread forwards the frames between them. What
happens to the n-th frame from one host to another depends only on the seed, the two hosts and n.
"""
from __future__ import annotations

import collections
import dataclasses
import fcntl
import heapq
import os
import random
import select
import struct
import threading
import time

from p2pos import Net, run

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
ETHERNET_BYTES, HEADERS_BYTES = 14, 74  # the Ethernet, IPv4 and TCP headers are never corrupted
QUEUE_MS = 2000  # a slow link drops a frame that would be queued for longer


@dataclasses.dataclass
class Impairment:
    """The faults applied to the frames on every link. Probabilities are between 0 and 1."""
    delay_ms: float = 0
    jitter_ms: float = 0  # in either direction
    lost: float = 0
    doubled: float = 0
    late: float = 0       # delayed until after later frames
    changed: float = 0    # flips two bits, so that the UDP and TCP checksums stay valid
    mtu: int = 0          # larger packets are dropped without an ICMP error; 0 = no limit
    kbit_s: float = 0     # 0 = no limit


def corrupt(frame: bytes, rng: random.Random) -> bytes:
    """Flips the same bit in two 16-bit words, in opposite directions, so that the checksum stays valid."""
    at = [i for i in range(HEADERS_BYTES, len(frame) - 1, 2)]
    bit = 1 << rng.randrange(8)
    pair = [[i for i in at if bool(frame[i] & bit) == has] for has in (True, False)]
    if not all(pair):
        return frame
    out = bytearray(frame)
    for which in pair:
        out[rng.choice(which)] ^= bit
    return bytes(out)


class Link:
    """One direction between two hosts."""

    def __init__(self, seed: int, source: int, target: int) -> None:
        self.seed = f"{seed} {source} {target}"
        self.count = 0
        self.free_at = 0.0

    def carry(self, frame: bytes, impairment: Impairment, now: float) -> list[tuple[float, bytes]]:
        """Returns the arrival time and content of each copy of the frame: none, one or two."""
        rng = random.Random(f"{self.seed} {self.count}")
        self.count += 1
        lost, doubled, late, changed, jitter = (rng.random() for _ in range(5))
        if lost < impairment.lost or (impairment.mtu and len(frame) - ETHERNET_BYTES > impairment.mtu):
            return []
        if impairment.kbit_s:
            self.free_at = max(self.free_at, now) + len(frame) * 8 / impairment.kbit_s / 1000
            if self.free_at - now > QUEUE_MS / 1000:
                self.free_at -= len(frame) * 8 / impairment.kbit_s / 1000
                return []
            now = self.free_at
        if changed < impairment.changed:
            frame = corrupt(frame, rng)
        at = now + (impairment.delay_ms + (2 * jitter - 1) * impairment.jitter_ms + (5 + impairment.jitter_ms if late < impairment.late else 0)) / 1000
        return [(at, frame)] * (2 if doubled < impairment.doubled else 1)


class Wire(Net):
    def __init__(self, size: int, seed: int = 1) -> None:
        super().__init__(size)
        self.impairment = Impairment()
        self.links = [[Link(seed, i, j) for j in range(size)] for i in range(size)]
        self.taps: list[int] = []
        self.end, self.ended = os.pipe()
        self.carried: collections.Counter[str] = collections.Counter()

    def __enter__(self) -> Wire:
        for i, (name, host) in enumerate(zip(self.names, self.hosts, strict=True)):
            run(["ip", "netns", "add", name])
            run(["ip", "link", "set", "lo", "up"], netns=name)
            tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            self.taps.append(tap)
            device = f"{self.tag}t{i}"
            fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", device.encode(), TAP_WITHOUT_HEADER))
            run(["ip", "link", "set", device, "netns", name, "name", "eth0", "address", f"02:00:00:00:00:{i + 1:02x}"])
            run(["ip", "addr", "add", f"{host}/16", "dev", "eth0"], netns=name)
            run(["ip", "link", "set", "eth0", "up"], netns=name)
        self.thread = threading.Thread(target=self.forward_frames, daemon=True)
        self.thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        os.close(self.ended)
        self.thread.join()
        for fd in (*self.taps, self.end):
            os.close(fd)
        for name in self.names:
            run(["ip", "netns", "del", name], check=False)

    def forward_frames(self) -> None:
        under_way: list[tuple[float, int, int, bytes]] = []
        count = 0
        while True:
            wait = max(under_way[0][0] - time.monotonic(), 0) if under_way else None
            ready = select.select([*self.taps, self.end], [], [], wait)[0]
            if self.end in ready:
                return
            now = time.monotonic()
            for source, tap in enumerate(self.taps):
                for frame in self.frames(tap) if tap in ready else ():
                    for target in self.targets(source, frame):
                        arrivals = self.links[source][target].carry(frame, self.impairment, now)
                        self.carried["carried" if arrivals else "lost"] += 1
                        for at, what in arrivals:
                            count += 1
                            heapq.heappush(under_way, (at, count, target, what))
            while under_way and under_way[0][0] <= time.monotonic():
                _, _, target, frame = heapq.heappop(under_way)
                try:
                    os.write(self.taps[target], frame)
                except OSError:  # the interface is down, or its queue is full
                    self.carried["refused"] += 1

    def frames(self, tap: int) -> list[bytes]:
        """Reads the waiting frames, at most 64."""
        found = []
        try:
            while len(found) < 64:
                found.append(os.read(tap, 65536))
        except OSError:
            pass
        return found

    def targets(self, source: int, frame: bytes) -> list[int]:
        others = [i for i in range(len(self.taps)) if i != source]
        return others if frame[0] & 1 else [i for i in others if frame[5] == i + 1]
