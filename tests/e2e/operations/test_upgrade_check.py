# SPDX-License-Identifier: Apache-2.0
"""packaging/upgrade-check.sh refuses an unsupported upgrade, and names the step to take."""
import json
import os
import pathlib
import shutil
import tempfile
import unittest

from lib.older import restart_as_older
from p2pos import BUILD, OLDER, P2POSD, ROOT, Cluster, needs_older, run, wait_until

CHECK = ROOT / "packaging/upgrade-check.sh"
OLDEST, TOO_OLD = "20270104-2200", "20270103-0900-dev"
SYSTEMCTL = """case $1 in
list-units) cd "$MOCKS/running" && for unit in $5; do [ ! -e "$unit" ] || echo "$unit loaded active running"; done ;;
show) cat "$MOCKS/running/$5" ;;
esac"""


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bindir = self.root / "bin"
        self.env = {"MOCKS": str(self.root), "PATH": f"{self.bindir}:{os.environ['PATH']}"}
        self.write("etc/p2pos/config.json", "{}")
        for directory in "run/systemd/system", "running":
            (self.root / directory).mkdir(parents=True)
        self.mock("systemctl", SYSTEMCTL)
        self.mock("p2posd", f"echo p2posd {OLDEST}")
        self.mock("p2posctl", "exit 69")

    def write(self, name: str, text: str) -> pathlib.Path:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def mock(self, program: str, script: str) -> None:
        self.write(f"bin/{program}", f"#!/bin/sh\n{script}\n").chmod(0o755)

    def start_supervisor(self, name: str, content: bytes, file: str = "p2pos-supervisor (deleted)") -> None:
        pid = str(100 + len(list(self.root.glob("running/*"))))
        self.write(f"running/p2pos-service@{name}.service", pid)
        program = self.write(f"proc/{pid}/{file}", "")
        program.write_bytes(content)
        program.with_name("exe").symlink_to(program)

    def list_obstacles(self) -> list[str]:
        answer = run([CHECK, self.bindir, self.root], check=False, env=self.env)
        self.assertEqual((answer.code, answer.out), (1 if answer.err else 0, ""), answer.err)
        return [line.strip() for line in answer.err.splitlines()[1:]]


class Mocks(Case):
    def test_what_cannot_be_asked_is_no_obstacle(self) -> None:
        self.assertEqual(self.list_obstacles(), [])  # p2posd is stopped
        self.mock("systemctl", "echo 'Running in chroot, ignoring request.' >&2")
        self.assertEqual(self.list_obstacles(), [])
        shutil.rmtree(self.bindir)
        shutil.rmtree(self.root / "run")
        self.assertEqual(self.list_obstacles(), [])

    def test_an_older_installation_is_refused_if_it_has_a_node(self) -> None:
        self.mock("p2posd", "echo p2posd 20270105-1300-dev")
        self.assertEqual(self.list_obstacles(), [])
        self.mock("p2posd", f"echo p2posd {TOO_OLD}")
        self.assertEqual(self.list_obstacles(), [f"version 20270103-0900 is installed: first upgrade every server to {OLDEST}"])
        (self.root / "etc/p2pos/config.json").unlink()
        self.assertEqual(self.list_obstacles(), [])

    def test_each_older_member_is_named(self) -> None:
        tags = {"peer_id": 'a"}', "version": "20200101-0000"}
        members = [{"peer_id": f"ID{i}", "name": name, "state": "offline", "version": version, "tags": tags}
                   for i, (name, version) in enumerate([("go", None), ("web1", OLDEST), ("web2", TOO_OLD),
                                                        (None, "20261228-0000"), ("web3", "20990101-0000")])]
        self.mock("p2posctl", f"cat {self.write('members', json.dumps({'members': members}, separators=(',', ':')))}")
        self.assertEqual(self.list_obstacles(), [
            f"member ID3 has version 20261228-0000: upgrade it to {OLDEST}, or remove it: p2posctl member remove ID3",
            f"member web2 has version 20270103-0900: upgrade it to {OLDEST}, or remove it: p2posctl member remove ID2"])

    def test_a_supervisor_is_judged_by_the_program_that_it_runs(self) -> None:
        self.start_supervisor("earliest", b"\0no version\0")
        self.start_supervisor("old", f"\0{TOO_OLD}\0".encode())
        self.start_supervisor("recent", (BUILD / "p2pos-supervisor").read_bytes())
        self.start_supervisor("wrapped", b"", "dash (deleted)")
        self.assertEqual([line.split(": ")[-1] for line in self.list_obstacles()],
                         [f"systemctl restart p2pos-service@{name}.service" for name in ("earliest", "old")])

    def test_a_lease_unit_is_refused_if_it_is_enabled_or_running(self) -> None:
        wants = self.write("etc/systemd/system/multi-user.target.wants/README", "").parent
        for name in "both", "enabled":
            (wants / f"p2pos-lease@{name}.service").symlink_to("/lib/systemd/system/p2pos-lease@.service")
        for name in "both", "running":
            self.write(f"running/p2pos-lease@{name}.service", "1")
        self.write("etc/systemd/system/p2pos-lease@disabled.service.d/override.conf", "")
        self.assertEqual([line.split()[0] for line in self.list_obstacles()],
                         [f"p2pos-lease@{name}.service" for name in ("both", "enabled", "running")])

    def test_a_former_option_in_a_unit_is_named_with_its_replacement(self) -> None:
        for command, step in (
                ("p2posctl --wait service run %i", "with --wait-daemon"),
                ("/usr/bin/p2posctl --json \\\n  --wait=5s health --wait-for healthy", "with --wait-daemon"),
                ("p2posctl --wait member leave", "with --wait-daemon"),
                ("p2posctl join @invitation --wait 5m", "with --wait --timeout TIME"),
                ("p2posctl member leave --wait=5m", "with --wait --timeout TIME"),
                ("sh -c 'p2posctl health && p2posctl msg send a b --expires=1h'", "with --ttl"),
                ("p2posctl once job --within 3600 -- backup", "with a duration, such as 1h"),
                ('p2posctl once job --within="3600" -- backup', "with a duration, such as 1h"),
                ("p2posctl once job --within 3600s -- backup", None),
                ("p2posctl init --join-valid 1d", "with --join-ttl"),
                ("p2posctl lease run ip -- /usr/share/doc/p2pos/examples/moving-address.sh", "with a service"),
                ("p2posctl --wait-daemon health --wait-for healthy", None),
                ("p2posctl member leave --wait --timeout 5m", None),
                ("p2posctl node drain --wait", None),
                ("p2posctl msg send a b --wait reply", None),
                ("p2posctl keygen --admin-valid-to 2036-01-01T00:00:00Z", None),
                ("p2posctl once job -- backup --wait --expires 1d", None),
                ("sh -c 'p2posctl health; systemctl --wait start a'", None),
                ("true\n# ExecStart=p2posctl --wait status", None)):
            with self.subTest(command):
                file = self.write("etc/systemd/system/app.service.d/override.conf", f"[Service]\nExecStart={command}\n")
                self.assertEqual([(line.split()[0], line.split("replace it ")[1]) for line in self.list_obstacles()],
                                 [(str(file), step)] if step else [])

    def test_a_former_option_in_a_crontab_is_named(self) -> None:
        command = "p2posctl once job --within 3600 -- backup\n"
        files = [self.write("etc/cron.d/job", f"0 * * * * root {command}"),
                 self.write("var/spool/cron/crontabs/root", f"@hourly {command}")]
        self.write("etc/cron.d/job.dpkg-old", f"0 * * * * root {command}")
        self.write("etc/crontab", f"# 0 * * * * root {command}")
        self.assertEqual([line.split()[0] for line in self.list_obstacles()], [str(file) for file in files])

    def test_it_fits_into_the_script_of_an_rpm(self) -> None:
        self.assertNotIn("%", CHECK.read_text())


class RealPrograms(Case):
    def check_cluster(self, programs: pathlib.Path, is_older: bool) -> None:
        node, other = self.enterContext(Cluster(2)).form()
        if is_older:
            restart_as_older(node)
        self.bindir = programs
        self.env["P2POS_SOCKET"] = str(node.socket)
        self.start_supervisor("web", (programs / "p2pos-supervisor").read_bytes())
        self.assertEqual(self.list_obstacles(), [])

        current = (ROOT / "VERSION").read_bytes().strip()
        program = other.dir / "p2posd"
        program.write_bytes(P2POSD.read_bytes().replace(current, b"2020" + current[4:]))
        program.chmod(0o755)
        other.stop()
        other.runner = ["sh", "-c", 'shift; exec "$0" "$@"', str(program)]
        other.start()
        wait_until("the older member is an obstacle", self.list_obstacles)
        other.stop()
        [obstacle] = self.list_obstacles()
        self.assertTrue(obstacle.endswith(f"p2posctl member remove {other.peer_id}"), obstacle)

    def test_with_this_release(self) -> None:
        self.check_cluster(BUILD, is_older=False)

    @needs_older
    def test_with_the_previous_release(self) -> None:
        self.check_cluster(pathlib.Path(str(OLDER)), is_older=True)
