"""Lets each call of a job see its function, and the classes of its items, as they were sent.

To load them for each call would take far longer than a quick call. The calls therefore use one
copy for as long as none of them changes it.
"""
from __future__ import annotations

import mmap
import time
from typing import Any, Callable

from ..messages import Pack, Style
from ..values import classes, generators
from .loader import Loader
from .marks import mark_of
from .seeds import CLASSES, FUNCTION, Streams
from .writes import Witness

_CALL_PER_CHECK = 10  # a call that takes so much longer than a check gets a check of its own
_CHECK_MIN_S = 1e-5  # a coarse clock may measure nothing
_LOSS_MIN_S, _LOSS_MAX_S = 0.001, 3.0  # for one call, and for all of them
_SLOW = ("a map is slow, because its function writes to a large value that it has taken along, so "
         "each call needs its own copy or check. Write to a new object instead, or keep a cache in "
         "the initializer or in an imported module")


class Copy:
    """The function of a job in this process, and of further jobs with an equal snapshot."""

    def __init__(self, loader: Loader, streams: Streams, pack: Pack) -> None:
        self.check_seconds = 0.0
        self._loader, self._streams = loader, streams
        self._pack = pack._replace(items=[])
        self.can_change = bool(pack.classes or pack.function and not pack.is_constant)
        self.needs_single_calls = self.can_change  # until the first call has passed the check
        self.has_changed = False
        self.look: Callable[[], bool] | None = None  # quickly returns True after most changes
        self._witness: Witness | None = None
        self._call: Callable[[Any], Any] | None = None
        self._loaded: Any = None
        self._ignored: list[Any] = []
        self._mapped: list[mmap.mmap] = []
        self._mark: object = None
        self._load_seconds = self._lost_seconds = 0.0

    def serves(self, pack: Pack) -> bool:
        """A later job can use the copy if a new load would certainly give an equal one."""
        own = self._pack
        if pack.job == own.job:
            return pack.classes == own.classes
        return pack.is_data and not (self.has_changed or pack.classes or own.classes) and (
            pack.function, pack.style, pack.is_constant) == (
            own.function, own.style, own.is_constant)

    def caller(self) -> Callable[[Any], Any]:
        """Returns a function that takes an item."""
        if self._call is None:
            begun = time.monotonic()
            self._load()
            self._load_seconds = time.monotonic() - begun
            self._call = _caller(self._loaded[1], self._pack.style)
        return self._call

    def check(self, call_seconds: float) -> None:
        """Gives the next call a new copy if a call may have changed this one."""
        if not self.can_change or self._call is None:
            return
        if self.needs_single_calls:
            self._count_loss(self._load_seconds if self.has_changed else self.check_seconds,
                             call_seconds - self._load_seconds * self.has_changed)
        if not self.has_changed and self._take_mark() == self._mark:
            witness = self._witness = self._witness or Witness(self._loaded, self._ignored)
            witness.accept()
            self.look = witness.sees_change if witness.needs_looks else None
            self.needs_single_calls = witness.has_seen_writes or (
                call_seconds > _CALL_PER_CHECK * self.check_seconds)
            return
        self.has_changed = self.needs_single_calls = True
        self._call = self.look = self._witness = None
        self.check_seconds = 0.0

    def _count_loss(self, seconds: float, call_seconds: float) -> None:
        if seconds > max(_LOSS_MIN_S, _CALL_PER_CHECK * call_seconds) and self._lost_seconds >= 0:
            self._lost_seconds += seconds
            if self._lost_seconds > _LOSS_MAX_S + seconds:
                self._lost_seconds = -1.0
                self._loader.warnings.append(_SLOW)

    def _load(self) -> None:
        pack, loader = self._pack, self._loader
        generators.release(CLASSES)
        generators.release(FUNCTION)
        classes.filled.clear()
        self._loaded = None
        self._mapped = loader.mapped = []
        try:
            with generators.owned_by(CLASSES):
                own_classes = pack.classes and loader.load(pack.classes)
            with generators.owned_by(FUNCTION):
                self._loaded = [own_classes, pack.function and loader.load(pack.function)]
        finally:
            loader.mapped = None
        if self.can_change and not self.has_changed:
            seeds = pack.seeds if isinstance(pack.seeds, dict) else {}
            self._ignored = [*loader.lasting_objects(),
                             *self._streams.streams_of(seeds, CLASSES, FUNCTION)]
            self._mark = self._take_mark()

    def _take_mark(self) -> object:
        """Keeps the least processor time, so that no pause makes a slow call count as quick."""
        begun = time.thread_time()
        mark = mark_of(self._loaded, self._ignored, self._mapped)
        seconds = max(time.thread_time() - begun, _CHECK_MIN_S)
        self.check_seconds = min(seconds, self.check_seconds or seconds)
        return mark


def _caller(function: Any, style: int) -> Callable[[Any], Any]:
    callers: dict[int, Callable[[Any], Any]] = {
        Style.ONE: function,
        Style.MANY: lambda item: function(*item),
        Style.KEYWORDS: lambda item: function(*item[0], **item[1]),
        Style.WHOLE: lambda item: item[0](*item[1], **item[2])}
    return callers[style]
