# SPDX-License-Identifier: Apache-2.0
"""The live view (`p2posctl top`): its content, its keys, and how it restores the terminal."""
import os
import signal
import time

from lib.advice import Console, Row, runs
from lib.leases import LeaseRunner
from lib.terminal import Terminal
from p2pos import LONG, P2POSCTL, PATIENCE, Formed, Node, wait_until


def top(node: Node, *words: str, width: int = 80, height: int = 24, env: dict[str, str] | None = None) -> Terminal:
    return Terminal([P2POSCTL, "--socket", node.socket, *(words or ("top",))], width, height, env)


class Top(Formed):
    SIZE = 3

    def test_the_view_shows_a_failure_and_the_recovery(self) -> None:
        a, _, c = self.cluster
        screen = top(a)
        screen.wait("demo  OK  3 of 3 servers online, need 2")
        # A measured round-trip time and its plot, whose bars depend on the earlier samples.
        screen.wait(r"online +\d+ s +[\d.]+ ms +[▁-█][▁-█ ]* (quic|tcp) +127\.0\.0\.1:\d+")
        c.kill()
        seen = screen.wait("offline: .* for [0-9]+ s(.*\n)+.*NODE ")
        self.assertLess(seen.index("offline: "), seen.index("NODE "))
        screen.wait("demo  at risk  2 of 3 servers online, need 2")
        screen.wait(r"OFFLINE +\d+ s +- +[▁-█x ]*x ")
        screen.wait(r"\d\d:\d\d:\d\d  .* went offline: ")
        # Open the details of the first row, which is the member with the problem.
        screen.press("\x1b[B\r")
        screen.wait(f"{c.peer_id}\n(.*\n)+.*is offline: ")
        screen.press("\x1b")
        c.start()
        screen.wait("3 of 3 servers online")
        self.assertNotIn("\noffline: ", screen.wait(r"(?m)^\S+ *>online"))
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_leases_appear_as_soon_as_one_is_requested(self) -> None:
        screen = top(self.cluster[0])
        screen.wait("RECENT EVENTS")
        self.assertNotIn("LEASE", screen.text)
        waits = LeaseRunner(self.cluster[1], "db-primary")
        # No lease is granted during the first term after a start, so it may have no holder yet.
        screen.wait(r"LEASE +STATE +HOLDER +STANDBYS +SINCE\ndb-primary +(NO HOLDER +- +\S+|held +\S+ +none)")
        screen.press("q")
        self.assertEqual(screen.end(), 0)
        waits.end()

    def test_a_stalled_or_stopped_daemon_is_waited_for(self) -> None:
        node = self.cluster[0]
        screen = top(node)
        screen.wait("  OK")
        node.freeze()
        screen.wait(r"demo  unknown .*\np2posd has not responded for \d+ s")
        screen.press("h")  # keys work while the daemon is unresponsive
        screen.wait("quit\n")
        screen.press("h")
        if LONG:
            screen.wait(r"demo  unknown  last update 2\d s ago .*\np2posd has not responded.*\n+q quit")
        node.thaw()
        screen.wait("demo  OK")
        # After the pause, the next change is still shown promptly.
        other = self.cluster[1]
        since = time.monotonic()
        other.kill()
        screen.wait("2 of 3 servers online")
        self.assertLess(time.monotonic() - since, PATIENCE / 2)
        other.start()
        node.stop()
        screen.wait(r"demo  unknown  last update .*\np2posd has been down for \d+ s.*\n+q quit")
        node.start()
        screen.wait("demo  OK  3 of 3 servers online")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_the_terminal_is_restored_after_a_signal(self) -> None:
        node = self.cluster[0]
        for sig in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGSEGV, signal.SIGABRT):
            screen = top(node)
            screen.wait("demo  OK")
            self.assertEqual((screen.page, screen.has_cursor), ("own", False))
            if sig == signal.SIGINT:
                screen.press("\x03")
            else:
                screen.proc.send_signal(sig)
            code = screen.end()
            if sig in (signal.SIGSEGV, signal.SIGABRT):  # a sanitizer uses its own exit code
                self.assertNotEqual(code, 0)
            else:
                self.assertEqual(code, 128 + sig)

    def test_it_exits_when_its_terminal_closes(self) -> None:
        screen = top(self.cluster[0])
        screen.wait("demo  OK")
        screen.hang_up()
        self.assertEqual(screen.proc.wait(timeout=PATIENCE), 128 + signal.SIGHUP)

    def test_a_suspended_view_resumes(self) -> None:
        screen = top(self.cluster[0])
        screen.wait("demo  OK")
        screen.press("\x1a")
        wait_until("the terminal is given back", lambda: screen.read(0) and screen.page == "main" and screen.has_cursor)
        # It stops itself after it has restored the terminal. An earlier SIGCONT would be lost.
        wait_until("it has stopped", lambda: os.waitid(os.P_PID, screen.proc.pid, os.WSTOPPED | os.WNOHANG))
        screen.proc.send_signal(signal.SIGCONT)
        wait_until("it is there again", lambda: screen.read(0) and screen.page == "own")
        screen.wait("demo  OK")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_plots_include_samples_from_before_the_start(self) -> None:
        node = self.cluster[0]
        # Wait for two samples in the daemon. A view that measured by itself could not show two at its start.
        wait_until("round trips are remembered", lambda: any(
            len([ms for ms in p["rtt_recent_ms"] if ms]) > 1 for p in node.json("peer", "list")["peers"]))
        screen = top(node, width=200)
        screen.wait("ms .*[▁▂▃▄▅▆▇█]{2} +(quic|tcp)")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_it_fits_the_terminal_and_follows_a_resize(self) -> None:
        screen = top(self.cluster[0], width=40, height=10)
        screen.wait("3/3 online(.*\n)+q quit")
        screen.resize(200, 60)
        self.assertEqual(len(screen.wait("3 of 3 servers online(.*\n)+q quit").splitlines()), 60)
        screen.press(" ")
        screen.wait("PAUSED")
        screen.press(" ")
        screen.wait("space pause")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_colour_and_symbols_follow_the_terminal_settings(self) -> None:
        node = self.cluster[0]
        for words, env, has_color in (((), {}, True), ((), {"NO_COLOR": "1"}, False), (("--color", "never"), {}, False),
                                      (("--color", "always"), {"NO_COLOR": "1"}, True)):
            screen = top(node, *words, "top", env=env)
            screen.wait("  OK")
            self.assertEqual("32" in screen.styles, has_color, (words, env))
            screen.press("q")
            self.assertEqual(screen.end(), 0)
        screen = top(node, env={"LANG": "C"})
        screen.wait(r"online +\d+ s +[\d.]+ ms +[-_.:=+*#][-_.:=+*# ]* (quic|tcp)")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_status_watch_shows_the_same_view_on_a_terminal(self) -> None:
        screen = top(self.cluster[0], "status", "--watch=1s")
        screen.wait("RECENT EVENTS")
        screen.press("q")
        self.assertEqual(screen.end(), 0)

    def test_the_repeated_status_of_the_cluster_ends_with_its_source(self) -> None:
        node = self.cluster[0]
        screen = top(node, "status", "--cluster", "--watch=1s", width=120)
        screen.wait(r"Updated at \d\d:\d\d:\d\dZ")
        node.stop()
        self.addCleanup(node.start)
        self.assertEqual(screen.end(), 69)
        self.assertRegex(screen.text, r"^p2posctl: ")

    @runs("in scripts, use: p2posctl --json status")
    def test_without_a_terminal_it_suggests_json_status(self) -> None:
        Console(self.cluster[0]).follow_row(Row("in scripts, use: p2posctl --json status", "p2posctl top"))
        self.assertEqual(self.cluster[0].ctl("top", check=False).code, 64)
        refused = self.cluster[0].ctl("--json", "top", check=False)
        self.assertEqual((refused.code, "terminal" in refused.json["error"]["message"]), (64, True))
