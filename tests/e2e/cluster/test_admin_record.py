# SPDX-License-Identifier: Apache-2.0
"""The record of admins, warnings before a proof expires, and what a renewal or a revocation needs after a long time."""
import json
import os
import struct
import subprocess
import unittest

from lib.advice import Console
from lib.keys import create_admin
from lib.older import restart_as_older
from p2pos import P2POSCTL, PATIENCE, Cluster, Node, fault_library, long_test, needs_older, wait_until
from signing import Admin
from test_membership import held, stamp

RENEW = "p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof"


def read_record(node: Node) -> dict[str, tuple[str, str]]:
    return {a["peer_id"]: (a["state"], a["valid_to"]) for a in node.json("admin", "list")["admins"]}


def read_warnings(node: Node) -> str:
    return "".join(a["text"] for a in node.status()["alerts"] if a["type"] == "admin_proof_ends")


class Record(unittest.TestCase):
    def test_members_that_were_offline_or_join_later_know_every_admin(self):
        with Cluster(3) as c:
            c.form()
            c[2].stop()
            console = Console(c[0])
            admins = [Admin(console.dir), *(create_admin(console, name) for name in ("signer", "sender", "session"))]
            console.type("p2posctl member plan | p2posctl member sign - --admin-key @session/admin.key >stale.json")
            console.type("p2posctl member re-sign --admin-key @signer/admin.key")
            console.type(f"p2posctl msg send {c[1].peer_id} hello --wait delivered --admin-key @sender/admin.key")
            c[1].rpc("msg.get", id=c[1].json("msg", "list")["messages"][0]["id"])
            console.type(f"p2posctl member publish @stale.json --to {c[1].addr} --admin-key @session/admin.key", check=False)
            c[2].start()
            late = c.add()
            late.join(c.join_string)
            late.start()
            c.approve(late.peer_id)
            late.wait_state("healthy")
            expected = {a.peer_id: ("valid", a.proof["valid_to"]) for a in admins}
            wait_until("all have the record", lambda: all(read_record(n) == expected for n in c))
            for n in c:
                n.stop()
            self.assertEqual(read_record(late.start()), expected)

    def test_the_expiry_of_an_approver_that_has_signed_nothing_is_announced(self):
        with Cluster(2) as c:
            clock = c.dir / "clock"
            clock.write_bytes(bytes(24))
            env = {**fault_library(), "P2POS_FAULT_FILE": str(clock)}

            def set_day(day: int) -> None:
                with clock.open("r+b") as f:
                    f.write(struct.pack("16xi", day * 86400))

            for n in c:
                n.extra_env = env
            c.form()
            console = Console(c[0])
            robot = create_admin(console, "robot")
            invitation = console.type("p2posctl invite --ttl 365d >/dev/null; p2posctl invite list").out.splitlines()[1].split()[0]
            watch = ["member", "approve", "--invite", invitation, "--watch", "--admin-key", f"@{console.dir}/robot/admin.key"]
            with (c.dir / "log").open("w") as log:
                approver = subprocess.Popen([P2POSCTL, "--socket", c[0].socket, *watch], env={**os.environ, **env}, stderr=log)
            self.addCleanup(approver.wait)
            self.addCleanup(approver.kill)
            wait_until("the other member knows it", lambda: robot.peer_id in read_record(c[1]))
            set_day(59)
            self.assertEqual(read_warnings(c[1]), "")
            set_day(61)
            expiry = f"expires at {robot.proof['valid_to']}"
            self.assertIn(f"{robot.peer_id} {expiry}", c[1].ctl("status", check=False).out)
            self.assertIn("can sign, expires soon", c[1].ctl("admin", "list").out)
            self.assertIn("p2pos_admin_proofs_expiring 1", c[1].ctl("metrics").out)
            wait_until("the approver warns", lambda: expiry in (c.dir / "log").read_text())
            c[1].stop()
            c[1].start().wait_log("admin_proof_expiry")
            set_day(91)
            self.assertEqual(approver.wait(PATIENCE), 65)
            self.assertRegex(c[1].ctl("admin", "list").out, rf"{robot.peer_id} .* expired\n")
            set_day(85)
            self.assertIn(expiry, read_warnings(c[0]))
            console.type(RENEW.replace("admin.proof", "robot/admin.proof") + " --ttl 365d")  # its clock is at day 0
            with subprocess.Popen([P2POSCTL, "-q", "--socket", c[0].socket, *watch], env={**os.environ, **env}) as renewed:
                try:
                    wait_until("the warning ends", lambda: not read_warnings(c[0]))
                finally:
                    renewed.kill()

    @needs_older
    def test_an_upgraded_node_takes_the_admins_from_its_snapshots(self):
        with Cluster(1) as c:
            c.form()
            node, console = c[0], Console(c[0])
            restart_as_older(node)
            bob = create_admin(console, "bob")
            console.type("for key in bob/admin.key admin.key; do p2posctl member re-sign --yes --admin-key @$key; done")
            known = ("valid", bob.proof["valid_to"])
            self.assertEqual(read_record(node)[bob.peer_id], known)
            node.stop()
            node.runner = []
            self.assertEqual(read_record(node.start())[bob.peer_id], known)


class ManyChanges(unittest.TestCase):
    def change(self, node: Node, admin: Admin, count: int) -> None:
        for i in range(count):
            if i % 25 == 24:  # a restart resets the rate limit
                node.stop()
                node.start()
            node.rpc("member.publish", snapshot=admin.snapshot([node.peer_id], stamp()), force=True)

    def test_a_revocation_voids_more_than_64_snapshots(self):
        with Cluster(1) as c:
            c.form()
            console, good = Console(c[0]), held(c[0])
            thief = create_admin(console, "thief")
            self.change(c[0], thief, 70)
            console.type(f"p2posctl admin revoke {thief.peer_id} --system-key @system.key --since 1h")
            self.assertEqual(held(c[0]), good)
            self.assertEqual(sum(s["lost"] for s in c[0].json("member", "log")["lists"]), 70)
            self.assertTrue(c[0].json("member", "log", "--verify")["complete"])

    @long_test
    def test_the_record_outlasts_the_stored_snapshots(self):
        with Cluster(1) as c:
            c.form()
            console = Console(c[0])
            thief = create_admin(console, "thief")
            revoke = f"p2posctl admin revoke {thief.peer_id} --system-key @system.key --since 1h"
            self.change(c[0], thief, 799)
            self.assertEqual(console.type(f"{revoke} --dry-run").out.count("  void "), 799)
            self.assertEqual(len(c[0].json("member", "log")["lists"]), 800)
            self.change(c[0], thief, 1)
            c[0].kill()
            self.assertEqual(read_record(c[0].start())[Admin(console.dir).peer_id][0], "valid")
            self.assertIn("no valid snapshot would remain", console.type(revoke, check=False).err)
            console.type(f"p2posctl member re-sign --admin-key @admin.key && {revoke}")
            self.assertEqual(read_record(c[0])[thief.peer_id][0], "revoked")


class Bundles(unittest.TestCase):
    def test_renewing_a_proof_renews_its_bundle(self):
        with Cluster(1) as c:
            c[0].init()
            console = Console(c[0])

            def is_current(bundle: str) -> bool:
                answer = console.type(f"p2posctl --json admin import @{bundle} --passphrase @words --out x").json
                return answer["valid_to"] == json.loads((console.dir / "admin.proof").read_text())["valid_to"]

            create_admin(console, "bob")
            console.type("echo correct horse >words; echo wrong horse >wrong;"
                         "p2posctl admin bundle --admin-key @bob/admin.key --out bob.bundle &&"
                         "p2posctl admin bundle --admin-key @admin.key --passphrase @words --out sealed")
            console.type(f"{RENEW} --ttl 400d")
            self.assertTrue(is_current("admin.bundle"))
            before = console.type("cat admin.* sealed bob.bundle").out
            for options, cause in (("sealed", "it is encrypted"), ("sealed --passphrase @wrong", "passphrase is wrong"),
                                   ("bob.bundle", "another admin"), ("admin.key", "not an admin bundle"), ("no", "not exist")):
                self.assertIn(cause, console.type(f"! {RENEW} --bundle {options}").err)
            self.assertEqual(console.type("cat admin.* sealed bob.bundle").out, before)
            console.type(f"{RENEW} --ttl 500d --bundle sealed --passphrase @words")
            self.assertTrue(is_current("sealed"))
            self.assertIn("was not renewed: it is encrypted", console.type(f"mv sealed admin.bundle; {RENEW}").err)
