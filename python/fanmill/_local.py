"""The client's side of fanmill.local(). A keeper process owns the cluster (_keeper.py)."""
from __future__ import annotations

import contextlib
import os
import select
import shutil
import signal
import socket
import subprocess
import sys

from ._cluster import Cluster
from ._connection import Connection
from ._discovery import Access
from ._errors import Unavailable
from ._software import PACKAGE, find_programs
from ._system import require_linux

_SLOTS_MAX = 4096
_PATIENCE_S = 30.0  # the keeper reports a death, so silence only means a busy machine


def start(slots: int | None, *worker_options: str) -> tuple[Cluster, str]:
    """Returns the cluster, and a folder in TMPDIR that ends with it."""
    require_linux("a private cluster")
    if slots is not None and slots not in range(1, _SLOTS_MAX + 1):
        raise ValueError(f"slots must be from 1 to {_SLOTS_MAX}, not {slots!r}")
    command = [sys.executable, "-I", "-S", f"{PACKAGE}/_keeper.py", find_programs(),
               *worker_options]
    if slots is not None:
        command += ["--slots", str(slots)]
    ours, theirs = socket.socketpair()
    ours.setblocking(True)
    with theirs:  # in its own session, because the cluster has to outlive a Ctrl-C
        keeper = subprocess.Popen(command, stdin=theirs.fileno(), start_new_session=True)
    pid, endpoint, folder = os.getpid(), "", ""

    def has_ended() -> bool:
        if ours.fileno() < 0:
            return True
        events = select.poll()
        events.register(ours, select.POLLIN)
        return bool(events.poll(0))

    def stop() -> None:
        with ours:
            if os.getpid() == pid:
                with contextlib.suppress(OSError):
                    ours.shutdown(socket.SHUT_RDWR)  # also for the copies in forked processes
                if keeper.wait() < 0:  # a killed keeper leaves its cluster behind
                    with contextlib.suppress(OSError):
                        os.killpg(keeper.pid, signal.SIGTERM)
                    for each in {folder, os.path.dirname(endpoint.removeprefix("ipc://"))} - {""}:
                        shutil.rmtree(each, ignore_errors=True)

    try:
        endpoint, _, folder = os.fsdecode(ours.recv(8192)).partition("\0")
        if not endpoint:
            raise Unavailable("the local cluster did not start; the reason is on stderr")
        return Cluster(Connection(Access(endpoint), _PATIENCE_S, has_ended), stop), folder
    except BaseException:
        stop()
        raise
