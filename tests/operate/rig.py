"""A real cluster whose parts a test can kill and start again."""
import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("FANMILL_BUILD", ROOT / "build")).resolve()
# It only ends a hang. One command may run thousands of tasks on a busy machine.
PATIENCE_S = 240
SERVERS = ("controller", "ventilator", "sink")


class ClusterTest(unittest.TestCase):
    """Each test has a cluster with one worker. Commands and tasks run in `self.folder`."""
    slots = 2

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        # The test may choose its ports on this address.
        self.head = "127.{}.{}.{}".format(random.randrange(192, 255),
                                          *random.sample(range(1, 255), 2))
        self.env = {"PATH": f"{BUILD}/bin:{os.environ['PATH']}", "HOME": str(self.folder),
                    "FANMILL_KEY": str(self.folder / "key"), "FANMILL_CONTROLLER": self.head,
                    "TSAN_OPTIONS": os.environ.get("TSAN_OPTIONS", "")}
        self.parts = {}
        self.addCleanup(lambda: [self.kill(name) for name in list(self.parts)])
        self.fanmill("keygen", self.folder / "key")
        for role in SERVERS:
            self.start_server(role)
        if self.slots:
            self.start_worker("node1", self.slots)
            # Otherwise the first batch may print that it waits for workers.
            self.until(lambda: re.search("ready .*node1", self.fanmill("status", code=None).stdout))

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

    def start_server(self, role, *options):
        listen = self.head if role == "controller" else f"{self.head}:0"
        self.start(role, f"fanmill-{role}", "--listen", listen, "--durability", "os",
                   "--state", self.folder / "state", *options)

    def start_worker(self, name, slots, *options):
        self.start(name, "fanmill-worker", "--name", name, "--slots", str(slots), *options)

    def restart(self, *roles):
        """Kills these servers with SIGKILL, and starts them again."""
        for role in roles:
            self.kill(role)
        for role in roles:
            self.start_server(role)

    def fanmill(self, *words, code=0, stdin=""):
        """Runs the command, and checks its exit code unless `code` is None."""
        done = subprocess.run(["fanmill", *map(str, words)], env=self.env, cwd=self.folder,
                              input=stdin, capture_output=True, text=True, timeout=PATIENCE_S)
        if code is not None:
            self.assertEqual(done.returncode, code, f"{words}\n{done.stderr}{self.logs()}")
        return done

    def assert_refused(self, code, text, *words):
        done = self.fanmill(*words, code=code)
        self.assertIn(text, done.stderr)
        self.assertEqual((done.stdout, done.stderr.count("\n")), ("", 1), done.stderr)

    def submit(self, *words, stdin=""):
        """Returns the number of the new batch."""
        return int(self.fanmill("submit", *words, stdin=stdin).stdout)

    def objects(self, *words, code=0):
        """Returns the JSON object of each line that the command prints."""
        return [json.loads(line) for line in self.fanmill(*words, code=code).stdout.splitlines()]

    def until(self, condition):
        """Returns the first true result of the function."""
        give_up = time.monotonic() + PATIENCE_S
        while not (result := condition()):
            self.assertLess(time.monotonic(), give_up, self.logs())
            time.sleep(0.02)
        return result

    def logs(self):
        return "".join(f"\n-- {log.name}\n{log.read_text(errors='replace')[-1500:]}"
                       for log in self.folder.glob("*.log"))
