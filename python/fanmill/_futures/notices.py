"""Warns the program where its calls may give other results than a plain loop."""
from __future__ import annotations

import contextlib
import importlib.util
from typing import Iterator

from .._cures import python_cure
from .._errors import Error
from .._system import cure_key
from .._warnings import place_of_caller, warn_at
from .messages import Answer
from .values import filters, generators
from .values.modules import is_users_file, version_of

_DRAWS_MAX = 1 << 16


class Notices:
    """Gives each warning of the answers of one executor once, or as an error each time."""

    def __init__(self, option: str) -> None:
        self._has_software = bool(option)
        self._cure = python_cure(cure_key(option))
        self._given: set[str] = set()
        self._draws: dict[generators.Draw, object] = {}  # the first copy that has made each
        self._of_hosts: dict[str, list[str]] = {}  # a process reports its packages only once
        self._place = place_of_caller()

    def on_answer(self, answer: Answer, host: str, is_repeat: bool) -> None:
        """Raises Error if the calls have lost a file, and a warning that the filters make one."""
        if answer.packages:
            known = self._of_hosts.setdefault(host, [])
            known += [text for text in self._of_packages(answer, host) if text not in known]
        texts = [*answer.warnings, *self._of_hosts.get(host, ())]
        texts += (f"{'.'.join(key)} has another value in the calls than in the program, because an "
                  "older Fanmill ran them. Run them again" for key in answer.differing)
        if repeated := [] if is_repeat else [*filter(self._is_repeated, answer.draws)]:
            if min(repeated)[0] <= generators.LASTING:
                raise Error(generators.REFUSAL)
            texts.append(generators.WARNING)
        for text in texts:
            if text not in self._given or filters.is_error(text, RuntimeWarning, *self._place[1:]):
                warn_at(text, self._place)
                self._given.add(text)
        if answer.written:
            raise Error(f"a call has written {answer.written!r} in its copy of the sent files on "
                        f"{host}, and such files do not return. Return the data from the call, or "
                        "write it to a shared folder")

    def _is_repeated(self, draw: generators.Draw) -> bool:
        if len(self._draws) >= _DRAWS_MAX:
            self._draws.clear()
        copy = draw[2:] or object()
        return self._draws.setdefault(draw[:2], copy) != copy

    def _of_packages(self, answer: Answer, host: str) -> Iterator[str]:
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


def _source_of(package: str) -> str:
    """Returns the file of a package of the user, or an empty text."""
    with contextlib.suppress(ImportError, ValueError):
        spec = importlib.util.find_spec(package)
        if spec and is_users_file(package, spec.origin or ""):
            return str(spec.origin)
    return ""
