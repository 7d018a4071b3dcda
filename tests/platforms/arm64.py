# SPDX-License-Identifier: Apache-2.0
"""Cross-builds for arm64, runs the unit tests under qemu-user, and tests a cluster of arm64 and amd64 nodes."""
import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path("build/platforms/arm64")
TRIPLET = "aarch64-linux-gnu"
EMULATOR = "qemu-aarch64"
# A common server CPU. The default model has pointer authentication and SVE, which are slow to emulate.
CPU = "neoverse-n1"
PROGRAM_SECONDS_MAX = 3600  # this ends only a unit test that hangs


def prepare_make(jobs: int) -> list[str]:
    """Returns the make command of the cross build, which uses the libraries of a release."""
    toolchain = ROOT / BUILD / "toolchain"
    if not (toolchain / "notice").exists():
        shutil.rmtree(ROOT / BUILD, ignore_errors=True)
        subprocess.run([sys.executable, ROOT / "packaging/portable/toolchain.py", "arm64", toolchain], check=True)
    libraries = toolchain / "root/usr/lib" / TRIPLET
    # The programs name their loader and libraries. `qemu-aarch64 -L` would redirect all their other paths too.
    link = f"-Wl,--dynamic-linker={libraries}/ld-linux-aarch64.so.1,-rpath={libraries},--disable-new-dtags"
    return ["make", "-s", f"-j{jobs}", f"BUILD={BUILD}", f"TOOLCHAIN={toolchain}", "OPT=-O2 -g0", f"LDFLAGS={link}"]


def run_tests(name: str, argv: list[str]) -> tuple[int, int]:
    """Prints the output of a test runner, and returns how many tests passed and failed."""
    env = {**os.environ, "P2POS_EMULATOR": EMULATOR, "QEMU_CPU": CPU, "P2POS_ARM64": str(ROOT / BUILD),
           "PYTHONPATH": str(ROOT / "tests/platforms"), "P2POS_PROGRAM_SECONDS": str(PROGRAM_SECONDS_MAX)}
    passed = failed = 0
    with subprocess.Popen(argv, cwd=ROOT, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                          errors="replace") as runner:
        for line in runner.stdout:
            if count := re.match(r"(\d+) passed, (\d+) failed", line):
                passed, failed = map(int, count.groups())
            print(f"{name}: {line}" if count else line, end="", flush=True)
    return passed, max(failed, int(runner.returncode != 0 or not passed))


def print_skipped_unit_tests() -> None:
    """The reason is what the test printed before it was skipped."""
    for log in sorted((ROOT / BUILD / "tests").rglob("test_*.log")):
        text = log.read_text(errors="replace")
        for test, reason in re.findall(r"^\[ RUN +\] (\w+)\n(?:(.*)\n)??\[ +SKIPPED \] \1$", text, re.M):
            print(f"skip    {log.stem}.{test}: {reason or 'the test gives no reason'}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-j", "--jobs", type=int, default=len(os.sched_getaffinity(0)), help="compile in parallel")
    parser.add_argument("--only", choices=("unit", "cluster"), help="run only this part")
    args = parser.parse_args()
    try:
        make = prepare_make(args.jobs)
        print("building for arm64", flush=True)
        subprocess.run([*make, "all"], cwd=ROOT, check=True)
        parts = {"unit": [*make, "check-unit"], "cluster": [sys.executable, "tests/e2e/run.py", "test_architectures"]}
        counts = [run_tests(name, argv) for name, argv in parts.items() if args.only in (None, name)]
        if args.only != "cluster":
            print_skipped_unit_tests()
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"FAILED: {error}")
        counts = [(0, 1)]
    passed, failed = map(sum, zip(*counts))
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
