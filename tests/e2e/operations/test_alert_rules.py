# SPDX-License-Identifier: Apache-2.0
"""The shipped rules over an hour of generated series, evaluated by promtool. test_alerts.py uses real clusters."""
import json
import pathlib
import re
import tempfile
import unittest

from lib.prometheus import RULES, find_program
from p2pos import LONG, P2POSCTL, ROOT, Cluster, long_test, run

TABLE = re.findall(r"^\| `(\w+)`.*?\|.*?\|.*?\|(.*?)\|", (ROOT / "docs/reference/problems.md").read_text(), re.M)
SERVERS = "abc"  # each has a name of one letter
CONFLICTS = ("name", "service", "lease", "state", "code", "level", "scope", "subject", "reason")
# These rules read metrics, because no single server can know their problem.
WITHOUT_PROBLEM = {"P2posAllTargetsDown", "P2posTargetDown", "P2posMetricsMissing", "P2posRestarted", "P2posLoopLag",
                   "P2posUdpBufferSmall", "P2posUpdatesStopped", "P2posJobFailed", "P2posServiceFlapping",
                   "P2posPausedServiceDown", "P2posServicePausedLong"}
# What a server exports beside the problem.
COMPANIONS = {"admin_proof_expired": ["p2pos_admin_proof_expiry_timestamp_seconds"],
              "copy_problem": ["p2pos_postgres_needs_rebuild", "p2pos_postgres_replay_stopped"]}


def series(text: str, values: object = 1, on: str = SERVERS, job: str = "p2pos") -> list[dict[str, str]]:
    """Each target has labels of its own, which must not change what fires. Those of the first conflict with the metrics'."""
    name, _, labels = text.rstrip("}").partition("{")
    conflicting = "".join(f'{key}="of_target",' for key in CONFLICTS) + re.sub(rf"\b({'|'.join(CONFLICTS)})=", r"exported_\1=", labels)
    return [{"series": f'{name}{{job="{job}",instance="{server}",rack="{server}",{conflicting if server == "a" else labels}}}',
             "values": values if isinstance(values, str) else f"{values}x70"} for server in on]


def healthy(on: str = SERVERS, job: str = "p2pos", online: int = 3, **values: object) -> list[dict[str, str]]:
    values = {"up": 1, "p2pos_status_timestamp_seconds": "0+60x70", "p2pos_node_voting": 1, "p2pos_members": 3,
              "p2pos_voting_members": 3, "p2pos_members_online": online, "p2pos_voting_members_online": online,
              'p2pos_node_state{state="healthy"}': 1} | values
    return [x for name, value in values.items() if value is not None for x in series(name, value, on, job)]


def problem(code: str, values: object = 1, on: str = SERVERS, scope: str = "cluster", level: str = "warning",
            job: str = "p2pos") -> list[dict[str, str]]:
    return series(f'p2pos_actionable_problems{{code="{code}",level="{level}",scope="{scope}",subject="x"}}', values, on, job)


def case(name: str, inputs: list[dict[str, str]], *firing: str, minute: int = 65, by: str = "alertname") -> dict[str, object]:
    """Each of `firing` has the values of the labels `by`."""
    labels = [",".join(f'{key}="{value}"' for key, value in zip(by.split(","), x.split(), strict=False)) for x in firing]
    return {"name": name, "interval": "1m", "input_series": inputs, "promql_expr_test": [{
        "expr": f'count by ({by}) (ALERTS{{alertstate="firing"}})', "eval_time": f"{minute}m",
        "exp_samples": [{"labels": f"{{{x}}}", "value": 1} for x in labels]}]}


class Rules(unittest.TestCase):
    def check(self, *cases: object):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "test.yml")
        path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": cases}))
        answer = run([find_program("promtool"), "test", "rules", path], check=False)
        self.assertEqual(answer.code, 0, answer.out + answer.err)

    def test_each_problem_raises_one_alert_which_the_manual_names(self):
        inputs, firing = [], []
        for code, cell in TABLE:  # each in a job of its own
            rules = [rule for rule in re.findall(r"\[(\w+)]", cell) if rule not in WITHOUT_PROBLEM]
            if rules:
                inputs += healthy(job=code) + problem(code, job=code)
                inputs += [x for name in COMPANIONS.get(code, []) for x in series(name, on="a", job=code)]
                firing.append(f"{code} {rules[-1] if code in ('admin_proof_ends', 'lease_vacant') else rules[0]}")
        self.assertGreater(len(firing), 50)
        self.check(case("all problems", inputs, *firing, by="job,alertname"))

    def test_the_general_rule_waits_and_covers_later_releases(self):
        inputs = (healthy() + problem("service_stuck", level="critical") + problem("of_a_later_release", on="ab", scope="server")
                  + problem("candidate_broken", "_x8 1 1 1") + problem("system_key_old"))
        self.check(case("general", inputs, "service_stuck critical", "of_a_later_release warning a", "of_a_later_release warning b",
                        minute=10, by="code,severity,instance"))

    def test_what_only_one_voter_sees_of_a_service_raises_no_alert(self):
        self.check(case("partial view", healthy() + problem("no_holder", on="a") + problem("no_standby", on="b"), minute=16))

    def test_a_server_that_is_cut_off_raises_only_the_alert_of_the_majority(self):
        self.check(case("cut off", healthy("a", online=1) + problem("no_quorum", on="a", level="critical")
                        + healthy("bc", online=2) + problem("member_offline", on="bc"), "P2posMemberDown"))

    def test_targets(self):
        def stopping(server: str, minute: int, job: str) -> list[dict[str, str]]:
            exported = [x | {"values": x["values"].replace("x70", f"x{minute} stale")} for x in healthy(server, job, up=None)]
            return exported + series("up", f"1x{minute} 0x{70 - minute}", server, job)
        one = stopping("a", 10, "ha") + series("up", 0, "a", "other")
        self.check(
            case("only Prometheus misses it", one + healthy("bc", "ha"), "P2posTargetDown a", by="alertname,instance"),
            case("it is offline, which another rule covers", one + healthy("bc", "ha", online=2)),
            case("all are down, in a job of any name", one + stopping("bc", 30, "ha"), "P2posAllTargetsDown"),
            case("they have never answered", series("up", 0), "P2posAllTargetsDown"),
            case("they have left the service discovery", series("up", "1x10 stale"), "P2posMetricsMissing"))

    @long_test
    def test_a_textfile_that_nobody_renews_does_not_count(self):
        file = 'node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/p2pos.prom"}'
        self.check(
            case("renewed", healthy(job="node") + series(file, "0+60x70", job="node")),
            case("of an earlier release", healthy(job="node", p2pos_status_timestamp_seconds=None) + series(file, 60, job="node"),
                 "P2posMetricsMissing"),
            case("of an earlier release, on one server", healthy("a", "node", p2pos_status_timestamp_seconds=None)
                 + series(file, 60, "a", "node") + healthy("bc", "node"), "P2posTargetDown"),
            *(case(f"{age} s old", healthy("bc") + healthy("a") + series("node_time_seconds", f"{age}+60x70", "a"), *firing)
              for age, firing in ((130, []), (160, ["P2posTargetDown"]))),
            case("under any name", healthy(job="node", p2pos_status_timestamp_seconds=60), "P2posMetricsMissing"),
            case("on one server", healthy("a", p2pos_status_timestamp_seconds=60) + healthy("bc") + problem("no_quorum", on="a"),
                 "P2posTargetDown"))

    @long_test
    def test_a_forgotten_pause_raises_one_alert(self):
        def service(name: str, **values: object) -> list[dict[str, str]]:
            values = {"paused": 1, "stopped": 0, "has_holder": 1, "up": 1} | values
            return [x for key, value in values.items() for x in series(f'p2pos_service_{key}{{service="{name}"}}', value)]
        inputs = (healthy() + service("alive") + service("dead", up=0) + service("stopped", up=0, stopped=1)
                  + service("vacant", up=0, has_holder=0) + service("resumed", up="0x20 1x70", paused="1x20 0x70"))
        inputs = [x | {"values": x["values"].replace("x70", "x250")} for x in inputs]
        self.check(case("maintenance", inputs, minute=29),
                   case("down", inputs, "P2posPausedServiceDown dead", minute=239, by="alertname,service"),
                   case("long", inputs, "P2posPausedServiceDown dead", "P2posServicePausedLong alive", minute=245, by="alertname,service"))

    def test_the_numbers_of_the_dashboard_do_not_outlive_their_source(self):
        panels = json.loads(RULES.with_name("grafana-dashboard.json").read_text())["panels"]
        targets = [target for panel in panels if panel["type"] == "stat" for target in panel["targets"]]
        self.assertTrue(all(target["instant"] for target in targets))  # a range would show its last value
        others = [x for name in ("build_info", "verdict", "problems", "members_pending", "admin_proof_expiry_timestamp_seconds")
                  for x in series(f"p2pos_{name}")]
        self.check(*({"interval": "1m", "input_series": healthy(p2pos_status_timestamp_seconds=time, p2pos_members=4) + others,
                      "promql_expr_test": [{"expr": f"count({target['expr'].replace('$instance', '.*')})", "eval_time": "6m",
                                            "exp_samples": samples} for target in targets]}
                     for time, samples in (("0+60x70", [{"labels": "{}", "value": 1}]), (60, []))))

    def test_jobs_and_repeated_failovers(self):
        def job(name: str, success: int, failure: int, on: str = SERVERS) -> list[dict[str, str]]:
            return (series(f'p2pos_job_last_success_timestamp_seconds{{name="{name}"}}', success, on)
                    + series(f'p2pos_job_last_failure_timestamp_seconds{{name="{name}"}}', failure, on))
        inputs = (healthy() + job("fine", 3000, 1000, "a") + job("fine", 500, 1000, "b") + job("failed", 1000, 3600) + problem("job_overdue")
                  + series('p2pos_service_recent_failures{service="web"}', 4) + series('p2pos_service_recent_failures{service="db"}', 3))
        self.check(case("jobs", inputs, "P2posJobFailed failed", "P2posJobOverdue x", "P2posServiceFlapping", by="alertname,name"))
        alone = healthy() + job("fine", 3000, 0, "a") + job("failed", 1000, 2000, "a")
        alone += series('p2pos_service_recent_failures{service="web"}', 4, "a") + series('p2pos_service_down_seconds{service="db"}', 9, "a")
        self.check(case("conflicting labels", alone, "P2posJobFailed failed", "P2posServiceFlapping", by="alertname,name"))


class Textfile(unittest.TestCase):
    def test_the_command_of_the_guide_leaves_no_metrics_of_a_dead_daemon(self):
        [line] = re.findall(r"cd /var/lib/prometheus/node-exporter && (.*)'", (ROOT / "docs/guides/monitoring.md").read_text())
        [node] = self.enterContext(Cluster(1)).form()
        script = f'p2posctl() {{ "{P2POSCTL}" --socket "{node.socket}" "$@"; }}; cd "{node.dir}" && {line}'
        run(["sh", "-c", script])
        self.assertIn('p2pos_verdict{level="', (node.dir / "p2pos.prom").read_text())
        for lose in (node.freeze, node.kill) if LONG else (node.kill,):
            (node.dir / "p2pos.prom").touch()
            lose()
            self.assertNotEqual(run(["sh", "-c", script], check=False).code, 0)
            self.assertFalse((node.dir / "p2pos.prom").exists())
