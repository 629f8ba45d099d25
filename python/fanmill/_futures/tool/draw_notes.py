"""Writes the notes of _draws.py, with the checks of an Executor's tool."""
from __future__ import annotations

import contextlib
import time
from types import ModuleType

from ..._draws import NOTE
from ..values.fingerprints import BRIEF, fingerprint
from ..values.modules import Budget, is_users_file
from ..values.parts import variables_of
from .seeds import Seeds

_STATES_MAX = 100  # they fit into the line of an answer


class DrawNotes:
    def __init__(self) -> None:
        self.seeds = Seeds()
        self._noted: set[bytes] = set()
        self._budget = Budget()

    def after_import(self, modules: list[ModuleType]) -> None:
        """Ends the setup that has imported these modules."""
        self.seeds.end_setup()
        for module in modules:
            with contextlib.suppress(Exception):  # an odd value must not fail the import
                if not module.__spec__ or is_users_file(module.__name__, module.__file__ or ""):
                    for path, value in variables_of(module):
                        self.seeds.on_variable(f"{module.__name__}.{path}", value,
                                               fingerprint(value, module, BRIEF).generators)

    def take_note(self) -> bytes:
        """Returns an empty note unless a task has drawn from a further state."""
        if time.monotonic() < self._budget.due:
            return b""
        new: set[bytes] = set()
        with self._budget, contextlib.suppress(Exception):
            new = {b"%08x%08x" % (abs(each[0]), each[1])
                   for each in self.seeds.take_draws()} - self._noted
        self._noted |= new
        return b" ".join([NOTE, *sorted(new)[:_STATES_MAX]]) if new else b""
