"""Words the warnings about module variables that differ between the program and its calls."""
from __future__ import annotations

from typing import Callable, Sequence

from .._warnings import warn_at
from .values import filters
from .values.modules import Key

_NAMED_MAX = 3

Wording = Callable[[Key], str]


def of_import(key: Key) -> str:
    module, name = key[0], ".".join(key)
    return (f"{name} has another value in the calls than in the program, because each process gets "
            f"it from its own import of {module}. After an edit of the file, reload the module. To "
            "use the program's value, pass it as an argument, or call "
            f"cloudpickle.register_pickle_by_value({module}). To accept each process's own value, "
            f'call warnings.filterwarnings("ignore", "{name} has")')


def of_old_cache(changed: dict[Key, Key], cache: Key) -> str:
    return (f"the program has changed {'.'.join(changed[cache])}, but {'.'.join(cache)} still has "
            "what earlier calls have stored there. Make a new executor for each value, or pass the "
            "value as an argument")


def of_late_change(key: Key) -> str:
    return _of_program(key, "has changed in the program, perhaps before the last calls")


def of_stranded(key: Key) -> str:
    return _of_program(key, "has a new value that cannot travel")


def _of_program(key: Key, finding: str) -> str:
    return (f"{'.'.join(key)} {finding}. The calls see the value that the import of {key[0]} "
            "gives. If they need a later value, pass it as an argument, or call "
            f"cloudpickle.register_pickle_by_value({key[0]})")


class Differences:
    """Gives one warning for all variables that differ at one time, and names each only once."""

    def __init__(self) -> None:
        self._given: set[Key] = set()
        self._crowded: set[str] = set()  # A warning has only counted variables of these packages.

    def warn(self, keys: Sequence[Key], wording: Wording, place: tuple[str, int, str]) -> None:
        """The program's filters judge each variable alone. An "error" raises each time."""
        if not filters.has_error():
            keys = list(filter(self._is_new, keys))
        errors = [key for key in keys if filters.is_error(wording(key), RuntimeWarning, *place[1:])]
        new = errors or [key for key in keys if self._is_new(key) and not filters.is_accepted(
            wording(key), RuntimeWarning, *place[1:])]
        if new:
            warn_at(_text_for(new, wording), place)
        self._given.update(keys)
        self._crowded.update(map(_package_of, new[_NAMED_MAX:]))

    def _is_new(self, key: Key) -> bool:
        return key not in self._given and _package_of(key) not in self._crowded


def _text_for(keys: list[Key], wording: Wording) -> str:
    text, names = wording(keys[0]), ", ".join(map(".".join, keys[1:_NAMED_MAX]))
    if names:
        text += f". The same holds for {names}"
    if packages := sorted(set(map(_package_of, keys[_NAMED_MAX:]))):
        text += (f" and {len(keys) - _NAMED_MAX} more. No further warning follows for "
                 + ", ".join(packages))
        if wording is of_import:
            text += f', and a filter for "{packages[0]}" accepts a whole package'
    return text


def _package_of(key: Key) -> str:
    return key[0].partition(".")[0]
