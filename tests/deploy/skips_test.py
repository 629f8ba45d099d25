"""./test prints each kind of skip, and .ci/run fails on those that its list does not allow.

The real scripts run in a small project. Usage: skips_test.py SKIP_SAMPLES
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import ROOT

SAMPLES = os.path.abspath(sys.argv[1])
COPIED = ("test", ".ci/run", "CMakePresets.json", "build-aux/prepare.sh", "build-aux/skips.py",
          "tests/run", "tests/support/__init__.py", "tests/support/harness.py")
PYTHON = """
import unittest
from support import harness
class Parts(unittest.TestCase):
    @unittest.skip("a decorator's")
    def test_a(self): pass
    def test_b(self):
        with self.subTest(): self.skipTest("a\\nsubtest")
    def test_c(self): harness.report_skip("a branch")
class Whole(Parts):
    @classmethod
    def setUpClass(cls): raise unittest.SkipTest("a class")
harness.main()
"""
# Each test has a script, and the reasons that ./test has to print.
TESTS = {
    "passes": ("echo 3 tasks skipped: none", []),
    "python": ("../tests/run ../tests/sample.py",
               ["a decorator's", "a subtest", "a branch", "a class"]),
    "google": (f"'{SAMPLES}'", ["a reason", "no reason given", "1 DISABLED TEST"]),
    "part": (r"seq 99999; printf '\377\1\n'; echo 'skipped: <late>' >&2; seq 999", ["<late>"]),
    "whole": ("echo skipped: no tool; exit 77", ["no tool"]),
    "silent": ("exit 77", ["no reason given"]),
    "disabled": ("exit 1", ["no reason given"]),
}


class Skips(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in COPIED:
            shutil.copy(ROOT / name, self.write(name, ""))
        for name in "promtool", "snakemake":
            self.write(f"build-tools/usr/bin/{name}", "")
        self.write(".ci/allowed-skips", "# A comment (\n\n")

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def ci(self, *steps, code):
        done = subprocess.run([self.root / ".ci/run", *steps], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT,
                              env=os.environ | {"FANMILL_SKIP_PACKAGES": "1"})
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def refused(self, step):
        return re.findall("^not allowed: (.*)", self.ci(step, "skips", code=1), re.M)

    def test_each_kind_of_skip_is_printed_and_refused(self):
        self.write("tests/sample.py", PYTHON)
        self.write("CMakeLists.txt", "\n".join([
            "cmake_minimum_required(VERSION 3.25)", "project(Sample NONE)", "enable_testing()",
            *(f"add_test(NAME {name} COMMAND sh {self.write(name, script)})"
              for name, (script, _) in TESTS.items()),
            "set_tests_properties(whole silent PROPERTIES SKIP_RETURN_CODE 77)",
            "set_tests_properties(disabled PROPERTIES DISABLED ON)"]))
        skips = [f"{name}: {reason}" for name, (_, reasons) in TESTS.items() for reason in reasons]
        self.assertCountEqual(re.findall("^skipped: (.*)", self.ci("test", code=0), re.M), skips)
        self.assertCountEqual(self.refused("test"), [f"test: {skip}" for skip in skips])

    def test_the_list_allows_only_a_whole_reason_in_its_step(self):
        self.write("build-aux/lint.sh", "#!/bin/sh\necho skipped: no a; echo skipped: no ab >&2")
        self.write(".ci/allowed-skips", "lint: no a\nlint-all: no (a|ab)\n")
        self.assertEqual(self.refused("lint"), ["lint: no ab"])
        self.ci("lint-all", "skips", code=0)
        self.write(".ci/allowed-skips", "lint: (\n")
        self.ci("lint", "skips", code=1)

    def test_a_step_may_pass_skip_or_fail(self):
        self.write("build-aux/lint.sh", "#!/bin/sh\nexit 0")
        self.assertRegex(self.ci("lint", "skips", code=0), "ok +lint")
        self.write("build-aux/lint.sh", "#!/bin/sh\nexit 77")
        self.assertRegex(self.ci("lint", code=0), "skipped +lint")
        self.assertEqual(self.refused("lint"), ["lint: the whole step was skipped"])
        self.write("build-aux/lint.sh", "#!/bin/sh\necho skipped: a part; exit 3")
        self.assertRegex(self.ci("lint", code=3), "FAILED +lint")

    def test_the_full_run_ends_with_the_check(self):
        self.assertRegex(self.ci("--help", code=0), r"\nskips .*\n$")


if __name__ == "__main__":
    harness.main(own_arguments=1)
