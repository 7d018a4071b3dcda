# SPDX-License-Identifier: Apache-2.0
"""What commands and supervisors do while the control socket has too many clients."""
import json
import socket
import subprocess
import threading
import unittest

from lib.services import Service
from lib.terminal import Terminal
from p2pos import P2POSCTL, PATIENCE, Cluster, Line, ctl

ADMINS_MAX = 192
REFUSAL = "too many clients are connected"


class Full(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(1))
        self.node = self.cluster.form()[0]

    def fill(self) -> list[Line]:
        lines = [self.enterContext(Line(self.node)) for _ in range(ADMINS_MAX)]
        self.assertIn("result", lines[-1].ask("rpc.hello"))
        return lines

    def test_commands_exit_with_75_and_name_the_limit(self):
        self.fill()
        for command in ("status", "status --cluster", "health", "health --wait-for healthy", "explain", "events", "metrics",
                        "member list", "service list", "node drain --yes", "log tail", "rpc call node.id",
                        "msg send @all hello", "lease run a --timeout 0 -- true", "lease run a --timeout 1ms -- true",
                        "once a --key k --timeout 0 -- true"):
            with self.subTest(command):
                answer = self.node.ctl(*command.split(), check=False)
                self.assertEqual(answer.code, 75, answer.err)
                self.assertIn(f"{REFUSAL} to p2posd: the limit for the role admin is {ADMINS_MAX}", answer.err)
        top = Terminal([P2POSCTL, "--socket", self.node.socket, "top"])
        top.wait(REFUSAL)
        self.assertEqual(top.end(), 75)
        self.assertIn(REFUSAL, self.node.ctl("doctor", check=False).out)

    def test_supervisors_try_again_until_there_is_room(self):
        lines = self.fill()
        service = Service(self, "web")
        service.run(self.node).wait_log(REFUSAL)
        waiting = []
        for command in "lease run a -- echo ran", "once b --key k -- echo ran", "--wait-daemon health":
            process = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", self.node.socket, *command.split()],
                                                         text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
            self.addCleanup(process.kill)
            self.assertIn(REFUSAL, process.stderr.readline())
            waiting.append(process)
        for line in lines[:8]:
            line.close()
        self.assertEqual([p.communicate(timeout=PATIENCE)[0].split()[0].rstrip(":") for p in waiting], ["ran", "ran", "healthy"])
        service.wait_starts(self.node)

    def test_the_refusal_is_read_although_the_request_cannot_be_written(self):
        def refuse() -> None:
            with listener.accept()[0] as client:
                error = {"code": 1002, "message": REFUSAL}
                client.sendall(json.dumps({"jsonrpc": "2.0", "id": None, "error": error}).encode() + b"\n")

        path = self.cluster.dir / "older.sock"
        listener = self.enterContext(socket.socket(socket.AF_UNIX))
        listener.bind(str(path))
        listener.listen()
        threading.Thread(target=refuse, daemon=True).start()
        larger_than_the_socket = json.dumps({"text": "x" * 1000000})
        answer = ctl("rpc", "call", "config.check", "-", socket_path=path, stdin=larger_than_the_socket, check=False)
        self.assertEqual(answer.code, 75, answer.err)
        self.assertIn(REFUSAL, answer.err)

    def test_doctor_counts_the_descriptors_of_the_clients(self):
        needed = self.node.rpc("config.effective", key="limits.connections")["value"] + 64 + 512
        self.assertIn(f"{needed} may be needed", self.node.ctl("doctor", "--verbose", check=False).out)


if __name__ == "__main__":
    unittest.main()
