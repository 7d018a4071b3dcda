# SPDX-License-Identifier: Apache-2.0
"""Takes p2pos_removed_system_keys out of use. `step` selects one of these, which run in this order:

    check    changes nothing; returns `is_due`
    prepare  creates the files that NEW_KEYS lacks, if the cluster needs a new key; returns `key`, which will remain
    add      makes the task's server trust `key`
    sign     signs the membership and the revocations with it
    wait     waits until the task's server has both
    remove   removes the other keys from the task's server
    finish   moves the old key files aside, and those of NEW_KEYS into their place

Each step reads what is left to do from the servers and the files, so a run can resume any other. The variable names the
old key and not the new one, so that an outdated inventory cannot bring back a stolen key.
"""
import json
import os
import pathlib
import tempfile
import time
from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.parsing.vault import is_encrypted
from ansible.plugins.loader import action_loader

Signing: Any = action_loader.get("p2pos_signing", class_only=True)
Result = dict[str, Any]
NEW_KEYS = "new-keys"
RECORD = "removed-system-keys"  # tells a key that is gone from a mistyped one
KEY_FILES = ("system.key", "admin.key", "admin.proof")  # the proof is last, and thus marks an unfinished move


def sync_directory(path: pathlib.Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def write_file(path: pathlib.Path, content: bytes) -> None:
    """A key must be on the disk, and complete, before a server trusts it."""
    partial = path.with_name(f"{path.name}.partial")
    partial.touch(0o600)
    with partial.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    partial.rename(path)
    sync_directory(path.parent)
    sync_directory(path.parent.parent)


def move_file(path: pathlib.Path, directory: pathlib.Path) -> None:
    if not os.path.lexists(path):
        return
    if os.path.lexists(directory / path.name):
        raise AnsibleActionFail(f"cannot move {path}, because {directory / path.name} exists: move one of them away")
    directory.mkdir(0o700, exist_ok=True)
    path.rename(directory / path.name)


def find_key(status: Result, key: str) -> dict[str, Any]:
    return next((entry for entry in status["trust"]["system_keys"] if entry["public_key"] == key), {})


def is_signed(status: Result, key: str) -> bool:
    return find_key(status, key).get("state") == "current" and not status["trust"]["old_revocations"]


class ActionModule(Signing):
    purpose = "replacing the system key"

    # ---- the files on the control machine

    def read_record(self) -> set[str]:
        return set((self.keys / RECORD).read_text().split()) if (self.keys / RECORD).exists() else set()

    def has_proof(self, directory: pathlib.Path, key: str) -> bool:
        if not (directory / "admin.proof").exists():
            return False
        return self.try_locally("admin", "proof", "verify", "-", f"--system-pubkey={key}",
                                stdin=self.read_file(directory / "admin.proof")).returncode == 0

    def find_encrypted_key(self) -> pathlib.Path | None:
        paths = (directory / name for directory in (self.new, self.keys) for name in ("admin.key", "system.key"))
        return next((path for path in paths if path.is_file() and is_encrypted(path.read_bytes())), None)

    def generate_key(self, path: pathlib.Path) -> None:
        content = f"{self.run_locally(str(path), 'key', 'generate')}\n".encode()
        if model := self.find_encrypted_key():
            vault = self._loader._vault
            _, vault_id, secret = vault.decrypt_and_get_vault_id(model.read_bytes())
            content = vault.encrypt(content, secret, vault_id)
        write_file(path, content)

    def issue_proof(self, path: pathlib.Path) -> None:
        with tempfile.TemporaryDirectory() as public:
            self.run_locally(str(path), "admin", "new", f"--cluster={self.variables['p2pos__settings']['cluster']}",
                             f"--out={public}", "--force", system_key=self.read_file(self.new / "system.key"),
                             public_key=self.identify_key(self.new / "admin.key", "public_key"))
            write_file(path, pathlib.Path(public, "admin.proof").read_bytes())

    def check_new_key(self) -> str:
        """Returns the public key, or "" if it has yet to be generated."""
        if model := self.find_encrypted_key():
            self.read_file(model)
        if (self.new / "admin.key").exists():
            self.identify_key(self.new / "admin.key", "peer_id")
        has_proof = (self.new / "admin.proof").exists()
        if not has_proof and not (self.new / "system.key").exists():
            return ""
        key = self.identify_key(self.new / "system.key", "public_key")
        if key in self.removed | self.read_record():
            raise AnsibleActionFail(f"{self.new} has the removed system key {key}: move that directory away")
        if has_proof:
            self.check_admin(self.new, key)
        return key

    def find_directory(self, key: str) -> pathlib.Path:
        """The role must not spread a key only because one server names it."""
        for directory in (self.new, self.keys):
            if self.has_proof(directory, key):
                return directory
        raise AnsibleActionFail(f"{self.keys} needs a valid admin.proof from the cluster's current system key {key}")

    def check_keys(self) -> Result:
        trusted = self.plan["trusted_keys"]
        for key in sorted(self.removed - set(trusted) - self.read_record()):
            raise AnsibleActionFail(f"no member trusts {key}, and {self.keys / RECORD} does not list it: "
                                    "correct p2pos_removed_system_keys, or delete that entry")
        if self.removed.isdisjoint(trusted):
            is_due = self.has_proof(self.new, self.current)
            return {"is_due": is_due, "changed": is_due and self._task.check_mode}
        remaining = self.current
        if self.current in self.removed:
            remaining = self.check_new_key()
        else:
            self.find_directory(self.current)
        for key in sorted(set(trusted) - self.removed - {remaining}):
            raise AnsibleActionFail(f"{trusted[key]} also knows the system key {key}: add it to "
                                    f"p2pos_removed_system_keys, or put its system.key into {self.new}")
        return {"is_due": True}

    def prepare_keys(self) -> Result:
        self.keys.mkdir(0o700, parents=True, exist_ok=True)
        is_recorded = self.removed <= self.read_record()
        if not is_recorded:
            write_file(self.keys / RECORD, "".join(f"{k}\n" for k in sorted(self.removed | self.read_record())).encode())
        if self.current not in self.removed:
            return {"changed": not is_recorded, "key": self.current}
        self.new.mkdir(0o700, exist_ok=True)
        missing = [self.new / name for name in KEY_FILES if not os.path.lexists(self.new / name)]
        for path in missing:
            if path.suffix == ".key":
                self.generate_key(path)
            else:
                self.issue_proof(path)
        return {"changed": bool(missing) or not is_recorded, "key": self.check_new_key()}

    def move_keys(self) -> Result:
        if not self.has_proof(self.new, self.key):
            return {"changed": False}
        issued = json.loads(self.read_file(self.new / "admin.proof"))["valid_from"]
        old = self.keys / f"old-keys-{issued.replace(':', '')}"
        move_file(self.keys / "admin.bundle", old)
        for name in KEY_FILES:
            if os.path.lexists(self.new / name):
                move_file(self.keys / name, old)
                move_file(self.new / name, self.keys)
        if not any(self.new.iterdir()):
            self.new.rmdir()
        return {"changed": True}

    # ---- the task's server

    def read_status(self) -> Result:
        return json.loads(self.run_on_server("--json", "status"))

    def wait_until(self, what: str, is_done: Callable[[Result], bool]) -> None:
        deadline = time.monotonic() + self.timeout_s
        while not is_done(self.read_status()):
            if time.monotonic() >= deadline:
                raise AnsibleActionFail(f"timed out after {self.timeout_s} s (p2pos_timeout) waiting until {what}: "
                                        "see p2posctl status on this server, and run the playbook again")
            time.sleep(self.POLL_S)

    def remove_keys(self, states: tuple[str, ...] = ("old", "current", "new")) -> Result:
        local = {entry["public_key"] for entry in self.read_status()["trust"]["system_keys"]
                 if entry["local"] and entry["state"] in states}
        for key in sorted(local & self.removed):
            self.run_on_server("admin", "trust", "remove", key)
        return {"changed": bool(local & self.removed)}

    def add_key(self) -> Result:
        abandoned = self.remove_keys(("new",))  # they could fill the node's list
        added = json.loads(self.run_on_server("--json", "admin", "trust", "add", self.key))
        return {"changed": abandoned["changed"] or added["changed"]}

    def sign_membership(self) -> Result:
        if is_signed(self.read_status(), self.key):
            return {"changed": False}
        directory = self.find_directory(self.key)
        files = {"system_key": self.read_file(directory / "system.key"), **self.read_admin(directory)}
        self.wait_until("all members have announced the new key",
                        lambda status: find_key(status, self.key).get("count") == status["cluster"]["members"])
        for delay_s in self.RETRY_DELAYS_S:
            time.sleep(delay_s)
            signed = self.run_locally(f"cannot sign with the keys in {directory}", "admin", "rekey", "sign", "-", "--yes",
                                      stdin=self.run_on_server("admin", "rekey", "plan"), **files)
            result = self.try_on_server("admin", "rekey", "publish", "-", stdin=signed)
            if result["rc"] == 0:
                return {"changed": True}
            self.check_conflict(result)
        raise AnsibleActionFail(f"cannot publish the new key in {len(self.RETRY_DELAYS_S)} attempts: {result['stderr']}")

    def wait_for_signatures(self) -> Result:
        self.wait_until("the membership and the revocations are signed with the new key",
                        lambda status: is_signed(status, self.key))
        return {"changed": False}

    def perform_task(self) -> Result:
        self.new = self.keys / NEW_KEYS
        self.removed = set(self.variables["p2pos__settings"]["removed_system_keys"])
        self.plan = self.variables["p2pos__plan"]
        self.current = self.plan["current_key"]
        self.key = self._task.args.get("key")
        steps: dict[str, Callable[[], Result]] = {
            "check": self.check_keys, "prepare": self.prepare_keys, "add": self.add_key, "sign": self.sign_membership,
            "wait": self.wait_for_signatures, "remove": self.remove_keys, "finish": self.move_keys}
        try:
            return steps[self._task.args["step"]]()
        except OSError as error:
            raise AnsibleActionFail(f"cannot use p2pos_keys_dir: {error}") from None
