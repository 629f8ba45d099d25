"""The tool's side of the contract in docs/reference/tools.md.

Each answer is written at once. A thread could not send gathered answers in time, because a task
may hold the interpreter's lock for as long as it runs, for example in a regular expression.
"""
from __future__ import annotations

import io
import os
import sys
import time

from ._codec import LARGE_VALUE_BYTES_MAX, codec_named
from ._errors import Failed
from ._function import refuse_while_loading

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

    from ._draws import DrawWatch

_READY = b"ready 1 skip"
_READ_BYTES = 64 << 10
_COPIED_BYTES_MAX = 1 << 20  # a smaller answer takes a single write
_REASON_BYTES_MAX = 60 << 10
_SKIP_AFTER_S = 0.1  # for tasks that have arrived together; other slots can then run the rest


class Parts(list):  # type: ignore[type-arg]  # Python 3.8 cannot subscript a list
    """A large answer. The tool writes its parts one by one, so it needs no copy of the whole."""


def serve(function: Callable[[Any], Any], *, codec: str = "bytes", single: bool = False,
          stay: bool = False, output: bool = False) -> None:
    """Makes this program a tool: calls `function` for each task, and returns after the last one.

    With the codec "bytes" the function receives bytes, and returns bytes, str or None. With "json"
    it receives and returns any JSON value. An exception fails the task. From this call on, stdout
    goes to the log and stdin is empty.

    With `single`, the tool gets one task at a time. With `stay`, the worker keeps the process while
    it is idle. With `output`, what a task prints becomes its stdout; that implies `single`.
    """
    refuse_while_loading("serve")
    wishes = b" single" * single + b" stay" * stay + b" output" * output
    answer_tasks(_flushing(function) if output else function, codec, *take_pipes(),
                 ready=_READY + wishes)


def take_pipes() -> tuple[int, int]:
    """Moves the worker's pipes out of the reach of print() and of child processes."""
    if os.isatty(0):
        _explain()
    pipes = os.dup(0), os.dup(1)
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)
    return pipes


def answer_tasks(function: Callable[[Any], Any], codec: str, source: int, target: int,
                 ready: bytes = _READY, is_over: Callable[[], bool] | None = None,
                 draws: DrawWatch | None = None) -> None:
    """Returns at the end of the tasks, or after an answer if `is_over` returns True."""
    encode, decode = codec_named(codec)
    write, now, skip_from = os.write, time.monotonic, float("inf")
    answer: Any
    write(target, b"\n%b\n" % ready)  # the program may have begun a line
    # The worker stops a tool that closes a pipe long before its exit.
    with open(source, "rb", _READ_BYTES, closefd=False) as tasks:
        for line in tasks:
            words = line.split()
            if len(words) < 3 or words[0] != b"task" or not words[2].isdigit():
                _explain()
            size = int(words[2])
            value = tasks.read(size)
            if len(value) < size:
                return  # the worker has died
            if len(words) > 3 and b"first" in words:
                skip_from = now() + _SKIP_AFTER_S
            elif now() >= skip_from:
                write(target, b"skip %b\n" % words[1])
                continue
            try:
                if draws:
                    draws.task = words[1]
                    if draws.is_on:
                        draws.begin()
                result = function(decode(value))
                if draws and draws.is_on:
                    draws.end()
                if type(result) is not Parts and len(result := encode(result)) <= _COPIED_BYTES_MAX:
                    answer = b"ok %b %d\n%b" % (words[1], len(result), result)
                else:
                    answer = _large_answer(words[1], result)
            except Exception as error:
                answer = _failure(words[1], error)
            if type(answer) is Parts:
                _write_parts(target, answer)
            else:
                while (written := write(target, answer)) < len(answer):
                    answer = answer[written:]
            if is_over and is_over():
                return


def _flushing(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """The worker ends the output of a task at its answer."""
    def call(value: Any) -> Any:
        try:
            return function(value)
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
    return call


def _large_answer(task: bytes, result: Parts | bytes) -> Any:
    """Returns Parts, or bytes for a single write."""
    parts = result if type(result) is Parts else [result]
    size = sum(map(len, parts))
    if size > LARGE_VALUE_BYTES_MAX:  # the worker knows the limit of the batch
        raise Failed(f"the result has {size} bytes; the limit is 1 GiB. Put it into a file and "
                     "return the file's name")
    answer = Parts([b"ok %b %d\n" % (task, size), *parts])
    return answer if size > _COPIED_BYTES_MAX else b"".join(answer)


def _write_parts(target: int, parts: Parts) -> None:
    for part in map(memoryview, parts):
        while part:
            part = part[os.write(target, part):]


def _failure(task: bytes, error: Exception) -> bytes:
    if isinstance(error, Failed):
        code, text = error.code, str(error)
    else:
        import traceback
        frames = error.__traceback__.tb_next if error.__traceback__ else None
        code, text = 1, "".join(traceback.format_exception(type(error), error, frames))
    reason = text.encode("utf-8", "backslashreplace")
    if len(reason) > _REASON_BYTES_MAX:
        half = _REASON_BYTES_MAX // 2
        reason = reason[:half] + b" [...] " + reason[-half:]
    return b"fail %b %d %d\n%b" % (task, code, len(reason), reason)


def _explain() -> None:
    import shlex
    command = shlex.join(getattr(sys, "orig_argv", [sys.executable, *sys.argv]))
    print("This program is a Fanmill tool: it expects tasks from a worker on stdin.\n"
          f"To try it:                fanmill run --tool {command} ::: VALUE...\n"
          f"To offer it to a cluster: fanmill-worker --tool NAME={shlex.quote(command)}",
          file=sys.stderr)
    sys.exit(2)
