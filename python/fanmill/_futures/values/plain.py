"""Pickles the small plain values that the program has assigned to variables of its modules."""
from __future__ import annotations

import io
import pickle
import sys
from typing import Any

from .local_files import place_of
from .modules import NAMED, Key

# Each value stands behind the key of its first variable, because imports give it further names.
Assignments = dict[Key, tuple[Key, bytes]]

_BYTES_MAX = 16 << 10
_PACKAGES = ("pathlib", "datetime", "decimal", "fractions")
_KINDS = ("builtins.complex", "builtins.range", "argparse.Namespace", "types.SimpleNamespace")


def dump(value: Any, bytes_max: int = _BYTES_MAX) -> bytes | None:
    """Returns None for a large value, and for one with an object that may belong to its process."""
    pickler = _Pickler(file := _SmallFile(), 5)
    pickler.fast = True  # equal values then give equal bytes
    file.room = bytes_max
    try:
        pickler.dump(value)
    except Exception:
        return None
    return file.getvalue()


def is_atom(pickled: bytes) -> bool:
    return isinstance(pickle.loads(pickled), (int, float, str, bytes, type(None)))


def for_this_host(pickled: bytes) -> bytes:
    """Returns a pickle that no other host loads. A stopwatch has another zero there."""
    return pickle.dumps(_OfHost(pickled))


class _OfHost(bytes):
    def __reduce__(self) -> tuple[Any, ...]:
        return _load_at, (place_of("/"), bytes(self))


def _load_at(place: object, pickled: bytes) -> Any:
    if place != place_of("/"):
        raise ValueError("the value belongs to another host")
    return pickle.loads(pickled)


class _SmallFile(io.BytesIO):
    room = 0

    def write(self, data: Any) -> int:
        if self.tell() + len(data) > self.room:
            raise ValueError("the value is too large")
        return super().write(data)


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        kind = value if issubclass(type(value), NAMED) else type(value)
        package = kind.__module__.partition(".")[0]
        is_number = package == "numpy" and (  # or a part of a number's pickle
            kind is value or any(each.__name__ in ("generic", "dtype") for each in kind.__mro__))
        if is_number or package in _PACKAGES or f"{package}.{kind.__name__}" in _KINDS:
            return NotImplemented
        raise ValueError("the value is not plain")


if sys.platform == "win32":
    from ..._system import pickling_for_hosts
    _Pickler = pickling_for_hosts(_Pickler)
