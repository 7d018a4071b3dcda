# SPDX-License-Identifier: Apache-2.0
"""After a planned move, no client waits for the former holder. Needs root.

The clients have the kernel's defaults, so they send no keepalives. The servers never close a connection by themselves.
"""
import contextlib
import re
import select
import socket
import subprocess
import threading
from collections.abc import Callable

from lib.abilities import needs, needs_programs
from lib.addresses import BOTH, LONG_TERM, MANY, V4, V6, WITHOUT_RESETS, AddressCase, name_addresses
from lib.containers import Container
from lib.leases import wait_voter_set
from lib.namespaces import open_socket, run_ip
from lib.resources import SystemdCase
from lib.sites import Process
from p2pos import PATIENCE, ROOT, long_test, run, timed, wait_until

REMOTE = "203.0.113.1"  # a client that only the service's route reaches
CONTAINER = {V4: "172.17.0.2", V6: "fd00:17::2"}
OTHER_HOST = "10.77.0.3"
NAT = f"""table inet nat {{
    chain pre {{
        type nat hook prerouting priority dstnat
        tcp dport 81 dnat ip to {CONTAINER[V4]}
        tcp dport 81 dnat ip6 to {CONTAINER[V6]}
        tcp dport 82 dnat ip to 10.77.0.1
        tcp dport 83 dnat ip to {OTHER_HOST}
    }}
    chain post {{ type nat hook postrouting priority srcnat; tcp dport 83 masquerade; }}
}}
"""


def get_family(address: str) -> int:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def read_to_end(client: socket.socket) -> int:
    """Returns the number of bytes before the end or a reset, and fails if neither arrives."""
    count = 0
    client.settimeout(PATIENCE)  # only for the test: it sends nothing
    with contextlib.suppress(ConnectionResetError):
        while data := client.recv(1 << 20):
            count += len(data)
    return count


@needs("sysctl")
class Case(AddressCase):
    SERVERS = 3

    def listen(self, netns: str, address: str = "::", port: int = 0) -> socket.socket:
        s = self.enterContext(open_socket(netns, get_family(address), socket.SOCK_STREAM))
        s.bind((address, port))
        s.listen(4096)
        return s

    def dial(self, address: str, listener: socket.socket, source: str = "") -> socket.socket:
        s = self.enterContext(open_socket(self.client, get_family(address), socket.SOCK_STREAM))
        s.bind((source, 0))
        s.connect((address, listener.getsockname()[1]))
        return s

    def connect(self, address: str, listener: socket.socket, source: str = "") -> tuple[socket.socket, socket.socket]:
        return self.dial(address, listener, source), self.enterContext(listener.accept()[0])

    def start_holder(self, *options: str, through: tuple[str, ...] = ()) -> Process:
        holder = self.supervise(0, *LONG_TERM, *options, through=through)
        self.wait_candidate(0, "running")
        self.wait_served(0)
        return holder

    def assert_usable(self, client: socket.socket, server: socket.socket):
        self.assertEqual(select.select([client, server], [], [], 0)[0], [])
        server.send(b"x")
        self.assertEqual(client.recv(1), b"x")


@timed
class Moves(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_voter_set(*cls.cluster)

    def open_every_kind(self) -> list[socket.socket]:
        clients = []
        for address in V4, V6:
            for bound in address, "::":  # the second has IPv4 connections in IPv6 sockets
                listener = self.listen(self.net.names[0], bound)
                _idle, asking, half_closed, (_, flooding), (_, closing) = pairs = [
                    self.connect(address, listener) for _ in range(5)]
                asking[0].send(b"request")
                half_closed[0].shutdown(socket.SHUT_WR)
                for server in flooding, closing:  # their clients do not read yet
                    server.send(bytes(1 << 24), socket.MSG_DONTWAIT)
                closing.close()
                clients += [client for client, _ in pairs] + [self.dial(address, listener)]  # that is never accepted
        return clients

    def check_event(self, cause_it: Callable[[], object]):
        self.holder = self.start_holder(*BOTH)
        self.supervise(1, *LONG_TERM, *BOTH)
        wait_until("the holder knows the standby", lambda: self.cluster[0].rpc("service.get", service=self.service)["standbys"])
        clients = self.open_every_kind()
        unrelated = self.connect(self.net.hosts[0], self.listen(self.net.names[0]))
        cause_it()
        wait_until("the addresses are gone", lambda: not self.configured(0))
        for client in clients:
            read_to_end(client)
        self.assert_usable(*unrelated)
        self.assertNotIn("cannot reset", self.log(0))
        wait_until("new connections are no longer held off", lambda: "closing" not in self.nft(0, "list tables"))

    def test_a_move(self):
        self.check_event(lambda: self.cluster[0].ctl("service", "move", self.service, self.cluster[1].peer_id))

    def test_a_drain(self):
        self.addCleanup(self.cluster[0].ctl, "node", "undrain")
        self.check_event(lambda: self.cluster[0].ctl("node", "drain"))

    def test_a_stop_of_the_service(self):
        self.check_event(lambda: self.cluster[0].ctl("--yes", "service", "stop", self.service))

    def test_a_stop_of_the_supervisor(self):
        self.check_event(lambda: self.end(self.holder))

    def test_the_shutdown_of_the_daemon(self):
        self.addCleanup(self.cluster[0].start)
        self.check_event(self.cluster[0].stop)


@timed
class Stops(Case):
    def test_clients_that_reconnect_at_once_do_not_reach_the_former_holder(self):
        def reconnect(address: str):
            with contextlib.suppress(OSError):
                while True:
                    with open_socket(self.client, get_family(address), socket.SOCK_STREAM) as s:
                        s.connect((address, port))
                        opened.release()
                        with contextlib.suppress(ConnectionResetError):
                            s.recv(1)
        holder = self.start_holder(*BOTH)
        self.supervise(1, *LONG_TERM, *BOTH)  # it refuses the port, which ends a thread
        self.wait_candidate(1, "standby")
        port, opened = self.listen(self.net.names[0]).getsockname()[1], threading.Semaphore(0)
        threads = [threading.Thread(target=reconnect, args=(address,), daemon=True) for address in (V4, V6) * 8]
        for thread in threads:
            thread.start()
            self.assertTrue(opened.acquire(timeout=PATIENCE))
        self.end(holder)
        wait_until("each client has reached the successor", lambda: not any(thread.is_alive() for thread in threads))

    def test_a_client_behind_a_route_of_the_service(self):
        run_ip(self.client, f"address replace {REMOTE}/32 dev lo")
        route = ("--route", f"{REMOTE}/32 via {self.net.hosts[-1]}")
        listener = self.listen(self.net.names[0])
        for order in (*BOTH, *route), (*BOTH[:2], *route, *BOTH[2:], "--", "sleep", "600"):
            with self.subTest(order):
                holder = self.start_holder(*order)
                clients = self.connect(V4, listener, REMOTE)[0], self.connect(V6, listener)[0]
                self.end(holder)
                for client in clients:
                    read_to_end(client)
                self.wait_candidate(0, "stopped")

    def test_all_of_many_addresses(self):
        holder = self.start_holder(*name_addresses(MANY))
        listener = self.listen(self.net.names[0])
        clients = [self.dial(address, listener) for address in MANY]
        self.end(holder)
        for client in clients:
            read_to_end(client)

    def test_an_answer_that_the_application_has_written_arrives(self):
        holder = self.start_holder(*BOTH)
        client, server = self.connect(V4, self.listen(self.net.names[0]))
        size = server.send(bytes(1 << 24), socket.MSG_DONTWAIT)
        generation = self.read_generation(0)
        holder.terminate()
        wait_until("the reset has begun", lambda: self.read_generation(0) != generation, pause=0.002)
        self.assertEqual(read_to_end(client), size)

    def test_nat_to_this_server_and_its_containers_but_not_to_another_host(self):
        first, box = self.net.names[0], f"{self.net.tag}box"
        run(["ip", "netns", "add", box])
        self.addCleanup(run, ["ip", "netns", "del", box])
        run(["sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
             "net.ipv6.conf.default.accept_dad=0"], netns=first)
        run_ip(first, f"link add box type veth peer name eth0 netns {box}", "link set box up",
               "address add 172.17.0.1/24 dev box", "address add fd00:17::1/64 dev box nodad")
        run_ip(box, "link set eth0 up", f"address add {CONTAINER[V4]}/24 dev eth0",
               f"address add {CONTAINER[V6]}/64 dev eth0 nodad", "route add default via 172.17.0.1",
               "route add default via fd00:17::1")
        self.addCleanup(self.enterContext(subprocess.Popen(["ip", "netns", "exec", box, "sleep", "600"])).kill)
        self.addCleanup(self.nft, 0, "flush ruleset")
        run(["nft", "-f", "-"], netns=first, stdin=NAT)
        holder = self.start_holder(*BOTH)
        published = self.listen(box, port=81)
        clients = [self.connect(address, listener)[0]
                   for address, listener in ((V4, published), (V6, published), (V4, self.listen(first, port=82)))]
        unrelated = self.connect(self.net.hosts[0], published)
        forwarded = self.connect(V4, self.listen(self.net.names[2], port=83))
        self.end(holder)
        for client in clients:
            read_to_end(client)
        self.assert_usable(*unrelated)
        self.assertEqual(select.select(forwarded, [], [], 0)[0], [])

    @long_test
    @needs_programs("psql")
    def test_the_settings_of_the_guide_notice_a_server_that_has_gone(self):
        guide = (ROOT / "docs/guides/virtual-ip.md").read_text()
        holder = self.start_holder(*BOTH)
        listener = self.listen(self.net.names[0], port=5432)
        client, _server = self.connect(V4, listener)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in re.findall(r"`(TCP_\w+)` (\d+)", guide):
            client.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), int(value))
        settings = re.search(r"libpq \| `(.*)`", guide)[1] + " connect_timeout=0"  # this server never finishes a login
        psql = self.enterContext(subprocess.Popen(["ip", "netns", "exec", self.client, "psql", f"host={V4} {settings}"],
                                                  stderr=subprocess.PIPE, text=True))
        self.addCleanup(psql.kill)
        self.enterContext(listener.accept()[0]).recv(1)
        self.addCleanup(self.remove_leftovers, 0)
        self.kill(holder)
        self.remove_leftovers(0)
        wait_until("both clients notice", lambda: psql.poll() is not None and select.select([client], [], [], 0)[0])
        self.assertIn("timed out", psql.stderr.read())

    def test_a_kernel_that_refuses_causes_a_warning_and_the_service_still_stops(self):
        holder = self.start_holder(*BOTH, through=WITHOUT_RESETS)
        self.assertEqual(self.end(holder), 0)
        self.assertIn("clients may keep waiting: the kernel lacks CONFIG_INET_DIAG_DESTROY", self.log(0))
        self.assert_nothing_is_left(0)


class Sandbox(SystemdCase):
    NODES = 1

    @classmethod
    def prepare(cls, machine: Container) -> None:
        machine.write("etc/sysusers.d/p2pos.conf", "g p2pos -\n")

    def test_the_sandboxed_unit_resets_connections(self):
        self.add(f"--address {V4} --term 1m")
        self.wait_running()
        self.assertEqual(self.machine.do(f"systemctl show --value -p ProtectSystem {self.unit}"), "strict\n")
        listener, client = (self.enterContext(open_socket(self.machine.netns, socket.AF_INET, socket.SOCK_STREAM))
                            for _ in range(2))
        listener.bind((V4, 80))
        listener.listen()
        client.bind(("10.77.0.1", 0))
        client.connect((V4, 80))
        self.machine.do(f"systemctl stop {self.unit}")
        read_to_end(client)
        self.assertNotIn("cannot reset", self.log())
