# SPDX-License-Identifier: Apache-2.0
"""Storage faults: a full, read-only or slow disk, and a locked or lost database (FM-04, FM-07, FM-09, FM-10)."""
import contextlib
import os
import pathlib
import sqlite3
import time
import unittest

from lib.abilities import needs
from lib.leases import wait_voter_set
from p2pos import Cluster, Node, run, strangers, timed, wait_until
from signing import Admin
from test_durability import SYNC, Faults, died
from test_membership import held, publish, stamp
from tools import offline_reports, run_in_background, slowest_response, small_disk

SLOW = 6  # ACT_SLOW in tests/e2e/fault.c
SLOW_S = 5  # the delay that it causes
LOCKED_S = 6  # longer than a single wait for the database lock


def publish_snapshot(node: Node, count: int) -> str | None:
    """Publishes a snapshot with `count` extra members. Returns its hash, or None if the node did not accept it."""
    members = [n.peer_id for n in node.cluster] if node.cluster else [node.peer_id]
    a = publish(node, Admin(node.dir / "admin").snapshot([*members, *strangers(count)], stamp()), "--force")
    return a.json["snapshot"]["hash"] if a.code == 0 else None


@needs("mounts", "loop")
class SmallDisk(unittest.TestCase):
    def at(self, place: str) -> Node:
        node = Node(f"{place}/n1")
        node.dir.mkdir()
        node.log_path = pathlib.Path(f"{place}.log")  # outside the small disk
        self.addCleanup(node.log_path.unlink, missing_ok=True)
        self.addCleanup(node.stop)
        node.init()
        node.start().wait_state("healthy")
        return node

    def test_snapshots_are_still_accepted_when_another_program_fills_the_disk(self) -> None:
        with small_disk(24) as place:
            node = self.at(place)
            ballast = pathlib.Path(place, "ballast")
            with ballast.open("wb", buffering=0) as f, contextlib.suppress(OSError):
                while f.write(bytes(4096)):
                    pass
            for count in (1, 2, 3):
                now = publish_snapshot(node, count)
                self.assertIsNotNone(now, node.log()[-2000:])
                self.assertEqual(held(node), now)
            self.assertEqual([a["type"] for a in node.status()["alerts"]].count("disk_full"), 1, node.status()["alerts"])
            node.kill()
            node.start()
            self.assertEqual(held(node), now)
            ballast.unlink()
            self.assertIsNotNone(publish_snapshot(node, 4))
            self.assertEqual(node.stop(), 0)

    def test_a_disk_that_becomes_read_only_ends_the_node_with_73(self) -> None:
        with small_disk(24) as place:
            node = self.at(place)
            device = next(line.split()[0] for line in open("/proc/mounts", encoding="utf-8") if line.split()[1] == place)
            pathlib.Path("/sys/fs/ext4", os.path.basename(device), "trigger_fs_error").write_text("a test\n")
            self.assertIsNone(publish_snapshot(node, 1))
            died(node, 73)
            self.assertIn("storage failed", node.log())
            node.start(wait=False)
            died(node, 73)
            self.assertIn("read-only", node.log().lower())


@needs("mounts", "loop")
class IdleVoter(unittest.TestCase):
    def test_a_voter_counts_only_while_its_file_system_takes_writes(self) -> None:
        def wait_for(code: str, tolerates: int) -> None:
            began = time.monotonic()
            wait_until(f"the verdict is {code}", lambda: code in ("ok", *(p["code"] for p in voter.status()["problems"])) and all(
                n.status()["verdict"]["tolerates"] == tolerates for n in c), pause=0.5)
            print(f"        {code} after {time.monotonic() - began:.0f} s")

        with small_disk(96) as place, Cluster(3) as c:
            voter = c[2]
            voter.dir.mkdir(exist_ok=True)
            voter.log_path = pathlib.Path(f"{place}.log")
            run(["mount", "--bind", place, voter.dir])
            try:
                voter.dir.chmod(0o700)
                c.form()
                wait_voter_set(*c)
                c[0].ctl("lease", "run", "job", "--", "true")
                for fault, code, repair in (
                        ("fsfreeze -f .", "disk_unusable", "fsfreeze -u ."),
                        ("chattr +i p2pos.db-wal", "disk_unusable", "chattr -i p2pos.db-wal"),
                        ("fallocate -l 40M ballast", "disk_full", "rm ballast"),
                        ("mv p2pos.db-wal aside", "database_replaced", "mv aside p2pos.db-wal")):
                    run(["sh", "-c", f"cd {place} && {fault}"])
                    try:
                        wait_for(code, 0)
                    finally:
                        run(["sh", "-c", f"cd {place} && {repair}"])
                    wait_for("ok", 1)
                device = next(line.split()[0] for line in open("/proc/mounts", encoding="utf-8") if line.split()[1] == place)
                pathlib.Path("/sys/fs/ext4", os.path.basename(device), "trigger_fs_error").write_text("a test\n")
                wait_until("a read-only voter does not count", lambda: c[0].status()["verdict"]["tolerates"] == 0, pause=0.5)
            finally:
                voter.kill()
                run(["umount", "-l", voter.dir])


class LostDatabase(unittest.TestCase):
    def test_a_node_without_database_and_floor_fetches_the_membership_again(self) -> None:
        with Cluster(3) as c:
            c.form()
            now = held(c[0])
            for n in c:
                n.kill()
            for path in [*c[2].dir.glob("p2pos.db*"), *c[2].dir.glob("p2pos.floor*")]:
                path.unlink()
            c[2].start()
            self.assertEqual((c[2].state, c[2].status()["node"]["state_reason"]), ("unconfigured", "no_snapshot"))
            for n in c.nodes[:2]:
                n.start()
            c.wait_full()
            c.wait_all("healthy")
            self.assertEqual(held(c[2]), now)


@timed
class LockedDatabase(unittest.TestCase):
    def test_the_node_waits_for_the_lock_of_another_process(self) -> None:
        with Cluster(1) as c:
            node = c.form()[0]
            other = sqlite3.connect(node.dir / "p2pos.db", isolation_level=None)
            other.execute("BEGIN IMMEDIATE")
            publishing = run_in_background(lambda: publish_snapshot(node, 1))
            self.assertLess(slowest_response(node, LOCKED_S), 3)
            self.assertFalse(publishing.done(), "it was acknowledged while nothing could be written")
            other.execute("ROLLBACK")
            other.close()
            self.assertEqual(publishing.result(), held(node))
            self.assertEqual(node.stop(), 0)


@timed
class SlowDisk(unittest.TestCase):
    def test_a_slow_sync_delays_the_acknowledgement_but_not_the_event_loop(self) -> None:
        with Cluster(3) as c:
            c.form()
            slow = c[0]
            faults = Faults(slow)
            slow.stop()
            slow.start()
            c.wait_full()
            began = {n: len(n.log()) for n in c}
            ordered_at = time.monotonic()
            faults.order(SLOW, SYNC, 1)
            publishing = run_in_background(lambda: (publish_snapshot(slow, 1), time.monotonic()))
            wait_until("it syncs", lambda: faults.seen)
            self.assertLess(slowest_response(slow, 4), 3)
            faults.off()
            published, acknowledged_at = publishing.result()
            self.assertGreaterEqual(acknowledged_at - ordered_at, SLOW_S, "it was acknowledged before it was synced")
            self.assertEqual(published, held(slow))
            self.assertNotIn("member_offline", "".join(n.log()[at:] for n, at in began.items()), offline_reports(c))


if __name__ == "__main__":
    unittest.main()
