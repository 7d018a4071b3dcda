# SPDX-License-Identifier: Apache-2.0
"""An operator who takes time between the servers, forgets a reload, or removes the service and adds it again."""
import pathlib
import signal
import time

from lib.postgres_case import DURABLE, PostgresCase, shut_down, with_stack
from lib.postgres_site import AS_POSTGRES, Copy
from p2pos import Answer, Failed, long_test, run, timed, wait_until


def define(copy: Copy, verb: str, *options: object) -> Answer:
    return copy.node.ctl("service", verb, "db", "--dir", copy.node.dir / "services", *options)


def add_comment(file: pathlib.Path) -> None:
    file.write_text(file.read_text() + "# changed\n")


class HabitCase(PostgresCase):
    SETTINGS = DURABLE

    def wait_problems(self, copy: Copy, *codes: str) -> None:
        def is_shown() -> bool:
            if (found := self.list_problems(copy)) != list(codes):
                raise Failed(str(found))
            return True
        wait_until(f"{copy.node.name} reports {codes}", is_shown, pause=0.2)


class Adding(HabitCase):
    @with_stack
    def test_commits_go_on_until_a_standby_has_the_service_and_never_after_that(self):
        a, b = self.make_site(2)
        a.start_service(*self.OPTIONS, "--synchronous")
        self.wait_promoted(a, 2)
        a.query("insert into log values (1)")
        self.wait_problems(a, "alone")
        self.assertFalse(self.site.read_candidate(a)["postgres"]["synchronous"])
        self.assertIn("fix: start or repair a standby, or add", a.node.ctl("service", "show", "db").out)

        b.start_service(*self.OPTIONS, "--synchronous")
        self.site.wait_settled(a, [b], is_synchronous=True)
        self.wait_problems(a)
        self.assertNotIn("new", self.site.read_record(a))
        self.assertEqual(b.query("table log"), ["1"])

        shut_down(b)
        with a.connect() as session:
            session.send("insert into log values (2)")
            self.wait_problems(a, "commits_blocked")
            b.start_service(*self.OPTIONS, "--synchronous")
            session.read_rows()


class Unlogged(HabitCase):
    def add(self, copy: Copy, *options: str) -> Answer:
        return copy.node.ctl("service", "add", "db", "--dir", copy.node.dir / "services", "--postgres", copy.dir,
                             "--dry-run", *options, check=False)

    @with_stack
    def test_adding_the_service_empties_no_table_without_consent(self):
        a, = self.make_site(1)
        a.query("create database shop")
        with a.connect(b"database\0shop\0") as shop:
            shop.query("create unlogged table carts (x int primary key); create unlogged table unused (x text unique)")
            self.assertEqual(self.add(a).code, 0)
            shop.query("insert into carts values (1)")
        refused = self.add(a)
        self.assertEqual(refused.code, 78)
        self.assertIn("empties the unlogged tables: shop.public.carts\n", refused.err)
        self.assertEqual(self.add(a, "--yes").code, 0)
        a.stop_postgres()
        self.assertIn("accept the loss with --yes", self.add(a).err)
        a.start_postgres()
        with a.connect(b"database\0shop\0") as shop:
            shop.query(refused.err.split("keep each: ")[1].splitlines()[0].replace("NAME", "carts"))
        self.assertEqual(self.add(a).code, 0)

    @timed  # the lease is reserved for the successor for only 1 s
    @with_stack
    def test_a_move_or_a_drain_empties_no_table_until_the_loss_is_accepted(self):
        a, b, _ = self.start_site(3)
        a.query("create unlogged table carts as select 1")
        a.change_settings()
        fix, = self.wait_unmet(a, "unlogged tables have rows")
        for command in ("service", "move", "db"), ("node", "drain", "--dry-run"):
            answer = a.node.ctl(*command, check=False)
            self.assertNotEqual(answer.code, 0)
            self.assertIn("would empty its unlogged tables", " ".join((answer.out + answer.err).split()))
        self.assertEqual(a.query("table carts"), ["1"])
        a.query(fix.split("accept the loss: ")[1])
        a.change_settings()
        self.wait_unmet(a)
        self.move(a, b)


class Changes(HabitCase):
    @with_stack
    def test_a_change_is_reported_until_it_applies(self):
        a, = self.start_site(1, "--synchronous=0")
        a.query("alter system set shared_buffers = '5MB'")
        self.wait_problems(a, "not_reloaded", "restart_pending")
        self.assertIn("SELECT pg_reload_conf();", a.node.ctl("service", "show", "db").out)
        a.query("SELECT pg_reload_conf();")
        self.wait_problems(a, "restart_pending")
        a.node.ctl("service", "restart", "db")
        self.wait_problems(a)
        self.assertEqual(a.query("show shared_buffers"), ["5MB"])

    @with_stack
    def test_a_restart_is_refused_for_a_library_that_was_just_misspelt(self):
        a, = self.start_site(1, "--synchronous=0")
        postmaster = a.find_postmaster()
        a.change_settings("shared_preload_libraries = 'auto_explian'")
        with self.assertRaisesRegex(Failed, "cannot be loaded, so PostgreSQL could not restart"):
            a.node.ctl("service", "restart", "db")
        self.assertEqual(a.find_postmaster(), postmaster)
        self.assertRegex(a.log(), "would fail: .*auto_explian")
        a.change_settings("shared_preload_libraries = 'auto_explain'")
        a.node.ctl("service", "restart", "db")
        self.assertEqual(a.query("show shared_preload_libraries"), ["auto_explain"])

    @long_test
    @with_stack
    def test_a_certificate_is_reported_until_it_is_loaded_but_a_new_mode_is_not(self):
        a, = self.start_site(1, "--synchronous=0")
        key, loaded = a.dir / "server.key", pathlib.Path(f"{a.dir}.p2pos/loaded")
        run([*AS_POSTGRES, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
             "-subj", "/CN=db", "-keyout", key, "-out", a.dir / "server.crt"])
        key.chmod(0o644)
        a.change_settings("ssl = on")
        self.wait_unmet(a, "certificate or key cannot be loaded")
        key.chmod(0o600)
        self.wait_problems(a, "not_reloaded")
        loaded.unlink(missing_ok=True)
        a.change_settings()
        self.wait_problems(a)

        wait_until("the files are known", loaded.exists, pause=0.2)
        key.chmod(0o644)
        (a.dir / "pg_hba.conf").chmod(0o600)
        self.wait_problems(a, "prerequisite")
        wait_until("a reload would be overdue", lambda: time.time() > key.stat().st_ctime + 5, pause=0.2)
        key.chmod(0o600)
        self.wait_problems(a)

    @long_test
    @with_stack
    def test_every_kind_of_file_counts_on_a_standby_too(self):
        _, b = self.start_site(2, settings="include_if_exists = 'more.conf'\n")
        more = b.dir / "more.conf"
        for change in (lambda: add_comment(b.dir / "pg_hba.conf"), lambda: add_comment(b.dir / "pg_ident.conf"),
                       lambda: b.write_files({"more.conf": "log_connections = off\n"}), more.unlink):
            change()
            self.wait_problems(b, "not_reloaded")
            b.query("select pg_reload_conf()")
            self.wait_problems(b)


class Limits(HabitCase):
    @with_stack
    def test_a_standby_that_has_borrowed_its_limits_is_no_target_until_its_files_have_them(self):
        limits = {"max_connections": 30, "max_worker_processes": 9, "max_wal_senders": 11,
                  "max_prepared_transactions": 2, "max_locks_per_transaction": 70}
        a, b = self.make_site(2, "".join(f"{name} = {value}\n" for name, value in limits.items()))
        b.stop_postgres()
        lower = b.settings + "".join(f"{name} = {value - 1}\n" for name, value in limits.items())
        (b.dir / "postgresql.conf").write_text(lower)
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        fix, = self.wait_unmet(b, "would lower max_connections")
        self.assert_no_move(a, b, "would lower max_connections")
        lines = b.query(fix.split("reload: ")[1].split(";")[0])
        self.assertCountEqual(lines, [f"{name} = {value}" for name, value in limits.items()])
        (b.dir / "postgresql.conf").write_text(lower + "\n".join(lines))
        b.change_settings()
        self.site.wait_settled(a, [b])
        self.move(a, b)
        b.node.ctl("service", "restart", "db")
        self.assertEqual([int(b.query(f"show {name}")[0]) for name in limits], list(limits.values()))

        self.site.wait_settled(b, [a])
        b.change_settings("max_connections = 31")
        wait_until("it is reported", lambda: "would raise" in str(self.site.read_candidate(b)["postgres"]), pause=0.2)
        with self.assertRaisesRegex(Failed, "change and restart the standbys first"):
            b.node.rpc("service.restart", service="db")


class Removal(HabitCase):
    def start_defined(self) -> list[Copy]:
        copies = self.make_site(2)
        for copy in copies:
            define(copy, "add", "--postgres", copy.dir, *self.OPTIONS)
            copy.start_service(*self.OPTIONS)
        self.site.wait_settled(copies[0], copies[1:])
        return copies

    def remove(self, copy: Copy) -> str:
        copy.stop_service(signal.SIGTERM)
        return define(copy, "remove").err

    @with_stack
    def test_the_stored_value_goes_with_the_last_copy(self):
        a, b = self.start_defined()
        self.assertNotIn("stored value", self.remove(b))
        self.assertEqual(self.site.read_record(a)["primary"], a.name)
        wait_until("the primary is the last copy", lambda: len(self.site.read_view(a)["candidates"]) == 1)
        self.assertIn("the stored value of 'db' was deleted", self.remove(a))
        self.assertEqual(self.site.read_record(b), {})

        for copy in a, b:
            copy.start_service(*self.OPTIONS)
            self.site.wait_state(copy, "not_ready", "force the last one if none runs")
        a.node.ctl("service", "postgres", "force", a.dir, "--yes")
        self.site.wait_settled(a, [b])
        a.stop_service(signal.SIGTERM)
        self.site.wait_state(b, "running")

    @long_test
    @with_stack
    def test_a_stored_value_that_is_left_does_not_give_two_primaries(self):
        a, b = self.start_defined()
        self.remove(b)
        wait_until("the primary is the last copy", lambda: len(self.site.read_view(a)["candidates"]) == 1)
        a.stop_service(signal.SIGTERM)
        b.node.stop()
        with self.assertRaisesRegex(Failed, "nothing was changed.*leave the value with --yes"):
            define(a, "remove")
        self.assertTrue((a.node.dir / "services/db.json").exists())
        self.assertIn("cannot delete the stored value", define(a, "remove", "--yes").err)
        b.node.start()
        pathlib.Path(f"{b.dir}.p2pos/left").unlink()  # as on a server that was lost, and never ran `service remove`
        define(b, "add", "--postgres", b.dir, *self.OPTIONS)

        b.change_settings("wal_retrieve_retry_interval = '1h'")  # so it does not notice the primary
        (a.dir / "standby.signal").unlink()
        a.start_postgres()
        a.query("set synchronous_commit = local; insert into log values (1)")
        b.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "has not followed a primary since it was added")
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_rows(b, 1)
