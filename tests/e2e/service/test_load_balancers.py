# SPDX-License-Identifier: Apache-2.0
"""The health checks for load balancers follow the lease, HAProxy follows them, and the alert rules fire."""
import contextlib
import os
import pathlib
import re
import shutil
import socket
import socketserver
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Iterator

import openmetrics
from lib.candidate import Candidate, get_service, wait_service
from lib.leases import wait_voter_set
from p2pos import PATIENCE, ROOT, Cluster, free_port, wait_until
from test_operator import promtool

HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
PATHS = "/health", "/lease/web", "/service/web", "/service/web/standby"


def fetch(port: int, request: str = "") -> str:
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as s:
        s.sendall(request.encode())
        return s.makefile(newline="").read()


def status(port: int, path: str, method: str = "GET", fields: str = "") -> int:
    return int(fetch(port, f"{method} {path} HTTP/1.0\r\n{fields}\r\n").split()[1])


def statuses(port: int) -> list[int]:
    return [status(port, path) for path in PATHS]


@contextlib.contextmanager
def application(name: str) -> Iterator[int]:
    """A TCP server that answers with its name. Yields its port."""
    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.sendall(name.encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def reaches(port: int, name: str) -> bool:
    try:
        return all(fetch(port) == name for _ in range(4))
    except OSError:
        return False


class LoadBalancers(unittest.TestCase):
    def form(self, c: Cluster) -> list[int]:
        """The second node serves metrics on the listener of its HTTP API."""
        c.form()
        ports = [free_port(), free_port()]
        for node, port in zip(c, ports, strict=False):
            node.stop()
            listen = {"listen": f"127.0.0.1:{port}"}
            node.configure(metrics=listen, **({"http": listen} if node is c[1] else {}))
            node.start()
        c.wait_full()
        wait_voter_set(*c.nodes)
        return ports

    @unittest.skipUnless(HAPROXY, "needs haproxy")
    def test_haproxy_follows_a_failover_and_no_answer_outlasts_the_lease(self):
        with Cluster(3) as c, contextlib.ExitStack() as stack:
            a, b, witness = c.nodes
            port_a, port_b = self.form(c)
            self.assertEqual(statuses(port_a), [200, 503, 503, 503])
            first = stack.enter_context(Candidate(a, term_ms=10000))
            wait_service(c, state="running")
            second = stack.enter_context(Candidate(b, term_ms=10000))
            wait_service(c, standbys=1)
            self.assertEqual((statuses(port_a), statuses(port_b)), ([200, 200, 200, 503], [200, 503, 503, 200]))
            for port in port_a, port_b:
                for method in "GET", "HEAD", "OPTIONS":
                    for fields in "", "Host: shop.example\r\nContent-Length: 0\r\n":
                        self.assertEqual(status(port, "/health?x=1", method, fields), 200)
                self.assertTrue(fetch(port, "HEAD /service/other HTTP/1.0\r\n\r\n").endswith("\r\n\r\n"))
                own = f"Host: 127.0.0.1:{port}\r\n"
                for path in "/healthz", "/lease/", "/lease/web/standby", "/service/web/x", "/service/" + "a" * 65:
                    self.assertEqual(status(port, path, fields=own), 404, path)
                self.assertEqual(status(port, "/metrics"), 421)
            first.report("failing")
            self.assertEqual(statuses(port_a), [200, 200, 503, 503])
            first.report("running")

            primary, standbys = free_port(), free_port()
            config = re.search(r"```haproxy\n(.*?)```", (ROOT / "docs/guides/load-balancers.md").read_text(), re.DOTALL)[1]
            for documented, real in (
                    ("192.0.2.100:5000", f"127.0.0.1:{primary}"), ("192.0.2.100:5001", f"127.0.0.1:{standbys}"),
                    ("192.0.2.1:5432 check port 4102", f"127.0.0.1:{stack.enter_context(application('a'))} check port {port_a}"),
                    ("192.0.2.2:5432 check port 4102", f"127.0.0.1:{stack.enter_context(application('b'))} check port {port_b}"),
                    ("/service/db", "/service/web")):
                self.assertIn(documented, config)
                config = config.replace(documented, real)
            (c.dir / "haproxy.cfg").write_text("global\n    maxconn 50\n" + config)
            haproxy = stack.enter_context(subprocess.Popen([HAPROXY, "-q", "-db", "-f", c.dir / "haproxy.cfg"]))
            stack.callback(haproxy.kill)
            wait_until("HAProxy uses the holder and the standby", lambda: reaches(primary, "a") and reaches(standbys, "b"))

            # The supervisor goes on claiming to run the service after its lease has ended.
            first.ask("events.unsubscribe", subscription=1)
            first.ask("lease.leave", lease="web")
            wait_service([b, witness], holder=b.peer_id, state="running")
            self.assertEqual(statuses(port_a), [200, 503, 503, 503])
            wait_until("HAProxy follows the failover", lambda: reaches(primary, "b"))

            wait_until("the failover is recorded", lambda: get_service(b)["failovers"])
            text = fetch(port_b, f"GET /metrics HTTP/1.0\r\nHost: 127.0.0.1:{port_b}\r\n"
                                 "Accept: application/openmetrics-text\r\n\r\n").partition("\r\n\r\n")[2]
            self.assertEqual(openmetrics.faults(text), [])
            for series in "up", "active", "has_holder", "failovers_total":
                self.assertIn(f'p2pos_service_{series}{{service="web"}} 1', re.findall("(?m)^p2pos_service_.*", text))
            metrics = b.ctl("metrics").out

            # A holder without a quorum fails its checks by itself, although its supervisor does not react.
            second.ask("events.unsubscribe", subscription=1)
            a.kill()
            witness.kill()
            wait_until("the lease is lost", lambda: b.rpc("lease.get", lease="web")["left_ms"] == 0)
            self.assertEqual(statuses(port_b)[1:], [503] * 3)
        self.assertEqual(promtool("check", "metrics", text=metrics), (0, ""))  # last, because it may skip the test

    def test_prometheus_accepts_the_scrape_configuration_of_the_guide(self):
        [text] = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/guides/monitoring.md").read_text(), re.DOTALL)
        config = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "prometheus.yml")
        config.write_text(text)
        config.with_name("p2pos-alerts.yml").symlink_to(ROOT / "packaging/grafana/alerts.yml")
        code, report = promtool("check", "config", config, text="")
        self.assertEqual(code, 0, report)
        self.assertRegex(report, r"[1-9]\d* rules found")
