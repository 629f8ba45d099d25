"""Reads the source text of this program, without that of installed packages."""
from __future__ import annotations

import contextlib
import os
import sys
from typing import Iterable, Iterator

from ._futures.values.modules import is_users


def program_texts(modules: Iterable[str]) -> Iterator[bytes]:
    """Yields the text of each of these modules that belongs to the user.

    The texts of __main__ include a command of `python -c`, and the cells of a notebook.
    """
    for name in modules:
        module = sys.modules.get(name)
        if name == "__main__" or is_users(module):
            with contextlib.suppress(OSError, KeyError, TypeError):
                with open(vars(module)["__file__"], "rb") as file:
                    yield file.read()
        if name == "__main__":
            yield from map(os.fsencode, sys.orig_argv[:len(sys.orig_argv) - len(sys.argv) + 1])
            yield from (str(cell).encode(errors="replace") for cell in vars(module).get("_ih", ()))
