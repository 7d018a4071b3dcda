# SPDX-License-Identifier: Apache-2.0
"""What other tests rely on: their processes see a stock system, and a site's faults and checks work."""
import contextlib
import io
import os
import pathlib
import signal
import socket
import sys
import tempfile
import unittest

from lib.namespaces import open_socket
from lib.servers import ManualSite
from lib.sites import Server, Site
from p2pos import PATIENCE, Failed, Net, free_port, run, wait_until


class Harness(unittest.TestCase):
    def setUp(self):
        self.log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "log"

    def test_processes_see_nothing_of_the_developers_machine(self):
        self.assertEqual(run(["printenv", "PATH"]).out, "/usr/sbin:/usr/bin:/sbin:/bin\n")
        with Net(1) as net, ManualSite(net) as site:
            self.assertEqual(site["web1"].do("ls /usr/local").split(), ["bin", "libexec"])

    def test_an_unused_port_is_not_given_to_another_test_process(self):
        port = free_port()
        code = f"import p2pos, random; random.randrange = lambda *_: {port}; p2pos.free_port()"
        other = run([sys.executable, "-c", code], env={"PYTHONPATH": os.path.dirname(__file__)}, check=False)
        self.assertIn("no port is free", other.err)

    def test_a_sanitizer_report_of_a_program_fails_the_test(self):
        with self.assertRaisesRegex(Failed, "LeakSanitizer"), contextlib.redirect_stdout(io.StringIO()), Site(None) as site:
            Server(site, 0).start_program(["echo", "ERROR: LeakSanitizer"], self.log).wait()

    def test_a_power_cut_ends_every_process_of_one_server_and_its_link(self):
        with Net(2) as net, Site(net) as site:
            a, b = Server(site, 0), Server(site, 1)
            doomed = a.start_program(["sh", "-c", "(setsid sleep 600 &); echo started; exec sleep 600"], self.log)
            spared = b.start_program(["sleep", "600"], self.log)
            wait_until("the orphan runs", self.log.read_text)
            a.cut_power()
            wait_until("no process is left", lambda: not a.list_processes())
            self.assertEqual((doomed.poll(), spared.poll()), (-signal.SIGKILL, None))
            wait_until("the link is down", lambda: "NO-CARRIER" in run(["ip", "-n", a.netns, "link"]).out)
            a.restore_power()
            with open_socket(b.netns, socket.AF_INET, socket.SOCK_STREAM) as client:
                client.settimeout(PATIENCE)
                self.assertEqual(os.strerror(client.connect_ex((a.host, 9))), "Connection refused")


if __name__ == "__main__":
    unittest.main()
