"""Keeps the calls from using a host's own files in place of those in the program's directory.

The calls run in a folder of decoys, which shows each look at a relative path, also of compiled code
and of child processes. Hooks give Python's own functions a clear error, and see absolute paths.
"""
from __future__ import annotations

import atexit
import contextlib
import functools
import os
import re
import sys
from typing import Any, Callable, Container, Iterable

from ..._errors import Error
from ..._shield_paths import SHIELD_MODULES
from ..values.modules import is_installed, is_users

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .decoys import Decoys

_LISTING = {"os.listdir", "os.scandir", "pathlib.Path.glob", "pathlib.Path.rglob"}
_COMMANDS = {"subprocess.Popen", "os.system"}
_EVENTS = {"open", "sqlite3.connect", *_COMMANDS, *_LISTING}
# The starts of the names of modules that read code, or the tool's own files. The imports and the
# mapped arrays have their own checks.
_TRUSTED_READERS = ("importlib", "_frozen_importlib", "pkg_resources", "pkgutil", "tokenize",
                    "zipimport", "fanmill._futures.tool.imports", "fanmill._futures.values.blobs",
                    "fanmill._futures.values.local_files", "fanmill._futures.values.modules")
_PATH_MODULES = ("genericpath", "pathlib")
_CURE = "Pass inputs in send=[...], read them in $FANMILL_FILES, and return the results"


class StandInFolder:
    """It costs nothing until a host does not share the program's directory."""

    def __init__(self) -> None:
        self._directory = ""  # the program's; empty: this host shares it
        self._folder = ""  # that of the decoys
        self._decoys: Decoys
        self._host_folders: list[str] = []  # they may lie in the directory, but are the host's
        self._compared: Container[str] = ()
        self._module_count = 0

    def replace(self, directory: str) -> None:
        if not self._folder:
            from .decoys import Decoys
            self._decoys = Decoys()
            self._folder = self._decoys.path
            atexit.register(self._delete, os.getpid())
            sys.addaudithook(self._on_event)
            self._hook_stat()
        os.makedirs(self._folder, 0o700, exist_ok=True)
        os.chdir(self._folder)
        self._directory = directory
        own = [sys.prefix, sys.base_prefix, os.environ.get("FANMILL_FILES", "")]
        self._host_folders = [each for each in (*own, os.path.dirname(self._folder))
                              if _is_within(each, directory)]

    def end(self) -> None:
        self._directory = ""

    def offer(self, names: Callable[[], Iterable[str]]) -> None:
        """`names` returns the entries of the program's directory."""
        if directory := self._directory:
            self._directory = ""
            try:
                self._decoys.offer(names())
            finally:
                self._directory = directory

    def check(self) -> None:
        """Raises Error after a look at a decoy, so that no import or initializer outlasts one."""
        if self._directory and self._decoys.were_used():
            raise self._look_refusal()

    def expect(self, modules: Container[str]) -> None:
        """The tool compares these modules with the program's."""
        self._compared, self._module_count = modules, 0

    def guard(self, call: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """The new function raises if the call has used a decoy, left a file or run unknown code."""
        def guarded(item: Any) -> Any:
            try:
                value = call(item)
            except BaseException as error:
                if self._clear()[0] and not isinstance(error, Error):
                    raise self._look_refusal() from error
                raise
            has_looked, left = self._clear()
            if has_looked:
                raise self._look_refusal()
            if left:
                raise self._refusal(f"the call's file {left[0]} would stay there. Return the "
                                    "result instead")
            if self._module_count != len(sys.modules):
                self._check_modules()
            return value
        return guarded if self._directory else call

    def _clear(self) -> tuple[bool, list[str]]:
        """Returns True after a look at a decoy, and the names of the entries that it deletes."""
        directory, self._directory = self._directory, ""
        try:
            if any(found := (self._decoys.were_used(), self._decoys.others())):
                self._decoys.reset()
            return found
        finally:
            self._directory = directory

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
        texts = [os.fsdecode(each) for each in paths
                 if isinstance(each, (str, bytes, os.PathLike)) and each]
        if event in _COMMANDS:
            texts += re.findall(rf"""(?<![\w./]){re.escape(self._directory)}/[^\s;&|<>()`'"]+""",
                                " ".join(texts))
        for path in texts:
            if self._is_foreign(event, arguments, path) and not _is_trusted(_caller()):
                raise self._refusal(f"the call cannot use {path!r}. {_CURE}")

    def _hook_stat(self) -> None:
        """os.path.exists() and its kin raise no audit event."""
        original = os.stat

        @functools.wraps(original)
        def stat(path: Any, **options: Any) -> os.stat_result:
            if self._directory and isinstance(path, (str, bytes, os.PathLike)):
                self._on_stat(os.fsdecode(path), _caller())
            return original(path, **options)
        stat.__module__ = "os"  # for pickle
        for functions in os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks:
            functions.add(stat)
        setattr(os, "stat", stat)

    def _on_stat(self, path: str, frame: Any) -> None:
        """Imports, tracebacks and Path.resolve() look at code and its folders."""
        name = path.removeprefix(f"{self._directory}/").partition("/")[0]
        if name not in self._decoys or not os.path.isabs(path) or path.endswith(".py") or (
                path in sys.path or not self._is_programs(os.path.abspath(path))):
            return
        while frame.f_back and str(frame.f_globals.get("__name__")).startswith(_PATH_MODULES):
            if frame.f_code.co_name == "resolve":
                return
            frame = frame.f_back
        if not _is_trusted(frame):
            raise self._refusal(f"the call cannot use {path!r}. {_CURE}")

    def _is_foreign(self, event: str, arguments: tuple[Any, ...], path: str) -> bool:
        is_relative = not os.path.isabs(path)
        # The path of os.open() may start at a descriptor. The compiler opens "<string>".
        if is_relative and (path.startswith("<") or event in ("sqlite3.connect", *_COMMANDS)
                            or event == "open" and arguments[1] is None):
            return False
        whole = os.path.abspath(path)
        if not _is_within(whole, self._folder):
            return is_relative and os.getcwd() == self._folder or self._is_programs(whole)
        if event == "open":
            return not (arguments[2] & os.O_CREAT or os.path.exists(whole))
        return event in _LISTING and (whole == self._folder or not os.path.exists(whole))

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

    def _look_refusal(self) -> Error:
        return self._refusal("the call or its child process cannot use the file that it has looked "
                             f"for there. {_CURE}")

    def _refusal(self, consequence: str) -> Error:
        return Error(f"{os.uname().nodename} does not share the program's directory "
                     f"{self._directory}, so {consequence}. Executor(cwd=...) accepts each host's "
                     "own files")

    def _delete(self, owner: int) -> None:
        if os.getpid() == owner:
            self.end()
            self._decoys.delete()


def _caller() -> Any:
    """Returns the frame that has called the calling hook, perhaps through the shield."""
    frame = sys._getframe(2)
    while frame.f_back and frame.f_globals.get("__name__") in SHIELD_MODULES:
        frame = frame.f_back
    return frame


def _is_trusted(frame: Any) -> bool:
    return str(frame.f_globals.get("__name__")).startswith(_TRUSTED_READERS)


def _is_within(path: str, folder: str) -> bool:
    """No path is within "/", whose files belong to the system."""
    return f"{path}/".startswith(f"{folder}/") and folder != "/"


def _device_of(path: str) -> int:
    """Returns that of the nearest folder, because an overlay gives its files other devices."""
    while True:
        with contextlib.suppress(OSError, ValueError):
            return os.lstat(f"{path}/.").st_dev
        path = os.path.dirname(path)
