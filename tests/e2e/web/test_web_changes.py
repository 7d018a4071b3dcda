# SPDX-License-Identifier: Apache-2.0
"""Membership changes from the web UI: the browser signs with an admin bundle, and real nodes accept the snapshot."""
import json
import pathlib
import tempfile

from lib.advice import Console
from lib.members import invite, start_joining
from lib.services import Service
from lib.static_page import WithStaticPage, make_bundle
from p2pos import strangers, wait_until


class Changes(WithStaticPage):
    """Each test begins and ends with the same three members."""
    size = 3

    def setUp(self) -> None:
        super().setUp()
        first = self.cluster[0]
        self.open(make_bundle(first, first.addr))
        self.connect()
        self.browser.sees("h1", "OK.")

    def go(self, page: str) -> None:
        self.browser.go(page)

    def publish(self, done: str) -> None:
        self.browser.js("await page.click('.go')")
        self.browser.sees("h1", done)

    def system_key(self, done: str) -> None:
        self.browser.js("await page.fill('[name=system-key]', key)", key=(self.cluster[0].dir / "admin" / "system.key").read_text())
        self.publish(done)

    def test_several_changes_are_published_in_one_snapshot(self) -> None:
        b, (first, second, third), (one, two) = self.browser, list(self.cluster), strangers(2)
        b.js("await page.click('nav a >> nth=1'); await page.fill('.add input', id); await page.click('.add button')", id=one)
        b.sees("h1", "Add 12D3KooW")
        b.js("await page.click('text=Add more changes')")
        b.sees(".ask", "1 change not published yet")
        b.js("await page.click('[aria-label=\"Remove… ams1-a\"]')")
        b.sees("h1", "Apply these 2 changes?")
        # Two of three members would be online, and one more offline member loses quorum.
        self.go(f"change/+{one}/+{two}/-{third.peer_id}")
        b.sees(".lead", "the cluster loses quorum")
        self.assertTrue(b.js("return page.isDisabled('.go')"))
        b.js("await page.fill('.number', '3')")
        self.assertTrue(b.js("return page.isDisabled('.go')"))
        b.js("await page.click(`dd:has-text('${id}') a`)", id=two)
        b.sees("h1", "Apply these 2 changes?")
        b.js("if (await page.locator('.number').count()) await page.fill('.number', '3')")
        self.publish("The membership was changed.")
        b.sees("tr:has-text('fra1-b')", "up to date")
        b.sees("tr:has-text('12D3KooW')", "not responding")
        self.assertEqual(set(second.members()), {first.peer_id, second.peer_id, one})

        b.js("await page.click('nav a >> nth=2'); await page.click('.lists a')")
        b.sees("dt", "To add")
        b.js("if (await page.locator('.number').count()) await page.fill('.number', '3')")
        self.publish("The membership was rolled back.")
        wait_until("the rollback has reached fra1-b", lambda: set(second.members()) == {n.peer_id for n in self.cluster})

    def test_the_concurrent_change_of_another_admin_is_not_overwritten(self) -> None:
        b, first, (one, two) = self.browser, self.cluster[0], strangers(2)
        self.go(f"change/+{one}")
        b.sees(".go", "Sign and publish")
        first.ctl("member", "add", two, "--admin-key", f"@{first.admin_key}", "--yes", "--force")
        b.sees("[role=alert]", "signed a new snapshot. That change is kept")
        b.sees("[role=alert] dd", two)
        b.js("if (await page.locator('.number').count()) await page.fill('.number', '5')")
        self.publish("is a member.")
        self.assertTrue({one, two} < set(first.members()))
        self.go(f"change/-{one}/-{two}")
        b.sees(".go", "Sign and publish")
        b.js("if (await page.locator('.number').count()) await page.fill('.number', '3')")
        self.publish("The membership was changed.")

    def test_a_proof_is_renewed(self) -> None:
        b, first = self.browser, self.cluster[0]
        self.go("renew")
        b.sees("h1", "The admin proof is valid for 36")
        console = Console(first)
        for command in b.js("return page.locator('.command code').allInnerTexts()"):
            console.type(command)
        b.js("await page.fill('.number', '730')")
        self.system_key("The admin proof is valid for 729 more days")
        b.js("await page.click('text=Sign the membership again')")
        b.sees(".lead", "The current snapshot contains the new proof.")
        self.assertIn(first.status()["cluster"]["admin_proof"]["days_left"], (729, 730))  # 730 during the first second
        with tempfile.TemporaryDirectory() as tmp:
            b.js("const [file] = await Promise.all([page.waitForEvent('download'), page.click('text=Save the bundle >> nth=-1')]); await file.saveAs(to)", to=f"{tmp}/new")
            first.ctl("admin", "import", f"@{tmp}/new", "--out", tmp)
            self.assertEqual(first.json("admin", "proof", "show", f"@{tmp}/admin.proof")["proof"]["days_left"], 729)
        self.assertEqual(json.dumps(b.js("return wrong")), "[]")

    def test_an_admin_is_created_signs_and_is_revoked(self) -> None:
        b, first, new_member = self.browser, self.cluster[0], strangers(1)[0]
        self.go("new-admin")
        b.sees("section", "p2posctl admin bundle")
        console = Console(first)
        for command in b.js("return page.locator('.command code').allInnerTexts()"):
            console.type(command)
        self.assertIn(first.addr, console.type("p2posctl admin import @alice.bundle --out again").out)
        b.js("await page.fill('[name=passphrase]', 'four words of it')")
        self.system_key("The bundle was created.")
        with tempfile.TemporaryDirectory() as tmp:
            file, words = pathlib.Path(tmp) / "new.bundle", pathlib.Path(tmp) / "words"
            words.write_text("four words of it")
            b.js("const [file] = await Promise.all([page.waitForEvent('download'), page.click('text=Save the bundle')]); await file.saveAs(to)", to=str(file))
            first.ctl("admin", "import", f"@{file}", "--passphrase", f"@{words}", "--out", tmp)
            first.ctl("member", "add", new_member, "--admin-key", f"@{tmp}/admin.key", "--yes", "--force")
        b.js("await page.click('nav a >> nth=3')")
        b.sees("h1", "2 admins can change")
        b.js("await page.click('tr:has-text(\"signed the current snapshot\") a')")
        b.js("await page.selectOption('select', { index: 1 })")
        b.sees("dt", "To remove")
        self.system_key("is revoked.")
        self.assertNotIn(new_member, first.members())
        self.assertEqual([a["revoked"] for a in first.json("admin", "list")["admins"]], [False, True])
        self.assertEqual(json.dumps(b.js("return wrong")), "[]")


class Roles(WithStaticPage):
    size = 3

    def publish(self, done: str) -> None:
        self.browser.js("await page.click('button.go')")
        self.browser.sees("h1", done)

    def test_the_page_shows_keeps_and_changes_the_roles_of_200_members(self) -> None:
        b, first, keys = self.browser, self.cluster[0], self.cluster.dir / "approver"
        first.ctl("admin", "new", "--approver", "--cluster", first.config["cluster_id"], "--out", keys,
                  "--system-key", f"@{first.dir}/admin/system.key")
        first.ctl("member", "add", *strangers(196), "--non-voting", "--admin-key", f"@{keys}/admin.key", "--yes")
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.sees("h1", "OK.")
        b.sees(".lead", "3 of 3 voters online; quorum is 2. Tolerates 1 more failure. 0 of 196 non-voting members online.")
        b.misses(".missed")
        self.assertEqual(b.js("return page.locator('.members tbody td:nth-child(2)').allInnerTexts()"),
                         ["voting"] * 3 + ["non-voting"] * 17)
        b.go("admins")
        b.sees("table", "can only add and remove non-voting members")

        def count() -> list[int]:
            return [first.ask("node.health")[key] for key in ("members", "voters")]

        b.go("invite")
        b.js("await page.check('[type=checkbox]')")
        self.assertIn("non-voting", Console(first).type(b.js("return page.textContent('.command code')")).out)
        b.js("await page.click('button.go')")
        b.sees(".command", "p2pos-join://")
        worker, = start_joining(self.cluster, b.text(".command code >> nth=0").split()[-1].strip("'"))
        b.js("await page.click('.ask:has-text(\"non-voting\") a.go')")
        b.sees("dt", "To add as non-voting")
        self.publish("is a member.")
        self.assertEqual(count(), [200, 3])
        self.cluster.wait_full()
        b.go(f"member/{worker.peer_id}")
        b.js("await page.click('text=Promote…')")
        b.sees(".lead", "4 of 4 voters will be online and quorum will be 3")
        self.publish("is a voting member.")
        self.assertEqual(count(), [200, 4])
        b.go(f"demote/{worker.peer_id}")
        b.sees("dt", "To demote")
        Console(first).type(b.js("return page.textContent('.command code')"))
        b.sees("h1", "is a non-voting member.")
        self.assertEqual(count(), [200, 3])
        b.go("history")
        b.sees("table", "→ non-voting")


class Description(WithStaticPage):
    size = 3

    def admin(self, *args: object) -> None:
        self.cluster[0].ctl(*args, "--admin-key", f"@{self.cluster[0].admin_key}", "--yes")

    def publish(self, done: str) -> None:
        self.browser.js("await page.click('button.go')")
        self.browser.sees("h1", done)

    def assert_signed(self, peer_id: str, tags: dict[str, str]) -> None:
        """Another node than the page's has verified the description, and uses it."""
        first, witness = self.cluster[0], self.cluster[2]
        current = first.ask("member.export")["hash"]
        wait_until("the snapshot has spread", lambda: witness.ask("member.export")["hash"] == current)
        snapshot = witness.ask("member.export")["snapshot"]
        self.assertNotIn("kept", snapshot)
        self.assertEqual(list(snapshot["description"]["body"]["admins"]), ["alice"])
        self.assertEqual(next(m["tags"] for m in witness.ask("member.list")["members"] if m["peer_id"] == peer_id), tags)

    def test_the_page_shows_changes_and_signs_the_description(self) -> None:
        b, first, second, file = self.browser, self.cluster[0], self.cluster[1], self.cluster.dir / "cluster.json"
        system_key, approver = first.dir / "admin" / "system.key", self.cluster.dir / "approver"
        described = json.loads(first.ctl("cluster", "export").out)
        described["admins"] = {"alice": first.ask("member.export")["snapshot"]["issuer_peer_id"]}
        described["services"] = {"db": {"non_voting": ["role=worker"]}}
        file.write_text(json.dumps(described))
        self.admin("cluster", "apply", file)
        second.configure(node={"name": "fra1-b", "tags": {"role": "web", "zone": "a"}})
        second.ctl("node", "reload")
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.sees("h1", "no admin has granted")
        b.go("members")
        b.sees(".members .warning", "Not granted: role=web, zone=a")
        b.misses(".tag")
        b.check_layout("claims")

        def change(label: str, shown: str) -> None:
            b.go(f"member/{second.peer_id}")
            b.js("await page.click(`[aria-label='${label}']`)", label=label)
            b.sees("dl", shown)

        change("Grant… role=web", "To grantfra1-b: tag role=web")
        self.publish("are up to date.")
        b.go(f"member/{second.peer_id}")
        b.sees(".grants .soft", "granted")
        b.check_layout("tags")
        # JavaScript sorts these two keys as numbers.
        b.js("await page.fill('#tags', '9=a/b, 10=\"c\"'); await page.click('.add button')")
        b.sees("dl", 'tag 10="c"')
        self.publish("are up to date.")
        tags = {"9": "a/b", "10": '"c"', "role": "web"}
        self.assert_signed(second.peer_id, tags)
        change("Deny… zone=a", "To denyfra1-b: claim to zone=a")
        b.sees(".command", "member tag")
        b.check_layout("deny")
        Console(first).type(b.js("return page.textContent('.command code')"))
        b.sees("h1", "are up to date.")
        change("Remove… 9=a/b", "To withdrawfra1-b: tag 9=a/b")
        self.publish("are up to date.")
        self.assert_signed(second.peer_id, {"10": '"c"', "role": "web"})
        b.go("history")
        b.sees("tr:has-text('fra1-b −tag 9=a/b')", "alice")
        b.check_layout("tag-history")
        b.js("await page.click('.lists a')")
        b.sees("dl", "To grantfra1-b: tag 9=a/b")
        self.publish("The membership was rolled back.")
        self.assert_signed(second.peer_id, tags)

        # The description of an approver's snapshot has two parts, which the page must not report as changes.
        first.ctl("admin", "new", "--approver", "--cluster", first.config["cluster_id"], "--out", approver, "--system-key", f"@{system_key}")
        worker, other = start_joining(self.cluster, invite(first, "--non-voting", "--tag", "role=worker", "--uses", "2")[0], 2)
        b.go("members")
        b.js("await page.locator('.ask >> nth=1').waitFor()")
        first.ctl("member", "approve", worker.peer_id, "--admin-key", f"@{approver}/admin.key", "--yes")
        b.go(f"change/+{other.peer_id}")
        b.sees("dl", "tag role=worker")
        self.assertEqual(b.js("return page.locator('dl div').count()"), 2)
        self.publish("is a member.")
        self.assert_signed(worker.peer_id, {"role": "worker"})
        self.assert_signed(other.peer_id, {"role": "worker"})

        b.go("renew")
        b.js("await page.fill('[name=system-key]', key); await page.click('button.go')", key=system_key.read_text())
        b.js("await page.click('text=Sign the membership again')")
        b.sees(".lead", "The current snapshot contains the new proof.")
        self.assert_signed(second.peer_id, tags)

        # A revocation passes on an earlier snapshot, whose description must replace the one of the revoked admin.
        stolen = self.cluster.dir / "stolen"
        first.ctl("admin", "new", "--cluster", first.config["cluster_id"], "--out", stolen, "--system-key", f"@{system_key}")
        first.ctl("member", "tag", second.peer_id, "role=db", "--admin-key", f"@{stolen}/admin.key", "--yes")
        b.go(f"revoke/{first.ask('member.export')['snapshot']['issuer_peer_id']}")
        b.js("await page.selectOption('select', { index: 1 })")
        b.sees("dl", "To withdrawfra1-b: tag role=db")
        b.js("await page.fill('[name=system-key]', key)", key=system_key.read_text())
        self.publish("is revoked.")
        self.assert_signed(second.peer_id, tags)

        b.go("admins")
        b.sees(".admins b", "alice")
        service = Service(self, "db")
        service.add(first, "running")
        b.go("service/db")
        b.sees(".lead", "Non-voting members that may be candidates: role=worker.")
        self.assertEqual(b.js("return wrong"), [])
