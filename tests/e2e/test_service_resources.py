# SPDX-License-Identifier: Apache-2.0
"""Health checks, OCF agents, the watchdog and systemd units under `service run`.

The agents are those of Debian's resource-agents, in private network and mount namespaces. The watchdog is emulated by
fault_watchdog.c. The units run in a container with a real systemd. Where a test needs a second candidate, it is a
`lease run` on another node, which notes what it finds when it gets the lease.
"""
import http.server
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Callable

import advice
from certificates import Authority
from p2pos import (BUILD, P2POSCTL, PATIENCE, ROOT, Cluster, Failed, Net, fault_library, find_sanitizer_report, run,
                   wait_until)
from test_tutorial import Container

# An agent whose actions obey files in the directory `dir`, and which logs them there.
AGENT = """#!/bin/sh
[ "$1" != meta-data ] || { echo '<parameters><parameter unique="1" name="dir"/><parameter name="note"/>'; exit 0; }
cd "$OCF_RESKEY_dir" || exit 6
echo "$1 $OCF_RESKEY_note" >>actions
[ ! -e "hang-$1" ] || { echo $$ >pid; exec sleep 600; }
[ ! -e "fail-$1" ] || { echo "ocf-exit-reason:target is busy" >&2; echo noise >&2; exit 1; }
"""


class Process(subprocess.Popen[bytes]):
    log: pathlib.Path


class Case(unittest.TestCase):
    NODES = 1
    cluster: Cluster

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.NODES)).form()

    def setUp(self):
        self.tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-resources-"))).resolve()
        self.name = "s" + str(sorted(dir(type(self))).index(self._testMethodName))
        self.env = {}
        self.prefix = []

    def command_line(self, node: int, *args: object) -> list[object]:
        return [*self.prefix, P2POSCTL, "--socket", self.cluster[node].socket, *args]

    def spawn(self, argv: list[object], env: dict[str, str] | None = None) -> Process:
        with tempfile.NamedTemporaryFile(dir=self.tmp, suffix=".log", delete=False) as log:
            process = Process(list(map(str, argv)), env={**os.environ, **(env or {})},
                              stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        process.log = pathlib.Path(log.name)
        self.addCleanup(self.end, process)
        return process

    def end(self, process: Process) -> None:
        process.kill()
        process.wait()
        self.assertIsNone(find_sanitizer_report(process.log.read_text()))

    def start(self, *options: object) -> None:
        self.supervisor = self.spawn(self.command_line(0, "service", "run", self.name, *options), self.env)

    def stop(self):
        self.supervisor.terminate()
        self.assertEqual(self.supervisor.wait(PATIENCE), 0, self.log())

    def log(self) -> str:
        return self.supervisor.log.read_text()

    def wait(self, what: str, probe: Callable[[], object]) -> object:
        try:
            return wait_until(what, probe, pause=0.05)
        except Failed as e:
            raise Failed(f"{e}\n{self.log()}") from None

    def wait_log(self, text: str) -> None:
        self.wait(text, lambda: text in self.log())

    def wait_running(self) -> None:
        self.wait_log(": running")

    def assert_refused(self, code: int, text: str, *options: object) -> str:
        answer = run(self.command_line(0, "service", "run", self.name, *options), env=self.env, check=False)
        self.assertIn(text, answer.err)
        self.assertEqual(answer.code, code, answer.err)
        return answer.err

    def start_rival(self, script: str) -> Callable[[], str]:
        """Waits for the lease on the second node. Returns a function that waits for the output of the script."""
        node = self.cluster[1]
        rival = self.spawn([P2POSCTL, "--socket", node.socket, "-q", "lease", "run", self.name, "--", "sh", "-c",
                            f"{{ {script}; }} >{self.tmp}/rival"])
        self.wait("the rival waits", lambda: node.json("lease", "show", self.name)["here"] == "waiting")

        def finish() -> str:
            self.wait("the rival gets the lease", lambda: rival.poll() is not None)
            return (self.tmp / "rival").read_text().strip()
        return finish

    def install_agent(self) -> str:
        """Returns the argument of --ocf."""
        path = self.tmp / "resource.d/test/Files"
        path.parent.mkdir(parents=True)
        path.write_text(AGENT)
        path.chmod(0o755)
        (self.tmp / "actions").touch()
        self.env.update(OCF_ROOT=str(self.tmp), HA_RSCTMP=str(self.tmp))
        return f"test:Files,dir={self.tmp}"

    def actions(self) -> list[str]:
        return [line.split()[0] for line in (self.tmp / "actions").read_text().splitlines()]


class Checks(Case):
    def test_https_follows_the_status_and_accepts_any_certificate(self):
        class Handler(http.server.BaseHTTPRequestHandler):
            status = 503

            def do_GET(self):
                self.send_response(Handler.status)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        Authority(self.tmp).sign(self.tmp / "cert", self.tmp / "key", "DNS:www.example.org")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.tmp / "cert", self.tmp / "key")
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.start("--ready", f"https://127.0.0.1:{server.server_port}/", "--", "sleep", "600")
        self.wait_log("HTTP status 503")
        Handler.status = 200
        self.wait_running()
        self.stop()

    def test_a_check_that_hangs_or_floods_names_the_cause_and_leaves_nothing(self):
        lock, mode = self.tmp / "lock", self.tmp / "mode"
        mode.write_text(f"setsid flock -s {lock} sh -c 'touch {self.tmp}/ran; sleep 600' & sleep 600")
        self.start("--ready", f". {mode}", "--check-timeout", "1s", "--", "sleep", "600")
        self.wait_log("timed out after 1 s")
        self.wait("the detached process has run", (self.tmp / "ran").exists)
        self.end(self.supervisor)
        run(["flock", lock, "true"])
        self.start("--ready", "yes", "--check-timeout", "1m", "--", "sleep", "600")
        self.wait_log("printed more than 1 MiB")
        self.stop()
        self.assertNotIn("running", self.log())

    def test_a_rank_that_is_no_number_keeps_the_service_from_starting(self):
        self.start("--rank", "echo 0/3000060", "--check-timeout", "1m", "--", "sleep", "600")
        self.wait_log("not a whole number: 0/3000060")
        self.stop()

    def test_a_hook_may_start_a_daemon(self):
        fifo = self.tmp / "fifo"
        os.mkfifo(fifo)
        self.start("--on-change", f"! mkdir {self.tmp}/ran || {{ timeout 600 sh -c 'echo alive >{fifo}' & }}",
                   "--", "sleep", "600")
        self.wait_running()
        self.stop()
        self.assertEqual(run(["cat", fifo]).out, "alive\n")

    def test_a_malformed_check_is_refused(self):
        self.assert_refused(64, "--check must have the form tcp://HOST:PORT", "--check", "tcp://127.0.0.1", "--", "true")


class Agents(Case):
    @advice.runs("the requirements are in docs/guides/service-resources.md")
    def test_a_missing_agent_points_to_the_manual(self):
        error = self.assert_refused(66, "no such agent", "--ocf", "heartbeat:Missing", "--no-fencing")
        self.assertIn("resource-agents", (ROOT / error.split()[-1]).read_text())
        advice.heeded(error)

    def test_bad_arguments_name_the_cause(self):
        agent = self.install_agent()
        for code, text, argument in (
                (64, "must begin with PROVIDER:AGENT", "Files"),
                (64, "must begin with PROVIDER:AGENT", "test:../test/Files"),
                (64, "'noatime' is not KEY=VALUE", f"{agent},note=ro,noatime"),
                (64, "no parameter 'di'; it has dir note", f"{agent},di=1"),
                (64, "stop.timeout=soon must be a duration", f"{agent},stop.timeout=soon"),
                (69, "validate-all exited with code 6 (not configured)", "test:Files,dir=/nonexistent")):
            with self.subTest(argument):
                self.assert_refused(code, text, "--ocf", argument, "--no-fencing")
        self.assert_refused(64, "--no-fencing", "--ocf", agent)
        self.assertEqual(self.actions(), [])

    def test_a_stop_that_fails_keeps_the_lease_until_it_succeeds(self):
        self.start("--ocf", self.install_agent() + r",note=ro\,noatime", "--no-fencing")
        self.wait_running()
        self.assertEqual(self.actions()[:3], ["validate-all", "stop", "start"])
        self.assertIn("start ro,noatime\n", (self.tmp / "actions").read_text())
        (self.tmp / "fail-stop").touch()
        self.supervisor.terminate()
        self.wait_log("stop exited with code 1 (generic error): target is busy")
        self.wait("the stop is repeated", lambda: self.actions().count("stop") >= 3)
        self.assertEqual(self.cluster[0].json("lease", "show", self.name)["here"], "held")
        (self.tmp / "fail-stop").unlink()
        self.assertEqual(self.supervisor.wait(PATIENCE), 0)

    def test_a_start_that_hangs_is_killed_before_the_stop(self):
        (self.tmp / "hang-start").touch()
        self.start("--ocf", self.install_agent(), "--no-fencing")
        pid = self.wait("start", lambda: (self.tmp / "pid").exists() and (self.tmp / "pid").read_text().strip())
        self.stop()
        self.assertFalse(os.path.exists(f"/proc/{pid}"))
        self.assertEqual(self.actions()[-2:], ["start", "stop"])

    def test_leftovers_stop_one_after_the_other_in_reverse_order(self):
        agent = self.install_agent()
        (self.tmp / "fail-stop").touch()
        self.start("--ocf", f"{agent},note=first", "--ocf", f"{agent},note=second", "--no-fencing")
        self.wait("the stop is repeated", lambda: self.actions().count("stop") >= 2)
        self.assertNotIn("stop first", (self.tmp / "actions").read_text())
        (self.tmp / "fail-stop").unlink()
        self.wait_running()
        self.stop()

    def test_dummy_ipaddr2_and_filesystem_of_resource_agents(self):
        net = self.enterContext(Net(1))
        if not os.path.exists("/usr/lib/ocf/resource.d/heartbeat/Dummy"):
            self.skipTest("needs the package resource-agents")
        holder = self.spawn(["ip", "netns", "exec", net.names[0], "unshare", "--mount", "--propagation", "private",
                             "sh", "-c", "mount -t tmpfs tmpfs /run && echo ready && exec sleep 600"])
        wait_until("the namespaces", lambda: "ready" in holder.log.read_text())
        self.prefix = ["nsenter", "--target", str(holder.pid), "--net", "--mount"]
        point, image = self.tmp / "point", self.tmp / "image"
        point.mkdir()
        run(["mkfs.ext4", "-q", image, "2M"])
        device = run(["losetup", "--find", "--show", image], check=False).out.strip()
        if device:
            self.addCleanup(run, ["losetup", "--detach", device])
        source = f"device={device},fstype=ext4" if device else "device=tmpfs,fstype=tmpfs"

        def is_present() -> list[bool]:
            return ["10.77.0.100/" in run([*self.prefix, "ip", "-brief", "address"]).out,
                    str(point) in run([*self.prefix, "cat", "/proc/mounts"]).out, (self.tmp / "dummy").exists()]

        self.start("--ocf", f"heartbeat:Filesystem,{source},directory={point}",
                   "--ocf", "heartbeat:IPaddr2,ip=10.77.0.100,arp_count=1,arp_bg=false",
                   "--ocf", f"heartbeat:Dummy,state={self.tmp}/dummy,monitor.interval=1s", "--no-fencing", "--term", "1m")
        self.wait_running()
        self.assertEqual(is_present(), [True] * 3)
        (self.tmp / "dummy").unlink()
        self.wait_log("monitor exited with code 7 (not running)")
        self.stop()
        self.assertEqual(is_present(), [False] * 3)


class Watchdog(Case):
    NODES = 3

    def setUp(self):
        super().setUp()
        self.device = self.tmp / "emulated"
        self.device.touch()
        (self.tmp / "nowayout").write_text("0\n")
        (self.tmp / "state").write_text("inactive\n")
        self.env = {**fault_library(), "P2POS_FAULT_WATCHDOG": str(self.tmp)}

    def is_armed(self) -> bool:
        return (self.tmp / "state").read_text() == "active\n"

    def feeds(self) -> list[tuple[int, float]]:
        """The timeout and the time of each restart of the timer."""
        rows = [line.split() for line in self.device.read_text().split("\n")[:-1] if line]
        return [(int(row[1]), float(row[2])) for row in rows if row[0] in ("feed", "enable")]

    def assert_reset_precedes(self, uptime: str) -> None:
        """Also if the device is closed just before the reset, which restarts the timer."""
        timeout, fed_at = self.feeds()[-1]
        self.assertTrue(self.is_armed())
        self.assertIn("\n\n", self.device.read_text(), "a write must cancel the magic close of an earlier user")
        self.assertLess(fed_at + 2 * timeout, float(uptime.split()[0]))

    def test_it_is_armed_before_the_start_and_until_a_confirmed_stop(self):
        self.start("--watchdog", self.device, "--ocf", self.install_agent(), "--", "sh", "-c",
                   f"cp {self.tmp}/state {self.tmp}/seen; exec sleep 600")
        self.wait("the command", lambda: (self.tmp / "seen").exists() and (self.tmp / "seen").read_text() == "active\n")
        (self.tmp / "fail-stop").touch()
        self.supervisor.terminate()
        self.wait_log("target is busy")
        count = len(self.feeds())
        self.wait("it is fed while the lease is held", lambda: len(self.feeds()) > count + 1)
        self.assertTrue(self.is_armed())
        (self.tmp / "fail-stop").unlink()
        self.assertEqual(self.supervisor.wait(PATIENCE), 0)
        self.assertFalse(self.is_armed())

    def test_a_frozen_and_then_killed_supervisor_resets_the_machine_in_time(self):
        options = ("--watchdog", self.device, "--ocf", self.install_agent())
        self.start(*options)
        self.wait_running()
        rival = self.start_rival("cat /proc/uptime")
        self.supervisor.send_signal(signal.SIGSTOP)
        self.assert_reset_precedes(rival())

        self.end(self.supervisor)
        requests = self.device.read_text()
        self.start(*options)
        self.wait_log("armed by another program, or by a supervisor that was killed")
        self.stop()
        self.assertEqual(self.device.read_text(), requests)

    def test_a_stuck_resource_resets_the_machine_before_the_lease_moves(self):
        self.start("--watchdog", self.device, "--ocf", self.install_agent())
        self.wait_running()
        rival = self.start_rival("cat /proc/uptime")
        (self.tmp / "fail-stop").touch()
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.assert_reset_precedes(rival())

    def test_a_device_that_cannot_guarantee_the_reset_makes_the_node_not_ready(self):
        def assert_not_ready(reason: str) -> None:
            self.start("--watchdog", self.device, "--", "sleep", "600")
            self.wait_log(reason)
            self.stop()
            self.assertIn("not ready", self.log())
            self.assertNotIn("starting", self.log())
            self.assertFalse(self.is_armed())

        (self.tmp / "nowayout").unlink()
        assert_not_ready("not a watchdog")
        (self.tmp / "nowayout").write_text("1\n")
        assert_not_ready("nowayout")
        self.assertEqual(self.device.read_text(), "", "opening it would arm it")
        (self.tmp / "nowayout").write_text("0\n")
        self.env["P2POS_FAULT_WATCHDOG_MIN"] = "15"
        assert_not_ready("shortest timeout is 15 s, and at most 4 s fit")
        self.env["P2POS_FAULT_WATCHDOG_MIN"] = "4"
        assert_not_ready("shortest timeout is 4 s, which needs --stop-margin 5s and --term 12s")
        self.start("--watchdog", self.device, "--stop-margin", "5s", "--term", "12s", "--", "sleep", "600")
        self.wait_running()
        self.stop()

    def test_a_missing_device_and_a_short_term_are_refused(self):
        self.assert_refused(66, "No such file", "--watchdog", self.tmp / "missing", "--", "true")
        self.assert_refused(64, "--stop-margin of at least", "--watchdog", self.device, "--term", "1s", "--", "true")


# The part ignores SIGTERM, and systemd would spare its process. It holds a lock for as long as it lives.
UNITS = {
    "app.service": "[Unit]\nWants=part.service\n[Service]\nExecStart=sleep 600\nRestart=always\n"
                   "[Install]\nWantedBy=multi-user.target\n",
    "part.service": "[Unit]\nPartOf=app.service\n[Service]\nKillMode=process\n"
                    "ExecStart=sh -c 'trap \"\" TERM; flock /lock sleep 600 & trap - TERM; exec sleep 600'\n",
    "slow.service": "[Service]\nExecStart=flock /lock sleep 600\nExecStop=sleep 600\nTimeoutStopSec=1h\nRestart=always\n",
    "late@.service": "[Unit]\nPartOf=app.service\n[Service]\nExecStart=sleep 600\n",
    "many@.target": "[Unit]\nPartOf=app.service\n",
    "broken.service": "[Service]\nType=oneshot\nExecStart=false\n",
    "effect.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\nExecStop=false\n",
    "manual.service": "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=sleep 600\n",
}


class Units(Case):
    """The cluster runs outside the container, and its directory is the container's root."""
    NODES = 3
    root: pathlib.Path
    machine: Container

    @classmethod
    def setUpClass(cls):
        net = cls.enterClassContext(Net(1))
        super().setUpClass()
        cls.root = cls.cluster.dir
        cls.root.chmod(0o755)
        tmp = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="p2pos-units-")))
        (tmp / "bin").mkdir()
        (tmp / "lib/systemd/system").mkdir(parents=True)
        shutil.copy(BUILD / "p2posctl", tmp / "bin")
        template = (ROOT / "packaging/systemd/p2pos-service@.service.in").read_text()
        (tmp / "lib/systemd/system/p2pos-service@.service").write_text(
            template.replace("@bindir@", "/usr/local/bin").replace("@docdir@", "/usr/local/share/doc"))
        machine = Container(cls.root.name.replace("_", "-"), net.names[0], cls.root, tmp)
        for name, text in UNITS.items():
            machine.write(f"etc/systemd/system/{name}", text)
        machine.write("lock", "")
        for generator in pathlib.Path("/usr/lib/systemd/system-generators").iterdir():  # they slow down every reload
            machine.write(f"etc/systemd/system-generators/{generator.name}", "")
        cls.machine = cls.enterClassContext(machine)
        machine.wait_for_boot()
        machine.do("systemd-sysusers && systemctl start dbus && mkdir -p /run/p2pos /etc/p2pos && "
                   "ln -s /n1/p2posd.sock /run/p2pos/p2posd.sock")

    def setUp(self):
        super().setUp()
        self.unit = f"p2pos-service@{self.name}"
        self.addCleanup(self.remove)

    def remove(self):
        self.machine.shell(f"systemctl kill -s CONT {self.unit}; p2posctl --yes service remove {self.name}")
        self.assertIsNone(find_sanitizer_report(self.log()))
        self.assertEqual(self.leftovers(), "")

    def leftovers(self) -> str:
        return self.machine.do("find /etc/systemd/system /run/systemd/system -name 'p2pos-*.conf'")

    def log(self) -> str:
        return self.machine.do(f"journalctl --no-pager -o cat -u {self.unit} -u 'p2pos-guard-{self.name}-*'")

    def add(self, options: str) -> None:
        self.machine.do(f"p2posctl service add {self.name} {options}")

    def state(self, unit: str) -> str:
        return self.machine.shell(f"systemctl is-active {unit}").out.strip()

    def is_locked(self) -> bool:
        return run(["flock", "-n", self.root / "lock", "true"], check=False).code != 0

    def start_rival_of(self, unit: str) -> Callable[[], str]:
        self.add(f"--unit {unit}")
        self.wait_running()
        self.wait("the unit has the lock", self.is_locked)
        return self.start_rival(f"flock -n {self.root}/lock echo alone || echo overlap")

    def test_bad_units_name_the_cause(self):
        for code, text, options in (
                (66, "missing.service: no such unit", "--unit missing"),
                (64, "must name a unit", "--unit late@.service"),
                (64, "must name a unit", "--unit 'a b'"),
                (78, "RefuseManualStop=", "--unit manual"),
                (64, "--stop-margin of at least 1s", "--unit app --term 1s")):
            with self.subTest(options):
                answer = self.machine.shell(f"p2posctl service add {self.name} {options}")
                self.assertIn(text, answer.err)
                self.assertEqual(answer.code, code)

    @advice.runs("disable it: sudo systemctl disable %.200s")
    def test_a_unit_that_starts_at_boot_is_refused_until_it_is_disabled(self):
        self.machine.do("systemctl enable app && systemd-run -q -p After=multi-user.target -p RemainAfterExit=yes true")
        answer = self.machine.shell(f"p2posctl service add {self.name} --unit part")
        self.assertIn("app.service starts at boot", answer.err)
        self.machine.do(answer.err[answer.err.index("sudo systemctl"):].splitlines()[0])
        advice.heeded(answer.err)
        self.add("--unit part")
        self.wait_running()

    def test_nothing_runs_without_the_lease(self):
        self.machine.do("systemctl start app")
        self.add("--unit app --ready 'test -e /ready'")
        self.wait("the leftovers have stopped", lambda: self.state("app") == "inactive" and not self.is_locked())
        self.wait("the ready check", lambda: "ready check" in self.log())
        for unit in ("app", "part"):
            self.assertIn("Assertion failed", self.machine.shell(f"systemctl start {unit}").err)
        self.machine.shell("systemctl start late@1")
        self.wait("a new part is stopped", lambda: self.state("late@1") == "inactive")
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertIn("Assertion failed", self.machine.shell("systemctl start app").err)

    def test_a_restart_by_hand_is_no_failure_but_a_crash_is(self):
        self.add("--unit app --term 1m")
        self.wait_running()
        self.machine.do("systemctl restart app && systemctl daemon-reload && systemctl restart dbus")
        self.assertEqual(self.state("app"), "active")
        self.assertNotIn("failing", self.log())
        self.machine.do("systemctl kill -s KILL app")
        self.wait_log("app.service ended, and systemd restart")

    def test_too_many_parts_are_reported_and_a_crash_is_still_noticed(self):
        self.add("--unit app --term 1m")
        self.wait_running()
        self.machine.do("systemctl start " + " ".join(f"many@{i}.target" for i in range(64)))
        self.wait_log("unit app.service is only partly supervised: more than 63 units")
        self.machine.do("systemctl kill -s KILL app")
        self.wait_log("app.service ended, and systemd restart")

    def test_a_unit_that_does_not_start_is_reported(self):
        self.add("--unit broken")
        self.wait_log("broken.service failed (result: exit-code)")

    def test_a_planned_stop_ends_every_process_before_the_lease_moves(self):
        rival = self.start_rival_of("app")
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertEqual(rival(), "alone", self.log())

    @advice.runs("clean up by hand, then run systemctl reset-failed %s")
    def test_a_failed_stop_command_keeps_the_lease_until_the_operator_confirms_the_stop(self):
        self.add("--unit effect --term 1m")
        self.addCleanup(self.machine.shell, "systemctl stop effect; systemctl reset-failed effect")
        self.wait_running()
        self.machine.do(f"systemctl stop --no-block {self.unit}")
        command = "systemctl reset-failed effect.service"
        self.wait_log(f"a stop command failed; clean up by hand, then run {command}")
        self.assertEqual(self.cluster[0].json("lease", "show", self.name)["here"], "held")
        self.machine.do(command)
        advice.heeded(self.log())
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")

    def test_systemd_stops_the_units_if_every_p2pos_process_is_frozen(self):
        rival = self.start_rival_of("app")
        guard = f"'p2pos-guard-{self.name}-*'"
        self.machine.do("systemctl daemon-reload")  # systemd reads the guard back from a file
        before = self.machine.do(timer := f"systemctl show -p WatchdogTimestampMonotonic {guard}")
        self.wait("a renewal reaches the guard", lambda: self.machine.do(timer) != before)
        self.machine.do(f"systemctl kill -s STOP {self.unit} {guard}")
        self.assertEqual(rival(), "alone", self.log())
        self.assertNotEqual(self.machine.shell("systemctl start app").code, 0)

    def test_systemd_stops_the_units_if_the_supervisor_is_killed(self):
        rival = self.start_rival_of("slow")
        # Without its file, the supervisor does not come back to stop the unit itself.
        file = f"/etc/p2pos/services/{self.name}.json"
        self.machine.do(f"mv {file} /saved.json && systemctl kill -s KILL {self.unit}")
        self.addCleanup(self.machine.do, f"mv /saved.json {file}")
        self.assertEqual(rival(), "alone", self.log())

    def test_a_unit_that_does_not_stop_is_killed_when_the_lease_is_lost(self):
        rival = self.start_rival_of("slow")
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.assertEqual(rival(), "alone", self.log())

    def test_without_the_bus_the_unit_stops_and_the_lease_stays_until_that_is_confirmed(self):
        rival = self.start_rival_of("app")
        self.machine.do("systemctl stop dbus.socket dbus")
        self.addCleanup(self.machine.do, "systemctl start dbus")
        self.wait_log("unit app.service is not supervised")
        self.machine.do(f"systemctl kill --kill-who=main {self.unit}")
        self.wait_log("cannot confirm the stop")
        self.wait("the guard stops the units", lambda: not self.is_locked())
        self.assertEqual(self.cluster[0].json("lease", "show", self.name)["here"], "held")
        self.machine.do("systemctl start dbus")
        self.assertEqual(rival(), "alone")

    def test_a_run_in_the_foreground_leaves_nothing_behind(self):
        # The leak check is safe here: this supervisor waits for systemd before it exits, so SIGCONT comes first.
        self.addCleanup(self.machine.shell, "systemctl stop foreground")
        self.machine.do("systemd-run -q -u foreground -E ASAN_OPTIONS=detect_leaks=1 "
                        f"p2posctl service run {self.name} --unit app")
        self.wait("the unit", lambda: self.state("app") == "active")
        self.assertIn("/run/systemd/system/part.service.d/", self.leftovers())
        self.machine.do("systemctl stop foreground")
        self.assertEqual(self.state("foreground"), "inactive", self.machine.do("journalctl -o cat -u foreground"))
        self.assertEqual(self.state("app"), "inactive")
        self.assertEqual(self.leftovers() + self.machine.do("find /run -maxdepth 1 -name 'p2pos-guard-*'"), "")


if __name__ == "__main__":
    unittest.main()
