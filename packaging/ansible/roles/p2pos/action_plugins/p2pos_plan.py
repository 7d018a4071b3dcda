# SPDX-License-Identifier: Apache-2.0
"""Compares all servers with the inventory, on the control machine, and decides what the run does.

The result has:
    is_new    whether the cluster must be created
    seed      the server that publishes membership changes
    outside   the servers that are known not to be members
    joiners   the other servers that are not known to be members
    roles     p2pos_member_role of the servers that set it
    grants    whether a server has tags or services, which may need a grant
    upgrades  the servers to upgrade, in order
    steps     for each server, the above in words

and for p2pos_rekey:
    reference     the server with the newest system key, which publishes the next one
    current_key   that key
    trusted_keys  each system key of a member, with a server that knows it
"""
import pathlib
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

ByHost = dict[str, dict[str, Any]]


def check_play(variables: dict[str, Any]) -> None:
    absent = [host for host in variables["ansible_play_hosts_all"] if host not in variables["ansible_play_batch"]]
    if absent:
        raise AnsibleActionFail(f"{', '.join(absent)} failed, or the play has `serial`; leave servers out only with --limit")


def check_equal(subject: str, values: dict[str, str]) -> None:
    examples = {value: host for host, value in values.items() if value}
    if len(examples) > 1:
        raise AnsibleActionFail(f"{subject} differs: " + ", ".join(f"{host} has {value}" for value, host in examples.items()))


def check_servers(servers: ByHost, settings: ByHost) -> None:
    for name in ("cluster", "keys_dir", "removed_system_keys"):
        check_equal(f"p2pos_{name}", {host: str(values[name]) for host, values in settings.items()})
    names: dict[str, str] = {}
    for host, server in servers.items():
        if server["cluster"] not in ("", settings[host]["cluster"]):
            raise AnsibleActionFail(f"{host} belongs to the cluster {server['cluster']}, but p2pos_cluster is {settings[host]['cluster']}")
        if (other := names.setdefault(server["name"].lower(), host)) != host:
            raise AnsibleActionFail(f"{other} and {host} are the same server, or both have the host name {server['name']}")


def choose_reference(servers: ByHost) -> str:
    """Each system key has higher reset numbers than the one before. Old revocations must be signed where they are."""
    def rank(host: str) -> tuple[int, ...]:
        server = servers[host]
        return (not is_outside(server), server["reset_number"], server["has_old_revocations"],
                server["node_state"] == "healthy", bool(server["members"]), bool(server["cluster"]),
                -len(server["system_keys"]))
    return max(servers, key=rank)


def is_member(server: dict[str, Any], reference: dict[str, Any]) -> bool:
    return any(member["peer_id"] == server["peer_id"] for member in reference["members"])


def check_system_keys(servers: ByHost, reference: str, removed: list[str]) -> None:
    """Two clusters can have the same ID, and even add the same key. Only a member may have another current key."""
    current = servers[reference]["current_key"]
    for host, server in servers.items():
        own = server["current_key"]
        if own in ("", current):
            continue
        difference = f"the system key of the cluster differs: {reference} has {current}, {host} has {own}"
        if server["node_state"] == "stopped":
            if current in server["system_keys"]:
                continue
            raise AnsibleActionFail(f"{difference}; if {host} is a member, start p2posd there")
        if not is_member(server, servers[reference]):
            raise AnsibleActionFail(difference)
        if current in removed:
            raise AnsibleActionFail(f"{difference}; first run with only the latter in p2pos_removed_system_keys")
        if own not in removed and current not in server["system_keys"]:
            raise AnsibleActionFail(f"{host} has missed a replacement of the system key: "
                                    f"add -e '{{p2pos_removed_system_keys: [{own}]}}'")


def check_rekey(servers: ByHost, reference: str) -> None:
    refusal = "cannot replace the system key"
    for host, server in servers.items():
        if server["cluster"] and server["node_state"] == "stopped":
            raise AnsibleActionFail(f"{refusal}: start p2posd on {host}")
    for host, server in servers.items():
        if not is_member(server, servers[reference]):
            raise AnsibleActionFail(f"{refusal}: {host} is not a member; leave it out with --limit, and add it afterwards")
        if not server["can_rekey"]:
            raise AnsibleActionFail(f"{refusal}: p2posd on {host} is too old; upgrade it first, in a separate run")
    present = {server["peer_id"] for server in servers.values()}
    for member in servers[reference]["members"]:
        if member["peer_id"] not in present:
            raise AnsibleActionFail(f"{refusal}: the member {member['name'] or member['peer_id']} is not in this play")


def find_trusted_keys(servers: ByHost, reference: str) -> dict[str, str]:
    """What the members have announced may be outdated, so it counts only if one of them is not in the play."""
    trusted = {key: host for host, server in servers.items() for key in server["system_keys"]}
    if sum(is_member(server, servers[reference]) for server in servers.values()) < len(servers[reference]["members"]):
        return dict.fromkeys(servers[reference]["keys_of_members"], reference) | trusted
    return trusted


def choose_seed(servers: ByHost, keys: pathlib.Path, is_limited: bool) -> tuple[str, bool]:
    """Returns the seed, and whether the cluster is new. A second cluster would run every service a second time."""
    if (keys / "creating").exists():
        first = (keys / "creating").read_text().strip()
        if first not in servers:
            raise AnsibleActionFail(f"an earlier run began to create the cluster on {first}, which is not in this play")
        return first, True
    for state in ("healthy", "degraded", "stopped"):
        for host, server in servers.items():
            if server["cluster"] and server["node_state"] == state:
                return host, False
    if is_limited or any(server["cluster"] for server in servers.values()):
        raise AnsibleActionFail("no server in this play is a member: include one; a new cluster needs new servers and no --limit")
    if any(keys.glob("*.key")):
        raise AnsibleActionFail(f"{keys} has the keys of a cluster, but no server in this play is a member: "
                                "include one, or move that directory away to create a new cluster")
    return next(iter(servers)), True


def order_upgrades(servers: ByHost) -> list[str]:
    """A drained server comes first, because it blocks other drains. Holders come last, so that services move less."""
    due = [host for host, s in servers.items() if s["version"] and (s["new_version"] or s["is_interrupted"])]
    return sorted(due, key=lambda host: (not servers[host]["is_interrupted"], len(servers[host]["held"])))


def is_outside(server: dict[str, Any]) -> bool:
    """A stopped node that is set up does not tell whether it is a member."""
    return not server["cluster"] or server["node_state"] == "unconfigured"


def describe_steps(server: dict[str, Any], is_founder: bool, removed: list[str]) -> list[str]:
    steps = {
        f"{'upgrade to' if server['version'] else 'install'} p2pos {server['new_version']}": server["new_version"],
        "finish an interrupted upgrade": server["is_interrupted"],
        "start p2posd": server["node_state"] == "stopped",
        "replace the system key": any(key in removed for key in server["system_keys"]),
        "create the cluster" if is_founder else "join the cluster": is_outside(server),
    }
    return [text for text, is_due in steps.items() if is_due]


def make_plan(task_vars: dict[str, Any]) -> dict[str, Any]:
    check_play(task_vars)
    servers, settings = ({host: task_vars["hostvars"][host][name] for host in task_vars["ansible_play_batch"]}
                         for name in ("p2pos__server", "p2pos__settings"))
    check_servers(servers, settings)
    own = settings[task_vars["inventory_hostname"]]
    reference, removed = choose_reference(servers), own["removed_system_keys"]
    check_system_keys(servers, reference, removed)
    trusted = find_trusted_keys(servers, reference)
    if any(key in trusted for key in removed):
        check_rekey(servers, reference)
    keys = pathlib.Path(own["keys_dir"])
    roles = {host: values["member_role"] for host, values in settings.items() if values["member_role"]}
    voters_first = dict(sorted(servers.items(), key=lambda item: roles.get(item[0]) == "non-voting"))
    seed, is_new = choose_seed(voters_first, keys, bool(task_vars.get("ansible_limit")))
    if is_new and roles.get(seed) == "non-voting":
        raise AnsibleActionFail(f"a new cluster needs a voter, but p2pos_member_role of {seed} is non-voting")
    new = [host for host, server in servers.items() if is_outside(server)]
    return {
        "is_new": is_new,
        "seed": seed,
        "outside": new,
        "joiners": [host for host, s in servers.items() if host != seed and (host in new or s["node_state"] == "stopped")],
        "roles": roles,
        "grants": any(any(values["grants"].values()) for values in settings.values()),
        "upgrades": order_upgrades(servers),
        "steps": {host: describe_steps(server, host == seed, removed) for host, server in servers.items()},
        "reference": reference,
        "current_key": servers[reference]["current_key"],
        "trusted_keys": trusted,
    }


class ActionModule(ActionBase):
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        try:
            return make_plan(task_vars)
        except AnsibleActionFail as error:  # Ansible would present it as a crash
            return {"failed": True, "msg": error.message}
