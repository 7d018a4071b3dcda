# SPDX-License-Identifier: Apache-2.0
"""`p2posctl once`: the same line on every node runs the job on one of them. tests/e2e/fleet has systemd timers."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, mark_followed, runs
from lib.leases import LONG_TERM, wait_voter_set
from lib.members import change_members, start_joining
from lib.terminal import on_terminal
from p2pos import (OLDER, P2POSCTL, PATIENCE, ROOT, Cluster, Line, Node, long_test, needs_older, parse_time, run, timed,
                   wait_until)


class NewMembers(unittest.TestCase):
    def test_a_server_that_has_just_joined_lists_the_earlier_jobs(self):
        cluster = self.enterContext(Cluster(1)).form()
        cluster[0].ctl("once", "report", "--within", "1h", "--", "true")
        for role in ["--non-voting"], []:
            node, = start_joining(cluster, cluster.join_string)
            node.wait_ready()
            early = node.ctl("--timeout", "1s", "once", "--list", check=False)
            self.assertEqual((early.code, "has not copied" in early.err), (75, True), early.err)
            change_members(cluster, cluster[0], "add", node.peer_id, *role)
            [listed] = wait_until("it lists", lambda node=node: [a for a in [node.ctl("once", "--list", check=False)] if a.code == 0])
            self.assertIn("report", listed.out)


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
                'eval "$WORK"']
        proc = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                env={**os.environ, "WORK": f"{before}; echo {node.name} >>{self.log}; {then}"})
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

    def test_a_key_that_waits_on_a_drained_server_does_not_run_after_a_later_one(self):
        first, _, drained = self.cluster
        drained.ctl("node", "drain")
        self.addCleanup(drained.ctl, "node", "undrain")
        waiting = self.start(drained, "--key", "101")
        wait_until("it waits", lambda: any(x["lease"].endswith(self.job) for x in drained.ask("lease.list")["leases"]))
        self.assertEqual(self.finish(self.start(first, "--key", "102"))[0], [0])
        codes, texts = self.finish(waiting)
        self.assertEqual((codes, "a later key than '101'" in texts[0], self.runners()), ([1], True, [first.name]))
        self.assertEqual(self.finish(self.start(first, "--key", "101"))[0], [0])  # it has never run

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

        self.assertEqual(self.finish(self.start(late, "--key", "another", "--rerun"))[0], [0])
        self.assertEqual(len(self.runners()), 2)
        late.ctl("once", self.job, "--forget")
        self.assertIsNone(self.listed())

    def test_a_skip_at_the_end_of_the_window_fails(self):
        first, second, _ = self.cluster
        lease = f"job.{self.job}"
        record = f"- {int(time.time() - 3600 + 89) * 1000} ended 0 0 0 {first.peer_id}\n"
        first.ctl("lease", "run", lease, *LONG_TERM, "--",
                  P2POSCTL, "--socket", first.socket, "lease", "value", lease, "--set", record)
        codes, [text] = self.finish(self.start(second, "--within", "1h"))
        self.assertEqual((codes, self.runners()), ([1], []), text)
        self.assertRegex(text, "was skipped, .* set --within to half")
        self.assertEqual(self.finish(self.start(second, "--within", "1d")), ([0], [""]))
        codes, [text] = self.finish(self.start(first, "--within", "1d"))
        self.assertEqual((codes, self.runners()), ([0], []), text)
        self.assertIn("this server has run it less than 1d ago", text)
        self.assertEqual(self.finish(self.start(second, "--within", "30m")), ([0], [""]))
        self.assertEqual(self.runners(), [second.name])

    @runs("list the jobs: p2posctl once --list")
    def test_a_failure_is_retried_only_on_request_and_fails_everywhere(self):
        codes, texts = self.finish(*[self.start(n, "--key", "a", then="exit 7") for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([7] * 3, 1))
        self.assertRegex(max(texts), r"failed on \S+ \(\S+\) with exit code 7")
        unknown = self.cluster[0].ctl("once", "unknown", "--dismiss", check=False)
        self.assertRegex(Console(self.cluster[0]).follow(unknown.err.splitlines()[-1])[0].out, r"\s7\s+failed")

        codes, _ = self.finish(*[self.start(n, "--key", "b", "--retries", "4", then="exit 7") for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([7] * 3, 6))
        second_works = f"test $(wc -l <{self.log}) = 8"
        codes, _ = self.finish(*[self.start(n, "--key", "c", "--retries", "4", then=second_works) for n in self.cluster])
        self.assertEqual((codes, len(self.runners())), ([0] * 3, 8))
        metrics = "".join(n.rpc("metrics.get")["text"] for n in self.cluster)
        failed, succeeded = (max(map(float, re.findall(rf'last_{word}_timestamp_seconds{{name="{self.job}"}} (\S+)', metrics)))
                             for word in ("failure", "success"))
        self.assertTrue(0 < succeeded < failed)  # the keys a and b are still open

    @timed
    def test_another_node_takes_over_from_a_dead_runner(self):
        options = "--within", "1h", "--at-least-once", "--term", "5s", "--stop-margin", "500ms"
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

    def wait_failed(self, expected: bool) -> None:
        for node in self.cluster:
            wait_until(f"the job is a problem: {expected}", lambda node=node: (self.job in node.status()["failed_jobs"]) == expected)

    def wait_overdue(self, node: Node, expected: bool = True) -> Any:
        def find() -> list[Any]:
            return [p for p in node.status()["problems"] if (p["code"], p["subject"]) == ("job_overdue", self.job)]

        return wait_until(f"the job is overdue: {expected}", find if expected else lambda: not find())

    @runs("check its cron entry or timer, or end a run that hangs; if it is retired: p2posctl once %s --forget")
    def test_a_job_that_has_stopped_running_is_a_problem(self):
        def stop_daily_job() -> Any:
            now, lease = int(time.time()), f"job.{self.job}"
            record = "\n".join(f"- {(now - days * 86400) * 1000} ended 0 0 0 {first.peer_id}" for days in (2, 3, 4))
            first.ctl("lease", "run", lease, *LONG_TERM, "--",
                      P2POSCTL, "--socket", first.socket, "lease", "value", lease, "--set", record)
            return self.wait_overdue(first)[0]

        with Cluster(1) as cluster:
            first = cluster.form()[0]
            problem = stop_daily_job()
            self.assertEqual((problem["level"], problem["actionable"]), ("warning", True))
            self.assertIn("is overdue: it has not started since", problem["text"])
            self.assertIn(problem["text"], first.ctl("doctor", check=False).out)
            self.assertEqual([w["type"] for w in first.json("once", "--list")["warnings"]], ["job_overdue"])
            Console(first).follow(problem["remedy"])
            self.wait_overdue(first, False)
            for remedy in ["--dismiss"], ["--within", "1h", "--", "true"]:
                stop_daily_job()
                first.ctl("once", self.job, *LONG_TERM, *remedy)
                self.wait_overdue(first, False)

    def test_a_first_run_that_blocks_the_next_is_a_problem(self):
        node, lease = self.cluster[0], f"job.{self.job}"
        with Line(node) as runner:
            runner.ask("lease.take", lease=lease, term_ms=300000)
            wait_until("the run has the lease", lambda: node.rpc("lease.get", lease=lease)["here"] == "held")
            node.rpc("lease.store", lease=lease, token=node.rpc("lease.get", lease=lease)["token"],
                     value=f"- {int(time.time() - 7200) * 1000} started 0 0 0 {node.peer_id} w3600000")
            later = self.start(node, "--within", "1h")
            self.assertRegex(self.wait_overdue(node)[0]["text"], f"has been running on .*{node.name}.* since")
            runner.ask("lease.leave", lease=lease)
        self.assertEqual(self.finish(later)[0], [0])
        self.wait_overdue(node, False)

    def test_a_removed_server_does_not_wait(self):
        with Cluster(3) as cluster:
            node, _, removed = cluster.form()
            removed.ctl("node", "drain", "--force")
            waiting = [self.start(removed, "--within", "1h")]
            wait_until("the job waits", lambda: removed.rpc("lease.get", lease=f"job.{self.job}")["here"] == "waiting")
            node.ctl("member", "remove", removed.peer_id, "--admin-key", cluster.admin_key, "--yes", "--force")
            for _ in "before", "after a restart":
                removed.wait_state("unconfigured")
                codes, texts = self.finish(waiting.pop() if waiting else self.start(removed, "--within", "1h"))
                run = removed.ctl("lease", "run", "report", "--", "true", check=False)
                self.assertEqual((codes, run.code, self.runners()), ([78], 78, []), texts)
                for text in *texts, run.err:
                    self.assertIn("is not in the cluster's membership", text)
                removed.stop()
                removed.start()

    def start_gated(self, node: Node, *options: str, code: int = 0) -> subprocess.Popen[str]:
        """Returns a job that runs until `self.gate` exists."""
        self.gate = pathlib.Path(f"{self.log}.gate")
        runner = self.start(node, *options, then=f"until test -e {self.gate}; do sleep 0.05; done; echo done >>{self.log}; exit {code}")
        wait_until("the job runs", self.runners)
        return runner

    @runs("to run it again: --rerun; to accept the outcome: p2posctl once %s --dismiss")
    def test_an_interrupted_run_is_not_repeated(self):
        first, second, _ = self.cluster
        codes, texts = self.finish(*self.interrupt(signal.SIGTERM, "--key", "a"))
        self.assertEqual(codes, [75, 1, 1], "a stopped command has not succeeded, although it exits with 0")
        self.assertIn("outcome unknown", texts[1])
        self.assertEqual((self.runners(), self.listed()["outcome"]), ([first.name], "unknown"))
        self.assertEqual(self.finish(self.start(second, "--key", "b"))[0], [0])
        self.wait_failed(True)
        second.ctl(*texts[1].split("p2posctl ")[-1].split())
        self.wait_failed(False)
        self.assertEqual(self.finish(self.start(second, "--key", "a"))[0], [1])
        self.assertEqual(self.finish(self.start(second, "--key", "a", "--rerun"))[0], [0])
        self.assertEqual(self.runners(), [first.name, second.name, second.name])
        mark_followed(texts[1])

    @runs("job '%s': the run of %s has an unknown outcome. To run it again, add --rerun to its command line; "
          "to accept the outcome: p2posctl once %s --dismiss")
    def test_the_list_says_how_to_end_an_unknown_outcome(self):
        node = self.cluster[0]
        runner = self.start_gated(node, "--key", "a")
        runner.terminate()
        self.finish(runner)
        wait_until("the run has no holder", lambda: node.json("once", self.job, "--list")["warnings"])
        Console(node).follow(node.ctl("once", self.job, "--list").err)
        self.assertEqual(node.json("once", self.job, "--list")["warnings"], [])

    def test_a_job_that_exits_with_0_on_a_signal_has_not_succeeded(self):
        for number, sig in enumerate((signal.SIGHUP, signal.SIGALRM), 1):
            runner = self.start(self.cluster[0], "--key", sig.name, before="trap 'exit 0' HUP ALRM", then="sleep 1000 & wait")
            wait_until("the job runs", lambda number=number: len(self.runners()) == number)
            runner.send_signal(sig)
            self.assertEqual(self.finish(runner)[0], [75])
            self.assertEqual(self.finish(self.start(self.cluster[1], "--key", sig.name))[0], [1])
        self.cluster[0].ctl("once", self.job, "--dismiss")
        self.assertNotIn("--dismiss", self.finish(self.start(self.cluster[1], "--key", "SIGHUP"))[1][0])

    def test_going_back_to_an_earlier_key_is_not_silent(self):
        answers = [self.cluster[0].ctl("once", self.job, "--key", key, "--", "echo", key, check=False) for key in ("v1", "v2", "v2", "v1")]
        self.assertEqual([(a.out, a.code, "was skipped" in a.err) for a in answers],
                         [("v1\n", 0, False), ("v2\n", 0, False), ("", 0, False), ("", 1, True)])

    def test_going_back_to_a_key_fails_also_on_the_server_that_ran_it(self):
        first, second, _ = self.cluster
        answers = [node.ctl("once", self.job, "--key", key, "--", "echo", key, check=False)
                   for node, key in ((first, "v2"), (second, "v3"), (first, "v2"))]
        self.assertEqual([(a.out, a.code) for a in answers], [("v2\n", 0), ("v3\n", 0), ("", 1)])

    @runs("give a job the same command line on all servers, and its own name")
    def test_two_jobs_with_one_name_are_noticed(self):
        first, second, _ = self.cluster
        for node, command, code, text in ((first, ["echo", "a"], 0, ""), (first, ["echo", "a"], 0, ""),
                                          (second, ["echo", "a"], 0, ""),
                                          (second, ["echo", "b"], 1, "was not run"),
                                          (second, ["printf", "a"], 1, "was not run"),
                                          (first, ["echo", "b"], 1, "was not run")):
            answer = node.ctl("once", self.job, "--within", "1h", "--", *command, check=False)
            self.assertEqual((answer.code, bool(answer.err)), (code, bool(text)), answer.err)
            self.assertIn(text, answer.err)
        self.assertEqual(first.ctl("once", f"{self.job}2", "--within", "1h", "--", "echo", "b").out, "b\n")
        mark_followed(answer.err)
        self.assertEqual(["no recorded runs" in first.ctl("once", self.job, "--forget").err for _ in range(2)], [False, True])

    def test_a_server_that_cannot_start_the_program_leaves_the_run_to_the_others(self):
        first, second, _ = self.cluster
        program = self.log.with_suffix(".sh")

        def invoke(node: Node, key: str) -> subprocess.Popen[str]:
            process = subprocess.Popen([P2POSCTL, "--socket", node.socket, "once", self.job, "--key", key, "--", program],
                                       stderr=subprocess.PIPE, text=True)
            self.addCleanup(process.communicate)
            self.assertIn("leaving job", process.stderr.readline())
            return process

        waiting = [invoke(first, "a")]
        for shell, mode in ("/bin/sh", 0o644), ("/bin/absent", 0o755):
            program.write_text(f"#!{shell}\n")
            program.chmod(mode)
            waiting.append(invoke(first, "a"))
        for process in waiting:
            process.send_signal(signal.SIGSTOP)
        program.write_text(f"#!/bin/sh\necho ran >>{self.log}\n")
        code = second.ctl("once", self.job, "--key", "a", "--", program, check=False).code
        program.unlink()
        for process in waiting:
            process.send_signal(signal.SIGCONT)
        self.assertEqual((code, [process.wait() for process in waiting], self.runners()), (0, [0, 0, 0], ["ran"]))

        self.assertEqual(invoke(first, "b").wait(), 127)
        wait_until("it is a problem", lambda: {"code": "job_failed", "subject": self.job} in [
            {key: p[key] for key in ("code", "subject")} for p in second.status()["problems"]])
        self.assertEqual(second.ctl("once", self.job, "--key", "b", "--", "echo", "corrected").out, "corrected\n")
        wait_until("the problem has ended", lambda: self.job not in second.status()["failed_jobs"])
        first.ctl("once", self.job, "--forget")

    def test_the_success_of_another_key_does_not_hide_a_failed_one(self):
        first, second, _ = self.cluster
        self.assertEqual(first.ctl("once", self.job, "--key", "web1-1", "--", "false", check=False).code, 1)
        second.ctl("once", self.job, "--key", "web2-1", "--", "true")
        wait_until("it knows both", lambda: "succeeded" in second.ctl("once", "--list").out)
        self.assertIn(self.job, second.status()["failed_jobs"])
        first.ctl("once", self.job, "--key", "web1-1", "--rerun", "--", "true")
        wait_until("the rerun ends it", lambda: self.job not in second.status()["failed_jobs"])

    def test_the_holder_of_the_restart_lease_starts_no_job(self):
        first, second, _ = self.cluster
        with Line(first) as holder:
            holder.ask("lease.take", lease="restart")
            wait_until("it holds the lease", lambda: first.rpc("lease.get", lease="restart")["here"] == "held")
            waiting = self.start(first, "--key", "a")
            self.assertIn("holds the lease 'restart'", waiting.stdout.readline())
            self.assertEqual(self.finish(self.start(second, "--key", "a"), waiting)[0], [0, 0])
            waiting = self.start(first, "--key", "b")
            wait_until("it waits", lambda: first.rpc("lease.get", lease=f"job.{self.job}")["reason"] == "this node is drained")
            holder.ask("lease.leave", lease="restart")
        self.assertEqual((self.finish(waiting)[0], self.runners()), ([0], [second.name, first.name]))

    def test_background_work_is_part_of_the_job(self):
        node, gate = self.cluster[0], self.cluster.dir / "background"
        os.mkfifo(gate)
        for key, code in ("stopped", 75), ("done", 0):
            runner = self.start(node, "--key", key, then=f"(read line <{gate}; echo $line >>{self.log}) & echo $$ >{gate}.{key}")
            shell = wait_until("the command runs", lambda key=key: run(["cat", f"{gate}.{key}"], check=False).out.strip())
            wait_until("it has ended", lambda shell=shell: not os.path.exists(f"/proc/{shell}"))
            if code:
                runner.terminate()
            else:
                gate.write_text("late\n")
            self.assertEqual(self.finish(runner)[0], [code])
        self.assertEqual(self.runners()[-1], "late")
        node.ctl("once", self.job, "--dismiss")

    def test_an_option_of_the_command_is_not_taken_away(self):
        for command in ["once", self.job, "--key", "a"], ["lease", "run", self.job]:
            answer = self.cluster[0].ctl(*command, "echo", "upgrade", "--yes", check=False)
            self.assertEqual((answer.code, answer.out), (64, ""), answer.err)

    def test_a_running_job_is_not_forgotten(self):
        first, second, _ = self.cluster
        runner = self.start_gated(first, "--key", "a")
        with subprocess.Popen([P2POSCTL, "--socket", second.socket, "once", self.job, "--forget"], stderr=subprocess.PIPE,
                              text=True) as forget:
            wait_until("it waits", lambda: any(x["lease"] == f"job.{self.job}" and x["here"] == "waiting"
                                               for x in second.rpc("lease.list")["leases"]))
            self.assertIn("waiting until it no longer runs", forget.stderr.readline())
            self.gate.touch()
            self.assertIn("is not forgotten", forget.stderr.read())
        self.assertEqual((forget.returncode, self.finish(runner)[0], self.listed()["outcome"]), (75, [0], "succeeded"))

    def test_a_waiting_invocation_does_not_repeat_a_forgotten_run(self):
        first, second, _ = self.cluster
        self.addCleanup(second.ctl, "node", "undrain")
        second.ctl("node", "drain")
        waiting = self.start(second, "--key", "a")
        self.assertIn("this node is drained", waiting.stdout.readline())
        waiting.send_signal(signal.SIGSTOP)  # it misses the result
        self.addCleanup(waiting.send_signal, signal.SIGCONT)
        second.kill()
        self.assertEqual(self.finish(self.start(first, "--key", "a"))[0], [0])
        first.ctl("once", self.job, "--forget")
        second.start()
        second.ctl("node", "undrain")
        waiting.send_signal(signal.SIGCONT)
        self.assertIn("was forgotten while this invocation waited", waiting.stdout.read())
        self.assertEqual((waiting.wait(), len(self.runners())), (1, 1))
        self.assertEqual(self.finish(self.start(second, "--key", "a"))[0], [0])
        self.assertEqual(len(self.runners()), 2)

    def test_within_and_key_do_not_both_run_a_job(self):
        kinds = ["--within", "1h"], ["--key", "a"]
        for first, second in kinds, kinds[::-1]:
            self.assertEqual(self.finish(self.start(self.cluster[0], *first))[0], [0])
            [code], [text] = self.finish(self.start(self.cluster[1], *second))
            self.assertEqual((code, f"{first[0]}; give all servers the same options" in text), (1, True), text)
            self.cluster[0].ctl("once", self.job, "--forget")
        self.assertEqual(self.runners(), [self.cluster[0].name] * 2)

    def test_a_shorter_window_on_another_server_does_not_repeat_a_run(self):
        first, second, _ = self.cluster
        self.assertEqual(self.finish(self.start(first, "--within", "1h"))[0], [0])
        wait_until("it is refused", lambda: "another --within" in self.finish(self.start(second, "--within", "1s"))[1][0])
        self.assertEqual(self.runners(), [first.name])
        self.assertEqual((self.finish(self.start(first, "--within", "1s"))[0], len(self.runners())), ([0], 2))

    def test_a_failure_that_the_user_has_not_seen_is_not_dismissed(self):
        first, second, _ = self.cluster
        runner = self.start_gated(first, "--key", "a", code=3)
        with subprocess.Popen([P2POSCTL, "--socket", second.socket, "once", self.job, "--dismiss"], stderr=subprocess.PIPE,
                              text=True) as dismiss:
            self.assertIn("waiting until it no longer runs", dismiss.stderr.readline())
            self.gate.touch()
            self.assertIn("nothing was dismissed", dismiss.stderr.read())
        self.assertEqual((dismiss.returncode, self.finish(runner)[0]), (75, [3]))
        second.ctl("once", self.job, "--dismiss")

    def test_a_mistyped_rerun_keeps_the_outcome(self):
        self.assertEqual(self.finish(self.start(self.cluster[0], "--key", "a"))[0], [0])
        self.assertEqual(self.cluster[0].ctl("once", self.job, "--key", "a", "--rerun", "--", "no-such-program", check=False).code, 127)
        self.assertEqual(self.listed()["outcome"], "succeeded")

    def test_a_drained_node_says_why_it_waits(self):
        node = self.cluster[0]
        self.addCleanup(node.ctl, "node", "undrain")
        node.ctl("node", "drain")
        waiting = self.start(node, "--key", "a")
        self.assertIn("this node is drained", waiting.stdout.readline())
        node.ctl("node", "undrain")
        self.assertEqual(self.finish(waiting)[0], [0])

    @runs("to run it again: --rerun")
    def test_a_failed_job_says_how_to_repeat_it(self):
        command = "once", self.job, "--key", "a"
        self.cluster[0].ctl(*command, "--", "false", check=False)
        refused = self.cluster[0].ctl(*command, "--", "true", check=False)
        self.assertEqual(self.cluster[0].ctl(*command, refused.err.split()[-1], "--", "echo", "ran").out, "ran\n")
        mark_followed(refused.err)

    @runs("to wait until it has ended: p2posctl node drain --wait")
    def test_a_drain_waits_for_the_job(self):
        first, second, _ = self.cluster
        runner = self.start_gated(first, "--key", "a")
        waiting = self.start(second, "--key", "a")
        self.addCleanup(first.ctl, "node", "undrain")
        self.assertIn(f"job '{self.job}'", first.ctl("can", "restart", "--hold=0", check=False).out)
        wait_until("the job keeps its server a member",
                   lambda: f"job '{self.job}'" in second.ctl("can", "remove", first.peer_id, check=False).out)
        removal = second.ctl("member", "remove", first.peer_id, "--admin-key", self.cluster.admin_key, "--yes", check=False)
        self.assertEqual((removal.code, len(second.members())), (1, 3), removal.err)
        answer = first.ctl("node", "drain", "--wait", "--timeout", "3s", check=False)
        self.assertEqual(answer.code, 75, answer.err)
        self.assertEqual([first.ctl("node", "drain", "--dry-run", *o, check=False).code for o in ((), ("--wait",))], [1, 0])
        for text in "not drained", "not safe to stop":
            refused = first.ctl("node", "drain", check=False)
            self.assertEqual((refused.code, f"{text}: job '{self.job}' is still running" in refused.err), (1, True), refused.err)
            self.assertIn(f"job '{self.job}' is still running", first.ctl("node", "drain", "--force").err)
        drain = subprocess.Popen([P2POSCTL, "--socket", first.socket, "node", "drain", "--wait"],
                                 stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.addCleanup(drain.kill)
        wait_until("the drain names the job",
                   lambda: self.job in (first.rpc("node.check", operation="drain")["drain"] or {}).get("reason", ""))
        self.gate.touch()
        self.assertNotIn("Warning", drain.communicate(timeout=PATIENCE)[1])
        self.assertEqual(drain.returncode, 0)
        mark_followed(refused.err)
        self.assertEqual(self.listed()["outcome"], "succeeded")
        self.assertEqual((self.finish(runner, waiting)[0], self.runners()), ([0, 0], [first.name, "done"]))

    def test_a_job_that_ends_while_its_drained_daemon_restarts_has_a_result(self):
        first, second, _ = self.cluster
        runner = self.start_gated(first, "--key", "a")
        waiting = self.start(second, "--key", "a")
        first.ctl("node", "drain", "--force")
        self.addCleanup(first.ctl, "node", "undrain")
        first.rpc("node.restarting")
        first.stop()
        self.gate.touch()
        wait_until("the command has ended", lambda: "done" in self.runners())
        first.start()
        self.assertEqual(self.finish(runner, waiting), ([0, 0], ["", ""]))
        self.assertEqual(self.runners(), [first.name, "done"])

    @needs_older
    def test_an_earlier_release_shares_the_record(self):
        def invoke(program: object, key: int) -> str:
            return run([program, "--socket", self.cluster[0].socket, "once", self.job, "--key", key, "--", "echo", "ran"]).out

        older = f"{OLDER}/p2posctl"
        for key in range(12):
            first, second = (older, P2POSCTL) if key in (0, 1, 11) else (P2POSCTL, older)
            self.assertEqual((invoke(first, key), invoke(second, key)), ("ran\n", ""))

    @runs("to run the command anyway: --rerun")
    def test_an_old_key_is_refused(self):
        node = self.cluster[0]
        for key in range(9):
            self.assertEqual(self.finish(self.start(node, "--key", str(key)))[0], [0])
        [code], [text] = self.finish(self.start(node, "--key", "0"))
        self.assertEqual((code, len(self.runners())), (1, 9), text)
        self.assertEqual((self.finish(self.start(node, "--key", "0", "--rerun"))[0], len(self.runners())), ([0], 10))
        mark_followed(text)

    def test_the_same_local_time_further_west_is_the_same_run(self):
        node, lease = self.cluster[0], f"job.{self.job}"
        node.ctl("once", self.job, "--within", "1h", "--", "echo", "ran", env={"TZ": "EAST-2"})
        key, started, rest = node.rpc("lease.value", lease=lease)["value"].split(" ", 2)
        node.ctl("lease", "run", lease, *LONG_TERM, "--", P2POSCTL, "--socket", node.socket, "lease", "value", lease,
                 "--set", f"{key} {int(started) - 7 * 3600 * 1000} {rest}\n")
        again = "once", self.job, "--within", "1h", "--", "echo", "ran"
        answer = self.cluster[1].ctl(*again, env={"TZ": "WEST+5"})
        self.assertEqual(answer.out, "")
        self.assertIn("at the same local time", answer.err)
        self.assertEqual(node.ctl(*again, env={"TZ": "WEST+5"}).out, "ran\n", "as when daylight saving time ends")

    @runs("put the pipe or the redirection inside the job: sh -c 'COMMAND > FILE'")
    def test_no_server_runs_a_job_whose_output_a_skip_would_leave_empty(self):
        def invoke(command: str, key: str = "a", stdout: Any = subprocess.PIPE) -> subprocess.CompletedProcess[str]:
            return subprocess.run(f"{P2POSCTL} --socket {self.cluster[0].socket} once {self.job} --key {key} -- {command}",
                                  shell=True, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False, timeout=PATIENCE)

        node = self.cluster[0]
        refused = invoke(f"sh -c 'echo ran >{self.log}' | cat", "0")
        self.assertEqual(("was not run" in refused.stderr, self.runners()), (True, []))
        wait_until("the verdict shows it", lambda: "job_failed" in [p["code"] for p in node.status()["problems"]])
        self.assertEqual(invoke("echo corrected", "0").stdout, "corrected\n")
        self.assertIn("was not run", invoke("echo corrected | cat", "0").stderr)
        self.assertEqual(invoke("echo corrected", "0").stdout, "", "a refusal does not replace a result")
        typed = on_terminal(200, "/bin/sh", "-c", f"{P2POSCTL} --socket {node.socket} once {self.job} --key a -- echo ran | cat")
        self.assertIn("was not run", typed[0])
        self.assertEqual(len(node.rpc("lease.value", lease=f"job.{self.job}")["value"].splitlines()), 1, "a person has seen that refusal")
        self.assertEqual(invoke("echo ran").stdout, "ran\n")
        for age, code in (3600, 0), (-3600, 73):  # a calling script's file, and one that was just emptied
            with self.log.open("w") as output:
                os.utime(self.log, (0, time.time() - age))
                skipped = invoke("echo ran", stdout=output)
            self.assertEqual((skipped.returncode, "has already run" in skipped.stderr), (code, not code))
        for redirection in f">>{self.log}", f">{os.devnull}", "", f">{self.log} 2>&1":
            self.assertEqual(invoke(f"echo ran {redirection}").returncode, 0, redirection)
        self.assertIn("has already run", self.log.read_text())
        with tempfile.TemporaryFile() as mail:  # as under Debian's cron
            for errors in "2>&1", "2>/dev/null":
                self.assertEqual((invoke(f"echo ran {errors}", stdout=mail).returncode, os.fstat(mail.fileno()).st_size), (0, 0))
        self.assertIn("its output would be empty", invoke("echo ran | cat").stderr)
        self.assertEqual(invoke("echo ran 2>&1 | cat").stdout, "")
        script = f"{P2POSCTL} --socket {self.cluster[0].socket} once {self.job} --key a -- echo ran; echo $?"
        self.assertEqual(run(["sh", "-c", f"sh -c '{script}' | cat"]).out, "0\n")
        line = script.partition(";")[0]
        for shell in "sh", "bash":
            for text, code in ((f"x=$({line})", 73), (f"x=$(cd / && timeout 1h {line} 2>/dev/null && true)", 73),
                               (f"x=$({line} 2>&1)", 0), (line, 0), (f"{line} && true", 0),
                               (f"{line} & wait $! >/dev/null", 0)):
                self.assertEqual(run([shell, "-c", text], check=False).code, code, (shell, text))
        unlisted = shutil.copy(os.path.realpath("/bin/sh"), self.cluster.dir)  # it is not in /etc/shells
        self.assertIn("its output would be empty", run([unlisted, "-c", f"{line} | cat"]).err)
        wrapped = run(["sh", "-c", f"timeout 1h flock {self.log} {script.partition(';')[0]} | cat"])
        self.assertIn("its output would be empty", wrapped.err)
        for _ in range(2):
            self.assertEqual((invoke(f"sh -c 'echo ran >{self.log}'", "b").returncode, self.runners()), (0, ["ran"]))
        mark_followed(skipped.stderr)

    @long_test
    def test_a_refusal_that_cannot_be_recorded_ends(self):
        node = self.cluster[0]
        self.addCleanup(node.ctl, "node", "undrain")
        node.ctl("node", "drain")
        answer = run(["sh", "-c", f"x=$({P2POSCTL} --socket {node.socket} once {self.job} --key a -- true)"], check=False)
        self.assertEqual((answer.code, "timed out waiting for lease" in answer.err), (73, True), answer.err)

    @long_test  # the shell must close the pipe within 2 s
    def test_a_slow_shell_does_not_hide_a_pipe(self):
        line = f"{P2POSCTL} --socket {self.cluster[0].socket} once {self.job} --key a -- echo ran"
        slow = f"exec 3> >(cat); {line} >&3 & for ((i = 0; i < 50000; i++)); do :; done; exec 3>&-; wait $!"
        self.assertEqual(run(["bash", "-c", slow], check=False).code, 73)

    @timed  # the shell must start the reader within 2 s
    def test_a_pipe_to_a_logger_is_a_log(self):
        line = f"{P2POSCTL} --socket {self.cluster[0].socket} once {self.job} --key a -- echo ran"
        for shell in "sh", "bash":
            for reader, is_refused in ((f"tee -a {self.log}", False), (f"tee {self.log}.data", True),
                                       (f"logger --no-act --socket {self.log}.none --socket-errors=off", False)):
                self.assertEqual("was not run" in run([shell, "-c", f"{line} | {reader}"]).err, is_refused, (shell, reader))
        self.assertEqual(self.runners(), ["ran"])

    @runs("to accept that it may run on two servers: --no-fencing")
    def test_a_container_needs_no_fencing(self):
        systemctl = self.cluster.dir / "systemctl"
        systemctl.write_text('#!/bin/sh\ncase $* in show*backup) echo oneshot ;; show*) echo simple ;; esac\n')
        systemctl.chmod(0o755)
        for line, code in (("cd / && systemctl start backup", 78), ("systemctl restart backup", 78), ("systemctl restart web", 0)):
            self.assertEqual(self.cluster[0].ctl("lease", "run", self.job, "--", "sh", "-c", line, check=False,
                                                 env={"PATH": f"{self.cluster.dir}:{os.environ['PATH']}"}).code, code)
        docker = self.cluster.dir / "docker"
        docker.write_text("#!/bin/sh\necho started\n")
        docker.chmod(0o755)
        for command in ["once", self.job, "--key", "a"], ["lease", "run", self.job]:
            answer = self.cluster[0].ctl(*command, "--", docker, "run", "app", check=False)
            self.assertEqual((answer.code, answer.out), (78, ""), answer.err)
            if command[0] == "once":
                wait_until("the job has failed", lambda: (self.listed() or {}).get("exit_code") == 78)
            self.assertEqual(self.cluster[0].ctl(*command, "--no-fencing", "--", docker, "run", "app").out, "started\n")
        mark_followed(answer.err)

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
        self.assertRegex(text, "outcome unknown|a later key")  # the latter if it has resumed before the undrain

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
                                 (["x", "--key", "--", "true"], 64, "--key needs a value"),
                                 (["x", "--within", "soon", *command], 64, "--within must be a duration"),
                                 (["x", "--within", "12", *command], 64, "with a unit"),
                                 (["x", "--key", "a", "--retries", "101", *command], 64, "--retries must be a number"),
                                 (["x" * 61, "--key", "a", *command], 64, "a job name must be"),
                                 (["x", "--key", "a", "--term", "1s", *command], 64, "--term must be at least 5s"),
                                 (["x", "--key", "a", "--at-least-once", "--at-most-once", *command], 64, "give either"),
                                 (["x", "--key", "a", "--forget"], 64, "take only the name"),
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
