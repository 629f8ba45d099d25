"""A real cluster with a key, and `fanmill dashboard` beside it."""
import http.client
import json
import os
import pathlib
import random
import select
import subprocess
import tempfile
import time
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("FANMILL_BUILD", ROOT / "build")).resolve()
PATIENCE_S = 90
HOSTILE = "</script><img src=x onerror=document.title=1>\"'\\\u202e" + "W" * 150
# Task 1 runs until the test ends, tasks 2 and 3 fail, and the others succeed.
SCRIPT = 'case {} in 1) sleep 600;; 2|3) echo "$LINE" >&2; exit 3;; esac'


class DashboardTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        # The test may choose its ports on this address.
        self.head = "127.{}.{}.{}".format(random.randrange(192, 255),
                                          *random.sample(range(1, 255), 2))
        self.env = {"PATH": f"{BUILD}/bin:{os.environ['PATH']}", "HOME": str(self.folder),
                    "TSAN_OPTIONS": os.environ.get("TSAN_OPTIONS", ""),
                    "FANMILL_KEY": str(self.folder / "key"), "FANMILL_CONTROLLER": self.head}
        self.parts = {}
        self.addCleanup(lambda: [self.kill(name) for name in list(self.parts)])
        self.fanmill("keygen", self.folder / "key")

    def start(self, name, *argv, stdout=None):
        with open(self.folder / f"{name}.log", "ab") as log:
            self.parts[name] = subprocess.Popen(argv, env=self.env, stdin=subprocess.DEVNULL,
                                                stdout=stdout or log, stderr=log)
        return self.parts[name]

    def kill(self, name):
        with self.parts.pop(name) as part:
            part.kill()

    def start_role(self, role, state="state"):
        """The ventilator and the sink get other ports at each start."""
        listen = self.head if role == "controller" else f"{self.head}:0"
        self.start(role, f"fanmill-{role}", "--listen", listen, "--durability", "os",
                   "--state", self.folder / state)

    def start_cluster(self, worker="node1", state="state"):
        for role in ("controller", "ventilator", "sink"):
            self.start_role(role, state)
        self.start("worker", "fanmill-worker", "--name", worker, "--slots", "3")

    def start_dashboard(self, *options):
        out = self.start("dashboard", "fanmill", "dashboard", "--port", "0", *options,
                         stdout=subprocess.PIPE).stdout
        self.assertTrue(select.select([out], [], [], PATIENCE_S)[0], self.logs())
        self.address = out.readline().decode().strip()
        self.assertRegex(self.address, r"^http://127\.0\.0\.1:\d+/#[0-9a-f]{32}$", self.logs())
        parts = urllib.parse.urlsplit(self.address)
        self.port, self.key = parts.port, parts.fragment

    def fanmill(self, *words, code=0):
        done = subprocess.run(["fanmill", *words], env=self.env, input="", capture_output=True,
                              text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr + self.logs())
        return done

    def submit(self, name="photos", line="bad input"):
        """Submits 20 tasks of SCRIPT, and returns the state when only task 1 is left."""
        self.until(lambda state: not state["outages"])
        self.fanmill("submit", "--name", name, "--array", "1-20", "--retries", "0", "--cwd", "/",
                     "--env", "LINE=" + line, "--shell", SCRIPT)
        return self.until(lambda state: state["failed_attempts"] == 2 and state["busy"] == 1 and
                          any(batch["ok"] == 17 and batch["failed"] == 2 and "eta" in batch
                              for batch in state["batches"]))

    def request(self, path, method="GET", headers=None, body=None):
        """Returns the reply and its text. Without other headers, the request has the key."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            key = {"Authorization": "Bearer " + self.key}
            connection.request(method, path, body, key if headers is None else headers)
            reply = connection.getresponse()
            return reply, reply.read().decode()
        finally:
            connection.close()

    def until(self, condition):
        """Returns the first state that meets the condition."""
        give_up = time.monotonic() + PATIENCE_S
        while not condition(state := json.loads(self.request("/state")[1])):
            self.assertLess(time.monotonic(), give_up, f"{state}{self.logs()}")
            time.sleep(0.1)
        return state

    def logs(self):
        return "".join(f"\n-- {log.name}\n{log.read_text(errors='replace')[-1500:]}"
                       for log in self.folder.glob("*.log"))
