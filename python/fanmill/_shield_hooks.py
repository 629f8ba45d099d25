"""Replaces Python's functions for files and processes by the methods of _shield.py."""
from __future__ import annotations

import _thread
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Iterator

# These modules keep their own references to the functions.
_PLACES = [("builtins", "open"), ("bz2", "_builtin_open"), ("tarfile", "bltn_open"),
           ("subprocess", "_fork_exec"), ("sqlite3.dbapi2", "connect"), ("sqlite3", "connect")]


class Hooks:
    """`methods` has the handler of each function, by the names of its module and of itself.

    A handler takes the function and its arguments.
    """

    def __init__(self, methods: dict[tuple[str, str], Callable[..., Any]]) -> None:
        self.is_on = False
        self.busy: set[int] = set()  # These threads get the plain functions.
        self._methods = methods
        self._stand_ins: dict[int, _StandIn] = {}

    def begin(self) -> None:
        self.is_on = True
        sys.meta_path.insert(0, self)
        self._replace()

    def end(self) -> None:
        self.is_on = False
        if self in sys.meta_path:
            sys.meta_path.remove(self)
        for owner, name, value in self._places():
            if type(value) is _StandIn and value._hooks is self:
                _assign(owner, name, value.__wrapped__)

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> None:
        """Most programs need no SQLite, so it loads only with its Python package."""
        if name == "sqlite3.dbapi2":
            __import__("_sqlite3")
            self._replace()

    def _replace(self) -> None:
        for (module, name), method in self._methods.items():
            if (plain := _part(module, name)) and type(plain) is not _StandIn:
                self._stand_ins.setdefault(id(plain), _StandIn(self, plain, method))
        for owner, name, value in self._places():
            if id(value) in self._stand_ins:
                _assign(owner, name, self._stand_ins[id(value)])

    def _places(self) -> Iterator[tuple[Any, str, Any]]:
        for module, name in (*self._methods, *_PLACES):
            yield sys.modules.get(module), name, _part(module, name)
        if accessor := _part("pathlib", "_NormalAccessor"):  # Python 3.10
            yield from ((accessor, name, value) for name, value in list(vars(accessor).items()))
        openers = getattr(_part("numpy.lib._datasource", "_file_openers"), "_file_openers", None)
        yield from ((openers, name, value) for name, value in list((openers or {}).items()))


class _StandIn:
    """A module may keep it, as after `from os import remove`. It then equals the function."""

    def __init__(self, hooks: Hooks, plain: Any, handle: Callable[..., Any]) -> None:
        self.__wrapped__, self._hooks, self._handle = plain, hooks, handle

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        hooks, thread = self._hooks, _thread.get_ident()
        if not hooks.is_on or thread in hooks.busy:
            return self.__wrapped__(*arguments, **options)
        hooks.busy.add(thread)
        try:
            return self._handle(self.__wrapped__, *arguments, **options)
        finally:
            hooks.busy.discard(thread)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__wrapped__, name)

    def __eq__(self, other: object) -> bool:
        return other is self or other is self.__wrapped__

    def __hash__(self) -> int:
        return hash(self.__wrapped__)

    def __reduce__(self) -> tuple[Any, ...]:
        import operator
        return operator.getitem, ([self.__wrapped__], 0)


def _part(module: str, name: str) -> Any:
    return getattr(sys.modules.get(module), "__dict__", {}).get(name)


def _assign(owner: Any, name: str, value: Any) -> None:
    if type(owner) is dict:
        owner[name] = value
    else:
        setattr(owner, name, value)
