# SPDX-License-Identifier: Apache-2.0
"""Simulated servers, each with its own network, /etc, /var/lib, /run, /root and /usr/local, and p2pos installed.

Commands run as root in a shell on a terminal. A stub provides the parts of systemd that p2posd's unit needs. No
traffic leaves the host. Needs root.
"""
import os
import pathlib
import pty
import re
import select
import shutil
import struct
import tempfile
import termios
import time
from fcntl import ioctl
from typing import Any

from lib import sites
from p2pos import PATIENCE, Failed, Net, ctl, install_programs, read_status, run, wait_until

# The directories that are private to each server.
OWN = ("/etc", "/var/lib", "/run", "/root", "/usr/local")
ETC = ("passwd", "group", "nsswitch.conf", "hosts", "alternatives", "ld.so.cache", "ld.so.conf", "ld.so.conf.d", "ssl")
UID = 61234  # the service user
PROMPT = "<<<$?>>>"
SETTLE_S = PATIENCE / 3
# Commands that take a voter away or use a lease. Others do not wait for the voters, whose recovery takes a whole term.
NEEDS_VOTERS = re.compile(r"\b(stop|disable|restart|kill|drain|remove|leave|lease|lease_status|once|service)\b")

SUDO = '#!/bin/sh\nexec "$@"\n'
SCP = """#!/bin/sh
exec cp "SITE/${1%%:*}${1#*:}" "$2"
"""
SYSTEMCTL = """#!/bin/sh
# As p2posd.service: its user, its directories, ready when it answers.
pid=/run/p2posd.pid
# In a container, process 1 may never reap a zombie. A zombie has closed its files when only one thread is left.
is_running() {
  [ -f $pid ] && stat=$(cat "/proc/$(cat $pid)/stat" 2>/dev/null) || return 1
  set -- $stat
  [ "$3" != Z ] || [ "${20}" -gt 1 ]
}
stop() {
  [ -f $pid ] || return 0
  kill "$(cat $pid)"
  while is_running; do sleep 0.05; done
  rm $pid
}
start() {
  while is_running; do # it runs, or is about to end
    ! p2posctl rpc call rpc.hello >/dev/null 2>&1 || return 0
  done
  [ -f /etc/p2pos/config.json ] || exit 0
  install -d -o p2pos -g p2pos -m 0750 /var/lib/p2pos
  install -d -o p2pos -g p2pos /run/p2pos
  chown -R p2pos:p2pos /var/lib/p2pos
  capability=$(cat /etc/systemd/system/p2posd.service.d/*.conf 2>/dev/null | sed -n 's/^AmbientCapabilities=CAP_/+/p')
  grant=${capability:+--inh-caps=$capability --ambient-caps=$capability}
  setsid setpriv --reuid=p2pos --regid=p2pos --init-groups $grant p2posd >>/run/p2posd.log 2>&1 </dev/null &
  echo $! >$pid
  p2posctl --wait-daemon rpc call rpc.hello >/dev/null
}
case $1 in
  start | enable) start ;;
  stop | disable) stop ;;
  restart) stop; start ;;
  reload) p2posctl node reload ;;
  daemon-reload) ;;
  *) echo "systemctl: $1 is not needed here" >&2; exit 64 ;;
esac
"""


def link_or_copy(source: pathlib.Path, target: pathlib.Path) -> None:
    try:
        os.link(source.resolve(), target)
    except OSError:  # another file system
        shutil.copy(source, target)


class ShellServer(sites.Server):
    """Its files are created when they are first needed, because most sections of the manual leave servers unused."""

    def __init__(self, site: "ManualSite", slot: int) -> None:
        super().__init__(site, slot, name=f"web{slot + 1}")
        self.dir = site.dir / self.name
        self.shell: int | None = None
        self.pid = 0

    def create_files(self) -> None:
        self.dir.mkdir()
        for own in OWN:
            self.path(own).mkdir(parents=True)
        present = [path for name in ETC if (path := pathlib.Path("/etc", name)).exists()]
        run(["cp", "-RH", "--preserve=mode", *present, self.path("/etc")])
        for file, line in (("passwd", f"p2pos:x:{UID}:{UID}::/var/lib/p2pos:/usr/sbin/nologin"), ("group", f"p2pos:x:{UID}:")):
            others = [row for row in self.path(f"/etc/{file}").read_text().splitlines() if not row.startswith("p2pos:")]
            self.path(f"/etc/{file}").write_text("\n".join([*others, line, ""]))
        self.path("/etc/hostname").write_text(f"{self.name}\n")
        install_programs(self.path("/usr/local"), link_or_copy)
        for made, mode in (("/etc/p2pos", 0o750), ("/var/lib/p2pos", 0o750)):  # as packaging/tmpfiles.d creates them
            self.path(made).mkdir(mode)
            os.chown(self.path(made), 0 if made == "/etc/p2pos" else UID, UID)
        self.script("/usr/local/bin/sudo", SUDO)
        self.script("/usr/local/bin/systemctl", SYSTEMCTL)
        self.script("/usr/local/bin/scp", SCP.replace("SITE", str(self.dir.parent)))

    def path(self, there: str) -> pathlib.Path:
        if not self.dir.exists():
            self.create_files()
        return self.dir / there.lstrip("/")

    def script(self, there: str, text: str) -> None:
        self.path(there).parent.mkdir(parents=True, exist_ok=True)
        self.path(there).write_text(text)
        self.path(there).chmod(0o755)

    def terminal(self) -> int:
        """Returns the terminal of the server's shell, which keeps its state between commands."""
        if self.shell is None:
            mounts = "".join(f"mount --bind {self.path(own)} {own} && " for own in OWN)
            argv = ["ip", "netns", "exec", self.netns, "unshare", "--mount", "--uts", "/bin/sh", "-c",
                    f"{mounts} hostname {self.name} && cd /root && stty -echo && exec /bin/sh"]
            self.pid, self.shell = pty.fork()
            if self.pid == 0:
                os.environ.update(PATH="/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", HOME="/root", TERM="dumb", PS1=PROMPT)
                os.environ.pop("P2POS_SOCKET", None)
                os.environ["SSH_AUTH_SOCK"] = "/root/agent.sock"
                os.execvp(argv[0], argv)
            ioctl(self.shell, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 160, 0, 0))
            self.read("its shell")
        return self.shell

    def read(self, line: str) -> tuple[int, str]:
        """Reads up to the next prompt, answers every question with y, and declines a passphrase."""
        assert self.shell is not None
        output, until = "", time.monotonic() + 2 * PATIENCE
        while not (end := re.search(r"<<<(\d+)>>>$", output)):
            if time.monotonic() > until:
                raise Failed(f"{self.name}$ {line}\nnever ends:\n{output}")
            if select.select([self.shell], [], [], 0.2)[0]:
                output += os.read(self.shell, 65536).decode(errors="replace").replace("\r\n", "\n")
                if output.endswith("[y/N] "):
                    os.write(self.shell, b"y\n")
                    output += "y\n"
                elif output.endswith("(empty for none): "):
                    os.write(self.shell, b"\n")
                    output += "\n"
        return int(end[1]), output[:end.start()]

    def type(self, line: str) -> tuple[int, str]:
        """Runs a command line. Returns its exit code and terminal output."""
        os.write(self.terminal(), f"{line}\n".encode())
        return self.read(line)

    def do(self, line: str, fails: bool = False) -> str:
        code, output = self.type(line)
        if bool(code) != fails:
            raise Failed(f"{self.name}$ {line}\n{output}exit {code}\n{self.log()[-3000:]}")
        return output

    def end(self) -> None:
        if self.shell is not None:
            self.kill_processes()
            os.close(self.shell)
            os.waitpid(self.pid, 0)

    def log(self) -> str:
        log = self.path("/run/p2posd.log")
        return log.read_text() if log.exists() else ""

    def id_of(self, key: str) -> str:
        return str(ctl("--json", "key", "show-id", f"@{self.path(key)}", key=("show-id",)).json["peer_id"])

    def read_status(self) -> dict[str, Any] | None:
        """Returns None if p2posd is not running."""
        try:
            status: dict[str, Any] = read_status(self.dir / "run/p2pos/p2posd.sock")
        except (FileNotFoundError, ConnectionError):
            return None
        return status


def find_pending_change(status: dict[str, Any], running: dict[str, dict[str, Any]], with_voters: bool) -> str | None:
    """Describes what a node has not caught up with yet. `running` has the status of each running node by peer ID."""
    members = {member["peer_id"]: member for member in status["members"]}
    if not members.pop(status["node"]["peer_id"], None):
        return None
    for peer_id, member in members.items():
        other = running.get(peer_id)
        if (member["state"] == "online") != bool(other):
            return f"{peer_id} is shown as {member['state']}"
        if other and (other["cluster"]["snapshot"] or {}).get("hash") != status["cluster"]["snapshot"]["hash"]:
            return f"{peer_id} has a different snapshot"
        if other and not (member["transport"] and member["version"]):  # the version arrives with the name
            return f"the connection to {peer_id} or its metadata is missing"
    phase = status["lease_status"]["phase"]
    needed = len(members) + 1 if phase == "legacy" else status["cluster"]["quorum"]  # the first voter set needs all
    can_agree = len(members.keys() & running.keys()) + 1 >= needed
    return f"the voters are in phase {phase}" if with_voters and can_agree and phase != "agreed" else None


class ManualSite(sites.Site):
    """The servers web1, web2 and so on, on one network."""

    servers: list[ShellServer]

    def __init__(self, net: Net) -> None:
        super().__init__(net)
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="p2pos-site-"))
        self.joined = ""  # the most recently printed join string
        self.contact_invitation = ""  # the most recently printed one
        self.invited = "48075a597e72"  # the most recently printed invitation ID
        for slot in range(len(net.names)):
            ShellServer(self, slot)

    def __exit__(self, *_: object) -> None:
        for server in self.servers:
            server.end()
        shutil.rmtree(self.dir)

    def __getitem__(self, name: str) -> ShellServer:
        return {server.name: server for server in self.servers}[name]

    def fill_in(self, line: str) -> str:
        """Replaces the manual's placeholders for the join string, the invitation and the peer IDs."""
        line = line.replace("p2pos-join://…", self.joined).replace("48075a597e72", self.invited)
        line = line.replace("p2pos-contact://…", self.contact_invitation)
        for word, key in ("CAESIold", "system.key"), ("CAESInew", "next/system.key"):
            if word in line:
                line = line.replace(word, ctl("--json", "key", "show-id", f"@{self['web5'].path('/root') / key}").json["public_key"])
        line = re.sub(r"12D3KooWadmin", lambda _: self["web1"].id_of("/root/p2pos-demo/admin.key"), line)
        line = re.sub(r"12D3KooW(n\d)", lambda m: self["web1"].id_of(f"/root/{m[1]}/node.key"), line)
        return re.sub(r"12D3KooW(web\d)", lambda m: self[m[1]].id_of("/var/lib/p2pos/node.key"), line)

    def type(self, name: str, line: str, fails: bool = False) -> str:
        """Runs a command line from the manual and returns its output."""
        self.settle(with_voters=bool(NEEDS_VOTERS.search(line)))
        line = self.fill_in(line)
        if approval := re.match(r"(.*p2posctl .*)member approve ((?:(?:12D3KooW|web)\w+ )+)", line):
            for applicant in approval[2].split():  # a person would type slowly enough for the request to arrive
                self.wait(name, f"{approval[1]} member pending | grep -w {applicant}")
        if approval := re.match(r"(.*p2posctl .*)member approve --invite (\w+)", line):
            self.wait(name, f"{approval[1]} member pending | grep {approval[2]}")
        output = self[name].do(line, fails)
        if invitation := re.search(r"--invite (\w+)", output):
            self.invited = invitation[1]
        if join := re.search(r"p2pos-join://[\w-]+", output):
            self.joined = join[0]
        if contact_invitation := re.search(r"p2pos-contact://[\w-]+", output):
            self.contact_invitation = contact_invitation[0]
        return output

    def wait(self, name: str, line: str) -> None:
        """Repeats a command until it succeeds."""
        wait_until(f"{name}$ {line}", lambda: self[name].type(line)[0] == 0)

    def settle(self, with_voters: bool = True) -> None:
        """Waits for what happens while a person types the next command: the running members get the same snapshot,
        connect to each other, notice stopped members and agree on the lease voters.

        A procedure may pass through a state that cannot settle, so the next command decides whether the test fails.
        """
        pending: list[str] = []

        def is_settled() -> bool:
            running = {s["node"]["peer_id"]: s for server in self.servers if (s := server.read_status())}
            pending[:] = [f"{s['node']['name']}: {change}" for s in running.values()
                          if (change := find_pending_change(s, running, with_voters))]
            return not pending
        try:
            wait_until("the cluster has settled", is_settled, SETTLE_S)
        except Failed:
            print(f"the cluster has not settled after {SETTLE_S:.0f} s: {pending}")

    def form(self, cluster: str, size: int) -> str:
        """Forms a cluster of the first `size` servers and returns its join string."""
        first, *others = self.servers[:size]
        first.do(f"p2posctl init --cluster {cluster} && systemctl start p2posd")
        self.type("web1", f"p2posctl init --cluster {cluster}")
        for server in others:
            server.do(f"p2posctl join '{self.joined}' && systemctl start p2posd")
        if others:
            ids = " ".join(server.id_of("/var/lib/p2pos/node.key") for server in others)
            first.do(f"p2posctl member add {ids} --admin-key @/root/p2pos-{cluster}/admin.key --force --yes")
        for server in (first, *others):
            wait_until(f"{server} sees all", lambda s=server: (status := s.read_status()) and status["cluster"]["online"] == size)
        self.settle()
        return self.joined

