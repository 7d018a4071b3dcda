# SPDX-License-Identifier: Apache-2.0
"""--on-change with the examples of the manual and a real Redis, and what the views say until a hook has succeeded."""
import os
import pathlib
import re
import shutil
import socket
import time
import unittest
from collections.abc import Callable

from lib.addresses import CIDR, LONG_TERM, V4, AddressCase
from lib.candidate import read_service
from lib.containers import Container, boot_cluster
from lib.manual import read_example
from lib.namespaces import open_socket
from lib.resources import ResourceCase
from lib.services import Service, read_lines
from lib.sites import Process
from p2pos import ROOT, Cluster, long_test, timed, wait_until

REDIS_CONF = pathlib.Path("/etc/redis/redis.conf")


class Views(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.cluster.form()

    def wait_verdict(self, code: str):
        for node in self.cluster:
            wait_until(f"{node.name} says {code}", lambda n=node: n.rpc("node.status")["verdict"]["code"] == code)

    def test_every_member_warns_until_the_hook_succeeds_and_a_hanging_retry_delays_no_failover(self):
        a, b, c = self.cluster
        s = Service(self, "app")
        options = ["--start-timeout", "10m", "--on-change",
                   "echo $P2POS_SERVICE_STATE $P2POS_ROLE >>{dir}/runs-$NODE; . {dir}/$NODE-$P2POS_ROLE"]
        for name in "n1-standby", "n1-holder":
            (s.dir / name).touch()
        os.mkfifo(s.dir / "fifo")
        fifo = self.enterContext(open(s.dir / "fifo", "r+b", buffering=0))
        (s.dir / "n2-standby").write_text(f"read line <{s.dir}/fifo; echo no replica >&2; exit 3")
        (s.dir / "n2-holder").write_text("exit 4")
        self.addCleanup((s.dir / "n2-standby").write_text, "")
        first = s.add(a, "running", *options)
        s.add(b, "standby", *options)
        self.wait_verdict("hook_pending")
        fifo.write(b"\n")
        self.wait_verdict("hook_failed")
        self.assertIn("exited with code 3: no replica", c.ctl("service", "show", "app", check=False).out)
        self.assertIn("journalctl -u p2pos-service@app", c.ctl("explain", check=False).out)
        self.assertRegex(c.ctl("doctor", check=False).out, "WARN +service .*failing --on-change")
        self.assertIn('p2pos_service_hooks_behind{service="app"} 1', c.ctl("metrics").out)

        wait_until("the retry hangs", lambda: len(read_lines(s.dir / "runs-n2")) == 2)
        self.assertIn("can lose data on a move", a.ctl("node", "drain", "--force").err)
        self.assertEqual(first.end(), 0)
        a.ctl("node", "undrain")
        self.assertEqual(read_lines(s.dir / "runs-n1")[-1], ["STOP", "standby"])
        s.wait_starts(a, b)
        wait_until("the holder's hook fails", lambda: "code 4" in (s.wait(b, "running")["reason"] or ""))
        self.assertEqual(read_lines(s.dir / "runs-n2")[:3], [["BACKUP", "standby"]] * 2 + [["MASTER", "holder"]])
        (s.dir / "n2-holder").write_text("")
        s.add(a, "standby", *options)
        self.wait_verdict("ok")
        s.wait_starts(a, b)
        (s.dir / "runs-n2").unlink()
        c.ctl("--yes", "service", "restart", "app")
        wait_until("it runs after a restart", lambda: read_lines(s.dir / "runs-n2") == [["MASTER", "holder"]])
        (s.dir / "n2-standby").write_text("")
        c.ctl("--yes", "service", "stop", "app")
        wait_until("both know", lambda: all(read_lines(s.dir / f"runs-{n}")[-1][0] == "STOP" for n in ("n1", "n2")))


class RedisCase(AddressCase):
    SERVERS = 3

    def start_redis(self, server: int) -> Process:
        """It starts as an empty primary."""
        home = self.cluster[server].dir
        (home / "dump.rdb").unlink(missing_ok=True)
        process = self.servers[server].start_program(
            ["redis-server", "--protected-mode", "no", "--save", "", "--repl-diskless-sync-delay", 0, "--dir", home],
            home / "redis.log")
        wait_until("Redis runs", lambda: "PONG" in self.send("PING", f"10.77.0.{server + 1}"))
        return process

    def send(self, line: str, host: str = V4) -> str:
        with open_socket(self.client, socket.AF_INET, socket.SOCK_STREAM) as s:
            s.settimeout(0.2)  # a missed answer only repeats a wait
            try:
                s.connect((host, 6379))
                s.sendall(line.encode() + b"\r\n")
                return s.recv(4096).decode()
            except OSError:
                return ""

    def write(self, key: str):
        wait_until(f"{key} is written", lambda: "+OK" in self.send(f"SET {key} 1"))

    def wait_keys(self, host: str, *keys: str):
        wait_until(f"{host} has {keys}", lambda: f":{len(keys)}" in self.send(f"EXISTS {' '.join(keys)}", host))

    def adapt_example(self, page: str, service: str, path: str, text: str) -> list[str]:
        """Returns the options of the example, with its script in the test's directory."""
        script = self.cluster.dir / "script"
        script.write_text(text)
        script.chmod(0o755)
        return [o.replace("192.0.2.10/24", CIDR[V4]).replace(path, str(script)) for o in read_example(page, service)]


class Redis(RedisCase):
    def test_a_server_that_comes_back_replicates_before_the_level_is_ok(self):
        script = re.search(r"```bash\n(.*?)```", (ROOT / "docs/guides/hooks.md").read_text(), re.S)[1]
        options = self.adapt_example("hooks.md", "redis", "/usr/local/bin/redis-role", script)
        redis = [self.start_redis(0), self.start_redis(1)]
        self.supervise(0, *options, *LONG_TERM)
        self.write("a")
        self.supervise(1, *options, *LONG_TERM)
        for holder, key in (0, "b"), (1, "c"):
            self.wait_candidate(1 - holder, "standby")
            wait_until("all is well", lambda h=holder: read_service(self.cluster[1 - h], self.service)["level"] == "ok")
            self.kill(redis[holder])
            self.write(key)
            self.wait_candidate(holder, "not_ready")
            redis[holder] = self.start_redis(holder)
        self.wait_keys(V4, "a", "b", "c")


class Restarts(ResourceCase):
    def setUp(self):
        super().setUp()
        self.runs = self.tmp / "runs"
        self.hook = f"echo $P2POS_SERVICE_STATE $P2POS_CHANGE >>{self.runs}"

    def wait_runs(self, count: int):
        """Each run has ended, so that the next restart is not taken for its effect."""
        self.wait(f"{count} runs", lambda: read_lines(self.runs).count(["MASTER", "state"]) == count)
        self.wait("the hook has ended", lambda: "hook" not in read_service(self.cluster[0], self.name)["candidates"][0]["details"])

    def test_the_hook_runs_after_a_restart_that_no_check_has_failed_for(self):
        for family, host, url in (socket.AF_INET, "127.0.0.1", "localhost"), (socket.AF_INET6, "::1", "[::1]"):
            with self.subTest(host):
                try:
                    server = socket.create_server((host, 0), family=family)
                except OSError:
                    self.skipTest(f"needs {host}")
                port = server.getsockname()[1]
                self.runs.write_text("")
                self.start("--require", f"tcp://{url}:{port}", "--fall", 100, "--on-change", self.hook, "--", "sleep", "600")
                self.wait_runs(1)
                server.close()
                with socket.create_server((host, port), family=family):
                    self.wait_runs(2)
                    self.stop()
                self.assertNotIn("none", self.runs.read_text())

    def test_a_hook_that_restarts_the_application_runs_once(self):
        server = socket.create_server(("127.0.0.1", 0))
        address, fifo, checks = server.getsockname(), self.tmp / "fifo", self.tmp / "checks"
        os.mkfifo(fifo)
        self.start("--require", f"tcp://127.0.0.1:{address[1]}", "--check", f"echo >>{checks}", "--fall", 100,
                   "--on-change", f"{self.hook}; [ $P2POS_ROLE != holder ] || cat {fifo}", "--", "sleep", "600")
        with open(fifo, "w"):
            server.close()
            self.enterContext(socket.create_server(address))
        self.wait_runs(1)
        checks.write_text("")
        self.wait("further checks", lambda: len(checks.read_text()) > 1)
        self.wait_runs(1)
        self.stop()

    def test_a_repetition_is_marked_and_its_failure_is_reported(self):
        self.assert_refused(64, "--repeat-hook needs --on-change", "--repeat-hook", "1s", "--", "true")
        self.start("--on-change", f"{self.hook}; test ! -e {self.tmp}/wrong", "--repeat-hook", "100ms", "--", "sleep", "600")
        self.wait("repetitions", lambda: read_lines(self.runs).count(["MASTER", "none"]) > 1)
        (self.tmp / "wrong").touch()
        self.wait_log("the --on-change command failed")
        (self.tmp / "wrong").unlink()
        self.wait_log("the --on-change command has succeeded")
        self.stop()


class Handover(unittest.TestCase):
    def test_the_service_runs_until_its_successor_has_repeated_the_hook(self):
        self.cluster = self.enterContext(Cluster(3)).form()
        a, b, c = self.cluster
        s = Service(self, "app")
        options = ["--repeat-hook", "1h", "--on-change", "echo $NODE $P2POS_SERVICE_STATE $P2POS_HANDOVER >>{dir}/runs"]
        s.add(a, "running", *options)
        s.add(b, "standby", *options)
        for holder, standby, command in (a, b, ("service", "move", "app", b.peer_id)), (b, a, ("node", "drain")):
            wait_until("the hooks have run", lambda: s.view(c)["level"] == "ok")
            (s.dir / "runs").write_text("")
            holder.ctl(*command)
            wait_until("it has moved", lambda n=standby.name: [n, "MASTER"] in read_lines(s.dir / "runs"))
            runs = read_lines(s.dir / "runs")
            self.assertIn([standby.name, "BACKUP", "yes"], runs[:runs.index([standby.name, "MASTER"])])
        s.wait_starts(a, b, a)

    @timed
    def test_a_daemon_that_stops_hands_over_although_the_hook_fails(self):
        self.cluster = self.enterContext(Cluster(3)).form()
        a, b, _ = self.cluster
        s = Service(self, "app")
        s.add(a, "running", "--on-change", "false", term="5m")
        s.add(b, "standby", "--on-change", "false", term="5m")
        a.stop()
        s.wait_starts(a, b)


class Guide(unittest.TestCase):
    """The example as printed, with Debian's unit and configuration of Redis, and with our own units."""

    def boot(self) -> list[Container]:
        servers = boot_cluster(self, 3)
        page = (ROOT / "docs/guides/hooks.md").read_text().replace("192.0.2.10", "10.77.0.100")
        script, command = re.findall(r"```\w*\n(.*?)```", page, re.S)[:2]
        for server in servers[:2]:
            server.write("etc/redis/redis.conf", f"{REDIS_CONF.read_text()}\nbind *\nprotected-mode no\nmin-replicas-to-write 1\n")
            server.write("local/bin/redis-role", script)
            server.do("echo 'u redis -' | systemd-sysusers - && install -d -o redis /var/lib/redis /var/log/redis && "
                      "chmod +x /usr/local/bin/redis-role && systemctl start redis-server")
            server.do(command)
            server.wait("p2posctl service show redis --field state | grep -x running")
        return servers

    @unittest.skipUnless(shutil.which("redis-server") and os.access(REDIS_CONF, os.R_OK), "needs Debian's Redis")
    def test_no_restart_of_redis_loses_a_replicated_write(self):
        a, b, client = self.boot()
        for count, (holder, standby, restart) in enumerate(
                [(a, b, "systemctl kill -s KILL redis-server"), (b, a, "systemctl restart redis-server")], 1):
            holder.wait("p2posctl service show redis --field level | grep -x ok")  # without a standby, it would stay
            client.wait(f"timeout 2 redis-cli -e -h 10.77.0.100 SET key{count} 1")
            standby.wait(f"redis-cli DBSIZE | grep -x {count}")
            holder.do(restart)
            holder.wait("redis-cli ROLE | grep -x connected")
            self.assertEqual(client.do("redis-cli -e -h 10.77.0.100 DBSIZE"), f"{count}\n")

        a.wait("p2posctl service show redis --field level | grep -x ok")
        client.do("redis-cli -e -h 10.77.0.100 SET order 42")
        b.do("systemctl restart redis-server")
        b.wait("p2posctl service move redis >>/run/moves 2>&1")
        self.assertNotIn("can lose data", b.do("cat /run/moves"))
        b.wait("redis-cli ROLE | grep -x master")
        self.assertEqual(client.do("redis-cli -e -h 10.77.0.100 GET order"), "42\n")

        a.wait("p2posctl service show redis --field level | grep -x ok")
        a.do("redis-cli -e REPLICAOF NO ONE")  # only a repetition can see this
        a.wait("redis-cli ROLE | grep -x slave")


# As in many published configurations, a standby waits for the new primary before it follows.
NOTIFY = """#!/bin/sh
case $(ip -o address show eth0) in *10.77.0.1/*) n=1 ;; *) n=2 ;; esac
echo "$*" >>{dir}/calls-$n
case $3 in
MASTER) redis-cli REPLICAOF NO ONE ;;
BACKUP) [ ! -e {dir}/slow ] || sleep 15; redis-cli REPLICAOF 10.77.0.$((3 - n)) 6379 ;;
esac
"""
KEEPALIVED = """
global_defs {{
    script_user root
}}
vrrp_script redis {{
    script "/usr/bin/redis-cli ping"
    interval 1
    fall 2
}}
vrrp_instance VI_1 {{
    interface eth0
    virtual_router_id 7
    priority 100
    nopreempt
    virtual_ipaddress {{
        {address}
    }}
    track_script {{
        redis
    }}
    notify {dir}/script
}}
"""


class NotifyScript(RedisCase):
    """The same script and faults under both programs."""

    def setUp(self):
        super().setUp()
        self.options = self.adapt_example("keepalived.md", "cache", "/etc/keepalived/notify.sh",
                                          NOTIFY.format(dir=self.cluster.dir))
        for name in "calls-1", "calls-2", "slow":
            (self.cluster.dir / name).unlink(missing_ok=True)

    def start_keepalived(self, server: int) -> Process:
        config = self.cluster[server].dir / "keepalived.conf"
        config.write_text(KEEPALIVED.format(dir=self.cluster.dir, address=CIDR[V4]))
        process = self.servers[server].start_program(
            ["keepalived", "-nlP", "-f", config, "-p", f"{config}.pid", "-r", f"{config}.vrrp"],
            config.with_suffix(".log"))
        self.addCleanup(self.end, process)
        return process

    def expect_calls(self, server: int, states: str):
        path = self.cluster.dir / f"calls-{server + 1}"
        wait_until(states, lambda: len(read_lines(path)) >= len(states.split()))
        self.assertEqual(read_lines(path), [["INSTANCE", "VI_1", state, "100"] for state in states.split()])

    def measure_outage(self, fault: str, key: str):
        began = time.monotonic()
        self.write(key)
        print(f"{self._testMethodName}: writes resumed {time.monotonic() - began:.1f} s after {fault}")

    def run_faults(self, start: Callable[[int], Process]):
        redis = [self.start_redis(0), self.start_redis(1)]
        first = start(0)
        self.expect_calls(0, "BACKUP MASTER")
        self.write("a")
        start(1)
        self.wait_keys("10.77.0.2", "a")
        (self.cluster.dir / "slow").touch()
        self.kill(redis[0])
        self.measure_outage("Redis died", "b")
        self.start_redis(0)
        self.wait_keys("10.77.0.1", "a", "b")
        for link in "eth1", "eth0":
            self.ip(1, f"link set {link} down")
            self.addCleanup(self.ip, 1, f"link set {link} up")
        self.measure_outage("the server was unplugged", "c")
        self.wait_keys(V4, "a", "b", "c")
        self.end(first)
        self.expect_calls(0, "BACKUP MASTER FAULT BACKUP MASTER STOP")
        self.expect_calls(1, "BACKUP MASTER FAULT")
        (self.cluster.dir / "slow").unlink()

    @long_test
    @timed
    def test_keepalived(self):
        self.run_faults(self.start_keepalived)

    @long_test
    @timed
    def test_p2pos(self):
        self.run_faults(lambda server: self.supervise(server, *self.options))
