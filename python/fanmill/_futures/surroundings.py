"""Reads the state of the program that each call depends on, but that no snapshot contains.

Each call checks all cheap parts of it, so the checks avoid calls that release the GIL.
"""
from __future__ import annotations

import collections
import contextlib
import logging
import os
import pickle
import sys
import threading
import time
from types import CodeType, FunctionType
from typing import Any, Callable, Container, Iterable, Iterator

from .._function import with_lf
from .._identity import identity_of
from .._software import Software
from .._spec import _module_path
from .._system import cwd_reader
from .._warnings import place_of_caller, warn_caller
from .differences import Differences, of_late_change, of_stranded
from .literals import OwnVariables
from .messages import Surroundings, source_checksum, source_file
from .reach import Reach
from .search import Search, Variable
from .values import blobs, settings
from .values.blobs import BlobFolder
from .values.fingerprints import COMPILER
from .values.modules import Budget, Key, is_users, stamp_of
from .values.streams import generators_in

_REACHES_MAX = 128
_CUT_REACHES_MAX = 8
_QUICK_MODULES = 64
_LEVEL_PROBE = "fanmill"

_getcwd = cwd_reader()
# The checksum of each module of the user, behind the objects that a reload replaces.
_versions: dict[str, tuple[list[object], int]] = {}


class Observer:
    """`changes` returns the message for the changes of the environment."""

    def __init__(self, folder: BlobFolder, has_own_cwd: bool, is_private: bool,
                 changes: Callable[[], bytes], sent: Iterable[str], software: Software,
                 differences: Differences) -> None:
        self._differences = differences
        self._software = software
        self._lock = threading.RLock()
        self._folder = folder
        self._has_own_cwd = has_own_cwd
        self._is_private = is_private
        self._saved: set[int] = set()  # the checksums of the sources in the cluster's folder
        self._environment = getattr(os.environ, "_data")
        self._changes = changes
        self._sent = {path: stamp_of(path) for path in sent}
        self._reaches: dict[tuple[int, ...], Reach] = {}
        self._retired: collections.deque[Reach] = collections.deque(maxlen=_REACHES_MAX)
        self._large: dict[Key, Variable] = {}
        self._cut: dict[tuple[int, ...], Reach] = {}  # their searches are too slow to repeat
        self._of_initializer: OwnVariables | None = None
        self._first_argv = list(sys.argv)
        self.has_generators = False  # Some code has used a module with a random generator.
        self._budgets = Budget(), Budget()
        self._due = self._pause = self._asked_at = 0.0
        self._read()

    def for_initializer(self, code: dict[int, Any], values: settings.Settings) -> bytes:
        """A process may start after an edit, so these surroundings name no versions."""
        reach = Reach(Search(code.values(), self._large))
        self._of_initializer = reach.own
        return pickle.dumps(tuple(self._state._replace(
            files={}, settings=values, argv=list(map(str, self._first_argv)),
            assignments=reach.choice.assignments)))

    def for_calls(self, code: dict[int, Any], values: settings.Settings | None = None) -> bytes:
        """Returns the message for calls that use this code. Equal messages are mostly identical.

        `values` are the settings at the start of a map; None: the present ones.
        """
        reach = self._reaches.get(key := tuple(code))
        now = time.monotonic()
        pause, self._asked_at = now - self._asked_at, now
        is_stale = not self._seems_current() or bool(reach and not reach.seems_current())
        if is_stale or not reach or now >= self._due or pause > self._pause or (
                now >= reach.due or pause > reach.pause):
            with self._lock:
                reach = self._check(key, code, is_stale, pause)
                self._asked_at = time.monotonic()
        reach.used_at = now
        if values is None and (values := settings.pinned.get()) is None:
            values = settings.of_program()
        state, message = self._state, reach.message
        if message[0] is not state or message[1] != values:
            message = reach.message = state, values, pickle.dumps(
                tuple(state._replace(fingerprints=reach.fingerprints, settings=values,
                                     assignments=reach.choice.assignments)))
        return message[2]

    def generators_of(self, code: dict[int, Any]) -> list[tuple[str, Any]]:
        """Returns the generators in the modules that this code uses. REQUIRES: for_calls()."""
        if not (reach := self._reaches.get(key := tuple(code))):
            with self._lock:
                reach = self._check(key, code, False, 0.0)
        return [found for each in reach.with_generators for found in generators_in(*each)]

    def before_map(self, code: dict[int, Any], is_detached: bool) -> None:
        """Checks more contents than the budgets allow, because a map needs only one check."""
        with self._lock:
            reach = self._reaches.get(key := tuple(code))
            reach = self._check(key, code, not self._seems_current() or bool(
                reach and not reach.seems_current()), 0.0)
            if not reach.has_same_contents(reads_all=is_detached):
                reach = self._check(key, code, True, 0.0)
            if is_detached:  # attach() would be too late
                stranded = list(reach.own.stranded(reach.choice.withheld))
                self._differences.warn(stranded, of_stranded, place_of_caller())

    def check_last_calls(self) -> None:
        """Warns of a change that the calls since the last full check may have missed."""
        with self._lock:
            self._retire()
            keys = [key for reach in self._retired for key, each in reach.unchecked(reach.used_at)
                    if each.has_changed()]
            self._retired.clear()
            self._large.clear()
            self._cut.clear()
            self._differences.warn([*dict.fromkeys(keys)], of_late_change, place_of_caller())

    def sources(self, known: Container[int] = ()) -> dict[int, bytes]:
        """Returns the files of the user's modules by their checksum, if the program runs those."""
        sources = {}
        for name, checksum in self._state.files.items():
            path = getattr(sys.modules.get(name), "__file__", "")
            if checksum not in known:
                with contextlib.suppress(OSError), open(path, "rb") as file:
                    if source_checksum(source := file.read()) == checksum:
                        sources[checksum] = with_lf(source)
        return sources

    def extend(self, message: bytes, code: dict[int, Any]) -> bytes:
        """Adds the variables of further code to the message of a call that has waited."""
        first = Surroundings(*pickle.loads(message))
        later = Surroundings(*pickle.loads(self.for_calls(code, first.settings)))
        if later.files != first.files:
            return message
        fingerprints = {**later.fingerprints, **first.fingerprints}
        further = {key: each for key, each in later.assignments.items()
                   if key not in first.fingerprints}
        return pickle.dumps(tuple(first._replace(fingerprints=fingerprints,
                                                 assignments={**further, **first.assignments})))

    def _seems_current(self) -> bool:
        modules = sys.modules
        for name, module, spec in self._quick_modules:
            if modules.get(name) is not module or module.__spec__ is not spec:
                return False
        return (len(modules) == self._module_count and sys.path == self._path
                and _getcwd() == self._cwd and sys.argv == self._argv
                and self._environment == self._variables and self._folder.kept == self._state.kept
                and _level_cache().get(_LEVEL_PROBE) is self._probe)

    def _check(self, key: tuple[int, ...], code: dict[int, Any], is_stale: bool,
               pause: float) -> Reach:
        now, reach = time.monotonic(), self._reaches.get(key)
        of_modules, of_files = self._budgets
        is_stale = is_stale or bool(reach and not reach.is_current(now, pause))
        if not is_stale and (not reach or of_modules.allows(now, pause)):
            with of_modules:
                is_stale = _checksums_of(self._modules) != self._state.files
        if not (is_stale or reach):  # New code may name further variables.
            is_stale = self._changes() != self._state.variables
        if of_files.allows(now, pause):
            self._check_sent(of_files)
        if is_stale:
            self._reaches.pop(key, None)
            self._retire()
            files = self._state.files
            self._read()
            if not files.items() <= self._state.files.items():
                self._large.clear()
                self._cut.clear()
        self._due = min(each.due for each in self._budgets)
        self._pause = min(each.pause for each in self._budgets)
        return self._add_reach(key, code) if is_stale or not reach else reach

    def _add_reach(self, key: tuple[int, ...], code: dict[int, Any]) -> Reach:
        if len(self._reaches) >= _REACHES_MAX:
            self._retire()
        last = self._cut.pop(key, None)
        reach = self._reaches[key] = last and last.renewed() or Reach(
            Search(code.values(), self._large), self._of_initializer)
        self.has_generators |= bool(reach.with_generators)
        if reach.search.is_cut():
            self._cut = {**dict([*self._cut.items()][1 - _CUT_REACHES_MAX:]), key: reach}
        return reach

    def _retire(self) -> None:
        self._retired += (each for each in self._reaches.values() if each.unchecked(each.used_at))
        self._reaches.clear()

    def _read(self) -> None:
        self._module_count = len(sys.modules)
        self._modules = [name for name, module in list(sys.modules.items())
                         if is_users(module) and module.__spec__ and module.__spec__.name == name]
        self._quick_modules = [(name, module, module.__spec__)
                               for name in self._modules[-_QUICK_MODULES:]
                               if (module := sys.modules.get(name))]
        self._probe = _level_cache().setdefault(_LEVEL_PROBE, object())
        self._path, self._variables = list(sys.path), dict(self._environment)
        self._argv = sys.argv[:]
        self._cwd = _getcwd()
        cwd = "" if self._has_own_cwd else os.fsdecode(self._cwd or b"")
        self._state = Surroundings(
            cwd, identity_of(cwd), _split_path(self._software),
            self._changes(), _levels(),
            set(self._folder.kept), _checksums_of(self._modules), {}, COMPILER, {},
            dict(_origins_of(self._modules)), {},
            None if self._argv == self._first_argv else list(map(str, self._argv)))
        if self._is_private:  # a process may start after the next edit
            for checksum, source in self.sources(self._saved).items():
                with contextlib.suppress(OSError):  # that process then refuses the edited file
                    folder = os.path.dirname(self._folder.path)
                    os.rename(f"{folder}/{blobs.write(folder, source)}",
                              f"{folder}/{source_file(checksum)}")
                    self._saved.add(checksum)

    def _check_sent(self, budget: Budget) -> None:
        with budget:
            changed = [path for path, stamp in self._sent.items() if stamp_of(path) != stamp]
        if changed:
            self._due = budget.due = 0.0  # if a filter raises the warning, the next call fails too
            warn_caller(f"{changed[0]} has changed since the executor sent it, and the calls get "
                        "its earlier version. Make a new Executor to send it again")
            self._sent = {}


def reassigned(earlier: bytes, later: bytes) -> list[Key]:
    """Returns the variables that two messages use, and to which they assign different values."""
    old, new = (Surroundings(*pickle.loads(each)) for each in (earlier, later))
    return [key for key in old.fingerprints
            if key in new.fingerprints and old.assignments.get(key) != new.assignments.get(key)]


def _checksums_of(names: list[str]) -> dict[str, int]:
    """Reads a file only if its module has new code, because an edit alone does not reach it."""
    checksums, reloads = {}, _autoreloads()
    for name in names:
        module = sys.modules.get(name)
        if module is None or not (spec := module.__spec__) or not spec.origin:
            continue
        known = _versions.get(name)
        marks: list[object] = [spec, reloads.get(name), *_codes_of(vars(module), name, depth=1)]
        if not known or list(map(id, known[0])) != list(map(id, marks)):
            with contextlib.suppress(OSError), open(spec.origin, "rb") as file:
                known = _versions[name] = marks, source_checksum(file.read())
        if known:
            checksums[name] = known[1]
    return checksums


def _origins_of(names: list[str]) -> Iterator[tuple[str, str]]:
    """A program may import a file by its path, or remove a folder from sys.path after an import."""
    for name in names:
        if "." not in name and (path := getattr(sys.modules.get(name), "__file__", None)):
            folder, stem = os.path.split(str(path).removesuffix(".py").removesuffix("/__init__"))
            if stem != name or folder not in sys.path:
                yield name, str(path)


def _autoreloads() -> dict[str, float]:
    """Returns the time of each file that IPython's autoreload has applied, often in place."""
    try:
        magics = sys.modules["IPython"].get_ipython().magics_manager.registry["AutoreloadMagics"]
        return dict(magics._reloader.modules_mtimes)
    except (KeyError, AttributeError):
        return {}


def _codes_of(names: Any, module: str, depth: int) -> Iterator[CodeType]:
    """Some tools replace this code without a reload of the module."""
    for value in list(names.values()):
        if type(value) in (staticmethod, classmethod):
            value = value.__func__
        if type(value) is FunctionType:
            if value.__module__ == module:
                yield value.__code__
        elif depth and issubclass(type(value), type) and value.__module__ == module:
            yield from _codes_of(vars(value), module, depth - 1)


def _split_path(software: Software) -> tuple[list[str], list[str]]:
    try:
        added = set(_module_path(software).split(":"))
        folders = software.search_path()
    except OSError:  # the current directory is deleted
        return [], []
    first = next((at for at, folder in enumerate(folders) if folder not in added), len(folders))
    return folders[:first], [folder for folder in folders[first:] if folder in added]


def _level_cache() -> dict[object, object]:
    """Each change of a level clears this cache."""
    return logging.root._cache  # type: ignore[attr-defined, no-any-return]


def _levels() -> dict[str, int]:
    loggers: dict[str, Any] = {"root": logging.root, **logging.root.manager.loggerDict}
    return {name: level for name, each in loggers.items() if (level := getattr(each, "level", 0))
            or each is logging.root}
