# SPDX-License-Identifier: Apache-2.0
"""What p2posctl needs for large files: a backup, a support bundle and a list of servers.

    large_inputs.py table [--short]    one line of JSON for each figure

Times are the median of five runs, or one run with --short.
"""
import argparse
import json
import pathlib
import shutil
import statistics
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from lib.large_inputs import Cost, grow_database, measure, write_bundle, write_hosts  # noqa: E402
from p2pos import Cluster  # noqa: E402


def print_row(job: str, unit: str, value: float) -> None:
    print(json.dumps({"job": job, "unit": unit, "ours": round(value, 3), "peer": None, "theirs": None}), flush=True)


def require(*args: object) -> Cost:
    cost = measure(*args)
    if cost.code:
        sys.exit(cost.err)
    return cost


def measure_backup() -> None:
    with Cluster(1) as c:
        node, archive = c.form()[0], c.dir / "backup.tar.gz"
        grow_database(node, 100)
        print_row("Memory for a backup of 100 MB", "MB", require("--socket", node.socket, "node", "backup", archive).peak_mb)
        print_row("Memory for a restore of 100 MB", "MB",
                  require("node", "restore", archive, "--data-dir", c.dir / "restored").peak_mb)


def measure_times(directory: pathlib.Path, rounds: int) -> None:
    bundle, hosts, out = directory / "bundle.tar.gz", directory / "hosts", directory / "out"
    write_bundle(bundle, 20000)
    print_row("Timeline of a bundle with 20,000 nodes", "s",
              statistics.median(require("timeline", bundle).wall_s for _ in range(rounds)))
    write_hosts(hosts, 1000)
    times = []
    for _ in range(rounds):
        times.append(require("init", "--cluster", "bench", "--hosts", hosts, "--out", out).wall_s)
        shutil.rmtree(out)
    print_row("Generate the files of 1,000 servers", "s", statistics.median(times))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["table"])
    parser.add_argument("--short", action="store_true")
    args = parser.parse_args()
    measure_backup()
    with tempfile.TemporaryDirectory() as directory:
        measure_times(pathlib.Path(directory), 1 if args.short else 5)


if __name__ == "__main__":
    main()
