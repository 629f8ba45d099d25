"""Finds the variables of the user's modules that some code may use, and notices their changes.

A worker imports such a module from its file, so it does not see the program's assignments. The
search follows names: a variable counts if the code reaches its module and uses its name. All
attributes of a class count, because a library may call any method.
"""
from __future__ import annotations

import collections
import dis
import itertools
import sys
import zlib
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterable, Iterator

from .captures import read_code
from .values.fingerprints import (LARGE_COUNT_MAX, cells_of, fingerprint, has_state, inner_of,
                                  is_code, plain_checksum, state_of)
from .values.modules import home_of, is_users
from .values.snapshots import ATOMS

Key = tuple[str, str]  # the name of a module, and the path of a variable in it

_QUICK_COUNT = 32  # variables that each call checks; the others have a budget
_QUICK_BYTES = 2048
_MEMBERS_MAX = 256  # of a container, in the search for functions and objects
_MISSING = object()
_first_values: dict[Key, tuple[object, int]] = {}  # the spec of the module, and the value's id


class Reach:
    """`roots` are code objects, and the functions, classes and modules that travel by name."""

    def __init__(self, roots: Iterable[Any]) -> None:
        self.roots = list(roots)  # their ids are the key of this object
        self.message: tuple[object, bytes] = None, b""  # a cache for the owner
        search = _Search(self.roots)
        self._variables = search.variables
        self._owners = [(vars(each), len(vars(each))) for each in search.owners]
        self._codes = [(each, each.__code__, each.__defaults__, each.__kwdefaults__)
                       for each in search.functions]
        self.fingerprints = dict(self._take_fingerprints())
        self._contents = self._read_contents()
        self._quick_variables = list(self._variables.values())[:_QUICK_COUNT]
        self._quick_codes = self._codes[:_QUICK_COUNT]
        self._quick_contents = [
            (value, content) for _, _, value in self._quick_variables
            if (content := _content_of(value)) and content[1] <= _QUICK_BYTES]

    def seems_current(self) -> bool:
        """Checks the nearest variables, and the contents of the small ones."""
        for names, name, value in self._quick_variables:
            if names.get(name, _MISSING) is not value:
                return False
        if not _are_unchanged(self._quick_codes):
            return False
        for value, content in self._quick_contents:
            if _content_of(value) != content:
                return False
        return True

    def is_current(self) -> bool:
        return (all(names.get(name, _MISSING) is value
                    for names, name, value in self._variables.values())
                and all(len(names) == count for names, count in self._owners)
                and _are_unchanged(self._codes) and self._read_contents() == self._contents)

    def _take_fingerprints(self) -> Iterator[tuple[Key, int]]:
        for key, (_, _, value) in self._variables.items():
            module = sys.modules.get(key[0])
            # Another loader, such as that of pytest, changes the code.
            if module and (not is_code(value) or isinstance(module.__loader__, SourceFileLoader)):
                checksum, is_whole = fingerprint(value, module)
                yield key, checksum if is_whole or _is_first(key, module, value) else -1

    def _read_contents(self) -> list[int]:
        """Returns checksums of the values that can change, which only this process compares."""
        return [(_content_of(value) or fingerprint(value, module))[0]
                for key, (_, _, value) in self._variables.items()
                if type(value) not in ATOMS and has_state(value)
                and (module := sys.modules.get(key[0]))]


class _Search:
    def __init__(self, roots: list[Any]) -> None:
        self.variables: dict[Key, tuple[Any, str, Any]] = {}  # the namespace, name and value
        self.owners: list[Any] = []  # modules and classes
        self.functions: list[FunctionType] = []
        self._names: set[str] = set()
        self._keys: set[Key] = set()
        self._seen: dict[int, Any] = {}
        self._queue = collections.deque(roots)
        for root in roots:
            if (home := home_of(root)) and "." not in root.__qualname__:
                self._watch(home, root.__qualname__)
        while self._queue:
            while self._queue:
                value = self._queue.popleft()
                if type(value) not in ATOMS and id(value) not in self._seen:
                    self._seen[id(value)] = value
                    self._visit(value)
            for owner in self.owners:
                for name, value in list(vars(owner).items()):
                    is_special = name[:1] == name[-1:] == "_"
                    if (not is_special or is_code(value) if isinstance(owner, type)
                            else not is_special and name in self._names):
                        self._watch(owner, name)

    def _visit(self, value: Any) -> None:
        kind = type(value)
        if kind is CodeType:
            self._names.update(value.co_names)
            self._names.update(each for each in value.co_consts if type(each) is str)  # getattr()
            self._queue += (each for each in value.co_consts if type(each) is CodeType)
            if dis.opmap["IMPORT_NAME"] in value.co_code[::2]:
                words = {word for name in value.co_names for word in name.split(".")}
                self._queue += (module for name, module in list(sys.modules.items())
                                if name.rpartition(".")[2] in words and is_users(module))
        elif kind is FunctionType:
            self._visit_function(value)
        elif is_users(value):
            self.owners.append(value)
        elif issubclass(kind, type):
            if is_users(home_of(value)):
                self.owners.append(value)
                self._queue += value.__bases__
        elif kind in (list, tuple, dict):
            self._queue += list(itertools.islice(value.values() if kind is dict else value,
                                                 _MEMBERS_MAX))
        elif (inner := inner_of(value)) is not None:
            self._queue.append(inner)
        elif (state := state_of(value)) is not None:
            self._queue += kind, state

    def _visit_function(self, function: FunctionType) -> None:
        self._queue.append(vars(function).get("__wrapped__"))
        module = sys.modules.get(function.__globals__.get("__name__", ""))
        if module and is_users(module):
            self.functions.append(function)
            self._queue += function.__code__, function.__defaults__
            self._queue += cells_of(function)
            if not {"globals", "eval", "exec"}.isdisjoint(function.__code__.co_names):
                self._queue.append(module)
            for name in read_code(function.__code__)[0]:
                if name[:2] != "__" and name.isidentifier():  # pytest adds other names
                    self._watch(module, name)

    def _watch(self, owner: Any, name: str) -> None:
        key = ((owner.__module__, f"{owner.__qualname__}.{name}") if isinstance(owner, type)
               else (owner.__name__, name))
        if key not in self._keys and (value := vars(owner).get(name, _MISSING)) is not _MISSING:
            self._keys.add(key)
            self._queue.append(value)
            # A worker has a submodule as an attribute only after it has imported that.
            if not (isinstance(value, ModuleType) and value.__name__ == ".".join(key)):
                self.variables[key] = vars(owner), name, value


def _are_unchanged(codes: list[tuple[FunctionType, Any, Any, Any]]) -> bool:
    for function, code, defaults, keywords in codes:
        if (function.__code__ is not code or function.__defaults__ is not defaults
                or function.__kwdefaults__ is not keywords):
            return False
    return True


def _content_of(value: Any) -> tuple[int, int] | None:
    """Returns the checksum and the size of plain data that can change, or None."""
    if type(value) not in (list, dict, set, bytearray):
        if type(value).__name__ == "ndarray" and value.nbytes <= _QUICK_BYTES:
            return zlib.crc32(value.tobytes()), value.nbytes
        if type(value) in ATOMS or (value := state_of(value)) is None:
            return None
    return plain_checksum(value) if len(value) <= LARGE_COUNT_MAX else None


def _is_first(key: Key, module: ModuleType, value: Any) -> bool:
    """Returns False if the program has replaced the value since the first call that used it."""
    spec, first = _first_values.setdefault(key, (module.__spec__, id(value)))
    if spec is not module.__spec__:
        _first_values[key] = module.__spec__, id(value)
    return spec is not module.__spec__ or first == id(value)
