"""Refuses a map whose iterator changes the environment, which the calls could not follow."""
from __future__ import annotations

import itertools
import os
import re
import sys
from typing import Any, Iterator

from ._errors import Error
from ._sources import program_texts

_WATCHED_ITEMS = 32  # A check of each later item would slow a map of quick calls.


class IteratorWatch:
    """Notices if the iterator of a map changes a variable from now on."""

    def __init__(self) -> None:
        self._present = getattr(os.environ, "_data")
        self._before, self._module_count = dict(self._present), len(sys.modules)

    def each(self, items: Iterator[Any], first: int) -> Iterator[Any]:
        """Checks after each of the map's first items. `first` is the next index."""
        def check(item: Any) -> Any:
            self.check()
            return item
        if first >= _WATCHED_ITEMS:
            return items
        return itertools.chain(map(check, itertools.islice(items, _WATCHED_ITEMS - first)), items)

    def check(self) -> None:
        if self._present == self._before:
            return
        names = {os.fsencode(name) for name, _ in self._present.items() ^ self._before.items()}
        if len(sys.modules) != self._module_count:  # The import of a library may set its own.
            names &= set(re.findall(rb"\w+", b" ".join(program_texts(list(sys.modules)))))
        if names:
            raise Error(f"the environment variable {os.fsdecode(min(names))} has changed while a "
                        "map read its items, so a call would get another value than in a loop. "
                        "Set it before the map, or pass the value as an argument")
        self._before, self._module_count = dict(self._present), len(sys.modules)
