"""Turns the result of a pack into the ends of its calls, and into calls that run again."""
from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import linecache
import pickle
import re
import sys
from typing import Any, Iterator, NamedTuple

from .._errors import RemoteTraceback, TaskFailed, printable
from .._progress import Progress
from .._result import Result
from . import blobs
from .captures import name_of
from .messages import Answer
from .schedule import Calls
from .snapshots import Snapshot, explain, thaw

_FRAME_WITHOUT_LINE = re.compile(r'^  File "(.*)", line (\d+), in .*\n(?!    )', re.MULTILINE)
_NOT_RUN = ("not_started", "cancelled")


class Ends(NamedTuple):
    calls: Calls
    values: list[Any]
    errors: dict[int, BaseException]


class AnswerReader:
    """`folder` has the files of large values. `retries` counts for each call."""

    def __init__(self, folder: str, retries: int) -> None:
        self._take = functools.partial(blobs.take, folder)
        self._retries = retries

    def read(self, pack: Calls, result: Result) -> Iterator[Ends | Calls]:
        """Raises BrokenExecutor if the initializer has failed."""
        count = len(pack.items)
        if result.ok:
            ends = self._ends_of(pack, result)
        elif count == 1 or result.status in _NOT_RUN:
            ends = Ends(pack, [None] * count,
                        {at: _failure(pack, at, result) for at in range(count)})
        else:  # smaller packs show which call is to blame
            yield pack
            return
        if len(ends.values) < count:
            yield pack.part(len(ends.values), None, None)
        if pack.failures >= self._retries or result.status == "cancelled":
            yield ends
            return
        begin = 0
        for at in [*sorted(ends.errors), len(ends.values)]:
            if begin < at:
                yield Ends(pack.part(begin, at, None), ends.values[begin:at], {})
            if at in ends.errors:
                again = pack.part(at, at + 1, None)
                again.failures += 1
                yield again
            begin = at + 1

    def _ends_of(self, pack: Calls, result: Result) -> Ends:
        message = pickle.loads(result.value)
        answer = Answer(*(pickle.loads(self._take(message)) if type(message) is str else message))
        values = answer.values
        if answer.stdout or answer.stderr:
            pack.job.context.copy().run(_print, answer, pack.job.progress)
        errors = {at: self._error(*error, result.host) for at, error in answer.errors.items()}
        if answer.is_broken:
            raise concurrent.futures.BrokenExecutor(
                f"the initializer has failed: {errors[0]!r}") from errors[0]
        for at in answer.snapshots:
            try:
                values[at] = thaw(values[at], self._take)
            except BaseException as error:
                errors[at] = explain(error, "The client could not load the result of the call.")
        assert pack.pace
        pack.pace.learn(len(values), answer.seconds, len(result.value))
        is_whole = len(values) == len(pack.items)
        return Ends(pack if is_whole else pack.part(0, len(values), None), values, errors)

    def _error(self, snapshot: Snapshot, traceback: str, host: str) -> BaseException:
        try:
            error: BaseException = thaw(snapshot, self._take)
        except BaseException as failure:
            error = explain(failure, "The client could not load the exception of the call.")
        text = _FRAME_WITHOUT_LINE.sub(_add_line, traceback)
        BaseException.__setattr__(  # a frozen dataclass refuses a normal assignment
            error, "__cause__", RemoteTraceback(printable(f"on {host}:\n{text.rstrip()}")))
        return error


def _failure(pack: Calls, at: int, result: Result) -> TaskFailed:
    failure = TaskFailed(result)
    failure.items = pack.targets[at:at + 1] if type(pack.targets) is range else range(0)
    if result.status not in _NOT_RUN:
        explain(failure, f"The process has ended during a call of {name_of(pack.job.kind)}, or in "
                         "an initializer before that call.")
    return failure


def _add_line(frame: re.Match[str]) -> str:
    """Adds a line that only the client has, as that of a notebook's cell."""
    line = linecache.getline(frame[1], int(frame[2])).strip()
    return f"{frame[0]}    {line}\n" if line else frame[0]


def _print(answer: Answer, progress: Progress | None) -> None:
    with progress.hidden() if progress else contextlib.nullcontext():
        for text, stream in (answer.stdout, sys.stdout), (answer.stderr, sys.stderr):
            if text and stream:
                with contextlib.suppress(OSError, ValueError):  # a closed stream fails no call
                    encoding = getattr(stream, "encoding", None) or "utf-8"
                    stream.write(text.encode(encoding, "backslashreplace").decode(encoding))
                    stream.flush()
