# SPDX-License-Identifier: Apache-2.0
"""The layouts of status, explain, timeline, doctor and the tables on an 80-column terminal, and that pipes keep theirs."""
import json
import re
import socket
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, runs
from lib.candidate import Candidate, wait_service
from lib.older import OLDER_RUNNER
from lib.terminal import Terminal, on_terminal, show, unwrap
from p2pos import P2POSCTL, PATIENCE, Cluster, Formed, long_test, needs_older, strangers, timed, wait_until

MORE = "and %zu more; to list all: p2posctl member list\n"
START = "on %s, start the supervisor of %s: systemctl start p2pos-service@%s"
READ_LOG = "on %s, find out what is wrong with %s: journalctl -u p2pos-service@%s -n 30"
UNDRAIN = "on %s, when its maintenance is over: p2posctl node undrain"
ENABLE = "start it now and at every boot: systemctl enable --now %s"
UNIT_LOG = "find out why it does not run: journalctl -u %s -n 30"
# Answers `systemctl show` with what the test has written down for the unit.
SHOW = '[ "$1" != show ] || exec cat "$CONSOLE_DIR/$3"\n'


def name_nodes(cluster: Cluster) -> None:
    """web1, web2, ..."""
    for i, node in enumerate(cluster):
        node.ctl("config", "set", "node.name", f"web{i + 1}")
    for node in cluster:
        wait_until("the names have spread", lambda node=node: all(
            (m["name"] or "").startswith("web") for m in node.status()["members"]))


class Tables(Formed):
    SIZE = 2

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        name_nodes(cls.cluster)

    def test_messages_start_with_the_name_and_show_every_script(self) -> None:
        for text in ("Привет, мир", "你好，世界", "a\u202eb\x1b[31m\x9b"):
            self.node.ctl("msg", "send", "web2", "--topic", "scripts", text)
        table = show(self.node, "msg", "list", "--topic", "scripts")
        self.assertRegex(table, r"\ANODE +NO .*TEXT\nweb2 .* a<202E>b<1B>\[31m<9B>\nweb2 .* 你好，世界\nweb2 .* Привет, мир\n\Z")
        self.assertIn(r"\xd0\x9f", show(self.node, "msg", "list", "--topic", "scripts", locale="C"))
        self.assertRegex(self.node.ctl("msg", "list").out,
                         rf"\ANO +AGE +NODE +STATE +TOPIC +TEXT +NAME\n\d+ .* {self.cluster[1].peer_id} .* web2\n")

    def test_fields_and_json_cannot_control_a_terminal(self) -> None:
        text = "a\u202eb\x1b[31m\x9b\x7f\\\n你好"
        sent = self.node.json("msg", "send", "web2", "--topic", "controls", text, "--wait", "delivered")["messages"][0]
        other = self.cluster[1]

        def print_both(*words: str) -> tuple[str, str]:
            return "\n".join(on_terminal(80, P2POSCTL, "--socket", other.socket, *words)), other.ctl(*words).out
        listing = ("msg", "list", "--topic", "controls")
        self.assertEqual(print_both(*listing, "--field", "messages.0.preview"),
                         ("a<202E>b<1B>[31m<9B><7F>\\\n你好", text + "\n"))
        for words in ((*listing, "--json"), (*listing, "--field", "messages"),
                      ("rpc", "call", "msg.get", json.dumps({"id": sent["id"]}))):
            with self.subTest(words=words):
                shown, piped = print_both(*words)
                self.assertIn(r"a\u202Eb\u001B[31m\u009B\u007F\\\n你好", shown)
                self.assertIn("a\u202eb", piped)
                self.assertEqual(json.loads(shown), json.loads(piped))

    def test_a_file_keeps_its_name_and_wide_text_wraps_in_its_column(self) -> None:
        name = "отчёт " + "报告" * 30 + "\u202e.txt"
        path = self.cluster.dir / name
        path.write_text("x")
        self.node.ctl("file", "send", path, "web2")
        other = self.cluster[1]
        heading, first, *rest = show(other, "file", "list").splitlines()
        self.assertRegex(first, r"^web1 .* отчёт 报告")
        self.assertEqual({heading.index("FILE")}, {first.index("отчёт"), *(len(x) - len(x.lstrip()) for x in rest)})
        self.assertTrue(rest[-1].endswith("<202E>.txt"), rest)
        self.assertEqual(other.json("file", "list")["messages"][0]["file"]["name"], name)
        self.assertRegex(other.ctl("file", "list").out, r"(?s) SIZE +NAME +NODE_NAME\n.* web1\n\Z")

    def test_the_column_of_names_has_one_heading(self) -> None:
        joiner = self.cluster.add()
        joiner.join(self.cluster.join_string)
        joiner.start()
        wait_until("it asks to join", lambda: self.node.json("member", "pending")["pending"])
        for words, piped in (("member list", "MEMBER"), ("peer list", "PEER"), ("status --cluster", "MEMBER"),
                             ("member pending", "PEER")):
            self.assertRegex(show(self.node, *words.split()), r"(?m)^NODE " if "status" in words else r"\ANODE ")
            self.assertEqual(self.node.ctl(*words.split()).out.split()[0], piped)
        self.assertIn(f" {joiner.peer_id}", show(self.node, "member", "pending"))


class Servers(unittest.TestCase):
    def test_the_loss_of_a_server_in_every_view(self) -> None:
        with Cluster(3) as c:
            c.form()
            c.wait_mesh()
            name_nodes(c)
            a, b, lost = c
            self.assertRegex(show(a, "explain"), r"\AOK: the cluster has quorum.\n3 of 3 .* tolerates 1 more failure.\n")
            lost.kill()
            wait_until("the cause is known", lambda: a.json("explain")["finding"] == "peer_down")
            wait_until("both have noticed", lambda: b.members()[lost.peer_id] == "offline")

            self.assertRegex(show(a, "status"), r"(?s)\AAt risk: the cluster has quorum, but no server may fail.\n"
                             r".*\nNODE .*\nweb3 +OFFLINE .*\nweb1 +self .*\nRECENT EVENTS\n.*web3 went offline")
            self.assertRegex(a.ctl("status").out, r"\AVerdict +warning: .*\nNode .*\nCluster +demo +State +healthy")
            self.assertEqual(a.ctl("health").code, 0)

            explained = show(a, "explain")
            for text in show(a, "status"), explained:
                self.assertIn("\nweb1 and web2 must not fail: the cluster would lose quorum.\n", text)
                self.assertEqual(text.count("p2posd does not run on"), 1, text)
            self.assertRegex(explained, r"\AAt risk: ")
            self.assertIn("What to do:\n- on web3, start p2posd:\n    systemctl start p2posd\n", explained)
            self.assertIn("p2posd does not run on web3: it was stopped or killed, and the host refuses connections",
                          unwrap(explained))
            self.assertRegex(a.ctl("explain").out,
                             r"\Averdict warning: .*; p2posd does not run on web3.*\nhealthy: 2 of 3 members are online")
            for view in ["doctor"], ["status", "--cluster"]:
                self.assertRegex(show(a, *view), r"\AAt risk: ")

            self.assertRegex(show(a, "timeline"), r"\d\d:\d\d:\d\d\.\d{3}  web1 started for the first time\n")
            merged = show(a, "timeline", "--cluster")
            self.assertEqual(len(re.findall("snapshot has 3 members", merged)), 1, merged)
            self.assertRegex(merged, "snapshot has 3 members, signed by .*web1, web2\n")
            records = [e for e in a.json("timeline", "--cluster")["events"] if e.get("members") == 3 and e["kind"] == "snapshot"]
            self.assertEqual([e["same_as"] is None for e in records], [True, False])
            self.assertEqual(a.ctl("timeline", "--cluster").out.count("snapshot has 3 members"), 1)

    @runs(MORE)
    def test_many_servers_leave_the_verdict_on_the_screen(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            node.json("member", "add", *strangers(199), "--admin-key", c.admin_key, "--yes", "--force")
            status = show(node, "status")
            self.assertRegex(status, r"\ACritical: this server has no quorum.\n1 of 200 .*: 100 more servers must come online.\n")
            self.assertLess(len(status.splitlines()), 40, status)
            self.assertLess(len(show(node, "explain").splitlines()), 40)
            listed = Console(node).follow(re.search(r"and 188 more; .*\n", status)[0])[0]
            self.assertEqual(listed.out.count("OFFLINE"), 199)

    @needs_older
    def test_the_views_work_with_the_previous_daemon(self) -> None:
        with Cluster(1) as c:
            node = c[0]
            node.runner = OLDER_RUNNER
            c.form()
            for view in ("status", "explain"):
                self.assertRegex(show(node, view), r"\AAt risk: the cluster has quorum, but no server may fail.\n")
            self.assertIn(" started for the first time", show(node, "timeline", "--cluster"))
            self.assertIn("ok    admin proof", show(node, "doctor"))
            screen = Terminal([P2POSCTL, "--socket", node.socket, "top"])
            screen.wait(r"(?s)demo  at risk .*started for the first time")
            screen.press("q")
            self.assertEqual(screen.end(), 0)

    def test_doctor_prints_no_line_twice(self) -> None:
        with Cluster(1) as c:
            node = c[0]
            node.init()
            node.configure(listen=[f"127.0.0.1:{node.port}", f"127.0.0.2:{node.port}"])
            node.start()
            self.assertEqual(len(node.rpc("node.addresses")["listen"]), 4)
            lines = node.ctl("doctor", check=False).out.splitlines()
            self.assertEqual(sum(f"port {node.port}/tcp" in line for line in lines), 1, lines)
            self.assertEqual(len(lines), len(set(lines)), lines)
            self.assertIn("ok    daemon", show(node, "doctor"))


class Services(unittest.TestCase):
    @timed  # a missed renewal would add a failover
    @runs(START, READ_LOG, UNDRAIN)
    def test_a_failover_and_then_the_loss_of_the_last_holder(self) -> None:
        with Cluster(3) as c:
            c.form()
            c.wait_mesh()
            name_nodes(c)
            first, second, witness = c
            holder = self.enterContext(Candidate(first, "db"))
            wait_service(c, "db", state="running")
            self.assertRegex(show(witness, "status"), r"\AAt risk: service db has no ready standby.\n")
            standby = self.enterContext(Candidate(second, "db"))
            wait_service(c, "db", level="ok")
            second.ctl("node", "drain")
            wait_service(c, "db", level="warning")
            remedies = witness.json("explain")["remedies"]
            self.assertNotIn("what is wrong with", str(remedies))
            Console(second).follow(remedies[-1])
            wait_service(c, "db", level="ok")
            self.assertRegex(show(witness, "status"), r"\AOK: service db is running.\n.* tolerates 1 more failure.\n(.+\n)*\n"
                             r"SERVICE +STATE +HOLDER +STANDBYS +SINCE\ndb +running +web1 +web2 .*\n\nNODE ")
            self.assertIn("ok    service        db is running on web1; standbys: web2\n", witness.ctl("doctor", check=False).out)
            screen = Terminal([P2POSCTL, "--socket", witness.socket, "top"])
            self.addCleanup(screen.proc.kill)
            screen.wait(r"demo  OK .*\nservice db is running; tolerates 1 more failure\n")

            first.kill()
            holder.close()
            wait_service((second, witness), "db", state="running", holder=second.peer_id)
            moved = r"db moved from web1 to web2: web1 went offline, [\d.]+ m?s of downtime"
            screen.wait(r"(?s)demo  at risk .*\ndb +running +web2 +none .*db moved from web1 to web2")
            self.assertRegex(unwrap(show(witness, "timeline")), moved)
            merged = show(witness, "timeline", "--cluster")
            self.assertEqual(len(re.findall("db moved", merged)), 1, merged)
            self.assertRegex(merged, "db moved from web1 to web2.* web[23], web[23]\n")

            standby.report("failing", reason="disk is full")
            wait_service([witness], "db", state="failing")
            self.assertRegex(unwrap(show(witness, "explain")),
                             r"\ACritical: service db is failing.* Services: - db: (down for .*; now )?web2 .*disk is full")
            Console(second).follow(find_hint(READ_LOG, witness.ctl("doctor", check=False)).rpartition("fix: ")[2])

            standby.close()
            wait_service([witness], "db", state="no_holder")
            self.assertRegex(show(witness, "status"), r"(?s)\ACritical: service db has no holder.*\ndb +NO HOLDER +- +none ")
            self.assertIn("! no_holder: service db has no holder\n", witness.ctl("status").out)
            self.assertRegex(witness.ctl("doctor", check=False).out, "FAIL  service +db: (down for .*; now )?no candidate is ready\n")
            self.assertEqual(witness.ctl("health").code, 0)
            screen.wait(r"(?s)demo  critical .*\ndb +NO HOLDER")
            screen.press("q")
            self.assertEqual(screen.end(), 0)
            advice = witness.json("explain")["remedies"][-1]
            self.assertEqual(advice, "on web2, start the supervisor of db: systemctl start p2pos-service@db")
            Console(second).follow(advice)

    @needs("mounts", "users")
    @runs(ENABLE, UNIT_LOG)
    def test_doctor_checks_service_files_and_units(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            console = Console(node, machine=True)
            root = console.dir / "machine"
            wants = root / "etc/systemd/system/multi-user.target.wants"
            for directory in (wants, root / "etc/p2pos/services", root / "run/systemd/system"):
                directory.mkdir(parents=True)
            (root / "run/p2pos/p2posd.sock").symlink_to(node.socket)
            console.env["P2POS_SOCKET"] = "/run/p2pos/p2posd.sock"
            systemctl = console.dir / "bin/systemctl"
            systemctl.write_text(systemctl.read_text().replace("\n", f"\n{SHOW}", 1))
            for name, text in (("good", '{"resources": [{"command": ["true"]}]}'), ("typo", '{"comand": ["true"]}')):
                (root / f"etc/p2pos/services/{name}.json").write_text(text)
            for unit, active, enabled in (("service@good", "active", "enabled"), ("service@typo", "inactive", "disabled"),
                                          ("service@ip", "failed", "enabled")):
                (console.dir / f"p2pos-{unit}").write_text(f"LoadState=loaded\nActiveState={active}\nUnitFileState={enabled}\n")
                if enabled == "enabled":
                    (wants / f"p2pos-{unit}.service").touch()

            answer = console.type("p2posctl doctor", check=False)
            lines = [unwrap(line) for line in answer.out.splitlines()]
            for line in ("ok unit p2pos-service@good is active and enabled",
                         "FAIL service good is defined on this server, but its supervisor has never run",
                         "FAIL unit p2pos-service@typo is inactive and not enabled",
                         "FAIL unit p2pos-service@ip is enabled, but its state is 'failed'"):
                self.assertIn(line, lines)
            self.assertEqual([line.split(": ")[0] for line in lines if "service file" in line],
                             ["FAIL service file /etc/p2pos/services/typo.json"])
            self.assertEqual(len(lines), len(set(lines)), answer.out)
            console.follow(find_hint(ENABLE, answer))
            console.follow(find_hint(UNIT_LOG, answer))


@long_test  # p2posd looks for problems once a minute
class StatusLine(unittest.TestCase):
    def test_an_outage_comes_first_in_the_status_for_systemd(self) -> None:
        with Cluster(1) as c, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(str(c.dir / "notify"))
            systemd.settimeout(60 + PATIENCE)
            c[0].extra_env = {"NOTIFY_SOCKET": systemd.getsockname()}
            c.form()
            with Candidate(c[0], "db", on_take="failing") as holder:
                line = rb"STATUS=critical: service db .*; node healthy, 1/1 members online"
                wait_until("the outage shows", lambda: re.search(line, systemd.recv(4096)), patience=120 + PATIENCE)
                holder.report("running")
                wait_until("the outage has ended", lambda: b"STATUS=healthy" in systemd.recv(4096), patience=120 + PATIENCE)
