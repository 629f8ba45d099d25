"""Reports a slow call in a pack, so that the other calls of the pack do not wait for it."""
from __future__ import annotations

import pickle
import threading
import time

from ..messages import INLINE_BYTES_MAX, Answer, Frame, Stall
from .printing import Printer

_LOOK_S = 0.1


class StallWatch:
    """Its thread starts with the first pack of several calls."""

    def __init__(self, printer: Printer) -> None:
        self._printer = printer
        self._lock = threading.Lock()
        self._is_wanted = threading.Event()
        self._has_thread = False
        self._watched: tuple[Answer, float] | None = None

    def begin(self, answer: Answer, stop: float) -> None:
        """The runner starts no call after `stop`."""
        self._watched = answer, stop
        if not self._is_wanted.is_set():
            self._is_wanted.set()
        if not self._has_thread:
            self._has_thread = True
            threading.Thread(target=self._run, name="fanmill-stalls", daemon=True).start()

    def end(self) -> None:
        with self._lock:  # a report must not become the output of the next task
            self._watched = None

    def _run(self) -> None:
        while self._is_wanted.wait():
            time.sleep(_LOOK_S)
            with self._lock:
                self._is_wanted.clear()
                if watched := self._watched:
                    self._is_wanted.set()
                    if time.monotonic() > watched[1] + _LOOK_S:
                        self._watched = None
                        self._report(watched[0])

    def _report(self, answer: Answer) -> None:
        values = answer.values[:]
        at = len(values)
        before = Answer(values, [each for each in answer.snapshots[:] if each < at],
                        {each: error for each, error in answer.errors.copy().items() if each < at})
        data = pickle.dumps(tuple(Stall(at, tuple(before))), 5)
        if len(data) > INLINE_BYTES_MAX:
            data = pickle.dumps(tuple(Stall(at, None)))
        self._printer.send_hidden(Frame.STALL, data)
