# SPDX-License-Identifier: Apache-2.0
"""Moves the clocks of a node, through struct orders of fault.c."""
import struct

from p2pos import Node, fault_library


class Clock:
    """Takes effect at the node's next start."""

    def __init__(self, node: Node) -> None:
        self.path = node.dir / "orders"
        self.ahead_s = 0
        self.slept_s = 0
        self.set(0)
        node.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(self.path)}

    def set(self, ahead_s: int) -> None:
        """Steps the wall clock."""
        self.ahead_s = ahead_s
        with self.path.open("r+b" if self.path.exists() else "wb") as f:
            f.write(struct.pack("4I2i", 0, 0, 0, 0, ahead_s + self.slept_s, self.slept_s))

    def suspend(self, seconds: int) -> None:
        """Lets time pass on the wall clock and on the monotonic clock, so that the node has no reason to distrust it."""
        self.slept_s += seconds
        self.set(self.ahead_s)
