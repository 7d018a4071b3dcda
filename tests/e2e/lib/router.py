# SPDX-License-Identifier: Apache-2.0
"""A router that maps ports by PCP or NAT-PMP: router.py INSIDE OUTSIDE-IP MODE

It runs in the namespace of a router of nat.World. MODE is pcp, nat-pmp or liar, which grants a mapping but forwards
nothing. The external port differs from the internal one, as on a real router when that port is in use.
"""
import socket
import struct
import subprocess
import sys
import time

PORT_OFFSET = 11
NAMES = {6: "tcp", 17: "udp"}


def forward(inside: str, protocol: int, port: int, outside: int, seconds: int) -> None:
    """Adds or removes a mapping. Each port has its own nftables table, so that it can be removed separately."""
    table = f"ip mapped_{NAMES[protocol]}_{port}"
    rule = f'iifname "wan" {NAMES[protocol]} dport {outside} dnat to {inside}:{port};' if seconds else ""
    text = f"table {table}\ndelete table {table}\ntable {table} {{\nchain in {{\ntype nat hook prerouting priority dstnat - 1;\n{rule}\n}}\n}}\n"
    subprocess.run(["nft", "-f", "-"], input=text, text=True, check=True)


def answer(request: bytes, inside: str, outside_ip: bytes, mode: str, epoch: int) -> bytes:
    if request[0] == 2 and mode == "nat-pmp":
        return struct.pack(">BBHI", 0, 0x81, 1, epoch)
    if request[0] == 2:
        seconds, protocol, port = struct.unpack(">I", request[4:8])[0], request[36], struct.unpack(">H", request[40:42])[0]
        if mode != "liar":
            forward(inside, protocol, port, port + PORT_OFFSET, seconds)
        return (struct.pack(">BBBBII", 2, 0x81, 0, 0, seconds, epoch) + bytes(12) + request[24:42] +
                struct.pack(">H", port + PORT_OFFSET) + bytes(10) + b"\xff\xff" + outside_ip)
    if request[1] == 0:
        return struct.pack(">BBHI", 0, 128, 0, epoch) + outside_ip
    port, _, seconds = struct.unpack(">HHI", request[4:12])
    forward(inside, 17 if request[1] == 1 else 6, port, port + PORT_OFFSET, seconds)
    return struct.pack(">BBHIHHI", 0, 128 + request[1], 0, epoch, port, port + PORT_OFFSET, seconds)


def main() -> None:
    inside, outside, mode = sys.argv[1:]
    began = time.monotonic()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.bind(("0.0.0.0", 5351))
        print("ready", flush=True)
        while True:
            request, client = s.recvfrom(1100)
            s.sendto(answer(request, inside, socket.inet_aton(outside), mode, int(time.monotonic() - began)), client)


if __name__ == "__main__":
    main()
