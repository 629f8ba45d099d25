"""Turns the result of a pack into the ends of its calls, and into calls that run again."""
from __future__ import annotations

import base64
import concurrent.futures
import functools
import linecache
import pickle
import re
from typing import Any, Callable, Iterator, NamedTuple

from .._errors import Error, RemoteTraceback, TaskFailed, printable
from .._result import Result
from .captures import name_of
from .messages import ANSWER_LINE, Answer
from .notices import Notices
from .output import Output
from .schedule import Calls
from .values import blobs, buffers
from .values.snapshots import Snapshot, explain, thaw

_FRAME_WITHOUT_LINE = re.compile(r'^  File "(.*)", line (\d+), in .*\n(?!    )', re.MULTILINE)
_NOT_RUN = ("not_started", "cancelled")
_FILE_BYTES_PER_BYTE = 16  # a pack may return so much more in files than in its message


class Ends(NamedTuple):
    calls: Calls
    values: list[Any]
    errors: dict[int, BaseException]


def failure_of(calls: Calls, error: BaseException) -> Ends:
    count = len(calls.items)
    return Ends(calls, [None] * count, dict.fromkeys(range(count), error))


class AnswerLoader:
    """`folder` has the files of large values."""

    def __init__(self, folder: str, notices: Notices) -> None:
        self._take: Callable[[str], Any] = functools.partial(blobs.take, folder)
        self._notices = notices

    def answer_of(self, result: Result) -> Answer:
        message = pickle.loads(result.value)
        if type(message) is str:
            message = pickle.loads(self._take(message))
        elif type(message) is list:
            message = buffers.load(result.value, message)
        return Answer(*message)

    def load(self, answer: Answer, host: str, skipped: int = 0,
             is_repeat: bool = False) -> tuple[list[Any], dict[int, BaseException]]:
        """Returns the values and errors behind the skipped ones. Raises if the initializer did."""
        values = answer.values[skipped:] if skipped else answer.values
        errors = {at - skipped: self._error(*error, host)
                  for at, error in answer.errors.items() if at >= skipped}
        if answer.is_broken:
            raise concurrent.futures.BrokenExecutor(
                f"the initializer has failed: {errors[0]!r}") from errors[0]
        for at in answer.snapshots:
            try:
                if at >= skipped:
                    values[at - skipped] = thaw(answer.values[at], self._take)
            except BaseException as error:
                errors[at - skipped] = explain(
                    error, "The client could not load the result of the call.")
        try:
            self._notices.on_answer(answer, host, is_repeat)
        except (Error, Warning) as refusal:
            errors = {**dict.fromkeys(range(len(values)), refusal), **errors}
        return values, errors

    def _error(self, snapshot: Snapshot, traceback: str, host: str) -> BaseException:
        try:
            error: BaseException = thaw(snapshot, self._take)
        except BaseException as failure:
            error = explain(failure, "The client could not load the exception of the call.")
        text = _FRAME_WITHOUT_LINE.sub(_add_line, traceback)
        BaseException.__setattr__(  # a frozen dataclass refuses a normal assignment
            error, "__cause__", RemoteTraceback(printable(f"on {host}:\n{text.rstrip()}")))
        return error


class AnswerReader:
    """`retries` counts for each call. With `starts_early`, the initializer runs before `ready`."""

    def __init__(self, loader: AnswerLoader, retries: int, starts_early: bool) -> None:
        self._loader = loader
        self._retries = retries
        self._starts_early = starts_early

    def read(self, pack: Calls, result: Result, output: Output | None) -> Iterator[Ends | Calls]:
        """Raises BrokenExecutor if the initializer has failed."""
        if restore_answer(result, output):
            answer = self._loader.answer_of(result)
            if answer.output:
                Output(pack.job).add(answer.output, is_last=True)
            if answer.values and pack.pace:
                size = len(result.value) + answer.file_bytes // _FILE_BYTES_PER_BYTE
                pack.pace.learn(len(answer.values), answer.seconds, size, answer.check_seconds)
            yield from self.read_part(pack, answer, result.host)
            return
        check_initializer(result, output, self._starts_early)
        if len(pack.items) > 1 and result.status not in _NOT_RUN:
            yield pack  # smaller packs show which call is to blame
            return
        errors = {at: _failure(pack, at, result) for at in range(len(pack.items))}
        ends = Ends(pack, [None] * len(errors), dict(errors))
        yield from [ends] if result.status == "cancelled" else self._retry(ends)

    def read_part(self, pack: Calls, answer: Answer, host: str) -> Iterator[Ends | Calls]:
        """The answer may cover fewer calls than the pack, and after a stall also more."""
        values, errors = pack.job.context.copy().run(
            self._loader.load, answer, host, pack.skipped, pack.failures > 0)
        count = len(pack.items)
        if len(values) > count:
            values, errors = values[:count], {at: each for at, each in errors.items() if at < count}
        if len(values) < count:
            yield pack.part(len(values), None, None)
            pack = pack.part(0, len(values), None)
        if values:
            yield from self._retry(Ends(pack, values, errors))

    def _retry(self, ends: Ends) -> Iterator[Ends | Calls]:
        pack = ends.calls
        if pack.failures >= self._retries:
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


def restore_answer(result: Result, output: Output | None) -> bool:
    """Returns True if the task has an answer, and makes that of a failed task its value."""
    if not result.ok and result.stderr.startswith(ANSWER_LINE.encode()):
        result.value = base64.b64decode(result.stderr.partition(b"\n")[0][len(ANSWER_LINE):])
    elif output and output.answer and not result.value:
        result.value = output.answer
    return result.ok or bool(result.value)


def check_initializer(result: Result, output: Output | None, starts_early: bool) -> None:
    """Raises BrokenExecutor if the process of a failed task has ended in its initializer."""
    if (starts_early if result.status == "not_started"
            else result.status != "cancelled" and output and output.is_initializing):
        raise concurrent.futures.BrokenExecutor(
            f"the process has ended in the initializer: {result.error}") from TaskFailed(result)


def _failure(pack: Calls, at: int, result: Result) -> BaseException:
    failure = TaskFailed(result)
    failure.items = pack.targets[at:at + 1] if type(pack.targets) is range else range(0)
    if result.status not in _NOT_RUN:
        explain(failure, f"The process has ended during a call of {name_of(pack.job.kind)}.")
    return failure


def _add_line(frame: re.Match[str]) -> str:
    """Adds a line that only the client has, as that of a notebook's cell."""
    line = linecache.getline(frame[1], int(frame[2])).strip()
    return f"{frame[0]}    {line}\n" if line else frame[0]
