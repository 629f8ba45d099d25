#!/usr/bin/env python3
"""Compares the time of batches without shares and pinning on real clusters of two builds.

The builds take turns, and each pair of runs gives one ratio. A ratio below 1 means that this build
is faster. The state is in memory, so that the disk adds no noise.
"""
import argparse
import json
import os
import statistics

import ring
import rows
import sharing

HEADER = ["batch", "this build, s", "the other, s", "this / other", "range"]
CASES = {"no-op tasks": (5_000_000, ["--handler", "noop"]),
         "no-op tasks with `--need gpu`": (5_000, ["--handler", "noop", "--need", "gpu"]),
         "`/bin/true`": (3_000, ["/bin/true"])}


def seconds(bin_dir: str, tasks: int, words: list[str]) -> float:
    with ring.cluster(bin_dir, 1, "os", "/dev/shm", 2, sharing.TWO_GPUS) as (state, address):
        cluster = sharing.Cluster(argparse.Namespace(bin=bin_dir, scale=1), state, address)
        batch = cluster.run("submit", "--array", f"1-{tasks}", *words).strip()
        cluster.run("wait", batch)
        return float(json.loads(cluster.run("report", "--json", batch))["elapsed_s"])


def compare(name: str, this: str, other: str, runs: int) -> None:
    tasks, words = CASES[name]
    ours: list[float] = []
    theirs: list[float] = []
    builds = [(this, ours), (other, theirs)]
    for _ in range(runs):
        for bin_dir, times in builds:
            times.append(seconds(os.path.abspath(bin_dir), tasks, words))
        builds.reverse()
    ratios = [own / other for own, other in zip(ours, theirs)]
    rows.show(HEADER, f"{tasks:,} {name}", statistics.median(ours), statistics.median(theirs),
              f"{statistics.median(ratios):.3f}", f"{min(ratios):.2f} to {max(ratios):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", help="folder of the other build's programs")
    parser.add_argument("--runs", type=int, default=10, help="pairs of runs (default: 10)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    args = parser.parse_args()
    for name in CASES:
        compare(name, args.bin, args.other, args.runs)


if __name__ == "__main__":
    main()
