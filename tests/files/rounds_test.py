"""The tasks that fanmill continue repeats: their numbers, their files and their limits."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import BIN

FANMILL = str(BIN / "fanmill")
NUMBERED = "[ -e {} ] && echo {} {#} $FANMILL_TASK_ID"


class Rounds(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def fanmill(self, *words, code=0):
        env = dict(os.environ, XDG_STATE_HOME=str(self.folder),
                   FANMILL_CACHE=str(self.folder / "cache"))
        done = subprocess.run([FANMILL, *words], capture_output=True, text=True, timeout=60,
                              stdin=subprocess.DEVNULL, cwd=self.folder, env=env)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def create(self, *names):
        for name in names:
            (self.folder / name).write_text(name)

    def read(self, pattern):
        return {path.name: path.read_text() for path in self.folder.glob(pattern)}

    def test_a_task_keeps_its_number_in_each_round(self):
        self.create("a")
        self.fanmill("run", "-k", "--joblog=log", "--results=out", "--shell", NUMBERED, ":::",
                     *"abcd", code=1)
        self.create("b", "d")
        second = self.fanmill("continue", "--failed", code=1)
        self.assertEqual(second.stdout, "b 2 2\nd 4 4\n")
        self.assertRegex(second.stderr, "task 3: .*\n.*echo c 3 ")
        self.create("c")
        self.assertEqual(self.fanmill("continue", "--failed", "--all-output").stdout,
                         "a 1 1\nb 2 2\nd 4 4\nc 3 3\n")
        self.assertEqual(self.read("out/*/*3.out"), {"000003.out": "c 3 3\n"})
        self.assertRegex(self.read("log")["log"].splitlines()[-1], "^3\t.*echo c 3 ")

    def test_a_run_of_an_older_version_counts_from_1_again(self):
        self.create("a")
        self.fanmill("run", "--joblog=log", "--shell", NUMBERED, ":::", "a", "b", code=1)
        facts, = self.folder.rglob("run.json")
        facts.write_text(json.dumps({**json.loads(facts.read_text()), "input_rules": 3}))
        self.create("b")
        again = self.fanmill("continue", "--failed")
        self.assertEqual(again.stdout, "b 1 1\n")
        self.assertIn("count from 1 again", again.stderr)
        self.assertRegex(self.read("log")["log"].splitlines()[-1], "^2\t.*echo b 1 ")

    def test_a_task_keeps_its_files_and_replaces_none_of_an_earlier_round(self):
        self.create("in1")
        self.fanmill("run", "--send=in{#}", "--return={#}.out", "--return=all.out", "--shell",
                     "tee all.out < in{} > {#}.out", ":::", "1", "2", code=1)
        self.create("in2")
        self.assertIn("tasks 1 and 2", self.fanmill("continue", "--failed", code=1).stderr)
        self.assertEqual(self.read("*.out*"), {"1.out": "in1", "2.out": "in2", "all.out": "in1",
                                               "all.out.task-2": "in2"})

    def test_the_advice_raises_the_memory(self):
        script = "import os, time\nb = b'x' * (110 << 20)\nos.path.exists('go') or time.sleep(50)"
        first = self.fanmill("run", "--memory=100M", sys.executable, "-c", ":::", script, code=1)
        self.assertIn("fanmill continue 1 --failed --memory 200M\n", first.stderr)
        self.fanmill("continue", "--failed", "--memory=1000T", code=2)
        second = self.fanmill("continue", "--failed", "--memory=200M", "--timeout=1s", code=1)
        self.assertIn("fanmill continue 1 --failed --timeout 2s\n", second.stderr)
        self.create("go")
        self.fanmill("continue", "--failed", "--timeout=1m")

    def test_a_new_limit_applies_to_the_remaining_tasks_and_to_later_rounds(self):
        self.fanmill("run", "-j1", "--halt=now,fail=1", "sleep", ":::", "x", "600", code=3)
        self.assertIn("--timeout 200ms", self.fanmill("continue", "--timeout=0.1", code=3).stderr)
        self.fanmill("continue", "--failed", "-j1", code=3)
        self.assertIn("--timeout 200ms", self.fanmill("continue", code=3).stderr)


if __name__ == "__main__":
    harness.main()
