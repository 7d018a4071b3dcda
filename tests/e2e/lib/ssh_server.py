# SPDX-License-Identifier: Apache-2.0
"""A real sshd in front of a node, and an admin's machine that reaches it as `web1`. Needs root.

sshd listens on loopback in its own network namespace, and has its own users. The admin is an unprivileged user who
cannot open the node's socket.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from lib.abilities import require_programs
from lib.servers import link_or_copy
from p2pos import BUILD, PATIENCE, Answer, Node, run, wait_until

ADMIN_UID = 61301
USERS = {"root": (0, 0), "sshd": (61300, 61300), "admin": (ADMIN_UID, ADMIN_UID), "reader": (61302, 65534),
         "outsider": (61303, 61303), "deploy": (61304, 61304), "alice": (61305, 61305)}
SSHD_CONFIG = """ListenAddress 127.0.0.1
HostKey {dir}/host_key
AuthorizedKeysFile {dir}/id.pub
AuthenticationMethods publickey
StrictModes no
PidFile none
ForceCommand . {dir}/login; eval "$SSH_ORIGINAL_COMMAND"
SetEnv PATH={dir}/server P2POS_SOCKET={socket}
"""
# The last two settings suit interactive logins, and would break the connection if they applied to it.
SSH_CONFIG = """HostName 127.0.0.1
User root
IdentityFile {dir}/id
UserKnownHostsFile {dir}/known_hosts
KexAlgorithms curve25519-sha256
RequestTTY force
RemoteCommand tmux
"""
# Every login needs the password again, and sudo writes nothing outside the namespaces.
SUDOERS = """Defaults secure_path="{dir}/server", env_keep+=P2POS_SOCKET, timestamp_timeout=0, use_pty
Defaults !fqdn, !lecture, !syslog, !mailerpath
deploy ALL=(ALL) NOPASSWD: ALL
alice ALL=(ALL) ALL
"""
SUDO_PAM = "auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so\n"
RECORDER = """#!/bin/bash
{{ echo "$@"; export -p; }} >>{dir}/received
exec {dir}/client/p2posctl "$@" < <(exec /usr/bin/tee -a {dir}/received 2>/dev/null)
"""
NAMESPACE = """ip link set lo up && mount --bind "$0/passwd" /etc/passwd && mount -t tmpfs -o mode=755 none /run &&
mkdir -m 755 /run/sshd && echo ready && exec cat"""


def end_processes(namespace: str) -> None:
    """A session can outlast its command and sshd, and would then write into the directory while that is deleted."""
    def kill_all() -> list[int]:
        killed = []
        for link in (pathlib.Path("/proc", pid, "ns/net") for pid in os.listdir("/proc") if pid.isdigit()):
            with contextlib.suppress(OSError):
                if os.readlink(link) == namespace:
                    killed.append(int(link.parts[2]))
                    os.kill(killed[-1], signal.SIGKILL)
        return killed
    wait_until("the sessions have ended", lambda: not kill_all())


class SshServer(contextlib.ExitStack):
    def __init__(self, node: Node) -> None:
        super().__init__()
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-ssh-")))
        self.home = self.dir / "home"
        self.create_files(node)
        holder = self.enter_context(subprocess.Popen(["unshare", "--net", "--mount", "sh", "-c", NAMESPACE, self.dir],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert holder.stdout
        assert holder.stdout.readline() == b"ready\n"
        self.enter = ["nsenter", f"--target={holder.pid}", "--net", "--mount"]
        self.callback(end_processes, os.readlink(f"/proc/{holder.pid}/ns/net"))
        self.start_sshd()
        self.callback(self.stop_sshd)

    def write(self, name: str, text: str, mode: int = 0o755) -> None:
        (self.dir / name).write_text(text)
        (self.dir / name).chmod(mode)

    def create_files(self, node: Node) -> None:
        d = self.dir
        for folder in (d, d / "client", d / "server"):
            folder.mkdir(exist_ok=True)
            folder.chmod(0o755)
        for key in ("host_key", "id"):
            run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", d / key])
        shutil.copytree(node.dir / "admin", self.home)
        for path in (d / "id", self.home, *self.home.iterdir()):
            os.chown(path, ADMIN_UID, ADMIN_UID)
        for name in ("p2posctl", "p2pos-supervisor"):
            link_or_copy(BUILD / name, d / "client" / name)
        self.write("passwd", "".join(f"{name}:*:{uid}:{gid}::/:/bin/sh\n" for name, (uid, gid) in USERS.items()))
        self.write("known_hosts", "127.0.0.1 " + (d / "host_key.pub").read_text())
        self.write("sshd_config", SSHD_CONFIG.format(dir=d, socket=node.socket))
        self.write("ssh_config", SSH_CONFIG.format(dir=d))
        self.write("client/ssh", f'#!/bin/sh\necho $$ >>{d}/logins\nexec /usr/bin/ssh -F {d}/ssh_config "$@"\n')
        self.write("server/p2posctl", RECORDER.format(dir=d))
        for name in ("login", "logins", "received"):
            self.write(name, "", 0o666)

    def enable_sudo(self, password: str) -> None:
        """Lets `deploy` use sudo without a password, and `alice` with this one."""
        hashed = run(["openssl", "passwd", "-6", password]).out.strip()
        self.write("passwd", (self.dir / "passwd").read_text().replace("alice:*", f"alice:{hashed}"))
        self.write("sudoers", SUDOERS.format(dir=self.dir), 0o440)
        self.write("pam", SUDO_PAM, 0o644)
        for name, target in ("sudoers", "/etc/sudoers"), ("pam", "/etc/pam.d/sudo"):
            run([*self.enter, "mount", "--bind", self.dir / name, target])
        (self.dir / "server/sudo").symlink_to("/usr/bin/sudo")

    def start_sshd(self) -> None:
        require_programs("sshd")
        log = self.dir / "sshd.log"
        log.write_text("")
        self.sshd = subprocess.Popen([*self.enter, "/usr/sbin/sshd", "-D", "-E", log, "-f", self.dir / "sshd_config"])
        wait_until("sshd listens", lambda: "Server listening" in log.read_text())

    def stop_sshd(self) -> None:
        self.sshd.terminate()
        self.sshd.wait()

    def as_admin(self, line: str) -> list[str]:
        """The arguments that run a command on the admin's machine, in the directory with the keys."""
        return [*self.enter, "setpriv", f"--reuid={ADMIN_UID}", f"--regid={ADMIN_UID}", "--clear-groups",
                "env", "-C", str(self.home), f"HOME={self.home}", f"P2POS_SOCKET={self.home}/p2posd.sock",
                f"PATH={self.dir}/client", "/bin/sh", "-c", f"exec {line}"]

    def start(self, line: str) -> "subprocess.Popen[str]":
        process = self.enter_context(subprocess.Popen(self.as_admin(line), stdin=subprocess.DEVNULL,
                                                      stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.callback(process.kill)
        return process

    def list_logins(self) -> list[int]:
        """The process IDs of all ssh clients so far."""
        return [int(pid) for pid in (self.dir / "logins").read_text().split()]

    def drop_connection(self) -> None:
        os.kill(self.list_logins()[-1], signal.SIGKILL)

    def read_received(self) -> bytes:
        """The arguments, environment and input of p2posctl on the server, without keepalive bytes."""
        return (self.dir / "received").read_bytes().replace(b"\0", b"")


def finish(process: "subprocess.Popen[str]") -> Answer:
    out, err = process.communicate(timeout=PATIENCE * 2)
    return Answer(subprocess.CompletedProcess(process.args, process.returncode, out, err))
