# SPDX-License-Identifier: Apache-2.0
"""Commands accept times, sizes and addresses as people type them, and store what earlier releases read."""
import json

from p2pos import OLDER, Formed, run


class TypedValues(Formed):
    def test_times(self):
        for since in "2020-01-01", "2 d 3 h ago":
            self.assertTrue(self.node.json("timeline", "--since", since)["events"])
        self.assertEqual(self.node.json("timeline", "--until", "2020-01-01")["events"], [])
        self.assertIn("using 2020-01-01T09:00:00Z", self.node.ctl("timeline", "--since", "2020-01-01 09:00").err)
        self.assertIn("T09:44:03Z (UTC)", self.node.ctl("timeline", "--since", "09:44:03").err)

    def test_a_filter_that_cannot_match_is_named(self):
        for code, message, *words in (
                (64, "--since is later than --until", "timeline", "--since", "1h", "--until", "2h"),
                (0, "no event of a service, lease or job named 'wbe'", "timeline", "--service", "wbe"),
                (0, "no event of a service, lease or job named 'wbe'", "timeline", "--service", "wbe", "--cluster"),
                (64, "servcie is no type of event, such as state,", "events", "--filter", "type=servcie")):
            answer = self.node.ctl(*words, check=False)
            self.assertIn(message, answer.err)
            self.assertEqual(answer.code, code, words)

    def test_the_configuration(self):
        path = self.node.dir / "other.json"
        path.write_text("{}")
        peer = json.dumps([f"{self.node.peer_id}@192.0.2.1:4100"])
        for key, value in (("msg.mailbox", "128MiB"), ("net.dead_after", "1.5 s"), ("announce", '["192.0.2.1"]'),
                           ("relay.via", peer), ("discover.dht", peer)):
            self.node.ctl("config", "set", key, value, "--file", str(path))
        self.assertNotIn("@", path.read_text())
        self.assertEqual(self.node.json("config", "check", f"@{path}")["file"], str(path))
        if OLDER:  # it knows all these keys
            run([f"{OLDER}/p2posctl", "config", "check", str(path)])

    def test_unset_restores_the_default(self):
        for key, value, default in ("file.reserve", "1.5 GiB", 1024), ("node.name", "other", ""):
            self.node.ctl("config", "set", key, value)
            self.assertTrue(self.node.json("config", "unset", key)["changed"])
            self.assertEqual(self.node.json("config", "get", key)["value"], default)
        for key in "file.reserve", "auto_tls.forge_auth", "admin_proof", "announce":
            self.assertFalse(self.node.json("config", "unset", key)["changed"])
        self.assertIn("log.level", self.fails(78, "config", "unset", "log.levle")["message"])
        self.fails(78, "config", "unset", "log")

    def test_a_check_needs_its_scheme(self):
        options = "web", "--dir", str(self.node.dir), "--dry-run"
        for option, scheme, target in (("--check", "tcp", "127.0.0.1:80"), ("--ready", "tcp", "[::1]:80"),
                                       ("--require", "http", "localhost:80/health")):
            error = self.fails(64, "service", "add", *options, option, target, "--", "true")
            self.assertIn(f"use {scheme}://{target}", error["message"])
            self.node.ctl("service", "add", *options, option, f"{scheme}://{target}", "--", "true")
        self.node.ctl("service", "add", *options, "--check", "true localhost:80", "--", "true")
        existing = self.node.dir / "web.json"
        existing.touch(0o600)
        existing.write_text('{"resources": [{"command": ["true"]}], "check": "127.0.0.1:80"}')
        self.node.ctl("service", "set", *options, "--priority", "5")
