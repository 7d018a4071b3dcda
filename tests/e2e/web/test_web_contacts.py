# SPDX-License-Identifier: Apache-2.0
"""Contacts and bootstrap entries on the page of `p2posctl web`. Two people use two browser contexts."""
import typing
import unittest

from lib.advice import Console
from lib.browser import Browser, Served
from lib.homes import start_home
from p2pos import Cluster, Node, free_port, strangers, wait_until

MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"


class Person(Browser):
    """A further context of an open browser, with the page of one node."""

    def __init__(self, browser: Browser, name: str, web: Served) -> None:
        self.proc, self.name = browser.proc, name
        browser.js("""const own = await browser.newContext({ viewport: { width: 1280, height: 700 }, locale: 'en-GB' });
            own.setDefaultTimeout(1000 * Number(process.env.P2POS_PATIENCE));
            const tab = globalThis[name] = await own.newPage();
            tab.wrong = [];
            tab.on('console', (m) => tab.wrong.push(m.text())).on('pageerror', (e) => tab.wrong.push(e.message));
            await tab.goto(address);
            await tab.click('nav a:has-text("Contacts")')""", name=name, address=web.address)

    def js(self, code: str, **values: object) -> typing.Any:
        return super().js(f"page = globalThis.{self.name}; {code}", **values)

    def click(self, selector: str) -> None:
        self.js("await page.click(selector)", selector=selector)

    def fill(self, selector: str, text: str) -> None:
        self.js("await page.fill(selector, text)", selector=selector, text=text)

    def __exit__(self, *exc: object) -> None:
        wrong = self.js("await page.context().close(); return page.wrong")
        assert not wrong, wrong


class Contacts(unittest.TestCase):
    def setUp(self) -> None:
        self.homes = self.enterContext(Cluster())
        self.browser = self.enterContext(Browser())

    def open(self, name: str, node: Node) -> Person:
        return self.enterContext(Person(self.browser, name, self.enterContext(Served(node))))

    def test_two_people_become_contacts(self) -> None:
        relay = start_home(self.homes, relay={"clients": 8})
        a, b, c = start_home(self.homes, relay={"via": [relay.addr]}), start_home(self.homes), start_home(self.homes)
        alice, bob = self.open("alice", a), self.open("bob", b)
        alice.sees("h1", "No contacts yet.")
        wait_until("it has a reservation", lambda: "/p2p-circuit/" in a.json("node", "id", "--share")["address"])
        alice.click("text=Invite a contact…")
        alice.fill("[name=own]", "alice")
        Console(a).type(alice.text(".command code"))
        alice.click("text=Create invitation")
        alice.sees("[role=alert]", "The relay in relay.via has a private address.")
        alice.check_layout("invitation")
        invitation = alice.text(".command code")

        bob.click("text=Accept an invitation…")
        bob.fill("[name=own]", "小明")
        bob.fill("textarea", invitation[:-8])
        bob.click("button.go")
        bob.sees("[role=alert]", "the invitation is incomplete or damaged")
        bob.fill("textarea", f"p2posctl contact accept --as NAME {invitation}\nAlice")
        bob.check_layout("accept")
        accept = bob.text(".command code")
        bob.click("button.go")
        bob.sees("h1", "alice is now a contact.")
        bob.check_layout("accepted")
        Console(b).type(bob.text(".command code"))
        self.assertEqual(b.config["relay"]["via"], [relay.addr])
        alice.click("text=Back to contacts")
        alice.sees("h1", "1 of 1 contact is online.")

        # The first file waits, and both people see that.
        bob.click("text=Write a message")
        bob.js("await page.fill('textarea', text); await page.press('textarea', 'Enter')", text=MARKUP)
        bob.js("await page.setInputFiles('[type=file]', { name: '<b>photo.jpg', mimeType: '', buffer: Buffer.from('x') })")
        bob.sees(".pane li", "waiting for the recipient; the offer expires on")
        bob.check_layout("sent")
        alice.click("nav a:has-text('Messages')")
        alice.sees(".offers", "小明 offers <b>photo.jpg")
        self.assertEqual(alice.text("nav .count"), "2")
        alice.check_layout("offer")
        alice.click(".offers >> text=Accept")
        bob.sees(".pane li", "transferred")
        self.assertEqual((a.dir / "inbox" / "<b>photo.jpg").read_text(), "x")
        bob.js("await page.setInputFiles('[type=file]', { name: 'same.jpg', mimeType: '', buffer: Buffer.from('x') })")
        bob.sees(".pane li:has-text('same.jpg')", "waiting for the recipient")

        # The used invitation makes a request, under a name that is taken.
        self.assertIn("Your request waits", Console(c).type(accept, check=False).out)
        alice.click("nav a:has-text('Contacts')")
        alice.sees(".request", c.json("node", "id", "--share")["words"])
        alice.click(".request button:text-is('Accept')")
        alice.sees("[role=alert]", "Choose another name")
        alice.check_layout("request")
        alice.fill(".request input", "carol")
        alice.click(".request button:text-is('Accept')")
        alice.sees("h1", "2 of 2 contacts are online.")
        alice.click("text=Revoke all invitations")
        alice.misses("text=Revoke all invitations")
        self.assertIsNone(a.json("contact", "requests")["open_until"])

        a.ctl("contact", "add", c.peer_id, "--notes", MARKUP)
        c.stop()
        alice.sees("tr:has-text('carol')", "offline")
        alice.fill("[type=search]", "ONERROR")
        alice.sees("tbody:not(:has-text('小明'))", MARKUP)
        alice.fill("[type=search]", "")

        bob.click("nav a:has-text('Contacts')")
        alice.click("[aria-label='Block… 小明']")
        alice.check_layout("block")
        block = alice.text("[role=alertdialog] code")
        alice.click("text=Block now")
        alice.sees("tr:has-text('小明')", "blocked")
        bob.sees("h1", "0 of 1 contact is online.")
        self.assertEqual(Console(a).type(block).out, "nothing to change\n")
        alice.click("[aria-label='Unblock… 小明']")
        alice.click("text=Unblock now")
        bob.sees("h1", "1 of 1 contact is online.")

        a.ctl("contact", "block", strangers(1)[0])
        alice.click(".language")
        alice.sees("tr", "不是联系人")
        alice.click("[aria-label='删除… carol']")
        alice.check_layout("chinese")
        alice.click("text=立即删除")
        alice.sees("h1", "1 位联系人中有 1 位在线。")
        alice.click("text=取消屏蔽…")
        alice.sees("[role=alertdialog]", "不会成为联系人")
        alice.click("text=立即取消屏蔽")
        alice.misses("text=不是联系人")
        self.assertEqual([x["name"] for x in a.json("contact", "list")["contacts"]], ["小明"])

    def test_the_requester_sees_that_it_was_accepted(self) -> None:
        a, b = start_home(self.homes), start_home(self.homes)
        invitation = a.json("contact", "invite", "--as", "alice")["invitation"]
        start_home(self.homes).ctl("contact", "accept", invitation, "--as", "carol")
        bob = self.open("bob", b)
        bob.click("text=Accept an invitation…")
        bob.fill("[name=own]", "Bob!")
        self.assertTrue(bob.js("return page.$eval('[name=own]', (field) => field.validity.patternMismatch)"))
        bob.fill("[name=own]", "Bob Smith")
        bob.fill("textarea", invitation)
        bob.click("button.go")
        bob.sees("h1", "Your request waits")
        self.assertEqual(a.json("contact", "accept", b.peer_id)["contact"]["name"], "Bob-Smith")
        bob.sees("h1", "alice is now a contact.")

        bob.click("text=Back to contacts")
        bob.click("text=Rename…")
        bob.fill(".ask input", "Alice Jones")
        bob.check_layout("rename")
        bob.js("await page.press('.ask input', 'Enter')")
        bob.sees("th", "Alice-Jones")
        bob.click("text=Rename…")
        bob.fill(".ask input", "艾丽丝")
        Console(b).type(bob.text(".ask code"))
        bob.sees("th", "艾丽丝")

    def test_a_group_of_contacts_shows_what_became_of_a_file(self) -> None:
        a, b, c = (start_home(self.homes) for _ in range(3))
        for name, other in ("bob", b), ("carol", c):
            a.ctl("contact", "add", other.addr, "--name", name)
            other.ctl("contact", "add", a.addr, "--name", "alice")
        alice, bob = self.open("alice", a), self.open("bob", b)
        bob.click("nav a:has-text('Messages')")
        alice.click("nav a:has-text('Messages')")
        alice.click("text=New group…")
        alice.fill("#name", "family")
        alice.click("label:has-text('bob')")
        alice.click("label:has-text('carol')")
        alice.check_layout("new-group")
        alice.click("text=Create group")
        bob.click("th >> text=%family")
        bob.sees(".lead", "~carol")

        def offer(name: str) -> None:
            alice.js("await page.setInputFiles('[type=file]', { name, mimeType: '', buffer: Buffer.from(name) })", name=name)
        offer("plan.txt")
        alice.sees(".pane li small", "offered")
        bob.click("text=Decline")
        bob.sees(".pane li", "not transferred: the recipient declined it")
        c.ctl("file", "accept", wait_until("the offer", lambda: c.ask("file.list")["messages"])[0]["id"])
        alice.sees(".pane li", "1 transferred, 1 not transferred (bob: the recipient declined it)")
        offer("mistake.txt")
        bob.sees(".pane li", "mistake.txt")
        alice.click(".pane >> text=Stop")
        bob.sees(".pane li", "not transferred: the sender cancelled it")
        bob.misses("text=Download")
        alice.check_layout("group-files")
        alice.click("nav a:has-text('Messages')")
        alice.fill("[type=search]", "plan")
        alice.click("button:text-is('Search')")
        alice.sees("mark", "plan")
        self.assertEqual(alice.js("return page.locator('mark').count()"), 1)
        alice.go(f"talk/{b.peer_id}")
        alice.sees(".pane", "No messages yet.")

        # The node keeps a refused file, and offers it again.
        b.ctl("config", "set", "file.accept", "off")
        offer("again.txt")
        alice.sees(".pane li", "failed: the recipient does not accept files")
        b.ctl("config", "set", "file.accept", "contacts")
        alice.click("nav a:has-text('Messages')")
        alice.sees(".dead", "again.txt")
        alice.check_layout("failed-file")
        alice.click(".dead tr:has-text('again.txt') >> text=Send again…")
        alice.click(".ask .go")
        wait_until("it arrives", (b.dir / "inbox/again.txt").exists)

        c.stop()
        alice.click("th >> text=%family")
        alice.sees(".pane li", "plan.txt")
        offer("late.txt")
        alice.sees(".pane li:has-text('late.txt')", "1 queued")
        alice.click("nav a:has-text('Messages')")
        a.ctl("msg", "send", "carol", "too late")
        a.ctl("contact", "remove", "carol")
        alice.js("await page.reload(); await page.click('th a:text-is(\"carol\")')")
        alice.sees(".pane li", "failed: the sender cancelled it")
        alice.sees("h1", "carol is no longer a contact.")

    def test_the_page_edits_the_bootstrap_entries(self) -> None:
        node = self.enterContext(Cluster(1)).form()[0]
        address = f"/ip4/127.0.0.1/tcp/{free_port()}/p2p/{strangers(1)[0]}"
        admin = self.open("admin", node)
        admin.click("nav a:has-text('Members')")
        admin.click("text=Bootstrap entries")
        admin.fill("#entry", MARKUP)
        admin.click("button.go")
        admin.sees("[role=alert]", "must be a multiaddr or a DNS name")
        admin.fill("#entry", address)
        admin.click("button.go")
        for button, is_disabled in ("Disable", True), ("Enable", False):
            admin.click(f"button:text-is('{button}')")
            admin.sees(f"tr:has-text('{address}')", "disabled" if is_disabled else "enabled")
            entries = node.json("bootstrap", "list")["entries"]
            self.assertEqual([e["disabled"] for e in entries if e["address"] == address], [is_disabled])
        admin.check_layout("bootstrap")
        self.assertIn(address, Console(node).type(admin.text("footer code")).out)
