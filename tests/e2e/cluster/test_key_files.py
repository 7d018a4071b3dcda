# SPDX-License-Identifier: Apache-2.0
"""No command replaces a private key, or leaves one unusable, and passphrase files work as people save them."""
import json
import os
import pathlib
import re
import tempfile
import unittest

from lib.advice import Console
from p2pos import Formed, ctl

SYSTEM = "--system-key @system.key"
# Every option or argument that names a file to write, and a command line in which that file is $OUT.
WRITERS = {
    "admin proof --out": f"renew @admin.proof {SYSTEM} --out $OUT",
    "admin proof --bundle": f"renew @admin.proof {SYSTEM} --bundle $OUT",
    "admin bundle --out": "--admin-key @admin.key --out $OUT",
    "key generate --out": "--out $OUT",
    "key convert --out": "@system.key --to hex --out $OUT",
    "debug bundle --out": "--out $OUT",
    "node backup FILE|-": "$OUT",
    "db backup FILE": "$OUT",
    "config apply --file": "$NODE/config.json --file $OUT",
    "config set --file": "log.level debug --file $OUT",
    "config unset --file": "log.level --file $OUT",
    "events --state": "--notify true --state $OUT",
    "msg watch --result-file": "--topic t --exec true --result-file $OUT",
    "web --read-only": "--read-only $OUT",
}
# The same for a directory, with the files that the command writes there.
DIRECTORY_WRITERS = {
    "init --out": ("--cluster other --out $OUT", "admin.proof"),
    "admin new --out": (f"--cluster demo {SYSTEM} --out $OUT", "admin.key admin.proof"),
    "admin rotate --out": (f"@admin.proof {SYSTEM} --out $OUT", "admin.key admin.proof"),
    "admin import --out": ("@$NODE/admin/admin.bundle --out $OUT", "admin.key admin.proof"),
    "keygen --out-dir": ("--out-dir $OUT", "NODE_PRIV_B64 NODE_PEER_ID"),
}
# These only read the path, or choose a free name in it, or have fixed names that their own tests cover.
OTHERS = re.compile(r"--(socket|field|data-dir|dir|workdir|proxy-credentials|trust)$|^(config (get|diff)|msg \w+) --file$|"
                    r"^(member log|config (check|apply)|cluster (diff|apply)|node restore|migrate|file (get|accept)) [^-]")
PEM = "-----BEGIN {0}PRIVATE KEY-----\nAAAA\n-----END {0}PRIVATE KEY-----\n"
WORDS = "four words of it"
# Written by an earlier release. The passphrase file began with a byte order mark and had a second line.
MARKED = {
    "encrypted_key": 1,
    "public_key": "CAESIIqI4910CfGV/VLbLTy6XXLKZwm/HZQSG/N0iAG0D29c",
    "salt": "AlDImu86ZjB5NJwCJefC6A==",
    "nonce": "Ug9G9lyM1TzJVE2MZ7VPVh3Cie4QYN0u",
    "sealed": "Ehzv2bzu53V9KDSBayY8HsSRn0X/LUFkQL8eUfAGMuuolRul6HiAYrENvjcnzGWKKEN5+udVg0Zdnkfh9pb8byOiATULA44TFyVY6EMpmSRkNxhB",
}


class Outputs(Formed):
    def setUp(self) -> None:
        self.console = Console(self.node)

    def assert_kept(self, line: str, out: str, key: pathlib.Path) -> None:
        before = key.read_bytes()
        answer = self.console.type(f"OUT={out}; p2posctl --yes {line}", check=False)
        self.assertIn(answer.code, (1, 65, 73, 74, 77, 78), (line, out, answer.err))
        self.assertEqual(key.read_bytes(), before, (line, out))

    def test_every_path_in_the_command_table_is_classified(self) -> None:
        paths = set()
        for section in re.split(r"^## ", ctl("help", "--reference").out, flags=re.MULTILINE)[1:]:
            words = section.partition("\n")[0].split()
            command = " ".join(w for w in words if re.fullmatch("[a-z-]+", w))
            paths |= {f"{command} {w}" for w in words if re.match(r"\[?(FILE|DIR)", w)}
            paths |= {f"{command} {o}" for o in re.findall(r"^\| `(--\S+) (?:FILE|DIR|PATH)`", section, re.MULTILINE)}
        self.assertCountEqual([p for p in paths if not OTHERS.search(p)], [*WRITERS, *DIRECTORY_WRITERS])

    def test_no_option_replaces_a_key_or_the_target_of_a_link(self) -> None:
        key = self.console.dir / "victim"
        self.console.type("p2posctl key generate --out victim && ln -s victim link")
        for name, rest in WRITERS.items():
            for out in "victim", "link":
                self.assert_kept(f"{re.sub(r' [-A-Z].*', '', name)} {rest}", out, key)
        for i, (name, (rest, files)) in enumerate(DIRECTORY_WRITERS.items()):
            for file in files.split():
                self.console.type(f"mkdir -m 700 {i}{file} && ln -s ../victim {i}{file}/{file}")
                self.assert_kept(f"{name.rpartition(' ')[0]} {rest}", f"{i}{file}", key)

    def test_a_key_that_is_redirected_into_a_file_is_private(self) -> None:
        for i, command in enumerate(("key generate", "keygen --new-system", "key convert @system.key --to pem", "node backup -",
                                     "config show --show-secrets --force", "admin bundle --admin-key @admin.key --show-bundle")):
            self.console.type(f"umask 022; p2posctl {command} > {i}.secret")
            self.assertEqual((self.console.dir / f"{i}.secret").stat().st_mode & 0o777, 0o600, command)

    def test_a_key_is_recognized_in_every_form(self) -> None:
        console, convert = self.console, "p2posctl key convert @system.key --to"
        (console.dir / "words").write_text(WORDS)
        console.type(f"p2posctl admin new --cluster demo {SYSTEM} --out bob")
        for make in (*(f"{convert} {form}" for form in ("pem", "hex", "protobuf", "encrypted --new-passphrase @words")),
                     *(f"printf -- '{PEM.format(kind)}'" for kind in ("OPENSSH ", "RSA ", "ENCRYPTED ")),
                     "cat $NODE/node.key", "cat admin.key", r"printf '\357\273\277# ours\r\n'; cat system.key",
                     "p2posctl keygen", "p2posctl --json key generate", "p2posctl node backup -",
                     "p2posctl admin bundle --admin-key @bob/admin.key --show-bundle",
                     "p2posctl admin bundle --admin-key @admin.key --passphrase @words --show-bundle"):
            console.type(f"({make}) >some")
            for line in f"admin proof {WRITERS['admin proof --out']} --force", f"admin bundle {WRITERS['admin bundle --out']}":
                self.assert_kept(line, "some", console.dir / "some")

    def test_a_file_without_a_key_and_the_same_admins_bundle_are_replaced(self) -> None:
        bundle = "admin bundle --admin-key @admin.key"
        self.console.type("echo notes >old; p2posctl key show-id @admin.key >>old; echo several words >w")
        for line in (f"admin proof renew @admin.proof {SYSTEM}", "debug bundle", bundle, f"{bundle} --bootstrap example.org",
                     f"{bundle} --passphrase @w", f"{bundle} --passphrase @w"):
            before = (self.console.dir / "old").read_bytes()
            self.console.type(f"p2posctl {line} --out old")
            self.assertNotEqual((self.console.dir / "old").read_bytes(), before, line)
        os.mkfifo(self.console.dir / "fifo")
        self.assertIn("not a regular file", self.console.type(f"! p2posctl {bundle} --out fifo").err)

    def test_a_node_key_and_an_admin_key_are_not_converted_in_place(self) -> None:
        console = self.console
        console.type("echo several words >w; cp admin.key eve.key; cp admin.proof eve.proof; ln -s $NODE/node.key alias")
        for key in self.node.dir / "node.key", *(console.dir / name for name in ("admin.key", "eve.key", "alias")):
            before = key.read_bytes()
            for form in "encrypted --new-passphrase @w", "pem":
                answer = console.type(f"p2posctl key convert @{key} --to {form} --in-place", check=False)
                self.assertEqual((answer.code, key.read_bytes()), (64, before), answer.err)


class Passphrases(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.key = ctl("key", "generate").out

    def save(self, content: bytes) -> str:
        (self.dir / "words").write_bytes(content)
        return f"@{self.dir}/words"

    def decrypt(self, key: str, passphrase: bytes, *more: str) -> str:
        return ctl("key", "convert", "-", *more, "--key-passphrase", self.save(passphrase), stdin=key).out

    def test_what_an_editor_adds_is_not_part_of_the_passphrase(self) -> None:
        for saved in f"\ufeff{WORDS}\r\n", f"\n{WORDS} \r\n\r\n":
            encrypted = ctl("key", "convert", "-", "--to", "encrypted", "--new-passphrase", self.save(saved.encode()),
                            stdin=self.key).out
            self.assertEqual([self.decrypt(encrypted, text.encode()) for text in (WORDS, saved)], [self.key] * 2)

    def test_the_same_is_true_of_a_bundle(self) -> None:
        ctl("init", "--cluster", "demo", "--data-dir", self.dir / "node")
        saved, bundle = f"\ufeff{WORDS} \r\n", self.dir / "bundle"
        ctl("admin", "bundle", "--admin-key", f"@{self.dir}/node/admin/admin.key", "--out", bundle,
            "--passphrase", self.save(saved.encode()))
        for i, text in enumerate((WORDS, saved)):
            ctl("admin", "import", f"@{bundle}", "--passphrase", self.save(text.encode()), "--out", self.dir / str(i))
            self.assertEqual((self.dir / f"{i}/admin.key").read_text(), (self.dir / "node/admin/admin.key").read_text())

    def test_an_ambiguous_file_is_refused_with_its_cause(self) -> None:
        for saved, cause in ((f"{WORDS}\nuser: root\n".encode(), "more than one line"), (WORDS.encode("utf-16"), "UTF-16"),
                             ("vier Wörter davon".encode("latin-1"), "not UTF-8"), ("\ufeffshort   ".encode(), "too short")):
            answer = ctl("key", "convert", "-", "--to", "encrypted", "--new-passphrase", self.save(saved), stdin=self.key,
                         check=False)
            self.assertEqual((answer.code != 0, answer.out, cause in answer.err), (True, "", True), answer.err)

    def test_a_key_that_was_encrypted_with_the_bytes_of_such_a_file_still_opens(self) -> None:
        saved = f"\ufeff{WORDS}\nsecond line\n".encode()
        self.assertEqual(self.decrypt(json.dumps(MARKED), saved, "--to", "hex"), "01" * 32 + "\n")
