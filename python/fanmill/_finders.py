"""Lets a finder of sys.meta_path ask those behind it, so that it can watch an import."""
from __future__ import annotations

import _thread
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from typing import Any

_asking: set[tuple[int, int, str]] = set()  # each thread, with a finder and the name of a module


def later_spec(finder: Any, name: str, path: Any, target: Any) -> ModuleSpec | None:
    """Returns None if a later finder asks this one in turn."""
    if (key := (_thread.get_ident(), id(finder), name)) in _asking or finder not in sys.meta_path:
        return None
    _asking.add(key)
    try:
        return next(filter(None, (each.find_spec(name, path, target)
                                  for each in sys.meta_path[sys.meta_path.index(finder) + 1:]
                                  if hasattr(each, "find_spec"))), None)
    finally:
        _asking.remove(key)
