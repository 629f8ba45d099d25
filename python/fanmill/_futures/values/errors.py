"""Takes the snapshot of an exception, also of one that pickle cannot rebuild."""
from __future__ import annotations

import builtins
import contextlib
import os
import pickle
import sys
import traceback
from typing import Any, Callable

from ..._cures import CURES, own_option
from . import local_files
from .snapshots import Freezer, Recipe, Snapshot, explain

_TOOL = __name__.replace("values.errors", "tool")


def freeze_error(error: BaseException, freezer: Freezer) -> tuple[Snapshot, str]:
    """Returns the most exact form of the exception that loads again, and its traceback."""
    def checked(value: Any, is_right: Callable[[Any], bool] = lambda copy: True) -> Snapshot | None:
        with contextlib.suppress(Exception):
            snapshot = freezer.freeze(value)
            if is_right(pickle.loads(snapshot[0])):
                return snapshot
        return None

    if local_files.has_frozen_copy and type(error) is ValueError and "read-only" in str(error):
        explain(error, f"{os.uname().nodename} cannot map the file of a np.memmap, so the call has "
                       "a read-only copy. Return the values, or run the call on the program's "
                       "machine and keep the file.")
    if isinstance(error, ImportError) and error.name and (cure := CURES[own_option()]) not in str(
            [error.args, vars(error)]):
        explain(error, f"The call needs the program's version of {error.name}. {cure}.")
    if type(error) is pickle.PicklingError and "__main__" in str(error) or (
            type(error) is AttributeError and "module '__main__'" in str(error)):
        explain(error, "A call has only copies of the script's classes and functions, which pickle "
                       "cannot always find by name. Define this one in an imported module.")
    if isinstance(error, PermissionError) and (hint := os.environ.get("FANMILL_CONFINED")):
        explain(error, f"fanmill: {hint}")
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__package__") == _TOOL:
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    if exact := checked(error, lambda copy: type(copy) is type(error) and str(copy) == str(error)):
        return exact, text
    # Its __init__ may need other arguments than `args`, or some of its parts may not pickle.
    arguments = tuple(each if checked(each) else repr(each) for each in error.args)
    if sys.version_info >= (3, 11) and isinstance(error, builtins.BaseExceptionGroup):
        arguments = error.message, [Recipe(pickle.loads, freeze_error(each, freezer)[0][0])
                                    for each in error.exceptions]
    state = {name: each if checked(each) else repr(each) for name, each in vars(error).items()}
    if isinstance(error, OSError):
        state.update((name, value) for name in ("errno", "strerror", "filename", "filename2")
                     if (value := getattr(error, name)) is not None)
    last = traceback.format_exception_only(type(error), error)[-1].strip()
    return (checked(Recipe(_rebuild, type(error), arguments, state))
            or freezer.freeze(RuntimeError(last))), text


def _rebuild(kind: type[BaseException], arguments: Any, state: dict[str, Any]) -> BaseException:
    error = kind.__new__(kind, *arguments if hasattr(kind, "subgroup") else ())
    for name, value in {**state, "args": arguments}.items():
        BaseException.__setattr__(error, name, value)
    return error
