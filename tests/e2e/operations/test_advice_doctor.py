# SPDX-License-Identifier: Apache-2.0
"""Follows the hints of `p2posctl doctor` and checks that the problem is gone (see lib/advice.py)."""
import contextlib
import os
import pathlib
import shutil
import tempfile
import unittest

from explain_score import small_disk
from lib.abilities import needs
from lib.advice import Console, Row, find_hint, mark_followed, runs
from p2pos import BUILD, Cluster, Formed, Node, fault_library, free_port, strangers, timed, wait_until
from signing import Admin
from test_dns import Server

MAKE = "create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING"
RECORD = "replace the records with those that a member prints: p2posctl bootstrap records %s"
NAMES, RESOLVER = "p2posctl bootstrap resolve", "check dns.servers and /etc/resolv.conf"
OWNER, FIREWALL, OFF = "chown %s %s", "open %s port %d in every firewall in front of this machine", "timedatectl set-ntp true; to correct the clock immediately: chronyc makestep"
BUFFERS, INSTALLED = "sysctl -w net.core.rmem_max=7340032", "sysctl --system  (file /usr/lib/sysctl.d/00-p2pos.conf is installed)"
SMALL = "unshare --mount sh -c 'echo 212992 > small; mount --bind small /proc/sys/net/core/rmem_max; mount -t tmpfs t /usr/lib/sysctl.d; %sp2posctl doctor'"

CHECKS = [
    Row("chmod %04o %s", "chmod 644 $NODE/node.key; p2posctl doctor", "p2posctl doctor | grep 'ok *node key'"),
    Row("timedatectl set-ntp true  (or install chrony)", "env PRELOAD P2POS_NTP=16000000 p2posctl doctor"),
    Row("chronyc tracking  (or timedatectl timesync-status)", "env PRELOAD P2POS_NTP=2100000 p2posctl doctor",
        "env PRELOAD P2POS_NTP=1100000 p2posctl doctor | grep 'ok *clock'"),
    Row("show the errors: p2posctl config check", "cp $NODE/config.json good; echo '{' > $NODE/config.json; p2posctl doctor",
        "cat good > $NODE/config.json; p2posctl doctor | grep 'ok *config'", codes=(78,)),
    Row("use a multiaddr such as /ip4/192.0.2.7/tcp/4100/p2p/12D3KooW…", "p2posctl doctor --peer there", "p2posctl doctor --peer ADDR | grep 'ok *peer'"),
    Row("check that the peer is running and its port is open; for details: p2posctl explain", "p2posctl doctor --peer /ip4/127.0.0.1/tcp/1"),
    Row("find out why: p2posctl explain", "p2posctl doctor; p2posctl health --wait-for degraded --timeout 3s"),
    Row("try again in a moment: p2posctl doctor", "python3 starting.py p2posctl --socket starting.sock doctor", codes=(0, 1)),
]

# A fake daemon that answers rpc.hello, and reports "busy" for every other method.
STARTING = """
import json, socket, subprocess, sys, threading
s = socket.socket(socket.AF_UNIX)
s.bind('starting.sock')
s.listen()
def talk(c):
    for line in c.makefile():
        ask = json.loads(line)
        outcome = {'result': {'version': '1', 'pid': 1}} if ask['method'] == 'rpc.hello' else \\
            {'error': {'code': 1002, 'message': 'busy', 'data': {'reason': 'busy'}}}
        c.sendall(json.dumps({'jsonrpc': '2.0', 'id': ask['id'], **outcome}).encode() + b'\\n')
def take():
    while True: threading.Thread(target=talk, args=(s.accept()[0],), daemon=True).start()
threading.Thread(target=take, daemon=True).start()
sys.exit(subprocess.run(sys.argv[1:], check=False).returncode)
"""


def checks(node: Node, text: str, *of: str) -> str:
    return find_hint(text, node.ctl("doctor", *of, check=False))


class Doctor(Formed):
    SIZE = 2

    @timed  # one row has a timeout of 3 s, and a heartbeat that is 2 s late looks like clock skew
    @runs(*[r.text for r in CHECKS], FIREWALL)
    def test_hints_of_the_general_checks_work(self):
        console = Console(self.node, ADDR=self.other.addr,
                          PRELOAD=" ".join(f"{k}={v}" for k, v in fault_library().items()))
        (console.dir / "starting.py").write_text(STARTING)
        for row in CHECKS:
            with self.subTest(row.text):
                console.follow_row(row)
        # A node that dialled all its connections itself has no evidence that its port is open.
        printed = wait_until("a node has had no inbound connection", lambda: [find_hint(FIREWALL, a) for a in [
            n.ctl("doctor", "--first-node", check=False) for n in self.cluster] if "firewall in front of" in a.out])[0]
        for n, other in ((self.node, self.other), (self.other, self.node)):
            n.ctl("peer", "trace", other.addr)
        mark_followed(printed)

    @needs("mounts")
    @runs(BUFFERS, INSTALLED, OWNER, "use sudo")
    def test_the_hints_about_file_owners_and_udp_buffers_work(self):
        console = Console(self.node)
        console.follow_row(Row(BUFFERS, SMALL % ""))
        console.follow_row(Row(INSTALLED, SMALL % "touch /usr/lib/sysctl.d/00-p2pos.conf; "))
        with tempfile.TemporaryDirectory() as tmp:
            pathlib.Path(tmp).chmod(0o755)
            shutil.copy(self.node.dir / "config.json", tmp)
            console.follow_row(Row("use sudo", f"nobody p2posctl --socket {tmp}/p2posd.sock doctor", codes=(0, 1)))
        there = Console(self.node, machine=True)
        (there.dir / "machine/var/lib/p2pos").mkdir()
        there.type(f"./install.sh; {BUILD}/p2posctl init --cluster demo")
        key = there.dir / "machine/var/lib/p2pos/node.key"
        os.chown(key, 65534, 65534)
        there.follow_row(Row(OWNER, f"{BUILD}/p2posctl --socket /run/p2pos/p2posd.sock doctor"))
        self.assertEqual(key.stat().st_uid, 990)

    @runs("p2posctl explain")
    def test_without_a_direct_fix_doctor_points_to_explain(self):
        console = Console(self.node)
        admin = Admin(console.dir)
        admin.proof = admin.prove("2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z")
        self.node.rpc("member.verify", snapshot={})
        with contextlib.suppress(AssertionError):
            self.node.rpc("member.publish", snapshot=admin.snapshot([self.node.peer_id], "2022-06-01T00:00:00Z"))
        console.follow_row(Row("p2posctl explain", "p2posctl doctor | grep -A 1 ' state '"))


class WithoutCluster(unittest.TestCase):
    def test_a_node_without_a_cluster_passes_unless_it_should_be_the_first_of_one(self):
        with Cluster(1) as c:
            n = c[0]
            n.ctl("init", "--no-cluster", "--data-dir", n.dir, "--listen", n.listen)
            self.assertRegex(n.start().ctl("--wait-daemon", "status").out, "not in a cluster")
            self.assertRegex(n.ctl("doctor").out, "ok +state +not in a cluster")
            self.assertRegex(n.ctl("doctor", "--first-node", check=False).out, "FAIL +state")


class Dns(unittest.TestCase):
    @runs(NAMES, RESOLVER, RECORD)
    def test_the_hints_about_dns_records_work(self):
        with Cluster(1) as c:
            n = c[0]
            n.init(c.cluster_id, "--dns", "init.test")
            good, bad = ("_dnsaddr.init.test", f"dnsaddr={n.addr}"), ("_dnsaddr.init.test", "dnsaddr=nonsense")
            port = free_port()
            n.configure(dns={"servers": [f"127.0.0.1:{port}"]})
            n.start()
            printed = checks(n, RESOLVER)
            with Server([good, bad], port=port):
                mark_followed(printed)
                self.assertIn("nonsense", Console(n).follow(checks(n, NAMES))[0].out)
            with Server([("_dnsaddr.init.test", f"dnsaddr={n.addr.replace(n.peer_id, strangers(1)[0])}")], port=port):
                printed = checks(n, RECORD, "--first-node")
                record = Console(n).follow(printed)[0].out.split('_dnsaddr.init.test. IN TXT "')[1]
            for stale in (n.addr.replace("127.0.0.1", "127.0.0.77"), n.addr.replace(f"/{n.port}/", "/1/")):
                with Server([("_dnsaddr.init.test", f"dnsaddr={stale}")], port=port):
                    report = n.ctl("doctor", "--first-node", check=False).out
                self.assertRegex(report, f"WARN +dns .* at {stale.partition('/p2p/')[0]},")
                self.assertNotRegex(report, "ok +dns")
            with Server([("_dnsaddr.init.test", record.partition('"')[0])], port=port):
                self.assertIn("lists this node, 1 records", n.ctl("doctor", "--first-node", check=False).out)


class Disk(unittest.TestCase):
    @needs("mounts")
    @runs("free up disk space", "remount it read-write")
    def test_the_hints_about_a_full_or_read_only_disk_work(self):
        with small_disk("2g") as (at, n):
            n.init()
            n.start().wait_state("healthy")
            ballast = pathlib.Path(at, "ballast")
            with ballast.open("wb") as f:
                os.posix_fallocate(f.fileno(), 0, 1800 << 20)
            printed = checks(n, "free up disk space")
            ballast.unlink()
            self.assertIn("MiB free", n.ctl("doctor", check=False).out)
            self.assertNotIn("free up disk space", n.ctl("doctor", check=False).out)
            mark_followed(printed)
            n.stop()
            console = Console(n)
            console.type(f"mount -o remount,ro {at}")
            printed = checks(n, "remount it read-write")
            console.type(f"mount -o remount,rw {at}")
            self.assertNotIn("read-only", n.ctl("doctor", check=False).out)
            mark_followed(printed)
