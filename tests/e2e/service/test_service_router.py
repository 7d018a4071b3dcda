# SPDX-License-Identifier: Apache-2.0
"""The NAT routers of docs/guides/routers.md, with real conntrackd and dnsmasq. Needs root."""
import pathlib
import platform
import re
import select
import shutil
import signal
import socket
import struct
import sys
import tempfile
import unittest

from lib.abilities import needs, needs_programs
from lib.addresses import ANSWER_S, ETH_P_IP, LONG_TERM, NETLINK_NETFILTER, NLM_F_REQUEST, AddressCase
from lib.containers import Container, form_cluster, install_into
from lib.leases import wait_voter_set
from lib.manual import read_example
from lib.namespaces import mac_of, open_socket, run_ip
from lib.sites import Process
from p2pos import PATIENCE, ROOT, Net, long_test, run, timed, wait_until

sys.path.append(str(ROOT / "packaging/portable"))
import debian_tree  # noqa: E402

GUIDE = (ROOT / "docs/guides/routers.md").read_text()
PUBLIC, PROVIDER, GATEWAY, CLIENT, REMOTE = "198.51.100.2", "198.51.100.1", "192.168.1.1", "192.168.1.10", "203.0.113.1"
SNAT = f"snat ip to {PUBLIC}"
CT_GET, NLM_F_DUMP = 1 << 8 | 1, 0x300
DISCOVER, CONFIRM = 1, 3  # the numbers of DHCP are those of RFC 2132
DHCP_S = 0.5  # a missed answer only repeats the request
OUTGOING, INCOMING = 20, 4  # connections
KEEPALIVED = f"""vrrp_instance router {{
    interface eth0
    virtual_router_id 1
    priority PRIORITY
    virtual_ipaddress {{
        {PUBLIC}/29 dev wan
        {GATEWAY}/24 dev lan
    }}
    virtual_routes {{
        0.0.0.0/0 via {PROVIDER} dev wan
    }}
    notify_master "/etc/conntrackd/primary-backup.sh primary"
    notify_backup "/etc/conntrackd/primary-backup.sh backup"
    notify_fault "/etc/conntrackd/primary-backup.sh fault"
    notify_stop "/etc/conntrackd/primary-backup.sh fault"
}}
"""


def read_file(path: str) -> str:
    return re.search(rf"Write `{path}`.*?```\n(.*?)```", GUIDE, re.DOTALL)[1]


def has_received(end: socket.socket, mark: bytes) -> bool:
    while select.select([end], [], [], ANSWER_S)[0]:
        if mark in end.recv(1500):
            return True
    return False


class Network:
    """The first two servers are routers. Their own addresses on `lan` and `wan` are in other subnets."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.routers, cls.provider = cls.net.names[:min(cls.SERVERS, 2)], f"{cls.net.tag}isp"
        run(["ip", "netns", "add", cls.provider])
        cls.addClassCleanup(run, ["ip", "netns", "del", cls.provider])
        for number, (link, host) in enumerate((("lan", cls.client), ("wan", cls.provider))):
            run_ip(cls.net.hub, f"link add {link} up type bridge")
            for i, name in enumerate((*cls.routers, host)):
                run_ip(cls.net.hub, f"link add {link}{i} up master {link} type veth peer name {link} netns {name}")
                run_ip(name, f"link set {link} up")
            for i, name in enumerate(cls.routers):
                run_ip(name, f"address add 172.16.{number}.{i + 1}/24 dev {link}")
                run(["sysctl", "-qw", "net.ipv4.ip_forward=1"], netns=name)
        run_ip(cls.client, f"address add {CLIENT}/24 dev lan", f"route add default via {GATEWAY}")
        run_ip(cls.provider, f"address add {PROVIDER}/29 dev wan", f"address add {REMOTE}/32 dev wan")

    def load_firewall(self, router: int, translation: str):
        rules = read_file("/etc/nftables.conf").replace(SNAT, translation)
        self.assertIn(translation, rules)
        run(["nft", "-f", "-"], netns=self.routers[router], stdin=rules)

    def open(self, netns: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        s = self.enterContext(open_socket(netns, socket.AF_INET, kind))
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.settimeout(PATIENCE)
        return s

    def connect(self, is_outgoing: bool) -> tuple[socket.socket, socket.socket]:
        """Returns the ends at the provider and at the client."""
        source, target = (self.client, self.provider) if is_outgoing else (self.provider, self.client)
        with self.open(target) as listener:
            listener.bind((REMOTE if is_outgoing else CLIENT, 8080))
            listener.listen()
            caller = self.open(source)
            caller.connect((REMOTE if is_outgoing else PUBLIC, 8080))
            callee = self.enterContext(listener.accept()[0])
        ends = (callee, caller) if is_outgoing else (caller, callee)
        self.assertEqual(ends[0].getpeername()[0], PUBLIC)
        return ends

    def request_lease(self, kind: int, options: bytes = b"") -> bytes:
        mac = bytes.fromhex(mac_of(self.client, "lan").replace(":", ""))
        header = struct.pack("!4BIHH16x6s202xI", 1, 1, 6, 0, kind, 0, 0x8000, mac, 0x63825363)
        with self.open(self.client, socket.SOCK_DGRAM) as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lan")
            s.bind(("", 68))
            s.sendto(header + bytes([53, 1, kind]) + options + b"\xff", ("255.255.255.255", 67))
            while select.select([s], [], [], DHCP_S)[0]:
                if (reply := s.recv(1500))[4:8] == header[4:8]:
                    return reply
        return b""

    def assert_dhcp(self):
        gateway = socket.inet_aton(GATEWAY)
        offered = wait_until("an offer arrives", lambda: self.request_lease(DISCOVER))[16:20]
        reply = wait_until("it is confirmed", lambda: self.request_lease(CONFIRM, b"\x32\4" + offered + b"\x36\4" + gateway))
        self.assertRegex(socket.inet_ntoa(reply[16:20]), r"^192\.168\.1\.\d{3}$")
        for option in (b"\x35\1\5", b"\1\4\xff\xff\xff\0", b"\3\4" + gateway):  # DHCPACK, netmask and router
            self.assertIn(option, reply[240:])


class Survival:
    """`inside` has the prefix of a command on each router."""

    HAS_CACHE = True

    def wait_replicated(self, router: int):
        def has_all() -> bool:
            listed = run([*self.inside[router], *(("conntrackd", "-e") if self.HAS_CACHE else ("conntrack", "-L"))]).out
            known = set(map(int, re.findall(r"ESTABLISHED .*? sport=(\d+) dport=8080 ", listed)))
            return {end.getsockname()[1] for ends in self.connections for end in ends} - {8080} <= known
        wait_until(f"router {router} knows the connections", has_all)

    def wait_purged(self, router: int):
        wait_until(f"router {router} is purged", lambda: REMOTE not in run([*self.inside[router], "conntrack", "-L"]).out)

    def wait_holder(self, router: int):
        wait_until(f"only router {router} has the gateway address",
                   lambda: [r for r in (0, 1) if f" {GATEWAY}/" in run(["ip", "-n", self.routers[r], "address"]).out] == [router])

    def assert_survival(self, event: str, holder: int):
        """Sends in both directions while the failover is still under way, and again after it."""
        for _ in range(2):
            waiting = {end for ends in self.connections for end in ends}
            for end in waiting:
                end.send(b"x")
            while waiting and (readable := select.select(list(waiting), [], [], PATIENCE)[0]):
                for end in readable:
                    self.assertEqual(end.recv(1), b"x")
                    waiting.remove(end)
            survivors = sum(waiting.isdisjoint(ends) for ends in self.connections)
            self.assertEqual(survivors, len(self.connections), f"connections that survive {event}")
            self.wait_holder(holder)


@needs("sysctl")
class Case(Network, AddressCase):
    pass


class OneRouter(Case):
    def start_router(self, translation: str = "masquerade") -> Process:
        self.load_firewall(0, translation)
        options = read_example("routers.md", "router")
        supervisor = self.supervise(0, *options[:options.index("--on-change")], *LONG_TERM)
        self.wait_candidate(0, "running")
        return supervisor

    def test_masquerading_uses_the_virtual_ip(self):
        self.start_router()
        self.connect(is_outgoing=True)

    def test_the_firewall_does_not_use_the_address_after_a_stop_and_a_reload(self):
        """Both neighbors have missed the takeover, and the router has routes of its own to them."""
        def find_arrivals() -> set[str]:
            ends = {"outgoing": self.open(self.provider, socket.SOCK_DGRAM),
                    "incoming": self.enterContext(open_socket(self.client, socket.AF_PACKET, socket.SOCK_DGRAM))}
            ends["outgoing"].bind((PROVIDER, 8080))
            ends["incoming"].bind(("lan", ETH_P_IP))
            with self.open(self.client, socket.SOCK_DGRAM) as sender, self.open(self.provider) as caller, ends["outgoing"]:
                sender.sendto(b"x", (PROVIDER, 8080))
                caller.settimeout(ANSWER_S)
                caller.connect_ex((PUBLIC, 8080))
                # The client also gets other packets, such as errors about the connections of earlier tests.
                marks = {"outgoing": b"x", "incoming": socket.inet_aton(PROVIDER) + socket.inet_aton(CLIENT)
                         + struct.pack("!HH", caller.getsockname()[1], 8080)}
                return {name for name, end in ends.items() if has_received(end, marks[name])}
        router = self.routers[0]
        for netns, link, vip, host in (self.client, "lan", GATEWAY, CLIENT), (self.provider, "wan", PUBLIC, PROVIDER):
            run_ip(netns, f"neighbor replace {vip} lladdr {mac_of(router, link)} nud permanent dev {link}")
            run_ip(router, f"route add {host} dev {link}")
            self.addCleanup(run_ip, netns, f"neighbor delete {vip} dev {link}")
            self.addCleanup(run_ip, router, f"route delete {host} dev {link}")
        supervisor = self.start_router(SNAT)
        wait_until("the holder forwards", lambda: find_arrivals() == {"outgoing", "incoming"})
        self.end(supervisor)
        self.load_firewall(0, SNAT)
        self.assertEqual(find_arrivals(), set())
        run(["nft", "-f", "-"], netns=router, stdin=re.sub("fib daddr type local|.*fib saddr.*", "", read_file("/etc/nftables.conf")))
        wait_until("it forwards without those matches", lambda: find_arrivals() == {"outgoing", "incoming"})

    def tracks_connection(self) -> bool:
        with open_socket(self.routers[0], socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as s:
            s.send(struct.pack("IHHIII", 20, CT_GET, NLM_F_REQUEST | NLM_F_DUMP, 0, 0, 0))
            while select.select([s], [], [], 0)[0]:  # the kernel writes each part within the previous call
                if socket.inet_aton(REMOTE) in s.recv(1 << 16):
                    return True
        return False

    def test_connections_stay_only_for_a_replicator_and_until_the_service_is_removed(self):
        self.edit("add", "--address", f"{PUBLIC}/29@wan")
        for wants_updates in (False, True):
            self.follow_connections(0, wants_updates)
            supervisor = self.start_router(SNAT)
            self.connect(is_outgoing=True)
            self.end(supervisor)
            self.assertEqual(self.tracks_connection(), wants_updates)
            self.wait_candidate(0, "stopped")
        self.edit("remove")
        self.assertFalse(self.tracks_connection())

    def test_dnsmasq_serves_dhcp_on_the_holder_only(self):
        config, log = self.cluster.dir / "dnsmasq.conf", self.cluster.dir / "dnsmasq.log"
        config.write_text(read_file("/etc/dnsmasq.d/router.conf"))
        self.servers[0].start_program(["dnsmasq", "--no-daemon", "-C", config, "--no-resolv", "--no-ping", "--leasefile-ro",
                                       "--log-facility=-"], log)
        wait_until("dnsmasq ignores a request", lambda: not self.request_lease(DISCOVER) and "no address range" in log.read_text())
        self.start_router()
        self.assert_dhcp()


@needs("mounts")
@needs_programs("conntrack", "conntrackd")
class PairCase(Survival, Case):
    SERVERS = 3

    def setUp(self):
        install = re.search(r"^sudo (install .*)", GUIDE, re.MULTILINE)[1].split()
        if not pathlib.Path(install[1]).exists():
            raise unittest.SkipTest("this machine installs packages without their examples")
        super().setUp()
        wait_voter_set(*self.cluster)
        self.inside = [self.start_conntrackd(router) for router in (0, 1)]
        for router in (0, 1):
            run([*self.inside[router], *install])
            self.load_firewall(router, f"{SNAT} random")  # a connection that is tracked anew gets another port

    def start_conntrackd(self, router: int) -> list[str]:
        """Returns the prefix of a command that sees this router's /etc/conntrackd and /run."""
        etc = self.cluster[router].dir / "conntrackd"
        etc.mkdir()
        hosts = {"0": "10.77.0.0", "1": self.net.hosts[router], "2": self.net.hosts[1 - router]}
        config = re.sub(r"10\.0\.0\.(\d)", lambda m: hosts[m[1]], read_file("/etc/conntrackd/conntrackd.conf"))
        option = "PurgeTimeout 5" if self.HAS_CACHE else "DisableExternalCache yes\nPurgeTimeout 3600"
        (etc / "conntrackd.conf").write_text(config.replace("FTFW {", "FTFW {\n" + option))
        script = f"mount --bind {etc} /etc/conntrackd && mount -t tmpfs run /run && mkdir /run/lock && touch {etc}/ready"
        daemon = self.servers[router].start_program(["unshare", "--mount", "sh", "-c", f"{script} && exec conntrackd"],
                                                    etc / "log")
        inside = ["nsenter", f"--target={daemon.pid}", "--mount", "--net"]
        wait_until("the mounts exist", (etc / "ready").exists)
        wait_until("conntrackd answers", lambda: run([*inside, "conntrackd", "-s"], check=False).code == 0)
        return inside

    def cut_power(self, router: int):
        self.servers[router].freeze()
        run_ip(self.net.hub, *(f"link set {port}{router} down" for port in ("w", "lan", "wan")))
        self.servers[router].cut_power()
        self.ip(router, "address flush dev lan")


class Failovers:
    def test_connections_survive(self):
        self.managers = {}
        self.start(0)
        self.wait_holder(0)
        self.start(1)
        self.connections = [self.connect(i < OUTGOING) for i in range(OUTGOING + INCOMING)]
        for event, holder in (("a move", 1), ("a move back", 0)):
            self.wait_replicated(holder)
            self.move(holder)
            self.assert_survival(event, holder)
        self.wait_replicated(1)
        self.end(self.managers[0])
        del self.connections[OUTGOING:]  # a supervisor that exits deletes the incoming ones
        self.assert_survival("a stop", 1)
        if self.HAS_CACHE:
            self.wait_purged(0)
        self.start(0)
        self.connections += [self.connect(is_outgoing=False) for _ in range(INCOMING)]
        self.wait_replicated(0)
        self.cut_power(1)
        self.assert_survival("a loss of power", 0)


@long_test
@timed  # the former holder takes the lease again if the target of a move stalls
class Pair(Failovers, PairCase):
    def start(self, router: int):
        directory = self.cluster[router].dir
        self.cluster[router].ctl("--yes", "service", "add", self.service, *read_example("routers.md", "router"),
                                 "--term", "4s", "--dir", directory)
        state = "standby" if self.managers else "running"
        self.managers[router] = self.supervise(router, "--dir", directory, through=self.inside[router])
        self.wait_candidate(router, state)

    def move(self, router: int):
        holder = self.cluster[1 - router]
        wait_until("the holder knows the standby", lambda: holder.rpc("service.get", service=self.service)["standbys"])
        holder.rpc("service.move", service=self.service, peer=self.cluster[router].peer_id)


@long_test
class PairWithoutExternalCache(Pair):
    """conntrackd writes to the standby's kernel, so even a late deletion on one router would reach the other."""

    HAS_CACHE = False


@long_test
@needs_programs("keepalived")
class KeepalivedPair(Failovers, PairCase):
    """The reference: the same firewall, scripts and events."""

    top_priority = 100

    def configure(self, router: int, priority: int) -> pathlib.Path:
        path = self.cluster[router].dir / "keepalived.conf"
        path.write_text(KEEPALIVED.replace("PRIORITY", str(priority)))
        return path

    def start(self, router: int):
        path = self.configure(router, 50 if self.managers else self.top_priority)
        log = path.with_suffix(".log")
        log.write_text("")
        self.managers[router] = self.servers[router].start_program(
            [*self.inside[router], "keepalived", "--dont-fork", "--vrrp", "--log-console", "--no-syslog", "-f", path], log)
        self.addCleanup(self.end, self.managers[router])
        wait_until("keepalived has started", lambda: "BACKUP STATE" in log.read_text())

    def move(self, router: int):
        self.wait_purged(router)  # a preemption takes almost PurgeTimeout, so the purge could overlap the commit
        self.top_priority += 1
        self.configure(router, self.top_priority)
        self.managers[router].send_signal(signal.SIGHUP)


class BootedCase(unittest.TestCase):
    SERVERS = 3

    @classmethod
    def setUpClass(cls):
        cls.net = cls.enterClassContext(Net(cls.SERVERS + 1, prefix="10.0.0."))
        cls.client = cls.net.names[-1]


@long_test
@timed
@needs("sysctl")
class AsPrinted(Survival, Network, BootedCase):
    """Booted machines with the units of p2pos and Debian. The packages are unpacked, because they start daemons."""

    TREE = ROOT / "build/platforms/routers"

    @classmethod
    def download_files(cls) -> None:
        if not (cls.TREE / "usr/sbin/conntrackd").exists():
            packages = re.findall(r"`(\w+)`", re.search("Install the packages (.*), and set", GUIDE)[1])
            debian_tree.unpack(cls.TREE, [platform.freedesktop_os_release()["VERSION_CODENAME"]],
                               run(["dpkg", "--print-architecture"]).out.strip(), packages)

    def boot(self) -> list[Container]:
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-routers-")))
        installed = install_into(tmp)
        machines = [Container(f"r{i}", netns, tmp / f"r{i}", installed) for i, netns in enumerate(self.net.names[:3])]
        for machine in machines:
            machine.options = [f"--overlay-ro={self.TREE}/usr/{name}:/usr/{name}:/usr/{name}" for name in ("sbin", "lib", "share")]
            shutil.copytree(self.TREE / "etc", machine.root / "etc", dirs_exist_ok=True, symlinks=True)
            shutil.copy("/etc/protocols", machine.root / "etc")
            self.enterContext(machine)
        for machine in machines:
            machine.wait_for_boot()
            machine.do("echo 'u dnsmasq -' | systemd-sysusers - && systemd-sysusers && systemd-tmpfiles --create p2pos.conf && "
                       "mkdir -p /var/lib/misc && systemctl start dbus")
        form_cluster(machines, "10.0.0.1")
        return machines[:2]

    def follow_guide(self, machine: Container, is_second: bool):
        for path, verbs, unit in re.findall(r"Write `(\S+)`, and (.+?) `(\S+)`", GUIDE):
            text = read_file(path)
            machine.write(path, re.sub(r"10\.0\.0\.([12])", lambda m: f"10.0.0.{3 - int(m[1])}", text) if is_second else text)
            for verb in verbs.split(" and "):
                machine.do(f"systemctl {verb} {unit}")
        machine.do("set -e\n" + re.search(r"```\n(sudo install .*?)```", GUIDE, re.DOTALL)[1])

    def test_connections_survive_and_the_holder_serves_dhcp(self):
        machines = self.boot()
        self.inside = [["nsenter", "--target", machine.init, "--all", "--root"] for machine in machines]
        for number, machine in enumerate(machines):
            self.follow_guide(machine, is_second=number == 1)
        self.wait_holder(0)
        self.assert_dhcp()
        self.connections = [self.connect(i < OUTGOING) for i in range(OUTGOING + INCOMING)]
        for command, holder in ("p2posctl service move router r1", 1), ("p2posctl service move router r0", 0):
            machines[1 - holder].wait("p2posctl service show router --field level | grep -x ok")
            self.wait_replicated(holder)
            machines[1 - holder].do(command)
            self.assert_survival(command, holder)
            self.assert_dhcp()
        machines[0].do("systemctl reload nftables")
        self.assert_survival("a reload of the firewall", 0)
        machines[0].wait("p2posctl service show router --field level | grep -x ok")
        self.wait_replicated(1)
        run_ip(self.net.hub, *(f"link set {port}0 down" for port in ("v", "lan", "wan")))
        self.assert_survival("the loss of the holder", 1)
        self.assert_dhcp()
