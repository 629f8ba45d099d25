"""Serves a client inside a task of its own cluster, which holds a slot while it waits.

Other tasks must see that this one waits. It therefore opens a notice: an empty batch that follows
the awaited one, and whose name identifies the task.
"""
from __future__ import annotations

import contextlib
import os
import signal
import socket
import time
from typing import Callable

from . import fanmill_pb2 as pb
from ._connection import Connection, ask_about
from ._errors import Error
from ._link import REPEAT_S
from ._offers import places_by_need, workers_of

_LOOKS_PER_S = 50  # of all tasks together, because each look lists the whole cluster
_own_workers: dict[int, int] = {}  # by the id of the cluster

# Takes the name of a notice and the awaited batch, and returns the number of the notice.
OpenNotice = Callable[[str, pb.BatchProgress], int]


def own_worker(connection: Connection) -> int:
    """Returns the pid of the cluster's worker whose task started this process, or 0."""
    if "FANMILL_SLOT" in os.environ and connection.cluster not in _own_workers:
        members = connection.command(pb.Command.STATUS, last_of="-").members
        workers = {each.pid for each in members if each.role == pb.WORKER and not each.gone
                   and each.host == socket.gethostname()}
        pid = os.getppid()
        with contextlib.suppress(OSError):
            while pid and pid not in workers:
                with open(f"/proc/{pid}/stat", "rb") as file:
                    pid = int(file.read().rpartition(b")")[2].split()[1])
        _own_workers[connection.cluster] = pid if pid in workers else 0
    return _own_workers.get(connection.cluster, 0)


def before_termination(action: Callable[[], None]) -> None:
    """Runs the action when the worker stops the task, unless the program handles SIGTERM."""
    def handle(number: int, _: object) -> None:
        try:
            action()
        finally:
            signal.signal(number, signal.SIG_DFL)
            os.kill(os.getpid(), number)

    if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        with contextlib.suppress(ValueError):  # only the main thread can set a handler
            signal.signal(signal.SIGTERM, handle)


class NestedWait:
    """The wait of a task for one batch."""

    def __init__(self, connection: Connection, batch: int, open_notice: OpenNotice) -> None:
        self._connection = connection
        self._batch = batch
        self._open_notice = open_notice
        self._notice = 0
        self._look_at = 0.0
        self._deadlock: object = None

    def check(self) -> None:
        """Raises Error if two calls in a row find the same deadlock."""
        if time.monotonic() < self._look_at:
            return
        before, self._deadlock = self._deadlock, None
        with contextlib.suppress(Error):
            slots = _Slots(self._connection)
            self._look_at = time.monotonic() + len(slots.tasks) / _LOOKS_PER_S
            own = slots.own_task(own_worker(self._connection))
            if own is None or not slots.is_stuck(self._batch):
                return self.end()
            if not self._notice:
                self._notice = self._open_notice(_name(own), slots.batches[self._batch])
            slots.awaited.setdefault(_name(own), []).append(self._batch)
            self._deadlock = slots.deadlock(self._batch)
        if before and before == self._deadlock:
            self.end()
            raise Error(f"batch {self._batch} can never run: this task waits for it, and all slots "
                        "that it could use are held by tasks that wait for their own cluster. "
                        "Limit the outer batch with max_running (max_workers of an Executor), add "
                        "slots, or do the work in the task itself")

    def end(self) -> None:
        notice, self._notice, self._deadlock = self._notice, 0, None
        if notice:
            with contextlib.suppress(Error):
                ask_about(self._connection, pb.Command.CANCEL, notice)


class _Slots:
    """A snapshot of the running tasks, and of the batches for which they wait (R146)."""

    def __init__(self, connection: Connection) -> None:
        activity = connection.ask("ventilator", "activity", pb.ActivityRequest(describe=True),
                                  2 * REPEAT_S)
        status = connection.command(pb.Command.STATUS)
        self._workers = workers_of(status)
        self.batches = {each.batch: each for each in status.batches if not each.closed}
        self.tasks = [each for each in activity.tasks if each.batch in self.batches]
        self._cpus: dict[int, dict[str, int]] = {}  # by worker and task
        for task in self.tasks:
            cpus = self.batches[task.batch].needs.cpus or 1
            self._cpus.setdefault(task.worker, {})[_name(task)] = cpus
        self.awaited: dict[str, list[int]] = {}  # by the name of a notice
        for each in self.batches.values():
            self.awaited.setdefault(each.name, []).extend(each.order.after_any)

    def own_task(self, pid: int) -> pb.ActiveTask | None:
        workers = [each.number for each in self._workers if each.pid == pid]
        return next((task for task in self.tasks
                     if task.worker in workers and task.host == socket.gethostname()
                     and str(task.slot) == os.environ.get("FANMILL_SLOT")), None)

    def is_stuck(self, batch: int) -> bool:
        """Returns True if the batch lacks room, and each of its running tasks waits."""
        return bool(self._holders(batch)) and all(
            self.awaited.get(_name(task)) for task in self.tasks if task.batch == batch)

    def deadlock(self, batch: int) -> object:
        """Returns a comparable state if the batch depends only on tasks that wait, or None."""
        batches, names = [batch], set()
        for each in batches:
            holders = self._holders(each)
            if not holders or not all(map(self.awaited.get, holders)):
                return None
            batches += {other for name in holders for other in self.awaited[name]} - set(batches)
            names |= holders
        return names, {each: self.batches[each].ok + self.batches[each].failed for each in batches}

    def _holders(self, number: int) -> set[str]:
        """Returns the tasks on the suiting workers (R164) if the batch only waits for room."""
        batch = self.batches.get(number, pb.BatchProgress())
        # WAIT_LINK is no lack of room: the results arrive without a free slot (R252).
        if batch.wait_kind not in (pb.WAIT_NONE, pb.WAIT_TURN) or not (
                batch.startable or batch.outstanding):
            return set()
        needs, holders = batch.needs, set[str]()
        for worker in self._workers:
            if all(places_by_need(worker, needs).values()):
                tasks = self._cpus.get(worker.number, {})
                free = worker.slots - sum(tasks.values())
                if free >= (needs.cpus or 1) and not (tasks and batch.scarce):
                    return set()
                holders.update(tasks)
        return holders


def _name(task: pb.ActiveTask) -> str:
    return f"task {task.batch}.{task.number} waits in attempt {task.attempt}"
