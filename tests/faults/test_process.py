# SPDX-License-Identifier: Apache-2.0
"""Process-level faults: lack of memory, CPU time or random numbers, a blocked log, an old library, and badly timed
reloads (FM-27, FM-28, FM-31 to FM-33, FM-35, FM-45, FM-48).
"""
import contextlib
import fcntl
import mmap
import os
import random
import re
import signal
import socket
import struct
import subprocess
import time
import unittest

from lib.abilities import needs
from lib.deny import deny_calls
from p2pos import (BUILD, P2POSCTL, P2POSD, PATIENCE, ROOT, Cluster, Node, fault_library, run, strangers, timed,
                   wait_until, without_dns)
from signing import Admin
from test_hostile import NOISE, SELECT, knock, rss
from test_membership import held, publish, stamp
from tools import offline_reports, spinning

LONG = bool(os.environ.get("P2POS_LONG"))
SMALL_BYTES = 128 << 20
EXIT_NO_MEMORY = 70
DURATION_S = 600 if LONG else 10


class Allocations:
    """Counts the allocations of a node and makes selected ones fail (struct orders in nomem.c)."""

    def __init__(self, node: Node) -> None:
        library = BUILD / "libnomem.so"
        subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={BUILD}", str(library)], check=True)
        path = node.dir / "allocations"
        path.write_bytes(bytes(12))
        with path.open("r+b") as f:
            self.map = mmap.mmap(f.fileno(), 12)
        node.extra_env = {"LD_PRELOAD": str(library), "P2POS_NOMEM_FILE": str(path)}

    def fail(self, first: int = 0, last: int = 0) -> None:
        """Resets the counter and fails allocations `first` to `last`, counted from 1."""
        struct.pack_into("3I", self.map, 0, first, last, 0)

    @property
    def seen(self) -> int:
        return int(struct.unpack_from("I", self.map, 8)[0])


class Memory(unittest.TestCase):
    def assert_clean_exit(self, node: Node, where: str) -> None:
        """Asserts that the node, if it has exited, did so with an error code and not by a signal."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            code = node.proc.wait(timeout=0.2)
            self.assertGreater(code, 0, (where, code, node.log()[-1500:]))
            self.codes.add(code)
            node.proc = None

    @unittest.skipIf("asan" in BUILD.parts, "the sanitizers have an allocator of their own")
    def test_a_failed_allocation_ends_the_process_or_one_operation_cleanly(self) -> None:
        self.codes: set[int] = set()
        rng = random.Random(27)
        with Cluster(1) as c:
            node = c.form()[0]
            admin = Admin(node.dir / "admin")
            node.stop()
            allocations = Allocations(node)
            node.start().wait_state("healthy")
            start = allocations.seen
            allocations.fail()
            now = publish(node, admin.snapshot([node.peer_id, *strangers(1)], stamp()), "--force").json["snapshot"]["hash"]
            change = allocations.seen
            node.stop()
            tries = 200 if LONG else 12
            for n in sorted(rng.randint(1, start) for _ in range(tries)):
                for last in (n, 2**32 - 1):
                    allocations.fail(n, last)
                    node.start(wait=False)
                    wait_until("it has started, or ended", lambda: not node.running or node.ctl("health", check=False).code in (0, 1))
                    self.assert_clean_exit(node, f"start, {n} of {start}")
                    if node.running:
                        node.kill()
            for n in sorted(rng.randint(1, change) for _ in range(tries)):
                for more in (0, 2**32 - 1 - n):
                    allocations.fail()
                    node.start()
                    self.assertEqual(held(node), now)
                    allocations.fail(n, n + more)
                    a = publish(node, admin.snapshot([node.peer_id, *strangers(rng.randint(1, 5))], stamp()), "--force")
                    self.assert_clean_exit(node, f"change, {n} of {change}")
                    if node.running:
                        node.kill()
                    allocations.fail()
                    node.start()
                    if a.code == 0:
                        self.assertEqual(held(node), a.json["snapshot"]["hash"])
                    now = held(node)
                    node.kill()
        self.assertIn(EXIT_NO_MEMORY, self.codes, "no allocation failed")
        print(f"        {start} allocations of a start and {change} of a change: {4 * tries} failed, exit codes {sorted(self.codes)}")

    @unittest.skipIf("asan" in BUILD.parts, "the sanitizers want terabytes of addresses")
    def test_a_connection_flood_fits_into_128_mib(self) -> None:
        with Cluster(2) as c:
            c.form()
            node, member = c
            node.stop()
            node.runner = ["prlimit", f"--as={SMALL_BYTES}"]
            node.start()
            crowd = []
            try:
                for i in range(200):
                    s = socket.socket()
                    s.bind((f"127.0.{1 + i % 40}.{1 + i % 7}", 0))
                    s.setblocking(False)
                    s.connect_ex((node.host, node.port))
                    crowd.append(s)
                    knock(node, SELECT + NOISE + b"\x00\x20" + os.urandom(32), source=f"127.1.{1 + i % 100}.1")
                member.kill()
                member.start()
                c.wait_full()
                print(f"        {rss(node)} KiB resident beside a crowd of {len(crowd)}")
            finally:
                for s in crowd:
                    s.close()
            c.wait_all("healthy")


@timed
class Stopped(unittest.TestCase):
    def test_a_repeatedly_paused_node_causes_no_false_deaths(self) -> None:
        with Cluster(5) as c:
            c.form()
            c.wait_mesh()
            paused = c[4]
            for seconds in (1, 1, 1, 5, 5, *((60,) if LONG else ())):
                paused.freeze()
                time.sleep(seconds)  # the duration is part of the fault
                paused.thaw()
                c.wait_full()
            c.wait_all("healthy")
            self.assertEqual(offline_reports(c, but=paused), [])


@timed
class Starved(unittest.TestCase):
    def test_a_cpu_starved_node_causes_no_false_deaths(self) -> None:
        with Cluster(4) as c:
            c.form()
            starved = c[3]
            starved.stop()
            starved.runner = ["taskset", "-c", "0", "chrt", "--idle", "0"]
            starved.start()
            c.wait_full()
            before = len(offline_reports(c, but=starved))
            with spinning(4, cpu=0):
                time.sleep(DURATION_S)  # the duration is part of the fault
                self.assertEqual([n.state for n in c.nodes[:3]], ["healthy"] * 3)
            self.assertEqual(offline_reports(c, but=starved)[before:], [])
            c.wait_full()
            c.wait_all("healthy")


class Entropy(unittest.TestCase):
    @needs("mounts")
    def test_without_random_numbers_there_is_no_key_and_no_start(self) -> None:
        nothing = ["unshare", "--mount", "sh", "-c",
                   'for f in random urandom; do mount --bind /dev/null /dev/$f || exit 9; done; exec "$@"', "-", *deny_calls("getrandom:EIO")]
        with Cluster(1) as c:
            node = c.form()[0]
            node.stop()
            node.runner = nothing
            node.start(wait=False)
            code = node.proc.wait(timeout=PATIENCE)
            node.proc = None
            self.assertNotIn(code, (0, 9), node.log())
            self.assertNotIn("action=ready", node.log().rpartition("action=stop ")[2])
            a = run([*nothing, P2POSCTL, "keygen"], check=False)
            self.assertNotIn(a.code, (0, 9), a.err)
            self.assertEqual(a.out, "")


class Reload(unittest.TestCase):
    def test_reloads_are_safe_during_publishing_lookups_and_shutdown(self) -> None:
        with Cluster(1) as c:
            node = c.form(**without_dns())[0]
            admin = Admin(node.dir / "admin")
            for round_ in range(30 if LONG else 4):
                jobs = [subprocess.Popen([P2POSCTL, "--socket", node.socket, *words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                         stderr=subprocess.DEVNULL) for words in (["bootstrap", "resolve", "nowhere.test"], ["node", "reload"]) * 4]
                for count in range(5):
                    node.configure(log={"level": "debug" if count % 2 else "info"}, limits={"guests": 5 + count})
                    node.proc.send_signal(signal.SIGHUP)
                    publish(node, admin.snapshot([node.peer_id, *strangers(count)], stamp()), "--force")
                node.proc.send_signal(signal.SIGHUP)
                self.assertEqual(node.stop(), 0, round_)
                for job in jobs:
                    job.wait()
                node.start()
                self.assertEqual(len(node.members()), 5)


def count_lost_lines(node: Node) -> int:
    [count] = re.findall(r"^p2pos_log_lost_total (\d+)", node.ctl("metrics").out, re.M)
    return int(count)


class Log(unittest.TestCase):
    def test_an_unread_log_pipe_does_not_block_the_node(self) -> None:
        with Cluster(2) as c:
            c.form()
            node = c[1]
            node.stop()
            node.configure(log={"level": "debug"})
            reader, writer = os.pipe()
            os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))  # fills the pipe
            node.proc = subprocess.Popen([BUILD / "p2posd", "--data-dir", node.dir], stdin=subprocess.DEVNULL, stdout=writer, stderr=writer,
                                         env={**os.environ, **node.extra_env})
            os.close(writer)
            try:
                node.wait_ready()
                c.wait_full()
                # Nothing reads the pipe, so a daemon that waited for it would never respond again.
                before = count_lost_lines(node)
                node.ctl("node", "reload")
                self.assertGreater(count_lost_lines(node), before)
                self.assertEqual([n.state for n in c], ["healthy"] * 2)
                self.assertEqual(node.stop(), 0)
            finally:
                os.close(reader)


class Library(unittest.TestCase):
    def test_an_old_ngtcp2_is_refused_with_a_clear_error(self) -> None:
        with Cluster(1) as c:
            node = c[0]
            node.init()
            node.extra_env = {**fault_library(), "P2POS_NGTCP2": "1.3.0"}
            if b"libngtcp2.so" not in P2POSD.read_bytes():
                # A program that contains the library does not use the system's.
                self.assertIn("/quic-v1", node.start().ctl("status").out)
                return
            node.start(wait=False)
            self.assertEqual(node.proc.wait(timeout=PATIENCE), 69, node.log())
            node.proc = None
            self.assertIn("ngtcp2 is older than 1.4.0", node.log())
            node.configure(net={"transports": ["tcp"]})
            node.start()


if __name__ == "__main__":
    unittest.main()
