"""Finds the job for the function of a call, so that the calls of one function share packs."""
from __future__ import annotations

import operator
from typing import Any

from .._progress import Progress
from .captures import captures_of, kind_of
from .messages import Style
from .receivers import Futures
from .schedule import Job, Receiver
from .snapshots import Freezer
from .versions import versions_of

_KINDS_MAX = 256


class Jobs:
    """`progress` is that of the calls of submit()."""

    def __init__(self, freezer: Freezer, progress: Progress | None) -> None:
        self._freezer = freezer
        self._progress = progress
        self._last: dict[Any, tuple[list[Any], Job]] = {}  # by kind, with its function's captures

    def for_map(self, function: Any, style: Style, receiver: Receiver,
                progress: Progress | None) -> Job:
        versions = versions_of(captures_of(function)[0])
        return Job(self._freezer.freeze(function), versions, style, kind_of(function), receiver,
                   progress)

    def for_submit(self, function: Any) -> Job:
        """Most functions travel with the arguments of each call, in a job for their whole kind.

        A function without a state gets a job of its own when it comes for the second time in a row.
        """
        kind, (captures, is_constant) = kind_of(function), captures_of(function)
        known, job = self._last.get(kind) or ([], None)
        if job and is_constant and len(known) == len(captures) and all(
                map(operator.is_, known, captures)):
            if job.function:
                return job
            job = self.for_map(function, Style.KEYWORDS, Futures(), self._progress)
        else:
            versions = versions_of(captures)
            if not job or job.function or job.versions != versions:
                job = Job(None, versions, Style.WHOLE, kind, Futures(), self._progress)
        if len(self._last) >= _KINDS_MAX:
            self._last.clear()
        self._last[kind] = captures if is_constant else [], job
        return job
