# SPDX-License-Identifier: Apache-2.0
"""Makes `hosts` members in one snapshot, which the task's server plans and publishes, and the control machine signs.

With `check_only`, it only checks the admin key and the names, before the servers have been changed.

Only this plugin reads the admin key. The key is never a variable, an argument or a result, so Ansible cannot log it.
It is decrypted in memory, and p2posctl reads it from a pipe.
"""
import json
import os
import pathlib
import subprocess
import tempfile
import time
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import lookup_loader

Member = dict[str, Any]  # MEMBER in the RPC reference
RETRY_DELAYS_S = (0, 1, 2, 4, 8)  # before each attempt to publish; the task fails after the last
POLL_S = 2


class Joiner(NamedTuple):
    host: str
    name: str
    peer_id: str  # empty until the node runs
    may_replace: bool


def find_replaced(joiners: list[Joiner], members: list[Member]) -> list[Member]:
    """Returns the former identities of reinstalled servers. The role removes no other member."""
    online = sum(member["state"] != "offline" for member in members)
    replaced = []
    for joiner in joiners:
        for member in members:
            if (member["name"] or "").lower() != joiner.name.lower():
                continue
            if member["peer_id"] == joiner.peer_id:
                continue
            conflict = f"{joiner.host} has the name of the member {member['peer_id']}"
            if member["state"] != "offline":
                raise AnsibleActionFail(f"{conflict}, which is online: give the new server another host name")
            if online <= len(members) // 2:
                raise AnsibleActionFail(f"{conflict}, which cannot be replaced without quorum: "
                                        "start the other members, or recover the cluster as the backup guide describes")
            if not joiner.may_replace:
                raise AnsibleActionFail(f"{conflict}: if the server was reinstalled, add -e p2pos_replace=true")
            replaced.append(member)
    return replaced


def make_diff(members: list[Member], joiners: list[Joiner], replaced: list[Member]) -> dict[str, str]:
    before = {member["peer_id"]: f"{member['name'] or '-'} {member['peer_id']}\n" for member in members}
    after = [before[member["peer_id"]] for member in members if member not in replaced]
    after += [f"{joiner.name} {joiner.peer_id or '(new)'}\n" for joiner in joiners]
    return {"before_header": "members", "after_header": "members",
            "before": "".join(sorted(before.values())), "after": "".join(sorted(after))}


def is_conflict(result: dict[str, Any]) -> bool:
    """Earlier releases report a changed base with the status 1."""
    return result["rc"] == os.EX_TEMPFAIL or "base changed" in result["stderr"]


class ActionModule(ActionBase):
    def read_file(self, name: str) -> str:
        """The lookup `unvault` and the loader's get_real_file() would write the clear text to a temporary file."""
        path = self.keys / name
        if not path.is_file():
            hosts = ", ".join(self._task.args["hosts"])
            raise AnsibleActionFail(f"approving {hosts} needs {path} on the control machine (p2pos_keys_dir)")
        lookup = lookup_loader.get("ansible.builtin.file", loader=self._loader, templar=self._templar)
        try:
            return lookup.run([str(path)], variables=self.variables)[0]
        except AnsibleError as error:
            raise AnsibleActionFail(
                f"cannot read {path}; if it is encrypted, give its vault password: {error}") from None

    def run_locally(self, subject: str, *words: str, stdin: str) -> str:
        done = subprocess.run([self.variables["p2pos__settings"]["ctl"], *words], input=stdin,
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise AnsibleActionFail(f"{subject}: {(done.stderr or done.stdout).strip()}")
        return done.stdout.strip()

    def try_on_server(self, *words: str, stdin: str | None = None) -> dict[str, Any]:
        argv = ["p2posctl", f"--wait={self.timeout_s}s", f"--timeout={self.timeout_s}s", *words]
        result = self._execute_module("ansible.legacy.command", {"argv": argv, "stdin": stdin},
                                      task_vars=self.variables)
        if "stderr" not in result:
            raise AnsibleActionFail(f"cannot run p2posctl: {result.get('msg')}")
        return result

    def run_on_server(self, *words: str) -> str:
        result = self.try_on_server(*words)
        if result["rc"] != 0:
            raise AnsibleActionFail(result["stderr"] or result["stdout"] or result["msg"])
        return result["stdout"]

    def check_key(self) -> None:
        key, proof = self.read_file("admin.key"), self.read_file("admin.proof")
        peer_id = self.run_locally(f"{self.keys}/admin.key", "key", "show-id", "-", "--field=peer_id", stdin=key)
        verdict = self.run_locally(f"{self.keys}/admin.proof is not valid for this cluster", "admin", "proof", "verify",
                                   "-", f"--system-pubkey={self.variables['p2pos__server']['system_pubkey']}",
                                   stdin=proof)
        if peer_id not in verdict:
            raise AnsibleActionFail(f"{self.keys}/admin.proof is for another key than {self.keys}/admin.key")

    def sign_draft(self, draft: str) -> str:
        with tempfile.TemporaryDirectory() as public:
            pathlib.Path(public, "draft").write_text(draft)
            pathlib.Path(public, "proof").write_text(self.read_file("admin.proof"))
            return self.run_locally(f"cannot sign with {self.keys}/admin.key", "member", "sign", f"{public}/draft",
                                    f"--admin-proof=@{public}/proof", "--admin-key=-",
                                    stdin=self.read_file("admin.key"))

    def wait_for_requests(self, joiners: list[Joiner]) -> tuple[list[Member], list[Joiner]]:
        """Returns the members, and the joiners that are not among them. The first server sends no request to itself."""
        deadline = time.monotonic() + self.timeout_s
        while True:
            members = json.loads(self.run_on_server("--json", "member", "list"))["members"]
            ids = {member["peer_id"] for member in members}
            new = [joiner for joiner in joiners if joiner.peer_id not in ids]
            expected = [joiner for joiner in new if joiner.host != self.variables["inventory_hostname"]]
            pending = self.run_on_server("--json", "member", "pending") if expected else ""
            missing = [joiner.host for joiner in expected if joiner.peer_id not in pending]
            if not missing:
                return members, new
            if time.monotonic() >= deadline:
                raise AnsibleActionFail(f"no join request from {', '.join(missing)} within {self.timeout_s} s: "
                                        "port 4100 must be open between the servers")
            time.sleep(POLL_S)

    def approve_joiners(self, joiners: list[Joiner]) -> dict[str, Any]:
        outcome: dict[str, Any] = {"changed": False}
        for delay_s in RETRY_DELAYS_S:
            time.sleep(delay_s)
            members, new = self.wait_for_requests(joiners)
            if new:
                replaced = find_replaced(new, members)
                outcome = {"changed": True, "diff": make_diff(members, new, replaced)}
                draft = self.run_on_server("member", "plan", *(f"--add={joiner.peer_id}" for joiner in new),
                                           *(f"--remove={member['peer_id']}" for member in replaced))
                result = self.try_on_server("member", "publish", "-", stdin=self.sign_draft(draft))
            elif outcome["changed"]:
                # The failed attempt may have reached only this server. Adding members again confirms it, without a key.
                result = self.try_on_server("member", "add", *(joiner.peer_id for joiner in joiners))
            else:
                return outcome
            if result["rc"] == 0:
                return outcome
            if not is_conflict(result):
                raise AnsibleActionFail(f"cannot publish the membership: {result['stderr'] or result['msg']}")
        raise AnsibleActionFail(f"cannot publish the membership in {len(RETRY_DELAYS_S)} attempts: {result['stderr']}")

    def check_joiners(self, joiners: list[Joiner]) -> dict[str, Any]:
        members = self.variables["p2pos__server"]["members"]
        replaced = find_replaced(joiners, members)
        self.check_key()
        if not self._task.check_mode:
            return {"changed": False}
        return {"changed": True, "diff": make_diff(members, joiners, replaced)}

    def describe_joiner(self, host: str) -> Joiner:
        own = self.variables["hostvars"][host]
        server = own["p2pos__server"]
        peer_id = server["peer_id"] if self._task.args.get("check_only") else own["p2pos__id"]["stdout"]
        return Joiner(host, server["name"], peer_id, own["p2pos__settings"]["may_replace"])

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        self.variables = task_vars
        self.keys = pathlib.Path(task_vars["p2pos__settings"]["keys_dir"])
        self.timeout_s = int(self._task.args["timeout"])
        joiners = [self.describe_joiner(host) for host in self._task.args["hosts"]]
        try:
            return self.check_joiners(joiners) if self._task.args.get("check_only") else self.approve_joiners(joiners)
        except AnsibleActionFail as error:  # Ansible would present it as a crash
            return {"failed": True, "msg": error.message}
