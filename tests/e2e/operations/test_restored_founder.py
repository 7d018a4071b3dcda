# SPDX-License-Identifier: Apache-2.0
"""The first server is restored, at another address, from a time when it was the only voter."""
import subprocess
import unittest
from typing import Any

from lib.abilities import needs
from lib.advice import Console, find_hint, mark_followed, runs
from lib.leases import LONG_TERM, LeaseRunner, holding, read_voter_record, wait_shown, wait_voter_set
from p2pos import P2POSCTL, Cluster, Net, Node, ctl, fault_library, long_test, strangers, wait_until

CONFIRM = "let this restored node confirm its membership; for details: p2posctl explain"
ALONE = ("if voters were added after the backup, name one: p2posctl bootstrap add ADDR; "
         "if none were: p2posctl node confirm")
BACK_UP = "make a new backup, and delete the older ones: p2posctl node backup FILE"
AFTER_START = "If it is still the only voter, confirm that after the start: p2posctl node confirm"
RETRY = "try again when the node is healthy"
WAIT = "wait: it asks the peers that it can find, which takes 10 to 30 seconds\n"


def grow(c: Cluster, mdns: str = "off") -> None:
    """Backs up the first server, and then adds two voters."""
    join = c[0].init()["join"]
    c[0].configure(discover={"mdns": mdns})
    c[0].start()
    wait_voter_set(c[0])
    c[0].ctl("node", "backup", c.dir / "backup")
    for node in c[1], c[2]:
        node.join(join)
        node.configure(discover={"mdns": mdns})
        node.start()
    c.approve(c[1].peer_id, c[2].peer_id)
    wait_voter_set(*c.nodes[:3])
    c.wait_mesh(c.nodes[:3])


def restore(c: Cluster, node: Node, *options: str) -> Node:
    c[0].stop()
    restored = ctl("node", "restore", c.dir / "backup", "--data-dir", node.dir, *options)
    assert options or find_hint(AFTER_START, restored)
    node.peer_id = c[0].peer_id
    node.configure(listen=[node.listen])
    return node


def read_reason(node: Node) -> str:
    return str(node.status()["node"]["state_reason"])


def find_problem(node: Node, code: str) -> Any:
    return next((p for p in node.ask("node.status")["problems"] if p["code"] == code), None)


class Reports(unittest.TestCase):
    @runs(BACK_UP)
    def test_a_backup_that_predates_the_voters_is_a_note_until_a_new_one_is_saved(self) -> None:
        with Cluster(3) as c:
            grow(c)
            self.assertIsNone(find_problem(c[1], "backup_outdated"))
            self.assertNotEqual(c[0].ctl("node", "backup", c.dir / "backup", check=False).code, 0)  # the file exists
            c[0].stop()
            c[0].start()
            note = find_problem(c[0], "backup_outdated")
            self.assertEqual((note["level"], note["notifies"], note["actionable"]), ("note", False, False))
            wait_until("the verdict is ok", lambda: c[0].status()["verdict"]["code"] == "ok")
            self.assertIn("backup_outdated", c[0].ctl("status").out)
            Console(c[0], FILE=c.dir / "second").follow(note["remedy"])
            self.assertIsNone(find_problem(c[0], "backup_outdated"))
            self.assertIn("shows 3 voters",
                          ctl("node", "restore", c.dir / "second", "--dry-run", "--sole-voter", check=False).err)
            self.assertIn("not the only voter", c[0].ctl("node", "confirm", "--yes", check=False).err)
            c[0].ctl("member", "remove", c[2].peer_id, "--admin-key", c.admin_key, "--yes")
            self.assertIsNotNone(find_problem(c[0], "backup_outdated"))
            c[0].ctl("db", "backup", c.dir / "third")
            self.assertIsNone(find_problem(c[0], "backup_outdated"))
            c[0].ctl("admin", "revoke", ctl("--field", "peer_id", "key", "generate").out.strip(), "--system-key",
                     c.admin_key.replace("admin.key", "system.key"), "--yes")
            self.assertIsNotNone(find_problem(c[0], "backup_outdated"))

    @runs("check the program that reads the pipe")
    def test_a_backup_to_a_pipe_counts_only_if_it_was_read(self) -> None:
        with Cluster(3) as c:
            grow(c)
            for count, code in (1, 74), (-1, 0):
                command = [P2POSCTL, "--socket", c[0].socket, "node", "backup", "-"]
                with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as backup:
                    backup.stdout.read(count)
                    backup.stdout.close()
                    mark_followed(backup.stderr.read().decode())
                self.assertEqual(backup.returncode, code)
                self.assertEqual(find_problem(c[0], "backup_outdated") is None, code == 0)

    @runs(ALONE, AFTER_START)
    def test_a_node_that_is_restored_alone_grants_nothing_until_the_operator_confirms_it(self) -> None:
        with Cluster(1) as c:
            c.form()[0].ctl("node", "backup", c.dir / "backup")
            node = restore(c, c.add()).start()
            scripted = c.add()  # it has the same key, but the two never meet
            ctl("node", "restore", c.dir / "backup", "--data-dir", scripted.dir, "--sole-voter")
            scripted.configure(listen=[scripted.listen])
            scripted.start()
            scripted.wait_state("healthy")  # so the other node has finished its search too
            self.assertEqual(read_reason(node), "restored")
            self.assertEqual(node.ctl("lease", "run", "db", "--timeout", "1s", "--", "true", check=False).code, 75)
            mark_followed(find_hint(ALONE, node.ctl("explain", check=False)))
            self.assertIsNone(find_problem(scripted, "restored_alone"))
            self.assertFalse((scripted.dir / "sole-voter").exists())
            self.assertIn("--yes", node.ctl("node", "confirm", check=False).err)
            node.stop()
            problem = find_problem(node.start(), "restored_alone")
            mark_followed(AFTER_START)  # the remedy has the same command
            self.assertEqual((problem["level"], problem["notifies"]), ("warning", True))
            scripted.stop()
            stranger = f"/ip4/127.0.0.1/tcp/{scripted.port}/p2p/{strangers(1)[0]}"
            Console(node, ADDR=stranger).follow(problem["remedy"])
            self.assertIsNone(find_problem(node, "restored_alone"))
            node.ctl("lease", "run", "db", "--", "true")
            node.stop()
            self.assertIsNone(find_problem(node.start(), "restored_alone"))


class Founder(unittest.TestCase):
    @runs(CONFIRM, RETRY, WAIT)
    def test_it_grants_only_after_its_search_and_stops_when_it_finds_the_cluster(self) -> None:
        with Cluster(3) as c:
            grow(c)
            c[1].ctl("member", "remove", c[0].peer_id, "--admin-key", c.admin_key, "--yes")
            node = restore(c, c.add(), "--sole-voter").start()  # the operator is wrong
            change = node.ctl("member", "add", "--non-voting", c[1].peer_id, "--admin-key", c.admin_key, "--yes",
                              check=False)
            self.assertIn("restored from a backup", change.err)
            mark_followed(find_hint(RETRY, change))
            wait_until("the loss is on record", lambda: read_voter_record(node).get("standing") == "lost")
            node.ctl("db", "check")  # it follows the write of the confirmation
            node.kill()
            node.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(400 * 86400)}  # the proof has expired
            mark_followed(find_hint(WAIT, node.start().ctl("explain", check=False)))
            with holding(node) as run:
                self.assertEqual(node.state, "healthy")
                node.ctl("bootstrap", "add", c[1].addr)
                wait_until("the work stops", lambda: not run.runs)
            self.assertEqual(read_reason(node), "membership_outdated")
            problem = wait_until("it reports the outage", lambda: node.status()["lease_status"]["problem"])
            self.assertEqual(problem["fix"], CONFIRM)
            self.assertIn("newer membership", Console(node).follow(problem["fix"])[0].out)
            node.stop()
            node.extra_env = {}
            node.start().wait_state("unconfigured")

    @long_test
    def test_a_cluster_of_one_can_be_changed_once_it_is_healthy(self) -> None:
        with Cluster(1) as c:
            c.form()[0].ctl("node", "backup", c.dir / "backup")
            node = restore(c, c.add(), "--sole-voter").start()
            node.ctl("health", "--wait-for", "healthy", "--timeout", "60s")
            node.ctl("member", "add", "--non-voting", strangers(1)[0], "--admin-key", c.admin_key, "--yes")
            self.assertEqual(len(node.members()), 2)

    @long_test
    def test_a_forced_change_overrides_a_newer_membership(self) -> None:
        with Cluster(3) as c:
            grow(c)
            node = restore(c, c.add())
            node.configure(init_connections=[{"type": "multiaddr", "address": c[1].addr.partition("/p2p/")[0]}])
            node.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(400 * 86400)}
            node.start()
            wait_until("it has found the cluster", lambda: read_reason(node) == "membership_outdated")
            for other in c.nodes[1:]:
                other.stop()
            node.extra_env = {}
            self.assertEqual(read_reason(node.start()), "membership_outdated")
            node.ctl("member", "rollback", "0", "--admin-key", c.admin_key, "--force", "--yes")
            with holding(node):
                self.assertEqual(node.state, "healthy")

    @needs("netns")
    def test_it_finds_the_cluster_on_the_local_network(self) -> None:
        with Net(4) as net, Cluster(3, hosts=net.hosts, netns=net.names) as c:
            grow(c, mdns="on")
            holder = LeaseRunner(c[1], "db", *LONG_TERM)
            self.addCleanup(holder.end)
            holder.wait_held()
            node = restore(c, c.add(host=net.hosts[3], netns=net.names[3]))
            net.rules(net.names[3], "meta l4proto { tcp, udp } th dport != 5353 ct state new drop")
            waiter = LeaseRunner(node.start(), "db")
            self.addCleanup(waiter.end)
            wait_voter_set(*c.nodes[1:])
            wait_shown(c[1], "db", c[1], node)
            self.assertEqual(waiter.began, [])
