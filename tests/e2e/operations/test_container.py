# SPDX-License-Identifier: Apache-2.0
"""Keys from mounted secrets, and packaging/examples/container-entrypoint.sh. The node's user has no account."""
import os
import pathlib
import random
import shutil
import struct
import typing
import unittest

from lib.abilities import needs, require
from p2pos import LONG, P2POSCTL, P2POSD, ROOT, Answer, Cluster, ctl, run, wait_until

USER, OTHER, FS_GROUP = 61234, 61235, 61236
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", f"--groups={FS_GROUP}"]


def grant_by_acl(path: pathlib.Path, rights: int, *users: int) -> None:
    """Gives these users access to a file of root, as systemd does for a credential."""
    owner, group, mask, others = (0x01, rights, -1), (0x04, 0, -1), (0x10, rights, -1), (0x20, 0, -1)
    entries = [owner, *((0x02, rights, user) for user in users), group, mask, others]
    value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(path, "system.posix_acl_access", value)


@needs("users")
class Container(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.first, self.dir = self.cluster.form()[0], self.cluster.dir
        self.dir.chmod(0o755)
        for program in (P2POSD, P2POSCTL, ROOT / "packaging/examples/container-entrypoint.sh"):
            shutil.copy(program, self.dir)
        self.node = self.cluster.add()
        os.chown(self.node.dir, USER, USER)
        self.env = {"PATH": f"{self.dir}:{os.environ['PATH']}", "P2POS_DATA_DIR": str(self.node.dir)}
        self.invitation = self.first.json("invite")["join"]
        # The layout of a Kubernetes secret with fsGroup and defaultMode 0440.
        self.secret = self.dir / "secret"
        (self.secret / "..v1").mkdir(parents=True)
        self.secret.chmod(0o1777)
        (self.secret / "..data").symlink_to("..v1")
        self.key = self.mount("p2pos.node-key", ctl("key", "generate").out)
        self.key_id = ctl("--json", "key", "show-id", f"@{self.key}").json["peer_id"]

    def mount(self, name: str, text: str) -> pathlib.Path:
        path = self.secret / "..v1" / name
        path.write_text(text)
        os.chown(path, 0, FS_GROUP)
        path.chmod(0o440)
        (self.secret / name).symlink_to(f"..data/{name}")
        return path

    def start(self, **env: str) -> str:
        require("mounts")
        line = f"hostname pod1 && exec {' '.join(AS_USER)} container-entrypoint.sh"
        self.node.runner = ["unshare", "--uts", "sh", "-c", f"{line} --listen {self.node.listen}"]
        self.node.extra_env = {**self.env, **env}
        return self.node.start().ask("node.id")["peer_id"]

    def as_user(self, *argv: object, before: typing.Sequence[object] = (), **env: str) -> Answer:
        return run([*before, *AS_USER, *argv], env={**self.env, **env}, check=False)

    def join(self, before: typing.Sequence[object] = ()) -> Answer:
        return self.as_user("p2posctl", "join", self.invitation, "--data-dir", self.node.dir,
                            CREDENTIALS_DIRECTORY=str(self.secret), before=before)

    def approve_invited(self):
        invitation = self.first.json("invite", "list")["invites"][0]["id"]

        def is_member() -> bool:
            self.first.ctl("member", "approve", "--invite", invitation, "--admin-key", self.cluster.admin_key, "--yes")
            return len(self.first.members()) == 2
        wait_until("the approval", is_member)
        self.node.wait_state("healthy")

    def test_it_joins_from_the_environment_and_can_be_restarted(self):
        peer_id = self.start(P2POS_JOIN=self.invitation)
        self.node.kill()
        self.assertEqual(self.start(P2POS_JOIN=self.invitation), peer_id)
        self.approve_invited()
        wait_until("its name", lambda: "pod1" in self.first.ctl("member", "list").out)
        # Kubernetes opens a volume to fsGroup whenever it mounts it.
        os.chown(self.node.dir / "node.key", USER, FS_GROUP)
        (self.node.dir / "node.key").chmod(0o660)
        for join in (self.invitation, ""):
            self.assertEqual(self.node.stop(), 0)
            self.assertEqual(self.start(P2POS_JOIN=join), peer_id)
            self.node.wait_state("healthy")
        self.assertNotIn(self.invitation, self.node.log())

    def test_it_joins_with_a_mounted_key_and_invitation(self):
        self.mount("join", self.invitation)
        peer_id = self.start(P2POS_JOIN=f"@{self.secret}/join", CREDENTIALS_DIRECTORY=str(self.secret))
        self.assertEqual(peer_id, self.key_id)
        self.approve_invited()
        self.assertFalse((self.node.dir / "node.key").exists())
        self.assertNotIn("warning:", self.node.log())

    def test_bad_input_names_the_cause_and_writes_nothing(self):
        (self.secret / "..data").unlink()
        for join, cause in (("", "set P2POS_JOIN"), ("nonsense", "join string"), (f"@{self.dir}/none", "No such file"),
                            (self.invitation, "..data: No such file")):
            answer = self.as_user("container-entrypoint.sh", P2POS_JOIN=join, CREDENTIALS_DIRECTORY=str(self.secret))
            self.assertNotEqual(answer.code, 0)
            self.assertIn(cause, answer.err)
            self.assertEqual(list(self.node.dir.iterdir()), [])
        (self.secret / "..data").symlink_to("..data")
        self.assertIn("Too many levels", self.join().err)

    def test_doctor_and_backup_accept_a_linked_key(self):
        (self.node.dir / "node.key").symlink_to(self.secret / "p2pos.node-key")
        self.assertEqual(self.start(P2POS_JOIN=self.invitation), self.key_id)
        p2posctl = ["p2posctl", "--socket", self.node.socket]
        self.assertRegex(self.as_user(*p2posctl, "doctor").out, "ok +node key")
        backup = self.as_user(*p2posctl, "node", "backup", self.node.dir / "backup.tar.gz")
        self.assertEqual(backup.code, 0, backup.err)
        self.assertIn("lacks the node key", backup.err)

    def test_a_key_is_accepted_exactly_if_the_kernel_keeps_another_user_out(self):
        outcomes = set()
        for seed in range(150 if LONG else 25):
            rng = random.Random(seed)
            for path, modes in ((self.secret, [0o755, 0o775, 0o777]), (self.key.parent, [0o755, 0o775]),
                                (self.key, [0o400, 0o440, 0o660, 0o444, 0o602])):
                os.chown(path, rng.choice([0, 0, 0, USER, USER, USER, OTHER]), rng.choice([USER, FS_GROUP, OTHER]))
                path.chmod(rng.choice(modes))
            # A mode such as 0602 excludes the file's group, so the other user tries with and without that group.
            probe = ["sh", "-c", 'test -r "$1" && exit; for p; do test -w "$p" -o -O "$p" && exit; done', "sh",
                     self.key, self.key.parent, self.secret]
            as_other = ["setpriv", f"--reuid={OTHER}", "--clear-groups"]
            is_open = any(run([*as_other, f"--regid={gid}", *probe], check=False).code == 0
                          for gid in (OTHER, OTHER + 10))
            is_usable = not is_open and self.as_user("test", "-r", self.key).code == 0
            answer = self.join()
            self.assertEqual(answer.code == 0, is_usable, (seed, answer.err))
            outcomes.add(is_usable)
        self.assertEqual(outcomes, {True, False})

    @needs("mounts")
    def test_a_shared_group_and_a_foreign_link_are_refused(self):
        for database, line in (("group", f"shared:x:{FS_GROUP}:nobody"), ("passwd", f"other:x:{OTHER}:{FS_GROUP}::/:")):
            (self.dir / database).write_text(pathlib.Path("/etc", database).read_text() + line + "\n")
            mounted = ["unshare", "--mount", "sh", "-c", f'mount --bind "$0" /etc/{database} && exec "$@"',
                       self.dir / database]
            self.assertIn("other users", self.join(before=mounted).err)
        os.lchown(self.secret / "..data", OTHER, OTHER)
        answer = self.as_user("p2posd", "--data-dir", self.node.dir, CREDENTIALS_DIRECTORY=str(self.secret))
        self.assertEqual(answer.code, 78)
        self.assertIn("can be replaced by another user", answer.err)

    def test_p2posctl_accepts_a_systemd_credential_and_warns_about_an_open_secret(self):
        proof = self.mount("admin.proof", self.first.admin_key.with_suffix(".proof").read_text())
        key, join = self.mount("admin.key", self.first.admin_key.read_text()), self.mount("join", self.invitation)
        grant_by_acl(proof.parent, 5, USER, OTHER)
        bundle = ["admin", "bundle", "--bootstrap", self.first.addr, "--out", self.node.dir / "bundle", "--admin-key"]
        for path, command in ((key, bundle), (join, ["join", "--data-dir", self.node.dir])):
            os.chown(path, 0, 0)
            for readers in ([USER], [USER, OTHER]):
                grant_by_acl(path, 4, *readers)
                answer = self.as_user("p2posctl", *command, f"@{path}")
                self.assertEqual((answer.code, "other users" in answer.err), (0, OTHER in readers), answer.err)
