"""The parts of one cluster on loopback: each is started again, with the same --state, as often as
it dies, until it is not wanted any more. And what is left of a run: processes by their mark."""
import asyncio
import contextlib
import itertools
import json
import os
import random
import re
import signal
import subprocess
import time

import sharing

LEASE_S = 5.0
MARK = "FANMILL_CHAOS_RUN"
# What no part's stderr may say.
ABORTS = re.compile(rb": check failed: |Assertion failed|terminate called|"
                    rb"Sanitizer|runtime error:|Segmentation fault|std::bad_alloc")
CONTROL, LANES, RELAY = 21000, (21100, 21199), 22000


def children_of(pid):
    try:
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
            return [int(word) for word in file.read().split()]
    except OSError:
        return []


def tree_of(pid):
    """Returns the process and its descendants, each before its children."""
    found = [pid]
    for each in found:
        with contextlib.suppress(OSError):
            for thread in os.listdir(f"/proc/{each}/task"):
                with open(f"/proc/{each}/task/{thread}/children", encoding="ascii") as file:
                    found += [int(word) for word in file.read().split()]
    return found


def has_variable(pid, entry):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as file:
        return entry.encode() in file.read().split(b"\0")
    return False


def bearers(mark):
    """Pids of all processes that were started, by whomever, with MARK=mark in their environment."""
    return [int(name) for name in os.listdir("/proc")
            if name.isdigit() and has_variable(name, f"{MARK}={mark}")]


def command_line(pid):
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as file:
            return file.read().replace(b"\0", b" ").decode(errors="replace").strip()
    except OSError:
        return "(gone)"


def send(pid, number):
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


class Part:
    """One executable that is kept running. Every end of it is noted with why it was expected.
    `environs`: what its first, second, ... start finds in its environment beside the usual."""

    def __init__(self, cluster, name, argv, environs=()):
        self.cluster, self.name, self.argv, self.environs = cluster, name, argv, iter(environs)
        self.role = name.split("-")[0]
        self.pid = 0            # 0: does not run
        self.starts = 0
        self.why = set()        # what was done to this process that may end it
        self.pause_s = 0.1      # until it is started again
        self.between = lambda: None  # called when it has ended, before it is started again
        self.wanted = True
        self.stopped_until = {}  # pid -> when it is to go on
        self.reachable_from = 0.0  # a fault may hide it from the ventilator until then
        self.hidden_until = None  # when its directory for large outputs comes back
        self.task = asyncio.create_task(self._keep())

    async def _keep(self):
        while self.wanted:
            with open(self.cluster.log_of(self.name), "ab") as log:
                process = await asyncio.create_subprocess_exec(
                    *self.argv, stdin=asyncio.subprocess.DEVNULL, stdout=log, stderr=log,
                    env={**self.cluster.environ_of(self.name), **next(self.environs, {})})
            self.pid, self.starts, self.why = process.pid, self.starts + 1, set()
            code = await process.wait()
            self.pid = 0
            self.cluster.note_end(self, process.pid, code)
            self.between()
            if self.wanted:
                await asyncio.sleep(self.pause_s)

    def processes(self):
        """Its own and, of a worker, its inner guardian and its working child."""
        found = [self.pid] if self.pid else []
        while self.role == "worker" and len(found) in (1, 2):
            below = children_of(found[-1])
            if not below:
                break
            found.append(below[0])
        return found

    def kill(self, which=(0,), pause_s=0.1):
        """kill -9 of those of its processes."""
        self.pause_s = pause_s
        self.why.add("killed")
        self.disturb(pause_s)
        processes = self.processes()
        for index in which:
            if index < len(processes):
                send(processes[index], signal.SIGKILL)

    def disturb(self, seconds):
        """Notes a fault of this length. Afterwards, a worker needs some time to join again."""
        self.reachable_from = max(self.reachable_from, time.monotonic() + seconds + 2 * LEASE_S)

    def spill_dir(self):
        return f"{self.cluster.folder}/{self.name}/spill"

    def hide_spill_dir(self, seconds):
        """For the worker, this is like a full disk."""
        if self.hidden_until is None:
            os.rename(self.spill_dir(), self.spill_dir() + ".hidden")
        self.hidden_until = time.monotonic() + seconds
        self.cluster.without_disk.add(self.name)

    def terminate_all(self, pause_s):
        """Sends SIGTERM to the worker and its tasks, as a host does that shuts down."""
        self.pause_s = pause_s
        self.why.add("asked")
        for pid in tree_of(self.pid) if self.pid else ():
            send(pid, signal.SIGTERM)

    def stop(self, which, seconds):
        self.disturb(seconds)
        processes = self.processes()
        for index in which:
            if index < len(processes):
                send(processes[index], signal.SIGSTOP)
                self.stopped_until[processes[index]] = time.monotonic() + seconds

    def go_on(self, everything=False):
        if self.hidden_until is not None and (everything or time.monotonic() >= self.hidden_until):
            os.rename(self.spill_dir() + ".hidden", self.spill_dir())
            self.hidden_until = None
        for pid, until in list(self.stopped_until.items()):
            if everything or time.monotonic() >= until:
                send(pid, signal.SIGCONT)
                del self.stopped_until[pid]

    def ask_to_leave(self, pause_s=0.1):
        self.pause_s = pause_s
        self.why.add("asked")
        self.disturb(pause_s)
        if self.pid:
            send(self.pid, signal.SIGTERM)


class Cluster:
    """With `proxied`, the parts tell others an address where a proxy of the caller listens. With
    `relayed`, every second worker is behind a relay. With `offers`, workers have GPUs and tags.
    `disks` is None, or the SlowDisks of all processes."""

    def __init__(self, bin_dir, folder, workers, slots, proxied=False, environs=None,
                 relayed=False, offers=False, disks=None):
        self.bin_dir, self.folder, self.disks = bin_dir, folder, disks
        self.mark = f"{os.getpid()}-{random.SystemRandom().randrange(10**9)}"
        self.environ = {**os.environ, MARK: self.mark}
        self.environs, self.offers = environs or {}, offers
        # Loopback addresses of its own: whoever else tests on this machine is not in its way.
        rng = random.SystemRandom()
        net = f"{rng.randrange(256)}.{rng.randrange(1, 255)}"
        first = rng.randrange(64, 128)
        self.host, self.proxy_host = f"127.{first}.{net}", f"127.{first + 64}.{net}"
        self.asked_host = self.proxy_host if proxied else self.host
        self.ends = []  # (part's name, pid, code, why)
        self.parts = {}
        self.next_worker = 1
        self.without_disk = set()  # workers that may have refused to start
        os.makedirs(f"{folder}/log", exist_ok=True)
        planned = subprocess.run(
            [f"{bin_dir}/fanmill", "up", "--dry-run", "--json", "--no-key", "--slots", str(slots),
             "--listen", f"{self.host}:{CONTROL}", "--state", f"{folder}/state"],
            check=True, stdout=subprocess.PIPE).stdout
        argv = {part["name"]: part["argv"] for part in json.loads(planned)}
        no_key = [] if os.environ.get("FANMILL_KEY") else ["--no-key"]
        for words in argv.values():
            words.remove("--no-key")
            words += no_key
            if "--controller" in words:
                words[words.index("--controller") + 1] = self.address
            if proxied and "--listen" in words:
                words += ["--advertise", self.proxy_host]
        argv["ventilator"] += ["--lane-ports", f"{LANES[0]}-{LANES[1]}"]
        self.worker_argv = argv.pop("worker-1")
        self.relay = f"{self.host}:{RELAY}" if relayed else None
        if relayed:
            argv["relay"] = [f"{bin_dir}/fanmill-relay", "--controller", self.address,
                             "--listen", self.relay, *no_key]
        for role, words in argv.items():
            self._add(role, words)
        for _ in range(workers):
            self.add_worker()

    @property
    def address(self):
        return f"{self.asked_host}:{CONTROL}"

    def ports(self):
        """What the parts listen on: control, signal, results, acks, lease, facts, intake, lanes."""
        return list(range(CONTROL, CONTROL + 7)) + list(range(LANES[0], LANES[1] + 1))

    def _add(self, name, argv):
        self.parts[name] = Part(self, name, argv, self.environs.get(name, ()))
        return self.parts[name]

    def add_worker(self):
        name = f"worker-{self.next_worker}"
        changed = {"worker-1": name}
        if self.relay and self.next_worker % 2 == 0:
            changed[self.address] = self.relay
        words = [changed.get(word, word) for word in self.worker_argv]
        if self.offers:
            if "--memory" in words:
                del words[words.index("--memory"):words.index("--memory") + 2]
            words += sharing.offer_of(self.next_worker)
            self.environs[name] = itertools.repeat({"CHAOS_WORKER": str(self.next_worker)})
        self.next_worker += 1
        os.makedirs(f"{self.folder}/{name}/spill")
        return self._add(name, words + ["--spill-dir", f"{self.folder}/{name}/spill",
                                        "--cache", f"{self.folder}/{name}/cache"])

    def add_missing_sides(self):
        """Adds workers until each tag of sharing.py has one."""
        while len({sharing.side_of(int(p.name.split("-")[1])) for p in self.workers()}) < 2:
            self.add_worker()

    def copies_of(self, batch):
        """Returns the workers that run a task of the batch, though no fault hides them."""
        now = time.monotonic()
        if "relay" in self.parts and now < self.parts["relay"].reachable_from:
            return []
        return [part.name for part in self.workers() if part.pid and now >= part.reachable_from
                for pid in tree_of(part.pid)
                if "/task.sh" in command_line(pid) and
                has_variable(pid, f"FANMILL_BATCH_ID={batch}")]

    def workers(self):
        return [p for p in self.parts.values() if p.role == "worker" and p.wanted]

    def environ_of(self, name):
        return self.environ | (self.disks.environ(name) if self.disks else {})

    def log_of(self, name):
        return f"{self.folder}/log/{name}"

    def note_end(self, part, pid, code):
        self.ends.append((part.name, pid, code, frozenset(part.why)))

    def access(self, verb):
        """Returns the variables that lead this command to the cluster."""
        return {"FANMILL_CONTROLLER": self.address}

    async def fanmill(self, *words, given=None, timeout=60, err=asyncio.subprocess.PIPE, cwd=None):
        """`fanmill WORDS`: exit code (None: it did not end in time), stdout, stderr, where that does
        not go into the file `err`."""
        process = await asyncio.create_subprocess_exec(
            f"{self.bin_dir}/fanmill", *words,
            stdin=asyncio.subprocess.PIPE if given is not None else asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE, stderr=err, cwd=cwd,
            env={**self.environ_of("client"), **self.access(words[0])})
        try:
            out, said = await asyncio.wait_for(process.communicate(given), timeout)
        except asyncio.TimeoutError:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()
            return None, "", "did not end"
        return process.returncode, out.decode(errors="replace"), (said or b"").decode(errors="replace")

    async def await_ready(self, count, timeout=30):
        give_up = time.monotonic() + timeout
        while time.monotonic() < give_up:
            _, out, _ = await self.fanmill("status", timeout=20)
            if len(re.findall(r"^worker +\d+ +ready", out, re.M)) >= count:
                return True
            await asyncio.sleep(0.1)
        return False

    async def shut_down(self, timeout):
        """In order; the exit code of the command. Whoever is not gone then is killed."""
        for part in self.parts.values():
            part.wanted = False
            part.why.add("asked")
        code, _, said = await self.fanmill("shutdown", "--timeout", f"{timeout:.0f}s",
                                           timeout=timeout + 10)
        if "relay" in self.parts:
            self.parts["relay"].ask_to_leave()
        await asyncio.wait([p.task for p in self.parts.values()], timeout=LEASE_S)
        return code, said

    async def end_hard(self):
        for part in self.parts.values():
            part.wanted = False
        for part in self.parts.values():
            part.go_on(everything=True)
            part.kill((0, 1, 2))
        await asyncio.wait([p.task for p in self.parts.values()], timeout=LEASE_S)

    async def await_nothing_left(self, timeout):
        """What still bears the mark after so long: (pid, command line)."""
        give_up = time.monotonic() + timeout
        while (left := bearers(self.mark)) and time.monotonic() < give_up:
            await asyncio.sleep(0.05)
        return [(pid, command_line(pid)) for pid in left]

    def unexpected_ends(self):
        """Ends that nothing explains. A task may kill its worker's working child: then 137."""
        wrong = []
        for name, pid, code, why in self.ends:
            allowed = {-signal.SIGKILL, 137} if "killed" in why else set()
            if "asked" in why:
                allowed |= {0, 128 + signal.SIGTERM, -signal.SIGTERM}
            if name.startswith("worker"):
                allowed.add(128 + signal.SIGKILL)
            if name in self.without_disk:
                allowed.add(5)
            if code not in allowed:
                wrong.append(f"{name} (pid {pid}) ended with {code}")
        return wrong

    def aborts(self):
        found = []
        for name in sorted(os.listdir(f"{self.folder}/log")):
            with open(self.log_of(name), "rb") as log:
                found += [f"{name}: {line.decode(errors='replace').strip()}" for line in log
                          if ABORTS.search(line)]
        return found
