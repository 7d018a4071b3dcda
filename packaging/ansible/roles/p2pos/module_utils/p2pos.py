# SPDX-License-Identifier: Apache-2.0
"""What the modules that change a server share. Each has the parameter `timeout`, in seconds."""
import json
from typing import Any

from ansible.module_utils.basic import AnsibleModule

POLL_S = 0.5


def run_ctl(module: AnsibleModule, subject: str, *words: str, document: Any = None) -> dict[str, Any]:
    """Returns the result of a p2posctl command that reads `document`. An error fails the task, and names `subject`."""
    timeout = f"{module.params['timeout']}s"
    code, out, error = module.run_command(["p2posctl", "--json", f"--wait-daemon={timeout}", f"--timeout={timeout}", *words],
                                          data=None if document is None else json.dumps(document, indent=2))
    if code != 0:
        module.fail_json(msg=f"{subject}: {read_error(out.strip() or error)}")
    return json.loads(out)


def read_error(output: str) -> str:
    try:
        return json.loads(output)["error"]["message"]
    except (ValueError, KeyError):
        return output


def make_diff(title: str, before: Any, after: Any) -> dict[str, str]:
    """Returns what --diff shows for two JSON values. None stands for a missing one."""
    old, new = ("" if value is None else json.dumps(value, indent=2, sort_keys=True) + "\n"
                for value in (before, after))
    return {"before_header": title, "after_header": title, "before": old, "after": new}
