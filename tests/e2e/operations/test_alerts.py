# SPDX-License-Identifier: Apache-2.0
"""One fault causes one alert, and planned work none: real clusters under a real Prometheus, with notification hooks."""
import json
import time
import unittest

from lib.abilities import needs
from lib.candidate import wait_service
from lib.members import demote
from lib.prometheus import METRICS, Prometheus, find_program
from lib.services import Supervisor
from lib.sites import Server, Site
from p2pos import P2POSCTL, PATIENCE, Cluster, Net, long_test, wait_until

STEADY_S = 4  # for the last node to see a change, and for Prometheus to scrape and evaluate it
SILENT_S = 16  # a loss is sent after 10 s, by a sender that is elected within 5 s


@needs("netns")
class Monitored(unittest.TestCase):
    """Every voter runs the service `web`, and every member a hook. One more host runs Prometheus."""

    voters, members, options = 3, 3, ["--term", "10s", "--", "sleep", "1000"]

    def setUp(self):
        find_program("prometheus")
        self.net = self.enterContext(Net(self.members + 1))
        self.cluster = self.enterContext(Cluster(self.members, hosts=self.net.hosts, netns=self.net.names))
        self.cluster.form(metrics=METRICS)
        if self.members > self.voters:
            demote(self.cluster, *self.cluster[self.voters:])
        site = self.enterContext(Site(self.net))
        self.servers = [Server(site, slot, node) for slot, node in enumerate(self.cluster)]
        self.sent, self.seen = self.cluster.dir / "sent", 0
        self.sent.touch()
        self.hook = f"test ! -e {self.cluster.dir}/broken && cat >>{self.sent}"
        for server in self.servers:
            self.start_programs(server)
            wait_service([server.node], state="running")
        self.wait_healthy()
        self.prometheus = Prometheus(Server(site, self.members), self.cluster)

    def start_notifier(self, server: Server):
        server.start_program([P2POSCTL, "--socket", server.node.socket, "events", "--notify", self.hook, "--state",
                              server.node.dir / "notify"], server.node.dir / "notify.log")

    def start_programs(self, server: Server):
        self.start_notifier(server)
        if server.slot < self.voters:
            server.start_program([P2POSCTL, "--socket", server.node.socket, "service", "run", "web", *self.options],
                                 server.node.dir / "web.log")

    def wait_healthy(self):
        self.cluster.wait_full()
        wait_service(self.cluster[:self.voters], state="running", standbys=self.voters - 1, without_quorum=False)
        for node in self.cluster:
            wait_until("the verdict is ok", lambda node=node: node.status()["verdict"]["level"] == "ok", pause=0.2)

    def shut_down(self, server: Server):
        for program in server.programs:
            program.terminate()
            program.wait(PATIENCE)
        server.node.stop()

    def boot(self, server: Server):
        server.restore_power()
        server.node.start()
        self.start_programs(server)

    def expect(self, alerts: list[str], notifications: list[str], steady_s: int = STEADY_S):
        """Exactly these alerts stay pending or firing, and exactly these notifications were sent since the last call."""
        since, last = None, None

        def is_steady() -> object:
            nonlocal since, last
            events = [json.loads(line) for line in self.sent.read_text().split("\n")[self.seen:-1]]
            last = self.prometheus.list_alerts(), sorted(" ".join([e["event"], e["cause"] or ""]).strip() for e in events)
            since = (since or time.monotonic()) if last == (sorted(alerts), sorted(notifications)) else None
            return since and time.monotonic() - since > steady_s
        try:
            wait_until("the expected alerts and notifications", is_steady, patience=PATIENCE + 2 * steady_s, pause=0.5)
        except AssertionError:
            self.fail(f"expected {alerts, notifications}, found {last}")
        self.seen += len(notifications)


class PlannedWork(Monitored):
    members = 4

    def test_a_move_a_reboot_and_a_sleeping_member_raise_no_alert(self):
        a, b, _, laptop = self.servers
        a.node.ctl("service", "move", "web", b.node.peer_id)
        self.expect([], ["failover moved"])

        b.node.ctl("node", "drain", "--wait")
        self.shut_down(b)
        laptop.cut_power()
        self.expect([], ["failover drained"], SILENT_S)

        self.boot(b)
        self.boot(laptop)
        b.node.wait_state("healthy")
        b.node.ctl("node", "undrain")
        self.wait_healthy()
        self.expect([], [])
        self.assertEqual(self.prometheus.list_fired(), [])

    @long_test
    def test_an_upgrade_of_each_daemon_raises_no_alert(self):
        for server in self.servers:
            server.node.rpc("node.restarting")  # as the unit does
            server.node.stop()
            server.node.start()
            self.start_notifier(server)
            self.wait_healthy()
        self.expect([], [], SILENT_S)
        self.assertEqual(self.prometheus.list_fired(), [])


class Faults(Monitored):
    def test_a_power_cut_and_then_a_second(self):
        a, b, _ = self.servers
        a.cut_power()
        self.expect(["P2posMemberDown"], ["failover offline", "member_lost"])
        b.cut_power()
        self.expect(["P2posNoQuorum"], ["quorum_lost"])

    @long_test
    def test_a_server_is_cut_off_from_the_others_but_not_from_prometheus(self):
        self.net.split([2], [0, 1])
        self.expect(["P2posMemberDown"], ["member_lost", "quorum_lost"], SILENT_S)
        self.net.heal()
        self.expect([], ["member_back", "quorum_back"])

    @long_test
    def test_a_hook_that_keeps_failing_is_a_problem_until_it_succeeds(self):
        node = self.cluster[0]
        (self.cluster.dir / "broken").touch()
        node.ctl("once", "backup", "--within", "1h", "--", "false", check=False)
        wait_until("it is a problem", lambda: "P2posProblem notify_hook_failing" in self.prometheus.list_alerts(),
                   patience=PATIENCE + 120, pause=1)
        (self.cluster.dir / "broken").unlink()
        for server in self.servers:  # as the remedy says
            server.programs[0].kill()
            self.start_notifier(server)
        wait_until("it has ended", lambda: self.prometheus.list_alerts() == ["P2posJobFailed"], pause=1)


class Pair(Monitored):
    voters, members, options = 2, 2, ["--term", "3s", "--address", "10.77.0.100/16", "--tiebreaker", "10.77.0.3"]

    @long_test
    def test_a_drained_server_raises_no_alert_and_a_dead_one_does(self):
        _, b = self.servers
        self.assertIn("raises no alert", b.node.ctl("node", "drain", "--wait").out)
        self.shut_down(b)
        self.expect([], [], SILENT_S)
        self.boot(b)
        b.node.wait_state("healthy")
        b.node.ctl("node", "undrain")
        self.wait_healthy()
        self.assertEqual(self.prometheus.list_fired(), [])
        b.cut_power()
        self.expect(["P2posNoQuorum"], ["quorum_lost"])


class Journal(unittest.TestCase):
    def test_only_failures_have_a_priority_and_routine_calls_are_not_logged(self):
        [node] = self.enterContext(Cluster(1)).form()
        log = node.dir / "web.log"
        log.touch()
        stream = f"{log.stat().st_dev}:{log.stat().st_ino}"  # as systemd describes its socket
        supervisor = Supervisor(node, "web", ["--term", "30s", "--", "sh", "-c", "exit 3"], {"JOURNAL_STREAM": stream})
        self.addCleanup(supervisor.end)
        supervisor.wait_log("<4>service web: ")
        self.assertRegex(supervisor.log(), "(?m)^service web: ")
        self.assertNotRegex(node.log(), r"admin_call .*method=(service\.report|lease\.take)")
        self.assertRegex(node.ctl("service", "show", "absent", env={"JOURNAL_STREAM": stream}, check=False).err, "^p2posctl: ")
