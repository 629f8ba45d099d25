#!/usr/bin/env python3
"""What a relay costs on loopback, beside direct connections in the same run: the rate of no-op
tasks, the round trip of one task, and processor time with idle workers. To measure with
encryption, set FANMILL_KEY to a file from fanmill keygen.

With --door, it compares the CPU time of whole clusters with and without a door instead."""
import argparse
import contextlib
import os
import pathlib
import resource
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

import ring
import rows

FREE_PORT = ["--listen", "127.0.0.1:0"]


class Servers:
    """The three servers. They and all later processes end with the stack."""

    def __init__(self, bin_dir: str, stack: contextlib.ExitStack, has_key: bool = False):
        self.bin, self.stack = bin_dir, stack
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.key = ["--key", str(self.folder / "key")] if has_key else []
        if has_key:
            self.fanmill("keygen", self.key[1])
        self.state = ["--state", str(self.folder / "state")]
        common = [*FREE_PORT, *self.state, "--durability", "os", *self.key]
        self.address, _ = self.listen("controller", *common)
        for role in ("ventilator", "sink"):
            self.listen(role, "--controller", self.address, *common)

    def start(self, role: str, *words: str) -> int:
        no_key = [] if self.key or os.environ.get("FANMILL_KEY") else ["--no-key"]
        process = subprocess.Popen(
            [f"{self.bin}/fanmill-{role}", "--log-level", "error", *no_key, *words])
        self.stack.enter_context(process)
        self.stack.callback(process.terminate)
        return process.pid

    def listen(self, role: str, *words: str) -> tuple[str, int]:
        file = self.folder / role
        pid = self.start(role, "--address-file", str(file), *words)
        give_up = time.monotonic() + 30
        while not file.exists() and time.monotonic() < give_up:
            time.sleep(0.01)
        return file.read_text().strip(), pid

    def fanmill(self, *words: str, output: str = os.devnull) -> None:
        with open(output, "wb") as file:
            done = subprocess.run([f"{self.bin}/fanmill", *words], stdout=file,
                                  stderr=subprocess.PIPE, text=True, timeout=300)
        assert done.returncode == 0, done.stderr

    def invite(self, name: str, *words: str) -> list[str]:
        """Returns the option that passes a new ticket."""
        path = str(self.folder / name)
        self.fanmill("invite", name, *words, "--controller", self.address, *self.key, output=path)
        return ["--key", path]


class Cluster(Servers):
    """A cluster with a relay. Its workers connect either to the relay or to the controller."""

    def __init__(self, bin_dir: str, stack: contextlib.ExitStack, workers: int, relayed: bool):
        super().__init__(bin_dir, stack)
        self.relay, self.relay_pid = self.listen("relay", *FREE_PORT, "--controller", self.address)
        entry = self.relay if relayed else self.address
        for _ in range(workers):
            self.start("worker", "--slots", "1", "--controller", entry)
        ring.rate_of_noops(bin_dir, self.address, 1000, workers)  # waits for all workers

    def round_trip_ms(self, address: str) -> float:
        return 1000 * float(subprocess.check_output([f"{self.bin}/round_trip", address, "500"]))

    def relay_cpu_s(self) -> float:
        fields = pathlib.Path(f"/proc/{self.relay_pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def paired_runs(args: argparse.Namespace) -> Iterator[tuple[float, ...]]:
    with contextlib.ExitStack() as stack:
        direct, relayed = (Cluster(args.bin, stack, 2, behind) for behind in (False, True))
        for _ in range(args.runs):
            yield (ring.rate_of_noops(args.bin, direct.address, args.tasks, 2),
                   ring.rate_of_noops(args.bin, relayed.relay, args.tasks, 2),
                   direct.round_trip_ms(direct.address),
                   relayed.round_trip_ms(relayed.address),
                   relayed.round_trip_ms(relayed.relay))


def idle_share(args: argparse.Namespace) -> float:
    seconds: float = args.idle
    with contextlib.ExitStack() as stack:
        cluster = Cluster(args.bin, stack, args.idle_workers, True)
        before = cluster.relay_cpu_s()
        time.sleep(seconds)
        used = cluster.relay_cpu_s() - before
    return used / seconds


def cluster_cpu_s(bin_dir: str, work: str, has_door: bool) -> float:
    """Returns the CPU time of a new cluster, of one batch and of the client that reads it."""
    with contextlib.ExitStack() as stack:
        servers = Servers(bin_dir, stack, has_key=True)
        worker = client = ["--controller", servers.address, *servers.key]
        if has_door:
            door, _ = servers.listen("relay", "--door", "0", *servers.state)
            (servers.folder / "door").write_text(f"127.0.0.1:{door.rpartition(':')[2]}\n")
            worker, client = servers.invite("lab", "--worker"), servers.invite("guest")
        # A child counts when it has ended, so this leaves out only the commands above.
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        for _ in range(2):
            servers.start("worker", "--slots", "1", *worker)
        servers.fanmill("submit", "--wait", "--min-workers", "2", *client, *work.split())
    return float(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)


def show_door(args: argparse.Namespace) -> None:
    commands, outputs = (max(2, args.tasks // share) for share in (2000, 200_000))
    header = ["CPU time", "direct, s", "through the door, s", "door / direct"]
    for name, work in (
            (f"{commands:,} commands", f"--array 1-{commands} true"),
            (f"{args.tasks:,} no-op tasks", f"--array 1-{args.tasks} --handler noop"),
            (f"{outputs} outputs of 8 MiB", f"--array 1-{outputs} -I @ head -c 8M /dev/zero")):
        pairs = [[cluster_cpu_s(args.bin, work, has_door) for has_door in (False, True)]
                 for _ in range(args.runs)]
        rows.show(header, name, *(statistics.median(column) for column in zip(*pairs)),
                  statistics.median(door / direct for direct, door in pairs))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin")
    parser.add_argument("--tasks", type=int, default=10_000_000)
    parser.add_argument("--runs", type=int, default=7)
    parser.add_argument("--idle-workers", type=int, default=200)
    parser.add_argument("--idle", type=float, default=10, help="seconds to watch the idle relay")
    parser.add_argument("--door", action="store_true", help="measure the door instead")
    args = parser.parse_args()
    if args.door:
        return show_door(args)
    rate, relayed_rate, trip, worker_trip, both_trip = (
        statistics.median(column) for column in zip(*paired_runs(args)))
    header = ["through a relay", "cost"]
    rows.show(header, "no-op tasks", f"{relayed_rate / rate:.2f} of the direct rate")
    rows.show(header, "round trip, workers behind it", f"{worker_trip - trip:+.2f} ms")
    rows.show(header, "round trip, client behind it too", f"{both_trip - trip:+.2f} ms")
    rows.show(header, f"{args.idle_workers} idle workers",
              f"{100 * idle_share(args):.1f} % of a core")


if __name__ == "__main__":
    main()
