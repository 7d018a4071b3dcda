# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus with the shipped rules, in a network namespace. Needs root."""
import contextlib
import http.client
import json
import os
import socket
import unittest
import urllib.parse
from collections.abc import Iterable

from lib.namespaces import open_socket
from lib.sites import Server
from p2pos import PATIENCE, ROOT, Cluster, Failed, find_tool, wait_until

RULES = ROOT / "packaging/grafana/alerts.yml"
METRICS = {"expose": True, "listen": "0.0.0.0:4102"}  # for config.json
OF_THE_TEST_HOST = "P2posUdpBufferSmall|P2posLoopLag"


def find_program(name: str) -> str:
    program = find_tool(name) or ROOT / "build" / name  # tests/lib/prometheus puts it there
    if not os.access(program, os.X_OK):
        raise unittest.SkipTest(f"needs {name}")
    return str(program)


class Prometheus:
    """Scrapes and evaluates every second. Each target has labels of its own, which must not change what fires."""

    def __init__(self, server: Server, cluster: Cluster) -> None:
        self.netns = str(server.netns)
        targets = [{"targets": [f"{node.host}:4102"], "labels": {"rack": node.name, "team": "ops"}} for node in cluster]
        config = cluster.dir / "prometheus.yml"
        config.write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "p2pos", "static_configs": targets}]}))
        server.start_program([find_program("prometheus"), f"--config.file={config}", "--web.listen-address=127.0.0.1:9090",
                              f"--storage.tsdb.path={cluster.dir / 'tsdb'}"], cluster.dir / "prometheus.log")
        wait_until("the rules are evaluated", lambda: len(self.query("p2pos:up == 1", ["instance"])) == len(targets), pause=0.5)

    def query(self, expression: str, labels: Iterable[str]) -> list[str]:
        """Returns the values of these labels for each series."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1")) as connection:
            connection.sock = open_socket(self.netns, socket.AF_INET, socket.SOCK_STREAM)
            connection.sock.settimeout(PATIENCE)
            if connection.sock.connect_ex(("127.0.0.1", 9090)):
                raise Failed("Prometheus does not listen")
            connection.request("GET", "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
            response = connection.getresponse()
            if response.status != 200:
                raise Failed(response.read().decode())
            series = [result["metric"] for result in json.load(response)["data"]["result"]]
        return sorted(" ".join(found[label] for label in labels if label in found) for found in series)

    def list_alerts(self) -> list[str]:
        """Those that are pending or firing."""
        return self.query(f'ALERTS{{alertname!~"{OF_THE_TEST_HOST}"}}', ["alertname", "code"])

    def list_fired(self) -> list[str]:
        """Those that have ever fired."""
        return self.query(f'max_over_time(ALERTS{{alertname!~"{OF_THE_TEST_HOST}",alertstate="firing"}}[1h])', ["alertname", "code"])
