# SPDX-License-Identifier: Apache-2.0
"""Sockets in another network namespace, and a neighbor that asks which hosts have an address."""
import concurrent.futures
import contextlib
import ctypes
import json
import socket
import struct
import unittest

from p2pos import Failed, Net, run

CLONE_NEWNET = 0x40000000
ETH_P_ARP = 0x0806
ETH_P_IPV6 = 0x86DD


def open_socket(netns: str, family: int, kind: int, protocol: int = 0) -> socket.socket:
    """A socket belongs to the namespace in which it was created, so a short-lived thread creates it there."""
    def create() -> socket.socket:
        with open(f"/run/netns/{netns}", "rb") as file:
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), f"setns {netns}")
        return socket.socket(family, kind, protocol)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(create).result()


def mac_of(netns: str, interface: str = "eth0") -> str:
    return str(json.loads(run(["ip", "-n", netns, "-j", "link", "show", interface]).out)[0]["address"])


def solicitation(target: bytes) -> tuple[bytes, bytes]:
    """A neighbor solicitation from the unspecified address, and the MAC address to send it to."""
    group = socket.inet_pton(socket.AF_INET6, "ff02::1:ff00:0")[:13] + target[13:]
    message = struct.pack("!BBHI", 135, 0, 0, 0) + target
    checksum = ~((sum(struct.unpack("!20H", group + message)) + len(message) + 58) % 0xFFFF) & 0xFFFF
    header = struct.pack("!IHBB", 6 << 28, len(message), 58, 255) + bytes(16) + group
    return header + message[:2] + struct.pack("!H", checksum) + message[4:], b"\x33\x33" + group[12:]


class Prober:
    """Asks for an address on eth0 by ARP or neighbor discovery. Unsolicited ARP announcements are not answers."""

    def __init__(self, netns: str, address: str) -> None:
        self.is_ipv6 = ":" in address
        self.target = socket.inet_pton(socket.AF_INET6 if self.is_ipv6 else socket.AF_INET, address)
        self.protocol = ETH_P_IPV6 if self.is_ipv6 else ETH_P_ARP
        self.socket = open_socket(netns, socket.AF_PACKET, socket.SOCK_DGRAM)
        self.socket.bind(("eth0", self.protocol))
        self.socket.setblocking(False)
        if self.is_ipv6:
            self.probe, self.to = solicitation(self.target)
        else:
            mac = self.socket.getsockname()[4]
            self.probe, self.to = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1) + mac + bytes(10) + self.target, b"\xff" * 6

    def ask(self) -> None:
        self.socket.sendto(self.probe, ("eth0", self.protocol, 0, 0, self.to))

    def is_answer(self, packet: bytes) -> bool:
        if self.is_ipv6:
            return packet[6] == 58 and packet[40:41] == b"\x88" and packet[48:64] == self.target
        return packet[6:8] == b"\0\2" and packet[14:18] == self.target

    def read_answerers(self) -> set[str]:
        """The MAC addresses that have answered since the last call."""
        found = set()
        with contextlib.suppress(BlockingIOError):
            while True:
                packet, sender = self.socket.recvfrom(128)
                if self.is_answer(packet):
                    found.add(sender[4].hex(":"))
        return found

    def close(self) -> None:
        self.socket.close()


def run_ip(netns: str, *lines: str) -> None:
    run(["ip", "-n", netns, "-batch", "-"], stdin="\n".join(lines) + "\n")


def require_driver(kind: str, *options: str) -> None:
    with Net(0) as net:
        added = run(["ip", "-n", net.hub, "link", "add", "link", "br0", "name", "probe", "type", kind, *options],
                    check=False)
    if "Unknown device type" in added.err:
        raise unittest.SkipTest(f"this kernel has no {kind} driver")
    if added.code:
        raise Failed(f"cannot create a {kind} interface: {added.err}")


def change_address(net: Net, slot: int, host: str) -> None:
    run(["ip", "addr", "flush", "dev", "eth0", "scope", "global"], netns=net.names[slot])
    run(["ip", "addr", "add", f"{host}/16", "dev", "eth0"], netns=net.names[slot])
