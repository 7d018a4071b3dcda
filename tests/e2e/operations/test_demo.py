# SPDX-License-Identifier: Apache-2.0
"""The demo: it shows a failover, and leaves nothing behind, also when it is interrupted."""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest
import xml.etree.ElementTree as ET

from lib.abilities import has_ability
from p2pos import BUILD, PATIENCE, PROGRAMS, ROOT, run, timed, wait_until

DEMO = ROOT / "packaging/demo.sh"


class Demo(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-e2e-")))
        self.tmp = self.dir / "tmp"
        self.tmp.mkdir()
        self.env = {"TMPDIR": str(self.tmp)}

    def list_processes(self) -> list[str]:
        """Those that have inherited the demo's environment."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if f"TMPDIR={self.tmp}\0".encode() in (process / "environ").read_bytes():
                    found.append((process / "cmdline").read_text())
        return found

    def assert_nothing_is_left(self) -> None:
        wait_until("every process has ended", lambda: not self.list_processes())
        self.assertEqual(list(self.tmp.iterdir()), [])

    @timed
    def test_the_recording_shows_a_failover(self) -> None:
        run([ROOT / "packaging/record-demo.py", BUILD, self.dir / "demo.svg"], env=self.env, patience=PATIENCE * 4)
        self.assert_nothing_is_left()
        for path in (self.dir / "demo.svg", ROOT / "docs/start/demo.svg"):
            lines = ET.parse(path).iter("{http://www.w3.org/2000/svg}text")
            text = "\n".join(" ".join(line.itertext()) for line in lines)
            self.assertRegex(text, r"(?s)\nKilling (web\d), the holder.*\n(?!\1)web\d took over. The service was down for \d+\.\d\d s"
                             r".*\n\1 OFFLINE .*the service never ran on two nodes at once")

    def test_ctrl_c_cleans_up_and_no_root_is_needed(self) -> None:
        self.env["P2POS_DEMO_TERM"] = "20s"  # the signal must arrive before the failover ends
        for path in (DEMO, *PROGRAMS):
            shutil.copy(path, self.dir)
        self.dir.chmod(0o755)
        self.tmp.chmod(0o777)
        # Only with CAP_SYS_PTRACE can list_processes() read the environment of another user.
        user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if has_ability("users") and has_ability("ptrace") else []
        with subprocess.Popen([*user, str(self.dir / "demo.sh"), str(self.dir)], env=os.environ | self.env, cwd=self.dir,
                              stdout=subprocess.PIPE, text=True, start_new_session=True) as demo:
            assert demo.stdout
            before = "".join(itertools.takewhile(lambda line: not line.startswith("Killing"), demo.stdout))
            self.assertRegex(before, r"\napp +running .*web\d")  # the service is shown in a pipe too
            self.assertGreater(len(self.list_processes()), 4)
            os.killpg(demo.pid, signal.SIGINT)
            self.assertEqual(demo.wait(PATIENCE * 2), 130)
        self.assert_nothing_is_left()

    def test_the_installer_only_builds_and_runs_it(self) -> None:
        planned = run([ROOT / "install.sh", "--demo", "--dry-run"], env=self.env).out
        self.assertRegex(planned, r"\n  make -s -C .* all\n  packaging/demo.sh \S+\n\Z")
        refused = run([ROOT / "install.sh", "--demo", "--init", "prod"], env=self.env, check=False)
        self.assertEqual((refused.code, "--demo cannot be used with --init" in refused.err), (64, True))
