# SPDX-License-Identifier: Apache-2.0
"""What the validation finds before a failover does. `can restart` starts a new one, so few tests wait for the next."""
import json
import socket
import unittest
from typing import Any

from lib.addresses import CIDR, LONG_TERM, V4, V6, AddressCase
from lib.candidate import read_service
from lib.leases import wait_shown, wait_voter_set
from lib.members import change_members
from lib.resources import SystemdCase
from lib.services import Service, Supervisor
from lib.terminal import unwrap
from p2pos import Cluster, Node, long_test, run, timed, wait_until


def read_own(node: Node, service: str) -> Any:
    return next(c for c in read_service(node, service)["candidates"] if c["self"])


def wait_finding(node: Node, service: str, text: str) -> None:
    """An empty text waits for the end of the finding."""
    def matches() -> bool:
        node.rpc("node.check", operation="stop")
        finding = read_own(node, service).get("restart_error", "")
        return text in finding if text else not finding
    wait_until(f"{node.name} finds {text!r}", matches, pause=0.2)


class Files(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        wait_voter_set(*self.cluster.form())
        self.s = Service(self, "web")

    def define(self, node: Node, name: str = "web", **fields: Any) -> None:
        (node.dir / "services").mkdir(exist_ok=True)
        (node.dir / f"services/{name}.json").write_text(json.dumps(
            {"resources": [{"command": ["sleep", "1000"]}], "term": "30s", "check_timeout": "1m", **fields}))

    def start(self, node: Node, state: str) -> Supervisor:
        self.s.supervisors.append(Supervisor(node, "web", ["--dir", node.dir / "services"]))
        self.s.wait(node, state)
        return self.s.supervisors[-1]

    def test_a_missing_script_of_a_hook_is_reported_until_it_is_back(self):
        a, b, _ = self.cluster
        script = self.s.dir / "hook.sh"
        script.touch()
        for node in a, b:
            self.define(node, on_change=f"sh {script} $P2POS_ROLE", local_env=f"NAME={node.name}")
        self.start(a, "running")
        standby = self.start(b, "standby")
        self.assertFalse(self.s.view(a)["definitions_differ"])
        script.rename(self.s.dir / "hook.old")
        wait_finding(b, "web", f"--on-change needs {script}")
        standby.end()
        self.start(b, "standby")
        self.assertIn("--on-change needs", read_own(b, "web")["restart_error"])
        script.touch()
        wait_finding(b, "web", "")

    def test_can_restart_knows_a_file_that_reload_has_just_refused(self):
        a, b, _ = self.cluster
        for node, state in (a, "running"), (b, "standby"):
            self.define(node)
            self.start(node, state)
        wait_until("a restart is safe", lambda: a.ctl("can", "restart", "--hold=0", check=False).code == 0)
        self.define(a, check="false")
        self.assertIn("fails", a.ctl("service", "reload", "web", "--dir", a.dir / "services", check=False).err)
        self.assertIn("would not run on this node after a restart", unwrap(a.ctl("can", "restart", "--hold=0", check=False).out))
        self.define(a, check="true")
        self.assertEqual(a.ctl("can", "restart", "--hold=0", check=False).code, 0)

    @timed  # a validation that takes 4 s is not waited for
    def test_a_standby_whose_program_has_just_vanished_is_not_relied_on(self):
        a, b, _ = self.cluster
        app = self.s.dir / "app"
        app.write_text("#!/bin/sh\nexec sleep 1000\n")
        app.chmod(0o755)
        for node, state in (a, "running"), (b, "standby"):
            self.define(node, resources=[{"command": [str(app)]}])
            self.start(node, state)
        for command, code in ("can restart --hold=0", 1), ("node drain", 1), ("node drain --wait --timeout 1s", 75), \
                ("service move web", 1):
            wait_until("a restart is safe", lambda: a.ctl("can", "restart", "--hold=0", check=False).code == 0)
            app.rename(self.s.dir / "old")
            self.assertEqual(a.ctl(*command.split(), check=False).code, code)
            self.assertEqual([c["last_choice"] for c in read_service(a, "web")["candidates"] if not c["self"]], [True])
            (self.s.dir / "old").rename(app)
        wait_finding(a, "web", "")
        app.unlink()
        self.assertIn("could not start it again", unwrap(b.ctl("service", "restart", "web", check=False).err))
        events = [e.get("what") for e in a.json("timeline")["events"]]
        self.assertEqual([what for what in events if what in ("drained", "lease_given", "service_restarted")], [])

    def test_no_service_moves_to_a_standby_that_may_restart(self):
        a, b, c = self.cluster
        for node, state in (a, "running"), (b, "standby"):
            self.define(node, check="true")
            self.start(node, state)
        wait_until("it may restart", lambda: b.ctl("can", "restart", "--hold", "5m", check=False).code == 0)
        wait_shown(c, "restart", b)
        for target in [], [b.peer_id]:
            self.assertIn("may stop at any moment", unwrap(c.ctl("service", "move", "web", *target, check=False).err))
        b.ctl("node", "undrain")
        self.assertTrue(b.json("service", "move", "web")["changed"])

    def test_no_start_or_removal_relies_on_a_server_that_may_restart(self):
        a, b, c = self.cluster
        self.define(a, check="true")
        self.start(a, "running")
        a.ctl("service", "stop", "web")
        wait_until("it may restart", lambda: a.ctl("can", "restart", "--hold", "5m", check=False).code == 0)
        wait_shown(b, "restart", a)
        for refused in b.ctl("service", "start", "web", check=False), change_members(self.cluster, b, "remove", c.peer_id, check=False):
            self.assertNotEqual(refused.code, 0)
            self.assertIn("may stop at any moment", unwrap(refused.err))
        a.ctl("node", "undrain")
        a.ctl("service", "start", "web")

    def test_a_port_that_another_service_uses_makes_a_standby_the_last_choice(self):
        a, b, _ = self.cluster
        port = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=4096)).getsockname()[1]
        self.define(b, "shop", check=f"http://localhost:{port}/shop")
        for node, state in (a, "running"), (b, "standby"):
            self.define(node, check=f"tcp://127.0.0.1:{port}")
            self.start(node, state)
        b.rpc("node.check", operation="stop")
        self.assertNotIn("restart_error", read_own(b, "web"))
        self.define(b, "shop", check=f"tcp://localhost:{port}")
        wait_finding(b, "web", f"its port {port} is in use")
        self.assertTrue(read_own(b, "web")["last_choice"])


class Routing(AddressCase):
    SERVERS = 3

    def start(self, *options: str) -> None:
        wait_voter_set(*self.cluster)
        for server in range(3):
            self.supervise(server, *options, *LONG_TERM)
            self.wait_candidate(server, "standby" if server else "running")

    def list_last_choices(self) -> list[bool]:
        return [read_own(node, self.service)["last_choice"] for node in self.cluster]

    def test_a_dead_gateway_counts_as_no_default_route(self):
        for address, alive, dead in (V4, "10.77.0.4", "10.77.0.250"), (V6, "fd00:77::4", "fd00:77::250"):
            for server in range(3):
                gateway = dead if server == (1 if address == V4 else 2) else alive
                self.ip(server, f"route add default via {gateway}")
                self.addCleanup(self.ip, server, f"route delete default via {gateway}")
        self.start("--address", CIDR[V4], "--address", CIDR[V6])
        wait_until("both standbys are the last choice", lambda: self.list_last_choices() == [False, True, True], pause=0.2)

    def test_a_router_needs_forwarding_if_another_server_has_it(self):
        def set_forwarding(server: int, value: int) -> None:
            run(["sh", "-c", f"echo {value} >/proc/sys/net/ipv4/ip_forward"], netns=self.net.names[server])
        for server in range(3):
            set_forwarding(server, int(server != 1))
            self.addCleanup(set_forwarding, server, 0)
        self.start("--address", CIDR[V4], "--address", "10.99.0.1/24@eth1")
        wait_finding(self.cluster[1], self.service, "net.ipv4.ip_forward is 0")
        self.assertEqual(self.list_last_choices(), [False, True, False])
        set_forwarding(1, 1)
        wait_finding(self.cluster[1], self.service, "")


@long_test
class Units(SystemdCase):
    def test_programs_are_searched_and_a_required_unit_may_write_the_environment(self):
        self.machine.write("etc/shop/other", "#!/usr/bin/env absent-python\n")
        self.machine.do("chmod +x /etc/shop/other")
        self.machine.write("etc/systemd/system/secrets.service", "[Service]\nType=oneshot\nExecStart=/bin/true\n")
        self.machine.write("etc/systemd/system/shop.service", "[Service]\nExecStart=sleep 1000\n")
        self.machine.do("systemctl daemon-reload")
        self.add("--unit shop --term 1m")
        self.wait_running()
        override = "etc/systemd/system/shop.service.d/local.conf"
        self.addCleanup(self.machine.do, f"rm /{override}; systemctl daemon-reload")
        for setting, text in (("ExecStartPre=absent-program", "needs absent-program"),
                              ("ExecStartPre=/etc/shop/other", "needs absent-python"),
                              ("ExecStartPre=/etc/shop/other\nEnvironment=PATH=/opt", ""),
                              ("WorkingDirectory=/etc/shop\nExecStartPre=sh absent.sh", "needs absent.sh"),
                              ("EnvironmentFile=/etc/shop/secrets", "needs /etc/shop/secrets"),
                              ("EnvironmentFile=/etc/shop/secrets\n[Unit]\nRequires=secrets.service", "")):
            self.machine.write(override, f"[Service]\n{setting}\n")
            self.machine.do("systemctl daemon-reload")
            wait_finding(self.cluster[0], self.name, text)
