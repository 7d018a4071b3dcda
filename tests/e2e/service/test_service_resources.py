# SPDX-License-Identifier: Apache-2.0
"""Health checks, OCF agents, the watchdog and systemd units under `service run`.

The agents are those of Debian's resource-agents, in private network and mount namespaces. The watchdog is emulated by
fault_watchdog.c. The units run in a container with a real systemd. Where a test needs a second candidate, it is a
`lease run` on another node, which notes what it finds when it gets the lease.
"""
import fcntl
import http.server
import os
import re
import signal
import ssl
import threading
import unittest

from lib import advice
from lib.certificates import Authority
from lib.containers import Container
from lib.resources import ResourceCase, SystemdCase
from p2pos import PATIENCE, ROOT, Net, fault_library, run, timed, wait_until


class Checks(ResourceCase):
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

    def test_a_check_with_a_harmless_leftover_passes_with_one_warning(self):
        runs = self.tmp / "runs"
        self.start("--check", f"sleep 600 & echo >>{runs}", "--check-interval", "100ms", "--check-timeout", "1m",
                   "--", "sleep", "600")
        self.wait_running()
        self.wait("further runs", lambda: len(runs.read_text()) > 2)
        self.stop()
        self.assertEqual(self.log().count("warning: check sleep ... left the process"), 1, self.log())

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


class Agents(ResourceCase):
    @advice.runs("the requirements are in docs/guides/service-resources.md")
    def test_a_missing_agent_points_to_the_manual(self):
        error = self.assert_refused(66, "no such agent", "--ocf", "heartbeat:Missing", "--no-fencing")
        self.assertIn("resource-agents", (ROOT / error.split()[-1]).read_text())
        advice.mark_followed(error)

    def test_bad_arguments_name_the_cause(self):
        agent = self.install_agent()
        for code, text, argument in (
                (64, "must begin with PROVIDER:AGENT", "Files"),
                (64, "must begin with PROVIDER:AGENT", "test:../test/Files"),
                (64, "'noatime' is not KEY=VALUE", f"{agent},note=ro,noatime"),
                (64, "no parameter 'di'; it has dir note", f"{agent},di=1"),
                (64, "stop.timeout=soon must be a duration", f"{agent},stop.timeout=soon"),
                (64, "OCF_CHECK_LEVEL=deep must be a number", f"{agent},OCF_CHECK_LEVEL=deep"),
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

    def test_not_running_is_accepted_from_a_probe_but_not_from_a_stop(self):
        for action in ("stop", "monitor"):
            (self.tmp / f"exit-{action}").write_text("7")
        self.start("--ocf", self.install_agent() + ",monitor.interval=1h", "--no-fencing")
        self.wait_running()
        self.assertEqual(self.actions(), ["validate-all", "stop", "monitor", "start"])
        self.supervisor.terminate()
        self.wait_log("stop exited with code 7 (not running)")
        self.assertEqual(self.cluster[0].json("lease", "show", self.name)["here"], "held")
        (self.tmp / "exit-stop").unlink()
        self.assertEqual(self.supervisor.wait(PATIENCE), 0)

    def test_a_later_agent_is_validated_once_the_earlier_ones_run(self):
        agent, later = self.install_agent(), self.tmp / "later"
        later.mkdir()
        (later / "exit-validate-all").write_text("5")
        self.start("--ocf", agent, "--ocf", f"test:Files,dir={later}", "--no-fencing")
        self.wait_log("failed: validate-all exited with code 5")
        self.assertIn("is validated again once the earlier resources run", self.log())
        self.assertIn("start", self.actions())
        self.assertNotIn("start", (later / "actions").read_text())
        (later / "exit-validate-all").unlink()
        self.wait_running()
        self.stop()

    def test_only_the_monitor_gets_the_check_level(self):
        self.start("--ocf", self.install_agent() + ",OCF_CHECK_LEVEL=10,monitor.interval=100ms", "--no-fencing")
        self.wait("the monitor", lambda: "monitor" in self.actions())
        self.stop()
        self.assertEqual({line for line in (self.tmp / "actions").read_text().splitlines() if "10" in line}, {"monitor 10"})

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
                   "--ocf", f"heartbeat:Dummy,state={self.tmp}/dummy,monitor.interval=1s", "--no-fencing")
        self.wait_running()
        self.assertEqual(is_present(), [True] * 3)
        (self.tmp / "dummy").unlink()
        self.wait_log("monitor exited with code 7 (not running)")
        self.stop()
        self.assertEqual(is_present(), [False] * 3)


class Watchdog(ResourceCase):
    NODES = 3
    TERM = ()  # the timeouts of the device follow from the default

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

    @timed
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

    @timed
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

    @timed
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

    def test_the_tco_watchdog_of_qemu_is_refused_unless_the_service_already_has_it(self):
        def add(name: str) -> int:
            return run(self.command_line(0, "service", "add", name, "--dir", self.tmp, *options), env=self.env, check=False).code
        options = ("--watchdog", self.device, "--term", "1m", "--", "sleep", "600")
        (self.tmp / "device").mkdir()
        (self.tmp / "identity").write_text("iTCO_wdt\n")
        (self.tmp / "subsystem_vendor").write_text("0x1028\n")
        self.assertEqual(add("old"), 0)
        self.start(*options)
        self.wait_running()
        self.stop()
        (self.tmp / "subsystem_vendor").write_text("0x1af4\n")
        self.assertEqual((add("old"), add("new")), (0, 78))
        self.assert_refused(78, "i6300esb", "--watchdog", self.device, "--", "true")
        self.start(*options)
        self.wait_running()
        self.wait("the warning", lambda: "resets the machine late or never" in self.cluster[1].ctl("doctor", check=False).out)
        self.stop()

    def test_a_missing_device_and_a_short_term_are_refused(self):
        self.assert_refused(66, "No such file", "--watchdog", self.tmp / "missing", "--", "true")
        self.assert_refused(64, "--stop-margin of at least", "--watchdog", self.device, "--term", "1s", "--", "true")


class Units(SystemdCase):
    @timed  # the former holder takes the lease again if the target of a move stalls
    def test_a_unit_keeps_running_through_a_new_check_and_obeys_restart_and_stop(self):
        def invocation() -> str:
            return self.machine.do("systemctl show --value -p InvocationID app")

        def runs_with(term_ms: int, state: str = "running") -> bool:
            return any(c["self"] and (c["term_ms"], c["state"]) == (term_ms, state)
                       for c in self.cluster[0].rpc("service.get", service=self.name)["candidates"])
        self.add("--unit app --term 1m")
        self.wait_running()
        first = invocation()
        self.machine.do(f"p2posctl service set {self.name} --check true --check-timeout 1m")
        self.assertIn("add --yes", self.machine.shell(f"p2posctl service set {self.name} --rank 'echo 1'").err)
        unanswered = self.machine.shell(f"p2posctl --socket /run/absent.sock service set {self.name} --rise 3")
        self.assertIn("p2posd does not answer, so this change would restart", unanswered.err)
        self.assertRegex(self.machine.do(f"p2posctl service show {self.name}"), "term +1m")
        self.assertIn("change after the next move", self.machine.do(f"p2posctl service set {self.name} --term 2m"))
        self.assertTrue(runs_with(60000))
        self.assertEqual(invocation(), first)
        self.machine.do(f"p2posctl service restart {self.name}")
        self.assertNotEqual(invocation(), first)
        self.assertIn("was restarted", self.machine.do(f"p2posctl service set {self.name} --yes"))
        self.wait("the holder has the new term", lambda: runs_with(120000))

        second = invocation()
        self.add("--unit app --term 3m")
        self.assertEqual(invocation(), second)
        other = self.spawn(self.command_line(1, "service", "run", self.name, "--", "sleep", "600"))
        self.wait("there is a standby", lambda: self.cluster[0].rpc("service.get", service=self.name)["standbys"])
        self.machine.do(f"p2posctl service move {self.name}")
        self.wait("the former holder has the new term", lambda: runs_with(180000, "standby"))
        other.terminate()
        self.wait("the service is back", lambda: runs_with(180000))
        other.wait(PATIENCE)
        self.wait("the other node is no candidate", lambda: run(
            self.command_line(1, "service", "remove", self.name, "--dir", self.tmp), check=False).code == 0)
        self.machine.do(f"p2posctl service stop {self.name}")
        self.assertFalse(self.is_locked())

    def test_bad_units_name_the_cause(self):
        for code, text, options in (
                (66, "missing.service: no such unit", "--unit missing"),
                (64, "must name a unit", "--unit late@.service"),
                (64, "must name a unit", "--unit 'a b'"),
                (78, "RefuseManualStop=", "--unit manual"),
                (78, "job.service would keep running after a stop; add PartOf=loose.target", "--unit loose.target"),
                (78, "each.socket has Accept=yes", "--unit each.socket"),
                (78, "disk.mount needs --watchdog", "--unit disk.mount"),
                (78, "lazy.mount has LazyUnmount=yes", "--unit lazy.mount --no-fencing"),
                (64, "--term of at least 2s", "--unit app --term 1s"),
                (64, "--stop-margin of at least 1s", "--unit app --stop-margin 900ms")):
            with self.subTest(options):
                answer = self.machine.shell(f"p2posctl service add {self.name} {options}")
                self.assertIn(text, answer.err)
                self.assertEqual(answer.code, code)

    def test_a_unit_that_starts_at_boot_is_refused_until_it_is_disabled(self):
        self.machine.do("systemctl enable app && systemd-run -q -p After=multi-user.target -p RemainAfterExit=yes true")
        answer = self.machine.shell(f"p2posctl service add {self.name} --unit part")
        self.assertIn("app.service starts at boot", answer.err)
        self.machine.do(answer.err[answer.err.index("sudo systemctl"):].split(";")[0])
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

    def test_a_check_that_starts_a_server_fails_until_it_uses_systemctl(self):
        self.addCleanup(self.machine.shell, "systemctl stop nginx")
        self.machine.write("check", "pgrep -x nginx || /usr/sbin/nginx -g 'master_process off;'")
        self.add("--check 'sh /check' --check-timeout 1m --term 1m --address 10.77.0.100/24")
        self.wait_log("it started nginx on port 80, which was killed with the check; start servers with systemctl")
        self.assertNotIn(": running", self.log())
        self.machine.do("sed -i 's,/usr.*,systemctl start nginx,' /check")
        self.wait_running()
        self.assertEqual(self.state("nginx"), "active")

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

    def test_only_the_supervisor_and_the_guard_have_priority(self):
        self.add("--unit app --term 1m --on-change 'nice >/nice.new; mv /nice.new /hook.nice'")
        self.wait_running()
        self.machine.wait("test -e /hook.nice")
        values = [int(self.machine.do(f"ps -o nice= -p $(systemctl show --value -p MainPID '{unit}')"))
                  for unit in (self.unit, f"p2pos-guard-{self.name}-*", "app")]
        self.assertEqual(values[:2], [-7, -7])
        self.assertGreaterEqual(values[2], 0)
        self.assertEqual(self.machine.do("cat /hook.nice"), "0\n")

    def test_the_sandbox_hides_keys_also_if_they_arrive_after_its_start(self):
        def find_readable() -> list[str]:
            return self.machine.shell(f"nsenter --mount --target $(systemctl show --value -p MainPID {self.unit}) "
                                      f"grep -l . {' '.join(keys)} {file}").out.split()
        file = f"/etc/p2pos/services/{self.name}.json"
        early = ["/var/lib/p2pos", "/var/backups", "/etc/ssh", "/etc/ssl/private", "/root/p2pos-demo"]
        keys = [f"{folder}/key" for folder in (*early, "/etc/p2pos/approve", "/etc/credstore", "/run/credentials/x")]
        self.machine.do(f"groupadd -f p2pos && mkdir -p {' '.join(early)}")
        self.add("--address 10.77.0.100/24 --term 1m")
        self.machine.do(" && ".join(f"install -D -m 600 /etc/hostname {key}" for key in keys))
        self.assertEqual(find_readable(), [file])
        self.assertIn("without a restart", self.machine.do(f"p2posctl service set {self.name} --rise 3"))
        self.machine.do(f"mv {file} /etc/p2pos/linked && ln -s ../linked {file} && "
                        f"p2posctl service sandbox {self.name} && systemctl restart {self.unit}")
        self.assertEqual(find_readable(), [file])

    def test_a_unit_that_does_not_start_is_reported(self):
        self.add("--unit broken")
        self.wait_log("broken.service failed (result: exit-code)")
        command = f"journalctl -u {self.unit} -u broken.service -n 30"
        self.wait("the advice", lambda: command in self.cluster[1].ctl("doctor", check=False).out)
        self.assertIn("broken.service: Main process exited", self.machine.do(command))

    def test_an_existing_service_file_with_an_unfenced_mount_only_gets_a_warning(self):
        self.machine.write(f"etc/p2pos/services/{self.name}.json", '{"resources": [{"unit": "disk.mount"}]}')
        self.machine.do(f"systemctl start {self.unit}")
        self.wait_running()
        self.assertIn("warning: unit disk.mount: disk.mount needs --watchdog", self.log())

    @timed  # the former holder takes the lease again if the target of a move stalls
    def test_maintenance_of_systemd_neither_stops_the_unit_nor_fills_the_journal(self):
        self.add("--unit app --term 1m")
        self.wait_running()
        for kind in ("guard", "order"):
            self.assertIn("Operation refused", self.machine.shell(f"systemctl restart 'p2pos-{kind}-{self.name}-*'").err)
        self.machine.do("systemctl daemon-reexec && systemctl daemon-reload")
        self.assertEqual(self.state("app"), "active")
        with self.next_holder():
            self.cluster[0].json("lease", "transfer", self.name, self.cluster[1].peer_id)
        self.wait("the service is back", lambda: self.log().count(": running") == 2)
        errors = self.machine.do("journalctl --no-pager -o cat").count(f"transient/p2pos-guard-{self.name}-")
        self.assertLessEqual(errors, 1, "only the next start may look for the guard's old file")


class UnitStops(SystemdCase):
    # The parts of kinds.target. Each has an ExecStop= that fails. Those below "packaged" appear in /usr/lib.
    SLEEP, NOTIFY = "ExecStart=/bin/sleep 600\n", "Type=notify\nExecStart=/usr/bin/python3 -S /notify.py\n"
    DAEMONS = {"packaged/plain": SLEEP, "own/notifying": NOTIFY,
               "packaged/hung": SLEEP + "ExecStop=/bin/sleep 600\nTimeoutStopSec=1s\n",
               "packaged/forking": "Type=forking\nExecStart=/usr/lib/systemd/system/control true\n"}
    OTHERS = {"packaged/waiting": "ExecStart=/usr/lib/systemd/system/control wait\n",
              "packaged/shell": "ExecStart=/bin/sh -c 'sleep 600'\n",
              "packaged/local": "Type=forking\nExecStart=/packaged/control true\n",
              "packaged/remaining": SLEEP + "RemainAfterExit=yes\n", "packaged/delegating": SLEEP + "Delegate=yes\n",
              "packaged/sparing": SLEEP + "KillMode=process\n", "packaged/cleaning": SLEEP + "ExecStopPost=false\n",
              "packaged/extended": SLEEP, "packaged/edited": SLEEP, "own/simple": SLEEP,
              "own/preparing": NOTIFY + "ExecStartPre=true\n", "own/relaying": NOTIFY + "NotifyAccess=all\n"}

    @classmethod
    def prepare(cls, machine: Container) -> None:
        run(["cp", "-a", "/usr/lib/systemd/system", machine.root / "packaged"])
        machine.options = [f"--bind-ro={machine.root}/packaged:/usr/lib/systemd/system"]
        machine.write("packaged/control", "#!/bin/sh\nsleep 600 &\n$1\n")
        (machine.root / "packaged/control").chmod(0o755)
        machine.write("notify.py", "import os, socket as s, time\n"
                      "s.socket(s.AF_UNIX, s.SOCK_DGRAM).sendto(b'READY=1', os.environ['NOTIFY_SOCKET'])\ntime.sleep(600)\n")
        parts = cls.DAEMONS | cls.OTHERS
        for path, lines in parts.items():
            machine.write(path.replace("own/", "etc/systemd/system/") + ".service",
                          f"[Unit]\nPartOf=kinds.target\n[Service]\n{lines}ExecStop=/bin/false\n")
        machine.write("etc/systemd/system/kinds.target",
                      "[Unit]\n" + "".join(f"Wants={os.path.basename(path)}.service\n" for path in parts))
        machine.write("etc/systemd/system/plain.service.d/own.conf", "[Service]\nTimeoutStopSec=1h\n")
        machine.write("etc/systemd/system/extended.service.d/own.conf", "[Service]\n ExecStartPre = true\n")

    def test_only_a_daemon_has_stopped_although_its_stop_command_fails(self):
        def find_unconfirmed() -> set[str]:
            return set(re.findall(r"reset-failed (\w+)", self.log())) - confirmed
        confirmed = set()
        self.addCleanup(self.machine.shell, "systemctl stop kinds.target; systemctl reset-failed")
        self.add("--unit kinds.target --term 1m")
        self.wait_running()
        self.machine.write("etc/systemd/system/edited.service.d/own.conf", "[Service]\nExecStop=true\n")
        self.machine.do(f"systemctl daemon-reload && systemctl stop --no-block {self.unit}")
        for _ in self.OTHERS:  # the supervisor names one at a time
            name = self.wait("the next unconfirmed stop", find_unconfirmed).pop()
            self.machine.do(f"systemctl reset-failed {name}")
            confirmed.add(name)
        self.assertEqual(confirmed, set(map(os.path.basename, self.OTHERS)))
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")
        self.assertEqual({self.state(os.path.basename(path)) for path in self.DAEMONS}, {"failed"})

    def test_a_planned_stop_ends_every_process_before_the_lease_moves(self):
        rival = self.start_rival_of("app", "--term 1m")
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
        advice.mark_followed(self.log())
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")

    def assert_stop_needs_confirmation(self, unit: str, cause: str) -> None:
        self.addCleanup(self.machine.shell, f"systemctl reset-failed {unit}")
        self.wait_log(f"{cause}; clean up by hand, then run systemctl reset-failed {unit}.service")
        self.assertEqual(self.cluster[0].json("lease", "show", self.name)["here"], "held")
        self.machine.do(f"systemctl reset-failed {unit}")

    def test_the_stop_commands_of_a_running_unit_must_succeed_unless_they_are_optional(self):
        self.add("--unit optional --unit cleanup --unit hanging --unit failing --term 1m")
        self.wait_running()
        self.machine.do(f"systemctl stop --no-block {self.unit}")
        self.assert_stop_needs_confirmation("failing", "a stop command failed")
        self.assert_stop_needs_confirmation("hanging", "a stop command was killed")
        self.assert_stop_needs_confirmation("cleanup", "a stop command failed")
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")

    def test_a_failed_stop_is_not_forgotten_while_no_supervisor_runs(self):
        def has_units(kinds: str) -> bool:
            return bool(re.search(f"p2pos-({kinds})-", self.machine.do("systemctl list-units --all --full 'p2pos-*'")))
        file = f"/etc/p2pos/services/{self.name}.json"
        self.add("--unit collected --term 1m")
        self.addCleanup(self.machine.shell, "systemctl stop collected; systemctl reset-failed collected")
        self.wait_running()
        self.machine.do(f"mv {file} /saved.json && systemctl kill -s KILL {self.unit}")
        self.wait("the guard has ended", lambda: not has_units("guard|order"))
        self.machine.do(f"systemctl daemon-reload && mv /saved.json {file} && systemctl start {self.unit}")
        self.wait_log("systemctl reset-failed collected.service")
        self.machine.do(f"p2posctl service set {self.name} --ready false && systemctl reset-failed collected")
        self.wait("the pin is removed", lambda: not has_units("pin"))

    def test_a_crash_needs_no_stop_command(self):
        for crashes, name in enumerate(("KILL", "TERM"), 1):  # systemd skips ExecStop= after the first, and runs it after the second
            self.add("--unit failing --term 1m")
            self.wait("the unit", lambda: self.state("failing") == "active")
            self.machine.do(f"systemctl kill -s {name} failing")
            self.wait("the crash", lambda crashes=crashes: self.log().count("failing.service failed") >= crashes)
            self.machine.do(f"systemctl stop {self.unit}")
        self.assertNotIn("stuck", self.log())

    def test_a_stop_waits_for_the_start_so_that_the_stop_command_runs(self):
        with open(self.root / "lock") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            self.add("--unit gated --term 1m --start-timeout 10m")
            self.wait("the start", lambda: self.state("gated") == "activating")
            self.machine.do(f"systemctl stop --no-block {self.unit}")
            self.wait_log("stopping")
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")
        self.assertTrue((self.root / "undone").exists())

    def test_a_start_that_has_to_be_interrupted_needs_confirmation(self):
        # The unit is stopped while it waits for its restart. That leaves it inactive, and systemd could unload it.
        self.add("--unit unready --term 1m --start-timeout 1s")
        self.wait_log("systemd skipped ExecStop=")
        self.machine.do(f"systemctl stop --no-block {self.unit}")
        self.assert_stop_needs_confirmation("unready", "systemd skipped ExecStop=")
        self.wait("the supervisor has ended", lambda: self.state(self.unit) == "inactive")

    def test_an_interrupted_start_whose_commands_are_optional_still_gets_its_stop_command(self):
        self.add("--unit lenient --term 1m --start-timeout 1s")
        self.wait("the stop command", (self.root / "lenient").exists)

    def test_the_job_of_a_timer_in_a_target_stops_too(self):
        self.add("--unit whole.target --term 1m")
        self.wait("the job", lambda: self.state("job") == "active")
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertEqual(self.state("job"), "inactive")
        self.assertIn("Assertion failed", self.machine.shell("systemctl start job").err)

    def test_a_run_in_the_foreground_leaves_nothing_behind(self):
        # The leak check is safe here: this supervisor waits for systemd before it exits, so SIGCONT comes first.
        self.addCleanup(self.machine.shell, "systemctl stop foreground")
        self.machine.do("systemd-run -q -u foreground -E ASAN_OPTIONS=detect_leaks=1 "
                        f"p2posctl service run {self.name} --unit app --term 1m")
        self.wait("the unit", lambda: self.state("app") == "active")
        self.assertIn("/run/systemd/system/part.service.d/", self.leftovers())
        self.machine.do("systemctl stop foreground")
        self.assertEqual(self.state("foreground"), "inactive", self.machine.do("journalctl -o cat -u foreground"))
        self.assertEqual(self.state("app"), "inactive")
        self.assertEqual(self.leftovers() + self.machine.do("find /run -maxdepth 1 -name 'p2pos-guard-*'"), "")


@timed
class UnitFencing(SystemdCase):
    """The units must stop within the default stop margin."""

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
        self.block_slow_stop()
        rival = self.start_rival_of("slow")
        # Without its file, the supervisor does not come back to stop the unit itself.
        file = f"/etc/p2pos/services/{self.name}.json"
        self.machine.do(f"mv {file} /saved.json && systemctl kill -s KILL {self.unit}")
        self.addCleanup(self.machine.do, f"mv /saved.json {file}")
        self.assertEqual(rival(), "alone", self.log())

    def test_a_unit_that_does_not_stop_is_killed_when_the_lease_is_lost(self):
        self.block_slow_stop()
        rival = self.start_rival_of("slow")
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.assertEqual(rival(), "alone", self.log())
        self.cluster[0].thaw()
        self.spawn(self.command_line(1, "service", "run", self.name, "--", "sleep", "600"))
        for state in ("stuck", "not_ready"):  # the second is the report of the next supervisor
            self.wait(state, lambda state=state: any(
                c["state"] == state and "reset-failed slow.service" in c["reason"]
                for c in self.cluster[1].rpc("service.get", service=self.name)["candidates"]))
            self.wait("the alarm", lambda: "may still run the service" in str(
                self.cluster[1].rpc("service.get", service=self.name)))
            self.assertNotIn("standby", self.log().rpartition(": running")[2])
            if state == "stuck":
                self.machine.do(f"systemctl daemon-reload && systemctl stop --no-block {self.unit}")
                self.wait("the supervisor exits with an error", lambda: self.state(self.unit) == "failed")
                self.wait_log("the lease has expired, and unit slow.service does not stop")
                self.assertIn("may still run the service", str(self.cluster[1].rpc("service.get", service=self.name)))
                self.machine.do(f"systemctl start {self.unit}")
        self.machine.do(f"systemctl stop {self.unit}")
        self.wait("its last report", lambda: any(
            c["state"] == "stopped" for c in self.cluster[1].rpc("service.get", service=self.name)["candidates"]))
        self.assertIn("cannot stop it", self.cluster[1].ctl("service", "stop", self.name, "--yes", check=False).err)
        self.machine.do(f"systemctl start {self.unit}")
        self.cluster[1].ctl("service", "start", self.name)
        self.machine.do("systemctl reset-failed slow")
        self.wait("it is ready", lambda: "standby" in self.log().rpartition("reset-failed")[2])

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


class Needrestart(unittest.TestCase):
    def test_only_units_that_interrupt_no_work_are_restarted_unattended(self):
        units = [path.stem.replace("@", "@x") for path in (ROOT / "packaging/systemd").glob("*.service.in")]
        script = 'do shift or $@ and die $@; for $u (@ARGV) { print "$u\\n" unless grep { $u =~ $_ } keys %{$nrconf{override_rc}} }'
        answer = run(["perl", "-e", script, ROOT / "packaging/needrestart/p2pos.conf", "p2pos-guard-x-01234567.service", *units])
        self.assertEqual(sorted(answer.out.split()), ["p2pos-approve@x.service", "p2pos-web.service", "p2posd.service"])


class Shutdown(SystemdCase):
    def setUp(self):
        ResourceCase.setUp(self)  # no machine remains for a cleanup
        self.unit = f"p2pos-service@{self.name}"

    def test_resources_stop_in_reverse_order_and_before_what_agents_depend_on(self):
        # Each takes longer than the one that must follow it, so a parallel stop would reverse the order.
        for name, seconds in (("storage", 0), ("db", 0.2), ("web", 0.6)):
            self.machine.write(f"etc/systemd/system/{name}.service",
                               "[Service]\nExecStart=sleep 600\n"
                               f"ExecStop=sh -c 'sleep {seconds}; echo {name} >>/stopped'\n")
        self.machine.write("etc/systemd/system/resource-agents-deps.target.d/storage.conf", "[Unit]\nAfter=storage.service\n")
        # This keeps systemd from signalling the supervisor before the unit has stopped.
        self.machine.write("etc/systemd/system/web.service.d/late.conf", f"[Unit]\nAfter={self.unit}.service\n")
        self.machine.write("etc/systemd/system/p2pos-service@.service.d/ocf.conf", "[Service]\nEnvironment=OCF_ROOT=/ocf\n")
        self.machine.write("ocf/resource.d/test/Disk", '#!/bin/sh\n[ "$1" != stop ] || { sleep 0.4; echo agent >>/stopped; }\n')
        self.machine.do("chmod +x /ocf/resource.d/test/Disk && systemctl daemon-reload && systemctl start storage && "
                        f"OCF_ROOT=/ocf p2posctl service add {self.name} --no-fencing --term 1m "
                        "--unit db --ocf test:Disk --unit web")
        self.wait_running()
        self.machine.do("rm /stopped && systemctl daemon-reload")
        self.machine.shell("systemctl poweroff --no-block")
        self.machine.nspawn.wait(PATIENCE)
        self.assertEqual((self.root / "stopped").read_text().split(), ["web", "agent", "db", "storage"])
