"""Continues the work of a thread while that thread is in code of the program, which may block."""
from __future__ import annotations

import contextlib
import threading
import time
from typing import Callable, Iterator

_STEP_EVERY_S = 0.002


@contextlib.contextmanager
def stand_in(step: Callable[[], bool]) -> Iterator[None]:
    """During the block, another thread calls `step` until that returns False."""
    has_returned, turn = threading.Event(), threading.Lock()
    errors: list[Exception] = []

    def run() -> None:
        while not has_returned.wait(_STEP_EVERY_S):
            with turn:
                try:
                    if has_returned.is_set() or not step():
                        return
                except Exception as error:
                    return errors.append(error)

    def take_over() -> None:
        has_returned.set()
        with turn:
            pass

    try:
        try:
            threading.Thread(target=run, name="fanmill-upload", daemon=True).start()
        except RuntimeError:  # an interpreter that exits starts no thread
            while step():
                time.sleep(_STEP_EVERY_S)
        yield
        take_over()
    finally:
        take_over()  # Ctrl-C may have interrupted the first call
    if errors:
        raise errors.pop()
