"""Gives a variable of a module a checksum that is equal in two processes with equal values."""
from __future__ import annotations

import collections
import contextlib
import copyreg
import functools
import itertools
import marshal
import os
import pickle
import re
import sys
import zlib
from types import (BuiltinFunctionType, CodeType, FunctionType, MappingProxyType,
                   MemberDescriptorType, MethodType, ModuleType)
from typing import Any, NamedTuple

from .generators import is_generator
from .modules import is_users

# Equal source gives equal code only to equal compilers.
COMPILER = f"{sys.version_info[:3]} {sys.flags.optimize}"


class Limits(NamedTuple):
    parts: int  # a large container of plain data is one part, and so is an array
    bytes: int


FULL, BRIEF = Limits(500_000, 4 << 30), Limits(10_000, 64 << 20)

_SINGLY_MAX = 3000  # parts of a value that the reader takes singly, although they are plain
_DEPTH_MAX = 30  # of the recursion; deeper parts wait in a list
_MEMBER_BYTES_MAX = 1024  # on average, in a container that counts as one part
_SLICE_COUNT = 4096
_ATOMS = (int, float, complex, bool, type(None), range, slice)
_CONTAINERS = (list, tuple, dict, set, frozenset, collections.deque)
_SETTINGS = (*_ATOMS, str, bytes, *_CONTAINERS)
_ORDERED = (list, tuple, collections.deque, collections.OrderedDict)
_PRINTABLE = ("pathlib", "datetime", "decimal", "fractions", "uuid")
# Dataclasses, the models of Pydantic and the estimators of scikit-learn have one of these.
_MARKS_OF_SETTINGS = ("__dataclass_fields__", "__pydantic_fields__", "get_params")
_NAMESPACES = ("SimpleNamespace", "Namespace")
_WRAPPED = ("__func__", "fget", "__wrapped__", "func")
# A library fills such attributes when the program only reads its object.
_RECORD = re.compile(r"_(.*cache|has_|.*_id$)")


class Fingerprint(NamedTuple):
    checksum: int | None  # None: the reader could not finish
    is_whole: bool  # False: it has a part that belongs to its process, such as a lock
    code: list[Any]  # its functions, classes and modules


def fingerprint(value: Any, module: ModuleType, limits: Limits = FULL) -> Fingerprint:
    reader = _Reader(module, limits)
    try:
        return Fingerprint(reader.checksum(value), reader.is_whole, reader.code)
    except Exception:  # it is too large, or another thread changes it
        return Fingerprint(None, False, reader.code)


def plain_checksum(value: Any, bytes_max: int, is_tree: bool = False,
                   refused: bytes = b"") -> tuple[int, int] | None:
    """Returns the checksum and the size of atoms in built-in containers, and otherwise None.

    With `is_tree`, each reference to a container counts, and a cycle gives None.
    """
    target = _Checksum(bytes_max, refused)
    pickler = _PlainPickler(target, 5)
    pickler.fast = is_tree
    try:
        pickler.dump(value)
    except (ValueError, RuntimeError):
        return None
    return target.checksum, target.size


def is_code(value: Any) -> bool:
    return type(value) is FunctionType or _inner_of(value) is not None


def has_state(value: Any) -> bool:
    """Returns False for a function that only an assignment can change."""
    return type(value) is not FunctionType or bool(
        value.__closure__ or vars(value) or value.__defaults__ or value.__kwdefaults__)


def state_of(value: Any) -> dict[str, Any] | None:
    """Returns the attributes of an object that only holds settings, or that has a user's class."""
    kind: Any = type(value)
    if kind.__name__ in _NAMESPACES or (
            (kind.__new__ is object.__new__ or type(kind.__new__) is FunctionType)
            and not issubclass(kind, type) and (
                is_users(sys.modules.get(kind.__module__))
                or any(hasattr(kind, mark) for mark in _MARKS_OF_SETTINGS))):
        return _attributes_of(value)
    return None


class _TooLarge(Exception):
    pass


class _Unreadable(Exception):
    pass


class _Checksum:
    checksum = size = 0

    def __init__(self, bytes_max: int, refused: bytes) -> None:
        self._bytes_max, self._refused = bytes_max, refused

    def write(self, data: bytes) -> None:
        self.size += len(data)
        if self.size > self._bytes_max or self._refused and self._refused in data:
            raise ValueError("the value is refused")
        self.checksum = zlib.crc32(data, self.checksum)


class _PlainPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        raise ValueError("the value is not plain")


class _Reader:
    """`singly` is the number of parts that a value may have before the quick way reads it.

    Only single parts are independent of the order of their inner sets.
    """

    def __init__(self, module: ModuleType, limits: Limits) -> None:
        self.is_whole = True
        self.code: list[Any] = []
        self._parts_left, self._bytes_left = limits
        self._texts: dict[int, tuple[str, Any]] = {}  # by id; the entry keeps the id in use
        self._deep: list[Any] = []
        self._depth = 0
        self._is_in_library = False
        # Paths beside the module differ on a host that has received the module as a copy.
        root = os.path.dirname(module.__file__ or "")
        for _ in range(module.__name__.count(".") + ("__path__" in vars(module))):
            root = os.path.dirname(root)
        self._root = root if len(root) > 1 else ""

    def checksum(self, value: Any) -> int:
        texts = [self._text(value, _SINGLY_MAX)]
        while self._deep:
            texts.append(self._text(self._deep.pop(), 0))
        return _checksum_of(sorted(texts))

    def _text(self, value: Any, singly: int) -> str:
        kind = type(value)
        self._parts_left -= 1
        if self._parts_left < 0:
            raise _TooLarge
        if kind in _ATOMS:
            return hex(value) if kind is int else repr(value)
        if issubclass(kind, str):
            return self._bytes(str.replace(value, self._root, "").encode(errors="surrogatepass"))
        if issubclass(kind, (bytes, bytearray)):
            return "b" + self._bytes(value)
        if issubclass(kind, (type, ModuleType)):
            self.code.append(value)
            return str(value.__name__)
        if known := self._texts.get(id(value)):
            return known[0]
        if self._depth >= _DEPTH_MAX:
            self._deep.append(value)
            return kind.__name__
        self._texts[id(value)] = kind.__name__, value  # a cycle ends here
        self._depth += 1
        try:
            text = f"{kind.__name__}({self._content(value, singly)})"
        finally:
            self._depth -= 1
            del self._texts[id(value)]
        if kind is not tuple:  # equal tuples may be one object in only one of the processes
            self._texts[id(value)] = text, value
        return text

    def _content(self, value: Any, singly: int) -> object:
        kind = type(value)
        if issubclass(kind, _CONTAINERS):
            is_own = kind not in _CONTAINERS and is_users(sys.modules.get(kind.__module__))
            return self._members(value, singly), is_own and self._text(
                (kind, _attributes_of(value)), singly)
        if kind is FunctionType:
            self.code.append(value)
        if (array := _array_of(value)) is not None:
            return array.shape, str(array.dtype), self._elements(array)
        if (parts := _parts_of(value)) is not None:
            return self._text(parts, singly)
        if is_generator(kind) or value is os.environ:  # these have their own rules
            self.is_whole = False
            return None
        return self._of_library(value, singly)

    def _of_library(self, value: Any, singly: int) -> object:
        """An object that pickle refuses, such as a connection, counts by its public settings."""
        if self._is_in_library:
            return self._text(_reduced(value), singly)
        self._is_in_library, deep_count = True, len(self._deep)
        try:
            return self._text(_reduced(value), singly)
        except _Unreadable:
            self.is_whole = False
            del self._deep[deep_count:]
        finally:
            self._is_in_library = False
        return self._text({name: each for name, each in _attributes_of(value).items()
                           if name[:1] != "_" and issubclass(type(each), _SETTINGS)}, singly)

    def _members(self, container: Any, singly: int) -> int:
        """The order of a dict or a set does not count, because it may depend on hashes."""
        is_ordered, count = isinstance(container, _ORDERED), len(container)
        members = container.items() if isinstance(container, dict) else container
        if count > singly:
            if count > self._bytes_left // 8:
                raise _TooLarge
            members = list(members)
            if found := plain_checksum(members, count * _MEMBER_BYTES_MAX, is_tree=True,
                                       refused=os.fsencode(self._root)):
                self._spend(found[1])
                slices = ((at, members[at:at + _SLICE_COUNT])
                          for at in range(0, count, _SLICE_COUNT))
                return sum(map(zlib.crc32, map(marshal.dumps, slices if is_ordered else members,
                                               itertools.repeat(2))))
        texts = list(map(self._text, members, itertools.repeat(singly // (count or 1))))
        return _checksum_of(texts if is_ordered else sorted(texts))

    def _elements(self, array: Any) -> object:
        if getattr(array, "filename", None) and array.mode != "c":
            return None  # the values are those of the file
        if array.nbytes > self._bytes_left:
            raise _TooLarge
        flat = array.__array__().ravel("K")
        return self._members(flat.tolist(), 0) if flat.dtype.hasobject else self._bytes(
            flat.view("u1"))

    def _bytes(self, data: Any) -> str:
        self._spend(len(data))
        return f"{len(data)}:{zlib.crc32(data)}"

    def _spend(self, size: int) -> None:
        self._bytes_left -= size
        if self._bytes_left < 0:
            raise _TooLarge


def _checksum_of(texts: list[str]) -> int:
    return zlib.crc32(",".join(texts).encode(errors="replace"))


def _parts_of(value: Any) -> Any:
    """Returns the parts of code and of settings, and None for an object of another kind."""
    kind = type(value)
    package = kind.__module__.partition(".")[0]
    if kind is FunctionType:
        is_own = is_users(sys.modules.get(value.__globals__.get("__name__", "")))
        own = (value.__code__, value.__defaults__, value.__kwdefaults__, _cells_of(value))
        return own if is_own else (), vars(value)
    if kind is CodeType:
        return value.co_code, value.co_names, value.co_consts
    if kind in (MethodType, BuiltinFunctionType):
        return getattr(value, "__func__", value.__name__), value.__self__
    if kind is MappingProxyType:
        return dict(value)
    if (inner := _inner_of(value)) is not None:
        return inner, getattr(value, "args", ()), getattr(value, "keywords", ())
    if (state := state_of(value)) is not None:
        if not is_users(sys.modules.get(kind.__module__)):
            state = _without_caches(kind, state)
        return kind, {name: each for name, each in state.items()
                      if name[:2] != "__" or name == "__pydantic_extra__"}
    if package == "pandas" and kind.__name__ == "DataFrame":  # a mere read may merge its blocks
        return value.columns, value.index, value.attrs, [each.array for _, each in value.items()]
    return str(value) if package in _PRINTABLE else None


def _reduced(value: Any) -> Any:
    """Returns the parts that pickle would write, without the caches."""
    kind: Any = type(value)
    try:
        if callable(value) and (hasattr(kind, "__wrapped__")
                                or "__wrapped__" in _attributes_of(value)):
            return value.__wrapped__  # a decorator, such as a compiler, has records of its process
        reduce = copyreg.dispatch_table.get(kind)
        parts = reduce(value) if reduce else kind.__reduce_ex__(value, 4)
    except Exception:
        raise _Unreadable from None
    if isinstance(parts, str):
        return parts
    arguments, state, items, pairs = (*parts, None, None, None)[1:5]
    if type(state) is dict:
        state = _without_caches(kind, state)
    return arguments, state, items and list(items), pairs and dict(pairs)


def _without_caches(kind: type, state: dict[Any, Any]) -> dict[Any, Any]:
    """A cached property stores its value under its own name."""
    return {name: each for name, each in state.items() if type(name) is not str or not (
        _RECORD.match(name) or name in _cached_properties(kind))}


@functools.lru_cache(maxsize=256)
def _cached_properties(kind: type) -> set[str]:
    return {name for base in kind.__mro__ for name, each in vars(base).items()
            if "cache" in type(each).__name__.lower() and hasattr(type(each), "__get__")}


def _array_of(value: Any) -> Any:
    kind = type(value)
    if kind.__module__ == "numpy" and hasattr(kind, "flat"):
        return value
    if kind.__module__.startswith("torch") and hasattr(kind, "data_ptr") and hasattr(kind, "numpy"):
        with contextlib.suppress(Exception):  # the pickle of a tensor has its address
            tensor = value.detach().cpu().to_dense()
            return (tensor.float() if "bfloat" in str(tensor.dtype) else tensor).numpy()
    return None


def _inner_of(value: Any) -> Any:
    """Returns the function inside a method, a property, a cache or a partial, or else None."""
    if type(value).__module__ in ("builtins", "functools") and not isinstance(
            value, (type, ModuleType)):
        for name in _WRAPPED:
            if (inner := getattr(value, name, None)) is not None:
                return inner
    return None


def _attributes_of(value: Any) -> dict[str, Any]:
    """Does not run the code of a proxy."""
    found = {}
    with contextlib.suppress(AttributeError, TypeError):
        found.update(object.__getattribute__(value, "__dict__"))
    for base in type(value).__mro__:
        for name, slot in vars(base).items() if vars(base).get("__slots__") else ():
            if type(slot) is MemberDescriptorType:
                with contextlib.suppress(AttributeError):
                    found[name] = slot.__get__(value)
    return found


def _cells_of(function: FunctionType) -> list[Any]:
    contents = []
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):  # the variable has no value yet
            contents.append(cell.cell_contents)
    return contents
