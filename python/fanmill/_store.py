"""Puts bytes into the sink's store, and gets them back (R176, R178 to R180).

Transfers overlap, but they move only while the caller waits here or keeps calling step().
"""
from __future__ import annotations

import contextlib
import time
from typing import Callable

from . import fanmill_pb2 as pb
from ._connection import Connection
from ._downloader import Download, Downloader
from ._errors import Error, Unavailable
from ._link import Link, await_message
from ._parcel import Parcel, Reference
from ._store_link import NAMES_MAX, StoreLink
from ._store_wire import Request
from ._uploader import ASK_FOR_ROOM_S, Uploader
from ._watch import Watch

ALL_TASKS = pb.Ranges(step=[0, 1 << 40])  # a read with them leaves the results unread

_REPLIES_PER_STEP_MAX = 8  # a fast transfer must not keep the caller from its other work
_REPORTS_MAX = 2  # on their way; further ones gather meanwhile


class Lost(Error):
    """The store lacks a piece."""


class Store:
    """The files of the watched batch. It uses a socket only during transfers."""

    def __init__(self, connection: Connection, watch: Watch) -> None:
        self._connection = connection
        self._watch = watch
        self._link = StoreLink(connection, watch)
        self.uploader = Uploader(self._link, watch.batch, connection.detached)
        self.downloader = Downloader(self._link)
        self._turns = [self.downloader.ask_next, self.uploader.ask_next]
        self._has_large_results = False
        self.has_returned_files = False  # these wait for `fanmill results`
        self.owns_results = False  # No other reader needs the results. They arrive as buffers.
        self.kept: list[int] | None = None  # if set, results stay unread, and it notes their tasks
        self._undelivered: list[int] = []  # tasks
        self._dropped: list[pb.Hold] = []
        self._reports = 0  # of deliveries and dropped holds, without a reply

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *exception: object) -> None:
        self._link.close()

    def links(self) -> list[Link]:
        """Returns the link if a reply is due."""
        return self._link.links

    def step(self) -> None:
        """Takes replies, and sends the next requests. It never waits."""
        if self._link.links or not self.uploader.is_idle():
            for _ in range(_REPLIES_PER_STEP_MAX):
                self.ask_more()
                if not self._link.receive():
                    break
            else:
                self.ask_more()

    def ask_more(self) -> None:
        self._report()
        while any(ask_next() for ask_next in self._turns):
            self._turns.reverse()

    def send(self, parcel: Parcel, on_put: Callable[[int], None] | None = None) -> None:
        """Returns when the pieces are durable. They stay until the batch has ended.

        `on_put` gets the approximate number of bytes that are left.
        """
        def has_ended() -> bool:
            if on_put and (left := self.uploader.unsent_bytes()) and left < parcel.size:
                on_put(left)
            return self.uploader.is_idle()

        self.uploader.add(parcel)
        self._await_upload(has_ended)

    def try_send(self, parcel: Parcel, hold: int) -> bool:
        """Returns False if the sink lacks space for now. REQUIRES: the uploader is idle."""
        self.await_reports()  # they free space
        self.uploader.add(parcel, hold=hold)
        return self._await_upload(lambda: self.uploader.is_idle() or self.uploader.is_refused)

    def drop(self, holds: list[pb.Hold]) -> None:
        """Frees the space of uploads (R205)."""
        for hold in holds:
            self.uploader.on_dropped(hold)
        self._dropped += holds
        self._report()

    def request(self, content: pb.Content | Reference) -> Download:
        """Fetches ahead. The caller passes all downloads to take(), in the same order."""
        self.downloader.add(download := Download(content.size, content.name, self.owns_results))
        return download

    def take(self, download: Download) -> bytes | memoryview:
        """Waits for the bytes. Raises Lost."""
        self._await(download.has_ended)
        self.downloader.on_taken(download)
        self.ask_more()
        if download.is_lost:
            raise Lost(f"the sink has lost data of batch {self._watch.batch}: it was deleted, "
                       "perhaps to make room after an earlier reader had received it, or the disk "
                       "is damaged (see fanmill verify)")
        return download.take()

    def take_result(self, task: int, download: Download) -> bytes | memoryview:
        """Returns a large value. The sink may then delete it if it needs space (R187)."""
        self._has_large_results = True
        value = self.take(download)
        (self._undelivered if self.kept is None else self.kept).append(task)
        self._report()
        return value

    def stop_keeping(self) -> None:
        self._undelivered += self.kept or ()
        self.kept = None
        self._report()

    def await_reports(self) -> None:
        self._await(lambda: not (self._reports or self._undelivered or self._dropped))

    def on_all_read(self) -> None:
        """Allows the sink to delete the large results. Without this, it keeps them for longer."""
        self.await_reports()
        self._link.close()
        if self._has_large_results and not self.has_returned_files:
            request = pb.StoreRequest(batch=self._watch.batch, is_delivered=True)
            with contextlib.suppress(Unavailable):
                self._connection.ask("sink", "store", request)

    def _report(self) -> None:
        if self.has_returned_files:
            self._undelivered.clear()
        while ((self._dropped or self._undelivered) and self._reports < _REPORTS_MAX
               and self._link.has_room()):
            if len(self._dropped) > len(self._undelivered):
                request = pb.StoreRequest(dropped=self._dropped[:NAMES_MAX])
                del self._dropped[:NAMES_MAX]
            else:
                request = pb.StoreRequest(release=self.owns_results, holds=[
                    pb.Hold(kind=pb.Hold.RETURNED, task=task, is_delivered=True)
                    for task in self._undelivered[:NAMES_MAX]])
                del self._undelivered[:NAMES_MAX]
            self._reports += 1
            self._link.ask(Request(request), self._on_reported)

    def _on_reported(self, *_: object) -> None:
        self._reports -= 1

    def _await_upload(self, has_ended: Callable[[], bool]) -> bool:
        """Returns True if the upload is durable. Otherwise the store gives it up."""
        try:
            self._await(lambda: bool(self.uploader.error) or has_ended())
            if self.uploader.error:
                raise self.uploader.error
            return self.uploader.is_idle()
        finally:
            self.uploader.clear()

    def _await(self, is_done: Callable[[], bool]) -> None:
        self.ask_more()
        self.step()
        while not is_done():
            self._watch.check()
            if self.links():
                await_message(*self.links())
            else:
                time.sleep(ASK_FOR_ROOM_S)
            self.step()
