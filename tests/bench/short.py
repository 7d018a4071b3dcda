# SPDX-License-Identifier: Apache-2.0
"""Runs every benchmark in a short form, one at a time, and prints the results as TAP. Needs root.

This shows that the benchmarks still work. Only the figures of compare.py have a meaning.
"""
import argparse
import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tarfile
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(os.environ.get("P2POS_BUILD", HERE.parents[1] / "build"))
LIMIT_S = 900  # for one command, which may have to compile its peer
ENV = {"P2POS_BENCH_SHORT": "1", "P2POS_BENCH_S": "5", "P2POS_ROUNDS": "1", "ROUNDS": "1"}

COMMANDS = [
    "{build}/bench",
    "busy.py --seconds 5 --spinners 1 --memory-percent 1",
    "compare.py --short",
    "failover.py faults --rounds 1",
    "failover.py cost",
    "failover.py soak --seconds 3",
    "failover_scale.py power --services 4 --addresses 2 --rounds 1 --seconds 1",
    "failover_scale.py firewall --elements 1000",
    "failover_steady.py --only 'holder stalls for 2|reboot, with'",
    "files.py 4 2 100",
    "growth.py 16 32",
    "http_readers.py 20",
    "largest.py member.plan",
    "lazy.py default 2000",
    "leases.py 1",
    "leases.py cost",
    "measure.py",
    "members.py 5",
    "messages.py 500",
    "nat.py cone",
    "networks.py --rounds 1 --clusters 1",
    "overload.py --members 10",
    "packets.py --services 2 --rounds 2",
    "pair.py --rounds 1 --only 'holder loses power'",
    "pair.py --random 3 --pairs 1 --seed 1",
    "peers.py",
    "portable.py {archive}",
    "postgres.py compare --case move --rounds 1",
    "postgres.py failovers --count 1 --term 3s",
    "postgres.py release --rounds 1 --term 3s",
    "postgres.py random --count 2 --term 3s --seed 1",
    "provisioning.py --joiners 3 --servers 5 --rounds 1 --commands 4 --peak 6 --members 8 --cycles 1",
    "reads.py --members 100",
    "relays.py",
    "search.py 1000",
    "status.py {build} --members 10 --running 5 --services 2 --calls 5 --settle 0",
    "web.py",
]
NOT_RUN = {
    "figures.py": "compare.py runs it",
    "large_inputs.py": "compare.py runs it",
    "load.py": "compare.py runs it",
    "fixed.py": "the stage `count` runs it",
    "short.py": "this program",
    "web_screenshots.py": "it measures nothing, and overwrites files of the manual",
}


def find_missing() -> list[str]:
    """Returns the programs of this folder that are in neither list. The other Python files are modules."""
    programs = {path.name for path in HERE.glob("*.py") if re.search(r"^if __name__|^main\(", path.read_text(), re.M)}
    return sorted(programs - {command.split()[0] for command in COMMANDS} - set(NOT_RUN))


def run_command(command: str, archive: pathlib.Path) -> bool:
    program, *arguments = (word.format(build=BUILD, archive=archive) for word in shlex.split(command))
    argv = [sys.executable, str(HERE / program)] if program.endswith(".py") else [program]
    env = os.environ | ({} if program == "compare.py" else ENV)
    with subprocess.Popen([*argv, *arguments], env=env, stdin=subprocess.DEVNULL) as process:
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(LIMIT_S) == 0
        process.send_signal(signal.SIGINT)  # so that it removes its processes and namespaces
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(60)
        process.kill()
    return False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="WORD", help="run only the commands that contain one of these")
    parser.add_argument("--check", action="store_true", help="only check that every benchmark has a short form")
    options = parser.parse_args()
    if missing := find_missing():
        sys.exit(f"tests/bench/short.py: add a short form of {', '.join(missing)} to COMMANDS")
    if options.check:
        return 0
    commands = [command for command in COMMANDS if any(word in command for word in options.words or [""])]
    if not commands:
        parser.error("no command contains one of the words")
    print(f"1..{len(commands)}", flush=True)
    code = 0
    with tempfile.TemporaryDirectory(prefix="p2pos-bench-") as directory:
        archive = pathlib.Path(directory, "release.tar")
        with tarfile.open(archive, "w", dereference=True) as tar:
            tar.add(BUILD / "p2posd", "./bin/p2posd")
        for number, command in enumerate(commands, 1):
            began = time.monotonic()
            has_passed = run_command(command, archive)
            print(f"{'ok' if has_passed else 'not ok'} {number} - {command} # {time.monotonic() - began:.0f} s", flush=True)
            code |= not has_passed
    return code


if __name__ == "__main__":
    sys.exit(main())
