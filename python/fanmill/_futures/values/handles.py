"""Compares the objects that belong to one process, such as a connection or a loaded library."""
from __future__ import annotations

import collections
import functools
from typing import Any

_SETTINGS = (int, float, complex, type(None), range, slice, str, bytes, list, tuple, dict, set,
             frozenset, collections.deque)
_OF_PROCESS = ("pid", "returncode")
# pickle would copy the address or the descriptor of these classes.
_LIBRARY, _FOREIGN = "ctypes.CDLL", "cffi.api.FFILibrary"
_COPIED = {_LIBRARY, _FOREIGN, "ctypes.LibraryLoader", "multiprocessing.connection._ConnectionBase"}
_FUNCTION = "_ctypes.CFuncPtr"


def is_handle(kind: type) -> bool:
    """Returns True if a copy would be invalid in another process, although pickle may write it."""
    return not _COPIED.isdisjoint(_bases_of(kind))


def settings_of(value: Any, attributes: dict[str, Any]) -> dict[str, Any]:
    """Returns the parts that are equal after each import, unless the program has changed them."""
    kind: Any = type(value)
    bases = _bases_of(kind)
    if _FUNCTION in bases:
        return {"name": attributes.get("__name__"), "signature": _signature_of(value)}
    if _LIBRARY in bases:  # It stores each function at its first use.
        return {"_name": value._name, **{
            name: each for name, each in attributes.items() if isinstance(each, value._FuncPtr)
            and _signature_of(each) != (value._func_restype_, None, None)}}
    return {name: each for name, each in attributes.items() if _FOREIGN not in bases
            and name[:1] != "_" and name not in _OF_PROCESS and issubclass(type(each), _SETTINGS)}


def _signature_of(function: Any) -> tuple[Any, ...]:
    return function.restype, function.argtypes, function.errcheck


@functools.lru_cache(maxsize=256)
def _bases_of(kind: type) -> frozenset[str]:
    return frozenset(f"{base.__module__}.{base.__name__}" for base in kind.__mro__)
