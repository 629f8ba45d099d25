"""Each program either works at its limit of open files, or names that limit and the cure. R280"""
import contextlib
import socket
import subprocess
import sys
from collections.abc import Iterator

import zmq

from support import harness
from support.cluster import SERVERS, ClusterTest, own_loopback, server_command
from support.harness import BUILD, PATIENCE_S

LIMIT = 160
PORTS = {"controller": 21000, "ventilator": 21006, "sink": 21005}
# Its outputs need a new file of the ledger.
GATED = "touch began; until [ -e go ]; do sleep 0.05; done; seq {}"
NUMBERS = "".join(f"{number}\n" for number in range(1, 100_001))


def within(limit: int | str) -> list[str]:
    return ["prlimit", f"--nofile={limit}"]


def first_bytes(host: str, port: int) -> bytes:
    with socket.create_connection((host, port), PATIENCE_S) as connection:
        return connection.recv(5)


class OpenFilesTest(ClusterTest):
    servers = ()
    slots = 0

    def start_cluster(self) -> None:
        for role in SERVERS:
            self.start(role, *within(LIMIT), f"fanmill-{role}", "--listen", self.head,
                       "--durability", "os", "--state", self.folder / "state")
        self.start_worker("node1", 1)
        self.await_worker("node1")

    @contextlib.contextmanager
    def crowd(self, *endpoints: str) -> Iterator[None]:
        """Connects more idle clients to each endpoint than its process can take."""
        public, secret = (self.folder / "key").read_bytes().split()
        with zmq.Context() as context, context.socket(zmq.ROUTER) as clients:
            clients.linger, clients.reconnect_ivl = 0, 1000
            clients.curve_publickey = clients.curve_serverkey = public
            clients.curve_secretkey = secret
            for endpoint in endpoints * LIMIT:  # Unlike a DEALER, it connects once for each call.
                clients.connect(endpoint)
            yield

    def await_full(self, role: str) -> None:
        self.until(lambda: f"limit of {LIMIT} open files; end some clients" in self.log(role)
                   or self.parts[role].poll() is not None)
        self.assertIsNone(self.parts[role].poll(), self.logs())

    def test_full_servers_finish_their_work_and_admit_a_waiting_worker_later(self) -> None:
        self.start_cluster()
        self.submit("--shell", GATED, ":::", 100_000)
        self.until((self.folder / "began").exists)
        with self.crowd(*(f"tcp://{self.head}:{port}" for port in PORTS.values())):
            for role, port in PORTS.items():
                self.await_full(role)
                self.until(lambda port=port: first_bytes(self.head, port) == b"\xfffull")
            self.until(lambda: "ulimit -Hn" in self.fanmill("doctor", code=1).stdout)
            (self.folder / "go").touch()
            self.until((self.folder / "state/sink/ledger.db-large/000001").exists)
            self.start_worker("node2", 1)
            self.until(lambda: "controller at" in (text := self.fanmill("list", code=None).stderr)
                       and "is full" in text)
        self.await_worker("node2")
        self.fanmill("wait", 1)
        self.assertTrue(self.fanmill("results", 1).stdout == NUMBERS)
        self.fanmill("verify", "--state", "state")

    def test_a_full_unix_socket_does_not_abort_its_server(self) -> None:
        self.env["FANMILL_CONTROLLER"] = address = f"ipc://{self.folder}/control"
        self.start("controller", *within(LIMIT), *server_command("controller", address, "state"))
        self.until(lambda: "event=started" in self.log("controller"))
        with self.crowd(address):
            self.await_full("controller")
        self.until(lambda: self.fanmill("status", code=None).returncode == 0)

    def test_a_full_relay_names_the_cause(self) -> None:
        self.start_cluster()
        self.start("relay", *within(256), "fanmill-relay", "--listen", relay := own_loopback())
        self.until(lambda: "event=connected" in self.log("relay"))
        with self.crowd(f"tcp://{relay}:21000"):
            self.until(lambda: "is full" in self.fanmill("doctor", "--controller", relay,
                                                         code=None).stdout)

    def test_a_full_door_names_the_cause_and_recovers(self) -> None:
        self.start_cluster()
        self.start("door", *within(64), "fanmill-relay", "--door", "0", "--state", "state",
                   "--address-file", "port")
        self.until((self.folder / "port").exists)
        port = int((self.folder / "port").read_text().rpartition(":")[2])
        (self.folder / "door").write_text(f"{self.head}:{port}")
        (ticket := self.folder / "ticket").touch(0o600)
        ticket.write_text(self.fanmill("invite", "guest").stdout)
        self.submit("--hold", "true", ":::", 1)
        own = ["env", f"FANMILL_CONTROLLER={self.head}", f"FANMILL_KEY={self.folder}/key"]
        del self.env["FANMILL_CONTROLLER"]
        self.env["FANMILL_KEY"] = str(ticket)
        waiters: list[str] = []

        def start_waiter() -> None:
            waiters.append(f"wait{len(waiters)}")
            self.start(waiters[-1], "fanmill", "wait", "1")

        def advice(*before: str) -> str:
            start_waiter()  # Refused commands give up, and leave room.
            with contextlib.ExitStack() as idle:
                for _ in range(6):
                    idle.enter_context(socket.create_connection((self.head, port)))
                return self.fanmill("doctor", before=before, code=None).stdout

        for _ in range(15):
            start_waiter()
        self.until(lambda: "end some clients" in advice())
        self.until(lambda: f"the door {self.head}:{port} is full" in advice(*own))
        self.assertIn("its maximum; raise ulimit -n", self.log("door"))
        for name in waiters:
            self.kill(name)
        self.until(lambda: self.fanmill("list", code=None).returncode == 0)

    def test_a_program_with_too_low_a_limit_refuses_to_start(self) -> None:
        self.env["FANMILL_CACHE"] = str(self.folder / "cache")
        up = ["fanmill", "up", "--port", "0", "--state", "own", "--slots", "1", "--workers"]
        self.addCleanup(self.fanmill, "down", "--now", "--state", "own", code=None)
        for limit, words in (
                (128, server_command("ventilator", self.head, "state")),
                (24, server_command("sink", self.head, "state")),
                (24, ["fanmill-worker"]), (128, ["fanmill-worker"]),
                (128, [*up, "0"]), (LIMIT, [*up, "9"]),
                (24, ["fanmill", "run", "true", ":::", "1"]),
                (64, ["fanmill", "submit", "true", ":::", "1"])):
            with self.subTest(limit=limit, words=words):
                done = subprocess.run([*within(limit), *words], env=self.env, cwd=self.folder,
                                      capture_output=True, text=True, timeout=PATIENCE_S)
                self.assertEqual(done.returncode, 5, done.stderr)
                self.assertRegex(done.stderr, f"limit of {limit} open files is too low.*ulimit -Hn")

    def test_a_command_raises_its_soft_limit_and_the_library_reports_it(self) -> None:
        self.start_cluster()
        self.fanmill("submit", "--wait", "--return", "a", "touch", ":::", "a", before=within("24:"))
        done = subprocess.run(
            [sys.executable, "-c", "import fanmill, resource; connect = fanmill.connect\n"
             "resource.setrlimit(resource.RLIMIT_NOFILE, (7, 7)); connect()"],
            env={**self.env, "PYTHONPATH": str(BUILD / "python")}, capture_output=True, text=True,
            timeout=PATIENCE_S)
        self.assertIn("ulimit -n", done.stderr)


if __name__ == "__main__":
    harness.main()
