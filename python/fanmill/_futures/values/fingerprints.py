"""Gives a variable of a module a checksum that is equal in two processes with equal values."""
from __future__ import annotations

import argparse
import contextlib
import itertools
import marshal
import os
import sys
import zlib
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType, SimpleNamespace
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
_WRAPPED = ("__func__", "fget", "__wrapped__", "func")


def fingerprint(value: Any, module: ModuleType) -> tuple[int, bool]:
    """Returns the checksum, and whether it covers the whole value."""
    reader = _Reader(module)
    try:
        text = reader.text(value, 0)
    except Exception:  # for example, another thread changes the value
        return 0, False
    return zlib.crc32(text.encode(errors="replace")), reader.is_whole


def is_code(value: Any) -> bool:
    return type(value) is FunctionType or inner_of(value) is not None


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
    if kind in (SimpleNamespace, argparse.Namespace) or (
            is_users(sys.modules.get(kind.__module__)) and not issubclass(kind, type)):
        if kind.__dictoffset__:
            return dict(object.__getattribute__(value, "__dict__"))
        return {name: getattr(value, name, None) for name in getattr(kind, "__slots__", ())}
    return None


class _Reader:
    def __init__(self, module: ModuleType) -> None:
        self.is_whole = True
        self._left = _PARTS_MAX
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
            return ascii(str.replace(self._cut(value, _BYTES_MAX), self._root, ""))
        if issubclass(kind, (bytes, bytearray)):
            return f"{len(value)}:{zlib.crc32(self._cut(value, _BYTES_MAX))}"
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
        if kind is FunctionType:
            return self.text((value.__code__, value.__defaults__, value.__kwdefaults__), depth)
        if kind is CodeType:
            return self.text((value.co_code, value.co_names, value.co_consts), depth)
        if (inner := inner_of(value)) is not None:
            return self.text((inner, getattr(value, "args", ()), getattr(value, "keywords", ())),
                             depth)
        if (state := state_of(value)) is not None:
            return self.text({key: each for key, each in state.items() if key[:2] != "__"}, depth)
        if package == "numpy" and hasattr(value, "flat") and not value.dtype.hasobject:
            self.is_whole &= value.nbytes <= _BYTES_MAX
            read = value if value.nbytes <= _BYTES_MAX else value.flat[:_PARTS_MAX]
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
            return list(texts) if is_ordered else sorted(texts)
        if len(container) <= LARGE_COUNT_MAX:
            with contextlib.suppress(ValueError):  # marshal takes only plain data
                return sum(map(zlib.crc32, map(marshal.dumps, [list(members)] if is_ordered
                                               else members, itertools.repeat(2))))
        self.is_whole = False
        return None

    def _cut(self, sequence: Any, most: int) -> Any:
        self.is_whole &= len(sequence) <= most
        return sequence[:most]
