# SPDX-License-Identifier: Apache-2.0
"""A DBA changes a PostgreSQL server while its service runs."""
import contextlib
import os
import signal

from lib.advice import mark_followed, runs
from lib.postgres_case import DURABLE, LONG_TERM, SHORT_TERM, SMALL, PostgresCase, with_stack
from lib.postgres_site import AS_POSTGRES, BIN, REWIND_GRANT, Copy, PostgresSite
from p2pos import P2POSCTL, PATIENCE, Cluster, Failed, Net, long_test, run, timed, wait_until

END_SESSION = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'p2pos'"


def prepend_rule(copy: Copy, rule: str) -> None:
    """Replaces the rule of the last call."""
    path = copy.dir / "pg_hba.conf"
    path.write_text(f"{rule} # added\n" + path.read_text().split("# added\n")[-1])
    os.kill(copy.find_postmaster(), signal.SIGHUP)


class Changes(PostgresCase):
    SETTINGS = DURABLE + "p2pos.may_differ = '*'\n"  # test_postgres_compare.py covers that problem

    def repair(self, copy: Copy, *texts: str) -> None:
        for fix in self.wait_unmet(copy, *texts):
            if "ALTER SYSTEM SET " in fix:
                copy.change_settings(fix.split("ALTER SYSTEM SET ")[1].split(";")[0])
        self.wait_unmet(copy)

    @with_stack
    def test_commits_that_wait_for_no_standby_are_reported(self):
        a, b = self.start_site(2, "--synchronous")
        self.wait_level("ok")
        a.change_settings("synchronous_commit = local", "fsync = off")
        wait_until("the other server shows the fix", lambda: "fix: ALTER SYSTEM SET synchronous_commit = on" in
                   b.node.ctl("service", "show", "db").out, pause=0.2)
        self.wait_level("warning")
        self.repair(a, "synchronous_commit does not wait", "fsync is off")

        a.query("alter database template1 set synchronous_commit = 'OFF'; select pg_reload_conf()")
        self.wait_unmet(a, "a role or database lowers")
        answer = a.node.ctl("service", "postgres", "verify", a.dir, "--synchronous", check=False)
        self.assertEqual((answer.code, "a role or database lowers" in answer.err), (78, True))
        a.query("alter database template1 reset synchronous_commit")

        self.stall(a, b)
        with a.connect() as client:
            client.send("insert into log values (1)")
            wait_until("the commit waits",
                       lambda: a.query("select 1 from pg_stat_activity where wait_event = 'SyncRep'"))
            a.change_settings("restart_after_crash = on", "synchronous_standby_names = ''")
            client.read_rows()
        self.site.wait_state(b, "not_ready", "without a standby")
        wait_until("the settings are restored", lambda: a.query(
            "show synchronous_standby_names; show restart_after_crash") == [f"ANY 1 ({b.name})", "off"], pause=0.2)
        self.assertIn(a.name, self.site.read_record(a)["standbys"])
        for pid in a.query(f"select pid from pg_stat_replication where application_name = '{b.name}'"):
            os.kill(int(pid), signal.SIGCONT)
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_settings_count_in_the_server_and_in_its_files(self):
        a, b = self.start_site(2, "--synchronous")
        self.wait_level("ok")
        b.change_settings("synchronous_commit = remote_write", "wal_receiver_status_interval = 0",
                          "full_page_writes = no", "wal_level = minimal", "max_wal_senders = 1", "hot_standby = false",
                          "listen_addresses = localhost")
        self.repair(b, "synchronous_commit", "status_interval", "full_page_writes", "minimal", "max_wal_senders",
                    "hot_standby", "does not listen", "could not restart")

        path = a.dir / "postgresql.conf"
        path.write_text(a.settings.replace("wal_keep_size", "# wal_keep_size"))
        self.repair(a, "wal_keep_size is 0")
        for line in "no syntax at all", "no_such_name = 1", "work_mem = much", "shared_buffers = '4G'":
            path.write_text(f"{a.settings}{line}\n")
            self.wait_unmet(a, "has an error")
            path.write_text(a.settings)
            self.wait_unmet(a)

        (a.dir / "pg_hba.conf").chmod(0)
        self.wait_unmet(a, "has an error")
        (a.dir / "pg_hba.conf").chmod(0o600)
        self.wait_unmet(a)
        prepend_rule(a, "no rule")
        self.wait_unmet(a, "could not restart: pg_hba.conf:1")
        prepend_rule(a, "")

        a.change_settings("full_page_writes = off")
        self.wait_unmet(a, "full_page_writes")
        a.query("alter system reset full_page_writes")
        a.query("alter system set hot_standby = off")
        self.repair(a, "full_page_writes", "hot_standby")
        self.assertEqual(self.list_problems(b), ["restart_pending"])  # two fixes differ from its running values
        for sql in "alter system reset listen_addresses", "alter system reset max_wal_senders", "select pg_reload_conf()":
            b.query(sql)
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_new_connections_are_tried_while_the_old_ones_work(self):
        self.OPTIONS = ("--term", "20s")
        a, b = self.start_site(2, "--synchronous")
        prepend_rule(b, "local all all scram-sha-256")
        self.assert_no_move(a, b, "cannot log in")
        prepend_rule(b, "hostssl postgres repl 192.0.2.1/32 reject")
        self.wait_level("ok")
        prepend_rule(a, "host replication all all reject")
        self.wait_unmet(a, "a new replication connection")
        prepend_rule(a, "host postgres repl all reject")
        self.wait_unmet(b, "pg_rewind cannot connect")
        a.query(REWIND_GRANT.replace("grant", "revoke").replace(" to ", " from "))
        prepend_rule(a, "")
        fix, = self.wait_unmet(b, "may not call")
        a.query(fix.split(": ")[1].split(";")[0].replace("TO USER", "TO repl"))
        self.wait_level("ok")

        with a.connect() as client:
            prepend_rule(a, "local all all scram-sha-256")
            self.wait_unmet(a, "cannot log in")
            client.query(END_SESSION)
            client.query("select pg_sleep(12); insert into log values (1)")  # a silent primary is stopped after 8 s
            self.wait_level("warning")
        prepend_rule(a, "")
        self.wait_level("ok")

    @long_test
    @with_stack
    def test_a_full_primary_keeps_running_in_any_language(self):
        a, = self.make_site(1)
        if run(["localedef", "-i", "de_DE", "-f", "UTF-8", a.base / "de_DE.UTF-8"], check=False).code:
            self.skipTest("needs the package locales")
        a.stop_postgres()
        (a.dir / "postgresql.conf").write_text(a.settings + "lc_messages = 'de_DE.UTF-8'\n")
        a.start_service("--term", "20s", program=("env", f"LOCPATH={a.base}", P2POSCTL))
        self.wait_promoted(a, 2)
        a.query("insert into log values (0)")  # it no longer waits for a standby
        with contextlib.ExitStack() as clients:
            client = clients.enter_context(a.connect())
            driver = a.find_driver()
            os.kill(driver, signal.SIGSTOP)
            wait_until("the service has no session", lambda: not client.query(END_SESSION))
            with self.assertRaisesRegex(Failed, "53300") as refusal:
                for _ in range(20):
                    clients.enter_context(a.connect())
            os.kill(driver, signal.SIGCONT)
            if "too many clients" in str(refusal.exception):
                self.skipTest("this PostgreSQL has no translations")
            client.query("select pg_sleep(12); insert into log values (1)")
        self.assertIn("zu viele Verbindungen", a.log())

    @timed
    @long_test
    @with_stack
    def test_delayed_standbys_refuse_a_move_but_not_a_failover(self):
        self.OPTIONS = SHORT_TERM
        a, b, c = self.start_site(3, "--synchronous")
        for copy in b, c:
            copy.change_settings("recovery_min_apply_delay = '1h'")
            self.assert_no_move(a, copy, "delayed standby")
        a.query("insert into log values (1)")
        a.stop_service()
        new, = wait_until("a promotion", lambda: [x for x in (b, c) if "is the primary" in x.log()], pause=0.2)
        self.assertEqual(new.query("delete from log returning x"), ["1"])

    @timed
    @long_test
    @runs("find it: p2posctl service postgres verify DATADIR")
    @with_stack
    def test_a_standby_that_clients_could_not_reach_is_the_last_resort(self):
        net = self.stack.enter_context(Net(3))
        cluster = self.stack.enter_context(Cluster(3, hosts=net.hosts, netns=net.names)).form()
        self.site = PostgresSite(self.stack, cluster, SMALL + DURABLE, net)
        a, b, c = self.site.copies
        address = f"{net.hosts[0].rpartition('.')[0]}.200/24"
        for copy in a, c:
            copy.settings += "listen_addresses = '0.0.0.0'\n"
            copy.use_port(a.port)
        run([*AS_POSTGRES, "ln", "-s", "PG_VERSION", b.dir / "link"])
        for copy in a, b, c:
            copy.start_service(*LONG_TERM, "--address", address, "--priority", "100" if copy is b else "1")
        self.site.wait_state(c, "standby")
        self.site.wait_state(a, "running")
        _, fix, _ = self.wait_unmet(b, "does not cover the virtual IP", "a file in the data directory", "port is not")
        self.assertIn(f"{b.dir}/link", b.node.ctl(*fix.replace("DATADIR", str(b.dir)).split()[3:], check=False).err)
        mark_followed(fix)
        self.assert_no_move(a, b, "does not cover the virtual IP")
        for setting, cause in ("listen_addresses = localhost", "does not listen"), ("port = 1", "port is not"):
            a.change_settings(setting)
            wait_until("it is reported", lambda cause=cause: cause in str(self.site.read_candidate(a)), pause=0.2)
            with self.assertRaisesRegex(Failed, f"with the changed configuration, .*{cause}"):
                a.node.rpc("service.restart", service="db")
            self.assertNotEqual(self.site.read_view(a)["level"], "critical")
            a.query(f"alter system reset {setting.split()[0]}")
        a.change_settings()
        self.wait_unmet(a)
        a.stop_service(signal.SIGTERM)
        self.site.wait_state(c, "running")
        wait_until("it follows", lambda: self.site.read_candidate(b)["postgres"]["timeline"] == 3, pause=0.2)
        c.stop_service(signal.SIGTERM)
        self.site.wait_state(b, "running")
        c.start_service(*LONG_TERM, "--address", address)
        self.wait_unmet(c, "port is not")
        self.site.wait_settled(b, [c])
        self.wait_level("critical")
        self.assertEqual(c.node.ctl("status", "--check", check=False).code, 2)
        wait_until("it is an outage", lambda: self.site.read_view(c)["outage"], pause=0.2)
        self.move(b, c)

    @timed
    @long_test
    @with_stack
    def test_a_move_is_refused_until_a_new_failover_slot_is_synchronized(self):
        if int(run([f"{BIN}/postgres", "-V"]).out.split()[2].split(".")[0]) < 17:
            self.skipTest("needs PostgreSQL 17")
        a, b, _ = self.make_site(3, "wal_level = logical\nsync_replication_slots = on\nhot_standby_feedback = on\n")
        self.site.copies.pop().stop_postgres()  # its node keeps the quorum in a drain
        for copy in a, b:
            copy.start_service(*self.OPTIONS)
        self.site.wait_settled(a, [b])
        self.wait_level("ok")
        a.query("select pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)")
        self.assertIn("not synchronized", b.node.ctl("service", "move", "db", b.node.peer_id, check=False).err)
        a.query("select pg_drop_replication_slot('feed')")
        self.wait_level("ok")
        a.node.ctl("can", "restart", "--hold=0")
        a.query("select pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)")
        self.assertNotEqual(a.node.ctl("node", "drain", "--wait", "--timeout", "5s", check=False).code, 0)
        self.assertEqual(self.site.read_record(a)["timeline"], 2)
        b.change_settings(f"primary_conninfo = $${b.query('show primary_conninfo')[0]} dbname=postgres$$")

        def is_ready() -> bool:
            a.query("select pg_log_standby_snapshot(); select 1 from pg_logical_slot_get_changes('feed', null, null)")
            return bool(self.site.read_view(a)["level"] == "ok")
        wait_until("the standby has the slot", is_ready, 3 * PATIENCE, 0.5)
        self.move(a, b)
        self.assertIn("feed", b.query("select slot_name from pg_replication_slots"))
