# SPDX-License-Identifier: Apache-2.0
"""The virtual IP and PostgreSQL scripts in packaging/compat, run under a lease on failing nodes."""
import itertools
import os
import pathlib
import pwd
import select
import shutil
import signal
import subprocess
import tempfile
import time
import unittest

from lib.abilities import needs
from lib.leases import wait_settled
from p2pos import P2POSCTL, PATIENCE, ROOT, Cluster, Net, Node, run, timed, wait_until

EXAMPLES = pathlib.Path(ROOT) / "packaging" / "compat"
ADDRESS = "10.98.7.7"
POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")
PORTS = {"one": 55431, "two": 55432}
TOKENS = itertools.count(1)
# Succeeds if a host has the address: it then refuses the connection to a closed port.
PROBE = f"""
import socket
s = socket.socket()
s.settimeout(1)
raise SystemExit(0 if s.connect_ex(("{ADDRESS}", 9)) == 111 else 1)
"""


def start(node: Node, lease: str, *command: str) -> subprocess.Popen[bytes]:
    argv = [str(P2POSCTL), "--socket", str(node.socket), "lease", "run", lease, "--", *command]
    if node.netns:
        argv = ["ip", "netns", "exec", node.netns, *argv]
    # The output goes to a file, so that the process does not keep the test runner's pipes open.
    with open(node.dir / f"run-{lease}.log", "ab") as log:
        return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def end(processes: list[subprocess.Popen[bytes]]) -> None:
    for p in processes:
        if p.poll() is None:
            p.send_signal(signal.SIGTERM)
    for p in processes:
        p.wait(timeout=PATIENCE)


def children(pid: int) -> list[int]:
    return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@needs("netns", "ipv6")
class VirtualIp(unittest.TestCase):
    def hold(self, netns: str, address: str, **env: str) -> subprocess.Popen[bytes]:
        """Runs the script without a lease, and waits until it has added the address."""
        script = subprocess.Popen(["ip", "netns", "exec", netns, EXAMPLES / "moving-address.sh", address, "eth0"],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                  env={**os.environ, **env})
        self.addCleanup(end, [script])
        wait_until("the address is there", lambda: self.has(netns, address))
        return script

    def has(self, netns: str, address: str) -> bool:
        return bool(run(["ip", "-o", "addr", "show", "to", address.split("/")[0]], netns=netns).out)

    def test_the_address_is_removed_when_either_process_is_killed(self) -> None:
        netns = self.enterContext(Net(1)).names[0]
        script = self.hold(netns, f"{ADDRESS}/24")
        os.kill(children(script.pid)[0], signal.SIGKILL)
        script.wait(timeout=PATIENCE)
        self.assertFalse(self.has(netns, ADDRESS))

        script = self.hold(netns, f"{ADDRESS}/24")
        child = os.pidfd_open(children(script.pid)[0])
        self.addCleanup(os.close, child)
        script.kill()
        script.wait()
        self.assertTrue(select.select([child], [], [], PATIENCE)[0])
        self.assertFalse(self.has(netns, ADDRESS))

    def test_the_address_is_removed_when_the_link_has_no_carrier(self) -> None:
        netns = self.enterContext(Net(1)).names[0]
        for command in ("del eth0", "add eth0 type veth peer name cable", "set eth0 up", "set cable up"):
            run(["ip", "link", *command.split()], netns=netns)
        script = self.hold(netns, f"{ADDRESS}/24", P2POS_LEASE_NAME="vip")
        in_unit = self.hold(netns, "10.98.7.8/24")
        run(["ip", "link", "set", "cable", "down"], netns=netns)
        self.assertEqual(script.wait(timeout=PATIENCE), 1)
        self.assertFalse(self.has(netns, ADDRESS))
        again = run([EXAMPLES / "moving-address.sh", f"{ADDRESS}/24", "eth0"], netns=netns, check=False,
                    env={"P2POS_LEASE_NAME": "vip"})
        self.assertEqual((again.code, again.err), (1, "moving-address.sh: eth0 has no carrier\n"))
        wait_until("the other address expires", lambda: not self.has(netns, "10.98.7.8"))
        run(["ip", "link", "set", "cable", "up"], netns=netns)
        wait_until("the other address returns", lambda: self.has(netns, "10.98.7.8"))
        self.assertIsNone(in_unit.poll())

    @needs("sysctl")
    def test_the_servers_own_address_is_never_removed(self) -> None:
        netns, own = self.enterContext(Net(1)).names[0], "10.98.7.1/24"
        run(["sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.eth0.promote_secondaries=0"],
            netns=netns)
        script = self.hold(netns, f"{ADDRESS}/24")
        run(["ip", "addr", "add", own, "dev", "eth0"], netns=netns)
        end([script])
        self.assertTrue(self.has(netns, own))
        for address, code, text in ((own, 1, "own addresses"), ("10.98.7.300/24", 64, "is not an address"),
                                    (f"{ADDRESS}/33", 64, "is not an address")):
            refused = run([EXAMPLES / "moving-address.sh", address, "eth0"], netns=netns, check=False)
            self.assertEqual(refused.code, code, refused.err)
            self.assertIn(text, refused.err)
        self.assertTrue(self.has(netns, own))

    def test_an_ipv6_address_is_announced_to_neighbours(self) -> None:
        holder, client = self.enterContext(Net(2)).names
        address, old_mac = "fd00:98::7", "02:00:00:00:00:99"
        run(["ip", "neigh", "add", address, "lladdr", old_mac, "nud", "stale", "dev", "eth0"], netns=client)
        self.hold(holder, f"{address}/64")
        mac = run(["ip", "-br", "link", "show", "eth0"], netns=holder).out.split()[2]
        wait_until("the client has the new MAC address", lambda: mac in run(["ip", "neigh"], netns=client).out)

    def test_the_daemon_does_not_advertise_the_address(self) -> None:
        net = self.enterContext(Net(1))
        self.hold(net.names[0], f"{ADDRESS}/24")
        cluster = self.enterContext(Cluster(1, hosts=["0.0.0.0"], netns=net.names))
        cluster.form()
        advertised = cluster[0].ctl("node", "addresses").out
        self.assertIn(f"/{net.hosts[0]}/", advertised)
        self.assertNotIn(f"/{ADDRESS}/", advertised)

    @timed
    def test_at_most_one_host_has_the_address_during_a_partition(self) -> None:
        with Net(4) as net, Cluster(3, hosts=net.hosts[:3], netns=net.names[:3]) as cluster:
            wait_settled(cluster.form())
            client = net.names[3]
            run(["ip", "addr", "add", f"{ADDRESS[:-1]}1/24", "dev", "eth0"], netns=client)
            script = str(EXAMPLES / "moving-address.sh")
            holders = [start(n, "vip", script, f"{ADDRESS}/24", "eth0") for n in cluster]
            self.addCleanup(end, holders)

            def owners() -> list[str]:
                return [n for n in net.names[:3] if ADDRESS in run(["ip", "addr", "show", "eth0"], netns=n).out]

            def answers() -> bool:
                return run(["python3", "-c", PROBE], netns=client, check=False).code == 0
            wait_until("a host has the address", answers)
            first = owners()
            self.assertEqual(len(first), 1)
            cut = net.names.index(first[0])
            net.split([cut], [i for i in range(3) if i != cut])
            since = time.monotonic()

            def has_moved() -> bool:
                found = owners()
                self.assertLess(len(found), 2)
                return found not in ([], first)
            wait_until("the address has moved", has_moved)
            self.assertEqual(len(owners()), 1)
            wait_until("the client reaches the next one", answers)
            print(f"a cut-off machine's address answers elsewhere after {time.monotonic() - since:.1f} s")
            net.heal()
            end(holders)
            self.assertEqual(owners(), [])


@needs("netns", "mounts", "users")
@unittest.skipUnless(list(pathlib.Path("/usr/lib/postgresql").glob("*/bin")), "needs PostgreSQL")
class Postgres(unittest.TestCase):
    def setUp(self) -> None:
        self.bin = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))[-1]
        self.user = pwd.getpwnam("postgres")

    def pg(self, program: str, *args: str) -> str:
        return run([*POSTGRES, self.bin / program, *args]).out

    def sql(self, port: int, text: str) -> str:
        a = run([*POSTGRES, self.bin / "psql", "-h", self.sockets, "-p", str(port), "-Atc",
                 text], check=False)
        return a.out.strip() if a.code == 0 else f"failed: {a.err}"

    @timed
    def test_a_standby_is_promoted_when_the_primary_is_gone(self) -> None:
        with Cluster(3) as cluster:
            wait_settled(cluster.form())
            base = cluster.dir / "pg"
            base.mkdir()
            cluster.dir.chmod(0o755)
            shutil.chown(base, "postgres")
            self.sockets = str(base)
            first, second = str(base / "one"), str(base / "two")
            ports = {first: 55431, second: 55432}
            settings = f"listen_addresses = ''\nunix_socket_directories = '{base}'\nfsync = off\n"
            self.pg("initdb", "-D", first, "-A", "trust", "-N")
            (base / "one" / "postgresql.conf").write_text(settings + f"port = {ports[first]}\n")
            example = shutil.copy(EXAMPLES / "postgres-primary.sh", base)  # the postgres user may be unable to read the checkout
            holders = [start(cluster[0], "pg", *POSTGRES, example, first)]
            self.addCleanup(end, holders)
            wait_until("the first one is up", lambda: self.sql(ports[first], "select 1") == "1")
            self.assertEqual(self.sql(ports[first], "create table t(x int); insert into t values (1)"), "CREATE TABLE\nINSERT 0 1")
            self.pg("pg_basebackup", "-RN", "-c", "fast", "-h", str(base), "-p", str(ports[first]), "-D", second)
            (base / "two" / "postgresql.conf").write_text(settings + f"port = {ports[second]}\n")
            self.pg("pg_ctl", "-D", second, "-s", "-w", "-l", f"{base}/two.log", "start")
            wait_until("the standby follows", lambda: self.sql(ports[second], "select * from t") == "1")
            self.assertIn("read-only", self.sql(ports[second], "insert into t values (2)"))
            holders.append(start(cluster[1], "pg", *POSTGRES, example, second))
            wait_until("it waits", lambda: cluster[2].json("lease", "show", "pg")["waiting"])
            cluster[0].kill()  # without its node, the server under the lease must stop
            since = time.monotonic()

            def writable() -> list[str]:
                return [d for d, p in ports.items() if self.sql(p, "insert into t values (3)").startswith("INSERT")]

            def has_failed_over() -> bool:
                found = writable()
                self.assertIn(found, ([], [first], [second]))
                return found == [second]
            wait_until("the standby takes writes", has_failed_over, pause=0.2)
            print(f"the standby takes writes {time.monotonic() - since:.1f} s after the primary's node was killed")
            end(holders)
            self.assertEqual(writable(), [])

    # The tests below run the script without a lease, one holder after the other.

    def start_pair(self) -> subprocess.Popen[bytes]:
        """A primary "one" under the script, and a standby "two" that has received its heartbeat."""
        self.base = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-e2e-")))
        shutil.chown(self.base, "postgres")
        self.sockets = str(self.base)
        self.script = shutil.copy(EXAMPLES / "postgres-primary.sh", self.base)
        self.pg("initdb", "-D", f"{self.base}/one", "-A", "trust", "-N")
        self.configure("one")
        primary = self.hold("one")
        self.follow("two", "one")
        return primary

    def configure(self, name: str) -> None:
        (self.base / name / "postgresql.conf").write_text(
            f"listen_addresses = ''\nunix_socket_directories = '{self.base}'\nport = {PORTS[name]}\n"
            "fsync = off\nshared_buffers = 8MB\n")

    def start_server(self, name: str) -> None:
        data = self.base / name
        self.addCleanup(run, [*POSTGRES, self.bin / "pg_ctl", "-D", data, "-m", "immediate", "stop"], check=False)
        self.pg("pg_ctl", "-D", str(data), "-s", "-w", "-l", f"{data}.log", "start")

    def follow(self, name: str, primary: str) -> None:
        shutil.rmtree(self.base / name, ignore_errors=True)
        self.pg("pg_basebackup", "-R", "-N", "-c", "fast", "-h", self.sockets, "-p", str(PORTS[primary]),
                "-D", f"{self.base}/{name}")
        self.configure(name)
        self.start_server(name)

    def hold(self, name: str) -> subprocess.Popen[bytes]:
        """Starts the script, and waits for its first heartbeat."""
        token = str(next(TOKENS))
        script = subprocess.Popen([*POSTGRES, self.script, self.base / name], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                  env={**os.environ, "P2POS_LEASE_TOKEN": token, "P2POS_PG_MAX_AGE": "3600"})
        self.addCleanup(end, [script])
        wait_until(f"{name} is the primary", lambda: self.sql(PORTS[name], "select token from p2pos_heartbeat") == token)
        return script

    def assert_refuses(self, name: str, reason: str, max_age: int = 3600) -> None:
        refused = run([*POSTGRES, self.script, self.base / name], check=False, env={"P2POS_PG_MAX_AGE": str(max_age)})
        self.assertEqual(refused.code, 1, refused.err)
        self.assertIn(reason, refused.err)
        self.assertFalse(self.is_writable(name))

    def is_writable(self, name: str) -> bool:
        return self.sql(PORTS[name], "select pg_is_in_recovery()") == "f"

    def test_a_former_primary_is_refused_until_it_has_followed_its_successor(self) -> None:
        first = self.start_pair()
        self.assert_refuses("two", "the primary that it follows still accepts writes")
        end([first])
        second = self.hold("two")
        self.assert_refuses("one", "it is a former primary and has not replicated from a later one")
        (self.base / "one" / "standby.signal").unlink()
        self.assert_refuses("one", "it is a former primary, and another copy may have been promoted since")
        self.follow("one", "two")

        # The standby was started by pg_ctl, outside the script's process tree. It must stop all the same.
        postmaster = os.pidfd_open(int((self.base / "two" / "postmaster.pid").read_text().split()[0]))
        self.addCleanup(os.close, postmaster)
        second.kill()
        self.assertTrue(select.select([postmaster], [], [], PATIENCE)[0])
        self.hold("one")
        self.start_server("two")  # as systemd does after a power cut
        self.assertEqual(self.sql(PORTS["two"], "select pg_is_in_recovery()"), "t")

    def test_a_stale_standby_is_refused_unless_the_operator_overrides_it(self) -> None:
        end([self.start_pair()])
        wait_until("the heartbeat is old", lambda: self.sql(
            PORTS["two"], "select now() - at > '1 s' from p2pos_heartbeat") == "t")
        override = self.base / "two" / "p2pos.promote"
        override.touch()
        os.utime(override, (0, 0))
        self.assert_refuses("two", "s old (limit 0 s)", max_age=0)

        (self.base / "one" / "p2pos.promote").touch()
        self.hold("one")
        self.assertFalse((self.base / "one" / "p2pos.promote").exists())

        # After a backend crash the server restarts itself as a standby.
        os.kill(int(self.sql(PORTS["one"], "select pid from pg_stat_activity where backend_type = 'checkpointer'")),
                signal.SIGKILL)
        wait_until("it is promoted again", lambda: self.is_writable("one") and
                   (self.base / "one" / "pg_wal" / "00000003.history").exists())
