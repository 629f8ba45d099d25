"""Keeps a function in a tool from differing from the same function in the client.

A tool imports the user's files again. They may have changed since the client imported them,
and the client may have changed variables since.
"""
from __future__ import annotations

import contextlib
import inspect
import io
import os
import pickle
import sys
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, Iterable

from ._errors import Error
from ._function import FILE_VARIABLE, MODULES_VARIABLE, fingerprint, with_lf
from ._futures.baseline import Baseline
from ._futures.changes import Changes
from ._futures.literals import shape_of, shapes_in
from ._futures.search import Search
from ._futures.values import modules
from ._futures.values.code import read_code
from ._futures.values.variables import VariablePickler
from ._system import is_recent

_ARGUMENT_BYTES_MAX = 512 << 10  # of a spec
_PINS_BYTES_MAX = 120 << 10  # Linux allows 128 KiB in a variable.
_seed = os.environ.get("PYTHONHASHSEED", "")
_baseline = Baseline(_seed if _seed.isdigit() else str(int(os.urandom(3).hex(), 16) + 1))


class _Pickler(VariablePickler, pickle.Pickler):
    pass


if sys.platform == "win32":
    from ._system import pickling_for_hosts
    _Pickler = pickling_for_hosts(_Pickler)


class Drift:
    """The state of the program that the tool of a function lacks after its import."""

    def __init__(self, function: Any) -> None:
        self.variables = _pin_file(function)
        self.arguments = list(map(str, sys.argv[1:]))
        self.file = b""  # for _variables.py; empty: the tool needs none
        is_of_script = function.__module__ == "__main__"
        token = modules.script.set(sys.modules["__main__"] if is_of_script else None)
        try:
            _baseline.forget_if_outdated()
            home = sys.modules[function.__module__]
            search = Search([function] if modules.is_users(home) else [], {})
            parcels = Changes(_baseline, _freeze).choose(search).parcels
        finally:
            modules.script.reset(token)
        self.variables.update(_pin_modules(home, search.functions))
        self.hash_seed = _baseline.hash_seed if _baseline.is_used() else ""
        is_long = sum(len(os.fsencode(word)) + 8 for word in self.arguments) > _ARGUMENT_BYTES_MAX
        if parcels or is_long:
            used = {name for name, _ in search.variables.keys() - search.guesses | parcels.keys()}
            self.file = pickle.dumps((self.arguments, is_of_script, [
                name for name in list(sys.modules) if name in used], parcels), 5)
            self.arguments = [] if is_long else self.arguments


def _freeze(key: modules.Key, value: Any, named: dict[int, modules.Key]) -> Any:
    pickler = _Pickler(file := io.BytesIO(), 5)
    pickler.begin(key, named)
    pickler.dump(value)
    return (file.getvalue(),), pickler.links


def _pin_file(function: Any) -> dict[str, str]:
    """Returns the variable with which a tool refuses another version of the function's file."""
    module = sys.modules[function.__module__]
    path = getattr(module, "__file__", None) or ""
    if not os.path.isfile(path) or (module.__spec__ and not path.endswith(".py")):
        return {}
    with open(path, "rb") as file:
        text = file.read()
    _check_code(module, path, text, _reach(function, vars(module)))
    return {FILE_VARIABLE: fingerprint(os.path.abspath(path), text)}


def _pin_modules(home: ModuleType, functions: list[FunctionType]) -> dict[str, str]:
    """Does the same for the user's other modules. The tasks may use these functions."""
    codes: dict[str, list[CodeType]] = {}
    for each in functions:
        codes.setdefault(each.__code__.co_filename, []).append(each.__code__)
    pins = ""
    for name, module in list(sys.modules.items()):
        if module is not home and modules.is_users(module) and (
                spec := module.__spec__) and spec.name == name and (path := spec.origin):
            with contextlib.suppress(OSError), open(path, "rb") as file:
                _check_code(module, path, text := file.read(), codes.get(path, ()))
                pins += f"{fingerprint(name, with_lf(text))}/"
    fitting = os.fsencode(pins)[:_PINS_BYTES_MAX].rpartition(b"/")[0]
    return {MODULES_VARIABLE: os.fsdecode(fitting)} if fitting else {}


def _check_code(module: ModuleType, path: str, text: bytes, codes: Iterable[CodeType]) -> None:
    """An import hook or a decorator may rewrite code, so only a recent file is compared."""
    if codes and type(module.__loader__) is SourceFileLoader and is_recent(path) and (
            not set(map(shape_of, codes)) <= shapes_in(text)):
        raise Error(f"{path} has changed since this program imported it, so the tasks would run "
                    "other code: start the program again, or reload the module")


def _reach(function: Any, variables: dict[str, Any]) -> set[CodeType]:
    """Returns the code in one module that the function uses."""
    codes: set[CodeType] = set()
    values, seen = [function], set()
    for value in values:
        if id(value) in seen:
            continue
        seen.add(id(value))
        values.append(inspect.getattr_static(value, "__wrapped__", None))
        if type(value) is MethodType:
            values.append(value.__func__)
        elif issubclass(type(value), type) and value.__module__ == variables["__name__"]:
            values += vars(value).values()
        elif type(value) is FunctionType and value.__code__.co_filename == variables["__file__"]:
            codes.add(value.__code__)
            values += map(variables.get, read_code(value.__code__)[0])
    return codes
