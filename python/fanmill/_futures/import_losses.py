"""Finds out in the client whether compiled code of an import would destroy a file of the program.

A tool cannot watch its own compiled code, because a filter of system calls would stay with it for
all its calls. The process of baseline.py runs no calls, so it can have such a filter.
"""
from __future__ import annotations

import ast
import builtins
import contextlib
import functools
import importlib.machinery
import importlib.util
import os
import pathlib
import socket
import sys
import threading
from types import ModuleType
from typing import Any, Iterator

from .. import _syscalls
from .._shield import Shield
from .._shield_paths import is_for_libraries, resolve
from .._system import start_time
from .fresh_import import MARK_FILE
from .literals import FUNCTIONS, is_main_guard, source_of
from .values.modules import is_users

_SOURCES_MAX = 32  # A new process imports more modules faster than this one reads their sources.
# These packages change files only through Python's functions, which the shield replaces.
_SHIELDED = {*sys.stdlib_module_names, "numpy", "fanmill", "zmq", "google", "zstandard"} - {
    "ctypes", "_ctypes", "importlib", "runpy"}
_TICK_S = 0.05  # of the clocks for the times of files and of processes
_SUFFIXES = tuple(importlib.machinery.EXTENSION_SUFFIXES)


class LossWatch:
    """A context that answers the system calls of the client's import, and of its children."""

    def __init__(self, scratch: str, open_folders: list[str]) -> None:
        self.lost = ""  # The import would destroy this file in a tool.
        self.channel = -1  # for the importing process
        self._scratch, self._shield = scratch, Shield(scratch, open_folders)
        self._is_over = False

    def __enter__(self) -> LossWatch:
        if _syscalls.is_supported():
            own, other = socket.socketpair()
            self.channel = other.detach()
            threading.Thread(target=self._serve, args=[own], daemon=True).start()
        return self

    def __exit__(self, *error: object) -> None:
        self._is_over = True
        if self.channel >= 0:
            os.close(self.channel)

    def _serve(self, channel: socket.socket) -> None:
        with channel:
            pid, listeners, _, _ = socket.recv_fds(channel, 16, 1)
        for listener in listeners:
            os.set_inheritable(listener, False)
            _syscalls.serve(listener, functools.partial(self._answer, int(pid)))

    def _answer(self, pid: int, thread: int, name: str, arguments: tuple[Any, ...]) -> int | None:
        if self._is_over:  # A child has outlived the import.
            raise PermissionError
        if os.path.exists(f"/proc/{pid}/task/{thread}"):  # A tool shields its children itself.
            for path in filter(self._is_programs, _destroyed_by(name, arguments)):
                if pathlib.Path(self._scratch, MARK_FILE).read_bytes()[0]:
                    self.lost = self.lost or path
        return self._shield.answer(("", True, None), None, name, arguments)

    def _is_programs(self, path: str) -> bool:
        return (os.path.isfile(path) and os.stat(path).st_ctime >= start_time() - _TICK_S
                and not (is_for_libraries(path) or self._shield.has_made(path)))


def modules_to_check(homes: frozenset[str]) -> list[str]:
    """Returns these modules and those that they import, unless none calls any compiled code."""
    specs = (getattr(sys.modules.get(name), "__spec__", None) for name in homes)
    return _modules_to_check(homes, len(sys.modules), *map(id, specs))


@functools.lru_cache(maxsize=128)
def _modules_to_check(homes: frozenset[str], *state: int) -> list[str]:
    names, has_calls, has_ctypes = list(homes), False, False
    for name in names:
        if len(names) > _SOURCES_MAX:
            has_calls = True
            break
        source, module = source_of(name), vars(sys.modules[name])
        has_ctypes |= b"ctypes" in source.text
        has_calls |= not source.text or any(
            not _is_shielded(each.func, module) for each in _calls_in(source.tree))
        names += {each for each in (name.rpartition(".")[0], *_imports_in(source.tree, module))
                  if each not in names and is_users(sys.modules.get(each))}
    is_needed = has_calls and _syscalls.is_supported() and (has_ctypes or any(
        str(vars(module).get("__file__")).endswith(_SUFFIXES)
        for name, module in list(sys.modules.items())
        if type(module) is ModuleType and name.partition(".")[0] not in {"_ctypes", *_SHIELDED}))
    return names if is_needed else []


def _destroyed_by(name: str, arguments: tuple[Any, ...]) -> list[str]:
    if name == "truncate" or name == "ftruncate" and not arguments[1] or (
            name == "open" and arguments[1] & os.O_TRUNC):
        return [resolve(arguments[0], None, follows=True)]
    return [resolve(path, None) for path in arguments] if name in ("unlink", "rename") else []


def _calls_in(tree: ast.Module) -> Iterator[ast.Call]:
    """Yields those that the import runs itself."""
    nodes: list[Any] = [tree]
    for node in nodes:
        if isinstance(node, ast.Call):
            yield node
        nodes += (node.orelse if is_main_guard(node)
                  else [*node.decorator_list, node.args] if isinstance(node, FUNCTIONS)
                  else ast.iter_child_nodes(node))


def _imports_in(tree: ast.Module, module: dict[str, Any]) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            with contextlib.suppress(ImportError):
                home = importlib.util.resolve_name("." * node.level + (node.module or ""),
                                                   module.get("__package__"))
                yield from (home, *(f"{home}.{each.name}" for each in node.names))


def _is_shielded(function: ast.expr, module: dict[str, Any]) -> bool:
    """Judges `a.b[0].c` by the package of `a`. A call inside it has its own node."""
    while isinstance(function, (ast.Attribute, ast.Subscript)):
        function = function.value
    if not isinstance(function, ast.Name):
        return True
    if function.id not in module:
        return function.id in vars(builtins) and function.id not in ("exec", "eval", "__import__")
    value = module[function.id]
    home = (value.__name__ if type(value) is ModuleType
            else getattr(value, "__module__", None) or type(value).__module__)
    return str(home).partition(".")[0] in _SHIELDED
