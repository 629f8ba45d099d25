"""Fetches contents from the store ahead of their use, within a bound of bytes (R176, R179)."""
from __future__ import annotations

import collections
import contextlib
import functools
import io
import mmap
from typing import NamedTuple

from . import fanmill_pb2 as pb
from ._errors import Error, printable
from ._parcel import INLINE_BYTES_MAX
from ._pieces import NAME_BYTES, PIECE_BYTES, matches_name, split_names
from ._store_link import AHEAD_BYTES_MAX, NAMES_MAX, StoreLink
from ._store_wire import Request
from ._system import IS_LINUX
from ._window import NEAR_BYTES_MAX
from ._zstd import decompress

_HUGE_PAGE_BYTES = 2 << 20
_MAPPED_BYTES_MIN = 4 * _HUGE_PAGE_BYTES
_PIECE_WEIGHT_MIN = 2 * PIECE_BYTES // NAMES_MAX


class Download:
    """One content. Its names arrive first, and may have names of their own."""

    def __init__(self, size: int, name: bytes, as_buffer: bool) -> None:
        self.size = size
        self.is_lost = False
        self._data: bytes | memoryview = name  # of the last level that is complete
        self.levels: list[int] = []  # the sizes of the others; the next one comes last
        while size > INLINE_BYTES_MAX:
            self.levels.append(size)
            size = -(-size // PIECE_BYTES) * NAME_BYTES
        if self.levels and len(name) != size:
            raise ValueError("invalid Reference; use one that put() has returned")
        self._as_buffer = as_buffer

    def has_ended(self) -> bool:
        return self.is_lost or not self.levels

    def take(self) -> bytes | memoryview:
        data, self._data = self._data, b""
        return data

    def begin_level(self) -> list[_Piece]:
        size = self._missing = self.levels[-1]
        is_buffer = self._as_buffer and len(self.levels) == 1
        self._target: memoryview | io.BytesIO = _new_buffer(size) if is_buffer else io.BytesIO()
        return [_Piece(self, name, at, min(PIECE_BYTES, size - at))
                for name, at in zip(split_names(bytes(self._data)), range(0, size, PIECE_BYTES))]

    def write(self, at: int, piece: bytes | memoryview) -> bool:
        """Returns True if the piece completes its level."""
        if isinstance(target := self._target, memoryview):
            target[at:at + len(piece)] = piece
        else:
            target.seek(at)
            target.write(piece)
        self._missing -= len(piece)
        if not self._missing:
            self._data = target if isinstance(target, memoryview) else target.getvalue()
            del self._target, self.levels[-1]
        return not self._missing


class _Piece(NamedTuple):
    download: Download
    name: bytes
    offset: int
    size: int


class Downloader:
    """The caller takes the downloads in the order in which it has added them."""

    def __init__(self, link: StoreLink) -> None:
        self._link = link
        self._waiting: collections.deque[Download] = collections.deque()
        self._unasked: collections.deque[_Piece] = collections.deque()
        self._bytes = 0  # of the downloads that have begun, until they are taken

    def add(self, download: Download) -> None:
        self._waiting.append(download)

    def is_full(self) -> bool:
        return bool(self._waiting)

    def on_taken(self, download: Download) -> None:
        self._bytes -= download.size

    def ask_next(self) -> bool:
        """Returns False if it cannot send a request now."""
        while self._waiting and (
                not self._bytes or self._bytes + self._waiting[0].size <= AHEAD_BYTES_MAX):
            self._bytes += self._waiting[0].size
            self._begin_level(self._waiting.popleft())
        if not (self._unasked and self._link.has_room(for_pieces=True)):
            return False
        # A reply has room for two whole pieces (R179), but a slow link needs short messages.
        room, pieces = PIECE_BYTES * (1 + (self._link.window.size >= NEAR_BYTES_MAX)), []
        while self._unasked and (room := room - max(self._unasked[0].size, _PIECE_WEIGHT_MIN)) >= 0:
            pieces.append(self._unasked.popleft())
        self._link.ask(Request(pb.StoreRequest(get=b"".join(each.name for each in pieces))),
                       functools.partial(self._on_pieces, pieces),
                       sum(each.size for each in pieces))
        return True

    def _begin_level(self, download: Download) -> None:
        if len(download.levels) > 1:  # names go first, so that the link never waits for them
            self._unasked.extendleft(download.begin_level())
        elif download.levels:
            self._unasked.extend(download.begin_level())

    def _on_pieces(self, asked: list[_Piece], reply: pb.StoreReply,
                   views: list[memoryview]) -> None:
        if reply.error:  # R296
            raise Error(printable(reply.error))
        if views:  # the reply may have only the first ones
            self._unasked.extendleft(reversed(asked[len(views):]))
        for at, (download, name, offset, size) in enumerate(asked[:len(views) or None]):
            piece: bytes | memoryview = views[at] if views else b""
            if piece and reply.pieces[at].is_compressed:
                piece = decompress(bytes(piece), PIECE_BYTES)
            if len(piece) != size or not matches_name(piece, name):
                download.is_lost = True
                self._unasked = collections.deque(
                    each for each in self._unasked if each.download is not download)
            elif download.write(offset, piece):
                self._begin_level(download)


def _new_buffer(size: int) -> memoryview:
    """Asks for huge pages, because the faults of small pages take longer than the hash."""
    if size < _MAPPED_BYTES_MIN or not IS_LINUX:
        return memoryview(bytearray(size))
    memory = mmap.mmap(-1, size + -size % _HUGE_PAGE_BYTES, mmap.MAP_PRIVATE)
    with contextlib.suppress(AttributeError, OSError):
        memory.madvise(mmap.MADV_HUGEPAGE)
    return memoryview(memory)[:size]
