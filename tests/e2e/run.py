# SPDX-License-Identifier: Apache-2.0
"""Runs the end-to-end tests, which are unittest modules.

    run.py                      every test_*.py here and in the folders, except those of the web UI
    run.py NAME...              these folders, files, classes or tests, one after the other in this process
    run.py --parallel NAME...   the same, with the classes in parallel (schedule.py)

A NAME can also be a group: @main, @text, @e2e, @web or @faults. The prefix test_ is optional, unless a folder has
the same name: `lease` is the folder, and `test_lease` the file.

A test with the mark @long_test runs only with --long or P2POS_LONG=1, in its --stage, or if NAME is its full name.
"""
import argparse
import os
import pathlib
import signal
import sys
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
# The folders are not packages, so the ID of a test does not depend on its folder.
FOLDERS = sorted({path.parent for path in HERE.glob("*/test_*.py")})
sys.path += [*map(str, FOLDERS), str(HERE.parent / "lib"), str(HERE.parent / "faults")]
sys.dont_write_bytecode = False  # otherwise hundreds of processes may compile the same modules

import excused
import junit
import schedule
from lib.abilities import probe_once, require_started_program
from p2pos import LONG, build_fault_library


def list_modules(*directories):
    return sorted(path.stem for directory in directories for path in directory.glob("test_*.py"))


GROUPS = {
    "@main": ["test_lease", "test_cluster", "test_membership", "test_cli", "test_invite", "test_control",
              "test_service_run.Failover.test_a_dead_application_moves_to_the_highest_priority"],
    "@text": ["test_docs", "test_advice.HintCoverage"],
    "@web": list_modules(HERE / "web"),
    "@e2e": list_modules(HERE, *(folder for folder in FOLDERS if folder.name != "web")),
    "@faults": list_modules(HERE.parent / "faults"),
    **{folder.name: list_modules(folder) for folder in FOLDERS},
}
ALL = ["@e2e", "@faults", "@web"]
# These files have the longest classes. They start first, so that the short ones fill the gaps.
FIRST = ("test_chaos", "test_faults", "test_wire", "test_tiebreaker", "test_advice_explain", "test_service_postgres",
         "test_explain", "test_drill", "test_service_resources", "test_web", "test_update", "test_stored", "test_timeline",
         "test_postgres_takeover")


class Lines(unittest.TextTestResult):
    """Prints one line for each test, and keeps its result."""

    def startTestRun(self):
        self.began = time.monotonic()  # for errors in setUpClass, which come before any startTest
        self.cases = []

    def startTest(self, test):
        self.began = time.monotonic()
        super().startTest(test)

    def report(self, word, test, outcome, detail=""):
        took = time.monotonic() - self.began
        # unittest names a fixture "setUpClass (module.Class)".
        name = test.id() if isinstance(test, unittest.TestCase) else "{1}.{0}".format(*test.id().rstrip(")").split(" ("))
        self.cases.append(junit.Case(name, outcome, took, detail))
        self.stream.writeln(f"{word:7} {took:6.1f} s  {name}{f': {detail}' if outcome == 'skipped' else ''}")
        self.stream.flush()

    def addSuccess(self, test):
        self.report("ok", test, "passed")

    def addSkip(self, test, reason):
        unittest.TestResult.addSkip(self, test, reason)
        self.report("skip", test, "skipped", reason)

    def addFailure(self, test, err):
        unittest.TestResult.addFailure(self, test, err)
        self.report("FAILED", test, "failed", self.failures[-1][1])

    def addError(self, test, err):
        unittest.TestResult.addError(self, test, err)
        self.report("ERROR", test, "failed", self.errors[-1][1])

    def addSubTest(self, test, subtest, err):
        if err:
            self.addFailure(subtest, err)


def flatten(suite):
    for item in suite:
        yield from flatten(item) if isinstance(item, unittest.TestSuite) else [item]


def load_tests_named(names):
    """Returns each test once, also if another file imports its class."""
    loader = unittest.TestLoader()
    suite = loader.loadTestsFromNames([f"test_{n.removeprefix('test_')}" for name in names for n in GROUPS.get(name, [name])])
    if loader.errors:
        sys.exit("\n".join(loader.errors))
    return list({test.id(): test for test in flatten(suite)}.values())


def has_mark(test, mark):
    return hasattr(test, mark) or hasattr(getattr(test, test.id().rpartition(".")[2]), mark)


STAGES = ("text", "e2e", "faults", "web", "timed", "slow-e2e", "slow-web")


def find_stage(test):
    """Returns the stage of tests/run that runs the test. Every test has one."""
    module = test.id().partition(".")[0]
    if has_mark(test, "is_long"):
        return "slow-web" if module in GROUPS["@web"] else "slow-e2e"
    if has_mark(test, "is_timed"):
        return "timed"
    for stage in "text", "faults", "web":
        if any(test.id().startswith(f"{name}.") for name in GROUPS[f"@{stage}"]):
            return stage
    return "e2e"


def select_tests(args):
    if args.stage:
        return [test for test in load_tests_named(args.names or ALL) if find_stage(test) == args.stage]
    tests = load_tests_named(args.names or ["@e2e"])
    if args.long or LONG:
        return tests
    named = {f"test_{name.removeprefix('test_')}" for name in args.names}
    selected = [test for test in tests if test.id() in named or not has_mark(test, "is_long")]
    if len(selected) < len(tests):
        print(f"{len(tests) - len(selected)} long tests are left out; --long adds them", flush=True)
    return selected


def download_for(tests):
    """Calls `download_files` of each class that has one, because a class in a parallel run has no network."""
    for download in dict.fromkeys(test.download_files for test in tests if hasattr(test, "download_files")):
        download()


def refuse_skips(tests):
    """Ends a strict run before it begins if a decorator skips a test, as for a missing program."""
    reasons = {test.id(): getattr(marked, "__unittest_skip_why__", "") for test in tests
               for marked in (getattr(test, test.id().rpartition(".")[2]), test) if getattr(marked, "__unittest_skip__", False)}
    if names := excused.find_unexcused(reasons):
        sys.exit("\n".join([*(f"{name}: {reasons[name]}" for name in names), f"For each of these, {excused.ADVICE}."]))


def make_jobs(tests, env):
    classes = {}
    for test in sorted(tests, key=lambda test: (*FIRST, test.__module__).index(test.__module__)):
        classes.setdefault(test.id().rpartition(".")[0], []).append(test.id())
    return [schedule.Job(name, ids, env) for name, ids in classes.items()]


def complete_results(cases, names):
    """Gives each test a result of its own: a fixture that skips stands for its tests, and any other test has failed."""
    fixtures = {case.name.rpartition(".")[0]: case for case in cases if case.name.endswith((".setUpClass", ".setUpModule"))}
    completed = [case for case in cases if case not in fixtures.values() or case.outcome != "skipped"]
    reported = {case.name.partition(" ")[0] for case in cases}  # a subtest has a suffix
    for name in names:
        fixture = fixtures.get(name.rpartition(".")[0]) or fixtures.get(name.partition(".")[0])
        if fixture and fixture.outcome == "skipped":
            completed.append(fixture._replace(name=name))
        elif not fixture and name not in reported:
            print(f"FAILED  {name} has no result")
            completed.append(junit.Case(name, "failed", 0, "it has no result"))
    return completed


def run_here(tests):
    names = [test.id() for test in tests]
    sys.addaudithook(require_started_program)
    result = unittest.TextTestRunner(stream=sys.stdout, resultclass=Lines, verbosity=0).run(unittest.TestSuite(tests))
    result.cases = complete_results(result.cases, names)
    modules = {}
    for case in result.cases:
        module, _, name = case.name.partition(".")
        modules.setdefault(module, []).append(case._replace(name=name))
    for module, cases in modules.items():
        junit.write(module, cases)
    failures = [case for case in result.cases if case.outcome == "failed"]
    if len(failures) > 1:  # it often causes the others, and CI keeps only the end of the output
        print(f"The first failure again: {failures[0].name}\n{failures[0].detail}")
    print(junit.format_totals(result.cases))
    return 0 if result.cases and result.wasSuccessful() and not failures else 1


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--parallel", "--files", action="store_true", help="run the classes in parallel, timed tests last")
    parser.add_argument("--stage", choices=STAGES, help="select the tests of this stage of tests/run")
    parser.add_argument("--long", action="store_true", help="also run the tests with the mark @long_test")
    parser.add_argument("--download", action="store_true", help="only download what the tests need")
    parser.add_argument("--list", action="store_true", help="only print every test with its stage")
    args = parser.parse_args()
    # Tests send these signals, and a runner that was started in the background would pass on that they are ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)

    if args.list:
        return print(*(f"{test.id()} {find_stage(test)}" for test in load_tests_named(args.names or ALL)), sep="\n")
    if args.download:
        return download_for(select_tests(args))
    is_parallel = args.parallel or not args.names
    if is_parallel:
        build_fault_library()
    probe_once()
    env = dict(os.environ)  # before a test file can change it
    tests = select_tests(args)
    if is_parallel:
        refuse_skips(tests)
    download_for(tests)
    if not is_parallel:
        return run_here(tests)
    return schedule.run_all(make_jobs([test for test in tests if not has_mark(test, "is_timed")], env),
                            make_jobs([test for test in tests if has_mark(test, "is_timed")], env))


if __name__ == "__main__":
    sys.exit(main())
