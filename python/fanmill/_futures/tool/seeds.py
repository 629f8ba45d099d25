"""Keeps a seed at the top of a module from giving the same numbers to the calls of all processes.

Each process repeats the import, and with it the seed. The imports therefore have a sequence of
their own, which is equal in all processes. Only the program's first process continues it in its
calls, as a plain loop does.
"""
from __future__ import annotations

import contextlib
import pickle
import sys
import threading
from typing import Any, Callable, Iterator, NamedTuple

from ..values import generators


class _Global(NamedTuple):
    """The generator behind the functions of a library."""

    generator: Any
    read: Callable[[], Any]
    write: Callable[[Any], object]
    reseed: Callable[[], object]  # from the operating system
    mark: Callable[[], object]  # a seed changes it


LIBRARIES: dict[str, Callable[[Any], _Global]] = {
    "random": lambda module: _Global(module.random.__self__, module.getstate, module.setstate,
                                     module.seed, module.getstate),
    "numpy.random": lambda module: _Global(
        module.random.__self__, lambda: module.get_state(legacy=False), module.set_state,
        module.seed, lambda: pickle.dumps(module.get_state(legacy=False))),
    # PyTorch imports modules while it traces a model, and would record a look at the whole state.
    "torch": lambda module: _Global(
        module.default_generator, module.get_rng_state, module.set_rng_state,
        module.default_generator.seed, module.initial_seed)}


def is_global(generator: Any) -> bool:
    return any(find(sys.modules[name]).generator is generator
               for name, find in LIBRARIES.items() if name in sys.modules)


class _Sequence:
    """Switches one generator between the state of the calls and that of the imports."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._global = LIBRARIES[name](sys.modules[name])
        self._unused = self._global.mark()  # no call has seeded the generator while it has this
        self._of_imports: Any = None
        self.enter()

    def enter(self) -> None:
        self._of_calls, self._is_unused = self._global.read(), self._global.mark() == self._unused
        if self._of_imports is not None:
            self._global.write(self._of_imports)
        self._entered = self._global.mark()

    def leave(self) -> None:
        if self._of_imports is not None or self._global.mark() != self._entered:
            self._of_imports = self._global.read()
            if self._is_unused:
                self._global.reseed()
                self._unused = self._global.mark()
            else:
                self._global.write(self._of_calls)

    def leave_initializer(self) -> None:
        """The initializer may give each process another seed, so its state stays."""
        if self._global.mark() == self._entered:
            return self.leave()
        generators.watch_seed(self._name, self._global.generator)

    def continue_imports(self, is_repeat: bool) -> None:
        """In a plain loop, an import of the program would not replace the seed of a call."""
        if self._of_imports is not None and (not is_repeat or self._global.mark() == self._unused):
            self._global.write(self._of_imports)
            self._of_imports, self._unused = None, self._global.mark()


class Seeds:
    def __init__(self) -> None:
        self._sequences: dict[str, _Sequence] = {}
        self._is_first = self._is_entered = False
        for name in LIBRARIES:
            self.on_imported(name)

    def on_imported(self, name: str) -> None:
        with contextlib.suppress(Exception):  # it is absent, or another module has this name
            self._sequences[name] = _Sequence(name)

    def become_first(self) -> None:
        self._is_first = True
        self._each(_Sequence.continue_imports, True)

    def wants(self, name: str) -> bool:
        """Returns True if importing() has to surround this import."""
        return not self._is_entered and threading.current_thread() is threading.main_thread() and (
            name.partition(".")[0] not in sys.stdlib_module_names)

    @contextlib.contextmanager
    def importing(self, name: str, is_repeat: bool) -> Iterator[None]:
        if not self.wants(name):
            yield
            return
        with self._entered(_Sequence.leave):
            yield
        if self._is_first:
            self._each(_Sequence.continue_imports, is_repeat)

    def initializing(self) -> contextlib.AbstractContextManager[None]:
        return self._entered(_Sequence.leave_initializer)

    @contextlib.contextmanager
    def _entered(self, leave: Callable[[_Sequence], None]) -> Iterator[None]:
        self._is_entered = True
        self._each(_Sequence.enter)
        try:
            yield
        finally:
            self._each(leave)
            self._is_entered = False

    def _each(self, step: Callable[..., None], *arguments: Any) -> None:
        for sequence in list(self._sequences.values()):
            with contextlib.suppress(Exception):  # no import may fail here
                step(sequence, *arguments)
