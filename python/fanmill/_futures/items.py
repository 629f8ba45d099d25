"""Reads the items of a map, and takes a snapshot of each one before it reads the next."""
from __future__ import annotations

import contextlib
import itertools
import math
import threading
import time
from typing import Any, Callable, Iterable, Iterator

from .._errors import Error
from .._iterator_watch import IteratorWatch
from .dependents import Parent, check_parents
from .rounds import Round
from .schedule import Calls, Job
from .surroundings import Message, Observer, reassigned
from .values import settings
from .values.blobs import Blob
from .values.snapshots import (BLOB_BYTES_MIN, NUMBERS, ClientFreezer, Found, Recipe, Snapshot,
                               explain, throw)

NUMBER_BYTES = 9

_BLOCK_AIM_S = 0.005  # the first items of a slow iterator start early
_JOIN_S = 0.0005  # A small list gets a single check of the surroundings.
_BLOCK_ITEMS_MAX = 16384
_BLOCKED_S = 0.05
_FOUND_MAX = 64

Send = Callable[[Calls, list[Parent]], None]  # takes calls, and the futures that they wait for


def size_of(snapshot: Snapshot) -> int:
    """Returns the bytes that a call with this snapshot adds to its pack, with its own files."""
    if len(snapshot) == 1 and type(snapshot[0]) is bytes:
        return len(snapshot[0])
    return sum(len(part) if type(part) is not Blob else NUMBER_BYTES if part.is_shared
               else part.size for part in snapshot)


class ItemReader:
    """The classes of the items travel once for each pack. `with_tokens` leaves them out."""

    def __init__(self, items: Iterable[Any], job: Job, freezer: ClientFreezer,
                 with_tokens: ClientFreezer, observer: Observer, send: Send) -> None:
        self.count = 0  # of the sent calls
        self.is_strict = False  # an item that does not pickle raises here, and not in its call
        self._items: Iterator[Any] | None = iter(items)
        self._is_at_hand = type(items) in (range, list, tuple)  # reading them changes no item
        self._job = job
        self._freezer, self._with_tokens = freezer, with_tokens
        self._observer = observer
        self._message: Message | None = None  # the surroundings before the present block
        self._settings = settings.of_program()
        self._round = Round()
        self._round.seeds(job.found.generators.values(), ())  # The iterator may draw from them.
        self._of_items: dict[int, Any] = {}  # the generators of the code in the unsent items
        self._watches_settings = not self._is_at_hand
        self._send = send
        self._lock = threading.RLock()  # for sending, which the pump's thread may also do
        self._begun = math.inf  # the block that is being read
        self._block = 1
        self._unsent: list[Any] = []
        self._item_bytes = NUMBER_BYTES
        self._own_classes: dict[int, type] = {}
        self._classes: Snapshot | None = None
        self._has_items, self._code_max = False, 0
        self._forget_classes()
        if job.progress:
            job.progress.hold()

    def read_to(self, end: float) -> int:
        """Reads items until `end` of them are sent, or all. Returns the number of all sent ones."""
        goal, joins_until = self.count, time.monotonic() + _JOIN_S
        while self._items is not None and goal < end:
            most, begun = int(min(self._block, end - goal)), time.monotonic()
            goal, self._begun = goal + most, begun
            before = settings.changed() if self._watches_settings else None
            block: Iterator[Any] = itertools.islice(self._items, most)
            if most > 1 and not self._is_at_hand:
                with self._lock:
                    self._message = self._observer.for_calls(self._found.code, self._settings)
                watch = IteratorWatch()
                self._read(watch.each(block, self.count))
                watch.check()
            else:
                self._read(block)
            if before is not None:
                self._check_settings(before)
            fits = int(most * _BLOCK_AIM_S / max(time.monotonic() - begun, 1e-9))
            self._block = max(1, min(fits, 16 * most, _BLOCK_ITEMS_MAX))
            self._begun = math.inf
            if self._is_at_hand and self.count + len(self._unsent) == goal < end and (
                    time.monotonic() < joins_until):
                continue
            self._flush()
            self._message = None
            if self.count < goal:
                self.close()
        return self.count

    def is_open(self) -> bool:
        return self._items is not None

    def send_if_blocked(self) -> None:
        """The iterator may be waiting, perhaps for the calls of the items that it has yielded."""
        if time.monotonic() > self._begun + _BLOCKED_S and self._lock.acquire(blocking=False):
            with contextlib.suppress(Exception):  # the reading thread will get the same error
                self._flush(is_blocked=True)
            self._lock.release()

    def close(self) -> None:
        if self._items is not None:
            self._items = None
            if self._job.progress:
                self._job.progress.release()

    def _read(self, items: Iterable[Any]) -> None:
        if self._is_at_hand:
            items = list(items)
            if NUMBERS.issuperset(map(type, items)):
                self._unsent += items
                return
        unsent = self._unsent
        for item in items:
            if (kind := type(item)) in NUMBERS or (kind is str or kind is bytes) and (
                    len(item) <= self._item_bytes < BLOB_BYTES_MIN):
                unsent.append(item)
            else:
                self._add(item)

    def _check_settings(self, before: settings.Settings) -> None:
        if keys := settings.lasting_changes(before, settings.changed()):
            raise Error(f"the iterator of a map has changed {settings.name_of(keys[0])}, but the "
                        "calls have the value from the start of the map. Change it before the map, "
                        "or call submit() for each item")

    def _check_assignments(self, message: Message) -> None:
        """All items of a block get the values that the program has after the last of them."""
        if self._message and self._message is not message and (
                keys := reassigned(self._message, message)):
            raise Error(f"{'.'.join(keys[0])} has changed while a map read its items, so a call "
                        "would get the value of a later item. Pass the value as an argument, or "
                        "call submit() for each item")

    def _add(self, item: Any) -> None:
        found = self._found
        if type(item) not in (str, bytes) or (size := len(item)) >= BLOB_BYTES_MIN // 4:
            try:
                snapshot = self._with_tokens.freeze(item, found)
                if found.functions or found.generators:
                    self._take_generators(found)
                if found.futures or len(found.classes) > len(self._own_classes) or (
                        len(found.code) > self._code_max):
                    with self._lock:
                        return self._add_special(item, snapshot)
            except Exception as error:  # the call fails at its position, and the others run
                found.futures.clear()
                found.classes = dict(self._own_classes)
                explain(error, "An item of the map could not be pickled or stored.")
                if self.is_strict:
                    raise
                snapshot = self._freezer.freeze(Recipe(throw, error), found)
            item, size = snapshot, size_of(snapshot)
        if size > self._item_bytes:
            self._item_bytes = size
        self._unsent.append(item)

    def _take_generators(self, found: Found) -> None:
        """Starts new calls for an item whose functions have other generators."""
        captured = self._freezer.captured(found) if found.functions else {}
        found.functions.clear()
        found.generators.clear()
        if not captured.keys() <= self._of_items.keys():
            with self._lock:
                self._flush()
                self._of_items = captured

    def _add_special(self, item: Any, snapshot: Snapshot) -> None:
        """Starts new calls for an item that has a future, a further class, or much further code."""
        self._flush()
        found = self._found
        if self._has_items and max(len(found.classes), len(found.code)) > _FOUND_MAX:
            self._forget_classes()
            return self._add(item)
        self._has_items, self._code_max = True, len(found.code) + _FOUND_MAX
        parents, found.futures = found.futures, {}
        check_parents(parents.values())
        if len(found.classes) > len(self._own_classes):
            self._classes = self._freezer.freeze(tuple(found.classes.values()), found)
            self._own_classes = dict(found.classes)
            self._of_code.update(found.generators)
            found.functions.clear()
            found.generators.clear()
            self._parents.update(found.futures)
            found.futures = {}
        self._item_bytes = size_of(snapshot)
        self._unsent.append(snapshot)
        if parents:
            self._flush(parents)

    def _flush(self, parents: dict[int, Parent] | None = None, is_blocked: bool = False) -> None:
        """While the iterator is blocked, the reading thread may still add an item."""
        with self._lock:
            if count := len(self._unsent):
                targets = range(self.count, self.count + count)
                message = self._observer.for_calls(self._found.code, self._settings,
                                                   is_map=not self.count)
                self._check_assignments(message)
                calls = Calls(self._job, self._unsent[:count], targets, self._item_bytes, message,
                              dict(self._own_classes), self._classes, seeds=self._round.seeds(
                                  [*self._of_code.values(), *self._of_items.values()],
                                  self._observer.generators_of(self._found.code)))
                self._send(calls, list({**self._parents, **(parents or {})}.values()))
                self.count += count
                del self._unsent[:count]
            if not is_blocked:
                self._item_bytes = NUMBER_BYTES

    def _forget_classes(self) -> None:
        self._found = Found()
        self._found.code.update(self._job.found.code)
        self._parents = dict(self._job.found.futures)  # of the function and of the classes
        self._of_code = dict(self._job.found.generators)  # likewise
        self._own_classes, self._classes = {}, None
        self._has_items, self._code_max = False, len(self._found.code) + _FOUND_MAX
