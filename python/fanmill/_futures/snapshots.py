"""Turns objects into snapshots, and back.

A snapshot is a tuple of a pickle and its large buffers. A part that is not bytes stands for a file:
it is a Blob in the client, and the name of the file in a message.
"""
from __future__ import annotations

import contextlib
import functools
import io
import os
import pickle
import types
from typing import Any, Callable, Iterator

import cloudpickle

from .blobs import Blob, BlobFolder, Buffer

Snapshot = tuple[Any, ...]

NUMBERS = frozenset({int, float, bool, type(None)})
ATOMS = NUMBERS | {str, bytes}  # these cannot change, so they need no snapshot
BLOB_BYTES_MIN = 256 << 10

_CachedFunction = type(functools.cache(int))
# The classes that have travelled by value. A tool returns only the token of such a class.
_classes: dict[bytes, type] = {}
_tokens: dict[int, bytes] = {}  # by the id of the class
_loaded_for_job: dict[bytes, type] = {}
_new_globals: list[list[dict[str, Any]]] = []  # a list for each collect_globals() that is open


class Recipe:
    """Arrives as function(*arguments)."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._recipe = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._recipe


class Shared:
    """A handle from Executor.share(). It arrives in a call as the shared value."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._parts = [_BlobMark(part) if type(part) is Blob else part for part in snapshot]

    def __reduce__(self) -> tuple[Any, ...]:
        return _load, self.parts()

    def __deepcopy__(self, memo: object) -> Shared:
        return self

    def parts(self) -> tuple[Any, ...]:
        return tuple(part if type(part) is bytes else pickle.PickleBuffer(part)
                     for part in self._parts)


class _BlobMark(bytearray):
    """An empty buffer that stands for a blob, so that a pickler reports it to its callback."""

    def __init__(self, blob: Blob) -> None:
        self.blob = blob


class Freezer:
    """Takes snapshots. `store` puts a large part into a file; without it, all stays in the pickle.

    REQUIRES: `folder` is that of the blobs from `store`, or None in a tool.
    """

    def __init__(self, store: Callable[[Buffer], Any] | None,
                 folder: BlobFolder | None = None) -> None:
        self._store = store
        self._folder = folder
        self._class_snapshots: dict[int, Shared] | None = None

    def for_items(self) -> Freezer:
        """Returns a freezer for the items of one map. It pickles each class only once."""
        freezer = Freezer(self._store, self._folder)
        freezer._class_snapshots = {}
        return freezer

    def freeze(self, value: Any) -> Snapshot:
        large: list[memoryview] = []

        def is_inside(buffer: pickle.PickleBuffer) -> bool:
            view = buffer.raw()
            if self._store and (len(view) >= BLOB_BYTES_MIN or type(view.obj) is _BlobMark):
                large.append(view)
                return False
            return True

        try:
            data = pickle.dumps(value, 5, buffer_callback=is_inside)
        except Exception:  # cloudpickle succeeds, or raises the error again
            data = b""
        # The other process has another main module.
        if not data or b"__main__" in data or cloudpickle.list_registry_pickle_by_value():
            large.clear()
            with io.BytesIO() as file:
                _Pickler(file, is_inside, self).dump(value)
                data = file.getvalue()
        if self._store and len(data) >= BLOB_BYTES_MIN:
            return self._store(data), *map(self._file_of, large)
        return (data, *map(self._file_of, large)) if large else (data,)

    def reduce_class(self, cls: type, by_value: Callable[[type], Any]) -> Any:
        token = _tokens.get(id(cls))
        if token and self._folder is None:
            return _known_class, (token,)  # a copy would replace the methods of the original
        snapshots = self._class_snapshots
        if snapshots is None or id(cls) not in snapshots:
            reduced = by_value(cls)
            if reduced is NotImplemented or len(reduced) <= 2 or self._folder is None:
                return reduced
            token = token or _remember(cls, os.urandom(16))
            if snapshots is None:
                return _make_class, (token, *reduced[:2]), *reduced[2:]
            snapshots[id(cls)] = Shared(Freezer(self._store, self._folder).freeze(cls))
        return _load_class, (token, *snapshots[id(cls)].parts())

    def _file_of(self, view: memoryview) -> Any:
        if not isinstance(view.obj, _BlobMark):
            return self._store and self._store(view)
        if view.obj.blob.folder is not self._folder:
            raise ValueError("this handle belongs to another executor; call share() of the "
                             "executor that runs the call")
        return view.obj.blob


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    def __init__(self, file: io.BytesIO, is_inside: Callable[[Any], bool],
                 freezer: Freezer) -> None:
        super().__init__(file, 5, buffer_callback=is_inside)
        self._freezer = freezer

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if issubclass(kind, type):
            return self._freezer.reduce_class(value, super().reducer_override)
        if issubclass(kind, types.FunctionType):
            names = value.__globals__
            self.globals_ref.setdefault(
                id(names), Recipe(_make_globals, names.get("__name__"), names.get("__package__")))
        elif kind is _CachedFunction and (value.__module__ == "__main__"
                                          or "<" in value.__qualname__):
            return _make_cached, (value.cache_parameters(), value.__wrapped__)
        return super().reducer_override(value)


def thaw(snapshot: Snapshot, read: Callable[[str], Any]) -> Any:
    """`read` returns the content of a file."""
    if len(snapshot) == 1 and type(snapshot[0]) is bytes:
        return pickle.loads(snapshot[0])
    return _load(*[read(part) if type(part) is str else part for part in snapshot])


@contextlib.contextmanager
def collect_globals() -> Iterator[list[dict[str, Any]]]:
    """Gives a list that receives the globals of each function that is loaded by value."""
    _new_globals.append([])
    try:
        yield _new_globals[-1]
    finally:
        _new_globals.pop()


def explain(error: BaseException, note: str) -> BaseException:
    """Adds a line to the traceback of the error, and keeps its class."""
    vars(error).setdefault("__notes__", []).append(note)
    return error


def throw(error: BaseException) -> None:
    raise error


def begin_job() -> None:
    """Lets the items of another job load their classes again."""
    _loaded_for_job.clear()


def _load(data: Any, *buffers: Any) -> Any:
    if not len(data):
        raise pickle.UnpicklingError("a handle from share() was pickled outside of its executor; "
                                     "pass the handle itself to the call")
    return pickle.loads(data, buffers=buffers)


def _make_globals(name: str | None, package: str | None) -> dict[str, Any]:
    names = {"__name__": name, "__package__": package}
    if _new_globals:
        _new_globals[-1].append(names)
    return names


def _make_cached(parameters: dict[str, Any], function: Callable[..., Any]) -> Any:
    return functools.lru_cache(**parameters)(function)


def _remember(cls: type, token: bytes) -> bytes:
    _classes[token], _tokens[id(cls)] = cls, token
    return token


def _make_class(token: bytes, make: Callable[..., type], arguments: tuple[Any, ...]) -> type:
    _remember(cls := make(*arguments), token)
    return cls


def _known_class(token: bytes) -> type:
    return _classes[token]


def _load_class(token: bytes, *parts: Any) -> type:
    if token not in _loaded_for_job:
        _loaded_for_job[token] = _load(*parts)
    return _loaded_for_job[token]
