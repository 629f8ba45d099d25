"""Finds the calls that draw from a seed of an import or of the initializer.

Each process repeats that seed, and with it the numbers. A call that sets the same seed leaves the
same state, so only a hook in the library can distinguish the two.
"""
from __future__ import annotations

import contextlib
import functools
import operator
import sys
import threading
from typing import Any, Callable, Iterator, NamedTuple

from ..values import generators


class _Library(NamedTuple):
    generator: str  # an attribute of the library's module
    # This function of this module runs before each seed.
    module: str
    function: str


LIBRARIES = {
    "random": _Library("random.__self__", "random", "seed"),
    "numpy.random": _Library("random.__self__", "numpy.random", "seed"),
    # PyTorch's compilers recognise manual_seed() by its identity. It calls this even without a GPU.
    "torch": _Library("default_generator", "torch.cuda", "manual_seed_all")}


class _Watch:
    """Watches the generator behind the functions of one library."""

    def __init__(self, name: str) -> None:
        self.generator = operator.attrgetter(LIBRARIES[name].generator)(sys.modules[name])
        self.draws: set[generators.Draw] = set()
        self._name = name
        self._has_new_seed = False
        self.shared: generators.Draw | None = None  # None: the seed is this process's own
        self._replaced: generators.Draw | None = None  # a call may return to it after its own seed
        self._state = 0

    def before_seed(self, is_setup: bool) -> None:
        self._has_new_seed = is_setup
        try:
            if not is_setup:
                self._note_draws()
        finally:
            self._replaced = None if is_setup else self.shared or self._replaced
            self.shared = None

    def after_calls(self) -> None:
        replaced, self._replaced = self._replaced, None
        if replaced and not self._read():
            self.shared = replaced
        self._note_draws()

    def _note_draws(self) -> None:
        if self.shared and self._read():
            self.draws.add(self.shared)

    def after_setup(self) -> None:
        if self.shared or self._has_new_seed:
            self._read()
            self.shared = self.shared or generators.named_draw(self._name, self._state)
            self._has_new_seed = False

    def _read(self) -> bool:
        """Returns True if the state has changed. A trace of a model would record the reading."""
        before = self._state
        if self._name != "torch" or not sys.modules["torch"].jit.is_tracing():
            self._state = generators.state_of(self.generator)
        return self._state != before


class Seeds:
    def __init__(self) -> None:
        self._watches: dict[str, _Watch] = {}
        self._is_setup = False
        for name in LIBRARIES:
            self.on_imported(name)

    def on_imported(self, name: str) -> None:
        with contextlib.suppress(Exception):  # it is absent, or another module has this name
            self._watches[name] = self._hook(_Watch(name), LIBRARIES[name])

    def watches(self, generator: object) -> bool:
        return any(each.generator is generator for each in self._watches.values())

    def has_shared_seed(self) -> bool:
        return any(each.shared for each in self._watches.values())

    def wants(self, name: str) -> bool:
        """Returns True if importing() has to surround this import."""
        return not self._is_setup and threading.current_thread() is threading.main_thread() and (
            name.partition(".")[0] not in sys.stdlib_module_names)

    def importing(self, name: str) -> contextlib.AbstractContextManager[None]:
        return self.setting_up() if self.wants(name) else contextlib.nullcontext()

    @contextlib.contextmanager
    def setting_up(self) -> Iterator[None]:
        self.begin_setup()
        try:
            yield
        finally:
            self.end_setup()

    def begin_setup(self) -> None:
        self._is_setup = True
        self._each(_Watch.after_calls)

    def end_setup(self) -> None:
        self._each(_Watch.after_setup)
        self._is_setup = False

    def take_draws(self) -> Iterator[generators.Draw]:
        yield from generators.take_draws()
        self._each(_Watch.after_calls)
        for watch in list(self._watches.values()):
            while watch.draws:
                yield watch.draws.pop()

    def _hook(self, watch: _Watch, library: _Library) -> _Watch:
        original = getattr(sys.modules[library.module], library.function)

        @functools.wraps(original)
        def seed(*arguments: Any, **keywords: Any) -> Any:
            with contextlib.suppress(Exception):
                watch.before_seed(self._is_setup)
            return original(*arguments, **keywords)
        seed.__module__, seed.__qualname__ = library.module, library.function  # for pickle
        setattr(sys.modules[library.module], library.function, seed)
        return watch

    def _each(self, step: Callable[[_Watch], None]) -> None:
        for watch in list(self._watches.values()):
            with contextlib.suppress(Exception):  # no import may fail here
                step(watch)
