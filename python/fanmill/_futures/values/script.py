"""Lets a call pickle the classes and functions of the program's script, as the program can."""
from __future__ import annotations

import sys
import weakref
from types import ModuleType
from typing import Any, Callable

_newest: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()


def replace_main() -> None:
    """Gives a tool a module __main__ that has only the definitions from snapshots."""
    main = ModuleType("__main__")
    vars(main).update(__getattr__=_find, __file__=sys.modules["__main__"].__file__)
    sys.modules["__main__"] = main


def add(definition: Any) -> None:
    if getattr(definition, "__module__", "") == "__main__" and hasattr(definition, "__qualname__"):
        _newest[definition.__qualname__] = definition


def with_name(reduced: tuple[Any, ...]) -> tuple[Any, ...]:
    """Extends cloudpickle's recipe for a function, so that the receiver adds it."""
    make, arguments, state, _, _, fill = reduced
    return make, arguments, (fill, state), None, None, _fill


def _fill(function: Any, recipe: tuple[Callable[[Any, Any], object], Any]) -> None:
    recipe[0](function, recipe[1])
    add(function)


def _find(name: str) -> Any:
    """A spawned process lacks the script, and a Pool would wait for it for ever."""
    is_for_process = sys._getframe(1).f_globals.get("__name__") == "multiprocessing.reduction"
    if is_for_process or (found := _newest.get(name)) is None:
        raise AttributeError(f"module '__main__' has no attribute {name!r}")
    return found
