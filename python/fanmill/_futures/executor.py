"""The interface of fanmill.Executor. It takes the snapshots, on the thread of the caller."""
from __future__ import annotations

import atexit
import concurrent.futures
import contextvars
import functools
import math
import os
import sys
import threading
import time
import types
import weakref
from typing import Any, Callable, Iterable, Iterator, TypeVar, cast

from .._cluster import Cluster
from .._errors import Error
from .._progress import Progress
from .._terms import need_texts
from . import launch
from .items import ItemReader, size_of
from .jobs import Jobs
from .messages import Style
from .places import needs_of
from .pump import Pump
from .receivers import MapResults
from .report import CallReport
from .schedule import Calls
from .snapshots import Freezer, Shared, explain

T = TypeVar("T")

_OPTIONS = ("cwd", "env", "python", "task_timeout", "grace", "min_workers", "cpus", "memory",
            "need", "on", "not_on", "priority", "start_timeout")


class Executor(concurrent.futures.Executor):
    """Runs calls on a private cluster, or on `cluster`. docs/PYTHON.md is the manual.

    At most `max_workers` calls run at once; by default one for each CPU, or for each slot of
    `cluster`. Each process runs `initializer(*initargs)` once, and gives its numeric libraries
    `threads` threads. `send` lists modules, files and folders for workers that lack them. A call
    that fails runs again, up to `retries` times.

    Each call needs `cpus`, `memory`, `gpus` and `need`. The further options are cwd, env, python,
    task_timeout, grace, min_workers, start_timeout, on, not_on and priority.

    Results arrive as pickles, so every holder of the cluster's key can run code in this process.
    """

    def __init__(self, max_workers: int | None = None, *, cluster: Cluster | None = None,
                 initializer: Callable[..., object] | None = None, initargs: Iterable[Any] = (),
                 threads: int | None = None, send: Iterable[launch.Sent] = (), retries: int = 0,
                 gpus: int = 0, progress: bool = False, name: str = "", **options: Any) -> None:
        _check(max_workers, cluster, initializer, threads, retries, gpus, options)
        if gpus:
            options["need"] = [*need_texts(options.get("need")), f"gpu={gpus}"]
        needs = needs_of(options)
        if cluster and max_workers:
            options["max_running"] = max_workers
        options.update(name=name or "Executor", threads=threads,
                       send=[send] if isinstance(send, (str, os.PathLike, types.ModuleType))
                       else send)
        prepare = functools.partial(launch.prepare, is_private=cluster is None,
                                    initializer=initializer and (initializer, tuple(initargs)),
                                    **options)
        self._pid = os.getpid()
        self._name = name
        self._progress = Progress(name) if progress else None
        self._pump = pump = Pump(cluster, max_workers, needs, retries, prepare)
        pump.start()
        try:
            self.batch, self._folder = pump.opened.result()
        except BaseException:
            pump.kill()
            raise
        self._freezer = Freezer(self._folder.add, self._folder)
        self._jobs = Jobs(self._freezer, self._progress)
        weakref.finalize(self, _release, pump, self._pid).atexit = False
        atexit.unregister(_finish_all)  # it has to run before the finalizer of the cluster
        atexit.register(_finish_all)

    def __exit__(self, kind: type[BaseException] | None, *rest: object) -> None:
        try:
            self.shutdown(kill=kind is not None and issubclass(kind, KeyboardInterrupt))
        except KeyboardInterrupt:
            self.shutdown(kill=True)
            raise

    def __reduce__(self) -> str:
        raise TypeError("a call cannot take its executor along. Submit the further calls from the "
                        "program, or make a new fanmill.Executor in the call")

    @property
    def _max_workers(self) -> int:
        """Dask reads this name."""
        return self._pump.places

    def submit(self, fn: Callable[..., T], /, *args: Any,
               **kwargs: Any) -> concurrent.futures.Future[T]:
        """Takes a snapshot of the function and its arguments, and returns the call's future."""
        self._check_open()
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        try:
            job = self._jobs.for_submit(fn)
            item = self._freezer.freeze((args, kwargs) if job.function else (fn, args, kwargs))
        except Exception as error:
            explain(error, "The function or an argument could not be pickled or stored.")
            future.set_exception(error)
            self._pump.backlog.counts.failed += 1
        else:
            job.context = contextvars.copy_context()
            self._pump.backlog.add(Calls(job, [item], [future], size_of(item)))
        return future

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: float | None = None,
            chunksize: int = 1, buffersize: int | None = None,
            progress: bool = False) -> Iterator[T]:
        """Starts a call for each item, and returns an iterator of the values in their order.

        It reads all items first, or with `buffersize` at most so many beyond the used values. If
        the iteration ends early, the calls that have not started are cancelled. The executor packs
        quick calls by itself, so `chunksize` has no effect.
        """
        _check_count("chunksize", chunksize, 1)
        if buffersize is not None and not isinstance(buffersize, int):
            raise TypeError("buffersize must be an integer or None")
        if buffersize is not None and buffersize < 1:
            raise ValueError("buffersize must be None or > 0")
        self._check_open()
        deadline = None if timeout is None else time.monotonic() + timeout
        results = MapResults()
        bar = self._progress or (Progress(self._name) if progress else None)
        is_one = len(iterables) == 1
        job = self._jobs.for_map(fn, Style.ONE if is_one else Style.MANY, results, bar)
        reader = ItemReader(iterables[0] if is_one else zip(*iterables), job, self._freezer,
                            self._add)
        try:
            reader.read_to(buffersize or math.inf)
        except BaseException:
            results.is_cancelled = True
            reader.close()
            raise
        return results.read(lambda used: reader.read_to(used + (buffersize or 0)), deadline,
                            reader.close)

    def share(self, value: T) -> T:
        """Takes one snapshot for many calls. The returned handle arrives in a call as the value."""
        self._check_open()
        return cast(T, Shared(Freezer(self._folder.add_shared, self._folder).freeze(value)))

    def report(self) -> CallReport:
        """Returns the counts and times so far, also after the shutdown."""
        self._check_process()
        return self._pump.report()

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False,
                 kill: bool = False) -> None:
        """Takes no more calls. `kill` also ends the running calls and their child processes."""
        if os.getpid() != self._pid:
            return
        if kill:
            self._pump.kill()
        self._pump.backlog.close(cancel_futures)
        if wait and threading.current_thread() is not self._pump:
            self._pump.ended.wait()
            self._pump.join()

    def _add(self, calls: Calls) -> None:
        """A map with a buffer keeps the executor alive through this method."""
        self._check_process()
        self._pump.backlog.add(calls)

    def _check_open(self) -> None:
        self._check_process()
        self._pump.backlog.check_open()

    def _check_process(self) -> None:
        if os.getpid() != self._pid:
            raise Error("this executor belongs to the process that made it, and cannot be used "
                        "after a fork; make a new fanmill.Executor in this process")


def _check(max_workers: int | None, cluster: Cluster | None, initializer: object,
           threads: int | None, retries: int, gpus: int, options: dict[str, Any]) -> None:
    for option in options.keys() - _OPTIONS:
        raise TypeError(f"Executor has no option {option!r}; help(fanmill.Executor) lists them")
    if max_workers is not None and max_workers <= 0:
        raise ValueError("max_workers must be greater than 0")
    for option, value, least in (("max_workers", max_workers, 1), ("threads", threads, 1),
                                 ("cpus", options.get("cpus"), 1), ("retries", retries, 0),
                                 ("gpus", gpus, 0)):
        if value is not None:
            _check_count(option, value, least)
    if initializer is not None and not callable(initializer):
        raise TypeError("initializer must be a callable")
    if cluster is not None and not isinstance(cluster, Cluster):
        raise TypeError(f"cluster must come from fanmill.connect(), not be {cluster!r}")
    if cluster and cluster._connection.access.insecure_network:
        raise Error("an Executor loads the pickles of workers, so any host could run code here "
                    "with insecure_network=True; start the cluster with a key")


def _check_count(option: str, value: int, least: int) -> None:
    if not hasattr(value, "__index__"):
        raise TypeError(f"{option} must be an int, not {value!r}")
    if value < least:
        raise ValueError(f"{option} must be >= {least}, not {value}")


def _release(pump: Pump, pid: int) -> None:
    """The calls of a dropped executor still run."""
    if pid == os.getpid():
        pump.backlog.close(cancel=False)


def _finish_all() -> None:
    """Waits for the calls of all executors at exit, unless Ctrl-C ends the program."""
    pumps = [thread for thread in threading.enumerate() if isinstance(thread, Pump)]
    for pump in pumps:
        if isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
            pump.kill()
        pump.backlog.close(cancel=False)
    for pump in pumps:
        pump.ended.wait()
