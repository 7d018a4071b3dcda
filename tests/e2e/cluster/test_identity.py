# SPDX-License-Identifier: Apache-2.0
"""Which key a node runs with, which cluster its directory belongs to, and which snapshot is current."""
import base64
import json
import pathlib
import socket
import struct
import subprocess
import tarfile
import tempfile
import unittest

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.containers import Container, boot_cluster, install_into
from p2pos import P2POSCTL, P2POSD, Cluster, Net, Node, ctl, fault_library, free_port, run, wait_until

RENEW = "p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof"
OTHER_CLUSTER = "if the proof is for another cluster or a new system key: --force"


def list_former(node: Node) -> list[str]:
    return sorted(file.name for file in node.dir.glob("former-cluster-*/*"))


class FormerServices(unittest.TestCase):
    @runs("remove each service first: p2posctl service remove NAME")
    def test_a_server_does_not_take_its_services_into_another_cluster(self) -> None:
        server = boot_cluster(self, 1)[0]
        server.do("p2posctl service add worker -- sleep infinity && systemctl stop p2posd && mv /etc/p2pos/config.json /root")
        refused = server.shell("p2posctl init --cluster other; echo exit $?")
        self.assertIn("exit 73", refused.out)
        server.do("p2posctl service remove worker && ! systemctl is-active p2pos-service@worker && p2posctl init --cluster other")
        mark_followed(refused.out + refused.err)


class StartOver(unittest.TestCase):
    def setUp(self) -> None:
        self.old, self.new = self.enterContext(Cluster(1)).form(), self.enterContext(Cluster(1)).form()
        self.node = self.old[0]
        self.config = self.node.dir / "config.json"

    def join_and_wait(self, timeout: str) -> int:
        return ctl("join", self.new.join_string, "--data-dir", self.node.dir, "--listen", self.node.listen, "--wait",
                   "--timeout", timeout, check=False).code

    def test_join_sets_the_data_of_a_cluster_with_the_same_name_aside(self) -> None:
        node, ran = self.node, self.node.dir / "ran"
        node.ctl("once", "migrate", "--key", "v1", "--", "true")
        self.assertEqual(self.join_and_wait("1s"), 73)
        self.config.rename(node.dir / "config.old")
        self.assertEqual(self.join_and_wait("1s"), 75)  # the daemon is still a member of the old cluster
        node.ctl("can", "restart", "--hold=0", check=False)
        self.assertIn("cluster_differs", [p["code"] for p in node.status()["problems"]])
        node.stop()
        node.start()
        self.assertLessEqual({"p2pos.db", "p2pos.floor"}, set(list_former(node)))
        wait_until("it asks to join", lambda: node.peer_id in self.new[0].ctl("--json", "member", "pending").out)
        self.new.approve(node.peer_id)
        self.assertEqual(self.join_and_wait("2m"), 0)
        node.ctl("once", "migrate", "--key", "v1", "--", "touch", ran)
        self.assertTrue(ran.exists())
        node.ctl("member", "log", "--verify")

    def test_init_sets_it_aside_also_without_the_database(self) -> None:
        node = self.node
        node.stop()
        for cluster_id, removed in ("other", ["config.json"]), ("third", ["config.json", "p2pos.db"]):
            for name in removed:
                (node.dir / name).unlink()
            (node.dir / "admin").rename(node.dir / f"keys-before-{cluster_id}")
            node.init(cluster_id)
            node.start().wait_state("healthy")
            self.assertEqual(len(node.json("member", "history")["snapshots"]), 1)
            node.stop()
        self.assertEqual(list_former(node).count("p2pos.floor"), 2)

    def test_an_edited_configuration_does_not_start_and_loses_nothing(self) -> None:
        node, good = self.node, self.config.read_text()
        node.stop()
        for change in {"system_pubkey": self.new[0].config["system_pubkey"]}, {"cluster_id": "other"}:
            node.configure(**change)
            answer = run([P2POSD, "--data-dir", node.dir], check=False)
            self.assertEqual(answer.code, 78, answer.err)
            self.assertIn("its data belongs to another", answer.err)
            self.config.write_text(good)
        node.start().wait_state("healthy")
        self.assertEqual(list_former(node), [])

    def test_a_lost_configuration_is_replaced_without_losing_the_data(self) -> None:
        node = self.node
        for repair in node.init, lambda: node.join(self.old.join_string):
            node.stop()
            self.config.unlink()
            repair()
            node.start().wait_state("healthy")
            self.assertEqual(list_former(node), [])


class Mistakes(unittest.TestCase):
    def test_a_rebuilt_first_server_does_not_found_its_cluster_again(self) -> None:
        with Cluster(1) as c:
            keys = c.form()[0].dir / "admin"
            for _ in range(2):  # the first attempt leaves a new node key
                answer = ctl("init", "--cluster", "demo", "--data-dir", c.dir / "rebuilt", "--out", keys, check=False)
                self.assertEqual((answer.code, "already founded" in answer.err), (73, True), answer.err)

    def test_init_replaces_no_proof_of_an_existing_cluster(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            node.stop()
            (node.dir / "config.json").unlink()
            keys = node.dir / "admin"
            (keys / "system.key").rename(c.dir / "offline.key")
            before = {path: path.read_bytes() for path in keys.iterdir()}
            for name in "demo", "staging":
                answer = ctl("init", "--cluster", name, "--data-dir", node.dir, "--out", keys, check=False)
                self.assertEqual((answer.code, "already founded the cluster 'demo'" in answer.err), (73, True), answer.err)
                self.assertEqual({path: path.read_bytes() for path in keys.iterdir()}, before)

    def test_a_repeated_init_keeps_the_addresses_in_the_bundle(self) -> None:
        with Cluster(2) as c:
            node = c.form()[0]
            bundle = (node.dir / "admin/admin.bundle").read_text()
            self.assertIn(f"/{c[1].port}/".encode(), base64.urlsafe_b64decode(bundle.strip().partition("//")[2] + "==="))
            ctl("init", "--cluster", "demo", "--data-dir", node.dir)
            self.assertEqual((node.dir / "admin/admin.bundle").read_text(), bundle)

    @runs("copy the ID again")
    def test_a_mistyped_peer_id_changes_nothing(self) -> None:
        def mistype(peer: str) -> str:
            return peer[:-1] + ("x" if peer[-1] != "x" else "y")

        with Cluster(2) as c:
            node, typo = c.form()[0], mistype(c[1].peer_id)
            admin = node.json("admin", "list")["admins"][0]["peer_id"]
            sign, revoke = ("--admin-key", c.admin_key), ("--system-key", f"@{node.dir}/admin/system.key")
            for args in (("member", "remove", typo, *sign), ("member", "approve", typo, *sign),
                         ("member", "replace", c[1].peer_id, typo, *sign), ("admin", "revoke", mistype(admin), *revoke)):
                answer = node.ctl(*args, "--yes", check=False)
                self.assertEqual((answer.code, "is mistyped" in answer.err), (64, True), answer.err)
            node.ctl("admin", "revoke", admin, *revoke, "--dry-run")
            mark_followed(answer.err)
            system = ctl("key", "show-id", revoke[1], "--field", "peer_id").out.strip()
            self.assertIn("is the system key", node.ctl("admin", "revoke", system, *revoke, "--yes", check=False).err)
            unknown = ctl("key", "generate", "--out", c.dir / "unknown.key", "--field", "peer_id").out.strip()
            for peer in mistype(unknown), unknown:  # the first revocation must not block its correction
                self.assertIn("never seen", node.ctl("admin", "revoke", peer, *revoke, "--yes").err)
            self.assertIn("signing requires the admin key", node.ctl("member", "re-sign", "--force", "--yes", check=False).err)
            node.ctl("admin", "revoke", admin, *revoke, "--yes")
            self.assertEqual(node.ctl("member", "re-sign", *sign, "--yes", check=False).code, 65)

    def test_an_invited_server_does_not_join_beside_its_dead_predecessor(self) -> None:
        with Cluster(3) as c:
            node, invitation, rebuilt = c.form()[0], c[0].json("invite"), c.add()
            name = wait_until("the name is known", lambda: node.json("member", "show", c[2].peer_id)["member"].get("name"))
            c[2].stop()
            rebuilt.join(invitation["join"])
            rebuilt.configure(node={"name": name})
            rebuilt.start()
            sign = "--admin-key", c.admin_key, "--yes"
            wait_until("it is refused", lambda: f"member replace {name}" in node.ctl(
                "member", "approve", "--invite", node.json("invite", "list")["invites"][0]["id"], *sign, "--dry-run", check=False).err)
            node.ctl("member", "replace", name, *sign)
            self.assertEqual(set(node.members()), {node.peer_id, c[1].peer_id, rebuilt.peer_id})

    @runs(OTHER_CLUSTER)
    def test_no_proof_is_issued_that_the_local_node_would_reject(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            console, new = Console(node), "p2posctl admin new --cluster"
            console.type("mkdir next && p2posctl key generate --out next/system.key")
            for command, cause in ((f"{new} dmeo --system-key @system.key --out alice", "cluster 'demo', not 'dmeo'"),
                                   (f"{new} demo --system-key @next/system.key --out bob", "does not accept this system key")):
                refused = console.type(command, check=False)
                self.assertEqual((refused.code, (console.dir / command.split()[-1]).exists()), (65, False))
                self.assertIn(cause, refused.err)
                console.follow(find_hint(OTHER_CLUSTER, refused), after=command)
            console.type(f"{new} demo --system-key @next/system.key --out next")  # the replacement of the system key
            console.type(f"{new} other --system-key @next/system.key --out carol")

            node.ctl("admin", "revoke", node.json("admin", "list")["admins"][0]["peer_id"], "--system-key",
                     f"@{node.dir}/admin/system.key", "--yes")
            before = [(console.dir / name).read_text() for name in ("admin.proof", "admin.bundle")]
            for command in RENEW, f"{RENEW} --force":
                refused = console.type(command, check=False)
                self.assertEqual((refused.code, "has been revoked" in refused.err), (65, True), refused.err)
            self.assertEqual([(console.dir / name).read_text() for name in ("admin.proof", "admin.bundle")], before)
            console.type("p2posctl admin rotate @admin.proof --system-key @system.key --out dave")
            node.stop()
            console.type(RENEW)

    @runs("sign the membership as another admin; create one if none is left")
    def test_the_proof_of_a_revoked_admin_is_not_called_valid(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            system = "--system-key", f"@{node.dir}/admin/system.key"
            node.ctl("admin", "revoke", node.json("admin", "list")["admins"][0]["peer_id"], *system, "--yes")
            self.assertIn("Admin     revoked", node.ctl("status").out)
            self.assertLess(node.status()["cluster"]["admin_proof"]["days_left"], 0)  # the web UI reads only this
            report = node.ctl("doctor", check=False).out
            self.assertRegex(report, "admin proof .* is revoked")
            made = ctl("--json", "admin", "new", "--cluster", "demo", *system, "--out", c.dir / "next").json
            node.ctl("member", "re-sign", "--admin-key", f"@{made['files']['admin_key']}", "--yes")
            self.assertIn("proof valid", node.ctl("status").out)
            mark_followed(report)

    def test_only_a_live_runner_of_a_job_needs_force_to_be_removed(self) -> None:
        with Cluster(3) as c:
            node, _, runner = c.form()
            job = subprocess.Popen([P2POSCTL, "--socket", runner.socket, "once", "long", "--key", "a", "--term", "5m", "--",
                                    "sleep", "infinity"], stderr=subprocess.DEVNULL)
            self.addCleanup(job.wait)
            self.addCleanup(job.kill)
            wait_until("it runs", lambda: "job 'long'" in node.ctl("can", "remove", runner.peer_id, check=False).out)
            remove = "member", "remove", runner.peer_id, "--admin-key", c.admin_key, "--yes"
            checks = ("can", "remove", runner.peer_id), (*remove, "--dry-run")
            self.assertEqual([node.ctl(*words, check=False).code for words in (*checks, remove)], [1, 1, 1])
            self.assertNotIn("standby", node.ctl(*remove, check=False).err)
            node.ctl(*remove, "--dry-run", "--force")
            runner.kill()
            wait_until("it is offline", lambda: node.members()[runner.peer_id] == "offline")
            self.assertEqual([node.ctl(*words, check=False).code for words in checks], [0, 0])
            self.assertIn("holds lease 'job.long'", node.ctl(*remove).out)

    def test_a_removal_does_not_count_on_a_drained_voter(self) -> None:
        with Cluster(3) as c:
            drained, node, removed = c.form()
            drained.ctl("node", "drain")
            self.assertIn("a drained voter", node.ctl("can", "remove", removed.peer_id, check=False).out)
            remove = "member", "remove", "--admin-key", c.admin_key, "--yes"
            self.assertEqual(node.ctl(*remove, removed.peer_id, check=False).code, 1)
            node.ctl(*remove, drained.peer_id)

    @runs("choose another file")
    def test_a_renewal_does_not_replace_the_proof_of_another_admin(self) -> None:
        with Cluster(1) as c:
            c[0].init()
            keys = c[0].dir / "admin"
            system, before = ("--system-key", f"@{keys}/system.key"), (keys / "admin.proof").read_text()
            ctl("admin", "new", "--cluster", "demo", *system, "--out", c.dir / "alice")
            answer = ctl("admin", "proof", "renew", f"@{c.dir}/alice/admin.proof", *system, "--out", keys / "admin.proof",
                         check=False)
            self.assertEqual((answer.code, (keys / "admin.proof").read_text()), (73, before), answer.err)
            ctl("admin", "proof", "renew", f"@{c.dir}/alice/admin.proof", *system, "--out", c.dir / "other.proof")
            mark_followed(answer.err)

    def check_listen(self, node: Node, listen: list[str], flaw: str, is_problem: bool) -> None:
        """A change is refused, and an edit of the file is a problem."""
        before = node.config, node.status()["node"]["listen"]
        answer = node.ctl("config", "set", "listen", json.dumps(listen), check=False)
        self.assertEqual((answer.code, flaw in answer.err), (78 if is_problem else 0, is_problem), answer.err)
        self.assertEqual((node.config, node.status()["node"]["listen"]) == before, is_problem)
        node.configure(listen=listen)
        answer = node.ctl("--json", "can", "upgrade", "--hold=0", check=False)
        self.assertEqual(flaw in answer.out, is_problem, answer.out)
        self.assertEqual("restart_would_fail" in [p["code"] for p in node.status()["problems"]], is_problem)

    def test_listening_only_on_an_absent_address_is_a_problem(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            absent = "192.0.2.77:" + node.listen.split(":")[-1]
            self.check_listen(node, [absent], "none of the addresses", True)
            node.stop()
            node.start()  # it waits for the address, and still takes other changes
            node.ctl("config", "set", "log.level", "debug")
            self.check_listen(node, [absent, node.listen], "none of the addresses", False)

    @needs("netns")
    def test_listening_only_on_loopback_is_a_problem_beside_other_servers(self) -> None:
        with Net(2) as net, Cluster(2, hosts=net.hosts, netns=net.names) as c:
            node = c.form()[0]
            self.check_listen(node, ["127.0.0.1:4100"], "cannot reach loopback", True)
            self.check_listen(node, ["127.0.0.1:4100", node.listen], "cannot reach loopback", False)

    @needs("netns")
    def test_listen_cannot_leave_the_network_of_the_other_servers(self) -> None:
        with Net(2) as net, Cluster(2, hosts=net.hosts, netns=net.names) as c:
            node, other = c.form()
            run(["ip", "address", "add", "172.30.9.1/32", "dev", "lo"], netns=net.names[0])
            for listen in "0.0.0.0:4100", node.listen:
                node.ctl("config", "set", "listen", json.dumps([listen]))
                node.stop()
                node.start()
                wait_until("they are connected", lambda: node.state == other.state == "healthy")
                refused = node.ctl("config", "set", "listen", '["172.30.9.1:4100"]', check=False)
                self.assertNotIn("would not start", node.ctl("status", check=False).out)
                self.assertEqual((refused.code, "keep the present one" in refused.err), (78, True), refused.err)
            self.assertIn("keep a fixed port", node.ctl("config", "set", "listen", '["0.0.0.0:0"]', check=False).err)
            node.ctl("config", "set", "listen", json.dumps(["172.30.9.1:4100", node.listen]))

    @needs("netns")
    def test_listening_only_on_the_other_ip_version_is_a_problem(self) -> None:
        with Net(2) as net, Cluster(2, hosts=net.hosts, netns=net.names) as c:
            node = c.form()[0]
            self.check_listen(node, ["[::]:4100"], "lacks the IP version", True)
            self.check_listen(node, ["[::]:4100", "0.0.0.0:4100"], "lacks the IP version", False)

    def test_a_new_http_port_that_is_in_use_is_a_problem_before_the_restart(self) -> None:
        def would_fail() -> bool:
            answer = node.ctl("--json", "can", "upgrade", "--hold=0", check=False)
            self.assertEqual("cannot open port" in answer.out, "restart_would_fail" in [p["code"] for p in node.status()["problems"]])
            return "cannot open port" in answer.out

        with Cluster(1) as c:
            node = c.form()[0]
            for key in "metrics.listen", "http.listen":
                with socket.create_server(("127.0.0.1", free_port())) as other:
                    self.assertIn(key, node.ctl("config", "set", key, f"127.0.0.1:{other.getsockname()[1]}").err)
                    self.assertTrue(would_fail())
                    self.assertIn("/" + key.replace(".", "/"), [w["pointer"] for w in node.json("config", "check")["warnings"]])
                self.assertFalse(would_fail())
                node.stop()
                node.start()
                self.assertFalse(would_fail(), "its own port is no obstacle")

    def test_a_repeated_join_on_a_member_advises_no_approval(self) -> None:
        with Cluster(2) as c:
            node = c.form()[1]
            self.assertNotIn("approve", ctl("join", c.join_string, "--data-dir", node.dir).out)

    def test_a_repeated_join_applies_listen(self) -> None:
        with Cluster(2) as c:
            join, node = c[0].init()["join"], c[1]
            node.join(join)
            ctl("join", join, "--data-dir", node.dir, "--listen", "127.0.0.1:4200")
            self.assertEqual(node.config["listen"], ["127.0.0.1:4200"])


class Key(unittest.TestCase):
    @runs("keep that key in the new configuration")
    def test_join_keeps_the_key_of_the_configuration(self) -> None:
        with Cluster(2) as c:
            join, node = c[0].init()["join"], c[1]
            keys = dict(line.split("=", 1) for line in ctl("keygen").out.split())
            node.dir.mkdir(exist_ok=True)
            (node.dir / "config.json").touch(0o600)
            (node.dir / "config.json").write_text(json.dumps({"system_pubkey": "", "node_private_key": keys["NODE_PRIV_B64"]}))
            for _ in range(2):
                self.assertEqual(node.join(join)["node"]["peer_id"], keys["NODE_PEER_ID"])
            self.assertEqual(node.start().json("node", "id")["peer_id"], keys["NODE_PEER_ID"])
            self.assertFalse((node.dir / "node.key").exists())
            ctl("key", "generate", "--out", c.dir / "other.key")
            refused = node.ctl("config", "set", "node_private_key", f"@{c.dir}/other.key", check=False)
            self.assertEqual(refused.code, 73)
            node.ctl("config", "set", "node_private_key", "-", stdin=keys["NODE_PRIV_B64"])
            mark_followed(refused.err)
            node.ctl("config", "unset", "node_private_key")
            node.stop()
            self.assertEqual(node.start().json("node", "id")["peer_id"], keys["NODE_PEER_ID"])

    @runs("put it back, or set CREDENTIALS_DIRECTORY as for p2posd", "put it back, and repeat this command")
    def test_backup_and_restore_know_the_credential(self) -> None:
        with Cluster(1) as c:
            node, env = c.form()[0], {"CREDENTIALS_DIRECTORY": str(c.dir)}
            key, credential, archive = node.dir / "node.key", c.dir / "p2pos.node-key", c.dir / "backup.tar.gz"
            key.rename(credential)
            refused = node.ctl("node", "backup", archive, check=False)
            self.assertEqual(refused.code, 1)
            mark_followed(refused.err)
            ctl("key", "generate", "--out", key)  # unused beside the credential
            self.assertIn("lacks the node key", node.ctl("node", "backup", archive, env=env).err)
            with tarfile.open(archive) as tar:
                self.assertNotIn("state/node.key", tar.getnames())
            restore = "node", "restore", archive, "--data-dir", c.dir / "keyless"
            refused = ctl(*restore, check=False)
            self.assertEqual(refused.code, 78)
            ctl(*restore, env=env)
            mark_followed(refused.err)
            key.replace(credential)
            refused = ctl("node", "restore", archive, "--data-dir", c.dir / "restored", env=env, check=False)
            self.assertEqual((refused.code, (c.dir / "restored").exists()), (78, False), refused.err)


class Credential(unittest.TestCase):
    def test_a_restart_is_refused_while_the_credential_store_lacks_the_key(self) -> None:
        net, tmp = self.enterContext(Net(1)), pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", install_into(tmp)))
        server.wait_for_boot()
        server.do("p2posctl init --cluster demo && mkdir -p /etc/credstore && "
                  "mv /var/lib/p2pos/node.key /etc/credstore/p2pos.node-key && systemctl start p2posd")
        server.do("! p2posctl can upgrade | grep credential && rm /etc/credstore/p2pos.node-key")
        server.do("p2posctl can upgrade | grep 'p2pos.node-key is gone' && p2posctl node backup /root/backup")
        server.do("cp /run/credentials/p2posd.service/p2pos.node-key /etc/credstore && ! p2posctl can upgrade | grep credential")


class RunningNode(unittest.TestCase):
    def test_a_repeated_join_applies_a_proxy(self) -> None:
        with Cluster(2) as c:
            join, url = c[0].init()["join"], "socks5://127.0.0.1:1"
            c[1].join(join)
            c[1].start()
            c[1].join(join, "--proxy", url)
            self.assertEqual(c[1].rpc("config.effective", key="proxy.url")["value"], url)


class WrongClock(unittest.TestCase):
    def test_the_current_snapshot_is_not_the_last_received(self) -> None:
        with Cluster(1) as c:
            node, clock = c[0], c.dir / "clock"

            def set_clock(seconds: int) -> None:
                with clock.open("r+b") as f:
                    f.write(struct.pack("16xi", seconds))

            clock.write_bytes(bytes(24))
            node.extra_env = {**fault_library(), "P2POS_FAULT_FILE": str(clock)}
            c.form()
            console, worker = Console(node), c.add().join(c.join_string)["node"]["peer_id"]
            set_clock(7200)
            console.type(f"p2posctl member add {worker} --non-voting --admin-key @admin.key --yes --force")
            set_clock(0)
            console.type(f"p2posctl member remove {worker} --admin-key @admin.key --yes")
            self.assertEqual([(s["members"], s["current"]) for s in node.json("member", "history")["snapshots"]],
                             [(1, True), (2, False), (1, False)])
            self.assertEqual(node.json("member", "diff")["removed"], [worker])
            console.type(f"{RENEW} && p2posctl member re-sign --admin-key @admin.key --yes")
            self.assertEqual(list(node.members()), [node.peer_id])

    def test_a_clock_that_is_corrected_before_the_first_start(self) -> None:
        recover = "p2posctl member recover --force --system-key @system.key --admin-key @admin.key --yes"
        re_sign = f"{RENEW} && p2posctl member re-sign --admin-key @admin.key --yes"
        for offset, repair in (7200, recover), (-10 * 365 * 86400, re_sign):
            with self.subTest(offset), Cluster(1) as c:
                node = c[0]
                ctl("init", "--cluster", "demo", "--data-dir", node.dir, "--listen", node.listen,
                    env={**fault_library(), "P2POS_CLOCK_OFFSET_S": str(offset)})
                node.admin_key = node.dir / "admin" / "admin.key"
                self.assertEqual(len(node.start().members()), 1)
                Console(node).type(repair)
                node.wait_state("healthy")
