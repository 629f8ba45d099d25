"""Importing this module registers the backend "fanmill" of joblib, and so of scikit-learn.

    with joblib.parallel_backend("fanmill", executor=pool):
        GridSearchCV(model, grid, n_jobs=-1).fit(X, y)

Without `executor`, the backend starts a private one, and keeps it for later calls.
"""
from __future__ import annotations

import collections
import concurrent.futures
import os
import threading
from typing import Any, Callable

import joblib
from joblib.parallel import ParallelBackendBase
from joblib._parallel_backends import AutoBatchingMixin

from . import Executor

_private: dict[tuple[int, int], Executor] = {}  # the last one, by process id and size
_private_lock = threading.Lock()


class _Future(concurrent.futures.Future[Any]):
    def get(self, timeout: float | None = None) -> Any:
        """joblib 1.2 calls this."""
        return self.result(timeout)


class _Gate:
    """Keeps all but `width` calls back, because joblib submits more than `n_jobs` at a time."""

    def __init__(self, executor: Executor, width: float) -> None:
        self.executor = executor
        self._free = width
        self._lock = threading.Lock()
        self._waiting: collections.deque[tuple[Any, _Future]] = collections.deque()
        self._sent: set[concurrent.futures.Future[Any]] = set()

    def submit(self, batch: Any, future: _Future) -> None:
        with self._lock:
            if not self._free:
                self._waiting.append((batch, future))
                return
            self._free -= 1
        self._send(batch, future)

    def abort(self) -> None:
        with self._lock:
            self._waiting.clear()
        for sent in list(self._sent):
            sent.cancel()

    def _send(self, batch: Any, future: _Future) -> None:
        sent: concurrent.futures.Future[Any]
        try:
            sent = self.executor.submit(batch)
        except RuntimeError as error:  # the executor is broken, or shut down
            sent = concurrent.futures.Future()
            sent.set_exception(error)
        self._sent.add(sent)
        sent.add_done_callback(lambda _: self._on_done(sent, future))

    def _on_done(self, sent: concurrent.futures.Future[Any], future: _Future) -> None:
        self._sent.discard(sent)
        error = concurrent.futures.CancelledError() if sent.cancelled() else sent.exception()
        with self._lock:
            following = self._waiting.popleft() if self._waiting and not error else None
            self._free += not following
        if following:
            self._send(*following)
        if error:
            future.set_exception(error)
        else:
            future.set_result(sent.result())


class Backend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """`n_jobs=-1` means all places of the executor."""

    supports_timeout = supports_retrieve_callback = True

    def __init__(self, executor: Executor | None = None, **options: Any) -> None:
        super().__init__(**options)
        self._given = executor

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is None or n_jobs > 0:
            return n_jobs or 1
        if self._given is None:
            return max(1, int(joblib.cpu_count()) + 1 + n_jobs)
        # joblib would run a single job in this process, also if the cluster's workers come later.
        return max(2, self._given._max_workers + 1 + n_jobs)

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **options: Any) -> int:
        self.parallel = parallel
        self._size = self.effective_n_jobs(n_jobs)
        self._is_limited = self._given is not None and n_jobs != -1
        self._gate: _Gate | None = None
        return self._size

    def submit(self, func: Any, callback: Callable[[Any], None] | None = None) -> _Future:
        if self._gate is None:
            self._gate = _Gate(self._given or _private_executor(self._size),
                               self._size if self._is_limited else float("inf"))
        future = _Future()
        if callback:
            future.add_done_callback(callback)
        self._gate.submit(func, future)
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, out: _Future) -> Any:
        return out.result()

    def terminate(self) -> None:
        self.reset_batch_stats()
        self._gate = None

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Running calls end only with a private executor, because others may use a given one."""
        if gate := self._gate:
            gate.abort()
            if self._given is None:
                gate.executor.shutdown(wait=False, kill=True)
            self._gate = None


def _private_executor(size: int) -> Executor:
    key = os.getpid(), size
    with _private_lock:
        if key not in _private or _private[key]._pump.backlog.is_closing:
            _private.clear()  # an executor ends when its last user has finished
            _private[key] = Executor(size, name="joblib",
                                     threads=None if "OMP_NUM_THREADS" in os.environ
                                     else max(1, joblib.cpu_count() // size))
        return _private[key]


joblib.register_parallel_backend("fanmill", Backend)
