"""A real cluster whose parts a test can stall, kill and start again."""
import contextlib
import os
import pathlib
import random
import re
import select
import signal

from support.proxy import FarLink
from support.sandbox import SandboxTest

SERVERS = ("controller", "ventilator", "sink")


def own_loopback():
    """Returns an address on which a test may choose its ports."""
    return "127.{}.{}.{}".format(random.randrange(192, 255), *random.sample(range(1, 255), 2))


def server_command(role, head, state):
    """The ventilator and the sink get other ports at each start."""
    where = (["--listen", head] if role == "controller" else
             ["--listen", f"{head.partition(':')[0]}:0", "--controller", head])
    return [f"fanmill-{role}", *where, "--durability", "os", "--state", state]


class ClusterTest(SandboxTest):
    """Each test starts with `servers` on the address `self.head`, and a worker with `slots`."""
    servers = SERVERS
    slots = 2

    def setUp(self):
        super().setUp()
        self.head = own_loopback()
        self.env.update(FANMILL_KEY=str(self.folder / "key"), FANMILL_CONTROLLER=self.head)
        self.fanmill("keygen", self.folder / "key")
        for role in self.servers:
            self.start_server(role)
        if self.slots:
            self.start_worker("node1", self.slots)
            # Otherwise the first batch may print that it waits for workers.
            self.await_worker("node1")

    def start_server(self, role, *options, state="state"):
        self.start(role, *server_command(role, self.head, self.folder / state), *options)

    def start_worker(self, name, slots, *options):
        self.start(name, "fanmill-worker", "--name", name, "--slots", str(slots), *options)

    def await_worker(self, name):
        self.until(lambda: re.search(f"ready .*{name}", self.fanmill("status", code=None).stdout))

    def far_link(self, round_trip_s: float) -> FarLink:
        """Returns a link to a new relay. A far client or worker gets `--controller link.host`."""
        relay, front = own_loopback(), own_loopback()
        name = f"relay-{relay}"
        self.start(name, "fanmill-relay", "--listen", relay, "--advertise", front,
                   "--lane-ports", "21007-21015")
        self.until(lambda: "event=connected" in self.log(name))
        link = FarLink({(front, port): (relay, port) for port in range(21000, 21016)}, round_trip_s)
        self.addCleanup(link.close)
        return link

    def restart(self, *roles):
        """Kills these servers with SIGKILL, and starts them again."""
        for role in roles:
            self.kill(role)
        for role in roles:
            self.start_server(role)

    @contextlib.contextmanager
    def stalled(self, name):
        """Holds the part with SIGSTOP meanwhile."""
        os.kill(self.parts[name].pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.parts[name].pid, signal.SIGCONT)

    def submit(self, *words, stdin=""):
        """Returns the number of the new batch."""
        return int(self.fanmill("submit", *words, stdin=stdin).stdout)

    def drivers(self):
        """Returns the process ids of the drivers of this test's pipelines."""
        pids = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                line = pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="ignore")
                if f"\0drive\0--state\0{self.folder}/" in line:
                    pids.append(int(pid))
        return pids

    def kill_driver(self):
        for pid in self.drivers():
            with contextlib.suppress(ProcessLookupError), open(os.pidfd_open(pid)) as process:
                os.kill(pid, signal.SIGKILL)
                select.select([process], [], [])
