"""Passes the ends of calls to the caller: through futures, or through the iterator of a map."""
from __future__ import annotations

import concurrent.futures
import itertools
import threading
import time
from typing import Any, Callable, Iterator

from .._system import Condition, Waiters
from .._watch import log
from .schedule import Calls
from .values.streams import Seeds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .pump import Pump

_SMALL_VALUES = 256  # a pack with more values has only small ones, which need no early release


class _Condition(type(threading.RLock())):  # type: ignore[misc]
    """A lock that makes its Condition at the first wait, because most futures have none."""

    _made: threading.Condition | None = None

    def wait(self, timeout: float | None = None) -> bool:
        self._made = self._made or Condition(self)
        return self._made.wait(timeout)

    def notify_all(self) -> None:
        if self._made:
            self._made.notify_all()


class Future(concurrent.futures.Future[Any]):
    """The future of a call of submit()."""

    # It gets the value before any other code can change it.
    before_result: Callable[[Future, Any], None] | None = None
    seeds: Seeds

    def __init__(self, pump: Pump) -> None:
        """Sets the fields of the base class, whose Condition would take a fifth of a quick call."""
        self._condition = _Condition()
        self._state = "PENDING"
        self._result = self._exception = None
        self._waiters: list[Any] = Waiters()
        self._done_callbacks: list[Any] = []
        self.pump = pump

    def cancel(self) -> bool:
        if not (self.running() or self.done()):
            self.pump.recall()
        return super().cancel()


class Futures:
    """The receiver of all calls of submit()."""

    is_cancelled = False

    def claim(self, calls: Calls, is_ahead: bool = False) -> None:
        is_live = [is_ahead and not future.cancelled() or future.set_running_or_notify_cancel()
                   for future in calls.targets]
        if not all(is_live):
            calls.items = list(itertools.compress(calls.items, is_live))
            calls.targets = list(itertools.compress(calls.targets, is_live))

    def start(self, targets: list[Future]) -> None:
        for future in targets:
            future.set_running_or_notify_cancel()

    def deliver(self, targets: list[Future], values: list[Any],
                errors: dict[int, BaseException]) -> None:
        for at, future in enumerate(targets):
            try:
                if at in errors:
                    future.set_exception(errors[at])
                else:
                    if future.before_result:
                        future.before_result(future, values[at])
                    future.set_result(values[at])
            except BaseException:  # such as SystemExit; the other futures still need their ends
                if not future.cancelled():
                    log.exception("fanmill: a callback of %r has failed", future)

    def cancel(self, targets: list[Future]) -> None:
        for future in targets:
            concurrent.futures.Future.cancel(future)
            future.set_running_or_notify_cancel()  # wait() sees a cancel only after this


class MapResults:
    """The receiver of one map. It keeps the values until the caller has read them."""

    def __init__(self) -> None:
        self.is_cancelled = False
        self._changed = Condition()
        self._parts: dict[int, tuple[list[Any], dict[int, BaseException]]] = {}  # by position

    def claim(self, calls: Calls, is_ahead: bool = False) -> None:
        """Does nothing, because a map is only cancelled as a whole."""

    def start(self, targets: range) -> None:
        """Does nothing either."""

    def deliver(self, targets: range, values: list[Any], errors: dict[int, BaseException]) -> None:
        with self._changed:
            if not self.is_cancelled:
                self._parts[targets.start] = values, errors
                self._changed.notify()

    def cancel(self, targets: range) -> None:
        self.deliver(targets, [None], {0: concurrent.futures.CancelledError()})

    def read(self, count_calls: Callable[[int], int], deadline: float | None,
             on_end: Callable[[int], None]) -> Iterator[Any]:
        """Yields the values in order. `count_calls(used)` returns how many calls exist."""
        used = 0
        try:
            while used < count_calls(used):
                with self._changed:
                    left = None if deadline is None else deadline - time.monotonic()
                    if not self._changed.wait_for(lambda: used in self._parts, left):
                        raise concurrent.futures.TimeoutError()
                    values, errors = self._parts.pop(used)
                used += len(values)
                del values[min(errors, default=len(values)):]
                if len(values) > _SMALL_VALUES:
                    yield from values
                else:
                    values.reverse()
                    while values:
                        yield values.pop()  # the caller may want to free each value
                if errors:
                    raise errors.pop(min(errors))
        finally:
            self.is_cancelled = True
            self._parts.clear()
            on_end(used)
