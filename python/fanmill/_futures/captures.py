"""Finds the values that a function takes along: its defaults, its closure and its globals.

A snapshot of a function takes much longer than a quick call. If none of these values can change,
and the function assigns to none of them, then all its calls can use one snapshot.
"""
from __future__ import annotations

import dis
import functools
import sys
import types
from typing import Any, Iterator

import cloudpickle

from .values.modules import home_of
from .values.snapshots import ATOMS

_ASSIGNMENTS = {"STORE_GLOBAL", "DELETE_GLOBAL", "STORE_DEREF", "DELETE_DEREF", "STORE_ATTR"}
_HIDDEN_ASSIGNMENTS = {"globals", "setattr", "vars", "exec", "eval", "__dict__", "__globals__"}
_MISSING = object()


def captures_of(function: Any) -> tuple[list[Any], bool]:
    """Returns the objects that decide the snapshot of a function, and whether it has no state."""
    found: list[Any] = []
    return found, _add(function, found, set()) and not cloudpickle.list_registry_pickle_by_value()


def kind_of(function: Any) -> Any:
    """Returns a key for functions whose calls probably take the same time."""
    function = getattr(function, "__func__", function)
    if isinstance(function, types.FunctionType):
        return function.__code__
    if isinstance(function, functools.partial):
        return kind_of(function.func)
    # A class as the key would keep its attributes alive.
    return getattr(function, "__qualname__", None) or type(function).__qualname__


def name_of(kind: Any) -> str:
    """Returns the name of the functions of a kind."""
    return str(getattr(kind, "co_name", kind))


def _add(value: Any, found: list[Any], seen: set[int]) -> bool:
    """Returns False if the value can change."""
    kind = type(value)
    if kind in ATOMS or value is _MISSING:
        found.append(value)
        return True
    if issubclass(kind, types.ModuleType):
        found.append(value)
        return value.__name__ in sys.modules  # any other module travels by value
    if home_of(value):
        found.append(value)
        return True
    if not issubclass(kind, types.FunctionType):
        return False
    found.append(value.__code__)
    if id(value) in seen:
        return True
    seen.add(id(value))
    names, is_constant = read_code(value.__code__)
    is_constant &= not value.__dict__
    for each in _captured(value, names):
        is_constant &= _add(each, found, seen)
    return is_constant


def _captured(function: types.FunctionType, names: tuple[str, ...]) -> Iterator[Any]:
    for name in names:
        yield function.__globals__.get(name, _MISSING)
    yield from function.__defaults__ or ()
    yield from (function.__kwdefaults__ or {}).values()
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:  # the variable has no value yet
            yield _MISSING


@functools.lru_cache(maxsize=1024)
def read_code(code: types.CodeType) -> tuple[tuple[str, ...], bool]:
    """Returns the globals that the code reads, and whether it leaves its surroundings alone."""
    steps = list(dis.get_instructions(code))
    names = {step.argval for step in steps if step.opname in ("LOAD_GLOBAL", "LOAD_NAME")}
    is_constant = (_ASSIGNMENTS.isdisjoint(step.opname for step in steps)
                   and _HIDDEN_ASSIGNMENTS.isdisjoint(code.co_names))
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            inner_names, is_inner_constant = read_code(inner)
            names.update(inner_names)
            is_constant &= is_inner_constant
    return tuple(sorted(names)), is_constant
