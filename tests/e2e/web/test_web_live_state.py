# SPDX-License-Identifier: Apache-2.0
"""The web UI follows the live state: of a service after an operation, and of the membership in its choice of server."""
import unittest

from lib.advice import Console
from lib.browser import Browser, Served
from lib.candidate import Candidate, wait_service
from lib.members import ask_to_join, form_named, list_join_requests, set_name_and_tags
from lib.services import APPLICATION, Service
from lib.static_page import PAGE, make_bundle
from p2pos import Cluster, Node, long_test, strangers, wait_until
from signing import Admin

# Every frame from the page to a server arrives 40 ms late.
DELAY = """const send = WebSocket.prototype.send;
WebSocket.prototype.send = function (data) { const copy = data.slice(); setTimeout(() => this.readyState === 1 && send.call(this, copy), 40); };"""


class WithCluster(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster())
        form_named(self.cluster, 3)
        self.cluster.wait_mesh()
        self.browser = self.enterContext(Browser())

    def connect(self, node: Node) -> None:
        """Opens the page with a bundle that has only the address of `node`."""
        self.bundle = make_bundle(self.cluster[0], node.addr)
        self.browser.js("await page.goto('about:blank'); await page.goto(address); await page.fill('textarea', text); await page.click('.go')",
                        address=PAGE.resolve().as_uri(), text=self.bundle)
        self.browser.sees("header", "connected to")

    def serve(self, node: Node) -> None:
        self.browser.js("await page.goto(address)", address=self.enterContext(Served(node)).address)

    def confirm(self, route: str) -> None:
        self.browser.go(route)
        self.browser.js("await page.click('button.go')")


class Servers(WithCluster):
    def test_the_page_leaves_a_removed_server_and_rolls_back(self) -> None:
        b, (first, second, third) = self.browser, list(self.cluster)
        self.enterContext(Candidate(first, "db", 30000))
        wait_service([third], "db", state="running")
        self.connect(third)
        b.go(f"remove/{third.peer_id}")
        b.js("await page.waitForSelector('button.go'); if (await page.isVisible('.number')) await page.fill('.number', '2'); await page.click('button.go')")
        b.sees("h1", "ams1-a is not a member.")
        b.sees("header", "connected to fra1-")
        b.go("service/db")
        b.sees("h1", "db runs on fra1-a.")
        b.go("history")
        b.js("await page.click('.lists a'); await page.waitForSelector('button.go');"
             "if (await page.isVisible('.number')) await page.fill('.number', '3'); await page.click('button.go')")
        b.sees(".lead", "the snapshot that you signed is now current")
        self.assertIn(third.peer_id, first.members())

        self.connect(first)
        b.go(f"demote/{second.peer_id}")
        b.sees("h1", "Make fra1-b a non-voting member?")
        first.ctl("member", "remove", second.peer_id, "--admin-key", self.cluster.admin_key, "--yes", "--force")
        b.sees("h1", "fra1-b is not a member.")
        self.connect(second)
        b.misses("header:has-text('fra1-b')")
        b.sees("h1", "Service db")

    @long_test
    def test_the_page_returns_to_servers_that_it_saw_offline(self) -> None:
        b, (first, second, third) = self.browser, list(self.cluster)
        self.connect(first)
        b.sees(".lead", "All 3 members are online")
        for node, text in (third, "2 of 3 members are online"), (second, "Only 1 of 3 members is online"):
            node.stop()
            b.sees(".lead", text)
        first.stop()
        b.sees("h1", "Cannot connect to any server")
        second.start()
        third.start()
        b.sees(".lead", "2 of 3 members are online")

    def test_one_of_two_tabs_is_told_that_the_key_is_in_use(self) -> None:
        # The server keeps the first tab only if that answers its ping in time, and the loser would use any other server.
        for node in self.cluster.nodes[1:]:
            node.stop()
        self.connect(self.cluster[0])
        shown = self.browser.js("""const tab = await context.newPage();
            await tab.goto(address); await tab.fill('textarea', text); await tab.click('.go');
            return Promise.any([tab.locator('.missed'), page.getByText('in use in another tab')].map((l) => l.first().innerText()))""",
                                address=PAGE.resolve().as_uri(), text=self.bundle)
        self.assertIn("in use in another tab", shown)

    @long_test
    def test_other_servers_are_drained_and_reject_a_request_over_a_slow_link(self) -> None:
        b, (first, second, _) = self.browser, list(self.cluster)
        b.js("await page.addInitScript(script)", script=DELAY)
        self.connect(first)
        b.go(f"drain/{second.peer_id}")
        # The click comes while a poll connects to the same server.
        b.js("await page.waitForSelector('button.go:enabled'); await page.waitForEvent('websocket'); await page.$eval('button.go', (e) => e.click())")
        b.sees("h1", "fra1-b is drained. It is safe to stop.")
        b.go("")
        b.sees("h2 small", "merged from 3 servers")
        b.sees(".events li", "fra1-b was drained")
        self.assertEqual(b.text(".events").count("was drained"), 1)

        new = ask_to_join(self.cluster, "web9")
        for node in self.cluster.nodes[1:3]:
            new.ctl("peer", "connect", node.addr, check=False)
        wait_until("all list it", lambda: all(list_join_requests(n) for n in self.cluster.nodes[:3]))
        self.confirm(f"reject/{new.peer_id}")
        b.sees("h1", "was rejected.")
        b.misses(".command")
        self.assertEqual([list_join_requests(n) for n in self.cluster.nodes[:3]], [{}] * 3)

        second.stop()
        b.go("members")
        b.sees("tr:has-text('fra1-b') .seen", "drained, offline")

    @long_test
    def test_the_history_marks_an_invalidated_snapshot(self) -> None:
        b, first, console = self.browser, self.cluster[0], Console(self.cluster[0])
        console.type("p2posctl admin new --cluster demo --system-key @system.key --out bob")
        console.type(f"p2posctl member add {strangers(1)[0]} --admin-key @bob/admin.key --force")
        self.connect(first)
        b.go(f"revoke/{Admin(console.dir / 'bob').peer_id}")
        b.js("await page.selectOption('select', { index: 1 }); await page.fill('[name=system-key]', key); await page.click('.go')",
             key=(console.dir / "system.key").read_text())
        b.sees("h1", "is revoked.")
        b.go("history")
        b.sees(".invalid", "+12D3")
        b.sees(".invalid", "invalidated")
        b.misses(".invalid a")
        b.sees("tr:has-text('current')", "+fra1-b")
        self.assertNotIn("−", b.text(".lists"))
        b.check_layout("history-invalidated")
        b.go("new-admin")
        b.js("await page.fill('.number', '0')")
        b.sees("[role=alert]", "from 1 to 9999")


class Operations(WithCluster):
    def test_a_failed_move_and_a_failed_restart_are_shown(self) -> None:
        b, (witness, first, second) = self.browser, list(self.cluster)
        s = Service(self, "app")
        s.add(first, "running", command="test -e {dir}/broken && exit 1; " + APPLICATION)
        s.add(second, "standby", command="exit 1")
        self.serve(witness)
        self.confirm(f"move/app/{second.peer_id}")
        b.sees("[role=alert]", "ams1-a")
        b.sees("h1", "app runs on fra1-b.")
        b.sees("[role=alert]", "ams1-a")
        b.misses("button.go")
        b.check_layout("move-failed")

        (s.dir / "broken").touch()
        self.confirm("restart/app")
        b.sees("h1 .critical", "Down.")
        b.check_layout("restart-failed")

    @long_test
    def test_long_names_fit_a_phone(self) -> None:
        b, (witness, first, second) = self.browser, list(self.cluster)
        set_name_and_tags(first, witness, "a-long-hostname-in-the-frankfurt-datacenter")
        for standbys, node in enumerate((first, second)):
            self.enterContext(Candidate(node, "orders", 30000))
            wait_service([witness], "orders", state="running", standbys=standbys)
        self.serve(witness)
        for route, table in ("", ".services"), ("service/orders", ".last-run"), ("history", ".lists .whole"):
            b.go(route)
            b.js("await page.waitForSelector(table)", table=table)
            b.check_layout(f"long-{route.partition('/')[0]}")
