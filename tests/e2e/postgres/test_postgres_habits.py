# SPDX-License-Identifier: Apache-2.0
"""An operator who takes time between the servers, forgets a reload, or removes the service and adds it again."""
import pathlib
import signal

from lib.postgres_case import DURABLE, PostgresCase, shut_down, with_stack
from lib.postgres_site import Copy
from p2pos import Answer, Failed, long_test, wait_until


def define(copy: Copy, verb: str, *options: object) -> Answer:
    return copy.node.ctl("service", verb, "db", "--dir", copy.node.dir / "services", *options)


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
        self.assertIn("fix: add the service on the standbys", a.node.ctl("service", "show", "db").out)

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


class Changes(HabitCase):
    @with_stack
    def test_a_change_is_reported_until_it_applies(self):
        a, = self.start_site(1)
        a.query("alter system set shared_buffers = '5MB'")
        self.wait_problems(a, "not_reloaded", "restart_pending")
        self.assertIn("SELECT pg_reload_conf();", a.node.ctl("service", "show", "db").out)
        a.query("SELECT pg_reload_conf();")
        self.wait_problems(a, "restart_pending")
        a.node.ctl("service", "restart", "db")
        self.wait_problems(a)
        self.assertEqual(a.query("show shared_buffers"), ["5MB"])

    @long_test
    @with_stack
    def test_every_kind_of_file_counts_on_a_standby_too(self):
        _, b = self.start_site(2, settings="include_if_exists = 'more.conf'\n")
        more = b.dir / "more.conf"
        for change in ((b.dir / "pg_hba.conf").touch, (b.dir / "pg_ident.conf").touch,
                       lambda: b.write_files({"more.conf": "log_connections = off\n"}), more.unlink):
            change()
            self.wait_problems(b, "not_reloaded")
            b.query("select pg_reload_conf()")
            self.wait_problems(b)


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
        a.query("insert into log values (1)")
        b.start_service(*self.OPTIONS)
        self.site.wait_state(b, "not_ready", "has not followed a primary since it was added")
        a.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_rows(b, 1)
