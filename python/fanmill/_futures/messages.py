"""The messages between an Executor and its tools."""
from __future__ import annotations

import enum
import zlib
from typing import Any, NamedTuple

from .._function import with_lf
from .._identity import Identity
from .._variables import Parcel
from .entries import Entries
from .values.generators import Draw
from .values.modules import Key, Version
from .values.settings import Settings
from .values.snapshots import Snapshot
from .values.streams import Seeds

Folders = list[str | int]  # A number is an index into the whole list of _search_path.py.

SETUP_FILE = "setup"
# If this is set, the tool runs the initializer before it is ready, outside of a call's timeout.
EARLY_VARIABLE = "FANMILL_EXECUTOR_TIMEOUT"
# A private cluster passes larger messages as files, which is faster.
INLINE_BYTES_MAX = 32 << 10

# A tool writes all its output to one pipe. A frame there is FRAME_BEGIN, one Frame, the content
# and FRAME_END. All bytes outside of frames are stderr.
FRAME_BEGIN, FRAME_END = b"\x1c\x1f\x1e", b"\x1d"
# A terminal does not show the text between these two.
HIDE_BEGIN, HIDE_END = b"\x1bP;", b"\x1b\\"
# A detached task fails with this code if a call has raised. A line of its stderr has the Answer.
RAISED_CODE, ANSWER_LINE = 113, "The answer for attach(): "


class Frame(bytes, enum.Enum):
    STDOUT = b"\x01"
    STDOUT_END = b"\x02"  # stands for FRAME_END on stdout
    LOG = b"\x03"  # a record as a line for `fanmill logs`, and then hidden as JSON
    INITIALIZING = b"\x04"
    INITIALIZED = b"\x05"
    STALL = b"\x06"  # a call is slow; a hidden Stall in base64
    ANSWER = b"\x07"  # likewise the Answer of a failed task, if it is too large for its stderr


def source_checksum(source: bytes) -> int:
    """Returns the number by which the client and a tool compare their versions of a module."""
    return zlib.crc32(with_lf(source))


def source_file(checksum: int) -> str:
    """Returns the name of the file in which a detached batch has the source of a module."""
    return f"source-{checksum}"


class Setup(NamedTuple):
    """The facts that each process of the tool needs once."""

    initializer: Snapshot | None  # of the function and its arguments
    surroundings: bytes  # those of the initializer
    sent_modules: bool
    authkey: bytes  # of multiprocessing, for the proxies of a Manager; empty: none
    calls_max: int  # of one process; 0: no limit
    version: str  # of the package that the program has loaded
    has_checkpoints: bool = False


class Surroundings(NamedTuple):
    """The state of the program outside of the values that a call takes along."""

    cwd: str  # empty: the calls have a directory of their own
    cwd_identity: Identity | None
    path: tuple[Folders, Folders]  # the folders before and behind the interpreter's own
    change: Any  # of the environment: None, a Blob in the client, and its name in a tool
    levels: dict[str, int]  # of the loggers
    kept: set[str]  # the names of the blobs that a process may keep loaded
    files: dict[str, int]  # the checksum of each module of the user
    settings: Settings
    origins: dict[str, str]  # the file of each module that lies outside of the path
    parcels: dict[Key, Parcel | None]  # of the changed variables that the calls use
    caches: list[Key]
    argv: list[str] | None  # None: that of the Setup, because it may name thousands of files
    entries: Entries  # of `cwd`
    umask: int | None


class Style(enum.IntEnum):
    """The meaning of an item."""

    ONE = 0  # the only argument
    MANY = 1  # a tuple of the arguments
    KEYWORDS = 2  # the arguments and the keywords
    WHOLE = 3  # the function, the arguments and the keywords


class Pack(NamedTuple):
    """Some calls of one job. The value of a task is one line for `fanmill ps`, and then this."""

    job: int
    function: Snapshot | None
    is_constant: bool  # no call can change the function
    classes: Snapshot | None  # those that the items name by their tokens
    parents: dict[int, Snapshot] | None  # the values of the futures among the arguments
    surroundings: bytes
    style: int
    items: list[Any]  # a tuple among them is a snapshot
    retries: int | None  # None: a client repeats the failed and the remaining calls
    is_data: bool = False  # the snapshot has the whole state of the function
    seeds: Seeds | list[Seeds] = {}  # of a map, or of each call of submit()
    first: int = 0  # the index of the first call in its map


class Answer(NamedTuple):
    """The result of a task. It covers the first calls of the pack.

    Later releases read the answers of detached calls, so a new field goes last, with a default.
    """

    values: list[Any]  # None for a call that has raised
    snapshots: list[int]  # the positions of the values that are snapshots
    errors: dict[int, tuple[Snapshot, str]]  # the exception and its traceback, by position
    seconds: float = 0.0  # of the calls
    check_seconds: float = 0.0  # of one check that the calls have left their function unchanged
    output: bytes = b""  # the frames that the worker could not take
    warnings: list[str] = []
    draws: list[Draw] = []
    packages: dict[str, Version] = {}  # those that the process has imported since its last answer
    is_broken: bool = False  # the error is that of the initializer
    written: str = ""  # a file that a call has written into the sent project
    # Only the stored answers of 0.3.0 name variables here, whose values their calls have lacked.
    differing: list[Key] = []
    old_caches: dict[Key, Key] = {}
    file_bytes: int = 0  # of the results that a private cluster passes as files


class Stall(NamedTuple):
    """Promises that the process starts no call of the pack behind the one at this position."""

    at: int
    answer: tuple[Any, ...] | None  # for the calls before it
