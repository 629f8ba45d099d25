"""Chooses the program's variables for a batch. The worker decides which of them count (R200)."""
from __future__ import annotations

import contextlib
import itertools
import os
import re
import sys
from typing import Iterable, Iterator, Mapping

from . import fanmill_pb2 as pb
from ._directory import files_used_by
from ._errors import printable
from ._sources import program_texts
from ._system import IS_LINUX

_BYTES_MAX = 1 << 20
# These follow lib/client/named_variables.cc.
_SCRIPT_BYTES_MAX = 1 << 20
_SCRIPT_ENDINGS = {"", ".sh", ".bash", ".zsh", ".py", ".r", ".pl", ".pm", ".rb", ".jl", ".js",
                   ".awk", ".m", ".lua", ".tcl", ".mk", ".rmd", ".ipynb"}
_FILES_MAX = 10_000


class Environment:
    """The program's variables at one time. With a ticket, only those that the work names travel.

    `texts` are the words of the command, and `files` the sent files by their names. With
    `is_function`, the program's own source counts too.
    """

    def __init__(self, has_ticket: bool, texts: Iterable[bytes], files: Mapping[str, object],
                 is_function: bool) -> None:
        self._names: set[bytes] | None = None  # None: all travel
        self._is_function = is_function
        self._read_modules: set[str] = set()
        if has_ticket or not IS_LINUX:  # The variables of another system do not suit the hosts.
            scripts = (_script_in(name, data) for name, data in [*files.items()][:_FILES_MAX])
            self._names = _names_in([*texts, *scripts])
        self.values = self.read()

    def read(self) -> dict[bytes, bytes]:
        """Returns the present values."""
        if self._names is None:
            return dict(getattr(os.environ, "_data"))
        if self._is_function:
            new = sys.modules.copy().keys() - self._read_modules
            self._read_modules |= new - {"__main__"}  # A notebook gains cells.
            self._names |= _names_in(program_texts(new))
        found = {os.fsencode(name): os.fsencode(value) for name, value in os.environ.items()}
        return {name: found[name] for name in found.keys() & self._names - {b"PATH"}}

    def add_to(self, request: pb.OpenBatch) -> None:
        """Raises ValueError if they are too large."""
        secrets = set(request.spec.secrets)
        entries = [b"%b=%b" % each for each in self.values.items()
                   if each[0] and each[0] not in secrets]
        if (size := sum(map(len, entries))) > _BYTES_MAX:
            name, _, value = max(entries, key=len).partition(b"=")
            raise ValueError(
                f"the variables have {size} bytes; the limit is {_BYTES_MAX}. Unset "
                f"{printable(os.fsdecode(name))} ({len(value)} bytes), or pass clean_env=True and "
                "name the needed variables in env")
        request.caller_env.extend(entries)


def command_texts(spec: pb.Spec) -> Iterator[bytes]:
    """Yields the words of the command, and the scripts that they use."""
    yield from spec.argv
    words = [*spec.argv, *re.split(rb"""[\s;&|<>()\[\],=`'"]+""", b" ".join(spec.argv))]
    for path in files_used_by(words, spec) if IS_LINUX else map(os.fsdecode, words):
        yield _script_in(path, path)


def own_umask() -> int | None:
    """Does not change the umask for a moment, as os.umask() would. None: this system has none."""
    if not IS_LINUX:
        return None
    with contextlib.suppress(OSError), open("/proc/self/status", "rb") as file:
        if found := re.search(rb"\nUmask:\s*(\d+)", file.read()):
            return int(found[1], 8)
    return 0o077


def umask_after(last: int | None) -> int | None:
    """Is far quicker than own_umask(), but sets the last known umask for a moment."""
    if last is None:
        return None
    masks = [last]
    masks.extend(itertools.islice(map(os.umask, masks), 2))  # No thread gets the GIL in between.
    return masks[1]


def _names_in(texts: Iterable[bytes]) -> set[bytes]:
    return {name for text in texts for name in re.findall(rb"\w+", text)}


def _script_in(name: str, data: object) -> bytes:
    """Returns the text of a path or of bytes, or nothing if that is no script."""
    is_script = os.path.splitext(name)[1].lower() in _SCRIPT_ENDINGS
    text = data if isinstance(data, bytes) else b""
    if isinstance(data, (str, os.PathLike)):
        with contextlib.suppress(OSError, ValueError):
            if os.path.isfile(data) and os.path.getsize(data) <= _SCRIPT_BYTES_MAX:
                is_script |= IS_LINUX and os.access(data, os.X_OK)
                with open(data, "rb") as file:
                    text = file.read(2)
                    text += file.read() if is_script or text == b"#!" else b""
    is_text = len(text) <= _SCRIPT_BYTES_MAX and b"\0" not in text
    return text if is_text and (is_script or text.startswith(b"#!")) else b""
