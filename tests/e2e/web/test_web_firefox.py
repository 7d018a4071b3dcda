# SPDX-License-Identifier: Apache-2.0
"""The web UI in Firefox: from `p2posctl web`, from a file, and under the unit p2pos-web."""
import os
import pathlib
import tempfile
import unittest

from lib.abilities import needs_programs
from lib.browser import Served
from lib.containers import Container, install_into
from lib.firefox import ENTER, Firefox
from lib.members import ask_to_join, set_name_and_tags
from p2pos import ROOT, Cluster, Net, long_test, run

PAGE = pathlib.Path(os.environ["P2POS_WEB_DIR"]) / "index.html"
GIF = b"GIF89a\1\0\1\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\1\0\1\0\0\2\2D\1\0;"


@long_test
@needs_programs("firefox-esr", "certutil")
class Servers(unittest.TestCase):
    """Three members, a spare host, and a browser on the first member."""

    def setUp(self) -> None:
        self.net = self.enterContext(Net(4))
        self.cluster = self.enterContext(Cluster(3, hosts=self.net.hosts, netns=self.net.names)).form()
        for number, node in enumerate(self.cluster, 1):
            set_name_and_tags(node, self.cluster[0], f"web{number}")
        self.cluster.wait_mesh()
        self.browser = self.enterContext(Firefox(self.net.names[0]))

    def test_the_local_page_shows_every_tab_drains_its_server_and_sends_messages(self) -> None:
        b, (first, second, _) = self.browser, self.cluster
        b.open(self.enterContext(Served(first, netns=first.netns)).address)
        b.sees(".lead", "All 3 members are online")
        for tab in b.js("return [...document.querySelectorAll('nav a')].map((a) => a.getAttribute('href'))"):
            b.click(f"nav a[href='{tab}']")
            b.sees(f"nav a[href='{tab}'][aria-current]")
            b.sees("main h1")
        self.assertEqual(b.list_errors(), [])

        b.reload()  # the address works once, so this needs the session key in the history entry
        b.click("nav a", "Members")
        b.click("[aria-label='Drain… web1']")
        b.click(".go")
        b.sees("h1", "web1 is drained. It is safe to stop.")
        self.assertTrue(first.status()["node"]["drained_at"])

        b.js("location.hash = arguments[0]", f"#/talk/{second.peer_id}")
        b.fill("textarea", f"你好, web2{ENTER}")
        b.sees(".pane li", "delivered")
        self.assertEqual([m["preview"] for m in second.rpc("msg.list", talk=True)["messages"]], ["你好, web2"])
        (second.dir / "dot.gif").write_bytes(GIF)
        second.ctl("file", "send", second.dir / "dot.gif", first.peer_id)
        b.wait_for("the preview", lambda: b.js("return document.querySelector('.pane img')?.naturalWidth"))
        b.click(".pane button", "Download")
        b.wait_for_download("dot.gif", GIF)
        self.assertEqual(b.list_errors(), [])

    def test_the_page_from_a_file_decrypts_a_bundle_and_signs_a_change(self) -> None:
        b, first = self.browser, self.cluster[0]
        new = ask_to_join(self.cluster, "web4", host=self.net.hosts[3], netns=self.net.names[3])
        passphrase, bundle = first.dir / "passphrase", first.dir / "laptop.bundle"
        passphrase.write_text("four words of it\n")
        first.ctl("admin", "bundle", "--admin-key", self.cluster.admin_key, "--bootstrap", first.addr,
                  "--passphrase", f"@{passphrase}", "--out", bundle)
        b.open(PAGE.as_uri())
        b.choose_file(bundle)
        b.fill(".secret", f"four words of it{ENTER}")
        b.sees("h1", "Open demo?")
        b.click(".go")
        b.sees("header", "via libp2p")
        b.click(".ask a")
        b.sees("dd", new.peer_id)
        b.click(".go")
        b.sees("h1", "is a member.")
        new.wait_state("healthy")
        self.assertEqual(b.list_errors(), [])


@long_test
@needs_programs("firefox-esr", "certutil")
class Unit(unittest.TestCase):
    """The read-only address of docs/guides/web.md, with the shipped units and their sandbox."""

    def read_address(self, server: Container) -> str:
        server.wait("curl -sf http://127.0.0.1:4180/ >/dev/null")
        return f"http://127.0.0.1:4180/?token={server.do('cat /var/lib/p2pos-web/token').strip()}"

    def test_an_open_page_follows_restarts_and_ends_with_its_token(self) -> None:
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-web-")))
        run(["make", "-s", "-C", ROOT, "install-web", f"DESTDIR={tmp}", "PREFIX=/usr/local"])
        net = self.enterContext(Net(1))
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", install_into(tmp)))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && p2posctl init --cluster demo")
        server.do("systemctl enable --now p2posd p2pos-web")
        b = self.enterContext(Firefox(net.names[0]))
        b.open(self.read_address(server))
        b.sees("header .badge", "read-only")
        b.click("nav a", "Members")
        b.sees("main tr", "web1")
        self.assertEqual(b.js("return document.querySelectorAll('a.button').length"), 0)

        for unit in "p2posd", "p2pos-web":
            server.do(f"systemctl stop {unit}")
            b.sees("[role=alert]")
            server.do(f"systemctl start {unit}")
            server.wait(f"p2posctl config set node.name after-{unit}")
            b.sees("main tr", f"after-{unit}")
        self.assertEqual(b.list_errors(), [])

        server.do("rm /var/lib/p2pos-web/token && systemctl restart p2pos-web")
        b.sees("[role=alert]", "token")
        b.open(self.read_address(server))
        b.sees("header", "after-p2pos-web")
