#!/usr/bin/env python3
"""How cost grows: with the size of what a task is given, with that of what it writes, and with the
numbers of tasks and workers. Through the whole ring (ring.py), every task and every result synced
to the disk; medians.

  bench/growth.py [--only PART]... [--runs N] [--scale FACTOR] [--bin DIR]
"""
import argparse
import math
import os
import statistics
import subprocess
import tempfile
import time

import ring
import rows

TASKS_MAX = 1_000_000
BYTES_MAX = 200_000_000  # of all tasks together
SIZES = (10, 1_000, 100_000)
OUTPUTS = {100_000: 500, 1_000_000: 300, 100_000_000: 4}  # how many of each
# Tasks and workers. The rates are relative to the first pair.
COUNTS = ((10_000_000, 2), (100_000_000, 2), (10_000_000, 1), (10_000_000, 64))


def write_values(path, size, tasks):
    with open(path, "w", encoding="ascii") as file:
        for number in range(tasks):
            file.write(f"{number:0{size}}\n")


def through_the_ring(fanmill, what):
    """Seconds from the start of the command that submits to the last result."""
    began = time.monotonic()
    batch = subprocess.run(fanmill + ["submit"] + what, check=True, capture_output=True, text=True,
                           timeout=300).stdout.strip()
    subprocess.run(fanmill + ["wait", batch], check=True)  # a timeout would poll, and end late
    return time.monotonic() - began


def by_size(bin_dir, runs, scale):
    with tempfile.TemporaryDirectory() as folder, ring.cluster(bin_dir, 2) as (_, address):
        for size in SIZES:
            tasks = math.ceil(scale * min(TASKS_MAX, BYTES_MAX // size))
            write_values(folder + "/values", size, tasks)
            seconds = statistics.median(
                through_the_ring([bin_dir + "/fanmill", "--controller", address],
                                 ["--handler", "noop", "-a", folder + "/values"])
                for _ in range(runs))
            rows.show(["bytes in a task", "tasks/s", "MB/s"],
                      f"{size:,}", tasks / seconds, tasks * size / seconds / 1e6)


def to_the_disk(path, size):
    """Seconds that it takes to append so many bytes, and to sync them."""
    piece = bytes(1_000_000)
    began = time.monotonic()
    with open(path, "wb", buffering=0) as file:
        for _ in range(size // len(piece)):
            file.write(piece)
        os.fdatasync(file.fileno())
    took = time.monotonic() - began
    os.unlink(path)
    return took


def by_xargs(path, values, command):
    """Seconds for the same commands, two at a time, that write straight into one file; synced once."""
    began = time.monotonic()
    with open(values, "rb") as given, open(path, "wb") as file:
        subprocess.run(["xargs", "-P2", "-I{}"] + command, stdin=given, stdout=file, check=True)
        os.fdatasync(file.fileno())
    took = time.monotonic() - began
    os.unlink(path)
    return took


def by_output(bin_dir, runs, scale):
    header = ["bytes of output", "MB/s", "relative to `fdatasync`", "relative to `xargs`"]
    with tempfile.TemporaryDirectory() as folder, ring.cluster(bin_dir, 2) as (_, address):
        fanmill = [bin_dir + "/fanmill", "--controller", address]
        for size, count in OUTPUTS.items():
            tasks = math.ceil(scale * count)
            with open(folder + "/values", "w", encoding="ascii") as file:
                file.write(f"{size}\n" * tasks)
            command = ["head", "-c", "{}", "/dev/zero"]
            took = [(through_the_ring(fanmill, ["-a", folder + "/values"] + command),
                     to_the_disk(folder + "/all", size * tasks),
                     by_xargs(folder + "/all", folder + "/values", command))
                    for _ in range(runs)]
            seconds = statistics.median(ring_s for ring_s, _, _ in took)
            of_disk = statistics.median(disk_s / ring_s for ring_s, disk_s, _ in took)
            of_xargs = statistics.median(xargs_s / ring_s for ring_s, _, xargs_s in took)
            rows.show(header, f"{size:,}", tasks * size / seconds / 1e6, f"{of_disk:.2f}",
                      f"{of_xargs:.2f}")


def by_count(bin_dir, runs, scale):
    header = ["no-op tasks", "workers", "relative rate", "largest process, MiB", "sink, MiB"]
    rates = []
    for count, workers in COUNTS:
        tasks = math.ceil(scale * count)
        with ring.cluster(bin_dir, workers) as (state, address):
            rates.append(statistics.median(ring.rate_of_noops(bin_dir, address, tasks, workers)
                                           for _ in range(1 if count > COUNTS[0][0] else runs)))
            peaks = {name: ring.peak_mib(pid) for name, pid in ring.parts(state).items()}
        rows.show(header, f"{tasks:,}", str(workers), f"{rates[-1] / rates[0]:.2f}",
                  max(peaks.values()), peaks["sink"])


def main():
    parts = {"count": by_count, "size": by_size, "output": by_output}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=parts, action="append")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of tasks")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the executables")
    args = parser.parse_args()
    for name in args.only or parts:
        parts[name](os.path.abspath(args.bin), args.runs, args.scale)


if __name__ == "__main__":
    main()
