# SPDX-License-Identifier: Apache-2.0
"""The web UI through `p2posctl web`: the local server, and the page in a real browser with real nodes."""
import http.client
import json
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest

from lib.advice import Console, find_hint, mark_followed, runs
from lib.browser import Browser, Served
from lib.candidate import Candidate, get_service, wait_service
from lib.containers import Container
from lib.members import form_named
from lib.services import Service
from p2pos import (P2POSCTL, PROGRAMS, ROOT, Cluster, Line, Net, Node, free_port, run, strangers, timed,
                   wait_until)


def ask(port: int, method: str, path: str, body: str = "", **headers: str) -> tuple[int, str]:
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request(method, path, body or None, headers)
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, text


class LocalServer(unittest.TestCase):
    """Access control of the local server, tested without a browser."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.node: Node = cls.cluster.form()[0]

    def test_only_the_page_itself_reaches_the_control_socket(self):
        with Served(self.node) as web:
            own = f"http://127.0.0.1:{web.port}"
            secret = web.address.partition("#")[2]
            status, page = ask(web.port, "GET", "/")
            self.assertEqual(status, 200)
            self.assertNotIn(secret, page)
            self.assertEqual(ask(web.port, "GET", "/", Host="rebound.example")[0], 421)
            self.assertEqual(ask(web.port, "POST", "/open", secret, Origin="http://elsewhere.example")[0], 403)
            self.assertEqual(ask(web.port, "POST", "/open", "0" * 32, Origin=own)[0], 403)
            status, key = ask(web.port, "POST", "/open", secret, Origin=own)
            self.assertEqual(status, 200)
            self.assertEqual(ask(web.port, "POST", "/open", secret, Origin=own)[0], 403)

            def call(question: str, as_whom: str = key) -> tuple[int, str]:
                return ask(web.port, "POST", "/call", question, Origin=own, Authorization=f"Bearer {as_whom}")

            def method(name: str) -> dict:
                return json.loads(call(json.dumps({"jsonrpc": "2.0", "id": 1, "method": name}))[1])

            self.assertEqual(call("{}", secret)[0], 403)
            self.assertEqual(method("node.id")["result"]["peer_id"], self.node.peer_id)
            self.assertEqual(method("node.stop")["error"]["data"]["reason"], "permission_denied")
            self.assertEqual(method("no.such")["error"]["data"]["reason"], "method_not_found")
            self.assertEqual(method("member.get")["error"]["data"]["reason"], "invalid_params")
            self.assertEqual(json.loads(call("{")[1])["error"]["data"]["reason"], "parse_error")
            self.assertEqual(json.loads(call("[]")[1])["error"]["data"]["reason"], "invalid_request")

    def test_the_read_only_address_refuses_every_change_and_outlasts_a_restart(self):
        file = self.node.dir / "web.token"
        with Served(self.node, "--read-only", str(file), "--port", str(free_port())) as web:
            token = file.read_text().strip()
            self.assertEqual(web.address, f"http://127.0.0.1:{web.port}/?token={token}")
            self.assertEqual(file.stat().st_mode & 0o777, 0o600)
            self.assertNotIn(token, ask(web.port, "GET", "/")[1])

        def call(method: str, key: str = token) -> tuple[int, str]:
            return ask(web.port, "POST", "/call", json.dumps({"jsonrpc": "2.0", "id": 1, "method": method}), Authorization=f"Bearer {key}")

        with Served(self.node, "--read-only", str(file), "--port", str(web.port)) as again:
            assert again.proc.stdout
            again.proc.stdout.close()
            self.assertIn(self.node.peer_id, call("node.id")[1])
            self.assertEqual(call("node.id", "0" * 32)[0], 403)
            changes = [m["name"] for m in self.node.rpc("rpc.list")["methods"] if m["role"] == "admin"]
            self.assertIn("node.drain", changes)
            for method in *changes, "config.get", "log.tail":
                self.assertEqual(json.loads(call(method)[1])["error"]["data"]["reason"], "permission_denied", method)
        file.write_text("secret\n")
        refused = self.node.ctl("web", "--read-only", str(file), "--port", str(web.port), check=False)
        self.assertEqual(refused.code, 65)
        self.assertIn("--read-only", refused.err)

    def test_the_unit_serves_the_read_only_address_under_systemd(self):
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-web-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", "install-web", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
        net = self.enterContext(Net(1))
        server = self.enterContext(Container("web1", net.names[0], tmp / "web1", tmp / "usr/local"))
        server.wait_for_boot()
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && p2posctl init --cluster demo && systemctl enable --now p2posd")
        self.assertEqual(server.shell("systemctl is-enabled p2pos-web").out, "disabled\n")
        server.do("systemctl enable --now p2pos-web")
        server.wait("""curl -sf -H "Authorization: Bearer $(cat /var/lib/p2pos-web/token)" -d '{"jsonrpc":"2.0","id":1,"method":"node.id"}' """
                    "http://127.0.0.1:4180/call | grep demo")
        self.assertNotIn(server.do("cat /var/lib/p2pos-web/token").strip(), server.do("journalctl --no-pager"))

    def test_it_exits_when_its_output_is_closed(self):
        web = Served(self.node)
        assert web.proc.stdout
        web.proc.stdout.close()
        self.assertEqual(web.proc.wait(), 0)

    @runs("leave out the option to use any free port", "use a port from 1 to 65535, such as --port 4180")
    def test_an_unavailable_or_invalid_port_has_a_hint(self):
        with Served(self.node) as web:
            taken = self.node.ctl("web", "--port", str(web.port), check=False)
            mark_followed(find_hint("leave out the option to use any free port", taken))
            with Served(self.node) as other:
                self.assertNotEqual(other.port, web.port)
        mark_followed(find_hint("use a port from 1 to 65535, such as --port 4180", self.node.ctl("web", "--port", "soon", check=False)))
        with Served(self.node, "--port", str(web.port)) as again:
            self.assertEqual(again.port, web.port)

    @runs("set P2POS_WEB_DIR to the directory that contains index.html")
    def test_without_the_page_it_says_how_to_name_its_directory(self):
        with tempfile.TemporaryDirectory() as tmp:
            program = shutil.copy(P2POSCTL, tmp)
            alone = subprocess.run([program, "--socket", self.node.socket, "web"], capture_output=True, text=True, check=False, env={})
            self.assertEqual(alone.returncode, 66)
            self.assertIn("P2POS_WEB_DIR", alone.stderr)
            mark_followed(alone.stderr)
            served = subprocess.Popen([program, "--socket", self.node.socket, "web"], stdout=subprocess.PIPE, text=True,
                                      env={"P2POS_WEB_DIR": str(ROOT / "web/built")})
            assert served.stdout
            self.assertIn("http://127.0.0.1:", served.stdout.readline())
            served.terminate()
            served.wait()
            served.stdout.close()


class Page(unittest.TestCase):
    """The page as served by `p2posctl web` on the first of three servers."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster())
        form_named(cls.cluster, 3)

    def setUp(self) -> None:
        self.cluster.wait_full()
        self.web = self.enterContext(Served(self.cluster[0]))
        self.browser = self.enterContext(Browser())
        self.browser.js("globalThis.asked = []; globalThis.wrong = [];"
                        "page.on('request', (r) => asked.push(r.url()));"
                        "page.on('console', (m) => wrong.push(m.text())); page.on('pageerror', (e) => wrong.push(e.message));"
                        "globalThis.began = Date.now(); await page.goto(address)", address=self.web.address)

    def shown_command(self) -> str:
        return self.browser.text(".command code")

    def test_a_server_failure_and_its_recovery_are_shown(self):
        b, offline = self.browser, self.cluster[2]
        b.sees("h1", "OK. The cluster has quorum.")
        b.sees(".lead", "All 3 members are online; quorum is 2. Tolerates 1 more failure.")
        b.sees(".matrix tbody tr", "fra1-b")
        b.sees("section", "All 3 responding servers have this snapshot.")
        offline.kill()
        b.sees("h1", "At risk. The cluster has quorum, but no server may fail.")
        b.sees("h1 .warning", "At risk.")
        b.sees(".lead", "ams1-a has been offline")
        b.sees(".lead", "Tolerates no more failures.")
        b.sees(".forecast", "fra1-a and fra1-b must not fail: the cluster would lose quorum.")
        b.sees(".missed", "ams1-a")
        b.sees(".matrix .x", "no")
        b.sees(".events li", "ams1-a went offline")
        b.sees("h2 small", "merged from 2 servers")
        self.assertEqual(b.js("return page.locator('.events li', { hasText: 'ams1-a went offline' }).count()"), 1)
        self.assertIn("ams1-a", b.text(".members tbody tr"))  # problems first
        b.sees(".axis text", "now")

        b.js("await page.click('.lead a')")
        b.sees(".advice", "systemctl start p2posd")
        b.js("await page.click('.language')")
        b.sees(".advice", "p2posd 未运行")
        b.sees(".advice .detail", "ams1-a")
        prose = b.js("return page.evaluate(() => [...document.querySelectorAll('h1, h2, .lead, .advice > span > span, .problem > span, section > p')].map((e) => e.innerText).join(' '))")
        self.assertEqual(set(re.findall(r"[A-Za-z][\w-]+", prose)), {"p2posd", "ams1-a", "fra1-a", "fra1-b"})
        b.js("await page.click('.language')")
        Console(offline).type(self.shown_command())
        b.sees("h1", "OK.")
        b.js("await page.click('nav a')")
        b.js("await page.click('text=ams1-a')")
        b.sees("h1", "ams1-a is online.")
        b.sees("dd", offline.peer_id)

    def test_the_membership_is_changed_by_the_shown_commands(self):
        b, first = self.browser, self.cluster[0]
        new = self.cluster.add()
        console = Console(first)
        b.js("await page.click('nav >> text=Members'); await page.click('text=Add a server'); await page.fill('[name=tags]', 'role=db')")
        b.sees(".command", "--tag role=db")
        self.assertIn("role=db", console.type(self.shown_command()).out)
        b.js("await page.click('.go')")
        b.sees("h1", "Run these commands on the new server.")
        for command in b.js("return page.locator('.command code').allInnerTexts()"):
            Console(new, place=new.dir).type(command)
        new.peer_id = new.rpc("node.id")["peer_id"]

        b.sees(".ask", f"{new.rpc('node.id')['name']} requested to join")
        b.sees(".ask", "from 127.0.0.1:")
        for view in "", "members":
            b.go(view)
            for heading in "加入请求", "Join requests":
                b.js("await page.click('.language')")
                b.sees("h2:has(+ .ask)", heading)
                b.check_layout(f"{view or 'cluster'}-{'en' if heading.isascii() else 'zh'}")
        b.js("""await page.setViewportSize({ width: 375, height: 900 });
            await page.waitForSelector('[aria-label="Drain… fra1-b"]');
            await page.setViewportSize({ width: 1280, height: 900 })""")
        b.js("await page.click('.ask a')")
        b.sees(".lead", "After the change, 4 of 4 members will be online and quorum will be 3: the cluster keeps quorum.")
        b.sees("dd", new.peer_id)
        console.type(self.shown_command())
        b.sees("h1", "is a member.")
        new.wait_state("healthy")

        b.js("await page.click('nav a >> nth=1'); await page.click('[aria-label=\"Remove… fra1-b\"]')")
        b.sees("h1", "Remove fra1-b?")
        b.sees(".effect", "Quorum")
        self.assertEqual(b.text(".effect tbody tr:nth-child(2)"), "Quorum 3 2")
        console.type(self.shown_command())
        b.sees("h1", "fra1-b is not a member.")

        b.js("await page.click('nav >> text=History')")
        b.sees("tbody tr", "−fra1-b")
        b.js("await page.click('.lists a')")
        b.sees("dt", "To add")
        console.type(self.shown_command())
        b.sees("h1", "The membership was rolled back.")
        self.assertIn(self.cluster[1].peer_id, first.members())

    def test_a_navigation_before_the_first_paint_is_followed(self):
        b = self.browser
        for rendered in "main", "nav":  # before and after the one-time secret has been exchanged
            web = self.enterContext(Served(self.cluster[0]))
            b.js("""await page.addInitScript(([port, selector]) => {
                if (location.port !== String(port)) return;
                new MutationObserver((_, observer) => {
                    if (!document.querySelector(selector)) return;
                    observer.disconnect();
                    history.replaceState(history.state, '', '#/admins');
                    dispatchEvent(new Event('hashchange')); // the browser's own event could come after the paint
                }).observe(document, { childList: true, subtree: true });
            }, [port, rendered]); await page.goto(address)""", port=web.port, rendered=rendered, address=web.address)
            b.sees("h1", "can change the membership.")

    def test_several_changes_have_one_command(self):
        b, first, other = self.browser, self.cluster[0], strangers(1)[0]
        b.sees("h1", "OK.")
        for draft in f"+{other}/-{self.cluster[1].peer_id}", f"-{other}/+{self.cluster[1].peer_id}":
            b.js("await page.evaluate((to) => { location.hash = to }, to)", to=f"#/change/{draft}")
            b.sees("h1", "Apply these 2 changes?")
            Console(first).type(self.shown_command())
            b.sees("h1", "The membership was changed.")
            self.assertEqual(other in first.members(), draft.startswith("+"))

    def test_an_admin_is_created_and_revoked(self):
        b, console = self.browser, Console(self.cluster[0])
        b.sees("h1", "OK.")
        b.js("await page.click('nav >> text=Admins')")
        b.sees("h1", "1 admin can change the membership.")
        b.sees("td", "364 more days")
        b.js("await page.click('text=Create an admin')")
        console.type(self.shown_command())
        console.type("p2posctl member re-sign --admin-key @alice/admin.key --yes")
        b.js("await page.click('nav >> text=Admins')")
        b.sees("h1", "2 admins can change the membership.")
        b.js("await page.click('tr:has-text(\"signed the current snapshot\") a')")
        b.sees("h1", "Revoke 12D3KooW")
        b.js("await page.selectOption('select', { index: 1 })")
        console.type(self.shown_command())
        b.sees("h1", "is revoked.")
        b.js("await page.click('main a')")
        b.sees("td", "revoked")
        b.sees("h1", "1 admin can change")
        unlisted = console.type("p2posctl admin new --cluster demo --system-key @system.key --out bob >/dev/null; cat bob/admin.proof").json["peer_id"]
        b.js("await page.fill('#admin', id); await page.click('.add button')", id=unlisted)
        console.type(self.shown_command())
        b.sees("h1", "is revoked.")

    def test_a_join_request_is_rejected_by_button_and_by_command(self):
        b, first = self.browser, self.cluster[0]
        for is_by_button in True, False:
            with Cluster(1) as other:
                other[0].join(self.cluster.join_string)
                other[0].start()
                b.go("")
                b.js("await page.click('.ask >> text=Reject')")
                b.sees("dd", other[0].peer_id)
                if is_by_button:
                    b.js("await page.click('.go')")
                else:
                    Console(first).type(self.shown_command())
                b.sees("h1", "was rejected." if is_by_button else "has no pending join request.")
                self.assertEqual(first.json("member", "pending")["pending"], [])

    def test_a_rollback_without_quorum_works_as_copied(self):
        b, first = self.browser, self.cluster[0]
        first.ctl("member", "add", *strangers(4), "--admin-key", self.cluster.admin_key, "--yes", "--force")
        b.sees("h1 .critical", "No quorum.")
        b.js("await page.click('nav >> text=History'); await page.click('.lists a')")
        b.js("await context.grantPermissions(['clipboard-read', 'clipboard-write']); await page.click('text=Copy')")
        b.sees("button", "Copied")
        Console(first).type(b.js("return page.evaluate(() => navigator.clipboard.readText())"))
        b.sees("h1", "The membership was rolled back.")

    def test_the_command_in_each_footer_works(self):
        b, console, other = self.browser, Console(self.cluster[0]), self.cluster[1].peer_id
        b.sees("h1", "OK.")
        for route, command in (("members", "member list"), ("", "status"), ("history", "member history"), ("admins", "admin list"), ("why", "explain"),
                               ("messages", "msg list"), (f"member/{other}", "explain 12D3"), ("group", "group list"), (f"talk/{other}", "--with")):
            b.go(route)
            b.sees("footer", command)
            console.type(b.text("footer code"))

    def test_200_servers_can_be_searched_and_filtered(self):
        b = self.browser
        b.pretend_servers(197)
        b.sees(".lead", "197 of 200 members are online")

        def names() -> list[str]:
            return list(b.js("return page.locator('.members tbody th b').allInnerTexts()"))

        self.assertEqual(names()[:9], ["web50", "web100", "web150", "ams1-a", "fra1-a", "fra1-b", "web1", "web2", "web3"])
        b.js("await page.click('.tag:text-is(\"role=db\")')")
        b.sees("[role=status]", "19 of 200 servers")
        b.js("await page.fill('[type=search]', 'WEB1 zone=fra1')")
        b.sees("[role=status]", "5 of 200 servers")
        self.assertEqual(names(), ["web100", "web10", "web130", "web160", "web190"])

    def test_one_tab_gets_access_stores_nothing_and_contacts_no_other_host(self):
        b = self.browser
        b.sees("h1", "OK.")
        print(f"\nfrom the address to the cluster: {b.js('return Date.now() - began')} ms")
        self.assertNotIn(self.web.address.partition("#")[2], b.js("return page.url()"))
        b.js("await page.addInitScript(() => addEventListener('hashchange', (e) => window.isBusy && e.stopImmediatePropagation()))")
        b.js("await page.reload()")
        b.sees("h1", "OK.")
        b.js("""const loaded = page.waitForEvent('load');
            await page.$eval('nav a >> nth=1', (a) => { window.isBusy = true; a.click(); location.reload(); });
            await loaded""")  # the reload comes before the page has reacted
        b.sees("h1", "The cluster has 3 members.")
        b.js("await page.goBack()")
        b.sees("nav [aria-current]", "Cluster")
        for address in self.web.address, self.web.address.partition("#")[0]:  # without the secret, it does not ask for a bundle
            b.js("const second = await context.newPage(); await second.goto(address);"
                 "await second.locator('main', { hasText: 'one-time link has already been used' }).waitFor(); await second.close()", address=address)
        self.assertEqual(b.js("return page.evaluate(async () => [document.cookie, localStorage.length, sessionStorage.length,"
                              "(await indexedDB.databases()).length, (await caches.keys()).length])"), ["", 0, 0, 0, 0])
        self.assertEqual(b.js("return context.cookies()"), [])
        self.assertEqual([u for u in b.js("return asked") if not u.startswith((f"http://127.0.0.1:{self.web.port}/", "data:"))], [])
        self.assertEqual(b.js("return wrong"), [])

    def test_it_can_be_used_by_keyboard_and_in_chinese(self):
        b = self.browser
        b.sees("h1", "OK.")
        b.js("await page.keyboard.press('Tab'); await page.keyboard.press('Enter')")
        b.sees("h1", "正常。 集群满足法定人数。")
        b.sees("html[lang=zh]", "正常。")
        b.js("for (let i = 0; i < 2; i++) await page.keyboard.press('Tab'); await page.keyboard.press('Enter')")
        b.sees("h1", "集群共有 3 个成员。")

    def test_a_daemon_without_a_verdict_is_too_old(self):
        b = self.browser
        b.js("""await context.route('**/call', async (route) => {
            const json = await route.fetch().then((r) => r.json()).catch(() => null);
            delete json?.result?.verdict;
            await route.fulfill({ json }).catch(() => null);
        })""")
        b.sees("h1 .none", "Too old.")

    def test_it_reports_an_unresponsive_daemon(self):
        b, first = self.browser, self.cluster[0]
        b.sees("h1", "OK.")
        first.stop()
        b.sees("[role=alert]", "The daemon is not responding")
        b.sees("h1", "OK.")  # the last known state stays visible for 20 s, dimmed
        Console(first).type(b.text("[role=alert] code"))
        b.misses("[role=alert]")
        self.web.proc.send_signal(signal.SIGINT)
        b.sees("[role=alert]", "p2posctl web has exited")

    def open_wall_display(self) -> Served:
        """With a clock that the test controls. It hides the header by which the one-time address is recognised."""
        first = self.cluster[0]
        web = self.enterContext(Served(first, "--read-only", str(first.dir / "token"), "--port", str(free_port())))
        self.browser.js("""await page.clock.install();
            await page.addInitScript(() => { // that clock does not cover this function
                AbortSignal.timeout = (ms) => { const c = new AbortController(); setTimeout(() => c.abort(), ms); return c.signal; };
            });
            await page.goto(address)""", address=web.address)
        return web

    def test_a_silent_source_leaves_only_the_age_of_its_data(self):
        b, first, web = self.browser, self.cluster[0], self.open_wall_display().proc
        self.addCleanup(web.send_signal, signal.SIGCONT)
        self.addCleanup(first.thaw)
        # The second case is a laptop that resumes: its wall clock has jumped, but no timer is overdue.
        for freeze, thaw, wait, age in (
                (lambda: web.send_signal(signal.SIGSTOP), lambda: web.send_signal(signal.SIGCONT), "fastForward(21000)", " s ago."),
                (first.freeze, first.thaw, "setSystemTime(await page.evaluate('Date.now()') + 7230000)", "2 h ago.")):
            b.sees("h1:visible", "OK.")
            b.sees("header time", "updated ")
            freeze()
            b.js(f"await page.clock.{wait}")
            b.sees("h1:visible", age)
            self.assertRegex(b.text("main"), r"^Unknown\. The last update was [^.]+ ago\. The server is not responding")
            self.assertNotRegex(b.text("body"), "OK|online")
            b.check_layout("stale")
            thaw()
            b.misses(".unknown")

    def test_it_recovers_from_requests_that_are_never_answered(self):
        b = self.browser
        self.open_wall_display()
        b.sees("h1", "OK.")
        b.js("""globalThis.isLost = true;
            await new Promise((lost) => context.route('**/call', (route) => {
                if (!isLost) return route.continue();
                if (route.request().postDataJSON().method === 'node.status') lost();
            }));
            await page.clock.fastForward(21000)""")
        b.sees("h1:visible", "Unknown.")
        b.js("globalThis.isLost = false; await page.clock.fastForward(15000)")
        b.sees("h1:visible", "OK.")


class Services(unittest.TestCase):
    """Two candidates of a service and a witness, watched from the witness."""

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster())  # a lease that an earlier test left would change the verdict
        form_named(self.cluster, 3)
        self.browser = self.enterContext(Browser())
        self.browser.js("globalThis.wrong = []; page.on('console', (m) => wrong.push(m.text())); page.on('pageerror', (e) => wrong.push(e.message))")

    def open(self, node: Node, *args: str) -> Served:
        web = self.enterContext(Served(node, *args))
        self.browser.js("await page.goto(address)", address=web.address)
        return web

    def start_candidates(self, name: str, term_ms: int = 30000, **fields: str) -> list[Candidate]:
        """Returns when the service runs on fra1-b and ams1-a is its standby."""
        candidates = []
        for standbys, node in enumerate(self.cluster.nodes[1:]):
            candidates.append(self.enterContext(Candidate(node, name, term_ms, **fields)))
            wait_service([self.cluster[0]], name, state="running", standbys=standbys)
        return candidates

    def run_command(self, node: Node) -> None:
        Console(node).type(self.browser.text(".command code"))

    def test_a_failover_and_a_missing_holder_are_shown(self):
        b, (witness, first, second) = self.browser, list(self.cluster)
        markup = "<img src=x onerror=alert(1)>"
        _, standby = self.start_candidates("db", term_ms=10000, summary=markup)
        self.open(witness, "--read-only", str(witness.dir / "token"), "--port", str(free_port()))
        b.sees("h1", "OK. Service db is running.")
        b.sees(".services tr", markup)
        first.kill()
        b.sees("h1", "At risk. Service db has no ready standby.")
        b.sees(".events li", "db moved from fra1-b to ams1-a: fra1-b went offline")
        self.assertEqual(b.js("return page.locator('.events li', { hasText: 'db moved' }).count()"), 1)
        self.assertEqual(b.js("return page.locator('a.button, img').count()"), 0)

        history = b.js("const tab = await context.newPage(); await tab.goto(await page.locator('.services a').evaluate((a) => a.href));"
                       "const text = await tab.innerText('.failovers'); await tab.close(); return text")
        self.assertIn("fra1-b → ams1-a", history)

        standby.report("stopping")
        standby.ask("lease.leave", lease="db")
        standby.close()
        b.js("await page.bringToFront()")
        b.sees("h1", "No holder. Service db has no holder")
        b.sees(".services .critical", "no holder")
        self.assertEqual(b.js("return wrong"), [])
        self.assertIsNone(get_service(second, "db")["holder"])

    def test_each_candidate_shows_its_last_run_and_its_flaws(self):
        b, (witness, first, _) = self.browser, list(self.cluster)
        holder, standby = self.start_candidates("web")
        self.open(witness)
        b.go("service/web")
        b.sees("h1 .ok", "OK.")
        b.sees("tr:has-text('ams1-a') .proof", "Untested: start")
        b.sees("tr:has-text('fra1-b') .last-run", "now")
        b.sees("tr:has-text('ams1-a') .last-run", "never")
        b.check_layout("service-untested")
        self.assertEqual(b.text(".command code"), "p2posctl service test web")
        self.run_command(witness)
        b.sees("tr:has-text('ams1-a') .last-run time", " ago")
        b.misses(".command")

        failure = {"failure": "<img src=x> exited with 1", "failed_ms": int(time.time() - 7230) * 1000}
        flaws = {"restart_error": "nginx.service is masked", "warning": "nginx.service is enabled", "routes": 0, "lost_routes": 1}
        expected = ("standby, last choice Start failed 2 h ago <img src=x> exited with 1 May be unreachable for clients route failed: .*default route, "
                    "unlike another candidate Would fail after a restart nginx.service is masked Needs attention nginx.service is enabled")

        def is_shown() -> bool:  # evidence expires unless it is repeated
            standby.ask("service.evidence", service="web", evidence=failure | flaws)
            holder.ask("service.evidence", service="web", evidence={"routes": 1})
            return bool(re.search(expected, b.text("tr:has(th:has-text('ams1-a'))")))
        wait_until("the flaws are shown", is_shown, pause=0.2)
        b.sees("tr:has-text('ams1-a')", "Move here")
        b.check_layout("service-flaws")
        b.go("")
        b.sees(".services tr", "none ready")
        self.assertEqual(b.js("return wrong"), [])
        self.assertEqual(get_service(witness)["holder"], first.peer_id)

    def test_an_outage_is_red_while_the_service_keeps_starting(self):
        b, (witness, first, _) = self.browser, list(self.cluster)
        only = self.enterContext(Candidate(first, "cache", 30000))
        wait_service([witness], "cache", state="running")
        self.open(witness)
        only.on_take = "starting"
        only.give_up("check_failed")
        wait_service([witness], "cache", state="starting")
        # The grant alone gives that state, possibly before the candidate knows the token that it must report.
        wait_until("the candidate starts", lambda: get_service(witness, "cache")["candidates"][0]["state"] == "starting")
        only.give_up("resource_failed")
        b.sees("h1 .critical", "Down.")
        b.sees("h1", "Service cache has been down for")
        outage = get_service(witness, "cache")["outage"]
        for route, headline in ("service/cache", "Down. cache is not serving clients."), ("", "Down. Service cache"):
            b.go(route)
            b.sees("h1", headline)
            b.sees(".alert.outage", f"Reason: {outage['reason']}. 1 attempt to start it has failed.")
            self.assertEqual(b.js("return page.getAttribute('.outage time', 'datetime')")[:16], outage["since"][:16])
        b.sees(".services .critical", "down")
        b.sees(".events .critical", "cache is down: fra1-b failed its health check")
        only.report("running")
        b.sees(".events li", "cache is running again on fra1-b after")
        b.misses(".outage")
        self.assertEqual(b.js("return page.locator('.events li', { hasText: 'is down' }).count()"), 1)
        self.assertEqual(b.js("return wrong"), [])

    def test_a_drain_waits_for_a_standby_and_for_the_restart_lease(self):
        b, (witness, first, second) = self.browser, list(self.cluster)
        _, standby = self.start_candidates("web")
        standby.report("not_ready")
        self.open(first)
        b.go(f"drain/{first.peer_id}")
        blocked = wait_until("the drain is unsafe", lambda: not (c := first.rpc("node.check", operation="drain"))["safe"] and c)
        b.sees(".alert", blocked["reason"])
        self.assertEqual(b.text(".command code"), "p2posctl node drain --wait")
        b.js("await page.click('text=Drain when it is safe')")
        b.sees("[role=status]", f"Waiting: {blocked['reason']}")
        b.js("await page.reload(); await page.click('text=Cancel the drain')")
        b.sees("h1", "Drain fra1-b?")
        self.assertEqual(get_service(witness)["holder"], first.peer_id)

        with Line(witness) as restarting:
            restarting.ask("lease.take", lease="restart")
            wait_until("the witness holds the lease", lambda: first.rpc("lease.get", lease="restart")["holder"] == witness.peer_id)
            standby.report("standby")
            b.sees(".impact", "web")
            b.js("await page.click('.go')")
            b.sees("[role=status]", "fra1-a holds the restart lease")
            self.assertIsNone(first.status()["node"]["drained_at"])
            restarting.ask("lease.leave", lease="restart")
        b.sees("h1", "fra1-b is drained. It is safe to stop.")
        self.assertEqual(get_service(first)["holder"], second.peer_id)

        self.open(second)  # the only other candidate is drained
        b.go(f"drain/{second.peer_id}")
        b.js("await page.click('text=Drain now anyway')")
        b.sees(".lead", "it is not confirmed that you can stop it safely")
        b.sees(".alert.warning", "standby")
        self.assertEqual(b.js("return wrong"), [])

    def test_postgresql_copies_are_shown_with_their_problems(self):
        b = self.browser
        primary, standby = self.start_candidates("pg")
        primary.report("running", details={"postgres": "primary t=3 sync=1 p=1 set=200,8,10,0,64"})
        standby.report("standby", details={"postgres": "standby t=3 lag=24500000 p=2 set=100,8,10,0,64"})
        self.open(self.cluster[0])
        b.sees("h1", "Service pg cannot commit")
        b.js("await page.click('.services a[href$=\"service/pg\"]')")
        for text in "Commits are blocked", "Replay has stopped", "max_connections 100 ≠ 200", "24.5 MB":
            b.sees(".copies tr", text)
        self.assertEqual(b.js("return wrong"), [])

    @timed  # the former holder takes the lease again if the target of a move stalls
    def test_move_pause_and_drain_by_button_and_by_command(self):
        b, (witness, first, second) = self.browser, list(self.cluster)
        self.start_candidates("web")
        self.open(first)
        b.js("await page.click('[aria-label=\"Move… web\"]')")
        b.sees(".lead", "web stops on fra1-b and then starts on ams1-a.")
        self.assertEqual(get_service(witness)["holder"], first.peer_id)
        b.js("await page.click('.go')")
        b.sees("h1", "web runs on ams1-a.")
        b.go("service/web")
        b.sees(".failovers", "an operator moved it")
        Console(witness).type(b.text("footer code"))
        b.js("await page.click('text=Move here')")
        self.run_command(witness)
        b.sees("h1", "web runs on fra1-b.")

        for is_by_button in True, False:
            for route, done in (("pause/web", "web is paused."), ("resume/web", "web is resumed."),
                                (f"drain/{first.peer_id}", "fra1-b is drained."), (f"undrain/{first.peer_id}", "fra1-b is in service.")):
                b.go(route)
                b.sees(".command", route.partition("/")[0])
                if is_by_button and route.startswith("drain"):
                    b.sees(".impact", "web")
                if is_by_button:
                    b.js("await page.click('.go')")
                else:
                    self.run_command(first)
                b.sees("h1", done)
        wait_service([witness], holder=second.peer_id, paused=False)

        b.go(f"drain/{second.peer_id}")
        b.sees(".lead", "This page controls only the server that it was opened on.")
        b.sees("h2 small", "run it on ams1-a")
        self.assertEqual(b.js("return wrong"), [])

    def test_restart_stop_and_start_by_button(self):
        b, (witness, first, _) = self.browser, list(self.cluster)
        s = Service(self, "app")
        s.add(first, "running")
        self.open(witness)
        for before, starts, verb, done in (("app runs on", 1, "Restart", "app runs on fra1-b."),
                                           ("app runs on", 2, "Stop", "An operator stopped app."),
                                           ("Stopped. An operator stopped app.", 2, "Start", "app runs on fra1-b.")):
            s.wait_starts(*[first] * starts)
            b.go("service/app")
            b.sees("h1", before)
            b.js(f"await page.click('[aria-label=\"{verb}… app\"]')")
            b.sees(".command", f"p2posctl service {verb.lower()} app")
            if verb == "Stop":
                b.sees(".impact", "Service 'app' stops on all nodes.")
            b.js("await page.click('.go')")
            b.sees("h1", done)
        s.wait_starts(first, first, first)
        self.assertEqual(b.js("return wrong"), [])

    def test_a_lease_is_moved_and_stays_listed_when_its_only_holder_dies(self):
        b, (witness, first, second) = self.browser, list(self.cluster)
        self.open(witness)
        runs_under_lease = []
        for node, state in (first, "held"), (second, "waiting"):
            proc = self.enterContext(subprocess.Popen([P2POSCTL, "--socket", node.socket, "lease", "run", "backup", "--term", "15s", "--", "sleep", "600"],
                                                      stderr=subprocess.DEVNULL))
            self.addCleanup(proc.terminate)
            runs_under_lease.append(proc)
            wait_until(f"the lease is {state}", lambda node=node, state=state: any(
                (x["lease"], x["here"]) == ("backup", state) for x in node.rpc("lease.list")["leases"]))
        b.js("await page.click('[aria-label=\"Move… backup\"]')")
        self.run_command(witness)
        b.sees("h1", "backup runs on ams1-a.")
        runs_under_lease[0].terminate()
        runs_under_lease[0].wait()
        b.go("")
        b.sees(".services tr", "ams1-a")
        second.kill()
        b.sees("h1", "No holder. Lease backup has no holder.")
        b.sees(".services .critical", "no holder")
        b.sees(".events li", "backup moved from fra1-b to ams1-a")
        b.js("await page.click('text=Dismiss')")
        self.run_command(witness)
        b.sees("h1", "backup is no longer listed")
