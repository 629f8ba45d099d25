"""Finds the variables of the user's modules that some code may use.

The search follows names: a variable counts if the code reaches its module and uses its name. All
attributes of a class count, because a library may call any method. The search always follows all
names, so that each assignment is found, but it reads the contents of only the nearest variables.
"""
from __future__ import annotations

import collections
import dis
import gc
import math
import re
import sys
import time
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterable, Iterator, NamedTuple

from .captures import read_code
from .late_imports import IMPORTING_NAMES, LateImports
from .literals import options_of
from .values import plain, streams
from .values.fingerprints import TOO_LARGE, fingerprint, plain_checksum
from .values.modules import MISSING, Budget, Key, home_of, is_users, value_of
from .values.parts import is_code, is_fixed, is_own

QUICK_WORK = 1000  # The reader needs about 3 ms for so many parts.

_CODE_PARTS_MAX, _DATA_PARTS_MAX = 15_000, 6000  # A search reads so much.
_PARTS_MIN = 10  # A variable counts at least so much, because each pack names it.
_WALK_OBJECTS_MAX = 500_000
_OPTION_MODULES_MAX = 64  # The search has to parse each one.
_DYNAMIC_NAMES = {"globals", "eval", "exec", "getattr", "vars", "__dict__"}
_FIELD = re.compile(r"\{\w*\.(\w+)")


class Variable:
    """The value of a variable, and the checksums of its content at one time."""

    def __init__(self, value: Any, module: ModuleType) -> None:
        self.value, self.module = value, module
        self.first = fingerprint(value, module)
        self.is_read = self.first.checksum not in (None, TOO_LARGE)
        self.can_change = self.is_read and not is_fixed(value)
        content = self.can_change and _content_of(value)
        self._content = content or self.first.checksum
        self.is_outdated = False
        self.own_mark = (  # A fingerprint leaves out these parts.
            None if self.first.is_whole or not self.is_read else id(value),
            self._content if streams.is_generator(type(value)) else None)
        self.checked_at = time.monotonic()
        # The functions that use a large value share its checksums, and one budget for its checks.
        self.budget = Budget() if self.first.work > QUICK_WORK else None
        if self.budget and self.first.parts > QUICK_WORK and not content:
            self.budget.due = self.budget.pause = math.inf  # Only the shutdown reads it again.

    def has_changed(self) -> bool:
        if self.can_change and not self.is_outdated:
            self.is_outdated = self._content != (
                _content_of(self.value) or fingerprint(self.value, self.module).checksum)
            self.checked_at = time.monotonic()
        return self.is_outdated

    def seems_current(self, now: float, pause: float) -> bool:
        """REQUIRES: the value is large."""
        assert self.budget
        if self.budget.allows(now, pause):
            with self.budget:
                self.has_changed()
        return not self.is_outdated


class Binding(NamedTuple):
    owner: Any  # This is a module or a class.
    name: str
    value: Any


class Search:
    """`roots` are code objects, and the functions, classes and modules that travel by name.

    `large` has the large variables of earlier searches, and receives those of this one.
    """

    def __init__(self, roots: Iterable[Any], large: dict[Key, Variable]) -> None:
        self.roots = list(roots)  # The ids of the roots are the key of this object.
        self.bindings: dict[Key, Binding] = {}
        self.plain: dict[Key, Any] = {}  # These values are small and plain enough to travel.
        self.variables: dict[Key, Variable] = {}  # The search has read these.
        self.owners: list[Any] = []
        self.functions: list[FunctionType] = []
        self.inherited: list[Key] = []  # A worker's class must not have these itself.
        self._large = large
        self._code_left, self._data_left = _CODE_PARTS_MAX, _DATA_PARTS_MAX
        self._open: set[int] = set()  # The code may use any variable of the modules with these ids.
        self._names: set[str] = set()
        self._scanned: dict[int, object] = {}
        self._imports = LateImports()
        self._module_count = 0  # This is the count at the last look for options.
        self._seen: dict[int, Any] = {}
        self._walked: dict[int, Any] = {}
        self._queue = collections.deque(self.roots)
        if any(type(each) is CodeType and _DYNAMIC_NAMES.intersection(each.co_names)
               for each in self.roots):
            self._open.update(map(id, filter(is_users, self.roots)))
        for root in self.roots:
            if (home := home_of(root)) and "." not in root.__qualname__:
                self._watch(home, root.__qualname__)
            elif home and is_users(home):
                self._queue += fingerprint(root, home).code
        self._run()
        self._watch_options()

    def is_cut(self) -> bool:
        """Returns True if the code reaches more variables than the search reads."""
        return min(self._code_left, self._data_left) <= 0

    def has_same_owners(self) -> bool:
        """Returns False if a new class or module has taken the name of one, as after a reload."""
        return all(home_of(each) if isinstance(each, type)
                   else sys.modules.get(each.__name__) is each for each in self.owners)

    def renew(self) -> None:
        """Follows the assignments and the known changes, far faster than a new large search."""
        changed = [key for key, each in self.variables.items() if each.is_outdated]
        changed += [key for key, (owner, name, value) in self.bindings.items()
                    if vars(owner).get(name, MISSING) is not value]
        for key in set(changed):
            owner, name, _ = self.bindings.pop(key)
            self.plain.pop(key, None)
            self.variables.pop(key, None)
            self._watch(owner, name, must_read=True)
        self._queue += self._imports.take_imported()
        self._run()
        self._watch_options()

    def read(self, key: Key) -> None:
        """Reads a variable of `bindings`, also beyond the allowance."""
        value, found = self.bindings[key].value, self._large.pop(key, None)
        if not found or found.value is not value or not found.seems_current(time.monotonic(), 0):
            found = Variable(value, sys.modules[key[0]])
        if found.budget:
            self._large[key] = found
        self.variables[key] = found

    def _run(self) -> None:
        while True:
            while self._queue:
                value = self._queue.popleft()
                if id(value) not in self._seen:
                    self._seen[id(value)] = value
                    self._visit(value)
            self._queue += self._imports.take_functions(
                self._names if _DYNAMIC_NAMES.isdisjoint(self._names) else None)
            for owner in self.owners:
                self._scan(owner)
            if not self._queue:
                return self._walked.clear()

    def _scan(self, owner: Any) -> None:
        is_class, is_open = isinstance(owner, type), id(owner) in self._open
        state = len(vars(owner)), is_class or is_open or -len(self._names)
        if self._scanned.get(id(owner)) != state:
            self._scanned[id(owner)] = state
            for name, value in list(vars(owner).items()):
                is_special = name[:1] == name[-1:] == "_"
                if (not is_special or is_code(value) and "annotate" not in name if is_class
                        else not is_special and (is_open or name in self._names)):
                    self._watch(owner, name)

    def _watch_options(self) -> None:
        """An unknown module may read any of them. Top modules come before those of packages."""
        if not self._imports.may_miss_some or self._module_count == len(sys.modules):
            return
        self._module_count = len(sys.modules)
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
        elif issubclass(kind, type) and is_users(home_of(value)):
            self.owners.append(value)
            self._queue += value.__bases__
            if self._code_left > 0:
                names = {name for base in value.__mro__ if is_own(base) for name in vars(base)
                         if name[:2] != "__"} - vars(value).keys()
                self.inherited += ((value.__module__, f"{value.__qualname__}.{name}")
                                   for name in sorted(names))
                self._code_left -= _PARTS_MIN * len(names)

    def _visit_function(self, function: FunctionType) -> None:
        module = sys.modules.get(function.__globals__.get("__name__", ""))
        if module and is_users(module):
            code = function.__code__
            self.functions.append(function)
            self._queue.append(code)
            if not {"globals", "eval", "exec"}.isdisjoint(code.co_names):
                self._queue.append(module)
                self._open.add(id(module))
            if _DYNAMIC_NAMES.intersection(code.co_names):
                self._open.update(map(id, filter(is_users, map(vars(module).get, code.co_names))))
            # Only the slow way leaves out an attribute that has the name of a global.
            for name in read_code(code)[0] if self._code_left > 0 else _names_in(code):
                if name[:2] != "__" and name.isidentifier():  # pytest adds other names
                    self._watch(module, name)

    def _watch(self, owner: Any, name: str, must_read: bool = False) -> None:
        if (value := vars(owner).get(name, MISSING)) is MISSING:
            return
        key = ((owner.__module__, f"{owner.__qualname__}.{name}") if isinstance(owner, type)
               else (owner.__name__, name))
        if key in self.bindings or key[0] not in sys.modules:
            return
        # A worker has a submodule as an attribute only after it has imported that.
        if isinstance(value, ModuleType) and value.__name__ == ".".join(key):
            if id(value) not in self._seen:
                self._queue.append(value)
            return
        self.bindings[key] = Binding(owner, name, value)
        has_code = is_code(value) or issubclass(type(value), (type, ModuleType))
        if not has_code and plain.dump(value):
            self.plain[key] = value
        if must_read or (self._code_left if has_code else self._data_left) > 0:
            self.read(key)
            variable = self.variables[key]
            parts = min(max(_PARTS_MIN, variable.first.parts), QUICK_WORK) * (not must_read)
            self._code_left -= parts * has_code
            self._data_left -= parts * (not has_code)
            self._queue += variable.first.code
            if variable.is_read:
                return
        self._queue += self._code_in(value)

    def _code_in(self, value: Any) -> Iterator[Any]:
        """Yields the functions, classes and modules inside a value that was not read."""
        level, walked = [value], self._walked
        end = len(walked) + _WALK_OBJECTS_MAX
        while level and len(walked) < end:
            inner: list[Any] = []
            for each in level:
                if id(each) not in walked:
                    walked[id(each)] = each
                    if type(each) is FunctionType:
                        inner += each.__closure__, each.__defaults__, each.__kwdefaults__
                        inner += vars(each).values()
                    if issubclass(type(each), (FunctionType, type, ModuleType)):
                        yield each
                    else:
                        inner += gc.get_referents(each)
            level = list(filter(gc.is_tracked, inner))


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for each in code.co_consts:
        if type(each) is CodeType:
            yield from _names_in(each)


def _content_of(value: Any) -> int | None:
    """Returns a checksum that only this process compares, or None if there is no quick one."""
    return streams.digest_of(value) if streams.is_generator(type(value)) else (
        plain_checksum(value))
