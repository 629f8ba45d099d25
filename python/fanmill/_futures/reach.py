"""Finds the variables of the user's modules that some code may use, and notices their changes.

A worker imports such a module from its file, so an assignment of the program has to travel, or
needs a warning. The search follows names: a variable counts if the code reaches its module and uses
its name. All attributes of a class count, because a library may call any method.
"""
from __future__ import annotations

import collections
import dis
import operator
import re
import sys
import time
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterable, Iterator

from .captures import read_code
from .late_imports import IMPORTING_NAMES, LateImports
from .literals import Choice, options_of
from .values import generators, plain
from .values.fingerprints import fingerprint, plain_checksum, small_checksum
from .values.modules import MISSING, Budget, Key, home_of, is_users, value_of
from .values.parts import has_settings, is_code, is_fixed, is_own

_QUICK_COUNT = 32  # functions and contents that each call checks
_OPTION_MODULES_MAX = 64  # the search has to parse each
_QUICK_KINDS = ("list", "tuple", "dict", "set", "bytearray", "ndarray")
_DYNAMIC_NAMES = {"globals", "eval", "exec", "getattr", "vars", "__dict__"}
_FIELD = re.compile(r"\{\w*\.(\w+)")
_LARGE_S = 0.005  # a variable that takes longer to read is large
_first_values: dict[Key, tuple[object, int | None, object]] = {}  # see _is_first()


class Variable:
    """The value of a variable, and the checksums of its content at one time."""

    def __init__(self, value: Any, module: ModuleType) -> None:
        begun = time.thread_time()
        self.value, self.module = value, module
        self.first = fingerprint(value, module)
        self.can_change = not is_fixed(value) and self.first.checksum is not None
        self._content = self.can_change and (_content_of(value) or self.first.checksum)
        self._has_changed = False
        self.own_mark = (  # the parts that a fingerprint leaves out
            None if self.first.is_whole else id(value),
            self._content if generators.is_generator(type(value)) else None)
        self.checked_at = time.monotonic()
        self.read_seconds = time.thread_time() - begun
        # The functions that use a large value share its checksums, and one budget for its checks.
        self.budget = Budget() if self.read_seconds > _LARGE_S and not (
            small_checksum(value) or (0, False))[1] else None

    def has_changed(self) -> bool:
        if self.can_change and not self._has_changed:
            self._has_changed = self._content != (
                _content_of(self.value) or fingerprint(self.value, self.module).checksum)
            self.checked_at = time.monotonic()
        return self._has_changed

    def seems_current(self, now: float, pause: float) -> bool:
        """REQUIRES: the value is large."""
        assert self.budget
        if self.budget.allows(now, pause):
            with self.budget:
                self.has_changed()
        return not self._has_changed


class Reach:
    """`roots` are code objects, and the functions, classes and modules that travel by name.

    `large` has the large variables of earlier searches, and receives those of this one.
    """

    def __init__(self, roots: Iterable[Any], large: dict[Key, Variable],
                 of_initializer: Iterable[Key] = ()) -> None:
        self.roots = list(roots)  # their ids are the key of this object
        self.message: tuple[object, object, bytes] = None, None, b""  # a cache for the owner
        self.used_at = 0.0  # the owner notes the time of each call
        self.due = self.pause = 0.0  # like those of a Budget, for is_current()
        search = _Search(self.roots, large)
        variables = search.variables
        self.unread = [key for key, each in variables.items() if each.first.checksum is None]
        self.fingerprints = {**dict.fromkeys(search.inherited), **dict(_fingerprints_of(variables))}
        self._budget = Budget()
        self.choice = Choice({key: each.value for key, each in variables.items()}, search.functions,
                             of_initializer)
        watched = {key: variables[key].value for key in self.choice.watched
                   if variables[key].can_change}
        self._plain = list(watched.values())
        self._plain_content = plain.dump(self._plain, sys.maxsize)
        self._spaces, self._names, self._values = (
            [each[at] for each in search.bindings] for at in range(3))
        self._owners = list(map(vars, search.owners))
        self._sizes = list(map(len, self._owners))
        self._codes = [(each, each.__code__, each.__defaults__, each.__kwdefaults__)
                       for each in search.functions]
        self._quick_codes = self._codes[:_QUICK_COUNT]
        self._quick_contents: list[tuple[Any, object]] = []
        self._contents: dict[Key, Variable] = {}  # the others
        for at, (key, each) in enumerate(each for each in variables.items()
                                         if each[0] not in watched):
            kind, content = type(each.value), None
            if at < _QUICK_COUNT and each.can_change and (
                    kind.__name__ in _QUICK_KINDS or has_settings(kind)) and (
                    content := small_checksum(each.value)):
                self._quick_contents.append((each.value, content))
            if each.can_change and (each.budget or not (content and content[1])):
                self._contents[key] = each
        self._large = [each for each in self._contents.values() if each.budget]

    def seems_current(self) -> bool:
        """Checks for any assignment, and the contents of the plain and the nearest small values."""
        try:
            if any(map(operator.is_not, map(operator.getitem, self._spaces, self._names),
                       self._values)) or self._owners and [*map(len, self._owners)] != self._sizes:
                return False
        except KeyError:
            return False
        if self._plain and plain.dump(self._plain, sys.maxsize) != self._plain_content:
            return False
        if not _are_unchanged(self._quick_codes):
            return False
        for value, content in self._quick_contents:
            if small_checksum(value) != content:
                return False
        return True

    def is_current(self, now: float, pause: float) -> bool:
        """Checks the rest, as far as the budgets allow."""
        if self._budget.allows(now, pause):
            with self._budget:
                if not _are_unchanged(self._codes) or any(
                        not each.budget and each.has_changed() for each in self._contents.values()):
                    return False
        self.due, self.pause = self._budget.due, self._budget.pause
        for each in self._large:
            if not each.seems_current(now, pause):
                return False
            if each.budget:
                self.due = min(self.due, each.budget.due)
        return True

    def unchecked(self, since: float) -> list[tuple[Key, Variable]]:
        """Returns the variables whose content had no check since that time."""
        return [each for each in self._contents.items() if each[1].checked_at < since]


class _Search:
    def __init__(self, roots: list[Any], large: dict[Key, Variable]) -> None:
        self.variables: dict[Key, Variable] = {}
        self.bindings: list[tuple[Any, str, Any]] = []  # the namespace, name and value of each
        self.owners: list[Any] = []  # modules and classes
        self.functions: list[FunctionType] = []
        self.inherited: list[Key] = []  # a worker's class must not have these itself
        self._large = large
        self._open: list[Any] = []  # modules of which the code may use any variable
        self._names: set[str] = set()
        self._keys: set[Key] = set()
        self._imports = LateImports()
        self._seen: dict[int, Any] = {}
        self._queue = collections.deque(roots)
        if any(type(each) is CodeType and _DYNAMIC_NAMES.intersection(each.co_names)
               for each in roots):
            self._open += filter(is_users, roots)
        for root in roots:
            if (home := home_of(root)) and "." not in root.__qualname__:
                self._watch(home, root.__qualname__)
            elif home and is_users(home):
                self._queue += fingerprint(root, home).code
        while self._queue:
            while self._queue:
                value = self._queue.popleft()
                if id(value) not in self._seen:
                    self._seen[id(value)] = value
                    self._visit(value)
            self._queue += self._imports.take_functions(
                self._names if _DYNAMIC_NAMES.isdisjoint(self._names) else None)
            for owner in self.owners:
                for name, value in list(vars(owner).items()):
                    is_special = name[:1] == name[-1:] == "_"
                    if (not is_special or is_code(value) and "annotate" not in name
                            if isinstance(owner, type)
                            else not is_special and (name in self._names or owner in self._open)):
                        self._watch(owner, name)
        if self._imports.may_miss_some:
            self._watch_options()

    def _watch_options(self) -> None:
        """An unknown module may read any of them. Top modules come before those of packages."""
        modules = {name: each for name, each in list(sys.modules.items()) if is_users(each)}
        for module in sorted(modules, key=lambda name: name.count("."))[:_OPTION_MODULES_MAX]:
            for path, _, name in (each.rpartition(".") for each in options_of(module)):
                if not path or isinstance(value_of((module, path)), type):
                    self._watch(value_of((module, path)) if path else modules[module], name)

    def _visit(self, value: Any) -> None:
        kind = type(value)
        if kind is CodeType:
            self._names.update(value.co_names)
            for text in (each for each in value.co_consts if type(each) is str):
                self._names.update([text], _FIELD.findall(text))  # for getattr() and format()
            self._queue += (each for each in value.co_consts if type(each) is CodeType)
            if dis.opmap["IMPORT_NAME"] in value.co_code[::2] or (
                    IMPORTING_NAMES.intersection(value.co_names)):
                self._queue += self._imports.of(value)
        elif kind is FunctionType:
            self._visit_function(value)
        elif is_users(value):
            self.owners.append(value)
        elif issubclass(kind, type):
            if is_users(home_of(value)):
                self.owners.append(value)
                self._queue += value.__bases__
                self.inherited += ((value.__module__, f"{value.__qualname__}.{name}")
                                   for base in value.__mro__ if is_own(base) for name in vars(base)
                                   if name[:2] != "__" and name not in vars(value))

    def _visit_function(self, function: FunctionType) -> None:
        module = sys.modules.get(function.__globals__.get("__name__", ""))
        if module and is_users(module):
            self.functions.append(function)
            self._queue.append(function.__code__)
            names = function.__code__.co_names
            if not {"globals", "eval", "exec"}.isdisjoint(names):
                self._queue.append(module)
                self._open.append(module)
            if _DYNAMIC_NAMES.intersection(names):
                self._open += filter(is_users, map(vars(module).get, names))
            for name in read_code(function.__code__)[0]:
                if name[:2] != "__" and name.isidentifier():  # pytest adds other names
                    self._watch(module, name)

    def _watch(self, owner: Any, name: str) -> None:
        key = ((owner.__module__, f"{owner.__qualname__}.{name}") if isinstance(owner, type)
               else (owner.__name__, name))
        if key not in self._keys and (value := vars(owner).get(name, MISSING)) is not MISSING:
            self._keys.add(key)
            module = sys.modules.get(key[0])
            # A worker has a submodule as an attribute only after it has imported that.
            if isinstance(value, ModuleType) and value.__name__ == ".".join(key):
                self._queue.append(value)
            elif module:
                self.variables[key] = variable = self._read(key, value, module)
                self.bindings.append((vars(owner), name, value))
                self._queue += variable.first.code

    def _read(self, key: Key, value: Any, module: ModuleType) -> Variable:
        found = self._large.pop(key, None)
        if not found or found.value is not value or not found.seems_current(time.monotonic(), 0):
            found = Variable(value, module)
        if found.budget:
            self._large[key] = found
        return found


def _fingerprints_of(variables: dict[Key, Variable]) -> Iterator[tuple[Key, int]]:
    for key, each in variables.items():
        # Another loader, such as that of pytest, changes the code.
        if each.first.checksum is not None and (
                not is_code(each.value) or isinstance(each.module.__loader__, SourceFileLoader)):
            yield key, each.first.checksum if _is_first(key, each) else -1


def _are_unchanged(codes: list[tuple[FunctionType, Any, Any, Any]]) -> bool:
    for function, code, defaults, keywords in codes:
        if (function.__code__ is not code or function.__defaults__ is not defaults
                or function.__kwdefaults__ is not keywords):
            return False
    return True


def _content_of(value: Any) -> int | None:
    """Returns a checksum that only this process compares, or None if there is no quick one."""
    return generators.state_of(value) if generators.is_generator(type(value)) else (
        plain_checksum(value))


def _is_first(key: Key, variable: Variable) -> bool:
    """Returns False if the own mark has changed since the first call with this fingerprint."""
    spec, mark = variable.module.__spec__, variable.own_mark
    first = _first_values.get(key)
    if not first or first[0] is not spec or first[1] != variable.first.checksum:
        first = _first_values[key] = spec, variable.first.checksum, mark
    return first[2] == mark
