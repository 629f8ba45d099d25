"""A batch in the cluster: its results, its report, and its cancellation."""
from __future__ import annotations

import contextlib
import dataclasses
from typing import Iterator

from . import fanmill_pb2 as pb
from ._codec import codec_named
from ._connection import Connection, ask_about, pauses
from ._errors import Error, Timeout, printable
from ._inputs import Inputs
from ._nested import OpenNotice
from ._parcel import Data, Parcel, Reference
from ._reader import read_pages
from ._result import Result, ResultDecoder
from ._stale import InputCheck
from ._store import Store
from ._watch import ENDS, Watch, log

_ACCOUNTS_WAIT_S = 3.0
_END_COMMIT_WAIT_S = 10.0
_OWN_FOLDERS_WAIT_S = 1.0
_OWN_FOLDER_HOSTS_MAX = 16


@dataclasses.dataclass(frozen=True)
class Report:
    """The counts and times of a batch. Times are in seconds."""

    phase: str  # forming, ready, running, draining, done, failed or cancelled
    ok: int
    failed: int
    cancelled: int
    elapsed: float
    run_time: float  # the sum over all tasks
    efficiency: float | None  # the used part of the time of all slots; None until all report
    workers: dict[str, int]  # the number of tasks that each worker finished
    halted: str = ""  # the reason, if --halt stopped the batch
    cancel_reason: str = ""  # such as "batch 12 failed", if the batch followed that one
    memory_retries: int = 0  # attempts with more memory
    # The time of the slots that were idle for the causes limited, unfit, reserved and blocked.
    idle_time: dict[str, float] = dataclasses.field(default_factory=dict)
    scarce: str = ""  # the resource that the workers lacked for most of the time "unfit"
    expected: float | None = None  # the sum of the run times that the option `expect` declared
    withdrawn: int = 0  # the tasks that an Executor has taken back; no other count has them


class Batch:
    """A batch that runs independently of this program. `id` is its number in `fanmill list`."""

    _check: InputCheck | None = None  # while this program submits the batch
    _may_leave_files = False  # in a host's own folder

    def __init__(self, connection: Connection, number: int, codec: str,
                 open_notice: OpenNotice | None) -> None:
        self.id = number
        self._connection = connection
        _, self._decode = codec_named(codec)
        self._open_notice = open_notice  # As a method of the Cluster, it also keeps that open.

    def __repr__(self) -> str:
        return f"<fanmill.Batch {self.id}>"

    def results(self, *, inputs: bool = False, timeout: float | None = None) -> Iterator[Result]:
        """Yields all results in the order in which the tasks ended, and waits for the rest.

        With `inputs`, each result contains its item.
        """
        return self._results(timeout, inputs=inputs)

    def _results(self, timeout: float | None, inputs: bool = False,
                 keeps: bool = False) -> Iterator[Result]:
        """With `keeps`, they count as unread until the last one, or until the batch lacks room."""
        watch = Watch(self._connection, self.id, timeout, self._open_notice)
        with Store(self._connection, watch) as store, Store(self._connection, watch) as item_store:
            store.kept = [] if keeps else None
            decoder = ResultDecoder(self._decode, store)
            items = Inputs(self._connection, watch, item_store, self._decode)
            for page in read_pages(self._connection, watch, store):
                if inputs:
                    items.fetch_ahead(task for row in page.rows if not row.part
                                      for task in range(row.task, row.task + row.more + 1))
                for result in decoder.results(page):
                    if inputs:
                        result.input = items.take(result.task)
                    yield result
            store.on_all_read()
        if self._may_leave_files:
            warn_of_own_folders(self._connection, self.id)

    def put(self, data: Data, *, timeout: float | None = None) -> Reference:
        """Stores bytes, or the file at a path, until the batch ends."""
        store, parcel = self._store(timeout), Parcel()
        if self._check:
            self._check.check_files({"": data})
        content = parcel.add(data)
        if self.id not in self._connection.detached:
            self._connection.detached.append(self.id)
        with store:
            store.send(parcel)
        return Reference(content.size, content.name)

    def get(self, reference: Reference, *, timeout: float | None = None) -> bytes:
        """Returns stored bytes. Raises Error if the sink has deleted them."""
        with self._store(timeout) as store:
            return bytes(store.take(store.request(reference)))

    def report(self) -> Report:
        """Returns the current report, without waiting for the batch to end."""
        self._connection.claim()
        for waited in pauses():
            reply = ask_about(self._connection, pb.Command.REPORT, self.id)
            if reply.error:
                raise Error(printable(reply.error))
            report, summary = reply.report, reply.report.summary
            is_recorded = report.phase not in (pb.RUNNING, pb.DRAINING)  # R97
            patience = _ACCOUNTS_WAIT_S if is_recorded else _END_COMMIT_WAIT_S
            if report.final or not summary.closed or waited > patience:  # R95
                break
        capacity = sum(each.account.slots * each.account.window_us for each in report.workers)
        workers: dict[str, int] = {}
        for each in report.workers:
            workers[each.name] = workers.get(each.name, 0) + each.tasks
        accounts = [each.account for each in report.workers]
        idle = {cause: sum(getattr(each, cause + "_us") for each in accounts) / 1e6
                for cause in ("limited", "unfit", "reserved", "blocked")}
        _, scarce = max(((each.unfit_us, each.scarce) for each in accounts), default=(0, ""))
        used = summary.run_us * max(1, report.needs.cpus)
        withdrawn = min(report.withdrawn, summary.failed)  # R234
        return Report(pb.BatchPhase.Name(report.phase).removeprefix("BATCH_").lower(), summary.ok,
                      summary.failed - withdrawn,
                      summary.cancelled_tasks, summary.elapsed_us / 1e6, summary.run_us / 1e6,
                      used / capacity if report.complete and capacity else None, workers,
                      "" if report.gang.parts else printable(report.halted.why),
                      printable(report.cancel_reason),
                      report.memory_retries, idle, printable(scarce),
                      report.expected_us / 1e6 or None, withdrawn)

    def start(self) -> None:
        """Starts a batch that was submitted with `hold`."""
        self._connection.claim()
        if error := ask_about(self._connection, pb.Command.START, self.id).error:
            raise Error(printable(error))

    def cancel(self, *, timeout: float | None = None) -> bool:
        """Stops the batch, and waits until the workers confirm that none of its tasks runs.

        Returns False if the batch had finished before. Raises Error if a worker was lost without
        a confirmation.
        """
        self._connection.claim()
        return cancel(self._connection, self.id, timeout)

    def _store(self, timeout: float | None) -> Store:
        self._connection.claim()
        return Store(self._connection, Watch(self._connection, self.id, timeout, self._open_notice))


def warn_of_own_folders(connection: Connection, batch: int) -> None:  # R289
    with contextlib.suppress(Error):  # the results are complete without it
        reply = connection.command(pb.Command.REPORT, batch, _OWN_FOLDERS_WAIT_S)
        if hosts := reply.report.summary.own_directory_hosts:
            log.warning("fanmill: batch %d: %s%s ran tasks in %s instead of the submitter's "
                        "directory, so written files stay there", batch,
                        printable(", ".join(hosts)),
                        " and perhaps others" * (len(hosts) >= _OWN_FOLDER_HOSTS_MAX),
                        "its own folder" if len(hosts) == 1 else "their own folders")


def cancel(connection: Connection, batch: int, timeout: float | None) -> bool:  # R92
    for waited in pauses():
        reply = ask_about(connection, pb.Command.CANCEL, batch)
        if reply.done or any(state.phase in ENDS for state in reply.states):
            break
        if reply.error:
            status = connection.command(pb.Command.STATUS, batch)
            if any(progress.only_phase for progress in status.batches):  # R159
                return False
            raise Error(printable(reply.error))
        if timeout is not None and waited > timeout:
            raise Timeout(f"the cancellation of batch {batch} is unconfirmed after {timeout:g} s: "
                          + printable("".join(each.waiting for each in reply.batches)))
    silent = ", ".join(repr(member.name) for member in reply.members if not member.confirmed)
    if reply.done and silent:
        raise Error(f"batch {batch} is cancelled, but its tasks may still run on workers that did "
                    f"not confirm it: {silent}")
    return reply.done
