# SPDX-License-Identifier: Apache-2.0
"""The base class of the actions that read private keys. It is a plugin because a role's plugins cannot import its files.

A key is never a variable, an argument or a result, so Ansible cannot log it. It is decrypted in memory, and p2posctl
reads it from there.
"""
import contextlib
import ctypes
import os
import pathlib
import shutil
import subprocess
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import lookup_loader

MFD_CLOEXEC = 1


def create_memory_file(name: str) -> int:
    """Python has no os.memfd_create() if it was built for an old C library, as those of Conda and uv are."""
    descriptor = ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), MFD_CLOEXEC)
    if descriptor < 0:
        raise AnsibleActionFail(f"cannot create a file in memory: {os.strerror(ctypes.get_errno())}")
    return descriptor


def check_agent(path: pathlib.Path, public_key: str) -> None:
    loaded = subprocess.run(["ssh-add", "-L"], capture_output=True, text=True, check=False).stdout
    if public_key.split()[1] not in loaded.split():
        raise AnsibleActionFail(f"{path} is an SSH public key, but ssh-agent does not have it: load it with ssh-add")


class ActionModule(ActionBase):
    RETRY_DELAYS_S = (0, 1, 2, 4, 8)  # before each attempt to publish; the task fails after the last
    POLL_S = 2
    purpose: str  # for errors: what needs the keys

    def read_file(self, path: pathlib.Path) -> str:
        """The lookup `unvault` and the loader's get_real_file() would write the clear text to a temporary file."""
        if not path.is_file():
            raise AnsibleActionFail(f"{self.purpose} needs {path} on the control machine (p2pos_keys_dir)")
        lookup = lookup_loader.get("ansible.builtin.file", loader=self._loader, templar=self._templar)
        try:
            return lookup.run([str(path)], variables=self.variables)[0]
        except AnsibleError as error:
            raise AnsibleActionFail(
                f"cannot read {path}; if it is encrypted, give its vault password: {error}") from None

    def try_locally(self, *words: str, stdin: str = "", **files: str) -> subprocess.CompletedProcess[str]:
        """An argument such as admin_key=TEXT becomes --admin-key=@FILE, with a file that exists only in memory."""
        argv = [self.variables["p2pos__settings"]["ctl"], *words]
        descriptors = []
        with contextlib.ExitStack() as stack:
            for option, text in files.items():
                file = stack.enter_context(open(create_memory_file(option), "w", encoding="utf-8"))
                os.fchmod(file.fileno(), 0o600)
                print(text, file=file, flush=True)
                descriptors.append(file.fileno())
                argv.append(f"--{option.replace('_', '-')}=@/dev/fd/{file.fileno()}")
            return subprocess.run(argv, input=stdin, pass_fds=descriptors, capture_output=True, text=True, check=False)

    def run_locally(self, subject: str, *words: str, stdin: str = "", **files: str) -> str:
        done = self.try_locally(*words, stdin=stdin, **files)
        if done.returncode != 0:
            raise AnsibleActionFail(f"{subject}: {(done.stderr or done.stdout).strip()}")
        return done.stdout.strip()

    def try_on_server(self, *words: str, stdin: str | None = None) -> dict[str, Any]:
        argv = ["p2posctl", f"--wait-daemon={self.timeout_s}s", f"--timeout={self.timeout_s}s", *words]
        result = self._execute_module("ansible.legacy.command", {"argv": argv, "stdin": stdin},
                                      task_vars=self.variables)
        if "stderr" not in result:
            raise AnsibleActionFail(f"cannot run p2posctl: {result.get('msg')}")
        return result

    def run_on_server(self, *words: str) -> str:
        result = self.try_on_server(*words)
        if result["rc"] != 0:
            raise AnsibleActionFail(result["stderr"] or result["stdout"] or result["msg"])
        return result["stdout"]

    def identify_key(self, path: pathlib.Path, field: str) -> str:
        """Fails if the key is invalid, or is missing from ssh-agent."""
        text = self.read_file(path)
        value = self.run_locally(str(path), "key", "show-id", "-", f"--field={field}", stdin=text)
        if text.startswith("ssh-") and shutil.which("ssh-add"):
            check_agent(path, text)
        return value

    def read_admin(self, directory: pathlib.Path) -> dict[str, str]:
        return {f"admin_{kind}": self.read_file(directory / f"admin.{kind}") for kind in ("key", "proof")}

    def check_admin(self, directory: pathlib.Path, system_key: str) -> None:
        key, proof = directory / "admin.key", directory / "admin.proof"
        peer_id = self.identify_key(key, "peer_id")
        verdict = self.run_locally(f"{proof} is not valid for this cluster", "admin", "proof", "verify", "-",
                                   f"--system-pubkey={system_key}", stdin=self.read_file(proof))
        if peer_id not in verdict:
            raise AnsibleActionFail(f"{proof} is for another key than {key}")

    def try_publishing(self, *plan_options: str) -> dict[str, Any]:
        return self.try_signing(self.run_on_server("member", "plan", *plan_options))

    def try_signing(self, draft: str) -> dict[str, Any]:
        """Signs the draft, and returns the result of publishing it."""
        signed = self.run_locally(f"cannot sign with {self.keys}/admin.key", "member", "sign", "-", stdin=draft,
                                  **self.read_admin(self.keys))
        return self.try_on_server("member", "publish", "-", stdin=signed)

    def check_conflict(self, result: dict[str, Any]) -> None:
        """Fails unless a new plan may succeed. Earlier releases report a changed base with the status 1."""
        if result["rc"] != os.EX_TEMPFAIL and "base changed" not in result["stderr"]:
            raise AnsibleActionFail(f"cannot publish the membership: {result['stderr'] or result['msg']}")

    def perform_task(self) -> dict[str, Any]:
        raise NotImplementedError

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        self.variables = task_vars
        self.keys = pathlib.Path(task_vars["p2pos__settings"]["keys_dir"])
        self.timeout_s = int(self._task.args["timeout"])
        try:
            return self.perform_task()
        except AnsibleActionFail as error:  # Ansible would present it as a crash
            return {"failed": True, "msg": error.message}
