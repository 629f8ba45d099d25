"""Compresses and decompresses pieces with the zstd that this machine has."""
from __future__ import annotations

import contextlib
import ctypes
import functools
import importlib
import os
from typing import Any, Callable

from ._errors import Error

_LEVEL = 3


def compress(piece: bytes) -> bytes | None:
    """Returns None if the frame would be no shorter, or if libzstd is missing."""
    if not (library := _library()):
        return None
    frame = ctypes.create_string_buffer(len(piece))
    size = library.ZSTD_compress(frame, len(piece), piece, len(piece), _LEVEL)
    return ctypes.string_at(frame, size) if 0 < size < len(piece) else None


@functools.cache
def decompressor() -> Callable[[bytes, int], bytes]:
    """The function takes a frame and its largest size. It returns b"" for a damaged frame."""
    if not (library := _library()):
        for name in "compression.zstd", "zstandard":
            with contextlib.suppress(ImportError):
                return functools.partial(_decompress_with, importlib.import_module(name))
        raise Error("results above 1 MiB need zstd: install libzstd.so.1 (on Debian: libzstd1), or "
                    "run: pip install zstandard")
    decompress = library.ZSTD_decompress

    def run(frame: bytes, most: int) -> bytes:
        plain = ctypes.create_string_buffer(most)
        return ctypes.string_at(plain, max(0, decompress(plain, most, frame, len(frame))))
    return run


def _decompress_with(zstd: Any, frame: bytes, most: int) -> bytes:
    try:
        return bytes(zstd.ZstdDecompressor().decompress(frame, most))
    except zstd.ZstdError:
        return b""


@functools.cache
def _library() -> ctypes.CDLL | None:
    of_wheel = os.path.join(os.path.dirname(__file__), "libzstd.so")
    try:
        library = ctypes.CDLL(of_wheel if os.path.exists(of_wheel) else "libzstd.so.1")
    except OSError:
        return None
    buffers: list[Any] = [ctypes.c_char_p, ctypes.c_size_t] * 2
    library.ZSTD_compress.argtypes = [*buffers, ctypes.c_int]
    library.ZSTD_decompress.argtypes = buffers
    for function in library.ZSTD_compress, library.ZSTD_decompress:
        function.restype = ctypes.c_ssize_t  # an error is negative
    return library
