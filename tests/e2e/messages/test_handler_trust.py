# SPDX-License-Identifier: Apache-2.0
"""A root handler takes nothing that grants a run from a daemon of another user."""
import base64
import json
import os
import pathlib
import shutil
import socket
import tempfile
import threading
import unittest

from lib.abilities import needs
from lib.containers import boot_cluster
from lib.handlers import HandlerCase
from p2pos import P2POSCTL, ROOT, Line, ctl, fault_library, run

NOBODY = 65534


def give_away(top: pathlib.Path) -> None:
    for path in (top, *top.rglob("*")):
        os.lchown(path, NOBODY, NOBODY)


@needs("mounts")
class MockDaemon(HandlerCase):
    """The mock listens as `nobody`, and offers commands that a real node has received."""

    def setUp(self) -> None:
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.top.chmod(0o755)
        self.inbox, self.config, self.record = self.top / "inbox", self.top / "config.json", self.top / "state/commands.json"
        self.env = {"STATE_DIRECTORY": str(self.record.parent)}
        self.program: list[object] = [P2POSCTL]
        self.inbox.mkdir()
        for name in ("config.json", "node.key"):
            shutil.copy(self.cluster[1].dir / name, self.top)
        self.listener = self.enterContext(socket.socket(socket.AF_UNIX))
        self.listener.bind(str(self.top / "socket"))
        fd = self.listener.fileno()
        if (pid := os.fork()) == 0:
            os.setuid(NOBODY)
            socket.socket(fileno=fd).listen()
            os._exit(0)
        os.waitpid(pid, 0)

    def sign(self, *argv: object, to: int = 1, topic: str = "job") -> dict:
        node = self.cluster[to]
        self.cluster[0].ctl("msg", "send", node.peer_id, *argv, "--topic", topic, "--wait", "delivered", "--admin-key", self.cluster.admin_key)
        with Line(node) as line:
            message = line.ask("msg.take", topic=topic, defer_start=True, wait_ms=50000)["result"]["messages"][0]
            start = line.ask("msg.start", number=message["number"], late="run")["result"]
            while not start["attempt"]:
                start = line.ask("msg.start", number=message["number"], late="run")["result"]
            line.ask("msg.finish", number=message["number"], exit_code=0)
        return message | {"file": start["file"] and start["file"] | {"inbox": str(self.inbox)}}

    def call(self, message: dict, *argv: object) -> dict:
        """Returns the parameters of msg.finish."""
        finished: dict = {}
        results = {"msg.take": {"messages": [message]}, "msg.start": {"attempt": 1, "file": message["file"]},
                   "msg.get": {"message": message}, "node.id": {"peer_id": self.cluster[1].peer_id}}

        def serve() -> None:
            with self.listener.accept()[0] as client, client.makefile() as lines:
                for request in map(json.loads, lines):
                    if request["method"] == "msg.finish":
                        finished.update(request["params"])
                    reply = {"jsonrpc": "2.0", "id": request["id"], "result": results.get(request["method"], {})}
                    client.sendall(json.dumps(reply).encode() + b"\n")

        server = threading.Thread(target=serve, daemon=True)
        server.start()
        self.answer = run([*self.program, "--socket", self.top / "socket", *argv], env=self.env, check=False)
        server.join()
        return finished

    def offer(self, message: dict, command: str = "cat", attempts: int = 2) -> tuple[int, str]:
        result = self.call(message, "msg", "watch", "--once", "--topic", "job", "--from", "admins", "--attempts", attempts, "--exec", command)
        return result["exit_code"], "".join(base64.b64decode(result.get(key, "")).decode() for key in ("output_base64", "stderr_base64"))

    def expect_refusal(self, message: dict, reason: str, command: str = "cat") -> None:
        code, text = self.offer(message, command)
        self.assertEqual(code, 126, text)
        self.assertIn(reason, text)

    def test_only_signed_bytes_reach_the_handler(self) -> None:
        real = self.sign("signed")
        changed = real | {"body": "other", "name": "../other", "type": "text/other", "signed_by": real["peer_id"], "expires_at": "other"}
        names = "ID", "FROM_NAME", "TOPIC", "TYPE", "SIGNED_BY", "CREATED_AT", "EXPIRES_AT"
        code, text = self.offer(changed, "echo $(cat) " + " ".join(f"$P2POS_MSG_{name}" for name in names))
        fields = "body", "id", "topic", "type", "signed_by", "created_at", "expires_at"
        self.assertEqual((code, text.split()), (0, [real[field] for field in fields]))
        self.assertEqual(self.offer(self.sign("named") | {"name": "web1"}, "echo $P2POS_MSG_FROM_NAME")[1].strip(), "web1")

    def test_what_was_not_signed_for_this_handler_is_refused(self) -> None:
        real = self.sign("signed")
        edited = base64.b64encode(base64.b64decode(real["signed_base64"]).replace(b"signed", b"edited")).decode()
        self.expect_refusal(real | {"signed_base64": edited}, "no valid signature")
        self.expect_refusal({k: v for k, v in real.items() if not k.startswith("signed")}, "no valid signature")
        self.expect_refusal(self.sign("x", to=2), "for another node")
        self.expect_refusal(self.sign("x", topic="other") | {"topic": "job"}, "for another topic")
        old = {k: v for k, v in real.items() if k != "signed_base64"}
        self.assertEqual(self.call(old, "msg", "watch", "--once", "--topic", "job", "--from", "admins", "--exec", "cat"), {})
        self.assertIn("too old", self.answer.err)

    def test_an_expired_command_is_refused(self) -> None:
        self.env |= fault_library() | {"P2POS_CLOCK_OFFSET_S": "7200"}
        self.expect_refusal(self.sign("x", "--ttl", "1h"), "the command has expired")

    def test_only_a_user_other_than_root_may_lack_the_node_key(self) -> None:
        (self.top / "node.key").unlink()
        self.expect_refusal(self.sign("x"), "cannot read the node key")
        for path in self.record.parent, self.record, self.top / "socket":
            os.chown(path, NOBODY - 1, NOBODY - 1)
        self.config.chmod(0o644)
        self.program = ["setpriv", f"--reuid={NOBODY - 1}", f"--regid={NOBODY - 1}", "--clear-groups", shutil.copy(P2POSCTL, self.top)]
        self.assertEqual(self.offer(self.sign("x")), (0, "x"))
        self.expect_refusal(self.sign("x", to=2), "for another node")

    def test_the_system_keys_change_only_with_a_protected_configuration(self) -> None:
        config = json.loads(self.config.read_text())
        other = ctl("--json", "key", "generate", "--out", self.top / "other.key").json["public_key"]
        self.config.write_text(json.dumps(config | {"system_pubkey": other}))
        self.expect_refusal(self.sign("x"), "not signed by the system key")
        self.config.write_text(json.dumps(config | {"system_pubkey": f"{config['system_pubkey']},{other}"}))
        give_away(self.config)
        self.expect_refusal(self.sign("x"), "not signed by the system key")
        os.chown(self.config, 0, 0)
        self.assertEqual(self.offer(self.sign("x")), (0, "x"))

    def test_a_command_is_repeated_only_after_a_failure_and_a_retry_by_root(self) -> None:
        message = self.sign("x")
        self.assertEqual([self.offer(message, "echo $P2POS_MSG_ATTEMPT; exit 3") for _ in range(2)], [(3, "1\n"), (3, "2\n")])
        self.expect_refusal(message, "no attempt left")
        for expected in ("x", "not run: the command has already succeeded\n"):
            self.call(message, "msg", "dead", "retry", message["number"])
            self.assertEqual(self.offer(message), (0, expected))

    def test_a_full_record_refuses_what_it_has_forgotten(self) -> None:
        first, second, third = (self.sign("x") for _ in range(3))
        self.assertEqual(self.offer(first), (0, "x"))
        record = json.loads(self.record.read_text())
        record["commands"] |= {str(i): {"created_ms": 2 ** 50} for i in range(4095)}
        self.record.write_text(json.dumps(record))
        self.assertEqual(self.offer(second), (0, "x"))
        self.assertEqual(len(json.loads(self.record.read_text())["commands"]), 4096)
        self.expect_refusal(first, "older than the record")
        self.record.write_text("{")
        self.expect_refusal(third, "is damaged")

    def test_the_handler_gets_a_copy_of_the_signed_file(self) -> None:
        source, stored = self.write("site.pem", b"signed", 0o600), self.inbox / "site.pem"
        other = self.sign("--file", self.write("other/site.pem", b"edited"))
        stored.write_bytes(b"edited")
        give_away(self.inbox)
        self.expect_refusal(self.sign("--file", source) | {"file": other["file"]}, "not in the inbox")
        stored.unlink()
        stored.symlink_to(shutil.copy(source, self.top))
        give_away(self.top / "site.pem")
        self.expect_refusal(self.sign("--file", source), "not in the inbox")
        stored.unlink()
        shutil.copy(source, stored)
        self.expect_refusal(self.sign("--file", source), "not in the inbox")  # the daemon's user cannot read it
        give_away(self.inbox)
        handler = f'echo edited >{stored}; cat $P2POS_MSG_FILE; stat -c " %u %a" $P2POS_MSG_FILE'
        self.assertEqual(self.offer(self.sign("--file", source), handler), (0, "signed 0 600\n"))
        self.assertEqual((stored.exists(), os.listdir(self.record.parent)), (True, ["commands.json"]))

    def test_a_file_that_is_only_named_needs_a_signed_hash(self) -> None:
        handler, source = "echo $P2POS_MSG_FILE_ERROR; cat $P2POS_MSG_FILE /dev/null", self.write("named", b"content")
        unpinned = self.sign("named")
        self.cluster[0].ctl("file", "send", source, self.cluster[1].peer_id)
        pinned = self.sign("named")
        shutil.copy(source, self.inbox)
        self.assertIn("does not cover the file", self.offer(unpinned | {"file": pinned["file"]}, handler)[1])
        self.assertEqual(self.offer(pinned, handler), (0, "\ncontent"))

    def test_the_source_is_removed_only_with_the_rights_of_the_daemon(self) -> None:
        source = self.write("tree/sub/file", b"x").parents[1]
        (source / "link").symlink_to("sub/file")
        shutil.copytree(source, self.inbox / "tree", symlinks=True)
        for is_left in (True, False):
            self.assertEqual(self.offer(self.sign("--file", source), "cat $P2POS_MSG_FILE/link; rm -r $P2POS_MSG_FILE"), (0, "x"))
            self.assertEqual(((self.inbox / "tree/sub/file").exists(), (self.inbox / "tree").exists()), (is_left, is_left))
            give_away(self.inbox)


class Units(unittest.TestCase):
    def setUp(self) -> None:
        self.server = boot_cluster(self, 1)[0]
        self.server.do("mkdir -p /etc/p2pos/handlers.d && printf '#!/bin/sh\\nexec sh\\n' >/etc/p2pos/handlers.d/job && "
                       "chmod +x /etc/p2pos/handlers.d/job && systemctl start p2pos-shell p2pos-handler@job")

    def send(self, topic: str, what: str, keys: str = "admin", wait: str = "reply") -> dict:
        return self.server.shell(f"p2posctl --json msg send @all {what} --topic {topic} --wait {wait} --timeout 2m "
                                 f"--admin-key @{keys}/admin.key").json["messages"][0]

    def test_only_a_running_command_ends_with_its_unit(self) -> None:
        self.server.do("cp /etc/p2pos/handlers.d/job /etc/p2pos/handlers.d/nox && chmod -x /etc/p2pos/handlers.d/nox && "
                       "! systemctl start p2pos-handler@nox 2>why && grep 'Assertion failed' why")
        server = self.server
        for topic, unit in ("shell", "p2pos-shell"), ("job", "p2pos-handler@job"):
            writer = f"while echo tick; do touch /run/{topic}; sleep 0.1; done &"
            self.assertEqual(self.send(topic, f"'{writer}'")["outcome"], "ok")
            for event in (f"systemctl stop {unit}", f"systemctl restart {unit}", f"systemctl kill --kill-who=main -s KILL {unit}"):
                server.do(f"{event} && rm -f /run/{topic}")
                server.wait(f"test -e /run/{topic}")
            for end in ("p2posctl msg cancel {} --stop", f"systemctl kill --kill-who=main -s KILL {unit}"):
                sent = self.send(topic, "'[ $P2POS_MSG_ATTEMPT = 1 ] || exit; setsid sleep 7777 & wait'", wait="delivered")
                server.wait("pgrep -xf 'sleep 7777'")
                server.do(end.format(sent["id"]))
                server.wait("! pgrep -xf 'sleep 7777'")
            self.assertEqual(self.send(topic, "true")["outcome"], "ok")
            server.do(f"rm -f /run/{topic}")
            server.wait(f"test -e /run/{topic}")

    def test_commands_run_once_across_a_restore_a_retry_and_a_new_system_key(self) -> None:
        server = self.server
        server.do("systemctl stop p2pos-shell")
        once = self.send("shell", "'echo once >>runs'", wait="delivered")["id"]
        server.do("systemctl stop p2posd && mkdir saved && cp -a /var/lib/p2pos/messages.db* saved && systemctl start p2posd p2pos-shell")
        server.wait(f"p2posctl msg show {once} | grep -w done")
        server.do("systemctl stop p2posd && rm /var/lib/p2pos/messages.db* && cp -a saved/* /var/lib/p2pos && systemctl start p2posd")
        failed = self.send("shell", "'echo failed >>runs; test -e fixed'")["id"]
        server.do(f"touch fixed && p2posctl msg dead retry {failed}")
        server.wait("test $(grep -c failed runs) = 2")
        server.wait(f"journalctl -u p2pos-shell | grep '{once} was not run: the command has already succeeded'")
        self.assertEqual(server.do("cat runs").split(), ["once", "failed", "failed"])

        server.do("mkdir -m 700 next && p2posctl key generate --out next/system.key && "
                  "p2posctl admin new --cluster demo --system-key @next/system.key --out next && "
                  "p2posctl admin trust add $(p2posctl key show-id @next/system.key --field public_key) && "
                  "p2posctl admin rekey --system-key @next/system.key --admin-key @next/admin.key --yes")
        server.write("/etc/p2pos/handlers.d/deploy", (ROOT / "packaging/examples/handlers/deploy.sh").read_text())
        server.do("chmod +x /etc/p2pos/handlers.d/deploy && systemctl start p2pos-handler@deploy && mkdir app && echo 1 >app/version")
        self.assertEqual(self.send("deploy", "--file app", keys="next")["answer"], "runs app\n")
        self.assertEqual(server.do("cat /srv/releases/current/version; ls /var/lib/p2pos/inbox"), "1\n")

        server.do("systemctl start p2pos-reboot")
        sent = self.send("p2pos-reboot", "invalid", keys="next")
        self.assertIn("the request is invalid", sent["answer"])
        server.do(f"grep {sent['id']} /var/lib/p2pos-handlers/p2pos-reboot/commands.json")
