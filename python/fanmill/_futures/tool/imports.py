"""Keeps a tool from running another version of the user's modules than the client has."""
from __future__ import annotations

import contextlib
import functools
import importlib.machinery
import importlib.util
import os
import sys
import time
from types import ModuleType
from typing import Any, Iterator, NamedTuple, Sequence

from ..._cures import own_option
from ..._errors import Error
from ..._finders import later_spec
from ..messages import Surroundings, source_checksum, source_file
from ..values import blobs, settings
from ..values.fingerprints import BYTES_MAX, COMPILER, fingerprint
from ..values.modules import (MISSING, Budget, Key, Version, is_users, is_users_file, stamp_of,
                              value_of, version_of)
from ..values.parts import has_state, is_code
from ..values.streams import LIBRARIES
from .assigned import Assigned
from .own_settings import OwnSettings
from .seeds import Streams

_UNUSED_PARTS_MAX = 50_000  # of all variables that no call uses at their import
_UNUSED_BYTES_MAX = 64 << 20  # of one such variable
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

    def __init__(self, folder: str, origins: dict[str, str], own_settings: OwnSettings,
                 assigned: Assigned, streams: Streams) -> None:
        self._settings, self._assigned, self._streams = own_settings, assigned, streams
        self._is_initializing = False
        self._differing_keys: list[Key] = []
        self._folder, self._origins = folder, origins
        # An environment or an image may have an old copy of a module that the program reads from
        # its source folder.
        self._checks_installed = bool(own_option())
        self._imports: dict[str, _Import] = {}
        self._expected: dict[str, int] = {}
        self._differing: list[str] = []
        self._unchecked: dict[Key, int | None] = {}
        self._has_clients_compiler = True
        self._has_news = False
        self._unused_parts = 0
        self._budget = Budget()
        self._packages = {name.partition(".")[0] for name in sys.modules}
        self._module_count = len(sys.modules)

    def find_spec(self, name: str, path: Sequence[str] | None,
                  target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        spec = later_spec(self, name, path, target)
        if not spec and os.path.isfile(self._origins.get(name, "")):
            spec = importlib.util.spec_from_file_location(name, self._origins[name])
        if spec and isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            if type(spec.loader) is importlib.machinery.SourceFileLoader and (
                    is_users_file(name, spec.loader.path)
                    or self._checks_installed and name in self._expected):
                spec.loader = _Loader(name, spec.loader.path, self)
            if (type(spec.loader) is _Loader or name in settings.LIBRARIES
                    or name in LIBRARIES or self._streams.wants(name)):
                vars(spec.loader)["exec_module"] = _Hook(self._run, name, spec.loader)
        return spec

    def expect(self, surroundings: Surroundings) -> None:
        self._expected, self._origins = surroundings.files, surroundings.origins
        for name in self._expected.keys() - self._imports.keys() if self._checks_installed else ():
            path = getattr(sys.modules.get(name), "__file__", None) or ""
            with contextlib.suppress(OSError), open(path, "rb") as file:  # an earlier import
                checksum = source_checksum(file.read())
                self._imports[name] = _Import(path, checksum, stamp_of(path), {})
        self._differing = [name for name, each in self._imports.items()
                           if self._expected.get(name, each.checksum) != each.checksum]
        self._unchecked, self._has_news = dict(surroundings.fingerprints), True
        self._differing_keys = []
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

    def differing_variables(self) -> list[Key]:
        """Compares the variables that the calls use with those of the client."""
        if self._has_news and not self._differing:
            self._has_news = False
            self._differing_keys += (key for key in list(self._unchecked)
                                     if key[0] in self._imports and self._differs(key))
        return self._differing_keys

    @contextlib.contextmanager
    def initializing(self) -> Iterator[None]:
        self._is_initializing = True
        yield
        self._is_initializing = False
        self._assigned.after_initializer()

    def take_packages(self) -> dict[str, Version]:
        """Returns the installed packages that this process has imported since the last call."""
        if self._module_count == len(sys.modules):
            return {}
        self._module_count = len(sys.modules)
        new = {name.partition(".")[0] for name in list(sys.modules)} - self._packages
        self._packages |= new
        return {name: version for name in new - sys.stdlib_module_names
                if not is_users(sys.modules.get(name)) and any(version := version_of(name))}

    def on_import(self, name: str, path: str, source: bytes, stamp: object) -> bytes:
        """Returns the source to run."""
        checksum = source_checksum(source)
        if (expected := self._expected.get(name, checksum)) != checksum:
            try:
                source = bytes(blobs.read(self._folder, source_file(expected)))
            except FileNotFoundError:
                raise _refusal(path) from None
        self._has_news = True
        self._imports[name] = _Import(path, expected, stamp, {})
        return source

    def watch(self, key: Key, value: Any, module: ModuleType) -> None:
        """Begins to watch a variable, after the import of its module."""
        is_used = key in self._unchecked
        if is_used or self._unused_parts < _UNUSED_PARTS_MAX:  # a later call may use it
            found = fingerprint(value, module, BYTES_MAX if is_used else _UNUSED_BYTES_MAX)
            self._imports[key[0]].fingerprints[key[1]] = found.checksum
            self._unused_parts += found.parts * (not is_used)
        self._assigned.on_variable(key, value)

    def running(self, name: str) -> contextlib.AbstractContextManager[None]:
        return self._settings.setting_up(is_repeat=name in self._expected)

    def _run(self, name: str, loader: Any, module: ModuleType) -> None:
        """Replaces the loader's exec_module() once, so that a library keeps its kind of loader."""
        vars(loader).pop("exec_module", None)
        is_initializing = self._is_initializing and type(loader) is _Loader
        is_repeat = is_initializing or name in self._expected
        with self._streams.importing(name), self._assigned.importing(is_repeat):
            loader.exec_module(module)
            self._streams.on_imported(name)
            if type(loader) is _Loader:
                self._streams.add_module(module)
        self._settings.on_imported(name)
        if is_initializing:
            self._assigned.before_initializer((owner, path) for owner, each in list(
                self._imports.items()) for path in list(each.fingerprints))

    def _differs(self, key: Key) -> bool:
        expected, module = self._unchecked.pop(key), sys.modules.get(key[0])
        if module is None or key in self._assigned.applied or (
                expected == self._imports[key[0]].fingerprints.get(key[1])):
            return False
        value = value_of(key)
        return (self._has_clients_compiler or not is_code(value)) and (
            value is MISSING or fingerprint(value, module).checksum != expected)


class _Hook(functools.partial[None]):
    def __reduce__(self) -> tuple[Any, ...]:
        """A call may return the result of find_spec()."""
        name, loader = self.args
        return getattr, (importlib.machinery.SourceFileLoader(name, loader.path), "exec_module")


class _Loader(importlib.machinery.SourceFileLoader):
    def __init__(self, name: str, path: str, imports: Imports) -> None:
        super().__init__(name, path)
        self._imports = imports

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.machinery.SourceFileLoader, (self.name, self.path)

    def exec_module(self, module: ModuleType) -> None:
        stamp, found = stamp_of(self.path), self.get_data(self.path)
        source = self._imports.on_import(self.name, self.path, found, stamp)
        code = None
        with contextlib.suppress(OSError, KeyError, AttributeError, TypeError):
            cache = vars(module)["__spec__"].cached
            lag = os.stat(cache).st_mtime - os.stat(self.path).st_ctime
            if source is found and lag > _CACHE_LAG_S:
                code = self.get_code(self.name)
        with self._imports.running(self.name):
            exec(code or compile(source, self.path, "exec", dont_inherit=True), vars(module))
        for path, value in _variables_of(module):
            with contextlib.suppress(Exception):  # an odd value must not fail the import
                self._imports.watch((self.name, path), value, module)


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
    by_itself = "; with software=True, a new Executor sends editable packages by itself"
    return Error(f"{path} on {os.uname().nodename} is another version of the module than the "
                 "program had at the call. After an edit, reload the module. For other hosts, make "
                 "a new Executor with the module in send=[...]"
                 + by_itself * (not own_option().endswith("laptop")))
