"""Brings the calls the environment variables that change after the start of their executor.

A *change* has all differences from that start. Journals and backups keep the packs, so a pack has
only its name. The tools of a private cluster read it from the executor's folder. Any other tool
finds it among the variables of its batch, which the cluster stores like secrets.
"""
from __future__ import annotations

import base64
import os
import pickle
import threading
import time
from typing import Iterable

from .values import blobs
from .values.blobs import Blob, BlobFolder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .._environment import Environment

_PREFIX = "_FANMILL_CHANGE_"  # A worker would drop a name that starts with FANMILL_.
_PART_BYTES = 120 << 10  # Linux allows 128 KiB in a variable.
_TABLE_BYTES_MAX = 64 << 10
_NAME_BYTES = 40


class ClientChanges:
    """The calls take none of the names `own` from the program."""

    def __init__(self, variables: Environment, own: Iterable[str], folder: BlobFolder) -> None:
        self._variables, self._folder = variables, folder
        self._own = set(map(os.fsencode, own))
        self._first = {os.fsencode(name): os.fsencode(value)
                       for name, value in dict(getattr(os.environ, "_data")).items()}

    def present(self) -> Blob | None:
        """Equal changes give the same blob, so that their calls can share a pack."""
        sent, present = self._variables.values, self._variables.read()
        if not (names := {name for name, _ in sent.items() ^ present.items()} - self._own):
            return None
        # With a ticket, new code may name an unchanged variable. A host's value wins then.
        return self._folder.add(pickle.dumps([
            (name, present.get(name), present.get(name) == self._first.get(name))
            for name in sorted(names)]))


class ChangeTable:
    """The changes that one batch has. It takes further ones until that batch opens."""

    def __init__(self, changes: Iterable[Blob] = ()) -> None:
        self._changes = dict.fromkeys(changes)
        self._size = sum(map(_size_of, self._changes))
        self._is_open = True
        self._lock = threading.Lock()

    def take(self, change: Blob) -> bool:
        """Returns True if the batch has the change."""
        with self._lock:
            if self._is_open and change not in self._changes and (
                    self._size + _size_of(change) <= _TABLE_BYTES_MAX):
                self._changes[change] = None
                self._size += _size_of(change)
            return change in self._changes

    def successor(self, change: Blob) -> ChangeTable:
        """It keeps the latest changes, because a program often returns to one."""
        kept, size = [change], _size_of(change)
        for each in reversed(self._changes):
            if (size := size + _size_of(each)) > _TABLE_BYTES_MAX // 8:
                break
            kept.append(each)
        return ChangeTable(reversed(kept))

    def close(self) -> dict[str, str]:
        """Returns the variables for the batch."""
        with self._lock:
            self._is_open = False
        texts = {each.name: base64.b64encode(blobs.read(each.folder.path, each.name)).decode()
                 for each in self._changes}
        return {f"{_PREFIX}{name}_{number}": text[at:at + _PART_BYTES]
                for name, text in texts.items()
                for number, at in enumerate(range(0, len(text), _PART_BYTES))}


class ToolChanges:
    """`folder` is that of a private cluster, or empty.

    A batch of `fanmill retry` has no changes, because it has the variables of that command.
    """

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._table: dict[str, str] = {}
        for key in sorted(each for each in os.environ if each.startswith(_PREFIX)):
            name = key[len(_PREFIX):].partition("_")[0]
            self._table[name] = self._table.get(name, "") + os.environ.pop(key)
        self._first = dict(os.environb)
        self._change: str | None = None
        self._applied: dict[bytes, bytes | None] = {}

    def follow(self, change: str | None) -> None:
        if change == self._change:
            return
        data = change and (blobs.read(self._folder, change) if self._folder
                           else base64.b64decode(self._table.get(change, "")))
        self._change, old = change, self._applied
        entries = pickle.loads(data) if data else ()
        self._applied = {name: value for name, value, is_weak in entries
                         if not (is_weak and name in self._first)}
        for variable in {name for name, _ in self._applied.items() ^ old.items()}:
            if (value := self._applied.get(variable, self._first.get(variable))) is None:
                os.environb.pop(variable, None)
            else:
                os.environb[variable] = value
            if variable == b"TZ":
                time.tzset()


def _size_of(change: Blob) -> int:
    return change.size + _NAME_BYTES
