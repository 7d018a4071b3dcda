# SPDX-License-Identifier: Apache-2.0
"""Base classes for tests of service resources, with and without a real systemd."""
import contextlib
import fcntl
import os
import pathlib
import subprocess
import tempfile
import unittest
from collections.abc import Callable, Iterator

from lib.containers import Container
from p2pos import (P2POSCTL, PATIENCE, ROOT, Cluster, Failed, Net, find_sanitizer_report, install_programs, run,
                   wait_until)

# An agent whose actions obey files in the directory `dir`, and which logs them there.
AGENT = """#!/bin/sh
[ "$1" != meta-data ] || { echo '<parameters><parameter unique="1" name="dir"/><parameter name="note"/>'; exit 0; }
cd "$OCF_RESKEY_dir" || exit 6
echo "$1 $OCF_RESKEY_note$OCF_CHECK_LEVEL" >>actions
[ ! -e "exit-$1" ] || exit "$(cat "exit-$1")"
[ ! -e "hang-$1" ] || { echo $$ >pid; exec sleep 600; }
[ ! -e "fail-$1" ] || { echo "ocf-exit-reason:target is busy" >&2; echo noise >&2; exit 1; }
"""

# The part ignores SIGTERM, and systemd would spare its process. It holds a lock for as long as it lives.
UNITS = {
    "app.service": "[Unit]\nWants=part.service\n[Service]\nExecStart=sleep 600\nRestart=always\n"
                   "[Install]\nWantedBy=multi-user.target\n",
    "part.service": "[Unit]\nPartOf=app.service\n[Service]\nKillMode=process\n"
                    "ExecStart=sh -c 'trap \"\" TERM; flock /lock sleep 600 & trap - TERM; exec sleep 600'\n",
    "slow.service": "[Service]\nExecStart=flock /lock sleep 600\nExecStop=flock /stop-gate true\nTimeoutStopSec=1h\nRestart=always\n",
    "late@.service": "[Unit]\nPartOf=app.service\n[Service]\nExecStart=sleep 600\n",
    "many@.target": "[Unit]\nPartOf=app.service\n",
    "broken.service": "[Service]\nType=oneshot\nExecStart=false\n",
    "effect.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\nExecStop=false\n",
    "failing.service": "[Service]\nExecStart=sleep 600\nExecStop=false\n",
    "collected.service": "[Unit]\nCollectMode=inactive-or-failed\n[Service]\nExecStart=sleep 600\nExecStop=false\n",
    "hanging.service": "[Service]\nExecStart=sleep 600\nExecStop=sleep 600\nTimeoutStopSec=100ms\n",
    "cleanup.service": "[Service]\nExecStart=sleep 600\nExecStopPost=false\n",
    "optional.service": "[Service]\nExecStart=sh -c 'trap \"exit 1\" TERM; sleep 600 & wait'\nExecStop=-false\n",
    "gated.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=flock /lock true\nExecStop=touch /undone\n",
    "unready.service": "[Service]\nType=notify\nExecStart=sleep 600\nExecStop=true\nRestart=always\nRestartSec=1h\n",
    "lenient.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=-sleep 600\nExecStart=-sleep 600\n"
                       "ExecStop=touch /lenient\n",
    "job.timer": "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n",
    "job.service": "[Service]\nExecStart=sleep 600\n",
    "loose.target": "[Unit]\nWants=network-online.target job.service\n",
    "whole.target": "[Unit]\nWants=network-online.target missing.service piece.timer\n",
    "piece.timer": "[Unit]\nPartOf=whole.target\n[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\nUnit=job.service\n",
    "each.socket": "[Socket]\nListenStream=/run/each\nAccept=yes\n",
    "disk.mount": "[Mount]\nWhat=tmpfs\nWhere=/disk\nType=tmpfs\n",
    "lazy.mount": "[Mount]\nWhat=tmpfs\nWhere=/lazy\nType=tmpfs\nLazyUnmount=yes\n",
    "manual.service": "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=sleep 600\n",
}


class Process(subprocess.Popen[bytes]):
    log: pathlib.Path


class ResourceCase(unittest.TestCase):
    NODES = 1
    TERM: tuple[str, ...] = ("--term", "1m")  # no stall of the test host ends the lease
    cluster: Cluster

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.NODES)).form()

    def setUp(self):
        self.tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-resources-"))).resolve()
        self.name = "s" + str(sorted(dir(type(self))).index(self._testMethodName))
        self.env = {}
        self.prefix = []

    def command_line(self, node: int, *args: object) -> list[object]:
        return [*self.prefix, P2POSCTL, "--socket", self.cluster[node].socket, *args]

    def spawn(self, argv: list[object], env: dict[str, str] | None = None) -> Process:
        with tempfile.NamedTemporaryFile(dir=self.tmp, suffix=".log", delete=False) as log:
            process = Process(list(map(str, argv)), env={**os.environ, **(env or {})},
                              stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        process.log = pathlib.Path(log.name)
        self.addCleanup(self.end, process)
        return process

    def end(self, process: Process) -> None:
        process.kill()
        process.wait()
        self.assertIsNone(find_sanitizer_report(process.log.read_text()))

    def start(self, *options: object) -> None:
        self.supervisor = self.spawn(self.command_line(0, "service", "run", self.name, *self.TERM, *options), self.env)

    def stop(self):
        self.supervisor.terminate()
        self.assertEqual(self.supervisor.wait(PATIENCE), 0, self.log())

    def log(self) -> str:
        return self.supervisor.log.read_text()

    def wait(self, what: str, probe: Callable[[], object]) -> object:
        try:
            return wait_until(what, probe, pause=0.05)
        except Failed as e:
            raise Failed(f"{e}\n{self.log()}") from None

    def wait_log(self, text: str) -> None:
        self.wait(text, lambda: text in self.log())

    def wait_running(self) -> None:
        self.wait_log(": running")

    def assert_refused(self, code: int, text: str, *options: object) -> str:
        answer = run(self.command_line(0, "service", "run", self.name, *options), env=self.env, check=False)
        self.assertIn(text, answer.err)
        self.assertEqual(answer.code, code, answer.err)
        return answer.err

    def start_rival(self, script: str) -> Callable[[], str]:
        """Waits for the lease on the second node. Returns a function that waits for the output of the script."""
        node = self.cluster[1]
        rival = self.spawn([P2POSCTL, "--socket", node.socket, "-q", "lease", "run", self.name, "--", "sh", "-c",
                            f"{{ {script}; }} >{self.tmp}/rival"])
        self.wait("the rival waits", lambda: node.json("lease", "show", self.name)["here"] == "waiting")

        def finish() -> str:
            self.wait("the rival gets the lease", lambda: rival.poll() is not None)
            return (self.tmp / "rival").read_text().strip()
        return finish

    def install_agent(self) -> str:
        """Returns the argument of --ocf."""
        path = self.tmp / "resource.d/test/Files"
        path.parent.mkdir(parents=True)
        path.write_text(AGENT)
        path.chmod(0o755)
        (self.tmp / "actions").touch()
        self.env.update(OCF_ROOT=str(self.tmp), HA_RSCTMP=str(self.tmp))
        return f"test:Files,dir={self.tmp}"

    def actions(self) -> list[str]:
        """Leaves out the repetitions of validate-all, whose number depends on how long the supervisor has waited."""
        actions = [line.split()[0] for line in (self.tmp / "actions").read_text().splitlines()]
        return actions[:1] + [action for action in actions[1:] if action != "validate-all"]


class SystemdCase(ResourceCase):
    """The cluster runs outside the container, and its directory is the container's root."""
    NODES = 3
    root: pathlib.Path
    machine: Container

    @classmethod
    def setUpClass(cls):
        net = cls.enterClassContext(Net(1))
        super().setUpClass()
        cls.root = cls.cluster.dir
        cls.root.chmod(0o755)
        tmp = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="p2pos-units-")))
        (tmp / "lib/systemd/system").mkdir(parents=True)
        install_programs(tmp)
        template = (ROOT / "packaging/systemd/p2pos-service@.service.in").read_text()
        (tmp / "lib/systemd/system/p2pos-service@.service").write_text(
            template.replace("@bindir@", "/usr/local/bin").replace("@docdir@", "/usr/local/share/doc"))
        machine = Container(cls.root.name.replace("_", "-"), net.names[0], cls.root, tmp)
        for name, text in UNITS.items():
            machine.write(f"etc/systemd/system/{name}", text)
        machine.write("lock", "")
        for generator in pathlib.Path("/usr/lib/systemd/system-generators").iterdir():  # they slow down every reload
            machine.write(f"etc/systemd/system-generators/{generator.name}", "")
        cls.prepare(machine)
        cls.machine = cls.enterClassContext(machine)
        machine.wait_for_boot()
        machine.do("systemd-sysusers && systemctl start dbus && mkdir -p /run/p2pos /etc/p2pos && "
                   "ln -s /n1/p2posd.sock /run/p2pos/p2posd.sock")

    @classmethod
    def prepare(cls, machine: Container) -> None:
        """A subclass changes the machine here, before it boots."""

    def setUp(self):
        super().setUp()
        self.unit = f"p2pos-service@{self.name}"
        self.addCleanup(self.remove)

    def remove(self):
        self.machine.shell(f"systemctl kill -s CONT {self.unit}; p2posctl --yes service remove {self.name} --force")
        self.assertIsNone(find_sanitizer_report(self.log()))
        self.assertEqual(self.leftovers(), "")

    def leftovers(self) -> str:
        return self.machine.do(f"find /etc/systemd/system /run/systemd/system -name 'p2pos-{self.name}@*.conf'")

    def log(self) -> str:
        return self.machine.do(f"journalctl --no-pager -o cat -u {self.unit} -u 'p2pos-guard-{self.name}-*'")

    def add(self, options: str) -> None:
        self.machine.do(f"p2posctl service add {self.name} {options}")

    def state(self, unit: str) -> str:
        return self.machine.shell(f"systemctl is-active {unit}").out.strip()

    def is_locked(self) -> bool:
        return run(["flock", "-n", self.root / "lock", "true"], check=False).code != 0

    @contextlib.contextmanager
    def next_holder(self) -> Iterator[None]:
        """The second node waits for the lease, and keeps it until the end of the block."""
        with open(self.tmp / "gate", "w") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            rival = self.start_rival(f"flock {gate.name} true")
            yield
        rival()

    def start_rival_of(self, unit: str, options: str = "") -> Callable[[], str]:
        self.add(f"--unit {unit} {options}")
        self.wait_running()
        self.wait("the unit has the lock", self.is_locked)
        return self.start_rival(f"flock -n {self.root}/lock echo alone || echo overlap")

    def block_slow_stop(self) -> None:
        """The block ends before the service is removed, because the node may have won the lease again by then."""
        self.addCleanup(self.machine.shell, "systemctl reset-failed slow")
        fcntl.flock(self.enterContext(open(self.root / "stop-gate", "w")), fcntl.LOCK_EX)
