"""Notices the changes of the variables that some calls may use, as search.py has found them.

A worker imports a module of the user from its file, so an assignment of the program has to travel,
or needs a warning.
"""
from __future__ import annotations

import math
import operator
import sys
from importlib.machinery import SourceFileLoader
from types import FunctionType
from typing import Any, Iterable, Iterator

from .literals import Choice, OwnVariables
from .search import QUICK_WORK, Search, Variable
from .values import plain
from .values.fingerprints import small_checksum
from .values.modules import Budget, Key
from .values.parts import has_settings, is_code, is_fixed
from .values.streams import is_generator

_QUICK_COUNT = 32  # functions and contents that each call checks
_QUICK_KINDS = ("list", "tuple", "dict", "set", "bytearray", "ndarray")
_first_values: dict[Key, tuple[object, int | None, object]] = {}  # see _is_first()
_assigned: set[Key] = set()  # A tool undoes an assignment only if a call names its variable.


class Reach:
    """The state of the variables of a search at one time."""

    def __init__(self, search: Search, of_initializer: OwnVariables | None = None) -> None:
        self.search = search
        self.message: tuple[object, object, bytes] = None, None, b""  # a cache for the owner
        self.used_at = 0.0  # the owner notes the time of each call
        self.due = self.pause = 0.0  # like those of a Budget, for is_current()
        self.own = OwnVariables(search.functions, search.bindings.keys() - search.plain.keys())
        self.choice = Choice(search.plain, [self.own, of_initializer or ()])
        _assigned.update(self.choice.assignments)
        variables = search.variables
        for key in (search.plain.keys() - variables.keys()) & _assigned:
            search.read(key)
        self.fingerprints = {**dict.fromkeys(search.inherited), **dict(_fingerprints_of(variables))}
        self._budget = Budget()
        self._of_initializer = of_initializer
        watched = {key: search.plain[key] for key in self.choice.watched
                   if not is_fixed(search.plain[key])}
        self._plain = list(watched.values())
        self._plain_content = plain.dump(self._plain, sys.maxsize)
        owners, self._names, self._values = (
            [each[at] for each in search.bindings.values()] for at in range(3))
        self._spaces = list(map(vars, owners))
        self._owners = list(map(vars, search.owners))
        self._sizes = list(map(len, self._owners))
        self._codes = [(each, each.__code__, each.__defaults__, each.__kwdefaults__)
                       for each in search.functions]
        self._quick_codes = self._codes[:_QUICK_COUNT]
        self._quick_contents: list[tuple[Any, object]] = []
        self._quick = [variables[key] for key in watched if key in variables]
        self._contents: dict[Key, Variable] = {}  # the others
        for at, (key, each) in enumerate(each for each in variables.items()
                                         if each[0] not in watched):
            kind, content = type(each.value), None
            if at < _QUICK_COUNT and each.can_change and (
                    kind.__name__ in _QUICK_KINDS or has_settings(kind)) and (
                    content := small_checksum(each.value)):
                self._quick_contents.append((each.value, content))
                self._quick.append(each)
            if each.can_change and not (content and content[1]):
                self._contents[key] = each
        # The modules and their variables that have a random generator.
        self.with_generators = [
            (sys.modules[key[0]], key[1].partition(".")[0]) for key, each in search.bindings.items()
            if (variables[key].first.generators if key in variables
                else is_generator(type(each.value)))]
        self._large = [each for each in self._contents.values() if each.budget]

    def seems_current(self) -> bool:
        """Checks for any assignment, and the contents of the plain and the nearest small values."""
        try:
            if any(map(operator.is_not, map(operator.getitem, self._spaces, self._names),
                       self._values)) or self._owners and [*map(len, self._owners)] != self._sizes:
                return False
        except KeyError:
            return False
        if self._plain and plain.dump(self._plain, sys.maxsize) != self._plain_content:
            return False
        if not _are_unchanged(self._quick_codes):
            return False
        for value, content in self._quick_contents:
            if small_checksum(value) != content:
                return False
        return True

    def is_current(self, now: float, pause: float) -> bool:
        """Checks the rest, as far as the budgets allow."""
        if self._budget.allows(now, pause):
            with self._budget:
                oldest = sorted((each for each in self._contents.values() if not each.budget),
                                key=operator.attrgetter("checked_at"))
                if not (_are_unchanged(self._codes) and _seem_unchanged(oldest)):
                    return False
        self.due, self.pause = self._budget.due, self._budget.pause
        for each in self._large:
            if not each.seems_current(now, pause):
                return False
            if each.budget:
                self.due = min(self.due, each.budget.due)
        return True

    def renewed(self) -> Reach | None:
        """Returns the present state without a new search, unless some code is new."""
        if not (_are_unchanged(self._codes) and self.search.has_same_owners()):
            return None
        for each in self._quick:
            each.has_changed()
        self.search.renew()
        reach = Reach(self.search, self._of_initializer)
        reach._budget = self._budget
        return reach

    def has_same_contents(self, reads_all: bool) -> bool:
        """Checks the nearest contents that are quick to read, whatever the budgets allow."""
        return _seem_unchanged(self._contents.values(), math.inf if reads_all else QUICK_WORK)

    def unchecked(self, since: float) -> list[tuple[Key, Variable]]:
        """Returns the variables whose content had no check since that time."""
        return [each for each in self._contents.items() if each[1].checked_at < since]


def _fingerprints_of(variables: dict[Key, Variable]) -> Iterator[tuple[Key, int]]:
    for key, each in variables.items():
        # Another loader, such as that of pytest, changes the code.
        if each.first.checksum is not None and (
                not is_code(each.value) or isinstance(each.module.__loader__, SourceFileLoader)):
            yield key, each.first.checksum if _is_first(key, each) else -1


def _are_unchanged(codes: list[tuple[FunctionType, Any, Any, Any]]) -> bool:
    for function, code, defaults, keywords in codes:
        if (function.__code__ is not code or function.__defaults__ is not defaults
                or function.__kwdefaults__ is not keywords):
            return False
    return True


def _seem_unchanged(variables: Iterable[Variable], work_left: float = QUICK_WORK) -> bool:
    for each in variables:
        if each.first.work <= work_left:
            work_left -= each.first.work
            if each.has_changed():
                return False
    return True


def _is_first(key: Key, variable: Variable) -> bool:
    """Returns False if the own mark has changed since the first call with this fingerprint."""
    spec, mark = variable.module.__spec__, variable.own_mark
    first = _first_values.get(key)
    if not first or first[0] is not spec or first[1] != variable.first.checksum:
        first = _first_values[key] = spec, variable.first.checksum, mark
    return first[2] == mark
