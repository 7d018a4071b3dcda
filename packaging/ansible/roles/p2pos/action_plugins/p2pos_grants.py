# SPDX-License-Identifier: Apache-2.0
"""Grants the tags of the inventory, and the services of its non-voting servers, in one cluster description.

With `check_only`, it only reports the difference. After a change, the result has the former `revision`, and the `hosts`
whose grants have changed.
"""
import json
import time
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.loader import action_loader

Roles: Any = action_loader.get("p2pos_roles", class_only=True)
Description = dict[str, Any]  # as `p2posctl cluster export` prints it
Wanted = dict[str, Any]  # the host, tags, removed_tags and services of one member


def drop_claims(exported: dict[str, Any]) -> Description:
    """Until the first `cluster apply`, an export includes the tags that members only claim."""
    members = {entry["peer_id"]: entry for entry in exported["description"]["members"].values()}
    for claim in exported["claimed"]:
        del members[claim["peer_id"]]["tags"][claim["value"].partition("=")[0]]
    return exported["description"]


def edit_member(description: Description, name: str, wanted: Wanted) -> tuple[list[str], list[str]]:
    """Returns the grants that it has removed, and those that it has added."""
    entry = description["members"][name]
    before = {f"{key}={value}" for key, value in entry["tags"].items()}
    entry["tags"] = {key: value for key, value in entry["tags"].items() if key not in wanted["removed_tags"]} | wanted["tags"]
    after = {f"{key}={value}" for key, value in entry["tags"].items()}
    added = [f"{name} tag {tag}\n" for tag in sorted(after - before)]
    for service in wanted["services"]:
        candidates = description["services"].setdefault(service, {}).setdefault("non_voting", [])
        if not {name, entry["peer_id"], *after}.intersection(candidates):
            candidates.append(name)
            added.append(f"{name} service {service}\n")
    return [f"{name} tag {tag}\n" for tag in sorted(before - after)], added


def edit_description(description: Description, wanted: dict[str, Wanted]) -> dict[str, Any]:
    hosts, diff = [], {"before_header": "grants", "after_header": "grants", "before": "", "after": ""}
    for peer_id in wanted.keys() - {entry["peer_id"] for entry in description["members"].values()}:
        description["members"][peer_id] = {"peer_id": peer_id, "tags": {}}  # the export of a large cluster omits it
    for name, entry in description["members"].items():
        removed, added = edit_member(description, name, wanted[entry["peer_id"]]) if entry["peer_id"] in wanted else ([], [])
        if removed or added:
            hosts.append(wanted[entry["peer_id"]]["host"])
            diff["before"] += "".join(removed)
            diff["after"] += "".join(added)
    return {"changed": True, "diff": diff, "hosts": hosts, "revision": description["revision"]} if hosts else {"changed": False}


class ActionModule(Roles):
    purpose = "granting p2pos_tags, or p2pos_services to a non-voting server,"

    def list_wanted(self) -> dict[str, Wanted]:
        """A voter that this run demotes needs its services granted first."""
        members = json.loads(self.run_on_server("--json", "member", "list"))["members"]
        non_voting = {member["peer_id"] for member in members if not member.get("voting", True)}
        listed, wanted = {member["peer_id"] for member in members}, {}
        for host in self.variables["ansible_play_batch"]:
            peer_id, settings = self.find_peer_id(host), self.variables["hostvars"][host]["p2pos__settings"]
            role = settings["member_role"] or ("non-voting" if peer_id in non_voting else "voting")
            grants = settings["grants"] | ({"services": []} if role == "voting" else {})
            if any(grants.values()) and peer_id in listed:
                wanted[peer_id] = grants | {"host": host}
        return wanted

    def export_description(self) -> Description | None:
        """Returns None if p2posd has no cluster description yet, as during an upgrade."""
        result = self.try_on_server("--json", "rpc", "call", "cluster.export")
        if result["rc"] == 0:
            return drop_claims(json.loads(result["stdout"]))
        if "cluster.export" in self.run_on_server("--json", "rpc", "list"):
            raise AnsibleActionFail(f"cannot read the cluster description: {result['stderr'] or result['stdout']}")
        return None

    def try_applying(self, description: Description) -> dict[str, Any]:
        """This is `cluster apply`, with the signature made on the control machine."""
        plan = self.try_on_server("--json", "rpc", "call", "member.plan", "-", stdin=json.dumps({"description": description}))
        if plan["rc"] == 0:
            return self.try_signing(json.dumps(json.loads(plan["stdout"])["draft"]))
        if "unseen_change" not in plan["stdout"]:
            raise AnsibleActionFail(f"cannot grant the tags and services: {plan['stderr'] or plan['stdout']}")
        return {"rc": 1, "stderr": "base changed"}

    def perform_task(self) -> dict[str, Any]:
        outcome: dict[str, Any] = {"changed": False}
        wanted = self.list_wanted()
        if not wanted:
            return outcome
        for delay_s in self.RETRY_DELAYS_S:
            time.sleep(delay_s)
            description = self.export_description()
            if description is None:
                return outcome | {"warnings": ["p2posd is too old to grant tags and services: repeat the run after its upgrade"]}
            change = edit_description(description, wanted)
            if self._task.args["check_only"] or not (change["changed"] or outcome["changed"]):
                return change
            if change["changed"]:
                outcome, result = change, self.try_applying(description)
            else:
                # The failed attempt may have reached only this server. Adding members again confirms it, without a key.
                result = self.try_on_server("member", "add", *wanted)
            if result["rc"] == 0:
                break
            self.check_conflict(result)
        else:
            raise AnsibleActionFail(f"cannot publish the grants in {len(self.RETRY_DELAYS_S)} attempts: {result['stderr']}")
        if edit_description(self.export_description(), wanted)["changed"]:
            raise AnsibleActionFail("the grants were not signed: the control machine needs a current p2posctl and a full admin key")
        return outcome
