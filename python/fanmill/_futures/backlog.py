"""The unfinished calls of one batch. Callers add to them, and the pump's thread ends them."""
from __future__ import annotations

import concurrent.futures
import contextlib
import threading
import time
import weakref
from typing import Any, Iterable

from .._errors import Cancelled
from .._system import pipes
from .answers import Ends, failure_of
from .report import Counts
from .schedule import Calls, Schedule

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .items import ItemReader

_CALM_S = 1.0  # no pack goes ahead for this long after a cancel, because more cancels may follow
_STOPPED = "the call was ended by Executor.stop()"


class Backlog:
    """Guards a Schedule with a lock. It holds no lock while the callbacks of futures run."""

    def __init__(self, counts: Counts, has_checkpoints: bool = False) -> None:
        self.counts = counts
        self.is_closing = False
        self.wants_recall = False
        self.wake_fd, self._alarm_fd = pipes.pipe()  # it has a byte after a change
        self._lock = threading.RLock()  # a finalizer may close the executor at any moment
        self._schedule = Schedule(has_checkpoints)
        self._held: set[Calls] = set()  # these wait for the futures among their arguments
        self._stopped: weakref.WeakSet[Any] = weakref.WeakSet()  # futures that must not run again
        self._calm_until = 0.0
        self._is_awake = False
        self._breakage: BaseException | None = None
        self._readers: weakref.WeakSet[ItemReader] = weakref.WeakSet()  # of the unfinished maps
        self.withdrawn = 0  # tasks

    def check_open(self) -> None:
        if self._breakage:
            raise concurrent.futures.BrokenExecutor(*self._breakage.args) from self._breakage
        if self.is_closing:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def add(self, calls: Calls, is_held: bool = False, wakes: bool = True) -> None:
        """Held calls wait until release(). Without `wakes`, the pump may find the calls late."""
        try:
            with self._lock:
                if self.is_closing:
                    self.check_open()
                if calls.job.progress:
                    calls.job.progress.add(total=len(calls.items))
                if is_held:
                    self._held.add(calls)
                else:
                    self._schedule.add(calls)
                    if wakes:
                        self._wake()
        except BaseException:  # in Python 3.14, Ctrl-C at the start of `with` keeps the lock
            with contextlib.suppress(RuntimeError):
                self._lock.release()
            raise

    def release(self, calls: Calls, error: BaseException | None = None,
                is_cancelled: bool = False) -> None:
        """Lets held calls run, or ends them. Does nothing if they are no longer held."""
        with self._lock:
            if calls not in self._held:
                return
            if error is None and not is_cancelled:
                self._schedule.add(calls)
            self._held.remove(calls)
            self._wake()
        if is_cancelled:
            self._cancel(calls)
        elif error is not None:
            self._fail(calls, error)

    def close(self, cancel: bool) -> None:
        """Takes no more calls. `cancel` ends the waiting ones for which no place is free."""
        with self._lock:
            self.is_closing = True
            free = max(0, self._schedule.places - len(self._schedule.sent))
            dropped = [*self._schedule.drop_waiting(free), *self._drop_held()] if cancel else []
            self._wake()
        for calls in dropped:
            self._cancel(calls)

    def on_cancelled_map(self) -> None:
        with self._lock:
            self.wants_recall = True
            self._wake()

    def wake(self) -> None:
        with self._lock:
            self._wake()

    def _wake(self) -> None:
        if not self._is_awake:
            self._is_awake = True
            pipes.write(self._alarm_fd, b".")

    def on_awake(self) -> None:
        """REQUIRES: wake_fd is readable."""
        pipes.read(self.wake_fd, 64)
        self._is_awake = False

    def on_end(self) -> None:
        """Closes the pipe now, because each future keeps this object alive."""
        with self._lock:
            self._is_awake = True
            pipes.close(self.wake_fd)
            pipes.close(self._alarm_fd)

    def add_reader(self, reader: ItemReader) -> None:
        with self._lock:
            self._readers.add(reader)

    def open_readers(self) -> list[ItemReader]:
        with self._lock:
            for reader in [each for each in self._readers if not each.is_open()]:
                self._readers.remove(reader)
            return list(self._readers)

    def resize(self, places: int, window: int) -> None:
        self._schedule.places, self._schedule.window = places, window

    def is_busy(self) -> bool:
        with self._lock:
            return not self._schedule.is_empty()

    def is_over(self) -> bool:
        with self._lock:
            return self.is_closing and not self._held and self._schedule.is_empty()

    def is_idle(self) -> bool:
        with self._lock:
            return not self._held and self._schedule.is_empty() and not self.open_readers()

    def has_waiting(self) -> bool:
        return self._schedule.waiting_calls > 0

    def has_ahead(self) -> bool:
        return bool(self._schedule.ahead)

    def take(self, task: int, blind_max: int | None = None) -> Calls | None:
        """Returns the calls of a new task, or None if none is due. See Schedule.take()."""
        with self._lock:
            schedule = self._schedule
            while (promoted := schedule.next_to_start()) is not None:
                self.start(promoted)
            if blind_max is not None and time.monotonic() < self._calm_until:
                return None
            while pack := schedule.take(blind_max):
                count, receiver = len(pack.items), pack.job.receiver
                if receiver.is_cancelled:
                    pack.items = []
                elif not pack.is_claimed:
                    receiver.claim(pack, is_ahead=blind_max is not None)
                    pack.is_claimed = blind_max is None
                self._count_cancelled(pack, count - len(pack.items))
                if pack.items:
                    (schedule.sent if pack.is_claimed else schedule.ahead)[task] = pack
                    return pack
        return None

    def started(self) -> dict[int, Calls]:
        """Returns the packs in the cluster that may have started, by their task."""
        with self._lock:
            return dict(self._schedule.sent)

    def start(self, task: int) -> Calls | None:
        """Counts the calls of the task as started, and returns them. None: it was withdrawn."""
        with self._lock:
            if pack := self._schedule.ahead.pop(task, None):
                self._schedule.sent[task] = pack
                pack.job.receiver.start(pack.targets)
                pack.is_claimed = True
            return self._schedule.sent.get(task)

    def settle(self, task: int, parts: Iterable[Ends | Calls], rest: Calls | None = None) -> None:
        """Takes the ends of a task's calls, and calls that run again. `rest` still runs."""
        ends = []
        with self._lock:
            if rest:
                rest.is_recalled = self._schedule.sent[task].is_recalled
                self._schedule.sent[task] = rest
            else:
                del self._schedule.sent[task]
            for part in parts:
                if isinstance(part, Calls):
                    self._schedule.repeat(part)
                else:
                    ends.append(part)
            if self._stopped:
                ends += self._take_stopped()
        for part in ends:
            self._deliver(part)

    def pause_ahead(self) -> list[int]:
        """Returns the tasks that have gone ahead, to withdraw them. No other goes for a while."""
        with self._lock:
            self._calm_until = time.monotonic() + _CALM_S
            for pack in self._schedule.ahead.values():
                pack.is_recalled = True
            return list(self._schedule.ahead)

    def on_withdrawn(self, tasks: list[int], withdrawn: set[int]) -> None:
        """The calls of withdrawn tasks wait here again, and the other ones count as started."""
        with self._lock:
            self._calm_until, schedule = time.monotonic() + _CALM_S, self._schedule
            packs = []
            for task in tasks:
                if task not in withdrawn:
                    self.start(task)
                elif pack := schedule.ahead.pop(task, None) or schedule.sent.pop(task, None):
                    packs.append(pack)
            schedule.put_back(packs)
            self.withdrawn += len(packs)
            self._wake()

    def stop(self, future: Any) -> int | None:
        """Keeps a call from running again. Returns its task if it is in the cluster."""
        with self._lock:
            self._stopped.add(future)
            ends = self._take_stopped()
            tasks = [task for task, pack in self._schedule.sent.items()
                     if type(pack.targets) is list and future in pack.targets]
            for task in tasks:
                self._schedule.sent[task].is_recalled = True
        for part in ends:
            self._deliver(part)
        return tasks[0] if tasks else None

    def fail(self, error: BaseException) -> None:
        """Ends all calls. If the executor is not broken, the unsent ones count as cancelled."""
        is_broken = isinstance(error, concurrent.futures.BrokenExecutor)
        with self._lock:
            self.is_closing = True
            self._breakage = error if is_broken else None
            dropped = [*self._schedule.drop_all(), *self._drop_held()]
        for calls in dropped:
            if calls.is_claimed or is_broken:
                self._fail(calls, error)
            else:
                self._cancel(calls)

    def _drop_held(self) -> set[Calls]:
        held, self._held = self._held, set()
        return held

    def _take_stopped(self) -> list[Ends]:
        calls = [self._schedule.take_waiting(each) for each in self._stopped if not each.done()]
        return [failure_of(call, Cancelled(_STOPPED)) for call in calls if call]

    def _fail(self, calls: Calls, error: BaseException) -> None:
        if not calls.is_claimed:
            calls.job.receiver.claim(calls)
        self._deliver(failure_of(calls, error))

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
