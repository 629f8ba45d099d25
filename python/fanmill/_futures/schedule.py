"""Decides which waiting calls form the next pack. It has no sockets, threads or clock."""
from __future__ import annotations

import collections
import contextvars
import dataclasses
import itertools
from typing import Any, Iterator, Protocol

from .._progress import Progress
from .messages import Style
from .snapshots import Snapshot
from .versions import Versions

_PACK_AIM_S = 0.01
_PACK_BYTES_AIM = 512 << 10
_PACK_CALLS_MAX = 1 << 16
_GROWTH_MAX = 8
_QUICK_S = 0.05
_QUICK_PACKS = 3  # for each slot, so that it has work while answers and new packs are under way
_PACES_MAX = 1024
_job_numbers = itertools.count(1)


class Receiver(Protocol):
    """Gets the ends of calls. Their targets are a list of futures, or a range of positions."""

    is_cancelled: bool  # for all its calls

    def claim(self, calls: Calls) -> None:
        """Removes the calls that are cancelled, and keeps the others from being cancelled."""

    def deliver(self, targets: Any, values: list[Any], errors: dict[int, BaseException]) -> None:
        """Takes a value for each target, unless `errors` has its index."""

    def cancel(self, targets: Any) -> None:
        """Ends calls that will not be sent."""


@dataclasses.dataclass(eq=False, slots=True)
class Job:
    """Calls that share one loaded function in each tool."""

    function: Snapshot | None
    versions: Versions
    style: Style
    kind: Any  # jobs of one kind share their pace
    receiver: Receiver
    progress: Progress | None
    number: int = dataclasses.field(default_factory=_job_numbers.__next__)
    # That of the latest caller. A notebook finds the cell for printed text there.
    context: contextvars.Context = dataclasses.field(default_factory=contextvars.copy_context)


@dataclasses.dataclass(slots=True)
class Pace:
    """The knowledge about the speed of some calls."""

    calls: int = 1  # in a pack
    is_quick: bool = False

    def learn(self, count: int, seconds: float, answer_bytes: int) -> None:
        share = min(_PACK_AIM_S / max(seconds, 1e-9), _PACK_BYTES_AIM / answer_bytes)
        most = max(self.calls, _GROWTH_MAX * count)
        self.calls = max(1, min(int(count * share), most, _PACK_CALLS_MAX))
        self.is_quick = seconds < _QUICK_S


@dataclasses.dataclass(eq=False, slots=True)
class Calls:
    """Consecutive calls of one job."""

    job: Job
    items: list[Any]
    targets: Any
    item_bytes: int  # of the largest item
    pace: Pace | None = None  # None: that of the job's kind
    failures: int = 0
    is_claimed: bool = False  # they were sent before, and can no longer be cancelled

    def part(self, begin: int, end: int | None, pace: Pace | None) -> Calls:
        return Calls(self.job, self.items[begin:end], self.targets[begin:end], self.item_bytes,
                     pace, self.failures, self.is_claimed)


class Schedule:
    """Holds each call that has no end yet."""

    def __init__(self) -> None:
        self.places = 1  # packs that can run at once
        self.window = 1  # packs of slow calls that may be in the cluster
        self.sent: dict[int, Calls] = {}  # by task
        self._waiting: collections.deque[Calls] = collections.deque()
        self.waiting_calls = 0
        self._paces: dict[Any, Pace] = {}

    def is_empty(self) -> bool:
        return not self._waiting and not self.sent

    def add(self, calls: Calls) -> None:
        self.waiting_calls += len(calls.items)
        last = self._waiting[-1] if self._waiting else None
        if last is None or not _joins(last, calls):
            self._waiting.append(calls)
            return
        last.item_bytes = max(last.item_bytes, calls.item_bytes)
        if type(calls.targets) is range:
            last.targets = range(last.targets.start, calls.targets.stop)
        else:
            last.targets += calls.targets
        # Ctrl-C can raise in any call. One before this line would give futures the wrong items.
        last.items += calls.items

    def repeat(self, calls: Calls) -> None:
        """Puts calls first. They start with packs of one, since one of them was slow or fatal."""
        calls.pace = Pace()
        self.waiting_calls += len(calls.items)
        self._waiting.appendleft(calls)

    def take(self) -> Calls | None:
        """Returns the next pack, or None if no call waits or the cluster has enough packs."""
        if not self._waiting:
            return None
        first = self._waiting[0]
        if first.job.receiver.is_cancelled:
            self.waiting_calls -= len(first.items)
            return self._waiting.popleft()
        pace = first.pace or self._pace_of(first.job.kind)
        if len(self.sent) >= max(self.window, self.places * _QUICK_PACKS * pace.is_quick):
            return None
        # As many calls as there are places may wait for each other, so they get a pack each.
        count = max(1, min(pace.calls, _PACK_BYTES_AIM // first.item_bytes,
                           self.waiting_calls // self.places))
        pack = first.part(0, count, pace)
        del first.items[:count]
        if type(first.targets) is range:
            first.targets = first.targets[count:]
        else:
            del first.targets[:count]
        if not first.items:
            self._waiting.popleft()
        self.waiting_calls -= len(pack.items)
        return pack

    def drop_waiting(self, spared: int) -> Iterator[Calls]:
        """Removes the waiting calls, except the first ones and those that have run before."""
        waiting, self._waiting, self.waiting_calls = self._waiting, collections.deque(), 0
        for calls in waiting:
            count = len(calls.items) if calls.is_claimed else min(spared, len(calls.items))
            spared = max(0, spared - count)
            if count:
                self.add(calls.part(0, count, calls.pace))
            if count < len(calls.items):
                yield calls.part(count, None, None)

    def drop_all(self) -> list[Calls]:
        dropped = [*self.sent.values(), *self._waiting]
        self.sent, self._waiting, self.waiting_calls = {}, collections.deque(), 0
        return dropped

    def _pace_of(self, kind: Any) -> Pace:
        if kind not in self._paces:
            if len(self._paces) >= _PACES_MAX:
                del self._paces[next(iter(self._paces))]
            self._paces[kind] = Pace()
        return self._paces[kind]


def _joins(last: Calls, calls: Calls) -> bool:
    return (last.job is calls.job and not last.pace and not calls.pace
            and len(last.items) < _PACK_CALLS_MAX
            and (type(calls.targets) is not range or last.targets.stop == calls.targets.start))
