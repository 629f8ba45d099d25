"""Finds the user's modules that some code imports when it runs, but imports none of them."""
from __future__ import annotations

import ast
import contextlib
import functools
import importlib.util
import itertools
import modulefinder
import pkgutil
import re
import sys
import warnings
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Container, Iterator

from .values.modules import is_installed, is_loaded, is_users, is_users_file, stamp_of

IMPORTING_NAMES = {"import_module", "__import__"}


class LateImports:
    """It serves one search."""

    def __init__(self) -> None:
        self.may_miss_some = False  # the code computes the name or the folder of a module
        self._seen: set[str] = set()
        self._unimported: set[str] = set()
        self._functions: list[CodeType] = []  # of the yielded code; the search has not used them

    def of(self, code: CodeType) -> Iterator[ModuleType | CodeType]:
        """Yields each new module, or its code if the program has not imported it."""
        names = set(code.co_names)
        self.may_miss_some |= bool(names & IMPORTING_NAMES) or {"sys", "path"} <= names
        for name in itertools.filterfalse(self._seen.__contains__, self._names_in(code)):
            self._seen.add(name)
            with contextlib.suppress(Exception):  # the call reports a missing or broken module
                if is_users(sys.modules.get(name)):
                    yield sys.modules[name]
                elif (spec := _spec_of(name)) and spec.origin and is_users_file(name, spec.origin):
                    self._unimported.add(name)
                    self._packages[spec.origin] = spec.parent
                    top, *functions = _compiled(spec.origin, stamp_of(spec.origin))
                    self._functions += functions
                    yield top

    def take_imported(self) -> list[ModuleType]:
        """Returns the modules of the yielded code that the program has imported since."""
        names = self._unimported & sys.modules.keys()
        self._unimported -= names
        return [sys.modules[name] for name in sorted(names)]

    def take_functions(self, names: Container[str] | None) -> Iterator[CodeType]:
        """Yields those functions of the yielded code that have one of the names. None: all."""
        waiting, self._functions = self._functions, []
        for each in waiting:
            if names is None or each.co_name in names:
                yield each
            else:
                self._functions.append(each)

    def _names_in(self, code: CodeType) -> Iterator[str]:
        """The "nets." of `import_module(f"nets.{name}")` stands for each name with that start."""
        for text in _texts_in(code):
            with contextlib.suppress(Exception):  # a constant may be any text
                package = self._packages[code.co_filename] if text[0] == "." else None
                name = importlib.util.resolve_name(text + "*", package)[:-1]
                yield from itertools.accumulate(name.rstrip(".").split("."), "{}.{}".format)
                if name.endswith((".", "_")):
                    parent, dot, _ = name.rpartition(".")
                    for each in pkgutil.iter_modules(_folders(parent), parent + dot):
                        if each.name.startswith(name):
                            yield each.name

    @functools.cached_property
    def _packages(self) -> dict[str, str | None]:
        """Has the package of each source file, for its relative imports."""
        return {str(vars(each).get("__file__")): vars(each).get("__package__")
                for each in list(sys.modules.values()) if is_users(each)}


@functools.lru_cache(maxsize=1024)
def _texts_in(code: CodeType) -> list[str]:
    is_dynamic = not IMPORTING_NAMES.isdisjoint(code.co_names)
    texts = [re.split("[%{]", each)[0] for each in code.co_consts
             if is_dynamic and type(each) is str]
    texts += [package + each for each in texts if each.startswith(".") for package in texts]
    for kind, found in modulefinder.ModuleFinder().scan_opcodes(code):
        if kind != "store":
            *level, members, name = found
            texts += ("." * sum(level) + f"{name}.{each}".strip(".") for each in members or [""])
    return texts


def _spec_of(name: str) -> ModuleSpec | None:
    if (module := sys.modules.get(name)) is not None:
        return module.__spec__ if is_loaded(module) else None
    if "." not in name:
        return importlib.util.find_spec(name)
    finders = map(pkgutil.get_importer, _folders(name.rpartition(".")[0]))
    return next(filter(None, (each.find_spec(name) for each in finders if each)), None)


def _folders(package: str) -> list[str]:
    folders = getattr(_spec_of(package), "submodule_search_locations", ()) if package else sys.path
    return [each for each in folders or () if not is_installed(f"{each}/")]


@functools.lru_cache(maxsize=1024)
def _compiled(path: str, stamp: object) -> list[CodeType]:
    """Returns the code that the import may run, and then that of each plain function."""
    def compiled(body: list[ast.stmt]) -> CodeType:
        code: CodeType = compile(ast.Module(body, []), path, "exec", dont_inherit=True)
        return code
    with open(path, "rb") as file, warnings.catch_warnings():
        for kind in SyntaxWarning, DeprecationWarning:  # the import will report these
            warnings.simplefilter("ignore", kind)
        body = ast.parse(file.read(), path).body
        functions = {each: compiled([each]).replace(co_name=each.name) for each in body
                     if isinstance(each, ast.FunctionDef) and not each.decorator_list}
        return [compiled([each for each in body if each not in functions]), *functions.values()]
