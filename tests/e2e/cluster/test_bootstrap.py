# SPDX-License-Identifier: Apache-2.0
"""Bootstrap addresses: those that have worked, and those that the operator adds outside the configuration."""
import contextlib
import sqlite3

from lib.advice import Console, Row, runs
from p2pos import Formed, Node, wait_until, without_dns


def known(node: Node, of: Node) -> list[dict]:
    return [a for a in node.json("bootstrap", "list")["addresses"] if a["peer_id"] == of.peer_id]


def entry(node: Node, address: str) -> dict:
    return next((e for e in node.json("bootstrap", "list")["entries"] if e["address"] == address), {})


class Bootstrap(Formed):
    SIZE = 2
    CONFIG = without_dns()

    def test_working_addresses_are_remembered_across_a_restart(self) -> None:
        a, b = self.node, self.other
        a.stop()
        a.configure(init_connections=[])
        b.stop()  # only the first node may know the other's address
        b.configure(init_connections=[])
        with contextlib.closing(sqlite3.connect(b.dir / "p2pos.db")) as db:
            db.execute("UPDATE peers SET last_remote_addr=''")
            db.execute("DELETE FROM peer_records")
            db.commit()
        b.start()
        self.assertEqual(known(b, a), [])
        a.start()
        wait_until("they are connected", lambda: a.json("peer", "list")["peers"])
        # The peer's ephemeral TCP source port was also recorded, but cannot be dialled.
        best = wait_until("what worked comes first", lambda: next((x for x in known(a, b)[:1] if x["address"].split("/")[4] == str(b.port)), None))
        self.assertEqual(best["source"], "seen")
        self.assertTrue(best["last_success"])
        self.assertIsNone(best["last_failure"])

    def test_an_added_address_is_tried_kept_and_disabled(self) -> None:
        n = self.node
        address = f"/ip4/127.0.0.1/tcp/1/p2p/{self.other.peer_id}"
        self.assertTrue(n.json("bootstrap", "add", address)["changed"])
        self.assertFalse(n.json("bootstrap", "add", address)["changed"])
        n.stop()
        n.start()
        self.assertEqual((entry(n, address)["source"], entry(n, address)["disabled"]), ("added", False))
        bare = address.split("/p2p/")[0]
        self.assertIn(bare, [x["address"] for x in known(n, self.other)])
        self.assertTrue(n.json("bootstrap", "disable", address)["changed"])
        self.assertFalse(n.json("bootstrap", "disable", address)["changed"])
        self.assertTrue(entry(n, address)["disabled"])
        self.assertNotIn(bare, [x["address"] for x in known(n, self.other)])
        self.assertNotIn(address, (n.dir / "config.json").read_text())
        n.stop()
        n.start()
        self.assertTrue(entry(n, address)["disabled"])
        self.assertNotIn(bare, [x["address"] for x in known(n, self.other)])

    @runs("disable an address that is no longer needed; list them: p2posctl bootstrap list")
    def test_thirty_two_are_kept_and_a_disabled_one_makes_room(self) -> None:
        n = self.node
        for i in range(32):
            n.ctl("bootstrap", "add", f"n{i}.invalid")
        Console(n).follow_row(Row("disable an address that is no longer needed; list them: p2posctl bootstrap list", "p2posctl bootstrap add more.invalid"))
        n.ctl("bootstrap", "disable", "n7.invalid")
        n.ctl("bootstrap", "add", "more.invalid")
        self.assertEqual(entry(n, "n7.invalid"), {})
        for i in range(32):
            n.ctl("bootstrap", "disable", f"n{i}.invalid", check=False)
        n.ctl("bootstrap", "disable", "more.invalid")

    @runs("show the configured addresses: p2posctl config get init_connections", "list the added addresses: p2posctl bootstrap list")
    def test_configured_addresses_cannot_be_disabled(self) -> None:
        n = self.other
        mine = n.config["init_connections"] or [{"type": "dns", "address": "mine.invalid"}]
        n.configure(init_connections=mine)
        n.ctl("node", "reload")
        console = Console(n)
        console.follow_row(Row("show the configured addresses: p2posctl config get init_connections",
                               f"p2posctl bootstrap disable {mine[0]['address']}"))
        console.follow_row(Row("list the added addresses: p2posctl bootstrap list",
                               "p2posctl bootstrap disable nobody.invalid"))
        self.assertEqual(n.config["init_connections"], mine)
        self.fails(64, "bootstrap", "add", "/ip4/nonsense", reason="invalid_params")
