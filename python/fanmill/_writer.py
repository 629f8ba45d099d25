"""Sends the items of an iterable to the ventilator, and seals the batch (R80 to R83, R112)."""
from __future__ import annotations

import collections
import contextlib
import itertools
import math
import time
from typing import Any, Callable, Iterable, Iterator, NamedTuple, Sized

from . import fanmill_pb2 as pb
from ._codec import LARGE_VALUE_BYTES_MAX, VALUE_BYTES_MAX
from ._errors import Error, printable
from ._iterator_watch import IteratorWatch
from ._link import REPEAT_S, Link
from ._parcel import Item, Parcel
from ._stale import InputCheck
from ._stand_in import stand_in
from ._store import Store
from ._store_link import AHEAD_BYTES_MAX

_APPEND_TASKS_MAX = 8192
APPEND_BYTES_AIM = 256 << 10
_UNSAVED_BYTES_MAX = 2 << 20
_UNSAVED_APPENDS_MAX = 64
_WAITING_PARTS_MAX = 4096
_GATHER_S = 0.01
_IDLE_S = 6.0  # R112


def iterate(items: Iterable[Any]) -> Iterator[Any]:
    if isinstance(items, (str, bytes)):
        raise TypeError("expected an iterable of items, not a single str or bytes")
    return iter(items)


def pack(what: str, value: bytes, item: Any, spec: pb.Spec,
         copy_bytes: int = 0) -> tuple[Parcel, pb.Attachment]:
    """Returns the parts of a task that travel through the store, if the batch allows them."""
    limit = LARGE_VALUE_BYTES_MAX if spec.files.large_values else VALUE_BYTES_MAX
    if len(value) > limit:
        raise ValueError(f"{what} has {len(value)} bytes; the limit is {limit}. Pass large data in "
                         "files, or lower the chunksize")
    parcel, attachment = Parcel(copy_bytes), pb.Attachment()
    if len(value) > VALUE_BYTES_MAX:
        attachment.value.CopyFrom(parcel.add(value))
    if type(item) is Item:
        if not spec.files.HasField("common"):
            raise ValueError(f"{what} has files, so its batch needs the option files, which may be "
                             "{}, and a function, a Tool or a Command")
        attachment.files.CopyFrom(parcel.add_list(item.files))
    return parcel, attachment


class Source:
    """Takes items from the caller's iterable, and encodes them."""

    def __init__(self, items: Iterable[Any], encode: Callable[[Any], bytes],
                 cost_us: Callable[[Any], int] | None = None) -> None:
        self.taken = 0
        self.is_over = False
        self.kept: dict[int, bytes] | None = None  # if set, receives the value of each task
        self.last: Any = None  # only the last item of an append can be large, or have files
        self.lineage = b""  # of that item's checkpoints; empty: its number names them (R294)
        self.costs_us: list[int] = []  # of the last take(), if the items have their own costs
        self._cost_us = cost_us
        self._items = iterate(items)
        self._may_block = not isinstance(items, Sized)
        # The program's code may block, or change the files of an earlier item.
        self.runs_code = type(items) not in (list, tuple, range)
        self.watches_environment = False  # The tasks have the variables of the batch's start.
        self._encode = encode

    def take(self, most: int, under_way: int) -> list[bytes]:
        """Returns the values for one append. `under_way` tasks keep the cluster busy meanwhile."""
        if self._may_block:  # the items that are gathered here would have to wait for it
            most = min(most, 1 + under_way // 32)
        values: list[bytes] = []
        size = 0
        self.costs_us.clear()
        encode, cost_us, now = self._encode, self._cost_us, time.monotonic
        until = now() + _GATHER_S
        items = itertools.islice(self._items, most)
        watch = IteratorWatch() if self.watches_environment else None
        for item in watch.each(items, self.taken) if watch else items:
            if cost_us is not None:
                self.costs_us.append(cost_us(item.value if type(item) is Item else item))
            try:
                value = encode(item)
            except TypeError:
                if type(item) is not Item:
                    raise
                values.append(encode(item.value))
                break
            values.append(value)
            size += len(value)
            if size > APPEND_BYTES_AIM or now() > until:
                break
        else:
            self.is_over = len(values) < most
        if watch and values:
            watch.check()
        if self.kept is not None:
            self.kept.update(enumerate(values, self.taken))
        self.taken += len(values)
        if values:
            self.last = item
        return values


class _Part(NamedTuple):
    """Tasks that wait for their append. Only the last one can have an attachment."""

    values: list[bytes]
    costs_us: list[int]
    attachment: bytes
    size: int
    uploads: int  # so many have to end first (R177)
    reads_files: bool


class Writer:
    """Keeps each append until it is durable. Only the caller's iterable can block a step."""

    def __init__(self, link: Link, opened: pb.BatchOpened, source: Source, ahead: int,
                 spec: pb.Spec, store: Store, check: InputCheck) -> None:
        self._check = check
        self.link = link
        self.store = store
        self._spec = spec
        self.batch = opened.batch
        self.consumed = 0  # results that the caller has used; the writer stays `ahead` of them
        self.durable = 0
        self.is_sealed = False
        self.refusal = ""  # why the ventilator accepts nothing more
        self._source = source
        self._ahead = ahead
        self._room = opened.room_bytes
        # Each append has its number on the link.
        self._unsaved: collections.deque[tuple[pb.Envelope, int]] = collections.deque()
        self._unsaved_bytes = 0
        self._waiting: collections.deque[_Part] = collections.deque()
        self._waiting_bytes = 0
        self._appended = 0  # tasks
        self._must_resend = False
        self._may_have_gap = False
        self._is_sealing = False
        self._contact = time.monotonic()

    def step(self) -> bool:
        """Returns True if the next step can follow without waiting for a message."""
        return self._advance(self._source.is_over) and self._add()

    def links(self) -> list[Link]:
        return [self.link, *self.store.links()]

    def _advance(self, may_seal: bool) -> bool:
        """Moves the tasks that were taken. Returns True if the ventilator can take more."""
        self.store.step()
        for message in self.link.receive():
            if message.appended.batch == self.batch:
                self._on_appended(message.appended)
        if self.store.uploader.error:
            raise self.store.uploader.error
        if self.is_sealed or self.refusal or self.link.has_unsent():
            return False
        quiet = time.monotonic() - self._contact
        if may_seal and not self._unsaved and not self._waiting:
            if not self._is_sealing or quiet > REPEAT_S:
                self._is_sealing = True
                self._send(pb.Envelope(seal=pb.Seal(batch=self.batch, tasks=self.durable)))
        elif quiet > self._quiet_max() and (
                not self._unsaved or self.link.has_passed(self._unsaved[0][1])):
            # An empty append requests the durable count.
            self._must_resend = bool(self._unsaved)
            self._send(self._append(self.durable, []))
        self._append_ready()
        return self._may_append()

    def _quiet_max(self) -> float:
        return REPEAT_S if self._unsaved or not self._room else _IDLE_S

    def _on_appended(self, reply: pb.Appended) -> None:
        if reply.error:
            self.refusal = printable(reply.error)
            return
        if reply.tasks < self.durable:
            raise Error(f"the ventilator has lost saved tasks of batch {self.batch}: it had "
                        f"{self.durable} and now has {reply.tasks}. Unless its state was "
                        "restored, check its disk")
        if has_grown := reply.tasks > self.durable:
            self._contact = time.monotonic()
        self.durable, self._room, self.is_sealed = reply.tasks, reply.room_bytes, reply.sealed
        while self._unsaved and self._unsaved[0][0].append.first < self.durable:
            self._unsaved_bytes -= self._unsaved.popleft()[0].append.ByteSize()
        # R81: Behind an append that has passed, only its loss leaves the count as it was.
        if self._room and self._must_resend and not has_grown:
            self._unsaved = collections.deque((each, self._send(each)) for each, _ in self._unsaved)
            self._may_have_gap = False
        self._must_resend = False
        # R82: A full ventilator drops appends. The writer asks before it repeats them.
        self._may_have_gap = bool(self._unsaved) and (self._may_have_gap or not self._room)
        if self._may_have_gap and self._room:
            self._contact = -math.inf

    def _may_append(self) -> bool:
        # The iterable may block, so it also waits until the last append has left.
        return (not self._may_have_gap and not self.link.has_unsent()
                and len(self._unsaved) < _UNSAVED_APPENDS_MAX
                and self._unsaved_bytes < min(self._room, _UNSAVED_BYTES_MAX))

    def _may_overlap(self) -> bool:
        """Returns True if it may take further items while earlier ones wait for their uploads."""
        return (self.store.uploader.wants_more() and len(self._waiting) < _WAITING_PARTS_MAX
                and self._waiting_bytes < _UNSAVED_BYTES_MAX
                and not (self._source.runs_code and self._waiting[-1].reads_files))

    def _add(self) -> bool:
        source, uploader, first = self._source, self.store.uploader, self._source.taken
        under_way = first - self.consumed
        if source.is_over or under_way >= self._ahead or self._waiting and not self._may_overlap():
            return False
        with (stand_in(self._finish_taken) if self._waiting and source.runs_code
              else contextlib.nullcontext()):
            values = source.take(min(self._ahead - under_way, _APPEND_TASKS_MAX), under_way)
        if values:
            self._check.check_values(first, values)
            parcel, attachment = self._pack_last(values)
            if parcel:
                uploader.add(parcel, source.taken - 1, self._spec.hold)
                self.store.ask_more()
            size = sum(map(len, values)) + len(values) + len(attachment)
            self._waiting.append(_Part(values, source.costs_us[:], attachment, size, uploader.added,
                                       bool(parcel and parcel.reads_files)))
            self._waiting_bytes += size
            self._append_ready()
        return True

    def _finish_taken(self) -> bool:
        """Returns False when all tasks have left."""
        self._advance(may_seal=False)
        return not self.refusal and (bool(self._waiting) or self.link.has_unsent())

    def _append_ready(self) -> None:
        waiting, ended = self._waiting, self.store.uploader.ended
        while waiting and waiting[0].uploads <= ended and self._may_append():
            parts = [waiting.popleft()]
            size, values = parts[0].size, parts[0].values[:]
            while (waiting and waiting[0].uploads <= ended and size < APPEND_BYTES_AIM
                   and len(values) < _APPEND_TASKS_MAX
                   and bool(waiting[0].costs_us) == bool(parts[0].costs_us)):
                parts.append(waiting.popleft())
                size += parts[-1].size
                values += parts[-1].values
            message = self._append(self._appended, values)
            has_attachments = any(part.attachment for part in parts)
            for part in parts:
                message.append.cost_us.extend(part.costs_us)
                if has_attachments:
                    message.append.attachment.extend([b""] * (len(part.values) - 1))
                    message.append.attachment.append(part.attachment)
            self._appended += len(values)
            self._waiting_bytes -= size
            if not self._unsaved:
                self._contact = time.monotonic()
            self._unsaved.append((message, self.link.send(message)))
            self._unsaved_bytes += message.append.ByteSize()

    def _pack_last(self, values: list[bytes]) -> tuple[Parcel | None, bytes]:
        """Returns the files and the attachment of the last task. It empties a large value. R177"""
        item, self._source.last = self._source.last, None
        lineage = self._source.lineage
        if len(values[-1]) <= VALUE_BYTES_MAX and type(item) is not Item:
            return None, lineage and bytes(pb.Attachment(lineage=lineage).SerializeToString())
        parcel, attachment = pack(f"task {self._source.taken - 1}", values[-1], item, self._spec,
                                  AHEAD_BYTES_MAX // 2 if self._source.runs_code else 0)
        self._check.check_files(item.files if type(item) is Item else {})
        attachment.lineage = lineage
        if attachment.HasField("value"):
            values[-1] = b""
        return parcel, bytes(attachment.SerializeToString())

    def _append(self, first: int, values: list[bytes]) -> pb.Envelope:
        return pb.Envelope(append=pb.AppendTasks(
            batch=self.batch, first=first, count=len(values), payload_size=list(map(len, values)),
            payloads=b"".join(values)))

    def _send(self, message: pb.Envelope) -> int:
        number = self.link.send(message)
        self._contact = time.monotonic()
        return number
