# SPDX-License-Identifier: Apache-2.0
"""Limited log levels, and the list of timers."""
from p2pos import Formed, wait_until


class Debugging(Formed):
    SIZE = 2

    def test_a_log_level_is_limited_to_a_time_and_a_peer(self) -> None:
        node, other = self.cluster
        out = node.ctl("log", "level", "network", "debug", "--for", "7d", "--peer", other.json("node", "id")["name"]).out
        self.assertRegex(out, rf"(?m)^NETWORK +debug for .*{other.peer_id}.* until 2")
        self.assertEqual(node.json("log", "level", "debug", "--for", "1ms")["changed"], True)
        wait_until("it has ended", lambda: "debug" not in node.ctl("log", "level").out)
        for words, text in ((["debug", "--for", "169h"], "--for"), (["debug", "--for", "0"], "--for"),
                            (["debug", "--for", "soon"], "--for"), (["--for", "1m"], "require a level"),
                            (["warn", "--peer", other.peer_id], "requires the level debug")):
            answer = node.ctl("log", "level", *words, check=False)
            self.assertEqual(answer.code, 64, words)
            self.assertIn(text, answer.err)
        self.assertEqual({m["level"] for m in node.json("log", "level")["modules"]}, {"info"})
        self.assertEqual([node.json("log", "level", "warn")["changed"] for _ in range(2)], [True, False])
