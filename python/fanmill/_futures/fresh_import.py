"""The process of baseline.py. It imports some modules, and reports their variables."""
from __future__ import annotations

import builtins
import functools
import importlib.machinery
import importlib.util
import mmap
import os
import pickle
import socket
import sys
from types import ModuleType
from typing import Any, Callable, NamedTuple

from .. import _function, _syscalls, _variables
from .._finders import later_spec
from .._shield import Shield
from .read_only import forbid_changes
from .supervisor import exit_importer, fork_importer
from .values import modules
from .values.fingerprints import Owners, fingerprint
from .values.modules import Key, is_installed, is_users_file, stamp_of, value_of, variables_of

_UNASKED_WORK_MAX = 20_000  # A later call may use these variables, which saves it a process.
_FILES_MAX = 1000
MARK_FILE = "mark"  # in the scratch folder; its byte is 1 while the user's own import runs

is_running = False


class Request(NamedTuple):
    homes: list[str]  # A tool imports these modules before its calls.
    others: list[str]  # It may import these later.
    keys: list[Key]
    path: list[str]
    argv: list[str]
    origins: dict[str, str]
    script: str  # the file of the module __main__
    package: str | None  # of that module
    scratch: str  # a folder for the files that the imports write
    folders: list[str]  # The imports may create files in these.
    channel: int  # The client expects the listener of _syscalls.py on this socket; -1: it does not.


class Reply(NamedTuple):
    checksums: dict[Key, int | None]
    failures: dict[str, str]
    stamps: dict[str, object]  # of the files that the imports have read
    variables: dict[str, None]  # Likewise for the environment.


class _Recorder:
    """A finder for sys.meta_path. It notes the imports of the user's modules, and their inputs."""

    def __init__(self, request: Request) -> None:
        self.reply = Reply({}, {}, {}, {})
        self.shield = Shield(request.scratch)
        self._request = request
        self._work_left = _UNASKED_WORK_MAX
        self._unread: list[str] = []  # the names of imported modules
        self._depth = 0  # of the imports of the user's modules
        with open(f"{request.scratch}/{MARK_FILE}", "w+b", 0) as file:
            self._mark = mmap.mmap(file.fileno(), file.write(b"\0"))

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        spec = later_spec(self, name, path, target)
        if not spec and name in self._request.origins:
            spec = importlib.util.spec_from_file_location(name, self._request.origins[name])
        if spec and type(spec.loader) is importlib.machinery.SourceFileLoader and (
                is_users_file(name, spec.loader.path)):
            vars(spec.loader)["exec_module"] = lambda module: self._run(name, module)
        return spec

    def load(self, name: str) -> None:
        self.shield.refusal = ""
        try:
            if name != "__main__":
                importlib.import_module(name)
                return
            script = sys.modules["__fanmill_main__"] = ModuleType("__fanmill_main__")
            vars(script).update(__file__=self._request.script, __package__=self._request.package)
            modules.script.set(script)
            _variables.script_name, _function._loading = script.__name__, self._request.script
            self._run(name, script)
        except BaseException as error:
            self.reply.failures[name] = self.shield.refusal or f"{type(error).__name__}: {error}"

    def read_new(self) -> None:
        """Reads the modules that the last imports have loaded.

        A tool may lack a module that changes them later, as a plugin changes a registry.
        """
        owners: Owners = {}
        names, self._unread = set(self._unread), []
        asked = dict.fromkeys(key for key in self._request.keys if key[0] in names)
        others = [(name, path) for name in names if isinstance(value_of((name, "")), ModuleType)
                  for path in variables_of(value_of((name, ""))) if (name, path) not in asked]
        for key in *asked, *others:
            if key in asked or self._work_left > 0:
                found = fingerprint(value_of(key), owners,
                                    None if key in asked else self._work_left)
                self._work_left -= found.work * (key not in asked)
                if found.checksum is not None:
                    self.reply.checksums[key] = found.checksum

    def on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and self._depth and isinstance(arguments[0], (str, os.PathLike)):
            path, stamps = os.path.abspath(arguments[0]), self.reply.stamps
            if not (arguments[2] & (os.O_WRONLY | os.O_RDWR) or is_installed(path) or
                    path.endswith((".py", ".pyc")) or
                    path.startswith(("/proc/", "/sys/", "/dev/", self._request.scratch))
                    ) and len(stamps) < _FILES_MAX:
                stamps[path] = stamp_of(path)

    def watch_environment(self) -> None:
        def get(environment: Any, name: Any, plain: Any = type(os.environ).__getitem__) -> Any:
            frame = sys._getframe(1)
            while frame.f_back and frame.f_globals.get("__name__") in ("os", "collections.abc"):
                frame = frame.f_back
            if self._depth and type(name) is str and not is_installed(frame.f_code.co_filename):
                self.reply.variables[name] = None
            return plain(environment, name)
        setattr(type(os.environ), "__getitem__", get)

    def marked(self, mark: int, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        before, self._mark[0] = self._mark[0], mark
        try:
            return function(*args, **kwargs)
        finally:
            self._mark[0] = before

    def _run(self, name: str, module: ModuleType) -> None:
        """Compiles the source, because Python's cache can miss an edit within a second."""
        path = str(module.__file__)
        if module.__loader__:
            vars(module.__loader__).pop("exec_module", None)
        self.reply.stamps[path] = stamp_of(path)
        with open(path, "rb") as file:
            code = compile(file.read(), path, "exec", dont_inherit=True)
        self._depth += 1
        try:
            self.marked(1, exec, code, vars(module))
        finally:
            self._depth -= 1
        self._unread.append(name)


def main() -> None:
    global is_running
    is_running = True
    request = Request(*pickle.load(sys.stdin.buffer))
    target = fork_importer(request.scratch)
    os.dup2(2, 1)
    recorder = _Recorder(request)
    if os.path.dirname(request.scratch) not in request.folders:
        os.environ["TMPDIR"] = request.scratch
    forbid_changes(request.folders)
    if request.channel >= 0:
        with socket.socket(fileno=request.channel) as channel:
            if (listener := _syscalls.listen()) is not None:
                socket.send_fds(channel, [b"%d" % os.getpid()], [listener])
                os.close(listener)
    recorder.shield.__enter__()
    sys.path[:], sys.argv[:] = request.path, request.argv
    builtins.__import__ = functools.partial(recorder.marked, 0, builtins.__import__)
    sys.meta_path.insert(0, recorder)
    sys.addaudithook(recorder.on_event)
    recorder.watch_environment()
    for names in request.homes, *([each] for each in request.others):
        for name in names:
            recorder.load(name)
        recorder.read_new()
    with target:
        pickle.dump(tuple(recorder.reply), target)
    exit_importer()
