# SPDX-License-Identifier: Apache-2.0
"""Workers come and go while keys are revoked, rotated, renewed and replaced."""
import datetime
import json
import os
import random
import re
import subprocess
import threading
import unittest
from typing import Any

from lib.advice import Console, find_hint, runs
from lib.keys import REKEY, add_key, make_key, remove_key
from lib.members import invite, read_pending, start_joining, wait_same_snapshot
from p2pos import P2POSCTL, ROOT, Cluster, Node, ctl, long_test, wait_until

SIGN = "sign the membership as a full admin: p2posctl member re-sign --admin-key @admin.key"
ROTATE = "install a new key for it: p2posctl admin rotate @approver/admin.proof --system-key @system.key --out DIR"
RENEW = ("install a renewed proof for it: p2posctl admin proof renew @approver/admin.proof --system-key @system.key "
         "--out approver/admin.proof")
INVITE = "create a new invitation on any member: p2posctl invite --non-voting"
PROMOTE = ("to give it the vote: p2posctl member role voting %s --admin-key @admin.key; then remove the old voter: "
           "p2posctl member remove %s --admin-key @admin.key")
ADD_BACK = "to add it back, run on a member: p2posctl member add %s --admin-key @admin.key"
TRUST = "add it there: sudo p2posctl admin trust add %s"
ADMIN, SYSTEM = "--admin-key @admin.key --yes", "--system-key @system.key"


def read_problems(node: Node) -> dict[str, Any]:
    return {p["code"]: p for p in node.ask("node.status")["problems"]}


def would_vote(member: Node, node: Node) -> bool:
    return not member.rpc("member.plan", add=[node.peer_id]).get("added_non_voting")


class Unit(threading.Thread):
    """Restarts a command for the same exit codes as the shipped unit, but sooner."""

    def __init__(self, *argv: Any) -> None:
        super().__init__()
        self.argv, self.stopped, self.starts = argv, threading.Event(), 0
        text = (ROOT / "packaging/systemd/p2pos-approve@.service.in").read_text()
        self.final = [0, *map(int, re.findall(r"RestartPreventExitStatus=(.*)", text)[0].split())]

    def run(self) -> None:
        while not self.stopped.wait(0.3):
            self.starts += 1
            with subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL) as process:
                while process.poll() is None:
                    if self.stopped.wait(0.1):
                        process.kill()
            if process.returncode in self.final:
                return

    def stop(self) -> None:
        self.stopped.set()
        self.join()


class Case(unittest.TestCase):
    def form(self, voters: int) -> None:
        self.cluster = self.enterContext(Cluster(voters)).form()
        self.first, self.voters = self.cluster[0], list(self.cluster)
        self.console = Console(self.first, DIR="rotated")
        self.join, self.invitation = wait_until("it can invite", lambda: invite(self.first, "--non-voting", "--uses", "99"))


class KeyWork(Case):
    def start_approver(self, voters: int) -> None:
        self.form(voters)
        self.workers: list[Node] = []
        self.is_image_old = False
        self.console.type(f"p2posctl admin new --approver --cluster demo {SYSTEM} --ttl 90d --out approver")
        self.restart_unit()
        self.await_worker(self.boot())

    def restart_unit(self) -> None:
        if hasattr(self, "unit"):
            self.unit.stop()
        self.unit: Unit = Unit(P2POSCTL, "--socket", self.first.socket, "member", "approve", "--invite", self.invitation,
                               "--watch", "--admin-key", f"@{self.console.dir}/approver/admin.key")
        self.unit.start()
        self.addCleanup(self.unit.stop)

    def wait_problem(self, code: str) -> Any:
        problem = wait_until(code, lambda: read_problems(self.first).get(code))
        self.assertEqual(problem["level"], "warning")
        return problem

    def read_proof(self, directory: str) -> Any:
        return json.loads((self.console.dir / directory / "admin.proof").read_text())

    def boot(self) -> Node:
        worker, = start_joining(self.cluster, self.join)
        if self.is_image_old:
            self.wait_problem("system_key_missing")
            self.assertIsNone(read_pending(self.first, "pending")[worker.peer_id])
            self.trust_new_key(worker)
        wait_until("its request", lambda: worker.peer_id in str(self.first.ask("invite.list")))
        return worker

    def trust_new_key(self, worker: Node) -> None:
        wait_until("it names the cause", lambda: "system_key_replaced" in worker.ask("node.explain")["findings"])
        Console(worker).follow(find_hint(TRUST, self.first.ctl("status")))

    def await_worker(self, worker: Node) -> None:
        worker.wait_state("healthy")
        self.workers.append(worker)
        for old in worker.config["system_pubkey"].split(",")[:-1]:
            remove_key([worker], old)
        wait_same_snapshot(*self.voters, *self.workers)
        wait_until("it is confirmed", lambda: self.first.rpc("member.confirm"))
        wait_until("no problem is left", lambda: not re.search("approver|system_key", " ".join(read_problems(self.first))))
        proof = self.read_proof("approver")
        start, end = (datetime.date.fromisoformat(proof[key][:10]) for key in ("valid_from", "valid_to"))
        self.assertIn(((end - start).days, proof["role"]), [(90, "approver"), (91, "approver")])
        self.assertEqual(self.first.ask("node.health")["voters"], len(self.voters))

    def revoke(self, directory: str) -> None:
        self.console.type(f"p2posctl admin revoke {self.read_proof(directory)['peer_id']} {SYSTEM} --yes")

    def revoke_last_admin(self) -> None:
        self.console.type(f"rm -rf bob; p2posctl admin new --cluster demo {SYSTEM} --out bob")
        self.console.type("p2posctl member re-sign --admin-key @bob/admin.key --yes")
        self.await_worker(self.boot())
        starts = self.unit.starts
        self.revoke("bob")
        remedy = self.wait_problem("approver_needs_signature")["remedy"]
        attempts = self.first.log().count("member.publish")
        worker = self.boot()
        wait_until("it tries again", lambda: self.first.log().count("member.publish") >= attempts + 2)
        self.console.follow(remedy)
        self.await_worker(worker)
        self.assertEqual(self.unit.starts, starts)

    def revoke_approver(self) -> None:
        self.revoke("approver")
        self.console.follow(self.wait_problem("approver_needs_key")["remedy"])
        worker = self.boot()
        self.console.type("mv rotated/* approver")
        self.await_worker(worker)

    def rotate_admin(self) -> None:
        self.console.type(f"p2posctl admin rotate @admin.proof {SYSTEM} --out rotated")
        self.console.type("p2posctl member re-sign --admin-key @rotated/admin.key --yes")
        self.revoke(".")
        self.console.type("mv rotated/* .")
        self.await_worker(self.boot())

    def renew(self, options: str) -> None:
        self.console.type(f"{RENEW.split(': ')[1]} {options}")

    def expire_proof(self) -> None:
        self.renew("--ttl 2s")
        self.restart_unit()
        self.wait_problem("approver_needs_proof")
        worker = self.boot()
        self.renew("--ttl 90d")
        self.await_worker(worker)

    def replace_system_key(self) -> None:
        nodes, old = self.voters + self.workers, self.first.config["system_pubkey"]
        new = make_key(self.console)
        add_key(nodes, new)
        self.console.type(f"{REKEY} --yes && mv next/* .")
        remove_key(nodes, old)
        self.is_image_old = True
        for n in self.workers:  # as at every boot
            ctl("join", self.join, "--data-dir", n.dir)
            self.assertEqual(n.config["system_pubkey"], new)
        worker = self.boot()
        refused, = self.console.follow(self.wait_problem("approver_needs_proof")["remedy"], codes=(65,))
        self.assertIn("new system key: --force", refused.err)
        self.renew("--force")
        self.await_worker(worker)

    def shrink(self) -> None:
        while len(self.workers) > 1:
            worker = self.workers.pop(0)
            self.assertTrue(worker.json("member", "leave", "--wait")["removed"])
            worker.stop()
        wait_until("it is confirmed", lambda: self.first.rpc("member.confirm"))

    @runs(SIGN, ROTATE, RENEW)
    def test_the_approver_says_what_it_needs_and_continues(self):
        self.start_approver(1)
        self.revoke_last_admin()
        self.revoke_approver()
        self.replace_system_key()

        # Without an invitation, the old key shows only after the approval.
        worker, = start_joining(self.cluster, self.cluster.join_string)
        wait_until("its request", lambda: worker.peer_id in read_pending(self.first, "pending"))
        self.console.type(f"p2posctl member approve {worker.peer_id} --non-voting {ADMIN}")
        self.wait_problem("system_key_missing")
        self.trust_new_key(worker)
        self.await_worker(worker)

        foreign = ctl("--json", "init", "--cluster", "demo", "--data-dir", self.cluster.dir / "foreign").json["join"]
        self.assertEqual(ctl("join", foreign, "--data-dir", worker.dir, check=False).code, 73)

    @long_test
    def test_key_operations_in_a_random_order(self):
        seed = int(os.environ.get("P2POS_SEED") or random.randrange(10**6))
        steps = 2 * [self.revoke_last_admin, self.revoke_approver, self.rotate_admin, self.expire_proof,
                     self.replace_system_key, self.shrink, self.shrink]
        random.Random(seed).shuffle(steps)
        self.start_approver(3)
        for step in steps:
            print(f"P2POS_SEED={seed}: {step.__name__}", flush=True)
            step()
            self.workers[-1].ctl("lease", "run", "job", "--", "true")


class Roles(Case):
    @runs(INVITE, PROMOTE)
    def test_no_remedy_gives_a_worker_a_vote(self):
        self.form(2)
        first, second = self.voters
        worker, = start_joining(self.cluster, self.cluster.join_string)
        (self.console.dir / "list").write_text(f"{first.peer_id}\n{second.peer_id}\n{worker.peer_id}\tNon-Voting\n")
        self.console.type(f"p2posctl member set @list {ADMIN}")
        self.cluster.wait_full()
        worker.stop()
        self.console.type(f"p2posctl member remove {worker.peer_id} {ADMIN}")
        first.stop()
        self.cluster.wait_full([first.start(), second])
        self.assertFalse(would_vote(first, worker))
        plan = first.json("member", "replace", second.peer_id, worker.peer_id, "--dry-run", "--force")
        self.assertFalse(plan.get("added_non_voting"))  # here, the operator has asked for the vote
        worker.start().wait_state("unconfigured")
        self.console.follow(find_hint(ADD_BACK, worker.ctl("explain", check=False)))
        worker.stop()  # a new connection is faster than the next periodic comparison
        self.cluster.wait_full([first, second, worker.start()])
        self.assertEqual(first.ask("node.health")["voters"], 2)

        first.ctl("invite", "revoke", self.invitation)
        wait_until("it has spread", lambda: second.ask("invite.list")["invites"][0]["state"] == "revoked")
        late, = start_joining(self.cluster, self.join)
        refused = ctl("join", self.join, "--data-dir", late.dir, "--wait", "--timeout", "60s", check=False)
        for n in first, second, worker:
            wait_until(f"{n.name} knows the role", lambda n=n: not would_vote(n, late))
        self.console.follow(find_hint(INVITE, refused))

        replace = f"! p2posctl member replace {second.peer_id} {worker.peer_id} {ADMIN}"
        self.console.follow(find_hint(PROMOTE, self.console.type(replace)))
        self.assertEqual((len(first.members()), first.ask("node.health")["voters"]), (2, 2))
        self.assertTrue(would_vote(first, second))
