# SPDX-License-Identifier: Apache-2.0
"""Measures the time from opening the web UI until it shows its verdict and servers. Needs Chromium and `make web`."""
import pathlib
import statistics
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from lib.browser import Browser, Served  # noqa: E402
from lib.candidate import Candidate, wait_service  # noqa: E402
from p2pos import Cluster, Node, strangers  # noqa: E402

RUNS = 7
MEASURE = """await page.addInitScript(() => new MutationObserver(() => {
    if (document.querySelector('.members tbody tr')) globalThis.shownAt ??= performance.now();
}).observe(document, { childList: true, subtree: true }));
await page.goto(address); await page.waitForSelector('.services tbody tr'); return page.evaluate(() => shownAt)"""


def report(node: Node, title: str) -> None:
    times = []
    for _ in range(RUNS):
        with Served(node) as web, Browser() as browser:
            times.append(browser.js(MEASURE, address=web.address))
    print(f"{title:12} median {statistics.median(times):4.0f} ms, slowest {max(times):4.0f} ms of {RUNS} runs with an empty cache")


def main() -> None:
    with Cluster(3) as cluster:
        cluster.form()
        with Candidate(cluster[1]), Candidate(cluster[2]):
            wait_service([cluster[0]], state="running")
            report(cluster[0], "3 members")
            cluster[0].ctl("member", "add", *strangers(197), "--admin-key", cluster.admin_key, "--yes", "--force")
            report(cluster[0], "200 members")


if __name__ == "__main__":
    main()
