"""Gives the modules of a tool the variables that the program has changed (_futures/changes.py).

The tool of a function also imports this file, so it loads quickly and under Python 3.8.
"""
from __future__ import annotations

import functools
import importlib
import io
import marshal
import os
import pickle
import sys
from importlib.util import MAGIC_NUMBER
from types import CellType, FunctionType, ModuleType

from ._errors import Error

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

    Key = tuple[str, str]
    # It has a snapshot, its checksum, and True if a tool may keep its own value instead.
    Parcel = tuple[Any, ...]
else:
    Parcel = tuple

VARIABLES_FILE = "variables"
WITH_VARIABLES = "+variables"  # It follows the codec, so that an older tool refuses the batch.
DELETED = ()  # This snapshot stands for an attribute that the program has deleted from a class.
MISSING = object()

script_name = "__main__"  # The tool of a function gives the program's script another name.


class Unpickler(pickle.Unpickler):
    """A persistent id is the key of another variable. `prepare` gives that its own value first."""

    prepare: Any = bool

    def persistent_load(self, key: Key) -> Any:
        module_named(key[0])
        self.prepare(key)
        if (value := read(key)) is MISSING:
            raise pickle.UnpicklingError(f"the import of {key[0]} does not set {key[1]}")
        return value

    def find_class(self, module: str, name: str) -> Any:
        return super().find_class(script_name if module == "__main__" else module, name)


def receive(folder: str, load: Callable[[], Any]) -> tuple[Any, list[Any]]:
    """Assigns the variables of a function's batch, after `load` has imported the function.

    It returns the function, and the modules that have got a variable.
    """
    global script_name
    with open(f"{folder}/{VARIABLES_FILE}", "rb") as file:
        sys.argv[1:], is_of_script, names, parcels = pickle.load(file)
    function = load()
    script_name = function.__module__ if is_of_script else script_name
    modules = {}
    for name in names:  # The program has probably imported them before its assignments.
        try:
            modules[name] = module_named(name)
        except ImportError:  # A call that needs the module reports that.
            pass
    for key, (snapshot, _, is_optional) in parcels.items():
        try:
            if key[0] in modules:
                write(key, Unpickler(io.BytesIO(snapshot[0])).load() if snapshot else MISSING)
        except Exception as error:
            if not is_optional:
                raise failure(key, error) from error
    home = "__main__" if is_of_script else function.__module__, function.__qualname__
    return read(home) if home in parcels and "." not in home[1] else function, [
        modules[name] for name in {key[0] for key in parcels} & modules.keys()]


def read(key: Key) -> Any:
    """Returns MISSING if the module is not imported, or lacks the variable."""
    value: Any = sys.modules.get(script_name if key[0] == "__main__" else key[0])
    for word in filter(None, key[1].split(".")):
        value = getattr(value, "__dict__", {}).get(word, MISSING)
    return value


def write(key: Key, value: Any) -> None:
    path, _, name = key[1].rpartition(".")
    owner = read((key[0], path))
    if owner is None or owner is MISSING:  # A call may have deleted it.
        return
    kind: Any = type if isinstance(owner, type) else ModuleType  # A subclass may refuse it.
    if value is not MISSING:
        kind.__setattr__(owner, name, value)
    elif name in vars(owner):
        kind.__delattr__(owner, name)


def failure(key: Key, error: Exception) -> Error:
    cure = ("Only the calls of a private Executor can use the program's Manager"
            if type(error).__name__ == "AuthenticationError"
            else "Give the host the program's modules and packages")
    return error if type(error) is Error else Error(
        f"{os.uname().nodename} cannot load the program's value of {'.'.join(key)} "
        f"({type(error).__name__}: {error}). {cure}")


def module_named(name: str) -> Any:
    return importlib.import_module(script_name if name == "__main__" else name)


def refuse(text: str) -> None:
    raise Error(text)


def make_function(magic: bytes, code: bytes, module: str, cells: Any) -> FunctionType:
    if magic != MAGIC_NUMBER:
        raise ValueError("a function needs the program's version of Python")
    return FunctionType(marshal.loads(code), vars(module_named(module)), None, None, cells)


def make_cell() -> Any:
    return CellType()


def make_cached(parameters: dict[str, Any], function: Any) -> Any:
    return functools.lru_cache(**parameters)(function)


def make_dispatcher(registry: dict[type, Any]) -> Any:
    dispatcher = functools.singledispatch(registry[object])
    for kind, function in registry.items():
        dispatcher.register(kind, function)
    return dispatcher


def set_attributes(owner: Any, attributes: dict[str, Any]) -> None:
    for name, value in attributes.items():
        setattr(owner, name, value)


def on_machine(machine: str, value: Any) -> Any:
    """A stopwatch has another zero on each machine."""
    from ._futures.values.local_files import this_machine
    if machine != this_machine():
        raise ValueError("the value belongs to another machine")
    return value
