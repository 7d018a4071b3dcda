# SPDX-License-Identifier: Apache-2.0
"""`service postgres setup` on a database that already has settings, rules, roles and standbys."""
import os
import pathlib
import random
import re
import shutil
import subprocess

from lib.advice import mark_followed, runs
from lib.postgres_case import DURABLE, PostgresCase, with_stack
from lib.postgres_setup import PASSWORD, Server, SetupCase
from lib.postgres_site import AS_POSTGRES, BIN
from lib.postgres_site import PASSWORD as SITE_PASSWORD
from p2pos import P2POSCTL, ROOT, long_test, run, wait_until

QUOTED = f"$${PASSWORD}$$"
# Random values of these would break the test's own sessions, or take too much memory.
FRAGILE = ("^(ssl|debug_|trace_|log_.*_stats|.*_timeout|.*_delay|max_|wal_level|archive_mode|hot_standby|bonjour|"
           "db_user_namespace|default_transaction|transaction_|default_with_oids|autovacuum_(max_workers|worker_slots)|"
           ".*reserved_connections|.*_parallel_(mode|query)|jit_(dump|prof|debug)|full_page|wal_log|fsync|wal_receiver_st|"
           "client_min_messages|password_encryption|sync_replication|summarize_wal|file_copy|.*_sync_method)")


def write(path: pathlib.Path, text: str) -> None:
    run([*AS_POSTGRES, "install", "-D", "-m", "600", "/dev/null", path])
    path.write_text(text)


def append(path: pathlib.Path, text: str) -> None:
    path.write_text(f"{path.read_text()}\n{text}\n")


def certify(base: pathlib.Path) -> str:
    run([*AS_POSTGRES, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
         "-subj", "/CN=db", "-keyout", base / "tls.key", "-out", base / "tls.crt"])
    return f"ssl = on\nssl_cert_file = '{base}/tls.crt'\nssl_key_file = '{base}/tls.key'"


class Failures(SetupCase):
    @long_test
    @with_stack
    def test_a_login_that_would_fail_is_refused_with_its_cause(self):
        a = Server(self.stack)
        usual, rules, passfile = (*a.list_options(), "--yes"), a.dir / "pg_hba.conf", a.base / "home/.pgpass"
        write(passfile, "# mine\n*:*:*:*:of-the-dba\n")
        self.assert_refused(a, f"line 2 of {os.path.expanduser('~postgres')}/.pgpass matches repl first", *usual)
        write(passfile, "*:*:*:dba:of-the-dba\n")
        for text, sql in (
                ("has no password", "create role repl login replication"),
                ("has an MD5 password", f"set password_encryption = md5; alter role repl password {QUOTED}"),
                ("has another password", "set password_encryption = 'scram-sha-256'; alter role repl password 'x'"),
                ("has expired", f"set password_encryption = 'scram-sha-256'; alter role repl password {QUOTED} "
                                "valid until '2001-01-01'")):
            a.query(sql)
            self.assert_refused(a, text, *usual)
        a.query("alter role repl valid until 'infinity'; revoke connect on database postgres from public")
        for rule in "host replication all 127.0.0.0/8 ident", "host all all all reject":
            rules.write_text(f"local all all trust\nhost all all 10.0.0.0/8 reject\n{rule}\n")
            error = self.assert_refused(a, f"line 3 of {rules} is the first rule that matches repl", *usual)
        rules.write_text(f"local all all trust\n{re.findall('before that line: (.*)', error)[0]}\n{rule}\n")
        a.control("reload")
        a.set_up(*usual)

        a.query("revoke connect on database postgres from repl")
        answer = run([*a.prefix, P2POSCTL, "service", "postgres", "verify", a.dir], check=False)
        self.assertIn("lacks the privilege CONNECT", answer.err)

    @long_test
    @runs("%s may not write to %s\n  fix: chown %s %s && chmod u+rw %s",
          "PostgreSQL ignores %s, because it is not private\n  fix: chmod 600 %s")
    @with_stack
    def test_files_that_would_stop_it_are_refused_first(self):
        a = Server(self.stack, is_debian=True)
        usual, config = (*a.list_options(), "--yes"), a.etc / "postgresql.conf"

        def follow_fix() -> None:
            error = self.assert_refused(a, "fix: ch", *usual)
            run([*a.prefix, "sh", "-c", re.findall("fix: (ch.*)", error)[0]])
            mark_followed(error)

        for path, owner, group in ((config, "root", "root"), (config, "postgres", "daemon"), (a.etc, "root", "root"),
                                   (a.etc / "start.conf", "root", "root"), (a.dir / "notes", "root", "root")):
            path.touch()
            path.chmod(0o755 if path.is_dir() else 0o644)
            shutil.chown(path, owner, group)
            follow_fix()
        self.assert_refused(a, "cannot resolve", *usual, "--replication-address", "no..name")
        original = config.read_text()
        append(config, "shared_preload_libraries = 'removed'")
        self.assert_refused(a, "would not start", *usual)
        config.write_text(original)
        write(a.base / "home/.pgpass", "")
        shutil.chown(a.base / "home/.pgpass", group="root")
        a.set_up(*usual)
        self.assertEqual([*a.base.glob("home/pgsql_tmp*"), *a.etc.glob("pgsql_tmp*")], [])
        (a.base / "home/.pgpass").chmod(0o644)
        follow_fix()
        a.set_up(*usual)

    @long_test
    @with_stack
    def test_a_failure_that_no_check_predicts_is_undone(self):
        a = Server(self.stack, is_debian=True)
        a.query("alter system set wal_keep_size = 0")

        def fail(text: str) -> None:
            before, answer = a.read_state(), a.set_up(*a.list_options(), "--yes", check=False)
            self.assertRegex(answer.err, text)
            self.assertNotEqual(answer.code, 0)
            changed = {path.name for path, _ in before.items() ^ a.read_state().items()}
            self.assertLessEqual(changed, {"postmaster.pid"})

        rules = a.etc / "pg_hba.conf"
        rules.write_text("local all all trust\nhost all all all reject\n")
        a.control("stop")  # so its rules cannot be checked
        fail(r"(?s)line 2 of .*The changes were undone\.")
        self.assertFalse((a.dir / "postmaster.pid").exists())

        rules.write_text("local all all trust\nhost all all localhost reject\n")
        run([*a.prefix, "pg_ctlcluster", BIN.parent.name, "main", "start"])
        fail("(?s)rejects connection.*undone, except:\n  until its next restart, PostgreSQL runs with the new .*max_wal_senders")
        self.assertEqual(a.query("select rolname from pg_roles where rolname = 'repl'; show wal_keep_size"), ["0"])

    @long_test
    @with_stack
    def test_a_copy_that_does_not_start_is_undone(self):
        for is_debian in False, True:
            a, b = Server(self.stack), Server(self.stack, is_debian)
            a.set_up(*a.list_options(), "--yes")
            a.query("alter system set unix_socket_directories = '/only/there'")
            b.query("create table orders as select 7")
            before, answer = b.read_state(), b.set_up(*b.list_options(a), "--replace", "--yes", check=False)
            self.assertIn("PostgreSQL was started again.\nThe changes were undone.", answer.err)
            self.assertEqual({path.name for path, _ in before.items() ^ b.read_state().items()}, {"postmaster.pid"})
            self.assertEqual(b.query("table orders"), ["7"])


class Settings(SetupCase):
    @long_test
    @with_stack
    def test_a_new_standby_gets_settings_rules_and_maps_but_no_secret(self):
        a, b = Server(self.stack), Server(self.stack, is_debian=True)
        write(a.dir / "conf.d/10-app.conf", "TimeZone = 'Europe/Berlin' # Hush1\nwal_keep_size = 0\napp.key = 'Hush2'\n"
              "log_line_prefix = 'it''s #\\\\ '\nshared_buffers = 8MB\n")
        append(a.dir / "postgresql.conf", f"{certify(a.base)}\narchive_command = 'true Hush3'\ninclude_dir = 'conf.d'")
        write(a.dir / "staff", "ann # Hush4\nbob, \"c d\"\n")
        append(a.dir / "pg_hba.conf", 'host shop @staff,eve 10.0.0.0/8 md5\nhost all all 10.1.0.0 255.255.0.0 ldap '
               'ldapserver=x ldapbasedn="dc=a b" ldapbinddn=me ldapbindpasswd=Hush5\nlocal "all" all peer map=staff')
        append(a.dir / "pg_ident.conf", "staff /^(.*)@example$ \\1")
        a.control("restart", "-o", "-N 33 -c search_path=shop,public")
        a.query("alter system set random_page_cost = 1.5")
        self.assertIn("outside any systemd unit", a.set_up(*a.list_options(), "--yes").out)
        self.assertEqual(a.query("show max_connections"), ["33"])
        self.assertNotIn("Hush", (a.dir / "global/pgsql_tmp.p2pos-export").read_text())

        append(b.etc / "postgresql.conf", f"{certify(b.base)}\nbytea_output = escape")
        b.query("alter system set random_page_cost = 9")
        b.prefix += ("sh", "-c", 'mount -t tmpfs -o mode=700 none "$0" && exec "$@"', a.base)  # as on another machine
        plan = b.set_up(*b.list_options(a), "--yes").out
        for text in ("do not copy app.key", "do not copy archive_command", "do not copy shared_buffers = '8MB'",
                     "keep this server's certificate", "do not copy a rule that has a secret"):
            self.assertIn(text, plan)
        self.assertNotIn("do not copy wal_keep_size", plan)
        self.assertNotIn("Hush", plan + "".join(path.read_text() for path in b.etc.glob("*.conf")))
        for sql in ("show timezone; show log_line_prefix; show max_connections; show search_path; show bytea_output;"
                    "show random_page_cost; show ssl",
                    "select (type, database, user_name, address, netmask, replace(auth_method, 'ldap', 'reject'), "
                    "case when auth_method <> 'ldap' then options end)::text from pg_hba_file_rules"):
            self.assertEqual(b.query(sql), a.query(sql))
        self.assertIn("\nstaff /^(.*)@example$ \\1\n", (b.etc / "pg_ident.conf").read_text())
        self.assertEqual(a.query("select count(*) from pg_auth_members where member = 'repl'::regrole"), ["0"])

        write(a.dir / "conf.d/20-later.conf", "wal_keep_size = 2GB\nmax_wal_senders = 25\n")
        a.control("restart")
        self.assertEqual(a.query("show wal_keep_size; show max_wal_senders"), ["2GB", "25"])

    @long_test
    @with_stack
    def test_what_would_not_work_here_is_left_out_or_refused(self):
        a, b = Server(self.stack), Server(self.stack)
        append(a.dir / "postgresql.conf", f"{certify(a.base)}\nssl_passphrase_command = 'echo Hush'")
        a.set_up(*a.list_options(), "--yes")
        self.assert_refused(b, "first set that here too", *b.list_options(a), "--yes")
        append(b.dir / "postgresql.conf", "ssl_passphrase_command = 'echo Hush'")
        self.assertIn("do not copy ssl_passphrase_command", b.set_up(*b.list_options(a), "--dry-run").out)
        b.prefix += ("sh", "-c", 'mount -t tmpfs -o mode=700 none "$0" && exec "$@"', a.base)

        def change(path: pathlib.Path, line: str) -> None:
            append(path, line)
            a.control("reload")
            self.assertIn("first repeat setup on the primary", b.set_up(*b.list_options(a), "--dry-run").out)
            a.set_up("--yes")

        change(a.dir / "postgresql.conf", "shared_preload_libraries = 'only_there'")
        self.assertRegex(b.set_up(*b.list_options(a), "--dry-run").out,
                         "(?s)do not copy shared_preload_libraries.*do not copy ssl, because")
        change(a.dir / "pg_hba.conf", "hostssl all all all md5")
        self.assert_refused(b, "first install a certificate", *b.list_options(a), "--yes")
        change(a.dir / "postgresql.auto.conf", "shared_preload_libraries = 'only_there'")
        self.assert_refused(b, "the copy would not start", *b.list_options(a), "--yes")
        run([*AS_POSTGRES, "mkdir", a.base / "space"])
        a.query(f"create tablespace space location '{a.base}/space'")
        self.assert_refused(b, "has tablespaces", *b.list_options(a), "--yes")

    @long_test
    @with_stack
    def test_every_random_setting_is_copied_or_may_differ(self):
        seed = random.randrange(1 << 32)
        rng, a, b = random.Random(seed), Server(self.stack), Server(self.stack, is_debian=True)
        choices = a.query(
            "select name || ' ' || case vartype when 'bool' then 'on,off' when 'enum' then array_to_string(enumvals, ',') "
            "else setting || ',' || least(setting::numeric + 1, max_val::numeric) end from pg_settings "
            f"where context <> 'internal' and vartype <> 'string' and name !~ '{FRAGILE}' and "
            "name !~ '^(port|unix_|huge_|io_|logging_|recovery_|data_sync)|_memory_type'")
        for server, files in (a, ("postgresql.conf", "postgresql.auto.conf")), (b, ("postgresql.conf",)):
            for name, values in (choice.split(" ", 1) for choice in rng.sample(choices, 80)):
                append(server.etc / rng.choice(files), f"{name} = '{rng.choice(values.split(','))}'")
        a.control("restart")
        a.set_up(*a.list_options(), "--yes")
        b.set_up(*b.list_options(a), "--yes")
        a.control("restart")
        sql = "select name || ' ' || setting from pg_settings where context <> 'internal'"
        guide = (ROOT / "docs/reference/postgresql-checks.md").read_text()
        local = re.findall(r"`([\w*]+)`", guide.split("### What may differ")[1].split("\n\n")[1])
        patterns = "|".join(word.replace("*", ".*") for word in local)
        different = {row.split()[0] for row in set(a.query(sql)) ^ set(b.query(sql))}
        self.assertEqual([name for name in different if not re.fullmatch(patterns, name)], [], f"seed {seed}")


class Standbys(SetupCase):
    @long_test
    @with_stack
    def test_an_existing_standby_keeps_its_role_and_is_copied_again_if_its_wal_is_gone(self):
        a, b = Server(self.stack), Server(self.stack)
        append(a.dir / "pg_hba.conf", "host replication mirror 127.0.0.0/8 scram-sha-256")
        append(a.dir / "postgresql.conf", "max_wal_senders = 20\nwal_log_hints = on\nwal_keep_size = 1MB")
        a.control("restart")
        a.query(f"set password_encryption = 'scram-sha-256'; create role mirror login replication password {QUOTED}")
        b.control("stop")
        shutil.rmtree(b.dir)
        run([*AS_POSTGRES, f"{BIN}/pg_basebackup", "-RN", "-c", "fast", "-h", "127.0.0.1", "-p", a.port, "-U", "mirror",
             "-D", b.dir], env={"PGPASSWORD": PASSWORD})
        append(b.dir / "postgresql.conf", f"port = {b.port}\nunix_socket_directories = '{b.base}'")
        b.control("start")
        wait_until("it streams", lambda: a.query("select 1 from pg_stat_replication"))
        self.assertIn("a standby replicates as mirror", a.set_up(*a.list_options(), "--yes").err)
        self.assert_refused(b, "with --user mirror", *b.list_options(a), "--yes")
        b.query("select pg_wal_replay_pause()")
        a.set_up(*a.list_options(), "--user", "mirror", "--yes")
        with subprocess.Popen([str(word) for word in b.make_command(*b.list_options(a), "--yes")], text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as setup:
            self.assertTrue(any("waiting until this standby has replayed" in line for line in setup.stdout))
            b.query("select pg_wal_replay_resume()")
            screen = setup.stdout.read()
        self.assertEqual(setup.returncode, 0, screen)
        self.assertNotIn("copy of the primary", screen)

        b.control("stop")
        for i in range(5):
            a.query(f"create table t{i} (); select pg_switch_wal()")
            a.query("checkpoint")
        self.assertIn("does not stream", b.set_up("--yes").err)
        self.assert_refused(b, "has removed WAL that this standby needs", *b.list_options(a), "--yes")
        b.set_up(*b.list_options(a), "--replace", "--yes")
        self.assertEqual(b.query("select count(*) from t4"), ["0"])


class Leftovers(PostgresCase):
    SETTINGS = DURABLE

    @long_test
    @with_stack
    def test_the_slot_of_an_earlier_standby_is_reported(self):
        a, = self.start_site(1)
        a.query("select pg_create_physical_replication_slot('db2', true)")
        a.query("select pg_logical_emit_message(true, '', repeat('x', 65 << 20))")
        fix, = self.wait_unmet(a, "unused physical replication slot")
        a.query(fix.split("run: ")[1].replace("NAME", "db2"))
        self.wait_unmet(a)

    @long_test
    @with_stack
    def test_a_forgotten_password_is_reported_on_its_own_server(self):
        a, b, c = copies = self.make_site(3)
        for copy in copies:
            write(copy.base / f"{copy.name}.pgpass", f"*:*:*:repl:{SITE_PASSWORD}")
            copy.change_settings(f"primary_conninfo = 'user=repl passfile={copy.base}/{copy.name}.pgpass'")
            copy.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(a, [b, c], True)
        for copy in a, b:
            (copy.base / f"{copy.name}.pgpass").write_text("*:*:*:repl:new")
        a.query("alter role repl password 'new'")
        self.wait_unmet(c, "refuse this copy's replication password")
        wait_until("the others know", lambda: all("refuse this" in str(self.site.read_view(x)) for x in (a, b)), pause=0.2)
        for copy in a, b:
            self.wait_unmet(copy)
        self.site.wait_state(b, "standby")

        (c.base / f"{c.name}.pgpass").write_text("*:*:*:repl:new")
        (a.base / f"{a.name}.pgpass").write_text("*:*:*:repl:old")
        self.assert_no_move(a, b, f"{a.node.name} has the wrong replication password")
