# SPDX-License-Identifier: Apache-2.0
"""Large files need little memory, and one beyond a limit is refused by that limit.

A sanitizer has memory of its own, so each run is compared with one that reads nothing."""
import filecmp
import gzip
import os
import pathlib
import tarfile
import tempfile
import unittest

from lib.large_inputs import grow_database, measure, pack, write_bundle
from p2pos import Cluster

VALUES = "exceeds the limit of 1000000 JSON values, or of 200000 objects and arrays"


def objects(megabytes: int) -> bytes:
    return b'{"a":[' + b"{}," * (megabytes * 1_000_000 // 3) + b"{}]}"


class LargeInputs(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.idle_mb = measure("--help").peak_mb

    def check(self, code: int, megabytes: int, *args: object, stdin: bytes = b"") -> str:
        cost = measure(*args, stdin=stdin)
        self.assertEqual(cost.code, code, cost.err)
        self.assertLess(cost.peak_mb - self.idle_mb, megabytes)
        return cost.err

    def test_a_backup_and_its_restore_are_streams(self) -> None:
        with Cluster(1) as c:
            node, archive, target = c.form()[0], self.dir / "backup", self.dir / "node"
            grow_database(node, 24)
            (node.dir / "services").mkdir()
            names = [f"data{i}" for i in range(3)]  # only the first stays in memory
            for name in names:
                (node.dir / "services" / name).write_bytes(os.urandom(1001) * 1500)
            self.check(0, 16, "--socket", node.socket, "node", "backup", archive)
            whole = archive.read_bytes()
            self.check(0, 16, "node", "restore", archive, "--dry-run")
            for damaged in whole[:-1], whole[:-8] + bytes(8), whole[:len(whole) // 2]:
                self.assertIn("truncated or damaged",
                              self.check(65, 16, "node", "restore", "-", "--data-dir", target, stdin=damaged))
                self.assertEqual(os.listdir(self.dir), ["backup"])
            for _ in range(2):  # the second run compares the files
                self.check(0, 16, "node", "restore", "-", "--data-dir", target, stdin=whole)
            self.assertEqual(filecmp.cmpfiles(node.dir / "services", target / "services", names, False)[0], names)
            with tarfile.open(archive) as tar:
                database = tar.extractfile("state/p2pos.db")
                self.assertTrue(database and database.read() == (target / "p2pos.db").read_bytes())
            with open(target / "p2pos.db", "r+b") as file:
                file.seek(-1, os.SEEK_END)
                file.write(b"?")
            self.assertIn("differs from the backup", self.check(73, 16, "node", "restore", archive, "--data-dir", target))

    def test_json_beyond_a_limit_is_refused_before_it_is_parsed(self) -> None:
        path, small, large = self.dir / "input", objects(1), objects(34)
        huge = tarfile.TarInfo("backup.json")
        huge.size = 1 << 30
        restore, log = ("node", "restore", path, "--dry-run"), ("member", "log", path)
        for command, content, cause in (
                (restore, pack({"backup.json": small}), VALUES),
                (restore, pack({"backup.json": large}), "backup.json exceeds the limit of 32 MiB"),
                (restore, gzip.compress(huge.tobuf()), "more than 1024 MiB"),
                (("timeline", path), pack({"a/nodes.json": small}), VALUES),
                (("timeline", path), pack({"a/nodes.json": large}), "nodes.json exceeds the limit of 32 MiB"),
                (log, large, "snapshot 1 exceeds the limit of 4 MiB or"),
                (log, pack({"a/lists.json": large}), "snapshot 1 exceeds the limit of 4 MiB or"),
                (("member", "verify", path), small, VALUES)):
            with self.subTest(command=command, cause=cause):
                path.write_bytes(content)
                self.assertIn(cause, self.check(65, 16, *command))
        self.assertIn(VALUES, self.check(64, 16, "rpc", "call", "node.id", "-", stdin=small))

    def test_the_time_for_a_bundle_grows_with_its_nodes_and_not_faster(self) -> None:
        costs = []
        for count in 1000, 10000:
            write_bundle(self.dir / "bundle", count)
            costs.append(measure("timeline", self.dir / "bundle"))
            self.assertEqual(costs[-1].code, 0, costs[-1].err)
        self.assertLess(costs[1].cpu_s, 30 * costs[0].cpu_s)
