#!/usr/bin/env python3
"""Measures the commands that operate a cluster, and the supervisor; medians.

  fleet       fanmill up and fanmill down, with a worker on this machine and with mock hosts
  doctor      fanmill doctor on an idle cluster, with two workers and with many
  supervisor  the time from kill -9 of all three servers until a new task has its result
  exec        fanmill exec true beside fanmill status, in turns, on a new and on a much used cluster

The mock hosts run on this machine without a login, and share one home that already has the
worker program.
"""
import argparse
import os
import resource
import signal
import statistics
import subprocess
import tempfile
import time

import ring
import rows

TURNS_PER_RUN = 20


def seconds(*command: str, codes: tuple[int, ...] = (0,)) -> float:
    began = time.monotonic()
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode not in codes:
        raise SystemExit(f"fanmill {command[1]} exited with {done.returncode}: {done.stderr}")
    return time.monotonic() - began


def up_and_down(args: argparse.Namespace, *hosts: str) -> tuple[float, float]:
    with tempfile.TemporaryDirectory() as folder:
        state = ["--state", folder + "/state"]
        try:
            up = seconds(args.bin + "/fanmill", "up", "--listen", "127.0.0.1:0", "--slots", "1",
                         *state, *hosts)
        finally:
            down = seconds(args.bin + "/fanmill", "down", *state)
    return up, down


def fleet(args: argparse.Namespace) -> None:
    def show(name: str, *hosts: str) -> None:
        ups, downs = zip(*(up_and_down(args, *hosts) for _ in range(args.runs)))
        rows.show(["hosts", "`up`, s", "`down`, s"], name, statistics.median(ups),
                  statistics.median(downs))

    show("this machine")
    mock = ["--ssh", ring.ROOT + "/tests/deploy/ssh-mock.sh"]
    with tempfile.TemporaryDirectory() as homes:
        os.environ.update(MOCK_HOMES=homes, MOCK_HOME="shared", MOCK_CLIENT="127.0.0.1")
        up_and_down(args, *mock, "node1")  # copies the worker program
        show(f"{args.workers} mock hosts", *mock, f"node[1-{args.workers}]")


def doctor(args: argparse.Namespace) -> None:
    for workers in (2, args.workers):
        with ring.cluster(args.bin, workers) as (_, address):
            # Exit code 1: all checks ran, and one has found a problem of this machine.
            times = [seconds(args.bin + "/fanmill", "doctor", "--controller", address, codes=(0, 1))
                     for _ in range(args.runs)]
        rows.show(["workers", "`fanmill doctor`, s"], str(workers), statistics.median(times))


def supervisor(args: argparse.Namespace) -> None:
    times = []
    for _ in range(args.runs):  # each has a new cluster, because repeated restarts wait longer
        with ring.cluster(args.bin, 2) as (state, address):
            parts = ring.parts(state)
            for name in ("controller", "ventilator", "sink"):
                os.kill(parts[name], signal.SIGKILL)
            times.append(seconds(args.bin + "/fanmill", "submit", "--controller", address, "--wait",
                                 "--handler", "noop", "--array", "1-1"))
    rows.show(["restart", "s"], "`kill -9` of all servers, until a result",
              statistics.median(times))


def wall_and_cpu(command: list[str]) -> tuple[float, float]:
    def cpu() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    before = cpu()
    return seconds(*command), cpu() - before


def exec_cost(args: argparse.Namespace) -> None:
    fanmill = args.bin + "/fanmill"

    def show(cluster: str) -> None:
        commands = {"status": [fanmill, "status"], "exec true": [fanmill, "exec", "true"],
                    "submit --wait true ::: 1": [fanmill, "submit", "--wait", "true", ":::", "1"]}
        turns = [[wall_and_cpu(command) for command in commands.values()]
                 for _ in range(TURNS_PER_RUN * args.runs)]
        medians = [[statistics.median(each) for each in zip(*times)] for times in zip(*turns)]
        for name, (wall, cpu) in zip(commands, medians):
            rows.show(["command", "ms", "CPU of the command, ms", "times `status`"],
                      f"`{name}`, {cluster}", 1000 * wall, 1000 * cpu, wall / medians[0][0])

    with tempfile.TemporaryDirectory() as folder:
        os.environ["FANMILL_STATE"] = folder + "/state"
        try:
            seconds(fanmill, "up", "--listen", "127.0.0.1:0")
            show("new cluster")
            seconds(fanmill, "run", "-j", "8", "-I", "NONE", "--array", f"1-{args.batches}",
                    fanmill, "exec", "true")
            show(f"after {args.batches:,} batches")
        finally:
            seconds(fanmill, "down")


def main() -> None:
    parts = {part.__name__: part for part in (fleet, doctor, supervisor)} | {"exec": exec_cost}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--workers", type=int, default=100,
                        help="workers of the large cluster (default: 100)")
    parser.add_argument("--batches", type=int, default=5000,
                        help="batches of the much used cluster (default: 5000)")
    parser.add_argument("--runs", type=int, default=3, help="runs of each command (default: 3)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    parts[args.part](args)


if __name__ == "__main__":
    main()
