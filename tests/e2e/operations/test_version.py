# SPDX-License-Identifier: Apache-2.0
"""The libraries that `p2posctl version` lists."""
import json
import socketserver
import threading

from p2pos import Formed, ctl


class Libraries(Formed):
    SIZE = 1

    def show_with_daemon(self, hello: dict[str, object]) -> list[str]:
        """Returns the lines that are printed for a daemon with this reply to rpc.hello."""
        class Daemon(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                for line in self.rfile:
                    self.wfile.write(json.dumps({"jsonrpc": "2.0", "id": json.loads(line)["id"], "result": hello}).encode() + b"\n")

        path = self.node.dir / "other.sock"
        self.addCleanup(path.unlink)
        with socketserver.UnixStreamServer(str(path), Daemon) as server:
            threading.Thread(target=server.handle_request, daemon=True).start()
            return ctl("--socket", path, "version", "--daemon").out.splitlines()

    def test_both_programs_report_their_libraries(self):
        result, lines = self.node.json("version", "--daemon"), self.node.ctl("version").out.splitlines()
        client, daemon = result["libraries"], result["daemon"]["libraries"]
        for name in "gnutls", "ngtcp2":
            self.assertIn(f"library  {name} {daemon[name]}", lines)
        self.assertRegex(daemon["sqlite"], r"^3\.\d+\.\d+")
        self.assertIn(f"library  sqlite {daemon['sqlite']} (daemon)", lines)
        self.assertIn(f"library  zlib {client['zlib']} (client)", lines)
        self.assertEqual(ctl("--socket", self.node.dir / "none", "--json", "version").json["libraries"], client)

    def test_a_different_version_in_the_daemon_is_shown(self):
        hello = self.node.rpc("rpc.hello")
        self.assertIn(f"library  gnutls {hello['libraries']['gnutls']} (daemon: 3.0.0)",
                      self.show_with_daemon(hello | {"libraries": {"gnutls": "3.0.0"}}))

    def test_an_older_daemon_is_shown_without_libraries(self):
        hello = self.node.rpc("rpc.hello")
        gnutls = hello.pop("libraries")["gnutls"]
        lines = self.show_with_daemon(hello | {"version": "20200101-0000"})
        self.assertEqual(lines[1], "p2posd   20200101-0000")
        self.assertIn(f"library  gnutls {gnutls} (client)", lines)
