# SPDX-License-Identifier: Apache-2.0
"""Runs a node with the daemon of an earlier release (P2POS_OLDER)."""
from p2pos import OLDER, Node

OLDER_RUNNER = ["sh", "-c", f'shift; exec {OLDER}/p2posd "$@"', "-"]  # for Node.runner


def restart_as_older(node: Node) -> None:
    assert OLDER, "the test lacks the mark @needs_older"
    node.stop()
    node.runner = OLDER_RUNNER
    node.start()
