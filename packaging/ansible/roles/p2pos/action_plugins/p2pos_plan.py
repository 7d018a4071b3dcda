# SPDX-License-Identifier: Apache-2.0
"""Compares all servers with the inventory, on the control machine, and decides what the run does.

The result has:
    is_new    whether the cluster must be created
    seed      the server that publishes membership changes
    outside   the servers that are known not to be members
    joiners   the other servers that are not known to be members
    upgrades  the servers to upgrade, in order
    steps     for each server, the above in words
"""
import pathlib
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

ByHost = dict[str, dict[str, Any]]
FIRST_VERSION_WITH_FILES = "20261228"  # of `service add NAME -`


def check_play(variables: dict[str, Any]) -> None:
    absent = [host for host in variables["ansible_play_hosts_all"] if host not in variables["ansible_play_batch"]]
    if absent:
        raise AnsibleActionFail(f"{', '.join(absent)} failed, or the play has `serial`; leave servers out only with --limit")


def check_equal(subject: str, values: dict[str, str]) -> None:
    examples = {value: host for host, value in values.items() if value}
    if len(examples) > 1:
        raise AnsibleActionFail(f"{subject} differs: " + ", ".join(f"{host} has {value}" for value, host in examples.items()))


def check_servers(servers: ByHost, settings: ByHost) -> None:
    for name in ("cluster", "keys_dir"):
        check_equal(f"p2pos_{name}", {host: values[name] for host, values in settings.items()})
    names: dict[str, str] = {}
    for host, server in servers.items():
        if server["cluster"] not in ("", settings[host]["cluster"]):
            raise AnsibleActionFail(f"{host} belongs to the cluster {server['cluster']}, but p2pos_cluster is {settings[host]['cluster']}")
        if (other := names.setdefault(server["name"].lower(), host)) != host:
            raise AnsibleActionFail(f"{other} and {host} are the same server, or both have the host name {server['name']}")
        if settings[host]["has_services"] and (server["new_version"] or server["version"]) < FIRST_VERSION_WITH_FILES:
            raise AnsibleActionFail(f"p2pos on {host} is too old for p2pos_services: upgrade it with p2pos_upgrade")
    check_equal("the system key of the cluster", {host: server["system_pubkey"] for host, server in servers.items()})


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


def describe_steps(server: dict[str, Any], is_founder: bool) -> list[str]:
    steps = {
        f"{'upgrade to' if server['version'] else 'install'} p2pos {server['new_version']}": server["new_version"],
        "finish an interrupted upgrade": server["is_interrupted"],
        "start p2posd": server["node_state"] == "stopped",
        "create the cluster" if is_founder else "join the cluster": is_outside(server),
    }
    return [text for text, is_due in steps.items() if is_due]


def make_plan(task_vars: dict[str, Any]) -> dict[str, Any]:
    check_play(task_vars)
    servers, settings = ({host: task_vars["hostvars"][host][name] for host in task_vars["ansible_play_batch"]}
                         for name in ("p2pos__server", "p2pos__settings"))
    check_servers(servers, settings)
    own = settings[task_vars["inventory_hostname"]]
    keys = pathlib.Path(own["keys_dir"])
    seed, is_new = choose_seed(servers, keys, bool(task_vars.get("ansible_limit")))
    new = [host for host, server in servers.items() if is_outside(server)]
    return {
        "is_new": is_new,
        "seed": seed,
        "outside": new,
        "joiners": [host for host, s in servers.items() if host != seed and (host in new or s["node_state"] == "stopped")],
        "upgrades": order_upgrades(servers),
        "steps": {host: describe_steps(server, host == seed) for host, server in servers.items()},
    }


class ActionModule(ActionBase):
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        try:
            return make_plan(task_vars)
        except AnsibleActionFail as error:  # Ansible would present it as a crash
            return {"failed": True, "msg": error.message}
