"""Notices a change of the files that an Executor has sent once, at its start."""
from __future__ import annotations

import contextlib
import os
import sys
import zlib
from typing import Any, Iterable

from .._errors import Error
from .values.modules import is_users, stamp_of

# A project has such files beside its inputs, and they change during each run.
_OUTPUTS = (".log", ".out", ".err", ".ipynb", ".tmp", ".swp", "~")
_COMPARED_BYTES_MAX = 64 << 20  # Any further file counts as changed when it has a new time.


class SentFiles:
    """`paths` are files and folders."""

    def __init__(self, paths: Iterable[str]) -> None:
        own = set()  # the files of stdout and stderr
        for descriptor in 1, 2:
            with contextlib.suppress(OSError):
                own.add(os.path.realpath(f"/proc/self/fd/{descriptor}"))
        self._stamps: dict[str, Any] = {path: stamp_of(path) for path in paths if path not in own}
        self._checksums: dict[str, int | None] = {}
        room = _COMPARED_BYTES_MAX
        for path, stamp in self._stamps.items():
            if type(stamp) is tuple and stamp[1] <= room:
                room -= stamp[1]
                self._checksums[path] = _checksum_of(path)

    def check(self) -> None:
        for path, first in self._stamps.items():
            if (stamp := stamp_of(path)) != first:
                if self._matters(path, first, stamp):
                    raise Error(f"{path} has changed since the executor sent it, so the calls "
                                "would get its earlier version. Make a new Executor to send it "
                                "again. If the calls do not need it, name it in .fanmillignore")
                self._stamps[path] = first | stamp if type(first) is type(stamp) is set else stamp

    def _matters(self, path: str, first: Any, stamp: Any) -> bool:
        if isinstance(first, set) and isinstance(stamp, set):
            # A call that opens a new file fails by itself, but one that lists its kind misses it.
            kinds = {os.path.splitext(name)[1] for name in first} - {".py", *_OUTPUTS}
            return any(os.path.splitext(name)[1] in kinds and name[0] != "."
                       for name in stamp - first)
        if path.endswith(_OUTPUTS) and os.path.dirname(path) in self._stamps:
            return False
        # The program keeps its version of an imported module, and the tools compare that.
        return self._checksums.get(path, -1) != _checksum_of(path) and not any(
            is_users(each) and os.path.realpath(str(each.__file__)) == os.path.realpath(path)
            for each in list(sys.modules.values()))


def _checksum_of(path: str) -> int | None:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return zlib.crc32(file.read(_COMPARED_BYTES_MAX + 1))
    return None
