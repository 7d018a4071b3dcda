# SPDX-License-Identifier: Apache-2.0
"""The data directories of released versions open whole (stored/README.md)."""
import json
import pathlib
import subprocess
import time
import unittest
from typing import Any

from p2pos import Cluster, Node, ctl, fault_library

STORED = pathlib.Path(__file__).resolve().parent / "stored"


class Stored(unittest.TestCase):
    def open(self, c: Cluster, name: str) -> tuple[Node, dict[str, Any]]:
        """Starts a node on the directory, and checks what every format has."""
        node = c.add()
        subprocess.run(["tar", "--no-same-owner", "-C", node.dir, "-xf", STORED / f"{name}.tar.xz"], check=True)
        expected = json.loads((node.dir / "expected.json").read_text())
        node.configure(listen=[node.listen])
        # Its clock shows the day on which the directory was written, so nothing in it has expired.
        node.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(expected["made_at"] + 60 - int(time.time()))}
        node.start()
        node.wait_state("healthy")
        self.assertEqual(node.json("node", "id")["peer_id"], expected["peer_id"])
        self.assertEqual([s["hash"] for s in node.json("member", "history")["snapshots"]], expected["snapshots"])
        node.ctl("db", "check")

        ctl("admin", "import", f"@{node.dir}/admin/admin.bundle", "--out", c.dir / "imported", env=node.extra_env)
        self.assertEqual((c.dir / "imported/admin.key").read_text(), (node.dir / "admin/admin.key").read_text())
        joiner = c.add()
        joiner.join(expected["join"])
        self.assertEqual(joiner.config["system_pubkey"], node.config["system_pubkey"])
        return node, expected

    def test_format_1(self) -> None:
        with Cluster() as c:
            _, expected = self.open(c, "format1")
            self.assertEqual(len(expected["snapshots"]), 3)

    def test_format_2(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format2")
            self.assertEqual([i["state"] for i in node.json("invite", "list")["invites"]], ["open"])
            self.assertEqual([(t["name"], t["state"]) for t in node.json("http", "token", "list")["tokens"]],
                             [("monitor", "valid")])
            self.assertIn("stored by format 2", [m["preview"] for m in node.json("msg", "list")["messages"]])
            self.assertEqual(sorted(a["revoked"] for a in node.json("admin", "list")["admins"]), [False, True])
            self.assertEqual(node.rpc("lease.get", lease="db")["token"], expected["lease_token"])
            # Since the revocation, the version that wrote the directory could not grant any lease.
            token = node.ctl("lease", "run", "db", "--", "sh", "-c", "echo $P2POS_LEASE_TOKEN").out
            self.assertGreater(int(token), expected["lease_token"])


if __name__ == "__main__":
    unittest.main()
