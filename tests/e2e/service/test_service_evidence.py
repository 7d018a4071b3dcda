# SPDX-License-Identifier: Apache-2.0
"""A standby counts only with evidence: failed starts, the repeated validation, and probes from another server."""
import json
import pathlib
import select
import signal
import socket
import unittest
from typing import Any

from lib.abilities import needs
from lib.addresses import CIDR, LONG_TERM, V4, AddressCase
from lib.advice import Console, find_hint, mark_followed, runs
from lib.candidate import read_service
from lib.leases import wait_voter_set
from lib.namespaces import open_socket
from lib.older import OLDER_RUNNER
from lib.resources import ResourceCase, SystemdCase
from lib.services import APPLICATION, Service, Supervisor
from lib.terminal import unwrap
from p2pos import OLDER, Cluster, Node, long_test, needs_older, run, wait_until

WRONG_SERVER_HINT = "run this on the server on which the start failed"
DRILL_HINT = "on %s, repair what failed, then show that %s starts: p2posctl service test %s"


def wait_finding(observer: Node, service: str, node: Node, key: str, text: str = "") -> Any:
    def find() -> Any:
        return next((c for c in read_service(observer, service)["candidates"]
                     if c["peer_id"] == node.peer_id and c.get(key) and text in str(c[key])), None)
    return wait_until(f"{node.name} has {key}: {text}", find, pause=0.2)


def wait_verdict(node: Node, code: str, text: str = "") -> None:
    def matches() -> bool:
        verdict = node.rpc("node.status")["verdict"]
        return verdict["code"] == code and text in verdict["text"]
    wait_until(f"the verdict is {code}: {text}", matches, pause=0.2)


def wait_evidence(node: Node) -> None:
    def count_calls() -> list[str]:
        return [line for line in node.ctl("metrics").out.splitlines() if 'method="service.evidence"' in line]
    before = count_calls()
    wait_until("the supervisor sends its evidence", lambda: count_calls() != before, pause=0.5)


class Case(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        wait_voter_set(*self.cluster.form())
        self.s = Service(self, "web")


class FailedStart(Case):
    @runs(WRONG_SERVER_HINT, DRILL_HINT)
    def test_it_is_remembered_until_it_is_cleared_or_a_start_succeeds(self):
        a, b, witness = self.cluster
        broken, command = self.s.dir / b.name, "test ! -e {dir}/{node} || exit 3; " + APPLICATION
        options = ("--check", "sleep 0.2; test ! -e {dir}/$NODE", "--check-timeout", "1m")
        holder = self.s.add(a, "running", *options, command=command)
        standby = self.s.add(b, "standby", *options, command=command)
        wait_verdict(witness, "ok")

        def fail_start() -> None:
            broken.touch()
            self.assertNotEqual(witness.ctl("service", "move", "web", b.peer_id, check=False).code, 0)
            wait_finding(witness, "web", b, "failed_start", "exited with code 3")
            self.s.wait(a, "running")
            broken.unlink()
        fail_start()
        standby.end()
        b.stop()
        b.start()
        self.s.add(b, "standby", *options, command=command)
        wait_verdict(witness, "no_standby", "is the last choice for service web: its last start failed")
        self.assertNotIn("last_ran_at", self.s.wait(b, "standby"))
        self.assertIn('p2pos_service_last_run_timestamp_seconds{service="web"} 0\n', b.ctl("metrics").out)
        self.assertIn("may be unable to serve clients", a.ctl("can", "restart", "--hold=0", check=False).out)

        printed = find_hint(WRONG_SERVER_HINT, witness.ctl("service", "clear", "web", check=False))
        self.assertIn("are cleared", b.ctl("service", "clear", "web").out)
        mark_followed(printed)
        wait_verdict(witness, "ok")

        fail_start()
        self.s.wait(b, "standby")
        Console(witness).follow(find_hint(DRILL_HINT, witness.ctl("explain", check=False)))
        wait_verdict(witness, "ok")

        fail_start()
        holder.end()
        self.s.wait(b, "running")
        self.s.add(a, "standby", *options, command=command)
        wait_verdict(witness, "ok")
        self.assertIn("last_ran_at", self.s.wait(a, "standby"))


class FrozenSupervisor(Case):
    def test_it_is_not_ready_until_it_continues(self):
        a, b, witness = self.cluster
        self.s.add(a, "running", term="10s")
        standby = self.s.add(b, "standby", term="10s")
        wait_evidence(b)
        self.addCleanup(standby.proc.send_signal, signal.SIGCONT)
        standby.proc.send_signal(signal.SIGSTOP)
        drain = a.ctl("node", "drain", "--wait", "--timeout", "10m", check=False)
        self.assertNotEqual(drain.code, 0)
        self.s.wait(a, "running")
        wait_finding(witness, "web", b, "reason", "its supervisor does not respond")
        self.assertEqual(a.ctl("can", "restart", "--hold=0", check=False).code, 1)
        self.assertNotIn("service.evidence", b.log())
        standby.proc.send_signal(signal.SIGCONT)
        self.s.wait(b, "standby")


class Validation(Case):
    def write_program(self, node: Node, name: str, text: str) -> pathlib.Path:
        path = node.dir / "bin" / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)
        return path

    def deploy(self, node: Node, state: str) -> Supervisor:
        """The programs have the same names on all nodes, but each node has its own."""
        self.write_program(node, "shop", "exec sleep 1000")
        self.write_program(node, "shop-check", "true")
        path = f"{node.dir}/bin:/usr/bin:/bin"
        (node.dir / "services").mkdir()
        (node.dir / "services/web.json").write_text(json.dumps(
            {"resources": [{"command": ["shop"]}], "check": "shop-check -q", "check_timeout": "1m", "term": "30s"}))
        self.s.supervisors.append(Supervisor(node, "web", ["--dir", node.dir / "services"], {"PATH": path}))
        self.s.wait(node, state)
        return self.s.supervisors[-1]

    def test_service_add_warns_of_what_a_standby_would_report(self):
        a = self.cluster[0]
        script = self.write_program(a, "shop", "")
        script.write_bytes(b"#!/bin/sh\r\n")
        added = a.ctl("service", "add", "web", "--dir", a.dir / "services", "--check", "absent -q", "--", script)
        self.assertIn("shop needs /bin/sh", unwrap(added.err))
        self.assertIn("the program absent of --check", unwrap(added.err))
        builtin = a.ctl("service", "add", "db", "--dir", a.dir / "services", "--check", "if true; then exit; fi", "--", "true")
        self.assertNotIn("warning", builtin.err)

    def test_missing_programs_and_a_broken_file_are_reported_until_they_are_repaired(self):
        a, b, c = self.cluster
        holder = self.deploy(a, "running")
        self.deploy(b, "standby")
        self.deploy(c, "standby")
        file = a.dir / "services/web.json"
        original = file.read_text()
        file.write_text('{"check": secret')
        (b.dir / "bin/shop").unlink()
        (c.dir / "bin/shop-check").unlink()
        self.assertTrue(wait_finding(a, "web", b, "restart_error", "the command 'shop' was not found")["last_choice"])
        self.assertTrue(wait_finding(a, "web", c, "restart_error", "the program shop-check of --check")["last_choice"])
        finding = wait_finding(b, "web", a, "restart_error", "web.json is not usable")
        self.assertEqual(finding["state"], "running")
        self.assertEqual([p["result"] for p in finding["proofs"] if p["kind"] == "validation"], ["failed"])
        self.assertIn("invalid JSON", holder.log())
        self.assertNotIn("secret", json.dumps(self.s.view(b)))

        file.write_text(original)
        self.write_program(b, "shop", "exec sleep 1000")
        self.write_program(c, "shop-check", "true")
        wait_verdict(b, "ok")


class ProbeCase(AddressCase):
    SERVERS = 3
    README = ("--address", CIDR[V4], "--check", "tcp://localhost:80", "--check-timeout", "1m", *LONG_TERM)

    def listen(self, server: int, port: int = 80) -> socket.socket:
        """It accepts nothing, so its queue keeps every connection."""
        listener = self.enterContext(open_socket(self.net.names[server], socket.AF_INET, socket.SOCK_STREAM))
        listener.bind(("0.0.0.0", port))
        listener.listen(4096)
        return listener

    def block(self, server: int, match: str = "") -> None:
        self.nft(server, "table inet wall { chain input { type filter hook input priority 0; "
                 f"iifname != lo {match} tcp dport 80 drop; }}; }}")
        self.addCleanup(self.unblock, server)

    def unblock(self, server: int) -> None:
        self.nft(server, "add table inet wall; delete table inet wall")

    def start(self, *options: str) -> None:
        """The second server has the highest priority among the standbys."""
        wait_voter_set(*self.cluster)
        for server in range(3):
            self.listen(server)
            self.supervise(server, *self.README, *options, "--priority", "9" if server == 1 else "0")
            self.wait_candidate(server, "standby" if server else "running")

    def read_results(self, server: int) -> dict[str, str]:
        candidates = read_service(self.cluster[2], self.service)["candidates"]
        proofs = next(c["proofs"] for c in candidates if c["peer_id"] == self.cluster[server].peer_id)
        return {p["kind"]: p["result"] for p in proofs if "port" in p}

    def wait_probe(self, result: str) -> Any:
        return wait_until(f"the probe is {result}", pause=0.2,
                          probe=lambda: (s := read_service(self.cluster[2], self.service))["probe"] == result and s)


class Firewalls(ProbeCase):
    def test_a_firewall_changes_the_verdict_and_the_successor_but_moves_nothing(self):
        a, b, c = self.cluster
        self.block(1)
        self.start()
        wait_verdict(c, "last_choice", "the other servers cannot connect to its port 80")
        wait_finding(a, self.service, b, "last_choice")
        a.ctl("service", "move", self.service)
        self.wait_candidate(2, "running")
        self.assertEqual(self.wait_probe("reached")["probe_answered"], 1)
        self.assertEqual(self.read_results(1), {"service_port": "untested", "standby_port": "failed"})
        self.assertIn("last choice", a.ctl("service", "move", self.service, b.peer_id, "--dry-run").out)
        shown = unwrap(a.ctl("service", "show", self.service).out)
        self.assertIn(f"failed as standby for {V4}:80; untested as holder for {V4}:80", shown)
        self.assertIn(f"proven as holder for {V4}:80", shown)

        self.assertIn("cannot connect to it", a.ctl("service", "move", self.service, b.peer_id, check=False).err)
        token = self.wait_probe("unreachable")["token"]
        wait_verdict(a, "service_unreachable", f"the other servers cannot connect to its port 80 at {V4}")
        self.assertEqual(read_service(a, self.service)["token"], token)
        c.ctl("node", "drain")
        wait_until("the only server that can serve must stay", pause=0.2,
                   probe=lambda: "unreachable on its holder" in a.ctl("--json", "can", "restart", "--hold=0", check=False).out)
        c.ctl("node", "undrain")
        a.ctl("service", "move", self.service, a.peer_id)
        self.unblock(1)
        wait_finding(a, self.service, b, "unreachable", "when it last ran the service")
        self.assertIn(f"p2posctl service test {self.service}", unwrap(b.ctl("service", "show", self.service).out))
        b.ctl("service", "clear", self.service)
        wait_verdict(a, "ok")

    @long_test
    def test_the_fault_of_one_observer_is_not_blamed_on_the_holder(self):
        self.start()
        self.wait_probe("reached")
        self.block(0, f"ip saddr {self.net.hosts[1]}")
        wait_until("the observers disagree", lambda: self.read_results(0)["service_port"] == "unknown", pause=0.2)
        self.assertEqual(read_service(self.cluster[2], self.service)["level"], "ok")


class Clients(ProbeCase):
    def test_the_port_of_a_client_that_closes_first_is_probed(self):
        listener, holder = self.listen(0, 443), self.cluster[0]
        self.start()
        with open_socket(self.client, socket.AF_INET, socket.SOCK_STREAM) as client:
            client.connect((V4, 443))
        with listener.accept()[0] as server:
            self.assertEqual(server.recv(1), b"")
        for standby in self.cluster.nodes[1:]:
            wait_finding(holder, self.service, standby, "unreachable", f"port 443 in the network of {V4}, which clients have used")
        self.block(0)
        wait_verdict(holder, "no_standby", f"but the other servers cannot connect to its port 80 at {V4}")


@needs("sysctl")
class Rejections(ProbeCase):
    def test_a_firewall_that_rejects_is_not_taken_for_a_stopped_application(self):
        wait_voter_set(*self.cluster)
        run(["sysctl", "-qw", "net.ipv4.ip_forward=0", "net.ipv6.conf.all.forwarding=0"], netns=self.net.names[0])
        self.listen(0)
        self.nft(1, "table inet wall { chain input { type filter hook input priority 0; tcp dport 80 reject; }; }")
        self.addCleanup(self.unblock, 1)
        for server in range(3):
            self.supervise(server, *self.README, "--", "sleep", "1000")
            self.wait_candidate(server, "standby" if server else "running")
        wait_finding(self.cluster[0], self.service, self.cluster[1], "unreachable", "port 80")
        wait_until("the other standby is proven", lambda: self.read_results(2)["standby_port"] == "proven", pause=0.2)


class SoundSetUps(ProbeCase):
    def test_a_port_that_is_closed_to_all_servers_is_not_expected(self):
        for server in range(3):
            self.block(server)
        self.start()
        self.assertEqual(self.wait_probe("unanswered")["level"], "ok")

    def test_the_application_sees_no_probe_of_an_explicit_port(self):
        listener = self.listen(0, 443)
        self.start("--probe", f"{V4}:443")
        self.wait_probe("reached")
        self.assertEqual(select.select([listener], [], [], 0)[0], [])
        wait_finding(self.cluster[0], self.service, self.cluster[1], "unreachable", "port 443")

    def test_probes_can_be_turned_off(self):
        self.start("--probe", "off")
        wait_evidence(self.cluster[1])
        self.assertEqual(self.wait_probe("off")["level"], "ok")


class DefaultRoute(ProbeCase):
    def test_a_standby_needs_the_one_that_the_holder_has(self):
        a, b, _ = self.cluster
        self.ip(3, "address add 10.77.0.254/16 dev eth0")
        for server in 0, 2:
            self.ip(server, "route add default via 10.77.0.254")
        self.start()
        wait_verdict(a, "last_choice", "it has no working default route, unlike another candidate")
        wait_finding(a, self.service, b, "last_choice")
        self.ip(1, "route add default via 10.77.0.254 table 7")
        self.ip(1, f"rule add from {V4} table 7")
        self.ip(0, "route delete default")
        wait_finding(b, self.service, a, "unreachable", "it has no working default route")
        self.ip(0, "route add default via 10.77.0.254")
        wait_verdict(a, "ok")


@long_test
class Agent(ResourceCase):
    def test_a_validation_that_fails_or_hangs_makes_the_standby_the_last_choice(self):
        node = self.cluster[0]
        self.start("--ocf", self.install_agent(), "--no-fencing", "--ready", "false")
        self.wait("the leftovers are stopped", lambda: "stop" in self.actions())
        for fault, text in ("fail", "validate-all exited with code 1"), ("hang", "the validation timed out after 10 s"):
            (self.tmp / f"{fault}-validate-all").touch()
            self.assertTrue(wait_finding(node, self.name, node, "restart_error", text)["last_choice"])
        for fault in "fail", "hang":
            (self.tmp / f"{fault}-validate-all").unlink()
        self.wait_log("the validation passes again")


class Units(SystemdCase):
    def wait_own(self, key: str, text: str) -> Any:
        return wait_finding(self.cluster[1], self.name, self.cluster[0], key, text)

    def add_shop(self) -> None:
        self.machine.write("etc/default/shop", "")
        self.machine.write("etc/default/other", "")
        self.machine.write("etc/systemd/system/shop.service", "[Service]\nEnvironmentFile=/etc/default/shop\n"
                           "ExecStartPre=-/usr/bin/absent\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=multi-user.target\n")
        self.machine.do("systemctl daemon-reload")
        self.add("--unit shop --term 1m")
        self.wait_running()

    def restart(self) -> None:
        self.machine.do(f"systemctl restart {self.unit}")
        self.wait_running()

    def test_a_unit_that_is_enabled_again_is_only_a_warning(self):
        self.add_shop()
        self.addCleanup(self.machine.do, "systemctl disable shop")
        # This machine boots into another target, so systemd loads multi-user.target only for a unit that names it.
        self.machine.do("systemctl enable shop && systemd-run -q -p After=multi-user.target -p RemainAfterExit=yes true")
        self.restart()
        self.assertNotIn("restart_error", self.wait_own("warning", "shop.service starts at boot"))
        self.machine.do(f"systemctl disable {self.unit}")
        self.restart()
        self.wait_own("restart_error", f"{self.unit} is not enabled")

    @long_test
    def test_what_a_unit_needs_is_validated(self):
        self.add_shop()
        self.machine.write("etc/default/other", "#!/bin/sh\r\ntrue\r\n")
        self.machine.do("chmod +x /etc/default/other")
        override = "etc/systemd/system/shop.service.d/local.conf"
        for setting, text in (("EnvironmentFile=/etc/absent/shop", "needs /etc/absent/shop"),
                              ("ExecStartPre=/usr/bin/absent", "needs /usr/bin/absent"),
                              ("ExecStartPre=/etc/default/other", "needs /bin/sh"),
                              ("[Unit]\nRequires=absent.service", "requires absent.service"),
                              ("User=absent", "needs the user absent")):
            self.machine.write(override, f"[Service]\n{setting}\n")
            self.machine.do("systemctl daemon-reload")
            self.assertEqual(self.wait_own("restart_error", text)["state"], "running")
        self.machine.write(override, "[Service]\nUser=absent\nDynamicUser=yes\nExecStartPre=/mnt/data/bin/prepare\n")
        self.machine.do("systemctl daemon-reload")
        self.wait("the validation passes", lambda: "the validation passes again" in self.log())
        self.machine.do(f"rm /{override}; systemctl daemon-reload")


@needs_older
class MixedVersions(unittest.TestCase):
    def test_any_mix_of_daemons_and_supervisors_stays_green(self):
        self.cluster = self.enterContext(Cluster(3))
        new, other, old = self.cluster
        old.runner = OLDER_RUNNER
        wait_voter_set(*self.cluster.form())
        s = Service(self, "web")
        s.add(new, "running")
        s.add(other, "standby", program=pathlib.Path(OLDER, "p2posctl"))
        s.add(old, "standby")
        self.assertEqual([s.view(node)["level"] for node in self.cluster], ["ok"] * 3)
        self.assertTrue(all(c["has_evidence"] for c in s.view(new)["candidates"]))
        Console(new).type(f"p2posctl service move web {old.peer_id}")
        s.wait(new, "standby")
        wait_until("all are green", lambda: all(s.view(node)["level"] == "ok" for node in self.cluster))
