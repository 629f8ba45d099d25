"""Identifies the versions of modules: the user's by their files, and others by their numbers."""
from __future__ import annotations

import contextlib
import contextvars
import functools
import importlib.util
import os
import re
import stat
import sys
import sysconfig
import time
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any, Iterator

from ... import _variables

Version = tuple[str, str]  # by `__version__`, and by the installer; each may be empty
Key = tuple[str, str]  # the name of a module, and the path of a variable in it

MISSING, value_of = _variables.MISSING, _variables.read
NAMED = (FunctionType, BuiltinFunctionType, type, type(functools.cache(int)))

_STDLIB = os.path.normcase(sysconfig.get_path("stdlib") + "/")
_PACKAGES = os.path.normcase("-packages/")
_OWN = ("fanmill", "cloudpickle", "__main__", "__mp_main__")
_BUDGET_SHARE = 0.01
_BUDGET_BURST_S = 1.0
_PAUSE_PER_CHECK = 20
_BUDGET_COST_MIN_S = 5e-6  # the caller spends this much to get to a check

# The tool of a cluster's function imports the program's script like any other module.
script: contextvars.ContextVar[ModuleType | None] = contextvars.ContextVar("script", default=None)


class Budget:
    """Allows a check before each call, unless that would take more than 1 % of the time.

    After a pause, it allows a check that is far shorter than the pause.
    """

    def __init__(self) -> None:
        self.due = 0.0  # by time.monotonic()
        self.pause = 0.0

    def allows(self, now: float, pause: float = 0.0) -> bool:
        return now >= self.due or pause > self.pause

    def __enter__(self) -> None:
        self._begun = time.monotonic()

    def __exit__(self, error: object, *rest: object) -> None:
        if error:  # The next call gets the same error.
            self.due = 0.0
            return
        now = time.monotonic()
        cost = (now - self._begun + _BUDGET_COST_MIN_S) / _BUDGET_SHARE
        self.pause = cost * _BUDGET_SHARE * _PAUSE_PER_CHECK
        self.due = max(self.due, now - _BUDGET_BURST_S) + min(
            cost, max(2 * _BUDGET_BURST_S, self.pause))  # a stopped process has a large cost


@functools.lru_cache(maxsize=1 << 14)
def is_users_file(name: str, path: str) -> bool:
    """Returns True for Python source that neither Python nor an installer has brought."""
    return path.endswith(".py") and not is_installed(path) and name.partition(".")[0] not in _OWN


def is_installed(path: str) -> bool:
    path = os.path.normcase(path)
    return _PACKAGES in path or path.startswith(_STDLIB)


def is_loaded(module: Any) -> bool:
    """Returns False for a lazy module, which would load itself at the first look."""
    kind: Any = type(module)
    return kind.__getattribute__ is ModuleType.__getattribute__


def is_users(module: Any) -> bool:
    if not is_loaded(module):
        return False
    spec: Any = vars(module).get("__spec__")
    return type(origin := getattr(spec, "origin", None)) is str and is_users_file(
        spec.name, origin) or module is script.get()


def is_of_script(value: Any) -> bool:
    """Returns True if an Executor sends this function or class with all the values that it uses."""
    home = value.__globals__.get("__name__") if type(value) is FunctionType else value.__module__
    return home == "__main__" and script.get() is None


def home_of(value: Any) -> ModuleType | None:
    """Returns the module from which a tool imports a function or a class, or None."""
    if issubclass(type(value), NAMED) and (
            (name := value.__module__) != "__main__" or script.get()):
        found = module = sys.modules.get(name)
        if getattr(module, path := getattr(value, "__qualname__", ""), None) is value:
            return module
        for word in path.split("."):
            found = getattr(found, word, None)
        if found is value:
            return module
    return None


def variables_of(module: ModuleType) -> Iterator[str]:
    """Yields the path of each variable, and of each attribute of the module's classes."""
    for name, value in list(vars(module).items()):
        if type(name) is str and name[:2] != "__":
            yield name
            with contextlib.suppress(Exception):  # A metaclass may refuse any attribute.
                if issubclass(type(value), type) and value.__module__ == module.__name__:
                    yield from [f"{name}.{inner}" for inner in vars(value)]


def origins_of(names: list[str]) -> Iterator[tuple[str, str]]:
    """A program may import a file by its path, or remove a folder from sys.path after an import."""
    for name in names:
        if "." not in name and is_users(module := sys.modules.get(name)) and (
                path := getattr(module, "__file__", None)):
            folder, stem = os.path.split(str(path).removesuffix(".py").removesuffix("/__init__"))
            if stem != name or folder not in sys.path:
                yield name, str(path)


def stamp_of(path: str) -> object:
    """A folder changes only if it gains or loses a file, apart from Python's caches."""
    try:
        status = os.stat(path)
        if stat.S_ISDIR(status.st_mode):
            return set(os.listdir(path)) - {"__pycache__"}
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns


def version_of(package: str) -> Version:
    """Does not import the package."""
    module = sys.modules.get(package)
    names = vars(module) if isinstance(module, ModuleType) else {}
    spec, own = names.get("__spec__"), names.get("__version__")
    if module is None:
        with contextlib.suppress(ImportError, ValueError):
            spec = importlib.util.find_spec(package)
    folder = os.path.dirname(getattr(spec, "origin", None) or "")
    if getattr(spec, "submodule_search_locations", None):
        folder = os.path.dirname(folder)
    return own if type(own) is str else "", _installed_in(folder).get(package.lower(), "")


@functools.lru_cache(maxsize=16)
def _installed_in(folder: str) -> dict[str, str]:
    with contextlib.suppress(OSError):
        names = (re.fullmatch(r"([^-]+)-([^-]+)(-py.*)?\.(dist|egg)-info", name)
                 for name in os.listdir(folder))
        return {found[1].lower(): found[2] for found in names if found}
    return {}
