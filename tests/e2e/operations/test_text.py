# SPDX-License-Identifier: Apache-2.0
"""Real-world input: files as editors save them, IDs as tables show them, and paths as the caller sees them."""
import json
import os
import pathlib
import sqlite3
import subprocess
import tempfile
import unittest

from lib.abilities import needs
from lib.terminal import on_terminal
from p2pos import P2POSCTL, P2POSD, PATIENCE, Cluster, Formed, Node, ctl, strangers, wait_until

BOM = b"\xef\xbb\xbf"


def run_raw(socket: pathlib.Path, *words: bytes) -> subprocess.CompletedProcess[bytes]:
    """Runs p2posctl with raw byte arguments, which need not be valid UTF-8."""
    return subprocess.run([os.fsencode(P2POSCTL), b"--socket", os.fsencode(socket), *words], capture_output=True,
                          timeout=PATIENCE, check=False)


class MemberFiles(Formed):
    """An encoding error in a file of members must never remove a member."""

    def test_common_file_formats_are_accepted(self) -> None:
        key = self.cluster.admin_key
        ids = [*self.node.members(), *strangers(2)]
        plain = "\n".join(ids).encode()
        good = {
            "bom": BOM + plain, "crlf": plain.replace(b"\n", b"\r\n"), "no-break": plain.replace(b"\n", b"\xc2\xa0\n"),
            "comments": b"# Z\xc3\xbcrich\n\n" + plain.replace(b"\n", b" # one\n", 1),
            "csv": "".join(f'"{peer}",\r\n,\r\n' for peer in ids).encode(),
            "json": BOM + json.dumps(ids).encode(), "snapshot": json.dumps({"members": ids}).encode(),
        }
        for name, data in good.items():
            with self.subTest(name):
                path = self.cluster.dir / f"{name}.txt"
                path.write_bytes(data)
                a = self.node.json("member", "set", f"@{path}", "--admin-key", key, "--dry-run", "--force")
                self.assertEqual((sorted(a["added"]), a["removed"]), (sorted(strangers(2)), []))

    def test_unreadable_files_are_rejected_with_the_cause_and_line(self) -> None:
        key = self.cluster.admin_key
        ids = [*self.node.members(), *strangers(3)]
        text = "\n".join(ids)
        bad = {
            "latin1": (text.replace(ids[2], ids[2] + " Z\xfcrich").encode("latin-1"), "line 3 is not UTF-8"),
            "utf8": (text.replace(ids[2], ids[2] + " Z\xfcrich").encode(), "line 3"),
            "utf16": (text.encode("utf-16"), "UTF-16"),
            "utf16be": (text.encode("utf-16-be"), "UTF-16"),
            "empty": (b"", "empty"),
            "blank": (BOM + b"\r\n \r\n", "empty"),
            "nobody": (b"# nobody\n", "at least one member"),
        }
        for name, (data, cause) in bad.items():
            with self.subTest(name):
                path = self.cluster.dir / f"{name}.txt"
                path.write_bytes(data)
                e = self.fails(65, "member", "set", f"@{path}", "--admin-key", key, "--dry-run")
                self.assertIn(cause, e["message"])


class Configurations(unittest.TestCase):
    def test_a_file_from_any_editor_is_accepted_or_its_error_is_named(self) -> None:
        text = '{"cluster_id": "demo",\n "x-place": "Z\xfcrich"}\n'
        with tempfile.TemporaryDirectory() as tmp:
            path = pathlib.Path(tmp) / "config.json"
            for name, data, fault in (
                    ("plain", text.encode(), None), ("windows", BOM + text.replace("\n", "\r\n").encode(), None),
                    ("utf16", text.encode("utf-16"), (1, "UTF-16")), ("latin1", text.encode("latin-1"), (2, "is not UTF-8")),
                    ("empty", b"", (1, "empty")), ("blank", BOM + b" \r\n", (1, "empty"))):
                with self.subTest(name):
                    path.write_bytes(data)
                    a = ctl("--json", "config", "check", path, check=False)
                    self.assertEqual((a.code, a.json["valid"]), (78, False) if fault else (0, True))
                    if fault:
                        self.assertEqual(a.json["errors"][0]["line"], fault[0])
                        self.assertIn(fault[1], a.json["errors"][0]["message"])
                    daemon = subprocess.run([P2POSD, "--check", "--data-dir", tmp], capture_output=True, text=True, timeout=PATIENCE,
                                            check=False)
                    self.assertEqual(daemon.returncode, a.code, daemon.stderr)


class PastedArguments(Formed):
    """IDs and join strings that were copied and pasted."""

    def test_an_argument_with_invalid_utf8_is_rejected_and_not_ignored(self) -> None:
        a = run_raw(self.node.socket, b"--json", b"member", b"plan", b"--remove", self.node.peer_id.encode() + b"\xa0")
        self.assertEqual(a.returncode, 64)
        self.assertIn("not valid UTF-8", json.loads(a.stdout)["error"]["message"])

    def test_a_result_that_json_cannot_represent_is_an_error(self) -> None:
        """A path that is not valid UTF-8 cannot appear in JSON. The command must report that instead of printing
        nothing.
        """
        there = os.fsencode(self.cluster.dir) + b"/b\xfcro"
        os.mkdir(there)
        a = subprocess.run([P2POSCTL.resolve(), "--json", "init", "--cluster", "far", "--data-dir", "n", "--out", "n/admin"],
                           cwd=there, capture_output=True, timeout=PATIENCE, check=True)
        self.assertIn("join", json.loads(a.stdout))
        a = subprocess.run([P2POSCTL.resolve(), "--json", "config", "set", "log.level", "warn"], cwd=there, capture_output=True,
                           timeout=PATIENCE, check=False, env={**os.environb, b"P2POS_SOCKET": there + b"/n/p2posd.sock"})
        self.assertEqual((a.returncode, json.loads(a.stdout)["error"]["reason"]), (65, "data_invalid"))

    def test_an_id_abbreviated_by_a_table_is_accepted(self) -> None:
        one = self.node.peer_id
        for short in (f"{one[:12]}..{one[-7:]}", f"{one[:12]}\u2026{one[-4:]}", f" {one}\u00a0", one[:14] + "\r"):
            with self.subTest(short):
                self.assertEqual(self.node.json("member", "show", short)["member"]["peer_id"], one)
        self.fails(1, "member", "show", f"{one[:12]}..zzzzzzz", reason="not_found")

    def test_prefixes_that_match_several_members_are_rejected_with_the_candidates(self) -> None:
        """Every ID starts with 12D3KooW. The test adds two members whose IDs also share the next two characters."""
        pair = next((a, b) for a in strangers(400) for b in strangers(400) if a < b and a[:10] == b[:10])
        with Cluster(1) as c:
            c.form()
            c[0].json("member", "add", *pair, "--admin-key", c.admin_key, "--yes", "--force")
            for words, code in ((("member", "show"), 64), (("member", "remove"), 64), (("member", "add"), 65)):
                with self.subTest(words):
                    a = c[0].ctl("--json", *words, pair[0][:10], check=False)
                    self.assertEqual((a.code, sorted(a.json["error"]["data"]["candidates"])), (code, sorted(pair)))
                    self.assertTrue(all(i in a.json["error"]["message"] for i in pair), a.out)  # the message lists them too

    def test_a_folded_or_padded_join_string_is_accepted(self) -> None:
        text = self.cluster.join_string
        folded = "\r\n".join(text[i:i + 70] for i in range(0, len(text), 70))
        for name, words in {"folded": (folded,), "pasted": (f" {text}\u00a0",)}.items():
            with self.subTest(name):
                a = ctl("--json", "join", *words, "--data-dir", self.cluster.dir / name).json
                self.assertEqual(a["cluster"]["id"], self.cluster.cluster_id)


class Paths(unittest.TestCase):
    """A path means the file that the caller sees, even if the daemon sees another file under that name."""

    def test_config_set_writes_the_file_of_the_addressed_node(self) -> None:
        """Two nodes use the same relative --data-dir, and one is addressed from the other's directory."""
        with Cluster() as c:
            for name in ("a", "b"):
                (c.dir / name).mkdir()
                node = Node(c.dir / name / "n1")
                node.init(name)
                c.nodes.append(node)
            a, b = c
            a.proc = subprocess.Popen([P2POSD.resolve(), "--data-dir", "n1"], cwd=a.dir.parent, stderr=subprocess.DEVNULL)
            a.wait_ready()
            before = b.config
            done = subprocess.run([P2POSCTL.resolve(), "--json", "--socket", a.socket, "config", "set", "log.level", "debug"],
                                  cwd=b.dir.parent, capture_output=True, text=True, timeout=PATIENCE, check=True)
            self.assertEqual(json.loads(done.stdout)["file"], str(a.dir.resolve() / "config.json"))
            self.assertEqual((a.config["log"]["level"], b.config), ("debug", before))

    def test_config_set_on_a_stopped_node_writes_its_file_or_fails(self) -> None:
        with Cluster(1) as c:
            c[0].init("alone")
            self.assertEqual(c[0].json("config", "set", "log.level", "warn")["file"], str(c[0].dir / "config.json"))
            a = ctl("--json", "config", "set", "log.level", "warn", socket_path=c.dir / "p2posd.sock", check=False)
            self.assertEqual(a.code, 69, a.out)

    @needs("mounts")
    def test_files_in_another_mount_namespace_are_passed_to_the_node_or_refused(self) -> None:
        """In a container or with PrivateTmp, the daemon sees different files under the same names."""
        with Cluster(1) as c:
            node, hidden = c[0], c.dir / "hidden"
            node.init("inside")
            hidden.mkdir()
            config = c.dir / "etc" / "config.json"
            config.parent.mkdir()
            config.write_text("{}")
            (hidden / "config.json").write_text((node.dir / "config.json").read_text())
            node.runner = ["unshare", "-m", "sh", "-c", f'mount --bind "{hidden}" "{config.parent}" && exec "$0" "$@"']
            node.start(args=["--config", str(config)])
            copy = config.parent / "copy.db"
            self.assertEqual(node.json("db", "backup", copy)["bytes"], copy.stat().st_size)
            with sqlite3.connect(copy) as db:
                self.assertEqual(db.execute("PRAGMA integrity_check").fetchone(), ("ok",))
            self.assertFalse((hidden / "copy.db").exists())
            self.assertEqual(node.ctl("config", "apply", config, "--yes", check=False).code, 78)
            a = node.json("config", "set", "log.level", "debug")
            self.assertEqual([(x["before"], x["after"]) for x in a["changes"]], [("info", "debug")])
            self.assertEqual((config.read_text(), node.ctl("config", "get", "log.level").out), ("{}", "debug\n"))
            self.assertEqual(json.loads((hidden / "config.json").read_text())["log"]["level"], "debug")


class Terminal(Formed):
    SIZE = 3

    def test_tables_fit_eighty_columns_and_their_ids_are_accepted_as_arguments(self) -> None:
        applicant = self.cluster.add()
        applicant.join(self.cluster.join_string)
        applicant.start()
        wait_until("it has requested to join", lambda: self.node.json("member", "pending")["pending"])
        self.cluster.wait_mesh(self.cluster.nodes[:3])
        gone = self.cluster[2]
        listener = subprocess.Popen([P2POSCTL, "--socket", self.node.socket, "events", "--filter", "type=member", "--filter",
                                 f"peer_id={gone.peer_id[:12]}..{gone.peer_id[-7:]}", "--until", "type=member"], stdout=subprocess.PIPE)
        self.addCleanup(listener.kill)
        wait_until("it listens", lambda: [x for x in self.node.json("debug", "memory")["limits"]
                                          if x["name"] == "control_clients" and x["used"] > 1])
        gone.kill()
        self.assertIn(gone.peer_id, listener.communicate(timeout=PATIENCE)[0].decode())
        wait_until("it is seen offline", lambda: "offline" in self.node.members().values())
        ctl_argv = (P2POSCTL, "--socket", str(self.node.socket))
        for words in ("status", "member list", "member pending", "member history", "peer list", "rpc list",
                      "debug memory", "debug timers", "debug streams", f"peer trace {self.cluster[1].addr}"):
            with self.subTest(words):
                lines = on_terminal(80, *ctl_argv, *words.split())
                self.assertLessEqual(max(map(len, lines)), 80, "\n".join(lines))
        table = on_terminal(160, *ctl_argv, "member", "list")[1:4]  # the first column has names, the last has IDs
        for shown in ([line.split()[0] for line in table], [line.split()[-1] for line in table]):
            self.assertEqual([self.node.json("member", "show", s)["member"]["peer_id"] for s in shown], list(self.node.members()))
        full = self.node.ctl("member", "list").out  # piped output is not abbreviated
        self.assertTrue(all(i in full for i in self.node.members()))
