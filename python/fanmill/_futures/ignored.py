"""Applies .fanmillignore to the folders of `send`, with the rules of the command's --exclude."""
from __future__ import annotations

import codecs
import contextlib
import os

from .._system import glob_matcher, relative_name

_NAME = ".fanmillignore"
_BYTES_MAX = 256 << 10


class IgnoreFile:
    """The file of the current directory."""

    def __init__(self, applies: bool) -> None:
        if not isinstance(applies, bool):
            raise TypeError(f"fanmillignore must be True or False, not {applies!r}")
        self._globs: list[tuple[list[bytes], bool]] = []  # the parts; True: only for a folder
        with contextlib.suppress(FileNotFoundError):
            for line in _lines() if applies else ():
                parts = [part for part in line.split(b"/") if part not in (b"", b".")]
                self._globs.append((parts if b"/" in line.rstrip(b"/") else [b"**", *parts],
                                    line.endswith(b"/")))

    def leaves_out(self, path: str, sent: str) -> bool:
        """`path` lies in the folder `sent`. Outside of the current directory, that is its root."""
        if not self._globs:
            return False
        if (name := relative_name(path)).startswith("../"):
            name = relative_name(path, os.path.dirname(sent))
        names = os.fsencode(name).split(b"/")
        return any(_matches(parts, names) and (not is_folder or os.path.isdir(path))
                   for parts, is_folder in self._globs)


def _lines() -> list[bytes]:
    with open(_NAME, "rb") as file:
        text = file.read(_BYTES_MAX + 1)
    lines = [line.strip() for line in text.removeprefix(codecs.BOM_UTF8).splitlines()]
    if len(text) > _BYTES_MAX or b"\0" in text:
        raise ValueError(f"{_NAME} must be UTF-8 text of at most 256 KiB")
    if any(line.startswith(b"!") for line in lines):
        raise ValueError(f"a line of {_NAME} cannot start with '!'; name such a file in send=[...]")
    return [line for line in lines if line and not line.startswith(b"#")]


def _matches(parts: list[bytes], names: list[bytes]) -> bool:
    is_match = glob_matcher()
    counts = {0}  # of the names that the parts so far can match
    for part in parts:
        counts = (set(range(min(counts), len(names) + 1)) if counts and part == b"**" else
                  {at + 1 for at in counts if at < len(names) and is_match(part, names[at])})
    return len(names) in counts
