"""Importing this module registers the backend "fanmill" of joblib, and so of scikit-learn.

    with joblib.parallel_backend("fanmill", executor=pool):
        GridSearchCV(model, grid, n_jobs=-1).fit(X, y)

Without `executor`, the backend starts a private one, and keeps it for later calls.
"""
from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import contextvars
import copy
import functools
import itertools
import math
import multiprocessing
import os
import threading
import time
import weakref
from typing import Any, Callable, Iterable

import joblib
from joblib._parallel_backends import (AutoBatchingMixin, FallbackToBackend, ParallelBackendBase,
                                       SequentialBackend)

import fanmill  # a worker imports this module too, and may lack the packages that Executor needs
from fanmill._futures import rounds
from fanmill._futures.tool import seeds
from fanmill._futures.values import settings
from fanmill._iterator_watch import IteratorWatch

_SHARED_BYTES_MIN = 1 << 20
_BATCH_BYTES_AIM = 4 << 20  # of the arrays that only one batch uses
_QUICK_S = 0.01
_QUICK_BATCH_ITEMS = 16
_JOINED_MIN = 5
_SPLIT_AFTER_S = 0.05
_ABORTED = ("the call was cancelled, because its executor was shut down, or because another call "
            "of Parallel in the same parallel_backend() has failed or was dropped")

# The last private executor that is not in use. Its setup stays too, because the key has its ids.
_idle: dict[tuple[object, ...], tuple[fanmill.Executor, Any]] = {}


class FanmillBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """`n_jobs=-1` means all places of the executor. One job runs in this process, as with loky."""

    supports_timeout = supports_retrieve_callback = supports_inner_max_num_threads = True

    def __init__(self, executor: fanmill.Executor | None = None, nesting_level: int | None = None,
                 inner_max_num_threads: int | None = None,
                 initializer: Callable[..., object] | None = None,
                 initargs: Iterable[Any] = (),
                 software: bool | str | os.PathLike[str] | None = None,
                 container: str | os.PathLike[str] | None = None,
                 mount: Any = None) -> None:
        if executor is not None and not isinstance(executor, fanmill.Executor):
            raise TypeError(f"executor must be a fanmill.Executor, not {executor!r}")
        if executor is not None and (software or container or mount):
            raise ValueError("the processes of a given executor are set up already; pass software= "
                             "or container= to fanmill.Executor instead of joblib")
        self._software, self._container, self._mount = software, container, mount
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        self.default_n_jobs = -1 if executor else 1
        self._given = executor
        self._own_setup = {"initializer": initializer, "initargs": initargs}
        self._gate: _Gate | None = None

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is None or n_jobs > 0:
            return n_jobs or 1
        if self._given is None:
            return max(1, int(joblib.cpu_count()) + 1 + n_jobs)
        # joblib would run a single job in this process, also if the cluster's workers come later.
        return max(2, self._given._pump.places + 1 + n_jobs)

    def configure(self, n_jobs: int = 1, parallel: Any = None, **options: Any) -> int:
        size = self.effective_n_jobs(n_jobs)
        if size == 1:
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        setup: dict[str, Any] = {**self._own_setup, **options}
        if self._given and (setup["initializer"] or self.inner_max_num_threads):
            raise ValueError("the processes of a given executor are set up already; pass "
                             "initializer= and threads= to fanmill.Executor instead of joblib")
        self.parallel, self._size = parallel, size
        self._dispatched_for = size
        self._limit = size if self._given and n_jobs != -1 else math.inf
        self._setup = setup["initializer"], *setup["initargs"]
        return size

    def start_call(self) -> None:
        self.parallel._fanmill_watch = IteratorWatch()

    def submit(self, func: Any, callback: Callable[[Any], None] | None = None) -> _Future:
        gate = self._gate = self._gate or _Gate(self._given or self._take_private(), self._limit)
        future, parallel = _Future(), getattr(callback, "parallel", self.parallel)
        if parallel.n_dispatched_batches <= 1:  # another thread sends most of the later batches
            parallel._fanmill_settings = settings.of_program()
            parallel._fanmill_round = rounds.Round()
        future.settings = getattr(parallel, "_fanmill_settings", None)
        future.round = getattr(parallel, "_fanmill_round", None)
        future.watch = getattr(parallel, "_fanmill_watch", None)
        future.first = max(0, parallel.n_dispatched_tasks - len(func))
        if callback:
            future.add_done_callback(callback)
        if self._given and self._limit == math.inf:
            future.add_done_callback(self._use_new_places)
        future.add_done_callback(lambda _: self._join_last_batches(gate, parallel))
        gate.submit(func, future)
        return future

    def compute_batch_size(self) -> int:
        size: int = super().compute_batch_size()
        if self._gate and self._gate.is_quick:  # joblib would only double it after each answer
            self._effective_batch_size = size = max(size, _QUICK_BATCH_ITEMS)
            self._gate.may_split = True
        if self._gate and (each := self._gate.bytes_per_item):
            self._effective_batch_size = size = max(1, min(size, _BATCH_BYTES_AIM // each))
        return size

    def apply_async(self, func: Any, callback: Callable[[Any], None] | None = None) -> _Future:
        """joblib before 1.5 calls this. Before 1.3, its callback must follow only a success."""
        def on_done(future: _Future) -> None:
            if callback and (hasattr(callback, "get_result") or future.exception() is None):
                callback(future)
        vars(on_done)["parallel"] = getattr(callback, "parallel", self.parallel)
        return self.submit(func, on_done)

    def retrieve_result_callback(self, out: _Future) -> Any:
        return out.result()

    def stop_call(self) -> None:
        if self._gate:
            self._gate.is_quick = self._gate.has_joined = self._gate.may_split = False
            self._gate.release_arrays()  # the caller may change them before the next call

    def terminate(self) -> None:
        self.reset_batch_stats()
        gate, self._gate = self._gate, None
        if gate and self._given is None:
            _idle.clear()  # an executor ends with its last reference
            _idle[self._key] = gate.executor, self._setup

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Running calls end only with a private executor, because others may use a given one."""
        gate = self._gate
        if gate and gate.abort() and self._given is None:
            self._gate = None
            gate.executor.shutdown(wait=False, kill=True)
        self.terminate()

    def _use_new_places(self, future: concurrent.futures.Future[Any]) -> None:
        """joblib asks for the number of places once, and then sends one batch for each result."""
        while (self._gate and not future.exception() and self._dispatched_for < self._gate.places()
               and getattr(self.parallel, "_original_iterator", None) is not None):
            self._dispatched_for += 1
            self.parallel.dispatch_next()

    def _join_last_batches(self, gate: _Gate, parallel: Any) -> None:
        """joblib cuts its last items into ten batches for each job, even if the calls are quick."""
        if gate.has_joined or not gate.is_quick or parallel.batch_size != "auto":
            return
        with parallel._lock:
            ready = parallel._ready_batches
            if ready.qsize() < self._size:
                return
            gate.has_joined = True
            batches = collections.deque(ready.get() for _ in range(ready.qsize()))
            while batches:
                first = batches.popleft()
                for _ in range(min(len(batches), max(_JOINED_MIN, len(batches) // self._size))):
                    if len(first) + len(batches[0]) <= self._effective_batch_size:
                        first.items += batches.popleft().items
                        first._size = len(first.items)
                ready.put(first)

    def _take_private(self) -> fanmill.Executor:
        """Each user has an executor of its own, so that an abort ends only its own calls."""
        threads = self.inner_max_num_threads
        if not threads and "OMP_NUM_THREADS" not in os.environ:
            threads = max(1, joblib.cpu_count() // self._size)
        folder = (self._software or self._container) and os.getcwd()  # their paths may be relative
        self._key = (os.getpid(), self._size, threads or 0, self._software, self._container, folder,
                     repr(self._mount), *map(id, self._setup))
        executor, _ = _idle.pop(self._key, (None, None))
        _idle.clear()
        if executor and not executor._pump.backlog.is_closing:
            return executor
        return fanmill.Executor(self._size, name="joblib", threads=threads,
                                software=self._software, container=self._container,
                                mount=self._mount,
                                initializer=self._setup[0], initargs=self._setup[1:])


class _Future(concurrent.futures.Future[Any]):
    settings: settings.Settings | None = None  # those at the start of its Parallel
    round: rounds.Round | None = None
    watch: IteratorWatch | None = None
    first = 0  # the index of its first item in its Parallel

    def get(self, timeout: float | None = None) -> Any:
        """joblib 1.2 calls this."""
        if not concurrent.futures.wait([self], timeout).done:
            raise multiprocessing.TimeoutError()
        return self.result()


class _Gate:
    """Passes at most `limit` of joblib's batches to the executor at a time."""

    def __init__(self, executor: fanmill.Executor, limit: float) -> None:
        self.executor = executor
        self.bytes_per_item = 0  # of the arrays that the last batch was the first to use
        self.is_quick = False  # the last answer has come almost at once
        self.may_split = False  # the size of the batches rests on such an answer
        self.has_joined = False  # the last batches of this call
        self._new_bytes = 0
        self._limit = limit
        self._lock = threading.Lock()
        self._is_aborted = False
        self._under_way = 0
        self._waiting: collections.deque[tuple[Any, _Future]] = collections.deque()
        self._sent: set[concurrent.futures.Future[Any]] = set()
        self._handles: dict[int, tuple[weakref.ref[Any], Any]] = {}  # by the id of the array

    def submit(self, batch: Any, future: _Future) -> None:
        self._waiting.append((batch, future))
        self._send_due()

    def abort(self) -> bool:
        """Returns True if a batch may still run."""
        with self._lock:
            self._is_aborted = True
            waiting, self._waiting = self._waiting, collections.deque()
        self.release_arrays()
        for _, future in waiting:
            future.set_exception(RuntimeError(_ABORTED))
        for sent in list(self._sent):
            sent.cancel()
        return self._under_way > 0

    def release_arrays(self) -> None:
        self._handles.clear()

    def places(self) -> int:
        return self.executor._pump.places

    def _send_due(self) -> None:
        # The executor would pack two batches for each place, and one could delay the other.
        width: float = max(2, 2 * self.places() - 1)
        if self._limit < self.places() or not self.executor._home.is_private:  # that may grow
            width = min(width, self._limit)
        while True:
            with self._lock:
                if self._is_aborted or not self._waiting or self._under_way >= width:
                    return
                self._under_way += 1
                batch, future = self._waiting.popleft()
            try:
                if future.watch:
                    future.watch.check()
                self._new_bytes = 0
                batch.items = [(function, [*map(self._share, args)],
                                {name: self._share(value) for name, value in kwargs.items()})
                               for function, args, kwargs in batch.items]
                self.bytes_per_item = self._new_bytes // len(batch.items)
                context = contextvars.copy_context()
                context.run(settings.pinned.set, future.settings)
                if future.round:
                    context.run(rounds.pinned.set, rounds.Batch(
                        future.round, future.first, [item[0] for item in batch.items]))
                may_split = self.may_split and len(batch) <= _QUICK_BATCH_ITEMS
                sent = context.run(
                    lambda: self.executor.submit(_run, batch, future.first, may_split))
            except Exception as error:  # for example, the executor is shut down
                sent = concurrent.futures.Future()
                sent.set_exception(error)
            self._sent.add(sent)
            sent.add_done_callback(
                functools.partial(self._on_done, batch, future, time.monotonic()))

    def _on_done(self, batch: Any, future: _Future, sent_at: float,
                 sent: concurrent.futures.Future[Any]) -> None:
        self.is_quick = time.monotonic() < sent_at + _QUICK_S
        self._sent.discard(sent)
        with self._lock:
            self._under_way -= 1
        error = RuntimeError(_ABORTED) if self._is_aborted or sent.cancelled() else sent.exception()
        if error is not None:
            future.set_exception(error)
        elif len(sent.result()) < len(batch):
            self._split(batch, future, sent.result())
        else:
            self._send_due()
            future.set_result(sent.result())

    def _split(self, batch: Any, future: _Future, values: list[Any]) -> None:
        """Sends the remaining items of a batch singly, because they may be slow."""
        def on_part(part: concurrent.futures.Future[Any]) -> None:
            with contextlib.suppress(concurrent.futures.InvalidStateError):  # another has failed
                if error := part.exception():
                    future.set_exception(error)
                elif all(each.done() and not each.exception() for each in parts):
                    future.set_result(values + [each.result()[0] for each in parts])

        items = batch.items[len(values):]
        parts = [_Future() for _ in items]
        for index, (item, part) in enumerate(zip(items, parts), future.first + len(values)):
            part.round, part.first = future.round, index
            single = copy.copy(batch)
            single.items, single._size, part.settings = [item], 1, future.settings
            part.add_done_callback(on_part)
            self.submit(single, part)

    def _share(self, value: Any) -> Any:
        """Takes one snapshot of a large array for all batches, as loky does."""
        kind = type(value)
        if kind.__module__ != "numpy" or kind.__name__ not in ("ndarray", "memmap"):
            return value
        if value.nbytes < _SHARED_BYTES_MIN:
            self._new_bytes += value.nbytes
            return value
        handles, key = self._handles, id(value)
        if not (known := handles.get(key)):
            self._new_bytes += value.nbytes
            known = handles[key] = (weakref.ref(value, lambda _: handles.pop(key, None)),
                                    self.executor.share(value))
        return known[1]


def _run(batch: Any, first: int, may_split: bool) -> Any:
    """A worker imports this module for this function, so that a nested call finds the backend."""
    if may_split:
        end = time.monotonic() + _SPLIT_AFTER_S
        batch.items = itertools.chain(batch.items[:1], itertools.takewhile(
            lambda _: time.monotonic() < end, batch.items[1:]))
    if seeds.present:
        batch.items = seeds.present.numbered(batch.items, first)
    # joblib 1.2 expects the KeyboardInterrupt of a call as another exception.
    wrap = getattr(joblib._parallel_backends, "SafeFunction", None)
    return wrap(batch)() if wrap else batch()


joblib.register_parallel_backend("fanmill", FanmillBackend)
