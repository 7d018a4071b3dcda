# SPDX-License-Identifier: Apache-2.0
"""`service postgres setup`. test_postgres_guide.py and tests/e2e/fleet-postgres run it under systemd."""
import contextlib
import os
import pty
import pwd
import random
import re
import signal
import subprocess
import time

from lib.advice import mark_followed, runs
from lib.postgres_case import DURABLE, PostgresCase, with_stack
from lib.postgres_setup import NETWORK, PASSWORD, Server, SetupCase
from lib.postgres_site import AS_POSTGRES, BIN
from p2pos import P2POSCTL, long_test, run, wait_until


class NewServers(SetupCase):
    @with_stack
    def test_it_follows_its_plan_and_keeps_settings_data_and_the_password_safe(self):
        a, b = Server(self.stack), Server(self.stack)
        a.query("alter system set wal_keep_size = 0")
        b.query("alter system set wal_keep_size = '3GB'")
        passfile = a.base / "home/.pgpass"
        run([*AS_POSTGRES, "install", "-m", "644", "/dev/null", passfile])
        passfile.write_text("*:*:*:other:kept")
        (a.dir / "postgresql.conf").chmod(0o644)
        before = a.read_state()
        self.assertRegex(a.set_up(*a.list_options(), "--dry-run", "--yes").out,
                         "(?s)ALTER SYSTEM has given wal_keep_size.*reload.*restart PostgreSQL")
        self.assertEqual(a.read_state(), before)
        self.assert_refused(a, "confirmation is required", *a.list_options())
        answer = a.set_up(*a.list_options(), "--yes")
        self.assert_complete(a)
        self.assertEqual(a.query("show wal_keep_size; show listen_addresses"), ["1GB", "127.0.0.1"])
        self.assertEqual(passfile.read_text().splitlines()[0], "*:*:*:other:kept")
        self.assertEqual([p.stat().st_mode & 0o777 for p in (passfile, a.dir / "postgresql.conf")], [0o600, 0o644])
        self.assertEqual({p.stat().st_uid for p in a.read_state()}, {pwd.getpwnam("postgres").pw_uid})

        b.query("create table orders as select 'only here'")
        self.assert_refused(b, "add --replace", *b.list_options(a), "--yes")
        kept = b.set_up(*b.list_options(a), "--replace", "--yes").err.split("until you delete ")[1].split()[0]
        run(["grep", "-rq", "only here", f"{kept}/base"])
        self.assert_complete(b, a)
        self.assertEqual(b.query("show wal_keep_size"), ["3GB"])
        logs = "".join(p.read_text() for server in (a, b) for p in server.base.rglob("*.log"))
        self.assertIn("grant execute", logs)
        self.assertNotRegex(logs + answer.out + answer.err, r"Zq7secret|SCRAM-SHA-256\$")

    @long_test
    @with_stack
    def test_bad_input_changes_nothing(self):
        a, b = Server(self.stack), Server(self.stack)
        a.query("create role app login")
        usual = (*a.list_options(), "--yes")
        for text, options in (("--password", NETWORK), ("--network", usual[2:]), ("@FILE", ("--password", PASSWORD)),
                              ("one line", ("--password", "-")), ("must be like", ("--network", "127.0.0.0/33")),
                              ("need --from", ("--replace",)), ("1 to 63", (*usual, "--user", "a b")),
                              ("lacks LOGIN or REPLICATION", (*usual, "--user", "app"))):
            self.assert_refused(a, text, *options)
        self.assertEqual(run([P2POSCTL, "service", "postgres", "rebuild", a.dir, "--dry-run"], check=False).code, 64)
        for name, line, text in (("pg_hba.conf", "\nnonsense", "has an error"),
                                 ("postgresql.conf", "recovery_min_apply_delay = 1h", "delayed standby"),
                                 ("postgresql.conf", "synchronous_standby_names = 'b'", "leave out --synchronous=0")):
            original = (a.dir / name).read_text()
            (a.dir / name).write_text(original + line)
            self.assert_refused(a, text, *usual, "--synchronous=0")
            (a.dir / name).write_text(original)
        for option in ("--network", "192.0.2.0/24"), ("--address", "127.0.0.9"):
            options = (*usual, *option, "--network", "0.0.0.0/0")
            if run(["hostname", "-I"]).out.strip():
                self.assertIn("listen_addresses = '*'", a.set_up(*options, "--dry-run").out)
            else:  # the test's namespace has only loopback
                self.assert_refused(a, "does not listen on an address", *options)
        keyboard, terminal = pty.openpty()
        for fd in keyboard, terminal:
            self.stack.callback(os.close, fd)
        with subprocess.Popen(a.make_command("--password", "-"), stdin=terminal, stderr=subprocess.PIPE) as typed:
            for password in b"one\n", b"other\n":
                self.assertIn(b"password: ", os.read(typed.stderr.fileno(), 100))
                os.write(keyboard, password)
            self.assertIn(b"do not match", typed.stderr.read())
        (a.base / "of-root").touch(0o644)
        (a.base / "home/.pgpass").symlink_to(a.base / "of-root")
        self.assert_refused(a, "postgres may not write", *usual)
        (a.base / "home/.pgpass").unlink()

        self.assert_refused(b, "must be set up first", *b.list_options(a), "--yes")
        a.control("stop")
        a.set_up(*usual)
        self.assert_refused(a, "runs as a primary", *a.list_options(a), "--replace", "--yes")
        b.control("stop", "-m", "immediate")
        self.assert_refused(b, "add --replace", *b.list_options(a), "--yes")
        b.control("start")
        for sql in "create database shop", "select lo_from_bytea(7, 'data')":
            b.query(sql)
            self.assert_refused(b, "add --replace", *b.list_options(a), "--yes")
            b.query("drop database if exists shop")
        for server, source, text in (a, None, "\\password"), (b, a, "authentication failed"):
            server.secret.write_text("mistyped")
            self.assert_refused(server, text, *server.list_options(source), "--yes")
        (a.dir / "pg_hba.conf").write_text("host all all all reject\n" + (a.dir / "pg_hba.conf").read_text())
        a.control("reload")
        self.assert_refused(a, "line 1 of", "--yes")

    @long_test
    @with_stack
    def test_a_standby_can_begin_with_an_empty_directory_or_one_that_cannot_be_renamed(self):
        a, empty, fixed = Server(self.stack), Server(self.stack, is_debian=True), Server(self.stack)
        a.set_up(*a.list_options(), "--yes")
        fixed.query("create role only_here; analyze")  # the latter as autovacuum soon does
        empty.control("stop")
        run(["find", empty.dir, "-mindepth", "1", "-delete"])
        fixed.prefix += ("sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', fixed.dir)
        for server in empty, fixed:
            server.set_up(*server.list_options(a), "--yes")
            self.assert_complete(server, a)
        kept, = fixed.base.glob("data.p2pos/replaced-*")
        run(["grep", "-rq", "only_here", kept / "global"])

    @long_test
    @with_stack
    def test_an_unfinished_copy_is_stopped_only_with_consent(self):
        a, b = Server(self.stack), Server(self.stack)
        a.set_up(*a.list_options(), "--yes")
        b.set_up(*b.list_options(a), "--yes")
        kept, = b.base.glob("data.p2pos/replaced-*")
        staging = kept.rename(kept.with_name("staging"))  # as just before the end of the copy
        staging.with_name("rebuilding").write_text(str(staging.stat().st_ino))
        self.assertIn("stop the unfinished copy", b.set_up(*b.list_options(a), "--dry-run").out)
        self.assert_refused(b, "confirmation is required", *b.list_options(a))
        self.assertEqual(b.query("select pg_is_in_recovery()"), ["t"])
        b.set_up(*b.list_options(a), "--yes")
        self.assert_complete(b, a)

    @long_test
    @with_stack
    def test_no_program_gets_the_password_as_an_argument(self):
        a, b = Server(self.stack), Server(self.stack)
        trace = 'exec strace -DfA --seccomp-bpf -e execve -s 4096 -o "$0" "$@" >/dev/null 2>&1'  # it ends with the server
        for server, source in (a, None), (b, a):
            run(["sh", "-c", trace, a.base / "trace", *server.make_command(*server.list_options(source), "--yes")],
                env={"ASAN_OPTIONS": "detect_leaks=0"})
        self.assertIn("pg_basebackup", (a.base / "trace").read_text())
        self.assertNotIn("Zq7secret", (a.base / "trace").read_text())


class Interruptions(SetupCase):
    def kill_until_done(self, server: Server, source: Server | None, rng: random.Random) -> int:
        """Each run gets more time than the last, so the kills cover all of it on a machine of any speed."""
        command, limit_s, kills = server.make_command(*server.list_options(source), "--yes"), 0.005, 0
        while True:
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as p:
                first_line = p.stdout.readline()  # the planning changes nothing
                time.sleep(rng.uniform(limit_s / 2, limit_s))
                rng.choice((os.kill, os.killpg))(p.pid, signal.SIGKILL)
                if p.wait() != -signal.SIGKILL:
                    self.assertEqual(p.returncode, 0, first_line + p.stdout.read())
                    return kills
            limit_s, kills = limit_s * 1.5, kills + 1

    @long_test
    def test_a_repetition_completes_a_run_that_was_killed_at_random_points(self):
        for seed in range(2):
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                a, b = (Server(stack, is_debian=seed == 1) for _ in range(2))
                a.query("create table orders as select 7")
                for server, source in (a, None), (b, a):
                    self.assertGreater(self.kill_until_done(server, source, random.Random(seed)), 3)
                    self.assert_complete(server, source)
                    self.assertEqual(server.query("table orders"), ["7"])


class ManagedCopy(PostgresCase):
    @long_test
    @runs("prepare this server: p2posctl service postgres setup %s%s",
          " (or run: p2posctl service postgres setup DATADIR)")
    @with_stack
    def test_the_hints_work_but_the_copy_is_neither_restarted_nor_replaced(self):
        a, b = self.start_site(2, "--synchronous", settings=DURABLE + "max_wal_senders = 3\n")
        postmaster = b.find_postmaster()

        def follow(hint: str) -> None:
            words = re.findall(r"p2posctl (service postgres setup [^)\n]*)", hint)[0].replace("DATADIR", str(b.dir))
            answer = b.node.ctl(*words.split(), "--yes")
            self.assertIn("Plan:", answer.out)
            self.assertIn("a setting needs a restart", answer.err)
            mark_followed(hint)

        def list_fixes() -> list[str]:
            return [p["fix"] for p in self.site.read_candidate(b)["postgres"]["problems"] if "or run" in p["fix"]]

        b.change_settings("synchronous_commit = local", "wal_keep_size = 0")
        wait_until("both are reported", lambda: len(list_fixes()) == 2, pause=0.1)
        follow(list_fixes()[0])
        b.change_settings("wal_level = minimal", "max_wal_senders = 0")
        follow(b.node.ctl("service", "postgres", "verify", b.dir, check=False).err)
        wait_until("none is left", lambda: not list_fixes(), pause=0.1)

        other = Server(self.stack)
        other.control("stop")
        run(["rm", "-r", other.dir])
        run([*AS_POSTGRES, f"{BIN}/initdb", "-N", "--no-locale", "-A", "trust", "-U", "repl", other.dir])
        other.control("start", "-o", f"-p {other.port} -h 127.0.0.1 -k {other.base}")
        for copy in a, b:
            answer = copy.node.ctl("service", "postgres", "setup", copy.dir, "--from", "127.0.0.1", "--port", other.port,
                                   "--replace", "--yes", check=False)
            self.assertIn("a service manages", answer.err)
        self.assertEqual(b.find_postmaster(), postmaster)
