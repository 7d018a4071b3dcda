# SPDX-License-Identifier: Apache-2.0
"""The system key under a passphrase: init, key convert, doctor, and every command that takes the key."""
import base64
import json
import pathlib
import re
import unittest
from collections.abc import Sequence

from lib.advice import Console, Row, find_hint, mark_followed, runs
from lib.keys import add_key
from lib.manual import ManualCase
from lib.servers import ManualSite
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, ctl, strangers

JOB = ("sh", "-mc", '"$@"; exit $?', "sh")  # job control, as in an interactive shell
SCRIPT = ("sh", "-c", '"$@"; exit $?', "sh")
WORDS = "four words of it"
OFFER = r"New passphrase for the system key \(empty for none\):"
ENCRYPT = "move it to offline storage, or encrypt it: p2posctl key convert @%s --to encrypted --in-place"
PASSPHRASE = "run it on a terminal, or give the passphrase: --key-passphrase @FILE"  # noqa: S105
FIRST_FORMAT = (
    '{"encrypted_key":1,"public_key":"CAESIIqI4910CfGV/VLbLTy6XXLKZwm/HZQSG/N0iAG0D29c","salt":"KORv87Qt71QmxZTY2XA'
    'Z8g==","nonce":"yQuqd+pdOTQFoS46/mEAcERL4QE8S/qP","sealed":"9q9suwEgp8/muswh5RDElXLVRIrw/pCtpUC7lTE3fpFW8B7eNU'
    '8do8pspokWRJXXLv6PgyPETuWcOut1BSUUGZpazKyJB6SCpDNZj1izdjVUgWo9"}')
# What follows the command's words and the key options.
USES = {
    "admin new": "--cluster demo --out alice",
    "admin proof": "renew @admin.proof --out admin.proof",
    "admin rotate": "@alice/admin.proof --out alice2",
    "admin revoke": f"{strangers(1)[0]} --yes",
    "member recover": "--admin-key @admin.key --force --yes",
    "admin rekey": "--admin-key @next/admin.key --yes",
}


def is_encrypted(path: pathlib.Path) -> bool:
    return path.read_text().startswith('{"encrypted_key":1,')


class Case(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.node, self.dir = self.cluster[0], self.cluster.dir
        self.key = self.node.dir / "admin/system.key"
        (self.dir / "words").write_text(WORDS + "\n")
        (self.dir / "other").write_text("some other words\n")
        self.words, self.other = f"@{self.dir}/words", f"@{self.dir}/other"
        self.init = ["init", "--cluster", "demo", "--data-dir", self.node.dir, "--listen", self.node.listen]

    def decrypt(self, path: pathlib.Path) -> str:
        return ctl("key", "convert", f"@{path}", "--key-passphrase", self.words).out

    def type(self, words: Sequence[object], *lines: tuple[str, str], shell: Sequence[str] = JOB) -> tuple[int, str]:
        terminal = Terminal([*shell, P2POSCTL, *words], width=400, height=60)
        for question, answer in lines:
            terminal.wait(question)
            terminal.press(answer)
        code = terminal.end()
        self.assertNotIn(WORDS, terminal.text)
        return code, terminal.text

    def find_warnings(self) -> list[str]:
        return [x["result"] for x in self.node.json("doctor", check=False)["checks"] if x["name"] == "system key"]


class Init(Case):
    def test_no_file_has_the_key_in_plain_text(self):
        self.node.init("demo", "--key-passphrase", self.words)
        text = self.decrypt(self.key).strip().encode()
        seed = base64.b64decode(text)[4:36]
        for path in filter(lambda p: p.is_file(), self.node.dir.rglob("*")):
            content = path.read_bytes()
            if path.name == "admin.bundle":
                content = base64.b64decode(content.partition(b"://")[2])
            self.assertFalse(text in content or seed in content, path)
        self.assertEqual(self.key.stat().st_mode & 0o777, 0o600)
        self.assertEqual(ctl("key", "show-id", f"@{self.key}", "--field", "public_key").out.strip(),
                         self.node.config["system_pubkey"])
        self.assertEqual(self.find_warnings(), [])

    def test_a_repeated_run_keeps_the_key_and_encrypts_it_on_request(self):
        (self.dir / "hosts").write_text("web1 127.0.0.1:4101\n")
        generate = ["init", "--cluster", "demo", "--hosts", f"@{self.dir}/hosts", "--out", self.dir / "all"]
        for init, key in (self.init, self.key), (generate, self.dir / "all/admin/system.key"):
            ctl(*init)
            plain = key.read_text()
            self.assertTrue(ctl("--json", *init, "--key-passphrase", self.words).json["changed"])
            self.assertTrue(is_encrypted(key))
            self.assertEqual(self.decrypt(key), plain)
            encrypted = key.read_text()
            self.assertFalse(ctl("--json", *init).json["changed"])
            self.assertFalse(ctl("--json", *init, "--key-passphrase", self.words).json["changed"])
            self.assertEqual(ctl(*init, "--key-passphrase", self.other, check=False).code, 65)
            self.assertEqual(key.read_text(), encrypted)
            key.unlink()
            ctl(*init, "--key-passphrase", self.words)
            self.assertEqual(self.type(init)[0], 0)
            self.assertFalse(key.exists())

    def test_an_interrupted_run_is_finished_with_the_encrypted_key(self):
        self.node.init("demo", "--key-passphrase", self.words)
        public = self.node.config["system_pubkey"]
        (self.node.dir / "config.json").unlink()
        self.assertEqual(ctl(*self.init, stdin="", check=False).code, 64)
        ctl(*self.init, "--key-passphrase", self.words)
        self.assertEqual(self.node.config["system_pubkey"], public)

    def test_a_terminal_is_offered_encryption_and_may_mistype(self):
        self.assertNotEqual(self.type(self.init, (OFFER, "\x03"))[0], 0)
        self.assertEqual(list(self.node.dir.iterdir()), [])
        code, text = self.type(self.init, (OFFER, "short\n"), (f"(?s)too short.*{OFFER}", f"{WORDS}\n"),
                               ("Repeat the passphrase:", f"{WORDS}\n"))
        self.assertEqual(code, 0, text)
        self.assertIn("Back up system.key and its passphrase", text)
        self.assertTrue(is_encrypted(self.key))
        self.assertEqual(self.type(self.init)[0], 0)
        new = ["admin", "new", "--cluster", "demo", "--system-key", f"@{self.key}", "--out", self.dir / "alice"]
        self.assertEqual(self.type(new, ("Passphrase for .*system.key:", f"{WORDS}\n"))[0], 0)

    def test_an_empty_answer_and_scripts_get_a_plain_key(self):
        for i, options in enumerate(([], ["--json"], ["-q"], ["--field", "join"], ["--yes"], ["--no-input"])):
            place = self.dir / f"place{i}"
            code, text = self.type(["init", "--cluster", "demo", "--data-dir", place, *options],
                                   *([] if options else [(OFFER, "\n")]))
            self.assertEqual(code, 0, text)
            self.assertFalse(is_encrypted(place / "admin/system.key"))

    def test_a_script_on_a_terminal_gets_no_question(self):
        for i, shell in enumerate(((), SCRIPT, JOB + SCRIPT)):  # by ssh -t, in its script, and in a script that was typed
            code, text = self.type(["init", "--cluster", "demo", "--data-dir", self.dir / f"place{i}"], shell=shell)
            self.assertEqual((code, "passphrase" in text), (0, False), text)


class Use(Case):
    @runs(PASSPHRASE)
    def test_every_command_with_a_system_key_accepts_an_encrypted_one(self):
        sections = re.split(r"^## ", ctl("help", "--reference").out, flags=re.MULTILINE)
        self.assertCountEqual([" ".join(s.split()[:2]) for s in sections if "| `--system-key " in s], USES)
        self.node.init("demo", "--key-passphrase", self.words)
        self.node.start().wait_state("healthy")
        console = Console(self.node)
        console.type(f"mkdir next && p2posctl key generate | p2posctl key convert - --to encrypted "
                     f"--new-passphrase {self.words} --out next/system.key")
        console.follow_row(Row(PASSPHRASE, "p2posctl --no-input admin new --cluster demo --system-key @next/system.key "
                               "--out next", words={"@FILE": self.words}))
        for command, rest in USES.items():
            key = "@system.key"
            if command == "admin rekey":
                key = "@next/system.key"
                add_key([self.node], console.type(f"p2posctl key show-id {key} --field public_key").out.strip())
            line = f"p2posctl {command} {rest} --system-key {key} --key-passphrase"
            refused = console.type(f"{line} {self.other}", check=False)
            self.assertEqual(refused.code, 65, refused.err)
            self.assertIn("the passphrase is wrong", refused.err)
            console.type(f"{line} {self.words}")
        self.assertIn("only as a bundle", console.type("! p2posctl member re-sign --admin-key @system.key").err)

    @runs(ENCRYPT)
    def test_doctor_warns_until_the_key_is_encrypted_or_moved(self):
        ctl(*self.init, "--out", self.dir / "elsewhere")
        self.node.start().wait_state("healthy")
        key = self.dir / "elsewhere/system.key"
        plain, report = key.read_text(), self.node.ctl("doctor")
        self.assertEqual(self.find_warnings(), ["warn"])
        key.rename(self.dir / "away")
        self.assertEqual(self.find_warnings(), [])
        (self.dir / "away").rename(key)
        hint = find_hint(ENCRYPT, report)
        self.assertEqual(self.type(hint.partition("p2posctl ")[2].split(), ("New passphrase for the key:", f"{WORDS}\n"),
                                   ("Repeat the passphrase:", f"{WORDS}\n"))[0], 0)
        mark_followed(hint)
        self.assertEqual((self.find_warnings(), self.decrypt(key)), ([], plain))

    def test_doctor_finds_the_key_in_the_default_directory(self):
        ctl(*self.init)
        self.assertEqual(self.find_warnings(), ["warn"])

    def test_a_conversion_in_place_never_loses_the_key(self):
        key = self.dir / "some.key"
        ctl("key", "generate", "--out", key)
        plain, convert = key.read_text(), ["key", "convert", f"@{key}", "--in-place"]
        encrypt = [*convert, "--to", "encrypted"]
        for words, stdin in ((convert, ""), (encrypt, ""), ([*encrypt, "--new-passphrase", "-"], "7 chars"),
                             ([*convert, "--to", "pem", "--new-passphrase", self.words], ""),
                             ([*encrypt, "--new-passphrase", self.words, "--out", self.dir / "copy"], "")):
            self.assertEqual((ctl(*words, stdin=stdin, check=False).code, key.read_text()), (64, plain), words)
        ctl(*encrypt, "--new-passphrase", self.other)
        ctl(*encrypt, "--key-passphrase", self.other, "--new-passphrase", self.words)
        encrypted = key.read_text()
        self.assertEqual(ctl(*convert, "--to", "base64", "--key-passphrase", self.other, check=False).code, 65)
        self.assertEqual(key.read_text(), encrypted)
        forged = json.dumps({**json.loads(encrypted), "public_key": ctl("--json", "key", "generate").json["public_key"]})
        self.assertIn("the file was modified",
                      ctl("key", "convert", "-", "--key-passphrase", self.words, stdin=forged, check=False).err)
        ctl(*convert, "--to", "base64", "--key-passphrase", self.words)
        self.assertEqual(key.read_text(), plain)

    def test_a_file_of_the_first_format_stays_readable(self):
        converted = ctl("key", "convert", "-", "--to", "hex", "--key-passphrase", self.words, stdin=FIRST_FORMAT)
        self.assertEqual(converted.out, "01" * 32 + "\n")


class Installed(ManualCase):
    def test_doctor_and_config_check_find_the_keys_of_the_system_service(self):
        with ManualSite(self.net) as site:
            site.form("demo", 1)
            server = site["web1"]
            self.assertIn("/root/p2pos-demo/system.key is not encrypted", server.type("p2posctl doctor | cat")[1])
            server.do("p2posctl config check --strict && cp -p /var/lib/p2pos/node.key good")
            self.assertIn("/var/lib/p2pos/node.key does not contain",
                          server.do("echo x >/var/lib/p2pos/node.key; p2posctl config check --strict", fails=True))
            server.do("mkdir -p /run/credstore && cp good /run/credstore/p2pos.node-key && p2posctl config check --strict")
