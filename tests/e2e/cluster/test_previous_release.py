# SPDX-License-Identifier: Apache-2.0
"""This build and the previous release connect over every transport, whichever of them dials.

P2POS_OLDER names the build directory of the previous release.
"""
import subprocess
import unittest

from lib.certificates import Authority
from lib.older import OLDER_RUNNER
from p2pos import P2POSCTL, Cluster, Node, free_port, needs_older, wait_until
from test_transports import NOISE, QUIC, TLS, links

BYTES = 2**20  # many records and packets in each direction


@needs_older
class PreviousRelease(unittest.TestCase):
    def connect(self, link: tuple[str, str, str], address: str, **net: list[str]) -> None:
        for older in ("listener", "dialer"):
            with self.subTest(older=older), Cluster(2) as c:
                listener, dialer = c
                dialer.join(listener.init(c.cluster_id)["join"])
                (listener if older == "listener" else dialer).runner = OLDER_RUNNER
                for n in c:
                    n.configure(net=net, perf={"serve": "members"})
                port = self.serve_wss(c, listener, dialer) if link[0] == "wss" else listener.port
                dialer.configure(init_connections=[
                    {"type": "multiaddr", "address": f"/ip4/127.0.0.1/{address.format(port)}/p2p/{listener.peer_id}"}])
                self.exchange(c, link)

    def serve_wss(self, c: Cluster, listener: Node, dialer: Node) -> int:
        authority, port = Authority(c.dir), free_port()
        authority.sign(listener.dir / "cert.pem", listener.dir / "key.pem")
        listener.configure(wss={"cert": "cert.pem", "key": "key.pem"},
                           auto_tls={**listener.config.get("auto_tls", {}), "port": port})
        dialer.extra_env = {"SSL_CERT_FILE": str(authority.path)}
        return port

    def exchange(self, c: Cluster, link: tuple[str, str, str]) -> None:
        listener, dialer = c
        listener.start()
        listener.wait_state("healthy")
        dialer.start()
        wait_until(f"both report {link}",
                   lambda: links(listener).get(dialer.peer_id) == links(dialer).get(listener.peer_id) == link)
        c.approve(dialer.peer_id)
        c.wait_full()
        c.wait_mesh()
        dialer.json("peer", "perf", listener.peer_id, "--up", str(BYTES), "--down", str(BYTES))

    def test_the_protocol_version_of_the_other_release_is_shown(self):
        """Releases before protocol 3 do not report it, so it is inferred."""
        with Cluster(2) as c:
            c[1].runner = OLDER_RUNNER
            c.form()
            c.wait_mesh()
            protocol = 2 if "voters" in c[1].rpc("node.status").get("lease_status", {}) else 1
            protocol = c[1].rpc("rpc.hello").get("protocol", protocol)
            wait_until(f"it is shown with protocol {protocol}",
                       lambda: [n["protocol"] for n in c[0].rpc("status.nodes")["nodes"]] == [5, protocol])

    def test_a_file_is_sent_through_the_other_release_unless_that_would_widen_its_permissions(self):
        with Cluster(2) as c:
            c[0].runner = OLDER_RUNNER
            c.form()
            c.wait_mesh()
            file = c.dir / "notes.txt"
            file.write_text("text")
            file.chmod(0o644)
            self.assertIn("received", c[0].ctl("file", "send", str(file), c[1].peer_id).out)
            file.chmod(0o600)
            self.assertIn("p2posd is older", c[0].ctl("file", "send", str(file), c[1].peer_id, check=False).err)

    def test_a_lease_needs_the_vote_of_the_other_release(self):
        with Cluster(2) as c:
            current = c[0].runner
            for node in c:
                node.runner = OLDER_RUNNER
            c.form()
            c[1].ctl("lease", "run", "db", "--", "true")
            c[0].stop()
            (c[0].dir / "node.key.new").unlink(missing_ok=True)  # the p2posctl of 96d1df0 would not have written it
            c[0].runner = current
            c[0].start()
            c.wait_full()
            c.wait_mesh()
            for node in c:
                self.assertEqual(node.ctl("lease", "run", "db", "--", "echo", "held").out, "held\n")

    def test_a_notifier_beside_either_release_reports_for_a_member_without_one(self):
        with Cluster(3) as c:
            bare, older, current = c
            bare.runner = older.runner = OLDER_RUNNER
            c.form()
            c.wait_mesh()
            for node in older, current:
                notifier = subprocess.Popen([P2POSCTL, "--quiet", "--socket", node.socket, "events", "--notify",
                                             f"cat >>{node.dir}/sent", "--state", node.dir / "notify"],
                                            stderr=subprocess.DEVNULL)
                self.addCleanup(notifier.wait)
                self.addCleanup(notifier.kill)
                wait_until("it has started", (node.dir / "notify").exists)
            self.assertEqual(bare.ctl("once", "backup", "--key", "1", "--", "false", check=False).code, 1)
            for node in older, current:
                wait_until("it has reported", lambda node=node: "job_failed" in (node.dir / "notify").read_text())
                self.assertEqual((node.dir / "sent").read_text().count("job backup failed"), 1)

    def test_quic(self):
        self.connect(QUIC, "udp/{}/quic-v1", transports=["quic-v1"])

    def test_tcp_with_noise(self):
        """Release 96d1df0 offers AES-GCM, and falls back to ChaCha20 when the offer is not returned."""
        self.connect(NOISE, "tcp/{}", transports=["tcp"], security=["noise"])

    def test_tcp_with_tls(self):
        self.connect(TLS, "tcp/{}", transports=["tcp"], security=["tls"])

    def test_websocket(self):
        self.connect(("ws", "noise", "yamux"), "tcp/{}/ws", transports=["tcp"])

    def test_secure_websocket(self):
        self.connect(("wss", "noise", "yamux"), "tcp/{}/tls/sni/localhost/ws", transports=["tcp"])
