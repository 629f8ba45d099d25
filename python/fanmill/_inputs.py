"""Reads the input values of a batch from the ventilator (R134)."""
from __future__ import annotations

import bisect
import itertools
from typing import Any, Callable, Iterable, Iterator

from . import fanmill_pb2 as pb
from ._connection import Connection, pauses
from ._downloader import Download
from ._errors import Error, Unavailable, printable
from ._link import REPEAT_S
from ._store import Store
from ._watch import Watch


class Block:
    """The values of one append."""

    def __init__(self, append: pb.AppendTasks) -> None:
        self.tasks = range(append.first, append.first + append.count)
        self.left = append.count
        self._range = append.range if append.HasField("range") else None
        self._payloads = append.payloads
        self._attachments = append.attachment
        self._offsets = [0, *itertools.accumulate(append.payload_size)]

    def large_value(self, task: int) -> pb.Content | None:
        if not self._attachments:
            return None
        attachment = pb.Attachment.FromString(self._attachments[task - self.tasks.start])
        return attachment.value if attachment.HasField("value") else None

    def payload(self, task: int) -> bytes:
        if self._range is not None:
            return b"%d" % (self._range.start + task * self._range.step)
        index = task - self.tasks.start
        return self._payloads and self._payloads[self._offsets[index]:self._offsets[index + 1]]


class Inputs:
    """Reads as far as needed, and keeps a block until all its values are taken."""

    def __init__(self, connection: Connection, watch: Watch, store: Store,
                 decode: Callable[[bytes], Any]) -> None:
        self._connection = connection
        self._watch = watch
        self._decode = decode
        self._request = pb.ValuesRequest(batch=watch.batch, request=next(connection.requests))
        self._blocks: list[Block] = []
        self._store = store
        self._next_tasks: Iterator[int] = iter(())
        self._downloads: dict[int, Download] = {}  # by task
        self._read = 0
        self._is_all_read = False

    def fetch_ahead(self, tasks: Iterable[int]) -> None:
        """The caller will take these tasks next, in this order."""
        self._next_tasks = iter(tasks)

    def take(self, task: int) -> Any:
        """REQUIRES: one call at most for each task."""
        block = self._blocks[at := self._find(task)]
        block.left -= 1
        if (content := block.large_value(task)) is None:
            value = block.payload(task)
        else:
            if task not in self._downloads:
                self._downloads[task] = self._store.request(content)
                self._request_behind(task)
            value = bytes(self._store.take(self._downloads.pop(task)))
        if not block.left:
            del self._blocks[at]
        return self._decode(value)

    def _request_behind(self, task: int) -> None:
        """Requests the next large values, as far as their blocks are here."""
        for each in itertools.dropwhile(lambda each: each != task, self._next_tasks):
            if each >= self._read:
                self._next_tasks = itertools.chain([each], self._next_tasks)
                return
            if each != task and (content := self._blocks[self._find(each)].large_value(each)):
                self._downloads[each] = self._store.request(content)

    def _find(self, task: int) -> int:
        """Returns the index of the task's block."""
        while task >= self._read and not self._is_all_read:
            for _ in pauses():
                if self._fetch():
                    break
                self._watch.check()
        at = bisect.bisect(self._blocks, task, key=lambda block: block.tasks.start) - 1
        if at < 0 or task not in self._blocks[at].tasks:
            raise Error(f"the ventilator has lost item {task} of batch {self._watch.batch}")
        return at

    def _fetch(self) -> bool:
        """Returns False if the ventilator has not replied, or has not stored more yet (R113)."""
        request = self._request
        with self._connection.link("ventilator") as link:
            try:
                reply = link.ask(pb.Envelope(values_request=request),
                                 lambda reply: reply.values_reply.request == request.request,
                                 REPEAT_S, awaits_link=False).values_reply
            except Unavailable:
                return False
        if reply.error:
            raise Error(printable(reply.error))
        if reply.spec.packed:
            self._decode = unpack
        for append in reply.tasks:
            self._blocks.append(Block(append))
            self._read = append.first + append.count
        has_moved = reply.last or reply.next != request.cursor
        self._is_all_read = reply.last
        request.cursor, request.request = reply.next, next(self._connection.requests)
        return has_moved


def unpack(payload: bytes) -> list[bytes]:
    """Splits the payload of a command with several values: a varint length before each."""
    values = []
    at = size = shift = 0
    while at < len(payload) and shift < 32:
        byte = payload[at]
        at, size, shift = at + 1, size | (byte & 0x7F) << shift, shift + 7
        if byte < 0x80:
            values.append(payload[at:at + size])
            at, size, shift = at + size, 0, 0
    return values
