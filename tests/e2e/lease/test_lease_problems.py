# SPDX-License-Identifier: Apache-2.0
"""When leases do not work, status, explain, doctor, events and metrics say so, and the printed fix works."""
import contextlib
import subprocess
import unittest
from collections.abc import Iterator
from typing import Any

from lib.advice import Console, find_hint, runs
from lib.events import read_events
from lib.leases import wait_voter_set
from p2pos import P2POSCTL, Cluster, Line, Node, ctl, long_test, timed, wait_until

REMOVE = ("bring the offline voters back; only if they are shut down for good, remove them all at once: "
          "p2posctl member remove ID --force --admin-key @admin.key")
RESET = ("bring the offline voters back; only if they are shut down for good, reset the voters from this "
         "node: p2posctl member re-sign --force --admin-key @admin.key")
UNKNOWN = ("shut down the removed servers, which may still be the voters; then reset the voters from this "
           "node: p2posctl member re-sign --force --admin-key @admin.key")
DISMISS = "find the cause: p2posctl lease list; if its program has ended for good: p2posctl lease release %s"


def lease_status(node: Node) -> dict[str, Any]:
    return node.ask("lease.list")["lease_status"]


def outage(node: Node) -> str | None:
    return (lease_status(node)["problem"] or {}).get("reason_code")


def gauges(node: Node) -> list[str]:
    values = dict(line.rsplit(" ", 1) for line in node.rpc("metrics.get")["text"].splitlines() if " " in line)
    return [values["p2pos_leases_available"], values["p2pos_leases_without_holder"]]


def doctor(node: Node) -> list[dict[str, Any]]:
    return [x for x in node.ctl("--json", "doctor", check=False).json["checks"] if x["name"] == "leases"]


@contextlib.contextmanager
def wanting(node: Node) -> Iterator[None]:
    with Line(node) as client:
        client.ask("lease.take", lease="db", term_ms=10000, margin_ms=500)
        yield


def wait_held(node: Node) -> None:
    wait_until("the lease is held", lambda: node.rpc("lease.get", lease="db")["here"] == "held")


class Problems(unittest.TestCase):
    @runs(REMOVE)
    def test_a_lost_quorum_is_shown_everywhere(self) -> None:
        with Cluster(4) as c:
            c.form()
            candidate, witness, *lost = c.nodes
            wait_voter_set(*c.nodes)
            self.assertEqual((lease_status(witness)["used"], doctor(witness), gauges(witness)), (False, [], ["1", "0"]))
            line = self.enterContext(Line(witness))
            line.ask("events.subscribe", types=["lease"])
            for node in lost:
                node.kill()
            with wanting(candidate):
                events = read_events(line, "vacant", "unavailable")
                self.assertEqual((events["vacant"]["lease"], events["unavailable"]["reason_code"]), ("db", "no_quorum"))
                for node in candidate, witness:
                    wait_until("the outage is reported", lambda node=node: outage(node) == "no_quorum")
                    for command in ["status"], ["explain"], ["lease", "list"], ["doctor"]:
                        answer = node.ctl(*command, check=False)
                        self.assertIn("leases are unavailable on this node: no quorum", answer.out + answer.err)
                        self.assertIn("lease 'db' has no known holder: no quorum", answer.out + answer.err)
                    self.assertEqual([x["result"] for x in doctor(node)], ["fail", "warn"])
                    self.assertEqual(gauges(node), ["0", "1"])
                    node.wait_log("action=leases_unavailable reason=no_quorum")
                    node.wait_log("action=lease_vacant lease=db")
                status = witness.status()["lease_status"]
                self.assertEqual((status["phase"], status["quorum"]), ("agreed", 3))
                self.assertEqual({v["peer_id"] for v in status["voters"] if v["online"]},
                                 {candidate.peer_id, witness.peer_id})
                self.assertEqual(doctor(witness)[0]["fix"], REMOVE)

                console = Console(witness)
                printed = find_hint(REMOVE, console.type("p2posctl explain"))
                console.follow(printed, words={"ID": " ".join(n.peer_id for n in lost)})
                read_events(line, "available", "vacancy_ended")
                wait_held(candidate)
                self.assertEqual(gauges(witness), ["1", "0"])
                self.assertEqual([(x["result"], x["text"]) for x in doctor(witness)],
                                 [("ok", "2 of 2 voters online, need 2")])
                self.assertEqual([a for a in witness.status()["alerts"] if a["type"].startswith("lease")], [])
                for action in "leases_available", "lease_vacancy_ended":
                    witness.wait_log(f"action={action} after_ms=")
                self.assertRegex(witness.log(), r"action=lease_voters_changed epoch=\d+ voters=2")

    @runs(DISMISS)
    def test_a_lease_without_a_standby_is_named_and_the_fix_for_its_death_works(self) -> None:
        def wait_verdict(level: str, tolerance: str) -> None:
            for node in c:
                wait_until(f"{level}: {tolerance}", lambda node=node: [
                    node.status()["verdict"][key] for key in ("level", "tolerance_text")] == [level, tolerance])

        c = self.enterContext(Cluster(3))
        holder, standby, witness = c.form()
        wait_voter_set(*c)
        program = self.enterContext(subprocess.Popen(
            [P2POSCTL, "--socket", holder.socket, "lease", "run", "db", "--term", "3s", "--", "sleep", "infinity"],
            stderr=subprocess.DEVNULL))
        self.addCleanup(program.kill)
        wait_verdict("ok", "tolerates 1 more failure, except that lease db has no standby")
        with wanting(standby):
            wait_verdict("ok", "tolerates 1 more failure")
        wait_verdict("ok", "tolerates 1 more failure, except that lease db has no standby")
        program.kill()
        wait_until("it has expired", lambda: all(node.status()["verdict"]["code"] == "lease_vacant" for node in c))
        console = Console(witness)
        console.follow(find_hint(DISMISS, console.type("p2posctl explain", check=False)))
        wait_verdict("ok", "tolerates 1 more failure")

    def test_repeated_losses_raise_one_alert_whose_term_ends_it(self) -> None:
        def alerts() -> list[str]:
            return [a["text"] for a in holder.status()["alerts"] if a["type"] == "lease_lost_repeatedly"]

        def take(**params: int) -> None:
            client.ask("lease.leave", lease="db")
            client.ask("lease.take", lease="db", margin_ms=10, **params)

        def wait_here(*states: str) -> None:
            wait_until(f"the lease is {states[0]}", lambda: holder.rpc("lease.get", lease="db")["here"] in states)

        with Cluster(2) as c:
            c.form()
            holder, other = c
            wait_voter_set(*c)
            client, events = self.enterContext(Line(holder)), self.enterContext(Line(holder))
            events.ask("events.subscribe", types=["alert"])
            for _ in range(4):
                take(term_ms=500)
                other.thaw()
                wait_here("held", "ending")
                other.freeze()
                wait_here("ending")
            other.thaw()
            self.assertEqual(events.read()["params"]["alert"], "lease_lost_repeatedly")
            [text] = alerts()
            self.assertRegex(text, r"^lease 'db' was lost 4 times, because .*; --term \d+s would hold$")
            for command in "status", "explain":
                answer = holder.ctl(command, check=False)
                self.assertIn("lease 'db' was lost 4 times", answer.out + answer.err)
            holder.wait_log("action=lease_term_too_short lease=db reason=lease_lost_repeatedly")
            self.assertEqual(holder.log().count("reason=lease_lost_repeatedly"), 1)
            wait_until("the verdict warns", lambda: holder.status()["verdict"]["code"] == "lease_lost_repeatedly")
            self.assertIn('\np2pos_alerts{type="lease_lost_repeatedly"} 1\n', holder.ctl("metrics").out)
            term_ms = 1000 * int(text.split()[-3].removesuffix("s"))
            take(term_ms=term_ms)
            wait_here("held", "ending")
            self.assertEqual((alerts(), holder.json("lease", "list")["leases"][0]["term_ms"]), ([], term_ms))
            self.assertNotIn("lease_lost_repeatedly", holder.ctl("metrics").out + holder.status()["verdict"]["code"])

    @runs(RESET)
    def test_a_healthy_node_that_cannot_recover_its_voter_state_says_so(self) -> None:
        with Cluster(3) as c:
            c.form()
            intact, wiped, lost = c.nodes
            wait_voter_set(*c.nodes)
            lost.kill()
            wiped.stop()
            for file in wiped.dir.glob("p2pos.db*"):
                file.unlink()
            wiped.start()
            wait_until("it is reported without a request", lambda: outage(intact) == "voters_unusable")
            with wanting(intact):
                wait_until("both nodes report it",
                           lambda: (outage(intact), outage(wiped)) == ("voters_recovering", "recovering"))
                self.assertEqual([n.ctl("health", check=False).code for n in (intact, wiped)], [0, 0])
                console = Console(wiped)
                self.assertRegex(console.type("p2posctl status").out,
                                 r"Leases +2 of 3 voters online, need 2; this node has no voter state")
                console.follow(find_hint(RESET, console.type("p2posctl lease list")))
                wait_held(intact)
                wait_until("the outage has ended", lambda: not outage(intact) and not outage(wiped))

    @long_test
    @runs(UNKNOWN)
    def test_members_that_know_no_voters_wait_for_a_reset_and_say_so(self) -> None:
        with Cluster(2) as c:
            removed, wiped = c.form()
            wait_voter_set(removed, wiped)
            new = c.add()
            new.join(c.join_string)
            new.configure(init_connections=[{"type": "multiaddr", "address": wiped.addr}])
            wiped.stop()
            for file in wiped.dir.glob("p2pos.db*"):
                file.unlink()
            (c.dir / "members").write_text(f"{wiped.peer_id}\n{new.peer_id}\n")
            removed.ctl("member", "set", f"@{c.dir}/members", "--admin-key", c.admin_key, "--yes", "--force")
            wiped.start()
            new.start()
            wait_until("both report it without a request", lambda: outage(wiped) == outage(new) == "recovering")
            self.assertEqual(wiped.status()["verdict"]["code"], "leases_unavailable")
            removed.stop()
            console = Console(wiped)
            console.follow(find_hint(UNKNOWN, console.type("p2posctl lease list")))
            with wanting(new):
                wait_held(new)
            wait_until("the outage has ended", lambda: not outage(wiped) and not outage(new))

    @timed  # the members must learn of the restored voter within the 0.5 s of `can restart`
    def test_can_restart_does_not_count_a_restored_voter_that_has_just_started(self) -> None:
        with Cluster(3) as c:
            asker, old, holder = c.form()
            wait_voter_set(*c.nodes)
            old.ctl("node", "backup", c.dir / "backup")
            old.stop()
            restored = c.add(port=old.port)
            ctl("node", "restore", c.dir / "backup", "--data-dir", restored.dir)

            def is_refused_for_its_vote() -> bool:
                answer = asker.ctl("can", "restart", "--hold=0", check=False)
                self.assertEqual(answer.code, 1, answer.out)
                return "lease voters" in answer.out
            with wanting(holder):
                wait_held(holder)
                restored.start()
                wait_until("its vote is missed", is_refused_for_its_vote)

    @long_test
    @runs(RESET)
    def test_with_one_voter_dead_and_one_restored_both_survivors_report_it_before_any_lease_is_requested(self) -> None:
        with Cluster(3) as c:
            intact, old, dead = c.form()
            wait_voter_set(*c.nodes)
            old.ctl("node", "backup", c.dir / "backup")
            dead.kill()
            old.stop()
            restored = c.add(port=old.port)
            ctl("node", "restore", c.dir / "backup", "--data-dir", restored.dir)
            restored.start().wait_state("healthy")
            wait_until("both nodes report it",
                       lambda: (outage(intact), outage(restored)) == ("voters_unusable", "recovering"))
            for node in intact, restored:
                status = node.status()
                self.assertEqual((status["verdict"]["level"], status["verdict"]["code"], status["forecast"]["serves"]),
                                 ("critical", "leases_unavailable", False))
            self.assertIn("follow the fix shown on a voter", intact.ctl("explain", check=False).out)
            console = Console(restored)
            console.follow(find_hint(RESET, console.type("p2posctl lease list")))
            wait_until("the outage has ended", lambda: not outage(intact) and not outage(restored))
            with wanting(intact):
                wait_held(intact)
