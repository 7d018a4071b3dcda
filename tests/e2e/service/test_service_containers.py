# SPDX-License-Identifier: Apache-2.0
"""Containers under --unit. The engines run inside a booted test machine, with an image made from busybox.

The recipes are read from docs/guides/service-containers.md. Docker is unpacked from Debian's packages, because
installing it would start a daemon on the test host.
"""
import platform
import random
import re
import shutil
import sys

from lib.abilities import needs_programs
from lib.containers import Container
from lib.resources import SystemdCase
from p2pos import ROOT, long_test, run, timed

sys.path.append(str(ROOT / "packaging/portable"))
import debian_tree  # noqa: E402

# It ignores SIGTERM unless the file /polite exists. Its child has the lock, and notes a signal that was not meant for it.
APPLICATION = """#!/bin/sh
trap '[ ! -e /host/polite ] || { sleep 1; echo parent >>/host/signals; exit 0; }' TERM
(trap 'echo child >>/host/signals' TERM; flock 9; while :; do sleep 1 & wait; done) 9</host/lock &
while :; do wait; done
"""


class Recognition(SystemdCase):
    """Only the command lines matter here, so a script stands in for the engines."""

    @classmethod
    def prepare(cls, machine: Container) -> None:
        for engine in "podman", "docker":
            machine.write(f"local/bin/{engine}", '#!/bin/sh\n[ "$1" = run ] && exec sleep 600\n')
            (machine.root / "local/bin" / engine).chmod(0o755)
        for name, lines in {"stock": "podman run --cgroups=no-conmon a\nExecStop=podman stop a",
                            "client": "docker run a", "sliced": "docker run --cgroup-parent=system.slice a",
                            "quadlet": "podman run --cgroups=split a\nExecStop=podman rm -f a"}.items():
            machine.write(f"etc/systemd/system/{name}.service", f"[Service]\nExecStart={lines}\n")

    def test_a_new_service_needs_a_safe_unit_a_watchdog_or_a_waiver(self):
        for options, text in (("--unit stock", "use 'podman run --cgroups=split', or add --watchdog"),
                              ("--unit client", "--no-fencing accepts the risk"),
                              ("--unit sliced", "add PartOf=sliced.service"),
                              ("--unit client --watchdog /dev/null", "on which the watchdog depends"),
                              ("--watchdog /dev/null -- docker run a", "run it in a --unit"),
                              ("--unit stock --watchdog /dev/null", ""), ("--unit client --no-fencing", ""),
                              ("--no-fencing -- docker run a", ""), ("--unit quadlet", "")):
            with self.subTest(options):
                answer = self.machine.shell(f"p2posctl service add {self.name} --dry-run {options}")
                self.assertIn(text, answer.err)
                self.assertEqual(answer.code, 78 if text else 0, answer.err)

    def test_an_existing_service_gets_warnings_and_its_killed_client_proves_no_stop(self):
        def has_verdict(code: str) -> bool:
            return other.rpc("node.status")["verdict"]["code"] == code
        other = self.cluster[1]
        self.machine.write(f"etc/p2pos/services/{self.name}.json", '{"resources": [{"unit": "client"}]}')
        self.add("--unit client --term 1m")
        self.wait("the warning", lambda: has_verdict("service_unfenced"))
        self.assertRegex(other.ctl("doctor", check=False).out, "fencing .*client.service: .*--cgroup-parent")
        self.assertIn("warning: unit client", self.machine.do(f"p2posctl service set {self.name} --rise 3 2>&1"))
        self.assertEqual(self.machine.shell(f"p2posctl service add {self.name} --unit client --unit stock").code, 78)
        self.addCleanup(self.machine.shell, "systemctl reset-failed client")
        self.machine.do("systemctl kill -s KILL client")
        self.wait_log("no stop command is known to have succeeded")
        self.machine.do("systemctl reset-failed client")
        self.add("--unit client --term 1m --no-fencing")
        self.wait("the warning ends", lambda: has_verdict("no_standby"))
        self.assertEqual(self.machine.shell(f"p2posctl service add {self.name} --unit client").code, 78)

    def test_an_empty_cgroup_proves_the_stop_of_a_container_inside_it(self):
        self.add("--unit quadlet --term 1m")
        self.wait_running()
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertEqual(self.state("quadlet"), "failed")
        self.assertNotIn("stuck", self.log())


@timed
@long_test
@needs_programs("podman", "runc", "busybox")
class Engines(SystemdCase):
    DOCKER = ROOT / "build/platforms/docker"

    @classmethod
    def download_files(cls) -> None:
        if not (cls.DOCKER / "usr/sbin/dockerd").exists():
            suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
            packages = ["docker.io", "containerd", *([] if suite == "bookworm" else ["docker-cli"])]
            debian_tree.unpack(cls.DOCKER, [suite], run(["dpkg", "--print-architecture"]).out.strip(), packages, False)

    @classmethod
    def prepare(cls, machine: Container) -> None:
        for program in cls.DOCKER.glob("usr/*bin/*"):
            (machine.root / "local/bin" / program.name).symlink_to(f"/docker/{program.relative_to(cls.DOCKER)}")
        machine.options = [f"--bind-ro={cls.DOCKER}:/docker", "--system-call-filter=@keyring bpf"]
        machine.write("etc/systemd/system/docker.service",
                      "[Service]\nType=notify\nDelegate=yes\nKillMode=process\n"
                      "ExecStart=dockerd -l error --storage-driver vfs --bridge none --iptables=false --ip-forward=false\n")
        machine.write("etc/containers/storage.conf",
                      '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="/var/lib/containers"\n')
        machine.write("etc/containers/containers.conf",
                      '[containers]\npids_limit=0\ndefault_ulimits=["nofile=1024:1024", "nproc=1024:1024"]\n')
        machine.write("etc/containers/policy.json", '{"default": [{"type": "insecureAcceptAnything"}]}')
        for empty in "etc/hosts", "etc/resolv.conf", "host/signals", "var/tmp/empty":
            machine.write(empty, "")
        (machine.root / "host/lock").hardlink_to(machine.root / "lock")
        machine.write("image/bin/app", APPLICATION)
        (machine.root / "image/bin/app").chmod(0o755)
        for name in "sh", "sleep":
            shutil.copy("/bin/busybox", machine.root / "image/bin" / name)
        run(["cp", "--parents", "-L", "/usr/bin/flock", *re.findall(r"/\S+", run(["ldd", "/usr/bin/flock"]).out),
             machine.root / "image"])

    def import_image(self, engine: str) -> None:
        self.machine.do(f"""tar -C /image -c . | {engine} import --change 'CMD ["/bin/app"]' - localhost/shop""")

    def check_recipe(self, title: str, *freeze_engine: str) -> None:
        """However the lease ends, the next holder is alone, and this node takes the service again without help."""
        def wait_for_container() -> None:
            self.wait("the container", lambda: self.is_locked() and self.cluster[0].rpc(
                "service.get", service=self.name)["state"] == "running")
        section = (ROOT / "docs/guides/service-containers.md").read_text().partition(f"## {title}\n")[2].partition("\n## ")[0]
        for path, text in re.findall(r"```ini\n# (\S+)\n(.*?)```", section, re.S):
            self.machine.write(path, text.replace("localhost/shop", "-v /host:/host localhost/shop"))
            self.addCleanup((self.root / path[1:]).unlink)
        self.import_image(title.lower())
        self.machine.do("systemctl daemon-reload; rm -f /host/polite")
        self.add("--unit shop.service")
        faults = ["no renewal", "frozen supervisor", "killed supervisor", "killed client"]
        for fault in random.sample(faults, len(faults)):
            wait_for_container()
            rival = self.start_rival(f"flock -n {self.root}/lock echo alone || echo overlap")
            # Just after a thaw, the holder may not know of the rival, and a restarted supervisor would be faster.
            self.wait("the holder knows the rival", lambda: self.cluster[0].json("lease", "show", self.name)["waiting"])
            frozen = " ".join((self.unit, *freeze_engine))
            if fault == "no renewal":
                self.cluster[0].freeze()
            elif fault == "frozen supervisor":
                self.machine.do(f"systemctl kill -s STOP {frozen}")
            elif fault == "killed supervisor":
                self.machine.do(f"systemctl kill -s KILL {self.unit}")
            else:
                self.machine.do(f"systemctl kill --kill-who=main -s KILL shop && systemctl restart --no-block {self.unit}")
            try:
                self.assertEqual(rival(), "alone", f"{fault}\n{self.log()}{self.machine.do('systemd-cgls')}")
            finally:
                self.cluster[0].thaw()
                self.machine.shell(f"systemctl kill -s CONT {frozen}")
        wait_for_container()
        self.machine.do("touch /host/polite && systemctl restart shop")
        wait_for_container()
        self.machine.do(f": >/host/signals && p2posctl service stop {self.name}")
        self.assertFalse(self.is_locked())
        self.assertEqual((self.root / "host/signals").read_text(), "parent\n", "a planned stop is orderly")

    def test_the_recipe_for_podman(self):
        self.check_recipe("Podman")

    def test_the_recipe_for_docker(self):
        self.machine.do("systemctl start docker")
        self.check_recipe("Docker", "docker")
        late = self.machine.shell("docker run --rm --cgroup-parent=shop.slice --network host localhost/shop sleep 0")
        self.assertNotEqual(late.code, 0, "a start that the engine completes after the lease has ended must fail")

    def test_a_generated_unit_is_refused_and_is_no_standby_while_its_container_runs(self):
        self.import_image("podman")
        self.machine.do("rm -f /host/polite; podman create --name old --network host -v /host:/host localhost/shop")
        for option in "", "--new":
            self.machine.do(f"podman generate systemd {option} --name old >/etc/systemd/system/old.service && "
                            "systemctl daemon-reload")
            self.assertIn("--cgroups=split", self.machine.shell(f"p2posctl service add {self.name} --unit old").err)
        self.addCleanup(self.machine.shell, "systemctl kill -s KILL 'libpod-*.scope'; systemctl reset-failed old")
        rival = self.start_rival_of("old", "--no-fencing")
        self.cluster[0].freeze()
        self.addCleanup(self.cluster[0].thaw)
        self.assertEqual(rival(), "overlap")
        self.cluster[0].thaw()
        self.spawn(self.command_line(1, "service", "run", self.name, "--", "sleep", "600"))
        self.wait("the alarm", lambda: self.cluster[1].rpc("node.status")["verdict"]["code"] == "service_stuck")
