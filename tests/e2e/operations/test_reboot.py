# SPDX-License-Identifier: Apache-2.0
"""`node reboot` with simulated reboots: the reboot command only creates a file. fleet-reboot uses booted machines."""
import json
import os
import random
import re
import signal
import subprocess
import time
import unittest
import uuid
from typing import Any

from lib.abilities import needs
from lib.candidate import read_service
from lib.containers import boot_cluster
from lib.older import OLDER_RUNNER
from lib.services import Supervisor
from p2pos import (P2POSCTL, PATIENCE, ROOT, Cluster, Line, Node, find_sanitizer_report, long_test, needs_older,
                   wait_until)

Run = subprocess.Popen[str]
WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'
# The server's own /run and /var/lib, and a stub in place of every systemctl.
AS_ROOT = """set -e; mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id; mount --bind "$0/bin/systemctl" /usr/bin/systemctl
mount --bind "$0/run" /run; mount --bind "$0/lib" /var/lib; eval "$1"
"""
BACKUP_LOCK = ["shutdown:sleep", "backup\a", "nightly", "block", 34, 4242]
INHIBITED = "(PID 4242, UID 34): nightly"


def list_locks(*locks: object) -> str:
    """Returns a command that prints these inhibitor locks as busctl does, behind many that do not block."""
    delays = [["shutdown", "Unattended Upgrades Shutdown", "", "delay", 0, 1]] * 50
    return f"printf %s '{json.dumps({'type': 'a(ssssuu)', 'data': [[*delays, *locks]]})}'"


class Server:
    """A node with its reboot handler, a boot ID, and a candidate for the service `web`."""

    def __init__(self, node: Node) -> None:
        self.node, self.id, self.boots = node, node.peer_id, 0
        self.asked, self.broken, self.inhibited = (node.dir / name for name in ("asked", "broken", "inhibited"))
        self.log = node.dir / "reboot.log"
        self.busctl = node.dir / "bin/busctl"
        self.busctl.parent.mkdir()
        self.replace_busctl()
        self.start_programs()

    def replace_busctl(self, script: str = "echo 'Failed to connect to bus' >&2; exit 1") -> None:
        """By default, the server has no logind."""
        new = self.busctl.with_suffix(".new")
        new.write_text(f"#!/bin/sh\n{script}\n")
        new.chmod(0o755)
        new.replace(self.busctl)

    def start_programs(self) -> None:
        (self.node.dir / "boot_id").write_text(f"{uuid.uuid4()}\n")
        self.supervisor = Supervisor(self.node, "web", ["--require", f"test ! -e {self.broken}", "--", "sleep", "1000"])
        self.start_watcher()

    def start_watcher(self) -> None:
        handler = f"exec {P2POSCTL} node reboot --handler 'test ! -e {self.inhibited} && touch {self.asked}'"
        with self.log.open("ab") as log:
            self.watcher = subprocess.Popen(
                ["unshare", "--mount", "sh", "-c", WITH_BOOT_ID, self.node.dir / "boot_id", P2POSCTL, "--wait-daemon", "msg", "watch",
                 "--topic", "p2pos-reboot", "--from", "admins", "--exec", handler],
                stdout=log, stderr=log,
                env={**os.environ, "P2POS_SOCKET": str(self.node.socket), "PATH": f"{self.busctl.parent}:{os.environ['PATH']}"})

    def stop_watcher(self) -> None:
        """The kernel then ends the handler."""
        self.watcher.kill()
        self.watcher.wait()

    def stop_programs(self) -> None:
        self.stop_watcher()
        self.supervisor.end()

    def shut_down(self, sig: int = signal.SIGTERM) -> None:
        wait_until(f"{self.node.name} runs its reboot command", self.asked.exists)
        assert self.is_drained()
        self.stop_programs()
        self.node.stop(sig)
        self.asked.unlink()

    def boot(self) -> None:
        self.boots += 1
        self.node.start()
        self.start_programs()

    def is_drained(self) -> bool:
        return self.node.ask("node.status")["node"]["drained_at"] is not None

    def wait_log(self, text: str) -> None:
        wait_until(f"the handler logs {text!r}", lambda: text in self.log.read_text())


@needs("mounts")
class WithServers(unittest.TestCase):
    SIZE = 3

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(cls.SIZE)).form()
        cls.servers = [Server(node) for node in cls.cluster]
        for server in cls.servers:
            cls.addClassCleanup(server.stop_programs)

    def setUp(self) -> None:
        self.wait_ready()
        for server in self.servers:
            server.log.write_text("")

    def tearDown(self) -> None:
        for server in self.servers:
            self.assertIsNone(find_sanitizer_report(server.log.read_text()))
            self.assertFalse(server.asked.exists())

    def wait_ready(self) -> None:
        wait_until("all candidates are ready", lambda: all(
            (view["state"], view["standbys"]) == ("running", self.SIZE - 1) for view in (read_service(n, "web") for n in self.cluster)))

    def start(self, *args: str, sender: int = 0) -> Run:
        run = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", self.cluster[sender].socket, "--json", "node", "reboot", *args, "--yes", "--admin-key",
             self.cluster.admin_key], stdout=subprocess.PIPE, text=True))
        self.addCleanup(run.kill)
        return run

    def finish(self, run: Run, *outcomes: str, reason: str = "") -> list[dict[str, Any]]:
        out = run.communicate(timeout=2 * PATIENCE)[0]
        rows = json.loads(out)["servers"]
        self.assertEqual((run.returncode, [r["outcome"] for r in rows]), (int("failed" in outcomes), list(outcomes)), out)
        self.assertIn(reason, out)
        return rows

    def wait_next(self) -> Server:
        return wait_until("a server runs its reboot command", lambda: [s for s in self.servers if s.asked.exists()])[0]

    def find_request(self, to: Server) -> dict[str, Any]:
        listed = self.cluster[0].json("msg", "list", "--with", to.id, "--topic", "p2pos-reboot")["messages"]
        return next(m for m in listed if m["direction"] == "out")

    def list_drained(self) -> list[Server]:
        return [s for s in self.servers if s.is_drained()]


class Rolling(WithServers):
    def test_the_next_server_waits_until_the_service_is_ready_and_the_sender_goes_last(self):
        a, b, c = self.servers
        run = self.start(a.id, b.id)
        b.shut_down()
        b.broken.touch()
        b.boot()
        b.wait_log("service 'web' is not ready")
        self.finish(self.start(c.id), "failed", reason=f"another run is rebooting {b.id}")
        self.assertEqual(self.list_drained(), [])
        b.broken.unlink()
        a.shut_down(signal.SIGKILL)
        self.assertEqual(read_service(c.node, "web")["state"], "running")
        self.assertIsNone(run.poll())
        a.boot()
        self.finish(run, "rebooted", "rebooted")
        self.assertEqual(self.list_drained(), [])

    def test_a_reboot_waits_for_a_running_job(self):
        a, b, _ = self.servers
        started, gate = b.node.dir / "started", b.node.dir / "gate"
        job = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", b.node.socket, "once", "backup", "--key", "1", "--",
                                                  "sh", "-c", f"touch {started}; until test -e {gate}; do sleep 0.05; done"]))
        self.addCleanup(job.kill)
        wait_until("the job runs", started.exists)
        run = self.start(b.id)
        wait_until("the drain waits for the job", lambda: "job 'backup'" in (
            b.node.rpc("node.check", operation="drain")["drain"] or {}).get("reason", ""))
        self.assertFalse(b.asked.exists())
        gate.touch()
        b.shut_down()
        b.boot()
        self.finish(run, "rebooted")
        self.assertEqual((job.wait(PATIENCE), a.node.json("once", "--list")["jobs"][0]["outcome"]), (0, "succeeded"))

    def test_a_failed_reboot_command_undrains_and_ends_the_run(self):
        a, b, _ = self.servers
        b.inhibited.touch()
        self.addCleanup(b.inhibited.unlink)
        self.finish(self.start(a.id, b.id), "failed", "skipped", reason="not rebooted: the reboot command exited with code 1")
        self.assertEqual(self.find_request(b)["command"], {"state": "failed", "attempts": 1})
        self.assertEqual(self.list_drained(), [])
        self.assertIsNone(a.node.rpc("lease.value", lease="restart")["value"])

    def test_a_stop_before_the_reboot_command_undrains_and_frees_the_turn(self):
        a, b, _ = self.servers
        reached = b.node.dir / "reached"
        b.replace_busctl(f"{P2POSCTL} --json status | grep -q '\"drained_at\": *\"' && touch {reached} && sleep 300; exit 1")
        self.addCleanup(b.replace_busctl)
        run = self.start(b.id)
        wait_until("it has drained", reached.exists)
        self.assertEqual(self.list_drained(), [b])
        a.node.ctl("msg", "cancel", self.find_request(b)["id"], "--stop")
        self.finish(run, "failed")
        self.assertEqual(self.list_drained(), [])
        self.assertIsNone(a.node.rpc("lease.value", lease="restart")["value"])

    def test_an_inhibitor_lock_delays_the_drain(self):
        b = self.servers[1]
        b.replace_busctl(list_locks(BACKUP_LOCK))
        self.addCleanup(b.replace_busctl)
        run = self.start(b.id)
        b.wait_log("waiting: shutdown is inhibited")
        self.assertEqual(self.list_drained(), [])
        b.replace_busctl(list_locks())
        b.shut_down()
        b.boot()
        self.assertIn(f"shutdown is inhibited by 'backup\\x07' {INHIBITED}", self.finish(run, "rebooted")[0]["warnings"])

    def test_an_inhibitor_lock_after_the_drain_undrains_and_ends_the_run(self):
        a, b, _ = self.servers
        b.replace_busctl(f"{P2POSCTL} rpc call node.status --field node.drained_at | grep -q Z && {list_locks(BACKUP_LOCK)}")
        self.addCleanup(b.replace_busctl)
        rows = self.finish(self.start(a.id, b.id), "failed", "skipped", reason=INHIBITED)
        self.assertIn("not rebooted: shutdown is inhibited", rows[0]["reason"])
        self.assertEqual(self.list_drained(), [])
        self.assertIsNone(a.node.rpc("lease.value", lease="restart")["value"])

    def test_a_late_outdated_or_unsigned_request_reboots_nothing(self):
        a, b, _ = self.servers
        now = int(time.time() * 1000)
        valid = {"action": "reboot", "boot_id": (b.node.dir / "boot_id").read_text().strip(), "drained": False,
                 "start_by_ms": now + 600_000, "ready_by_ms": now + 600_000}
        key = ("--admin-key", self.cluster.admin_key)
        for change, signing, text in (({"start_by_ms": now}, key, "too late"), ({"boot_id": "earlier"}, key, '"ok": true'),
                                      ({"drained": True}, key, "undrained during this run"), ({}, (), "not signed")):
            self.assertIn(text, a.node.ctl("msg", "send", b.id, json.dumps(valid | change), "--topic", "p2pos-reboot",
                                           "--wait", "reply", *signing, check=False).out)


class Local(WithServers):
    """`node reboot` without servers. The test runs the command of p2pos-resume.service after each boot."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for s in cls.servers:
            top = s.node.dir
            for folder in "run/p2pos", "lib":
                (top / folder).mkdir(parents=True)
            (top / "run/p2pos/p2posd.sock").symlink_to(s.node.socket)
            (top / "bin/p2posctl").symlink_to(P2POSCTL)
            (top / "bin/systemctl").write_text(f"""#!/bin/sh
[ $1 = reboot ] || exec grep ^Wants= {ROOT}/packaging/systemd/p2posd.service.in
test ! -e {s.inhibited} && touch {s.asked}
""")
            (top / "bin/systemctl").chmod(0o755)

    def type(self, s: Server, line: str) -> Run:
        with s.log.open("ab") as log:
            run = self.enterContext(subprocess.Popen(
                ["unshare", "--mount", "sh", "-c", AS_ROOT, s.node.dir, line], text=True,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                env={**os.environ, "PATH": f"{s.busctl.parent}:/usr/bin:/bin"}))
        self.addCleanup(self.end, run)
        return run

    def end(self, run: Run) -> None:
        if run.poll() is None:
            os.killpg(run.pid, signal.SIGKILL)
            run.wait()

    def resume(self, s: Server) -> Run:
        unit = (ROOT / "packaging/systemd/p2pos-resume.service.in").read_text()
        return self.type(s, unit.partition("ExecStart=@bindir@/")[2])

    def reboot(self, s: Server, run: Run) -> None:
        s.shut_down()
        self.end(run)
        s.boot()

    def assert_fails(self, s: Server, run: Run, code: int, text: str) -> None:
        self.assertEqual(run.wait(PATIENCE), code, s.log.read_text())
        self.assertIn(text, s.log.read_text())

    def test_servers_that_run_the_cron_line_of_the_guide_take_turns(self):
        [line] = re.findall(r"^30 4 .* root (.*)", (ROOT / "docs/guides/operations.md").read_text(), re.M)
        a, b, c = self.servers
        self.assertEqual(self.type(c, line).wait(PATIENCE), 0)
        for s in a, b:
            (s.node.dir / "run/reboot-required").touch()
        runs = {s: self.type(s, line) for s in (a, b)}
        first = self.wait_next()
        self.assert_fails(first, self.type(first, line), 1, "a reboot of this server is in progress")
        first.broken.touch()
        self.reboot(first, runs.pop(first))
        resumed = self.resume(first)
        first.wait_log("service 'web' is not ready")
        self.assertEqual(self.list_drained(), [])
        first.broken.unlink()
        self.assertEqual(resumed.wait(PATIENCE), 0)
        [(second, run)] = runs.items()
        self.reboot(second, run)
        self.assertEqual(self.resume(second).wait(PATIENCE), 0)
        self.assertEqual((self.list_drained(), list((second.node.dir / "lib").iterdir())), ([], []))
        self.assertIsNone(c.node.rpc("lease.value", lease="restart")["value"])

    def test_the_drain_of_a_user_with_a_reason_ends_after_the_boot(self):
        b = self.servers[1]
        self.reboot(b, self.type(b, "SUDO_USER=alice p2posctl node reboot --yes --reason kernel"))
        self.assertEqual((self.resume(b).wait(PATIENCE), self.list_drained()), (0, []))

    def test_the_drain_of_an_operator_survives(self):
        b = self.servers[1]
        b.node.ctl("node", "drain", "--wait")
        self.addCleanup(b.node.ctl, "node", "undrain")
        self.reboot(b, self.type(b, "p2posctl node reboot --yes"))
        self.assertEqual(self.resume(b).wait(PATIENCE), 0)
        self.assertEqual(self.list_drained(), [b])

    def test_a_reboot_that_does_not_happen_leaves_no_drain(self):
        a, b, _ = self.servers
        for options, text in (("", "--yes"), ("--yes --admin-key @admin.key", "name the servers"),
                              ("--yes --socket /run/other", "name the servers")):
            self.assert_fails(b, self.type(b, f"p2posctl node reboot {options}"), 64, text)
        self.assertEqual(self.type(b, "p2posctl node reboot --dry-run").wait(PATIENCE), 0)
        b.inhibited.touch()
        self.addCleanup(b.inhibited.unlink)
        self.assert_fails(b, self.type(b, "p2posctl node reboot --yes"), 1, "the reboot command exited with code 1")
        self.assertEqual((self.list_drained(), list((b.node.dir / "lib").iterdir())), ([], []))
        b.replace_busctl("p2posctl rpc call node.status --field node.drained_at | grep -q Z && kill -HUP $(cat /run/pid); exit 1")
        self.addCleanup(b.replace_busctl)
        self.assert_fails(b, self.type(b, "p2posctl node reboot --yes & echo $! >/run/pid; wait $!"), 1, "was stopped")
        self.assertEqual(self.list_drained(), [])
        self.assertIsNone(a.node.rpc("lease.value", lease="restart")["value"])

    def test_an_interrupted_drain_does_not_blame_the_daemon(self):
        b = self.servers[1]
        with Line(b.node) as job:
            job.ask("lease.take", lease="job.long")
            wait_until("the job runs", lambda: b.node.rpc("lease.get", lease="job.long")["here"] == "held")
            run = self.type(b, "exec p2posctl node reboot --yes")
            wait_until("the drain waits", b.is_drained)
            run.terminate()
            self.assert_fails(b, run, 1, "was stopped")
            job.ask("lease.leave", lease="job.long")
        self.assertNotIn("journalctl", b.log.read_text())
        self.assertIn("the drain is undone", b.log.read_text())
        self.assertEqual(self.list_drained(), [])

    def test_a_reboot_inside_a_job_does_not_wait_for_itself(self):
        b = self.servers[1]
        self.addCleanup(b.node.ctl, "once", "patch", "--forget")
        run = self.type(b, "p2posctl once patch --key 1 -- p2posctl node reboot --yes")
        self.assert_fails(b, run, 1, "this command runs under job 'patch'")
        self.assertEqual(self.list_drained(), [])

    def test_the_only_candidate_of_a_service_needs_force(self):
        b = self.servers[1]
        billing = Supervisor(b.node, "billing", ["--", "sleep", "1000"])
        self.addCleanup(b.node.ctl, "service", "remove", "billing", "--yes", check=False)
        self.addCleanup(billing.end)
        wait_until("it runs", lambda: (read_service(b.node, "billing") or {}).get("state") == "running")
        self.assert_fails(b, self.type(b, "p2posctl node reboot --yes"), 1, "service 'billing' runs on this node")
        self.finish(self.start(b.id), "failed", reason="--force")
        b.inhibited.touch()
        self.addCleanup(b.inhibited.unlink)
        self.assert_fails(b, self.type(b, "p2posctl node reboot --yes --force"), 1, "the reboot command exited with code 1")
        self.finish(self.start(b.id, "--force"), "failed", reason="the reboot command exited with code 1")


@long_test
class Booted(unittest.TestCase):
    def test_a_container_that_reboots_itself_returns_to_service(self):
        witness, _, server = boot_cluster(self, 3)
        server.do("systemctl add-wants tutorial.target p2posd.service")
        server.do("systemd-run p2posctl node reboot --yes")
        self.assertEqual(server.nspawn.wait(PATIENCE), 133)  # it asks to be started again
        witness.wait("p2posctl member list --state away | grep web3")
        server.__exit__()
        server.__enter__().wait_for_boot()
        server.wait("journalctl -b -u p2pos-resume | grep 'rebooted and ready'")
        server.do("test ! -e /var/lib/p2pos-reboot.json")
        self.assertEqual(server.do("p2posctl node undrain --field changed"), "false\n")


@long_test
class Faults(WithServers):
    def test_nothing_reboots_without_consent(self):
        a = self.servers[0]
        rows = self.finish(self.start("@all", "--dry-run"), "planned", "planned", "planned")
        self.assertNotEqual(rows[0]["peer_id"], read_service(a.node, "web")["holder"])
        self.assertEqual(a.node.ctl("node", "reboot", "@all", "--admin-key", self.cluster.admin_key, check=False).code, 64)

    def test_a_server_returns_to_service_without_the_sender(self):
        a, b, _ = self.servers
        run = self.start(a.id, b.id)
        b.shut_down()
        run.kill()
        b.boot()
        b.wait_log("rebooted and ready")
        self.assertEqual(self.list_drained(), [])

    def test_a_drained_server_stays_drained_and_counts_as_absent(self):
        a, b, _ = self.servers
        b.node.ctl("node", "drain", "--wait")
        self.addCleanup(b.node.ctl, "node", "undrain")
        self.finish(self.start(a.id), "failed", reason="loses quorum")
        run = self.start(b.id)
        b.shut_down()
        b.boot()
        self.finish(run, "rebooted", reason="stays drained")
        self.assertEqual(self.list_drained(), [b])

    def test_the_run_stops_at_a_service_that_is_not_ready(self):
        a, b, _ = self.servers
        run = self.start(a.id, b.id, "--timeout", "25s")
        b.shut_down()
        b.broken.touch()
        self.addCleanup(b.broken.unlink)
        b.boot()
        self.finish(run, "failed", "skipped", reason="rebooted, but service 'web' is not ready")

    def test_the_run_stops_at_a_server_that_does_not_return(self):
        a, b, _ = self.servers
        run = self.start(a.id, b.id, "--timeout", "15s")
        b.shut_down()
        self.finish(run, "failed", "skipped", reason="has not come back")
        self.finish(self.start(a.id, b.id), "skipped", "failed", reason="offline")
        b.boot()
        wait_until("it undrains", lambda: not b.is_drained())

    def test_a_stopped_request_ends_the_run_and_can_be_repeated(self):
        a, b, _ = self.servers
        run = self.start(a.id, b.id)
        self.wait_next().asked.unlink()
        a.node.ctl("msg", "cancel", self.find_request(b)["id"], "--stop")
        self.finish(run, "failed", "skipped", reason="has ended as")
        self.assertTrue(b.node.json("node", "undrain")["changed"])
        self.finish(self.start(a.id), "failed", reason="another run")
        run = self.start(b.id)
        b.shut_down()
        b.boot()
        self.finish(run, "rebooted")

    def test_a_restart_of_the_daemon_is_no_reboot(self):
        b = self.servers[1]
        run = self.start(b.id, "--timeout", "15s")
        self.wait_next().asked.unlink()
        b.node.stop()
        b.node.start()
        self.finish(run, "failed", reason="has had no effect")
        self.assertEqual(self.list_drained(), [])


@long_test
@needs_older
class Older(WithServers):
    def test_a_server_without_the_handler_prevents_the_whole_run(self):
        _, b, c = self.servers
        c.stop_programs()
        c.node.stop()
        c.node.runner = OLDER_RUNNER
        c.node.start()
        self.cluster.wait_full()
        self.finish(self.start(b.id, c.id, "--timeout", "10s"), "skipped", "failed", reason="p2pos-reboot.service")
        self.assertIn("withdrawn", c.node.ctl("msg", "list").out)


@long_test
class Concurrent(WithServers):
    SIZE = 6

    def test_two_runs_take_down_one_server_at_a_time(self):
        """The quorum of the five voters would permit two, and the non-voting member in addition."""
        seed = int(os.environ.get("SEED") or random.randrange(1000000))
        print(f"SEED={seed}")
        rng = random.Random(seed)
        self.cluster[0].ctl("member", "role", "non-voting", self.servers[-1].id, "--admin-key", self.cluster.admin_key, "--yes")
        self.cluster.wait_voters()
        for round_ in (1, 2):
            self.wait_ready()
            ids = [s.id for s in rng.sample(self.servers, self.SIZE)]
            with Line(self.cluster[0]) as gate:  # no server gets its turn until both runs have passed their checks
                gate.ask("lease.take", lease="restart")
                wait_until("the lease is held", lambda gate=gate: gate.ask("lease.get", lease="restart")["result"]["here"] == "held")
                for server in self.servers:
                    server.log.write_text("")
                runs = [self.start(*part, sender=rng.randrange(self.SIZE)) for part in (ids[:3], ids[3:])]
                wait_until("two servers wait", lambda: sum("waiting" in s.log.read_text() for s in self.servers) == 2)
                gate.ask("lease.leave", lease="restart")
            for _ in self.servers:
                server = self.wait_next()
                if rng.random() < 0.4:  # the request is delivered again before the reboot
                    server.stop_watcher()
                    server.asked.unlink()
                    server.start_watcher()
                self.assertEqual(self.list_drained(), [server])
                server.shut_down(rng.choice((signal.SIGTERM, signal.SIGKILL)))
                self.assertFalse(any(s.is_drained() for s in self.servers if s is not server))
                server.boot()
            for run in runs:
                self.finish(run, "rebooted", "rebooted", "rebooted")
            self.assertEqual({s.boots for s in self.servers}, {round_})


@long_test
class Removed(WithServers):
    SIZE = 4

    def test_a_server_that_is_removed_during_its_turn_blocks_no_other_run(self):
        a, b, c, _ = self.servers
        self.start(b.id)
        b.shut_down()
        self.finish(self.start(c.id, "--dry-run"), "failed", reason="another run")
        a.node.ctl("member", "remove", b.id, "--admin-key", self.cluster.admin_key, "--yes")
        wait_until("the check passes", lambda: self.start(c.id, "--dry-run").wait() == 0)
