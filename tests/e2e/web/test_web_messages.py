# SPDX-License-Identifier: Apache-2.0
"""Messages and files on the page of `p2posctl web`, between real nodes."""
import os
import re
import sqlite3
import unittest

from lib.browser import Browser, Served
from lib.members import form_named
from lib.terminal import Terminal
from p2pos import P2POSCTL, Cluster, Line, Node, strangers, wait_until

MARKUP = "<img src=x onerror=alert(1)><b>bold</b> \u202ereversed"


class Messages(unittest.TestCase):
    """The page as served by `p2posctl web` on the first of three servers."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster())
        form_named(cls.cluster, 3)

    def setUp(self) -> None:
        self.cluster.wait_full()
        if old := [m["id"] for m in self.cluster[0].json("msg", "list", "--limit", "500")["messages"] if m["direction"] == "in" and m["state"] == "delivered"]:
            self.cluster[0].ctl("msg", "read", *old)
        self.web = self.enterContext(Served(self.cluster[0]))
        self.browser = self.enterContext(Browser())
        self.browser.js("globalThis.wrong = []; page.on('console', (m) => wrong.push(m.text())); page.on('pageerror', (e) => wrong.push(e.message));"
                        "page.on('dialog', (d) => { wrong.push(d.message()); void d.dismiss(); }); await page.goto(address)", address=self.web.address)
        self.browser.sees("h1", "OK.")

    def tearDown(self) -> None:
        self.assertEqual(self.browser.js("return wrong"), [])

    def open(self, node: Node) -> None:
        self.browser.js("await page.click('nav a:has-text(\"Messages\")'); await page.click(`th a[href='#/talk/${id}']`)", id=node.peer_id)

    def write(self, text: str) -> None:
        self.browser.js("await page.fill('textarea', text); await page.press('textarea', 'Enter')", text=text)

    def states(self, text: str) -> str:
        """Returns the selector of the status label beside a message."""
        return f".pane li:has-text({text!r}) small"

    def test_a_reply_and_a_read_receipt_are_shown(self) -> None:
        b, other = self.browser, self.cluster[1]
        self.open(other)
        b.sees("h1", "fra1-b is online.")
        self.write("is it done?")
        b.sees(self.states("is it done?"), "delivered")
        self.assertEqual(b.js("return page.inputValue('textarea')"), "")
        screen = Terminal([P2POSCTL, "--socket", other.socket, "msg", "chat", "fra1-a"], 60)
        screen.wait("is it done")
        b.sees(self.states("is it done?"), "read")
        screen.press("it is\r")
        b.sees(".pane li", "it is")
        wait_until("its sender knows that it was read", lambda: other.json("msg", "list", "--limit", "1")["messages"][0]["state"] in ("delivered", "read"))
        screen.press("\x04")
        self.assertEqual(screen.end(), 0)
        self.assertNotRegex(screen.text, r"you +\n")  # a receipt does not appear as a line
        self.assertEqual([m["preview"] for m in other.json("msg", "list", "--with", "fra1-a", "--limit", "2")["messages"]], ["it is", "is it done?"])

    def test_new_messages_are_marked_until_they_are_seen(self) -> None:
        b, first, other = self.browser, self.cluster[0], self.cluster[2]
        # The page loads up to 550 messages at first, and marks the others in pages of 500.
        many = 1100 if os.environ.get("P2POS_LONG") else 600
        for word, count, first_loaded in ("item", many, many - 550), ("number", 300, 0):
            b.go("messages")
            b.misses(".pane")
            with Line(other) as line:
                for i in range(count):
                    line.ask("msg.send", to=[first.peer_id], body=f"{word} {i}.", lazy=True)
            b.sees("nav .count", str(count))
            b.sees("h1", f"{count} messages from ams1-a are unread.")
            self.open(other)
            b.sees("li:has(.fresh)", f"{word} {first_loaded}.")
            b.sees(".below", "new")
            self.assertEqual(first.json("msg", "list", "--limit", "1")["messages"][0]["state"], "delivered")
            b.check_layout("unread")
            b.js("await page.click('.below')" if first_loaded else "await page.hover('.pane'); await page.mouse.wheel(0, 100000)")
            b.misses("nav .count")
            self.assertEqual(sum(p["unread"] for p in first.json("msg", "queue")["peers"]), 0)
        b.js("await page.locator('text=Earlier messages').scrollIntoViewIfNeeded()")
        b.sees(".pane li", f"item {many - 251}.")

        b.js("await page.click('nav a:has-text(\"Messages\")'); await page.fill('[type=search]', 'NUMBER 33'); await page.press('[type=search]', 'Enter')")
        b.sees("mark", "number 33")
        b.js("await page.click('td ~ td, th a')")
        b.sees(".pane .hit", "number 33.")
        b.sees(".pane .hit + li", "number 34.")
        b.check_layout("hit")
        b.js("await page.click('text=Jump to latest')")
        b.sees(".pane li:last-child", "number 299.")

    def test_a_deleted_conversation_is_gone_with_its_unread_messages(self) -> None:
        b, first, other = self.browser, self.cluster[0], self.cluster[2]
        with Line(other) as line:
            for i in range(77):
                line.ask("msg.send", to=[first.peer_id], body=f"unseen {i}.", receipt=True, lazy=True)
        b.sees("nav .count", "77")
        self.open(other)
        b.js("await page.click('text=Delete…'); await page.click('text=Delete conversation')")
        b.sees("h1", "No unread messages.")
        self.assertEqual(first.rpc("msg.list", peer=other.peer_id, talk=True, topic="")["messages"], [])
        self.assertIsNone(other.rpc("msg.list", text="unseen 76.")["messages"][0]["read_at"])

    def test_lines_that_are_typed_over_a_slow_link_stay_apart(self) -> None:
        b, other = self.browser, self.cluster[1]
        self.open(other)
        b.js("""const typed = {};
            typed.promise = new Promise((resolve) => { typed.resolve = resolve; });
            await context.route('**/call', async (route) => {
                if (route.request().postDataJSON().method === 'msg.send') await typed.promise;
                await route.continue();
            });
            for (const line of ['one', 'two', 'three']) await page.locator('textarea').pressSequentially(`${line}\\n`);
            typed.resolve()""")
        b.sees(self.states("three"), "delivered")
        self.assertEqual([m["preview"] for m in other.rpc("msg.list", limit=3, talk=True)["messages"]], ["three", "two", "one"])

        # A text that the node has not stored returns to the field, and leaving the page needs a confirmation.
        b.js("""await context.route('**/call', (route) => (route.request().postDataJSON().method === 'msg.send'
            ? route.fulfill({ json: { error: { message: '', data: { reason: 'queue_full', failed } } } }) : route.continue()))""",
             failed=[{"peer_id": other.peer_id, "reason": "history_full"}])
        self.write("four")
        b.sees(".write .alert", "Not sent: the message history of this server is full.")
        self.assertEqual(b.js("return page.inputValue('textarea')"), "four")
        self.assertEqual(b.js("""const asked = page.waitForEvent('dialog');
            await page.evaluate(() => { setTimeout(() => location.reload()); });
            const type = (await asked).type();
            wrong.pop();
            return type"""), "beforeunload")

    def test_a_message_to_an_offline_member_is_queued(self) -> None:
        b, offline = self.browser, self.cluster[2]
        offline.stop()
        self.addCleanup(lambda: offline.running or offline.start())
        self.open(offline)
        b.sees("h1", "ams1-a is offline.")
        self.write("when you are back")
        b.sees(self.states("when you are back"), "queued")
        b.js("await page.click('text=Delete…'); await page.click('text=Delete conversation')")
        b.sees("[role=alert]", "Kept 1 message")
        offline.start()
        b.sees(self.states("when you are back"), "delivered")
        newest = offline.json("msg", "list", "--limit", "1")["messages"][0]
        self.assertEqual(newest["preview"], "when you are back")
        offline.ctl("msg", "read", newest["id"])
        b.sees(self.states("when you are back"), "read")

    def test_a_message_that_only_some_recipients_get_is_not_sent_twice(self) -> None:
        b, (first, here, _), (blocked,) = self.browser, self.cluster, strangers(1)
        first.ctl("contact", "add", f"/p2p/{blocked}", "--name", "carol")
        self.addCleanup(first.ctl, "contact", "remove", "carol")
        group = first.json("group", "create", "some", here.peer_id, blocked)["group"]["id"]
        self.addCleanup(first.ctl, "group", "leave", group)
        first.ctl("contact", "block", "carol")
        self.addCleanup(first.ctl, "contact", "unblock", "carol")
        b.go(f"talk/{group}")
        b.sees(".talk", "")  # the key is now stored in the new history entry
        b.js("await page.reload()")
        self.write("only once")
        b.sees(".write .alert", "Sent, except to carol (it is blocked).")
        self.assertEqual(b.js("return page.inputValue('textarea')"), "")
        b.sees(self.states("only once"), "delivered")

    def test_a_pasted_picture_is_sent_after_a_confirmation(self) -> None:
        b, (first, other, third) = self.browser, self.cluster
        for _ in range(12):  # their count widens the tabs
            third.rpc("msg.send", to=[first.peer_id], body="unread")
        self.open(other)
        paste = """await page.$eval('textarea', (field, [name, text]) => {
            const clipboardData = new DataTransfer();
            clipboardData.items.add(new File(['pixels'], name, { type: 'image/png' }));
            if (text) clipboardData.setData('text/plain', text);
            field.dispatchEvent(new ClipboardEvent('paste', { clipboardData, bubbles: true }));
        }, [name, text])"""
        b.js(paste, name="mistake.png", text="")
        b.js("await page.click('.upload >> text=Cancel')")
        b.js(paste, name="image.png", text="")
        b.js(paste, name="cells.png", text="a spreadsheet offers both")
        b.sees(".upload", "image.png")
        b.sees("nav .count", "12")
        b.check_layout("pasted")
        b.js("await page.click('.upload >> text=Send')")
        wait_until("it arrives", (other.dir / "inbox/image.png").exists)
        self.assertEqual([m["file"]["name"] for m in first.ask("file.list")["messages"] if m["file"]["name"].endswith(".png")], ["image.png"])

    def test_a_group_is_created_used_and_left(self) -> None:
        b = self.browser
        first, here, offline = self.cluster
        b.js("await page.click('nav a:has-text(\"Messages\")'); await page.click('text=New group…'); await page.fill('#name', 'a b')")
        b.js("await page.check('label:has-text(\"fra1-b\") input'); await page.click('text=Create group')")
        b.sees(".alert", "letters in any script")
        b.js("await page.fill('#name', 'Смена-值班'); await page.click('text=Create group')")
        b.sees(".lead", "You, fra1-b.")
        wait_until("the other hears of it", lambda: here.json("group", "list")["groups"])
        b.js("await page.click('text=Change…'); await page.check('label:has-text(\"ams1-a\") input'); await page.click('text=Save')")
        b.sees(".lead", "ams1-a")
        wait_until("the third hears of it", lambda: offline.json("group", "list")["groups"])
        offline.stop()
        self.addCleanup(lambda: offline.running or offline.start())
        self.write("the switch is changed at 22:00")
        b.sees(self.states("the switch"), "1 delivered, 1 queued")
        self.assertEqual(b.js("return page.locator('.pane li').count()"), 1)  # one entry for all recipients
        here.ctl("msg", "send", "%Смена-值班", "fine with me")
        b.sees(".pane li", "fine with me")
        offline.start()
        b.sees(self.states("the switch"), "delivered")
        offline.ctl("msg", "send", "%Смена-值班", "with me, too")
        b.sees(".pane li:last-child", "ams1-a")
        b.js("await page.click('nav a:has-text(\"Messages\")')")
        b.sees("tr", "%Смена-值班")
        b.js("await page.click('th >> text=%Смена-值班'); await page.click('text=Change…'); await page.click('text=Leave the group…')")
        b.sees(".ask", "This server created the group, so leaving deletes it for all members.")
        b.js("await page.click('text=Leave now')")
        wait_until("it is over", lambda: not first.json("group", "list")["groups"] + here.json("group", "list")["groups"])
        b.sees("main a", "New group…")
        b.js("await page.reload(); await page.click('th >> text=%Смена-值班')")  # the conversation and its name are kept
        b.sees(".lead", "This server is no longer in this group.")
        b.sees(".pane li", "with me, too")

    def test_a_contact_exchanges_messages_with_the_page(self) -> None:
        b, first = self.browser, self.cluster[0]
        with Cluster(1, cluster_id="elsewhere") as other:
            alice = other.form()[0]
            first.ctl("contact", "add", alice.addr, "--name", "alice")
            alice.ctl("contact", "add", first.addr, "--name", "demo")
            b.js("await page.click('nav a:has-text(\"Messages\")'); await page.click('th >> text=alice')")
            b.sees("h1", "alice is a contact outside the cluster.")
            self.write("good morning")
            b.sees(self.states("good morning"), "delivered")
            alice.ctl("msg", "send", "demo", "and to you")
            b.sees(".pane li", "and to you")
            first.ctl("contact", "remove", "alice", "--purge")

    def test_a_contact_of_unknown_status_is_not_shown_as_online(self) -> None:
        """A real node reports this status only with more than 64 contacts, so the test replaces the contact list."""
        b, peer = self.browser, strangers(1)[0]
        b.js("""await context.route('**/call', (route) => (route.request().postDataJSON().method === 'contact.list'
            ? route.fulfill({ json: { result: { contacts: [{ peer_id, name: 'carol', status: 'unknown', blocked: false }], next: null } } })
            : route.continue()))""", peer_id=peer)
        b.js("await page.click('nav a:has-text(\"Messages\")'); await page.click('th >> text=carol')")
        b.sees(".lead", "It is not known whether the contact is online.")
        b.js("await page.click('.language')")
        b.sees(".lead", "尚不清楚该联系人是否在线。")

    def test_the_alert_of_a_full_history_is_shown_with_the_messages(self) -> None:
        b, status = self.browser, self.cluster[0].ask("node.status")
        status["alerts"].append({"type": "message_history_full", "text": "", "since": None})
        b.js("""await context.route('**/call', (route) => (route.request().postDataJSON().method === 'node.status'
            ? route.fulfill({ json: { result } }) : route.continue()))""", result=status)
        b.go("messages")
        b.sees(".alert", "The message history is full, or nearly.")

    def test_markup_from_a_peer_stays_text(self) -> None:
        b, other = self.browser, self.cluster[1]
        other.ctl("msg", "send", "fra1-a", MARKUP)
        path = self.cluster.dir / "<i>name<"
        path.write_bytes(b"x")
        other.ctl("file", "send", path, "fra1-a")
        shown = "<img src=x onerror=alert(1)><b>bold</b> <202E>reversed"
        b.js("await page.click('nav a:has-text(\"Messages\")')")
        b.sees(".files bdi", "<i>name<")
        b.sees("h1", "2 messages from fra1-b are unread.")  # the file counts
        self.open(other)
        b.sees(".pane bdi", shown)
        b.sees(".pane bdi", "<i>name<")
        b.misses("nav .count")
        self.write(MARKUP)
        wait_until("it is there as it was written", lambda: other.json("msg", "list", "--limit", "1")["messages"][0]["preview"] == MARKUP)
        self.assertEqual(b.js("return page.locator('.pane img, .pane bdi i').count()"), 0)
        link = f"http://localhost:{self.web.port}/a?b=1"
        other.ctl("msg", "send", "fra1-a", f"see {link}, but not javascript:alert(1)")
        b.sees(".pane bdi a", link)
        b.check_layout("links")
        opened = b.js("""await context.route((url) => url.href === link, (route) => route.fulfill({ contentType: 'text/html', body: 'x' }));
            const [tab] = await Promise.all([context.waitForEvent('page'), page.locator('.pane bdi a').click()]);
            await tab.waitForURL((url) => url.href === link);
            return tab.evaluate(() => [opener, document.referrer])""", link=link)
        self.assertEqual(opened, [None, ""])

    def test_a_file_transfer_shows_its_progress(self) -> None:
        b, other = self.browser, self.cluster[1]
        data = os.urandom(48 * 1024 * 1024 + 5)
        path = self.cluster.dir / "release.tar"
        path.write_bytes(data)
        self.open(other)
        other.stop()
        self.addCleanup(lambda: other.running or other.start())
        # Record each distinct progress text that the page shows.
        b.js("await page.evaluate(() => { globalThis.steps = new Set(); new MutationObserver(() => {"
             "for (const p of document.querySelectorAll('.upload, .pane li')) if (p.innerText.includes('release.tar')) steps.add(p.className + p.innerText.replace(/\\s+/g, ' ')); })"
             ".observe(document.body, { childList: true, subtree: true, characterData: true }) });"
             "await page.setInputFiles('[type=file]', path)", path=str(path))
        b.sees(self.states("release.tar"), "queued")
        other.start()
        b.sees(self.states("release.tar"), "transferred")
        self.assertEqual((other.dir / "inbox" / "release.tar").read_bytes(), data)
        steps = b.js("return page.evaluate(() => [...steps])")
        self.assertTrue([s for s in steps if s.startswith("upload") and " % uploaded to this server" in s], steps)
        self.assertTrue([s for s in steps if not s.startswith("upload") and re.search(r"\d %$", s)], steps)
        wait_until("nothing is kept", lambda: not list((self.cluster[0].dir / "files").iterdir()))
        # With file.accept set to ask, a file arrives only after it has been accepted.
        self.cluster[0].ctl("config", "set", "file.accept", "ask")
        self.addCleanup(self.cluster[0].ctl, "config", "set", "file.accept", "members")
        other.ctl("file", "send", path, "fra1-a", "--name", "wanted", "--no-wait")
        other.ctl("file", "send", path, "fra1-a", "--name", "unwanted", "--no-wait")
        b.js("await page.click('.pane li:has-text(\"unwanted\") >> text=Decline')")
        b.sees(self.states("unwanted"), "not transferred: the recipient declined it")
        b.js("await page.click('.pane li:has-text(\"wanted\") >> text=Accept')")
        b.sees(".pane li:has(b:text-is('wanted')) small", "saved to the inbox")
        self.assertEqual([p.name for p in (self.cluster[0].dir / "inbox").iterdir() if "wanted" in p.name], ["wanted"])
        b.js("await page.setInputFiles('[type=file]', { name: '.hidden', mimeType: '', buffer: Buffer.from('x') })")
        b.sees("[role=alert]", "Invalid file name “.hidden”")
        # Both sides show why a download is stalled.
        self.cluster[0].ctl("config", "set", "file.accept", "members")
        taken = [node.dir / "inbox" / (f"log.{i}" if i > 1 else "log") for node in (self.cluster[0], other) for i in range(1, 1001)]
        for name in taken:
            name.touch()
            self.addCleanup(name.unlink)
        for node, to in ((self.cluster[0], "fra1-b"), (other, "fra1-a")):
            offer = node.json("file", "send", "-", to, "--name", "log", "--no-wait", stdin=to)["messages"][0]["id"]
            self.addCleanup(node.ctl, "file", "cancel", offer)
        for view, rows in ((f"talk/{other.peer_id}", ".pane li"), ("messages", ".files tr")):
            b.go(view)
            b.sees(rows, "stalled: the inbox holds too many files with one name")
            b.sees(rows, "stalled: on the recipient, the inbox holds too many files with one name")
            b.check_layout(f"stalled-{view[:4]}")

    def test_undeliverable_messages_can_be_retried_or_deleted(self) -> None:
        b, first, other = self.browser, self.cluster[0], self.cluster[1]
        for node in (other, self.cluster[2]):  # so that no mailbox node takes a copy
            node.stop()
        for text in ("second chance", "no chance"):
            first.ctl("msg", "send", "fra1-b", text)
        first.ctl("msg", "send", "fra1-b", "restart", "--topic", "signed", "--admin-key", self.cluster.admin_key)
        first.ctl("msg", "send", "fra1-b", "--topic", "deploy", "--file", "-", "--name", "site.tar", stdin="x")
        first.stop()
        # Simulate five failed attempts on a live connection, which would take a minute.
        with sqlite3.connect(first.dir / "messages.db") as db:
            db.execute("UPDATE messages SET state = 4, why = 5, tries = 5 WHERE out = 1 AND state = 0")
        db.close()
        for node in (first, other, self.cluster[2]):
            node.start()
        self.cluster.wait_full()
        b.js("await page.click('nav a:has-text(\"Messages\")')")
        b.sees(".dead tr", "the recipient was connected but did not respond")
        for command in ("signed restart", "deploy file site.tar"):
            row = f".dead tr:has-text('{command}')"
            b.sees(row, "Repeat p2posctl msg send")
            b.misses(f"{row} >> text=Send again…")
        b.check_layout("dead")
        first.ctl("msg", "dead", "drop", *[m["id"] for m in first.json("msg", "dead")["messages"] if m["topic"]])
        b.js("await page.click('tr:has-text(\"no chance\") >> text=Delete…')")
        b.sees(".ask", "Delete this message? fra1-b has not received it, and this is the only copy.")
        b.js("await page.click('text=Keep it'); await page.click('tr:has-text(\"no chance\") >> text=Delete…'); await page.click('text=Delete message >> nth=-1')")
        b.misses("tr:has-text('no chance')")
        b.js("await page.click('.dead tr:has-text(\"second chance\") >> text=Send again…'); await page.click('.ask .go')")
        b.misses(".dead")
        wait_until("it is there", lambda: other.json("msg", "list", "--limit", "1")["messages"][0]["preview"] == "second chance")
        self.assertEqual(first.json("msg", "dead")["messages"], [])
        # A retry of a received command would run it here.
        other.ctl("msg", "send", "fra1-a", "v1", "--topic", "received", "--wait", "delivered")
        first.ctl("msg", "watch", "--topic", "received", "--once", "--attempts", "1", "--exec", "false", check=False)
        b.sees(".dead tr", "This server received the command")
        b.misses(".dead >> text=Send again…")
        b.js("await page.click('.dead >> text=Delete…')")
        b.sees(".ask", "Delete this message from fra1-b?")
        b.check_layout("dead-received")
        b.js("await page.click('.ask .go')")
        b.misses(".dead")
        wait_until("the sender knows", lambda: other.json("msg", "dead")["messages"])
        other.ctl("msg", "dead", "drop", "--all", "--yes")
