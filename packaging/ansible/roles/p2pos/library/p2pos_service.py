# SPDX-License-Identifier: Apache-2.0
"""Deploys the services of one server. `step` selects what is done with the services in `names`:

    plan     tries the definitions; returns `due` (those to deploy) and `held` (all that this server holds)
    remove   removes them
    deploy   applies the definitions, and waits until they work on this server
    verify   only waits until they work on this server

The verdict comes from the state of the cluster, and not from what this run has changed. A run that repeats a failed or
interrupted one therefore stops at the same server.
"""
import json
import pathlib
import time
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.p2pos import POLL_S, make_diff, run_ctl

View = dict[str, Any]  # SERVICE in the RPC reference
DIRECTORY = pathlib.Path("/etc/p2pos/services")
STABLE_S = 5  # a command that exits soon after its start is "running" until then


def read_views(module: AnsibleModule) -> dict[str, View]:
    result = run_ctl(module, "cannot list the services", "service", "list")
    return {view["service"]: view for view in result["services"]}


def find_self(view: View) -> dict[str, Any]:
    return next((candidate for candidate in view.get("candidates", []) if candidate["self"]), {})


def is_holder(view: View) -> bool:
    own = find_self(view)
    return bool(own) and own["peer_id"] == view["holder"]


def describe_state(subject: str, status: dict[str, Any]) -> str:
    return f"{subject} is {status['state']}" + (f" ({status['reason']})" if status["reason"] else "")


def is_excluded(candidate: dict[str, Any]) -> bool:
    """A drain or `require` keeps a candidate from being ready by design. Only the reason tells them from a fault."""
    reason = candidate["reason"] or ""
    if candidate["state"] != "not_ready":
        return False
    if reason.startswith("required check "):
        return True
    return bool(candidate.get("drained")) and "drained" in reason


def find_problem(view: View, is_complete: bool) -> str:
    """Returns why the service does not work here, or "". `is_complete`: no other server has a change to come."""
    own = find_self(view)
    if own.get("state", "stopped") == "stopped":
        return "its supervisor does not run"
    if view.get("stopped"):
        return ""
    if not is_complete and view["state"] != "running":
        # In these cases, the server that can run the service may get its turn later.
        if is_excluded(own):
            return ""
        if own.get("postgres"):
            return ""
        if view["paused"] and own["state"] == "standby":
            return ""
    if own["state"] not in ("running", "standby") and not is_excluded(own):
        return describe_state("this server", own)
    if view["state"] != "running":
        return describe_state("the service", view)
    return ""


def wait_until_stable(module: AnsibleModule, names: list[str], extra_s: float = 0) -> str:
    """Returns "" when the services have worked for STABLE_S without a failover, or else the problem at the timeout."""
    stable_since = time.monotonic()
    deadline = stable_since + module.params["timeout"] + extra_s
    tokens: dict[str, int | None] = {}
    while names:
        views = read_views(module)
        now = time.monotonic()
        for name in names:
            view = views.get(name, {})
            problem = find_problem(view, module.params["is_complete"])
            token = view["token"] if view.get("state") == "running" else None
            if tokens.get(name, token) != token:
                problem = problem or "it has only just started or moved"
            tokens[name] = token
            if not problem:
                continue
            if now >= deadline:
                return (f"service {name} does not work after {module.params['timeout']} s (p2pos_timeout): {problem}; "
                        f"see journalctl -u p2pos-service@{name}")
            stable_since = now
        if now - stable_since >= STABLE_S:
            break
        time.sleep(POLL_S)
    return ""


def can_move(view: View) -> bool:
    """A candidate in backoff counts, because it may have just failed with the new definition."""
    if not is_holder(view):
        return False
    if view["state"] != "running":
        return False
    if view["paused"] or view["without_quorum"]:
        return False
    return any(candidate["state"] in ("standby", "backoff") for candidate in view["candidates"])


def hand_over(module: AnsibleModule, name: str) -> None:
    """Only a start tests a new resource. If that fails on the standbys, this server can take the service back."""
    view = read_views(module).get(name, {})
    if not can_move(view):
        return
    subject = f"service {name} does not run on a standby, so this server keeps its definition"
    run_ctl(module, subject, "service", "move", name)
    if problem := wait_until_stable(module, [name]):
        module.fail_json(msg=f"{subject}: {problem}")
    for failover in read_views(module)[name]["failovers"]:
        if failover["token"] > view["token"] and failover["cause"] in ("check_failed", "resource_failed"):
            module.fail_json(msg=f"{subject}: {failover['reason']}")


def add_service(module: AnsibleModule, name: str, *options: str) -> dict[str, Any]:
    if module.params["disable_units"]:
        options += ("--disable-units",)
    return run_ctl(module, f"p2pos_services.{name}", "service", "add", name, "-", *options,
                   document=module.params["definitions"][name])


def wait_for_holders(module: AnsibleModule, names: list[str]) -> None:
    """A node that has just caught up learns the holder at the next renewal of the lease. Until then, `service add` takes
    the holder for a foreign host with the same address. A real conflict is reported after one term."""
    start = time.monotonic()
    for name in names:
        while not (view := read_views(module).get(name, {})).get("holder"):
            term_ms = max((other["term_ms"] or 0 for other in view.get("candidates", []) if not other["self"]), default=0)
            if time.monotonic() - start >= min(term_ms / 1000, module.params["timeout"]):
                break
            error = module.run_command(["p2posctl", "service", "add", name, "-", "--dry-run"],
                                       data=json.dumps(module.params["definitions"][name]))[2]
            if "is already in use by" not in error:
                break
            time.sleep(POLL_S)


def replaces_removed(module: AnsibleModule, name: str) -> bool:
    """A renamed service is refused until the old one, which has its unit or address, is removed."""
    if not module.params["removed"]:
        return False
    code, _, error = module.run_command(["p2posctl", "service", "add", name, "-", "--dry-run"],
                                        data=json.dumps(module.params["definitions"][name]))
    return code != 0 and any(f"service '{old}'" in error for old in module.params["removed"])


def is_due(module: AnsibleModule, name: str) -> bool:
    if replaces_removed(module, name):
        return True
    effect = add_service(module, name, "--dry-run")
    if any(effect.get(field) for field in ("changed", "reloaded", "restarted", "disabled_units")):
        return True
    return any(module.run_command(["systemctl", query, f"p2pos-service@{name}"])[0] != 0
               for query in ("is-active", "is-enabled"))


def compare_file(name: str, definition: Any) -> dict[str, str]:
    file = DIRECTORY / f"{name}.json"
    try:
        before = json.loads(file.read_bytes())
    except (FileNotFoundError, ValueError):  # a damaged file is replaced like a missing one
        before = None
    return make_diff(str(file), before, definition)


def plan_services(module: AnsibleModule, names: list[str]) -> None:
    wait_for_holders(module, names)
    module.exit_json(changed=False, due=[name for name in names if is_due(module, name)],
                     held=[name for name, view in read_views(module).items() if is_holder(view)])


def remove_services(module: AnsibleModule, names: list[str]) -> None:
    present = [name for name in names if (DIRECTORY / f"{name}.json").exists()]
    diff = [compare_file(name, None) for name in present if module._diff]
    if not module.check_mode:
        for name in present:
            run_ctl(module, f"cannot remove service {name}", "service", "remove", name)
    module.exit_json(changed=bool(present), diff=diff)


def deploy_services(module: AnsibleModule, names: list[str]) -> None:
    diff = [compare_file(name, module.params["definitions"][name]) for name in names if module._diff]
    if module.check_mode:
        module.exit_json(changed=True, diff=diff)
    for name in names:
        if module.params["wait"] and add_service(module, name, "--dry-run").get("restarted"):
            hand_over(module, name)
        add_service(module, name)
    if module.params["wait"]:
        # A corrected check does not end the backoff that the broken one has caused.
        views = read_views(module)
        backoff_ms = max(find_self(views.get(name, {})).get("backoff_ms", 0) for name in names)
        if problem := wait_until_stable(module, names, backoff_ms / 1000):
            module.fail_json(msg=problem, changed=True)
    module.exit_json(changed=True, diff=diff)


def verify_services(module: AnsibleModule, names: list[str]) -> None:
    if problem := wait_until_stable(module, names):
        module.fail_json(msg=problem)
    module.exit_json(changed=False)


def main() -> None:
    steps = {"plan": plan_services, "remove": remove_services, "deploy": deploy_services, "verify": verify_services}
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "step": {"choices": list(steps), "required": True},
        "names": {"type": "list", "elements": "str", "required": True},
        "definitions": {"type": "dict"},
        "removed": {"type": "list", "elements": "str", "default": []},
        "disable_units": {"type": "bool", "default": False},
        "wait": {"type": "bool"},
        "is_complete": {"type": "bool", "default": False},
        "timeout": {"type": "int", "required": True}})
    steps[module.params["step"]](module, module.params["names"])


if __name__ == "__main__":
    main()
