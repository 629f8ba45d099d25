"""Warns the program of a result that may be wrong, at the line from which it has called Fanmill."""
from __future__ import annotations

import logging
import sys
import warnings

from ._futures.values import filters

_log = logging.getLogger("fanmill")
_logged: set[str] = set()  # the texts of warn_caller()


def warn_caller(text: str) -> None:
    warnings.warn(text, RuntimeWarning, _depth_of_caller())
    if text not in _logged and _log_if_hidden(text, place_of_caller()):
        _logged.add(text)


def warn_at(text: str, place: tuple[str, int, str]) -> None:
    """`place` has the file, the line and the module."""
    warnings.warn_explicit(text, RuntimeWarning, *place)
    _log_if_hidden(text, place)


def _log_if_hidden(text: str, place: tuple[str, int, str]) -> bool:
    """Many notebooks ignore all warnings, but still have to learn of a wrong result."""
    if is_hidden := filters.is_hidden_unasked(text, RuntimeWarning, *place[1:]):
        _log.warning("%s", text)
    return is_hidden


def place_of_caller() -> tuple[str, int, str]:
    frame = sys._getframe(_depth_of_caller() - 1)
    return frame.f_code.co_filename, frame.f_lineno, frame.f_globals.get("__name__", "")


def _depth_of_caller() -> int:
    frame, depth = sys._getframe(1), 1
    while frame.f_back and str(frame.f_globals.get("__name__")).startswith(f"{__package__}._"):
        frame, depth = frame.f_back, depth + 1
    return depth
