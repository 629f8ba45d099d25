#!/usr/bin/python3
"""Measures Python functions on Fanmill and on its peers, each with two processes that work.

  PYTHONPATH=build/python bench/functions.py [--only PART]... [--row ROW]... [--scale FACTOR]
                                             [--bin DIR]

Fanmill runs as `fanmill up` starts it: over TCP, encrypted, each result synced to the disk. Its
times include the start of the batch and of the tools. The peers are running when the clock starts,
and keep everything in memory. The part `executor` differs: it warms every pool, and also measures a
private cluster. To install all peers:

  apt-get install python3-ipyparallel python3-distributed python3-celery python3-redis \\
    redis-server python3-sklearn
"""
import argparse
import contextlib
import math
import os
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
import timeit
import traceback
import warnings
from typing import Any, Callable, Iterable, Iterator

import fanmill
import function_executor
import rows
from function_peers import HERE, PEERS, SLOTS, Map
from function_work import nap, same, spin

PACKAGES = os.path.dirname(os.path.dirname(os.path.abspath(fanmill.__file__)))
NOOPS = 300_000
CHUNK = 4096
RATES = ["items/s", "1 in a task", "4,096 in a task", "50,000 in a task", "one call, ms"]
EVENTS = ["Fanmill", "measured"]


@contextlib.contextmanager
def ring(bin_dir: str) -> Iterator[fanmill.Cluster]:
    tool = shlex.join([sys.executable, "-m", "fanmill", "function_work", "same", "json"])
    with tempfile.TemporaryDirectory(dir="/var/tmp") as state:
        subprocess.run([f"{bin_dir}/fanmill", "up", "--state", state, "--listen", "127.0.0.1:0",
                        "--workers", "0"], check=True, capture_output=True)
        with open(f"{state}/address", encoding="utf-8") as file:
            address, key = file.read().strip(), f"{state}/cluster.key"
        with subprocess.Popen([f"{bin_dir}/fanmill-worker", "--controller", address, "--key", key,
                               "--slots", str(SLOTS), "--tool", f"same={tool}",
                               "--log", f"{state}/worker.log"]) as worker:
            try:
                with fanmill.connect(address, key) as cluster:
                    list(cluster.map("noop", [""], timeout=60))
                    yield cluster
            finally:
                subprocess.run([f"{bin_dir}/fanmill", "down", "--now", "--state", state],
                               capture_output=True)
                worker.terminate()


def seconds(call: Callable[[], object], runs: int) -> float:
    return statistics.median(timeit.repeat(call, number=1, repeat=runs))


def rate(run: Callable[[list[Any]], Iterable[Any]], items: list[Any], runs: int = 3) -> float:
    def checked() -> None:
        assert list(run(items)) == items
    return len(items) / seconds(checked, runs)


def function_rate(cluster: fanmill.Cluster, scale: float, size: int) -> float:
    count = NOOPS if size == 1 else 5 * NOOPS
    return rate(lambda items: cluster.map(same, items, chunksize=size),
                list(range(int(count * scale))))


def noop(cluster: fanmill.Cluster, scale: float) -> None:
    with cluster.caller(same) as remote:
        one = seconds(lambda: remote(0), int(200 * scale) + 1)
    rows.show(RATES, "**Fanmill**, `map` and `caller`", function_rate(cluster, scale, 1),
              function_rate(cluster, scale, CHUNK), "", one * 1e3)
    script = fanmill.Tool(sys.executable, f"{HERE}/function_work.py")
    rows.show(RATES, "**Fanmill**, a plain script",
              rate(lambda items: cluster.map(script, items),
                   [b"%d" % n for n in range(int(NOOPS * scale))]))


def rates_by_size(run: Map, scale: float) -> dict[int, float]:
    """Each size gets about a second of work at the rate of the size before, and full batches."""
    rates = {}
    last = 200.0
    for size in (1, 256, CHUNK, 50_000):
        batches = max(last / size, 2 if size > CHUNK else 30)
        items = list(range(math.ceil(batches * scale / SLOTS) * SLOTS * size))
        last = rates[size] = rate(lambda items: run(items, size), items, runs=1)
    return rates


def peers(_: fanmill.Cluster, scale: float) -> None:
    for name, start in PEERS.items():
        try:
            with start() as run:
                run(list(range(20)), 1)
                rates = rates_by_size(run, scale)
                one = seconds(lambda: run([0], 1), 20)
        except (ModuleNotFoundError, FileNotFoundError):
            rows.show(RATES, name, rows.NOT_INSTALLED)
        except Exception:  # the next peer may work
            traceback.print_exc()
            rows.show(RATES, name, rows.FAILED)
        else:
            rows.show(RATES, name, rates[1], rates[CHUNK], rates[50_000], one * 1e3)


def call(cluster: fanmill.Cluster, scale: float) -> None:
    runs = int(100 * scale) + 1
    own = seconds(lambda: list(cluster.map("same", [0], codec="json")), runs)
    rows.show(EVENTS, "a batch of one call, worker's tool", f"{own * 1e3:.0f} ms")
    fresh = seconds(lambda: list(cluster.map(same, [0])), runs // 10 + 1)
    rows.show(EVENTS, "the same, starting a tool", f"{fresh * 1e3:.0f} ms")


def crash(cluster: fanmill.Cluster, scale: float) -> None:
    items = [n % 100 == 99 for n in range(max(100, int(800 * scale)))]
    begun = time.monotonic()
    values = list(cluster.map(nap, items, return_exceptions=True))
    elapsed = time.monotonic() - begun
    assert all("SIGABRT" in str(value) if crashes else value is None
               for value, crashes in zip(values, items, strict=True))
    calm = seconds(lambda: list(cluster.map(nap, [False] * len(items))), 1)
    rows.show(EVENTS, "every 100th task of 10 ms crashes", f"{calm / elapsed:.2f} of the speed")


def cancel(cluster: fanmill.Cluster, scale: float) -> None:
    times = []
    for _ in range(int(10 * scale) + 1):
        with tempfile.TemporaryDirectory() as folder:
            batch = cluster.submit(spin, [folder] * 100)
            while len(os.listdir(folder)) < SLOTS:
                time.sleep(0.01)
            times.append(seconds(batch.cancel, 1) * 1e3)
            assert not set(os.listdir(folder)) & set(os.listdir("/proc"))
    rows.show(EVENTS, "cancelling running functions", f"{statistics.median(times):.0f} ms")


def main() -> None:
    parts = {part.__name__: part for part in (call, cancel, crash, noop, peers)}
    parts["executor"] = lambda cluster, scale: function_executor.compare(
        cluster, args.bin, scale, args.row or function_executor.ROWS)
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=parts, action="append")
    parser.add_argument("--row", choices=function_executor.ROWS, action="append",
                        help="measures only these rows of the part `executor`")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of tasks")
    parser.add_argument("--bin", default=f"{PACKAGES}/../bin", help="folder of the executables")
    args = parser.parse_args()
    os.environ["PYTHONPATH"] = f"{PACKAGES}:{HERE}"
    warnings.simplefilter("ignore")  # Dask warns of large batches
    with ring(args.bin) as cluster:
        for name in args.only or (["executor"] if args.row else parts):
            parts[name](cluster, args.scale)


if __name__ == "__main__":
    main()
