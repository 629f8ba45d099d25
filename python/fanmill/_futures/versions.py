"""Keeps a tool from running another version of one of the user's modules than the client has."""
from __future__ import annotations

import contextlib
import importlib
import os
import sys
import sysconfig
import zlib
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, Iterable

from .._errors import Error

Versions = dict[str, int]  # the checksum of each module's file

_STDLIB = sysconfig.get_path("stdlib") + "/"
_seen: dict[str, tuple[ModuleSpec, int | None]] = {}
_module_count = 0


def versions_of(captures: Iterable[Any]) -> Versions:
    """Leaves installed packages out, because a worker may have others than the client."""
    return {spec.name: version for spec in captures
            if type(spec) is ModuleSpec and (version := _version_of(spec)) is not None}


def note_imports() -> None:
    """Reads the files of new modules now, because the user may edit one before a call names it."""
    global _module_count
    if _module_count != len(sys.modules):
        _module_count = len(sys.modules)
        for module in list(sys.modules.values()):
            if type(module) is ModuleType:  # a lazy module would load itself
                versions_of([vars(module).get("__spec__")])


def check_versions(versions: Versions) -> None:
    for name, version in versions.items():
        with contextlib.suppress(ImportError):  # the call reports that
            spec = importlib.import_module(name).__spec__
            if spec and _version_of(spec) not in (version, None):
                raise Error(f"{spec.origin} on {os.uname().nodename} is another version of the "
                            "module than the client has. After an edit, reload the module and make "
                            "a new Executor; for other hosts, pass it in send=[...]")


def _version_of(spec: ModuleSpec) -> int | None:
    """Reads the file once for each import, because later edits do not reach the module."""
    if spec.name not in _seen or _seen[spec.name][0] is not spec:
        path, version = spec.origin or "", None
        is_installed = "-packages/" in path or path.startswith(_STDLIB)
        if path.endswith(".py") and not is_installed:
            with contextlib.suppress(OSError), open(path, "rb") as file:
                version = zlib.crc32(file.read())
        _seen[spec.name] = spec, version
    return _seen[spec.name][1]
