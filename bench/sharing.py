#!/usr/bin/env python3
"""Measures how batches share a real cluster, which has one worker with four slots.

  waiting  the time of a submit and the memory of the servers, while many batches wait
  small    many waiting batches of one /bin/true, against one batch with as many tasks
  turns    a short batch behind long tasks, and long tasks behind a stream of short ones
  each     the delay from the end of a task to the start of its follower (--after-each)
  memory   the delay from the moment when a task exceeds --memory to its kill
  gpus     tasks with a quarter of a GPU, and a whole GPU among them, on two mock GPUs and 16 slots
"""
import argparse
import json
import os
import statistics
import subprocess
import sys
import time

import ring
import rows

SLOTS = 4
SLOTS_FOR_GPUS = 16  # Only the GPUs limit the tasks.
TWO_GPUS = ("--offer", "gpu=0,1")
SUBMITS_COMPARED = 200
NOW = "date +%s.%N"
# The task exceeds the limit at a random moment. Then it prints the time until it is killed.
GREEDY = """
import random, time
time.sleep(0.2 + random.random() / 2)
held = b"x" * (100 << 20)
for _ in range(2000):
    print(time.time(), flush=True)
    time.sleep(0.005)
"""


class Cluster:
    def __init__(self, args: argparse.Namespace, state: str, address: str) -> None:
        self.program, self.state, self.address = args.bin + "/fanmill", state, address
        self.scale: float = args.scale

    def scaled(self, count: int) -> int:
        return max(2, round(count * self.scale))

    def run(self, verb: str, *words: str, stdin: str = "", code: int = 0) -> str:
        done = subprocess.run([self.program, verb, "--controller", self.address, *words],
                              input=stdin, capture_output=True, text=True)
        if done.returncode != code:
            raise SystemExit(f"fanmill {verb} exited with {done.returncode}: {done.stderr}")
        return done.stdout

    def submit(self, tasks: int, *words: str) -> str:
        """Returns the number of a new batch whose command gets no values."""
        return self.run("submit", "-I", "NONE", "--array", f"1-{tasks}", *words).strip()

    def occupy(self) -> str:
        """Returns the number of a batch that keeps all slots busy until it is cancelled."""
        folder = self.state + "/occupied"
        os.makedirs(folder, exist_ok=True)
        batch = self.submit(SLOTS, "--cwd", folder, "--shell",
                            'touch "$FANMILL_TASK_ID"; exec sleep 100000')
        while len(os.listdir(folder)) < SLOTS:
            time.sleep(0.01)
        for name in os.listdir(folder):
            os.remove(f"{folder}/{name}")
        return batch

    def times(self, batch: str, code: int = 0) -> list[list[float]]:
        """Returns the times that each task has printed, in the order of the tasks."""
        lines = self.run("results", batch, "-k", "--json", code=code).splitlines()
        return [[float(word) for word in json.loads(line)["stdout"].split()] for line in lines]


def show(case: str, value: float, unit: str) -> None:
    rows.show(["case", "measured"], case, f"{rows.rounded(value)} {unit}")


def waiting(cluster: Cluster) -> None:
    cluster.occupy()
    count = cluster.scaled(10_000) - 1  # The limit of an owner includes the occupying batch.
    times = []
    for _ in range(count):
        began = time.monotonic()
        cluster.submit(1, "/bin/true")
        times.append(time.monotonic() - began)
    compared = min(SUBMITS_COMPARED, max(1, count // 2))
    first, last = statistics.median(times[:compared]), statistics.median(times[-compared:])
    case = f"{count + 1:,} unfinished batches"
    show(f"{case}: the first submits", 1000 * first, "ms")
    show(f"{case}: the last submits", 1000 * last, f"ms ({last / first:.2f} times)")
    for server in ("controller", "ventilator", "sink"):
        show(f"{case}: peak memory of the {server}",
             ring.peak_mib(ring.parts(cluster.state)[server]), "MiB")


def small(cluster: Cluster) -> None:
    def seconds(batches: int, tasks: int) -> float:
        occupying = cluster.occupy()
        numbers = [cluster.submit(tasks, "/bin/true") for _ in range(batches)]
        began = time.monotonic()
        cluster.run("cancel", occupying)
        # The newest batch ends among the last, so the second command mostly finds them all ended.
        cluster.run("wait", numbers[-1])
        while any(each["phase"] not in ("done", "failed", "cancelled") for each in
                  json.loads(cluster.run("status", "--json"))["batches"]):
            pass
        return time.monotonic() - began

    count = cluster.scaled(1024)
    one, many = seconds(1, count), seconds(count, 1)
    show(f"one waiting batch of {count:,} `/bin/true`", one, "s")
    show(f"{count:,} waiting batches of one `/bin/true`", many, f"s ({many / one:.2f} times)")


def turns(cluster: Cluster) -> None:
    def behind(first: str, tasks: int, seconds: float) -> tuple[float, float]:
        """Returns the times from the submit to the first start and to the end."""
        earlier = cluster.run("submit", "--handler", "sleep", stdin=first).strip()
        time.sleep(cluster.scale)
        began = time.time()
        later = cluster.submit(tasks, "--shell", f"{NOW}; exec sleep {seconds * cluster.scale}")
        starts = cluster.times(later)
        ended = time.time()
        cluster.run("cancel", earlier)
        return min(starts)[0] - began, ended - began

    _, end = behind(f"{round(6e6 * cluster.scale)}\n" * 60, 20, 0.5)
    show("20 tasks of 0.5 s behind tasks of 6 s: their end", end, "s")
    start, end = behind("1ms\n" * cluster.scaled(100_000), 8, 2)
    show("8 tasks of 2 s behind tasks of 1 ms: their first start", start, "s")
    show("8 tasks of 2 s behind tasks of 1 ms: their end", end, "s")


def show_delays(case: str, delays: list[float]) -> None:
    show(case, 1000 * statistics.median(delays), f"ms (at most {1000 * max(delays):.0f})")


def each(cluster: Cluster) -> None:
    count = cluster.scaled(200)
    earlier = cluster.submit(count, "--hold", "--max-running", "2", "--shell", f"sleep 0.05; {NOW}")
    later = cluster.submit(count, "--after-each", earlier, "--shell", NOW)
    cluster.run("start", earlier)
    starts = cluster.times(later)
    show_delays("`--after-each`: from the end of a task to the start of its follower",
                [start[0] - end[0] for start, end in zip(starts, cluster.times(earlier))])


def memory(cluster: Cluster) -> None:
    batch = cluster.submit(cluster.scaled(20), "--memory", "100M", "--max-running", "1",
                           sys.executable, "-c", GREEDY)
    show_delays("`--memory`: from exceeding the limit to the kill",
                [times[-1] - times[0] if times else 0 for times in cluster.times(batch, code=1)])


def gpus(cluster: Cluster) -> None:
    began = time.monotonic()
    cluster.run("wait", cluster.submit(48, "--need", "gpu=1/4", "sleep", str(cluster.scale)))
    show("48 tasks of 1 s with `gpu=1/4` on two GPUs", time.monotonic() - began, "s")
    # The first tasks differ in length, so that no GPU becomes free by itself.
    lengths = [number / 8 for number in range(1, 9)] + [1] * 400
    stream = cluster.run("submit", "--need", "gpu=1/4", "sleep",
                         stdin="".join(f"{length * cluster.scale}\n" for length in lengths)).strip()
    time.sleep(2 * cluster.scale)
    began = time.time()
    start = cluster.times(cluster.submit(1, "--need", "gpu", "--shell", NOW))[0][0]
    cluster.run("cancel", stream)
    show("a task with a whole GPU behind such tasks: its start", start - began, "s")


def main() -> None:
    parts = {part.__name__: part for part in (waiting, small, turns, each, memory, gpus)}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts), metavar="PART",
                        help="measure only these parts (default: all)")
    parser.add_argument("--scale", type=float, default=1,
                        help="multiply the counts and the times of the tasks by this (default: 1)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    for name in args.only:
        slots, options = (SLOTS_FOR_GPUS, TWO_GPUS) if name == "gpus" else (SLOTS, ())
        with ring.cluster(args.bin, 1, slots=slots, options=options) as (state, address):
            parts[name](Cluster(args, state, address))


if __name__ == "__main__":
    main()
