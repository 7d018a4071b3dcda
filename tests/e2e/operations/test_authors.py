# SPDX-License-Identifier: Apache-2.0
"""Each change has an author and a reason, which every member shows."""
import json
import pwd
import subprocess
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, runs
from lib.leases import read_leases, wait_settled
from lib.older import restart_as_older
from lib.services import Service
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, Node, needs_older, run, wait_until

ALICE, BOB = {"SUDO_USER": "alice"}, {"SUDO_USER": "bob"}
FORCE = "to override every user: --force"


def read_operations(node: Node, *options: str) -> list[tuple]:
    return [(e["method"], e.get("subject"), e["author"], e.get("author_reason"))
            for e in node.json("timeline", *options)["events"] if e.get("what") == "operation"]


def read_sentences(node: Node) -> set[str]:
    return {e["sentence"] for e in node.json("timeline")["events"]}


def wait_shown(node: Node, text: str, *command: str) -> None:
    wait_until(f"{node.name} shows {text!r}", lambda: text in node.ctl(*command, check=False).out)


@needs("users")
class Authors(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(3))
        self.cluster.form()
        for i, node in enumerate(self.cluster):
            node.ctl("config", "set", "node.name", f"web{i + 1}")
        for node in self.cluster:
            wait_until("all have names", lambda n=node: sorted(m["name"] or "" for m in n.status()["members"])
                       == ["web1", "web2", "web3"])

    def test_a_stop_a_pause_and_a_drain_keep_their_author_across_restarts(self) -> None:
        a, b, c = self.cluster
        Service(self, "shop").add(a, "running")
        b.ctl("service", "pause", "shop", env=BOB)
        a.ctl("service", "stop", "shop", "--reason", "new disk 磁盘", env=ALICE)
        self.assertEqual(a.ctl("service", "stop", "shpo", check=False).code, 1)
        wait_shown(c, "shop was stopped by alice", "status")
        self.assertIn("stopped by alice on web1: new disk", c.ctl("service", "stop", "shop", "--reason", "again", env=BOB).out)
        self.assertIn("paused by bob on web2", c.ctl("service", "pause", "shop", env=ALICE).out)
        c.ctl("node", "drain", "--reason", "ticket 4711", env=BOB)
        for node in (b, c):
            node.stop()
            node.start()
        stopped, drained = "shop was stopped by alice on web1: new disk 磁盘", "web3 was drained by bob: ticket 4711"
        for node in self.cluster:
            for text in (stopped, drained, "shop was paused by bob on web2\n"):
                wait_shown(node, text, "status")
        wait_shown(c, stopped, "service", "show", "shop")
        self.assertLessEqual({stopped, drained}, read_sentences(b))
        wait_shown(b, "alice on web1 requested service stop shop: new disk 磁盘", "timeline", "--cluster")
        self.assertEqual(b.ctl("timeline", "--cluster").out.count(stopped), 1)
        self.assertEqual(read_operations(a, "--service", "shop"), [("service.stop", "shop", "alice", "new disk 磁盘")])
        self.assertNotIn("shpo", a.ctl("timeline").out)
        self.assertEqual(b.rpc("service.get", service="shop")["stopped_by"][0]["peer_id"], a.peer_id)
        self.assertIn("nothing was changed: this node was drained by bob", c.ctl("node", "undrain", env=ALICE, check=False).err)
        self.assertEqual(c.ctl("node", "undrain", check=False).code, 75)
        c.ctl("node", "undrain", "--reason", "ticket 4711")  # as a unit at boot

    def test_a_user_or_a_hook_does_not_end_the_pause_or_stop_of_another_user(self) -> None:
        a, b, _ = self.cluster
        Service(self, "shop").add(a, "running")
        for begin, end, state in ("pause", "resume", "paused"), ("stop", "start", "stopped"):
            a.ctl("service", begin, "shop", "--reason", "migration", env=ALICE)
            wait_shown(b, f"shop was {state} by alice on web1: migration", "status")
            self.assertIn(f"nothing was changed: shop was {state} by alice: migration",
                          b.ctl("service", end, "shop", env=BOB, check=False).err)
            self.assertEqual(b.ctl("service", "restart", "shop", check=False).code, 75)
            self.assertEqual(b.ctl("service", end, "shop", "--reason", "migration", check=False).code, 75)
            b.ctl("service", begin, "shop", env=BOB)
            wait_shown(a, f"shop was {state} by bob on web2", "status")
            self.assertEqual(b.ctl("service", "restart", "shop", env=BOB, check=False).code, 75)
            self.assertIn(f"your part has ended, but shop is still {state} by bob",
                          a.ctl("service", end, "shop", "--reason", "migration", env=ALICE, check=False).err)
            self.assertIn((f"service.{end}", "shop", "alice", "migration"), read_operations(a))
            wait_until("only bob remains", lambda state=state: [
                (x["author"], x["peer_id"]) for x in b.rpc("service.get", service="shop")[f"{state}_by"]] == [("bob", b.peer_id)])
            b.ctl("service", end, "shop", env=BOB)
            self.assertFalse(b.rpc("service.get", service="shop")[state])
        b.ctl("service", "pause", "shop", env=BOB)
        self.assertFalse(b.json("service", "resume", "shop", "--force", env=ALICE)["service"]["paused"])
        self.assertIn("alice on web2 requested service resume shop --force", read_sentences(b))

    def test_only_root_can_name_another_user_and_a_reason_is_plain_text(self) -> None:
        a = self.cluster[0]
        user = pwd.getpwuid(1)
        a.stop()
        self.cluster.dir.chmod(0o711)
        run(["chown", "-R", "1:1", a.dir])
        a.runner = ["setpriv", "--reuid=1", "--regid=1", "--clear-groups"]  # the daemon's own user is an admin
        a.start()
        requests = [{"jsonrpc": "2.0", "method": "rpc.hello", "params": {"user": "alice"}},
                    {"jsonrpc": "2.0", "id": 1, "method": "log.set_level", "params": {"level": "info"}}]
        run([*a.runner, P2POSCTL, "--socket", a.socket, "rpc", "bridge"],
            stdin="".join(json.dumps(r) + "\n" for r in requests))
        wait_until("it is recorded", lambda: read_operations(a)[-1] == ("log.set_level", "info", user.pw_name, None))
        for reason in ("x" * 201, "a\nb", "\x1b[2J", "\u202e"):
            self.assertEqual(a.ctl("node", "drain", "--reason", reason, check=False).code, 64)
            refused = a.json("rpc", "call", "node.drain", json.dumps({"reason": reason}), check=False)
            self.assertIn("reason: must be one line", refused["error"]["message"])
        self.assertIsNone(a.status()["node"]["drained_at"])

    @runs(FORCE)
    def test_a_script_does_not_end_the_drain_that_it_has_found(self) -> None:
        a, b, _ = self.cluster
        for first, last, name in (ALICE, BOB, "bob"), (BOB, ALICE, "alice"):
            a.ctl("node", "drain", env=ALICE)
            a.ctl("node", "drain", "--wait", env=BOB)
            a.stop()
            a.start()
            wait_shown(b, "Note: web1 was drained by alice\nNote: web1 was drained by bob\n", "status")
            self.assertIn(f"your part has ended, but this node is still drained by {name}",
                          a.ctl("node", "undrain", env=first, check=False).err)
            wait_until("only one user remains", lambda: b.ctl("status", check=False).out.count("was drained by") == 1)
            a.ctl("node", "undrain", env=last)
            wait_until("the timeline names the user", lambda name=name: f"web1 was undrained by {name}" in read_sentences(b))
        a.ctl("node", "drain", env=ALICE)
        a.ctl("rpc", "call", "node.drain", '{"borrow": true}', env=BOB)
        a.ctl("node", "undrain", env=ALICE)
        a.ctl("node", "drain", env=ALICE)
        a.ctl("node", "drain")
        for _ in range(2):
            a.stop()
            a.start()
            refused = a.ctl("node", "undrain", check=False)
            self.assertEqual(refused.code, 75)
        self.assertIsNotNone(a.status()["node"]["drained_at"])
        Console(a).follow(find_hint(FORCE, refused), after="p2posctl node undrain")
        self.assertIsNone(a.status()["node"]["drained_at"])

    def test_a_script_does_not_end_what_its_user_has_begun_for_a_reason(self) -> None:
        a, _, _ = self.cluster
        Service(self, "shop").add(self.cluster[2], "running")
        for begin, end in (["node", "drain"], ["node", "undrain"]), (["service", "pause", "shop"], ["service", "resume", "shop"]):
            a.ctl(*begin, "--reason", "new disk")
            for _ in range(2):
                a.ctl(*begin)
            for reason in [], [], ["--reason", "cron"]:
                refused = a.ctl(*end, *reason, check=False)
                self.assertEqual((refused.code, "new disk" in refused.err), (75, True), refused.err)
            self.assertIn("give the same --reason", refused.err)
            if "pause" in begin:
                self.assertEqual(a.ctl("service", "restart", "shop", "--reason", "cron", check=False).code, 75)
            a.ctl(*end, "--reason", "new disk")
            a.ctl(*begin, "--reason", "new disk")
            for answer, code in ("n", 75), ("y", 0):
                screen = Terminal([P2POSCTL, "--socket", a.socket, *end])
                screen.wait("for your request 'new disk'")
                screen.press(f"{answer}\r")
                self.assertEqual(screen.end(), code)

    def test_a_script_does_not_end_the_request_or_the_turn_of_another(self) -> None:
        a, b, _ = self.cluster

        def start(first: str, last: str = "true") -> subprocess.Popen[str]:
            ask = f"timeout 600 {P2POSCTL} -q --socket {a.socket}"
            script = self.enterContext(subprocess.Popen(["sh", "-c", f"{ask} {first} >&2; echo $?; read -r _; exec {last.replace('ASK', ask)}"],
                                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            self.assertEqual(script.stdout.readline(), "0\n")
            return script

        def finish(script: subprocess.Popen[str]) -> int:
            script.communicate("\n")
            return script.returncode

        Service(self, "shop").add(self.cluster[2], "running")
        for order, begin, end in (((0, 1), "node drain --wait", "node undrain"), ((1, 0), "node drain", "node undrain"),
                                  ((1, 0), "service stop shop", "service start shop"), ((0, 1), "service pause shop", "service resume shop")):
            scripts = [start(begin, f"ASK {end}") for _ in order]
            self.assertEqual([finish(scripts[i]) for i in order], [75, 0])
        self.assertEqual(finish(start("node drain --wait")), 0)  # as over SSH
        for _ in range(34):  # more than p2posd remembers
            self.assertEqual(finish(start("node drain", "ASK node undrain")), 75)
        a.ctl("node", "undrain")
        restarting = start("can restart")
        self.assertEqual(finish(start("node drain --wait", "ASK node undrain")), 0)
        self.assertEqual(b.ctl("can", "restart", "--hold=0", check=False).code, 1)
        a.ctl("node", "undrain")
        wait_until("the turn is cancelled", lambda: b.ctl("can", "restart", "--hold=0", check=False).code == 0)
        finish(restarting)

    def test_a_drain_that_fails_leaves_only_the_users_that_it_has_found(self) -> None:
        a, b, _ = self.cluster
        b.stop()
        wait_until("the quorum needs web1", lambda: a.ctl("can", "restart", "--hold=0", check=False).code == 1)
        a.ctl("node", "drain", "--force", env=ALICE)
        for user in BOB, ALICE:
            self.assertEqual(a.ctl("node", "drain", "--wait", "--timeout", "1s", env=user, check=False).code, 75)
        for user in BOB, {}:
            self.assertIn("was drained by alice", a.ctl("node", "undrain", env=user, check=False).err)
        a.ctl("node", "undrain", env=ALICE)

    def test_the_histories_keep_the_error_of_a_check_and_the_name_of_a_removed_member(self) -> None:
        a, b, c = self.cluster
        shop = Service(self, "shop")
        check = ("--check", "test ! -e {dir}/broken-$NODE || {{ echo disk full; exit 1; }}")
        first = shop.add(c, "running", *check)
        shop.add(b, "standby", *check)
        self.assertEqual([n.ctl("service", "show", "shop", "--field", "holder_ip").out for n in (a, c)], ["127.0.0.1\n"] * 2)
        (shop.dir / f"broken-{c.name}").touch()
        shop.wait_cause(a, "check_failed")
        wait_shown(a, "shop failed on web3: ", "timeline", "--cluster", "--service", "shop")
        self.assertRegex(a.ctl("timeline", "--cluster").out, "shop failed on web3: .*disk full")
        first.end()
        a.ctl("member", "remove", c.peer_id, "--admin-key", self.cluster.admin_key, "--yes")
        c.stop()
        a.stop()
        a.start()
        self.assertRegex(a.ctl("member", "log").out, r"\n  - .*web3")
        self.assertEqual(shop.view(a)["failovers"][0]["from_name"], "web3")
        sentences = "\n".join(read_sentences(a))
        for text in ("shop moved from web3 to web2", "root on web1 requested member publish -web3",
                     "has 2 members, signed by admin 12D3", "root on web1 requested config reload node.name"):
            self.assertIn(text, sentences)
        self.assertRegex(a.ctl("timeline").out, "what=down reason=removed name=web3")

    def test_a_change_of_a_definition_is_recorded(self) -> None:
        a = self.cluster[0]
        where = ("--dir", a.dir / "services")
        added = a.ctl("service", "add", "shop", *where, "--reason", "launch", "--", "sleep", "9", env=ALICE)
        self.assertNotIn("--reason", added.err)
        for command in "msg send web2 hello", "lease run job -- true", "once job --within 1h -- true", "member list":
            self.assertIn("--reason was ignored", a.ctl("--reason", "launch", *command.split()).err, command)
        a.ctl("service", "set", "shop", *where, "--priority", "5", env=BOB)
        a.ctl("service", "remove", "shop", *where, env=BOB)
        self.assertEqual(read_operations(a, "--service", "shop"), [("service.add", "shop", "alice", "launch"),
                         ("service.set", "shop", "bob", None), ("service.forget", "shop", "bob", None),
                         ("service.remove", "shop", "bob", None)])

    @needs_older
    def test_the_previous_release_works_behind_sudo_and_refuses_only_a_reason(self) -> None:
        a, b, old = self.cluster
        restart_as_older(old)
        self.cluster.wait_full()
        Service(self, "shop").add(a, "running")
        a.ctl("service", "pause", "shop", "--reason", "磁盘", env=ALICE)
        wait_until("it is paused", lambda: old.json("service", "show", "shop", env=BOB)["paused"])
        self.assertIn("service.pause shop", json.dumps(old.json("timeline", "--cluster", env=BOB)))
        self.assertIn("unknown parameter", old.ctl("service", "resume", "shop", "--reason", "x", check=False).err)
        old.ctl("service", "resume", "shop", env=BOB)
        wait_until("it has no author", lambda: "shop was resumed" in read_sentences(b))
        old.ctl("service", "pause", "shop")
        wait_until("the new p2posctl lets it restart", lambda: old.ctl("can", "upgrade", check=False).code == 0)
        old.ctl("node", "drain")
        old.stop()
        old.runner = a.runner
        old.start()
        wait_until("it is paused", lambda: b.rpc("service.get", service="shop")["paused"])
        for node, begin, end in (b, "service pause shop", "service resume shop"), (old, "node drain --force", "node undrain"):
            node.ctl(*begin.split(), env=BOB)
            self.assertIn("by an unknown user", node.ctl(*end.split(), env=BOB, check=False).err)


@needs("users")
class Turns(unittest.TestCase):
    def test_neither_another_user_nor_a_leaving_member_cuts_a_turn_short(self) -> None:
        a, b, c = cluster = self.enterContext(Cluster(3)).form()
        wait_settled(cluster)
        a.ctl("can", "restart", "--hold", "5m", env=ALICE)
        for command in ("drain", "--wait"), ("undrain",):
            a.ctl("node", *command, env=BOB)
        wait_until("the turn lasts", lambda: read_leases(b).get("restart", {}).get("holder") == a.peer_id)
        refused = b.ctl("member", "leave", "--wait", "--yes", "--timeout", "1s", check=False)
        self.assertEqual((refused.code, "holds the restart lease" in refused.err), (75, True), refused.err)
        self.assertEqual(c.ctl("can", "restart", "--hold=0", check=False).code, 1)
