"""The client's part of lib/core/flow: one track to one peer, and one from it (R246 to R249).

It has no socket and no clock. It repeats a slice if a credit shows its loss. A message that travels
whole, and any reply, can still get lost, and the caller then repeats its request.
"""
from __future__ import annotations

import collections
import dataclasses
import math
import os
from typing import NamedTuple

from . import fanmill_pb2 as pb

SLICE_BYTES_MIN = 4 << 10  # a message up to this size needs no credit
FRAMES_MAX = 56
WINDOW_BYTES_FIRST = 32 << 10

_WINDOW_BYTES_MAX = 16 << 20
_MESSAGE_BYTES_MAX = 16 << 20
_SAFE_SLICE_BYTES = 32 << 10
_SLICES_IN_WINDOW = 4
_GROWTH = 4  # in one round trip
_QUEUE_S = 0.5
_QUICK_SLICE_S = 0.01
_REST_S = 2.0
_MARK_EVERY_S = 1.0
_REPLY_S = 0.5  # a server gets so long for a request that has arrived
_NEW_FLOW_AFTER_S = 30.0


class CreditWindow:
    """Decides how many bytes may be on their way, and the size of a slice."""

    def __init__(self) -> None:
        self.size = WINDOW_BYTES_FIRST
        self.slice_bytes = self.size // _SLICES_IN_WINDOW
        self._round_trip = 1.0
        self._sent_at = -math.inf

    def on_send(self, now: float) -> None:
        if now > self._sent_at + _REST_S:  # the link may have other users by now
            self._resize(min(self.size, WINDOW_BYTES_FIRST), 0)
        self._sent_at = now

    def on_credit(self, flying: int, delay: float, spread: float) -> None:
        """The last of the `flying` bytes has left `delay` ago, and the first one `spread` ago."""
        self._round_trip = min(self._round_trip, delay)
        if not flying:
            return
        aim, rate = _QUEUE_S + 2 * self._round_trip, flying / max(delay, 1e-6)
        if delay > aim:
            size = max(2 * SLICE_BYTES_MIN, min(rate * aim, self.size))
        else:  # A trickle of bytes proves little about the link.
            proven = flying * aim / max(spread, aim)
            size = max(self.size, min(rate * aim, _GROWTH * proven, _WINDOW_BYTES_MAX))
        self._resize(int(size), int(rate * _QUICK_SLICE_S))

    def _resize(self, size: int, quick_bytes: int) -> None:
        self.size = size
        self.slice_bytes = max(SLICE_BYTES_MIN, min(size // _SLICES_IN_WINDOW,
                                                    max(_SAFE_SLICE_BYTES, quick_bytes)))


@dataclasses.dataclass(eq=False, slots=True)
class _Message:
    serial: int
    frame: bytes
    offset: int = 0


class _Flight(NamedTuple):
    """A slice or a mark without a credit. The totals include all earlier frames."""

    sequence: int
    number: int
    message: _Message | None
    offset: int
    total_messages: int
    total_frames: int
    total_bytes: int
    flying_bytes: int
    sent_at: float
    oldest_sent_at: float


class Outflow:
    """The caller sends the whole messages, slices and marks in `outbox` after each call."""

    def __init__(self) -> None:
        self.outbox: list[bytes | pb.Slice] = []
        self.window = CreditWindow()
        self.unsent: collections.deque[_Message] = collections.deque()
        self.added = 0  # messages
        self._flights: collections.deque[_Flight] = collections.deque()
        self._passed = 0  # so many messages have arrived, or never will
        self._frames = self._bytes = 0  # these leave out small messages
        self._asked_frames = self._asked_bytes = 0  # up to the last slice or mark
        self._passed_frames = self._passed_bytes = 0  # up to the last credit
        self._id = self._sequence = self._number = 0  # the flow gets its id with its first use
        self._credit = pb.Credit()
        self._passed_at = self._asked_at = self._answered_at = self._active_at = -math.inf

    def add(self, now: float, frame: bytes) -> None:
        self.added += 1
        if len(frame) <= SLICE_BYTES_MIN and not self.unsent:
            return self.outbox.append(frame)
        self._renew_if_idle(now)
        self.unsent.append(_Message(self.added, frame))
        self.pump(now)

    def pump(self, now: float, ignores_window: bool = False) -> None:
        while (self.unsent and not self._credit.wait
               and (ignores_window or self._bytes - self._passed_bytes < self.window.size)
               and self._frames - self._passed_frames < FRAMES_MAX):
            self.window.on_send(now)
            self._send_next(now, max(self.window.slice_bytes, _SAFE_SLICE_BYTES * ignores_window))

    def tick(self, now: float) -> None:
        """Sends a mark if a credit is overdue."""
        if now >= self._asked_at + _MARK_EVERY_S and (
                self.unsent or self._number > self._credit.received):
            self.mark(now)

    def mark(self, now: float) -> None:
        self._renew_if_idle(now)
        if len(self._flights) > FRAMES_MAX and not self._flights[-1].message:
            self._flights.pop()  # the answer to the new mark covers it
        self._launch(now, pb.Slice(), None)

    def on_credit(self, now: float, credit: pb.Credit) -> bool:
        """Returns True if it confirms a slice, or if the peer makes the flow wait."""
        last = self._credit
        if credit.flow != self._id or not last.sequence <= credit.sequence <= self._sequence:
            return False
        self._active_at = now
        if last.received <= credit.received <= self._number:
            self._credit = credit
        else:
            self._restart()
        while self._flights and self._flights[0].sequence <= credit.sequence:
            if self._flights[0].number > credit.received:
                self._go_back()
            else:
                self._confirm(now, self._flights.popleft())
        self.pump(now)
        return credit.received > last.received or credit.wait and bool(self.unsent)

    def has_passed(self, now: float, count: int) -> bool:
        """Returns True if the first `count` messages have arrived or are lost. It may ask."""
        if self._passed >= count:
            return True
        is_asked = self.unsent or self._flights and self._flights[-1].total_messages >= count
        if not is_asked or now >= self._asked_at + _MARK_EVERY_S:
            self.mark(now)
        return False

    def is_drained(self, now: float, since: float) -> bool:
        """Returns True if a mark has overtaken the replies that are missing. It may send one.

        That mark follows `since` and the arrival of all requests by the time for a reply.
        """
        if not self.has_passed(now, self.added):
            return False
        due = max(since, self._passed_at) + _REPLY_S
        if self._answered_at >= due:
            return True
        if now >= (due if self._asked_at < due else self._asked_at + _MARK_EVERY_S):
            self.mark(now)
        return False

    def _send_next(self, now: float, most: int) -> None:
        message = self.unsent[0]
        size, offset = len(message.frame), message.offset
        if not self._sequence and size > self.window.size:
            self.mark(now)  # it measures the round trip without the flow's own queue
        part = message.frame[offset:offset + most]
        self._bytes += len(part)
        message.offset += len(part)
        if message.offset == size:
            self.unsent.popleft()
        if len(part) < size:
            self._number += 1
            self._launch(now, pb.Slice(number=self._number, size=size, offset=offset, bytes=part),
                         message)
            return
        self.outbox.append(part)
        self._frames += 1
        if (self._bytes - self._asked_bytes >= most
                or self._frames - self._asked_frames >= FRAMES_MAX // _SLICES_IN_WINDOW):
            self.mark(now)

    def _launch(self, now: float, part: pb.Slice, message: _Message | None) -> None:
        self._sequence += 1
        self._frames += 1
        self._flights.append(_Flight(
            self._sequence, part.number, message, part.offset,
            self.unsent[0].serial - 1 if self.unsent else self.added, self._frames, self._bytes,
            self._bytes - self._passed_bytes, now,
            self._flights[0].sent_at if self._flights else now))
        self._asked_at, self._asked_frames, self._asked_bytes = now, self._frames, self._bytes
        part.flow, part.sequence = self._id, self._sequence
        self.outbox.append(part)

    def _confirm(self, now: float, flight: _Flight) -> None:
        if flight.sequence == self._credit.sequence:
            self.window.on_credit(flight.flying_bytes, now - flight.sent_at,
                                  now - flight.oldest_sent_at)
        if flight.total_messages > self._passed:
            self._passed, self._passed_at = flight.total_messages, now
        self._passed_frames, self._passed_bytes = flight.total_frames, flight.total_bytes
        self._answered_at = flight.sent_at

    def _go_back(self) -> None:
        while self._flights:
            flight = self._flights.pop()
            if message := flight.message:
                message.offset = flight.offset
                if not self.unsent or self.unsent[0] is not message:
                    self.unsent.appendleft(message)
        self._number = self._credit.received
        self._passed_frames = self._asked_frames = self._frames
        self._passed_bytes = self._asked_bytes = self._bytes

    def _renew_if_idle(self, now: float) -> None:
        if now > self._active_at + _NEW_FLOW_AFTER_S and not (self.unsent or self._flights):
            self._restart()
            self._active_at = now

    def _restart(self) -> None:
        self._id = int.from_bytes(os.urandom(8), "little")
        self._sequence = 0
        self._credit = pb.Credit()
        self._go_back()
        if self.unsent:
            self.unsent[0].offset = 0


class Inflow:
    """Joins the slices of the peer's newest flow."""

    def __init__(self) -> None:
        self.credit = pb.Credit()  # the answer to the last slice or mark
        self.joined_bytes = 0  # of the unfinished message
        self._parts: list[bytes] = []

    def on_slice(self, part: pb.Slice) -> tuple[bool, bytes | None]:
        """Returns whether the slice was the next one, and the message that it completes."""
        if part.flow != self.credit.flow:
            self.credit = pb.Credit(flow=part.flow)
            self._take()
        if part.sequence <= self.credit.sequence:
            return False, None
        self.credit.sequence = part.sequence
        if part.number != self.credit.received + 1:
            return False, None
        self.credit.received = part.number
        data = part.bytes
        fits = 0 < part.offset + len(data) <= part.size <= _MESSAGE_BYTES_MAX
        if not fits or part.offset != self.joined_bytes:
            self._take()
            if not fits or part.offset:
                return True, None
        self._parts.append(data)
        self.joined_bytes += len(data)
        return True, b"".join(self._take()) if self.joined_bytes == part.size else None

    def _take(self) -> list[bytes]:
        parts, self._parts, self.joined_bytes = self._parts, [], 0
        return parts
