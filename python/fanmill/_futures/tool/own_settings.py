"""Gives the libraries of a tool the settings of the program, as soon as a call imports them."""
from __future__ import annotations

import contextlib
import locale  # noqa: F401  # no import hook would see its built-in part
import os
import sys
from importlib.machinery import SourceFileLoader
from types import ModuleType
from typing import Any, Iterator

from ..values import settings
from ..values.settings import Key, Settings


class OwnSettings:
    """A setting that the program has left alone stays as the calls leave it, as in a plain loop."""

    def __init__(self, warnings: list[str]) -> None:
        self._warnings = warnings
        self._programs: Settings = {}
        self._wanted: Settings = {}  # the same, unless the initializer has set one later
        self._replaced: Settings = {}
        self._depth = 0  # of the running imports

    def follow(self, new: Settings) -> None:
        for key in settings.differences(self._programs, new):
            self._wanted.pop(key, None)
            if key in new:
                self._wanted[key] = new[key]
            elif key in self._replaced:
                settings.write(key, self._replaced.pop(key))
        self._programs = new

    def apply(self, library: str | None = None) -> None:
        """Also undoes the changes of earlier calls."""
        for key, value in list(self._wanted.items()):
            if key[0] in sys.modules and library in (None, key[0]):
                self._write(key, value)

    def after_initializer(self) -> None:
        self._wanted.update({key: settings.read(key) for key in self._replaced})

    def on_found(self, name: str, loader: Any) -> None:
        """Lets the loader of a library apply its settings after the import."""
        def run(module: ModuleType) -> None:
            vars(loader).pop("exec_module", None)
            loader.exec_module(module)
            self.apply(name)

        if name in settings.LIBRARIES and isinstance(loader, SourceFileLoader):
            vars(loader)["exec_module"] = run

    @contextlib.contextmanager
    def importing(self, is_repeat: bool) -> Iterator[None]:
        """Undoes the changes of an import that the program has made before its own settings."""
        before = {**{key: each for key, each in self._wanted.items() if key[0] not in sys.modules},
                  **settings.changed()}
        self._depth += 1
        try:
            yield
        finally:
            self._depth -= 1
        if is_repeat and not self._depth:
            for key in settings.differences(before, settings.changed()):
                with contextlib.suppress(Exception):  # the library is absent, or apply() has warned
                    settings.write(key, before.get(key, settings.defaults_of(key[0])[key[1]]))

    def _write(self, key: Key, value: Any) -> None:
        try:
            if (before := settings.read(key)) != value:
                settings.write(key, value)
            self._replaced.setdefault(key, before)
        except Exception as error:
            self._wanted.pop(key, None)
            self._warnings.append(
                f"{os.uname().nodename} refuses the program's setting {key[1]}={value!r} of "
                f"{key[0].lstrip('_')} ({error}), so results may differ. Install the same "
                "libraries and locales there")
