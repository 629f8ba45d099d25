"""Keeps a batch for each set of options of an Executor's calls, and for their variables."""
from __future__ import annotations

import contextlib
import os
import threading
from typing import Any, Iterator

from .._errors import Error
from .home import Home
from .places import count_private_slots
from .pump import Pump
from .values.blobs import Blob

_SHAPES_MAX = 32


class Shapes:
    """`first` runs the calls that have the executor's own options."""

    def __init__(self, home: Home, first: Pump, options: dict[str, Any]) -> None:
        self._home = home
        self._first = first
        self._first_key = _key_of(options)
        self._lock = threading.RLock()  # The callback of a future may submit a call.
        self._pumps: dict[str, Pump] = {}  # the one that was used last comes last

    def pump_for(self, options: dict[str, Any]) -> Pump:
        """Raises Error if a private cluster cannot run such calls."""
        if (key := _key_of(options)) == self._first_key:
            return self._first
        with self._lock:
            pump = self._pumps.pop(key) if key in self._pumps else self._open(options)
            self._pumps[key] = pump
        return pump

    @contextlib.contextmanager
    def successor(self, pump: Pump, change: Blob | None) -> Iterator[Pump]:
        """Yields the pump with the same options whose batch has this change of the environment.

        The variables of an open batch are fixed, so a further change needs a further batch.
        """
        with self._lock:
            pump.backlog.check_open()
            if pump.successor and pump.successor.backlog.is_closing:  # Its batch has failed.
                pump.successor = None
            last = pump.successor or pump
            if change and not last.changes.take(change):
                pump.successor = Pump(self._home, pump.options, self._first,
                                      last.changes.successor(change), last)
                pump.successor.start()
                self._add(pump.successor)
                if last is not pump:
                    last.close()
            yield pump.successor or pump

    def _open(self, options: dict[str, Any]) -> Pump:
        first = self._first
        first.backlog.check_open()
        if len(self._pumps) >= _SHAPES_MAX:
            self._close_idle()
        pump = Pump(self._home, self._fitted(options), first)
        pump.open()
        self._add(pump)
        return pump

    def _add(self, pump: Pump) -> None:
        first = self._first
        first.others = [*(each for each in first.others if not each.ended.is_set()), pump]
        if first.backlog.is_closing:
            pump.close()

    def _close_idle(self) -> None:
        for key, pump in self._pumps.items():
            if pump.backlog.is_idle() and (last := pump.successor or pump).backlog.is_idle():
                last.close()
                return self._pumps.pop(key).close()
        raise Error(f"calls with {_SHAPES_MAX} different options are unfinished, which is the "
                    "limit. Round the needs, such as memory, to fewer values")

    def _fitted(self, options: dict[str, Any]) -> dict[str, Any]:
        """A call that needs more CPUs than a private cluster has slots takes all of them."""
        cpus = options.get("cpus") or 1
        if not self._home.is_private or not 1 < cpus <= len(os.sched_getaffinity(0)):
            return options
        with contextlib.closing(self._home.connect()) as cluster:
            slots = count_private_slots(cluster._connection)
        return options if cpus <= slots else {
            **options, "cpus": slots, "threads": options.get("threads") or cpus}


def _key_of(options: dict[str, Any]) -> str:
    return repr(sorted(options.items()))
