"""Puts bytes into the sink's store, and gets them back (R176, R178 to R180).

It compresses only Python source files, because each host of an Executor fetches this package.
"""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import io
import itertools
import mmap
import os
import stat
import time
from typing import Any, Callable, Iterable, Iterator, Mapping, Union

from . import fanmill_pb2 as pb
from ._connection import Connection, await_message
from ._errors import Cancelled, Error, Unavailable, printable
from ._pieces import (NAME_BYTES, PIECE_BYTES, OwnFile, Source, matches_name, name_pieces,
                      open_source, read_piece, split_names)
from ._store_wire import Request
from ._watch import Watch, log
from ._window import REQUESTS_MAX, Window
from ._zstd import compress, decompressor

_INLINE_BYTES_MAX = 256
_HOLD_PIECES_MAX = 4096
_PIECE_HEAD_BYTES = 44  # the name and the framing of a piece in a put
_FILES_MAX = 100_000
_HUGE_PAGE_BYTES = 2 << 20
_MAPPED_BYTES_MIN = 4 * _HUGE_PAGE_BYTES
_FIRST_REPEAT_S = 1.0
_WARN_OF_NO_ROOM_S = 1.0
ASK_FOR_ROOM_S = 0.05
ALL_TASKS = pb.Ranges(step=[0, 1 << 40])  # a read with them leaves the results unread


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


class Lost(Error):
    """The store lacks a piece."""


class NoRoom(Error):
    """The sink cannot take an upload, however long the sender waits."""


class EmptyFolder(bytes):
    """As the data of a file, it makes an empty folder of that name."""


class Parcel:
    """Bytes and files that are ready for the store. It keeps no file open."""

    def __init__(self) -> None:
        self.pieces: dict[bytes, tuple[Source, int, int]] = {}  # the source, offset and size
        self.size = 0  # of the distinct pieces

    def add(self, data: Data) -> pb.Content:
        source = _source_of(data)
        with open_source(source) as file:
            if len(first := file.read(_INLINE_BYTES_MAX + 1)) <= _INLINE_BYTES_MAX:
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
        for name in sorted(files, key=os.fsencode):
            path, data = os.fsencode(name), files[name]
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


class Store:
    """The files of the watched batch. It uses no socket before its first transfer."""

    def __init__(self, connection: Connection, watch: Watch) -> None:
        self._connection = connection
        self._watch = watch
        self._window = Window()
        self._has_large_results = False
        self.has_returned_files = False  # these wait for `fanmill results`
        # No other reader needs the results. They arrive as buffers, and the caller calls deliver().
        self.owns_results = False
        self._undelivered: list[int] = []  # tasks
        self.kept: list[int] | None = None  # if set, results stay unread, and it notes their tasks
        self.input_bytes_max = 0  # the sink's space for uploads; 0: unknown
        self._refused_at = 0.0  # the sink has lacked space for an upload since then
        self._has_warned = False

    def send(self, parcel: Parcel, on_put: Callable[[int], None] | None = None) -> None:
        """Returns when the pieces are durable. They stay until the batch has ended.

        `on_put` gets the approximate number of bytes that are left.
        """
        while not self.try_send(parcel, on_put=on_put):
            time.sleep(ASK_FOR_ROOM_S)

    def try_send(self, parcel: Parcel, task: int | None = None, is_held: bool = False,
                 hold: int = 0, on_put: Callable[[int], None] | None = None) -> bool:
        """Returns False if the sink lacks space for now. The pieces of a task go at its end.

        Other pieces stay until the batch ends, or until drop() names the number `hold`.
        """
        kind, task = (pb.Hold.COMMON, hold) if task is None else (pb.Hold.OF_TASK, task)
        waited = self._refused_at and time.monotonic() - self._refused_at
        unsent = pb.Unsent(kind=kind, task=task, is_held=is_held, waited_us=int(waited * 1e6),
                           unread=self._connection.detached if waited else ())
        names, later = iter(parcel.pieces), len(parcel.pieces)
        while group := b"".join(itertools.islice(names, _HOLD_PIECES_MAX)):
            later -= len(group) // NAME_BYTES
            request = pb.StoreRequest(holds=[pb.Hold(kind=kind, task=task, names=group)])
            while (held := self._ask_all([request])[0]).missing:
                self.input_bytes_max = held.input_bytes_max
                for reply, _ in self._ask(parcel.puts(held.missing, unsent)):
                    if on_put:
                        on_put(unsent.bytes + later * PIECE_BYTES)
                    if reply.no_room:
                        self._on_refusal(parcel, reply, waited)
                        return False
        self._refused_at, self._has_warned = 0.0, False
        return True

    def drop(self, holds: list[pb.Hold]) -> None:
        """Frees the space of uploads (R205)."""
        self._ask_all(pb.StoreRequest(dropped=holds[at:at + _HOLD_PIECES_MAX])
                      for at in range(0, len(holds), _HOLD_PIECES_MAX))

    def get(self, content: pb.Content | Reference) -> bytes:
        if content.size <= _INLINE_BYTES_MAX:
            return content.name
        whole = io.BytesIO()
        whole.writelines(self._get_pieces(content))
        return whole.getvalue()

    def take_result(self, task: int, content: pb.Content) -> bytes | memoryview:
        """Returns a large value. The sink may then delete it if it needs space (R187)."""
        self._has_large_results = True
        value = self._get_buffer(content) if self.owns_results else self.get(content)
        (self._undelivered if self.kept is None else self.kept).append(task)
        if not self.owns_results:
            self.deliver()
        return value

    def stop_keeping(self) -> None:
        self._undelivered += self.kept or ()
        self.kept = None
        self.deliver()

    def deliver(self) -> None:
        """Reports the values that were taken since the last call. It waits for the sink's disk."""
        if not self._undelivered:
            return
        tasks, self._undelivered = self._undelivered, []
        if not self.has_returned_files:
            holds = [pb.Hold(kind=pb.Hold.RETURNED, task=task, is_delivered=True) for task in tasks]
            with contextlib.suppress(Cancelled):  # an older sink takes no hold after the end
                self._ask_all(pb.StoreRequest(holds=holds[at:at + _HOLD_PIECES_MAX],
                                              release=self.owns_results)
                              for at in range(0, len(holds), _HOLD_PIECES_MAX))

    def on_all_read(self) -> None:
        """Allows the sink to delete the large results. Without this, it keeps them for longer."""
        if self._has_large_results and not self.has_returned_files:
            request = pb.StoreRequest(batch=self._watch.batch, is_delivered=True)
            with contextlib.suppress(Unavailable):
                self._connection.ask("sink", "store", request)

    def _get_buffer(self, content: pb.Content) -> bytes | memoryview:
        if content.size <= _INLINE_BYTES_MAX:
            return content.name
        buffer, at = _new_buffer(content.size), 0
        for piece in self._get_pieces(content):
            buffer[at:at + len(piece)] = piece
            at += len(piece)
        return buffer[:at]

    def _get_pieces(self, content: pb.Content | Reference) -> Iterator[bytes | memoryview]:
        count = -(-content.size // PIECE_BYTES)
        names = self.get(Reference(count * NAME_BYTES, content.name))
        if len(names) != count * NAME_BYTES:
            raise ValueError("invalid Reference; use one that put() has returned")
        asked: collections.deque[bytes] = collections.deque()

        def requests() -> Iterator[Request]:
            unasked = io.BytesIO(names)
            # A reply has room for two pieces (R179), but a slow link needs short messages.
            while group := unasked.read(NAME_BYTES * (1 + (self._window.size == REQUESTS_MAX))):
                asked.append(group)
                yield Request(pb.StoreRequest(get=group))

        for reply, views in self._ask(requests()):
            for at, name in enumerate(split_names(asked.popleft())):
                piece: bytes | memoryview = views[at] if at < len(views) else b""
                if piece and reply.pieces[at].is_compressed:
                    piece = decompressor()(bytes(piece), PIECE_BYTES)
                if not matches_name(piece, name):
                    raise Lost(f"the sink has lost data of batch {self._watch.batch}: it was "
                               "deleted, perhaps to make room after an earlier reader had received "
                               "it, or the disk is damaged (see fanmill verify)")
                yield piece

    def _on_refusal(self, parcel: Parcel, reply: pb.StoreReply, waited: float) -> None:
        if reply.shortage:
            cure = ". Use map(), which reads results meanwhile"
            raise NoRoom(printable(reply.no_room) + cure * (reply.shortage == pb.StoreReply.UNREAD))
        if parcel.size > reply.input_bytes_max:  # an older sink does not decide that
            raise NoRoom(f"the files need {parcel.size} bytes, but the sink has only "
                         f"{reply.input_bytes_max} for inputs. Send less, or use a larger disk")
        self._refused_at = self._refused_at or time.monotonic()
        if waited > _WARN_OF_NO_ROOM_S and not self._has_warned:
            self._has_warned = True
            log.warning("fanmill: batch %d cannot send files yet: %s", self._watch.batch,
                        printable(reply.no_room))

    def _ask_all(self, messages: Iterable[pb.StoreRequest]) -> list[pb.StoreReply]:
        return [reply for reply, _ in self._ask(map(Request, messages))]

    def _ask(self, requests: Iterable[Request]) -> Iterator[tuple[pb.StoreReply, list[memoryview]]]:
        """Yields the replies in the order of the requests. It waits for a sink that restarts."""
        waiting, window = iter(requests), self._window
        asked: dict[int, tuple[Request, float]] = {}  # with the time at which it was first sent
        replies: dict[int, tuple[pb.StoreReply, list[memoryview]]] = {}
        pause = _FIRST_REPEAT_S
        stamp = self._connection.known.stamp_of(self._watch.batch)
        with self._connection.link("sink") as link:
            heard = time.monotonic()
            while True:
                # A flow keeps the queue short, so a second request can fill the round trip.
                most = max(window.size, 1 + link.has_flows)
                for request in itertools.islice(waiting, max(0, most - len(asked))):
                    request.message.batch = self._watch.batch
                    request.message.request = number = next(self._connection.requests)
                    asked[number] = request, time.monotonic()
                    link.send(pb.Envelope(stamp=stamp), request.as_field())
                if not asked:
                    return
                if (oldest := next(iter(asked))) in replies:
                    reply, views = replies.pop(oldest)
                    if reply.error:  # R230
                        raise Error(printable(reply.error))
                    if reply.has_ended:
                        raise Cancelled(f"batch {self._watch.batch} has ended or was cancelled, "
                                        "and takes no more files")
                    request, sent = asked.pop(oldest)
                    window.on_reply(time.monotonic() - sent, bool(request.pieces or views))
                    self._watch.on_progress()
                    yield reply, views
                    heard = time.monotonic()
                elif time.monotonic() > heard + pause and link.may_repeat():
                    for number in sorted(asked.keys() - replies.keys()):
                        request = asked[number][0]
                        if request.pieces and link.has_flows:  # the next hold shows what is lost
                            request = Request(pb.StoreRequest(batch=self._watch.batch,
                                                              request=number))
                        link.send(pb.Envelope(stamp=stamp), request.as_field())
                    # Without flows, a slow network needs ever longer pauses.
                    heard, pause = time.monotonic(), pause * 1.5
                else:
                    await_message(link)
                replies.update((each[0].request, each) for each in link.receive_pieces()
                               if each[0].request in asked)
                self._watch.check()


def _source_of(data: Data) -> Source:
    if isinstance(data, (str, os.PathLike)):
        return os.fsdecode(data)
    return data if isinstance(data, bytes) else memoryview(data).tobytes()


def _new_buffer(size: int) -> memoryview:
    """Asks for huge pages, because the faults of small pages take longer than the hash."""
    if size < _MAPPED_BYTES_MIN:
        return memoryview(bytearray(size))
    memory = mmap.mmap(-1, size + -size % _HUGE_PAGE_BYTES, mmap.MAP_PRIVATE)
    with contextlib.suppress(AttributeError, OSError):
        memory.madvise(mmap.MADV_HUGEPAGE)
    return memoryview(memory)[:size]
