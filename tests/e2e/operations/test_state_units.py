# SPDX-License-Identifier: Apache-2.0
"""The state targets, the guide's recipe and the state hooks under a real systemd. The test writes the state files."""
import pathlib
import re
import tempfile
import unittest

from lib.containers import Container, install_into
from p2pos import ROOT, Net

HOOKS = "/etc/p2pos/hooks.d"


class StateUnits(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        net = cls.enterClassContext(Net(1))
        tmp = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="p2pos-state-")))
        cls.server = cls.enterClassContext(Container("web1", net.names[0], tmp / "web1", install_into(tmp)))
        cls.server.wait_for_boot()
        cls.server.do("mkdir /run/p2pos-state && systemctl start p2pos-state@healthy.path p2pos-state@degraded.path")

    def leave(self) -> None:
        self.server.do("rm -f /run/p2pos-state/*")
        self.server.wait("! systemctl is-active p2pos-healthy.target p2pos-degraded.target")

    def enter(self, state: str) -> None:
        self.leave()
        self.server.do(f"touch /run/p2pos-state/{state}")
        self.server.wait(f"systemctl is-active p2pos-{state}.target")

    def test_a_unit_of_the_recipe_cannot_start_without_quorum(self) -> None:
        s = self.server
        recipe = re.findall(r"```ini\n(.*?)```", (ROOT / "docs/guides/state-units.md").read_text(), re.S)[0]
        s.write("/etc/systemd/system/app.service", f"[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=boot.target\n{recipe}")
        s.write("/etc/systemd/system/boot.target", "[Unit]\nDescription=Stands for multi-user.target\n")
        self.enter("degraded")
        s.do("systemctl enable app && systemctl start boot.target && ! systemctl is-active app")
        s.do("! systemctl start app && ! systemctl is-active app")
        self.enter("healthy")
        s.wait("systemctl is-active app")
        s.do("systemctl restart app")
        self.enter("degraded")
        s.do("! systemctl is-active app")

    def test_hooks_finish_in_order_across_state_changes_and_leftovers_do_not_run(self) -> None:
        s = self.server
        self.leave()  # enabling a hook reloads systemd, which can run it for the present state
        s.write(f"{HOOKS}/1-slow", "#!/bin/sh\nflock /root/gate echo slow $1 >>/root/log\nexit 1\n")
        for name in "2-note.sh", "2-note.sh~", "2-note.sh.dpkg-old", "2-note.sh.rpmsave":
            s.write(f"{HOOKS}/{name}", "#!/bin/sh\necho ${0##*/} $1 >>/root/log\n")
        s.do(f"chmod +x {HOOKS}/* && systemctl enable p2pos-hook@healthy p2pos-hook@degraded")

        def change_during_slow_hook(*states: str) -> None:
            s.do("systemd-run --collect --unit gate flock /root/gate sleep infinity && : >/root/log")
            s.wait("! flock -n /root/gate true")
            self.enter("healthy")
            s.wait("pgrep -f '^flock /root/gate echo slow healthy'")
            for state in states:
                self.enter(state)
                s.wait(f"pgrep -f '^flock .*hooks.d .* {state} '")
            s.do("systemctl stop gate")
            s.wait(f"test $(wc -l </root/log) -ge 4 && systemctl is-failed p2pos-hook@{states[-1]} && ! pgrep -x flock")
            self.assertEqual(s.do("cat /root/log").splitlines(),
                             [f"{hook} {state}" for state in ("healthy", states[-1]) for hook in ("slow", "2-note.sh")])

        change_during_slow_hook("degraded")
        change_during_slow_hook("degraded", "healthy")
