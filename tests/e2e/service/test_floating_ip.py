# SPDX-License-Identifier: Apache-2.0
"""Follows docs/guides/floating-ip.md on two containers with systemd, against mocks of the providers.

The third member only votes, and is the client. The example runs only in the test's network namespaces, and both of its
endpoints name the mock.
"""
import itertools
import pathlib
import re
import tempfile
import unittest

from lib.clouds import ADDRESS, GATEWAY, SECRET, AwsCloud, Cloud, HetznerCloud
from lib.containers import Container
from p2pos import PROGRAMS, ROOT, Cluster, Failed, Net, find_sanitizer_report, long_test, run, timed, wait_until

PAGE = ROOT / "docs/guides/floating-ip.md"
SETTINGS = "/etc/p2pos/floating-ip-web.conf"
ENDPOINTS = f"API_URL=http://{GATEWAY}/api\nMETADATA_URL=http://{GATEWAY}/metadata\n"
PATIENT = "POLL_SECONDS=0.1\nREPAIR_SECONDS=600\n"  # no stall of the test host fails a repair


def read_blocks(title: str) -> list[str]:
    section = PAGE.read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
    return [re.sub(r"apt-get .*\n", "", block) for block in re.findall(r"```\w*\n(.*?)\n```", section, re.S)]


class CloudCase(unittest.TestCase):
    SECTION: str
    CLOUD: type[Cloud]

    def setUp(self):
        self.net = self.enterContext(Net(3))
        self.cloud = self.enterContext(self.CLOUD(self.net))
        self.cluster = self.enterContext(Cluster(3, hosts=self.net.hosts, netns=self.net.names)).form()
        tmp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-cloud-")))
        for program in PROGRAMS:
            (tmp / program.name).symlink_to(program)
        # MAKE=true skips the manual pages and the web UI.
        run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local",
             "MAKE=true"])
        self.servers = [self.boot(i, tmp) for i in range(2)]
        for server in self.servers:
            server.wait_for_boot()
            server.do("systemd-sysusers && systemctl start dbus && mkdir -p /run/p2pos /etc/p2pos && "
                      "ln -s /node/p2posd.sock /run/p2pos/p2posd.sock")
            server.do("set -e\n" + read_blocks("Install the example")[0])

    def boot(self, i: int, tmp: pathlib.Path) -> Container:
        server = Container(f"web{i}", self.net.names[i], tmp / f"web{i}", tmp / "usr/local")
        server.options.append(f"--bind={self.cluster[i].dir}:/node")
        server.write("etc/systemd/system/app.service", "[Service]\nType=forking\nExecStart=/usr/sbin/nginx\n")
        server.write("var/www/html/index.html", str(i))
        for generator in pathlib.Path("/usr/lib/systemd/system-generators").iterdir():  # they slow down every reload
            server.write(f"etc/systemd/system-generators/{generator.name}", "")
        return self.enterContext(server)

    def tearDown(self):
        for server in self.servers:
            visible = server.do("journalctl --all; ps -eww -o args; systemctl show 'floating-ip*'")
            self.assertNotIn(SECRET, visible)
            self.assertNotIn("Traceback", visible)
            self.assertIsNone(find_sanitizer_report(visible))

    def configure(self, i: int, more: str) -> None:
        settings = read_blocks(self.SECTION)[0].replace("your-token", SECRET)
        self.servers[i].write(SETTINGS, f"{settings}\n{ENDPOINTS}{more}")

    def add(self, i: int, state: str, settings: str = PATIENT, options: str = "--term 1m") -> None:
        self.configure(i, settings)
        self.servers[i].do(f"set -e\n{read_blocks(self.SECTION)[1]} {options}")
        self.wait_state(i, state)

    def read_state(self, i: int) -> str:
        candidates = self.cluster[2].json("service", "show", "web")["candidates"]
        return next((c["state"] for c in candidates if c["peer_id"] == self.cluster[i].peer_id), "")

    def read_level(self) -> str:
        return self.cluster[2].ctl("status", "--field", "verdict.level").out.strip()

    def read_log(self, i: int, unit: str = "floating-ip@web") -> str:
        return self.servers[i].do(f"journalctl -o cat -u '{unit}'")

    def read_invocations(self, i: int, units: str = "app floating-ip@web") -> str:
        return self.servers[i].do(f"systemctl show -p InvocationID -p ActiveState {units}")

    def wait_state(self, i: int, state: str) -> None:
        try:
            wait_until(f"server {i} is {state}", lambda: self.read_state(i) == state, pause=0.1)
        except Failed as e:
            raise Failed(f"{e}\n{self.servers[i].do('journalctl -n 40')}") from None

    def wait_log(self, i: int, text: str, unit: str = "floating-ip@web") -> None:
        wait_until(f"{unit} logs {text!r}", lambda: text in self.read_log(i, unit), pause=0.1)

    def wait_served(self, i: int) -> None:
        fetch = ["curl", "-sf", "--noproxy", "*", "--max-time", "1", f"http://{ADDRESS}/"]
        wait_until(f"server {i} answers", lambda: run(fetch, netns=self.net.names[2]).out == str(i), pause=0.1)

    def wait_requests(self, i: int, count: int) -> list[float]:
        """Returns the times of the server's next requests."""
        first = len(self.cloud.requests)
        return wait_until(f"{count} requests", lambda: len(
            times := [at for sender, at in self.cloud.requests[first:] if sender == i]) >= count and times)


class Scenarios:
    def test_the_holder_keeps_the_address_through_a_late_request_and_an_api_outage(self):
        self.cloud.delayed.add(0)
        self.add(0, "starting")
        wait_until("the request is accepted", lambda: self.cloud.pending)
        self.wait_requests(0, 2)
        self.assertNotEqual(self.read_state(0), "running")
        self.servers[0].do("systemctl stop p2pos-service@web")
        self.add(1, "running")
        self.assertEqual(self.cloud.owner, 1)
        before = self.read_invocations(1)
        self.servers[0].do("systemctl start p2pos-service@web")
        self.wait_state(0, "standby")
        self.wait_requests(1, 5)
        self.cloud.assign(self.cloud.pending.pop())
        self.wait_served(1)
        self.wait_requests(0, 2)  # the standby's probe has seen the repair
        self.wait_requests(1, 5)

        self.cloud.outage = self.cloud.make_error(*self.cloud.THROTTLED)
        self.wait_log(1, self.cloud.THROTTLED[1])
        self.wait_state(0, "not_ready")
        self.assertEqual(self.read_level(), "warning")
        wait_until("the holder warns", lambda: "cannot use the provider's API" in self.cluster[2].ctl("service", "show", "web", check=False).out)
        self.wait_served(1)
        self.assertEqual(self.read_invocations(1), before)
        self.cloud.outage = None
        wait_until("the verdict is ok", lambda: self.read_level() == "ok")

    @long_test
    def test_the_address_follows_a_failover(self):
        self.add(0, "running", settings="", options="")
        self.add(1, "standby", settings="", options="")
        self.wait_served(0)
        wait_until("the verdict is ok", lambda: self.read_level() == "ok")
        self.net.unplug(self.net.names[0])
        self.wait_state(1, "running")
        self.wait_served(1)
        self.servers[1].do("systemctl stop p2pos-service@web")
        self.assertEqual(self.cloud.owner, 1)

    @long_test
    def test_a_holder_that_cannot_take_the_address_back_fails(self):
        self.add(0, "running", settings="POLL_SECONDS=0.1\n")
        self.cloud.refused.add(0)
        self.cloud.assign(2)
        self.wait_log(0, self.cloud.FORBIDDEN[1])
        self.cloud.responsive.clear()
        self.wait_log(0, "has not returned within 5 s")
        wait_until("the verdict is critical", lambda: self.read_level() == "critical")
        self.cloud.responsive.set()
        self.wait_state(0, "starting")
        self.add(1, "running")
        self.wait_log(0, "has not confirmed the assignment")
        self.wait_served(1)

    @long_test
    def test_clients_are_served_while_the_api_is_down(self):
        self.add(0, "running")
        self.add(1, "standby")
        before = self.read_invocations(0)
        self.cloud.responsive.clear()
        self.wait_state(1, "not_ready")
        self.cloud.outage = (502, "<html>Bad Gateway")
        self.cloud.responsive.set()
        for reply in (self.cloud.outage, (200, "<html/>"), (200, "[]"), (401, "")):
            self.cloud.outage = reply
            self.wait_requests(0, 6)
        self.assertNotEqual(self.servers[0].shell("p2posctl service move web").code, 0)
        self.assertEqual(self.read_invocations(0), before)

        self.servers[0].do("systemctl restart p2pos-service@web")
        self.wait_log(0, "cannot assign the address")
        before = self.read_invocations(0, "app")
        self.wait_log(0, "has not confirmed the assignment")
        wait_until("the unit starts again", lambda: "cannot assign" in self.read_log(0).split("has not confirmed")[1])
        self.wait_served(0)
        self.assertEqual(self.read_invocations(0, "app"), before)
        self.assertNotEqual(self.read_state(0), "running")
        self.cloud.outage = None
        wait_until("the verdict is ok", lambda: self.read_level() == "ok")

    @long_test
    def test_a_contested_or_deleted_address_fails_the_service(self):
        self.add(0, "running")
        for count in (1, 2, 3):
            wait_until("the assignment", lambda count=count: self.read_log(0).count("address is assigned") == count)
            self.cloud.assign(2)
        self.wait_log(0, "keeps moving away")
        self.wait_served(0)
        self.wait_state(0, "running")

        self.configure(0, "POLL_SECONDS=0.1\nREPAIR_SECONDS=1\n")
        self.servers[0].do(re.findall(r"`(systemctl try-restart .*?)`", PAGE.read_text())[0])
        self.assertEqual(self.read_state(0), "running")
        self.cloud.outage = self.cloud.make_error(*self.cloud.DELETED)
        self.wait_log(0, "has not returned within 1 s")
        wait_until("the verdict is critical", lambda: self.read_level() == "critical")

    @long_test
    def test_requests_keep_to_the_documented_rates(self):
        def find_shortest_gap(i: int) -> float:
            return min(b - a for a, b in itertools.pairwise(self.wait_requests(i, 2)))
        self.add(0, "running", settings="")
        self.add(1, "standby", settings="")
        self.servers[0].do("systemctl stop floating-ip-probe@web")
        self.assertGreaterEqual(find_shortest_gap(0), 3600 / 720)
        self.cloud.outage = self.cloud.make_error(*self.cloud.THROTTLED)
        self.assertGreaterEqual(find_shortest_gap(0), 3600 / 240)
        probes = [at for sender, at in self.cloud.requests if sender == 1]
        self.assertGreaterEqual(min(b - a for a, b in itertools.pairwise(probes)), 3600 / 240)


class Hetzner(Scenarios, CloudCase):
    SECTION, CLOUD = "Hetzner Cloud", HetznerCloud

    @long_test
    def test_a_failed_action_is_repeated_and_an_assigned_address_is_released_first(self):
        self.cloud.fails_actions = True
        self.add(0, "starting")
        self.wait_log(0, "action 13 has the status error")
        self.cloud.assign(2)
        self.cloud.needs_unassign, self.cloud.fails_actions = True, False
        self.wait_served(0)

    @long_test
    @timed  # a repair has 5 s
    def test_a_repair_that_meets_a_lock_or_a_slow_action_is_no_failure(self):
        def wait_repairs(count: int) -> None:
            wait_until("the repair ends", lambda: self.read_log(0).count("address is assigned") > count)
            self.assertEqual(self.read_invocations(0), before)
        self.add(0, "running", settings="POLL_SECONDS=0.1\n")
        before = self.read_invocations(0)
        self.cloud.locked_requests = 4
        self.cloud.assign(2)
        wait_repairs(1)
        self.cloud.delayed.add(0)
        self.cloud.assign(2)
        wait_until("the request is accepted", lambda: self.cloud.pending)
        self.wait_requests(0, 5)
        self.cloud.assign(self.cloud.pending[0])
        self.cloud.pending.clear()
        wait_repairs(2)

    @long_test
    def test_a_server_with_a_wrong_setting_is_not_ready(self):
        self.add(0, "not_ready", settings="HCLOUD_TOKEN=revoked\n")
        self.wait_log(0, "unauthorized", "floating-ip-probe@web")
        for setting in (f'HCLOUD_TOKEN="{SECRET}\n"', f"FLOATING_IP_ID={ADDRESS}", "PROVIDER=", "POLL_SECONDS=0"):
            self.configure(0, f"{setting}\n")
            self.servers[0].do("systemctl reset-failed floating-ip-probe@web; systemctl restart floating-ip-probe@web")
            self.servers[0].wait(f"journalctl -t floating-ip | grep '{setting.split('=')[0]} must be'")
            self.assertEqual(self.read_state(0), "not_ready")


@long_test
@unittest.skipUnless(pathlib.Path("/usr/lib/python3/dist-packages/botocore").is_dir(), "needs python3-botocore")
class Aws(Scenarios, CloudCase):
    SECTION, CLOUD = "AWS", AwsCloud
