"""Gives each call in the tool of a function its own random numbers (_futures/tool/seeds.py).

It sees each import, so it also shields the program's files from those of the user's modules.
"""
from __future__ import annotations

import _thread
import os
import sys
from importlib.machinery import ModuleSpec, SourceFileLoader

from ._codec import codec_named
from ._finders import later_spec
from ._shield import Shield
from ._shield_paths import is_installed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import ModuleType
    from typing import Any, Callable, Iterator

    from ._futures.tool.seeds import Streams
    from ._futures.values.streams import Seeds

SEEDS_VARIABLE, CHUNK_VARIABLE = "FANMILL_FUNCTION_SEEDS", "FANMILL_FUNCTION_CHUNK"

_UNWATCHED = {"fanmill", *getattr(sys, "stdlib_module_names", ())}


class DrawWatch:
    """A finder for sys.meta_path. It loads no further code until the program imports `random`."""

    def __init__(self) -> None:
        self.is_on = False  # Each call needs begin() and end().
        self.task = b""  # the id of the present one
        self._position = 0  # of the call in its task
        # These variables do not apply to the batches of a task.
        self._seeds: Seeds = codec_named("json")[1](os.environb.pop(SEEDS_VARIABLE.encode(), b"{}"))
        self._chunk = int(os.environ.pop(CHUNK_VARIABLE, 1))
        self._streams: Streams | None = None
        self._modules: list[ModuleType] = []  # of the present import
        self._depth = 0
        self._shield = Shield()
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
        if not self._streams and name != "random" and "random" in sys.modules:
            self._start()  # a .pth file has imported it
        elif self._streams and not self._depth:
            self._streams.begin_import()
        self._depth += 1
        try:
            if is_installed(vars(module).get("__file__") or ""):
                run()
            else:
                with self._shield:
                    run()
            self._modules.append(module)
            if self._streams:
                self._streams.on_imported(name)
            elif name == "random":
                self._start()
        finally:
            self._depth -= 1
            if self._streams and not self._depth:
                self._end_import(self._streams)

    def begin(self) -> None:
        if self._streams:
            self._streams.begin()

    def end(self) -> None:
        if self._streams:
            self._streams.end()

    def call_each(self, function: Callable[[Any], Any], items: list[Any]) -> Iterator[Any]:
        """Yields the values of a chunk. The task has begun the first call, and ends the last."""
        try:
            for self._position, item in enumerate(items):
                if self.is_on and self._position:
                    self.end()
                    self.begin()
                yield function(item)
        finally:
            self._position = 0

    def _locate(self) -> tuple[Seeds, int] | None:
        if not self.task:
            return None
        return self._seeds, (int(self.task.split(b"/")[1]) - 1) * self._chunk + self._position

    def _start(self) -> None:
        if not self._seeds:  # The batch has not come from a function of this release.
            return
        thread, self._thread = self._thread, 0  # these imports need no watch
        try:
            from ._futures.tool.seeds import Streams
        except Exception:  # Python is too old, or a module of the user hides one of Python's
            return
        self._streams, self._thread = Streams(), thread
        self._streams.begin_import()
        self._streams.locate = self._locate
        self._streams.expect(len(self._seeds) > 1)

    def _end_import(self, streams: Streams) -> None:
        modules, self._modules = self._modules, []
        for module in modules:
            streams.add_module(module)
        streams.end_import()
        self.is_on = streams.is_on
