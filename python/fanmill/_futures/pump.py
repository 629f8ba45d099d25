"""The thread of an Executor. It owns the cluster and its sockets, and runs the one batch."""
from __future__ import annotations

import concurrent.futures
import contextlib
import math
import os
import shutil
import sys
import tempfile
import threading
import time
from typing import Any, Callable

from .. import fanmill_pb2 as pb
from .._cluster import Cluster
from .._connection import Connection, await_message
from .._errors import Cancelled, Error, Unavailable, printable
from .._reader import Cursor
from .._result import ResultDecoder
from .._spec import Tool
from .._watch import Watch
from .._writer import Writer
from . import guard
from .answers import AnswerReader
from .backlog import Backlog
from .blobs import BlobFolder
from .packs import PackSource
from .places import count_places, count_private_places, start_private
from .report import CallReport, make_report

_COUNT_PLACES_S = 2.0

Prepare = Callable[[BlobFolder], tuple[Tool, dict[str, Any]]]


class Pump(threading.Thread):
    """Without `shared`, it starts a private cluster that runs `most` calls at once."""

    def __init__(self, shared: Cluster | None, most: int | None, needs: pb.Needs, retries: int,
                 prepare: Prepare) -> None:
        super().__init__(name="fanmill-executor", daemon=True)  # the Executor joins it at exit
        self.backlog = Backlog()
        # It receives the number of the batch, and the folder for large values.
        self.opened = concurrent.futures.Future[tuple[int, BlobFolder]]()
        self.ended = threading.Event()  # before Python 3.13, join() does not wait after a Ctrl-C
        self.places = most or 1
        self._shared, self._most, self._needs = shared, most, needs
        self._retries = retries
        self._prepare = prepare
        self._is_killed = False
        self._watch: Watch | None = None
        self._connection: Connection | None = None
        self._last_report: CallReport | None = None

    def kill(self) -> None:
        self._is_killed = True
        if self._watch:
            self._watch.expire()
        self.backlog.close(cancel=False)

    def report(self) -> CallReport:
        """Runs on the caller's thread."""
        if self._last_report is None and self._connection:
            with contextlib.closing(self._connection.clone()) as connection:
                return make_report(connection, self.opened.result()[0], self.backlog.counts)
        if self._last_report is None:
            raise Error("the executor has no report, because its cluster has failed")
        return self._last_report

    def run(self) -> None:
        try:
            with contextlib.ExitStack() as cleanup:
                self._run(cleanup)
        except BaseException as error:
            if not self.opened.done():
                self.opened.set_exception(error)
            self._fail(error)
        finally:
            self.ended.set()

    def _run(self, cleanup: contextlib.ExitStack) -> None:
        if self._shared:
            cluster = cleanup.enter_context(self._shared.clone())
            folder = tempfile.mkdtemp(prefix="fanmill-")
            cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
        else:
            cluster = cleanup.enter_context(start_private(self._most, self._needs))
            folder = tempfile.mkdtemp(dir=os.path.dirname(cluster.address.removeprefix("ipc://")))
            cleanup.callback(setattr, self, "_connection", None)
        tool, options = self._prepare(blobs := BlobFolder(folder))
        submission = cluster._prepare(tool, [], sys.maxsize, "bytes", options)
        source = PackSource(self.backlog, None if self._shared else folder)
        submission.source = source  # type: ignore[assignment]
        connection = self._connection = cluster._connection
        if not self._shared:
            cleanup.callback(self._keep_report, connection)
        with cluster._writing(submission, None) as (writer, self._watch):
            if self._shared:
                cleanup.callback(guard.start(connection.access, writer.batch, folder))
            source.store = writer.store
            writer.store.releases_results = True
            self._count_places(connection)
            self.opened.set_result((writer.batch, blobs))
            try:
                self._serve(connection, writer, self._watch, source, folder)
            except BaseException as error:
                self._fail(error)  # the cancel of the batch may take some seconds
                raise

    def _serve(self, connection: Connection, writer: Writer, watch: Watch, source: PackSource,
               folder: str) -> None:
        backlog, decoder = self.backlog, ResultDecoder(bytes, writer.store)
        answers = AnswerReader(folder, self._retries)
        count_at = time.monotonic() + _COUNT_PLACES_S if self._shared else math.inf
        with connection.link("sink") as link:
            cursor = Cursor(link, writer.batch, connection.requests, release=True)
            while not self._is_killed:
                if page := cursor.next_page(watch):
                    for result in decoder.results(page):
                        source.on_result(result.task)
                        backlog.settle(result.task,
                                       list(answers.read(backlog.pack_of(result.task), result)))
                    if page.HasField("closed"):
                        if page.closed.cancelled:
                            raise watch.cancellation()
                        return
                while writer.step() and source.has_more:
                    pass
                if source.is_over:
                    writer.step()  # sends the seal
                if writer.refusal:
                    raise Cancelled(writer.refusal)
                if writer.is_sealed and not source.taken:
                    return
                is_busy = backlog.is_busy()
                if (page and page.rows) or not (is_busy or backlog.is_closing):
                    watch.on_progress()
                watch.check()
                if is_busy and time.monotonic() > count_at:
                    self._count_places(connection)
                    count_at = time.monotonic() + _COUNT_PLACES_S
                elif await_message(link, writer.link, descriptor=backlog.wake_fd):
                    backlog.on_awake()
        raise Cancelled("the executor was shut down with kill=True")

    def _count_places(self, connection: Connection) -> None:
        count = count_places if self._shared else count_private_places
        with contextlib.suppress(Unavailable):
            if places := count(connection, self._needs):
                self.places = min(places, self._most or places)
        # Slurm jobs are requested for tasks that wait in the cluster, so some have to.
        self.backlog.resize(self.places, self._most or self.places * (2 if self._shared else 1))

    def _fail(self, error: BaseException) -> None:
        if self._is_killed:
            error = Cancelled("the executor was shut down while the call ran")
        elif not isinstance(error, concurrent.futures.BrokenExecutor):
            cause, error = error, concurrent.futures.BrokenExecutor(printable(str(error)))
            error.__cause__ = cause
        self.backlog.fail(error)

    def _keep_report(self, connection: Connection) -> None:
        """A private cluster ends with the executor, and callers ask for the report after that."""
        if self.opened.done():
            with contextlib.suppress(Error):
                self._last_report = make_report(connection, self.opened.result()[0],
                                                self.backlog.counts)
