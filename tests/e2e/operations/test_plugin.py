# SPDX-License-Identifier: Apache-2.0
"""`status --check` as a monitoring plugin: one line on standard output, and the exit codes 0 to 3."""
import unittest

from lib.candidate import Candidate, wait_service
from p2pos import Cluster, Node, wait_until

STATES = ["OK", "WARNING", "CRITICAL", "UNKNOWN"]


class Plugin(unittest.TestCase):
    def expect(self, node: Node, state: str, text: str, *options: str) -> None:
        def probe() -> bool:
            answer = node.ctl("status", *options, "--check", check=False)
            self.assertRegex(answer.out, rf"\AP2POS {STATES[answer.code]}: [^|\n]+\n\Z")
            return STATES[answer.code] == state and text in answer.out
        wait_until(f"the check says {state}: {text}", probe)

    def test_each_state_has_its_exit_code(self) -> None:
        cluster = self.enterContext(Cluster(3))
        a, b, c = cluster.form()
        self.expect(a, "OK", "quorum")
        b.ctl("node", "drain")
        self.expect(a, "OK", "; 1 server is drained")
        b.ctl("node", "undrain")
        self.expect(a, "UNKNOWN", "unknown option '--a/b", "--a|b\nc")
        self.expect(a, "UNKNOWN", "cannot be combined", "--json")
        with Candidate(a, term_ms=30000):
            wait_service([a], state="running")
            b.stop()
            self.expect(a, "WARNING", "")
            c.stop()
            self.expect(a, "CRITICAL", "")
        self.expect(c, "CRITICAL", "p2posd")
        a.freeze()
        self.addCleanup(a.thaw)
        self.expect(a, "CRITICAL", "", "--timeout", "200ms")
