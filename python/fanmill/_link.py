"""One socket to a server, and requests that are repeated until they have a reply."""
from __future__ import annotations

import contextlib
import math
import time
from typing import TYPE_CHECKING, Any, Callable, Iterator, NamedTuple, Sequence

import zmq
from google.protobuf.message import DecodeError

from . import _store_wire
from . import fanmill_pb2 as pb
from ._errors import Error, Unavailable, printable
from ._flow import Inflow, Outflow

if TYPE_CHECKING:
    from ._connection import Connection

REPEAT_S = 0.5
_NEW_SOCKET_AFTER_S = 2.0
_STALL_S = 15.0  # three leases, as in R250. On a full link, TCP can stand still for 10 s.
_WAIT_MS = 100
_PROTOCOL = 1


def await_message(*links: Link, descriptor: int | None = None) -> bool:
    """Waits a short time for a message or the descriptor. Returns True if that is readable."""
    sources: list[Any] = [(link.socket, zmq.POLLIN) for link in links]
    if descriptor is not None:
        sources.append((descriptor, zmq.POLLIN))
    ready: dict[Any, int] = dict(zmq.zmq_poll(sources, _WAIT_MS))
    return descriptor in ready


class Server(NamedTuple):
    endpoint: str
    epoch: int = 0


class Link:
    """A socket to the controller, the ventilator or the sink. It follows a restarted peer.

    The ventilator and the sink have flows (R249), so a large message moves only while the caller
    keeps receiving.
    """

    socket: Any
    _server: Server
    _inflow: Inflow

    def __init__(self, connection: Connection, peer: str) -> None:
        self._connection = connection
        self._peer = peer
        self._is_to_controller = peer == "controller"
        self._silent_since: float | None = None
        self._checked_at = self._moved_at = -math.inf
        self._outflow = Outflow()
        self._open()

    def send(self, message: pb.Envelope, fields: Sequence[bytes] = ()) -> int:
        """Never blocks. The message may get lost. `fields` has further fields, encoded already.

        Returns a number for has_passed().
        """
        self._check_silence()
        self._sign(message)
        message.sender = self._connection.owner  # R229
        message.takes_slices = not self._is_to_controller
        self._connection.known.on_request(message)
        frame = b"".join([message.SerializeToString(), *fields])
        if self._is_to_controller:
            self._send_frame(frame)
        else:
            self._outflow.add(time.monotonic(), frame)
            self._send_outbox()
        return self._outflow.added

    def flush(self) -> None:
        """Passes the unsent bytes to ZeroMQ, because the caller stops receiving for a while."""
        if self._outflow.unsent:
            self._outflow.pump(time.monotonic(), ignores_window=True)
            self._send_outbox()

    def receive(self) -> Iterator[pb.Envelope]:
        """Yields the messages that have arrived."""
        while arrived := self._next(has_pieces=False):
            yield arrived[0]

    def receive_pieces(self) -> Iterator[tuple[pb.StoreReply, list[memoryview]]]:
        """Yields the store's replies that have arrived, each with the bytes of its pieces."""
        while arrived := self._next(has_pieces=True):
            yield arrived[0].store_reply, arrived[1]

    def is_outdated(self) -> bool:
        return self._server != self._connection.server_of(self._peer)

    def has_unsent(self) -> bool:
        return bool(self._outflow.unsent)

    def is_busy(self) -> bool:
        """Returns True in the middle of a large message, in either direction."""
        return bool(self._outflow.unsent or self._inflow.joined_bytes)

    def window_bytes(self) -> int:
        return self._outflow.window.size

    def has_passed(self, number: int) -> bool:
        """Returns False while that message may be on its way in a flow. Poll it."""
        has_passed = self._outflow.has_passed(time.monotonic(), number)
        self._send_marks()
        return has_passed

    def may_repeat(self) -> bool:
        """Returns False while a request or a reply may be on its way in a flow. Poll it."""
        now = time.monotonic()
        is_drained = self._is_to_controller or (now > self._moved_at + REPEAT_S
                                                and self._outflow.is_drained(now, self._moved_at))
        self._send_marks()
        return is_drained

    def ask(self, request: pb.Envelope, is_reply: Callable[[pb.Envelope], bool],
            patience: float, awaits_link: bool = True) -> pb.Envelope:
        """With `awaits_link`, the patience counts from the last movement of bytes."""
        # Counts rounds instead of time, so that a suspended client does not blame its peer.
        rounds = sends = 0
        while rounds * REPEAT_S < self._connection.stretch(patience):
            is_sent, begun = False, time.monotonic()
            while time.monotonic() < begun + REPEAT_S:
                if not is_sent and (not sends or self.may_repeat()):
                    self.send(request)
                    is_sent, sends, begun = True, sends + 1, time.monotonic()
                await_message(self)
                for reply in filter(is_reply, self.receive()):
                    return reply
            if not awaits_link or self._moved_at < begun:
                may_be_stalled = self.is_busy() and begun < self._moved_at + _STALL_S
                rounds += not (awaits_link and may_be_stalled)
            elif sends == 1 or self.is_busy():  # quick repeats must not keep the wait alive
                rounds = 0
        access, endpoint = self._connection.access, self._server.endpoint
        if not self.socket.poll(0, zmq.POLLOUT):
            self._connection.sockets.check_ticket(self._peer, endpoint)
        where = access.endpoint if access.ticket and access.ticket.has_door else endpoint
        waited = patience + int(self._connection.stretch(0))
        raise Unavailable(f"no {self._peer} replied at {printable(where)} within {waited:g} s. "
                          + self._advice())

    def _advice(self) -> str:
        if failure := self._connection.sockets.door_failure():
            return (f"The door is out of reach ({failure}); check the network and any tunnel, or "
                    "ask the cluster's administrator")
        ticket = self._connection.access.ticket
        hint = (". The door may be full: its log then asks the administrator to raise ulimit -n"
                if ticket and ticket.has_door else "")
        if self._connection.cluster:
            return f"Check that fanmill-{self._peer} is still running{hint}"
        if ticket:
            return ("Ask the administrator whether the cluster is running, and whether its address "
                    f"or its key has changed since the invitation{hint}")
        return ("Start a cluster with `fanmill up`, or use fanmill.local(). If the cluster is "
                "running, check the address and the key. The key changes after `fanmill down`, "
                "unless `fanmill up` has --keep-key")

    def _next(self, has_pieces: bool) -> tuple[pb.Envelope, list[memoryview]] | None:
        """Returns the next message for the caller, and serves the flows meanwhile."""
        joined = None
        while joined or zmq.zmq_poll([(self.socket, zmq.POLLIN)], 0):
            frame, joined = joined or self.socket.recv(copy=not has_pieces), None
            try:
                message, pieces = (_store_wire.parse(memoryview(frame)) if has_pieces
                                   else (pb.Envelope.FromString(frame), []))
            except DecodeError:  # R1
                continue
            if (body := message.WhichOneof("body")) == "refused":  # R2, R215, R226, R227
                raise Error(printable(message.refused.reason))
            self._silent_since, self._opened_at = None, -math.inf
            if body == "slice":
                has_moved, joined = self._inflow.on_slice(message.slice)
                self._send_frame(self._encode(credit=self._inflow.credit))
            elif body == "credit":
                has_moved = self._outflow.on_credit(time.monotonic(), message.credit)
                self._send_outbox()
            else:
                self._connection.known.on_reply(message)
                return message, pieces
            if has_moved:
                self._moved_at = self._connection.moved_at = time.monotonic()
        if self._silent_since is not None and not self._connection.is_private:
            self._connection.distance.on_silence(self._silent_since)
        self._outflow.tick(time.monotonic())
        self._send_marks()
        return None

    def _send_marks(self) -> None:
        if self._outflow.outbox:
            self._check_silence()
            self._send_outbox()

    def _send_outbox(self) -> None:
        outbox, self._outflow.outbox = self._outflow.outbox, []
        for each in outbox:
            self._send_frame(each if isinstance(each, bytes) else self._encode(slice=each))

    def _send_frame(self, frame: bytes) -> None:
        try:
            self.socket.send(frame, zmq.NOBLOCK)
        except zmq.Again:  # ZeroMQ drops the queue after a refused handshake.
            self._connection.sockets.check_ticket(self._peer, self._server.endpoint)

    def _encode(self, **body: Any) -> bytes:
        self._sign(message := pb.Envelope(**body))
        return bytes(message.SerializeToString())

    def _sign(self, message: pb.Envelope) -> None:
        message.protocol = _PROTOCOL
        message.role = pb.CLIENT
        if not message.HasField("hello"):
            message.cluster = self._connection.cluster  # R3: a later cluster has other batches

    def _check_silence(self) -> None:
        """Replaces the socket of a silent peer, unless a full link can explain the silence."""
        connection, now = self._connection, time.monotonic()
        if self._silent_since is None:
            self._silent_since = self._checked_at = now
        if (now - self._checked_at <= connection.stretch(_NEW_SOCKET_AFTER_S) or self.socket.poll(0)
                or connection.distance.may_be_connecting(self._opened_at)):
            return
        if self._is_to_controller:
            may_be_full = now < connection.moved_at + _STALL_S
        else:
            with contextlib.suppress(Unavailable):
                connection.command(pb.Command.ENDPOINTS, patience=REPEAT_S)
            may_be_full = (now < self._silent_since + _STALL_S
                           and connection.server_of(self._peer) == self._server)
        self._checked_at = time.monotonic()
        if not may_be_full or not self.socket.poll(0, zmq.POLLOUT):
            self.socket.close()
            self._open()
            self._silent_since = self._checked_at

    def _open(self) -> None:
        self._server = server = self._connection.server_of(self._peer)
        self.socket = self._connection.sockets.connect(zmq.DEALER, self._peer, server.endpoint)
        self._opened_at = time.monotonic()  # until the first reply
        self._inflow = Inflow()
