# SPDX-License-Identifier: Apache-2.0
"""The copies compare all that they would run with as the primary."""
import contextlib
import fnmatch
import hashlib
import itertools
import os
import random
import re
import shutil
import socket
import unittest

from lib.postgres_case import DURABLE, PostgresCase, with_stack
from lib.postgres_servers import bind
from lib.postgres_site import AS_POSTGRES, REWIND_GRANT, Copy
from p2pos import PATIENCE, ROOT, Failed, long_test, run, wait_until

GUIDE = ROOT / "docs/reference/postgresql-checks.md"
DIFFERS = "the configuration differs from the primary's"
SEED = int(os.environ.get("SEED", "1"))
# Each text setting accepts one of these.
TEXTS = ["auto_explain", "Europe/Berlin", "German", "LATIN1", "C.UTF-8", "Australia", "pg_catalog.simple", "heap",
         "foreign-table", "inherit", "data", "all"]
# These end the service's logins or the replication, which other checks report. They are changed in no round.
DISRUPTIVE = {"db_user_namespace", "ssl", "bonjour", "pre_auth_delay", "post_auth_delay", "local_preload_libraries"}
DISRUPTIVE.add("log_statement_stats")  # a reload rejects it beside log_parser_stats and the like


def list_local_settings() -> list[str]:
    return re.findall(r"`([\w*]+)`", GUIDE.read_text().split("### What may differ")[1].split("\n\n")[1])


def list_values(rng: random.Random, row: str) -> list[str]:
    """Values other than the present one, in the order in which to try them."""
    kind, now, low, high, unit, choices = row.split("|")
    if kind == "integer":  # a short timeout would end the service's sessions
        first = int(now) + (rng.randrange(600, 900) * (1000 if unit == "ms" else 1) if unit in ("ms", "s") else 0)
        values = [str(n) for n in (first + rng.randrange(1, 9), int(now) + 1, int(now) - 1, int(now) * 2, int(high))]
    elif kind == "real":
        values = [f"{rng.uniform(float(low), min(float(high), float(low) + 9)):.3f}"]
    else:
        values = {"bool": ["on", "off"], "enum": choices.split(","), "string": TEXTS}[kind]
        values = rng.sample(values, len(values)) if kind == "enum" else values
    return [value for value in values if value != now]


def append_line(copy: Copy, file: str, line: str) -> None:
    with (copy.dir / file).open("a") as out:
        out.write(line + "\n")
    copy.change_settings()


def make_certificate(copy: Copy, name: str, names: str, issuer: str = "", days: int = 2) -> None:
    path, ca = copy.base / name, copy.base / issuer
    signer = ["-CA", f"{ca}.pem", "-CAkey", f"{ca}.key"] if issuer else []
    run([*AS_POSTGRES, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
         "-subj", f"/CN={name}", "-addext", f"subjectAltName={names}", "-keyout", f"{path}.key", "-out", f"{path}.pem",
         *(signer if days > 0 else [])])
    if days < 0:
        run([*AS_POSTGRES, "openssl", "x509", "-in", f"{path}.pem", "-out", f"{path}.pem", "-days", days, *signer])


def use_certificate(copy: Copy, name: str) -> None:
    copy.change_settings(f"ssl_cert_file = '{copy.base}/{name}.pem'", f"ssl_key_file = '{copy.base}/{name}.key'",
                         "ssl = on")


class Compare(PostgresCase):
    SETTINGS = DURABLE

    def read_word(self, copy: Copy, key: str) -> str:
        found = re.search(f" {key}=([^ ]*)", self.site.read_candidate(copy).get("details", {}).get("postgres", ""))
        return found[1] if found else ""

    def wait_differences(self, standby: Copy, *names: str) -> None:
        def is_shown() -> bool:
            candidate = self.site.read_candidate(standby)
            if not candidate.get("postgres"):  # its supervisor has not reported since it was started
                return False
            texts = [p["text"] for p in candidate["postgres"]["problems"]]
            shown = [name for text in texts if DIFFERS in text for name in text.partition("'s: ")[2].split(",")]
            if shown and shown[-1].startswith("+"):
                shown = re.findall("differences from the primary: (.*)", standby.log())[-1].split(",")
            if sorted(shown) != sorted(names):
                raise Failed(f"missing: {set(names) - set(shown)}, unexpected: {set(shown) - set(names)}, {texts}")
            return True
        wait_until(f"{standby.node.name} differs in {names}", is_shown, PATIENCE, 0.2)

    def test_the_guide_lists_the_settings_that_may_differ(self):
        source = (ROOT / "proto/service/postgres/profile.c").read_text().split("local_settings[] =")[1].split(";")[0]
        self.assertEqual(list_local_settings(), source.replace('"', "").split())

    @with_stack
    def test_a_difference_is_named_until_it_is_removed_or_accepted(self):
        a, b = self.make_site(2)
        append_line(a, "postgresql.conf", "timezone = 'Europe/Berlin'\napp.key = hunter2\nwork_mem = 9MB\n"
                    "lock_timeout = 1min\nsearch_path = 'shop, public'\nlog_timezone = UTC\n"
                    "timescaledb.last_tuned = 'monday'")
        append_line(b, "postgresql.conf", "app.key = hunter3\nlock_timeout = 60s\nsearch_path = 'shop,public'\n"
                    "log_timezone = 'Etc/UTC'\ntimescaledb.last_tuned = 'friday'")
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        fix, = self.wait_unmet(b, f"{DIFFERS}: app.key,timezone")
        self.wait_level("warning")
        self.site.wait_state(b, "standby")
        self.assertIn("app.key,timezone", a.node.ctl("service", "show", "db").out)
        published = str(self.site.read_view(b)) + b.log() + (a.dir / "global/pgsql_tmp.p2pos-profile").read_text()
        for secret in "hunter2", hashlib.blake2b(b"hunter2", digest_size=16).hexdigest():
            self.assertNotIn(secret, published)

        b.change_settings("timezone = 'europe/berlin'")
        self.wait_differences(b, "app.key")
        a.query(fix.split("on the primary: ")[1].replace("NAME, NAME", "App.Key, geqo*"))
        a.change_settings("geqo_effort = 7", "statement_timeout = '1h'")
        self.wait_differences(b, "statement_timeout")
        a.change_settings("statement_timeout = 0")
        self.wait_level("ok")

    @long_test
    @unittest.skipUnless(os.path.exists("/usr/share/i18n/charmaps"), "needs the package locales")
    @with_stack
    def test_a_standby_that_sorts_c_utf8_differently_is_no_target(self):
        a, b = self.make_site(2)
        a.query("create database shop template template0 encoding 'UTF8' locale 'C.UTF-8'")
        # As in Debian 11, an emoji comes before the letters.
        (source := b.base / "source").write_text(
            "LC_COLLATE\norder_start forward\n<U0001F600>\n<U0041>\n<U0061>\n<U007A>\nUNDEFINED\norder_end\nEND LC_COLLATE\n")
        run(["localedef", "-c", "-f", "UTF-8", "-i", source, b.base / "made"], check=False)  # it warns of other categories
        bind(b, b.base / "made/LC_COLLATE", "/usr/lib/locale/C.utf8/LC_COLLATE")
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        self.wait_differences(b, "collation")
        self.assert_no_move(a, b, "another collation version")
        a.query("alter database postgres set p2pos.may_differ = 'collation'")
        a.change_settings()
        self.site.wait_settled(a, [b])

    @long_test
    @with_stack
    def test_each_setting_is_reported_or_listed_in_the_guide(self):
        a, b = self.start_site(2)
        rng, local = random.Random(SEED), list_local_settings()
        rows = dict(row.split(" ", 1) for row in a.query(
            "select lower(name) || ' ' || concat(vartype, '|', reset_val, '|', min_val, '|', max_val, '|', unit, '|', "
            "array_to_string(enumvals, ',')) from pg_settings where context <> 'internal' order by name"))
        # The problem settings_differ has these.
        limits = wait_until("the limits are reported", lambda: self.site.read_candidate(a)["postgres"]["settings"])
        names = [name for name in rows if name not in DISRUPTIVE and name not in limits
                 and not any(fnmatch.fnmatch(name, pattern) for pattern in local)]
        rng.shuffle(names)
        fixed = []
        while batch := names[:20]:
            del names[:20]
            copy = rng.choice([a, b])
            with copy.connect() as session:
                session.query("set default_transaction_isolation = 'read committed'")
                for name in batch:
                    for value in list_values(rng, rows[name]):
                        with contextlib.suppress(Failed):
                            session.query(f"alter system set {name} = '{value}'")
                            break
                    else:
                        fixed.append(name)
                session.query("select pg_reload_conf()")
                changed = [name for name in batch if name not in fixed]
                self.wait_differences(b, *changed)
                for name in changed:
                    session.query(f"alter system reset {name}")
                session.query("select pg_reload_conf()")
        self.assertLess(len(fixed), 10, f"this build accepts no other value for {fixed}")
        b.change_settings("work_mem = '5MB'", "max_wal_size = '2GB'", "syslog_ident = b", "log_filename = b")
        self.wait_differences(b)
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_the_service_undoes_no_alter_system_on_a_standby(self):
        """The first statement drops a line of the file, which the service puts back while the others run."""
        _, b = self.start_site(2)
        file, values = b.dir / "postgresql.auto.conf", itertools.count(1000)
        names = ("work_mem", "temp_buffers", "log_temp_files", "temp_file_limit", "gin_pending_list_limit")
        expected: dict[str, int] = {}

        def alter_until_the_line_is_back() -> bool:
            text = file.read_text()
            for name, value in expected.items():
                self.assertIn(f"{name} = '{value}'", text)
            for name in names:
                expected[name] = next(values)
                session.query(f"alter system set {name} = {expected[name]}")
            return "include_if_exists" in text
        with b.connect() as session:
            for _ in range(20):
                wait_until("the service has edited the file", alter_until_the_line_is_back, pause=0.01)

    @long_test
    @with_stack
    def test_every_source_counts(self):
        a, b = self.make_site(2)
        a.query("alter role postgres set extra_float_digits = 2; alter database postgres set app.mode = own")
        b.stop_postgres()
        append = "extra_float_digits = 0\napp.mode = b\ninclude 'more.conf'\n"
        b.write_files({"postgresql.conf": b.settings + append, "more.conf": "bytea_output = escape\n"})
        b.wrapper = ("env", "PGDATESTYLE=German")
        b.run_program("pg_ctl", "start", "-s", "-D", b.dir, "-l", b.base / "b.log", "-o",
                      "-c array_nulls=off -c statement_timeout=1h")
        b.wrapper = ()
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        names = "app.mode", "array_nulls", "bytea_output", "datestyle", "extra_float_digits", "statement_timeout"
        self.wait_differences(b, *names)
        a.query(REWIND_GRANT.replace("grant", "revoke").replace(" to ", " from "))
        a.change_settings("geqo = off")
        self.wait_differences(b, "unknown")
        self.assertIn("permission denied", b.log())
        a.query(REWIND_GRANT)
        self.wait_differences(b, "geqo", *names)

    @long_test
    @with_stack
    def test_login_rules_and_maps(self):
        a, b = self.start_site(2, settings="standard_conforming_strings = off\n")  # must not affect the queries
        append_line(a, "pg_hba.conf", "host replication all 192.0.2.1/32 trust\nhost all app 192.0.2.0/24 ident map=x")
        append_line(b, "pg_hba.conf", "host all app 192.0.2.0/24 ident map=y\nhost all app 127.0.0.1/32 md5")
        append_line(a, "pg_ident.conf", "x www app")
        self.wait_differences(b, "pg_hba.conf", "pg_hba.conf:local", "pg_ident.conf")
        (b.dir / "pg_hba.conf").write_text("# a comment\n" + (a.dir / "pg_hba.conf").read_text().replace(".1/", ".2/"))
        append_line(b, "pg_ident.conf", "x   www   app # a comment")
        self.wait_level("ok")
        rules = ["host all eve all reject", "host all all all md5"]
        append_line(a, "pg_hba.conf", "\n".join(rules))
        append_line(b, "pg_hba.conf", "\n".join(reversed(rules)))
        self.wait_differences(b, "pg_hba.conf")

    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    @long_test
    @with_stack
    def test_a_standby_needs_the_names_and_the_issuer_of_the_certificate(self):
        a, b = self.start_site(2)
        shared = "DNS:shop.test,IP:192.0.2.9,IP:2001:db8::9"
        for name, names, issuer in (("ca", "DNS:ca", ""), ("ssl-cert-snakeoil", "DNS:old", ""), ("pinned", shared, ""),
                                    ("a", f"{shared},DNS:{socket.gethostname()}.test", "ca"),
                                    ("b", f"{shared},DNS:more.test", "ca")):
            make_certificate(a, name, names, issuer)
        make_certificate(a, "expired", shared, "ca", days=-1)
        use_certificate(a, "a")
        use_certificate(b, "ssl-cert-snakeoil")
        lacking = "issuer", "validity", "shop.test", "192.0.2.9", "2001:db8::9"
        self.wait_differences(b, *(f"certificate:{name}" for name in lacking))
        for name, differences in (("b", []), ("pinned", ["certificate:issuer"]), ("expired", ["certificate:validity"])):
            use_certificate(b, name)
            self.wait_differences(b, *differences)
        use_certificate(a, "ssl-cert-snakeoil")
        a.change_settings(f"ssl_ca_file = '{a.base}/ca.pem'")
        self.wait_differences(b, "ssl_ca_file:content")
        shutil.copy(a.base / "ca.pem", a.base / "same.pem")
        b.change_settings(f"ssl_ca_file = '{a.base}/same.pem'")
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_another_collation_version_stops_a_move_unless_the_primary_has_it_too(self):
        a, b = self.start_site(2)
        if not a.query("select 1 from pg_collation where collprovider = 'i' limit 1"):
            self.skipTest("this PostgreSQL has no ICU")
        a.query("create database words template template0 encoding utf8")
        words = self.stack.enter_context(a.connect(b"database\0words\0"))
        words.query("create collation german (provider = icu, locale = de); create table t (x text collate german);"
                    "create index on t (x); update pg_collation set collversion = '1' where collname = 'german'")
        for copy in a, b:
            fix, = self.wait_unmet(copy, "another collation version than this server has: words")
        self.site.wait_state(b, "standby")
        answer = a.node.ctl("service", "postgres", "verify", a.dir, check=False)
        self.assertEqual((answer.code, fix in answer.err), (78, True))
        append_line(a, "postgresql.conf", "p2pos.may_differ = 'collation'")  # now only the standby has the problem
        self.assert_no_move(a, b, "another collation version")
        words.query("reindex table t; " + fix.split(" or ")[1].replace("NAME", "german"))
        self.wait_level("ok")
        if int(a.query("show server_version_num")[0]) < 150000:
            return
        a.query("create database shop template template0 encoding utf8 locale_provider icu icu_locale 'de'")
        a.query("update pg_database set datcollversion = '1' where datname = 'shop'")
        self.wait_unmet(b, "than this server has: shop")
        a.query(fix.split("run ")[1].split(" or ")[0].replace("NAME", "shop"))
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_before_version_15_the_profile_has_the_version_of_glibc(self):
        a, = self.make_site(1)
        if int(a.query("show server_version_num")[0]) >= 150000:
            self.skipTest("needs PostgreSQL 13 or 14")
        a.query("update pg_database set datcollate = 'de_DE.UTF-8' where datname = 'template0'")
        a.start_service(*self.OPTIONS)
        wait_until("it has a profile", lambda: self.read_word(a, "pro"), pause=0.2)
        self.assertIn("= collation ", (a.dir / "global/pgsql_tmp.p2pos-profile").read_text())
