"""Lets each call of a job see its function, and the classes of its items, as they were sent.

To load them for each call would take far longer than a quick call. The calls therefore use one
copy for as long as none of them changes it.
"""
from __future__ import annotations

import dis
import functools
import mmap
import time
from types import CodeType, FunctionType
from typing import Any, Callable

from ..messages import Pack, Style
from ..values import classes, generators
from .loader import Loader
from .marks import mark_of

_OWNER = "function"
_CHANGING_METHODS = {"add", "append", "clear", "discard", "extend", "fill", "insert", "pop",
                     "remove", "setdefault", "sort", "update"}


class Copy:
    """The function of a job in this process."""

    def __init__(self, loader: Loader, pack: Pack) -> None:
        self.key = key_of(pack)
        self.check_seconds = 0.0
        self._loader = loader
        self._pack = pack._replace(items=[])
        self.can_change = bool(pack.classes or pack.function and not pack.is_constant)
        self.needs_single_calls = self.can_change  # until the first call has passed the check
        self.has_changed = False
        self._call: Callable[[Any], Any] | None = None
        self._loaded: Any = None
        self._ignored: list[Any] = []
        self._mapped: list[mmap.mmap] = []
        self._mark: object = None

    def caller(self) -> Callable[[Any], Any]:
        """Returns a function that takes an item."""
        if self._call is None:
            self._load()
            self._call = _caller(self._loaded[1], self._pack.style)
        return self._call

    def is_intact(self) -> bool:
        """Returns False if a call may have changed the copy. The next call then gets a new one."""
        if not self.can_change or self._call is None:
            return True
        if not self.has_changed and self._take_mark() == self._mark:
            self.needs_single_calls = _may_write(self._loaded[1])
            return True
        self.has_changed = self.needs_single_calls = True
        self._call, self.check_seconds = None, 0.0
        return False

    def _load(self) -> None:
        pack, loader = self._pack, self._loader
        generators.release(_OWNER)
        classes.filled.clear()
        self._loaded = None
        self._mapped = loader.mapped = []
        try:
            with generators.owned_by(_OWNER):
                self._loaded = [each and loader.load(each)
                                for each in (pack.classes, pack.function)]
        finally:
            loader.mapped = None
        if self.can_change and not self.has_changed:
            self._ignored = loader.lasting_objects()
            self._mark = self._take_mark()

    def _take_mark(self) -> object:
        begun = time.monotonic()
        mark = mark_of(self._loaded, self._ignored, self._mapped)
        self.check_seconds = time.monotonic() - begun
        return mark


def key_of(pack: Pack) -> object:
    """Returns a value that is equal for the packs that can use the same copy."""
    return pack.job, pack.classes


def _may_write(function: Any) -> bool:
    """Returns True if the code visibly writes to a value that it has taken along.

    A later call could undo such a write before the check at the end of the pack.
    """
    has_own_arguments = not isinstance(function, FunctionType)
    while isinstance(function, functools.partial):
        function = function.func
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return isinstance(code, CodeType) and _writes(code, has_own_arguments)


@functools.lru_cache(maxsize=256)
def _writes(code: CodeType, has_own_arguments: bool) -> bool:
    steps = list(dis.get_instructions(code))
    arguments = code.co_varnames[:code.co_argcount + code.co_kwonlyargcount] * has_own_arguments
    for step, second, third in zip(steps, steps[1:], [*steps[2:], steps[-1]]):
        is_outer = step.opname.endswith("_GLOBAL") or step.opname.endswith(
            "_DEREF") and step.argval in code.co_freevars
        if is_outer and step.opname.startswith(("STORE", "DELETE")):
            return True
        if (is_outer or step.opname.startswith("LOAD_FAST") and step.argval in arguments) and (
                second.opname == "STORE_ATTR" or third.opname == "STORE_SUBSCR"
                or second.opname in ("LOAD_METHOD", "LOAD_ATTR")
                and second.argval in _CHANGING_METHODS):
            return True
    return False


def _caller(function: Any, style: int) -> Callable[[Any], Any]:
    callers: dict[int, Callable[[Any], Any]] = {
        Style.ONE: function,
        Style.MANY: lambda item: function(*item),
        Style.KEYWORDS: lambda item: function(*item[0], **item[1]),
        Style.WHOLE: lambda item: item[0](*item[1], **item[2])}
    return callers[style]
