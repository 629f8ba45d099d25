#!/usr/bin/env python3
"""Measures many workers of one slot, all on this machine: the time until they are ready, the
processor time of the idle controller and ventilator, the time until each worker has a task, and the
time from a kill to the last worker's receipt.

  bench/fleet.py [--workers N...] [--idle SECONDS] [--bin DIR]
"""
import argparse
import datetime
import os
import re
import subprocess
import time

import ring
import rows

HEADER = ["workers", "ready, s", "idle, % of a core", "all have a task, s", "kill, ms"]
HAND_OUT_LIMIT_S = 120


def processor_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
        fields = file.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def tasks_out(fanmill, batch):
    """That workers have."""
    table = subprocess.run(fanmill + ["status", batch], check=True, capture_output=True, text=True)
    return int(table.stdout.splitlines()[1].split()[5])


def last_leave(state):
    """When the controller heard of the last worker that nothing of it runs any more."""
    with open(state + "/log/controller.log", encoding="utf-8") as log:
        leaves = [line for line in log if re.search(r"worker \d+ .* leaves", line)]
    return datetime.datetime.fromisoformat(leaves[-1].split()[0].removeprefix("time=")).timestamp()


def measure(bin_dir, workers, idle_s):
    """Yields the figures in the order of HEADER."""
    began = time.time()
    with ring.cluster(bin_dir, workers) as (state, address):
        yield time.time() - began
        servers = [ring.parts(state)[name] for name in ("controller", "ventilator")]
        time.sleep(idle_s / 5)  # the last workers still open their lanes
        before = sum(map(processor_seconds, servers))
        time.sleep(idle_s)
        yield f"{100 * (sum(map(processor_seconds, servers)) - before) / idle_s:.1f}"
        fanmill = [bin_dir + "/fanmill", "--controller", address]
        began = time.time()
        batch = subprocess.run(fanmill + ["submit", "--array", f"1-{workers}", "--min-workers",
                                          str(workers), "--", "sleep", "1000"],
                               check=True, capture_output=True, text=True).stdout.strip()
        while tasks_out(fanmill, batch) < workers:
            if time.time() - began > HAND_OUT_LIMIT_S:
                raise TimeoutError(f"some workers have no task after {HAND_OUT_LIMIT_S} s")
            time.sleep(0.1)
        yield time.time() - began
        began = time.time()
        shutdown = subprocess.run(fanmill + ["shutdown", "--now"], check=False, capture_output=True)
        yield "not confirmed" if shutdown.returncode else (last_leave(state) - began) * 1e3


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", type=int, nargs="+", default=[200])
    parser.add_argument("--idle", type=float, default=10, help="how long that is looked at")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the executables")
    args = parser.parse_args()
    for workers in args.workers:
        cells = [f"{workers:,}"]
        try:
            for figure in measure(os.path.abspath(args.bin), workers, args.idle):
                cells.append(figure)
        finally:
            rows.show(HEADER, *cells, *[rows.FAILED] * (len(HEADER) - len(cells)))


if __name__ == "__main__":
    main()
