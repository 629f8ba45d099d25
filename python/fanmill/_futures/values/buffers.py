"""Carries the large buffers of an answer beside its pickle, if the tool cannot pass files.

The value of the task is then a pickled list of sizes, the buffers, and the pickle of the answer.
"""
from __future__ import annotations

import pickle
from types import SimpleNamespace
from typing import Any

from .blobs import Buffer

_ALIGNMENT = 64  # of each part, because an array uses its buffer in place


def keep(data: Buffer) -> pickle.PickleBuffer:
    """Takes a copy of a buffer that a later call could change."""
    return pickle.PickleBuffer(data if type(data) is bytes else bytearray(data))


def dump(answer: object) -> tuple[list[bytes], list[pickle.PickleBuffer]]:
    """Returns the chunks of a pickle, and its buffers. A large bytes object is a chunk itself."""
    chunks: list[bytes] = []
    buffers: list[pickle.PickleBuffer] = []
    pickle.dump(answer, SimpleNamespace(write=chunks.append), 5, buffer_callback=buffers.append)
    return chunks, buffers


def join(chunks: list[bytes], buffers: list[pickle.PickleBuffer]) -> list[bytes | memoryview]:
    """Returns the parts of a value. Without buffers, the value is only the pickle."""
    parts: list[bytes | memoryview] = []
    if views := [each.raw() for each in buffers]:
        for part in pickle.dumps([*map(len, views), sum(map(len, chunks))]), *views:
            parts += part, bytes(-len(part) % _ALIGNMENT)
    return [*parts, *chunks]


def load(value: bytes | memoryview, sizes: list[int]) -> Any:
    """`sizes` is the list with which the value starts.

    A buffer stays in the value only if it is most of it, because it keeps the whole value alive.
    """
    whole = memoryview(value)
    end = len(whole) - sizes[-1]
    data = whole[end:]
    buffers: list[Buffer] = []
    for size in reversed(sizes[:-1]):
        end -= size + -size % _ALIGNMENT
        view = whole[end:end + size]
        buffers.append(bytearray(view) if whole.readonly or size < len(whole) * 0.9 else view)
    return pickle.loads(data, buffers=reversed(buffers))
