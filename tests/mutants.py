# SPDX-License-Identifier: Apache-2.0
"""Do the tests notice? Changes one operator in a module that decides, runs the unit tests of proto/ and
then the simulator, and lists the changes that nobody noticed: each is a case that is missing.

    make mutants                                                      8 of each module
    make mutants MUTANTS="--seed 7 --count 20 leases"                 others, of one; the same seed chooses the same
    make mutants MUTANTS="--all --unit proto/membership/accept.c"     all of one file, without the simulator
    make mutants MUTANTS="--all --own safety"                         each file against its own unit test only
    make planted                                                      the broken rules of tests/sim/planted instead:
                                                                      each must be found by tests/sim/mixed.c

The sources stay as they are: a changed one is compiled from memory, with the sanitizers, and linked before the
others.
mutants.same has changes that change nothing, each as it reads afterwards.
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
# From the Makefile.
COMPILE = shlex.split(os.environ["COMPILE"])
LINK = shlex.split(os.environ["LINK"])
OBJECT, PROGRAM = BUILD / f"mutant-{os.getpid()}.o", BUILD / f"mutant-{os.getpid()}"
SAME = ROOT / "tests" / "mutants.same"
PLANTED = ROOT / "tests" / "sim" / "planted"
DECIDE = {
    "acceptance": ["membership/accept", "membership/agreement", "membership/verify_limits", "mesh/sources",
                   "p2pos/admin_proof", "p2pos/reset", "p2pos/snapshot_check"],
    "propagation": ["cluster/snapshots", "membership/lost_change", "membership/metadata_gossip", "membership/spread"],
    "state": ["cluster/state"],
    "evidence": ["cluster/beat", "cluster/indirect", "cluster/liveness", "cluster/probe", "cluster/restart",
                 "cluster/rumour"],
    "detector": ["liveness/challenges", "liveness/detector", "liveness/local_health", "liveness/machine",
                 "liveness/rotation", "liveness/rtt", "liveness/timeouts"],
    "mesh": ["mesh/address_book", "mesh/admission", "mesh/conn_choice", "mesh/lookup_backoff", "mesh/mtu_fallback",
             "mesh/relay_state", "mesh/scheduler", "mesh/targets"],
    "time": ["cluster/clocks", "liveness/skew"],
    "floor": ["membership/members"],
    "safety": ["lease/change", "lease/drain", "membership/change_check", "membership/publish_check",
               "membership/revocation", "membership/snapshot_log", "membership/stop_check", "service/handover"],
    "leases": ["lease/candidate", "lease/holder", "lease/import", "lease/leases", "lease/proposer", "lease/rounds",
               "lease/table", "lease/voter", "lease/voters", "lease/want"],
    "messages": ["messages/mailbox_route", "messages/delivery"],
}
# The files whose cases need a whole core, and the tests of tests/unit/proto/cluster that have them.
THROUGH_CORE = {
    "proto/membership/accept.c": ["accept", "accept_sources", "reset", "lost_change", "revoke", "exclusion"],
    "proto/cluster/snapshots.c": ["exclusion", "accept", "accept_sources", "lost_change", "peer_failures", "core"],
}
CLUSTER = ("cluster", "diagnose", "liveness", "membership", "mesh")  # their unit tests cover each other
SWAPS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "==", "&&": "||", "||": "&&", "+": "-", "-": "+",
         "true": "false", "false": "true", "!": ""}
OPERATOR = re.compile(r"(?<= )(?:<=|>=|==|!=|&&|\|\||[<>+-])(?= |$)|!(?=[\w(])|(?<=return )(?:true|false)(?=;)")
COMPILER = "the compiler"  # such a change is no mistake that could be made
HANGS_S = {"unit": 60, "sim": 300}  # of the processor: a program that runs for longer has noticed
STANDS_S = 300  # by the clock: so has a unit test that waits for a lock, as some do at exit when they failed
MEMORY = {"ASAN_OPTIONS": "hard_rss_limit_mb=1000"}  # so has one that takes more


class Mutant(NamedTuple):
    file: str
    line: int
    text: str  # of the whole line, afterwards

    def __str__(self) -> str:
        return f"{self.file}: {self.text.strip()}"


def code_of(line: str) -> str:
    """Without what stands in a comment or a string; its places stay."""
    return re.sub(r'"(?:\\.|[^"\\])*"|/\*.*?(?:\*/|$)', lambda m: "\0" * len(m[0]), line)


def mutants_of(file: str) -> list[Mutant]:
    found = []
    for i, line in enumerate((ROOT / file).read_text().splitlines()):
        if re.match(r"\s*(?:\*|/\*|#|assert\()", line):
            continue
        for m in OPERATOR.finditer(code_of(line)):
            found.append(Mutant(file, i, line[:m.start()] + SWAPS[m[0]] + line[m.end():]))
    return found


def limit(seconds: int) -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def run(argv: list[str], text: str | None = None, kind: str = "sim") -> bool:
    try:
        return subprocess.run(argv, cwd=ROOT, check=False, input=text and text.encode(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              env=os.environ | MEMORY, preexec_fn=lambda: limit(HANGS_S[kind]),
                              timeout=STANDS_S if kind == "unit" else None).returncode == 0
    except subprocess.TimeoutExpired:
        return False


def compiled(text: str) -> bool:
    return run([*COMPILE, "-x", "c", "-c", "-o", str(OBJECT), "-"], text)


def noticed_by(tests: list[str]) -> str | None:
    """The first program that fails with the changed object."""
    for test in tests:
        if not run([COMPILE[0], "-o", str(PROGRAM), str(BUILD / "obj" / test) + ".o", str(OBJECT), *LINK]):
            return COMPILER
        if not run([str(PROGRAM)], kind=test.split("/")[1]):
            return test
    return None


def tests_of(folder: str) -> list[str]:
    return sorted(str(p.relative_to(ROOT).with_suffix("")) for p in (ROOT / folder).glob("*.c"))


def tests_for(file: str, only_units: bool) -> list[str]:
    """Its own ones first, which most often are enough; then those of its folder, then whole clusters."""
    rules = [test for d in CLUSTER for test in tests_of(f"tests/unit/proto/{d}")]
    letters, words = (tests_of(f"tests/unit/proto/{d}") for d in ("messages", "p2pos"))
    sims = ["tests/sim/mixed", *(t for t in tests_of("tests/sim") if t.split("/")[-1] not in ("leases", "messages", "mixed"))]
    if "/lease" in file:
        sims = ["tests/sim/leases"]
    if "/messages/" in file:
        sims = ["tests/sim/messages"]
    units = letters if "/messages/" in file else rules if file.split("/")[1] in CLUSTER else words + rules
    if file.startswith(("proto/lease/", "proto/service/")):
        units = tests_of(f"tests/unit/{pathlib.Path(file).parent}") + units
    own = tuple(test.split("/")[-1] for test in own_tests_of(file))
    units.sort(key=lambda t: not t.split("/")[-1].startswith(own))
    return units + ([] if only_units else sims)


def own_tests_of(file: str) -> list[str]:
    """The unit test that mirrors a source file. The two files of the failure detector share several, and so do
    those of THROUGH_CORE."""
    path = pathlib.Path(file)
    if file in ("proto/liveness/detector.c", "proto/liveness/machine.c"):
        return [test for test in tests_of("tests/unit/proto/liveness") if "/test_detector" in test]
    mirror = f"tests/unit/{path.parent}/test_{path.stem}"
    shared = [f"tests/unit/proto/cluster/test_{name}" for name in THROUGH_CORE.get(file, [])]
    return shared if shared and not (ROOT / f"{mirror}.c").exists() else [mirror, *shared]


def fault_of(file: str, text: str, seeds: str) -> str | None:
    """What mixed.c says of a core with `text` in the place of `file`; None when it finds nothing."""
    test = BUILD / "obj" / "tests" / "sim" / "mixed.o"
    if not compiled(text) or not run([COMPILE[0], "-o", str(PROGRAM), str(test), str(OBJECT), *LINK]):
        return f"{file} does not compile"
    done = subprocess.run([str(PROGRAM)], check=False, capture_output=True, text=True, env=os.environ | {"SEEDS": seeds}, preexec_fn=lambda: limit(HANGS_S["sim"]))
    seed = re.search(r"SEED=(\d+)", done.stderr + done.stdout)
    said = re.search(r"(?:ERROR: |Assertion )(.*)", done.stderr + done.stdout)
    what = said[1] if said else f"ended with {done.returncode}"
    return f"{'seed ' + seed[1] + ', ' if seed else ''}{what}" if done.returncode else None


def find_planted() -> int:
    """Each rule of tests/sim/planted, broken as it says there."""
    missed = 0
    whole = "proto/cluster/state.c"
    if by := fault_of(whole, (ROOT / whole).read_text(), "3"):
        print(f"before anything is broken: {by}")
        return 1
    for name, text in re.findall(r"# (.*)\n(proto/.*\n- .*\n\+ .*)\n", PLANTED.read_text()):
        head, before, after = text.splitlines()
        file, seeds = head.split()
        source = (ROOT / file).read_text()
        if source.count(before[2:]) != 1:
            print(f"{file}: not once in it: {before[2:]}")
            return 1
        by = fault_of(file, source.replace(before[2:], after[2:]), seeds)
        missed += by is None
        print(f"{name}\n    {by or f'NOT found within {seeds} seeds'}", flush=True)
    return 1 if missed else 0


def main() -> int:
    ask = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ask.add_argument("what", nargs="*", default=list(DECIDE), help=f"files, or of {', '.join(DECIDE)}")
    ask.add_argument("--planted", action="store_true", help="the broken rules of tests/sim/planted")
    ask.add_argument("--seed", type=int, default=1)
    ask.add_argument("--count", type=int, default=8, help="of each")
    ask.add_argument("--all", action="store_true", help="every operator of these files")
    ask.add_argument("--unit", action="store_true", help="unit tests only")
    ask.add_argument("--own", action="store_true", help="only the unit test that is named after the file")
    ask.add_argument("--minutes", type=int, default=60, help="ends after so long, whatever is left")
    o = ask.parse_args()
    if o.planted:
        return find_planted()
    same = {line for line in SAME.read_text().splitlines() if line and not line.startswith("#")}
    files = {w: [f"proto/{n}.c" for n in DECIDE[w]] if w in DECIDE else [w] for w in o.what}
    chosen = []
    for of in files.values():
        found = [m for f in of for m in mutants_of(f) if str(m) not in same]
        chosen += found if o.all else random.Random(o.seed).sample(found, min(o.count, len(found)))
    before = {f: (ROOT / f).read_text().splitlines() for of in files.values() for f in of}  # whatever is edited meanwhile
    tests = {f: own_tests_of(f) if o.own else tests_for(f, o.unit) for f in before}
    for first in list(before) if o.own else [of[0] for of in files.values()]:
        by = noticed_by(tests[first]) if compiled("\n".join(before[first]) + "\n") else COMPILER
        if by:
            print(f"{by} fails before anything is changed")
            return 1
    until, done, missed = time.monotonic() + o.minutes * 60, dict.fromkeys(files, 0), dict.fromkeys(files, 0)
    tried = 0
    for m in chosen:
        if time.monotonic() > until:
            print(f"the time is over; {len(chosen) - tried} were not tried")
            break
        tried += 1
        lines = [*before[m.file][:m.line], m.text, *before[m.file][m.line + 1:]]
        if not compiled("\n".join(lines) + "\n"):
            continue
        # The tests of that very file first: most often they are enough.
        by = noticed_by(tests[m.file])
        of = next(w for w, names in files.items() if m.file in names)
        done[of] += by != COMPILER
        missed[of] += by is None
        if by is None:
            print(f"nobody noticed  {m.file}:{m.line + 1}: {m.text.strip()}", flush=True)
    for of in files:
        print(f"{of}: {done[of] - missed[of]} of {done[of]} changes were noticed")
    return 1 if any(missed[of] * 20 > done[of] for of in files) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    finally:
        OBJECT.unlink(missing_ok=True)
        PROGRAM.unlink(missing_ok=True)
