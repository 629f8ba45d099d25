#!/usr/bin/env python3
"""No-op tasks a second through the whole ring (ventilator, workers, sink and controller, each a
process, over TCP on loopback), with every result on the disk, in the hands of the system, or in
memory alone; beside the ZeroMQ Guide's pipeline in C++, which makes nothing durable and acknowledges
nothing. All alternate in one run, since only ratios in one run mean anything; medians are printed,
with the least and the greatest.

  bench/ring_bench.py [--tasks N] [--workers N] [--runs N] [--bin DIR]
"""
import argparse
import os
import statistics
import sys

import ring


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="utf-8") as file:
        for line in file:
            if line.startswith("VmHWM"):
                return int(line.split()[1]) / 1024
    return 0.0


def children_of(pid):
    try:
        with open(f"/proc/{pid}/task/{pid}/children", encoding="utf-8") as file:
            return [int(word) for word in file.read().split()]
    except FileNotFoundError:
        return []


def tree(pid):
    return [pid] + [p for child in children_of(pid) for p in tree(child)]


# What the ring is measured with: --durability, and the folder of its state (None: the usual one).
MODES = {
    "Fanmill, every result synced to the disk (full)": ("full", None),
    "Fanmill, what was written is the system's (os)": ("os", None),
    "Fanmill, state in memory (os, on a tmpfs)": ("os", "/dev/shm"),
}


def note_peaks(state, peaks):
    """Of each part's memory, by its name."""
    with open(state + "/pids", encoding="utf-8") as file:
        for line in file:
            pid, _, name, *_ = line.split()  # with the time of its start between
            peak = max(peak_mib(p) for p in tree(int(pid)))
            peaks[name] = max(peaks.get(name, 0.0), peak)


def row(name, rates, against):
    median = statistics.median(rates)
    return (f"| {name} | {median:,.0f} | {min(rates):,.0f} to {max(rates):,.0f} | "
            f"{median / against:.2f} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tasks", type=int, default=1_000_000)
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the executables")
    args = parser.parse_args()
    bin_dir = os.path.abspath(args.bin)
    if not os.path.exists(bin_dir + "/guide_pipeline"):
        sys.exit("bench/ring_bench.py: build first, with ./test or cmake --build build")
    guides, rings, peaks = [], {mode: [] for mode in MODES}, {}
    for _ in range(args.runs):
        guides.append(ring.guide(bin_dir, args.tasks, args.workers))
        for mode, (durability, parent) in MODES.items():
            with ring.cluster(bin_dir, args.workers, durability, parent) as (state, address):
                rings[mode].append(ring.rate_of_noops(bin_dir, address, args.tasks, args.workers))
                note_peaks(state, peaks)
    base = statistics.median(guides)
    print(f"{args.tasks:,} no-op tasks, {args.workers} workers, {args.runs} runs of each in turn\n")
    print("| | tasks/s, median | range | of the Guide's |")
    print("|---|---|---|---|")
    print(row("the Guide's pipeline in C++", guides, base))
    for mode, rates in rings.items():
        print(row(mode, rates, base))
    print("\nPeak memory: " + ", ".join(f"{n} {m:.0f} MiB" for n, m in sorted(peaks.items())))


if __name__ == "__main__":
    main()
