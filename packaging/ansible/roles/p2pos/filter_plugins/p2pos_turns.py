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


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"p2pos_metrics_turns": list_metrics_turns, "p2pos_service_turns": list_service_turns}
