"""Notices a file that a call writes into the sent copy of a project, where it would get lost."""
from __future__ import annotations

import os
import time

from ..values.modules import Budget, stamp_of
from ..values.sent_project import ORIGIN_VARIABLE

_JOBS_MAX = 32  # the first pack of each gets a check, whatever the budget allows


class LostFiles:
    def __init__(self, host_keeps_files: bool) -> None:
        may_lose = ORIGIN_VARIABLE in os.environ and not host_keeps_files
        self._folder = may_lose and os.environ.get("FANMILL_FILES") or ""
        self._first = self._stamps() if self._folder else {}
        self._budget = Budget()
        self._jobs: set[int] = set()

    def take(self, job: int, seconds: float) -> str:
        """Returns the name of the first such file once. `seconds` is the time of the last calls."""
        if self._folder and (
                self._is_new(job) or self._budget.allows(time.monotonic(), seconds)):
            with self._budget:
                if written := self._stamps().items() - self._first.items():
                    name, self._folder = os.path.relpath(min(written)[0], self._folder), ""
                    return name
        return ""

    def _is_new(self, job: int) -> bool:
        if (count := len(self._jobs)) < _JOBS_MAX:
            self._jobs.add(job)
        return len(self._jobs) > count

    def _stamps(self) -> dict[str, object]:
        """Leaves out hidden folders and Python's caches."""
        stamps = {}
        for folder, folders, names in os.walk(self._folder):
            folders[:] = [name for name in folders if name[0] != "." and name != "__pycache__"]
            for path in (f"{folder}/{name}" for name in names):
                stamps[path] = stamp_of(path)
        return stamps
