"""The options checkpoint and checkpoint_every of a batch (R294)."""
from __future__ import annotations

import os
from typing import Iterable, Mapping

from . import fanmill_pb2 as pb
from ._system import sent_word
from ._terms import Paths, micros


def checkpoint_patterns(checkpoint: Paths | None) -> list[str]:
    if isinstance(checkpoint, Mapping) or not isinstance(checkpoint,
                                                         (Iterable, os.PathLike, type(None))):
        raise TypeError(f"checkpoint must be a path or a list of paths, not {checkpoint!r}")
    words = [checkpoint] if isinstance(checkpoint, (str, bytes, os.PathLike)) else checkpoint or ()
    patterns = [os.fsdecode(sent_word(word)) for word in words]
    for pattern in patterns:
        if (not pattern or pattern.startswith("/") or ".." in pattern.split("/")
                or "\0" in pattern or "://" in pattern):
            raise ValueError(f"invalid checkpoint {pattern!r} (expected a path in the task's "
                             "private folder, such as 'out/ckpt', without '..')")
    return patterns


def add_checkpoints(spec: pb.Spec, checkpoint: Paths | None, every: float | None) -> None:
    """REQUIRES: the spec has its handler."""
    if not (patterns := checkpoint_patterns(checkpoint)):
        if every is not None:
            raise ValueError("checkpoint_every needs the option checkpoint")
        return
    if spec.handler not in ("exec", "tool"):
        raise ValueError(f"checkpoint does not apply to {spec.handler!r}, a handler of the "
                         "workers; use a function, a fanmill.Tool or a fanmill.Command")
    spec.files.scratch = True
    spec.files.checkpoints.CopyFrom(pb.Checkpoints(
        paths=map(os.fsencode, patterns), lineage=int.from_bytes(os.urandom(8), "little"),
        every_us=0 if every is None else micros("checkpoint_every", every, 0.001),
        stays_behind=True))  # This package writes no files, so they would only fill the sink.
