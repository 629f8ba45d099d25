"""Lets the kernel refuse each write of the client's further import that has passed its shield."""
from __future__ import annotations

import contextlib
import ctypes
import glob
import os
import site
import struct
import sys
from typing import Iterable

# These are the system calls of Landlock on all usual processors.
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_GET_VERSION = _PATH_BENEATH = 1
_NO_NEW_PRIVILEGES = 38
_CHANGES = 0x1FF2  # write to a file, and remove or make an entry
_MOVE, _TRUNCATE = 1 << 13, 1 << 14  # since the versions 2 and 3


def open_folders(scratch: str, own: Iterable[str]) -> list[str]:
    """Returns `scratch` and the folders of libraries, unless one has a path of `own`."""
    paths = []
    for each in own:
        with contextlib.suppress(OSError):  # The current directory may be deleted.
            paths.append(f"{os.path.realpath(each)}/")
    home = glob.escape(os.path.expanduser("~"))
    folders = [os.path.realpath(each) for each in (
        scratch, os.path.dirname(scratch), "/dev", "/proc", "/run", *site.getsitepackages(),
        *glob.glob(f"{home}/.*/"), os.environ.get("XDG_CACHE_HOME") or scratch)]
    return [each for each in folders if not any(path.startswith(f"{each}/") for path in paths)]


def forbid_changes(folders: list[str]) -> None:
    """Leaves only these folders writable. It does nothing on a system without Landlock."""
    if sys.platform != "linux":
        return
    libc = ctypes.CDLL(None)

    def call(*arguments: int | bytes) -> int:
        return int(libc.syscall(*(ctypes.c_long(each) if isinstance(each, int) else each
                                  for each in arguments)))
    version = call(_CREATE_RULESET, 0, 0, _GET_VERSION)
    if version < 2:  # The first one forbids each move between two folders.
        return
    rights = _CHANGES | _MOVE | _TRUNCATE * (version > 2)
    if (rules := call(_CREATE_RULESET, struct.pack("Q", rights), 8, 0)) < 0:
        return
    for folder in folders:
        with contextlib.suppress(OSError):
            descriptor = os.open(folder, os.O_PATH)
            call(_ADD_RULE, rules, _PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
            os.close(descriptor)
    libc.prctl(*map(ctypes.c_ulong, (_NO_NEW_PRIVILEGES, 1, 0, 0, 0)))
    call(_RESTRICT_SELF, rules, 0)
    os.close(rules)
