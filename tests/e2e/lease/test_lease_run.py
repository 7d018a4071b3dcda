# SPDX-License-Identifier: Apache-2.0
"""`lease run` as a wrapper and as a supervisor, and how the daemon treats its lease clients."""
import contextlib
import os
import pathlib
import pty
import select
import shlex
import shutil
import signal
import socket
import subprocess
import threading
import unittest
from typing import Any

from lib.abilities import require
from lib.leases import LONG_TERM, LeaseRunner, read_leases, wait_shown
from lib.sites import is_alive
from p2pos import P2POSCTL, PATIENCE, Cluster, Line, Node, long_test, timed, wait_until

DEAF = "trap '' TERM; echo >{ready}; sleep 1000"
# A server that a script starts in its own session. Neither a group signal nor the script's death reaches it.
DETACHED = "setsid sh -c 'echo $$ >{ready}; exec sleep 1000' & wait"
WITHOUT_CGROUPS = ["unshare", "-m", "sh", "-c", 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"', "-"]


def helper_of(run: LeaseRunner) -> int:
    return int(pathlib.Path(f"/proc/{run.began[0][2]}/stat").read_text().rpartition(")")[2].split()[1])


def forward_client(listener: socket.socket, node: Node) -> None:
    """Proxies one client. Like `ssh -L`, it passes no descriptors on."""
    client, _ = listener.accept()
    with client, socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(ConnectionError):
        daemon.connect(str(node.socket))
        while data := (source := select.select([client, daemon], [], [])[0][0]).recv(65536):
            (daemon if source is client else client).sendall(data)


class Case(unittest.TestCase):
    cluster: Cluster
    a: Node
    b: Node

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(2))
        cls.cluster.form()
        cls.a, cls.b = cls.cluster

    def argv(self, lease: str, *command: str) -> list[str]:
        return [str(P2POSCTL), "--socket", str(self.a.socket), "lease", "run", lease, *LONG_TERM, "--", *command]

    def start(self, node: Node, lease: str, *more: str, **kw: Any) -> LeaseRunner:
        run = LeaseRunner(node, lease, *(() if "--term" in more else LONG_TERM), *more, **kw)
        self.addCleanup(run.end, signal.SIGKILL)
        return run

    def hold(self, lease: str, command: str, *more: str, **kw: Any) -> tuple[LeaseRunner, str]:
        """Runs a script that writes to {ready}; returns the run and what it wrote."""
        ready = self.a.dir / f"ready-{lease}"
        run = self.start(self.a, lease, *more, command=command.format(ready=ready), **kw)
        return run, wait_until("the command is ready", lambda: ready.exists() and ready.read_text()).strip()

    def wait_behind(self, lease: str, *more: str) -> LeaseRunner:
        run = self.start(self.b, lease, *more)
        wait_until("b waits", lambda: read_leases(self.a)[lease]["waiting"] == [self.b.peer_id])
        return run

    def need_cgroup(self, lease: str) -> None:
        require("cgroups")
        self.assertEqual(read_leases(self.a)[lease]["supervision"], "cgroup")


class LeaseRun(Case):
    def test_the_command_inherits_what_it_would_without_a_lease(self) -> None:
        def prepare() -> None:
            os.umask(0o002)
            signal.signal(signal.SIGHUP, signal.SIG_IGN)
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])

        with open(os.devnull) as extra:
            for command in (["grep", "-E", "^(Umask|SigIgn|SigBlk)", "/proc/self/status"], ["ls", "/proc/self/fd"]):
                plain, leased = (subprocess.check_output(argv, preexec_fn=prepare, pass_fds=[extra.fileno()], timeout=PATIENCE)
                                 for argv in (command, self.argv("inherit", *command)))
                self.assertEqual(leased, plain)

    def test_signals_are_forwarded(self) -> None:
        heard = self.a.dir / "heard"
        names = ["HUP", "USR1", "USR2"]
        traps = "".join(f"trap 'echo {name} >>{heard}' {name}; " for name in names)
        run, _ = self.hold("signals", traps + "echo >{ready}; while :; do sleep 0.02; done")
        for count, name in enumerate(names, 1):
            run.proc.send_signal(signal.Signals[f"SIG{name}"])
            wait_until(name, lambda n=count: heard.exists() and heard.read_text().split() == names[:n])
        self.assertEqual(run.end(), 128 + signal.SIGTERM)

    def test_the_command_reads_the_terminal_and_ctrl_c_ends_the_calling_script(self) -> None:
        step = " ".join(self.argv("tty", "sh", "-c", "'read x; echo got $x; exec sleep 1000'"))
        pid, terminal = pty.fork()
        if pid == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            os.execvp("bash", ["bash", "-c", f"{step}; exit 0"])
        self.addCleanup(os.close, terminal)
        os.write(terminal, b"it\n")
        shown = b""
        while b"got it" not in shown:
            self.assertTrue(select.select([terminal], [], [], PATIENCE)[0], shown)
            shown += os.read(terminal, 1000)
        os.write(terminal, b"\x03")
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), -signal.SIGINT)
        self.assertEqual(self.a.json("lease", "show", "tty")["here"], "none")

    def test_background_work_is_awaited_and_an_agent_is_stopped(self) -> None:
        work = "(while kill -0 $$ 2>/dev/null; do sleep 0.01; done; echo done) &"
        self.assertEqual(self.a.ctl("lease", "run", "left", "--", "sh", "-c", work).out, "done\n")
        detached = "setsid -f sh -c \"echo; while kill -0 $$ 2>/dev/null; do sleep 0.01; done; echo done >&2\" | head -n 1"
        self.assertEqual(self.a.ctl("lease", "run", "left", "--", "sh", "-c", detached).err, "done\n")
        for name, title in ("gpg-agent", "gpg-agent"), ("ssh", "ssh: /run/control [mux]"):
            program = shutil.copy("/bin/bash", self.cluster.dir / name)
            agent = shlex.join(["exec", "-a", title, str(program), "-c", "echo $$; sleep 1000 >/dev/null; true"])
            answer = self.a.ctl("lease", "run", "left", "--", "sh", "-c", f"setsid -f bash -c {shlex.quote(agent)} | head -n 1")
            self.assertIn("left processes running", answer.err)
            self.assertFalse(is_alive(int(answer.out)))

    @long_test
    def test_a_command_that_leaves_a_daemon_has_failed(self) -> None:
        daemon = "--", "sh", "-c", "setsid -f sh -c 'echo $$; exec sleep 1000 >/dev/null' | head -n 1"
        for command in ("lease", "run", "left"), ("once", "left", "--key", "a"):
            answer = self.a.ctl(*command, *daemon, check=False)
            self.assertEqual((answer.code, is_alive(int(answer.out))), (1, False))
            self.assertIn("its process 'sleep' was still running 30 s later", answer.err)
        self.assertEqual(self.b.ctl(*command, *daemon, check=False).code, 1)
        self.a.ctl("once", "left", "--forget")

    @timed
    def test_timeout_zero_tries_once(self) -> None:
        self.hold("once", "echo >{ready}; exec sleep 1000")
        for node, reason in ((self.b, "it is held by"), (self.a, "another client on this node")):
            answer = node.ctl("lease", "run", "once", "--timeout", "0", "--", "true", check=False)
            self.assertEqual(answer.code, 75)
            self.assertIn(f"lease 'once' is not available: {reason}", answer.err)
        self.assertEqual(self.b.ctl("lease", "run", "free", "--timeout", "0", "--", "echo", "ran").out, "ran\n")

    def test_release_kills_a_command_that_ignores_sigterm_and_names_the_successor(self) -> None:
        run, _ = self.hold("deaf", DEAF, "--stop-margin", "100ms")
        successor = self.wait_behind("deaf")
        moved = self.b.json("lease", "transfer", "deaf", self.b.peer_id)
        self.assertEqual((moved["asked"], moved["released"], moved["holder"]), (True, True, self.b.peer_id))
        self.assertEqual(run.end(0), 128 + signal.SIGKILL)
        successor.wait_held()  # a client that is asked to release before its command starts would queue again
        wait_shown(self.a, "deaf", self.b)
        self.assertIn("held by", self.a.ctl("lease", "show", "deaf", "--check").out)
        self.assertIn("released, no new holder", self.a.ctl("lease", "release", "deaf").out)

    @timed
    def test_release_fails_while_the_command_is_still_stopping(self) -> None:
        run, _ = self.hold("slow", DEAF, "--stop-margin", "0", "--stop-timeout", "1h")
        wait_shown(self.b, "slow", self.a)
        answer = self.b.ctl("lease", "release", "slow", "--timeout", "1s", check=False)
        self.assertEqual(answer.code, 75)
        self.assertIn("still holds lease 'slow'", answer.err)
        self.assertTrue(run.runs)

    def test_bad_input_names_its_cause(self) -> None:
        for args, code, text in ((["run", "x", "--stop-margin", "6s", "--", "true"], 64, "--stop-margin must be between 0s and 5s"),
                                 (["release", "typo"], 1, "unknown lease 'typo'"),
                                 (["show", "typo", "--check"], 1, "typo: unknown lease"),
                                 (["show", "typo"], 0, "typo: unknown lease")):
            answer = self.a.ctl("lease", *args, check=False)
            self.assertEqual(answer.code, code)
            self.assertIn(text, answer.out + answer.err)

    def test_lease_run_kills_the_work_when_its_helper_dies(self) -> None:
        require("mounts")
        run, server = self.hold("helper", DETACHED, prefix=WITHOUT_CGROUPS)
        self.assertIn("supervision on this node: subreaper", self.a.ctl("lease", "show", "helper").out)
        os.kill(helper_of(run), signal.SIGKILL)
        self.assertIn("the helper process died", run.read_stderr())
        self.assertFalse(is_alive(server))
        self.assertNotIn("action=lease_given lease=helper", self.a.log())

    def test_the_daemon_kills_the_work_when_lease_run_and_its_helper_die(self) -> None:
        run, server = self.hold("both", DETACHED)
        self.need_cgroup("both")
        helper = helper_of(run)
        for signum in (signal.SIGSTOP, signal.SIGKILL):
            os.kill(run.proc.pid, signum)
            os.kill(helper, signum)
        wait_until("the server is dead", lambda: not is_alive(server))
        self.a.wait_log("action=lease_work_killed lease=both")

    @timed
    def test_a_stopped_holder_loses_the_lease_and_its_work_ends_first(self) -> None:
        run, server = self.hold("frozen", DETACHED, "--term", "5s", "--stop-margin", "500ms")
        self.need_cgroup("frozen")
        successor = self.wait_behind("frozen", "--term", "5s")
        helper = helper_of(run)
        run.proc.send_signal(signal.SIGSTOP)
        os.waitpid(run.proc.pid, os.WUNTRACED)  # while it runs, it would wake the helper
        os.kill(helper, signal.SIGSTOP)
        successor.wait_held()
        self.assertIn("action=lease_client_stalled lease=frozen", self.a.log())
        self.assertFalse(is_alive(server))
        run.proc.send_signal(signal.SIGCONT)
        self.assertIn("the lease 'frozen' was lost", run.read_stderr())
        self.assertEqual(run.end(0), 128 + signal.SIGKILL)

    def test_a_stopped_waiter_does_not_keep_the_lease_and_waits_again_later(self) -> None:
        first, _ = self.hold("paused", "echo >{ready}; exec sleep 1000")
        paused = self.wait_behind("paused")
        paused.proc.send_signal(signal.SIGSTOP)
        first.end()
        self.a.ctl("lease", "run", "paused", "--", "true")
        self.assertFalse(paused.began)
        paused.proc.send_signal(signal.SIGCONT)
        paused.wait_held()

    def test_a_waiter_keeps_its_cgroup_when_another_pid_namespace_cleans_up(self) -> None:
        require("mounts")
        first, _ = self.hold("cleanup", "echo >{ready}; exec sleep 1000")
        self.need_cgroup("cleanup")
        waiter = self.wait_behind("cleanup")
        subprocess.run(["unshare", "-pf", "--mount-proc", *self.argv("inside", "true")], check=True, timeout=PATIENCE)
        first.end()
        wait_until("it runs or fails", lambda: waiter.runs or waiter.proc.poll() is not None)
        self.assertTrue(waiter.runs)

    def test_a_command_that_signals_cannot_reach_is_refused_or_killed_through_its_cgroup(self) -> None:
        require("mounts", "users")
        no_kill = ["setpriv", "--bounding-set", "-kill"]
        refused = self.start(self.a, "other-user", prefix=WITHOUT_CGROUPS + no_kill)
        self.assertIn("could not be killed", refused.read_stderr())
        self.assertEqual((refused.end(0), refused.began), (77, []))
        require("cgroups")
        run = self.start(self.a, "other-user", "--stop-margin", "100ms", prefix=no_kill,
                         command="exec setpriv --reuid=65534 --regid=65534 --clear-groups sleep 1000")
        wait_until("it runs or is refused", lambda: run.runs or run.proc.poll() is not None)
        self.assertIsNone(run.proc.poll())
        wait_until("it has switched users", lambda: "Uid:\t65534" in pathlib.Path(f"/proc/{run.began[0][2]}/status").read_text())
        self.assertEqual(run.end(), 128 + signal.SIGKILL)

    def test_work_that_cannot_be_killed_keeps_the_lease_and_raises_an_alert(self) -> None:
        with Line(self.a) as client:
            client.ask("lease.take", lease="stuck", term_ms=60000)
            wait_until("it is held", lambda: client.ask("lease.get", lease="stuck")["result"]["here"] == "held")
            self.assertFalse(client.ask("lease.leave", lease="stuck", stuck=True)["result"]["changed"])
            self.assertIn("lease_stuck", [alert["type"] for alert in self.a.status()["alerts"]])
            self.assertEqual(read_leases(self.a)["stuck"]["here"], "held")

    def test_only_cgroup_files_are_accepted_as_descriptors(self) -> None:
        with Line(self.a) as client, open(self.a.dir / "plain", "w") as plain:
            socket.send_fds(client.s, [b" "], [plain.fileno()] * 5)
            error = client.ask("lease.take", lease="files", supervision="cgroup")["error"]
            self.assertEqual(error["data"]["param"], "supervision")
            self.assertNotIn("files", read_leases(self.a))

    def test_the_lease_limit_leaves_room_for_other_clients(self) -> None:
        with Cluster(1) as cluster, contextlib.ExitStack() as stack:
            cluster.form()
            node = cluster[0]
            for i in range(64):
                self.assertIn("result", stack.enter_context(Line(node)).ask("lease.take", lease=f"many{i}"))
            answer = node.ctl("lease", "run", "one-more", "--timeout", "0", "--", "true", check=False)
            self.assertEqual(answer.code, 75)
            self.assertIn("64 leases, which is the limit", answer.err)

    def test_a_displaced_client_that_cannot_tell_owners_apart_is_disconnected(self) -> None:
        self.hold("displace", "echo >{ready}; exec sleep 1000")
        with Line(self.b) as waiter, Line(self.b) as resumer:
            self.assertIn("result", waiter.ask("lease.take", lease="displace"))
            self.assertEqual(resumer.ask("lease.take", lease="displace")["error"]["data"]["reason"], "busy")
            self.assertIn("result", resumer.ask("lease.take", lease="displace", token=1))
            self.assertIsNone(waiter.read())

    def test_it_works_through_a_forwarded_socket(self) -> None:
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(self.a.dir / "forwarded"))
            listener.listen()
            threading.Thread(target=forward_client, args=(listener, self.a), daemon=True).start()
            run, _ = self.hold("forwarded", "echo >{ready}; exec sleep 1000", by=self.a.dir / "forwarded")
            self.assertNotEqual(read_leases(self.a)["forwarded"]["supervision"], "cgroup")
            self.a.ctl("lease", "release", "forwarded")
            self.assertEqual(run.end(0), 128 + signal.SIGTERM)


class DaemonRestart(Case):
    """It has its own cluster, because a restarted voter delays each new lease for one term."""

    def test_a_holder_resumes_past_a_second_client_after_a_daemon_restart(self) -> None:
        first, _ = self.hold("twice", "echo >{ready}; exec sleep 1000")
        token = read_leases(self.a)["twice"]["token"]
        began = self.a.dir / "second-began"
        second = self.enterContext(subprocess.Popen(self.argv("twice", "touch", str(began))))
        self.addCleanup(second.kill)
        wait_until("it is past its first request, and watches signals", lambda: "SigBlk:\t" + "0" * 16 not in
                   pathlib.Path(f"/proc/{second.pid}/status").read_text())
        first.proc.send_signal(signal.SIGSTOP)
        self.a.rpc("node.restarting")
        self.a.stop()
        self.a.start()
        wait_until("the second client is back first",
                   lambda: read_leases(self.a).get("twice", {}).get("here") == "waiting")
        first.proc.send_signal(signal.SIGCONT)
        wait_until("the first one has resumed", lambda: read_leases(self.a)["twice"]["here"] == "held")
        self.assertEqual((read_leases(self.a)["twice"]["token"], first.runs, began.exists()), (token, True, False))
        first.end()
        self.assertEqual((second.wait(PATIENCE), began.exists()), (0, True))
