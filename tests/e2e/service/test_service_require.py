# SPDX-License-Identifier: Apache-2.0
"""--require, with the manual's example for Patroni against a mock of its REST API. Needs root."""
import contextlib
import socket
import threading

from lib.addresses import BOTH, LONG_TERM, V4, AddressCase
from lib.leases import wait_voter_set
from lib.manual import read_example
from lib.namespaces import open_socket
from lib.terminal import show, unwrap
from p2pos import run, wait_until

REASON = "required check http://127.0.0.1:8008/primary failed: HTTP status 503"


class Patroni(AddressCase):
    """The third server is a witness."""

    SERVERS = 3
    primary: int | None = None

    def start_api(self, server: int):
        listener = self.enterContext(open_socket(self.net.names[server], socket.AF_INET, socket.SOCK_STREAM))
        listener.bind(("127.0.0.1", 8008))
        listener.listen()

        def answer_requests() -> None:
            with contextlib.suppress(OSError):  # the listener was shut down
                while True:
                    with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                        is_primary = connection.recv(4096).startswith(b"GET /primary ") and self.primary == server
                        connection.sendall(b"HTTP/1.0 %d X\r\n\r\n" % (200 if is_primary else 503))
        threading.Thread(target=answer_requests, daemon=True).start()
        self.addCleanup(listener.shutdown, socket.SHUT_RDWR)

    def list_owners(self) -> list[int]:
        return [i for i in range(2) if " 192.0.2.20/" in self.ip(i, "-o address")]

    def wait_for_no_holder(self):
        for server in range(2):
            self.wait_candidate(server, "not_ready", REASON)
        wait_until("the witness knows why", lambda: self.cluster[2].rpc("service.get", service=self.service)["reason"]
                   == f"no candidate is ready: {REASON}")
        self.assertEqual(self.list_owners(), [])

    def test_the_address_is_only_ever_on_the_primary(self):
        witness = self.cluster[2]
        wait_voter_set(*self.cluster)
        for server in range(2):
            self.ip(server, f"address add 192.0.2.{server + 1}/24 dev eth0")
            self.start_api(server)
            self.supervise(server, *read_example("virtual-ip-setups.md", "primary"), *LONG_TERM, "--check-timeout", "1m")
        self.wait_for_no_holder()
        self.assertNotIn("starting", self.log(0) + self.log(1))
        for view in (("service", "list"), ("service", "show", self.service), ("doctor",), ("explain",)):
            answer = witness.ctl(*view, check=False)
            self.assertIn(REASON, unwrap(answer.out + answer.err), view)
        self.assertIn(REASON, unwrap(show(witness, "status")))

        self.primary = 0
        wait_until("it runs", lambda: witness.rpc("service.get", service=self.service)["state"] == "running")
        self.assertIn("no ready standby", show(witness, "status"))
        refused = witness.ctl("service", "move", self.service, self.cluster[1].peer_id, check=False)
        self.assertIn(f"is not a ready standby: {REASON}", refused.err)
        self.assertEqual(self.list_owners(), [0])

        witness.ctl("service", "pause", self.service)
        wait_until("the holder knows of the pause", lambda: "paused" in self.log(0))
        self.primary = None
        self.wait_for_no_holder()
        self.primary = 1
        wait_until("the new primary has the address", lambda: self.list_owners() == [1])

    def test_a_requirement_of_the_virtual_ip_is_refused(self):
        refused = run(self.command(0, *BOTH, "--require", f"tcp://{V4}:80"), netns=self.net.names[0],
                      check=False)
        self.assertEqual(refused.code, 64, refused.err)
        self.assertIn(f"--require tcp://{V4}:80 names the virtual IP", refused.err)
