"""Clusters for a client that runs in the process of the test."""
import contextlib
import functools
import logging
import os
import pathlib
import subprocess
import sys
import tempfile
import textwrap
import unittest

import fanmill
from support import harness
from support.cluster import server_command
from support.harness import ROOT

# Tasks import this module too, and do not get the variable FANMILL_BUILD.
BUILD = pathlib.Path(fanmill.__file__).absolute().parents[2]
BIN = BUILD / "bin"
LONG_S = 90
until = functools.partial(harness.until, patience_s=LONG_S)

for name in [name for name in os.environ if name.startswith("FANMILL_")]:
    del os.environ[name]
os.environ["PYTHONPATH"] = f"{BUILD}/python:{ROOT}/tests"
os.environ["PATH"] = f"{BIN}:{os.path.dirname(sys.executable)}:{os.environ['PATH']}"


def run(*command, code=0, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=LONG_S, **options)
    assert done.returncode == code, done
    return done


def text_of(path):
    """Waits until the file has a whole line."""
    until(lambda: path.exists() and path.read_text().endswith("\n"))
    return path.read_text().strip()


def await_servers(cluster):
    for peer in "ventilator", "sink":
        cluster._connection.server_of(peer)


def is_alive(pid):
    return os.path.exists(f"/proc/{pid}")


@contextlib.contextmanager
def on_log(action):
    """Calls the action whenever the client reports that it waits."""
    def notice(_):
        action()
        return False
    log = logging.getLogger("fanmill")
    log.setLevel(logging.INFO)
    log.addFilter(notice)
    try:
        yield
    finally:
        log.removeFilter(notice)


class Parts:
    """A cluster with a key on free ports. A part that starts again gets another port."""

    def __init__(self, folder, *, sink_options=(), has_worker=True):
        self.sink_options, self.has_worker = tuple(sink_options), has_worker
        self.state = folder / "state"
        self.state.mkdir(mode=0o700)
        self.key = self.state / "cluster.key"
        self.address = "127.0.0.1:0"
        self.running = {}
        run("fanmill", "keygen", self.key)

    def __enter__(self):
        self.start("controller", "--address-file", self.state / "address")
        self.address = text_of(self.state / "address")
        for role in ("ventilator", "sink"):
            self.start(role)
        if self.has_worker:
            self.start("worker")
        return self

    def __exit__(self, *_):
        for process in reversed(self.running.values()):
            process.terminate()
            process.wait()

    def start(self, role, *options, prefix=(), name=None, slots=2):
        """A further worker needs a `name`, which kill() takes in place of the role."""
        command = server_command(role, self.address, self.state)
        if role == "worker":
            command = ["fanmill-worker", "--controller", self.address, "--slots", str(slots),
                       "--drain-timeout", "0"]
        if role == "sink":
            options += self.sink_options
        self.running[name or role] = subprocess.Popen(
            [*prefix, *command, "--key", self.key, "--log-level", "error", *options])

    def open_door(self, port="0", prefix=()):
        """Starts the door, which later tickets name. Returns its port."""
        address_file = self.state.parent / "door"
        self.running["door"] = subprocess.Popen(
            [*prefix, "fanmill-relay", "--door", port, "--state", self.state, "--log-level",
             "error", "--address-file", address_file])
        port = text_of(address_file).rpartition(":")[2]
        (self.state / "door").write_text(f"localhost:{port}\n")
        return port

    def kill(self, role):
        self.running[role].kill()
        self.running[role].wait()

    def connect(self):
        return fanmill.connect(self.address, self.key, patience=LONG_S)


class Test(unittest.TestCase):
    """Each test has a folder. The user's own cluster is out of reach."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        os.environ["FANMILL_STATE"] = str(self.folder / "state")

    def script(self, text, name="script.py"):
        (self.folder / name).write_text(textwrap.dedent(text))
        return [sys.executable, self.folder / name]


class LocalTest(Test):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(fanmill.local(2))

    def command(self, verb, *arguments, **options):
        return run("fanmill", verb, "--controller", self.cluster.address, *arguments, **options)
