# SPDX-License-Identifier: Apache-2.0
"""Takes screenshots of the web UI on three real nodes with supervised services. Needs Chromium, `make web`, and the fonts
Inter and WenQuanYi Micro Hei.

    web_screenshots.py        updates docs/guides/web.png and web-change.png
    web_screenshots.py DIR    also writes every view to DIR, in both themes and at both widths, for review
"""
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from lib.browser import Browser, Served  # noqa: E402
from lib.candidate import wait_service  # noqa: E402
from p2pos import BUILD, P2POSCTL, ROOT, Cluster, Node, wait_until  # noqa: E402

NAMES = ("db1", "db2", "db3")
# The program, for which sleep(1) stands in, and the candidates. The first candidate becomes the holder.
SERVICES = {"db-primary": ("postgres", (1, 2, 0)), "web": ("nginx", (0, 2))}
PHASE_S = 20  # of each phase, so that the availability band has something to show


def supervise(stack: contextlib.ExitStack, node: Node, service: str) -> subprocess.Popen[bytes]:
    proc = stack.enter_context(subprocess.Popen(
        [P2POSCTL, "--socket", node.socket, "service", "run", service, "--term", "3s", "--", SERVICES[service][0], "infinity"],
        env={**os.environ, "PATH": f"{node.dir.parent}:{os.environ['PATH']}"}, stderr=subprocess.DEVNULL))
    stack.callback(proc.send_signal, signal.SIGTERM)
    return proc


def prepare(stack: contextlib.ExitStack, cluster: Cluster) -> None:
    """Starts the services, kills the holder of db-primary, and brings it back as a standby."""
    for node, name in zip(cluster.form(), NAMES):
        node.ctl("config", "set", "node.name", name)
    for service, (program, candidates) in SERVICES.items():
        (cluster.dir / program).write_text('#!/bin/sh\nexec sleep "$@"\n')
        (cluster.dir / program).chmod(0o755)
        for standbys, i in enumerate(candidates):
            supervise(stack, cluster[i], service)
            wait_service([cluster[0]], service, state="running", standbys=standbys)
    time.sleep(PHASE_S)
    cluster[1].kill()
    wait_service([cluster[0]], "db-primary", state="running", holder=cluster[2].peer_id)
    time.sleep(PHASE_S / 2)
    cluster[1].start()
    wait_service([cluster[0]], "db-primary", standbys=2)
    time.sleep(PHASE_S)


def capture(browser: Browser, route: str, path: pathlib.Path, width: int = 1280, theme: str = "light") -> None:
    browser.go(route)
    browser.js("await page.setViewportSize({ width, height: 400 }); await page.emulateMedia({ colorScheme: theme });"
               "await page.waitForSelector('h1'); await page.waitForTimeout(500); await page.screenshot({ path, fullPage: true })",
               width=width, theme=theme, path=str(path))
    if browser.js("return page.evaluate(() => document.documentElement.scrollWidth > innerWidth)"):
        print(f"{path.name} scrolls sideways")


def capture_all(browser: Browser, folder: pathlib.Path, views: dict[str, str]) -> None:
    for name, route in views.items():
        for width in 1280, 375:
            for theme in "light", "dark":
                capture(browser, route, folder / f"{name}-{width}-{theme}.png", width, theme)


def review(browser: Browser, cluster: Cluster, folder: pathlib.Path) -> None:
    first, new = cluster[0], cluster.add()
    new.join(first.json("invite", "--tag", "role=db")["join"])
    new.start()
    wait_until("it requests to join", lambda: first.rpc("member.pending")["pending"])
    capture_all(browser, folder, {
        "cluster": "", "service": "service/db-primary", "move": "move/db-primary", "pause": "pause/web", "drain": f"drain/{first.peer_id}",
        "members": "members", "member": f"member/{cluster[1].peer_id}", "invite": "invite", "reject": f"reject/{new.peer_id}",
        "approve": f"approve/{new.peer_id}", "history": "history", "admins": "admins", "messages": "messages"})
    browser.pretend_servers(197)
    browser.go("")
    browser.sees("main", "of 200")
    capture_all(browser, folder, {"large": ""})
    browser.js("await context.unrouteAll()")
    cluster[2].kill()
    browser.go("")
    browser.sees("h1", "At risk.")
    capture_all(browser, folder, {"amber": "", "why": "why"})
    cluster[1].kill()
    browser.go("")
    browser.sees(".services", "no holder")
    capture_all(browser, folder, {"red": ""})
    browser.js("await page.click('.language')")
    capture_all(browser, folder, {"red-zh": "", "why-zh": "why"})


def main() -> None:
    guides = ROOT / "docs" / "guides"
    with Cluster(3, "prod") as cluster, contextlib.ExitStack() as stack:
        prepare(stack, cluster)
        with Served(cluster[0]) as web, Browser() as browser:
            browser.js("await page.goto(address); await page.waitForSelector('.matrix')", address=web.address)
            capture(browser, "", guides / "web.png")
        with Browser() as browser:
            browser.js("await page.goto(address); await page.fill('textarea', bundle); await page.click('.go'); await page.waitForSelector('.members')",
                       address=(pathlib.Path(BUILD).resolve() / "web" / "index.html").as_uri(),
                       bundle=(cluster[0].dir / "admin" / "admin.bundle").read_text())
            capture(browser, f"remove/{cluster[2].peer_id}", guides / "web-change.png", 1000)
        if sys.argv[1:]:
            with Served(cluster[0]) as web, Browser() as browser:
                browser.js("await page.goto(address); await page.waitForSelector('.matrix')", address=web.address)
                review(browser, cluster, pathlib.Path(sys.argv[1]))


if __name__ == "__main__":
    main()
