"""Finds the calls between which the program cannot have changed a variable or a setting.

Such a stretch is one map, one call of joblib or Dask, or a loop that only submits calls and keeps
their futures.
"""
from __future__ import annotations

import collections
import contextlib
import dis
import functools
import inspect
import sys
import traceback
from types import CodeType, FrameType, FunctionType, GeneratorType, ModuleType
from typing import Any, Iterator

from .values.modules import is_installed

_RELAYS = ("fanmill", "joblib", "dask", "threading", "concurrent")  # they submit for the program
_OWN_FRAMES = 3  # at least so many frames of this package lie below current()
_QUIET_FUNCTIONS = ("abs", "dict", "enumerate", "float", "int", "len", "list", "print", "round",
                    "str", "tuple", "zip")
_QUIET_METHODS = ("append", "copy", "format", "items", "join", "result", "split", "strip")
_NULL_STEP = 1 if sys.version_info >= (3, 13) else -1  # from a called name to its PUSH_NULL
_WRITES = ("STORE_ATTR", "STORE_SUBSCR", "STORE_SLICE", "DELETE_ATTR", "DELETE_SUBSCR", "INPLACE",
           "YIELD", "IMPORT")
_ENDS = ("JUMP_ABSOLUTE", "JUMP_FORWARD", "JUMP_BACKWARD", "RETURN_VALUE", "RETURN_CONST", "RAISE",
         "RERAISE")  # the next instruction does not follow these
_STEPS_TO_STORE = 3  # from the call to the write, in `futures[key] = pool.submit(...)`


class _Mark(dict[int, object]):
    """Has the stretch of each offset in a frame's code. None: each call there starts a new one.

    It stands in the `f_trace` of its frame, because a reference would keep the frame alive.
    """

    def __init__(self) -> None:
        self.visited: set[int] = set()
        self.whole: object = None  # the stretch of a relay's frame

    def __call__(self, *event: object) -> None:
        """Python calls this if the program starts to trace."""


def current() -> object:
    """Returns the same object for all calls of a stretch, and None outside of the program."""
    try:
        caller: Any = sys._getframe(_OWN_FRAMES + 1)
        return caller.f_trace[caller.f_lasti] or object()  # the quick way, for a loop of submit()
    except (ValueError, TypeError, KeyError):
        inner = sys._getframe(_OWN_FRAMES)
    while (frame := inner.f_back) and _is_relay(frame.f_globals.get("__name__")):
        inner = frame
    if frame is None:
        return None
    relay = _mark_of(inner)
    relay.whole = relay.whole or _loop_of(frame) or object()
    return relay.whole


def _loop_of(frame: FrameType) -> object:
    """Reads the code only at the second call from a place, because most places have no loop."""
    mark, offset = _mark_of(frame), frame.f_lasti
    if offset not in mark and offset in mark.visited:
        mark[offset] = None
        if (loop := _quiet_loop(frame.f_code, offset)) and not _names_generator(frame):
            mark.update(dict.fromkeys(loop, object()))
    mark.visited.add(offset)
    return mark.get(offset)


def _mark_of(frame: Any) -> _Mark:
    if frame.f_trace is None:
        frame.f_trace = _Mark()
    return frame.f_trace if type(frame.f_trace) is _Mark else _Mark()  # a debugger uses the frame


@functools.lru_cache(maxsize=256)
def _is_relay(module: object) -> bool:
    return str(module).partition(".")[0] in _RELAYS


@functools.lru_cache(maxsize=256)
def _quiet_loop(code: CodeType, offset: int) -> frozenset[int]:
    """Returns the offsets of the loops around a call, or none if these may change an object."""
    steps = list(dis.get_instructions(code))
    call = max(at for at, step in enumerate(steps) if step.offset <= offset)
    edges = list(_edges_of(code, steps))
    loop = _reachable(call, edges) & _reachable(call, [(to, at) for at, to in edges])
    other_calls = 0
    for at in loop:
        name = steps[at].opname
        if name.startswith(_WRITES) or name == "BINARY_OP" and steps[at].argrepr.endswith("="):
            if name != "STORE_SUBSCR" or not call < at <= call + _STEPS_TO_STORE:
                return frozenset()
        elif name.startswith("CALL") and "INTRINSIC" not in name:
            other_calls += 1
        elif name in ("LOAD_ATTR", "LOAD_METHOD", "LOAD_GLOBAL", "LOAD_NAME"):
            other_calls -= _starts_quiet_call(steps[at], steps[at + _NULL_STEP])
    ends = [*(step.offset for step in steps[1:]), len(code.co_code)]
    return frozenset(() if other_calls else (
        each for at in loop for each in range(steps[at].offset, ends[at])))


def _starts_quiet_call(step: dis.Instruction, neighbour: dis.Instruction) -> bool:
    """A name such as `str` may also be an argument, and Python 3.10 does not show which it is."""
    is_called = (step.opname == "LOAD_METHOD" or "NULL" in step.argrepr
                 or step.opname == "LOAD_NAME" and neighbour.opname == "PUSH_NULL")
    return step.argval in ("submit", "range") or is_called and step.argval in (
        _QUIET_METHODS if step.opname in ("LOAD_ATTR", "LOAD_METHOD") else _QUIET_FUNCTIONS)


def _edges_of(code: CodeType, steps: list[dis.Instruction]) -> Iterator[tuple[int, int]]:
    """Yields the positions of each instruction and of one that can follow it."""
    positions = {step.offset: at for at, step in enumerate(steps)}
    for at, step in enumerate(steps):
        if not step.opname.startswith(_ENDS):
            yield at, at + 1
        if step.opcode in dis.hasjrel or step.opcode in dis.hasjabs:
            yield at, positions[step.argval]
    for handler in getattr(dis.Bytecode(code), "exception_entries", ()):  # since Python 3.11
        yield from ((positions[each], positions[handler.target])
                    for each in range(handler.start, handler.end) if each in positions)


def _reachable(first: int, edges: list[tuple[int, int]]) -> set[int]:
    following = collections.defaultdict(list)
    for at, to in edges:
        following[at].append(to)
    found = [first]
    for at in found:
        found += following.pop(at, ())
    return set(found)


def _names_generator(frame: FrameType) -> bool:
    """Returns True if a generator of the user may give the items, and so run between the calls."""
    return any(code.co_flags & inspect.CO_GENERATOR and code.co_name != "<genexpr>"
               and not is_installed(code.co_filename)
               for each, _ in traceback.walk_stack(frame)
               if not is_installed(each.f_code.co_filename) for code in _named_code(each))


def _named_code(frame: FrameType) -> Iterator[CodeType]:
    names = frame.f_code.co_names
    values = [*frame.f_code.co_consts, *map(frame.f_globals.get, names)]
    for value in values[:]:
        owner = value if type(value) in (ModuleType, type) else type(value)
        values += map(vars(owner).get, (*names, "__iter__"))
    contexts = [getattr(each, "__wrapped__").__code__ for each in values if _is_context(each)]
    for value in values:
        if type(value) is CodeType and value not in contexts:
            yield value
        elif type(value) is FunctionType:
            yield value.__code__
        elif type(value) is GeneratorType:
            yield value.gi_code


def _is_context(value: Any) -> bool:
    """The generator of a @contextmanager gives no items, and no quiet loop has a `with`."""
    return (type(value) is FunctionType and value.__globals__ is vars(contextlib)
            and value.__code__.co_name == "helper"
            and type(vars(value).get("__wrapped__")) is FunctionType)
