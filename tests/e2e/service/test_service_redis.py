# SPDX-License-Identifier: Apache-2.0
"""The Redis example of the hooks guide, under random faults and moves while a client writes. Needs root.

A planned move loses no acknowledged write, and a failure loses none that the replica had. Set SEED for another order.
"""
import os
import random
import re
import shlex
import shutil
import signal
import socket
import threading
import unittest

from lib.addresses import CIDR, LONG_TERM, V4, AddressCase
from lib.candidate import read_service, wait_service
from lib.manual import read_example
from lib.namespaces import open_socket
from lib.sites import Process
from p2pos import PATIENCE, ROOT, long_test, run, wait_until

GUIDE = (ROOT / "docs/guides/hooks.md").read_text()
SEED = int(os.environ.get("SEED", "1"))
# On a replica, this silently drops what the primary sends.
CUT = ("add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "
       "add rule ip cut in ip saddr != 127.0.0.1 tcp sport 6379 drop")


class Writer(threading.Thread):
    """Adds ascending numbers to a set at the virtual IP, and records those that Redis acknowledges."""

    def __init__(self, netns: str):
        super().__init__()
        self.netns, self.number = netns, 0
        self.acknowledged: list[int] = []
        self.ended = threading.Event()

    def run(self):
        while not self.ended.wait(0.01):
            with open_socket(self.netns, socket.AF_INET, socket.SOCK_STREAM) as s:
                s.settimeout(0.5)  # a write without an answer only does not count
                try:
                    s.connect((V4, 6379))
                    while not self.ended.wait(0.001):
                        self.number += 1
                        s.sendall(b"SADD numbers %d\r\n" % self.number)
                        if s.recv(4096) != b":1\r\n":
                            break
                        self.acknowledged.append(self.number)
                except OSError:
                    pass

    def end(self):
        self.ended.set()
        self.join()


@unittest.skipUnless(shutil.which("redis-server"), "needs Redis")
class Pair(AddressCase):
    SERVERS = 3

    def setUp(self):
        super().setUp()
        script = self.cluster.dir / "redis-role"
        script.write_text(re.findall(r"```bash\n(.*?)```", GUIDE, re.S)[0].replace("timeout 2", "timeout 5"))  # a busy host stalls
        script.chmod(0o755)
        self.before_confirmation, self.after_confirmation = self.cluster.dir / "before", self.cluster.dir / "after"
        self.before_confirmation.write_text("")
        self.after_confirmation.write_text("")
        hook = (f'[ -z "$P2POS_HANDOVER" ] || sh {self.before_confirmation}; '
                f'{script} && if [ "$P2POS_HANDOVER" ]; then sh {self.after_confirmation}; fi')
        self.options = [o.replace("192.0.2.10/24", CIDR[V4]).replace("/usr/local/bin/redis-role", hook)
                        for o in read_example("hooks.md", "redis")] + list(LONG_TERM)
        self.redis = [self.start_redis(0), self.start_redis(1)]
        self.supervisors = [self.supervise(0, *self.options)]
        self.wait_candidate(0, "running")
        self.supervisors.append(self.supervise(1, *self.options))
        self.holder, self.checked = 0, 0
        self.kept: set[int] = set()
        self.writer = Writer(self.client)
        self.writer.start()
        self.addCleanup(self.writer.end)
        self.addCleanup(self.heal)

    def start_redis(self, server: int, is_empty: bool = True) -> Process:
        """By default it starts empty, and a replica would copy that without the usual delay."""
        home = self.cluster[server].dir
        if is_empty:
            shutil.rmtree(home / "redis", ignore_errors=True)
            (home / "redis").mkdir()
        return self.servers[server].start_program(
            ["redis-server", "--protected-mode", "no", "--repl-diskless-sync-delay", 0, "--appendonly", "yes",
             "--min-replicas-to-write", 1, "--dir", home / "redis"], home / "redis.log")

    def read_numbers(self, server: int) -> set[int]:
        words = run(["redis-cli", "SMEMBERS", "numbers"], netns=self.net.names[server], check=False).out.split()
        return {int(word) for word in words if word.isdigit()}

    def cut(self):
        self.nft(1 - self.holder, CUT)
        self.wait_writes()

    def cut_at_handover(self):
        """An earlier cut could leave the holder without a standby, and it would then not wait."""
        self.before_confirmation.write_text(f"nft '{CUT}'")

    def heal(self):
        self.before_confirmation.write_text("")
        for server in 0, 1:
            self.nft(server, "add table ip cut; delete table ip cut")

    def wait_writes(self):
        count = len(self.writer.acknowledged)
        wait_until("the client writes", lambda: len(self.writer.acknowledged) > count + 20)

    def settle(self, is_planned: bool = True):
        """Verifies the writes so far, and waits until the standby has them."""
        self.wait_candidate(self.holder, "running")
        self.wait_candidate(1 - self.holder, "standby")
        wait_until("the hooks have succeeded", lambda: all(
            "hook" not in (c["details"] or {}) for c in read_service(self.cluster[2], self.service)["candidates"]))
        wait_service(self.cluster, self.service, holder=self.cluster[self.holder].peer_id, standbys=1)
        if not is_planned:
            self.checked = len(self.writer.acknowledged)
        self.wait_writes()
        count = len(self.writer.acknowledged)
        self.kept |= set(self.writer.acknowledged[self.checked:count])
        self.checked = count
        self.assertEqual(sorted(self.kept - self.read_numbers(self.holder)), [])
        wait_until("the replica has them", lambda: self.kept <= self.read_numbers(1 - self.holder))

    def restart_redis(self, server: int):
        self.kill(self.redis[server])
        self.redis[server] = self.start_redis(server)

    def crash_holder(self):
        self.restart_redis(self.holder)
        self.holder = 1 - self.holder
        self.settle(is_planned=False)

    def restart_holder(self):
        self.redis[self.holder].terminate()
        self.redis[self.holder].wait(PATIENCE)
        self.redis[self.holder] = self.start_redis(self.holder, is_empty=False)
        self.holder = 1 - self.holder
        self.settle()

    def crash_holder_and_its_supervisor(self):
        """As in a reboot that is shorter than the term."""
        self.kill(self.supervisors[self.holder])
        self.restart_redis(self.holder)
        self.supervisors[self.holder] = self.supervise(self.holder, *self.options)
        self.holder = 1 - self.holder
        self.settle(is_planned=False)

    def freeze_holder(self):
        redis = self.redis[self.holder]
        redis.send_signal(signal.SIGSTOP)
        try:
            self.wait_candidate(1 - self.holder, "running")
        finally:
            redis.send_signal(signal.SIGCONT)
        self.holder = 1 - self.holder
        self.settle(is_planned=False)

    def crash_standby_and_move(self):
        self.restart_redis(1 - self.holder)
        if self.cluster[2].ctl("service", "move", self.service, check=False).code == 0:
            self.holder = 1 - self.holder
        self.settle()

    def move(self):
        self.cluster[2].ctl("service", "move", self.service)
        self.holder = 1 - self.holder
        self.settle()

    def move_and_cut(self):
        """The link fails just after the replica has confirmed that it has every write."""
        self.after_confirmation.write_text(f"nft '{CUT}'")
        self.cluster[2].ctl("service", "move", self.service)
        self.after_confirmation.write_text("")
        self.heal()
        self.holder = 1 - self.holder
        self.settle()

    def cut_and_move(self):
        self.cut()
        answer = self.cluster[2].ctl("service", "move", self.service, check=False)
        self.assertRegex(answer.err, "keeps it: the standby has not confirmed|no ready standby|no standby")
        self.assertNotEqual(answer.code, 0)
        self.wait_writes()
        self.heal()
        self.settle()

    def drain(self):
        self.cluster[self.holder].ctl("node", "drain", "--wait")
        self.cluster[self.holder].ctl("node", "undrain")
        self.holder = 1 - self.holder
        self.settle()

    def cut_and_drain(self):
        self.cut_at_handover()
        self.cluster[self.holder].ctl("node", "drain", "--force")
        self.wait_candidate(1 - self.holder, "not_ready", "not synchronized")
        self.heal()
        self.wait_candidate(1 - self.holder, "running")
        self.cluster[self.holder].ctl("node", "undrain")
        self.holder = 1 - self.holder
        self.settle()

    def restart_service(self):
        self.cluster[2].ctl("--yes", "service", "restart", self.service)
        self.settle()

    def cut_and_stop_supervisor(self):
        self.cut_at_handover()
        self.supervisors[self.holder].terminate()
        self.wait_candidate(1 - self.holder, "not_ready", "not synchronized")
        self.heal()
        self.assertEqual(self.supervisors[self.holder].wait(PATIENCE), 0)
        self.supervisors[self.holder] = self.supervise(self.holder, *self.options)
        self.holder = 1 - self.holder
        self.settle()

    def run_steps(self, repetitions: int):
        steps = [self.crash_holder, self.crash_holder_and_its_supervisor, self.crash_standby_and_move, self.move,
                 self.move_and_cut, self.cut_and_move, self.drain, self.cut_and_drain, self.restart_service,
                 self.cut_and_stop_supervisor, self.freeze_holder, self.restart_holder] * repetitions
        random.Random(SEED).shuffle(steps)
        self.settle()
        for step in steps:
            print(f"SEED={SEED}: {step.__name__}")
            step()


class Replica(Pair):
    @long_test
    def test_a_replica_that_accepts_no_client_is_the_last_choice(self):
        self.settle()
        run(["redis-cli", "-e", "CONFIG", "SET", "bind", "127.0.0.1"], netns=self.net.names[1])
        wait_until("the probes fail", lambda: any(
            c["last_choice"] for c in read_service(self.cluster[2], self.service)["candidates"]))

    def test_a_move_waits_for_a_replica_that_has_just_restarted(self):
        self.settle()
        run(["redis-cli", "-e", "CONFIG", "SET", "repl-diskless-sync-delay", "4"], netns=self.net.names[0])
        self.restart_redis(1)
        wait_until("the hook runs", lambda: any("may lack the data until" in (c["reason"] or "")
                                                for c in read_service(self.cluster[2], self.service)["candidates"]))
        self.move()

    def test_an_empty_replica_takes_over_only_once_the_last_holder_is_given_up(self):
        self.settle()
        self.assertEqual(self.end(self.supervisors[1]), 0)
        self.restart_redis(1)
        self.assertEqual(self.end(self.supervisors[0]), 0)
        self.supervise(1, *self.options)
        self.wait_candidate(1, "not_ready", "may lack the data of the last holder")
        command, = re.findall(r"`sudo p2posctl (rpc call service.forget [^`]*)`", GUIDE)
        self.cluster[1].ctl(*shlex.split(command.replace("redis", self.service).replace("NODE", self.cluster[0].peer_id)))
        self.wait_candidate(1, "running")

    def test_a_restart_keeps_every_write_that_a_stale_replica_lacks(self):
        self.settle()
        self.cut()
        self.wait_candidate(1, "not_ready", "not synchronized")
        wait_until("the holder may not restart", lambda: self.cluster[0].ctl("can", "restart", "--hold=0", check=False).code == 1)
        wait_until("the holder knows", lambda: read_service(self.cluster[0], self.service)["standbys"] == 0)
        self.kill(self.redis[0])
        self.redis[0] = self.start_redis(0, is_empty=False)
        self.heal()
        self.settle()

    @long_test
    def test_a_replica_of_an_earlier_run_of_redis_is_not_synchronized(self):
        """It has not noticed that its connection is dead, and its offset is higher than that of the new run."""
        self.settle()
        self.nft(1, CUT.replace("tcp sport 6379", f"tcp sport 6379 tcp dport {self.find_replica_port()}"))
        self.wait_candidate(1, "not_ready", "not synchronized")
        self.writer.end()
        self.kill(self.redis[0])
        self.redis[0] = self.start_redis(0, is_empty=False)
        wait_until("it is promoted", lambda: "replica" in run(["redis-cli", "ACL", "USERS"], netns=self.net.names[0], check=False).out)
        primary = run(["redis-cli", "ROLE"], netns=self.net.names[1]).out.split()[1]
        hook = run(["env", "P2POS_SERVICE_STATE=BACKUP", "P2POS_HOLDER=x", f"P2POS_HOLDER_ADDRESS={primary}", self.cluster.dir / "redis-role"],
                   netns=self.net.names[1], check=False)
        runs = {re.findall(r"master_replid:(\w+)", run(["redis-cli", "INFO", "replication"], netns=netns).out)[0]
                for netns in self.net.names[:2]}
        if hook.code or len(runs) > 1:  # otherwise it has reconnected meanwhile, as it may on a slow machine
            self.assertEqual((hook.code, hook.err), (1, "not synchronized\n"))

    def find_replica_port(self) -> str:
        clients = run(["redis-cli", "CLIENT", "LIST", "TYPE", "replica"], netns=self.net.names[0]).out
        return re.findall(r" addr=\S+:(\d+)", clients)[0]


class Faults(Pair):
    """It has its own cluster. A crashed supervisor's address would pass for that of an earlier test's service."""

    def test_each_fault_and_move_once(self):
        self.run_steps(1)


class LongFaults(Pair):
    @long_test
    def test_a_long_sequence(self):
        self.run_steps(5)
