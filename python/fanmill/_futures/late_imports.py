"""Finds the user's modules that some code imports when it runs, but imports none of them."""
from __future__ import annotations

import contextlib
import functools
import importlib.util
import itertools
import modulefinder
import pkgutil
import sys
import warnings
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Iterator

from .values.modules import is_installed, is_loaded, is_users, is_users_file, stamp_of

IMPORTING_NAMES = {"import_module", "__import__"}


class LateImports:
    """It serves one search."""

    def __init__(self) -> None:
        self._seen: set[str] = set()

    def of(self, code: CodeType) -> Iterator[ModuleType | CodeType]:
        """Yields each new module, or its code if the program has not imported it."""
        for name in itertools.filterfalse(self._seen.__contains__, self._names_in(code)):
            self._seen.add(name)
            with contextlib.suppress(Exception):  # the call reports a missing or broken module
                if is_users(sys.modules.get(name)):
                    yield sys.modules[name]
                elif (spec := _spec_of(name)) and spec.origin and is_users_file(name, spec.origin):
                    self._packages[spec.origin] = spec.parent
                    yield _compiled(spec.origin, stamp_of(spec.origin))

    def _names_in(self, code: CodeType) -> Iterator[str]:
        """The "nets." of `import_module(f"nets.{name}")` stands for each module of the package."""
        for text in _texts_in(code):
            with contextlib.suppress(Exception):  # a constant may be any text
                package = self._packages[code.co_filename] if text[0] == "." else None
                name = importlib.util.resolve_name(text, package).rstrip(".")
                yield from itertools.accumulate(name.split("."), "{}.{}".format)
                for each in pkgutil.iter_modules(_folders(name)) if text[-1] == "." else ():
                    yield f"{name}.{each.name}"

    @functools.cached_property
    def _packages(self) -> dict[str, str | None]:
        """Has the package of each source file, for its relative imports."""
        return {str(vars(each).get("__file__")): vars(each).get("__package__")
                for each in list(sys.modules.values()) if is_users(each)}


@functools.lru_cache(maxsize=1024)
def _texts_in(code: CodeType) -> list[str]:
    is_dynamic = not IMPORTING_NAMES.isdisjoint(code.co_names)
    texts = [each for each in code.co_consts if is_dynamic and type(each) is str]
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
    spec = _spec_of(package)
    return [each for each in spec and spec.submodule_search_locations or ()
            if not is_installed(each)]


@functools.lru_cache(maxsize=1024)
def _compiled(path: str, stamp: object) -> CodeType:
    with open(path, "rb") as file, warnings.catch_warnings():
        for kind in SyntaxWarning, DeprecationWarning:  # the import will report these
            warnings.simplefilter("ignore", kind)
        code: CodeType = compile(file.read(), path, "exec", dont_inherit=True)
    return code
