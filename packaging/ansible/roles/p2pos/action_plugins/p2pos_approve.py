# SPDX-License-Identifier: Apache-2.0
"""Makes `hosts` members in one snapshot, which the task's server plans and publishes, and the control machine signs.

With `check_only`, it only checks the admin key and the names, before the servers have been changed.
"""
import json
import time
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail
from ansible.plugins.loader import action_loader

Signing: Any = action_loader.get("p2pos_signing", class_only=True)
Member = dict[str, Any]  # MEMBER in the RPC reference


class Joiner(NamedTuple):
    host: str
    name: str
    peer_id: str  # empty until the node runs
    may_replace: bool
    role: str  # may be empty


def find_replaced(joiners: list[Joiner], members: list[Member]) -> list[Member]:
    """Returns the former identities of reinstalled servers. The role removes no other member."""
    voters = [member for member in members if member.get("voting", True)]
    online = sum(member["state"] != "offline" for member in voters)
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
            if online <= len(voters) // 2:
                raise AnsibleActionFail(f"{conflict}, which cannot be replaced without quorum: "
                                        "start the other members, or recover the cluster as the backup guide describes")
            if not joiner.may_replace:
                raise AnsibleActionFail(f"{conflict}: if the server was reinstalled, add -e p2pos_replace=true")
            replaced.append(member)
    return replaced


def is_non_voting(joiner: Joiner, replaced: list[Member]) -> bool:
    if joiner.role:
        return joiner.role == "non-voting"
    return any(member["name"].lower() == joiner.name.lower() and not member.get("voting", True) for member in replaced)


def make_diff(members: list[Member], joiners: list[Joiner], replaced: list[Member]) -> dict[str, str]:
    before = {member["peer_id"]: f"{member['name'] or '-'} {member['peer_id']}\n" for member in members}
    after = [before[member["peer_id"]] for member in members if member not in replaced]
    after += [f"{joiner.name} {joiner.peer_id or '(new)'}\n" for joiner in joiners]
    return {"before_header": "members", "after_header": "members",
            "before": "".join(sorted(before.values())), "after": "".join(sorted(after))}


class ActionModule(Signing):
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
            time.sleep(self.POLL_S)

    def approve_joiners(self, joiners: list[Joiner]) -> dict[str, Any]:
        outcome: dict[str, Any] = {"changed": False}
        for delay_s in self.RETRY_DELAYS_S:
            time.sleep(delay_s)
            members, new = self.wait_for_requests(joiners)
            if new:
                replaced = find_replaced(new, members)
                outcome = {"changed": True, "diff": make_diff(members, new, replaced)}
                result = self.try_publishing(*(f"--add={joiner.peer_id}" for joiner in new),
                                             *(f"--demote={j.peer_id}" for j in new if is_non_voting(j, replaced)),
                                             *(f"--remove={member['peer_id']}" for member in replaced))
            elif outcome["changed"]:
                # The failed attempt may have reached only this server. Adding members again confirms it, without a key.
                result = self.try_on_server("member", "add", *(joiner.peer_id for joiner in joiners))
            else:
                return outcome
            if result["rc"] == 0:
                return outcome
            self.check_conflict(result)
        raise AnsibleActionFail(f"cannot publish the membership in {len(self.RETRY_DELAYS_S)} attempts: "
                                f"{result['stderr']}")

    def check_joiners(self, joiners: list[Joiner]) -> dict[str, Any]:
        members = self.variables["p2pos__server"]["members"]
        replaced = find_replaced(joiners, members)
        server = self.variables["p2pos__server"]
        self.check_admin(self.keys, server["current_key"] if server["peer_id"] else ",".join(server["system_keys"]))
        if not self._task.check_mode:
            return {"changed": False}
        return {"changed": True, "diff": make_diff(members, joiners, replaced)}

    def describe_joiner(self, host: str) -> Joiner:
        own = self.variables["hostvars"][host]
        server = own["p2pos__server"]
        peer_id = server["peer_id"] if self._task.args.get("check_only") else own["p2pos__id"]["stdout"]
        return Joiner(host, server["name"], peer_id, own["p2pos__settings"]["may_replace"],
                      own["p2pos__settings"]["member_role"])

    def perform_task(self) -> dict[str, Any]:
        self.purpose = f"approving {', '.join(self._task.args['hosts'])}"
        joiners = [self.describe_joiner(host) for host in self._task.args["hosts"]]
        return self.check_joiners(joiners) if self._task.args.get("check_only") else self.approve_joiners(joiners)
