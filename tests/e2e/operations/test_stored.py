# SPDX-License-Identifier: Apache-2.0
"""The data directories of released versions open whole (../stored/README.md)."""
import base64
import json
import pathlib
import shutil
import subprocess
import time
import unittest
from typing import Any

from lib.leases import read_voter_record
from lib.postgres_case import LONG_TERM, PostgresCase, shut_down, with_stack
from lib.postgres_site import Copy
from lib.services import Supervisor
from p2pos import PATIENCE, ROOT, Cluster, Node, ctl, fault_library, run, strangers, wait_until

STORED = ROOT / "tests/e2e/stored"
INVITATION_SCHEME = "p2pos-contact://"


def unpack(name: str, directory: pathlib.Path) -> dict[str, Any]:
    """Returns what the release that wrote the archive reported."""
    subprocess.run(["tar", "--no-same-owner", "-C", directory, "-xf", STORED / f"{name}.tar.xz"], check=True)
    return json.loads((directory / "expected.json").read_text())


def pick(fields: dict[str, Any], keys: str) -> dict[str, Any]:
    return {key: fields[key] for key in keys.split()}


def replace_port(invitation: str, port: int) -> str:
    """A stored invitation names 127.0.0.1:4100, which may belong to a real node on this machine."""
    loopback_tcp = bytes([4, 127, 0, 0, 1, 6])
    encoded = base64.urlsafe_b64decode(invitation.removeprefix(INVITATION_SCHEME) + "==")
    before, after = encoded.split(loopback_tcp + (4100).to_bytes(2, "big"))
    encoded = before + loopback_tcp + port.to_bytes(2, "big") + after
    return INVITATION_SCHEME + base64.urlsafe_b64encode(encoded).decode().rstrip("=")


class Stored(unittest.TestCase):
    def start(self, node: Node, expected: dict[str, Any]) -> None:
        """Starts the node, and checks its identity, its membership and its database."""
        node.configure(listen=[node.listen])
        # Its clock shows the day on which the directory was written, so nothing in it has expired.
        node.extra_env = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(expected["made_at"] + 60 - int(time.time()))}
        node.start()
        node.wait_state("healthy")
        self.assertEqual(node.json("node", "id")["peer_id"], expected["peer_id"])
        self.assertEqual([s["hash"] for s in node.json("member", "history")["snapshots"]], expected["snapshots"])
        node.ctl("db", "check")

    def open(self, c: Cluster, name: str) -> tuple[Node, dict[str, Any]]:
        """Starts a node on the directory, and checks what every format has."""
        node = c.add()
        expected = unpack(name, node.dir)
        self.start(node, expected)
        ctl("admin", "import", f"@{node.dir}/admin/admin.bundle", "--out", c.dir / "imported", env=node.extra_env)
        self.assertEqual((c.dir / "imported/admin.key").read_text(), (node.dir / "admin/admin.key").read_text())
        joiner = c.add()
        joiner.join(expected["join"])
        self.assertEqual(joiner.config["system_pubkey"], node.config["system_pubkey"].split(",")[0])
        return node, expected

    def test_format_1(self) -> None:
        with Cluster() as c:
            _, expected = self.open(c, "format1")
            self.assertEqual(len(expected["snapshots"]), 3)

    def test_format_2(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format2")
            self.assertEqual([i["state"] for i in node.json("invite", "list")["invites"]], ["open"])
            self.assertEqual([(t["name"], t["state"]) for t in node.json("http", "token", "list")["tokens"]],
                             [("monitor", "valid")])
            self.assertIn("stored by format 2", [m["preview"] for m in node.json("msg", "list")["messages"]])
            self.assertEqual(sorted(a["revoked"] for a in node.json("admin", "list")["admins"]), [False, True])
            self.assertEqual(node.rpc("lease.get", lease="db")["token"], expected["lease_token"])
            # Since the revocation, the version that wrote the directory could not grant any lease.
            token = node.ctl("lease", "run", "db", "--", "sh", "-c", "echo $P2POS_LEASE_TOKEN").out
            self.assertGreater(int(token), expected["lease_token"])

    def assert_contains(self, got: Any, expected: Any) -> None:
        """Compares two JSON values. A later version may add fields."""
        if isinstance(expected, dict):
            for key, value in expected.items():
                self.assertIn(key, got)
                self.assert_contains(got[key], value)
        elif isinstance(expected, list):
            self.assertEqual(len(got), len(expected), got)
            for pair in zip(got, expected, strict=True):
                self.assert_contains(*pair)
        else:
            self.assertEqual(got, expected)

    def test_format_3(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3")
            self.check_leases(node, expected)
            self.check_jobs(node, expected)
            self.check_service_records(node, expected["service"])
            self.check_service_files(node, expected)

    def check_leases(self, node: Node, expected: dict[str, Any]) -> None:
        wait_until("the voters are agreed", lambda: node.status()["lease_status"]["phase"] == "agreed")
        self.assertEqual(node.rpc("lease.get", lease="db")["token"], expected["lease_token"])
        for value in expected["values"]:
            self.assert_contains(node.rpc("lease.value", lease=value["lease"]), value)
        token = node.ctl("lease", "run", "db", "--", "sh", "-c", "echo $P2POS_LEASE_TOKEN").out
        self.assertGreater(int(token), expected["voters"]["highest_token"])
        # A daemon that could not read the voter set would have started a new epoch.
        self.assert_contains(read_voter_record(node),
                             {k: v for k, v in expected["voters"].items() if k != "highest_token"})

    def check_jobs(self, node: Node, expected: dict[str, Any]) -> None:
        listed = {job["job"]: job for job in node.json("once", "--list")["jobs"]}
        self.assert_contains(listed, {job["job"]: {k: v for k, v in job.items() if k != "node_name"}
                                      for job in expected["jobs"]})
        for code, *args in ((0, "backup", "--within", "3650d"), (1, "invoices", "--key", "month-2"),
                            (0, "invoices", "--key", "month-9"), (7, "report", "--key", "a", "--retries", "1"),
                            (1, "deploy", "--key", "a", "--at-most-once")):
            answer = node.ctl("once", *args, "--", "echo", "ran again", check=False, env=node.extra_env)
            self.assertEqual((answer.code, answer.out), (code, ""), (args, answer.err))
        self.assertEqual(node.ctl("once", "invoices", "--key", "month-10", "--", "echo", "ran").out, "ran\n")

    def check_service_records(self, node: Node, expected: dict[str, Any]) -> None:
        self.assert_contains(node.rpc("service.get", service="app"), {
            "paused": True, "summary": expected["summary"],
            "failovers": [pick(f, "time token from to cause gap_ms") for f in expected["failovers"]],
            "candidates": [pick(c, "peer_id state priority term_ms definition summary") for c in expected["candidates"]]})

    def check_service_files(self, node: Node, expected: dict[str, Any]) -> None:
        files = node.dir / "services"
        self.assertFalse(node.json("service", "add", "app", "--dir", files, *expected["service_options"])["changed"])
        node.ctl("service", "resume", "app")
        supervisor = Supervisor(node, "app", ["--dir", files])
        try:
            supervisor.wait_log("running (fencing token")
            [candidate], [stored] = node.rpc("service.get", service="app")["candidates"], expected["service"]["candidates"]
            self.assertEqual(candidate["definition"], stored["definition"])
        finally:
            supervisor.end()
        # These resources exist on no test machine. An error that names one shows that the whole file was accepted,
        # because the parser refuses a field or a value that it does not know.
        for name, resource in (("vip", "stored0"), ("agent", "stored/Dummy"), ("pg", "/srv/stored/main")):
            answer = node.ctl("service", "run", name, "--dir", files, check=False)
            self.assertIn(resource, answer.err)
            self.assertNotIn(f"{name}.json", answer.err)

    def test_release_20261228(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3-20261228")
            self.check_stopped_service(node, expected)
            self.check_invitation(node, c.add(), expected["invitation"])

    def test_a_backup_of_release_20261228_is_restored(self) -> None:
        with Cluster() as c:
            expected, node = unpack("format3-20261228", c.dir), c.add()
            ctl("node", "restore", c.dir / "backup.tar.gz", "--data-dir", node.dir, "--sole-voter")
            self.start(node, expected)
            self.check_stopped_service(node, expected)

    def test_release_20261231_keeps_the_states_of_commands(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3-20261231")
            self.assert_contains({message: node.json("msg", "show", message)["message"]["command"]
                                  for message in expected["commands"]}, expected["commands"])
            node.ctl("msg", "watch", "--once", "--topic", "waiting", "--exec", f"cat >{c.dir}/ran", env=node.extra_env)
            self.assertEqual((c.dir / "ran").read_text(), "waiting")

    def test_a_backup_and_a_generated_archive_of_release_20261231_are_restored(self) -> None:
        with Cluster() as c:
            expected = unpack("format3-20261231", c.dir)
            for archive, reported in (("backup.tar.gz", expected), ("generated.tar.gz", expected["generated"])):
                self.restore(c, archive, reported)

    def restore(self, c: Cluster, archive: str, expected: dict[str, Any]) -> Node:
        node = c.add()
        clock = {**fault_library(), "P2POS_CLOCK_OFFSET_S": str(expected["made_at"] - int(time.time()))}
        ctl("node", "restore", c.dir / archive, "--data-dir", node.dir, "--sole-voter", env=clock)
        self.start(node, expected)
        return node

    def test_release_20270101_keeps_roles_keys_and_stopped_commands(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3-20270101")
            self.check_roles(node, expected)
            self.check_keys_and_invitations(node, expected)
            stopped, failed = expected["commands"].values()
            for message in stopped, failed:
                self.assert_contains(node.json("msg", "show", message["id"])["message"],
                                     pick(message, "command body signed_by result_id"))
            self.assertRegex(node.ctl("msg", "show", failed["id"]).out, r"(?sm)\bout$.*\bbad$")
            newcomer = strangers(3)[-1]
            node.ctl("member", "add", "--non-voting", newcomer, "--admin-key", f"@{node.dir}/approver/admin.key",
                     "--yes", env=node.extra_env)
            self.assertIn(newcomer, node.members())

    def test_a_backup_and_a_generated_archive_of_release_20270101_are_restored(self) -> None:
        with Cluster() as c:
            expected = unpack("format3-20270101", c.dir)
            node = self.restore(c, "backup.tar.gz", expected)
            self.check_roles(node, expected)
            self.check_keys_and_invitations(node, expected)
            self.check_roles(self.restore(c, "generated.tar.gz", expected["generated"]), expected["generated"])

    def test_release_20270102_keeps_conversations_problems_and_replaced_keys(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3-20270102")
            self.assert_contains(node.json("msg", "list")["messages"],
                                 [pick(message, "id number direction state preview") for message in expected["messages"]])
            self.assertEqual([node.json("config", "get", f"msg.{key}")["value"] for key in ("retention_days", "limits.history")],
                             [400, 64])
            problems = [event for event in node.json("timeline", "--since", "2027-01-01")["events"] if event.get("what") == "problem"]
            self.assert_contains(problems[0], pick(expected["problem"], "at cause subject text"))
            # Only the stored note says that the invitation has had an approver.
            self.assertTrue(node.json("member", "approve", "--invite", expected["invitation"], "--retire")["changed"])
            # The first join string has the replaced system key. The node must not dial the address in it.
            node.stop()
            ctl("join", expected["first_join"], "--data-dir", node.dir)

    def test_a_backup_of_release_20270102_is_restored(self) -> None:
        with Cluster() as c:
            expected = unpack("format3-20270102", c.dir)
            node = self.restore(c, "backup.tar.gz", expected)
            self.assertEqual((node.dir / "system-keys").read_bytes(), (c.dir / "system-keys").read_bytes())

    def test_release_20270104_keeps_jobs_service_files_and_an_encrypted_key(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format3-20270104")
            self.assert_contains({job["job"]: job for job in node.json("once", "--list")["jobs"]},
                                 {job["job"]: pick(job, "node outcome started exit_code") for job in expected["jobs"]})
            for args in ("invoices", "--key", "month-10"), ("backup", "--within", "3650d"):
                self.assertEqual(node.ctl("once", *args, "--", "echo", "ran again", env=node.extra_env).out, "")
            self.assertEqual(node.rpc("service.get", service="broken")["candidates"][0]["failed_start"],
                             expected["failed_start"])
            self.assertFalse(node.json("service", "add", "app", "--dir", node.dir / "services",
                                       *expected["service_options"])["changed"])
            ctl("admin", "proof", "renew", f"@{node.dir}/admin/admin.proof", "--out", c.dir / "renewed",
                "--system-key", f"@{node.dir}/admin/system.key", "--key-passphrase", f"@{node.dir}/passphrase")

    def test_a_backup_of_release_20270104_is_restored(self) -> None:
        with Cluster() as c:
            expected = unpack("format3-20270104", c.dir)
            node = self.restore(c, "backup.tar.gz", expected)
            self.assertEqual(len(node.json("once", "--list")["jobs"]), len(expected["jobs"]))

    def test_format_4(self) -> None:
        with Cluster() as c:
            node, expected = self.open(c, "format4")
            self.check_description(node, expected)
            self.assert_contains([e["sentence"] for e in node.json("timeline", "--since", "3650d")["events"]
                                  if e.get("what") == "operation"], expected["operations"])
            self.assertIn("drained by alice: ticket 4711", node.ctl("status", check=False).out)

    def test_a_backup_of_format_4_is_restored(self) -> None:
        with Cluster() as c:
            expected = unpack("format4", c.dir)
            self.check_description(self.restore(c, "backup.tar.gz", expected), expected)

    def check_description(self, node: Node, expected: dict[str, Any]) -> None:
        self.assert_contains(json.loads(node.ctl("cluster", "export").out), expected["description"])
        self.assertEqual(node.json("member", "history")["former_names"], expected["former_names"])
        self.assert_contains(node.json("invite", "list")["invites"],
                             [pick(invite, "id state tags") for invite in expected["invites"]])
        self.assert_contains([entry.get("description_changes") for entry in node.json("member", "log")["lists"]],
                             expected["changes"])
        node.ctl("member", "log", "--verify")

    def check_roles(self, node: Node, expected: dict[str, Any]) -> None:
        self.assertEqual({m["peer_id"]: m["voting"] for m in node.json("member", "list")["members"]},
                         {m["peer_id"]: m["voting"] for m in expected["members"]})

    def check_keys_and_invitations(self, node: Node, expected: dict[str, Any]) -> None:
        self.assert_contains(node.status()["trust"]["system_keys"],
                             [pick(key, "public_key state local") for key in expected["system_keys"]])
        admins = node.json("admin", "list", env=node.extra_env)["admins"]
        self.assert_contains({a["peer_id"]: a for a in admins}, {a["peer_id"]: a for a in expected["admins"]})
        self.assert_contains(node.json("invite", "list")["invites"],
                             [pick(invite, "id state until uses voting") for invite in expected["invites"]])

    def check_stopped_service(self, node: Node, expected: dict[str, Any]) -> None:
        self.assert_contains(node.rpc("service.get", service="app"),
                             {"state": "stopped", "stopped": True, "order": expected["service"]["order"]})
        supervisor = Supervisor(node, "app", ["--dir", node.dir / "services"], node.extra_env)
        try:
            supervisor.wait_log("an operator stopped the service")
            self.assertNotIn("starting", supervisor.log())
            node.ctl("--timeout", f"{PATIENCE:.0f}s", "service", "start", "app", env=node.extra_env)
            supervisor.wait_log("running (fencing token")
            service = node.rpc("service.get", service="app")
            self.assertGreater(service["token"], expected["lease_token"])
            self.assertEqual(service["candidates"][0]["definition"], expected["service"]["candidates"][0]["definition"])
        finally:
            supervisor.end()

    def check_invitation(self, node: Node, invited: Node, invitation: str) -> None:
        ctl("init", "--no-cluster", "--data-dir", invited.dir, "--listen", invited.listen, env=node.extra_env)
        invited.extra_env = node.extra_env
        invited.start()
        invited.ctl("contact", "accept", "--as", "bob", replace_port(invitation, node.port), env=node.extra_env)
        self.assertEqual([contact["name"] for contact in node.json("contact", "list")["contacts"]], ["bob"])
        invited.ctl("msg", "send", "alice", "hello", "--wait", "delivered", env=node.extra_env)


class PostgresMarkers(PostgresCase):
    """A PostgreSQL data directory suits only one major version, so a new standby gets the stored marker files."""

    def install_markers(self, state: str) -> tuple[Copy, Copy]:
        """Returns the primary and the stopped standby."""
        primary, standby = self.start_site(2)
        shut_down(standby)
        unpacked = self.site.cluster.dir / "stored"
        unpacked.mkdir()
        expected, stored = unpack("format3-20270101", unpacked), unpacked / "postgres" / state
        addresses = stored / "main.p2pos/addresses"
        addresses.write_text(addresses.read_text().replace(expected["postgres_primary"], primary.name))
        shutil.rmtree(f"{standby.dir}.p2pos")
        (standby.dir / "global/pgsql_tmp.p2pos-sealed").unlink()
        run(["chown", "-R", "postgres:", stored])
        run(["chmod", "-R", "go=", stored])
        for suffix in "", ".p2pos":
            run(["cp", "-aT", stored / f"main{suffix}", f"{standby.dir}{suffix}"])
        return primary, standby

    def assert_quarantined(self, copy: Copy) -> None:
        copy.start_service(*LONG_TERM)
        self.site.wait_state(copy, "not_ready", "accepted writes outside the service")

    @with_stack
    def test_a_standby_keeps_its_service_and_the_address_of_the_primary(self) -> None:
        primary, standby = self.install_markers("sealed")
        refused = standby.node.ctl("service", "add", "other", "--postgres", standby.dir, "--dir", standby.node.dir,
                                   check=False)
        self.assertIn("belongs to the service 'db'", refused.err)
        standby.start_service(*LONG_TERM)
        self.site.wait_settled(primary, [standby])
        wait_until("it streams from the stored address",
                   lambda: standby.query("select sender_host from pg_stat_wal_receiver") == ["localhost"], pause=0.2)

    @with_stack
    def test_the_seal_reveals_a_replaced_signal_file(self) -> None:
        _, standby = self.install_markers("sealed")
        standby.write_files({"standby.signal": ""})
        self.assert_quarantined(standby)

    @with_stack
    def test_a_standby_that_was_opened_by_hand_stays_quarantined(self) -> None:
        _, standby = self.install_markers("opened")
        self.assert_quarantined(standby)
