"""The scripts of the quick loop: ./test, .ci/run and their parts. Usage: scripts_test.py BUILD."""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import ROOT

BUILD = pathlib.Path(sys.argv.pop(1))


def run(*command, **variables):
    return subprocess.run(command, capture_output=True, text=True, env=os.environ | variables)


class Scripts(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_wrong_names_get_the_list_of_right_ones(self):
        for script, word, listed in (("test", "sinks", "ventilator"), ("test", "../cli", "sink"),
                                     (".ci/run", "lin", "debian-13")):
            done = run(ROOT / script, word)
            self.assertEqual(done.returncode, 2)
            self.assertRegex(done.stderr, f"(?s)unknown .*'{word}'.*{listed}")

    def test_a_build_without_a_terminal_prints_its_progress(self):
        for code in 0, 1:
            cmake = self.folder / "cmake"
            cmake.write_text(f"#!/bin/sh\necho '[1/9] a\n[2/9] b\nan error'; read _; exit {code}")
            cmake.chmod(0o755)
            script = '. "$0"; progress_period_s=0.05 dir=. log=log PATH=.:$PATH CI=; build'
            with subprocess.Popen(["sh", "-euc", script, ROOT / "build-aux/prepare.sh"], text=True,
                                  cwd=self.folder, stdin=subprocess.PIPE,
                                  stderr=subprocess.PIPE) as build:
                lines = (line for line in build.stderr if "2 of 9" in line)
                for _ in range(2):
                    self.assertRegex(next(lines), r"^fanmill: building: .* \(\d+:\d\d so far\)$")
                rest = build.communicate()[1]
            self.assertEqual((build.returncode, "an error" in rest), (code, code == 1))

    def listed_tests(self):
        # In the build folder itself, ctest would replace the log of the running tests.
        (self.folder / "CTestTestfile.cmake").write_text(f"subdirs([[{BUILD}/tests]])")
        listing = run("ctest", "--test-dir", self.folder, "--show-only=json-v1").stdout
        return json.loads(listing)["tests"]

    def test_ctest_or_a_step_runs_each_file_of_tests(self):
        commands = json.dumps(self.listed_tests())
        patterns = re.findall(r"tests/\S+_test\.\w+", (ROOT / ".ci/run").read_text())
        for file in *ROOT.glob("tests/**/*_test.py"), *ROOT.glob("tests/**/*_test.sh"):
            is_in_ctest = str(file.relative_to(ROOT)) in commands
            self.assertTrue(is_in_ctest or any(map(file.match, patterns)), f"nothing runs {file}")
        for listing in ROOT.glob("tests/*/CMakeLists.txt"):
            words = listing.read_text().replace(")", " ").split()
            for file in listing.parent.glob("**/*_test.cc"):
                self.assertIn(str(file.relative_to(listing.parent)), words)

    def test_each_folder_is_a_part_with_all_of_its_tests(self):
        parts = set()
        for test in self.listed_tests():
            properties = {each["name"]: each["value"] for each in test["properties"]}
            part = pathlib.Path(properties["WORKING_DIRECTORY"]).name
            if part != "tests":
                self.assertIn(f"part-{part}", properties["LABELS"], test["name"])
                parts.add(part)
        self.assertEqual(parts, {file.parent.name for file in ROOT.glob("tests/*/CMakeLists.txt")})

    def test_only_an_unchanged_test_that_has_passed_is_skipped(self):
        test, data = self.folder / "test", self.folder / "data"

        def twice(word="a", skip="1"):
            return [run(ROOT / "build-aux/once.sh", test, word, data, FANMILL_SKIP_PASSED=skip,
                        XDG_CACHE_HOME=str(self.folder)).returncode for _ in range(2)]

        test.write_text('#!/bin/sh\ngrep -q "$@"\n')
        test.chmod(0o755)
        data.write_text("a")
        self.assertEqual(twice(), [0, 77])
        self.assertEqual(twice(skip=""), [0, 0])
        self.assertEqual(twice("b"), [1, 1])
        data.write_text("ab")
        self.assertEqual(twice(), [0, 77])
        test.write_text("#!/bin/sh\nexit 3\n")
        self.assertEqual(twice(), [3, 3])


if __name__ == "__main__":
    harness.main()
