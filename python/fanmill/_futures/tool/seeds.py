"""Gives each call its own stream of each random generator that several calls would share.

A stream depends only on the seeds of the call's round (rounds.py), and on the call's index there.
A generator without a seed of the client uses its state after its import instead. A generator that
the initializer seeds or makes uses its state after that.
"""
from __future__ import annotations

import contextlib
import functools
import sys
import threading
from types import ModuleType
from typing import Any, Callable, Iterable, Iterator

from ..._errors import Error
from ..values import generators, streams
from ..values.modules import is_users
from ..values.streams import OF_CALLS, ROUND, Seed, Seeds

# One call may have a copy of a generator from each of these, and the copies must differ.
FUNCTION, CLASSES, INITIALIZER = "function", "classes", "initializer"
_SALTS: dict[object, int] = {FUNCTION: 1, CLASSES: 2, INITIALIZER: 3}
_OF_IMPORT = 1 << 47  # counts the rounds of a generator that the client has not read

present: Streams | None = None  # that of this process


class Streams:
    def __init__(self) -> None:
        global present
        present = self
        self.is_on = False  # Each call needs begin() and end().
        # It returns the seeds and the index of the present call.
        self.locate: Callable[[], tuple[Seeds, int] | None] | None = None
        self._hidden: dict[str, Any] = {}  # by library
        self._imported: dict[str, tuple[Any, int]] = {}  # by name, with the digest after the import
        self._seeded: set[str] = set()  # the libraries that the present import seeds
        self._own: dict[int, tuple[Any, int]] = {}  # Likewise for the initializer, by id.
        self._reseeded: set[int] = set()  # by the initializer
        self._origins: dict[int, tuple[Any, Any]] | None = None  # during the initializer
        self._unchanged: dict[int, tuple[Any, Any]] = {}  # each state before the first stream
        self._of_call: list[tuple[Any, Any]] = []  # each state during an import
        self._derived: set[int] = set()  # for the present call
        self._refused: list[tuple[Any, int, object]] = []  # The call must not draw from these.
        self._is_importing = False
        self._inner_index = 0
        for name in streams.LIBRARIES:
            self.on_imported(name)

    def expect(self, has_seeds: bool) -> None:
        """Precedes some calls. `has_seeds` is False if their seeds name no generator."""
        self._derived.clear()
        self._inner_index = 0
        self.is_on = has_seeds or bool(self._imported or self._own)

    def begin(self) -> None:
        """Precedes a call, after its arguments have loaded."""
        self._derived.clear()
        self._refused.clear()
        self._derive()

    def end(self) -> None:
        for generator, digest, mark in self._refused:
            if streams.digest_of(generator) != digest and streams.restart_mark(generator) is mark:
                kind = type(streams.core_of(generator)).__name__
                if streams.is_iterator(type(generator)) or streams.is_sampler(type(generator)):
                    raise Error("the calls would draw the same values from their copies of a "
                                f"{kind}. Draw them in the program, and pass them as arguments; or "
                                "make that object in the call")
                raise Error(f"the calls would draw the same numbers from their copies of a {kind}, "
                            "because Fanmill cannot seed that kind of generator. Make the "
                            "generator in the call, from the call's arguments")

    def call(self, function: Callable[[Any], Any], item: Any) -> Any:
        self._inner_index = 0
        self.begin()
        value = function(item)
        self.end()
        return value

    def numbered(self, items: Iterable[Any], first: int) -> Iterator[Any]:
        """Yields the items of one call, and begins a call of their own for each."""
        for self._inner_index, item in enumerate(items, first):
            if self.is_on:
                self.end()
                self.begin()
            yield item

    def streams_of(self, seeds: Seeds, *owners: str) -> list[Any]:
        """Returns the objects whose whole state begin() replaces."""
        copies = [each for owner in owners
                  for number, each in generators.loaded.get(owner, {}).items() if number in seeds]
        return [*self._hidden.values(), *(
            each for each in copies if streams.is_derivable(each)
            and type(each).__module__.partition(".")[0] in ("random", "numpy", "torch"))]

    def on_imported(self, name: str) -> None:
        if name in streams.LIBRARIES and (generator := streams.hidden_generator(name)):
            with contextlib.suppress(KeyError, AttributeError):
                streams.hook_seed(name, functools.partial(self._on_seed, name))
            self._hidden[name] = generator
            self._note_origin(generator)
            if not self._is_importing:
                self._derive()

    def add_module(self, module: ModuleType) -> None:
        """Takes the generators of a module at the end of its import, unless it is installed."""
        with contextlib.suppress(Exception):  # An odd value must not fail the import.
            if not vars(module).get("__spec__") or is_users(module):  # A script has no spec.
                for name, generator in streams.Finder().in_module(module):
                    self._add(name, generator)

    def wants(self, name: str) -> bool:
        """Returns True if importing() has to surround this import."""
        return not self._is_importing and (
            threading.current_thread() is threading.main_thread()
            and name.partition(".")[0] not in sys.stdlib_module_names)

    @contextlib.contextmanager
    def importing(self, name: str) -> Iterator[None]:
        if wants := self.wants(name):
            self.begin_import()
        try:
            yield
        finally:
            if wants:
                self.end_import()

    def begin_import(self) -> None:
        """An import continues the seeds of the earlier imports, whichever call causes it."""
        self._is_importing = True
        self._of_call = [(each, streams.get_state(each)) for each, _ in self._unchanged.values()]
        for generator, state in self._unchanged.values():
            streams.set_state(generator, state)

    def end_import(self) -> None:
        self._is_importing = False
        while self._seeded:
            library = self._seeded.pop()
            self._add(library, self._hidden[library])
        for generator, state in self._of_call:
            self._unchanged[id(generator)] = generator, streams.get_state(generator)
            streams.set_state(generator, state)
        self._derive()

    @contextlib.contextmanager
    def initializing(self) -> Iterator[list[Any]]:
        """The block adds the values of the script that it has set to the list."""
        values: list[Any] = []
        self._origins = {}
        for generator in (*generators.loaded.get(INITIALIZER, {}).values(), *self._hidden.values(),
                          *(each for each, _ in self._imported.values())):
            self._note_origin(generator)
        try:
            yield values
        finally:
            origins, self._origins = self._origins, None
        own = [generator for key, (generator, origin) in origins.items()
               if key in self._reseeded or not streams.has_only_drawn(generator, origin)]
        imported = {id(generator) for generator, _ in self._imported.values()}
        finder = streams.Finder()
        kept = [each for module in filter(is_users, list(sys.modules.values()))
                for _, each in finder.in_module(module)] + finder.in_values(values, "__main__")
        own += (each for each in kept if id(each) not in imported)
        for count, generator in enumerate(own):
            self._own[id(generator)] = generator, streams.digest_of(generator)
            if not streams.is_derivable(generator):  # Each process may have another seed.
                generators.watch_lasting(count, generator)

    def _add(self, name: str, generator: Any) -> None:
        if name not in self._imported or name not in self._hidden:  # A call may reload a module.
            self._imported[name] = generator, streams.digest_of(generator)
        self._note_origin(generator)
        self.is_on = True

    def _note_origin(self, generator: Any) -> None:
        if self._origins is not None:
            self._origins[id(generator)] = generator, streams.origin_of(generator)

    def _on_seed(self, library: str) -> None:
        if self._is_importing:
            self._seeded.add(library)
        elif self._origins is not None:
            self._reseeded.add(id(self._hidden[library]))

    def _derive(self) -> None:
        """Seeds each generator that has no stream for the present call yet."""
        if self._origins is not None or not (place := self.locate and self.locate()):
            return
        seeds, index = place[0], place[1] + self._inner_index
        if OF_CALLS in seeds:
            seeds = {**seeds[OF_CALLS].get(index, {}), **seeds}
        for key, (generator, (digest, rounds), lasts) in self._due(seeds).items():
            if key in self._derived:
                continue
            self._derived.add(key)
            generators.unwatch(generator)
            if not streams.is_derivable(generator):
                if rounds or index:
                    self._refused.append((generator, streams.digest_of(generator),
                                          streams.restart_mark(generator)))
                continue
            if lasts and id(generator) not in self._unchanged:
                self._unchanged[id(generator)] = generator, streams.get_state(generator)
            streams.derive(generator, digest << 48 | rounds, index)

    def _due(self, seeds: Seeds) -> dict[int, tuple[Any, Seed, bool]]:
        """Returns each generator with its seed, and with True if an import can reach it."""
        due: dict[int, tuple[Any, Seed, bool]] = {}
        for name, (generator, digest) in self._imported.items():
            key, seed = id(streams.core_of(generator)), seeds.get(name)
            if not streams.is_derivable(generator):  # Each process may have seeded it differently.
                if seed and seed[0] == digest:
                    due[key] = generator, seed, True
            elif seed or key not in due:
                due[key] = generator, seed or (digest, _OF_IMPORT + seeds[ROUND]), True
        for name, generator in self._hidden.items():
            if name in seeds:
                due[id(streams.core_of(generator))] = generator, seeds[name], True
        for owner, copies in generators.loaded.items():
            for number in sorted(copies.keys() & seeds.keys()):
                generator, (digest, rounds) = copies[number], seeds[number]
                key = id(streams.core_of(generator))
                if key in due and key == id(generator):  # NumPy 2 sends the core separately.
                    generators.unwatch(generator)
                    continue
                if key in due:
                    generators.unwatch(due[key][0])
                due[key] = generator, (digest ^ _SALTS.get(owner, 0), rounds), False
        for generator, digest in self._own.values():
            due.pop(key := id(streams.core_of(generator)), None)
            if streams.is_derivable(generator):
                due[key] = generator, (digest, _OF_IMPORT + seeds[ROUND]), True
        return due
