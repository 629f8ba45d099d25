"""The process that owns the cluster of fanmill.local(): _keeper.py PROGRAMS [WORKER_OPTION...]

Its stdin is a socket to the client. The keeper sends the controller's endpoint and its folder
there. It stops the cluster and deletes its files when the socket closes, so even a killed client
leaves nothing.

The command lines are those of `fanmill up --no-key`, but every socket is in a private folder,
because other users could reach a TCP port. A test compares the two.
"""
from __future__ import annotations

import contextlib
import fcntl
import gc
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import threading

_PARENT_BYTES_MAX = 50  # the path of a socket has at most 107 bytes


class _Parts:
    def __init__(self, programs: str, cleanup: contextlib.ExitStack) -> None:
        self._programs = programs
        self._cleanup = cleanup
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        source, self._log = os.pipe()
        threading.Thread(target=_relay_log, args=[source]).start()
        cleanup.callback(os.close, self._log)

    def start(self, role: str, *options: str) -> None:
        part = subprocess.Popen([f"{self._programs}/fanmill-{role}", "--no-key", *options],
                                stdin=subprocess.DEVNULL, stderr=self._log)
        self._cleanup.enter_context(part)
        self._cleanup.callback(part.terminate if role == "worker" else part.kill)
        self._running[role] = part

    def watch(self, seconds: float) -> None:
        """Waits, and exits if the client or a part has ended."""
        if select.select([0], [], [], seconds)[0]:
            sys.exit()
        for role, part in self._running.items():
            if part.poll() is not None:
                sys.exit(f"fanmill: the {role} of the local cluster ended with status "
                         f"{part.returncode}")


def _relay_log(source: int) -> None:
    """Passes the lines of tools and the errors of the parts to stderr."""
    with open(source, "rb") as lines:
        for line in lines:
            with contextlib.suppress(OSError):
                if printed := re.match(rb'[^"]* event=tool_log .*? slot=\d+ text="(.+)"$', line):
                    os.write(2, re.sub(rb'\\([\\"])', rb"\1", printed[1]) + b"\n")
                elif not re.match(rb"time=\S+ level=(info|warn)", line):
                    os.write(2, line)


def _private_folder(cleanup: contextlib.ExitStack, parent: str) -> str:
    folder = cleanup.enter_context(  # mode 0700
        tempfile.TemporaryDirectory(prefix="fanmill-", dir=parent))
    with contextlib.suppress(OSError):  # systemd-tmpfiles skips a locked folder
        fcntl.flock(os.open(folder, os.O_RDONLY), fcntl.LOCK_SH)
    return folder


def _folder_of_sockets(cleanup: contextlib.ExitStack, folder: str) -> str:
    if len(os.fsencode(os.path.dirname(folder))) > _PARENT_BYTES_MAX:
        for parent in "/tmp", "/var/tmp", "/dev/shm":
            if os.access(parent, os.W_OK | os.X_OK):
                return _private_folder(cleanup, parent)
    return folder


def main(programs: str, *worker_options: str) -> None:
    gc.freeze()  # The client waits for the exit, which is quicker without a collection.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    os.environ.pop("FANMILL_KEY", None)  # it belongs to another cluster
    with contextlib.ExitStack() as cleanup:
        folder = _private_folder(cleanup, tempfile.gettempdir())
        sockets = _folder_of_sockets(cleanup, folder)
        os.mkdir(f"{folder}/state", 0o700)
        open(f"{folder}/state/temporary", "x").close()  # The cleaner may delete what a kill leaves.
        parts = _Parts(programs, cleanup)
        endpoint = f"ipc://{sockets}/controller"
        for role in ("controller", "sink", "ventilator"):
            parts.start(role, "--listen", f"ipc://{sockets}/{role}", "--state", f"{folder}/state",
                        "--durability", "os", "--log-level", "error",
                        *([] if role == "controller" else ["--controller", endpoint]))
            while not os.path.exists(f"{sockets}/controller"):  # an early connect costs 100 ms
                parts.watch(0.002)
        parts.start("worker", "--controller", endpoint, "--drain-timeout", "0", "--name", "local",
                    "--log-level", "info", *worker_options)
        os.write(0, os.fsencode(f"{endpoint}\0{folder}"))
        while True:
            parts.watch(0.2)


if __name__ == "__main__":
    main(*sys.argv[1:])
