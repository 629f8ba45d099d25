"""Cancels the batch of an Executor and deletes its folder, if the client dies.

The client runs this file, and kills the process after a normal end. A private cluster needs no
guard, because it ends with its client.
"""
from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from .._connection import Connection


def start(connection: Connection, batch: int, folder: str) -> Callable[[], None]:
    """Returns the function that ends the guard. An empty `folder` means none."""
    import pickle
    import subprocess

    from .._system import DETACHED, PYTHON
    process = subprocess.Popen([PYTHON, "-I", "-S", __file__, *sys.path], bufsize=0,
                               stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL, **DETACHED)
    assert process.stdin
    stamp = connection.known.stamp_of(batch)
    process.stdin.write(pickle.dumps((connection.access, batch, stamp, folder)))

    def stop() -> None:
        process.kill()
        process.communicate()
    return stop


def _main() -> None:
    facts = sys.stdin.buffer.read()  # ends with the client
    sys.path += sys.argv[1:]
    import pickle
    import shutil

    from fanmill._batch import cancel
    from fanmill._connection import Connection
    access, batch, stamp, folder = pickle.loads(facts)
    shutil.rmtree(folder, ignore_errors=True)
    connection = Connection(access, patience=60)
    connection.known.learn(batch, stamp)
    cancel(connection, batch, timeout=60)


if __name__ == "__main__":
    _main()
