# SPDX-License-Identifier: Apache-2.0
"""A systemd-nspawn container that boots the host's systemd, with p2pos installed. Needs root."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest
import uuid

from lib.abilities import require
from lib.servers import SUDO
from p2pos import PATIENCE, PROGRAMS, ROOT, Answer, Failed, Net, run, wait_until

CGROUP_ROOTS = [top for top in map(pathlib.Path, ("/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"))
                if (top / "cgroup.procs").exists()]
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n",
    "etc/group": "root:x:0:\nnogroup:x:65534:\n",
    "etc/nginx/nginx.conf": "events {}\nhttp { server { listen 80; root /var/www/html; } }\n",
    # systemd sends SIGCONT after SIGTERM. If a sanitized program is already checking for leaks by then, the signal
    # cancels the checker's ptrace stop, and the program never exits.
    "etc/systemd/system.conf": "[Manager]\nDefaultEnvironment=ASAN_OPTIONS=detect_leaks=0\n",
    "etc/systemd/system/nginx.service": "[Service]\nType=forking\nExecStart=/usr/sbin/nginx\n",
    "etc/systemd/system/tutorial.target": "[Unit]\nRequires=basic.target\nAfter=basic.target\n",
    "local/bin/sudo": SUDO,
}


class Container:
    def __init__(self, name: str, netns: str, root: pathlib.Path, installed: pathlib.Path) -> None:
        require("mounts", "cgroups", "containers")
        self.name, self.netns, self.root = name, netns, root
        self.cgroups = [top / f"{root.parent.name}-{name}" for top in CGROUP_ROOTS]
        self.init = ""  # the PID of its systemd
        self.options: list[str] = []  # further ones for systemd-nspawn
        shutil.copytree(installed, root / "local")
        for folder in ("usr", "root", "var/www/html", "var/log/nginx", "var/lib/nginx"):
            (root / folder).mkdir(parents=True)
        for folder in ("bin", "sbin", "lib", "lib64"):
            (root / folder).symlink_to(f"usr/{folder}")
        for path, text in {**FILES, "etc/hostname": f"{name}\n", "etc/machine-id": f"{uuid.uuid4().hex}\n"}.items():
            self.write(path, text)
        (root / "local/bin/sudo").chmod(0o755)
        for path in ("os-release", "ld.so.cache"):
            shutil.copy(f"/etc/{path}", root / "etc")
        shutil.copytree("/etc/alternatives", root / "etc/alternatives", symlinks=True)

    def write(self, path: str, text: str) -> None:
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def enter_cgroups(self):
        """Two instances of systemd in one cgroup would stop each other's services."""
        for cgroup in self.cgroups:
            cgroup.mkdir()
            (cgroup / "cgroup.procs").write_text(str(os.getpid()))

    def __enter__(self) -> "Container":
        with open(self.root / "console", "w") as console:
            self.nspawn = subprocess.Popen(
                ["systemd-nspawn", "-q", "-b", "-D", self.root, "--bind-ro=/usr", f"--bind={self.root}/local:/usr/local",
                 "--register=no", "--keep-unit", "-M", self.netns, "--resolv-conf=off", "--link-journal=no",
                 "--capability=CAP_NET_ADMIN", f"--network-namespace-path=/run/netns/{self.netns}",
                 *self.options, "systemd.unit=tutorial.target"],
                env={**os.environ, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"}, preexec_fn=self.enter_cgroups,
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)
        return self

    def find_init(self) -> str:
        self.init = run(["pgrep", "-o", "-P", self.nspawn.pid, "-x", "systemd"], check=False).out.strip()
        return self.init

    def wait_for_boot(self):
        try:
            wait_until(f"systemd on {self.name}", self.find_init, pause=0.1)
        except Failed as e:
            raise Failed(f"{e}\n{(self.root / 'console').read_text()}") from e
        self.wait("systemctl is-active tutorial.target")

    def __exit__(self, *_: object) -> None:
        if self.find_init():
            os.kill(int(self.init), signal.SIGKILL)  # ends every process in its PID namespace
        else:
            self.nspawn.terminate()
        self.nspawn.wait(PATIENCE)
        for cgroup in self.cgroups:
            for folder, _dirs, _files in os.walk(cgroup, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(folder)

    def shell(self, line: str) -> Answer:
        return run(["nsenter", "--target", self.init, "--all", "--root", "/usr/bin/env", "-i", "-C", "/root", "HOME=/root",
                    "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "/bin/sh", "-c", line], check=False)

    def do(self, line: str) -> str:
        answer = self.shell(line)
        if answer.code:
            journal = self.shell("journalctl -n 60 --no-pager").out
            raise Failed(f"{self.name}$ {line}\n{answer.out}{answer.err}exit {answer.code}\n{journal}")
        return answer.out

    def wait(self, line: str) -> None:
        wait_until(f"{self.name}$ {line}", lambda: self.shell(line).code == 0, pause=0.2)


def install_into(tmp: pathlib.Path) -> pathlib.Path:
    """Runs `make install` with the programs under test. Returns what a Container gets as /usr/local."""
    for program in PROGRAMS:
        (tmp / program.name).symlink_to(program)
    run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
    return tmp / "usr/local"


def form_cluster(servers: list[Container], first_address: str = "10.77.0.1") -> None:
    first, *others = servers
    join = first.do(f"p2posctl init --cluster demo --listen {first_address}:4100 --out admin --field join").strip()
    first.do("systemctl enable --now p2posd")
    for server in others:
        server.do(f"p2posctl join '{join}' && systemctl enable --now p2posd")
        peer_id = server.do("p2posctl node id --field peer_id").strip()
        first.wait(f"p2posctl member approve {peer_id} --admin-key @admin/admin.key --yes")
        server.wait("p2posctl health")


def boot_cluster(test: unittest.TestCase, count: int) -> list[Container]:
    """Servers on 10.77.0.0/24 after `make install`, which have formed a cluster."""
    net = test.enterContext(Net(count))
    tmp = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-guide-")))
    installed = install_into(tmp)
    servers = [test.enterContext(Container(f"web{i}", netns, tmp / f"web{i}", installed))
               for i, netns in enumerate(net.names, 1)]
    for server in servers:
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf")
    form_cluster(servers)
    return servers
