# SPDX-License-Identifier: Apache-2.0
"""Tests --watchdog against Linux's watchdog core, in a virtual machine with QEMU's emulated i6300esb.

    watchdog_vm.py [SUITE]

The machine boots the kernel of this Debian release, by default bookworm. It has an initramfs with busybox and the
programs, and no network. Its last service is frozen and then killed, and the machine must reset before the lease
expires. A second machine, a q35, must refuse its TCO watchdog and pass the manual's test reset with an i6300esb.
"""
import pathlib
import re
import shutil
import sys
import tempfile

from p2pos import PROGRAMS, ROOT, run

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "platforms"))
from vm import Kernel  # noqa: E402

BOOT_SECONDS_MAX = 600
INIT = """
mkdir /node
export P2POS_SOCKET=/node/p2posd.sock
serve() {
  : >"/$1.log"
  p2posctl service run "$1" --watchdog /dev/watchdog --term "${3:-10s}" -- sleep 9999 2>"/$1.log" &
  until grep "$2" "/$1.log"; do kill -0 $! || { cat "/$1.log"; poweroff -f; }; sleep 0.5; done
}
show() { echo "STATE $1 $(cat /sys/class/watchdog/watchdog0/state)"; }
p2posctl -q init --cluster vm --data-dir /node --listen 127.0.0.1:4100 --out /admin >/dev/null
p2posd --data-dir /node >/p2posd.log 2>&1 &
p2posctl --wait-daemon status >/dev/null

rmmod i6300esb; insmod /i6300esb.ko nowayout=1
serve a nowayout; show nowayout; kill $!; wait $!
rmmod i6300esb; insmod /i6300esb.ko

serve a running; first=$!
sleep 12; show held
serve b "another program"; kill $!; wait $!
kill $first; wait $first
sleep 6; show stopped

serve c running 30s
kill -STOP $!
echo "LEASE $(cut -d' ' -f1 /proc/uptime) $(p2posctl lease show c --field hard_ms)"
# Shortly before the reset, closing the device restarts its timer.
(sleep $(($(cat /sys/class/watchdog/watchdog0/timeout) - 6)); kill -KILL $!; echo KILLED) &
for _ in $(seq 600); do echo "ALIVE $(cut -d' ' -f1 /proc/uptime)"; sleep 0.1; done
"""
Q35_INIT = """
for n in 0 1; do
  p2posctl service add "s$n" --dir /services --watchdog /dev/watchdog$n -- sleep 9999
  echo "ADDED $? $(cat /sys/class/watchdog/watchdog$n/identity)"
done
"""


def copy_programs(root: pathlib.Path) -> None:
    (root / "bin").mkdir()
    for program in PROGRAMS:
        run(["strip", "-o", root / "bin" / program.name, program])
        for library in re.findall(r"/\S+", run(["ldd", program]).out):
            (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, root / library[1:])


def boot(kernel: Kernel, machine: str, modules: list[str], script: str) -> str:
    """Returns what the machine printed until it was reset or switched off."""
    with tempfile.TemporaryDirectory() as root:
        copy_programs(pathlib.Path(root))
        return "".join(kernel.boot(pathlib.Path(root), modules, script, BOOT_SECONDS_MAX,
                                   ["-M", machine, "-m", "384", "-device", "i6300esb", "-watchdog-action", "reset"]))


def check_q35(kernel: Kernel) -> bool:
    page = (ROOT / "docs/guides/service-resources.md").read_text()
    test_reset = page.partition("### Test the reset")[2].split("```")[1]
    console = boot(kernel, "q35", ["i6300esb", "lpc_ich", "iTCO_wdt"], Q35_INIT + test_reset)
    print(console)
    timeout, count = re.search(r"^(\d+)$", console, re.M), re.findall(r"^\d+ s$", console, re.M)
    if re.findall(r"ADDED (\d+ \w+)", console) != ["0 i6300ESB", "78 iTCO_wdt"]:
        return False
    return timeout is not None and 0 < len(count) <= int(timeout[1])


def main() -> int:
    kernel = Kernel(sys.argv[1] if sys.argv[1:] else "bookworm")
    if not check_q35(kernel):
        print("watchdog: the q35 machine accepted the wrong device, or failed the test reset")
        return 1
    console = boot(kernel, "pc", ["i6300esb"], INIT)
    print(re.sub(r"ALIVE .*\n", "", console))
    states = re.findall(r"STATE (\w+ \w+)", console)
    lease, alive = re.search(r"LEASE (\S+) (\d+)", console), re.findall(r"ALIVE (\d+\.\d\d)", console)
    if states != ["nowayout inactive", "held active", "stopped inactive"] or not lease or "KILLED" not in console:
        print("watchdog: the machine did not get through all steps")
        return 1
    spare = float(lease[1]) + int(lease[2]) / 1000 - float(alive[-1])
    print(f"watchdog: the machine was last seen {spare:.1f} s before the lease expired")
    return 0 if spare > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
