"""A progress bar on stderr, for a terminal or a notebook. It uses tqdm if that is installed."""
from __future__ import annotations

import contextlib
import contextvars
import importlib
import os
import sys
import threading
import time
from typing import Any, Callable, Generator, Iterator, Sized

_DRAW_EVERY_S = 0.1
_SINGLE_CALL_S = 0.5  # a loop that waits for each quick call would print a line for each
_TICK_S = 0.5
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
        self._is_ticking = False
        self._context = contextvars.copy_context()  # a notebook finds the caller's cell there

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
        # Perhaps stderr is closed, or the interpreter exits and starts no more threads.
        with self._lock, contextlib.suppress(OSError, ValueError, RuntimeError):
            now = time.monotonic()
            if not self._total:
                self._begun = now
            if total > 0:
                self._context = contextvars.copy_context()
            self._total += total
            self._done += done
            self._failed += failed
            is_over = self._done >= self._total and not self._holds
            is_worth_it = self._total > 1 or now > self._begun + _SINGLE_CALL_S
            if (is_worth_it or self._bar is not None) and (
                    is_over or now > self._drawn + _DRAW_EVERY_S):
                self._drawn = now
                self._draw(is_over)
            if is_over:
                self._bar, self._drawn = None, 0.0
                self._total = self._done = self._failed = 0
            elif self._done < self._total and not self._is_ticking:
                threading.Thread(target=self._tick, name="fanmill-progress", daemon=True).start()
                self._is_ticking = True

    @contextlib.contextmanager
    def hidden(self) -> Iterator[None]:
        """Clears the bar's line for other text. The next change or tick draws the bar again."""
        with self._lock:
            if self._bar is not None and self._drawn:
                self._drawn = 0.0
                with contextlib.suppress(OSError, ValueError):
                    self._bar.clear()
            yield

    def _tick(self) -> None:
        """Keeps the counts and the time current while no call ends."""
        while True:
            time.sleep(_TICK_S)
            with self._lock:
                if self._done >= self._total:
                    self._is_ticking = False
                    return
                self._context.copy().run(self.add)

    def _draw(self, is_over: bool) -> None:
        if self._bar is None:
            self._bar = _make_bar(self._name, self._total)
            self._bar.start_t = self._bar.last_print_t = time.time() - (self._drawn - self._begun)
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


@contextlib.contextmanager
def upload_bar(name: str, size: int) -> Iterator[Callable[[int], None]]:
    """Gives a function that takes the bytes that are left. Only a slow upload shows the bar."""
    bar, due = _PlainBar(f"{name} (MB)"), time.monotonic() + _TICK_S
    bar.total, bar.start_t = size // 1_000_000, time.time()

    def show(left: int) -> None:
        nonlocal due
        if time.monotonic() > due and os.isatty(2):
            bar.n, due = max(1, (size - left) // 1_000_000), time.monotonic() + _DRAW_EVERY_S
            bar.refresh()
    try:
        yield show
    finally:
        if bar.n:
            bar.clear()


class _PlainBar:
    """The part of tqdm's interface that Progress uses."""

    def __init__(self, name: str) -> None:
        self.total = self.n = 0
        self.postfix = ""
        self.start_t = 0.0
        self._name = f"{name}: " if name else ""
        self._length = 0

    def refresh(self, end: str = "") -> None:
        share = self.n / max(1, self.total)
        elapsed = time.time() - self.start_t
        left = f"{elapsed * (1 - share) / share:.0f} s left" if 0 < share < 1 else ""
        facts = filter(None, [f"{self.n}/{self.total}", f"{elapsed:.0f} s", left, self.postfix])
        line = f"{self._name}[{'#' * int(share * _WIDTH):<{_WIDTH}}] {', '.join(facts)}"
        print(f"\r{line:<{self._length}}", end=end, file=sys.stderr, flush=True)
        self._length = len(line)

    def clear(self) -> None:
        print(f"\r{' ' * self._length}\r", end="", file=sys.stderr, flush=True)

    def close(self) -> None:
        self.refresh("\n")


def _make_bar(name: str, total: int) -> Any:
    try:
        tqdm = importlib.import_module("tqdm").tqdm
    except ImportError:
        return _PlainBar(name)
    return tqdm(desc=name, total=total, unit="call")  # as text, so a notebook needs no widgets
