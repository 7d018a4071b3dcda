# SPDX-License-Identifier: Apache-2.0
"""The nftables tables that the virtual IPs of all services on a server share. Needs root."""
import contextlib
import fcntl
import re
import select
import shutil
import signal
import socket
import struct
import sys
import unittest
from collections.abc import Iterator

from lib.abilities import needs
from lib.addresses import ANSWER_S, BOTH, FENCE_BLOCK, LONG_TERM, SHORT_TERM, V4, V6, V6_IN_SET, WITHOUT_RESETS, AddressCase
from lib.candidate import read_service
from lib.containers import Container
from lib.namespaces import open_socket
from lib.resources import SystemdCase
from lib.sites import Process
from p2pos import OLDER, P2POSCTL, PATIENCE, long_test, needs_older, run, timed, wait_until

OTHERS = ("10.77.0.101", "10.77.0.102")
TICKET, RELEASE, LONG_RENEWAL = FENCE_BLOCK - 2, FENCE_BLOCK - 1, FENCE_BLOCK + 22
ETH_P_ARP, IP_FREEBIND = 0x0806, 15
RENEWAL_CALLS = 19  # 12 for the fence, 2 for the lifetime, 3 for the control socket, the timer and the poll
COUNT_DESCRIPTORS = """import array, os, socket, sys
os.setuid(int(sys.argv[1]))
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[2].replace("@", chr(0)))
print(len(socket.recv_fds(s, 1, 1)[1]))
"""


class Case(AddressCase):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.remove_leftovers, 0)
        for address in OTHERS:
            self.addCleanup(self.ip, 0, f"address flush to {address}")

    def start_other(self, address: str, *options: str, program: object = P2POSCTL) -> Process:
        name = f"{self.service}-{address.rpartition('.')[2]}"
        command = self.command(0, "--address", address, *(options or LONG_TERM), service=name)
        process = self.servers[0].start_program([program, *command[1:]], self.cluster[0].dir / f"{name}.log")
        self.addCleanup(self.end, process)
        self.wait_served(0, [address])
        return process

    def start(self, *options: str) -> Process:
        process = self.supervise(0, *BOTH, *options)
        self.wait_served(0)
        return process

    def load(self, text: str):
        run(["nft", "-f", "-"], netns=self.net.names[0], stdin=text)

    def read_set(self, table: str, name: str) -> str:
        """nft cannot name a table whose name ends with a space."""
        found = re.search(rf"^table {table}  {{(?:(?!^}}).)*?set {name} {{(.*?)^\t}}", self.nft(0, "list ruleset"),
                          re.M | re.S)
        return found[1] if found else ""

    def wait_silent(self):
        self.prolong_addresses(0)
        for address in (V4, V6):
            wait_until(f"{address} is silent", lambda a=address: not self.answerers(a) and not self.accepts_traffic(a))
        self.assertEqual(self.configured(0), [V4, V6])

    @contextlib.contextmanager
    def frozen(self, process: Process) -> Iterator[None]:
        self.freeze(process)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)


class Fence(Case):
    @needs("sysctl")
    def test_more_services_add_no_rules_and_each_leaves_no_trace(self):
        def count_rules() -> int:
            return len(re.findall(r"hook|accept|drop|goto", self.nft(0, "list ruleset")))
        supervisors = [self.start_other(address) for address in OTHERS]
        rules = count_rules()
        run(["sysctl", "-qw", "net.ipv6.conf.lo.disable_ipv6=1"], netns=self.net.names[0])  # the fence does not need it
        self.addCleanup(run, ["sysctl", "-qw", "net.ipv6.conf.lo.disable_ipv6=0"], netns=self.net.names[0])
        supervisor = self.start(*LONG_TERM)
        self.assertEqual(count_rules(), rules)
        self.end(supervisor)
        self.assertNotRegex(self.nft(0, "list ruleset"), f"{V4}|{V6}|{V6_IN_SET}")
        self.ip(0, f"address add {V4}/32 dev eth0")
        self.wait_served(0, [V4])
        self.ip(0, f"address del {V4}/32 dev eth0")
        for supervisor in supervisors:
            supervisor.terminate()
        for supervisor in supervisors:
            self.end(supervisor)
        self.assert_nothing_is_left(0)

    @timed
    def test_a_frozen_service_is_fenced_after_a_flush_and_the_death_of_the_first_supervisor(self):
        first, second = (self.start_other(address) for address in OTHERS)
        with self.frozen(self.start(*SHORT_TERM)), self.frozen(second):
            self.kill(first)
            self.nft(0, "flush ruleset")
            self.wait_silent()
            self.wait_served(0, OTHERS[1:])

    @timed
    def test_a_frozen_service_is_fenced_after_a_flush_and_the_end_of_all_other_supervisors(self):
        first, second = (self.start_other(address) for address in OTHERS)
        with self.frozen(self.start(*SHORT_TERM)):
            self.kill(first)
            self.end(second)
            self.nft(0, "flush ruleset")
            self.wait_silent()

    def test_a_supervisor_that_can_neither_share_nor_create_an_owned_copy_is_refused(self):
        for address in (*OTHERS, V4):
            last = self.start_other(address)
            self.freeze(last)
        refused = run(self.command(0, "--address", V6), netns=self.net.names[0], check=False)
        self.assertEqual(refused.code, 75, refused.err)
        self.assertIn("the other supervisors are frozen", refused.err)
        last.send_signal(signal.SIGCONT)
        self.supervise(0, "--address", V6, *LONG_TERM)
        self.wait_served(0, [V6])

    def test_only_root_gets_the_socket_that_owns_the_tables(self):
        self.start(*LONG_TERM)
        name = re.findall(r"@p2pos-fence-\S+", run(["cat", "/proc/net/unix"], netns=self.net.names[0]).out)[0]
        for uid, count in (("0", "1"), ("65534", "0")):
            answer = run([sys.executable, "-c", COUNT_DESCRIPTORS, uid, name], netns=self.net.names[0])
            self.assertEqual(answer.out.strip(), count)

    @timed
    def test_a_service_runs_on_while_the_owners_of_the_tables_are_frozen(self):
        first, second = (self.start_other(address, *SHORT_TERM) for address in OTHERS)
        with self.frozen(first), self.frozen(second):
            supervisor = self.start(*SHORT_TERM)
            for address in OTHERS:
                self.ip(0, f"address replace {address}/32 dev eth0 valid_lft 600 preferred_lft 0")
                wait_until(f"{address} is silent", lambda a=address: not self.answerers(a))
            self.wait_served(0)
        with self.frozen(supervisor):
            self.end(first)
            self.end(second)
            self.nft(0, "flush ruleset")
            self.wait_silent()

    def test_commands_that_arrive_after_their_ticket_has_expired_are_ignored(self):
        self.kill(self.start(*SHORT_TERM))
        self.wait_silent()
        loopback = self.enterContext(open_socket(self.net.names[0], socket.AF_PACKET, socket.SOCK_DGRAM))

        def answers_after(*commands: int) -> list[int]:
            for command in commands:
                loopback.sendto(struct.pack("!HHBBH6x4s10x8sB19x", 1, 0x0800, 6, 4, command, socket.inet_aton(V4),
                                            b"a ticket", 4), ("lo", ETH_P_ARP, 0, 0, bytes(6)))
            return self.answerers(V4)
        for command in (LONG_RENEWAL, RELEASE):
            answers_after(FENCE_BLOCK, TICKET)
            wait_until("the ticket has expired", lambda: "elements" not in self.read_set("arp p2pos_fence2", "tickets"))
            self.assertEqual(answers_after(command), [])
            wait_until("a command in time is accepted", lambda c=command: answers_after(TICKET, c))

    def test_a_standby_cannot_send_from_the_ipv6_address(self):
        """A connection that was opened on the holder would try that."""
        sender = self.enterContext(open_socket(self.net.names[0], socket.AF_INET6, socket.SOCK_DGRAM))
        sender.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
        sender.bind((V6, 0))
        self.supervise(0, *BOTH, *LONG_TERM, "--ready", "false")
        wait_until("the address is guarded", lambda: V6_IN_SET in self.read_set("inet p2pos_fence2", "guarded6"))
        self.assertRaises(PermissionError, sender.sendto, b"", ("fd00:77::2", 9))

    def test_an_open_ipv6_socket_cannot_send_after_the_supervisor_has_exited(self):
        def open_ipv6(netns: str, kind: int) -> socket.socket:
            return self.enterContext(open_socket(netns, socket.AF_INET6, kind))
        for kind in socket.SOCK_DGRAM, socket.SOCK_STREAM:
            supervisor = self.supervise(0, *BOTH, *LONG_TERM, through=WITHOUT_RESETS)
            self.wait_served(0)
            sender, receiver = open_ipv6(self.net.names[0], kind), open_ipv6(self.client, kind)
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            sender.bind((V6, 0))
            receiver.bind(("fd00:77::2", 0))
            if kind == socket.SOCK_STREAM:
                receiver.listen()
            sender.connect(receiver.getsockname())
            if kind == socket.SOCK_STREAM:
                receiver = self.enterContext(receiver.accept()[0])
            self.end(supervisor)
            with sender:
                with contextlib.suppress(PermissionError):
                    sender.send(b"x")
                self.assertEqual(select.select([receiver], [], [], ANSWER_S)[0], [], kind)

    def test_nat_without_the_fence_is_refused_unless_the_service_exists(self):
        self.addCleanup(self.ip, 0, "link set lo up")
        self.ip(0, "link set lo down")
        self.edit("add", *BOTH, *LONG_TERM)
        self.nft(0, "table ip nat { chain pre { type nat hook prerouting priority dstnat; }; }")
        self.assertRegex(self.edit("add", *BOTH, *LONG_TERM).err, "warning: .* NAT or IPVS")
        supervisor = self.supervise(0, "--dir", str(self.cluster.dir))
        self.wait_candidate(0, "running")
        self.assertRegex(str(read_service(self.cluster[0], self.service)), "unfenced.*NAT or IPVS")
        self.end(supervisor)
        self.edit("remove")
        refused = self.edit("add", *BOTH, check=False)
        self.assertEqual(refused.code, 78, refused.err)
        self.assertRegex(refused.err, "NAT or IPVS .* --no-fencing accepts the risk")
        self.assertNotIn("NAT", self.edit("add", *BOTH, "--no-fencing").err)

    def test_a_standby_restores_its_fence_after_a_flush(self):
        self.supervise(0, *BOTH, *LONG_TERM, "--ready", "false")
        self.wait_candidate(0, "not_ready")
        for _ in range(2):
            self.nft(0, "flush ruleset")
            wait_until("the address is guarded", lambda: V4 in self.read_set("inet p2pos_fence2", "guarded4"))

    @timed
    def test_one_timeout_covers_a_renewal_of_the_default_term(self):
        """A shorter one would have to be repeated, which costs CPU time."""
        self.start("--term", "1s")
        wait_until("more than 700 ms are left",
                   lambda: re.search(r"expires [789]\d\dms", self.read_set("inet p2pos_fence2", "held4")))

    @timed
    @needs("ptrace")
    @unittest.skipUnless(shutil.which("strace"), "needs strace")
    def test_a_renewal_needs_one_wakeup_and_few_system_calls(self):
        """Announcements and stalls add calls, so this waits for a renewal without them."""
        supervisor = self.supervise(0, "--address", V4, "--term", "1s")
        self.wait_served(0, [V4])
        trace = self.cluster.dir / "trace"
        trace.touch()
        strace = ["strace", "-qs80", "-e", "trace=%net,%desc", "-o", trace, "-p", supervisor.pid]
        self.addCleanup(self.end, self.servers[0].start_program(strace, self.cluster.dir / "strace.log"))

        def list_single_wakeups() -> list[str]:
            return [calls for calls in trace.read_text().split("lease.renewal")[1:-1] if calls.count("poll(") == 1]
        wait_until("a renewal needs few calls",
                   lambda: any(calls.count("\n") <= RENEWAL_CALLS for calls in list_single_wakeups()))
        wait_until("the check of the ruleset shares the wakeup of a renewal",
                   lambda: any(re.search("NFT_MSG_GETGEN|type=0xa10", calls) for calls in list_single_wakeups()))

    def test_the_rules_are_short_and_do_not_turn_on_connection_tracking(self):
        self.start(*LONG_TERM)
        rules = self.nft(0, "list ruleset")
        self.assertLess(len(rules.splitlines()), 600)
        self.assertNotRegex(rules, r"\bct\b")

    def test_a_saved_ruleset_loads_and_blocks_nothing(self):
        standby = self.supervise(0, *BOTH, *LONG_TERM, "--ready", "false")
        wait_until("the address is guarded", lambda: V4 in self.read_set("arp p2pos_fence2", "guarded4"))
        saved = self.nft(0, "list ruleset")
        self.end(standby)
        self.load(saved)  # as at boot
        self.ip(0, f"address add {V4}/32 dev eth0")
        self.wait_served(0, [V4])
        self.ip(0, f"address del {V4}/32 dev eth0")
        supervisor = self.start(*LONG_TERM)
        with self.frozen(supervisor):  # no renewal repairs anything
            for text in (saved, "flush ruleset\n" + saved):
                self.load(text)
                self.load(self.nft(0, "list ruleset"))
                self.wait_served(0)
        self.end(supervisor)
        self.assert_nothing_is_left(0)

    @timed
    def test_a_saved_ruleset_does_not_open_the_fence(self):
        supervisor = self.start("--term", "5m")
        saved = self.nft(0, "list ruleset")
        self.end(supervisor)
        supervisor = self.start(*SHORT_TERM)
        self.freeze(supervisor)
        self.wait_silent()
        for text, is_killed in (("flush ruleset\n" + saved, False), (saved, True)):
            if is_killed:
                self.end(supervisor)
                self.kill(self.start(*SHORT_TERM))
                self.wait_silent()
            self.load(text)
            self.assertEqual([self.answerers(V4), self.answerers(V6)], [[], []])


@long_test
class Boot(Case):
    def test_64_supervisors_start_at_once(self):
        addresses = [f"10.77.1.{i}" for i in range(64)]
        log = self.cluster[0].dir / f"{self.service}.log"
        supervisors = [self.servers[0].start_program(
            self.command(0, "--address", address, *LONG_TERM, service=f"many{i}"), log)
            for i, address in enumerate(addresses)]
        for supervisor in supervisors:
            self.addCleanup(self.end, supervisor)
        self.wait_served(0, addresses)
        for supervisor in supervisors:
            supervisor.terminate()
        self.assertEqual({supervisor.wait(PATIENCE) for supervisor in supervisors}, {0})
        self.assert_nothing_is_left(0)


class FenceUnderSystemd(SystemdCase):
    NODES = 1

    @classmethod
    def prepare(cls, machine: Container) -> None:
        machine.write("etc/sysusers.d/p2pos.conf", "g p2pos -\n")
        # The test decides when the supervisor comes back.
        machine.write("etc/systemd/system/p2pos-service@.service.d/gate.conf",
                      "[Service]\nRestartSec=0\nExecStartPre=+flock /lock true\n")

    def can_send(self) -> bool:
        with open_socket(self.machine.netns, socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.bind((V4, 0))
            with contextlib.suppress(PermissionError):
                return s.sendto(b"x", (V4, 9)) == 1
        return False

    def test_the_fence_survives_a_kill_and_a_flush(self):
        do = self.machine.do
        do(f"ip address add {V4}/32 dev lo")  # this copy has no lifetime
        self.add(f"--address {V4} --term 2s")
        self.wait_running()
        tables = sorted(do("nft list tables").splitlines())
        for _ in range(2):  # the second supervisor has inherited its tables
            with open(self.root / "lock") as gate:
                fcntl.flock(gate, fcntl.LOCK_EX)
                do(f"systemctl daemon-reload && systemctl kill -s KILL {self.unit}")
                self.machine.wait(f"systemctl show -p SubState {self.unit} | grep start-pre")
                do("nft flush ruleset")
                wait_until("the address is silent", lambda: not self.can_send())
            wait_until("the next supervisor holds it", self.can_send)
            self.assertEqual(sorted(do("nft list tables").splitlines()), tables)
        do(f"p2posctl service remove {self.name}")
        self.assertEqual(do("nft list tables"), "")

    def test_two_sandboxed_units_share_one_owned_copy(self):
        do = self.machine.do
        self.add(f"--address {OTHERS[0]}")
        self.addCleanup(do, "p2posctl --yes service remove second")
        do(f"p2posctl service add second --address {OTHERS[1]}")
        for unit in self.unit, "p2pos-service@second":
            self.assertEqual(do(f"systemctl show --value -p ProtectSystem {unit}"), "strict\n")
            self.machine.wait(f"systemctl show -p NFileDescriptorStore {unit} | grep =1")
        self.assertEqual(do("nft list tables").count("inet p2pos_fence2_"), 1)


@needs_older
class TwoReleases(Case):
    def test_supervisors_of_two_releases_share_a_server(self):
        older = f"{OLDER}/p2posctl"
        old = self.start_other(OTHERS[0], program=older)
        new = self.start(*LONG_TERM)
        self.end(self.start_other(OTHERS[1], program=older))
        for program, address in ((older, V4), (P2POSCTL, OTHERS[0])):
            command = self.command(0, "--address", address, service="other")
            self.assertEqual(run([program, *command[1:]], netns=self.net.names[0], check=False).code, 75)
        self.wait_served(0, [V4, V6, OTHERS[0]])
        self.kill(old)
        self.service += "-next"
        successor = self.start_other(OTHERS[0])
        self.end(successor)
        self.end(new)
        self.assert_nothing_is_left(0)

    @timed
    def test_neither_release_opens_the_fence_of_the_other(self):
        programs = (f"{OLDER}/p2posctl", P2POSCTL)
        for fenced, other in (programs, programs[::-1]):
            self.service += "-next"
            supervisor = self.start_other(V4, *SHORT_TERM, program=fenced)
            with self.frozen(supervisor):
                self.ip(0, f"address replace {V4}/32 dev eth0 valid_lft 600 preferred_lft 0")
                wait_until("it is silent", lambda: not self.answerers(V4) and not self.accepts_traffic(V4))
                self.end(self.start_other(OTHERS[0], program=other))
                self.assertEqual((self.configured(0), self.answerers(V4), self.accepts_traffic(V4)), ([V4], [], False))
            self.end(supervisor)

    @timed
    def test_a_frozen_service_is_fenced_after_a_flush_and_the_end_of_older_supervisors(self):
        owners = [self.start_other(address, program=f"{OLDER}/p2posctl") for address in OTHERS]
        with self.frozen(self.start(*SHORT_TERM)):
            for owner in owners:
                self.end(owner)
            self.assertEqual(self.nft(0, "list ruleset").count("chain after_nat"), 2, "the ordinary copy has it too")
            self.nft(0, "flush ruleset")
            self.wait_silent()
