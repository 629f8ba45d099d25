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
import rows

# What the ring is measured with: --durability, and the folder of its state (None: the usual one).
MODES = {
    "`--durability full`": ("full", None),
    "`--durability os`": ("os", None),
    "`--durability os`, state in memory": ("os", "/dev/shm"),
}
HEADER = ["no-op tasks", "tasks/s", "range", "relative to the Guide's", "relative to `full`"]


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
    guides, rings = [], {mode: [] for mode in MODES}
    for _ in range(args.runs):
        guides.append(ring.guide(bin_dir, args.tasks, args.workers))
        for mode, (durability, parent) in MODES.items():
            with ring.cluster(bin_dir, args.workers, durability, parent) as (_, address):
                rings[mode].append(ring.rate_of_noops(bin_dir, address, args.tasks, args.workers))
    guide, full = statistics.median(guides), statistics.median(rings["`--durability full`"])
    for name, rates in ({"the Guide's pipeline in C++": guides} | rings).items():
        median = statistics.median(rates)
        rows.show(HEADER, name, median, f"{rows.rounded(min(rates))} to {rows.rounded(max(rates))}",
                  f"{median / guide:.2f}", f"{median / full:.2f}")


if __name__ == "__main__":
    main()
