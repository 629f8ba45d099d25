"""Lists the program's directory for the hosts that do not share it (tool/stand_in_folder.py)."""
from __future__ import annotations

import contextlib
import itertools
import os
import time
import zlib
from typing import Any, Callable, Union

from .values.blobs import Blob, BlobFolder

Entries = Union[bytes, Blob]  # A tool gets the name of the blob.

_NAMES_MAX = 50_000  # ext4 allows 65,000 links of one file
_QUICK_NAMES = 100  # A longer list is read again only after a change.
_INLINE_BYTES_MAX = 2048  # Each pack has these bytes.
_TICK_S = 2.0  # Two changes of a folder within this time may leave the same time.


class Lister:
    def __init__(self, folder: BlobFolder) -> None:
        self._folder = folder
        self._stamp: object = None
        self._last: tuple[set[str], Entries] = set(), b""

    def entries_of(self, directory: str) -> Entries:
        """Returns equal values for equal names."""
        with contextlib.suppress(OSError):
            stamp = _stamp_of(directory) if len(self._last[0]) > _QUICK_NAMES else None
            if not stamp or stamp != self._stamp:
                with os.scandir(directory) as found:
                    names = {each.name for each in itertools.islice(found, _NAMES_MAX)}
                names.discard("__pycache__")
                if names != self._last[0]:
                    data = zlib.compress(os.fsencode("/".join(sorted(names))), 1)
                    is_large = len(data) > _INLINE_BYTES_MAX
                    self._last = names, self._folder.add(data) if is_large else data
                self._stamp = stamp
            return self._last[1]
        return b""


def _stamp_of(directory: str) -> object:
    """Returns None if a further change might leave the same stamp."""
    status = os.stat(directory)
    is_settled = time.time() > status.st_ctime + _TICK_S
    return (directory, status.st_ino, status.st_ctime_ns) if is_settled else None


def names_in(entries: Entries, read: Callable[[str], Any]) -> list[str]:
    data = entries if isinstance(entries, bytes) else read(str(entries))
    return [*filter(None, os.fsdecode(data and zlib.decompress(data)).split("/"))]
