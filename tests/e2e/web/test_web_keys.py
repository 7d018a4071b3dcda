# SPDX-License-Identifier: Apache-2.0
"""The web UI after a replacement of the system key, and with a long history of admins."""
import unittest

from lib.advice import Console
from lib.browser import Browser, Served
from lib.keys import REKEY, add_key, create_admin, make_key, remove_key
from lib.members import form_named
from lib.older import restart_as_older
from lib.static_page import PAGE, make_bundle
from p2pos import Cluster, long_test, needs_older, strangers, wait_until
from signing import Admin


class Keys(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())
        form_named(self.cluster, 3)
        self.node, self.console = self.cluster[0], Console(self.cluster[0])
        self.browser = self.enterContext(Browser())

    def connect(self, text: str) -> None:
        self.browser.js("await page.goto('about:blank'); await page.goto(address); await page.fill('textarea', text); await page.click('.go')",
                        address=PAGE.resolve().as_uri(), text=text)
        self.browser.sees("header", "connected to")

    def choose_revocation(self, admin: str, voided: int) -> None:
        self.browser.go(f"revoke/{admin}")
        self.browser.sees("h1", admin[-4:])
        self.browser.js("await page.selectOption('select', { index })", index=voided)

    def sign_revocation(self, key: str) -> None:
        self.browser.js("await page.fill('[name=system-key]', key); await page.click('.go')", key=(self.console.dir / key).read_text())
        self.browser.sees("h1", "is revoked.")

    def test_history_revocation_and_audit_work_after_two_replacements(self):
        b, node, console, extra = self.browser, self.node, self.console, strangers(1)[0]
        console.type(f"p2posctl member add {extra} --admin-key @admin.key --force")
        console.type(f"p2posctl member remove {extra} --admin-key @admin.key --force")
        self.connect(make_bundle(node, node.addr))
        for _ in range(2):
            old = node.config["system_pubkey"]
            add_key(list(self.cluster), make_key(console))
            console.type(REKEY)
            remove_key(list(self.cluster), old)
        b.sees(".missed", "The key was probably replaced")
        self.assertNotIn("no admin has signed", b.text("main"))

        console.type("p2posctl admin proof renew @admin.proof --system-key @next/system.key --out admin.proof --force")
        self.connect((console.dir / "admin.bundle").read_text())
        b.go("admins")
        b.sees("td", "system key not trusted")
        b.sees("h1", "2 admins can change")
        signer = Admin(console.dir / "next").peer_id
        self.choose_revocation(signer, 1)
        b.sees("[role=alert]", "every snapshot since the system key was replaced")
        b.misses(".go")
        self.choose_revocation(signer, 0)
        self.sign_revocation("next/system.key")
        wait_until("it has the revocation", lambda: node.rpc("member.history")["revoked_admins"] == [signer])
        self.assertIn("proven: unbroken", node.ctl("member", "log", "--verify").out)

        b.go("history")
        for row, change in enumerate(("system key replaced", "system key replaced", "−12D3KooW", "+12D3KooW"), 1):
            b.sees(f".lists tbody tr:nth-child({row})", change)
        b.js("await page.click('.lists tbody tr:nth-child(4) a'); await page.locator('form .go').waitFor();"
             "for (const x of await page.$$('.number')) await x.fill('4'); await page.click('.go')")
        b.sees("h1", "The membership was rolled back.")
        wait_until("it has the rollback", lambda: extra in node.members())
        self.assertIn("proven: unbroken", node.ctl("member", "log", "--verify").out)

    def test_a_server_that_missed_the_replacement_does_not_blame_offline_members(self):
        b, away = self.browser, self.cluster[2]
        away.stop()
        key = make_key(self.console)
        add_key(self.cluster[:2], key)
        self.console.type(f"{REKEY} --force")
        away.start()
        wait_until("it knows", lambda: away.status()["node"]["state_reason"] == "membership_outdated")
        with Served(away) as web:
            b.js("await page.goto(address)", address=web.address)
            b.sees("h1", "Outdated.")
            b.go("admins")
            b.misses(".members")
            b.sees(".lead", "cannot accept the newer membership")
            b.go("why")
            b.js("await page.click('.language')")
            b.sees(".advice", "添加系统公钥")
            self.assertNotRegex(b.text("main"), "还需|请恢复离线的成员")
            Console(away).type(b.text(".command code").replace("KEY", key))
            b.sees(".lead", "还可容忍 1 个故障")
            b.sees("section", "p2posctl admin trust list")

    @long_test
    def test_a_revocation_is_shown_as_unconfirmed_until_a_quorum_has_it(self):
        other = create_admin(self.console, "other").peer_id
        self.connect(make_bundle(self.node, self.node.addr))
        for node in self.cluster[1:]:
            node.stop()
        self.choose_revocation(other, 0)
        self.sign_revocation("system.key")
        self.browser.sees("[role=alert]", "No quorum has confirmed the revocation")
        self.cluster[1].start()
        self.browser.misses("text=No quorum has confirmed")
        self.assertEqual(self.cluster[1].rpc("member.history")["revoked_admins"], [other])

    def revoke_after(self, changes: int) -> None:
        b, console, before = self.browser, self.console, self.node.status()["cluster"]["snapshot"]["hash"]
        other, extra = create_admin(console, "other").peer_id, strangers(1)[0]
        for i in range(changes):
            self.node.ctl("member", ("add", "remove")[i % 2], extra, "--admin-key", f"@{console.dir}/other/admin.key", "--yes", "--force")
        self.connect(make_bundle(self.node, self.node.addr))
        b.go("admins")
        b.sees("h1", "2 admins can change")
        self.choose_revocation(other, changes)
        self.sign_revocation("system.key")
        wait_until("all return", lambda: all(n.status()["cluster"]["snapshot"]["hash"] == before for n in self.cluster))

    @long_test
    def test_a_revocation_voids_more_than_64_changes(self):
        self.revoke_after(65)

    @needs_older
    def test_admins_are_listed_and_revoked_on_an_earlier_release(self):
        restart_as_older(self.node)
        self.cluster.wait_full()
        self.revoke_after(1)
