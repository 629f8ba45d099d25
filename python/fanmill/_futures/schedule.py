"""Decides which waiting calls form the next pack. It has no sockets, threads or clock."""
from __future__ import annotations

import collections
import contextvars
import dataclasses
import itertools
import math
from typing import Any, Iterator, Protocol

from .._progress import Progress
from .messages import Style
from .values.snapshots import Found, Snapshot
from .values.streams import Seeds

_PACK_AIM_S = 0.04
_PACK_MIN_S = 0.005  # to split a shorter pack costs more than an idle slot
_MEMORY_S = 0.2  # of the answers on which a steady pace rests
_PACK_BYTES_AIM = 512 << 10
_PACK_CALLS_MAX = 1 << 16
_GROWTH_MAX = 8
_QUICK_S = 0.05
_QUICK_PACKS = 3  # for each slot, so that it has work while answers and new packs are under way
_PACES_MAX = 1024
_PACK_PER_CHECK = 10  # a pack takes this many times as long as the check of its function
_AHEAD_PACKS_MAX = 100_000
_BLIND_PACKS = 256
_CLASSES_MAX = 32  # of joined calls, which keep all of them alive
_job_numbers = itertools.count(1)


class Receiver(Protocol):
    """Gets the ends of calls. Their targets are a list of futures, or a range of positions."""

    is_cancelled: bool  # for all its calls

    def claim(self, calls: Calls, is_ahead: bool = False) -> None:
        """Removes the cancelled calls. Unless they go ahead, it also starts the others."""

    def start(self, targets: Any) -> None:
        """Keeps the calls from being cancelled."""

    def deliver(self, targets: Any, values: list[Any], errors: dict[int, BaseException]) -> None:
        """Takes a value for each target, unless `errors` has its index."""

    def cancel(self, targets: Any) -> None:
        """Ends calls that will not be sent."""


@dataclasses.dataclass(eq=False, slots=True)
class Job:
    """Calls that share one loaded function in each tool."""

    function: Snapshot | None
    found: Found  # by the snapshot of the function
    style: Style
    kind: Any  # jobs of one kind share their pace
    receiver: Receiver
    progress: Progress | None
    is_constant: bool = False  # no call can change the function
    number: int = dataclasses.field(default_factory=_job_numbers.__next__)
    # That of the latest caller. A notebook finds the cell for printed text there.
    context: contextvars.Context = dataclasses.field(default_factory=contextvars.copy_context)


@dataclasses.dataclass(slots=True)
class Pace:
    """The knowledge about the speed of some calls."""

    calls: int = 1  # in a pack
    calls_min: int = 1  # in a pack, unless a place would stay idle
    is_quick: bool = False
    # In a pack that goes ahead; 0: unknown. It rests on many answers, because it sizes many packs.
    steady_calls: int = 0
    blind_packs: int = 0  # these have gone ahead with single calls, before any answer
    _sums: tuple[float, float, float] = 0, 0, 0  # the calls, seconds and bytes of the last answers

    def learn(self, count: int, seconds: float, answer_bytes: int,
              check_seconds: float = 0) -> None:
        aim = max(_PACK_AIM_S, _PACK_PER_CHECK * check_seconds)
        most = max(self.calls, _GROWTH_MAX * count)
        self.calls = min(_fitting(count, seconds, answer_bytes, aim), most)
        self.is_quick = seconds < _QUICK_S * count
        calls, time, size = self._sums
        kept = min(1.0, _MEMORY_S / max(time, 1e-9))
        self._sums = calls, time, size = (kept * calls + count, kept * time + seconds,
                                          kept * size + answer_bytes)
        self.calls_min = _fitting(calls, time, size, _PACK_MIN_S)
        if (fitting := _fitting(calls, time, size, aim)) <= _GROWTH_MAX * calls:
            self.steady_calls = fitting

    def take_was_misjudged(self) -> bool:
        """Returns True, once, if many calls have gone ahead singly and turn out to be quick."""
        if self.blind_packs <= 2 * _BLIND_PACKS or self.calls < _GROWTH_MAX:
            return False
        self.blind_packs = 0
        return True


def _fitting(count: float, seconds: float, answer_bytes: float, aim: float) -> int:
    share = min(aim / max(seconds, 1e-9), _PACK_BYTES_AIM / answer_bytes)
    return max(1, min(int(count * share), _PACK_CALLS_MAX))


@dataclasses.dataclass(eq=False, slots=True)
class Calls:
    """Consecutive calls of one job."""

    job: Job
    items: list[Any]
    targets: Any
    item_bytes: int  # of the largest item
    surroundings: Any = b""  # a Message of surroundings.py
    # These stay alive until the calls end, because their results may name them by their tokens.
    own_classes: dict[int, type] = dataclasses.field(default_factory=dict)
    classes: Snapshot | None = None  # those that the items name by their tokens
    parents: dict[int, Snapshot] | None = None  # the values of the futures among the arguments
    pace: Pace | None = None  # None: that of the job's kind
    failures: int = 0
    is_claimed: bool = False  # they may have started, and can no longer be cancelled
    seeds: Seeds | None = None  # of a map; each future has its own
    is_recalled: bool = False  # the client has asked the cluster to cancel their task
    skipped: int = 0  # the calls of their task before them, which have ended
    lineage: bytes = b""  # It names the checkpoints of a single call in all its tasks (R294).

    def part(self, begin: int, end: int | None, pace: Pace | None) -> Calls:
        return Calls(self.job, self.items[begin:end], self.targets[begin:end], self.item_bytes,
                     self.surroundings, self.own_classes, self.classes, self.parents, pace,
                     self.failures, self.is_claimed, self.seeds, lineage=self.lineage)


class Schedule:
    """Holds each call that could run, and has no end yet.

    A pack beyond the window *goes ahead*: it waits in the cluster, so that it runs also while the
    client sleeps. Its calls count as waiting until the window reaches them.
    """

    def __init__(self, has_checkpoints: bool = False) -> None:
        self._has_checkpoints = has_checkpoints  # Each call then needs a task of its own.
        self.places = 1  # packs that can run at once
        self.window = 1  # packs of slow calls that may be in the cluster
        self.sent: dict[int, Calls] = {}  # by task; these may have started
        self.ahead = collections.OrderedDict[int, Calls]()
        self._waiting: collections.deque[Calls] = collections.deque()
        self.waiting_calls = 0
        self._paces: dict[Any, Pace] = {}
        self._lineages = itertools.count()

    def is_empty(self) -> bool:
        return not (self._waiting or self.sent or self.ahead)

    def add(self, calls: Calls) -> None:
        self.waiting_calls += len(calls.items)
        if not (self._waiting and join(self._waiting[-1], calls)):
            self._waiting.append(calls)

    def repeat(self, calls: Calls) -> None:
        """Puts calls first. They start with packs of one, since one of them was slow or fatal."""
        calls.pace, calls.skipped = Pace(), 0
        self.waiting_calls += len(calls.items)
        self._waiting.appendleft(calls)

    def put_back(self, packs: list[Calls]) -> None:
        """Puts withdrawn packs first, and lets their calls form new packs."""
        later, self._waiting = self._waiting, collections.deque()
        for pack in packs:
            if pack.pace and not pack.is_claimed:
                pack.pace.blind_packs, pack.pace = 0, None
            self.add(pack)
        self._waiting += later

    def next_to_start(self) -> int | None:
        """Returns the first task that has gone ahead, if the window now reaches it."""
        has_repeat = self._waiting and self._waiting[0].is_claimed
        if self.ahead and len(self.sent) < self.window and not has_repeat:
            return next(iter(self.ahead))
        return None

    def take(self, blind_max: int | None = None) -> Calls | None:
        """Returns the next pack, or None if no call waits or the cluster has enough packs.

        With `blind_max`, the pack may go ahead. Its size is only a guess before its pace has
        settled, so the cluster then gets only some packs, and `blind_max` further ones.
        """
        if not self._waiting:
            return None
        first = self._waiting[0]
        if first.job.receiver.is_cancelled:
            self.waiting_calls -= len(first.items)
            return self._waiting.popleft()
        pace = first.pace or self._pace_of(first.job.kind)
        size = pace.calls
        if blind_max is not None:
            # The pace of quick calls settles soon, and so does that of the rest of a pack.
            blind_max += _BLIND_PACKS * (not first.is_claimed and not pace.is_quick)
            size = pace.steady_calls or size
            most = _AHEAD_PACKS_MAX if pace.steady_calls else min(blind_max, _AHEAD_PACKS_MAX)
        else:
            most = max(self.window, self.places * _QUICK_PACKS * pace.is_quick)
            most += len(self.ahead) * first.is_claimed
        if len(self.sent) + len(self.ahead) >= most:
            return None
        count = max(1, min(size, _PACK_BYTES_AIM // first.item_bytes, self._share(pace)))
        if self._has_checkpoints:
            count = 1
        pack = first.part(0, count, pace)
        if self._has_checkpoints and not pack.lineage:
            pack.lineage = b"%d" % next(self._lineages)
        pace.blind_packs += blind_max is not None and size == 1 and not pace.steady_calls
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

    def take_waiting(self, target: Any) -> Calls | None:
        """Removes the waiting call of a future, and returns it."""
        for index, calls in enumerate(self._waiting):
            if type(calls.targets) is list and target in calls.targets:
                at = calls.targets.index(target)
                call = calls.part(at, at + 1, None)
                del calls.items[at], calls.targets[at]
                if not calls.items:
                    del self._waiting[index]
                self.waiting_calls -= 1
                return call
        return None

    def drop_all(self) -> list[Calls]:
        dropped = [*self.sent.values(), *self.ahead.values(), *self._waiting]
        self.sent, self._waiting, self.waiting_calls = {}, collections.deque(), 0
        self.ahead.clear()
        return dropped

    def _share(self, pace: Pace) -> int:
        """Returns the most calls for the next pack. The last packs shrink, to end together."""
        if self.waiting_calls <= self.places:  # they may wait for each other
            return 1
        even = math.ceil(self.waiting_calls / max(1, self.places - len(self.sent)))
        return max(self.waiting_calls // self.places, min(even, pace.calls_min))

    def _pace_of(self, kind: Any) -> Pace:
        if kind not in self._paces:
            if len(self._paces) >= _PACES_MAX:
                del self._paces[next(iter(self._paces))]
            self._paces[kind] = Pace()
        return self._paces[kind]


def join(last: Calls, calls: Calls) -> bool:
    """Appends the calls to `last`, if they can share a pack with those."""
    if not _joins(last, calls):
        return False
    if calls.item_bytes > last.item_bytes:
        last.item_bytes = calls.item_bytes
    if calls.own_classes:
        last.own_classes.update(calls.own_classes)
    if type(calls.targets) is range:
        last.targets = range(last.targets.start, calls.targets.stop)
    else:
        last.targets += calls.targets
    # Ctrl-C can raise in any call. One before this line would give futures the wrong items.
    last.items += calls.items
    return True


def _joins(last: Calls, calls: Calls) -> bool:
    return (last.job is calls.job and not last.pace and not calls.pace
            and not last.lineage and not calls.lineage
            and len(last.items) < _PACK_CALLS_MAX and last.surroundings == calls.surroundings
            and last.classes is calls.classes and last.parents == calls.parents
            and last.seeds == calls.seeds and len(last.own_classes) < _CLASSES_MAX
            and (type(calls.targets) is not range or last.targets.stop == calls.targets.start))
