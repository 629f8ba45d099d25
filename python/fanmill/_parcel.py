"""Prepares bytes and files for the sink's store (R176, R179).

It compresses only Python source files, because each host of an Executor fetches this package.
"""
from __future__ import annotations

import dataclasses
import itertools
import os
import stat
from typing import Any, Iterator, Mapping, Union

from . import fanmill_pb2 as pb
from ._errors import Error
from ._pieces import (PIECE_BYTES, OwnFile, Source, matches_name, name_pieces, open_source,
                      read_piece, split_names)
from ._store_wire import Request
from ._system import sent_name
from ._zstd import compress

INLINE_BYTES_MAX = 256

_PIECE_HEAD_BYTES = 44  # the name and the framing of a piece in a put
_FILES_MAX = 100_000


@dataclasses.dataclass(frozen=True)
class Reference:
    """Names bytes in the cluster's store. Equal bytes have equal references."""

    size: int
    name: bytes
    # The pieces that travel with each task that uses the reference. None: the store has them.
    unsent: Parcel | None = dataclasses.field(default=None, compare=False, repr=False)


class ReadOnly(Reference):
    """No task writes to its file, so the slots of a host may share one copy (R184)."""


Data = Union[bytes, bytearray, memoryview, str, "os.PathLike[str]"]  # a str is a path
Files = Mapping[str, Union[Data, Reference]]


@dataclasses.dataclass(frozen=True)
class Item:
    """An item whose task reads each of the files at $FANMILL_FILES/NAME."""

    value: Any
    files: Files


class EmptyFolder(bytes):
    """As the data of a file, it makes an empty folder of that name."""


class Parcel:
    """Bytes and files that are ready for the store. It keeps no file open."""

    def __init__(self, copy_bytes: int = 0) -> None:
        """It copies files of up to `copy_bytes` in all, so that the program may change them."""
        self._copy_bytes = copy_bytes
        self.reads_files = False  # of the program, when it is sent
        self.pieces: dict[bytes, tuple[Source, int, int]] = {}  # the source, offset and size
        self.size = 0  # of the distinct pieces

    def add(self, data: Data) -> pb.Content:
        source = _source_of(data)
        if isinstance(source, str) and self._copy_bytes > os.stat(source).st_size:
            with open_source(source) as file:
                source = file.read()
            self._copy_bytes -= len(source)
        self.reads_files |= isinstance(source, str)
        with open_source(source) as file:
            if len(first := file.read(INLINE_BYTES_MAX + 1)) <= INLINE_BYTES_MAX:
                return pb.Content(size=len(first), name=first)
            size, names = name_pieces(source, file)
        self.add_hashed(source, size, names)
        return pb.Content(size=size, name=self.add(names).name)

    def add_hashed(self, source: Source, size: int, names: bytes) -> None:
        """Adds bytes or a file whose pieces have these names, and does not read them."""
        for name, offset in zip(split_names(names), range(0, size, PIECE_BYTES)):
            if name not in self.pieces:
                self.pieces[name] = source, offset, min(PIECE_BYTES, size - offset)
                self.size += self.pieces[name][2]

    def add_list(self, files: Files) -> pb.Content:
        if not isinstance(files, Mapping) or len(files) > _FILES_MAX:
            raise TypeError(f"files must map at most {_FILES_MAX} names to bytes or paths")
        listed = pb.FileList()
        for name in sorted(files, key=_path_for):
            path, data = _path_for(name), files[name]
            if {b"", b".", b".."} & set(path.split(b"/")) or b"\0" in path:
                raise ValueError(f"invalid file name {name!r} (expected a relative path without "
                                 "'.' and '..')")
            if isinstance(data, Reference) and data.unsent:
                self.pieces.update(data.unsent.pieces)
                self.size += data.unsent.size
            listed.files.add(
                path=path, is_folder=type(data) is EmptyFolder,
                mode=stat.S_IRUSR if isinstance(data, ReadOnly) else 0,
                content=pb.Content(size=data.size, name=data.name)
                if isinstance(data, Reference) else self.add(data),
                is_executable=isinstance(data, (str, os.PathLike)) and bool(
                    os.stat(data).st_mode & stat.S_IXUSR))
        return self.add(listed.SerializeToString())

    def puts(self, names: bytes, unsent: pb.Unsent) -> Iterator[Request]:
        """Only the count of the first put is exact, because the others travel beside it (R188)."""
        unsent.bytes = sum(self.pieces[name][2] for name in split_names(names))
        message = pb.StoreRequest(unsent=unsent)
        message.unsent.is_exact = True
        pieces: list[tuple[bytes, bytes, bool]] = []
        size = 0
        for name, piece in self._read(names):
            if pieces and size + len(piece) > PIECE_BYTES:
                yield Request(message, pieces)
                message, pieces, size = pb.StoreRequest(unsent=unsent), [], 0
            source = self.pieces[name][0]
            frame = compress(piece) if isinstance(source, str) and source.endswith(".py") else None
            pieces.append((name, frame or piece, bool(frame)))
            size += len(piece) + _PIECE_HEAD_BYTES
            unsent.bytes -= len(piece)
        yield Request(message, pieces)

    def _read(self, names: bytes) -> Iterator[tuple[bytes, bytes]]:
        for _, same in itertools.groupby(split_names(names), lambda name: id(self.pieces[name][0])):
            source = self.pieces[(run := [*same])[0]][0]
            may_change = isinstance(source, str) and not isinstance(source, OwnFile)
            with open_source(source) as file:
                for name in run:
                    _, offset, size = self.pieces[name]
                    piece = read_piece(file, offset)
                    if len(piece) != size or may_change and not matches_name(piece, name):
                        raise Error(f"{source!r} has changed while it was being sent; send a copy")
                    yield name, piece


def _path_for(name: str) -> bytes:
    return os.fsencode(sent_name(name))


def _source_of(data: Data) -> Source:
    if isinstance(data, (str, os.PathLike)):
        return os.fsdecode(data)
    return data if isinstance(data, bytes) else memoryview(data).tobytes()
