# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of virtual IPs and routes under the kernels of Debian 12 and 13, in QEMU."""
import argparse
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

from vm import ROOT, SERIES, Kernel

TESTS = ("test_service_links", "test_service_route", "test_service_address", "test_service_fence.Fence",
         "test_service_paths.IpvsAndFlowtable", "test_service_paths.Vrf", "test_service_clients.Moves")
BUILD = pathlib.Path(os.environ.get("P2POS_BUILD", ROOT / "build")).resolve()
SECONDS_MAX = 7200  # for one machine; this ends only one that hangs
# While the guest computes, its clock advances by 4 ns per instruction. A slow or busy host therefore makes the run
# longer, but does not make a lease expire.
MACHINE = ("-m", "1024", "-icount", "shift=2")
ETC_FILES = ("group", "ld.so.cache", "passwd", "protocols", "services")
SCRIPT = """
set -e
mkdir /guest
mount -t tmpfs -o mode=755 guest /guest
cd /guest
mkdir proc sys dev run var
mkdir -m 1777 tmp
cp -a /etc .
ln -s usr/bin usr/sbin usr/lib usr/lib64 .
ln -s ../run var/run
ln -s /proc/self/fd /dev/fd
for folder in proc sys dev; do mount -o bind /$folder $folder; done
mount -t cgroup2 cgroup sys/fs/cgroup
share() {{ mkdir -p "/guest$2" && mount -t 9p -o "trans=virtio,version=9p2000.L,msize=512000,$3" "$1" "/guest$2"; }}
{shares}
echo /modprobe >/proc/sys/kernel/modprobe
echo "kernel: $(uname -r)"
set +e
chroot /guest {command} </dev/null
echo "exit status: $?"
"""
# The kernel loads its modules on demand, as on an installed system.
MODPROBE = """#!/bin/sh
exec chroot /guest /usr/sbin/modprobe --config /dev/null --dirname {tree} "$@"
"""


def run_guest(suite: str, tests: list[str]) -> str:
    """Prints the console as it arrives, and returns it."""
    kernel = Kernel(suite)
    env = {"PATH": "/usr/sbin:/usr/bin", "LANG": "C.UTF-8", "P2POS_BUILD": BUILD, "P2POS_LONG": "1",
           "P2POS_FAULT_LIBRARY": BUILD / "libfault.so"}
    is_writable = dict.fromkeys([pathlib.Path("/usr"), ROOT, BUILD, kernel.tree.resolve()], False)
    if os.environ.get("P2POS_RESULTS"):
        results = pathlib.Path(os.environ["P2POS_RESULTS"]).resolve() / suite  # both kernels run the same tests
        results.mkdir(parents=True, exist_ok=True)
        env["P2POS_RESULTS"], is_writable[results] = results, True
    options, shares = [*MACHINE], []
    for i, path in enumerate(sorted(is_writable)):
        options += ["-virtfs", f"local,path={str(path).replace(',', ',,')},mount_tag=share{i},security_model=none,"
                    f"multidevs=remap,readonly={'off' if is_writable[path] else 'on'}"]
        shares.append(shlex.join(["share", f"share{i}", str(path), "rw" if is_writable[path] else "ro,cache=loose"]))
    command = ["/usr/bin/env", "-i", "-C", str(ROOT), *(f"{name}={value}" for name, value in env.items()),
               "python3", "-Bu", "tests/e2e/run.py", *tests]
    script = SCRIPT.format(shares="\n".join(shares), command=shlex.join(command))
    console = ""
    with tempfile.TemporaryDirectory() as temporary:
        root = pathlib.Path(temporary)
        shutil.copytree("/etc/alternatives", root / "etc/alternatives", symlinks=True)
        for name in ETC_FILES:
            shutil.copy(f"/etc/{name}", root / "etc")
        (root / "modprobe").write_text(MODPROBE.format(tree=shlex.quote(str(kernel.tree.resolve()))))
        (root / "modprobe").chmod(0o755)
        for line in kernel.boot(root, ["virtio_pci", "9pnet_virtio", "9p"], script, SECONDS_MAX, options):
            print(f"{suite}: {line.rstrip()}", flush=True)
            console += line
    return console


def count_results(suite: str, console: str) -> tuple[int, int]:
    """Returns how many tests passed and failed. These kernels have every driver, so a skipped test is a failure."""
    counts = re.findall(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", console, re.M)
    passed, failed, skipped = (int(count or 0) for count in counts[-1]) if counts else (0, 0, 0)
    problems = [f"{skipped} skipped, but every test must run under this kernel"] if skipped else []
    if not re.search(rf"^kernel: {re.escape(SERIES[suite])}\.", console, re.M):
        problems.append(f"the machine did not boot Linux {SERIES[suite]}")
    elif not failed and not skipped and not (passed and "\nexit status: 0\n" in console):
        problems.append("the tests did not run to their end")
    for problem in problems:
        print(f"FAILED: {suite}: {problem}")
    return passed, failed + len(problems)


def check_suite(suite: str, tests: list[str]) -> tuple[int, int]:
    try:
        return count_results(suite, run_guest(suite, tests))
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"FAILED: {suite}: {error}")
        return 0, 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", choices=SERIES, action="append", help="boot only the kernel of this Debian release")
    parser.add_argument("tests", nargs="*", default=list(TESTS), help="files, classes or tests of tests/e2e")
    args = parser.parse_args()
    passed, failed = map(sum, zip(*[check_suite(suite, args.tests) for suite in args.suite or SERIES]))
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
