# SPDX-License-Identifier: Apache-2.0
"""Migrates nodes from the Go implementation, and runs the next steps exactly as `migrate` prints them.

docs/guides/migrate.md describes the whole procedure, and test_docs.py runs its commands.
"""
import pathlib
import shlex
import sqlite3
import subprocess
import unittest

from lib import go_node_files
from lib.abilities import needs
from lib.advice import Console, Row, find_hint, mark_followed, runs
from lib.go_node_files import convert_to_go_node
from lib.manual import one_go_node
from lib.servers import UID, ManualSite
from p2pos import P2POSCTL, Cluster, Net, Node, ctl, run, strangers

ENABLED = "[Service]\nWorkingDirectory={}\nExecStart={}/p2pos-linux\n"
NEXT = "p2posctl migrate %s%s%s --admin-key @admin.bundle"
IN_USE = "two nodes must not share a key; stop and disable the old service: systemctl disable --now p2pos"
REFUSALS = [
    Row("give the working directory of the Go implementation, which contains config.json and sqlite.db",
        "p2posctl migrate nowhere --data-dir n", "p2posctl migrate OLD --data-dir ok1"),
    Row("correct that file, then run the command again", "echo '{\"listen\": 7}' >BAD/config.json; p2posctl migrate BAD --data-dir n",
        "cp OLD/config.json BAD; p2posctl migrate BAD --data-dir ok2"),
    Row("a node that has never run has no identity to migrate: join the cluster as a new node",
        "grep -v node_private_key OLD/config.json | tr -d '\\n' | sed 's/, *}/}/g' >BAD/config.json; p2posctl migrate BAD --data-dir n",
        "p2posctl join JOIN --data-dir ok3"),
    Row("add the system public key to that file: p2posd needs it to verify snapshots",
        "grep -v system_pubkey OLD/config.json | tr -d '\\n' | sed 's/, *}/}/g' >BAD/config.json; p2posctl migrate BAD --data-dir n",
        "cp OLD/config.json BAD; p2posctl migrate BAD --data-dir ok4"),
    Row("use the admin bundle that the installer of the Go implementation printed for this cluster",
        "p2posctl migrate OLD --data-dir n --admin-key @other/admin.key",
        "p2posctl migrate OLD --data-dir ok5 --admin-key @admin.bundle"),
    Row("nothing was changed; to start over, stop p2posd, move that file away and repeat this command",
        "p2posctl migrate OLD --data-dir other",
        "mv other away && p2posctl migrate OLD --data-dir other"),
]


def contents(directory: pathlib.Path) -> dict[str, tuple[bytes, int]]:
    return {p.name: (p.read_bytes(), p.stat().st_mtime_ns) for p in directory.iterdir()}


class Migrate(unittest.TestCase):
    def run_next_step(self, node: Node, answer: str) -> None:
        """Checks the printed next command, and starts the node as it would."""
        words = shlex.split(answer)
        self.assertEqual(words, ["p2posd", "--data-dir", str(node.dir)])
        node.start()

    @runs(NEXT)
    def test_a_whole_cluster_migrates_by_following_the_hints(self) -> None:
        with Cluster(3) as c:
            c.form()
            members = {n.peer_id: "" if n is c[0] else f"/ip4/127.0.0.1/tcp/{n.port}" for n in c}
            (c.dir / "admin.bundle").write_text(go_node_files.bundle(c[0].dir / "admin"))
            for n in c:
                n.stop()
            old = [convert_to_go_node(n, members) for n in c]
            before = contents(old[0])

            a = ctl("migrate", old[0], "--data-dir", c[0].dir)
            printed = find_hint(NEXT, a)
            console = Console(c[0], admin=c.dir / "nobody")
            (console.dir / "admin.bundle").write_bytes((c.dir / "admin.bundle").read_bytes())
            again = console.follow(printed)[0].out
            self.assertIn("from this admin", again)
            self.assertEqual(contents(old[0]), before)  # the old directory is unchanged
            self.assertEqual((c[0].dir / "node.key").stat().st_mode & 0o777, 0o600)
            self.assertNotIn("node_private_key", c[0].config)
            self.run_next_step(c[0], again.splitlines()[-1].strip())

            for n, there in zip(c.nodes[1:], old[1:], strict=True):
                a = ctl("--json", "migrate", there, "--data-dir", n.dir).json
                self.assertEqual((a["list_from"], a["node"]["peer_id"]), ("member", n.peer_id))
                self.run_next_step(n, a["next"])
            c.wait_full()
            c.wait_all("healthy")

    def test_a_single_node_migrates_with_its_history(self) -> None:
        """The other nodes keep running. The last-seen times are read from the write-ahead log."""
        with Cluster(3) as c:
            c.form()
            node, gone = c[1], strangers(1)[0]
            node.stop()
            old = convert_to_go_node(node, {n.peer_id: f"/ip4/127.0.0.1/tcp/{n.port}" for n in c} | {gone: ""}, init_connections=[])
            a = ctl("--json", "migrate", old, "--data-dir", node.dir).json
            self.assertEqual((a["changed"], a["list_from"], a["cluster"]["members"]), (True, "member", 3))
            with sqlite3.connect(node.dir / "p2pos.db") as db:
                rows = dict(db.execute("SELECT peer_id, last_seen_at FROM peers"))
            self.assertEqual(rows, dict.fromkeys([*(n.peer_id for n in c), gone], "2026-02-21T11:11:01.5Z"))
            again = ctl("--json", "migrate", old, "--data-dir", node.dir).json
            self.assertEqual((again["changed"], again["next"]), (False, a["next"]))
            self.run_next_step(node, a["next"])
            c.wait_full()

    @runs(IN_USE)
    def test_migration_is_refused_while_the_go_node_runs(self) -> None:
        with Cluster(1) as c:
            c[0].init("demo")
            old = convert_to_go_node(c[0], {c[0].peer_id: ""})
            running = sqlite3.connect(old / "sqlite.db")
            running.execute("SELECT count(*) FROM peers").fetchall()  # keeps the database open, as a running node does
            a = ctl("migrate", old, "--data-dir", c[0].dir, check=False)
            self.assertIn("is in use", a.err)
            self.assertFalse((c[0].dir / "config.json").exists())
            Console(c[0], admin=c.dir / "nobody").follow(find_hint(IN_USE, a))
            running.close()
            self.assertEqual(ctl("--json", "migrate", old, "--data-dir", c[0].dir).json["changed"], True)

    @needs("mounts")
    def test_migration_is_refused_while_the_old_unit_is_enabled(self) -> None:
        with Cluster(1) as c:
            c[0].init("demo")
            old = convert_to_go_node(c[0], {c[0].peer_id: ""})
            units = c.dir / "etc" / "systemd" / "system" / "multi-user.target.wants"
            units.mkdir(parents=True)
            argv = ["unshare", "-m", "sh", "-c", f'mount --bind {c.dir}/etc /etc && exec "$@"', "-", P2POSCTL.resolve(), "--json",
                    "migrate", old, "--data-dir", c[0].dir]
            (units / "p2pos.service").write_text(ENABLED.format(f"{old}er", old))  # a unit for another directory
            self.assertTrue(run(argv).json["changed"])
            (units / "p2pos.service").write_text(ENABLED.format(old, old))
            self.assertIn("systemctl disable --now p2pos", run(argv, check=False).json["error"]["hint"])

    @runs(*[r.text for r in REFUSALS], "if p2posd is already running, stop it first: systemctl stop p2posd")
    def test_each_refusal_has_a_hint_that_works(self) -> None:
        with Cluster(2) as c:
            c.form()
            there, node = c
            node.stop()
            key, config = (node.dir / "node.key").read_text(), node.config
            go_node_files.write_directory(c.dir / "old", {**config, "init_connections": []}, key, {node.peer_id: ""})
            go_node_files.write_directory(c.dir / "bad", config, key, {node.peer_id: ""})
            console = Console(there, OLD=c.dir / "old", BAD=c.dir / "bad", JOIN=c.join_string)
            (console.dir / "admin.bundle").write_text(go_node_files.bundle(there.dir / "admin"))
            subprocess.run(["cp", "-r", c.dir / "old", console.dir / "old"], check=True)
            console.type("p2posctl init --cluster other --data-dir other --out other --listen 127.0.0.1:4999")
            for row in REFUSALS:
                with self.subTest(row.text):
                    console.follow_row(row)
            text = "if p2posd is already running, stop it first: systemctl stop p2posd"
            a = console.type(f"p2posctl migrate OLD --data-dir {there.dir}", check=False)
            console.follow(find_hint(text, a))
            self.assertFalse(there.running)
            mark_followed(a.err)


class Service(unittest.TestCase):
    @runs("systemctl enable --now p2posd")
    def test_migrated_files_are_accessible_only_to_the_service(self) -> None:
        with Net(3) as net, ManualSite(net) as site:
            one_go_node(site)
            server = site["web1"]
            last = server.do("p2posctl migrate /root/p2pos").strip().splitlines()[-1].strip()
            for path, mode in (("/var/lib/p2pos/node.key", 0o600), ("/var/lib/p2pos/p2pos.db", 0o600), ("/etc/p2pos/config.json", 0o640)):
                there = server.path(path).stat()
                self.assertEqual((there.st_mode & 0o777, UID in (there.st_uid, there.st_gid)), (mode, True), path)
            server.do(last)
            mark_followed(last)
            server.do("p2posctl health --wait-for healthy")
