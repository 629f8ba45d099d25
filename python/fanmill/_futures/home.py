"""The cluster and the folder of an Executor, which all its batches share."""
from __future__ import annotations

import contextlib
import shutil
import tempfile
from typing import Any

from .._cluster import Cluster
from .._system import lock_folder
from .launch import Launch
from .notices import Notices
from .places import needs_of, start_private
from .report import Counts
from .values.blobs import BlobFolder


class Home:
    """Without `shared`, it starts a private cluster that runs `most` calls at once."""

    def __init__(self, shared: Cluster | None, most: int | None, launch: Launch) -> None:
        self.is_private = shared is None
        self.most = most
        self.launch = launch
        self.counts = Counts()
        self.notices = Notices(launch.software.option)
        self._cluster = shared

    def open(self, cleanup: contextlib.ExitStack, options: dict[str, Any]) -> Cluster:
        """Returns a connection for the calling thread. `options` has the needs of most calls."""
        if self._cluster:
            cluster = cleanup.enter_context(self.connect())
            folder = tempfile.mkdtemp(prefix="fanmill-")
            cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
            cleanup.callback(lock_folder(folder))  # The cleaner skips a locked folder.
        else:
            cluster, parent = start_private(self.most, needs_of(options))
            cleanup.enter_context(cluster)
            folder = tempfile.mkdtemp(dir=parent)
            self._cluster = cluster
        self.folder = BlobFolder(folder)
        self.observer = self.launch.write_setup(self.folder,
                                                bool(cluster._connection.access.ticket))
        return cluster

    def connect(self) -> Cluster:
        """Returns a connection for the calling thread. REQUIRES: a private cluster is open."""
        assert self._cluster
        return self._cluster.clone()
