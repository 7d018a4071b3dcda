# SPDX-License-Identifier: Apache-2.0
"""Mutation testing. Changes one operator at a time in the decision logic, runs the unit tests of proto/ and then the
simulator, and lists the mutants that survive. Each survivor shows a missing test case.

    make mutants                                                      8 mutants per module
    make mutants MUTANTS="--seed 7 --count 20 leases"                 a repeatable sample of one module
    make mutants MUTANTS="--all --unit proto/membership/accept.c"     all mutants of one file, without the simulator
    make mutants MUTANTS="--all --own safety"                         each file against its own unit test only
    make planted                                                      the seeded bugs of tests/sim/seeded_bugs instead;
                                                                      the simulator must find each
    make planted MUTANTS="shutdown"                                   those with this text in their entry

The source files are not modified. A mutant is compiled from memory, with the sanitizers, and linked ahead of the
libraries. mutants.same lists the equivalent mutants, which are skipped.
"""
import argparse
import os
import pathlib
import random
import re
import resource
import shlex
import subprocess
import sys
import time
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = ROOT / os.environ.get("BUILD", "build")
# The Makefile sets these.
COMPILE = shlex.split(os.environ["COMPILE"])
LINK = shlex.split(os.environ["LINK"])
OBJECT, PROGRAM = BUILD / f"mutant-{os.getpid()}.o", BUILD / f"mutant-{os.getpid()}"
EQUIVALENT = ROOT / "tests" / "mutants.same"
SEEDED_BUGS = ROOT / "tests" / "sim" / "seeded_bugs"
EXPECTED = re.compile(r'Found as "(.+)"$')
MODULES = {
    "acceptance": ["membership/accept", "membership/agreement", "membership/verify_limits", "mesh/sources",
                   "p2pos/admin_proof", "p2pos/reset", "p2pos/snapshot_check", "trust/key_policy"],
    "propagation": ["cluster/snapshots", "membership/lost_change", "membership/metadata_gossip", "membership/spread"],
    "state": ["cluster/state"],
    "evidence": ["cluster/anti_entropy", "cluster/beat", "cluster/flood", "cluster/indirect", "cluster/liveness",
                 "cluster/probe", "cluster/restart", "cluster/rumour"],
    "detector": ["liveness/challenges", "liveness/detector", "liveness/local_health", "liveness/machine",
                 "liveness/rotation", "liveness/rtt", "liveness/timeouts"],
    "mesh": ["mesh/address_book", "mesh/admission", "mesh/conn_choice", "mesh/lookup_backoff", "mesh/mtu_fallback",
             "mesh/relay_state", "mesh/scheduler", "mesh/targets"],
    "connections": ["cluster/apply", "cluster/conns", "cluster/gate", "cluster/identity_conflict", "cluster/neighbours",
                    "cluster/second_conn"],
    "addresses": ["cluster/addresses", "cluster/lookup", "cluster/mesh"],
    "time": ["cluster/clocks", "liveness/skew"],
    "floor": ["membership/members"],
    "safety": ["lease/change", "lease/drain", "membership/change_check", "membership/publish_check",
               "membership/recovery", "trust/revocation", "membership/snapshot_log", "diagnose/forecast",
               "diagnose/consequences", "diagnose/safe_drain"],
    "leases": ["lease/leases", "lease/voters/proposer", "lease/voters/rounds", "lease/voters/voters",
               "lease/grant/candidate", "lease/grant/holder", "lease/grant/import", "lease/grant/table",
               "lease/grant/voter", "lease/grant/receipt", "lease/grant/waiters", "lease/grant/want",
               "lease/grant/requests", "lease/grant/answers", "lease/grant/extension", "lease/grant/pace",
               "lease/grant/lapse"],
    "messages": ["messages/acceptance", "messages/mailbox_route", "messages/delivery"],
}
# The files that can only be tested through a whole core, and their tests in tests/unit/proto/cluster.
THROUGH_CORE = {
    "proto/membership/accept.c": ["accept", "accept_sources", "reset", "lost_change", "revoke", "exclusion"],
    "proto/cluster/snapshots.c": ["exclusion", "accept", "accept_sources", "lost_change", "peer_failures", "core"],
    "proto/cluster/anti_entropy.c": ["sync_requests"],
    "proto/cluster/beat.c": ["liveness", "anti_entropy", "probe", "clocks", "exclusion", "identity_conflict"],
    "proto/cluster/flood.c": ["anti_entropy", "liveness"],
    "proto/cluster/indirect.c": ["liveness"],
    "proto/cluster/liveness.c": ["probe", "anti_entropy"],
    "proto/cluster/mesh.c": ["lookup", "conns", "neighbours"],
    "proto/cluster/probe.c": ["liveness"],
    "proto/cluster/restart.c": ["liveness"],
    "proto/cluster/rumour.c": ["probe", "liveness", "anti_entropy", "identity_conflict"],
    "proto/cluster/state.c": ["state_changes"],
}
CLUSTER = ("cluster", "diagnose", "liveness", "membership", "mesh")  # their unit tests cover each other
SWAPS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "==", "&&": "||", "||": "&&", "+": "-", "-": "+",
         "true": "false", "false": "true", "!": ""}
OPERATOR = re.compile(r"(?<= )(?:<=|>=|==|!=|&&|\|\||[<>+-])(?= |$)|!(?=[\w(])|(?<=return )(?:true|false)(?=;)")
COMPILER = "the compiler"  # a mutant that does not build is not counted
CPU_LIMIT_S = {"unit": 60, "sim": 300}  # a test that uses more CPU time counts as failed
WALL_LIMIT_S = 300  # so does a unit test that blocks; some wait for a lock at exit after a failure
MEMORY = {"ASAN_OPTIONS": "hard_rss_limit_mb=1000"}  # so does a test that uses more memory


class Mutant(NamedTuple):
    file: str
    line: int
    text: str  # the whole line after the mutation

    def __str__(self) -> str:
        return f"{self.file}: {self.text.strip()}"


def mask_comments_and_strings(line: str) -> str:
    """Replaces comments and strings with NUL characters, so that the columns of the code do not change."""
    return re.sub(r'"(?:\\.|[^"\\])*"|/\*.*?(?:\*/|$)', lambda m: "\0" * len(m[0]), line)


def list_mutants(file: str) -> list[Mutant]:
    found = []
    for i, line in enumerate((ROOT / file).read_text().splitlines()):
        if re.match(r"\s*(?:\*|/\*|#|assert\()", line):
            continue
        for m in OPERATOR.finditer(mask_comments_and_strings(line)):
            found.append(Mutant(file, i, line[:m.start()] + SWAPS[m[0]] + line[m.end():]))
    return found


def set_limits(seconds: int) -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def run(argv: list[str], text: str | None = None, kind: str = "sim") -> bool:
    try:
        return subprocess.run(argv, cwd=ROOT, check=False, input=text and text.encode(),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              env=os.environ | MEMORY, preexec_fn=lambda: set_limits(CPU_LIMIT_S[kind]),
                              timeout=WALL_LIMIT_S if kind == "unit" else None).returncode == 0
    except subprocess.TimeoutExpired:
        return False


def compile_source(text: str) -> bool:
    return run([*COMPILE, "-x", "c", "-c", "-o", str(OBJECT), "-"], text)


def find_failing_test(tests: list[str]) -> str | None:
    """Returns the first test that fails with the mutated object, or None if all pass."""
    for test in tests:
        if not run([*COMPILE, "-o", str(PROGRAM), str(BUILD / "obj" / test) + ".o", str(OBJECT), *LINK]):
            return COMPILER
        if not run([str(PROGRAM)], kind=test.split("/")[1]):
            return test
    return None


def list_tests(folder: str) -> list[str]:
    return sorted(str(p.relative_to(ROOT).with_suffix("")) for p in (ROOT / folder).glob("*.c"))


def select_tests(file: str, only_units: bool) -> list[str]:
    """Returns the file's own tests first, because they usually suffice, then related tests, then the simulations."""
    cluster_tests = [test for d in CLUSTER for test in list_tests(f"tests/unit/proto/{d}")]
    message_tests, format_tests = (list_tests(f"tests/unit/proto/{d}") for d in ("messages", "p2pos"))
    sims = ["tests/sim/mixed",
            *(t for t in list_tests("tests/sim") if t.split("/")[-1] not in ("failover", "leases", "messages", "mixed"))]
    if "/lease" in file:
        sims = ["tests/sim/leases", "tests/sim/failover"]
    if "/service/" in file:
        sims = ["tests/sim/services", "tests/sim/failover"]
    if "/postgres/" in file:
        sims = ["tests/sim/postgres"]
    if "/messages/" in file:
        sims = ["tests/sim/messages"]
    units = (message_tests if "/messages/" in file
             else cluster_tests if file.split("/")[1] in CLUSTER else format_tests + cluster_tests)
    if file.startswith("proto/lease/"):
        units = [t for d in ("grant", "voters", "value", "") for t in list_tests(f"tests/unit/proto/lease/{d}")] + units
    if file.startswith("proto/service/"):
        units = list_tests(f"tests/unit/{pathlib.Path(file).parent}") + units
    own = tuple(test.split("/")[-1] for test in select_own_tests(file))
    units.sort(key=lambda t: not t.split("/")[-1].startswith(own))
    return units + ([] if only_units else sims)


def select_own_tests(file: str) -> list[str]:
    """Returns the unit test that mirrors a source file. The two files of the failure detector share several, and so do
    those of THROUGH_CORE."""
    path = pathlib.Path(file)
    if file in ("proto/liveness/detector.c", "proto/liveness/machine.c"):
        return [test for test in list_tests("tests/unit/proto/liveness") if "/test_detector" in test]
    mirror = f"tests/unit/{path.parent}/test_{path.stem}"
    shared = [f"tests/unit/proto/cluster/test_{name}" for name in THROUGH_CORE.get(file, [])]
    return shared if shared and not (ROOT / f"{mirror}.c").exists() else [mirror, *shared]


def run_simulator(file: str, text: str, seeds: str, setting: str | None = None) -> str | None:
    """Runs a simulation with `text` in place of `file`. Returns the failure that it reports, or None if it passes."""
    simulation = {"postgres": "postgres.o", "diagnose": "forecast.o"}.get(pathlib.Path(file).parent.name, "mixed.o")
    env = os.environ | {"SEEDS": seeds}
    if setting and setting.startswith("STEPS="):
        simulation = "long_lived_cluster.o"
        env |= {"SIM_TEST": "any*", "STEPS": setting.removeprefix("STEPS=")}
    elif setting:
        env["NODES"] = setting
    test = BUILD / "obj" / "tests" / "sim" / simulation
    if not compile_source(text) or not run([*COMPILE, "-o", str(PROGRAM), str(test), str(OBJECT), *LINK]):
        return f"{file} does not compile"
    output = ""
    with subprocess.Popen([str(PROGRAM)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env,
                          preexec_fn=lambda: set_limits(CPU_LIMIT_S["sim"])) as program:
        for line in program.stdout:
            output += line
            if line.startswith("[  FAILED  ]"):  # only the first failure counts
                program.kill()
                break
    seed = re.search(r"SEED=(\d+)", output)
    error = re.search(r"(?:ERROR: |Assertion |ERROR +\] --- )(.*)", output)
    what = error[1] if error else f"exit status {program.returncode}"
    return f"{'seed ' + seed[1] + ', ' if seed else ''}{what}" if program.returncode else None


def list_seeded_bugs() -> list[tuple[str, str]]:
    """Returns the description and the entry of each. Exits if one no longer applies."""
    bugs = re.findall(r"# (.*)\n(proto/.*\n- .*\n\+ .*)\n", SEEDED_BUGS.read_text())
    for name, text in bugs:
        if not EXPECTED.search(name):
            sys.exit(f'tests/sim/seeded_bugs: this description must end with Found as "TEXT": {name}')
        file, line = text.split()[0], text.splitlines()[1][2:]
        if (ROOT / file).read_text().count(line) != 1:
            sys.exit(f"tests/sim/seeded_bugs: this line must occur exactly once in {file}: {line}")
    return bugs


def check_seeded_bugs(wanted: list[str]) -> int:
    """Applies each bug of tests/sim/seeded_bugs in turn, and checks that the simulator finds it."""
    missed = 0
    for whole, count in (("proto/cluster/state.c", "3"), ("proto/service/postgres/rules.c", "2000"),
                         ("proto/diagnose/forecast.c", "40")):
        if failure := run_simulator(whole, (ROOT / whole).read_text(), count):
            print(f"the simulator fails without a seeded bug: {failure}")
            return 1
    for name, text in list_seeded_bugs():
        if wanted and not any(word in name + text for word in wanted):
            continue
        head, before, after = text.splitlines()
        file, seeds, *setting = head.split()
        source = (ROOT / file).read_text()
        # No other run uses these steps, so a defect of the product could pass for the seeded bug.
        if "STEPS=" in head and (failure := run_simulator(file, source, seeds, *setting)):
            print(f"{name}\n    the simulator fails without it: {failure}", flush=True)
            missed += 1
            continue
        failure = run_simulator(file, source.replace(before[2:], after[2:]), seeds, *setting)
        if failure and EXPECTED.search(name)[1] not in failure:
            print(f"{name}\n    NOT the expected failure: {failure}", flush=True)
            missed += 1
            continue
        missed += failure is None
        print(f"{name}\n    {failure or f'NOT found within {seeds} seeds'}", flush=True)
    return 1 if missed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", nargs="*", help=f"source files, or modules: {', '.join(MODULES)}")
    parser.add_argument("--planted", action="store_true", help="check the seeded bugs of tests/sim/seeded_bugs")
    parser.add_argument("--planted-apply", action="store_true", help="only check that their lines still exist")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=8, help="the number of mutants per module or file")
    parser.add_argument("--all", action="store_true", help="mutate every operator")
    parser.add_argument("--unit", action="store_true", help="run only unit tests")
    parser.add_argument("--own", action="store_true", help="run only the unit test that is named after the file")
    parser.add_argument("--minutes", type=int, default=60, help="stop after this time, even if mutants remain")
    args = parser.parse_args()
    if args.planted_apply:
        print(f"planted: {len(list_seeded_bugs())} seeded bugs apply")
        return 0
    if args.planted:
        return check_seeded_bugs(args.what)
    equivalent = {line for line in EQUIVALENT.read_text().splitlines() if line and not line.startswith("#")}
    files: dict[str, list[str]] = {w: [f"proto/{n}.c" for n in MODULES[w]] if w in MODULES else [w]
                                   for w in args.what or MODULES}
    chosen = []
    for group in files.values():
        found = [m for f in group for m in list_mutants(f) if str(m) not in equivalent]
        chosen += found if args.all else random.Random(args.seed).sample(found, min(args.count, len(found)))
    # Read the sources once, so that edits during the run have no effect.
    before = {f: (ROOT / f).read_text().splitlines() for group in files.values() for f in group}
    tests = {f: select_own_tests(f) if args.own else select_tests(f, args.unit) for f in before}
    for first in list(before) if args.own else [group[0] for group in files.values()]:
        failure = find_failing_test(tests[first]) if compile_source("\n".join(before[first]) + "\n") else COMPILER
        if failure:
            print(f"{failure} fails without a mutation")
            return 1
    until, done, missed = time.monotonic() + args.minutes * 60, dict.fromkeys(files, 0), dict.fromkeys(files, 0)
    tried = 0
    for m in chosen:
        if time.monotonic() > until:
            print(f"time limit reached; {len(chosen) - tried} mutants were not tried")
            break
        tried += 1
        lines = [*before[m.file][:m.line], m.text, *before[m.file][m.line + 1:]]
        if not compile_source("\n".join(lines) + "\n"):
            continue
        failure = find_failing_test(tests[m.file])
        module = next(w for w, names in files.items() if m.file in names)
        done[module] += failure != COMPILER
        missed[module] += failure is None
        if failure is None:
            print(f"survived  {m.file}:{m.line + 1}: {m.text.strip()}", flush=True)
    for module in files:
        print(f"{module}: {done[module] - missed[module]} of {done[module]} mutants were detected")
    return 1 if any(missed[group] * 20 > done[group] for group in files) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    finally:
        OBJECT.unlink(missing_ok=True)
        PROGRAM.unlink(missing_ok=True)
