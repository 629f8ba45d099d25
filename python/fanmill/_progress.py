"""A progress bar on stderr, for a terminal or a notebook. It uses tqdm if that is installed."""
from __future__ import annotations

import contextlib
import sys
import threading
import time
from typing import Any, Generator, Sized

_DRAW_EVERY_S = 0.1
_SINGLE_CALL_S = 0.5  # a loop that waits for each quick call would print a line for each
_WIDTH = 24


class Progress:
    """Shows one bar for each period in which calls are unfinished. Any thread may use it."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._lock = threading.RLock()
        self._holds = 0
        self._bar: Any = None
        self._total = self._done = self._failed = 0
        self._begun = self._drawn = 0.0

    def hold(self) -> None:
        """Keeps the bar open until release(), because more calls will follow."""
        with self._lock:
            self._holds += 1

    def release(self) -> None:
        with self._lock:
            self._holds -= 1
            self.add()

    def add(self, total: int = 0, done: int = 0, failed: int = 0) -> None:
        """Adds to the counts. `done` includes `failed`."""
        with self._lock, contextlib.suppress(OSError, ValueError):  # stderr may be closed
            now = time.monotonic()
            if not self._total:
                self._begun = now
            self._total += total
            self._done += done
            self._failed += failed
            is_over = self._done >= self._total and not self._holds
            is_worth_it = self._total > 1 or now > self._begun + _SINGLE_CALL_S or self._bar
            if is_worth_it and (is_over or now > self._drawn + _DRAW_EVERY_S):
                self._drawn = now
                self._draw(is_over)
            if is_over:
                self._bar, self._drawn = None, 0.0
                self._total = self._done = self._failed = 0

    def _draw(self, is_over: bool) -> None:
        if self._bar is None:
            self._bar = _make_bar(self._name, self._total)
        self._bar.total, self._bar.n = self._total, self._done
        self._bar.postfix = f"{self._failed} failed" if self._failed else ""
        if is_over:
            self._bar.close()
        else:
            self._bar.refresh()


def with_bar(values: Generator[Any, None, None], items: object) -> Generator[Any, None, None]:
    """Counts the values that pass. The total grows with them if the items have no length."""
    progress, left = Progress(""), len(items) if isinstance(items, Sized) else 0
    progress.hold()
    progress.add(total=left)
    try:
        with contextlib.closing(values):
            for value in values:
                progress.add(total=not left, done=1)
                left = max(0, left - 1)
                yield value
    finally:
        progress.add(total=-left)
        progress.release()


class _PlainBar:
    """The part of tqdm's interface that Progress uses."""

    def __init__(self, name: str) -> None:
        self.total = self.n = 0
        self.postfix = ""
        self._name = f"{name}: " if name else ""
        self._begun = time.monotonic()
        self._length = 0

    def refresh(self, end: str = "") -> None:
        share = self.n / max(1, self.total)
        elapsed = time.monotonic() - self._begun
        left = f"{elapsed * (1 - share) / share:.0f} s left" if 0 < share < 1 else ""
        facts = filter(None, [f"{self.n}/{self.total}", f"{elapsed:.0f} s", left, self.postfix])
        line = f"{self._name}[{'#' * int(share * _WIDTH):<{_WIDTH}}] {', '.join(facts)}"
        print(f"\r{line:<{self._length}}", end=end, file=sys.stderr, flush=True)
        self._length = len(line)

    def close(self) -> None:
        self.refresh("\n")


def _make_bar(name: str, total: int) -> Any:
    try:
        from tqdm import tqdm  # type: ignore[import, unused-ignore]
    except ImportError:
        return _PlainBar(name)
    return tqdm(desc=name, total=total, unit="call")  # as text, so a notebook needs no widgets
