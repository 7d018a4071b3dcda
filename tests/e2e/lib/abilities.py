# SPDX-License-Identifier: Apache-2.0
"""Skips the tests that this machine does not permit. tests/lib/abilities has the names and the probes."""
import functools
import os
import pathlib
import subprocess
import unittest
from collections.abc import Callable
from typing import TypeVar

PROBE = pathlib.Path(__file__).resolve().parents[2] / "lib" / "abilities"
Test = TypeVar("Test", bound=Callable[..., object])


def probe_once() -> None:
    """The processes that start afterwards inherit the result."""
    if "P2POS_MISSING" not in os.environ:
        os.environ["P2POS_MISSING"] = subprocess.check_output([PROBE], text=True).strip()


@functools.cache
def explain_missing(*names: str) -> str:
    """Returns the reason for a skip, or "" if the machine has all of these abilities."""
    probe_once()
    done = subprocess.run([PROBE, *names], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 1:
        done.check_returncode()
    return done.stdout.strip()


def has_ability(name: str) -> bool:
    return not explain_missing(name)


def needs(*names: str) -> Callable[[Test], Test]:
    """Marks a test or a class."""
    reason = explain_missing(*names)
    return unittest.skipIf(reason, reason)


def require(*names: str) -> None:
    """Skips the running test or class, for example from a fixture."""
    if reason := explain_missing(*names):
        raise unittest.SkipTest(reason)


def isolate(argv: list[str]) -> list[str]:
    """Returns a command that runs in its own network namespace, if the machine permits that."""
    return ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "-", *argv] if has_ability("netns") else argv
