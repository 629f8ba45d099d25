"""Brings the calls the environment variables that change after the start of their executor.

The changes travel in packs, which journals and backups keep, so they are encrypted. The key travels
among the variables of the batch, which the cluster stores like secrets.
"""
from __future__ import annotations

import os
import pickle
import time
from typing import Iterable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .._environment import Environment

_KEY_VARIABLE = b"_FANMILL_VARIABLES_KEY"  # A worker would drop a name that starts with FANMILL_.
_KEY_BYTES = _NONCE_BYTES = 16


class ClientChanges:
    """Adds its key to `variables`. The calls take none of the names `own` from the program."""

    def __init__(self, variables: Environment, own: Iterable[str]) -> None:
        self._variables = variables
        self._own = set(map(os.fsencode, own))
        self._first = _environment()
        self._key = variables.values[_KEY_VARIABLE] = os.urandom(_KEY_BYTES).hex().encode()

    def sealed(self) -> bytes:
        """Equal changes give equal bytes, so that their calls can share a pack."""
        sent, present = self._variables.values, self._variables.read()
        names = {name for name, _ in sent.items() ^ present.items()} - self._own - {_KEY_VARIABLE}
        if not names:
            return b""
        # With a ticket, new code may name an unchanged variable. A host's value wins then.
        data = pickle.dumps([(name, present.get(name), present.get(name) == self._first.get(name))
                             for name in sorted(names)])
        nonce = _stream(b"nonce" + self._key + data, _NONCE_BYTES)
        return nonce + _mixed(data, self._key, nonce)


class ToolChanges:
    """A batch of `fanmill retry` lacks the key, because it has the variables of that command."""

    def __init__(self) -> None:
        self._key = os.environb.pop(_KEY_VARIABLE, b"")
        self._first = dict(os.environb)
        self._sealed = b""
        self._applied: dict[bytes, bytes | None] = {}

    def follow(self, sealed: bytes) -> None:
        if sealed == self._sealed or not self._key:
            return
        self._sealed, nonce, data = sealed, sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:]
        changes = pickle.loads(_mixed(data, self._key, nonce)) if sealed else ()
        old, self._applied = self._applied, {name: value for name, value, is_weak in changes
                                             if not (is_weak and name in self._first)}
        for name in {name for name, _ in self._applied.items() ^ old.items()}:
            if (value := self._applied.get(name, self._first.get(name))) is None:
                os.environb.pop(name, None)
            else:
                os.environb[name] = value
            if name == b"TZ":
                time.tzset()


def _environment() -> dict[bytes, bytes]:
    return {os.fsencode(name): os.fsencode(value)
            for name, value in dict(getattr(os.environ, "_data")).items()}


def _mixed(data: bytes, key: bytes, nonce: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(data, _stream(b"data" + key + nonce, len(data))))


def _stream(seed: bytes, size: int) -> bytes:
    import hashlib  # It would slow the start of each tool.
    return hashlib.shake_256(seed).digest(size)
