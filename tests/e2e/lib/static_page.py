# SPDX-License-Identifier: Apache-2.0
"""Serves the web UI as a static file, and opens it with an admin bundle."""
import base64
import functools
import http.server
import json
import pathlib
import re
import ssl
import threading
import unittest
import urllib.parse

from lib.browser import Browser
from lib.members import form_named
from p2pos import BUILD, Cluster, Node

PAGE = pathlib.Path(BUILD) / "web" / "index.html"


class StaticHost:
    """A static web host that serves the page and records the requests. It also answers DNS over HTTPS."""

    def __init__(self, tls: ssl.SSLContext | None = None, **names: list[str]) -> None:
        self.asked: list[str] = []
        asked = self.asked

        class Files(http.server.SimpleHTTPRequestHandler):
            def log_message(self, *_: object) -> None:
                asked.append(self.path)

            def do_GET(self) -> None:
                url = urllib.parse.urlsplit(self.path)
                if url.path != "/dns-query":
                    super().do_GET()
                    return
                question = base64.urlsafe_b64decode(urllib.parse.parse_qs(url.query)["dns"][0] + "==")
                name = ".".join(x.decode() for x in re.findall(rb"[\x01-\x3f]([ -~]+?)(?=[\x00-\x1f])", question[12:-4]))
                asked.append(name)
                records = b"".join(b"\xc0\x0c\0\x10\0\1\0\0\0\1" + len(data).to_bytes(2, "big") + data for data in (
                    b"".join(bytes([len(part)]) + part for part in (text[:40].encode(), text[40:].encode())) for text in names.get(name.split(".")[1], [])))
                answer = question[:2] + b"\x81\x80\0\1" + len(names.get(name.split(".")[1], [])).to_bytes(2, "big") + b"\0\0\0\0" + question[12:] + records
                self.send_response(200)
                self.send_header("Content-Length", str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=str(PAGE.parent)))
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.address = f"http{'s' if tls else ''}://127.0.0.1:{self.server.server_port}/"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self) -> "StaticHost":
        return self

    def __exit__(self, *exc: object) -> None:
        self.server.shutdown()
        self.server.server_close()


def make_bundle(node: Node, bootstrap: str, key: pathlib.Path | None = None) -> str:
    """Returns a bundle from `p2posctl admin bundle`, with `bootstrap` as its only address."""
    text = node.ctl("admin", "bundle", "--admin-key", f"@{key or node.admin_key}", "--bootstrap", bootstrap, "--show-bundle").out
    fields = json.loads(base64.b64decode(text.partition("//")[2]))
    fields.pop("addresses", None)
    return "p2pos-admin://" + base64.b64encode(json.dumps(fields).encode()).decode()


class WithStaticPage(unittest.TestCase):
    """Base class: a cluster, and a browser that has only the static page."""
    size: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster())
        form_named(cls.cluster, cls.size)

    def setUp(self) -> None:
        self.cluster.wait_full()
        self.cluster.wait_mesh()  # the page learns only the addresses that its server is connected to
        self.host = self.enterContext(StaticHost(demo=[f"dnsaddr={self.cluster[-1].addr}"]))
        self.browser = self.enterContext(Browser())
        self.browser.js("globalThis.asked = []; globalThis.wrong = [];"
                        "page.on('request', (r) => asked.push(r.url())); page.on('websocket', (s) => asked.push(s.url()));"
                        "page.on('console', (m) => wrong.push(m.text())); page.on('pageerror', (e) => wrong.push(e.message))")

    def open(self, text: str, address: str | None = None) -> None:
        self.browser.js("await page.goto(address); await page.fill('textarea', text)", address=address or self.host.address, text=text)

    def fill(self, **fields: str) -> None:
        """Opens the collapsed sections and fills in these fields."""
        self.browser.js("await page.evaluate(() => document.querySelectorAll('details').forEach((d) => { d.open = true }));"
                        "for (const [name, text] of Object.entries(fields)) await page.fill(`[name=${name}]`, text)", fields=fields)

    def connect(self) -> None:
        self.browser.js("await page.click('.go')")
