"""Puts several items into one task, for map(chunksize=N)."""
from __future__ import annotations

import collections
import contextlib
import itertools
from typing import Any, Callable, Generator, Iterable, Iterator

from ._codec import IMMUTABLE, snapshot
from ._errors import TaskFailed
from ._terms import micros
from ._writer import iterate


def expect_chunks(expect: float | Callable[[Any], float]) -> Callable[[list[Any]], float]:
    """Turns the expected seconds of an item into a function for those of a chunk."""
    if callable(expect):
        cost_of = expect
        return lambda chunk: sum(micros("the result of expect", cost_of(x)) for x in chunk) / 1e6
    each_us = micros("expect", expect)
    return lambda chunk: each_us * len(chunk) / 1e6


class Chunks:
    """Iterates over lists of items, and turns the lists of their values into single values."""

    def __init__(self, items: Iterable[Any], size: int) -> None:
        self.source = items
        self._items = iterate(items)
        if type(items) not in (range, list, tuple):  # other iterables may change an earlier item
            self._items = (x if type(x) in IMMUTABLE else snapshot(x) for x in self._items)
        self._size = size
        self._lengths: collections.deque[int] = collections.deque()

    def __iter__(self) -> Iterator[list[Any]]:
        while chunk := list(itertools.islice(self._items, self._size)):
            self._lengths.append(len(chunk))
            yield chunk

    def flatten(self, lists: Generator[Any, None, None],
                return_exceptions: bool) -> Generator[Any, None, None]:
        with contextlib.closing(lists):
            for values in lists:
                length = self._lengths.popleft()
                if isinstance(values, TaskFailed):
                    first = values.result.task * self._size
                    values.items = range(first, first + length)
                    if not return_exceptions:
                        raise values
                    values = [values] * length
                yield from values
