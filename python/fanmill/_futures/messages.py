"""The messages between an Executor and its tools."""
from __future__ import annotations

import enum
from typing import Any, NamedTuple

from .snapshots import Snapshot
from .versions import Versions

SETUP_FILE = "setup"
# A private cluster passes larger messages as files. Its ventilator would keep them until the end.
INLINE_BYTES_MAX = 32 << 10


class Setup(NamedTuple):
    """The facts that each process of the tool needs once."""

    initializer: Snapshot | None  # of the function and its arguments
    has_timeout: bool
    cwd: str
    sent_modules: bool
    authkey: bytes  # of multiprocessing, for the proxies of a Manager; empty: none


class Style(enum.IntEnum):
    """The meaning of an item."""

    ONE = 0  # the only argument
    MANY = 1  # a tuple of the arguments
    KEYWORDS = 2  # the arguments and the keywords
    WHOLE = 3  # the function, the arguments and the keywords


class Pack(NamedTuple):
    """The value of a task: some calls of one job. A tuple among the items is a snapshot."""

    job: int
    function: Snapshot | None
    versions: Versions
    style: int
    items: list[Any]


class Answer(NamedTuple):
    """The result of a task. It covers the first calls of the pack, and at least one."""

    values: list[Any]  # None for a call that has raised
    snapshots: list[int]  # the positions of the values that are snapshots
    errors: dict[int, tuple[Snapshot, str]]  # the exception and its traceback, by position
    seconds: float
    stdout: str
    stderr: str
    is_broken: bool = False  # the error is that of the initializer
