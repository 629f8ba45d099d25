"""Writes the notes of _draws.py, with the checks of an Executor's tool."""
from __future__ import annotations

import contextlib
import gc
import time
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterator

from ..._draws import NOTE
from ..values import generators
from ..values.modules import Budget, is_users_file
from .seeds import Seeds

_STATES_MAX = 100  # they fit into the line of an answer
_VISITS_MAX = 2000  # for one module
_MEMBERS_MAX = 500  # of a container that the search enters


class DrawNotes:
    def __init__(self) -> None:
        self.seeds = Seeds()
        self.has_seeds = False
        self._noted: set[bytes] = set()
        self._watched: set[int] = set()  # the ids of generators
        self._budget = Budget()

    def after_import(self, modules: list[ModuleType]) -> None:
        """Ends the setup that has imported these modules."""
        self.seeds.end_setup()
        for module in modules:
            with contextlib.suppress(Exception):  # an odd value must not fail the import
                if not module.__spec__ or is_users_file(module.__name__, module.__file__ or ""):
                    self._watch(module)
        self.has_seeds |= bool(self._watched) or self.seeds.has_shared_seed()

    def take_note(self) -> bytes:
        """Returns an empty note unless a task has drawn from a further state."""
        if not self._budget.allows(time.monotonic()):
            return b""
        new: set[bytes] = set()
        with self._budget, contextlib.suppress(Exception):
            new = {b"%08x%08x" % (abs(each[0]), each[1])
                   for each in self.seeds.take_draws()} - self._noted
        self._noted |= new
        return b" ".join([NOTE, *sorted(new)[:_STATES_MAX]]) if new else b""

    def _watch(self, module: ModuleType) -> None:
        for each in _generators_in(module):
            if not (id(each) in self._watched or len(self._watched) >= _STATES_MAX
                    or self.seeds.watches(each)):
                self._watched.add(id(each))
                generators.watch_seed("of a module", each)


def _generators_in(module: ModuleType) -> Iterator[Any]:
    """Calls no method of a value, because even __getstate__ may change or load it."""
    queue = [value for name, value in vars(module).items() if name[:2] != "__"]
    seen = set(map(id, queue))
    for value in queue:
        if generators.is_generator(type(value)):
            yield value
        elif len(queue) < _VISITS_MAX:
            new = {id(each): each for each in _parts_of(value, module) if id(each) not in seen}
            seen.update(new)
            queue += new.values()


def _parts_of(value: Any, module: ModuleType) -> list[Any]:
    kind = type(value)
    if kind is FunctionType:
        return [each for each in (value.__defaults__, value.__kwdefaults__, value.__closure__)
                if each and value.__module__ == module.__name__]
    if issubclass(kind, type):
        return [*vars(value).values()] if vars(value).get("__module__") == module.__name__ else []
    if issubclass(kind, (ModuleType, CodeType)) or (
            kind in (list, tuple, dict, set) and len(value) > _MEMBERS_MAX):
        return []
    return gc.get_referents(value)[:_MEMBERS_MAX]
