"""Reads the results of a batch from the sink, through restarts of any part (R79)."""
from __future__ import annotations

import contextlib
import os
import time
from typing import Iterator

from . import fanmill_pb2 as pb
from ._connection import Connection
from ._errors import Error, Unavailable, printable
from ._link import REPEAT_S, Link, await_message
from ._store import ALL_TASKS, Store
from ._watch import Watch
from ._writer import Writer

_PAGE_BYTES = 256 << 10
_FAR_PAGE_BYTES_MAX = 4 << 20
_ROUND_TRIPS_PER_PAGE = 6  # the link rests for one of them
_WAIT_US = 400_000


def read_pages(connection: Connection, watch: Watch, store: Store,
               writer: Writer | None = None) -> Iterator[pb.ReadReply]:
    """Yields replies until the batch ends, and runs the writer of the batch meanwhile."""
    connection.claim()
    pid = os.getpid()
    with connection.link("sink") as link:
        stays_unread = store.kept is not None
        cursor = Cursor(link, watch.batch, connection, stays_unread=stays_unread)
        while True:
            cursor.is_used = not store.has_returned_files and store.kept is None
            page = cursor.next_page(watch)
            if watch.is_sink_full() or page and page.lacks_room and not page.rows:
                store.stop_keeping()  # the batch cannot end otherwise
            if page:
                if page.rows or not page.lacks_room:
                    watch.on_progress()  # the caller stops waiting here
                if writer:
                    writer.link.flush()
                yield page
                if os.getpid() != pid:
                    raise Error("a forked process cannot continue an iterator of its parent")
                if page.closed.cancelled:
                    raise watch.cancellation()
                if page.HasField("closed"):
                    if stays_unread:
                        _mark_as_read(connection, page)
                    return
                connection.claim()
                if page.rows:
                    watch.on_progress()
            watch.check()
            if not writer:
                store.step()
                await_message(link, *store.links())
            elif not writer.step():
                await_message(link, *writer.links())


def _mark_as_read(connection: Connection, last: pb.ReadReply) -> None:
    with contextlib.suppress(Unavailable):
        connection.ask("sink", "read", pb.ReadRequest(batch=last.batch, cursor=last.next))


def _on_error(page: pb.ReadReply, watch: Watch) -> None:
    """Returns if the sink may still learn of the batch."""
    if page.error_kind not in (pb.UNKNOWN_BATCH, pb.NO_READ_ERROR) or page.lost:
        raise Error(printable(page.error))
    if page.request > watch.ended_at:
        if watch.is_cancelled:
            raise watch.cancellation()
        raise Error(printable(page.error))
    watch.look()


class Cursor:
    """Keeps one read request on its way, so that the sink works while the caller does."""

    def __init__(self, link: Link, batch: int, connection: Connection,
                 release: bool = False, stays_unread: bool = False) -> None:
        """With `release`, the sink deletes the results that have arrived here (R105)."""
        self.is_used = False  # the sink may delete the pages that the caller has passed (R189)
        self.link = link
        self._connection = connection
        self._message = pb.Envelope(read_request=pb.ReadRequest(
            batch=batch, max_bytes=_PAGE_BYTES, wait_us=_WAIT_US, request=next(connection.requests),
            release=release, tasks=ALL_TASKS if stays_unread else None))
        self._send()

    def next_page(self, watch: Watch) -> pb.ReadReply | None:
        """Returns the next reply with rows, the end of the batch or a lack of room, if any."""
        page = self._step()
        if page and page.error:
            _on_error(page, watch)
        return page if page and (page.rows or page.lacks_room or page.HasField("closed")) else None

    def _step(self) -> pb.ReadReply | None:
        request = self._message.read_request
        for message in self.link.receive():
            page = message.read_reply
            if page.request != request.request:
                continue
            request.request, self._is_sent = next(self._connection.requests), False
            if not page.error and not page.HasField("closed"):
                request.used = max(request.cursor, 1) if self.is_used else 0
                if page.next != request.cursor:  # R110
                    request.cursor, request.mark = page.next, page.mark
                    request.epoch = message.epoch
                if page.more and page.rows:
                    request.max_bytes = self._next_page_bytes(request.max_bytes)
                self._send()
            return page
        if time.monotonic() > self._sent_at + REPEAT_S and (
                not self._is_sent or self.link.may_repeat()):
            self._send()
        return None

    def _next_page_bytes(self, last: int) -> int:
        aim = _ROUND_TRIPS_PER_PAGE * self._connection.round_trip
        fitting = int(last * aim / max(time.monotonic() - self._sent_at, 1e-6))
        return min(max(fitting, _PAGE_BYTES), _FAR_PAGE_BYTES_MAX)

    def _send(self) -> None:
        self.link.send(self._message)
        self._is_sent = True
        self._sent_at = time.monotonic()
