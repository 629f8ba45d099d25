"""Pickles the objects of libraries whose own pickles lose a part of them."""
from __future__ import annotations

import contextlib
import importlib
import sys
from typing import Any

_CONTEXTS = {"MPContext": "mp", "MPIntervalContext": "iv", "FPContext": "fp"}  # of mpmath
NAMES = {"Tensor", "Parameter", *_CONTEXTS}


def reduce(value: Any) -> Any:
    """Returns the recipe, or NotImplemented. REQUIRES: NAMES has the name of the value's class."""
    kind = type(value)
    if name := _CONTEXTS.get(kind.__name__):
        if value is getattr(sys.modules.get("mpmath"), name, None):
            return _context, (name,)
    elif kind.__module__.partition(".")[0] == "torch" and value.is_leaf and value.grad is not None:
        return *value.__reduce_ex__(5)[:2], value.grad.detach(), None, None, _set_gradient
    return NotImplemented


def _context(name: str) -> Any:
    return getattr(importlib.import_module("mpmath"), name)


def _set_gradient(tensor: Any, gradient: Any) -> None:
    with contextlib.suppress(RuntimeError):  # the tensor has changed its shape or type since
        tensor.grad = gradient
