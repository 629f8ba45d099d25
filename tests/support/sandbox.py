"""A folder, an environment and processes that belong to one test."""
import errno
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from support.harness import BIN, PATIENCE_S, until

# Tasks get the interpreter of the tests. Another python3 may be a slow wrapper, as with pyenv.
PATH = f"{BIN}:{os.path.dirname(sys.executable)}:{os.environ['PATH']}"


def watch_sanitizers(test, folder):
    """Returns the variables that send reports to the folder. The test then fails on any report.

    A report would otherwise hide in the stderr of a daemon, or of a command that is meant to fail.
    """
    def check():
        for report in folder.glob("sanitizer.*"):
            test.fail(report.read_text(errors="replace"))

    test.addCleanup(check)
    return {name: f"{os.environ.get(name, '')} log_path='{folder}/sanitizer'"
            for name in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS")}


def temporary_folder(test):
    """Returns a folder that ends with the test, even if a killed worker adds files as it ends."""
    folder = tempfile.TemporaryDirectory()

    def remove():
        try:
            folder.cleanup()
        except OSError as error:
            if error.errno != errno.ENOTEMPTY:
                raise
            return False
        return True

    test.addCleanup(until, remove, f"a process keeps writing to {folder.name}")
    return pathlib.Path(folder.name)


class SandboxTest(unittest.TestCase):
    """Commands run in `self.folder` with `self.env`. `self.parts` has the processes by name."""

    def setUp(self):
        self.folder = temporary_folder(self)
        self.env = {"PATH": PATH, "HOME": str(self.folder), **watch_sanitizers(self, self.folder)}
        self.parts = {}
        self.addCleanup(lambda: [self.kill(name) for name in list(self.parts)])

    def start(self, name, *argv, **options):
        """Starts a process that ends with the test. By default it writes to NAME.log."""
        with open(self.folder / f"{name}.log", "ab") as log:
            options = {"env": self.env, "cwd": self.folder, "stdin": subprocess.DEVNULL,
                       "stdout": log, "stderr": log, **options}
            self.parts[name] = subprocess.Popen(argv, **options)
        return self.parts[name]

    def kill(self, name):
        with self.parts.pop(name) as part:
            part.kill()

    def fanmill(self, *words, code=0, stdin="", before=(), cwd=None):
        """Runs the command, and checks its exit code unless `code` is None."""
        try:
            done = subprocess.run([*before, "fanmill", *map(str, words)], env=self.env,
                                  cwd=cwd or self.folder, input=stdin, capture_output=True,
                                  text=True, timeout=PATIENCE_S)
        except subprocess.TimeoutExpired as late:
            self.fail(f"{late}\n{late.stdout!r:.2000}\n{late.stderr!r}\n{self.logs()}")
        if code not in (None, done.returncode):
            self.fail(f"{words} exited with {done.returncode}, not {code}\n"
                      f"{done.stdout[-2000:]}{done.stderr}{self.logs()}")
        return done

    def assert_refused(self, code, text, *words):
        done = self.fanmill(*words, code=code)
        self.assertIn(text, done.stderr)
        self.assertEqual((done.stdout, done.stderr.count("\n")), ("", 1), done.stderr)

    def objects(self, *words, code=0):
        """Returns the JSON object of each line that the command prints."""
        return [json.loads(line) for line in self.fanmill(*words, code=code).stdout.splitlines()]

    def until(self, condition):
        """Returns the first true result of the function."""
        return until(condition, self.logs)

    def log(self, name):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def logs(self):
        return "".join(f"\n-- {log.name}\n{log.read_text(errors='replace')[-1500:]}"
                       for log in self.folder.glob("*.log"))
