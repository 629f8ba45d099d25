"""The unfinished calls of an Executor. Callers add to them, and the pump's thread ends them."""
from __future__ import annotations

import concurrent.futures
import contextlib
import os
import threading
import weakref

from .answers import Ends
from .report import Counts
from .schedule import Calls, Schedule


class Backlog:
    """Guards a Schedule with a lock. It holds no lock while the callbacks of futures run."""

    def __init__(self) -> None:
        self.counts = Counts()
        self.is_closing = False
        self.wake_fd, self._alarm_fd = os.pipe()  # it has a byte after a change
        self._lock = threading.RLock()  # a finalizer may close the executor at any moment
        self._schedule = Schedule()
        self._is_awake = False
        self._breakage: BaseException | None = None
        for end in self.wake_fd, self._alarm_fd:
            weakref.finalize(self, os.close, end).atexit = False

    def check_open(self) -> None:
        if self._breakage:
            raise concurrent.futures.BrokenExecutor(*self._breakage.args) from self._breakage
        if self.is_closing:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def add(self, calls: Calls) -> None:
        try:
            with self._lock:
                self.check_open()
                if calls.job.progress:
                    calls.job.progress.add(total=len(calls.items))
                self._schedule.add(calls)
                self._wake()
        except BaseException:  # in Python 3.14, Ctrl-C at the start of `with` keeps the lock
            with contextlib.suppress(RuntimeError):
                self._lock.release()
            raise

    def close(self, cancel: bool) -> None:
        """Takes no more calls. `cancel` ends the waiting ones for which no place is free."""
        with self._lock:
            self.is_closing = True
            free = max(0, self._schedule.places - len(self._schedule.sent))
            dropped = list(self._schedule.drop_waiting(free)) if cancel else []
            self._wake()
        for calls in dropped:
            self._cancel(calls)

    def _wake(self) -> None:
        if not self._is_awake:
            self._is_awake = True
            os.write(self._alarm_fd, b".")

    def on_awake(self) -> None:
        """REQUIRES: wake_fd is readable."""
        os.read(self.wake_fd, 64)
        self._is_awake = False

    def resize(self, places: int, window: int) -> None:
        self._schedule.places, self._schedule.window = places, window

    def is_busy(self) -> bool:
        with self._lock:
            return not self._schedule.is_empty()

    def has_waiting(self) -> bool:
        return self._schedule.waiting_calls > 0

    def take(self, task: int) -> Calls | None:
        """Returns the calls of a new task, or None if none is due."""
        with self._lock:
            while pack := self._schedule.take():
                count, receiver = len(pack.items), pack.job.receiver
                if receiver.is_cancelled:
                    pack.items = []
                elif not pack.is_claimed:
                    receiver.claim(pack)
                    pack.is_claimed = True
                self._count_cancelled(pack, count - len(pack.items))
                if pack.items:
                    self._schedule.sent[task] = pack
                    return pack
        return None

    def pack_of(self, task: int) -> Calls:
        return self._schedule.sent[task]

    def settle(self, task: int, parts: list[Ends | Calls]) -> None:
        """Takes the outcome of a task: ends of calls, and calls that have to run again."""
        with self._lock:
            del self._schedule.sent[task]
            for part in parts:
                if isinstance(part, Calls):
                    self._schedule.repeat(part)
        for part in parts:
            if isinstance(part, Ends):
                self._deliver(part)

    def fail(self, error: BaseException) -> None:
        """Ends all calls. If the executor is not broken, the unsent ones count as cancelled."""
        is_broken = isinstance(error, concurrent.futures.BrokenExecutor)
        with self._lock:
            self.is_closing = True
            self._breakage = error if is_broken else None
            dropped = self._schedule.drop_all()
        for calls in dropped:
            if not calls.is_claimed:
                if not is_broken:
                    self._cancel(calls)
                    continue
                calls.job.receiver.claim(calls)
            count = len(calls.items)
            self._deliver(Ends(calls, [None] * count, dict.fromkeys(range(count), error)))

    def _deliver(self, ends: Ends) -> None:
        job, count, failed = ends.calls.job, len(ends.values), len(ends.errors)
        self.counts.ok += count - failed
        self.counts.failed += failed
        if job.progress:  # first, so that the caller prints below the finished bar
            job.context.copy().run(job.progress.add, done=count, failed=failed)
        job.receiver.deliver(ends.calls.targets, ends.values, ends.errors)

    def _cancel(self, calls: Calls) -> None:
        self._count_cancelled(calls, len(calls.items))
        calls.job.receiver.cancel(calls.targets)

    def _count_cancelled(self, calls: Calls, count: int) -> None:
        if count:
            with self._lock:
                self.counts.cancelled += count
            if calls.job.progress:
                calls.job.context.copy().run(calls.job.progress.add, total=-count)
