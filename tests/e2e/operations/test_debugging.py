# SPDX-License-Identifier: Apache-2.0
"""Log levels with a time limit."""
import time

from p2pos import Formed, parse_time, wait_until


class Debugging(Formed):
    SIZE = 1

    def test_a_log_level_is_limited_to_a_time(self) -> None:
        node = self.cluster[0]
        out = node.ctl("log", "level", "network", "debug", "--ttl", "7d").out
        self.assertRegex(out, r"(?m)^NETWORK +debug until 2")
        until, = (m["until"] for m in node.json("log", "level")["modules"] if m["module"] == "NETWORK")
        self.assertEqual(round((parse_time(until).timestamp() - time.time()) / 86400), 7)
        self.assertEqual(node.json("log", "level", "debug", "--ttl", "1ms")["changed"], True)
        wait_until("it has ended", lambda: "debug" not in node.ctl("log", "level").out)
        for words, text in ((["debug", "--ttl", "169h"], "--ttl"), (["debug", "--ttl", "0"], "--ttl"),
                            (["debug", "--ttl", "soon"], "--ttl"), (["--ttl", "1m"], "requires a level")):
            answer = node.ctl("log", "level", *words, check=False)
            self.assertEqual(answer.code, 64, words)
            self.assertIn(text, answer.err)
        self.assertEqual({m["level"] for m in node.json("log", "level")["modules"]}, {"info"})
        self.assertEqual([node.json("log", "level", "warn")["changed"] for _ in range(2)], [True, False])
