"""Prepares the batch of an Executor: the command of its tool, its variables and its files.

A shared cluster gets this package and cloudpickle as files of the batch. Its workers then need only
Python, and cannot have another version of either package.
"""
from __future__ import annotations

import importlib.util
import multiprocessing
import os
import pickle
import sys
import types
from typing import Any, Iterable, Iterator, Union

import cloudpickle

from .._spec import Tool, _module_path
from .blobs import Blob, BlobFolder
from .messages import SETUP_FILE, Setup
from .snapshots import Freezer

Sent = Union[types.ModuleType, str, "os.PathLike[str]"]

HOME = ".fanmill"  # the folder of the tool's own files, below $FANMILL_FILES
_PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
_START = "_futures/start.py"
_VERSION = "%d.%d" % sys.version_info[:2]
_THREAD_VARIABLES = [f"{library}_NUM_THREADS"
                     for library in ("OMP", "OPENBLAS", "MKL", "BLIS", "NUMBA", "NUMEXPR")]
_FIRST_PYTHON = (
    'for p; do case $p in "~/"*) p=$HOME/${p#"~/"};; esac; command -v "$p" >/dev/null && '
    f'exec "$p" "$FANMILL_FILES/{HOME}/fanmill/{_START}" {_VERSION}; done; '
    'echo "$(uname -n) has none of these interpreters: $*. Name one with Executor(python=...)" >&2;'
    " exit 127")


def prepare(blobs: BlobFolder, *, is_private: bool, initializer: object, threads: int | None,
            send: Iterable[Sent], python: str | None = None,
            cwd: str | os.PathLike[str] | None = None, env: dict[str, str] | None = None,
            **options: Any) -> tuple[Tool, dict[str, Any]]:
    """Returns the tool and the options of the batch. It writes the tool's setup beside the blobs.

    `initializer` is None, or the function and its arguments.
    """
    folder = blobs.path
    snapshot = Freezer(blobs.add_lasting, blobs).freeze(initializer) if initializer else None
    files = dict(file for each in send for file in _files_of(_path_of(each)))
    setup = Setup(snapshot, options.get("task_timeout") is not None,
                  os.path.abspath(cwd or "."), bool(files),
                  bytes(multiprocessing.current_process().authkey) if is_private else b"")
    with open(f"{folder}/{SETUP_FILE}", "wb") as file:
        pickle.dump(tuple(setup), file)
    if is_private:
        tool = Tool(os.path.expanduser(python or sys.executable), f"{_PACKAGE}/{_START}", _VERSION,
                    folder)
    else:
        pythons = [python] if python else [sys.executable, f"python{_VERSION}", "python3"]
        tool = Tool("/bin/sh", "-c", _FIRST_PYTHON, "fanmill-executor", *pythons)
        own = [file for package in (_PACKAGE, _path_of(cloudpickle)) for file in _files_of(package)
               if file[0].endswith(".py")]
        own += [(part.name, part.path) for part in snapshot or () if type(part) is Blob]
        own.append((SETUP_FILE, f"{folder}/{SETUP_FILE}"))
        files.update((f"{HOME}/{name}", path) for name, path in own)
    variables = {name: str(threads or os.environ.get(name) or options.get("cpus") or 1)
                 for name in _THREAD_VARIABLES}
    options.update(cwd=cwd or "/", env={"PYTHONPATH": _module_path(), **variables, **(env or {})})
    if files:
        options["files"] = files
    return tool, options


def _path_of(sent: Sent) -> str:
    """Returns the file or folder of a path, or of the whole package that a module belongs to."""
    if not isinstance(sent, types.ModuleType) and os.path.exists(sent):
        return os.path.abspath(sent)
    name = sent.__name__ if isinstance(sent, types.ModuleType) else os.fspath(sent)
    is_module = name != "__main__" and all(map(str.isidentifier, name.split(".")))
    spec = importlib.util.find_spec(name.partition(".")[0]) if is_module else None
    for path in [*(spec.submodule_search_locations or ()), spec.origin] if spec else ():
        if path and os.path.exists(path):
            return str(path)
    raise FileNotFoundError(f"cannot send {name!r}, because it is no file, no folder and no "
                            "module that a file defines")


def _files_of(path: str) -> Iterator[tuple[str, str]]:
    """Yields the name on the workers and the path of each file, without caches and hidden files."""
    if not os.path.isdir(path):
        yield os.path.basename(path), path
    for folder, folders, names in os.walk(path, followlinks=True):
        folders[:] = [name for name in folders if name[0] != "." and name != "__pycache__"]
        for file in (f"{folder}/{name}" for name in names if name[0] != "."):
            yield os.path.relpath(file, os.path.dirname(path)), file
