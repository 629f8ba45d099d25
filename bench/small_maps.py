#!/usr/bin/python3
"""Measures the small maps of samplers and optimisers, beside the standard pools and joblib's own.

  PYTHONPATH=build/python bench/small_maps.py [--row ROW]... [--scale FACTOR] [--bin DIR]
                                              [--old PYTHONPATH]

Each pool has two processes, and each argument has new random bytes. The functions belong to this
script, as those of most programs do. The rows need NumPy and joblib.
"""
import argparse
import concurrent.futures
import functools
import importlib
import multiprocessing
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

import fanmill
import functions
import rows
from function_peers import HERE, SLOTS

HEADER = ["shape", "`Executor`, ms", "peer", "its ms", "ratio of the times"]
POOL = "ProcessPoolExecutor"
RUNS = 7
SCRIPT = """
import {module}
with {module}.{pool}(2) as pool:
    assert list(pool.map(abs, range(8))) == list(range(8))"""

numpy, joblib, words = map(importlib.import_module, ("numpy", "joblib", "small_maps_words"))
TABLE = numpy.random.default_rng().random(500_000)

Map = Callable[[Callable[[Any], int], list[Any]], Iterable[int]]
Trial = Callable[[], float]  # It returns the seconds of one map.


def work(item: bytes, seconds: float = 1e-4) -> int:
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass
    return int(item[0])


def with_table(item: bytes) -> int:
    return work(item) + int(TABLE[item[1]])


def with_words(item: bytes) -> int:
    return work(item) + int(words.WORDS["word0"])


def instant(item: bytes) -> int:
    return work(item, 0)


def millisecond(item: bytes) -> int:
    return work(item, 1e-3)


def skewed(item: bytes) -> int:
    return work(item, item[1] / 1000 or 1e-4)


def small(count: int) -> list[bytes]:
    return [os.urandom(16) for _ in range(count)]


def large() -> list[Any]:
    return [numpy.random.SFC64().random_raw(125_000).view("u1") for _ in range(20)]


def with_slow(count: int, positions: Iterable[int], ms: int) -> list[bytes]:
    slow = set(positions)
    return [os.urandom(1) + bytes([ms * (at in slow)]) + os.urandom(14) for at in range(count)]


def maps(run: Map, function: Callable[[Any], int], make: Callable[[], list[Any]],
         count: int) -> float:
    seconds = 0.0
    for _ in range(count):
        items = make()
        began = time.perf_counter()
        values = list(run(function, items))
        seconds += time.perf_counter() - began
        assert values == [item[0] for item in items]
    return seconds / count


def by_joblib(backend: str, **options: Any) -> Map:
    def run(function: Callable[[Any], int], items: list[Any]) -> Iterable[int]:
        with joblib.parallel_backend(backend, **options):
            return list(joblib.Parallel(SLOTS)(map(joblib.delayed(function), items)))
    return run


def script(module: str, pool: str, path: str) -> float:
    began = time.perf_counter()
    subprocess.run([sys.executable, "-c", SCRIPT.format(module=module, pool=pool)], check=True,
                   env={**os.environ, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": ""})
    return time.perf_counter() - began


def race(shape: str, ours: Trial, peer: str, theirs: Trial, runs: int) -> None:
    """The two take turns, and the first turn only warms them."""
    times = [(ours(), theirs()) for _ in range(runs + 1)][1:]
    own, other = (1e3 * statistics.median(each) for each in zip(*times))
    rows.show(HEADER, shape, own, peer, other, own / other)


def measure(args: argparse.Namespace, pools: dict[str, Map]) -> None:
    runs = RUNS if args.scale >= 0.1 else 1
    loop = functools.partial(small, 32)
    for row, shape, peer, function, make, count in (
            ("loop", "maps in a loop: 32 calls of 100 us", POOL, work, loop, 100),
            ("global", "the same, with a global of 4 MB", POOL, with_table, loop, 100),
            ("words", "the same, with a module's dict of 200,000 words", POOL, with_words, loop,
             100),
            ("arguments", "20 arguments of 1 MB", POOL, instant, large, 10),
            ("many", "200 calls of 1 ms", "multiprocessing.Pool", millisecond,
             functools.partial(small, 200), 4),
            ("skewed", "32 calls of 100 us, but the last 4 take 20 ms", POOL, skewed,
             functools.partial(with_slow, 32, range(28, 32), 20), 8),
            ("skewed", "1,000 calls of 100 us, but 8 in a row take 50 ms", POOL, skewed,
             functools.partial(with_slow, 1000, range(900, 908), 50), 1),
            ("joblib", "joblib in a loop: 32 calls of 1 ms", "loky", millisecond, loop, 15),
            ("durable", "durable: maps in a loop", POOL, work, loop, 50),
            ("durable", "durable: the same, with a global of 4 MB", POOL, with_table, loop, 50),
            ("durable", "durable: 20 arguments of 1 MB", POOL, instant, large, 3)):
        if row in args.row:
            ours, theirs = (functools.partial(maps, each, function, make,
                                              max(1, int(count * args.scale)))
                            for each in (pools.get(row, pools["private"]), pools[peer]))
            race(shape, ours, peer, theirs, runs)
    if "script" in args.row:
        shape = "a script of 8 calls, from start to exit"
        start = functools.partial(script, "fanmill", "Executor", functions.PACKAGES)
        race(shape, start, POOL, functools.partial(script, "concurrent.futures", POOL, ""), runs)
        if args.old:
            race(shape, start, "the old version",
                 functools.partial(script, "fanmill", "Executor", args.old), 3 * runs)


def main() -> None:
    names = "loop global words arguments many skewed joblib durable script".split()
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--row", choices=names, action="append", help="measures only these rows")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of maps")
    parser.add_argument("--bin", default=f"{functions.PACKAGES}/../bin",
                        help="folder of the executables")
    parser.add_argument("--old", help="also compares the start with the package in this folder")
    args = parser.parse_args()
    args.row = args.row or names
    os.environ["PYTHONPATH"] = f"{functions.PACKAGES}:{HERE}"
    importlib.import_module("fanmill.joblib")
    # The peers fork, so they start before the threads of the executors.
    with (multiprocessing.Pool(SLOTS) as processes,
          concurrent.futures.ProcessPoolExecutor(SLOTS) as pool):
        pool.submit(os.getpid).result()
        with (functions.ring(args.bin) as cluster, fanmill.Executor(SLOTS) as private,
              fanmill.Executor(cluster=cluster) as durable):
            measure(args, {"private": private.map, "durable": durable.map, POOL: pool.map,
                           "multiprocessing.Pool": processes.map, "loky": by_joblib("loky"),
                           "joblib": by_joblib("fanmill", executor=private)})


if __name__ == "__main__":
    main()
