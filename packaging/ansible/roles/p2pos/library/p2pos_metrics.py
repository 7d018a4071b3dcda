# SPDX-License-Identifier: Apache-2.0
"""Replaces the section `metrics` of a node's configuration, and restarts p2posd if the change needs that."""
import json
import pathlib
import time
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.p2pos import POLL_S, make_diff, run_ctl

CONFIG = pathlib.Path("/etc/p2pos/config.json")
SUBJECT = "p2pos_metrics"


def apply_config(module: AnsibleModule, config: dict[str, Any], *options: str) -> list[dict[str, Any]]:
    return run_ctl(module, SUBJECT, "config", "apply", "-", "--yes", f"--file={CONFIG}", *options,
                   document=config)["changes"]


def list_unloaded_changes(module: AnsibleModule) -> list[dict[str, Any]]:
    """An interrupted run may have written the file without restarting p2posd."""
    changes = run_ctl(module, SUBJECT, "config", "diff")["changes"]
    return [change for change in changes if change["key"].startswith("metrics.")]


def wait_for_spare_member(module: AnsibleModule) -> None:
    members = run_ctl(module, SUBJECT, "member", "list")["members"]
    voters = [member["state"] for member in members if member.get("voting", True)]
    if "self" not in voters:
        return
    if len(voters) <= 2:  # such a cluster never has one
        return
    deadline = time.monotonic() + module.params["timeout"]
    while True:
        code, out, error = module.run_command(["p2posctl", "can", "upgrade"])
        if code == 0:
            return
        if time.monotonic() >= deadline:
            reason = (out or error).strip().split(": ", 1)[-1]
            module.fail_json(msg=f"{SUBJECT} needs a restart of p2posd, which is not safe: {reason}")
        time.sleep(POLL_S)


def restart_daemon(module: AnsibleModule, fallback: dict[str, Any]) -> None:
    """p2posd does not start if it cannot listen on the address. The node must not stay down for that."""
    if module.run_command(["systemctl", "restart", "p2posd"])[0] != 0:
        log = module.run_command(["journalctl", "--identifier=p2posd", "--lines=3", "--output=cat"])[1]
        apply_config(module, fallback)
        module.run_command(["systemctl", "restart", "p2posd"], check_rc=True)
        module.fail_json(msg=f"p2posd did not start with {SUBJECT}, and has its previous settings again: {log.strip()}")
    run_ctl(module, "the node is not healthy after its restart", "health", "--wait-for", "healthy")


def main() -> None:
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "settings": {"type": "dict", "required": True},
        "is_plan": {"type": "bool", "default": False},
        "timeout": {"type": "int", "required": True}})
    old = json.loads(CONFIG.read_bytes())
    new = old | {"metrics": module.params["settings"]}
    changes = apply_config(module, new, "--dry-run") + list_unloaded_changes(module)
    if module.params["is_plan"] or not changes:
        module.exit_json(changed=False, is_due=bool(changes))
    diff = make_diff(f"{CONFIG}: metrics", old.get("metrics"), new["metrics"])
    if module.check_mode:
        module.exit_json(changed=True, diff=diff)
    if any(change["needs_restart"] for change in changes):
        wait_for_spare_member(module)
        running = run_ctl(module, SUBJECT, "rpc", "call", "config.effective")["value"]["metrics"]
        apply_config(module, new)
        restart_daemon(module, old | {"metrics": running})
    else:
        apply_config(module, new)
        run_ctl(module, SUBJECT, "node", "reload")
    module.exit_json(changed=True, diff=diff)


if __name__ == "__main__":
    main()
