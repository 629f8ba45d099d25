#!/usr/bin/env python3
"""What a relay costs on loopback, beside direct connections in the same run: the rate of no-op
tasks, the round trip of one task, and processor time with idle workers. To measure with
encryption, set FANMILL_KEY to a file from fanmill keygen."""
import argparse
import contextlib
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

import ring
import rows


class Cluster:
    """A cluster with a relay. Its workers connect either to the relay or to the controller."""

    def __init__(self, bin_dir: str, stack: contextlib.ExitStack, workers: int, relayed: bool):
        self.bin, self.stack = bin_dir, stack
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        state = ["--state", str(self.folder / "state"), "--durability", "os"]
        self.address, _ = self.listen("controller", *state)
        to = ["--controller", self.address]
        for role in ("ventilator", "sink"):
            self.listen(role, *to, *state)
        self.relay, self.relay_pid = self.listen("relay", *to)
        entry = self.relay if relayed else self.address
        for _ in range(workers):
            self.start("worker", "--slots", "1", "--controller", entry)
        ring.rate_of_noops(bin_dir, self.address, 1000, workers)  # waits for all workers

    def start(self, role: str, *words: str) -> int:
        process = subprocess.Popen([f"{self.bin}/fanmill-{role}", "--log-level", "error", *words])
        self.stack.enter_context(process)
        self.stack.callback(process.terminate)
        return process.pid

    def listen(self, role: str, *words: str) -> tuple[str, int]:
        file = self.folder / role
        pid = self.start(role, "--listen", "127.0.0.1:0", "--address-file", str(file), *words)
        give_up = time.monotonic() + 30
        while not file.exists() and time.monotonic() < give_up:
            time.sleep(0.01)
        return file.read_text().strip(), pid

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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin")
    parser.add_argument("--tasks", type=int, default=10_000_000)
    parser.add_argument("--runs", type=int, default=7)
    parser.add_argument("--idle-workers", type=int, default=200)
    parser.add_argument("--idle", type=float, default=10, help="seconds to watch the idle relay")
    args = parser.parse_args()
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
