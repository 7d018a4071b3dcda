# SPDX-License-Identifier: Apache-2.0
"""Every test has a stage, every stage has a tier, and the gate repeats the stages that a change can affect."""
import ast
import collections
import fnmatch
import pathlib
import sys
import tempfile
import unittest

import excused
from lib.abilities import needs_programs
from p2pos import ROOT, run


def run_stages(script: str) -> list[str]:
    return run(["bash", "-ec", f"cd '{ROOT}'; . tests/lib/stages.bash; {script}"]).out.split()


class Selection(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        lines = run([sys.executable, ROOT / "tests/e2e/run.py", "--list"]).out.splitlines()
        cls.stage_of = dict(line.split() for line in lines)

    def test_the_runner_finds_every_test_function_in_the_tree(self):
        """It would miss a file in a deeper folder, a class that is no TestCase, and the first of two equal names."""
        found = {name.rpartition(".")[2] for name in self.stage_of}
        for path in run([ROOT / "tests/lint/sources.sh", "tests/e2e/*.py", "tests/faults/*.py"]).out.split():
            tree = ast.parse((ROOT / path).read_text())
            for scope in tree, *(node for node in tree.body if isinstance(node, ast.ClassDef)):
                names = [node.name for node in scope.body if isinstance(node, ast.FunctionDef | ast.ClassDef)]
                self.assertEqual([name for name, count in collections.Counter(names).items() if count > 1], [], path)
                self.assertEqual([name for name in names if name.startswith("test_") and name not in found], [], path)

    def test_ci_or_the_gate_runs_every_stage_that_is_not_excused(self):
        functions = run_stages("compgen -A function stage_")
        tiers = run_stages("echo download named $BY_NAME $QUICK $SYSTEM $RELEASE $LONG")
        self.assertEqual({name.removeprefix("stage_").replace("_", "-") for name in functions}, set(tiers))
        self.assertLessEqual(set(self.stage_of.values()), set(run_stages("echo $SYSTEM $RELEASE")))

    def test_every_excuse_is_for_a_test_and_a_stage_that_exist(self):
        stages = run_stages("echo gate $QUICK $SYSTEM $RELEASE $LONG")
        for entry in excused.read():
            self.assertLessEqual(set(entry.stages), set(stages), entry)
            if entry.pattern.startswith("test_"):
                self.assertTrue(fnmatch.filter(self.stage_of, entry.pattern), entry)


@needs_programs("git")
class Gate(unittest.TestCase):
    """The table in "The release gate" of docs/internals/testing.md."""

    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-gate-")))
        self.shell(f"""cd '{ROOT}'
            tests/lint/sources.sh 'tests/e2e/*' 'tests/lib/*sh' 'tests/unit/cli/*' tests/excused.txt |
                xargs cp --parents -t '{self.tree}'
            cd '{self.tree}' && git init -q""")
        self.commit("README.md")

    def shell(self, script: str) -> list[str]:
        return run(["bash", "-ec", f"cd '{self.tree}'; {script}"]).out.split()

    def commit(self, path: str) -> None:
        self.shell(f"mkdir -p $(dirname {path}) && echo >>{path} && git add -A && "
                   "git -c user.name=test -c user.email=test@localhost commit -q --no-gpg-sign -m test")

    def list_repeated(self, path: str) -> set[str]:
        self.commit(path)
        return set(self.shell("""contains() { [[ " $1 " == *" $2 "* ]]; }
            . tests/lib/stages.bash; . tests/lib/gate.bash
            gate_dir=.git/gate gate_commit=HEAD
            for stage in ${RELEASE#build}; do
              mkdir -p $gate_dir/$stage && echo HEAD~ >$gate_dir/$stage/commit
              is_pass_valid $stage || echo $stage
            done"""))

    def test_a_change_repeats_only_the_stages_that_it_can_affect(self):
        packages = {"full-deb", "debian-13", "release-build", "release-files"}
        self.assertEqual(self.list_repeated("web/built/index.html"), {*packages, "slow-web"})
        self.assertEqual(self.list_repeated("docs/concepts/availability.md"), {*packages, "fresh-booted"})
        self.assertEqual(self.list_repeated("docs/guides/provisioning.md"), {*packages, "fresh-booted", "guides"})
        self.assertEqual(self.list_repeated("proto/lease/leases.c"), set(run_stages("echo $RELEASE")) - {"build", "model", "large-model"})
