"""Compresses and decompresses pieces."""
from __future__ import annotations

import zstandard

_LEVEL = 3


def compress(piece: bytes) -> bytes | None:
    """Returns None if the frame would be no shorter."""
    frame = zstandard.compress(piece, _LEVEL)
    return frame if len(frame) < len(piece) else None


def decompress(frame: bytes, most: int) -> bytes:
    """Returns b"" if the frame is damaged, or has more than `most` bytes."""
    try:
        if zstandard.frame_content_size(frame) > most:  # the library would allocate that size
            return b""
        return zstandard.decompress(frame, most)
    except zstandard.ZstdError:
        return b""
