"""Reads the items of a map, and takes a snapshot of each one before it reads the next."""
from __future__ import annotations

import itertools
import time
from typing import Any, Callable, Iterable, Iterator

from .blobs import Blob
from .schedule import Calls, Job
from .snapshots import BLOB_BYTES_MIN, NUMBERS, Freezer, Recipe, Snapshot, explain, throw

_BLOCK_AIM_S = 0.005  # the first items of a slow iterator start early
_BLOCK_ITEMS_MAX = 16384
_NUMBER_BYTES = 9


def size_of(snapshot: Snapshot) -> int:
    """Returns the bytes that a call with this snapshot adds to its pack, with its own files."""
    if len(snapshot) == 1 and type(snapshot[0]) is bytes:
        return len(snapshot[0])
    return sum(len(part) if type(part) is not Blob else _NUMBER_BYTES if part.is_shared
               else part.size for part in snapshot)


class ItemReader:
    """`send` takes the calls."""

    def __init__(self, items: Iterable[Any], job: Job, freezer: Freezer,
                 send: Callable[[Calls], None]) -> None:
        self._items: Iterator[Any] | None = iter(items)
        self._is_at_hand = type(items) in (range, list, tuple)  # reading them changes no item
        self._job = job
        self._freezer = freezer.for_items()
        self._send = send
        self._count = 0
        self._block = 1
        self._item_bytes = 0
        if job.progress:
            job.progress.hold()

    def read_to(self, end: float) -> int:
        """Reads items until `end` of them are sent, or all. Returns the number of all sent ones."""
        while self._items is not None and self._count < end:
            most, begun = int(min(self._block, end - self._count)), time.monotonic()
            self._item_bytes = _NUMBER_BYTES
            items = self._snapshots(itertools.islice(self._items, most))
            fits = int(most * _BLOCK_AIM_S / max(time.monotonic() - begun, 1e-9))
            self._block = max(1, min(fits, 4 * most, _BLOCK_ITEMS_MAX))
            targets = range(self._count, self._count + len(items))
            self._count = targets.stop
            if items:
                self._send(Calls(self._job, items, targets, self._item_bytes))
            if len(targets) < most:
                self.close()
        return self._count

    def close(self) -> None:
        if self._items is not None:
            self._items = None
            if self._job.progress:
                self._job.progress.release()

    def _snapshots(self, items: Iterable[Any]) -> list[Any]:
        if self._is_at_hand:
            items = list(items)
            if NUMBERS.issuperset(map(type, items)):
                return items
        snapshot = self._snapshot
        return [item if type(item) in NUMBERS else snapshot(item) for item in items]

    def _snapshot(self, item: Any) -> Any:
        if type(item) not in (str, bytes) or (size := len(item)) >= BLOB_BYTES_MIN // 4:
            try:
                item = self._freezer.freeze(item)
            except Exception as error:  # the call fails at its position, and the others run
                explain(error, "An item of the map could not be pickled or stored.")
                item = self._freezer.freeze(Recipe(throw, error))
            size = size_of(item)
        if size > self._item_bytes:
            self._item_bytes = size
        return item
