"""Reads which globals the code of a function uses."""
from __future__ import annotations

import dis
import functools
import types
from typing import Any, Iterator

from .modules import MISSING

_ASSIGNMENTS = {"STORE_GLOBAL", "DELETE_GLOBAL", "STORE_DEREF", "DELETE_DEREF", "STORE_ATTR"}
_HIDDEN_ASSIGNMENTS = {"globals", "setattr", "vars", "exec", "eval", "__dict__", "__globals__"}


def captured(function: types.FunctionType, names: tuple[str, ...]) -> Iterator[Any]:
    for name in names:
        yield function.__globals__.get(name, MISSING)
    yield from function.__defaults__ or ()
    yield from (function.__kwdefaults__ or {}).values()
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:  # the variable has no value yet
            yield MISSING


@functools.lru_cache(maxsize=1024)
def read_code(code: types.CodeType) -> tuple[tuple[str, ...], bool]:
    """Returns the globals that the code reads, and whether it leaves its surroundings alone."""
    steps = list(dis.get_instructions(code))
    names = {step.argval for step in steps if step.opname in ("LOAD_GLOBAL", "LOAD_NAME")}
    is_constant = (_ASSIGNMENTS.isdisjoint(step.opname for step in steps)
                   and _HIDDEN_ASSIGNMENTS.isdisjoint(code.co_names))
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            inner_names, is_inner_constant = read_code(inner)
            names.update(inner_names)
            is_constant &= is_inner_constant
    return tuple(sorted(names)), is_constant
