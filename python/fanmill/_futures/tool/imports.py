"""Keeps a tool from running another version of the user's modules than the client has."""
from __future__ import annotations

import contextlib
import importlib.machinery
import os
import sys
import time
import zlib
from types import ModuleType
from typing import Any, Iterator, NamedTuple, Sequence

from ..._cures import own_option
from ..._errors import Error
from ..messages import Surroundings, source_file
from ..values import blobs, generators
from ..values.fingerprints import BRIEF, COMPILER, FULL, fingerprint
from ..values.modules import Budget, Version, is_users, is_users_file, stamp_of, version_of
from ..values.parts import has_state, is_code
from .own_settings import OwnSettings

_MISSING = object()
_CACHE_LAG_S = 2.0  # a cache file records the time of its source only in seconds


class _Import(NamedTuple):
    path: str
    checksum: int
    stamp: object
    fingerprints: dict[str, int | None]  # after the import


class Imports:
    """A finder for sys.meta_path, which records each module of the user as it is imported.

    `folder` has the client's source of each module on a private cluster, and for detached calls.
    """

    def __init__(self, folder: str, settings: OwnSettings) -> None:
        self._settings = settings
        self._folder = folder
        # An environment or an image may have an old copy of a module that the program reads from
        # its source folder.
        self._checks_installed = bool(own_option())
        self._imports: dict[str, _Import] = {}
        self._expected: dict[str, int] = {}
        self._differing: list[str] = []
        self._unchecked: dict[tuple[str, str], int | None] = {}
        self._has_clients_compiler = True
        self._has_news = False
        self._budget = Budget()
        self._packages = {name.partition(".")[0] for name in sys.modules}
        self._module_count = len(sys.modules)

    def find_spec(self, name: str, path: Sequence[str] | None,
                  target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        finders: list[Any] = sys.meta_path
        for finder in finders[finders.index(self) + 1:] if self in finders else ():
            if spec := hasattr(finder, "find_spec") and finder.find_spec(name, path, target):
                if type(spec.loader) is importlib.machinery.SourceFileLoader and (
                        is_users_file(name, spec.origin)
                        or self._checks_installed and name in self._expected):
                    spec.loader = _Loader(name, spec.origin, self)
                self._settings.on_found(name, spec.loader)
                return spec  # type: ignore[no-any-return]
        return None

    def expect(self, surroundings: Surroundings) -> None:
        self._expected = surroundings.files
        for name in self._expected.keys() - self._imports.keys() if self._checks_installed else ():
            path = getattr(sys.modules.get(name), "__file__", None) or ""
            with contextlib.suppress(OSError), open(path, "rb") as file:  # an earlier import
                self._imports[name] = _Import(path, zlib.crc32(file.read()), stamp_of(path), {})
        self._differing = [name for name, each in self._imports.items()
                           if self._expected.get(name, each.checksum) != each.checksum]
        self._unchecked, self._has_news = dict(surroundings.fingerprints), True
        self._has_clients_compiler = surroundings.compiler == COMPILER

    def is_stale(self) -> bool:
        """Returns True if a new process might run other code."""
        if self._differing:
            return True
        if self._imports and self._budget.allows(time.monotonic()):
            with self._budget:  # only the calls import these modules, so their files decide
                return any(stamp_of(each.path) != each.stamp
                           for name, each in self._imports.items() if name not in self._expected)
        return False

    def check(self) -> None:
        for name in self._differing:
            raise _refusal(self._imports[name].path)

    def take_warnings(self) -> Iterator[str]:
        """Compares the variables that the calls use with those of the client."""
        if not self._has_news or self._differing:
            return
        self._has_news = False
        for name, path in [key for key in self._unchecked if key[0] in self._imports]:
            expected, module = self._unchecked.pop((name, path)), sys.modules.get(name)
            if module is None or expected == self._imports[name].fingerprints.get(path):
                continue
            value: Any = module
            for word in path.split("."):
                value = getattr(value, "__dict__", {}).get(word, _MISSING)
            if (self._has_clients_compiler or not is_code(value)) and (
                    value is _MISSING or fingerprint(value, module).checksum != expected):
                yield (f"{name}.{path} has another value in the calls than in the program, because "
                       f"the workers import {name} from its file. After an edit of the file, "
                       "reload the module. Otherwise pass the value as an argument, or call "
                       f"cloudpickle.register_pickle_by_value({name}). If the value may differ, as "
                       "that of a cache or a clock, ignore this warning")

    def is_used(self, module: str, path: str) -> bool:
        return (module, path) in self._unchecked

    def take_packages(self) -> dict[str, Version]:
        """Returns the installed packages that this process has imported since the last call."""
        if self._module_count == len(sys.modules):
            return {}
        self._module_count = len(sys.modules)
        new = {name.partition(".")[0] for name in list(sys.modules)} - self._packages
        self._packages |= new
        return {name: version for name in new - sys.stdlib_module_names
                if not is_users(sys.modules.get(name)) and any(version := version_of(name))}

    def on_import(self, name: str, path: str, source: bytes,
                  stamp: object) -> tuple[_Import, bytes]:
        """Returns the record of the module, and the source to run."""
        checksum = zlib.crc32(source)
        if (expected := self._expected.get(name, checksum)) != checksum:
            try:
                source = bytes(blobs.read(self._folder, source_file(expected)))
            except FileNotFoundError:
                raise _refusal(path) from None
        self._has_news = True
        self._imports[name] = _Import(path, expected, stamp, {})
        return self._imports[name], source

    def running(self, name: str) -> contextlib.AbstractContextManager[None]:
        return self._settings.setting_up(is_repeat=name in self._expected)


class _Loader(importlib.machinery.SourceFileLoader):
    def __init__(self, name: str, path: str, imports: Imports) -> None:
        super().__init__(name, path)
        self._imports = imports

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.machinery.SourceFileLoader, (self.name, self.path)

    def exec_module(self, module: ModuleType) -> None:
        stamp, found = stamp_of(self.path), self.get_data(self.path)
        record, source = self._imports.on_import(self.name, self.path, found, stamp)
        code = None
        with contextlib.suppress(OSError, KeyError, AttributeError, TypeError):
            cache = vars(module)["__spec__"].cached
            lag = os.stat(cache).st_mtime - os.stat(self.path).st_ctime
            if source is found and lag > _CACHE_LAG_S:
                code = self.get_code(self.name)
        with self._imports.running(self.name):
            exec(code or compile(source, self.path, "exec", dont_inherit=True), vars(module))
        for path, value in _variables_of(module):
            limits = FULL if self._imports.is_used(self.name, path) else BRIEF
            with contextlib.suppress(Exception):  # an odd value must not fail the import
                record.fingerprints[path] = fingerprint(value, module, limits).checksum
                if generators.is_generator(type(value)):
                    generators.watch_variable(f"{self.name}.{path}", value)


def _variables_of(module: ModuleType) -> Iterator[tuple[str, Any]]:
    """Leaves out the plain functions, which seldom change after the import."""
    for name, value in list(vars(module).items()):
        with contextlib.suppress(Exception):  # a metaclass may refuse any attribute
            if issubclass(type(value), type) and value.__module__ == module.__name__:
                yield from [(f"{name}.{inner}", each) for inner, each in vars(value).items()
                            if inner[:2] != "__" and has_state(each)]
            elif name[:2] != "__" and has_state(value):
                yield name, value


def _refusal(path: str) -> Error:
    return Error(f"{path} on {os.uname().nodename} is another version of the module than the "
                 "program had at the call. After an edit, reload the module. For other hosts, make "
                 "a new Executor with the module in send=[...]; with software=True, a new "
                 "Executor sends editable packages by itself")
