# SPDX-License-Identifier: Apache-2.0
"""Admin keys that ssh-agent or the program of --signer holds."""
import json
import re
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import threading
import typing
import unittest

from lib.advice import find_hint, mark_followed, runs
from lib.go_node_files import convert_to_go_node
from p2pos import ROOT, Answer, Cluster, Formed, ctl, run, strangers, wait_until

START = "start ssh-agent and load the key; sudo, by default, removes SSH_AUTH_SOCK"
LOAD = "load the private key with ssh-add"
CREATE = "create a key with ssh-keygen -t ed25519"
SHORTEN = "see the agent's log; if the request is too large, send a shorter message or use a key file"
USE_PUB = "use the key's .pub file, which has one line that starts with ssh-ed25519"


@unittest.skipUnless(shutil.which("ssh-agent"), "needs openssh-client")
class Agent(Formed):
    SIZE = 2

    def setUp(self):
        self.dir = self.cluster.dir / self._testMethodName[5:20]
        self.dir.mkdir()
        self.system = f"@{self.node.dir}/admin/system.key"
        self.env = {"SSH_AUTH_SOCK": str(self.dir / "s"), "SSH_ASKPASS": "/bin/false", "SSH_ASKPASS_REQUIRE": "force"}
        self.agent = subprocess.Popen([shutil.which("ssh-agent"), "-D", "-a", self.dir / "s"], env=self.env,
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(self.agent.wait)
        self.addCleanup(self.agent.kill)
        wait_until("the agent listens", lambda: run(["ssh-add", "-l"], env=self.env, check=False).code == 1)
        self.shell("ssh-keygen -t ecdsa -N '' -f ecdsa; ssh-keygen -t ed25519 -N '' -f other;"
                   "ssh-keygen -t ed25519 -N '' -f id; ssh-add ecdsa other id")
        self.admin = self.issue("id.pub", "bob").json["proof"]["peer_id"]
        self.key = f"@{self.dir}/bob/admin.key"

    def shell(self, line: str) -> str:
        return run(["sh", "-ec", f"cd {self.dir}; {line}"], env=self.env).out

    def issue(self, name: str, out: str, check: bool = True) -> Answer:
        return ctl("--json", "admin", "new", "--cluster", "demo", "--system-key", self.system, "--public-key",
                   f"@{self.dir / name}", "--out", self.dir / out, check=check)

    def sign(self, *args: object, key: str = "", env: dict | None = None, **kw: typing.Any) -> Answer:
        return self.node.ctl(*args, "--yes", "--admin-key", key or self.key, env=env or self.env, **kw)

    def current(self) -> dict:
        return self.node.rpc("member.history")["snapshots"][0]

    def refused(self, code: int, cause: str, *more: object, **kw: typing.Any) -> Answer:
        before = self.current()
        answer = self.sign("member", "add", strangers(1)[0], "--force", *more, check=False, **kw)
        self.assertIn(cause, answer.err)
        self.assertEqual((answer.code, self.current()), (code, before))
        return answer

    def assert_audit_passes(self, issuer: str) -> None:
        self.assertEqual(self.current()["issuer_peer_id"], issuer)
        audit = self.node.json("member", "log", "--verify")
        self.assertEqual((audit["valid"], audit["complete"]), (True, True))

    def test_snapshots_pass_the_audit(self):
        self.shell("rm id; cp bob/admin.proof id.proof")
        self.assertEqual(ctl("--json", "key", "show-id", self.key).json["peer_id"], self.admin)
        self.sign("member", "rollback", "0", key=f"@{self.dir}/id.pub")
        self.assert_audit_passes(self.admin)
        signed = self.sign("member", "sign", "-", stdin=self.node.ctl("member", "plan").out).out
        result = self.sign("--json", "member", "publish", "-", "--to", self.node.addr, stdin=signed).json
        self.assertTrue(result["confirmed"], result)  # only in an admin session
        self.sign("member", "recover", "--system-key", self.system, "--force")
        self.assertIn("reset", self.node.rpc("member.export")["snapshot"])
        self.assert_audit_passes(self.admin)

    def test_messages_are_signed_up_to_the_limit_of_the_agent(self):
        def send(size: int) -> Answer:
            return self.sign("msg", "send", self.other.peer_id, "-", "--wait", "delivered", stdin="x" * size, check=False)

        size, limit = map(int, re.search(r"sign (\d+) bytes: the limit of ssh-agent is (\d+)", send(300000).err).groups())
        largest = 300000 - size + limit
        self.assertEqual((send(largest + 1).code, send(largest).code), (65, 0))
        [message] = self.other.json("msg", "list")["messages"]
        self.assertEqual(self.other.rpc("msg.get", id=message["id"])["message"]["signed_by"], self.admin)

    @runs(SHORTEN)
    def test_an_agent_with_a_lower_limit_is_reported_with_the_size(self):
        real, limited = self.env["SSH_AUTH_SOCK"], str(self.dir / "l")

        class Limited(socketserver.StreamRequestHandler):
            """Closes the connection after a large request, as gpg-agent does."""

            def handle(self) -> None:
                prefix = self.rfile.read(4)
                request = self.rfile.read(int.from_bytes(prefix, "big"))
                if len(request) < 50000:
                    with socket.socket(socket.AF_UNIX) as agent:
                        agent.connect(real)
                        agent.sendall(prefix + request)
                        prefix = agent.recv(4, socket.MSG_WAITALL)
                        self.wfile.write(prefix + agent.recv(int.from_bytes(prefix, "big"), socket.MSG_WAITALL))

        def send(size: int, key: str = "") -> Answer:
            return self.sign("msg", "send", self.node.peer_id, "-", key=key, stdin="x" * size, check=False,
                             env={"SSH_AUTH_SOCK": limited})

        server = socketserver.UnixStreamServer(limited, Limited)
        self.addCleanup(server.server_close)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        refused = send(64000)
        self.assertRegex(refused.err, r"closed the connection .* a request of 6\d{4} bytes")
        self.assertEqual((refused.code, send(32000).code, send(64000, self.cluster.admin_key).code), (1, 0, 0))
        mark_followed(find_hint(SHORTEN, refused))

    def test_migration_signs_the_first_snapshot(self):
        with Cluster(1) as c:
            c[0].init()
            self.system = f"@{c[0].dir}/admin/system.key"
            self.issue("id.pub", "go")
            ctl("migrate", convert_to_go_node(c[0], {}), "--data-dir", c[0].dir, "--admin-key",
                f"@{self.dir}/go/admin.key", env=self.env)
            c[0].start().wait_state("healthy")
            self.assertEqual(c[0].status()["cluster"]["admin_proof"]["peer_id"], self.admin)

    def test_rotation_takes_another_public_key(self):
        rotate = ["--json", "admin", "rotate", self.dir / "bob/admin.proof", "--system-key", self.system, "--out",
                  self.dir / "next", "--public-key"]
        self.assertIn("the key that the rotation should replace", ctl(*rotate, self.key, check=False).out)
        new = ctl(*rotate, self.dir / "other.pub").json["peer_id"]
        self.sign("member", "rollback", "0", key=f"@{self.dir}/next/admin.key")
        self.assert_audit_passes(new)

    @runs(START, LOAD)
    def test_an_agent_that_cannot_sign_changes_nothing(self):
        mark_followed(find_hint(START, self.refused(77, "SSH_AUTH_SOCK is not set", env={"SSH_AUTH_SOCK": ""})))
        self.refused(77, "cannot connect to ssh-agent", env={"SSH_AUTH_SOCK": f"{self.dir}/none"})
        self.refused(65, "does not match", "--admin-proof", self.node.dir / "admin/admin.proof")
        fingerprint = self.shell("ssh-add -d id; ssh-keygen -lf id.pub").split()[1]
        mark_followed(find_hint(LOAD, self.refused(77, f"does not have the admin key {fingerprint},")))
        self.shell("ssh-add -c id")
        self.refused(77, "ssh-agent refused to sign")
        self.shell("ssh-add id")
        self.agent.send_signal(signal.SIGSTOP)
        bundle = ["admin", "bundle", "--show-bundle"]
        self.assertIn("timed out waiting for ssh-agent", self.sign(*bundle, "--timeout", "100ms", check=False).err)
        self.agent.send_signal(signal.SIGCONT)
        self.assertIn("ssh-agent does not reveal", self.sign(*bundle, check=False).err)
        self.sign("member", "rollback", "0")

    @runs(CREATE, USE_PUB)
    def test_a_wrong_key_is_named_and_changes_nothing(self):
        self.shell("ssh-keygen -t rsa -b 1024 -N '' -f rsa; ssh-keygen -t ed25519 -a 1 -N secret -f locked;"
                   "ssh-keygen -s other -I bob id.pub; ssh-keygen -e -f id.pub >rfc; cat id.pub other.pub >two;"
                   "head -c 60 id.pub >cut; sed 's/ssh-ed25519/sk-&@openssh.com/' id.pub >sk;"
                   f"echo ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} >zero")
        for name, cause in {"rsa.pub": "an RSA key", "ecdsa.pub": "an ECDSA key", "sk": "a FIDO security key",
                            "id-cert.pub": "certificate", "locked": "an encrypted private key", "rfc": "RFC 4716",
                            "id": "an OpenSSH private key", "two": "further keys", "cut": "damaged", "zero": "damaged"}.items():
            with self.subTest(name):
                self.assertIn(cause, self.issue(name, "none", check=False).json["error"]["message"])
                mark_followed(self.refused(65, cause, key=f"@{self.dir / name}").err)
        self.assertIn("is a private key", self.issue(self.system[1:], "none", check=False).out)
        self.assertFalse((self.dir / "none").exists())
        (self.dir / "saved").write_text("\ufeff# Bob\r\n\r\n" + (self.dir / "id.pub").read_text().replace(" ", "\t") + "\r\n")
        self.assertEqual(self.issue("saved", "again").json["proof"]["peer_id"], self.admin)

    def test_a_signer_links_its_snapshots_if_it_can(self):
        self.shell("openssl genpkey -algorithm ed25519 -out k.pem; openssl pkey -in k.pem -pubout -out pub.pem")
        admin = self.issue("pub.pem", "pem").json["proof"]["peer_id"]
        converted = ctl("key", "convert", f"@{self.dir}/k.pem", "--out", self.dir / "k.key", "--json").json
        self.assertEqual(converted["peer_id"], admin)
        program = (f"PYTHONPATH={ROOT}/tests/e2e {sys.executable} -c 'import sys, signing; text = sys.stdin.read(); "
                   f"assert text.startswith(sys.argv[2]); print(signing.Key.load(sys.argv[1]).sign(text))' {self.dir}/k.key")
        signer = ["--admin-proof", self.dir / "pem/admin.proof", "--signer"]
        self.node.ctl("member", "rollback", "0", "--yes", *signer, f"{program} ''")
        self.assert_audit_passes(admin)
        strict = self.node.ctl("member", "sign", "-", *signer, f"{program} demo", stdin=self.node.ctl("member", "plan").out)
        self.assertIn("report this snapshot as unlinked", strict.err)
        self.assertTrue(self.node.rpc("member.verify", snapshot=json.loads(strict.out))["valid"])
