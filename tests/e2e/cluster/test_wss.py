# SPDX-License-Identifier: Apache-2.0
"""Secure WebSocket: loading and replacing the certificate, and connections over this transport."""
import json
import re
import signal
import socket
import ssl
import unittest
from typing import Any

from lib.abilities import needs
from lib.certificates import Authority
from p2pos import Cluster, Node, free_port, wait_until

UPGRADE = (b"GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
           b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")


class Secure(unittest.TestCase):
    def prepare(self, c: Cluster, node: Node) -> None:
        """Configures a secure WebSocket port, and certificate files that do not exist yet."""
        node.authority = Authority(c.dir)
        node.cert, node.key, node.wss = node.dir / "cert.pem", node.dir / "key.pem", free_port()
        node.configure(wss={"cert": "cert.pem", "key": str(node.key)},
                       auto_tls={**node.config.get("auto_tls", {}), "port": node.wss})

    def browse(self, node: Node) -> bytes | None:
        """Connects as a browser does. Returns the server's certificate, or None if the port is closed."""
        context = ssl.create_default_context(cafile=node.authority.path)
        try:
            with socket.create_connection(("127.0.0.1", node.wss)) as s, \
                    context.wrap_socket(s, server_hostname="localhost") as tls:
                tls.sendall(UPGRADE)
                self.assertTrue(tls.recv(4096).startswith(b"HTTP/1.1 101 "))
                return tls.getpeercert(binary_form=True)
        except ConnectionError:
            return None

    def certificate(self, node: Node) -> dict[str, Any]:
        """Returns the certificate check of `doctor`."""
        return next(x for x in node.json("doctor", check=False)["checks"] if x["name"] == "certificate")

    def test_the_certificate_can_appear_change_and_break_while_the_node_runs(self):
        with Cluster(1) as c:
            n = c[0]
            n.init("demo")
            self.prepare(c, n)
            n.start()
            n.wait_state("healthy")  # despite the missing certificate
            self.assertIsNone(self.browse(n))
            self.assertIn("cert.pem: not found", n.status()["wss"]["fault"])
            self.assertIn("cert.pem: not found", n.ctl("status").out)

            n.authority.sign(n.cert, n.key)
            wait_until("it is there", lambda: self.browse(n))
            first = self.browse(n)
            wss = n.status()["wss"]
            self.assertEqual((wss["port"], wss["names"], wss["fault"]), (n.wss, ["localhost"], None))
            self.assertIn(wss["days_left"], (29, 30))
            self.assertEqual(self.certificate(n)["result"], "ok")
            addresses = n.json("node", "addresses")
            self.assertIn(f"/ip4/127.0.0.1/tcp/{n.wss}/tls/ws", addresses["listen"])
            self.assertIn(f"/dns4/localhost/tcp/{n.wss}/tls/ws", addresses["announce"])

            good = n.key.read_bytes()
            n.authority.sign(n.dir / "other.pem", n.key)
            wait_until("the pair is refused", lambda: n.status()["wss"]["fault"])
            self.assertIn("the certificate does not match the key", n.log())
            self.assertEqual(self.browse(n), first)
            self.assertEqual(self.certificate(n)["result"], "fail")
            n.key.write_bytes(good)
            wait_until("the old one is right again", lambda: not n.status()["wss"]["fault"])

            n.authority.sign(n.cert, n.key)
            wait_until("the new one is shown", lambda: self.browse(n) != first)

            n.configure(wss={"cert": "", "key": ""})
            n.proc.send_signal(signal.SIGHUP)
            wait_until("it is closed", lambda: self.browse(n) is None)
            self.assertIsNone(n.status()["wss"])

    def test_a_certificate_that_expires_soon_causes_a_warning(self):
        with Cluster(1) as c:
            n = c[0]
            n.init("demo")
            self.prepare(c, n)
            n.authority.sign(n.cert, n.key, days=6)
            n.start()
            self.assertNotIn("certificate expires", n.ctl("status").out)
            self.assertEqual(self.certificate(n)["result"], "ok")
            self.assertIn("\np2pos_certificate_expiring 0\n", n.ctl("metrics").out)
            for age_h, left_h, text, result in ((2040, 120, "expires in [45] days", "warn"),
                                                (130, 30, "expires in (29|30) h", "warn"), (161, -1, "has expired", "fail")):
                n.authority.sign_again(n.cert, age_h, left_h)
                wait_until(text, lambda text=text: re.search(f"secure WebSocket certificate {text}", n.ctl("status").out))
                self.assertEqual(self.certificate(n)["result"], result)
                self.assertIn("\np2pos_certificate_expiring 1\n", n.ctl("metrics").out)

    def test_there_is_no_listener_without_the_tcp_transport(self):
        with Cluster(1) as c:
            n = c[0]
            n.init("demo")
            self.prepare(c, n)
            n.authority.sign(n.cert, n.key)
            n.configure(net={"transports": ["quic-v1"]})
            n.start()
            self.assertIsNone(self.browse(n))

    def browser_records(self, node: Node) -> list[str]:
        records = node.ctl("--json", "init", "--cluster", "demo", "--dns", "c.test", "--data-dir", node.dir,
                           "--out", node.dir / "admin").json["dns"]
        return [r.split("dnsaddr=")[1].rstrip('"') for r in records if "/tls/" in r]

    def test_init_prints_the_dns_record_that_a_browser_needs(self):
        with Cluster(1) as c:
            a, = c
            a.init("demo", "--dns", "c.test")
            self.assertEqual(self.browser_records(a), [])
            a.configure(auto_tls={"mode": "auto", "port": 4443})
            record, = self.browser_records(a)
            self.assertRegex(record, r"^/ip4/127.0.0.1/tcp/4443/tls/sni/127-0-0-1\.k\w+\.libp2p\.direct/ws/p2p/12D3")
            a.configure(auto_tls={"mode": "off"}, init_connections=[])
            self.prepare(c, a)
            self.assertEqual(self.browser_records(a), [])  # the files do not exist yet
            a.authority.sign(a.cert, a.key)
            self.assertEqual(self.browser_records(a), [f"/dns/localhost/tcp/{a.wss}/tls/ws/p2p/{a.peer_id}"])
            a.configure(init_connections=[])
            a.start()
            wait_until("a browser can connect there", lambda: self.browse(a))

    def test_a_node_joins_over_secure_websocket_alone(self):
        with Cluster(2) as c:
            a, b = c
            b.join(a.init(c.cluster_id)["join"])
            self.prepare(c, a)
            a.authority.sign(a.cert, a.key)
            addr = f"/ip4/127.0.0.1/tcp/{a.wss}/tls/sni/localhost/ws"
            b.configure(init_connections=[{"type": "multiaddr", "address": f"{addr}/p2p/{a.peer_id}"}])
            a.start()
            a.wait_state("healthy")
            b.start()  # it does not trust the test CA yet
            t = b.json("peer", "trace", f"{addr}/p2p/{a.peer_id}", check=False)
            self.assertIn("web_cert", json.dumps(t))
            b.stop()
            b.extra_env = {"SSL_CERT_FILE": str(a.authority.path)}
            b.start()
            wait_until("they have met", lambda: any(p["transport"] == "wss" for p in a.json("peer", "list")["peers"]))
            self.assertIn(f"{addr}, outbound over wss+noise+yamux", b.ctl("peer", "show", a.peer_id).out)
            t = b.json("peer", "trace", f"/dns4/localhost/tcp/{a.wss}/wss/p2p/{a.peer_id}")
            self.assertEqual(t["steps"][-1]["address"], addr)
            c.approve(b.peer_id)
            c.wait_full()

    @needs("mounts")
    def test_the_ca_bundle_of_each_distribution_is_found(self):
        with Cluster(2) as c:
            a, b = c
            b.join(a.init(c.cluster_id)["join"])
            self.prepare(c, a)
            a.authority.sign(a.cert, a.key)
            a.start()
            addr = f"/ip4/127.0.0.1/tcp/{a.wss}/tls/sni/localhost/ws"
            b.configure(init_connections=[{"type": "multiaddr", "address": f"{addr}/p2p/{a.peer_id}"}])
            for path in ("ssl/certs/ca-certificates.crt", "pki/tls/certs/ca-bundle.crt",
                         "pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "ssl/ca-bundle.pem"):
                b.runner = ["unshare", "--mount", "sh", "-ec", "unset SSL_CERT_FILE; mount -t tmpfs tmpfs /etc; "
                            f'install -D "$0" /etc/{path}; exec "$@"', str(a.authority.path)]
                b.start()
                wait_until(f"it trusts /etc/{path}", lambda: any(p["transport"] == "wss" for p in b.json("peer", "list")["peers"]))
                b.stop()
