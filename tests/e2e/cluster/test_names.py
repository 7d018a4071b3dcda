# SPDX-License-Identifier: Apache-2.0
"""Node names and tags: they are propagated and stored, replace peer IDs in commands, and cannot be taken over."""
import unittest

from lib.advice import Console, find_hint, mark_followed, runs
from p2pos import Cluster, Formed, Line, Node, wait_until
from test_service import Supervisor

SEVERAL = "use the peer ID instead of the name"
REFUSED = "if this is the intended node: p2posctl member accept-name %.*s %s"
CONTESTED = "\n%s: this name belonged to another member; if the change is intended: p2posctl member accept-name %.*s %s\n"
OTHERWISE = "list the members and their names: p2posctl member list"


class Names(Formed):
    """The tests run in alphabetical order, and each continues with the names that the previous one left."""

    SIZE = 3

    def names(self, node: Node) -> dict[str, str | None]:
        return {m["peer_id"]: m["name"] for m in node.json("member", "list")["members"]}

    def set_name(self, node: Node, name: str, seen_by: list[Node] | None = None) -> None:
        """Sets a node's name, and waits until the others show it."""
        node.ctl("config", "set", "node.name", name)
        for n in seen_by or self.cluster:
            wait_until(f"{n.name} sees {name}", lambda n=n: (self.names(n)[node.peer_id] or "").rstrip("?") == name)

    def test_a_every_node_has_a_name_from_the_start(self) -> None:
        for n in self.cluster:
            wait_until("all have names", lambda n=n: all(self.names(n).values()))
        for n in self.cluster:
            self.assertTrue(self.names(self.node)[n.peer_id].endswith(f"-{n.name}"))

    def test_b_a_new_name_appears_everywhere_immediately(self) -> None:
        a, b, c = self.cluster
        with Line(a) as line:
            line.ask("events.subscribe", types=["member"])
            self.set_name(b, "fra1-b")
            self.assertIn("fra1-b", a.ctl("status").out)
            self.assertIn("fra1-b", a.ctl("peer", "list").out)
            self.assertEqual(a.json("peer", "ping", "fra1-b", "--count", "1")["peer_id"], b.peer_id)
            b.stop()
            event = line.read()["params"]
        self.assertEqual((event["peer_id"], event["name"], event["state"]), (b.peer_id, "fra1-b", "offline"))
        self.assertRegex(event["sentence"], "^fra1-b went offline")
        for rows in a.rpc("timeline.get")["events"], a.rpc("status.nodes", limit=100)["nodes"][0]["events"]:
            self.assertIn((event["what"], event["sentence"]), [(e.get("what"), e["sentence"]) for e in rows])
        a.wait_log(f"member_offline name=fra1-b peer_id={b.peer_id}")
        self.assertIn("fra1-b", a.ctl("explain").out)

    def test_c_names_of_offline_members_survive_restarts_and_reach_new_members(self) -> None:
        a, b, c = self.cluster
        self.assertFalse(b.running)
        # The node starts alone, so it can know the name only from its database.
        wait_until("it is on disk", lambda: b"fra1-b" in (a.dir / "p2pos.db-wal").read_bytes())
        c.kill()
        a.kill()
        supervisor = Supervisor(a.dir)
        self.addCleanup(supervisor.close)
        a.extra_env = {"NOTIFY_SOCKET": str(supervisor.path)}
        a.start()
        supervisor.until(lambda t: "; away: " in t and "fra1-b" in t)  # the text that systemctl status shows
        a.extra_env = {}
        self.assertEqual(self.names(a)[b.peer_id], "fra1-b")
        c.start()
        a.wait_state("healthy")
        new = self.cluster.add()
        new.join(self.cluster.join_string)
        new.start()
        self.cluster.approve(new.peer_id)
        wait_until("the new one knows who is absent", lambda: self.names(new).get(b.peer_id) == "fra1-b")
        b.start()
        self.cluster.wait_full()

    def test_d_names_and_tags_replace_peer_ids_in_commands(self) -> None:
        a, b, c, d = self.cluster
        self.set_name(c, "fra1-c")
        for n in (b, c):
            a.ctl("member", "tag", n.peer_id, "role=db", "zone=fra 1", "--admin-key", self.cluster.admin_key, "--yes")
        wait_until("the tags are known", lambda: sum(
            m["tags"] == {"role": "db", "zone": "fra 1"} for m in a.json("member", "list")["members"]) == 2)
        removed = a.json("member", "remove", "role=db", "--dry-run")["removed"]
        self.assertEqual(sorted(removed), sorted([b.peer_id, c.peer_id]))
        removed = a.json("member", "remove", "fra1-b", "zone=fra 1", "--dry-run")["removed"]
        self.assertEqual(sorted(removed), sorted([b.peer_id, c.peer_id]))
        self.set_name(d, "12")  # every peer ID also starts with 12
        self.assertEqual(a.json("member", "remove", "12", "--dry-run")["removed"], [d.peer_id])
        self.assertEqual(a.json("explain", "FRA1-C")["peer"]["peer_id"], c.peer_id)
        self.assertTrue(a.json("can", "remove", "fra1-c")["can"])
        self.fails(1, "member", "show", "fra1-x", reason="not_found")
        self.assertRegex(a.ctl("member", "show", "fra1-x", check=False).err, r"similar names: fra1-[bc], fra1-[bc]\b")
        self.fails(1, "member", "remove", "role=web", "--dry-run", reason="not_found")
        self.fails(64, "member", "show", "role=db", reason="invalid_params")
        # Completion offers nothing if the daemon takes more than 200 ms.
        offered = wait_until("names are offered", lambda: a.ctl("completion", "words", "--", "peer", "ping", "fra1").out)
        self.assertEqual(sorted(offered.split()), ["fra1-b", "fra1-c"])

    @runs(SEVERAL, REFUSED, CONTESTED, OTHERWISE)
    def test_e_a_name_cannot_be_taken_over_silently(self) -> None:
        a, b, c, d = self.cluster
        console = Console(a)
        with Line(a) as line:
            line.ask("events.subscribe", types=["name_conflict"])
            self.set_name(d, "fra1-b", [a])
            event = line.read()["params"]
        self.assertEqual((event["name"], event["old"], event["new"]), ("fra1-b", b.peer_id, d.peer_id))
        self.assertEqual(self.names(a)[d.peer_id], "fra1-b?")
        # Two members have the name, so it is ambiguous and the error lists both.
        both = console.type("p2posctl peer ping fra1-b --count 1", check=False)
        self.assertEqual(both.code, 64)
        self.assertTrue(b.peer_id in both.err and d.peer_id in both.err)
        console.type(f"p2posctl peer ping {b.peer_id} --count 1")
        mark_followed(find_hint(SEVERAL, both))
        # Only the later member has the name now. The node remembers the earlier owner across a restart.
        self.set_name(b, "fra1-old", [a])
        a.stop()
        a.start()
        wait_until("it is connected", lambda: len(a.json("peer", "list")["peers"]) == 3)
        refused = console.type("p2posctl peer ping fra1-b --count 1", check=False)
        self.assertEqual(refused.code, 64)
        self.assertIn(b.peer_id, refused.err)
        listed = find_hint(CONTESTED, console.type("p2posctl member list"))
        self.assertTrue(console.follow(find_hint(REFUSED, refused))[0].out.startswith("fra1-b is 12D3"))
        self.assertIn("already", console.follow(listed)[0].out)
        self.assertEqual(self.names(a)[d.peer_id], "fra1-b")
        self.assertEqual(a.json("member", "show", "fra1-b")["member"]["peer_id"], d.peer_id)
        other = console.type(f"p2posctl member accept-name fra1-b {c.peer_id}", check=False)
        self.assertEqual(other.code, 1)
        self.assertIn("fra1-c", console.follow(find_hint(OTHERWISE, other))[0].out)


class LostDatabase(unittest.TestCase):
    def test_a_node_that_lost_its_database_can_still_change_its_name(self) -> None:
        """The other members hold metadata with a higher sequence number than the node remembers."""
        with Cluster(2) as c:
            c.form()
            a, b = c
            b.configure(node={"name": "one"})
            b.ctl("node", "reload")
            wait_until("it is one", lambda: a.rpc("member.get", peer=b.peer_id)["member"]["name"] == "one")
            b.stop()
            for f in b.dir.glob("p2pos.db*"):
                f.unlink()
            b.configure(node={"name": "two"})
            b.start()
            wait_until("it is two", lambda: a.rpc("member.get", peer=b.peer_id)["member"]["name"] == "two")
