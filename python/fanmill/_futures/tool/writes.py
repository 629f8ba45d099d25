"""Notices a call's write to the copy of its function, before a later call can undo the write."""
from __future__ import annotations

import builtins
import collections
import contextlib
import dis
import functools
import gc
import math
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any, Iterable

from ..values.modules import home_of
from ..values.snapshots import ATOMS

_VISITS_MAX = 2000
_REFERENCES_MAX = 200  # that each look compares
_BYTES_MAX = 8 << 10  # likewise
_CONSTANT = (tuple, frozenset, type)  # a look covers only their inner objects
_CHANGING_METHODS = {"add", "append", "clear", "discard", "extend", "fill", "insert", "pop",
                     "remove", "setdefault", "sort", "update"}
_DATA = (tuple, frozenset, list, dict, set, CellType, FunctionType)
_READING_NAMES = {"abs", "bool", "divmod", "float", "get", "int", "len", "math", "max", "min",
                  "range", "round", "str", "sum", *dir(math)}


class Witness:
    """Watches the nearest small objects of `loaded`, and reads the code for writes to the others.

    The last member of `loaded` is the function that the calls start with.
    """

    def __init__(self, loaded: list[Any], ignored: Iterable[Any]) -> None:
        self.has_seen_writes = _writes_to_arguments(loaded[-1])
        self.needs_looks = False  # False: the code can only read plain data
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
        self.needs_looks |= bool(queue)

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
        if value is None or issubclass(kind, (ModuleType, CodeType)):
            return []
        if home_of(value) or kind is FunctionType and "__spec__" in value.__globals__:
            self.needs_looks = True  # such code has not travelled, and may change its arguments
            return []
        self.needs_looks |= kind not in _DATA and kind.__name__ != "ndarray"
        if kind is FunctionType:
            self.has_seen_writes |= _writes_to_captures(value)
            self.needs_looks |= not _only_reads(value.__code__, value.__globals__)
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


def _only_reads(code: CodeType, names: dict[str, Any]) -> bool:
    """A name must be that of a harmless function, or of a value that has travelled."""
    return all(name in _READING_NAMES or not isinstance(names.get(name, math), ModuleType)
               for name in code.co_names) and not any(
        step.opname.startswith(("STORE", "DELETE", "INPLACE")) and "FAST" not in step.opname
        or step.opname == "BINARY_OP" and step.argrepr.endswith("=")
        for step in dis.get_instructions(code)) and all(
        _only_reads(each, names) for each in code.co_consts if type(each) is CodeType)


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
