# SPDX-License-Identifier: Apache-2.0
"""Scripts can list, select and follow the members, also while servers are replaced."""
import json
import pathlib
import random
import re
import shutil
import subprocess
import sys
import unittest

from lib.advice import Console, runs
from lib.containers import Container
from lib.members import approve, ask_to_join, invite, set_name_and_tags
from p2pos import P2POSCTL, PATIENCE, PROGRAMS, ROOT, Cluster, Line, Net, Node, run, wait_until

# Records its input. The files "hold" and "fail" make it wait and fail.
HOOK = """cd {}; cat >input; while [ -e hold ]; do touch held; sleep 0.1; done
if [ -e fail ]; then touch failed; exit 1; fi; mv input applied"""
HAPROXY_CFG = "global\n maxconn 50\ndefaults\n mode http\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n"


def select(node: Node, word: str) -> str:
    return node.json("member", "show", word)["member"]["peer_id"]


def remove(c: Cluster, word: str) -> None:
    c[0].ctl("member", "remove", word, "--admin-key", c.admin_key, "--yes")


def start(test: unittest.TestCase, *argv: str | pathlib.Path) -> subprocess.Popen:
    process = test.enterContext(subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    test.addCleanup(process.kill)
    return process


class Inventory(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(3, hosts=["127.0.0.1", "127.0.0.2", "127.0.0.3"])).form()

    @runs("see the options: p2posctl member list --help")
    def test_members_are_listed_by_tag_and_state(self) -> None:
        a, b, c = self.c

        def ips(options: str) -> list[str]:
            return sorted(a.ctl("member", "list", "--ips", *options.split()).out.splitlines())
        set_name_and_tags(a, a, "a", role="web", zone="x")
        set_name_and_tags(b, a, "b")
        set_name_and_tags(c, a, "c", role="db", zone="x")
        with Line(a) as line:
            line.ask("events.subscribe", types=["metadata"])
            set_name_and_tags(b, a, "b", role="web")
            event = line.read()["params"]
        self.assertEqual((event["peer_id"], event["name"], event["tags"]), (b.peer_id, "b", {"role": "web"}))
        self.assertEqual(ips("--tag role=web --state online"), [a.host, b.host])
        self.assertEqual(ips("--tag role=web --tag zone=x"), [a.host])
        self.assertEqual(ips("--tag role=web,zone=x"), [a.host])
        self.assertEqual(ips("--tag role=we"), [])
        set_name_and_tags(b, a, "b", role="web", dn="ou=x,o=y", zone="x,y")
        for word in "dn=ou=x,o=y", "zone=x,y":
            self.assertEqual(ips(f"--tag {word}"), [b.host])
        self.assertEqual([m["ip"] for m in a.json("member", "list", "--tag", "role=db")["members"]], [c.host])
        self.assertEqual(len(a.ctl("member", "list", "--tag", "role=db").out.splitlines()), 2)
        b.ctl("node", "drain")
        wait_until("b is drained", lambda: ips("--state drained") == [b.host])
        b.stop()
        c.stop()
        wait_until("both are down", lambda: (ips("--state away"), ips("--state offline")) == ([b.host], [c.host]))
        a.stop()
        a.start()
        self.assertEqual(ips("--state online --state offline"), [a.host, c.host])
        for option, value in ("--tag", "role"), ("--tag", "=web"), ("--state", "up"):
            answer = a.ctl("member", "list", option, value, check=False)
            self.assertEqual((answer.code, answer.out), (64, ""))
            self.assertIn(f"{option}: '{value}'", answer.err)
        self.assertIn("--tag", Console(a).follow(answer.err.splitlines()[-1])[0].out)

    def test_an_unambiguous_short_host_name_selects_its_member(self) -> None:
        a, b, c = self.c
        set_name_and_tags(b, a, "web2.shop.test")
        set_name_and_tags(c, a, "web3")
        self.assertEqual(select(a, "WEB2"), b.peer_id)
        self.assertEqual(a.json("member", "remove", "web2", "--dry-run")["removed"], [b.peer_id])
        for command in "peer ping web2 --count 1", "explain web2", "timeline --peer web2", "msg send web2 hello":
            a.ctl(*command.split())
        self.assertIn("web2.shop.test", a.ctl("member", "show", "wb2", check=False).err)
        events = start(self, P2POSCTL, "--socket", a.socket, "events", "--until", "peer_id=web2")
        counter = iter(range(1000))

        def matches_next_event() -> bool:
            set_name_and_tags(b, a, "web2.shop.test", n=str(next(counter)))
            return events.poll() == 0
        wait_until("an event matches", matches_next_event)

        new = ask_to_join(self.c, "web4.shop.test")
        set_name_and_tags(c, a, "web4.blog.test")
        self.assertIn("several", approve(self.c, "web4").err)
        set_name_and_tags(c, a, "web2.blog.test")
        Console(a).type("p2posctl member approve web4 --admin-key @admin.key")
        self.assertIn(new.peer_id, a.members())
        for command in "member show web2", "member remove web2 --dry-run", "timeline --peer web2":
            self.assertIn("several", a.ctl(*command.split(), check=False).err)
        set_name_and_tags(c, a, "web2")
        self.assertEqual(select(a, "web2"), c.peer_id)
        self.c.wait_full()
        self.c.wait_voters()
        remove(self.c, "web2")
        a.ctl("member", "remove", "web2", "--admin-key", self.c.admin_key, "--yes", check=False)
        self.assertIn(b.peer_id, a.members(), "a repeated removal must not hit another server")

    def test_a_replacement_gets_the_name_in_any_order_and_on_a_node_that_was_offline(self) -> None:
        c = self.c
        a, absent, old = c
        extra = ask_to_join(c, "extra")
        c.approve(extra.peer_id)
        c.wait_full()
        c.wait_voters()
        set_name_and_tags(old, absent, "web")
        wait_until("the name is known", lambda: select(a, "web") == old.peer_id)
        absent.stop()
        for order in "approve first", "remove first", "set":
            new = ask_to_join(c, "web")
            if order == "approve first":
                c.approve(new.peer_id)
                set_name_and_tags(new, a, "web")
                self.assertEqual(a.rpc("member.get", peer=new.peer_id)["member"]["name"], "web?")
                remove(c, old.peer_id)
            elif order == "remove first":
                remove(c, old.peer_id)
                c.approve(new.peer_id)
            else:
                late = ask_to_join(c, "late")
                (c.dir / "members").write_text("".join(f"{n.peer_id}\n" for n in (a, absent, extra, new, late)))
                a.ctl("member", "set", f"@{c.dir}/members", "--admin-key", c.admin_key, "--yes")
            for n in a, extra, new:
                wait_until(f"{order}: {n.name} has the name", lambda n=n, new=new: select(n, "web") == new.peer_id)
            old = new
        absent.start()
        wait_until("the returning node passes the name on", lambda: select(absent, "web") == new.peer_id)
        a.stop()
        self.assertEqual(select(a.start(), "web"), new.peer_id)

    def test_the_last_run_of_the_hook_has_the_final_list(self) -> None:
        a, b, c = self.c
        folder = self.c.dir
        notify = P2POSCTL, "--socket", a.socket, "events", "--notify"

        def wait_applied(node: Node, **wanted: object) -> None:
            wait_until(f"the hook has {wanted}", lambda: (folder / "applied").exists() and any(
                m == {**m, **wanted, "peer_id": node.peer_id}
                for m in json.loads((folder / "applied").read_text())["members"]))
        self.assertEqual(run([*notify, "true", "--on", "tags"], check=False).code, 64)
        start(self, *notify, f"cat >>{folder}/incidents")
        hook = start(self, *notify, HOOK.format(folder), "--on", "members")
        wait_applied(b, state="online", ip=b.host)
        for step, fault in enumerate(random.Random(1).sample(["hold", "fail", "restart"] * 2, 6)):
            if fault == "restart":
                a.stop()
                self.assertEqual(hook.wait(PATIENCE), 69)
                set_name_and_tags(b, c, "b", step=str(step))
                a.start()
                hook = start(self, *notify, HOOK.format(folder), "--on", "members")
            else:
                proof = folder / {"hold": "held", "fail": "failed"}[fault]
                proof.unlink(missing_ok=True)
                (folder / fault).touch()
                self.addCleanup((folder / fault).unlink, missing_ok=True)
                set_name_and_tags(b, a, "b", step="outdated" if fault == "hold" else str(step))
                wait_until("the hook runs", proof.exists)
                set_name_and_tags(b, a, "b", step=str(step))
                (folder / fault).unlink()
            wait_applied(b, state="online", tags={"step": str(step)})
        wait_applied(c, state="online")
        c.stop()
        wait_applied(c, state="offline")
        (folder / "incidents").touch()
        self.assertNotIn('"event":"members"', (folder / "incidents").read_text())


class Recipe(unittest.TestCase):
    def boot_balancer(self, netns: str, tmp: pathlib.Path) -> Container:
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local",
             "MAKE=true"])
        balancer = self.enterContext(Container("lb", netns, tmp / "lb", tmp / "usr/local"))
        balancer.write("/etc/haproxy/haproxy.cfg", HAPROXY_CFG)
        balancer.write("/etc/default/haproxy", "")
        balancer.wait_for_boot()
        balancer.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && "
                    "systemctl start systemd-journald-dev-log.socket || touch /dev/log")
        return balancer

    def test_haproxy_follows_the_members_under_the_shipped_unit(self) -> None:
        def wait_backends(*nodes: Node) -> None:
            names = {n.name for n in nodes}
            wait_until(f"HAProxy uses {names}", pause=0.3, probe=lambda: names == set(
                balancer.shell("curl -sf 'http://127.0.0.1:8000/name?[1-4]'").out.split()))
        if not shutil.which("haproxy"):
            self.skipTest("needs haproxy")
        net = self.enterContext(Net(3))
        c = self.enterContext(Cluster(2, hosts=net.hosts, netns=net.names)).form()
        a, b = c
        for n in c:
            (n.dir / "www").mkdir()
            (n.dir / "www/name").write_text(f"{n.name}\n")
            start(self, "ip", "netns", "exec", n.netns,
                  sys.executable, "-m", "http.server", "-d", n.dir / "www", "8080")
        set_name_and_tags(a, a, "a", role="web")
        balancer = self.boot_balancer(net.names[2], c.dir)
        balancer.do(f"p2posctl join {invite(a)[0]} && systemctl start p2posd")
        wait_until("the balancer is approved", lambda: approve(c, "lb").code == 0, pause=0.3)
        guide = (ROOT / "docs/guides/load-balancers.md").read_text()
        balancer.do("set -e\n" + re.search(r"```bash\n(.*?)```", guide, re.DOTALL)[1])
        wait_backends(a)
        set_name_and_tags(b, a, "b", role="web")
        wait_backends(a, b)

        balancer.do("systemctl stop p2posd")
        b.ctl("node", "drain", "--force")
        balancer.do("systemctl start p2posd")
        wait_backends(a)

        balancer.write("/etc/haproxy/conf.d/broken.cfg", "nonsense\n")
        b.ctl("node", "undrain")
        balancer.wait("journalctl -u haproxy | grep -q 'Reload failed'")
        balancer.do("rm /etc/haproxy/conf.d/broken.cfg")
        wait_backends(a, b)
        remove(c, "b")
        wait_backends(a)
