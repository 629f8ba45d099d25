"""Finds the job for the function of a call, so that the calls of one function share packs."""
from __future__ import annotations

import operator
from typing import Any

from cloudpickle import list_registry_pickle_by_value as by_value_modules

from .._progress import Progress
from .captures import captures_of, kind_of
from .dependents import check_parents
from .messages import Style
from .receivers import Futures
from .schedule import Job, Receiver
from .values.modules import home_of
from .values.snapshots import Found, Freezer

_KINDS_MAX = 256
_FUNCTION_FILE_BYTES_MIN = 24 << 10  # a file travels once, and a pickle with each pack


class Jobs:
    """`progress` is that of the calls of submit()."""

    def __init__(self, freezer: Freezer, progress: Progress | None) -> None:
        self._freezer = freezer
        self._progress = progress
        self._last: dict[Any, tuple[list[Any], Job]] = {}  # by kind, with its function's captures
        self._named: tuple[Any, Job | None] = None, None  # the last function that travels by name

    def for_map(self, function: Any, style: Style, receiver: Receiver,
                progress: Progress | None) -> Job:
        is_constant, found = captures_of(function)[1], Found(is_data=True)
        snapshot = self._freezer.freeze(function, found, _FUNCTION_FILE_BYTES_MIN)
        check_parents(found.futures.values())
        return Job(snapshot, found, style, kind_of(function), receiver, progress, is_constant)

    def for_submit(self, function: Any) -> Job:
        """Most functions travel with the arguments of each call, in a job for their whole kind.

        A function without a state gets a job of its own when it comes for the second time in a row.
        """
        last, job = self._named
        if job and function is last and home_of(function) and not by_value_modules():
            return job
        kind, (captures, is_constant) = kind_of(function), captures_of(function)
        known, job = self._last.get(kind) or ([], None)
        if job and is_constant and len(known) == len(captures) and all(
                map(operator.is_, known, captures)):
            if job.function:
                if home_of(function):
                    self._named = function, job
                return job
            job = self.for_map(function, Style.KEYWORDS, Futures(), self._progress)
        elif not job or job.function:
            job = Job(None, Found(), Style.WHOLE, kind, Futures(), self._progress)
        if len(self._last) >= _KINDS_MAX:
            self._last.clear()
        self._last[kind] = captures if is_constant else [], job
        return job
