"""Lets a thread answer the system calls by which other processes change files (seccomp).

A filter stays with its thread and with all descendants of that thread.
"""
from __future__ import annotations

import concurrent.futures
import contextlib
import ctypes
import errno
import os
import re
import select
import struct
import sys
import threading
from typing import Any, Callable, Iterator, Optional, Tuple

# It takes a thread's id, the name of a function of the module os, and the arguments with absolute
# paths. It returns the descriptor for "open", or raises OSError or Unchanged.
Answer = Callable[[int, str, Tuple[Any, ...]], Optional[int]]

# Each call has its numbers on x86-64 and on ARM64, its function, and a letter for each argument:
# a directory, a path, the flags of open, a number, or none.
_CALLS = [
    (2, 0, "open", "pfn"), (85, 0, "creat", "pn"), (257, 56, "open", "dpfn"),
    (76, 45, "truncate", "pn"), (77, 46, "ftruncate", "dn"),
    (87, 0, "unlink", "p"), (84, 0, "rmdir", "p"), (263, 35, "unlink", "dp"),
    (82, 0, "rename", "pp"), (264, 38, "rename", "dpdp"), (316, 276, "rename2", "dpdpn"),
    (83, 0, "mkdir", "pn"), (258, 34, "mkdir", "dpn"),
    (86, 0, "link", "pp"), (265, 37, "link", "dpdp"), (88, 0, "symlink", "pp"),
    (266, 36, "symlink", "pdp")]
# Each has its column above, its name in a filter, and the number of seccomp().
_MACHINES = {"x86_64": (0, 0xC000003E, 317), "aarch64": (1, 0xC00000B7, 277)}
_OPENAT2 = 437  # A filter cannot read its flags, so its callers have to use openat().
_LOAD, _IF_EQUAL, _IF_ANY, _RETURN = 0x20, 0x15, 0x45, 0x06
_ALLOW, _NOTIFY, _FAIL = 0x7FFF0000, 0x7FC00000, 0x50000
_SET_FILTER, _NO_NEW_PRIVILEGES = 1, 38
_WITH_LISTENER, _AT_FULL_SPEED, _UNINTERRUPTED = 8, 4, 32  # the last one since Linux 5.19
_RECEIVE, _SEND, _ADD_DESCRIPTOR = 0xC0502100, 0xC0182101, 0x40182103
_CONTINUE = _NO_REPLACE = 1
_AT_FDCWD, _PATH_BYTES_MAX = -100, 4096


class Unchanged(Exception):
    """The kernel runs the call as it is."""


def is_supported() -> bool:
    return sys.platform == "linux" and hasattr(os, "uname") and os.uname()[4] in _MACHINES and (
        [*map(int, re.findall(r"\d+", os.uname().release)[:2])] >= [5, 9])


def listen() -> int | None:
    """Gives the calling thread the filter. Returns the descriptor for serve(), if that works."""
    if not is_supported():
        return None
    _, machine, seccomp = _MACHINES[os.uname().machine]
    allow, notify = (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _NOTIFY)
    steps = [(_LOAD, 0, 0, 4), (_IF_EQUAL, 1, 0, machine), allow, (_LOAD, 0, 0, 0),
             (_IF_EQUAL, 0, 1, _OPENAT2), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    for number, (_, letters) in _calls_by_number().items():
        own = [(_LOAD, 0, 0, 16 + 8 * letters.index("f")),
               (_IF_ANY, 1, 0, os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC), allow
               ] if "f" in letters else []
        steps += [(_IF_EQUAL, 0, len(own) + 1, number), *own, notify]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each)
                                                for each in [*steps, allow]))
    program, libc = struct.pack("HP", len(steps) + 1, ctypes.addressof(code)), ctypes.CDLL(None)
    libc.prctl(*map(ctypes.c_ulong, (_NO_NEW_PRIVILEGES, 1, 0, 0, 0)))
    for flag in _UNINTERRUPTED, 0:
        words = seccomp, _SET_FILTER, _WITH_LISTENER | _AT_FULL_SPEED | flag
        if (listener := libc.syscall(*map(ctypes.c_long, words), program)) >= 0:
            return int(listener)
    return None


def serve(listener: int, answer: Answer) -> None:
    """Returns when no process has the filter any more. It closes the descriptor."""
    import fcntl
    calls, poll = _calls_by_number(), select.poll()
    poll.register(listener, select.POLLIN)
    try:
        while poll.poll()[0][1] & select.POLLIN:
            with contextlib.suppress(OSError):  # A signal has ended the call.
                key, thread, _, number, _, _, *words = struct.unpack(
                    "QIIiIQ6q", fcntl.ioctl(listener, _RECEIVE, bytes(80)))
                try:
                    name, arguments = _decode(thread, *calls[number], words)
                    reply = 0, 0, 0
                    if (opened := answer(thread, name, arguments)) is not None:
                        reply = _pass_on(opened, arguments[1], listener, key), 0, 0
                except Unchanged:
                    reply = 0, 0, _CONTINUE
                except OSError as error:
                    reply = 0, -(error.errno or errno.EACCES), 0
                fcntl.ioctl(listener, _SEND, struct.pack("QqiI", key, *reply))
    finally:
        os.close(listener)


def start_watched(start: Callable[[], Any], returns_pid: bool, answer: Answer) -> int | None:
    """Calls `start` on a new thread with the filter. Returns None instead if that has none."""
    listening: concurrent.futures.Future[int | None] = concurrent.futures.Future()
    result: concurrent.futures.Future[int] = concurrent.futures.Future()

    def run() -> None:
        listening.set_result(listen())
        try:
            if listening.result() is not None:
                result.set_result(start())
        except BaseException as error:
            return result.set_exception(error)
        if returns_pid and result.done():  # A child may have asked to die with this thread.
            with contextlib.suppress(OSError):
                os.waitid(os.P_PID, result.result(), os.WEXITED | os.WNOWAIT)

    threading.Thread(target=run, daemon=True).start()
    if (listener := listening.result()) is None:
        return None
    threading.Thread(target=serve, args=(listener, answer), daemon=True).start()
    return result.result()


def _pass_on(descriptor: int, flags: int, listener: int, key: int) -> int:
    """Moves the descriptor to the calling process, and returns its number there."""
    import fcntl
    try:
        request = bytearray(struct.pack("QIIII", key, 0, descriptor, 0, flags & os.O_CLOEXEC))
        return fcntl.ioctl(listener, _ADD_DESCRIPTOR, request)
    finally:
        os.close(descriptor)


def _calls_by_number() -> dict[int, tuple[str, str]]:
    column = _MACHINES[os.uname().machine][0]
    return {numbers[column]: (name, letters) for *numbers, name, letters in _CALLS
            if numbers[column]}


def _decode(thread: int, name: str, letters: str, words: list[int]) -> tuple[str, tuple[Any, ...]]:
    try:
        arguments = tuple(_arguments(thread, letters, words))
    except (OSError, OverflowError):  # The process has died, or hides its memory.
        raise Unchanged from None
    if name == "creat":
        return "open", (arguments[0], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, arguments[1])
    if name == "rename2":
        if arguments[2] & _NO_REPLACE and os.path.lexists(arguments[1]):
            raise Unchanged
        return "rename", arguments[:2]
    return name, arguments


def _arguments(thread: int, letters: str, words: list[int]) -> Iterator[Any]:
    process, folder = f"/proc/{thread}", _AT_FDCWD
    for letter, word in zip(letters, words):
        if letter == "d":
            folder = ctypes.c_int(word).value
            if "p" not in letters:
                yield os.readlink(f"{process}/fd/{folder}")
        elif letter == "p":
            with open(f"{process}/mem", "rb", 0) as memory:
                text = os.pread(memory.fileno(), _PATH_BYTES_MAX, word).partition(b"\0")[0]
            path = os.fsdecode(text)
            if not path or re.match("/(proc|dev(?!/shm/))/", path):  # such as /dev/stdout
                raise Unchanged
            yield path if os.path.isabs(path) else os.path.join(os.readlink(
                f"{process}/cwd" if folder == _AT_FDCWD else f"{process}/fd/{folder}"), path)
        else:
            yield ctypes.c_int(word).value if letter == "f" else word
