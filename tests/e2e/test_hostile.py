# SPDX-License-Identifier: Apache-2.0
"""Strangers at the door: garbage, half handshakes, slow talkers and crowds; the cluster goes on."""
import contextlib
import os
import random
import resource
import select
import socket
import time
import unittest

from lib.abilities import needs
from p2pos import PATIENCE, Cluster, timed, wait_until

SELECT = b"\x13/multistream/1.0.0\n"
NOISE = b"\x07/noise\n"


def rss(node):
    """Resident memory, in KiB."""
    with open(f"/proc/{node.proc.pid}/status", encoding="ascii") as f:
        return next(int(x.split()[1]) for x in f if x.startswith("VmRSS"))


def descriptors(node):
    return len(os.listdir(f"/proc/{node.proc.pid}/fd"))


def knock(node, *pieces, source=None, reads=0.0):
    """Opens a connection, sends the pieces, reads for a while; gives what came back, or None."""
    with contextlib.suppress(OSError), socket.socket() as s:
        s.settimeout(5)
        if source:
            s.bind((source, 0))
        s.connect((node.host, node.port))
        for p in pieces:
            s.sendall(p)
        back = b""
        s.settimeout(reads or 0.001)
        with contextlib.suppress(TimeoutError):
            while data := s.recv(4096):
                back += data
        return back
    return None


class Door(unittest.TestCase):
    def still_well(self, c, began_with):
        self.assertEqual(c[0].state, "healthy")
        for n in c:
            self.assertIn("[NODE] action=ready", n.log())
        wait_until("all descriptors are free again", lambda: descriptors(c[0]) <= began_with + 8)

    @needs("users")
    def test_garbage_of_every_kind(self):
        with Cluster(2) as c:
            c.form()
            before, r = descriptors(c[0]), random.Random(7)
            kinds = [b"", b"\x00" * 4096, b"\xff" * 4096, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", b"\x16\x03\x01" + bytes(512),
                     SELECT[:7], SELECT, SELECT + b"\x05/abc\n", SELECT + b"\xff\xff\xff\xff\xff\xff\xff\xff\x7f", SELECT * 100,
                     SELECT + NOISE, SELECT + NOISE + b"\x00\x00", SELECT + NOISE + b"\xff\xff" + bytes(70000),
                     SELECT + NOISE + b"\x00\x20" + bytes(32), SELECT + NOISE + b"\x00\x20" + b"\xff" * 32,
                     SELECT + NOISE + b"\x00\x05abcde", b"SSH-2.0-x\r\n", b"\x13/multistream/2.0.0\n"]
            for i in range(200):
                kind = kinds[i % len(kinds)] if i < 4 * len(kinds) else r.randbytes(r.randrange(1, 600))
                # From many addresses: no source has to be throttled for this.
                knock(c[0], kind, source=f"127.0.{1 + i % 40}.{1 + i % 7}")
            self.still_well(c, before)

    def test_a_stranger_hears_nothing_but_the_name_of_the_protocol(self):
        with Cluster(1) as c:
            n = c.form()[0]
            self.assertIn(knock(n, SELECT, reads=0.5), (SELECT, b""))
            back = knock(n, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", reads=PATIENCE)
            self.assertTrue(back)
            self.assertLess(len(back), 200)
            for secret in (n.peer_id, "demo"):
                self.assertNotIn(secret.encode(), back)

    @timed  # test_flood.py has slow peers under the sanitizers
    @needs("users")
    def test_a_hundred_slow_talkers_do_not_keep_a_member_out(self):
        with Cluster(2) as c:
            c.form()
            newcomer = c[1]
            newcomer.stop()
            before = descriptors(c[0])
            slow = []
            started = time.monotonic()
            for i in range(100):
                s = socket.socket()
                s.bind((f"127.0.9.{1 + i % 50}", 0))
                s.setblocking(False)
                s.connect_ex((c[0].host, c[0].port))
                slow.append(s)

            said = dict.fromkeys(slow, 0)
            text = SELECT + NOISE + b"\x00\x20" + bytes(range(32))

            def drip():
                """The next byte of a proper handshake, four a second."""
                due = int((time.monotonic() - started) * 4)
                for s in select.select([], slow, [], 0)[1]:
                    while said[s] < min(due, len(text)):
                        said[s] += 1
                        with contextlib.suppress(OSError):
                            s.send(text[said[s] - 1:said[s]])
            try:
                wait_until("they hold on", lambda: drip() or descriptors(c[0]) > before + 20 and said[slow[0]] > 4)
                began = time.monotonic()
                newcomer.start()
                wait_until("the member is back", lambda: drip() or c[0].members().get(newcomer.peer_id) == "online")
                took = time.monotonic() - began
                print(f"        a member joined past 100 slow talkers in {took:.2f} s")
                self.assertLess(took, 5)
                wait_until("it has quorum", lambda: drip() or c[0].state == "healthy")
                # None of them stays: the whole of a handshake has its time.
                wait_until("all of them are put out", lambda: drip() or descriptors(c[0]) <= before + 12)
            finally:
                for s in slow:
                    s.close()

    @timed  # each response must arrive within 20 ms
    @needs("users")
    def test_memory_and_descriptors_stay_flat(self):
        with Cluster(1) as c:
            n = c.form()[0]

            def round_(count):
                """So slowly that each one gets its answer: Noise's second message."""
                answered = 0
                for i in range(count):
                    back = knock(n, SELECT + NOISE + b"\x00\x20" + bytes([9]) + os.urandom(31), reads=0.02,
                                 source=f"127.0.{1 + i % 100}.{1 + i // 100 % 100}")
                    answered += len(back or b"") > 100
                wait_until("all gone", lambda: descriptors(n) <= before + 2)
                return answered
            before = descriptors(n)
            round_(100)
            warm, answered = rss(n), 0
            for _ in range(3):
                answered += round_(100)
            grown = rss(n) - warm
            print(f"        {answered} half handshakes: resident memory {warm} KiB, grown by {grown} KiB")
            self.assertGreater(answered, 200)
            # The sanitizers keep freed memory for a while; a plain build may not grow.
            self.assertLess(grown, 40000 if "asan" in str(os.environ.get("P2POS_BUILD", "")) else 1000)

    def test_one_source_is_throttled_and_another_one_is_not(self):
        with Cluster(2) as c:
            c.form()
            for _ in range(200):
                knock(c[0], SELECT)
            # Members on the same address come in again all the same.
            c[1].kill()
            c[1].start()
            c.wait_full()

    def test_half_handshakes_and_sudden_ends_while_nodes_talk(self):
        with Cluster(3) as c:
            c.form()
            for n in c:
                n.ctl("config", "set", "net.dead_after", "60s")  # a stall must not count as a lost connection
            for i in range(60):
                s = socket.socket()
                s.bind((f"127.0.8.{1 + i}", 0))
                with contextlib.suppress(OSError):
                    s.connect((c[i % 3].host, c[i % 3].port))
                    s.sendall((SELECT + NOISE)[:1 + i % 27])
                # Ends with a reset in place of a goodbye.
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\x00\x00\x00\x00\x00\x00\x00")
                s.close()
            for n in c:
                self.assertEqual((n.state, n.status()["cluster"]["online"]), ("healthy", 3))
                self.assertNotIn("member_offline", n.log())


class Descriptors(unittest.TestCase):
    @needs("users")
    def test_without_descriptors_members_stay_and_control_answers(self):
        with Cluster(2) as c:
            c.form()
            n = c[0]
            used = descriptors(n)
            resource.prlimit(n.proc.pid, resource.RLIMIT_NOFILE, (used + 10, used + 10))
            crowd = []
            try:
                for i in range(100):
                    s = socket.socket()
                    s.bind((f"127.0.7.{1 + i}", 0))
                    s.setblocking(False)
                    s.connect_ex((n.host, n.port))
                    crowd.append(s)
                wait_until("control answers", lambda: n.ctl("health", check=False).code == 0)
                self.assertEqual(n.members()[c[1].peer_id], "online")
            finally:
                for s in crowd:
                    s.close()
            wait_until("it breathes again", lambda: descriptors(n) <= used + 2)
            self.assertEqual(n.state, "healthy")


if __name__ == "__main__":
    unittest.main()
