#!/usr/bin/env python3
"""Measures how often the dashboard's band contains the true end of a batch.

`record` runs real batches of 16 kinds, each on a cluster of its own, and stores the samples that
the dashboard would take. `judge` replays them through the forecast. Judge a change of the forecast
on recordings with a seed that you did not use to make the change.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import math
import os
import pathlib
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import ring
import rows

# Draws the run time of a task, with a mean of about 1, from its place in the batch (0 to 1).
Shape = Callable[[random.Random, float], float]


def even(dice: random.Random, _: float) -> float:
    return dice.uniform(0.2, 1.8)


def skewed(dice: random.Random, _: float) -> float:
    return dice.lognormvariate(-0.5, 1)


def two_sizes(dice: random.Random, _: float) -> float:
    return dice.uniform(0.8, 1.2) * (8 if dice.random() < 0.06 else 0.55)


@dataclasses.dataclass
class Kind:
    shape: Shape = even
    rounds: tuple[float, float] = (10, 60)  # tasks for each slot
    declared: tuple[float, float] | None = None  # largest bias, and noise; both as logarithms
    failing: float = 0  # the share of tasks whose first attempt fails
    hanging: float = 0  # the share of tasks that run into their time limit
    worker: str = ""  # what a further worker does: "slow", "joins" or "dies"
    second_batch: bool = False
    handler: str = "exec"


KINDS = {
    "equal": Kind(lambda dice, place: 1),
    "even": Kind(),
    "exponential": Kind(lambda dice, place: dice.expovariate(1)),
    "skewed": Kind(skewed),
    "two-sizes": Kind(two_sizes),
    "few-long": Kind(rounds=(2, 5)),
    "many-short": Kind(rounds=(500, 1000), handler="sleep"),
    "declared-well": Kind(skewed, declared=(0, 0.1)),
    "declared-badly": Kind(skewed, declared=(1, 0.5)),
    "retries": Kind(failing=0.15),
    "timeouts": Kind(hanging=0.02),
    "slow-worker": Kind(worker="slow"),
    "two-batches": Kind(second_batch=True),
    "growing": Kind(lambda dice, place: even(dice, place) * (0.85 + 0.3 * place)),
    "worker-joins": Kind(worker="joins"),
    "worker-dies": Kind(worker="dies"),
}


@contextlib.contextmanager
def process(*words: str, **variables: str) -> Iterator["subprocess.Popen[bytes]"]:
    with subprocess.Popen(words, env=os.environ | variables, stderr=subprocess.DEVNULL) as child:
        try:
            yield child
        finally:
            child.terminate()


def submit(fanmill: list[str], kind: Kind, dice: random.Random, slots: int, seconds: float) -> str:
    """Submits a held batch that takes about so many seconds, and returns its number."""
    rounds = math.exp(dice.uniform(*map(math.log, kind.rounds)))
    tasks, mean = round(rounds * slots), seconds / rounds
    times = [mean * kind.shape(dice, task / tasks) for task in range(tasks)]
    words = ["submit", "--hold"]
    if kind.handler == "sleep":
        words += ["--handler", "sleep"]
        rows = [f"{round(each * 1e6)}" for each in times]
    else:
        bias, noise = kind.declared or (0, 0)
        bias = dice.uniform(-bias, bias)
        rows = ["run,slow,cost,fails"] + [
            f"{1000 if dice.random() < kind.hanging else each:.3f},{2.5 * each:.3f},"
            f"{each * dice.lognormvariate(bias, noise):.4f},{int(dice.random() < kind.failing)}"
            for each in times]
        words += ["--csv", "--header", "--cwd", "/", "--retries", "1" if kind.failing else "0"]
        words += ["--expect", "{cost}"] if kind.declared else []
        words += ["--timeout", f"{round(mean * 5000)}ms"] if kind.hanging else []
        if kind.failing:
            words += ["--shell", 'sleep {run}; [ "$FANMILL_ATTEMPT" -gt {fails} ]']
        elif kind.worker == "slow":
            words += ["--shell", '[ -z "$SLOW" ] || exec sleep {slow}; exec sleep {run}']
        else:
            words += ["--", "sleep", "{run}"]
    return subprocess.run(fanmill + words, input="\n".join(rows), check=True, capture_output=True,
                          text=True).stdout.strip()


def record(bin_dir: str, tape: pathlib.Path, kind: Kind, scale: float) -> None:
    dice = random.Random(tape.name)
    slots, seconds = dice.choice([4, 6, 8, 12, 16, 24]), scale * dice.uniform(15, 45)
    with contextlib.ExitStack() as stack:
        _, address = stack.enter_context(ring.cluster(bin_dir, 1, "os"))
        fanmill = [bin_dir + "/fanmill", "--controller", address]

        def start_worker(count: int, **variables: str) -> "subprocess.Popen[bytes]":
            return stack.enter_context(process(bin_dir + "/fanmill-worker", "--controller", address,
                                               "--no-key", "--slots", str(count), **variables))

        def ready_slots() -> int:
            status = json.loads(subprocess.check_output(fanmill + ["status", "--json"]))
            return sum(each["slots"] for each in status["members"] if each["state"] == "ready")

        further = slots // 4
        start_worker(slots - further - 1)  # the cluster has one slot of its own
        if kind.worker != "joins":
            worker = start_worker(further, SLOW="1" if kind.worker == "slow" else "")
        while ready_slots() < slots - (further if kind.worker == "joins" else 0):
            time.sleep(0.5)
        parts = [0.6, 0.4] if kind.second_batch else [1.0]
        batches = [submit(fanmill, kind, dice, slots, seconds * part) for part in parts]
        stack.enter_context(process(bin_dir + "/forecast_tape", "record", address, str(tape)))
        for batch in batches:
            subprocess.run(fanmill + ["start", batch], check=True, capture_output=True)
        time.sleep(dice.uniform(0.1, 0.7) * seconds)
        if kind.worker == "joins":
            start_worker(further)
        elif kind.worker == "dies":
            worker.kill()
        for batch in batches:
            subprocess.run(fanmill + ["wait", batch], check=False, capture_output=True)
        time.sleep(3)  # a sample must contain the report


@dataclasses.dataclass
class Second:
    now: float
    end: float
    band: list[float]  # least, likely, most; empty without a forecast


def replay(bin_dir: str, tape: pathlib.Path, single: bool) -> list[list[Second]]:
    """Returns the seconds of each batch of the recording."""
    verb = "single" if single else "replay"
    out = subprocess.check_output([bin_dir + "/forecast_tape", verb, tape], text=True)
    lines = [line.split() for line in out.splitlines()]
    ends = {line[1]: float(line[2]) for line in lines if line[0] == "end"}
    if ends.keys() != {line[0] for line in lines} - {"end"}:
        print(f"{tape} lacks the end of a batch, and is left out", file=sys.stderr)
        return []
    return [[Second(float(line[1]), end, [float(word) for word in line[2:]])
             for line in lines if line[0] == batch and float(line[1]) < end]
            for batch, end in ends.items()]


def show(name: str, batches: list[list[Second]]) -> None:
    seconds = [second for batch in batches for second in batch]
    known = [second for second in seconds if second.band]
    if not known:
        return
    early = sum(second.end < second.band[0] for second in known) / len(known)
    late = sum(second.end > second.band[2] for second in known) / len(known)
    width = statistics.median((s.band[2] - s.band[0]) / (s.end - s.now) for s in known)
    error = statistics.median(abs(s.band[1] - s.end) / (s.end - s.now) for s in known)
    shares = (len(known) / len(seconds), 1 - early - late, early, late, width, error)
    rows.show(["kind", "batches", "seconds", "with a band", "inside", "earlier", "later", "width",
               "error"], name, str(len(batches)), f"{len(seconds):,}",
              *(f"{share:.0%}" for share in shares))


def judge(bin_dir: str, folder: pathlib.Path, single: bool) -> None:
    """The width of the band and the error of its middle are medians, as shares of the time left."""
    everything = []
    for name in KINDS:
        batches = [batch for tape in sorted(folder.glob(name + ".*.tape"))
                   for batch in replay(bin_dir, tape, single)]
        everything += batches
        show(name, batches)
    show("all", everything)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=["record", "judge"])
    parser.add_argument("folder", type=pathlib.Path, help="folder of the recordings")
    parser.add_argument("--seed", type=int, default=1, help="decides the batches (default: 1)")
    parser.add_argument("--each", type=int, default=7, help="recordings of each kind (default: 7)")
    parser.add_argument("--only", choices=KINDS, action="append", help="record only this kind")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the time of a batch")
    parser.add_argument("--clusters", type=int, default=16, help="clusters at a time (default: 16)")
    parser.add_argument("--single", action="store_true",
                        help="make each forecast from one sample, as fanmill status does")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    options = parser.parse_args()
    jobs = []
    if options.verb == "record":
        options.folder.mkdir(parents=True, exist_ok=True)
        with concurrent.futures.ThreadPoolExecutor(options.clusters) as pool:
            jobs = [pool.submit(record, options.bin,
                                options.folder / f"{name}.{options.seed}.{number}.tape",
                                KINDS[name], options.scale)
                    for number in range(options.each) for name in options.only or KINDS]
    judge(options.bin, options.folder, options.single)
    for job in jobs:
        job.result()  # raises the error of a recording that has failed


if __name__ == "__main__":
    main()
