"""Prepares the batches of an Executor: the command of its tool, its variables and its files.

A shared cluster gets this package and cloudpickle as files of the batch. Its workers then need only
Python, and cannot have another version of either package.
"""
from __future__ import annotations

import importlib.util
import os
import pickle
import re
import sys
import types
from typing import Any, Iterable, Iterator, Union

import cloudpickle

from .. import __version__
from .._checkpoints import checkpoint_patterns
from .._cures import python_cure
from .._environment import Environment
from .._function import HOME
from .._parcel import Data, EmptyFolder
from .._secrets import secret_names
from .._shield import START_VARIABLE
from .._software import PACKAGE, Path, Software, package_files
from .._spec import Imports, Tool
from .._system import IS_LINUX, host_path, relative_name, start_time
from .._terms import Paths, Texts, mounted_paths
from .environment import ChangeTable, ClientChanges
from .ignored import IgnoreFile
from .messages import EARLY_VARIABLE, SETUP_FILE, Setup
from .values import settings
from .values.blobs import Blob, BlobFolder
from .values.sent_project import ORIGIN_VARIABLE
from .values.snapshots import ClientFreezer, Found, throw

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .surroundings import Observer

Sent = Union[types.ModuleType, str, "os.PathLike[str]"]

_START = "_futures/start.py"
_VERSION = "%d.%d" % sys.version_info[:2]
_USUAL_PYTHONS = [f"python{_VERSION}", "python3"]
_PYTHONS = {"": [sys.executable, *_USUAL_PYTHONS], "software": ["python3"]}
_THREAD_VARIABLES = ["POLARS_MAX_THREADS", "LOKY_MAX_CPU_COUNT", *(
    f"{library}_NUM_THREADS"
    for library in ("OMP", "OPENBLAS", "MKL", "BLIS", "NUMBA", "NUMEXPR", "RAYON"))]
_ONE_SENT = (str, os.PathLike, types.ModuleType)
_LEFT_OUT = ("__pycache__", ".git", ".hg", ".svn", ".ipynb_checkpoints", ".fanmill")
_MARKS_OF_LEFT_OUT = ("CACHEDIR.TAG", "pyvenv.cfg")
_FIRST_PYTHON = (
    'cure=$1; shift; '
    'for p; do case $p in "~/"*) p=$HOME/${p#"~/"};; esac; command -v "$p" >/dev/null && '
    f'exec "$p" "$FANMILL_FILES/{HOME}/fanmill/{_START}" {_VERSION}; done; '
    'echo "$(uname -n) has none of these interpreters: $*" >&2; echo "$cure" >&2; exit 127')


class Launch:
    """`initializer` is None, or the function and its arguments."""

    def __init__(self, *, is_private: bool, initializer: object, send: Iterable[Sent],
                 calls_max: int | None, python: str | None = None,
                 fanmillignore: bool = True,
                 cwd: Path | None = None, env: dict[str, str] | None = None,
                 software: bool | Path | None = None, container: Path | None = None,
                 mount: Paths | None = None, secrets: Texts | None = None,
                 clean_env: bool = False, checkpoint: Paths | None = None,
                 checkpoint_every: float | None = None) -> None:
        # The value of a task is a pickle, so the patterns have no placeholders.
        self.checkpoints = [re.sub("[{}]", r"\\\g<0>", each)
                            for each in checkpoint_patterns(checkpoint)]
        self._checkpoint_every = checkpoint_every
        if self.checkpoints and cwd:
            raise ValueError("with checkpoint, each call runs in a private folder; drop cwd")
        self._secrets = secret_names(secrets, env or ())
        self.has_initializer = initializer is not None
        # If this is set, the tools read the executor's folder. Otherwise values pass the store.
        self.shares_folder = is_private and container is None
        self._initializer = initializer
        self._calls_max = calls_max or 0
        self._python = python
        self._cwd = cwd and host_path("cwd", cwd)
        self._sent = _files_to_send(send, fanmillignore)
        # A container sees the batch's directory, and `fanmill fetch` writes checkpoints there.
        uses_directory = is_private and container or self.checkpoints and IS_LINUX
        self._first_cwd = self._cwd or (os.getcwd() if uses_directory else "/")
        self.software = Software(software, container)
        self._mounts = mounted_paths(mount, container is not None)
        self.software.check_python(python, _VERSION)
        if not is_private:  # the first batch keeps this snapshot in the store for the later ones
            self.software.pack("send", self._sent, env or ())
        self._found = Found()
        self._settings = settings.of_program()  # some belong to the caller's thread
        # Two processes have to put equal strings into the same group.
        seed = os.environ.get("PYTHONHASHSEED", "")
        self._seed = seed if seed.isdigit() else str(int(os.urandom(3).hex(), 16) + 1)
        self._imports = Imports(self.software, env or (), self._seed)
        self._variables = {**self._imports.stored, **self.software.variables,
                           START_VARIABLE: str(start_time())}
        if origin := self.software.origin_of(self._sent):
            self._variables[ORIGIN_VARIABLE] = origin
        self._env = env or {}
        self._clean_env = clean_env

    def write_setup(self, blobs: BlobFolder, has_ticket: bool) -> Observer:
        """Takes the snapshot of the initializer. Returns the observer for the calls.

        The Executor imports the modules for that while the cluster starts.
        """
        import multiprocessing

        from .surroundings import Observer
        self._folder = folder = blobs.path
        own_variables = [*self._env, *self._secrets, *self._variables, *_THREAD_VARIABLES,
                         "CUDA_VISIBLE_DEVICES", "PYTHONHASHSEED"]
        if self.software.option:
            own_variables += "PATH", "LD_LIBRARY_PATH"
        self._inherited = Environment(has_ticket, map(str.encode, _THREAD_VARIABLES), self._sent,
                                      is_function=True)
        changes = None if self._clean_env else ClientChanges(self._inherited, own_variables, blobs)
        if self.shares_folder and self.software.folder:  # it may lack these packages
            os.mkdir(f"{folder}/{HOME}")
            for package in PACKAGE, _path_of(cloudpickle):
                os.symlink(package, f"{folder}/{HOME}/{os.path.basename(package)}")
        observer = Observer(blobs, bool(self._cwd or self.checkpoints), self.shares_folder, changes,
                            [*_watched(self._sent), *self.software.editable_modules(),
                             *self.software.editable_data()],
                            self.software, self._imports.whole,
                            self._env.get("PYTHONHASHSEED", self._seed))
        freezer = ClientFreezer(blobs.add_lasting, blobs, self.shares_folder)
        snapshot = freezer.freeze(self._initializer, self._found) if self._initializer else None
        self._initializer = None
        if self._found.futures:
            raise TypeError("an initializer cannot take a future; pass the future's result()")
        authkey = bytes(multiprocessing.current_process().authkey) if self.shares_folder else b""
        first = self._first = observer.for_initializer(self._found.code, self._settings)
        with open(f"{folder}/{SETUP_FILE}", "wb") as file:
            pickle.dump(tuple(Setup(snapshot, bytes(first), bool(self._sent), authkey,
                                    self._calls_max, __version__, bool(self.checkpoints))), file)
        self._own = {part.name: part.path for part in (*(snapshot or ()), *first.blobs)
                     if type(part) is Blob}
        self._own[SETUP_FILE] = f"{folder}/{SETUP_FILE}"
        return observer

    def batch(self, changes: ChangeTable, *, threads: int | None = None,
              **options: Any) -> tuple[Tool, dict[str, Any]]:
        """Returns the tool and the options of a batch. REQUIRES: write_setup()."""
        files, software = dict(self._sent), self.software
        if self.shares_folder and software.folder:
            tool = Tool("python3", f"{self._folder}/{HOME}/fanmill/{_START}", _VERSION,
                        self._folder)
        elif self.shares_folder:
            tool = Tool(os.path.expanduser(self._python or sys.executable), f"{PACKAGE}/{_START}",
                        _VERSION, self._folder)
        else:
            pythons = ([self._python] if self._python
                       else _PYTHONS.get(software.cure, _USUAL_PYTHONS))
            tool = Tool("/bin/sh", "-c", _FIRST_PYTHON + self._imports.comment, "fanmill-executor",
                        f"The calls need Python {_VERSION}. {python_cure(software.cure)}",
                        *pythons)
            own = [file for file in _files_of(_path_of(cloudpickle)) if file[0].endswith(".py")]
            files.update((f"{HOME}/{name}", path)
                         for name, path in [*own, *package_files().items(), *self._own.items()])
        variables = dict(self._thread_variables(threads, options.get("cpus"), options.get("pin")))
        if options.get("task_timeout") is not None:
            variables[EARLY_VARIABLE] = "1"
        options.update(cwd=self._first_cwd, software=software, mount=self._mounts,
                       checkpoint=self.checkpoints, checkpoint_every=self._checkpoint_every,
                       clean_env=self._clean_env, variables=self._inherited,
                       unstored={**self._imports.unstored, **changes.close()},
                       secrets=self._secrets, env={**self._variables, **variables, **self._env})
        if files:
            options["files"] = files
        return tool, options

    def _thread_variables(self, threads: int | None, cpus: int | None,
                          pin: bool | None) -> Iterator[tuple[str, str]]:
        """Leaves out each value of the program that arrives among its other variables (R200)."""
        for name in _THREAD_VARIABLES:
            own = os.fsdecode(self._inherited.values.get(name.encode(), b""))
            if threads or not own or self._clean_env or name == "OMP_NUM_THREADS" and (cpus or pin):
                yield name, str(threads or own or cpus or 1)


def _files_to_send(send: Iterable[Sent], fanmillignore: bool) -> dict[str, Data]:
    """Returns the files by their names on the workers."""
    paths: dict[str, str] = {}
    for path in map(_path_of, [send] if isinstance(send, _ONE_SENT) else send):
        name = os.path.basename(path)
        if name == HOME or not os.path.samefile(paths.setdefault(name, path), path):
            raise ValueError(f"cannot send {path} as {name!r}, because that name is taken by "
                             f"{paths.get(name, 'Fanmill')}. Send a folder that contains both, or "
                             "rename one")
    ignored = IgnoreFile(fanmillignore) if paths else None
    return dict(file for path in paths.values() for file in _files_of(path, ignored))


def _watched(files: dict[str, Data]) -> set[str]:
    """Returns the paths of the sent files, and of the sent folders that contain them."""
    paths = {name: path for name, path in files.items() if isinstance(path, str)}
    folders = {os.path.dirname(path) for name, path in paths.items() if "/" in name}
    return {*paths.values(), *folders}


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


def _files_of(path: str, ignored: IgnoreFile | None = None) -> Iterator[tuple[str, Data]]:
    """Yields the name on the workers and the data of each file, without caches and histories."""
    if not os.path.isdir(path):
        yield os.path.basename(path), path
        return
    for folder, folders, names in os.walk(path, followlinks=True, onerror=throw):
        folders[:] = [name for name in folders if not _is_left_out(f"{folder}/{name}")]
        # An editor marks an open file with a hidden link to nowhere.
        names = [name for name in names if name[0] != "." or os.path.isfile(f"{folder}/{name}")]
        if ignored:
            for each in folders, names:
                each[:] = [name for name in each
                           if not ignored.leaves_out(f"{folder}/{name}", path)]
        for file in (f"{folder}/{name}" for name in names):
            yield relative_name(file, os.path.dirname(path)), file
        if not folders and not names:
            yield relative_name(folder, os.path.dirname(path)), EmptyFolder()


def _is_left_out(folder: str) -> bool:
    name = os.path.basename(folder)
    return name in _LEFT_OUT or name.startswith(".fanmill-replaced") or name[0] == "." and any(
        os.path.exists(f"{folder}/{mark}") for mark in _MARKS_OF_LEFT_OUT)
