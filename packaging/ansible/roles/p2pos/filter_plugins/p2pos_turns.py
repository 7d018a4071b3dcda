# SPDX-License-Identifier: Apache-2.0
"""Orders the changes that are made on one server at a time. A server that skipped the plan gets no turn."""
from typing import Any


def list_metrics_turns(hosts: list[str], hostvars: Any) -> list[str]:
    return [host for host in hosts if hostvars[host]["p2pos__metrics"].get("is_due")]


def list_service_turns(hosts: list[str], hostvars: Any) -> list[dict[str, Any]]:
    """The holder comes last, so that a service moves at most once."""
    plans = {host: hostvars[host]["p2pos__services"] for host in hosts}
    turns = []
    for is_holder in (False, True):
        for host, plan in plans.items():
            names = [name for name in plan.get("due", []) if (name in plan["held"]) == is_holder]
            if names:
                turns.append({"host": host, "names": names})
    return turns


def can_spare_self(members: list[dict[str, Any]]) -> bool:
    """Returns whether the other members could have quorum without the one that lists them."""
    voters = [member["state"] for member in members if member.get("voting", True)]
    return len(voters) > 2 or any(member["state"] == "self" and not member.get("voting", True) for member in members)


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"p2pos_metrics_turns": list_metrics_turns, "p2pos_service_turns": list_service_turns,
                "p2pos_can_spare_self": can_spare_self}
