"""Carries the filters of `warnings` to a tool. They decide whether a call raises a warning."""
from __future__ import annotations

import sys
import traceback
import warnings
from typing import Any, SupportsIndex

Filter = tuple[str, Any, Any, Any, int]  # action, message, category, module and line

_DEFAULTS = [("default", None, DeprecationWarning, "__main__", 0),
             *(("ignore", None, category, None, 0) for category in (
                 DeprecationWarning, PendingDeprecationWarning, ImportWarning, ResourceWarning))]
_IMPORTS = "importlib._bootstrap", "_frozen_importlib"
_OWN_WORK = (*_IMPORTS, *(f"{__name__.rsplit('.', 2)[0]}.{name}"
                          for name in ("values", "tool.loader", "tool.marks")))
_last: tuple[object, tuple[Filter, ...]] = None, ()


def described() -> tuple[Filter, ...]:
    """Returns the filters before Python's own. A category is a name, which needs no import."""
    global _last
    if (last := _last)[0] != warnings.filters:
        found: list[Filter] = list(warnings.filters)
        end = len(found)
        for default in reversed(_DEFAULTS):
            end -= bool(end) and found[end - 1] == default
        last = _last = found, tuple(
            (action, message, _name_of(each), module, line)
            for action, message, kinds, module, line in found[:end]
            for each in (kinds if isinstance(kinds, tuple) else [kinds]) if isinstance(each, type))
    return last[1]


class ToolFilters(list[Filter]):
    """Replaces `warnings.filters` of this process."""

    def __init__(self) -> None:
        super().__init__(warnings.filters)
        self._programs: list[tuple[Filter, Filter]] = []  # as described and as used, oldest first
        warnings.filters = self

    def follow(self, filters: tuple[Filter, ...]) -> None:
        """Puts only new filters first, so that older ones stay behind those of the initializer."""
        wanted, programs = list(reversed(filters)), self._programs
        if wanted == [each for each, _ in programs]:
            return
        with warnings.catch_warnings():  # Python then forgets which warnings it has shown
            while wanted[:len(programs)] != [each for each, _ in programs]:
                if (used := programs.pop()[1]) in self:
                    self.remove(used)
            for each in wanted[len(programs):]:
                programs.append((each, used := _usable(each)))
                super().insert(0, used)

    def insert(self, index: SupportsIndex, new: Filter) -> None:
        """If the program has made the same import, its list has this filter at the right place."""
        if not (isinstance(new[2], type) and _is_called_by(_IMPORTS) and any(
                each == (*new[:2], _name_of(new[2]), *new[3:]) for each, _ in self._programs)):
            return super().insert(index, new)
        super().insert(max((at + 1 for at, each in enumerate(self) if type(each[2]) is _Category),
                           default=0), new)


class _Category(type):
    """Matches by name. An "error" must not hit the imports and pickles that only a tool needs."""

    is_ignored: bool

    def __subclasscheck__(cls, kind: type) -> bool:
        return _name_of(cls) in map(_name_of, kind.__mro__) and (
            cls.is_ignored or not _is_called_by(_OWN_WORK))


def _usable(entry: Filter) -> Filter:
    module, name = entry[2]
    category = _Category(name, (Warning,), {"__module__": module,
                                            "is_ignored": entry[0] == "ignore"})
    return entry[0], entry[1], category, entry[3], entry[4]


def _name_of(kind: type) -> tuple[str, str]:
    return kind.__module__, kind.__name__  # cloudpickle loses the qualified name


def _is_called_by(modules: tuple[str, ...]) -> bool:
    return any(name != __name__ and name.startswith(modules)
               for frame, _ in traceback.walk_stack(sys._getframe())
               if (name := str(frame.f_globals.get("__name__"))))
