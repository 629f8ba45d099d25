"""Turns objects into snapshots, and back.

A snapshot is a tuple of a pickle and its large buffers. A part that is not bytes stands for a file:
it is a Blob in the client, and the name of the file in a message. Only a result on a shared cluster
has its buffers themselves (buffers.py).
"""
from __future__ import annotations

import concurrent.futures
import contextlib
import copyreg
import functools
import pickle
import random
import sys
from abc import ABCMeta
from types import BuiltinFunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any, Callable, Iterator

import cloudpickle

from . import classes, generators, local_files, lossy, script, streams
from .blobs import Blob, BlobFolder, Buffer
from .modules import NAMED, home_of, is_users

Snapshot = tuple[Any, ...]
Store = Callable[[Buffer], Any]

NUMBERS = frozenset({int, float, bool, type(None)})
ATOMS = NUMBERS | {str, bytes}  # these cannot change, so they need no snapshot
BLOB_BYTES_MIN = 256 << 10

_REUSED_BYTES_MAX = 2048  # the memo of a pickler does not shrink, and each use has to clear it
_CachedFunction = type(functools.cache(int))
_dump = pickle.Pickler.dump  # that of cloudpickle would add a tenth to the time of a small value
_REDUCERS = cloudpickle.CloudPickler.dispatch_table.maps[0]
_DOUBLE_NAMES = {"float64", "dtype[float64]", "Float64DType"}
_SPECIAL_NAMES = {"ndarray", "memmap", "File", *streams.NAMES, *streams.ITERATORS, *lossy.NAMES}
# The pickle of each array or number names some of these, and their look-up would double its time.
_of_numpy: dict[int, Any] = {}
_new_globals: list[list[dict[str, Any]]] = []  # a list for each collect_globals() that is open

# Returns the value of a future, by its key. A tool sets this.
load_parent: Callable[[int], Any] | None = None


class Recipe:
    """Arrives as function(*arguments)."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._recipe = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._recipe


class Found:
    """The objects that some snapshots refer to, each by its id."""

    __slots__ = "code", "classes", "futures", "functions", "generators", "is_data"

    def __init__(self, is_data: bool = False) -> None:
        # It ends with the first object that may hide a state, or may read a file when it loads.
        self.is_data = is_data
        # Code that travels by value, and the user's modules, functions and classes that do not.
        self.code: dict[int, Any] = {}
        self.classes: dict[int, type] = {}  # these travel by value
        self.futures: dict[int, concurrent.futures.Future[Any]] = {}
        self.functions: list[Any] = []  # these travel by value
        self.generators: dict[int, Any] = {}

    def add(self, other: Found) -> None:
        self.code.update(other.code)
        self.classes.update(other.classes)
        self.futures.update(other.futures)
        self.generators.update(other.generators)


class Shared:
    """A handle from Executor.share(). It arrives in a call as the shared value.

    The snapshot names its classes by their tokens. Each call brings them as they are at its time.
    """

    def __init__(self, snapshot: Snapshot, found: Found) -> None:
        self.found = found
        self._parts = [_BlobMark(part) if type(part) is Blob else part for part in snapshot]

    def __reduce__(self) -> tuple[Any, ...]:
        parts = (part if type(part) is bytes else pickle.PickleBuffer(part) for part in self._parts)
        return _load_shared, (tuple(self.found.classes.values()), *parts)

    def __deepcopy__(self, memo: object) -> Shared:
        return self


class _BlobMark(bytearray):
    """An empty buffer that stands for a blob, so that a pickler reports it to its callback."""

    def __init__(self, blob: Blob) -> None:
        self.blob = blob


class Freezer:
    """Takes snapshots in a tool. `store` puts a large part into a file; without it, none leaves.

    A result names a class of the client by its token, because a copy would replace the methods of
    the original. With `has_no_client`, a copy follows for a program that lacks the class.
    """

    def __init__(self, store: Store | None = None, has_no_client: bool = False) -> None:
        self.store = store
        self._has_no_client = has_no_client
        self._idle: list[_Pickler] = []

    def freeze(self, value: Any, found: Found | None = None,
               file_bytes_min: int = BLOB_BYTES_MIN) -> Snapshot:
        """Adds to `found`. A pickle of `file_bytes_min` or more becomes a file."""
        try:
            pickler = self._idle.pop()
        except IndexError:
            pickler = _Pickler(self)
        data, large = pickler.run(value, found or _UNUSED)
        if len(data) <= _REUSED_BYTES_MAX:
            self._idle.append(pickler)
        if self.store and len(data) >= file_bytes_min:
            return self.store(data), *map(self.file_of, large)
        return (data, *map(self.file_of, large)) if large else (data,)

    def file_of(self, view: memoryview) -> Any:
        return self.store and self.store(view)

    def reduce_class(self, cls: type, by_value: Callable[[type], Any], found: Found) -> Any:
        if (token := classes.token_of(cls)) is None:
            return by_value(cls)
        if self._has_no_client:
            return classes.known_or_loaded, (token, _ClassCopier().freeze(cls)[0])
        return classes.by_token(cls)

    def reduce_special(self, value: Any, found: Found) -> Any:
        """Returns the recipe for a value that a plain copy does not serve, or NotImplemented."""
        kind = type(value)
        if kind.__module__ == "partd.file":
            return local_files.reduce_partd(value)
        return lossy.reduce(value) if kind.__name__ in lossy.NAMES else NotImplemented


class _ClassCopier(Freezer):
    def reduce_class(self, cls: type, by_value: Callable[[type], Any], found: Found) -> Any:
        reduced = by_value(cls)
        return classes.by_value(cls, reduced) if _is_copy(reduced) else reduced


class ClientFreezer(Freezer):
    """Takes snapshots in the client. With `has_tokens`, the classes have to travel separately."""

    def __init__(self, store: Store, folder: BlobFolder, is_private: bool,
                 has_tokens: bool = False) -> None:
        super().__init__(store)
        self._folder = folder
        self._is_private = is_private
        self._has_tokens = has_tokens

    def with_tokens(self, store: Store) -> ClientFreezer:
        return ClientFreezer(store, self._folder, self._is_private, has_tokens=True)

    def captured(self, found: Found) -> dict[int, Any]:
        """Returns the generators that the code of a snapshot has taken along, by their ids."""
        inner = Found()
        if found.generators and (code := [*found.functions, *found.classes.values()]):
            ClientFreezer(bool, self._folder, self._is_private).freeze(code, inner)
        return {key: each for key, each in inner.generators.items() if key in found.generators}

    def file_of(self, view: memoryview) -> Any:
        if not isinstance(view.obj, _BlobMark):
            return super().file_of(view)
        if view.obj.blob.folder is not self._folder:
            raise ValueError("this handle belongs to another executor; call share() of the "
                             "executor that runs the call")
        return view.obj.blob

    def reduce_class(self, cls: type, by_value: Callable[[type], Any], found: Found) -> Any:
        if self._has_tokens and id(cls) in found.classes:
            return classes.by_token(cls)
        reduced = by_value(cls)
        if not _is_copy(reduced):
            return reduced
        found.classes[id(cls)] = cls
        return classes.by_token(cls) if self._has_tokens else classes.by_value(cls, reduced)

    def reduce_special(self, value: Any, found: Found) -> Any:
        kind = type(value)
        if kind.__module__ == "numpy":
            return local_files.reduce_array(value, needs_copy=not self._is_private)
        if kind is Shared:
            found.add(value.found)
        elif issubclass(kind, concurrent.futures.Future):
            found.futures[id(value)] = value
            return _load_parent, (id(value),)
        elif streams.is_generator(kind) or streams.is_iterator(kind) and (
                found.functions or found.classes):
            return generators.reduce(value, found.generators)
        return super().reduce_special(value, found)


_UNUSED = Found()  # a tool's Freezer adds nothing that it needs
_SPECIAL = (Shared, concurrent.futures.Future, random.Random)
_CODE = (*NAMED, ModuleType, MethodType)
_DATA = (Recipe, functools.partial, range, slice, complex)
_PICKLE_METHODS = ("__reduce__", "__reduce_ex__", "__getstate__", "__setstate__")


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    # reducer_override() serves the table of cloudpickle, whose own look-up is slow.
    dispatch_table = copyreg.dispatch_table

    def __init__(self, freezer: Freezer) -> None:
        self._freezer = freezer
        self._chunks: list[bytes] = []
        self._large: list[memoryview] = []
        self._found = _UNUSED
        super().__init__(SimpleNamespace(write=self._chunks.append), 5,
                         buffer_callback=self._is_inside)

    def run(self, value: Any, found: Found) -> tuple[bytes, list[memoryview]]:
        self._found = found
        try:
            _dump(self, value)
            return b"".join(self._chunks), self._large
        except RecursionError as error:
            raise pickle.PicklingError("the value is nested too deeply for pickle") from error
        finally:
            self._found, self._large = _UNUSED, []
            self._chunks.clear()
            self.clear_memo()
            self.globals_ref.clear()

    def reducer_override(self, value: Any) -> Any:
        if id(value) in _of_numpy:
            return NotImplemented
        kind = type(value)
        if issubclass(kind, _CODE):
            return self._reduce_code(value, kind)
        if self._found.is_data:
            self._found.is_data = _is_data(kind)
        if kind.__name__ in _DOUBLE_NAMES and kind.__module__.partition(".")[0] == "numpy":
            return _reduce_double(value)
        if kind.__name__ in _SPECIAL_NAMES or issubclass(kind, _SPECIAL) or (
                type(kind) is ABCMeta and streams.is_sampler(kind)):
            return self._freezer.reduce_special(value, self._found)
        if kind.__module__ == "dataclasses" and (name := _marker_name(value)):
            return getattr, (sys.modules["dataclasses"], name)
        reducer = _REDUCERS.get(kind)
        return reducer(value) if reducer else NotImplemented

    def _reduce_code(self, value: Any, kind: type) -> Any:
        if kind is BuiltinFunctionType:
            return NotImplemented
        if kind is MethodType:
            owner = value.__self__
            is_named = home_of(owner if isinstance(owner, type) else type(owner)) and getattr(
                owner, getattr(value, "__name__", ""), None) == value
            return NotImplemented if is_named else _REDUCERS[kind](value)
        if issubclass(kind, ModuleType):
            self._note(value, is_users(value))
            is_plain = kind is ModuleType or sys.modules.get(value.__name__) is value
            return _REDUCERS[ModuleType](value) if is_plain else NotImplemented
        if (home := home_of(value)) and not _is_by_value(home.__name__):
            self._note(value, is_users(home))
            if home.__name__.partition(".")[0] == "numpy" and not is_users(home):
                _of_numpy[id(value)] = value
            return NotImplemented
        if issubclass(kind, type):
            return self._freezer.reduce_class(value, super().reducer_override, self._found)
        if kind is _CachedFunction:
            self._found.is_data = False
            return _make_cached, (value.cache_parameters(), value.__wrapped__)
        names = value.__globals__
        self._note(value.__code__, True)
        if self._found is not _UNUSED:
            self._found.functions.append(value)
        self.globals_ref.setdefault(
            id(names), Recipe(_make_globals, names.get("__name__"), names.get("__package__")))
        reduced = super().reducer_override(value)
        is_of_script = value.__module__ == "__main__" and value.__qualname__.isidentifier()
        return script.with_name(reduced) if is_of_script else reduced

    def _note(self, code: Any, is_wanted: bool) -> None:
        if is_wanted and self._found is not _UNUSED:
            self._found.code[id(code)] = code

    def _is_inside(self, buffer: pickle.PickleBuffer) -> bool:
        view = buffer.raw()
        if self._freezer.store and (len(view) >= BLOB_BYTES_MIN or type(view.obj) is _BlobMark):
            self._large.append(view)
            return False
        return True


_loads = pickle.loads
if sys.platform == "win32":
    from ..._system import load_from_hosts as _loads, pickling_for_hosts
    _Pickler = pickling_for_hosts(_Pickler)


def thaw(snapshot: Snapshot, read: Callable[[str], Any]) -> Any:
    """`read` returns the content of a file."""
    if len(snapshot) == 1 and type(snapshot[0]) is bytes:
        return _loads(snapshot[0])
    data, *buffers = [read(part) if type(part) is str else part for part in snapshot]
    return _loads(data, buffers=buffers)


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


def _is_by_value(module: str) -> bool:
    return any(module == name or module.startswith(name + ".")
               for name in cloudpickle.list_registry_pickle_by_value())


def _reduce_double(value: Any) -> Any:
    """NumPy's own pickle describes the type in full, for each number and each small array."""
    if isinstance(value, float):
        return type(value), (float(value),)
    return (sys.modules["numpy"].dtype, (value.str,)) if value.isbuiltin == 1 else NotImplemented


def _is_data(kind: Any) -> bool:
    """Returns True if the pickle of such an object has all its state, and loads only that."""
    module = str(kind.__module__)
    if kind in _DATA or module.startswith("pathlib") or module in ("numpy", "numpy.dtypes"):
        return True
    return not (issubclass(kind, _SPECIAL) or kind in copyreg.dispatch_table) and all(
        getattr(kind, name, None) is getattr(object, name, None) for name in _PICKLE_METHODS)


def _marker_name(value: Any) -> str | None:
    """The module dataclasses compares its markers by identity, such as MISSING."""
    return next((name for name, each in vars(sys.modules["dataclasses"]).items() if each is value),
                None)


def _is_copy(reduced: Any) -> bool:
    return reduced is not NotImplemented and len(reduced) > 2


def _load_shared(classes: tuple[type, ...], data: Any, *buffers: Any) -> Any:
    if callable(data):  # the tool loads this value only once
        return data(*buffers)
    if not len(data):
        raise pickle.UnpicklingError("a handle from share() was pickled outside of its executor; "
                                     "pass the handle itself to the call")
    return pickle.loads(data, buffers=buffers)


def _load_parent(key: int) -> Any:
    assert load_parent
    return load_parent(key)


def _make_globals(name: str | None, package: str | None) -> dict[str, Any]:
    names = {"__name__": name, "__package__": package}
    if _new_globals:
        _new_globals[-1].append(names)
    return names


def _make_cached(parameters: dict[str, Any], function: Callable[..., Any]) -> Any:
    script.add(cached := functools.lru_cache(**parameters)(function))
    return cached
