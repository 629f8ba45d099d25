"""Carries the requests of one batch to the sink's store, several at a time (R179)."""
from __future__ import annotations

import contextlib
import math
import time
from typing import Callable, NamedTuple

from . import fanmill_pb2 as pb
from ._connection import Connection
from ._link import Link
from ._pieces import PIECE_BYTES
from ._store_wire import Request
from ._watch import Watch
from ._window import Window

AHEAD_BYTES_MAX = 32 << 20  # of the transfers that overlap, in each direction
NAMES_MAX = 4096  # in one request

_REQUESTS_MAX = 48
_REPEAT_S = 1.0
_ABSENCE_S = 0.2  # after a longer pause of the caller, a late reply says nothing about the link

OnReply = Callable[[pb.StoreReply, "list[memoryview]"], None]  # also takes the pieces' bytes


class _Asked(NamedTuple):
    request: Request
    on_reply: OnReply
    size: int
    sent_at: float


class StoreLink:
    """Never waits. It borrows a link while replies are due, and follows a sink that restarts."""

    def __init__(self, connection: Connection, watch: Watch) -> None:
        self.window = Window()
        self.links: list[Link] = []  # the borrowed one
        self._connection = connection
        self._watch = watch
        self._loan = contextlib.ExitStack()
        self._asked: dict[int, _Asked] = {}
        self._heard_at = self._received_at = self._returned_at = 0.0

    def has_room(self, for_pieces: bool = False) -> bool:
        # A flow keeps the queue short, so a second piece can fill the round trip.
        most = max(self.window.size, 2 * PIECE_BYTES)
        return (len(self._asked) < _REQUESTS_MAX
                and (not for_pieces or self.window.flying + PIECE_BYTES // 2 <= most))

    def ask(self, request: Request, on_reply: OnReply, size: int = 0) -> None:
        """`size` counts the pieces of the request or its reply. REQUIRES: has_room()."""
        if not self.links:
            self.links = [self._loan.enter_context(self._connection.link("sink"))]
            self._heard_at = self._received_at = time.monotonic()
            if size and self.window.shortest == math.inf:
                self.ask(Request(pb.StoreRequest()), lambda *_: None)  # it measures the empty link
        request.message.request = number = next(self._connection.requests)
        self._asked[number] = _Asked(request, on_reply, size, now := time.monotonic())
        self.window.on_send(now, size)
        self._send(request)

    def receive(self) -> bool:
        """Passes on one reply. If none has arrived, it repeats lost requests and returns False."""
        if not self._asked:
            self.close()
            return False
        link, now = self.links[0], time.monotonic()
        if now > self._received_at + _ABSENCE_S:
            self._returned_at = now
        self._received_at = now
        for reply, views in link.receive_pieces():
            if asked := self._asked.pop(reply.request, None):
                self._heard_at = time.monotonic()
                was_absent = asked.sent_at < self._returned_at
                self.window.on_reply(self._heard_at, asked.size,
                                     None if was_absent else self._heard_at - asked.sent_at)
                self._watch.on_progress()
                asked.on_reply(reply, views)
                return True
        if now > self._heard_at + self._connection.stretch(_REPEAT_S) and link.may_repeat():
            for number, (request, _, _, _) in self._asked.items():
                # The next hold shows which pieces are lost.
                self._send(Request(pb.StoreRequest(request=number)) if request.pieces else request)
            self._heard_at = time.monotonic()
        return False

    def close(self) -> None:
        """Gives the link back. If replies are due, the connection closes it instead."""
        if self.links:
            error = ConnectionAbortedError() if self._asked else None
            self.links, self._asked, self.window.flying = [], {}, 0
            self._loan.__exit__(type(error) if error else None, error, None)

    def _send(self, request: Request) -> None:
        batch = request.message.batch = self._watch.batch
        self.links[0].send(pb.Envelope(stamp=self._connection.known.stamp_of(batch)),
                           request.as_field())
