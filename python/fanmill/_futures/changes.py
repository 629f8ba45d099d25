"""Decides which variables of the user's modules travel: those that differ from their import."""
from __future__ import annotations

import contextlib
import functools
import logging
import os
import sys
from importlib.machinery import SourceFileLoader
from types import FunctionType
from typing import Any, Callable, Iterable, NamedTuple

from .._errors import Error
from .._shield import REFUSAL_START, file_handlers
from .._variables import DELETED, Parcel
from .baseline import Baseline
from .literals import is_as_imported
from .search import Search, Variable
from .values import filters
from .values.fingerprints import fingerprint
from .values.modules import MISSING, Key, value_of
from .values.parts import has_settings, is_cached, is_code, is_fixed
from .values.variables import Refusal, Stopwatch
from .writers import (OF_PROCESS, STOPWATCHES, UNSTEADY, assignments_in_program,
                      is_computed_from, short_name, writers_of)

_SOURCES_MAX = 32  # A new process imports more modules faster than this one reads their sources.
_ATOMS = (int, float, bool, type(None), str, bytes)
_first_values: dict[Key, tuple[object, Any]] = {}  # Each has the spec of its module.

# It takes a variable, its value, and the keys of other variables by the ids of their values. It
# returns the snapshot, and the part of those keys that the snapshot names.
Freeze = Callable[[Key, Any, dict[int, Key]], tuple[Any, dict[int, Key]]]


class Choice(NamedTuple):
    """The variables for some calls. A parcel is None if its variable is as imported again."""

    parcels: dict[Key, Parcel | None]
    caches: list[Key]  # The calls fill these, perhaps from variables that change later.
    own_writes: set[Key]  # The calls write to these.
    used: set[Key]


class _Frozen(NamedTuple):
    state: object
    value: Any  # It keeps the id in `state` in use.
    snapshot: Any
    links: dict[int, Key]


class Changes:
    def __init__(self, baseline: Baseline, freeze: Freeze) -> None:
        self.baseline = baseline
        self.initializer: list[FunctionType] = []  # with the functions that it uses
        self._freeze = freeze
        self._frozen: dict[Key, _Frozen] = {}

    def choose(self, search: Search) -> Choice:
        """Raises Error if a changed variable cannot travel."""
        _share_logs()
        variables = search.variables
        assigned = functools.cache(assignments_in_program)

        def is_assigned(key: Key) -> bool:
            return key in variables and (id(search.bindings[key].owner),
                                         short_name(key)) in assigned()
        setters = _Setters(search.functions, self.initializer, is_assigned)
        changed = self._changed(search, is_assigned)
        own = {key for key in changed if _is_accepted(key) or setters.is_own(key)}
        while True:
            try:
                parcels = self._parcels([key for key in changed if key not in own], search, setters)
                break
            except _Stays as stays:
                own |= {stays.key, *filter(setters.beside(stays.key), changed)}
        again = dict.fromkeys(self._frozen.keys() & variables.keys())
        caches = [key for key, each in variables.items()
                  if is_cached(each.value) or _may_be_cache(each.value) and setters.fills(key)
                  ] if parcels or again else []
        return Choice({**again, **parcels}, caches, set(filter(setters.sets, changed)),
                      set(variables))

    def _changed(self, search: Search, is_assigned: Callable[[Key], bool]) -> list[Key]:
        """The functions come last, so that their defaults can name the other variables."""
        states = {key: (each.value, each.first.checksum) for key, each in search.variables.items()
                  if _is_comparable(each)}
        states.update((key, (MISSING, fingerprint(MISSING).checksum)) for key in search.inherited)
        reads_sources = len({name for name, _ in states}) <= _SOURCES_MAX
        is_same = {key: is_as_imported(key, *state) if reads_sources else None
                   for key, state in states.items()}
        unknown = dict.fromkeys(  # The import of another module may fill a registry.
            key for key, each in is_same.items() if each is None or not (
                each or search.variables[key].is_plain or type(states[key][0]) in _ATOMS))
        for key, checksum in self.baseline.checksums(unknown, search.homes).items():
            is_same[key] = checksum is not None and checksum == states[key][1]
        for key, (value, _) in states.items():
            if is_same[key] and value is not None and value is not MISSING and not callable(value):
                is_whole = search.variables[key].first.is_whole
                is_same[key] = not (
                    (is_fixed(value) or not is_whole) and is_assigned(key)
                    or not is_whole and _is_replaced(key, value)
                    or key in unknown and is_fixed(value) and is_computed_from(key, UNSTEADY))
        return sorted((key for key in states if not is_same[key]),
                      key=lambda key: is_code(states[key][0]))

    def _parcels(self, keys: list[Key], search: Search,
                 setters: _Setters) -> dict[Key, Parcel | None]:
        """A snapshot names the values of unchanged and of earlier variables, and has no copy."""
        parcels: dict[Key, Parcel | None] = {}
        changed = set(keys)
        named = {id(each.value): key for key, each in search.variables.items()
                 if key not in changed and _has_identity(each.value)} if keys else {}
        for key in keys:
            if not (variable := search.variables.get(key)):
                parcels[key] = DELETED, None, False
                continue
            is_stopwatch = type(variable.value) in (int, float) and is_computed_from(
                key, STOPWATCHES)
            try:
                setters.check_flag(key)
                snapshot = self._snapshot(key, variable, named, is_stopwatch)
            except Exception as error:
                if setters.fills_alone(key):
                    raise _Stays(key) from None
                refusal = _refusal(key, error, self.baseline.failures.get(key[0]))
                if key not in search.guesses:
                    raise refusal from error
                snapshot = self._freeze(key, Refusal(str(refusal)), {})[0]
            parcels[key] = (snapshot, variable.first.checksum,
                            is_stopwatch or setters.fills_alone(key))
            if _has_identity(variable.value):
                named.setdefault(id(variable.value), key)
        return parcels

    def _snapshot(self, key: Key, variable: Variable, named: dict[int, Key],
                  is_stopwatch: bool) -> Any:
        """An unchanged value keeps its snapshot, which a tool then loads only once."""
        value, known = variable.value, self._frozen.get(key)
        state = id(value), variable.first.checksum or object(), named.get(id(value))
        if not (known and known.state == state and known.links.items() <= named.items()):
            sent = Stopwatch(value) if is_stopwatch else value
            known = self._frozen[key] = _Frozen(state, value, *self._freeze(key, sent, named))
        return known.snapshot


class _Stays(Exception):
    """The variable cannot travel, but the calls set it themselves, as they do a connection."""

    def __init__(self, key: Key) -> None:
        self.key = key


class _Setters:
    """Knows which variables a tool sets itself, because it runs these functions."""

    def __init__(self, of_calls: Iterable[FunctionType], of_initializer: Iterable[FunctionType],
                 is_assigned: Callable[[Key], bool]) -> None:
        self._is_assigned = is_assigned
        self._of_initializer, self._run = _by_module(of_initializer), _by_module(
            [*of_calls, *of_initializer])

    def is_own(self, key: Key) -> bool:
        """Returns True if the program's value would spoil the setup of a process."""
        writers, name = writers_of(key[0]), short_name(key)
        if self._is_assigned(key):
            return False
        if not self._is_set_elsewhere(key) and (
                is_computed_from(key, OF_PROCESS) and not _has_content(value_of(key))
                or any(name in writers.adds.get(each, ())
                       for each in self._of_initializer.get(key[0], ()))):
            return True
        return any(writers.flags.get(each) and name in writers.sets[each] and not any(
            self._is_set_elsewhere((key[0], other))
            for other in writers.sets[each] - writers.flags[each])
                   for each in self._run.get(key[0], ()))

    def check_flag(self, key: Key) -> None:
        if not (self._is_assigned(key) or self.sets(key)):
            for function, flags in writers_of(key[0]).flags.items():
                if short_name(key) in flags:
                    raise ValueError(f"it records that {function}() has set up this process; call "
                                     "that function in the calls or in the initializer")

    def sets(self, key: Key) -> bool:
        return self._names(key, "sets")

    def fills(self, key: Key) -> bool:
        return self._names(key, "fills")

    def fills_alone(self, key: Key) -> bool:
        is_of_initializer = any(short_name(key) in writers_of(key[0]).sets.get(each, ())
                                for each in self._of_initializer.get(key[0], ()))
        return is_of_initializer or self.sets(key) and not (
            self._is_assigned(key) or self._is_set_elsewhere(key))

    def beside(self, key: Key) -> Callable[[Key], bool]:
        """Returns a test for the variables that are set together with this one, as its flag is."""
        sets = writers_of(key[0]).sets
        names = {name for each in self._run.get(key[0], ()) if short_name(key) in sets.get(each, ())
                 for name in sets[each]}
        return lambda other: other[0] == key[0] and short_name(other) in names and (
            self.fills_alone(other))

    def _names(self, key: Key, table: str) -> bool:
        return any(short_name(key) in getattr(writers_of(key[0]), table).get(each, ())
                   for each in self._run.get(key[0], ()))

    def _is_set_elsewhere(self, key: Key) -> bool:
        return any(short_name(key) in names and each not in self._run.get(key[0], ())
                   for each, names in writers_of(key[0]).sets.items())


def _share_logs() -> None:
    """A tool appends to the log of a module, and the program must not write over those records."""
    for handler in file_handlers():
        with contextlib.suppress(ImportError, AttributeError, OSError, ValueError):
            import fcntl
            flags = fcntl.fcntl(handler.stream.fileno(), fcntl.F_GETFL)
            fcntl.fcntl(handler.stream.fileno(), fcntl.F_SETFL, flags | os.O_APPEND)


def _is_replaced(key: Key, value: Any) -> bool:
    """A checksum does not distinguish two connections, so the object of the first call counts."""
    spec = sys.modules[key[0]].__spec__
    if _first_values.setdefault(key, (spec, value))[0] is not spec:
        _first_values[key] = spec, value
    return _first_values[key][1] is not value


def _by_module(functions: Iterable[FunctionType]) -> dict[str, set[str]]:
    names: dict[str, set[str]] = {}
    for each in functions:
        names.setdefault(each.__globals__["__name__"], set()).add(each.__code__.co_name)
    return names


def _is_comparable(variable: Variable) -> bool:
    """Another loader, such as that of pytest, changes the code."""
    return not isinstance(variable.value, logging.Logger) and (
        not is_code(variable.value) or isinstance(variable.module.__loader__, SourceFileLoader))


def _has_content(value: Any) -> bool:
    """Returns True for a container or settings, which the program may have changed in place."""
    return isinstance(value, (list, dict, set)) or has_settings(type(value)) or is_code(value)


def _may_be_cache(value: Any) -> bool:
    return value is None or type(value) is bool or not (is_fixed(value) or callable(value))


def _has_identity(value: Any) -> bool:
    return not is_fixed(value) and type(value) is not tuple


def _is_accepted(key: Key) -> bool:
    return filters.is_ignored_by_text(
        f"{'.'.join(key)} has another value in the calls than in the program")


def _refusal(key: Key, error: Exception, failure: str | None) -> Error:
    if failure and failure.startswith(REFUSAL_START):
        return Error(failure)
    name = ".".join(key)
    finding = (f"may have changed, because a new import of {key[0]} fails ({failure})" if failure
               else f"has changed since the import of {key[0]}")
    return Error(f"{name} {finding}, and cannot travel to the calls: {error}. Set it in each "
                 "process, as an initializer does. To accept the value of each process's own "
                 f'import, call warnings.filterwarnings("ignore", "{name} has")')
