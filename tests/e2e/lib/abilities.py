# SPDX-License-Identifier: Apache-2.0
"""Skips the tests that this machine does not permit, or for which it lacks a program.

tests/lib/abilities has the names of the abilities, and their probes.
"""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import unittest
from collections.abc import Callable
from typing import Any, TypeVar

PROBE = pathlib.Path(__file__).resolve().parents[2] / "lib" / "abilities"
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
BEHIND_NETNS = re.compile(r"(?:ip\0netns\0exec\0|nsenter\0--net=)[^\0]*\0(\w[\w.-]*)(?:\0|$)")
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


def explain_missing_programs(*names: str) -> str:
    missing = [name for name in names if not shutil.which(name, path=SYSTEM_PATH)]
    return f"needs the program {' and '.join(missing)}" if missing else ""


def needs_programs(*names: str) -> Callable[[Test], Test]:
    """Marks a test or a class whose programs are started by a script, a unit or the product."""
    reason = explain_missing_programs(*names)
    return unittest.skipIf(reason, reason)


def require_programs(*names: str) -> None:
    if reason := explain_missing_programs(*names):
        raise unittest.SkipTest(reason)


def require_started_program(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook. Behind `ip netns exec` or nsenter, a missing program would look like one that never responds."""
    if event != "subprocess.Popen":
        return
    _, argv, _, env = arguments
    started = BEHIND_NETNS.match("\0".join(map(str, argv)))
    if started and not shutil.which(started[1], path=(env or os.environ).get("PATH")):
        raise unittest.SkipTest(f"needs the program {started[1]}")


def isolate(argv: list[str]) -> list[str]:
    """Returns a command that runs in its own network namespace, if the machine permits that."""
    return ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "-", *argv] if has_ability("netns") else argv
