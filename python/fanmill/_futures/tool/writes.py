"""Notices a call's write to the copy of its function, before a later call can undo the write."""
from __future__ import annotations

import builtins
import collections
import contextlib
import dis
import functools
import gc
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterable

from ..values.modules import home_of
from ..values.snapshots import ATOMS

_VISITS_MAX = 2000
_REFERENCES_MAX = 200  # that each look compares
_BYTES_MAX = 8 << 10  # likewise
_CONSTANT = (tuple, frozenset, type)  # a look covers only their inner objects
_CHANGING_METHODS = {"add", "append", "clear", "discard", "extend", "fill", "insert", "pop",
                     "remove", "setdefault", "sort", "update"}


class Witness:
    """Watches the nearest small objects of `loaded`, and reads the code for writes to the others.

    The last member of `loaded` is the function that the calls start with.
    """

    def __init__(self, loaded: list[Any], ignored: Iterable[Any]) -> None:
        self.has_seen_writes = _writes_to_arguments(loaded[-1])
        self._objects: list[Any] = []
        self._arrays: list[Any] = []
        self._references: list[Any] = []
        self._bytes: list[bytearray] = []
        self._references_left, self._bytes_left = _REFERENCES_MAX, _BYTES_MAX
        seen, queue = {id(vars(builtins)), *map(id, ignored)}, collections.deque(loaded)
        for _ in range(_VISITS_MAX):
            if queue and id(value := queue.popleft()) not in seen:
                seen.add(id(value))
                queue += (each for each in self._visit(value) if type(each) not in ATOMS)

    def accept(self) -> None:
        """Takes the present state as the right one."""
        self._references = gc.get_referents(*self._objects)
        self._bytes = [bytearray(memoryview(each)) for each in self._arrays]

    def sees_change(self) -> bool:
        try:
            return gc.get_referents(*self._objects) != self._references or (
                self._bytes != self._arrays)
        except Exception:  # a new member refuses the comparison with the old one
            return True

    def _visit(self, value: Any) -> list[Any]:
        """Returns the inner objects."""
        kind = type(value)
        if issubclass(kind, (ModuleType, CodeType)) or home_of(value):
            return []
        if kind is FunctionType:
            if "__spec__" in value.__globals__:  # it has not travelled, and belongs to the process
                return []
            self.has_seen_writes |= _writes_to_captures(value)
            return [value.__globals__, value.__closure__, value.__defaults__, value.__kwdefaults__,
                    vars(value)]
        if issubclass(kind, (list, tuple, dict, set, frozenset)) and len(value) > _VISITS_MAX:
            return []
        with contextlib.suppress(Exception), memoryview(value) as view:
            if not view.readonly and view.c_contiguous and view.nbytes <= self._bytes_left:
                self._bytes_left -= view.nbytes
                self._arrays.append(value)
        inner = gc.get_referents(value)
        if (gc.is_tracked(value) or kind is dict) and not issubclass(kind, _CONSTANT) and (
                len(inner) < self._references_left):
            self._references_left -= len(inner) + 1
            self._objects.append(value)
        return inner


def _writes_to_arguments(function: Any) -> bool:
    """The arguments of a partial or a method belong to the copy."""
    if isinstance(function, FunctionType):
        return False
    while isinstance(function, functools.partial):
        function = function.func
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return isinstance(code, CodeType) and not _written_names(code).isdisjoint(
        code.co_varnames[:code.co_argcount + code.co_kwonlyargcount])


def _writes_to_captures(function: FunctionType) -> bool:
    """A name such as `numpy.sort` is no write."""
    code, names = function.__code__, function.__globals__
    return any(name in code.co_freevars or name in code.co_names and name not in code.co_varnames
               and not isinstance(names.get(name), ModuleType) for name in _written_names(code))


@functools.lru_cache(maxsize=256)
def _written_names(code: CodeType) -> set[str]:
    """Returns the outer variables that the code assigns, and all whose value it visibly changes."""
    steps, names = list(dis.get_instructions(code)), set()
    for step, second, third in zip(steps, steps[1:], [*steps[2:], steps[-1]]):
        verb, _, scope = step.opname.partition("_")
        if verb in ("STORE", "DELETE") and scope in ("GLOBAL", "DEREF") or (
                verb == "LOAD" and scope.startswith(("GLOBAL", "DEREF", "FAST")) and (
                    second.opname == "STORE_ATTR" or third.opname == "STORE_SUBSCR"
                    or second.opname in ("LOAD_METHOD", "LOAD_ATTR")
                    and second.argval in _CHANGING_METHODS)):
            names.add(step.argval)
    return names
