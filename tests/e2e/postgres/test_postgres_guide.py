# SPDX-License-Identifier: Apache-2.0
"""The manual's ways to a PostgreSQL service, as printed and under systemd: by hand, from Patroni and with Ansible."""
import json
import pathlib
import re
import shlex
import shutil
import tempfile
import unittest

from lib.containers import Container, form_cluster, install_into
from lib.postgres_site import BIN
from p2pos import PATIENCE, ROOT, Answer, Net, long_test, run, wait_until

VERSION = BIN.parent.name if BIN else ""
VIP = "10.77.0.100"
INSTALL = """echo 'u postgres - - /var/lib/postgresql /bin/sh' | systemd-sysusers - && systemd-sysusers p2pos.conf &&
    systemd-tmpfiles --create p2pos.conf postgresql-common.conf && install -d -o postgres ~postgres /etc/postgresql"""
# Ansible passes the host and the command last. Each host is the PID of a container's systemd.
SSH = """#!/bin/bash
exec nsenter --target "${@: -2:1}" --all --root env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin sh -c "${@: -1}"
"""


def read_block(comment: str, page: str = "postgresql.md") -> str:
    block, = re.findall(rf"^# {comment}\n(.*?)```", (ROOT / "docs/guides" / page).read_text(), re.S | re.M)
    return re.sub(r"\b15\b", VERSION, block).replace("192.0.2.", "10.77.0.")


def type_commands(server: Container, commands: str) -> str:
    return server.do(f"cd / && answer-prompts {shlex.quote(commands)}")


def follow(comment: str, *servers: Container) -> str:
    return "".join(type_commands(server, read_block(comment)) for server in servers)


def query(server: Container, sql: str) -> str:
    return server.do(f"cd / && runuser -u postgres -- psql -XAtqc {shlex.quote(sql)}").strip()


def wait_settled(primary: Container, standbys: int) -> None:
    primary.wait(f"p2posctl service show db --field standbys | grep -x {standbys}")
    wait_until("the standbys are synchronous", lambda: str(standbys) == query(
        primary, "select count(*) from pg_stat_replication where sync_state = 'quorum'"), pause=0.5)
    primary.wait(f"pg_isready -h {VIP}")


@unittest.skipUnless(BIN, "needs PostgreSQL")
class GuideCase(unittest.TestCase):
    def boot(self, count: int, has_database: bool = True) -> list[Container]:
        net = self.enterContext(Net(count))
        self.tmp = tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-guide-")))
        installed = install_into(tmp)
        shutil.copy(ROOT / "tests/lib/answer-prompts", installed / "bin")
        servers = [self.enterContext(Container(f"db{i}", netns, tmp / f"db{i}", installed))
                   for i, netns in enumerate(net.names, 1)]
        for server in servers:
            server.wait_for_boot()
            server.write("etc/hosts", "127.0.0.1 localhost\n")
            server.write("etc/pam.d/runuser", "auth sufficient pam_rootok.so\nsession required pam_permit.so\n")
            server.do(INSTALL)
            if has_database:
                server.do(f"pg_createcluster --start {VERSION} main -- --no-sync")
        form_cluster(servers)
        return servers

    def follow_setup(self, primary: Container, *standbys: Container) -> str:
        screen = follow("On the primary: prepare", primary) + follow("On each standby: prepare", *standbys)
        follow("On every server: the service", primary, *standbys)
        wait_settled(primary, len(standbys))
        return screen


class ByHand(GuideCase):
    def test_a_server_takes_two_commands(self):
        for role in "the primary", "each standby":
            commands = read_block(f"On {role}: prepare") + read_block("On every server: the service")
            self.assertEqual(len(commands.replace("\\\n", "").splitlines()), 2)

    @long_test
    def test_an_application_connects_and_a_fourth_server_joins(self):
        a, b, c, d = self.boot(4)
        self.assertNotIn("secret", self.follow_setup(a, b, c))
        follow("On the primary: the application's database", a)
        follow("On every server: admit the application", a, b, c)
        self.assertIn("CREATE TABLE", follow("On a client", d))

        repeated = type_commands(a, read_block("On the primary: prepare").strip() + " --network 10.78.0.0/24")
        self.assertEqual(repeated.count("add to "), 2, repeated)
        type_commands(d, read_block("On each standby: prepare").replace("--from 10.77.0.1", f"--from {VIP}"))
        follow("On every server: the service", d)
        wait_settled(a, 3)
        a.wait("p2posctl service show db --field level | grep -x ok")
        d.do(f"systemd-run --unit client -E PGPASSWORD=secret psql -h {VIP} -U app shop -c 'select pg_sleep(3600)'")
        wait_until("the query runs", lambda: query(a, "select 1 from pg_stat_activity where wait_event = 'PgSleep'"), pause=0.2)
        a.do("systemctl stop p2pos-service@db")
        d.wait("systemctl is-failed client")
        a.wait(f"PGPASSWORD=secret psql -h {VIP} -U app shop -c 'insert into orders values (1)'")


class Habits(GuideCase):
    """What an operator, a configuration tool or a package does to a server, without knowing of the service."""
    CONF = f"/etc/postgresql/{VERSION}/main"
    RENEW = (f"cd {CONF} && openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -subj /CN=db -set_serial {{0}} "
             "-keyout {0}.key -out {0}.crt && chown postgres {0}.key && ln -sf {0}.key tls.key && ln -sf {0}.crt tls.crt")

    def wait_ok(self, server: Container) -> None:
        wait_until("the level is ok", lambda: server.do(
            "p2posctl service show db --field level | grep -x ok || { p2posctl service show db; false; }"), pause=0.5)

    def check_reload(self, *servers: Container) -> None:
        for server in servers:
            login = f"psql -w -h {self.addresses[server]} -U postgres template1 -c 'select 1'"
            server.do(f"sed -i '1i host template1 postgres all trust' {self.CONF}/pg_hba.conf && systemctl reload postgresql")
            server.wait(login)
            server.do(f"sed -i 1d {self.CONF}/pg_hba.conf && systemctl reload postgresql")
            server.wait(f"! {login}")

    def check_renewal(self, primary: Container) -> None:
        """As certbot, which points symbolic links at new files, and then runs its deploy hook."""
        primary.do(self.RENEW.format(2))
        primary.wait("p2posctl --json service show db | grep not_reloaded")
        primary.do("systemctl reload postgresql")
        primary.wait(f"openssl s_client -starttls postgres -connect {VIP}:5432 </dev/null | openssl x509 -noout -serial | "
                     "grep -x serial=02")
        primary.wait("! p2posctl --json service show db | grep not_reloaded")
        primary.do(f"chmod 644 {self.CONF}/2.key && p2posctl service restart db 2>&1 | grep 'cannot be loaded' && "
                   f"chmod 600 {self.CONF}/2.key && systemctl reload postgresql")

    def check_rotation(self, primary: Container) -> None:
        """Debian's file for logrotate has copytruncate."""
        log = f"/var/log/postgresql/postgresql-{VERSION}-main.log"
        primary.do(f"cp {log} {log}.1 && truncate -s 0 {log}")
        query(primary, "do $$ begin raise log 'rotated'; end $$")
        primary.do(f"grep -I rotated {log}")  # a hole in the file would make it binary

    def upgrade_package(self, server: Container) -> None:
        """The steps of Debian's prerm and postinst."""
        server.do(f"systemctl stop 'postgresql@{VERSION}-*' && cd {BIN} && cp postgres new && mv new postgres && "
                  "systemctl daemon-reload && systemctl start postgresql")
        server.wait(f"test /proc/$(head -n 1 ~postgres/{VERSION}/main/postmaster.pid)/exe -ef {BIN}/postgres")

    @long_test
    def test_a_reload_reaches_every_copy_and_the_service_can_be_removed(self):
        a, b, c = servers = self.boot(3)
        self.addresses = {server: f"10.77.0.{i}" for i, server in enumerate(servers, 1)}
        for server in servers:
            server.do(f"cp -a {BIN} /var/bin && mount --bind /var/bin {BIN} && systemctl start postgresql")
            server.do(self.RENEW.format(1))
            for name, value in ("ssl_cert_file", f"{self.CONF}/tls.crt"), ("ssl_key_file", f"{self.CONF}/tls.key"), ("ssl", "on"):
                server.do(f"pg_conftool {VERSION} main set {name} {value}")
            server.do("systemctl reload postgresql")
        self.follow_setup(a, b, c)
        query(a, "alter database postgres set p2pos.may_differ = 'certificate:issuer'")  # they are self-signed
        self.check_reload(a, b, c)
        self.check_rotation(a)

        for server in servers:
            self.upgrade_package(server)
        wait_settled(a, 2)
        self.wait_ok(a)
        a.wait("p2posctl service move db db2")
        wait_settled(b, 2)
        c.do("systemctl restart p2pos-service@db")
        self.check_reload(a, b, c)
        self.wait_ok(b)
        self.check_renewal(b)

        follow("On the server that leaves", c)
        self.wait_ok(b)
        wait_settled(b, 1)
        c.do("! systemctl list-units --all | grep p2pos-postgres")
        follow("On every server: the service", c)
        wait_settled(b, 2)
        for standby in a, c:
            standby.do("p2posctl service remove db")
        self.assertIn("was deleted", follow("On the last primary", b))
        query(b, "create table orders as select 7")


@unittest.skipUnless(shutil.which("pg_createconfig_patroni") and shutil.which("etcd"), "needs Patroni and etcd")
class FromPatroni(GuideCase):
    def start_patroni(self, servers: list[Container]) -> None:
        store = "10.77.0.1:2379"
        servers[0].do(f"systemd-run etcd --data-dir /root/etcd --listen-client-urls http://{store} "
                      f"--advertise-client-urls http://{store}")
        template = pathlib.Path("/etc/patroni/config.yml.in").read_text().replace("*:@PORT@", "@HOSTIP@:@PORT@")
        for i, server in enumerate(servers, 1):
            server.write("etc/patroni/config.yml.in",
                         template.replace("loop_wait: 10", "loop_wait: 3\n    synchronous_mode: true"))
            server.write("etc/patroni/dcs.yml", f"etcd3:\n  host: {store}\n")
            server.do(f"pg_createconfig_patroni --hostip=10.77.0.{i} --network=10.77.0.0/24 {VERSION} main && "
                      f"systemctl enable --now patroni@{VERSION}-main")
            wait_until("Patroni has started it", lambda s=server: query(s, "table pg_user"), 3 * PATIENCE, 1)
        wait_until("Patroni replicates", lambda: query(
            servers[0], "select sync_state from pg_stat_replication order by 1") == "async\nsync", pause=1)

    @long_test
    def test_the_copies_keep_their_data_and_fail_over(self):
        a, b, c = self.boot(3, has_database=False)
        self.start_patroni([a, b, c])
        query(a, "create table orders as select 7")
        follow("On the leader: pause Patroni", a)
        follow("On every server: stop Patroni", a, b, c)
        query(a, "insert into orders values (8)")
        self.assertNotIn("copy of the primary", self.follow_setup(a, b, c))
        self.assertIn("(2 rows)", follow("On every server: drop Patroni's slots", a, b, c))
        a.wait("p2posctl service show db --field level | grep -x ok")
        a.wait("p2posctl service move db db2")
        wait_settled(b, 2)
        self.assertEqual(query(b, "insert into orders values (9); table orders"), "7\n8\n9")


@unittest.skipUnless(shutil.which("ansible-playbook"), "needs Ansible")
class WithAnsible(GuideCase):
    """Only the role's tasks for services. tests/e2e/fleet-ansible covers those that install p2pos."""

    def play(self, servers: list[Container], *options: str, check: bool = True) -> Answer:
        role = ROOT / "packaging/ansible/roles/p2pos"
        specification = f"(lookup('file', '{role}/meta/argument_specs.yml') | from_yaml).argument_specs.main.options"
        files = {
            "ssh": SSH,
            "hosts": "".join(f"{server.name} ansible_host={server.init}\n" for server in servers),
            "variables.yml": read_block("group_vars/databases.yml", "ansible.md")
            + "vault_replication_password: Zq7secret\np2pos_cluster: demo\n",
            "play.yml": json.dumps([{
                "hosts": "all", "gather_facts": False, "any_errors_fatal": True, "vars_files": ["variables.yml"],
                "tasks": [{"validate_argument_spec": {"argument_spec": "{{ " + specification + " }}"}},
                          {"import_role": {"name": str(role), "tasks_from": "services"}}]}])}
        for name, text in files.items():
            (self.tmp / name).write_text(text)
        (self.tmp / "ssh").chmod(0o755)
        answer = run(["ansible-playbook", "-vvv", "--diff", "-i", self.tmp / "hosts", self.tmp / "play.yml", *options],
                     stdin="", check=check, patience=10 * PATIENCE,
                     env={"ANSIBLE_SSH_EXECUTABLE": f"{self.tmp}/ssh", "ANSIBLE_PIPELINING": "1", "LC_ALL": "C.UTF-8",
                          "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3", "HOME": str(self.tmp)})
        self.assertNotIn("Zq7secret", answer.out + answer.err + "".join(s.do("journalctl -o export -a | cat -v") for s in servers))
        return answer

    @long_test
    def test_the_role_prepares_the_servers_and_adds_one_after_a_move(self):
        a, b, c = self.boot(3)
        self.assertIn("restart PostgreSQL", self.play([b, a], "--check").out)
        a.do("test ! -e ~postgres/.pgpass")
        self.play([b, a])
        wait_settled(a, 1)
        a.wait("p2posctl service move db db2")
        wait_settled(b, 1)
        self.assertEqual(self.play([a, b]).out.count("changed=0"), 2)
        a.do("p2posctl service stop db --yes")
        c.wait("p2posctl --json service show db | grep '\"holder\":null'")
        self.assertIn("no primary to copy", self.play([c], "-e", "p2pos_postgres_primary=10.77.0.3", check=False).out)
        a.do("p2posctl service start db")
        a.wait("p2posctl service move db db2")  # either copy may have won
        wait_settled(b, 1)
        query(c, "create table orders as select 7")
        self.assertIn("may contain data", self.play([c], check=False).out)
        self.assertEqual(query(c, "table orders"), "7")
        c.do(f"pg_dropcluster --stop {VERSION} main && pg_createcluster {VERSION} main -- --no-sync")
        self.play([c])
        wait_settled(b, 2)
