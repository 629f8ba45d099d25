"""Gives the packs of a Backlog to the Writer of the batch, with the files that they need."""
from __future__ import annotations

import pickle
import time
from typing import Any, Iterator

from .._codec import VALUE_BYTES_MAX
from .._errors import Error, printable
from .._function import HOME
from .._link import Link
from .._parcel import Item
from .._store import Store
from .._uploader import ASK_FOR_ROOM_S, NoRoom
from .._writer import APPEND_BYTES_AIM
from .answers import failure_of
from .backlog import Backlog
from .captures import name_of
from .messages import INLINE_BYTES_MAX, Pack
from .schedule import Calls, Job
from .uploads import Uploads
from .values import blobs
from .values.blobs import Blob, BlobFolder

_APPEND_TASKS_MAX = 256
_FUNCTION_BYTES_MAX = 2048
_AHEAD_EVERY_S = 0.1
_AHEAD_BYTES_MAX = 256 << 20
_INLINE_WEIGHT = 16  # the ventilator has far less space for values than the sink has for files
# Calls of unknown speed go ahead singly, which wastes time if they turn out to be quick.
_BLIND_PACKS_PER_S = 8000  # after the time that a process needs to start
_START_S = 0.3


def pack_bytes(calls: Calls, retries: int | None = None) -> bytes:
    job = calls.job
    seeds = calls.seeds or [future.seeds for future in calls.targets]
    first = calls.targets.start if calls.seeds else 0
    return pickle.dumps(tuple(Pack(job.number, job.function, job.is_constant, calls.classes,
                                   calls.parents, bytes(calls.surroundings), int(job.style),
                                   calls.items, retries, job.found.is_data, seeds, first)), 5)


def move_function_to_file(job: Job, folder: BlobFolder) -> None:
    """Many waiting packs would each repeat the function. Quick packs are faster without a file."""
    if job.function and type(data := job.function[0]) is bytes and len(data) > _FUNCTION_BYTES_MAX:
        job.function = folder.add(data), *job.function[1:]


def label_of(calls: Calls) -> bytes:
    """Returns the line that `fanmill ps` shows for the task."""
    name = printable(name_of(calls.job.kind))[:100].replace("\n", " ")
    count = len(calls.items)
    return (f"{name} ({count} calls)\n" if count > 1 else f"{name}\n").encode()


def blobs_of(calls: Calls) -> Iterator[Blob]:
    snapshots: list[Any] = [calls.job.function or (), calls.classes or (), calls.surroundings.blobs,
                            *(calls.parents or {}).values()]
    if tuple in set(map(type, calls.items)):
        snapshots += [item for item in calls.items if type(item) is tuple]
    return (part for snapshot in snapshots for part in snapshot if type(part) is Blob)


class Packs:
    """Takes the place of a Source."""

    def __init__(self, backlog: Backlog) -> None:
        self.taken = 0
        self.is_over = False
        self.has_more = self.runs_code = False
        self.last: Item | None = None
        self.lineage = b""
        self.costs_us: list[int] = []
        self._backlog = backlog

    def begin(self, store: Store, link: Link) -> None:
        """Takes the store of the batch and the link of its writer, before the first pack."""

    def on_result(self, task: int) -> None:
        """Frees what only this task has needed."""

    def free_space(self) -> None:
        """Drops the uploads that are no longer needed."""


class PrivatePacks(Packs):
    """`folder` is a folder that the tools can read."""

    def __init__(self, backlog: Backlog, folder: str) -> None:
        super().__init__(backlog)
        self._folder = folder
        self._files: dict[int, str] = {}  # the packs that are files, by task

    def take(self, most: int, under_way: int) -> list[bytes]:
        """Small packs share an append, which saves the ventilator a commit for each."""
        values: list[bytes] = []
        while len(values) < _APPEND_TASKS_MAX and (calls := self._backlog.take(self.taken)):
            value = pack_bytes(calls)
            if is_large := len(value) > INLINE_BYTES_MAX:
                self._files[self.taken] = blobs.write(self._folder, value)
                value = pickle.dumps(self._files[self.taken])
            self.taken += 1
            values.append(label_of(calls) + value)
            self.lineage = calls.lineage
            if is_large or self.lineage or sum(map(len, values)) > APPEND_BYTES_AIM:
                break
        self.has_more = bool(values) and self._backlog.has_waiting()
        self.is_over = not values and self._backlog.is_over()
        return values

    def on_result(self, task: int) -> None:
        if task in self._files:
            blobs.delete(f"{self._folder}/{self._files.pop(task)}")


class SharedPacks(Packs):
    """The cluster can withdraw tasks and drop holds, so packs go ahead."""

    def __init__(self, backlog: Backlog, folder: BlobFolder) -> None:
        super().__init__(backlog)
        self._folder = folder
        self._unsent: Calls | None = None  # it waits for space in the sink
        self._ask_for_room_at = self._ahead_at = 0.0
        self._answered_at = time.monotonic()
        self._weights: dict[int, int] = {}  # by task
        self._weight = 0
        self._files: dict[int, Blob] = {}  # the packs that are files, by task

    def begin(self, store: Store, link: Link) -> None:
        self._store = store
        self._link = link
        self._uploads = Uploads(store)

    def take(self, most: int, under_way: int) -> list[bytes]:
        """Only the last task of an append can have files. Only packs that go ahead share one."""
        values: list[bytes] = []
        # Calls that wait here for a slow link can still form larger packs, without a recall.
        size, aim = 0, min(APPEND_BYTES_AIM, self._link.window_bytes())
        self.costs_us.clear()
        self._uploads.flush()
        while (calls := self._unsent or self._next()) and (value := self._send(calls)):
            values.append(value)
            # A repeated pack overtakes those that wait ahead.
            self.costs_us.append(int(calls.is_claimed and self._backlog.has_ahead()))
            size += len(value)
            self.lineage = calls.lineage
            if (self.last or self.lineage or calls.is_claimed or size > aim
                    or len(values) >= _APPEND_TASKS_MAX):
                break
        if not any(self.costs_us):
            self.costs_us.clear()
        self.has_more = bool(values) and self._backlog.has_waiting()
        self.is_over = not values and self._backlog.is_over()
        return values

    def on_result(self, task: int) -> None:
        self._weight -= self._weights.pop(task, 0)
        self._answered_at = time.monotonic()
        self._uploads.on_result(task)
        self._files.pop(task, None)

    def free_space(self) -> None:
        self._uploads.flush()

    def _next(self) -> Calls | None:
        if self._store.uploader.fills_link():  # calls that wait here can still be cancelled
            return None
        if calls := self._backlog.take(self.taken):
            return calls
        now = time.monotonic()
        if not self._weights or not self._backlog.has_waiting():
            self._ahead_at = now + _AHEAD_EVERY_S
        if now < self._ahead_at:
            return None
        room = min(_AHEAD_BYTES_MAX, self._store.uploader.input_bytes_max // 4 or _AHEAD_BYTES_MAX)
        silence = max(0.0, now - self._answered_at - _START_S)
        blind_max = int(_BLIND_PACKS_PER_S * silence)
        if self._weight < room and (calls := self._backlog.take(self.taken, blind_max)):
            if self._weight > room // 2:
                move_function_to_file(calls.job, self._folder)
            return calls
        self._ahead_at = now + _AHEAD_EVERY_S
        return None

    def _send(self, calls: Calls) -> bytes | None:
        """Returns the value of the task, unless its files have to wait."""
        self._unsent = calls
        if time.monotonic() < self._ask_for_room_at:
            return None
        label, pack, files = label_of(calls), pack_bytes(calls), set(blobs_of(calls))
        if len(label) + len(pack) > VALUE_BYTES_MAX:  # As a file, it can wait for space.
            file = self._files[self.taken] = self._folder.add(pack)
            files.add(file)
            pack = pickle.dumps(file.name)
        value = label + pack
        if files:
            overlaps = self._uploads.may_overlap(files)
            if not overlaps and not self._store.uploader.is_idle():
                return None
            try:
                references = self._uploads.try_send(self.taken, files, overlaps)
            except NoRoom as error:
                self._unsent = None
                self._files.pop(self.taken, None)
                self._backlog.start(self.taken)
                self._backlog.settle(self.taken, [
                    calls if len(calls.items) > 1 else failure_of(calls, Error(str(error)))])
                return None
            if references is None:
                self._ask_for_room_at = time.monotonic() + ASK_FOR_ROOM_S
                return None
            self.last = Item(value, {f"{HOME}/{name}": each for name, each in references.items()})
        if not self._weights:
            self._answered_at = time.monotonic()
        self._weights[self.taken] = weight = _INLINE_WEIGHT * len(value) + sum(
            each.size for each in files if not self._uploads.has_other_users(each))
        self._weight += weight
        self._unsent = None
        self.taken += 1
        return value
