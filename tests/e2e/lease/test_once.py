# SPDX-License-Identifier: Apache-2.0
"""`p2posctl once`: the same line on every node runs the job on one of them. tests/e2e/fleet has systemd timers."""
import contextlib
import pathlib
import re
import shutil
import signal
import subprocess
import time
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, runs
from lib.leases import LONG_TERM, wait_voter_set
from p2pos import P2POSCTL, PATIENCE, ROOT, Cluster, Line, Node, parse_time, timed, wait_until


class Once(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3))
        cls.cluster.form()
        wait_voter_set(*cls.cluster)

    def setUp(self):
        self.job = self._testMethodName[5:45]
        self.log = self.cluster.dir / self.job

    def start(self, node: Node, *options: str, before: str = "true", then: str = "true") -> subprocess.Popen[str]:
        term = () if "--term" in options else LONG_TERM
        argv = [P2POSCTL, "--socket", node.socket, "once", self.job, *term, *options, "--", "sh", "-c",
                f"{before}; echo {node.name} >>{self.log}; {then}"]
        proc = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(proc.communicate)
        self.addCleanup(proc.kill)
        return proc

    @staticmethod
    def finish(*procs: subprocess.Popen[str]) -> tuple[list[int], list[str]]:
        texts = [p.communicate(timeout=PATIENCE)[0] for p in procs]
        return [p.returncode for p in procs], texts

    def runners(self) -> list[str]:
        return self.log.read_text().split() if self.log.exists() else []

    def listed(self) -> Any:
        return next((j for j in self.cluster[2].json("once", "--list")["jobs"] if j["job"] == self.job), None)

    def interrupt(self, sig: int, *options: str) -> tuple[subprocess.Popen[str], ...]:
        """The first node is interrupted while it runs the job. Returns all three invocations."""
        first, *others = self.cluster
        runner = self.start(first, *options, before="trap 'exit 0' TERM", then="sleep 1000 & wait")
        wait_until("the job runs", self.runners)
        waiting = [self.start(node, *options) for node in others]
        wait_until("it is listed as running", lambda: (self.listed() or {}).get("outcome") == "running")
        runner.send_signal(sig)
        return runner, *waiting

    def test_one_node_runs_it_and_a_late_one_does_not(self):
        *punctual, late = self.cluster
        self.assertEqual(self.finish(*[self.start(n, "--within", "1h") for n in punctual]), ([0, 0], ["", ""]))
        self.assertEqual(self.finish(self.start(late, "--within", "1h")), ([0], [""]))
        [runner] = [n for n in self.cluster if [n.name] == self.runners()]
        job = self.listed()
        self.assertEqual((job["outcome"], job["exit_code"], job["node"]), ("succeeded", 0, runner.peer_id))
        self.assertTrue(job["node_name"].endswith(runner.name))
        self.assertLess(abs(parse_time(job["started"]).timestamp() - time.time()), 86400, job)

        self.assertEqual(self.finish(self.start(late, "--key", "another"))[0], [0])
        self.assertEqual(len(self.runners()), 2)
        late.ctl("once", self.job, "--forget")
        self.assertIsNone(self.listed())

    def test_a_skip_at_the_end_of_the_window_warns(self):
        first, second, _ = self.cluster
        lease = f"job.{self.job}"
        record = f"- {int(time.time() - 3600 + 89) * 1000} ended 0 0 0 {first.peer_id}\n"
        first.ctl("lease", "run", lease, *LONG_TERM, "--",
                  P2POSCTL, "--socket", first.socket, "lease", "value", lease, "--set", record)
        codes, [text] = self.finish(self.start(second, "--within", "1h"))
        self.assertEqual((codes, self.runners()), ([0], []), text)
        self.assertRegex(text, "warning: .* was skipped, .* set --within to half")
        self.assertEqual(self.finish(self.start(second, "--within", "30m")), ([0], [""]))
        self.assertEqual(self.runners(), [second.name])

    @runs("list the jobs: p2posctl once --list")
    def test_a_failure_is_retried_only_on_request_and_fails_everywhere(self):
        codes, texts = self.finish(*[self.start(n, "--key", "a", then="exit 7") for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([7] * 3, 1))
        self.assertRegex(max(texts), r"failed on \S+ \(\S+\) with exit code 7")
        self.assertRegex(Console(self.cluster[0]).follow(max(texts).splitlines()[-1])[0].out, r"\s7\s+failed")

        codes, _ = self.finish(*[self.start(n, "--key", "b", "--retries", "4", then="exit 7") for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([7] * 3, 6))
        second_works = f"test $(wc -l <{self.log}) = 8"
        codes, _ = self.finish(*[self.start(n, "--key", "c", "--retries", "4", then=second_works) for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([0] * 3, 8))
        metrics = "".join(n.rpc("metrics.get")["text"] for n in self.cluster)
        failed, succeeded = (max(map(float, re.findall(rf'last_{word}_timestamp_seconds{{name="{self.job}"}} (\S+)', metrics)))
                             for word in ("failure", "success"))
        self.assertTrue(0 < failed < succeeded)

    @timed
    def test_another_node_takes_over_from_a_dead_runner(self):
        options = "--within", "1h", "--term", "5s", "--stop-margin", "500ms"
        self.assertEqual(self.finish(*self.interrupt(signal.SIGKILL, *options))[0], [-9, 0, 0])
        self.assertEqual(len(set(self.runners())), 2)

    def test_a_run_without_a_result_is_a_failure_in_the_metrics(self):
        def failed(node: Node) -> bool:
            found = re.search(rf'last_failure_timestamp_seconds{{name="{self.job}"}} (\S+)', node.rpc("metrics.get")["text"])
            return bool(found and float(found[1]))

        runner = self.start(self.cluster[0], "--key", "a", then="exec sleep 1000")
        wait_until("the job runs", self.runners)
        self.assertFalse(failed(self.cluster[0]))
        runner.terminate()
        wait_until("another node counts the run as failed", lambda: any(map(failed, self.cluster[1:])))

    def test_at_most_once_reports_an_unknown_outcome(self):
        codes, texts = self.finish(*self.interrupt(signal.SIGTERM, "--key", "a", "--at-most-once"))
        self.assertEqual(codes, [75, 1, 1], "a stopped command has not succeeded, although it exits with 0")
        self.assertIn("outcome unknown", texts[1])
        self.assertEqual((self.runners(), self.listed()["outcome"]), ([self.cluster[0].name], "unknown"))

    def test_a_drained_node_does_not_repeat_evicted_keys(self):
        def queued() -> int:
            return next(r["used"] for r in drained.rpc("debug.memory")["limits"] if r["name"] == "queued_for_leases")

        active, _, drained = self.cluster
        drained.ctl("node", "drain")
        try:
            awake = self.start(drained, "--key", "0", "--at-most-once")
            wait_until("it waits", lambda: drained.rpc("lease.get", lease=f"job.{self.job}")["here"] == "waiting")
            frozen = self.start(drained, "--key", "0", "--at-most-once")
            wait_until("the second is queued", queued)
            stat = pathlib.Path(f"/proc/{frozen.pid}/stat")
            wait_until("it has requested the runs, and sleeps", lambda: stat.read_text().split()[2] == "S")
            frozen.send_signal(signal.SIGSTOP)
            drained.rpc("lease.value", lease=f"job.{self.job}")  # answered after that request
            self.assertEqual(self.finish(self.start(active, "--key", "0"), awake), ([0, 0], ["", ""]))
            for key in range(1, 9):
                self.assertEqual(self.finish(self.start(active, "--key", str(key)))[0], [0])
            frozen.send_signal(signal.SIGCONT)
        finally:
            drained.ctl("node", "undrain")
        [code], [text] = self.finish(frozen)
        self.assertEqual((code, self.runners()), (1, [active.name] * 9), text)
        self.assertIn("outcome unknown", text)

    def test_queued_invocations_are_limited_and_leave_room_for_operators(self):
        def take(lease: str) -> Any:
            clients.append(stack.enter_context(Line(node)))
            return clients[-1].ask("lease.take", lease=lease).get("error", {}).get("data")

        def assert_refused(text: str, *args: str) -> None:
            answer = node.ctl(*args, "--", "touch", self.log, check=False)
            self.assertEqual((answer.code, self.log.exists()), (75, False), answer.err)
            self.assertIn(text, answer.err)

        with Cluster(1) as cluster, contextlib.ExitStack() as stack:
            node, clients = cluster.form()[0], []
            for lease, count in (("job.hung", 16), ("plain", 48)):
                self.assertIsNone(take(lease))
                for _ in range(count):
                    self.assertNotIn("queue_limit", take(lease))
            assert_refused("16 invocations of job 'hung'", "once", "hung", "--within", "1s")
            assert_refused("64 clients are already queued", "lease", "run", "plain")
            self.assertEqual(node.ctl("once", "other", "--key", "a", "--", "echo", "ran").out, "ran\n")
            self.assertNotIn("queue_limit", clients[1].ask("lease.take", lease="job.hung")["error"]["data"])
            clients[1].ask("lease.leave", lease="job.hung")
            self.assertNotIn("queue_limit", take("job.hung"))
            for _ in range(191):  # the client that left the queue is the 192nd
                line = stack.enter_context(Line(node))
                self.assertIn("result", line.ask("events.subscribe", types=["alert"]))
            with Line(node) as last:
                self.assertEqual(last.read()["error"]["data"]["reason"], "busy")

    @runs("see the options: p2posctl once --help")
    def test_bad_input_runs_nothing(self):
        node, command = self.cluster[0], ["--", "touch", self.log]
        node.ctl("lease", "run", "job.taken", "--", P2POSCTL, "--socket", node.socket, "lease", "value", "job.taken",
                 "--set", "something else")
        for args, code, text in ((["x", *command], 64, "either --within or --key"),
                                 (["x", "--within", "1h", "--key", "a", *command], 64, "either --within or --key"),
                                 (["x", "--key", "", *command], 64, "--key is empty"),
                                 (["x", "--within", "soon", *command], 64, "--within must be a duration"),
                                 (["x", "--key", "a", "--retries", "101", *command], 64, "--retries must be a number"),
                                 (["x" * 61, "--key", "a", *command], 64, "a job name must be"),
                                 (["x", "--key", "a", "--term", "1s", *command], 64, "--term must be at least 5s"),
                                 (["x", "--key", "a"], 64, "the command is missing"),
                                 (["taken", "--key", "a", *command], 65, "is not a list of runs")):
            answer = node.ctl("once", *args, check=False)
            self.assertEqual(answer.code, code, answer.err)
            self.assertIn(text, answer.err)
        self.assertIn("--within", Console(node).follow(answer.err.splitlines()[-1])[0].out)
        self.assertFalse(self.log.exists())

    @needs("mounts", "users")
    @unittest.skipUnless(shutil.which("cron"), "needs cron")
    def test_the_documented_line_under_a_real_cron(self):
        line = re.search(r"^0 3 \* \* \*(.* once .*)$", (ROOT / "docs/guides/scheduled-jobs.md").read_text(), re.M)[1]
        line = line.replace("/usr/local/bin/p2posctl", str(P2POSCTL)).replace("/usr/local/bin/backup", f"sh -c 'echo ran >>{self.log}'")
        results, crontab = self.cluster.dir / "results", self.cluster.dir / "crontab"
        crontab.write_text("".join(f"P2POS_SOCKET={n.socket}\n@reboot{line}; echo $? >>{results}\n" for n in self.cluster))
        crontab.chmod(0o644)
        # This cron sees none of the machine's own jobs. With an empty /run, it starts the @reboot jobs at once.
        private = ("for d in /etc/cron.d /var/spool/cron /run; do mount -t tmpfs -o mode=755 tmpfs $d; done; "
                   f"mkdir /var/spool/cron/crontabs; mount --bind {crontab} /etc/crontab; exec cron -f")
        with subprocess.Popen(["unshare", "--mount", "sh", "-ec", private], stdin=subprocess.DEVNULL) as cron:
            try:
                wait_until("the invocations have ended",
                           lambda: results.exists() and len(results.read_text().split()) >= 3)
            finally:
                cron.terminate()
        self.assertEqual((results.read_text().split()[:3], self.runners()), (["0"] * 3, ["ran"]))
