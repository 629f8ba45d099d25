"""The sent copy of a project that has an editable package, as a tool sees it."""
from __future__ import annotations

import os

# It names the program's folder that $FANMILL_FILES stands for.
ORIGIN_VARIABLE = "FANMILL_SENT_FROM"

_FILES = os.environ.get("FANMILL_FILES", "")


def search_path() -> list[str]:
    """Returns the folders of the sent modules, for sys.path.

    A project often has the name of its package. Python would import its folder as an empty
    package before it asks the finder of an editable one, so this adds the real package's folder.
    """
    return [_FILES, *(f"{_FILES}/{place}" for name, place in os.environ.items()
                      if name.startswith("FANMILL_SENT_EDITABLE_") and (top := place.split("/")[0])
                      and any(os.path.exists(f"{_FILES}/{place}/{top}{end}")
                              for end in ("", ".py")))]
