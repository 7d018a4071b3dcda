# SPDX-License-Identifier: Apache-2.0
"""Servers without a service, for the tests of `service postgres setup`."""
import contextlib
import pathlib

from lib.postgres_case import SMALL, PostgresCase
from lib.postgres_site import AS_POSTGRES, BIN, Session, make_directory, make_template
from p2pos import P2POSCTL, Answer, free_port, run, wait_until

PASSWORD = "a:b\\c 'Zq7secret"
NETWORK = ("--network", "127.0.0.0/8")
# Each server has its own home directory and Debian layout, and does not see the machine's systemd.
MOUNTS = """mount --bind "$0/home" ~postgres && mount --bind "$0/etc" /etc/postgresql &&
    mount --bind "$0" /var/log/postgresql && mount -t tmpfs -o mode=755 none /run &&
    ln -s "$0" /run/postgresql && exec "$@" """


class Server:
    """A running PostgreSQL that has just been installed."""

    def __init__(self, stack: contextlib.ExitStack, is_debian: bool = False) -> None:
        assert BIN
        self.base, self.port = make_directory(stack), free_port()
        self.dir = self.etc = self.base / "data"
        self.prefix: tuple[object, ...] = ("unshare", "-m", "sh", "-c", MOUNTS, self.base)
        self.secret = self.base / "password"
        self.secret.write_text(PASSWORD + "\n")
        run([*AS_POSTGRES, "mkdir", self.base / "home", self.base / "etc"])
        run(["cp", "-a", f"{make_template().name}/data", self.dir])
        (self.dir / "pg_hba.conf").write_text("local all all trust")
        (self.dir / "postgresql.conf").write_text(
            f"{SMALL}listen_addresses = '127.0.0.1'\nport = {self.port}\nunix_socket_directories = '{self.base}'\n\n"
            "dynamic_shared_memory_type = mmap\nlog_statement = all\nlog_min_duration_statement = 0\nmax_wal_senders = 1\n")
        if is_debian:
            self.etc = self.base / "etc" / BIN.parent.name / "main"
            run([*self.prefix, "pg_createcluster", "-d", self.dir, "-p", self.port, "--start", BIN.parent.name, "main"])
        else:
            self.control("start")

    def control(self, *words: str) -> None:
        run([*self.prefix, *AS_POSTGRES, f"{BIN}/pg_ctl", "-D", self.dir, "-l", self.base / "first.log", *words])

    def query(self, sql: str) -> list[str]:
        with contextlib.closing(Session(self.base, self.port)) as session:
            return session.query(sql)

    def make_command(self, *options: object) -> list[str]:
        return [str(word) for word in (*self.prefix, P2POSCTL, "--socket", self.base / "none", "service", "postgres",
                                       "setup", self.dir, *options)]

    def list_options(self, source: "Server | None" = None) -> tuple[object, ...]:
        origin = ("--from", "127.0.0.1", "--port", source.port) if source else ()
        return (*NETWORK, "--password", f"@{self.secret}", *origin)

    def set_up(self, *options: object, check: bool = True) -> Answer:
        return run(self.make_command(*options), stdin="", check=check)

    def read_state(self) -> dict[pathlib.Path, bytes]:
        return {p: p.read_bytes() for name in ("*.conf", ".pgpass", "postmaster.pid") for p in self.base.rglob(name)}


class SetupCase(PostgresCase):
    def assert_refused(self, server: Server, text: str, *options: object) -> str:
        """With consent, a dry run must refuse it too."""
        before, answer = server.read_state(), server.set_up(*options, check=False)
        self.assertNotEqual(answer.code, 0)
        self.assertIn(text, answer.err)
        self.assertNotIn("Zq7secret", answer.out + answer.err)
        self.assertEqual(server.read_state(), before)
        if "--yes" in options:
            dry = server.set_up(*options, "--dry-run", check=False)
            self.assertEqual((dry.code, text in dry.err), (answer.code, True), dry.err)
        return answer.err

    def assert_complete(self, server: Server, source: Server | None = None) -> None:
        before, loaded = server.read_state(), server.query("select pg_conf_load_time()")
        self.assertEqual(server.set_up(*server.list_options(source), "--json").json["plan"], [])
        self.assertEqual(server.query("select pg_conf_load_time()"), loaded)
        self.assertEqual(server.read_state(), before)
        self.assertEqual(server.query("show max_wal_senders"), ["20"])
        self.assertEqual((server.etc / "pg_hba.conf").read_text().count(" repl "), 2)
        if source:
            source.query(f"create table from_{server.port} ()")
            wait_until("the standby streams", lambda: server.query(f"select count(*) from from_{server.port}"))
