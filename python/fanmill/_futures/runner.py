"""The tool of an Executor: it runs packs of calls."""
from __future__ import annotations

import builtins
import contextlib
import functools
import io
import multiprocessing
import os
import pickle
import sys
import time
import traceback
import types
from typing import Any, Callable

from .._tool import answer_tasks, take_pipes
from . import blobs
from .messages import INLINE_BYTES_MAX, SETUP_FILE, Answer, Pack, Setup, Style
from .snapshots import ATOMS, Freezer, Recipe, Snapshot, begin_job, collect_globals, explain, thaw
from .versions import check_versions, note_imports

_PACK_STOP_S = 0.03  # the client sends the remaining calls again, so that other slots get them
_DEFINITIONS = (types.FunctionType, types.ModuleType, type, *ATOMS)


class _Printed(io.BytesIO):
    """Collects the bytes of a stream. Child processes still get its file descriptor."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self.text = io.TextIOWrapper(self, "utf-8", "backslashreplace", write_through=True)

    def fileno(self) -> int:
        return self._descriptor

    def close(self) -> None:
        """Does nothing, because later calls need the stream."""

    def take(self) -> str:
        data = self.getvalue()
        self.seek(0)
        self.truncate()
        return data.decode(errors="backslashreplace")


class _Loader:
    """Loads snapshots, and gives their functions the globals that the initializer has set."""

    def __init__(self, folder: str) -> None:
        self.read = functools.partial(blobs.read, folder)
        self._kept: dict[str, dict[str, Any]] = {}  # by module

    def initialize(self, snapshot: Snapshot) -> None:
        with collect_globals() as modules:
            function, arguments = self.load(snapshot)
        before = [dict(names) for names in modules]
        function(*arguments)
        for names, old in zip(modules, before):
            self._kept[names["__name__"]] = {
                name: value for name, value in names.items()
                if name not in old or value is not old[name] or not isinstance(value, _DEFINITIONS)}

    def load(self, snapshot: Snapshot) -> Any:
        try:
            if not self._kept:
                return thaw(snapshot, self.read)
            with collect_globals() as modules:
                value = thaw(snapshot, self.read)
        except ModuleNotFoundError as error:
            raise ModuleNotFoundError(
                f"{sys.executable} on {os.uname().nodename} lacks the module {error.name!r}. "
                "Install it there, or send your own modules with Executor(send=[...])",
                name=error.name) from None
        for names in modules:
            names.update(self._kept.get(names["__name__"], ()))
        return value


class _Runner:
    def __init__(self, folder: str, is_private: bool, initializer: Snapshot | None) -> None:
        self._loader = _Loader(folder)
        self._store = functools.partial(blobs.write, folder) if is_private else None
        self._freezer = Freezer(self._store)
        self._initializer = initializer
        self._breakage: tuple[Snapshot, str] | None = None
        self._job = 0
        self._call: Callable[[Any], Any] | None = None
        self._stdout, self._stderr = _Printed(1), _Printed(2)
        sys.stdout = self._stdout.text
        if not is_private:  # a private cluster shows stderr at once
            sys.stderr = self._stderr.text
        os.register_at_fork(after_in_child=_restore_streams)

    def initialize(self) -> None:
        snapshot, self._initializer = self._initializer, None
        try:
            if snapshot is not None:
                self._loader.initialize(snapshot)
        except BaseException as error:
            self._breakage = _freeze_error(error)
        note_imports()

    def answer(self, message: bytes) -> bytes:
        self.initialize()
        if self._breakage:
            answer = Answer([None], [], {0: self._breakage}, 0, *self._printed(), is_broken=True)
        else:
            pack = pickle.loads(message)
            if type(pack) is str:
                pack = pickle.loads(self._loader.read(pack))
            answer = self._run(Pack(*pack))
            note_imports()
        data = pickle.dumps(tuple(answer), 5)
        if self._store and len(data) > INLINE_BYTES_MAX:
            return pickle.dumps(self._store(data))
        return data

    def _run(self, pack: Pack) -> Answer:
        values: list[Any] = []
        snapshots: list[int] = []
        errors: dict[int, tuple[Snapshot, str]] = {}
        call, load, now, atoms = self._caller_of(pack), self._loader.load, time.monotonic, ATOMS
        stop = now() + _PACK_STOP_S
        for item in pack.items:
            try:
                value = call(load(item) if type(item) is tuple else item)
                if type(value) not in atoms:
                    value = self._freeze_result(value)
                    snapshots.append(len(values))
            except BaseException as error:
                value, errors[len(values)] = None, _freeze_error(error)
            values.append(value)
            if now() > stop:
                break
        return Answer(values, snapshots, errors, now() + _PACK_STOP_S - stop, *self._printed())

    def _caller_of(self, pack: Pack) -> Callable[[Any], Any]:
        """If the function does not load, each call of the pack raises that error."""
        if pack.job != self._job or self._call is None:
            self._job, self._call = pack.job, None
            begin_job()
            try:
                check_versions(pack.versions)
                self._call = _caller(pack.function and self._loader.load(pack.function), pack.style)
            except BaseException as error:
                return functools.partial(_raise_again, error, error.__traceback__)
        return self._call

    def _freeze_result(self, value: Any) -> Snapshot:
        try:
            return self._freezer.freeze(value)
        except Exception as error:
            raise explain(error, f"The call has returned a {type(value).__name__}, which could not "
                                 "be pickled or stored.")

    def _printed(self) -> tuple[str, str]:
        return self._stdout.take(), self._stderr.take()


def main(folder: str, is_private: bool) -> None:
    pipes = take_pipes()
    setup = Setup(*pickle.loads(blobs.read(folder, SETUP_FILE)))
    for place in os.path.expanduser("~"), setup.cwd:  # this host may lack the client's directory
        with contextlib.suppress(OSError):
            os.chdir(place)
    if setup.sent_modules:
        sys.path.insert(0, os.environ["FANMILL_FILES"])
    if setup.authkey:
        multiprocessing.current_process().authkey = setup.authkey
    runner = _Runner(folder, is_private, setup.initializer)
    if setup.has_timeout:  # otherwise it runs with the first pack, where it may take any time
        runner.initialize()
    try:
        answer_tasks(runner.answer, "bytes", *pipes, ready=b"ready 1 single stay")
    finally:
        _restore_streams()


def _restore_streams() -> None:
    sys.stdout, sys.stderr = sys.__stdout__, sys.__stderr__


def _caller(function: Any, style: int) -> Callable[[Any], Any]:
    callers: dict[int, Callable[[Any], Any]] = {
        Style.ONE: function,
        Style.MANY: lambda item: function(*item),
        Style.KEYWORDS: lambda item: function(*item[0], **item[1]),
        Style.WHOLE: lambda item: item[0](*item[1], **item[2])}
    return callers[style]


def _raise_again(error: BaseException, frames: types.TracebackType | None, item: Any) -> None:
    raise error.with_traceback(frames)


def _freeze_error(error: BaseException) -> tuple[Snapshot, str]:
    """Returns the most exact form of the exception that loads again, and its traceback."""
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals is globals():
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    if exact := _checked(error, lambda copy: type(copy) is type(error) and str(copy) == str(error)):
        return exact, text
    # Its __init__ may need other arguments than `args`, or some of its parts may not pickle.
    arguments = tuple(each if _checked(each) else repr(each) for each in error.args)
    if sys.version_info >= (3, 11) and isinstance(error, builtins.BaseExceptionGroup):
        arguments = error.message, [Recipe(pickle.loads, _freeze_error(each)[0][0])
                                    for each in error.exceptions]
    state = {name: each if _checked(each) else repr(each) for name, each in vars(error).items()}
    if isinstance(error, OSError):
        state.update((name, value) for name in ("errno", "strerror", "filename", "filename2")
                     if (value := getattr(error, name)) is not None)
    last = traceback.format_exception_only(type(error), error)[-1].strip()
    return (_checked(Recipe(_rebuild, type(error), arguments, state))
            or Freezer(None).freeze(RuntimeError(last))), text


def _checked(value: Any, is_right: Callable[[Any], bool] = lambda copy: True) -> Snapshot | None:
    with contextlib.suppress(Exception):
        snapshot = Freezer(None).freeze(value)
        if is_right(pickle.loads(snapshot[0])):
            return snapshot
    return None


def _rebuild(kind: type[BaseException], arguments: Any, state: dict[str, Any]) -> BaseException:
    error = kind.__new__(kind, *arguments if hasattr(kind, "subgroup") else ())
    for name, value in {**state, "args": arguments}.items():
        BaseException.__setattr__(error, name, value)
    return error
