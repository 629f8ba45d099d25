"""Shows the output of a task in the client: its prints, its stderr and its log records."""
from __future__ import annotations

import base64
import codecs
import contextlib
import json
import logging
import pickle
import re
import sys
from typing import Any

from .messages import FRAME_BEGIN, FRAME_END, HIDE_BEGIN, HIDE_END, Frame, Stall
from .schedule import Job
from .tool.printing import handlers_of, target_of

_FRAME = re.compile(b"%b([\x01-\x07])([^%b]*)%b" % (FRAME_BEGIN, FRAME_END, FRAME_END))
_OPEN_FRAME = re.compile(b"%b[\x01-\x07]|(%b)\\Z" % (
    FRAME_BEGIN, b"|".join(FRAME_BEGIN[:size] for size in range(1, len(FRAME_BEGIN) + 1))))
_Decoder = codecs.getincrementaldecoder("utf-8")


class Output:
    """Takes the bytes of one attempt in their order. `job` has the progress bar and the cell."""

    def __init__(self, job: Job | None) -> None:
        self.size = 0
        self.is_initializing = False
        self.stall: Stall | None = None
        self.answer = b""
        self._job = job
        self._rest = b""
        self._decoders = {name: _Decoder("backslashreplace") for name in ("stdout", "stderr")}

    def add(self, data: bytes, is_last: bool = False) -> None:
        self.size += len(data)
        data, self._rest = self._rest + data, b""
        if not is_last and (begun := _OPEN_FRAME.search(data, data.rfind(FRAME_END) + 1)):
            data, self._rest = data[:begun.start()], data[begun.start():]
        if data and self._job:
            self._job.context.copy().run(self._show, data)
        elif data:
            self._show(data)

    def _show(self, data: bytes) -> None:
        progress = self._job and self._job.progress
        with progress.hidden() if progress else contextlib.nullcontext():
            stdout: list[bytes] = []
            parts = _FRAME.split(data)  # stderr, and then a frame's kind, its content and stderr
            self._print("stderr", parts[0])
            for kind, content, stderr in zip(parts[1::3], parts[2::3], parts[3::3]):
                if is_stdout := kind in (Frame.STDOUT, Frame.STDOUT_END):
                    stdout.append(content if kind == Frame.STDOUT else FRAME_END)
                if stderr or not is_stdout:
                    self._print("stdout", b"".join(stdout))
                    stdout.clear()
                    with contextlib.suppress(Exception):  # a child process has cut the frame
                        self._on_frame(kind, content)
                    self._print("stderr", stderr)
            self._print("stdout", b"".join(stdout))

    def _on_frame(self, kind: bytes, content: bytes) -> None:
        content = content.rpartition(HIDE_BEGIN)[2].removesuffix(HIDE_END)
        if kind == Frame.LOG:
            _log(*json.loads(content))
        elif kind == Frame.STALL:
            self.stall = Stall(*pickle.loads(base64.b64decode(content)))
        elif kind == Frame.ANSWER:
            self.answer = base64.b64decode(content)
        elif kind in (Frame.INITIALIZING, Frame.INITIALIZED):
            self.is_initializing = kind == Frame.INITIALIZING

    def _print(self, name: str, data: bytes) -> None:
        if data and (stream := getattr(sys, name)):
            text = self._decoders[name].decode(data)
            with contextlib.suppress(OSError, ValueError):  # a closed stream fails no call
                encoding = getattr(stream, "encoding", None) or "utf-8"
                stream.write(text.encode(encoding, "backslashreplace").decode(encoding))
                stream.flush()


def _log(fields: dict[str, Any], served: list[str]) -> None:
    """`served` has the targets to which handlers of the call have written the record already."""
    record = logging.makeLogRecord(fields)
    logger = logging.getLogger(record.name)
    if not logger.isEnabledFor(record.levelno):
        return
    if not served:
        return logger.handle(record)
    for handler in handlers_of(logger):
        if record.levelno >= handler.level and target_of(handler) not in served:
            handler.handle(record)
