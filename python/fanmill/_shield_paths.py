"""Finds out for _shield.py which files a call of an import means, and whose code makes it."""
from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Iterator

    Callers = tuple[str, bool, str | None]

SHIELD_MODULES = ("fanmill._shield", "fanmill._shield_hooks")

_COPY_BYTES_MAX = 64 << 20
_STDLIB = os.path.dirname(os.__file__) + os.sep
_TICK_S = 0.01  # of the clock for the times of files
_DESTROYED = (r"(?:^|[\s;&|(/])(?:rm|rmdir|mv|truncate) ([^;&|<>()\n]*)"
              r"|(?<![>=-])>(?![>&]) *([^\s;&|<>()]+)")
_AT_FDCWD, _STATX_BTIME, _STATX_BYTES, _BTIME_OFFSET = -100, 0x800, 256, 80


def callers() -> Callers:
    """Returns the calling module, True if a library uses that, and the file of the import."""
    frame: Any = sys._getframe(1)
    while frame.f_back and frame.f_globals.get("__name__") in SHIELD_MODULES:
        frame = frame.f_back
    module, user = str(frame.f_globals.get("__name__")), ""
    while frame:
        file = frame.f_code.co_filename
        if "-packages" + os.sep in file or not is_installed(file):
            user = user or file
        if frame.f_code.co_name == "<module>":
            return module, is_installed(user), file
        frame = frame.f_back
    return module, is_installed(user), None


def is_installed(path: str) -> bool:
    return "-packages" + os.sep in path or path.startswith((_STDLIB, "<frozen"))


def is_for_libraries(path: str) -> bool:
    """Their caches and locks lie in the hidden folders of the home, or beside their code."""
    hidden = os.path.join(os.path.realpath(os.path.expanduser("~")), ".")
    return is_installed(path) or "__pycache__" in path or (
        path.startswith(hidden) and not os.path.realpath(".").startswith(hidden))


def resolve(path: Any, folder: int | None, follows: bool = False) -> str:
    """Returns the absolute path, or an empty text for a descriptor or for a wrong argument."""
    if not isinstance(path, (str, bytes, os.PathLike)) or not (text := os.fsdecode(path)):
        return ""
    if folder is not None and not os.path.isabs(text):
        text = os.path.join(_path_of(folder), text)
    parent, name = os.path.split(text.rstrip(os.sep))
    if follows or name in ("", ".", ".."):
        return os.path.realpath(text)
    return os.path.join(os.path.realpath(parent), name)


def lineage(path: str) -> Iterator[str]:
    """Yields the path, and each folder above it."""
    while path != (parent := os.path.dirname(path)):
        yield path
        path = parent


def _path_of(descriptor: int) -> str:
    if sys.platform == "darwin":
        import fcntl
        return os.fsdecode(fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(1024)).rstrip(b"\0"))
    return f"/proc/self/fd/{descriptor}"


def is_small(path: str) -> bool:
    return os.path.isfile(path) and os.path.getsize(path) <= _COPY_BYTES_MAX


def is_open_as(descriptor: int, status: os.stat_result) -> bool:
    try:
        return os.path.samestat(os.fstat(descriptor), status)
    except OSError:
        return False


def is_locked(path: str) -> bool:
    import fcntl
    try:
        with open(path, "rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def is_made_since(path: str, moment: float) -> bool:
    """Takes the last change for the birth on a file system that does not record that."""
    import ctypes
    import struct
    status = ctypes.create_string_buffer(_STATX_BYTES)
    if statx := getattr(ctypes.CDLL(None), "statx", None):
        statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, status)
    seconds, nanoseconds = struct.unpack_from("qI", status, _BTIME_OFFSET)
    return bool((seconds + nanoseconds / 1e9 or os.lstat(path).st_ctime) > moment - _TICK_S)


def destroyed_by(function: str, arguments: tuple[Any, ...]) -> Iterator[str]:
    """Yields the existing paths that a command line visibly deletes, moves or empties.

    It serves the systems that refuse the filter of _syscalls.py. `function` starts the command.
    """
    import glob
    import re
    command = arguments[function.startswith("posix_spawn")]
    directory = arguments[4] if function == "fork_exec" else None
    words = [command] if isinstance(command, (str, bytes)) else command
    for found in re.findall(_DESTROYED, " ".join(map(os.fsdecode, words))):
        for word in "".join(found).split():
            pattern = os.path.expanduser(os.path.expandvars(word.strip("'\"")))
            folder = glob.escape(os.fsdecode(directory or "."))
            yield from (resolve(path, None) for path in glob.glob(os.path.join(folder, pattern))
                        if pattern)
