"""Measures fanmill.Executor beside other pools, for functions.py.

A trial takes a scale, does its work once, checks the results, and returns the seconds that count.
"""
import concurrent.futures
import contextlib
import functools
import gc
import importlib
import multiprocessing.pool
import os
import statistics
import subprocess
import tempfile
import time
from typing import Any, Callable, Iterable

import fanmill
import rows
from function_peers import SLOTS, dask_client
from function_work import noise, same, sum_of_part

Trial = Callable[[float], float]

HEADER = ["work", "`Executor`", "peer", "its figure", "relative speed"]
PRIVATE, DURABLE = "private", "durable"
POOL = "ProcessPoolExecutor"
ARRAY_BYTES = 100_000_000
ARRAY_CALLS = 20
MAPPED_BYTES = 48_000_000
LINKS = 10_000
RESULT_BYTES = 10_000_000
RESULTS = 50
ROWS = "map", "submits", "loops", "call", "chain", "array", "results", "mapped", "search"


def compare(cluster: fanmill.Cluster, bin_dir: str, scale: float, names: Iterable[str]) -> None:
    """Measures the rows with these names."""
    # The peers fork, so they start before the threads of the executors.
    with (multiprocessing.Pool(SLOTS) as processes,
          concurrent.futures.ProcessPoolExecutor(SLOTS) as pool):
        pool.submit(same, 0).result()
        with fanmill.Executor(SLOTS) as private, fanmill.Executor(cluster=cluster) as durable:
            ours = {DURABLE: durable, PRIVATE: private}
            measures: dict[str, Callable[[], None]] = {
                "map": lambda: maps(ours, cluster, processes, scale),
                "submits": lambda: many_submits(ours, pool, scale),
                "loops": lambda: loops(private, pool, scale),
                "call": lambda: race("one call at a time", " ms", scale,
                                     {PRIVATE: single_calls(private)}, {POOL: single_calls(pool)}),
                "chain": lambda: race(f"a link in a chain of {int(LINKS * scale):,} calls", " ms",
                                      scale, {PRIVATE: chain(private)},
                                      {"one call at a time": single_calls(private, LINKS)}),
                "array": lambda: shared_array(ours, pool, scale),
                "results": lambda: large_results(ours, pool, f"{bin_dir}/bare_results", scale),
                "mapped": lambda: mapped_input(private, scale),
                "search": lambda: grid_search(private, scale)}
            for name in names:
                measures[name]()


def maps(ours: dict[str, fanmill.Executor], cluster: fanmill.Cluster,
         processes: multiprocessing.pool.Pool, scale: float) -> None:
    race("`map`", "/s", scale,
         {name: per_item(functools.partial(each.map, same), 1_000_000)
          for name, each in ours.items()},
         {"`cluster.map`": per_item(functools.partial(cluster.map, "same", codec="json"), 200_000),
          "multiprocessing.Pool": per_item(functools.partial(processes.map, same), 1_000_000)})


def many_submits(ours: dict[str, fanmill.Executor], pool: concurrent.futures.Executor,
                 scale: float) -> None:
    def submits(executor: concurrent.futures.Executor) -> Trial:
        return per_item(lambda items: [future.result() for future in
                                       [executor.submit(same, item) for item in items]], 10_000)

    with contextlib.ExitStack() as stack:
        dask = None
        if installed("distributed"):
            client = stack.enter_context(dask_client())
            dask = per_item(lambda items: list(client.gather(
                [client.submit(same, item, pure=False) for item in items])), 1_000)
        race("many `submit`s", "/s", scale, {name: submits(each) for name, each in ours.items()},
             {POOL: submits(pool), "Dask": dask})


def loops(private: fanmill.Executor, pool: concurrent.futures.Executor, scale: float) -> None:
    if not (module := installed("function_loops")):
        return rows.show(HEADER, "loops", "", "NumPy", rows.NOT_INSTALLED)
    for name, (loop, work) in module.LOOPS.items():
        ours, theirs = (per_item(functools.partial(loop, each, work), 5_000)
                        for each in (private, pool))
        race(name, "/s", scale, {PRIVATE: ours}, {POOL: theirs})


def single_calls(executor: concurrent.futures.Executor, count: int = 500) -> Trial:
    return per_item(lambda items: [executor.submit(same, item).result() for item in items], count)


def chain(executor: fanmill.Executor) -> Trial:
    """Each call gets the future of the call before it. The time includes the submits."""
    def trial(scale: float) -> float:
        links = max(SLOTS, int(LINKS * scale))

        def calls() -> object:
            last: Any = 7
            for _ in range(links):
                last = executor.submit(same, last)
            return last.result()
        return timed(calls, 7) / links
    return trial


def shared_array(ours: dict[str, fanmill.Executor], pool: concurrent.futures.Executor,
                 scale: float) -> None:
    work = f"{ARRAY_CALLS} calls with {ARRAY_BYTES * scale / 1e6:g} MB"
    if not (numpy := installed("numpy")):
        return rows.show(HEADER, work, "", "NumPy", rows.NOT_INSTALLED)

    def trial(executor: concurrent.futures.Executor, share: Callable[[Any], Any],
              scale: float) -> float:
        # The array is new and random, so neither a cache nor compression helps.
        array = numpy.random.default_rng().integers(1 << 63, size=int(ARRAY_BYTES * scale) // 8)

        def calls() -> list[int]:
            handle = share(array)
            futures = [executor.submit(sum_of_part, handle, part, ARRAY_CALLS)
                       for part in range(ARRAY_CALLS)]
            return [future.result() for future in futures]
        return timed(calls, [sum_of_part(array, part, ARRAY_CALLS) for part in range(ARRAY_CALLS)])

    race(work, " ms", scale,
         {name: functools.partial(trial, each, each.share) for name, each in ours.items()},
         {POOL: functools.partial(trial, pool, same)})


def large_results(ours: dict[str, fanmill.Executor], pool: concurrent.futures.Executor,
                  baseline: str, scale: float) -> None:
    work = f"{RESULTS} results of {RESULT_BYTES * scale / 1e6:g} MB"
    if not installed("numpy"):
        return rows.show(HEADER, work, "", "NumPy", rows.NOT_INSTALLED)
    size = int(RESULT_BYTES * scale) // 8

    def trial(executor: concurrent.futures.Executor, part: float) -> float:
        # The warm-up has fewer results instead of smaller ones, which would take another path.
        sizes = [size] * round(RESULTS * part / scale)
        return timed(lambda: [len(array) for array in executor.map(noise, sizes)], sizes)

    def bare_and_private(part: float) -> float:
        return trial(ours[PRIVATE], part) + float(subprocess.check_output(
            [baseline, "/var/tmp", str(round(RESULTS * part / scale)), str(8 * size)]))

    race(work, " ms", scale, {name: functools.partial(trial, each) for name, each in ours.items()},
         {POOL: functools.partial(trial, pool)})
    race(work, " ms", scale, {DURABLE: functools.partial(trial, ours[DURABLE])},
         {"the bare baseline + private": bare_and_private if os.path.exists(baseline) else None})


def mapped_input(private: fanmill.Executor, scale: float) -> None:
    work = f"{ARRAY_CALLS} joblib calls with a mapped file of {MAPPED_BYTES * scale / 1e6:g} MB"
    if not (installed("numpy") and installed("joblib")):
        return rows.show(HEADER, work, "", "joblib", rows.NOT_INSTALLED)
    numpy, joblib, _ = map(importlib.import_module, ("numpy", "joblib", "fanmill.joblib"))

    def trial(backend: str, scale: float, **options: Any) -> float:
        with tempfile.NamedTemporaryFile() as file, joblib.parallel_backend(backend, **options):
            size = int(MAPPED_BYTES * scale) // 8
            numpy.random.default_rng().integers(1 << 63, size=size).tofile(file.name)
            array = numpy.memmap(file.name, numpy.int64, "r")
            parts = [(array, part, ARRAY_CALLS) for part in range(ARRAY_CALLS)]
            return timed(lambda: joblib.Parallel(SLOTS)(
                joblib.delayed(sum_of_part)(*part) for part in parts),
                [sum_of_part(*part) for part in parts])

    race(work, " ms", scale, {PRIVATE: functools.partial(trial, "fanmill", executor=private)},
         {"loky": functools.partial(trial, "loky")})


def grid_search(private: fanmill.Executor, scale: float) -> None:
    work = "`GridSearchCV`"
    if not installed("sklearn"):
        return rows.show(HEADER, work, "", "scikit-learn", rows.NOT_INSTALLED)
    joblib, _, datasets, selection, svm = map(importlib.import_module, (
        "joblib", "fanmill.joblib", "sklearn.datasets", "sklearn.model_selection", "sklearn.svm"))
    images, digits = datasets.load_digits(return_X_y=True)

    def scores(scale: float, jobs: int) -> list[float]:
        count = max(100, int(len(digits) * scale))
        search = selection.GridSearchCV(svm.SVC(), {"C": [1, 10], "gamma": [1e-4, 1e-3, 1e-2]},
                                        cv=5, refit=False, n_jobs=jobs, error_score="raise")
        return list(search.fit(images[:count], digits[:count]).cv_results_["mean_test_score"])

    serial_scores = functools.cache(lambda scale: scores(scale, 1))

    def trial(backend: str, scale: float, **options: Any) -> float:
        expected = serial_scores(scale)
        with joblib.parallel_backend(backend, **options):
            return timed(lambda: scores(scale, SLOTS), expected)

    race(work, " ms", scale, {PRIVATE: functools.partial(trial, "fanmill", executor=private)},
         {"loky": functools.partial(trial, "loky")})


def race(work: str, unit: str, scale: float, ours: dict[str, Trial],
         peers: dict[str, Trial | None]) -> None:
    """Runs the trials in turn, and prints a row for each pair. A missing peer is None."""
    trials = ours | {name: trial for name, trial in peers.items() if trial}
    times: dict[str, list[float]] = {name: [] for name in trials}
    for _ in range(3 if scale >= 0.1 else 1):
        for name, trial in trials.items():
            time.sleep(0.2 * scale)  # the last pool may still be deleting its results
            gc.collect()
            trial(scale / 10)  # warms the pool
            times[name].append(trial(scale))
    medians = {name: statistics.median(each) for name, each in times.items()}
    shown = {name: rows.rounded(1 / median if unit == "/s" else median * 1e3) + unit
             for name, median in medians.items()}
    for name in ours:
        for peer in peers:
            rows.show(HEADER, f"{work}, {name}", shown[name], peer,
                      shown.get(peer, rows.NOT_INSTALLED),
                      medians[peer] / medians[name] if peer in medians else "")


def per_item(run: Callable[[list[int]], Iterable[Any]], count: int) -> Trial:
    """Returns a trial that gives the seconds for one item. `run` has to return its items."""
    def trial(scale: float) -> float:
        items = list(range(max(SLOTS, int(count * scale))))
        return timed(lambda: list(run(items)), items) / len(items)
    return trial


def timed(call: Callable[[], object], expected: object) -> float:
    began = time.perf_counter()
    result = call()
    seconds = time.perf_counter() - began
    assert result == expected
    return seconds


def installed(module: str) -> Any:
    """Returns the module, or None if it is missing."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        return None
