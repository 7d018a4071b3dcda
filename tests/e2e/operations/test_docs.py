# SPDX-License-Identifier: Apache-2.0
"""Runs every command in README.md, SECURITY.md and docs/ as written, on the server that its prompt names. The output
shown on the page must appear in the real output.

Each section gets its own cluster. Placeholders are replaced: 'p2pos-join://…' by the join string, 48075a597e72
by the invitation ID, 'p2pos-contact://…' by the invitation for a contact, and 12D3KooWweb2 and the like by that
server's peer ID. A prompt without a name means web1, and laptop is web5.
When output is compared, all IDs, times and numbers are equal, and … matches anything. A p2posctl command without
sudo runs as an unprivileged user.

Each page is a test class, such as test_docs.BackupPage. Only the class Names runs without namespaces.
"""
import functools
import itertools
import pathlib
import re
import shlex
import unittest
from collections.abc import Callable, Iterator

from lib import go_node_files
from lib.manual import (ADMIN, AS_USER, FIRST_CLUSTER, QUICK_START, SYSTEM_KEY, TUTORIAL, ManualCase, Section,
                        convert_to_go_node, form_members, is_run_here, keys_are_on_a_laptop, one_go_node, read_sections)
from lib.servers import ManualSite as Site
from p2pos import ROOT, ctl, strangers

GENERATED = "p2posctl.md"
POSTGRES = ("postgresql.md", "postgresql-restore.md")  # also need systemd: fleet-postgres
NO_QUORUM = "postgresql-no-quorum.md"  # test_postgres_consent.py
TASKS = "tasks.md"  # on shared clusters: the class TasksPage
TASKS = "tasks.md"  # on one cluster: test_tasks.py
PROVISIONING = "provisioning.md"  # needs systemd: fleet-provision
INLINE = re.compile(r"`(?:sudo )?(p2posctl [^`]+)`")
PLACEHOLDER = re.compile(r"[A-Z]{2,}|\b[A-Z]\b|…")
NAME = re.compile(r"p2posctl [a-z-]+( [a-z-]+)?")
EXAMPLE = re.compile(r"^    (p2posctl .+)", re.MULTILINE)
EXAMPLE_ID = re.compile(r"12D3KooW(\w|\.\.\.)*")
# These commands run until they are interrupted, or wait for input.
ENDLESS = re.compile(r"p2posctl (events|msg watch)|--watch|--follow|--passphrase -")
OPTION = re.compile(r"--[a-z][a-z0-9-]*")


def pages() -> list[pathlib.Path]:
    return [ROOT / "README.md", ROOT / "SECURITY.md", *sorted(p for p in (ROOT / "docs").rglob("*.md") if p.name != GENERATED)]


# ---- the initial state of the servers for each section ----

def one_asks_to_join(site: Site) -> None:
    joined = site.form("demo", 1)
    site["web2"].do(f"p2posctl join '{joined}' && systemctl start p2posd")
    site.wait("web1", "p2posctl member pending --field pending.0.peer_id")


def one_has_founded(site: Site) -> None:
    site.joined = site.form("demo", 1)


def may_bind_low_ports(site: Site) -> None:
    """The stub of systemctl grants the capability that the drop-in names. test_proxy.py uses a real systemd."""
    site.form("demo", 3)
    page = (ROOT / "docs/guides/proxy.md").read_text()
    [(path, text)] = re.findall(r"```ini\n# (\S+/port-443\.conf)\n(.*?)```", page, re.S)
    site["web1"].script(path, text)


def one_has_a_backup(site: Site) -> None:
    site.form("demo", 3)
    site["web2"].do("p2posctl node backup /root/web2.tar.gz")


def two_were_killed(site: Site) -> None:
    site.form("demo", 3)
    for name in ("web2", "web3"):
        site[name].do("kill -9 $(cat /run/p2posd.pid)")
    site.wait("web1", "p2posctl --json status | grep -q '\"online\":1,'")


def one_was_restarted(site: Site) -> None:
    site.form("demo", 3)
    site["web2"].do("systemctl stop p2posd")
    site.wait("web1", "p2posctl --json status | grep -q '\"online\":2,'")
    site["web2"].do("systemctl start p2posd")
    site.wait("web1", "p2posctl peer list | grep -q web2")


def one_was_upgraded_before(site: Site) -> None:
    """The backup of that upgrade is still there."""
    site.form("demo", 3)
    [backup] = re.findall(r"p2posctl db backup .+", (ROOT / "docs/guides/upgrades.md").read_text())
    site["web1"].do(f"""(date() {{ command date -d yesterday "$@"; }}; {backup})""")


def one_was_removed(site: Site) -> None:
    site.form("demo", 3)
    site["web1"].do(site.fill_in(f"p2posctl member remove 12D3KooWweb3 {ADMIN} --yes"))


def another_admin_published_first(site: Site) -> None:
    """Another change was published after signed.json had been planned."""
    site.form("demo", 3)
    for name in ("web4", "web5"):
        site[name].do(f"p2posctl join '{site.joined}'")
    site["web1"].do(site.fill_in("p2posctl member plan --add 12D3KooWweb4 >draft.json"))
    site["web1"].do(site.fill_in(f"p2posctl member add 12D3KooWweb5 {ADMIN} --yes"))
    site["web1"].do(f"p2posctl member sign draft.json {ADMIN} >signed.json")


def a_stolen_key_signed(site: Site) -> None:
    """The first admin's key signs a change after another admin has signed."""
    keys_are_on_a_laptop(site, 3)
    web1, sign = site["web1"], "--admin-key @alice/admin.key --yes"
    web1.do("cd /root/p2pos-demo && p2posctl admin new --cluster demo --system-key @system.key --out alice")
    web1.do(f"p2posctl member re-sign {sign} && cd /root")
    web1.do(site.fill_in(f"p2posctl member remove 12D3KooWweb3 {ADMIN} --yes"))


def one_is_offline(site: Site) -> None:
    site.form("demo", 3)
    site["web1"].do("tar -czf release.tar.gz /etc/hostname")
    site["web3"].do("systemctl stop p2posd")


def a_third_member_was_approved(site: Site) -> None:
    joined = site.form("demo", 2)
    site["web3"].do(f"p2posctl join '{joined}' && systemctl start p2posd")
    site.wait("web1", "p2posctl member pending --field pending.0.peer_id")
    site["web1"].do(site.fill_in(f"p2posctl member approve 12D3KooWweb3 {ADMIN} --yes"))
    site["web3"].do("p2posctl health --wait-for healthy --timeout 60s")
    site.settle()


def two_without_a_cluster(site: Site) -> None:
    for name in ("web1", "web5"):
        site[name].do("p2posctl init --no-cluster && systemctl start p2posd")
        site.wait(name, "p2posctl node id")


def one_asks_to_be_a_contact(site: Site) -> None:
    two_without_a_cluster(site)
    site["web1"].do("p2posctl contact invite --as alice")
    site["web5"].do(site.fill_in("p2posctl contact add /ip4/10.77.0.1/tcp/4100/p2p/12D3KooWweb1 --as carol"))
    site.wait("web1", "p2posctl contact requests | grep -q carol")


def one_relays_for_others(site: Site) -> None:
    two_without_a_cluster(site)
    site["web5"].do("p2posctl config set relay.clients 32")


def an_agent_has_a_key(site: Site) -> None:
    keys_are_on_a_laptop(site)
    site["web5"].do("cd /root && ssh-keygen -q -t ed25519 -N '' -f bob_key && "
                    f"{AS_USER} ssh-agent -a $SSH_AUTH_SOCK >/dev/null && ssh-add bob_key")


def in_a_checkout(site: Site) -> None:
    site["web1"].do("ln -s /usr/local/bin build")


def collects_metrics(site: Site) -> None:
    site.form("demo", 1)
    site["web1"].do("mkdir -p /var/lib/prometheus/node-exporter")


def three_go_nodes(site: Site) -> None:
    """Three nodes of the Go implementation. No node has the signed snapshot any more."""
    members = form_members(site)
    for name in members:
        site[name].do("systemctl stop p2posd")
    for name in members:
        convert_to_go_node(site, name, members)
    site["web1"].path("/root/admin.bundle").write_text(go_node_files.bundle(site["web1"].path("/root/p2pos-demo")))


def http_api_is_enabled(site: Site) -> None:
    site.form("demo", 3)
    site["web1"].do("p2posctl config set http.listen 127.0.0.1:4103 && systemctl restart p2posd")
    site.wait("web1", "p2posctl http token list")


def on_the_example_subnet(site: Site) -> None:
    site.form("demo", 3)
    site["web1"].do("ip address replace 192.0.2.1/24 dev eth0")


def a_service_is_defined(site: Site) -> None:
    on_the_example_subnet(site)
    site["web1"].do("p2posctl service add web --address 192.0.2.10/24")


def a_service_runs(site: Site) -> None:
    site.form("demo", 3)
    for name, state in (("web1", "running"), ("web2", "standby")):
        site[name].do("(p2posctl service run web --term 30s -- sleep 1000 >/dev/null 2>&1 &)")
        site.wait("web1", f"p2posctl --json service show web | grep -q '\"state\":\"{state}\"'")


STAGES: dict[tuple[str, str], Callable[[Site], None]] = {
    ("SECURITY.md", "A stolen admin key"): a_stolen_key_signed,
    ("admin-keys.md", "Keep the keys on your own machine"): keys_are_on_a_laptop,
    ("admin-keys.md", "Add an admin"): keys_are_on_a_laptop,
    ("admin-keys.md", "Add an approver key"): keys_are_on_a_laptop,
    ("admin-keys.md", "Sign with ssh-agent"): an_agent_has_a_key,
    ("admin-keys.md", "Renew an admin proof"): keys_are_on_a_laptop,
    ("admin-keys.md", "Rotate an admin key"): keys_are_on_a_laptop,
    ("backup.md", "Restore a node"): one_has_a_backup,
    ("backup.md", "Recover from permanent loss of quorum"): two_were_killed,
    ("contacts.md", "Invite a contact"): lambda _: None,
    ("contacts.md", "Requests"): one_asks_to_be_a_contact,
    ("contacts.md", "Add a contact by address"): two_without_a_cluster,
    ("contacts.md", "Run a relay"): two_without_a_cluster,
    ("contacts.md", "Use a relay"): one_relays_for_others,
    ("http.md", "How a member is reached"): http_api_is_enabled,
    ("http.md", "Authentication"): http_api_is_enabled,
    ("install.md", "Three nodes on one machine, without root"): in_a_checkout,
    ("membership.md", "Add a server"): one_asks_to_join,
    ("membership-rules.md", "Audit"): one_was_removed,
    ("membership.md", "Audit changes"): one_was_removed,
    ("membership.md", "Roll back a change"): one_was_removed,
    ("membership.md", "Replace a server"): one_is_offline,
    ("membership.md", "Two admins"): another_admin_published_first,
    ("messages.md", "Files"): one_is_offline,
    ("migrate.md", "All at once"): three_go_nodes,
    ("migrate.md", "One server at a time"): one_go_node,
    ("monitoring.md", "Prometheus"): one_has_founded,
    ("monitoring.md", "Without a metrics port"): collects_metrics,
    ("production.md", "Failover drill"): a_service_runs,
    ("standbys.md", "Run a drill"): a_service_runs,
    ("proxy.md", "Configure the proxy"): one_has_founded,
    ("proxy.md", "Let a member listen on port 443"): may_bind_low_ports,
    ("service-definitions.md", "Applying a definition"): a_service_is_defined,
    ("services.md", "Add a service"): on_the_example_subnet,
    ("services.md", "Change a service"): a_service_is_defined,
    ("services.md", "Move, stop, pause and remove"): a_service_runs,
    ("troubleshooting.md", "Why is a node degraded?"): two_were_killed,
    ("troubleshooting.md", "Reconstruct an incident"): one_was_restarted,
    ("upgrades.md", "Rolling upgrade"): one_was_upgraded_before,
    ("witness.md", "Add the witness"): a_third_member_was_approved,
}


def list_examples() -> list[str]:
    return EXAMPLE.findall((ROOT / "docs" / "reference" / GENERATED).read_text())


def find_invocations(line: str) -> Iterator[list[str]]:
    """Yields the arguments of each p2posctl in a shell command line, without the command after `--`."""
    lexer = shlex.shlex(line.rstrip("\\"), posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    words = list(lexer)
    for at, word in enumerate(words):
        if word.rpartition("/")[2] == "p2posctl":
            yield list(itertools.takewhile(lambda w: not re.fullmatch(r"--|[();<>|&]+", w), words[at + 1:]))


@functools.cache
def read_options(*args: str) -> set[str]:
    """Returns the options that a help text defines. Fails if the command does not exist."""
    return set(re.findall(rf"^  (?:-\w,|   ) ({OPTION.pattern})", ctl(*args).out, re.MULTILINE))


class Names(unittest.TestCase):
    def test_every_documented_command_and_option_exists(self) -> None:
        """This includes the commands with placeholders, and those that only later stages run."""
        lines = dict.fromkeys(list_examples(), GENERATED)
        for path in pages():
            lines |= dict.fromkeys(INLINE.findall(path.read_text()), path.name)
            lines |= {command.line: path.name for section in read_sections(path) for command in section.commands}
        invocations = [(page, args) for line, page in lines.items() if "p2posctl " in line
                       for args in find_invocations(line) if args and not PLACEHOLDER.fullmatch(args[0])]
        self.assertGreater(len(invocations), 100)
        for page, args in invocations:
            with self.subTest(page=page, args=" ".join(args)):
                command = args if args[0].startswith("-") else args[:2]
                used = {option[0] for arg in args if (option := OPTION.match(arg))}
                self.assertEqual(used - read_options("help", "options") - read_options("--help", *command), set())


class PageCase(ManualCase):
    def run_section(self, section: Section) -> None:
        with Site(self.net) as site:
            STAGES.get((section.page, section.title), lambda s: s.form("demo", 3))(site)
            self.run_commands(site, section)

    def assert_no_usage_error(self, lines: list[str]) -> None:
        self.assertTrue(lines)
        with Site(self.net) as site:
            site.form("demo", 3)
            site["web1"].do("cd /root/p2pos-demo && mkdir -p docs/reference && cp /etc/p2pos/config.json . && cp config.json new.json")
            site["web1"].do(site.fill_in("printf '%s\\n' 12D3KooWweb1 12D3KooWweb2 >members.txt"))
            for line in lines:
                with self.subTest(line=line):
                    site["web1"].do("systemctl start p2posd")
                    who = strangers(1)[0] if "contact" in line else site.fill_in("12D3KooWweb2")
                    line = EXAMPLE_ID.sub(who, line).replace("192.0.2.7", self.net.hosts[1])
                    code, output = site["web1"].type(f"timeout {1 if ENDLESS.search(line) else 5} {line}")
                    # A bare command name may lack its arguments.
                    self.assertTrue(code not in (64, 70) or code == 64 and NAME.fullmatch(line), output)


class Examples(PageCase):
    def test_the_examples_of_the_reference_have_valid_syntax(self) -> None:
        self.assert_no_usage_error(list_examples())


class InlineCommands(PageCase):
    def test_inline_commands_have_valid_syntax(self) -> None:
        found = {line for path in pages() for line in INLINE.findall(path.read_text()) if not PLACEHOLDER.search(line)}
        self.assert_no_usage_error(sorted(found))


def define_page_classes() -> None:
    """Defines a class for each page, so that pages run in parallel, and a test for each section."""
    elsewhere = (TASKS, TUTORIAL, FIRST_CLUSTER, *POSTGRES, NO_QUORUM, PROVISIONING, SYSTEM_KEY, TASKS)
    for section in (s for path in pages() if path.name not in elsewhere for s in read_sections(path)):
        is_quick_start = section.page == "README.md" and section.title in QUICK_START
        if any(map(is_run_here, section.commands)) and not is_quick_start:
            name = re.sub(r"\W", "", section.page.removesuffix(".md").title()) + "Page"
            page = globals().setdefault(name, type(name, (PageCase,), {}))
            test = "_".join(["test", *re.findall(r"\w+", section.title.lower())])
            assert not hasattr(page, test), f"{section.page} has two sections named {section.title}"
            setattr(page, test, lambda self, section=section: self.run_section(section))


define_page_classes()
