# SPDX-License-Identifier: Apache-2.0
"""A browser's EventSource behind nginx reconnects without losing events (H-04)."""
import json
import os
import re
import unittest

from lib.browser import Browser
from lib.http_api import HELLO, NGINX, Nginx, WithApi
from p2pos import wait_until

LISTEN = f"""
await page.evaluate((token) => {{
    window.seen = []; window.opened = 0;
    const source = new EventSource(`/events?{HELLO}&token=${{token}}`);
    source.addEventListener('open', () => window.opened++);
    for (const type of ['log', 'gap']) source.addEventListener(type, (e) => window.seen.push(e.data));
}}, token);
"""


class Source(WithApi):
    @unittest.skipUnless(os.path.exists(NGINX), "no nginx here: apt install nginx-light")
    def test_h04_an_event_source_reconnects_and_misses_nothing(self) -> None:
        page = "location = /page { default_type text/html; return 200 '<!doctype html><title>events</title>'; }"
        with Nginx(self.cluster.dir, self.api, page) as proxy, Browser() as browser:
            def numbers() -> list[int]:
                seen = [json.loads(text) for text in browser.js("return await page.evaluate(() => window.seen)")]
                self.assertNotIn("gap", [e["type"] for e in seen])
                return [int(m[1]) for e in seen if (m := re.search(r"version=n(\d+):", e["text"]))]

            def opened() -> int:
                return int(browser.js("return await page.evaluate(() => window.opened)"))

            browser.js("await page.goto(url)", url=f"http://127.0.0.1:{proxy.port}/page")
            browser.js(LISTEN, token=self.api.token)
            wait_until("it is open", lambda: opened() == 1)
            self.emit_events(0, 8)
            wait_until("the first ones", lambda: len(numbers()) == 8)
            proxy.stop()
            self.emit_events(8, 800)  # while the browser is disconnected
            proxy.start()
            wait_until("it is open again", lambda: opened() == 2)
            self.emit_events(808, 8)
            wait_until("the last one", lambda: numbers()[-1:] == [815])
            self.assertEqual(numbers(), list(range(816)))
