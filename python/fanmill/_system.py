"""Holds the differences between a client on Linux and a client on Windows or macOS.

The cluster always runs on Linux, so a client on another system shares no file with its hosts. Only
the client imports this module; a tool starts without it.
"""
from __future__ import annotations

import contextlib
import functools
import io
import os
import re
import select
import signal
import socket
import struct
import sys
import threading
import time
from typing import Any, Callable, Union

import zmq

from ._errors import Unavailable

Path = Union[str, bytes, "os.PathLike[str]"]

IS_LINUX = sys.platform == "linux"
IS_WINDOWS = sys.platform == "win32"
NAME = {"linux": "Linux", "win32": "Windows", "darwin": "macOS"}.get(sys.platform, sys.platform)

_IMPORTED_AT = time.time()


def require_linux(user: str) -> None:
    if not IS_LINUX:
        raise Unavailable(f"{user} needs the programs of Fanmill, which do not run on {NAME}. Use "
                          "a cluster on Linux, as in Executor(cluster=fanmill.connect(key=FILE)); "
                          "python= selects an interpreter on its hosts")


def cure_key(option: str) -> str:
    """Returns the key of CURES for tasks that get their interpreter from this option."""
    return option if IS_LINUX else f"{option or 'host'}-for-laptop"


# Paths

_PATH_BYTES_MAX = 4096
_CHARACTER_CLASSES = {
    b"alnum": b"0-9A-Za-z", b"alpha": b"A-Za-z", b"blank": b" \t", b"cntrl": b"\1-\x1f\x7f",
    b"digit": b"0-9", b"graph": b"\"-~!", b"lower": b"a-z", b"print": b" -~",
    b"punct": b":-@!-/[-`{-~", b"space": b" \t-\r", b"upper": b"A-Z", b"xdigit": b"0-9A-Fa-f"}


def sent_name(path: Path) -> str:
    """Returns the path with the separator of the hosts."""
    return os.fsdecode(path).replace(os.sep, "/")


def sent_word(word: Path) -> Path:
    """Returns a word of a command. Only a path object is known to be a path."""
    if not (IS_WINDOWS and isinstance(word, os.PathLike)):
        return word
    if os.path.splitdrive(word)[0]:
        raise ValueError(f"the hosts run Linux, so they have no {os.fsdecode(word)}. Send the file "
                         "with send= or files=, or pass its path on the hosts")
    return sent_name(word)


def host_path(option: str, path: Path) -> str:
    """Returns the absolute path on the hosts. Only on Linux can it start in this directory."""
    if IS_LINUX:
        return os.fsdecode(os.path.abspath(path))
    if not (name := sent_name(path)).startswith("/"):
        raise ValueError(f"{option} must be an absolute path on the hosts, such as /data, not "
                         f"{os.fsdecode(path)!r}; they do not see the folders of {NAME}")
    return name


def relative_name(path: str, start: str = ".") -> str:
    """The name of a path on another drive starts with ../, like that of any path outside."""
    try:
        return sent_name(os.path.relpath(path, start))
    except ValueError:
        return "../" + sent_name(path)


def cwd_reader() -> Callable[[], bytes | None]:
    """The function returns None in a deleted directory. On Linux, it keeps the GIL."""
    if IS_LINUX:
        import ctypes
        getcwd = ctypes.PyDLL(None).getcwd
        getcwd.restype = ctypes.c_char_p
        # The arguments are converted once, because that takes as long as the call.
        return functools.partial(getcwd, ctypes.byref(ctypes.create_string_buffer(_PATH_BYTES_MAX)),
                                 ctypes.c_size_t.from_param(_PATH_BYTES_MAX))

    def read() -> bytes | None:
        with contextlib.suppress(OSError):
            return os.getcwdb()
        return None
    return read


def lock_folder(folder: str) -> Callable[[], None]:
    """Takes a shared lock, unless the system has none. Returns the function that releases it."""
    held = contextlib.ExitStack()
    with contextlib.suppress(OSError, ImportError):
        import fcntl
        held.callback(os.close, lock := os.open(folder, os.O_RDONLY))
        fcntl.flock(lock, fcntl.LOCK_SH)
    return held.close


@functools.cache
def glob_matcher() -> Callable[[bytes, bytes], bool]:
    """The function takes a pattern and a name. Python's own knows no backslash or [[:digit:]]."""
    if IS_LINUX:
        import ctypes
        of_libc = ctypes.PyDLL(None).fnmatch
        return lambda pattern, name: not of_libc(pattern, name, 0)
    import fnmatch
    import glob

    def translated(found: re.Match[bytes]) -> bytes:
        return glob.escape(found[1]) if found[1] else _CHARACTER_CLASSES.get(found[2], b"[!")
    special = rb"\\(.)|\[:(%b):]|\[\^" % b"|".join(_CHARACTER_CLASSES)
    return lambda pattern, name: fnmatch.fnmatchcase(name, re.sub(special, translated, pattern))


def is_recent(path: str) -> bool:
    """Returns True if the file has changed since this process started, as far as that is known."""
    return (os.path.getctime if IS_LINUX else os.path.getmtime)(path) > start_time()


@functools.cache
def start_time() -> float:
    """Returns that of this process. Other systems than Linux give the import of this package."""
    if not IS_LINUX:
        return _IMPORTED_AT
    with open("/proc/self/stat", "rb") as file:
        ticks = int(file.read().rpartition(b")")[2].split()[19])
    age = time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")
    return time.time() - age


# Users and processes

# O_NONBLOCK keeps a named pipe from blocking, and O_BINARY keeps Windows from changing bytes.
KEY_FILE_FLAGS = os.O_RDONLY | (
    getattr(os, "O_BINARY") if IS_WINDOWS else os.O_NOFOLLOW | os.O_NONBLOCK)

_CREATE_NEW_PROCESS_GROUP, _CREATE_NO_WINDOW = 0x200, 0x8000000
# With these options of Popen, the child outlives a Ctrl-C and the end of the terminal.
DETACHED: dict[str, Any] = ({"creationflags": _CREATE_NEW_PROCESS_GROUP | _CREATE_NO_WINDOW}
                            if IS_WINDOWS else {"start_new_session": True})
# On Windows, the python.exe of a venv only starts the real one, which might outlive a kill.
PYTHON: str = getattr(sys, "_base_executable") if IS_WINDOWS else sys.executable

# The numbers that the hosts give their signals.
SIGNALS: dict[str, int] = (
    {name: each.value for name, each in signal.Signals.__members__.items()} if IS_LINUX else
    {f"SIG{name}": number for number, name in enumerate(
        "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT "
        "STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS".split(), 1)})


def user_name(uid: int) -> str:
    """Returns "" for a user without a name. REQUIRES: the system is not Windows."""
    import pwd
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return ""


def login_name() -> str:
    if IS_WINDOWS:
        return os.getlogin()
    return user_name(os.geteuid()) or os.environ.get("USER") or str(os.geteuid())


def after_fork(action: Callable[[], None]) -> None:
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=action)


# Sockets

NO_SIGPIPE: int = getattr(socket, "MSG_NOSIGNAL", 0)
READABLE, WRITABLE = (select.POLLIN, select.POLLOUT) if IS_LINUX else (zmq.POLLIN, zmq.POLLOUT)

_TCP_USER_TIMEOUT = 18  # A Python that was built with old headers lacks this name.
# The timeouts are those of lib/net/sockets.h. TCP_KEEPALIVE is the TCP_KEEPIDLE of macOS.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 5, "TCP_KEEPALIVE": 5, "TCP_KEEPINTVL": 1}


def set_tcp_options(way: socket.socket) -> None:
    way.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if IS_LINUX:
        way.setsockopt(socket.IPPROTO_TCP, _TCP_USER_TIMEOUT, 10_000)
    for name, value in _TCP_OPTIONS.items():
        if hasattr(socket, name):
            with contextlib.suppress(*() if IS_LINUX else (OSError,)):  # An old system refuses it.
                way.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def round_trip_of(way: socket.socket, connect_s: float) -> float:
    """Returns tcpi_rtt of Linux's struct tcp_info in seconds, or else the time of the connect."""
    if not IS_LINUX:
        return connect_s
    fields = way.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 72)
    return int.from_bytes(fields[68:], sys.byteorder) / 1e6


def new_listener() -> socket.socket:
    return socket.socket(socket.AF_UNIX if IS_LINUX else socket.AF_INET)


def listen(listener: socket.socket) -> str:
    """Returns the endpoint, for the ZeroMQ sockets of this process."""
    name = f"fanmill-dialer-{os.urandom(8).hex()}"
    listener.bind(f"\0{name}" if IS_LINUX else ("127.0.0.1", 0))
    listener.listen(socket.SOMAXCONN)
    return f"ipc://@{name}" if IS_LINUX else "tcp://%s:%d" % listener.getsockname()


def admit(accepted: socket.socket) -> bool:
    """Returns False if the peer is known to be another process, or to have hung up.

    A port on 127.0.0.1 admits every user. It leads only to the door, which needs a key.
    """
    if not IS_LINUX:
        set_tcp_options(accepted)
        return True
    pid, _, _ = struct.unpack("3i", accepted.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED,
                                                        struct.calcsize("3i")))
    return pid == os.getpid() and not poll({accepted: select.POLLHUP}, 0)


def socket_pair() -> tuple[socket.socket, socket.socket]:
    pair = socket.socketpair()
    if IS_WINDOWS:  # It makes the pair with TCP, which would delay small writes.
        for end in pair:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return pair


def poll(wanted: dict[socket.socket, int], seconds: float = -1) -> dict[socket.socket, int]:
    """Returns the events of each ready socket. A failed one has further bits, or only those."""
    ready: dict[Any, int]
    if IS_LINUX:
        poller = select.poll()
        for each, events in wanted.items():
            poller.register(each, events)
        ready = dict(poller.poll(1000 * seconds))
    else:  # Windows reports a failed connect only on request.
        ready = dict(zmq.zmq_poll([(each.fileno(), events | zmq.POLLERR)
                                   for each, events in wanted.items()],
                                  max(-1, int(1000 * seconds))))
    return {each: ready[each.fileno()] for each in wanted if each.fileno() in ready}


class _SocketPipes:
    """Replaces the functions of `os` for a pipe, because Windows polls only sockets."""

    def __init__(self) -> None:
        self._ends: dict[int, socket.socket] = {}

    def pipe(self) -> list[int]:
        self._ends.update(ends := {end.fileno(): end for end in socket_pair()})
        return list(ends)

    def read(self, end: int, most: int) -> bytes:
        return self._ends[end].recv(most)

    def write(self, end: int, data: bytes) -> int:
        return self._ends[end].send(data)

    def close(self, end: int) -> None:
        self._ends.pop(end).close()


pipes: Any = os if IS_LINUX else _SocketPipes()


# Waits

_WAIT_STEP_S = 0.1


class _SteppingCondition(threading.Condition):
    """Waits in short steps, because Ctrl-C does not interrupt the wait for a lock on Windows."""

    _notices = 0

    def notify(self, n: int = 1) -> None:
        self._notices += 1  # A waiter between two steps would miss the notice itself.
        super().notify(n)

    def wait(self, timeout: float | None = None) -> bool:
        seen, end = self._notices, time.monotonic() + (float("inf") if timeout is None else timeout)
        while self._notices == seen and (left := end - time.monotonic()) > 0:
            super().wait(min(left, _WAIT_STEP_S))
        return self._notices != seen


class _SteppingEvent(threading.Event):
    def __init__(self) -> None:
        super().__init__()
        self._cond = _SteppingCondition(threading.Lock())


class _SteppingWaiters(list[Any]):
    """wait() and as_completed() add their waiter to each future, before they use its event."""

    def append(self, waiter: Any) -> None:
        if type(waiter.event) is threading.Event:
            waiter.event = _SteppingEvent()
        super().append(waiter)


Condition = _SteppingCondition if IS_WINDOWS else threading.Condition
Event = _SteppingEvent if IS_WINDOWS else threading.Event
Waiters = _SteppingWaiters if IS_WINDOWS else list


# Values. Only Windows needs these functions.

def pickling_for_hosts(base: Any) -> Any:
    """Extends a class of picklers, so that the paths and the functions of `os` load on Linux."""
    import pathlib
    import pkgutil
    names = {id(value): f"{module}:{name}"
             for module in ("os.path", "os") for name, value in vars(sys.modules[module]).items()
             if getattr(value, "__module__", "") in ("nt", "ntpath")}
    names |= {id(os.path): "os.path", id(pathlib.WindowsPath): "pathlib:Path"}

    class Pickler(base):  # type: ignore[misc]
        def reducer_override(self, value: Any) -> Any:
            if type(value) is pathlib.WindowsPath:
                return pathlib.Path, (sent_word(value),)
            if name := names.get(id(value)):
                return pkgutil.resolve_name, (name,)
            return super().reducer_override(value)
    return Pickler


def load_from_hosts(data: Any, buffers: Any = None) -> Any:
    """Works like pickle.loads(), but turns a PosixPath into a Path of this system."""
    return _unpickler()(io.BytesIO(data), buffers=buffers).load()


@functools.cache
def _unpickler() -> Any:
    import pickle

    class Unpickler(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> Any:
            if name == "PosixPath" and module.partition(".")[0] == "pathlib":
                name = "Path"
            return super().find_class("os" if module == "posix" else module, name)
    return Unpickler
