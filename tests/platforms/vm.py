# SPDX-License-Identifier: Apache-2.0
"""Boots Debian's amd64 kernel in QEMU. The machine is emulated, so it needs no KVM. It has no network device."""
import lzma
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "packaging/portable"))

import debian_tree  # noqa: E402

# The kernel series of each supported Debian release.
SERIES = {"bookworm": "6.1", "trixie": "6.12"}
# The timer check can fail on a busy host.
# With random addresses, QEMU would translate the code of every new process again.
COMMAND_LINE = "console=ttyS0 quiet panic=-1 no_timer_check norandmaps mitigations=off cryptomgr.notests"
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /run
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev; ip link set lo up
for module in {modules}; do insmod "/$module"; done
(
{script}
)
poweroff -f
"""


class Kernel:
    """The current kernel package of a Debian release, unpacked in `tree`."""

    def __init__(self, suite: str) -> None:
        self.tree = ROOT / f"build/platforms/kernel-{suite}"
        if not self.tree.exists():
            partial = self.tree.with_suffix(".new")
            shutil.rmtree(partial, ignore_errors=True)
            debian_tree.unpack(partial, [suite], "amd64", ["linux-image-amd64"])
            partial.rename(self.tree)
        (self.image,) = self.tree.glob("boot/vmlinuz-*")
        self.release = self.image.name.removeprefix("vmlinuz-")
        if not (self.tree / "lib/modules" / self.release / "modules.alias.bin").exists():
            subprocess.run(["/sbin/depmod", "-b", self.tree, self.release], check=True)

    def copy_modules(self, names: Sequence[str], root: pathlib.Path) -> list[str]:
        """Copies the modules and their dependencies. Returns the file names in the order of loading."""
        listed = subprocess.check_output(["/sbin/modprobe", "--show-depends", "--config", "/dev/null", "--dirname",
                                          self.tree, "--set-version", self.release, "--all", *names], text=True)
        paths = map(pathlib.Path, re.findall(r"^insmod (.+\.ko(?:\.xz)?)", listed, re.M))
        modules = {path.name.removesuffix(".xz"): path for path in paths}
        for name, path in modules.items():
            (root / name).write_bytes(lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes())
        return list(modules)

    def build_initramfs(self, root: pathlib.Path, modules: Sequence[str], script: str) -> bytes:
        (root / "bin").mkdir(exist_ok=True)
        shutil.copy("/bin/busybox", root / "bin")
        (root / "init").write_text(INIT.format(modules=" ".join(self.copy_modules(modules, root)), script=script))
        (root / "init").chmod(0o755)
        root.chmod(0o755)
        return subprocess.run("find . | busybox cpio -o -H newc -R 0:0", shell=True, cwd=root, check=True,
                              capture_output=True).stdout

    def boot(self, root: pathlib.Path, modules: Sequence[str], script: str, seconds_max: int,
             options: Sequence[str]) -> Iterator[str]:
        """Loads the modules and runs the script, in an initramfs with busybox and the files in `root`.

        Yields the lines of the console until the machine is reset or switched off. `options` are passed to QEMU.
        """
        with tempfile.NamedTemporaryFile() as initramfs:
            initramfs.write(self.build_initramfs(root, modules, script))
            initramfs.flush()
            argv = ["timeout", "--foreground", "--verbose", str(seconds_max), "qemu-system-x86_64", "-accel", "tcg",
                    "-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio", "-no-reboot", *options,
                    "-kernel", str(self.image), "-initrd", initramfs.name, "-append", COMMAND_LINE]
            with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                                  errors="replace") as qemu:
                try:
                    yield from qemu.stdout
                    if qemu.wait():
                        raise subprocess.CalledProcessError(qemu.returncode, "qemu-system-x86_64")
                finally:
                    qemu.terminate()
