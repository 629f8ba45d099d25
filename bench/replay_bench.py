#!/usr/bin/env python3
"""Checks the estimates of the report page ("What would have helped") against real batches.

The first batch has tasks that sleep, on 3 workers with 4 slots each. One worker needs twice as
long, one is killed, and some tasks fail. Then one batch runs for each change that the page
proposes. These batches mostly sleep, so they run side by side.

  bench/replay_bench.py [--tasks N] [--seed N] [--straggler] [--bin DIR] [--page FILE]
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import time

import ring

# In the order of the enum Change in monitor/page/replay.h.
CHANGES = ["no change", "twice the slots", "longest tasks first", "failures take no time",
           "no slow worker", "no worker dies"]
SCRIPT = 'if [ "$SLOW" ]; then sleep {slow}; else sleep {time}; fi; exit {code}'
WORKERS = 3
DEATH_S = 8


@dataclasses.dataclass
class Outcome:
    elapsed_s: float
    longest_s: float
    estimates_s: dict[str, float]


def task_table(args: argparse.Namespace, change: str) -> str:
    draw = random.Random(args.seed)
    rows = ["time,slow,code,cost"]
    for task in range(args.tasks):
        fails = draw.random() < 0.12
        seconds = min(2, draw.lognormvariate(-0.9, 0.5))
        if args.straggler and task == args.tasks - 20:
            seconds = 5
        if fails and change == "failures take no time":
            seconds = 0
        rows.append(f"{seconds:.3f},{2 * seconds:.3f},{int(fails)},{seconds:.3f}")
    return "\n".join(rows) + "\n"


def run(args: argparse.Namespace, change: str) -> Outcome:
    with contextlib.ExitStack() as stack:
        state, address = stack.enter_context(ring.cluster(args.bin, 0, "os"))

        def fanmill(*words: str, table: str = "") -> str:
            done = subprocess.run([args.bin + "/fanmill", words[0], "--controller", address,
                                   *words[1:]], input=table, capture_output=True, text=True,
                                  check=False, timeout=600)
            assert done.returncode in (0, 1), done.stderr  # 1: some tasks failed
            return done.stdout.strip()

        for number in range(1, WORKERS + 1):
            is_slow = number == 1 and change != "no slow worker"
            worker = stack.enter_context(subprocess.Popen(
                [args.bin + "/fanmill-worker", "--controller", address, "--name", f"node{number}",
                 "--no-key", "--slots", "8" if change == "twice the slots" else "4"],
                env={**os.environ, "SLOW": "1" if is_slow else ""}, stderr=subprocess.DEVNULL))
            stack.callback(worker.terminate)
        costs = ["--expect", "{cost}"] if change == "longest tasks first" else []
        batch = fanmill("submit", "--hold", "--min-workers", str(WORKERS), "--retries", "0",
                        "--csv", "--header", *costs, "--shell", SCRIPT,
                        table=task_table(args, change))
        fanmill("start", batch)
        while not (elapsed_s := json.loads(fanmill("report", "--json", batch))["elapsed_s"]):
            time.sleep(0.1)
        if change != "no worker dies":
            time.sleep(max(0, DEATH_S - elapsed_s))
            worker.kill()
        fanmill("wait", batch)
        page = pathlib.Path(state, "page.html")
        fanmill("report", "--html", str(page), batch)
        if args.page and change == "no change":
            shutil.copy(page, args.page)
        found = re.findall(r"data-change=(\d+) data-us=(\d+)", page.read_text(encoding="utf-8"))
        report = json.loads(fanmill("report", "--json", batch))
    return Outcome(report["elapsed_s"], report["task_seconds"]["max"],
                   {CHANGES[int(index)]: int(us) / 1e6 for index, us in found})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tasks", type=int, default=400)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--straggler", action="store_true", help="a task near the end takes 5 s")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the executables")
    parser.add_argument("--page", help="keep the page of the first batch in this file")
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    first = run(args, CHANGES[0])
    proposed = [change for change in first.estimates_s if change != CHANGES[0]]
    with concurrent.futures.ThreadPoolExecutor(len(CHANGES)) as pool:
        outcomes = dict(zip(proposed, pool.map(lambda change: run(args, change), proposed)))
    print("| change | estimate | measured | error | longest task |\n|---|---|---|---|---|")
    for change, estimate_s in first.estimates_s.items():
        real = outcomes.get(change, first)
        print(f"| {change} | {estimate_s:.2f} s | {real.elapsed_s:.2f} s | "
              f"{100 * (estimate_s / real.elapsed_s - 1):+.1f} % | {real.longest_s:.1f} s |")


if __name__ == "__main__":
    main()
