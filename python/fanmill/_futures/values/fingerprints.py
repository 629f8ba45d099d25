"""Gives a variable of a module a checksum that is equal in two processes with equal values."""
from __future__ import annotations

import collections
import itertools
import marshal
import os
import pickle
import sys
import zlib
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from .handles import settings_of
from .modules import is_of_script
from .parts import (Attributes, Unreadable, arrays_of, attributes_of, has_settings, is_own,
                    parts_of, reduced)
from .streams import is_generator, is_sampler

# A large container of plain data is one part, and so is an array. A value with more parts counts by
# its pickle, which is quicker, but may differ for equal values. It then travels without need.
_PARTS_MAX = 50_000
_MEMBERS_PER_PART, _BYTES_PER_PART = 16, 4096  # these take as long to read
_PICKLED_BYTES_PER_PART = 32
_SINGLY_MAX = 3000  # parts of a value that the reader takes singly, although they are plain
_DEPTH_MAX = 30  # of the recursion; deeper parts wait in a list
_MEMBER_BYTES_MAX = 1024  # on average, in a container that counts as one part
_SLICE_COUNT = 4096
_COPY_BYTES = 4 << 20  # of an array whose elements are not in order
_SMALL_BYTES = 2048
_SMALL_OBJECTS = 8
_ATOMS = (int, float, complex, bool, type(None), range, slice)
_CONTAINERS = (list, tuple, dict, set, frozenset, collections.deque)


class Fingerprint(NamedTuple):
    checksum: int | None  # None: the reader has failed
    is_whole: bool  # False: it has a part that belongs to its process, such as a lock
    code: list[Any]  # its functions, classes and modules
    generators: list[Any]
    has_script: bool  # it has code of the script, whose globals count as its parts
    parts: int
    work: int  # its parts, and as many more as its arrays and large containers are worth


Owners = dict[int, Fingerprint]  # of the objects of methods, by their ids


def fingerprint(value: Any, owners: Owners | None = None,
                work_max: int | None = None) -> Fingerprint:
    """The checksum is None if the value needs more work than that.

    A module may export hundreds of methods of one object, so readings at one time share `owners`.
    """
    if type(value) is MethodType and is_own(type(value.__self__)):
        owners, key = {} if owners is None else owners, id(value.__self__)
        owner = owners.get(key) or owners.setdefault(
            key, fingerprint(value.__self__, None, work_max))
        own = fingerprint((value.__func__, owner.checksum), None, work_max)
        return own._replace(checksum=owner.checksum and own.checksum, code=own.code + owner.code,
                            generators=owner.generators, has_script=owner.has_script)
    reader = _Reader(work_max)
    checksum: int | None = None
    try:
        checksum = reader.checksum(value)
    except _TooLarge:
        if work_max is None:
            checksum = _WholePickler().run(value, reader)
    except Exception:  # another thread changes it
        pass
    work = reader.parts + reader.size // _BYTES_PER_PART
    return Fingerprint(checksum, reader.is_whole, reader.code, reader.generators, reader.has_script,
                       reader.parts, work)


def plain_checksum(value: Any) -> int | None:
    """Reads atoms in built-in containers quickly, but only for a comparison in this process."""
    found = _PlainPickler(sys.maxsize).run(value)
    return found and found[0]


def small_checksum(value: Any) -> tuple[int, bool] | None:
    """Likewise reads a small value of plain data, arrays and settings.

    Any other part counts by its identity, and then the second member is False.
    """
    pickler = _SmallPickler(_SMALL_BYTES)
    found = pickler.run(value)
    return found and (found[0], pickler.is_whole)


class _TooLarge(Exception):
    pass


class _Checksum:
    checksum = size = 0

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max

    def write(self, data: Any) -> None:
        self.size += memoryview(data).nbytes
        if self.size > self._bytes_max:
            raise ValueError("the value is refused")
        self.checksum = zlib.crc32(data, self.checksum)


class _PlainPickler(pickle.Pickler):
    def __init__(self, bytes_max: int) -> None:
        self._target = _Checksum(bytes_max)
        super().__init__(self._target, 5)

    def run(self, value: Any) -> tuple[int, int] | None:
        """Returns the checksum and the size, or None if it refuses the value."""
        try:
            self.dump(value)
        except (ValueError, RuntimeError):
            return None
        return self._target.checksum, self._target.size

    def reducer_override(self, value: Any) -> Any:
        raise ValueError("the value is not plain")


class _WholePickler(pickle.Pickler):
    """Its pickle is never loaded, so it takes any value apart."""

    def __init__(self) -> None:
        self._target = _Checksum(sys.maxsize)
        super().__init__(self._target, 5,
                         buffer_callback=lambda each: self._target.write(each.raw()))

    def run(self, value: Any, reader: _Reader) -> int | None:
        self._reader = reader
        try:
            self.dump(value)
        except Exception:
            return None
        reader.size += self._target.size * _BYTES_PER_PART // _PICKLED_BYTES_PER_PART
        return self._target.checksum

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if value is int:
            return NotImplemented
        if issubclass(kind, (type, ModuleType, FunctionType)):
            self._reader.code.append(value)
            return int, (value.__name__,), parts_of(value) if kind is FunctionType else None
        if is_generator(kind):
            self._reader.generators.append(value)
            if not is_sampler(kind):
                return int, (kind,)
        if is_own(kind) and has_settings(kind):
            return int, (kind,), dict(attributes_of(value))
        try:
            parts = reduced(value)
        except Unreadable:
            self._reader.is_whole, parts = False, None
        return int, (kind,), parts


class _SmallPickler(_PlainPickler):
    is_whole = True
    _count = 0

    def reducer_override(self, value: Any) -> Any:
        if value is int:
            return NotImplemented
        kind, self._count = type(value), self._count + 1
        if self._count > _SMALL_OBJECTS:
            raise ValueError("the value is too large")
        if kind.__name__ == "ndarray" and value.nbytes <= _SMALL_BYTES:
            self.is_whole &= not value.dtype.hasobject
            return int, (value.tobytes(), value.shape)
        if has_settings(kind):
            return int, (id(kind),), dict(attributes_of(value))
        self.is_whole = False
        return int, (id(value),)


class _Reader:
    """`singly` is the number of parts that a value may have before the quick way reads it.

    Only single parts are independent of the order of their inner sets.
    """

    def __init__(self, work_max: int | None) -> None:
        self.is_whole, self.has_script = True, False
        self.code: list[Any] = []
        self.generators: list[Any] = []
        self.parts = self.size = 0
        self._parts_max = min(_PARTS_MAX, work_max or _PARTS_MAX)
        self._bytes_max = work_max * _BYTES_PER_PART if work_max else sys.maxsize
        self._texts: dict[int, tuple[str, Any]] = {}  # by id; the entry keeps the id in use
        self._deep: list[Any] = []
        self._depth = 0
        self._is_in_library = False

    def checksum(self, value: Any) -> int:
        texts = [self._text(value, _SINGLY_MAX)]
        while self._deep:
            texts.append(self._text(self._deep.pop(), 0))
        return _checksum_of(texts)

    def _text(self, value: Any, singly: int) -> str:
        kind = type(value)
        self.parts += 1
        if self.parts > self._parts_max:
            raise _TooLarge
        if kind in _ATOMS:
            return hex(value) if kind is int else repr(value)
        if issubclass(kind, str):
            return self._bytes(str.encode(value, errors="surrogatepass"))
        if issubclass(kind, (bytes, bytearray)):
            return "b" + self._bytes(value)
        if issubclass(kind, ModuleType) or issubclass(kind, type) and not is_of_script(value):
            self.code.append(value)
            return _name_of(value)
        if known := self._texts.get(id(value)):
            return known[0]
        if not self._is_in_library and (
                value is os.environ or value is sys.stdout or value is sys.stderr):
            return "of the process"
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
        if kind in (list, tuple, dict, set, frozenset, Attributes):
            return self._members(value, singly)
        if issubclass(kind, _CONTAINERS):
            rest = (is_own(kind) and (kind, attributes_of(value)),
                    isinstance(value, collections.deque) and value.maxlen,
                    isinstance(value, collections.defaultdict) and value.default_factory)
            return self._members(value, singly), self._text(rest, singly)
        if issubclass(kind, type):
            self.has_script = True
            return value.__name__, self._text((value.__bases__, Attributes(
                (name, each) for name, each in vars(value).items()
                if name[:1] != "_" or type(each) is FunctionType)), singly)
        if kind is FunctionType:
            self.code.append(value)
            self.has_script |= is_of_script(value)
        elif is_generator(kind):  # The calls derive their numbers from its state (rounds.py).
            self.generators.append(value)
            if not is_sampler(kind):
                return None
        if arrays := arrays_of(value):
            return [(each.shape, str(each.dtype), self._elements(each)) for each in arrays]
        if (parts := parts_of(value)) is not None:
            return self._text(parts, singly)
        return self._of_library(value, singly)

    def _of_library(self, value: Any, singly: int) -> object:
        """An object that pickle refuses, such as a connection, counts by its public settings."""
        if self._is_in_library:
            return self._text(reduced(value), singly)
        self._is_in_library, deep_count = True, len(self._deep)
        try:
            return self._text(reduced(value), singly)
        except Unreadable:
            self.is_whole = False
            del self._deep[deep_count:]
        finally:
            self._is_in_library = False
        return self._text(Attributes(settings_of(value, attributes_of(value))), singly)

    def _members(self, container: Any, singly: int) -> int:
        """A library may fill a dict in the order of a set, so that order does not count."""
        kind, count = type(container), len(container)
        is_ordered = not issubclass(kind, (set, frozenset, Attributes)) and not (
            kind is dict and self._is_in_library)
        members = container
        if issubclass(kind, collections.OrderedDict):
            members = collections.OrderedDict.items(container)
        elif issubclass(kind, dict):  # the method of a subclass may load values
            members = dict.items(container)
        if count > singly and (checksum := self._plain(list(members), is_ordered)) is not None:
            return checksum
        texts = list(map(self._text, members, itertools.repeat(singly // (count or 1))))
        return _checksum_of(texts if is_ordered else sorted(texts))

    def _plain(self, members: list[Any], is_ordered: bool) -> int | None:
        """The quick way reads plain data, and a list of equal records with plain attributes."""
        self._spend(len(members) * _BYTES_PER_PART // _MEMBERS_PER_PART)
        kind = type(members[0])
        if len(members) > _SINGLY_MAX and is_own(kind) and has_settings(kind) and (
                set(map(type, members)) == {kind}):
            self.code.append(kind)
            members = [(kind.__name__, dict(attributes_of(each))) for each in members]
        pickler = _PlainPickler(len(members) * _MEMBER_BYTES_MAX)
        pickler.fast = True  # it refuses a cycle, on which marshal may not end
        if not (found := pickler.run(members)):
            return None
        self._spend(found[1])
        slices = ((at, members[at:at + _SLICE_COUNT])
                  for at in range(0, len(members), _SLICE_COUNT))
        return sum(map(zlib.crc32, map(marshal.dumps, slices if is_ordered else members,
                                       itertools.repeat(2))))

    def _elements(self, array: Any) -> object:
        """Leaves out the padding of records and of long doubles."""
        if getattr(array, "filename", None) and array.mode != "c":
            return str(array.filename), array.offset  # the values are those of the file
        array = array.__array__()
        if 0 in array.strides:  # A broadcast repeats its elements.
            array = array[tuple(slice(None if each else 1) for each in array.strides)]
        if array.dtype.names:
            return [self._elements(array[name]) for name in array.dtype.names]
        self._spend(array.nbytes)
        if array.dtype.hasobject:
            return self._members(array.ravel().tolist(), 0)
        checksum, rows = 0, array if array.ndim else array.reshape(1)
        step = _COPY_BYTES * len(rows) // (array.nbytes or 1) + 1
        for at in range(0, len(rows) if array.nbytes else 0, step):
            part = rows[at:at + step].ravel()
            checksum = zlib.crc32((part.astype(complex) if part.dtype.char in "gG" else part).view(
                "u1"), checksum)
        return checksum

    def _bytes(self, data: Any) -> str:
        self._spend(len(data))
        return f"{len(data)}:{zlib.crc32(data)}"

    def _spend(self, size: int) -> None:
        self.size += size
        if self.size > self._bytes_max:
            raise _TooLarge


def _name_of(value: Any) -> str:
    """A script has another name in each process."""
    if isinstance(value, ModuleType):
        return value.__name__
    home = "" if value.__module__ in ("__main__", "__fanmill_main__") else value.__module__
    return f"{home}.{value.__qualname__}"


def _checksum_of(texts: list[str]) -> int:
    return zlib.crc32(",".join(texts).encode(errors="replace"))
