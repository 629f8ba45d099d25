"""Reads the state of the program that each call depends on, but that no snapshot contains.

Each call checks all cheap parts of it, so the checks avoid calls that release the GIL.
"""
from __future__ import annotations

import contextlib
import logging
import os
import pickle
import sys
import threading
import time
from types import CodeType, FrameType, FunctionType
from typing import Any, Container, Iterable, Iterator

from .._environment import own_umask, umask_after
from .._errors import Error
from .._function import with_lf
from .._identity import identity_of
from .._software import Software
from .._spec import _module_path
from .._system import cwd_reader
from .baseline import Baseline
from .changes import Changes, Choice
from .entries import Entries, Lister
from .environment import ClientChanges
from .messages import Folders, Surroundings, source_checksum, source_file
from .reach import Reach
from .search import Search, Variable
from .sent_files import SentFiles
from .sites import Site, Sites
from .values import blobs, settings
from .values.blobs import Blob, BlobFolder
from .values.fingerprints import Owners
from .values.modules import Budget, Key, is_users, origins_of
from .values.module_snapshots import ModuleFreezer
from .writers import is_cache

_REACHES_MAX = 128
_SLOW_REACHES_MAX = 8
_QUICK_MODULES = 64
_LEVEL_PROBE = "fanmill"

_NOWHERE = Site((), [])
_getcwd = cwd_reader()
# The checksum of each module of the user, behind the objects that a reload replaces.
_versions: dict[str, tuple[list[object], int]] = {}


class Message(bytes):
    """The pickle of some Surroundings. It keeps the files and the classes of their variables."""

    blobs: list[Blob]
    choice: Choice
    entries: Entries
    change: Blob | None  # of the environment


class Observer:
    """`whole_path` has the folders that a message names only by their index (_search_path.py)."""

    def __init__(self, folder: BlobFolder, has_own_cwd: bool, is_private: bool,
                 changes: ClientChanges | None, sent: Iterable[str], software: Software,
                 whole_path: list[str], hash_seed: str) -> None:
        self._changed = Changes(Baseline(hash_seed),
                                ModuleFreezer(folder, is_private).freeze_variable)
        self._sites = Sites()
        self._software = software
        self._lock = threading.RLock()
        self._folder = folder
        self._has_own_cwd = has_own_cwd
        self._is_private = is_private
        self._saved: set[int] = set()  # the checksums of the sources in the cluster's folder
        self._environment = getattr(os.environ, "_data")
        self._change = changes.present if changes else lambda: None
        self._indexes = {folder: at for at, folder in enumerate(whole_path)}
        self._sent = SentFiles(sent)
        self._reaches: dict[tuple[int, ...], Reach] = {}
        # Each has had a call at this site and time, and no later reading.
        self._unread: dict[Key, tuple[Variable, Site, float]] = {}
        self._large: dict[Key, Variable] = {}
        self._slow: dict[tuple[int, ...], Reach] = {}  # their searches are too slow to repeat
        self._first_argv = list(sys.argv)
        self.has_generators = False  # Some code has used a module with a random generator.
        self._budgets = Budget(), Budget()
        self._lister = Lister(folder)
        self._umask = own_umask()
        self._due = self._pause = self._asked_at = 0.0
        self._state: Surroundings
        self._read()

    def for_initializer(self, code: dict[int, Any], values: settings.Settings) -> Message:
        """A process may start after an edit, so these surroundings name no versions."""
        search = Search(code.values(), self._large, has_stores=True)
        self._changed.initializer = search.functions
        return _message_of(self._state._replace(
            files={}, change=None, settings=values, argv=list(map(str, self._first_argv))),
            self._changed.choose(search))

    def for_calls(self, code: dict[int, Any], values: settings.Settings | None = None,
                  caller: FrameType | None = None, is_map: bool = False) -> Message:
        """Returns the message for calls that use this code. Equal messages are mostly identical.

        `values` are the settings at the start of a map; None: the present ones. It raises Error if
        the calls would lack a value of the program.
        """
        reach = self._reaches.get(key := tuple(code))
        now = time.monotonic()
        pause, self._asked_at = now - self._asked_at, now
        is_stale = not self._seems_current() or bool(reach and not reach.seems_current())
        if is_stale or is_map or not reach or now >= self._due or pause > self._pause or (
                now >= reach.due or pause > reach.pause
                or reach.contents and reach.needs_reading(self._sites.present(caller))):
            with self._lock:
                reach = self._check(key, code, is_stale, pause, is_map)
                self._asked_at = time.monotonic()
        reach.used_at = now
        if values is None and (values := settings.pinned.get()) is None:
            values = settings.of_program()
        state, message = self._state, reach.message
        if message[0] is not state or message[1] != values:
            with self._lock:
                if not reach.choice or message[1].get(settings.FILTERS) != values.get(
                        settings.FILTERS):
                    reach.choice = self._changed.choose(reach.search)
            message = reach.message = state, values, _message_of(
                state._replace(settings=values), reach.choice)
            self._asked_at = time.monotonic()
        return message[2]  # type: ignore[no-any-return]

    def generators_of(self, code: dict[int, Any]) -> list[tuple[str, Any]]:
        """Returns the generators in the modules that this code uses. REQUIRES: for_calls()."""
        if not (reach := self._reaches.get(key := tuple(code))):
            with self._lock:
                reach = self._check(key, code, False, 0.0, False)
        return reach.generators()

    def check_last_calls(self) -> None:
        """Raises Error if the last calls may have missed a change."""
        with self._lock:
            self._retire()
            self._large.clear()
            self._slow.clear()
            try:
                owners: Owners = {}
                for variable, _, _ in self._unread.values():
                    variable.has_changed(owners)
                self._check_unread(None)
            finally:
                self._unread.clear()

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

    def extend(self, message: Message, code: dict[int, Any]) -> Message:
        """Adds the variables of further code to the message of a call that has waited."""
        first = Surroundings(*pickle.loads(message))
        later = self.for_calls(code, first.settings)
        if Surroundings(*pickle.loads(later)).files != first.files:
            return message
        old, new = message.choice, later.choice
        further = {key: each for key, each in new.parcels.items() if key not in old.used}
        first = first._replace(entries=message.entries, change=message.change)
        return _message_of(first, old._replace(
            parcels={**old.parcels, **further}, caches=[*old.caches, *new.caches]))

    def _seems_current(self) -> bool:
        modules = sys.modules
        for name, module, spec in self._quick_modules:
            if modules.get(name) is not module or module.__spec__ is not spec:
                return False
        return (len(modules) == self._module_count and sys.path == self._path
                and _getcwd() == self._cwd and sys.argv == self._argv
                and self._environment == self._variables and self._folder.kept == self._state.kept
                and _level_cache().get(_LEVEL_PROBE) is self._probe
                and umask_after(self._umask) == self._umask)

    def _check(self, key: tuple[int, ...], code: dict[int, Any], is_stale: bool, pause: float,
               is_map: bool) -> Reach:
        now, reach = time.monotonic(), self._reaches.get(key)
        of_modules, of_files = self._budgets
        if not is_stale and (not reach or of_modules.allows(now, pause)):
            with of_modules:
                is_stale = _checksums_of(self._modules) != self._state.files
        if not (is_stale or reach):  # New code may name further variables.
            is_stale = self._change() is not self._state.change
        if of_files.allows(now, pause):
            self._due = 0.0  # After an error, the next call fails too.
            with of_files:
                self._sent.check()
                if (entries := self._entries_of(self._state.cwd)) != self._state.entries:
                    self._state = self._state._replace(entries=entries)
                is_stale |= self._changed.baseline.forget_if_outdated()
        elif is_stale:
            self._changed.baseline.forget_if_outdated()
        self._due = min(each.due for each in self._budgets)
        self._pause = min(each.pause for each in self._budgets)
        while True:
            if is_stale:
                self._renew()
            reach = self._reaches.get(key) or self._add_reach(key, code)
            site = self._sites.present() if reach.contents else _NOWHERE
            if reach.is_current(site, now, pause, is_map):
                return reach
            is_stale = True

    def _renew(self) -> None:
        self._retire()
        files = self._state.files
        self._read()
        if not files.items() <= self._state.files.items():
            self._large.clear()
            self._slow.clear()
            self._changed.baseline.forget()
        if self._unread:
            self._check_unread(self._sites.present())

    def _check_unread(self, present: Site | None) -> None:
        """A visible write between two sites explains a change. Any other may precede a call."""
        missed = []
        for key, (variable, site, used_at) in list(self._unread.items()):
            if variable.is_outdated or variable.same_at >= used_at:
                del self._unread[key]
            # The calls fill their own caches, so they miss nothing there.
            is_missed = variable.is_outdated and variable.same_at < used_at and not is_cache(key)
            if is_missed and (site is present or not any(
                    each and each.has_write_nearby(key, variable.value)
                    for each in (site, present))):
                missed.append(".".join(key))
        for name in missed:
            raise Error(f"the program has changed {name} in place, perhaps before the last calls, "
                        "which then had its earlier value. Assign a new object to the variable, or "
                        "write to it by its name")

    def _add_reach(self, key: tuple[int, ...], code: dict[int, Any]) -> Reach:
        if len(self._reaches) >= _REACHES_MAX:
            self._retire()
        last = self._slow.pop(key, None)
        reach = self._reaches[key] = last and last.renewed() or Reach(
            Search(code.values(), self._large))
        self.has_generators |= bool(reach.with_generators)
        if reach.search.is_slow():
            self._slow = {**dict([*self._slow.items()][1 - _SLOW_REACHES_MAX:]), key: reach}
        return reach

    def _retire(self) -> None:
        owners: Owners = {}
        for reach in self._reaches.values():
            for key, each in reach.contents.items() if reach.site else ():
                is_unread = each.same_at < reach.used_at
                if is_unread and not each.budget and not reach.search.is_slow():
                    each.has_changed(owners)
                if reach.site and each.is_outdated:
                    reach.site.restless.add(key)
                if reach.site and is_unread:
                    self._unread[key] = each, reach.site, reach.used_at
        self._reaches.clear()

    def _entries_of(self, cwd: str) -> Entries:
        return self._lister.entries_of(cwd) if cwd and not self._is_private else b""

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
        self._cwd, self._umask = _getcwd(), umask_after(self._umask)
        cwd = "" if self._has_own_cwd else os.fsdecode(self._cwd or b"")
        self._state = Surroundings(
            cwd, identity_of(cwd), _split_path(self._software, self._indexes),
            self._change(), _levels(),
            set(self._folder.kept), _checksums_of(self._modules), {},
            dict(origins_of(self._modules)), {}, [],
            None if self._argv == self._first_argv else list(map(str, self._argv)),
            self._entries_of(cwd), self._umask)
        if self._is_private:  # a process may start after the next edit
            for checksum, source in self.sources(self._saved).items():
                with contextlib.suppress(OSError):  # that process then refuses the edited file
                    folder = os.path.dirname(self._folder.path)
                    os.rename(f"{folder}/{blobs.write(folder, source)}",
                              f"{folder}/{source_file(checksum)}")
                    self._saved.add(checksum)


def reassigned(earlier: Message, later: Message) -> list[Key]:
    """Returns the variables to which two messages give different values."""
    old, new = earlier.choice, later.choice
    return [key for key in {**old.parcels, **new.parcels}
            if key in old.used and key in new.used and key not in new.own_writes
            and old.parcels.get(key) != new.parcels.get(key)]


def _message_of(state: Surroundings, choice: Choice) -> Message:
    message = Message(pickle.dumps(tuple(state._replace(parcels=choice.parcels,
                                                        caches=choice.caches))))
    message.choice, message.entries, message.change = choice, state.entries, state.change
    parts = (part for parcel in choice.parcels.values() if parcel for part in parcel[0])
    message.blobs = [part for part in (*parts, state.entries) if type(part) is Blob]
    return message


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


def _split_path(software: Software, indexes: dict[str, int]) -> tuple[Folders, Folders]:
    try:
        added = set(_module_path(software).split(":"))
        folders = software.search_path()
    except OSError:  # the current directory is deleted
        return [], []
    first = next((at for at, folder in enumerate(folders) if folder not in added), len(folders))
    return ([indexes.get(each, each) for each in folders[:first]],
            [indexes.get(each, each) for each in folders[first:] if each in added])


def _level_cache() -> dict[object, object]:
    """Each change of a level clears this cache."""
    return logging.root._cache  # type: ignore[attr-defined, no-any-return]


def _levels() -> dict[str, int]:
    loggers: dict[str, Any] = {"root": logging.root, **logging.root.manager.loggerDict}
    return {name: level for name, each in loggers.items() if (level := getattr(each, "level", 0))
            or each is logging.root}
