# SPDX-License-Identifier: Apache-2.0
"""`--postgres` on ordinary servers. tests/e2e/fleet-postgres upgrades real packages."""
import contextlib
import os
import pathlib
import select
import shutil
import signal
import socket
import threading
import unittest
from collections.abc import Iterator

from lib import postgres_servers as servers
from lib.members import grant_service
from lib.postgres_case import DURABLE, LONG_TERM, SMALL, PostgresCase, rebuild, wait_rows, with_stack
from lib.postgres_site import AS_POSTGRES, BIN, Copy, PostgresSite, Writer, make_directory
from p2pos import OLDER, P2POSCTL, Answer, Cluster, Failed, Net, long_test, needs_older, run, wait_until

OPTIONS = (*LONG_TERM, "--synchronous")


def ctl(copy: Copy, *args: object, check: bool = True) -> Answer:
    return run([*copy.wrapper, P2POSCTL, "--socket", copy.node.socket, *args], netns=copy.netns, check=check)


def define(copy: Copy, verb: str, name: str, *options: object, check: bool = True) -> Answer:
    def attempt() -> Answer | None:
        """The checks give a connection 3 s, which a stalled test host can exceed. A refusal has changed nothing."""
        answer = ctl(copy, "service", verb, name, "--dir", copy.node.dir / "services", *options, check=False)
        return None if check and answer.code and "timeout expired" in answer.err else answer

    answer = wait_until("PostgreSQL responds in time", attempt)
    if check and answer.code:
        raise Failed(f"service {verb} {name} -> exit {answer.code}\n{answer.out}{answer.err}")
    return answer


def start_from_file(copy: Copy) -> None:
    copy.supervisor = copy.start_program([*copy.wrapper, P2POSCTL, "--socket", copy.node.socket, "service", "run", "db",
                                          "--dir", copy.node.dir / "services"], copy.log_path, start_new_session=True)


def list_files(copy: Copy) -> dict[pathlib.Path, int]:
    return {path: path.stat().st_ctime_ns for path in (copy.dir, *copy.dir.rglob("*"))}


@contextlib.contextmanager
def refuse_once(copy: Copy, method: str) -> Iterator[pathlib.Path]:
    """A socket that leads to p2posd. The first call of the method gets an unknown name, and so fails."""
    path, pending = copy.node.dir / "proxy.sock", [method.encode()]

    def forward(client: socket.socket, daemon: socket.socket) -> None:
        while data := (source := select.select([client, daemon], [], [])[0][0]).recv(65536):
            if source is client and pending and pending[0] in data:
                data = data.replace(pending.pop(), method.upper().encode())
            (daemon if source is client else client).sendall(data)

    def serve() -> None:
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as daemon:
                    daemon.connect(str(copy.node.socket))
                    forward(client, daemon)

    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield path
        listener.shutdown(socket.SHUT_RDWR)
    assert not pending


class Upgrades(PostgresCase):
    def start_with_own_programs(self, size: int) -> list[Copy]:
        first, *others = self.make_site(size, DURABLE)
        for copy in self.site.copies:
            servers.install_own_programs(copy)
            copy.stop_postgres()
            copy.start_service(*OPTIONS)
        self.site.wait_settled(first, others, is_synchronous=True)
        return self.site.copies

    def wait_outdated(self, copy: Copy) -> None:
        wait_until("the warning", lambda: "outdated_program" in str(self.site.read_candidate(copy)), pause=0.1)
        self.assertNotEqual(self.site.read_view(copy)["level"], "ok")

    @long_test
    @with_stack
    def test_all_servers_are_upgraded_at_once_and_a_paused_primary_is_left_alone(self):
        a, b = self.start_with_own_programs(2)
        a.query("create unlogged table cache as select 1")
        writer = Writer(a.base, a.port, 0, 0.05)
        self.stack.callback(writer.stop)
        wait_until("a commit", lambda: writer.commits)
        servers.upgrade_like_dpkg(b)
        servers.upgrade_like_rpm(a)
        for copy in a, b:
            servers.wait_upgraded(copy)
        self.site.wait_settled(a, [b], is_synchronous=True)
        writer.stop()
        self.assertEqual((self.site.read_record(a)["timeline"], a.query("table cache")), (2, ["1"]))
        wait_until("b has every commit", lambda: {str(c[0]) for c in writer.commits} <= set(b.query("table log")))

        # The restore has deleted its first file when the driver notices the stop.
        a.node.ctl("service", "pause", "db")
        driver = a.find_driver()
        os.kill(driver, signal.SIGSTOP)
        a.stop_postgres()
        (a.dir / "standby.signal").unlink()
        before = list_files(a)
        os.kill(driver, signal.SIGCONT)
        wait_until("the driver has ended its run", lambda: "unmanaged: the service is paused" in a.log())
        self.assertEqual(list_files(a), before)

    @long_test
    @with_stack
    def test_a_server_is_restarted_only_if_it_may_and_can_start_again(self):
        a, b = self.start_with_own_programs(2)
        postmasters = [a.find_postmaster(), b.find_postmaster()]

        def expect_no_restart() -> None:
            for copy in a, b:
                os.utime(servers.find_program(copy).parent, (0, 0))
                self.wait_outdated(copy)
            for _ in range(3):  # each takes the driver an observation
                position = self.site.read_record(a)["position"]
                a.query("insert into log values (1)")
                wait_until("a new record", lambda p=position: self.site.read_record(a)["position"] != p, pause=0.2)
            self.assertEqual([a.find_postmaster(), b.find_postmaster()], postmasters)

        for script in "exit 127", "echo 'postgres (PostgreSQL) 99.1'":
            for copy in a, b:
                broken = servers.unpack_package(copy)
                broken.write_text(f"#!/bin/sh\n{script}\n")
                broken.rename(servers.find_program(copy))
            expect_no_restart()
        for copy in a, b:
            (copy.dir / "postgresql.conf").write_text(copy.settings + "shared_buffers = many\n")
            servers.upgrade_like_rpm(copy)
        expect_no_restart()
        for copy in a, b:
            wait_until("the error is known", lambda copy=copy: "has an error" in str(self.site.read_candidate(copy)))
            (copy.dir / "postgresql.conf").write_text(copy.settings + "ssl = on\n")  # there is no key
        for copy in a, b:
            wait_until("the key is missed", lambda copy=copy: "cannot be loaded" in str(self.site.read_candidate(copy)))
        expect_no_restart()
        for copy in a, b:
            (copy.dir / "postgresql.conf").write_text(copy.settings + "shared_buffers = many\n")
        rules = (a.dir / "pg_hba.conf").read_text()
        for copy in a, b:
            wait_until("the error is known", lambda copy=copy: "has an error" in str(self.site.read_candidate(copy)))
            (copy.dir / "pg_hba.conf").write_text(rules + "no rule\n")
            (copy.dir / "postgresql.conf").write_text(copy.settings)
        expect_no_restart()
        a.node.ctl("service", "pause", "db")
        wait_until("b knows of the pause", lambda: self.site.read_view(b)["paused"])
        for copy in a, b:
            (copy.dir / "pg_hba.conf").write_text(rules)
        expect_no_restart()
        a.node.ctl("service", "resume", "db")
        for copy in a, b:
            servers.wait_upgraded(copy)
        self.site.wait_settled(a, [b], is_synchronous=True)
        wait_until("the warning ends", lambda: "outdated_program" not in str(self.site.read_view(a)))

    @with_stack
    def test_an_upgraded_standby_is_restarted_to_fetch_the_last_commit(self):
        a, b, c = self.make_site()
        library, = b.query("select setting || '/libpqwalreceiver.so' from pg_config where name = 'PKGLIBDIR'")
        b.stop_postgres()
        b.port, b.base = c.port, make_directory(self.stack)  # the same port, as on two machines
        servers.install_own_programs(b)
        b.settings += f"listen_addresses = ''\nport = {b.port}\nunix_socket_directories = '{b.base}'\n"
        b.start_postgres()
        for copy in a, b, c:
            copy.start_service(*OPTIONS, *(["--no-promote"] if copy is c else []))
        wait_rows(a, "select count(*) from pg_stat_replication where sync_state = 'quorum'", "2")
        self.site.wait_state(c, "not_ready", "--no-promote")
        os.kill(a.find_driver(), signal.SIGSTOP)  # it would drop b from the record
        self.stall(a, b)
        a.query("insert into log values (1)")
        # The running server has its own mount namespace, so only it cannot load the library.
        self.assertFalse(os.path.samefile(f"/proc/{b.find_postmaster()}/ns/mnt", "/proc/self/ns/mnt"))
        run(["nsenter", "-m", "-t", b.find_postmaster(), "mount", "--bind", "/dev/null", library])
        a.stop_service()
        wait_until("b has no primary", lambda: all(
            candidate["state"] != "running" for candidate in self.site.read_view(b)["candidates"]), pause=0.1)
        servers.upgrade_like_rpm(b)
        self.wait_promoted(b, 3)
        self.assertIn("its program was upgraded, and it cannot fetch WAL", b.log())
        self.assertEqual(b.query("table log"), ["1"])


class Directories(PostgresCase):
    @long_test
    @with_stack
    def test_a_directory_has_one_service_and_the_programs_of_its_version(self):
        a, = self.make_site(1)
        self.check_programs_in_path(a)
        link = a.base / "link"
        link.symlink_to(a.dir)
        define(a, "add", "db", "--postgres", a.dir, *LONG_TERM)
        refusals = [define(a, "add", "other", "--postgres", link, check=False)]
        start_from_file(a)
        self.wait_promoted(a, 2)
        postmaster = a.find_postmaster()
        refusals.append(ctl(a, "service", "add", "other", "--dir", a.node.dir / "more", "--postgres", link, check=False))
        for answer in refusals:
            self.assertIn("belongs to the service 'db'", answer.err)
            self.assertEqual(answer.code, 78)
        other = a.start_program([P2POSCTL, "--socket", a.node.socket, "service", "run", "other", "--postgres", link],
                                a.base / "other.log")
        wait_until("the refusal", lambda: "belongs to the service 'db'" in str(a.node.rpc("service.list")), pause=0.1)
        other.terminate()
        other.wait()
        self.assertEqual(a.find_postmaster(), postmaster)

        os.kill(a.find_driver(), signal.SIGSTOP)
        a.stop_service()
        self.wait_down(a)
        self.assertIn("restart_after_crash", (a.dir / "postgresql.auto.conf").read_text())
        wait_until("the service is removed", lambda: define(a, "remove", "db"))
        self.assertNotIn("restart_after_crash", (a.dir / "postgresql.auto.conf").read_text())
        define(a, "add", "other", "--postgres", link)

    def check_programs_in_path(self, copy: Copy) -> None:
        wrong, moved = copy.base / "wrong", copy.base / "moved"
        wrong.mkdir()
        moved.mkdir()
        (wrong / "postgres").write_text("#!/bin/sh\necho 'postgres (PostgreSQL) 99.1'\n")
        (wrong / "postgres").chmod(0o755)
        script = (f'mount --bind {BIN.parent} {moved} && mount --bind {wrong} {BIN.parent.parent} && '
                  f'mkdir -p {BIN.parent} && ln -sfn {moved}/lib {BIN.parent}/lib && '
                  f'PATH=$0 exec {P2POSCTL} service postgres verify {copy.dir}')
        self.assertIn("are not installed", run(["unshare", "-m", "sh", "-c", script, wrong], check=False).err)
        run(["unshare", "-m", "sh", "-c", script, f"{wrong}:{moved}/bin"])

    @long_test
    @with_stack
    def test_adopt_promises_no_rebuild_with_a_tablespace(self):
        a, b = self.start_site(2, "--synchronous")
        a.node.ctl("service", "pause", "db")
        wait_until("b knows of the pause", lambda: self.site.read_view(b)["paused"])
        b.query("select pg_promote()")
        run([*AS_POSTGRES, "mkdir", b.base / "space"])
        with b.connect() as session:
            session.query("set synchronous_commit = local")
            session.query(f"create tablespace space location '{b.base}/space'")
        a.stop_service(signal.SIGTERM)
        answer = ctl(b, "service", "postgres", "adopt", b.dir, check=False)
        self.assertRegex(answer.err, "must be replaced by hand.*tablespaces.\n.*Commits block")
        self.assertNotIn("rewound or rebuilt", answer.err)

        log = b.base / "adopt.log"
        adopt = b.start_program([P2POSCTL, "--socket", b.node.socket, "service", "postgres", "adopt", b.dir, "--yes"], log)
        wait_until("b is the primary", lambda: "this copy is the primary" in log.read_text())
        wait_until("the advice", lambda: "replace it with pg_basebackup" in rebuild(a, "--yes").err, pause=0.5)
        shutil.rmtree(a.dir)
        a.run_program("pg_basebackup", "-RN", "-c", "fast", "-h", b.node.host, "-p", b.port, "-U", "repl", "-D", a.dir,
                      "-T", f"{b.base}/space={b.base}/space2")  # the two servers share a file system
        (a.dir / "postgresql.conf").write_text(a.settings)
        a.start_service(*OPTIONS)
        self.site.wait_settled(b, [a], is_synchronous=True)
        self.assertEqual(adopt.wait(), 0)
        wait_rows(a, "show restart_after_crash", "on")

    @long_test
    @with_stack
    def test_adopt_repeats_a_read_of_the_record(self):
        a, b = self.start_site(2)
        with refuse_once(b, "lease.value") as path:
            run([P2POSCTL, "--socket", path, "service", "postgres", "adopt", b.dir, "--yes"])
        self.site.wait_settled(b, [a])


class Addresses(PostgresCase):
    def make_dual_stack_site(self) -> list[Copy]:
        net = self.stack.enter_context(Net(3))
        cluster = self.stack.enter_context(Cluster(3, hosts=net.hosts, netns=net.names)).form()
        self.site = PostgresSite(self.stack, cluster, SMALL, net)
        for copy in self.site.copies:
            servers.add_second_address(copy)
            servers.restart_daemon(copy)
            cluster.wait_full()
        return self.site.copies

    @long_test
    @with_stack
    def test_the_address_changes_only_if_it_fails_and_never_to_a_virtual_ip(self):
        a, b, c = self.make_dual_stack_site()
        for copy in a, b:
            copy.start_service(*OPTIONS)
        wait_until("b has chosen", lambda: f"{a.node.name} is {a.host}" in b.log())
        with servers.daemon_on_second_address(c):  # before its first choice
            c.start_service(*OPTIONS)
            self.site.wait_settled(a, [b, c], is_synchronous=True)
        receiver = b.query("select pid from pg_stat_wal_receiver")
        with servers.daemon_on_second_address(b):
            b.stop_service(signal.SIGTERM)
            b.start_service(*OPTIONS)
            self.site.wait_settled(a, [b, c], is_synchronous=True)
            self.assertEqual(b.query("select pid from pg_stat_wal_receiver"), receiver)
            ctl(b, "service", "postgres", "rebuild", b.dir, "--yes")
            self.site.wait_settled(a, [b, c], is_synchronous=True)

        second = f"{servers.SECOND_NETWORK}1"
        a.query(f"alter system set listen_addresses = '{second}'")
        a.run_program("pg_ctl", "stop", "-sW", "-D", a.dir)
        wait_until("both have changed", lambda: {servers.read_upstream(x) for x in (b, c)} == {second}, pause=0.2)
        self.site.wait_settled(a, [b, c], is_synchronous=True)

        # That address still works, but has become the virtual IP of another service.
        a.query("alter system set listen_addresses = '*'")
        ctl(a, "service", "restart", "db")
        c.start_program([P2POSCTL, "--socket", c.node.socket, "service", "run", "web", "--address", f"{second}/64",
                         "--require", "false"], c.base / "web.log")
        wait_until("b knows that service", lambda: f"address {second}" in str(b.node.rpc("service.list")))
        b.stop_service(signal.SIGTERM)
        b.start_service(*OPTIONS)
        wait_until("b has left the virtual IP", lambda: servers.read_upstream(b) == a.host, pause=0.2)

    @long_test
    @with_stack
    def test_copies_on_members_that_do_not_vote_find_the_address_that_works(self):
        a, b, c = self.make_dual_stack_site()
        a.node.ctl("member", "role", "non-voting", b.node.peer_id, c.node.peer_id, "--yes",
                   "--admin-key", self.site.cluster.admin_key)
        grant_service(self.site.cluster, "db", b.node, c.node)
        second = f"{servers.SECOND_NETWORK}2"
        b.settings += f"listen_addresses = '{second}'\n"
        b.stop_postgres()
        b.start_postgres()
        for copy in b, c:
            servers.restart_daemon(copy)
        for copy in a, b, c:
            copy.start_service(*OPTIONS)
        wait_until("c has chosen", lambda: f"{b.node.name} is {second}" in c.log())
        wait_until("the move", lambda: ctl(a, "service", "move", "db", b.node.peer_id), pause=1)
        self.site.wait_settled(b, [a, c], is_synchronous=True)

    @long_test
    @with_stack
    def test_a_name_must_lead_to_this_server(self):
        a, b, _ = self.make_dual_stack_site()
        hosts = a.base / "hosts"
        hosts.write_text(f"127.0.1.1 own.test\n{b.host} other.test\n10.77.0.100 vip.test\n")
        servers.bind(a, hosts, "/etc/hosts")
        b.use_port(a.port)
        options = ("--postgres", a.dir, "--replication-address")
        self.assertIn("another server answers", define(a, "add", "db", *options, "other.test", check=False).err)
        define(a, "add", "db", *options, "own.test")
        a.query("alter system set listen_addresses = '*'")
        a.stop_postgres()
        answer = define(a, "add", "db", *options, "vip.test", "--address", "10.77.0.100/16", check=False)
        self.assertIn("is a name of the virtual IP", answer.err)

    @long_test
    @with_stack
    def test_a_named_address_that_fails_or_leads_to_another_copy_is_reported_and_not_used(self):
        a, b, c = self.make_dual_stack_site()
        for copy in b, c:
            copy.use_port(a.port)
        for copy, host in (a, "127.0.0.3"), (b, c.host), (c, c.host):
            copy.start_service(*OPTIONS, "--replication-address", host)
        self.site.wait_state(a, "running")
        a.query("insert into log values (1)")
        wait_until("the warning", lambda: "replication connection" in str(self.site.read_candidate(a)), pause=0.2)
        wait_until("b is not ready", lambda: "cannot replicate" in str(self.site.read_candidate(b)["reason"]), pause=0.2)
        self.assertIn("is another copy", a.log() + c.log())
        wait_until("c could follow b", lambda: f"{b.node.name} is {b.host}" in c.log())

    def require_certificate(self, copy: Copy) -> None:
        """Each server has a self-signed certificate for its host name."""
        name, base = f"{copy.node.name}.test", copy.base
        run([*AS_POSTGRES, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
             "-subj", f"/CN={name}", "-keyout", copy.dir / "server.key", "-out", copy.dir / "server.crt"])
        with (base / "root.crt").open("a") as roots, (base / "hosts").open("a") as hosts:
            roots.write((copy.dir / "server.crt").read_text())
            hosts.write(f"127.0.0.1 localhost {name}\n")
        conninfo, = copy.query("select setting from pg_file_settings where name = 'primary_conninfo' and applied")
        copy.query(f"alter system set primary_conninfo = $${conninfo} sslmode=verify-full sslrootcert={base}/root.crt$$")
        servers.bind(copy, base / "hosts", "/etc/hosts")
        copy.wrapper += ("env", f"HOME={base}")  # libpq looks for a client certificate there
        copy.settings += "ssl = on\n"
        copy.stop_postgres()
        copy.start_postgres()

    @long_test
    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    @with_stack
    def test_certificates_for_host_names_are_verified(self):
        a, b = self.make_site(2)
        for copy in a, b:
            self.require_certificate(copy)
        for copy in a, b:
            named = ("--replication-address", f"{copy.node.name}.test")
            answer = define(copy, "add", "db", "--postgres", copy.dir, check=False)
            self.assertRegex(answer.err, "fix: .*--replication-address")
            self.assertNotIn("pg_hba.conf", answer.err)
            ctl(copy, "service", "postgres", "verify", copy.dir, *named)
            define(copy, "add", "db", "--postgres", copy.dir, *LONG_TERM, *named)
            start_from_file(copy)
        self.site.wait_settled(a, [b])
        self.assertEqual(servers.read_upstream(b), "n1.test")
        ctl(b, "service", "postgres", "rebuild", b.dir, "--yes")
        self.site.wait_settled(a, [b])
        self.stall(a, b)
        a.query("set synchronous_commit = local; insert into log values (1)")
        a.stop_service()
        self.wait_promoted(b, 3)
        start_from_file(a)
        self.site.wait_settled(b, [a])
        self.assertIn("rewinding", a.log())
        self.assertEqual(b.query("select distinct ssl from pg_stat_ssl join pg_stat_replication using (pid)"), ["t"])

    @long_test
    @with_stack
    def test_a_named_address_is_checked_and_applies_without_a_restart(self):
        a, b = self.make_site(2, "listen_addresses = '127.0.0.1, 127.0.0.2'\n")
        for copy in a, b:
            define(copy, "add", "db", "--postgres", copy.dir, *LONG_TERM)
            start_from_file(copy)
        self.site.wait_settled(a, [b])
        postmaster = a.find_postmaster()
        for options, text in ((["a b"], "one host name"), (["127.0.0.3"], "--replication-address"),
                              (["127.0.0.9", "--address", "127.0.0.9/8"], "not the virtual IP")):
            answer = define(a, "set", "db", "--replication-address", *options, check=False)
            self.assertIn(text, answer.err)
            self.assertNotEqual(answer.code, 0)
        for host in "127.0.0.2", "127.0.0.1":
            define(a, "set", "db", "--replication-address", host)
            wait_rows(b, "select sender_host from pg_stat_wal_receiver where status = 'streaming'", host)
        define(a, "set", "db", "--unset=replication-address")
        self.assertEqual(a.find_postmaster(), postmaster)

    @long_test
    @needs_older
    @with_stack
    def test_a_supervisor_of_an_earlier_release_follows_and_is_followed(self):
        a, b = self.make_site(2)
        a.start_service(*OPTIONS, "--replication-address", "localhost")
        b.start_service(*OPTIONS, program=("env", f"PATH={BIN}:{os.environ['PATH']}", f"{OLDER}/p2posctl"))
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.assertFalse(self.site.read_view(a)["definitions_differ"])
        a.node.ctl("service", "move", "db", b.node.peer_id)
        self.site.wait_settled(b, [a], is_synchronous=True)
