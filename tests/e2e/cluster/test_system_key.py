# SPDX-License-Identifier: Apache-2.0
"""The system key is replaced while the cluster runs, and a member that was away catches up or says why not (R-79)."""
import json
import pathlib
import shutil
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from lib.advice import Console, find_hint, runs
from lib.keys import REKEY, add_key, count_trusting, make_key, remove_key
from lib.manual import SYSTEM_KEY, ManualCase, keys_are_on_a_laptop, read_sections
from lib.servers import ManualSite
from p2pos import PATIENCE, ROOT, Cluster, Formed, Node, ctl, fault_library, long_test, strangers, wait_until
from test_membership import held

RENEW = "p2posctl admin proof renew @admin.proof --system-key @next/system.key --out admin.proof"
HINT_RENEW = "if this is the cluster's new system key: --force"
HINT_REKEY = f"sign with the new key first: {REKEY}"
HINT_LIST = "list the system keys: p2posctl admin trust list"
HINT_ADD = "add it there: sudo p2posctl admin trust add %s"
HINT_ADMIN = "create an admin with it: p2posctl admin new --cluster ID --system-key @next/system.key --out next"
ALERT_MISSING = f"the %s system key is not trusted by %s; {HINT_ADD}"
ALERT_OLD = "an old system key is still trusted by %s; remove it there: sudo p2posctl admin trust remove %s"
ALERT_OUTDATED = "this node cannot accept the newer membership of other members; for details: p2posctl explain"
ALERT_BEHIND = ("%s cannot accept the current membership until it is signed with a valid admin proof; for details: "
                "p2posctl explain")
FIX_KEY = "add the key that your admin names: sudo p2posctl admin trust add KEY"
FIX_PROOF = ("renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof; "
             "then sign the membership again: p2posctl member re-sign --admin-key @admin.key")
HINT_GAP = ("The node fetches missing snapshots from the members; if none has them, verify with older exports: "
            "p2posctl member log --verify FILES --system-pubkey KEY\n")


def find_alert(node: Node, kind: str) -> str | None:
    return next((a["text"] for a in node.status()["alerts"] if a["type"] == kind), None)


def list_history(node: Node) -> list[str]:
    return [s["hash"] for s in node.rpc("member.history", all=True)["snapshots"]]


def wait_history(node: Node, reference: Node) -> None:
    wait_until(f"{node.name} has the history", lambda: list_history(node) == list_history(reference))
    proof = node.json("member", "log", "--verify")
    assert proof["valid"] and proof["complete"], proof


def restore(node: Node, backup: pathlib.Path) -> None:
    node.stop()
    shutil.rmtree(node.dir)
    ctl("node", "restore", backup, "--data-dir", node.dir)
    node.start()


def join_new(c: Cluster) -> Node:
    new = c.add()
    new.join(c[0].json("node", "join-string")["join"])
    new.start()
    wait_until("it asks to join", lambda: new.peer_id in str(c[0].ask("member.pending")))
    return new


class Replacement(unittest.TestCase):
    @runs(HINT_REKEY, HINT_LIST, HINT_ADD, HINT_ADMIN, HINT_RENEW, ALERT_MISSING, ALERT_OLD)
    def test_each_step_is_refused_until_its_turn_and_names_the_one_before(self):
        with Cluster(3) as c:
            c.form()
            console, old, before = Console(c[0], ID="demo"), c[0].config["system_pubkey"], held(c[0])
            new = make_key(console, with_admin=False)
            self.assertIn(old, console.follow(find_hint(HINT_LIST, console.type(REKEY, check=False)))[0].out)
            add_key([c[0]], new)
            console.follow(find_hint(HINT_ADMIN, console.type(REKEY.replace("next/admin", "admin"), check=False)))
            Console(c[1]).follow(find_hint(ALERT_MISSING, c[0].ctl("status")))
            wait_until("it is announced", lambda: count_trusting(c[0])[new] == 2)
            refused = console.type(REKEY, check=False)
            self.assertRegex(refused.err, r"not trusted by \S*n3\n")
            # A key that only other members name is never recommended.
            self.assertNotIn(new, wait_until("n3 is told", lambda: find_alert(c[2], "system_key_new")))
            Console(c[2]).follow(find_hint(HINT_ADD, refused))
            wait_until("it is announced", lambda: count_trusting(c[0])[new] == 3)
            for line, cause in {"p2posctl member re-sign --admin-key @next/admin.key": "current system key",
                                REKEY.replace("next/", ""): "not the new one",
                                f"p2posctl config set system_pubkey {new}": "must keep the current key"}.items():
                self.assertIn(cause, console.type(f"! {line}").err)
            self.assertEqual((held(c[0]), c[0].config["system_pubkey"]), (before, f"{old},{new}"))

            console.follow(find_hint(HINT_REKEY, console.type(f"p2posctl admin trust remove {old}", check=False)))
            self.assertIn("nothing to change", console.type(REKEY).out)
            self.assertIn("current system key", console.type("! p2posctl member re-sign --admin-key @admin.key").err)
            self.assertIn("system key not trusted", c[0].ctl("admin", "list").out)
            self.assertIn("has been replaced", console.type("! " + REKEY.replace("next/", "")).err)
            self.assertIn("proven: unbroken", c[1].ctl("member", "log", "--verify").out)
            remove_key(c[:2], old)
            wait_until("it is announced", lambda: count_trusting(c[0])[old] == 1)
            self.assertRegex(find_alert(c[0], "system_key_old"), r"trusted by \S*n3;")
            Console(c[2]).follow(find_hint(ALERT_OLD, c[0].ctl("status")))
            wait_until("the alert ends", lambda: not find_alert(c[0], "system_key_old"))
            self.assertFalse(c[2].json("admin", "trust", "remove", old)["changed"])
            self.assertIn("has been replaced", console.type(f"! p2posctl admin trust add {old}").err)
            console.follow(find_hint(HINT_RENEW, console.type(RENEW, check=False)), RENEW)
            console.type("p2posctl member re-sign --admin-key @admin.bundle")

    @runs(ALERT_OUTDATED, FIX_KEY)
    def test_everything_survives_two_replacements_with_a_member_away(self):
        with Cluster(3) as c:
            c.form()
            console, keys = Console(c[0]), [c[0].config["system_pubkey"]]
            revoked = [c[0].status()["cluster"]["admin_proof"]["peer_id"], *strangers(9)]
            c[0].ctl("once", "job", "--key", "k", "--", "echo", "work")
            c[2].stop()
            c[0].ctl("msg", "send", c[2].peer_id, "still here")
            for admin in revoked:
                console.type(f"p2posctl admin revoke {admin} --system-key @system.key")
            for line in (f"{REKEY} --force",
                         f"p2posctl admin rekey plan >plan && P2POS_SOCKET=none {REKEY} sign @plan >signed && "
                         "p2posctl admin rekey publish @signed --force && p2posctl admin rekey publish @signed"):
                keys.append(make_key(console))
                add_key(c[:2], keys[-1])
                console.type(line)
                remove_key(c[:2], keys[-2])
                revoked.append(strangers(len(revoked))[-1])  # this replaces the reset that names the former key
                console.type(f"p2posctl admin revoke {revoked[-1]} --system-key @next/system.key")
            c[1].stop()
            c[1].start()
            c[2].start()
            wait_until("it knows", lambda: c[2].status()["node"]["state_reason"] == "membership_outdated")
            self.assertEqual(c[2].ctl("health", check=False).code, 1)
            self.assertIn("n3", find_alert(c[0], "system_key_missing"))
            away = Console(c[2], KEY=keys[-1])
            away.follow(find_hint(FIX_KEY, away.follow(find_hint(ALERT_OUTDATED, c[2].ctl("status")))[0]))
            remove_key([c[2]], keys[0])
            c.wait_full()
            console.type(f"p2posctl member add {join_new(c).peer_id} --admin-key @next/admin.key")
            for n in c:
                n.wait_state("healthy")
                wait_history(n, c[0])
                wait_until("it has the revocations", lambda n=n: n.rpc("member.history")["revoked_admins"] == revoked)
            wait_until("the message arrives", lambda: "still here" in c[2].ctl("msg", "list").out)
            self.assertNotIn("work", c[3].ctl("once", "job", "--key", "k", "--", "echo", "work").out)
            console.type(f"P2POS_SOCKET=none {RENEW} --force")  # as on a machine without a node
            self.assertIn("revoked", console.type(f"! p2posctl --socket {c[3].socket} member re-sign --admin-key @admin.key").err)

    def test_a_field_of_a_new_key_is_not_its_secret(self):
        self.assertRegex(ctl("key", "generate", "--field", "peer_id").out, r"\A12D3KooW\w+\n\Z")

    def test_what_the_old_key_has_authorized_ends_with_it(self):
        with Cluster(1) as c, ThreadPoolExecutor() as pool:
            c.form()
            console, invitation = Console(c[0]), c[0].json("invite", "--uses", "2")
            approver = pool.submit(c[0].ctl, "member", "approve", "--invite", invitation["invite"]["id"], "--watch",
                                   "--admin-key", c.admin_key, "--yes", check=False)
            c.add().join(invitation["join"])
            c[1].start()
            c.wait_full()
            c.wait_voters()
            add_key(c.nodes, make_key(console))
            console.type(REKEY)
            self.assertEqual(approver.result().code, 65)
            self.assertIn("does not accept the admin key", approver.result().err)
            signer = c[0].status()["cluster"]["admin_proof"]["peer_id"]
            self.assertIn("since the system key was replaced",
                          console.type(f"! p2posctl admin revoke {signer} --system-key @next/system.key --since 1h").err)
            # A start without the current key is refused, and loses nothing.
            keys = c[0].config["system_pubkey"]
            c[1].stop()
            c[0].stop()
            c[0].configure(system_pubkey=keys.split(",")[0])
            self.assertEqual(c[0].start(wait=False).proc.wait(PATIENCE), 78)
            c[0].configure(system_pubkey=keys)
            self.assertEqual(c[0].start().state, "degraded")


class Mistakes(Formed):
    def test_a_wrong_key_or_document_names_the_cause_and_changes_nothing(self):
        console, config = Console(self.node), self.node.config
        keys = [make_key(console) for _ in range(4)]
        for line, cause in {f"admin trust add {keys[0][:-4]}": "public key", "admin trust add $(cat next/system.key)": "private key",
                            "admin trust add": "KEY", RENEW.removeprefix("p2posctl "): "different system key",
                            "admin rotate @admin.proof --system-key @admin.key --out x": "different system key",
                            "member recover --force --system-key @next/system.key --admin-key @admin.key": "not its current key",
                            "admin rekey --system-key @admin.proof": "key", "admin rekey": "requires the system key",
                            "admin rekey sign @admin.proof": "not the output", "admin rekey publish @admin.proof": "not the output",
                            "admin rekey publish @admin.key": "not valid JSON"}.items():
            self.assertIn(cause, console.type(f"! p2posctl {line}").err, line)
        self.assertEqual(self.node.config, config)
        for key in keys[1:]:
            self.node.ctl("admin", "trust", "add", key)
        self.assertIn("at most 4", self.fails(78, "admin", "trust", "add", keys[0])["message"])
        self.assertIn("none of", console.type(f"! p2posctl admin trust remove {keys[0]}").err)
        plan = self.node.json("admin", "rekey", "plan")
        plan["draft"]["members"] += strangers(1)
        (console.dir / "plan").write_text(json.dumps(plan))
        self.assertIn("edited", console.type(f"! {REKEY} sign @plan").err)
        console.type("p2posctl admin proof verify @admin.proof --system-pubkey $(p2posctl config get system_pubkey)")
        self.node.join(self.cluster.join_string)
        remove_key([self.node], keys[3])
        self.assertIn("has not been added", console.type(f"! {REKEY}").err)


class CatchUp(unittest.TestCase):
    @runs(ALERT_OUTDATED, ALERT_BEHIND)
    def test_a_restore_after_the_proof_has_expired_names_the_remedy(self):
        with Cluster(3) as c:
            c.form()
            c[2].ctl("node", "backup", c.dir / "backup")
            new, console = join_new(c), Console(c[0])
            console.type(f"p2posctl member add {new.peer_id} --admin-key @admin.key")
            c.wait_full()
            console.type(f"p2posctl member remove {c[1].peer_id} --admin-key @admin.key")
            console.env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(400 * 86400)}
            for n in c:
                n.stop()
                n.extra_env = console.env
            for n in c[0], new:
                n.start()
            restore(c[2], c.dir / "backup")
            wait_until("it knows", lambda: c[2].status()["node"]["state_reason"] == "membership_outdated")
            self.assertEqual(c[2].status()["verdict"]["level"], "critical")
            self.assertIn("its membership is outdated", c[2].status()["verdict"].values())
            self.assertEqual(c[2].rpc("node.explain")["cause"], "membership_outdated")
            signer = c[0].status()["cluster"]["admin_proof"]["peer_id"]
            self.assertIn("outdated",
                          Console(c[2]).type(f"! p2posctl admin revoke {signer} --system-key @system.key").err)
            wait_until("n1 knows", lambda: find_alert(c[0], "member_outdated"))
            find_hint(FIX_PROOF, console.follow(find_hint(ALERT_BEHIND, c[0].ctl("status")))[0])
            c.wait_full([c[0], new])
            console.follow(find_hint(FIX_PROOF, Console(c[2]).follow(find_hint(ALERT_OUTDATED, c[2].ctl("status")))[0]))
            c.wait_full([c[0], c[2], new])
            c[2].wait_state("healthy")
            wait_history(c[2], c[0])

    @runs(HINT_GAP)
    def test_a_gap_in_the_history_is_filled_when_a_member_with_it_returns(self):
        with Cluster(3) as c:
            c.form()
            wait_history(c[2], c[0])
            c[2].stop()
            console = Console(c[0], FILES="@all", KEY=c[0].config["system_pubkey"])
            for _ in range(20):  # more than a snapshot names as its ancestors
                c[0].ctl("member", "rollback", "0", "--admin-key", c.admin_key, "--force", "--yes")
            console.type("p2posctl member export >newest && p2posctl member export --all >all")
            for n in c:
                n.stop()
            c[2].start()
            c[2].ctl("member", "publish", f"@{console.dir}/newest", "--force")
            console.follow(find_hint(HINT_GAP, c[2].ctl("member", "log", "--verify", check=False)))
            c[2].stop()
            c[2].start()
            c[0].start()
            wait_history(c[2], c[0])
            applied = [e for e in c[2].json("timeline")["events"] if e.get("hash") in list_history(c[0])]
            self.assertEqual(len(applied), 2)

    @long_test
    def test_a_member_that_has_missed_more_than_is_kept_gets_the_latest_800(self):
        with Cluster(2) as c:
            c.form()
            c[1].stop()
            for i in range(810):
                if i % 25 == 24:  # a restart resets the rate limit
                    c[0].stop()
                    c[0].start()
                c[0].ctl("member", "rollback", "0", "--admin-key", c.admin_key, "--force", "--yes")
            c[1].start()
            wait_until("it has the history", lambda: list_history(c[1]) == list_history(c[0]))
            proof = c[1].json("member", "log", "--verify")
            self.assertEqual((proof["valid"], proof["complete"], proof["proven"]), (True, False, 800))


ECHO_SERVER = """import socket
s = socket.create_server(("", 7777)).accept()[0]
while data := s.recv(1):
    s.send(data)
"""
# A gap in the address or its fence loses a packet, which TCP counts as a retransmission.
CLIENT = """import os, select, socket, struct
s = socket.create_connection(("10.77.0.100", 7777))
open("/root/connected", "w").close()
while not os.path.exists("/root/done"):
    s.send(b"x")
    assert s.recv(1)
    select.select([s], [], [], 0.005)
print("retransmitted", struct.unpack_from("I", s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104), 100)[0])
"""


class Guide(ManualCase):
    def test_a_virtual_ip_has_no_gap_while_the_key_is_replaced_as_printed(self):
        [section] = [s for s in read_sections(ROOT / "docs/guides" / SYSTEM_KEY) if s.commands]
        python = shutil.which("python3", path="/usr/bin") or sys.executable
        with ManualSite(self.net) as site:
            keys_are_on_a_laptop(site, 3)
            site["web1"].do(f"p2posctl admin revoke {strangers(1)[0]} --system-key @/root/p2pos-demo/system.key --yes")
            site["web1"].script("/root/server.py", ECHO_SERVER)
            site["web4"].script("/root/client.py", CLIENT)
            site["web1"].do(f"({python} /root/server.py &)")
            for name, state in ("web1", "running"), ("web2", "standby"):
                site[name].do("(p2posctl service run web --term 10s --address 10.77.0.100/24 >/dev/null 2>&1 &)")
                site.wait("web1", f"p2posctl --json service show web | grep -q '\"state\":\"{state}\"'")
            site.wait("web1", "ss -ltn | grep -q 7777")
            site["web4"].do(f"({python} /root/client.py >/root/result 2>&1 &)")
            site.wait("web4", "test -e /root/connected")
            token = site["web1"].do("p2posctl lease show web --field token")
            self.run_commands(site, section)
            site.wait("web4", "touch /root/done && test -s /root/result")
            self.assertEqual(site["web4"].path("/root/result").read_text(), "retransmitted 0\n")
            self.assertEqual(site["web1"].do("p2posctl lease show web --field token"), token)
