# SPDX-License-Identifier: Apache-2.0
"""The demo: it shows its five steps, and leaves nothing behind, also when it is interrupted."""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest
import urllib.request
import xml.etree.ElementTree as ET

from lib.abilities import has_ability
from p2pos import BUILD, PATIENCE, PROGRAMS, ROOT, run, timed, wait_until

DEMO = ROOT / "packaging/demo.sh"
STEPS = "(?s)" + ".*".join((
    r"\n1\. ", r"dnsaddr=/ip4/127\.0\.0\.1/", r"peer list(?=.* quic-v1\+)(?=.* tcp\+)",
    r"\n2\. ", r"\nunconfigured", "signature is invalid", r"\nPublished", r"\nhealthy",
    r"\n3\. ", r'\n\{"jsonrpc":"2.0","id":1,"result":\{"state":"healthy"',
    r"\n4\. ", r"\napp +running", r"\nKilling (web\d), the holder",
    r"\n(?!\1)web\d took over. The service was down for \d+\.\d\d s",
    r"\n5\. ", r"\ndegraded *: 1 of 3", r"\nhealthy *: 2 of 3", "the service never ran on two nodes at once"))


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
    def test_the_recording_shows_the_five_steps(self) -> None:
        run([ROOT / "packaging/record-demo.py", BUILD, self.dir / "demo.svg"], env=self.env, patience=PATIENCE * 4)
        self.assert_nothing_is_left()
        for path in (self.dir / "demo.svg", ROOT / "docs/start/demo.svg"):
            lines = ET.parse(path).iter("{http://www.w3.org/2000/svg}text")
            self.assertRegex("\n".join(" ".join(line.itertext()) for line in lines), STEPS)

    @timed
    def test_the_kept_cluster_works_as_printed_until_ctrl_c(self) -> None:
        """In a checkout whose programs are built already, in the directory that the installer uses."""
        checkout = self.dir / "it's a checkout"
        for folder in ("build/quick", "bin"):
            (checkout / folder).mkdir(parents=True)
        for name in ("daemon", "packaging", "web", "VERSION"):
            (checkout / name).symlink_to(ROOT / name)
        (checkout / "bin/make").symlink_to("/bin/true")
        shutil.copy(ROOT / "install.sh", checkout)
        for program in PROGRAMS:
            shutil.copy(program, checkout / "build/quick")
        env = os.environ | self.env | {"PATH": f"{checkout}/bin:{os.environ['PATH']}", "SUDO_USER": ""}
        with subprocess.Popen([checkout / "install.sh", "--demo", "--keep"], env=env, stdout=subprocess.PIPE, text=True,
                              start_new_session=True) as demo:
            try:
                output = "".join(itertools.takewhile(lambda line: "Press Ctrl-C" not in line, demo.stdout))
                self.assertRegex(output, STEPS)
                self.use_kept_cluster(*output.splitlines()[-4:])
            finally:
                os.killpg(demo.pid, signal.SIGINT)
            self.assertIn("The nodes have been removed", demo.stdout.read())
            self.assertEqual(demo.wait(PATIENCE), 0)
        self.assert_nothing_is_left()

    def use_kept_cluster(self, function: str, status: str, move: str, web: str) -> None:
        self.assertIn("3 of 3", run(["sh", "-c", f"{function}\n{status}"]).out)
        self.assertRegex(run(["sh", "-c", f"{function}\n{move} && p2posctl service list"]).out, r"\napp +running +web3")
        with subprocess.Popen(["sh", "-c", f"{function}\n{web}"], stdout=subprocess.PIPE, text=True,
                              start_new_session=True) as server:
            try:
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                with opener.open(server.stdout.readline().strip(), timeout=PATIENCE) as page:
                    self.assertEqual(page.read(), (ROOT / "web/built/index.html").read_bytes())
            finally:
                os.killpg(server.pid, signal.SIGTERM)

    def test_it_fails_if_the_nodes_do_not_behave_as_it_says(self) -> None:
        """This p2posctl signs with the real admin key when it is given the other one."""
        for program in PROGRAMS:
            (self.dir / program.name).symlink_to(program)
        (self.dir / "p2posctl").unlink()
        (self.dir / "p2posctl").write_text(f'#!/bin/bash\nexec {BUILD}/p2posctl "${{@/@other\\//@keys/}}"\n')
        (self.dir / "p2posctl").chmod(0o755)
        answer = run([DEMO, self.dir], env=self.env, check=False, patience=PATIENCE * 2)
        self.assertEqual((answer.code, "demo: the command exited with 0 instead of 65" in answer.err), (1, True))
        self.assert_nothing_is_left()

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
        refused = run([ROOT / "install.sh", "--keep", "--dry-run"], env=self.env, check=False)
        self.assertEqual((refused.code, "--keep requires --demo" in refused.err), (64, True))
