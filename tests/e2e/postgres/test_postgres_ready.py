# SPDX-License-Identifier: Apache-2.0
"""A ready standby can serve the application, and the primary's own troubles get the right advice or a failover."""
import contextlib
import os
import pathlib
import shutil
import signal

from lib.abilities import needs
from lib.postgres_case import DURABLE, SHORT_TERM, SMALL, PostgresCase, with_stack
from lib.postgres_site import Copy, PostgresSite
from p2pos import OLDER, P2POSCTL, Cluster, Failed, Net, long_test, needs_older, run, timed, wait_until

PRELOAD = "shared_preload_libraries = 'pg_stat_statements'\n"
INSERT = "insert into log select count(*) from each('a=>1'::hstore)"
AGENT = """#!/bin/sh
state=$OCF_ROOT/state
case $1 in start) touch "$state" ;; stop) rm -f "$state" ;; monitor) [ -e "$state" ] || exit 7 ;; esac
"""


def install_privately(copy: Copy) -> tuple[pathlib.Path, pathlib.Path]:
    """Gives the server its own directories of libraries and of extensions, and returns them."""
    lib, share = copy.query("select setting from pg_config where name in ('PKGLIBDIR', 'SHAREDIR') order by name")
    own = copy.base / "lib", copy.base / "extension"
    script = ""
    for original, path in zip((lib, f"{share}/extension"), own, strict=True):
        shutil.copytree(original, path, symlinks=True, ignore=shutil.ignore_patterns("bitcode"))
        script += f"mount --bind {path} {original} && "
    copy.stop_postgres()
    copy.wrapper = ("unshare", "-m", "sh", "-c", script + 'exec "$@"', "-")
    copy.start_postgres()
    return own


def restart(standby: Copy, settings: str) -> None:
    """The service starts it again."""
    (standby.dir / "postgresql.conf").write_text(standby.settings + settings)
    os.kill(standby.find_postmaster(), signal.SIGINT)


class Software(PostgresCase):
    SETTINGS = DURABLE

    def start_services(self, *options: str) -> None:
        first, *others = self.site.copies
        for copy in self.site.copies:
            copy.start_service(*self.OPTIONS, *options)
        self.site.wait_settled(first, others, "--synchronous" in options)

    @with_stack
    def test_a_missing_extension_stops_a_move_until_it_is_installed(self):
        a, b = self.make_site(2)
        lib, extensions = install_privately(b)
        away = {path: path.rename(b.base / path.name) for path in (lib / "hstore.so", extensions / "hstore.control")}
        a.query("create extension hstore")
        a.query('create database "shop=1\n|" template postgres')
        a.query("drop extension hstore")
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        self.wait_unmet(b, "of the primary is missing or too old: hstore,hstore.so")
        self.assertIn("fix: install the primary's packages", b.node.ctl("service", "show", "db").out)
        self.assert_no_move(a, b, "is missing or too old")
        for path, moved in away.items():
            moved.rename(path)
        b.change_settings()  # a reload starts the next scan
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_only_what_the_primary_has_is_required(self):
        a, b = self.make_site(2)
        lib, extensions = install_privately(b)
        self.start_services()
        shutil.copy(lib / "autoinc.so", a.base / "gone.so")
        a.query(f"create function f() returns trigger language c as '{a.base}/gone', 'autoinc'; create extension hstore")
        (a.base / "gone.so").unlink()
        for copy in a, b:
            self.wait_unmet(copy, "that a database uses is missing or too old: gone.so")
        self.site.wait_state(b, "standby")
        (extensions / "hstore.control").write_text("default_version = '1.0'\n")
        self.assert_no_move(a, b, "too old")
        (extensions / "hstore.control").write_text("default_version = '1.100'\n")
        a.query("drop function f")
        self.wait_level("ok")

        (lib / "auto_explain.so").unlink()
        a.query("create role app; alter role app set session_preload_libraries = auto_explain")
        self.wait_unmet(b, "auto_explain.so")
        a.query("drop role app; update pg_database set datctype = 'xx_XX' where datname = 'template1'")
        self.wait_unmet(b, "too old: locale")
        a.query("update pg_database set datctype = 'C'")
        rules = (b.dir / "pg_hba.conf").read_text()
        (b.dir / "pg_hba.conf").write_text(rules.replace("local all", "local postgres"))
        a.query("alter database postgres set p2pos.may_differ = 'pg_hba.conf:local'")
        b.change_settings()
        fix, = self.wait_unmet(b, "cannot check the extensions")
        self.assertIn('database "template1"', b.log())
        with (b.dir / "pg_hba.conf").open("a") as file:
            file.write(fix.split(": ")[1].replace("OWNER", "postgres") + "\n")
        b.change_settings()
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_settings_stop_a_move_only_if_the_application_needs_them(self):
        a, b = self.make_site(2)
        a.stop_postgres()
        a.settings += PRELOAD + "pg_stat_statements.max = 200\nwork_mem = 9MB\napp.key = 1\ntrack_commit_timestamp = on\n"
        a.start_postgres()
        self.start_services()
        self.wait_unmet(b, "app.key,pg_stat_statements.max,shared_preload_libraries,track_commit_timestamp")
        self.site.wait_state(b, "standby")
        a.query("alter database postgres set p2pos.may_differ = '*_libraries, pg_stat_statements.*'")
        b.settings += "app.key = 1\ntrack_commit_timestamp = on\n"
        restart(b, "")
        self.wait_level("ok")
        a.query("create extension pg_stat_statements")
        self.assert_no_move(a, b, "is preloaded on another copy")
        restart(b, "shared_preload_libraries = 'auto_explain, \"$libdir/pg_stat_statements.so\"'\n")
        self.wait_level("ok")

        b.change_settings("default_transaction_read_only = on", "search_path = reports")
        self.wait_unmet(b, "default_transaction_read_only", "search_path")
        self.assert_no_move(a, b, "default_transaction_read_only")
        a.change_settings("search_path = reports")
        a.stop_service(signal.SIGTERM)
        self.site.wait_state(b, "running")
        a.start_service(*self.OPTIONS)
        self.wait_unmet(b, "default_transaction_read_only")
        b.change_settings("default_transaction_read_only = off")
        self.wait_level("ok")

    @timed
    @with_stack
    def test_a_failover_prefers_a_usable_copy_and_loses_no_commit(self):
        self.OPTIONS = SHORT_TERM
        net = self.stack.enter_context(Net(3))
        cluster = self.stack.enter_context(Cluster(3, hosts=net.hosts, netns=net.names)).form()
        self.site = PostgresSite(self.stack, cluster, SMALL + DURABLE, net)
        a, b, c = self.site.copies
        lib, _ = install_privately(b)
        c.use_port(a.port)
        b.use_port(a.port)
        self.start_services("--synchronous")
        wait_until("any server may fail", lambda: a.node.rpc("node.status")["forecast"]["tolerates"] == 1, pause=0.2)
        (lib / "hstore.so").unlink()
        a.query("create extension hstore")
        self.site.wait_state(b, "not_ready", "is missing")
        self.assertEqual(b.node.rpc("node.status")["verdict"]["level"], "warning")
        os.kill(a.find_driver(), signal.SIGSTOP)  # it would drop c as a synchronous standby
        self.stall(a, c)
        a.query(INSERT)
        a.stop_service()
        self.site.wait_state(c, "running")
        self.assertEqual(c.query(f"{INSERT}; table log"), ["1", "1"])
        wait_until("the forecast does not count on b", lambda: c.node.ctl("can", "restart", "--hold=0", check=False).code == 1)
        c.stop_service(signal.SIGTERM)
        self.site.wait_state(b, "running")
        self.assertEqual(b.query("table log"), ["1", "1"])
        self.wait_unmet(b, "hstore.so")

    @needs_older
    @long_test
    @with_stack
    def test_the_service_moves_between_releases(self):
        a, b = self.make_site(2, PRELOAD)
        a.query("create extension pg_stat_statements")
        a.start_service(*self.OPTIONS, program=(f"{OLDER}/p2posctl",))
        b.start_service(*self.OPTIONS, "--synchronous=0")
        for primary, standby in (a, b), (b, a):
            self.site.wait_settled(primary, [standby])
            wait_until("b has scanned", lambda: " sw=" in self.site.read_candidate(b)["details"]["postgres"], pause=0.2)
            self.wait_level("ok")
            self.move(primary, standby)


class Primary(PostgresCase):
    SETTINGS = DURABLE

    @long_test
    @with_stack
    def test_exhausted_connections_are_not_blamed_on_the_login(self):
        a, b = self.start_site(2, settings="max_wal_senders = 3\n")
        with (b.dir / "pg_hba.conf").open("a") as file:
            file.write("local replication all trust\n")
        b.change_settings()
        with contextlib.ExitStack() as clients:
            with contextlib.suppress(Failed):
                for _ in range(20):
                    clients.enter_context(a.connect())
            fix, = self.wait_unmet(b, "all are in use")
            self.assertIn("raise max_connections", fix)
            advice = a.node.ctl("service", "postgres", "verify", a.dir, check=False).err
            self.assertIn(fix, advice)
            self.assertNotIn("pg_hba.conf", advice)
        self.wait_level("ok")
        with contextlib.ExitStack() as clients:
            for _ in range(3):
                clients.enter_context(wait_until("a WAL sender", lambda: b.connect(b"replication\0true\0")))
            self.wait_unmet(b, "no free connection for replication")
            self.assert_no_move(a, b, "check max_wal_senders")
        self.wait_level("ok")

    @timed
    @long_test
    @with_stack
    def test_a_commit_whose_wait_is_cancelled_can_be_lost(self):
        self.OPTIONS = SHORT_TERM
        a, b = self.start_site(2, "--synchronous")
        self.stall(a, b)
        with a.connect() as client:
            client.send("insert into log values (1)")
            wait_until("the wait is cancelled", lambda: a.query(
                "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"))
            client.read_rows()  # it would raise an error
        self.assertIn("canceling wait for synchronous replication",
                      pathlib.Path(f"{a.dir}.p2pos/postgresql.log").read_text())
        self.assertEqual(a.query("table log"), ["1"])
        a.stop_service()
        self.site.wait_state(b, "running")
        self.assertEqual(b.query("table log"), [])

    @needs("loop")
    @timed
    @long_test
    @with_stack
    def test_a_hung_disk_fails_over_beside_an_agent(self):
        a, b = self.make_site(2)
        a.stop_postgres()
        image, disk = a.base / "image", a.base / "disk"
        run(["mkfs.ext4", "-q", image, "256M"])
        disk.mkdir()
        run(["mount", "-o", "loop,noatime", image, disk])
        self.stack.callback(run, ["umount", "--lazy", disk])
        run(["mv", a.dir / "pg_wal", disk])
        (a.dir / "pg_wal").symlink_to(disk / "pg_wal")
        a.start_postgres()
        for copy in a, b:
            root = copy.base / f"{copy.node.name}-ocf"
            agent = root / "resource.d/test/Flag"
            agent.parent.mkdir(parents=True)
            agent.write_text(AGENT)
            agent.chmod(0o755)
            copy.start_service("--ocf", "test:Flag", "--no-fencing", program=("env", f"OCF_ROOT={root}", P2POSCTL))
        self.site.wait_settled(a, [b])
        with a.connect() as client:
            run(["fsfreeze", "--freeze", disk])
            self.stack.callback(run, ["fsfreeze", "--unfreeze", disk])
            client.send("insert into log values (1)")
            self.site.wait_state(b, "running")
        b.query("insert into log values (2)")
