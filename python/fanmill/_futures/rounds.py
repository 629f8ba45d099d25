"""Chooses the seeds from which the tools derive the random numbers of calls (tool/seeds.py).

A *round* is one map, one call of submit(), or one Parallel of joblib. The seed of a generator has
the digest of its state, and the number of the earlier rounds with that state. The client never
draws from a generator, because the calls may not use it, and the program's own numbers must stay.
"""
from __future__ import annotations

import contextlib
import contextvars
import functools
import itertools
import re
import sys
import threading
from types import ModuleType
from typing import Any, Iterable, NamedTuple

from .._sources import program_texts
from .values import streams
from .values.generators import record_of
from .values.modules import is_users
from .values.streams import OF_CALLS, ROUND, Seed, Seeds
from .values.twister import has_short_seed

_SEED_CALL = re.compile(rb"\bseed\(|\brandom\.setstate\(|\bfrom random import .*\bseed\b")
_TORCH_SEED_MAX = 1 << 40  # PyTorch takes a larger one from the system.

pinned: contextvars.ContextVar[Batch | None] = contextvars.ContextVar("round", default=None)
_serials = itertools.count()
_lock = threading.RLock()


class Batch(NamedTuple):
    """Some calls of a round that one submit() runs, as for joblib."""

    round: Round
    first: int  # the index of the first call
    functions: list[Any]


class Round:
    """It reads each generator once, and the hidden ones at its start."""

    __slots__ = "_common", "_taken", "_firsts"

    def __init__(self) -> None:
        self._taken: dict[int, Seed] = {}  # by the number of the generator
        self._firsts: dict[int, int] = {}  # likewise the index of the first call of add_own()
        self._common: Seeds = {ROUND: next(_serials)}
        for library, generator in _hidden.seeded():
            self._common[library] = _take_seed(generator)

    def seeds(self, captured: Iterable[Any], named: Iterable[tuple[str, Any]]) -> Seeds:
        """`captured` are the generators that travel with code, and `named` those of modules."""
        if not (captured or named):
            return self._common
        seeds = dict(self._common)
        for name, generator in [*named, *(("", each) for each in captured)]:
            number, seed = self._seed_of(generator)
            seeds[number] = seed
            if name:
                seeds[name] = seed
        return seeds

    def add_own(self, seeds: Seeds, generators: Iterable[tuple[int, Any]]) -> Seeds:
        """Adds the generators of single calls, by their index. The first call keeps its copy."""
        own: dict[int, Seeds] = {}
        for index, generator in generators:
            number, seed = self._seed_of(generator)
            if self._firsts.setdefault(number, index) != index or seed[1]:
                own.setdefault(index, {})[number] = seed
        return {**seeds, OF_CALLS: own} if own else seeds

    def _seed_of(self, generator: Any) -> tuple[int, Seed]:
        number = record_of(generator).number
        return number, self._taken.get(number) or self._taken.setdefault(
            number, _take_seed(generator))


def is_repeat(generator: Any) -> bool:
    """Returns True if an earlier call has got this state of the generator, and counts this one."""
    return _take_seed(generator)[1] > 0


def seeds_of_module(module: ModuleType, name: str) -> Seeds:
    """Returns the seeds for a function of a cluster, whose tool imports its module as `name`."""
    finder = streams.Finder()
    named = [(name + key.removeprefix(module.__name__), each)
             for key, each in finder.in_module(module)]
    for other in filter(is_users, list(vars(module).values())):
        named += finder.in_module(other)
    return {key: seed for key, seed in Round().seeds((), named).items() if type(key) is str}


def _take_seed(generator: Any) -> Seed:
    digest = streams.digest_of(generator)
    with _lock:
        record = record_of(streams.core_of(generator))
        if record.digest != digest:
            record.digest, record.rounds = digest, 0
        record.rounds += 1
        return digest, record.rounds - 1


def _count_cells() -> int:
    """A kept reference to these globals would outlive this package at the exit."""
    return len(vars(sys.modules["__main__"]).get("_ih", ()))


class _Hidden:
    """Finds the hidden generators that the program has seeded. Any other needs no stream."""

    def __init__(self) -> None:
        self._seeded: list[tuple[str, Any]] = []
        self._numpy = self._torch = None  # each is None again once it is seeded
        self._read_modules: set[str] = set()
        self._hooked: set[str] = set()
        self._module_count = self._cell_count = 0

    def seeded(self) -> list[tuple[str, Any]]:
        if len(sys.modules) != self._module_count or (
                _count_cells() != self._cell_count):
            self._read()
        if self._numpy and self._numpy._bit_generator._seed_seq is None:
            self._numpy = self._add("numpy.random")
        if self._torch and self._torch.initial_seed() < _TORCH_SEED_MAX:
            self._torch = self._add("torch")
        return self._seeded

    def _read(self) -> None:
        """The state of `random` shows only a recent seed, so the program's text counts too."""
        self._module_count, self._cell_count = len(sys.modules), _count_cells()
        self._numpy, self._torch = map(streams.hidden_generator, ("numpy.random", "torch"))
        if "random" not in dict(self._seeded):
            new = sys.modules.copy().keys() - self._read_modules
            self._read_modules |= new - {"__main__"} if self._cell_count else new
            generator = self._hook("random")
            if any(map(_SEED_CALL.search, program_texts(new))) or (
                    generator and has_short_seed(generator)):
                self._add("random")

    def _add(self, library: str) -> None:
        """Adds `random` too, because a function such as seed_everything() seeds all libraries."""
        with _lock:
            for name in {library, "random"} - dict(self._seeded).keys():
                self._hook(name)
                if generator := streams.hidden_generator(name):
                    self._seeded = [*self._seeded, (name, generator)]

    def _hook(self, library: str) -> Any:
        """Returns the library's generator if the hook is new."""
        with _lock, contextlib.suppress(KeyError, AttributeError):  # another thread imports it
            if library not in self._hooked and (generator := streams.hidden_generator(library)):
                streams.hook_seed(library, functools.partial(self._on_seed, library, generator))
                self._hooked.add(library)
                return generator
        return None

    def _on_seed(self, library: str, generator: Any) -> None:
        record_of(streams.core_of(generator)).digest = 0
        self._add(library)


_hidden = _Hidden()
