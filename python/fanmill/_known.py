"""The batches that a client has opened or asked about, by their stamps (R213, R215).

Numbers repeat if servers return with an older state. The stamps keep the client from taking a
later batch for one of its own.
"""

from __future__ import annotations

from . import fanmill_pb2 as pb
from ._errors import Error

_BATCHES_MAX = 65536


def lost(batch: int) -> Error:
    return Error(f"the cluster has lost batch {batch}, because a server has returned with an older "
                 "or an empty state. Submit its tasks again; its number may now belong to another "
                 "batch")


def batch_of(message: pb.Envelope) -> int:
    """Returns 0 if the message is not about one batch."""
    body = message.WhichOneof("body")
    return getattr(getattr(message, body), "batch", 0) if body else 0


class KnownBatches:
    """A connection shares it with its clones, also in other threads."""

    def __init__(self) -> None:
        self._stamps: dict[int, int] = {}
        self._highest = 0
        # A sealed batch has its number of tasks here, and True if this client has sent the seal.
        self.sealed: dict[int, tuple[int, bool]] = {}

    def stamp_of(self, batch: int) -> int:
        return self._stamps.get(batch, 0)

    def learn(self, batch: int, stamp: int) -> None:
        """Raises Error if the number has another stamp here."""
        if not batch or not stamp:
            return
        if self._stamps.setdefault(batch, stamp) != stamp:
            raise lost(batch)
        self._highest = max(self._highest, batch)
        if len(self._stamps) > 2 * _BATCHES_MAX:
            for old in sorted(self._stamps)[:_BATCHES_MAX]:
                self._stamps.pop(old, None)
                self.sealed.pop(old, None)

    def on_request(self, request: pb.Envelope) -> None:
        if batch := batch_of(request):
            request.stamp = self.stamp_of(batch)
        elif request.HasField("open_batch"):
            new, order = request.open_batch, request.open_batch.spec.order
            new.known_through = self._highest
            del new.earlier[:]
            for earlier in *order.after, *order.after_any, order.after_each:
                if stamp := self.stamp_of(earlier):
                    new.earlier.add(batch=earlier, stamp=stamp)

    def on_command_reply(self, batch: int, reply: pb.Envelope) -> None:
        self.learn(batch, reply.stamp)
        for each in reply.command_reply.batches if reply.stamp else ():
            # A cancelled batch may appear as sealed although tasks are missing.
            if each.batch == batch and each.sealed and not each.cancelled:
                self.sealed.setdefault(batch, (each.tasks, False))

    def on_reply(self, reply: pb.Envelope) -> None:
        if reply.stamp:
            self.learn(batch_of(reply), reply.stamp)
        elif reply.appended.sealed and reply.appended.batch in self._stamps:
            self.sealed[reply.appended.batch] = reply.appended.tasks, True
