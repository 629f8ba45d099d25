"""A real cluster on several hosts, each with its own name, address, /tmp and cache.

A test file calls `hosts.isolate()` before `harness.main()`. No host can resolve another one's name.
"""
import contextlib
import itertools
import os
import pathlib
import shlex
import subprocess
import sys

from support.cluster import SERVERS, ClusterTest
from support.harness import BUILD, PATIENCE_S, ROOT, skip_all

_numbers = itertools.count(2)  # No address and no link serves two tests.


def isolate() -> None:
    """Runs the program again in a network without a way out. All its processes end with it."""
    os.environ["PATH"] += ":/usr/sbin"
    if os.environ.pop("HOSTS_ARE_ISOLATED", ""):
        return
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    unshare = ["unshare", *user, "-npf", "--mount-proc", "--kill-child", "sh", "-ec"]
    switch = ("ip link set lo up; ip link add switch address 02:00:00:00:00:01 up type bridge; "
              "ip addr add 10.99.0.1/16 dev switch; ")
    with contextlib.suppress(OSError):
        if subprocess.run([*unshare, switch + "ip link add one type veth peer name two"],
                          capture_output=True).returncode == 0:
            os.environ["HOSTS_ARE_ISOLATED"] = "1"
            # The shell stays as process 1, which reaps orphans.
            os.execvp("unshare", [*unshare, switch + '"$@"; exit', "sh", sys.executable, *sys.argv])
    skip_all("network namespaces cannot be made here")


class HostsTest(ClusterTest):
    """Each test starts with the servers on `self.head`, and a worker on each of `hosts`.

    Commands run in `self.work`. Each host has an empty folder of its own at that path.
    """
    servers = ()
    slots = 0
    hosts: tuple[str, ...] = ("h1", "h2", "h3")

    def setUp(self):
        super().setUp()
        self.work = self.folder / "work"
        self.work.mkdir()
        (self.folder / "disk").mkdir()
        self.addresses = {}
        self.head = self.env["FANMILL_CONTROLLER"] = self.new_address()
        subprocess.run(["ip", "addr", "add", f"{self.head}/16", "dev", "switch"], check=True)
        self.start_cluster()

    def start_cluster(self):
        for role in SERVERS:
            self.start_server(role)
        for name in self.hosts:
            self.add_host(name)
            self.start_host_worker(name)
        for name in self.hosts:
            self.await_worker(name)

    @staticmethod
    def new_address():
        return "10.99.{}.{}".format(*divmod(next(_numbers), 256))

    def add_host(self, name):
        """Creates a host with the interface eth0. The process NAME-host keeps its namespaces."""
        address = self.addresses[name] = self.new_address()
        tmp = self.folder / f"{name}-tmp"
        kept = [shlex.quote(str(path)) for path in (self.folder, ROOT, BUILD)
                if path.is_relative_to("/tmp")]
        script = f"""hostname {name}
            mount -t tmpfs none work; mount -t tmpfs none disk; mount -t tmpfs none /dev/shm
            mkdir {tmp}; mount -t tmpfs none {tmp}
            for path in {" ".join(kept)}; do
              mkdir -p "{tmp}${{path#/tmp}}"; mount --rbind "$path" "{tmp}${{path#/tmp}}"
            done
            mount --rbind {tmp} /tmp
            ip link add eth0 up type veth peer name to-{address} netns 1
            nsenter -n -t 1 ip link set to-{address} up master switch
            ip addr add {address}/16 dev eth0; ip link set lo up
            mount -t sysfs none /sys || :
            echo; exec sleep infinity"""
        self.env["PATH"] += "" if self.env["PATH"].endswith(":/usr/sbin") else ":/usr/sbin"
        host = self.start(f"{name}-host", "unshare", "-nmu", "sh", "-ec", script,
                          stdout=subprocess.PIPE)
        self.assertEqual(host.stdout.readline(), b"\n", self.logs())

    def on(self, name):
        """Returns the words that run a command on the host, with the same process id."""
        return ["nsenter", "-n", "-m", "-u", "-t", str(self.parts[f"{name}-host"].pid)]

    def run_on(self, name, script):
        return subprocess.run([*self.on(name), "sh", "-ec", script], env=self.env, check=True,
                              stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S).stdout

    def start_host_worker(self, name, *options, slots=2, program=("fanmill-worker",)):
        self.start(name, *self.on(name), *program, "--name", name, "--slots", str(slots),
                   "--cache", self.folder / "disk" / name, *options)

    def worker_ticket(self, before=()):
        """Returns the file of a new ticket for workers."""
        path = self.folder / "lab.ticket"
        path.touch(0o600)
        path.write_text(self.fanmill("invite", "lab", "--worker", before=before).stdout)
        return path

    def fanmill(self, *words, code=0, stdin="", before=()):
        return super().fanmill(*words, code=code, stdin=stdin, before=before,
                               cwd=getattr(self, "work", None))

    def start_command(self, name, *words):
        """Starts `fanmill` with these words. It writes to NAME.log."""
        return self.start(name, "fanmill", *map(str, words), cwd=self.work)

    @staticmethod
    def processes(*words):
        """Returns the ids of the processes, on all hosts, whose command has just these words."""
        pids = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                line = pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="ignore")
                if tuple(line.split("\0")[:-1]) == words:
                    pids.append(int(pid))
        return pids
