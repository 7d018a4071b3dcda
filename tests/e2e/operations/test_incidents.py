# SPDX-License-Identifier: Apache-2.0
"""Each incident has a true record and causes one notification."""
import hashlib
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest
from typing import Any

from lib.advice import Console, runs
from lib.candidate import get_service, wait_service
from lib.containers import Container
from lib.leases import wait_voter_set
from p2pos import P2POSCTL, PATIENCE, PROGRAMS, ROOT, Cluster, Net, Node, long_test, run, timed, wait_until
from test_durability import ENOSPC, KILL, SYNC, WRITE, Faults

# Refuses the first request, and appends the others to /root/posted.
WEBHOOK = """
import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    status = 503
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if Hook.status == 200:
            with open("/root/posted", "a") as f:
                print(self.path, self.headers["Content-Type"], body, file=f)
        self.send_response(Hook.status)
        self.end_headers()
        Hook.status = 200
http.server.socketserver.TCPServer(("127.0.0.1", 8080), Hook).serve_forever()
"""


class Incidents(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        self.cluster.form()
        wait_voter_set(*self.cluster)
        self.cluster.wait_mesh()
        for node in self.cluster:
            wait_until("all names are known", lambda node=node: all(m.get("name") for m in node.status()["members"]))
        self.names = {node: node.rpc("node.id")["name"] for node in self.cluster}
        self.log = self.cluster.dir / "sent"
        self.log.touch()
        self.hook = f"cat >>{self.log}"
        self.hook_id = hashlib.sha256(self.hook.encode()).hexdigest()

    def start(self, node: Node, *args: Any) -> subprocess.Popen[bytes]:
        proc = subprocess.Popen([P2POSCTL, "--quiet", "--socket", node.socket, *args], stdin=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL, env={**os.environ, **node.extra_env})
        self.addCleanup(proc.wait)
        self.addCleanup(proc.kill)
        return proc

    def notify(self, *nodes: Node) -> list[subprocess.Popen[bytes]]:
        nodes = nodes or tuple(self.cluster)
        procs = [self.start(n, "events", "--notify", self.hook, "--state", n.dir / "notify") for n in nodes]
        wait_until("they have started", lambda: all((n.dir / "notify").exists() for n in nodes))
        return procs

    def sent(self, **fields: Any) -> list[Any]:
        return [x for x in map(json.loads, self.log.read_text().split("\n")[:-1]) if fields.items() <= x.items()]

    def wait_sent(self, **fields: Any) -> Any:
        return wait_until(f"a notification has {fields}", lambda: self.sent(**fields))[0]

    def wait_known_as_sent(self, node: Node, event: str, count: int) -> None:
        """The node may repeat a notification if its sender goes down before this returns."""
        def count_known() -> int:
            own = node.rpc("notify.claims", hook=self.hook_id)["nodes"][0]
            claims = {**own["claims"], **own["receipts"]}
            return sum(key.startswith(f"{event} ") and "sent" in times.values() for key, times in claims.items())

        # A member answers only a few such requests per second.
        wait_until(f"{count} of {event} are known as sent", lambda: count_known() == count, pause=0.5)

    def serve(self, node: Node) -> subprocess.Popen[bytes]:
        return self.start(node, "service", "run", "web", "--term", "10s", "--check", f"test ! -e {node.dir}/sick",
                          "--check-interval", "500ms", "--check-timeout", "30s", "--fall", "4", "--", "sleep", "1000")

    @timed
    def test_failovers_a_lost_quorum_and_a_power_cut(self):
        a, b, witness = self.cluster
        notifiers = self.notify()
        first = self.serve(a)
        wait_service(self.cluster, state="running")
        second = self.serve(b)
        wait_service(self.cluster, standbys=1)

        (a.dir / "sick").touch()
        event = self.wait_sent(event="failover", subject="web", previous=self.names[a], node=self.names[b])
        self.assertEqual(event["cause"], "check_failed")
        self.assertGreaterEqual(event["downtime_ms"], 1500, "three intervals lie between four checks")
        (a.dir / "sick").unlink()
        wait_service(self.cluster, state="running", holder=b.peer_id)

        second.send_signal(signal.SIGSTOP)
        self.assertIn("had a stalled supervisor", self.wait_sent(event="failover", node=self.names[a])["text"])
        second.kill()
        wait_service(self.cluster, state="running", holder=a.peer_id)
        self.wait_known_as_sent(witness, "failover", 2)
        for node in self.cluster:  # a query also commits what the node has recorded
            wait_until("it is recorded", lambda node=node: "cause=stalled" in node.ctl("timeline").out)

        for node in a, b:
            node.kill()
        first.kill()
        self.wait_sent(event="quorum_lost", node=self.names[witness])
        witness.kill()
        self.assertEqual([p.wait(PATIENCE) for p in notifiers], [69] * 3)
        for node in self.cluster:
            node.start()
        self.cluster.wait_mesh()
        self.notify()
        wait_until("the old holder has reported", lambda: all(x["state"] == "stopped" for x in get_service(b)["candidates"]))
        self.serve(b)
        self.assertRegex(self.wait_sent(cause="outage")["text"], "and other servers lost power or crashed, up to .* of downtime")
        self.wait_sent(event="outage", node=self.names[a])
        self.wait_sent(event="quorum_back")
        wait_until("all have decided", lambda: all("outage" in (n.dir / "notify").read_text() for n in self.cluster))
        self.assertEqual([x["cause"] for x in self.sent(event="failover")], ["check_failed", "stalled", "outage"])
        self.assertEqual(len(self.sent(event="outage")), 1)
        self.assertRegex(b.ctl("timeline", "--cluster").out, "total outage of up to .*: 3 servers lost power or crashed")

        for scope in [], ["--cluster"]:
            events = b.json("timeline", *scope, "--service", "web", "--peer", self.names[a])["events"]
            self.assertEqual({e["cause"] for e in events if e["what"] == "service_moved"}, {"check_failed", "stalled", "outage"})
            self.assertTrue(all(e["reason"].startswith("web") and a.peer_id in (e["peer_id"], e.get("previous")) for e in events))
            self.assertEqual(b.json("timeline", *scope, "--service", "we")["events"], [])
            self.assertIn("matches no node", b.ctl("timeline", *scope, "--peer", "absent", check=False).err)

    def test_the_members_learn_of_a_notification_before_its_sender_waits_for_the_disk(self):
        sender, other, _ = self.cluster
        faults = Faults(sender)
        [notifier] = self.notify(sender)
        other.rpc("notify.claim", hook=self.hook_id, claims={})  # as a notifier does when it starts
        faults.order(KILL, SYNC, 1)
        sender.ctl("once", "backup", "--key", "1", "--", "false", check=False)
        self.assertEqual(notifier.wait(PATIENCE), 137)
        self.assertEqual(len(self.sent(event="job_failed")), 1)
        self.wait_known_as_sent(other, "job_failed", 1)

    def test_members_with_a_hook_report_for_one_without(self):
        def wait_decided(*nodes: Node, event: str) -> None:
            wait_until(f"all have decided on {event}", lambda: all(event in (n.dir / "notify").read_text() for n in nodes))
            self.assertEqual(len(self.sent(event=event)), 1)

        bare, a, b = sorted(self.cluster, key=lambda node: node.peer_id)
        self.notify(a, b)
        bare.ctl("once", "backup", "--key", "1", "--", "false", check=False)
        for key in range(3):
            a.ctl("once", "other", "--key", str(key), "--", "true")
        wait_decided(a, b, event="job_failed")
        self.assertEqual(self.sent(event="job_failed")[0]["node"], self.names[bare])
        for events in (a.rpc("timeline.get", max_routine=0)["events"],
                       *(n["events"] for n in b.rpc("status.nodes", limit=100, max_routine=0)["nodes"])):
            self.assertEqual([e["outcome"] for e in events if "outcome" in e], ["failed"])
        self.assertTrue(a.rpc("timeline.get", max_routine=1)["events"][-1]["routine"])

        bare.kill()
        wait_decided(a, b, event="member_lost")
        self.assertEqual(self.sent(event="member_lost")[0]["subjects"], [self.names[bare]])
        self.assertEqual(len(self.sent()), 2)
        bare.start()
        wait_decided(a, b, event="member_back")
        self.assertEqual(self.sent(event="member_back")[0]["subjects"], [self.names[bare]])

    @long_test
    def test_a_problem_that_lasts_and_its_end_are_sent_once(self):
        def wait_recorded(*events: str) -> None:
            for node in a, b:
                wait_until(f"{node.name} has {events}", lambda node=node: events == tuple(
                    e["what"] for e in node.json("timeline")["events"] if e.get("cause") == "hook_failed"),
                    patience=150 + PATIENCE, pause=1)
            wait_until("both are sent", lambda: len(self.sent(event=events[-1])) >= 2, patience=150 + PATIENCE, pause=1)

        a, b, full = self.cluster
        full.stop()
        faults = Faults(full)
        full.start()
        repaired = self.cluster.dir / "repaired"
        for node in a, b:
            self.start(node, "service", "run", "web", "--term", "1m", "--on-change", f"test -e {repaired}", "--", "sleep", "1000")
        wait_service(self.cluster, state="running", standbys=1)
        full.extra_env = {}  # the notifier has a working disk
        self.notify()
        faults.order(ENOSPC, WRITE, 1)
        b.ctl("node", "drain")  # an event that cannot be stored
        b.ctl("node", "undrain")
        wait_recorded("problem")
        self.assertRegex(self.wait_sent(cause="hook_failed", subject="web")["text"],
                         r"^\S+ reports: service web has a failing --on-change command$")
        self.wait_sent(cause="disk_full", node=self.names[full])

        faults.off()
        b.stop()  # it must remember what it has reported
        repaired.touch()
        b.start()
        wait_recorded("problem", "problem_ended")
        self.assertCountEqual([(x["event"], x["cause"]) for x in self.sent() if x["event"].startswith("problem")],
                              [(event, code) for event in ("problem", "problem_ended") for code in ("hook_failed", "disk_full")])

    def test_a_failed_job_is_one_event_and_a_warning_until_it_is_dismissed(self):
        def outcomes(node: Node) -> list[str]:
            return [e["outcome"] for e in node.json("timeline", "--service", "backup")["events"]]

        def wait_verdict(code: str) -> None:
            for node in self.cluster:
                wait_until(f"the verdict is {code}", lambda node=node: node.status()["verdict"]["code"] == code)

        a, b, late = self.cluster
        self.notify()
        procs = [self.start(n, "once", "backup", "--key", "1", "--retries", "1", "--", "sh", "-c", "exit 3") for n in self.cluster]
        self.assertEqual([p.wait(PATIENCE) for p in procs], [3] * 3)
        runner = self.wait_sent(event="job_failed", subject="backup", exit_code=3)["node"]
        wait_verdict("job_failed")
        self.assertEqual([outcomes(node) for node in self.cluster], [["failed"]] * 3)
        self.assertEqual([e["same_as"] for e in b.json("timeline", "--cluster", "--service", "backup")["events"]], [None, 0, 0])
        for command in ["status"], ["doctor"]:
            self.assertIn(f"job backup failed on {runner} with exit code 3", b.ctl(*command, check=False).out)

        late.stop()
        a.ctl("once", "backup", "--dismiss")  # the success of another key does not end the warning
        a.ctl("once", "backup", "--key", "2", "--", "true")
        late.start()
        wait_verdict("ok")
        self.assertEqual(outcomes(late), ["failed", "succeeded"])
        newest = late.json("timeline", "--service", "backup", "--limit", "1")
        self.assertEqual(([e["outcome"] for e in newest["events"]], newest["complete"]), (["succeeded"], False))
        self.assertEqual([r["exit_code"] for r in b.json("once", "backup", "--list")["jobs"]], [0, 3])
        self.assertIn("has no recorded runs", b.ctl("once", "absent", "--list", check=False).err)

        late.stop()
        job = self.start(a, "once", "backup", "--key", "3", "--", "sh", "-c", f"touch {a.dir}/runs; exec sleep 1000")
        wait_until("the job runs", (a.dir / "runs").exists)
        job.terminate()
        self.assertIn("recorded no result", self.wait_sent(event="job_failed", exit_code=None)["text"])
        self.assertEqual(len(self.sent(exit_code=3)), 1)


class Hooks(unittest.TestCase):
    @runs("see the options: p2posctl events --help")
    def test_bad_options_change_nothing(self):
        with Cluster(1) as cluster:
            node, other = cluster.form()[0], cluster.dir / "other"
            other.write_text("{}")
            for args, code, text in ((["--state", other], 64, "--notify and its command are missing"),
                                     (["--notify", "true", "--filter", "type=job"], 64, "cannot be combined"),
                                     (["--notify", "true", "--state", cluster.dir / "no/file"], 73, "cannot write"),
                                     (["--notify", "true", "--state", other], 65, "was not written by --notify")):
                answer = node.ctl("events", *args, check=False)
                self.assertEqual(answer.code, code, answer.err)
                self.assertIn(text, answer.err)
            self.assertEqual(other.read_text(), "{}")
            self.assertIn("--notify", Console(node).follow(answer.err.splitlines()[-1])[0].out)

    def test_the_documented_recipes_work_under_the_shipped_unit(self):
        def wait_sent(job: str) -> None:
            wait_until(f"both hooks have sent {job}", pause=0.5, probe=lambda: len(
                server.shell(f"grep -l 'job_failed {job}' /var/lib/p2pos-notify/*.json").out.split()) == 2)

        recipe = re.search(r"```bash\n(.*?)```", (ROOT / "docs/guides/monitoring.md").read_text(), re.DOTALL)[1]
        net = self.enterContext(Net(1))
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-notify-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        for name, text in ("sendmail", "#!/bin/sh\ncat >>/root/mailed\n"), ("webhook", "#!/usr/bin/python3" + WEBHOOK):
            (tmp / "usr/local/bin" / name).write_text(text)
            (tmp / "usr/local/bin" / name).chmod(0o755)
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", tmp / "usr/local"))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && p2posctl init --cluster demo && "
                  "systemctl enable --now p2posd && p2posctl health --wait-for healthy --timeout 2m && systemd-run webhook")
        server.do("set -e\n" + recipe.replace("https://chat.example.org", "http://127.0.0.1:8080"))
        wait_until("both have started", lambda: len(server.shell("ls /var/lib/p2pos-notify/*.json").out.split()) == 2)
        server.do("! p2posctl once test --within 1s -- false && p2posctl once test --forget")
        wait_sent("test")
        server.do("systemctl stop p2pos-notify@mail && systemctl restart p2posd && p2posctl --wait-daemon health --wait-for healthy && "
                  "! p2posctl once missed --key 1 -- false && systemctl start p2pos-notify@mail")
        wait_sent("missed")
        self.assertEqual(re.findall(r"To: ops@example.org\nSubject: \[demo\] job (\w+) failed on web1 with exit code 1",
                                    server.do("cat /root/mailed")), ["test", "missed"])
        posts = [line.removeprefix("/hooks/secret application/json ") for line in server.do("cat /root/posted").splitlines()]
        self.assertEqual([json.loads(post)["subject"] for post in posts], ["test", "missed"])

        # What docs/guides/keepalived.md offers for smtp_alert.
        server.do("p2posctl service add web --address 10.77.0.100/24 --require 'test ! -e /broken'")
        server.wait("p2posctl health --lease web")
        server.do("rm /root/mailed && touch /broken")
        server.wait("grep '^Subject: .*web' /root/mailed | grep -w down")
