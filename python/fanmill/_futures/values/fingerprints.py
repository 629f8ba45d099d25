"""Gives a variable of a module a checksum that is equal in two processes with equal values."""
from __future__ import annotations

import contextlib
import itertools
import marshal
import os
import pickle
import sys
import zlib
from types import BuiltinFunctionType, CodeType, FunctionType, MappingProxyType, ModuleType
from typing import Any

from .modules import is_users

# Equal source gives equal code only to equal compilers.
COMPILER = f"{sys.version_info[:3]} {sys.flags.optimize}"

LARGE_COUNT_MAX = 1_000_000  # of the members of a container whose content counts

_PARTS_MAX = 10_000
_DEPTH_MAX = 20
_BYTES_MAX = 64 << 20
_ATOMS = (int, float, complex, bool, type(None), range, slice)
_PRINTABLE = ("pathlib", "datetime", "decimal", "fractions", "re", "uuid")
# Dataclasses, the models of Pydantic and the estimators of scikit-learn have one of these.
_MARKS_OF_SETTINGS = ("__dataclass_fields__", "__pydantic_fields__", "get_params")
_NAMESPACES = ("SimpleNamespace", "Namespace")
_WRAPPED = ("__func__", "fget", "__wrapped__", "func")


def fingerprint(value: Any, module: ModuleType) -> tuple[int, bool]:
    """Returns the checksum, and whether it covers the whole value."""
    reader = _Reader(module)
    try:
        text = reader.text(value, 0)
    except Exception:  # for example, another thread changes the value
        return 0, False
    return zlib.crc32(text.encode(errors="replace")), reader.is_whole


def plain_checksum(value: Any, bytes_max: int = _BYTES_MAX,
                   is_tree: bool = False) -> tuple[int, int] | None:
    """Returns the checksum and the size of atoms in built-in containers, and otherwise None.

    With `is_tree`, each reference to a container counts, and a cycle gives None.
    """
    target = _Checksum(bytes_max)
    pickler = _PlainPickler(target, 5)
    pickler.fast = is_tree
    try:
        pickler.dump(value)
    except (ValueError, RuntimeError):
        return None
    return target.checksum, target.size


def is_code(value: Any) -> bool:
    return type(value) is FunctionType or inner_of(value) is not None


def has_state(value: Any) -> bool:
    """Returns False for a function that only an assignment can change."""
    return type(value) is not FunctionType or bool(
        value.__closure__ or vars(value) or value.__defaults__ or value.__kwdefaults__)


def cells_of(function: FunctionType) -> list[Any]:
    contents = []
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):  # the variable has no value yet
            contents.append(cell.cell_contents)
    return contents


def inner_of(value: Any) -> Any:
    """Returns the function inside a method, a property, a cache or a partial, or else None."""
    if type(value).__module__ in ("builtins", "functools") and not isinstance(
            value, (type, ModuleType)):
        for name in _WRAPPED:
            if (inner := getattr(value, name, None)) is not None:
                return inner
    return None


def state_of(value: Any) -> dict[str, Any] | None:
    """Returns the attributes of an object that only holds settings, or that has a user's class."""
    kind = type(value)
    if kind.__module__ == "configparser" and hasattr(kind, "sections"):
        return {"defaults": dict(value.defaults()), "sections": value._sections}
    if kind.__name__ in _NAMESPACES or any(hasattr(kind, mark) for mark in _MARKS_OF_SETTINGS) or (
            is_users(sys.modules.get(kind.__module__)) and not issubclass(kind, type)):
        if kind.__dictoffset__:
            return dict(object.__getattribute__(value, "__dict__"))
        return {name: getattr(value, name, None) for name in getattr(kind, "__slots__", ())}
    return None


class _Checksum:
    checksum = size = 0

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max

    def write(self, data: bytes) -> None:
        self.size += len(data)
        if self.size > self._bytes_max:
            raise ValueError("the value is too large")
        self.checksum = zlib.crc32(data, self.checksum)


class _PlainPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        raise ValueError("the value is not plain")


class _Reader:
    def __init__(self, module: ModuleType) -> None:
        self.is_whole = True
        self._functions: list[int] = []  # the ids of those that are being read
        self._left, self._bytes_left = _PARTS_MAX, _BYTES_MAX
        # Paths beside the module differ on a host that has received the module as a copy.
        root = os.path.dirname(module.__file__ or "")
        for _ in range(module.__name__.count(".") + ("__path__" in vars(module))):
            root = os.path.dirname(root)
        self._root = root if len(root) > 1 else "\0"

    def text(self, value: Any, depth: int) -> str:
        kind = type(value)
        self._left -= 1
        if kind in _ATOMS:
            return hex(value) if kind is int else repr(value)
        if issubclass(kind, str):
            return ascii(str.replace(self._cut(value), self._root, ""))
        if issubclass(kind, (bytes, bytearray)):
            return f"{len(value)}:{zlib.crc32(self._cut(value))}"
        if issubclass(kind, (type, ModuleType, BuiltinFunctionType)):
            return str(value.__name__)
        if depth < _DEPTH_MAX and self._left > 0 and (parts := self._parts(value, depth + 1)):
            return f"{kind.__name__}({parts})"
        self.is_whole = False
        return kind.__name__

    def _parts(self, value: Any, depth: int) -> str:
        """Returns "" for an object whose content is unknown."""
        kind = type(value)
        package = kind.__module__.partition(".")[0]
        if issubclass(kind, (list, tuple, dict, set, frozenset)):
            return f"{len(value)},{self._members(value, depth)}"
        if kind is MappingProxyType:
            return self.text(dict(value), depth)
        if kind is FunctionType:
            if id(value) in self._functions:
                return "again"
            self._functions.append(id(value))
            is_own = is_users(sys.modules.get(value.__globals__.get("__name__", "")))
            own = (value.__code__, value.__defaults__, value.__kwdefaults__, cells_of(value))
            text = self.text((own if is_own else (), vars(value)), depth)
            self._functions.pop()
            return text
        if kind is CodeType:
            return self.text((value.co_code, value.co_names, value.co_consts), depth)
        if (inner := inner_of(value)) is not None:
            return self.text((inner, getattr(value, "args", ()), getattr(value, "keywords", ())),
                             depth)
        if (state := state_of(value)) is not None:
            return self.text({key: each for key, each in state.items() if key[:2] != "__"}, depth)
        if package == "numpy" and hasattr(value, "flat") and not value.dtype.hasobject:
            self.is_whole &= value.nbytes <= self._bytes_left
            read = value if value.nbytes <= self._bytes_left else value.flat[:_PARTS_MAX]
            return f"{value.shape}{self.text(read.tobytes(), depth)}"
        if package == "pandas" and hasattr(value, "to_csv"):
            self.is_whole = False
            return f"{value.shape}{value.iloc[:20].to_csv()}"
        return self.text(str(value), depth) if package in _PRINTABLE else ""

    def _members(self, container: Any, depth: int) -> object:
        """The order of a dict or a set does not count, because it may depend on hashes."""
        is_ordered = isinstance(container, (list, tuple))
        members = container.items() if isinstance(container, dict) else container
        if len(container) <= self._left // 3:
            texts = map(self.text, members, itertools.repeat(depth))
            return ",".join(texts if is_ordered else sorted(texts))
        if len(container) <= LARGE_COUNT_MAX:
            listed = list(members)
            found = plain_checksum(listed, self._bytes_left, is_tree=True)
            if found:
                self._bytes_left -= found[1]
                return found[0] if is_ordered else sum(
                    map(zlib.crc32, map(marshal.dumps, listed, itertools.repeat(2))))
            self._left -= _PARTS_MAX // 4  # a failure may have taken long
        self.is_whole = False
        return None

    def _cut(self, sequence: Any) -> Any:
        read = sequence[:max(self._bytes_left, _PARTS_MAX)]
        self.is_whole &= len(read) == len(sequence)
        self._bytes_left = max(0, self._bytes_left - len(read))
        return read
