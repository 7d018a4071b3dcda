# SPDX-License-Identifier: Apache-2.0
"""Promotes and demotes the members whose role differs from p2pos_member_role, in one snapshot."""
import json
import time
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.loader import action_loader

Signing: Any = action_loader.get("p2pos_signing", class_only=True)
Member = dict[str, Any]  # MEMBER in the RPC reference


def name_role(member: Member) -> str:
    return "voting" if member.get("voting", True) else "non-voting"


def list_differing(members: list[Member], wanted: dict[str, str]) -> list[Member]:
    return [member for member in members if wanted.get(member["peer_id"], name_role(member)) != name_role(member)]


def describe_change(differing: list[Member], wanted: dict[str, str]) -> dict[str, Any]:
    if not differing:
        return {"changed": False}
    return {"changed": True, "diff": {
        "before_header": "roles", "before": "".join(f"{m['name']} {name_role(m)}\n" for m in differing),
        "after_header": "roles", "after": "".join(f"{m['name']} {wanted[m['peer_id']]}\n" for m in differing)}}


class ActionModule(Signing):
    purpose = "changing p2pos_member_role"

    def find_peer_id(self, host: str) -> str:
        """In check mode, that of a new or stopped server is unknown."""
        own = self.variables["hostvars"][host]
        return own["p2pos__server"]["peer_id"] or own["p2pos__role_id"].get("stdout", "")

    def change_roles(self, wanted: dict[str, str]) -> dict[str, Any]:
        outcome: dict[str, Any] = {"changed": False}
        for delay_s in self.RETRY_DELAYS_S:
            time.sleep(delay_s)
            differing = list_differing(json.loads(self.run_on_server("--json", "member", "list"))["members"], wanted)
            if differing:
                outcome = describe_change(differing, wanted)
                result = self.try_publishing(*(f"--{'demote' if name_role(m) == 'voting' else 'promote'}={m['peer_id']}"
                                               for m in differing))
            elif outcome["changed"]:
                # The failed attempt may have reached only this server. Adding members again confirms it, without a key.
                result = self.try_on_server("member", "add", *wanted)
            else:
                return outcome
            if result["rc"] == 0:
                return outcome
            self.check_conflict(result)
        raise AnsibleActionFail(f"cannot publish the roles in {len(self.RETRY_DELAYS_S)} attempts: {result['stderr']}")

    def perform_task(self) -> dict[str, Any]:
        wanted = {self.find_peer_id(host): role for host, role in self.variables["p2pos__plan"]["roles"].items()}
        if self._task.check_mode:
            return describe_change(list_differing(self.variables["p2pos__server"]["members"], wanted), wanted)
        return self.change_roles(wanted)
