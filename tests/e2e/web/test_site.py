# SPDX-License-Identifier: Apache-2.0
"""The manual as `make site` builds it, opened from the file system as a reader would."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from lib.browser import Browser
from p2pos import ROOT

SITE = ROOT / "build/site"
FIRST_RESULTS = 3
# What a reader types, and words of the answer. A section among the first results must contain them all.
QUESTIONS = {
    ("bootstrap with DNS", "dns", "dnsaddr records"): ("bootstrap records",),
    ("add a server", "add a fourth server", "How do I add a node?"): ("member approve",),
    ("call the API from Python", "python"): ("socket.AF_UNIX",),
    ("rotate an admin key", "key rotation"): ("admin rotate", "admin revoke"),
    ("uninstall", "how to uninstall p2pos"): ("install.sh --uninstall",),
    ("upgrade", "upgrading the cluster"): ("can upgrade", "install.sh"),
    ("which ports", "firewall"): ("4100", "UDP", "TCP"),
    ("back up", "backup"): ("node backup",),
    ("provision by script", "provisioning"): ("p2posctl invite", "member approve"),
    ("why degraded", "node is degraded"): ("p2posctl explain",),
}
READ_SECTION = """return page.$eval(':target', (heading) => {
    let text = '';
    for (let e = heading.nextElementSibling; e && !/^H[1-6]/.test(e.tagName); e = e.nextElementSibling) text += e.innerText;
    return text;
})"""


class Reader(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        subprocess.run(["make", "-s", "site"], cwd=ROOT, check=True)

    def setUp(self) -> None:
        self.browser = self.enterContext(Browser())
        self.browser.js("""globalThis.wrong = [];
            await context.route(/^(?!file:)/, (route) => { wrong.push(route.request().url()); return route.abort() });
            context.on('requestfailed', (request) => request.failure().errorText.includes('ABORTED') || wrong.push(request.url()));
            context.on('weberror', (e) => wrong.push(e.error().message));
            await page.goto(url)""", url=(SITE / "index.html").as_uri())

    def tearDown(self) -> None:
        self.assertEqual(self.browser.js("return wrong"), [], "a request to a host, a missing file or a failing script")

    def open_search(self, query: str) -> None:
        self.browser.js("await page.fill('nav [name=q]', query); await page.keyboard.press('Enter');"
                        "await page.waitForSelector('#results article')", query=query)

    def search(self, query: str) -> list[str]:
        return list(self.browser.js("await page.fill('#query', query);"
                                    "return page.$$eval('#results a', (all) => all.map((a) => a.href))", query=query))

    def test_one_search_answers_each_of_ten_questions(self) -> None:
        self.open_search("uninstall")
        found = {query: self.search(query) for queries in QUESTIONS for query in queries}
        texts: dict[str, str] = {}

        def read(url: str) -> str:
            if url not in texts:
                texts[url] = self.browser.js(f"await page.goto(url); {READ_SECTION}", url=url)
            return texts[url]
        for queries, answer in QUESTIONS.items():
            for query in queries:
                with self.subTest(query):
                    first = found[query][:FIRST_RESULTS]
                    self.assertTrue(any(all(words in read(url) for words in answer) for url in first), first)
                    self.assertRegex(first[0], "/docs/(start|concepts|guides|reference/(operator|json-rpc))")

    def test_the_reference_and_the_internals_can_be_found(self) -> None:
        self.open_search("node.health")
        self.assertIn("rpc-methods.html#nodehealth", " ".join(self.search("node.health")[:FIRST_RESULTS]))
        self.assertIn("internals/", self.search("yamux")[0])

    def test_any_text_is_a_valid_query(self) -> None:
        self.open_search("<img src=x> --admin-key: title:x ^ ~ +")
        for query in "", "*", "...", "zzzzqq":
            self.assertEqual((self.search(query), self.browser.text("#results")), ([], "No results."))

    def test_the_navigation_has_every_page(self) -> None:
        links = self.browser.js("return page.$$eval('nav a', (all) => all.map((a) => a.getAttribute('href')))")
        pages = {str(page.relative_to(ROOT).with_suffix(".html")) for page in ROOT.glob("docs/*/*.md")}
        self.assertEqual(pages - set(links), set())

    def test_pages_fit_a_phone_and_show_their_pictures(self) -> None:
        for name in "index", "docs/start/tasks", "docs/concepts/quorum", "docs/concepts/fencing", "docs/guides/services":
            with self.subTest(name):
                width, broken = self.browser.js("""await page.setViewportSize({ width: 375, height: 800 }); await page.goto(url);
                    return page.evaluate(() => [document.documentElement.scrollWidth,
                        [...document.images].filter((image) => !image.naturalWidth || !image.alt).map((image) => image.src)])""",
                                                url=(SITE / f"{name}.html").as_uri())
                self.assertEqual((width, broken), (375, []))


class Build(unittest.TestCase):
    """Builds a manual of one guide."""

    def build(self, guide: str, index: str = "[guide](guides/nat.md)") -> tuple[int, str]:
        """Returns the exit code, and the guide as HTML or the errors."""
        subprocess.run(["make", "-s", "site-tools"], cwd=ROOT, check=True)
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "packaging/site", root / "packaging/site")
        (root / "docs/guides").mkdir(parents=True)
        for name, text in {"README.md": "[manual](docs/README.md)", "docs/README.md": f"## Guides\n\n| {index} |\n",
                           "docs/guides/nat.md": guide, "main.c": "a < b"}.items():
            (root / name).write_text(text)
        result = subprocess.run([sys.executable, "-m", "mkdocs", "build", "-f", "packaging/site/mkdocs.yml", "-d", root / "site"],
                                cwd=root, env={**os.environ, "PYTHONPATH": str(ROOT / "build/mkdocs")}, capture_output=True,
                                text=True, check=False)
        pages = ("docs/guides/nat.html", "main.c.html")
        return result.returncode, result.stderr if result.returncode else "".join((root / "site" / p).read_text() for p in pages)

    def test_anchors_are_those_of_github_and_a_source_file_gets_a_page(self) -> None:
        code, html = self.build("# Guide\n\n## 1. Use `a.b_c` - or [x](../../main.c)?\n\n## can restart|upgrade\n\n## Guide\n")
        self.assertEqual(code, 0, html)
        for part in ('id="1-use-ab_c---or-x"', 'id="can-restartupgrade"', 'id="guide-1"', 'href="../../main.c.html"', "a &lt; b"):
            self.assertIn(part, html)

    def test_a_dead_link_fails_the_build(self) -> None:
        code, errors = self.build("[page](proxy.md), [file](../../gone.c), [heading](../README.md#gone), [folder](gone/)")
        self.assertNotEqual(code, 0)
        for link in "proxy.md", "../../gone.c", "../README.md#gone", "gone/":
            self.assertRegex(errors, f"WARNING .*'{link}'")

    def test_a_page_that_the_index_omits_fails_the_build(self) -> None:
        code, errors = self.build("# Guide", index="nothing")
        self.assertNotEqual(code, 0)
        self.assertIn("do not list docs/guides/nat.md", errors)
