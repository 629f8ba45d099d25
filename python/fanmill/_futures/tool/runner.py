"""The tool of an Executor: it runs packs of calls."""
from __future__ import annotations

import base64
import functools
import math
import os
import pickle
import sys
import threading
import time
import types
from typing import Any, Callable

from ... import __version__
from ..._errors import Error, Failed
from ..._tool import Parts, answer_tasks, take_pipes
from ..messages import (ANSWER_LINE, EARLY_VARIABLE, INLINE_BYTES_MAX, RAISED_CODE, SETUP_FILE,
                        Answer, Frame, Pack, Setup, Style, Surroundings)
from ..values import blobs, buffers, generators, local_files, script
from ..values.errors import freeze_error
from ..values.filters import ToolFilters
from ..values.snapshots import ATOMS, Freezer, Snapshot, Store, explain
from ..values.streams import Seeds
from .assigned import Assigned
from .copies import Copy
from .imports import Imports
from .loader import Loader
from .lost_files import LostFiles
from .printing import Printer
from .process import Process
from .seeds import Streams
from .stalls import StallWatch
from .stand_in_folder import StandInFolder

_PACK_STOP_S = 0.1  # the client sends the remaining calls again, so that other slots get them
_CHECKS_PER_STOP = 30
_TRACEBACK_BYTES_MAX = 8 << 10
_FAILED_BYTES_MAX = 256 << 20  # of an answer that travels as output, whose limit is 1 GiB
_EXIT_S = 5.0


class _Calls:
    """Runs the calls of packs. `store` keeps a large part of a result outside of its pickle."""

    def __init__(self, loader: Loader, imports: Imports, printer: Printer, filters: ToolFilters,
                 streams: Streams, stand_in: StandInFolder, store: Store) -> None:
        self._stand_in = stand_in
        self._loader = loader
        self._streams = streams
        self._imports = imports
        self._printer = printer
        self._filters = filters
        self._stalls = StallWatch(printer)
        self._copy: Copy | None = None
        self._freezer = Freezer(store)
        self.error_freezer = Freezer()

    def run_some(self, pack: Pack) -> Answer:
        """Runs the first calls, and at least one."""
        copy, answer = self._begin(pack)
        seconds, left = 0.0, max(_PACK_STOP_S, _CHECKS_PER_STOP * copy.check_seconds)
        while len(answer.values) < len(pack.items) and seconds < left:
            seconds += self._run_step(copy, pack, answer, left - seconds)
        return answer._replace(seconds=seconds, check_seconds=copy.check_seconds)

    def run_all(self, pack: Pack, retries: int) -> Answer:
        """Runs calls that have no client, and repeats those that raise."""
        self._freezer = self.error_freezer = Freezer(has_no_client=True)
        copy, answer = self._begin(pack)
        while len(answer.values) < len(pack.items):
            self._run_step(copy, pack, answer, math.inf)
        for at in list(answer.errors) if retries else ():
            single = pack._replace(items=pack.items[at:at + 1], first=pack.first + at)
            again = self.run_all(single, 0)
            for _ in range(retries - 1):
                if again.errors:
                    again = self.run_all(single, 0)
            del answer.errors[at]
            answer.values[at] = again.values[0]
            answer.snapshots.extend(at for _ in again.snapshots)
            answer.errors.update((at, error) for error in again.errors.values())
        return answer

    def forget_function(self) -> None:
        self._copy = None

    def _begin(self, pack: Pack) -> tuple[Copy, Answer]:
        self._loader.parents = pack.parents or {}
        if self._copy is None or not self._copy.serves(pack):
            self._copy = Copy(self._loader, self._streams, pack)
        answer, seeds = Answer([], [], {}), pack.seeds
        self._streams.locate = functools.partial(_locate, seeds, pack.first, answer.values)
        self._streams.expect(max(map(len, seeds if isinstance(seeds, list) else [seeds])) > 1)
        return self._copy, answer

    def _run_step(self, copy: Copy, pack: Pack, answer: Answer, seconds: float) -> float:
        """Adds calls to the answer, and checks the copy once. Returns the time of the calls."""
        first = len(answer.values)
        begun = time.monotonic()
        try:
            self._imports.check()
            call = self._stand_in.guard(self._filters.guard(copy.caller()))
        except BaseException as error:  # each call of the pack raises this error
            call = functools.partial(_raise_again, error, error.__traceback__)
        if not copy.has_changed:  # otherwise each call has to load the function
            begun = time.monotonic()
        stop = begun + seconds
        is_watched = len(pack.items) > 1 and self._printer.is_live and stop < math.inf
        if is_watched:
            self._stalls.begin(answer, stop)
        load = self._loader.load if pack.style < Style.KEYWORDS else self._loader.load_alone
        self._call_each(call, pack.items[first:first + 1 if copy.needs_single_calls else None],
                        load, answer, stop, copy.look)
        if is_watched:
            self._stalls.end()
        try:
            self._imports.check()
        except Error as error:  # An import in one of these calls has caused it.
            frozen = freeze_error(error, self.error_freezer)
            answer.errors.update(dict.fromkeys(range(first, len(answer.values)), frozen))
        seconds = time.monotonic() - begun
        copy.check(seconds / (len(answer.values) - first))
        return seconds

    def _call_each(self, call: Callable[[Any], Any], items: list[Any],
                   load: Callable[[Snapshot], Any], answer: Answer, stop: float,
                   look: Callable[[], bool] | None) -> None:
        values, now, atoms, streams = answer.values, time.monotonic, ATOMS, self._streams
        for item in items:
            try:
                if streams.is_on:
                    value = streams.call(call, load(item) if type(item) is tuple else item)
                else:
                    value = call(load(item) if type(item) is tuple else item)
                if type(value) not in atoms:
                    value = self._freeze_result(value)
                    answer.snapshots.append(len(values))
            except BaseException as error:
                value, answer.errors[len(values)] = None, freeze_error(error, self.error_freezer)
            values.append(value)
            if now() > stop or look and look():
                break

    def _freeze_result(self, value: Any) -> Snapshot:
        try:
            return self._freezer.freeze(value)
        except Exception as error:
            raise explain(error, f"The call has returned a {type(value).__name__}, which could not "
                                 "be pickled or stored.")


class _Runner:
    """Answers the tasks of one process."""

    def __init__(self, folder: str, is_private: bool, setup: Setup) -> None:
        self.is_over = False  # a new process has to take the next task
        self.printer = Printer(is_private)
        first = Surroundings(*pickle.loads(setup.surroundings))
        self._loader, self._streams = Loader(folder), Streams()
        self._process = Process(setup, first, self._loader.read, folder * is_private)
        self._assigned = Assigned(first.parcels, self._loader.read, self._on_assignment)
        self._surroundings = b""
        self._imports = Imports(os.path.dirname(folder) if is_private else folder,
                                first.origins, self._process.settings, self._assigned,
                                self._streams, self._process.stand_in.check)
        sys.meta_path.insert(0, self._imports)
        self._has_checkpoints = setup.has_checkpoints
        self._lost_files = LostFiles(setup.has_checkpoints)
        self._is_private = is_private
        self._file_bytes = 0
        self._calls = _Calls(self._loader, self._imports, self.printer,
                             self._process.settings.filters, self._streams, self._process.stand_in,
                             self._store if is_private else buffers.keep)
        self._initializer = setup.initializer
        self._breakage: tuple[Snapshot, str] | None = None
        self._calls_left = setup.calls_max or sys.maxsize
        self._is_new = True

    def initialize(self) -> None:
        snapshot, self._initializer = self._initializer, None
        if snapshot is not None:
            self.printer.send(Frame.INITIALIZING)
            try:
                with self._imports.initializing():
                    self._loader.initialize(snapshot, self._process.settings, self._streams)
                self._process.stand_in.check()
            except BaseException as error:
                self._breakage = freeze_error(error, Freezer(has_no_client=True))
            self.printer.send(Frame.INITIALIZED)

    def answer(self, message: bytes) -> bytes | Parts:
        self.printer.begin_tasks()
        fields = pickle.loads(memoryview(message)[message.index(b"\n") + 1:])
        pack = Pack(*pickle.loads(self._loader.read(fields)) if type(fields) is str else fields)
        if pack.retries is not None and self._initializer:  # it may import an edited module
            self._imports.expect(Surroundings(*pickle.loads(pack.surroundings)))
        self.initialize()
        if self._breakage:
            answer = Answer([None], [], {0: self._breakage}, is_broken=True)
        else:
            answer = self._run(pack)
            self._streams.locate = None  # It refers to the results.
            self._loader.after_pack(len(message))
        warnings = list(set(self._loader.warnings))
        self._loader.warnings.clear()
        chunks, large = buffers.dump((
            *answer[:5], self.printer.take(), warnings, generators.take_draws(),
            self._imports.take_packages(), answer.is_broken,
            self._lost_files.take(pack.job, answer.seconds), [], {}, self._file_bytes))
        self._file_bytes = 0
        if self._is_private and sum(map(len, chunks)) > INLINE_BYTES_MAX:
            chunks, large = [pickle.dumps(blobs.write(self._loader.folder, b"".join(chunks)))], []
        if answer.errors and pack.retries is not None or (
                self._has_checkpoints and not large and (answer.errors or not answer.values)):
            self._fail(answer, b"".join(chunks))
        return Parts(buffers.join(chunks, large)) if large or len(chunks) > 1 else chunks[0]

    def _on_assignment(self, module: Any) -> None:
        self._calls.forget_function()  # It may name a variable.
        self._streams.add_module(module)

    def _store(self, data: blobs.Buffer) -> str:
        self._file_bytes += len(data)
        return blobs.write(self._loader.folder, data)

    def _fail(self, answer: Answer, data: bytes) -> None:
        """Only a failed task shows its exception in `fanmill status`, and keeps a checkpoint."""
        first = next(iter(answer.errors.values()), (None, "the call needs a new process"))
        traceback = first[1].rstrip().encode(errors="replace")
        text = traceback[-_TRACEBACK_BYTES_MAX:].decode(errors="ignore")
        if len(data) <= INLINE_BYTES_MAX:
            raise Failed(f"{ANSWER_LINE}{base64.b64encode(data).decode()}\n{text}\n", RAISED_CODE)
        if self.printer.is_live and len(data) <= _FAILED_BYTES_MAX:
            self.printer.send_hidden(Frame.ANSWER, data)
            raise Failed(f"{text}\n", RAISED_CODE)
        os.write(2, f"{text}\nfanmill: this task counts as ok, because a failed one cannot keep "
                    "such large results; attach() raises the exception\n".encode())

    def _run(self, pack: Pack) -> Answer:
        if pack.surroundings != self._surroundings:
            self._surroundings = pack.surroundings
            surroundings = Surroundings(*pickle.loads(pack.surroundings))
            self._process.follow(surroundings)
            self._imports.expect(surroundings)
            if not self._assigned.follow(surroundings.parcels, surroundings.caches,
                                         has_run=not self._is_new and pack.retries is None):
                self.is_over = True
                return Answer([], [], {})
            self._loader.keep_only(surroundings.kept)
        self._process.settings.before_calls()
        if pack.retries is not None:
            answer = self._calls.run_all(pack, pack.retries)
        elif not self._is_new and self._imports.is_stale():
            self.is_over = True
            return Answer([], [], {})
        else:
            del pack.items[self._calls_left:]
            answer = self._calls.run_some(pack)
        self._is_new = False
        self._calls_left -= len(answer.values)
        self.is_over = self._calls_left <= 0
        return answer


def main(folder: str, is_private: bool) -> None:
    pipes = take_pipes()
    local_files.is_tool = True
    script.replace_main()
    setup = Setup(*pickle.loads(blobs.read(folder, SETUP_FILE)))
    if setup.version != __version__:
        sys.exit(f"Fanmill {__version__} was installed after the program had loaded "
                 f"{setup.version}; restart the program or the notebook's kernel")
    runner = _Runner(folder, is_private, setup)
    if os.environ.pop(EARLY_VARIABLE, None):
        runner.initialize()  # otherwise it runs with the first pack, where it may take any time
    try:
        answer_tasks(runner.answer, "bytes", *pipes, ready=b"ready 1 single stay output",
                     is_over=lambda: runner.is_over)
    finally:
        runner.printer.end_tasks()
    if runner.is_over:  # a thread of a call must not keep the slot from its next process
        timer = threading.Timer(_EXIT_S, os._exit, [0])
        timer.daemon = True
        timer.start()


def _locate(seeds: Seeds | list[Seeds], first: int, values: list[Any]) -> tuple[Seeds, int]:
    """`values` are those of the calls that have ended."""
    if isinstance(seeds, dict):
        return seeds, first + len(values)
    return seeds[min(len(values), len(seeds) - 1)], 0


def _raise_again(error: BaseException, frames: types.TracebackType | None, item: Any) -> None:
    raise error.with_traceback(frames)
