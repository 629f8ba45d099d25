"""Sends the values that stand for a file of one machine: mapped arrays, and Dask's shuffles."""
from __future__ import annotations

import contextlib
import functools
import mmap
import os
import sys
import weakref
from typing import Any, NamedTuple

from ..._errors import Error

Place = tuple[str, int, int]  # the machine, the device and the inode

_ORIGIN = "_fanmill_origin"

is_tool = False
has_frozen_copy = False  # this process has received a read-only copy of a mapped array


class _Mapping(NamedTuple):
    address: int
    offset: int  # in the file
    is_shared: bool
    path: str
    place: Place | None


_mappings: weakref.WeakKeyDictionary[mmap.mmap, _Mapping] = weakref.WeakKeyDictionary()


def place_of(path: str) -> Place | None:
    """Returns a value that is equal in two processes only if the path is the same file for both."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return this_machine(), status.st_dev, status.st_ino


def reduce_array(array: Any, needs_copy: bool) -> Any:
    """Returns the recipe for an array that maps a file, or NotImplemented for any other array."""
    base = array.base
    while base is not None and type(base) is not mmap.mmap:
        base = base.obj if type(base) is memoryview else getattr(base, "base", None)
    if base is None or not array.size or array.dtype.hasobject:
        return NotImplemented
    address = array.__array_interface__["data"][0]
    if (mapping := _mappings.get(base)) is None:
        mapping = _mappings[base] = _find_mapping(address)
    if not mapping.is_shared:
        return NotImplemented
    place = mapping.place if mapping.place == place_of(mapping.path) else None
    numpy = sys.modules["numpy"]
    # The receiver cannot write to the copy, and the pickle of a plain array is faster.
    copy = None if place and not needs_copy else numpy.ascontiguousarray(array).view(numpy.ndarray)
    layout = array.shape, array.dtype, mapping.offset + address - mapping.address, array.strides
    return _load_array, (type(array), mapping.path, place, layout, array.flags.writeable,
                         None if copy is None else copy.reshape(array.shape).copy())


def reduce_partd(store: Any) -> Any:
    """The store keeps the place of its first sender, also on its way through the client."""
    origin = vars(store).setdefault(_ORIGIN, place_of(os.path.dirname(store.path)))
    return _load_partd, (type(store), store.__getstate__(), origin)


@functools.cache
def this_machine() -> str:
    with contextlib.suppress(OSError), open("/proc/sys/kernel/random/boot_id") as file:
        return file.read()
    import socket
    return socket.gethostname()


def _find_mapping(address: int) -> _Mapping:
    """Asks the kernel, because the file may have been renamed or deleted since it was mapped."""
    with contextlib.suppress(OSError), open("/proc/self/maps", "rb") as lines:
        for line in lines:
            span, rights, offset, _, _, *name = line.rstrip(b"\n").split(None, 5)
            begin, end = (int(each, 16) for each in span.split(b"-"))
            if begin <= address < end:
                path = os.fsdecode(b"".join(name))
                return _Mapping(begin, int(offset, 16), rights.endswith(b"s"), path, place_of(path))
    return _Mapping(0, 0, True, "", None)


def _load_array(kind: Any, path: str, place: Place | None, layout: tuple[Any, ...],
                is_writable: bool, copy: Any) -> Any:
    global has_frozen_copy
    if not place or place != place_of(path):
        if copy is None:
            raise FileNotFoundError(f"the program has deleted or replaced {path}, which an array "
                                    "of the call maps; keep the file until the call has ended")
        has_frozen_copy |= is_writable
        copy.flags.writeable = False
        return copy
    shape, dtype, offset, strides = layout
    with open(path, "r+b" if is_writable else "rb") as file:
        memory = mmap.mmap(file.fileno(), 0,
                           access=mmap.ACCESS_WRITE if is_writable else mmap.ACCESS_READ)
    array = sys.modules["numpy"].ndarray.__new__(kind, shape, dtype, memory, offset, strides)
    if kind.__name__ == "memmap":
        vars(array).update(_mmap=memory, filename=path, offset=offset,
                           mode="r+" if is_writable else "r")
    return array


def _load_partd(kind: Any, state: dict[str, Any], origin: Place | None) -> Any:
    if is_tool and origin != place_of(os.path.dirname(state["path"])):
        raise Error(f"Dask shuffles through {state['path']}, and {os.uname().nodename} does not "
                    "share that folder, so rows would get lost. Use the shuffle method \"tasks\": "
                    "dask.config.set({\"dataframe.shuffle.method\": \"tasks\"}), or "
                    "shuffle=\"tasks\" for a bag or an older Dask")
    store = kind.__new__(kind)
    store.__setstate__(state)
    setattr(store, _ORIGIN, origin)
    return store
