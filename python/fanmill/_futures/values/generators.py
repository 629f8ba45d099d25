"""Keeps track of the copies of the program's random generators, which snapshots bring to a tool.

The client gives each generator a number. The calls get a stream for each number that their seeds
name (tool/seeds.py). Any other copy, as in an argument, keeps its state. A tool reports such a
copy after a call has drawn from it, because many objects carry a generator that they never use.
"""
from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import sys
from typing import Any, Iterator, NamedTuple

from .streams import digest_of, import_hidden, is_iterator, library_of

WARNING = ("several calls get equal copies of a random generator in their arguments, so they draw "
           "the same numbers. Use a global generator, or make one in each call")
REFUSAL = ("several processes draw the same numbers, because the initializer gives them one seed "
           "for a kind of generator that Fanmill cannot seed. Make the generator in the call, from "
           "the call's arguments")
LASTING = -1 << 33  # The numbers of watch_lasting() count down from this one.

# A draw has the number of the generator, the digest of its first state, and the number of its
# copy. An older detached answer lacks the last one.
Draw = tuple[int, ...]

_RECORDS_MIN = 1024
_FEW = 64
_numbers = itertools.count()


@dataclasses.dataclass(slots=True)
class Record:
    """The client's knowledge of one generator."""

    generator: Any  # This reference keeps the id from being reused.
    number: int = dataclasses.field(default_factory=_numbers.__next__)
    digest: int = 0  # of the state at its last round
    rounds: int = 0  # with that state


class _Copy(NamedTuple):
    generator: Any
    draw: Draw
    state: int  # at the last look
    owner: object  # None: it ends with its call


loaded: dict[object, dict[int, Any]] = {}  # the newest copies, by their owner and their number
_records: dict[int, Record] = {}  # by id
_records_max = _RECORDS_MIN
_copies: dict[int, _Copy] = {}  # the watched ones, by id
_copy_numbers = itertools.count(int(os.urandom(7).hex(), 16))
_owners: list[object] = [None]  # the last one owns the copies that are loaded now


def record_of(generator: Any) -> Record:
    # An iterator may keep a large container alive.
    if len(_records) >= _records_max or id(generator) not in _records and (
            is_iterator(type(generator)) and len(_records) < _FEW):
        _forget_unused()
    return _records.get(id(generator)) or _records.setdefault(id(generator), Record(generator))


def reduce(generator: Any, found: dict[int, Any]) -> tuple[Any, ...]:
    """A hidden generator arrives as that of the tool. `found` receives any other, by its id."""
    if library := library_of(generator):
        return import_hidden, (library,)
    make, arguments, *rest = generator.__reduce_ex__(5)
    found[id(generator)] = generator
    state = record_of(generator).number, rest[0] if rest else None
    return make, arguments, state, None, None, _restore


def watch_lasting(position: int, generator: Any) -> None:
    """The initializer of each process seeds this generator, perhaps with the same seed."""
    _watch(generator, LASTING - position, LASTING)


def unwatch(generator: Any) -> None:
    _copies.pop(id(generator), None)


def take_draws() -> list[Draw]:
    """Returns each watched copy that has changed since the last look."""
    draws = []
    for key, copy in list(_copies.items()):
        if (state := digest_of(copy.generator)) != copy.state:
            draws.append(copy.draw)
            _copies[key] = copy._replace(state=state)
        if copy.owner is None:
            del _copies[key]
    loaded.pop(None, None)
    return draws


@contextlib.contextmanager
def owned_by(owner: object) -> Iterator[None]:
    """Keeps the copies that the block loads, because later calls use them."""
    _owners.append(owner)
    try:
        yield
    finally:
        _owners.pop()


def release(owner: object) -> None:
    """Stops watching the copies of an owner after the next take_draws()."""
    for key in map(id, loaded.pop(owner, {}).values()):
        if key in _copies:
            _copies[key] = _copies[key]._replace(owner=None)


def _restore(generator: Any, numbered: tuple[int, Any]) -> None:
    number, state = numbered
    if state is not None:
        (getattr(generator, "__setstate__", None) or vars(generator).update)(state)
    copies = loaded.setdefault(_owners[-1], {})
    _watch(generator, number, None if number in copies else _owners[-1])
    if _owners[-1] is None or number not in copies:
        copies[number] = generator


def _watch(generator: Any, number: int, owner: object) -> None:
    state = digest_of(generator)
    _copies[id(generator)] = _Copy(generator, (number, state, next(_copy_numbers)), state, owner)


def _forget_unused() -> None:
    """The generators of NumPy allow no weak references."""
    global _records_max
    probe = Record(object())
    unused = sys.getrefcount(probe.generator)
    for key, record in list(_records.items()):
        if sys.getrefcount(record.generator) <= unused:
            _records.pop(key, None)
    _records_max = max(_RECORDS_MIN, 2 * len(_records))
