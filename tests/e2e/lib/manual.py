# SPDX-License-Identifier: Apache-2.0
"""Reads the commands in the manual, runs them on simulated servers, and compares their output with the page."""
import json
import pathlib
import re
import shlex
import unittest
from collections.abc import Iterator
from typing import NamedTuple

from lib import go_node_files
from lib.abilities import needs
from lib.servers import ManualSite as Site
from p2pos import ROOT, Net

TUTORIAL = "first-failover.md"  # needs a real systemd: test_tutorial.py
FIRST_CLUSTER = "first-cluster.md"  # needs a name server: test_first_cluster.py
QUICK_START = ("Form a cluster", "Fail over", "Without a shared subnet")  # sections of the README; likewise
SYSTEM_KEY = "system-key.md"  # with a virtual IP: test_system_key.py
# Commands that other tests cover, and the file that runs each.
ELSEWHERE = {
    "./install.sh --init": "tests/fresh-machine",
    "./install.sh --demo": "tests/e2e/operations/test_demo.py",
    "echo 'p2pos-join://…' | sudo ./install.sh --join": "tests/bats/install.bats",
    "./tests/run": "tests/fresh-machine",
    "packaging/offline.sh": "tests/e2e/fleet",
    "docker compose": "tests/platforms/image",
    "/srv/p2pos/install.sh --offline": "tests/bats/install.bats",
    "tests/run": "tests/README.md",
    "p2posctl web": "tests/e2e/web/test_web.py",
    "systemctl enable --now p2pos-web": "tests/e2e/web/test_web.py",
    "make": "tests/run",
    "p2posctl update": "tests/e2e/operations/test_update.py",
    "systemctl enable --now p2pos-update.timer": "tests/e2e/operations/test_update.py",
}
PROMPT = re.compile(r"(web\d|all|client|laptop)?\$ (.+)")
FENCE = re.compile(r"```(\w*)")
WITHOUT_SUDO = re.compile(r"(^|\$\()(p2posctl |mkdir )")
AS_USER = "setpriv --reuid=65534 --regid=65534 --clear-groups"
SERVERS = 5
ADMIN = "--admin-key @/root/p2pos-demo/admin.key"
# The events that happen while a reader types the next command, beyond those of Site.settle(). Maps a page and a command
# to a server and a condition.
PRECONDITIONS = {
    ("membership.md", f"sudo p2posctl member replace web3 {ADMIN}"): ("web1", "p2posctl member pending | grep -q 'replace web3'"),
    ("operations.md", "sudo p2posctl peer ping fra1-b --count 1"): ("web1", "p2posctl --json member show fra1-b | grep -q fra1-b"),
    ("membership.md", "sudo p2posctl invite reissue 48075a597e72"): ("web2", "p2posctl invite list | grep -q 48075a597e72"),
}
# Commands that the simulated servers cannot run, and what stands in for them. fleet-upgrade installs the package.
STAND_INS = {
    ("upgrades.md", "sudo apt-get install -y ./p2pos_*.deb"): "sudo systemctl restart p2posd",
}


class Command(NamedTuple):
    server: str
    line: str
    answer: list[str]  # the output shown on the page


class Section(NamedTuple):
    page: str
    title: str
    commands: list[Command]


def parse_commands(block: list[str], is_script: bool) -> Iterator[Command]:
    """Yields the commands after a prompt with their output, or every line of a script."""
    command = None
    for line in block:
        if is_script:
            yield Command("web1", line, [])
        elif prompt := PROMPT.match(line):
            if command:
                yield command
            command = Command(prompt[1] or "web1", prompt[2], [])
        elif command:
            command.answer.append(line)
    if command:
        yield command


def read_sections(path: pathlib.Path) -> Iterator[Section]:
    section, language = Section(path.name, "", []), ""
    block: list[str] | None = None
    for line in path.read_text().splitlines():
        if fence := FENCE.match(line):
            if block is None:
                block, language = [], fence[1]
            else:
                section.commands.extend(parse_commands(block, language == "sh"))
                block = None
        elif block is not None:
            block.append(line)
        elif line.startswith("#"):
            yield section
            section = Section(path.name, line.lstrip("# "), [])
    yield section


def mask_variable_parts(text: str) -> str:
    """Replaces the parts that differ between runs with placeholders."""
    for pattern, word in ((r"^~", ""), (r"CAESI[\w+/]+", "KEY"),
                          (r"p2pos-join://[\w-]+", "JOIN"), (r"12D3KooW\w*(\.\.\w+)?", "ID"), (r"\b[0-9a-f]{64}\b", "HASH"), (r"\b[0-9a-f]{12}\b", "INVITATION"),
                          (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "TIME"), (r"\d[\d.]*", "N"), (r"\s+", " ")):
        text = re.sub(pattern, word, text)
    return text.strip()


def find_missing_line(shown: list[str], answer: str) -> str | None:
    """Returns the first line shown on the page that the output does not contain in order, or None."""
    printed, at = [mask_variable_parts(line) for line in answer.splitlines()], 0
    for line in shown:
        pattern = re.escape(mask_variable_parts(line)).replace("…", ".*")
        while at < len(printed) and not re.fullmatch(pattern, printed[at]):
            at += 1
        if at == len(printed) and line.strip("… "):
            return line
        at = min(at, len(printed) - 1)
    return None


def as_reader_types(command: Command) -> str:
    """The shell on a test server is root's, so a command that lacks sudo must drop its privileges."""
    return WITHOUT_SUDO.sub(rf"\1{AS_USER} \2", command.line)


def keys_are_on_a_laptop(site: Site, size: int = 1) -> None:
    """A stub replaces ssh here. test_remote.py uses the real one."""
    site.form("demo", size)
    control = site["web1"].path("/run/p2pos/p2posd.sock")
    site.dir.chmod(0o755)
    control.chmod(0o666)
    site["web5"].script("/usr/local/bin/ssh", f'#!/bin/sh\nshift $(($# - 1))\nP2POS_SOCKET={control} exec sh -c "$1"\n')
    site["web5"].do(f"cp {site['web1'].path('/root/p2pos-demo')}/* /root && chown -R 65534 /root")


def one_go_node(site: Site) -> None:
    """One node of the Go implementation. The other nodes are running and have the signed snapshot."""
    members = form_members(site)
    site["web1"].do("systemctl stop p2posd")
    convert_to_go_node(site, "web1", members)


def form_members(site: Site) -> dict[str, str]:
    site.form("demo", 3)
    return {name: site[name].id_of("/var/lib/p2pos/node.key") for name in ("web1", "web2", "web3")}


def convert_to_go_node(site: Site, name: str, members: dict[str, str]) -> None:
    """Replaces the server's p2posd files with those of the Go implementation."""
    server = site[name]
    config = json.loads(server.path("/etc/p2pos/config.json").read_text())
    seen = {member: f"/ip4/{site.net.hosts[int(other[3:]) - 1]}/tcp/{40000 + int(other[3:])}" for other, member in members.items()}
    go_node_files.write_directory(server.path("/root/p2pos"), {**config, "init_connections": []}, server.path("/var/lib/p2pos/node.key").read_text(),
                   seen)
    server.do("rm -rf /etc/p2pos/config.json /var/lib/p2pos/*")


def is_run_here(command: Command) -> bool:
    return not command.line.removeprefix("sudo ").startswith(tuple(ELSEWHERE))


@needs("netns", "mounts", "users")
class ManualCase(unittest.TestCase):
    net: Net

    @classmethod
    def setUpClass(cls) -> None:
        cls.net = cls.enterClassContext(Net(SERVERS))

    def run_commands(self, site: Site, section: Section) -> None:
        site["web1"].path("/root").chmod(0o1777)  # also the working directory of the unprivileged user
        for command in filter(is_run_here, section.commands):
            if precondition := PRECONDITIONS.get((section.page, command.line)):
                site.wait(precondition[0], site.fill_in(precondition[1]))
            command = command._replace(line=STAND_INS.get((section.page, command.line), command.line))
            fails = any(line.startswith("p2posctl: ") for line in command.answer)
            answer = site.type(command.server.replace("laptop", "web5"), as_reader_types(command), fails)
            self.assertIsNone(find_missing_line(command.answer, answer), f"{command.server}$ {command.line}\n{answer}")


def read_example(page: str, service: str) -> list[str]:
    """The options with which a page of the manual adds the service."""
    text = (ROOT / "docs" / "guides" / page).read_text().replace("\\\n", "")
    return shlex.split(re.search(rf"^sudo p2posctl service add {service} (.+)", text, re.MULTILINE)[1])
