"""Finds the values that a function takes along: its defaults, its closure and its globals.

A snapshot of a function takes much longer than a quick call. If none of these values can change,
and the function assigns to none of them, then all its calls can use one snapshot.
"""
from __future__ import annotations

import functools
import sys
import types
from typing import Any

import cloudpickle

from .values.code import captured, read_code
from .values.modules import MISSING, home_of
from .values.snapshots import ATOMS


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
    if kind in ATOMS or value is MISSING:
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
    for each in captured(value, names):
        is_constant &= _add(each, found, seen)
    return is_constant
