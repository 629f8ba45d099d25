"""Older parts in a real cluster. A proxy lowers the revision in the greetings of a part."""
import contextlib
import fcntl
import os
import pathlib
import re
import signal
import sys
import threading
from collections.abc import Callable

import zmq

import driver_rig
import fleet_rig
from fanmill import fanmill_pb2 as pb
from fanmill._connection import REVISION
from support import harness
from support.cluster import ClusterTest, server_command
from support.harness import PATIENCE_S, ROOT

LIMITS = (ROOT / "lib/core/limits.h").read_text()
LOWEST = int(re.findall(r"kRevisionMin = (\d+)", LIMITS)[0])
OLD_VERSION = "0.0.7"
PYTHON_CLIENT = """
import fanmill, sys
with fanmill.connect() as cluster:
    print(*(each.decode() for each in cluster.map(fanmill.Command("echo"), ["a"])), end="")
"""
Opener = Callable[[int], zmq.Socket]


def open_socket(context: zmq.Context, key_file: pathlib.Path, kind: int) -> zmq.Socket:
    socket = context.socket(kind)
    socket.linger = 0
    socket.curve_publickey, socket.curve_secretkey = key = key_file.read_bytes().split()
    if kind == zmq.ROUTER:
        socket.curve_server = True
    else:
        socket.curve_serverkey = key[0]
    return socket


def in_thread(test: ClusterTest, serve: Callable[[Opener, threading.Event], None],
              key_file: pathlib.Path) -> None:
    """Runs the function until the test ends, which sets the event."""
    def run() -> None:
        with zmq.Context() as context, contextlib.ExitStack() as sockets:
            serve(lambda kind: sockets.enter_context(open_socket(context, key_file, kind)), stop)

    stop, thread = threading.Event(), threading.Thread(target=run)
    thread.start()
    test.addCleanup(thread.join)
    test.addCleanup(stop.set)


class Disguise:
    """A part that uses `address` as its controller has the revision `revision`."""

    def __init__(self, test: ClusterTest, revision: int) -> None:
        self.revision = revision
        self.reaches_ventilator = True  # The revision is also lowered in LeaseHello.
        self.address = f"{test.head}:22000"
        self.adopted = 0  # the chunks that the ventilator has left with the worker
        self._fronts = [f"tcp://{self.address}", f"tcp://{test.head}:22001"]
        self._backs = [f"tcp://{test.head}:21000", ""]  # the controller, and the lease port
        in_thread(test, self._pass_on, test.folder / "key")

    def _pass_on(self, opener: Opener, stop: threading.Event) -> None:
        fronts = [opener(zmq.ROUTER) for _ in self._fronts]
        for front, endpoint in zip(fronts, self._fronts):
            front.bind(endpoint)
        backs: dict[tuple[int, bytes, str], zmq.Socket] = {}
        while not stop.is_set():
            ready = zmq.select([*fronts, *backs.values()], [], [], 0.05)[0]
            for (channel, peer, _), back in backs.items():
                if back in ready:
                    fronts[channel].send_multipart([peer, self._rewrite(back.recv())])
            for channel, front in enumerate(fronts):
                if front in ready:
                    peer, frame = front.recv_multipart()
                    if (route := (channel, peer, self._backs[channel])) not in backs:
                        backs[route] = opener(zmq.DEALER)
                        backs[route].connect(self._backs[channel])
                    backs[route].send(self._rewrite(frame))

    def _rewrite(self, frame: bytes) -> bytes:
        message = pb.Envelope.FromString(frame)
        if message.HasField("hello"):
            message.hello.version, message.hello.revision = OLD_VERSION, self.revision
        if message.HasField("lease_hello") and self.reaches_ventilator:
            message.lease_hello.revision = self.revision
        self.adopted += sum(each.kind == pb.ADOPT for each in message.lease_grant.verdicts)
        for state in message.welcome.state, message.heartbeat_reply.state:
            if state.ventilator.lease:
                self._backs[1], state.ventilator.lease = state.ventilator.lease, self._fronts[1]
        return message.SerializeToString()


class Versions(ClusterTest):
    def make_old(self, role: str) -> None:
        self.kill(role)
        words = server_command(role, self.head, self.folder / "state")
        words[words.index("--controller") + 1] = Disguise(self, LOWEST).address
        self.start(role, *words)
        self.await_server(role)

    def await_server(self, role: str) -> None:
        self.until(lambda: self.parts[role].pid in
                   [each["pid"] for each in self.objects("status", "--json")[0]["members"]])

    def assert_names_versions(self, text: str) -> None:
        for words in (f"version {OLD_VERSION} (revision {LOWEST})", f"(revision {REVISION})",
                      "fanmill restart"):
            self.assertIn(words, text)


class OldWorkerTest(Versions):
    slots = 0

    def test_it_finishes_its_task_and_gets_no_other(self) -> None:  # R153
        disguise, starts = Disguise(self, LOWEST), self.folder / "starts"
        disguise.reaches_ventilator = False
        self.start_worker("old", 1, "--controller", disguise.address)
        client = self.start("client", "fanmill", "submit", "--wait", "--max-running", "1",
                            "--shell", "echo {} >>starts; until [ -e go ]; do sleep 0.02; done",
                            ":::", "a", "b")
        self.until(starts.exists)
        disguise.reaches_ventilator = True
        self.parts["ventilator"].terminate()
        self.parts["ventilator"].wait(PATIENCE_S)
        self.restart("ventilator")
        self.until(lambda: disguise.adopted)
        (self.folder / "go").touch()
        self.until(lambda: self.objects("status", 1, "--json")[0]["ok"] == 1)
        self.until(lambda: OLD_VERSION in self.log("client"))
        for text in (self.log("client"), self.fanmill("status").stdout.partition("BATCH")[0],
                     self.fanmill("doctor", code=1).stdout):
            self.assert_names_versions(" ".join(text.split()))
        self.assertEqual(starts.read_text(), "a\n")
        self.start_worker("new", 1)
        self.assertEqual((client.wait(PATIENCE_S), starts.read_text()), (0, "a\nb\n"))

    def test_one_below_the_lowest_revision_is_refused(self) -> None:  # R153
        self.start_worker("old", 1, "--controller", Disguise(self, LOWEST - 1).address)
        self.assertEqual(self.parts["old"].wait(PATIENCE_S), 5)
        for words in f"{OLD_VERSION} (revision {LOWEST - 1})", f"(revision {REVISION})":
            self.assertIn(words, self.log("old"))


class OldServerTest(Versions):
    def test_a_client_only_reads_until_the_restart(self) -> None:  # R153
        self.fanmill("submit", "--wait", "echo", ":::", "kept")
        held = self.submit("--hold", "true", ":::", "1")
        self.make_old("sink")
        refused = {"submit": (5, "true", ":::", "1"), "exec": (125, "true"), "start": (5, held),
                   "pause": (5, held), "cancel": (5, held), "prune": (5, 1)}
        for verb, (_, *words) in refused.items():
            self.start(verb, "fanmill", verb, *map(str, words))
        self.start_python("python")
        for name, (code, *_) in (refused | {"python": (1,)}).items():
            self.assertEqual(self.parts[name].wait(PATIENCE_S), code, self.log(name))
            self.assert_names_versions(self.log(name))
        self.assertEqual(self.fanmill("results", 1).stdout, "kept\n")
        self.assertEqual([each["ended"] for each in self.objects("list", "--json")], [True, False])

        self.restart("sink")
        self.await_server("sink")
        self.fanmill("start", held)
        self.fanmill("wait", held)
        self.assertEqual(self.fanmill("exec", "echo", "a").stdout, "a\n")
        self.start_python("later")
        self.assertEqual((self.parts["later"].wait(PATIENCE_S), self.log("later")), (0, "a\n"))

    def start_python(self, name: str) -> None:
        self.start(name, sys.executable, "-c", PYTHON_CLIENT,
                   env={**self.env, "PYTHONPATH": os.environ["PYTHONPATH"]})

    def test_all_places_name_the_same_revision(self) -> None:
        self.assertIn(f"kRevision = {REVISION};", LIMITS)
        rules = " ".join((ROOT / "proto/PROTOCOL.md").read_text().split())
        self.assertIn(f"The present one is {REVISION}, and the lowest supported one is {LOWEST}.",
                      rules)


class DriverTest(driver_rig.Pipeline, Versions):
    def test_a_new_driver_waits_for_the_new_servers(self) -> None:  # R153
        self.begin()
        self.kill_driver()
        self.make_old("sink")
        self.assert_names_versions(self.pipeline("submit", code=5).stderr)
        waiting = self.start("wait", "fanmill", "pipeline", "wait", "work/pipeline.toml")
        self.until(lambda: OLD_VERSION in self.log("wait"))
        self.assertEqual(self.status()["state"], "running")
        self.restart("sink")
        self.finish()
        self.assertEqual(waiting.wait(PATIENCE_S), 0, self.log("wait"))


class RestartTest(fleet_rig.FleetTest):
    def play_controller(self, opener: Opener, stop: threading.Event) -> None:
        socket = opener(zmq.ROUTER)
        socket.bind("tcp://" + (self.state / "address").read_text().strip())
        while not stop.is_set():
            if not socket.poll(50):
                continue
            peer, frame = socket.recv_multipart()
            request = pb.Envelope.FromString(frame)
            reply = pb.Envelope(protocol=1, role=pb.CONTROLLER, epoch=1, cluster=7)
            if request.role != pb.CLIENT:
                continue
            if request.HasField("hello"):
                reply.welcome.cluster, reply.welcome.signal = 7, socket.last_endpoint
            else:
                reply.command_reply.CopyFrom(self.status)
                reply.command_reply.request = request.command.request
            socket.send_multipart([peer, reply.SerializeToString()])

    def test_a_part_below_the_lowest_revision_stops_nothing(self) -> None:  # R153
        def pids() -> dict[str, int]:
            rows = (line.split() for line in (self.state / "pids").read_text().splitlines())
            return {row[2]: int(row[0]) for row in rows}

        def runs(pid: int) -> bool:
            stat = pathlib.Path(f"/proc/{pid}/stat")
            return stat.exists() and ") Z" not in stat.read_text()

        self.up("--no-restart")
        before = pids()
        os.kill(before["controller"], signal.SIGKILL)
        self.until(lambda: not runs(before["controller"]))
        # Like a real controller, the mock holds the lock of its state.
        fcntl.flock(self.enterContext(open(self.state / "controller/lock", "a")), fcntl.LOCK_EX)
        in_thread(self, self.play_controller, self.state / "cluster.key")
        for old in pb.SINK, pb.WORKER:
            self.status = pb.CommandReply(
                done=True, revision=LOWEST - (old == pb.SINK), state={"ventilator": {}, "sink": {}},
                members=[{"role": role, "version": OLD_VERSION, "revision": LOWEST - (role == old)}
                         for role in (pb.VENTILATOR, pb.SINK, pb.WORKER)])
            error = self.fanmill("restart", code=5).stderr
            for words in (pb.Role.Name(old).lower(), f"{OLD_VERSION} (revision {LOWEST - 1})",
                          "fanmill down", "fanmill up"):
                self.assertIn(words, error)
            self.assertEqual(pids(), before)
            self.assertEqual([name for name in before if not runs(before[name])], ["controller"])


if __name__ == "__main__":
    harness.main()
