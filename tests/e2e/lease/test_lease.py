# SPDX-License-Identifier: Apache-2.0
"""A lease has at most one holder, also when processes are killed or frozen."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import select
import signal
import socket
import threading
import time
import unittest

from lib.advice import Console, Row, find_hint, runs
from lib.leases import LONG_TERM, LeaseRunner, read_leases, wait_settled, wait_shown
from p2pos import PATIENCE, Cluster, Line, Node, long_test, timed, wait_until

CANCEL_TURN = "the others wait up to %lld s for this restart; to cancel: p2posctl node undrain"
TERM_S = 10.0
SHORT_TERM = ("--term", "5s", "--stop-margin", "1s")  # for timed tests that wait for it to expire


def coalesce_event_with_response(listener: socket.socket, node: Node, order: str) -> None:
    """Proxies one control client, and delivers the `wanted` event in the same write as the next response."""
    client, _ = listener.accept()
    event = b""
    with client, Line(node) as daemon, contextlib.suppress(ConnectionError):
        while True:
            if not daemon.waiting and client in select.select([client, daemon.s], [], [])[0]:
                asked = client.recv(65536)
                if not asked:
                    return
                daemon.send(asked)
                continue
            document = daemon.read()
            line = json.dumps(document).encode() + b"\n"
            if document.get("params", {}).get("action") == "wanted":
                event = line
            elif "id" in document:
                client.sendall(event + line if order == "before" else line + event)
                event = b""
            else:
                client.sendall(line)


class Leases(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(3)
        wait_settled(cls.cluster.form())

    @classmethod
    def tearDownClass(cls) -> None:
        cls.cluster.__exit__(None, None, None)

    def test_a_command_runs_on_one_node_and_then_on_the_next(self) -> None:
        a, b, c = self.cluster
        first = LeaseRunner(a, "hop", *LONG_TERM)
        first.wait_held()
        second = LeaseRunner(b, "hop", *LONG_TERM)
        wait_shown(c, "hop", a, b)
        self.assertEqual([n.ctl("health", "--lease", "hop", check=False).code for n in (a, b, c)], [0, 1, 1])
        self.assertEqual(first.end(), 128 + signal.SIGTERM)
        second.wait_held()
        self.assertGreater(int(second.began[0][1]), int(first.began[0][1]))
        wait_shown(c, "hop", b)
        c.ctl("lease", "release", "hop")
        self.assertEqual(second.end(0), 128 + signal.SIGTERM)

    def test_explain_and_timeline_name_the_holder_and_the_reason(self) -> None:
        a, b, _ = self.cluster
        first = LeaseRunner(a, "tell", *LONG_TERM)
        first.wait_held()
        wait_shown(b, "tell", a)
        line = Line(b)
        line.ask("events.subscribe", types=["lease"])
        second = LeaseRunner(b, "tell", *LONG_TERM)
        event = line.read()["params"]
        line.s.close()
        self.assertEqual((event["action"], event["lease"], event["peer_id"], event["reason"]), ("refused", "tell", a.peer_id, "another node holds it"))
        self.assertIn("lease tell: held here since 2", a.ctl("explain").out)
        self.assertIn(f"({a.peer_id}) since 2", b.ctl("explain").out)
        self.assertIn("this node is waiting: another node holds it", b.ctl("lease", "show", "tell").out)
        first.end()
        second.wait_held()
        second.end()
        told = [(e["what"], e["reason"]) for e in b.json("timeline")["events"]
                if e["kind"] == "presence" and e["what"].startswith("lease_") and "tell" in e["reason"]
                and e["what"] != "lease_moved"]  # not recorded for a holder that lasts less than 100 ms
        self.assertEqual(told, [("lease_refused", f"tell: {a.peer_id} holds it"), ("lease_taken", "tell"),
                                ("lease_given", "tell")])

    def test_a_lease_is_transferred_only_to_a_waiting_node(self) -> None:
        a, b, c = self.cluster
        first = LeaseRunner(a, "move", *LONG_TERM)
        first.wait_held()
        refused = c.ctl("--json", "lease", "transfer", "move", b.peer_id, check=False)
        self.assertEqual((refused.code, refused.json["error"]["reason"]), (1, "not_found"))
        second = LeaseRunner(b, "move", *LONG_TERM)
        wait_shown(c, "move", a, b)
        c.ctl("lease", "transfer", "move", b.peer_id)
        second.wait_held()
        first.end(0)
        second.end()

    @timed
    def test_a_holder_handles_a_release_request_that_arrives_with_a_response(self) -> None:
        a = self.cluster[0]
        for order in ("before", "behind"):
            with self.subTest(order), socket.socket(socket.AF_UNIX) as listener:
                listener.bind(str(a.dir / order))
                listener.listen()
                threading.Thread(target=coalesce_event_with_response, args=(listener, a, order), daemon=True).start()
                holds = LeaseRunner(a, order, "--term", "5s", "--stop-margin", "1s", by=a.dir / order)
                self.addCleanup(holds.end)
                holds.wait_held()
                a.ctl("lease", "release", order)
                self.assertEqual(holds.end(0), 128 + signal.SIGTERM)

    @timed
    def test_the_exit_code_is_that_of_the_command(self) -> None:
        a = self.cluster[0]
        self.assertEqual(a.ctl("lease", "run", "code", "--", "sh", "-c", "exit 7", check=False).code, 7)
        self.assertEqual(a.ctl("lease", "run", "code", "--", "/no/such/program", check=False).code, 127)
        self.assertEqual(a.ctl("lease", "run", "code", "--", "/etc/passwd", check=False).code, 126)
        holds = LeaseRunner(a, "code")
        holds.wait_held()
        late = self.cluster[1].ctl("--json", "--timeout", "3s", "lease", "run", "code", "--", "true", check=False)
        self.assertEqual((late.code, late.json["error"]["reason"]), (75, "timeout"))
        holds.end()
        self.assertIn("timed out waiting for lease 'code': it is held by", late.json["error"]["message"])
        for term in ("299ms", "6m"):
            odd = a.ctl("--json", "lease", "run", "code", "--term", term, "--", "true", check=False)
            self.assertEqual((odd.code, odd.json["error"]["reason"]), (64, "invalid_params"))
            self.assertIn("--term must be between 300ms and 5m", odd.json["error"]["message"])
        odd = a.ctl("--json", "lease", "run", "a b", "--", "true", check=False)
        self.assertEqual((odd.code, odd.json["error"]["reason"]), (64, "invalid_params"))

    def test_nothing_outlives_a_killed_lease_run(self) -> None:
        a, b, _ = self.cluster
        # The command starts a child that leaves the process group, as daemons do.
        record = a.dir / "orphan.pid"
        first = LeaseRunner(a, "orphan", "--stop-margin", "500ms",
                            command=f"setsid sh -c 'echo $$ >{record}; exec sleep 1000' & exec sleep 1000")
        daemon = int(wait_until("the daemon runs", lambda: record.exists() and record.read_text()))
        second = LeaseRunner(b, "orphan", *LONG_TERM)
        first.end(signal.SIGKILL)
        wait_until("the command is gone", lambda: not first.runs)
        wait_until("so is its daemon", lambda: not os.path.exists(f"/proc/{daemon}"))
        second.wait_held()
        second.end()

    @timed
    def test_a_lease_survives_daemon_restarts(self) -> None:
        a, b, c = self.cluster
        holder = LeaseRunner(a, "keep")
        holder.wait_held()
        token = wait_shown(b, "keep", a)["token"]
        for node in (b, c, a, b, c):  # restart the holder both after and before its voters
            node.ctl("rpc", "call", "node.restarting")  # as the systemd unit does
            node.stop()
            node.start()
            self.cluster.wait_full()
            self.cluster.wait_mesh()
            self.assertTrue(holder.runs)
        time.sleep(TERM_S)  # every promise made before the restarts has then expired
        # A voter that restarted without a record of its promise waits one term, and then votes at the next request.
        wait_until("b votes for it", lambda: read_leases(b).get("keep", {}).get("token") == token)
        self.assertEqual((holder.runs, len(holder.began)), (True, 1))
        holder.end()

    @timed
    def test_a_stopping_holder_hands_the_lease_over_immediately(self) -> None:
        a, b, _ = self.cluster
        first = LeaseRunner(a, "stop")
        first.wait_held()
        second = LeaseRunner(b, "stop")
        wait_until("b waits", lambda: read_leases(a)["stop"]["waiting"] == [b.peer_id])
        a.stop()
        self.assertIn("action=lease_given lease=stop", a.log())
        self.assertEqual(first.end(0), 128 + signal.SIGTERM)
        second.wait_held()
        second.end()
        a.start()
        self.cluster.wait_full()

    @runs("list the leases: p2posctl lease list", "see the options: p2posctl lease run --help",
          "see the options: p2posctl %s --help", "see the options: p2posctl lease value --help", "raise the limit on open files: ulimit -n 1024")
    def test_hints_of_the_lease_commands_work(self) -> None:
        console = Console(self.cluster[0])
        for row in (Row("list the leases: p2posctl lease list", "p2posctl lease release nobody-has-it"),
                    Row("see the options: p2posctl lease value --help", "p2posctl lease value a --set x --delete",
                        "p2posctl lease value a"),
                    Row("see the options: p2posctl lease run --help", "p2posctl lease run a --term soon -- true",
                        "p2posctl lease run a --term 10s -- true"),
                    Row("raise the limit on open files: ulimit -n 1024", "prlimit --nofile=6 $BUILD/p2posctl lease run a -- true",
                        "ulimit -n 1024; p2posctl lease run a -- true")):
            console.follow_row(row)


    @runs("restart, upgrade or remove ID", "write it like 2m, from 5s to 5m")
    def test_the_restart_check_refuses_an_unsafe_restart(self) -> None:
        # Other tests restart the voters of the shared cluster, which then refuse a new holder for its term (L-03).
        a, b, c = cluster = self.enterContext(Cluster(3)).form()
        self.assertEqual(a.ctl("can", "restart", "--hold=0").code, 0)
        self.assertEqual(a.ctl("can", "remove", c.peer_id).code, 0)
        # Only one of two concurrent requests is granted.
        self.assertTrue(a.json("can", "restart", "--hold", "1m")["can"])
        wait_shown(b, "restart", a)
        refused = b.ctl("--json", "can", "upgrade", "--hold", "5s", check=False)
        self.assertEqual((refused.code, refused.json["can"]), (1, False))
        self.assertEqual([node.ctl("can", "restart", "--hold=0", check=False).code for node in (a, b)], [0, 1])
        a.ctl("lease", "release", "restart")
        c.kill()
        wait_until("one less", lambda: a.json("member", "list")["online"] == 2)
        refused = a.ctl("--json", "can", "restart", "--hold=0", check=False)
        self.assertEqual((refused.code, refused.json["can"]), (1, False))
        c.start()
        cluster.wait_full()
        wait_settled(cluster)
        console = Console(a, ID=c.peer_id)
        for row in (Row("restart, upgrade or remove ID", "p2posctl can fly", "p2posctl can remove ID"),
                    Row("write it like 2m, from 5s to 5m", "p2posctl can restart --hold 1s", "p2posctl can restart --hold 0")):
            console.follow_row(row)

    def test_of_servers_that_ask_at_once_only_one_restarts(self) -> None:
        cluster = self.enterContext(Cluster(3)).form()
        wait_settled(cluster)

        def restart(node: Node) -> int:
            code = node.ctl("can", "restart", check=False).code
            if code == 0:
                node.stop()
            return code
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(sorted(pool.map(restart, cluster)), [0, 1, 1])

    @runs(CANCEL_TURN)
    def test_a_yes_keeps_the_others_waiting_until_the_server_cancels_or_another_client_takes_the_turn(self) -> None:
        a, b, c = cluster = self.enterContext(Cluster(3)).form()
        wait_settled(cluster)

        def wait_free() -> None:
            wait_until("no server has the turn", lambda: c.ctl("can", "restart", "--hold=0", check=False).code == 0)
        yes = a.ctl("can", "restart")
        self.assertIn("up to 120 s", yes.err)
        self.assertRegex(b.ctl("can", "restart", check=False).out, "^no: .* holds the restart lease")  # after its wait
        self.assertRegex(a.ctl("can", "restart").err, "up to 120 s")
        Console(a).follow(find_hint(CANCEL_TURN, yes))
        wait_free()
        a.ctl("can", "restart")
        a.ctl("lease", "run", "restart", "--", "true")
        wait_free()

    def test_no_new_work_starts_on_a_voter_or_a_worker_after_a_yes(self) -> None:
        a, _, _, worker = cluster = self.enterContext(Cluster(4)).form()
        a.ctl("member", "role", "non-voting", worker.peer_id, "--admin-key", cluster.admin_key, "--yes")
        wait_until("the worker takes no turn", lambda: worker.rpc("node.check", operation="stop").get("takes_turn") is False)
        for node in worker, a:
            wait_until("it may restart", lambda node=node: node.ctl("can", "restart", check=False).code == 0)
            for command in ("once", "report", "--within", "1h"), ("lease", "run", "sync"):
                refused = node.ctl("--timeout", "1s", *command, "--", "true", check=False)
                self.assertEqual((refused.code, "about to restart" in refused.err), (75, True), refused.err)
        worker.ctl("node", "undrain")
        worker.ctl("lease", "run", "sync", "--", "true")

    @timed  # the restart must take less than a term
    def test_a_restart_of_the_daemon_ends_the_turn_of_an_upgrade_but_not_that_of_a_reboot(self) -> None:
        a, b, _ = cluster = self.enterContext(Cluster(3)).form()
        wait_settled(cluster)

        def wait_refusal(operation: str) -> None:
            wait_until("b must wait", lambda: "holds the restart lease" in b.ctl("can", operation, "--hold=0", check=False).out)

        def restart_after(operation: str, *options: str) -> int:
            a.ctl("can", operation, *options)
            token = a.rpc("lease.get", lease="restart")["token"]
            wait_refusal(operation)
            a.rpc("node.restarting")
            a.stop()
            a.start()
            return token
        restart_after("upgrade")
        wait_until("the turn has ended", lambda: b.ctl("can", "upgrade", "--hold=0", check=False).code == 0)
        for command in ("restart",), ("upgrade", "--hold", "5m"):
            token = restart_after(*command)
            wait_until("the turn goes on", lambda: read_leases(a).get("restart", {}).get("here") == "held")
            self.assertEqual(a.rpc("lease.get", lease="restart")["token"], token)
            wait_refusal("restart")
            a.ctl("lease", "release", "restart")
            wait_until("it may ask again", lambda: a.ctl("can", "upgrade", "--hold=0", check=False).code == 0)

    @long_test
    def test_a_turn_ends_although_its_server_keeps_asking(self) -> None:
        a, *_ = cluster = self.enterContext(Cluster(3)).form()
        wait_settled(cluster)
        began = time.monotonic()
        a.ctl("can", "restart")
        token = a.rpc("lease.get", lease="restart")["token"]
        wait_until("it is not renewed", lambda: a.ctl("can", "restart", check=False).code == 1, pause=5, patience=180 + PATIENCE)
        self.assertGreater(time.monotonic() - began, 180)
        self.assertEqual(a.rpc("lease.get", lease="restart")["token"], token)
        wait_until("the turn has ended", lambda: cluster[1].ctl("can", "restart", "--hold=0", check=False).code == 0,
                   pause=1, patience=120 + PATIENCE)
        self.assertGreater(time.monotonic() - began, 280)


@timed
class Faults(unittest.TestCase):
    def test_a_lease_fails_over_and_is_lost_without_quorum(self) -> None:
        with Cluster(3) as cluster:
            wait_settled(cluster.form())
            a, b, c = cluster
            first, second = LeaseRunner(a, "db", *SHORT_TERM), None
            first.wait_held()
            second = LeaseRunner(b, "db", *SHORT_TERM)
            wait_shown(c, "db", a, b)
            a.kill()
            second.wait_held()
            self.assertFalse(first.runs)  # its own timer stopped it before the next holder started
            c.kill()
            wait_until("b stops without a majority", lambda: not second.runs)
            self.assertEqual(first.end(), 128 + signal.SIGTERM)
            self.assertIn("the lease 'db' was lost", second.read_stderr())
            self.assertEqual(second.end(), 128 + signal.SIGTERM)
            alone = b.ctl("--json", "--timeout", "3s", "lease", "run", "other", "--", "true", check=False)
            self.assertEqual(alone.code, 75)
            self.assertIn("a majority of the voters does not answer", alone.json["error"]["message"])

    def test_a_suspended_holder_stops_its_command_on_resume(self) -> None:
        with Cluster(3) as cluster:
            wait_settled(cluster.form())
            a, b, _ = cluster
            first = LeaseRunner(a, "db", *SHORT_TERM)
            first.wait_held()
            second = LeaseRunner(b, "db", *SHORT_TERM)
            command = int(first.began[0][2])
            helper = int(re.findall(r"PPid:\t(\d+)", pathlib.Path(f"/proc/{command}/status").read_text())[0])
            machine = [helper, first.proc.pid, a.proc.pid]  # not the command, which may be killed before its SIGCONT
            for pid in (command, *reversed(machine)):
                os.kill(pid, signal.SIGSTOP)
            second.wait_held()
            for pid in machine:
                os.kill(pid, signal.SIGCONT)
            self.assertIn("the lease 'db' was lost", first.read_stderr())
            self.assertFalse(first.runs)
            self.assertTrue(second.runs)
            self.assertIn(first.end(), (128 + signal.SIGTERM, 128 + signal.SIGKILL))
            second.end()
