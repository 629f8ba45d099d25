"""Notices the changes of the variables that some calls may use, as search.py has found them."""
from __future__ import annotations

import itertools
import operator
import sys
import time
from types import FunctionType
from typing import Any

from .changes import Choice
from .search import QUICK_WORK, Search, Variable
from .sites import Site
from .values.fingerprints import Owners, plain_checksum, small_checksum
from .values.modules import Budget, Key
from .values.parts import has_settings
from .values.streams import Finder

_QUICK_COUNT = 32  # functions and objects that each call checks
_PLAIN_COUNT = 256  # Likewise for small containers of plain data.
_QUICK_KINDS = ("list", "tuple", "dict", "set", "bytearray", "ndarray")


class Reach:
    """The state of the variables of a search at one time."""

    def __init__(self, search: Search) -> None:
        self.search = search
        # The owner keeps these three, and notes the time of each call.
        self.choice: Choice | None = None
        self.message: tuple[object, Any, Any] = None, {}, None
        self.used_at = 0.0
        self.due = self.pause = 0.0  # like those of a Budget, for is_current()
        self.site: Site | None = None  # of the last call
        self.contents: dict[Key, Variable] = {}  # seems_current() does not read all of these
        self._suspects: list[Variable] = []  # The code of the site may write to these.
        self._budget = Budget()
        owners, self._names, self._values = (
            [each[at] for each in search.bindings.values()] for at in range(3))
        self._spaces = list(map(vars, owners))
        self._owners = list(map(vars, search.owners))
        self._sizes = list(map(len, self._owners))
        self._codes = [(each, each.__code__, each.__defaults__, each.__kwdefaults__)
                       for each in search.functions]
        self._quick_codes = self._codes[:_QUICK_COUNT]
        self._plain: list[Any] = []
        self._quick_contents: list[tuple[Any, object]] = []
        self._quick: list[Variable] = []
        for key, each in search.variables.items():
            if each.can_change and not self._add_quick(each):
                self.contents[key] = each
        self._plain_content = plain_checksum(self._plain)
        # The modules and their variables that have a random generator.
        self.with_generators = [(sys.modules[key[0]], key[1].partition(".")[0])
                                for key, each in search.variables.items() if each.first.generators]
        self._generators: list[tuple[str, Any]] = []
        self._walks = Budget()
        self._large = [each for each in self.contents.values() if each.budget]
        smallest = sorted(self.contents.values(), key=lambda each: each.first.work)
        works = itertools.accumulate(each.first.work for each in smallest)
        self._for_maps = [each for each, work in zip(smallest, works)
                          if work <= QUICK_WORK]

    def seems_current(self) -> bool:
        """Checks for any assignment, and the contents of the nearest small values."""
        try:
            if any(map(operator.is_not, map(operator.getitem, self._spaces, self._names),
                       self._values)) or self._owners and [*map(len, self._owners)] != self._sizes:
                return False
        except KeyError:
            return False
        if self._plain and plain_checksum(self._plain) != self._plain_content:
            return False
        if not _are_unchanged(self._quick_codes):
            return False
        for value, content in self._quick_contents:
            if small_checksum(value) != content:
                return False
        return True

    def generators(self) -> list[tuple[str, Any]]:
        """A new generator in place of another changes no checksum, so this looks again."""
        if self.with_generators and (not self._large or self._walks.allows(time.monotonic())):
            with self._walks:
                finder = Finder()
                self._generators = [found for each in self.with_generators
                                    for found in finder.in_variable(*each)]
        return self._generators

    def needs_reading(self, site: Site) -> bool:
        """Returns True if the program may have written to `contents` since the last call."""
        return site is not self.site or bool(self._suspects)

    def is_current(self, site: Site, now: float, pause: float, is_map: bool) -> bool:
        """Checks the rest: all of it at a new site, and otherwise as far as the budgets allow."""
        due = self._suspects
        owners: Owners = {}
        if site is not self.site:
            self._suspects = [each for key, each in self.contents.items()
                              if each.first.has_script or site.may_write(key, each.value)]
            due = [*self._suspects,
                   *(each for each in self.contents.values() if each.site is not site)]
        if is_map:  # One check serves many calls.
            due = [*due, *self._for_maps]
        if sum(each.has_changed(owners) for each in due if each.same_at < now):
            return False
        for each in due:
            each.site = site
        if self._budget.allows(now, pause):
            with self._budget:
                if not _are_unchanged(self._codes) or sum(
                        each.has_changed(owners) for each in self.contents.values()
                        if not each.budget and each.same_at < now):
                    return False
        elif site is not self.site and not _are_unchanged(self._codes):
            return False
        self.site, self.due, self.pause = site, self._budget.due, self._budget.pause
        for each in self._large:
            assert each.budget
            if each.same_at < now and each.budget.allows(now, pause):
                with each.budget:
                    each.has_changed()
            if each.is_outdated:
                return False
            self.due = min(self.due, each.budget.due)
        return True

    def renewed(self) -> Reach | None:
        """Returns the present state without a new search, unless some code is new."""
        if not (_are_unchanged(self._codes) and self.search.has_same_owners()):
            return None
        for each in self._quick:
            each.has_changed()
        self.search.renew()
        reach = Reach(self.search)
        reach._budget = self._budget
        return reach

    def _add_quick(self, variable: Variable) -> bool:
        """Returns True if each call reads the whole value."""
        value, kind = variable.value, type(variable.value)
        if variable.budget or not (kind.__name__ in _QUICK_KINDS or has_settings(kind)) or not (
                content := small_checksum(value)):
            return False
        if variable.is_plain and len(self._plain) < _PLAIN_COUNT:
            self._plain.append(value)
        elif len(self._quick_contents) < _QUICK_COUNT:
            self._quick_contents.append((value, content))
        else:
            return False
        self._quick.append(variable)
        return content[1] and not variable.first.has_script


def _are_unchanged(codes: list[tuple[FunctionType, Any, Any, Any]]) -> bool:
    for function, code, defaults, keywords in codes:
        if (function.__code__ is not code or function.__defaults__ is not defaults
                or function.__kwdefaults__ is not keywords):
            return False
    return True
