# SPDX-License-Identifier: Apache-2.0
"""The web UI as a static file, which connects to real nodes over libp2p with an admin bundle."""
import base64
import json
import signal
import socket
import ssl
import subprocess
import typing

import signing
from lib.advice import Console
from lib.browser import Served
from lib.certificates import Authority
from lib.members import form_named
from lib.static_page import PAGE, StaticHost, WithStaticPage, make_bundle
from p2pos import ROOT, Cluster, find_tool, free_port, join_string, strangers, wait_until

ADMIN, ASK, STATUS = "/p2pos/admin/1.0.0", "/p2pos/ask/1.0.0", "/p2pos/status/1.0.0"
PULL, PUSH = "/p2pos/membership/1.0.0", "/p2pos/membership-push/1.0.0"


class Peer:
    """A libp2p peer that sends scripted responses."""

    def __init__(self, **answers: typing.Any) -> None:
        self.proc = subprocess.Popen([find_tool("node"), ROOT / "web/tests/peer.mjs", json.dumps(answers)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.proc.stdout
        self.addr = self.proc.stdout.readline().strip()

    def __enter__(self) -> "Peer":
        return self

    def __exit__(self, *exc: object) -> None:
        self.proc.communicate()


class Connection(WithStaticPage):
    size = 3

    def test_a_static_host_is_enough_and_nothing_is_stored(self) -> None:
        b, first = self.browser, self.cluster[0]
        text = make_bundle(first, first.addr)
        self.open(text)
        b.sees("h1", "Open demo?")
        b.sees("dd", "valid for 364 more days")
        self.assertEqual(b.js("return asked"), [self.host.address])
        took = b.js("const began = Date.now(); await page.click('.go'); await page.locator('h1', { hasText: 'OK.' }).waitFor(); return Date.now() - began")
        b.sees(".lead", "All 3 members are online; quorum is 2.")
        b.sees("header", "connected to fra1-a via libp2p")
        b.sees("section", "All 3 responding servers have this snapshot.")
        print(f"\nfrom Connect to the cluster: {took} ms; the page has {PAGE.stat().st_size // 1000} kB")
        b.js("await page.click('nav a >> nth=1')")
        b.sees("h1", "The cluster has 3 members.")
        asked = b.js("return asked")
        self.assertEqual(asked[:2], [self.host.address, f"ws://127.0.0.1:{first.port}/"])
        self.assertLessEqual(set(asked[2:]), {f"ws://127.0.0.1:{node.port}/" for node in self.cluster})
        self.assertEqual(b.js("return wrong"), [])
        self.assertEqual(b.js("return page.evaluate(async () => [document.cookie, localStorage.length, sessionStorage.length,"
                              "(await indexedDB.databases()).length, (await caches.keys()).length, JSON.stringify(history.state)])"), ["", 0, 0, 0, 0, "{}"])
        self.assertEqual(b.js("return context.cookies()"), [])
        b.js("await page.click('text=Lock')")
        b.sees("h1", "Open a cluster with an admin bundle.")
        self.assertEqual(b.js("return page.inputValue('textarea')"), "")
        self.assertNotIn(text[40:80], b.js("return page.content()"))

    def test_a_local_copy_of_the_page_fails_over_to_another_server(self) -> None:
        b, first = self.browser, self.cluster[0]
        self.open(make_bundle(first, first.addr), PAGE.resolve().as_uri())
        self.connect()
        b.sees("header", "connected to fra1-a")
        b.sees("h1", "OK.")
        first.kill()
        self.addCleanup(first.start)
        b.sees(".lead", "2 of 3 members are online")
        b.js("await page.click('text=Connection')")
        b.sees("h1", "Connected to ")
        b.sees("td", "connected")

    def test_the_bundle_from_init_opens_while_the_first_server_is_down(self) -> None:
        first = self.cluster[0]
        first.kill()
        self.addCleanup(first.start)
        self.open((first.dir / "admin" / "admin.bundle").read_text())
        self.connect()
        self.browser.sees(".lead", "2 of 3 members are online")

    def test_a_bundle_with_one_address_is_saved_with_all_and_other_admins_are_listed(self) -> None:
        b, first = self.browser, self.cluster[0]
        console = Console(first)
        console.type("p2posctl admin new --cluster demo --system-key @system.key --out bob")
        self.open(make_bundle(first, first.addr, console.dir / "bob" / "admin.key"))
        self.connect()
        b.js("await page.click('nav >> text=Admins')")
        b.js("const [file] = await Promise.all([page.waitForEvent('download'), page.click('button:text(\"Save the bundle\")')]); await file.saveAs(to)", to=str(console.dir / "new"))
        saved = json.loads(base64.b64decode((console.dir / "new").read_text().partition("//")[2]))
        self.assertEqual({a.rpartition("/")[2] for a in saved["addresses"]}, {n.peer_id for n in self.cluster})
        with Served(first) as web:  # this admin has signed nothing, but is connected
            listed = b.js("const other = await context.newPage(); await other.goto(address); await other.click('nav >> text=Admins');"
                          "return other.locator('tr:has-text(\"connected now\") code').getAttribute('title')", address=web.address)
        self.assertEqual(listed, saved["admin_proof"]["peer_id"])

    def test_another_server_is_drained_with_a_bundle(self) -> None:
        b, (first, second, _) = self.browser, list(self.cluster)
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.js("await page.click('nav >> text=Members'); await page.click('[aria-label=\"Drain… fra1-b\"]'); await page.click('.go')")
        b.sees("h1", "fra1-b is drained. It is safe to stop.")
        self.assertEqual([bool(n.status()["node"]["drained_at"]) for n in (first, second)], [False, True])
        self.assertRegex(second.log(), r"admin_call.*node\.drain.*peer_id=12D3")
        b.go(f"undrain/{second.peer_id}")
        b.js("await page.click('.go')")
        b.sees("h1", "fra1-b is in service.")

    def test_a_passphrase_opens_the_bundle(self) -> None:
        b, first = self.browser, self.cluster[0]
        words = first.dir / "words"
        words.write_text("four words of it\n")
        sealed = first.ctl("admin", "bundle", "--admin-key", f"@{first.admin_key}", "--bootstrap", first.addr, "--passphrase", f"@{words}", "--show-bundle").out
        self.open(sealed)
        b.sees("h1", "The bundle is protected by a passphrase.")
        b.js("await page.fill('.secret', 'four words'); await page.click('.go')")
        b.sees("[role=alert]", "The passphrase is wrong")
        b.js("await page.fill('.secret', 'four words of it'); await page.click('.go')")
        b.sees("h1", "Open demo?")
        self.connect()
        b.sees("h1", "OK.")
        self.assertEqual(b.js("return wrong"), [])

    def test_a_name_is_resolved_by_the_chosen_doh_server(self) -> None:
        b, first = self.browser, self.cluster[0]
        self.open(make_bundle(first, "demo.example"))
        self.fill(dns=f"{self.host.address}dns-query")
        self.connect()
        b.sees("header", "connected to ams1-a")
        self.assertIn("_dnsaddr.demo.example", self.host.asked)

    def test_the_page_explains_why_no_server_accepts_it(self) -> None:
        b, first = self.browser, self.cluster[0]
        made = json.loads(base64.b64decode(make_bundle(first, first.addr).partition("//")[2]))
        made["admin_proof"] = signing.Admin(first.dir / "admin").prove("2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z")
        self.open(json.dumps(made))
        b.sees(".bad", "expired on 2021-01-01")
        self.fill(place="/ip4/127.0.0.1/tcp/9")
        b.js("await page.click('button:text-is(\"Connect\")')")
        b.sees("h1", "Cannot connect to any server of demo.")
        b.sees(".missed", "the server rejected this admin")
        b.sees(".missed small", "the proof has expired")
        b.sees(".missed", "connection failed: check that p2posd is running")
        b.js("await page.click('text=Renew a proof')")
        b.sees("h1", "The admin proof expired on 2021-01-01.")
        b.js("await page.fill('[name=system-key]', key); await page.click('.go')", key=(first.dir / "admin" / "system.key").read_text())
        b.sees("h1", "The admin proof is valid for 364 more days")
        b.sees("header", "connected to fra1-a")
        b.js("await page.click('text=Sign the membership again')")
        b.sees(".lead", "The current snapshot contains the new proof.")
        b.js("await page.click('text=Lock')")
        self.open(make_bundle(first, "/ip4/127.0.0.1/tcp/9"))
        self.connect()
        b.sees("h1", "Cannot connect to any server of demo.")
        self.fill(place=first.addr)
        b.js("await page.click('text=Use this address')")
        b.sees("h1", "OK.")

    def test_the_page_detects_forged_members_and_uses_another_server(self) -> None:
        b, first = self.browser, self.cluster[0]
        held, status = first.json("member", "export")["snapshot"], first.rpc("node.status")
        extra_member = strangers(1)[0]
        invented = {**held, "members": sorted([*held["members"], extra_member])}
        status["members"].append({**status["members"][-1], "peer_id": extra_member, "name": "mallory"})
        answers = {"rpc.hello": {"role": "reader"}, "node.status": status, "member.export": {"snapshot": held}}
        with Peer(**{ADMIN: {"ok": True}, PULL: {"snapshot": invented}, ASK: answers}) as bold, \
                Peer(**{ADMIN: {"ok": True}, PULL: {"snapshot": held}, ASK: answers}) as sly:
            self.open(make_bundle(first, bold.addr))
            self.connect()
            b.sees("h1", "Cannot connect to any server of demo.")
            b.sees(".missed", "members that no admin has signed")
            self.fill(place=sly.addr)
            b.js("await page.click('text=Use this address')")
            b.sees("h1", "Cannot connect to any server of demo.")
            b.sees(".missed", "It reports members that are not in the signed snapshot.")
            self.fill(place=first.addr)
            b.js("await page.click('text=Use this address')")
            b.sees("h1", "OK.")
            self.assertNotIn("mallory", b.js("return page.content()"))
            b.js("await page.click('text=Connection')")
            b.sees("td", "standby")

    def test_a_blocked_resolver_and_a_silent_server_are_reported(self) -> None:
        b, first = self.browser, self.cluster[0]
        with socket.create_server(("127.0.0.1", 0)) as mute:  # accepts connections and never responds
            self.open(make_bundle(first, "demo.invalid"))
            self.fill(dns="https://127.0.0.1:9/dns-query", place=f"/ip4/127.0.0.1/tcp/{mute.getsockname()[1]}")
            self.connect()
            b.sees(".missed", "the DNS over HTTPS lookup failed: choose another DNS server below, or enter an address")
            b.sees(".missed", "timed out")
            b.sees("h1", "Cannot connect to any server of demo.")
            self.fill(place=first.addr)
            b.js("await page.click('text=Use this address')")
            b.sees("h1", "OK.")

    def add_offline_member(self) -> None:
        """Adds a fourth, offline member until the end of the test."""
        first, extra_member = self.cluster[0], strangers(1)[0]
        first.ctl("member", "add", extra_member, "--admin-key", f"@{first.admin_key}", "--yes", "--force")
        self.addCleanup(first.ctl, "member", "remove", extra_member, "--admin-key", f"@{first.admin_key}", "--yes", "--force")

    def test_the_page_detects_outdated_snapshots(self) -> None:
        b, first = self.browser, self.cluster[0]
        old, status = first.json("member", "export")["snapshot"], first.rpc("node.status")
        status["node"]["name"] = "mallory"
        answers = {"rpc.hello": {"role": "reader"}, "node.status": status, "member.export": {"snapshot": old}}
        self.add_offline_member()
        with Peer(**{ADMIN: {"ok": True}, PULL: {"snapshot": old}, PUSH: {"applied": True}, ASK: answers}) as liar:
            # The bundle has no other address, so the page must check with the members that this peer names.
            self.open(make_bundle(first, liar.addr))
            self.connect()
            b.sees(".lead", "3 of 4 members are online")
            b.js("await page.click('text=Connection')")
            b.sees("h1", "Connected to")
            b.sees(".missed", "keeps an outdated snapshot")
            b.sees(".lead", "checked, and")
            self.assertNotIn("mallory", b.js("return page.content()"))
            b.js("await page.click('text=Lock')")
            self.open(make_bundle(first, liar.addr))
            self.connect()
            b.sees(".lead", "3 of 4 members are online")

    def test_a_server_that_was_offline_gets_the_later_snapshot(self) -> None:
        b, (first, second, third) = self.browser, list(self.cluster)
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.sees("h1", "OK.")
        third.kill()
        self.add_offline_member()
        b.sees(".lead", "Only 2 of 4 members are online")
        for node in (first, second):
            node.kill()
            self.addCleanup(node.start)
        b.sees("h1", "Cannot connect to any server of demo.")
        self.fill(place=third.addr)
        b.js("await page.click('text=Use this address')")  # first, because the page may find the server by itself
        third.start()
        b.sees(".lead", "Only 1 of 4 members is online")
        self.assertEqual(len(third.members()), 4)

    def test_a_server_of_another_version_shows_a_reduced_status(self) -> None:
        b, first = self.browser, self.cluster[0]
        held = first.json("member", "export")["snapshot"]
        records = [{"peer_id": m, "reachability": "offline" if m == self.cluster[2].peer_id else "online", "last_seen_at": "2026-01-01T00:00:00Z",
                    "observed_by": first.peer_id} for m in held["members"]]
        with Peer(**{PULL: {"snapshot": held}, STATUS: {"peers": records}}) as other:
            b.js("await page.clock.install()")
            self.open(make_bundle(first, other.addr))
            self.connect()
            b.sees("h1", "2 of 3 members are online.")
            b.sees(".lead", "does not report quorum")
            b.sees(".missed", "offline")
            other.proc.send_signal(signal.SIGSTOP)
            try:
                b.js("await page.clock.fastForward(21000)")
                b.sees("h1:visible", "Unknown.")
                self.assertNotIn("online", b.text("main"))
            finally:
                other.proc.send_signal(signal.SIGCONT)

    def test_it_locks_after_inactivity(self) -> None:
        b, first = self.browser, self.cluster[0]
        b.js("await page.clock.install()")
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.sees("h1", "OK.")
        b.js("await page.clock.fastForward('14:00'); await page.keyboard.press('Tab'); await page.clock.fastForward('14:00')")
        b.sees("h1", "OK.")
        b.js("await page.clock.fastForward('02:00')")
        b.sees("h1", "Open a cluster with an admin bundle.")

    def test_the_command_for_a_bundle_creates_one(self) -> None:
        b, first = self.browser, self.cluster[0]
        console = Console(first)
        b.js("await page.goto(address)", address=self.host.address)
        console.type(b.text(".command code"))
        b.js("await page.setInputFiles('[type=file]', file)", file=str(console.dir / "admin.bundle"))
        b.sees("h1", "Open demo?")
        b.sees("dd", f"127.0.0.1:{self.cluster[2].port}")
        b.js("await page.click('text=Discard bundle'); await page.fill('textarea', 'p2pos-admin://e30')")
        b.sees("[role=alert]", ".")


class Change(WithStaticPage):
    size = 1

    def test_a_change_is_signed_in_the_page(self) -> None:
        b, first = self.browser, self.cluster[0]
        new = self.cluster.add()
        new.join(first.json("invite")["join"])
        new.start()
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.js("await page.click('.ask a')")
        b.sees("dd", new.peer_id)
        b.js("await page.click('.go')")
        b.sees("h1", "is a member.")
        self.assertRegex(first.log(), r"admin_call.*member\.publish.*peer_id=12D3")
        self.assertNotIn("No quorum has confirmed", b.js("return page.innerText('main')"))
        new.wait_state("healthy")

    def test_a_change_without_quorum_is_refused_and_can_be_forced(self) -> None:
        b, cluster = self.browser, self.enterContext(Cluster())
        form_named(cluster, 2)
        first, second = cluster
        second.stop()
        first.wait_state("degraded")
        self.open(make_bundle(first, first.addr))
        self.connect()
        b.sees("header", "connected to")
        b.go(f"remove/{second.peer_id}")
        b.js("await page.locator('form .go').waitFor(); for (const x of await page.$$('.number')) await x.fill('1');"
             "await page.click('.go')")
        b.sees("[role=alert]", "the server refused the change: no quorum")
        self.assertEqual(len(first.members()), 2)
        self.assertTrue(b.js("return page.isDisabled('.go')"))
        b.js("await page.fill('.number', '1'); await page.click('.go')")
        b.sees("[role=alert]", "No quorum has confirmed this change")
        self.assertEqual(list(first.members()), [first.peer_id])

    def test_the_first_snapshot_is_published(self) -> None:
        b = self.browser
        for is_by_button in True, False:
            with Cluster(3) as c:
                founder, one, two = list(c)  # the founder only creates the keys
                system = founder.init()["cluster"]["system_pubkey"]
                one.join(join_string("demo", system))
                one.start()
                two.join(join_string("demo", system, one.addr))
                two.start()
                self.open(make_bundle(one, one.addr, founder.admin_key))
                self.connect()
                b.sees(".ask", "Publish the first snapshot")
                b.js("await page.click('text=Publish the first snapshot')")
                b.sees("h1", "Create the cluster with 1 member?")
                if is_by_button:
                    b.js("await page.fill('.number', '1'); await page.click('.go')")
                else:
                    Console(one).type(b.text(".command code"))
                b.sees("h1", "The first snapshot was published.")
                one.wait_state("healthy")
                self.assertEqual(one.status()["cluster"]["members"], 1, "a node that is merely connected is not taken in")
                b.js("await page.click('text=Lock')")

    def test_a_page_served_over_https_needs_a_secure_address(self) -> None:
        b, first = self.browser, self.cluster[0]
        cert, key, port = first.dir / "cert.pem", first.dir / "key.pem", free_port()
        Authority(self.cluster.dir).sign(cert, key)
        first.stop()
        first.configure(wss={"cert": str(cert), "key": str(key)}, auto_tls={"mode": "off", "port": port})
        first.start()
        wait_until("it has its certificate", lambda: first.status()["wss"]["fault"] is None)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert, key)
        with StaticHost(tls) as host:
            # Certificate trust is not under test here. The first address is never dialled.
            page_text = b.js("const other = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage(); other.setDefaultTimeout(1000 * process.env.P2POS_PATIENCE);"
                             "await other.goto(address); await other.fill('textarea', text); await other.click('summary'); await other.fill('[name=place]', place); await other.click('.go');"
                             "await other.locator('h1', { hasText: 'At risk.' }).waitFor(); await other.click('text=Connection'); const page_text = await other.innerText('main');"
                             "await other.context().close(); return page_text", address=host.address, text=make_bundle(first, "/ip4/203.0.113.11/tcp/4100"), place=f"/dns4/localhost/tcp/{port}")
        self.assertIn("can connect only to secure addresses", page_text)
        self.assertIn(f"/dns4/localhost/tcp/{port}/tls/ws", page_text)
