"""Runs a script with the client's code for macOS: like_macos.py SCRIPT [ARGUMENT...]

The process lacks /proc, the C library, and the names that macOS or Windows lack. Its clock
is as coarse as that of Windows before Python 3.13.
"""
import concurrent.futures.process  # noqa: F401  # The standard library has to see the real system.
import ctypes  # noqa: F401
import os
import runpy
import select
import socket
import sys
import time
from unittest import mock

import zmq  # noqa: F401

LACKING = {
    os: "environb register_at_fork sched_getaffinity uname",
    select: "poll POLLIN POLLOUT POLLHUP",
    socket: "MSG_NOSIGNAL SO_PEERCRED TCP_INFO TCP_KEEPIDLE TCP_USER_TIMEOUT",
    time: "CLOCK_BOOTTIME"}


def refuse_linux(event, arguments):
    if event in ("open", "os.listdir") and str(arguments[0]).startswith("/proc"):
        raise FileNotFoundError(arguments[0])
    if event == "ctypes.dlopen" and arguments[0] is None:
        raise OSError("there is no C library")
    if event == "socket.bind" and str(arguments[1]).startswith("\0"):
        raise OSError("there are no abstract sockets")


for module, names in LACKING.items():
    for name in names.split():
        vars(module).pop(name, None)
time.monotonic = lambda fine=time.monotonic: fine() * 64 // 1 / 64
sys.addaudithook(refuse_linux)
with mock.patch("sys.platform", "darwin"):
    import fanmill._system  # noqa: F401
del sys.argv[0]
sys.path[0] = os.path.dirname(os.path.abspath(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
