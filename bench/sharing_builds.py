#!/usr/bin/env python3
"""Compares the ventilator's CPU time in the sharing_sim of two builds.

The builds take turns, and each pair of runs gives one ratio. A ratio below 1 means that this build
is faster. All other figures are simulated, so they change only with the scheduling. If one of them
differs between the builds, the exit code is 1.
"""
import argparse
import statistics
import subprocess
import sys

import layout
import ring
import rows

CORE = "the ventilator's core"
HEADER = [CORE, "this build, %", "the other, %", "this / other", "range"]

Figures = dict[tuple[str, str], str]  # by case and figure


def simulate(bin_dir: str, only: str, seed: int) -> Figures:
    program = bin_dir + "/sharing_sim"
    try:
        done = subprocess.run([program, "--seed", str(seed), *(["--only", only] if only else [])],
                              stdout=subprocess.PIPE, text=True)
    except OSError as error:
        sys.exit(f"cannot run {program}: {error.strerror}; build the target sharing_sim")
    if done.returncode not in (0, 1):  # With 1, a figure has only missed its requirement.
        sys.exit(f"{program} failed with exit code {done.returncode}")
    figures = {(case, name): value
               for grid in rows.parse(done.stdout) for case, name, value in grid[1:]}
    if not any(name == CORE for _, name in figures):
        sys.exit(f"{program} measured no CPU time; omit --only, or name a case with mixed needs")
    return figures


def compare(ours: list[Figures], theirs: list[Figures]) -> rows.Grid:
    """Returns a table with the medians of each case whose CPU time both builds measure."""
    grid = [HEADER]
    for case, name in ours[0]:
        if name != CORE or (case, name) not in theirs[0]:
            continue
        this, other = ([layout.figure_in(run[case, name]) for run in runs]
                       for runs in (ours, theirs))
        ratios = [a / b for a, b in zip(this, other)]
        medians = [rows.rounded(statistics.median(each)) for each in (this, other, ratios)]
        grid.append([case, *medians, f"{min(ratios):.2f} to {max(ratios):.2f}"])
    return grid


def differences(ours: Figures, theirs: Figures) -> list[str]:
    return [f"{case}: {name}: {value} in this build, but {theirs[case, name]} in the other"
            for (case, name), value in ours.items()
            if name != CORE and theirs.get((case, name), value) != value]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", metavar="OTHER", help="folder of the other build's programs")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", metavar="DIR",
                        help="folder of this build's programs (default: build/bin)")
    parser.add_argument("--runs", type=int, default=5, help="runs of each build (default: 5)")
    parser.add_argument("--only", default="", metavar="TEXT",
                        help="run only the cases whose name contains this text (default: all)")
    args = parser.parse_args()
    if args.runs < 1:
        parser.error("--runs must be at least 1")
    ours: list[Figures] = []
    theirs: list[Figures] = []
    turns = [(args.other, theirs), (args.bin, ours)]
    for seed in range(1, args.runs + 1):
        for bin_dir, runs in turns:
            runs.append(simulate(bin_dir, args.only, seed))
        turns.reverse()  # A machine that becomes slower then favours neither build.
    print(rows.text(compare(ours, theirs)))
    lines = [f"seed {seed}: {line}" for seed, pair in enumerate(zip(ours, theirs), 1)
             for line in differences(*pair)]
    if lines:
        sys.exit("\n".join(lines))
    print("\nThe simulated figures of both builds are equal.")


if __name__ == "__main__":
    main()
