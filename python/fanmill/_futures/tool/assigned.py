"""Gives the modules of a tool the variables of the present calls. changes.py chooses them."""
from __future__ import annotations

import contextlib
import dataclasses
import io
import sys
from typing import Any, Callable, Iterable, Iterator

from ... import _variables
from ..._errors import Error
from ..._variables import MISSING, Parcel, read, write
from ..values import classes
from ..values.fingerprints import fingerprint, small_checksum
from ..values.modules import Key
from ..values.parts import is_cached

Parcels = dict[Key, "Parcel | None"]


@dataclasses.dataclass
class _Loaded:
    parcel: Parcel
    value: Any
    imported: Any  # the value that it replaces
    size: int  # before the calls
    is_applied: bool = False


class Assigned:
    """It loads a value again only after the program has changed it, so a cache keeps growing.

    `content_of` reads a file, and `on_change` takes the module of each new value.
    """

    def __init__(self, first: Parcels, content_of: Callable[[str], Any],
                 on_change: Callable[[Any], None]) -> None:
        self._content_of, self._on_change = content_of, on_change
        self._want(first)
        self._first = self._wanted
        self._loaded: dict[Key, _Loaded] = {}
        self._failures: dict[Key, Error] = {}
        self._imported: set[str] = set()  # The imports of these modules have ended.
        self._seen_by_caches: dict[Key, Parcels] = {}
        self._of_initializer: set[Key] = set()
        self._before_initializer: dict[Key, object] = {}
        self._is_lifted = self._is_applying = False

    def follow(self, new: Parcels, caches: Iterable[Key], has_run: bool) -> bool:
        """Returns False if a cache is older than a variable, and only a new process lacks it."""
        new = self._want(new)
        for cache in set(caches) - self._of_initializer:
            seen = self._seen_by_caches.setdefault(cache, {})
            if has_run and any(seen.get(key) != parcel for key, parcel in new.items()
                               if key not in caches and key not in self._of_initializer):
                if is_cached(value := read(cache)):
                    value.cache_clear()
                elif self._is_filled(cache, new.get(cache)):
                    return False
            seen.update(new)
        self._failures.clear()
        for key, each in self._loaded.items():
            if each.is_applied and (new.get(key) != each.parcel
                                    or key not in caches and read(key) is not each.value):
                each.is_applied = False
                write(key, each.imported)
                self._on_change(sys.modules.get(key[0]))
        for key in self._of_initializer & new.keys():
            if (parcel := new[key]) != self._first.get(key) and not (
                    parcel and parcel[1] == fingerprint(read(key)).checksum):
                self._failures[key] = changed_after_initializer(".".join(key))
        self.apply()
        return True

    def check(self) -> None:
        """Raises Error if the calls would lack a value of the program."""
        for error in self._failures.values():
            raise error.with_traceback(None)

    def apply(self) -> None:
        """Skips the variables of modules that no call has imported yet."""
        if self._is_lifted or self._is_applying:
            return
        self._is_applying = True
        try:
            while due := [(key, parcel) for key, parcel in self._wanted.items()
                          if parcel and self._is_due(key)]:
                for key, parcel in due:
                    if self._is_due(key):
                        self._apply(key, parcel)
        finally:
            self._is_applying = False

    @contextlib.contextmanager
    def importing(self, name: str, is_repeat: bool) -> Iterator[None]:
        """With `is_repeat`, the program has made this import, probably before its assignments."""
        lifts = is_repeat and not self._is_lifted
        present = {key: read(key) for key, each in self._loaded.items()
                   if lifts and each.is_applied}
        for key in present:
            write(key, self._loaded[key].imported)
        self._is_lifted |= lifts
        try:
            yield
        finally:
            self._is_lifted &= not lifts
            for key, value in present.items():
                write(key, value)
        self._imported.add(name)
        self.apply()
        for key, error in self._failures.items():
            if name == key[0] or lifts:
                raise error

    def before_initializer(self, keys: Iterable[Key]) -> None:
        """Notes the variables of an import that has ended before or during the initializer."""
        for key in () if self._is_lifted else set(keys) - self._before_initializer.keys():
            self._before_initializer[key] = _mark_of(read(key))

    def after_initializer(self) -> None:
        """Leaves the variables that the initializer has changed to this process."""
        for key, before in self._before_initializer.items():
            if before != _mark_of(read(key)):
                self._of_initializer.add(key)
                self._loaded.pop(key, None)
        self._before_initializer.clear()

    def _want(self, parcels: Parcels) -> Parcels:
        """Separates the part of each parcel that depends on the calls, and not on the value."""
        self._optional = {key for key, each in parcels.items() if each and each[2]}
        self._wanted: Parcels = {key: each and each[:2] for key, each in parcels.items()}
        return self._wanted

    def _is_due(self, key: Key) -> bool:
        return key[0] in self._imported and not (
            key in self._of_initializer or key in self._failures
            or key in self._loaded and self._loaded[key].is_applied)

    def _apply(self, key: Key, parcel: Parcel) -> None:
        known = self._loaded.get(key)
        if not known or known.parcel != parcel:
            imported = known.imported if known else read(key)
            try:
                value = self._load(*parcel[0]) if parcel[0] else MISSING
            except Exception as error:
                if key not in self._optional:
                    self._failures[key] = _variables.failure(key, error)
                    return
                value = read(key)
            known = self._loaded[key] = _Loaded(parcel, value, imported, _size_of(value))
        known.is_applied = True
        write(key, known.value)
        self._on_change(sys.modules.get(key[0]))

    def _load(self, *parts: Any) -> Any:
        data, *buffers = [self._content_of(each) if type(each) is str else each for each in parts]
        unpickler = _variables.Unpickler(io.BytesIO(data), buffers=buffers)
        unpickler.prepare = self._prepare
        with classes.as_guest():
            return unpickler.load()

    def _prepare(self, key: Key) -> None:
        if (parcel := self._wanted.get(key)) and self._is_due(key):
            self._apply(key, parcel)

    def _is_filled(self, key: Key, parcel: Parcel | None) -> bool:
        """Returns True if the calls have stored something that this parcel does not replace."""
        value, known = read(key), self._loaded.get(key)
        if parcel and not (known and known.parcel == parcel):
            return False
        if known and known.is_applied:
            return value is not known.value or _size_of(value) != known.size
        return value is not MISSING and value is not None and value is not False and (
            _size_of(value) != 0)


def changed_after_initializer(name: str) -> Error:
    return Error(f"the program has changed {name} since it made the executor, but the initializer "
                 "has set it for the calls. Make a new Executor, or use another variable for the "
                 "initializer")


def _size_of(value: Any) -> int:
    return len(value) if isinstance(value, (dict, list, set)) else -1


def _mark_of(value: Any) -> object:
    return id(value), _size_of(value), small_checksum(value)
