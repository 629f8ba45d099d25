"""Gives a tool the folders from which the program imports its modules.

The spec of a batch has only those that the program adds itself, because journals keep it. If the
user's PYTHONPATH adds others, the whole list travels among the batch's other variables. A batch of
`fanmill retry` lacks that list, and has the PYTHONPATH of that command instead.
"""
from __future__ import annotations

import os
import sys

OWN_VARIABLE = "FANMILL_PATH"
WHOLE_VARIABLE = "_" + OWN_VARIABLE  # A worker would drop a name that starts with FANMILL_.

whole: list[str] = []  # the list that this tool has received


def take_path(at: int, exports: bool, first: str = "") -> None:
    """Puts `first` and the folders into sys.path. With `exports`, child processes get them too."""
    own = os.environ.pop(OWN_VARIABLE, "")
    whole[:] = filter(None, os.environ.pop(WHOLE_VARIABLE, "").split(":"))
    folders = [*filter(None, [first, *(whole or own.split(":"))])]
    sys.path[at:] = dict.fromkeys([*folders, *sys.path[at:]])
    if exports and folders:
        others = filter(None, os.environ.get("PYTHONPATH", "").split(":"))
        os.environ["PYTHONPATH"] = ":".join(dict.fromkeys([*folders, *others]))
