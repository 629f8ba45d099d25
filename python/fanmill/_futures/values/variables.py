"""Pickles the value of a module's variable, for the loader of _variables.py."""
from __future__ import annotations

import contextlib
import functools
import io
import marshal
import pickle
import sys
import threading
from importlib.util import MAGIC_NUMBER
from types import CellType, FunctionType, ModuleType
from typing import Any, NamedTuple

from ... import _variables
from ..writers import writers_of
from . import streams
from .handles import is_handle
from .local_files import this_machine
from .modules import Key, home_of, is_users, value_of
from .parts import is_cached, is_own

_FUNCTION_STATE = ("__name__", "__qualname__", "__module__", "__doc__", "__defaults__",
                   "__kwdefaults__", "__dict__")
_LOCKS = {type(threading.Lock()): threading.Lock, type(threading.RLock()): threading.RLock}


class Refusal(NamedTuple):
    """It raises in a tool that imports the variable's module."""

    text: str

    def __reduce__(self) -> tuple[Any, ...]:
        return _variables.refuse, (self.text,)


class Stopwatch(NamedTuple):
    """It loads only on this machine."""

    reading: float

    def __reduce__(self) -> tuple[Any, ...]:
        return _variables.on_machine, (this_machine(), self.reading)


class VariablePickler:
    """Extends another class of picklers. It names the values of `named`, and notes them in `links`.

    A function of the user's modules keeps the globals of its module, also if it travels by value.
    """

    def begin(self, key: Key, named: dict[int, Key]) -> None:
        self.links: dict[int, Key] = {}
        self._key, self._named = key, named

    def persistent_id(self, value: Any) -> Key | None:
        if key := self._named.get(id(value)):
            self.links[id(value)] = key
        return key

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind in _LOCKS:
            return _LOCKS[kind], ()
        if is_handle(kind):
            raise pickle.PicklingError(f"a {kind.__name__} belongs to its process")
        if kind is CellType:
            with contextlib.suppress(ValueError):  # The variable has no value yet.
                return _with_state(_variables.make_cell, (), {"cell_contents": value.cell_contents})
            return _variables.make_cell, ()
        if kind in (staticmethod, classmethod):
            return kind, (value.__func__,)
        if kind is property:
            return kind, (value.fget, value.fset, value.fdel)
        if kind is ModuleType and sys.modules.get(value.__name__) is value:
            return _variables.module_named, (value.__name__,)
        if streams.is_generator(kind):
            library = streams.library_of(value)
            return (streams.import_hidden, (library,)) if library else NotImplemented
        if callable(value) and not isinstance(value, type) and (found := self._of_code(value)):
            return found
        if is_own(kind) and (found := self._without_connections(value)):
            return found
        return getattr(super(), "reducer_override", lambda _: NotImplemented)(value)

    def _of_code(self, value: Any) -> tuple[Any, ...] | None:
        """The name of the travelling variable itself would give a tool its own old value."""
        name = getattr(value, "__module__", None), getattr(value, "__qualname__", None)
        if name != self._key and (home_of(value) or is_users(sys.modules.get(str(name[0])))
                                  and value_of((str(name[0]), str(name[1]))) is value):
            return None
        if is_cached(value):
            return _variables.make_cached, (value.cache_parameters(), value.__wrapped__)
        if type(value) is FunctionType:
            module = value.__globals__.get("__name__")
            if module == "functools" and "registry" in vars(value):
                return _variables.make_dispatcher, (dict(vars(value)["registry"]),)
            if is_users(sys.modules.get(str(module))) or name == self._key:
                parts = MAGIC_NUMBER, marshal.dumps(value.__code__), module, value.__closure__
                return _with_state(_variables.make_function, parts,
                                   {each: getattr(value, each) for each in _FUNCTION_STATE})
        elif name == self._key and isinstance(value.__reduce_ex__(4), str):
            raise pickle.PicklingError(f"pickle sends a {type(value).__name__} only by its name")
        return None

    def _without_connections(self, value: Any) -> tuple[Any, ...] | None:
        """The methods of the object open such a part again when they find None."""
        lazy = {name for base in type(value).__mro__ if is_own(base)
                for name in self._lazy_in(base.__module__)} & getattr(value, "__dict__", {}).keys()
        if refused := [name for name in lazy if not _can_pickle(vars(value)[name])]:
            make, arguments, state, *rest = value.__reduce_ex__(4)
            if type(state) is dict:
                return make, arguments, {**state, **dict.fromkeys(state.keys() & refused)}, *rest
        return None

    @functools.cached_property
    def _lazy_in(self) -> Any:
        return functools.cache(lambda module: writers_of(module).lazy_attributes)


def _with_state(make: Any, arguments: tuple[Any, ...], state: dict[str, Any]) -> tuple[Any, ...]:
    return make, arguments, state, None, None, _variables.set_attributes


def _can_pickle(value: Any) -> bool:
    try:
        pickle.Pickler(io.BytesIO(), 5, buffer_callback=lambda _: False).dump(value)
    except Exception:
        return False
    return True
