# SPDX-License-Identifier: Apache-2.0
"""The unmodified servers that AutoTLS uses, on loopback: the broker p2p-forge with its name server, and the CA
Pebble. Neither is configured to contact another host.
"""
import contextlib
import json
import os
import pathlib
import socket
import ssl
import subprocess
import threading
import urllib.request
from typing import Any

from lib.certificates import Authority
from p2pos import Node, free_port, wait_until
from peer import PEERS

DOMAIN = "forge.test"
PROGRAMS = PEERS / "forge"
ZONE = f"""$ORIGIN {DOMAIN}.
@ 60 IN SOA ns admin 1 60 60 60 60
@ 60 IN NS ns
ns 60 IN A 127.0.0.1
registration 60 IN A 127.0.0.1
"""


def missing() -> str | None:
    """Returns why the broker is unavailable, or None if it is installed."""
    return None if (PROGRAMS / "p2p-forge").exists() else "no broker: Go is missing"


def copy(a: socket.socket, b: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := a.recv(65536):
            b.sendall(data)
    for s in (a, b):
        with contextlib.suppress(OSError):
            s.shutdown(socket.SHUT_RDWR)


class TlsProxy:
    """Terminates TLS in front of the broker, as in the public deployment."""

    def __init__(self, port: int, backend: int, cert: pathlib.Path, key: pathlib.Path) -> None:
        self.backend = backend
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(cert, key)
        self.listener = socket.create_server(("127.0.0.1", port))
        self.connections = 0  # accepted so far
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.carry, args=(self.listener.accept()[0],), daemon=True).start()

    def carry(self, outer: socket.socket) -> None:
        self.connections += 1
        with contextlib.suppress(OSError), self.context.wrap_socket(outer, server_side=True) as client, \
                socket.create_connection(("127.0.0.1", self.backend)) as inner:
            threading.Thread(target=copy, args=(inner, client), daemon=True).start()
            copy(client, inner)

    def close(self) -> None:
        self.listener.close()


class Forge:
    """Runs the broker and the CA. `token` is the broker's access token, and `lifetime_s` the validity of the
    certificates.
    """

    def __init__(self, directory: pathlib.Path, token: str = "", lifetime_s: int = 90 * 86400) -> None:
        self.dir = directory / "forge"
        self.dir.mkdir()
        self.dns, self.acme, self.roots, backend, port = (free_port() for _ in range(5))
        self.host = f"registration.{DOMAIN}:{port}"
        self.trusted = Authority(self.dir)
        cert, key = self.dir / "cert.pem", self.dir / "key.pem"
        self.trusted.sign(cert, key, names=f"DNS:registration.{DOMAIN},IP:127.0.0.1")
        (self.dir / "zones").mkdir()
        (self.dir / "zones" / DOMAIN).write_text(ZONE)
        (self.dir / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{self.acme}", "managementListenAddress": f"127.0.0.1:{self.roots}",
            "certificate": str(cert), "privateKey": str(key), "httpPort": 1, "tlsPort": 1, "keyAlgorithm": "ecdsa",
            "retryAfter": {"authz": 1, "order": 1},
            "domainBlocklist": [], "profiles": {"default": {"description": "", "validityPeriod": lifetime_s}}}}))
        self.procs = [
            self.run_broker("values", self.dns, backend, token),
            self.run("pebble", "-config", "pebble.json", "-dnsserver", f"127.0.0.1:{self.dns}",
                     PEBBLE_VA_NOSLEEP="1", PEBBLE_AUTHZREUSE="0", PEBBLE_WFE_NONCEREJECT="15"),
        ]
        self.proxy = TlsProxy(port, backend, cert, key)
        try:
            wait_until("the broker listens", lambda: self.answers(backend))
            wait_until("the authority listens", lambda: self.answers(self.acme) and self.answers(self.roots))
        except BaseException:
            self.close()
            raise

    def run_broker(self, values: str, dns: int, backend: int, token: str = "") -> subprocess.Popen[bytes]:
        """Starts a broker. `values` names its database and configuration file."""
        (self.dir / f"{values}.conf").write_text(
            f"{DOMAIN} {{\n bind 127.0.0.1\n log\n errors\n ipparser {DOMAIN}\n file zones/{DOMAIN}\n acme {DOMAIN} {{\n"
            f"  registration-domain {self.host} listen-address=127.0.0.1:{backend} external-tls=true\n"
            f"  database-type badger {values}\n }}\n}}\n")
        return self.run("p2p-forge", "-conf", f"{values}.conf", "-dns.port", str(dns),
                        **({"FORGE_ACCESS_TOKEN": token} if token else {}))

    def lagging_name_server(self) -> int:
        """Starts a name server that never sees the broker's records, and returns its port."""
        dns, unused = free_port(), free_port()
        self.procs.append(self.run_broker("old", dns, unused))
        wait_until("the other name server answers", lambda: self.answers(unused))
        return dns

    def run(self, program: str, *args: str, **env: str) -> subprocess.Popen[bytes]:
        with open(self.dir / f"{program}.log", "ab") as log:
            return subprocess.Popen([PROGRAMS / program, *args], cwd=self.dir, stdin=subprocess.DEVNULL, stdout=log,
                                    stderr=log, env={**os.environ, **env})

    def answers(self, port: int) -> bool:
        for p in self.procs:
            assert p.poll() is None, self.log()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True
        return False

    def log(self, program: str = "*") -> str:
        return "\n".join(p.read_text(errors="replace") for p in self.dir.glob(f"{program}.log"))

    def settings(self, **more: Any) -> dict[str, Any]:
        """Returns the `auto_tls` settings that make a node use only these servers."""
        return {"port": free_port(), "broker": f"https://{self.host}", "acme": f"https://127.0.0.1:{self.acme}/dir", **more}

    def prepare(self, node: Node, **more: Any) -> None:
        node.configure(auto_tls=self.settings(**more), dns={"servers": [f"127.0.0.1:{self.dns}"]})
        node.extra_env = {**node.extra_env, "SSL_CERT_FILE": str(self.trusted.path)}

    def root(self) -> str:
        """Returns the CA's root certificate, which is new at each start."""
        context = ssl.create_default_context(cafile=str(self.trusted.path))
        with urllib.request.urlopen(f"https://127.0.0.1:{self.roots}/roots/0", context=context) as answer:
            return str(answer.read().decode())

    def close(self) -> None:
        self.proxy.close()
        for p in self.procs:
            p.terminate()
            p.wait()

    def __enter__(self) -> "Forge":
        return self

    def __exit__(self, *exc: object) -> None:
        self.close()
