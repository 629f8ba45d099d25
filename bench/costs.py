#!/usr/bin/env python3
"""Compares a pipeline's expected time for new data with its elapsed time.

The pipeline packs each file with xz, checks it, and merges the checksums. Before each measured run
with a history, it has run once on six small files.
"""
import argparse
import json
import os
import pathlib
import random
import shutil
import statistics
import subprocess
import tempfile

import machine
import ring
import rows

PIPELINE = """
[[stage]]
name = "pack"
each = "data/*"
run = "xz -T1 -2 < {} > packed/{/}"
send = "{}"
return = "packed/{/}"

[[stage]]
name = "check"
each = "packed/*"
run = "xz -d < {} | sha256sum > sums/{/}"
send = "{}"
return = "sums/{/}"

[[stage]]
name = "merge"
run = "cat sums/* > all"
send = "sums/*"
return = "all"
"""
KNOWN = [2, 3, 4, 4, 5, 6]  # in units
UNEVEN = KNOWN + [3, 5, 40]
CASES = [("six new files of the known sizes", True, "b", KNOWN),
         ("the known files, four times as large", True, "a", [4 * size for size in KNOWN]),
         ("eight new files, and a large one with the last name", True, "b", UNEVEN),
         ("the same without a history", False, "b", UNEVEN)]


def run(folder: str, prefix: str, sizes: list[int], args: argparse.Namespace) -> dict[str, float]:
    """Replaces the data, runs the pipeline, and returns its report."""
    data = pathlib.Path(folder, "data")
    shutil.rmtree(data, ignore_errors=True)
    data.mkdir()
    for i, size in enumerate(sizes):
        name = f"{prefix}{i}"
        (data / name).write_text(random.Random(name).randbytes(size * args.unit // 2).hex())
    pathlib.Path(folder, "pipeline.toml").write_text(PIPELINE)
    command = [os.path.abspath(args.bin) + "/fanmill", "pipeline", "--state", folder + "/state"]
    subprocess.run(command + ["run", "-j2"], cwd=folder, check=True, capture_output=True)
    return dict(json.loads(subprocess.check_output(command + ["report", "--json"], cwd=folder)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--unit", type=int, default=800_000,
                        help="half the bytes of the smallest file (default: 800000)")
    parser.add_argument("--runs", type=int, default=3,
                        help="take the median of so many runs (default: 3)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin",
                        help="folder of the programs (default: build/bin)")
    args = parser.parse_args()
    for name, has_history, prefix, sizes in CASES:
        reports = []
        for _ in range(args.runs):
            with tempfile.TemporaryDirectory(dir=machine.FOLDER) as folder:
                if has_history:
                    run(folder, "a", KNOWN, args)
                reports.append(run(folder, prefix, sizes, args))
        errors = (100 * abs(each["expected_s"] / each["elapsed_s"] - 1) for each in reports)
        rows.show(["", "elapsed, s", "error of the expected time, %", "times the bound"], name,
                  statistics.median(each["elapsed_s"] for each in reports),
                  statistics.median(errors) if has_history else "",
                  statistics.median(each["elapsed_s"] / each["bound_s"] for each in reports))


if __name__ == "__main__":
    main()
