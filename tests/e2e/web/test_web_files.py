# SPDX-License-Identifier: Apache-2.0
"""Downloads and previews of received files on the page of `p2posctl web`."""
import base64
import hmac
import http.client
import io
import json
import os
import pathlib
import struct
import tarfile
import typing
import unittest

from lib.browser import Browser, Served
from lib.homes import start_home
from p2pos import Cluster, Node, free_port, long_test, wait_until

SCRIPT = b"<script>localStorage.ran = 1</script>"
SVG = b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">' + SCRIPT + b"</svg>"
GIF = b"GIF89a\1\0\1\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\1\0\1\0\0\2\2D\1\0;"
BMP = b"BM" + struct.pack("<IIIIiiHH", 58, 0, 54, 40, 1, 1, 1, 24) + bytes(28)
DRAW = """return page.evaluate((type) => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 900, height: 500 }), pen = canvas.getContext('2d');
    for (let i = 0; i < 9; i++) { pen.fillStyle = `hsl(${40 * i} 50% 60%)`; pen.fillRect(100 * i, 0, 100, 500); }
    return canvas.toDataURL(type).split(',')[1];
}, type)"""


class Files(unittest.TestCase):
    alice: Node
    bob: Node

    @classmethod
    def setUpClass(cls) -> None:
        homes = cls.enterClassContext(Cluster())
        cls.alice, cls.bob = start_home(homes, file={"accept": "contacts", "reserve": 0}), start_home(homes)
        cls.alice.ctl("contact", "add", cls.bob.addr, "--name", "bob")
        cls.bob.ctl("contact", "add", cls.alice.addr, "--name", "alice")
        (cls.bob.dir / "out").mkdir()

    def setUp(self) -> None:
        self.web, self.key = self.enterContext(Served(self.alice)), ""

    def send(self, name: str, data: bytes | None = None) -> int:
        """Returns the number of the offer at the recipient."""
        if data is not None:
            (self.bob.dir / "out" / name).write_bytes(data)
        self.bob.ctl("file", "send", self.bob.dir / "out" / name, "alice")
        return int(self.alice.ask("file.list")["messages"][0]["number"])

    def request(self, path: str, body: str | None = None) -> http.client.HTTPResponse:
        conn = http.client.HTTPConnection("127.0.0.1", self.web.port)
        headers = {"Origin": f"http://127.0.0.1:{self.web.port}", "Authorization": f"Bearer {self.key}"}
        conn.request("POST" if body else "GET", path, body, headers if body else {})
        return self.enterContext(conn.getresponse())

    def log_in(self) -> None:
        self.key = self.request("/open", self.web.address[-32:]).read().decode()

    def ask_link(self, number: int) -> typing.Any:
        """Returns the path, or the reason of the refusal."""
        reply = json.load(self.request("/link", str(number)))
        return reply["result"]["path"] if "result" in reply else reply["error"]["data"]["reason"]

    def test_a_browser_shows_pictures_downloads_everything_and_runs_nothing(self) -> None:
        b = self.enterContext(Browser())
        png, jpeg, webp = (base64.b64decode(b.js(DRAW, type=f"image/{kind}")) for kind in ("png", "jpeg", "webp"))
        pictures = {"photo.txt": png, "b.webp": webp, "both.html": GIF + SCRIPT, "c.bmp": BMP, "海边; 100%.jpg": jpeg}
        others = {"page.html": SCRIPT, "drawing.svg": SVG, "false.png": SVG, "cut.png": png[:8] + SCRIPT, "empty.txt": b""}
        files = others | pictures
        for name, data in files.items():
            self.send(name, data)
        b.js("await page.goto(address)", address=self.web.address)
        b.sees("nav [aria-current]", "Contacts")
        b.go(f"talk/{self.bob.peer_id}")
        shown = "return page.$$eval('img:not([hidden])', (all) => all.map((image) => image.alt))"
        wait_until("only the pictures are shown", lambda: b.js(shown) == list(pictures), pause=0.3)
        b.js("""await page.waitForFunction((p) => p.scrollTop > 0 && p.scrollHeight - p.scrollTop - p.clientHeight < 2,
            await page.$('.pane'))""")
        for name in "海边; 100%.jpg", "both.html", "page.html", "drawing.svg", "empty.txt":
            data = files[name]
            saved = b.js("""const started = page.waitForEvent('download');
                await page.locator('.pane li', { hasText: name }).getByText('Download').click();
                const file = await started;
                return { name: file.suggestedFilename(), path: await file.path(), url: file.url() }""", name=name)
            self.assertEqual((saved["name"], pathlib.Path(saved["path"]).read_bytes()), (name, data))
            if SCRIPT in data:  # as if the link were pasted into the address bar
                opened = b.js("""const [, result] = await Promise.all([
                    page.waitForEvent('download'), page.goto(url).then(() => 'a page', (e) => e.message)]);
                    return result""", url=saved["url"])
                self.assertRegex(opened, "Download is starting|ERR_ABORTED")
        self.assertEqual(b.js(shown), list(pictures))
        self.assertEqual(b.js("return page.evaluate(() => localStorage.length)"), 0)

        (self.alice.dir / "inbox/page.html").unlink()
        b.js("await page.locator('.pane li', { hasText: 'page.html' }).getByText('Download').click()")
        b.sees("[role=alert]", "no longer in the inbox")
        for view in f"talk/{self.bob.peer_id}", "messages":
            b.go(view)
            b.sees(".files button" if view == "messages" else ".pane button", "Download")
            b.check_layout(f"files-{view[:4]}")

        b.go(f"talk/{self.bob.peer_id}")
        b.js("await page.setInputFiles('[type=file]', path)", path=str(self.bob.dir / "out/photo.txt"))
        offers = wait_until("it is offered", lambda: [m for m in self.bob.ask("file.list")["messages"] if m["direction"] == "in"])
        self.bob.ctl("file", "accept", offers[0]["id"])
        spool = self.alice.dir / "files"
        wait_until("only the copy of the picture is left", lambda: [p.suffix for p in spool.iterdir()] == [".picture"])
        b.js("await page.reload(); await page.waitForSelector('.pane li:last-child img[alt=\"photo.txt\"]')")
        b.js("await page.click('text=Delete…')")
        b.check_layout("sent-picture")
        b.js("await page.click('text=Delete conversation')")
        b.misses(".pane")
        self.assertEqual(self.alice.ask("msg.talks")["talks"], [])
        self.assertEqual((self.alice.dir / "inbox/photo.txt").read_bytes(), png)
        wait_until("the copy is deleted", lambda: not list(spool.iterdir()))
        b.js("await page.click('nav a')")
        b.sees("main", "not a member of a cluster")

    def test_a_download_has_the_offered_content_or_fails(self) -> None:
        self.log_in()
        first, second = self.send("note", b"one"), self.send("note", b"two")
        links = [self.ask_link(first), self.ask_link(second)]
        self.assertEqual([self.request(link).read() for link in links], [b"one", b"two"])
        head = self.request(self.ask_link(self.send('a"b.html', SCRIPT))).headers
        self.assertEqual((head["Content-Type"], head["X-Content-Type-Options"]), ("application/octet-stream", "nosniff"))
        self.assertEqual((head.get_content_disposition(), head.get_filename()), ("attachment", 'a"b.html'))
        self.assertIn("sandbox;", head["Content-Security-Policy"])
        self.assertEqual(self.request(self.ask_link(self.send("a", b"\0\0\0\x1cftypavif"))).headers["Content-Type"], "image/avif")
        stored = self.alice.dir / "inbox/note"
        stored.write_bytes(b"new")
        self.assertRaises(http.client.IncompleteRead, self.request(links[0]).read)
        self.assertEqual({self.ask_link(n) for n in (first, 0, -1, second + 1000, 1 << 70)}, {"not_found"})
        stored.unlink()
        stored.symlink_to("note.2")
        self.assertEqual(self.request(links[0]).status, 404)

        (self.bob.dir / "out/album/2026").mkdir(parents=True)
        (self.bob.dir / "out/album/2026/a").write_text("text")
        with tarfile.open(fileobj=io.BytesIO(self.request(self.ask_link(self.send("album"))).read())) as archive:
            self.assertEqual(archive.getnames(), ["2026", "2026/a"])

    def test_a_link_needs_the_session_and_expires(self) -> None:
        number = self.send("secret", b"secret")
        self.assertEqual(self.request("/link", str(number)).status, 403)
        self.log_in()

        def sign(expires_ms: int) -> str:
            link = struct.pack("3q", number, 1, expires_ms)
            return "/file/" + (link + hmac.digest(self.key.encode(), link, "sha512")[:32]).hex()
        self.assertEqual([self.request(sign(ms)).status for ms in (1 << 60, 1)], [200, 403])
        link = self.ask_link(number)
        for at in range(len("/file/"), len(link)):
            self.assertEqual(self.request(link[:at] + "01"[link[at] == "0"] + link[at + 1:]).status, 403)
        self.web = self.enterContext(Served(self.alice, "--read-only", str(self.alice.dir / "token"), "--port", str(free_port())))
        self.key = self.web.address[-32:]
        self.assertEqual([self.request("/link", str(number)).status, self.request(sign(1 << 60)).status], [404, 404])

    @long_test
    def test_stalled_downloads_are_limited_and_block_nothing(self) -> None:
        self.log_in()
        data = os.urandom(24_000_000)  # more than the socket buffers hold
        number = self.send("large", data)
        link = self.ask_link(number)
        stalled = [wait_until("a download", lambda: (r := self.request(link)).status == 200 and r) for _ in range(8)]
        self.assertEqual((self.request(link).status, self.ask_link(number)), (503, "busy"))
        self.assertIn("result", json.load(self.request("/call", '{"jsonrpc":"2.0","id":1,"method":"node.status"}')))
        stalled.pop().close()
        wait_until("there is room again", lambda: self.ask_link(number) != "busy")
        self.assertTrue(stalled[0].read() == data)
