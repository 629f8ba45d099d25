"""Repeats the program's assignments to its modules in a tool. literals.py chooses them."""
from __future__ import annotations

import contextlib
import functools
import itertools
import pickle
import sys
from typing import AbstractSet, Any, Iterable, Iterator, NamedTuple

from ..values import plain
from ..values.modules import MISSING, Key, value_of

_CACHED: Any = type(functools.cache(int))


class _Applied(NamedTuple):
    sent: tuple[Key, bytes]
    value: Any
    replaced: Any


class Assigned:
    """It assigns only when the program's value changes, so a cache in a module keeps growing."""

    def __init__(self, first: plain.Assignments) -> None:
        self.applied: dict[Key, _Applied] = {}
        self.old_caches: dict[Key, Key] = {}  # each used one, with a variable that is newer
        self._wanted = dict(first)
        self._caches: set[Key] = set()  # variables that calls may fill
        self._outdated: set[tuple[Key, Key]] = set()  # a changed variable, and an older cache
        self._of_initializer: set[Key] = set()
        self._before_initializer: dict[Key, bytes | None] = {}
        self._is_lifted = False

    def on_variable(self, key: Key, value: Any) -> None:
        if _is_empty(value) or type(value) is _CACHED:
            self._caches.add(key)

    def follow(self, new: plain.Assignments, used: AbstractSet[Key], has_run: bool) -> None:
        """A used variable without an assignment gets the value of its import again."""
        changed = {key for key in used - self._of_initializer
                   if self._wanted.get(key) != new.get(key) and value_of(key) is not MISSING}
        for key in self._wanted.keys() & used:
            del self._wanted[key]
            if key in self.applied and (
                    key in changed or value_of(key) is not self.applied[key].value):
                _assign(key, self.applied.pop(key).replaced)
        if has_run and changed:
            filled = set(filter(self._is_filled, self._caches - self._of_initializer))
            self._outdated.update(itertools.product(changed - filled, filled - changed))
        self.old_caches = {pair[1]: pair[0] for pair in sorted(self._outdated) if used >= set(pair)}
        self._wanted.update(new)
        self.apply()

    def _is_filled(self, key: Key) -> bool:
        """Returns True if the calls have stored something in this variable."""
        value = value_of(key)
        if key in self.applied:
            return plain.dump(value) != self.applied[key].sent[1]
        return not _is_empty(value)

    def apply(self) -> None:
        """Skips the variables of modules that no call has imported yet."""
        for key in self._wanted.keys() - self.applied.keys() - self._of_initializer:
            if not self._is_lifted and (replaced := value_of(key)) is not MISSING:
                sent = self._wanted[key]
                twins = [each.value for each in self.applied.values() if each.sent == sent]
                with contextlib.suppress(Exception):  # the variable then gets a warning
                    _assign(key, value := twins[0] if twins else pickle.loads(sent[1]))
                    self.applied[key] = _Applied(sent, value, replaced)

    @contextlib.contextmanager
    def importing(self, is_repeat: bool) -> Iterator[None]:
        """With `is_repeat`, the program has made this import, probably before its assignments."""
        lifts = is_repeat and not self._is_lifted
        present = {key: value_of(key) for key in self.applied} if lifts else {}
        for key in present:
            _assign(key, self.applied[key].replaced)
        self._is_lifted |= lifts
        try:
            yield
        finally:
            self._is_lifted &= not lifts
            for key, value in present.items():
                _assign(key, value)
        self.apply()

    def before_initializer(self, keys: Iterable[Key]) -> None:
        """Notes the variables of an import that has ended before or during the initializer."""
        for key in () if self._is_lifted else set(keys) - self._before_initializer.keys():
            self._before_initializer[key] = plain.dump(value_of(key))

    def after_initializer(self) -> None:
        """Leaves the variables that the initializer has changed to this process."""
        for key, before in self._before_initializer.items():
            if before and before != plain.dump(value_of(key)):
                self._of_initializer.add(key)
                self.applied.pop(key, None)
        self._before_initializer.clear()


def _assign(key: Key, value: Any) -> None:
    path, _, name = key[1].rpartition(".")
    owner = value_of((key[0], path)) if path else sys.modules.get(key[0], MISSING)
    if owner is not MISSING and value is not MISSING:  # a call may have deleted either
        setattr(owner, name, value)


def _is_empty(value: Any) -> bool:
    if type(value) is _CACHED:
        return not value.cache_info().currsize
    return value is None or issubclass(type(value), (dict, list, set)) and not value
