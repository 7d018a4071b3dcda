# SPDX-License-Identifier: Apache-2.0
"""The steps from an installed application to a service, and the later edits of its file."""
import json
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import unittest

from lib import advice
from lib.addresses import CIDR, LONG_TERM, V4, AddressCase
from lib.candidate import Candidate, wait_service
from lib.containers import Container
from lib.namespaces import open_socket
from lib.resources import SystemdCase
from p2pos import P2POSCTL, PATIENCE, ROOT, Answer, Cluster, long_test, run, timed, wait_until

ROLE = ROOT / "packaging/ansible/roles/p2pos"
VIP = "10.77.0.100"
ETH_P_ARP = 0x0806
TYPIST = r"""
import os, pty, re, sys
pid, fd = pty.fork()
if pid == 0:
    os.execvp("sh", ["sh", "-i"])
os.write(fd, f"{sys.argv[1]}; echo exit=$?\n".encode())
seen = ""
while not re.search(r"exit=\d+\s", seen):
    seen += os.read(fd, 4096).decode()
    if seen.endswith("[y/N] "):
        os.write(fd, f"{sys.argv[2]}\n".encode())
print(" ".join(seen.split()))
"""


class SetupCase(SystemdCase):
    NODES = 1

    @classmethod
    def prepare(cls, machine: Container) -> None:
        install = "[Install]\nWantedBy=multi-user.target\n"
        machine.write("etc/systemd/system/shop.service", f"[Service]\nExecStart=sleep 600\n{install}")
        machine.write("etc/systemd/system/cart.service", f"[Unit]\nPartOf=shop.service\n[Service]\nExecStart=sleep 600\n{install}")
        machine.write("etc/systemd/system/other.service", f"[Unit]\nWants=shop.service\n[Service]\nExecStart=sleep 600\n{install}")
        machine.write("etc/sysusers.d/p2pos.conf", "g p2pos -\n")  # for the sandbox
        # On a real machine, the boot has loaded this target.
        machine.write("etc/systemd/system/tutorial.target.d/boot.conf", "[Unit]\nBefore=multi-user.target\n")

    def setUp(self):
        self.addCleanup(lambda: self.machine.do("systemctl disable --now shop cart other; rm -f /runs"))
        super().setUp()
        self.file = f"/etc/p2pos/services/{self.name}.json"

    def try_add(self, options: str) -> Answer:
        return self.machine.shell(f"p2posctl service add {self.name} {options}")

    def type_add(self, options: str, reply: str) -> str:
        """Types the command into an interactive shell, and answers its question."""
        self.machine.write("type.py", TYPIST)
        return self.machine.do(f"python3 /type.py {shlex.quote(f'p2posctl service add {self.name} {options}')} {reply}")

    def read_enabled(self) -> list[str]:
        return [unit for unit in ("shop", "cart", "other") if self.machine.shell(f"systemctl is-enabled {unit}").code == 0]

    def read_invocation(self, unit: str) -> str:
        return self.machine.do(f"systemctl show --value -p InvocationID {unit}")

    def read_own(self) -> dict[str, object]:
        return next(c for c in self.cluster[0].rpc("service.get", service=self.name)["candidates"] if c["self"])

    def wait_state(self, state: str) -> None:
        self.wait(state, lambda: self.read_own()["state"] == state)


class KilledUnit(SetupCase):
    def test_a_route_ends_when_all_processes_of_the_unit_are_killed(self):
        self.add(f"--address {VIP}/24 --route 'blackhole 203.0.113.0/24' --term 1m")
        self.machine.wait("ip route | grep -q blackhole")
        self.machine.do(f"systemctl kill -s STOP {self.unit}; systemctl kill -s KILL {self.unit}; systemctl stop {self.unit}")
        self.assertNotIn("blackhole", self.machine.do("ip route"))


class SharedUnits(SetupCase):
    NODES = 2

    def setUp(self):
        super().setUp()
        self.addCleanup(self.machine.shell, "p2posctl service remove second")

    def test_a_second_service_never_stops_the_unit(self):
        self.machine.do("ln -s shop.service /etc/systemd/system/store.service && systemctl daemon-reload")
        self.add("--unit shop --term 1m")
        self.wait_state("running")
        self.machine.do("systemctl start cart")
        before = self.read_invocation("shop cart")
        for line in ("add second --unit shop.service --yes", "add second --unit store", "add second --unit cart",
                     "run second --unit shop"):
            refused = self.machine.shell(f"p2posctl service {line}")
            self.assertEqual(refused.code, 78, refused.err)
            self.assertIn(f"belongs to service '{self.name}'", refused.err)
        self.machine.do("p2posctl service add second -- sleep 600")
        self.assertEqual(self.machine.shell("p2posctl service set second --unit shop --yes").code, 78)
        self.machine.do("""echo '{"resources": [{"unit": "shop"}]}' >/etc/p2pos/services/second.json""")
        self.assertEqual(self.machine.shell("p2posctl service reload second").code, 78)
        self.assertNotEqual(self.machine.shell("systemctl restart p2pos-service@second").code, 0)
        self.assertEqual(self.read_invocation("shop cart"), before)

    def test_one_of_two_parallel_adds_succeeds(self):
        add = "p2posctl -q service add $name --unit shop --term 1m >/dev/null 2>&1 && echo $name"
        winners = self.machine.do(f"for name in {self.name} second; do {add} & done; wait").split()
        self.assertEqual(len(winners), 1)
        self.assertEqual(self.machine.do("ls /etc/p2pos/services"), f"{winners[0]}.json\n")
        self.machine.wait("systemctl is-active shop")

    def test_services_that_already_share_a_unit_still_start(self):
        self.add("--unit shop --term 1m")
        self.machine.do("touch /etc/systemd/system/shop.service.d/p2pos-second@00000000.conf")
        self.machine.do(f"systemctl restart {self.unit}")
        self.wait_state("running")
        self.assertIn("warning: --unit shop.service: it already belongs to service 'second'", self.log())

    def remove_beside_holder(self) -> Candidate:
        """Removes the service here while it runs on the other node."""
        holder = self.enterContext(Candidate(self.cluster[1], self.name))
        self.addCleanup(self.end_service, holder)
        wait_service(self.cluster, self.name, state="running")
        self.add("--unit shop --term 1m")
        self.assertIn("cannot start here", self.machine.do(f"p2posctl service remove {self.name}"))
        return holder

    def end_service(self, holder: Candidate) -> None:
        holder.close()
        self.wait("the last candidate is removed", lambda: self.cluster[1].ctl(
            "service", "remove", self.name, "--dir", self.tmp, "--yes", check=False).code == 0)

    def test_a_removed_unit_cannot_start_until_the_service_has_ended_everywhere(self):
        holder = self.remove_beside_holder()
        self.machine.do(f"p2posctl service remove {self.name} && systemctl restart {self.unit}")  # as at a boot
        self.machine.do(f"systemctl is-active {self.unit} && systemctl is-enabled {self.unit}")
        self.assertIn("Assertion failed", self.machine.shell("systemctl start shop").err)
        self.end_service(holder)
        self.machine.wait(f"! systemctl is-active {self.unit} && ! systemctl is-enabled {self.unit}")
        self.assertEqual(self.machine.do("systemctl start shop && ls /etc/p2pos/services"), "")

    def test_a_unit_that_is_taken_out_cannot_start_while_another_server_has_it(self):
        holder = self.enterContext(Candidate(self.cluster[1], self.name, summary="unit shop.service, unit other.service"))
        self.addCleanup(self.end_service, holder)
        wait_service(self.cluster, self.name, state="running")
        self.add("--unit shop --unit other --term 1m")
        self.add("--unit other.service --term 1m --yes")
        self.assertIn("Assertion failed", self.machine.shell("systemctl start shop").err)
        self.assertEqual(self.leftovers().count("other.service.d"), 1, "the former spelling would block the unit")
        holder.report("running", summary="unit other.service")
        self.machine.wait("systemctl start shop")
        self.machine.do("systemctl stop shop")

    def test_a_removed_unit_can_be_added_again_or_released(self):
        self.remove_beside_holder()
        self.add("--unit shop --term 1m")
        self.wait_state("standby")
        self.machine.do(f"p2posctl service remove {self.name} && p2posctl service add second --unit shop --term 1m --yes")
        self.machine.wait("systemctl is-active shop")
        self.machine.do("p2posctl service remove second")
        self.add("--unit shop --term 1m")
        self.machine.do(f"p2posctl service remove {self.name} --force && systemctl start shop")

    def test_the_unit_of_a_service_on_another_server_needs_consent(self):
        other = self.cluster[1]
        other.rpc("service.report", service="far", state="stopped", summary="unit shop.service")
        self.addCleanup(other.ctl, "service", "remove", "far", "--dir", self.tmp)
        self.wait("the report has spread", lambda: "far" in self.machine.do("p2posctl service list"))
        refused = self.try_add("--unit shop")
        self.assertEqual(refused.code, 78, refused.err)
        self.assertIn("also defines shop, so it would run twice", refused.err)
        self.add("--unit shop --yes")
        self.add("--unit shop")


class EnabledUnits(SetupCase):
    def test_a_person_is_asked_and_a_refusal_changes_nothing(self):
        self.machine.do("systemctl enable --now shop cart")
        before = self.read_invocation("shop")
        screen = self.type_add("--unit shop --term 1m", "n")
        self.assertRegex(screen, "shop.service is running, and will be stopped.*shop.service starts at boot.*"
                                 r"cart.service starts at boot.*Disable them\? .*nothing was changed.*exit=1")
        self.assertEqual((self.read_enabled(), self.read_invocation("shop")), (["shop", "cart"], before))
        self.machine.do(f"test ! -e {self.file}")
        self.assertRegex(self.type_add("--unit shop --term 1m", "y"), "Disabled shop.service Disabled cart.service.*exit=0")
        self.wait_state("running")
        self.assertEqual((self.read_enabled(), self.state("shop")), ([], "active"))
        self.assertNotEqual(self.read_invocation("shop"), before)

        before = self.read_invocation("shop")
        self.assertRegex(self.type_add("--unit shop --term 1m --rank 'echo 1'", "n"), r"interrupts.*Continue\?.*exit=1")
        self.assertEqual(self.read_invocation("shop"), before)
        answer = self.try_add("--unit shop --term 1m --rank 'echo 1'")
        self.assertIn("warning: this change restarts the supervisor", answer.err)
        self.assertEqual((answer.code, self.state("shop")), (0, "active"))
        answer = self.try_add("-- /bin/sleep --infinity")
        self.assertEqual((answer.code, "no longer runs on any server" in answer.err), (1, True), answer.err)

    @advice.runs("disable it: sudo systemctl disable %.200s",
                 "disable it: sudo systemctl disable %.200s; or add --disable-units")
    def test_a_script_needs_the_option_which_spares_other_units(self):
        self.machine.do("systemctl enable shop other")
        answer = self.try_add("--unit shop --disable-units")
        self.assertIn("other.service starts at boot", answer.err)
        self.assertEqual((answer.code, self.read_enabled()), (78, ["shop", "other"]))
        self.machine.do(answer.err[answer.err.index("sudo systemctl"):])
        advice.mark_followed(answer.err)
        refusal = self.try_add("--unit shop")
        self.assertEqual(refusal.code, 78)
        self.assertIn("Would disable shop.service", self.try_add("--unit shop --disable-units --dry-run").out)
        self.assertEqual(self.read_enabled(), ["shop"])

        drop_in = f"/etc/systemd/system/{self.unit}.service.d"
        self.machine.write(f"{drop_in}/broken.conf", "[Service]\nExecStartPre=false\nRestart=no\n")
        self.assertEqual(self.try_add("--unit shop --disable-units").code, 1)
        self.assertEqual(self.read_enabled(), ["shop"])
        self.machine.do(f"rm -r {drop_in} && systemctl daemon-reload")

        result = json.loads(self.try_add("--unit shop --term 1m --disable-units --json").out)
        advice.mark_followed(refusal.err)
        self.assertEqual((result["disabled_units"], self.read_enabled()), (["shop.service"], []))
        self.assertNotIn("disable", self.machine.do(f"cat {self.file}"))

    @long_test
    @unittest.skipUnless(shutil.which("ansible-playbook"), "needs Ansible")
    def test_the_role_disables_a_unit_if_it_may(self):
        def play(*options: str) -> str:
            return run(["ansible-playbook", "-i", f"{self.machine.init},", self.tmp / "play.yml", *options], stdin="",
                       check=False, patience=5 * PATIENCE,
                       env={"ANSIBLE_SSH_EXECUTABLE": f"{self.tmp}/ssh", "ANSIBLE_PIPELINING": "1", "LC_ALL": "C.UTF-8",
                            "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3", "HOME": str(self.tmp)}).out
        (self.tmp / "ssh").write_text(f'#!/bin/bash\nexec nsenter --target {self.machine.init} --all --root env -i -C /root '
                                      'HOME=/root PATH=/usr/local/bin:/usr/bin sh -c "${@: -1}"\n')
        (self.tmp / "ssh").chmod(0o755)
        (self.tmp / "play.yml").write_text(json.dumps([{
            "hosts": "all", "gather_facts": False,
            "vars": {"p2pos_cluster": "demo", "p2pos_services": {self.name: {"resources": [{"unit": "shop"}], "term": "1m"}}},
            "tasks": [{"import_role": {"name": str(ROLE), "tasks_from": "services"}}]}]))
        self.machine.do("systemctl enable --now shop")
        self.assertRegex(play(), "(?s)starts at boot.*failed=1")
        for _ in "the first run", "after an upgrade of the application has enabled it again":
            self.machine.do("systemctl enable shop")
            self.assertRegex(play("-e", "p2pos_disable_units=true"), "changed=1 .*failed=0")
            self.assertEqual((self.read_enabled(), self.state("shop")), ([], "active"))
        self.assertRegex(play("-e", "p2pos_disable_units=true"), "changed=0 .*failed=0")


class Changes(SetupCase):
    def edit(self, **fields: object) -> None:
        self.machine.write(self.file, json.dumps({**json.loads(self.machine.do(f"cat {self.file}")), **fields}))

    def assert_reload_fails(self, reason: str) -> None:
        self.assertNotEqual(self.machine.shell(f"systemctl reload {self.unit}").code, 0)
        self.machine.wait(f"systemctl status -l {self.unit} | grep -F {shlex.quote(reason)}")

    def test_a_reload_applies_an_edit_or_says_why_not(self):
        self.add("--term 1m --check-timeout 1m -- sleep 600")
        self.wait_state("running")
        before = self.read_invocation(self.unit), self.read_own()["token"], self.machine.do("pgrep -x sleep")
        self.edit(priority=7)
        self.machine.do(f"systemctl reload {self.unit}")
        self.assertEqual(self.read_own()["priority"], 7)
        good = self.machine.do(f"cat {self.file}")
        for fields, reason in (({"prioirty": 8}, "prioirty"), ({"check": "tcp://127.0.0.1"}, "must have the form"),
                               ({"check": "echo no database >&2; false"}, "no database")):
            with self.subTest(fields):
                self.edit(priority=8, **fields)
                self.assert_reload_fails(reason)
                self.assertEqual(self.read_own()["priority"], 7)
            self.machine.write(self.file, good)
        self.assertIn("No change in", self.machine.do(f"p2posctl service reload {self.name}"))
        self.assertEqual(self.machine.shell(f"p2posctl --socket /run/absent.sock service reload {self.name}").code, 69)
        self.edit(term="2m", priority=9)
        self.machine.do(f"systemctl reload {self.unit}")
        self.wait_log("change once the service has run on another server")
        self.assertEqual((self.read_own()["priority"], self.read_own()["term_ms"]), (9, 60000))
        self.assertEqual((self.read_invocation(self.unit), self.read_own()["token"], self.machine.do("pgrep -x sleep")), before)
        self.machine.do(f"systemctl stop {self.unit}")
        self.assertEqual(self.machine.shell(f"p2posctl service reload {self.name}").code, 69)

    @advice.runs("apply it with a restart: sudo p2posctl service set %s --yes")
    def test_a_reload_works_in_the_sandbox_and_notices_another_interface(self):
        self.add(f"--address {VIP}/24 --term 1m")
        self.machine.do(f"test -e /etc/systemd/system/{self.unit}.service.d/50-sandbox.conf")
        self.wait_state("running")
        self.edit(priority=7)
        self.machine.do(f"systemctl reload {self.unit}")
        self.assertEqual(self.read_own()["priority"], 7)
        self.edit(resources=[{"address": f"{VIP}/24@eth0"}])
        error = self.machine.shell(f"p2posctl service reload {self.name}").err
        self.assertIn("needs a restart of the supervisor, which interrupts", error)
        hint = re.search(r"apply it.*: (sudo .*)", error)
        self.assertIn("was restarted", self.machine.do(hint[1]))
        advice.mark_followed(hint[0])
        self.machine.do(f"systemctl reload {self.unit}")

    def test_systemd_restarts_the_supervisor_for_an_edit_that_needs_it(self):
        self.add(f"--address {VIP}/24 --term 1m")
        for verb, resource in ("reload", {"command": ["sleep", "600"]}), ("reload-or-restart", {"address": f"{VIP}/24"}):
            self.wait_state("running")
            before = self.read_invocation(self.unit)
            self.edit(resources=[resource])
            self.machine.do(f"systemctl {verb} {self.unit}")
            self.assertNotEqual(self.read_invocation(self.unit), before)
            self.assertIn(next(iter(resource)), self.read_own()["summary"])

    def test_a_reload_repairs_the_check_of_a_service_that_does_not_come_up(self):
        self.machine.write(self.file, json.dumps({"resources": [{"unit": "shop"}], "term": "1m", "check": "false"}))
        self.machine.do(f"systemctl enable shop && systemctl start {self.unit}")
        self.wait_state("starting")
        self.edit(check="true")
        self.machine.do(f"systemctl reload {self.unit}")
        self.wait_state("running")
        self.assertEqual(self.read_enabled(), ["shop"])

    def test_a_check_runs_only_where_its_application_does(self):
        options = "--unit shop --term 1m --check-timeout 1m --check 'echo >>/runs; echo wrong port >&2; false'"
        answer = self.try_add(f"{options} --ready false")
        self.assertIn("--check is not tested until", answer.err)
        self.assertEqual((answer.code, self.machine.shell("test -e /runs").code), (0, 1))
        self.machine.do(f"p2posctl service remove {self.name} && systemctl start shop")
        answer = self.try_add(f"{options} --ready false")
        self.assertIn("warning: the check echo ... fails (exited with code 1: wrong port)", answer.err)
        self.assertEqual((answer.code, self.machine.do("cat /runs")), (0, "\n"))

    @timed  # the command waits only briefly for the lease
    def test_a_check_that_fails_after_the_start_is_reported(self):
        answer = self.try_add("--term 1m --check tcp://127.0.0.1:9 -- sleep 600")
        self.assertIn("still starting, and the check tcp://127.0.0.1:9 fails (connection refused)", answer.err)
        self.assertEqual(answer.code, 0)
        self.machine.do(f"p2posctl service remove {self.name}")
        self.assertNotIn("check", self.try_add("--term 1m --check true -- sleep 600").err)

    def test_a_short_term_gets_the_margin_that_a_unit_needs(self):
        self.add(f"--address {VIP}/24 --term 3s")
        self.machine.do(f"p2posctl service set {self.name} --unit shop --yes")
        self.machine.wait("systemctl is-active shop")

    def test_a_purge_empties_a_mount_point_and_frees_the_units(self):
        self.add("--unit shop --term 1m")
        self.machine.write("postrm", (ROOT / "packaging/debian/p2pos.postrm").read_text())
        self.addCleanup(self.machine.do, "umount /var/lib/p2pos; mkdir -p /etc/p2pos")
        self.machine.do(f"systemctl stop {self.unit} && mkdir -p /var/lib/p2pos && mount -t tmpfs disk /var/lib/p2pos && "
                        "touch /var/lib/p2pos/node.key && sh /postrm purge && systemctl start shop")
        self.assertEqual(self.machine.do("ls -A /var/lib/p2pos"), "")


class Standby(SetupCase):
    NODES = 3

    @long_test
    def test_a_standby_takes_a_reloaded_term_by_itself(self):
        self.spawn(self.command_line(1, "service", "run", self.name, *self.TERM, "--", "sleep", "600"))
        self.wait("a holder", lambda: self.cluster[1].json("lease", "show", self.name)["here"] == "held")
        self.add("--term 1m -- sleep 600")
        self.wait_state("standby")
        self.machine.do(f"sed -i s/1m/2m/ {self.file} && systemctl reload {self.unit}")
        self.wait("the new term", lambda: self.read_own()["term_ms"] == 120000)


class Warnings(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1)).form()
        self.dir = self.cluster.dir

    def add(self, *options: object) -> str:
        return run(["env", "-C", self.dir, P2POSCTL, "--socket", self.cluster[0].socket, "service", "add", "app",
                    "--dir", self.dir, *options]).err

    def test_each_check_runs_once_as_on_a_standby(self):
        checks = ["--check-timeout", "1m"]
        for option, result in ("ready", "false"), ("ready", "true"), ("require", "false"):
            checks += [f"--{option}", f"echo $P2POS_SERVICE $P2POS_ROLE >>{self.dir}/runs; {result}"]
        self.assertNotIn("fails", self.add(*checks, "--dry-run", "--", "sleep", "600"))
        self.assertEqual(re.findall(r"the (\w+) check echo ... fails.*this server (.*)", self.add(*checks, "--", "sleep", "600")),
                         [("ready", "does not take over"), ("required", "does not run the service")])
        self.assertEqual((self.dir / "runs").read_text(), "app standby\n" * 3)

    def test_a_script_that_the_command_would_not_find_is_named(self):
        (self.dir / "job.sh").touch()
        self.assertRegex(self.add("--", "sh", "job.sh"), "runs in /, which has no 'job.sh'.*--workdir")
        self.assertNotIn("job.sh", self.add("--workdir", self.dir, "--", "sh", "job.sh"))
        self.assertNotIn("absolute", self.add("--workdir", "/bin", "--", "./sh", "-c", "true"))
        self.assertNotIn("job.sh", self.add("--", "sh", self.dir / "job.sh"))


class Addresses(AddressCase):
    SERVERS = 3

    @timed  # the command waits only briefly for the report
    def test_an_address_is_not_foreign_while_the_report_of_its_holder_is_on_its_way(self):
        self.nft(1, "add table inet late; add chain inet late in { type filter hook input priority 0; }; "
                    "add rule inet late in iifname eth1 drop")
        self.addCleanup(self.nft, 1, "add table inet late; delete table inet late")
        self.supervise(0, "--address", CIDR[V4], *LONG_TERM)
        self.wait_served(0, [V4])
        arp = self.enterContext(open_socket(self.client, socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ARP)))
        arp.settimeout(PATIENCE)
        add = self.enterContext(subprocess.Popen(
            ["ip", "netns", "exec", self.net.names[1], P2POSCTL, "--socket", self.cluster[1].socket, "service", "add",
             self.service, "--dir", self.cluster.dir, "--address", CIDR[V4], *LONG_TERM],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        while arp.recv(100)[28:42] != bytes(10) + socket.inet_aton(V4):  # a probe has no sender address
            pass
        self.nft(1, "delete table inet late")
        output = add.communicate(timeout=PATIENCE)[0]
        self.assertEqual(add.returncode, 0, output)


class FromKeepalived(AddressCase):
    """What docs/guides/keepalived.md says about `label` and `init_fail`."""

    def test_a_script_finds_the_holder_without_a_label(self):
        command = re.search(r"`p2posctl (health .*?) web`", (ROOT / "docs/guides/keepalived.md").read_text())[1].split()
        self.assertNotEqual(self.cluster[0].ctl(*command, self.service, check=False).code, 0)
        self.supervise(0, "--address", CIDR[V4], *LONG_TERM)
        self.wait_served(0, [V4])
        self.cluster[0].ctl(*command, self.service)
        self.assertIn(V4, self.ip(0, "address show label eth0"))

    def test_a_required_check_starts_as_failed_and_its_first_success_counts(self):
        gate = self.cluster.dir / "gate"
        self.supervise(0, "--address", CIDR[V4], *LONG_TERM, "--check-timeout", "10m", "--check-interval", "1h",
                       "--require", f"touch {gate}.waits; until [ -e {gate} ]; do sleep 0.05; done")
        wait_until("the check runs", gate.with_suffix(".waits").exists)
        self.wait_candidate(0, "not_ready")
        self.assertEqual(self.configured(0), [])
        gate.touch()
        self.wait_served(0, [V4])


@unittest.skipUnless(shutil.which("ansible-playbook") and shutil.which("dpkg"), "needs Ansible and dpkg")
class Role(unittest.TestCase):
    def run_python(self, directory: pathlib.Path, code: str) -> str:
        """Uses the interpreter that has Ansible."""
        python = pathlib.Path(str(shutil.which("ansible-playbook"))).read_text().split("\n")[0][2:].split()
        return run([*python, "-B", "-c", f"import sys; sys.path.insert(0, '{directory}')\n{code}"]).out

    def test_a_key_reaches_p2posctl_in_a_python_without_memfd_create(self):
        self.assertEqual(self.run_python(ROLE / "action_plugins", """
import os, types
vars(os).pop("memfd_create", None)
from p2pos_signing import ActionModule
action = types.SimpleNamespace(variables={"p2pos__settings": {"ctl": "sh"}})
print(ActionModule.try_locally(action, "-c", 'cat "${0#*@}"', admin_key="secret").stdout, end="")
"""), "secret\n")

    def test_a_renamed_service_is_tried_only_after_the_old_one_is_removed(self):
        self.assertEqual(self.run_python(ROLE / "library", f"""
import types, ansible.module_utils
ansible.module_utils.__path__.append("{ROLE}/module_utils")
from p2pos_service import is_due
for removed in ["worker"], ["work"]:
    print(is_due(types.SimpleNamespace(
        params=dict(removed=removed, definitions=dict(jobs={{}}), disable_units=False, timeout=1),
        run_command=lambda argv, data: (78, "", "it already belongs to service 'worker'"),
        fail_json=lambda msg: sys.exit(print("refused"))), "jobs"))
"""), "True\nrefused\n")

    def test_a_repository_is_refused_with_the_apt_of_debian_11(self):
        self.assertIn("needs APT 2.3.10, but this server has 2.2.4", self.run_python(ROLE / "library", f"""
import subprocess, types, ansible.module_utils
ansible.module_utils.__path__.append("{ROLE}/module_utils")
from p2pos_info import query_repository
def run_command(argv):
    return (0, "apt 2.2.4 (amd64)", "") if argv[0] == "apt-get" else (subprocess.call(argv), "", "")
query_repository(types.SimpleNamespace(run_command=run_command, fail_json=lambda msg: sys.exit(print(msg))))
"""))
