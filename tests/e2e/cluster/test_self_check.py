# SPDX-License-Identifier: Apache-2.0
"""p2posd notices by itself that it cannot vote, or would not start again. tests/faults/test_disk.py has real disks."""
import json
import os
import pathlib
import shutil
import socket
import tempfile
import unittest

from lib.advice import Console, mark_followed, runs
from lib.candidate import Candidate, wait_service
from lib.containers import Container
from lib.leases import wait_voter_set
from p2pos import PROGRAMS, ROOT, Cluster, Net, Node, free_port, run, wait_until
from test_durability import EIO, SYNC, WRITE, Faults

LAG, HANG = 7, 8  # in fault.c
CHECK_AGAIN = "correct that before the next restart or boot, and check the result: p2posctl can restart --hold 0"
FIND_CAUSE = "find the cause on that server: p2posctl can restart --hold 0"
RELOAD = "apply the configuration file, or find out why that fails: p2posctl node reload"
ENABLE = "enable it: systemctl enable p2posd"
NOT_ENABLED = " is not enabled; run: systemctl enable p2posd"
MASKED = " is masked; run: systemctl unmask %sp2posd"


def problems(node: Node) -> dict[str, str]:
    return {p["code"]: p["text"] for p in node.ask("node.status")["problems"] if p["level"] != "note"}


def unusable_voters(node: Node) -> set[str]:
    return {p["subject"] for p in node.ask("node.status")["problems"] if p["code"] == "voter_unusable"}


class Voter(unittest.TestCase):
    def test_an_idle_voter_counts_only_while_its_disk_works(self) -> None:
        cluster = self.enterContext(Cluster(5))
        disks = [Faults(node) for node in cluster]
        sound, slow, hung, failing, moved = cluster.form()
        wait_voter_set(*cluster)
        sound.ctl("lease", "run", "job", "--", "true")
        wait_until("it knows of the release", lambda: failing.status()["lease_status"]["used"] and not failing.ask("lease.list")["leases"])
        failing.ctl("db", "check")  # waits for its commits, because one that fails would end p2posd
        self.addCleanup(disks[2].off)
        disks[1].order(LAG, SYNC, 1)
        disks[2].order(HANG, WRITE, 1)
        disks[3].order(EIO, SYNC, 1)
        (moved.dir / "p2pos.db").rename(moved.dir / "aside")
        shutil.copy(moved.dir / "aside", moved.dir / "p2pos.db")
        names = {node.status()["node"]["name"] for node in (hung, failing, moved)}
        for node in sound, slow:
            for name in names:
                wait_until(f"{name} does not count", lambda node=node, name=name: name in unusable_voters(node), pause=0.5)
            self.assertEqual(unusable_voters(node), names)
            self.assertFalse(node.status()["forecast"]["serves"])
        self.assertGreater(disks[1].seen, 0)
        self.assertNotIn("disk_unusable", problems(slow))
        self.assertIn("the disk does not respond", problems(hung)["disk_unusable"])
        self.assertIn("Input/output error", problems(failing)["disk_unusable"])
        self.assertIn("database_replaced", problems(moved))
        self.assertIn("it cannot write to its data directory", str(failing.rpc("node.check", operation="upgrade")))

        for disk in disks:
            disk.off()
        (moved.dir / "aside").rename(moved.dir / "p2pos.db")
        for node in cluster:
            wait_until("all count again", lambda node=node: not problems(node), pause=0.5)
            self.assertEqual(node.status()["verdict"]["tolerates"], 2)


class Sockets(unittest.TestCase):
    @runs(RELOAD)
    def test_a_change_of_listen_is_applied_or_reported_and_keeps_the_connections(self) -> None:
        node, other = self.enterContext(Cluster(2)).form()
        for listen in f"0.0.0.0:{node.port}", node.listen:
            node.ctl("config", "set", "listen", json.dumps([listen]))
            other.ctl("peer", "ping", node.peer_id, "--count", "1")
        before = node.status()["node"]["listen"]
        with socket.create_server(("127.0.0.1", 0)) as rival:
            wanted = f"127.0.0.1:{rival.getsockname()[1]}"
            node.configure(listen=[f"0.0.0.0:{node.port}", wanted])
            self.assertIn("in use by another program", node.ctl("node", "reload", check=False).err)
            self.assertEqual(node.status()["node"]["listen"], before)
            self.assertIn("of the setting listen: Address already in use", node.ctl("--json", "can", "restart", "--hold=0", check=False).out)
            self.assertEqual(node.status()["verdict"]["level"], "warning")
            self.assertIn("listen_differs", problems(node))
        Console(node).follow(RELOAD)
        self.assertNotIn("listen_differs", problems(node))
        self.assertEqual(node.state, "healthy")

    def test_a_reload_repeats_the_check(self) -> None:
        [node] = self.enterContext(Cluster(1)).form()
        config = node.dir / "config.json"
        good = config.read_text()
        texts = [good + "{", good] * 20  # the periodic check alone would need 10 minutes for these

        def apply_next() -> bool:
            if ("restart_would_fail" in problems(node)) == (config.read_text() != good):
                config.write_text(texts.pop(0))
                node.ctl("node", "reload", check=False)
            return not texts
        wait_until("each reload is noticed", apply_next)

    def test_a_port_that_only_a_restart_closes_is_reported(self) -> None:
        [node] = self.enterContext(Cluster(1)).form()
        node.ctl("config", "set", "metrics.listen", f"127.0.0.1:{free_port()}")
        node.stop()
        node.start()
        node.ctl("config", "unset", "metrics.listen")
        self.assertIn("metrics.listen stays open", wait_until("it is reported", lambda: problems(node).get("listen_differs")))
        node.stop()
        node.start()
        node.ctl("can", "upgrade", "--hold=0", check=False)  # repeats the check
        self.assertNotIn("listen_differs", problems(node))


class NextStart(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(3))
        self.node, self.other, _ = self.cluster.form()
        wait_until("it may restart", lambda: self.node.ctl("can", "restart", "--hold=0", check=False).code == 0)

    def assert_refused(self, cause: str) -> None:
        for operation in "restart", "upgrade":
            refused = self.node.ctl("can", operation, check=False)
            self.assertEqual(refused.code, 1, refused.out)
            self.assertRegex(refused.out, f"no: p2posd would not start again: .*{cause}")
        self.assertEqual(self.node.status()["verdict"]["code"], "restart_would_fail")
        self.assertTrue(self.node.rpc("node.check", operation="drain")["safe"])

    def test_a_restart_is_refused_at_once_until_the_mistake_is_undone(self) -> None:
        config, key = self.node.dir / "config.json", self.node.dir / "node.key"

        def edit(**changes: object) -> None:
            config.write_text(json.dumps({**json.loads(config.read_text()), **changes}))
        proxy = {"url": "socks5://127.0.0.1:1", "credentials_file": str(self.node.dir / "missing")}
        for file, mistake, cause in (
                (config, lambda: config.write_text("{,}"), "config.json is invalid: line 1"),
                (config, config.unlink, "config.json does not exist"),
                (config, lambda: edit(cluster_id="other"), "cluster_id"),
                (config, lambda: edit(system_pubkey=""), "system_pubkey"),
                (config, lambda: edit(control={"read_only_group": "no-such-group"}), "read_only_group"),
                (config, lambda: edit(proxy=proxy), "proxy.credentials_file"),
                (key, key.unlink, "new identity"),
                (key, lambda: key.chmod(0o644), "chmod 600"),
                (key, lambda: shutil.copy(self.other.dir / "node.key", key), "another identity")):
            with self.subTest(cause):
                shutil.copy(file, self.node.dir / "saved")
                mistake()
                try:
                    self.assert_refused(cause)
                finally:
                    os.replace(self.node.dir / "saved", file)
                self.node.ctl("can", "restart", "--hold=0")
                self.assertEqual(problems(self.node), {})
        self.assertEqual(self.node.ctl("config", "unset", "system_pubkey", check=False).code, 78)
        edit(log={"level": "debug"})
        self.node.ctl("can", "restart", "--hold=0")

    @runs(CHECK_AGAIN, FIND_CAUSE)
    def test_the_members_learn_of_it_without_a_command(self) -> None:
        key = self.node.dir / "node.key"
        key.rename(self.node.dir / "saved")
        wait_until("it is reported", lambda: "member_cannot_restart" in problems(self.other), pause=0.5)
        for node, texts in (self.other, ("its node key is missing", FIND_CAUSE)), (self.node, ("restore the key", CHECK_AGAIN)):
            for command in "status", "explain":
                printed = " ".join(node.ctl(command, check=False).out.split())
                for text in texts:
                    self.assertIn(text, printed)
        self.assert_refused("node.key does not exist")
        self.other.ctl("can", "upgrade", "--hold=0")
        self.assertIn("node.key does not exist", Console(self.node).follow(FIND_CAUSE, codes=(1,))[0].out)
        (self.node.dir / "saved").rename(key)
        Console(self.node).follow(CHECK_AGAIN)
        wait_until("it has ended", lambda: not problems(self.other))


class Supervisor(unittest.TestCase):
    def test_its_evidence_decides_about_a_restart_and_expires_with_its_copy(self) -> None:
        def describe_copy(status: str) -> dict[str, str]:
            return {"postgres": f"{status} sync=1 p=0 mode=1,0,0,1,2,1,1"}

        def find_risks() -> set[str]:
            for candidate in candidates[:2]:
                candidate.ask("service.evidence", service="web", evidence={})
            return {server["reason"] for server in a.ask("node.status")["forecast"]["must_not_fail"]}

        cluster = self.enterContext(Cluster(3))
        a, b, c = cluster.form()
        wait_voter_set(*cluster)
        candidates = [self.enterContext(Candidate(a, details=describe_copy("primary t=1")))]
        wait_service(cluster, state="running")
        candidates += [self.enterContext(Candidate(node, details=describe_copy("standby t=1 lag=0"))) for node in (b, c)]
        wait_until("any server may fail", lambda: c.ctl("can", "restart", "--hold=0", check=False).code == 0 and not find_risks())
        candidates[2].ask("service.evidence", service="web", evidence={"restart_error": "its file is missing"})
        for operation in "restart", "upgrade":
            self.assertIn("no: service 'web' would not run on this node after a restart: its file is missing",
                          c.ctl("can", operation, check=False).out)
        wait_until("the silent copy no longer counts", lambda: "commits_blocked" in find_risks(), pause=0.5)


class Unit(unittest.TestCase):
    @runs(ENABLE, NOT_ENABLED, MASKED)
    def test_the_shipped_unit_must_start_again(self) -> None:
        def find_obstacles(operation: str) -> str:
            check = json.loads(server.do(f"""p2posctl rpc call node.check '{{"operation": "{operation}"}}'"""))
            return " ".join(c["text"] for c in check["consequences"]
                            if (c["type"], c["severity"]) == ("restart_would_fail", "blocking"))

        net = self.enterContext(Net(1))
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-unit-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", tmp / "usr/local"))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && p2posctl init --cluster demo && "
                  "systemctl start p2posd && p2posctl health --wait-for healthy --timeout 2m")
        self.assertIn("p2posd would not start at boot", find_obstacles("stop"))
        self.assertEqual(find_obstacles("upgrade"), "")
        self.assertIn(ENABLE, server.shell("p2posctl explain").out)
        self.assertIn(NOT_ENABLED, find_obstacles("stop"))
        server.do("systemctl enable p2posd")
        mark_followed(ENABLE + NOT_ENABLED)
        self.assertEqual(find_obstacles("stop"), "")

        config, program, units = "/etc/p2pos/config.json", "/usr/local/bin/p2posd", "/etc/systemd/system"
        drop_in = f"{units}/p2posd.service.d"
        for mistake, cause, repair in (
                ("systemctl mask p2posd", "systemctl unmask p2posd", "systemctl unmask p2posd"),
                ("systemctl mask --runtime p2posd", "unmask --runtime p2posd", "systemctl unmask --runtime p2posd"),
                (f"chmod -x {program}", f"{program} is missing or not executable", f"chmod +x {program}"),
                (f"mv {program} /root", program, f"mv /root/p2posd {program}"),
                (f"mkdir {drop_in}; printf '[Service]\\nExecStart=\\nExecStart=-/opt/x -v' >{drop_in}/x.conf", "/opt/x is",
                 f"rm -r {drop_in}"),
                (f"cp -p {config} saved; chown root:root {config}", f"cannot read {config}", f"mv saved {config}"),
                ("chown root /var/lib/p2pos/node.key", "node.key", "chown p2pos /var/lib/p2pos/node.key")):
            with self.subTest(mistake):
                server.do(mistake)
                found = [find_obstacles("stop"), find_obstacles("upgrade")]
                server.do(repair)
                mark_followed(found[0])
                self.assertEqual([cause in text for text in found], [True, True], found)
                self.assertEqual(find_obstacles("stop"), "")

        server.write(f"{units}/app@.service", "[Unit]\nWants=a.target \\\n  base.target\n[Service]\nExecStart=/bin/true\n"
                                              "[Install]\nWantedBy=multi-user.target\n")
        server.write(f"{units}/base.target", "[Unit]\n#Wants=p2posd.service\nAfter=p2posd.service\n")
        server.do("systemctl disable p2posd && systemctl enable --runtime p2posd && systemctl enable app@one")
        self.assertIn("not enabled", find_obstacles("stop"))
        server.write(f"{units}/base.target.d/cluster.conf", "[Unit]\nRequires = p2posd.service\n")
        self.assertEqual(find_obstacles("stop"), "")
        server.do("systemctl disable app@one")
        self.assertIn("not enabled", find_obstacles("stop"))


if __name__ == "__main__":
    unittest.main()
