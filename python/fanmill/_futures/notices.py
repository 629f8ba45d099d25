"""Warns the program where its calls may give other results than a plain loop."""
from __future__ import annotations

import contextlib
import importlib.util
import sys
import warnings
from typing import Iterator

from .._cures import python_cure
from .messages import Answer
from .values import generators
from .values.modules import is_users_file, version_of

_DRAWS_MAX = 1 << 16


class Notices:
    """Gives each warning of the answers of one executor once."""

    def __init__(self, option: str) -> None:
        self._has_software = bool(option)
        self._cure = python_cure(option)
        self._given: set[str] = set()
        self._draws: set[generators.Draw] = set()
        self._place = _place_of_caller()

    def on_answer(self, answer: Answer, host: str, is_repeat: bool) -> None:
        """Raises the warning if the program's filters turn it into an error."""
        for text in self._texts(answer, host, is_repeat):
            if text not in self._given:
                self._given.add(text)
                warnings.warn_explicit(text, RuntimeWarning, *self._place)

    def _texts(self, answer: Answer, host: str, is_repeat: bool) -> Iterator[str]:
        yield from answer.warnings
        for draw in () if is_repeat else answer.draws:
            if draw in self._draws:
                yield generators.WARNING
            if len(self._draws) >= _DRAWS_MAX:
                self._draws.clear()
            self._draws.add(draw)
        for package, theirs in answer.packages.items():
            if self._has_software and (source := _source_of(package)):
                yield (f"{host} uses an installed copy of {package}, and the program finds "
                       f"{source}, so results may differ. Add it to send=[...], or install it with "
                       "pip install -e")
            pairs = [pair for pair in zip(theirs, version_of(package)) if all(pair)]
            for there, here in pairs[:1]:
                if there != here:
                    yield (f"{host} has {package} {there}, and the program has {package} {here}, "
                           f"so results may differ. The calls need the same version. {self._cure}")


def warn_caller(text: str) -> None:
    warnings.warn(text, RuntimeWarning, _depth_of_caller())


def _source_of(package: str) -> str:
    """Returns the file of a package of the user, or an empty text."""
    with contextlib.suppress(ImportError, ValueError):
        spec = importlib.util.find_spec(package)
        if spec and is_users_file(package, spec.origin or ""):
            return str(spec.origin)
    return ""


def _place_of_caller() -> tuple[str, int, str]:
    frame = sys._getframe(_depth_of_caller() - 1)
    return frame.f_code.co_filename, frame.f_lineno, frame.f_globals.get("__name__", "")


def _depth_of_caller() -> int:
    frame, depth = sys._getframe(1), 1
    while frame.f_back and frame.f_globals.get("__package__") == __package__:
        frame, depth = frame.f_back, depth + 1
    return depth
