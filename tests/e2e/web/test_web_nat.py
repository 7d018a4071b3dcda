# SPDX-License-Identifier: Apache-2.0
"""Two people behind routers become contacts through a relay, each with the page of `p2posctl web` in Firefox."""
import os
import unittest

from lib.abilities import needs_programs
from lib.advice import Console
from lib.browser import Served
from lib.firefox import ENTER, Firefox
from lib.homes import start_home, transport
from lib.nat import SYMMETRIC, World
from p2pos import Cluster, Node, long_test, wait_until


@long_test
@needs_programs("firefox-esr", "certutil")
class BehindRouters(unittest.TestCase):
    def open_page(self, node: Node) -> Firefox:
        browser = self.enterContext(Firefox(node.netns))
        browser.open(self.enterContext(Served(node, netns=node.netns)).address)
        browser.sees("h1", "No contacts yet.")
        return browser

    def invite(self, browser: Firefox) -> None:
        browser.click("a, button", "Invite a contact…")
        browser.fill("[name=own]", "alice")
        browser.click("button", "Create invitation")
        browser.sees(".command code", "p2pos-contact://")

    def test_an_invitation_a_message_and_a_file_pass_through_the_relay(self) -> None:
        world = self.enterContext(World(1, [SYMMETRIC, SYMMETRIC]))  # no hole can be punched between these
        homes = self.enterContext(Cluster())
        relay = start_home(homes, netns=world.public[0], host=world.hosts[0], relay={"clients": 4})
        a, b = (start_home(homes, netns=name) for name in world.private)
        alice, bob = self.open_page(a), self.open_page(b)

        self.invite(alice)
        alice.sees("[role=alert]", "This node has no public address. Name a relay in relay.via")
        alice.click("a, button", "Back to contacts")
        a.ctl("config", "set", "relay.via", f'["{relay.addr}"]')
        wait_until("it has a reservation", lambda: a.json("node", "id", "--share")["only_here"] is None)
        self.invite(alice)
        self.assertNotIn("relay.via", alice.text("main"))

        bob.click("a, button", "Accept an invitation…")
        bob.fill("[name=own]", "bob")
        bob.fill("textarea", alice.text(".command code"))
        bob.click("button.go")
        bob.sees("h1", "alice is now a contact.")
        Console(b).type(bob.text(".command code"))
        self.assertEqual(b.config["relay"]["via"], [relay.addr])
        alice.click("a, button", "Back to contacts")
        alice.sees("h1", "1 of 1 contact is online.")

        content = os.urandom(400_000)  # more than relay.data
        (b.dir / "notes.bin").write_bytes(content)
        bob.click("a, button", "Write a message")
        bob.fill("textarea", f"good morning{ENTER}")
        bob.sees(".pane li", "delivered")
        bob.choose_file(b.dir / "notes.bin")
        alice.click("nav a", "Messages")
        alice.click(".offers button", "Accept")
        bob.sees(".pane li", "transferred")
        alice.js("location.hash = arguments[0]", f"#/talk/{b.peer_id}")
        alice.sees(".pane li", "good morning")
        alice.click(".pane button", "Download")
        alice.wait_for_download("notes.bin", content)
        self.assertEqual(transport(a, "bob"), "relay")

        relay.stop()
        alice.click("nav a", "Contacts")
        alice.sees("h1", "0 of 1 contact is online.")
        bob.fill("textarea", f"are you there?{ENTER}")
        bob.sees(".pane li", "are you there?")
        relay.start()
        alice.sees("h1", "1 of 1 contact is online.")
        alice.js("location.hash = arguments[0]", f"#/talk/{b.peer_id}")
        alice.sees(".pane li", "are you there?")
        self.assertEqual(alice.list_errors() + bob.list_errors(), [])
