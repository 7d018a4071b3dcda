# SPDX-License-Identifier: Apache-2.0
"""Faults that raise no error: waits without progress, dead approvers, old supervisors and services without candidates."""
import socket
import struct
import subprocess
import unittest
from typing import Any

from lib.advice import Console, runs
from lib.services import Service
from lib.terminal import Terminal, show
from p2pos import (P2POSCTL, PATIENCE, Cluster, Line, Node, fault_library, free_port, long_test, wait_until,
                   without_dns)

END_SERVICE = "add it on another server; or end it for good: p2posctl service remove %s"
RESTART = "restart it there, which interrupts or moves its work: systemctl restart p2pos-service@%s"
APPROVER = ("read its log and restart it; or, if it was stopped on purpose: "
            "p2posctl member approve --invite %s --retire")
CLOSED = "give new servers a new one, and start an approver for it: p2posctl invite reissue %s"
EXPIRING = "switch to a new invitation and approver, then revoke this one: p2posctl invite revoke %s"
COMMANDS = "start or repair its handler, or mark it as read; list the commands: p2posctl msg list --topic %s"
LEAVE = "have an admin remove it; or withdraw the request: p2posctl member leave --cancel"
CERTIFICATE = "find the step that fails: p2posctl autotls status"
UNDRAIN = "if its maintenance is over: p2posctl node undrain"
ENOSPC, SLOW, SYNC, ALL_CALLS = 5, 6, 2, 31  # see fault.c


def find_problem(node: Node, code: str) -> Any:
    return next((p for p in node.ask("node.status")["problems"] if p["code"] == code), None)


class Machine:
    """The monotonic clock and the disk of a node that has not started yet."""

    def __init__(self, node: Node) -> None:
        self.node, self.path, self.skipped = node, node.dir / "faults", 0
        self.path.write_bytes(bytes(24))
        node.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(self.path)}

    def write(self, offset: int, *numbers: int) -> None:
        with self.path.open("r+b") as f:
            f.seek(offset)
            f.write(struct.pack(f"{len(numbers)}i", *numbers))

    def set_disk(self, act: int, calls: int) -> None:
        self.write(0, act, calls)

    def find_after(self, seconds: int, code: str) -> Any:
        self.node.ask("node.status")
        self.skipped += seconds
        self.write(20, self.skipped)
        return find_problem(self.node, code)

    def wait_for(self, code: str, step: int) -> Any:
        return wait_until(code, lambda: self.find_after(step, code), pause=0.1)


class Waits(unittest.TestCase):
    def form(self, size: int) -> Node:
        self.cluster = self.enterContext(Cluster(size))
        self.machine = Machine(self.cluster[0])
        return self.cluster.form()[0]

    def background(self, node: Node, *words: Any) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", node.socket, *words], text=True, stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def remove(self, node: Node) -> None:
        self.cluster[0].ctl("member", "remove", node.peer_id, "--admin-key", self.cluster.admin_key, "--yes")

    @runs(APPROVER)
    def test_an_approver_is_missed_until_it_is_retired(self):
        node = self.form(1)
        invitation = node.json("invite")["invite"]["id"]
        watch = ["member", "approve", "--invite", invitation, "--watch", "--admin-key", self.cluster.admin_key]
        self.background(node, *watch, "--timeout", "100ms").wait()
        terminal = Terminal([P2POSCTL, "--socket", node.socket, *watch])
        terminal.wait("Watching")
        terminal.press("\x03")
        terminal.end()
        self.assertIsNone(self.machine.find_after(30, "approver_down"))

        self.assertNotEqual(self.background(node, *watch[:-1], f"@{node.dir}/missing.key").wait(), 0)
        self.assertEqual(self.machine.find_after(30, "approver_down")["level"], "warning")
        approver = self.background(node, *watch)
        wait_until("it works", lambda: not find_problem(node, "approver_down"))
        approver.kill()
        self.assertNotIn("invite.watch", node.log())
        node.stop()
        node.start()
        Console(node).follow(self.machine.find_after(30, "approver_down")["remedy"])
        node.stop()
        node.start()
        self.assertIsNone(self.machine.find_after(30, "approver_down"))

        node.rpc("invite.watch", id=invitation)
        node.ctl("invite", "revoke", invitation)
        self.assertIsNone(self.machine.find_after(30, "approver_down"))

    def watch_invitation(self, node: Node, *options: str) -> tuple[Any, subprocess.Popen]:
        made = node.json("invite", "--non-voting", *options)
        approver = self.background(node, "member", "approve", "--invite", made["invite"]["id"], "--watch", "--admin-key",
                                   self.cluster.admin_key)
        self.assertIn("Watching", approver.stderr.readline())
        return made, approver

    def read_warning(self, node: Node, approver: subprocess.Popen, code: str) -> Any:
        """Returns the problem, which must also be the approver's next warning."""
        problem = wait_until(code, lambda: find_problem(node, code))
        line = next(x for x in approver.stderr if x.startswith("warning: invitation"))
        self.assertEqual((problem["level"], line), ("warning", f"warning: {problem['text']}; {problem['remedy']}\n"))
        return problem

    @runs(CLOSED)
    def test_a_used_up_invitation_is_a_problem_only_with_an_approver(self):
        node = self.form(1)
        made, approver = self.watch_invitation(node)
        self.assertIsNone(find_problem(node, "invitation_closed"))
        worker = self.cluster.add()
        worker.join(made["join"])
        worker.start().wait_state("healthy")
        problem = self.read_warning(node, approver, "invitation_closed")
        self.assertIn("is used up", problem["text"])
        wait_until("the other member knows it", lambda: "used_up" in str(worker.ask("invite.list")))
        self.assertIsNone(find_problem(worker, "invitation_closed"))
        Console(node).follow(problem["remedy"])
        self.assertIsNone(find_problem(node, "invitation_closed"))
        self.assertTrue(worker.json("member", "leave", "--wait")["removed"])

    @runs(EXPIRING)
    def test_the_expiry_of_an_invitation_is_reported_before_and_after(self):
        node = self.form(1)
        _, approver = self.watch_invitation(node, "--ttl", "3h")
        self.machine.write(16, 3600)
        self.assertIsNone(find_problem(node, "invitation_expiring"))
        self.machine.write(16, 2 * 3600 + 1)
        remedy = self.read_warning(node, approver, "invitation_expiring")["remedy"]
        self.machine.write(16, 3 * 3600 + 1)
        self.assertIn("has expired", self.read_warning(node, approver, "invitation_closed")["text"])
        self.assertIsNone(find_problem(node, "invitation_expiring"))
        Console(node).follow(remedy)
        self.assertIsNone(find_problem(node, "invitation_closed"))

    def test_an_approver_is_still_missed_when_its_invitation_is_forgotten(self):
        node = self.form(1)
        _, approver = self.watch_invitation(node, "--ttl", "1h")
        revoked, other = self.watch_invitation(node, "--ttl", "1h")
        node.ctl("invite", "revoke", revoked["invite"]["id"])
        self.assertIsNone(find_problem(node, "approver_down"))
        self.machine.skipped = 8 * 86400
        self.machine.write(16, self.machine.skipped, self.machine.skipped)  # nothing expires by the wall clock alone
        node.ctl("invite")  # the table is cleaned when it changes
        self.assertEqual([approver.wait(PATIENCE), other.wait(PATIENCE)], [1, 1])
        Console(node).follow(self.machine.find_after(30, "approver_down")["remedy"])
        self.assertIsNone(self.machine.find_after(30, "approver_down"))

    @runs(COMMANDS, LEAVE, UNDRAIN, CERTIFICATE)
    def test_the_waits_of_one_server(self):
        node = self.form(1)
        console = Console(node)
        node.ctl("msg", "send", node.peer_id, "v2", "--topic", "deploy")
        problem = self.machine.wait_for("command_stalled", 3600)
        self.assertIn(f"fix: {problem['remedy']}", node.ctl("doctor", check=False).out)
        self.assertIn("waiting", console.follow(problem["remedy"])[0].out)
        node.ctl("msg", "read", node.json("msg", "list", "--topic", "deploy")["messages"][0]["id"])
        wait_until("it is finished", lambda: not self.machine.find_after(60, "command_stalled"))

        for method, code, seconds in ("member.leave", "leave_stalled", 3600), ("node.drain", "still_drained", 86400):
            node.rpc(method)
            console.follow(self.machine.wait_for(code, seconds)["remedy"])
            wait_until("it has ended", lambda code=code: not find_problem(node, code))

        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        url = f"https://127.0.0.1:{closed.getsockname()[1]}"
        node.stop()
        node.configure(auto_tls={"mode": "on", "port": free_port(), "acme": url, "broker": "https://registration.forge.test"},
                       **without_dns())
        node.start()
        console.follow(self.machine.find_after(3600, "certificate_stalled")["remedy"], codes=(0, 1))

    @runs(END_SERVICE, RESTART)
    def test_every_member_sees_an_old_supervisor_and_a_service_without_candidates(self):
        first = self.form(3)
        _, second, worker = self.cluster
        with Line(worker) as old:
            old.ask("service.report", service="web", state="standby", definition="x", summary="x", term_ms=1000)
            problem = find_problem(worker, "supervisor_outdated")
            wait_until("it is shown", lambda: problem["remedy"] in first.ctl("status", "--cluster").out, pause=0.5)
            self.assertEqual(problem["level"], "note")
            Console(worker).follow(problem["remedy"])
        service = Service(self, "web")
        supervisor = service.add(worker, "running")
        self.assertIsNone(find_problem(worker, "supervisor_outdated"))
        worker.kill()
        worker.start()
        service.wait(worker, "running")
        self.assertIsNone(find_problem(worker, "supervisor_outdated"))
        supervisor.end()
        worker.stop()
        wait_until("it is offline", lambda: first.members()[worker.peer_id] == "offline")

        self.remove(worker)
        second.stop()
        second.start()
        for node in first, second:
            wait_until("it is critical", lambda node=node: node.status()["verdict"]["code"] == "no_candidate")
        self.assertRegex(show(first, "status", "--cluster"), r"\ACritical: service web")
        self.assertIn("candidates were removed", first.ctl("service", "show", "web", check=False).out)
        Console(second).follow(find_problem(second, "no_candidate")["remedy"] + f" --dir {second.dir}")
        wait_until("it has ended", lambda: first.ask("service.list")["services"] == [])

    @long_test
    def test_a_member_that_stays_unconfigured(self):
        first = self.form(3)
        new = self.cluster.add()
        new.join(self.cluster.join_string)
        disk = Machine(new)
        new.start()
        disk.set_disk(ENOSPC, ALL_CALLS)
        first.ctl("member", "add", new.peer_id, "--non-voting", "--admin-key", self.cluster.admin_key, "--yes")
        self.machine.wait_for("member_behind", 1)
        self.assertEqual([p["code"] for p in first.status()["problems"]].count("member_behind"), 1)
        self.assertEqual(new.status()["verdict"]["code"], "unconfigured")
        disk.set_disk(0, 0)
        new.stop()
        new.start()
        wait_until("it has caught up", lambda: not find_problem(first, "member_behind"))

    @long_test
    def test_a_voter_that_cannot_recover(self):
        first = self.form(3)
        self.cluster[1].ctl("lease", "run", "job", "--", "true")
        self.cluster[2].stop()
        first.stop()
        for path in first.dir.glob("*.db*"):
            path.unlink()
        first.start()
        first.wait_state("healthy")
        self.background(first, "lease", "run", "job", "--", "true")
        self.machine.wait_for("voters_stalled", 600)

    @long_test
    def test_a_download_on_a_disk_that_hangs(self):
        receiver = self.form(2)
        path = self.cluster.dir / "data"
        path.write_bytes(bytes(1000))
        receiver.ctl("config", "set", "file.accept", "ask")
        self.background(self.cluster[1], "file", "send", path, receiver.peer_id)
        [offer] = wait_until("it is offered", lambda: receiver.json("file", "list")["messages"])
        self.machine.set_disk(SLOW, SYNC)
        self.background(receiver, "file", "accept", offer["id"])
        wait_until("it has begun", lambda: [p for p in (receiver.dir / "inbox").rglob("*") if p.stat().st_size == 1000])
        self.assertEqual(self.machine.wait_for("file_stalled", 600)["subject"], offer["id"])
        self.machine.set_disk(0, 0)
        wait_until("it has ended", lambda: not find_problem(receiver, "file_stalled"))

    @long_test
    def test_a_server_that_is_admitted_with_a_full_disk_joins_when_it_has_space(self):
        first = self.form(1)
        node = self.cluster.add()
        node.join(self.cluster.join_string)
        machine = Machine(node)
        node.start()
        wait_until("it asks to join", lambda: first.ask("member.pending")["pending"])
        machine.set_disk(ENOSPC, ALL_CALLS)
        first.ctl("member", "approve", node.peer_id, "--non-voting", "--admin-key", self.cluster.admin_key, "--yes")
        first.wait_log("fanout_failed")
        machine.set_disk(0, 0)
        wait_until("it has joined", lambda: node.state == "healthy", patience=120, pause=1)

    @long_test
    def test_an_approver_with_a_revoked_key_shows_on_another_member(self):
        first = self.form(3)
        console = Console(first)
        console.type("p2posctl admin new --cluster demo --system-key @system.key --out robot")
        approver = self.background(first, "member", "approve", "--invite", first.json("invite")["invite"]["id"],
                                   "--watch", "--admin-key", f"@{console.dir}/robot/admin.key")
        self.assertIn("Watching", approver.stderr.readline())
        admin = console.type("p2posctl key show-id @robot/admin.key --json").json["peer_id"]
        console.type(f"p2posctl admin revoke {admin} --system-key @system.key --yes")
        wait_until("the verdict", lambda: first.ask("node.status")["verdict"]["code"] == "approver_needs_key")
        self.assertEqual(self.cluster[1].status()["verdict"]["level"], "ok")
        self.assertRegex(show(self.cluster[1], "status", "--cluster"), r"\AWarning on \S+: the key of an approver")
