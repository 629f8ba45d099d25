"""Gives the libraries of a tool the settings of the program, as soon as a call imports them."""
from __future__ import annotations

import contextlib
import locale  # noqa: F401  # no import hook would see its built-in part
import os
from typing import Iterator

from ..._errors import Error
from ..values import settings
from ..values.filters import ToolFilters
from ..values.settings import Key, Settings


class OwnSettings:
    """A setting that the program has left alone stays as the calls leave it, as in a plain loop."""

    def __init__(self) -> None:
        self._refusals: dict[Key, str] = {}  # the errors for the present settings
        self._programs: Settings = {}
        self._wanted: Settings = {}  # the same, without those that the process has set later
        self._own: Settings = {}  # from the initializer, the environment, or a module of the calls
        self._of_imports: Settings = {}  # as the imports of the program's modules have left them
        self._is_repeating = False
        self.filters = ToolFilters()

    def follow(self, new: Settings) -> None:
        new = dict(new)
        self.filters.follow(new.pop(settings.FILTERS, ()))
        for key in settings.differences(self._programs, new):
            self._refusals.pop(key, None)
            if key in new:
                self._wanted[key] = new[key]
            else:
                self._wanted.pop(key, None)
                self._write(key, self._own)
        self._programs = new

    def apply(self, library: str | None = None) -> None:
        """Also undoes the changes of earlier calls."""
        for key in list(self._wanted):
            if library in (None, key[0]):
                self._write(key, self._wanted)

    def check(self) -> None:
        for text in self._refusals.values():
            raise Error(text)

    def before_calls(self) -> None:
        if self._wanted and not self._wanted.items() <= settings.changed().items():
            self.apply()

    def on_imported(self, name: str) -> None:
        if name in settings.LIBRARIES:
            settings.on_imported(name)
            self._own.update(each for each in settings.changed().items() if each[0][0] == name)
            if not self._is_repeating:
                self.apply(name)

    @contextlib.contextmanager
    def setting_up(self, is_repeat: bool) -> Iterator[None]:
        """Surrounds an import or the initializer, whose settings then stay.

        With `is_repeat`, the program has made the same import before its own settings. The import
        then neither sees nor changes those.
        """
        if self._is_repeating:
            yield
            return
        before = settings.changed()
        absent = {name for name in settings.LIBRARIES if not settings.is_ready(name)}
        if is_repeat:
            self._become({**self._of_imports, **self._own})
        self._is_repeating = is_repeat
        try:
            yield
        finally:
            self._is_repeating, after = False, settings.changed()
            before.update(each for each in {**self._own, **self._wanted}.items()
                          if each[0][0] in absent and settings.is_ready(each[0][0]))
            if is_repeat:
                self._of_imports = after
                self._become(before)
            else:
                for key in settings.differences(before, after):
                    self._own[key] = after.get(key, settings.defaults_of(key[0]).get(key[1]))
                    self._wanted.pop(key, None)

    def _become(self, values: Settings) -> None:
        for key in settings.differences(settings.changed(), values):
            self._write(key, values)

    def _write(self, key: Key, values: Settings) -> None:
        """Writes the default if `values` lacks the key."""
        if not settings.is_ready(key[0]):
            return
        try:
            value = values.get(key, settings.defaults_of(key[0])[key[1]])
            if settings.read(key) != value:
                settings.write(key, value)
        except Exception as error:
            if key in self._wanted:
                value = self._wanted.pop(key)
                shown = "" if type(value) is bytes else f"={value!r}"
                self._refusals[key] = (
                    f"{os.uname().nodename} refuses the program's setting {key[1]}"
                    f"{shown} of {key[0].lstrip('_')} ({error}). Install the same "
                    "libraries and locales there, or change the setting in the initializer instead")
