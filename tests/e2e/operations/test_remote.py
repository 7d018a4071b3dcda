# SPDX-License-Identifier: Apache-2.0
"""--host, through a real sshd. tests/unit/cli/test_remote.c checks which commands accept it."""
import base64
import contextlib
import json
import os
import random
import re
import shlex
import signal
import subprocess
import unittest
from collections.abc import Iterator

from lib import advice
from lib.abilities import needs
from lib.advice import mark_followed, runs
from lib.ssh_server import SshServer, finish
from lib.terminal import Terminal
from p2pos import (BUILD, OLDER, P2POSCTL, PATIENCE, Answer, Cluster, Formed, Net, ctl, fault_library, long_test,
                   needs_older, run, wait_until)

CTL = "p2posctl --host web1"
SIGN = "--admin-key @admin.key --yes"
CHECK_SSH = "check that ssh can run a command on that server"


@needs("netns", "mounts", "users")
class WithSsh(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.net = cls.enterClassContext(Net(2))  # `member approve` does not record loopback addresses
        cls.cluster = cls.enterClassContext(Cluster(1, hosts=cls.net.hosts, netns=cls.net.names)).form()
        cls.node = cls.cluster[0]
        cls.ssh = cls.enterClassContext(SshServer(cls.node))

    def expect(self, process: subprocess.Popen[str], code: int = 0, text: str = "") -> Answer:
        a = finish(process)
        self.assertEqual(a.code, code, (process.args, a.out, a.err))
        self.assertIn(text, a.out + a.err)
        return a

    def type(self, line: str, code: int = 0, text: str = "") -> Answer:
        return self.expect(self.ssh.start(line), code, text)

    @contextlib.contextmanager
    def replaced(self, name: str, text: str | None) -> Iterator[None]:
        """Replaces or, with None, removes a file of the SSH setup."""
        path, saved = self.ssh.dir / name, self.ssh.dir / "saved"
        path.rename(saved)
        if text is not None:
            self.ssh.write(name, text)
        try:
            yield
        finally:
            saved.rename(path)

    def start_until_received(self, line: str, text: bytes) -> subprocess.Popen[str]:
        before = self.ssh.read_received().count(text)
        process = self.ssh.start(line)
        wait_until(f"the server receives {text!r}", lambda: self.ssh.read_received().count(text) > before)
        return process

    def count_subscriptions(self) -> int:
        found = re.search(r'method="events.subscribe",result="ok"\} (\d+)', self.node.ask("metrics.get")["text"])
        return int(found[1]) if found else 0

    def start_events(self, options: str = "") -> subprocess.Popen[str]:
        before = self.count_subscriptions()
        process = self.ssh.start(f"{CTL} events {options}")
        wait_until("it has subscribed", lambda: self.count_subscriptions() > before)
        return process


class Administration(WithSsh):
    def assert_no_key_was_sent(self) -> None:
        received = self.ssh.read_received()
        for method in (b"member.publish", b"msg.submit"):
            self.assertIn(method, received)
        decoded = [base64.urlsafe_b64decode(word[skip:][:(len(word) - skip) // 4 * 4])
                   for word in re.findall(rb"[\w+/-]{40,}", received) for skip in range(4)]
        everything = b"".join([received, *decoded])
        keys = {name: base64.b64decode((self.ssh.home / name).read_text())
                for name in ("system.key", "admin.key", "next/admin.key")}
        for name, key in keys.items():
            self.assertEqual(len(key), 68)  # a header, the private seed and the public key
            for secret in (key[4:36], key[4:36].hex().encode(), base64.b64encode(key[6:36])):
                self.assertFalse(secret in everything, name)

    def test_an_admin_without_a_node_signs_everything_locally(self):
        n, new = self.node, self.cluster.add(host=self.net.hosts[1], netns=self.net.names[1])
        self.type(f"p2posctl --socket {n.socket} status", 77)
        events = self.start_events("--until type=pending")
        new.join(self.cluster.join_string)
        new.start()
        self.expect(events, text=new.peer_id)

        [pending] = advice.commands(self.type(f"{CTL} status", text=n.peer_id).out)
        [approve] = advice.commands(self.type(pending).out)
        self.type(f"{approve} --yes".replace(" ID ", f" {new.peer_id} "))
        self.cluster.wait_full()
        self.cluster.wait_voters()
        self.assertNotIn(b'"method":"config.effective"}', self.ssh.read_received())  # precedes a local edit

        self.type(f"{CTL} msg send {new.peer_id} v2 --topic deploy --wait delivered {SIGN}")
        self.assertIn("v2", new.ctl("msg", "watch", "--topic", "deploy", "--from", "admins", "--once").out)

        rotated = self.type(f"{CTL} admin rotate @admin.proof --system-key @system.key --out next")
        for command in advice.commands(rotated.out):
            self.type(f"{command} --yes")
        self.assertEqual([a["revoked"] for a in n.json("admin", "list")["admins"]], [False, True])
        self.cluster.wait_voters()
        self.type(f"{CTL} member remove {new.peer_id} --admin-key @next/admin.key --yes")
        self.assertEqual(list(n.members()), [n.peer_id])
        self.assert_no_key_was_sent()


class Watching(WithSsh):
    def test_an_approver_outlasts_a_restart_of_the_daemon(self):
        made = self.node.json("invite")
        approver = self.start_until_received(
            f"{CTL} member approve --invite {made['invite']['id']} --watch --count 1 {SIGN}", b"member.confirm")
        self.node.stop()
        self.node.start()
        new = self.cluster.add(host=self.net.hosts[1], netns=self.net.names[1])
        new.join(made["join"])
        new.start()
        self.expect(approver, text=f"Added {new.peer_id}")


class Roles(WithSsh):
    @runs("use --sudo, or log in as root or as a user in the server's p2pos group",
          "if that is a server, run the command there, or name it with --host %s")
    def test_the_role_is_that_of_the_ssh_user(self):
        n = self.node
        denied = self.type("p2posctl --host reader@web1 status", 77, "control socket on reader@web1")
        self.type("p2posctl --host root@web1 rpc call rpc.hello --field role", text="admin")
        mark_followed(denied.err)
        n.stop()
        self.cluster.dir.chmod(0o755)
        n.socket = self.cluster.dir / "it's a $ocket"
        n.configure(control={"read_only_group": "nogroup"})
        n.start(args=("--socket", n.socket))
        program = f"p2posctl --socket {shlex.quote(str(n.socket))}"
        self.type(f"{program} --host reader@web1 rpc call rpc.hello --field role", text="reader")
        self.type(f"{program} --host reader@web1 node drain", 77, "use --sudo")
        self.type(f"{program} --host outsider@web1 status", 77)
        mark_followed(self.type(f"{program} node drain web1", 64, "--host web1").err)
        [undrain] = advice.commands(self.type(f"{program} --host web1 node drain").out)
        self.type(undrain, text="back in service")
        self.type(f"{program} --host web1 --timeout 100ms node drain --wait", 75)  # the only member is the quorum


class ServerFiles(WithSsh):
    def test_a_service_is_defined_with_the_arguments_as_they_were_typed(self):
        rng, where = random.Random(1), f"web --dir {self.node.dir}/services"
        words = ["/bin/echo", "", "--host", "$HOME", *("".join(rng.choices("'\"\\!$ \n*#~é", k=8)) for _ in range(100))]
        with self.replaced("login", "echo Welcome"):
            self.type(f"{CTL} service add {where} --check 'test $a' --check true -- {shlex.join(words)}", text="Wrote")
            exported = self.type(f"{CTL} service export {where}").out
        self.assertEqual(json.loads(exported), {"resources": [{"command": words}], "check": ["test $a", "true"]})
        self.type(f"{CTL} service remove {where}", text="Removed")
        self.assertIn(CTL, self.type(f"{CTL} --json service export {where}", 66).json["error"]["hint"])
        self.ssh.write("home/web.json", exported)
        self.type(f"{CTL} service add {where} @web.json")
        self.type(f"{CTL} service set {where} --priority 7")
        self.assertEqual(json.loads((self.node.dir / "services/web.json").read_text()), {**json.loads(exported), "priority": 7})

    def test_a_key_that_is_named_by_mistake_is_not_sent(self):
        before = self.ssh.list_logins()
        for name in "admin.key", "admin.bundle":
            self.type(f"{CTL} service add web @{name}", 65)
            self.type(f"{CTL} config apply {name} --yes", 78)
        self.assertEqual(self.ssh.list_logins(), before)

    def test_the_configuration_is_changed_and_a_stopped_daemon_is_diagnosed(self):
        self.ssh.write("home/saved.json", self.type(f"{CTL} config show --show-secrets --force").out)
        self.type(f"{CTL} config set log.level error")
        self.type(f"{CTL} config apply - <saved.json", 64, "add --yes")
        self.assertEqual(self.node.ctl("config", "get", "log.level").out, "error\n")
        terminal = Terminal(self.ssh.as_admin(f"{CTL} config apply saved.json"))
        self.addCleanup(terminal.proc.kill)
        terminal.wait(r"(?s)log\.level.*Write the configuration")
        terminal.press("y\n")
        self.assertEqual(terminal.end(), 0)
        self.assertNotEqual(self.node.ctl("config", "get", "log.level").out, "error\n")
        self.node.stop()
        self.addCleanup(self.node.start)
        self.type(f"{CTL} doctor", self.node.ctl("doctor", check=False).code, f"{self.node.dir}/node.key")

    def test_failures_of_ssh_are_told_from_those_of_the_command(self):
        for content, code, text in (None, 76, "has no p2posctl"), ("#!/bin/sh\nkill -9 $$\n", 69, "may have taken effect"):
            with self.replaced("server/p2posctl", content):
                self.type(f"{CTL} --wait-daemon config check", code, text)


class Sudo(WithSsh):
    PASSWORD = "it's a $ecret"
    PROMPT = "password for alice@web1:"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.ssh.enable_sudo(cls.PASSWORD)

    def start_at_prompt(self, command: str) -> Terminal:
        terminal = Terminal(self.ssh.as_admin(f"p2posctl --host alice@web1 --sudo {command}"), width=200)
        self.addCleanup(terminal.proc.kill)
        terminal.wait(self.PROMPT)
        return terminal

    def test_the_suggested_option_changes_a_service_once(self):
        program, where = "p2posctl --host deploy@web1", f"web --dir {self.node.dir}/services"
        words = ["/bin/echo", "", "$HOME", "'\"\\!\n*"]
        add = f"service add {where} -- {shlex.join(words)}"
        self.type(f"{program} {add}", 77, "use --sudo")
        self.type(f"{program} --json {add}", 77, "use --sudo")
        before = len(self.ssh.list_logins())
        self.type(f"{program} --sudo {add}", text="Wrote")
        self.assertEqual(len(self.ssh.list_logins()), before + 1)
        self.type(f"{program} --sudo service set {where} --priority 7")
        self.assertEqual(json.loads((self.node.dir / "services/web.json").read_text()),
                         {"resources": [{"command": words}], "priority": 7})
        self.type(f"{program} node drain", 77, "use --sudo")
        [undrain] = advice.commands(self.type(f"{program} --sudo node drain").out)
        self.type(undrain, text="back in service")

    @runs("a password needs a terminal, and no --json; otherwise check the server's sudoers")
    def test_one_password_serves_two_logins_and_reaches_only_sudo(self):
        self.ssh.write("home/new.json", json.dumps({**self.node.config, "log": {"level": "error"}}))
        refused = self.type("p2posctl --host alice@web1 --sudo config apply new.json --yes", 77, "password is required")
        terminal = self.start_at_prompt("config apply new.json")
        terminal.press("mistyped\n")
        terminal.wait(f"(?s)try again.*{self.PROMPT}")
        terminal.press(f"{self.PASSWORD}\n")
        terminal.wait(r"(?s)\A(?!.*(ecret|mistyped|p2pos-sudo)).*Write the configuration")
        terminal.press("y\n")
        self.assertEqual(terminal.end(), 0)
        self.assertEqual(self.node.ctl("config", "get", "log.level").out, "error\n")
        self.assertNotIn(self.PASSWORD.encode(), self.ssh.read_received())
        mark_followed(refused.err)

    def test_the_control_socket_is_reached_with_a_password(self):
        terminal = self.start_at_prompt("rpc call rpc.hello --field role")
        terminal.press(f"{self.PASSWORD}\n")
        terminal.wait("admin")
        self.assertEqual(terminal.end(), 0)

    def test_a_refusal_runs_nothing_and_is_not_repeated(self):
        received, logins = self.ssh.read_received(), len(self.ssh.list_logins())
        self.type("p2posctl --sudo node drain", 64, "needs --host")
        self.type("p2posctl --host outsider@web1 --sudo --wait node drain", 77, "cannot become root")
        with self.replaced("server/sudo", None):
            self.type("p2posctl --host deploy@web1 --sudo config check", 77, "not found")
        terminal = self.start_at_prompt("config check")
        terminal.press("\x04")
        self.assertEqual(terminal.end(), 77)
        self.assertEqual((self.ssh.read_received(), len(self.ssh.list_logins())), (received, logins + 3))


class Failures(WithSsh):
    def test_a_quiet_ssh_does_not_hide_a_refusal(self):
        config, before = (self.ssh.dir / "ssh_config").read_text(), len(self.ssh.list_logins())
        with self.replaced("ssh_config", f"LogLevel QUIET\nUser absent\n{config}"):
            self.type(f"{CTL} --wait-daemon=5s status", 77, "Permission denied")
        self.assertEqual(len(self.ssh.list_logins()), before + 1)

    def test_a_jump_host_does_not_prompt_with_no_input(self):
        config = (self.ssh.dir / "ssh_config").read_text().replace("RemoteCommand tmux", "")
        with self.replaced("ssh_config", f"{config}\nHost web1\nProxyJump other@jump\nHost jump\nHostKeyAlias unknown\n"):
            terminal = Terminal(self.ssh.as_admin(f"{CTL} --no-input status"))
            self.addCleanup(terminal.proc.kill)
            self.assertEqual(terminal.end(), 77)

    @runs("use a destination such as web1, root@web1 or ssh://root@web1:2222",
          "run it directly on the machine where it should take effect")
    def test_a_refused_command_line_starts_no_ssh(self):
        before = self.ssh.list_logins()
        mark_followed(self.type("p2posctl --host -v status", 64, "not a valid SSH destination").err)
        mark_followed(self.type(f"{CTL} key generate --out new.key", 64, "does not accept --host").err)
        self.assertFalse((self.ssh.home / "new.key").exists())
        self.assertEqual(self.ssh.list_logins(), before)
        self.type("p2posctl key generate --out new.key")
        self.type("p2posctl --host ssh://root@web1:22 health")
        a = run([BUILD / "p2pos-supervisor", "--host", "web1", "service", "export", "web"], check=False)
        self.assertIn("does not accept --host", a.err)

    @runs("install the OpenSSH client", CHECK_SSH, "install p2pos on the server, in the PATH of the SSH user",
          "upgrade p2pos on the server")
    def test_each_broken_step_has_its_own_error(self):
        for name, content, code, text in (
            ("client/ssh", None, 69, "cannot run ssh"),
            ("known_hosts", "", 77, "Host key verification failed"),
            ("id.pub", "", 77, "Permission denied (publickey)"),
            ("server/p2posctl", None, 76, "web1 has no p2posctl"),
            ("server/p2posctl", f"#!/bin/sh\nexec {P2POSCTL} rpc unknown\n", 76, "too old"),
            ("login", "echo 'account expired' >&2; exit 0", 76, "account expired"),
            ("login", "printf %70000s", 76, "did not reach the control socket"),
        ):
            with self.subTest(text), self.replaced(name, content):
                # `version` tolerates a missing daemon, and --wait must not repeat any of these.
                before = len(self.ssh.list_logins())
                mark_followed(self.type(f"{CTL} --json --wait-daemon version", code, text).json["error"]["hint"])
                self.assertLessEqual(len(self.ssh.list_logins()), before + 1)
        with self.replaced("login", "read answer"):
            self.type(f"{CTL} --timeout 300ms status", 75, "timed out logging in")
        self.type(f"{CTL} health")

    @needs_older
    def test_an_earlier_release_works_or_is_reported_as_too_old(self):
        has_bridge = "rpc bridge" in run([f"{OLDER}/p2posctl", "help", "--reference"]).out
        with self.replaced("server/p2posctl", f'#!/bin/sh\nexec {os.path.abspath(OLDER)}/p2posctl "$@"\n'):
            self.type(f"{CTL} health", *((0, "healthy") if has_bridge else (76, "too old")))

    def test_the_output_of_login_scripts_is_ignored(self):
        with self.replaced("login", """echo '{"jsonrpc":"2.0","id":1,"result":{}}'; printf %99999s >&2; printf %999s"""):
            a = self.type(f"{CTL} node id --field peer_id")
        self.assertEqual((a.out, a.err), (f"{self.node.peer_id}\n", ""))

    @runs("start it on that server: systemctl start p2posd")
    def test_wait_outlasts_a_reboot(self):
        self.node.stop()
        down = self.type(f"{CTL} explain", 69, "p2posd is not running on web1")
        self.ssh.stop_sshd()
        self.type(f"{CTL} status", 69, "Connection refused")
        logins, received = len(self.ssh.list_logins()), self.ssh.read_received()
        waiting = self.ssh.start(f"{CTL} --wait-daemon=5m health --wait-for healthy")
        wait_until("it tries again", lambda: len(self.ssh.list_logins()) > logins + 1)
        self.ssh.start_sshd()
        wait_until("it has logged in", lambda: self.ssh.read_received() != received)
        self.node.start()
        self.expect(waiting, text="healthy")
        mark_followed(down.err)

    @runs("a change may have taken effect; check the node: p2posctl status")
    def test_after_a_lost_connection_only_a_query_is_repeated(self):
        for command, method, code in (("node id", b"node.id", 0), ("invite", b"invite.make", 69)):
            self.node.freeze()
            self.addCleanup(self.node.thaw)
            process = self.start_until_received(f"{CTL} --wait-daemon=5m --timeout 5m {command}", method)
            self.ssh.drop_connection()
            self.node.thaw()
            lost = self.expect(process, code)
        self.type(advice.commands(lost.err)[-1], text=self.node.peer_id)
        mark_followed(lost.err.replace(CTL, "p2posctl"))

    def test_events_fails_when_the_daemon_stops(self):
        events = self.start_events()
        self.node.stop()
        self.node.start().wait_state("healthy")
        self.expect(events, 69, "lost the connection to p2posd on web1")

    def test_ssh_may_prompt_on_a_terminal_and_the_live_view_reconnects(self):
        with self.replaced("known_hosts", ""):
            (self.ssh.dir / "known_hosts").chmod(0o666)
            terminal = Terminal(self.ssh.as_admin(f"{CTL} top"), width=200)
            self.addCleanup(terminal.proc.kill)
            terminal.wait("continue connecting")
            terminal.press("yes\n")
            terminal.wait("1 of 1 servers online")
            self.node.stop()
            terminal.wait("has been down")
            self.node.start()
            terminal.wait(r"(?s)\A(?!.*has been down).*1 of 1 servers online")
            terminal.press("q")
            self.assertEqual(terminal.end(), 0)

    @runs("correct the clock that is wrong, or use another server")
    def test_a_clock_offset_prevents_signing(self):
        preload = shlex.join(f"{name}={value}" for name, value in fault_library().items())
        for offset, text in ((3600, "behind"), (-3600, "ahead of")):
            with self.replaced("login", f"export {preload} P2POS_CLOCK_OFFSET_S={offset}"):
                mark_followed(self.type(f"{CTL} member re-sign {SIGN}", 1, f"{text} the clock of web1").err)
                self.type(f"{CTL} health")
        self.type(f"{CTL} member re-sign {SIGN} --dry-run")

    @long_test
    def test_the_server_drops_a_silent_client_and_keeps_an_idle_one(self):
        idle = self.start_events("--until type=membership")
        silent = self.start_events()
        silent.send_signal(signal.SIGSTOP)
        pid = self.ssh.list_logins()[-1]
        wait_until("its ssh ends", lambda: "Z" in run(["ps", "-o", "state=", pid]).out, PATIENCE + 30, pause=1)
        silent.send_signal(signal.SIGCONT)
        self.expect(silent, 69)
        self.type(f"{CTL} member re-sign {SIGN} --force")
        self.expect(idle)


class Bridge(Formed):
    def start_bridge(self, *options: str) -> subprocess.Popen[bytes]:
        bridge = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", self.node.socket, "rpc", "bridge", *options],
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.assertRegex(bridge.stdout.readline() + bridge.stdout.readline(), rb"^\np2pos-bridge/1 0 \d+\n$")
        return bridge

    def test_keepalives_may_arrive_anywhere_in_a_request(self):
        bridge, rng = self.start_bridge("--timeout", "2m"), random.Random(1)
        methods = self.node.ask("rpc.list")
        for number in range(20):
            padding = " " * rng.randrange(200000)
            request = bytearray(f'{{"jsonrpc":"2.0",{padding}"id":{number},"method":"rpc.list"}}\n'.encode())
            for _ in range(10):
                request.insert(rng.randrange(-30, 30), 0)
            bridge.stdin.write(request)
            bridge.stdin.flush()
            self.assertEqual(json.loads(bridge.stdout.readline()), {"jsonrpc": "2.0", "id": number, "result": methods})
        bridge.stdin.close()
        self.assertEqual(bridge.wait(PATIENCE), 0)

    def test_a_silent_client_is_disconnected(self):
        self.assertEqual(self.start_bridge("--timeout", "100ms").wait(PATIENCE), 75)

    def test_completion_offers_no_local_members_after_host(self):
        def complete(*options: str) -> str:
            return ctl("completion", "words", "--", *options, "member", "show", "12D", socket_path=self.node.socket).out
        # Completion offers nothing if the daemon takes more than 200 ms.
        self.assertIn(self.node.peer_id, wait_until("a member is offered", complete))
        self.assertEqual(complete("--host", "web1"), "")
