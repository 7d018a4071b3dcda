# SPDX-License-Identifier: Apache-2.0
"""A virtual IP beside the firewalls and network managers that the manual lists, with its commands.

Each runs in a booted container on the holder's network namespace. They are unpacked from Debian's packages, because
installing them would reconfigure the test host.
"""
import pathlib
import platform
import re
import shutil
import sys
import tempfile

from lib.addresses import BOTH, V4, V6, AddressCase
from lib.containers import Container
from p2pos import ROOT, long_test, run, timed, wait_until

sys.path.append(str(ROOT / "packaging/portable"))
import debian_tree  # noqa: E402

TREE = ROOT / "build/platforms/managers"
POLICY = TREE / "usr/share/polkit-1/actions/org.fedoraproject.FirewallD1"
PAGES = "".join((ROOT / "docs" / page).read_text() for page in ("guides/production.md", "reference/virtual-ip-rules.md"))
TERM = ("--term", "5s")
PROBED_PORT = 9  # of accepts_traffic()


def read_cell(row: str) -> list[str]:
    """Returns the commands in the table row whose first cell matches."""
    [cell] = re.findall(rf"^\| {row} \| (.*) \|$", PAGES, re.M)
    return re.findall(r"`(.+?)`", cell)


@timed
@long_test
class Managers(AddressCase):
    SERVERS = 2  # the holder thus needs the cluster traffic for each renewal

    @staticmethod
    def download_files() -> None:
        if not pathlib.Path(f"{POLICY}.policy").exists():
            debian_tree.unpack(TREE, [platform.freedesktop_os_release()["VERSION_CODENAME"]],
                               run(["dpkg", "--print-architecture"]).out.strip(), ["ufw", "firewalld", "network-manager"])
            shutil.copy(f"{POLICY}.server.policy.choice", f"{POLICY}.policy")  # as the package's script does

    def boot(self, files: dict[str, str]) -> None:
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-managers-")))
        (tmp / "empty").mkdir()
        machine = Container("holder", self.net.names[0], tmp / "holder", tmp / "empty")
        machine.options = [f"--overlay-ro={TREE}/usr/{name}:/usr/{name}:/usr/{name}" for name in ("bin", "sbin", "lib", "share")]
        for name in "default", "ufw", "firewalld":
            shutil.copytree(TREE / "etc" / name, machine.root / "etc" / name)
        for name in "services", "protocols":
            shutil.copy(f"/etc/{name}", machine.root / "etc")
        for path, text in files.items():
            machine.write(path, text)
        self.addCleanup(self.nft, 0, "flush ruleset")
        self.machine = self.enterContext(machine)
        machine.wait_for_boot()
        machine.do("systemd-sysusers && systemctl start dbus")

    def open_ports(self, firewall: str) -> str:
        [command] = read_cell(firewall)
        return f"{command}\n{command.replace('4100', str(PROBED_PORT))}"

    def check_operations(self, program: str, is_ready: str = "true") -> None:
        self.machine.wait(is_ready)
        holder = self.supervise(0, *BOTH, *TERM)
        self.wait_candidate(0, "running")
        self.wait_served(0)
        self.supervise(1, *BOTH, *TERM)
        self.wait_candidate(1, "standby")
        token = self.cluster[0].rpc("lease.get", lease=self.service)["token"]
        operations = read_cell(rf"{program} [\d.]+")
        for operation in operations:
            self.machine.do(operation)
            self.machine.wait(is_ready)
            self.wait_served(0)
            self.wait_candidate(0, "running")
            self.assertEqual(self.cluster[0].rpc("lease.get", lease=self.service)["token"], token, operation)
        for transport in "udp/{}/quic-v1", "tcp/{}":
            node = self.cluster[0]
            self.cluster[1].ctl("peer", "trace", f"/ip4/{node.host}/{transport.format(node.port)}/p2p/{node.peer_id}")
        self.freeze(holder)
        self.prolong_addresses(0)
        self.wait_served(1)
        for ip in V4, V6:
            self.assertEqual(wait_until("an answer", lambda ip=ip: self.answerers(ip)), [1])
        self.assertEqual(self.configured(0), [V4, V6])  # so it is the fence that has silenced them
        self.end(holder)
        for operation in operations:  # a manager must not have adopted the addresses
            self.machine.do(operation)
            self.machine.wait(is_ready)
            self.assertEqual(self.configured(0), [], operation)

    def test_nftables(self):
        self.boot({"etc/nftables.conf": "flush ruleset\ntable inet filter {\nchain input {\n"
                   "type filter hook input priority 0; policy drop\niif lo accept\nct state established accept\n"
                   f"meta l4proto ipv6-icmp accept\n{self.open_ports('nftables')}\n}}\n}}\n"})
        self.machine.do("systemctl start nftables")
        self.check_operations("nftables")

    def test_ufw(self):
        self.boot({})
        self.machine.do("set -e; cp /usr/share/ufw/ufw.conf /usr/share/ufw/iptables/*.rules /etc/ufw\n"
                        f"{self.open_ports('ufw')}\nufw --force enable; systemctl start ufw")
        self.check_operations("ufw", "ufw status | grep -w active")

    def test_firewalld(self):
        self.boot({})
        self.machine.do("systemctl start firewalld")
        self.machine.wait("firewall-cmd --state")
        self.machine.do(self.open_ports("firewalld"))
        self.check_operations("firewalld", "firewall-cmd --state")

    def test_systemd_networkd(self):
        self.boot({"etc/systemd/network/eth0.network":
                   f"[Match]\nName=eth0\n[Network]\nIPv6AcceptRA=no\nAddress={self.net.hosts[0]}/16\nAddress=fd00:77::1/64\n"})
        self.machine.do("ip address flush dev eth0 scope global && systemctl start systemd-networkd")
        self.check_operations("systemd-networkd", "networkctl list eth0 | grep 'routable *configured'")

    def test_networkmanager(self):
        self.boot({"etc/NetworkManager/NetworkManager.conf":
                   "[main]\nauth-polkit=false\nno-auto-default=*\n[keyfile]\nunmanaged-devices=interface-name:eth1\n"})
        self.machine.do("systemctl start NetworkManager && nm-online -s && "
                        f"nmcli connection add type ethernet con-name static ifname eth0 ip4 {self.net.hosts[0]}/16 "
                        "ip6 fd00:77::1/64 && nmcli connection up static")
        self.check_operations("NetworkManager", "nmcli -t device | grep '^eth0:.*:connected:static'")
