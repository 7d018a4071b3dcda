# SPDX-License-Identifier: Apache-2.0
"""Runs a node with the daemon of an earlier release (P2POS_OLDER)."""
import unittest

from p2pos import OLDER, Node, is_older_before

OLDER_RUNNER = ["sh", "-c", f'shift; exec {OLDER}/p2posd "$@"', "-"]  # for Node.runner


def restart_as_older(node: Node) -> None:
    assert OLDER, "the test lacks the mark @needs_older"
    node.stop()
    node.runner = OLDER_RUNNER
    node.start()


def skip_unless_older_is_before(version: str) -> None:
    """For a test of how this build treats a release that lacks a feature of `version`."""
    if not is_older_before(version):
        raise unittest.SkipTest(f"needs a release before {version}")
