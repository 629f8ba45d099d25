"""Gives the packs of a Backlog to the Writer of the batch, with the files that they need."""
from __future__ import annotations

import pickle
import weakref
from typing import Any, Iterator

from .._store import Item, Parcel, Reference, Store
from . import blobs
from .backlog import Backlog
from .blobs import Blob
from .launch import HOME
from .messages import INLINE_BYTES_MAX, Pack
from .schedule import Calls


class PackSource:
    """Takes the place of a Source. `private_folder` is a folder that the tools can read."""

    def __init__(self, backlog: Backlog, private_folder: str | None) -> None:
        self.taken = 0
        self.is_over = False
        self.has_more = False
        self.last: Item | None = None
        self.costs_us: list[int] = []  # A pack declares no cost.
        self.store: Store | None = None
        self._backlog = backlog
        self._private_folder = private_folder
        self._files: dict[int, str] = {}  # the packs that are files, by task
        self._references: weakref.WeakKeyDictionary[Blob, Reference] = weakref.WeakKeyDictionary()

    def take(self, most: int, under_way: int) -> list[bytes]:
        """Returns one pack, because only the last task of an append can have files."""
        calls = self._backlog.take(self.taken)
        self.has_more = calls is not None and self._backlog.has_waiting()
        if calls is None:
            self.is_over = self._backlog.is_closing and not self._backlog.is_busy()
            return []
        job = calls.job
        pack = Pack(job.number, job.function, job.versions, int(job.style), calls.items)
        value = pickle.dumps(tuple(pack), 5)
        if self._private_folder is None:
            if files := {f"{HOME}/{blob.name}": self._send(blob) for blob in _blobs_of(calls)}:
                self.last = Item(value, files)
        elif len(value) > INLINE_BYTES_MAX:
            self._files[self.taken] = blobs.write(self._private_folder, value)
            value = pickle.dumps(self._files[self.taken])
        self.taken += 1
        return [value]

    def on_result(self, task: int) -> None:
        if task in self._files:
            blobs.delete(f"{self._private_folder}/{self._files.pop(task)}")

    def _send(self, blob: Blob) -> Reference:
        """The Writer sends each value with its task. A shared one goes only once, and stays."""
        if blob not in self._references:
            parcel = Parcel()
            content = parcel.add(blob.path)
            self._references[blob] = Reference(content.size, content.name, parcel)
        reference = self._references[blob]
        if blob.is_shared and reference.unsent:
            assert self.store
            self.store.shared.append(reference.unsent)
            reference = self._references[blob] = Reference(reference.size, reference.name)
        return reference


def _blobs_of(calls: Calls) -> Iterator[Blob]:
    snapshots: list[Any] = [calls.job.function or ()]
    if tuple in set(map(type, calls.items)):
        snapshots += [item for item in calls.items if type(item) is tuple]
    return (part for snapshot in snapshots for part in snapshot if type(part) is Blob)
