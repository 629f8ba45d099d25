"""Ends all that the process of baseline.py has started, also after the client's death."""
from __future__ import annotations

import contextlib
import os
import select
import shutil
import signal
import sys
import threading
import weakref
from typing import BinaryIO, NoReturn

_FINALIZERS_MAX_S = 5.0


def fork_importer(scratch: str) -> BinaryIO:
    """Returns the file for the reply, in a new process. REQUIRES: this one leads its group.

    Only this process keeps the client's pipe, because a fork of an import would hold that open.
    """
    if not hasattr(os, "fork"):
        return os.fdopen(os.dup(1), "wb")
    reply = open(f"{scratch}/reply", "w+b")
    if not (importer := os.fork()):
        return reply

    def end_import(*_: object) -> None:
        with contextlib.suppress(OSError):
            os.kill(importer, signal.SIGKILL)

    def follow_client() -> None:
        select.select([1], [], [])  # It returns when the pipe has no reader.
        end_import()

    signal.signal(signal.SIGTERM, end_import)
    threading.Thread(target=follow_client, daemon=True).start()
    with contextlib.suppress(ChildProcessError):  # The program may ignore SIGCHLD.
        os.waitpid(importer, 0)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    os.killpg(os.getpid(), signal.SIGTERM)
    shutil.rmtree(scratch, ignore_errors=True)
    reply.seek(0)
    with contextlib.suppress(OSError), open(1, "wb", closefd=False) as pipe:
        shutil.copyfileobj(reply, pipe)
    os._exit(0)


def exit_importer() -> NoReturn:
    """Deletes temporary folders and semaphores.

    It skips the handlers of atexit, which would write the results of a run that has not happened.
    """
    with contextlib.suppress(Exception):
        getattr(weakref.finalize, "_exitfunc")()
    with contextlib.suppress(Exception):
        finalize = sys.modules["multiprocessing.util"]._run_finalizers
        threading.Timer(_FINALIZERS_MAX_S, os._exit, [0]).start()
        finalize(0)
    os._exit(0)
