# SPDX-License-Identifier: Apache-2.0
"""Commands that rewrite the same file at the same time: each change takes effect, or its command fails."""
import concurrent.futures
import contextlib
import fcntl
import json
import os
import pathlib
import unittest
from collections.abc import Iterator, Sequence

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from p2pos import Answer, Cluster, Formed, Line, ctl, wait_until

LOCKED = "repeat the command when that process has ended; lslocks shows its PID"


@contextlib.contextmanager
def hold_lock(path: pathlib.Path) -> Iterator[None]:
    fd = os.open(path, os.O_RDONLY)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield
    finally:
        os.close(fd)


class InContainer(unittest.TestCase):
    @needs("mounts", "users")
    def test_a_key_is_trusted_exactly_if_its_command_has_succeeded(self):
        with Cluster(1) as c, concurrent.futures.ThreadPoolExecutor(3) as pool:
            node = c.form()[0]
            node.stop()
            node.runner = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /mnt && exec "$@"', str(node.dir)]
            node.start(args=("--config", "/mnt/config.json"))
            current = node.config["system_pubkey"]
            keys = [ctl("key", "generate", "--field", "public_key").out.strip() for _ in range(3)]
            for _ in range(5):
                codes = list(pool.map(lambda key: node.ctl("admin", "trust", "add", key, check=False).code, keys))
                added = [key for key, code in zip(keys, codes) if code == 0]
                self.assertIn(set(codes), ({0}, {0, 75}))
                self.assertCountEqual(node.config["system_pubkey"].split(","), [current, *added])
                for key in added:
                    node.ctl("admin", "trust", "remove", key)


class ParallelEdits(Formed):
    SIZE = 1

    def run_together(self, *commands: Sequence[object], check: bool = True) -> list[Answer]:
        with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
            return list(pool.map(lambda words: self.node.ctl(*words, check=check), commands))

    def make_public_key(self) -> str:
        return ctl("key", "generate", "--field", "public_key").out.strip()

    def test_every_setting_reaches_the_file_and_the_node(self):
        names = {path.name for path in self.node.dir.iterdir()}
        for i in range(1, 6):
            wanted = {"node.name": f"web{i}", "node.tags": {"round": str(i)}, "log.level": ("info", "warn")[i % 2],
                      "limits.connections": 500 + i}
            self.run_together(*(["config", "set", key, json.dumps(value)] for key, value in wanted.items()),
                              ["init", "--cluster", "demo", "--data-dir", self.node.dir, "--announce", f"127.0.0.{i}"])
            config = self.node.config
            self.assertIn(f"/127.0.0.{i}/", config["announce"][0])
            for key, value in wanted.items():
                section, name = key.split(".")
                self.assertEqual(config[section][name], value)
                with Line(self.node) as line:
                    self.assertEqual(line.ask("config.effective", key=key)["result"]["value"], value)
        self.assertEqual({path.name for path in self.node.dir.glob("config*")} - names, set())

    def test_a_refused_change_does_not_undo_another(self):
        for i in range(5):
            refused, accepted = self.run_together(["config", "set", "cluster_id", "other"],
                                                  ["config", "set", "node.name", f"db{i}"], check=False)
            self.assertEqual((refused.code, accepted.code), (78, 0), accepted.err)
            self.assertEqual((self.node.config["cluster_id"], self.node.config["node"]["name"]), ("demo", f"db{i}"))

    def test_every_trusted_key_is_added_and_removed(self):
        current, keys = self.node.config["system_pubkey"], [self.make_public_key() for _ in range(3)]
        self.run_together(*(["admin", "trust", "add", key] for key in keys))
        self.assertCountEqual(self.node.config["system_pubkey"].split(","), [current, *keys])
        self.run_together(*(["admin", "trust", "remove", key] for key in keys))
        self.assertEqual(self.node.config["system_pubkey"], current)

    def test_the_daemon_sets_a_key_only_from_the_expected_value(self):
        """From outside a container, `admin trust` cannot lock the file, and relies on this."""
        current, keys = self.node.config["system_pubkey"], [self.make_public_key() for _ in range(2)]
        with Line(self.node) as line:
            first, second = (line.ask("config.set", key="system_pubkey", value=f"{current},{key}", expect=current)
                             for key in keys)
        self.assertEqual((first["result"]["changed"], second["error"]["data"]["reason"]), (True, "busy"))
        self.assertEqual(self.node.config["system_pubkey"], f"{current},{keys[0]}")
        self.node.ctl("admin", "trust", "remove", keys[0])

    def test_every_change_of_a_service_reaches_its_file(self):
        where = ["--dir", self.cluster.dir / "services"]
        for i in range(3):
            name = f"web{i}"
            added = self.run_together(*(["service", "add", name, *where, "--", "sleep", n] for n in "112"), check=False)
            self.assertLessEqual({a.code for a in added}, {0, 75})
            self.assertIn(0, {a.code for a in added})
            self.run_together(*(["service", "set", name, *where, *change] for change in (
                ["--priority", "17"], ["--check", "test -e /a"], ["--ready", "test -e /b"])))
            text = (where[1] / f"{name}.json").read_text()
            for part in ("17", "test -e /a", "test -e /b"):
                self.assertIn(part, text)
        self.assertEqual(len(list(where[1].iterdir())), 3)

    @runs(LOCKED)
    def test_no_command_changes_a_locked_file_or_waits_for_ever(self):
        console, config = Console(self.node), self.node.dir / "config.json"
        console.type("cp $NODE/config.json new.json && p2posctl service add db --dir . -- sleep 1")
        join = self.node.ctl("node", "join-string").out.strip()
        init = "init --cluster demo --data-dir $NODE --announce 127.0.0.99"
        cases = {
            config: ["config set log.level debug", "config unset node.name", "config apply new.json --yes",
                     f"admin trust add {self.make_public_key()}", init, f"join '{join}' --data-dir $NODE"],
            console.dir / "db.json": ["service add db --dir . -- sleep 2", "service set db --dir . --priority 3",
                                      "service remove db --dir ."],
            console.dir / "admin.bundle": ["admin proof renew @admin.proof --system-key @system.key --out admin.proof",
                                           "admin bundle --admin-key @admin.key --out admin.bundle"]}
        for path, commands in cases.items():
            before = path.read_bytes()
            with hold_lock(path):
                for command in commands:
                    # --timeout also limits the requests, which a busy machine may not answer in time.
                    refused = wait_until(command, lambda command=command: [
                        a for a in [console.type(f"p2posctl --timeout 100ms {command}", check=False)]
                        if "another process has locked" in a.err])[0]
                    self.assertEqual(refused.code, 75)
            self.assertEqual(path.read_bytes(), before)
        with hold_lock(self.node.dir):
            self.assertEqual(console.type(f"p2posctl --timeout 100ms {init}", check=False).code, 75)
        console.type(f"p2posctl {command}")
        mark_followed(find_hint(LOCKED, refused))

    def test_the_daemon_refuses_to_write_a_locked_file(self):
        with hold_lock(self.node.dir / "config.json"), Line(self.node) as line:
            for reply in (line.ask("config.set", key="log.level", value="debug"),
                          line.ask("config.apply", text=json.dumps(self.node.config))):
                self.assertEqual(reply["error"]["data"]["reason"], "busy")
        self.node.rpc("config.set", key="log.level", value="info")
