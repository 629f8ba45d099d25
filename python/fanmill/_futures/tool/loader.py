"""Loads the snapshots of calls, and adds the values that the process keeps for all its calls."""
from __future__ import annotations

import functools
import gc
import mmap
import os
import pickle
import sys
import types
from typing import Any, Iterator, NamedTuple

from ..._cures import CURES, own_option
from ..values import blobs, classes, generators, snapshots
from ..values.snapshots import ATOMS, BLOB_BYTES_MIN, Snapshot, collect_globals, thaw
from .assigned import changed_after_initializer
from .marks import mark_of
from .own_settings import OwnSettings
from .seeds import INITIALIZER, Streams

_DEFINITIONS = (types.FunctionType, types.ModuleType, type, *ATOMS)
_GARBAGE_BYTES_MAX = 16 << 20
_SMALL_MAPPINGS_MAX = 32
_MISSING = object()


class _Kept(NamedTuple):
    """A global or an attribute of a class that the initializer has set or changed."""

    value: Any
    first: object  # the mark of the program's value at the start


class Loader:
    def __init__(self, folder: str) -> None:
        self.parents: dict[int, Snapshot] = {}
        self.mapped: list[mmap.mmap] | None = None  # if set, it receives the mapped files
        self.warnings: list[str] = []
        self.folder = folder
        self._kept: dict[str | type, dict[str, _Kept]] = {}  # by the name of a module, or by class
        self._definitions: list[Any] = []  # the classes that came with the initializer
        self._handles: dict[str, Any] = {}  # the values that are loaded once, by their file
        self._read_bytes = self._garbage_bytes = 0
        snapshots.load_parent = self._load_parent

    def lasting_objects(self) -> list[Any]:
        """Returns the objects that all calls of this process share."""
        return [*(each.value for kept in self._kept.values() for each in kept.values()),
                *self._handles.values()]

    def initialize(self, snapshot: Snapshot, settings: OwnSettings, streams: Streams) -> None:
        settings.apply()
        with (collect_globals() as modules, generators.owned_by(INITIALIZER),
              settings.setting_up(is_repeat=True)):
            function, arguments = self.load(snapshot)
        self._definitions = list(classes.filled.values())
        spaces = list(self._spaces(modules))
        before = [{name: (value, self._mark(value)) for name, value in names.items()}
                  for _, names in spaces]
        with streams.initializing() as values:
            with settings.setting_up(is_repeat=False):
                function(*arguments)
            for (owner, names), old in zip(spaces, before):
                for name, value in list(names.items()):
                    first, mark = old.get(name) or (_MISSING, _MISSING)
                    if name[-2:] != "__" and (value is not first or self._has_changed(value, mark)):
                        self._kept.setdefault(owner, {})[name] = _Kept(value, mark)
                        values.append(value)

    def load(self, snapshot: Snapshot) -> Any:
        try:
            if not self._kept:
                return thaw(snapshot, self.read)
            with collect_globals() as modules:
                value = thaw(snapshot, self.read)
        except ModuleNotFoundError as error:
            raise _missing_module(error) from None
        for owner, names in self._spaces(modules):
            for name, kept in self._kept.get(owner, {}).items():
                self._restore(owner, name, names, kept)
        return value

    def load_alone(self, snapshot: Snapshot) -> Any:
        """Loads a call that brings all its classes."""
        classes.filled.clear()
        return self.load(snapshot)

    def read(self, name: str) -> Any:
        if name.endswith(blobs.KEPT):
            return _Handle(self, name)
        return self.content_of(name)

    def content_of(self, name: str) -> Any:
        # The kernel reports the writes to a mapped file, which saves a checksum after each pack.
        maps_any = self.mapped is not None and len(self.mapped) < _SMALL_MAPPINGS_MAX
        content = blobs.read(self.folder, name, BLOB_BYTES_MIN if maps_any else blobs.MAPPED_BYTES)
        self._read_bytes += len(content)
        if self.mapped is not None and isinstance(content, mmap.mmap):
            self.mapped.append(content)
        return content

    def load_once(self, name: str, *buffers: _Handle) -> Any:
        if name not in self._handles:
            with generators.owned_by(name):
                self._handles[name] = pickle.loads(
                    self.content_of(name), buffers=[
                        self.content_of(each.name) if isinstance(each, _Handle) else each
                        for each in buffers])
        return self._handles[name]

    def keep_only(self, names: set[str]) -> None:
        for name in self._handles.keys() - names:
            del self._handles[name]
            generators.release(name)
            self._garbage_bytes = _GARBAGE_BYTES_MAX

    def after_pack(self, pack_bytes: int) -> None:
        """A class is a cycle, and Python collects cycles by their number instead of their size."""
        if classes.filled:
            self._garbage_bytes += pack_bytes + self._read_bytes
        self._read_bytes = 0
        if self._garbage_bytes >= _GARBAGE_BYTES_MAX:
            self._garbage_bytes = 0
            if classes.take_has_new() or not classes.filled:
                gc.collect()

    def _load_parent(self, key: int) -> Any:
        with classes.as_guest():
            return thaw(self.parents[key], self.read)

    def _spaces(self, modules: list[dict[str, Any]]) -> Iterator[tuple[str | type, Any]]:
        yield from ((names["__name__"], names) for names in modules)
        yield from ((cls, vars(cls)) for cls in classes.filled.values())

    def _restore(self, owner: str | type, name: str, names: Any, kept: _Kept) -> None:
        value = names.get(name, _MISSING)
        if value is kept.value:
            return
        if value is not _MISSING and (mark := self._mark(value)) != kept.first and (
                mark != self._mark(kept.value)):
            raise changed_after_initializer(name)
        if isinstance(owner, type):
            type.__setattr__(owner, name, kept.value)
        else:
            names[name] = kept.value

    def _has_changed(self, value: Any, mark: object) -> bool:
        if hasattr(type(value), "cache_info"):
            return bool(value.cache_info().currsize)
        return not isinstance(value, _DEFINITIONS) and self._mark(value) != mark

    def _mark(self, value: Any) -> object:
        """Leaves out the code of the value, because that has globals of its own."""
        return mark_of(value, has_code=False)


class _Handle:
    """Stands for a file of a value that is loaded once. The first one of a value returns it."""

    def __init__(self, loader: Loader, name: str) -> None:
        self.name = name
        self._load = functools.partial(loader.load_once, name)

    def __call__(self, *buffers: _Handle) -> Any:
        return self._load(*buffers)


def _missing_module(error: ModuleNotFoundError) -> ModuleNotFoundError:
    package = (error.name or "").partition(".")[0]
    cure = f"{CURES[own_option()]}. Send your own modules with Executor(send=[...])"
    if version := getattr(sys.modules.get(package), "__version__", None):
        cure = f"It has {package} {version}, and needs the program's version. {CURES[own_option()]}"
    return ModuleNotFoundError(f"{sys.executable} on {os.uname().nodename} lacks the module "
                               f"{error.name!r}. {cure}", name=error.name)
