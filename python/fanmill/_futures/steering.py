"""Takes tasks back from the cluster, and stops running ones (R154, R204)."""
from __future__ import annotations

import concurrent.futures
import contextlib
import threading
from typing import Any, Iterable

from .. import fanmill_pb2 as pb
from .._connection import Connection, pauses
from .._errors import Cancelled, Error, printable
from .._terms import numbers_in, ranges_of
from .._writer import Writer
from .backlog import Backlog
from .live import LiveOutput

_PATIENCE_S = 5.0
_APPEND_S = 0.5  # the ventilator knows a task only when it has stored it


class Steering:
    """Any thread may use it, because it has a connection of its own."""

    def __init__(self, connection: Connection, writer: Writer, backlog: Backlog,
                 live: LiveOutput) -> None:
        self.lock = threading.RLock()  # held until the backlog knows the withdrawn tasks
        self._model = connection
        self._connection: Connection | None = None
        self._is_closed = False
        self._writer = writer
        self._backlog = backlog
        self._live = live

    def recall(self) -> None:
        """Withdraws all tasks that have gone ahead, so that further cancels need no message."""
        with self.lock:
            if not (tasks := self._backlog.pause_ahead()):
                return
            withdrawn: set[int] = set()
            with contextlib.suppress(Error):
                for waited in pauses():
                    is_stored = tasks[-1] < self._writer.durable
                    reply = self._steer(pb.SteerBatch.WITHDRAW_TASKS, tasks)
                    withdrawn.update(numbers_in(reply.withdrawn))
                    if is_stored or tasks[-1] in withdrawn or waited > _APPEND_S:
                        break
            self._backlog.on_withdrawn(tasks, withdrawn)

    def stop(self, future: concurrent.futures.Future[Any], may_wait: bool) -> bool:
        """Returns False if the call has ended by itself."""
        for waited in pauses():
            if (task := self._backlog.stop(future)) is None:
                break
            with self.lock:
                self._live.rescue(task, self._peek)
                reply = self._steer(pb.SteerBatch.CANCEL_TASKS, [task])
            if reply.error and not reply.not_found:
                raise Error(f"could not stop the call: {printable(reply.error)}")
            if not may_wait and (not reply.error or waited > _APPEND_S):
                return not reply.error
            if not reply.error:
                break
        return isinstance(future.exception() if may_wait or future.done() else None, Cancelled)

    def close(self) -> None:
        with self.lock:
            self._is_closed = True
            if self._connection:
                self._connection.close()

    def _steer(self, action: pb.SteerBatch.Action, tasks: Iterable[int]) -> pb.Steered:
        request = pb.SteerBatch(batch=self._writer.batch, action=action,
                                tasks=ranges_of(set(tasks)))
        return self._ask("steer", request) or pb.Steered()

    def _peek(self, request: pb.OutputRequest) -> pb.OutputReply:
        return self._ask("output", request) or pb.OutputReply()

    def _ask(self, kind: str, request: Any) -> Any:
        if self._is_closed:
            return None
        self._connection = self._connection or self._model.clone()
        return self._connection.ask("ventilator", kind, request, _PATIENCE_S)
