"""Carries the filters of `warnings` to a tool. They decide whether a call raises a warning."""
from __future__ import annotations

import copyreg
import sys
import traceback
import warnings
from typing import Any, Callable, SupportsIndex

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
        last = _last = found, tuple(each for one in found[:end] for each in _described(one))
    return last[1]


def is_error(text: str, kind: type, line: int, module: str) -> bool:
    """Returns True if the filters turn such a warning into an exception."""
    return any(each[0] == "error" for each in _matching(text, kind, line, module)[:1])


def is_ignored_by_text(text: str) -> bool:
    """Returns True if a filter ignores this very RuntimeWarning, and not all of them."""
    found: list[Filter] = list(warnings.filters)
    return any(action == "ignore" and hasattr(texts, "match") and texts.match(text)
               and not texts.match("") and issubclass(RuntimeWarning, kinds)
               for action, texts, kinds, _, _ in found)


def is_hidden_unasked(text: str, kind: type, line: int, module: str) -> bool:
    """Returns True if the program ignores all warnings, and no filter ignores this one by name."""
    found = _matching(text, kind, line, module)
    ignored = [each for each in found if each[0] == "ignore"]
    return bool(ignored) and ignored[0] is found[0] and all(
        not texts and kinds is not kind for _, texts, kinds, _, _ in ignored)


def _matching(text: str, kind: type, line: int, module: str) -> list[Filter]:
    def matches(pattern: Any, word: str) -> bool:
        return pattern in (None, word) or type(pattern) is not str and bool(pattern.match(word))
    return [(action, texts, kinds, modules, at)
            for action, texts, kinds, modules, at in warnings.filters
            if issubclass(kind, kinds) and matches(texts, text) and matches(modules, module)
            and at in (0, line)]


class ToolFilters(list[Filter]):
    """Replaces `warnings.filters`. Only the filters of imports and of the initializer stay."""

    def __init__(self) -> None:
        super().__init__(warnings.filters)
        self._lasting = list(self)
        self._programs: list[tuple[Filter, Filter]] = []  # as described and as used, oldest first
        self._has_error = False
        self._restore()

    def follow(self, filters: tuple[Filter, ...]) -> None:
        """Puts only new filters first, so that older ones stay behind those of the initializer."""
        wanted, programs = list(reversed(filters)), self._programs
        while wanted[:len(programs)] != [each for each, _ in programs]:
            self._lasting.remove(programs.pop()[1])
        for each in wanted[len(programs):]:
            action, message, (home, name), module, line = each
            used = action, message, _category(home, name, action == "ignore"), module, line
            programs.append((each, used))
            self._lasting.insert(0, used)
        self._has_error = any(each[0] == "error" for each in filters)
        self._restore()

    def guard(self, call: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """Undoes the changes of earlier calls now, and before each call if a filter raises."""
        def guarded(item: Any) -> Any:
            self._restore()
            return call(item)
        self._restore()
        return guarded if self._has_error else call

    def insert(self, index: SupportsIndex, new: Filter) -> None:
        """An import's filter goes behind those of the program, which has probably made it first."""
        is_behind = _is_called_by(_IMPORTS) and (new[0] != "error" or any(
            each in _described(new) for each, _ in self._programs))
        for filters in (self, self._lasting) if _is_called_by(_OWN_WORK) else (self,):
            ends = (at + 1 for at, each in enumerate(filters) if type(each[2]) is _Category)
            list.insert(filters, max(ends, default=0) if is_behind else index, new)
        self._lasting = list(dict.fromkeys(self._lasting))

    def append(self, new: Filter) -> None:
        super().append(new)
        if _is_called_by(_OWN_WORK):
            self._lasting.append(new)

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)

    def _restore(self) -> None:
        """Threads that use catch_warnings() may leave another list behind."""
        if warnings.filters is not self or self != self._lasting:
            warnings.filters = self
            with warnings.catch_warnings():  # Python then forgets which warnings it has shown
                self[:] = self._lasting


class _Category(type):
    """Matches by name. An "error" must not hit the imports and pickles that only a tool needs."""

    is_ignored: bool

    def __subclasscheck__(cls, kind: type) -> bool:
        return _name_of(cls) in map(_name_of, kind.__mro__) and (
            cls.is_ignored or not _is_called_by(_OWN_WORK))


def _category(module: str, name: str, is_ignored: bool) -> _Category:
    return _Category(name, (Warning,), {"__module__": module, "is_ignored": is_ignored})


# scikit-learn sends the filters to its own processes.
copyreg.pickle(_Category, lambda kind: (_category, (*_name_of(kind), kind.is_ignored)))


def _described(one: Filter) -> list[Filter]:
    action, message, kinds, module, line = one
    return [(action, message, _name_of(each), module, line)
            for each in (kinds if isinstance(kinds, tuple) else [kinds]) if isinstance(each, type)]


def _name_of(kind: type) -> tuple[str, str]:
    return kind.__module__, kind.__name__  # cloudpickle loses the qualified name


def _is_called_by(modules: tuple[str, ...]) -> bool:
    return any(name != __name__ and name.startswith(modules)
               for frame, _ in traceback.walk_stack(sys._getframe())
               if (name := str(frame.f_globals.get("__name__"))))
