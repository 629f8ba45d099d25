"""Notices a call's write to the copy of its function, before a later call can undo the write."""
from __future__ import annotations

import builtins
import collections
import dis
import functools
import gc
import math
import operator
import re
import sys
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator

from ..values.modules import home_of
from ..values.snapshots import ATOMS

_VISITS_MAX = 2000
_REFERENCES_MAX = 200  # that each look compares
_BYTES_MAX = 8 << 10  # likewise
_STACK_MIN = 8  # the reader of the code ignores jumps, so its stack needs a reserve
_CONSTANT = (tuple, frozenset, type)  # a look covers only their inner objects
_CHANGING_METHODS = {"add", "append", "clear", "discard", "extend", "fill", "insert", "pop",
                     "popitem", "remove", "reverse", "setdefault", "sort", "update"}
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
        self._readers: list[Callable[[], Any]] = []  # each returns the bytes of a buffer
        self._references: list[Any] = []
        self._bytes: list[Any] = []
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
        self._bytes = [read() for read in self._readers]

    def sees_change(self) -> bool:
        found, known = gc.get_referents(*self._objects), self._references
        return len(found) != len(known) or any(map(operator.is_not, found, known)) or bool(
            self._readers) and [read() for read in self._readers] != self._bytes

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
        if kind.__name__ in ("ndarray", "array", "bytearray") and kind.__module__ in (
                "numpy", "array", "builtins"):
            size = value.nbytes if kind.__name__ == "ndarray" else sys.getsizeof(value)
            if size <= self._bytes_left:
                self._bytes_left -= size
                self._readers.append(value.copy if kind is bytearray else value.tobytes)
        inner = gc.get_referents(value)
        if (gc.is_tracked(value) or kind is dict) and not issubclass(kind, _CONSTANT) and (
                len(inner) < self._references_left):
            self._references_left -= len(inner) + 1
            self._objects.append(value)
        return inner


def _writes_to_arguments(function: Any) -> bool:
    """The arguments of a partial, and the object of a method, belong to the copy."""
    arguments: list[Any] = []
    keywords: dict[str, Any] = {}
    while isinstance(function, functools.partial):
        arguments[:0], keywords = function.args, {**function.keywords, **keywords}
        function = function.func
    if not isinstance(function, FunctionType):
        arguments.insert(0, getattr(function, "__self__", function))
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return isinstance(code, CodeType) and _writes(
        code, {**dict(zip(code.co_varnames[:code.co_argcount], arguments)), **keywords})


def _writes_to_captures(function: FunctionType) -> bool:
    code = function.__code__
    values = {name: function.__globals__.get(name) for name in code.co_names
              if name not in code.co_varnames}
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        values[name] = next(iter(gc.get_referents(cell)), None)
    return _writes(code, values)


def _writes(code: CodeType, values: dict[str, Any]) -> bool:
    """A name such as `numpy.sort` or `series.add` is no write."""
    return any(name in values and not (is_method and (
        isinstance(values[name], ModuleType) or hasattr(type(values[name]), "__array_priority__")
        and type(values[name]).__name__ != "ndarray")) for name, is_method in _visible_writes(code))


def _only_reads(code: CodeType, names: dict[str, Any]) -> bool:
    """A name must be that of a harmless function, or of a value that has travelled."""
    return all(name in _READING_NAMES or not isinstance(names.get(name, math), ModuleType)
               for name in code.co_names) and not any(
        step.opname.startswith(("STORE", "DELETE", "INPLACE")) and "FAST" not in step.opname
        or step.opname == "BINARY_OP" and step.argrepr.endswith("=")
        for step in dis.get_instructions(code)) and all(
        _only_reads(each, names) for each in code.co_consts if type(each) is CodeType)


@functools.lru_cache(maxsize=256)
def _visible_writes(code: CodeType) -> set[tuple[str, bool]]:
    """Returns the variables that the code changes, each with True if a method does that.

    It notes for each place of the stack the variable from which the value was taken.
    """
    writes = set()
    stack: list[str] = []
    aliases: dict[str, str] = {}
    for name, value, effect in _steps_of(code):
        verb, _, scope = name.partition("_")
        stack[:0] = [""] * (_STACK_MIN - len(stack))
        taken = [stack.pop() for _ in range(min(-effect, len(stack) - 1))]
        stack += [""] * effect
        if verb == "LOAD" and scope.startswith(("GLOBAL", "DEREF", "FAST")):
            stack[-effect:] = [aliases.get(value, value)] * effect
        elif verb == "LOAD" and scope in ("ATTR", "METHOD") and value in _CHANGING_METHODS:
            writes.add((stack[-1 - effect], True))
        elif verb in ("STORE", "DELETE") and scope in ("GLOBAL", "DEREF"):
            writes.add((value, False))
        elif verb in ("STORE", "DELETE") and scope in ("ATTR", "SUBSCR", "SLICE"):
            writes.add((taken[-1 if verb == "DELETE" else -2], False))
        elif name == "STORE_FAST":
            aliases[value] = taken[0]
        elif verb in ("CALL", "BUILD"):
            stack[-1] = ""  # a new value
        elif verb == "SWAP" and value <= len(stack):
            stack[-1], stack[-value] = stack[-value], stack[-1]
        elif name in ("ROT_TWO", "ROT_THREE"):  # Python 3.10
            stack.insert(-1 if scope == "TWO" else -2, stack.pop())
    return writes


def _steps_of(code: CodeType) -> Iterator[tuple[str, Any, int]]:
    """Yields the name, the argument and the effect on the stack. It splits double instructions."""
    for step in dis.get_instructions(code):
        if len(verbs := re.findall("LOAD_FAST|STORE_FAST", step.opname)) == 2:
            for verb, name in zip(verbs, step.argval):
                yield verb, name, 1 if verb == "LOAD_FAST" else -1
        else:
            yield step.opname, step.argval, dis.stack_effect(step.opcode, step.arg, jump=False)
