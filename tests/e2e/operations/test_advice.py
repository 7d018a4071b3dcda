# SPDX-License-Identifier: Apache-2.0
"""Every hint has a test, and the hints about joining, admins and the service work as printed (see lib/advice.py)."""
import importlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from lib import advice
from lib.abilities import needs
from lib.advice import Console, Row, find_hint, mark_followed, runs
from p2pos import (BUILD, ROOT, Answer, Cluster, Formed, Line, Net, Node, fault_library, run, strangers, timed,
                   wait_until)
from signing import Admin
from test_clock import shorten_heartbeats
from test_durability import ENOSPC, Faults
from test_membership import stamp

E2E = ROOT / "tests/e2e"

ADD_SERVER = "To add a server, run this on it (the join string contains no secret):\n  p2posctl join '%s'\n"
START_AND_APPROVE = "\nStart the node, then approve it on a member that has the admin key:\n  p2posctl member approve %.20s --admin-key @admin.key\n"
PENDING = "%lld server%s to join:  p2posctl member pending\n"
APPROVE = "Approve the ID that the server itself shows:\n  p2posctl member approve ID --admin-key @admin.key\n"
APPROVE_ELSEWHERE = "approve this node on an existing member: p2posctl member approve %s --admin-key @admin.key"
RENEWED = "Sign the current membership with the renewed proof:\n  p2posctl member re-sign --admin-key @%.*sadmin.key --admin-proof @%s"
ROTATED = ("The old proof (%s) is valid until %s; until then, nodes accept snapshots from both keys.\nSign the "
           "current membership with the new key, then revoke the old key:\n  p2posctl member re-sign "
           "--admin-key @%s\n  p2posctl admin revoke %s --system-key %s\n")
START_FIRST = "Start the node, unless install.sh does so:\n  systemctl enable --now p2posd\n"
AHEAD = "correct the clock, or sign on another machine; to sign anyway: --force"


def followed() -> set[str]:
    """Returns the hints that the end-to-end tests follow."""
    for path in sorted([*E2E.glob("test_*.py"), *E2E.glob("*/test_*.py")]):
        importlib.import_module(path.stem)
    return set(advice.followers)


class HintCoverage(unittest.TestCase):
    """These tests need no node."""

    def test_every_hint_is_followed_by_a_test(self):
        known, done = advice.texts(), followed()
        self.assertFalse([f"{known[t][0]}: {t!r}" for t in known if t not in done],
                         "no test follows these; tests/e2e/lib/advice.py says how to write one")
        self.assertFalse(done - set(known), "tests follow what no source says any more")

    def test_the_scanner_finds_hints_in_every_position(self):
        source = """
            static const char fix[] = "turn the first"  " key";
            static int f(struct cli *c) {
                /* out_fail(c, 1, "of a comment", "x"); */
                printf("next:\\n  p2posctl frobnicate %s\\n", g(c, "no advice", 1));
                return out_fail(c, h(1, 2), x ? "turn the second key" : "turn the \\"third\\"", "said, %s", "never");
            }
            """
        with tempfile.TemporaryDirectory() as tmp:
            (pathlib.Path(tmp) / "cli").mkdir()
            (pathlib.Path(tmp) / "cli" / "new.c").write_text(source)
            self.assertEqual(list(advice.texts(pathlib.Path(tmp))), [
                "turn the first key", "next:\n  p2posctl frobnicate %s\n", "turn the second key", 'turn the "third"'])

    def test_commands_are_extracted_up_to_their_delimiter(self):
        for text, wanted in {
                "start it: systemctl start p2posd; see why it stopped: journalctl -u p2posd -n 30":
                    ["systemctl start p2posd", "journalctl -u p2posd -n 30"],
                "make one: p2posctl init --cluster ID, or p2posctl join STRING":
                    ["p2posctl init --cluster ID", "p2posctl join STRING"],
                "name its file: --admin-key @FILE": ["--admin-key @FILE"],
                "use sudo, or wait": ["use sudo"],
                "p2posctl explain tells why": ["p2posctl explain tells why"],  # running this would fail
                "it is one line of base64": []}.items():
            self.assertEqual(advice.commands(text), wanted)


class Joining(unittest.TestCase):
    """Builds a cluster using only the commands that the programs print."""

    def enter(self, c: Cluster, first: Node, join: str) -> tuple[Node, Answer]:
        """Runs the printed join command for a new node. Returns the node and the result of the command."""
        n = c.add()
        a = Console(n, place=n.dir).follow(join)[0]
        n.peer_id = json.loads(Console(n).type("p2posctl key show-id @$NODE/node.key --json").out)["peer_id"]
        n.start()
        wait_until("it has requested to join", lambda: n.peer_id in [p["peer_id"] for p in first.json("member", "pending")["pending"]])
        return n, a

    @timed  # the daemon must respond before --wait expires
    @runs(ADD_SERVER, START_AND_APPROVE, PENDING, APPROVE, "approve it on a member: p2posctl member approve ID --admin-key @admin.key",
          "list its protocols: p2posctl peer identify ID", "get a new join string on any member: p2posctl node join-string",
          "copy the whole string, or print it again on any member: p2posctl node join-string")
    def test_four_nodes_join_by_following_the_hints(self):
        with Cluster() as c:
            first = c.add()
            made = Console(first, place=first.dir).type("p2posctl init --cluster demo --out $NODE/admin")
            first.start().wait_state("healthy")
            first.peer_id = first.json("node", "id")["peer_id"]
            console, join = Console(first), find_hint(ADD_SERVER, made)

            second, a = self.enter(c, first, join)
            self.assertIn(second.peer_id, console.follow(find_hint(PENDING, console.type("p2posctl status")))[0].out)
            waits = Console(second, place=second.dir).type(f"{advice.commands(join)[0]} --wait --timeout 1s", check=False)
            self.assertIn("--admin-key", find_hint("approve it on a member: p2posctl member approve ID --admin-key @admin.key", waits))
            console.follow(find_hint(START_AND_APPROVE, a))
            mark_followed("approve it on a member: p2posctl member approve ID --admin-key @admin.key")
            second.wait_state("healthy")

            third, _ = self.enter(c, first, join)
            self.assertEqual(console.type("p2posctl member approve @all --admin-key @admin.key", check=False).code, 64)
            console.follow(find_hint(APPROVE, console.type("p2posctl member pending")), words={"ID": third.peer_id})
            third.wait_state("healthy")

            fourth, _ = self.enter(c, first, join)
            there = Console(fourth)
            text = "list its protocols: p2posctl peer identify ID"
            refused = there.type(f"p2posctl peer perf {first.peer_id}", check=False)
            self.assertIn("/ipfs/id", there.follow(find_hint(text, refused), words={"ID": first.peer_id})[0].out)
            explained = there.follow(find_hint("find out why: p2posctl explain", there.type("p2posctl member export", check=False)))
            console.follow(find_hint("to approve this node, run on a member: p2posctl member approve %s --admin-key @admin.key\n",
                                     explained[0]))
            fourth.wait_state("healthy")

            # Any member can replace a truncated or expired join string.
            member = Console(second)
            old = console.type("p2posctl init --cluster demo --data-dir $NODE --join-ttl 1s --json").out
            old = json.loads(old)["join"]
            for text, bad in (("copy the whole string, or print it again on any member: p2posctl node join-string", old[:-9]),
                              ("get a new join string on any member: p2posctl node join-string", old)):
                refused = wait_until("it is refused", lambda b=bad: [a for a in [member.type(
                    f"rm -rf over; p2posctl join {b} --data-dir over", check=False)] if a.code])[0]
                fresh = member.follow(find_hint(text, refused))[0].out.strip()
                member.type(f"rm -rf over; p2posctl join {fresh} --data-dir over")

    @runs(APPROVE_ELSEWHERE, "          %s; for details: p2posctl explain\n")
    def test_an_unapproved_node_cannot_approve_itself(self):
        with Cluster(3) as c:
            c.form()
            n = c.add()
            n.join(c.join_string)
            n.start()
            wait_until("it has requested to join", lambda: c[0].json("member", "pending")["pending"])
            there = Console(n, admin=c[0].dir / "admin")
            why = there.follow(find_hint("          %s; for details: p2posctl explain\n", there.type("p2posctl status")))[0].out
            self.assertIn(f"on a member: p2posctl member approve {n.peer_id}", why)  # the hint must not suggest creating a cluster
            refused = there.type(f"p2posctl member approve {n.peer_id} --admin-key @admin.key --yes </dev/null", check=False)
            self.assertEqual((refused.code, n.state), (1, "unconfigured"))
            self.assertEqual(len(c[0].members()), 3)
            Console(c[1], admin=c[0].dir / "admin").follow(find_hint(APPROVE_ELSEWHERE, refused))
            n.wait_state("healthy")
            self.assertEqual(len(n.members()), 4)

    def test_a_lost_membership_is_recreated_only_with_all_nodes(self):
        """After every node has lost its database, a new snapshot is accepted only if it names all of them."""
        with Cluster(3) as c:
            c.form()
            for n in c:
                n.stop()
                for path in n.dir.glob("p2pos.*"):
                    path.unlink()
                for path in n.dir.glob("*snapshot*"):
                    path.unlink()
            for n in c:
                n.start()
            console = Console(c[0])
            (console.dir / "all").write_text("\n".join(n.peer_id for n in c))
            wait_until("they meet", lambda: len(c[0].json("peer", "list")["peers"]) == 2)
            (console.dir / "some").write_text(c[0].peer_id)
            self.assertEqual(console.type("p2posctl member set @some --admin-key @admin.key --yes </dev/null", check=False).code, 1)
            console.type("p2posctl member set @all --admin-key @admin.key")
            c.wait_all("healthy")

    def test_a_dry_run_counts_the_members_that_are_online_now(self):
        with Cluster(1) as c:
            c.form()
            n = c.add()
            n.join(c.join_string)
            n.start()
            wait_until("it has requested to join", lambda: c[0].json("member", "pending")["pending"])
            plan = Console(c[0]).type(f"p2posctl member approve {n.peer_id} --dry-run").out
            self.assertIn("online now 2 of 2: healthy after the change", plan)
            n.kill()
            wait_until("it is gone", lambda: not c[0].json("peer", "list")["peers"])
            plan = Console(c[0]).type(f"p2posctl member approve {n.peer_id} --dry-run --force").out
            self.assertIn("online now 1 of 2: degraded after the change", plan)

    def test_publishing_to_a_node_creates_no_join_request(self):
        with Cluster(1) as c:
            c.form()
            console = Console(c[0])
            console.type("p2posctl member plan > d.json && p2posctl member sign d.json --admin-key @admin.key > s.json")
            console.type(f"p2posctl member publish @s.json --to {c[0].addr}")
            self.assertEqual((c[0].status()["pending"], c[0].json("member", "pending")["pending"]), (0, []))

    def test_a_join_string_contains_the_addresses_of_its_node_and_then_of_others(self):
        with Cluster(2) as c:
            c.form()
            for n, other in ((c[0], c[1]), (c[1], c[0])):
                string = n.json("node", "join-string")
                self.assertEqual(string["left_out"], [])
                new = c.add()
                new.join(string["join"])
                self.assertEqual([e["address"].split("/p2p/")[1] for e in new.config["init_connections"]],
                                 [n.peer_id] * 2 + [other.peer_id] * 2)
            again = Console(c[0]).type("p2posctl init --cluster demo --data-dir $NODE --json")  # without the original options
            self.assertEqual(json.loads(again.out)["join"], c.join_string)

    @needs("netns")
    def test_a_join_string_starts_with_the_address_that_members_use(self):
        with Net(2) as net, Cluster(2, hosts=["10.88.0.1", "10.88.0.2"], netns=net.names) as c:
            for name, host in zip(net.names, ("10.88.0.1", "10.88.0.2"), strict=True):
                run(["ip", "addr", "add", f"{host}/16", "dev", "eth0"], netns=name)
            bridges = [f"172.{17 + i}.0.1" for i in range(8)]
            for i, host in enumerate(bridges):
                bridge = f"br-{i}" if i else "docker0"
                run(["ip", "link", "add", bridge, "type", "bridge"], netns=net.names[0])
                run(["ip", "addr", "add", f"{host}/16", "dev", bridge], netns=net.names[0])
                run(["ip", "link", "set", bridge, "up"], netns=net.names[0])
            c.form()
            c[0].stop()
            c[0].configure(listen=["0.0.0.0:4100"])
            c[0].start()
            c.wait_mesh()
            new = c.add()

            def told() -> list[str]:
                a = c[0].ctl("node", "join-string")
                new.join(a.out.strip())
                self.assertIn(bridges[-1], a.err)  # not all addresses fit
                addresses = [e["address"].split("/")[2] for e in new.config["init_connections"]]
                (new.dir / "config.json").unlink()
                return addresses
            wait_until("the way of the member comes first",
                       lambda: told()[::2] == ["10.88.0.1", net.hosts[0], *bridges[:5], "10.88.0.2"])


class Admins(unittest.TestCase):
    def read_signer(self, n: Node) -> tuple[str, bool, list[str]]:
        """Returns the admin that signed the current snapshot, whether its proof expires soon, and the proof alerts."""
        s = n.status()
        return (s["cluster"]["admin_proof"]["peer_id"], s["cluster"]["admin_proof"]["days_left"] < 30,
                [a["type"] for a in s["alerts"] if a["type"].startswith("admin_proof")])

    @runs(RENEWED, ROTATED)
    def test_the_hints_after_renewing_and_rotating_an_admin_work(self):
        with Cluster(1) as c:
            n = c[0]
            n.init("demo", "--admin-ttl", "5d")
            n.start().wait_state("healthy")
            console = Console(n)
            who = Admin(console.dir).peer_id
            self.assertEqual(self.read_signer(n), (who, True, ["admin_proof_ends"]))
            a = console.type("p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof --ttl 90d")
            console.follow(find_hint(RENEWED, a))
            self.assertEqual(self.read_signer(n), (who, False, []))
            a = console.type("p2posctl admin rotate @admin.proof --system-key @system.key --out new")
            console.follow(find_hint(ROTATED, a))
            self.assertEqual(self.read_signer(n)[:2], (Admin(console.dir / "new").peer_id, False))
            self.assertIn("has been revoked", console.type("p2posctl member re-sign --admin-key @admin.key", check=False).err)
            # Repeating the command changes nothing.
            self.assertIn("nothing to change",
                          console.type("p2posctl member re-sign --admin-key @new/admin.key").out)

    @runs(AHEAD)
    def test_signing_with_a_skewed_clock_needs_force(self):
        with Cluster(3) as c:
            c.form()
            shorten_heartbeats(c)
            odd = c[2]
            odd.stop()
            odd.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": "-60"}
            odd.start()
            c.wait_full()
            wait_until("it knows", lambda: [a for a in odd.status()["alerts"] if a["type"] == "clock_skew"])
            console = Console(odd, admin=c[0].dir / "admin")
            add = f"p2posctl member add {strangers(1)[0]} --admin-key @admin.key --yes"
            refused = console.type(add, check=False)
            console.follow(find_hint(AHEAD, refused), after=add)
            wait_until("it is in", lambda: len(c[0].members()) == 4)


class ControlSocket(Formed):
    """Errors on the control socket also carry hints."""

    @runs("send one JSON-RPC 2.0 object or batch per line, UTF-8, at most 16 levels deep", "a request line must not exceed 1600 KiB",
          'send {"jsonrpc":"2.0","id":1,"method":"node.status"}', "wait for earlier requests to finish, then try again", "request less data at a time")
    def test_the_hints_for_rpc_clients_work(self):
        with Line(self.node) as c:
            def hint(sent: object) -> str:
                c.send(sent)
                return c.read()["error"]["data"]["hint"]

            printed = hint(b"{\n")
            self.assertIn("result", c.ask("node.id"))  # one object per line
            mark_followed(printed)
            printed = hint(b"[]\n")
            c.send(re.search(r"\{.*\}", printed)[0].encode() + b"\n")
            self.assertIn("result", c.read())
            mark_followed(printed)

            c.send(b"".join(json.dumps({"jsonrpc": "2.0", "id": i, "method": "db.check"}).encode() + b"\n" for i in range(60)))
            answers = [c.read() for _ in range(60)]
            busy = [a["error"]["data"]["hint"] for a in answers if "error" in a]
            self.assertIn("result", c.ask("db.check"))
            mark_followed(busy[0])

            members = [self.node.peer_id, *strangers(5000)]
            admin = Admin(self.node.dir / "admin")
            c.ask("member.publish", snapshot=admin.snapshot(members, stamp()), force=True)
            one = {"jsonrpc": "2.0", "method": "member.export"}
            printed = hint([{**one, "id": i} for i in range(32)])
            self.assertIn("result", c.ask("member.export"))
            mark_followed(printed)
        with Line(self.node) as c:
            c.send(b'{"x":"' + b"x" * (1601 * 1024) + b'"}\n')
            mark_followed(c.read()["error"]["data"]["hint"])  # the shorter lines above were accepted


START = "start it: systemctl start p2posd; see why it stopped: journalctl -u p2posd -n 30"
KEY_OPEN, KEY_OWNER = "%s is accessible to other users; run: chmod 600 %s", "%s belongs to another user; run: chown $(id -un) %s"
ELSEWHERE = "run this inside the node's container; or set a single key from here: p2posctl config set KEY VALUE"
BUFFER = "sysctl -w net.core.rmem_max=7340032"
STOP = "stop the service instead: systemctl stop p2posd; to stop the node anyway: --force"
BACKUP = "choose a file that does not exist yet, in a directory that the service can write to"


class Service(unittest.TestCase):
    @needs("users")
    @runs(START, KEY_OPEN, KEY_OWNER)
    def test_the_hints_for_a_stopped_node_work(self):
        with Cluster(1) as c:
            n = c.form()[0]
            console = Console(n)
            n.stop()
            started, why = console.follow(find_hint(START, console.type("p2posctl status", check=False)))
            self.assertEqual((started.code, n.state), (0, "healthy"))
            self.assertIn("action=stop", why.out)
            n.stop()
            (n.dir / "node.key").chmod(0o644)
            for text in (KEY_OPEN, KEY_OWNER):
                console.follow(find_hint(text, console.type("p2posd --data-dir $NODE", check=False)))
                if text == KEY_OPEN:
                    os.chown(n.dir / "node.key", 65534, 65534)
            n.start().wait_state("healthy")

    @runs("check whether its file system is full or read-only", BACKUP)
    def test_the_hints_for_an_unwritable_disk_work(self):
        with Cluster(1) as c:
            n = c.form()[0]
            n.stop()
            faults = Faults(n)
            n.start()
            console = Console(n)
            change = """p2posctl rpc call config.set '{"key":"log.level","value":"\\"debug\\""}'"""
            faults.order(ENOSPC)
            printed = find_hint("check whether its file system is full or read-only", console.type(change, check=False))
            faults.off()
            console.type(change)
            mark_followed(printed)
            backup = """p2posctl rpc call db.backup '{"path":"%s"}'"""
            printed = find_hint(BACKUP, console.type(backup % f"{n.dir}/config.json", check=False))
            console.type(backup % f"{n.dir}/fresh.db")
            mark_followed(printed)

    @needs("mounts", "users")
    @runs(ELSEWHERE, "run the command where the node runs")
    def test_the_hints_for_a_node_in_a_container_work(self):
        with Cluster(1) as c:
            n = c.form()[0]
            n.stop()
            n.runner = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /mnt && exec "$@"', str(n.dir)]
            n.start(args=("--config", "/mnt/config.json"))
            console = Console(n, KEY="log.level", VALUE="debug")
            there = f"nsenter --target {n.proc.pid} --mount --wd=/ env P2POS_SOCKET={n.socket} {BUILD}/"
            for text, typed in ((ELSEWHERE, "p2posctl config check"),
                                ("run the command where the node runs", "p2posctl config set log.level info --dry-run")):
                printed = find_hint(text, console.type(typed, check=False))
                if advice.commands(printed):
                    console.follow(printed)
                console.type(there + typed)
                mark_followed(printed)
            self.assertEqual(n.ctl("config", "get", "log.level").out, "debug\n")

    @needs("users")
    @runs("the service has read-only access to the file, so run: sudo p2posctl config set KEY VALUE", BUFFER)
    def test_the_hints_for_a_read_only_configuration_work(self):
        with Cluster(1) as c, tempfile.TemporaryDirectory() as etc:
            n = c.form()[0]
            n.stop()
            os.chmod(c.dir, 0o755)
            os.chmod(etc, 0o755)
            shutil.copy(n.dir / "config.json", etc)
            os.chmod(f"{etc}/config.json", 0o644)
            for path in [n.dir, *n.dir.rglob("*")]:
                os.chown(path, 65534, 65534)
            n.runner = ["setpriv", "--reuid=65534", "--clear-groups"]
            n.start(args=("--config", f"{etc}/config.json"))
            console = Console(n, KEY="log.level", VALUE="debug")
            a = console.type("""p2posctl rpc call config.set '{"key":"log.level","value":"\\"debug\\""}'""",
                             check=False)
            console.follow(find_hint("the service has read-only access to the file, so run: sudo p2posctl config set KEY VALUE", a))
            self.assertEqual(n.ctl("config", "get", "log.level").out, "debug\n")
            if int(pathlib.Path("/proc/sys/net/core/rmem_max").read_text()) < 7340032:
                console.follow_row(Row(BUFFER, "cat $NODE/p2posd.log"))
            else:
                mark_followed(BUFFER)  # the limit is already high enough

    @needs("mounts")
    @runs("install p2pos and run this as root; or set up a standalone node: --data-dir DIR", "run the installer to create it: ./install.sh",
          "if this is the right file, change its owner: chown p2pos:p2pos %s")
    def test_the_hints_about_the_service_directories_work(self):
        with Cluster(1) as c:
            c[0].dir.joinpath("admin").mkdir()
            console = Console(c[0], machine=True)
            init = f"{BUILD}/p2posctl init --cluster demo"
            console.follow_row(Row("install p2pos and run this as root; or set up a standalone node: --data-dir DIR", init, words={"DIR": "own"}))
            (console.dir / "machine/var/lib/p2pos").mkdir()
            console.follow_row(Row("run the installer to create it: ./install.sh", init, init))
            key = console.dir / "machine/var/lib/p2pos/node.key"
            os.chown(key, 65534, 65534)
            console.follow_row(Row("if this is the right file, change its owner: chown p2pos:p2pos %s", init, init))
            self.assertEqual(key.stat().st_uid, 990)

    @needs("mounts")
    @runs(STOP, START_FIRST)
    def test_node_stop_points_to_systemctl_for_the_service(self):
        with Cluster(1) as c:
            n = c[0]
            n.dir.joinpath("admin").mkdir()
            console = Console(n, machine=True)
            (console.dir / "machine/var/lib/p2pos").mkdir()
            made = console.type(f"./install.sh; {BUILD}/p2posctl init --cluster demo --listen {n.listen}")
            for place in ("run/p2pos", "var/lib/p2pos"):
                os.chown(console.dir / "machine" / place, 990, 990)
            n.socket = console.dir / "machine/run/p2pos/p2posd.sock"

            def start() -> None:
                n.proc = subprocess.Popen(["unshare", "--mount", "sh", "-c", advice.MACHINE, f"exec setpriv --reuid=990 --regid=990 --clear-groups {BUILD}/p2posd"],
                                          env={**os.environ, "CONSOLE_DIR": str(console.dir), "INVOCATION_ID": "1"}, stderr=subprocess.DEVNULL)
                n.wait_ready()
            start()
            mark_followed(find_hint(START_FIRST, made))
            printed = find_hint(STOP, console.type("p2posctl node stop", check=False))
            for command in advice.commands(printed):
                if not n.running:
                    start()
                console.type(command, after="p2posctl node stop")
                wait_until("it has stopped", lambda: not n.running)
            mark_followed(printed)
