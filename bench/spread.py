#!/usr/bin/env python3
"""Measures how a file of 8 MB spreads to many hosts, each with a link of 40 Mbit/s; medians.

  hosts    12 and 32 hosts against one, and the bytes that the sink sends
  deaths   a third of 12 hosts are killed, or lose their links, in the middle of the transfer
  blocked  a firewall drops all packets between 12 hosts
  slow     one of 12 hosts has a tenth of the speed
  busy     a small task and a cancel on a host that receives and serves a file, only with --only

The script needs root, and the Debian packages iproute2 and nftables. It runs in namespaces of its
own. A bridge joins the hosts and the machine of the sink and the submitter. Each host has its own
network, name and cache, and cannot see the submitter's file. Each figure comes from a new cluster
with a key. A time ends when the last task has started with the right bytes. The row `blocked` runs
once. With programs that lack `--serve`, it and `busy` compare two equal clusters.
"""
import argparse
import contextlib
import functools
import os
import pathlib
import re
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator

import files
import ring
import rows
from files import Options, await_true, medians, output, seconds, show, traffic

FILE_BYTES = 8_000_000
BUSY_FILE_BYTES = 60_000_000
LINK_BYTES_PER_S = 5_000_000
SINK = "10.97.0.1"
HOSTS = [f"h{number}" for number in range(1, 33)]
TWELVE = HOSTS[:12]
VICTIMS = (0, 4, 5, 9)  # places in the chain: the sink's reader, two neighbours and one more
PACKAGES = {"tc": "iproute2", "nft": "nftables"}
LIMIT_S = 180  # of one transfer


class Cluster:
    """Has the servers, and a worker on each host. Its folder is the working directory."""

    def __init__(self, stack: contextlib.ExitStack, hosts: list[str], options: str):
        self.stack, self.folder = stack, pathlib.Path.cwd()
        output("mkdir home began; fanmill keygen key")
        for role in ("controller", "ventilator", "sink"):
            port = "" if role == "controller" else ":0"
            self._start(role, f"fanmill-{role} --listen {SINK}{port} --state state")
        self.workers = {host: self._start(
            host, f"ip netns exec {host} unshare --uts --mount-proc --pid --kill-child sh -ec '"
            f"hostname {host}; mount -t tmpfs none home; "
            f"exec fanmill-worker --name {host} --cache {self.folder}/{host} {options}'")
            for host in hosts}
        await_true(lambda: len(re.findall(r"(?m)^worker +\d+ +ready", output(
            "sleep 0.1; fanmill status || true"))) == len(hosts), "the workers")
        self.before = {host: traffic(worker.pid) for host, worker in self.workers.items()}

    def _start(self, name: str, command: str) -> "subprocess.Popen[bytes]":
        with open(f"{name}.log", "wb") as log:
            process = self.stack.enter_context(subprocess.Popen(
                "exec " + command, shell=True, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.stack.callback(process.kill)
        return process

    def send(self, tasks: int, option: str = "") -> None:
        """Submits tasks that note their folders and keep their slots, so no host runs two."""
        output(f"cd home; fanmill submit {option} --send big --array 1-{tasks} --shell "
               f"'pwd > {self.folder}/began/$(uname -n); exec sleep 1000 # {{}}'")

    def await_file(self, hosts: Iterable[str]) -> float:
        """Checks the bytes of these hosts, and returns the time at which the last one had them."""
        notes = [self.folder / "began" / host for host in hosts]
        await_true(lambda: all(note.exists() and note.stat().st_size for note in notes),
                   "the file", LIMIT_S)
        data = pathlib.Path("home/big").read_bytes()
        for note in notes:
            assert pathlib.Path(note.read_text().strip(), "big").read_bytes() == data, note.name
        return max(note.stat().st_mtime for note in notes)

    def received(self, host: str) -> int:
        return traffic(self.workers[host].pid)[0] - self.before[host][0]

    def sent(self, host: str) -> int:
        return traffic(self.workers[host].pid)[1] - self.before[host][1]

    def kill(self, host: str) -> None:
        self.workers[host].send_signal(signal.SIGKILL)  # All processes of the host end with it.

    def unplug(self, host: str) -> None:
        output(f"ip -n switch link set {host} down")
        self.stack.callback(output, f"ip -n switch link set {host} up; "
                                    f"ip -n {host} neighbour flush all; ip neighbour flush all")


@contextlib.contextmanager
def cluster(hosts: list[str], serves: bool = True, slots: int = 1,
            size: int = FILE_BYTES) -> Iterator[Cluster]:
    """Gives a cluster with empty caches, whose submitter has the new file home/big."""
    has_option = "--serve" in output("fanmill-worker --help")
    options = f"--slots {slots}" + (" --serve no" if has_option and not serves else "")
    os.mkdir("cluster")
    with contextlib.chdir("cluster"), contextlib.ExitStack() as stack:
        started = Cluster(stack, hosts, options)
        files.write_random("home/big", size)
        yield started
    await_true(lambda: not subprocess.call(["rm", "-rf", "cluster"], stderr=subprocess.DEVNULL),
               "the deletion of the cluster")


def start_network() -> None:
    """REQUIRES: this process has its own mounts and network. That network is the sink's machine."""
    output("""mount -t tmpfs none /run; ip netns add switch; ip netns attach sink 1
        ip -n switch link add name bridge0 type bridge; ip -n switch link set bridge0 up""")
    for number, name in enumerate(["sink", *HOSTS], 1):
        output(f"""[ {name} = sink ] || ip netns add {name}
            ip -n switch link add name {name} type veth peer uplink netns {name}
            ip -n switch link set {name} master bridge0 up
            ip -n {name} address add 10.97.0.{number}/24 dev uplink
            ip -n {name} link set uplink up; ip -n {name} link set lo up""")
        set_speed(name, LINK_BYTES_PER_S)


def set_speed(host: str, bytes_per_s: int) -> None:
    rate = files.rate_limit(bytes_per_s)
    output(f"tc -n {host} qdisc replace dev uplink {rate}; "
           f"tc -n switch qdisc replace dev {host} {rate}")


def transfer(hosts: list[str], serves: bool = True) -> list[float]:
    """Returns the seconds until all hosts have the file, and the MB that the sink has sent."""
    with cluster(hosts, serves) as running:
        began, before = time.time(), traffic()[1]
        running.send(len(hosts))
        return [running.await_file(hosts) - began, (traffic()[1] - before) / 1e6]


@functools.cache
def undisturbed(count: int, runs: int) -> list[float]:
    return medians(runs, lambda: transfer(HOSTS[:count]))


def hosts(args: Options) -> None:
    one, _ = undisturbed(1, args.runs)
    for count in (12, 32):
        took, sent = undisturbed(count, args.runs)
        show(f"8 MB to {count} hosts", "s", took, "one host", one)
        show(f"bytes that the sink sends to {count} hosts", "MB", sent, "the file",
             FILE_BYTES / 1e6)


def deaths(args: Options) -> None:
    def turn(end: Callable[[Cluster, str], None]) -> float:
        with cluster(TWELVE) as running:
            began = time.time()
            running.send(len(TWELVE))
            await_true(lambda: statistics.mean(map(running.received, TWELVE)) > FILE_BYTES / 2,
                       "half of the file")
            chain = sorted(TWELVE, key=running.received, reverse=True)
            victims = [chain[place] for place in VICTIMS]
            for host in victims:
                end(running, host)
            return running.await_file(set(TWELVE) - set(victims)) - began

    usual, _ = undisturbed(12, args.runs)
    for what, end in (("are killed", Cluster.kill), ("lose their links", Cluster.unplug)):
        show(f"4 of 12 hosts {what} halfway", "s",
             statistics.median(turn(end) for _ in range(args.runs)), "undisturbed", usual)


def blocked(_: Options) -> None:
    for host in TWELVE:
        output(f"""ip netns exec {host} nft 'add table ip wall
            add chain ip wall input {{ type filter hook input priority 0; }}
            add rule ip wall input iifname uplink ip saddr != {SINK} drop'""")
    own, peer = (transfer(TWELVE, serves)[0] for serves in (True, False))
    for host in TWELVE:
        output(f"ip netns exec {host} nft delete table ip wall")
    show("all ports between 12 hosts are blocked", "s", own, "`--serve no`", peer)
    rows.show(files.HEADER, "the delay that this causes", f"{max(0, own - peer):.1f} s")


def slow(args: Options) -> None:
    laggard = TWELVE[5]

    def turn(is_first: bool) -> float:
        with cluster(TWELVE) as running:
            began = time.time()
            if is_first:
                running.send(1, f"--on {laggard}")
                await_true(lambda: running.received(laggard) > 50_000, "the first request")
            running.send(len(TWELVE) - is_first)
            return running.await_file(set(TWELVE) - {laggard}) - began

    usual, _ = undisturbed(12, args.runs)
    set_speed(laggard, LINK_BYTES_PER_S // 10)
    for work, is_first in (("11 hosts beside one with a tenth of the speed", False),
                           ("the same, if the slow host asks first", True)):
        show(work, "s", statistics.median(turn(is_first) for _ in range(args.runs)),
             "undisturbed", usual)
    set_speed(laggard, LINK_BYTES_PER_S)


def busy(args: Options) -> None:
    chain = HOSTS[:3]
    middle = chain[1]
    options = f"--cwd / --on {middle}"

    def small_commands() -> list[float]:
        sleeper = output(f"rm -f /run/asleep; fanmill submit {options} "
                         "--shell 'touch /run/asleep; exec sleep {}' ::: 1000")
        await_true(pathlib.Path("/run/asleep").exists, "a task")
        return [seconds(f"{files.SUBMIT} {options} true ::: 1"),
                seconds(f"fanmill cancel {sleeper}")]

    def idle_and_loaded(serves: bool) -> tuple[list[float], list[float], str]:
        with cluster(chain, serves, slots=4, size=BUSY_FILE_BYTES) as running:
            idle = medians(3 * args.runs, small_commands)
            began = time.time()
            for host in chain:  # The order of the requests is that of the chain.
                running.send(1, f"--on {host}")
                await_true(lambda: running.received(host) > files.MIB, "the transfer")
            loaded = medians(9 * args.runs, small_commands)
            if running.received(middle) > BUSY_FILE_BYTES:
                return idle, loaded, " (the transfer ended earlier)"
            if serves:
                show("60 MB to 3 hosts, beside small tasks", "s", running.await_file(chain) - began,
                     "the link's rate", BUSY_FILE_BYTES / LINK_BYTES_PER_S)
            has_served = running.sent(middle) > files.MIB
            return idle, loaded, " (it served nothing)" if serves and not has_served else ""

    idle, loaded, note = idle_and_loaded(True)
    _, plain, plain_note = idle_and_loaded(False)
    for command, own, quiet, peer in zip(("submit --wait true", "cancel"), loaded, idle, plain):
        work = f"`{command}` on a host that receives and serves a file{note}"
        show(work, "s", own, "idle link", quiet)
        show(work, "s", own, "`--serve no`" + plain_note, peer)


ROWS = {row.__name__: row for row in (hosts, deaths, blocked, slow, busy)}


def measure(args: Options, work: pathlib.Path) -> None:
    files.set_environment(args.bin, work)
    os.environ.update(HOME=str(work), FANMILL_CONTROLLER=SINK,
                      FANMILL_KEY=str(work / "cluster/key"))
    os.chdir(work)
    start_network()
    for name in dict.fromkeys(args.only):
        ROWS[name](args)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW",
                        default=[name for name in ROWS if name != "busy"],
                        help="measure only these rows")
    parser.add_argument("--runs", type=int, default=3, help="runs of each transfer (default: 3)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    parser.add_argument("--inside", type=pathlib.Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    if args.inside:
        return measure(args, args.inside)
    files.require(PACKAGES)
    with files.work_folder() as work:
        raise SystemExit(files.run_in_namespaces(work))


if __name__ == "__main__":
    main()
