# SPDX-License-Identifier: Apache-2.0
"""node backup and node restore, the refusal of bad backups, and doctor's check for lost definitions."""
import gzip
import hashlib
import json
import os
import tarfile
import time
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import find_hint, mark_followed, pattern, runs
from lib.archives import describe_tree
from lib.large_inputs import pack
from lib.leases import wait_voter_set
from lib.servers import ManualSite
from p2pos import Cluster, Formed, Net, ctl, parse_time, strangers, wait_until

START = "  systemctl enable --now p2posd%s\n"
MOVE_AWAY = "restore on a new machine, or stop p2posd and move the existing files away"
LOST = "add the service here again; or, if this server must not run it: p2posctl service remove %s"
DEFINITION = '{"resources": [{"command": ["sleep", "1000"]}]}'


class Archives(Formed):
    SIZE = 1

    def setUp(self) -> None:
        self.target = self.cluster.dir / self.id().rpartition(".")[2][:30]
        self.archive = self.target.with_suffix(".tar.gz")
        self.node.ctl("node", "backup", self.archive)
        with tarfile.open(self.archive) as tar:
            self.files = {m.name: f.read() for m in tar if (f := tar.extractfile(m))}

    def rebuild(self, changes: dict[str, bytes | None], **node: Any) -> bytes:
        """Returns the backup with other files, and with checksums that match them."""
        files = {name: content for name, content in (self.files | changes).items() if content is not None}
        manifest = json.loads(files.pop("backup.json"))
        manifest["node"] |= node
        manifest["files"] = [{"path": name, "mode": 0o600, "user": "root", "group": "root",
                              "sha256": hashlib.sha256(content).hexdigest()} for name, content in files.items()]
        return pack({"backup.json": json.dumps(manifest).encode()} | files)

    def test_a_bad_backup_is_refused_with_its_cause_and_changes_nothing(self) -> None:
        whole = self.archive.read_bytes()
        for cause, content in (
                ("it is empty", b""),
                ("truncated or damaged", whole[:-5]),
                ("p2pos.db is missing or truncated", gzip.decompress(whole)[:20000]),
                ("not written by 'node backup'", self.files["state/p2pos.db"]),
                ("p2pos.db does not match its checksum", pack(self.files | {"state/p2pos.db": b"other"})),
                ("etc/more is not listed", pack(self.files | {"etc/more": b""})),
                ("backup.json, line 1", pack({"backup.json": b"{"})),
                ("its format is unknown", pack({"backup.json": b'{"format": 2}'})),
                ("description of the node", pack({"backup.json": b'{"format": 1}'})),
                ("description of the node", self.rebuild({}, units=["other.service"])),
                ("needs a newer version", self.rebuild({}, data_format=999)),
                ("belongs to another node", self.rebuild({}, peer_id=strangers(1)[0])),
                ("node.key is missing", self.rebuild({"state/node.key": None})),
                ("etc/config.json: /lisen", self.rebuild({"etc/config.json": b'{"lisen": 1}'})),
                ("etc/services/web.json: ", self.rebuild({"etc/services/web.json": b""})),
                ("etc/../outside is not allowed", self.rebuild({"etc/../outside": b""})),
                ("node.key.new is not allowed", self.rebuild({"state/node.key.new": b""})),
                ("cannot write", self.rebuild({"etc/no-directory/file": b""}))):
            with self.subTest(cause):
                self.archive.write_bytes(content)
                answer = ctl("node", "restore", self.archive, "--data-dir", self.target, check=False)
                self.assertIn(cause, answer.err)
                self.assertEqual((answer.code, self.target.exists()), (73 if cause == "cannot write" else 65, False))

    def test_a_restore_says_that_the_node_is_drained(self) -> None:
        self.assertNotIn("drain", ctl("node", "restore", self.archive, "--dry-run").err)
        self.archive.unlink()
        self.node.ctl("node", "drain")
        self.addCleanup(self.node.ctl, "node", "undrain")
        self.node.ctl("node", "backup", self.archive)
        self.assertIn("is drained", ctl("node", "restore", self.archive, "--data-dir", self.target).err)

    @runs(MOVE_AWAY)
    def test_no_file_is_overwritten(self) -> None:
        self.assertEqual(self.archive.stat().st_mode & 0o777, 0o600)
        self.assertIn("never overwritten", self.node.ctl("node", "backup", self.archive, check=False).err)
        restore = ("node", "restore", self.archive, "--data-dir")
        self.assertIn("already has a node's database", ctl(*restore, self.node.dir, check=False).err)
        self.target.mkdir()
        (self.target / "config.json").write_text("{}")
        before = describe_tree(self.target)
        mark_followed(find_hint(MOVE_AWAY, ctl(*restore, self.target, check=False)))
        self.assertEqual(describe_tree(self.target), before)
        (self.target / "config.json").unlink()
        self.assertEqual([ctl("--json", *restore, self.target).json["changed"] for _ in range(2)], [True, False])

    def test_what_could_not_be_restored_is_reported_when_the_backup_is_made(self) -> None:
        with Cluster(1) as c:
            node, archive = c.form()[0], c.dir / "backup"
            services = node.dir / "services"
            services.mkdir()
            (services / "web.json").write_text("{")
            self.assertIn("services/web.json: ", node.ctl("node", "backup", archive, check=False).err)
            os.truncate(services / "web.json", (1 << 30) + 1)
            self.assertIn("exceeds the limit", node.ctl("node", "backup", archive, check=False).err)
            (services / "web.json").write_text(DEFINITION)
            (node.dir / "node.key").rename(node.dir / "p2pos.node-key")
            node.configure(wss={"cert": "site.crt", "key": "site.key"})
            self.assertRegex(node.ctl("node", "backup", archive, env={"CREDENTIALS_DIRECTORY": str(node.dir)}).err,
                             r"(?s)lacks the node key.*lacks site\.crt")


class Voter(unittest.TestCase):
    def test_a_restored_node_has_its_data_and_recovers_before_it_votes(self) -> None:
        with Cluster(2) as c:
            old, other = c.form()
            contact = strangers(1)[0]
            old.ctl("contact", "add", f"/ip4/127.0.0.1/tcp/1/p2p/{contact}", "--name", "carol")
            old.ctl("group", "create", "ops", other.peer_id)
            old.ctl("msg", "send", other.peer_id, "a private text")
            old.ctl("node", "backup", c.dir / "backup")
            self.assertNotIn(b"a private text", gzip.decompress((c.dir / "backup").read_bytes()))
            old.stop()
            other.stop()
            new = c.add(port=old.port)
            self.assertIn("can need --rerun", ctl("node", "restore", c.dir / "backup", "--data-dir", new.dir).err)
            new.start().wait_state("degraded")
            status = new.status()
            self.assertEqual((status["node"]["peer_id"], status["lease_status"]["phase"]), (old.peer_id, "recovering"))
            wait_until("the contact is loaded", lambda: contact in new.ctl("contact", "list").out)
            wait_until("the group is loaded", lambda: "ops" in new.ctl("group", "list").out)
            new.ctl("msg", "send", other.peer_id, "the new database takes messages")

    def test_a_backup_beside_its_original_does_not_stop_it(self) -> None:
        c = self.enterContext(Cluster(3)).form()
        wait_voter_set(*c)
        original, *others = c
        original.ctl("node", "backup", c.dir / "backup")
        copy = c.add()
        ctl("node", "restore", c.dir / "backup", "--data-dir", copy.dir)
        copy.configure(listen=[copy.listen])
        copy.peer_id = original.peer_id
        wait_until("a second connection no longer counts as a simultaneous dial", lambda: all(
            time.time() - parse_time(peer["since"]).timestamp() > 5 for node in others for peer in node.rpc("peer.list")["peers"]))
        copy.start()
        for node in copy, *others:
            wait_until(f"{node.name} reports it", lambda node=node: "identity_conflict" in node.ctl("--json", "status", check=False).out)
        self.assertEqual(copy.ctl("lease", "run", "db", "--timeout", "2s", "--", "true", check=False).code, 75)
        others[0].stop()  # a quorum now needs the vote of that key
        original.ctl("lease", "run", "db", "--timeout", "30s", "--", "true")

    def check_job_after_restore(self, intact_count: int) -> None:
        """Two voters are restored. The others have been offline during the job."""
        job = ("once", "invoices", "--key", "2027-02", "--", "echo", "sent")
        with Cluster(2 + intact_count) as c:
            nodes, intact = c.form().nodes[:2], c.nodes[2:]
            c.wait_voters()
            for node in nodes:
                node.ctl("node", "backup", c.dir / f"{node.name}.backup")
            for node in intact:
                node.stop()
            self.assertEqual(nodes[0].ctl(*job).out, "sent\n")
            restored = [c.add(port=node.port) for node in nodes]
            for old, new in zip(nodes, restored, strict=True):
                old.stop()
                ctl("node", "restore", c.dir / f"{old.name}.backup", "--data-dir", new.dir)
            for node in restored + intact:
                node.start()
            for node in restored + intact:
                answer = node.ctl(*job, check=False)
                self.assertEqual((answer.code, answer.out, "voters were restored" in answer.err), (1, "", True), answer.err)
            self.assertEqual(restored[0].ctl(*job[:2], "--rerun", *job[2:]).out, "sent\n")

    def test_a_job_is_not_repeated_after_every_voter_was_restored(self) -> None:
        self.check_job_after_restore(0)

    def test_a_job_is_not_repeated_after_the_voters_that_knew_it_were_restored(self) -> None:
        self.check_job_after_restore(1)


@needs("mounts", "users")
class System(unittest.TestCase):
    @runs(START, LOST)
    def test_a_server_is_restored_with_its_services_and_doctor_finds_a_later_one(self) -> None:
        with Net(3) as net, ManualSite(net) as site:
            site.form("demo", 2)
            old, new = site["web1"], site["web3"]
            units, wants = "/etc/systemd/system", "/etc/systemd/system/multi-user.target.wants"
            old.script("/etc/p2pos/services/web.json", '{"resources": [{"unit": "app"}]}')
            guards = ["p2pos-web@0123abcd.conf", "p2pos-web@4567abcd.conf"]
            for name in (*guards, "own.conf"):
                old.script(f"{units}/app.service.d/{name}", "[Unit]\n")
            old.script(f"/etc/p2pos/hooks.d/{'long' * 30}", "#!/bin/sh\n")
            old.script(f"{units}/p2pos-service@web.service.d/limits.conf", "[Service]\n")
            old.do(f"mkdir {wants} && ln -s /none {wants}/p2pos-service@web.service && ln -s ../hostname /etc/p2pos/link")
            old.script(f"{units}/p2pos-degraded.target.wants/p2pos-hook@degraded.service", "")
            old.do("chgrp -R p2pos /etc/p2pos/hooks.d && p2posctl node backup - >backup")
            self.assertIn("/root/p2pos-demo/admin.key", old.do("p2posctl member re-sign --admin-key @admin.key"))
            old.do("""p2posctl rpc call service.report '{"service": "later", "state": "standby"}'""")
            site.wait("web2", "p2posctl service list | grep -q later")
            old.do("systemctl stop p2posd")

            stub = new.path("/usr/local/bin/systemctl")
            stub.write_text(stub.read_text().replace("\n", '\n[ "$1 $#" != "enable 2" ] || exec echo "$2" >>/root/enabled\n'
                                                     '[ "$1" != disable ] || exec echo "$*" >>/root/disabled\n', 1))
            printed = new.do(f"mkdir -p {units} && scp web1:/root/backup . && p2posctl node restore - <backup")
            self.assertIn("Services  web\n", printed)
            self.assertEqual(new.path("/root/enabled").read_text(), "p2pos-service@web.service\np2pos-hook@degraded.service\n")
            self.assertEqual(new.path("/root/disabled").read_text(), "disable --now -- app\n")
            self.assertEqual(sorted(describe_tree(new.path(f"{units}/app.service.d"))), guards)
            for tree in ("/etc/p2pos", f"{units}/p2pos-service@web.service.d"):
                self.assertEqual(describe_tree(new.path(tree)), describe_tree(old.path(tree)))
            self.assertEqual(new.do("stat -c '%U %a' /var/lib/p2pos/* | sort -u"), "p2pos 600\n")
            start = printed.splitlines()[-1]
            self.assertEqual(start, "  systemctl enable --now p2posd p2pos-service@web.service")
            new.do(start)
            mark_followed(start)
            site.wait("web3", "p2posctl health")

            def find_advice() -> list[str]:
                return pattern(LOST).findall(new.type("p2posctl doctor | cat")[1])
            advice, = wait_until("doctor reports the lost definition", find_advice)
            self.assertIn("Removed service later", new.do(advice.rpartition(": ")[2]))
            mark_followed(advice)
            self.assertEqual(find_advice(), [])
