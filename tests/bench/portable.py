# SPDX-License-Identifier: Apache-2.0
"""portable.py ARCHIVE: throughput and memory of the p2posd in a release's binary archive, against build/p2posd."""
import pathlib
import subprocess
import sys
import tempfile

import peers

import p2pos  # peers has put it on the path

ROUNDS = 25  # the throughput of single rounds varies by more than the difference to be found


def measure(program: pathlib.Path, stack: str) -> tuple[float, ...]:
    """Each round has new processes, because their place in memory affects their speed."""
    p2pos.P2POSD = program
    pair = peers.OursTwice(stack)
    try:
        assert all(program.samefile(f"/proc/{pid}/exe") for pid in pair.pids)
        idle = peers.settled(pair.pids[0])[0]
        return peers.BYTES / pair.perf(peers.BYTES, 0, 1) / 2**20, idle, peers.memory_mb(pair.pids[0])[0]
    finally:
        pair.close()


def main(archive: str) -> None:
    peers.ROUNDS_MAX = ROUNDS
    peers.Share.seconds = peers.BUDGET_S
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["tar", "-xf", archive, "-C", directory, "./bin/p2posd"], check=True)
        programs = {"portable": pathlib.Path(directory, "bin/p2posd"), "native": p2pos.P2POSD}
        print(f"{'':<50} {'portable':>9} {'native':>9} {'ratio':>6}")
        for stack in peers.STACKS:
            got = peers.in_turns(programs, lambda name, stack=stack: measure(programs[name], stack))
            for what, ours, theirs in zip(("MiB/s", "MB resident, idle", "MB resident, afterwards"), *got.values()):
                print(f"{f'{stack}, {what}':<50} {ours:9.1f} {theirs:9.1f} {ours / theirs:6.2f}", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
