"""Sends the prints and the log records of the calls to the client."""
from __future__ import annotations

import base64
import contextlib
import io
import json
import logging
import os
import sys
from typing import Any

from ..._errors import printable
from ..messages import FRAME_BEGIN, FRAME_END, HIDE_BEGIN, HIDE_END, Frame

_FRAME_BYTES_MAX = 4000  # a pipe does not mix such a write with those of other processes


class Printer:
    """Replaces stdout. While the worker would not pass output on, it waits here for the answer."""

    def __init__(self, is_private: bool) -> None:
        self.is_live = False
        self._can_be_live = "FANMILL_TOOL_OUTPUT" in os.environ
        self._waiting = bytearray()
        self._streams = [_text(_Stream(self, 1))]
        sys.stdout = self._streams[0]
        if not (self._can_be_live or is_private):
            self._streams.append(_text(_Stream(self, 2)))
            sys.stderr = self._streams[1]
        os.register_at_fork(after_in_child=self._on_fork)
        _forward_records(self)

    def begin_tasks(self) -> None:
        if self._can_be_live and not self.is_live:
            self.is_live = True
            self.write(self.take())

    def end_tasks(self) -> None:
        self.is_live = False
        sys.stdout, sys.stderr = sys.__stdout__, sys.__stderr__

    def take(self) -> bytes:
        """Flushes the streams. Returns the output that the answer has to carry."""
        for stream in *self._streams, sys.__stderr__:
            try:
                if stream:
                    stream.flush()
            except (OSError, ValueError):  # a call has closed or detached the stream
                pass
        data = bytes(self._waiting)
        del self._waiting[:len(data)]
        return data

    def send(self, frame: Frame, content: bytes = b"") -> None:
        self.write(FRAME_BEGIN + frame.value + content + FRAME_END)

    def send_hidden(self, frame: Frame, content: bytes) -> None:
        self.send(frame, HIDE_BEGIN + base64.b64encode(content) + HIDE_END)

    def write(self, data: bytes) -> None:
        if not self.is_live:
            self._waiting += data
            return
        rest = memoryview(data)
        while rest:
            rest = rest[os.write(2, rest):]

    def _on_fork(self) -> None:
        if not self.is_live:
            self.end_tasks()


class _Stream(io.RawIOBase):
    """Child processes still get the file descriptor."""

    def __init__(self, printer: Printer, descriptor: int) -> None:
        self._printer = printer
        self._descriptor = descriptor

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._descriptor

    def close(self) -> None:
        """Does nothing, because later calls need the stream."""

    def write(self, data: Any) -> int:
        part = bytes(data[:_FRAME_BYTES_MAX])
        if self._descriptor == 2:
            self._printer.write(part)
            return len(part)
        text, end, _ = part.partition(FRAME_END)
        self._printer.send(Frame.STDOUT, text)
        if end:
            self._printer.send(Frame.STDOUT_END)
        return len(text) + len(end)


def _text(stream: _Stream) -> io.TextIOWrapper:
    return io.TextIOWrapper(io.BufferedWriter(stream), "utf-8", "backslashreplace",
                            line_buffering=True)


def handlers_of(logger: logging.Logger | None) -> list[logging.Handler]:
    """Returns the handlers that get the records of a logger."""
    handlers = []
    while logger:
        handlers += [each for each in logger.handlers if type(each) is not logging.NullHandler]
        logger = logger.parent if logger.propagate else None
    return handlers


def target_of(handler: logging.Handler) -> str:
    """Returns a text that is equal for two handlers that write to the same place."""
    file = getattr(handler, "baseFilename", None)
    return f"{os.uname().nodename}:{file}" if file else type(handler).__name__


def _forward_records(printer: Printer) -> None:
    """Adds no handler, because basicConfig() in a call would then do nothing."""
    def call_handlers(logger: logging.Logger, record: logging.LogRecord) -> None:
        own = handlers_of(logger)
        if own or sys.stdout is sys.__stdout__:
            call_own_handlers(logger, record)
        if sys.stdout is not sys.__stdout__:
            with contextlib.suppress(OSError):
                printer.send(Frame.LOG, _encode(record, own))

    def basic_config(**options: Any) -> None:
        if options:  # logging.info() calls this without options, to print the record here
            configure(**options)

    call_own_handlers, configure = logging.Logger.callHandlers, logging.basicConfig
    setattr(logging.Logger, "callHandlers", call_handlers)
    setattr(logging, "basicConfig", basic_config)


def _encode(record: logging.LogRecord, handled_by: list[logging.Handler]) -> bytes:
    try:
        message = record.getMessage()
    except Exception as error:  # logging raises no error for a wrong format
        message = f"{record.msg!r} % {record.args!r}: {error}"
    fields = {name: value if isinstance(value, (str, int, float, type(None))) else str(value)
              for name, value in vars(record).items() if name not in ("args", "exc_info")}
    fields["msg"] = message
    if record.exc_info and not record.exc_text:
        fields["exc_text"] = logging.Formatter().formatException(record.exc_info)
    targets = [target_of(each) for each in handled_by if record.levelno >= each.level]
    line = printable(f"{record.levelname}:{record.name}:{message}\n")
    return line.encode() + HIDE_BEGIN + json.dumps([fields, targets]).encode() + HIDE_END
