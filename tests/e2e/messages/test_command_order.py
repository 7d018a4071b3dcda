# SPDX-License-Identifier: Apache-2.0
"""The order of commands under wrong clocks, and what both sides see of a command that is rejected."""
import pathlib

from lib.files import wait_identified
from lib.handlers import HandlerCase
from lib.older import restart_as_older
from p2pos import Node, fault_library, needs_older, timed, wait_until


def has_alert(node: Node) -> bool:
    return any(p["code"] == "command_expired" for p in node.ask("node.status")["problems"])


class Order(HandlerCase):
    """The second node is the recipient."""

    def set_clock(self, node: Node, offset_s: int) -> None:
        node.stop()
        node.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(offset_s)} if offset_s else {}
        node.start()
        wait_identified(self.cluster)
        if offset_s:
            self.addCleanup(self.set_clock, node, 0)

    def deploy_to(self, topic: str, *options: str) -> pathlib.Path:
        log = self.cluster.dir / f"{topic}.log"
        log.touch()
        self.watch(self.cluster[1], topic, f'cat "$P2POS_MSG_FILE" >>{log}', *options)
        return log

    def send(self, sender: Node, topic: str, name: str, code: int = 0, is_slow: bool = False) -> dict:
        """A signed command gets its date from the clock of p2posctl, which `is_slow` sets back."""
        env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "-200"} if is_slow else {}
        signature = ("--admin-key", self.cluster.admin_key) if is_slow else ()
        answer = sender.ctl("--json", "msg", "send", self.cluster[1].peer_id, "--topic", topic, "--wait", "reply", *signature,
                            "--file", self.write(name, name.encode() + b" "), check=False, env=env)
        self.assertEqual(answer.code, code, answer.out)
        return answer.json["messages"][0]

    def test_a_slow_recipient_keeps_the_newer_release(self) -> None:
        a, b, c = self.cluster
        b.stop()
        old = c.json("msg", "send", b.peer_id, "--topic", "slow", "--file", self.write("old", b"old "))["messages"][0]["id"]
        c.stop()
        b.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "-120"}
        b.start()
        self.addCleanup(self.set_clock, b, 0)
        log = self.deploy_to("slow")
        self.send(a, "slow", "new")
        c.start()
        for node in (b, c):
            wait_until("the older one is rejected", lambda n=node: self.dead(n, "slow"))
            node.ctl("msg", "dead", "drop", old)
        self.assertEqual(log.read_text(), "new ")

    def test_a_late_text_runs_only_if_its_handler_allows_that(self) -> None:
        _, b, c = self.cluster
        for topic, options, code in (("text", (), 1), ("any", ("--late", "run"), 0)):
            log = self.cluster.dir / f"{topic}.log"
            self.watch(b, topic, f"cat >>{log}", *options)
            self.command(topic, b.peer_id, "2.0 ")
            late = c.ctl("--json", "msg", "send", b.peer_id, "1.0 ", "--topic", topic, "--wait", "reply", "--admin-key",
                         self.cluster.admin_key, check=False, env={**fault_library(), "P2POS_CLOCK_OFFSET_S": "-200"})
            self.assertEqual((late.code, log.read_text()), (code, "2.0 " if code else "2.0 1.0 "))
            for node in (b, c) if code else ():
                node.ctl("msg", "dead", "drop", late.json["messages"][0]["id"])

    def test_parallel_commands_of_one_node_do_not_make_each_other_late(self) -> None:
        """The first one to be queued was dated last."""
        a, b, _ = self.cluster
        self.watch(b, "parallel", "true")
        for offset_s in (4, 0):
            a.ctl("msg", "send", b.peer_id, "x", "--topic", "parallel", "--wait", "reply", "--admin-key", self.cluster.admin_key,
                  env={**fault_library(), "P2POS_CLOCK_OFFSET_S": str(offset_s)})
        self.assertEqual(self.dead(b, "parallel"), [])

    def test_a_sender_whose_clock_is_ahead_blocks_no_topic(self) -> None:
        a, b, c = self.cluster
        self.set_clock(c, 86400)
        self.set_clock(a, 0)  # a restart brings a new heartbeat at once
        wait_until("the recipient knows a right clock", lambda: b.rpc("member.get", peer=a.peer_id)["member"]["skew_ms"] is not None)
        log = self.deploy_to("ahead")
        self.send(c, "ahead", "first")
        self.send(a, "ahead", "second")
        self.assertEqual(log.read_text(), "first second ")

    def test_a_slow_sender_is_told_why_and_its_commands_can_be_retried(self) -> None:
        a, b, c = self.cluster
        log = self.deploy_to("fix")
        self.send(a, "fix", "release")

        with self.subTest("both sides see the rejection and its cause"):
            hotfix = self.send(c, "fix", "hotfix", code=1, is_slow=True)
            self.assertRegex(hotfix["answer"], r"^a newer command has already started.*by \d+ s, or its sender's clock is that far behind")
            for node in (b, c):
                self.assertEqual([(m["id"], m["reason"]) for m in self.dead(node, "fix")], [(hotfix["id"], "superseded")])
                self.assertIn("clock is", node.ctl("msg", "show", hotfix["id"]).out)
                wait_until("it raises an alert", lambda n=node: has_alert(n))
            self.assertIn("only on its recipient", c.ctl("msg", "dead", "retry", hotfix["id"], check=False).err)

        with self.subTest("a retry runs it, and ends both alerts"):
            b.ctl("msg", "dead", "retry", hotfix["id"])
            wait_until("the alerts end", lambda: not has_alert(b) and not has_alert(c))
            self.assertEqual(log.read_text(), "release hotfix ")
            self.assertEqual(self.dead(c, "fix"), [])

        with self.subTest("one retry can name several"):
            ids = [self.send(c, "fix", name, code=1, is_slow=True)["id"] for name in ("one", "two")]
            b.ctl("msg", "dead", "retry", *ids)
            wait_until("both have run", lambda: log.read_text() == "release hotfix one two ")
            wait_until("the alerts end", lambda: not has_alert(b) and not has_alert(c))

        with self.subTest("with --late by-name, only a file with the same name makes another one late"):
            log = self.deploy_to("certificate", "--late", "by-name")
            self.send(a, "certificate", "www.pem")
            self.send(c, "certificate", "mail.pem", is_slow=True)
            late = self.send(c, "certificate", "www.pem", code=1, is_slow=True)
            self.assertEqual(log.read_text(), "www.pem mail.pem ")
            for node in (b, c):
                node.ctl("msg", "dead", "drop", late["id"])

    def test_a_sender_that_does_not_wait_learns_of_a_rejection(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "unsigned", "true", "--from", "admins")
        command = a.json("msg", "send", b.peer_id, "x", "--topic", "unsigned")["messages"][0]["id"]
        for node in (a, b):
            wait_until("it is a dead letter", lambda n=node: [
                m["reason"] for m in self.dead(n, "unsigned")] == ["not_signed_by_an_admin"])
            node.ctl("msg", "dead", "drop", command)

    @timed  # the handler must reject it within a second
    def test_waiting_for_the_delivery_fails_if_the_handler_rejects_the_command(self) -> None:
        a, b, _ = self.cluster
        self.watch(b, "signed", "true", "--from", "admins")
        self.command("signed", b.peer_id, "x", "--admin-key", self.cluster.admin_key)
        send = ("msg", "send", b.peer_id, "x", "--topic", "signed", "--wait", "delivered")
        a.ctl(*send, "--admin-key", self.cluster.admin_key)
        answer = a.ctl(*send, check=False)
        self.assertEqual(answer.code, 1)
        self.assertRegex(answer.out, ": delivered\n.*: FAILED: not run: the command is not signed by an admin\n$")
        for node in (a, b):
            node.ctl("msg", "dead", "drop", self.dead(node, "signed")[0]["id"])


@needs_older
class Mixed(HandlerCase):
    def test_either_side_may_be_older_and_a_rejected_command_survives_a_downgrade(self) -> None:
        a, b, _ = self.cluster
        watcher = self.watch(b, "job", "true", "--from", "admins")
        first = self.command("job", b.peer_id, "x", code=1)[0]["id"]
        watcher.kill()
        watcher.wait()
        restart_as_older(b)
        wait_identified(self.cluster)
        b.ctl("msg", "dead", "retry", first)
        self.assertEqual(b.json("msg", "watch", "--topic", "job", "--once")["id"], first)

        self.watch(b, "signed", "true", "--from", "admins")
        self.command("signed", b.peer_id, "x", code=1)
        self.assertEqual([m["reason"] for m in self.dead(a, "signed")], ["not_signed_by_an_admin"])
        self.watch(a, "back", "true", "--from", "admins")
        answer = b.ctl("msg", "send", a.peer_id, "x", "--topic", "back", "--wait", "reply", check=False)
        self.assertEqual((answer.code, "not signed by an admin" in answer.out), (1, True))
