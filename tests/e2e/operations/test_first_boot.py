# SPDX-License-Identifier: Apache-2.0
"""The first boot of a machine image enables no optional unit, and `doctor` finds those that an earlier release enabled."""
import os
import pathlib
import tempfile
import unittest

from lib.abilities import needs, needs_programs
from lib.advice import Console, find_hint, runs
from lib.containers import install_into
from p2pos import BUILD, Answer, Cluster, run

FIRST_BOOT = "--preset-mode=enable-only"
DISABLE = "unless you chose them: systemctl disable --now p2pos-shell%s%s%s; to keep the shell: systemctl reenable p2pos-shell"


@needs_programs("systemctl")
class FirstBoot(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.systemd = install_into(self.root) / "lib/systemd"
        (self.root / "etc").mkdir(exist_ok=True)

    def control(self, *words: str) -> set[str]:
        """Runs systemctl on the image, and returns the enabled units."""
        run(["systemctl", "-q", f"--root={self.root}", *words])
        return {link.name for link in self.root.glob("etc/systemd/system/*/*")}

    def test_of_all_installed_units_only_the_daemon_is_enabled(self):
        self.assertEqual(self.control("preset-all", FIRST_BOOT), {"p2posd.service"})

    def test_the_units_that_the_operator_has_enabled_stay_enabled(self):
        units = [file.name for file in self.systemd.glob("system/*") if "[Install]" in file.read_text()]
        instances = {unit.replace("@.", "@healthy.") for unit in units if "@." in unit}
        chosen = self.control("enable", *instances, *(unit for unit in units if "@." not in unit))
        self.assertLessEqual({"p2pos-shell.service", "p2pos-service@healthy.service"}, chosen)
        self.assertEqual(self.control("preset-all", FIRST_BOOT), chosen)
        self.assertEqual(self.control("preset-all"), {"p2posd.service", *instances})

    @needs("mounts")
    @runs(DISABLE)
    def test_doctor_finds_a_shell_that_the_first_boot_of_an_earlier_release_enabled(self):
        console = Console(self.enterContext(Cluster(1))[0], machine=True)
        etc = console.dir / "machine/etc"
        (etc / "systemd").mkdir()
        (etc / "systemd/system").symlink_to(self.root / "etc/systemd/system")
        # With --root, systemctl only changes links.
        (console.dir / "bin/systemctl").write_text(
            f'#!/bin/sh\nexec /bin/systemctl --root={self.root} $(echo "$@" | sed s/--now//)\n')
        (self.systemd / "system-preset/80-p2pos.preset").unlink()

        def examine() -> Answer:
            return console.type(f"{BUILD}/p2posctl --socket /run/p2pos/p2posd.sock doctor", check=False)

        def boot():
            self.control("preset-all", FIRST_BOOT)
            for link in self.root.glob("etc/systemd/system/*/*"):
                os.utime(link, (1e9, 1e9), follow_symlinks=False)

        boot()
        self.control("disable", "p2pos-web")
        printed = find_hint(DISABLE, examine())
        self.assertIn("p2pos-shell p2pos-reboot p2pos-update.timer;", printed)
        console.follow(printed)
        self.assertEqual(self.control("list-unit-files"), {"p2posd.service", "p2pos-state.service", "p2pos-shell.service"})
        self.assertNotIn("root shell", examine().out)
        boot()
        self.assertIn("root shell", examine().out)
        self.control("reenable", "p2pos-shell")
        self.assertNotIn("root shell", examine().out)
