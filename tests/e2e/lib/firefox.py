# SPDX-License-Identifier: Apache-2.0
"""Debian's Firefox in a network namespace. Playwright needs a patched Firefox, so this uses Marionette, the browser's
own WebDriver protocol: JSON messages over TCP, each with a length prefix.
"""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import typing

from lib.abilities import SYSTEM_PATH, require_programs
from lib.certificates import Authority
from lib.name_server import WORKING
from lib.namespaces import open_socket
from p2pos import PATIENCE, Failed, run, wait_until

MARIONETTE_PORT = 2828
ENTER = "\ue007"
PREFERENCES = {
    "browser.download.folderList": 2,  # use browser.download.dir
    "browser.download.alwaysOpenPanel": False,
    "dom.ipc.processPrelaunch.enabled": False,
    "intl.accept_languages": "en-GB",
    "network.proxy.type": 0,
    "network.trr.mode": 5,  # the browser's own DNS over HTTPS is off
}
FIND = """const [selector, text] = arguments;
    return [...document.querySelectorAll(selector)].find((e) => e.getClientRects().length
        && e.innerText.replace(/\\s+/g, ' ').includes(text)) ?? null"""
RECORD_ERRORS = """window.errors = [];
    for (const type of ['error', 'unhandledrejection', 'securitypolicyviolation'])
        window.addEventListener(type, (e) => window.errors.push(`${type}: ${e.message ?? e.reason ?? e.blockedURI}`))"""


class Firefox:
    """A new profile that also trusts `authority`. Its only name server is the NameServer of the namespace, if any."""

    def __init__(self, netns: str, authority: Authority | None = None) -> None:
        require_programs("firefox-esr", "certutil")
        self.netns, self.authority = netns, authority

    def __enter__(self) -> "Firefox":
        with contextlib.ExitStack() as stack:
            self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-firefox-")))
            self.downloads = self.home / "downloads"
            self.start()
            stack.callback(self.stop)
            self.socket = stack.enter_context(wait_until("Firefox listens", self.connect, 3 * PATIENCE, pause=0.2))
            self.replies = stack.enter_context(self.socket.makefile("rb"))
            self.read_message()  # the greeting
            self.call("NewSession")
            self.cleanup = stack.pop_all()
        return self

    def __exit__(self, *exc: object) -> None:
        self.cleanup.close()

    def start(self) -> None:
        profile = self.home / "profile"
        profile.mkdir()
        self.downloads.mkdir()
        preferences = {**PREFERENCES, "browser.download.dir": str(self.downloads)}
        (profile / "user.js").write_text("".join(f'user_pref("{k}", {json.dumps(v)});\n' for k, v in preferences.items()))
        if self.authority:
            run(["certutil", "-d", f"sql:{profile}", "-N", "--empty-password"])
            run(["certutil", "-d", f"sql:{profile}", "-A", "-n", "test", "-t", "C,,", "-i", self.authority.path])
        (self.home / "resolv.conf").write_text(f"nameserver {WORKING}\n")
        # `ip netns exec` gives the command its own mount namespace.
        script = ("mount --bind resolv.conf /etc/resolv.conf && "
                  "exec firefox-esr --headless --marionette --no-remote --profile profile")
        with open(self.home / "log", "w") as log:
            self.proc = subprocess.Popen(["ip", "netns", "exec", self.netns, "sh", "-c", script], cwd=self.home,
                                         env={"PATH": SYSTEM_PATH, "HOME": str(self.home), "LANG": "C.UTF-8"},
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def stop(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.proc.pid, signal.SIGKILL)
        self.proc.wait()

    def connect(self) -> socket.socket | None:
        assert self.proc.poll() is None, f"Firefox has exited:\n{(self.home / 'log').read_text()}"
        connection = open_socket(self.netns, socket.AF_INET, socket.SOCK_STREAM)
        if connection.connect_ex(("127.0.0.1", MARIONETTE_PORT)):
            connection.close()
            return None
        connection.settimeout(3 * PATIENCE)
        return connection

    def read_message(self) -> typing.Any:
        length = b""
        while (byte := self.replies.read(1)) != b":":
            assert byte, f"Firefox has closed the connection:\n{(self.home / 'log').read_text()}"
            length += byte
        return json.loads(self.replies.read(int(length)))

    def call(self, command: str, **parameters: object) -> typing.Any:
        request = json.dumps([0, 1, f"WebDriver:{command}", parameters]).encode()
        self.socket.sendall(b"%d:%s" % (len(request), request))
        _, _, error, result = self.read_message()
        if error:
            raise Failed(f"{command}: {error['error']}: {error['message']}")
        return result

    def js(self, body: str, *arguments: object) -> typing.Any:
        """Runs the body of a function in the page, and returns its result."""
        return self.call("ExecuteScript", script=body, args=arguments)["value"]

    def open(self, address: str) -> None:
        self.call("Navigate", url=address)
        self.js(RECORD_ERRORS)

    def reload(self) -> None:
        self.call("Refresh")
        self.js(RECORD_ERRORS)

    def list_errors(self) -> list[str]:
        """Returns the uncaught exceptions and the violations of the Content-Security-Policy since the page was loaded."""
        return list(self.js("return window.errors"))

    def wait_for(self, what: str, probe: typing.Callable[[], object]) -> typing.Any:
        try:
            return wait_until(what, probe, pause=0.2)
        except Failed as e:
            raise Failed(f"{e}\nThe page shows: {self.js('return document.body.innerText')}") from None

    def sees(self, selector: str, text: str = "") -> typing.Any:
        """Waits until a visible element that matches the selector contains the text, and returns it."""
        return self.wait_for(f"{selector} with {text!r}", lambda: self.js(FIND, selector, text))

    def text(self, selector: str) -> str:
        return str(self.js("return arguments[0].innerText", self.sees(selector)))

    def use_element(self, command: str, script: str, arguments: list[str], **parameters: object) -> None:
        """Finds the element again for each attempt, because the page may replace it."""
        def attempt() -> bool:
            if element := self.js(script, *arguments):
                self.call(command, id=next(iter(element.values())), **parameters)
            return bool(element)
        self.wait_for(f"{command} on {arguments}", attempt)

    def click(self, selector: str, text: str = "") -> None:
        self.use_element("ElementClick", f"const e = (() => {{ {FIND} }})(); return e?.disabled ? null : e", [selector, text])

    def fill(self, selector: str, text: str) -> None:
        """Replaces the content of a field by typing."""
        self.use_element("ElementClear", FIND, [selector, ""])
        self.use_element("ElementSendKeys", FIND, [selector, ""], text=text)

    def choose_file(self, path: pathlib.Path) -> None:
        self.use_element("ElementSendKeys", "return document.querySelector(arguments[0])", ["[type=file]"], text=str(path))

    def wait_for_download(self, name: str, content: bytes) -> None:
        file = self.downloads / name
        self.wait_for(f"the download of {name}", lambda: file.exists() and file.read_bytes() == content)
