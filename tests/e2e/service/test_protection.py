# SPDX-License-Identifier: Apache-2.0
"""Priority and locked memory of the lease path, and what the supervisor's children get. Needs root.

The processes are started as the shipped units start them. test_service_resources.py has the case with a real systemd.
The tests of locked memory are marked as timed because that stage has no sanitizers, which disable mlockall().
"""
import contextlib
import os
import pathlib
import re
import unittest
import unittest.mock

from lib import sites
from lib.abilities import needs
from p2pos import P2POSCTL, P2POSD, PATIENCE, Cluster, timed, wait_until

NICE, OOM_SCORE = -7, -900
IS_SANITIZED = b"__asan_init" in P2POSD.read_bytes()  # its mlockall() does nothing
RECORD = "echo $(nice) $(cat /proc/self/oom_score_adj) ${{P2POS_PROTECTED-unset}} >{0}.new; mv {0}.new {0}"


def raise_priority() -> None:
    os.setpriority(os.PRIO_PROCESS, 0, NICE)
    with contextlib.suppress(PermissionError):  # as systemd does
        pathlib.Path("/proc/self/oom_score_adj").write_text(str(OOM_SCORE))


def read_kb(pid: int, field: str) -> int:
    return int(re.search(rf"{field}:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1])


@needs("priority")
class Protection(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Cluster(1)).form()[0]

    def supervise(self, name: str, value: str, *through: str) -> tuple[int, dict[str, list[str]]]:
        """Returns the supervisor's process ID, and the nice value, OOM score and variable of each kind of child."""
        files = {kind: self.node.dir / f"{name}.{kind}" for kind in ("command", "check", "hook")}
        server = sites.Server(self.enterContext(sites.Site(None)), 0, self.node)
        process = server.start_program(
            [*through, P2POSCTL, "--socket", self.node.socket, "service", "run", name, "--term", "30s",
             "--check", RECORD.format(files["check"]), "--on-change", RECORD.format(files["hook"]),
             "--", "sh", "-c", RECORD.format(files["command"]) + "; exec sleep 1000"],
            self.node.dir / f"{name}.log", preexec_fn=raise_priority, env={**os.environ, "P2POS_PROTECTED": value})
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)
        wait_until("every child has run", lambda: all(file.exists() for file in files.values()))
        return process.pid, {kind: file.read_text().split() for kind, file in files.items()}

    @timed
    def test_children_get_ordinary_priority(self):
        pid, children = self.supervise("protected", "1")
        for kind, (nice, oom_score, variable) in children.items():
            self.assertEqual((nice, variable), ("0", "unset"), kind)
            self.assertGreaterEqual(int(oom_score), 0, kind)
        self.assertEqual(os.getpriority(os.PRIO_PROCESS, pid), NICE)
        if not IS_SANITIZED:
            self.assertGreater(read_kb(pid, "VmLck"), read_kb(pid, "VmSize") * 0.9)
            self.assertLess(read_kb(pid, "VmRSS"), read_kb(pid, "VmLck") * 0.9, "unused pages must stay out of memory")

    def test_without_the_variable_children_inherit_the_priority(self):
        pid, children = self.supervise("plain", "0")
        self.assertEqual({nice for nice, _, _ in children.values()}, {str(NICE)})
        self.assertLess(read_kb(pid, "VmLck"), 1024)

    @timed
    def test_nothing_is_locked_under_a_limit(self):
        pid, _ = self.supervise("limited", "1", "setpriv", "--bounding-set=-ipc_lock", "prlimit", "--memlock=65536")
        self.assertEqual(read_kb(pid, "VmLck"), 0)

    @timed
    @unittest.skipIf(IS_SANITIZED, "AddressSanitizer disables mlockall()")
    def test_the_daemon_is_locked_again_after_it_has_trimmed_its_heap(self):
        """It trims the heap once while it starts."""
        self.enterContext(unittest.mock.patch.dict(os.environ, P2POS_PROTECTED="1"))
        with Cluster(1) as cluster:
            pid = cluster.form()[0].proc.pid
            wait_until("it is locked", lambda: read_kb(pid, "VmLck") > read_kb(pid, "VmSize") * 0.9)
            self.assertLess(read_kb(pid, "VmRSS"), read_kb(pid, "VmLck") * 0.9)
