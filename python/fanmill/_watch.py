"""Watches a batch that the caller waits for: logs why it waits, and enforces the timeout."""
from __future__ import annotations

import contextlib
import logging
import math
import re
import time

from . import fanmill_pb2 as pb
from ._connection import Connection
from ._errors import Cancelled, Error, Timeout, Unavailable, printable
from ._known import lost
from ._nested import NestedWait, OpenNotice, own_worker

log = logging.getLogger("fanmill")

ENDS = (pb.DONE, pb.BATCH_FAILED, pb.BATCH_CANCELLED)
# The text of these waits changes whenever another batch starts or ends.
_WARNED_ONCE = {pb.WAIT_TURN, pb.WAIT_EARLIER_BATCH}
_LACKS_SEAL = {pb.WAIT_SUBMITTER, pb.WAIT_SUBMITTER_GONE}
_STILL_S = 2.0
_PATIENCE_S = 1.0


class Watch:
    def __init__(self, connection: Connection, batch: int, timeout: float | None,
                 open_notice: OpenNotice | None) -> None:
        self.ended_at = math.inf  # the number of the first request that found the batch ended
        self.is_cancelled = False
        self._connection = connection
        self.batch = batch
        self._wait_kind = pb.WAIT_NONE
        self._warned: set[int] = set()
        self._timeout = timeout
        self._deadline = math.inf if timeout is None else time.monotonic() + timeout
        self.nested = (NestedWait(connection, batch, open_notice)
                       if open_notice and own_worker(connection) else None)
        self.on_progress()

    def on_progress(self) -> None:
        self._look_at = time.monotonic() + self._connection.stretch(_STILL_S)
        self._logged = ""
        if self.nested:
            self.nested.end()

    def is_sink_full(self) -> bool:
        return self._wait_kind == pb.WAIT_SINK_FULL

    def expire(self) -> None:
        """Makes the next check() raise Timeout. Any thread may call this."""
        self._timeout, self._deadline = 0, -math.inf

    def check(self) -> None:
        now = time.monotonic()
        if now >= self._look_at:
            self._look_at = max(self._look_at, self._connection.moved_at + _STILL_S)
        if now < min(self._look_at, self._deadline):
            return
        level, reason = self.look()
        if now >= self._look_at:
            if self.nested:
                self.nested.check()
            self._look_at = time.monotonic() + _STILL_S
            gist = re.sub(r"\d", "", reason)  # a reason may contain its own age
            if gist != self._logged:
                self._logged = gist
                log.log(level, "fanmill: batch %d is waiting: %s", self.batch, reason)
                self._warned |= {self._wait_kind} & _WARNED_ONCE
        if now >= self._deadline:
            if self.nested:
                self.nested.end()
            raise Timeout(f"batch {self.batch} did not finish within {self._timeout:g} s: {reason}")

    def cancellation(self) -> Cancelled:
        """Returns the error for a cancelled batch. It names the reason (R156, R169)."""
        with contextlib.suppress(Error):
            status = self._connection.command(pb.Command.STATUS, self.batch, _PATIENCE_S)
            if any(progress.halted.why and progress.gang.parts for progress in status.batches):
                return Cancelled(f"batch {self.batch} was stopped, because a part has failed")
            if why := "".join(progress.halted.why for progress in status.batches):
                return Cancelled(f"batch {self.batch} was stopped by --halt ({printable(why)})")
            if why := "".join(progress.cancel_reason for progress in status.batches):
                return Cancelled(f"batch {self.batch} was cancelled, because {printable(why)}")
            for each in status.batches:  # R232
                if each.owner and each.cancelled_by not in ("", each.owner):
                    return Cancelled(f"batch {self.batch} was cancelled by "
                                     + printable(each.cancelled_by))
        return Cancelled(f"batch {self.batch} was cancelled")

    def look(self) -> tuple[int, str]:
        """Returns a log level, and why the batch waits. Raises if it can no longer end."""
        try:
            status = self._connection.command(pb.Command.STATUS, self.batch, _PATIENCE_S)
        except Unavailable as silence:
            if self._connection.is_ending():
                raise Unavailable("the cluster was shut down while this program waited for batch "
                                  f"{self.batch}") from None
            if self._connection.is_replaced():
                raise lost(self.batch) from None
            return logging.WARNING, str(silence)
        with contextlib.suppress(Unavailable):
            if self._is_unknown(status) or self._has_lost_tasks(status):
                raise lost(self.batch)
        if not status.batches or not status.states:
            return logging.WARNING, printable(status.error)
        progress, state = status.batches[0], status.states[0]
        if state.phase in ENDS:
            self.ended_at = min(self.ended_at, status.request)
            self.is_cancelled = state.phase == pb.BATCH_CANCELLED
            return logging.WARNING, "it has ended, but its results have not all arrived"
        if not progress.waiting:
            return logging.INFO, f"workers hold {progress.outstanding} of its tasks"
        self._wait_kind = progress.wait_kind
        is_harmless = (progress.passing and state.started) or self._wait_kind in self._warned
        return logging.INFO if is_harmless else logging.WARNING, printable(progress.waiting)

    def _is_unknown(self, status: pb.CommandReply) -> bool:
        """The ventilator knows a new batch before the controller does."""
        if not status.no_such_batch or not self._connection.known.stamp_of(self.batch):
            return False
        request = pb.ValuesRequest(batch=self.batch)
        return bool(self._connection.ask("ventilator", "values", request, _PATIENCE_S).error)

    def _has_lost_tasks(self, status: pb.CommandReply) -> bool:
        """Repeats a seal that an older manifest lacks. If that fails, its sender cancels (R215)."""
        tasks, is_own = self._connection.known.sealed.get(self.batch, (None, False))
        if tasks is None or all(each.wait_kind not in _LACKS_SEAL for each in status.batches):
            return False
        with self._connection.link("ventilator") as link:
            list(link.receive())  # a reply from before the seal may still wait there
            reply = link.ask(pb.Envelope(seal=pb.Seal(batch=self.batch, tasks=tasks)),
                             lambda each: each.appended.batch == self.batch, _PATIENCE_S).appended
        if reply.error or reply.tasks >= tasks:
            return False
        if is_own:
            self._connection.command(pb.Command.CANCEL, self.batch, _PATIENCE_S)
        return True
