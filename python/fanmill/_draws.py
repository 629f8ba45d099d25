"""Finds the slots of a function's batch that repeat the random numbers of another slot.

Each slot repeats the seeds of its imports. Its tool names such a state once, in the note of an
answer, after a task has drawn from it. Only the client sees that two tools name the same state.
"""
from __future__ import annotations

import _thread
import sys
from importlib.machinery import ModuleSpec, SourceFileLoader

from ._finders import later_spec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import ModuleType
    from typing import Any, Callable

    from ._futures.tool.draw_notes import DrawNotes

NOTE = b"this slot draws random numbers from the state of its import:"
WARNING = ("each slot and each batch repeats a seed at the top of a module, so several tasks draw "
           "the same numbers. Make a generator from each item, as in "
           "numpy.random.default_rng([SEED, item])")

_UNWATCHED = {"fanmill", *getattr(sys, "stdlib_module_names", ())}


class DrawWatch:
    """A finder for sys.meta_path. It loads no further code until the program imports `random`."""

    def __init__(self) -> None:
        self._draws: DrawNotes | None = None
        self._modules: list[ModuleType] = []  # of the present import
        self._depth = 0
        self._thread = _thread.get_ident()

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if name != "random" and name.partition(".")[0] in _UNWATCHED or (
                _thread.get_ident() != self._thread):
            return None
        spec = later_spec(self, name, path, target)
        loader: Any = spec and spec.loader
        if type(loader) is SourceFileLoader:
            def exec_module(module: ModuleType) -> None:
                vars(loader).pop("exec_module", None)
                self.importing(module, lambda: loader.exec_module(module))
            vars(loader)["exec_module"] = exec_module
        return spec

    def importing(self, module: ModuleType, run: Callable[[], object]) -> None:
        """`run` executes the top level of the module."""
        name = module.__name__
        if not self._draws and name != "random" and "random" in sys.modules:
            self._start()  # a .pth file has imported it
        if self._draws and not self._depth:
            self._draws.seeds.begin_setup()
        self._depth += 1
        try:
            run()
            self._modules.append(module)
            if self._draws:
                self._draws.seeds.on_imported(name)
            elif name == "random":
                self._start()
        finally:
            self._depth -= 1
            if self._draws and not self._depth:
                modules, self._modules = self._modules, []
                self._draws.after_import(modules)

    def take_note(self) -> bytes:
        return self._draws.take_note() if self._draws and self._draws.has_seeds else b""

    def _start(self) -> None:
        thread, self._thread = self._thread, 0  # these imports need no watch
        try:
            from ._futures.tool.draw_notes import DrawNotes
        except Exception:  # Python is too old, or a module of the user hides one of Python's
            return
        self._draws, self._thread = DrawNotes(), thread
        self._draws.seeds.begin_setup()
