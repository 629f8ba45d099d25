"""A real cluster on one loopback address, and relays on others."""
import json
import os
import pathlib

import zmq
from fanmill import fanmill_pb2 as pb
from support.cluster import SERVERS, own_loopback, server_command
from support.harness import PATIENCE_S
from support.sandbox import SandboxTest

# Distances from a relay's first port.
CONTROL, SIGNAL, RESULTS, FACTS = 0, 1, 2, 5
PORT = 21000


def envelope(role=pb.CLIENT, protocol=1, **body):
    return pb.Envelope(protocol=protocol, role=role, epoch=1, **body).SerializeToString()


class RelayTest(SandboxTest):
    def setUp(self):
        super().setUp()
        self.head, self.gateway = own_loopback(), own_loopback()
        self.key = self.new_key("key")

    def new_key(self, name):
        """Returns the options that pass a new key."""
        super().fanmill("keygen", self.folder / name)
        return ["--key", str(self.folder / name)]

    @property
    def part_key(self):
        """The options of `self.key` for a daemon, which goes without a key only on request."""
        return self.key if "--key" in self.key else ["--no-key", *self.key]

    def machine_of(self, name):
        """Returns the words that run a command on the machine of that part."""
        return []

    def start(self, name, *argv, **options):
        return super().start(name, *self.machine_of(name), *argv, **options)

    def start_server(self, role):
        self.start(role, *server_command(role, self.head, self.folder / "state"), *self.part_key)

    def start_relay(self, *more, name="relay", listen=None, to=None, **options):
        listens = self.folder / f"{name}.address"
        listens.unlink(missing_ok=True)
        self.start(name, "fanmill-relay", "--controller", to or self.head, "--name", name,
                   "--listen", listen or self.gateway, "--address-file", listens, *self.part_key,
                   *more, **options)
        self.until(listens.exists)

    def start_worker(self, name="worker", to=None):
        return self.start(name, "fanmill-worker", "--controller", to or self.gateway,
                          "--name", name, "--slots", "2", *self.part_key)

    def start_all(self, *relay_options, workers=1):
        for role in SERVERS:
            self.start_server(role)
        self.start_relay(*relay_options)
        for number in range(1, workers + 1):
            self.start_worker(f"worker-{number}")
        self.until(lambda: sum(member["state"] == "ready" for member in
                               self.status()["members"]) == workers + 2)

    def fanmill(self, verb, *words, to=None, given="", code=0):
        """Runs a command behind the relay, and returns its stdout."""
        return super().fanmill(verb, "--controller", to or self.gateway, *self.key, *words,
                               code=code, stdin=given, before=self.machine_of("client")).stdout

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
