"""Gives cloudpickle a cache for the submodules that a function uses, such as numpy.linalg.

cloudpickle reads all of sys.modules for each package that a function names. That takes longer than
all other steps of a small map together, and cloudpickle has no hook for it.
"""
from __future__ import annotations

import sys
from types import CodeType, ModuleType
from typing import Any, Iterable

import cloudpickle

_FINDER = "_find_imported_submodules"
_ENTRIES_MAX = 1024


def add_cache() -> None:
    """Does nothing if this version of cloudpickle lacks the function."""
    names = vars(sys.modules[cloudpickle.CloudPickler.__module__])
    find: Any = names.get(_FINDER)
    known: dict[object, tuple[list[Any], list[Any]]] = {}

    def cached(code: CodeType, values: Iterable[Any]) -> list[Any]:
        packages = [each for each in values if isinstance(each, ModuleType)]
        key = code.co_names, len(sys.modules), *map(id, packages)
        if not (entry := known.get(key)):
            if len(known) >= _ENTRIES_MAX:
                known.clear()
            entry = known[key] = find(code, packages), packages  # It keeps their ids in use.
        return list(entry[0])

    if find:
        names[_FINDER] = cached
