"""Cuts bytes and files into pieces, and names each piece by its hash (R176)."""
from __future__ import annotations

import contextlib
import hashlib
import io
import itertools
import os
import stat
import threading
import zlib
from typing import BinaryIO, Iterator, Union

PIECE_BYTES = 256 << 10
NAME_BYTES = 32

_SUMMED_MARK = b"fanmill-sum:"
_PIECES_PER_THREAD_MIN = 16
_THREADS_MAX = min(4, os.cpu_count() or 1)

Source = Union[bytes, str]  # a str is a path


class OwnFile(str):
    """The path of a file that Fanmill has written, and that never changes."""


def open_source(source: Source) -> BinaryIO:
    if isinstance(source, bytes):
        return io.BytesIO(source)
    if not stat.S_ISREG(os.stat(source).st_mode):
        raise ValueError(f"cannot send {source!r}, because it is not a regular file")
    return open(source, "rb")


def name_pieces(source: Source, file: BinaryIO) -> tuple[int, bytes]:
    """Returns the size of the source, which is open as `file`, and the names of its pieces."""
    claimed = len(source) if isinstance(source, bytes) else os.fstat(file.fileno()).st_size
    known = _name_on_threads(source, claimed // PIECE_BYTES)
    names = []
    size = 0
    for number in itertools.count():  # a file in /proc claims to be empty
        if name := known.get(number):
            names.append(name)
            size += PIECE_BYTES
            continue
        if piece := read_piece(file, size):
            names.append(hashlib.sha256(piece).digest())
            size += len(piece)
        if len(piece) < PIECE_BYTES:
            break
    return size, b"".join(names)


def matches_name(piece: bytes | memoryview, name: bytes) -> bool:
    if name.startswith(_SUMMED_MARK):  # R225
        return bool(piece) and name.endswith(zlib.crc32(piece).to_bytes(4, "little"))
    return hashlib.sha256(piece).digest() == name


def read_piece(file: BinaryIO, offset: int) -> bytes:
    file.seek(offset)
    return file.read(PIECE_BYTES)


def split_names(names: bytes) -> list[bytes]:
    return [names[at:at + NAME_BYTES] for at in range(0, len(names), NAME_BYTES)]


def _name_on_threads(source: Source, count: int) -> dict[int, bytes]:
    """Returns names of whole pieces by their numbers. It leaves the rest and all errors out."""
    known: dict[int, bytes] = {}
    if (wanted := min(_THREADS_MAX, count // _PIECES_PER_THREAD_MIN)) < 2:
        return known
    numbers: Iterator[int] = iter(range(count))

    def name_next_pieces() -> None:
        with contextlib.suppress(OSError, ValueError), open_source(source) as file:
            for number in numbers:
                if len(piece := read_piece(file, number * PIECE_BYTES)) == PIECE_BYTES:
                    known[number] = hashlib.sha256(piece).digest()  # this releases the GIL

    threads = []
    try:
        with contextlib.suppress(RuntimeError):  # an interpreter that exits starts no thread
            for _ in range(wanted - 1):
                thread = threading.Thread(target=name_next_pieces, name="fanmill-hash", daemon=True)
                thread.start()
                threads.append(thread)
        name_next_pieces()
    finally:
        for _ in numbers:  # the threads stop after a Ctrl-C
            pass
    for thread in threads:
        thread.join()
    return known
