"""Detects whether a call or an initializer has changed an object."""
from __future__ import annotations

import ctypes
import mmap
import pickle
import zlib
from types import FunctionType, SimpleNamespace
from typing import Any, Iterable

import cloudpickle

from ..values import local_files, lossy
from ..values.modules import home_of

_PAGE_ENTRY_BYTES = 8
# The last byte of an entry of /proc/self/pagemap: 0x80 present, 0x40 swapped, 0x20 of a file.
_UNWRITTEN = bytes(flags for flags in range(256) if flags & 0x20 or not flags & 0xC0)


def mark_of(value: Any, ignored: Iterable[Any] = (), mapped: Iterable[mmap.mmap] = (),
            has_code: bool = True) -> object:
    """Returns a value that stays equal until `value` changes outside of the `ignored` objects.

    The mark only asks the kernel about the private mappings in `mapped`, and does not read them.
    Without `has_code`, it leaves out the state of functions and classes.
    """
    try:
        return _Marker(ignored, mapped, has_code).run(value)
    except Exception:  # it has gained a part that does not pickle
        return object()


class _Marker(cloudpickle.CloudPickler):  # type: ignore[misc]
    """Its pickle is never loaded."""

    def __init__(self, ignored: Iterable[Any], mapped: Iterable[mmap.mmap], has_code: bool) -> None:
        self._has_code = has_code
        self._sum = 0
        self._clean = [range(begin := _address_of(each), begin + len(each))
                       for each in mapped if _is_unwritten(each)]
        self._addresses: list[int] = []
        super().__init__(SimpleNamespace(write=self._add), 5, buffer_callback=self._add_buffer)
        self.memo = {id(each): (at, each) for at, each in enumerate(ignored)}

    def run(self, value: Any) -> object:
        try:
            self.dump(value)
            return self._sum, self._addresses
        finally:
            self.clear_memo()

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind.__module__ == "numpy" and kind.__name__ in ("ndarray", "memmap"):
            return local_files.reduce_array(value, needs_copy=False)
        if kind.__name__ in lossy.NAMES:
            return lossy.reduce(value)
        if home_of(value):
            return NotImplemented
        if not self._has_code and issubclass(kind, (type, FunctionType)):
            return str, (value.__qualname__,)
        if issubclass(kind, type):
            return int, (), (value.__bases__, _public(vars(value)))
        if kind is FunctionType:
            return int, (), (id(value.__code__), _public(value.__globals__), value.__closure__,
                             value.__defaults__, value.__kwdefaults__, vars(value))
        if hasattr(kind, "cache_info"):
            return int, (), (value.__wrapped__,)
        return NotImplemented

    def _add(self, data: Any) -> None:
        self._sum = zlib.crc32(data, self._sum)

    def _add_buffer(self, buffer: pickle.PickleBuffer) -> bool:
        view = buffer.raw()
        if len(view) and not view.readonly and any(
                _address_of(view) in each for each in self._clean):
            self._addresses += _address_of(view), len(view)
        else:
            self._add(view)
        return False


def _public(names: Any) -> dict[str, Any]:
    """Leaves out the caches and the records of Python itself."""
    return {name: value for name, value in names.items()
            if not name.endswith("__") and name != "_abc_impl"}


def _address_of(buffer: Any) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer))


def _is_unwritten(memory: mmap.mmap) -> bool:
    """A write replaces a page of the file with a page of the process."""
    size = -(-len(memory) // mmap.PAGESIZE) * _PAGE_ENTRY_BYTES
    try:
        with open("/proc/self/pagemap", "rb", 0) as file:
            file.seek(_address_of(memory) // mmap.PAGESIZE * _PAGE_ENTRY_BYTES)
            entries = file.read(size)
    except OSError:
        return False
    flags = entries[_PAGE_ENTRY_BYTES - 1::_PAGE_ENTRY_BYTES]
    return len(entries) == size and not flags.translate(None, _UNWRITTEN)
