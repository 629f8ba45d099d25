"""The thread that runs one batch of an Executor. It owns the sockets, and completes the futures."""
from __future__ import annotations

import concurrent.futures
import contextlib
import itertools
import math
import os
import sys
import threading
import time
from typing import Any, Callable

from .. import fanmill_pb2 as pb
from .._cluster import Cluster
from .._connection import Connection, ask_about, pauses
from .._errors import Cancelled, Error, Unavailable, printable
from .._link import await_message
from .._reader import Cursor
from .._result import Result, ResultDecoder
from .._system import Condition, Event
from .._watch import Watch
from .._writer import Writer
from . import guard
from .answers import AnswerLoader, AnswerReader, Ends
from .backlog import Backlog
from .environment import ChangeTable
from .home import Home
from .live import LiveOutput
from .messages import Answer
from .output import Output
from .packs import Packs, PrivatePacks, SharedPacks
from .places import count_places, count_private_places, needs_of
from .report import CallReport, make_report
from .schedule import Calls
from .steering import Steering

_COUNT_PLACES_S = 1.0
_COUNT_PLACES_ROUND_TRIPS = 40  # on a long link
_COUNT_DELAY_S = 4.0  # the flows stand still during a count
_NUDGE_S = 0.05
_TURN_S = 0.01
_GATHER_S = 1.0  # A batch and its processes cost about a tenth of that.
_SUCCESSORS_MAX = 32  # with open batches
_KEEP_FUNCTION_S = 5.0
_TOOLS_EXIT_S = 12.0  # R207


class Pump(threading.Thread):
    """The `first` pump of an executor opens the home, and closes it after all the others.

    It opens its batch when the calls of the `earlier` pump have gone to the cluster.
    """

    def __init__(self, home: Home, options: dict[str, Any], first: Pump | None = None,
                 changes: ChangeTable | None = None, earlier: Pump | None = None) -> None:
        super().__init__(name="fanmill-executor", daemon=True)  # the Executor joins it at exit
        self._needs = needs_of(options)
        self.backlog = Backlog(home.counts, bool(home.launch.checkpoints))
        self.opened = concurrent.futures.Future[int]()  # it receives the number of the batch
        setattr(self.opened, "_condition", Condition())
        self.ended = Event()  # before Python 3.13, join() does not wait after a Ctrl-C
        self.places = home.most or 1
        self.first = first or self
        self.others: list[Pump] = []
        self.steering: Steering | None = None
        self.home = home
        self.options = options
        self.changes = changes or ChangeTable()
        self.successor: Pump | None = None  # It takes the calls after a change of the environment.
        self._earlier = earlier
        self._pid = os.getpid()
        self._kill_error: BaseException | None = None
        self._watch: Watch | None = None
        self._connection: Connection | None = None
        self._last_report: CallReport | None = None

    def open(self, meanwhile: Callable[[], object] = int) -> int:
        """Starts the thread, and returns the number of the batch."""
        self.start()
        try:
            meanwhile()
            return self.opened.result()
        except BaseException:
            self.kill()
            raise

    def close(self, cancel: bool = False) -> None:
        """Takes no more calls, here and in the other pumps."""
        for pump in self, *self.others:
            if cancel:
                pump.recall()
            pump.backlog.close(cancel)

    def kill(self, error: BaseException | None = None) -> None:
        for pump in self, *self.others:
            pump._kill_error = error or Cancelled("the executor was shut down while the call ran")
            if pump._watch:
                pump._watch.expire()
            pump.backlog.close(cancel=False)

    def recall(self) -> None:
        """Takes the calls back that wait in the cluster, so that they can be cancelled."""
        if self.steering and not self.home.launch.shares_folder and self._pid == os.getpid():
            self.steering.recall()

    def report(self) -> CallReport:
        """Runs on the caller's thread."""
        if self._last_report is None and self._connection:
            with contextlib.closing(self._connection.clone()) as connection:
                return self._make_report(connection)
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
            self.backlog.on_end()
            self.ended.set()

    def _run(self, cleanup: contextlib.ExitStack) -> None:
        home = self.home
        self._await_turn()
        cluster = (home.open(cleanup, self.options) if self.first is self
                   else cleanup.enter_context(home.connect()))
        connection = self._connection = cluster._connection
        if home.is_private and self.first is self:
            cleanup.callback(self._keep_report, connection)
        cleanup.callback(self._await_others)
        if home.is_private and self.options.get("min_workers", 1) > 1:
            raise Error("a private cluster has only one worker; drop min_workers, or pass cluster=")
        self._count_places(connection)
        connection.server_of("sink")  # Without one, the executor fails before it takes calls.
        source: Packs = (PrivatePacks(self.backlog, home.folder.path) if home.launch.shares_folder
                         else SharedPacks(self.backlog, home.folder))
        with cluster._writing(self._submission(cluster, source), None) as (writer, self._watch):
            if not home.is_private:
                folder = home.folder.path if self.first is self else ""
                cleanup.callback(guard.start(connection, writer.batch, folder))
            source.begin(writer.store, writer.link)
            writer.store.owns_results = True
            self._live = LiveOutput(cleanup.enter_context(connection.link("ventilator")),
                                    writer.batch, connection.requests, self.backlog, self._on_stall)
            self.steering = Steering(connection, writer, self.backlog, self._live)
            cleanup.callback(self.steering.close)
            self.opened.set_result(writer.batch)
            try:
                with connection.link("sink") as sink:
                    self._serve(connection, writer, self._watch, source,
                                Cursor(sink, writer.batch, connection, release=True))
            except BaseException as error:
                self._fail(error)  # the cancel of the batch may take some seconds
                raise
        if source.taken:
            self._await_tools(connection, writer.batch)

    def _await_turn(self) -> None:
        """Further calls gather meanwhile, and then share this batch."""
        earlier, self._earlier = self._earlier, None
        gathers_until = time.monotonic() + _GATHER_S
        while earlier and (
                not earlier.opened.done() or earlier.backlog.has_waiting()
                or earlier.backlog.is_busy() and time.monotonic() < gathers_until
                or sum(each.opened.done() and not each.ended.is_set()
                       for each in self.first.others if each.options is self.options
                       ) >= _SUCCESSORS_MAX):
            if self._kill_error:
                raise self._kill_error
            time.sleep(_TURN_S)

    def _submission(self, cluster: Cluster, source: Any) -> Any:
        home, options = self.home, dict(self.options)
        starts_early = home.launch.has_initializer and options.get("task_timeout") is not None
        self._answers = AnswerReader(AnswerLoader(home.folder.path, home.notices),
                                     options.pop("retries"), starts_early)
        tool, options = home.launch.batch(self.changes, **options)
        submission = cluster._prepare(tool, [], sys.maxsize, "bytes", options)
        submission.source, spec = source, submission.request.spec
        submission.is_stopped = lambda: bool(self._kill_error)
        spec.drops_values = spec.has_labels = spec.awaits_tools = True
        spec.costs_only_rank = not home.launch.shares_folder
        spec.files.summed_values = True  # R225
        if spec.max_running and self.first is not self:
            spec.limit_of = self.first.opened.result()
        return submission

    def _serve(self, connection: Connection, writer: Writer, watch: Watch, source: Packs,
               cursor: Cursor) -> None:
        backlog, decoder = self.backlog, ResultDecoder(lambda value: value, writer.store)
        count_every = max(_COUNT_PLACES_S, _COUNT_PLACES_ROUND_TRIPS * connection.round_trip)
        count_at = math.inf if self.home.is_private else time.monotonic() + count_every
        nudge_at = 0.0
        while not self._kill_error:
            page = None if writer.store.downloader.is_full() else cursor.next_page(watch)
            is_last = page is not None and page.HasField("closed")
            for result in itertools.chain(decoder.results_at_hand(page) if page else (),
                                          decoder.take_arriving(waits=is_last)):
                source.on_result(result.task)
                self._on_result(result)
                del result
            if page and is_last:
                writer.store.await_reports()
                if page.closed.cancelled:
                    raise watch.cancellation()
                return
            if backlog.wants_recall:
                backlog.wants_recall = False
                self.recall()
            while writer.step() and source.has_more:
                pass
            if source.is_over:
                writer.step()  # sends the seal
            source.free_space()
            if writer.refusal:
                raise Cancelled(writer.refusal)
            if writer.is_sealed and not source.taken:
                return
            if (page and page.rows) or not (backlog.is_busy() or source.is_over):
                watch.on_progress()
            watch.check()
            self._live.step()
            if (now := time.monotonic()) > nudge_at:
                nudge_at = now + _NUDGE_S
                if backlog.is_busy():
                    self.home.folder.busy_at = now
                elif self.first is self and now > self.home.folder.busy_at + _KEEP_FUNCTION_S:
                    self.home.folder.last_function = None
                for reader in backlog.open_readers():
                    reader.send_if_blocked()
                    del reader
            links = writer.links() + [cursor.link] * (not writer.store.downloader.is_full())
            if now > count_at and (now > count_at + _COUNT_DELAY_S or not (
                    writer.store.links() or any(link.is_busy() for link in links))):
                self._count_places(connection)
                count_at = time.monotonic() + count_every
            elif not decoder.has_arrived() and await_message(*links, *self._live.links(),
                                                             descriptor=backlog.wake_fd):
                backlog.on_awake()
        raise Cancelled("the executor was shut down with kill=True")

    def _on_result(self, result: Result) -> None:
        if result.status == "cancelled" and self.steering:
            with self.steering.lock:  # another thread may be withdrawing the task
                pass
        self.home.folder.busy_at = time.monotonic()
        if pack := self.backlog.start(result.task):
            output = self._live.finish(pack, result)
            is_recalled = result.status == "cancelled" and pack.is_recalled
            self.backlog.settle(result.task, [pack] if is_recalled
                                else list(self._answers.read(pack, result, output)))
            if pack.pace and pack.pace.take_was_misjudged():
                self.backlog.wants_recall = True

    def _on_stall(self, task: int, output: Output, host: str) -> None:
        """Ends the calls before the slow one, and sends those behind it to other slots."""
        pack, stall = self.backlog.start(task), output.stall
        if not pack or not stall or pack.skipped or stall.at >= len(pack.items):
            return
        parts: list[Ends | Calls] = []
        first = stall.at if stall.answer else 0
        if first and stall.answer:
            parts += self._answers.read_part(pack.part(0, first, None), Answer(*stall.answer), host)
        if stall.at + 1 < len(pack.items):
            parts.append(pack.part(stall.at + 1, None, None))
        rest = pack.part(first, stall.at + 1, pack.pace)
        rest.skipped = first
        self.backlog.settle(task, parts, rest)

    def _count_places(self, connection: Connection) -> None:
        home = self.home
        count = count_private_places if home.is_private else count_places
        with contextlib.suppress(Unavailable):
            if places := count(connection, self._needs):
                self.places = min(places, home.most or places)
        # Slurm jobs are requested for tasks that wait in the cluster, so some have to.
        self.backlog.resize(self.places, self.places if home.is_private
                            else home.most or 2 * self.places)

    def _fail(self, error: BaseException) -> None:
        if self._kill_error:
            error = self._kill_error
        elif not isinstance(error, concurrent.futures.BrokenExecutor):
            cause, error = error, concurrent.futures.BrokenExecutor(printable(str(error)))
            error.__cause__ = cause
        self.backlog.fail(error)
        for pump in self.others:
            pump.kill(error)

    def _await_tools(self, connection: Connection, batch: int) -> None:
        """The exit handlers of the processes may still be writing files."""
        with contextlib.suppress(Error):
            for waited in pauses():
                reply = ask_about(connection, pb.Command.REPORT, batch)
                if reply.error or reply.report.final or waited > _TOOLS_EXIT_S or self._kill_error:
                    return

    def _await_others(self) -> None:
        for pump in self.others:
            pump.backlog.close(cancel=False)
            pump.ended.wait()

    def _make_report(self, connection: Connection) -> CallReport:
        backlog = self.backlog
        return make_report(connection, self.opened.result(), backlog.counts, backlog.withdrawn)

    def _keep_report(self, connection: Connection) -> None:
        """A private cluster ends with the executor, and callers ask for the report after that."""
        if self.opened.done():
            with contextlib.suppress(Error):
                self._last_report = self._make_report(connection)
        self._connection = None
