# SPDX-License-Identifier: Apache-2.0
"""Checks the variables of one server, on the control machine. p2posctl judges the values that it will get later."""
import difflib
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

SPECIFICATION = pathlib.Path(__file__).parents[1] / "meta/argument_specs.yml"
SERVICE_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,63}")
VARIABLE_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
PUBLIC_KEY = re.compile(r"CAESI[A-Za-z0-9+/]{43}")
HOOK_DIRECTORIES = {"notify_hooks": "/etc/p2pos/notify.d", "state_hooks": "/etc/p2pos/hooks.d"}


def run(subject: str, *argv: str, directory: str | None = None) -> str:
    try:
        done = subprocess.run(argv, cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    except OSError as error:
        raise AnsibleActionFail(f"{subject}: {error}") from None
    if done.returncode != 0:
        cause = done.stderr.strip().partition("\n")[0].removeprefix("p2posctl: ")
        raise AnsibleActionFail(f"{subject}: {cause}")
    return done.stdout


def check_names(names: list[str], known: list[str]) -> None:
    for name in sorted(set(names) - set(known)):
        similar = difflib.get_close_matches(name, known, n=1, cutoff=0.8)
        raise AnsibleActionFail(f"{name} is not a variable of this role" + (f"; did you mean {similar[0]}?" if similar else ""))


def check_values(args: dict[str, Any]) -> None:
    """Ansible's own check also accepts what it could convert, but it does not convert the variable."""
    for name, kind, text in (("listen", list, "a list"), ("removed_services", list, "a list"), ("services", dict, "a mapping"),
                             ("metrics", dict, "a mapping"), ("notify_environment", dict, "a mapping"),
                             ("notify_hooks", dict, "a mapping"), ("state_hooks", dict, "a mapping"),
                             ("notify_overrides", dict, "a mapping"), ("removed_system_keys", list, "a list"),
                             ("hook_states", list, "a list"), ("removed_hooks", list, "a list"),
                             ("tags", dict, "a mapping"), ("removed_tags", list, "a list"),
                             ("cluster", str, "a string"), ("package", str, "a string"), ("repository", str, "a string")):
        if not isinstance(args[name], kind):
            raise AnsibleActionFail(f"p2pos_{name} must be {text}")
    if int(args["timeout"]) < 1:
        raise AnsibleActionFail("p2pos_timeout must be at least 1")
    if not all(PUBLIC_KEY.fullmatch(str(key)) for key in args["removed_system_keys"]):  # it may be a private key
        raise AnsibleActionFail("p2pos_removed_system_keys must list public keys, as p2posctl admin trust list shows them")
    if args["package"] and args["repository"]:
        raise AnsibleActionFail("set only one of p2pos_package and p2pos_repository")
    for name in (*args["services"], *args["removed_services"]):
        if not isinstance(name, str) or not SERVICE_NAME.fullmatch(name):
            raise AnsibleActionFail(f"'{name}' is not a valid service name: use a string of A-Z a-z 0-9 . _ -")
        if name in args["services"] and name in args["removed_services"]:
            raise AnsibleActionFail(f"{name} is in both p2pos_services and p2pos_removed_services")


def read_tags(args: dict[str, Any]) -> dict[str, str]:
    for key, value in args["tags"].items():
        if value is None or isinstance(value, (bool, float, list, dict)):  # YAML reads `no` as False, and 1.10 as 1.1
            raise AnsibleActionFail(f"p2pos_tags.{key} must be a string: put it in quotes")
    tags = {str(key): str(value) for key, value in args["tags"].items()}
    for key in map(str, args["removed_tags"]):
        if not SERVICE_NAME.fullmatch(key):
            raise AnsibleActionFail(f"p2pos_removed_tags: '{key}' is not the key of a tag, such as role")
        if key in tags:
            raise AnsibleActionFail(f"{key} is in both p2pos_tags and p2pos_removed_tags")
    return tags


def try_values(ctl: str, args: dict[str, Any]) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        run("p2pos_cluster", ctl, "init", f"--cluster={args['cluster']}", "--data-dir=cluster", directory=scratch)
        if args["listen"]:
            run("p2pos_listen", ctl, "init", "--no-cluster", "--data-dir=node", *(f"--listen={a}" for a in args["listen"]),
                directory=scratch)
        if args["metrics"]:
            pathlib.Path(scratch, "metrics").write_text(json.dumps({"metrics": args["metrics"]}, default=str))
            run("p2pos_metrics", ctl, "config", "apply", "metrics", "--file=cluster/config.json", "--dry-run",
                directory=scratch)
        if tags := read_tags(args):
            pathlib.Path(scratch, "tags").write_text(json.dumps({"node": {"tags": tags}}))
            run("p2pos_tags", ctl, "config", "apply", "tags", "--file=cluster/config.json", "--dry-run", directory=scratch)
        for name, definition in args["services"].items():
            file = pathlib.Path(scratch, f"{name}.json")
            file.touch(0o600)
            file.write_text(json.dumps(definition, default=str))  # str() decrypts a value from Ansible Vault
            run(f"p2pos_services.{name}", ctl, "service", "export", name, "--dir=.", directory=scratch)


def resolve(path: str) -> pathlib.Path:
    return pathlib.Path(str(path)).expanduser().absolute()


def check_environment(subject: str, environment: Any) -> None:
    if not isinstance(environment, dict):
        raise AnsibleActionFail(f"{subject} must be a mapping")
    for name in environment:
        if not VARIABLE_NAME.fullmatch(str(name)):
            raise AnsibleActionFail(f"{subject}: '{name}' is not a valid variable name")


def check_hook_names(args: dict[str, Any]) -> None:
    for name in (*args["notify_hooks"], *args["state_hooks"], *args["removed_hooks"]):
        if not isinstance(name, str) or not SERVICE_NAME.fullmatch(name):
            raise AnsibleActionFail(f"'{name}' is not a valid hook name: use a string of A-Z a-z 0-9 . _ -")
    check_environment("p2pos_notify_environment", args["notify_environment"])
    for name, environment in args["notify_overrides"].items():
        if name not in args["notify_hooks"]:
            raise AnsibleActionFail(f"{name} is in p2pos_notify_overrides, but not in p2pos_notify_hooks")
        check_environment(f"p2pos_notify_overrides.{name}", environment)


def find_hook_files(args: dict[str, Any]) -> dict[str, str]:
    """Maps each hook's path on the server to its path on the control machine."""
    files = {}
    for kind, directory in HOOK_DIRECTORIES.items():
        for name, path in args[kind].items():
            if name in args["removed_hooks"]:
                raise AnsibleActionFail(f"{name} is in both p2pos_{kind} and p2pos_removed_hooks")
            if not resolve(path).is_file():
                raise AnsibleActionFail(f"p2pos_{kind}.{name}: the control machine has no file {resolve(path)}")
            files[f"{directory}/{name}"] = str(resolve(path))
    return files


def read_package(path: pathlib.Path) -> dict[str, str]:
    fields = run("p2pos_package", "dpkg-deb", "--show", "--showformat=${Package} ${Version} ${Architecture}", str(path))
    name, version, architecture = fields.split()
    if name != "p2pos":
        raise AnsibleActionFail(f"p2pos_package: {path} is the package {name}")
    return {"path": str(path), "version": version, "architecture": architecture}


def read_repository_key(name: str) -> list[str]:
    lines = resolve(name).read_text(errors="replace").strip().splitlines() if resolve(name).is_file() else []
    if lines[:1] != ["-----BEGIN PGP PUBLIC KEY BLOCK-----"]:
        raise AnsibleActionFail(f"p2pos_repository_key must name a copy of the repository's p2pos.asc, not '{name}'")
    return lines


def check_settings(args: dict[str, Any], specification: dict[str, Any]) -> dict[str, Any]:
    check_names(args["names"], list(specification["argument_specs"]["main"]["options"]))
    check_values(args)
    check_hook_names(args)
    found = shutil.which(args["ctl"])
    if not found:
        raise AnsibleActionFail(f"the control machine has no {args['ctl']}: install p2pos there, or set p2pos_ctl")
    ctl = str(resolve(found))
    try_values(ctl, args)
    return {
        "ctl": ctl,
        "cluster": args["cluster"],
        "keys_dir": str(resolve(args["keys_dir"])),
        "member_role": args["member_role"],
        "grants": {"tags": read_tags(args), "removed_tags": [str(key) for key in args["removed_tags"]],
                   "services": list(args["services"])},
        "may_replace": args["replace"],
        "removed_system_keys": sorted(str(key) for key in args["removed_system_keys"]),
        "hook_files": find_hook_files(args),
        "package": read_package(resolve(args["package"])) if args["package"] else {},
        "repository_key": read_repository_key(args["repository_key"]) if args["repository"] else [],
    }


class ActionModule(ActionBase):
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        try:
            return check_settings(self._task.args, self._loader.load_from_file(str(SPECIFICATION)))
        except AnsibleActionFail as error:  # Ansible would present it as a crash
            return {"failed": True, "msg": error.message}
