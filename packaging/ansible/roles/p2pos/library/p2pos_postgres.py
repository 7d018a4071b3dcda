# SPDX-License-Identifier: Apache-2.0
"""Runs `service postgres setup` for the services of one server. `step` selects the copies:

    existing  those that keep their data: the first primary, and any that has its service already
    new       the others, which become standbys

Returns `pending`, the services that check mode has left unprepared.
"""
import json
import pathlib
import socket
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.p2pos import read_error, run_ctl

DIRECTORY = pathlib.Path("/etc/p2pos/services")


def is_own_address(module: AnsibleModule, address: str) -> bool:
    """This sends nothing. A bind would succeed on every server with ip_nonlocal_bind."""
    try:
        family, kind, _, _, target = socket.getaddrinfo(address, 1, type=socket.SOCK_DGRAM, flags=socket.AI_NUMERICHOST)[0]
        with socket.socket(family, kind) as probe:
            probe.connect(target)
            return bool(probe.getsockname()[0] == target[0])
    except OSError as error:
        module.fail_json(msg=f"p2pos_postgres_primary must be a reachable IP address: {error}")
        raise


def find_source(module: AnsibleModule, name: str) -> str:
    """Returns the server to copy, or "". After a failover, the inventory no longer names the primary."""
    if (DIRECTORY / f"{name}.json").exists():
        return ""
    for view in run_ctl(module, "cannot list the services", "service", "list")["services"]:
        for candidate in view["candidates"] if view["service"] == name else []:
            if candidate["peer_id"] == view["holder"] and candidate.get("ip"):
                return str(candidate["ip"])
    if run_ctl(module, f"cannot read the value of {name}", "rpc", "call", "lease.value", json.dumps({"lease": name}))["value"]:
        module.fail_json(msg=f"service {name} has a database but no primary to copy; repeat the run when it has one")
    return "" if is_own_address(module, module.params["primary"]) else str(module.params["primary"])


def set_up(module: AnsibleModule, name: str, datadir: str, source: str) -> list[str]:
    """Returns the plan. Without --replace, the command refuses to replace a database that has data."""
    if source and module.check_mode:  # the primary may not be prepared yet
        return [f"make {datadir} a standby of {source}"]
    definition: dict[str, Any] = module.params["definitions"][name]
    options = {"from": source, "user": module.params["user"], "password": module.params["password"] and "-",
               "synchronous": str(definition.get("synchronous", "")),
               "replication-address": definition.get("replication_address")}
    is_new = not (DIRECTORY / f"{name}.json").exists()
    addresses = [resource["address"] for resource in definition["resources"] if is_new and "address" in resource]
    code, out, error = module.run_command(
        ["p2posctl", "--json", "service", "postgres", "setup", datadir, "--dry-run" if module.check_mode else "--yes",
         *(f"--network={network}" for network in module.params["networks"]),
         *(f"--address={address}" for address in addresses),
         *(f"--{option}={value}" for option, value in options.items() if value)], data=module.params["password"])
    if code != 0:
        module.fail_json(msg=f"p2pos_services.{name}: {read_error(out.strip() or error)}")
    return list(json.loads(out)["plan"])


def main() -> None:
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "step": {"choices": ["existing", "new"], "required": True},
        "definitions": {"type": "dict", "required": True},
        "primary": {"required": True},
        "networks": {"type": "list", "elements": "str", "required": True},
        "user": {"required": True},
        "password": {"required": True, "no_log": True},
        "timeout": {"type": "int", "required": True}})
    plans = {}
    for name, definition in module.params["definitions"].items():
        for datadir in (resource["postgres"] for resource in definition.get("resources", []) if "postgres" in resource):
            source = find_source(module, name)
            if bool(source) == (module.params["step"] == "new") and (plan := set_up(module, name, datadir, source)):
                plans[name] = plan
    module.exit_json(changed=bool(plans), plans=plans, pending=list(plans) if module.check_mode else [])


if __name__ == "__main__":
    main()
