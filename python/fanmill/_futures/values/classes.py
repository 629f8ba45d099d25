"""Gives each class that travels by value a token, which names it in the client and in the tools."""
from __future__ import annotations

import contextlib
import os
import pickle
import weakref
from typing import Any, Callable, Iterator

from . import script

_classes: weakref.WeakValueDictionary[bytes, type] = weakref.WeakValueDictionary()
_tokens: weakref.WeakKeyDictionary[type, bytes] = weakref.WeakKeyDictionary()
# The attributes that a class has by itself, such as its slots. No snapshot contains them.
_own_names: weakref.WeakKeyDictionary[type, set[str]] = weakref.WeakKeyDictionary()
_is_guest = False
_has_new = False

# The classes that have received their attributes since the loader has cleared this, by their id.
filled: dict[int, type] = {}


def token_of(cls: type) -> bytes | None:
    return _tokens.get(cls)


def by_token(cls: type) -> tuple[Any, ...]:
    """Returns the recipe for a process that has the class already."""
    return _known, (_tokens.get(cls) or _remember(cls, os.urandom(16)),)


def by_value(cls: type, reduced: tuple[Any, ...]) -> tuple[Any, ...]:
    """Extends the recipe of cloudpickle, so that the receiver learns the token."""
    make, arguments, state, _, _, fill = reduced
    token = _tokens.get(cls) or _remember(cls, os.urandom(16))
    return _make, (token, make, arguments), (fill, state), None, None, _fill


def known_or_loaded(token: bytes, data: bytes) -> type:
    cls: type = _classes.get(token) or pickle.loads(data)
    return cls


def take_has_new() -> bool:
    """Returns True if a snapshot has brought a further class since the last call."""
    global _has_new
    has_new, _has_new = _has_new, False
    return has_new


@contextlib.contextmanager
def as_guest() -> Iterator[None]:
    """Keeps a snapshot from replacing the attributes of the classes in `filled`."""
    global _is_guest
    before, _is_guest = _is_guest, True
    try:
        yield
    finally:
        _is_guest = before


def _remember(cls: type, token: bytes) -> bytes:
    _classes[token], _tokens[cls] = cls, token
    return token


def _known(token: bytes) -> type:
    if (cls := _classes.get(token)) is None:
        raise pickle.UnpicklingError("the value has a class of an earlier call, which the program "
                                     "has deleted since; define the class at the top level")
    return cls


def _make(token: bytes, make: Callable[..., type], arguments: tuple[Any, ...]) -> type:
    global _has_new
    _has_new |= token not in _classes
    _remember(cls := make(*arguments), token)  # cloudpickle returns a class that it has made before
    return cls


def _fill(cls: type, recipe: tuple[Callable[[type, Any], object], Any]) -> None:
    """Also deletes the attributes that the program has deleted, or that a call has added."""
    if _is_guest and id(cls) in filled:
        return
    fill, state = recipe
    filled[id(cls)] = cls
    sent = state[0].keys()
    own = _own_names.setdefault(cls, vars(cls).keys() - sent)
    for name in vars(cls).keys() - own - sent:
        with contextlib.suppress(AttributeError, TypeError):
            type.__delattr__(cls, name)
    fill(cls, state)
    script.add(cls)
