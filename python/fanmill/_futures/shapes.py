"""Keeps a batch for each set of options that the calls of an Executor ask for."""
from __future__ import annotations

import contextlib
import os
import threading
from typing import Any

from .._errors import Error
from .home import Home
from .places import count_private_slots
from .pump import Pump

_SHAPES_MAX = 32


class Shapes:
    """`first` runs the calls that have the executor's own options."""

    def __init__(self, home: Home, first: Pump, options: dict[str, Any]) -> None:
        self._home = home
        self._first = first
        self._first_key = _key_of(options)
        self._lock = threading.Lock()
        self._pumps: dict[str, Pump] = {}  # the one that was used last comes last

    def pump_for(self, options: dict[str, Any]) -> Pump:
        """Raises Error if a private cluster cannot run such calls."""
        if (key := _key_of(options)) == self._first_key:
            return self._first
        with self._lock:
            pump = self._pumps.pop(key) if key in self._pumps else self._open(options)
            self._pumps[key] = pump
        return pump

    def _open(self, options: dict[str, Any]) -> Pump:
        first = self._first
        first.backlog.check_open()
        if len(self._pumps) >= _SHAPES_MAX:
            self._close_idle()
        pump = Pump(self._home, self._fitted(options), first)
        pump.open()
        first.others = [*(each for each in first.others if not each.ended.is_set()), pump]
        if first.backlog.is_closing:
            pump.close()
        return pump

    def _close_idle(self) -> None:
        for key, pump in self._pumps.items():
            if pump.backlog.is_idle():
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
