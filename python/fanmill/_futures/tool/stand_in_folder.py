"""Keeps the calls from using a host's own files in place of those in the program's directory.

The calls run in an empty folder, so compiled code and child processes find no file by a relative
path. An audit hook gives Python's own functions a clear error, and also sees absolute paths.
"""
from __future__ import annotations

import atexit
import contextlib
import os
import sys
from typing import Any, Callable, Container

from ..._errors import Error
from ..values.modules import is_installed, is_users

_LISTING = {"os.listdir", "os.scandir", "pathlib.Path.glob", "pathlib.Path.rglob"}
_EVENTS = {"open", "sqlite3.connect", "subprocess.Popen", *_LISTING}
# The starts of the names of modules that read code, or the tool's own files. The imports and the
# mapped arrays have their own checks.
_TRUSTED_READERS = ("importlib", "_frozen_importlib", "pkg_resources", "pkgutil", "tokenize",
                    "zipimport", "fanmill._futures.tool.imports", "fanmill._futures.values.blobs",
                    "fanmill._futures.values.local_files", "fanmill._futures.values.modules")


class StandInFolder:
    """It costs nothing until a host does not share the program's directory."""

    def __init__(self) -> None:
        self._directory = ""  # the program's; empty: this host shares it
        self._empty = ""
        self._host_folders: list[str] = []  # they may lie in the directory, but are the host's
        self._compared: Container[str] = ()
        self._module_count = 0

    def replace(self, directory: str) -> None:
        import tempfile
        if not self._empty:
            self._empty = os.path.realpath(tempfile.mkdtemp(prefix="fanmill-calls-"))
            atexit.register(self._delete, os.getpid())
            sys.addaudithook(self._on_event)
        os.chdir(self._empty)
        self._directory = directory
        own = [sys.prefix, sys.base_prefix, os.environ.get("FANMILL_FILES", "")]
        self._host_folders = [each for each in (*own, os.path.dirname(self._empty))
                              if _is_within(each, directory)]

    def end(self) -> None:
        self._directory = ""

    def expect(self, modules: Container[str]) -> None:
        """The tool compares these modules with the program's."""
        self._compared, self._module_count = modules, 0

    def guard(self, call: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """The new function raises if the call has left a file, or has imported unknown code."""
        def guarded(item: Any) -> Any:
            try:
                value = call(item)
            finally:
                left = self._clear()
            if left:
                raise self._refusal(f"the call's file {left[0]} would stay there. Return the "
                                    "result instead")
            if self._module_count != len(sys.modules):
                self._check_modules()
            return value
        return guarded if self._directory else call

    def _clear(self) -> list[str]:
        """Deletes the entries of the empty folder, and returns their names."""
        directory, self._directory = self._directory, ""
        try:
            if names := sorted(os.listdir(self._empty)):
                import shutil
                for path in (f"{self._empty}/{name}" for name in names):
                    is_folder = os.path.isdir(path) and not os.path.islink(path)
                    shutil.rmtree(path) if is_folder else os.remove(path)
        except FileNotFoundError:  # a cleaner of old temporary folders was here
            os.makedirs(self._empty, 0o700, exist_ok=True)
            os.chdir(self._empty)
            names = []
        finally:
            self._directory = directory
        return names

    def _check_modules(self) -> None:
        for module in filter(is_users, list(sys.modules.values())):
            spec: Any = module.__spec__
            if spec.name not in self._compared and self._is_programs(spec.origin):
                raise self._refusal(f"its {spec.origin} may be another version. Import that module "
                                    "in the program too, or pass it in send=[...]")
        self._module_count = len(sys.modules)

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event not in _EVENTS or not self._directory:
            return
        paths = ["." if arguments[0] is None else arguments[0]]
        if event == "subprocess.Popen":
            paths += [*(arguments[1] if isinstance(arguments[1], list) else ()), arguments[2]]
        for path in (os.fsdecode(each) for each in paths
                     if isinstance(each, (str, bytes, os.PathLike)) and each):
            if self._is_foreign(event, arguments, path) and not str(
                    sys._getframe(1).f_globals.get("__name__")).startswith(_TRUSTED_READERS):
                raise self._refusal(f"the call cannot use {path!r}. Pass inputs in send=[...], "
                                    "read them in $FANMILL_FILES, and return the results")

    def _is_foreign(self, event: str, arguments: tuple[Any, ...], path: str) -> bool:
        is_relative = not os.path.isabs(path)
        # The path of os.open() may start at a descriptor. The compiler opens "<string>".
        if is_relative and (path.startswith("<") or event in ("sqlite3.connect", "subprocess.Popen")
                            or event == "open" and arguments[1] is None):
            return False
        whole = os.path.abspath(path)
        if not _is_within(whole, self._empty):
            return is_relative and os.getcwd() == self._empty or self._is_programs(whole)
        if event == "open":
            return not (arguments[2] & os.O_CREAT or os.path.exists(whole))
        return event in _LISTING and (whole == self._empty or not os.path.exists(whole))

    def _is_programs(self, path: str) -> bool:
        """Returns True if the absolute path stands for one of the program's own files."""
        if not _is_within(path, self._directory) or is_installed(f"{path}/") or any(
                _is_within(path, each) for each in self._host_folders):
            return False
        parts = path[len(self._directory):].split("/")
        is_home = self._directory == os.path.expanduser("~")  # libraries keep their settings there
        if any(part.startswith(".") or part.endswith(("__pycache__", ".egg-info"))
               for part in (parts if is_home else parts[:-1])):
            return False
        return _device_of(path) == _device_of(self._directory)  # a mount below it may be shared

    def _refusal(self, consequence: str) -> Error:
        return Error(f"{os.uname().nodename} does not share the program's directory "
                     f"{self._directory}, so {consequence}. Executor(cwd=...) accepts each host's "
                     "own files")

    def _delete(self, owner: int) -> None:
        if os.getpid() == owner:
            import shutil
            self.end()
            shutil.rmtree(self._empty, ignore_errors=True)


def _is_within(path: str, folder: str) -> bool:
    """No path is within "/", whose files belong to the system."""
    return f"{path}/".startswith(f"{folder}/") and folder != "/"


def _device_of(path: str) -> int:
    """Returns that of the nearest folder, because an overlay gives its files other devices."""
    while True:
        with contextlib.suppress(OSError, ValueError):
            return os.stat(f"{path}/.").st_dev
        path = os.path.dirname(path)
