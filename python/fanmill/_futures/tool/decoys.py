"""A temporary folder that shows whether any process has looked for one of some names.

Each name is a hard link of one broken symbolic link, whose time of access changes when the kernel
follows or reads it. A mere list of the folder does not count, because each Python child reads one
for its imports. A search such as `find` also enters the hidden folder with the original link.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
from typing import Iterable

_HIDDEN = ".fanmill-decoys"
_TARGET = "/dev/null/not-shared"  # No process can create this file.
_PLACES = (None, "/dev/shm", None)  # The usual one may be mounted with noatime.


class Decoys:
    def __init__(self) -> None:
        self._names: set[str] = set()
        for count, place in enumerate(_PLACES, 1):
            with contextlib.suppress(*[OSError] * (count < len(_PLACES))):
                self.path = os.path.realpath(tempfile.mkdtemp(prefix="fanmill-calls-", dir=place))
                self._hidden, self._link = f"{self.path}/{_HIDDEN}", f"{self.path}/{_HIDDEN}/link"
                self.reset()
                os.access(self._link, os.F_OK)
                if self.were_used() or count == len(_PLACES):
                    break
                self.delete()
        self.reset()

    def __contains__(self, name: str) -> bool:
        return name in self._names

    def offer(self, names: Iterable[str]) -> None:
        old, self._names = self._names, set(names)
        try:
            for name in old - self._names:
                os.remove(f"{self.path}/{name}")
            self._add(self._names - old)
        except OSError:
            self.reset()

    def were_used(self) -> bool:
        try:
            link = os.lstat(self._link)
            return bool(link.st_atime or link.st_nlink != self._link_count
                        or os.lstat(self._hidden).st_atime)
        except FileNotFoundError:  # a cleaner of old temporary folders was here
            self.reset()
            return False

    def others(self) -> list[str]:
        """Returns the names of the further entries. REQUIRES: were_used() has just run."""
        if not os.lstat(self.path).st_mtime:
            return []
        os.utime(self.path, (0, 0))
        return sorted(set(os.listdir(self.path)) - self._names - {_HIDDEN})

    def reset(self) -> None:
        """Also deletes all further entries."""
        if not os.path.isdir(self.path):
            os.makedirs(self.path, 0o700)
            os.chdir(self.path)
        for entry in list(os.scandir(self.path)):
            shutil.rmtree(entry) if entry.is_dir(follow_symlinks=False) else os.remove(entry)
        os.mkdir(self._hidden)
        os.symlink(_TARGET, self._link)
        for path in self._link, self._hidden:
            os.utime(path, (0, 0), follow_symlinks=False)
        self._add(self._names)

    def delete(self) -> None:
        shutil.rmtree(self.path, ignore_errors=True)

    def _add(self, names: set[str]) -> None:
        for name in names:
            with contextlib.suppress(OSError):  # The name of another system may be too long.
                os.link(self._link, f"{self.path}/{name}", follow_symlinks=False)
        self._link_count = os.lstat(self._link).st_nlink
