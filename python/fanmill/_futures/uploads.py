"""Keeps the files of large values in the store of a shared cluster for as long as they are used."""
from __future__ import annotations

import collections
import contextlib
import itertools
import weakref
from typing import Iterable

from .. import fanmill_pb2 as pb
from .._parcel import Parcel, ReadOnly, Reference
from .._pieces import OwnFile
from .._store import Store
from .._uploader import NoRoom
from .values.blobs import Blob


def reference_to(blob: Blob) -> Reference:
    """Returns a reference whose pieces travel with each task that uses it."""
    parcel = Parcel()
    content = parcel.add(OwnFile(blob.path))
    return Reference(content.size, content.name, parcel)


class Uploads:
    """Gives each blob a hold of its own."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._references: weakref.WeakKeyDictionary[Blob, Reference] = weakref.WeakKeyDictionary()
        self._numbers = itertools.count(1)
        self._holds: dict[str, int] = {}  # by the name of the blob
        self._whole: set[str] = set()  # the sink or the uploader has all pieces of these
        self._users: collections.Counter[str] = collections.Counter()  # the tasks of each blob
        self._names: dict[int, list[str]] = {}  # the blobs of each task that has files
        self._dead: collections.deque[str] = collections.deque()  # any thread adds to this
        self._dropped: list[pb.Hold] = []

    def may_overlap(self, blobs: Iterable[Blob]) -> bool:
        """Returns True if the blobs can travel behind other uploads, because they surely fit."""
        size = sum(blob.size for blob in blobs if blob.name not in self._whole)
        return not size or self._store.uploader.may_overlap(size)

    def try_send(self, task: int, blobs: Iterable[Blob],
                 overlaps: bool) -> dict[str, Reference] | None:
        """Returns the references by name, or None if the sink lacks space for now.

        Raises NoRoom if the blobs do not fit although no other task holds any. With `overlaps`, it
        only starts the uploads. Without it, the uploader has to be idle.
        """
        by_name = {blob.name: blob for blob in blobs}
        while True:
            refusal = ""
            try:
                if all(self._try_send(blob, overlaps) for blob in by_name.values()):
                    break
            except NoRoom as error:
                refusal = str(error)  # the error itself would keep the blobs in a cycle
            idle = self._holds.keys() - self._users.keys() - by_name.keys()
            if not idle:
                if refusal and not self._names:
                    raise NoRoom(refusal)
                return None
            self._dead += idle  # a later task sends them again
            self.flush()
        self._names[task] = list(by_name)
        self._users.update(by_name.keys())
        return {name: self._reference_of(blob) for name, blob in by_name.items()}

    def has_other_users(self, blob: Blob) -> bool:
        return self._users[blob.name] > 1

    def on_result(self, task: int) -> None:
        if (names := self._names.pop(task, None)) is not None:
            self._dropped.append(pb.Hold(kind=pb.Hold.OF_TASK, task=task))
            for name in names:
                self._users[name] -= 1
                if not self._users[name]:
                    del self._users[name]

    def flush(self) -> None:
        """Frees the space of the blobs that are gone, and of unused ones if an upload waits."""
        if self._store.uploader.is_refused:
            self._dead += self._holds.keys() - self._users.keys()
        while self._dead:
            self._whole.discard(name := self._dead.popleft())
            with contextlib.suppress(KeyError):
                self._dropped.append(pb.Hold(kind=pb.Hold.COMMON, task=self._holds.pop(name)))
        dropped, self._dropped = self._dropped, []
        if dropped:
            self._store.drop(dropped)

    def _try_send(self, blob: Blob, overlaps: bool) -> bool:
        if blob not in self._references:
            self._references[blob] = reference_to(blob)
            weakref.finalize(blob, self._dead.append, blob.name).atexit = False
        if blob.name in self._whole:
            return True
        parcel = self._references[blob].unsent
        hold = self._holds.setdefault(blob.name, next(self._numbers))
        if parcel and overlaps:
            self._store.uploader.add(parcel, hold=hold)
        elif parcel and not self._store.try_send(parcel, hold):
            return False
        self._whole.add(blob.name)
        return True

    def _reference_of(self, blob: Blob) -> Reference:
        reference = self._references[blob]
        unsent = None if blob.name in self._whole else reference.unsent
        return ReadOnly(reference.size, reference.name, unsent)
