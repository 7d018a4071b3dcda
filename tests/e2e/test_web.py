# SPDX-License-Identifier: Apache-2.0
"""The Web Admin by its local door: `p2posctl web`, and its page in a real browser at real nodes."""
import http.client
import json
import shutil
import signal
import subprocess
import tempfile
import unittest

from advice import Desk, heeded, runs, said
from browser import Browser, Served
from p2pos import P2POSCTL, ROOT, Cluster, Node, strangers, wait_until

NAMES = ("fra1-a", "fra1-b", "ams1-a", "sgp1-a")


def form(c: Cluster, size: int) -> None:
    """Nodes with names."""
    for _ in range(size):
        c.add()
    c.form()
    for node, name in zip(c, NAMES):
        node.ctl("config", "set", "node.name", name)
    wait_until("all names are known", lambda: {m["name"] for m in c[0].status()["members"]} == set(NAMES[:size]))


def ask(port: int, method: str, path: str, body: str = "", **headers: str) -> tuple[int, str]:
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request(method, path, body or None, headers)
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, text


class Door(unittest.TestCase):
    """Without a browser: who gets in, and to what."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.node: Node = cls.cluster.form()[0]

    def test_only_the_page_itself_gets_to_the_socket(self):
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

    def test_it_ends_when_nobody_reads_any_more(self):
        web = Served(self.node)
        assert web.proc.stdout
        web.proc.stdout.close()
        self.assertEqual(web.proc.wait(), 0)

    @runs("leave out the option to use any free port", "use a port from 1 to 65535, such as --port 4180")
    def test_a_port_that_cannot_be_had(self):
        with Served(self.node) as web:
            taken = self.node.ctl("web", "--port", str(web.port), check=False)
            heeded(said("leave out the option to use any free port", taken))
            with Served(self.node) as other:
                self.assertNotEqual(other.port, web.port)
        heeded(said("use a port from 1 to 65535, such as --port 4180", self.node.ctl("web", "--port", "soon", check=False)))
        with Served(self.node, "--port", str(web.port)) as again:
            self.assertEqual(again.port, web.port)

    @runs("build it in the source directory (needs Node.js): make web")
    def test_where_the_page_is_missing_it_is_said_how_to_build_it(self):
        with tempfile.TemporaryDirectory() as tmp:
            program = shutil.copy(P2POSCTL, tmp)
            alone = subprocess.run([program, "--socket", self.node.socket, "web"], capture_output=True, text=True, check=False)
            self.assertEqual(alone.returncode, 66)
            self.assertIn("make web", alone.stderr)
            subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={tmp}", "web"], check=True, capture_output=True)
            heeded(alone.stderr)
            served = subprocess.Popen([program, "--socket", self.node.socket, "web"], stdout=subprocess.PIPE, text=True)
            assert served.stdout
            self.assertIn("http://127.0.0.1:", served.stdout.readline())
            served.terminate()
            served.wait()
            served.stdout.close()


class Page(unittest.TestCase):
    """As somebody uses it who has typed `p2posctl web` at the first of three servers."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster())
        form(cls.cluster, 3)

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

    def test_a_server_goes_and_comes_back(self):
        b, away = self.browser, self.cluster[2]
        b.sees("h1", "Healthy. All 3 members are online; quorum is 2.")
        b.sees(".lead", "Tolerates 1 more failure.")
        b.sees(".matrix tbody tr", "fra1-b")
        b.sees("section", "All 3 responding servers have this snapshot.")
        away.kill()
        b.sees("h1", "Healthy. 2 of 3 members are online; quorum is 2.")
        b.sees(".lead", "ams1-a has been offline")
        b.sees(".lead", "One more failure loses quorum.")
        b.sees(".missed", "ams1-a")
        b.sees(".matrix .x", "no")
        b.sees(".events li", "ams1-a went offline")

        b.js("await page.click('.lead a')")
        b.sees(".advice", "systemctl start p2posd")
        Desk(away).type(self.shown_command())
        b.sees("h1", "Healthy. All 3 members are online")
        b.js("await page.click('nav a')")
        b.js("await page.click('text=ams1-a')")
        b.sees("h1", "ams1-a is online.")
        b.sees("dd", away.peer_id)

    def test_the_list_is_changed_by_the_commands_that_it_shows(self):
        b, first = self.browser, self.cluster[0]
        new = self.cluster.add()
        new.join(first.json("invite")["join"])
        new.start()
        desk = Desk(first)

        b.sees(".ask", "requested to join")
        b.js("await page.click('.ask a')")
        b.sees(".lead", "After the change, 4 of 4 members will be online and quorum will be 3: the cluster keeps quorum.")
        b.sees("dd", new.peer_id)
        desk.type(self.shown_command())
        b.sees("h1", "is a member.")
        new.wait_state("healthy")

        b.js("await page.click('nav a >> nth=1'); await page.click('[aria-label=\"Remove… fra1-b\"]')")
        b.sees("h1", "Remove fra1-b?")
        b.sees(".effect", "Quorum")
        self.assertEqual(b.text(".effect tbody tr:nth-child(2)"), "Quorum 3 2")
        desk.type(self.shown_command())
        b.sees("h1", "fra1-b is not a member.")

        b.js("await page.click('nav >> text=History')")
        b.sees("tbody tr", "−fra1-b")
        b.js("await page.click('tbody tr:nth-child(2) a')")
        b.sees("dt", "To add")
        desk.type(self.shown_command())
        b.sees("h1", "The membership was rolled back.")
        self.assertIn(self.cluster[1].peer_id, first.members())

    def test_several_changes_have_one_command(self):
        b, first, other = self.browser, self.cluster[0], strangers(1)[0]
        b.sees("h1", "Healthy.")
        for draft in f"+{other}/-{self.cluster[1].peer_id}", f"-{other}/+{self.cluster[1].peer_id}":
            b.js("await page.evaluate((to) => { location.hash = to }, to)", to=f"#/change/{draft}")
            b.sees("h1", "Apply these 2 changes?")
            Desk(first).type(self.shown_command())
            b.sees("h1", "The membership was changed.")
            self.assertEqual(other in first.members(), draft.startswith("+"))

    def test_an_admin_comes_and_is_revoked(self):
        b, desk = self.browser, Desk(self.cluster[0])
        b.sees("h1", "Healthy.")
        b.js("await page.click('nav >> text=Admins')")
        b.sees("h1", "1 admin can change the membership.")
        b.sees("td", "364 more days")
        b.js("await page.click('text=Create an admin')")
        desk.type(self.shown_command())
        desk.type("p2posctl member rollback 0 --admin-key @alice/admin.key --yes")
        b.js("await page.click('nav >> text=Admins')")
        b.sees("h1", "2 admins can change the membership.")
        b.js("await page.click('tr:has-text(\"signed the current snapshot\") a')")
        b.sees("h1", "Revoke 12D3KooW")
        b.js("await page.selectOption('select', { index: 1 })")
        desk.type(self.shown_command())
        b.sees("h1", "is revoked.")
        b.js("await page.click('main a')")
        b.sees("td", "revoked")
        b.sees("h1", "1 admin can change")

    def test_one_browser_which_keeps_nothing_and_asks_nobody_else(self):
        b = self.browser
        b.sees("h1", "Healthy.")
        print(f"\nfrom the address to the cluster: {b.js('return Date.now() - began')} ms")
        self.assertNotIn(self.web.address.partition("#")[2], b.js("return page.url()"))
        b.js("await page.reload()")
        b.sees("h1", "Healthy.")
        b.js("await page.click('nav a >> nth=1'); await page.reload()")
        b.sees("h1", "The cluster has 3 members.")
        other = b.js("const second = await context.newPage(); await second.goto(address); await second.waitForSelector('h1 + p');"
                     "const text = await second.innerText('main'); await second.close(); return text", address=self.web.address)
        self.assertIn("one-time link has already been used", other)
        bare = b.js("const second = await context.newPage(); await second.goto(address); const text = await second.innerText('main');"
                    "await second.close(); return text", address=self.web.address.partition("#")[0])
        self.assertIn("one-time link has already been used", bare)  # and no bundle is asked for
        self.assertEqual(b.js("return page.evaluate(async () => [document.cookie, localStorage.length, sessionStorage.length,"
                              "(await indexedDB.databases()).length, (await caches.keys()).length])"), ["", 0, 0, 0, 0])
        self.assertEqual(b.js("return context.cookies()"), [])
        self.assertEqual([u for u in b.js("return asked") if not u.startswith((f"http://127.0.0.1:{self.web.port}/", "data:"))], [])
        self.assertEqual(b.js("return wrong"), [])

    def test_by_keyboard_and_in_chinese(self):
        b = self.browser
        b.sees("h1", "Healthy.")
        b.js("await page.keyboard.press('Tab'); await page.keyboard.press('Enter')")
        b.sees("h1", "健康。 全部 3 个成员在线，法定人数为 2。")
        self.assertEqual(b.js("return page.getAttribute('html', 'lang')"), "zh")
        b.js("for (let i = 0; i < 2; i++) await page.keyboard.press('Tab'); await page.keyboard.press('Enter')")
        b.sees("h1", "集群共有 3 个成员。")

    def test_it_says_when_nobody_answers(self):
        b, first = self.browser, self.cluster[0]
        b.sees("h1", "Healthy.")
        first.stop()
        b.sees("[role=alert]", "The daemon is not responding")
        b.sees("h1", "Healthy.")  # as it was known before, faint
        first.start()
        b.misses("[role=alert]")
        self.web.proc.send_signal(signal.SIGINT)
        b.sees("[role=alert]", "p2posctl web has exited")


if __name__ == "__main__":
    unittest.main()
