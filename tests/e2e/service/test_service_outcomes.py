# SPDX-License-Identifier: Apache-2.0
"""An operator's command succeeds only if the service then works, and a planned move goes to a standby that can take it."""
import signal
import subprocess
import unittest

from lib.leases import wait_voter_set
from lib.services import Service
from p2pos import P2POSCTL, PATIENCE, Cluster, Node, free_port, long_test, wait_until

HOOK = ("--on-change", "test ! -e {dir}/hook-$NODE-$P2POS_ROLE")


class OutcomeCase(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.a, self.b, self.c = self.cluster.form()
        wait_voter_set(*self.cluster)
        self.s = Service(self, "web")

    def assert_fails(self, text: str, *args: str):
        result = self.a.ctl(*args, check=False)
        self.assertNotEqual(result.code, 0)
        self.assertIn(text, " ".join(result.err.split()))

    def read_details(self, node: Node) -> dict[str, str]:
        return next(c for c in self.s.view(node)["candidates"] if c["self"])["details"]


class Outcomes(OutcomeCase):
    def test_a_move_fails_if_the_hook_of_the_new_holder_does(self):
        self.s.add(self.a, "running", *HOOK)
        self.s.add(self.b, "standby", *HOOK)
        (self.s.dir / f"hook-{self.b.name}-holder").touch()
        self.assert_fails("runs it, but its --on-change command failed", "service", "move", "web")
        self.a.ctl("service", "move", "web", self.a.peer_id)

    def test_a_drain_prefers_the_standby_with_the_running_definition(self):
        self.s.add(self.a, "running")
        self.s.add(self.b, "standby", "--priority", "9", "--check", "true")
        self.s.add(self.c, "standby")
        self.a.ctl("node", "drain")
        self.s.wait_starts(self.a, self.c)

    def test_the_holder_runs_until_its_successor_has_answered(self):
        self.s.add(self.a, "running")
        standby = self.s.add(self.b, "standby")
        standby.proc.send_signal(signal.SIGSTOP)
        self.addCleanup(standby.proc.send_signal, signal.SIGCONT)
        self.a.ctl("node", "drain", "--force")
        wait_until("the holder asks", lambda: "leaving" in self.read_details(self.a))
        standby.proc.send_signal(signal.SIGCONT)
        self.s.wait_starts(self.a, self.b)


@long_test
class SlowOutcomes(OutcomeCase):
    def test_no_command_succeeds_while_the_hook_fails(self):
        self.s.add(self.a, "running", *HOOK)
        self.s.add(self.b, "standby", *HOOK)
        (self.s.dir / f"hook-{self.b.name}-holder").touch()
        self.assert_fails("does not work", "node", "drain", "--wait")
        for command in ("restart", "web"), ("start", "web"), ("move", "web", self.b.peer_id):
            self.assert_fails("--on-change command failed", "service", *command)
        (self.s.dir / f"hook-{self.b.name}-holder").unlink()
        self.a.ctl("service", "restart", "web")

    def test_a_frozen_standby_interrupts_nothing(self):
        self.s.add(self.a, "running")
        standby = self.s.add(self.b, "standby", "--priority", "9")
        self.s.add(self.c, "standby")
        standby.proc.send_signal(signal.SIGSTOP)
        self.addCleanup(standby.proc.send_signal, signal.SIGCONT)
        self.assertNotEqual(self.a.ctl("service", "move", "web", self.b.peer_id, check=False).code, 0)
        self.s.wait_starts(self.a)
        self.a.ctl("node", "drain", "--wait")
        self.s.wait_starts(self.a, self.c)

    def test_a_program_has_its_start_timeout_to_listen(self):
        port = free_port()
        options = ("--probe", str(port), "--start-timeout", "1h")
        server = ("while test -e {dir}/slow-{node}; do sleep 0.1; done; "
                  f"exec python3 -m http.server -b 127.0.0.1 -d {{dir}} {port}")
        self.s.add(self.a, "running", *options, command=server)
        self.s.add(self.b, "standby", *options, command=server)
        wait_until("it is reached", lambda: self.s.view(self.a)["probe"] == "reached")
        (self.s.dir / f"slow-{self.b.name}").touch()
        with subprocess.Popen([P2POSCTL, "--socket", self.a.socket, "service", "move", "web"],
                              stdout=subprocess.DEVNULL) as mover:
            wait_until("it is unreachable", lambda: self.s.view(self.a)["probe"] == "unreachable")
            self.assertRaises(subprocess.TimeoutExpired, mover.wait, 7)  # longer than for a program with a check
            (self.s.dir / f"slow-{self.b.name}").unlink()
            self.assertEqual(mover.wait(PATIENCE), 0)
