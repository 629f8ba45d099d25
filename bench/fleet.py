#!/usr/bin/env python3
"""What many workers cost their cluster, all of them on this machine: processor time of controller and
ventilator while nothing is to be done; and how long it takes, while a task runs in each, from a kill to
the last worker's receipt, and until no process is left.

  bench/fleet.py [--workers N] [--idle SECONDS] [--bin DIR]
"""
import argparse
import datetime
import os
import re
import subprocess
import time

import ring


def processor_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
        fields = file.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def pids_of(state):
    with open(state + "/pids", encoding="utf-8") as file:
        return {name: int(pid) for pid, _, name, *_ in map(str.split, file)}


def tasks_out(fanmill, batch):
    """That workers have."""
    table = subprocess.run(fanmill + ["status", batch], check=True, capture_output=True, text=True)
    return int(table.stdout.splitlines()[1].split()[5])


def last_leave(state):
    """When the controller heard of the last worker that nothing of it runs any more."""
    with open(state + "/log/controller.log", encoding="utf-8") as log:
        leaves = [line for line in log if re.search(r"worker \d+ .* leaves", line)]
    return datetime.datetime.fromisoformat(leaves[-1].split()[0].removeprefix("time=")).timestamp()


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", type=int, default=200)
    parser.add_argument("--idle", type=float, default=20, help="how long that is looked at")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the executables")
    args = parser.parse_args()
    with ring.cluster(os.path.abspath(args.bin), args.workers) as (state, address):
        pids = pids_of(state)
        print(f"{args.workers} workers of one slot")
        before = {name: processor_seconds(pids[name]) for name in ("controller", "ventilator")}
        time.sleep(args.idle)
        for name, seconds in before.items():
            share = (processor_seconds(pids[name]) - seconds) / args.idle
            print(f"idle: {name} {share:.1%} of a core")
        fanmill = [args.bin + "/fanmill", "--controller", address]
        batch = subprocess.run(fanmill + ["submit", "--array", f"1-{args.workers}", "--min-workers",
                                          str(args.workers), "--", "sleep", "1000"],
                               check=True, capture_output=True, text=True).stdout.strip()
        while tasks_out(fanmill, batch) < args.workers:
            time.sleep(0.1)
        began = time.time()
        shutdown = subprocess.run(fanmill + ["shutdown", "--now"], check=False, capture_output=True,
                                  text=True)
        ended = time.time()
        if shutdown.returncode != 0:
            print(shutdown.stderr.splitlines()[-1])
        print(f"kill: the last receipt after {(last_leave(state) - began) * 1e3:.0f} ms, "
              f"all processes gone after {(ended - began) * 1e3:.0f}")


if __name__ == "__main__":
    main()
