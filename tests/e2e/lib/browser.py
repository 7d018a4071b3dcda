# SPDX-License-Identifier: Apache-2.0
"""Runs `p2posctl web`, and opens its address in Chromium. Each test gets its own context in one shared Chromium."""
import atexit
import functools
import json
import os
import subprocess
import typing

from p2pos import P2POSCTL, PATIENCE, ROOT, TOOLS_ENV, Failed, Node, strangers


class Served:
    """A running `p2posctl web` that is connected to a node."""

    def __init__(self, node: Node, *args: str, netns: str | None = None) -> None:
        enter = ["ip", "netns", "exec", netns] if netns else []
        self.proc = subprocess.Popen([*enter, P2POSCTL, "--socket", node.socket, "--json", "web", *args], stdout=subprocess.PIPE, text=True)
        assert self.proc.stdout
        reply = json.loads(self.proc.stdout.readline())
        if "error" in reply:
            raise Failed(reply["error"]["message"])
        self.address, self.port = reply["address"], reply["port"]

    def __enter__(self) -> "Served":
        return self

    def __exit__(self, *exc: object) -> None:
        assert self.proc.stdout
        self.proc.terminate()
        self.proc.wait()
        self.proc.stdout.close()


@functools.cache
def start_chromium() -> subprocess.Popen[str]:
    """Starts the driver once per process, because a start costs more than most tests."""
    proc = subprocess.Popen(["node", ROOT / "web/tests/drive.mjs"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                            env={**os.environ, **TOOLS_ENV, "P2POS_PATIENCE": str(PATIENCE)})
    atexit.register(proc.communicate)
    return proc


class Browser:
    """A browser context that runs Playwright code, such as js("await page.click('nav a')"). Only one can be open."""

    def __init__(self) -> None:
        self.proc = start_chromium()
        self.send(True)

    def send(self, line: str | bool) -> typing.Any:
        assert self.proc.stdin and self.proc.stdout
        self.proc.stdin.write(json.dumps(line) + "\n")
        self.proc.stdin.flush()
        answer = json.loads(self.proc.stdout.readline() or '{"error":"no browser: see above"}')
        if "error" in answer:
            raise Failed(f"{line}\n{answer['error']}")
        return answer["ok"]

    def js(self, code: str, **values: object) -> typing.Any:
        """Runs `code` as the body of an async function with page, context, browser and `values`, and returns its
        result.
        """
        return self.send("".join(f"const {name} = {json.dumps(value)};" for name, value in values.items()) + code)

    def go(self, route: str) -> None:
        self.js("await page.evaluate((to) => { location.hash = to }, to)", to=f"#/{route}")

    def pretend_servers(self, count: int) -> None:
        """Adds servers web1 to webCOUNT to each node.status of `p2posctl web`. Every 50th is offline, every 10th has role=db."""
        self.js("""await context.route('**/call', async (route) => {
            if (route.request().postDataJSON().method !== 'node.status') return route.continue();
            const json = await route.fetch().then((r) => r.json()).catch(() => null);
            if (!json) return;
            const { members, cluster } = json.result;
            members.push(...ids.map((peer_id, i) => ({ ...members[1], peer_id, name: `web${i + 1}`, state: (i + 1) % 50 ? 'online' : 'offline',
                tags: { role: (i + 1) % 10 ? 'web' : 'db', zone: `fra${i % 3 + 1}` } })));
            Object.assign(cluster, { members: members.length, online: members.filter((m) => m.state !== 'offline').length, quorum: (members.length >> 1) + 1 });
            Object.assign(cluster, { voters: cluster.members, voters_online: cluster.online });
            const tolerates = cluster.online - cluster.quorum;
            Object.assign(json.result.verdict, { tolerates, tolerance_text: `tolerates ${tolerates} more failures` });
            await route.fulfill({ json }).catch(() => null);
        })""", ids=strangers(count))

    def text(self, selector: str) -> str:
        return str(self.js("return (await page.innerText(selector)).replace(/\\s+/g, ' ')", selector=selector))

    def sees(self, selector: str, text: str) -> None:
        """Waits until an element that matches the selector contains the text."""
        try:
            self.js("await page.locator(selector).filter({ hasText: text }).first().waitFor()", selector=selector, text=text)
        except Failed as e:
            raise Failed(f"no {selector} says {text!r} in: {self.text('body')}") from e

    def check_layout(self, name: str) -> None:
        """Checks that the view fits a phone and a desktop. P2POS_SCREENSHOTS names a directory for pictures of it."""
        for width in 375, 1280:
            used, rows = self.js("""await page.setViewportSize({ width, height: 900 });
                return page.$$eval('nav a', (all) => [
                    Math.max(document.documentElement.scrollWidth, ...all.map((a) => a.getBoundingClientRect().right)),
                    new Set(all.map((a) => a.offsetTop)).size])""", width=width)
            if directory := os.environ.get("P2POS_SCREENSHOTS"):
                self.js("await page.screenshot({ path, fullPage: true })", path=f"{directory}/{name}-{width}.png")
            assert used <= width and rows <= (2 if width == 375 else 1), f"{name} needs {used} of {width} pixels, and {rows} rows of tabs"

    def misses(self, selector: str) -> None:
        """Waits until no element matches the selector."""
        self.js("await page.locator(selector).first().waitFor({ state: 'detached' })", selector=selector)

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, *exc: object) -> None:
        self.send(False)
