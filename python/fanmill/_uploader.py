"""Puts parcels into the store. They share round trips, and end in their order (R178, R188).

Uploads overlap only while they need a small part of the sink's space. A later one could otherwise
take the space that an earlier one waits for, and neither task would start.
"""
from __future__ import annotations

import collections
import dataclasses
import enum
import functools
import itertools
import math
import time
from typing import Iterable, Iterator

from . import fanmill_pb2 as pb
from ._errors import Cancelled, Error, printable
from ._parcel import Parcel
from ._pieces import split_names
from ._store_link import AHEAD_BYTES_MAX, NAMES_MAX, StoreLink
from ._store_wire import Request
from ._watch import log

ASK_FOR_ROOM_S = 0.05

_GROUP_BYTES_AIM = 1 << 20
_SMALL_BYTES = 4 << 10  # such as a list of files, which joins the group of those files
_OVERLAP_PARTS = 4  # of the sink's space for inputs
_SPACE_KNOWN_S = 10.0
_WARN_OF_NO_ROOM_S = 1.0


class NoRoom(Error):
    """The sink cannot take an upload, however long the sender waits."""


class _Stage(enum.Enum):
    NEW = enum.auto()
    ASKING = enum.auto()  # for the missing pieces
    PUTTING = enum.auto()
    CONFIRMING = enum.auto()  # its holds follow its last put
    DURABLE = enum.auto()


@dataclasses.dataclass(eq=False)
class _Group:
    """Uploads whose holds fit into one request."""

    unsent: pb.Unsent
    holds: list[pb.Hold] = dataclasses.field(default_factory=list)
    parcel: Parcel = dataclasses.field(default_factory=Parcel)
    names: int = 0
    stage: _Stage = _Stage.NEW
    puts: Iterator[Request] = iter(())
    refusals: int = 0  # each one outdates the replies that are still due


class Uploader:
    """`unread` has the batches that the sender cannot read while it waits."""

    def __init__(self, link: StoreLink, batch: int, unread: Iterable[int]) -> None:
        self.added = self.ended = 0  # groups
        self.input_bytes_max = 0  # the sink's space for uploads; 0: unknown
        self.is_refused = False  # the first upload waits for space
        self.error: Exception | None = None  # nothing moves until clear()
        self._link = link
        self._batch = batch
        self._unread = unread
        self._groups: collections.deque[_Group] = collections.deque()
        self._bytes = 0
        self._common: dict[int, int] = {}  # the bytes of each COMMON hold
        self._common_bytes = 0
        self._heard_at = -math.inf
        self._refused_at = 0.0  # the sink has lacked space since then
        self._retry_at = 0.0
        self._has_warned = False

    def add(self, parcel: Parcel, task: int | None = None, is_held: bool = False,
            hold: int = 0) -> None:
        """The pieces are durable when `ended` reaches `added`. Those of a task go at its end.

        Other pieces stay until the batch ends, or until the hold with this number is dropped.
        """
        if task is None and not (hold and hold in self._common):
            self._common[hold] = self._common.get(hold, 0) + parcel.size
            self._common_bytes += parcel.size
        kind, task = (pb.Hold.COMMON, hold) if task is None else (pb.Hold.OF_TASK, task)
        rest = iter(parcel.pieces.items())
        while pieces := dict(itertools.islice(rest, NAMES_MAX)):
            size = sum(piece[2] for piece in pieces.values())
            if not self._joins_last(len(pieces), size):
                self._groups.append(_Group(pb.Unsent(kind=kind, task=task, is_held=is_held)))
                self.added += 1
            group = self._groups[-1]
            group.holds.append(pb.Hold(kind=kind, task=task, names=b"".join(pieces)))
            group.names += len(pieces)
            group.parcel.pieces.update(pieces)
            group.parcel.size += size
            group.unsent.bytes += size
            self._bytes += size

    def on_dropped(self, hold: pb.Hold) -> None:
        if hold.kind == pb.Hold.COMMON:
            self._common_bytes -= self._common.pop(hold.task, 0)

    def clear(self) -> None:
        """Gives up all uploads."""
        for group in self._groups:
            group.refusals += 1
        self._groups.clear()
        self.ended, self._bytes, self.error, self.is_refused = self.added, 0, None, False

    def is_idle(self) -> bool:
        return not self._groups

    def wants_more(self) -> bool:
        return not self._groups or self._bytes < AHEAD_BYTES_MAX and self.may_overlap(0)

    def may_overlap(self, size: int) -> bool:
        """Returns True if so many further bytes are far from the sink's limit."""
        return self._bytes + size <= self._overlap_bytes_max()

    def unsent_bytes(self) -> int:
        return sum(group.unsent.bytes for group in self._groups)

    def fills_link(self) -> bool:
        """Returns True if the link stays busy while a further upload asks for missing pieces."""
        return self.unsent_bytes() > 2 * self._link.window.size

    def ask_next(self) -> bool:
        """Returns False if it cannot send a request now."""
        if (not self._groups or self.error or not self._link.has_room()
                or time.monotonic() < self._retry_at):
            return False
        room, is_asking, turn = self._overlap_bytes_max(), False, None
        for group in self._groups:
            if (room := room - group.parcel.size) < 0 and group is not self._groups[0]:
                break
            if group.stage is _Stage.NEW and (
                    not is_asking or group.parcel.size >= _GROUP_BYTES_AIM):  # or it still grows
                self._hold(group, _Stage.ASKING)
                return True
            is_asking |= group.stage is _Stage.ASKING
            if group.stage not in (_Stage.CONFIRMING, _Stage.DURABLE):
                turn = turn or group
        return turn is not None and turn.stage is _Stage.PUTTING and self._put_next(turn)

    def _joins_last(self, names: int, size: int) -> bool:
        if not self._groups or (last := self._groups[-1]).stage is not _Stage.NEW:
            return False
        return (last.names + names <= NAMES_MAX and self.may_overlap(size)
                and (last.parcel.size < _GROUP_BYTES_AIM or size <= _SMALL_BYTES))

    def _overlap_bytes_max(self) -> int:
        if self._refused_at or time.monotonic() > self._heard_at + _SPACE_KNOWN_S:
            return 0
        return (self.input_bytes_max - self._common_bytes) // _OVERLAP_PARTS

    def _hold(self, group: _Group, stage: _Stage) -> None:
        group.stage = stage
        self._ask(group, Request(pb.StoreRequest(holds=group.holds)))

    def _put_next(self, group: _Group) -> bool:
        if not group.unsent.bytes:
            self._hold(group, _Stage.CONFIRMING)
            return True
        if not self._link.has_room(for_pieces=True):
            return False
        try:
            request = next(group.puts)
        except (Error, OSError, ValueError) as error:  # a file has changed
            self.error = error
            return False
        self._ask(group, request)
        return True

    def _ask(self, group: _Group, request: Request) -> None:
        on_reply = functools.partial(self._on_reply, group, group.refusals, not request.pieces)
        self._link.ask(request, on_reply, sum(len(piece) for _, piece, _ in request.pieces))

    def _on_reply(self, group: _Group, refusals: int, is_hold: bool, reply: pb.StoreReply,
                  _: list[memoryview]) -> None:
        if reply.input_bytes_max:
            self.input_bytes_max, self._heard_at = reply.input_bytes_max, time.monotonic()
        if refusals != group.refusals or group.stage is _Stage.DURABLE:
            return
        if reply.error:  # R230
            self.error = Error(printable(reply.error))
        elif reply.has_ended:
            self.error = Cancelled(f"batch {self._batch} has ended or was cancelled, and takes no "
                                   "more files")
        elif is_hold and reply.missing:
            self._on_missing(group, reply.missing)
        elif is_hold:
            self._on_durable(group)
        elif reply.no_room:
            self._on_refusal(group, reply)

    def _on_missing(self, group: _Group, missing: bytes) -> None:
        names = dict.fromkeys(split_names(missing))
        for earlier in itertools.takewhile(lambda each: each is not group, self._groups):
            for name in names.keys() & earlier.parcel.pieces.keys():  # that group brings it
                del names[name]
        unsent = group.unsent
        unsent.waited_us = int(1e6 * (self._refused_at and time.monotonic() - self._refused_at))
        unsent.unread[:] = list(self._unread) if self._refused_at else []
        unsent.bytes = sum(group.parcel.pieces[name][2] for name in names)
        group.stage, group.puts = _Stage.PUTTING, group.parcel.puts(b"".join(names), unsent)

    def _on_durable(self, group: _Group) -> None:
        group.stage, group.unsent.bytes = _Stage.DURABLE, 0
        while self._groups and self._groups[0].stage is _Stage.DURABLE:
            self._bytes -= self._groups.popleft().parcel.size
            self.ended += 1
            self._refused_at, self._has_warned, self.is_refused = 0.0, False, False

    def _on_refusal(self, group: _Group, reply: pb.StoreReply) -> None:
        now = time.monotonic()
        group.stage, group.refusals = _Stage.NEW, group.refusals + 1
        self._refused_at = self._refused_at or now
        if group is not self._groups[0]:  # it tries again when it is the first
            return
        self.is_refused, self._retry_at = True, now + ASK_FOR_ROOM_S
        if reply.shortage:
            cure = ". Use map(), which reads results meanwhile"
            self.error = NoRoom(printable(reply.no_room)
                                + cure * (reply.shortage == pb.StoreReply.UNREAD))
        elif now > self._refused_at + _WARN_OF_NO_ROOM_S and not self._has_warned:
            self._has_warned = True
            log.warning("fanmill: batch %d cannot send files yet: %s", self._batch,
                        printable(reply.no_room))
        if self.error:
            self._refused_at = 0.0
