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
from typing import Any, Callable, Iterator, NamedTuple, Sequence

from ..._cures import own_option
from ..._errors import Error
from ..._finders import later_spec
from ..._shield import Shield
from ..messages import Surroundings, source_checksum, source_file
from ..values import blobs, settings
from ..values.modules import (Budget, Version, is_users, is_users_file, stamp_of, variables_of,
                              version_of)
from ..values.streams import LIBRARIES
from .assigned import Assigned
from .own_settings import OwnSettings
from .seeds import Streams

_CACHE_LAG_S = 2.0  # a cache file records the time of its source only in seconds


class _Import(NamedTuple):
    path: str
    checksum: int
    stamp: object


class Imports:
    """A finder for sys.meta_path, which records each module of the user as it is imported.

    `folder` has the client's source of each module on a private cluster, and for detached calls.
    `check_import` raises if a module has missed a file of the program.
    """

    def __init__(self, folder: str, origins: dict[str, str], own_settings: OwnSettings,
                 assigned: Assigned, streams: Streams, check_import: Callable[[], None]) -> None:
        self._check_import = check_import
        self._settings, self._assigned, self._streams = own_settings, assigned, streams
        self._is_initializing = False
        self._folder, self._origins = folder, origins
        # An environment or an image may have an old copy of a module that the program reads from
        # its source folder.
        self._checks_installed = bool(own_option())
        self._imports: dict[str, _Import] = {}
        self._expected: dict[str, int] = {}
        self._differing: list[str] = []
        self._budget = Budget()
        self.shield = Shield()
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
                self._imports[name] = _Import(path, checksum, stamp_of(path))
        self._differing = [name for name, each in self._imports.items()
                           if self._expected.get(name, each.checksum) != each.checksum]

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
        self._assigned.check()
        self._settings.check()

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
        self._imports[name] = _Import(path, expected, stamp)
        return source

    def running(self, name: str) -> contextlib.AbstractContextManager[None]:
        return self._settings.setting_up(is_repeat=name in self._expected)

    def _run(self, name: str, loader: Any, module: ModuleType) -> None:
        """Replaces the loader's exec_module() once, so that a library keeps its kind of loader."""
        vars(loader).pop("exec_module", None)
        is_initializing = self._is_initializing and type(loader) is _Loader
        is_repeat = is_initializing or name in self._expected
        with self._streams.importing(name), self._assigned.importing(name, is_repeat):
            loader.exec_module(module)
            self._streams.on_imported(name)
            if type(loader) is _Loader:
                self._check_import()
                self._streams.add_module(module)
        self._settings.on_imported(name)
        if is_initializing:
            self._assigned.before_initializer(
                (owner, path) for owner in self._imports.keys() & sys.modules.keys()
                for path in variables_of(sys.modules[owner]))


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
        with self._imports.running(self.name), self._imports.shield:
            exec(code or compile(source, self.path, "exec", dont_inherit=True), vars(module))


def _refusal(path: str) -> Error:
    by_itself = "; with software=True, a new Executor sends editable packages by itself"
    return Error(f"{path} on {os.uname().nodename} is another version of the module than the "
                 "program had at the call. After an edit, reload the module. For other hosts, make "
                 "a new Executor with the module in send=[...]"
                 + by_itself * (not own_option().endswith("laptop")))
