# SPDX-License-Identifier: Apache-2.0
"""`init --hosts` generates a whole cluster, and `node restore` installs each server's archive."""
import concurrent.futures
import os
import pathlib
import random
import shutil
import signal
import subprocess
import tarfile
import tempfile
import unittest
from collections.abc import Callable
from typing import Any

from lib.abilities import needs
from lib.advice import mark_followed, runs
from lib.archives import describe_tree, generate, read_config, restore
from lib.servers import ManualSite
from p2pos import P2POSCTL, Answer, Cluster, Net, ctl, long_test, wait_until

HOSTS = "web1 10.0.0.1\nweb2 [fd00::2]:4200\nweb3 web3.example.org\n"
INSTALL = ("\nEach archive contains a private key. Copy it to its server only, and run there as root:\n"
           "  p2posctl node restore FILE && systemctl enable --now p2posd\n")


class Files(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-e2e-")))
        self.out = self.dir / "demo"

    def assert_refused(self, code: int, cause: str, command: Callable[..., Answer], *args: Any, **kw: Any) -> None:
        """The command fails with this cause, and changes no file."""
        before = describe_tree(self.dir)
        answer = command(*args, check=False, **kw)
        self.assertEqual(answer.code, code, answer.out)
        self.assertIn(cause, answer.json["error"]["message"])
        self.assertEqual(describe_tree(self.dir), before)
        mark_followed(answer.json["error"].get("hint") or "")

    def test_a_server_gets_its_own_key_and_the_addresses_of_the_others(self):
        web1, web2, web3 = generate(self.out, HOSTS).json["servers"]
        with tarfile.open(web1["archive"]) as tar:
            self.assertEqual(tar.getnames(),
                             ["backup.json", "state/node.key", "state/first-snapshot.json", "etc/config.json"])
            self.assertNotIn(b'"description"', tar.extractfile("state/first-snapshot.json").read())
        self.assertEqual([entry["address"] for entry in read_config(web1)["init_connections"]], [
            f"/ip6/fd00::2/udp/4200/quic-v1/p2p/{web2['peer_id']}",
            f"/ip6/fd00::2/tcp/4200/p2p/{web2['peer_id']}",
            f"/dns/web3.example.org/udp/4100/quic-v1/p2p/{web3['peer_id']}",
            f"/dns/web3.example.org/tcp/4100/p2p/{web3['peer_id']}"])
        self.assertEqual([read_config(server).get("listen") for server in (web1, web2)], [None, [":4200"]])
        self.assertEqual([path for path in self.dir.rglob("*") if path.stat().st_mode & 0o077], [])

    def test_an_interrupt_leaves_no_private_key(self):
        hosts = self.dir / "hosts"
        hosts.write_text("".join(f"web{i} 10.0.{i // 250}.{i % 250 + 1}\n" for i in range(500)))
        with subprocess.Popen([P2POSCTL, "init", "--cluster", "demo", "--hosts", hosts, "--out", self.out],
                              stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as init:
            wait_until("it has written a key", lambda: any(self.dir.glob("demo*/admin/*.key")))
            init.send_signal(signal.SIGTERM)
        self.assertEqual(list(self.dir.glob("demo.tmp-*")), [])

    @runs("write one server per line, as NAME ADDRESS or NAME ADDRESS:PORT; # starts a comment")
    def test_a_bad_list_is_refused_with_its_line_and_cause(self):
        for line, cause in (("db", "db has no address"),
                            ("name,address", "'address' is neither an IP address nor a full DNS name"),
                            ("10.0.0.4 10.0.0.5", "'10.0.0.5' is an address, but a name is expected"),
                            ("10.0.0.4", "'10.0.0.4' has no name"),
                            ("10.0.0.4 db nonvoting", "unexpected field 'nonvoting'"),
                            ("db 10.0.0.4 voting Debian", "unexpected fourth field 'Debian'; to have a column ignored"),
                            ("db 10.0.0.4 voting a b c d", "unexpected fourth field 'a'"),
                            ("db 10.0.0.4 =web", "'=web' is not a tag"),
                            ("db 10.0.0.4 role=a role=b", "the tag role is given twice"),
                            ("db 10.0.0.4 role=db non-voting", "unexpected fourth field 'non-voting'"),
                            ("db 10.0.0.4 " + " ".join(f"k{i}=" for i in range(17)), "a server can have at most 16 tags"),
                            ("db role=db", "db has no address"),
                            ("../db 10.0.0.4", "'../db' is not a valid name"),
                            ("db 10.0.0.256", "'10.0.0.256' is neither"),
                            ("db 10.0.0.4/33", "'10.0.0.4/33' is neither"),
                            ("db 10.0.0.4/30", "'10.0.0.4/30' is a network"),
                            ("db :4100", "':4100' is neither"),
                            ("db 0.0.0.0", "'0.0.0.0' is a wildcard address"),
                            ("db 127.0.1.1", "db has a loopback address"),
                            ("db 10.0.0.4:65536", "'10.0.0.4:65536' has a port that is not a number from 1 to 65535"),
                            ("db 10.0.0.4 4100", "unexpected field '4100'"),
                            ("db " + "a." * 99 + "de", "a field is longer than 199 characters"),
                            ("WEB1 10.0.0.4", "the name WEB1 is already used in line 2"),
                            ("db Web3.example.org:4100", "the address of db is already used in line 4")):
            with self.subTest(line):
                self.assert_refused(65, f"line 5: {cause}", generate, self.out, f"\r\n{HOSTS}{line}\n")
        self.assert_refused(65, "lists no server", generate, self.out, "# nothing\n")
        self.assert_refused(65, "line 1001: the list has more than 1000 servers", generate, self.out,
                            "".join(f"n{i} n{i}\n" for i in range(1001)))
        self.assert_refused(64, "cannot be combined with --listen", generate, self.out, HOSTS, "--listen", "4100")
        self.assertEqual(len(generate(self.out, f"{HOSTS}db {'a.' * 98}org # the longest\n").json["servers"]), 4)

    def test_an_ambiguous_table_is_refused_with_its_cause(self):
        for text, cause in (("Name,Public IP,Private IP\nweb1,192.0.2.1,10.0.0.1", "column 'Public IP' or 'Private IP'"),
                            ("Server report\nName,IP\nweb1,10.0.0.1", "if this line is a title"),
                            ("Name,IP,Port\nweb1,10.0.0.1,4200", "the column 'Port' is not read"),
                            ("Name,IP,Type\nweb1,10.0.0.1,non-voting", "give it the heading Role"),
                            ("Name,Public IP,Role\nweb1,10.0.0.1,web", "'web': the role must be voting or non-voting"),
                            ("Name,IP,Tags\nweb1,10.0.0.1,prod", "line 2: 'prod' is not a tag"),
                            ("Name,IP,OS\nweb1,,Debian", "web1 has no address"),
                            ("Name,IP,OS\nweb1,10.0.0.1,Debian,12", "'12' has no heading"),
                            ('Name,IP,OS\nweb1,10.0.0.1,"Debian\n12"', "a quoted field does not end"),
                            ("Name IP OS Role\nweb1 10.0.0.1 non-voting", "fewer fields than the header")):
            with self.subTest(text):
                self.assert_refused(65, cause, generate, self.out, text)

    def test_every_exported_form_gives_the_servers_of_the_plain_list(self):
        """A second run changes nothing only if it has read the same names, addresses and roles."""
        rows = [{"name": "web1", "address": "10.0.0.1", "role": "voting"},
                {"name": "web2", "address": "fd00::2", "role": "voting"},
                {"name": "server", "address": "10.0.0.3", "role": "non-voting"}]
        generate(self.out, "".join("{name} {address} {role}\n".format(**row) for row in rows))
        headings = {"name": ["name", "Hostname", "Host name", "Host"], "address": ["IP", "IP Address", "address", "Public IP"], "role": ["Role"]}
        for seed in range(60):
            rng = random.Random(seed)
            has_header, separator, quote = rng.random() < 0.5, rng.choice(" \t,;"), rng.choice(["", '"'])
            order = rng.sample(list(headings), 3) if has_header else [*rng.sample(["name", "address"], 2), "role"]
            table = [[row[key] + (rng.choice(["", "/24", "/31"]) if key == "address" else "") for key in order] for row in rows]
            table[:0] = [[rng.choice(headings[key]) for key in order]] * has_header
            if has_header and separator != " " and rng.random() < 0.7:
                at = rng.randrange(4)
                notes = ["", "rack #3", "10.9.9.9", "x" * 300] + ['19"", a;b'] * bool(quote)
                for line in table:
                    line.insert(at, rng.choice(notes) if line is not table[0] else rng.choice(["OS name", "Notes", ""]))
            text = "".join(separator.join(quote + field + quote for field in line) + "\r\n" for line in table)
            with self.subTest(text):
                self.assertFalse(generate(self.out, text).json["changed"])
        etc_hosts = "10.0.0.1 web1.example.org web1\nfd00::2 web2\n10.0.0.3 server.example.org server non-voting\n"
        self.assertFalse(generate(self.out, etc_hosts).json["changed"])

    def test_tags_are_read_in_every_form_and_compared_by_a_second_run(self):
        plain = "a 10.0.0.1 role=web zone=x\nb 10.0.0.2\nc 10.0.0.3 non-voting role=db\n"
        self.assertEqual([server.get("tags") for server in generate(self.out, plain).json["servers"]],
                         [{"role": "web", "zone": "x"}, None, {"role": "db"}])
        for text in ("10.0.0.1 a.example.org a zone=x,role=web\n10.0.0.2 b\n10.0.0.3 c non-voting role=db",
                     'Tags,Name,IP,Role\n"role=web, zone=x",a,10.0.0.1\n,b,10.0.0.2\nrole=db,c,10.0.0.3,non-voting',
                     "Name IP Role Tags\n" + plain, "Name,IP\n" + plain,
                     "Name;IP;Role;Notes\na;10.0.0.1;;;role=web;zone=x\nb;10.0.0.2;;x=y\nc;10.0.0.3;non-voting;;role=db"):
            with self.subTest(text):
                self.assertFalse(generate(self.out, text).json["changed"])
        for old, new in ("zone=x", "zone=y"), (" role=db", ""), ("10.0.0.2", "10.0.0.2 role=db"):
            self.assert_refused(73, "had other tags", generate, self.out, plain.replace(old, new))

    def test_more_tags_than_a_snapshot_holds_are_refused(self):
        tags = " ".join(f"k{i:x}={'v' * 62}" for i in range(16))
        self.assert_refused(65, "cannot sign", generate, self.out, "".join(f"n{i} n{i} {tags}\n" for i in range(900)))

    @long_test
    def test_the_longest_list_is_generated(self):
        servers = generate(self.out, "".join(f"n{i} n{i}\n" for i in range(1000))).json["servers"]
        self.assertEqual(len({server["peer_id"] for server in servers}), 1000)
        self.assertEqual(len(read_config(servers[-1])["init_connections"]), 48)

    @runs("nothing was written; name a new directory: --out DIR",
          "nothing was changed; use the member commands to change a running cluster, or start over: --out DIR")
    def test_a_second_run_changes_nothing(self):
        self.out.mkdir()
        first = generate(f"{self.out}/", HOSTS).json
        for moved, key in ((first["files"], "system_key"), (first["servers"][0], "archive")):
            os.unlink(moved[key])
            moved[key] = None
        before = describe_tree(self.dir)
        same = '\ufeff"web3","WEB3.example.org."\r\nweb2;[fd00:0::2]:4200\r\n\r\nweb1\t10.0.0.1:4100'
        self.assertEqual(generate(self.out, same).json, {**first, "changed": False})
        self.assertEqual(describe_tree(self.dir), before)
        self.assert_refused(73, "db is new", generate, self.out, HOSTS + "db 10.0.0.4")
        self.assert_refused(73, "web2 had another address", generate, self.out, HOSTS.replace("4200", "4201"))
        self.assert_refused(73, "web1 is no longer listed", generate, self.out, "#" + HOSTS)
        self.assert_refused(73, "another ID", generate, self.out, HOSTS, cluster="other")
        (self.out / "cluster.json").unlink()
        self.assert_refused(73, "it has other content", generate, self.out, HOSTS)
        self.assertTrue(generate(self.dir / "new", HOSTS + "db 10.0.0.4").json["changed"])

    def run_concurrently(self, command: Callable[[], Answer]) -> Any:
        """All runs succeed with the same result, and exactly one of them makes the change."""
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            results = list(pool.map(lambda _: command().json, range(6)))
        self.assertEqual(sum(result.pop("changed") for result in results), 1)
        self.assertEqual(results, [results[0]] * len(results))
        return results[0]

    def test_concurrent_runs_agree(self):
        server = self.run_concurrently(lambda: generate(self.out, HOSTS))["servers"][0]
        self.assertEqual(list(self.dir.iterdir()), [self.out])
        installed = self.run_concurrently(lambda: restore(server["archive"], self.dir / "web1"))
        self.assertEqual(installed["peer_id"], server["peer_id"])
        self.run_concurrently(lambda: ctl("--json", "init", "--cluster", "demo", "--data-dir", self.dir / "plain"))

    def test_an_archive_is_not_installed_over_another_node(self):
        web1, web2, _ = (server["archive"] for server in generate(self.out, HOSTS).json["servers"])
        node = self.dir / "node"
        restore(web1, node)
        self.assertFalse((node / "node.key.new").exists(), "the key may have voted on an earlier disk")
        self.assert_refused(73, "node.key exists and differs", restore, web2, node)
        (node / "config.json").unlink()
        ctl("init", "--cluster", "demo", "--data-dir", node)  # the same key in another cluster
        self.assert_refused(73, "exists and differs", restore, web1, node)
        (self.dir / "p2pos.db").touch()
        self.assert_refused(73, "already has a node's database", restore, web1, self.dir)


class Tags(unittest.TestCase):
    def test_the_first_snapshot_grants_the_listed_tags_and_names(self):
        with Cluster(1) as c:
            server = generate(c.dir / "out", f"a {c[0].listen} role=web\nb 127.0.0.1:1 non-voting role=db\n").json["servers"][0]
            c[0].peer_id = restore(server["archive"], c[0].dir).json["peer_id"]
            exported = c[0].start().json("cluster", "export")
            self.assertEqual({name: member["tags"] for name, member in exported["description"]["members"].items()},
                             {"a": {"role": "web"}, "b": {"role": "db"}})
            self.assertEqual(exported["claimed"], [])


class FirstStart(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3))
        result = generate(self.cluster.dir / "out", "".join(f"{n.name} {n.listen}\n" for n in self.cluster)).json
        self.as_admin = ("--admin-key", f"@{result['files']['admin_key']}", "--yes")
        for node, server in zip(self.cluster, result["servers"], strict=True):
            node.archive = server["archive"]
            node.peer_id = restore(node.archive, node.dir).json["peer_id"]

    def test_the_servers_are_healthy_know_each_other_and_grant_leases(self):
        for node in self.cluster:
            node.start(wait=False)
        self.cluster.wait_all("healthy")
        for node in self.cluster:
            wait_until("the names are known", lambda node=node: {"n1", "n2", "n3"} == {
                member.get("name") for member in node.ask("member.list")["members"]})
        node.ctl("lease", "run", "job", "--", "true")
        self.cluster.wait_voters()
        self.assertEqual(node.ctl("once", "nightly", "--within", "1d", "--", "echo", "ran").out, "ran\n")

        node.ctl("config", "set", "node.name", "renamed")
        other = self.cluster.add()
        other.init()
        node.ctl("admin", "trust", "add", other.config["system_pubkey"], "--yes")
        edited = node.config
        self.assertFalse(restore(node.archive, node.dir).json["changed"])
        self.assertEqual((node.config, edited["node"]["name"]), (edited, "renamed"))
        node.ctl("node", "backup", self.cluster.dir / "backup")
        restore(self.cluster.dir / "backup", self.cluster.dir / "copy")
        self.assertEqual((self.cluster.dir / "copy/system-keys").read_bytes(), (node.dir / "system-keys").read_bytes())

    def test_leases_work_after_a_server_that_never_started_is_removed(self):
        absent, second, third = self.cluster
        second.start()
        third.start()
        self.cluster.wait_all("healthy", [second, third])
        second.ctl("member", "remove", absent.peer_id, *self.as_admin)
        self.assertEqual(third.ctl("lease", "run", "job", "--", "echo", "ran").out, "ran\n")

    @long_test
    def test_a_reinstalled_server_catches_up(self):
        first, second, third = (node.start() for node in self.cluster)
        self.cluster.wait_voters()
        first.ctl("member", "remove", third.peer_id, *self.as_admin)
        second.kill()
        shutil.rmtree(second.dir)
        restore(second.archive, second.dir)
        second.start()
        wait_until("it has the current membership", lambda: set(second.members()) == {first.peer_id, second.peer_id})
        self.assertEqual(second.ctl("lease", "run", "job", "--", "echo", "ran").out, "ran\n")


@needs("mounts", "users")
class System(unittest.TestCase):
    @runs(INSTALL)
    def test_the_printed_command_installs_a_server_and_can_be_repeated(self):
        with Net(3) as net, ManualSite(net) as site:
            printed = site["web3"].do(f"printf 'web1 {net.hosts[0]}\\nweb2 {net.hosts[1]}\\n' >hosts && "
                                      "p2posctl init --cluster demo --hosts @hosts --out demo")
            for name in ("web1", "web2", "web1"):
                site[name].do(f"scp web3:/root/demo/servers/{name}.tar.gz FILE && {printed.splitlines()[-1]}")
            mark_followed(printed)
            site.wait("web1", "p2posctl health")
            files = "/etc/p2pos/config.json /var/lib/p2pos/node.key /var/lib/p2pos/first-snapshot.json"
            self.assertEqual(site["web2"].do(f"stat -c '%U:%G %a' {files}").splitlines(),
                             ["root:p2pos 640", "p2pos:p2pos 600", "p2pos:p2pos 600"])
