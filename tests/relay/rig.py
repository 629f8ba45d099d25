"""A real cluster on one loopback address, and relays on others."""
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import time
import unittest

import zmq

BUILD = pathlib.Path(os.environ.get("FANMILL_BUILD", pathlib.Path(__file__).parents[2] / "build"))
sys.path.insert(0, str(BUILD / "python"))
from fanmill import fanmill_pb2 as pb  # noqa: E402

PATIENCE_S = 90
# Distances from a relay's first port.
CONTROL, SIGNAL, RESULTS, FACTS = 0, 1, 2, 5
PORT = 21000


def own_loopback():
    """Returns an address on which this test may choose its ports."""
    return "127.{}.{}.{}".format(random.randrange(192, 255), *random.sample(range(1, 255), 2))


def envelope(role=pb.CLIENT, protocol=1, **body):
    return pb.Envelope(protocol=protocol, role=role, epoch=1, **body).SerializeToString()


class RelayTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {"PATH": f"{BUILD.resolve()}/bin:{os.environ['PATH']}", "HOME": str(self.folder),
                    "TSAN_OPTIONS": os.environ.get("TSAN_OPTIONS", "")}
        self.head, self.gateway = own_loopback(), own_loopback()
        self.key = self.new_key("key")
        self.parts = {}
        self.addCleanup(lambda: [self.kill(name) for name in list(self.parts)])

    def new_key(self, name):
        """Returns the options that pass a new key."""
        subprocess.run(["fanmill", "keygen", self.folder / name], env=self.env, check=True,
                       capture_output=True)
        return ["--key", str(self.folder / name)]

    def machine_of(self, name):
        """Returns the words that run a command on the machine of that part."""
        return []

    def start(self, name, *argv, **options):
        with open(self.folder / f"{name}.log", "ab") as log:
            self.parts[name] = subprocess.Popen(
                [*self.machine_of(name), *argv], env=self.env, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, **options)
        return self.parts[name]

    def kill(self, name):
        part = self.parts.pop(name)
        part.send_signal(signal.SIGKILL)
        part.wait()

    def log(self, name):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def start_role(self, role):
        """The ventilator and the sink get other ports at each start."""
        where = (["--listen", self.head] if role == "controller" else
                 ["--listen", f"{self.head}:0", "--controller", self.head])
        self.start(role, f"fanmill-{role}", *where, "--durability", "os", *self.key,
                   "--state", self.folder / "state")

    def start_relay(self, *more, name="relay", listen=None, to=None, **options):
        listens = self.folder / f"{name}.address"
        listens.unlink(missing_ok=True)
        self.start(name, "fanmill-relay", "--controller", to or self.head, "--name", name,
                   "--listen", listen or self.gateway, "--address-file", listens, *self.key, *more,
                   **options)
        self.until(listens.exists)

    def start_worker(self, name="worker", to=None):
        return self.start(name, "fanmill-worker", "--controller", to or self.gateway,
                          "--name", name, "--slots", "2", *self.key)

    def start_all(self, *relay_options, workers=1):
        for role in ("controller", "ventilator", "sink"):
            self.start_role(role)
        self.start_relay(*relay_options)
        for number in range(1, workers + 1):
            self.start_worker(f"worker-{number}")
        self.until(lambda: sum(member["state"] == "ready" for member in
                               self.status()["members"]) == workers + 2)

    def fanmill(self, verb, *words, to=None, given="", code=0):
        """Runs a command behind the relay, and returns its stdout."""
        done = subprocess.run(
            [*self.machine_of("client"), "fanmill", verb, "--controller", to or self.gateway,
             *self.key, *words],
            env=self.env, input=given, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stdout[-2000:] + done.stderr + self.logs())
        return done.stdout

    def status(self, *batch, to=None):
        return json.loads(self.fanmill("status", "--json", *batch, to=to))

    def submit_echoes(self, tasks, before=":"):
        return self.fanmill("submit", "--array", f"1-{tasks}", "--shell",
                            before + "; echo {}").strip()

    def assert_each_once(self, batch, tasks):
        self.fanmill("wait", batch)
        self.assertEqual(sorted(map(int, self.fanmill("results", batch).split())),
                         list(range(1, tasks + 1)))

    def connect(self, kind, offset, **options):
        """Returns a ZeroMQ socket that is connected to the relay."""
        socket = self.enterContext(zmq.Context.instance().socket(kind))
        for name, value in {"linger": 0, "rcvtimeo": PATIENCE_S * 1000, **options}.items():
            setattr(socket, name, value)
        public, secret = pathlib.Path(self.key[1]).read_bytes().split()
        socket.curve_serverkey = socket.curve_publickey = public
        socket.curve_secretkey = secret
        socket.connect(f"tcp://{self.gateway}:{PORT + offset}")
        return socket

    def relay_files(self):
        return len(os.listdir(f"/proc/{self.parts['relay'].pid}/fd"))

    def logs(self):
        return "".join(f"\n-- {name}\n{self.log(name)[-2000:]}" for name in self.parts)

    def until(self, condition):
        give_up = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > give_up:
                self.fail("timed out" + self.logs())
            time.sleep(0.05)
