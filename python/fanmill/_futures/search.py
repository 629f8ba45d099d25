"""Finds the variables of the user's modules that some code may use.

The search follows names: a variable counts if the code reaches its module and uses its name. All
attributes of a class count, because a library may call any method.
"""
from __future__ import annotations

import collections
import dis
import gc
import re
import sys
import time
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterable, Iterator, NamedTuple

from .late_imports import IMPORTING_NAMES, LateImports
from .values.code import read_code
from .values.fingerprints import Owners, fingerprint, plain_checksum
from .values.modules import MISSING, Budget, Key, home_of, is_of_script, is_users
from .values.parts import is_code, is_fixed, is_own

QUICK_WORK = 1000  # The reader needs about 3 ms for so many parts.

_QUICK_BINDINGS = 500  # A search with more continues after an assignment, and is not repeated.
_WALK_OBJECTS_MAX = 500_000
_DYNAMIC_NAMES = {"globals", "eval", "exec", "getattr", "vars", "__dict__"}
_FIELD = re.compile(r"\{\w*\.(\w+)")
_QUERIED = re.compile(r"@(\w+)")  # as in frame.query("a > @LIMIT")


class Variable:
    """The value of a variable, and the checksums of its content at one time."""

    def __init__(self, value: Any, module: ModuleType, owners: Owners) -> None:
        self.value, self.module = value, module
        self.first = fingerprint(value, owners)
        self.can_change = self.first.checksum is not None and not is_fixed(value)
        # The functions that use a large value share its checksums, and one budget for its checks.
        self.budget = Budget() if self.first.work > QUICK_WORK else None
        self.is_plain = self.can_change and (content := plain_checksum(value)) is not None
        self._content = content if self.is_plain else self.first.checksum
        self.is_outdated = False
        self.site: object = None  # of its last use
        self.same_at = time.monotonic()  # the last time at which it had this content

    def has_changed(self, owners: Owners | None = None) -> bool:
        if self.can_change and not self.is_outdated:
            self.is_outdated = self._content != (
                plain_checksum(self.value) if self.is_plain
                else fingerprint(self.value, owners).checksum)
            if not self.is_outdated:
                self.same_at = time.monotonic()
        return self.is_outdated


class Binding(NamedTuple):
    owner: Any  # This is a module or a class.
    name: str
    value: Any


class Search:
    """`roots` are code objects, and the functions, classes and modules that travel by name.

    `large` has the large variables of earlier searches, and receives those of this one. With
    `has_stores`, a variable also counts if the code only assigns to it.
    """

    def __init__(self, roots: Iterable[Any], large: dict[Key, Variable],
                 has_stores: bool = False) -> None:
        self.roots = list(roots)  # The ids of the roots are the key of this object.
        self.homes = frozenset(each.__name__ for root in self.roots
                               if is_users(each := home_of(root) or root))
        self.bindings: dict[Key, Binding] = {}
        self.variables: dict[Key, Variable] = {}
        self.guesses: set[Key] = set()  # Only a module with a computed name may use these.
        self.owners: list[Any] = []
        self.functions: list[FunctionType] = []
        self.inherited: list[Key] = []  # A worker's class must not have these itself.
        self._large = large
        self._readings: Owners = {}
        self._has_stores = has_stores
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
                self._queue += fingerprint(root).code
        self._run()
        self._guess()

    def is_slow(self) -> bool:
        return len(self.bindings) > _QUICK_BINDINGS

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
            del self.variables[key]
            self._watch(owner, name)
        self._queue += self._imports.take_imported()
        self._run()
        self._guess()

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
                self._readings.clear()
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

    def _guess(self) -> None:
        """A module with a computed name may use any variable of the user's modules."""
        if self._imports.may_miss_some and self._module_count != len(sys.modules):
            self._module_count, certain = len(sys.modules), self.bindings.keys() - self.guesses
            for module in filter(is_users, list(sys.modules.values())):
                self._queue.append(module)
                self._open.add(id(module))
            self._run()
            self.guesses = self.bindings.keys() - certain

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
            names = {name for base in value.__mro__ if is_own(base) for name in vars(base)
                     if name[:2] != "__"} - vars(value).keys()
            self.inherited += ((value.__module__, f"{value.__qualname__}.{name}")
                               for name in sorted(names))

    def _visit_function(self, function: FunctionType) -> None:
        module = sys.modules.get(function.__globals__.get("__name__", ""))
        code = function.__code__
        if is_of_script(function):  # The fingerprint of a variable has yielded its globals.
            self._queue.append(code)
        elif module and is_users(module):
            self.functions.append(function)
            self._queue.append(code)
            if not {"globals", "eval", "exec"}.isdisjoint(code.co_names):
                self._queue.append(module)
                self._open.add(id(module))
            if _DYNAMIC_NAMES.intersection(code.co_names):
                self._open.update(map(id, filter(is_users, map(vars(module).get, code.co_names))))
            if vars(module).get(function.__qualname__) is function:
                self._watch(module, function.__qualname__)
            for name in (*(_names_in(code) if self._has_stores else read_code(code)[0]),
                         *_QUERIED.findall(" ".join(_texts_in(code)))):
                if name[:2] != "__" and name.isidentifier():  # pytest adds other names
                    self._watch(module, name)

    def _watch(self, owner: Any, name: str) -> None:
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
        variable = self._large.pop(key, None)
        if not variable or variable.value is not value or variable.is_outdated:
            variable = Variable(value, sys.modules[key[0]], self._readings)
        if variable.budget:
            self._large[key] = variable
        self.variables[key] = variable
        self._queue += self._code_in(value) if variable.first.checksum is None else (
            variable.first.code)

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


def _texts_in(code: CodeType) -> Iterator[str]:
    """Yields the constant texts of code that may evaluate them."""
    if not {"query", "eval"}.isdisjoint(code.co_names):
        yield from (each for each in code.co_consts if type(each) is str)
