# SPDX-License-Identifier: Apache-2.0
"""Reads the state of p2pos on a server, and finds the version to install. It changes nothing."""
import json
import pathlib
import shutil
import socket
import tempfile
from typing import Any

from ansible.module_utils.basic import AnsibleModule

CONFIG = pathlib.Path("/etc/p2pos/config.json")


def ask(module: AnsibleModule, *words: str) -> dict[str, Any]:
    """Returns the result of a p2posctl command, which is empty if p2pos is not installed or does not run."""
    if not shutil.which("p2posctl"):
        return {}
    code, out, _ = module.run_command(["p2posctl", "--json", *words])
    return json.loads(out) if code == 0 else {}


def read_trust(module: AnsibleModule, config: dict[str, Any], status: dict[str, Any]) -> dict[str, Any]:
    """A stopped node does not tell which of its keys is current, so the oldest stands for it."""
    keys = (config.get("system_pubkey") or "").replace(",", " ").split()
    trust = status.get("trust", {})
    reported = trust.get("system_keys", [])
    current = [entry["public_key"] for entry in reported if entry["state"] == "current"]
    snapshot = ask(module, "member", "export").get("snapshot", {}) if trust else {}
    return {
        "system_keys": sorted({*keys, *(entry["public_key"] for entry in reported if entry["local"])}),
        "current_key": next(iter(current + keys), ""),
        "keys_of_members": [entry["public_key"] for entry in reported],
        "can_rekey": bool(trust),
        "has_old_revocations": trust.get("old_revocations", False),
        "reset_number": snapshot.get("reset", {}).get("number", 0),
    }


def read_node(module: AnsibleModule) -> dict[str, Any]:
    try:
        config = json.loads(CONFIG.read_bytes()) if CONFIG.exists() else {}
    except (OSError, ValueError) as error:
        module.fail_json(msg=f"cannot read {CONFIG}: {error}")
    status = ask(module, "status")
    node = status.get("node", {})
    services = ask(module, "service", "list").get("services", [])
    return {
        "version": ask(module, "version").get("version", ""),
        "cluster": config.get("cluster_id", "") if config.get("system_pubkey") else "",
        **read_trust(module, config, status),
        "name": node.get("name") or config.get("node", {}).get("name") or socket.gethostname(),
        "peer_id": node.get("peer_id", ""),
        "node_state": node.get("state", "stopped"),
        "is_drained": bool(node.get("drained_at")),
        "members": [{key: member[key] for key in ("peer_id", "name", "state")} | {"voting": member.get("voting", True)}
                    for member in status.get("members", [])],
        "held": [s["service"] for s in services if s["holder"] == node.get("peer_id")],
        "is_only_candidate": any(s["holder"] == node.get("peer_id") and len(s["candidates"]) == 1 for s in services),
    }


def query_repository(module: AnsibleModule) -> str:
    """Verifies the repository and returns its newest version, without touching the server's package lists."""
    version = module.run_command(["apt-get", "--version"])[1].split()[1]
    if module.run_command(["dpkg", "--compare-versions", version, "lt", "2.3.10"])[0] == 0:  # it cannot embed a key
        module.fail_json(msg=f"p2pos_repository needs APT 2.3.10, but this server has {version}: use p2pos_package")
    with tempfile.TemporaryDirectory() as directory:
        top = pathlib.Path(directory)
        top.chmod(0o755)  # apt downloads as its own user
        (top / "lists/partial").mkdir(parents=True)
        (top / "p2pos.sources").write_text(module.params["source"])
        options = [f"-o{option}" for option in (
            "Dir::Etc::SourceList=/dev/null", f"Dir::Etc::SourceParts={top}", f"Dir::State::Lists={top}/lists",
            "Dir::State::status=/dev/null", f"Dir::Cache={top}", "APT::Update::Error-Mode=any", "APT::Default-Release=")]
        code, _, error = module.run_command(["apt-get", *options, "-qq", "update"])
        if code != 0:
            module.fail_json(msg=f"cannot use p2pos_repository with p2pos_repository_key: {error.strip()}")
        rows = module.run_command(["apt-cache", *options, "madison", "p2pos"])[1]
    if "|" not in rows:
        module.fail_json(msg="p2pos_repository has no package for the architecture of this server")
    return rows.split("|")[1].strip()


def find_offered_version(module: AnsibleModule) -> str:
    package = module.params["package"]
    if not package and not module.params["source"]:
        module.fail_json(msg="to install or upgrade p2pos, set p2pos_package or p2pos_repository")
    if not shutil.which("apt-get"):
        module.fail_json(msg="apt-get is missing: install p2pos with install.sh, and set no package or repository")
    if not package:
        return query_repository(module)
    architecture = module.run_command(["dpkg", "--print-architecture"])[1].strip()
    if package["architecture"] != architecture:
        module.fail_json(msg=f"p2pos_package is for {package['architecture']}, but this server is {architecture}")
    return package["version"]


def is_upgrade(module: AnsibleModule, offered: str) -> bool:
    code, installed, _ = module.run_command(["dpkg-query", "-W", "-f", "${Version}", "p2pos"], expand_user_and_vars=False)
    if code != 0 or not installed:
        module.fail_json(msg="p2pos_upgrade: p2pos was not installed from a package here; upgrade it with install.sh, "
                         "or install the package once with apt, which keeps the node")
    if module.run_command(["dpkg", "--compare-versions", offered, "lt", installed])[0] == 0:
        module.fail_json(msg=f"p2pos_upgrade: the offered version {offered} is older than the installed {installed}, "
                         "and the role does not downgrade; see 'Downgrade' in docs/guides/older-versions.md")
    return module.run_command(["dpkg", "--compare-versions", offered, "gt", installed])[0] == 0


def read_installation(module: AnsibleModule, is_installed: bool) -> dict[str, Any]:
    source, file = module.params["source"].strip(), pathlib.Path(module.params["source_file"])
    is_outdated = bool(source) and not (file.exists() and file.read_text().strip() == source)
    offered = find_offered_version(module) if is_outdated or not is_installed or module.params["upgrade"] else ""
    is_wanted = not is_installed or (module.params["upgrade"] and is_upgrade(module, offered))
    return {
        "is_source_outdated": is_outdated,
        "new_version": offered if is_wanted else "",
        "is_interrupted": pathlib.Path(module.params["drain_file"]).exists(),
    }


def main() -> None:
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "source": {"type": "str"}, "source_file": {"type": "path"}, "drain_file": {"type": "path"},
        "package": {"type": "dict"}, "upgrade": {"type": "bool"}})
    if not pathlib.Path("/run/systemd/system").is_dir():
        module.fail_json(msg="systemd does not run on this server")
    result = read_node(module)
    result |= read_installation(module, bool(result["version"]))
    module.exit_json(changed=False, **result)


if __name__ == "__main__":
    main()
