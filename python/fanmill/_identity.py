"""Recognises a directory on another machine, by the rules of lib/transfer/directory.cc (R289)."""
from __future__ import annotations

import contextlib
import functools
import os
import sys
import zlib
from typing import NamedTuple

# The types of statfs that lib/journal/disk.cc knows as local.
_LOCAL_TYPES = {0x9123683E, 0xF15F, 0xEF53, 0xF2F52010, 0x4D44, 0x3434, 0x794C7630, 0x858458F6,
                0x52654973, 0x01021994, 0x58465342, 0xCA451A4E, 0x2011BAB0, 0x3153464A, 0x2FC12FC1}
_STATFS_WORDS = 64


class Identity(NamedTuple):
    machine: int
    device: int
    inode: int
    is_networked: bool

    def is_at(self, folder: str) -> bool:
        """Returns True if this machine has the same directory at that path."""
        try:
            status = os.stat(f"{folder}/.")
        except OSError:
            return False
        of_boot, of_name = divmod(self.machine ^ _machine(), 1 << 32)
        is_same_disk = not of_name if of_boot else self.device == status.st_dev
        return self.inode == status.st_ino and (
            is_same_disk or self.is_networked or _is_networked(folder, status.st_dev))


def identity_of(folder: str) -> Identity | None:
    try:
        status = os.stat(os.path.join(folder, ".") if folder else "")
    except OSError:
        return None
    return Identity(_machine(), status.st_dev, status.st_ino, _is_networked(folder, status.st_dev))


@functools.cache
def _machine() -> int:
    if sys.platform != "linux":
        return 0
    boot = _text_of("/proc/sys/kernel/random/boot_id")[:8]
    name = os.fsencode(os.uname().nodename) + _text_of("/etc/machine-id")
    return int(boot or b"0", 16) << 32 | zlib.crc32(name)


@functools.lru_cache(maxsize=16)
def _is_networked(folder: str, device: int) -> bool:
    """The device only renews the cache after a mount."""
    with contextlib.suppress(ImportError):
        import ctypes
        words = (ctypes.c_ulong * _STATFS_WORDS)()
        if sys.platform == "linux" and ctypes.CDLL(None).statfs(os.fsencode(folder), words) == 0:
            return words[0] & 0xFFFFFFFF not in _LOCAL_TYPES
    return False


def _text_of(path: str) -> bytes:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return file.read()
    return b""
